//! Legs: admits calls, applies their owners' reports, and updates legs after events in the queue.

use tandem_routing::{
    AgentPhone,
    command::{Command as QueueCommand, DeclineCause, Enqueue, Event, OfferEnd},
    entity::{Agent, Channel, Contact, ContactState, DeviceState, EndReason, Unreached},
    name::{CallerNumber, Name},
    time::Millis,
    versions::UNBRIDGED_SINCE,
};

use crate::{
    alone::Proof,
    calls::{
        conversation::Stage,
        leg::{
            Control, DialogRecord, DialogStage, EndCause, EndingFrom, Invitation, Leg, LegPhase,
            LegRole, Owner,
        },
        records::Records,
    },
    command::{AdmitCall, Answered, LegFact, Outcome, Rejection, Reply, Report, Ringing},
    history::EndedContact,
    ids::{AgentId, ContactId, LegEpoch, LegId, OfferNumber, TenantId},
    limits::{DIALOG_TEXT_LEN_MAX, LEGS_MAX, ROUTE_SET_MAX},
    machine::Machine,
};

impl Machine {
    pub(crate) fn admit_call(
        &mut self,
        proposer: Owner,
        call: &AdmitCall,
        age: Millis,
        events: &mut Vec<Event>,
    ) -> Outcome {
        self.check_new_leg(call.leg, &call.dialog)?;
        self.check_staffed_alone(&call.called)?;
        let visit = self.visit_before_queue(call)?;
        if visit.is_none() {
            self.check_recordable(&call.called, None)?;
        }
        let (tenant, contact) = match &visit {
            Some(visit) => (visit.tenant, visit.contact),
            None => self.enqueue_call(call, age, events)?,
        };
        self.insert_leg(Leg {
            id: call.leg,
            tenant,
            contact,
            role: LegRole::Caller,
            owner: proposer,
            epoch: LegEpoch(1),
            control: Control::Held,
            phase: LegPhase::Active,
            invitation: None,
            records: Records::new(Some(&call.dialog), Some(&call.media)),
        });
        if let Some(visit) = visit {
            self.begin_visit(visit, events);
        }
        let contact = self.legs.get(&call.leg).map_or(contact, |leg| leg.contact);
        if self.is_answered_by_agent(&call.called) {
            let early = DialogRecord { stage: DialogStage::Early, ..call.dialog.clone() };
            self.update_leg(call.leg, |leg| leg.records.set_dialog(&early));
            return Ok(Reply::CallWaitsUnanswered { contact });
        }
        Ok(Reply::CallAdmitted { contact })
    }

    fn enqueue_call(
        &mut self,
        call: &AdmitCall,
        age: Millis,
        events: &mut Vec<Event>,
    ) -> Result<(TenantId, ContactId), Rejection> {
        let enqueue = QueueCommand::Enqueue(Enqueue {
            called: call.called.clone(),
            caller: call.caller.clone(),
            ingress: call.ingress.clone(),
            waited: age,
        });
        let taken = self.queue.apply(self.group, &enqueue, events);
        let reply = taken.map_err(|rejection| {
            self.queue.count_refused(&call.called, &rejection);
            Rejection::Queue(rejection)
        })?;
        let tandem_routing::command::Reply::Enqueued { contact, .. } = reply else {
            return Err(Rejection::Malformed("the queue's reply".into()));
        };
        let tenant = self.queue.contacts().get(&contact).map(|row| row.tenant);
        Ok((tenant.unwrap_or_default(), contact))
    }

    /// Checks the leg of a call that came in.
    pub(super) fn check_new_leg(&self, leg: LegId, dialog: &DialogRecord) -> Result<(), Rejection> {
        check_dialog(dialog)?;
        // A call that came during a merge has an id of its site's lane.
        let is_reserved =
            leg.ordinal <= self.queue.counters().ordinal || self.is_of_a_lane(leg.ordinal);
        if leg.group != self.group || !is_reserved {
            return Err(Rejection::Malformed("the leg's id was never reserved".into()));
        }
        if self.legs.contains(&leg) {
            return Err(Rejection::LegPhaseMustFit { leg });
        }
        if self.legs.len() >= LEGS_MAX {
            return Err(Rejection::LimitReached { what: "legs".into(), limit: LEGS_MAX as u64 });
        }
        Ok(())
    }

