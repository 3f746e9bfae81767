//! How a day's contacts are spread over its slots.
//!
//! The shape of all days begins flat, and that of a weekday begins as the shape of all days. Each is then corrected from
//! coarse to fine. A correction is taken only as far as the differences at its width are larger than chance would make them.
//! So a large queue gets every bump, and a small one a smooth curve.

use super::{BySlot, past::Seen};
use crate::time::SLOTS;

/// What is left of a day's weight one day later.
pub(super) const FADING: f64 = 0.975;
/// The slots to each side that one correction looks at.
const WIDTHS: [usize; 5] = [16, 8, 4, 2, 0];
/// The relative variance that a slot has from week to week beyond that of its count.
const SLOT_VARIANCE: f64 = 0.003;
/// A slot stands out if its squared difference is so many times its variance. A week has 672 slots, so the bar is high.
const STANDS_OUT: f64 = 8.0;
/// A stretch that never had a contact is closed, if so many would have come into it otherwise.
const CLOSED_CONTACTS_MIN: f64 = 8.0;

#[derive(Debug, Clone)]
pub(super) struct Shapes([BySlot; 7]);

/// The past days that a shape is learned from, with their weights.
type Weighted<'a, 'b> = Vec<(&'a Seen<'b>, f64)>;

impl Shapes {
    pub(super) fn learn(past: &[Seen<'_>], fading: f64) -> Self {
        let last = past.last().map_or(0, |seen| seen.day.date.0);
        let usable = past.iter().filter(|seen| !seen.is_holiday && seen.total() > 0.0);
        let all: Weighted<'_, '_> =
            usable.map(|seen| (seen, fading.powi(last - seen.day.date.0))).collect();
        let common = corrected([1.0 / SLOTS as f64; SLOTS], &all);
        Self(std::array::from_fn(|weekday| {
            // A weekday comes seldom, so its weights fade more slowly.
            let own = all.iter().filter(|(seen, _)| seen.weekday() == weekday);
            corrected(common, &own.map(|(seen, weight)| (*seen, weight.powf(0.6))).collect())
        }))
    }

    /// The shares add up to 1.
    pub(super) fn of(&self, weekday: usize) -> &BySlot {
        &self.0[weekday]
    }
}

fn corrected(mut shape: BySlot, days: &Weighted<'_, '_>) -> BySlot {
    if days.is_empty() {
        return shape;
    }
    close_empty_stretches(&mut shape, days);
    for width in WIDTHS {
        let [came, expected, variance] = sums(&shape, days, width);
        let slots = || (0..SLOTS).filter(|slot| shape[*slot] > 0.0 && expected[*slot] > 0.0);
        let difference = |slot: usize| came[slot] / expected[slot] - 1.0;
        let chance = |slot: usize| variance[slot] / expected[slot].powi(2);
        let beyond_chance: f64 =
            slots().map(|slot| shape[slot] * (difference(slot).powi(2) - chance(slot))).sum();
        let real = (beyond_chance / shape.iter().sum::<f64>()).max(0.0);
        for slot in slots().collect::<Vec<_>>() {
            // A single slot may stand out clearly, although the others do not.
            let by_luck = STANDS_OUT * chance(slot) * (1.0 + difference(slot).max(0.0));
            let real = real.max(difference(slot).powi(2) - by_luck);
            shape[slot] *= 1.0 + difference(slot) * real / (real + chance(slot));
        }
    }
    let sum: f64 = shape.iter().sum();
    shape.map(|share| if sum > 0.0 { share / sum } else { 0.0 })
}

fn close_empty_stretches(shape: &mut BySlot, days: &Weighted<'_, '_>) {
    let unweighted = days.iter().map(|(seen, _)| (*seen, 1.0)).collect();
    let [came, expected, _] = sums(shape, &unweighted, 0);
    let slots: Vec<usize> = (0..SLOTS).collect();
    for stretch in slots.chunk_by(|one, next| (came[*one] == 0.0) == (came[*next] == 0.0)) {
        let missed: f64 = stretch.iter().map(|slot| expected[*slot]).sum();
        if came[stretch[0]] == 0.0 && missed >= CLOSED_CONTACTS_MIN {
            stretch.iter().for_each(|slot| shape[*slot] = 0.0);
        }
    }
}

/// Around each slot: what came, what the shape expects, and the variance that chance gives their difference.
fn sums(shape: &BySlot, days: &Weighted<'_, '_>, width: usize) -> [BySlot; 3] {
    let mut own = [[0.0; SLOTS]; 3];
    for (seen, weight) in days {
        let level = seen.total() / seen.share_of(shape).max(f64::EPSILON);
        for slot in 0..SLOTS {
            let expected = level * shape[slot] * seen.exposure[slot];
            own[0][slot] += weight * seen.offered[slot];
            own[1][slot] += weight * expected;
            own[2][slot] += weight * weight * expected * (1.0 + SLOT_VARIANCE * expected);
        }
    }
    let mut around = [[0.0; SLOTS]; 3];
    let neighbours = |slot: usize| {
        (slot.saturating_sub(width)..SLOTS.min(slot + width + 1)).map(move |near| (slot, near))
    };
    for (slot, near) in (0..SLOTS).flat_map(neighbours) {
        let weight = 1.0 - slot.abs_diff(near) as f64 / (width + 1) as f64;
        around[0][slot] += weight * own[0][near];
        around[1][slot] += weight * own[1][near];
        around[2][slot] += weight * weight * own[2][near];
    }
    around
}
