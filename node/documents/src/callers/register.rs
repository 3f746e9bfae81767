//! The files in which regulators issue their registers. They are read piece by piece, and only their numbers are kept.

use std::{collections::BTreeSet, io::Read};

use tandem_cluster::limits::REGISTERED_PER_TENANT_MAX;
use tandem_numbers::{NumberError, Reader, register_area};

use super::Layout;
use crate::{
    file_error::{FileError, Needs, Question},
    lines::Line,
    pieces::Rows,
    saved::SavedAs,
};

/// A file whose lines are mostly unreadable is read by the wrong rules, and would protect hardly anybody.
const SKIPPED_PERCENT_MAX: usize = 10;

/// How the files of one load are read.
#[derive(Debug)]
pub struct Rules {
    pub reader: Reader,
    pub unreadable: Unreadable,
    pub saved: SavedAs,
    /// The uses of `--column`.
    pub columns: Vec<String>,
    pub earlier: Earlier,
}

/// What becomes of the register that the list has.
#[derive(Debug, Clone, Copy)]
pub enum Earlier {
    Missing,
    Replaced,
    Kept,
}

impl Earlier {
    /// For a list whose register has so many numbers.
    #[must_use]
    pub const fn of(registered: u64, is_kept: bool) -> Self {
        match (registered, is_kept) {
            (0, _) => Self::Missing,
            (_, true) => Self::Kept,
            (_, false) => Self::Replaced,
        }
    }

    /// What a plan must say beside its counts, because it does not compare the file with the register.
    #[must_use]
    pub const fn caveat(self) -> Option<&'static str> {
        match self {
            Self::Missing => None,
            Self::Replaced => Some(
                "a number that the register has already counts as both removed and added, and stays barred",
            ),
            Self::Kept => Some(
                "a number that the register has already counts as added too, because each load keeps its own numbers",
            ),
        }
    }

    /// Why a load of so many numbers must not run until somebody agrees: it would leave less than half of the register.
    #[must_use]
    pub fn doubt(self, list: &str, registered: u64, loaded: usize) -> Option<String> {
        let shrinks = matches!(self, Self::Replaced) && registered > 2 * loaded as u64;
        shrinks.then(|| {
            format!(
                "{loaded} numbers would replace the {registered} of {list}, and the others could be called"
            )
        })
    }
}

/// What becomes of a line without a number.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unreadable {
    Stops,
    IsSkipped,
}

/// What one file has besides its numbers.
#[derive(Debug)]
pub struct OneFile {
    /// The lines that were left out.
    pub skipped: usize,
    pub layout: Layout,
    /// The areas of its numbers, if it is a list of changes. The list must have a whole register of each.
    pub changed_areas: BTreeSet<u64>,
}

/// Adds the numbers of one file, as their digits without the `+`.
pub fn read_one(
    source: impl Read,
    rules: &Rules,
    numbers: &mut Vec<u64>,
) -> Result<OneFile, FileError> {
    let Rules { ref reader, unreadable, ref saved, .. } = *rules;
    let (mut rows, mut layout) = (Rows::of_list(source, saved.encoding), None);
    let (before, mut skipped) = (numbers.len(), 0);
    let (mut first_fault, mut empty) = (None, 0);
    let mut has_changes = false;
    while let Some(mut lines) = rows.next_rows()? {
        if layout.is_none() && !lines.is_empty() {
            layout = Some(layout_of(&mut lines, rules)?);
            has_changes = is_list_of_changes(&lines);
        }
        for (line, layout) in lines.iter().zip(layout.iter().cycle()) {
            let fault = |error: NumberError| {
                let cause = |why: &str| format!("line {} {why}", line.number);
                match error {
                    NumberError::NoCountry => {
                        Question::new(Needs::DialRegion, cause("does not say its country"))
                            .line(line.number)
                            .advise("give --dial-region")
                    }
                    _ if unreadable == Unreadable::IsSkipped => cause(&error.to_string()).into(),
                    _ => Question::new(Needs::SkipUnreadable, cause(&error.to_string()))
                        .line(line.number)
                        .advise("--skip-unreadable leaves such lines out"),
                }
            };
            match (add_line(line, layout, reader, numbers), unreadable) {
                (Ok(added), _) => empty += usize::from(added == 0),
                (Err(error), Unreadable::Stops) => return Err(fault(error)),
                (Err(error), Unreadable::IsSkipped) => {
                    skipped += 1;
                    first_fault.get_or_insert_with(|| fault(error));
                }
            }
        }
        if numbers.len() as u64 > REGISTERED_PER_TENANT_MAX {
            return Err(format!(
                "a tenant's registers have at most {REGISTERED_PER_TENANT_MAX} numbers"
            )
            .into());
        }
    }
    let read = numbers.len() - before;
    let changes = if has_changes { &numbers[before..] } else { &[] };
    let changed_areas =
        changes.iter().filter_map(|number| register_area(&number.to_string())).collect();
    match (first_fault, layout) {
        (Some(fault), _) if skipped * 100 > (read + skipped) * SKIPPED_PERCENT_MAX => {
            Err(fault.after(&format!("{skipped} lines are too many to leave out: ")))
        }
        (_, Some(layout)) if read > 0 => {
            Ok(OneFile { skipped: skipped + empty, layout, changed_areas })
        }
        _ => Err("it has no number".into()),
    }
}

fn number_in(text: &str, reader: &Reader) -> Result<u64, NumberError> {
    reader.read_whole(text)?.number.expose().parse().map_err(|_| NumberError::NoNumber)
}

