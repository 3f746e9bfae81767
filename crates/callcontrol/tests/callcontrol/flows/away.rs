//! Steps that take the caller out of the flow: transfers and voicemail.

use tandem_callcontrol::io::{Source, Tone};
use tandem_cluster::{
    command::{Command as ClusterCommand, DutySpec},
    ids::NodeId,
    limits::{LOOP_ROUNDS_WITHHELD_MAX, MESSAGES_PER_CALLER_MAX, TRANSFERS_PER_CALLER_MAX},
    visits::VisitState,
};
use tandem_flow::{play::Piece, trail::Mark};
use tandem_routing::{
    command::{Answer, Command},
    entity::{Channel, ContactState, EndReason},
    settings::Kind,
};

use super::{CAROL, Calls, center};
use crate::world::{
    World,
    agents::OUTSIDE,
    center::NUMBER,
    checks::assert_talks,
    log::{TENANT, name},
    playing::SOUND_MS,
    ua::Reaction,
};

/// Carol hears the outside party's phone ring.
fn ringing(reaction: Reaction) -> World {
    let mut world = center(
        r#"{"name": "out", "transfer": "+4930123456", "timeout_ms": 8000, "otherwise": "sorry"},
           {"name": "sorry", "say": ["please-hold"]}, LINE"#,
    );
    world.allow_outside();
    world.ua(OUTSIDE).plan.invited = reaction;
    world.call(CAROL);
    world.run(500);
    let session = world.session_of(&world.see(CAROL).call().call_id).unwrap();
    assert_eq!(session.spec.source, Source::Tone(Tone::RingBack));
    world
}

