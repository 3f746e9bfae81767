//! Keeps the length of a recording true through an outage, in which its relay goes on and the log does not.

use tandem_routing::{table::Row, time::Millis};

use super::{Progress, Recording};
use crate::{ids::ContactId, machine::Machine};

/// Calls seldom outlast a longer outage, and the recording of each that has not would end with a gap of that length.
const OUTAGE_MAX: Millis = Millis(3_600_000);
/// A report that has waited less than this for the log counts as prompt.
const LATE: Millis = Millis(2_000);

impl Recording {
    fn is_running(&self) -> bool {
        matches!(self.progress, Progress::Running { .. })
    }
}

impl Machine {
    /// Adds time that has passed while the cluster's own stood still.
    pub(crate) fn add_outage_to_recordings(&mut self, outage: Millis) {
        if outage > OUTAGE_MAX {
            return;
        }
        let running: Vec<_> =
            self.recordings.iter().filter(|row| row.is_running()).map(Row::key).collect();
        for contact in running {
            self.recordings.update(&contact, |row| row.before += outage);
        }
    }

    /// If the end of a leg has ended its call, takes the time for which that report has waited off the recording.
    pub(crate) fn backdate_end_of_recording(&mut self, contact: ContactId, waited: Millis) {
        if waited < LATE {
            return;
        }
        let goes_on =
            self.queue.contacts().contains(&contact) || self.conversations().contains(&contact);
        if goes_on || !self.recordings.get(&contact).is_some_and(Recording::is_running) {
            return;
        }
        let now = self.now();
        self.recordings.update(&contact, |row| {
            let last_scene = row.scenes.last().map_or(Millis(0), |(from, _)| *from);
            row.before = Millis(row.length(now).0.saturating_sub(waited.0)).max(last_scene);
            row.progress = Progress::Running { since: now };
        });
    }
}
