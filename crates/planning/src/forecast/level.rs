//! Follows the days' totals with a Kalman filter.
//!
//! The logarithm of a total is the sum of a level that wanders, a swing that fades within days, the effects of the calendar,
//! and the day's own noise. How large each of these is differs much between centers. So the filter runs with several
//! guesses, and their forecasts are weighted by how well each has foretold the past.

use std::f64::consts::TAU;

use super::{Basis, median, past::Seen, shape::Shapes};
use crate::time::{Date, Day};

// The places in the filter's state.
const LEVEL: usize = 0;
const SWING: usize = 1;
const TREND: usize = 2;
const AFTER_DAY_OFF: usize = 3;
const MONTH: usize = 4;
const MONTH_WAVE: usize = 7;
const WEEKDAYS: usize = 9;
const SIZE: usize = WEEKDAYS + 7;

/// What is left of the swing and of the trend one day later.
const SWING_LEFT: f64 = 0.88;
const TREND_LEFT: f64 = 0.98;
/// How far a weekday's effect wanders in a day.
const WEEKDAY_DRIFT: f64 = 0.002;
/// A day that misses by more standard deviations counts less.
const OUTLIER: f64 = 2.2;
/// So many outliers in a row on one side are a new level.
const OUTLIERS_FOR_A_SHIFT: i32 = 4;
/// A weekday with fewer contacts may well have none.
const FEW_CONTACTS: f64 = 5.0;

/// The standard deviations that are tried: of the level's daily step, the swing, the day's noise, the effects of the
/// month, and the trend.
const TRIED: [&[f64]; 5] = [
    &[0.002, 0.006, 0.018, 0.05],
    &[0.015, 0.04, 0.1, 0.2],
    &[0.015, 0.035, 0.08, 0.16, 0.32],
    &[0.015, 0.06, 0.15],
    &[0.0, 0.004],
];
/// The search begins with these, and each step away must make the past so much more likely, as a logarithm. A few weeks
/// often look like a trend or a new level, and then return.
const USUAL: [(usize, f64); TRIED.len()] = [(0, 1.0), (1, 0.3), (1, 0.3), (1, 0.3), (0, 3.0)];

/// The places of the state that add up to a day, each with its factor.
type Effects = Vec<(usize, f64)>;

/// A past day as the filter takes it.
struct Observation {
    date: Date,
    effects: Effects,
    base: f64,
    /// The part of the day that was seen, and its contacts.
    share: f64,
    offered: f64,
}

#[derive(Debug, Clone)]
struct Filter {
    step: f64,
    swing: f64,
    noise: f64,
    trend: f64,
    date: Date,
    state: [f64; SIZE],
    covariance: [[f64; SIZE]; SIZE],
    log_likelihood: f64,
    /// Negative for those below the forecast.
    outliers_in_a_row: i32,
}

#[derive(Debug)]
pub(super) struct Levels {
    /// A rough total of each weekday, which the filters correct.
    bases: [f64; 7],
    days_off: Vec<Date>,
    /// With weights that add up to 1.
    filters: Vec<(Filter, f64)>,
}

