//! Tables of the replicated state: ordered rows with stable encodings, undo and change tracking.
//!
//! Every entity is one row. A [`Table`] remembers what a command touched, so that a command that
//! panicked can be undone ([`Table::undo`]), and what an entry touched, so that just those rows are
//! written to disk and enter the digest ([`Table::take_changes`]). Indexes over rows are not here:
//! they are derived, never stored, and rebuilt after an undo or a load.

mod convert;
mod list;
mod row;
#[cfg(test)]
mod tests;

use std::{fmt::Debug, num::NonZeroU8, sync::Arc};

use crate::{
    digest::{Digest, row_hash},
    ids::{GroupId, TenantId},
    row_map::RowMap,
};

pub use crate::versions::MACHINE_VERSION;
pub use convert::{Pass, Place};
pub use list::{Alone, Erasing};
pub use row::{
    Row, RowChange, RowError, TableTag, Was, decode_row, encode_row, encode_row_under, row_key,
    table_byte,
};
use row::{encode_into, key_of, whole};

/// An ordered table of rows with an undo journal.
///
/// Reads are plain; every write goes through [`Table::insert`], [`Table::update`] or
/// [`Table::remove`], which remember what was there before. The caller ends each command with
/// [`Table::commit`] or [`Table::undo`], and each log entry with [`Table::take_changes`].
#[derive(Debug, Clone)]
pub struct Table<R: Row> {
    /// Shared with copies of the table: a plan is tried on one, and only what it changes is copied.
    rows: R::RowMap<Arc<Kept<R>>>,
    /// What the running command changed, in order: what was there before. A row that is only changed, again
    /// and again, stands here once.
    command: Images<R>,
    /// Which command is running: rows that it changed bear its number.
    running: u64,
    /// What the running entry changed: how the row counted in the digest before. The first of a key
    /// tells how the entry began.
    entry: Vec<(R::Key, Option<Counted>)>,
    /// The first command of the running entry.
    entry_begin: u64,
    /// Where rows are encoded.
    buffer: Vec<u8>,
}

/// Rows as they were, by their keys; `None`: there was none.
type Images<R> = Vec<(<R as Row>::Key, Option<Arc<Kept<R>>>)>;

/// How a row is stored, and so how it counts in the digest.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Counted {
    hash: u128,
    tenant: TenantId,
    version: NonZeroU8,
}

/// A row, and how it is stored once an entry that wrote it has ended.
#[derive(Debug, Clone)]
#[doc(hidden)]
pub struct Kept<R> {
    row: R,
    /// Of the stored bytes.
    hash: u128,
    /// Of the stored row; `None`: no entry that wrote it has ended.
    version: Option<NonZeroU8>,
    /// The last command that has it in its journal.
    noted: u64,
}

impl<R: Row> Kept<R> {
    fn counted(&self) -> Option<Counted> {
        let (hash, tenant) = (self.hash, self.row.tenant());
        self.version.map(|version| Counted { hash, tenant, version })
    }

    /// Encodes the row into the buffer, and notes how it is stored from now on.
    fn store(&mut self, version: u8, key: &[u8], buffer: &mut Vec<u8>) {
        let version = encode_into(&self.row, version, buffer);
        debug_assert!(
            version == R::VERSION || decode_row::<R>(buffer).as_ref() == Ok(&self.row),
            "the machine version in force knows no such row: {:?}",
            self.row
        );
        (self.hash, self.version) = (row_hash(key, buffer), NonZeroU8::new(version));
    }
}

impl<R: Row> Default for Table<R> {
    fn default() -> Self {
        Self {
            rows: <_>::default(),
            command: Vec::new(),
            // Rows that were loaded bear 0: no command that runs.
            running: 1,
            entry: Vec::new(),
            entry_begin: 1,
            buffer: Vec::new(),
        }
    }
}

impl<R: Row> Table<R> {
    /// The row with this key.
    #[must_use]
    pub fn get(&self, key: &R::Key) -> Option<&R> {
        self.rows.get(key).map(|kept| &kept.row)
    }

    /// True when there is such a row.
    #[must_use]
    pub fn contains(&self, key: &R::Key) -> bool {
        self.rows.get(key).is_some()
    }

    /// How many rows.
    #[must_use]
    pub fn len(&self) -> usize {
        self.rows.len()
    }

