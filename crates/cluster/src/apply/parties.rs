//! What follows when a third party answers, or when a party leaves a conversation. Invariant S3 rests here: the caller
//! always has somebody who can hear them, or a place in line.

use tandem_routing::{AgentPhone, command::Event};

use crate::{
    calls::{
        conference::Company,
        conversation::{Party, Purpose, Return, Stage, ThirdParty},
        leg::{EndCause, EndingFrom, Leg, LegPhase, LegRole},
        records::renew,
    },
    command::{Answered, LegEnd, Outcome, Rejection, Reply},
    ids::{ContactId, OfferNumber},
    machine::Machine,
};

impl Machine {
    /// True for the leg of a colleague or outside party whose phone rings.
    pub(crate) fn rings_as_third(&self, leg: &Leg) -> bool {
        let party = self.third_of(leg.contact).map(|third| third.party);
        matches!(party, Some(Party::Ringing { leg: rings, .. }) if rings == leg.id)
    }

    /// A third party's phone was answered. The dialog is stored even if that is too late, so that it can be ended.
    pub(super) fn third_answered(
        &mut self,
        leg: &Leg,
        answered: &Answered,
        events: &mut Vec<Event>,
    ) -> Outcome {
        let phase = match leg.phase {
            LegPhase::Inviting => LegPhase::Active,
            LegPhase::Ending { from: EndingFrom::Inviting, cause } => {
                LegPhase::Ending { from: EndingFrom::Active, cause }
            }
            LegPhase::Active | LegPhase::Ending { .. } => {
                return Err(Rejection::LegPhaseMustFit { leg: leg.id });
            }
        };
        let third = if self.rings_as_third(leg) { self.third_of(leg.contact) } else { None };
        self.update_leg(leg.id, |row| {
            renew(&mut row.records, &answered.dialog);
            row.records.set_media(&answered.media);
            row.phase = phase;
        });
        if self.rings_for_flow(leg.contact, leg.id).is_some()
            || self.supervisors().contains(&(leg.contact, leg.id))
        {
            return Ok(Reply::Done);
        }
        let Some(third) = third else { return Ok(Reply::AnsweredTooLate) };
        self.queue.colleague_answered(leg.contact, events);
        match third.purpose {
            Purpose::Transfer => self.transfer_to_party(leg.contact, leg.id, events),
            Purpose::Consult | Purpose::ThreeWay => {
                self.set_stage(
                    leg.contact,
                    Stage::Third(ThirdParty { party: Party::Answered(leg.id), ..third }),
                );
            }
        }
        Ok(Reply::Done)
    }

    /// An agent has answered a contact. If that one waited for a consultation, they become the colleague.
    pub(super) fn colleague_found(
        &mut self,
        waited: ContactId,
        offer: OfferNumber,
        events: &mut Vec<Event>,
    ) {
        let Some(&contact) = self.index.consultations.get(&waited) else { return };
        let third = self.third_of(contact).expect("a consultation has its third party");
        let Some(&leg) = self.index.leg_by_offer.get(&offer) else { return };
        self.update_leg(leg, |row| row.contact = contact);
        self.set_stage(contact, Stage::Third(ThirdParty { party: Party::Answered(leg), ..third }));
        self.queue.take_colleague(waited, contact, events);
        self.note_consultation(contact);
    }

    /// A leg that the log had not ended is gone. True when that is settled here; false leaves it to the rules for a
    /// caller and one agent.
    pub(super) fn party_left(&mut self, leg: &Leg, how: LegEnd, events: &mut Vec<Event>) -> bool {
        let id = leg.contact;
        let Some(conversation) = self.conversations().get(&id) else { return false };
        if self.guests_of(id).contains(&leg.id) {
            self.guest_left(id, leg.id, leg.role.offer(), events);
            return true;
        }
        let third = match conversation.stage {
            Stage::Third(third) if leg.role != LegRole::Caller => third,
            // The caller may have collapsed, so the agent goes on with the rescuers.
            Stage::Third(ThirdParty {
                party: Party::Answered(rescuers),
                second_call: None,
                ..
            }) if self.consulted_emergencies().contains(&rescuers)
                && self.agents_leg(id).is_some() =>
            {
                self.update_leg(rescuers, |row| row.role = LegRole::Caller);
                self.set_stage(id, Stage::Talking);
                self.set_company_of_guests(id, Company::Caller);
                self.promote_guest(id);
                return true;
            }
            Stage::Returning(Return { step, .. }) => {
                return self.left_during_return(leg, how, step, events);
            }
            Stage::Outside(_) if leg.role != LegRole::Caller && !self.guests_of(id).is_empty() => {
                let next = self.take_latest_guest(id).expect("the call has a guest");
                self.set_stage(id, Stage::Outside(next));
                return true;
            }
            Stage::Outside(_) => {
                let cause = if how == LegEnd::PeerHungUp {
                    EndCause::PeerHungUp
                } else {
                    EndCause::PeerLost
                };
                self.end_legs(id, cause);
                self.close_conversation(id, events);
                return true;
            }
            // Some phones hang up when their transfer fails.
            Stage::Talking | Stage::Holding
                if how == LegEnd::HeardNobody && conversation.done.failed_cseq > 0 =>
            {
                self.requeue(id, AgentPhone::LeftForTransfer, events);
                return true;
            }
            // The caller has not talked with anybody yet.
            Stage::Briefing { .. }
                if leg.role != LegRole::Caller
                    && how == LegEnd::PeerHungUp
                    && self.agents_leg(id).is_none() =>
            {
                self.requeue(id, AgentPhone::Answers, events);
                return true;
            }
            Stage::Briefing { .. } => {
                if self.agents_leg(id).is_none() {
                    self.set_stage(id, Stage::Talking);
                }
                return false;
            }
            Stage::Talking | Stage::Holding | Stage::Third(_) => return false,
        };
        if third.party.leg() == Some(leg.id) {
            self.third_failed(id, events);
        } else if third.second_call == Some(leg.id) {
            self.second_call_ended(id, ThirdParty { second_call: None, ..third }, how, events);
        } else {
            return self.agent_left(id, third, how, events);
        }
        true
    }

