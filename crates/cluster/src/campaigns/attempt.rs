//! An attempt: one turn of a lead, from the entry that takes it up to the end of its call.

use serde::{Deserialize, Serialize};
use tandem_routing::{
    name::{CallerNumber, Name},
    settings::campaign::Mode,
    table::Table,
    time::{ClusterTime, Millis, UtcMillis},
};

use super::{
    CampaignId,
    lead::{Lead, LeadId, Progress},
};
use crate::{
    calls::leg::{Leg, LegPhase, Transport},
    ids::{AgentId, ContactId, LegEpoch, LegId, OfferNumber, Ordinal, TenantId},
    machine::Machine,
    rows::rows,
    view::{Goal, Ring},
};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub struct AttemptId(pub Ordinal);

/// What has become of an attempt. Stored, so only append.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum AttemptResult {
    Talked,
    /// An agent has come, but after the time that the law allows.
    Late,
    Abandoned,
    /// Its node was lost while it rang, so somebody may have answered and heard nothing.
    Unknown,
    Machine,
    /// An agentless call was answered.
    Played,
    Busy,
    NotAnswered,
    WrongNumber,
    Failed,
    Skipped,
    /// A rule, a list or a register forbids all its numbers.
    Barred,
    OptedOut,
    NoConsent,
    Erased,
    /// No node has the lead, because a damaged backup was restored.
    Missing,
    /// The person has marked the call as unwanted, which is their opt-out.
    Unwanted,
    /// An agentless call was answered, and has ended before its flow began.
    HungUp,
    /// A manager or a program has taken the lead out.
    Closed,
    /// A filter in the network has blocked the call. That is no opt-out, because the person was not asked.
    Blocked,
}

impl AttemptResult {
    pub const ALL: [Self; 20] = [
        Self::Talked,
        Self::Late,
        Self::Abandoned,
        Self::Unknown,
        Self::Machine,
        Self::Played,
        Self::Busy,
        Self::NotAnswered,
        Self::WrongNumber,
        Self::Failed,
        Self::Skipped,
        Self::Barred,
        Self::OptedOut,
        Self::NoConsent,
        Self::Erased,
        Self::Missing,
        Self::Unwanted,
        Self::HungUp,
        Self::Closed,
        Self::Blocked,
    ];

    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Talked => "talked",
            Self::Late => "late",
            Self::Abandoned => "abandoned",
            Self::Unknown => "unknown",
            Self::Machine => "machine",
            Self::Played => "played",
            Self::Busy => "busy",
            Self::NotAnswered => "not-answered",
            Self::WrongNumber => "wrong-number",
            Self::Failed => "failed",
            Self::Skipped => "skipped",
            Self::Barred => "barred",
            Self::OptedOut => "opted-out",
            Self::NoConsent => "no-consent",
            Self::Erased => "erased",
            Self::Missing => "missing",
            Self::Unwanted => "unwanted",
            Self::HungUp => "hung-up",
            Self::Closed => "closed",
            Self::Blocked => "blocked",
        }
    }

    /// True for what counts against the limit.
    #[must_use]
    pub const fn is_abandoned(self) -> bool {
        matches!(self, Self::Late | Self::Abandoned | Self::Unknown)
    }
}

/// Why a call that rings will not pass the limit if it is answered. Stored, so only append.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Cover {
    /// An agent is on the line, and hears it ring.
    Line,
    /// This agent gets no other contact, and their phone answers by itself.
    Reserved(AgentId),
    /// The limit would hold even if it were abandoned. A call that has lost its agent counts here too.
    Allowance,
    /// It needs no agent.
    Flow,
}

/// How far an attempt has come. Stored, so only append.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stage {
    /// The agent looks at the lead, and has yet to call or skip.
    Preview(AgentId),
    /// The agent's phone rings. The lead is called when they have answered.
    Summoning,
    Ringing(Cover),
    /// The node that has dialled is lost. Another one cancels the call after its shortest ring.
    Lost,
    /// The person has answered, and hears silence until an agent is free.
    Waiting,
    /// The person still hears silence, and an agent's phone has been told to answer.
    Connecting,
    Talking,
    /// The person hears a message or the flow.
    Hearing,
    /// Its call is being cancelled.
    Cancelled,
    /// The person or their machine speaks, and hears the message or the flow when they have finished.
    Greeting,
    /// Its call has surely reached nobody, and is no try. The command that says so also ends the attempt.
    Undelivered(Cover),
}

