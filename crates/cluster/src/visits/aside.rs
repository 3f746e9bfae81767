//! A caller who has an agent hears Tandem for a moment: the notice of the recording, or a flow that collects digits.

use tandem_flow::{
    trail::Mark,
    walk::{Input, Speech, SpeechEnd, prompts},
};
use tandem_routing::{
    command::{Event, Rejection as QueueRejection},
    entity::{Contact, ContactState},
    name::Name,
};

use super::{Visit, VisitState, follow::stop_playback};
use crate::{
    calls::conversation::Refusal, ids::ContactId, machine::Machine, recording::monitoring::Consent,
};

/// The time behind the notice in which a caller can still decline.
const DECLINE_WITHIN_MS: u32 = 2_000;

/// What a caller hears in place of their agent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Aside {
    Notice,
    Collect,
}

impl Machine {
    pub(crate) fn aside_of(&self, id: ContactId) -> Option<Aside> {
        if self.monitorings().get(&id)?.collects {
            return Some(Aside::Collect);
        }
        (self.visits.get(&id)?.state == VisitState::Notice).then_some(Aside::Notice)
    }

    fn consent_of(&self, id: ContactId) -> Consent {
        self.monitorings().get(&id).map_or(Consent::Untold, |row| row.consent)
    }

    pub(crate) fn hears_notice(&self, visit: &Visit) -> bool {
        visit.speech.is_some() && self.consent_of(visit.contact) == Consent::Telling(visit.serial)
    }

    /// False when the caller needs no notice.
    pub(super) fn begin_notice(&mut self, visit: &mut Visit) -> bool {
        let id = visit.contact;
        let Some(rules) = self.rules_of(id).filter(|rules| !rules.notice.is_empty()) else {
            return false;
        };
        if matches!(self.consent_of(id), Consent::Told | Consent::Declined) {
            return false;
        }
        let end = if rules.decline_key.is_some() {
            SpeechEnd::Pause { ms: DECLINE_WITHIN_MS }
        } else {
            SpeechEnd::GoesOn
        };
        self.speak(visit, Speech { phrases: prompts(&rules.notice), end });
        self.update_monitoring(id, |row| row.consent = Consent::Telling(visit.serial));
        true
    }

    /// For a caller who has not waited in this queue, and so has not heard its notice.
    pub(crate) fn begin_notice_in_talk(&mut self, contact: &Contact) {
        if self.aside_of(contact.id).is_none()
            && let Some(mut visit) = self.visit_for(contact)
            && self.begin_notice(&mut visit)
        {
            visit.state = VisitState::Notice;
            self.put_visit(visit);
        }
    }

    /// The notice has been played to its end, or was declined.
    pub(super) fn notice_is_over(&mut self, visit: &mut Visit) {
        self.update_monitoring(visit.contact, |row| {
            if row.consent != Consent::Declined {
                row.consent = Consent::Told;
            }
        });
        match visit.state {
            VisitState::Waiting(_) => self.greet(visit),
            _ => visit.state = VisitState::Talking,
        }
    }

    /// The key by which this caller can decline the recording now.
    pub(crate) fn decline_key(&self, visit: &Visit) -> Option<char> {
        let listens = matches!(visit.state, VisitState::Waiting(_) | VisitState::Notice);
        if !listens || self.consent_of(visit.contact) == Consent::Declined {
            return None;
        }
        self.rules_of(visit.contact)?.decline_key
    }

    pub(super) fn decline_by_key(&mut self, visit: &mut Visit, key: char) {
        let hears_notice = self.hears_notice(visit);
        self.mark(visit, Mark::Pressed(key));
        self.decline_recording(visit.contact);
        if hears_notice {
            stop_playback(visit);
            self.notice_is_over(visit);
        }
    }

    /// Takes a caller through a flow while their agent waits.
    pub(crate) fn begin_collect(
        &mut self,
        id: ContactId,
        name: &Name,
        events: &mut Vec<Event>,
    ) -> Result<(), Refusal> {
        self.check_plain_talk(id)?;
        let contact = self.queue.contacts().get(&id).ok_or(Refusal::NoConversation)?;
        let mut visit = self.visit_for(contact).ok_or(Refusal::NoConversation)?;
        let flow = self.queue.flow_named(visit.tenant, name.as_str());
        visit.walk.begin(
            name.as_str(),
            flow.ok_or_else(|| Refusal::Queue(QueueRejection::FlowMustExist(name.clone())))?,
        );
        self.update_monitoring(id, |row| row.collects = true);
        self.walk_on(&mut visit, Input::GoOn, events);
        self.put_visit(visit);
        Ok(())
    }

    /// Ends that flow. The caller returns to their agent once no more digits of a secret can come.
    pub(crate) fn end_collect(&mut self, id: ContactId) {
        if self.aside_of(id) == Some(Aside::Collect)
            && let Some(mut visit) = self.visits.get(&id).cloned()
        {
            leave_flow(&mut visit);
            self.put_visit(visit);
        }
    }

    /// Ends a notice or a flow whose agent is gone, and returns a caller whose flow is over.
    pub(crate) fn follow_aside(&mut self, contact: &Contact) {
        let Some(aside) = self.aside_of(contact.id) else { return };
        let mut visit = self.visits.get(&contact.id).cloned();
        if !matches!(contact.state, ContactState::Connected { .. })
            && let Some(visit) = visit
                .as_mut()
                .filter(|visit| matches!(visit.state, VisitState::Flow | VisitState::Notice))
        {
            leave_flow(visit);
            self.follow_line(visit);
            self.put_visit(visit.clone());
        }
        let is_on_the_line = self.line_of(contact.id).is_some();
        let goes_on = is_on_the_line
            && visit.is_some_and(|visit| visit.state == VisitState::Flow || visit.may_type_secret);
        if aside == Aside::Collect && !goes_on {
            self.update_monitoring(contact.id, |row| row.collects = false);
        }
    }
}

pub(super) fn leave_flow(visit: &mut Visit) {
    stop_playback(visit);
    visit.walk.leave();
    visit.state = VisitState::Talking;
}
