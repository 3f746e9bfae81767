//! Visits: begins and ends them, takes their owners' reports, and keeps them in step with legs and contacts.
//!
//! Each function works on a copy of the row, and whoever took the copy puts it back.

use std::collections::BTreeSet;

use tandem_flow::{
    speech::Phrase,
    trail::Mark,
    walk::{Input, Phase, Speech, SpeechEnd, Walk, prompts},
};
use tandem_routing::{
    command::Event,
    entity::{Contact, EndReason},
    name::{CallerNumber, Name},
    table::{RowChange, Was},
    time::Millis,
};

use super::{EndedVisit, HeardSoFar, Visit, VisitEvent, VisitReport, VisitState};
use crate::{
    calls::leg::{EndCause, Leg, LegPhase, Owner},
    command::{LegFact, Outcome, Reply},
    ids::{ContactId, LegId, TenantId},
    limits::{PHRASE_MS_MAX, VISIT_BACKSTOP_MS},
    machine::Machine,
};

/// Silence behind the last words, so that the phone has played them when the BYE comes.
const GOODBYE_PAUSE_MS: u32 = 300;
/// A visit can change contacts, which changes visits again: a voicemail enters its queue, and is offered.
const ROUNDS_MAX: usize = 4;
/// How often a flow that waits to hear its caller looks whether it may go on.
const LISTEN_AGAIN_AFTER: Millis = Millis(2_000);

/// Who calls what.
pub(crate) struct Call {
    pub(crate) tenant: TenantId,
    pub(crate) caller: CallerNumber,
    pub(crate) called: Name,
    pub(crate) ingress: Name,
}

impl Machine {
    pub(super) fn new_visit(&self, contact: ContactId, leg: LegId, call: Call) -> Visit {
        let Call { tenant, caller, called, ingress } = call;
        let mut walk = Walk::default();
        if let Some(number) = self.queue.numbers().get(&called) {
            walk.known.language = self.queue.language_of_number(number);
        }
        Visit {
            contact,
            tenant,
            leg,
            caller,
            called,
            ingress,
            began: self.now(),
            state: VisitState::Gone,
            walk,
            in_flow_since: None,
            serial: 0,
            speech: None,
            until: None,
            heard: HeardSoFar::default(),
            may_type_secret: false,
            announcement: None,
            trail: Vec::new(),
            continued_as: None,
        }
    }

    /// The visit of a contact whose caller is on the line, or a new one.
    pub(super) fn visit_for(&self, contact: &Contact) -> Option<Visit> {
        let leg = self.line_of(contact.id)?.id;
        if let Some(visit) = self.visits.get(&contact.id) {
            return Some(visit.clone());
        }
        let ingress = self.queue.sites().get(&contact.ingress)?.name.clone();
        let (caller, called) = (contact.caller.clone(), contact.called.clone());
        Some(self.new_visit(
            contact.id,
            leg,
            Call { tenant: contact.tenant, caller, called, ingress },
        ))
    }

    /// The established leg of a caller.
    pub(crate) fn line_of(&self, contact: ContactId) -> Option<&Leg> {
        self.callers_leg(contact).filter(|leg| leg.phase == LegPhase::Active)
    }

