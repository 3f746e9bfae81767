//! Gives each `offered` of a contested contact one end. A flow may have put the caller into a queue, or taken them out of it,
//! between the cut and its notice, so the two accounts need not begin alike.

use tandem_routing::{entity::QueueInterval, name::Name, versions::MERGED_FEATURES_SINCE};

use super::{Contest, Figure, Merged, Past, Sums};
use crate::{ids::ContactId, machine::Machine};

impl Contest {
    /// `None` if the account has no such note, as under earlier machine versions.
    fn offered_in(&self) -> Option<&Option<Name>> {
        self.withheld.iter().find_map(|(_, fact)| {
            if let Past::OfferedIn(queue) = fact { Some(queue) } else { None }
        })
    }
}

impl Machine {
    fn offered_in(&self, contact: ContactId) -> Option<Name> {
        let row = self.queue.contacts().get(&contact).filter(|row| !row.is_placed())?;
        self.queue.queues().get(&row.queue).map(|queue| queue.name.clone())
    }

    /// What is noted of a contact when its account, or a try to merge, begins.
    pub(super) fn opening_notes(&self, contact: ContactId, tries: u32) -> Vec<(u32, Past)> {
        let mut notes = Vec::from_iter(self.continued_consultation(contact, tries));
        if self.is_live(contact) && self.header().machine_version >= MERGED_FEATURES_SINCE {
            notes.push((tries, Past::OfferedIn(self.offered_in(contact))));
        }
        notes
    }

    /// Lets the site's account begin where the cluster's does. False if one of them does not say how it began.
    pub(super) fn align_offered(&self, account: &mut Contest, merged: Merged) -> bool {
        let theirs = account.offered_in().cloned();
        let ours = match self.contests.get(&account.contact) {
            Some(ours) => ours.offered_in().cloned(),
            None if merged.is_new(account.site, account.contact) => theirs.clone(),
            None => Some(self.offered_in(account.contact)),
        };
        let Some((theirs, ours)) = theirs.zip(ours) else { return false };
        account.withheld.insert(0, (0, Past::OfferedIn(ours.clone())));
        let (queue, sums) = match (theirs, ours) {
            (Some(queue), None) => (queue, QueueInterval { offered: 1, ..<_>::default() }),
            (None, Some(queue)) => (queue, QueueInterval { ended_waiting: 1, ..<_>::default() }),
            (Some(_), Some(_)) | (None, None) => return true,
        };
        let figure = Figure::new(account.tenant, &queue, Sums::Queue(sums));
        account.withheld.push((0, self.dated(vec![figure])));
        true
    }
}
