//! Callers who are called back: by a key, without a leg, and again when they were not reached.

use tandem_routing::{
    command::{Command, QueueSpec},
    entity::{Contact, ContactState, EndReason},
    rules::{CallbackRule, NamedQueueRules},
    settings::Kind,
    time::Millis,
};

use crate::world::{
    World,
    center::NUMBER,
    checks::{assert_at_rest, assert_talks, unexpected},
    log::{TENANT, name},
    net::Net,
    ua::Reaction,
};

/// Carol's phone, which is known by its number.
pub const CAROL: &str = "4477009001";

/// Carol calls at node 1, and can be called by nodes 2 and 3.
pub fn center(seed: u64) -> World {
    let mut world = World::center(seed, Net::clean());
    let queue = QueueSpec { wrap_up: Millis(0), ..QueueSpec::named(name("sales")) };
    let callback =
        CallbackRule { key: Some('1'), tries: 2, pause: Millis(20_000), ..<_>::default() };
    let rules = Box::new(NamedQueueRules { callback, ..<_>::default() });
    world.queue(Command::ConfigureQueue { tenant: TENANT, queue, rules }).unwrap();
    world.name_countries();
    world.add_caller(CAROL, 1);
    world.ua(CAROL).number = Some("+442079460001".into());
    world.give_outbound_trunk(2, CAROL);
    world.give_outbound_trunk(3, CAROL);
    world
}

fn contact(world: &World) -> Option<&Contact> {
    world.log.machine.queue().contacts().iter().next()
}

/// Carol has pressed the key and was hung up; nobody is there for her yet.
fn promised(seed: u64) -> World {
    promised_in(center(seed))
}

pub fn promised_in(mut world: World) -> World {
    world.ua(CAROL).invite(NUMBER);
    world.expect(5_000, "she waits", |w| w.see(CAROL).is_up());
    world.run(500);
    world.press(CAROL, '7');
    world.run(500);
    assert!(contact(&world).unwrap().callback.is_none(), "another key means nothing");
    world.press(CAROL, '1');
    world.expect(3_000, "she is hung up", |w| w.see(CAROL).open() == 0 && w.legs() == 0);
    assert!(world.see(CAROL).call().ended_by_peer, "we hang up");
    assert!(contact(&world).unwrap().callback.is_some());
    world
}

// Goal: who presses the key is hung up and keeps the place without a leg; when an agent has answered they are
// called, and both talk as in any conversation; nothing is left over.
#[test]
fn a_caller_is_called_back() {
    for side in [CAROL, "amy"] {
        let mut world = promised(1);
        let arrival = contact(&world).unwrap().arrival;
        world.run(60_000);
        world.add_agent("amy", 2);
        world.expect(10_000, "amy waits for her", |w| {
            matches!(contact(w).unwrap().state, ContactState::Calling { .. })
        });
        assert_eq!(contact(&world).unwrap().arrival, arrival);
        world.expect(10_000, "they talk", |w| w.connected() == 1 && w.see(CAROL).is_up());
        world.run(1_000);
        assert_talks(&world);
        world.ua(side).hang_up();
        world.expect(5_000, "the call is over", |w| w.legs() == 0);
        world.run(60_000);
        assert_at_rest(&world);
        assert_eq!(unexpected(&world), Vec::<String>::new());
    }
}

// Goal: a trunk behind a NAT, whose answer names a private address, is reached where it was called: the ACK and the BYE arrive.
#[test]
fn a_callback_by_a_trunk_behind_a_nat() {
    let mut world = promised(1);
    world.ua(CAROL).inner = Some("192.168.7.20:5060".parse().unwrap());
    world.add_agent("amy", 2);
    world.expect(20_000, "they talk", |w| w.connected() == 1 && w.see(CAROL).is_up());
    world.run(1_000);
    assert!(world.see(CAROL).call().acked, "{}", world.describe());
    world.ua("amy").hang_up();
    world.expect(1_000, "she is told", |w| w.see(CAROL).call().ended_by_peer);
    world.run(60_000);
    assert_at_rest(&world);
}

// Goal: who is not reached keeps the place for another try after the pause, and the agent is free; after as many
// calls as the queue allows it ends with its reason.
#[test]
fn a_caller_is_not_reached() {
    for reaction in [Reaction::Rejects(300, 486), Reaction::Rings(100), Reaction::Silent] {
        let mut world = promised(2);
        world.ua(CAROL).plan.invited = reaction;
        world.add_agent("amy", 2);
        world.expect(60_000, "she is called again later", |w| {
            matches!(contact(w).unwrap().state, ContactState::Resting { .. })
        });
        assert_eq!(contact(&world).unwrap().callback.as_ref().unwrap().tries, 1);
        world.expect(90_000, "it is given up", |w| contact(w).is_none());
        let counts = world.checks.judge.counts();
        assert_eq!(counts.ended.get(&EndReason::NotReached), Some(&1));
        world.run(120_000);
        assert_at_rest(&world);
    }
}

// Goal: a callback that a filter blocks with 608 is not tried again, although its queue allows another try.
#[test]
fn a_blocked_callback_is_not_tried_again() {
    let mut world = promised(2);
    world.ua(CAROL).plan.invited = Reaction::Rejects(300, 608);
    let before = world.see(CAROL).calls.len();
    world.add_agent("amy", 2);
    world.expect(60_000, "it is given up", |w| contact(w).is_none());
    assert_eq!(world.see(CAROL).calls.len(), before + 1);
    assert_eq!(world.checks.judge.counts().ended.get(&EndReason::NotReached), Some(&1));
    world.run(120_000);
    assert_at_rest(&world);
}

