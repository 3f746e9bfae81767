//! Menus, silent steps, programs, and flows that change or stall.

use tandem_callcontrol::io::Source;
use tandem_cluster::{
    command::{Command, DutySpec},
    ids::NodeId,
    limits::{PHRASE_MS_MAX, VISIT_BACKSTOP_MS},
    visits::VisitState,
};
use tandem_flow::{
    limits::SILENT_STEPS_MAX,
    play::Then,
    trail::{Mark, Personal},
};
use tandem_routing::{command::Command as QueueCommand, settings::Kind};

use super::{CAROL, Calls, LINE, center, plain, with_flow};
use crate::{
    takeover::owner_of,
    world::{
        center::NUMBER,
        log::{TENANT, name},
        playing::SOUND_MS,
        ua::Respond,
    },
};

const LANGUAGES: &str = r#"
    {"name": "start", "say": ["welcome"]},
    {"name": "menu", "menu": ["for-english-press-1", "for-german-press-2"], "keys": {"1": "hold", "2": "german"}},
    {"name": "german", "set": {"language": "de"}},
    {"name": "hold", "say": ["please-hold"]}, LINE"#;
const MENU: &str = "for-english-press-1 de:for-german-press-2";
const ASKS: &str = r#"
    {"name": "start", "set": {"attributes": {"campaign": "spring"}}},
    {"name": "crm", "ask": "URL", "answers": {"gold": "gold"}, "otherwise": "plain"},
    {"name": "gold", "say": ["thank-you"], "next": "line"},
    {"name": "plain", "say": ["please-hold"]}, LINE"#;

// Goal: a key chooses the language of what follows, prompts follow each other without a gap, and then come tune and agent.
#[test]
fn a_language_menu() {
    for (key, hold) in [("1", "please-hold"), ("2", "de:please-hold")] {
        let mut world = center(LANGUAGES);
        world.call(CAROL);
        world.keys("2");
        world.comes_to("menu");
        world.run(1_500);
        world.keys(key);
        world.comes_to_wait();
        world.run(2_000);
        assert_eq!(world.heard(), format!("welcome {MENU} {hold}"), "`say` ignores keys");
        let playings = world.playings_of(world.visit().leg);
        assert_eq!(playings[1].at - playings[0].at, SOUND_MS);
        let session = world.session_of(&world.see(CAROL).call().call_id).unwrap();
        assert!(matches!(&session.spec.source, Source::Play(play) if play.then == Then::Tune));
        world.is_served();
        world.end();
    }
}

// Goal: a pause delays the first words by its length.
#[test]
fn a_pause_before_the_greeting() {
    let mut world = center(
        r#"{"name": "breath", "pause_ms": 1500}, {"name": "hello", "say": ["welcome"]}, LINE"#,
    );
    world.call(CAROL);
    world.run(1_000);
    assert_eq!(world.heard(), "");
    world.run(1_000);
    assert_eq!(world.heard(), "welcome");
    world.is_served();
    world.end();
}

