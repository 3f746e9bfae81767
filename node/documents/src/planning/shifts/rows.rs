//! Turns the cells of one shift in a table into its time.

use std::collections::BTreeMap;

use jiff::{SignedDuration, ToSpan, tz::TimeZone};
use tandem_planning::{spans::Span, time::QUARTER_MS};
use tandem_routing::name::Name;

use super::{
    Activity, Entries, HOUR_MS, People, SHIFT_MS_MAX,
    meanings::{Meaning, Meanings},
};
use crate::{
    calendar::time_zone,
    file_error::{FileError, Needs, Question},
    leads::zone_named,
    planning::{
        Account, Reading,
        columns::IGNORE,
        quoted,
        times::{Moment, Spelling, Spelt},
        utc_ms,
    },
};

const MINUTE_MS: u64 = 60_000;
/// A longer shift across midnight is more likely one until the afternoon, as 9:00 to 5:00.
const NIGHT_HOURS_MAX: u64 = 16;
/// A smaller number for a break without a unit may count hours, or breaks.
const BREAK_MINUTES_MIN: f64 = 5.0;

/// A cell's text, and the date or time that it says.
pub(super) type Written<'a> = (&'a str, Spelt);

/// What a table says of one shift. A text is empty if the table has no such column.
#[derive(Clone, Copy, Default)]
pub(super) struct Row<'a> {
    pub(super) line: usize,
    /// `None` if the table has no column for agents.
    pub(super) agent: Option<&'a str>,
    pub(super) day: Written<'a>,
    pub(super) last_day: Spelt,
    pub(super) start: Written<'a>,
    pub(super) end: Written<'a>,
    /// True if the table's starts and ends have a date and a time in one cell.
    pub(super) has_date_times: bool,
    pub(super) activity: &'a str,
    pub(super) status: &'a str,
    pub(super) pause: &'a str,
    pub(super) pause_title: &'a str,
    pub(super) zone: &'a str,
}

pub(super) fn no_time(line: usize, text: &str) -> String {
    format!("line {line}: {} is no date or time; write them as 2027-01-11 and 08:30", quoted(text))
}

/// Reads the times of one row.
struct Clock<'a> {
    row: &'a Row<'a>,
    spelling: Spelling,
    zone: TimeZone,
}

impl Clock<'_> {
    fn moment(&self, (text, spelt): Written<'_>, later_days: i64) -> Result<u64, FileError> {
        let Row { line, day: (day_text, _), .. } = *self.row;
        let at = match self.spelling.moment(spelt) {
            Some(Moment::Exact(at)) => {
                at.checked_add(SignedDuration::from_hours(24 * later_days)).ok()
            }
            Some(Moment::OnTheClock(time)) => {
                self.zone.to_timestamp(time.saturating_add(later_days.days())).ok()
            }
            None if spelt.has_date() => None,
            None => {
                let question = Question::new(Needs::Columns, format!("line {line} has no date"));
                return Err(question.line(line).choices(["date"]).advise(
                    "name its column with --column date=TITLE, or write it before the time",
                ));
            }
        };
        at.map(utc_ms).ok_or_else(|| no_time(line, format!("{day_text} {text}").trim()).into())
    }

    fn start(&self) -> Written<'_> {
        let (text, spelt) = self.row.start;
        (text, spelt.on(self.row.day.1))
    }

    /// A workbook writes midnight as a date alone. So a row lasts whole days only if it has no time at all, and then
    /// not if it is work that goes from one date to another in columns that otherwise have times.
    fn has_times(&self, meaning: Meaning, span: &Span) -> Result<bool, String> {
        let Row { line, start: (_, start), end: (_, end), has_date_times, .. } = *self.row;
        let have_dates = start.has_date() && end.has_date();
        match (start.seconds, end.seconds) {
            (Some(_), Some(_)) => Ok(true),
            (None, None) => {
                Ok(have_dates && has_date_times && meaning == Meaning::Work && !span.is_empty())
            }
            _ if have_dates => Ok(true),
            _ => Err(format!("line {line} needs both a start and an end")),
        }
    }

    fn entry(&self, meaning: Meaning) -> Result<(Activity, Span), FileError> {
        let Row { line, last_day, end: (end_text, end), .. } = *self.row;
        let has_own_end = end.on(last_day).has_date();
        let end = (end_text, end.ending_on(last_day).on(self.start().1));
        let mut span = self.moment(self.start(), 0)?..self.moment(end, 0)?;
        let has_times = self.has_times(meaning, &span)?;
        let is_night = has_times && span.end < span.start && !has_own_end;
        if is_night || !has_times && span.end >= span.start {
            span.end = self.moment(end, 1)?;
        }
        if span.is_empty() {
            return Err(format!("line {line} does not end after it begins").into());
        }
        let hours = (span.end - span.start) / HOUR_MS;
        if is_night && hours > NIGHT_HOURS_MAX {
            return Err(format!(
                "line {line} would last {hours} hours, until the next day; write the afternoon as 17:00 or 5:00 PM, or give the end its date"
            ).into());
        }
        let activity = match meaning {
            Meaning::Cancelled => Activity::Cancelled,
            _ if !has_times => Activity::DaysOff,
            Meaning::TimeOff => Activity::TimeOff,
            Meaning::Work => Activity::Work,
        };
        if activity == Activity::Work && span.end - span.start > SHIFT_MS_MAX + HOUR_MS {
            return Err(
                format!("line {line}: its shift lasts more than a day; check its dates").into()
            );
        }
        Ok((activity, span))
    }
}

