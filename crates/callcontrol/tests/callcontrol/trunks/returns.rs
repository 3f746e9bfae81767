//! Callers whom their carrier takes back, by REFER or 302.

use tandem_callcontrol::io::Source;
use tandem_cluster::{
    calls::conversation::{AgentRequest, Refusal, Target},
    command::{Command, Rejection},
};
use tandem_routing::{
    entity::{ContactState, EndReason},
    name::CallerNumber,
    settings::{Kind, Value},
};

use super::{A, Call, PASSWORD, Play, Sent, USER, is_authorized, list, sdp};
use crate::world::{center::NUMBER, log::name, node::REALM};

const OUTSIDE: &str = "+4930123456";
const AT_CARRIER: &str = "<sip:4930123456@carrier.example>";

fn center(seed: u64, returns_by: &str) -> Play {
    let mut play = Play::new(seed);
    let trunk = [
        ("hosts", list(&[A])),
        ("domain", "carrier.example".into()),
        ("user", USER.into()),
        ("outbound", Value::Flag(true)),
        ("numbers_out", "e164".into()),
        ("returns_by", returns_by.into()),
    ];
    play.set(Kind::Trunk, "a", &trunk);
    play.set_password("a", PASSWORD);
    play.set(Kind::Queue, "sales", &[("outside_numbers", list(&["+49"]))]);
    play
}

/// The carrier's caller (node 1) talks with amy (node 2).
fn talking(seed: u64, returns_by: &str) -> (Play, Call) {
    let mut play = center(seed, returns_by);
    play.world.add_agent("amy", 2);
    let mut call = play.call(A, 1, NUMBER, &[], &sdp(A));
    call.gets(&mut play, 200);
    until_talking(&mut play, &call);
    (play, call)
}

/// Amy has pressed her transfer key, and the carrier has our REFER.
fn referred(seed: u64) -> (Play, Call, Sent) {
    let (mut play, call) = talking(seed, "refer");
    play.world.refer("amy", &format!("{OUTSIDE}@{REALM}"));
    let refer = play.take("REFER");
    (play, call, refer)
}

fn source(play: &Play, call: &Call) -> Source {
    play.world.session_of(&call.id).unwrap().spec.source.clone()
}

fn until_talking(play: &mut Play, call: &Call) {
    play.until(70_000, "amy has the caller", |play| {
        play.world.see("amy").is_up() && matches!(source(play, call), Source::Peers(_))
    });
    play.run(500);
    assert_eq!(play.world.connected(), 1);
}

fn ask(play: &mut Play, ask: AgentRequest) -> Result<(), Rejection> {
    let contact = play.world.log.machine.queue().contacts().iter().next().unwrap().id;
    play.world.command(Command::Converse { contact, ask }).map(|_| ())
}

fn transfer_to(number: &str) -> AgentRequest {
    let number = CallerNumber::new(number);
    AgentRequest::Transfer(Target::Dialled { text: number.clone(), number })
}

/// Sends a NOTIFY for this REFER, and expects this response.
fn notify(play: &mut Play, call: &mut Call, refer: &Sent, news: &str, response: u16) {
    let event = format!("refer;id={}", refer.msg.cseq().0);
    let state = if news.starts_with('1') { "active;expires=60" } else { "terminated" };
    let headers = [
        ("Event", event.as_str()),
        ("Subscription-State", state),
        ("Content-Type", "message/sipfrag;version=2.0"),
    ];
    call.send(play, "NOTIFY", &headers, &format!("SIP/2.0 {news}\r\n"));
    assert_eq!(call.gets(play, response).method(), "NOTIFY");
    play.run(200);
}

fn take_bye(play: &mut Play) {
    let bye = play.take("BYE");
    play.respond(&bye, 200, &[], "");
}

fn is_transferred(play: &Play) -> bool {
    play.world.checks.judge.counts().ended.get(&EndReason::Transferred) == Some(&1)
}

fn end_transferred(mut play: Play) {
    play.until(3_000, "no leg is left", |play| play.world.legs() == 0);
    assert!(is_transferred(&play) && !play.has("INVITE") && !play.has("REFER"));
    assert_eq!(play.status("a").calls, 0);
    play.end();
}

