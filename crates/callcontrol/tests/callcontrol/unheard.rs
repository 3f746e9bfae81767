//! Peers that hang up, fall silent or disappear unnoticed while nodes, links or cities are down.

use tandem_routing::{
    command::Command as QueueCommand,
    entity::{EndReason, NotReadyReason, QueueInterval, WorkState},
};

use crate::{
    takeover::{all_over, talking, waiting},
    world::{checks::assert_talks, ua::Respond},
};

// Goal: the caller hangs up while their node is dead: the taker hears of it by the peer's 481, or by
// the repeated BYE.
#[test]
fn a_hang_up_while_the_node_is_dead() {
    let mut world = talking(16);
    world.crash_node(1, false);
    world.ua("carol").hang_up();
    world.expect(5_000, "the call is over", |w| w.legs() == 0);
    assert!(world.see("amy").call().ended_by_peer);
    all_over(&mut world);
}

// Goal: an agent whose phone answers that it knows no such call keeps working, and being the only one
// gets the caller again; one whose phone is silent does not, although the caller stays in the queue.
#[test]
fn an_agent_who_hung_up_unheard() {
    let mut world = talking(18);
    world.crash_node(2, true);
    world.ua("amy").hang_up();
    world.expect(10_000, "amy has the caller again", |w| w.see("amy").calls.len() == 2);
    world.expect(5_000, "they talk again", |w| w.connected() == 1 && w.see("amy").is_up());
    world.ua("carol").hang_up();
    all_over(&mut world);

    let mut world = talking(19);
    world.ua("amy").alive = false;
    world.crash_node(2, true);
    world.expect(2_000_000, "the leg is given up", |w| w.connected() == 0);
    let amy = world.agent_id("amy");
    let work = world.log.machine.queue().agents().get(&amy).unwrap().work.clone();
    assert_eq!(work, WorkState::NotReady(NotReadyReason::DeviceFailed));
    assert_eq!(world.legs(), 1, "the caller waits");
    world.ua("carol").hang_up();
    all_over(&mut world);
}

// Goal: caller and agent hang up while nobody hears it. Whichever of them is asked first, the call ends as one
// that was served: nobody else's phone rings for it.
#[test]
fn both_hung_up_unheard() {
    for (seed, dies) in [(20, 2), (21, 1), (22, 0)] {
        let mut world = talking(seed);
        world.add_agent("bob", 3);
        world.run(1_000);
        if dies == 0 {
            // Nobody dies: their links were cut for long enough.
            for who in ["carol", "amy"] {
                world.ua(who).alive = false;
            }
            world.run(500);
        } else {
            world.crash_node(dies, true);
        }
        for who in ["amy", "carol"] {
            let ua = world.ua(who);
            ua.alive = true;
            ua.hang_up();
            ua.out.clear();
        }
        world.expect(400_000, "the call is over", |w| w.legs() == 0);
        let counted: Vec<_> = world.log.machine.queue().queue_intervals().iter().cloned().collect();
        let sum = |count: fn(&QueueInterval) -> u32| counted.iter().map(count).sum::<u32>();
        let ends = (sum(|row| row.handled), sum(|row| row.abandoned), sum(|row| row.requeued));
        assert_eq!(ends, (1, 0, 0), "{}", world.describe());
        assert!(world.see("bob").calls.is_empty());
        all_over(&mut world);
    }
}

// Goal: a caller whose trunk does not answer as it should when they are asked whether they are still there is offered
// again all the same, because their audio goes on; one who is silent as well is not, and is given up soon.
#[test]
fn a_deserted_caller_is_heard() {
    for (seed, answer) in [(23, Respond::Status(503)), (24, Respond::Silent)] {
        for speaks in [true, false] {
            let mut world = talking(seed);
            world.ua("carol").plan.reinvited = answer;
            world.ua("amy").hang_up();
            world.ua("amy").out.clear();
            world.ua("carol").alive = speaks;
            world.crash_node(2, true);
            if speaks {
                world.expect(60_000, "they talk again", |w| w.see("amy").calls.len() == 2);
                world.expect(5_000, "they talk again", |w| w.connected() == 1);
                world.ua("carol").hang_up();
            } else {
                world.expect(120_000, "the caller is given up", |w| w.legs() == 0);
                assert_eq!(world.see("amy").calls.len(), 1);
            }
            all_over(&mut world);
        }
    }
}

// Goal: a city is lost with its node, its relay and its phones: who talked with an agent there is not left in silence until
// the session ends. They keep the place and reach somebody else.
#[test]
fn a_city_is_lost_with_its_phones() {
    let mut world = talking(13);
    world.ua("amy").alive = false;
    world.kill_relay(2);
    world.cut_power(2);
    world.run(500);
    world.add_agent("bob", 3);
    world.expect(60_000, "bob has the caller", |w| w.connected() == 1 && w.see("bob").is_up());
    world.run(2_000);
    assert_talks(&world);
    world.ua("bob").hang_up();
    world.run(1_000);
    world.ua("amy").alive = true;
    world.ua("amy").hang_up();
    all_over(&mut world);
}

// Goal: a city is cut off, and a caller there whom nobody else reaches is given up meanwhile. When the links are back they
// hear that, instead of music without a place in the line.
#[test]
fn given_up_behind_a_cut() {
    for returns in [false, true] {
        let mut world = waiting(14);
        let city = world.nodes[&1].udp;
        world.ua("carol").behind = Some(city);
        world.isolated.insert(1);
        world.run(5_000);
        let contact = world.caller_leg("carol").unwrap().contact;
        if !returns {
            let reason = EndReason::Operator;
            world.queue(QueueCommand::End { contact, reason }).unwrap();
        }
        world.run(60_000);
        assert!(world.see("carol").is_up(), "nobody can tell them");
        world.heal();
        world.run(100_000);
        assert_eq!(world.see("carol").call().ended_by_peer, !returns, "{}", world.describe());
        assert_eq!(world.legs(), usize::from(returns));
        world.ua("carol").behind = None;
        world.ua("carol").hang_up();
        all_over(&mut world);
    }
}

// Goal: a phone that does not answer its new owner and is quiet for some seconds, at whatever moment, keeps the call: it is
// not gone before it has been silent for half a minute.
#[test]
fn a_phone_that_is_quiet_for_a_moment() {
    for after in (20..80).step_by(4) {
        let mut world = talking(15);
        world.ua("amy").plan.reinvited = Respond::Silent;
        world.crash_node(2, true);
        world.run(after * 1_000);
        world.ua("amy").plan.sends = false;
        world.run(15_000);
        world.ua("amy").plan.sends = true;
        world.run(5_000);
        assert_eq!(world.connected(), 1, "quiet after {after} s\n{}", world.describe());
        world.ua("amy").plan.reinvited = Respond::Ok;
        world.run(60_000);
        assert_talks(&world);
        world.ua("carol").hang_up();
        all_over(&mut world);
    }
}
