//! Directories that no node works in: what they hold, and a new cluster founded on it.
//!
//! A majority that is lost for good takes the right to decide with it: nobody can know what it had acknowledged
//! and the others have not. So what is left is not made to go on as the same cluster. Its state becomes the first
//! state of another one, with an identity of its own, so that nodes of the old cluster that come back are
//! refused instead of believed. A backup is brought back in the same way, because the node that it was taken
//! from may have promised more since.
//!
//! What does not live here: what changes in the state by that (the machine's owner says so).

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;

use bytes::Bytes;
use rocksdb::{DB, WriteBatch};

use crate::db::{self, Access, EngineWarnings, HISTORY, Keys, LOG, MetaRecord, STATE, family};
use crate::engine_logs;
use crate::error::{Damage, DamagedPart, OpenError};
use crate::format::entry::{decode_record, seed_chain};
use crate::format::identity::{Identity, IdentityStage};
use crate::format::mark::MarkValue;
use crate::format::records::{
    PurgeRecord, StateRecord, encode_purge, encode_state, encode_stored_membership, encode_vote,
};
use crate::identity::{DataDir, DirectoryState, Expected, engine_dir, survey};
use crate::inspect::{Inspection, engine_error};
use crate::log_view::{CacheLimits, LogView};
use crate::machine::{Machine, Row, RowChange};
use crate::manifest;
use crate::mark;
use crate::options::{Options, Start};
use crate::recovery::RecoveryReport;
use crate::store::{FIRST_GENERATION, write_new};
use crate::types::{
    Entry, GroupId, LeaderId, LogId, Membership, NodeRecord, Payload, StoredMembership, Vote,
};

/// The old cluster may have gone on by so many entries without this state's knowledge: whoever follows the log by
/// its indexes meets none of them twice.
const INDEXES_PASSED: u64 = 1 << 32;
/// Rows are written in batches of so many bytes.
const BATCH_BYTES: usize = 1024 * 1024;

/// What a directory holds that no node works in, with every entry of its log applied: also those of which the
/// node had not heard that they are committed. Nothing in it was changed, and no node can start on it as long as
/// this lives.
pub struct StoppedStore<M> {
    /// The state after the last entry.
    pub machine: M,
    /// Whose it is.
    pub identity: Identity,
    /// A node's directory, or a backup.
    pub stage: IdentityStage,
    /// What was found. Everything was checked.
    pub report: RecoveryReport,
    /// Who was in the cluster, by the last entry that says so.
    pub membership: Membership,
    /// Entries behind the rows, that were applied here.
    pub replayed: u64,
    /// Why some finished contacts cannot be read, or are missing, if so. Log and live rows are whole: a cluster that
    /// is founded on them begins without those contacts.
    pub unreadable_history: Option<String>,
    /// What the replayed entries added to the history.
    history: Vec<RowChange>,
    last: Option<LogId>,
    db: DB,
    keys: Keys,
    _lock: Option<DataDir>,
}

impl<M: Machine> StoppedStore<M> {
    /// Looks into a node's directory, or a backup. Blocks on the disk for as long as reading the log and the live
    /// rows takes.
    ///
    /// # Errors
    /// [`OpenError`]: no store is there, a node runs on it, or it is damaged.
    pub fn open(dir: &Path) -> Result<Self, OpenError> {
        let DirectoryState::Node(record) = survey(dir)? else {
            return Err(OpenError::NoStore { dir: dir.to_path_buf() });
        };
        let (identity, stage) = (record.identity, record.stage);
        let (lock, mark) = match stage {
            // It has no mark, and nobody works in it.
            IdentityStage::Backup => (None, None),
            IdentityStage::Ready | IdentityStage::Preparing => {
                let expected = Expected { cluster: identity.cluster, node: identity.node };
                let lock = DataDir::look(dir, expected)?;
                let mark = mark::read(dir, &lock.mark(), identity.disk)?;
                (Some(lock), Some(mark))
            }
        };
        let engine = engine_dir(dir);
        engine_logs::check(&engine)?;
        let memory = Options::new(dir, Start::Create(identity.clone()), |_| {}).engine_memory();
        let db = db::open(&engine, Access::Look, memory, &EngineWarnings::default())
            .map_err(|error| engine_error(dir, &error))?;
        let keys = Keys::new(GroupId::default());
        let promised = mark.as_ref().map_or_else(MarkValue::default, |mark| mark.value);
        let inspection = Inspection { dir, db: &db, keys, identity: &identity, mark: promised };
        // Only the checks are wanted, so the view keeps one entry.
        let view = LogView::new(CacheLimits { bytes: 0, entries: 1 });
        let found = inspection.run::<M>(&view)?;
        // Log and rows are whole: only tables with finished contacts can be missing.
        let promised = mark.and_then(|mark| mark.manifest);
        let missing = match promised.map_or(Ok(()), |end| manifest::check(&engine, &end)) {
            Ok(()) => None,
            Err(OpenError::Damaged(damage)) => Some(damage.finding()),
            Err(error) => return Err(error),
        };
        let report = RecoveryReport::of_copy(&found);
        let Ok(damage) = read_history(&db, |_, _| Ok::<_, Infallible>(()));
        let unreadable_history = missing.or(damage.map(|error| error.to_string()));
        let mut stopped = Self {
            unreadable_history,
            identity,
            stage,
            last: report.last.max(report.applied),
            report,
            membership: found.membership.membership().clone(),
            machine: found.machine,
            replayed: 0,
            history: Vec::new(),
            db,
            keys,
            _lock: lock,
        };
        stopped.replay(dir)?;
        Ok(stopped)
    }

