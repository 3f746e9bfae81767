//! What rescuers get from an emergency call, what they can do with it, and how it outlasts its node.

use tandem_callcontrol::io::Note;
use tandem_cluster::outgoing::{
    CallResult,
    emergency::{EmergencyKind, Progress},
};
use tandem_routing::settings::Kind;

use crate::{
    emergency::{
        LONDON, SHOWN_IN_LONDON, SPARE, answer, assert_audio, call_back, call_for_help, center,
        dial, hang_up, result,
    },
    trunks::{Call, Play, Sent, at, sdp},
    world::{center::NUMBER, ua::Reaction},
};

const DESK: &str = "192.0.2.91:5062";

fn listed(play: &Play) -> Vec<Progress> {
    play.world.log.machine.emergency_calls().iter().map(|row| row.progress).collect()
}

fn with_amy(node: u64) -> Play {
    let mut play = center();
    play.world.add_agent("amy", node);
    play.world.equip("amy", "11");
    play.world.ua("amy").plan.invited = Reaction::Answers(100, 400);
    play
}

/// Amy talks with the rescuers, and the log knows it.
fn talking() -> (Play, Sent) {
    let mut play = with_amy(1);
    let invite = dial(&mut play, "amy", "112", LONDON);
    answer(&mut play, "amy", &invite);
    play.run(500);
    assert_eq!(listed(&play), [Progress::Answered]);
    (play, invite)
}

// Goal: the numbers of the site's country work in their usual spellings, and a service's URN reaches that service.
#[test]
fn numbers_follow_the_site() {
    let mut play = center();
    play.world.configure(
        Kind::Site,
        "lon",
        r#"{"dial_region": "CH", "emergency_services": {"fire": "118"}}"#,
    );
    play.run(200);
    for (uri, number) in [
        ("sip:144@tandem.example", "144"),
        ("sip:0144@tandem.example", "144"),
        ("tel:+41117", "117"),
        ("sip:999@tandem.example", "112"),
        ("urn:service:sos.fire", "118"),
        ("urn:service:sos.animal-control", "112"),
    ] {
        assert_eq!(play.dial_uri(("desk", at(DESK)), 1, uri).status(), 200, "{uri}");
        let invite = play.take("INVITE");
        assert_eq!(invite.msg.uri(), format!("sip:{number}@{LONDON}"), "{uri}");
        play.respond(&invite, 180, &[], "");
    }
}

// Goal: the location goes to each trunk. A carrier that refuses it is called without.
#[test]
fn the_location_is_passed_on() {
    let mut play = center();
    let place = "Content-Type: application/pidf+xml\r\nContent-ID: <p@desk>\r\n\r\n<presence/>\r\n";
    let offer = format!("--c\r\nContent-Type: application/sdp\r\n\r\n{}\r\n--c--", sdp(DESK));
    let body = format!(
        "--b\r\nContent-Type: multipart/alternative;boundary=c\r\n\r\n{offer}\r\n--b\r\n{place}--b--\r\n"
    );
    let headers = [("Geolocation", "<cid:p@desk>"), ("Content-Type", "multipart/mixed;boundary=b")];
    assert_eq!(
        play.dial_with(("desk", at(DESK)), 1, "urn:service:sos", (&headers, &body)).status(),
        200
    );
    for carrier in [LONDON, SPARE] {
        let invite = play.take("INVITE");
        assert_eq!(
            (invite.to, invite.msg.get("Geolocation").as_str()),
            (at(carrier), "<cid:p@desk>")
        );
        assert!(
            invite.msg.body.contains(place) && invite.msg.body.matches("m=audio").count() == 1,
            "{invite:?}"
        );
        play.respond(&invite, 415, &[], "");
    }
    let plain = play.take("INVITE");
    assert_eq!(
        (plain.msg.get("Content-Type"), plain.msg.get("Geolocation")),
        ("application/sdp".into(), String::new())
    );
}

// Goal: keys that an ordinary call would be refused for are taken.
#[test]
fn no_offer_of_keys_is_refused() {
    for rest in ["", " UNENCRYPTED_SRTCP"] {
        let mut play = center();
        let key = format!("a=crypto:1 AES_CM_128_HMAC_SHA1_80 inline:{}{rest}\r\n", "A".repeat(40));
        let body = sdp(DESK).replace("RTP/AVP", "RTP/SAVP") + &key;
        let ok = play.dial_with(("desk", at(DESK)), 1, "urn:service:sos", (&[], &body));
        assert_eq!(ok.status(), 200);
        assert!(
            ok.body.contains("RTP/SAVP")
                && ok.body.contains("UNENCRYPTED_SRTCP") != rest.is_empty(),
            "{ok:?}"
        );
    }
}

// Goal: the phone cannot put the rescuers on hold, and its agent gets no caller until the call is over.
#[test]
fn the_call_keeps_its_agent() {
    let (mut play, invite) = talking();
    let call = play.world.see("amy").calls.len() - 1;
    play.world.ua("amy").reinvite(call, "sendonly");
    play.world.add_caller("carol", 1);
    play.world.ua("carol").invite(NUMBER);
    play.run(3_000);
    assert_eq!(play.world.see("amy").calls[call].finals.last(), Some(&("INVITE".to_owned(), 488)));
    assert_eq!(play.world.see("amy").open(), 1);
    assert_audio(&play, "amy", LONDON, invite.msg.sdp().unwrap().socket());
    hang_up(&mut play, "amy");
    play.until(3_000, "she gets the caller", |play| play.world.connected() == 1);
}

