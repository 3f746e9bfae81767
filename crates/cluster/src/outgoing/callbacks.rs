//! Callbacks: which nodes have an outbound trunk, and the outgoing leg to the caller.
//!
//! The queue keeps the promise and the caller's place (`crates/routing/src/apply/callback.rs`). When an agent
//! answers, this module creates a leg to the caller, through a trunk at the agent's site if there is one.

use tandem_routing::{
    command::{Command as QueueCommand, Event, Rejection as QueueRejection},
    entity::{Contact, ContactState, Unreached},
    name::CallerNumber,
    settings::{CallCause, OutsideCallRequest},
    versions::SAFE_DEFAULTS_SINCE,
};

use super::{CallKind, OutgoingCall};
use crate::{
    calls::{
        conversation::Refusal,
        leg::{EndCause, EndingFrom, Endpoint, Leg, LegPhase, LegRole, Owner},
        records::renew,
        trunk::socket,
    },
    command::{Answered, Outcome, Rejection, Reply},
    ids::{AgentId, ContactId, LegId, OfferNumber},
    machine::Machine,
    node::OutboundTrunk,
    view::{Goal, Ring},
};

impl Machine {
    pub(crate) fn set_outbound_trunk(
        &mut self,
        proposer: Owner,
        trunk: Option<&Endpoint>,
    ) -> Outcome {
        let Owner { node, epoch } = proposer;
        match trunk {
            None => self.remove_outbound_trunk(node),
            Some(trunk) if socket(trunk).is_none() => {
                return Err(Rejection::Malformed("the trunk has no address".into()));
            }
            Some(trunk) => {
                self.put_outbound_trunk(OutboundTrunk { node, epoch, trunk: trunk.clone() })
            }
        }
        Ok(Reply::Done)
    }

    /// The outbound trunk of this owner, if its epoch is current and it has one.
    #[must_use]
    pub fn outbound_trunk(&self, owner: Owner) -> Option<&Endpoint> {
        let row = self.outbound_trunks().get(&owner.node).filter(|row| row.epoch == owner.epoch)?;
        self.is_current_epoch(owner).then_some(&row.trunk)
    }

    /// True while some running node has an outbound trunk.
    #[must_use]
    pub fn can_call_out(&self) -> bool {
        self.has_trunk_of_a_file() || self.has_outbound_trunk()
    }

    /// True when a node that runs has an outbound trunk in its own settings.
    pub(crate) fn has_trunk_of_a_file(&self) -> bool {
        let owner = |row: &OutboundTrunk| Owner { node: row.node, epoch: row.epoch };
        self.outbound_trunks().iter().any(|row| self.is_current_epoch(owner(row)))
    }

    /// Promises a callback if some node can call out. An unknown contact is rejected as unknown, even when no
    /// node can.
    pub(crate) fn promise_callback(
        &mut self,
        contact: ContactId,
        to: Option<CallerNumber>,
        events: &mut Vec<Event>,
    ) -> Outcome {
        if self.index.consultations.contains_key(&contact) {
            return Err(Rejection::Queue(QueueRejection::ContactMustBeACall(contact)));
        }
        if self.queue.contacts().contains(&contact) && (!self.can_call_out() || self.is_alone()) {
            return Err(Rejection::Queue(QueueRejection::CallbackMustBePossible));
        }
        if self.is_internal(contact) {
            return Err(Rejection::Queue(QueueRejection::ContactMustBeACall(contact)));
        }
        if to.is_none()
            && let Some(list) = self.register_of_caller(contact)
        {
            return Err(Rejection::Conversation(Refusal::Banned(
                tandem_routing::settings::Ban::DoNotCall(list.clone()),
            )));
        }
        if let Some(row) = self.queue.contacts().get(&contact) {
            let number = to.as_ref().unwrap_or(&row.caller);
            // The queue itself refuses what is no number.
            if let Err(ban @ Refusal::Banned(_)) = self.check_exit(asked_exit(row), number) {
                return Err(Rejection::Conversation(ban));
            }
        }
        self.run_queue(&QueueCommand::CallBack { contact, to }, events)
    }

    /// The key that a waiting caller presses to ask for a callback.
    pub(crate) fn callback_key(&self, leg: &Leg) -> Option<char> {
        if leg.role != LegRole::Caller
            || leg.phase != LegPhase::Active
            || self.internal_legs.contains(&leg.id)
            || self.is_alone()
        {
            return None;
        }
        let contact = self.queue.contacts().get(&leg.contact).filter(|row| row.is_waiting())?;
        let key = self.queue.queues().get(&contact.queue)?.rules.callback.key?;
        (!contact.caller.is_withheld()).then_some(key)
    }

    /// The same key, unless pressing it would be in vain. Only then is the caller told of it.
    pub(crate) fn callback_key_to_offer(&self, leg: &Leg) -> Option<char> {
        let key = self.callback_key(leg)?;
        let contact = self.queue.contacts().get(&leg.contact)?;
        let is_refused = self.header().machine_version >= SAFE_DEFAULTS_SINCE
            && (self.check_exit(asked_exit(contact), &contact.caller).is_err()
                || self.register_of_caller(contact.id).is_some());
        (self.can_call_out() && !is_refused).then_some(key)
    }

