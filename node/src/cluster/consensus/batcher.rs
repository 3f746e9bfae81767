//! Batches commands into log entries on the leader. All waiting commands share one entry, and each gets its own reply.
//!
//! While there is capacity in flight, a command leaves as soon as no other task is about to write; otherwise commands
//! accumulate. Only the routine commands of many calls wait for company (see `pace`).

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use openraft::{
    errors::{ClientWriteError, ForwardReason},
    raft::{ClientWriteResult, responder::ProgressResponder},
    type_config::async_runtime::watch::WatchReceiver,
};
use tandem_cluster::{
    command::{Batch, Envelope, Room},
    ids::{GroupId, NodeId},
};
use tandem_raft_store::{EntryData, StoreHandle, TypeConfig};
use tandem_routing::time::ClusterTime;
use tokio::{
    sync::{Notify, OwnedSemaphorePermit, Semaphore, mpsc, oneshot},
    time::Instant,
};

use super::{
    pace::{Pace, SHARE, may_wait},
    timekeeper::Timekeeper,
};
use crate::cluster::{
    liveness::LeaseTable,
    replica::{Raft, Replica},
    transport::RoundTrips,
};

/// Entries in flight at a time when some voter is far away. When all are near, only one is: the wait is short, and
/// fewer, larger entries cost less.
const ENTRIES_IN_FLIGHT: u32 = 8;
/// A voter counts as far from this round trip on.
const FAR: Duration = Duration::from_millis(5);
/// Before it makes an entry, the batcher yields to other tasks until this many yields in a row bring no new command.
const QUIET_TURNS: u32 = 6;
/// The most yields before an entry.
const TURNS_MAX: u32 = 64;
/// How often the batcher checks its leadership and quorum while it waits for capacity in flight.
const CHECK_EVERY: Duration = Duration::from_millis(50);
/// Groups of commands that may wait for an entry.
const WAITING_MAX: usize = 4_096;
/// Total size of the waiting groups.
const WAITING_KIB_MAX: u32 = 64 * 1_024;
/// Commands that are handed over together; several groups fit one entry.
pub const GROUP_MAX: usize = 256;

/// One encoded outcome per command.
type Outcomes = Vec<Bytes>;

/// Why commands did not enter the log here.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum NotCommitted {
    /// Another node leads; nothing was done.
    #[error("another node leads")]
    NotLeader(Option<NodeId>),
    /// This node leads but has no quorum; nothing was done.
    #[error("this leader has no quorum")]
    NoQuorum,
    /// Whether it was done is not known; the same numbers may be proposed again.
    #[error("the outcome is not known yet")]
    Unknown,
    /// Too much is waiting already; nothing was done.
    #[error("too many commands are waiting")]
    Overloaded,
    /// Raft has stopped on this node.
    #[error("this node has stopped")]
    Stopped,
}

struct Waiting {
    envelopes: Vec<Envelope>,
    reply: oneshot::Sender<Result<Outcomes, NotCommitted>>,
    /// Released when the commands are in an entry or refused.
    _memory: OwnedSemaphorePermit,
}

/// Hands commands to the log of this node.
#[derive(Debug, Clone)]
pub struct Batcher {
    queue: mpsc::Sender<Waiting>,
    /// What may wait, in KiB.
    memory: Arc<Semaphore>,
    /// Ends the wait for company.
    urgent: Arc<Notify>,
}

impl Batcher {
    /// Starts the task that makes entries; it ends when the last handle is dropped. A leader that has had no quorum for
    /// longer than `silence_max` refuses commands.
    #[must_use]
    pub(crate) fn start(
        raft: Raft,
        timekeeper: Timekeeper,
        store: StoreHandle<Replica>,
        lease_table: LeaseTable,
        silence_max: Duration,
        round_trips: RoundTrips,
    ) -> Self {
        let (queue, waiting) = mpsc::channel(WAITING_MAX);
        let urgent = Arc::new(Notify::new());
        let writer = EntryWriter { raft, timekeeper, store, lease_table, silence_max, round_trips };
        tokio::spawn(writer.run(waiting, Arc::clone(&urgent)));
        Self { queue, memory: Arc::new(Semaphore::new(WAITING_KIB_MAX as usize)), urgent }
    }

