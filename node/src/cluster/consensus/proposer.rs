//! Brings this node's commands into the log exactly once.
//!
//! Every command has a sequence number within its epoch. It is sent to the leader, and resent after every loss, until
//! its outcome is known; the log applies each number once (invariant R9). A caller that stops waiting learns either
//! that nothing was done or that the outcome is unknown. [`Then`] says what happens to the command after that.

use std::{
    collections::{BTreeMap, BTreeSet, btree_map::Entry},
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use openraft::type_config::async_runtime::watch::WatchReceiver;
use parking_lot::Mutex;
use tandem_cluster::{
    command::{Command, Envelope, Outcome, Rejection, Room, decode_outcome},
    ids::{Epoch, NodeId},
    limits::WINDOW_MAX,
};
use tandem_raft_store::StoreHandle;
use tandem_routing::time::Millis;
use tokio::{
    sync::{Notify, oneshot, watch},
    time::Instant,
};

use super::{
    attempt::{Lost, Stage},
    batcher::{Batcher, GROUP_MAX, NotCommitted},
    forward::Forwarder,
    pace::{Pace, SHARE_MESSAGE, may_wait},
    propose_error::ProposeError,
    timing::Timing,
};
use crate::cluster::{
    replica::{Raft, Replica},
    transport::{Member, Peers},
};

/// Commands of one epoch that may be pending at a time; more are refused.
const PENDING_MAX: usize = WINDOW_MAX as usize / 2;
/// Commands that travel to the leader in one message.
const SEND_MAX: usize = GROUP_MAX;
/// Pause after a try that did not reach a leader.
const RETRY_PAUSE: Duration = Duration::from_millis(25);
/// A command that reached no log is not retried this shortly before its deadline, or in the last quarter of a short
/// wait. A try in flight at the deadline would turn "not done" into "unknown".
const LAST_TRY: Duration = Duration::from_millis(250);
/// A try that got no answer for so long is given up and made again.
const TRY_MAX: Duration = Duration::from_secs(3);
/// How long the leader that a refusal named is trusted.
const HINT_MAX: Duration = Duration::from_secs(1);

/// What happens to a command without an outcome when its caller stops waiting.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Then {
    /// Keep sending it until its outcome is known: calls go on, and decisions about them must be recorded.
    Pursue,
    /// Stop sending it: a person who was told that it failed may have changed their mind. A try in flight may still be
    /// applied.
    Forget,
}

/// Hands commands of this node to the leader.
#[derive(Debug, Clone)]
pub struct Proposer {
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    member: Member,
    raft: Raft,
    batcher: Batcher,
    store: StoreHandle<Replica>,
    forwarder: Forwarder,
    state: Mutex<State>,
    work: Notify,
    /// Ends the wait for company.
    urgent: Notify,
    /// The epoch that the log refused, for the task that registers again.
    fenced: watch::Sender<Option<Epoch>>,
}

#[derive(Debug, Default)]
struct State {
    commands: Option<EpochCommands>,
    /// A leader that a refusal named a moment ago, newer than our own view.
    hint: Option<(NodeId, Instant)>,
}

#[derive(Debug)]
struct EpochCommands {
    epoch: Epoch,
    next: u64,
    pending: BTreeMap<u64, Pending>,
    /// The pending commands that are not in flight.
    to_send: BTreeSet<u64>,
}

impl EpochCommands {
    fn new(epoch: Epoch) -> Self {
        Self { epoch, next: 1, pending: BTreeMap::new(), to_send: BTreeSet::new() }
    }

    fn remove(&mut self, sequence: u64) -> Option<Pending> {
        self.to_send.remove(&sequence);
        self.pending.remove(&sequence)
    }
}

#[derive(Debug)]
struct Pending {
    command: Command,
    idempotency: Option<String>,
    since: Instant,
    /// The next try.
    not_before: Instant,
    /// No new try starts after this, unless an earlier one may have been applied.
    tries_end: Instant,
    stage: Stage,
    then: Then,
    reply: Option<oneshot::Sender<Result<Outcome, ProposeError>>>,
}

impl Proposer {
    /// Starts the task that sends; it ends when Raft does.
    #[must_use]
    pub fn start(
        member: Member,
        raft: Raft,
        batcher: Batcher,
        store: StoreHandle<Replica>,
        peers: Peers,
    ) -> Self {
        let inner = Arc::new(Inner {
            member,
            raft,
            batcher,
            store,
            forwarder: Forwarder::new(member, peers),
            state: Mutex::default(),
            work: Notify::new(),
            urgent: Notify::new(),
            fenced: watch::Sender::new(None),
        });
        tokio::spawn(Arc::clone(&inner).run());
        Self { inner }
    }

