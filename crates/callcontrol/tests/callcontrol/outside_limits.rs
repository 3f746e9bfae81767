//! The limits of outside calls: how many at once, how many minutes a day, and how long each.

use tandem_cluster::{
    calls::conversation::Refusal,
    command::{Outcome, Rejection},
    outgoing::Limit,
};
use tandem_routing::{
    command::Command as QueueCommand, entity::EndReason, settings::Kind, time::UtcMillis,
};

use crate::{
    calling_out::{center, click, end, talk, utc},
    world::{
        World,
        agents::{OUTSIDE, OUTSIDE_NUMBER, authorization},
        log::name,
        ua::{Body, Reaction},
    },
};

const HOLDERS: [(Kind, &str); 2] = [(Kind::Tenant, "default"), (Kind::Agent, "amy")];

fn reached(limit: Limit, holder: Kind) -> Outcome {
    let agent = (holder == Kind::Agent).then(|| name("amy"));
    Err(Rejection::Conversation(Refusal::LimitIsReached { limit, agent }))
}

/// These phones take turns to send 100 INVITEs with the right password, to the three nodes and in the same millisecond.
/// Returns how many calls the carrier has got from that.
fn hundred_tries(world: &mut World, phones: &[&str]) -> usize {
    let before = world.see(OUTSIDE).calls.len();
    let tries = phones.iter().cycle().zip([1, 2, 3].into_iter().cycle()).take(100);
    let tries: Vec<_> = tries.map(|(phone, node)| (*phone, world.nodes[&node].udp)).collect();
    let mut challenged = Vec::new();
    for &(phone, node) in &tries {
        let ua = world.ua(phone);
        (ua.number, ua.proxy) = (Some(phone.to_owned()), node);
        challenged.push(ua.invite(OUTSIDE_NUMBER));
    }
    world.run(200);
    let mut proved = Vec::new();
    for (&(phone, node), first) in tries.iter().zip(challenged) {
        let ua = world.ua(phone);
        let challenge = ua.calls[first].refusal.as_ref().unwrap();
        let proof =
            authorization(phone, &format!("sip:{OUTSIDE_NUMBER}@{node}"), challenge).unwrap();
        ua.proxy = node;
        proved
            .push((phone, ua.invite_with(OUTSIDE_NUMBER, &[("Authorization", proof)], Body::Sdp)));
    }
    world.run(2_000);
    let statuses = proved.iter().map(|(phone, call)| world.see(phone).calls[*call].status.unwrap());
    let statuses: Vec<u16> = statuses.collect();
    let made = world.see(OUTSIDE).calls.len() - before;
    // Each try has come as far as the log.
    assert!(statuses.iter().all(|status| [200, 403, 480, 486].contains(status)), "{statuses:?}");
    assert_eq!(statuses.iter().filter(|status| **status == 200).count(), made);
    made
}

