//! Drops the log's entries and the old files from before an erasure. They hold what the caller has said, and each backup would
//! copy them.
//!
//! The log can be cut only behind a snapshot. A member that is down then catches up by a snapshot too.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use memchr::memmem;
use tandem_cluster::{
    alone::Merged,
    history::erasure::{Erasure, Round},
    ids::Ordinal,
};
use tandem_raft_store::{Row, StoreError, rewriting::KeySpan};
use tandem_routing::name::CallerNumber;
use tokio::time::Instant;

use super::{read_aside, snapshots::cut_log};
use crate::cluster::consensus::Core;

/// The longest cut that the pause is measured by.
const CUT_MAX: Duration = Duration::from_secs(20);
/// The pause after a cut, in multiples of the time that it took. So a stream of erasures shares few snapshots.
const PAUSE_FACTOR: u32 = 10;
/// To search a file for more spellings takes longer than to rewrite it.
const SEARCHED_SPELLINGS_MAX: usize = 200;

#[derive(Debug, Default)]
pub(super) struct OldEntries {
    /// The erasures that the history has behind it, each with the last entry that was applied by then.
    waiting: BTreeMap<(Ordinal, Round), u64>,
    /// The rows of the history that they have changed, whose files still hold what they were.
    changed: Vec<Vec<u8>>,
    /// The keys that have held their numbers.
    deleted: BTreeSet<KeySpan>,
    /// Their numbers. Files may have those in rows that have expired, which no reading finds.
    spellings: BTreeSet<CallerNumber>,
    /// The merges that the reports will name, and the count of snapshots that were installed.
    arrivals: (Vec<Merged>, u64),
    began: Option<Instant>,
    next: Option<Instant>,
    /// True when the last cut was for first rounds alone. Their second rounds need not wait for the pause.
    may_skip_pause: bool,
}

impl OldEntries {
    /// A merge or a snapshot may have brought more of a caller, so the erasures that wait here are then carried out again.
    pub(super) async fn follow_arrivals(&mut self, core: &Core, merges: &[Merged]) {
        let installed = *core.installed.lock().await;
        let arrivals = (merges.to_vec(), installed);
        if self.arrivals != arrivals {
            self.arrivals = arrivals;
            self.waiting.clear();
        }
    }

    pub(super) fn note_changed(&mut self, rows: Vec<Row>) {
        self.changed.extend(rows.into_iter().map(|(key, _)| key));
    }

    pub(super) fn note_deleted(&mut self, keys: impl IntoIterator<Item = KeySpan>) {
        self.deleted.extend(keys);
    }

    pub(super) fn has(&self, erasure: &Erasure) -> bool {
        self.waiting.contains_key(&(erasure.id, erasure.round()))
    }

    pub(super) fn add(&mut self, core: &Core, erasure: &Erasure) {
        let applied = core.store.read(|_, applied| applied.map_or(0, |id| id.index));
        self.waiting.insert((erasure.id, erasure.round()), applied);
        self.spellings.extend(erasure.spellings.iter().cloned());
    }

    async fn rewrite_history(&mut self, core: &Core) -> Result<(), StoreError> {
        if self.spellings.is_empty() {
            return Ok(());
        }
        let changed = std::mem::take(&mut self.changed);
        let deleted = Vec::from_iter(std::mem::take(&mut self.deleted));
        let spellings = std::mem::take(&mut self.spellings);
        read_aside(&core.store, move |store| {
            // Row by row, because the files between a caller's first and last row may be the whole history.
            changed.iter().try_for_each(|key| store.history_compact(key, key))?;
            store.rewrite_history(&deleted, |file| {
                let is_in_file = |number: &CallerNumber| {
                    memmem::find(file, number.expose().as_bytes()).is_some()
                };
                spellings.len() > SEARCHED_SPELLINGS_MAX || spellings.iter().any(is_in_file)
            })
        })
        .await
    }

    /// Goes on with the work, and returns the rounds of erasures for which it is done.
    pub(super) async fn drop_some(
        &mut self,
        core: &Core,
    ) -> Result<Vec<(Ordinal, Round)>, StoreError> {
        let Some(first) = self.waiting.values().copied().min() else { return Ok(Vec::new()) };
        let has_second_round = self.waiting.keys().any(|(_, round)| *round == Round::OwnRow);
        let skips_pause = self.may_skip_pause && has_second_round;
        if !skips_pause && self.next.is_some_and(|next| Instant::now() < next) {
            return Ok(Vec::new());
        }
        // RocksDB keeps old values for as long as a check of the disk, or a snapshot that is being built, may read them.
        if core.store.has_long_reader()? {
            return Ok(Vec::new());
        }
        self.rewrite_history(core).await?;
        let began = *self.began.get_or_insert_with(Instant::now);
        let last = self.waiting.values().copied().max().unwrap_or(first);
        let Some(purged) = cut_log(core, first, last).await else { return Ok(Vec::new()) };
        if core.store.has_long_reader()? {
            return Ok(Vec::new());
        }
        core.store.settle().await?;
        let is_done = read_aside(&core.store, |store| store.rewrite_log_and_state()).await?;
        self.began = None;
        self.next = Some(Instant::now() + began.elapsed().min(CUT_MAX) * PAUSE_FACTOR);
        self.may_skip_pause = !has_second_round;
        if !is_done {
            return Ok(Vec::new());
        }
        Ok(self
            .waiting
            .extract_if(.., |_, through| *through <= purged)
            .map(|(erasure, _)| erasure)
            .collect())
    }
}