    /// True when there is no row.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// All rows in key order.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &R> {
        self.rows.values().map(|kept| &kept.row)
    }

    /// Rows whose key is `start` or later, in key order.
    pub fn iter_from<'a>(
        &'a self,
        start: &R::Key,
    ) -> impl DoubleEndedIterator<Item = &'a R> + use<'a, R> {
        self.rows.values_from(start).map(|kept| &kept.row)
    }

    /// A table of the rows whose key is `start` or later.
    #[must_use]
    pub fn since(&self, start: &R::Key) -> Self {
        self.table_of(self.rows.values_from(start))
    }

    /// A table of the rows with these keys.
    #[must_use]
    pub fn only(&self, keys: impl IntoIterator<Item = R::Key>) -> Self {
        self.table_of(keys.into_iter().filter_map(|key| self.rows.get(&key)))
    }

    fn table_of<'a>(&'a self, rows: impl Iterator<Item = &'a Arc<Kept<R>>>) -> Self {
        let mut table = Self::default();
        for kept in rows {
            table.rows.insert(kept.row.key(), Arc::clone(kept));
        }
        (table.running, table.entry_begin) = (self.running, self.entry_begin);
        table
    }

    /// Adds a row or replaces the one with its key.
    pub fn insert(&mut self, row: R) {
        let key = row.key();
        let kept = Arc::new(Kept { row, hash: 0, version: None, noted: self.running });
        let before = self.rows.insert(key.clone(), kept);
        if let (Some(before), Some(after)) = (&before, self.rows.get_mut(&key)) {
            let after = Arc::make_mut(after);
            (after.hash, after.version) = (before.hash, before.version);
        }
        self.command.push((key, before));
    }

    /// Changes a row in place; `None` when there is no such row.
    ///
    /// The closure must not change the row's key or tenant.
    pub fn update<T>(&mut self, key: &R::Key, change: impl FnOnce(&mut R) -> T) -> Option<T> {
        let kept = self.rows.get_mut(key)?;
        if kept.noted != self.running {
            self.command.push((key.clone(), Some(kept.clone())));
        }
        let kept = Arc::make_mut(kept);
        kept.noted = self.running;
        Some(change(&mut kept.row))
    }

    /// Changes a row in place and shows it as it was and as it is; `None` when there is no such row. The journal
    /// has it as it was, also when the running command has changed it before.
    ///
    /// The closure must not change the row's key or tenant.
    pub fn change(&mut self, key: &R::Key, change: impl FnOnce(&mut R)) -> Option<(&R, &R)> {
        let kept = self.rows.get_mut(key)?;
        self.command.push((key.clone(), Some(kept.clone())));
        let kept = Arc::make_mut(kept);
        kept.noted = self.running;
        change(&mut kept.row);
        let (_, before) = self.command.last()?;
        Some((&before.as_ref()?.row, &kept.row))
    }

    /// Removes a row and shows it.
    pub fn remove(&mut self, key: &R::Key) -> Option<&R> {
        let kept = self.rows.remove(key)?;
        self.command.push((key.clone(), Some(kept)));
        self.command.last().and_then(|(_, before)| before.as_ref()).map(|kept| &kept.row)
    }

    /// Removes all rows.
    pub fn clear(&mut self) {
        for key in self.iter().map(Row::key).collect::<Vec<_>>() {
            self.remove(&key);
        }
    }

    /// Puts everything back as it was before the running command.
    pub fn undo(&mut self) {
        for (key, before) in self.command.drain(..).rev() {
            match before {
                Some(kept) => self.rows.insert(key, kept),
                None => self.rows.remove(&key),
            };
        }
        self.running += 1;
    }

    /// Ends the running command: its changes are part of the entry.
    pub fn commit(&mut self) {
        if self.command.is_empty() {
            return;
        }
        self.running += 1;
        for (key, before) in self.command.drain(..) {
            // A row that an earlier command of this entry had changed is listed already.
            if before.as_ref().is_none_or(|kept| kept.noted < self.entry_begin) {
                self.entry.push((key, before.and_then(|kept| kept.counted())));
            }
        }
    }

    /// Keys that the running entry has touched so far, in committed commands; some more than once.
    pub fn touched(&self) -> impl Iterator<Item = &R::Key> {
        self.entry.iter().map(|(key, _)| key)
    }

    /// What the running command changed so far, the oldest change first: keys, and rows as they were. The first
    /// of a key is how the command found it. Further ones are there for what [`Table::change`] did, and the last
    /// for [`Table::remove`]; not for every [`Table::update`].
    pub fn changed(&self) -> impl Iterator<Item = (&R::Key, Option<&R>)> {
        self.command.iter().map(|(key, before)| (key, before.as_ref().map(|kept| &kept.row)))
    }

    /// Ends the running entry: appends what changed to `changes` in key order, in the version that belongs to the
    /// machine version in force, and brings `digest` up to date. A row that ended as it began is not a change, whatever
    /// version it is stored in: which rows are touched without need may differ between programs.
    pub fn take_changes(
        &mut self,
        group: GroupId,
        machine_version: u16,
        digest: &mut Digest,
        changes: &mut Vec<RowChange>,
    ) {
        debug_assert!(self.command.is_empty(), "a command was neither committed nor undone");
        if self.entry.is_empty() {
            return;
        }
        self.entry_begin = self.running;
        // Stable: the first of each key stays the first.
        self.entry.sort_by(|(a, _), (b, _)| a.cmp(b));
        self.entry.dedup_by(|(later, _), (first, _)| later == first);
        let version = R::version_under(machine_version);
        for (id, before) in self.entry.drain(..) {
            let key = |tenant| key_of::<R>(group, tenant, &id);
            let buffer = &mut self.buffer;
            let mut after = None;
            if let Some(kept) = self.rows.get_mut(&id).map(Arc::make_mut) {
                let key = key(kept.row.tenant());
                if let Some(before) = before
                    && before.version.get() != version
                    && is_stored_so(&kept.row, &key, before, buffer)
                {
                    (kept.hash, kept.version) = (before.hash, Some(before.version));
                    continue;
                }
                kept.store(version, &key, buffer);
                after = kept.counted().map(|counted| (counted, key));
            }
            let counted = after.as_ref().map(|(counted, _)| *counted);
            if before == counted {
                continue;
            }
            if let Some(before) = before {
                digest.remove(before.hash);
                // A row of another tenant stands under another key on disk.
                if counted.is_none_or(|counted| counted.tenant != before.tenant) {
                    let key = key(before.tenant);
                    changes.push(RowChange { key, value: None, was: Was::Present });
                }
            }
            if let Some((counted, key)) = after {
                digest.add(counted.hash);
                let stays = before.is_some_and(|before| before.tenant == counted.tenant);
                let was = if stays { Was::Present } else { Was::Absent };
                changes.push(RowChange { key, value: Some(self.buffer.clone()), was });
            }
        }
    }

    /// Takes a stored row in, outside any entry, and adds it to `digest` as it is stored, whatever its version.
    ///
    /// # Errors
    /// [`RowError`] when it cannot be read.
    pub fn load(&mut self, key: &[u8], value: &[u8], digest: &mut Digest) -> Result<(), RowError> {
        self.load_with(key, value, digest, |_| ())
    }

    /// The same, with something done to the row that does not change its value.
    ///
    /// # Errors
    /// As [`Table::load`].
    pub(crate) fn load_with(
        &mut self,
        key: &[u8],
        value: &[u8],
        digest: &mut Digest,
        prepare: impl FnOnce(&mut R),
    ) -> Result<(), RowError> {
        let mut row: R = decode_row(value)?;
        prepare(&mut row);
        self.take_in(row, key, value, digest);
        Ok(())
    }

    /// The same for a row that is read in another way than [`Row::decode`].
    ///
    /// # Errors
    /// As [`Table::load`].
    pub(crate) fn load_by<'a>(
        &mut self,
        key: &[u8],
        value: &'a [u8],
        digest: &mut Digest,
        decode: impl FnOnce(&'a [u8]) -> postcard::Result<(R, &'a [u8])>,
    ) -> Result<(), RowError> {
        let row = whole(decode(value.get(1..).unwrap_or_default()))?;
        self.take_in(row, key, value, digest);
        Ok(())
    }

    fn take_in(&mut self, row: R, key: &[u8], value: &[u8], digest: &mut Digest) {
        let hash = row_hash(key, value);
        digest.add(hash);
        let version = value.first().copied().and_then(NonZeroU8::new);
        self.rows.insert(row.key(), Arc::new(Kept { row, hash, version, noted: 0 }));
    }

    /// Ends loading: rows that were taken in are not changes.
    pub fn forget_journal(&mut self) {
        self.command.clear();
        self.entry.clear();
    }

    /// Every row as it is stored, in key order; in its newest version if this program only reads that of the stored
    /// one.
    pub fn stored_rows(&self, group: GroupId) -> impl Iterator<Item = (Vec<u8>, Vec<u8>)> {
        self.rows.values().map(move |kept| {
            let (row, mut value) = (&kept.row, Vec::new());
            encode_into(row, kept.version.map_or(R::VERSION, NonZeroU8::get), &mut value);
            (key_of::<R>(group, row.tenant(), &row.key()), value)
        })
    }
}

/// True when a row is what is stored in an older version.
#[cold]
fn is_stored_so<R: Row>(row: &R, key: &[u8], stored: Counted, buffer: &mut Vec<u8>) -> bool {
    let version = stored.version.get();
    encode_into(row, version, buffer) == version
        && row_hash(key, buffer) == stored.hash
        // The old version may have no place for what has changed.
        && decode_row::<R>(buffer).is_ok_and(|read| read == *row)
}
