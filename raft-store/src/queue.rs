//! The bounded queue in front of the writer thread.
//!
//! Everything that changes the disk goes through it, so log, votes, rows and purges reach RocksDB's
//! write-ahead log in the order in which they were queued; only rows may come later than the log behind
//! them (see `held_rows`). What any crash leaves keeps two promises: a purge is never on disk without the
//! rows that it relies on, and a row never without the log entry that made it.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};

use crate::error::StoreError;
use crate::format::records::StateRecord;
use crate::halt::Halt;
use crate::limits::{GROUP_BYTES, GROUP_OPS, QUEUE_BYTES, QUEUE_OP_BYTES, ROW_BATCH_BYTES};
use crate::machine::{Row, RowChange};
use crate::types::{Entry, IoFlushed, LogId, StoredMembership, Vote};

/// Is told when an operation is done.
pub(crate) type Done = oneshot::Sender<Result<(), StoreError>>;

/// One change of the disk.
pub(crate) enum Op {
    /// Append entries; `done` after the sync that covers them.
    Append { entries: Vec<Entry>, done: IoFlushed },
    /// Save a vote; `done` after sync and mark.
    Vote { vote: Vote, done: Done },
    /// Note how far the log is committed. Never synced by itself: it is a hint for the next start,
    /// and a quorum knows it anyway.
    Committed { committed: Option<LogId> },
    /// Cut the log behind `after`; `done` when written.
    Truncate { after: Option<LogId>, done: Done },
    /// Cut the log up to `upto`.
    Purge { upto: LogId },
    /// Rows of applied entries.
    Rows(Box<RowBatch>),
    /// Remove every row of a generation.
    ClearGeneration { generation: u32 },
    /// Rows of a snapshot, for a generation that is not the state yet.
    InstallRows { generation: u32, rows: Vec<Row> },
    /// Make the installed generation the state; `done` after the sync.
    InstallFlip { state: StateRecord, membership: Box<StoredMembership>, done: Done },
    /// Rows of history from elsewhere; `done` after the sync.
    HistoryImport { rows: Vec<Row>, done: Done },
    /// Remove history in a range of keys; `done` when written.
    HistoryRemove { from: Vec<u8>, to: Vec<u8>, done: Done },
    /// Remove single rows of the history; `done` when written.
    HistoryDelete { keys: Vec<Vec<u8>>, done: Done },
    /// `done` when everything before is written.
    Fence { done: Done },
    /// The same without rows that are held back.
    HistoryFence { done: Done },
    /// Sync, write the mark, end the thread.
    Stop { done: Done },
}

/// What a batch of applied entries changed.
#[derive(Debug, Default)]
pub(crate) struct RowBatch {
    pub(crate) rows: Vec<RowChange>,
    pub(crate) history: Vec<RowChange>,
    pub(crate) membership: Option<StoredMembership>,
    pub(crate) state: Option<StateRecord>,
    pub(crate) entries: u64,
    pub(crate) bytes: usize,
}

impl RowBatch {
    pub(crate) fn extend(&mut self, rows: Vec<RowChange>, history: Vec<RowChange>) {
        self.bytes += rows.iter().chain(&history).map(row_change_bytes).sum::<usize>();
        self.rows.extend(rows);
        self.history.extend(history);
    }
}

pub(crate) fn row_change_bytes(change: &RowChange) -> usize {
    match change {
        RowChange::Put { key, value } | RowChange::Insert { key, value } => {
            key.len() + value.len() + 32
        }
        RowChange::Delete { key } => key.len() + 32,
    }
}

/// A share of the queue's room, given back when it is dropped.
#[derive(Debug)]
pub(crate) struct Room(Option<OwnedSemaphorePermit>);

impl Room {
    pub(crate) fn bytes(&self) -> usize {
        self.0.as_ref().map_or(0, OwnedSemaphorePermit::num_permits)
    }
}

/// What both sides share.
#[derive(Default)]
struct Shared {
    waiting: Mutex<Waiting>,
    bell: Condvar,
}

#[derive(Default)]
struct Waiting {
    ops: VecDeque<(Op, Room)>,
    /// Of the operations that rang no bell.
    quiet_bytes: usize,
    /// The writer sleeps without a time limit.
    is_idle: bool,
    /// One side has gone.
    is_closed: bool,
}

/// Closes the line when the last of the senders goes.
struct Senders(Arc<Shared>);

impl Drop for Senders {
    fn drop(&mut self) {
        self.0.waiting.lock().is_closed = true;
        self.0.bell.notify_one();
    }
}

/// The writer's side.
pub(crate) struct Receiver(Arc<Shared>);

