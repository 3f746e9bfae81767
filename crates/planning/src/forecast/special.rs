//! The outline of one coming day, with all that makes it differ: last year's season, holidays, marks, opening hours, and
//! the part of it that is over.

use super::{
    Basis, BySlot, Effect, SEASON_BASE_DAYS, YEAR_DAYS,
    level::Levels,
    median,
    past::{Seen, usual_total},
    range::Noise,
    shape::Shapes,
};
use crate::time::{Date, Day, SLOTS};

const SUNDAY: usize = 6;
/// The variance that a holiday or an event adds to the logarithm of its day.
const SPECIAL_VARIANCE: f64 = 0.06;
/// The part of last year's season that is expected to return.
const SEASON_RETURNS: f64 = 0.7;
/// The variance between a morning's level and that of the rest of its day.
const DRIFT_WITHIN_A_DAY: f64 = 0.001;

pub(super) struct Days<'a> {
    pub(super) basis: &'a Basis<'a>,
    pub(super) past: &'a [Seen<'a>],
    pub(super) shapes: &'a Shapes,
    pub(super) levels: &'a Levels,
}

pub(super) struct Outline {
    pub(super) offered: BySlot,
    /// The variance of the logarithm of the day's level.
    pub(super) spread: f64,
}

impl Days<'_> {
    pub(super) fn outline(&self, day: &Day) -> Outline {
        let (total, mut spread) = self.levels.total(day);
        let season = self.season(day.date).unwrap_or(0.0);
        spread += (season / 2.0).powi(2);
        let (mut total, mut weekday) = (total * season.exp(), day.date.weekday());
        let is_marked = self.basis.is_marked_holiday(day.date);
        if is_marked || day.is_holiday {
            let (own, sunday) = (self.levels.base(weekday), self.levels.base(SUNDAY));
            // A calendar that gives the day hours knows more than a closed Sunday does.
            let is_like_sunday = sunday > own / 20.0 || !day.is_holiday;
            let as_sunday = if is_like_sunday && own > 0.0 { (sunday / own).min(1.0) } else { 1.0 };
            total *= self.share_of_past_holidays(day).unwrap_or(as_sunday);
            weekday = if sunday > own / 20.0 { SUNDAY } else { weekday };
            spread += SPECIAL_VARIANCE;
        }
        let shape = self.shapes.of(weekday);
        let open = |slot: usize| f64::from(u8::from(day.open.has(slot)));
        let mut offered: BySlot = std::array::from_fn(|slot| total * shape[slot] * open(slot));
        let mut changed = 0.0;
        for mark in self.basis.marks_of(day.date) {
            let slots = || (0..SLOTS).filter(|slot| mark.slots.has(*slot) && day.open.has(*slot));
            let before: f64 = slots().map(|slot| offered[slot]).sum();
            let (times, each) = match mark.effect {
                Effect::Ignore | Effect::Holiday => continue,
                Effect::Times(times) => (times, 0.0),
                Effect::Plus(contacts) if before > 0.0 => (1.0 + contacts / before, 0.0),
                Effect::Plus(contacts) => (1.0, contacts / slots().count().max(1) as f64),
            };
            slots().for_each(|slot| offered[slot] = offered[slot] * times + each);
            changed += (slots().map(|slot| offered[slot]).sum::<f64>() - before).abs();
        }
        let guessed = (changed / offered.iter().sum::<f64>().max(1.0)).min(1.0);
        Outline { offered, spread: spread + SPECIAL_VARIANCE * guessed.powi(2) }
    }

    /// How busy past holidays were while they were open, beside the weeks around them. The same date counts most.
    fn share_of_past_holidays(&self, day: &Day) -> Option<f64> {
        let (mut came, mut usual) = (0.0, 0.0);
        for seen in self.past.iter().filter(|seen| seen.is_holiday) {
            let shape = self.shapes.of(seen.weekday());
            let Some(total) = usual_total(self.past, seen.day, shape, 3) else { continue };
            let is_same = (seen.day.month, seen.day.of_month) == (day.month, day.of_month);
            let weight = if is_same { 8.0 } else { 1.0 };
            for slot in (0..SLOTS).filter(|slot| seen.day.open.has(*slot)) {
                came += weight * seen.offered[slot];
                usual += weight * total * shape[slot] * seen.exposure[slot];
            }
        }
        (usual >= 10.0).then(|| came / usual)
    }

    /// By how much the week around this date differed last year from the weeks before today, as a logarithm.
    fn season(&self, date: Date) -> Option<f64> {
        let a_year_ago = |date: Date| date.0 - YEAR_DAYS as i32;
        let levels = |first: i32, last: i32| -> Vec<f64> {
            let from = self.past.partition_point(|seen| seen.day.date.0 < first);
            let days = self.past[from..].iter().take_while(|seen| seen.day.date.0 <= last);
            let level = |seen: &Seen<'_>| {
                let whole = seen.whole(self.shapes.of(seen.weekday()))?;
                let base = self.levels.base(seen.weekday());
                (!seen.is_holiday && whole > 0.0 && base > 0.0).then(|| (whole / base).ln())
            };
            days.filter_map(level).collect()
        };
        let today = a_year_ago(self.past.last()?.day.date);
        let before = levels(today + 1 - SEASON_BASE_DAYS as i32, today);
        let then = levels(a_year_ago(date) - 3, a_year_ago(date) + 3);
        if before.len() < 14 || then.len() < 4 {
            return None;
        }
        let usual = median(before.clone())?;
        let scatter = median(before.iter().map(|level| (level - usual).abs()).collect())?;
        let difference = median(then)? - usual;
        let beyond_chance = (1.0 - (2.5 * scatter / difference).powi(2)).max(0.0);
        Some(SEASON_RETURNS * difference * beyond_chance)
    }
}

impl Outline {
    /// Moves the day's level towards what has come so far.
    pub(super) fn correct_by(&mut self, today: &Seen<'_>, noise: &Noise) {
        let so_far = || self.offered.iter().zip(today.exposure).map(|(own, seen)| own * seen);
        let expected: f64 = so_far().sum();
        if expected <= 0.0 {
            return;
        }
        let chance = so_far().map(|mean| noise.variance(mean)).sum::<f64>() / expected.powi(2);
        // A few early hours say less about the rest than half of the day does.
        let share = expected / self.offered.iter().sum::<f64>();
        let chance = chance + DRIFT_WITHIN_A_DAY / share.sqrt();
        let miss = ((today.total() + 5.0) / (expected + 5.0)).ln() * (expected + 5.0) / expected;
        // A morning far outside the range shows that this is no usual day.
        let spread = self.spread.max(miss.powi(2) / 4.0 - chance);
        let gain = spread / (spread + chance);
        self.offered = self.offered.map(|offered| offered * (gain * miss).exp());
        self.spread = spread * (1.0 - gain) + DRIFT_WITHIN_A_DAY;
    }
}