impl Levels {
    pub(super) fn learn(basis: &Basis<'_>, past: &[Seen<'_>], shapes: &Shapes) -> Self {
        let bases = std::array::from_fn(|weekday| base(past, shapes, weekday));
        let is_holiday = |day: &&Day| day.is_holiday || basis.is_marked_holiday(day.date);
        let mut days_off: Vec<Date> = (basis.days.iter().filter(is_holiday).map(|day| day.date))
            .chain(past.iter().filter(|seen| seen.is_off).map(|seen| seen.day.date))
            .collect();
        days_off.sort_unstable();
        let mut levels = Self { bases, days_off, filters: Vec::new() };
        let observe = |seen: &Seen<'_>| {
            let (base, shape) = (bases[seen.weekday()], shapes.of(seen.weekday()));
            let whole = seen.whole(shape)?;
            let is_telling = !seen.is_off && base > 0.0 && (whole > 0.0 || base < FEW_CONTACTS);
            is_telling.then(|| Observation {
                date: seen.day.date,
                effects: levels.effects(seen.day),
                base,
                share: seen.share_of(shape),
                offered: seen.total(),
            })
        };
        let observations: Vec<_> = past.iter().filter_map(observe).collect();
        levels.filters = search(&observations);
        levels
    }

    pub(super) fn base(&self, weekday: usize) -> f64 {
        self.bases[weekday]
    }

    /// The total of a day that is no holiday, and the variance of its logarithm without that of counting.
    pub(super) fn total(&self, day: &Day) -> (f64, f64) {
        let effects = self.effects(day);
        let each = self.filters.iter().map(|(filter, weight)| {
            let mut ahead = filter.clone();
            ahead.go_to(day.date);
            let (mean, variance, _) = ahead.foretell(&effects);
            (mean, variance, weight)
        });
        let (mut mean, mut square) = (0.0, 0.0);
        for (own, variance, weight) in each {
            mean += weight * own;
            square += weight * (variance + own * own);
        }
        (self.bases[day.date.weekday()] * mean.exp(), (square - mean * mean).max(0.0))
    }

    fn effects(&self, day: &Day) -> Effects {
        let mut effects = vec![LEVEL, SWING, WEEKDAYS + day.date.weekday()];
        match (day.of_month, day.left_in_month) {
            (1..=3, _) => effects.push(MONTH),
            (4..=7, _) => effects.push(MONTH + 1),
            (_, 0..=1) => effects.push(MONTH + 2),
            _ => {}
        }
        let busiest = self.bases.iter().fold(0.0, |most, base| base.max(most));
        let is_working_day = |date: &Date| self.bases[date.weekday()] > busiest / 2.0;
        let before = (1..=7).map(|back| Date(day.date.0 - back)).find(is_working_day);
        let follows_day_off = before.is_some_and(|date| self.days_off.binary_search(&date).is_ok());
        if follows_day_off && is_working_day(&day.date) {
            effects.push(AFTER_DAY_OFF);
        }
        // Bills and wages make a wave through the whole month.
        let turn = TAU * f64::from(day.of_month) / f64::from(day.of_month + day.left_in_month);
        let wave = [(MONTH_WAVE, turn.cos()), (MONTH_WAVE + 1, turn.sin())];
        effects.into_iter().map(|at| (at, 1.0)).chain(wave).collect()
    }
}

