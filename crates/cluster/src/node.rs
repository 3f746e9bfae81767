//! Nodes of the cluster, and the rows that belong to no call: header, exactly-once windows,
//! digest checkpoints.

use std::{collections::BTreeMap, fmt::Debug};

use serde::{Deserialize, Serialize};
use tandem_routing::{
    digest::Digest,
    name::Name,
    row_map::Ordered,
    table::{Row, TableTag},
    time::ClusterTime,
};

use crate::{
    command::EncodedOutcomes,
    endpoint::{Endpoint, Transport},
    ids::{BootId, ClusterId, DiskId, Epoch, NodeId, SiteId, TenantId},
};

/// Facts about the cluster as a whole: one row.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Header {
    /// Which cluster; zero before it is initialised.
    pub cluster: ClusterId,
    /// Behaviour that changes results is gated on this; raised by an entry when every node
    /// supports it.
    pub machine_version: u16,
}

/// Where a node listens for SIP.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SipEndpoint {
    /// UDP or TCP.
    pub transport: Transport,
    /// Address and port, as they stand in Via and Contact.
    pub at: Endpoint,
}

/// The media relay beside a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RelayRecord {
    /// Its name, unique in the cluster.
    pub id: Name,
    /// Where it takes control calls.
    pub control: Endpoint,
    /// Where it takes QUIC links.
    pub link: Endpoint,
}

/// The state of a node in its current epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum NodeState {
    /// Admitted, has not started yet.
    Admitted,
    /// Running, as far as its lease tells.
    Up,
    /// Declared lost; it must register anew to act again.
    Lost { since: ClusterTime },
    /// Said goodbye in order.
    Stopped { since: ClusterTime },
    /// Taken out of the cluster for ever. The row stays, so that its number and its disk are never
    /// used again (D1).
    Removed { since: ClusterTime },
}

/// Whether a node's state is trusted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Verdict {
    /// Yes.
    Trusted,
    /// Its digest differed from the majority's at this log index: it leaves service (R7).
    Diverged { index: u64 },
}

/// Whether a node takes new work.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Duty {
    /// The node takes new work.
    Serving,
    /// An operator empties it, before maintenance.
    Draining {
        /// When the node began to drain.
        since: ClusterTime,
    },
}

/// One node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Node {
    /// Its number, never reused.
    pub id: NodeId,
    pub name: Name,
    /// Where it stands.
    pub site: SiteId,
    /// The only disk that this id is valid with (D1).
    pub disk: DiskId,
    /// Its current or last epoch; 0 before the first.
    pub epoch: Epoch,
    /// The boot that this epoch was granted to.
    pub boot: BootId,
    /// Running, lost or stopped.
    pub state: NodeState,
    /// Trusted or not.
    pub verdict: Verdict,
    /// Highest machine version that it supports.
    pub supports: u16,
    /// Where peers reach it for Raft and forwarding.
    pub cluster_address: Endpoint,
    /// Where operators and applications reach it.
    pub api_address: Endpoint,
    /// Where it speaks SIP.
    pub sip: Vec<SipEndpoint>,
    /// The relay beside it.
    pub relay: Option<RelayRecord>,
    /// Whether it takes new work; each epoch begins with [`Duty::Serving`].
    pub duty: Duty,
}

/// A node's row as version 1 had it.
#[derive(Serialize, Deserialize)]
struct NodeV1 {
    id: NodeId,
    name: Name,
    site: SiteId,
    disk: DiskId,
    epoch: Epoch,
    boot: BootId,
    state: NodeState,
    verdict: Verdict,
    supports: u16,
    cluster_address: Endpoint,
    api_address: Endpoint,
    sip: Vec<SipEndpoint>,
    relay: Option<RelayRecord>,
}

impl From<NodeV1> for Node {
    fn from(old: NodeV1) -> Self {
        Self {
            id: old.id,
            name: old.name,
            site: old.site,
            disk: old.disk,
            epoch: old.epoch,
            boot: old.boot,
            state: old.state,
            verdict: old.verdict,
            supports: old.supports,
            cluster_address: old.cluster_address,
            api_address: old.api_address,
            sip: old.sip,
            relay: old.relay,
            duty: Duty::Serving,
        }
    }
}

impl Row for Node {
    type Key = NodeId;
    type RowMap<V: Clone + Debug> = Ordered<NodeId, V>;
    const TABLE: TableTag = TableTag::Node;
    const VERSION: u8 = 2;

    fn key(&self) -> NodeId {
        self.id
    }
    fn tenant(&self) -> TenantId {
        TenantId::CLUSTER
    }
    fn write_key(id: &NodeId, to: &mut Vec<u8>) {
        to.extend_from_slice(&id.0.to_be_bytes());
    }

    fn decode_older(version: u8, body: &[u8]) -> Option<Self> {
        (version == 1).then_some(())?;
        let (old, []) = postcard::take_from_bytes::<NodeV1>(body).ok()? else { return None };
        Some(old.into())
    }
}

impl Node {
    /// True when the node may act.
    #[must_use]
    pub fn is_up(&self) -> bool {
        self.state == NodeState::Up && self.verdict == Verdict::Trusted
    }

