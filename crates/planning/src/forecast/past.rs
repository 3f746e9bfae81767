//! The history as days of slots, without the times that say nothing about usual demand.

use super::{Basis, BySlot, Effect, TooLittleHistory, median};
use crate::time::{Day, Quarter, SLOTS};

/// From the first Monday of a history to the second Friday.
const SPAN_DAYS_MIN: i32 = 12;
/// A day's total is estimated only if this share of its usual contacts lies in slots that were seen.
const SEEN_SHARE_MIN: f64 = 0.4;

/// A past day.
#[derive(Debug, Clone)]
pub(super) struct Seen<'a> {
    pub(super) day: &'a Day,
    pub(super) offered: BySlot,
    /// How many quarters each slot stands for: 0 if it is unknown or left out, and 2 in a repeated hour.
    pub(super) exposure: BySlot,
    pub(super) is_holiday: bool,
    /// It is a holiday, or nobody came although many were expected.
    pub(super) is_off: bool,
}

impl Seen<'_> {
    pub(super) fn weekday(&self) -> usize {
        self.day.date.weekday()
    }

    pub(super) fn total(&self) -> f64 {
        self.offered.iter().sum()
    }

    /// The part of a shape that lies in its slots.
    pub(super) fn share_of(&self, shape: &BySlot) -> f64 {
        self.exposure.iter().zip(shape).map(|(exposure, share)| exposure * share).sum()
    }

    /// What the whole day would have had.
    pub(super) fn whole(&self, shape: &BySlot) -> Option<f64> {
        let share = self.share_of(shape);
        (share >= SEEN_SHARE_MIN).then(|| self.total() / share)
    }

    pub(super) fn leave_out(&mut self, slot: usize) {
        self.offered[slot] = 0.0;
        self.exposure[slot] = 0.0;
    }
}

/// The days of which something is known.
pub(super) fn lay_out<'a>(basis: &Basis<'a>, known_until: Quarter) -> Vec<Seen<'a>> {
    let Some(span) = basis.history.span_before(known_until) else { return Vec::new() };
    let days = basis.days.iter().filter(|day| day.end() > span.start && day.first < span.end);
    let lay_out = |day: &'a Day| {
        let is_holiday = day.is_holiday || basis.is_marked_holiday(day.date);
        let (offered, exposure) = ([0.0; SLOTS], [0.0; SLOTS]);
        let mut seen = Seen { day, offered, exposure, is_holiday, is_off: is_holiday };
        let touches = |stretch: &&std::ops::Range<Quarter>| {
            stretch.start < day.end() && stretch.end > day.first
        };
        let left_out: Vec<_> = basis.left_out.iter().filter(touches).collect();
        let mut is_known = false;
        for (quarter, slot) in day.quarters().filter(|(quarter, _)| *quarter < known_until) {
            let Some(came) = basis.history.at(quarter) else { continue };
            is_known = true;
            if left_out.iter().all(|stretch| !stretch.contains(&quarter)) {
                seen.offered[slot] += f64::from(came.offered);
                seen.exposure[slot] += 1.0;
            }
        }
        for mark in basis.marks_of(day.date).filter(|mark| mark.effect != Effect::Holiday) {
            (0..SLOTS).filter(|slot| mark.slots.has(*slot)).for_each(|slot| seen.leave_out(slot));
        }
        is_known.then_some(seen)
    };
    days.filter_map(lay_out).collect()
}

pub(super) fn check_length(past: &[Seen<'_>]) -> Result<(), TooLittleHistory> {
    let span = past.first().zip(past.last()).map(|(a, z)| z.day.date.0 - a.day.date.0 + 1);
    let is_seen_twice = |weekday| {
        let own = || past.iter().filter(|seen| seen.weekday() == weekday);
        own().count() >= 2 || own().all(|seen| seen.total() == 0.0)
    };
    if span >= Some(SPAN_DAYS_MIN) && (0..7).all(is_seen_twice) {
        return Ok(());
    }
    Err(TooLittleHistory { days: past.len() })
}

/// A flood of calls that has come only once must not become part of the shape.
pub(super) fn cut_floods(past: &mut [Seen<'_>]) {
    for slot in 0..SLOTS {
        let near = slot.saturating_sub(1)..SLOTS.min(slot + 2);
        let peak = |seen: &Seen<'_>| seen.offered[near.clone()].iter().fold(0.0, |a, b| b.max(a));
        let (mut highest, mut second) = (0.0, 0.0);
        for peak in past.iter().map(peak) {
            second = peak.min(highest).max(second);
            highest = peak.max(highest);
        }
        let most = 2.0 * second + 3.0 * second.sqrt() + 5.0;
        for seen in past.iter_mut().filter(|seen| seen.offered[slot] > most) {
            seen.offered[slot] = second;
        }
    }
}

/// The total of the same weekday in the weeks around a day.
pub(super) fn usual_total(past: &[Seen<'_>], day: &Day, shape: &BySlot, weeks: i32) -> Option<f64> {
    let is_near = |seen: &&Seen<'_>| {
        let apart = (seen.day.date.0 - day.date.0).abs();
        apart % 7 == 0 && apart <= 7 * weeks && !seen.is_holiday
    };
    median(past.iter().filter(is_near).filter_map(|seen| seen.whole(shape)).collect())
}

/// For each weekday and slot, the mean of the latest weeks. A day without any contact counts only if all are so.
pub(super) fn averages(past: &[Seen<'_>], weeks: usize) -> [BySlot; 7] {
    std::array::from_fn(|weekday| {
        let own = past.iter().rev().filter(|seen| seen.weekday() == weekday);
        let latest: Vec<_> = own.take(weeks).collect();
        let is_busy = latest.iter().any(|seen| seen.total() >= 20.0);
        let counted: Vec<_> =
            latest.into_iter().filter(|seen| !is_busy || seen.total() > 0.0).collect();
        std::array::from_fn(|slot| {
            let offered: f64 = counted.iter().map(|seen| seen.offered[slot]).sum();
            offered / counted.iter().map(|seen| seen.exposure[slot]).sum::<f64>().max(1.0)
        })
    })
}
