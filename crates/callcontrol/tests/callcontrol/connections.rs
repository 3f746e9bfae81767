//! Phones on streams: they can be reached only by the node that holds their connection.

use tandem_callcontrol::io::Note;
use tandem_cluster::calls::leg::Control;

use crate::world::{
    World,
    center::NUMBER,
    checks::{assert_at_rest, assert_talks},
    net::Net,
};

/// Carol at node 1 talks with amy, whose phone is connected to node 2.
fn talking(seed: u64) -> (World, usize, u64) {
    let mut world = World::center(seed, Net::clean());
    world.add_caller("carol", 1);
    world.add_agent("amy", 2);
    let phone = world.uas.iter().position(|ua| ua.name == "amy").unwrap();
    let conn = world.connect(phone, 2);
    world.unbind_phone("amy");
    world.bind_phone("amy", 2);
    world.ua("carol").invite(NUMBER);
    // As baresip does, it names the port of its connection in its answer, and not the one that it has registered.
    world.expect(2_000, "it rings", |w| !w.see("amy").calls.is_empty());
    let registered = world.see("amy").addr;
    world.ua("amy").addr.set_port(48_698);
    world.expect(10_000, "it answers", |w| w.see("amy").is_up());
    world.ua("amy").addr = registered;
    world.expect(10_000, "they talk", |w| w.connected() == 1 && w.see("carol").is_up());
    world.run(2_000);
    assert_talks(&world);
    (world, phone, conn)
}

fn over(world: &mut World) {
    world.ua("carol").hang_up();
    world.run(1_000);
    world.ua("amy").hang_up();
    world.run(400_000);
    assert_at_rest(world);
}

// Goal: the connection of a phone breaks in a call: the call goes on, and ends when either side ends
// it, whether or not the phone has connected again.
#[test]
fn a_connection_breaks_in_a_call() {
    for again in [false, true] {
        let (mut world, phone, conn) = talking(1);
        world.disconnect(conn);
        world.run(5_000);
        assert_eq!(world.connected(), 1);
        assert_talks(&world);
        if again {
            world.connect(phone, 2);
        }
        world.run(30_000);
        assert_eq!(world.connected(), 1, "{}", world.describe());
        world.ua("carol").hang_up();
        world.run(40_000);
        assert_eq!(world.legs(), 0, "{}", world.describe());
        assert_eq!(world.see("amy").call().ended_by_peer, again);
        over(&mut world);
    }
}

// Goal: the node of a connected phone dies in a call: the phone's audio keeps the call; once the
// phone has connected to the taker it is asked there.
#[test]
fn the_node_of_a_connected_phone_dies() {
    for again in [false, true] {
        let (mut world, phone, _) = talking(2);
        world.crash_node(2, true);
        world.run(3_000);
        assert_eq!(world.connected(), 1);
        assert_talks(&world);
        let held = |w: &World| w.log.machine.legs().iter().all(|leg| leg.control == Control::Held);
        assert!(held(&world), "its audio is a sign of life");
        let taker = world.log.machine.legs().iter().last().unwrap().owner.node.0;
        if again {
            world.connect(phone, taker);
            world.expect(40_000, "the phone is asked", |w| {
                w.see("amy").call().requests.iter().any(|(_, method, _)| method == "INVITE")
            });
        }
        world.run(60_000);
        assert_eq!(world.connected(), 1, "{}", world.describe());
        assert_talks(&world);
        over(&mut world);
    }
}

// Goal: a phone that makes no new connection by itself is asked where it has registered by whoever takes its call over, so that the end of
// the call gets through, from either side.
#[test]
fn a_phone_that_listens_is_connected_to() {
    for (leaves, hears) in [("amy", "carol"), ("carol", "amy")] {
        let (mut world, ..) = talking(3);
        world.ua("amy").listens = true;
        world.crash_node(2, true);
        world.expect(2_000, "the phone is asked", |w| {
            w.see("amy").call().requests.iter().any(|(_, method, _)| method == "INVITE")
        });
        world.run(1_000);
        world.ua(leaves).hang_up();
        world.expect(500, "the other side hears it", |w| w.see(hears).call().ended_by_peer);
        over(&mut world);
    }
}

// Goal: the same holds for a call that the agent has dialled.
#[test]
fn a_phone_that_has_dialled_is_connected_to() {
    let mut world = World::center(4, Net::clean());
    world.add_agent("bob", 1);
    world.add_agent("amy", 2);
    world.equip("amy", "11");
    let phone = world.uas.iter().position(|ua| ua.name == "amy").unwrap();
    world.connect(phone, 2);
    world.unbind_phone("amy");
    world.bind_phone("amy", 2);
    world.run(100);
    world.dial("amy", "bob").unwrap();
    world.expect(10_000, "they talk", |w| w.see("amy").is_up() && w.see("bob").is_up());
    world.run(2_000);
    world.ua("amy").listens = true;
    world.crash_node(2, true);
    world.expect(2_000, "the phone is asked", |w| {
        w.see("amy").call().requests.iter().any(|(_, method, _)| method == "INVITE")
    });
    world.run(1_000);
    world.ua("bob").hang_up();
    world.expect(500, "the phone hears of the end", |w| w.see("amy").call().ended_by_peer);
}

