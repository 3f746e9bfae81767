//! Finds the row that names a table's columns, below any titles, and tells which column holds what.

use icu_normalizer::ComposingNormalizerBorrowed;
use tandem_proto::api::v1 as api;

use super::{Account, listed, quoted};
pub(super) use crate::roles::IGNORE;
use crate::{
    file_error::{FileError, Needs, Question},
    lines::Line,
    roles,
};

/// Lines that may stand above the names of the columns.
/// At the limit: refused.
pub(crate) const TITLE_LINES_MAX: usize = 50;
const TITLES_SHOWN: usize = 12;

/// Without letter case, blanks, signs and remarks in brackets: `Calls offered (#)` is `callsoffered`.
pub(crate) fn plain(name: &str) -> String {
    // Macs save a letter and its accent apart, and East Asian keyboards write wide letters. № would become the word "No".
    let signs = name.chars().filter(|sign| *sign != '№');
    let signs = ComposingNormalizerBorrowed::new_nfkc().normalize_iter(signs);
    let before_brackets = signs.take_while(|sign| !['(', '['].contains(sign));
    before_brackets.filter(|letter| letter.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}

/// What a column may hold.
#[derive(Debug, Clone, Copy)]
pub(super) struct Role {
    /// Its name in `--column`.
    pub(super) word: &'static str,
    /// The [`plain`] titles that mean it, separated by blanks. An earlier one goes first.
    pub(super) titles: &'static str,
}

/// What is said of a table in which no row has the titles that an import needs.
#[derive(Debug, Clone, Copy)]
pub(super) struct Lack {
    pub(super) cause: &'static str,
    pub(super) advice: &'static str,
    pub(super) roles: &'static [Role],
}

pub(super) type Choice<'a> = roles::Choice<'a, &'static str>;

impl<'a> Choice<'a> {
    /// In these tables, each role has one column.
    pub(super) fn one_for_each(texts: &'a [String], roles: &[Role]) -> Result<Vec<Self>, String> {
        let words: Vec<_> = roles.iter().map(|role| role.word).chain([IGNORE]).collect();
        let choices = Self::read_all(texts, &words)?;
        for role in roles {
            if choices.iter().filter(|choice| choice.role == role.word).count() > 1 {
                return Err(format!("two columns are named as {}; name only one", role.word));
            }
        }
        Ok(choices)
    }

    fn column_in(&self, line: &Line) -> Option<usize> {
        line.cells.iter().position(|cell| self.has_title(cell)).or_else(|| {
            let at = self.place()?;
            // Every line has such a place. A report's heading or a row of figures must not pass for the titles.
            let is_figure = line.cells.get(at)?.starts_with(|sign: char| sign.is_ascii_digit());
            let filled = line.cells.iter().filter(|cell| !cell.is_empty()).count();
            (!is_figure && filled > 1).then_some(at)
        })
    }
}

pub(super) struct Head<'a> {
    pub(super) line: &'a Line,
    names: Vec<String>,
    /// The columns that the user has named, with the words of their roles.
    chosen: Vec<(&'static str, usize)>,
}

impl<'a> Head<'a> {
    /// `None` if the line lacks a column that the user has named.
    fn of(line: &'a Line, choices: &[Choice<'_>]) -> Option<Self> {
        let chosen = choices.iter().map(|choice| Some((choice.role, choice.column_in(line)?)));
        let chosen = chosen.collect::<Option<_>>()?;
        Some(Self { line, names: line.cells.iter().map(|cell| plain(cell)).collect(), chosen })
    }

    /// The first line that `fits`, and the rows below it without repeated heads and totals.
    pub(super) fn find(
        lines: &'a [Line],
        choices: &[Choice<'_>],
        fits: impl Fn(&Self) -> bool,
        lack: Lack,
    ) -> Result<(Self, Vec<&'a Line>), FileError> {
        let top = || lines.iter().take(TITLE_LINES_MAX);
        let mut heads =
            top().enumerate().filter_map(|(at, line)| Some((at, Self::of(line, choices)?)));
        let Some((at, head)) = heads.find(|(_, head)| fits(head)) else {
            let absent =
                choices.iter().find(|choice| top().all(|line| choice.column_in(line).is_none()));
            let hint = likely_head(lines);
            let titles = likely_line(lines).map_or(&[][..], |line| &line.cells);
            return Err(match absent {
                Some(choice) => {
                    no_such_column(choice.title, choice.role, &hint).titles(titles).into()
                }
                None => Question::new(Needs::Columns, lack.cause)
                    .choices(lack.roles.iter().map(|role| role.word))
                    .titles(titles)
                    .advise(&format!("{}{hint}", lack.advice)),
            });
        };
        let is_total = |line: &Line| {
            let first = line.cells.iter().find(|cell| !cell.is_empty()).map_or("", String::as_str);
            first.starts_with(char::is_alphabetic)
                && [
                    "total",
                    "totals",
                    "grandtotal",
                    "subtotal",
                    "sum",
                    "summe",
                    "gesamt",
                    "average",
                ]
                .contains(&plain(first).as_str())
        };
        let rows =
            lines[at + 1..].iter().filter(|line| line.cells != head.line.cells && !is_total(line));
        let rows = rows.collect();
        Ok((head, rows))
    }

    /// The column that the user has given this role.
    pub(super) fn chosen(&self, role: Role) -> Option<usize> {
        self.chosen.iter().find(|(word, _)| *word == role.word).map(|(_, at)| *at)
    }

    pub(super) fn is_chosen(&self, column: usize) -> bool {
        self.chosen.iter().any(|(_, at)| *at == column)
    }

    /// The column that the user has given this role, or else one whose title means it.
    pub(super) fn column(&self, role: Role) -> Option<usize> {
        let titled = |title: &str| {
            (0..self.names.len()).find(|at| self.names[*at] == title && !self.is_chosen(*at))
        };
        self.chosen(role).or_else(|| role.titles.split_whitespace().find_map(titled))
    }

    /// Those of these roles that the table has, each with its column.
    pub(super) fn columns(&self, roles: &[Role]) -> Vec<(Role, usize)> {
        roles.iter().filter_map(|role| Some((*role, self.column(*role)?))).collect()
    }

    /// A column's title for a message, or its place if it has none.
    pub(super) fn title(&self, column: usize) -> String {
        shown(cell(self.line, Some(column)), column + 1)
    }

    /// Asks what this column holds.
    pub(super) fn ask_about(&self, column: usize, cause: String) -> Question {
        Question::new(Needs::Columns, cause).column(cell(self.line, Some(column)))
    }

    /// Asks which of the columns holds something.
    pub(super) fn ask_which(&self, cause: impl Into<String>, roles: &[Role]) -> Question {
        let question = Question::new(Needs::Columns, cause).titles(&self.line.cells);
        question.choices(roles.iter().map(|role| role.word))
    }

    /// The titles of these columns, for a message.
    pub(super) fn titles(&self, columns: impl IntoIterator<Item = usize>) -> String {
        titles(columns.into_iter().map(|at| cell(self.line, Some(at))))
    }

    /// The columns with a title that are not among these.
    pub(super) fn others(&self, used: &[(Role, usize)]) -> Vec<usize> {
        let is_other =
            |at: &usize| !self.names[*at].is_empty() && used.iter().all(|(_, own)| own != at);
        (0..self.names.len()).filter(is_other).collect()
    }

    /// Says which columns count, and which do not: a planner must learn of one that was meant to count.
    ///
    /// # Errors
    /// The user has given a column a role that a table of this shape has no use for.
    pub(super) fn account(&self, used: &[(Role, usize)]) -> Result<Account, FileError> {
        for &(word, at) in &self.chosen {
            if word != IGNORE && !used.iter().any(|(role, own)| role.word == word && *own == at) {
                let cause = format!(
                    "the column {} cannot count as {word} beside the others",
                    self.title(at)
                );
                return Err(self
                    .ask_about(at, cause)
                    .choices([IGNORE])
                    .advise("leave one out with --column ignore=TITLE"));
            }
        }
        let others = self.others(used);
        let roles = used.iter().map(|(role, at)| (role.word, *at));
        let columns = roles.chain(others.iter().map(|at| (IGNORE, *at)));
        let columns = columns.map(|(role, at)| file_column(&self.line.cells, at, role)).collect();
        let mut account = Account { columns, ..Account::default() };
        if !others.is_empty() {
            let titles = listed(others.into_iter().map(|at| self.title(at)));
            account.notes.push(format!("these columns are left out: {titles}"));
        }
        Ok(account)
    }
}

/// Empty if the table has no such column, or the row ends before it.
pub(crate) fn cell(line: &Line, column: Option<usize>) -> &str {
    column.and_then(|at| line.cells.get(at)).map_or("", String::as_str)
}

fn titles<'a>(cells: impl Iterator<Item = &'a str>) -> String {
    let filled = cells.filter(|cell| !cell.is_empty());
    filled.take(TITLES_SHOWN).map(quoted).collect::<Vec<_>>().join(", ")
}

