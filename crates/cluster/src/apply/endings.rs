//! The end of a leg, as its owner found it on the wire: what that means for the contact.

use tandem_routing::{
    AgentPhone, CallerLeg,
    command::{Command as QueueCommand, DeclineCause, Event},
    entity::{ContactState, EndReason, Unreached},
};

use crate::{
    command::{LegEnd, LegFact, Outcome, Reply},
    ids::{ContactId, LegId, OfferNumber},
    leg::{Control, LegPhase, LegRole, Owner},
    machine::Machine,
};

impl Machine {
    /// A leg is over on the wire: what that means depends on whose it was and who ended it.
    pub(crate) fn leg_ended(
        &mut self,
        proposer: Owner,
        fact: &LegFact<LegEnd>,
        events: &mut Vec<Event>,
    ) -> Outcome {
        let leg = self.owned(proposer, fact)?.clone();
        self.remove_leg(leg.id);
        if matches!(leg.phase, LegPhase::Ending { .. }) {
            return Ok(Reply::Done);
        }
        match leg.role {
            LegRole::Caller if leg.phase == LegPhase::Inviting => {
                self.caller_not_reached(&leg, Unreached::Unreachable, events);
            }
            LegRole::Caller => self.caller_gone(leg.contact, fact.fact, events),
            LegRole::Agent { offer, .. } if leg.phase == LegPhase::Inviting => {
                self.decline(offer, leg.contact, DeclineCause::DeviceFailed, events);
            }
            LegRole::Agent { offer, .. } => {
                self.agent_gone(leg.contact, offer, fact.fact, events);
            }
        }
        Ok(Reply::Done)
    }

    fn caller_gone(&mut self, contact: ContactId, how: LegEnd, events: &mut Vec<Event>) {
        let Some(row) = self.queue.contacts().get(&contact) else { return };
        let reason = match (how, row.is_waiting()) {
            (LegEnd::PeerHungUp, true) => EndReason::Abandoned,
            (LegEnd::PeerHungUp, false) => EndReason::CallerHungUp,
            (LegEnd::PeerGone, _) => EndReason::CallerGone,
            (LegEnd::PeerSilent, _) => EndReason::LegLost,
            (LegEnd::TurnedAway, _) => EndReason::TurnedAway,
            // Only an agent can have heard nobody.
            (LegEnd::Done | LegEnd::Failed | LegEnd::HeardNobody, _) => EndReason::Failed,
        };
        self.end_contact(contact, reason, events);
    }

    /// An agent who hangs up ends the contact; an agent whose leg was lost gives the caller back
    /// to the queue. One who hung up while nobody heard it (the phone knows no such call) is not to
    /// blame, and neither is their phone; the caller may have done the same, and is asked first.
    fn agent_gone(
        &mut self,
        contact: ContactId,
        offer: OfferNumber,
        how: LegEnd,
        events: &mut Vec<Event>,
    ) {
        if self.being_called_for(contact) == Some(offer) {
            return self.queue.unreached(contact, Unreached::AgentGone, events);
        }
        let talks = self.queue.contacts().get(&contact).is_some_and(
            |row| matches!(row.state, ContactState::Connected { offer: with, .. } if with == offer),
        );
        if !talks {
            return;
        }
        match how {
            LegEnd::PeerHungUp | LegEnd::Done => {
                self.end_contact(contact, EndReason::AgentHungUp, events);
            }
            LegEnd::PeerGone => self.ask_deserted(contact, events),
            LegEnd::HeardNobody => self.requeue(contact, AgentPhone::Answers, events),
            // Only a caller can be turned away.
            LegEnd::PeerSilent | LegEnd::Failed | LegEnd::TurnedAway => {
                self.requeue(contact, AgentPhone::Failed, events);
            }
        }
    }

    /// The phone of the agent who talked with a caller knows the call no more. Nobody can tell whether
    /// the agent hung up or both did: the conversation stands until the caller's phone has answered, for
    /// `CONFIRM_HOLD_MS` at most, so that who left unheard is neither offered to somebody else nor
    /// counted as one who gave up waiting.
    fn ask_deserted(&mut self, contact: ContactId, events: &mut Vec<Event>) {
        let Some(caller) = self.callers_leg(contact).map(|leg| leg.id) else {
            return self.requeue(contact, AgentPhone::Answers, events);
        };
        let since = self.queue.now();
        self.update_leg(caller, |leg| leg.control = Control::Deserted { since });
    }

    /// A deserted caller has not answered in time: the agent is free again, and the caller waits, to be
    /// offered once they have answered.
    pub(crate) fn deserted_for_long(&mut self, caller: LegId, events: &mut Vec<Event>) {
        let Some((contact, control)) = self.legs.get(&caller).map(|leg| (leg.contact, leg.control))
        else {
            return;
        };
        if let Control::Deserted { since } = control {
            self.update_leg(caller, |leg| leg.control = Control::Recovering { since });
            self.queue.requeue(contact, CallerLeg::Silent, AgentPhone::Answers, events);
        }
    }

    pub(super) fn requeue(
        &mut self,
        contact: ContactId,
        phone: AgentPhone,
        events: &mut Vec<Event>,
    ) {
        let caller = self.caller_leg(contact);
        self.queue.requeue(contact, caller, phone, events);
    }

    fn caller_leg(&self, contact: ContactId) -> CallerLeg {
        let held = self
            .callers_leg(contact)
            .is_some_and(|leg| leg.control == Control::Held && self.is_current_epoch(leg.owner));
        if held { CallerLeg::Held } else { CallerLeg::InDoubt }
    }

    fn end_contact(&mut self, contact: ContactId, reason: EndReason, events: &mut Vec<Event>) {
        let end = QueueCommand::End { contact, reason };
        if let Err(rejection) = self.queue.apply(self.group, &end, events) {
            debug_assert!(false, "a live contact can be ended: {rejection}");
        }
    }
}
