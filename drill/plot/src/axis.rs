//! An axis: its scale and its ticks.

/// Values beyond its range are drawn at its ends.
#[derive(Debug, Clone)]
pub struct Axis {
    pub(crate) name: String,
    pub(crate) range: (f64, f64),
    pub(crate) ticks: Vec<(f64, String)>,
    scale: fn(f64) -> f64,
}

impl Axis {
    /// An even scale without ticks.
    #[must_use]
    pub fn linear(name: &str, (from, to): (f64, f64)) -> Self {
        let range = (from, if to > from { to } else { from + 1.0 });
        Self { name: name.to_owned(), range, ticks: Vec::new(), scale: |value| value }
    }

    /// A scale by powers of ten that holds all positive values, with a tick at each power.
    #[must_use]
    pub fn logarithmic(
        name: &str,
        values: impl IntoIterator<Item = f64>,
        words: impl Fn(f64) -> String,
    ) -> Self {
        let powers = values.into_iter().map(f64::log10);
        let powers: Vec<f64> = powers.filter(|power| power.is_finite()).collect();
        // A value that is a hair beyond a power is not worth another one.
        let low = powers.iter().map(|power| (power + 0.02).floor() as i32).min().unwrap_or(0);
        let high = powers.iter().map(|power| (power - 0.02).ceil() as i32).fold(low + 1, i32::max);
        let value = |power| 10_f64.powi(power);
        let axis = Self { scale: f64::log10, ..Self::linear(name, (value(low), value(high))) };
        axis.ticks((low..=high).map(value), words)
    }

    /// With ticks at these values.
    #[must_use]
    pub fn ticks(
        self,
        values: impl IntoIterator<Item = f64>,
        words: impl Fn(f64) -> String,
    ) -> Self {
        Self { ticks: values.into_iter().map(|value| (value, words(value))).collect(), ..self }
    }

    /// With a tick at each multiple of `step`.
    #[must_use]
    pub fn ticks_every(self, step: f64, words: impl Fn(f64) -> String) -> Self {
        let first = (self.range.0 / step).ceil() as i64;
        let last = (self.range.1 / step + 1e-9).floor() as i64;
        self.ticks((first..=last).map(|index| index as f64 * step), words)
    }

    /// With ticks at round numbers, which are at most `steps_max` steps from the first to the last.
    #[must_use]
    pub fn round_ticks(self, steps_max: u32) -> Self {
        let rough = (self.range.1 - self.range.0) / f64::from(steps_max.max(1));
        let power = 10_f64.powf(rough.log10().floor());
        let steps = [power, power * 2.0, power * 5.0];
        let step = steps.into_iter().find(|step| *step >= rough).unwrap_or(power * 10.0);
        let decimals = (-step.log10().floor()).clamp(0.0, 9.0) as usize;
        self.ticks_every(step, |value| format!("{value:.decimals$}"))
    }

    /// How far along the axis a value is, from 0 to 1. What is not a number is at 0.
    pub(crate) fn share(&self, value: f64) -> f64 {
        let [value, from, to] = [value, self.range.0, self.range.1].map(self.scale);
        let share = (value - from) / (to - from);
        if share.is_nan() { 0.0 } else { share.clamp(0.0, 1.0) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(axis: Axis) -> String {
        axis.ticks.into_iter().map(|(_, words)| words).collect::<Vec<_>>().join(" ")
    }

    // Goal: ticks are round, lie within the range, and have enough decimals to differ.
    #[test]
    fn ticks_are_round() {
        let ticks = |range, steps_max| words(Axis::linear("", range).round_ticks(steps_max));
        assert_eq!(ticks((0.0, 100.0), 10), "0 10 20 30 40 50 60 70 80 90 100");
        assert_eq!(ticks((0.0, 7.0), 4), "0 2 4 6");
        assert_eq!(ticks((3.0, 47.0), 5), "10 20 30 40");
        assert_eq!(ticks((0.0, 0.1), 2), "0.00 0.05 0.10");
        assert_eq!(ticks((3.0, 3.0), 2), "3.0 3.5 4.0");
    }

    // Goal: a logarithmic axis ends at the powers of ten around what it shows.
    #[test]
    fn powers_hold_the_values() {
        let axis = |all: &[f64]| Axis::logarithmic("", all.to_vec(), |value| value.to_string());
        assert_eq!(words(axis(&[9.9, 1_010.0])), "10 100 1000");
        assert_eq!(words(axis(&[0.0, 20.0, 30.0, f64::INFINITY])), "10 100");
        assert_eq!(words(axis(&[])), "1 10");
        let shares = [-1.0, 0.0, 10.0, 999.0].map(|value| axis(&[1.0, 100.0]).share(value));
        assert_eq!(shares, [0.0, 0.0, 0.5, 1.0]);
    }
}
