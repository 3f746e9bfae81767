//! Finds out which column of a file of leads holds what.

use tandem_cluster::limits::{LEAD_ATTRIBUTES_MAX, LEAD_NUMBERS_MAX};
use tandem_proto::api::v1 as api;

use super::{
    SAMPLE_ROWS, digits_in, list, missed,
    titles::{ROLES, Role, is_of_other_channel, names_numbers, role_of},
    unguarded,
};
use crate::{
    file_error::{FileError, Needs, Question},
    lines::Line,
    planning::{
        columns::{TITLE_LINES_MAX, cell, file_column, likely_head, no_such_column, plain},
        quoted,
    },
    roles,
};

/// A node holds several copies of a request while it works on it.
const ROWS_PER_REQUEST: usize = 500;
/// Every lead of a request repeats the titles of its attributes. Together they take at most so much of it.
const TITLE_BYTES_PER_REQUEST: usize = 1024 * 1024;

/// Also one that a spreadsheet has spoiled, so that its line gets the right complaint.
pub(super) fn looks_like_number(text: &str) -> bool {
    let is_date = matches!(
        text.as_bytes(),
        [_, _, _, _, b'-', b'0' | b'1', _, b'-', b'0'..=b'3', _]
            | [_, _, b'.' | b'/', _, _, b'.' | b'/', b'1' | b'2', _, _, _]
    );
    let is_shortened = text.to_lowercase().contains("e+");
    (digits_in(text) >= 6 || is_shortened)
        && text.chars().filter(|sign| sign.is_alphabetic()).count() <= 4
        && !text.replace(":::", "").contains(':')
        && !is_date
}

/// `None` if the column is empty.
fn has_numbers(rows: &[Line], column: usize) -> Option<bool> {
    let cells = || {
        rows.iter()
            .take(SAMPLE_ROWS)
            .map(|line| cell(line, Some(column)))
            .filter(|text| text.contains(char::is_alphanumeric))
    };
    let count = cells().count();
    (count > 0).then(|| cells().filter(|text| looks_like_number(text)).count() * 3 >= count)
}

#[derive(Debug)]
pub(super) struct Layout {
    /// Empty for a file without titles.
    head: Vec<String>,
    columns: Vec<(Role, String)>,
    /// The places of the attributes whose title speaks of a status.
    statuses: Vec<usize>,
    /// Those of the other attributes that nobody has named, unless they speak of mail or the like.
    unwatched: Vec<usize>,
}

type Choice<'a> = roles::Choice<'a, Role>;

impl<'a> Choice<'a> {
    fn of_leads(texts: &'a [String]) -> Result<Vec<Self>, String> {
        let named = |word: &str| {
            ROLES.iter().find(|(_, own, _)| own.eq_ignore_ascii_case(word)).map(|(role, ..)| *role)
        };
        Self::read_by(texts, named, &ROLES.map(|(_, word, _)| word).join(", "))
    }

    fn means(&self, column: usize, title: &str) -> bool {
        self.place() == Some(column) || self.has_title(title)
    }
}

