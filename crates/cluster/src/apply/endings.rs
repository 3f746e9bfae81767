//! What the end of a leg, as reported by its owner, means for the contact.

use tandem_routing::{
    AgentPhone, CallerLeg,
    command::{DeclineCause, Event},
    entity::{ContactState, EndReason, Unreached},
};

use crate::{
    calls::leg::{Control, LegPhase, LegRole, Owner},
    command::{LegEnd, LegFact, Outcome, Reply},
    ids::{ContactId, LegId, OfferNumber},
    machine::Machine,
};

impl Machine {
    /// A leg has ended on the wire. The effect depends on the leg's role and on who ended it.
    pub(crate) fn leg_ended(
        &mut self,
        proposer: Owner,
        fact: &LegFact<LegEnd>,
        events: &mut Vec<Event>,
    ) -> Outcome {
        let leg = self.owned(proposer, fact)?.clone();
        self.note_end(&leg, fact.fact);
        self.remove_leg(leg.id);
        if matches!(leg.phase, LegPhase::Ending { .. })
            || matches!(leg.role, LegRole::Supervisor { .. })
            || self.party_left(&leg, fact.fact, events)
        {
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
            // These exist only in a conversation.
            LegRole::Outside | LegRole::SecondCall { .. } | LegRole::Supervisor { .. } => {}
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
            // `HeardNobody` applies only to agents.
            (LegEnd::Done | LegEnd::Failed | LegEnd::HeardNobody, _) => EndReason::Failed,
        };
        self.end_contact(contact, reason, events);
    }

    /// An agent who hangs up ends the contact, unless they could not hear the caller. A lost agent leg returns the
    /// caller to the queue.
    ///
    /// If the agent hung up unnoticed (the phone no longer knows the call), neither agent nor phone is penalized. The
    /// caller may have hung up too, so we ask the caller's phone first.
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
        if !talks || self.leave_caller_to_supervisor(contact, events) {
            return;
        }
        let caller = self.callers_leg(contact).map(|leg| leg.control);
        match how {
            LegEnd::PeerHungUp if matches!(caller, Some(Control::Silent { .. })) => {
                self.requeue(contact, AgentPhone::Answers, events);
            }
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

    /// The agent's phone no longer knows the call, and we cannot tell whether the caller hung up too. The
    /// conversation stays until the caller's phone responds, for at most `CONFIRM_HOLD_MS`. That way a caller
    /// who has left is neither offered to another agent nor counted as abandoned.
    fn ask_deserted(&mut self, contact: ContactId, events: &mut Vec<Event>) {
        let Some(caller) = self.callers_leg(contact).map(|leg| leg.id) else {
            return self.requeue(contact, AgentPhone::Answers, events);
        };
        let since = self.queue.now();
        self.update_leg(caller, |leg| leg.control = Control::Deserted { since });
    }

    /// The deserted caller did not respond in time. The agent is freed, and the caller waits unconfirmed
    /// until they respond.
    pub(crate) fn deserted_for_long(&mut self, caller: LegId, events: &mut Vec<Event>) {
        let leg = self.legs().get(&caller).expect("a leg that is due exists");
        let (contact, control) = (leg.contact, leg.control);
        if let Control::Deserted { since } = control {
            self.update_leg(caller, |leg| leg.control = Control::Recovering { since });
            self.queue.requeue(contact, CallerLeg::Silent, AgentPhone::Answers, events);
        }
    }
}
