//! The handling time of each hour of the day: a fading mean, drawn towards that of the whole day.

use super::{Basis, past::Seen};
use crate::time::SLOTS;

/// What is left of a day's weight one day later.
const FADING: f64 = 0.96;
/// An hour's own mean counts half when it has so many contacts.
const CONTACTS_FOR_HALF: f64 = 150.0;
const HOURS: usize = SLOTS / 4;

/// In seconds; `None` if the history has no handling times.
pub(super) struct Handling(Option<[f64; HOURS]>);

impl Handling {
    pub(super) fn learn(basis: &Basis<'_>, past: &[Seen<'_>]) -> Self {
        let last = past.last().map_or(0, |seen| seen.day.date.0);
        let (mut handled, mut seconds) = ([0.0; HOURS], [0.0; HOURS]);
        for seen in past {
            let weight = FADING.powi(last - seen.day.date.0);
            for (quarter, slot) in seen.day.quarters().filter(|(_, at)| seen.exposure[*at] > 0.0) {
                let came = basis.history.at(quarter).unwrap_or_default();
                handled[slot / 4] += weight * f64::from(came.handled);
                seconds[slot / 4] += weight * f64::from(came.handling_s);
            }
        }
        let mean = seconds.iter().sum::<f64>() / handled.iter().sum::<f64>();
        let of_hour = |hour: usize| {
            (seconds[hour] + CONTACTS_FOR_HALF * mean) / (handled[hour] + CONTACTS_FOR_HALF)
        };
        Self((mean.is_finite() && mean > 0.0).then(|| std::array::from_fn(of_hour)))
    }

    pub(super) fn at(&self, slot: usize) -> Option<f64> {
        self.0.as_ref().map(|hours| hours[slot / 4])
    }
}
