//! Finds the rows that were written in a gap of the history, but have a time from before it.
//!
//! A peer picks the rows of a gap by their times. But an outcome has the time at which its contact ended, and a merged row
//! has the time at which the lone site wrote it. An event has the time of its entry, so the events of the gap name these
//! rows. They are then fetched by their keys.

use std::collections::BTreeSet;

use tandem_cluster::{
    feed::{FeedRow, What},
    history::shelves::Shelf,
    ids::ContactId,
};
use tandem_raft_store::Row;

use super::GROUP;

/// Which rows of a gap can be older than it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Older {
    /// The node keeps nothing from before the gap.
    Nothing,
    Outcomes,
    /// A lone site has merged, which also brings ended contacts and visits.
    OutcomesAndEnds,
}

/// The keys that are still to be asked for. A peer need not have a row for each.
#[derive(Debug, Default)]
pub(super) struct NamedRows {
    keys: BTreeSet<Vec<u8>>,
    /// The key up to which the peer has answered.
    answered: Vec<u8>,
}

impl NamedRows {
    pub(super) fn outcomes_of(contacts: impl Iterator<Item = ContactId>) -> Self {
        let keys = contacts.map(|contact| Shelf::Outcomes.of_contact(contact)).collect();
        Self { keys, answered: Vec::new() }
    }

    /// Those that the events among these rows name.
    pub(super) fn by_events(rows: &[Row], older: Older) -> Self {
        let mut named = Self::default();
        if older == Older::Nothing {
            return named;
        }
        let events = rows.iter().filter_map(|(key, value)| FeedRow::read(GROUP, key, value));
        for record in events.flat_map(|row| row.records) {
            if let Some(contact) = record.what.contact() {
                let shelves = shelves_written_with(&record.what, older);
                named.keys.extend(shelves.iter().map(|shelf| shelf.of_contact(contact)));
            }
        }
        named
    }

    /// The key behind which the next page must begin; `None` when nothing is left.
    pub(super) fn next_after(&self) -> Option<Vec<u8>> {
        let mut before = self.keys.first()?.clone();
        let lower = before.pop()?.checked_sub(1);
        before.extend(lower);
        Some(before.max(self.answered.clone()))
    }

    /// Picks the named rows from a page, which reaches to the key `last`, or to the end if that is empty.
    ///
    /// The other rows must not be taken: this node may have erased a caller whom the peer still has.
    pub(super) fn pick(&mut self, mut page: Vec<Row>, last: &[u8]) -> Vec<Row> {
        page.retain(|(key, _)| self.keys.contains(key));
        self.keys.retain(|key| !last.is_empty() && key.as_slice() > last);
        self.answered = last.to_vec();
        page
    }
}

/// The shelves on which the contact of an event has got an older row with it, or soon after it.
fn shelves_written_with(what: &What, older: Older) -> &'static [Shelf] {
    match what {
        What::OutcomeGiven { .. } => &[Shelf::Outcomes],
        _ if older != Older::OutcomesAndEnds => &[],
        What::ContactLeft { .. }
        | What::ContactCompleted { .. }
        | What::CallbackEnded { .. }
        | What::OutgoingEnded { .. } => &[Shelf::Contacts, Shelf::Visits],
        What::FlowLeft { .. } | What::ContactRated { .. } | What::AnswersSaved { .. } => {
            &[Shelf::Visits]
        }
        _ => &[],
    }
}

#[cfg(test)]
mod tests {
    use tandem_cluster::{
        feed::{Record, RowHead, feed_key},
        ids::{Ordinal, TenantId},
    };
    use tandem_routing::{
        entity::EndReason,
        time::{ClusterTime, Millis},
    };

    use super::*;

    fn contact(ordinal: u64) -> ContactId {
        ContactId { group: GROUP, ordinal: Ordinal(ordinal) }
    }

    fn row(shelf: Shelf, ordinal: u64) -> Row {
        (shelf.of_contact(contact(ordinal)), Vec::new())
    }

    fn event(what: What) -> Row {
        let head = RowHead { first: 0, previous: 0, time: ClusterTime(1), utc: None, count: 1 };
        let records = vec![Record { tenant: TenantId::DEFAULT, tenant_name: None, what }];
        (feed_key(GROUP, 1, 0), FeedRow { index: 1, position: 0, head, records }.stored())
    }

    fn outcome_given(ordinal: u64) -> Row {
        event(What::OutcomeGiven { contact: contact(ordinal), agent: None, code: None })
    }

    /// Asks a peer that has three rows of each of 1,000 contacts, and pages of ten. Returns the rows and the number of pages.
    fn fetch(mut named: NamedRows) -> (Vec<Row>, usize) {
        let mut peer = Vec::new();
        for shelf in [Shelf::Contacts, Shelf::Visits, Shelf::Outcomes] {
            peer.extend((0..1_000).map(|ordinal| row(shelf, ordinal)));
        }
        let mut fetched = Vec::new();
        let mut pages = 0;
        while let Some(after) = named.next_after() {
            let behind = peer.iter().filter(|(key, _)| *key > after);
            let page: Vec<Row> = behind.take(10).cloned().collect();
            let last = page.get(9).map(|(key, _)| key.clone()).unwrap_or_default();
            fetched.extend(named.pick(page, &last));
            pages += 1;
        }
        (fetched, pages)
    }

    // Goal: an outcome that was given in the gap is fetched however old its contact is, and no other row is. Neighbours
    // share a page, and a key that the peer lacks ends nothing.
    #[test]
    fn outcomes_of_earlier_contacts_are_fetched() {
        let events = [0, 3, 256, 999, 5_000].map(outcome_given);
        let (rows, pages) = fetch(NamedRows::by_events(&events, Older::Outcomes));
        assert_eq!(rows, [0, 3, 256, 999].map(|ordinal| row(Shelf::Outcomes, ordinal)));
        assert_eq!(pages, 3);
        assert_eq!(fetch(NamedRows::by_events(&events, Older::Nothing)).1, 0);
    }

    // Goal: a contact that began in the cluster and ended at a lone site is fetched with its visit. An event that writes no
    // row fetches none, and without a merge no end does.
    #[test]
    fn ends_at_a_lone_site_are_fetched() {
        let ended = What::CallbackEnded {
            contact: contact(7),
            queue: "sales".parse().unwrap(),
            reason: EndReason::NotReached,
            waited: Millis(0),
            tries: 1,
        };
        let erased = What::ContactErased { contact: contact(8) };
        let page = [row(Shelf::Contacts, 900), event(ended), event(erased)];
        let (rows, _) = fetch(NamedRows::by_events(&page, Older::OutcomesAndEnds));
        assert_eq!(rows, [row(Shelf::Contacts, 7), row(Shelf::Visits, 7)]);
        assert_eq!(fetch(NamedRows::by_events(&page, Older::Outcomes)).1, 0);
    }
}
