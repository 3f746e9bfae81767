//! A trunk's registration, at carriers that answer in all the ways that are allowed.

use tandem_cluster::{
    calls::trunk::{Health, Registration},
    ids::NodeId,
};
use tandem_routing::{
    command::Command,
    settings::{Kind, Value},
};

use super::{A, B, PASSWORD, Play, Policy, Sent, USER, at, list};
use crate::world::log::name;

fn registering(seed: u64, password: &str) -> Play {
    let mut play = Play::new(seed);
    let checks = ("check_every_ms", Value::Whole(1_000));
    play.set(Kind::Trunk, "a", &[("hosts", list(&[A, B])), ("user", USER.into()), checks]);
    play.set_password("a", password);
    play.set(Kind::Trunk, "a", &[("register", Value::Flag(true))]);
    play
}

fn registration(play: &Play, node: u64) -> Registration {
    let reports = play.status("a").reports;
    reports.iter().find(|it| it.node == NodeId(node)).map(|it| it.registration).unwrap_or_default()
}

// Goal: one node registers and refreshes in time. It moves to the carrier's other address when one dies. When that node
// is lost, another takes over, removes the lost node's Contact, and keeps the duty when the first returns.
#[test]
fn one_node_registers() {
    let mut play = registering(4, PASSWORD);
    let only = |play: &Play, node: u64, host| {
        let contact = format!("sip:{USER}@{}", play.world.nodes[&node].udp);
        play.bindings.iter().eq([(&contact, &at(host))])
    };
    play.until(3_000, "node 1 registers", |play| registration(play, 1) == Registration::Registered);
    assert!(only(&play, 1, A), "{:?}", play.bindings);
    let before = play.registers;
    play.run(59_000);
    assert_eq!(
        play.registers - before,
        2,
        "one refresh with its challenge, within the granted minute"
    );
    play.dead.insert(at(A));
    play.until(8_000, "it moves", |play| only(play, 1, B));
    play.world.crash_node(1, true);
    play.until(3_000, "node 2 takes over", |play| only(play, 2, B));
    play.run(2_000);
    play.world.start_node(1);
    play.run(40_000);
    assert!(only(&play, 2, B), "{:?}", play.bindings);
    assert_eq!(play.status("a").registrar, Some(NodeId(2)));
    play.dead.insert(at(B));
    play.until(10_000, "all nodes miss the carrier", |play| {
        play.status("a").reports.iter().filter(|it| it.health == Health::Unreachable).count() == 3
    });
    play.dead.clear();
    play.until(20_000, "it is back", |play| {
        play.status("a").reports.iter().all(|it| it.health == Health::Reachable)
    });
    play.end();
}

// Goal: a trunk that stops registering, or is removed with its password, leaves no Contact at the carrier.
#[test]
fn a_registration_is_removed() {
    let mut play = registering(7, PASSWORD);
    play.until(3_000, "it registers", |play| play.bindings.len() == 1);
    play.set(Kind::Trunk, "a", &[("register", Value::Flag(false))]);
    play.until(1_000, "it unregisters", |play| play.bindings.is_empty());
    play.set(Kind::Trunk, "a", &[("register", Value::Flag(true))]);
    play.until(3_000, "it registers again", |play| play.bindings.len() == 1);
    play.world.queue(Command::RemoveTrunk { trunk: name("a") }).unwrap();
    play.until(1_000, "it unregisters again", |play| play.bindings.is_empty());
    play.end();
}

// Goal: a wrong password is reported and not tried again and again; the right one is tried at once.
#[test]
fn a_wrong_password_is_reported() {
    let mut play = registering(5, "wrong");
    play.run(60_000);
    assert_eq!(
        (registration(&play, 1), play.registers),
        (Registration::Refused { status: 401 }, 2)
    );
    play.set_password("a", PASSWORD);
    play.until(2_000, "it registers", |play| registration(play, 1) == Registration::Registered);
    play.end();
}

/// A trunk with one address begins to register at a carrier with this policy.
fn registering_at(seed: u64, policy: Policy) -> Play {
    let mut play = Play::new(seed);
    play.policy = policy;
    play.set(Kind::Trunk, "a", &[("hosts", list(&[A])), ("user", USER.into())]);
    play.set_password("a", PASSWORD);
    play.set(Kind::Trunk, "a", &[("register", Value::Flag(true))]);
    play
}

/// The seconds between the first REGISTERs that had the right credentials.
fn pauses_s(play: &Play, count: usize) -> Vec<u64> {
    play.registered_at
        .windows(2)
        .map(|pair| (pair[1] - pair[0] + 400) / 1_000)
        .take(count)
        .collect()
}

fn is_second_contact(play: &Play, sent: &Sent) -> bool {
    let is_other = |contact| Some(contact) != sent.msg.contact().as_ref();
    sent.msg.get("Expires") != "0" && play.bindings.keys().any(is_other)
}

// Goal: a carrier that allows one Contact has the next node's within seconds, whichever status it refuses a second with.
#[test]
fn one_contact_is_taken_over() {
    let policies: [Policy; 2] = [
        |play, sent| is_second_contact(play, sent).then_some((403, &[])),
        |play, sent| is_second_contact(play, sent).then_some((503, &[])),
    ];
    for policy in policies {
        let mut play = registering_at(1, policy);
        play.until(3_000, "it registers", |play| registration(play, 1) == Registration::Registered);
        play.world.crash_node(1, true);
        play.until(3_000, "node 2 does", |play| registration(play, 2) == Registration::Registered);
        let contact = format!("sip:{USER}@{}", play.world.nodes[&2].udp);
        assert!(play.bindings.keys().eq([&contact]), "{:?}", play.bindings);
    }
}