    /// Applies the entries behind the rows.
    fn replay(&mut self, dir: &Path) -> Result<(), OpenError> {
        let next = |id: Option<LogId>| id.map_or(0, |id| id.index + 1);
        for index in next(self.report.applied)..next(self.report.last) {
            let place = || format!("index {index}");
            let record = self.db.get_cf(family(&self.db, LOG), self.keys.log(index));
            let record = record.map_err(|error| engine_error(dir, &error))?;
            let missing = || Damage::new(DamagedPart::Log, place(), "the entry is missing");
            let record = Bytes::from(record.ok_or_else(missing)?);
            let stored = decode_record(record)
                .map_err(|error| OpenError::from_format(dir, DamagedPart::Log, place(), error))?;
            // The machine stops a running node by a panic where it cannot read an entry.
            if catch_unwind(AssertUnwindSafe(|| self.apply(stored.entry))).is_err() {
                let detail = "this program cannot apply the entry: use the one that wrote it";
                return Err(Damage::new(DamagedPart::Log, place(), detail).into());
            }
            self.replayed += 1;
        }
        let held = catch_unwind(AssertUnwindSafe(|| self.machine.apply_held())).map_err(|_| {
            let detail = "this program cannot apply them: use the one that wrote them";
            Damage::new(DamagedPart::Log, "the entries behind the rows".to_owned(), detail)
        })?;
        self.history.extend(held.history);
        Ok(())
    }

    /// Hands the state out, for whoever makes another one of it.
    #[must_use]
    pub fn take_machine(mut self) -> (M, Self) {
        let machine = std::mem::replace(&mut self.machine, M::empty());
        (machine, self)
    }

    /// Adds a row to the history that a cluster founded on this state begins with.
    pub fn add_to_history(&mut self, (key, value): Row) {
        self.history.push(RowChange::Put { key, value });
    }

    /// Hands out every row of the history that can be read; [`Self::unreadable_history`] says if some cannot. The disk may
    /// have a row of the replayed entries too, and changed since. Then only that one counts.
    pub fn each_history_row(&self, mut each: impl FnMut(&[u8], &[u8])) {
        for (key, value) in self.replayed_rows() {
            let stored = self.db.get_cf(family(&self.db, HISTORY), self.keys.history(key));
            if !matches!(stored, Ok(Some(_))) {
                each(key, value);
            }
        }
        let Ok(_) = read_history(&self.db, |key, value| {
            if let Some(key) = self.keys.history_key(key) {
                each(key, value);
            }
            Ok::<_, Infallible>(())
        });
    }

    /// One row of the history. `None` also if it lies in what [`Self::unreadable_history`] names.
    #[must_use]
    pub fn history_row(&self, key: &[u8]) -> Option<Vec<u8>> {
        let stored = self.db.get_cf(family(&self.db, HISTORY), self.keys.history(key));
        stored.ok().flatten().or_else(|| {
            self.replayed_rows().rfind(|(own, _)| *own == key).map(|(_, value)| value.to_vec())
        })
    }

    fn replayed_rows(&self) -> impl DoubleEndedIterator<Item = (&[u8], &[u8])> {
        self.history.iter().filter_map(|change| match change {
            RowChange::Put { key, value } | RowChange::Insert { key, value } => {
                Some((key.as_slice(), value.as_slice()))
            }
            RowChange::Delete { .. } => None,
        })
    }

    fn apply(&mut self, entry: Entry) {
        match entry.payload {
            Payload::Blank => {}
            Payload::Normal(data) => {
                let applied = self.machine.apply(entry.log_id, data.bytes());
                self.history.extend(applied.history);
            }
            Payload::Membership(membership) => {
                let applied = self.machine.apply_membership(entry.log_id, &membership);
                self.history.extend(applied.history);
                self.membership = membership;
            }
        }
    }