    /// Starts an epoch: later commands carry it. Pending commands of the previous epoch fail.
    pub fn begin_epoch(&self, epoch: Epoch) {
        self.end_epoch();
        self.inner.state.lock().commands = Some(EpochCommands::new(epoch));
    }

    /// Ends the epoch: its pending commands fail, and new ones are refused.
    pub fn end_epoch(&self) {
        let commands = self.inner.state.lock().commands.take();
        for (_, pending) in commands.into_iter().flat_map(|commands| commands.pending) {
            let error = match pending.stage {
                Stage::New => ProposeError::NotDone,
                Stage::Sent | Stage::Again | Stage::Resent => ProposeError::Unknown,
            };
            // The caller may have stopped waiting.
            pending.reply.map(|reply| reply.send(Err(error)));
        }
    }

    /// Reports when the log refuses an epoch of this node.
    #[must_use]
    pub fn fenced(&self) -> watch::Receiver<Option<Epoch>> {
        self.inner.fenced.subscribe()
    }

    /// The current epoch.
    #[must_use]
    pub fn epoch(&self) -> Option<Epoch> {
        self.inner.state.lock().commands.as_ref().map(|commands| commands.epoch)
    }

    /// Proposes a command under the current epoch and waits at most `within` for its outcome. Dropping the future
    /// counts as a timeout.
    ///
    /// # Errors
    /// [`ProposeError`]; the outcome itself may be a rejection.
    pub async fn propose(
        &self,
        command: Command,
        idempotency: Option<String>,
        within: Duration,
        then: Then,
    ) -> Result<Outcome, ProposeError> {
        if let Err(rejection) = self.check_version(&command)? {
            return Ok(Err(rejection));
        }
        let (timing, is_urgent) = (Timing::begin(&command), !may_wait(&command));
        let (reply, outcome) = oneshot::channel();
        let sequence = self.enqueue(command, idempotency, within, then, reply);
        let sequence = sequence.inspect_err(|error| timing.end(Some(error)))?;
        let asked = Asked { proposer: self, sequence };
        self.inner.work.notify_one();
        if is_urgent {
            self.inner.urgent.notify_one();
        }
        let result = match tokio::time::timeout(within, outcome).await {
            Ok(result) => result.unwrap_or(Err(ProposeError::Unknown)),
            Err(_) => Err(asked.give_up()),
        };
        timing.end(result.as_ref().err());
        result
    }

    /// Refuses a command that is newer than the version in force: an older member could not read the entry.
    fn check_version(&self, command: &Command) -> Result<Result<(), Rejection>, ProposeError> {
        // Most commands exist in every version, and need no lock on the state.
        if command.check_version(0).is_ok() {
            return Ok(Ok(()));
        }
        self.inner.store.read(|replica, _| match replica.0.header().machine_version {
            // This node has joined but has not read the log yet, so it does not know the version.
            0 => Err(ProposeError::NotRegistered),
            _ => Ok(replica.0.check_version_of(command)),
        })
    }

    fn enqueue(
        &self,
        command: Command,
        idempotency: Option<String>,
        within: Duration,
        then: Then,
        reply: oneshot::Sender<Result<Outcome, ProposeError>>,
    ) -> Result<u64, ProposeError> {
        // Check before numbering it: a number that can never be applied would block all later ones.
        command.check_size().map_err(|_| ProposeError::TooLarge)?;
        let mut state = self.inner.state.lock();
        let commands = state.commands.as_mut().ok_or(ProposeError::NotRegistered)?;
        if commands.pending.len() >= PENDING_MAX {
            return Err(ProposeError::Overloaded);
        }
        let sequence = commands.next;
        commands.next += 1;
        let now = Instant::now();
        let pending = Pending {
            command,
            idempotency,
            since: now,
            not_before: now,
            tries_end: now + within.saturating_sub(LAST_TRY.min(within / 4)),
            stage: Stage::New,
            then,
            reply: Some(reply),
        };
        commands.pending.insert(sequence, pending);
        commands.to_send.insert(sequence);
        Ok(sequence)
    }