    pub(crate) fn leg_visits(
        &mut self,
        proposer: Owner,
        fact: &LegFact<VisitReport>,
        events: &mut Vec<Event>,
    ) -> Outcome {
        let VisitReport { so_far, news } = &fact.fact;
        let visit = self.visit_of(self.owned(proposer, fact)?);
        let Some(mut visit) = visit.filter(|visit| so_far.reports > visit.heard.reports).cloned()
        else {
            return Ok(Reply::Done);
        };
        visit.heard = *so_far;
        match (news, &visit.state) {
            (VisitEvent::Played { serial }, _)
                if *serial == visit.serial && visit.speech.is_some() =>
            {
                if self.waits_to_hear(&visit) {
                    visit.until = Some(self.now() + LISTEN_AGAIN_AFTER);
                } else {
                    self.played(&mut visit, events);
                }
            }
            (VisitEvent::Key(key), _) if self.decline_key(&visit) == Some(*key) => {
                self.decline_by_key(&mut visit, *key)
            }
            (VisitEvent::Key(key), _) if self.opt_out_key(&visit) == Some(*key) => {
                self.opt_out_by_key(&mut visit, *key, events)
            }
            (VisitEvent::Key(key), VisitState::Flow) => {
                self.walk_on(&mut visit, Input::Key(*key), events)
            }
            (VisitEvent::Key(key), VisitState::Waiting(_)) => {
                self.leave_by_key(&mut visit, *key, events)
            }
            (VisitEvent::Key('#'), _) if self.may_skip_greeting(&visit) => {
                self.skip_greeting(&mut visit);
            }
            (VisitEvent::Key(key), VisitState::Rating { .. }) => self.rate(&mut visit, Some(*key)),
            (VisitEvent::Key(key), VisitState::Survey(_)) => {
                self.answer_survey(&mut visit, Some(*key))
            }
            (VisitEvent::Recorded(audio), VisitState::Voicemail(_)) => {
                self.record(&mut visit, audio, events)
            }
            (VisitEvent::Stored(part), VisitState::Voicemail(_)) => {
                self.note_stored_part(&mut visit, *part, events)
            }
            (VisitEvent::Answer { ask, answer }, VisitState::Flow) if *ask == visit.walk.asks => {
                self.walk_on(&mut visit, Input::Answer(answer.clone()), events);
            }
            (VisitEvent::TypesOn, VisitState::Flow) => {
                self.walk_on(&mut visit, Input::TypesOn, events)
            }
            (VisitEvent::KeysLost, VisitState::Flow) => {
                self.walk_on(&mut visit, Input::KeysLost, events)
            }
            (VisitEvent::SecretsLost, VisitState::Flow) => {
                self.walk_on(&mut visit, Input::SecretsLost, events)
            }
            (VisitEvent::SecretIsOver, state) => {
                visit.may_type_secret =
                    *state == VisitState::Flow && visit.walk.phase == Phase::TypingSecret;
            }
            // The visit has moved on meanwhile.
            _ => {}
        }
        self.put_visit(visit);
        Ok(Reply::Done)
    }

    /// True while time must not move a flow on, because the other side of a cut may have its caller. Their silence here is no
    /// choice of theirs.
    fn waits_to_hear(&self, visit: &Visit) -> bool {
        matches!(
            visit.state,
            VisitState::Announcement | VisitState::Flow | VisitState::Voicemail(_)
        ) && self.is_in_doubt(visit.contact)
    }

    fn played(&mut self, visit: &mut Visit, events: &mut Vec<Event>) {
        if let (Some(_), VisitState::Waiting(waiting)) = (&visit.speech, &mut visit.state) {
            waiting.leave_time_for_music(self.now());
        }
        let was_notice = self.hears_notice(visit);
        (visit.speech, visit.until) = (None, None);
        match visit.state {
            VisitState::Notice => self.notice_is_over(visit),
            VisitState::Waiting(_) if was_notice => self.notice_is_over(visit),
            VisitState::Announcement => self.follow_number(visit, events),
            VisitState::Greeting(ref what) => self.greeting_is_over(visit, &what.clone(), events),
            VisitState::Flow => self.walk_on(visit, Input::Played, events),
            VisitState::Waiting(_) => self.wait_on(visit),
            VisitState::Voicemail(_) => self.finish_voicemail(visit, events),
            VisitState::Rating { .. } => self.rate(visit, None),
            VisitState::Survey(_) => self.answer_survey(visit, None),
            VisitState::Goodbye => self.end_leg(visit.leg, EndCause::FlowOver),
            VisitState::Talking
            | VisitState::Calling { .. }
            | VisitState::Gone
            | VisitState::Message { .. } => {}
        }
    }