/// The length of a break that is written as `30`, `30 min`, `0:30` or `00:30:00`. `None` if it is not clear.
fn break_minutes(text: &str, title: &str) -> Option<f64> {
    if let Some((hours, rest)) = text.split_once(':') {
        let minutes = if rest.len() == 5 { rest.strip_suffix(":00").unwrap_or(rest) } else { rest };
        let [hours, minutes] = [hours, minutes].map(|part| part.parse::<u8>().ok().map(f64::from));
        return Some(hours? * 60.0 + minutes?);
    }
    let digits = text.trim_end_matches(char::is_alphabetic);
    let number = digits.trim().replace(',', ".").parse::<f64>().ok()?;
    let own_unit = &text[digits.len()..];
    let unit = if own_unit.is_empty() { title } else { own_unit }.to_lowercase();
    let says = |units: &[&str]| {
        unit.split(|sign: char| !sign.is_alphabetic()).any(|word| units.contains(&word))
    };
    let is_surely_minutes = own_unit.is_empty() && (number == 0.0 || number >= BREAK_MINUTES_MIN);
    let minutes = if says(&["h", "hr", "hrs", "hour", "hours", "std", "stunden"]) {
        number * 60.0
    } else if unit.contains("min") || says(&["m"]) || is_surely_minutes {
        number
    } else {
        return None;
    };
    (minutes >= 0.0).then_some(minutes)
}

/// A table says how long a break is, but not when. It is put into the middle of its shift, on a full quarter from the start.
fn break_in(shift: &Span, row: &Row<'_>) -> Result<Option<Span>, FileError> {
    if matches!(row.pause, "" | "-") {
        return Ok(None);
    }
    let shift_ms = shift.end - shift.start;
    let length_ms = break_minutes(row.pause, row.pause_title)
        .map(|minutes| (minutes.round() as u64).saturating_mul(MINUTE_MS))
        .filter(|length_ms| *length_ms < shift_ms);
    let Some(length_ms) = length_ms else {
        let title = quoted(row.pause_title);
        let cause = format!(
            "line {}: {} in the column {title} is no length of a break in its shift; write it as 30 min or 0:30",
            row.line,
            quoted(row.pause)
        );
        let question = Question::new(Needs::Columns, cause)
            .line(row.line)
            .column(row.pause_title)
            .value(row.pause);
        return Err(question
            .choices([IGNORE])
            .or(&format!("leave it out with --column ignore={title}")));
    };
    let begins = shift.start + (shift_ms - length_ms) / 2 / QUARTER_MS * QUARTER_MS;
    Ok((length_ms > 0).then(|| begins..begins + length_ms))
}

