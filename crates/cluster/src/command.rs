//! Replicated commands, and what they reply.
//!
//! A log entry holds a [`Batch`]: whatever commands were waiting, stamped once by the leader. Each
//! command is in an [`Envelope`] that says who proposed it, so that a retry after a leader change
//! applies once (R9); both are in `batch`. Enums here are appended to and never reordered: the position is the encoding;
//! `samples/` keeps encoded examples of every version.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use tandem_flow::trail::Personal;
use tandem_routing::{
    command::{DeclineCause, Reply as QueueReply},
    digest::Digest,
    name::{CallerNumber, Name},
    time::{ClusterTime, Millis},
};

pub use crate::batch::{
    BATCH_FORMAT, Batch, BatchError, EncodedOutcomes, Envelope, NoRoom, Room, decode_outcome,
    encode_outcome,
};
pub use crate::rejection::Rejection;
use crate::{
    access::{AccessCommand, Attributed, Origin},
    alerts::AlertCommand,
    alone::MergeCommand,
    calls::{
        binding::PhoneTarget,
        conversation::{AgentRequest, PhoneAsks, Refusal, ReturnReport, SecondCall},
        leg::{DialogRecord, Endpoint, MediaRecord},
        passed::Passes,
        phone::PhoneCommand,
        trunk::{AdmitTrunkCall, Dials, Health, Registration},
    },
    configuration::ApplyConfiguration,
    drills::{DrillCommand, DrillId},
    history::HistoryCommand,
    ids::{
        AgentId, BootId, ClusterId, ContactId, DiskId, Epoch, LegEpoch, LegId, NodeId, OfferNumber,
        PhoneId, TenantId,
    },
    node::{RelayRecord, SipEndpoint},
    outgoing::OutgoingCommand,
    prompt::PromptCommand,
    recording::{RecordingCommand, monitoring::SupervisorRequest},
    saved_reports::SavedReportCommand,
    schedule::ScheduleCommand,
    seal::Sealed,
    visits::VisitReport,
};