    /// A visit's time has come. Where a report was due, the log goes on without it (F1).
    pub(crate) fn visit_due(&mut self, contact: ContactId, events: &mut Vec<Event>) {
        let mut visit = self.visits.get(&contact).expect("a visit that is due exists").clone();
        visit.until = None;
        match (&visit.state, visit.walk.phase) {
            _ if self.waits_to_hear(&visit) => visit.until = Some(self.now() + LISTEN_AGAIN_AFTER),
            (VisitState::Flow, Phase::Entering) => self.walk_on(&mut visit, Input::GoOn, events),
            (VisitState::Flow, Phase::Asking) => {
                self.walk_on(&mut visit, Input::Answer(None), events)
            }
            // Further digits may wait at the relay: "1000" must not become "10".
            (VisitState::Flow, Phase::Typing | Phase::TypingSecret)
                if visit.walk.typed_count() > 0 =>
            {
                self.walk_on(&mut visit, Input::KeysLost, events);
            }
            (&VisitState::Calling { leg, .. }, _) => self.not_reached(&mut visit, leg, events),
            _ => self.played(&mut visit, events),
        }
        self.put_visit(visit);
    }

    /// Brings the visits of all legs and contacts that the running command has changed into line with them.
    pub(crate) fn follow_visits(&mut self, events: &mut Vec<Event>) {
        if self.visits.is_empty() && !self.queue.has_treatments() {
            return;
        }
        for _ in 0..ROUNDS_MAX {
            let legs =
                self.legs().changed().filter_map(|(id, before)| self.legs().get(id).or(before));
            let ids: BTreeSet<ContactId> = legs
                .map(|leg| leg.contact)
                .chain(self.queue.contacts().changed().map(|(id, _)| *id))
                .chain(self.visits.changed().map(|(id, _)| *id))
                .collect();
            let composed = events.len();
            ids.into_iter().for_each(|id| self.follow_visit(id, events));
            if events.len() == composed {
                return;
            }
            self.compose(composed, events);
        }
    }

    pub(crate) fn follow_visit(&mut self, id: ContactId, events: &mut Vec<Event>) {
        let treated = || {
            let contact = self.queue.contacts().get(&id).filter(|row| row.is_waiting())?;
            self.treatment_of(id).and_then(|_| self.visit_for(contact))
        };
        let Some(mut visit) = self.visits.get(&id).cloned().or_else(treated) else { return };
        let Some(leg) = self.line_of(id).map(|leg| leg.id) else {
            return self.caller_left(visit, events);
        };
        if self.has_missed_agent(&visit) {
            return self.end_contact(id, EndReason::Overflowed, events);
        }
        if visit.leg != leg {
            // They were called back, or have called again.
            (visit.leg, visit.heard) = (leg, HeardSoFar::default());
        }
        match visit.state {
            VisitState::Calling { leg, .. } => self.follow_transfer(&mut visit, leg, events),
            VisitState::Waiting(_) | VisitState::Talking | VisitState::Gone => {
                self.follow_line(&mut visit)
            }
            _ => {}
        }
        self.put_visit(visit);
    }

    fn caller_left(&mut self, mut visit: Visit, events: &mut Vec<Event>) {
        match visit.state {
            VisitState::Voicemail(_) => self.keep_voicemail_of_leaver(&mut visit, events),
            VisitState::Calling { leg, .. } => {
                self.end_leg(leg, EndCause::PeerHungUp);
                self.mark(&mut visit, Mark::CallerHungUp);
            }
            VisitState::Survey(_) => self.leave_survey(&mut visit),
            VisitState::Announcement | VisitState::Flow | VisitState::Rating { .. } => {
                self.mark(&mut visit, Mark::CallerHungUp);
            }
            _ => {}
        }
        if !matches!(visit.state, VisitState::Message { .. }) {
            visit.state = VisitState::Gone;
        }
        (visit.speech, visit.until) = (None, None);
        if self.queue.contacts().contains(&visit.contact) {
            return self.put_visit(visit);
        }
        self.remove_visit(visit.contact);
        let is_stored = self.stored_messages.contains(&visit.contact);
        let message = Some(self.take_recording(visit.contact))
            .filter(|audio| is_stored || !audio.0.is_empty());
        let key = EndedVisit::key(self.group, visit.contact);
        let value = Some(EndedVisit { ended: self.now(), visit, message }.stored());
        self.history_rows.push(RowChange { key, value, was: Was::Present });
    }

