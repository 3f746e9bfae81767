//! Who sits at which phone, agents' PINs, and feature codes.
//!
//! Every agent has a phone of their own, with their name and id; it needs no row here. A shared phone has a [`Seat`] while
//! an agent sits at it.

use std::fmt::Debug;

use serde::{Deserialize, Serialize};
use tandem_flow::play::SoundId;
use tandem_routing::{
    name::Name,
    row_map::Ordered,
    table::{Row, Table, TableTag},
};

use super::leg::Owner;
use crate::{
    ids::{AgentId, ContactId, PhoneId, TenantId},
    machine::Machine,
    seal::Sealed,
};

/// An agent at a shared phone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seat {
    pub tenant: TenantId,
    pub phone: PhoneId,
    pub agent: AgentId,
}

/// The digits with which an agent signs in at a shared phone, sealed for [`pin_context`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pin {
    pub tenant: TenantId,
    pub agent: AgentId,
    pub sealed: Sealed,
}

/// The context under which a PIN is sealed: whose it is.
#[must_use]
pub fn pin_context(tenant: TenantId, agent: &Name) -> Vec<u8> {
    format!("tandem/pin/1/{}/{agent}", tenant.0).into_bytes()
}

/// A change of a shared phone or a PIN, or a feature code. Stored, so only append.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PhoneCommand {
    /// Stores what a shared phone proves itself with, as for an agent's own.
    PutCredential {
        tenant: TenantId,
        phone: Name,
        realm: String,
        sealed: Sealed,
    },
    PutPin {
        tenant: TenantId,
        agent: Name,
        sealed: Sealed,
    },
    /// Seats an agent, or nobody, at a shared phone.
    Seat {
        tenant: TenantId,
        phone: Name,
        agent: Option<Name>,
    },
    /// A phone has dialled a feature code.
    Dialled {
        phone: PhoneId,
        code: Code,
    },
    /// A registration at this node has run out, or its connection has closed. Those at other sites go on.
    Lapse {
        phone: PhoneId,
        contact_uri: String,
        edge: Owner,
    },
}

/// A feature code. Appended to, never reordered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Code {
    Ready,
    /// The agent pauses. The digit names the reason.
    NotReady(Option<char>),
    /// The proposer has checked the agent's PIN, unless this is their own phone.
    SignIn(AgentId),
    SignOut,
    /// The agent wants to hear the oldest voicemail that waits for them.
    FirstMessage,
    /// They leave this one waiting, and want the next.
    KeepMessage(ContactId),
    /// They have dealt with this one, and want the next.
    SettleMessage(ContactId),
    /// They have hung up on a voicemail.
    StopListening,
}

/// A voicemail as a phone plays it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SpokenMessage {
    pub contact: ContactId,
    /// The digits of the caller's number.
    pub caller: Vec<SoundId>,
    /// For a message in the stores this is the id of no audio, and the proposer puts the true one in its place.
    pub recording: SoundId,
}

impl Row for Seat {
    type Key = PhoneId;
    type RowMap<V: Clone + Debug> = Ordered<PhoneId, V>;
    const TABLE: TableTag = TableTag::Seat;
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

impl Row for Pin {
    type Key = AgentId;
    type RowMap<V: Clone + Debug> = Ordered<AgentId, V>;
    const TABLE: TableTag = TableTag::Pin;
    const VERSION: u8 = 1;

    fn key(&self) -> AgentId {
        self.agent
    }
    fn tenant(&self) -> TenantId {
        self.tenant
    }
    fn write_key(key: &AgentId, to: &mut Vec<u8>) {
        to.extend_from_slice(&key.0.to_be_bytes());
    }
}

impl Machine {
    pub(crate) fn seats(&self) -> &Table<Seat> {
        &self.seats
    }
}
