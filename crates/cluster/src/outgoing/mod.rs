//! Calls that the center makes (`docs/operating/calling-out.md`).
//!
//! `placing` has agents' own calls, and `internal` what differs when both ends are agents. `exit` is the one way to an
//! outside number, with its rules and limits. `promises` has callbacks for a chosen time, and `counting` the figures.

pub(crate) mod callbacks;
mod counting;
pub mod emergency;
mod exit;
mod internal;
mod placing;
mod promises;

use serde::{Deserialize, Serialize};
use tandem_routing::{
    command::{DeclineCause, Event},
    entity::{Unreached, contact_bytes},
    name::{CallerNumber, Name},
    time::UtcMillis,
};

use self::emergency::EmergencyCall;
pub(crate) use self::exit::OutgoingCall;
pub use self::{
    counting::{OutgoingInterval, OutgoingSums},
    exit::{Limit, OutsideLeg, Usage},
    internal::InternalLeg,
    placing::{Callee, Placing},
    promises::{Promise, PromiseStep},
};
use crate::{
    calls::{conversation::Target, leg::Owner},
    command::{LegFact, Outcome},
    ids::{ContactId, Ordinal, TenantId},
    machine::Machine,
    rows::rows,
};

/// Appended to, never reordered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum OutgoingCommand {
    /// Rings an agent's phone, and calls the target when they have answered. Without a queue, it is for their usual one.
    Call { tenant: TenantId, agent: Name, queue: Option<Name>, target: Target },
    /// The carrier says that the number of a placed call does not exist. The leg is over.
    WrongNumber(LegFact<()>),
    /// Promises a callback for a time. It needs an agent or a queue.
    Promise {
        tenant: TenantId,
        agent: Option<Name>,
        queue: Option<Name>,
        number: CallerNumber,
        due: UtcMillis,
    },
    /// With an agent, only a promise of their own is cancelled.
    CancelPromise { tenant: TenantId, agent: Option<Name>, id: Ordinal },
    /// A node tells how far an emergency call has come, which it makes without the log.
    NoteEmergency(Box<EmergencyCall>),
}

/// What makes a live contact an outgoing one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outgoing {
    pub contact: ContactId,
    pub tenant: TenantId,
    pub about: About,
    /// Whom the agent wants, while their own phone still rings.
    pub wanted: Option<Target>,
}

/// What the record of an outgoing call says about it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct About {
    pub kind: CallKind,
    /// Who has placed or promised it.
    pub agent: Option<Name>,
    /// For which queue.
    pub queue: Name,
    /// `None` until it is known.
    pub result: Option<CallResult>,
}

/// Appended to, never reordered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum CallKind {
    Outside,
    /// To a colleague or a queue.
    Internal,
    /// A callback that was promised for a time.
    Promised,
}

/// What has become of an attempt to call somebody. Appended to, never reordered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum CallResult {
    Answered,
    /// They were busy, or declined.
    Busy,
    NotAnswered,
    WrongNumber,
    /// The carrier, a node or a phone has failed, or a rule has changed while the agent's phone rang.
    Failed,
    /// The agent has hung up first, or has not answered their own phone.
    Cancelled,
}

rows! {
    Outgoing by ContactId: |row| (row.tenant, row.contact), |id| contact_bytes(*id);
}

impl CallKind {
    /// The direction of its contact, as the API says it.
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Outside => "outgoing",
            Self::Internal => "internal",
            Self::Promised => "promised",
        }
    }
}

impl CallResult {
    pub const ALL: [Self; 6] = [
        Self::Answered,
        Self::Busy,
        Self::NotAnswered,
        Self::WrongNumber,
        Self::Failed,
        Self::Cancelled,
    ];

    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Answered => "answered",
            Self::Busy => "busy",
            Self::NotAnswered => "not-answered",
            Self::WrongNumber => "wrong-number",
            Self::Failed => "failed",
            Self::Cancelled => "cancelled",
        }
    }
}

impl From<Unreached> for CallResult {
    fn from(why: Unreached) -> Self {
        match why {
            Unreached::NotAnswered => Self::NotAnswered,
            Unreached::Refused | Unreached::Busy => Self::Busy,
            Unreached::Unreachable | Unreached::NotCalled | Unreached::OwnerLost => Self::Failed,
            Unreached::AgentGone => Self::Cancelled,
        }
    }
}

impl From<DeclineCause> for CallResult {
    fn from(cause: DeclineCause) -> Self {
        Unreached::from(cause).into()
    }
}

impl Machine {
    /// The live contacts that are outgoing.
    #[must_use]
    pub fn outgoing(&self) -> &tandem_routing::table::Table<Outgoing> {
        &self.outgoing
    }

    pub(crate) fn outgoing_command(
        &mut self,
        proposer: Owner,
        command: &OutgoingCommand,
        events: &mut Vec<Event>,
    ) -> Outcome {
        match command {
            OutgoingCommand::Call { tenant, agent, queue, target } => {
                self.call_for_agent(self.agent_id(*tenant, agent)?, queue.as_ref(), target, events)
            }
            OutgoingCommand::WrongNumber(fact) => self.wrong_number(proposer, fact, events),
            OutgoingCommand::Promise { tenant, agent, queue, number, due } => {
                self.promise(*tenant, (agent.as_ref(), queue.as_ref()), number, *due)
            }
            OutgoingCommand::CancelPromise { tenant, agent, id } => {
                self.cancel_promise(*tenant, agent.as_ref(), *id)
            }
            OutgoingCommand::NoteEmergency(call) => self.note_emergency(call),
        }
    }
}