fn base(past: &[Seen<'_>], shapes: &Shapes, weekday: usize) -> f64 {
    let own = past.iter().rev().filter(|seen| seen.weekday() == weekday && !seen.is_off);
    let totals: Vec<f64> = own.filter_map(|seen| seen.whole(shapes.of(weekday))).collect();
    let latest = |count: usize| totals.iter().take(count).copied().collect::<Vec<_>>();
    let mean = |values: &[f64]| values.iter().sum::<f64>() / values.len().max(1) as f64;
    match median(latest(5)) {
        Some(usual) if usual >= FEW_CONTACTS => usual,
        _ if mean(&totals) < 2.0 * FEW_CONTACTS => mean(&totals),
        // The queue has stopped working on this weekday.
        _ => mean(&latest(3)),
    }
}

/// Changes one guess at a time while that fits better, and weighs all filters that it has tried.
fn search(observations: &[Observation]) -> Vec<(Filter, f64)> {
    let Some(first) = observations.first() else { return Vec::new() };
    let run = |choice: [usize; TRIED.len()]| {
        let mut filter = Filter::new(std::array::from_fn(|at| TRIED[at][choice[at]]), first.date);
        observations.iter().for_each(|observation| filter.observe(observation));
        for (chosen, (usual, price)) in choice.into_iter().zip(USUAL) {
            filter.log_likelihood -= price * chosen.abs_diff(usual) as f64;
        }
        (choice, filter)
    };
    let mut tried = vec![run(USUAL.map(|(usual, _)| usual))];
    let mut best = 0;
    loop {
        let before = best;
        for guess in 0..TRIED.len() {
            let from = tried[best].0;
            for next in [from[guess].wrapping_sub(1), from[guess] + 1] {
                let mut choice = from;
                choice[guess] = next;
                if next >= TRIED[guess].len() || tried.iter().any(|(known, _)| *known == choice) {
                    continue;
                }
                let (choice, filter) = run(choice);
                if filter.log_likelihood > tried[best].1.log_likelihood {
                    best = tried.len();
                }
                tried.push((choice, filter));
            }
        }
        if best == before {
            break;
        }
    }
    let highest = tried[best].1.log_likelihood;
    let weight = |filter: &Filter| (filter.log_likelihood - highest).exp();
    tried.retain(|(_, filter)| weight(filter) > 0.05);
    let sum: f64 = tried.iter().map(|(_, filter)| weight(filter)).sum();
    tried.iter().map(|(_, filter)| (filter.clone(), weight(filter) / sum)).collect()
}

impl Filter {
    fn new([step, swing, noise, month, trend]: [f64; TRIED.len()], date: Date) -> Self {
        let deviation = |at| match at {
            LEVEL => 0.5,
            SWING => swing,
            TREND => trend,
            AFTER_DAY_OFF => 0.15,
            MONTH..MONTH_WAVE => month,
            MONTH_WAVE..WEEKDAYS => month / 2.0,
            _ => 0.15,
        };
        let mut covariance = [[0.0; SIZE]; SIZE];
        (0..SIZE).for_each(|at| covariance[at][at] = f64::powi(deviation(at), 2));
        let state = [0.0; SIZE];
        let (log_likelihood, outliers_in_a_row) = (0.0, 0);
        Self {
            step,
            swing,
            noise,
            trend,
            date,
            state,
            covariance,
            log_likelihood,
            outliers_in_a_row,
        }
    }

    fn go_to(&mut self, date: Date) {
        // After a year without news, nothing is left to fade.
        for _ in 0..(date.0 - self.date.0).min(366) {
            let pass = |values: &mut [f64; SIZE]| {
                values[LEVEL] += values[TREND];
                values[TREND] *= TREND_LEFT;
                values[SWING] *= SWING_LEFT;
            };
            pass(&mut self.state);
            self.covariance.iter_mut().for_each(pass);
            for at in 0..SIZE {
                self.covariance[LEVEL][at] += self.covariance[TREND][at];
                self.covariance[TREND][at] *= TREND_LEFT;
                self.covariance[SWING][at] *= SWING_LEFT;
            }
            self.covariance[LEVEL][LEVEL] += self.step.powi(2);
            self.covariance[SWING][SWING] += self.swing.powi(2) * (1.0 - SWING_LEFT.powi(2));
            self.covariance[TREND][TREND] += self.trend.powi(2) * (1.0 - TREND_LEFT.powi(2));
            (WEEKDAYS..SIZE).for_each(|at| self.covariance[at][at] += WEEKDAY_DRIFT.powi(2));
        }
        self.date = self.date.max(date);
    }

    /// The mean and the variance of a day's logarithm, and its covariance with the state.
    fn foretell(&self, effects: &Effects) -> (f64, f64, [f64; SIZE]) {
        let with_state: [f64; SIZE] =
            self.covariance.map(|row| effects.iter().map(|(at, factor)| row[*at] * factor).sum());
        let mean = effects.iter().map(|(at, factor)| self.state[*at] * factor).sum();
        // No two holidays leave the same backlog.
        let of_backlog = if effects.contains(&(AFTER_DAY_OFF, 1.0)) { 0.01 } else { 0.0 };
        let of_state: f64 = effects.iter().map(|(at, factor)| with_state[*at] * factor).sum();
        (mean, of_state + self.noise.powi(2) + of_backlog, with_state)
    }

    fn observe(&mut self, day: &Observation) {
        self.go_to(day.date);
        let (mean, variance, with_state) = self.foretell(&day.effects);
        let expected = day.base * day.share * mean.exp();
        // This is the logarithm of the ratio for large counts, and near the relative difference for small ones.
        let pad = FEW_CONTACTS;
        let miss = ((day.offered + pad) / (expected + pad)).ln() * (expected + pad) / expected;
        let variance = variance + 1.0 / expected;
        let deviations = miss / variance.sqrt();
        // Student's distribution with five degrees of freedom, so that one odd day does not choose the guess.
        self.log_likelihood -= 0.5 * variance.ln() + 3.0 * (1.0 + deviations.powi(2) / 4.0).ln();

        let side = if deviations.abs() > OUTLIER { deviations.signum() as i32 } else { 0 };
        let goes_on = side * self.outliers_in_a_row > 0;
        self.outliers_in_a_row = if goes_on { self.outliers_in_a_row + side } else { side };
        if self.outliers_in_a_row.abs() >= OUTLIERS_FOR_A_SHIFT {
            self.state[LEVEL] += miss;
            self.covariance[LEVEL][LEVEL] += variance;
            self.outliers_in_a_row = 0;
            return;
        }
        let variance = variance * (deviations / OUTLIER).powi(2).max(1.0);
        for (at, row) in self.covariance.iter_mut().enumerate() {
            let gain = with_state[at] / variance;
            self.state[at] += gain * miss;
            row.iter_mut().zip(with_state).for_each(|(cell, other)| *cell -= gain * other);
        }
    }
}
