//! What the answers to a scorecard earn.

use serde::{Deserialize, Serialize};

use crate::{
    fill::{Filled, FilledField},
    form::{Field, FieldKind},
    value::Number,
};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Score {
    /// Of a percent.
    pub hundredths: u16,
    /// A fatal question has earned nothing, so the score is 0.
    pub is_fatal: bool,
}

impl Score {
    #[must_use]
    pub fn percent(self) -> f64 {
        f64::from(self.hundredths) / 100.0
    }
}

impl Field {
    /// Without `points`, the last choice earns nothing, and each one before it a point more.
    fn points_of_choice(&self, at: usize) -> f64 {
        self.points
            .get(at)
            .map_or((self.choices.len() - 1 - at) as f64, |points| f64::from(*points))
    }

    /// What its best answer earns; 0 for a field that cannot be scored.
    #[must_use]
    pub fn points_max(&self) -> f64 {
        let of_choices = (0..self.choices.len()).map(|at| self.points_of_choice(at));
        match (self.kind, self.max) {
            (FieldKind::Choice, _) => of_choices.fold(0.0, f64::max),
            (FieldKind::Number, Some(max)) => {
                self.min.map_or(0, |min| max.saturating_sub(min)) as f64
            }
            (FieldKind::Number | FieldKind::Choices | FieldKind::Date | FieldKind::Text, _) => 0.0,
        }
    }
}

impl FilledField<'_> {
    /// `None` when it does not count: it has no weight, no answer, or is not applicable.
    #[must_use]
    pub fn points(&self) -> Option<f64> {
        let (field, answer) = (self.field, self.valid()?);
        if !field.is_scored() || field.points_max() == 0.0 {
            return None;
        }
        if field.kind == FieldKind::Choice {
            return field.choice(answer).ok().map(|at| field.points_of_choice(at));
        }
        Some(Number(Number::read(answer)?.0 - Number::whole(field.min?).0).as_f64())
    }
}

impl Filled<'_> {
    /// `None` while no question with a weight counts, unless a fatal one has decided.
    #[must_use]
    pub fn score(&self) -> Option<Score> {
        let (mut earned, mut weights) = (0.0, 0);
        for (field, points) in
            self.fields().filter_map(|filled| Some((filled.field, filled.points()?)))
        {
            if field.is_fatal && points == 0.0 {
                return Some(Score { hundredths: 0, is_fatal: true });
            }
            earned += f64::from(field.weight) * points / field.points_max();
            weights += field.weight;
        }
        // Sums of thirds fall a little short of an exact half, which spreadsheets round up.
        let hundredths = || (earned / f64::from(weights) * 10_000.0 + 1e-8).round() as u16;
        (weights > 0).then(|| Score { hundredths: hundredths(), is_fatal: false })
    }
}
