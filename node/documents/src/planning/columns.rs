//! Finds the row that names a table's columns, below any titles, and tells which column holds what.

use super::{ANSWERS_MAX, Account, listed, quoted};
use crate::lines::Line;

/// Lines that may stand above the names of the columns.
/// At the limit: refused.
pub(crate) const TITLE_LINES_MAX: usize = 50;
const TITLES_SHOWN: usize = 12;

/// Without letter case, blanks, signs and remarks in brackets: `Calls offered (#)` is `callsoffered`.
pub(crate) fn plain(name: &str) -> String {
    let name = name.split(['(', '[']).next().unwrap_or_default();
    name.chars().filter(|letter| letter.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}

/// What a column may hold.
#[derive(Debug, Clone, Copy)]
pub(super) struct Role {
    /// Its name in `--column`.
    pub(super) word: &'static str,
    /// The [`plain`] titles that mean it, separated by blanks. An earlier one goes first.
    pub(super) titles: &'static str,
}

const IGNORE: &str = "ignore";

/// The role that somebody has given to a title, or to a column's place from 1.
pub(super) struct Choice<'a> {
    word: &'static str,
    title: &'a str,
}

impl<'a> Choice<'a> {
    pub(super) fn read_all(texts: &'a [String], roles: &[Role]) -> Result<Vec<Self>, String> {
        if texts.len() > ANSWERS_MAX {
            return Err(format!("--column is given more than {ANSWERS_MAX} times"));
        }
        let words: Vec<_> = roles.iter().map(|role| role.word).chain([IGNORE]).collect();
        let mut choices = Vec::<Self>::new();
        for text in texts {
            let (asked, title) = text.split_once('=').unwrap_or_default();
            let known = words.iter().copied().find(|word| word.eq_ignore_ascii_case(asked.trim()));
            let (Some(word), false) = (known, title.trim().is_empty()) else {
                return Err(format!(
                    "{} names no column; write ROLE=TITLE, with one of {}",
                    quoted(text),
                    words.join(", ")
                ));
            };
            if word != IGNORE && choices.iter().any(|choice| choice.word == word) {
                return Err(format!("two columns are named as {word}; name only one"));
            }
            choices.push(Self { word, title: title.trim() });
        }
        Ok(choices)
    }

    fn column_in(&self, line: &Line) -> Option<usize> {
        let title = self.title.to_lowercase();
        let by_title = line.cells.iter().position(|cell| cell.to_lowercase() == title);
        by_title.or_else(|| {
            let at = self.title.parse::<usize>().ok()?.checked_sub(1)?;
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
        let chosen = choices.iter().map(|choice| Some((choice.word, choice.column_in(line)?)));
        let chosen = chosen.collect::<Option<_>>()?;
        Some(Self { line, names: line.cells.iter().map(|cell| plain(cell)).collect(), chosen })
    }

    /// The first line that `fits`, and the rows below it without repeated heads and totals. If none fits, the error
    /// begins with `lack`.
    pub(super) fn find(
        lines: &'a [Line],
        choices: &[Choice<'_>],
        fits: impl Fn(&Self) -> bool,
        lack: &str,
    ) -> Result<(Self, Vec<&'a Line>), String> {
        let top = || lines.iter().take(TITLE_LINES_MAX);
        let mut heads =
            top().enumerate().filter_map(|(at, line)| Some((at, Self::of(line, choices)?)));
        let Some((at, head)) = heads.find(|(_, head)| fits(head)) else {
            let absent =
                choices.iter().find(|choice| top().all(|line| choice.column_in(line).is_none()));
            return Err(match absent {
                Some(choice) => {
                    format!("it has no column {}{}", quoted(choice.title), likely_head(lines))
                }
                None => format!("{lack}{}", likely_head(lines)),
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
        match cell(self.line, Some(column)) {
            "" => (column + 1).to_string(),
            title => quoted(title),
        }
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
    pub(super) fn account(&self, used: &[(Role, usize)]) -> Result<Account, String> {
        for &(word, at) in &self.chosen {
            if word != IGNORE && !used.iter().any(|(role, own)| role.word == word && *own == at) {
                return Err(format!(
                    "the column {} cannot count as {word} beside the others; leave one out with --column ignore=TITLE",
                    self.title(at)
                ));
            }
        }
        let mut account = Account::default();
        for roles in used.chunk_by(|one, other| one.0.word == other.0.word) {
            let titles = listed(roles.iter().map(|(_, at)| self.title(*at)));
            account.reading.push(format!("column for {}: {titles}", roles[0].0.word));
        }
        let others = self.others(used);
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

/// The end of a message about a table whose head was not found: the line that looks most like one.
pub(crate) fn likely_head(lines: &[Line]) -> String {
    let words = |line: &&Line| {
        line.cells.iter().filter(|cell| cell.starts_with(char::is_alphabetic)).count()
    };
    let likely = lines.iter().take(TITLE_LINES_MAX).rev().max_by_key(words);
    match likely.filter(|line| words(line) > 1) {
        Some(line) => format!(
            ", and line {} has {}",
            line.number,
            titles(line.cells.iter().map(String::as_str))
        ),
        None => String::new(),
    }
}