    /// Founds another cluster on this state: creates the directory `dir` of its first and only voter, `identity`,
    /// who is reached as `record` says. `rows` are the live rows that it begins with, `digest` theirs; the history
    /// comes along. Returns where its log begins.
    ///
    /// # Errors
    /// [`OpenError`]: the directory is not empty, the disk refuses, or this one cannot be read. What an
    /// interrupted or failed founding leaves can be founded again.
    pub fn found(
        &self,
        dir: &Path,
        identity: Identity,
        record: NodeRecord,
        digest: [u8; 16],
        rows: impl Iterator<Item = Row>,
    ) -> Result<LogId, OpenError> {
        let node = identity.node;
        let options = Options::new(dir, Start::Create(identity.clone()), |_| {});
        // Behind everything that this state has seen, so that the first election goes on from there.
        let term = self.last.map_or(0, |last| last.leader_id.term);
        let term = term.max(self.report.vote.map_or(0, |vote| vote.leader_id.term)) + 1;
        let leader_id = LeaderId { term, node_id: node };
        let index = self.last.map_or(0, |last| last.index) + INDEXES_PASSED;
        let begins = LogId { leader_id, index };
        let nodes = BTreeMap::from([(node, record)]);
        let voters = Membership::new(vec![[node].into()], nodes)
            .map_err(|error| OpenError::io("found", dir, std::io::Error::other(error)))?;
        let state = StateRecord { generation: FIRST_GENERATION, applied: Some(begins), digest };
        let purged = PurgeRecord { log_id: begins, chain: seed_chain(&begins) };
        let records = vec![
            (MetaRecord::State, encode_state(&state)),
            (MetaRecord::Vote, encode_vote(&Vote { leader_id, committed: false })),
            (MetaRecord::Purge, encode_purge(&purged)),
            (
                MetaRecord::Membership,
                encode_stored_membership(&StoredMembership::new(Some(begins), voters)),
            ),
        ];
        let created = DataDir::begin(dir, identity)?;
        write_new(&created, &options, records, |db| {
            let mut writes = Writes { db, batch: WriteBatch::default() };
            for (key, value) in rows {
                writes.put(STATE, &self.keys.row(FIRST_GENERATION, &key), &value)?;
            }
            self.copy_history(&mut writes)?;
            writes.flush()
        })?;
        Ok(begins)
    }

    fn copy_history(&self, writes: &mut Writes<'_>) -> Result<(), rocksdb::Error> {
        let damage = read_history(&self.db, |key, value| writes.put(HISTORY, key, value))?;
        // What could not be read when this was opened was told then. Now it is news.
        if let Some(error) = damage
            && self.unreadable_history.is_none()
        {
            return Err(error);
        }
        for change in &self.history {
            match change {
                RowChange::Put { key, value } | RowChange::Insert { key, value } => {
                    writes.put(HISTORY, &self.keys.history(key), value)?;
                }
                RowChange::Delete { key } => {
                    writes.batch.delete_cf(family(writes.db, HISTORY), self.keys.history(key));
                }
            }
        }
        Ok(())
    }
}

/// Hands on every row of the history that can be read: those up to the first damage, and those behind the last. Returns what
/// RocksDB says of it.
fn read_history<E>(
    db: &DB,
    mut each: impl FnMut(&[u8], &[u8]) -> Result<(), E>,
) -> Result<Option<rocksdb::Error>, E> {
    let mut rows = db.raw_iterator_cf(family(db, HISTORY));
    let mut last = Vec::new();
    rows.seek_to_first();
    while let Some((key, value)) = rows.item() {
        each(key, value)?;
        key.clone_into(&mut last);
        rows.next();
    }
    let Err(damage) = rows.status() else { return Ok(None) };
    let mut rows = db.raw_iterator_cf(family(db, HISTORY));
    rows.seek_to_last();
    while let Some((key, value)) = rows.item().filter(|(key, _)| *key > last.as_slice()) {
        each(key, value)?;
        rows.prev();
    }
    Ok(Some(damage))
}

/// Writes to a new database, in batches.
struct Writes<'a> {
    db: &'a DB,
    batch: WriteBatch,
}

impl Writes<'_> {
    fn put(&mut self, table: &str, key: &[u8], value: &[u8]) -> Result<(), rocksdb::Error> {
        self.batch.put_cf(family(self.db, table), key, value);
        if self.batch.size_in_bytes() < BATCH_BYTES {
            return Ok(());
        }
        self.flush()
    }

    fn flush(&mut self) -> Result<(), rocksdb::Error> {
        self.db.write(std::mem::take(&mut self.batch))
    }
}

impl<M> std::fmt::Debug for StoppedStore<M> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("StoppedStore")
            .field("identity", &self.identity)
            .field("last", &self.last)
            .finish_non_exhaustive()
    }
}
