//! Commands to the queue, what they reply, why they are refused, and what follows from them.

mod decline;
mod event;
mod rejection;
mod spec;

pub mod check;

use serde::{Deserialize, Serialize};

pub use self::{
    decline::DeclineCause,
    event::{Event, OfferEnd},
    rejection::Rejection,
    spec::{
        AgentRules, AgentSpec, CalendarSpec, ListSpec, MembershipSpec, NumberRules, NumberSpec,
        PlanSpec, QueueSpec, ServiceAbroad,
    },
};
use crate::{
    entity::{EndReason, Quotas, SiteState, Written},
    ids::{AgentId, ContactId, OfferNumber, Ordinal, TenantId},
    name::{CallerNumber, Name},
    rules::{NamedQueueRules, Target},
    settings::SettingsSpec,
    time::{Millis, UtcMillis},
};

/// What can be asked of the queue. Appended to, never reordered: the position is the encoding.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Creates a site or changes its region.
    PutSite {
        name: Name,
        /// Failure domain.
        region: Name,
    },
    /// Opens, drains or closes a site. Waiting contacts that preferred it move at once.
    SetSiteState { site: Name, state: SiteState },
    /// Sets the share of a site. Waiting contacts in queues that spread by weight move too.
    SetSiteWeight {
        site: Name,
        /// 0-100; 0 takes no contact.
        weight: u16,
    },
    /// Creates or changes a queue.
    PutQueue {
        tenant: TenantId,
        /// Everything that is configured.
        queue: QueueSpec,
    },
    /// Removes a queue that is empty.
    RemoveQueue { tenant: TenantId, queue: Name },
    /// Points a called number at a queue.
    PutNumber {
        tenant: TenantId,
        /// Everything that is configured.
        number: NumberSpec,
    },
    /// Takes a called number out of service.
    RemoveNumber { tenant: TenantId, number: Name },
    /// Creates or changes an agent; states are kept.
    PutAgent {
        tenant: TenantId,
        /// Everything that is configured.
        agent: AgentSpec,
    },
    /// Removes an agent who is logged out.
    RemoveAgent { tenant: TenantId, agent: Name },
    /// Logs an agent in, in the given state: no moment between in which the phone could ring.
    LogIn {
        tenant: TenantId,
        agent: Name,
        /// Ready, or not ready with a reason.
        as_state: Readiness,
    },
    /// Logs an agent out: at once, or after the contact they have.
    LogOut { tenant: TenantId, agent: Name },
    /// Makes an agent ready or not ready: at once, or after the contact they have. Ends wrap-up.
    SetReadiness {
        tenant: TenantId,
        agent: Name,
        /// Ready, or not ready with a reason.
        to: Readiness,
    },
    /// Puts a contact in a queue by the number it called.
    Enqueue(Enqueue),
    /// The agent of this offer took it.
    Accept {
        offer: OfferNumber,
        /// The contact that it was for.
        contact: ContactId,
    },
    /// The agent of this offer did not take it.
    Decline {
        offer: OfferNumber,
        /// The contact that it was for.
        contact: ContactId,
        /// Why; becomes the agent's not-ready reason.
        cause: DeclineCause,
    },
    /// Ends a contact, whatever state it is in.
    End { contact: ContactId, reason: EndReason },
    /// Processes deadlines that are due at the entry's time. Proposed by the leader.
    ExpireDue,
    /// Goes on with the work list. Proposed by the leader.
    ContinueWork,
    /// Creates or changes a queue with all its rules. [`Command::PutQueue`] leaves the rules as they are.
    ConfigureQueue {
        tenant: TenantId,
        queue: QueueSpec,
        /// Whatever else it goes by.
        rules: Box<NamedQueueRules>,
    },
    /// Creates or changes an agent with all that is configured. [`Command::PutAgent`] leaves the rules as
    /// they are.
    ConfigureAgent {
        tenant: TenantId,
        agent: AgentSpec,
        /// Whatever else is configured of them.
        rules: AgentRules,
    },
    /// Points a called number at a queue, with all that is configured. [`Command::PutNumber`] leaves the
    /// rules as they are.
    ConfigureNumber {
        tenant: TenantId,
        number: NumberSpec,
        /// Whatever else is configured of it.
        rules: NumberRules,
    },
    /// Changes the priority of a waiting contact; a place that a supervisor gave it is given up.
    SetPriority {
        contact: ContactId,
        /// 0-10, higher first.
        priority: u8,
    },
    /// Puts a waiting contact before another one, or to the front of its queue.
    Place {
        contact: ContactId,
        /// The contact of the same queue that it is put before; `None` puts it first.
        before: Option<ContactId>,
    },
    /// Gives an agent more time for after-contact work, up to what the queue allows.
    ExtendWrapUp {
        tenant: TenantId,
        agent: Name,
        /// How much more.
        by: Millis,
    },
    /// Sets an agent free from whatever they are in: an offer is withdrawn, a conversation ends, wrap-up is
    /// over. The last resort when a phone or a person does not answer any more.
    Release {
        tenant: TenantId,
        agent: Name,
        /// What they are then.
        to: Readiness,
    },
    /// Begins a rebalance plan: its first step at once, the others by and by.
    ApplyPlan {
        /// Owner of the agents that it moves.
        tenant: TenantId,
        /// What it changes.
        plan: Box<PlanSpec>,
    },
    /// Takes a rebalance plan back, step by step.
    UndoPlan { tenant: TenantId, plan: Ordinal },
    /// Removes a queue with all that leads to it; who waits goes elsewhere.
    RetireQueue {
        tenant: TenantId,
        queue: Name,
        /// Where those who wait go, and numbers lead from then on; away: they are ended with a reason, and
        /// the numbers are out of service.
        to: Target<Name>,
    },
    /// Says what time it is for people. Proposed by the leader.
    AnchorWall {
        /// What its clock says.
        utc: UtcMillis,
    },
    /// Creates or changes opening hours.
    PutCalendar {
        tenant: TenantId,
        /// The hours.
        calendar: CalendarSpec,
    },
    /// Removes opening hours that no queue goes by.
    RemoveCalendar { tenant: TenantId, calendar: Name },
    /// Creates a tenant or changes its quotas.
    PutTenant {
        name: Name,
        /// What it may have at most.
        quotas: Quotas,
    },
    /// Removes a tenant that owns nothing.
    RemoveTenant { name: Name },
    /// Puts callers into a list and takes others out.
    ChangeList {
        tenant: TenantId,
        /// What changes.
        change: ListSpec,
    },
    /// Limits how many contacts a site's agents have at once.
    SetSiteCap {
        site: Name,
        /// How many; `None`: one each.
        contacts_max: Option<u32>,
    },
    /// Removes a skill, with all that names it.
    RemoveSkill {
        tenant: TenantId,
        skill: Name,
        /// What becomes of those who ask for it or have it.
        users: SkillUsers,
    },
    /// Puts a contact in writing in a queue, by the address that it came to.
    EnqueueWritten {
        /// The same details as for a call. `called` is the address that was written to.
        enqueue: Enqueue,
        channel: Written,
    },
    /// What an agent says to a contact in writing that they are offered or have.
    AnswerWritten {
        /// Owner of the agent.
        tenant: TenantId,
        agent: Name,
        contact: ContactId,
        answer: Answer,
    },
    /// Promises a waiting caller to call them back: their contact keeps its place without a leg.
    CallBack {
        contact: ContactId,
        /// Where they are called; `None`: at the number that they call from.
        to: Option<CallerNumber>,
    },
    /// Changes the settings that it names, of one thing; all others stay.
    ChangeSettings { tenant: TenantId, spec: Box<SettingsSpec> },
    /// Removes a trunk. [`Command::ChangeSettings`] creates one.
    RemoveTrunk { trunk: Name },
    /// Removes a phone that is no agent's own. [`Command::ChangeSettings`] creates one.
    RemovePhone { tenant: TenantId, phone: Name },
    /// Removes a call flow. [`Command::ChangeSettings`] creates one.
    RemoveFlow { tenant: TenantId, flow: Name },
    /// Sets wall time at once to what most nodes' clocks say. Proposed by the leader.
    SetWall { utc: UtcMillis },
    /// Removes a team that nobody is part of. [`Command::ChangeSettings`] creates one.
    RemoveTeam { tenant: TenantId, team: Name },
    /// Removes the settings of a campaign.
    RemoveCampaign { tenant: TenantId, campaign: Name },
    /// Removes a form that nothing names. [`Command::ChangeSettings`] creates one.
    RemoveForm { tenant: TenantId, form: Name },
}

