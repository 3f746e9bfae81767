//! Calls that the center makes (`docs/operating/calling-out.md`).
//!
//! `placing` has agents' own calls, and `internal` what differs when both ends are agents. `exit` is the one way to an
//! outside number, with its rules and limits. `promises` has callbacks for a chosen time, and `counting` the figures.
//! `registers` has the large do-not-call lists. `emergency` lists the emergency calls, `running` has those that go on, and
//! `consulted` those that an agent makes for a caller.

pub(crate) mod callbacks;
pub mod consulted;
mod counting;
pub mod emergency;
mod exit;
mod internal;
mod placing;
mod promises;
mod raise;
pub mod registers;
pub mod running;

use serde::{Deserialize, Serialize};
use tandem_routing::{
    command::Event,
    entity::contact_bytes,
    name::{CallerNumber, Name},
    number_class::NumberRanges,
    time::UtcMillis,
};

pub(crate) use self::exit::OutgoingCall;
pub use self::{
    counting::{OutgoingInterval, OutgoingSums},
    exit::{OutsideLeg, Ranges, Usage},
    internal::InternalLeg,
    placing::{Callee, Placing},
    promises::{Promise, PromiseStep},
};
use self::{emergency::EmergencyCall, registers::RegisterCommand, running::RunningCommand};
pub use crate::calls::outside::{CallResult, Limit};
use crate::{
    calls::{conversation::Target, leg::Owner},
    command::{LegFact, Outcome, Reply},
    ids::{ContactId, Ordinal, TenantId},
    machine::Machine,
    rows::rows,
};

/// A request or report about a call that the center makes. Stored, so only append.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum OutgoingCommand {
    /// Rings an agent's phone, and calls the target when they have answered. Without a queue, it is for their usual one.
    Call {
        tenant: TenantId,
        agent: Name,
        queue: Option<Name>,
        target: Target,
    },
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
    CancelPromise {
        tenant: TenantId,
        agent: Option<Name>,
        id: Ordinal,
    },
    /// A node tells how far an emergency call has come, which it makes without the log.
    NoteEmergency(Box<EmergencyCall>),
    /// The leader's release has newer ranges than the log.
    PutRanges(NumberRanges),
    Register {
        tenant: TenantId,
        command: RegisterCommand,
    },
    Running(RunningCommand),
    /// The register of this list has the number of the leg's caller.
    CallerIsRegistered(LegFact<Name>),
    /// The person whom this leg has called wants no such calls. The leg is over.
    Unwanted(LegFact<()>),
    /// The person has answered, and says the same as they hang up. The leg's end follows.
    HangsUpAsUnwanted(LegFact<()>),
    /// A filter in the network has blocked this call to a person outside. The leg is over.
    Blocked(LegFact<()>),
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

/// What an outgoing call is for. Stored, so only append.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum CallKind {
    Outside,
    /// To a colleague or a queue.
    Internal,
    /// A callback that was promised for a time.
    Promised,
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
            OutgoingCommand::HangsUpAsUnwanted(fact) => {
                self.hangs_up_as_unwanted(proposer, fact, events)
            }
            OutgoingCommand::Unwanted(fact) => self.call_is_unwanted(proposer, fact, events),
            OutgoingCommand::Blocked(fact) => self.call_is_blocked(proposer, fact, events),
            OutgoingCommand::Promise { tenant, agent, queue, number, due } => {
                self.promise(*tenant, (agent.as_ref(), queue.as_ref()), number, *due)
            }
            OutgoingCommand::CancelPromise { tenant, agent, id } => {
                self.cancel_promise(*tenant, agent.as_ref(), *id)
            }
            OutgoingCommand::NoteEmergency(call) => {
                self.note_emergency(call);
                Ok(Reply::Done)
            }
            OutgoingCommand::PutRanges(ranges) => {
                self.put_ranges(ranges);
                Ok(Reply::Done)
            }
            OutgoingCommand::Register { tenant, command } => {
                self.register_command(*tenant, command)
            }
            OutgoingCommand::CallerIsRegistered(fact) => {
                self.note_registered_caller(proposer, fact)
            }
            OutgoingCommand::Running(command) => self.running_command(proposer, command, events),
        }
    }
}