impl Layout {
    /// Takes the titles, and all above them, out of the first rows of a file.
    pub(super) fn find(rows: &mut Vec<Line>, chosen: &[String]) -> Result<Self, FileError> {
        let choices = Choice::of_leads(chosen)?;
        let chosen_numbers: Vec<&Choice<'_>> =
            choices.iter().filter(|choice| choice.role == Role::Number).collect();
        let head_at = head_in(rows, &chosen_numbers);
        let hint = likely_head(rows);
        let above = head_at.and_then(|at| rows.get(at.checked_sub(1)?)).cloned();
        let head = head_at
            .and_then(|at| rows.drain(..=at).next_back())
            .map(|line| line.cells)
            .unwrap_or_default();
        if rows.is_empty() {
            return Err("it has titles, and no lead below them".into());
        }
        let width = if head.is_empty() {
            rows.iter().take(SAMPLE_ROWS).map(|line| line.cells.len()).max().unwrap_or(0)
        } else {
            head.len()
        };
        let title = |column: usize| head.get(column).map_or("", String::as_str);
        if let Some(choice) = choices
            .iter()
            .find(|choice| !(0..width).any(|column| choice.means(column, title(column))))
        {
            let question = no_such_column(choice.title, choice.role.word(), &hint);
            return Err(question.titles((0..width).map(title)).into());
        }
        let column = |column: usize| {
            let title = title(column);
            let is_number = chosen_numbers.is_empty()
                && names_numbers(title)
                && has_numbers(rows, column) != Some(false);
            let role = match choices.iter().find(|choice| choice.means(column, title)) {
                Some(choice) => choice.role,
                None if title.starts_with(list::ATTRIBUTE) => Role::Attribute,
                None if list::is_of_the_campaign(&head, title) => Role::Ignored,
                None => role_of(title, rows, column)?.unwrap_or(if is_number {
                    Role::Number
                } else {
                    Role::Attribute
                }),
            };
            let title = title.strip_prefix(list::ATTRIBUTE).unwrap_or(title);
            Ok((
                role,
                if title.is_empty() { format!("column {}", column + 1) } else { title.to_owned() },
            ))
        };
        let mut layout = Self {
            columns: (0..width).map(column).collect::<Result<_, FileError>>()?,
            head: head.clone(),
            statuses: Vec::new(),
            unwatched: Vec::new(),
        };
        if !(0..width).any(|at| {
            layout.columns[at].0 == Role::Number
                && (!chosen_numbers.is_empty() || has_numbers(rows, at).is_some())
        }) {
            layout.guess_numbers(rows, &hint)?;
        }
        layout.check_width()?;
        layout.keep_one_name();
        let is_status = |at: &usize| {
            let word = plain(title(*at));
            word.ends_with("status") || word.ends_with("disposition")
        };
        let is_named = |at: usize| choices.iter().any(|choice| choice.means(at, title(at)));
        let of_calls =
            layout.attributes().map(|(at, _)| at).filter(|at| !is_of_other_channel(title(*at)));
        let (statuses, mut others): (Vec<usize>, Vec<usize>) = of_calls.partition(is_status);
        others.retain(|at| !is_named(*at) && !title(*at).starts_with(list::ATTRIBUTE));
        (layout.statuses, layout.unwatched) = (statuses, others);
        let is_answered =
            choices.iter().any(|choice| matches!(choice.role, Role::DoNotCall | Role::Consent));
        if !is_answered && let Some(above) = above {
            missed::check_row_above(&layout, &above)?;
        }
        Ok(layout)
    }

    /// Names are joined. So "Lead" beside "Name", or a whole name beside its parts, is only an attribute.
    fn keep_one_name(&mut self) {
        let has = |role| self.of_role(role).next().is_some();
        let has_parts = has(Role::FirstName) && has(Role::LastName);
        let has_several = self.of_role(Role::Name).count() > 1;
        for (role, title) in &mut self.columns {
            if *role == Role::Name && (has_parts || has_several && plain(title) == "lead") {
                *role = Role::Attribute;
            }
        }
    }

    /// Account numbers look like telephone numbers, so a column without a title that says so counts only if nothing else could.
    fn guess_numbers(&mut self, rows: &[Line], hint: &str) -> Result<(), FileError> {
        let is_free = |at: &usize| self.columns[*at].0 == Role::Attribute;
        let mut found: Vec<usize> = (0..self.columns.len())
            .filter(is_free)
            .filter(|at| has_numbers(rows, *at) == Some(true))
            .collect();
        let is_written_out = |at: &usize| {
            rows.iter()
                .take(SAMPLE_ROWS)
                .any(|line| unguarded(cell(line, Some(*at))).starts_with('+'))
        };
        if found.iter().any(is_written_out) || !self.head.is_empty() {
            found.retain(is_written_out);
        }
        let [only] = found[..] else {
            let cause = "it is not clear which column has the telephone numbers";
            return Err(self
                .ask_which(format!("{cause}{hint}"), Role::Number)
                .advise("give it the title phone, or name it with --column number=TITLE"));
        };
        self.columns[only].0 = Role::Number;
        Ok(())
    }

    fn check_width(&self) -> Result<(), FileError> {
        for (role, most, what) in [
            (Role::Number, LEAD_NUMBERS_MAX, "of numbers"),
            (Role::Attribute, 4 * LEAD_ATTRIBUTES_MAX, "of attributes"),
        ] {
            if self.of_role(role).count() > most {
                let cause = format!("it has more than {most} columns {what}; delete some");
                return Err(self
                    .ask_which(cause, Role::Ignored)
                    .or("leave them out with --column ignore=TITLE"));
            }
        }
        Ok(())
    }

    fn ask_which(&self, cause: String, role: Role) -> Question {
        let titles = self.file_columns().into_iter().map(|column| column.title);
        Question::new(Needs::Columns, cause).choices([role.word()]).titles(titles)
    }

    pub(super) fn file_columns(&self) -> Vec<api::FileColumn> {
        let columns = self.columns.iter().enumerate();
        columns.map(|(at, (role, _))| file_column(&self.head, at, role.word())).collect()
    }

    pub(super) fn of_role(&self, role: Role) -> impl Iterator<Item = (usize, &str)> {
        self.columns
            .iter()
            .enumerate()
            .filter(move |(_, (own, _))| *own == role)
            .map(|(at, (_, title))| (at, title.as_str()))
    }

    pub(super) fn attributes(&self) -> impl Iterator<Item = (usize, &str)> {
        self.of_role(Role::Attribute)
    }

