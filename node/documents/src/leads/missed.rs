//! Stops a file that has a refusal where its titles do not lead. To go on would call that person.

use super::{
    digits_in,
    layout::{Layout, looks_like_number},
    titles::{self, Role},
    values::{self, Meaning, Named},
};
use crate::{
    file_error::FileError,
    lines::Line,
    planning::{columns::cell, quoted},
};

/// The columns that say whether a person may be called.
const DECIDING: [Role; 3] = [Role::DoNotCall, Role::Consent, Role::ConsentEnds];
/// As in `1.7.28`.
const DATE_DIGITS_MIN: usize = 4;

/// A title may stand above several columns, as "Do not contact by" above "Post" and "Call".
pub(super) fn check_row_above(layout: &Layout, above: &Line) -> Result<(), FileError> {
    // A report's heading fills only its first cell, and may name the report's filter.
    for (at, title) in above.cells.iter().enumerate().skip(1) {
        if layout.is_attribute(at) && titles::speaks_of_refusals(title) {
            return Err(format!(
                "line {} has {} above the titles; say which column it means with --column do-not-call=TITLE or consent=TITLE, or delete that line",
                above.number,
                quoted(title)
            )
            .into());
        }
    }
    Ok(())
}

pub(super) fn check_row(layout: &Layout, named: &Named, line: &Line) -> Result<(), FileError> {
    if layout.has_other_titles(line) {
        let cause = "has other titles than the lines above; import each table by itself";
        return Err(format!("line {} {cause}", line.number).into());
    }
    if layout.is_shifted(line) && has_shifted_refusal(layout, named, line) {
        return Err(format!(
            "line {} has more cells than the table has titles, and may be a refusal; put a cell that contains the separator in quotation marks",
            line.number
        )
        .into());
    }
    let names = [Role::Name, Role::FirstName, Role::LastName].into_iter();
    if names
        .flat_map(|role| layout.cells(line, role))
        .any(|name| name.contains(' ') && values::has_forbidding_part(name))
    {
        let cause = "has a refusal in its name; move it to a column \"Do not call\"";
        return Err(format!("line {} {cause}", line.number).into());
    }
    for (at, title) in layout.unwatched() {
        let text = cell(line, Some(at));
        if values::has_forbidding_part(text) {
            let cause =
                format!("column {} has {}, which may be a refusal", quoted(title), quoted(text));
            return Err(titles::ask_for_role(title, cause, &[Role::DoNotCall]).of_line(line.number));
        }
    }
    Ok(())
}

/// Takes the last row of a file that does not end with a line break. A download may have broken off in it.
pub(super) fn check_unfinished(layout: &Layout, last: &Line) -> Result<(), FileError> {
    let deciding = DECIDING.into_iter();
    match deciding.flat_map(|role| layout.of_role(role)).find(|(at, _)| *at >= last.cells.len()) {
        Some((_, title)) => Err(format!(
            "it ends in line {} before the column {}; export it again",
            last.number,
            quoted(title)
        )
        .into()),
        None => Ok(()),
    }
}

/// A row with fewer cells than the table has columns. Its writer has omitted empty cells, or a line break has cut it.
#[derive(Debug, Clone, Copy)]
pub(super) struct ShortRow {
    line: usize,
    cells: usize,
}

impl ShortRow {
    /// True if the line may be the rest of this row's last cell, followed by its other cells.
    fn may_go_on_in(self, layout: &Layout, line: &Line) -> bool {
        let has_number = layout.cells(line, Role::Number).any(looks_like_number);
        let fits_last_cell = layout.role_at(self.cells - 1) != Some(Role::Number)
            || looks_like_number(cell(line, Some(0)));
        !has_number && fits_last_cell && line.cells.len() < layout.width()
    }

    /// True if this row would stop calls, were the line its rest.
    fn has_refusal_in(self, layout: &Layout, named: &Named, line: &Line) -> bool {
        let last = self.cells - 1;
        let further = (last + line.cells.len()).saturating_sub(layout.width());
        // Too long for a rest, and blank where a number belongs: it is a lead without a number.
        if further > 0 && layout.cell(line, Role::Number).is_empty() {
            return false;
        }
        let stops_calls = |column: usize, text: &str| {
            layout.role_at(column).is_some_and(|role| may_stop_calls(named, role, text))
                || layout.is_status(column) && Meaning::of_status(text).is_some()
        };
        // The cell that was cut may hold separators too.
        (self.cells..layout.width()).any(|column| {
            let places = [column - last, column - last + further];
            places.into_iter().any(|at| stops_calls(column, cell(line, Some(at))))
        })
    }
}

/// Finds a refusal that a line break without quotation marks has cut off the row above. Returns what is above the next line.
pub(super) fn check_line_break(
    layout: &Layout,
    named: &Named,
    above: Option<ShortRow>,
    line: &Line,
) -> Result<Option<ShortRow>, FileError> {
    let is_short = |row: &ShortRow| (1..layout.width()).contains(&row.cells);
    let own = Some(ShortRow { line: line.number, cells: line.cells.len() }).filter(is_short);
    let Some(above) = above.filter(|above| above.may_go_on_in(layout, line)) else {
        return Ok(own);
    };
    if above.has_refusal_in(layout, named, line) {
        return Err(format!(
            "line {0} ends early, and line {1} may be its rest with a refusal; put a cell that contains a line break in quotation marks, or delete line {1} if it is no lead",
            above.line, line.number
        )
        .into());
    }
    let joined = ShortRow { cells: above.cells - 1 + line.cells.len(), ..above };
    Ok(Some(joined).filter(is_short).or(own))
}

fn has_shifted_refusal(layout: &Layout, named: &Named, line: &Line) -> bool {
    let further = line.cells.len() - layout.width();
    // Each cell that was split may stand before a column or behind it.
    let refuses = |role: Role| {
        let mut places = layout.of_role(role).flat_map(|(at, _)| at..=at + further);
        places.any(|at| may_stop_calls(named, role, &line.cells[at]))
    };
    line.cells.iter().any(|text| Meaning::of_status(text).is_some())
        || DECIDING.into_iter().any(refuses)
}

/// True for a stray cell that would keep a person from being called, if it stood in a column of this role.
fn may_stop_calls(named: &Named, role: Role, text: &str) -> bool {
    if text.is_empty() {
        return false;
    }
    let lacks_consent = matches!(Meaning::of_consent(text), Meaning::Refusal | Meaning::NoConsent);
    match role {
        Role::DoNotCall => {
            matches!(named.meaning_of_do_not_call(text), Meaning::DoNotCall | Meaning::LeftOut)
                || values::is_tick(text)
        }
        Role::Consent => lacks_consent,
        Role::ConsentEnds => lacks_consent || digits_in(text) >= DATE_DIGITS_MIN,
        _ => false,
    }
}
