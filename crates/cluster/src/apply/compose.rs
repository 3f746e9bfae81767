//! Brings legs into line with the queue's events.

use tandem_routing::{
    command::{DeclineCause, Event, OfferEnd},
    entity::{Channel, Contact, DeviceState, EndReason, Unreached},
};

use crate::{
    calls::{
        conversation::Stage,
        leg::{EndCause, LegPhase, LegRole},
    },
    history::EndedContact,
    ids::{AgentId, ContactId, OfferNumber},
    machine::Machine,
};

impl Machine {
    /// Updates the legs for the queue's events from `from` on. This runs inside the same command, so an offer
    /// and its leg appear in one entry. Each event is composed once, and its effect on legs is repeatable.
    pub(crate) fn compose(&mut self, from: usize, events: &mut Vec<Event>) {
        let mut next = from;
        while let Some(event) = events.get(next).cloned() {
            next += 1;
            match event {
                Event::OfferMade { offer, contact, agent } => {
                    self.prefer_answered_lead(offer, agent, events);
                    self.open_agent_leg(offer, contact, agent, events);
                }
                Event::OfferEnded { offer, how, .. } => self.close_offer(offer, how),
                Event::ContactEnded { contact, reason } => {
                    self.close_contact(&contact, reason, events)
                }
                Event::ContactRequeued { contact, .. } => {
                    self.end_agent_legs(contact, EndCause::PeerLost);
                    self.close_conversation(contact, events);
                }
                Event::CallbackPromised(contact) => {
                    self.end_callers_legs(contact, EndCause::CallbackPromised);
                }
                Event::CallbackBegun { contact, agent, offer } => {
                    self.call_out(contact, agent, offer, events);
                }
                Event::CallbackFailed { contact, .. } => {
                    self.end_agent_legs(contact, EndCause::NotReached);
                    self.end_callers_legs(contact, EndCause::NotReached);
                }
                Event::CallerReturned(contact) => self.stop_calling(contact),
                Event::ContactConnected { contact, offer, .. } => {
                    self.outgoing_answered(contact);
                    // The new agent may not know of a pause.
                    self.end_pause(contact);
                    self.colleague_found(contact, offer, events);
                }
                // The same command may have lost the new agent too. The caller then waits, and may read on.
                Event::ContactTransferred { contact, .. } if self.is_connected(contact) => {
                    self.end_pause(contact);
                }
                Event::ColleagueReleased { contact, offer } => {
                    self.colleague_released(contact, offer, events)
                }
                Event::CallFailed { contact, why } => self.placed_call_failed(contact, why),
                Event::CallerReached(_)
                | Event::ContactPlaced(_)
                | Event::ContactEnqueued(_)
                | Event::ContactMoved { .. }
                | Event::ContactTransferred { .. }
                | Event::ContactUnconfirmed(_)
                | Event::ContactConfirmed(_)
                | Event::ContactOverflowed { .. }
                | Event::PlanStepped(_)
                | Event::AgentChanged(_) => {}
            }
        }
    }

    fn is_connected(&self, contact: ContactId) -> bool {
        let state = self.queue.contacts().get(&contact).map(|row| &row.state);
        matches!(state, Some(tandem_routing::entity::ContactState::Connected { .. }))
    }

    fn open_agent_leg(
        &mut self,
        offer: OfferNumber,
        contact: ContactId,
        agent: AgentId,
        events: &mut Vec<Event>,
    ) {
        if self.index.leg_by_offer.contains_key(&offer) || !self.queue.offers().contains(&offer) {
            return;
        }
        if !self.may_call_back(contact, agent) {
            return self.queue.unreached(contact, Unreached::NotCalled, events);
        }
        let row = self.queue.agents().get(&agent).expect("an offer has its agent");
        let call = self.queue.contacts().get(&contact).expect("an offer has its contact");
        if call.channel != Channel::Voice {
            // A written contact rings no phone; the agent answers through the API.
            return;
        }

        match self.invitation(row, call.caller.clone(), call.called.clone()) {
            Some(invitation) => {
                self.ring_agent(row.tenant, contact, LegRole::Agent { agent, offer }, invitation);
            }
            None => self.withdraw(offer, contact, agent, events),
        }
    }

    /// No node can ring the agent's phone. If its connection died with a node, the agent stays ready and gets
    /// offers again once the phone registers.
    fn withdraw(
        &mut self,
        offer: OfferNumber,
        contact: ContactId,
        agent: AgentId,
        events: &mut Vec<Event>,
    ) {
        let device = self.queue.agents().get(&agent).map(|row| row.device);
        if device == Some(DeviceState::Recovering) || !self.bindings_of(agent).is_empty() {
            self.queue.offer_owner_lost(offer, events);
        } else {
            self.decline(offer, contact, DeclineCause::DeviceFailed, events);
        }
    }

    fn close_offer(&mut self, offer: OfferNumber, how: OfferEnd) {
        let Some(&leg) = self.index.leg_by_offer.get(&offer) else { return };
        if self.legs().get(&leg).is_some_and(|leg| leg.phase == LegPhase::Inviting) {
            match how {
                OfferEnd::Accepted => {}
                OfferEnd::Expired | OfferEnd::Declined(_) => {
                    self.end_leg(leg, EndCause::NotAnswered);
                }
                OfferEnd::AnsweredElsewhere => self.end_leg(leg, EndCause::AnsweredElsewhere),
                OfferEnd::ContactGone | OfferEnd::OwnerLost | OfferEnd::Withdrawn => {
                    self.end_leg(leg, EndCause::OfferWithdrawn);
                }
            }
        }
    }

    fn close_contact(&mut self, contact: &Contact, reason: EndReason, events: &mut Vec<Event>) {
        let cause = match reason {
            EndReason::Abandoned | EndReason::CallerHungUp | EndReason::AgentHungUp => {
                EndCause::PeerHungUp
            }
            EndReason::WaitedTooLong | EndReason::Overflowed => EndCause::WaitedTooLong,
            EndReason::Operator => EndCause::Operator,
            EndReason::LegLost | EndReason::CallerGone => EndCause::PeerLost,
            EndReason::Failed | EndReason::TurnedAway => EndCause::Failed,
            EndReason::NotReached => EndCause::NotReached,
            EndReason::Transferred | EndReason::Consultation | EndReason::ExitKey => {
                EndCause::OfferWithdrawn
            }
        };
        let stage = self.conversations().get(&contact.id).map(|row| &row.stage);
        if !matches!(stage, Some(Stage::Outside(_))) {
            if self.caller_stays(contact, reason, events) {
                self.end_agent_legs(contact.id, cause);
            } else {
                self.end_legs(contact.id, cause);
            }
            self.conversation_ended(contact.id, events);
        }
        let ended = self.queue.now();
        if !self.history.iter().any(|row| row.contact.id == contact.id) {
            self.history.push(EndedContact {
                contact: contact.clone(),
                reason,
                ended,
                record: None,
            });
        }
    }
}
