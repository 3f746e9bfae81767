//! Lists and tables as people and spreadsheets save them. Lines keep their numbers, so that an error names the right one.

use std::{io, path::Path};

use crate::saved::{self, SavedAs};

/// A text file that a command reads.
/// At the limit: refused.
const BYTES_MAX: usize = 64 * 1024 * 1024;
/// Lines of a list or table that a command reads.
/// At the limit: refused.
const LINES_MAX: usize = 500_000;
/// Commas, semicolons, tabs and bars in one line of it.
/// At the limit: refused.
const COLUMNS_MAX: usize = 4_096;
/// The same in all of its lines.
/// At the limit: refused.
const CELLS_MAX: usize = 4_000_000;
/// What stands between cells.
const SEPARATORS: [char; 4] = [';', '\t', ',', '|'];
/// Lines that tell which of them a file uses.
const SAMPLE_LINES: usize = 200;
/// Lines over which one quoted cell may go on: an address, a note.
pub(crate) const CELL_LINES_MAX: usize = 20;
/// A part of a cell with fewer digits is no number of its own, as the area code in `030 / 1234567`.
pub(crate) const NUMBER_DIGITS_MIN: usize = 7;
/// A line of a list or spreadsheet.
/// At the limit: refused.
const LINE_BYTES_MAX: usize = 1024 * 1024;
/// Lines of a spreadsheet in which a quoted cell does not end.
/// At the limit: refused.
const UNCLOSED_LINES_MAX: usize = 50_000;

/// Reads a file, or standard input for "-".
///
/// # Errors
/// What the system says, or that it is no text.
pub fn read(file: &Path, saved: &SavedAs) -> io::Result<String> {
    decode(&saved::read(file, BYTES_MAX)?, saved, BYTES_MAX)
}

/// The text of such a file. That of a workbook may have at most `bytes_max`.
pub fn decode(bytes: &[u8], saved: &SavedAs, bytes_max: usize) -> io::Result<String> {
    let text = saved.text(bytes, bytes_max)?;
    check_shape(&text).map_err(io::Error::other)?;
    Ok(text)
}

/// A cell takes far more memory than the byte that it can be written with.
fn check_shape(text: &str) -> Result<(), String> {
    let (mut cells, mut unclosed) = (0, 0);
    for (at, line) in text.lines().enumerate() {
        if line.len() > LINE_BYTES_MAX {
            return Err(format!("line {} has more than {LINE_BYTES_MAX} bytes", at + 1));
        }
        // The end of such a cell is looked for in the lines below, which takes its time.
        let is_open = |separator| self::cells(line, separator).is_none();
        unclosed += usize::from(line.contains('"') && SEPARATORS.into_iter().any(is_open));
        if unclosed > UNCLOSED_LINES_MAX {
            return Err(format!("more than {UNCLOSED_LINES_MAX} lines end within quotation marks"));
        }
        let columns = line.matches(SEPARATORS).count();
        cells += columns;
        if columns > COLUMNS_MAX {
            return Err(format!("line {} has more than {COLUMNS_MAX} columns", at + 1));
        }
        if at >= LINES_MAX || cells > CELLS_MAX {
            return Err(format!("it has more than {LINES_MAX} lines or {CELLS_MAX} cells"));
        }
    }
    Ok(())
}

/// A line with something in it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Line {
    /// From 1.
    pub number: usize,
    /// Without what stands around it; of a table one for each column.
    pub cells: Vec<String>,
}

/// The lines of a list or table, without empty ones and comments. Columns are told apart by whatever the file uses.
pub fn lines(text: &str) -> Vec<Line> {
    lines_without(text, is_comment)
}

/// The same for a table whose first column may begin with `#`: a comment has no second cell.
pub(crate) fn table(text: &str) -> Vec<Line> {
    let mut lines = lines_without(text, |line| is_comment(line) && line.trim().starts_with("sep="));
    lines.retain(|line| match line.cells.as_slice() {
        [first, rest @ ..] => !first.starts_with('#') || rest.iter().any(|cell| !cell.is_empty()),
        [] => false,
    });
    lines
}