impl Command {
    /// The machine version that knows this command: none may be proposed before every member does.
    #[must_use]
    #[deny(clippy::wildcard_enum_match_arm, clippy::match_wildcard_for_single_variants)]
    pub fn since(&self) -> u16 {
        match self {
            Self::PutSite { .. }
            | Self::SetSiteState { .. }
            | Self::SetSiteWeight { .. }
            | Self::PutQueue { .. }
            | Self::RemoveQueue { .. }
            | Self::PutNumber { .. }
            | Self::RemoveNumber { .. }
            | Self::PutAgent { .. }
            | Self::RemoveAgent { .. }
            | Self::LogIn { .. }
            | Self::LogOut { .. }
            | Self::SetReadiness { .. }
            | Self::Enqueue(_)
            | Self::Accept { .. }
            | Self::Decline { .. }
            | Self::End { .. }
            | Self::ExpireDue
            | Self::ContinueWork
            | Self::ConfigureQueue { .. }
            | Self::ConfigureAgent { .. }
            | Self::ConfigureNumber { .. }
            | Self::SetPriority { .. }
            | Self::Place { .. }
            | Self::ExtendWrapUp { .. }
            | Self::Release { .. }
            | Self::ApplyPlan { .. }
            | Self::UndoPlan { .. }
            | Self::RetireQueue { .. }
            | Self::AnchorWall { .. }
            | Self::PutCalendar { .. }
            | Self::RemoveCalendar { .. }
            | Self::PutTenant { .. }
            | Self::RemoveTenant { .. }
            | Self::ChangeList { .. }
            | Self::SetSiteCap { .. }
            | Self::RemoveSkill { .. }
            | Self::EnqueueWritten { .. }
            | Self::AnswerWritten { .. }
            | Self::CallBack { .. }
            | Self::RemoveTrunk { .. }
            | Self::RemovePhone { .. }
            | Self::RemoveFlow { .. }
            | Self::SetWall { .. }
            | Self::RemoveTeam { .. }
            | Self::RemoveCampaign { .. }
            | Self::RemoveForm { .. } => crate::versions::FLOOR,
            Self::ChangeSettings { spec, .. } => spec.since(),
        }
    }
}

