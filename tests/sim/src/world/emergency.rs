//! The judges of emergency calls. One leaves a node that runs and has its relay, whatever has become of log and lease (S5).
//! It outlasts that node, its agent gets no offers, and no drill harms it (G2).

use std::collections::{BTreeMap, BTreeSet};

use tandem_cluster::{
    drills::Kind,
    machine::Machine,
    outgoing::{
        emergency::{EmergencyCall, Progress},
        running::{EmergencyStage, RunningEmergency},
    },
};
use tandem_routing::entity::WorkState;

use super::{
    World, relay_of,
    text::Msg,
    ua::{Respond, State, Ua},
};

/// From the moment at which nothing is in its way any more, in ms.
const TAKEN_OVER_WITHIN_MS: u64 = 10_000;

#[derive(Debug, Default)]
pub(super) struct Judge {
    /// The node and process that have last told of each call, until one tells its end.
    running_at: BTreeMap<u64, (u64, u64)>,
    talks: BTreeMap<u64, Talk>,
}

/// A call that the log has known with both ends talking.
#[derive(Debug)]
struct Talk {
    call_ids: Vec<String>,
    /// Something has happened after which a node may rightly hang up.
    is_disturbed: bool,
    /// Since when another node could have taken it over, in ms.
    due_since_ms: Option<u64>,
}

impl Judge {
    pub(super) fn told(&mut self, node: u64, process: u64, call: &EmergencyCall) {
        match call.progress {
            Progress::Dialled | Progress::Answered => {
                _ = self.running_at.insert(call.id, (node, process))
            }
            Progress::Ended { .. } => _ = self.running_at.remove(&call.id),
        }
    }
}

/// A node begins a drill's fault, or goes on with it.
pub(super) fn suffers_fault(world: &mut World, node: u64) {
    let process = world.nodes[&node].starts;
    let machine = &world.log.machine;
    // A node says nothing more of a call that another one has taken over.
    let has_left = |id: &u64| match machine.running_emergencies().get(id) {
        Some(row) => row.legs().all(|leg| leg.owner.node.0 != node),
        None => machine
            .emergency_calls()
            .iter()
            .any(|row| row.id == *id && matches!(row.progress, Progress::Ended { .. })),
    };
    if world.checks.help.running_at.iter().any(|(id, at)| *at == (node, process) && !has_left(id)) {
        world.wrong(format!("G2: node {node} suffers a fault beside an emergency call"));
    }
}

/// What holds after every entry of either side.
pub(super) fn after_entry(machine: &Machine, reached: &mut BTreeSet<&'static str>) -> Vec<String> {
    let mut wrong = Vec::new();
    if machine.running_emergencies().is_empty() && machine.consulted_emergencies().is_empty() {
        return wrong;
    }
    let kind = machine.running_drill().and_then(|(drill, _)| drill.step()).map(|step| step.kind);
    reached.extend(kind.map(Kind::word));
    reached.extend((!machine.consulted_emergencies().is_empty()).then_some("rescuers consulted"));
    if machine.standing_fault().is_some() && machine.stint().is_none() {
        wrong.push("G2: a fault stands beside an emergency call".to_owned());
    }
    for row in machine.running_emergencies().iter() {
        reached.extend(row.legs().any(|leg| leg.epoch.0 > 1).then_some("emergency taken over"));
        let agent = row.agent.and_then(|agent| machine.queue().agents().get(&agent));
        let is_on = !matches!(row.call.progress, Progress::Ended { .. });
        if let Some(agent) = agent.filter(|agent| is_on && agent.work == WorkState::Ready) {
            wrong.push(format!("G2: {} is ready for offers in an emergency call", agent.name));
        }
    }
    wrong
}

fn talking_dialogs(row: &RunningEmergency) -> Vec<String> {
    let talking = row.legs().filter(|leg| leg.stage == EmergencyStage::Talking);
    talking.filter_map(|leg| Some(leg.records.dialog()?.call_id)).collect()
}

fn peer_in<'a>(world: &'a World, call_id: &str) -> Option<&'a Ua> {
    world
        .uas
        .iter()
        .find(|ua| ua.calls.iter().any(|call| call.call_id == call_id && call.state == State::Up))
}

/// Runs after every entry of the log. No node ends a call whose two ends go on talking.
pub(super) fn follow_log(world: &mut World) {
    let calls = world.log.machine.running_emergencies();
    let talking: BTreeMap<u64, Vec<String>> = calls
        .iter()
        .map(|row| (row.call.id, talking_dialogs(row)))
        .filter(|(_, both)| both.len() == 2)
        .collect();
    let mut talks = std::mem::take(&mut world.checks.help.talks);
    for (id, talk) in talks.extract_if(.., |id, _| !talking.contains_key(id)) {
        if !talk.is_disturbed
            && talk.call_ids.iter().all(|call_id| peer_in(world, call_id).is_some())
        {
            world.wrong(format!("S5: the emergency call {id:x} is dropped while both ends talk"));
        }
    }
    for (id, call_ids) in talking {
        talks.entry(id).or_insert(Talk { call_ids, is_disturbed: false, due_since_ms: None });
    }
    world.checks.help.talks = talks;
}