// Goal: one phone makes one call at a time, and a second as a consultation. By joining the two it is free again and could
// pile calls up, but not beyond a limit of two.
#[test]
fn one_password_makes_two_calls() {
    for holder in [None, Some(HOLDERS[0]), Some(HOLDERS[1])] {
        let mut world = center();
        if let Some((kind, holder)) = holder {
            world.configure(kind, holder, r#"{"outside_calls_max": 2}"#);
        }
        assert_eq!(hundred_tries(&mut world, &["amy"]), 1);
        assert_eq!(hundred_tries(&mut world, &["amy"]), 1);
        assert!(world.press_keys("amy", "*4"));
        world.expect(3_000, "she has left the two", |world| world.see("amy").open() == 0);
        assert_eq!(world.see(OUTSIDE).open(), 2);
        assert_eq!(hundred_tries(&mut world, &["amy"]), usize::from(holder.is_none()));
        end(world);
    }
}

// Goal: a tenant's limit holds for many agents at three nodes, and the two calls that end make room for two more.
#[test]
fn many_passwords_make_two_calls() {
    let mut world = center();
    world.configure(Kind::Tenant, "default", r#"{"outside_calls_max": 2}"#);
    let names: Vec<String> = (0..25).map(|number| format!("agent{number}")).collect();
    for (agent, number) in names.iter().zip(200..) {
        world.add_agent(agent, 1 + number % 3);
        world.equip(agent, &number.to_string());
    }
    world.run(200);
    let phones: Vec<&str> = names.iter().map(String::as_str).collect();
    assert_eq!(hundred_tries(&mut world, &phones), 2);
    assert_eq!(hundred_tries(&mut world, &phones), 0);
    let usage = world.log.machine.usages().iter().next().unwrap();
    assert!(usage.has_reached(Limit::Calls, world.log.machine.now()));
    world.ua(OUTSIDE).hang_up();
    world.run(1_000);
    assert_eq!(hundred_tries(&mut world, &phones), 2);
    end(world);
}

fn end_by_operator(world: &mut World) {
    let contact = world.log.machine.queue().contacts().iter().next().unwrap().id;
    world.queue(QueueCommand::End { contact, reason: EndReason::Operator }).unwrap();
}

/// Amy's node has both legs of her call.
fn lose_node(world: &mut World) {
    world.cut_power(1);
    world.run(5_000);
    world.start_node(1);
    world.run(1_000);
}

// Goal: a call takes the only place while it lasts, and gives it back however it ends.
#[test]
fn every_ending_gives_the_place_back() {
    type Ending = (&'static str, Reaction, fn(&mut World));
    let (answers, rings) = (Reaction::Answers(10, 10), Reaction::Rings(10));
    let endings: [Ending; 14] = [
        ("the agent hangs up", answers, |world| world.ua("amy").hang_up()),
        ("the other side hangs up", answers, |world| world.ua(OUTSIDE).hang_up()),
        ("an operator ends the talk", answers, end_by_operator),
        ("the agent's phone restarts", answers, |world| {
            world.ua("amy").forget_calls();
            // As for any caller whose agent is lost, a colleague takes over.
            talk(world, "bob", OUTSIDE);
            assert_eq!(world.log.machine.outside_legs().len(), 1);
            world.ua("bob").hang_up();
        }),
        ("the carrier forgets the call", answers, |world| world.ua(OUTSIDE).forget_calls()),
        ("the node is lost in the talk", answers, |world| {
            lose_node(world);
            assert!(world.see(OUTSIDE).is_up());
            world.ua("amy").hang_up();
        }),
        ("the agent gives up", rings, |world| world.ua("amy").hang_up()),
        ("an operator ends the ringing", rings, end_by_operator),
        ("the node is lost while it rings", rings, |world| {
            lose_node(world);
            // No other node knows the relay's session of a leg that rings, so it stays until it is idle.
            world.run(90_000);
        }),
        ("nobody answers", rings, |_| {}),
        ("the carrier is silent", Reaction::Silent, |_| {}),
        ("busy", Reaction::Rejects(1_000, 486), |_| {}),
        ("a wrong number", Reaction::Rejects(1_000, 404), |_| {}),
        ("the carrier fails", Reaction::Rejects(1_000, 503), |_| {}),
    ];
    for (what, reaction, ending) in endings {
        let mut world = center();
        for (kind, holder) in HOLDERS {
            world.configure(kind, holder, r#"{"outside_calls_max": 1, "outside_minutes_max": 9}"#);
        }
        world.ua(OUTSIDE).plan.invited = reaction;
        world.dial("amy", OUTSIDE_NUMBER).unwrap();
        world.run(500);
        let refused = click(&mut world, "bob", OUTSIDE_NUMBER);
        assert_eq!(refused, reached(Limit::Calls, Kind::Tenant), "{what}");
        ending(&mut world);
        world.expect(120_000, what, |world| world.legs() == 0);
        assert!(world.log.machine.outside_legs().is_empty(), "{what}");
        // A silent user agent keeps no record of a call.
        let first = usize::from(reaction != Reaction::Silent);
        assert_eq!(world.see(OUTSIDE).calls.len(), first, "{what}");
        world.ua(OUTSIDE).plan.invited = answers;
        world.dial("amy", OUTSIDE_NUMBER).unwrap();
        talk(&mut world, "amy", OUTSIDE);
        assert_eq!(world.see(OUTSIDE).calls.len(), first + 1, "{what}");
        end(world);
    }
}

/// Waits until we hang up on the outside party, and returns the seconds that they have talked.
fn seconds_until_cut_off(world: &mut World) -> u64 {
    world.expect(130_000, "the call is ended", |world| world.legs() == 0);
    let call = world.see(OUTSIDE).call();
    assert!(call.ended_by_peer && world.see("amy").open() == 0);
    (call.ended.unwrap() - call.answered.unwrap() + 500) / 1_000
}

// Goal: a call lasts for the minutes that earlier ones have left, the next is refused, and a new day has new minutes.
#[test]
fn the_minutes_of_a_day() {
    for (kind, holder) in HOLDERS {
        let mut world = center();
        world.configure(kind, holder, r#"{"outside_minutes_max": 2}"#);
        world.ua(OUTSIDE).plan.hang_up_after = Some(50_000);
        world.dial("amy", OUTSIDE_NUMBER).unwrap();
        world.run(52_000);
        world.ua(OUTSIDE).plan.hang_up_after = None;
        world.dial("amy", OUTSIDE_NUMBER).unwrap();
        talk(&mut world, "amy", OUTSIDE);
        assert_eq!(seconds_until_cut_off(&mut world), 70);
        assert_eq!(click(&mut world, "amy", OUTSIDE_NUMBER), reached(Limit::Minutes, kind));
        let tomorrow = UtcMillis(utc(&world).0 + 86_400_000);
        world.queue(QueueCommand::SetWall { utc: tomorrow }).unwrap();
        click(&mut world, "amy", OUTSIDE_NUMBER).unwrap();
        talk(&mut world, "amy", OUTSIDE);
        end(world);
    }
}

// Goal: calls that run side by side end when they have used the minutes together.
#[test]
fn calls_share_the_minutes() {
    let mut world = center();
    world.configure(Kind::Tenant, "default", r#"{"outside_minutes_max": 3}"#);
    assert_eq!(hundred_tries(&mut world, &["amy", "bob"]), 2);
    world.expect(200_000, "both calls are ended", |world| world.legs() == 0);
    let calls = world.see(OUTSIDE).calls.iter();
    let ms: u64 = calls.map(|call| call.ended.unwrap() - call.answered.unwrap()).sum();
    assert_eq!((ms + 500) / 1_000, 180);
    end(world);
}

// Goal: two calls cannot both begin on the last minute.
#[test]
fn a_call_reserves_a_minute() {
    let mut world = center();
    world.configure(Kind::Tenant, "default", r#"{"outside_minutes_max": 1}"#);
    assert_eq!(hundred_tries(&mut world, &["amy", "bob"]), 1);
    end(world);
}

// Goal: a call is ended at its greatest length, which a takeover does not begin anew.
#[test]
fn the_length_of_a_call() {
    for is_taken_over in [false, true] {
        let mut world = center();
        world.configure(Kind::Tenant, "default", r#"{"outside_call_max_ms": 60000}"#);
        world.dial("amy", OUTSIDE_NUMBER).unwrap();
        talk(&mut world, "amy", OUTSIDE);
        world.run(30_000);
        if is_taken_over {
            lose_node(&mut world);
        }
        assert_eq!(seconds_until_cut_off(&mut world), 60);
        end(world);
    }
}
