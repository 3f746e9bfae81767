//! Decides whether a call is recorded, by its queue's rules and its caller's consent.

use tandem_routing::{
    command::Event,
    digest::row_hash,
    entity::{Channel, Colleague, Contact, ContactState, Queue, contact_bytes},
    settings::{Recorded, RecordingRules},
    versions::SAFE_DEFAULTS_SINCE,
};

use super::{CallMonitoring, Consent, RecordingState};
use crate::{
    calls::{conversation::Purpose, leg::LegRole},
    ids::{AgentId, ContactId},
    machine::Machine,
    recording::{Missed, RecordingEvent},
};

/// Draws by the contact's id, so that every node draws alike.
fn is_drawn(contact: ContactId, recorded: Recorded) -> bool {
    match recorded {
        Recorded::Percent(percent) => row_hash(&contact_bytes(contact), &[]) % 100 < percent.into(),
        Recorded::OnRequest => false,
    }
}

impl Machine {
    /// How the queue of a live call records. Calls between agents are never recorded.
    pub(crate) fn rules_of(&self, id: ContactId) -> Option<RecordingRules> {
        let contact = self
            .queue
            .contacts()
            .get(&id)
            .filter(|row| row.channel == Channel::Voice && !self.is_internal(id))?;
        self.queue.recording_rules(self.queue.queues().get(&contact.queue)?)
    }

    /// The caller's queue, and those of the colleagues who have joined them from others.
    pub(crate) fn queues_of_talk(&self, id: ContactId) -> impl Iterator<Item = &Queue> {
        let own = self.queue.contacts().get(&id).map(|row| row.queue);
        let joined = self.joined_colleagues(id);
        let ids = own.into_iter().chain(joined.filter_map(|row| row.queue));
        ids.filter_map(|queue| self.queue.queues().get(&queue))
    }

    /// True while the caller is in a queue in which nothing may be recorded, or talks with an agent of only such queues.
    #[must_use]
    pub fn is_recording_forbidden(&self, id: ContactId) -> bool {
        self.queues_of_talk(id).any(|queue| self.queue.forbids_recording(queue))
            || (self.header().machine_version >= SAFE_DEFAULTS_SINCE
                && self.agents_of_talk(id).any(|agent| self.serves_only_unrecorded(agent)))
    }

    /// True while the rules keep a call's present talk out of its recording.
    #[must_use]
    pub fn is_recording_withheld(&self, id: ContactId) -> bool {
        // An outside party has heard no notice. The setting that records one after a transfer also decides here.
        self.is_recording_forbidden(id)
            || (self.header().machine_version >= SAFE_DEFAULTS_SINCE
                && self.is_with_outside_party(id)
                && self.has_private_hold(id))
    }

    /// True when the caller is in a conference with an outside party, whose voice the recording would have.
    fn is_with_outside_party(&self, id: ContactId) -> bool {
        let Some(third) = self.third_of(id) else { return false };
        let circle = self.circle(id, third);
        let has = |role: LegRole| {
            circle.iter().filter_map(|leg| self.legs().get(leg)).any(|leg| leg.role == role)
        };
        has(LegRole::Caller) && has(LegRole::Outside)
    }

    /// The caller's agent, and the colleagues who have joined them.
    fn agents_of_talk(&self, id: ContactId) -> impl Iterator<Item = AgentId> {
        let own = self.queue.contacts().get(&id).and_then(Contact::agent);
        own.into_iter().chain(self.joined_colleagues(id).map(|row| row.agent))
    }

    fn joined_colleagues(&self, id: ContactId) -> impl Iterator<Item = &Colleague> {
        let is_three_way =
            self.third_of(id).is_some_and(|third| third.purpose == Purpose::ThreeWay);
        let colleague = if is_three_way { self.queue.colleagues().get(&id) } else { None };
        self.queue.guests_of(id).map(|guest| &guest.0).chain(colleague)
    }

    /// A transfer to a colleague leaves the call in its queue, so only the colleague's own queues tell that their work is
    /// not to be recorded.
    fn serves_only_unrecorded(&self, agent: AgentId) -> bool {
        let Some(agent) = self.queue.agents().get(&agent) else { return false };
        let mut queues = agent.queues.iter().filter_map(|id| self.queue.queues().get(id));
        !agent.queues.is_empty() && queues.all(|queue| self.queue.forbids_recording(queue))
    }

    /// True when the caller's queue keeps a hold private, or the queue in which their recording has begun.
    pub(crate) fn has_private_hold(&self, id: ContactId) -> bool {
        let about = self.recordings.get(&id).map(|row| &row.about);
        let first = about.and_then(|about| self.queue.queue_named(about.tenant, &about.queue));
        self.queues_of_talk(id).chain(first).any(|queue| self.queue.keeps_hold_private(queue))
    }

