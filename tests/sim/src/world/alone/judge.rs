//! Judges of a site that serves alone. No caller and no agent is served by both sides (I1). After the merge each contact is
//! in the history once, and the figures agree with the history (I2).

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
};

use tandem_cluster::{
    calls::leg::{Leg, LegRole},
    history::EndedContact,
    ids::{AgentId, ContactId, LegId, NodeId},
    limits::CSEQ_BLOCK,
    machine::{Applied, Effect, Machine},
};
use tandem_routing::{
    command::Event, digest::Digest, entity::DeviceState, table::TableTag, time::ClusterTime,
};

use super::tables;
use crate::{
    judge::figures::Figures,
    world::{
        LEASE, LEASE_MARGIN, World, checks, conversations, relay_of, text::Sdp, ua::State, visits,
    },
};

/// For how long a side may go on offering a caller whose audio has left it, in ms. It takes a relay two seconds to say so,
/// and a node may stand still meanwhile.
const NOTICED_WITHIN_MS: u64 = 20_000;
/// For how long a majority that can decide again may take a lone node for its own, in ms. A new leader gives every node a
/// full lease. It may also have to wait for three proposals, 2 s each: its own registration, its earlier work, and the loss.
const LOST_WITHIN_MS: u64 = LEASE + LEASE_MARGIN + 3 * 2_000;

/// An entry of a copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Plain,
    /// The copy opens or closes.
    Crossing,
}

/// What is remembered to judge by.
#[derive(Debug, Default)]
pub struct Judge {
    /// What has happened, so that a test can tell that its seeds reach it.
    pub reached: BTreeSet<&'static str>,
    /// Agents whose phones have registered at more than one site. Both sides may ring those.
    pub moved: BTreeSet<AgentId>,
    /// Standbys that an operator has told to serve alone. Both sides may ring their agents until they have merged.
    pub ordered: BTreeSet<u64>,
    figures: Figures,
    /// The judges of each node's copy, and its digest.
    copies: BTreeMap<u64, (crate::judge::Judge, Digest)>,
    /// The side that has begun each contact: a node, or else the cluster.
    begun: BTreeMap<ContactId, Option<u64>>,
    /// Callers who have had their id in a flow. Each side that has them may put them into a queue.
    in_flows: BTreeSet<ContactId>,
    /// When the contacts that only a copy has had came.
    arrivals: BTreeMap<ContactId, ClusterTime>,
    history: BTreeMap<ContactId, EndedContact>,
    /// The number of callers who have called again, and taken up the contact of their callback.
    returned: usize,
    /// The id with which each caller's leg came to a flow.
    first_ids: BTreeMap<LegId, ContactId>,
    /// The ids that callers have given up for the contact of their callback.
    given_up: BTreeSet<ContactId>,
    /// Contacts that the cluster ended before it knew that a site had gone alone with them, and that the merge brought back.
    revived: Vec<EndedContact>,
    /// The contacts of the cluster whose figures were withheld after the last entry.
    contested: BTreeSet<ContactId>,
    /// The ended contacts whose figures the cluster has counted.
    counted: BTreeSet<ContactId>,
    /// When the caller with this Call-ID was last told to send audio to this socket.
    pointed: BTreeMap<(String, SocketAddr), u64>,
    /// When the cluster last could not [decide](can_decide).
    stalled_at: u64,
}

impl Judge {
    /// A copy that is read from its journal must be as it was (D2).
    pub(super) fn resumed(&mut self, node: u64, copy: &Machine) -> Option<String> {
        self.reached.insert("resumed");
        let is_same = self.copies.get(&node).is_some_and(|(_, digest)| *digest == copy.digest());
        (!is_same).then(|| format!("D2: the journal of node {node} does not have its copy"))
    }

    pub(super) fn merged(&mut self, node: u64) {
        self.reached.insert("merged");
        self.copies.remove(&node);
        self.ordered.remove(&node);
    }