    /// True unless it was taken out of the cluster.
    #[must_use]
    pub fn is_member(&self) -> bool {
        !matches!(self.state, NodeState::Removed { .. })
    }

    /// True when an operator empties it: what it has may go on, and nothing new is for it.
    #[must_use]
    pub fn is_draining(&self) -> bool {
        matches!(self.duty, Duty::Draining { .. })
    }
}

/// The trunk through which a node places callbacks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutboundTrunk {
    pub node: NodeId,
    /// The node sets its trunk again in each epoch.
    pub epoch: Epoch,
    /// Where the trunk takes calls, over UDP.
    pub trunk: Endpoint,
}

/// Exactly-once window of one node: sequences below `ack_below` are forgotten.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Window {
    pub node: NodeId,
    /// The node's epoch that this row belongs to.
    pub epoch: Epoch,
    /// The proposer needs no reply below this any more.
    pub ack_below: u64,
}

/// The remembered replies to commands that a node numbered one after the other, and that one entry brought.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplyRow {
    /// The node that proposed the commands.
    pub node: NodeId,
    /// The node's epoch that this row belongs to.
    pub epoch: Epoch,
    /// The last of them.
    pub last: u64,
    /// What became of each, up to the last.
    pub outcomes: EncodedOutcomes,
}

impl ReplyRow {
    /// The encoded [`crate::command::Outcome`] of this command, if it is among them.
    #[must_use]
    pub fn outcome(&self, sequence: u64) -> Option<&[u8]> {
        let behind = usize::try_from(self.last.checked_sub(sequence)?).ok()?;
        self.outcomes.get(self.outcomes.len().checked_sub(behind + 1)?)
    }
}

/// Version 1 had a row for each command.
#[derive(Deserialize)]
struct ReplyRowV1 {
    node: NodeId,
    epoch: Epoch,
    sequence: u64,
    outcome: Vec<u8>,
}

impl ReplyRow {
    fn of_version_1(body: &[u8]) -> Option<Self> {
        let (old, []) = postcard::take_from_bytes::<ReplyRowV1>(body).ok()? else { return None };
        let ReplyRowV1 { node, epoch, sequence, outcome } = old;
        let mut outcomes = EncodedOutcomes::default();
        outcomes.push_encoded(&outcome);
        Some(Self { node, epoch, last: sequence, outcomes })
    }
}

/// The remembered reply to an API call with an idempotency key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct IdempotencyRow {
    /// The key, as the application chose it.
    pub key: String,
    /// Of the command that it was used with ([`crate::command::Command::fingerprint`]).
    pub fingerprint: u128,
    /// Encoded [`crate::command::Outcome`].
    pub outcome: Vec<u8>,
    /// When it is forgotten.
    pub expires: ClusterTime,
}

/// Digests that the nodes reported for one log index.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checkpoint {
    /// The index after which they were taken.
    pub index: u64,
    /// Who reported what.
    pub reports: BTreeMap<NodeId, Digest>,
}

macro_rules! cluster_row {
    ($row:ident, $table:ident, $key:ty, $make:expr, |$id:ident| $bytes:expr) => {
        cluster_row!($row, $table, 1, |_, _| None, $key, $make, |$id| $bytes);
    };
    (
        $row:ident, $table:ident, $version:literal, $older:expr, $key:ty, $make:expr,
        |$id:ident| $bytes:expr
    ) => {
        impl Row for $row {
            type Key = $key;
            type RowMap<V: Clone + Debug> = Ordered<$key, V>;
            const TABLE: TableTag = TableTag::$table;
            const VERSION: u8 = $version;

            fn key(&self) -> $key {
                let make: fn(&Self) -> $key = $make;
                make(self)
            }
            fn tenant(&self) -> TenantId {
                TenantId::CLUSTER
            }
            fn write_key($id: &$key, to: &mut Vec<u8>) {
                to.extend_from_slice(AsRef::<[u8]>::as_ref(&$bytes));
            }
            fn decode_older(version: u8, body: &[u8]) -> Option<Self> {
                let older: fn(u8, &[u8]) -> Option<Self> = $older;
                older(version, body)
            }
        }
    };
}

cluster_row!(Header, Header, (), |_| (), |_id| []);
cluster_row!(OutboundTrunk, OutboundTrunk, NodeId, |row| row.node, |id| id.0.to_be_bytes());
cluster_row!(Window, Window, NodeId, |row| row.node, |id| id.0.to_be_bytes());
cluster_row!(
    ReplyRow,
    Reply,
    2,
    |version, body| (version == 1).then(|| ReplyRow::of_version_1(body)).flatten(),
    (NodeId, Epoch, u64),
    |row| (row.node, row.epoch, row.last),
    |id| [id.0.0.to_be_bytes(), id.1.0.to_be_bytes(), id.2.to_be_bytes()].as_flattened()
);
cluster_row!(IdempotencyRow, Idempotency, String, |row| row.key.clone(), |id| id.as_bytes());
cluster_row!(Checkpoint, Checkpoint, u64, |row| row.index, |id| id.to_be_bytes());