fn judge_takeovers(world: &mut World) {
    let mut talks = std::mem::take(&mut world.checks.help.talks);
    for (id, talk) in &mut talks {
        let answers =
            |ua: &Ua| ua.alive && ua.plan.reinvited == Respond::Ok && ua.plan.asked == Respond::Ok;
        let is_well = world.net.loss == 0
            && talk.call_ids.iter().all(|call_id| peer_in(world, call_id).is_some_and(answers));
        talk.is_disturbed |= !is_well;
        let machine = &world.log.machine;
        let row = machine.running_emergencies().get(id);
        let is_dead = |node: u64| world.nodes[&node].process.is_none();
        let has_lost_node = row
            .and_then(|row| machine.orphans_of(row).next())
            .is_some_and(|leg| is_dead(leg.owner.node.0));
        let has_majority = world.leader().is_some_and(|leader| {
            let serves = |node: &&u64| {
                world.is_awake(**node)
                    && world.lone(**node).is_none()
                    && world.reaches(leader, **node)
                    && world.reaches(**node, leader)
            };
            world.nodes.keys().filter(serves).count() >= 2
        });
        let is_open = talk
            .call_ids
            .iter()
            .filter_map(|call_id| peer_in(world, call_id))
            .all(|ua| ua.behind.is_none() && !ua.tcp);
        let is_due = is_well && is_open && has_lost_node && has_majority && world.log_slow == 0;
        talk.due_since_ms = is_due.then(|| talk.due_since_ms.unwrap_or(world.now));
        if talk.due_since_ms.is_some_and(|since| world.now - since > TAKEN_OVER_WITHIN_MS) {
            world.wrong(format!("S5: nobody takes the emergency call {id:x} over"));
        }
    }
    world.checks.help.talks = talks;
}

/// From the phone's INVITE to the node's, in ms.
const LEAVES_WITHIN_MS: u64 = 3_000;

/// An emergency call that a phone has dialled.
#[derive(Debug)]
pub(super) struct Dialled {
    who: String,
    call: usize,
    node: u64,
    process: u64,
    /// By when the node must have called a carrier, in ms. `None` once it has, or something has been in its way.
    due_ms: Option<u64>,
}

pub fn dialled(world: &mut World, who: &str, call: usize) {
    let node = world
        .nodes
        .values()
        .find(|node| node.udp == world.see(who).proxy)
        .expect("a phone has a node");
    let due_ms = Some(world.now + LEAVES_WITHIN_MS);
    world.checks.emergencies.push(Dialled {
        who: who.to_owned(),
        call,
        node: node.id,
        process: node.starts,
        due_ms,
    });
    at_any_time(world);
}

/// A node sends a request of an emergency call for the first time.
pub(super) fn sent(world: &mut World, node: u64, request: &Msg) {
    let mut waiting = world
        .checks
        .emergencies
        .iter_mut()
        .filter(|call| call.node == node && call.due_ms.is_some());
    if request.method() == "INVITE"
        && let Some(call) = waiting.next()
    {
        call.due_ms = None;
    }
}

pub(super) fn nodes_with_calls(world: &World) -> impl Iterator<Item = u64> {
    let runs = |call: &&Dialled| {
        world.see(&call.who).calls.get(call.call).is_some_and(|call| call.state == State::Up)
            && has_node(world, call)
    };
    world.checks.emergencies.iter().filter(runs).map(|call| call.node)
}

pub(super) fn at_any_time(world: &mut World) {
    judge_takeovers(world);
    let mut calls = std::mem::take(&mut world.checks.emergencies);
    for call in &mut calls {
        let Some(due_ms) = call.due_ms else { continue };
        if !is_unhindered(world, call) {
            call.due_ms = None;
        } else if world.now > due_ms {
            world.wrong(format!(
                "S5: node {} has not put the emergency call of {} through",
                call.node, call.who
            ));
        }
    }
    world.checks.emergencies = calls;
}

fn has_node(world: &World, call: &Dialled) -> bool {
    world.is_awake(call.node) && world.nodes[&call.node].starts == call.process
}

/// True while the call has all that it needs: its phone, the network, its node and that node's relay.
fn is_unhindered(world: &World, call: &Dialled) -> bool {
    const CANCELLED: u16 = 487;
    let (phone, relay) = (world.see(&call.who), &world.relays[relay_of(call.node)]);
    phone.alive
        && phone.calls.get(call.call).is_some_and(|call| {
            let has_hung_up = call.status == Some(200) && call.state != State::Up && !call.ended_by_peer;
            call.status != Some(CANCELLED) && !has_hung_up
        })
        && world.net.loss == 0
        && has_node(world, call)
        // A power loss may have taken the settings that were made a moment before.
        && world.nodes[&call.node].process.as_ref().is_some_and(|process| process.replica.applied >= world.checks.set_up_by)
        && relay.up
        && !relay.refuses
        && !relay.leaving
        && !relay.cut_from.contains(&call.node)
}
