//! Forecasts a queue's contacts: each day's total, times the shape of its weekday.
//!
//! `past` lays the history out by the clock, and `outages` takes out what cannot have been demand. `level` follows the
//! totals, `shape` their spread over the day, and `range` says how far off a forecast may be. Small queues have little
//! to learn from, so every estimate is drawn towards a plainer one by as much as it could be chance.

mod handling;
mod level;
mod outages;
mod past;
mod range;
mod shape;
mod special;
#[cfg(test)]
mod tests;

use std::ops::{Range, RangeInclusive};

pub use self::range::{Estimate, NORMAL_90};
use self::{handling::Handling, level::Levels, past::Seen, range::Noise, shape::Shapes};
use crate::{
    history::History,
    time::{Date, Day, Quarter, SLOTS, Slots},
};

/// The days from which a forecast learns.
pub const LEARNED_DAYS: u32 = 140;
/// The same weekday of last year is so many days ago.
pub const YEAR_DAYS: u32 = 364;
/// The days before today whose level last year's season is measured against.
pub const SEASON_BASE_DAYS: u32 = 28;
/// The weeks of the plain average that stands beside a forecast.
const AVERAGED_WEEKS: usize = 8;

/// What a planner has said of some days.
#[derive(Debug, Clone, PartialEq)]
pub struct Mark {
    pub dates: RangeInclusive<Date>,
    pub slots: Slots,
    pub effect: Effect,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Effect {
    Ignore,
    Holiday,
    /// The contacts are multiplied by this.
    Times(f64),
    /// So many more contacts come on each of the days.
    Plus(f64),
}

/// All that a queue's forecast is a function of.
#[derive(Debug, Clone, Copy)]
pub struct Basis<'a> {
    /// One after the other, from the history's beginning to the last day that is asked for.
    pub days: &'a [Day],
    pub history: &'a History,
    pub marks: &'a [Mark],
    /// Outages and drills, by their beginnings.
    pub left_out: &'a [Range<Quarter>],
}

impl Basis<'_> {
    fn marks_of(&self, date: Date) -> impl Iterator<Item = &Mark> {
        self.marks.iter().filter(move |mark| mark.dates.contains(&date))
    }

    fn is_marked_holiday(&self, date: Date) -> bool {
        self.marks_of(date).any(|mark| mark.effect == Effect::Holiday)
    }
}

/// What is expected of one quarter.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Expected {
    pub offered: Estimate,
    /// `None` if the history has no handling times.
    pub handling_s: Option<f64>,
    /// The mean of the same quarter in the weeks before.
    pub average: f64,
}

#[derive(Debug, Clone, PartialEq)]
pub struct Forecast {
    /// One for each quarter that was asked for.
    pub quarters: Vec<Expected>,
    /// The mean of the past days that had contacts.
    pub contacts_a_day: f64,
    pub last_known: Date,
    /// The days on which far too few contacts came for a time, although no outage is known.
    pub suspected_outages: Vec<Date>,
}

/// The history has not seen each working day twice.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TooLittleHistory {
    pub days: usize,
}

/// Forecasts some quarters from what had come before `known_until`.
///
/// # Errors
/// [`TooLittleHistory`].
pub fn forecast(
    basis: &Basis<'_>,
    known_until: Quarter,
    wanted: &Range<Quarter>,
) -> Result<Forecast, TooLittleHistory> {
    let mut all = past::lay_out(basis, known_until);
    let averages = past::averages(&all, AVERAGED_WEEKS);
    let last = all.last().ok_or(TooLittleHistory { days: 0 })?.day;
    let recent = all.partition_point(|seen| last.date.0 - seen.day.date.0 >= LEARNED_DAYS as i32);
    past::check_length(&all[recent..])?;
    past::cut_floods(&mut all[recent..]);
    let suspected_outages = outages::leave_out(&mut all[recent..]);
    let is_today = |seen: &mut Seen<'_>| seen.day.end() > known_until;
    let today = all.pop_if(is_today);

    let learned = &all[recent..];
    let shapes = Shapes::learn(learned, shape::FADING);
    let noise = Noise::measure(learned, &shapes);
    let levels = Levels::learn(basis, learned, &shapes);
    let handling = Handling::learn(basis, learned);
    let special = special::Days { basis, past: &all, shapes: &shapes, levels: &levels };

    let mut quarters = Vec::with_capacity(wanted.end.since(wanted.start));
    for day in basis.days.iter().filter(|day| day.first < wanted.end && day.end() > wanted.start) {
        let mut outline = special.outline(day);
        if let Some(today) = today.as_ref().filter(|seen| seen.day.date == day.date) {
            outline.correct_by(today, &noise);
        }
        let expected = |(_, slot): (Quarter, usize)| Expected {
            offered: noise.around(outline.offered[slot], outline.spread),
            handling_s: handling.at(slot),
            average: averages[day.date.weekday()][slot],
        };
        quarters.extend(day.quarters().filter(|(at, _)| wanted.contains(at)).map(expected));
    }
    let busy: Vec<f64> = learned.iter().map(Seen::total).filter(|total| *total > 0.0).collect();
    let contacts_a_day = busy.iter().sum::<f64>() / busy.len().max(1) as f64;
    Ok(Forecast { quarters, contacts_a_day, last_known: last.date, suspected_outages })
}

/// A value for each slot of a day.
type BySlot = [f64; SLOTS];

/// Of two middle values, the higher one.
fn median(mut values: Vec<f64>) -> Option<f64> {
    values.sort_by(f64::total_cmp);
    values.get(values.len() / 2).copied()
}
