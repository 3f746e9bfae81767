//! The kinds of rows in the history that name callers, and their keys.

use std::ops::Range;

use tandem_cluster::{
    feed::feed_key,
    ids::{ContactId, Ordinal},
    machine::history_key,
    recording::catalog,
    visits::EndedVisit,
};

use crate::cluster::storage::GROUP;

/// The rows of each are keyed by a number: that of their log entry for events, and else the ordinal of their contact.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Source {
    Contacts,
    Visits,
    Catalog,
    Events,
}

/// The numbers of all rows.
pub(super) const WHOLE: Range<u64> = 0..u64::MAX;

impl Source {
    pub(super) const ALL: [Self; 4] = [Self::Contacts, Self::Visits, Self::Catalog, Self::Events];

    /// Where the rows with this number begin.
    pub(crate) fn key(self, number: u64) -> Vec<u8> {
        let contact = ContactId { group: GROUP, ordinal: Ordinal(number) };
        match self {
            Self::Contacts => history_key(GROUP, contact),
            Self::Visits => EndedVisit::key(GROUP, contact),
            Self::Catalog => catalog::prefix(GROUP, contact),
            Self::Events => feed_key(GROUP, number, 0),
        }
    }

    /// What stands before the number in each key.
    pub(super) fn prefix(self) -> Vec<u8> {
        let position_bytes = match self {
            Self::Contacts | Self::Visits | Self::Catalog => 0,
            Self::Events => size_of::<u32>(),
        };
        let mut key = self.key(0);
        key.truncate(key.len() - size_of::<u64>() - position_bytes);
        key
    }
}

/// The number in a key; `None` for a key with another prefix.
pub(super) fn number_in(key: &[u8], prefix: &[u8]) -> Option<u64> {
    Some(u64::from_be_bytes(*key.strip_prefix(prefix)?.first_chunk()?))
}
