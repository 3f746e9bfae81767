//! Writes the cells of a sheet as text that every import reads without doubt: dates as ISO 8601, and times with seconds.

use std::{borrow::Cow, collections::BTreeMap, ops::Bound};

use calamine::{Data, ExcelDateTime};
use jiff::{SignedDuration, civil::DateTime};

use super::damaged;
use crate::{
    leads::{is_deciding_title, is_deciding_word},
    planning::columns::TITLE_LINES_MAX,
};

/// A row and a column, both from 0.
pub(super) type Place = (u32, u32);
/// The last place of each merged cell, by the place of its value.
pub(super) type Merged = BTreeMap<Place, Place>;

const DAY_S: f64 = 86_400.0;
/// A spreadsheet shows so many digits of a number. What its file has beyond them is noise.
const DIGITS_SHOWN: usize = 15;

/// Takes cells in the order of their rows.
pub(super) struct Csv {
    writer: csv::Writer<Vec<u8>>,
    row: u32,
    /// The cells of that row so far.
    width: u32,
    bytes_max: usize,
    keeps_line_breaks: bool,
    pub(super) merged: Merged,
    /// The last row and the text of the merged cells that reach this row, by their column.
    from_above: BTreeMap<u32, (u32, String)>,
    /// The rows so far that are not empty.
    filled_rows: usize,
    /// The columns that have a cell where titles may stand. True if it is that of refusals or consents.
    titled: BTreeMap<u32, bool>,
}

impl Csv {
    pub(super) fn new(bytes_max: usize, keeps_line_breaks: bool) -> Self {
        // Of separators that divide equally many lines, the reader of tables takes this one.
        let writer =
            csv::WriterBuilder::new().delimiter(b';').flexible(true).from_writer(Vec::new());
        Self {
            writer,
            row: 0,
            width: 0,
            bytes_max,
            keeps_line_breaks,
            merged: Merged::new(),
            from_above: BTreeMap::new(),
            filled_rows: 0,
            titled: BTreeMap::new(),
        }
    }

    pub(super) fn put(
        &mut self,
        place: Place,
        value: &Data,
        is_formula: bool,
    ) -> Result<(), String> {
        if is_formula {
            check_stored(place, value)?;
        }
        // An empty text must not hide the merged cell that covers it.
        if *value == Data::Empty || *value == "" {
            return Ok(());
        }
        if place < (self.row, self.width) {
            return Err(damaged(format!("cell {} is out of order", name_of(place))));
        }
        while self.row < place.0 {
            self.end_row()?;
        }
        let begins_row = self.width == 0;
        if begins_row {
            self.filled_rows += 1;
            self.from_above.retain(|_, (last_row, _)| *last_row >= place.0);
        }
        self.fill_to(place.1)?;
        let mut text = text_of(value);
        if text.contains(['\r', '\n', '\0']) {
            text = text.replace(['\r', '\0'], "").into();
            if !self.keeps_line_breaks {
                text = crate::lines::on_one_line(text.trim()).into();
            }
        }
        if let Some(&(last_row, last_column)) = self.merged.get(&place) {
            self.from_above.insert(place.1, (last_row, text.to_string()));
            // A merged cell must not hide a refusal in its further columns. Headings and titles are not repeated, because
            // they begin their row or have no title above them.
            let is_word = is_deciding_word(&text);
            let covered = (Bound::Excluded(place.1), Bound::Included(last_column.max(place.1)));
            for (&column, &is_deciding) in self.titled.range(covered) {
                if is_word || (is_deciding && !begins_row) {
                    self.from_above.insert(column, (last_row, text.to_string()));
                }
            }
        }
        if !self.merged.is_empty() && self.filled_rows <= TITLE_LINES_MAX {
            *self.titled.entry(place.1).or_default() |= is_deciding_title(&text);
        }
        self.write(&text)
    }

    /// A merged cell speaks of each of its rows: a refusal beside two numbers holds for both.
    fn fill_to(&mut self, width: u32) -> Result<(), String> {
        while self.width < width {
            let text = self.from_above.get(&self.width).map(|(_, text)| text.clone());
            self.write(&text.unwrap_or_default())?;
        }
        Ok(())
    }

    fn write(&mut self, text: &str) -> Result<(), String> {
        if self.writer.get_ref().len() > self.bytes_max {
            let mib = self.bytes_max >> 20;
            return Err(format!(
                "its sheet has more than {mib} MiB of text; export it in several parts"
            ));
        }
        self.width += 1;
        self.writer.write_field(text).map_err(damaged)
    }

