//! What the feed's records say.

use serde::{Deserialize, Serialize};
use tandem_routing::{
    command::OfferEnd,
    entity::{Channel, DeviceState, EndReason, NotReadyReason, SiteState, Unreached},
    name::{CallerNumber, Name},
    settings::Kind,
    time::{Millis, UtcMillis},
};

use super::{ConsultationStep, Consulted};
use crate::{
    alerts::Alert,
    ids::{ContactId, OfferNumber, Ordinal},
    outgoing::{About, Limit, PromiseStep, emergency::EmergencyCall},
    recording::{RecordingEvent, monitoring::SupervisorRequest},
};

/// What happened. Appended to, never reordered: the position is the encoding. A new field is a new variant.
///
/// `waited` counts from a contact's arrival, `in_queue` from when it came into the queue that is named; both
/// end when it is connected. `position` is its place in that queue's line, from 1; those before it are
/// counted up to [`crate::limits::POSITION_COUNTED_MAX`]. `came_as` is how many stood in the line when it
/// came into the queue, itself included.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum What {
    /// A contact came into its first queue.
    ContactEntered {
        contact: ContactId,
        queue: Name,
        caller: CallerNumber,
        called: Name,
        site: Name,
        priority: u8,
        came_as: u32,
        waited: Millis,
        channel: Channel,
    },
    /// It left a queue for another by a rule.
    ContactOverflowed {
        contact: ContactId,
        from: Name,
        to: Name,
        caller: CallerNumber,
        why: OverflowCause,
        waited: Millis,
        in_queue: Millis,
        position: u32,
        came_as: u32,
        came_as_to: u32,
    },
    /// It prefers another site now.
    ContactMoved {
        contact: ContactId,
        queue: Name,
        from: Name,
        to: Name,
    },
    /// It is offered to an agent, whose phone is to ring.
    OfferMade {
        contact: ContactId,
        queue: Name,
        offer: OfferNumber,
        agent: Name,
        site: Name,
        waited: Millis,
    },
    /// An offer came to nothing.
    OfferEnded {
        contact: ContactId,
        queue: Name,
        offer: OfferNumber,
        agent: Name,
        how: OfferEnd,
        ring: Millis,
    },
    /// It talks with an agent.
    ContactConnected {
        contact: ContactId,
        queue: Name,
        offer: OfferNumber,
        agent: Name,
        site: Name,
        waited: Millis,
        in_queue: Millis,
        ring: Millis,
    },
    /// It is back in the line because the agent's leg was lost.
    ContactRequeued {
        contact: ContactId,
        queue: Name,
        agent: Name,
        caller: CallerNumber,
        waited: Millis,
        in_queue: Millis,
        talk: Millis,
        came_as: u32,
        position: u32,
    },
    /// Its owner was lost; it keeps its place.
    ContactUnconfirmed {
        contact: ContactId,
        queue: Name,
    },
    /// Its leg answered its new owner.
    ContactConfirmed {
        contact: ContactId,
        queue: Name,
    },
    /// It ended without having talked, or back in the line.
    ContactLeft {
        contact: ContactId,
        queue: Name,
        reason: EndReason,
        overflow: Option<OverflowCause>,
        waited: Millis,
        in_queue: Millis,
        position: u32,
        came_as: u32,
    },
    /// It ended while it talked with an agent.
    ContactCompleted {
        contact: ContactId,
        queue: Name,
        agent: Name,
        reason: EndReason,
        waited: Millis,
        in_queue: Millis,
        talk: Millis,
        came_as: u32,
    },
    /// An agent came to work.
    AgentLoggedIn {
        agent: Name,
        site: Name,
        queues: Vec<Name>,
        standing: Standing,
    },
    /// An agent left work.
    AgentLoggedOut {
        agent: Name,
        site: Name,
        queues: Vec<Name>,
        logged_in: Millis,
    },
    /// What a logged-in agent does changed; `lasted` is how long they did what they did before.
    AgentChanged {
        agent: Name,
        site: Name,
        from: Standing,
        to: Standing,
        lasted: Millis,
    },
    /// A logged-in agent serves other queues.
    AgentServes {
        agent: Name,
        joined: Vec<Name>,
        left: Vec<Name>,
    },
    /// An agent's phone can be reached, or not any more.
    DeviceChanged {
        agent: Name,
        site: Name,
        to: DeviceState,
    },
    /// A rebalance plan went a step forward or back.
    PlanStepped {
        plan: Ordinal,
    },
    /// A site was opened, drained or closed.
    SiteChanged {
        site: Name,
        to: SiteState,
    },
    /// Something was created, changed or removed.
    Configured {
        thing: Thing,
        name: Name,
    },
    /// A waiting caller is to be called back, and keeps the place without a leg.
    CallbackPromised {
        contact: ContactId,
        queue: Name,
        waited: Millis,
        in_queue: Millis,
        position: u32,
        came_as: u32,
    },
    /// An agent has taken it, and the caller is being called.
    CallbackBegun {
        contact: ContactId,
        queue: Name,
        agent: Name,
        site: Name,
        waited: Millis,
    },
    /// The caller was not reached. It goes on after a pause, or `CallbackEnded` follows.
    CallbackFailed {
        contact: ContactId,
        queue: Name,
        agent: Option<Name>,
        why: Unreached,
    },
    /// It ended without the caller having been reached.
    CallbackEnded {
        contact: ContactId,
        queue: Name,
        reason: EndReason,
        waited: Millis,
        tries: u8,
    },
    /// The caller was reached, and is about to talk with the agent.
    CallerReached {
        contact: ContactId,
        queue: Name,
        caller: CallerNumber,
        waited: Millis,
    },
    /// The caller has called by themselves, and has their place with a leg of theirs.
    CallerReturned {
        contact: ContactId,
        queue: Name,
        caller: CallerNumber,
        waited: Millis,
        position: u32,
    },
    /// An agent has passed the caller on, after talking for so long. A transfer to an outside number is a
    /// `ContactCompleted` instead.
    ContactTransferred {
        contact: ContactId,
        queue: Name,
        agent: Name,
        to: Recipient,
        caller: CallerNumber,
        waited: Millis,
        talk: Millis,
    },
    /// The caller hears music instead of their agent.
    HoldBegun {
        contact: ContactId,
        queue: Name,
        agent: Name,
    },
    /// The hold is over, also if the caller has left or was passed on.
    HoldEnded {
        contact: ContactId,
        queue: Name,
        agent: Name,
        lasted: Millis,
    },
    /// The agent's consultation with a third party has taken a step.
    Consultation {
        contact: ContactId,
        queue: Name,
        agent: Name,
        with: Consulted,
        step: ConsultationStep,
    },
    /// A caller came into a call flow. They have no contact yet, only its id.
    FlowEntered {
        contact: ContactId,
        flow: String,
        caller: CallerNumber,
        called: Name,
    },
    /// They left it; `step` is empty if they went on to the number's queue.
    FlowLeft {
        contact: ContactId,
        flow: String,
        step: String,
        how: FlowExit,
        lasted: Millis,
    },
    /// The caller of a contact that has ended rated it, from 1 to 5.
    ContactRated {
        contact: ContactId,
        queue: Name,
        agent: Name,
        rating: u8,
    },
    /// The announcement for everybody is this prompt now, or off.
    AnnouncementSwitched {
        prompt: Option<Name>,
    },
    /// Something has happened to a contact's recording.
    Recording {
        contact: ContactId,
        event: RecordingEvent,
    },
    /// A supervisor has come into a call, changed who hears them, or left.
    Supervision {
        contact: ContactId,
        supervisor: Option<Name>,
        step: SupervisorRequest,
    },
    /// An agent wants a supervisor. One whom another tenant has lent has no name here.
    HelpAsked {
        contact: ContactId,
        queue: Name,
        agent: Option<Name>,
    },
    /// An agent has placed a call to this number, colleague or queue.
    OutgoingBegun {
        contact: ContactId,
        about: About,
        caller: CallerNumber,
    },
    OutgoingAnswered {
        contact: ContactId,
        about: About,
    },
    OutgoingEnded {
        contact: ContactId,
        about: About,
        talk: Millis,
    },
    /// A limit of this agent, or else of the tenant, has begun to refuse calls.
    LimitReached {
        limit: Limit,
        agent: Option<Name>,
    },
    /// Something has happened to a callback that was promised for a time.
    Promise {
        id: Ordinal,
        queue: Option<Name>,
        agent: Option<Name>,
        due: UtcMillis,
        step: PromiseStep,
    },
    /// An emergency call has begun or ended. The log may learn of it much later.
    Emergency(Box<EmergencyCall>),
    /// A contact's outcome or note was set or removed. The note is personal data, and stays in the record.
    OutcomeGiven {
        contact: ContactId,
        agent: Option<Name>,
        code: Option<Name>,
    },
    /// A contact's caller is being erased.
    ContactErased {
        contact: ContactId,
    },
    /// An alert has begun, or has become red for the first time.
    AlertFired(Box<Alert>),
    AlertEnded {
        alert: Box<Alert>,
        lasted: Millis,
    },
    /// A lead has had a call, or was closed without one. `contact` is that of its conversation.
    AttemptEnded {
        campaign: Name,
        lead: crate::campaigns::lead::LeadId,
        result: crate::campaigns::attempt::AttemptResult,
        contact: Option<ContactId>,
    },
    /// A page of a script, or an answer to a survey, is saved. `answers` are all that count so far.
    AnswersSaved {
        contact: ContactId,
        caller: CallerNumber,
        agent: Option<Name>,
        form: Name,
        page: String,
        is_finished: bool,
        answers: tandem_form::answer::Answers,
    },
    /// It has no score, because those who read events need not be allowed to see scores.
    ReviewChanged {
        review: crate::forms::review::ReviewId,
        form: Name,
        agent: Name,
        state: crate::forms::review::ReviewState,
    },
    /// [`Self::AttemptEnded`] for a lead who has a reference. An erasure finds it by `caller` and `first_contact`.
    AttemptWithReferenceEnded {
        campaign: Name,
        lead: crate::campaigns::lead::LeadId,
        result: crate::campaigns::attempt::AttemptResult,
        contact: Option<ContactId>,
        first_contact: ContactId,
        caller: CallerNumber,
        reference: tandem_flow::trail::Personal,
    },
}

