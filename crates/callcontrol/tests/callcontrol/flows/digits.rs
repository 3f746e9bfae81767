//! Collected digits, open and secret, while nodes and relays fail.

use tandem_cluster::{
    calls::leg::Control,
    command::{Command, DutySpec},
    ids::NodeId,
};
use tandem_flow::{trail::Mark, walk::Phase};

use super::{CAROL, Calls, center};
use crate::world::World;

const ACCOUNT: &str = r#"
    {"name": "account", "collect": ["enter-number"], "digits_min": 2, "digits_max": 6},
    {"name": "crm", "ask": "URL"}, LINE"#;
const PIN: &str = "789798";
const SECRET: &str = r##"
    {"name": "pin", "collect": ["enter-pin"], "secret": true, "digits_min": 6, "otherwise": "menu"},
    {"name": "moment", "say": ["please-hold"]},
    {"name": "bank", "ask": "URL", "next": "line"},
    {"name": "menu", "menu": ["go-on"], "keys": {"1": "line"}}, LINE"##;

/// What the program was told.
fn account(world: &mut World) -> String {
    world.comes_to_wait();
    world.program.asked.last().unwrap().0.attributes["account"].0.clone()
}

fn typing(steps: &str, keys: &str) -> World {
    let mut world = center(steps);
    world.checks.visits.secret_digits = PIN;
    world.call(CAROL);
    world.keys(keys);
    world
}

fn is_asked_to_go_on(world: &mut World) {
    world.expect(10_000, "she is interrupted", |w| w.visit().walk.phase == Phase::Interrupted);
    world.expect(5_000, "she may type", |w| w.visit().walk.phase != Phase::Interrupted);
    world.run(1_000);
}

// Goal: digits end with `#`, the last one or a pause, and equal ones all count; too few and `*` are wrong.
#[test]
fn digits_are_collected() {
    for (keys, digits, wrong) in [
        ("1000#", "1000", 0),
        ("1000", "1000", 0),
        ("100000#", "100000", 0),
        ("1#1000#", "1000", 1),
        ("55*1000#", "1000", 1),
    ] {
        let mut world = typing(ACCOUNT, keys);
        assert_eq!((account(&mut world).as_str(), world.did(&Mark::WrongInput)), (digits, wrong));
        world.end();
    }
}

const CARD: &str = "4111111111111111";

fn long_account(settings: &str) -> String {
    format!(
        r#"{{"name": "account", "collect": ["enter-number"]{settings}}},
        {{"name": "crm", "ask": "URL"}}, LINE"#
    )
}

// Goal: the log hears no more than eight digits of a card's number, which is one wrong input, however it ends.
#[test]
fn a_card_is_a_wrong_input() {
    let short = r#", "digits_max": 16"#;
    for (settings, end) in [("", "#"), ("", ""), ("", "1228#"), ("", "737#"), (short, "#")] {
        let mut world = typing(&long_account(settings), "");
        world.type_keys(CAROL, &format!("{CARD}{end}"), 150);
        world.expect(15_000, "the input is wrong", |w| {
            assert!(w.visit().walk.typed.0.len() <= 8);
            w.did(&Mark::WrongInput) == 1
        });
        world.run(1_000);
        world.keys("1000#");
        assert_eq!((account(&mut world).as_str(), world.did(&Mark::WrongInput)), ("1000", 1));
        world.end();
    }
}

// Goal: the log hears no more than eight digits of a card that is mistyped, or that the caller gives up with `*`.
#[test]
fn a_mistyped_card_is_a_wrong_input() {
    for keys in ["4111111111111112#", "55555555555454441228#", "411111111111112*"] {
        let mut world = typing(&long_account(""), "");
        world.type_keys(CAROL, keys, 150);
        world.expect(15_000, "the input is wrong", |w| {
            assert!(w.visit().walk.typed.0.len() <= 8, "{keys}");
            w.did(&Mark::WrongInput) == 1
        });
        world.run(1_000);
        world.keys("1000#");
        assert_eq!((account(&mut world).as_str(), world.did(&Mark::WrongInput)), ("1000", 1));
        world.end();
    }
}

