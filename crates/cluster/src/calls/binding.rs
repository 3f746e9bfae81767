//! Registrations of agents' phones (RFC 3261 section 10), and their sealed secrets.

use std::fmt::Debug;

use serde::{Deserialize, Serialize};
use tandem_routing::{
    digest::row_hash,
    row_map::Ordered,
    table::{Row, TableTag},
    time::ClusterTime,
};

use super::leg::{Owner, Transport};
use crate::{
    ids::{PhoneId, TenantId},
    seal::Sealed,
};

/// Where a phone is reached.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PhoneTarget {
    /// Its Contact URI.
    pub contact_uri: String,
    pub transport: Transport,
    /// Source of its REGISTER: where packets go when the Contact is behind NAT.
    pub source: String,
    /// The node that the phone registered through; only it can use a connection.
    pub edge: Owner,
}

impl std::fmt::Debug for PhoneTarget {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "PhoneTarget({:?} {} by {:?})", self.transport, self.source, self.edge)
    }
}

/// One registered contact of an agent's phone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Binding {
    pub tenant: TenantId,
    pub phone: PhoneId,
    /// Where it is.
    pub target: PhoneTarget,
    /// Call-ID and CSeq of the REGISTER: an older one never undoes a newer one. Behind a blank, which no Call-ID has,
    /// follow a mark of a restart and the [`FlowId`].
    pub call_id: String,
    /// See `call_id`.
    pub cseq: u32,
    /// When the binding was last written here; the newest is called first.
    pub written: ClusterTime,
    /// The replicated lifetime; the edge writes again after half of it, whatever the phone does in
    /// between.
    pub expires: ClusterTime,
}

/// A digest of the `+sip.instance` by which a phone names itself (RFC 5626).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Instance(pub u64);

/// One of a phone's connections. It keeps this name when it is made anew from another port.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FlowId {
    pub instance: Instance,
    pub reg_id: u32,
}

const FLOW_MARK: &str = " flow ";

impl FlowId {
    /// URNs of phones are the same in any letter case.
    #[must_use]
    pub fn new(instance: &[u8], reg_id: u32) -> Self {
        Self { instance: Instance(row_hash(&instance.to_ascii_lowercase(), &[]) as u64), reg_id }
    }

    /// The `call_id` of this flow's binding.
    #[must_use]
    pub fn behind(self, call_id: &str) -> String {
        format!("{call_id}{FLOW_MARK}{:x} {}", self.instance.0, self.reg_id)
    }
}

impl Binding {
    #[must_use]
    pub fn flow(&self) -> Option<FlowId> {
        let (instance, reg_id) = self.call_id.rsplit_once(FLOW_MARK)?.1.split_once(' ')?;
        let instance = Instance(u64::from_str_radix(instance, 16).ok()?);
        Some(FlowId { instance, reg_id: reg_id.parse().ok()? })
    }

    #[must_use]
    pub fn call_id_without_flow(&self) -> &str {
        self.call_id.rsplit_once(FLOW_MARK).map_or(&self.call_id, |(call_id, _)| call_id)
    }
}

impl Row for Binding {
    type Key = (PhoneId, String);
    type RowMap<V: Clone + Debug> = Ordered<(PhoneId, String), V>;
    const TABLE: TableTag = TableTag::Binding;
    const VERSION: u8 = 1;

    fn key(&self) -> (PhoneId, String) {
        (self.phone, self.target.contact_uri.clone())
    }
    fn tenant(&self) -> TenantId {
        self.tenant
    }
    fn write_key(key: &(PhoneId, String), to: &mut Vec<u8>) {
        to.extend_from_slice(&key.0.0.to_be_bytes());
        to.extend_from_slice(key.1.as_bytes());
    }
}

/// What an agent's phone proves itself with: digests of the password (RFC 7616 A1), sealed before
/// they are proposed. The password itself is nowhere.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Credential {
    pub tenant: TenantId,
    pub phone: PhoneId,
    /// The realm that the digests were made for.
    pub realm: String,
    /// MD5 (16 bytes), then SHA-256 (32 bytes), sealed.
    pub sealed: Sealed,
}

/// The context under which a credential is sealed: whose it is.
#[must_use]
pub fn credential_context(agent: &str, realm: &str) -> Vec<u8> {
    format!("tandem/credential/1/{realm}/{agent}").into_bytes()
}

impl Row for Credential {
    type Key = PhoneId;
    type RowMap<V: Clone + Debug> = Ordered<PhoneId, V>;
    const TABLE: TableTag = TableTag::Credential;
    const VERSION: u8 = 1;

    fn key(&self) -> PhoneId {
        self.phone
    }
    fn tenant(&self) -> TenantId {
        self.tenant
    }
    fn write_key(key: &PhoneId, to: &mut Vec<u8>) {
        to.extend_from_slice(&key.0.to_be_bytes());
    }
}
