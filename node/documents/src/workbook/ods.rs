//! Finds in an `.ods` what its library does not tell.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::{BufReader, Cursor},
};

use quick_xml::{XmlVersion, events::Event};

use super::{
    cells::{Merged, Place},
    damaged,
    masks::is_padded,
};

#[derive(Default)]
pub(super) struct Untold {
    pub(super) merged: Merged,
    /// The numbers that are shown with zeros or a `+` before them, and the truth values that are stored as numbers.
    pub(super) shown: BTreeMap<Place, String>,
    /// The formulas whose result is the empty text. They have an empty paragraph, and no value.
    pub(super) blank: BTreeSet<Place>,
}

/// `size::check` has bounded what repeated cells with a value multiply to.
pub(super) fn untold(bytes: &[u8], sheet: &str) -> Result<Untold, String> {
    let mut archive = zip::ZipArchive::new(Cursor::new(bytes)).map_err(damaged)?;
    let content = archive.by_name("content.xml").map_err(damaged)?;
    let mut reader = quick_xml::Reader::from_reader(BufReader::new(content));
    let mut buffer = Vec::new();
    let mut untold = Untold::default();
    // The columns of the present cell, if it is a number.
    let mut number: Option<std::ops::Range<u32>> = None;
    // LibreOffice stores a formula's TRUE as 1, and only the word that it shows tells the two apart.
    let mut may_be_truth = false;
    let mut formula: Option<Place> = None;
    let (mut is_wanted, mut row, mut next_row, mut column) = (false, 0_u32, 0_u32, 0_u32);
    loop {
        buffer.clear();
        let tag = match reader.read_event_into(&mut buffer).map_err(damaged)? {
            Event::Start(tag) | Event::Empty(tag) => tag,
            Event::Text(shown) if is_padded(&shown) || (may_be_truth && is_word(&shown)) => {
                for column in number.take().unwrap_or_default() {
                    untold
                        .shown
                        .extend((row..next_row).map(|row| ((row, column), shown.to_string())));
                }
                continue;
            }
            Event::Eof => return Ok(untold),
            _ => continue,
        };
        let attribute = |name: &str| tag.try_get_attribute(name).map_err(damaged);
        let count =
            |name| attribute(name)?.map_or(Ok(1), |found| found.value.parse().map_err(damaged));
        match tag.name().as_ref() {
            "table:table" => {
                let Some(name) = attribute("table:name")? else { continue };
                number = None;
                is_wanted =
                    name.normalized_value(XmlVersion::Implicit1_0).map_err(damaged)? == sheet;
            }
            "table:table-row" if is_wanted => {
                (row, column) = (next_row, 0);
                number = None;
                next_row = row.saturating_add(count("table:number-rows-repeated")?);
            }
            "table:table-cell" | "table:covered-table-cell" if is_wanted => {
                let rows: u32 = count("table:number-rows-spanned")?;
                let columns: u32 = count("table:number-columns-spanned")?;
                if rows > 1 || columns > 1 {
                    let last_row = row.saturating_add(rows.saturating_sub(1));
                    let last_column = column.saturating_add(columns.saturating_sub(1));
                    untold.merged.insert((row, column), (last_row, last_column));
                }
                let first = column;
                column = column.saturating_add(count("table:number-columns-repeated")?);
                let whole =
                    attribute("office:value")?.and_then(|found| found.value.parse::<u64>().ok());
                number = whole.map(|_| first..column);
                may_be_truth = matches!(whole, Some(0 | 1));
                let lacks_value = attribute("table:formula")?.is_some()
                    && attribute("office:value-type")?.is_none();
                formula = lacks_value.then_some((row, first));
            }
            "text:p" if is_wanted => untold.blank.extend(formula.take()),
            _ => {}
        }
    }
}

fn is_word(shown: &str) -> bool {
    shown.chars().all(char::is_alphabetic)
}
