//! How far a forecast may be off: by the level of its day, and by the noise of its quarter.

use std::{iter::Sum, ops::Range};

use super::{past::Seen, shape::Shapes};
use crate::time::SLOTS;

/// Nine tenths of a normal distribution lie below so many standard deviations.
pub const NORMAL_90: f64 = 1.281_552;
/// The latest days by which the noise is measured.
const MEASURED_DAYS: usize = 42;
/// Below this mean, a range is found by adding up the probabilities of whole numbers.
const COUNTED_MEAN_MAX: f64 = 60.0;

/// An expected number of contacts.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Estimate {
    pub mean: f64,
    /// The standard deviation by which a busy or a quiet day moves it. Quarters and queues move together so.
    pub with_the_day: f64,
    /// The variance that it has by itself.
    pub by_itself: f64,
}

impl Sum for Estimate {
    fn sum<I: Iterator<Item = Self>>(parts: I) -> Self {
        parts.fold(Self::default(), |sum, part| Self {
            mean: sum.mean + part.mean,
            with_the_day: sum.with_the_day + part.with_the_day,
            by_itself: sum.by_itself + part.by_itself,
        })
    }
}

impl Estimate {
    /// Eight of ten outcomes should lie within it, with both ends.
    #[must_use]
    pub fn range(&self) -> Range<f64> {
        let (mean, variance) = (self.mean, self.by_itself + self.with_the_day.powi(2));
        if mean <= 0.0 {
            return 0.0..0.0;
        }
        if mean > COUNTED_MEAN_MAX {
            let deviation = (1.0 + variance / mean.powi(2)).ln().sqrt();
            let end = |sign: f64| (mean * (sign * NORMAL_90 * deviation).exp()).round();
            return end(-1.0).min(mean)..end(1.0).max(mean);
        }
        // The negative binomial distribution. A number belongs to the range if the middle of its probability does.
        let size = mean.powi(2) / (variance - mean).max(mean * 1e-3);
        let further = mean / (mean + size);
        let (mut probability, mut below) = ((1.0 - further).powf(size), 0.0);
        let (mut low, mut count) = (0.0, 0.0);
        while below + probability / 2.0 <= 0.9 && count < 100.0 * COUNTED_MEAN_MAX {
            if below + probability / 2.0 < 0.1 {
                low = count + 1.0;
            }
            below += probability;
            probability *= further * (count + size) / (count + 1.0);
            count += 1.0;
        }
        f64::min(low, mean.floor())..(count - 1.0).max(mean)
    }
}

/// How much quarters scatter around the shape of their day, beyond what counting explains.
#[derive(Debug, Clone, Copy)]
pub(super) struct Noise {
    excess: f64,
    /// The contacts of a usual quarter.
    usual: f64,
    /// A shape is learned from few weeks, so coming quarters scatter more around it than those that made it.
    out_of_sample: f64,
}

impl Noise {
    pub(super) fn measure(past: &[Seen<'_>], shapes: &Shapes) -> Self {
        let usable = past.iter().rev().filter(|seen| !seen.is_holiday && seen.total() > 0.0);
        let mut pairs = Vec::new();
        for seen in usable.take(MEASURED_DAYS) {
            let shape = shapes.of(seen.weekday());
            let Some(whole) = seen.whole(shape) else { continue };
            let pair =
                |slot: usize| (whole * shape[slot] * seen.exposure[slot], seen.offered[slot]);
            pairs.extend((0..SLOTS).map(pair).filter(|(expected, _)| *expected > 0.0));
        }
        let usual = pairs.iter().map(|(mean, _)| mean).sum::<f64>() / pairs.len().max(1) as f64;
        let out_of_sample = 1.0 + (4.0 / past.len().max(1) as f64).min(0.3) + 0.05;
        let plain = Self { excess: 0.0, usual, out_of_sample };
        // The excess at which a quarter would just lie within its range.
        let needed = |(mean, came): &(f64, f64)| {
            (((came - mean) / NORMAL_90).powi(2) - mean) / plain.unit_of_excess(*mean)
        };
        let mut needed: Vec<f64> =
            pairs.iter().filter(|(mean, _)| *mean >= 2.0).map(needed).collect();
        let excess = if needed.len() >= 100 {
            let at = needed.len() * 4 / 5;
            *needed.select_nth_unstable_by(at, f64::total_cmp).1
        } else {
            let beyond: f64 = pairs.iter().map(|(mean, came)| (came - mean).powi(2) - mean).sum();
            beyond / pairs.iter().map(|(mean, _)| plain.unit_of_excess(*mean)).sum::<f64>()
        };
        // Without any quarter it is no number, and `max` then gives 0.
        Self { excess: excess.max(0.0), ..plain }
    }

    /// Callers come in bursts, which matters most in quiet quarters, and quarters differ, which matters most in busy ones.
    fn unit_of_excess(&self, mean: f64) -> f64 {
        mean * (mean + self.usual) / 2.0
    }

    pub(super) fn variance(&self, mean: f64) -> f64 {
        mean + self.excess * self.unit_of_excess(mean)
    }

    /// `spread` is the variance of the logarithm of the day's level.
    pub(super) fn around(&self, mean: f64, spread: f64) -> Estimate {
        let with_the_day = mean * spread.min(1.0).exp_m1().sqrt();
        Estimate { mean, with_the_day, by_itself: self.variance(mean) * self.out_of_sample }
    }
}
