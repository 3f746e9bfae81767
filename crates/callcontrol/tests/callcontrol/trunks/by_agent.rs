//! Callers who wait in early media, and reliable provisional responses to them.

use tandem_callcontrol::io::Source;
use tandem_routing::{command::Command, entity::EndReason, settings::Kind};

use super::{A, Call, Play, list, sdp};
use crate::world::{center::NUMBER, text::Msg};

const RELIABLE: [(&str, &str); 1] = [("Require", "100rel")];

fn center(seed: u64) -> Play {
    let mut play = Play::new(seed);
    play.set(Kind::Trunk, "a", &[("hosts", list(&[A]))]);
    play.set(Kind::Number, NUMBER, &[("answer", "by-agent".into())]);
    play
}

fn prack(play: &mut Play, call: &mut Call, progress: &Msg, body: &str) -> Msg {
    call.send(play, "PRACK", &[("RAck", &format!("{} 1 INVITE", progress.get("RSeq")))], body);
    let ok = call.gets(play, 200);
    assert_eq!(ok.method(), "PRACK");
    ok
}

fn source(play: &Play, call: &Call) -> Source {
    play.world.session_of(&call.id).unwrap().spec.source.clone()
}

fn ended(play: &Play, reason: EndReason) -> bool {
    play.world.checks.judge.counts().ended.get(&reason) == Some(&1)
}

// Goal: a number that is answered at once accepts `Require: 100rel`, and a PRACK for nothing gets 481.
#[test]
fn required_reliability_is_accepted() {
    let mut play = center(1);
    play.set(Kind::Number, NUMBER, &[("answer", "at-once".into())]);
    let mut call = play.call(A, 1, NUMBER, &RELIABLE, &sdp(A));
    assert!(call.gets(&mut play, 200).get("Allow").contains("PRACK"));
    call.send(&mut play, "PRACK", &[("RAck", "1 1 INVITE")], "");
    call.gets(&mut play, 481);
    call.hang_up(&mut play);
    play.end();
}

// Goal: the caller hears music and gets a 183 at least once a minute. The 200 comes with the agent and repeats the SDP,
// and from then on the call survives its node.
#[test]
fn the_agent_answers() {
    let mut play = center(2);
    let mut call = play.call(A, 1, NUMBER, &[], &sdp(A));
    let progress = call.gets(&mut play, 183);
    assert_eq!(progress.header("RSeq"), None);
    for _ in 0..4 {
        play.waiting.clear();
        play.run(60_000);
        assert!(play.has("SIP/2.0 183") && !play.has("SIP/2.0 200"));
        assert_eq!(source(&play, &call), Source::Music);
    }
    play.world.add_agent("amy", 2);
    assert_eq!(call.gets(&mut play, 200).body, progress.body);
    play.run(500);
    assert!(matches!(source(&play, &call), Source::Peers(_)));
    play.world.crash_node(1, true);
    let takeover = play.take("INVITE");
    play.respond(&takeover, 200, &[], &sdp(A));
    play.run(2_000);
    assert_eq!(play.world.connected(), 1);
}

// Goal: a reliable 183 is repeated until its PRACK, and the 200 waits for that. Without an offer in the INVITE, the 183
// makes it and the PRACK answers.
#[test]
fn the_answer_waits_for_the_prack() {
    for (offer, answer) in [(sdp(A), String::new()), (String::new(), sdp(A))] {
        let mut play = center(3);
        play.world.add_agent("amy", 2);
        let mut call = play.call(A, 1, NUMBER, &RELIABLE, &offer);
        let progress = call.gets(&mut play, 183);
        assert!(progress.get("Require") == "100rel" && progress.sdp().is_some());
        play.until(5_000, "amy answers", |play| play.world.connected() == 1);
        play.run(500);
        assert!(!play.has("SIP/2.0 200"));
        assert_eq!(call.gets(&mut play, 183), progress);
        prack(&mut play, &mut call, &progress, &answer);
        assert_eq!(call.gets(&mut play, 200).body.is_empty(), offer.is_empty());
        play.run(500);
        assert_eq!(
            play.world.session_of(&call.id).unwrap().spec.remote.as_ref().unwrap().port,
            4000
        );
        call.hang_up(&mut play);
        play.end();
    }
}

// Goal: an UPDATE moves the early media, later 183s count on, and a carrier that stops acknowledging them is refused.
#[test]
fn an_early_session_changes() {
    let mut play = center(4);
    let mut call = play.call(A, 1, NUMBER, &[("Supported", "100rel")], &sdp(A));
    let first = call.gets(&mut play, 183);
    prack(&mut play, &mut call, &first, "");
    call.send(&mut play, "UPDATE", &[], &sdp(A).replace("4000", "4002").replace("- 1 1", "- 1 2"));
    assert!(call.gets(&mut play, 200).sdp().is_some());
    let second = call.gets(&mut play, 183);
    assert_eq!(play.world.session_of(&call.id).unwrap().spec.remote.as_ref().unwrap().port, 4002);
    let rseq = |msg: &Msg| msg.get("RSeq").parse::<u32>().unwrap();
    assert_eq!((rseq(&second), second.body.as_str()), (rseq(&first) + 1, ""));
    play.run(10_000);
    call.gets(&mut play, 504);
    play.end();
}

// Goal: CANCEL and an early BYE count as an abandon, and a caller whom the queue ends gets 480.
#[test]
fn the_wait_ends_unanswered() {
    for (method, status, reason) in [
        (Some("CANCEL"), 487, EndReason::Abandoned),
        (Some("BYE"), 487, EndReason::Abandoned),
        (None, 480, EndReason::Operator),
    ] {
        let mut play = center(5);
        let mut call = play.call(A, 1, NUMBER, &[], &sdp(A));
        call.gets(&mut play, 183);
        let contact = play.world.log.machine.queue().contacts().iter().next().unwrap().id;
        match method {
            Some(method) => call.send(&mut play, method, &[], ""),
            None => drop(play.world.queue(Command::End { contact, reason }).unwrap()),
        }
        call.gets(&mut play, status);
        play.until(1_000, "it is counted", |play| ended(play, reason));
        play.end();
    }
}

// Goal: the leg dies with its node, and the caller has their old place when they call again. A node that was only cut
// off answers 503, so that the carrier tries another one.
#[test]
fn the_place_outlives_the_node() {
    for is_cut_off in [false, true] {
        let mut play = center(6);
        let mut call = play.call(A, 1, NUMBER, &[], &sdp(A));
        call.gets(&mut play, 183);
        let arrival =
            |play: &Play| play.world.log.machine.queue().contacts().iter().next().unwrap().arrival;
        let before = arrival(&play);
        play.run(10_000);
        if is_cut_off {
            play.world.freeze_node(1, 5_000);
            call.gets(&mut play, 503);
        } else {
            play.world.crash_node(1, true);
        }
        play.until(3_000, "the leg is lost", |play| ended(play, EndReason::LegLost));
        assert!(!play.has("INVITE") && !play.has("BYE"));
        let mut call = play.call(A, 2, NUMBER, &[], &sdp(A));
        call.gets(&mut play, 183);
        assert_eq!(arrival(&play), before);
    }
}

// Goal: a network that blocks early audio unless it is announced is told of ours, and no other network is.
#[test]
fn early_media_is_announced() {
    let mut play = center(20);
    for (asked, said) in [(&[("p-early-media", "supported")][..], "sendrecv"), (&[], "")] {
        let progress = play.call(A, 1, NUMBER, asked, &sdp(A)).gets(&mut play, 183);
        assert_eq!(progress.get("P-Early-Media"), said);
    }
}
