//! Emergency calls always work (invariant S5), and rescuers who call back reach the same phone.

use std::{net::SocketAddr, num::NonZeroU32};

use tandem_callcontrol::io::{Note, PhoneAccount, Source, Tone};
use tandem_cluster::{
    calls::{leg::MediaDirection, phone::PhoneCommand},
    command::{Command, DutySpec},
    ids::NodeId,
    outgoing::{
        CallResult, OutgoingCommand,
        emergency::{EmergencyCall, EmergencyKind, Progress},
    },
};
use tandem_routing::{settings::Kind, time::UtcMillis};

use crate::{
    calling_out::{anchor_clock, hears, session},
    trunks::{A, B, Call, Play, Sent, at, sdp},
    world::{
        agents::{authorization, sealed_password},
        center::NUMBER,
        log::{TENANT, name},
        node::REALM,
        relays::Relay,
        ua::{Body, Reaction},
    },
};

pub const LONDON: &str = B;
pub const SPARE: &str = "203.0.113.3:5060";
const FRANKFURT: &str = "203.0.113.4:5060";
const HOME: &str = "203.0.113.5:5060";
pub const SHOWN_IN_LONDON: &str = "+442079460999";
const SHOWN_AT_HOME: &str = "+441134960999";

/// Ordinary calls leave by [`A`]. The shared phones `desk` and `lobby` stand in London, `flur` in Frankfurt, and `home` has a
/// trunk of its own. All have a password, none is registered, and nobody is signed in.
pub fn center() -> Play {
    with_phones(Play::new(1))
}

