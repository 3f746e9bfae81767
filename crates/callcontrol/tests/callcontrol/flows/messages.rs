//! Voicemail that waits for agents: they take it, give it back, and hear it by phone.

use tandem_callcontrol::io::Source;
use tandem_cluster::{ids::ContactId, prompt::sound_id};
use tandem_flow::play::Piece;
use tandem_routing::{
    command::{Answer, Command},
    entity::{ContactState, WorkState},
    settings::Kind,
};

use super::{CAROL, Calls, center};
use crate::world::{
    World,
    log::{TENANT, name},
};

/// Carol has left so many messages, and Amy serves their queue too.
fn with_messages(count: usize, queue: &str) -> (World, Vec<ContactId>) {
    let mut world = center(r#"{"name": "message", "voicemail": "messages"}"#);
    world.configure(Kind::Queue, "messages", queue);
    world.add_agent("amy", 2);
    world.equip("amy", "11");
    world.configure(
        Kind::Agent,
        "amy",
        r#"{"queues": ["sales", "messages"], "capacity": {"task": 1}}"#,
    );
    for _ in 0..count {
        world.call(CAROL);
        world.run(4_000);
        world.ua(CAROL).hang_up();
        world.run(500);
    }
    let messages = world.log.machine.queue().contacts().iter().map(|row| row.id).collect();
    (world, messages)
}

fn work(world: &World) -> &WorkState {
    &world.log.machine.queue().agent_named(TENANT, &name("amy")).unwrap().work
}

fn state(world: &World, message: ContactId) -> Option<ContactState> {
    world.log.machine.queue().contacts().get(&message).map(|row| row.state)
}

fn answer(agent: &str, contact: ContactId, answer: Answer) -> Command {
    Command::AnswerWritten { tenant: TENANT, agent: name(agent), contact, answer }
}

/// The message that Amy's phone plays.
fn playing(world: &World) -> Option<ContactId> {
    // The call of a feature code is in no log.
    let sessions = world.relays.iter().flat_map(|relay| relay.sessions.values());
    let spec = sessions.map(|session| &session.spec).find(|spec| spec.message.is_some())?;
    let Source::Play(play) = &spec.source else { return None };
    let recording = sound_id(&world.log.machine.recording_of(spec.message?).0);
    assert!(play.pieces.contains(&Piece::Sound(recording)) && play.pieces.len() > 10);
    spec.message
}

// Goal: a message leaves its agent ready, also when they give it back. Only an agent of its queue can take it.
#[test]
fn a_message_is_not_offered() {
    let (mut world, messages) = with_messages(1, r#"{"weight": 0}"#);
    world.add_agent("bob", 2);
    let refusal = world.queue(answer("bob", messages[0], Answer::Accept)).unwrap_err();
    assert!(refusal.to_string().contains("serve its queue"), "{refusal}");
    for _ in 0..2 {
        world.run(60_000);
        assert_eq!(
            (work(&world), state(&world, messages[0])),
            (&WorkState::Ready, Some(ContactState::Message))
        );
        world.queue(answer("amy", messages[0], Answer::Accept)).unwrap();
        assert_eq!(work(&world), &WorkState::Serving);
        world.queue(answer("amy", messages[0], Answer::GiveBack)).unwrap();
    }
}

// Goal: a queue can still offer its messages, for a program that watches offers.
#[test]
fn messages_are_offered_on_request() {
    let (world, messages) = with_messages(1, r#"{"offer_messages": true}"#);
    assert!(matches!(state(&world, messages[0]), Some(ContactState::Offered { .. })));
}

// Goal: messages that wait when their queue begins to offer are offered too.
#[test]
fn waiting_messages_follow_their_queue() {
    let (mut world, messages) = with_messages(1, r#"{"weight": 0}"#);
    world.configure(Kind::Queue, "messages", r#"{"offer_messages": true}"#);
    world.run(500);
    assert!(matches!(state(&world, messages[0]), Some(ContactState::Offered { .. })));
}

// Goal: an agent who has taken one message at the desk gets no call while they hear another by phone.
#[test]
fn an_agent_with_a_task_is_paused_too() {
    let (mut world, messages) = with_messages(2, r#"{"weight": 0}"#);
    world.queue(answer("amy", messages[0], Answer::Accept)).unwrap();
    world.dial("amy", "*55").unwrap();
    world.run(2_500);
    assert!(
        playing(&world) == Some(messages[1]) && matches!(work(&world), WorkState::Paused { .. })
    );
    world.press_keys("amy", "7");
    world.run(5_000);
    assert_eq!((work(&world), state(&world, messages[1])), (&WorkState::Serving, None));
}

// Goal: by phone an agent repeats, keeps and settles messages, and gets no call meanwhile.
#[test]
fn messages_are_heard_by_phone() {
    let (mut world, messages) = with_messages(3, r#"{"weight": 0}"#);
    world.dial("amy", "*55").unwrap();
    for (key, next) in [("", 0), ("1", 0), ("77", 1), ("1", 1), ("5", 1), ("#", 2)] {
        for press in key.chars() {
            world.press_keys("amy", &press.to_string());
            world.run(400);
        }
        world.run(2_500);
        assert_eq!(playing(&world), Some(messages[next]), "after {key}");
        assert!(matches!(work(&world), WorkState::Paused { .. }));
    }
    world.expect(60_000, "the last one is over", |w| w.see("amy").open() == 0);
    world.run(1_000);
    let states: Vec<_> = messages.iter().map(|id| state(&world, *id)).collect();
    assert_eq!(states, [None, Some(ContactState::Message), Some(ContactState::Message)]);
    assert_eq!(work(&world), &WorkState::Ready);
    assert!(world.checks.visits.ended.last().unwrap().message.is_some());
}

// Goal: an agent whose node is lost while they listen gets calls again, and the message still waits.
#[test]
fn a_listeners_node_is_lost() {
    let (mut world, messages) = with_messages(1, r#"{"weight": 0}"#);
    world.dial("amy", "*55").unwrap();
    world.run(500);
    world.crash_node(2, true);
    world.expect(90_000, "she is ready", |w| *work(w) == WorkState::Ready);
    assert_eq!(state(&world, messages[0]), Some(ContactState::Message));
}