/// Carol has spoken for a while.
fn speaking() -> World {
    let mut world = center(r#"{"name": "message", "voicemail": "messages"}"#);
    world.call(CAROL);
    world.run(4_000);
    world
}

/// An agent takes the message and closes it. Returns the numbers of its parts; the judges know that none is there twice.
fn message_reaches_an_agent(world: &mut World) -> Vec<u8> {
    world.add_agent("amy", 2);
    world.configure(Kind::Agent, "amy", r#"{"queues": ["messages"], "capacity": {"task": 1}}"#);
    world.run(1_000);
    let contacts: Vec<_> = world.log.machine.queue().contacts().iter().collect();
    let [message] = contacts[..] else { panic!("one message, not {contacts:?}") };
    assert_eq!((message.channel, message.state), (Channel::Task, ContactState::Message));
    let (contact, audio) = (message.id, world.log.machine.recording_of(message.id));
    let (agent, answer) = (name("amy"), Answer::Accept);
    world.queue(Command::AnswerWritten { tenant: TENANT, agent, contact, answer }).unwrap();
    world.queue(Command::End { contact, reason: EndReason::AgentHungUp }).unwrap();
    assert_eq!(world.checks.visits.ended.last().unwrap().message.as_ref(), Some(&audio));
    audio.0.chunk_by(|one, next| one == next).map(|part| part[0]).collect()
}

// Goal: a transfer to an own number leads to that number's flow or queue.
#[test]
fn a_transfer_to_an_own_number() {
    for (flow, heard) in [("null", ""), (r#""other""#, "thank-you")] {
        let mut world = center(r#"{"name": "on", "transfer": "200"}"#);
        world.put_flow("other", r#"{"name": "hello", "say": ["thank-you"]}"#);
        let number = format!(r#"{{"queue": "sales", "priority": 2, "flow": {flow}}}"#);
        world.configure(Kind::Number, "200", &number);
        world.call(CAROL);
        world.comes_to_wait();
        assert_eq!((world.heard().as_str(), world.contact().priority), (heard, 2));
        world.is_served();
        world.end();
    }
}

// Goal: the caller talks with an outside party who answers, also under a new owner, until either hangs up.
#[test]
fn an_outside_party_answers() {
    for side in [CAROL, OUTSIDE] {
        let mut world = ringing(Reaction::Answers(100, 2_000));
        world.expect(3_000, "they talk", |w| w.visit().state == VisitState::Talking);
        world.run(500);
        assert_talks(&world);
        world.crash_node(1, true);
        world.run(60_000);
        assert_talks(&world);
        assert_eq!((world.legs(), world.did(&Mark::Transferred)), (2, 1));
        world.ua(side).hang_up();
        world.expect(2_000, "it is over", |w| w.legs() == 0);
        world.end();
    }
}

// Goal: a transfer that is refused, not answered or loses its node leads to `otherwise`, and the phone stops ringing.
#[test]
fn an_outside_party_is_not_reached() {
    for (reaction, is_lost) in [
        (Reaction::Rings(100), false),
        (Reaction::Rejects(1_000, 486), false),
        (Reaction::Rings(100), true),
    ] {
        let mut world = ringing(reaction);
        if is_lost {
            world.crash_node(1, true);
        }
        world.expect(9_000, "she is back", |w| w.visit().walk.step == "sorry");
        world.comes_to_wait();
        assert_eq!((world.heard().as_str(), world.see(OUTSIDE).open()), ("please-hold", 0));
        world.is_served();
        world.end();
    }
}

// Goal: the outside phone stops ringing when the caller hangs up.
#[test]
fn the_caller_hangs_up_during_a_transfer() {
    let mut world = ringing(Reaction::Rings(100));
    world.ua(CAROL).hang_up();
    world.expect(1_000, "it is over", |w| w.legs() == 0 && w.see(OUTSIDE).open() == 0);
    assert_eq!(world.did(&Mark::CallerHungUp), 1);
    world.end();
}

// Goal: a message ends with a key or the call, and reaches an agent whole, also when the owner or the quorum is lost meanwhile.
#[test]
fn a_message_is_left() {
    for fault in ["none", "owner", "quorum"] {
        for hangs_up in [false, true] {
            let mut world = speaking();
            match fault {
                "owner" => world.crash_node(1, false),
                "quorum" => world.quorum = false,
                _ => {}
            }
            world.run(500);
            if hangs_up {
                world.ua(CAROL).hang_up();
            } else {
                world.keys("#");
            }
            world.run(200);
            world.heal();
            world.expect(40_000, "the call is over", |w| w.legs() == 0);
            let parts = message_reaches_an_agent(&mut world);
            assert!(parts.starts_with(&[1, 2, 3, 4, 5, 6]), "{fault}, {hangs_up}: {parts:?}");
            let thanks = if hangs_up { "" } else { " message-taken" };
            assert_eq!(world.heard(), format!("leave-a-message beep{thanks}"));
            world.end();
        }
    }
}

// Goal: a caller who hangs up behind their last word leaves as much as one who presses `#`.
#[test]
fn a_hang_up_loses_no_word() {
    let [hung_up, pressed] = [true, false].map(|hangs_up| {
        let mut world = speaking();
        world.run(250);
        if hangs_up {
            world.ua(CAROL).hang_up();
        } else {
            world.keys("#");
        }
        world.expect(40_000, "the call is over", |w| w.legs() == 0);
        message_reaches_an_agent(&mut world)
    });
    assert_eq!(hung_up, pressed);
}

// Goal: when the relay dies, what was said is kept, and the caller is asked to speak again.
#[test]
fn a_message_outlives_the_relay() {
    let mut world = speaking();
    world.crash_relay(1, 200);
    world.run(4_000);
    world.keys("#");
    world.is_hung_up_on();
    assert_eq!(world.heard(), "leave-a-message beep leave-a-message beep message-taken");
    assert!(message_reaches_an_agent(&mut world).starts_with(&[1, 2, 3, 4, 5, 6, 7, 8, 9]));
    world.end();
}

// Goal: a planned stop moves a caller amid their message, and the next relay records on without a second greeting.
#[test]
fn a_message_goes_on_through_a_planned_stop() {
    for drains in [true, false] {
        let mut world = speaking();
        if drains {
            let drain = ClusterCommand::SetDuty { node: NodeId(1), duty: DutySpec::Draining };
            world.command(drain).unwrap();
        } else {
            world.stop_relay(1, 300);
        }
        world.run(4_000);
        world.keys("#");
        world.is_hung_up_on();
        assert_eq!(world.heard(), "leave-a-message beep message-taken", "drains: {drains}");
        assert!(message_reaches_an_agent(&mut world).starts_with(&[1, 2, 3, 4, 5, 6, 7, 8, 9]));
        world.end();
    }
}

// Goal: a widget's caller speaks on through a planned stop too. They hear no second greeting, and nothing is missing.
#[test]
fn a_message_from_a_browser_goes_on_through_a_planned_stop() {
    let [whole_ms, drained_ms, stopped_ms] = ["stays", "drains", "stops"].map(|how| {
        let mut world = center(r#"{"name": "message", "voicemail": "messages"}"#);
        world.open_widget("vera", 1);
        assert!(world.call_from_widget("vera", NUMBER));
        world.run(4_000);
        let leg = world.log.machine.visits().iter().next().unwrap().leg;
        if how == "drains" {
            let drain = ClusterCommand::SetDuty { node: NodeId(1), duty: DutySpec::Draining };
            world.command(drain).unwrap();
        } else if how == "stops" {
            world.stop_relay(1, 300);
        }
        world.run(4_000);
        let row = world.log.machine.legs().get(&leg).unwrap();
        assert_eq!(row.line().unwrap().relay == name("r1"), how == "stays", "it {how}");
        assert_eq!(row.owner.node == NodeId(1), how != "drains", "it {how}");
        assert_eq!(world.sounds_of(leg), "leave-a-message beep", "it {how}");
        assert!(world.hang_up_in_browser("vera"));
        world.run(2_000);
        let parts = message_reaches_an_agent(&mut world);
        assert!(parts.starts_with(&[1, 2, 3, 4, 5, 6, 7, 8, 9]), "it {how}: {parts:?}");
        world.checks.visits.ended.last().unwrap().message.as_ref().unwrap().length_ms()
    });
    for moved_ms in [drained_ms, stopped_ms] {
        assert!(moved_ms.abs_diff(whole_ms) < 200, "{moved_ms} of {whole_ms} ms");
    }
}

// Goal: the words that the old relay has in no part yet are in the message, wherever in a part a planned stop falls.
#[test]
fn a_planned_stop_keeps_the_last_words() {
    for after_ms in [0, 250] {
        let [moved_ms, whole_ms] = [true, false].map(|stops| {
            let mut world = speaking();
            world.run(after_ms);
            if stops {
                world.stop_relay(1, 300);
            }
            world.run(4_000);
            world.keys("#");
            world.is_hung_up_on();
            message_reaches_an_agent(&mut world);
            world.checks.visits.ended.last().unwrap().message.as_ref().unwrap().length_ms()
        });
        assert!(moved_ms.abs_diff(whole_ms) < 200, "after {after_ms}: {moved_ms} of {whole_ms} ms");
    }
}

// Goal: `#` leads from the greeting to the beep.
#[test]
fn the_greeting_is_skipped() {
    let mut world = center(
        r#"{"name": "message", "voicemail": "messages", "greeting": ["welcome", "closed"]}"#,
    );
    world.call(CAROL);
    world.keys("#");
    world.run(3_000);
    let playings = world.playings_of(world.visit().leg);
    assert!(
        playings[1].at - playings[0].at < SOUND_MS && playings[1].play.pieces[0] == Piece::Beep
    );
    world.keys("#");
    world.is_hung_up_on();
    assert_ne!(message_reaches_an_agent(&mut world), [0; 0]);
    world.end();
}

// Goal: the `#` with which a caller ends their digits does not skip the greeting behind them.
#[test]
fn the_hash_of_digits_skips_nothing() {
    let mut world = center(
        r#"{"name": "account", "collect": ["enter-number"], "digits_max": 2},
           {"name": "message", "voicemail": "messages", "greeting": ["welcome", "closed"]}"#,
    );
    world.call(CAROL);
    for (keys, skips) in [("12#", 0), ("#", 1)] {
        world.keys(keys);
        assert_eq!(world.did(&Mark::Pressed('#')), skips);
    }
}

// Goal: a caller who says nothing in any try takes the way otherwise.
#[test]
fn a_silent_caller_goes_on() {
    let mut world = center(
        r#"{"name": "message", "voicemail": "messages", "tries": 1, "otherwise": "line"}, LINE"#,
    );
    world.relay(1).hears_silence = true;
    world.call(CAROL);
    world.run(4_000);
    world.keys("#");
    world.comes_to_wait();
    world.is_served();
    world.end();
}

// Goal: silence is no message, also in the second try, and one without an end is cut after two minutes.
#[test]
fn silent_and_endless_messages() {
    let mut world = center(r#"{"name": "message", "voicemail": "messages"}"#);
    world.relay(1).hears_silence = true;
    world.call(CAROL);
    for _ in 0..2 {
        world.run(5_000);
        world.keys("#");
    }
    world.is_hung_up_on();
    assert_eq!(world.heard(), "leave-a-message beep no-input leave-a-message beep no-input");
    assert_eq!(world.checks.judge.counts().enqueued, 0);
    world.end();

    let mut world = speaking();
    world.run(110_000);
    world.is_hung_up_on();
    assert_eq!(message_reaches_an_agent(&mut world).len(), 240);
    world.end();
}

/// So many calls come from one number, one after the other. Returns how many of them come to wait in the line.
fn calls_of_one_number(world: &mut World, calls: usize, then: fn(&mut World)) -> usize {
    world.ua(CAROL).number = Some("+442079460001".to_owned());
    let mut waiting = 0;
    for _ in 0..calls {
        world.call(CAROL);
        world.run(4_000);
        waiting += usize::from(matches!(world.visit().state, VisitState::Waiting(_)));
        then(world);
    }
    waiting
}

const MESSAGE_OR_LINE: &str =
    r#"{"name": "message", "voicemail": "messages", "otherwise": "line"}, LINE"#;

fn hangs_up(world: &mut World) {
    world.ua(CAROL).hang_up();
    world.run(500);
}

// Goal: neither one caller nor one tenant can fill the store of voicemails.
#[test]
fn messages_are_limited() {
    let mut world = center(MESSAGE_OR_LINE);
    assert_eq!(calls_of_one_number(&mut world, MESSAGES_PER_CALLER_MAX + 2, hangs_up), 2);

    let mut world = center(MESSAGE_OR_LINE);
    world.configure(Kind::Tenant, "default", r#"{"voicemail_s": 1}"#);
    assert_eq!(calls_of_one_number(&mut world, 3, hangs_up), 2);
    assert!(world.log.machine.indexes_are_true());
}

// Goal: one caller can hold only a few outside calls.
#[test]
fn outside_calls_of_one_caller_are_limited() {
    let mut world =
        center(r#"{"name": "out", "transfer": "+4930123456", "otherwise": "line"}, LINE"#);
    world.allow_outside();
    world.ua(OUTSIDE).plan.invited = Reaction::Answers(100, 200);
    assert_eq!(calls_of_one_number(&mut world, TRANSFERS_PER_CALLER_MAX + 2, |_| ()), 2);
}

// Goal: a call that comes back while our transfer rings, or as it is answered, is not sent out again. Those with a withheld
// number get a few rounds, because they may be different people.
#[test]
fn a_call_that_comes_back_stays() {
    for reaction in [Reaction::Rings(100), Reaction::Answers(100, 200)] {
        for (number, rounds) in [("+442079460001", 1), ("anonymous", LOOP_ROUNDS_WITHHELD_MAX)] {
            let mut world =
                center(r#"{"name": "out", "transfer": "+4930123456", "otherwise": "line"}, LINE"#);
            world.allow_outside();
            world.ua(OUTSIDE).plan.invited = reaction;
            world.ua(CAROL).number = Some(number.to_owned());
            for _ in 0..=rounds {
                world.call(CAROL);
                world.run(500);
            }
            assert_eq!(world.see(OUTSIDE).calls.len(), rounds, "{reaction:?}, {number}");
            world.comes_to_wait();
        }
    }
}

// Goal: an extension leads to its agent, before one who is idle longer, or to a number of the center. It never leads
// outside, nor past a caller list, nor to an agent who takes no calls.
#[test]
fn extensions_are_dialled() {
    let steps = r#"{"name": "extension", "collect": ["enter-number"]},
        {"name": "reach", "dial": "extension", "otherwise": "sorry"}, {"name": "sorry", "say": ["closed"]}, LINE"#;
    for (keys, rings, is_sorry) in [
        ("12#", "bob", false),
        ("200#", "amy", false),
        ("201#", "amy", true),
        ("13#", "amy", true),
        ("4930123456#", "amy", true),
    ] {
        let mut world = center(steps);
        world.allow_outside();
        world.configure(Kind::Number, "200", r#"{"queue": "sales"}"#);
        world.configure(
            Kind::Number,
            "201",
            r#"{"queue": "sales", "list": [{"list": "vip", "only": true}]}"#,
        );
        for (agent, number) in [("amy", "11"), ("bob", "12"), ("cy", "13")] {
            world.add_agent(agent, 2);
            world.equip(agent, number);
        }
        world.queue(Command::LogOut { tenant: TENANT, agent: name("cy") }).unwrap();
        world.call(CAROL);
        world.keys(keys);
        world.expect(19_000, keys, |w| w.connected() == 1);
        assert!(world.see(rings).is_up() && world.see(OUTSIDE).calls.is_empty(), "{keys}");
        assert_eq!(world.heard().contains("closed"), is_sorry, "{keys}");
        world.end();
    }
}

// Goal: a call with an outside party ends at its tenant's limit, for both.
#[test]
fn an_outside_call_has_a_longest_time() {
    let mut world = center(r#"{"name": "out", "transfer": "+4930123456"}"#);
    world.configure(Kind::Tenant, "default", r#"{"outside_call_max_ms": 60000}"#);
    world.allow_outside();
    world.ua(OUTSIDE).plan.invited = Reaction::Answers(100, 200);
    world.call(CAROL);
    world.run(59_000);
    assert_talks(&world);
    world.expect(3_000, "it is over", |w| w.legs() == 0);
    assert!([CAROL, OUTSIDE].iter().all(|who| world.see(who).call().ended_by_peer));
    world.end();
}

// Goal: a tenant has no more flows than its quota, and can still change those.
#[test]
fn flows_have_a_quota() {
    let mut world = center("LINE");
    world.configure(Kind::Tenant, "default", r#"{"flows": 1}"#);
    let steps = r#"{"name": "hello", "say": ["thank-you"]}"#;
    world.put_flow("main", steps);
    let refusal = world.command(crate::world::flows::flow("other", steps)).unwrap_err();
    assert!(refusal.to_string().contains("tenant set default --flows N"), "{refusal}");
}
