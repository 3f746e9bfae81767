//! Means with their counts and margins, at 95 % confidence.

use serde::{Deserialize, Serialize};

use crate::{
    form::{Field, Measure},
    value::Number,
};

const NORMAL: f64 = 1.959_964;
/// Student's t for one to five degrees of freedom, where its series is too far off.
const FIRST_T: [f64; 5] = [12.706_205, 4.302_653, 3.182_446, 2.776_445, 2.570_582];

#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Mean {
    pub count: u64,
    pub mean: f64,
    /// `None` while all values are equal: they then say nothing about their spread.
    pub margin: Option<f64>,
}

/// Values so far, summed up as Welford does it.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Sample {
    count: u64,
    mean: f64,
    squares: f64,
}

/// What an answer counts as in CSAT or NPS. Stored, so only append.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Vote {
    For,
    Neutral,
    Against,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Votes([u64; 3]);

fn student_t(freedom: u64) -> f64 {
    let (z, n) = (NORMAL, freedom as f64);
    let (cubed, fifth) = (z * z * z, z * z * z * z * z);
    // The expansion of Cornish and Fisher.
    let series = z
        + (cubed + z) / (4.0 * n)
        + (5.0 * fifth + 16.0 * cubed + 3.0 * z) / (96.0 * n * n)
        + (3.0 * fifth * z * z + 19.0 * fifth + 17.0 * cubed - 15.0 * z) / (384.0 * n * n * n);
    FIRST_T.get(freedom as usize - 1).copied().unwrap_or(series)
}

impl Sample {
    pub fn add(&mut self, value: f64) {
        let off = value - self.mean;
        self.count += 1;
        self.mean += off / self.count as f64;
        self.squares += off * (value - self.mean);
    }

    /// Adds an answer, if it is a number.
    pub fn add_answer(&mut self, answer: &str) {
        if let Some(number) = Number::read(answer) {
            self.add(number.as_f64());
        }
    }

    #[must_use]
    pub fn mean(&self) -> Option<Mean> {
        let count = self.count as f64;
        let margin = || student_t(self.count - 1) * (self.squares / (count - 1.0) / count).sqrt();
        (self.count > 0).then(|| Mean {
            count: self.count,
            mean: self.mean,
            margin: (self.squares > 0.0).then(margin),
        })
    }
}

impl Field {
    /// What an answer counts as, if this question yields a figure.
    #[must_use]
    pub fn vote(&self, answer: &str) -> Option<(Measure, Vote)> {
        let (measure, value) = (self.measure?, answer.parse::<u64>().ok()?);
        let is_best = value.saturating_add(1) >= self.max?;
        let vote = match measure {
            Measure::Csat | Measure::Nps if is_best => Vote::For,
            Measure::Nps if value <= 6 => Vote::Against,
            Measure::Csat | Measure::Nps => Vote::Neutral,
        };
        Some((measure, vote))
    }
}

impl Votes {
    pub fn add(&mut self, vote: Vote) {
        self.0[vote as usize] += 1;
    }

    /// In points of percent. The margin is Wald's with a few votes added, so that it is wide for a few that agree.
    #[must_use]
    pub fn mean(&self, measure: Measure) -> Option<Mean> {
        let count: u64 = self.0.iter().sum();
        let [pro, _, contra] = self.0.map(|votes| votes as f64);
        let (added, added_pro, added_contra) = match measure {
            Measure::Csat => (4.0, 2.0, 0.0),
            Measure::Nps => (3.0, 0.75, 0.75),
        };
        let all = count as f64 + added;
        let (pro_share, contra_share) = ((pro + added_pro) / all, (contra + added_contra) / all);
        let lead = pro_share - contra_share;
        let spread = NORMAL * ((pro_share + contra_share - lead * lead) / all).sqrt();
        let mean = (pro - contra) / count as f64;
        // The interval lies around the lead with the added votes, so the margin reaches to its farther end.
        let margin = Some(100.0 * (spread + (mean - lead).abs()));
        (count > 0).then_some(Mean { count, mean: 100.0 * mean, margin })
    }
}