    /// Puts commands (one [`Room::of_group`] of [`GROUP_MAX`]) into the log and waits for their outcomes.
    ///
    /// # Errors
    /// [`NotCommitted`].
    pub async fn commit(&self, envelopes: Vec<Envelope>) -> Result<Outcomes, NotCommitted> {
        let mut room = Room::of_group(GROUP_MAX);
        let all = room.bytes();
        room.take_all(&envelopes).map_err(|_| NotCommitted::Overloaded)?;
        let kib = u32::try_from((all - room.bytes()).div_ceil(1_024)).unwrap_or(u32::MAX);
        let memory = Arc::clone(&self.memory).try_acquire_many_owned(kib);
        let memory = memory.map_err(|_| NotCommitted::Overloaded)?;
        let (reply, outcomes) = oneshot::channel();
        let is_urgent = !envelopes.iter().all(|envelope| may_wait(&envelope.command));
        self.queue.try_send(Waiting { envelopes, reply, _memory: memory }).map_err(|error| {
            match error {
                mpsc::error::TrySendError::Full(_) => NotCommitted::Overloaded,
                mpsc::error::TrySendError::Closed(_) => NotCommitted::Stopped,
            }
        })?;
        if is_urgent {
            self.urgent.notify_one();
        }
        outcomes.await.unwrap_or(Err(NotCommitted::Unknown))
    }
}

/// The task that turns waiting commands into entries.
struct EntryWriter {
    raft: Raft,
    timekeeper: Timekeeper,
    store: StoreHandle<Replica>,
    lease_table: LeaseTable,
    silence_max: Duration,
    round_trips: RoundTrips,
}

impl EntryWriter {
    async fn run(mut self, mut waiting: mpsc::Receiver<Waiting>, urgent: Arc<Notify>) {
        let mut pace = Pace::new(Instant::now(), SHARE);
        let in_flight = Arc::new(Semaphore::new(ENTRIES_IN_FLIGHT as usize));
        let mut left = None;
        loop {
            let first = match left.take() {
                Some(first) => first,
                None => {
                    let Some(first) = waiting.recv().await else { return };
                    pace.linger(&urgent).await;
                    first
                }
            };
            let room = self.room(&in_flight).await;
            others_write(&waiting).await;
            let room = match room {
                Ok(permit) => {
                    let time = self.timekeeper.make_time_right().await;
                    time.map(|time| (permit, time)).map_err(|_| NotCommitted::NoQuorum)
                }
                Err(error) => Err(error),
            };
            let (groups, over) = gather(first, &mut waiting);
            left = over;
            pace.count(Instant::now());
            match room {
                Ok((permit, time)) => self.propose(groups, time, permit).await,
                Err(error) => refuse(groups, error),
            }
        }
    }

    /// Waits for capacity in flight. Gives up when leadership or the quorum is lost, because entries in flight never
    /// finish then.
    async fn room(&self, in_flight: &Arc<Semaphore>) -> Result<OwnedSemaphorePermit, NotCommitted> {
        loop {
            if !self.raft.is_leader() {
                let leader = self.raft.current_leader().await.map(NodeId);
                return Err(NotCommitted::NotLeader(leader));
            }
            if !self.is_heard() {
                return Err(NotCommitted::NoQuorum);
            }
            let permit = Arc::clone(in_flight).acquire_many_owned(self.share_in_flight());
            match tokio::time::timeout(CHECK_EVERY, permit).await {
                Ok(Ok(permit)) => return Ok(permit),
                // Nobody closes it.
                Ok(Err(_)) => return Err(NotCommitted::Stopped),
                Err(_) => {}
            }
        }
    }

    /// How many of the permits in flight one entry takes.
    fn share_in_flight(&self) -> u32 {
        let is_near = self.round_trips.farthest().is_some_and(|round_trip| round_trip < FAR);
        if is_near { ENTRIES_IN_FLIGHT } else { 1 }
    }

    /// Whether a quorum answered this leader recently. An entry accepted without a quorum could commit when the others
    /// return, long after its callers were told that it failed.
    fn is_heard(&self) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let mut voters = metrics.membership_config.membership().voter_ids();
        let others = voters.any(|voter| voter != metrics.id);
        match metrics.last_quorum_acked {
            Some(acked) if others => openraft::Instant::elapsed(&*acked) <= self.silence_max,
            // The only voter, or just elected.
            _ => true,
        }
    }

    async fn propose(&self, groups: Vec<Waiting>, time: ClusterTime, permit: OwnedSemaphorePermit) {
        let (envelopes, replies): (Vec<_>, Vec<_>) =
            groups.into_iter().map(|group| (group.envelopes, group.reply)).unzip();
        let counts: Vec<usize> = envelopes.iter().map(Vec::len).collect();
        let mut envelopes: Vec<Envelope> = envelopes.into_iter().flatten().collect();
        for envelope in &mut envelopes {
            if let Some(node) = self.lease_table.lock().withdraw(&mut envelope.command) {
                tracing::info!(%node, "an earlier leader's report of an expired lease is ignored");
            }
        }
        let batch = Batch {
            // Use the version in force, not this program's: an older follower must be able to apply the entry.
            machine_version: self.store.read(|replica, _| replica.0.header().machine_version),
            group: GroupId(0),
            time,
            envelopes,
        };
        let data = match batch.encode().map(EntryData::new) {
            Ok(Ok(data)) => data,
            _ => {
                tracing::error!(commands = batch.envelopes.len(), "a batch is over the limits");
                answer(replies, Err(NotCommitted::Overloaded), &counts);
                return;
            }
        };
        let (responder, done) = ProgressResponder::complete_only();
        if self.raft.client_write_ff(data, Some(responder)).await.is_err() {
            answer(replies, Err(NotCommitted::Stopped), &counts);
            return;
        }
        tokio::spawn(async move {
            let result = match done.await {
                Ok(result) => outcome(result),
                Err(_) => Err(NotCommitted::Unknown),
            };
            answer(replies, result, &counts);
            drop(permit);
        });
    }
}