    /// Calls the caller after an agent accepted a callback: from the node of the agent's leg, or else from
    /// the nearest node with an outbound trunk.
    pub(crate) fn call_out(
        &mut self,
        id: ContactId,
        agent: AgentId,
        offer: OfferNumber,
        events: &mut Vec<Event>,
    ) {
        let Some(contact) = self.queue.contacts().get(&id) else { return };
        let (Some(callback), Some(row)) = (&contact.callback, self.queue.agents().get(&agent))
        else {
            return;
        };
        if self.callers_leg(id).is_some() {
            return;
        }
        let agent_leg = self.index.leg_by_offer.get(&offer).and_then(|leg| self.legs().get(leg));
        let call = OutgoingCall {
            exit: accepted_exit(contact, agent),
            contact: id,
            role: LegRole::Caller,
            number: callback.to.clone(),
            shown: contact.called.clone(),
            agent: row.name.clone(),
            site: row.site,
            near: agent_leg.map(|leg| leg.owner),
        };
        if self.dial_out(call).is_err() {
            self.queue.unreached(id, Unreached::NotCalled, events);
        }
    }

    /// False when an agent would be rung in vain for a callback.
    pub(crate) fn may_call_back(&mut self, id: ContactId, agent: AgentId) -> bool {
        let contact = self.queue.contacts().get(&id).expect("an offer has its contact");
        let Some(number) = contact.callback.as_ref().map(|callback| callback.to.clone()) else {
            return true;
        };
        let is_promised =
            self.outgoing.get(&id).is_some_and(|row| row.about.kind == CallKind::Promised);
        let is_out_of_hours = is_promised
            && self.queue.utc().is_some_and(|now| {
                self.queue.check_calling_hours(contact.tenant, &number, now).is_err()
            });
        !is_out_of_hours
            && self.can_call_out()
            && self.admit_exit(accepted_exit(contact, agent), &number).is_ok()
    }

    /// The goal of a leg that calls a caller back, or the other party of a placed call.
    pub(crate) fn call_goal(&self, leg: &Leg) -> Option<Goal> {
        let contact = self.queue.contacts().get(&leg.contact)?;
        let ContactState::Calling { offer, .. } = contact.state else { return None };
        let agents_leg = self.index.leg_by_offer.get(&offer).and_then(|leg| self.legs().get(leg));
        let media = agents_leg.and_then(Leg::media);
        Some(Goal::Ring(Box::new(Ring {
            invitation: leg.invitation.clone()?,
            offer,
            ring: self.queue.queues().get(&contact.queue)?.rules.callback.ring,
            codec: media.as_ref().map(|media| media.codec),
            caller_relay: media.and_then(|media| self.relay_record(&media.relay)),
        })))
    }

    /// The caller answered our callback. Connects them if the agent is still waiting.
    pub(crate) fn caller_answered(
        &mut self,
        leg: &Leg,
        answered: &Answered,
        events: &mut Vec<Event>,
    ) -> Outcome {
        let waited_for = match leg.phase {
            LegPhase::Inviting => true,
            LegPhase::Ending { from: EndingFrom::Inviting, .. } => false,
            LegPhase::Active | LegPhase::Ending { .. } => {
                return Err(Rejection::LegPhaseMustFit { leg: leg.id });
            }
        };
        self.update_leg(leg.id, |row| {
            renew(&mut row.records, &answered.dialog);
            row.records.set_media(&answered.media);
            row.phase = match row.phase {
                LegPhase::Ending { cause, .. } => {
                    LegPhase::Ending { from: EndingFrom::Active, cause }
                }
                _ => LegPhase::Active,
            };
        });
        if waited_for && self.is_dialled_ahead(leg) {
            return Ok(Reply::Done);
        }
        if waited_for && self.queue.reached(leg.contact, events) {
            // The agent's phone may hold the call already.
            self.follow_hold(leg.contact);
            return Ok(Reply::Done);
        }
        self.end_leg(leg.id, EndCause::NotReached);
        Ok(Reply::AnsweredTooLate)
    }

    /// The caller did not answer our callback. Does nothing if the attempt was already given up.
    pub(crate) fn caller_not_reached(
        &mut self,
        leg: &Leg,
        why: Unreached,
        events: &mut Vec<Event>,
    ) {
        if leg.phase == LegPhase::Inviting {
            self.queue.unreached(leg.contact, why, events);
        }
    }

    /// The caller called in again, so our call to them is cancelled.
    pub(crate) fn stop_calling(&mut self, contact: ContactId) {
        let ours = |leg: &&Leg| leg.role == LegRole::Caller && leg.phase == LegPhase::Inviting;
        let legs: Vec<LegId> = self.legs_of(contact).filter(ours).map(|leg| leg.id).collect();
        legs.into_iter().for_each(|leg| self.end_leg(leg, EndCause::OfferWithdrawn));
    }
}

fn accepted_exit(contact: &Contact, agent: AgentId) -> OutsideCallRequest {
    OutsideCallRequest { cause: CallCause::Accepted, agent: Some(agent), ..asked_exit(contact) }
}

fn asked_exit(contact: &Contact) -> OutsideCallRequest {
    OutsideCallRequest {
        cause: CallCause::Callback,
        tenant: contact.tenant,
        queue: Some(contact.queue),
        agent: None,
    }
}