    pub(crate) fn leg_ringing(&mut self, proposer: Owner, fact: &LegFact<Ringing>) -> Outcome {
        check_dialog(&fact.fact.dialog)?;
        // A late report must not turn an answered dialog back into an early one.
        match self.owned(proposer, fact)?.phase {
            LegPhase::Inviting | LegPhase::Ending { from: EndingFrom::Inviting, .. } => {}
            LegPhase::Active | LegPhase::Ending { .. } => {
                return Err(Rejection::LegPhaseMustFit { leg: fact.leg });
            }
        }
        self.update_leg(fact.leg, |leg| renew(&mut leg.records, &fact.fact.dialog));
        Ok(Reply::Done)
    }

    /// The agent's phone answered. Only a committed accept of the current offer connects (R4). The dialog is
    /// stored either way, so that it can be ended.
    pub(crate) fn leg_answered(
        &mut self,
        proposer: Owner,
        fact: &LegFact<Box<Answered>>,
        events: &mut Vec<Event>,
    ) -> Outcome {
        let answered = &fact.fact;
        check_dialog(&answered.dialog)?;
        self.outside_leg_answered((self.owned(proposer, fact)?.tenant, fact.leg));
        let leg = self.owned(proposer, fact)?;
        if leg.role == LegRole::Caller {
            let leg = leg.clone();
            return self.caller_answered(&leg, answered, events);
        }
        if matches!(leg.role, LegRole::Outside | LegRole::Supervisor { .. })
            || self.rings_as_third(leg)
        {
            let leg = leg.clone();
            return self.third_answered(&leg, answered, events);
        }
        let (id, contact, phase) = (leg.id, leg.contact, leg.phase.clone());
        // R4: a phone can accept only the offer that it rang for.
        if !matches!(leg.role, LegRole::Agent { offer, .. } if offer == answered.offer) {
            return Err(Rejection::LegPhaseMustFit { leg: id });
        }
        let inviting = match phase {
            LegPhase::Inviting => true,
            LegPhase::Ending { from: EndingFrom::Inviting, .. } => false,
            LegPhase::Active | LegPhase::Ending { .. } => {
                return Err(Rejection::LegPhaseMustFit { leg: id });
            }
        };
        self.update_leg(id, |leg| {
            renew(&mut leg.records, &answered.dialog);
            leg.records.set_media(&answered.media);
            leg.phase = match leg.phase {
                LegPhase::Ending { cause, .. } => {
                    LegPhase::Ending { from: EndingFrom::Active, cause }
                }
                _ => LegPhase::Active,
            };
        });
        if inviting && self.agent_is_on_the_line(contact, events) {
            return Ok(Reply::Done);
        }
        let accept = QueueCommand::Accept { offer: answered.offer, contact };
        match self.queue.apply(self.group, &accept, events) {
            Ok(reply) => {
                self.update_leg(id, |leg| leg.phase = LegPhase::Active);
                self.follow_early_hold(contact);
                Ok(Reply::Queue(reply))
            }
            Err(_) => {
                let cause = EndCause::OfferWithdrawn;
                if inviting {
                    self.end_leg(id, cause);
                }
                Ok(Reply::AnsweredTooLate)
            }
        }
    }

    pub(crate) fn leg_failed(
        &mut self,
        proposer: Owner,
        fact: &LegFact<DeclineCause>,
        events: &mut Vec<Event>,
    ) -> Outcome {
        let leg = self.owned(proposer, fact)?;
        let unanswered = matches!(
            leg.phase,
            LegPhase::Inviting | LegPhase::Ending { from: EndingFrom::Inviting, .. }
        );
        if !unanswered {
            return Err(Rejection::LegPhaseMustFit { leg: fact.leg });
        }
        let leg = leg.clone();
        self.remove_leg(fact.leg);
        match leg.role {
            _ if self.rings_as_third(&leg) => self.third_failed(leg.contact, events),
            LegRole::Agent { offer, .. } => self.decline(offer, leg.contact, fact.fact, events),
            LegRole::Caller => self.caller_not_reached(&leg, fact.fact.into(), events),
            LegRole::Outside | LegRole::SecondCall { .. } | LegRole::Supervisor { .. } => {}
        }
        Ok(Reply::Done)
    }

