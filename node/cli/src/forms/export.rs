//! `review export`: each question of each score, so that a spreadsheet can compute the scores again.

use tandem_proto::api::v1 as api;

use super::shown;
use crate::moments;

pub(super) const HEAD: [&str; 18] = [
    "review",
    "contact",
    "agent",
    "team",
    "form",
    "version",
    "cause",
    "state",
    "field",
    "answer",
    "weight",
    "points",
    "points_max",
    "fatal",
    "score",
    "queue",
    "reviewer",
    "began_utc",
];

/// False for a review without a score, a withdrawn one, and a calibration.
pub(super) fn counts(review: &api::Review) -> bool {
    !review.scorings.is_empty() && review.state != "withdrawn" && review.cause != "calibration"
}

/// One for each question of the last scoring. `points` is empty for one that is left out of the score.
pub(super) fn rows(review: &api::Review) -> Vec<Vec<String>> {
    let Some(scoring) = review.scorings.last() else { return Vec::new() };
    let row = |field: &api::FormField| -> [String; HEAD.len()] {
        [
            review.id.clone(),
            review.contact.clone(),
            review.agent.clone(),
            review.team.clone(),
            review.form.clone(),
            review.version.clone(),
            review.cause.clone(),
            review.state.clone(),
            field.name.clone(),
            field.answer.clone(),
            field.weight.to_string(),
            field.points.map(|points| points.to_string()).unwrap_or_default(),
            field.points_max.to_string(),
            u8::from(field.fatal).to_string(),
            review.score.as_ref().map(shown::percent).unwrap_or_default(),
            review.queue.clone(),
            scoring.reviewer.clone(),
            moments::in_utc(review.began_utc_ms),
        ]
    };
    scoring.filled.iter().flat_map(shown::fields).map(row).map(Vec::from).collect()
}