fn lines_without(text: &str, is_skipped: fn(&str) -> bool) -> Vec<Line> {
    let all: Vec<&str> = text.lines().collect();
    let separator = separator(&all, is_skipped);
    let (mut found, mut at) = (Vec::new(), 0);
    while let Some(rest @ [line, ..]) = all.get(at..) {
        let (cells, taken) = match separator {
            _ if is_skipped(line) => (Vec::new(), 1),
            Some(separator) => row(rest, separator),
            None => (vec![line.trim().to_owned()], 1),
        };
        if cells.iter().any(|cell| !cell.is_empty()) {
            found.push(Line { number: at + 1, cells });
        }
        at += taken;
    }
    found
}

/// The lines of a text; those over which a quoted cell goes on are one.
pub(crate) fn rows(text: &str, separators: &[char]) -> Vec<String> {
    let all: Vec<&str> = text.lines().collect();
    let (mut found, mut at) = (Vec::new(), 0);
    while let Some(rest @ [line, ..]) = all.get(at..) {
        let taken = separators.iter().filter(|_| !is_comment(line)).map(|sign| row(rest, *sign).1);
        let taken = taken.max().unwrap_or(1);
        found.push(rest.get(..taken).unwrap_or(rest).join(" "));
        at += taken;
    }
    found
}

/// Also the line by which Excel is told the separator.
pub(crate) fn is_comment(line: &str) -> bool {
    let line = line.trim();
    line.starts_with('#') || line.len() <= "sep=;".len() && line.starts_with("sep=")
}

/// True when a spreadsheet would carry a cell out, or would once an apostrophe is taken off.
#[must_use]
pub fn is_formula(cell: &str) -> bool {
    cell.trim_start_matches('\'').starts_with(['=', '+', '-', '@', '\t', '\r'])
}

/// A cell that a spreadsheet takes for text.
pub fn guarded(cell: String) -> String {
    if is_formula(&cell) { format!("'{cell}") } else { cell }
}

/// The sign that divides most lines; one within a quoted cell or a comment divides none.
pub(crate) fn separator(lines: &[&str], is_skipped: fn(&str) -> bool) -> Option<char> {
    let sample = lines.iter().filter(|line| !is_skipped(line)).take(SAMPLE_LINES);
    let divides = |sign: &char| {
        let is_divided = |line: &&&str| {
            cells(line, *sign).is_none_or(|cells| cells.len() > 1) && line.contains(*sign)
        };
        sample.clone().filter(is_divided).count()
    };
    // Of equals the first.
    SEPARATORS.into_iter().rev().filter(|sign| divides(sign) > 0).max_by_key(divides)
}

/// The cells of the row that begins with the first of these lines, and how many lines it takes.
pub(crate) fn row(lines: &[&str], separator: char) -> (Vec<String>, usize) {
    let whole = |taken: usize| {
        let cells = cells(&lines.get(..taken)?.join("\n"), separator)?;
        Some((
            if taken > 1 { cells.iter().map(|cell| on_one_line(cell)).collect() } else { cells },
            taken,
        ))
    };
    // A quotation mark that nothing closes is a letter.
    (1..=CELL_LINES_MAX).find_map(whole).unwrap_or_else(|| {
        let cells = lines.first().into_iter().flat_map(|line| line.split(separator));
        (cells.map(|cell| cell.trim().to_owned()).collect(), 1)
    })
}

/// A blank takes the place of a line break in a cell. Between telephone numbers it would join them, so they get a semicolon.
pub(crate) fn on_one_line(cell: &str) -> String {
    let is_number = |line: &str| {
        line.chars().all(|sign| sign.is_ascii_digit() || "+()-./ ".contains(sign))
            && line.matches(|sign: char| sign.is_ascii_digit()).count() >= NUMBER_DIGITS_MIN
    };
    cell.replace('\n', if cell.lines().all(is_number) { ";" } else { " " })
}