/// The call of an attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Call {
    pub leg: LegId,
    pub dialled: ClusterTime,
    /// When the log has heard that it rings. The INVITE has left before that.
    pub rings_since: Option<ClusterTime>,
    pub answered: Option<ClusterTime>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attempt {
    pub id: AttemptId,
    pub tenant: TenantId,
    pub campaign: Name,
    pub campaign_id: CampaignId,
    pub lead_id: LeadId,
    pub lead: Lead,
    /// The place of the number that is called.
    pub place: u8,
    pub progress: Progress,
    /// See [`Pick::shifts_s`](super::Pick::shifts_s).
    pub shifts_s: Vec<i32>,
    pub shown: Name,
    pub began: UtcMillis,
    pub stage: Stage,
    /// When the stage ends by itself.
    pub until: Option<ClusterTime>,
    /// The id under which its legs stand. There is a contact of that id only while it has an agent.
    pub contact: ContactId,
    /// The last agent who has had it.
    pub agent: Option<AgentId>,
    /// The contact in which the person has talked with an agent.
    pub conversation: Option<ContactId>,
    pub call: Option<Call>,
    /// `None` until it is known, and for an attempt that is given up before its call.
    pub result: Option<AttemptResult>,
    pub has_opted_out: bool,
}

rows! {
    Attempt by AttemptId: |row| (row.tenant, row.id), |id| id.0.0.to_be_bytes();
}

impl Attempt {
    #[must_use]
    pub fn number(&self) -> &CallerNumber {
        &self.lead.numbers[usize::from(self.place)]
    }

    /// The agent who has no contact, and is kept for it.
    #[must_use]
    pub const fn kept_agent(&self) -> Option<AgentId> {
        match self.stage {
            Stage::Preview(agent)
            | Stage::Ringing(Cover::Reserved(agent))
            | Stage::Undelivered(Cover::Reserved(agent)) => Some(agent),
            _ => None,
        }
    }

    /// True when the person's phone may have rung.
    pub(super) const fn is_a_try(&self) -> bool {
        self.call.is_some() && !matches!(self.stage, Stage::Undelivered(_))
    }

    /// True while only the limit's allowance stands between it and an abandoned call.
    #[must_use]
    pub const fn is_at_risk(&self) -> bool {
        matches!(self.stage, Stage::Ringing(Cover::Allowance) | Stage::Waiting | Stage::Connecting)
    }
}

/// The log and the owner's clock may differ by a little, and the shortest ring must hold by the carrier's.
const RING_MARGIN: Millis = Millis(500);

impl Machine {
    /// The running attempts of all campaigns.
    #[must_use]
    pub fn attempts(&self) -> &Table<Attempt> {
        &self.attempts
    }

    pub fn attempts_of(&self, campaign: CampaignId) -> impl Iterator<Item = &Attempt> {
        self.index.attempts.of_campaign(campaign).filter_map(|id| self.attempts.get(&id))
    }

    #[must_use]
    pub fn attempt_of_contact(&self, contact: ContactId) -> Option<&Attempt> {
        self.attempts.get(self.index.attempts.by_contact.get(&contact)?)
    }

    #[must_use]
    pub fn attempt_of_leg(&self, leg: LegId) -> Option<&Attempt> {
        self.attempts.get(self.index.attempts.by_leg.get(&leg)?)
    }

    /// The lead whom an agent has yet to call or skip.
    #[must_use]
    pub fn preview_of(&self, agent: AgentId) -> Option<&Attempt> {
        let row = self.attempts.get(self.index.attempts.by_kept_agent.get(&agent)?)?;
        matches!(row.stage, Stage::Preview(_)).then_some(row)
    }

    /// True while a fault would cut a call short that has not reached an agent.
    #[must_use]
    pub fn has_ringing_attempts(&self) -> bool {
        self.attempts
            .iter()
            .any(|row| matches!(row.stage, Stage::Ringing(_) | Stage::Waiting | Stage::Connecting))
    }

    /// True for an agent whose phone takes a campaign's call without them.
    #[must_use]
    pub fn answers_by_itself(&self, agent: AgentId) -> bool {
        let is_asked =
            self.queue.agents().get(&agent).is_some_and(|row| self.queue.asks_to_answer(row));
        self.phone_of(agent).is_some_and(|phone| is_asked || phone.transport == Transport::Line)
    }