/// Yields until every task that is ready to write has done so. Clients that the previous entry answered write again at
/// once and would otherwise always miss the next entry, which doubles the number of entries. With no writers this takes
/// microseconds.
async fn others_write<T>(waiting: &mpsc::Receiver<T>) {
    let (mut before, mut quiet) = (waiting.len(), 0);
    for _ in 0..TURNS_MAX {
        tokio::task::yield_now().await;
        let now = waiting.len();
        quiet = if now == before { quiet + 1 } else { 0 };
        before = now;
        if quiet == QUIET_TURNS {
            return;
        }
    }
}

/// Collects the waiting groups that fit one entry. Also returns the first group that did not fit.
fn gather(
    first: Waiting,
    waiting: &mut mpsc::Receiver<Waiting>,
) -> (Vec<Waiting>, Option<Waiting>) {
    let mut room = Room::of_entry();
    let mut groups = Vec::new();
    let mut next = Some(first);
    while let Some(group) = next {
        // A group alone always fits an empty entry.
        if room.take_all(&group.envelopes).is_err() && !groups.is_empty() {
            return (groups, Some(group));
        }
        groups.push(group);
        next = waiting.try_recv().ok();
    }
    (groups, None)
}

fn outcome(result: ClientWriteResult<TypeConfig>) -> Result<Outcomes, NotCommitted> {
    match result {
        Ok(response) => Ok(response.data.replies),
        // openraft refused the entry before writing it.
        Err(ClientWriteError::ForwardToLeader(forward))
            if forward.reason == ForwardReason::LeaseExpired =>
        {
            Err(NotCommitted::NoQuorum)
        }
        // The entry may have been written before leadership was lost, so the outcome is unknown.
        Err(ClientWriteError::ForwardToLeader(_)) => Err(NotCommitted::Unknown),
        Err(error) => {
            tracing::error!(%error, "an entry of commands was refused");
            Err(NotCommitted::Unknown)
        }
    }
}

fn answer(
    replies: Vec<oneshot::Sender<Result<Outcomes, NotCommitted>>>,
    result: Result<Outcomes, NotCommitted>,
    counts: &[usize],
) {
    let mut outcomes = match result {
        Ok(outcomes) => outcomes.into_iter(),
        Err(error) => {
            for reply in replies {
                // The caller may have stopped waiting.
                reply.send(Err(error)).ok();
            }
            return;
        }
    };
    for (reply, count) in replies.into_iter().zip(counts) {
        let share: Outcomes = outcomes.by_ref().take(*count).collect();
        let complete = share.len() == *count;
        reply.send(if complete { Ok(share) } else { Err(NotCommitted::Unknown) }).ok();
    }
}

fn refuse(groups: Vec<Waiting>, error: NotCommitted) {
    for group in groups {
        group.reply.send(Err(error)).ok();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: clients that one entry answered and that write again share the next entry. A client that never stops
    // writing does not block the others.
    #[tokio::test]
    async fn who_is_ready_to_write_travels_together() {
        let (queue, waiting) = mpsc::channel(WAITING_MAX);
        let answers: Vec<_> = (0..256)
            .map(|_| {
                let (answer, answered) = oneshot::channel::<()>();
                let queue = queue.clone();
                tokio::spawn(async move {
                    answered.await.expect("an answer");
                    queue.send(()).await
                });
                answer
            })
            .collect();
        answers.into_iter().for_each(|answer| answer.send(()).expect("somebody waits"));
        others_write(&waiting).await;
        assert_eq!(waiting.len(), 256);
        tokio::spawn(async move {
            while queue.try_send(()).is_ok() {
                tokio::task::yield_now().await;
            }
        });
        others_write(&waiting).await;
        assert!(waiting.len() < WAITING_MAX);
    }
}
