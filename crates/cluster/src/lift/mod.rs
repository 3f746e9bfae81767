//! Lifts a state from below the floor, whose rules this program does not have.
//!
//! Such a machine applies nothing, and holds the entries behind its rows: the *tail*. One node lifts a copy of its rows and
//! applies its tail by the floor's rules. The result depends on where its rows stood, so no other node can compute it. It goes
//! through the log in parts instead, and the first copy that arrives whole becomes the state of every node
//! (`docs/adr/0048-older-data-is-lifted.md`).

mod rows;

use std::{collections::BTreeSet, convert::Infallible};

use serde::{Deserialize, Serialize};
use tandem_routing::{
    encode::append,
    table::{RowChange, Was},
    versions::FLOOR,
};

use crate::{
    command::{Batch, BatchError, Command},
    loading::LoadError,
    machine::{Applied, Machine},
};

/// The first byte of an entry that has a part of a lifted copy. No [`Batch`] ever has this format.
const PART_FORMAT: u8 = 0x80;
/// Below the largest change of the configuration, so that a slow link carries it in time.
const PART_BYTES: usize = 512 * 1024;

type Row = (Vec<u8>, Vec<u8>);

/// What a machine below the floor has got from the log. It is in memory only, and a restart reads it from the log again.
#[derive(Debug, Default)]
pub(crate) struct Tail {
    entries: Vec<(u64, Batch)>,
    /// The parts so far of the copy that is arriving.
    parts: Vec<Part>,
}

/// A piece of an encoded [`LiftedCopy`].
#[derive(Debug, Serialize, Deserialize)]
struct Part {
    /// The index of the last entry that the copy's node had. The parts must follow it directly.
    after: u64,
    count: u64,
    bytes: Vec<u8>,
}

/// One node's state after the lift and its tail.
#[derive(Debug, Serialize, Deserialize)]
struct LiftedCopy {
    rows: Vec<Row>,
    /// What the tail has done to the history.
    history: Vec<(Vec<u8>, Option<Vec<u8>>)>,
    /// The index of the tail's first entry. The older program has written the history of those before it.
    tail_begins: u64,
}

/// True for an entry that has a part of a lifted copy.
pub(crate) fn is_part(entry: &[u8]) -> bool {
    entry.first() == Some(&PART_FORMAT)
}

/// True for an entry that a machine cannot apply by itself, because it was written below the floor.
#[must_use]
pub fn is_before_lift(entry: &[u8]) -> bool {
    is_part(entry) || Batch::decode(entry).is_ok_and(|batch| is_below_floor(batch.machine_version))
}

/// Before there is a cluster the version is 0.
fn is_below_floor(machine_version: u16) -> bool {
    (1..FLOOR).contains(&machine_version)
}

fn damaged(error: impl std::fmt::Display) -> BatchError {
    BatchError::Damaged(format!("a lifted copy of the state: {error}"))
}

impl Machine {
    /// True while the rows are of a release before the previous one.
    #[must_use]
    pub fn awaits_lift(&self) -> bool {
        is_below_floor(self.header().machine_version)
    }

    /// True when the previous release was raising the version. Another node may have applied that raise and gone on, and would
    /// ignore a lifted copy.
    #[must_use]
    pub fn has_raise_in_tail(&self) -> bool {
        let mut envelopes = self.tail.entries.iter().flat_map(|(_, batch)| &batch.envelopes);
        envelopes.any(|envelope| {
            matches!(envelope.command, Command::RaiseMachineVersion { to } if to >= FLOOR)
        })
    }

    /// The entries with which a leader lifts its cluster. They count only if they directly follow the entry `after`, which is
    /// the last that this machine has got.
    ///
    /// # Errors
    /// [`BatchError`] when the tail cannot be applied.
    pub fn entries_that_lift(&self, after: u64) -> Result<Vec<Vec<u8>>, BatchError> {
        let mut copy = Vec::new();
        append(&self.lifted_copy()?, &mut copy);
        let count = copy.len().div_ceil(PART_BYTES) as u64;
        let entry = |bytes: &[u8]| {
            let mut entry = vec![PART_FORMAT];
            append(&Part { after, count, bytes: bytes.to_vec() }, &mut entry);
            entry
        };
        Ok(copy.chunks(PART_BYTES).map(entry).collect())
    }