/// A column's title for a message, or its place from 1 if it has none.
pub(super) fn shown(title: &str, place: usize) -> String {
    if title.is_empty() { place.to_string() } else { quoted(title) }
}

pub(crate) fn file_column(titles: &[String], at: usize, role: &str) -> api::FileColumn {
    api::FileColumn {
        place: u32::try_from(at + 1).unwrap_or(u32::MAX),
        title: titles.get(at).cloned().unwrap_or_default(),
        role: role.to_owned(),
    }
}

/// The user has given a role to a title that the file lacks. `hint` comes from [`likely_head`].
pub(crate) fn no_such_column(title: &str, role: &str, hint: &str) -> Question {
    let cause = format!("it has no column {}{hint}", quoted(title));
    Question::new(Needs::Columns, cause).column(title).choices([role])
}

/// The line that looks most like a table's head.
fn likely_line(lines: &[Line]) -> Option<&Line> {
    let words = |line: &&Line| {
        line.cells.iter().filter(|cell| cell.starts_with(char::is_alphabetic)).count()
    };
    let likely = lines.iter().take(TITLE_LINES_MAX).rev().max_by_key(words);
    likely.filter(|line| words(line) > 1)
}

/// The end of a message about a table whose head was not found.
pub(crate) fn likely_head(lines: &[Line]) -> String {
    match likely_line(lines) {
        Some(line) => format!(
            ", and line {} has {}",
            line.number,
            titles(line.cells.iter().map(String::as_str))
        ),
        None => String::new(),
    }
}