// Goal: a refresh that is refused for the moment is repeated before the registration ends, which shows no outage.
#[test]
fn a_passing_refusal_costs_nothing() {
    let policies: [(Policy, u64); 3] = [
        (|play, _| (play.registered_at.len() == 2).then_some((408, &[])), 10),
        (|play, _| (play.registered_at.len() == 2).then_some((480, &[("Retry-After", "2")])), 2),
        (|play, _| (play.registered_at.len() == 2).then_some((500, &[])), 10),
    ];
    for (policy, pause_s) in policies {
        let mut play = registering_at(2, policy);
        for _ in 0..45 {
            play.run(1_000);
            assert_eq!(registration(&play, 1), Registration::Registered);
        }
        assert_eq!(pauses_s(&play, 2), [30, pause_s]);
    }
}

// Goal: the registration is not called good after its time. Each node then tries once, and all wait as they were told.
#[test]
fn retry_after_is_obeyed() {
    let mut play = registering_at(3, |play, _| {
        (play.registered_at.len() > 1).then_some((503, &[("Retry-After", "300")]))
    });
    play.run(58_000);
    assert_eq!(registration(&play, 1), Registration::Registered);
    play.run(260_000);
    assert_eq!(registration(&play, 1), Registration::Refused { status: 503 });
    assert_eq!(pauses_s(&play, 9), [30, 30, 0]);
    play.policy = |_, _| None;
    play.until(15_000, "it is back", |play| registration(play, 1) == Registration::Registered);
}

// Goal: if the carrier admits only some addresses, a node with such an address registers and keeps the duty.
#[test]
fn another_node_tries() {
    let mut play = registering_at(4, |play, sent| {
        let admitted = play.world.nodes[&3].udp.to_string();
        (!sent.msg.get("Via").contains(&admitted)).then_some((403, &[]))
    });
    play.until(5_000, "node 3 does", |play| registration(play, 3) == Registration::Registered);
    play.run(620_000);
    assert_eq!((play.status("a").registrar, play.bindings.len()), (Some(NodeId(3)), 1));
    assert_eq!(registration(&play, 1), Registration::None);
}

// Goal: an account that is refused everywhere does not go round the nodes.
#[test]
fn a_refused_account_rests() {
    let mut play = registering_at(5, |_, _| Some((403, &[])));
    play.run(5_000);
    let first_round = play.registered_at.len();
    play.run(300_000);
    assert_eq!((first_round, play.registered_at.len()), (3, 5));
    assert_eq!(play.status("a").registrar, Some(NodeId(1)));
}

// Goal: the granted time is found although the carrier has rewritten our Contact, and none at all is a refusal.
#[test]
fn a_rewritten_contact_is_refreshed() {
    let mut play = registering_at(6, |_, _| {
        Some((
            200,
            &[("Contact", "<sip:a@192.0.2.8>;expires=900, <sip:a@192.0.2.7:4011>;expires=12")],
        ))
    });
    play.run(13_000);
    assert_eq!(pauses_s(&play, 2), [6, 6]);
    play.policy = |_, _| {
        Some((200, &[("Contact", "<sip:a@192.0.2.8>;expires=12, <sip:a@192.0.2.9>;expires=1")]))
    };
    for _ in 0..20 {
        play.run(1_000);
        assert_eq!(registration(&play, 1), Registration::Registered);
    }
    assert_eq!(pauses_s(&play, 5), [6, 6, 6, 5, 5]);
    play.policy = |_, _| Some((200, &[("Expires", "0")]));
    play.run(15_000);
    assert_eq!(registration(&play, 1), Registration::Refused { status: 200 });
}

// Goal: a registrar that takes ten seconds for each answer gets our registration.
#[test]
fn a_slow_registrar_is_waited_for() {
    let mut play = registering_at(7, |_, _| None);
    play.is_slow = true;
    for _ in 0..2 {
        let register = play.take("REGISTER");
        play.run(10_000);
        play.register(&register);
    }
    play.run(2_000);
    assert_eq!((registration(&play, 1), pauses_s(&play, 2)), (Registration::Registered, vec![50]));
}

// Goal: the account's address and the name that goes with its password can differ.
#[test]
fn the_digest_has_a_name_of_its_own() {
    let mut play = registering_at(8, |_, sent| {
        (!sent.msg.get("To").contains("sip:+442079460000@")).then_some((404, &[]))
    });
    play.set(Kind::Trunk, "a", &[("user", "+442079460000".into()), ("auth_user", USER.into())]);
    play.until(3_000, "it registers", |play| play.bindings.len() == 1);
}

// Goal: a registration is not called good after its trunk has got a host that cannot be found.
#[test]
fn a_changed_trunk_is_not_registered() {
    let mut play = registering_at(9, |_, _| None);
    play.until(3_000, "it registers", |play| registration(play, 1) == Registration::Registered);
    play.set(Kind::Trunk, "a", &[("hosts", list(&["nowhere.example"]))]);
    play.run(12_000);
    assert!((1..=3).all(|node| registration(&play, node) != Registration::Registered));
}
