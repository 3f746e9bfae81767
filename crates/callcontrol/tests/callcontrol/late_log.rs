//! Calls are answered and ended while the log is slow or has no majority.

use crate::{
    takeover::{all_over, talking},
    world::{
        World,
        center::NUMBER,
        checks::assert_talks,
        net::Net,
        ua::{Reaction, State},
    },
};

/// Node 2 has just invited amy's phone.
fn invited(reaction: Reaction) -> World {
    let mut world = World::center(1, Net::clean());
    world.add_caller("carol", 1);
    world.add_agent("amy", 2);
    world.ua("amy").plan.invited = reaction;
    world.ua("carol").invite(NUMBER);
    world.expect(5_000, "amy is invited", |w| w.see("amy").calls.len() == 1);
    world
}

/// Amy's phone misses what is sent before the leases run out. The majority returns after all transactions have timed out.
fn assert_ends_after_an_outage(world: &mut World, begin_to_end: impl FnOnce(&mut World)) {
    world.ua("amy").alive = false;
    begin_to_end(world);
    world.run(300);
    world.quorum = false;
    world.run(2_000);
    world.ua("amy").alive = true;
    world.run(70_000);
    assert_ne!(world.see("amy").calls[0].state, State::Over);
    world.heal();
    world.expect(3_000, "amy's call is over", |w| w.see("amy").calls[0].state == State::Over);
    world.ua("carol").hang_up();
    all_over(world);
}

// Goal: a BYE that has timed out while its node had no lease is sent again.
#[test]
fn a_bye_outlasts_an_outage() {
    assert_ends_after_an_outage(&mut talking(1), |world| world.ua("carol").hang_up());
}

// Goal: the same for what ends the INVITE of a lost node.
#[test]
fn a_foreign_cancel_outlasts_an_outage() {
    let mut world = invited(Reaction::Rings(20));
    world.run(500);
    assert_ends_after_an_outage(&mut world, |world| world.crash_node(2, true));
}

// Goal: the same for a phone whose ring time ends during the outage.
#[test]
fn a_cancel_outlasts_an_outage() {
    let mut world = invited(Reaction::Rings(20));
    world.run(500);
    assert_ends_after_an_outage(&mut world, |_| ());
}

/// Amy has answered, and the ACK waits for a slow log.
fn unacknowledged(fork_after: Option<u64>) -> World {
    let mut world = invited(Reaction::Answers(20, 0));
    world.ua("amy").plan.fork_after = fork_after;
    world.log_slow = 400;
    world.run(100);
    let call = &world.see("amy").calls[0];
    assert!(call.state == State::Up && !call.acked, "{}", world.describe());
    world
}

// Goal: a fork that answers while the first ACK waits is hung up, and the first phone gets the call.
#[test]
fn a_fork_answers_before_the_ack() {
    let mut world = unacknowledged(Some(10));
    world.run(3_000);
    let calls = &world.see("amy").calls;
    assert!(calls[0].acked && calls[1].acked && calls[1].ended_by_peer, "{}", world.describe());
    assert_eq!(world.connected(), 1);
    assert_talks(&world);
}

// Goal: whoever hangs up while the ACK waits, the answer is acknowledged and nothing is left over.
#[test]
fn a_hang_up_before_the_ack() {
    for who in ["amy", "carol"] {
        let mut world = unacknowledged(None);
        world.ua("amy").plan.invited = Reaction::Rings(20);
        world.ua(who).hang_up();
        world.run(4_000);
        let amy = world.see("amy");
        assert!(amy.heard.iter().any(|(_, line)| line.starts_with("ACK")), "{who}");
        assert_eq!(amy.calls[0].state, State::Over, "{who}");
        world.ua("carol").hang_up();
        all_over(&mut world);
    }
}
