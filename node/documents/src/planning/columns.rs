//! Finds the row that names a table's columns, below any titles.

use super::quoted;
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

pub(super) struct Head<'a> {
    pub(super) line: &'a Line,
    names: Vec<String>,
}

impl<'a> Head<'a> {
    /// The first line that `fits`, and the rows below it without repeated heads and totals.
    pub(super) fn find(
        lines: &'a [Line],
        fits: impl Fn(&Self) -> bool,
    ) -> Option<(Self, Vec<&'a Line>)> {
        let head = |line: &'a Line| Self {
            line,
            names: line.cells.iter().map(|cell| plain(cell)).collect(),
        };
        let (at, head) = lines
            .iter()
            .take(TITLE_LINES_MAX)
            .map(head)
            .enumerate()
            .find(|(_, head)| fits(head))?;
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
        Some((head, rows))
    }

    /// The column with the first of these names that the table has. The names are separated by blanks.
    pub(super) fn column(&self, names: &str) -> Option<usize> {
        names.split(' ').find_map(|name| self.names.iter().position(|own| own == name))
    }

    /// The titles of these columns, for a message.
    pub(super) fn titles(&self, columns: impl IntoIterator<Item = usize>) -> String {
        titles(columns.into_iter().map(|at| cell(self.line, Some(at))))
    }

    /// The columns with a title that are not among these.
    pub(super) fn others(&self, used: &[Option<usize>]) -> Vec<usize> {
        let is_other = |at: &usize| !self.names[*at].is_empty() && !used.contains(&Some(*at));
        (0..self.names.len()).filter(is_other).collect()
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
