//! The days on which an event repeats: RRULE (RFC 5545 section 3.3.10).

use std::ops::RangeInclusive;

use jiff::{
    SignedDuration, Span,
    civil::{Date, DateTime},
};

pub(super) const WEEKDAYS: [&str; 7] = ["MO", "TU", "WE", "TH", "FR", "SA", "SU"];

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
enum Frequency {
    #[default]
    Yearly,
    Monthly,
    Weekly,
    Daily,
}

/// Each list is empty if the rule does not have that part. Negative places count from the end.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Rule {
    frequency: Frequency,
    interval: i32,
    count: Option<usize>,
    until: Option<Date>,
    months: Vec<i32>,
    month_days: Vec<i32>,
    /// The place in the month or year, 0 for each; and the weekday, from Monday.
    weekdays: Vec<(i32, i32)>,
    places: Vec<i32>,
    week_start: i32,
}

impl Rule {
    /// Reads the rule of an event that begins on this day. The error is the part that cannot be used.
    pub(super) fn parse(text: &str, start: Date) -> Result<Self, String> {
        let mut rule = Self { interval: 1, ..Self::default() };
        for part in text.to_ascii_uppercase().split(';').filter(|part| !part.is_empty()) {
            rule.take(part).ok_or_else(|| part.to_owned())?;
        }
        // What the rule leaves open is as on the first day.
        if rule.month_days.is_empty() && rule.weekdays.is_empty() {
            match rule.frequency {
                Frequency::Yearly | Frequency::Monthly => rule.month_days.push(start.day().into()),
                Frequency::Weekly => rule.weekdays.push((0, weekday(start))),
                Frequency::Daily => {}
            }
            if rule.frequency == Frequency::Yearly && rule.months.is_empty() {
                rule.months.push(start.month().into());
            }
        }
        Ok(rule)
    }

    fn take(&mut self, part: &str) -> Option<()> {
        let (name, value) = part.split_once('=')?;
        let items = || value.split(',').take(366);
        let numbers = || items().map(|it| it.parse().ok()).collect::<Option<Vec<i32>>>();
        match (name, value) {
            ("FREQ", "YEARLY") => self.frequency = Frequency::Yearly,
            ("FREQ", "MONTHLY") => self.frequency = Frequency::Monthly,
            ("FREQ", "WEEKLY") => self.frequency = Frequency::Weekly,
            ("FREQ", "DAILY") => self.frequency = Frequency::Daily,
            ("INTERVAL", _) => self.interval = value.parse().ok().filter(|it| *it > 0)?,
            ("COUNT", _) => self.count = Some(value.parse().ok()?),
            ("UNTIL", _) => self.until = Some(last_day(value)?),
            ("BYMONTH", _) => self.months = numbers()?,
            ("BYMONTHDAY", _) => self.month_days = numbers()?,
            ("BYDAY", _) => self.weekdays = items().map(placed_weekday).collect::<Option<_>>()?,
            ("BYSETPOS", _) => self.places = numbers()?,
            ("WKST", _) => self.week_start = placed_weekday(value)?.1,
            _ => return None,
        }
        Some(())
    }

    /// True when the event is on its first date in every year, without an end.
    pub(super) fn is_each_year(&self, start: Date) -> bool {
        Self::parse("FREQ=YEARLY", start)
            .is_ok_and(|plain| Self { week_start: self.week_start, ..plain } == *self)
    }

    pub(super) fn ends_by(&self, last: Date) -> bool {
        self.until.is_some_and(|until| until <= last)
    }

    /// The day from which [`Self::days`] has to look. Only a rule that counts must be followed from its start.
    pub(super) fn first_to_look_at(&self, start: Date, today: Date) -> Date {
        let back = if self.count.is_some() { start } else { start.max(today) };
        // A whole year before holds the rest of each period, and each event that lasts until today.
        back.first_of_year().saturating_sub(Span::new().years(1))
    }

    /// The first and the last day at which [`Self::days`] must look to find all of `wanted`.
    pub(super) fn periods_around(
        &self,
        start: Date,
        wanted: &RangeInclusive<Date>,
    ) -> (Date, Date) {
        let first = if self.count.is_some() { start } else { start.max(*wanted.start()) };
        let (week, last) = (Span::new().days(7), *wanted.end());
        match self.frequency {
            Frequency::Yearly => (first.first_of_year(), last.last_of_year()),
            Frequency::Monthly => (first.first_of_month(), last.last_of_month()),
            Frequency::Weekly | Frequency::Daily => {
                (first.saturating_sub(week), last.saturating_add(week))
            }
        }
    }

