//! Dates and times as exports spell them. What one cell leaves open is decided by its whole column.

use std::ops::RangeInclusive;

use jiff::{
    SignedDuration, Timestamp,
    civil::{Date, DateTime},
    tz::Offset,
};

use super::quoted;
use crate::{
    calendar::minute,
    file_error::{FileError, Needs, Question},
};

const DAY_S: i64 = 86_400;
const YEARS: RangeInclusive<i16> = 1971..=2200;
/// How each month's name begins in English, German, French and Spanish.
const MONTHS: [&str; 12] = [
    "jan jän ene",
    "feb fév fev",
    "mar mär mrz",
    "apr avr abr",
    "may mai",
    "jun juin",
    "jul juil",
    "aug aoû aou ago",
    "sep",
    "oct okt",
    "nov",
    "dec dez déc dic",
];
const WEEKDAYS: &str = "mo tu we th fr sa su di mi do so";

/// How `03/04/2026` is meant.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DateOrder {
    DayFirst,
    MonthFirst,
}

impl DateOrder {
    /// `None` for an empty word.
    pub fn named(word: &str) -> Result<Option<Self>, String> {
        match word {
            "" => Ok(None),
            "day-first" => Ok(Some(Self::DayFirst)),
            "month-first" => Ok(Some(Self::MonthFirst)),
            _ => Err("dates must be day-first or month-first".to_owned()),
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum SpeltDate {
    Sure(Date),
    /// With the order that its signs suggest.
    Either {
        first: i8,
        second: i8,
        year: i16,
        usual: Option<DateOrder>,
    },
}

/// What a cell says.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Spelt {
    date: Option<SpeltDate>,
    /// After midnight.
    pub(super) seconds: Option<i64>,
    offset_s: Option<i32>,
    /// `09:00-09:15` may be the end of a step instead of an offset.
    may_be_step: bool,
}

/// What the cells of a column have in common.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Spelling {
    order: DateOrder,
    has_steps: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Moment {
    Exact(Timestamp),
    OnTheClock(DateTime),
}

impl Spelt {
    /// A date, a time of day, or both. An empty cell has neither.
    pub(crate) fn read(cell: &str) -> Option<Self> {
        let text =
            cell.to_lowercase().replace(['\u{a0}', '\u{202f}'], " ").replace('\u{2013}', "-");
        let text = text.split('[').next()?.trim().trim_start_matches('\'');
        if text.is_empty() {
            return Some(Self::default());
        }
        let Some(colon) = text.find(':') else { return Self::without_colon(text) };
        let begins = text[..colon].trim_end_matches(|sign: char| sign.is_ascii_digit()).len();
        let (before, time) = text.split_at(begins);
        let (mut spelt, after) = Self::time_of_day(time)?;
        let is_iso = before
            .strip_suffix('t')
            .is_some_and(|date| date.ends_with(|last: char| last.is_ascii_digit()));
        spelt.may_be_step &= !is_iso;
        let date = format!("{} {after}", if is_iso { &before[..before.len() - 1] } else { before });
        if !date.trim().is_empty() {
            spelt.date = Some(spelt_date(&date)?);
        }
        Some(spelt)
    }

    /// The end of a shift may count on beyond midnight, as 30:00 for 06:00 of the next day.
    pub(super) fn read_end(cell: &str) -> Option<Self> {
        Self::read(cell).or_else(|| {
            let (hours, rest) = cell.split_once(':')?;
            let hour = hours.trim().parse::<u8>().ok()?.checked_sub(24)?;
            let spelt = Self::read(&format!("{hour}:{rest}")).filter(|spelt| !spelt.has_date())?;
            Some(Self { seconds: Some(spelt.seconds? + DAY_S), ..spelt })
        })
    }

    /// The same as [`Self::on`] for an end, whose date already counts the midnight that it has passed.
    pub(super) fn ending_on(self, day: Self) -> Self {
        let on_the_clock = |seconds: i64| {
            if day.has_date() && seconds > DAY_S { seconds - DAY_S } else { seconds }
        };
        Self { seconds: self.seconds.map(on_the_clock), ..self.on(day) }
    }

    fn without_colon(text: &str) -> Option<Self> {
        let at = |at: DateTime, offset_s| Self {
            date: Some(SpeltDate::Sure(at.date())),
            seconds: Some(at.duration_since(at.date().into()).as_secs()),
            offset_s,
            may_be_step: false,
        };
        let whole = text.split(['.', ',']).next()?;
        let number = text.replace(',', ".").parse::<f64>().ok();
        let from_1970 = |seconds: f64| {
            Some(Offset::UTC.to_datetime(Timestamp::from_second(seconds as i64).ok()?))
        };
        match (number, whole.len()) {
            // A spreadsheet counts days from 30 December 1899.
            (Some(days), 5) => {
                let mut spelt = at(from_1970(((days - 25_569.0) * 1_440.0).round() * 60.0)?, None);
                spelt.seconds.take_if(|seconds| *seconds == 0);
                Some(spelt)
            }
            (Some(seconds), 9 | 10) => Some(at(from_1970(seconds)?, Some(0))),
            (Some(ms), 13) => Some(at(from_1970(ms / 1_000.0)?, Some(0))),
            _ => {
                let compact = format!("{:0<14}", text.replace(['t', 'z'], ""));
                if text.len() >= 12
                    && let Ok(time) = DateTime::strptime("%Y%m%d%H%M%S", compact)
                {
                    return Some(at(time, text.ends_with('z').then_some(0)));
                }
                let military = (whole == text && matches!(text.len(), 3 | 4))
                    .then(|| text.split_at_checked(text.len() - 2));
                let military =
                    military.flatten().and_then(|(hour, rest)| minute(&format!("{hour}:{rest}")));
                let hour = || minute(&format!("{text}:00"));
                match minute(&text.replace('h', ":")).or(military).or_else(hour) {
                    Some(minute) => {
                        Some(Self { seconds: Some(i64::from(minute) * 60), ..Self::default() })
                    }
                    None => Some(Self { date: Some(spelt_date(text)?), ..Self::default() }),
                }
            }
        }
    }

    /// The time with which a text begins, and the rest of the text.
    fn time_of_day(text: &str) -> Option<(Self, &str)> {
        let (seconds, parts, rest) = clock(text)?;
        let mut spelt = Self { seconds: Some(seconds), ..Self::default() };
        let mut rest = rest.trim_start();
        if let Some(after) = ["z", "utc", "gmt"].iter().find_map(|name| rest.strip_prefix(name)) {
            spelt.offset_s = Some(0);
            rest = after;
        }
        let Some((sign @ ("+" | "-"), after)) = rest.split_at_checked(1) else {
            return Some((spelt, rest));
        };
        if let Some((end, _, "")) = clock(after.trim_start()) {
            spelt = spelt.before(after);
            let is_step = is_step(spelt.seconds?, end);
            spelt.may_be_step = sign == "-" && is_step && (parts == 2 || after.starts_with(' '));
            if spelt.may_be_step && (after.starts_with(' ') || after.ends_with('m')) {
                return Some((spelt, ""));
            }
        }
        let digits = after.replace(':', "");
        let (hours, minutes) = digits.split_at_checked(if digits.len() > 2 {
            digits.len() - 2
        } else {
            digits.len()
        })?;
        let seconds = hours.parse::<u8>().map(i32::from).ok()? * 3_600
            + minutes.parse::<u8>().map_or(0, i32::from) * 60;
        spelt.offset_s = Some(if sign == "-" { -seconds } else { seconds });
        Some((spelt, ""))
    }

    /// Takes the half of the day from the end of its step, as in `1:00 - 1:30PM`.
    pub(super) fn before(self, end: &str) -> Self {
        let end = end.trim().to_lowercase();
        let (Some(begins), Some((ends, _, ""))) = (self.seconds, clock(&end)) else { return self };
        let other_half = (begins + DAY_S / 2) % DAY_S;
        if end.ends_with(['m', '.']) && is_step(other_half, ends) {
            return Self { seconds: Some(other_half), ..self };
        }
        self
    }

    pub(super) const fn has_date(&self) -> bool {
        self.date.is_some()
    }

    /// With the date of another cell, if it has none itself.
    pub(super) fn on(self, day: Self) -> Self {
        Self { date: self.date.or(day.date), ..self }
    }
}

fn is_step(begins_s: i64, ends_s: i64) -> bool {
    (300..=3_600).contains(&(ends_s - begins_s).rem_euclid(DAY_S))
}

/// `9:30`, `09:30:15.5` or `9:30 pm` as seconds, how many parts it has, and the rest of the text.
fn clock(text: &str) -> Option<(i64, usize, &str)> {
    let rest =
        text.trim_start_matches(|sign: char| sign.is_ascii_digit() || sign == ':' || sign == '.');
    let parts = text[..text.len() - rest.len()].split('.').next()?.split(':');
    let parts: Vec<i64> =
        parts.map(|part| part.parse::<u8>().ok().map(i64::from)).collect::<Option<_>>()?;
    let (&[mut hour, minute], second) = (parts.first_chunk()?, parts.get(2).copied().unwrap_or(0));
    let half = |(word, hours): (&str, i64)| Some((rest.trim_start().strip_prefix(word)?, hours));
    let half_day = [("am", 0), ("pm", 12), ("a.m.", 0), ("p.m.", 12)].into_iter().find_map(half);
    if let Some((_, hours)) = half_day {
        hour = (1..=12).contains(&hour).then_some(hour % 12 + hours)?;
    }
    let seconds = (hour * 60 + minute) * 60 + second;
    let fits = parts.len() <= 3 && minute < 60 && second < 60 && seconds <= DAY_S;
    fits.then_some((seconds, parts.len(), half_day.map_or(rest, |(rest, _)| rest)))
}

fn spelt_date(text: &str) -> Option<SpeltDate> {
    let (mut numbers, mut month) = (Vec::new(), None);
    let begins = |word: &str, ways: &str| ways.split(' ').any(|way| word.starts_with(way));
    for word in text.split(|sign: char| !sign.is_alphanumeric()).filter(|word| !word.is_empty()) {
        let digits =
            ["st", "nd", "rd", "th"].iter().find_map(|end| word.strip_suffix(end)).unwrap_or(word);
        if !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit()) {
            numbers.push(digits);
        } else if let Some(at) = MONTHS.iter().position(|ways| begins(word, ways)) {
            month = Some(at as i8 + 1);
        } else if !begins(word, WEEKDAYS) && word != "at" {
            return None;
        }
    }
    let year = |text: &str| match (text.parse::<i16>().ok()?, text.len()) {
        (short @ 0..70, 2) => Some(2000 + short),
        (short, 2) => Some(1900 + short),
        (year, _) => YEARS.contains(&year).then_some(year),
    };
    let sure = |y: &str, month: i8, day: &str| {
        Some(SpeltDate::Sure(Date::new(year(y)?, month, day.parse().ok()?).ok()?))
    };
    match (numbers.as_slice(), month) {
        ([all], None) if all.len() == 8 => sure(&all[..4], all[4..6].parse().ok()?, &all[6..]),
        ([y, day], Some(month)) if y.len() == 4 => sure(y, month, day),
        ([day, y], Some(month)) => sure(y, month, day),
        ([y, month, day], None) if y.len() == 4 => sure(y, month.parse().ok()?, day),
        ([first, second, y], None) => Some(SpeltDate::Either {
            first: first.parse().ok()?,
            second: second.parse().ok()?,
            year: year(y)?,
            usual: text.contains('.').then_some(DateOrder::DayFirst),
        }),
        _ => None,
    }
}

/// What the cells of a column have shown of its [`Spelling`] so far.
#[derive(Debug, Default)]
pub(crate) struct Clues {
    has_offsets: bool,
    /// The first cell that fits only one order.
    shown: Option<(DateOrder, String)>,
    /// The first cell that fits only the other order.
    contrary: Option<String>,
    /// The last cell that fits both orders.
    doubtful: Option<String>,
    /// The order that the signs of that cell suggest.
    usual: Option<DateOrder>,
}

impl Clues {
    pub(crate) fn note(&mut self, text: &str, spelt: Spelt) {
        self.has_offsets |= spelt.offset_s.is_some() && !spelt.may_be_step;
        let Some(SpeltDate::Either { first, second, usual, .. }) = spelt.date else { return };
        match (first, second) {
            (13.., ..=12) => self.note_order(DateOrder::DayFirst, text),
            (..=12, 13..) => self.note_order(DateOrder::MonthFirst, text),
            (..=12, ..=12) if first != second => {
                self.usual = usual;
                self.doubtful = Some(text.to_owned());
            }
            _ => {}
        }
    }

