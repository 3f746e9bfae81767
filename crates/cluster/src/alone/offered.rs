//! Gives each `offered` of a contested contact one end. A flow may have put the caller into a queue, or taken them out of it,
//! between the cut and its notice, so the two accounts need not begin alike.

use tandem_routing::{
    entity::{Contact, ContactState, QueueInterval},
    name::Name,
};

use super::{Contest, Figure, Merged, Past, Sums};
use crate::{ids::ContactId, machine::Machine};

impl Contest {
    /// `None` if the account has no such note, as one that was lifted.
    fn offered_in(&self) -> Option<&Option<Name>> {
        self.withheld.iter().find_map(|(_, fact)| {
            if let Past::OfferedIn(queue) = fact { Some(queue) } else { None }
        })
    }

    /// True when the caller has been in a queue at this side.
    fn has_queued(&self) -> bool {
        let is_of_a_queue = |figure: &Figure| matches!(figure.sums, Sums::Queue(_));
        self.withheld.iter().any(|(_, fact)| match fact {
            Past::OfferedIn(queue) => queue.is_some(),
            Past::Figures { figures, .. } => figures.iter().any(is_of_a_queue),
            _ => fact.is_contact(),
        })
    }

    /// Takes one `offered` of this queue out of the account. False if it has none.
    fn take_offer_back(&mut self, queue: &Name) -> bool {
        for (_, fact) in &mut self.withheld {
            let Past::Figures { figures, .. } = fact else { continue };
            for figure in figures.iter_mut().filter(|figure| figure.name == queue.as_str()) {
                if let Sums::Queue(sums) = &mut figure.sums
                    && sums.offered > 0
                {
                    sums.offered -= 1;
                    return true;
                }
            }
        }
        false
    }
}

impl Machine {
    fn offered_in(&self, contact: ContactId) -> Option<Name> {
        let row = self.queue.contacts().get(&contact).filter(|row| !row.is_placed())?;
        self.queue.queues().get(&row.queue).map(|queue| queue.name.clone())
    }

    /// What is noted of a contact when its account, or a try to merge, begins.
    pub(super) fn opening_notes(&self, contact: ContactId, tries: u32) -> Vec<(u32, Past)> {
        let continued = self.continued_consultations(contact);
        let mut notes: Vec<_> = continued.map(|noted| (tries, Past::Consultation(noted))).collect();
        if self.is_live(contact) {
            notes.push((tries, Past::OfferedIn(self.offered_in(contact))));
        }
        notes
    }

    /// True for a contact that has ended here, while the site had its caller only in a flow. Its record is in the history, and
    /// the site's account brings none in its place.
    pub(super) fn has_queued_only_here(&self, theirs: &Contest) -> bool {
        !theirs.has_queued()
            && !self.queue.contacts().contains(&theirs.contact)
            && self.contests.get(&theirs.contact).is_some_and(Contest::has_queued)
    }

    /// Counts such a contact, before the site's account replaces the cluster's.
    pub(super) fn count_ended_contact(&mut self, id: ContactId) {
        self.withhold_figures();
        let ours = self.contests.get(&id).expect("the contact is contested").clone();
        self.count_account(&ours);
        let (talks, withheld) = (vec![(0, Vec::new())], vec![(0, Past::OfferedIn(None))]);
        self.put_contest(Contest { talks, withheld, ..ours });
    }

    /// True for a voicemail or a callback that waits here, while the site had its caller only in a flow.
    pub(super) fn has_left_work_only_here(&self, theirs: &Contest) -> bool {
        !theirs.has_queued()
            && self.queue.contacts().get(&theirs.contact).is_some_and(|row| !row.is_placed())
            && self.line_of(theirs.contact).is_none()
    }

    /// True when a site has found a caller gone, while the call is contested with another site. Somebody else may be on the
    /// line there, as rescuers are after the caller has hung up. If not, that contest comes to the same end.
    pub(super) fn may_go_on_elsewhere(&self, theirs: &Contest) -> bool {
        theirs.evidence == super::Evidence::Gone
            && self.line_of(theirs.contact).is_some()
            && self.contests.get(&theirs.contact).is_some_and(|ours| ours.site != theirs.site)
    }

    /// What its queue counts for a site's contact, if the cluster has no place for it.
    pub(super) fn end_without_place(&self, contact: &Contact) -> Option<Figure> {
        if contact.is_placed() {
            return None;
        }
        let sums = match contact.state {
            ContactState::Connected { .. } => QueueInterval { handled: 1, ..<_>::default() },
            _ => QueueInterval { ended_waiting: 1, ..<_>::default() },
        };
        Some(Figure::new(
            contact.tenant,
            &self.queue.queues().get(&contact.queue)?.name,
            Sums::Queue(sums),
        ))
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
            (Some(queue), None) if self.minds_counted_ends() => {
                account.note_counted_stay(queue);
                return true;
            }
            (Some(queue), None) => (queue, QueueInterval { offered: 1, ..<_>::default() }),
            (None, Some(queue)) => {
                // Both sides may have put the caller into this queue, each by itself.
                if account.take_offer_back(&queue) {
                    return true;
                }
                (queue, QueueInterval { ended_waiting: 1, ..<_>::default() })
            }
            (Some(_), Some(_)) | (None, None) => return true,
        };
        let figure = Figure::new(account.tenant, &queue, Sums::Queue(sums));
        account.withheld.push((0, self.dated(vec![figure])));
        true
    }
}
