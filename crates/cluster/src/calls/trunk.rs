//! What the cluster knows about the trunks of its configuration besides their settings: passwords, the calls on them,
//! and what each node finds out about them.

use std::{
    fmt::{self, Debug},
    net::{IpAddr, SocketAddr},
};

use serde::{Deserialize, Serialize};
use tandem_routing::{
    entity::contact_bytes,
    name::Name,
    row_map::Ordered,
    table::{Row, Table, TableTag},
    time::ClusterTime,
};

use super::{
    leg::{Endpoint, Transport},
    passed::PassedHeader,
};
use crate::{
    command::AdmitCall,
    ids::{ContactId, Epoch, LegId, NodeId, TenantId},
    machine::Machine,
    seal::Sealed,
};

/// A leg that a configured trunk carries. These rows count against the trunk's capacity.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrunkLeg {
    pub leg: LegId,
    pub tenant: TenantId,
    pub trunk: Name,
    /// The latest INVITE of an outgoing call. It is logged before it is sent, so any node can cancel it.
    pub invite: Option<TrunkInvite>,
}

/// What a CANCEL must repeat of an INVITE to a trunk, beyond what the leg's id gives.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrunkInvite {
    /// Request-URI and To.
    pub to: String,
    pub from: String,
    /// Rises with each address, trunk and challenge.
    pub cseq: u32,
    pub peer: Endpoint,
    pub transport: Transport,
}

impl Debug for TrunkInvite {
    /// Without URIs: they hold numbers.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("TrunkInvite");
        fields.field("cseq", &self.cseq).field("peer", &self.peer).finish_non_exhaustive()
    }
}

/// The INVITE that an owner is about to send, and its trunk.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dials {
    pub trunk: Name,
    pub invite: TrunkInvite,
}

/// An incoming call with its trunk and the headers to pass on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdmitTrunkCall {
    pub call: AdmitCall,
    /// `None`: a trunk of the node's settings file.
    pub trunk: Option<Name>,
    /// Headers of the INVITE.
    pub passed: Vec<PassedHeader>,
}

/// Whether a node reaches a trunk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum Health {
    /// The trunk has no health checks, or the first is still under way.
    #[default]
    Unchecked,
    /// At least one address answers.
    Reachable,
    /// No address answers, or the trunk's names lead to none.
    Unreachable,
}

/// The state of a node's registration at a carrier.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum Registration {
    /// This node does not register, or has no answer yet.
    #[default]
    None,
    Registered,
    Refused {
        status: u16,
    },
    Unanswered,
}

impl Registration {
    /// True for a failure that another node may not have. Refused credentials are the same at all nodes.
    #[must_use]
    pub fn may_work_elsewhere(self) -> bool {
        match self {
            Self::None | Self::Registered | Self::Refused { status: 401 | 407 } => false,
            Self::Refused { .. } | Self::Unanswered => true,
        }
    }
}

/// What a node has found out about a trunk. It counts while the node's epoch lasts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrunkReport {
    pub trunk: Name,
    pub node: NodeId,
    pub epoch: Epoch,
    pub health: Health,
    pub registration: Registration,
    pub since: ClusterTime,
}

/// The password of a trunk's account, sealed for [`password_context`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrunkPassword {
    pub trunk: Name,
    pub sealed: Sealed,
}

/// What a trunk's password is sealed for.
#[must_use]
pub fn password_context(trunk: &Name) -> Vec<u8> {
    format!("tandem/trunk-password/1\0{trunk}").into_bytes()
}

/// A trunk as operators see it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct TrunkStatus {
    /// The trunk's calls in both directions, at all nodes.
    pub calls: usize,
    pub has_password: bool,
    /// The node that should register it.
    pub registrar: Option<NodeId>,
    /// The reports of running nodes, in the order of their ids.
    pub reports: Vec<TrunkReport>,
}

impl Row for TrunkLeg {
    type Key = LegId;
    type RowMap<V: Clone + Debug> = Ordered<LegId, V>;
    const TABLE: TableTag = TableTag::TrunkLeg;
    const VERSION: u8 = 1;

    fn key(&self) -> LegId {
        self.leg
    }
    fn tenant(&self) -> TenantId {
        self.tenant
    }
    fn write_key(id: &LegId, to: &mut Vec<u8>) {
        to.extend_from_slice(&contact_bytes(ContactId { group: id.group, ordinal: id.ordinal }));
    }
}

impl Row for TrunkReport {
    type Key = (NodeId, Name);
    type RowMap<V: Clone + Debug> = Ordered<(NodeId, Name), V>;
    const TABLE: TableTag = TableTag::TrunkReport;
    const VERSION: u8 = 1;

    fn key(&self) -> (NodeId, Name) {
        (self.node, self.trunk.clone())
    }
    fn tenant(&self) -> TenantId {
        TenantId::CLUSTER
    }
    fn write_key((node, trunk): &(NodeId, Name), to: &mut Vec<u8>) {
        to.extend_from_slice(&node.0.to_be_bytes());
        to.extend_from_slice(trunk.as_str().as_bytes());
    }
}

impl Row for TrunkPassword {
    type Key = Name;
    type RowMap<V: Clone + Debug> = Ordered<Name, V>;
    const TABLE: TableTag = TableTag::TrunkPassword;
    const VERSION: u8 = 1;

    fn key(&self) -> Name {
        self.trunk.clone()
    }
    fn tenant(&self) -> TenantId {
        TenantId::CLUSTER
    }
    fn write_key(trunk: &Name, to: &mut Vec<u8>) {
        to.extend_from_slice(trunk.as_str().as_bytes());
    }
}

pub(crate) fn socket(at: &Endpoint) -> Option<SocketAddr> {
    let address: IpAddr = at.address.parse().ok()?;
    (at.port > 0).then_some(SocketAddr::new(address, at.port))
}

impl Machine {
    pub(crate) fn trunk_passwords(&self) -> &Table<TrunkPassword> {
        &self.trunk_passwords
    }
}