/// Returns how many numbers the line has.
fn add_line(
    line: &Line,
    layout: &Layout,
    reader: &Reader,
    numbers: &mut Vec<u64>,
) -> Result<usize, NumberError> {
    let before = numbers.len();
    for text in layout.numbers(line) {
        numbers.push(number_in(&text, reader)?);
    }
    Ok(numbers.len() - before)
}

/// Each line of such a list says whether its number was added or deleted.
fn is_list_of_changes(lines: &[Line]) -> bool {
    let marks_change =
        |line: &Line| line.cells.iter().skip(1).any(|cell| ["A", "D"].contains(&cell.as_str()));
    !lines.is_empty() && lines.iter().all(marks_change)
}

/// Takes the titles away.
fn layout_of(lines: &mut Vec<Line>, rules: &Rules) -> Result<Layout, FileError> {
    if lines.first().is_some_and(|line| line.cells.concat().starts_with('<')) {
        return Err("it is XML or a web page: download the register as flat text".into());
    }
    // A list of changes has a date beside each number. That it is such a list matters more than a doubt about its columns.
    let layout = Layout::find(lines, &rules.columns, &rules.reader);
    let is_deletion = |line: &Line| line.cells.iter().skip(1).any(|cell| cell == "D");
    if is_list_of_changes(lines) {
        if lines.iter().any(is_deletion) {
            return Err("it is a list of changes, whose deletions would be barred too: load the full register".into());
        }
        match rules.earlier {
            Earlier::Missing => return Err("it is a list of changes, and would pass for a whole register: load the full register first".into()),
            Earlier::Replaced => {
                let cause = "it is a list of changes, and would replace the whole register";
                return Err(Question::new(Needs::KeepEarlier, cause).advise("give --add, or load the full register"));
            }
            Earlier::Kept => {}
        }
    }
    layout
}

#[cfg(test)]
mod tests {
    use tandem_numbers::Plan;

    use super::*;

    // Goal: a plan explains its counts whenever the list has a register.
    #[test]
    fn a_plan_explains_its_counts() {
        assert_eq!(Earlier::of(0, true).caveat(), None);
        assert!(Earlier::of(5, true).caveat().unwrap().contains("added too"));
        assert!(Earlier::of(5, false).caveat().unwrap().contains("removed and added"));
    }

    fn numbers(region: &str, bytes: &[u8], unreadable: Unreadable) -> Result<Vec<u64>, String> {
        let (reader, mut numbers) =
            (Reader { plan: Plan::of_region(region), ..Reader::default() }, Vec::new());
        let rules = Rules {
            reader,
            unreadable,
            saved: SavedAs::default(),
            columns: Vec::new(),
            earlier: Earlier::Replaced,
        };
        read_one(bytes, &rules, &mut numbers).map(|_| numbers).map_err(|why| why.to_string())
    }

    // Goal: the layouts in which registers come give the same numbers.
    #[test]
    fn layouts_are_read() {
        for text in [
            "2025550143\n2025550144\n",
            "202,5550143\r\n202,5550144",
            "Area Code;Phone Number\n202;5550143\n202;5550144\n",
            "\u{feff}Do Not Call 2027\nName\tPhone\tSince\nA\t(202) 555-0143\t2026-12-01\nB\t+1 202 555 0144\t2026-12-02\n",
            "Name,Phone,Mobile\nA,2025550143,\nB,,12025550144\n",
        ] {
            assert_eq!(
                numbers("US", text.as_bytes(), Unreadable::Stops),
                Ok(vec![12_025_550_143, 12_025_550_144]),
                "{text}"
            );
        }
    }

    // Goal: a list of changes is taken only on top of a register. Alone it would let a campaign call all others of its area.
    #[test]
    fn changes_need_a_register() {
        let read = |earlier| {
            let rules = Rules {
                reader: Reader::of(Plan::of_region("US").unwrap()),
                unreadable: Unreadable::Stops,
                saved: SavedAs::default(),
                columns: Vec::new(),
                earlier,
            };
            let (text, mut numbers) = ("2025550143,2026-12-01T10:15:00,A\n", Vec::new());
            read_one(text.as_bytes(), &rules, &mut numbers)
                .map(|file| (numbers, file.changed_areas))
        };
        assert_eq!(read(Earlier::Kept), Ok((vec![12_025_550_143], BTreeSet::from([1202]))));
        assert!(read(Earlier::Missing).unwrap_err().to_string().contains("full register first"));
    }

    // Goal: what would protect the wrong people, or nobody, is refused with its cause.
    #[test]
    fn faults_are_named() {
        for (region, text, cause) in [
            ("US", "", "no number"),
            ("US", "2025550143\n555\n", "line 2 has too many or too few digits for a number of"),
            ("", "2025550143\n", "give --dial-region"),
            ("US", "2025550143,2026-12-01,A\n2025550144,2026-12-01,D\n", "list of changes"),
            (
                "US",
                "Phone,Date,Action\n2025550143,2026-12-01,A\n2025550144,2026-12-01,D\n",
                "list of changes",
            ),
            ("US", "<?xml version=\"1.0\"?>\n<list/>", "XML"),
            ("US", "2025550143,2026-12-01,A\n2025550144,2026-12-01,A\n", "give --add"),
        ] {
            let said = numbers(region, text.as_bytes(), Unreadable::Stops).unwrap_err();
            assert!(said.contains(cause), "{said}");
        }
        let text = "2025550143\n".repeat(20) + "none\n";
        assert_eq!(
            numbers("US", text.as_bytes(), Unreadable::IsSkipped).map(|all| all.len()),
            Ok(20)
        );
        assert!(numbers("GB", text.as_bytes(), Unreadable::IsSkipped).is_err());
    }
}
