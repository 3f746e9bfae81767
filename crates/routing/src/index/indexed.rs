//! The indexed fields of a contact and of an agent. They are small enough to copy before a change and compare
//! after it.

use super::{
    Deadline,
    queue_lines::{KeptFor, Lane, Place},
};
use crate::{
    entity::{Agent, Channel, Channels, Contact, ContactState, LoginState, WaitKey},
    ids::{AgentId, ContactId, QueueId, SiteId, TenantId},
    requirement::SharedRequirement,
    time::ClusterTime,
};

/// The kinds of a contact's deadlines, in the order of [`IndexedContact::deadlines`]. All but the last apply
/// only while it waits.
const KINDS: [fn(ContactId) -> Deadline; 6] = [
    Deadline::Widen,
    Deadline::WaitMax,
    Deadline::Hold,
    Deadline::Stage,
    Deadline::Preferred,
    Deadline::Callback,
];

/// One contact as one of its queues sees it.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct IndexedContact {
    pub(crate) id: ContactId,
    pub(crate) tenant: TenantId,
    pub(crate) queue: QueueId,
    /// The channel and reserve level that limit its candidates before the requirement does.
    pub(crate) lane: Lane,
    pub(crate) requirement: SharedRequirement,
    pub(crate) waits: bool,
    pub(crate) serving: SiteId,
    /// The agent that it waits for exclusively.
    pub(crate) alone: Option<AgentId>,
    pub(crate) place: Option<Place>,
    key: WaitKey,
    deadlines: [Option<ClusterTime>; KINDS.len()],
    /// The same contact as its additional queues see it.
    pub(crate) also: Vec<Self>,
}

impl IndexedContact {
    pub(crate) fn of(contact: &Contact) -> Self {
        let elsewhere =
            |other: Contact| Self { place: Place::elsewhere(&other), ..Self::in_one_queue(&other) };
        Self { also: contact.elsewhere().map(elsewhere).collect(), ..Self::in_one_queue(contact) }
    }

    fn in_one_queue(contact: &Contact) -> Self {
        let waits = contact.is_waiting();
        let callback = match contact.state {
            ContactState::Resting { until } | ContactState::Calling { until, .. } => Some(until),
            _ => None,
        };
        let deadlines = [
            contact.widen_at,
            contact.wait_until,
            contact.hold_until,
            contact.stage_at,
            contact.preferred.map(|row| row.until),
            callback,
        ];
        Self {
            id: contact.id,
            tenant: contact.tenant,
            queue: contact.queue,
            lane: Lane::of(contact),
            requirement: contact.requirement.clone(),
            waits,
            serving: contact.serving,
            alone: if waits { contact.preferred.map(|row| row.agent) } else { None },
            place: Place::of(contact),
            key: contact.wait_key(),
            deadlines: if waits { deadlines } else { [None, None, None, None, None, callback] },
            also: Vec::new(),
        }
    }

    /// The queue and key of a call that has a place, but stands in no line of its class.
    pub(crate) fn aside(&self) -> Option<(QueueId, WaitKey)> {
        let in_line = self.place.is_some_and(|place| !matches!(place.kept_for, KeptFor::Agent(_)));
        let is_call = self.lane.channel == Channel::Voice;
        (self.waits && is_call && !in_line).then_some((self.queue, self.key))
    }

    /// True when both have the same class and no additional queues.
    pub(crate) fn is_like(&self, other: &Self) -> bool {
        self.queue == other.queue
            && self.lane == other.lane
            && self.requirement == other.requirement
            && self.also.is_empty()
            && other.also.is_empty()
    }

    pub(crate) fn deadlines(&self) -> impl Iterator<Item = (ClusterTime, Deadline)> {
        let each = self.deadlines.iter().zip(KINDS);
        each.filter_map(|(at, kind)| Some(((*at)?, kind(self.id))))
    }

    pub(crate) fn deadlines_not_in(
        &self,
        other: &Self,
    ) -> impl Iterator<Item = (ClusterTime, Deadline)> {
        let each = self.deadlines.iter().zip(&other.deadlines).zip(KINDS);
        let differ = each.filter(|((own, others), _)| own != others);
        differ.filter_map(|((at, _), kind)| Some(((*at)?, kind(self.id))))
    }
}

/// The parts of an agent's state that the index depends on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct IndexedAgent {
    pub(crate) site: SiteId,
    pub(crate) logged_in: bool,
    /// Calls may wait for them.
    pub(crate) reached: bool,
    /// Contacts may wait for them.
    pub(crate) at_work: bool,
    /// A copy of [`Agent::takes_no_more`].
    pub(crate) takes_no_more: bool,
    /// Contacts and offers that they have.
    pub(crate) engaged: u32,
    /// The channels on which they can get an offer, judging by their row alone.
    pub(crate) takes: Channels,
    /// When their work state ends by itself.
    pub(crate) ends_at: Option<ClusterTime>,
    /// When they count as gone, unless their phone comes back.
    pub(crate) missed_until: Option<ClusterTime>,
    /// A copy of [`Agent::waits_for_phone`].
    pub(crate) waits_for_phone: bool,
    /// The quarter whose figures are in their row. `None` while they are logged in, when every quarter has some of theirs.
    pub(crate) last_counted: Option<ClusterTime>,
}

impl IndexedAgent {
    pub(crate) fn of(agent: &Agent) -> Self {
        Self {
            site: agent.site,
            logged_in: agent.login != LoginState::LoggedOut,
            reached: agent.is_at_work_for(Channel::Voice),
            at_work: agent.is_at_work(),
            takes_no_more: agent.takes_no_more(),
            engaged: u32::from(agent.has_call()).saturating_add(agent.hand.len() as u32),
            takes: agent.takes(),
            ends_at: agent.work.ends_at(),
            missed_until: agent.missed_until,
            waits_for_phone: agent.waits_for_phone(),
            last_counted: (agent.login == LoginState::LoggedOut).then_some(agent.counted.start),
        }
    }
}