/// What can be done to the replicated machine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Gives the cluster its identity. The first command of all.
    Initialise {
        /// Drawn at random by the first node.
        cluster: ClusterId,
        /// The machine version to begin with.
        machine_version: u16,
    },
    /// Lets a node in under its number, with the disk that it will live with.
    AdmitNode(AdmitNode),
    /// Registers a node and grants it a new epoch.
    RegisterNode(RegisterNode),
    /// Ends a node's epoch, which starts the takeover of its legs.
    NodeLost { node: NodeId, epoch: Epoch, evidence: Evidence },
    /// A node ends its own epoch in an orderly stop.
    StopNode,
    /// Takes a node out of the cluster; its number is never used again.
    RemoveNode { node: NodeId },
    /// Raises the machine version; every member must support it, also those that are down.
    RaiseMachineVersion { to: u16 },
    /// The proposer's digest after this log index.
    ReportDigest {
        /// The index of the entry after which the digest was taken.
        index: u64,
        digest: Digest,
    },
    /// Reserves leg ids for the proposer.
    ReserveLegIds { count: u32 },
    /// Processes all deadlines that are due. Proposed by the leader.
    ExpireDue,
    /// Goes on with unfinished work. Proposed by the leader.
    ContinueWork,
    /// A command to the queue by an operator or application.
    Queue(tandem_routing::command::Command),
    /// A call has come in. Creates its contact and its leg.
    AdmitCall(Box<AdmitCall>),
    /// An agent's phone rings.
    LegRinging(LegFact<Ringing>),
    /// An agent's phone was answered: accept of the offer.
    LegAnswered(LegFact<Box<Answered>>),
    /// An agent's phone did not take the call; the leg is over.
    LegFailed(LegFact<DeclineCause>),
    /// What the owner has to say about an established leg: new reserved blocks, new media.
    LegReport(LegFact<Box<Report>>),
    /// The peer answered the leg's new owner.
    LegConfirmed(LegFact<Box<Report>>),
    /// The leg is over on the wire.
    LegEnded(LegFact<LegEnd>),
    /// An agent's phone registered or refreshed.
    PutBinding(PutBinding),
    /// An agent's phone unregistered, or its registration ran out at its edge.
    RemoveBinding {
        tenant: TenantId,
        phone: PhoneId,
        /// The binding to remove; empty means all of the phone's bindings.
        contact_uri: String,
    },
    /// An agent's phone that was in doubt, or had failed, showed a sign of life.
    DeviceAlive { agent: AgentId },
    /// What an agent's phone proves itself with.
    PutCredential {
        tenant: TenantId,
        agent: Name,
        realm: String,
        /// The sealed digests.
        sealed: Sealed,
    },
    /// Changes the configuration as a whole: everything that is asked for, or nothing.
    ApplyConfiguration(Box<ApplyConfiguration>),
    /// Sets the proposer's outbound trunk for its current epoch.
    SetOutboundTrunk {
        /// Where its calls are taken; `None`: it has none.
        trunk: Option<Endpoint>,
    },
    /// A waiting caller pressed a key. What it means is said by their queue.
    LegPressed(LegFact<char>),
    /// Says whether a node takes new work. An operator empties it before maintenance.
    SetDuty { node: NodeId, duty: DutySpec },
    /// A node that an operator empties gives one of its legs to another one.
    HandOverLeg(LegFact<()>),
    /// Holds, consults or transfers for a contact's agent.
    Converse { contact: ContactId, ask: AgentRequest },
    /// An agent's phone asks to hold, consult or transfer.
    LegAsks(LegFact<Box<PhoneAsks>>),
    /// An agent's phone calls somebody: a third party, if the agent has a call.
    AdmitSecondCall(Box<SecondCall>),
    /// Seats, PINs and feature codes.
    Phone(PhoneCommand),
    /// [`Command::AdmitCall`] by a configured trunk, or with headers to pass on.
    AdmitTrunkCall(Box<AdmitTrunkCall>),
    /// The owner is about to send this INVITE to a trunk.
    LegDials(LegFact<Box<Dials>>),
    /// A leg's peer sent headers for the contact's other legs.
    PassHeaders(LegFact<Passes>),
    /// What the proposer has found out about a trunk.
    ReportTrunk { trunk: Name, health: Health, registration: Registration },
    /// Stores a trunk's password, sealed for [`crate::calls::trunk::password_context`].
    PutTrunkPassword { trunk: Name, sealed: Sealed },
    /// How the return of a caller to their carrier goes.
    LegReturns(LegFact<ReturnReport>),
    /// Stores, names and removes prompts.
    Prompt(PromptCommand),
    /// What a caller's relay or an asked program has reported.
    LegVisits(LegFact<VisitReport>),
    /// Switches a tenant's announcement for everybody on, or off.
    Announce { tenant: TenantId, prompt: Option<Name> },
    /// An owner whom the leg's peer does not answer gives the leg to the node that the peer knows.
    SendLegHome(LegFact<()>),
    /// An agent's phone neither sends audio nor answers, or a caller cannot be heard. [`Command::LegConfirmed`] says that
    /// they are back.
    LegSilent(LegFact<()>),
    /// A command of a person or a program, with its author.
    Attributed(Box<Attributed>),
    /// Users, tokens, hosts and webhooks.
    Access(Box<AccessCommand>),
    /// Outcomes and erasures.
    History(Box<HistoryCommand>),
    /// Rebalance plans that go by a calendar.
    Schedule(Box<ScheduleCommand>),
    /// Drills and test calls.
    Drill(Box<DrillCommand>),
    /// Puts secrets under the cluster key that has replaced another.
    Reseal(Vec<crate::secrets::Resealed>),
    /// Copies, holds and erasures of recordings.
    Recording(Box<RecordingCommand>),
    /// Lets the supervisor who has this agent's phone into a call.
    Supervise { contact: ContactId, supervisor: Name, ask: SupervisorRequest },
    /// A caller's relay has stopped for the pause that began at this time.
    LegPaused(LegFact<ClusterTime>),
    /// Agents' own calls, promised callbacks, and reports of emergency calls.
    Outgoing(Box<OutgoingCommand>),
    /// A site comes back, with what it has done alone.
    Merge(Box<MergeCommand>),
    /// A leg's session has these streams beside its audio.
    LegStreams(LegFact<crate::calls::streams::RefusedStreams>),
    /// Alert rules, and what the leader has found by them.
    Alert(Box<AlertCommand>),
    /// Saved reports, and the server that mails them.
    SavedReport(Box<SavedReportCommand>),
    /// Rings an agent's phone for a call that rings at this colleague, or else for the one that has rung longest.
    PickUp { tenant: TenantId, agent: Name, from: Option<Name> },
    /// Admits a widget's caller, of whom the tenant's site has said more than a number.
    AdmitKnownCall(Box<KnownCall>),
    /// Imports, marks, shift patterns and the settings of a tenant's planning.
    Planning { tenant: TenantId, command: Box<crate::planning::PlanningCommand> },
    /// Leads, their turns, and what agents decide about them.
    Campaign(Box<crate::campaigns::CampaignCommand>),
    /// Answers to scripts, articles and reviews.
    Form { tenant: TenantId, command: Box<crate::forms::FormCommand> },
    /// Raises the machine version, and writes the old behavior of some changes down in the same entry.
    RaiseKeeping { to: u16, kept: crate::upgrade::Kept },
}

