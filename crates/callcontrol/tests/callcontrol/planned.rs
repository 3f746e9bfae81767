//! Planned maintenance: relays stop in order and nodes drain, without any gap in the audio.

use std::net::SocketAddr;

use tandem_callcontrol::io::MediaEvent;
use tandem_cluster::{
    command::{Command, DutySpec},
    ids::NodeId,
};

use crate::{
    takeover::{all_over, held, owner_of, talking, waiting},
    world::{
        World,
        center::NUMBER,
        checks::assert_talks,
        relays::Relay,
        ua::{Respond, Ua},
    },
};

/// Phones in a call whose audio arrives nowhere now.
fn unheard(world: &World) -> Vec<&str> {
    let serves = |socket: SocketAddr| {
        let sessions = world.relays.iter().flat_map(|relay| relay.sessions.values());
        sessions.into_iter().any(|session| Relay::socket(session) == socket)
    };
    let talks = |ua: &&Ua| ua.is_up() && !ua.sends_to().into_iter().any(serves);
    world.uas.iter().filter(talks).map(|ua| ua.name.as_str()).collect()
}

// Goal: before a relay that is stopped in order ends, its legs are at others: at no moment does a peer send to a socket that is
// gone, also when the node beside it is stopped just before or after. The next start of the relay gets new calls again.
#[test]
fn a_relay_leaves_nobody_unheard() {
    for (seed, node_stops) in
        [None, Some(0), Some(80), Some(700), Some(1_500)].into_iter().enumerate()
    {
        for talks in [true, false] {
            let seed = 30 + seed as u64;
            let mut world = if talks { talking(seed) } else { waiting(seed) };
            for ms in 0..8_000 {
                if node_stops == Some(ms) {
                    world.crash_node(1, true);
                }
                if ms == 100 {
                    world.stop_relay(1, 500);
                }
                world.run(1);
                assert_eq!(unheard(&world), [""; 0], "{ms} ms after {node_stops:?}");
            }
            assert_eq!(world.relays[0].incarnation, 2, "it has ended and is there again");
            assert!(world.relays[0].sessions.is_empty());
            if talks {
                assert_talks(&world);
            }
            if node_stops.is_none() {
                world.add_caller("dave", 1);
                world.ua("dave").invite(NUMBER);
                world.expect(2_000, "another caller is answered", |w| w.see("dave").is_up());
                assert_eq!(world.relays[0].sessions.len(), 1, "at the relay beside the node");
                world.ua("dave").hang_up();
            }
            world.ua("carol").hang_up();
            world.expect(5_000, "the call is over", |w| w.legs() == 0);
            all_over(&mut world);
        }
    }
}

// Goal: calls that come while the relay beside a node is away are taken with another one's help.
#[test]
fn callers_come_while_the_relay_is_away() {
    let mut world = waiting(40);
    world.stop_relay(1, 5_000);
    for (at, caller) in [(1, "dave"), (1_000, "erin"), (2_000, "frank")] {
        world.run(at);
        world.add_caller(caller, 1);
        world.ua(caller).invite(NUMBER);
        world.expect(1_000, "the caller is answered", |w| w.see(caller).is_up());
    }
    world.run(10_000);
    for caller in ["carol", "dave", "erin", "frank"] {
        assert_eq!(unheard(&world), [""; 0]);
        world.ua(caller).hang_up();
    }
    all_over(&mut world);
}

// Goal: a peer that refuses the new socket keeps the old one for as long as the relay is there, and is asked again afterwards.
#[test]
fn a_peer_refuses_the_next_relay() {
    let mut world = talking(41);
    world.ua("carol").plan.reinvited = Respond::Status(488);
    world.stop_relay(1, 500);
    world.run(6_000);
    assert_eq!(unheard(&world), [""; 0]);
    world.run(20_000);
    assert_eq!(world.connected(), 1);
    world.ua("carol").plan.reinvited = Respond::Ok;
    world.run(40_000);
    assert_talks(&world);
    world.ua("carol").hang_up();
    all_over(&mut world);
}

