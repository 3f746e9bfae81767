//! Conversations: what an agent does with a caller besides talking. They hold the caller, consult a third party, join
//! all three, or transfer the caller (`docs/operating/transfers.md`).
//!
//! A contact gets a row here with its agent's first request. `apply/conversations` changes the row, and `hearing`
//! derives from it whom each leg hears.

use std::fmt::Debug;

use serde::{Deserialize, Serialize};
use tandem_routing::{
    command::Rejection as QueueRejection,
    entity::contact_bytes,
    name::{CallerNumber, Name},
    row_map::Ordered,
    table::{Row, TableTag},
    time::ClusterTime,
};

use super::leg::{DialogRecord, MediaRecord};
use crate::{
    ids::{AgentId, ContactId, LegId, Ordinal, TenantId},
    limits::PARTIES_MAX,
};

/// A call whose agent has asked for something.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Conversation {
    pub contact: ContactId,
    pub tenant: TenantId,
    pub stage: Stage,
    /// The agent's last requests from their phone, so that a repeated one has no effect.
    pub done: LastRequests,
}

/// What goes on in a conversation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stage {
    /// Agent and caller talk, unless the agent's phone holds the call.
    Talking,
    /// The caller is on hold by a command.
    Holding,
    /// The agent has called a third party.
    Third(ThirdParty),
    /// The caller talks with this outside party. The agent has left, and the contact has ended.
    Outside(LegId),
    /// The caller's carrier is to connect them to an outside number.
    Returning(Return),
    /// The agent has answered, and hears the queue's briefing until this time. The caller still hears music.
    Briefing { until: ClusterTime },
}

/// One attempt to return a caller to their carrier.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Return {
    /// The ordinal of the command that began it.
    pub attempt: Ordinal,
    pub number: CallerNumber,
    pub step: ReturnStep,
    /// When the log gives up, should nobody report.
    pub until: ClusterTime,
}

/// How far the return of a caller has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReturnStep {
    /// The caller's INVITE is to get a 302.
    Redirect,
    /// The carrier is to get a REFER.
    Refer,
    /// It has accepted the REFER, and calls the number.
    Accepted,
}

/// The owner of a caller's leg reports on one attempt to return the caller.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReturnReport {
    pub attempt: Ordinal,
    pub news: ReturnNews,
}

/// What became of a return. Appended to, never reordered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReturnNews {
    /// The carrier has accepted the REFER.
    Accepted,
    /// It has refused the REFER, so it calls nobody.
    Refused,
    /// It has not reached the number, or could not be asked.
    Failed,
    /// It has connected the caller, or the 302 is sent.
    Succeeded,
}

/// A third party, and why they were called.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ThirdParty {
    pub party: Party,
    pub purpose: Purpose,
    /// The leg on which the agent talks with them, if their phone made a call of its own for that.
    pub second_call: Option<LegId>,
}

/// How far a third party is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Party {
    /// The agent waits in a queue, as this contact.
    Queued(ContactId),
    /// A phone rings. The log gives up at `until`, should nobody report.
    Ringing {
        leg: LegId,
        until: ClusterTime,
    },
    Answered(LegId),
}

/// Why the agent called the third party.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Purpose {
    /// The agent talks with them, and the caller hears music.
    Consult,
    /// All parties hear each other.
    ThreeWay,
    /// They get the caller when they answer.
    Transfer,
}

/// The numbers of the last requests from the agent's phone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct LastRequests {
    /// The agent's leg, to which the numbers belong.
    pub leg: LegId,
    pub key: u64,
    pub cseq: u32,
    /// The CSeq of the last REFER that came to nothing.
    pub failed_cseq: u32,
}

impl Conversation {
    /// The third party, while the agent has one.
    #[must_use]
    pub fn third(&self) -> Option<ThirdParty> {
        match self.stage {
            Stage::Third(third) => Some(third),
            Stage::Talking
            | Stage::Holding
            | Stage::Outside(_)
            | Stage::Returning(_)
            | Stage::Briefing { .. } => None,
        }
    }
}