impl Receiver {
    /// Takes what waits, up to the limits of a group; waits `rest` at most if there is nothing. The room in the queue
    /// is given back when the second part is dropped. `None` when every sender is gone.
    pub(crate) fn take_group(&self, rest: Option<Duration>) -> Option<(Vec<Op>, Vec<Room>)> {
        let mut waiting = self.0.waiting.lock();
        if waiting.ops.is_empty() {
            if waiting.is_closed {
                return None;
            }
            waiting.is_idle = rest.is_none();
            match rest {
                Some(rest) => _ = self.0.bell.wait_for(&mut waiting, rest),
                None => self.0.bell.wait(&mut waiting),
            }
            waiting.is_idle = false;
        }
        waiting.quiet_bytes = 0;
        let (mut ops, mut rooms, mut bytes) = (Vec::new(), Vec::new(), 0);
        while ops.len() < GROUP_OPS
            && bytes < GROUP_BYTES
            && let Some((op, room)) = waiting.ops.pop_front()
        {
            bytes += room.bytes();
            ops.push(op);
            rooms.push(room);
        }
        Some((ops, rooms))
    }
}

impl Drop for Receiver {
    fn drop(&mut self) {
        let mut waiting = self.0.waiting.lock();
        waiting.is_closed = true;
        let unheard = std::mem::take(&mut waiting.ops);
        drop(waiting);
        drop(unheard);
    }
}

/// The sending side.
#[derive(Clone)]
pub(crate) struct Queue {
    senders: Arc<Senders>,
    room: Arc<Semaphore>,
    halt: Arc<Halt>,
}

impl std::fmt::Debug for Queue {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Queue").field("bytes", &self.bytes_waiting()).finish_non_exhaustive()
    }
}

impl Queue {
    pub(crate) fn new(room: Arc<Semaphore>, halt: Arc<Halt>) -> (Self, Receiver) {
        let line = Arc::new(Shared::default());
        (Self { senders: Arc::new(Senders(Arc::clone(&line))), room, halt }, Receiver(line))
    }

    /// Queues an operation of about `bytes`, after waiting for room.
    pub(crate) async fn push(&self, bytes: usize, op: Op) -> Result<(), StoreError> {
        let room = self.reserve(bytes).await?;
        self.send(room, op)
    }

    /// Waits for room. What is sent with it afterwards needs no more waiting, so that a caller can
    /// change memory and queue the change of the disk without a pause between the two.
    pub(crate) async fn reserve(&self, bytes: usize) -> Result<Room, StoreError> {
        self.halt.check()?;
        let bytes = bytes.clamp(QUEUE_OP_BYTES, QUEUE_BYTES);
        let permits = u32::try_from(bytes).unwrap_or(u32::MAX);
        let room = Arc::clone(&self.room).acquire_many_owned(permits).await;
        Ok(Room(Some(room.map_err(|_| self.halt.closed())?)))
    }

    /// Queues an operation in room that was reserved for it. Nobody waits for rows or the commit position, so they
    /// do not wake a writer that will wake up by itself: they travel with the next append.
    pub(crate) fn send(&self, room: Room, op: Op) -> Result<(), StoreError> {
        let line = &self.senders.0;
        let mut waiting = line.waiting.lock();
        if waiting.is_closed {
            return Err(self.halt.closed());
        }
        waiting.quiet_bytes += room.bytes();
        let can_wait = matches!(op, Op::Committed { .. } | Op::Rows(_))
            && !waiting.is_idle
            && waiting.quiet_bytes < ROW_BATCH_BYTES;
        waiting.ops.push_back((op, room));
        drop(waiting);
        if !can_wait {
            line.bell.notify_one();
        }
        Ok(())
    }

    /// Queues an operation that says when it is done, and waits for that.
    pub(crate) async fn call(
        &self,
        bytes: usize,
        op: impl FnOnce(Done) -> Op,
    ) -> Result<(), StoreError> {
        let (done, answer) = oneshot::channel();
        self.push(bytes, op(done)).await?;
        answer.await.unwrap_or_else(|_| Err(self.halt.closed()))
    }

    /// Queues the end, without waiting for room.
    pub(crate) async fn stop(&self) -> Result<(), StoreError> {
        let (done, answer) = oneshot::channel();
        self.send(Room(None), Op::Stop { done })?;
        answer.await.unwrap_or_else(|_| Err(self.halt.closed()))
    }

    /// Bytes that wait now.
    pub(crate) fn bytes_waiting(&self) -> u64 {
        QUEUE_BYTES.saturating_sub(self.room.available_permits()) as u64
    }
}
