//! The judge of S5: an emergency call leaves a node that runs and has its relay, whatever has become of log and lease.

use super::{World, relay_of, text::Msg, ua::State};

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
        && phone.calls.get(call.call).is_some_and(|call| call.status != Some(CANCELLED))
        && world.net.loss == 0
        && has_node(world, call)
        // A power loss may have taken the settings that were made a moment before.
        && world.nodes[&call.node].process.as_ref().is_some_and(|process| process.replica.applied >= world.checks.set_up_by)
        && relay.up
        && !relay.refuses
        && !relay.leaving
        && !relay.cut_from.contains(&call.node)
}
