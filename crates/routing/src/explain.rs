//! Explains from the current state why a contact waits and why an agent does not get it.
//!
//! The contact's row records why an agent *was* chosen ([`crate::entity::Decision`]). This module scans all
//! agents, so it serves operators' questions and never a routing decision. [`crate::invariants`] works out
//! independently who is free for whom and checks these explanations.

use crate::{
    entity::{
        Agent, Channel, Contact, ContactState, Decision, DeviceState, LoginState, LogoutAfter,
        NotReadyReason, WorkState,
    },
    ids::{AgentId, ContactId, SiteId},
    requirement::{Abilities, BoundRequirement},
    state::State,
    time::ClusterTime,
};

/// Why an agent is not offered a waiting contact now. The first that applies, in this order: what they
/// cannot do, then what they are doing, then what others are entitled to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WhyNot {
    /// They do not serve its queue.
    ServesOtherQueues,
    /// They take no contacts of its channel.
    TakesOtherChannels(Channel),
    /// They do not meet these parts of the requirement.
    Lacks(Vec<BoundRequirement>),
    /// They are of a reserve level that is not asked yet.
    InReserve(u8),
    LoggedOut,
    /// They are not ready, for this reason.
    NotReady(NotReadyReason),
    /// Spared for a while.
    Paused {
        /// What came in between.
        why: NotReadyReason,
        until: ClusterTime,
    },
    /// Their phone rings, for this contact if it is known.
    Ringing(Option<ContactId>),
    /// They talk with this contact.
    Talking(ContactId),
    /// After-contact work.
    WrapUp(ClusterTime),
    /// They have as many contacts as their capacity allows beside each other.
    HasNoRoom {
        /// Calls, or one that rings.
        calls: u8,
        /// Contacts in writing.
        written: u8,
    },
    /// They asked to be not ready, or to leave, after what they have.
    Finishes,
    /// Their phone cannot be reached.
    NoPhone(DeviceState),
    /// Their site drains, is closed, or has no weight.
    SiteTakesNone(SiteId),
    /// Agents of their site have as many contacts as its cap allows.
    SiteIsFull(SiteId),
    /// The contact waits for another agent alone, until then.
    WaitsFor(AgentId, ClusterTime),
    /// The contact is kept for agents of this site, until then.
    KeptForSite(SiteId, ClusterTime),
    /// They are held for this contact, which is ahead and being confirmed.
    HeldFor(ContactId),
    /// The contact is being confirmed after the loss of its node.
    BeingConfirmed,
    /// Both are free: work that is under way brings them together, or somebody who goes first.
    UnderWay,
}

/// Why an agent does not have a waiting contact; `None` when the contact does not wait (it rings or talks).
#[must_use]
pub fn why_not(state: &State, contact: &Contact, agent: &Agent) -> Option<WhyNot> {
    if !matches!(contact.state, ContactState::Queued | ContactState::Unconfirmed) {
        return None;
    }
    let seen = contact.seen_by_all();
    // The reason of the queue by which they are nearest to each other.
    seen.iter().map(|seen| why_not_in(state, seen, agent)).max_by_key(nearness)
}

/// Why an agent whose work has not changed since did not get a contact that has ended in the line. Capacities, sites,
/// phones and other contacts may have changed unseen, so they are no reasons.
#[must_use]
pub fn why_not_then(state: &State, contact: &Contact, agent: &Agent) -> Option<WhyNot> {
    match why_not(state, contact, agent)? {
        why @ (WhyNot::ServesOtherQueues | WhyNot::Lacks(_) | WhyNot::InReserve(_)) => Some(why),
        _ => what_they_do(state, agent, contact.channel).filter(|why| {
            !matches!(why, WhyNot::HasNoRoom { .. } | WhyNot::NoPhone(_) | WhyNot::Finishes)
        }),
    }
}

/// How near an agent is to a contact by a reason: what they cannot do keeps them further apart than what they
/// do at the moment.
fn nearness(reason: &WhyNot) -> u8 {
    match reason {
        WhyNot::ServesOtherQueues => 0,
        WhyNot::Lacks(_) | WhyNot::TakesOtherChannels(_) => 1,
        WhyNot::InReserve(_) => 2,
        WhyNot::KeptForSite(..) => 4,
        WhyNot::HeldFor(_) => 5,
        WhyNot::UnderWay => 6,
        _ => 3,
    }
}

