//! Legs: admits calls, and applies their owners' reports.

use std::collections::BTreeMap;
use tandem_flow::trail::Personal;
use tandem_routing::{
    AgentPhone,
    command::{Command as QueueCommand, DeclineCause, Enqueue, Event},
    entity::{ContactState, Unreached},
    time::Millis,
};

use crate::{
    alone::{EndedOutsideLeg, Proof},
    calls::{
        leg::{
            Control, DialogRecord, DialogStage, EndCause, EndingFrom, Leg, LegPhase, LegRole, Owner,
        },
        passed::{Passed, check_passed},
        records::{Records, renew},
        trunk::{AdmitTrunkCall, TrunkLeg},
    },
    command::{AdmitCall, Answered, LegFact, Outcome, Rejection, Reply, Report, Ringing},
    ids::{ContactId, LegEpoch, LegId, OfferNumber, TenantId},
    limits::{DIALOG_TEXT_LEN_MAX, LEGS_MAX, ROUTE_SET_MAX},
    machine::Machine,
    visits::Visit,
};

impl Machine {
    pub(crate) fn admit_call(
        &mut self,
        proposer: Owner,
        call: &AdmitCall,
        attributes: &BTreeMap<String, Personal>,
        age: Millis,
        events: &mut Vec<Event>,
    ) -> Outcome {
        self.check_new_leg(call.leg, &call.dialog)?;
        self.check_staffed_alone(&call.called)?;
        let visit = self.visit_before_queue(call, attributes)?;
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
        let contact = self.legs().get(&call.leg).map_or(contact, |leg| leg.contact);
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
        if self.legs().contains(&leg) {
            return Err(Rejection::LegPhaseMustFit { leg });
        }
        if self.legs().len() >= LEGS_MAX {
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
        if inviting
            && (self.agent_joins_attempt(id, events) || self.agent_is_on_the_line(contact, events))
        {
            return Ok(Reply::Done);
        }
        let accept = QueueCommand::Accept { offer: answered.offer, contact };
        match self.queue.apply(self.group, &accept, events) {
            Ok(reply) => {
                self.update_leg(id, |leg| leg.phase = LegPhase::Active);
                self.begin_briefing(contact);
                // The agent's phone may hold the call already.
                self.follow_hold(contact);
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
        self.leg_failed_as(proposer, fact, fact.fact.into(), events)
    }

    /// The same, with the reason that counts if the leg has called a caller.
    pub(super) fn leg_failed_as(
        &mut self,
        proposer: Owner,
        fact: &LegFact<DeclineCause>,
        why: Unreached,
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
            LegRole::Caller => self.caller_not_reached(&leg, why, events),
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
            self.agent_declines_attempt(contact, cause, events);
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
        let &Leg { role, contact, control: before, .. } =
            self.legs().get(&fact.leg).expect("an owned leg exists");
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
                // A merge may have taken their agent meanwhile, and left them in line unconfirmed.
                self.queue.confirm(contact, events);
            }
            (LegRole::Caller, _) => self.queue.confirm(contact, events),
        }
        Ok(Reply::Done)
    }

    /// A silent agent's caller hears music until the phone is back or given up. A silent caller outlasts their agent's
    /// hang-up, and one who has not acknowledged our 200 waits unconfirmed.
    pub(crate) fn leg_silent(
        &mut self,
        proposer: Owner,
        fact: &LegFact<()>,
        events: &mut Vec<Event>,
    ) -> Outcome {
        let leg = self.owned(proposer, fact)?;
        if leg.is_unacknowledged() && leg.control == Control::Held {
            let (contact, since) = (leg.contact, self.queue.now());
            self.update_leg(fact.leg, |leg| leg.control = Control::Silent { since });
            self.queue.unconfirm(contact, events);
            return Ok(Reply::Done);
        }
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
        (&caller.phase, caller.control) == (&LegPhase::Active, Control::Held)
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

    /// Removes a leg, and charges its time if it went outside.
    pub(crate) fn remove_leg(&mut self, id: LegId) {
        let contact = self.legs().get(&id).map(|leg| leg.contact);
        let Some((contact, tenant)) = contact.zip(self.delete_leg(id)) else { return };
        self.forget_consulted_emergency(id);
        self.forget_registered_caller(id);
        if let Some((agent, lasted)) = self.release_outside_leg((tenant, id)) {
            self.charge_ended_leg(EndedOutsideLeg { contact, leg: id, tenant, agent, lasted });
            self.note_ended_outside_call(contact, id);
        }
    }

    pub(crate) fn admit_trunk_call(
        &mut self,
        proposer: Owner,
        admit: &AdmitTrunkCall,
        age: Millis,
        events: &mut Vec<Event>,
    ) -> Outcome {
        check_passed(&admit.passed)?;
        // A trunk that was removed a moment ago has no limit left.
        let trunk = admit.trunk.as_ref().and_then(|name| self.queue.trunk_named(name));
        if let Some(full) = trunk.filter(|trunk| !self.has_room(trunk)) {
            return Err(Rejection::TrunkMustHaveRoom(full.name.clone()));
        }
        let reply = self.admit_call(proposer, &admit.call, &BTreeMap::new(), age, events)?;
        let leg = self.legs().get(&admit.call.leg).expect("an admitted call has its leg");
        let tenant = leg.tenant;
        if !admit.passed.is_empty() {
            self.put_passed(Passed::of_invite(leg, admit.passed.clone()));
        }
        if let Some(trunk) = admit.trunk.clone() {
            self.put_trunk_leg(TrunkLeg { leg: admit.call.leg, tenant, trunk, invite: None });
        }
        Ok(reply)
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

    /// A caller goes on under another id, in every room.
    pub(crate) fn move_caller(&mut self, visit: &mut Visit, to: ContactId) {
        self.move_passed(visit.contact, to);
        self.pass_refusal_on(visit.contact, to);
        self.pass_contest_on(visit.contact, to);
        self.update_leg(visit.leg, |row| row.contact = to);
        visit.contact = to;
    }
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