/// Gathers the rows of a table.
pub(super) struct Rows<'a> {
    people: &'a People,
    meanings: &'a mut Meanings,
    usual_zone: &'a TimeZone,
    entries: Entries,
    /// Each agent's latest shift.
    latest: BTreeMap<Name, Span>,
    breaks: usize,
    /// Rows without times whose activity does not say that they are time off.
    bare_days: usize,
}

impl<'a> Rows<'a> {
    pub(super) fn new(
        people: &'a People,
        meanings: &'a mut Meanings,
        reading: &'a Reading,
    ) -> Self {
        Self {
            people,
            meanings,
            usual_zone: &reading.zone,
            entries: Entries::default(),
            latest: BTreeMap::new(),
            breaks: 0,
            bare_days: 0,
        }
    }

    /// True for an activity that needs no times, as "off" or "sick".
    pub(super) fn takes_a_whole_day(&self, activity: &str) -> bool {
        self.meanings.of_activity(activity).is_ok_and(|meaning| meaning != Meaning::Work)
    }

    fn zone(&self, row: &Row<'_>) -> Result<TimeZone, FileError> {
        let found = match row.zone {
            "" => return Ok(self.usual_zone.clone()),
            "UTC" | "Etc/UTC" => time_zone(row.zone),
            text => zone_named(text),
        };
        found.map(|(_, zone)| zone).map_err(|why| {
            let question = Question::new(Needs::Columns, format!("line {} {why}", row.line))
                .line(row.line)
                .value(row.zone);
            question.choices([IGNORE]).or("leave the column out with --column ignore=TITLE")
        })
    }

    /// `None` for time off that was cancelled or denied, which says nothing about the agent's shifts.
    fn meaning(&mut self, row: &Row<'_>) -> Result<Option<Meaning>, FileError> {
        let activity = self.meanings.of_activity(row.activity)?;
        let status = self.meanings.of_status(row.status)?;
        self.meanings.count(row.activity, activity);
        if status != Meaning::Work {
            self.meanings.count(row.status, status);
        }
        Ok(match (activity, status) {
            (Meaning::TimeOff, Meaning::Cancelled) => None,
            (_, Meaning::Work) | (Meaning::Cancelled, _) => Some(activity),
            _ => Some(status),
        })
    }

    pub(super) fn add(&mut self, row: &Row<'_>, spelling: Spelling) -> Result<(), FileError> {
        let in_line = |why: FileError| why.of_line(row.line);
        let Some(meaning) = self.meaning(row).map_err(in_line)? else { return Ok(()) };
        let clock = Clock { row, spelling, zone: self.zone(row)? };
        let (activity, mut span) = clock.entry(meaning)?;
        let people = self.people;
        let named = match row.agent {
            Some(text) => people.find(text).map_err(|why| in_line(why.into()))?,
            None => people.only.as_ref(),
        };
        let Some(name) = named else {
            self.entries.unknown.insert(row.agent.unwrap_or_default().to_owned());
            return Ok(());
        };
        if people.only.as_ref().is_some_and(|only| only != name) {
            return Ok(());
        }
        match activity {
            // A night's break often stands under the date on which its shift began.
            Activity::TimeOff => {
                let night = self.latest.get(name).filter(|night| span.end <= night.start);
                if let (Some(night), Ok(next)) = (night, clock.moment(clock.start(), 1))
                    && night.contains(&next)
                {
                    span = next..next + (span.end - span.start);
                }
            }
            Activity::Work => {
                self.latest.insert(name.clone(), span.clone());
                if let Some(pause) = break_in(&span, row)? {
                    self.breaks += 1;
                    self.entries.add(name, Activity::TimeOff, pause)?;
                }
            }
            Activity::DaysOff => self.bare_days += usize::from(meaning == Meaning::Work),
            Activity::Cancelled => {}
        }
        Ok(self.entries.add(name, activity, span)?)
    }

    /// `account` says how the columns were read.
    pub(super) fn finish(self, mut account: Account) -> Entries {
        if self.breaks > 0 {
            account.reading.push(format!(
                "breaks without a time of day are put into the middle of their shifts ({})",
                self.breaks
            ));
        }
        if self.bare_days > 0 {
            account.reading.push(format!("rows without times are days off ({})", self.bare_days));
        }
        Entries { account, ..self.entries }
    }
}
