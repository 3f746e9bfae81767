//! Finds the cells that are merged over several rows.

use std::{
    collections::BTreeMap,
    io::{BufReader, Cursor},
};

use calamine::Dimensions;
use quick_xml::{XmlVersion, events::Event};

use super::{cells::Place, damaged};

/// The last row of each such cell, by the place of its value.
pub(super) type Merged = BTreeMap<Place, u32>;

pub(super) fn in_xlsx(areas: &[Dimensions]) -> Merged {
    let tall = areas.iter().filter(|area| area.end.0 > area.start.0);
    tall.map(|area| (area.start, area.end.0)).collect()
}

/// The library that reads an `.ods` does not tell them.
pub(super) fn in_ods(bytes: &[u8], sheet: &str) -> Result<Merged, String> {
    let mut archive = zip::ZipArchive::new(Cursor::new(bytes)).map_err(damaged)?;
    let content = archive.by_name("content.xml").map_err(damaged)?;
    let mut reader = quick_xml::Reader::from_reader(BufReader::new(content));
    let (mut buffer, mut merged) = (Vec::new(), Merged::new());
    let (mut is_wanted, mut row, mut next_row, mut column) = (false, 0_u32, 0_u32, 0_u32);
    loop {
        buffer.clear();
        let tag = match reader.read_event_into(&mut buffer).map_err(damaged)? {
            Event::Start(tag) | Event::Empty(tag) => tag,
            Event::Eof => return Ok(merged),
            _ => continue,
        };
        let attribute = |name: &str| tag.try_get_attribute(name).map_err(damaged);
        let count =
            |name| attribute(name)?.map_or(Ok(1), |found| found.value.parse().map_err(damaged));
        match tag.name().as_ref() {
            "table:table" => {
                let Some(name) = attribute("table:name")? else { continue };
                is_wanted =
                    name.normalized_value(XmlVersion::Implicit1_0).map_err(damaged)? == sheet;
            }
            "table:table-row" if is_wanted => {
                (row, column) = (next_row, 0);
                next_row = row.saturating_add(count("table:number-rows-repeated")?);
            }
            "table:table-cell" | "table:covered-table-cell" if is_wanted => {
                let rows: u32 = count("table:number-rows-spanned")?;
                if rows > 1 {
                    merged.insert((row, column), row.saturating_add(rows - 1));
                }
                column = column.saturating_add(count("table:number-columns-repeated")?);
            }
            _ => {}
        }
    }
}
