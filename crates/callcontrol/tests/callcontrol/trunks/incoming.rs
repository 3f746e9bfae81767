//! Admission by a configured trunk, its names, its registration, and public addresses.

use std::time::Duration;

use tandem_callcontrol::io::{Found, Note, Resolved};
use tandem_cluster::{
    ids::NodeId,
    trunk::{Health, Registration},
};
use tandem_routing::{
    command::Command,
    settings::{Kind, Value},
};

use super::{A, B, PASSWORD, Play, USER, at, list, sdp};
use crate::world::{center::NUMBER, log::name};

// Goal: a trunk admits calls from its addresses at its sites, and its capacity counts the calls of all nodes.
#[test]
fn a_trunk_admits_by_address_site_and_capacity() {
    let mut play = Play::new(1);
    play.call(A, 1, NUMBER, &[], &sdp(A)).gets(&mut play, 403);
    let sites = ("sites", list(&["lon", "fra"]));
    let more = ("accept_from", list(&["203.0.113.2/31"]));
    play.set(
        Kind::Trunk,
        "a",
        &[("hosts", list(&[A])), more, sites, ("calls_max", Value::Whole(2))],
    );
    let control = &play.world.nodes[&1].process.as_ref().unwrap().control;
    assert_eq!(control.trunk_at(at(B).ip()), Some("a"), "metrics name it");
    play.call(A, 3, NUMBER, &[], &sdp(A)).gets(&mut play, 403);
    let mut calls = [(A, 1), (B, 2)].map(|(from, node)| {
        let mut call = play.call(from, node, NUMBER, &[], &sdp(from));
        call.gets(&mut play, 200);
        call
    });
    let networks = &play.world.session_of(&calls[0].id).unwrap().spec.networks;
    assert!(
        networks.iter().any(|network| network.contains(at(B).ip())),
        "audio may come from there"
    );
    play.call(A, 1, NUMBER, &[], &sdp(A)).gets(&mut play, 503);
    calls[1].hang_up(&mut play);
    play.run(500);
    calls[1] = play.call(A, 1, NUMBER, &[], &sdp(A));
    calls[1].gets(&mut play, 200);
    calls.iter_mut().for_each(|call| call.hang_up(&mut play));
    play.end();
}

// Goal: `dialled_in` and `numbers_in` decide which number was called and who calls.
#[test]
fn numbers_are_read_as_the_trunk_writes_them() {
    let mut play = Play::new(2);
    play.set(
        Kind::Trunk,
        "a",
        &[("hosts", list(&[A])), ("dialled_in", "to".into()), ("numbers_in", "e164".into())],
    );
    play.call(A, 1, NUMBER, &[("To", "<sip:200@x.example>")], &sdp(A)).gets(&mut play, 404);
    let headers = [("To", "<sip:100@x.example>"), ("From", "<sip:4930123456@x.example>")];
    let mut call = play.call(A, 1, "200", &headers, &sdp(A));
    call.gets(&mut play, 200);
    let contact = play.world.log.machine.queue().contacts().iter().next().unwrap();
    assert_eq!((contact.called.as_str(), contact.caller.expose()), (NUMBER, "+4930123456"));
    call.hang_up(&mut play);
    play.end();
}

// Goal: a name's addresses are followed when its TTL ends, and kept while DNS fails.
#[test]
fn names_are_followed() {
    let mut play = Play::new(3);
    let leads_to = |host| {
        let found = vec![Found { at: at(host), priority: 0, weight: 0 }];
        Resolved { found, ttl: Duration::from_secs(20) }
    };
    let admits = |play: &mut Play, from, status| {
        let mut call = play.call(from, 1, "999", &[], &sdp(from));
        call.gets(play, status);
    };
    play.world.names.insert("sip.carrier.example".into(), leads_to(A));
    play.set(Kind::Trunk, "a", &[("hosts", list(&["sip.carrier.example"]))]);
    play.world.names.insert("sip.carrier.example".into(), leads_to(B));
    play.run(15_000);
    admits(&mut play, A, 404);
    admits(&mut play, B, 403);
    play.run(6_000);
    admits(&mut play, A, 403);
    admits(&mut play, B, 404);
    play.world.names.clear();
    play.run(60_000);
    admits(&mut play, B, 404);
    play.end();
}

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

// Goal: Via, Contact and the SDP's origin name a node's public address, and never its socket.
#[test]
fn public_addresses_replace_the_sockets() {
    let mut play = Play::new(6);
    play.world.crash_node(1, true);
    play.world.nodes.get_mut(&1).unwrap().settings.public_udp = Some(at("192.0.2.200:5080"));
    play.world.start_node(1);
    play.run(1_000);
    play.set(Kind::Trunk, "a", &[("accept_from", list(&["203.0.113.0/24"]))]);
    let ok = play.call(A, 1, NUMBER, &[], &sdp(A)).gets(&mut play, 200);
    assert!(ok.contact().unwrap().ends_with("@192.0.2.200:5080"), "{ok:?}");
    assert_eq!(ok.sdp().unwrap().origin_address, "192.0.2.200");
    play.world.add_agent("amy", 2);
    play.until(5_000, "they talk", |play| play.world.connected() == 1);
    play.run(500);
    play.world.ua("amy").hang_up();
    let bye = play.take("BYE").msg;
    assert!(bye.get("Via").starts_with("SIP/2.0/UDP 192.0.2.200:5080;"), "{bye:?}");
}

// Goal: a node that does not listen on TCP says once that a trunk needs that.
#[test]
fn tcp_needs_a_socket() {
    let mut play = Play::new(8);
    for (node, listens) in [(1, false), (2, true)] {
        play.world.crash_node(node, true);
        let row = play.world.nodes.get_mut(&node).unwrap();
        row.settings.tcp = listens.then_some(row.udp);
        play.world.start_node(node);
        play.run(1_000);
    }
    play.set(Kind::Trunk, "a", &[("hosts", list(&[A])), ("transport", "tcp".into())]);
    play.run(5_000);
    let says_so =
        |note: &Note| matches!(note, Note::TrunkFails { what, .. } if what.contains("[sip] tcp"));
    assert_eq!([1, 2].map(|node| play.world.noted(node, says_so)), [1, 0]);
}