    /// Declines an offer if it is still current.
    pub(super) fn decline(
        &mut self,
        offer: OfferNumber,
        contact: ContactId,
        cause: DeclineCause,
        events: &mut Vec<Event>,
    ) {
        if self.being_called_for(contact) == Some(offer) {
            // The agent has not taken the call that their click has made.
            self.queue.unreached(contact, Unreached::AgentGone, events);
        } else if self.queue.offers().contains(&offer) {
            let decline = QueueCommand::Decline { offer, contact, cause };
            if let Err(rejection) = self.queue.apply(self.group, &decline, events) {
                debug_assert!(false, "a standing offer is declined: {rejection}");
            }
        }
    }

    pub(crate) fn leg_report(&mut self, proposer: Owner, fact: &LegFact<Box<Report>>) -> Outcome {
        self.take_report(proposer, fact)?;
        Ok(Reply::Done)
    }

    pub(crate) fn leg_confirmed(
        &mut self,
        proposer: Owner,
        fact: &LegFact<Box<Report>>,
        events: &mut Vec<Event>,
    ) -> Outcome {
        self.take_report(proposer, fact)?;
        let Some((role, contact, before)) =
            self.legs.get(&fact.leg).map(|leg| (leg.role, leg.contact, leg.control))
        else {
            return Ok(Reply::Done);
        };
        if role == LegRole::Caller && self.caller_is_heard(contact, events) == Proof::IsClaimed {
            return Ok(Reply::Done);
        }
        self.update_leg(fact.leg, |leg| leg.control = Control::Held);
        match (role, before) {
            (
                LegRole::Agent { .. }
                | LegRole::Outside
                | LegRole::SecondCall { .. }
                | LegRole::Supervisor { .. },
                _,
            ) => {}
            (LegRole::Caller, Control::Deserted { .. }) => {
                self.requeue(contact, AgentPhone::Answers, events);
            }
            (LegRole::Caller, _) => self.queue.confirm(contact, events),
        }
        Ok(Reply::Done)
    }

    /// A silent agent's caller hears music until the phone is back or given up. A silent caller outlasts their agent's
    /// hang-up.
    pub(crate) fn leg_silent(
        &mut self,
        proposer: Owner,
        fact: &LegFact<()>,
        events: &mut Vec<Event>,
    ) -> Outcome {
        let leg = self.owned(proposer, fact)?;
        if leg.role == LegRole::Caller && !self.may_be_unbridged(leg) {
            self.doubt_again(fact.leg, events);
            return Ok(Reply::Done);
        }
        if !matches!(
            (leg.role, &leg.phase),
            (LegRole::Agent { .. } | LegRole::Caller, LegPhase::Active)
        ) {
            return Err(Rejection::LegPhaseMustFit { leg: leg.id });
        }
        let since = self.queue.now();
        self.update_leg(fact.leg, |leg| leg.control = Control::Silent { since });
        Ok(Reply::Done)
    }

    /// False for a report that is out of date, and for a caller whose silence means that another side has them.
    fn may_be_unbridged(&self, caller: &Leg) -> bool {
        let contact = self.queue.contacts().get(&caller.contact);
        self.header().machine_version >= UNBRIDGED_SINCE
            && (&caller.phase, caller.control) == (&LegPhase::Active, Control::Held)
            && self.contested(caller).is_none()
            && contact.is_some_and(|row| matches!(row.state, ContactState::Connected { .. }))
    }

    fn take_report(
        &mut self,
        proposer: Owner,
        fact: &LegFact<Box<Report>>,
    ) -> Result<(), Rejection> {
        if let Some(dialog) = &fact.fact.dialog {
            check_dialog(dialog)?;
        }
        let contact = self.owned(proposer, fact)?.contact;
        let report = &fact.fact;
        self.update_leg(fact.leg, |leg| {
            if let Some(dialog) = &report.dialog {
                renew(&mut leg.records, dialog);
            }
            if let Some(media) = &report.media {
                leg.records.set_media(media);
            }
        });
        if report.media.is_some() && self.agents_leg(contact).is_some_and(|leg| leg.id == fact.leg)
        {
            self.follow_hold(contact);
        }
        Ok(())
    }

