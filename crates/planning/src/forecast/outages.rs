//! Finds the outages that nobody has recorded: stretches in which far too few contacts came.
//!
//! A gap that returns for three weeks is no outage. The queue has changed its hours, or lost a part of its callers.

use std::collections::BTreeMap;

use super::{
    BySlot,
    past::{Seen, usual_total},
    range::Noise,
    shape::Shapes,
};
use crate::time::{Date, SLOTS, Slots};

/// In an outage, this share of the usual contacts is taken to get through.
const THROUGH: f64 = 0.3;
/// An outage must be so much more likely than chance, as a logarithm.
const EVIDENCE_MIN: f64 = 11.0;
const WEEKS_AROUND: i32 = 3;

/// Takes the outages out, and returns their days.
pub(super) fn leave_out(past: &mut [Seen<'_>]) -> Vec<Date> {
    // An outage of yesterday must not weigh more in these shapes than the weeks before it.
    let shapes = Shapes::learn(past, 1.0);
    let noise = Noise::measure(past, &shapes);
    let gaps_of = |seen: &Seen<'_>| {
        let shape = shapes.of(seen.weekday());
        let usual = usual_total(past, seen.day, shape, WEEKS_AROUND)?;
        Some((seen.day.date, gaps(seen, &shape.map(|share| usual * share), &noise)))
    };
    let found: BTreeMap<Date, Slots> =
        past.iter().filter(|seen| !seen.is_holiday).filter_map(gaps_of).collect();
    let mut dates = Vec::new();
    for seen in past {
        let date = seen.day.date;
        if found.get(&date).is_none_or(|gaps| gaps.is_empty()) {
            continue;
        }
        let has_gap = |weeks: i32, slot| {
            found.get(&Date(date.0 + 7 * weeks)).is_some_and(|gaps| gaps.has(slot))
        };
        let returns = |slot| (-2..=0).any(|first| (first..first + 3).all(|at| has_gap(at, slot)));
        let outage: Vec<usize> =
            (0..SLOTS).filter(|slot| has_gap(0, *slot) && !returns(*slot)).collect();
        if outage.is_empty() {
            continue;
        }
        seen.is_off = seen.total() == 0.0;
        outage.into_iter().for_each(|slot| seen.leave_out(slot));
        dates.push(date);
    }
    dates
}

/// Adds each slot's evidence for an outage up, and keeps the stretches in which the sum rises far enough.
fn gaps(seen: &Seen<'_>, usual: &BySlot, noise: &Noise) -> Slots {
    let evidence = |slot: usize| {
        let expected = usual[slot] * seen.exposure[slot];
        if expected <= 0.0 {
            return 0.0;
        }
        let of_counts = expected * (1.0 - THROUGH) + seen.offered[slot] * THROUGH.ln();
        of_counts * expected / noise.variance(expected)
    };
    let (mut gaps, mut first) = (Slots::default(), 0);
    while first < SLOTS {
        let (mut sum, mut best, mut end) = (0.0, 0.0, first + 1);
        for slot in first..SLOTS {
            sum += evidence(slot);
            // The contacts are back, although the sum is still high.
            if sum <= 0.0 || sum < best - EVIDENCE_MIN {
                break;
            }
            if sum > best {
                (best, end) = (sum, slot + 1);
            }
        }
        if best >= EVIDENCE_MIN {
            (first..end).for_each(|slot| gaps.add(slot));
        }
        first = end;
    }
    gaps
}
