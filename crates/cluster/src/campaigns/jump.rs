//! Keeps a jump of the cluster's time from counting as a ring.
//!
//! The time jumps when the leader learns of an outage from a node that has kept running (ADR 4). From the stamps alone,
//! that looks like an idle log. So the leader marks a jump with an entry that has no commands.

use tandem_routing::time::{ClusterTime, Millis};

use super::attempt::{Attempt, Stage};
use crate::{command::Batch, machine::Machine};

impl Machine {
    /// The entry that a leader must commit before it stamps a command with `time`, if its clock has jumped to
    /// `jumped_to`. `None` once the log has come that far.
    #[must_use]
    pub fn entry_that_marks_jump(
        &self,
        jumped_to: ClusterTime,
        time: ClusterTime,
    ) -> Option<Batch> {
        (self.now() < jumped_to && self.heeds_jumps()).then(|| Batch {
            machine_version: self.header().machine_version,
            group: self.group,
            time,
            envelopes: Vec::new(),
        })
    }

    /// Any campaign counts, because the entry that dials a call may still be on its way.
    fn heeds_jumps(&self) -> bool {
        self.has_campaign_guards() && !self.campaigns.is_empty()
    }

    /// Applies the mark of a jump. The log does not know how much of the `pause` before it has really passed, so none of
    /// it counts for a call that rings.
    pub(crate) fn ring_on_after_jump(&mut self, pause: Millis) {
        if !self.heeds_jumps() {
            return;
        }
        let rings = |row: &&Attempt| matches!(row.stage, Stage::Ringing(_) | Stage::Lost);
        let ringing: Vec<Attempt> = self.attempts.iter().filter(rings).cloned().collect();
        for mut row in ringing {
            row.until = row.until.map(|until| until + pause);
            if let Some(call) = &mut row.call {
                call.rings_since = call.rings_since.map(|since| since + pause);
            }
            self.put_attempt(row);
        }
        self.attempts.commit();
        // The rows must have the new time, or the next mark would count this pause again.
        self.queue.commit();
    }
}