    /// The caller has stopped waiting. Withdraws the command if it cannot have been applied.
    fn give_up(&self, sequence: u64) -> ProposeError {
        let mut state = self.inner.state.lock();
        let Some(commands) = state.commands.as_mut() else { return ProposeError::Unknown };
        let pending = commands.pending.get(&sequence).map(|pending| (pending.stage, pending.then));
        match pending {
            Some((Stage::New, _)) => {
                commands.remove(sequence);
                ProposeError::NotDone
            }
            Some((_, Then::Forget)) => {
                commands.remove(sequence);
                ProposeError::Unknown
            }
            Some((_, Then::Pursue)) | None => ProposeError::Unknown,
        }
    }

    /// Proposes a command that needs no epoch (admission, registration). Such a command is safe to repeat, so it is
    /// resent until a leader answers.
    ///
    /// # Errors
    /// [`ProposeError::NotDone`] or `Unknown` when nobody answered in time.
    pub async fn propose_unregistered(
        &self,
        command: Command,
        within: Duration,
    ) -> Result<Outcome, ProposeError> {
        let envelope = Envelope {
            node: self.inner.member.node,
            epoch: Epoch(0),
            sequence: 0,
            ack_below: 0,
            age: Millis(0),
            idempotency: None,
            command,
        };
        let (deadline, mut failure) = (Instant::now() + within, ProposeError::NotDone);
        loop {
            let sent = tokio::time::timeout_at(deadline, self.inner.send(vec![envelope.clone()]));
            match sent.await {
                Ok(Ok(outcomes)) => {
                    return outcomes.into_iter().next().ok_or(ProposeError::Unknown);
                }
                Ok(Err(Lost::NotDone)) => {}
                Ok(Err(Lost::Unknown)) => failure = ProposeError::Unknown,
                Err(_) => return Err(ProposeError::Unknown),
            }
            tokio::time::sleep(RETRY_PAUSE).await;
            if Instant::now() >= deadline {
                return Err(failure);
            }
        }
    }
}

/// A caller that waits for an outcome. However the wait ends, dropping this calls `give_up`.
struct Asked<'a> {
    proposer: &'a Proposer,
    sequence: u64,
}

impl Asked<'_> {
    fn give_up(&self) -> ProposeError {
        self.proposer.give_up(self.sequence)
    }
}

impl Drop for Asked<'_> {
    /// Nothing is pending any more when the outcome is known.
    fn drop(&mut self) {
        self.give_up();
    }
}

impl Inner {
    async fn run(self: Arc<Self>) {
        let mut pace = Pace::new(Instant::now(), SHARE_MESSAGE);
        loop {
            self.work.notified().await;
            pace.linger(&self.urgent).await;
            // Let other ready tasks propose first, so that their commands share the group.
            tokio::task::yield_now().await;
            while let Some((epoch, envelopes)) = self.take() {
                pace.count(Instant::now());
                let inner = Arc::clone(&self);
                tokio::spawn(async move { inner.try_once(epoch, envelopes).await });
            }
        }
    }

    /// The next commands to send, marked as sent.
    fn take(&self) -> Option<(Epoch, Vec<Envelope>)> {
        let mut state = self.state.lock();
        let commands = state.commands.as_mut()?;
        let ack_below = commands.pending.keys().next().copied().unwrap_or(commands.next);
        let node = self.member.node;
        let epoch = commands.epoch;
        let now = Instant::now();
        let mut room = Room::of_group(SEND_MAX);
        let mut envelopes = Vec::new();
        for sequence in &commands.to_send {
            let Some(pending) = commands.pending.get_mut(sequence) else { continue };
            let Some(sent) = pending.stage.sent().filter(|_| pending.not_before <= now) else {
                continue;
            };
            let age = pending.since.elapsed().as_millis();
            let envelope = Envelope {
                node,
                epoch,
                sequence: *sequence,
                ack_below,
                age: Millis(u64::try_from(age).unwrap_or(u64::MAX)),
                idempotency: pending.idempotency.clone(),
                command: pending.command.clone(),
            };
            // What does not fit goes with the next group; each fits one by itself.
            if room.take(&envelope).is_err() {
                break;
            }
            pending.stage = sent;
            envelopes.push(envelope);
        }
        for envelope in &envelopes {
            commands.to_send.remove(&envelope.sequence);
        }
        (!envelopes.is_empty()).then_some((epoch, envelopes))
    }

    /// One try; what got no outcome goes back to be sent again.
    async fn try_once(self: Arc<Self>, epoch: Epoch, envelopes: Vec<Envelope>) {
        let sequences: Vec<u64> = envelopes.iter().map(|envelope| envelope.sequence).collect();
        match self.send(envelopes).await {
            Ok(outcomes) => self.settle(epoch, sequences.into_iter().zip(outcomes)),
            Err(lost) => {
                self.lose(epoch, &sequences, lost);
                tokio::time::sleep(RETRY_PAUSE).await;
                self.work.notify_one();
                self.urgent.notify_one();
            }
        }
    }