    /// The titles and cells of the attributes in which a dialler notes what has become of a lead.
    pub(super) fn statuses<'a>(
        &'a self,
        line: &'a Line,
    ) -> impl Iterator<Item = (&'a str, &'a str)> {
        self.statuses
            .iter()
            .map(move |&column| (self.columns[column].1.as_str(), cell(line, Some(column))))
    }

    pub(super) fn is_status(&self, column: usize) -> bool {
        self.statuses.contains(&column)
    }

    /// The cells of a role that are not empty, with their titles.
    pub(super) fn titled<'a>(
        &'a self,
        line: &'a Line,
        role: Role,
    ) -> impl Iterator<Item = (&'a str, &'a str)> {
        self.of_role(role)
            .map(|(column, title)| (title, unguarded(cell(line, Some(column)))))
            .filter(|(_, text)| !text.is_empty())
    }

    pub(super) fn cells<'a>(&'a self, line: &'a Line, role: Role) -> impl Iterator<Item = &'a str> {
        self.titled(line, role).map(|(_, text)| text)
    }

    pub(super) fn cell<'a>(&'a self, line: &'a Line, role: Role) -> &'a str {
        self.cells(line, role).next().unwrap_or_default()
    }

    /// Files that were joined repeat their titles.
    pub(super) fn is_head(&self, line: &Line) -> bool {
        line.cells == self.head
    }

    /// True for the titles of a second table.
    pub(super) fn has_other_titles(&self, line: &Line) -> bool {
        let is_of_numbers = |text: &String| {
            !text.contains(' ') && names_numbers(text) || plain(text) == "phonenumber"
        };
        !self.head.is_empty()
            && line.cells.iter().all(|text| digits_in(text) < 3)
            && line.cells.iter().any(is_of_numbers)
            && line.cells.iter().any(|text| role_of(text, &[], 0) != Ok(None))
            && !line
                .cells
                .iter()
                .map(|text| plain(text))
                .eq(self.head.iter().map(|text| plain(text)))
    }

    pub(super) const fn width(&self) -> usize {
        self.columns.len()
    }

    pub(super) fn unwatched(&self) -> impl Iterator<Item = (usize, &str)> {
        self.unwatched.iter().map(|at| (*at, self.columns[*at].1.as_str()))
    }

    pub(super) fn role_at(&self, column: usize) -> Option<Role> {
        self.columns.get(column).map(|(role, _)| *role)
    }

    pub(super) fn is_attribute(&self, column: usize) -> bool {
        self.columns.get(column).is_some_and(|(role, _)| *role == Role::Attribute)
    }

    pub(super) fn is_shifted(&self, line: &Line) -> bool {
        !self.head.is_empty()
            && line.cells.iter().skip(self.head.len()).any(|text| !text.is_empty())
    }

    pub(super) fn rows_per_request(&self) -> usize {
        let bytes: usize = self.attributes().map(|(_, title)| title.len() + 6).sum();
        (TITLE_BYTES_PER_REQUEST / bytes.max(1)).clamp(1, ROWS_PER_REQUEST)
    }

    pub(super) fn notes(&self) -> Vec<String> {
        let note = |(role, word, _): &(Role, &str, &str)| {
            let titles: Vec<String> = self.of_role(*role).map(|(_, title)| quoted(title)).collect();
            (!titles.is_empty()).then(|| format!("{word}: {}", titles.join(", ")))
        };
        ROLES.iter().filter_map(note).collect()
    }
}

/// The place of the row with the titles. A heading above it may speak of phones too, but has fewer cells.
fn head_in(rows: &[Line], chosen_numbers: &[&Choice<'_>]) -> Option<usize> {
    let is_head = |at: &usize| {
        rows[*at].cells.iter().enumerate().any(|(column, title)| {
            let is_chosen = chosen_numbers.iter().any(|choice| choice.has_title(title));
            is_chosen || names_numbers(title) && has_numbers(&rows[at + 1..], column) != Some(false)
        }) && !rows[*at].cells.iter().any(|text| looks_like_number(text))
    };
    let filled = |at: &usize| rows[*at].cells.iter().filter(|text| !text.is_empty()).count();
    let top = rows.len().min(TITLE_LINES_MAX);
    let first_lead = (0..top).find(|at| {
        filled(at) * 2 > rows[*at].cells.len()
            && rows[*at].cells.iter().any(|text| looks_like_number(text))
    });
    let above = 0..first_lead.unwrap_or(top);
    let titled =
        above.clone().filter(is_head).max_by_key(filled).or_else(|| (0..top).find(is_head));
    titled.or_else(|| {
        above
            .filter(|at| first_lead.is_some() && digits_in(&rows[*at].cells.concat()) < 4)
            .max_by_key(filled)
    })
}
