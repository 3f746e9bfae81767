//! An agent answers while a relay is down, and hears nobody.

use crate::{
    takeover::{all_over, talking, waiting},
    world::{World, checks::assert_talks, ua::Reaction},
};

/// The relays of carol and of amy.
const RELAYS: [u64; 2] = [1, 2];

/// The relay dies for 6 s while amy's phone rings for carol. Amy has answered, and has heard nobody for 2 s.
fn answered_without(relay: u64) -> World {
    let mut world = waiting(relay);
    world.add_agent("amy", 2);
    world.ua("amy").plan.invited = Reaction::Answers(0, 500);
    world.expect(1_000, "the phone rings", |w| !w.see("amy").calls.is_empty());
    world.crash_relay(relay, 6_000);
    world.expect(1_000, "amy answers", |w| w.connected() == 1);
    world.run(2_000);
    world
}

fn ends_with_the_agents_hang_up(mut world: World, requeued: u32) {
    world.ua("amy").hang_up();
    world.expect(1_000, "the caller is told", |w| w.see("carol").call().ended_by_peer);
    assert_eq!((world.counted().handled, world.counted().requeued), (1, requeued));
    all_over(&mut world);
}

// Goal: an agent who gives up on the silence has not served the caller, who is offered once more and then heard.
#[test]
fn the_caller_keeps_their_place() {
    for relay in RELAYS {
        let mut world = answered_without(relay);
        world.ua("amy").hang_up();
        world.run(10_000);
        assert!(world.see("carol").is_up(), "relay {relay}: the caller is lost");
        assert_eq!((world.connected(), world.see("amy").calls.len()), (1, 2));
        assert_talks(&world);
        ends_with_the_agents_hang_up(world, 1);
    }
}

// Goal: an agent who waits for the relay has an ordinary conversation.
#[test]
fn the_agent_waits_for_the_relay() {
    for relay in RELAYS {
        let mut world = answered_without(relay);
        world.run(10_000);
        assert_talks(&world);
        ends_with_the_agents_hang_up(world, 0);
    }
}

// Goal: a caller who has talked is not served twice, although a relay fails before the agent hangs up.
#[test]
fn a_conversation_that_began_ends_as_usual() {
    for relay in RELAYS {
        let mut world = talking(relay);
        world.crash_relay(relay, 6_000);
        for direction in ["sendonly", "sendrecv"] {
            world.ua("amy").reinvite(0, direction);
            world.run(1_000);
        }
        ends_with_the_agents_hang_up(world, 0);
    }
}