    fn end_row(&mut self) -> Result<(), String> {
        // A row with no cell of its own would only repeat the row above.
        if self.width > 0
            && let Some((&column, _)) = self.from_above.last_key_value()
        {
            self.fill_to(column.saturating_add(1))?;
        }
        // Without a separator in the line, a comma within its only cell would be taken for one.
        while self.width < 2 {
            self.write("")?;
        }
        self.row += 1;
        self.width = 0;
        self.writer.write_record(None::<&[u8]>).map_err(damaged)
    }

    pub(super) fn finish(mut self) -> Result<String, String> {
        self.end_row()?;
        String::from_utf8(self.writer.into_inner().map_err(damaged)?).map_err(damaged)
    }
}

/// A program that writes a workbook often leaves the results of its formulas to the spreadsheet.
pub(super) fn check_stored(place: Place, result: &Data) -> Result<(), String> {
    if *result == Data::Empty {
        return Err(format!(
            "cell {} has a formula without a stored value; open the workbook in a spreadsheet, and save it",
            name_of(place)
        ));
    }
    Ok(())
}

/// As `AB12`.
fn name_of((row, column): Place) -> String {
    let mut letters = String::new();
    let mut rest = Some(column);
    while let Some(column) = rest {
        letters.insert(0, char::from(b'A' + (column % 26) as u8));
        rest = (column / 26).checked_sub(1);
    }
    format!("{letters}{}", u64::from(row) + 1)
}

fn text_of(value: &Data) -> Cow<'_, str> {
    match value {
        Data::String(text) => text.into(),
        Data::Bool(true) => "TRUE".into(),
        Data::Bool(false) => "FALSE".into(),
        Data::Float(number) => shown(*number).into(),
        Data::DateTime(moment) => moment_text(moment).into(),
        Data::DateTimeIso(text) => date_text(text).into(),
        Data::DurationIso(text) => match text.parse::<SignedDuration>() {
            Ok(duration) => clock_text(duration.as_secs_f64()).into(),
            Err(_) => text.into(),
        },
        Data::Int(_) | Data::Error(_) | Data::Empty => value.to_string().into(),
    }
}

fn shown(number: f64) -> String {
    let rounded = format!("{number:.*e}", DIGITS_SHOWN - 1);
    rounded.parse().unwrap_or(number).to_string()
}

/// A date of ISO 8601 with its time, to the second.
fn date_text(iso: &str) -> String {
    let rounded = to_the_second(iso);
    without_midnight(rounded.as_deref().unwrap_or(iso)).replacen('T', " ", 1)
}

/// Sums of times fall just short of the second that a spreadsheet shows. `None` if there is nothing to round.
fn to_the_second(iso: &str) -> Option<String> {
    let (whole, fraction) = iso.split_once('.')?;
    let offset = fraction.trim_start_matches(|sign: char| sign.is_ascii_digit());
    let carry = i64::from(fraction.starts_with(['5', '6', '7', '8', '9']));
    let time = whole.parse::<DateTime>().ok();
    let rounded = time.and_then(|time| time.checked_add(SignedDuration::from_secs(carry)).ok());
    Some(rounded.map_or_else(|| format!("{whole}{offset}"), |time| format!("{time}{offset}")))
}

/// A workbook cannot tell a date from its midnight, and a column of times has both.
fn without_midnight(text: &str) -> &str {
    text.strip_suffix("T00:00:00").unwrap_or(text)
}

fn moment_text(moment: &ExcelDateTime) -> String {
    // A time of day lies on the day before the calendar's first. A sum such as 22:00 plus 8 hours reaches into that.
    if moment.is_duration() || moment.as_f64() < 2.0 {
        return clock_text(moment.as_f64() * DAY_S);
    }
    let (year, month, day, hour, minute, second, milli) = moment.to_ymd_hms_milli();
    date_text(&format!(
        "{year:04}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}.{milli:03}"
    ))
}

fn clock_text(seconds: f64) -> String {
    let sign = if seconds < 0.0 { "-" } else { "" };
    let whole = seconds.abs().round() as u64;
    format!("{sign}{:02}:{:02}:{:02}", whole / 3_600, whole / 60 % 60, whole % 60)
}