// Goal: callers in a menu count for their tenant's quota, and free it when they hang up.
#[test]
fn a_quota_counts_callers_in_flows() {
    let mut world = center(LANGUAGES);
    world.configure(Kind::Tenant, "default", r#"{"contacts": 1}"#);
    world.call(CAROL);
    world.add_caller("dave", 1);
    world.ua("dave").invite(NUMBER);
    world.run(1_000);
    assert_eq!(world.see("dave").call().status, Some(486));
    world.ua(CAROL).hang_up();
    world.run(1_000);
    world.call("dave");
    world.end();
}

// Goal: after a wrong key and a missing one, the caller goes on to the number's queue.
#[test]
fn a_menu_gives_up() {
    let mut world = center(LANGUAGES);
    world.call(CAROL);
    world.comes_to("menu");
    world.run(1_000);
    world.keys("9");
    world.comes_to_wait();
    assert_eq!(world.heard(), format!("welcome {MENU} wrong-input {MENU}"));
    assert_eq!((world.did(&Mark::WrongInput), world.did(&Mark::NoInput)), (1, 1));
    world.is_served();
    world.end();
}

// Goal: `hours` follows the calendar, `list` the list, and the last words are heard before Tandem hangs up.
#[test]
fn hours_and_lists() {
    let mut world = plain();
    world.put_calendar("office", 30_000);
    world.add_caller("dave", 2);
    world.put_on_list("friends", "dave", "+442035550001");
    let mut world = with_flow(
        world,
        r#"{"name": "start", "hours": "office", "otherwise": "closed"},
           {"name": "known", "list": "friends", "otherwise": "line"},
           {"name": "friend", "say": ["thank-you"]}, LINE,
           {"name": "closed", "say": ["closed"]}, {"name": "end", "hang_up": true}"#,
    );
    world.call(CAROL);
    world.call("dave");
    world.run(30_000);
    assert_eq!([world.heard(), world.heard_by("dave")], ["", "thank-you"]);
    assert_eq!(world.log.machine.queue().contacts().len(), 2);
    world.ua(CAROL).hang_up();
    world.call(CAROL);
    world.is_hung_up_on();
    assert_eq!(world.heard(), "closed");
    let began = world.playings_of(world.visit().leg)[0].at;
    assert!(world.see(CAROL).call().ended.unwrap() > began + SOUND_MS);
    world.end();
}

// Goal: the skill and the priority that a flow sets decide who gets the caller.
#[test]
fn skill_and_priority_reach_the_contact() {
    let mut world = plain();
    world.add_agent("bob", 3);
    let mut world = with_flow(
        world,
        r#"{"name": "start", "set": {"skill": "german>=3", "priority": 4}}, LINE"#,
    );
    world.call(CAROL);
    world.run(10_000);
    assert_eq!((world.contact().priority, world.see("bob").calls.len()), (4, 0));
    world.configure(Kind::Agent, "bob", r#"{"skills": {"german": 3}}"#);
    world.expect(5_000, "bob has her", |w| w.connected() == 1);
    world.end();
}

// Goal: a known answer chooses the way and brings attributes; an unknown one and a late one lead to `otherwise`.
#[test]
fn a_program_is_asked() {
    for (answer, takes_ms, heard, has_name) in [
        ("gold", 200, "thank-you", true),
        ("tin", 200, "please-hold", true),
        ("gold", 3_500, "please-hold", false),
    ] {
        let mut world = center(ASKS);
        (world.program.answer, world.program.takes_ms) = (Some(answer.into()), takes_ms);
        world.program.attributes.insert("name".into(), "Ada".into());
        world.call(CAROL);
        world.comes_to_wait();
        assert_eq!(world.heard(), heard);
        let [(question, _)] = &world.program.asked[..] else { panic!("it is asked once") };
        assert_eq!(question.attributes["campaign"], Personal("spring".into()));
        assert_eq!(question.contact, world.contact().id);
        assert_eq!(world.visit().walk.known.attributes.contains_key("name"), has_name);
        world.end();
    }
}

// Goal: a new owner asks again under the same key, and the next caller has another.
#[test]
fn a_question_is_repeated_with_its_key() {
    let mut world = center(ASKS);
    (world.program.answer, world.program.takes_ms) = (Some("gold".into()), 2_000);
    world.call(CAROL);
    world.crash_node(1, true);
    world.comes_to_wait();
    assert_eq!(world.heard(), "thank-you");
    world.add_caller("dave", 2);
    world.call("dave");
    let keys: Vec<_> = world.program.asked.iter().map(|(question, _)| &question.key).collect();
    assert!(matches!(keys[..], [one, again, other] if one == again && one != other), "{keys:?}");
    world.end();
}

// Goal: a question whose step was changed under it is over: the next one is asked, under a key of its own.
#[test]
fn a_question_whose_step_changes() {
    let mut world = center(ASKS);
    world.program.takes_ms = 2_000;
    world.call(CAROL);
    let steps = r#"{"name": "crm", "say": ["welcome"]}, {"name": "other", "ask": "URL"}"#;
    world.put_flow("main", &format!("{steps}, {LINE}"));
    world.comes_to_wait();
    let [(first, _), (second, _)] = &world.program.asked[..] else { panic!("two questions") };
    assert_ne!(first.key, second.key);
    world.end();
}

// Goal: a caller whose step stays goes on by the new flow; one whose step or flow is gone goes to the number's queue.
#[test]
fn a_flow_changes_under_its_caller() {
    let changed = r#"{"name": "menu", "menu": ["go-on"], "keys": {"1": "new"}}, {"name": "new", "say": ["thank-you"]}"#;
    for (steps, heard) in [(Some(changed), " thank-you"), (Some(LINE), ""), (None, "")] {
        let mut world = center(LANGUAGES);
        world.call(CAROL);
        world.comes_to("menu");
        world.run(1_000);
        if let Some(steps) = steps {
            world.put_flow("main", steps);
        } else {
            world.configure(Kind::Number, NUMBER, r#"{"flow": null}"#);
            world.queue(QueueCommand::RemoveFlow { tenant: TENANT, flow: name("main") }).unwrap();
        }
        world.keys("1");
        world.comes_to_wait();
        assert_eq!(world.heard(), format!("welcome {MENU}{heard}"));
        assert_eq!(world.did(&Mark::SentToQueue), usize::from(heard.is_empty()));
        world.is_served();
        world.end();
    }
}

// Goal: one entry runs 16 silent steps, and later entries the rest.
#[test]
fn many_silent_steps() {
    let step = |n| format!(r#"{{"name": "s{n}", "set": {{"priority": {}}}}}, "#, n / 10);
    let mut world = center(&((0..40).map(step).collect::<String>() + "LINE"));
    world.ua(CAROL).invite(NUMBER);
    world.expect(1_000, "she is admitted", |w| w.visit_of(CAROL).is_some());
    assert_eq!(world.visit().trail.len(), SILENT_STEPS_MAX);
    world.expect(500, "she waits", |w| matches!(w.visit().state, VisitState::Waiting(_)));
    assert_eq!(world.contact().priority, 3);
    world.is_served();
    world.end();
}

// Goal: F1. When the relay reports nothing, each step still ends, and the caller comes to the queue.
#[test]
fn a_relay_that_never_reports() {
    let mut world = center(LANGUAGES);
    world.call(CAROL);
    world.relay(1).cut_from.insert(1);
    // One `say`, and a menu twice.
    let bound = 3 * VISIT_BACKSTOP_MS + 6 * PHRASE_MS_MAX + 2 * 5_000 + 1_000;
    world.expect(bound, "she waits", |w| matches!(w.visit().state, VisitState::Waiting(_)));
    assert_eq!(world.did(&Mark::NoInput), 2);
    world.uncut_relay(1);
    world.run(10_000);
    world.is_served();
    world.end();
}

// Goal: while the relay lives, the loss of the owner at any moment repeats nothing and loses no key.
#[test]
fn a_takeover_is_not_heard() {
    for (after, witness) in (0..8).flat_map(|n| [(n * 330, true), (n * 330, false)]) {
        let mut world = center(LANGUAGES);
        world.call(CAROL);
        world.run(after);
        world.crash_node(1, witness);
        world.expect(5_000, "she hears the menu", |w| w.heard().ends_with(MENU));
        world.keys("2");
        world.comes_to_wait();
        assert_eq!(world.heard(), format!("welcome {MENU} de:please-hold"), "after {after}");
        world.is_served();
        world.end();
    }
}

// Goal: when her relay dies, is stopped or is drained with its node, a caller hears her step again, and nothing before it.
#[test]
fn the_step_begins_again_on_another_relay() {
    for how in ["dies", "stops", "drains"] {
        let mut world = center(LANGUAGES);
        world.call(CAROL);
        world.comes_to("menu");
        world.run(1_000);
        match how {
            "dies" => world.crash_relay(1, 300),
            "stops" => world.stop_relay(1, 300),
            _ => {
                world
                    .command(Command::SetDuty { node: NodeId(1), duty: DutySpec::Draining })
                    .unwrap();
            }
        }
        world.run(3_000);
        assert_eq!(owner_of(&world, CAROL) == 1, how != "drains");
        world.keys("1");
        world.comes_to_wait();
        assert_eq!(world.heard(), format!("welcome {MENU} {MENU} please-hold"), "it {how}");
        world.is_served();
        world.end();
    }
}

// Goal: on a new relay, the step begins when the caller's phone has accepted or refused the re-INVITE, or has had its
// time.
#[test]
fn the_step_waits_until_the_phone_knows_the_new_relay() {
    for answer in [Respond::Ok, Respond::Status(488), Respond::Status(491), Respond::Silent] {
        let mut world = center(LANGUAGES);
        world.call(CAROL);
        world.comes_to("menu");
        world.run(2 * SOUND_MS);
        world.ua(CAROL).plan.reinvited = answer;
        world.crash_node(1, true);
        world.crash_relay(1, 60_000);
        world.expect(5_000, "another node has her", |w| owner_of(w, CAROL) != 1);
        world.run(1_500);
        let again = format!("welcome {MENU} {MENU}");
        let is_settled = matches!(answer, Respond::Ok | Respond::Status(488));
        assert_eq!(world.heard() == again, is_settled, "{answer:?}");
        world.expect(3_000, "she hears the menu again", |w| w.heard() == again);
    }
}

// Goal: a `by-agent` number with a flow is answered at once. Without one, its callers are greeted unanswered, until an exit
// key leads them to a flow.
#[test]
fn a_number_that_agents_answer() {
    let mut world = center(LANGUAGES);
    world.configure(Kind::Number, NUMBER, r#"{"answer": "by-agent"}"#);
    world.call(CAROL);
    world.crash_node(1, true);
    world.comes_to_wait();
    world.is_served();
    world.end();

    let mut world = plain();
    world.put_flow("exit", r#"{"name": "bye", "menu": ["goodbye"], "keys": {"1": "bye"}}"#);
    world.configure(Kind::Number, NUMBER, r#"{"answer": "by-agent"}"#);
    world.configure(
        Kind::Queue,
        "sales",
        r#"{"greeting": ["welcome"], "exit_keys": {"0": "exit"}}"#,
    );
    world.ua(CAROL).invite(NUMBER);
    world.run(5_000);
    assert_eq!((world.heard().as_str(), world.see(CAROL).is_up()), ("welcome", false));
    world.press(CAROL, '0');
    world.expect(1_000, "she is answered", |w| w.see(CAROL).is_up());
    world.run(500);
    world.crash_node(1, true);
    world.comes_to_wait();
    world.is_served();
    world.end();
}
