//! A queue's briefing: its agent hears what kind of call this is, before they hear the caller.
//!
//! The log ends it by its clock. So no report can be lost, and a new owner of the agent's leg needs to know nothing.

use tandem_routing::{entity::ContactState, time::Millis};

use crate::{
    calls::conversation::Stage, ids::ContactId, limits::BRIEFING_MS_MAX, machine::Machine,
};

/// The agent's relay begins to play a moment after the log has decided.
const BEGINS_WITHIN_MS: u64 = 300;
/// Stands for a prompt of the first set, whose length may change with the release.
const UNKNOWN_LENGTH_MS: u64 = 3_000;

impl Machine {
    /// An agent has taken a queue's call. Nobody is briefed for a colleague who consults the queue.
    pub(super) fn begin_briefing(&mut self, id: ContactId) {
        let contact = self.queue.contacts().get(&id);
        let contact = contact.filter(|row| matches!(row.state, ContactState::Connected { .. }));
        let (Some(contact), Some(treatment)) = (contact, self.treatment_of(id)) else { return };
        if treatment.briefing.is_empty() || self.index.consultations.contains_key(&id) {
            return;
        }
        let length_ms = |name: &String| {
            self.stored_length_ms(contact.tenant, &<_>::default(), name)
                .unwrap_or(UNKNOWN_LENGTH_MS)
        };
        let length_ms = treatment.briefing.iter().map(length_ms).sum::<u64>() + BEGINS_WITHIN_MS;
        let until = self.now() + Millis(length_ms.min(BRIEFING_MS_MAX));
        self.set_stage(id, Stage::Briefing { until });
    }
}
