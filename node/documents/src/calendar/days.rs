//! Days and shifts as planning takes them: in quarters of an hour and in spans of UTC.

use std::ops::Range;

use jiff::{Timestamp, ToSpan, civil, tz::TimeZone};
use tandem_planning::{
    spans::Span,
    time::{Date, Day, QUARTER_MS, Quarter, SLOTS, Slots, each},
};
use tandem_routing::time::UtcMillis;

use super::source::Source;

const FIRST_DATE: civil::Date = civil::Date::constant(1970, 1, 1);
const QUARTER_MINUTES: usize = 15;

#[must_use]
pub fn day_number(date: civil::Date) -> Date {
    Date((date - FIRST_DATE).get_days())
}

#[must_use]
pub fn civil_date(date: Date) -> civil::Date {
    jiff::Span::new()
        .try_days(date.0)
        .map_or(civil::Date::MAX, |days| FIRST_DATE.saturating_add(days))
}

/// What a zone's clocks show at a moment.
#[must_use]
pub fn clock_at(zone: &TimeZone, utc_ms: u64) -> civil::DateTime {
    let at = i64::try_from(utc_ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok());
    zone.to_datetime(at.unwrap_or(Timestamp::MAX))
}

#[must_use]
pub fn first_quarter(zone: &TimeZone, date: civil::Date) -> Quarter {
    let at = zone.to_timestamp(date.into()).map_or(0, |at| at.as_millisecond());
    Quarter::at(u64::try_from(at).unwrap_or(0).next_multiple_of(QUARTER_MS))
}

/// The days that touch a stretch. Without a calendar they are always open.
#[must_use]
pub fn days(zone: &TimeZone, calendar: Option<&Source>, stretch: &Range<Quarter>) -> Vec<Day> {
    let mut date = clock_at(zone, stretch.start.utc_ms()).date();
    let (mut days, mut first) = (Vec::new(), first_quarter(zone, date));
    while first < stretch.end
        && let Ok(next) = date.tomorrow()
    {
        let end = first_quarter(zone, next);
        let slot = |quarter: Quarter| {
            let time = clock_at(zone, quarter.utc_ms());
            (time.hour() * 4 + time.minute() / QUARTER_MINUTES as i8).unsigned_abs()
        };
        let slots = match end.since(first) {
            SLOTS => (0..SLOTS as u8).collect(),
            _ => each(&(first..end)).map(slot).collect(),
        };
        days.push(Day {
            date: day_number(date),
            month: date.month().unsigned_abs(),
            of_month: date.day().unsigned_abs(),
            left_in_month: (date.days_in_month() - date.day()).unsigned_abs(),
            first,
            slots,
            open: calendar.map_or(Slots::ALL, |calendar| calendar.open_slots(date)),
            is_holiday: calendar.is_some_and(|calendar| calendar.names(date)),
        });
        (date, first) = (next, end);
    }
    days
}

impl Source {
    fn open_slots(&self, date: civil::Date) -> Slots {
        let of = |date, earlier_slots: usize| {
            let slots = self.of_day(date).iter().flat_map(|hours| {
                usize::from(hours.from) / QUARTER_MINUTES
                    ..usize::from(hours.to).div_ceil(QUARTER_MINUTES)
            });
            slots
                .filter_map(move |slot| slot.checked_sub(earlier_slots))
                .filter(|slot| *slot < SLOTS)
        };
        of(date, 0).chain(of(date.saturating_sub(1.day()), SLOTS)).collect()
    }

    /// The hours that begin in a stretch of time.
    #[must_use]
    pub fn spans(&self, beginning_in: &Span) -> Vec<Span> {
        let [first, last] =
            [beginning_in.start, beginning_in.end].map(|at| self.date_of(UtcMillis(at)));
        let dates = first.series(1.day()).take_while(|date| *date <= last);
        let all = dates.flat_map(|date| {
            self.of_day(date)
                .iter()
                .map(move |hours| self.opens(date, hours.from).0..self.closes(date, hours.to).0)
        });
        all.filter(|span| beginning_in.contains(&span.start) && !span.is_empty()).collect()
    }
}
