//! Callbacks: which nodes have an outbound trunk, and the outgoing leg to the caller.
//!
//! The queue keeps the promise and the caller's place (`crates/routing/src/apply/callback.rs`). When an agent
//! answers, this module creates a leg to the caller, through a trunk at the agent's site if there is one.

use std::net::{IpAddr, SocketAddr};

use tandem_routing::{
    command::{Command as QueueCommand, Event, Rejection as QueueRejection},
    entity::{ContactState, Unreached},
    name::{CallerNumber, Name},
};

use crate::{
    binding::PhoneTarget,
    command::{Answered, LegFact, Outcome, Rejection, Reply},
    ids::{AgentId, ContactId, LegEpoch, LegId, OfferNumber, SiteId, TenantId},
    leg::{
        Control, EndCause, EndingFrom, Endpoint, Invitation, Leg, LegPhase, LegRole, Owner,
        Transport,
    },
    machine::Machine,
    node::OutboundTrunk,
    records::Records,
    trunk::TrunkLeg,
    view::{Goal, Ring},
};

use super::{legs::renew, trunks::Among};

/// A call to an outside number.
pub(crate) struct OutgoingCall {
    pub(crate) tenant: TenantId,
    pub(crate) contact: ContactId,
    pub(crate) role: LegRole,
    pub(crate) number: CallerNumber,
    /// The center's number that the other side sees.
    pub(crate) shown: Name,
    /// The agent for whom it is made, and their site.
    pub(crate) agent: Name,
    pub(crate) site: SiteId,
    /// The owner of that agent's leg, which makes the call if it can.
    pub(crate) near: Option<Owner>,
}

impl Machine {
    pub(crate) fn set_outbound_trunk(
        &mut self,
        proposer: Owner,
        trunk: Option<&Endpoint>,
    ) -> Outcome {
        let Owner { node, epoch } = proposer;
        match trunk {
            None => {
                self.outbound_trunks.remove(&node);
            }
            Some(trunk) if socket(trunk).is_none() => {
                return Err(Rejection::Malformed("the trunk has no address".into()));
            }
            Some(trunk) => {
                self.outbound_trunks.insert(OutboundTrunk { node, epoch, trunk: trunk.clone() })
            }
        }
        Ok(Reply::Done)
    }

    /// The outbound trunk of this owner, if its epoch is current and it has one.
    #[must_use]
    pub fn outbound_trunk(&self, owner: Owner) -> Option<&Endpoint> {
        let row = self.outbound_trunks.get(&owner.node).filter(|row| row.epoch == owner.epoch)?;
        self.is_current_epoch(owner).then_some(&row.trunk)
    }

    /// True while some running node has an outbound trunk.
    #[must_use]
    pub fn can_call_out(&self) -> bool {
        let owner = |row: &OutboundTrunk| Owner { node: row.node, epoch: row.epoch };
        self.outbound_trunks.iter().any(|row| self.is_current_epoch(owner(row)))
            || self.has_outbound_trunk()
    }

    /// A caller pressed a key while they waited.
    pub(crate) fn leg_pressed(
        &mut self,
        proposer: Owner,
        fact: &LegFact<char>,
        events: &mut Vec<Event>,
    ) -> Outcome {
        let leg = self.owned(proposer, fact)?.clone();
        if self.callback_key(&leg) != Some(fact.fact) {
            // A different key, or the key no longer applies.
            return Ok(Reply::Done);
        }
        let reply = self.promise_callback(leg.contact, None, events)?;
        self.mark_callback_key(leg.contact, fact.fact);
        Ok(reply)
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
        if self.queue.contacts().contains(&contact) && !self.can_call_out() {
            return Err(Rejection::Queue(QueueRejection::CallbackMustBePossible));
        }
        self.run_queue(&QueueCommand::CallBack { contact, to }, events)
    }

    /// The key that a waiting caller presses to ask for a callback.
    pub(crate) fn callback_key(&self, leg: &Leg) -> Option<char> {
        if leg.role != LegRole::Caller || leg.phase != LegPhase::Active {
            return None;
        }
        let contact = self.queue.contacts().get(&leg.contact).filter(|row| row.is_waiting())?;
        let key = self.queue.queues().get(&contact.queue)?.rules.callback.key?;
        (!contact.caller.is_withheld()).then_some(key)
    }

    /// The leg of a contact's caller. Skips a leg that is ending, because the caller may have called again.
    pub(crate) fn callers_leg(&self, contact: ContactId) -> Option<&Leg> {
        self.legs_of(contact).find(|leg| {
            leg.role == LegRole::Caller && !matches!(leg.phase, LegPhase::Ending { .. })
        })
    }

