//! The steps of a campaign's call that concern several rooms.

use tandem_routing::{
    command::{DeclineCause, Event},
    name::CallerNumber,
};

use crate::{
    alone::Past,
    calls::leg::Owner,
    command::{LegFact, Outcome},
    ids::{ContactId, LegId, TenantId},
    machine::Machine,
};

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
        let leg = self.owned(proposer, fact)?;
        let tenant = leg.tenant;
        let numbers = Vec::from_iter(leg.invited_number().map(CallerNumber::new));
        let refused = LegFact { leg: fact.leg, epoch: fact.epoch, fact: DeclineCause::Refused };
        let reply = self.leg_failed(proposer, &refused, events)?;
        match self.attempt_of_leg(fact.leg).cloned() {
            Some(row) => self.opt_out_of_attempt(row, events),
            None => self.opt_out(tenant, &numbers, events),
        }
        Ok(reply)
    }

    pub(crate) fn keep_opt_out_for_merge(&mut self, tenant: TenantId, numbers: &[CallerNumber]) {
        self.keep_for_merge(&Past::OptedOut { tenant, numbers: numbers.to_vec() });
    }
}