impl Command {
    /// The command with its author, for the audit.
    #[must_use]
    pub fn by(self, origin: Origin) -> Self {
        Self::Attributed(Box::new(Attributed { origin, command: self }))
    }

    /// The command without its author.
    #[must_use]
    pub fn plain(&self) -> &Self {
        match self {
            Self::Attributed(attributed) => &attributed.command,
            other => other,
        }
    }
}

impl From<AccessCommand> for Command {
    fn from(command: AccessCommand) -> Self {
        Self::Access(Box::new(command))
    }
}

impl From<HistoryCommand> for Command {
    fn from(command: HistoryCommand) -> Self {
        Self::History(Box::new(command))
    }
}

impl From<RecordingCommand> for Command {
    fn from(command: RecordingCommand) -> Self {
        Self::Recording(Box::new(command))
    }
}

impl From<OutgoingCommand> for Command {
    fn from(command: OutgoingCommand) -> Self {
        Self::Outgoing(Box::new(command))
    }
}

impl From<AlertCommand> for Command {
    fn from(command: AlertCommand) -> Self {
        Self::Alert(Box::new(command))
    }
}

impl From<SavedReportCommand> for Command {
    fn from(command: SavedReportCommand) -> Self {
        Self::SavedReport(Box::new(command))
    }
}

impl From<DrillCommand> for Command {
    fn from(command: DrillCommand) -> Self {
        Self::Drill(Box::new(command))
    }
}

impl From<ScheduleCommand> for Command {
    fn from(command: ScheduleCommand) -> Self {
        Self::Schedule(Box::new(command))
    }
}

/// A node that is let into the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdmitNode {
    pub node: NodeId,
    pub name: Name,
    /// Its site; created if it is new.
    pub site: Name,
    /// The site's region.
    pub region: Name,
    pub disk: DiskId,
    /// Where peers reach it.
    pub cluster_address: Endpoint,
}

/// What a starting node tells the cluster about itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegisterNode {
    pub node: NodeId,
    pub disk: DiskId,
    /// Which start of the process; the same one gets the same epoch.
    pub boot: BootId,
    /// Highest machine version that it supports.
    pub supports: u16,
    /// Where peers reach it.
    pub cluster_address: Endpoint,
    /// Where operators and applications reach it.
    pub api_address: Endpoint,
    /// Where it speaks SIP.
    pub sip: Vec<SipEndpoint>,
    /// The relay beside it.
    pub relay: Option<RelayRecord>,
    /// Leg ids to begin with.
    pub leg_ids: u32,
}

/// The [`Duty`](crate::node::Duty) that an operator gives a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum DutySpec {
    /// It takes new work.
    Serving,
    /// It finishes what it has, and gets nothing new.
    Draining,
}

/// How a loss is known.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Evidence {
    /// Nothing was heard for the lease and its margin.
    LeaseExpired,
    /// A witness on the node's host saw its process exit.
    Witness,
}

/// A fact about a leg, from its owner. Refused unless the leg has this owner and epoch.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LegFact<T> {
    pub leg: LegId,
    /// The leg's epoch, as the proposer knows it.
    pub epoch: LegEpoch,
    pub fact: T,
}