    /// The offer that the agent accepted, while the contact's caller is being called back.
    pub(crate) fn being_called_for(&self, contact: ContactId) -> Option<OfferNumber> {
        match self.queue.contacts().get(&contact)?.state {
            ContactState::Calling { offer, .. } => Some(offer),
            _ => None,
        }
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
        let agent_leg = self.index.leg_by_offer.get(&offer).and_then(|leg| self.legs.get(leg));
        let call = OutgoingCall {
            tenant: contact.tenant,
            contact: id,
            role: LegRole::Caller,
            number: callback.to.clone(),
            shown: contact.called.clone(),
            agent: row.name.clone(),
            site: row.site,
            near: agent_leg.map(|leg| leg.owner),
        };
        if self.dial_out(call).is_none() {
            self.queue.unreached(id, Unreached::NotCalled, events);
        }
    }

    /// Creates the leg of a call through a trunk; `None` when no running node has a trunk for it.
    pub(crate) fn dial_out(&mut self, mut call: OutgoingCall) -> Option<LegId> {
        // A test call tries one trunk, and shows the only number of its own that the carrier knows.
        let tested = if call.tenant == TenantId::TESTS { self.test_calls() } else { None };
        let tested = tested.and_then(|wanted| wanted.carrier.as_ref());
        let only = tested.map(|carrier| &carrier.trunk);
        if let Some(carrier) = tested {
            call.shown = carrier.number.clone();
        }
        let number = call.number.expose();
        // The owner finds the address of a configured trunk, and logs it with each INVITE.
        let configured = |among| {
            let (owner, trunk) = self.pick_trunk(call.near, call.site, among, only)?;
            Some((owner, Some(trunk), format!("tel:{number}"), String::new()))
        };
        let of_a_file = || {
            only.is_none().then_some(())?;
            let (owner, at) = self.nearest_outbound_trunk(call.near, call.site)?;
            Some((owner, None, format!("sip:{number}@{at}"), at.to_string()))
        };
        let (owner, trunk, contact_uri, source) =
            configured(Among::Working).or_else(of_a_file).or_else(|| configured(Among::All))?;
        let target = PhoneTarget { contact_uri, transport: Transport::Udp, source, edge: owner };
        let caller = CallerNumber::new(call.shown.as_str());
        let invitation =
            Invitation { target, agent: call.agent, caller, called: call.shown, by: owner };
        let id = LegId { group: self.group, ordinal: self.queue.reserve_ordinals(1) };
        self.insert_leg(Leg {
            id,
            tenant: call.tenant,
            contact: call.contact,
            role: call.role,
            owner,
            epoch: LegEpoch(1),
            control: Control::Held,
            phase: LegPhase::Inviting,
            invitation: Some(Box::new(invitation)),
            records: Records::default(),
        });
        if let Some(trunk) = trunk {
            self.put_trunk_leg(TrunkLeg { leg: id, tenant: call.tenant, trunk, invite: None });
        }
        Some(id)
    }

    fn nearest_outbound_trunk(
        &self,
        agent_node: Option<Owner>,
        site: SiteId,
    ) -> Option<(Owner, SocketAddr)> {
        let agent_node = agent_node.filter(|owner| self.outbound_trunk(*owner).is_some());
        let owner = agent_node.or_else(|| {
            self.pick_node_that(site, |node| {
                self.outbound_trunk(Owner { node: node.id, epoch: node.epoch }).is_some()
            })
        })?;
        Some((owner, socket(self.outbound_trunk(owner)?)?))
    }

    /// The goal of a leg that calls a caller back.
    pub(crate) fn call_goal(&self, leg: &Leg) -> Option<Goal> {
        let contact = self.queue.contacts().get(&leg.contact)?;
        let ContactState::Calling { offer, .. } = contact.state else { return None };
        let agents_leg = self.index.leg_by_offer.get(&offer).and_then(|leg| self.legs.get(leg));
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
        if waited_for && self.queue.reached(leg.contact, events) {
            self.follow_early_hold(leg.contact);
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

    pub(crate) fn end_callers_legs(&mut self, contact: ContactId, cause: EndCause) {
        let legs = self.legs_of(contact).filter(|leg| leg.role == LegRole::Caller);
        let legs: Vec<LegId> = legs.map(|leg| leg.id).collect();
        legs.into_iter().for_each(|leg| self.end_leg(leg, cause));
    }

    /// The caller called in again, so our call to them is cancelled.
    pub(crate) fn stop_calling(&mut self, contact: ContactId) {
        let ours = |leg: &&Leg| leg.role == LegRole::Caller && leg.phase == LegPhase::Inviting;
        let legs: Vec<LegId> = self.legs_of(contact).filter(ours).map(|leg| leg.id).collect();
        legs.into_iter().for_each(|leg| self.end_leg(leg, EndCause::OfferWithdrawn));
    }
}

fn socket(at: &Endpoint) -> Option<SocketAddr> {
    let address: IpAddr = at.address.parse().ok()?;
    (at.port > 0).then_some(SocketAddr::new(address, at.port))
}