    fn second_call_ended(
        &mut self,
        id: ContactId,
        third: ThirdParty,
        how: LegEnd,
        events: &mut Vec<Event>,
    ) {
        match (third.purpose, third.party) {
            (Purpose::Consult, _) => self.dismiss_third(id, EndCause::PeerHungUp, events),
            (Purpose::ThreeWay, Party::Answered(party)) if how == LegEnd::PeerHungUp => {
                self.transfer_to_party(id, party, events);
            }
            (Purpose::ThreeWay | Purpose::Transfer, _) => self.set_stage(id, Stage::Third(third)),
        }
    }

    /// An agent who hangs up completes the transfer. One who is cut off does not: the caller must not end up with
    /// somebody who was only asked for advice.
    fn agent_left(
        &mut self,
        id: ContactId,
        third: ThirdParty,
        how: LegEnd,
        events: &mut Vec<Event>,
    ) -> bool {
        let has_colleague = self.queue.colleagues_of(id).next().is_some();
        if self.joined_third(id).is_some()
            && !has_colleague
            && self.leave_caller_to_supervisor(id, events)
        {
            return true;
        }
        let hung_up = matches!(how, LegEnd::PeerHungUp | LegEnd::HeardNobody);
        let completes = match third.purpose {
            Purpose::Transfer => return true,
            // A phone with two calls shows the caller as one of them, and the agent has ended that one.
            Purpose::Consult => hung_up && third.second_call.is_none(),
            Purpose::ThreeWay => hung_up || has_colleague,
        };
        let would_part_guests =
            matches!(third.party, Party::Queued(_)) && !self.guests_of(id).is_empty();
        if !completes || would_part_guests {
            self.end_third(id, EndCause::PeerLost, events);
            return self
                .promote_guest(id)
                .is_some_and(|next| self.agent_left(id, next, how, events));
        }
        if self.complete(id, third, events).is_err() {
            self.requeue(id, AgentPhone::LeftForTransfer, events);
        }
        true
    }

    /// The third party was not reached, or has left. The caller returns to the agent.
    pub(crate) fn third_failed(&mut self, id: ContactId, events: &mut Vec<Event>) {
        if self.third_of(id).is_some() {
            self.dismiss_third(id, EndCause::NotAnswered, events);
        }
    }

    /// Returns the caller to the agent. If that one has hung up, guests keep the caller, or else the agent's phone rings again.
    pub(super) fn dismiss_third(
        &mut self,
        id: ContactId,
        cause: EndCause,
        events: &mut Vec<Event>,
    ) {
        self.end_third(id, cause, events);
        let guest = self.promote_guest(id).and_then(|third| third.party.leg());
        if self.agents_leg(id).is_none() {
            match guest {
                Some(guest) => self.transfer_to_party(id, guest, events),
                None => self.requeue(id, AgentPhone::LeftForTransfer, events),
            }
        }
    }

    fn end_third(&mut self, id: ContactId, cause: EndCause, events: &mut Vec<Event>) {
        let third = self.third_of(id);
        self.set_stage(id, Stage::Talking);
        let Some(third) = third else { return };
        self.update_conversation(id, |row| row.done.failed_cseq = row.done.cseq);
        for leg in third.party.leg().into_iter().chain(third.second_call) {
            self.end_leg(leg, cause);
        }
        self.leave_line(third, events);
        self.queue.dismiss_colleague(id, events);
    }

    /// A contact has ended, which may have been a conversation's or have waited for a consultation.
    pub(super) fn conversation_ended(&mut self, id: ContactId, events: &mut Vec<Event>) {
        match self.index.consultations.get(&id) {
            Some(&served) => self.third_failed(served, events),
            None => self.close_conversation(id, events),
        }
    }
}
