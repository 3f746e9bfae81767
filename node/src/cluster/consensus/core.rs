//! A running member: Raft, the store, and the state that its tasks share.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use openraft::type_config::async_runtime::watch::WatchReceiver;
use parking_lot::Mutex;
use tandem_cluster::{
    command::{Command, Outcome},
    ids::{DiskId, NodeId},
    node::Node,
};
use tandem_raft_store::{NodeRecord, StoreHandle};
use tandem_routing::time::UtcMillis;
use tonic::{Code, Request};

use super::{
    batcher::Batcher,
    elections::Elections,
    propose_error::ProposeError,
    proposer::{Proposer, Then},
    quorum::Quorum,
};
use crate::{
    cluster::{
        consensus::Alone,
        liveness::{HealthReports, Intake, LeaseTable, LeaseWatch, ProgressCounter},
        replica::{Clock, Observed, Raft, Replica, WallClocks},
        transport::{
            MESSAGE_BYTES_MAX, Member, Peers, Purpose, RoundTrips, SnapshotTransfers, named_leader,
        },
    },
    node_config::ClusterConfig,
    rpc::{peer_client::PeerClient, support_client::SupportClient},
};

/// Time for a node to catch up before a read.
/// At the limit: UNAVAILABLE.
const READ_WAIT: Duration = Duration::from_secs(3);

/// How long one step of founding or joining may take.
pub(crate) const STEP_WITHIN: Duration = Duration::from_secs(10);

/// The handles and shared state of a running member.
#[derive(Debug)]
pub struct Core {
    /// This node's identity.
    pub member: Member,
    pub config: ClusterConfig,
    /// Raft itself.
    pub raft: Raft,
    /// The store's handle: reads and snapshots.
    pub store: StoreHandle<Replica>,
    /// Connections to the others.
    pub peers: Peers,
    /// ClusterTime here.
    pub clock: Arc<Clock>,
    /// Work that applied entries have triggered.
    pub observed: Arc<Observed>,
    /// Writes commands to the log while this node leads.
    pub batcher: Batcher,
    /// This node's own commands.
    pub proposer: Proposer,
    /// Proof of leadership.
    pub quorum: Quorum,
    /// Cheaper proof from heartbeats, for lease renewals that can wait.
    pub renewals: Quorum,
    /// This node's lease.
    pub lease: LeaseWatch,
    /// The copy of the machine, while this node serves alone.
    pub alone: Alone,
    /// Shows that call control is running.
    pub call_progress: ProgressCounter,
    /// Operators' tests of trunks, on their way to call control.
    pub trunk_tests: crate::trunk_tests::TrunkTests,
    /// What browsers ask of call control.
    pub browsers: crate::browsers::Browsers,
    /// The desks' questions about callers, on their way to the index of callers.
    pub caller_lookups: crate::caller_lookups::CallerLookups,
    /// Whether new callers are accepted.
    pub intake: Intake,
    /// The other nodes' wall-clock times.
    pub wall_clocks: Arc<WallClocks>,
    /// Counts installed snapshots. The installer locks it from before it records the gap in the history until the
    /// snapshot is in force. The task that closes the gap locks it too, so it cannot close the gap of a newer snapshot.
    pub installed: tokio::sync::Mutex<u64>,
    /// How well nodes would lead.
    pub health: HealthReports,
    /// Held while the leader changes the membership.
    pub membership: tokio::sync::Mutex<()>,
    /// The election timeouts, fixed while Raft runs.
    pub elections: Elections,
    /// Snapshots that are being sent or received.
    pub transfers: SnapshotTransfers,
    /// Round trips to the other nodes.
    pub round_trips: RoundTrips,
    /// The other nodes' leases, while this node leads.
    pub lease_table: LeaseTable,
    /// When this node last heard a leader.
    pub leader_heard: Mutex<Instant>,
}

/// Why a linearizable read failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// No leader proved its quorum in time.
    #[error(
        "no quorum confirmed this reading in time: this site may be cut off; ask another node, or see what \
         this one knows with `tandem cluster status --consistency local`"
    )]
    NoQuorum,
    /// This node lags.
    #[error("this node has not caught up with the cluster yet; try again, or ask another node")]
    Behind,
    /// This node is not sent the log, so waiting would never end.
    #[error("the cluster does not know this node, or knows it with another disk; ask another node")]
    NotMember,
}