impl Party {
    /// Their leg, once they have one.
    #[must_use]
    pub fn leg(self) -> Option<LegId> {
        match self {
            Self::Queued(_) => None,
            Self::Ringing { leg, .. } | Self::Answered(leg) => Some(leg),
        }
    }
}

impl Row for Conversation {
    type Key = ContactId;
    type RowMap<V: Clone + Debug> = Ordered<ContactId, V>;
    const TABLE: TableTag = TableTag::Conversation;
    const VERSION: u8 = 1;

    fn key(&self) -> ContactId {
        self.contact
    }
    fn tenant(&self) -> TenantId {
        self.tenant
    }
    fn write_key(id: &ContactId, to: &mut Vec<u8>) {
        to.extend_from_slice(&contact_bytes(*id));
    }
}

/// What an agent, or an operator for them, asks. Appended to, never reordered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum AgentRequest {
    /// Puts the caller on hold. A three-way call becomes a consultation.
    Hold,
    /// Returns to the caller: ends a hold, and hangs up on a third party.
    Resume,
    /// Transfers the caller without a consultation.
    Transfer(Target),
    Consult(Target),
    /// Makes a consultation a three-way call.
    Join,
    /// Gives the caller to the third party.
    Complete,
    /// The same by REFER with Replaces (RFC 3891), which names the agent's other call.
    Replace {
        call_id: String,
    },
    /// Begins the recording, or ends its pause.
    Record,
    /// Keeps the audio from the recording and from supervisors.
    PauseRecording,
    ResumeRecording,
    /// Takes the caller through this flow, unheard and unrecorded, while the agent waits.
    Collect(Name),
    AskForHelp,
    /// Hangs up on the third party or guest who has this leg.
    Drop(LegId),
}

/// Whom an agent calls. Appended to, never reordered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Target {
    Agent(Name),
    Queue(Name),
    /// The first that exists: an agent's number, a number of the center, an agent's name, a queue's name. Otherwise an
    /// outside number.
    Dialled {
        text: CallerNumber,
        /// The same as a phone number in international form; withheld if it is none.
        number: CallerNumber,
    },
    /// Only during a call. An agent's own call for help does not pass the log.
    Emergency(Box<super::emergency_target::EmergencyTarget>),
}

/// A request from an agent's phone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PhoneAsks {
    pub ask: AgentRequest,
    pub id: RequestId,
}

/// Names a request from a phone. Each kind rises within a leg.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum RequestId {
    /// The relay's number for the last key; 0 from a relay that does not number keys.
    Key(u64),
    /// The CSeq of a REFER.
    Refer(u32),
}

/// An agent's phone has dialled. Beside a call, that is a consultation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecondCall {
    /// The id comes from the proposer's reserved block.
    pub leg: LegId,
    pub agent: AgentId,
    pub target: Target,
    /// The dialog and media as they will be when the 200 is sent.
    pub dialog: DialogRecord,
    pub media: MediaRecord,
}

