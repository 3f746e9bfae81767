//! Stops a file that has a refusal where its titles do not lead. To go on would call that person.

use super::{
    digits_in,
    layout::Layout,
    titles::{self, Role},
    values::{self, Meaning},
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

pub(super) fn check_row(layout: &Layout, line: &Line) -> Result<(), FileError> {
    if layout.has_other_titles(line) {
        let cause = "has other titles than the lines above; import each table by itself";
        return Err(format!("line {} {cause}", line.number).into());
    }
    if layout.is_shifted(line) && has_shifted_refusal(layout, line) {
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

fn has_shifted_refusal(layout: &Layout, line: &Line) -> bool {
    let further = line.cells.len() - layout.width();
    // The cell that was split may stand before a column or behind it.
    let refuses = |role: Role| {
        let mut places = layout.of_role(role).flat_map(|(at, _)| [at, at + further]);
        places.any(|at| may_stop_calls(role, &line.cells[at]))
    };
    line.cells.iter().any(|text| Meaning::of_status(text).is_some())
        || DECIDING.into_iter().any(refuses)
}

/// True for a stray cell that would keep a person from being called, if it stood in a column of this role.
fn may_stop_calls(role: Role, text: &str) -> bool {
    if text.is_empty() {
        return false;
    }
    let lacks_consent = matches!(Meaning::of_consent(text), Meaning::Refusal | Meaning::NoConsent);
    match role {
        Role::DoNotCall => {
            Meaning::of_do_not_call(text) == Meaning::Refusal || values::is_tick(text)
        }
        Role::Consent => lacks_consent,
        Role::ConsentEnds => lacks_consent || digits_in(text) >= DATE_DIGITS_MIN,
        _ => false,
    }
}
