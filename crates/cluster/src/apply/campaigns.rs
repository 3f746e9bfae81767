//! The steps of a campaign's call that concern several rooms.

use tandem_routing::{
    command::{DeclineCause, Event},
    entity::Unreached,
    name::CallerNumber,
};

use crate::{
    alone::Past,
    calls::leg::{Leg, Owner},
    command::{LegFact, Outcome, Reply},
    ids::{ContactId, LegId, TenantId},
    machine::Machine,
};

fn called_by(leg: &Leg) -> (TenantId, Option<CallerNumber>) {
    (leg.tenant, leg.invited_number().map(CallerNumber::new))
}

impl Machine {
    /// Lets a lead's call go on under a new id, because its contact ends.
    pub(crate) fn move_to_new_id(&mut self, leg: LegId, from: ContactId) -> ContactId {
        let to = ContactId { group: self.group, ordinal: self.queue.reserve_ordinals(1) };
        self.move_passed(from, to);
        self.pass_contest_on(from, to);
        self.update_leg(leg, |row| row.contact = to);
        to
    }

    pub(crate) fn opt_out_of_leg(&mut self, leg: LegId, events: &mut Vec<Event>) {
        if let Some(row) = self.attempt_of_leg(leg).cloned() {
            self.opt_out_of_attempt(row, events);
        }
    }

    /// A person has marked our call as unwanted, whether a campaign, a callback or an agent has made it.
    pub(crate) fn call_is_unwanted(
        &mut self,
        proposer: Owner,
        fact: &LegFact<()>,
        events: &mut Vec<Event>,
    ) -> Outcome {
        let called = called_by(self.owned(proposer, fact)?);
        let refused = LegFact { leg: fact.leg, epoch: fact.epoch, fact: DeclineCause::Refused };
        let reply = self.leg_failed(proposer, &refused, events)?;
        self.opt_out_called(fact.leg, called, events);
        Ok(reply)
    }

    /// Neither an attempt nor a callback calls that number again. For its leg and its agent, the call has failed like any other.
    pub(crate) fn call_is_blocked(
        &mut self,
        proposer: Owner,
        fact: &LegFact<()>,
        events: &mut Vec<Event>,
    ) -> Outcome {
        let failed = LegFact { leg: fact.leg, epoch: fact.epoch, fact: DeclineCause::DeviceFailed };
        self.leg_failed_as(proposer, &failed, Unreached::Blocked, events)
    }

    pub(crate) fn hangs_up_as_unwanted(
        &mut self,
        proposer: Owner,
        fact: &LegFact<()>,
        events: &mut Vec<Event>,
    ) -> Outcome {
        let called = called_by(self.owned(proposer, fact)?);
        self.opt_out_called(fact.leg, called, events);
        Ok(Reply::Done)
    }

    fn opt_out_called(
        &mut self,
        leg: LegId,
        (tenant, number): (TenantId, Option<CallerNumber>),
        events: &mut Vec<Event>,
    ) {
        match self.attempt_of_leg(leg).cloned() {
            Some(row) => self.opt_out_of_attempt(row, events),
            None => self.opt_out_person(tenant, number.as_slice(), events),
        }
    }

    pub(crate) fn keep_opt_out_for_merge(&mut self, tenant: TenantId, numbers: &[CallerNumber]) {
        self.keep_for_merge(&Past::OptedOut { tenant, numbers: numbers.to_vec() });
    }
}