    /// Lifts a state that no other node shares: a backup's, a stopped node's, or a lone site's copy. One that is not below the
    /// floor stays as it is.
    ///
    /// # Errors
    /// [`BatchError`] when the tail cannot be applied.
    pub fn lift(&mut self) -> Result<Applied, BatchError> {
        if !self.awaits_lift() {
            return Ok(Applied::default());
        }
        self.become_copy(self.lifted_copy()?)
    }

    /// Takes an entry while the machine awaits its lift.
    pub(crate) fn hold(&mut self, index: u64, entry: &[u8]) -> Result<Applied, BatchError> {
        if !is_part(entry) {
            self.tail.entries.push((index, Batch::decode(entry)?));
            return Ok(Applied::default());
        }
        let part: Part = postcard::from_bytes(&entry[1..]).map_err(damaged)?;
        let (parts, count) = (&mut self.tail.parts, part.count);
        parts.retain(|earlier| earlier.after == part.after);
        // An entry in between may have changed what the copy should be.
        if part.after + 1 + parts.len() as u64 == index {
            parts.push(part);
        }
        if (parts.len() as u64) < count {
            return Ok(Applied::default());
        }
        let bytes: Vec<u8> = parts.drain(..).flat_map(|part| part.bytes).collect();
        self.become_copy(postcard::from_bytes(&bytes).map_err(damaged)?)
    }

    fn lifted_copy(&self) -> Result<LiftedCopy, BatchError> {
        let mut copy = self.of_rows(self.stored_rows())?;
        copy.lift_rows();
        // The indexes depend on what the lift has written.
        let mut copy = self.of_rows(copy.stored_rows())?;
        let mut history = Vec::new();
        for (index, batch) in &self.tail.entries {
            let applied = copy.apply_batch(*index, &at_floor(batch.clone()))?;
            let rows = applied.history.into_iter().chain(applied.feed);
            history.extend(rows.map(|row| (row.key, row.value)));
        }
        let tail_begins = self.tail.entries.first().map_or(u64::MAX, |(index, _)| *index);
        Ok(LiftedCopy { rows: copy.stored_rows().collect(), history, tail_begins })
    }

    fn become_copy(&mut self, copy: LiftedCopy) -> Result<Applied, BatchError> {
        let lifted = self.of_rows(copy.rows.iter().cloned())?;
        let change = |(key, value)| RowChange { key, value, was: Was::Present };
        let mut gone: BTreeSet<Vec<u8>> = self.stored_rows().map(|(key, _)| key).collect();
        for (key, _) in &copy.rows {
            gone.remove(key);
        }
        // Equal rows are written too, because the disk may have them in an older form.
        let put = copy.rows.into_iter().map(|(key, value)| (key, Some(value)));
        let is_behind =
            self.tail.entries.first().is_some_and(|(first, _)| *first < copy.tail_begins);
        let applied = Applied {
            changes: gone.into_iter().map(|key| (key, None)).chain(put).map(change).collect(),
            history: copy.history.into_iter().map(change).collect(),
            gap_begins: is_behind.then(|| self.now()),
            ..Applied::default()
        };
        *self = lifted.with_hooks(std::mem::take(&mut self.hooks));
        Ok(applied)
    }

    fn of_rows(&self, rows: impl Iterator<Item = Row>) -> Result<Self, BatchError> {
        Self::load(self.group, rows.map(Ok)).map_err(|error: LoadError<Infallible>| damaged(error))
    }
}

/// The floor would refuse a node that registers with an older program, and then every command of that node.
fn at_floor(mut batch: Batch) -> Batch {
    for envelope in &mut batch.envelopes {
        if let Command::RegisterNode(register) = &mut envelope.command {
            register.supports = register.supports.max(FLOOR);
        }
    }
    batch
}