// Goal: the loss of the node that calls loses no callback, and never do two nodes call at once: her phone is
// told that the call is over, and rings again after the pause.
#[test]
fn the_node_that_calls_is_lost() {
    for witness in [true, false] {
        let mut world = promised(3);
        world.ua(CAROL).plan.invited = Reaction::Rings(100);
        world.add_agent("amy", 2);
        world.expect(20_000, "her phone rings", |w| w.see(CAROL).open() == 1);
        world.crash_node(2, witness);
        world.expect(10_000, "she keeps her place", |w| {
            matches!(contact(w).unwrap().state, ContactState::Resting { .. })
        });
        world.expect(10_000, "her phone is told", |w| w.see(CAROL).open() == 0);
        world.ua(CAROL).plan.invited = Reaction::Answers(100, 1_000);
        world.bind_phone("amy", 3);
        let talks = world.run_until(60_000, |w| {
            assert!(w.see(CAROL).open() <= 1, "one call at a time");
            w.connected() == 1 && w.see(CAROL).is_up()
        });
        assert!(talks, "{}", world.describe());
        world.run(1_000);
        assert_talks(&world);
        world.ua(CAROL).hang_up();
        world.run(400_000);
        assert_at_rest(&world);
    }
}

// Goal: an agent who hangs up while the caller is being called loses nobody their place.
#[test]
fn the_agent_does_not_wait() {
    let mut world = promised(4);
    world.ua(CAROL).plan.invited = Reaction::Rings(100);
    world.add_agent("amy", 2);
    world.expect(20_000, "her phone rings", |w| w.see(CAROL).open() == 1);
    world.ua("amy").hang_up();
    world.expect(5_000, "both phones are free", |w| w.legs() == 0 && w.see(CAROL).open() == 0);
    assert!(matches!(contact(&world).unwrap().state, ContactState::Resting { .. }));
}

// Goal: who calls again by themselves has the old place, also while they are being called.
#[test]
fn the_caller_calls_again() {
    let mut world = promised(5);
    let before = contact(&world).unwrap().clone();
    world.ua(CAROL).invite(NUMBER);
    world.expect(5_000, "she waits on the line", |w| {
        w.see(CAROL).is_up() && contact(w).unwrap().callback.is_none()
    });
    let now = contact(&world).unwrap();
    assert_eq!((now.id, now.arrival, &now.callback), (before.id, before.arrival, &None));
    world.add_agent("amy", 2);
    world.expect(10_000, "they talk", |w| w.connected() == 1);
    world.run(1_000);
    assert_talks(&world);
    world.ua(CAROL).hang_up();
    world.run(60_000);
    assert_at_rest(&world);
}

// Goal: who presses the key and hangs up at once, before anything was heard of it, is called back all the same.
#[test]
fn the_caller_hangs_up_at_once() {
    let mut world = center(6);
    world.ua(CAROL).invite(NUMBER);
    world.expect(5_000, "she waits", |w| w.see(CAROL).is_up());
    world.log_slow = 400;
    world.press(CAROL, '1');
    world.run(20);
    world.ua(CAROL).hang_up();
    world.expect(5_000, "her leg is gone", |w| w.legs() == 0);
    assert!(contact(&world).unwrap().callback.is_some());
}

// Goal: where no node can call out nothing is offered: the key means nothing.
#[test]
fn nobody_could_call() {
    let mut world = center(7);
    for node in [2, 3] {
        world.crash_node(node, true);
    }
    world.ua(CAROL).invite(NUMBER);
    world.expect(10_000, "she waits", |w| w.see(CAROL).is_up());
    world.run(500);
    world.press(CAROL, '1');
    world.run(2_000);
    assert!(world.see(CAROL).is_up());
    assert!(contact(&world).unwrap().callback.is_none());
}

// Goal: a caller who shows a premium or a foreign number keeps her place when she presses the key, until her class is
// allowed.
#[test]
fn a_callback_obeys_the_classes() {
    for (number, class) in [("+449098790123", "premium"), ("+33123456789", "foreign")] {
        let mut world = center(1);
        world.ua(CAROL).number = Some(number.into());
        world.ua(CAROL).invite(NUMBER);
        world.run(1_000);
        world.press(CAROL, '1');
        world.run(5_000);
        assert!(world.see(CAROL).is_up() && contact(&world).unwrap().is_waiting(), "{class}");
        assert!(contact(&world).unwrap().callback.is_none(), "{class}");
        let allowed = format!(r#"{{"outside_classes": ["{class}"]}}"#);
        world.configure(Kind::Queue, "sales", &allowed);
        let contact = contact(&world).unwrap().id;
        world.queue(Command::CallBack { contact, to: None }).unwrap();
    }
}

// Goal: a carrier whose proxy passes the INVITE on and stays out of the call is answered where the call is.
#[test]
fn a_proxy_that_stays_out_of_the_call() {
    let mut world = center(9);
    world.ua(CAROL).proxied = Some("198.51.100.200:5060".parse().unwrap());
    world.give_outbound_trunk(2, CAROL);
    world.give_outbound_trunk(3, CAROL);
    let mut world = promised_in(world);
    world.add_agent("amy", 2);
    world.expect(20_000, "they talk", |w| w.connected() == 1 && w.see(CAROL).is_up());
    world.run(40_000);
    assert!(world.see(CAROL).call().acked, "{}", world.describe());
    world.ua("amy").hang_up();
    world.expect(3_000, "she hears it", |w| w.see(CAROL).call().ended_by_peer);
    world.run(60_000);
    assert_at_rest(&world);
}