// Goal: the REFER has the trunk's number format and answers a challenge. The caller hears music, and nothing can
// interrupt the carrier. After its success the agent's phone is told, and no channel is left.
#[test]
fn the_carrier_takes_the_caller() {
    let (mut play, mut call, first) = referred(1);
    let challenge = "Digest realm=\"carrier\", nonce=\"n1\", algorithm=SHA-256";
    play.respond(&first, 407, &[("Proxy-Authenticate", challenge)], "");
    let refer = play.take("REFER");
    assert!(is_authorized(&refer.msg, "Proxy-Authorization") && refer.msg.contact().is_some());
    assert_eq!(
        (refer.msg.call_id(), refer.msg.get("Refer-To")),
        (call.id.clone(), AT_CARRIER.into())
    );
    assert_eq!(refer.msg.get("Referred-By"), "<sip:100@tandem.example>");
    play.respond(&refer, 202, &[], "");
    notify(&mut play, &mut call, &refer, "100 Trying", 200);
    notify(&mut play, &mut call, &refer, "perhaps", 400);
    play.run(15_000);
    assert_eq!(source(&play, &call), Source::Music);
    let refused = Err(Rejection::Conversation(Refusal::CarrierTransfers));
    assert_eq!(ask(&mut play, AgentRequest::Resume), refused);
    notify(&mut play, &mut call, &refer, "200 OK", 200);
    take_bye(&mut play);
    assert_eq!(play.world.see("amy").call().notified, [100, 200]);
    end_transferred(play);
}

// Goal: a carrier that hangs up after accepting has taken the caller; before that, the caller has hung up.
#[test]
fn the_carrier_hangs_up() {
    for accepts in [true, false] {
        let (mut play, mut call, refer) = referred(2);
        if accepts {
            play.respond(&refer, 202, &[], "");
        }
        call.hang_up(&mut play);
        play.until(3_000, "no leg is left", |play| play.world.legs() == 0);
        assert_eq!(is_transferred(&play), accepts);
        play.end();
    }
}

// Goal: a refused REFER becomes a transfer through Tandem, also when the agent has hung up.
#[test]
fn a_refusal_goes_through_us() {
    for hangs_up in [false, true] {
        let (mut play, mut call, refer) = referred(3);
        if hangs_up {
            play.world.ua("amy").hang_up();
            play.run(500);
        }
        play.respond(&refer, 403, &[], "");
        let invite = play.take("INVITE");
        assert_eq!(invite.msg.get("To"), AT_CARRIER);
        play.respond(&invite, 200, &[], &sdp(A));
        play.run(2_000);
        assert!(is_transferred(&play) && matches!(source(&play, &call), Source::Peers(_)));
        assert_eq!(play.status("a").calls, 2);
        call.hang_up(&mut play);
        take_bye(&mut play);
        play.end();
    }
}

// Goal: without an outbound trunk, a refused REFER leaves the caller with the agent.
#[test]
fn a_refusal_without_a_way_out() {
    let (mut play, mut call, refer) = referred(4);
    play.set(Kind::Trunk, "a", &[("outbound", Value::Flag(false))]);
    play.respond(&refer, 501, &[], "");
    until_talking(&mut play, &call);
    assert_eq!(play.world.see("amy").call().notified, [100, 480]);
    call.hang_up(&mut play);
    play.end();
}

// Goal: after a reported failure, or silence before or after the 202, the caller is with the agent again, whose phone
// rings if it has hung up. Tandem calls nobody.
#[test]
fn failure_and_silence_return_to_the_agent() {
    for (accepts, news) in [(true, Some("486 Busy Here")), (true, None), (false, None)] {
        for hangs_up in [false, true] {
            let (mut play, mut call, refer) = referred(5);
            if accepts {
                play.respond(&refer, 202, &[], "");
            }
            if hangs_up {
                play.world.ua("amy").hang_up();
            }
            play.run(1_000);
            assert_eq!(source(&play, &call), Source::Music);
            if let Some(news) = news {
                notify(&mut play, &mut call, &refer, news, 200);
                assert_eq!(matches!(source(&play, &call), Source::Peers(_)), !hangs_up);
            }
            until_talking(&mut play, &call);
            assert_eq!(play.world.see("amy").calls.len(), 1 + usize::from(hangs_up));
            assert!(!play.has("INVITE") && !play.has("BYE"));
            call.hang_up(&mut play);
            play.end();
        }
    }
}

// Goal: the failure of an attempt that was given up does not end the next one, and a success counts however late it is.
#[test]
fn news_comes_late() {
    let (mut play, mut call, first) = referred(6);
    play.respond(&first, 202, &[], "");
    play.run(1_000);
    until_talking(&mut play, &call);
    ask(&mut play, transfer_to(OUTSIDE)).unwrap();
    let second = play.take("REFER");
    play.respond(&second, 202, &[], "");
    notify(&mut play, &mut call, &first, "408 Timeout", 200);
    assert_eq!(source(&play, &call), Source::Music);
    until_talking(&mut play, &call);
    notify(&mut play, &mut call, &second, "200 OK", 200);
    take_bye(&mut play);
    end_transferred(play);
}