    // --- what follows from the queue's events ------------------------------------------------------

    /// Updates the legs for the queue's events from `from` on. This runs inside the same command, so an offer
    /// and its leg appear in one entry. Each event is composed once, and its effect on legs is repeatable.
    pub(crate) fn compose(&mut self, from: usize, events: &mut Vec<Event>) {
        let mut next = from;
        while let Some(event) = events.get(next).cloned() {
            next += 1;
            match event {
                Event::OfferMade { offer, contact, agent } => {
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
                    self.colleague_found(contact, offer, events);
                }
                Event::ColleagueReleased(contact) => self.third_failed(contact, events),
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
        let (Some(row), Some(call)) =
            (self.queue.agents().get(&agent), self.queue.contacts().get(&contact))
        else {
            return;
        };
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
        if self.legs.get(&leg).is_some_and(|leg| leg.phase == LegPhase::Inviting) {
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
        let stage = self.conversations.get(&contact.id).map(|row| &row.stage);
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

    pub(crate) fn end_agent_legs(&mut self, contact: ContactId, cause: EndCause) {
        let legs: Vec<LegId> = self
            .legs_of(contact)
            .filter(|leg| leg.role != LegRole::Caller)
            .map(|leg| leg.id)
            .collect();
        legs.into_iter().for_each(|leg| self.end_leg(leg, cause));
    }

    /// Tells the owner to end a leg, unless it is ending already.
    pub(crate) fn end_leg(&mut self, id: LegId, cause: EndCause) {
        self.update_leg(id, |leg| {
            let from = match leg.phase {
                LegPhase::Inviting => EndingFrom::Inviting,
                LegPhase::Active => EndingFrom::Active,
                LegPhase::Ending { .. } => return,
            };
            leg.phase = LegPhase::Ending { from, cause };
        });
    }

    // --- rows with their indexes ---------------------------------------------------------------------

    pub(crate) fn owned<T>(&self, proposer: Owner, fact: &LegFact<T>) -> Result<&Leg, Rejection> {
        self.legs
            .get(&fact.leg)
            .filter(|leg| leg.owner == proposer && leg.epoch == fact.epoch)
            .ok_or(Rejection::LegMustBeOwned { leg: fact.leg, epoch: fact.epoch })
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

    pub(crate) fn remove_leg(&mut self, id: LegId) {
        if let Some(leg) = self.legs.remove(&id) {
            self.index.remove_leg(leg);
            let (contact, tenant) = (leg.contact, leg.tenant);
            self.forget_passed(contact, id);
            self.release_outside_leg((tenant, id));
        }
        if let Some(row) = self.trunk_legs.remove(&id) {
            self.index.remove_trunk_leg(row);
        }
    }
}

/// Stores a reported dialog. Reservations never shrink, because a delayed report can arrive after a newer
/// one.
pub(crate) fn renew(known: &mut Records, told: &DialogRecord) {
    let mut now = told.clone();
    if let Some(before) = known.dialog() {
        now.local_cseq_reserved = now.local_cseq_reserved.max(before.local_cseq_reserved);
        now.sdp_version_reserved = now.sdp_version_reserved.max(before.sdp_version_reserved);
        // RFC 3261 section 12.2.2: within one dialog the peer's numbers only rise.
        if (&now.call_id, &now.remote_tag) == (&before.call_id, &before.remote_tag) {
            now.remote_cseq = now.remote_cseq.max(before.remote_cseq);
        }
    }
    known.set_dialog(&now);
}

fn check_dialog(dialog: &DialogRecord) -> Result<(), Rejection> {
    let texts = [
        &dialog.call_id,
        &dialog.local_uri,
        &dialog.local_tag,
        &dialog.remote_uri,
        &dialog.remote_tag,
        &dialog.remote_target,
        &dialog.peer_address,
        &dialog.sdp_origin.username,
        &dialog.sdp_origin.address,
    ];
    let long = texts.into_iter().chain(&dialog.route_set).any(|t| t.len() > DIALOG_TEXT_LEN_MAX);
    if long || dialog.route_set.len() > ROUTE_SET_MAX {
        let what = "the dialog's URIs, tags or routes are over the limits (docs/limits.md)";
        return Err(Rejection::Malformed(what.into()));
    }
    Ok(())
}
