//! Finds, adds, changes and removes legs, and keeps their indexes true.

use tandem_routing::{
    AgentPhone, CallerLeg,
    command::{Command as QueueCommand, Event},
    entity::{Agent, ContactState, EndReason},
    name::{CallerNumber, Name},
    table::Table,
};

use super::{
    leg::{Control, EndCause, EndingFrom, Invitation, Leg, LegPhase, LegRole, Owner},
    records::Records,
};
use crate::{
    command::{LegFact, Rejection},
    ids::{ContactId, LegEpoch, LegId, OfferNumber, TenantId},
    machine::Machine,
};

impl Machine {
    /// All live legs.
    #[must_use]
    pub fn legs(&self) -> &Table<Leg> {
        &self.legs
    }

    /// Legs that this owner has, in id order.
    pub fn legs_owned_by(&self, owner: crate::calls::leg::Owner) -> impl Iterator<Item = &Leg> {
        let ids = self.index.legs_by_owner.get(&owner);
        ids.into_iter().flatten().filter_map(|(_, id)| self.legs.get(id))
    }

    /// Legs of this contact, in id order.
    pub fn legs_of(&self, contact: crate::ids::ContactId) -> impl Iterator<Item = &Leg> {
        self.index.legs_of(contact).filter_map(|id| self.legs.get(&id))
    }

    /// The leg of a contact's caller. Skips a leg that is ending, because the caller may have called again.
    pub(crate) fn callers_leg(&self, contact: ContactId) -> Option<&Leg> {
        self.legs_of(contact).find(|leg| {
            leg.role == LegRole::Caller && !matches!(leg.phase, LegPhase::Ending { .. })
        })
    }

    /// The established leg of the agent who has a contact.
    pub(crate) fn agents_leg(&self, contact: ContactId) -> Option<&Leg> {
        let ContactState::Connected { offer, .. } = self.queue.contacts().get(&contact)?.state
        else {
            return None;
        };
        let leg = self.legs.get(self.index.leg_by_offer.get(&offer)?)?;
        (leg.phase == LegPhase::Active).then_some(leg)
    }

    pub(crate) fn caller_leg(&self, contact: ContactId) -> CallerLeg {
        let held = self
            .callers_leg(contact)
            .is_some_and(|leg| leg.control == Control::Held && self.is_current_epoch(leg.owner));
        if held { CallerLeg::Held } else { CallerLeg::InDoubt }
    }

    /// The offer that the agent accepted, while the contact's caller is being called back.
    pub(crate) fn being_called_for(&self, contact: ContactId) -> Option<OfferNumber> {
        match self.queue.contacts().get(&contact)?.state {
            ContactState::Calling { offer, .. } => Some(offer),
            _ => None,
        }
    }

    pub(crate) fn owned<T>(&self, proposer: Owner, fact: &LegFact<T>) -> Result<&Leg, Rejection> {
        self.legs
            .get(&fact.leg)
            .filter(|leg| leg.owner == proposer && leg.epoch == fact.epoch)
            .ok_or(Rejection::LegMustBeOwned { leg: fact.leg, epoch: fact.epoch })
    }

    /// The invitation of an agent's phone; `None` when no node can reach one.
    pub(crate) fn invitation(
        &self,
        agent: &Agent,
        caller: CallerNumber,
        called: Name,
    ) -> Option<Invitation> {
        let target = self.phone_of(agent.id)?;
        let by = self.edge_of(&target).or_else(|| self.pick_node(agent.site))?;
        Some(Invitation { target, agent: agent.name.clone(), caller, called, by })
    }

    pub(crate) fn ring_agent(
        &mut self,
        tenant: TenantId,
        contact: ContactId,
        role: LegRole,
        invitation: Invitation,
    ) -> LegId {
        let id = LegId { group: self.group, ordinal: self.queue.reserve_ordinals(1) };
        self.insert_leg(Leg {
            id,
            tenant,
            contact,
            role,
            owner: invitation.by,
            epoch: LegEpoch(1),
            control: Control::Held,
            phase: LegPhase::Inviting,
            invitation: Some(Box::new(invitation)),
            records: Records::default(),
        });
        id
    }

    /// Tells the owners to end all legs of a contact.
    pub(crate) fn end_legs(&mut self, contact: ContactId, cause: EndCause) {
        let legs: Vec<LegId> = self.legs_of(contact).map(|leg| leg.id).collect();
        legs.into_iter().for_each(|leg| self.end_leg(leg, cause));
    }

    pub(crate) fn end_agent_legs(&mut self, contact: ContactId, cause: EndCause) {
        let legs: Vec<LegId> = self
            .legs_of(contact)
            .filter(|leg| leg.role != LegRole::Caller)
            .map(|leg| leg.id)
            .collect();
        legs.into_iter().for_each(|leg| self.end_leg(leg, cause));
    }

    pub(crate) fn end_callers_legs(&mut self, contact: ContactId, cause: EndCause) {
        let legs = self.legs_of(contact).filter(|leg| leg.role == LegRole::Caller);
        let legs: Vec<LegId> = legs.map(|leg| leg.id).collect();
        legs.into_iter().for_each(|leg| self.end_leg(leg, cause));
    }

    /// Tells the owner to end a leg, unless it is ending already, or a campaign must keep it for now.
    pub(crate) fn end_leg(&mut self, id: LegId, cause: EndCause) {
        if self.is_kept_by_attempt(id) {
            return;
        }
        self.update_leg(id, |leg| {
            let from = match leg.phase {
                LegPhase::Inviting => EndingFrom::Inviting,
                LegPhase::Active => EndingFrom::Active,
                LegPhase::Ending { .. } => return,
            };
            leg.phase = LegPhase::Ending { from, cause };
        });
    }

    pub(crate) fn end_contact(
        &mut self,
        contact: ContactId,
        reason: EndReason,
        events: &mut Vec<Event>,
    ) {
        let end = QueueCommand::End { contact, reason };
        if let Err(rejection) = self.queue.apply(self.group, &end, events) {
            debug_assert!(false, "a live contact can be ended: {rejection}");
        }
    }

    pub(crate) fn requeue(
        &mut self,
        contact: ContactId,
        phone: AgentPhone,
        events: &mut Vec<Event>,
    ) {
        let caller = self.caller_leg(contact);
        self.queue.requeue(contact, caller, phone, events);
    }

    pub(crate) fn insert_leg(&mut self, leg: Leg) {
        self.index.add_leg(&leg);
        self.legs.insert(leg);
    }

    pub(crate) fn update_leg(&mut self, id: LegId, change: impl FnOnce(&mut Leg)) {
        if let Some(before) = self.legs.get(&id) {
            self.index.remove_leg(before);
        }
        self.legs.update(&id, change);
        if let Some(after) = self.legs.get(&id) {
            self.index.add_leg(after);
        }
    }

    /// Removes this room's rows of a leg. Returns its tenant, if there was such a leg.
    pub(crate) fn delete_leg(&mut self, id: LegId) -> Option<TenantId> {
        if let Some(row) = self.trunk_legs.remove(&id) {
            self.index.remove_trunk_leg(row);
        }
        self.leg_streams.remove(&id);
        let leg = self.legs.remove(&id)?;
        self.index.remove_leg(leg);
        let (contact, tenant) = (leg.contact, leg.tenant);
        self.forget_passed(contact, id);
        Some(tenant)
    }
}
