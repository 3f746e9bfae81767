//! What a merge keeps of a recording from the account that it drops.

use super::{CallMonitoring, Consent, RecordingState};
use crate::{ids::ContactId, machine::Machine, recording::Recording};

impl Machine {
    /// Goes on with a recording that only the cluster has begun. Its audio is in the stores, and would belong to nothing.
    /// Of a recording that both sides have, the longer keeping counts.
    pub(crate) fn keep_recording(&mut self, recording: Recording) {
        let id = recording.about.contact;
        let keep_days = recording.about.keep_days;
        if self.recordings.get(&id).is_some_and(|row| row.about.keep_days < keep_days) {
            self.recordings.update(&id, |row| row.about.keep_days = keep_days);
        }
        if self.recordings.contains(&id) {
            return;
        }
        self.recordings.insert(recording);
        self.update_monitoring(id, |row| row.recording = RecordingState::Settled);
    }

    /// A caller who has declined the recording at either side has declined it.
    pub(crate) fn keep_refusal(&mut self, id: ContactId) {
        // A caller in a flow has no contact yet.
        if let Some(tenant) = self.line_of(id).map(|leg| leg.tenant)
            && !self.monitorings.contains(&id)
        {
            self.monitorings.insert(CallMonitoring::new(id, tenant));
        }
        self.update_monitoring(id, |row| {
            row.consent = Consent::Declined;
            row.recording = RecordingState::Settled;
        });
        self.end_recording(id);
    }
}
