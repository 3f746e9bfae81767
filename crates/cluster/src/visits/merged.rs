//! A voicemail that both a lone site and the majority have taken. Their parts agree only up to the cut.

use tandem_flow::play::Audio;
use tandem_routing::{table::Row, time::Millis};

use super::{RecordedPart, Visit, VisitState, VoicemailDraft};
use crate::{ids::ContactId, machine::Machine};

impl Visit {
    const fn spoken(&self) -> Millis {
        match self.state {
            VisitState::Voicemail(VoicemailDraft { length, .. })
            | VisitState::Message { length } => length,
            _ => Millis(0),
        }
    }
}

impl Machine {
    /// True when the cluster has more of a voicemail than this visit of a lone site.
    pub(crate) fn has_longer_voicemail(&self, theirs: &Visit) -> bool {
        self.visits.get(&theirs.contact).is_some_and(|ours| ours.spoken() > theirs.spoken())
    }

    /// Removes the cluster's parts that begin behind the end of the voicemail that a merge has brought.
    pub(crate) fn remove_surplus_parts(&mut self, contact: ContactId) {
        let Some(spoken) = self.visits.get(&contact).map(Visit::spoken) else { return };
        let (mut part, mut bytes) = (0, 0);
        while bytes < spoken.0 * Audio::BYTES_PER_MS
            && let Some(row) = self.recorded.get(&(contact, part))
        {
            bytes += row.audio.0.len() as u64;
            part += 1;
        }
        self.remove_parts_from(contact, part);
    }

    /// True when the cluster's voicemail has a gap for this part, because a merge has broken off before its audio came.
    pub(crate) fn lacks_part(&self, row: &RecordedPart) -> bool {
        let first = (row.contact, 0);
        let bytes_with_it = || {
            let parts =
                self.recorded.iter_from(&first).take_while(|part| part.contact == row.contact);
            parts.chain([row]).map(|part| part.audio.0.len() as u64).sum::<u64>()
        };
        !self.recorded.contains(&row.key())
            && !self.stored_messages.contains(&row.contact)
            && self
                .visits
                .get(&row.contact)
                .is_some_and(|visit| bytes_with_it() / Audio::BYTES_PER_MS <= visit.spoken().0)
    }

    /// Adds a part that was spoken at a lone site, unless its visit is over. The site's parts come in order, and replace the
    /// cluster's from the first one that differs.
    pub(crate) fn add_missing_part(&mut self, row: RecordedPart) {
        if !self.visits.contains(&row.contact) {
            return;
        }
        if self.recorded.get(&row.key()).is_some_and(|ours| *ours != row) {
            self.remove_parts_from(row.contact, row.part);
        }
        if !self.recorded.contains(&row.key()) {
            self.index.add_recorded(&row);
            self.recorded.insert(row);
        }
    }
}