// Goal: a carrier whose Contact is no address that can be reached is connected to where it has called from, at the port
// of its Contact.
#[test]
fn a_carrier_is_connected_to_at_the_port_that_it_names() {
    let mut world = World::center(5, Net::clean());
    world.add_caller("carol", 1);
    world.add_agent("amy", 2);
    let carrier = world.uas.iter().position(|ua| ua.name == "carol").unwrap();
    let listens_at = world.see("carol").addr;
    world.ua("carol").inner = Some(([10, 9, 9, 9], listens_at.port()).into());
    world.ua("carol").addr.set_port(48_698);
    world.connect(carrier, 1);
    world.ua("carol").invite(NUMBER);
    world.expect(10_000, "they talk", |w| w.connected() == 1 && w.see("carol").is_up());
    (world.ua("carol").addr, world.ua("carol").listens) = (listens_at, true);
    world.crash_node(1, true);
    world.expect(2_000, "the carrier is asked", |w| {
        w.see("carol").call().requests.iter().any(|(_, method, _)| method == "INVITE")
    });
}

// Goal: the caller of a phone that has neither a connection nor audio is back in line within 16 s, also when its node has
// died before; the log says so. One that only sends no audio keeps the call.
#[test]
fn a_connected_phone_dies() {
    for node_dies in [false, true] {
        let (mut world, _, conn) = talking(4);
        world.ua("amy").plan.sends = false;
        world.run(60_000);
        world.ua("amy").plan.sends = true;
        world.run(2_000);
        assert_eq!(world.connected(), 1, "{}", world.describe());
        if node_dies {
            world.crash_node(2, true);
            world.run(3_000);
        } else {
            world.disconnect(conn);
        }
        world.ua("amy").alive = false;
        world.expect(16_000, "the caller waits again", |w| w.connected() == 0);
        assert!(world.see("carol").is_up());
        let noted = |node: &u64| world.noted(*node, |note| matches!(note, Note::PeerSilent { .. }));
        assert_eq!([1, 2, 3].iter().map(noted).sum::<usize>(), 1);
    }
}

// Goal: the port of a phone's lost connection goes to another phone of the office. That one gets no request of the call, so
// its 481 ends nothing. A phone behind a NAT keeps its call by its audio, and one that listens is asked there.
#[test]
fn another_phone_gets_the_port_of_a_lost_connection() {
    for is_behind_nat in [false, true] {
        let mut world = World::center(6, Net::clean());
        world.add_caller("carol", 1);
        world.add_agent("amy", 2);
        let listens_at = world.see("amy").addr;
        let private = ([192, 168, 1, 7], 5060).into();
        world.ua("amy").inner = Some(if is_behind_nat { private } else { listens_at });
        world.ua("amy").addr.set_port(48_698);
        let source = world.see("amy").addr;
        let amy = world.uas.iter().position(|ua| ua.name == "amy").unwrap();
        world.connect(amy, 2);
        world.unbind_phone("amy");
        world.bind_phone("amy", 2);
        world.ua("carol").invite(NUMBER);
        world.run(1);
        // Its REGISTER would have named it on this connection.
        world.ua("amy").invite("nobody");
        world.expect(10_000, "they talk", |w| w.connected() == 1 && w.see("carol").is_up());
        world.run(2_000);

        world.add_agent("bob", 1);
        let bob = world.uas.iter().position(|ua| ua.name == "bob").unwrap();
        (world.ua("amy").addr, world.ua("amy").listens) = (listens_at, !is_behind_nat);
        world.ua("bob").addr = source;
        for node in [1, 3] {
            world.connect(bob, node);
            if is_behind_nat {
                world.ua("bob").invite("nobody");
                world.run(100);
            }
        }
        world.crash_node(2, true);
        world.run(20_000);
        let requests = || world.see("amy").calls.iter().flat_map(|call| &call.requests);
        let is_asked = requests().any(|(_, method, _)| method == "INVITE");
        let noted = |node: &u64| world.noted(*node, |note| matches!(note, Note::PeerForgot { .. }));
        assert_eq!([1, 3].iter().map(noted).sum::<usize>(), 0, "{is_behind_nat}");
        assert_eq!((world.connected(), is_asked), (1, !is_behind_nat), "{}", world.describe());
    }
}