    /// The attempt for which this leg rings its agent.
    pub(crate) fn attempt_that_rings(&self, leg: &Leg) -> Option<&Attempt> {
        let row = self.attempt_of_contact(leg.contact)?;
        let rings =
            leg.role.offer().is_some() && matches!(row.stage, Stage::Summoning | Stage::Connecting);
        rings.then_some(row)
    }

    /// True while this leg asks an agent's SIP phone to answer by itself.
    pub(crate) fn asks_phone_to_answer(&self, leg: &Leg) -> bool {
        let agent = self
            .attempt_that_rings(leg)
            .and(self.agent_on(leg))
            .and_then(|id| self.queue.agents().get(&id));
        agent.is_some_and(|agent| self.queue.asks_to_answer(agent))
    }

    /// True while an agent's browser is to answer this leg by itself. In a progressive campaign, the agent's own answer shows
    /// that they are at their desk.
    #[must_use]
    pub fn asks_browser_to_answer(&self, leg: &Leg) -> bool {
        self.attempt_that_rings(leg).is_some_and(|row| {
            row.stage == Stage::Connecting
                || self.campaign_rules(row.tenant, &row.campaign).mode != Mode::Progressive
        }) || self.asks_phone_to_answer(leg)
    }

    pub(crate) fn shortest_ring_of(&self, row: &Attempt) -> Millis {
        self.campaign_rules(row.tenant, &row.campaign).ring_min + RING_MARGIN
    }

    /// True for a leg that only its attempt may end. It must ring for the shortest ring, and a person who has answered must
    /// hear an agent or the message, whatever becomes of its contact.
    pub(crate) fn is_kept_by_attempt(&self, leg: LegId) -> bool {
        self.attempt_of_leg(leg).is_some_and(|row| {
            matches!(
                row.stage,
                Stage::Ringing(_) | Stage::Lost | Stage::Waiting | Stage::Connecting
            )
        })
    }

    /// True for a call that rings without an agent on the line.
    pub(crate) fn is_dialled_ahead(&self, leg: &Leg) -> bool {
        self.attempt_of_leg(leg.id).is_some() && self.being_called_for(leg.contact).is_none()
    }

    /// True for a call that a lost node has dialled. Its new owner must neither dial it again, nor cancel it yet.
    #[must_use]
    pub fn rings_without_owner(&self, leg: &Leg) -> bool {
        leg.phase == LegPhase::Inviting
            && leg.epoch != LegEpoch(1)
            && self.attempt_of_leg(leg.id).is_some()
    }

    /// The goal of a lead's leg, until they hear an agent, a message or the flow.
    pub(crate) fn attempt_goal(&self, leg: &Leg) -> Option<Goal> {
        let row = self.attempt_of_leg(leg.id)?;
        match (&leg.phase, row.stage) {
            (LegPhase::Active, Stage::Waiting | Stage::Connecting) => Some(Goal::Silence),
            (LegPhase::Inviting, _) => {
                let ring = self
                    .campaign_rules(row.tenant, &row.campaign)
                    .ring
                    .max(self.shortest_ring_of(row));
                Some(Goal::Ring(match self.call_goal(leg) {
                    Some(Goal::Ring(for_agent)) => Box::new(Ring { ring, ..*for_agent }),
                    _ => Box::new(Ring {
                        invitation: leg.invitation.clone()?,
                        offer: OfferNumber::default(),
                        ring,
                        codec: None,
                        caller_relay: None,
                    }),
                }))
            }
            (LegPhase::Active | LegPhase::Ending { .. }, _) => None,
        }
    }

    /// The key by which the person on this leg opts out, while they hear a message, the flow or the queue behind it.
    pub(crate) fn opt_out_key_of(&self, leg: LegId) -> Option<char> {
        let row = self.attempt_of_leg(leg).filter(|row| {
            matches!(row.stage, Stage::Greeting | Stage::Hearing) && !row.has_opted_out
        })?;
        Some(self.campaign_rules(row.tenant, &row.campaign).opt_out_key)
    }

    pub(super) fn put_attempt(&mut self, row: Attempt) {
        match self.attempts.get(&row.id) {
            Some(before) if *before == row => return,
            Some(before) => self.index.remove_attempt(before),
            None => {}
        }
        self.index.add_attempt(&row);
        self.attempts.insert(row);
    }
}
