//! Finds the rows that were written in a gap of the history, but have a time from before it.
//!
//! A peer picks the rows of a gap by their times. But an outcome has the time at which its contact ended, and a merged row
//! has the time at which the lone site wrote it. An event has the time of its entry, so the events of the gap name these
//! rows. They are then fetched by their keys.
//!
//! A peer may have dropped some of those events for room. Then all rows of the shelves are compared with this node's.

use std::collections::BTreeSet;

use tandem_cluster::{
    feed::{FeedRow, RowHead, What, read_feed_key},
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

impl Older {
    /// The shelves that can have such rows.
    pub(super) const fn shelves(self) -> &'static [Shelf] {
        match self {
            Self::Nothing => &[],
            Self::Outcomes => &[Shelf::Outcomes],
            Self::OutcomesAndEnds => &[Shelf::Contacts, Shelf::Visits, Shelf::Outcomes],
        }
    }
}

/// Tells whether the events that a peer sends follow each other. Each row names the last entry before it that has events.
#[derive(Debug, Default)]
pub(super) struct EventChain {
    /// The entry that the first row names.
    before: u64,
    /// The entry of the last row.
    last: Option<u64>,
    has_hole: bool,
}

impl EventChain {
    /// Takes the events among the rows of the next page.
    pub(super) fn add(&mut self, rows: &[Row]) {
        for (key, value) in rows {
            let Some((index, _)) = read_feed_key(GROUP, key) else { continue };
            let Some(head) = RowHead::read(value) else { continue };
            match self.last.replace(index) {
                None => self.before = head.previous,
                Some(last) => self.has_hole |= last != index && last != head.previous,
            }
        }
    }

    /// The last entry with events that was not sent, or 0 if there is none. `None` when events are missing between the
    /// first that was sent and the entry `newest`.
    pub(super) fn begins_behind(&self, newest: u64) -> Option<u64> {
        match self.last {
            None => Some(newest),
            Some(last) => (last >= newest && !self.has_hole).then_some(self.before),
        }
    }
}

/// True when a peer's row must take the place of this node's own.
///
/// An erasure changes a contact or a visit, but not its time. This node must make that change itself, because the number
/// in its own row leads it to the caller's other rows and audio.
pub(super) fn replaces(shelf: Shelf, theirs: &[u8], own: &[u8]) -> bool {
    if shelf == Shelf::Outcomes {
        theirs != own
    } else {
        shelf.time_of(theirs) != shelf.time_of(own)
    }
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
        feed::{Record, feed_key},
        history::outcome::Outcome,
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

    // Goal: events that a peer has dropped are noticed, whether they are the gap's first, its last, or between two pages.
    #[test]
    fn dropped_events_are_noticed() {
        // Every tenth entry has events, in two rows.
        let page = |index: u64| {
            [0, 1].map(|position| {
                let previous = index - 10;
                let head =
                    RowHead { first: 0, previous, time: ClusterTime(1), utc: None, count: 0 };
                let stored = FeedRow { index, position, head, records: Vec::new() }.stored();
                (feed_key(GROUP, index, position), stored)
            })
        };
        for (sent, expected) in [
            (&[10, 20, 30, 40][..], Some(0)),
            (&[30, 40, 50], Some(20)),
            (&[], Some(40)),
            (&[10, 30, 40], None),
            (&[10, 20, 30], None),
        ] {
            let mut chain = EventChain::default();
            chain.add(&[row(Shelf::Contacts, 1)]);
            for index in sent {
                chain.add(&page(*index));
            }
            assert_eq!(chain.begins_behind(40), expected, "{sent:?}");
        }
    }

    // Goal: an outcome that was changed in the gap replaces the earlier one, though it has the same time. A contact or a
    // visit that differs in anything but its time is left to this node's erasures.
    #[test]
    fn only_news_replace_a_row() {
        let [first, second] = ["first", "second"].map(|note| {
            let note = note.to_owned();
            Outcome { contact: contact(1), tenant: TenantId::DEFAULT, code: None, note }
                .stored(ClusterTime(5))
        });
        assert!(replaces(Shelf::Outcomes, &second, &first));
        assert!(!replaces(Shelf::Outcomes, &first, &first));
        for shelf in [Shelf::Contacts, Shelf::Visits] {
            assert!(!replaces(shelf, &[u8::MAX, 1], &[u8::MAX, 2]));
        }
    }
}
