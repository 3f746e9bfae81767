//! Writes a sheet of an `.xlsx` or `.ods` workbook as CSV.

mod cells;
mod masks;
mod ods;
mod size;
#[cfg(test)]
mod tests;

use std::io::Cursor;

use calamine::{Data, DataRef, Ods, Reader, Sheet, SheetType, SheetVisible, Xlsx};
use quick_xml::events::Event;

use self::{cells::Csv, masks::Masks, size::Format};
use crate::{
    file_error::{FileError, Needs, Question},
    planning::quoted,
    saved::SavedAs,
};

/// Sheets that a refusal names.
const SHEETS_TOLD: usize = 10;

type Source<'a> = Cursor<&'a [u8]>;

pub(crate) fn as_csv(bytes: &[u8], saved: &SavedAs, bytes_max: usize) -> Result<String, FileError> {
    let mut csv = Csv::new(bytes_max, saved.keeps_line_breaks);
    let wanted = saved.sheet.as_deref();
    match size::check(bytes, bytes_max)? {
        Format::Xlsx => {
            let book = Xlsx::new(Cursor::new(bytes)).map_err(damaged)?;
            read_xlsx(book, results_in(bytes)?, wanted, &mut csv)?
        }
        Format::Ods => read_ods(bytes, wanted, &mut csv)?,
    }
    Ok(csv.finish()?)
}

fn damaged(error: impl std::fmt::Display) -> String {
    format!("the workbook is damaged ({error}); save it again")
}

/// What the formulas of a workbook have stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Results {
    Computed,
    /// A library that cannot compute has stored a 0, and asks the spreadsheet to compute them when it opens the file.
    MayBePlaceholders,
}

fn results_in(bytes: &[u8]) -> Result<Results, String> {
    let mut archive = zip::ZipArchive::new(Cursor::new(bytes)).map_err(damaged)?;
    let Some(at) = archive.index_for_name("xl/workbook.xml") else { return Ok(Results::Computed) };
    let part = archive.by_index(at).map_err(damaged)?;
    let (mut reader, mut buffer) =
        (quick_xml::Reader::from_reader(std::io::BufReader::new(part)), Vec::new());
    loop {
        buffer.clear();
        match reader.read_event_into(&mut buffer).map_err(damaged)? {
            Event::Start(tag) | Event::Empty(tag) if tag.local_name().as_ref() == "calcPr" => {
                let asks = tag.try_get_attribute("fullCalcOnLoad").map_err(damaged)?;
                if asks.is_some_and(|asks| matches!(&*asks.value, "1" | "true")) {
                    return Ok(Results::MayBePlaceholders);
                }
            }
            Event::Eof => return Ok(Results::Computed),
            _ => {}
        }
    }
}

/// The cells are read one by one, so a large sheet costs no more memory than its CSV.
fn read_xlsx(
    mut book: Xlsx<Source<'_>>,
    results: Results,
    wanted: Option<&str>,
    csv: &mut Csv,
) -> Result<(), FileError> {
    let sheets = book.sheets_metadata().to_vec();
    let name = choose(&sheets, wanted, |name| {
        let mut cells = book.worksheet_cells_reader(name).map_err(damaged)?;
        while let Some(cell) = cells.next_cell_with_formula_metadata().map_err(damaged)? {
            if cell.value != DataRef::Empty || cell.formula.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    })?;
    let areas = book.merge_cells_by_sheet_name(&name).map_err(damaged)?;
    csv.merged = areas.into_iter().map(|area| (area.start, area.end)).collect();
    let masks = Masks::find(&mut book, &name)?;
    let mut cells = book.worksheet_cells_reader(&name).map_err(damaged)?;
    while let Some(cell) = cells.next_cell_with_formula_metadata().map_err(damaged)? {
        let is_formula = cell.formula.is_some();
        let is_placeholder = is_formula
            && results == Results::MayBePlaceholders
            && cell.value == DataRef::Float(0.0);
        let value = match cell.value {
            _ if is_placeholder => Data::Empty,
            DataRef::Float(number) => {
                masks.shown(cell.pos, number).map_or(Data::Float(number), Data::String)
            }
            other => Data::from(other),
        };
        csv.put(cell.pos, &value, is_formula)?;
    }
    Ok(())
}

fn read_ods(bytes: &[u8], wanted: Option<&str>, csv: &mut Csv) -> Result<(), FileError> {
    let mut book = Ods::new(Cursor::new(bytes)).map_err(damaged)?;
    let sheets = book.sheets_metadata().to_vec();
    let name = choose(&sheets, wanted, |name| {
        Ok(!book.worksheet_range(name).map_err(damaged)?.is_empty())
    })?;
    let ods::Untold { merged, mut shown, blank } = ods::untold(bytes, &name)?;
    csv.merged = merged;
    let values = book.worksheet_range(&name).map_err(damaged)?;
    let formulas = book.worksheet_formula(&name).map_err(damaged)?;
    let (top, left) = formulas.start().unwrap_or_default();
    for (row, column, _) in formulas.used_cells() {
        let place = (top + row as u32, left + column as u32);
        if !blank.contains(&place) {
            cells::check_stored(place, values.get_value(place).unwrap_or(&Data::Empty))?;
        }
    }
    let (top, left) = values.start().unwrap_or_default();
    for (row, column, value) in values.used_cells() {
        let place = (top + row as u32, left + column as u32);
        let text = shown.remove(&place).map(Data::String);
        csv.put(place, text.as_ref().unwrap_or(value), false)?;
    }
    Ok(())
}

/// The name of the sheet that is wanted, or of the only visible one with content.
fn choose(
    sheets: &[Sheet],
    wanted: Option<&str>,
    mut has_content: impl FnMut(&str) -> Result<bool, String>,
) -> Result<String, FileError> {
    let ask = |cause: String, sheets: &[&Sheet]| {
        Question::new(Needs::Sheet, cause).choices(sheets.iter().map(|sheet| &sheet.name))
    };
    let listed = |sheets: &[&Sheet]| {
        let names = sheets.iter().take(SHEETS_TOLD).map(|sheet| quoted(&sheet.name));
        names.collect::<Vec<_>>().join(", ")
    };
    let tables: Vec<&Sheet> =
        sheets.iter().filter(|sheet| sheet.typ == SheetType::WorkSheet).collect();
    if let Some(wanted) = wanted {
        let named = tables.iter().find(|sheet| sheet.name.to_lowercase() == wanted.to_lowercase());
        // People count the tabs that they see.
        let mut visible = tables.iter().filter(|sheet| sheet.visible == SheetVisible::Visible);
        let placed = || visible.nth(wanted.parse::<usize>().ok()?.checked_sub(1)?);
        let found = named.or_else(placed).map(|sheet| sheet.name.clone());
        return found.ok_or_else(|| {
            ask(format!("it has no sheet {}, but {}", quoted(wanted), listed(&tables)), &tables)
                .into()
        });
    }
    let mut filled = Vec::new();
    for sheet in tables.into_iter().filter(|sheet| sheet.visible == SheetVisible::Visible) {
        if filled.len() < SHEETS_TOLD && has_content(&sheet.name)? {
            filled.push(sheet);
        }
    }
    match filled[..] {
        [] => Err("it is empty".into()),
        [only] => Ok(only.name.clone()),
        _ => Err(ask(format!("it has the sheets {}", listed(&filled)), &filled)
            .advise("choose one with --sheet")),
    }
}