    fn note_order(&mut self, order: DateOrder, text: &str) {
        let (shown, _) = self.shown.get_or_insert_with(|| (order, text.to_owned()));
        if *shown != order && self.contrary.is_none() {
            self.contrary = Some(text.to_owned());
        }
    }

    /// Refuses a column that has both orders, if one of its cells could be read in the wrong one.
    pub(crate) fn check_one_order(&self) -> Result<(), FileError> {
        let (Some((_, shown)), Some(contrary), Some(_)) =
            (&self.shown, &self.contrary, &self.doubtful)
        else {
            return Ok(());
        };
        let cause =
            "have their day and their month in different orders; write all dates in one order";
        Err(format!("{} and {} {cause}", quoted(shown), quoted(contrary)).into())
    }

    pub(crate) fn spelling(&self, given: Option<DateOrder>) -> Result<Spelling, FileError> {
        let shown = self.shown.as_ref().map(|(order, text)| (*order, text.as_str()));
        let doubtful = self.doubtful.as_deref();
        // A saved reading may be of an export with the other order.
        if let (Some(given), Some((shown, text)), Some(_)) = (given, shown, doubtful)
            && given != shown
        {
            let cause = format!(
                "{} does not have its day and its month in the order that was given",
                quoted(text)
            );
            let question = Question::new(Needs::Dates, cause)
                .value(text)
                .choices(["day-first", "month-first"]);
            return Err(question.advise("mend that cell, or change --dates"));
        }
        match (given.or(shown.map(|(order, _)| order)).or(self.usual), doubtful) {
            (None, Some(text)) => {
                let cause = format!("{} may have its day or its month first", quoted(text));
                let question = Question::new(Needs::Dates, cause)
                    .value(text)
                    .choices(["day-first", "month-first"]);
                Err(question.advise("say which with --dates day-first or --dates month-first"))
            }
            (order, _) => Ok(Spelling {
                order: order.unwrap_or(DateOrder::DayFirst),
                has_steps: !self.has_offsets,
            }),
        }
    }
}

impl Spelling {
    /// Each cell comes with its text.
    pub(crate) fn of_column<'a>(
        cells: impl Iterator<Item = (&'a str, Spelt)>,
        given: Option<DateOrder>,
    ) -> Result<Self, FileError> {
        let mut clues = Clues::default();
        for (text, spelt) in cells {
            clues.note(text, spelt);
        }
        clues.spelling(given)
    }

    /// `None` without a date, or if the calendar has no such date. A date alone means its midnight.
    pub(crate) fn moment(self, spelt: Spelt) -> Option<Moment> {
        let date = match (spelt.date?, self.order) {
            (SpeltDate::Sure(date), _) => date,
            (SpeltDate::Either { first: day, second: month, year, .. }, DateOrder::DayFirst)
            | (SpeltDate::Either { first: month, second: day, year, .. }, DateOrder::MonthFirst) => {
                Date::new(year, month, day).ok()?
            }
        };
        if !YEARS.contains(&date.year()) {
            return None;
        }
        let time = DateTime::from(date)
            .checked_add(SignedDuration::from_secs(spelt.seconds.unwrap_or(0)))
            .ok()?;
        Some(match spelt.offset_s {
            Some(seconds) if !self.has_steps => {
                Moment::Exact(Offset::from_seconds(seconds).ok()?.to_timestamp(time).ok()?)
            }
            _ => Moment::OnTheClock(time),
        })
    }
}