/// The cells of a line (RFC 4180); `None` when a quoted one does not end in it.
pub(crate) fn cells(line: &str, separator: char) -> Option<Vec<String>> {
    let (mut cells, mut cell, mut quoted) = (Vec::new(), String::new(), false);
    let mut signs = line.chars().peekable();
    while let Some(sign) = signs.next() {
        match sign {
            '"' if quoted && signs.peek() == Some(&'"') => {
                cell.push('"');
                signs.next();
            }
            '"' if quoted => quoted = false,
            '"' if cell.trim_end().is_empty() => {
                cell.clear();
                quoted = true;
            }
            sign if sign == separator && !quoted => cells.push(std::mem::take(&mut cell)),
            sign => cell.push(sign),
        }
    }
    cells.push(cell);
    (!quoted).then(|| cells.into_iter().map(|cell| cell.trim().to_owned()).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: a table that is too long or too wide is refused before it is split, with the limit.
    #[test]
    fn shapes_at_their_limits() {
        assert_eq!(check_shape(&"1\n".repeat(LINES_MAX)), Ok(()));
        assert_eq!(check_shape(&";".repeat(COLUMNS_MAX)), Ok(()));
        for (text, limit) in [
            ("1\n".repeat(LINES_MAX + 1), LINES_MAX),
            (";".repeat(COLUMNS_MAX + 1), COLUMNS_MAX),
            (format!("{}\n", ",".repeat(1_000)).repeat(CELLS_MAX / 999), CELLS_MAX),
        ] {
            assert!(check_shape(&text).unwrap_err().contains(&limit.to_string()), "{limit}");
        }
    }

    // Goal: lines keep their numbers, and columns are found by whatever separates them.
    #[test]
    fn tables() {
        let of =
            |text: &str| lines(text).into_iter().map(|l| (l.number, l.cells)).collect::<Vec<_>>();
        let cells =
            |cells: &[&str]| cells.iter().map(|cell| (*cell).to_owned()).collect::<Vec<_>>();
        assert_eq!(of("\n a b \n# no\n\n+4420\n"), [(2, cells(&["a b"])), (5, cells(&["+4420"]))]);
        for separator in [",", ";", "\t"] {
            let table = ["name,number", "\"Doe, J. \"\"X\"\"\",+4420", ",,"].join("\n");
            let table = match separator {
                "," => table,
                other => table.replace("Doe,", "Doe").replace(',', other),
            };
            let name = if separator == "," { "Doe, J. \"X\"" } else { "Doe J. \"X\"" };
            assert_eq!(of(&table), [(1, cells(&["name", "number"])), (2, cells(&[name, "+4420"]))]);
        }
    }

    // Goal: what stands within a cell or a comment divides neither columns nor rows.
    #[test]
    fn cells_may_hold_anything() {
        for (table, expected) in [
            ("# a; b\nAnn,+441\nBob,+442", "2:+441 3:+442"),
            ("sep=;\nAnn;+441", "2:+441"),
            ("\"Ann; Bob\",+441\nCy,+442", "1:+441 2:+442"),
            ("Ann; and Bob,+441\nCy,+442", "1:+441 2:+442"),
            ("Doe, Ann;+441\nDoe, Bob;+442", "1:+441 2:+442"),
            ("\"Ann\nYork\";+441\nBob;+442", "1:+441 3:+442"),
            ("5\" disk;+441\n3\" disk;+442", "1:+441 2:+442"),
            ("\"Ann;+441\nBob;+442", "1:+441 2:+442"),
            ("Ann | +441", "1:+441"),
        ] {
            let second = |line: Line| format!("{}:{}", line.number, line.cells[1]);
            let found: Vec<String> = lines(table).into_iter().map(second).collect();
            assert_eq!(found.join(" "), expected, "{table}");
        }
    }
}