/// Admission of one contact.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Enqueue {
    /// What was called.
    pub called: Name,
    pub caller: CallerNumber,
    /// Where it came in.
    pub ingress: Name,
    /// How long before this command the contact arrived, measured by the node that admits it.
    pub waited: Millis,
}

/// What an agent says to a contact in writing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Answer {
    /// Takes it: the current offer, or a late one if nobody else was asked and there is room.
    Accept,
    /// Does not take the current offer.
    Decline,
    /// Gives one that they have back: it waits again where it stood.
    GiveBack,
}

/// What becomes of queues, numbers, agents and contacts that name a skill which is removed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum SkillUsers {
    /// There must be none.
    None,
    /// They ask for this one instead, at the same level; agents who had the one have the other.
    Replace(Name),
    /// They ask for it no more: its term is left out of each requirement.
    Drop,
}

/// Ready or not.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Readiness {
    /// Wants contacts.
    Ready,
    /// Wants none, with the center's reason code.
    NotReady(Option<Name>),
}

/// What a command replies when it was carried out.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    /// Nothing to add.
    Done,
    /// The configuration was taken; these skills did not exist before.
    Put {
        /// New names: perhaps a spelling mistake.
        new_skills: Vec<Name>,
    },
    /// The contact is in the queue.
    Enqueued {
        contact: ContactId,
        /// Contacts in the line of its queue at this moment, itself included.
        queue_len: u32,
    },
    /// The contact talks with this agent.
    Connected { agent: AgentId },
    /// The site changed.
    SiteChanged {
        /// Waiting contacts that prefer another site now.
        moved: u32,
        /// More follow with the next entries.
        unfinished: Unfinished,
    },
    /// It takes effect when the agent's contact has ended.
    AfterContact,
    /// A rebalance plan goes forward or back.
    PlanBegun { plan: Ordinal },
    /// A rebalance plan goes back, but for what somebody has changed since.
    PlanTakenBack {
        plan: Ordinal,
        /// Sites whose weight is another one by now, and stays.
        left_sites: Vec<Name>,
        /// Agents some of whose queues are others by now, and stay.
        left_agents: Vec<Name>,
    },
}

/// Whether work is left on the list.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Unfinished {
    /// All was done in this entry.
    No,
    /// The rest follows.
    Yes,
}