// Goal: the rescuers transfer the call. The caller stays with them if that fails, and is never without somebody.
#[test]
fn the_rescuers_transfer() {
    let (mut play, invite) = talking();
    let mut first = Call::answered(&invite);
    for status in [486, 200] {
        first.send(
            &mut play,
            "REFER",
            &[(
                "Refer-To",
                "<sip:bridge@psap.example;method=INVITE?Replaces=7%3Bto-tag%3Da%3Bfrom-tag%3Db>",
            )],
            "",
        );
        play.take("SIP/2.0 202");
        let trying = play.take("NOTIFY");
        play.respond(&trying, 200, &[], "");
        let second = play.take("INVITE");
        assert_eq!((second.to, second.msg.uri().as_str()), (at(LONDON), "sip:bridge@psap.example"));
        assert_eq!(second.msg.get("Replaces"), "7;to-tag=a;from-tag=b");
        assert_audio(&play, "amy", LONDON, invite.msg.sdp().unwrap().socket());
        if status == 200 {
            answer(&mut play, "amy", &second);
        } else {
            play.respond(&second, status, &[], "");
            let spare = play.take("INVITE");
            play.respond(&spare, status, &[], "");
        }
        let outcome = play.take("NOTIFY");
        assert_eq!(outcome.msg.body.starts_with("SIP/2.0 200"), status == 200, "{outcome:?}");
        play.respond(&outcome, 200, &[], "");
        play.waiting.retain(|sent| sent.msg.method() != "ACK");
    }
    let bye = play.take("BYE");
    assert_eq!(bye.msg.call_id(), invite.msg.call_id());
    play.respond(&bye, 200, &[], "");
    hang_up(&mut play, "amy");
    play.end();
}

// Goal: rescuers who transfer and hang up are called again if the second ones refuse.
#[test]
fn a_failed_transfer_calls_again() {
    let (mut play, invite) = talking();
    let mut first = Call::answered(&invite);
    first.send(&mut play, "REFER", &[("Refer-To", "<sip:bridge@psap.example>")], "");
    let second = play.take("INVITE");
    play.respond(&second, 180, &[], "");
    first.send(&mut play, "BYE", &[], "");
    play.run(200);
    play.respond(&second, 486, &[], "");
    let spare = play.take("INVITE");
    play.respond(&spare, 486, &[], "");
    assert!(play.take("INVITE").msg.uri().starts_with("sip:112@"));
    assert!(play.world.see("amy").is_up());
}

// Goal: a caller hears what rescuers play in their own queue, and no music of ours.
#[test]
fn the_rescuers_announcement_is_heard() {
    let mut play = with_amy(1);
    let invite = dial(&mut play, "amy", "112", LONDON);
    play.respond(
        &invite,
        200,
        &[],
        &(sdp(LONDON).replace("a=sendrecv\r\n", "") + "a=sendonly\r\n"),
    );
    play.run(500);
    let source = &crate::calling_out::session(&play.world, "amy").unwrap().spec.source;
    assert!(format!("{source:?}").starts_with("Peers"), "{source:?}");
}

// Goal: rescuers reach the phone by the Contact of its call, too.
#[test]
fn the_return_call_comes_to_the_contact() {
    let mut play = center();
    let contact = call_for_help(&mut play, "desk", "112", LONDON).msg.get("Contact");
    call_back(&mut play, 1, contact.split([':', '@']).nth(1).unwrap(), "desk");
}

// Goal: another node goes on with the call, with or without the relay, and so does the same node after a restart.
#[test]
fn the_call_is_taken_over() {
    for (loses_relay, restarts) in [(false, false), (true, false), (false, true)] {
        let (mut play, _) = talking();
        if loses_relay {
            play.world.kill_relay(1);
        }
        play.world.crash_node(1, true);
        if restarts {
            play.world.start_node(1);
        }
        let again = play.take("INVITE");
        assert!(again.msg.tag_of_to().is_some(), "it is the same dialog");
        answer(&mut play, "amy", &again);
        assert_eq!(listed(&play), [Progress::Answered]);
        hang_up(&mut play, "amy");
        play.run(500);
        assert!(matches!(
            listed(&play)[..],
            [Progress::Ended { result: CallResult::Answered, .. }]
        ));
        assert!(play.world.log.machine.running_emergencies().is_empty());
    }
}

// Goal: the offer of the next node repeats the video that the phone has offered in vain (RFC 3264 section 8).
#[test]
fn a_takeover_repeats_the_phones_streams() {
    let mut play = with_amy(1);
    play.world.ua("amy").offers_video = true;
    let invite = dial(&mut play, "amy", "112", LONDON);
    answer(&mut play, "amy", &invite);
    play.run(500);
    let first = play.world.see("amy").call().peer_sdp.clone().unwrap();
    play.world.kill_relay(1);
    play.world.crash_node(1, true);
    let again = play.take("INVITE");
    answer(&mut play, "amy", &again);
    let offer = play.world.see("amy").call().peer_sdp.as_ref().unwrap();
    assert!(offer.version > first.version);
    assert_eq!((first.streams, offer.streams), (2, 2));
}