/// How a caller left a call flow. Appended to, never reordered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum FlowExit {
    Queued,
    Transferred,
    Voicemail,
    CallerHungUp,
    HungUpOn,
}

/// Who gets a transferred caller. Appended to, never reordered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Recipient {
    /// The caller waits there, in a line of this length.
    Queue { queue: Name, came_as: u32 },
    /// The caller talks with this agent, and counts for this queue.
    Agent { agent: Name, queue: Name },
}

/// What an agent does. Whether their phone rings or they talk is told by the contact's records.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Standing {
    /// Ready, or has a contact.
    Serving,
    /// After-contact work.
    WrapUp,
    /// Wants no contact, or is spared for a while.
    NotReady(NotReadyReason),
}

/// By which rule a contact left a queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum OverflowCause {
    /// It had waited for so long.
    Waited,
    /// When it came: by the line's length or the expected wait. Under older machine versions also because nobody was
    /// there, or the queue was closed.
    Arrival,
    /// Nobody was at work who could serve it.
    Unstaffed,
    /// The queue closed.
    Closed,
    /// The queue was taken out.
    Retired,
    /// An agent of another queue, in which it waited as well, has answered.
    Answered,
}

/// What can be configured.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Thing {
    Site,
    Queue,
    Number,
    Agent,
    Calendar,
    Tenant,
    List,
    Skill,
    Trunk,
    Phone,
    Flow,
    Team,
    Campaign,
    Form,
}

