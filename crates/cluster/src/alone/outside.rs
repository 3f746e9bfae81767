//! An outside call that the majority ends without hearing its caller may go on at the lone site. So it counts against the
//! tenant's limit until the merge.

use super::{Evidence, Past};
use crate::{
    ids::{ContactId, LegId, TenantId},
    machine::Machine,
};

impl Machine {
    pub(crate) fn note_ended_outside_call(&mut self, contact: ContactId, leg: LegId) {
        if !self.is_alone()
            && self.contests.get(&contact).is_some_and(|row| row.legs.contains(&leg))
        {
            self.withhold(Some(contact), Past::OutsideCall);
        }
    }

    pub(crate) fn outside_calls_elsewhere(&self, tenant: TenantId) -> usize {
        if self.is_alone() {
            return 0;
        }
        self.contests
            .iter()
            .filter(|row| row.tenant == tenant && row.evidence == Evidence::None)
            .flat_map(|row| &row.withheld)
            .filter(|(_, fact)| *fact == Past::OutsideCall)
            .count()
    }
}
