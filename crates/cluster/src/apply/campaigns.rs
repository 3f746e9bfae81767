//! The steps of a campaign's call that concern several rooms.

use tandem_routing::name::CallerNumber;

use crate::{
    alone::Past,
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

    pub(crate) fn opt_out_of_leg(&mut self, leg: LegId) {
        if let Some(row) = self.attempt_of_leg(leg).cloned() {
            self.opt_out_of_attempt(row);
        }
    }

    pub(crate) fn keep_opt_out_for_merge(&mut self, tenant: TenantId, numbers: &[CallerNumber]) {
        self.keep_for_merge(&Past::OptedOut { tenant, numbers: numbers.to_vec() });
    }
}