    /// Records a try that ended without outcomes, and schedules the retry.
    fn lose(&self, epoch: Epoch, sequences: &[u64], lost: Lost) {
        let mut state = self.state.lock();
        let Some(commands) = state.commands.as_mut().filter(|commands| commands.epoch == epoch)
        else {
            return;
        };
        let not_before = Instant::now() + RETRY_PAUSE;
        for sequence in sequences {
            let Entry::Occupied(mut entry) = commands.pending.entry(*sequence) else { continue };
            let pending = entry.get_mut();
            pending.stage = pending.stage.lost(lost);
            pending.not_before = not_before;
            if pending.stage == Stage::New && not_before >= pending.tries_end {
                let reply = entry.remove().reply;
                // The caller may have stopped waiting.
                reply.map(|reply| reply.send(Err(ProposeError::NotDone)));
            } else {
                commands.to_send.insert(*sequence);
            }
        }
    }

    fn settle(&self, epoch: Epoch, outcomes: impl Iterator<Item = (u64, Outcome)>) {
        let mut over = false;
        {
            let mut state = self.state.lock();
            let Some(commands) = state.commands.as_mut().filter(|commands| commands.epoch == epoch)
            else {
                return;
            };
            for (sequence, outcome) in outcomes {
                over |= matches!(outcome, Err(Rejection::Fenced { .. }));
                let Some(pending) = commands.remove(sequence) else { continue };
                let heard = pending.stage.heard(outcome);
                // The caller may have stopped waiting.
                pending.reply.map(|reply| reply.send(heard));
            }
        }
        if over {
            self.fenced.send_replace(Some(epoch));
        }
    }

    /// Sends commands to the leader, and gives up when the leader changes.
    async fn send(&self, envelopes: Vec<Envelope>) -> Result<Vec<Outcome>, Lost> {
        let leader = self.leader().await.ok_or(Lost::NotDone)?;
        let outcomes = tokio::select! {
            outcomes = self.send_to(leader, envelopes) => outcomes,
            () = self.leader_is_not(leader) => Err(Lost::Unknown),
            () = tokio::time::sleep(TRY_MAX) => Err(Lost::Unknown),
        }?;
        outcomes.iter().map(|bytes| decode_outcome(bytes).map_err(|_| Lost::Unknown)).collect()
    }

    async fn send_to(&self, leader: NodeId, envelopes: Vec<Envelope>) -> Result<Vec<Bytes>, Lost> {
        let committed = if leader == self.member.node {
            self.batcher.commit(envelopes).await
        } else {
            let (address, disk) = self.member_record(leader).ok_or(Lost::NotDone)?;
            self.forwarder.commit((leader, &address, disk), &envelopes).await
        };
        committed.map_err(|error| match error {
            NotCommitted::NotLeader(hint) => {
                self.hint(hint.filter(|hint| *hint != leader));
                Lost::NotDone
            }
            NotCommitted::NoQuorum | NotCommitted::Overloaded => Lost::NotDone,
            NotCommitted::Unknown | NotCommitted::Stopped => Lost::Unknown,
        })
    }

    fn hint(&self, named: Option<NodeId>) {
        self.state.lock().hint = named.map(|leader| (leader, Instant::now()));
    }

    async fn leader(&self) -> Option<NodeId> {
        let hint = self.state.lock().hint.take();
        match hint.filter(|(_, at)| at.elapsed() < HINT_MAX) {
            Some((leader, _)) => Some(leader),
            None => self.raft.current_leader().await.map(NodeId),
        }
    }

    /// Waits until this node learns of a different leader. Its earlier belief does not count: the refusal of the last
    /// try may have named a newer leader.
    async fn leader_is_not(&self, leader: NodeId) {
        let mut metrics = self.raft.server_metrics();
        let believed = metrics.borrow_watched().current_leader;
        loop {
            let now = metrics.borrow_watched().current_leader;
            if now != believed && now.is_some_and(|now| now != leader.0) {
                return;
            }
            if metrics.changed().await.is_err() {
                return;
            }
        }
    }

    fn member_record(&self, node: NodeId) -> Option<(String, tandem_cluster::ids::DiskId)> {
        let metrics = self.raft.server_metrics();
        let view = metrics.borrow_watched();
        let record = view.membership_config.membership().get_node(&node.0)?;
        Some((record.raft_address().to_owned(), tandem_cluster::ids::DiskId(record.disk().0)))
    }
}
