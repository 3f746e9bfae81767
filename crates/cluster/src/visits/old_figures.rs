//! The figures of steps and ratings stay in the state for two days. The entry that takes them out writes them to the
//! history, so each count is in exactly one of the two places.

use tandem_routing::{
    limits::{INTERVAL_MS, INTERVALS_KEPT_MS},
    table::{Row, RowChange, Was},
    time::{ClusterTime, UtcMillis},
    versions::SAFE_DEFAULTS_SINCE,
};

use super::{Counts, Subject, VisitInterval};
use crate::{
    figures::block::{self, Grain, Place, Sums},
    limits::{VISIT_INTERVALS_MAX, VISIT_INTERVALS_MOVED_MAX},
    machine::Machine,
};

impl Sums for Counts {
    fn add(&mut self, other: &Self) {
        Self::add(self, other);
    }
}

impl Subject {
    /// Its name in a block. The names of flows and queues have no slash.
    fn stored_name(&self) -> String {
        match self {
            Self::Step { flow, step } => format!("step/{flow}/{step}"),
            Self::Rating { queue, agent } => format!("rating/{queue}/{agent}"),
        }
    }

    /// What an entry of a block of [`block::Subject::Visit`] is about.
    #[must_use]
    pub fn of_stored_name(name: &str) -> Option<Self> {
        let (kind, names) = name.split_once('/')?;
        let (first, second) = names.split_once('/')?;
        match kind {
            "step" => Some(Self::Step { flow: first.to_owned(), step: second.to_owned() }),
            "rating" => {
                Some(Self::Rating { queue: first.parse().ok()?, agent: second.parse().ok()? })
            }
            _ => None,
        }
    }
}

impl Machine {
    /// Runs for each new row, and takes more old rows away than that one.
    pub(super) fn make_room_for_visit_figures(&mut self) {
        for _ in 0..2 {
            let Some(oldest) = self.visit_intervals.iter().next().map(Row::key) else { return };
            let is_full = self.visit_intervals.len() >= VISIT_INTERVALS_MAX;
            if !is_full && oldest.0.0 + INTERVALS_KEPT_MS >= self.now().0 {
                return;
            }
            if self.header().machine_version < SAFE_DEFAULTS_SINCE {
                self.visit_intervals.remove(&oldest);
            } else {
                self.move_visit_figures(oldest.0);
            }
        }
    }

    /// Moves the first rows of the oldest interval to the history. A restored cluster has no clock for a moment, and waits.
    fn move_visit_figures(&mut self, start: ClusterTime) {
        let by_age = self.queue.utc().map(|utc| utc.0.saturating_sub(self.now().since(start).0));
        let by_age = by_age.map(|utc_ms| UtcMillis(utc_ms - utc_ms % INTERVAL_MS));
        let Some(begins) = self.queue.quarter_of(start).or(by_age) else { return };
        let of_interval = self.visit_intervals.iter().take_while(|row| row.start == start);
        let rows: Vec<VisitInterval> =
            of_interval.take(VISIT_INTERVALS_MOVED_MAX).cloned().collect();
        let names: Vec<String> = rows.iter().map(|row| row.subject.stored_name()).collect();
        let entries = rows
            .iter()
            .zip(&names)
            .map(|(row, name)| (row.tenant, name.as_str(), row.counts.clone()));
        let place = Place { subject: block::Subject::Visit, grain: Grain::Quarter, begins, start };
        // An interval may move in several steps, and a merge may add to one that has moved.
        let ordinal = self.queue.reserve_ordinals(1);
        // A node that catches up by a snapshot finds the blocks that it lacks by their time.
        for (mut key, value) in place.blocks(self.group, self.now(), entries) {
            key.extend(ordinal.0.to_be_bytes());
            self.history_rows.push(RowChange { key, value: Some(value), was: Was::Present });
        }
        for row in &rows {
            self.visit_intervals.remove(&row.key());
        }
    }
}