    /// The days of the event from `first` to the end of a period, `last`.
    pub(super) fn days(&self, start: Date, first: Date, last: Date) -> Vec<Date> {
        let all = first.series(Span::new().days(1)).take_while(|day| *day <= last);
        let fitting: Vec<(i32, Date)> = all
            .filter(|day| self.fits(*day))
            .map(|day| (self.period(day) - self.period(start), day))
            .filter(|(period, _)| period % self.interval == 0)
            .collect();
        let placed = fitting.chunk_by(|one, other| one.0 == other.0).flat_map(|period| {
            let count = period.len() as i32;
            let is_placed = move |(place, _): &(i32, _)| is_among(&self.places, *place, count);
            (1..).zip(period).filter(is_placed).map(|(_, (_, day))| *day)
        });
        let days = std::iter::once(start).chain(placed.filter(|day| *day > start));
        let days = days.take_while(|day| self.until.is_none_or(|until| *day <= until));
        days.take(self.count.unwrap_or(usize::MAX)).collect()
    }

    /// Numbers the years, months, weeks or days.
    fn period(&self, day: Date) -> i32 {
        let since_a_monday = || (day - Date::constant(2001, 1, 1)).get_days();
        match self.frequency {
            Frequency::Yearly => day.year().into(),
            Frequency::Monthly => i32::from(day.year()) * 12 + i32::from(day.month()),
            Frequency::Weekly => (since_a_monday() - self.week_start).div_euclid(7),
            Frequency::Daily => since_a_monday(),
        }
    }

    fn fits(&self, day: Date) -> bool {
        let in_month = (i32::from(day.day()), i32::from(day.days_in_month()));
        let (at, count) = if self.frequency == Frequency::Yearly && self.months.is_empty() {
            (day.day_of_year().into(), day.days_in_year().into())
        } else {
            in_month
        };
        let is_weekday = |(place, wanted): &(i32, i32)| {
            *wanted == weekday(day) && [0, (at + 6) / 7, (at - count) / 7 - 1].contains(place)
        };
        is_among(&self.months, day.month().into(), 12)
            && is_among(&self.month_days, in_month.0, in_month.1)
            && (self.weekdays.is_empty() || self.weekdays.iter().any(is_weekday))
    }
}

/// True when the list is empty, or names this place from the start or from the end.
fn is_among(list: &[i32], place: i32, count: i32) -> bool {
    list.is_empty() || list.contains(&place) || list.contains(&(place - count - 1))
}

fn weekday(day: Date) -> i32 {
    day.weekday().to_monday_zero_offset().into()
}

/// `MO`, `4TH`, `-1MO`.
fn placed_weekday(text: &str) -> Option<(i32, i32)> {
    let (place, day) =
        (0..).zip(WEEKDAYS).find_map(|(at, it)| Some((text.strip_suffix(it)?, at)))?;
    Some((if place.is_empty() { 0 } else { place.parse().ok()? }, day))
}

/// `20301225`, which means its midnight, or `20301225T093000`, with or without a Z.
pub(super) fn moment(text: &str) -> Option<DateTime> {
    let day = Date::strptime("%Y%m%d", text.get(..8)?).ok()?;
    let timed = DateTime::strptime("%Y%m%dT%H%M%S", text.trim_end_matches('Z'));
    Some(timed.unwrap_or_else(|_| day.into()))
}

/// The day that begins at this moment of UTC in some time zone. East of Greenwich, that is the next one.
fn day_beginning_at(utc: DateTime) -> Option<Date> {
    if utc.minute() % 15 != 0 || utc.second() != 0 {
        return None;
    }
    if utc.hour() > 10 { utc.date().tomorrow().ok() } else { Some(utc.date()) }
}

/// The day that a date or a midnight names. Outlook writes a midnight in UTC, without saying whose it is.
pub(super) fn date(text: &str) -> Option<Date> {
    let at = moment(text)?;
    Some(if text.ends_with('Z') { day_beginning_at(at).unwrap_or(at.date()) } else { at.date() })
}

/// The day of UNTIL. Programs write the last day's midnight, its last minute or its last second.
fn last_day(text: &str) -> Option<Date> {
    let at = moment(text)?;
    let to_full_minute = SignedDuration::from_secs(60 - i64::from(at.second()));
    match day_beginning_at(at.checked_add(to_full_minute).unwrap_or(at)) {
        Some(next) if text.ends_with('Z') => next.yesterday().ok(),
        _ => date(text),
    }
}