    fn note_begun(
        &mut self,
        side: Option<u64>,
        machine: &Machine,
        events: &[Event],
    ) -> Vec<String> {
        let mut wrong = Vec::new();
        for event in events {
            if let Event::ContactEnqueued(id) | Event::ContactPlaced(id) = event
                && *self.begun.entry(*id).or_insert(side) != side
                && !self.in_flows.contains(id)
                // An agent's own call keeps its id when it comes to a queue.
                && !(matches!(event, Event::ContactEnqueued(_)) && self.figures.was_placed(*id))
            {
                wrong.push(format!("I2: two sides have given out the id {id}"));
            }
        }
        self.returned +=
            events.iter().filter(|event| matches!(event, Event::CallerReturned(_))).count();
        for visit in machine.visits().iter() {
            self.first_ids.entry(visit.leg).or_insert(visit.contact);
        }
        for event in events {
            if let Event::CallerReturned(id) = event {
                let first = machine.legs_of(*id).filter_map(|leg| self.first_ids.get(&leg.id));
                self.given_up.extend(first.filter(|first| *first != id));
            }
        }
        self.figures.note(machine, events);
        let visits = machine.visits().iter().map(|visit| visit.contact);
        self.in_flows.extend(visits.filter(|id| !machine.queue().contacts().contains(id)));
        wrong
    }
}

/// True while a majority has elected its leader, and nothing delays the log.
fn can_decide(world: &World) -> bool {
    let has_leader = world.consensus.as_ref().is_none_or(|consensus| {
        consensus.group.is_settled() && world.leader().is_some_and(|node| world.has_quorum(node))
    });
    world.quorum && has_leader && world.log_slow == 0
}

pub(super) fn at_any_time(world: &mut World) {
    if !can_decide(world) {
        world.checks.alone.stalled_at = world.now;
    }
    for call in world.uas.iter().flat_map(|ua| &ua.calls).filter(|call| call.state == State::Up) {
        if let Some(socket) = call.peer_sdp.as_ref().map(Sdp::socket) {
            world.checks.alone.pointed.insert((call.call_id.clone(), socket), world.now);
        }
    }
    if world.nodes.keys().all(|node| world.lone(*node).is_some()) {
        world.checks.alone.reached.insert("all-alone");
    }
}

pub(super) fn after_lone_entry(world: &mut World, node: u64, kind: Kind, applied: &Applied) {
    let Some(lone) = world.lone(node) else { return };
    let brought = match kind {
        Kind::Plain => BTreeSet::new(),
        Kind::Crossing => lone.copy.legs().iter().map(|leg| leg.id).collect(),
    };
    let mut wrong = visits::after_lone_entry(world, node, applied, &brought);
    let copy = world.nodes[&node].process.as_ref().expect("it serves alone").machine();
    wrong.extend(offers_to_others(world, copy, &applied.events));
    wrong.extend(checks::ghosts(copy, &applied.events));
    wrong.extend(checks::talks_twice(copy));
    wrong.extend(tables::changed_alone(applied));
    wrong.extend(tables::written_alone(applied));
    world.erasures.note_calls(copy);
    wrong.extend(conversations::after_entry(copy));
    wrong.extend(world.checks.oversight.after_entry(world.now, copy));
    wrong.extend(world.checks.rules.after_entry(copy, &applied.events));
    wrong.extend(world.checks.calling.after_entry(copy));
    wrong.extend(world.checks.forms.after_entry(copy, applied, Some(node)));
    let judge = &mut world.checks.alone;
    wrong.extend(judge.note_begun(Some(node), copy, &applied.events));
    for effect in &applied.effects {
        if let Effect::Bug { message, .. } = effect {
            wrong.push(format!("the copy panicked: {message}"));
        }
    }
    for contact in copy.queue().contacts().iter() {
        if judge.begun.get(&contact.id) == Some(&Some(node))
            && !world.log.machine.queue().contacts().contains(&contact.id)
        {
            judge.arrivals.insert(contact.id, contact.arrival);
        }
    }
    if applied.events.iter().any(|event| matches!(event, Event::ContactConnected { .. })) {
        judge.reached.insert("connected");
    }
    if copy.contests().iter().any(|row| row.claims > 0) {
        judge.reached.insert("claimed");
    }
    let (rules, digest) = judge.copies.entry(node).or_default();
    *digest = copy.digest();
    wrong.extend(match kind {
        Kind::Plain => rules.after_lone_entry(copy, applied),
        Kind::Crossing => rules.after_crossing(copy),
    });
    world
        .checks
        .violations
        .extend(wrong.into_iter().map(|text| format!("{text}, at lone node {node}")));
}