/// Why an agent does not have a contact, as one of the contact's queues sees it.
fn why_not_in(state: &State, contact: &Contact, agent: &Agent) -> WhyNot {
    let takes = |site| state.sites().get(&site).is_some_and(|row| row.takes_contacts());
    if !agent.queues.contains(&contact.queue) {
        WhyNot::ServesOtherQueues
    } else if agent.capacity.most(contact.channel) == 0 {
        WhyNot::TakesOtherChannels(contact.channel)
    } else if let lacks @ [_, ..] = &*unmet(&contact.requirement, &agent.abilities()) {
        WhyNot::Lacks(lacks.to_vec())
    } else if let Some(level) = reserve(contact, agent) {
        WhyNot::InReserve(level)
    } else if let Some(busy) = what_they_do(state, agent, contact.channel) {
        busy
    } else if !takes(agent.site) {
        WhyNot::SiteTakesNone(agent.site)
    } else if state.site_is_full(agent.site) {
        WhyNot::SiteIsFull(agent.site)
    } else if let Some(wanted) = contact.preferred.filter(|wanted| wanted.agent != agent.id) {
        WhyNot::WaitsFor(wanted.agent, wanted.until)
    } else if let Some(until) = contact.widen_at
        && state.is_kept_from(contact, agent.site)
    {
        WhyNot::KeptForSite(contact.serving, until)
    } else if contact.state == ContactState::Unconfirmed {
        WhyNot::BeingConfirmed
    } else if let Some(other) = state.held_for(agent, contact.wait_key()) {
        WhyNot::HeldFor(other)
    } else {
        WhyNot::UnderWay
    }
}

fn reserve(contact: &Contact, agent: &Agent) -> Option<u8> {
    agent.reserves.get(&contact.queue).copied().filter(|level| *level > contact.stage.reserve)
}

fn what_they_do(state: &State, agent: &Agent, channel: Channel) -> Option<WhyNot> {
    if agent.login == LoginState::LoggedOut {
        return Some(WhyNot::LoggedOut);
    }
    let doing = match &agent.work {
        WorkState::Ready | WorkState::Asked | WorkState::Serving => None,
        WorkState::NotReady(why) => Some(WhyNot::NotReady(why.clone())),
        WorkState::Paused { why, until } => {
            Some(WhyNot::Paused { why: why.clone(), until: *until })
        }
        WorkState::Offered(_) | WorkState::Busy(_) if agent.has_room(channel) => None,
        WorkState::Offered(offer) => {
            Some(WhyNot::Ringing(state.offers().get(offer).map(|offer| offer.contact)))
        }
        WorkState::Busy(contact) => Some(WhyNot::Talking(*contact)),
        WorkState::WrapUp(until) => Some(WhyNot::WrapUp(*until)),
    };
    let finishes = agent.next_not_ready.is_some() || agent.logout_after == LogoutAfter::Contact;
    let finishes = (agent.is_engaged() && finishes).then_some(WhyNot::Finishes);
    let room = (!agent.has_room(channel)).then(|| WhyNot::HasNoRoom {
        calls: u8::from(agent.has_call()),
        written: u8::try_from(agent.hand.len()).unwrap_or(u8::MAX),
    });
    let is_reached = channel != Channel::Voice || agent.device == DeviceState::Registered;
    let phone = (!is_reached).then_some(WhyNot::NoPhone(agent.device));
    doing.or(finishes).or(room).or(phone)
}

/// The parts of a requirement that somebody does not meet: of terms that are all asked for, each one.
#[must_use]
pub fn unmet(requirement: &BoundRequirement, by: &Abilities<'_>) -> Vec<BoundRequirement> {
    match requirement {
        _ if requirement.is_met(by) => Vec::new(),
        BoundRequirement::All(terms) => terms.iter().flat_map(|term| unmet(term, by)).collect(),
        other => vec![other.clone()],
    }
}

/// Whether another contact goes before a waiting one in its queue, also one whose agent's phone rings.
#[must_use]
pub fn is_ahead(other: &Contact, contact: &Contact) -> bool {
    other.queue == contact.queue && other.is_waiting() && other.wait_key() < contact.wait_key()
}

/// What an agent was to a decision, as far as the rows still tell.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Then {
    /// Was chosen.
    Chosen,
    /// Would have been asked next.
    Next,
    /// Could not have been: the same holds now as then.
    Not(WhyNot),
    /// Was ready, and stood behind.
    StoodBehind,
    /// Has done something else since: was either not ready, or stood behind.
    ChangedSince,
}

/// What an agent was to the decision that a contact's latest offer came from. Abilities are those of now.
#[must_use]
pub fn then(state: &State, contact: &Contact, decision: &Decision, agent: &Agent) -> Then {
    if agent.id == decision.agent {
        return Then::Chosen;
    }
    if decision.next.is_some_and(|next| next.agent == agent.id) {
        return Then::Next;
    }
    let contact = &*contact.seen_in(decision.queue);
    let asked = Contact { stage: decision.stage, ..contact.clone() };
    if !agent.queues.contains(&contact.queue) {
        return Then::Not(WhyNot::ServesOtherQueues);
    }
    if agent.capacity.most(contact.channel) == 0 {
        return Then::Not(WhyNot::TakesOtherChannels(contact.channel));
    }
    if let lacks @ [_, ..] = &*unmet(&contact.requirement, &agent.abilities()) {
        return Then::Not(WhyNot::Lacks(lacks.to_vec()));
    }
    if let Some(level) = reserve(&asked, agent) {
        return Then::Not(WhyNot::InReserve(level));
    }
    if agent.work_since >= decision.at {
        return Then::ChangedSince;
    }
    what_they_do(state, agent, contact.channel).map_or(Then::StoodBehind, Then::Not)
}