    /// True when a caller who is left with an outside party is recorded no longer. They talk with nobody of the center, as
    /// in a private hold. And the call leaves its queue, whose ban must not end with that.
    pub(crate) fn ends_recording_outside(&self, id: ContactId) -> bool {
        self.is_recording_forbidden(id)
            || (self.header().machine_version >= SAFE_DEFAULTS_SINCE && self.has_private_hold(id))
    }

    fn want_recording(&mut self, id: ContactId, rules: &RecordingRules) {
        let tries_again = self.tries_recording_again(id, rules);
        self.update_monitoring(id, |row| {
            if row.recording == RecordingState::Unwanted || tries_again {
                row.recording = RecordingState::AwaitsNotice;
            }
        });
    }

    /// True when the quota has kept an earlier talk from being recorded, and that must not decide this one.
    fn tries_recording_again(&self, id: ContactId, rules: &RecordingRules) -> bool {
        let Some(row) = self.monitorings.get(&id) else { return false };
        row.consent != Consent::Declined
            && !self.recordings.contains(&id)
            && (rules.is_required || self.obstacle_to_recording(row.tenant) != Some(Missed::Quota))
    }

    pub(crate) fn begin_if_due(&mut self, contact: &Contact, events: &mut Vec<Event>) {
        let id = contact.id;
        let Some(row) =
            self.monitorings.get(&id).filter(|row| row.recording == RecordingState::AwaitsNotice)
        else {
            return;
        };
        let Some(rules) = self.rules_of(id) else { return };
        let is_told = row.consent == Consent::Told || rules.notice.is_empty();
        if row.consent != Consent::Declined
            && is_told
            && matches!(contact.state, ContactState::Connected { .. })
        {
            self.update_monitoring(id, |row| row.recording = RecordingState::Settled);
            if !self.begin_recording(contact, &rules) && rules.is_required {
                self.end_unrecorded(id, events);
            }
        }
    }

    /// The caller has pressed the key that declines the recording.
    pub(crate) fn decline_recording(&mut self, id: ContactId) {
        self.update_monitoring(id, |row| {
            row.consent = Consent::Declined;
            row.recording = RecordingState::Settled;
        });
        self.end_recording(id);
        if let Some(row) = self.monitorings.get(&id) {
            self.tell_of_recording(row.tenant, id, RecordingEvent::Missed(Missed::Declined));
        }
    }

    pub(crate) fn has_declined(&self, id: ContactId) -> bool {
        self.monitorings.get(&id).is_some_and(|row| row.consent == Consent::Declined)
    }

    /// A caller who goes on under another id has still declined.
    pub(crate) fn pass_refusal_on(&mut self, from: ContactId, to: ContactId) {
        let Some(row) =
            self.monitorings.get(&from).cloned().filter(|row| row.consent == Consent::Declined)
        else {
            return;
        };
        if !self.monitorings.contains(&to) {
            self.monitorings.insert(CallMonitoring {
                contact: to,
                pause: None,
                collects: false,
                help: None,
                ..row
            });
        }
        self.update_monitoring(to, |row| {
            row.consent = Consent::Declined;
            row.recording = RecordingState::Settled;
        });
        // This has the old row looked at, and removed.
        self.update_monitoring(from, |row| row.consent = Consent::Untold);
    }

    /// Changes a call's row, which it creates for a live contact that has none.
    pub(crate) fn update_monitoring(
        &mut self,
        contact: ContactId,
        change: impl FnOnce(&mut CallMonitoring),
    ) {
        let fresh =
            || Some(CallMonitoring::new(contact, self.queue.contacts().get(&contact)?.tenant));
        let Some(mut row) = self.monitorings.get(&contact).cloned().or_else(fresh) else { return };
        let was_paused = row.is_paused();
        self.index.remove_monitoring(&row);
        change(&mut row);
        self.index.add_monitoring(&row);
        if was_paused != row.is_paused()
            && self.recordings.get(&contact).is_some_and(|row| !row.is_ended())
        {
            let event = if was_paused { RecordingEvent::Resumed } else { RecordingEvent::Paused };
            self.tell_of_recording(row.tenant, contact, event);
        }
        self.monitorings.insert(row);
    }

    pub(crate) fn forget_needless_monitoring(&mut self, id: ContactId) {
        let is_recorded = self.recordings.get(&id).is_some_and(|row| !row.is_ended());
        let is_needed = is_recorded
            || self.queue.contacts().contains(&id)
            || self.supervisors_of(id).next().is_some()
            || (self.has_declined(id) && self.line_of(id).is_some());
        if !is_needed && let Some(row) = self.monitorings.remove(&id) {
            self.index.remove_monitoring(row);
        }
    }

    pub(crate) fn draw_recording(&mut self, id: ContactId) {
        if let Some(rules) = self.rules_of(id).filter(|rules| is_drawn(id, rules.recorded)) {
            self.want_recording(id, &rules);
        }
    }
}
