//! Keeps recordings, their notices and supervisors in step with the calls that a command has changed.

use std::collections::BTreeSet;

use tandem_routing::{
    command::Event,
    entity::{Contact, ContactState},
    versions::SAFE_DEFAULTS_SINCE,
};

use crate::{
    calls::conversation::Refusal,
    ids::ContactId,
    machine::Machine,
    recording::{
        Missed,
        catalog::{Fact, Made},
        monitoring::{Consent, RecordingState},
    },
};

impl Machine {
    pub(crate) fn follow_monitoring(&mut self, events: &mut Vec<Event>) {
        if self.queue.has_changed_privacy()
            || self.has_just_got_safe_defaults()
            || self.has_regrouped_an_agent()
        {
            // This tells the owners of all these calls.
            for id in self.monitorings().iter().map(|row| row.contact).collect::<Vec<_>>() {
                self.update_monitoring(id, |_| {});
            }
        }
        let contacts = self.queue.contacts();
        let connected = contacts
            .changed()
            .filter_map(|(id, _)| contacts.get(id))
            .filter(|row| self.begins_recorded_talk(row));
        let mut ids: BTreeSet<ContactId> = connected.map(|row| row.id).collect();
        if !self.monitorings().is_empty() {
            let legs =
                self.legs().changed().filter_map(|(id, before)| self.legs().get(id).or(before));
            let changed = (legs.map(|leg| leg.contact))
                .chain(contacts.changed().map(|(id, _)| *id))
                .chain(self.visits().changed().map(|(id, _)| *id))
                .chain(self.conversations().changed().map(|(id, _)| *id))
                .chain(self.monitorings().changed().map(|(id, _)| *id));
            ids.extend(changed.filter(|id| self.monitorings().contains(id)));
            // This also finds the calls that a restore has ended.
            if self.nodes().changed().next().is_some()
                || self.unfit_stores().changed().next().is_some()
            {
                ids.extend(self.monitorings().iter().map(|row| row.contact));
            }
            if !self.supervisors().is_empty() {
                if self.has_changed_permissions() {
                    ids.extend(self.supervisors().iter().map(|row| row.contact));
                }
                for (agent, _) in self.queue.agents().changed() {
                    ids.extend(self.calls_of_supervisor(*agent).map(|row| row.contact));
                }
            }
        }
        for id in ids {
            let composed = events.len();
            self.follow_call(id, events);
            if events.len() > composed {
                self.compose(composed, events);
                self.follow_visits(events);
                // A call that was ended here has only now lost its legs.
                self.follow_call(id, events);
            }
        }
    }

    /// True when an agent has got other queues, which may forbid the recording of their call.
    fn has_regrouped_an_agent(&self) -> bool {
        let agents = self.queue.agents();
        self.header().machine_version >= SAFE_DEFAULTS_SINCE
            && !self.monitorings().is_empty()
            && agents.changed().any(|(id, before)| {
                before.zip(agents.get(id)).is_some_and(|(old, new)| old.queues != new.queues)
            })
    }

    /// True in the entry that raises the version at which holds become private.
    fn has_just_got_safe_defaults(&self) -> bool {
        self.former_headers().any(|header| header.machine_version < SAFE_DEFAULTS_SINCE)
            && self.header().machine_version >= SAFE_DEFAULTS_SINCE
    }

    /// True for a call that an agent of a queue that records has got in this entry.
    fn begins_recorded_talk(&self, row: &Contact) -> bool {
        matches!(row.state, ContactState::Connected { since, .. } if since == self.now())
            && self.rules_of(row.id).is_some()
    }

    fn follow_call(&mut self, id: ContactId, events: &mut Vec<Event>) {
        if let Some(contact) = self.queue.contacts().get(&id).cloned() {
            if self.begins_recorded_talk(&contact) {
                self.begin_notice_in_talk(&contact);
                self.draw_recording(id);
            }
            self.follow_aside(&contact);
            self.begin_if_due(&contact, events);
        }
        self.fence_new_secret(id, events);
        self.follow_supervisors(id, events);
        self.follow_recording(id, events);
        self.forget_needless_monitoring(id);
    }

    /// Begins the recording, or goes on with it after a pause.
    pub(crate) fn record_on_request(&mut self, id: ContactId) -> Result<(), Refusal> {
        let row = self.monitorings().get(&id);
        if row.is_some_and(|row| row.pause.is_some()) {
            self.end_pause(id);
            return Ok(());
        }
        if self.is_recording_forbidden(id) {
            return Err(Refusal::QueueDoesNotRecord);
        }
        if self.recordings().get(&id).is_some_and(|row| !row.is_ended()) {
            return Ok(());
        }
        let (Some(contact), Some(_)) = (self.queue.contacts().get(&id).cloned(), self.rules_of(id))
        else {
            return Err(Refusal::QueueDoesNotRecord);
        };
        if row.is_some_and(|row| row.consent == Consent::Declined) {
            return Err(Refusal::CallerHasDeclined);
        }
        match self.obstacle_to_recording(contact.tenant) {
            Some(Missed::Quota) => return Err(Refusal::RecordingQuotaIsUsed),
            Some(_) => return Err(Refusal::NoStore),
            None => {}
        }
        self.begin_notice_in_talk(&contact);
        self.update_monitoring(id, |row| {
            row.recording = RecordingState::AwaitsNotice;
            row.beep();
        });
        Ok(())
    }

    pub(crate) fn add_to_catalog(&mut self, made: Made) {
        self.charge_recording(&made.about, made.length);
        self.add_fact(made.about.contact, &Fact::Made(made));
    }
}