/// Why a request was not carried out. The caller stays where they were. Appended to, never reordered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Refusal {
    #[error(transparent)]
    Queue(QueueRejection),
    #[error(
        "the contact is not a call in which an agent talks; `tandem contact list` shows its state"
    )]
    NoConversation,
    #[error("a consulted colleague cannot do this; ask the agent who has the caller")]
    NotTheirCaller,
    #[error(
        "the agent has called a third party already; return to the caller first (`tandem contact resume`)"
    )]
    ThirdPartyIsThere,
    #[error("the agent consults nobody; begin with `tandem contact consult`, or name a target")]
    NoThirdParty,
    #[error("the third party has not answered yet; try again when they have")]
    NotAnsweredYet,
    #[error("agent {0} is in a call or has no room for one; try later, or transfer to a queue")]
    ColleagueIsBusy(Name),
    #[error("agent {0} has no registered phone; `tandem agent list` shows who has")]
    ColleagueHasNoPhone(Name),
    #[error(
        "the target is neither an agent, a queue or a number of the center, nor a phone number; check its spelling, or allow a short number with --short-number"
    )]
    UnknownTarget,
    #[error(
        "callers of queue {0} may not be transferred to this number; allow its prefix with \
         `tandem queue set {0} --outside-number PREFIX`"
    )]
    NumberIsNotAllowed(Name),
    #[error(
        "no running node has a trunk for outgoing calls; allow them on a trunk with `tandem trunk put --outbound`"
    )]
    NoTrunk,
    #[error("the carrier is transferring the caller, and cannot be stopped; wait for the result")]
    CarrierTransfers,
    #[error(
        "this caller is still waiting, and can be transferred only to an outside number, before the call is answered, \
         and if their trunk's returns_by is redirect or both, and the tenant has no limits for outside calls and no register; see \"Trunks\" in the manual"
    )]
    NoRedirect,
    #[error(
        "this agent of another tenant cannot take a call now; try later, or transfer to a queue"
    )]
    ColleagueAbroadIsUnavailable,
    #[error(
        "this call's queue does not record; allow that with `tandem queue set QUEUE --record on-request`"
    )]
    QueueDoesNotRecord,
    #[error("the caller has declined the recording, so this call cannot be recorded")]
    CallerHasDeclined,
    #[error(
        "the tenant's recordings have reached its quota; erase some, or raise it with `tandem tenant set --recording-seconds`"
    )]
    RecordingQuotaIsUsed,
    #[error(
        "no running node at the tenant's recording sites can store recordings; check those nodes and their disks"
    )]
    NoStore,
    #[error(
        "the caller hears a notice or types digits; wait for that, or break the typing off with `tandem contact resume`"
    )]
    CallerIsAside,
    #[error("supervisor {0} is in another call; try again when they have hung up")]
    SupervisorIsBusy(Name),
    #[error("supervisor {0} is not in this call; begin with `tandem supervise listen`")]
    SupervisorIsNotInTheCall(Name),
    #[error("this call has as many supervisors as it can have; wait until one has left")]
    TooManySupervisors,
    #[error("another supervisor speaks in this call, and only one may; listen instead")]
    AnotherSupervisorSpeaks,
    #[error(
        "this agent may not listen to colleagues; allow it with `tandem agent set NAME --may-supervise`"
    )]
    AgentMayNotSupervise,
    #[error(transparent)]
    Banned(tandem_routing::settings::Ban),
    #[error("{} has reached the limit for outside calls; try later, or raise --{}", agent.as_ref().map_or("the tenant".to_owned(), |name| format!("agent {name}")), limit.word())]
    LimitIsReached { limit: super::outside::Limit, agent: Option<Name> },
    #[error(
        "agent {0} is in a call, or their phone rings; try again afterwards, or use `tandem contact consult`"
    )]
    AgentIsInACall(Name),
    #[error(
        "a call is made for a queue, and there is none; name one, or give the agent one with --queue or --calls-for"
    )]
    NoQueueToCallFor,
    #[error("the agent does not serve queue {0}, and cannot call for it; name one of theirs")]
    NotTheirQueue(Name),
    #[error(
        "queue {0} has no number to show; give it one of the tenant's with `tandem queue set {0} --shown-number`"
    )]
    NoNumberToShow(Name),
    #[error("a callback can be promised only for a time in the next 90 days; check the date")]
    TimeIsOutOfReach,
    #[error("the agent talks with rescuers, who cannot be put on hold or passed on")]
    RescuersAreThere,
    #[error(
        "the call has {PARTIES_MAX} parties, and can have no more; drop one with `tandem contact drop`"
    )]
    TooManyParties,
    #[error(
        "the call has no such party, or it is the caller or the agent; `tandem contact show` lists those who can be dropped"
    )]
    NoSuchParty,
    #[error(
        "no call rings that agent {0} may pick up; they must be fit for a queue's call, and share a team or a queue with the colleague for any other"
    )]
    NothingToPickUp(Name),
}