// Goal: the node that takes the caller over repeats the REFER only if the carrier has not accepted it, waits if the
// carrier is busy with the first one, and follows the NOTIFYs.
#[test]
fn a_takeover_in_the_middle() {
    for second_gets in [None, Some(202), Some(491)] {
        let (mut play, mut call, refer) = referred(7);
        if second_gets.is_none() {
            play.respond(&refer, 202, &[], "");
            play.run(500);
        }
        play.world.crash_node(1, true);
        let takeover = play.take("INVITE");
        assert!(!play.has("REFER"));
        play.respond(&takeover, 200, &[], &sdp(A));
        let Call { node, uri, .. } = Call::answered(&takeover);
        (call.node, call.uri) = (node, uri);
        if let Some(status) = second_gets {
            let again = play.take("REFER");
            assert_eq!(again.msg.get("Refer-To"), AT_CARRIER);
            play.respond(&again, status, &[], "");
        }
        play.run(2_000);
        assert_eq!(source(&play, &call), Source::Music);
        notify(&mut play, &mut call, &refer, "200 OK", 200);
        take_bye(&mut play);
        play.world.start_node(1);
        end_transferred(play);
    }
}

// Goal: no REFER goes to a trunk that does not take it, for a consultation, or to a number that the queue forbids. A
// NOTIFY that we did not ask for ends nothing.
#[test]
fn only_what_is_allowed_is_referred() {
    let number = CallerNumber::new(OUTSIDE);
    let consult = AgentRequest::Consult(Target::Dialled { text: number.clone(), number });
    for (returns_by, asked) in
        [("never", transfer_to(OUTSIDE)), ("redirect", transfer_to(OUTSIDE)), ("both", consult)]
    {
        let (mut play, mut call) = talking(8, returns_by);
        let forbidden = Rejection::Conversation(Refusal::NumberIsNotAllowed(name("sales")));
        assert_eq!(ask(&mut play, transfer_to("+19005550100")), Err(forbidden));
        ask(&mut play, asked).unwrap();
        let invite = play.take("INVITE");
        notify(&mut play, &mut call, &invite, "200 OK", 481);
        assert!(!play.has("REFER") && play.world.connected() == 1);
    }
}

fn waiting(seed: u64, returns_by: &str, answer: &str) -> (Play, Call) {
    let mut play = center(seed, returns_by);
    play.set(Kind::Number, NUMBER, &[("answer", answer.into())]);
    let mut call = play.call(A, 1, NUMBER, &[], &sdp(A));
    call.gets(&mut play, if answer == "by-agent" { 183 } else { 200 });
    (play, call)
}

// Goal: a caller who waits unanswered gets a 302, if the queue allows the number.
#[test]
fn an_unanswered_caller_is_redirected() {
    let (mut play, mut call) = waiting(9, "redirect", "by-agent");
    let forbidden = Rejection::Conversation(Refusal::NumberIsNotAllowed(name("sales")));
    assert_eq!(ask(&mut play, transfer_to("+19005550100")), Err(forbidden));
    ask(&mut play, transfer_to(OUTSIDE)).unwrap();
    let moved = call.gets(&mut play, 302);
    assert_eq!(moved.get("Contact"), AT_CARRIER);
    assert_eq!(moved.get("Diversion"), "<sip:100@tandem.example>;reason=deflection");
    end_transferred(play);
}

// Goal: an answered caller, a trunk that takes no 302 and a number of the center are refused, and the caller waits on.
#[test]
fn some_callers_cannot_be_redirected() {
    for (returns_by, answer, to) in
        [("both", "at-once", OUTSIDE), ("refer", "by-agent", OUTSIDE), ("both", "by-agent", NUMBER)]
    {
        let (mut play, _) = waiting(10, returns_by, answer);
        let refused = Err(Rejection::Conversation(Refusal::NoRedirect));
        assert_eq!(ask(&mut play, transfer_to(to)), refused);
        let contact = play.world.log.machine.queue().contacts().iter().next().unwrap();
        assert_eq!(contact.state, ContactState::Queued);
    }
}

// Goal: a caller whose node dies before it sends the 302 is not counted as transferred, and keeps their place.
#[test]
fn a_redirect_dies_with_its_node() {
    let (mut play, _) = waiting(11, "redirect", "by-agent");
    ask(&mut play, transfer_to(OUTSIDE)).unwrap();
    play.world.crash_node(1, true);
    play.until(5_000, "the leg is lost", |play| play.world.legs() == 0);
    assert_eq!(play.world.checks.judge.counts().ended.get(&EndReason::LegLost), Some(&1));
    assert!(!play.has("SIP/2.0 302") && !play.has("INVITE"));
    assert_eq!(play.world.log.machine.conversations().len(), 0);
}

// Goal: a NOTIFY without a body is accepted. If it is the last one, the caller is with the agent again at once.
#[test]
fn reports_end_without_a_result() {
    let (mut play, mut call, refer) = referred(20);
    play.respond(&refer, 202, &[], "");
    for (state, talks) in [("pending;expires=60", false), ("Terminated ;reason=noresource", true)] {
        call.send(&mut play, "NOTIFY", &[("Event", "refer"), ("Subscription-State", state)], "");
        call.gets(&mut play, 200);
        play.run(500);
        assert_eq!(matches!(source(&play, &call), Source::Peers(_)), talks);
    }
}