    /// A contact has ended. True when its caller stays on the line, to rate the call or to go on in their flow.
    pub(crate) fn caller_stays(
        &mut self,
        contact: &Contact,
        reason: EndReason,
        events: &mut Vec<Event>,
    ) -> bool {
        match reason {
            // Only those who have called us are asked.
            EndReason::AgentHungUp if !contact.is_placed() && !self.is_internal(contact.id) => {
                self.ask_for_opinion(contact)
            }
            EndReason::WaitedTooLong | EndReason::Overflowed => self.sent_away(contact.id, events),
            _ => false,
        }
    }

    // --- speech -------------------------------------------------------------------------------------

    pub(super) fn speak(&mut self, visit: &mut Visit, speech: Speech) {
        if !speech.phrases.is_empty() {
            self.mark(visit, Mark::Heard(speech.phrases.clone()));
        }
        self.speak_unmarked(visit, speech);
    }

    /// Speaks without a mark in the visit's trail.
    pub(super) fn speak_unmarked(&self, visit: &mut Visit, speech: Speech) {
        let length_ms = |phrase: &Phrase| match phrase {
            Phrase::Prompt(name) => {
                let stored = self.stored_length_ms(visit.tenant, &visit.walk.known.language, name);
                stored.unwrap_or(0).max(PHRASE_MS_MAX)
            }
            Phrase::Keys(keys) => PHRASE_MS_MAX + 1_000 * keys.len() as u64,
            _ => PHRASE_MS_MAX,
        };
        let end_ms = match speech.end {
            SpeechEnd::GoesOn => 0,
            SpeechEnd::Pause { ms } | SpeechEnd::Record { ms } | SpeechEnd::Greeting { ms } => {
                u64::from(ms)
            }
        };
        let longest_ms = speech.phrases.iter().map(length_ms).sum::<u64>() + end_ms;
        visit.until = Some(self.now() + Millis(longest_ms + VISIT_BACKSTOP_MS));
        visit.serial = visit.serial.saturating_add(1);
        visit.speech = Some(speech);
    }

    /// Says these prompts and hangs up.
    pub(super) fn say_goodbye(&mut self, visit: &mut Visit, words: &[&str]) {
        let end = SpeechEnd::Pause { ms: GOODBYE_PAUSE_MS };
        self.speak(visit, Speech { phrases: prompts(words), end });
        self.mark(visit, Mark::HungUpOn);
        visit.state = VisitState::Goodbye;
    }

    // --- rows ---------------------------------------------------------------------------------------

    pub(crate) fn put_visit(&mut self, visit: Visit) {
        match self.visits.get(&visit.contact) {
            Some(before) if *before == visit => return,
            Some(before) => self.index.remove_visit(before),
            None => {}
        }
        self.index.add_visit(&visit);
        self.visits.insert(visit);
    }

    pub(crate) fn remove_visit(&mut self, contact: ContactId) {
        if let Some(row) = self.visits.remove(&contact) {
            self.index.remove_visit(row);
        }
    }

    /// Lets a caller go on under a new id. Their contact keeps the old one, and a copy of the visit so far.
    pub(super) fn go_on_without_contact(&mut self, visit: &mut Visit, left_behind: VisitState) {
        let id = ContactId { group: self.group, ordinal: self.queue.reserve_ordinals(1) };
        let (state, continued_as) = (left_behind, Some(id));
        self.put_visit(Visit { state, continued_as, speech: None, until: None, ..visit.clone() });
        self.move_caller(visit, id);
    }
}

/// Cuts short what is being said. A speech whose end was reported plays to its end.
pub(super) fn stop_playback(visit: &mut Visit) {
    if visit.speech.take().is_some() {
        visit.serial = visit.serial.saturating_add(1);
    }
    visit.until = None;
}