impl Core {
    /// The record of a node in the membership.
    #[must_use]
    pub fn record(&self, node: NodeId) -> Option<NodeRecord> {
        let metrics = self.raft.server_metrics();
        let view = metrics.borrow_watched();
        view.membership_config.membership().get_node(&node.0).cloned()
    }

    /// The voters; during a change, the new ones.
    #[must_use]
    pub fn voters(&self) -> Vec<NodeId> {
        let metrics = self.raft.server_metrics();
        let view = metrics.borrow_watched();
        let sets = view.membership_config.membership().get_joint_config();
        sets.last().into_iter().flatten().map(|id| NodeId(*id)).collect()
    }

    /// The other members of the cluster.
    #[must_use]
    pub fn others(&self) -> Vec<NodeId> {
        let metrics = self.raft.server_metrics();
        let view = metrics.borrow_watched();
        let nodes = view.membership_config.membership().nodes();
        nodes.map(|(id, _)| NodeId(*id)).filter(|id| *id != self.member.node).collect()
    }

    /// The applied index while committed entries wait to be applied; `None` when none wait or a snapshot is arriving.
    pub(crate) fn applying(&self) -> Option<u64> {
        if self.transfers.to(self.member.node).is_some() {
            return None;
        }
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let index = |id: &Option<tandem_raft_store::LogId>| id.map_or(0, |id| id.index);
        let (committed, applied) =
            (index(&metrics.cluster_committed), index(&metrics.last_applied));
        (committed > applied).then_some(applied)
    }

    /// The leader that this node believes in.
    #[must_use]
    pub fn leader(&self) -> Option<NodeId> {
        self.raft.server_metrics().borrow_watched().current_leader.map(NodeId)
    }

    /// Records that a message from a leader arrived.
    pub fn hears_leader(&self) {
        *self.leader_heard.lock() = Instant::now();
    }

    /// True for a follower to which no leader has sent anything for a whole lease. It may still reach the leader, as
    /// behind a firewall that admits no connection, but it learns of no decision.
    #[must_use]
    pub(crate) fn hears_no_leader(&self) -> bool {
        !self.raft.is_leader() && self.leader_silent_ms() > self.config.lease_ms
    }

    /// How far this machine's clock is ahead of the cluster's; `None` before the cluster has one.
    #[must_use]
    pub fn clock_offset_ms(&self) -> Option<i64> {
        let wall = self.store.read(|replica, _| replica.0.queue().counters().wall)?;
        let cluster_ms = i64::try_from(wall.utc_at(self.clock.now()).0).ok()?;
        Some(jiff::Timestamp::now().as_millisecond() - cluster_ms)
    }

    /// The same, if it is enough to tell the operator. Without a lease, this node does not know the cluster's time.
    #[must_use]
    pub fn wrong_clock_ms(&self) -> Option<i64> {
        const RIGHT_WITHIN_MS: i64 = 5_000;
        if !self.lease.is_held() {
            return None;
        }
        self.clock_offset_ms().filter(|offset_ms| offset_ms.abs() > RIGHT_WITHIN_MS)
    }

    /// Time since a leader was last heard. On the leader: since a quorum last answered.
    #[must_use]
    pub fn leader_silent_ms(&self) -> u64 {
        let metrics = self.raft.metrics();
        // Drop the borrow before calling Raft again: a second borrow would deadlock with a waiting writer.
        let (alone, quorum) = {
            let metrics = metrics.borrow_watched();
            let mut voters = metrics.membership_config.membership().voter_ids();
            (voters.all(|voter| voter == metrics.id), metrics.last_quorum_acked)
        };
        let silent = match quorum {
            // A single voter needs no acknowledgement, and openraft records none.
            _ if alone && self.raft.is_leader() => Duration::ZERO,
            Some(acked) if self.raft.is_leader() => openraft::Instant::elapsed(&*acked),
            _ => self.leader_heard.lock().elapsed(),
        };
        u64::try_from(silent.as_millis()).unwrap_or(u64::MAX)
    }