/// What holds after every entry of the cluster's log.
pub(in crate::world) fn after_entry(world: &mut World, applied: &Applied) {
    let machine = &world.log.machine;
    let mut wrong = offers_to_others(world, machine, &applied.events);
    wrong.extend(
        world.log.calls_of.into_iter().flat_map(|node| tables::merged(world, node, applied)),
    );
    wrong.extend(rings_at_a_lone_site(world, &applied.events));
    let judge = &mut world.checks.alone;
    wrong.extend(judge.note_begun(None, machine, &applied.events));
    for row in
        applied.history.iter().filter(|row| row.key.get(2) == Some(&(TableTag::Contact as u8)))
    {
        let ended = row.value.as_deref().and_then(EndedContact::read).expect("our own row reads");
        let id = ended.contact.id;
        // A caller who gives a rating is contested although their contact is over, so the site's end of it is a second one.
        if let Some(earlier) = judge.history.insert(id, ended)
            && judge.contested.contains(&id)
            && judge.counted.remove(&id)
        {
            judge.revived.push(earlier);
        }
    }
    for contact in machine.queue().contacts().iter() {
        if let Some(ended) = judge.history.remove(&contact.id)
            && judge.counted.remove(&contact.id)
        {
            judge.revived.push(ended);
        }
        if judge.arrivals.remove(&contact.id).is_some_and(|arrival| arrival != contact.arrival)
            && !applied.events.contains(&Event::ContactEnqueued(contact.id))
            // Two lone sites may each have put a caller from a flow into a queue.
            && world.log.calls_of.is_none_or(|node| judge.begun.get(&contact.id) == Some(&Some(node)))
        {
            wrong.push(format!("R11: {} has lost its place in the merge", contact.id));
        }
    }
    judge.contested = machine.contests().iter().map(|row| row.contact).collect();
    judge.counted.extend(judge.history.keys().filter(|id| !judge.contested.contains(id)));
    world.checks.violations.extend(wrong);
}

/// I1: a side offers no caller who has long been talking to the other one.
fn offers_to_others(world: &World, machine: &Machine, events: &[Event]) -> Vec<String> {
    let offered = events.iter().filter_map(|event| match event {
        Event::OfferMade { contact, offer, .. } if machine.queue().offers().contains(offer) => {
            Some(*contact)
        }
        _ => None,
    });
    let callers = offered
        .flat_map(|contact| machine.legs_of(contact))
        .filter(|leg| leg.role == LegRole::Caller);
    // A cluster that has just got its majority back cannot know yet which nodes have gone alone meanwhile.
    let is_just_back = world.now <= world.checks.alone.stalled_at + LOST_WITHIN_MS;
    let is_unnoticed = |leg: &Leg| {
        is_just_back
            && !machine.is_alone()
            && machine.is_current_epoch(leg.owner)
            && world.lone(leg.owner.node.0).is_some()
    };
    callers
        .filter(|leg| !is_unnoticed(leg) && other_sides_socket(world, leg).is_some())
        .map(|leg| {
            format!("I1: {} is offered, and its caller talks to the other side", leg.contact)
        })
        .collect()
}

/// I1: a lone site neither moves nor hangs up a caller who has long been talking to another site.
pub(in crate::world) fn sent_alone(
    world: &World,
    node: u64,
    leg: &Leg,
    method: &str,
) -> Option<String> {
    let is_disturbing = leg.role == LegRole::Caller && matches!(method, "INVITE" | "BYE");
    let goes_to = is_disturbing.then(|| other_sides_socket(world, leg))??;
    // The site may be moving them off its own relay, which the other side's row still names.
    let is_at_own_relay =
        world.relays[relay_of(node)].record.link.address == goes_to.ip().to_string();
    (!is_at_own_relay)
        .then(|| format!("I1: the caller of {} talks to the other side at {goes_to}", leg.contact))
}

/// True for a request of a node that has yet to apply the merge which has taken a contested leg from it. No lease orders
/// those two. Its number is below all of the new owner's, who asks the peer again.
pub(in crate::world) fn is_overtaken_by_a_merge(
    world: &World,
    node: u64,
    leg: &Leg,
    number: u32,
) -> bool {
    let Some(known) = world.nodes[&node].process.as_ref().map(|it| it.machine()) else {
        return false;
    };
    let log = &world.log.machine;
    let site = log.nodes().get(&leg.owner.node).map(|row| row.site);
    site.and_then(|site| log.standby_of(site)) == Some(leg.owner.node)
        && known.contests().get(&leg.contact).is_some_and(|row| row.legs.contains(&leg.id))
        && known.legs().get(&leg.id).is_some_and(|row| row.owner.node == NodeId(node))
        && leg.dialog().is_some_and(|dialog| number + CSEQ_BLOCK <= dialog.local_cseq_reserved)
}