// Goal: the silence at a relay that a call has left is not taken for the peer's, who would be asked whether they are there.
#[test]
fn a_former_relay_has_no_say() {
    let mut world = talking(43);
    let leg = world.caller_leg("carol").unwrap().id;
    world.stop_relay(1, 500);
    world.run(700);
    let has_session = |relay: &&Relay| relay.sessions.contains_key(&leg);
    assert_eq!(world.relays.iter().filter(has_session).count(), 2);
    let numbers = world.checks.used[&leg];
    world.relay_tells("carol", MediaEvent::Stopped);
    world.run(3_000);
    assert_eq!(world.checks.used[&leg], numbers, "the former relay has spoken");
    world.relay_tells("carol", MediaEvent::Stopped);
    world.run(100);
    assert_eq!(world.checks.used[&leg].0, numbers.0 + 1, "the present relay has spoken");
    world.ua("carol").hang_up();
    all_over(&mut world);
}

// Goal: when a stopping relay is back before its successor has taken over, the session that a request made there is ended.
#[test]
fn a_relay_is_back_before_its_successor_has_the_call() {
    let mut world = talking(42);
    world.ua("carol").plan.reinvited = Respond::Silent;
    world.stop_relay(1, 100);
    world.run(300);
    // Only the answer to its next request tells the node of the new start.
    world.relay(1).cut_from.insert(1);
    world.crash_relay(1, 100);
    world.run(300);
    world.relay(1).cut_from.clear();
    world.ua("amy").reinvite(0, "sendonly");
    world.run(1_000);
    assert!(world.relays[0].sessions.is_empty(), "{}", world.describe());
    world.ua("carol").hang_up();
    all_over(&mut world);
}

// Goal: a node that an operator empties has no call after a moment, and its relay no session: nobody was unheard, whoever calls
// there is taken and goes to others as well, and afterwards the node serves as before.
#[test]
fn a_node_is_emptied() {
    for talks in [true, false] {
        let mut world = if talks { talking(50) } else { waiting(50) };
        let set = |duty| Command::SetDuty { node: NodeId(1), duty };
        world.command(set(DutySpec::Draining)).unwrap();
        for ms in 0..3_000 {
            if ms == 1_000 {
                world.add_caller("dave", 1);
                world.ua("dave").invite(NUMBER);
            }
            world.run(1);
            assert_eq!(unheard(&world), [""; 0], "{ms}");
        }
        assert!(world.see("dave").is_up());
        let of_node = |world: &World| {
            world.log.machine.legs().iter().filter(|leg| leg.owner.node == NodeId(1)).count()
        };
        assert_eq!(
            (of_node(&world), world.relays[0].sessions.len()),
            (0, 0),
            "{}",
            world.describe()
        );
        assert!(held(&world, "carol") && held(&world, "dave"));
        if talks {
            assert_talks(&world);
        }
        world.command(set(DutySpec::Serving)).unwrap();
        world.run(100);
        world.add_caller("erin", 1);
        world.ua("erin").invite(NUMBER);
        world.run(1_000);
        assert_eq!((of_node(&world), world.relays[0].sessions.len()), (1, 1));
        for caller in ["carol", "dave", "erin"] {
            world.ua(caller).hang_up();
        }
        all_over(&mut world);
    }
}

// Goal: a node that nobody could take over from keeps its calls.
#[test]
fn the_last_node_is_not_emptied() {
    let mut world = waiting(51);
    world.crash_node(2, true);
    world.crash_node(3, true);
    world.run(1_000);
    world.command(Command::SetDuty { node: NodeId(1), duty: DutySpec::Draining }).unwrap();
    world.run(20_000);
    assert_eq!((owner_of(&world, "carol"), unheard(&world)), (1, vec![]));
    world.ua("carol").hang_up();
    all_over(&mut world);
}