impl What {
    /// The contact that it is about.
    #[must_use]
    pub fn contact(&self) -> Option<ContactId> {
        match self {
            Self::AttemptEnded { contact, .. }
            | Self::AttemptWithReferenceEnded { contact, .. } => *contact,
            Self::ReviewChanged { review, .. } => Some(review.contact),
            Self::AnswersSaved { contact, .. }
            | Self::ContactEntered { contact, .. }
            | Self::ContactOverflowed { contact, .. }
            | Self::ContactMoved { contact, .. }
            | Self::OfferMade { contact, .. }
            | Self::OfferEnded { contact, .. }
            | Self::ContactConnected { contact, .. }
            | Self::ContactRequeued { contact, .. }
            | Self::ContactUnconfirmed { contact, .. }
            | Self::ContactConfirmed { contact, .. }
            | Self::ContactLeft { contact, .. }
            | Self::ContactCompleted { contact, .. }
            | Self::CallbackPromised { contact, .. }
            | Self::CallbackBegun { contact, .. }
            | Self::CallbackFailed { contact, .. }
            | Self::CallbackEnded { contact, .. }
            | Self::CallerReached { contact, .. }
            | Self::CallerReturned { contact, .. }
            | Self::ContactTransferred { contact, .. }
            | Self::HoldBegun { contact, .. }
            | Self::HoldEnded { contact, .. }
            | Self::Consultation { contact, .. }
            | Self::FlowEntered { contact, .. }
            | Self::FlowLeft { contact, .. }
            | Self::ContactRated { contact, .. }
            | Self::Recording { contact, .. }
            | Self::Supervision { contact, .. }
            | Self::HelpAsked { contact, .. }
            | Self::OutgoingBegun { contact, .. }
            | Self::OutgoingAnswered { contact, .. }
            | Self::OutgoingEnded { contact, .. }
            | Self::OutcomeGiven { contact, .. }
            | Self::ContactErased { contact } => Some(*contact),
            Self::AgentLoggedIn { .. }
            | Self::AgentLoggedOut { .. }
            | Self::AgentChanged { .. }
            | Self::AgentServes { .. }
            | Self::DeviceChanged { .. }
            | Self::PlanStepped { .. }
            | Self::SiteChanged { .. }
            | Self::Configured { .. }
            | Self::AnnouncementSwitched { .. }
            | Self::LimitReached { .. }
            | Self::Promise { .. }
            | Self::AlertFired(_)
            | Self::AlertEnded { .. }
            | Self::Emergency(_) => None,
        }
    }
}

impl From<Kind> for Thing {
    fn from(kind: Kind) -> Self {
        match kind {
            Kind::Tenant => Self::Tenant,
            Kind::Site => Self::Site,
            Kind::Calendar => Self::Calendar,
            Kind::Queue => Self::Queue,
            Kind::Number => Self::Number,
            Kind::Agent => Self::Agent,
            Kind::Trunk => Self::Trunk,
            Kind::Phone => Self::Phone,
            Kind::Flow => Self::Flow,
            Kind::Team => Self::Team,
            Kind::Campaign => Self::Campaign,
            Kind::Form => Self::Form,
        }
    }
}