fn socket_of(leg: &Leg) -> Option<SocketAddr> {
    let at = leg.media()?.local;
    format!("{}:{}", at.address, at.port).parse().ok()
}

/// Where a leg's peer sends its audio, if that has long been the session of another side.
fn other_sides_socket(world: &World, leg: &Leg) -> Option<SocketAddr> {
    let (dialog, ours) = (leg.dialog()?, socket_of(leg)?);
    let mut calls = world.uas.iter().flat_map(|ua| &ua.calls);
    let call = calls.find(|call| call.call_id == dialog.call_id && call.state == State::Up)?;
    let goes_to = call.peer_sdp.as_ref()?.socket();
    let mut theirs = world.sides().filter_map(|side| socket_of(side.legs().get(&leg.id)?));
    let last = world.checks.alone.pointed.get(&(call.call_id.clone(), ours));
    let is_long_gone = last.is_none_or(|at| at + NOTICED_WITHIN_MS < world.now);
    // A relay has one session for a leg, so another port of the same relay is only our own former one.
    (goes_to.ip() != ours.ip() && is_long_gone && theirs.any(|at| at == goes_to)).then_some(goes_to)
}

/// I1: the majority rings no agent of a site that it has lost and that serves them.
fn rings_at_a_lone_site(world: &World, events: &[Event]) -> Vec<String> {
    let machine = &world.log.machine;
    let is_lost = |node: &&u64| {
        machine.nodes().get(&NodeId(**node)).is_some_and(|row| {
            !row.is_up() && world.lone(**node).is_some_and(|lone| !lone.merge.has_closed())
        })
    };
    let has = |node: &u64, agent: &AgentId| {
        let row = world.lone(*node).and_then(|lone| lone.copy.queue().agents().get(agent));
        row.is_some_and(|row| row.device == DeviceState::Registered)
            && !world.checks.alone.moved.contains(agent)
            && !world.checks.alone.ordered.contains(node)
    };
    let rung = events.iter().filter_map(|event| match event {
        Event::OfferMade { agent, offer, .. } if machine.queue().offers().contains(offer) => {
            Some(agent)
        }
        _ => None,
    });
    rung.filter(|agent| world.nodes.keys().filter(is_lost).any(|node| has(node, agent)))
        .map(|agent| format!("I1: the majority rings {agent}, whom a lone site has"))
        .collect()
}

/// What is still to be merged or settled.
#[must_use]
pub fn unmerged(world: &World) -> Vec<String> {
    let machine = &world.log.machine;
    let journals = world.nodes.values().filter(|node| node.journal.is_some());
    let absent = machine.standbys().iter().filter(|row| row.absence.is_some());
    journals
        .map(|node| format!("node {} has a journal", node.id))
        .chain(absent.map(|row| format!("{} counts as away", row.site)))
        .chain(machine.contests().iter().map(|row| format!("{} is contested", row.contact)))
        .chain(machine.away_agents().iter().map(|row| format!("{} counts as away", row.agent)))
        .collect()
}

/// I2 for the history, when all contacts are over.
#[must_use]
pub fn history(world: &World, answered_calls: usize) -> Vec<String> {
    let Judge { begun, history, in_flows, returned, given_up, .. } = &world.checks.alone;
    // The side that has had the caller may have kept them out of the queue that the other has put them into, or have
    // given them the contact of their callback.
    let has_visit = |id| {
        given_up.contains(&id)
            || world.checks.visits.ended.iter().any(|row| row.visit.contact == id)
    };
    let lacking = begun
        .keys()
        .filter(|id| !(history.contains_key(id) || in_flows.contains(id) && has_visit(**id)));
    let mut wrong: Vec<_> = lacking.map(|id| format!("I2: {id} is not in the history")).collect();
    // A caller who leaves a flow has had no contact.
    let visits =
        world.checks.visits.ended.iter().filter(|row| !history.contains_key(&row.visit.contact));
    if answered_calls > history.len() + visits.count() + returned {
        wrong.push(format!(
            "I2: {answered_calls} callers were answered, and the history has {}",
            history.len()
        ));
    }
    wrong
}

/// I2 for the figures, when all contacts are over.
#[must_use]
pub fn figures(world: &World) -> Vec<String> {
    let Judge { history, revived, figures, .. } = &world.checks.alone;
    let ended: Vec<_> = history.values().chain(revived).collect();
    figures.check(&ended, &world.counted())
}