// Goal: a node that is only cut off keeps its call, and so does one whose phone nobody else reaches.
#[test]
fn a_call_that_works_is_left_alone() {
    for is_cut_off in [true, false] {
        let (mut play, invite) = talking();
        if is_cut_off {
            play.world.isolated.insert(1);
        } else {
            play.world.ua("amy").behind = Some(play.world.nodes[&1].udp);
            play.world.crash_node(1, true);
        }
        play.run(20_000);
        let takeovers = [2, 3]
            .map(|node| play.world.noted(node, |note| matches!(note, Note::TakeoverBegan { .. })));
        assert_eq!((takeovers, play.has("INVITE")), ([0, 0], false));
        assert_audio(&play, "amy", LONDON, invite.msg.sdp().unwrap().socket());
    }
}

// Goal: a call whose node dies while it rings is made again.
#[test]
fn a_ringing_call_is_made_again() {
    let mut play = with_amy(1);
    // Of the nodes that are left, only Frankfurt's can call the rescuers.
    play.world.configure(Kind::Trunk, "london", r#"{"sites": ["lon", "fra"]}"#);
    let first = dial(&mut play, "amy", "112", LONDON);
    play.respond(&first, 180, &[], "");
    play.run(500);
    play.world.crash_node(1, true);
    let second = play.take("INVITE");
    assert_eq!((second.msg.uri(), second.msg.tag_of_to()), (first.msg.uri(), None));
    answer(&mut play, "amy", &second);
}

// Goal: the return call finds a phone that has moved to another node and port, behind a NAT that admits only that node.
#[test]
fn the_return_call_follows_the_phone() {
    let mut play = with_amy(1);
    call_for_help(&mut play, "amy", "112", LONDON);
    play.world.unbind_phone("amy");
    play.world.ua("amy").addr.set_port(5070);
    play.world.bind_phone("amy", 2);
    play.world.ua("amy").behind = Some(play.world.nodes[&2].udp);
    play.run(200);
    call_back(&mut play, 1, SHOWN_IN_LONDON, "amy");
    play.run(500);
    assert_eq!(result(&play, EmergencyKind::Return), Some(CallResult::Answered));
    assert!(play.world.log.machine.running_emergencies().is_empty());
}

// Goal: the phone learns that the rescuers call back, and gets an offer with keys if it refuses the one without.
#[test]
fn the_return_call_suits_the_phone() {
    let mut play = center();
    assert_eq!(play.dial_uri(("desk", at(DESK)), 1, "urn:service:sos").status(), 200);
    let first = play.take("INVITE");
    play.respond(&first, 180, &[], "");
    play.call(LONDON, 1, SHOWN_IN_LONDON, &[("Priority", "psap-callback")], &sdp(LONDON))
        .gets(&mut play, 200);
    let plain = play.take("INVITE");
    assert_eq!((plain.to, plain.msg.get("Priority").as_str()), (at(DESK), "psap-callback"));
    play.respond(&plain, 488, &[], "");
    let keyed = play.take("INVITE");
    assert!(
        keyed.msg.body.contains("RTP/SAVP") && keyed.msg.body.contains("a=crypto"),
        "{keyed:?}"
    );
}

// Goal: an agent fetches help for a caller past every rule, and keeps the rescuers when the caller's line drops.
#[test]
fn an_agent_fetches_help() {
    for drops_while_it_rings in [false, true] {
        let mut play = with_amy(1);
        play.world.configure(Kind::Tenant, "default", r#"{"outside_calls_max": 0}"#);
        play.world.add_caller("carol", 1);
        play.world.ua("carol").invite(NUMBER);
        play.until(5_000, "they talk", |play| play.world.connected() == 1);
        play.run(300);
        assert!(play.world.press_keys("amy", "*2112#"));
        let refused = play.take("INVITE");
        play.respond(&refused, 403, &[], "");
        let invite = play.take("INVITE");
        assert_eq!(
            (invite.msg.uri(), invite.msg.get("Priority")),
            (format!("sip:112@{SPARE}"), "emergency".into())
        );
        assert!(invite.msg.get("From").contains(SHOWN_IN_LONDON));
        play.waiting.clear();
        play.respond(&invite, 180, &[], "");
        if drops_while_it_rings {
            play.world.ua("carol").hang_up();
            play.run(1_000);
        }
        answer(&mut play, "amy", &invite);
        if !drops_while_it_rings {
            play.world.ua("carol").hang_up();
        }
        play.run(1_000);
        assert_audio(&play, "amy", SPARE, invite.msg.sdp().unwrap().socket());
        hang_up(&mut play, "amy");
        play.run(500);
        assert_eq!(result(&play, EmergencyKind::Emergency), Some(CallResult::Answered));
    }
}