// Goal: a step that is too short for a card stores no beginning of one, and takes a customer number that begins alike.
#[test]
fn a_short_step_keeps_no_beginning_of_a_card() {
    let customer = "412345601234";
    for end in ["#", ""] {
        let mut world = typing(&long_account(r#", "digits_max": 12"#), "");
        world.type_keys(CAROL, &format!("{CARD}{end}"), 150);
        world.expect(15_000, "the input is wrong", |w| {
            assert!(w.visit().walk.known.attributes.is_empty());
            w.did(&Mark::WrongInput) == 1
        });
        world.run(1_000);
        world.keys(&format!("{customer}{end}"));
        assert_eq!((account(&mut world).as_str(), world.did(&Mark::WrongInput)), (customer, 1));
        world.end();
    }
}

// Goal: numbers that only begin like a card's arrive whole, and so does a card's where the step says so.
#[test]
fn other_long_numbers_are_kept() {
    let taken = r#", "takes_card_like": true"#;
    for (settings, digits) in [
        (taken, "4111111111111112"),
        ("", "0111111111111112"),
        ("", "41111111111111"),
        ("", "41111111111111111300"),
        (taken, CARD),
    ] {
        let mut world = typing(&long_account(settings), &format!("{digits}#"));
        assert_eq!(account(&mut world), digits);
        world.end();
    }
}

// Goal: each digit that is held back gives the caller their time anew, and one pause ends the number.
#[test]
fn held_digits_are_typed_slowly() {
    let digits = "4111111111112";
    let mut world = typing(&long_account(r#", "timeout_ms": 3000"#), "");
    world.type_keys(CAROL, digits, 2_000);
    world.expect(2_000 * 13 + 3_500, "the digits are taken", |w| !w.program.asked.is_empty());
    assert_eq!(account(&mut world), digits);
    world.end();
}

// Goal: "1000" stays "1000" whenever the owner dies or the log stalls, and the caller hears nothing of it.
#[test]
fn digits_outlive_the_owner_and_the_quorum() {
    for (after, fault) in (0..12).flat_map(|n| [(n * 55, 0), (n * 55, 1), (n * 55, 2)]) {
        let mut world = typing(ACCOUNT, "");
        world.type_keys(CAROL, "1000#", 150);
        world.run(after);
        if fault == 2 {
            world.quorum = false;
            world.run(8_000);
            world.heal();
        } else {
            world.crash_node(1, fault == 0);
        }
        assert_eq!(account(&mut world), "1000", "fault {fault} after {after}");
        assert_eq!(world.heard(), "enter-number");
        world.end();
    }
}

// Goal: when her session is lost, the caller hears which digits are kept, and goes on from there. Also when only a new
// owner could notice it, because the relay is back before that one asks.
#[test]
fn digits_outlive_the_relay() {
    for how in ["dies", "stops", "dies with its node", "restarts as its node dies"] {
        let mut world = typing(ACCOUNT, "10");
        match how {
            "dies" => world.crash_relay(1, 500),
            "stops" => world.stop_relay(1, 500),
            "dies with its node" => world.crash_relay(1, 60_000),
            _ => world.crash_relay(1, 100),
        }
        if how.contains("node") {
            world.crash_node(1, false);
        }
        if how != "stops" {
            world.keys("0");
        }
        is_asked_to_go_on(&mut world);
        world.keys("00#");
        assert_eq!(account(&mut world), "1000", "it {how}");
        let again = "interrupted enter-number typed-so-far number-1 number-0 go-on";
        assert_eq!(world.heard(), format!("enter-number {again}"), "it {how}");
        world.end();
    }
}

// Goal: keys by INFO that went to a dead node falsify no number: the caller hears which digits count, and goes on from
// there. Also when the lost key was her first, so that nobody knew how her phone sends keys.
#[test]
fn signalled_digits_outlive_the_owner() {
    for (before, lost, unaware, told) in [("10", "0", "", "00#"), ("", "1", "0", "1000#")] {
        let mut world = typing(ACCOUNT, "");
        world.signal_keys(CAROL, before);
        world.crash_node(1, false);
        world.signal_keys(CAROL, lost);
        world.expect(10_000, "another node has her", |w| {
            w.caller_leg(CAROL).is_some_and(|leg| leg.epoch.0 > 1 && leg.control == Control::Held)
        });
        world.signal_keys(CAROL, unaware);
        is_asked_to_go_on(&mut world);
        world.signal_keys(CAROL, told);
        assert_eq!(account(&mut world), "1000", "after {before:?}");
        assert_eq!(world.did(&Mark::Interrupted), 1);
        world.end();
    }
}

/// The program got the digits each time, and nothing else shows them. The judges have searched commands, rows, history
/// and feed.
fn only_the_program_knows(mut world: World) {
    world.comes_to_wait();
    assert!(!world.program.asked.is_empty());
    for (_, secrets) in &world.program.asked {
        assert_eq!(secrets.0["pin"], PIN);
    }
    let processes = world.nodes.values().filter_map(|node| node.process.as_ref());
    let controls: Vec<_> = processes.map(|it| &it.control).collect();
    let notes: Vec<_> = world.nodes.values().map(|node| &node.notes).collect();
    let shown = format!("{controls:?} {notes:?} {:?} {}", world.program.asked, world.describe());
    assert!(!shown.contains(PIN));
    world.end();
}

// Goal: secret digits go to the program and nowhere else, not even when it sends them back.
#[test]
fn secret_digits_go_to_the_program() {
    let mut world = typing(SECRET, "");
    world.program.echoes = true;
    world.program.attributes.insert("card".into(), "789 798".into());
    world.program.attributes.insert("name".into(), "Ada".into());
    world.keys("789798#");
    let held = format!("{:?}", world.nodes[&1].process.as_ref().unwrap().control);
    assert!(!held.contains(PIN));
    world.comes_to_wait();
    assert_eq!(world.visit().walk.known.attributes.keys().collect::<Vec<_>>(), ["name"]);
    only_the_program_knows(world);
}

// Goal: secret digits are typed again when their node or relay goes: amid them, behind them, or during the question.
#[test]
fn secret_digits_are_typed_again() {
    for (keys, after, how) in [
        ("789", 0, "node"),
        ("789", 0, "relay"),
        ("789", 0, "drain"),
        ("789798#", 0, "node"),
        ("789798#", 1_000, "node"),
    ] {
        let mut world = typing(SECRET, keys);
        world.program.takes_ms = 2_000;
        world.run(after);
        match how {
            "node" => world.crash_node(1, true),
            "relay" => world.crash_relay(1, 100),
            _ => {
                world
                    .command(Command::SetDuty { node: NodeId(1), duty: DutySpec::Draining })
                    .unwrap();
            }
        }
        is_asked_to_go_on(&mut world);
        assert!(world.heard().ends_with("interrupted enter-pin type-again"), "{}", world.heard());
        world.keys("789798#");
        only_the_program_knows(world);
    }
}

// Goal: digits that are meant for a secret step that has just ended are no keys of the next one. After a pause, keys count.
#[test]
fn secret_digits_reach_no_other_step() {
    let mut world = typing(SECRET, "*");
    world.log_slow = 600;
    world.run(5_500);
    // The pause is over at the relay, and the log has yet to say what follows.
    world.expect(5_000, "the log has given up", |w| w.visit().walk.step == "menu");
    world.log_slow = 0;
    world.type_keys(CAROL, PIN, 400);
    world.run(5_000);
    world.keys("1");
    world.comes_to_wait();
    assert_eq!([world.did(&Mark::Pressed('7')), world.did(&Mark::Pressed('1'))], [0, 1]);
    world.end();
}

// Goal: a caller who types on behind a secret step gives no digit to the log, whenever the owner dies meanwhile. The open
// step that follows starts anew, and takes her next number whole.
#[test]
fn secret_digits_reach_no_step_of_a_new_owner() {
    let steps = format!(
        r#"{{"name": "pin", "collect": ["enter-pin"], "secret": true, "digits_max": 2}},
        {{"name": "bank", "ask": "URL"}}, {ACCOUNT}"#
    );
    for (after, is_seen) in (0..6).flat_map(|n| [(n * 150, true), (n * 150, false)]) {
        let mut world = typing(&steps, "");
        world.type_keys(CAROL, &PIN.repeat(2), 400);
        world.comes_to("account");
        world.run(after);
        world.crash_node(1, is_seen);
        world.run(5_000);
        world.expect(10_000, "she has stopped", |w| {
            !w.visit().may_type_secret && w.visit().walk.phase == Phase::Typing
        });
        world.keys("1000#");
        assert_eq!(account(&mut world), "1000", "after {after}");
        world.end();
    }
}
