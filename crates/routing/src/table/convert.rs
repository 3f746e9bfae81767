//! Rows that follow a raised machine version: entry by entry, some of them are written in the version that belongs to
//! it now.
//!
//! Which rows an entry writes depends on the rows and on its [`Place`] alone, never on what a node did before: one that
//! has just started writes the same as all others.

use std::{fmt, sync::Arc};

use serde::{Deserialize, Serialize, de::DeserializeOwned};

use super::{
    RowChange, Table, Was,
    row::{Row, key_of},
};
use crate::{digest::Digest, encode, ids::GroupId, row_map::RowMap};

/// The first row that has not been looked at: tables go by their numbers, rows by their keys.
#[derive(Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Place {
    table: u8,
    /// Encoded; may hold a caller's number.
    key: Vec<u8>,
}

impl fmt::Debug for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Place(table {}, a key of {} bytes)", self.table, self.key.len())
    }
}

impl Place {
    fn of<R: Row>(key: &R::Key) -> Self {
        Self { table: R::TABLE as u8, key: encode::to_bytes(key) }
    }

    /// From where on a table's rows have not been looked at; `None`: from the first one.
    fn within<R: Row>(&self) -> Option<R::Key> {
        let is_here = self.table == R::TABLE as u8 && !self.key.is_empty();
        is_here.then(|| read(&self.key)).flatten()
    }
}

/// A key that cannot be read was written by no Tandem: its table is looked at once more.
fn read<K: DeserializeOwned>(key: &[u8]) -> Option<K> {
    postcard::from_bytes(key).ok()
}

/// What one entry does of it: so many rows from a place on. To be handed to each table, in the order of their numbers.
#[derive(Debug)]
pub struct Pass {
    from: Option<u16>,
    to: u16,
    next: Place,
    rows_left: usize,
    bytes_left: usize,
    is_spent: bool,
}

impl Pass {
    /// From the rows of one machine version to those of another: looks at so many rows, and writes no more of them
    /// once they are so many bytes.
    #[must_use]
    pub fn new(from: u16, to: u16, next: Place, rows: usize, bytes: usize) -> Self {
        Self { from: Some(from), to, next, rows_left: rows, bytes_left: bytes, is_spent: false }
    }

    /// All rows, of whatever version they are.
    #[must_use]
    pub fn whole(to: u16) -> Self {
        let next = Place::default();
        let (rows_left, bytes_left) = (usize::MAX, usize::MAX);
        Self { from: None, to, next, rows_left, bytes_left, is_spent: false }
    }

    /// Where the next entry goes on; `None`: every table has been looked at.
    #[must_use]
    pub fn rest(self) -> Option<Place> {
        self.is_spent.then_some(self.next)
    }

    /// True when rows of this table may be written otherwise than they are stored.
    fn concerns<R: Row>(&self) -> bool {
        let changed = |from| R::version_under(from) != R::version_under(self.to);
        !self.is_spent && self.next.table <= R::TABLE as u8 && self.from.is_none_or(changed)
    }
}

impl<R: Row> Table<R> {
    /// Goes on with a conversion behind an entry's own changes ([`Table::take_changes`]): rows are written as the machine
    /// version in force has them, and nobody is told, because their values stay.
    pub fn convert(
        &mut self,
        group: GroupId,
        pass: &mut Pass,
        digest: &mut Digest,
        changes: &mut Vec<RowChange>,
    ) {
        if !pass.concerns::<R>() {
            return;
        }
        let first = pass.next.within::<R>().or_else(|| self.iter().next().map(Row::key));
        let Some(first) = first else { return };
        let version = R::version_under(pass.to);
        // One more, to know where the next entry goes on.
        let rows = self.rows.values_from(&first).take(pass.rows_left.saturating_add(1));
        let is_old = |stored: Option<u8>| stored.is_some_and(|stored| stored != version);
        let rows: Vec<_> = rows
            .map(|kept| (kept.row.key(), is_old(kept.version.map(std::num::NonZeroU8::get))))
            .collect();
        for (id, is_old) in rows {
            if pass.rows_left == 0 || pass.bytes_left == 0 {
                (pass.next, pass.is_spent) = (Place::of::<R>(&id), true);
                return;
            }
            pass.rows_left -= 1;
            let kept = self.rows.get_mut(&id).filter(|_| is_old);
            let Some(kept) = kept.map(Arc::make_mut) else { continue };
            let key = key_of::<R>(group, kept.row.tenant(), &id);
            digest.remove(kept.hash);
            kept.store(version, &key, &mut self.buffer);
            digest.add(kept.hash);
            pass.bytes_left = pass.bytes_left.saturating_sub(self.buffer.len());
            changes.push(RowChange { key, value: Some(self.buffer.clone()), was: Was::Present });
        }
    }
}