fn with_phones(mut play: Play) -> Play {
    let world = &mut play.world;
    world.configure(Kind::Trunk, "a", &format!(r#"{{"hosts": ["{A}"], "outbound": true}}"#));
    for (trunk, host, site) in [
        ("london", LONDON, "lon"),
        ("spare", SPARE, "lon"),
        ("frankfurt", FRANKFURT, "fra"),
        ("home", HOME, "lon"),
    ] {
        world.configure(
            Kind::Trunk,
            trunk,
            &format!(r#"{{"hosts": ["{host}"], "sites": ["{site}"]}}"#),
        );
    }
    let london = format!(
        r#"{{"emergency_trunks": ["london", "spare"], "emergency_shown_number": "{SHOWN_IN_LONDON}",
            "emergency_test_number": "933", "address": "1 Strand"}}"#
    );
    world.configure(Kind::Site, "lon", &london);
    let frankfurt = r#"{"emergency_trunks": ["frankfurt"], "emergency_numbers": ["110"]}"#;
    world.configure(Kind::Site, "fra", frankfurt);
    for (phone, site, node, address) in [
        ("desk", "lon", 1, "192.0.2.91:5060"),
        ("lobby", "lon", 1, "192.0.2.92:5060"),
        ("home", "lon", 1, "192.0.2.93:5060"),
        ("flur", "fra", 2, "192.0.2.94:5060"),
        ("abroad", "nyc", 3, "192.0.2.95:5060"),
    ] {
        world.set(Kind::Phone, phone, "site", site.into());
        let (realm, sealed) = (REALM.into(), sealed_password(phone));
        let put = PhoneCommand::PutCredential { tenant: TENANT, phone: name(phone), realm, sealed };
        world.command(Command::Phone(put)).unwrap();
        world.add_ua(phone, address, node);
        world.ua(phone).plan.invited = Reaction::Answers(100, 400);
    }
    let home = format!(
        r#"{{"emergency_trunks": ["home"], "emergency_shown_number": "{SHOWN_AT_HOME}", "address": "2 Kirkgate"}}"#
    );
    world.configure(Kind::Phone, "home", &home);
    anchor_clock(world);
    play.run(500);
    play
}

/// A phone dials. Within a second, this carrier has the INVITE.
pub fn dial(play: &mut Play, phone: &str, number: &str, carrier: &str) -> Sent {
    let began = play.world.now;
    play.world.dial(phone, number).unwrap();
    let invite = play.take("INVITE");
    assert!(play.world.now - began <= 1_000, "it took {} ms", play.world.now - began);
    assert_eq!((invite.to, invite.msg.uri()), (at(carrier), format!("sip:{number}@{carrier}")));
    assert_eq!(invite.msg.get("Priority"), "emergency");
    invite
}

/// The phone and the carrier, which was told of this socket for its audio, hear each other.
pub fn assert_audio(play: &Play, phone: &str, carrier: &str, told: SocketAddr) {
    let near = &session(&play.world, phone).unwrap().spec;
    let mut sessions = play.world.relays.iter().flat_map(|relay| relay.sessions.values());
    let far = &sessions.find(|session| Relay::socket(session) == told).unwrap().spec;
    for (one, other, peer) in [(near, far, play.world.see(phone).addr), (far, near, at(carrier))] {
        let Source::Peers(peers) = &one.source else { panic!("{one:?}") };
        assert_eq!(peers.iter().map(|peer| peer.leg).collect::<Vec<_>>(), [other.leg]);
        assert_eq!(one.direction, MediaDirection::SendReceive);
        assert_eq!(one.remote.as_ref().unwrap().address, peer.ip().to_string());
    }
}

pub fn answer(play: &mut Play, phone: &str, invite: &Sent) {
    let carrier = invite.to.to_string();
    play.respond(invite, 200, &[], &sdp(&carrier));
    play.take("ACK");
    play.run(200);
    assert_audio(play, phone, &carrier, invite.msg.sdp().unwrap().socket());
}

pub fn hang_up(play: &mut Play, phone: &str) {
    play.world.ua(phone).hang_up();
    let bye = play.take("BYE");
    play.respond(&bye, 200, &[], "");
    play.run(200);
}

/// A whole call. Returns its INVITE.
pub fn call_for_help(play: &mut Play, phone: &str, number: &str, carrier: &str) -> Sent {
    let invite = dial(play, phone, number, carrier);
    answer(play, phone, &invite);
    hang_up(play, phone);
    invite
}

/// The last report of the only call of this kind.
fn report(play: &Play, kind: EmergencyKind) -> EmergencyCall {
    let all = play.world.checks.calling.emergencies.values();
    let fitting: Vec<_> = all.filter(|call| call.kind == kind).collect();
    assert_eq!(fitting.len(), 1, "{fitting:?}");
    fitting[0].clone()
}

pub fn result(play: &Play, kind: EmergencyKind) -> Option<CallResult> {
    match report(play, kind).progress {
        Progress::Ended { result, .. } => Some(result),
        Progress::Dialled | Progress::Answered => None,
    }
}

// Goal: trunk, shown number and address are the phone's own, or else its site's, at whichever node it calls. A site without an
// emergency trunk uses the ordinary one.
#[test]
fn a_call_takes_the_way_of_its_phone() {
    for (phone, node, number, carrier, shown, address) in [
        ("desk", 1, "999", LONDON, SHOWN_IN_LONDON, "1 Strand"),
        ("desk", 2, "112", LONDON, SHOWN_IN_LONDON, "1 Strand"),
        ("home", 1, "112", HOME, SHOWN_AT_HOME, "2 Kirkgate"),
        ("flur", 2, "110", FRANKFURT, "", ""),
        ("abroad", 3, "911", A, "", ""),
    ] {
        let mut play = center();
        play.world.ua(phone).proxy = play.world.nodes[&node].udp;
        let invite = call_for_help(&mut play, phone, number, carrier);
        assert!(invite.msg.get("From").contains(&format!("<sip:{shown}")), "{invite:?}");
        let EmergencyCall { origin, dialled, .. } = report(&play, EmergencyKind::Emergency);
        assert_eq!((origin.phone, origin.agent), (name(phone), None));
        assert_eq!((origin.address.as_str(), dialled.as_str()), (address, number));
        assert_eq!(result(&play, EmergencyKind::Emergency), Some(CallResult::Answered));
        play.end();
    }
}

// Goal: an agent calls for help beside the caller whom they have, although every number is barred and no call is allowed.
#[test]
fn no_rule_holds_a_call_back() {
    let mut play = center();
    let rules = r#"{"barred_classes": ["national", "foreign"], "outside_calls_max": 0, "outside_minutes_max": 0}"#;
    play.world.configure(Kind::Tenant, "default", rules);
    play.world.add_agent("amy", 1);
    play.world.equip("amy", "11");
    play.world.add_caller("carol", 1);
    play.world.ua("carol").invite(NUMBER);
    play.until(5_000, "they talk", |play| play.world.connected() == 1);
    let invite = dial(&mut play, "amy", "112", LONDON);
    answer(&mut play, "amy", &invite);
    assert_eq!(report(&play, EmergencyKind::Emergency).origin.agent, Some(name("amy")));
    Call::answered(&invite).hang_up(&mut play);
    play.run(500);
    assert_eq!((play.world.see("amy").open(), play.world.connected()), (1, 1));
    play.world.ua("amy").hang_up();
    play.end();
}

// Goal: phones have other ways to write the number.
#[test]
fn the_number_is_written_otherwise() {
    for uri in [
        "urn:service:sos",
        "urn:service:sos.fire",
        "tel:112;phone-context=+44",
        "sip:112%23@tandem.example;user=phone",
    ] {
        let mut play = center();
        assert_eq!(play.dial_uri(("desk", at("192.0.2.91:5062")), 1, uri).status(), 200, "{uri}");
        assert_eq!(play.take("INVITE").msg.uri(), format!("sip:112@{LONDON}"));
    }
}

// Goal: the call passes at a node that turns others away, by a trunk that has no channel left.
#[test]
fn a_full_node_takes_the_call() {
    let mut play = Play::new(1);
    play.restart_with(|settings| settings.rates.invites = NonZeroU32::new(2));
    let mut play = with_phones(play);
    play.world.configure(Kind::Trunk, "london", r#"{"calls_max": 1}"#);
    play.run(200);
    play.call(LONDON, 1, NUMBER, &[], &sdp(LONDON)).gets(&mut play, 200);
    play.run(2_000);
    play.call(LONDON, 1, NUMBER, &[], &sdp(LONDON)).gets(&mut play, 503);
    // The rate counts by address, and all phones of an office may have the same one.
    play.world.add_ua("neighbour", "192.0.2.91:5070", 1);
    for _ in 0..50 {
        play.world.ua("neighbour").invite(NUMBER);
    }
    play.run(60);
    assert!(play.world.noted(1, |note| matches!(note, Note::OverRate { .. })) > 0);
    call_for_help(&mut play, "desk", "112", LONDON);
}

type Trouble = (&'static str, fn(&mut Play));

const TROUBLES: [Trouble; 4] = [
    ("the node is isolated", |play| _ = play.world.isolated.insert(1)),
    ("nothing is committed", |play| play.world.quorum = false),
    ("the other nodes are dead", |play| {
        play.world.quorum = false;
        play.world.cut_power(2);
        play.world.cut_power(3);
    }),
    ("the node starts alone", |play| {
        play.world.quorum = false;
        play.world.crash_node(1, false);
        play.world.start_node(1);
    }),
];

// Goal: the call needs neither log nor lease, whether the node has noticed the trouble or not. It outlasts the node's return
// to the cluster.
#[test]
fn a_node_alone_makes_the_call() {
    for (what, trouble) in TROUBLES {
        for (phone, carrier, after_ms) in
            [("desk", LONDON, 100), ("desk", LONDON, 40_000), ("home", HOME, 5_000)]
        {
            let mut play = center();
            trouble(&mut play);
            play.run(after_ms);
            let invite = dial(&mut play, phone, "112", carrier);
            answer(&mut play, phone, &invite);
            play.run(5_000);
            play.world.heal();
            play.run(5_000);
            assert_audio(&play, phone, carrier, invite.msg.sdp().unwrap().socket());
            hang_up(&mut play, phone);
            assert_eq!(
                result(&play, EmergencyKind::Emergency),
                Some(CallResult::Answered),
                "{what}"
            );
            play.end();
        }
    }
}

// Goal: a drained node that is cut off uses its own relay after all, whether its lease still runs or not.
#[test]
fn a_drained_node_makes_the_call() {
    for after_ms in [0, 5_000] {
        let mut play = center();
        play.world.command(Command::SetDuty { node: NodeId(1), duty: DutySpec::Draining }).unwrap();
        play.run(200);
        play.world.isolated.insert(1);
        play.run(after_ms);
        play.world.dial("desk", "112").unwrap();
        assert_eq!(play.take("INVITE").to, at(LONDON));
    }
}

// Goal: whatever the first trunk says, and if it says nothing, the next one gets the call.
#[test]
fn the_next_trunk_is_tried() {
    for statuses in [&[][..], &[503], &[403], &[404], &[486], &[603], &[302], &[407], &[180, 480]] {
        let mut play = center();
        play.world.isolated.insert(1);
        play.run(3_000);
        let first = dial(&mut play, "desk", "112", LONDON);
        for status in statuses {
            play.respond(&first, *status, &[], "");
            play.run(100);
        }
        play.until(if statuses.is_empty() { 2_500 } else { 200 }, "the next trunk", |play| {
            play.has("INVITE")
        });
        play.waiting.retain(|sent| sent.to != at(LONDON));
        let second = play.take("INVITE");
        assert_eq!(second.msg.uri(), format!("sip:112@{SPARE}"), "after {statuses:?}");
        assert!(second.msg.get("From").contains(SHOWN_IN_LONDON));
        answer(&mut play, "desk", &second);
        assert_eq!(report(&play, EmergencyKind::Emergency).trunk, Some(name("spare")));
    }
}

// Goal: a proxy that says only 100 does not keep the call, and the site's trunks stand behind a phone's own.
#[test]
fn a_trunk_that_only_tries_is_left() {
    let mut play = center();
    let first = dial(&mut play, "home", "112", HOME);
    play.respond(&first, 100, &[], "");
    play.run(7_000);
    assert!(!play.has("INVITE"), "a carrier may need some seconds");
    play.until(1_500, "the next trunk", |play| play.has("INVITE"));
    assert_eq!(play.take("INVITE").to, at(LONDON));
}

// Goal: a later test from another phone does not take the rescuers' return call.
#[test]
fn a_real_call_comes_before_a_test() {
    let mut play = center();
    call_for_help(&mut play, "desk", "112", LONDON);
    play.run(2_000);
    call_for_help(&mut play, "lobby", "933", LONDON);
    call_back(&mut play, 1, SHOWN_IN_LONDON, "desk");
    play.end();
}

// Goal: a trunk that fails its health check costs no time.
#[test]
fn a_dead_trunk_is_passed_over() {
    let mut play = center();
    play.dead.insert(at(LONDON));
    play.run(35_000);
    call_for_help(&mut play, "desk", "112", SPARE);
    play.end();
}

// Goal: when all trunks have failed, the caller hears it at once and the report says so.
#[test]
fn every_trunk_fails() {
    let mut play = center();
    let first = dial(&mut play, "desk", "112", LONDON);
    play.respond(&first, 503, &[], "");
    let second = play.take("INVITE");
    play.respond(&second, 503, &[], "");
    play.until(500, "the tone", |play| hears(&play.world, "desk", Tone::Refused));
    play.until(4_000, "the call ends", |play| play.world.see("desk").open() == 0);
    assert!(!play.has("INVITE"));
    assert_eq!(result(&play, EmergencyKind::Emergency), Some(CallResult::Failed));
    play.end();
}

// Goal: a caller who hangs up while it rings cancels the call, and no other trunk is tried.
#[test]
fn the_caller_gives_up() {
    let mut play = center();
    let invite = dial(&mut play, "desk", "112", LONDON);
    play.respond(&invite, 180, &[], "");
    play.run(200);
    assert!(hears(&play.world, "desk", Tone::RingBack));
    play.world.ua("desk").hang_up();
    let cancel = play.take("CANCEL");
    play.respond(&cancel, 200, &[], "");
    play.respond(&invite, 487, &[], "");
    play.run(3_000);
    assert!(!play.has("INVITE"));
    assert_eq!(result(&play, EmergencyKind::Emergency), Some(CallResult::Cancelled));
    play.end();
}

/// The rescuers call a number at a node, and talk with this phone.
pub fn call_back(play: &mut Play, node: u64, number: &str, phone: &str) {
    let from = [("From", "<sip:112@carrier.example>")];
    let mut call = play.call(LONDON, node, number, &from, &sdp(LONDON));
    let told = call.gets(play, 200).sdp().unwrap().socket();
    play.until(1_000, "the phone answers", |play| play.world.see(phone).is_up());
    play.run(200);
    assert_audio(play, phone, LONDON, told);
    call.hang_up(play);
    play.until(500, "the phone is hung up", |play| play.world.see(phone).open() == 0);
}

// Goal: a call to the shown number rings the phone that showed it last, although it is not registered and the node is alone.
#[test]
fn the_return_call_reaches_the_same_phone() {
    for is_isolated in [false, true] {
        let mut play = center();
        play.call(LONDON, 1, SHOWN_IN_LONDON, &[], &sdp(LONDON)).gets(&mut play, 404);
        if is_isolated {
            play.world.isolated.insert(1);
            play.run(3_000);
        }
        call_for_help(&mut play, "desk", "112", LONDON);
        call_for_help(&mut play, "home", "112", HOME);
        call_back(&mut play, 1, SHOWN_IN_LONDON, "desk");
        assert_eq!(result(&play, EmergencyKind::Return), Some(CallResult::Answered));
        call_back(&mut play, 1, SHOWN_AT_HOME, "home");
        call_for_help(&mut play, "lobby", "112", LONDON);
        call_back(&mut play, 1, SHOWN_IN_LONDON, "lobby");
        play.world.heal();
        play.end();
    }
}

// Goal: once the log knows of the call, another node takes the return call for three hours, also if the first node is dead.
#[test]
fn any_node_takes_the_return_call() {
    for minutes_ago in [179, 181] {
        let (mut earlier, mut play) = (center(), center());
        call_for_help(&mut earlier, "desk", "112", LONDON);
        let mut call = report(&earlier, EmergencyKind::Emergency);
        call.began = UtcMillis(call.began.0 - minutes_ago * 60_000);
        play.world.command(OutgoingCommand::NoteEmergency(Box::new(call)).into()).unwrap();
        play.world.crash_node(1, true);
        play.world.configure(Kind::Trunk, "london", r#"{"sites": null}"#);
        play.run(500);
        if minutes_ago < 180 {
            call_back(&mut play, 2, SHOWN_IN_LONDON, "desk");
        } else {
            play.call(LONDON, 2, SHOWN_IN_LONDON, &[], &sdp(LONDON)).gets(&mut play, 404);
        }
        play.end();
    }
}

// Goal: the test number takes the same way and can be called back, and is reported as a test.
#[test]
fn the_test_number() {
    let mut play = center();
    let invite = call_for_help(&mut play, "desk", "933", LONDON);
    assert!(invite.msg.get("From").contains(SHOWN_IN_LONDON));
    assert_eq!(result(&play, EmergencyKind::Test), Some(CallResult::Answered));
    assert_eq!(play.world.checks.calling.emergencies.len(), 1);
    call_back(&mut play, 1, SHOWN_IN_LONDON, "desk");
    play.end();
}

// Goal: a call needs a phone's password, also from a carrier's address. Without a registration, that password opens the
// emergency numbers of the phone's own site and nothing else.
#[test]
fn a_stranger_cannot_call() {
    let mut play = center();
    play.world.configure(Kind::Tenant, "default", r#"{"countries": ["+44"]}"#);
    play.world.add_ua("stranger", "192.0.2.200:5060", 1);
    play.world.add_caller("carol", 1);
    for who in ["stranger", "carol"] {
        // A user who does not exist gets the same answers as one who does.
        for user in ["desk", "nobody"] {
            play.world.ua(who).number = Some(user.into());
            play.world.ua(who).invite("112");
            play.run(200);
            let challenge = play.world.see(who).call().refusal.clone().unwrap();
            assert_eq!(challenge.status(), 401, "{who} as {user}");
            let uri = format!("sip:112@{}", play.world.see(who).proxy);
            let wrong =
                authorization(user, &uri, &challenge).unwrap().replace("0a4f113b", "0a4f113c");
            play.world.ua(who).invite_with("112", &[("Authorization", wrong)], Body::Sdp);
            play.run(200);
            assert_eq!(play.world.see(who).call().status, Some(403), "{who} as {user}");
        }
    }
    for number in ["110", "1120", "112112", "+49112", "+442079460123", NUMBER] {
        play.world.dial("desk", number);
        play.run(200);
        assert_eq!(play.world.see("desk").call().status, Some(403), "{number}");
    }
    assert!(!play.has("INVITE") && play.world.checks.calling.emergencies.is_empty());

    call_for_help(&mut play, "desk", "112", LONDON);
    play.world.ua("stranger").invite(SHOWN_IN_LONDON);
    play.run(200);
    assert_eq!(play.world.see("stranger").call().status, Some(403));
    assert_eq!(play.world.see("desk").open(), 0);
    play.end();
}

// Goal: while a restore or a recovery awaits its confirmation, a phone's password counts for an emergency call alone.
#[test]
fn an_emergency_call_waits_for_no_confirmation() {
    let mut play = center();
    play.world.log.machine.note_restore(true);
    let world = &play.world;
    let has_password = |dialled| {
        let numbers = &world.nodes[&1].settings.numbers;
        let account = PhoneAccount::of(&world.log.machine, numbers, &name("desk"), dialled);
        account.unwrap().credential.is_some()
    };
    assert!(has_password(Some("112")));
    assert!(!has_password(Some("+441632960001")));
    assert!(!has_password(None));
}
