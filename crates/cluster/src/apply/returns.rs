//! Returns a caller to their carrier, which connects them to an outside number itself: by REFER once the call is
//! answered, and by 302 before.
//!
//! The contact lives until the owner of the caller's leg reports success, so every failure leaves the caller with their
//! agent or in line (S3).

use tandem_routing::{
    AgentPhone,
    command::Event,
    entity::{Contact, ContactState, EndReason},
    limits::OFFER_BACKSTOP_MS,
    name::{CallerNumber, Name},
    settings::{CallCause, OutsideCallRequest},
    time::Millis,
    trunk::ReturnsBy,
};

use crate::{
    calls::{
        conversation::{Refusal, Return, ReturnNews, ReturnReport, ReturnStep, Stage},
        leg::{EndCause, Leg, LegRole, Owner},
    },
    command::{LegEnd, LegFact, Outcome, Reply},
    ids::ContactId,
    limits::RETURN_ACCEPTED_WITHIN_MS,
    machine::Machine,
};

impl Machine {
    pub(crate) fn return_of(&self, contact: ContactId) -> Option<&Return> {
        match &self.conversations().get(&contact)?.stage {
            Stage::Returning(it) => Some(it),
            _ => None,
        }
    }

    /// True when the carrier of this contact's caller takes a REFER now.
    pub(super) fn may_refer(&self, contact: ContactId) -> bool {
        self.callers_leg(contact).is_some_and(|leg| {
            matches!(self.returns_by(leg), ReturnsBy::Refer | ReturnsBy::Both)
                && !leg.is_unanswered_caller()
        })
    }

    fn returns_by(&self, leg: &Leg) -> ReturnsBy {
        let trunk =
            self.trunk_legs().get(&leg.id).and_then(|row| self.queue.trunk_named(&row.trunk));
        trunk.map_or(ReturnsBy::Never, |trunk| trunk.returns_by)
    }

    /// Sends a caller who waits unanswered to an outside number.
    pub(super) fn redirect(&mut self, id: ContactId, number: &CallerNumber) -> Result<(), Refusal> {
        let (Some(contact), Some(leg)) = (self.queue.contacts().get(&id), self.callers_leg(id))
        else {
            return Err(Refusal::NoConversation);
        };
        let own =
            number.expose().parse().ok().and_then(|number: Name| self.queue.numbers().get(&number));
        if !matches!(self.returns_by(leg), ReturnsBy::Redirect | ReturnsBy::Both)
            || !leg.is_unanswered_caller()
            || own.is_some_and(|own| own.tenant == contact.tenant)
        {
            return Err(Refusal::NoRedirect);
        }
        let exit = OutsideCallRequest {
            cause: CallCause::Transfer,
            tenant: contact.tenant,
            queue: Some(contact.queue),
            agent: None,
        };
        self.check_exit(exit, number)?;
        if self.has_outside_limits(exit) {
            return Err(Refusal::NoRedirect);
        }
        self.begin_return(id, number.clone(), ReturnStep::Redirect);
        Ok(())
    }

    pub(super) fn begin_return(&mut self, id: ContactId, number: CallerNumber, step: ReturnStep) {
        let attempt = self.queue.counters().ordinal;
        let until = self.now() + Millis(RETURN_ACCEPTED_WITHIN_MS);
        self.set_stage(id, Stage::Returning(Return { attempt, number, step, until }));
    }

    pub(crate) fn leg_returns(
        &mut self,
        proposer: Owner,
        fact: &LegFact<ReturnReport>,
        events: &mut Vec<Event>,
    ) -> Outcome {
        let id = self.owned(proposer, fact)?.contact;
        if self.callers_leg(id).is_none_or(|leg| leg.id != fact.leg) {
            return Ok(Reply::Done);
        }
        let current =
            self.return_of(id).filter(|current| current.attempt == fact.fact.attempt).cloned();
        match (fact.fact.news, current) {
            // Also after the log has given up: the caller is with somebody else now.
            (ReturnNews::Succeeded, _) => self.returned(id, events),
            (ReturnNews::Accepted, Some(it @ Return { step: ReturnStep::Refer, .. })) => {
                let until = self.now() + self.outside_ring_time(id) + Millis(OFFER_BACKSTOP_MS);
                let step = ReturnStep::Accepted;
                self.set_stage(id, Stage::Returning(Return { step, until, ..it }));
            }
            (ReturnNews::Refused, Some(Return { step: ReturnStep::Refer, number, .. })) => {
                if self.transfer_through_us(id, number, events).is_err() {
                    self.return_failed(id, events);
                }
            }
            (ReturnNews::Failed, Some(_)) => self.return_failed(id, events),
            (ReturnNews::Accepted | ReturnNews::Refused | ReturnNews::Failed, _) => {}
        }
        Ok(Reply::Done)
    }

    fn outside_ring_time(&self, id: ContactId) -> Millis {
        let queue = self
            .queue
            .contacts()
            .get(&id)
            .and_then(|contact| self.queue.queues().get(&contact.queue));
        queue.map_or(Millis(0), |queue| queue.rules.callback.ring)
    }

    fn returned(&mut self, id: ContactId, events: &mut Vec<Event>) {
        if self.queue.contacts().contains(&id) {
            self.end_legs(id, EndCause::Transferred);
            self.end_contact(id, EndReason::Transferred, events);
        }
    }

    /// The caller stays with us. Nobody is called instead, because the carrier may have rung that number already.
    pub(crate) fn return_failed(&mut self, id: ContactId, events: &mut Vec<Event>) {
        let talks = |row: &Contact| matches!(row.state, ContactState::Connected { .. });
        if !self.queue.contacts().get(&id).is_some_and(talks) {
            return self.close_conversation(id, events);
        }
        self.update_conversation(id, |row| row.done.failed_cseq = row.done.cseq);
        self.set_stage(id, Stage::Talking);
        if self.agents_leg(id).is_none() {
            self.requeue(id, AgentPhone::LeftForTransfer, events);
        }
    }

    /// Like `party_left`. The agent need not wait for the result, and many carriers hang up instead of reporting it.
    pub(super) fn left_during_return(
        &mut self,
        leg: &Leg,
        how: LegEnd,
        step: ReturnStep,
        events: &mut Vec<Event>,
    ) -> bool {
        if leg.role != LegRole::Caller {
            return step != ReturnStep::Redirect;
        }
        let is_taken =
            step == ReturnStep::Accepted && matches!(how, LegEnd::PeerHungUp | LegEnd::PeerGone);
        if is_taken {
            self.returned(leg.contact, events);
        }
        is_taken
    }
}