    /// A client for another node's peer service, and its disk for the request's claim.
    ///
    /// # Errors
    /// UNAVAILABLE when the node is not in the membership or has no usable address.
    pub fn peer(
        &self,
        node: NodeId,
    ) -> Result<(PeerClient<tonic::transport::Channel>, DiskId), tonic::Status> {
        let record = self.record(node).ok_or_else(|| {
            tonic::Status::unavailable(format!("{node} is not in the membership"))
        })?;
        let channel = self
            .peers
            .channel(record.raft_address(), Purpose::Command)
            .map_err(|error| tonic::Status::unavailable(error.to_string()))?;
        Ok((PeerClient::new(channel), DiskId(record.disk().0)))
    }

    /// A client for what another node tells operators. Its connection carries nothing that calls wait for.
    pub(crate) fn support_of(
        &self,
        node: NodeId,
    ) -> Result<SupportClient<tonic::transport::Channel>, tonic::Status> {
        let record = self
            .record(node)
            .ok_or_else(|| tonic::Status::not_found(format!("{node} is not in the membership")))?;
        let channel = self
            .peers
            .channel(record.raft_address(), Purpose::Support)
            .map_err(|error| tonic::Status::unavailable(error.to_string()))?;
        Ok(SupportClient::new(channel).max_decoding_message_size(MESSAGE_BYTES_MAX))
    }

    /// A signed request to another node.
    #[must_use]
    pub fn signed<T>(&self, to: NodeId, disk: DiskId, message: T) -> Request<T> {
        let mut request = Request::new(message);
        self.member.sign(to, disk, request.metadata_mut());
        request
    }

    /// Proposes a command and keeps retrying it, even after `within` has passed.
    ///
    /// # Errors
    /// [`ProposeError`].
    pub async fn propose(
        &self,
        command: Command,
        within: Duration,
    ) -> Result<Outcome, ProposeError> {
        self.proposer.propose(command, None, within, Then::Pursue).await
    }

    /// What time it is for people, by the log, and by this node's clock before the log knows.
    #[must_use]
    pub fn utc(&self) -> UtcMillis {
        let wall = self.view(|replica, _| replica.0.queue().counters().wall);
        let own =
            || UtcMillis(jiff::Timestamp::now().as_millisecond().try_into().unwrap_or_default());
        wall.map_or_else(own, |anchor| anchor.utc_at(self.clock.now()))
    }

    /// The log's time as it counts for the expiry of recordings.
    #[must_use]
    pub fn keeping_time(&self) -> tandem_routing::time::ClusterTime {
        let now = self.clock.now();
        self.view(|replica, _| replica.0.keeping_time(now))
    }

    /// Whether a node is up, as far as this one has applied the log.
    #[must_use]
    pub fn is_up(&self, node: NodeId) -> bool {
        self.store.read(|replica, _| replica.0.nodes().get(&node).is_some_and(Node::is_up))
    }

    /// Waits until this node has applied everything that was committed before this call.
    ///
    /// # Errors
    /// [`ReadError`].
    pub async fn linearize(&self) -> Result<(), ReadError> {
        let index = self.read_index_in_time().await?;
        self.raft
            .wait(Some(READ_WAIT))
            .applied_index_at_least(Some(index), "a linearizable read")
            .await
            .map(|_| ())
            .map_err(|_| ReadError::Behind)
    }

    /// The index up to which a majority has just confirmed the log.
    pub(crate) async fn read_index_in_time(&self) -> Result<u64, ReadError> {
        tokio::time::timeout(READ_WAIT, self.read_index()).await.map_err(|_| ReadError::NoQuorum)?
    }

    async fn read_index(&self) -> Result<u64, ReadError> {
        let mut leader = self.leader();
        // A former leader names the current one in its refusal.
        for _ in 0..2 {
            let Some(at) = leader else { break };
            if at == self.member.node {
                return self.quorum.prove().await.ok_or(ReadError::NoQuorum);
            }
            let Ok((mut client, disk)) = self.peer(at) else { break };
            let request = self.signed(at, disk, tandem_proto::cluster::v1::ReadIndexRequest {});
            match client.read_index(request).await {
                Ok(reply) => return Ok(reply.into_inner().index),
                Err(status) if status.code() == Code::NotFound => return Err(ReadError::NotMember),
                Err(status) => leader = named_leader(&status).flatten(),
            }
        }
        Err(ReadError::NoQuorum)
    }
}