/// An incoming call, with the leg that its node has prepared.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdmitCall {
    /// The id comes from the proposer's reserved block.
    pub leg: LegId,
    /// What was called.
    pub called: Name,
    /// Who calls.
    pub caller: CallerNumber,
    /// Where the call came in.
    pub ingress: Name,
    /// The dialog as it will be when the 200 is sent.
    pub dialog: DialogRecord,
    /// The media as the 200 will state it.
    pub media: MediaRecord,
}

/// A phone has begun to ring.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ringing {
    /// The early dialog, with the phone's tag.
    pub dialog: DialogRecord,
}

/// An incoming call that begins with attributes, as if a flow had set them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownCall {
    pub call: AdmitCall,
    pub attributes: BTreeMap<String, Personal>,
}

/// A phone has been answered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Answered {
    pub offer: OfferNumber,
    /// How long it rang.
    pub ring: Millis,
    /// The established dialog.
    pub dialog: DialogRecord,
    pub media: MediaRecord,
}

/// The new records of an established leg. What is absent stays as it was.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Report {
    /// The dialog with new blocks, target or remote CSeq.
    pub dialog: Option<DialogRecord>,
    /// New media.
    pub media: Option<MediaRecord>,
}

/// How a leg ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum LegEnd {
    /// The peer hung up (BYE or CANCEL).
    PeerHungUp,
    /// The peer answered that it does not know the dialog any more (481): it is there, and the call is
    /// over for it.
    PeerGone,
    /// We ended it, as the log wanted.
    Done,
    /// Signalling or media failed.
    Failed,
    /// The peer answered nothing until its session ran out, or could not be asked.
    PeerSilent,
    /// A caller whom the log took in after we had refused them, or after they had left: nothing of
    /// the leg is on the wire.
    TurnedAway,
    /// An agent hung up before they had heard anybody: no conversation has been, and who waits goes on
    /// waiting.
    HeardNobody,
}

/// A phone's registration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PutBinding {
    pub tenant: TenantId,
    pub phone: PhoneId,
    /// Where the phone is reached.
    pub target: PhoneTarget,
    /// The Call-ID of the REGISTER.
    pub call_id: String,
    /// The CSeq of the REGISTER.
    pub cseq: u32,
    /// The replicated lifetime.
    pub lifetime: Millis,
}

/// What a command came to: stored for retries, sent to the proposer.
pub type Outcome = Result<Reply, Rejection>;

/// What a command replies when it was carried out.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    /// Nothing to add.
    Done,
    /// An epoch was granted.
    Registered {
        epoch: Epoch,
        /// First of the reserved leg ids.
        first_leg: LegId,
    },
    /// Leg ids were reserved.
    LegIds {
        /// The first; the count is as asked.
        first: LegId,
    },
    /// A caller is in the queue.
    CallAdmitted {
        contact: ContactId,
    },
    /// The queue's reply.
    Queue(QueueReply),
    /// The phone was answered after the offer had gone to somebody else: the leg is ended.
    AnsweredTooLate,
    /// The configuration was changed as a whole.
    ConfigurationApplied {
        /// The version that is in force from here on.
        version: u64,
        /// How many changes it took.
        changes: u32,
    },
    /// What an agent's phone asked for is not possible.
    Refused(Refusal),
    /// A caller is in the queue, and gets the 200 only when an agent answers.
    CallWaitsUnanswered {
        contact: ContactId,
    },
    /// The voicemail that an agent's phone is to play.
    Message(Box<crate::calls::phone::SpokenMessage>),
    /// The secret that a webhook has from now on.
    Secret(Sealed),
    DrillBegun(DrillId),
    /// How long it is from this entry until a drill's fault begins, and until it must be over.
    FaultIsDue {
        begins_in: Millis,
        ends_in: Millis,
    },
    /// The id of a promised callback.
    Promised(crate::ids::Ordinal),
    /// How many facts of a stint the cluster has, and its time.
    Merged {
        facts: u64,
        now: ClusterTime,
    },
    /// The id of a register's load.
    LoadBegun(crate::ids::Ordinal),
    /// The number of a new mark or import.
    Numbered(crate::ids::Ordinal),
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: a stored text that names a file of the repository is shown with the title of that page.
    #[test]
    fn stored_texts_are_shown_without_paths() {
        let stored = Rejection::Malformed("the password is too long (docs/limits.md)".into());
        assert_eq!(stored.to_string(), "the password is too long; see \"Limits\" in the manual");
    }
}
