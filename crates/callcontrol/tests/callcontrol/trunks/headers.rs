//! What an agent's phone displays, and the headers that pass between legs.

use tandem_routing::settings::Kind;

use super::{A, CALLER, Call, Play, Sent, list, sdp};
use crate::world::center::NUMBER;

const UUID: &str = "ab30317f1a784dc48ff824d0d3715d86";
const NIL: &str = "00000000000000000000000000000000";
const ASSERTED: (&str, &str) =
    ("P-Asserted-Identity", "\"Carol\" <sip:+442079460001@carrier.example>");
const HISTORY: (&str, &str) = ("History-Info", "<sip:+4420794600@carrier.example>;index=1");
const DIVERSION: (&str, &str) = ("Diversion", "<sip:+4420794600@carrier.example>;reason=no-answer");
const DATA: (&str, &str) = ("User-to-User", "56a390f3d2b7;encoding=hex");

fn center(seed: u64) -> Play {
    let mut play = Play::new(seed);
    play.set(Kind::Trunk, "a", &[("hosts", list(&[A]))]);
    play
}

/// The INVITE that an agent at another node gets for a call with these headers.
fn rings(play: &mut Play, headers: &[(&str, &str)]) -> (Call, Sent) {
    play.add_played_agent("amy", 2);
    let call = play.call(A, 1, NUMBER, headers, &sdp(A));
    (call, play.take("INVITE"))
}

// Goal: the phone displays caller, queue and wait, and gets the queue's Alert-Info. Another node's CANCEL still names
// the same transaction.
#[test]
fn the_phone_displays_the_call() {
    let mut play = center(1);
    play.set(Kind::Queue, "sales", &[("alert_info", "<urn:alert:priority:high>".into())]);
    play.call(A, 1, NUMBER, &[], &sdp(A)).gets(&mut play, 200);
    play.run(125_200);
    play.add_played_agent("amy", 2);
    let invite = play.take("INVITE");
    let from = invite.msg.get("From");
    assert!(from.starts_with(&format!("\"{CALLER} (sales, 2:05)\" <sip:{CALLER}@")), "{from}");
    assert_eq!(invite.msg.get("Alert-Info"), "<urn:alert:priority:high>");
    play.respond(&invite, 180, &[], "");
    play.world.crash_node(2, true);
    let cancel = play.take("CANCEL").msg;
    assert_eq!(cancel.get("Via"), invite.msg.get("Via"));
    assert!(from.ends_with(&cancel.get("From")), "{cancel:?}");
}

// Goal: headers pass from the caller's INVITE to the agent's, from the agent's answer to our 200, and from either BYE to
// the other. The phone's own assertion does not.
#[test]
fn headers_pass_both_ways() {
    for caller_hangs_up in [false, true] {
        let mut play = center(2);
        play.set(Kind::Number, NUMBER, &[("answer", "by-agent".into())]);
        let session = format!("{UUID};remote={NIL}");
        let same = [HISTORY, DIVERSION, DATA, ("Session-ID", &session)];
        let (mut call, invite) = rings(&mut play, &[&same[..], &[ASSERTED]].concat());
        for (name, value) in same {
            assert_eq!(invite.msg.get(name), value);
        }
        let asserted = format!("\"{CALLER} (sales, 0:00)\" <sip:{CALLER}@carrier.example>");
        assert_eq!(invite.msg.get(ASSERTED.0), asserted);
        assert_eq!(call.gets(&mut play, 183).get("Session-ID"), format!("{NIL};remote={UUID}"));

        let theirs = format!("47755a9de7794ba387653f2099600ef2;remote={UUID}");
        let back = [HISTORY, ("User-to-User", "01;encoding=hex"), ("Session-ID", &theirs)];
        play.respond(
            &invite,
            200,
            &[&back[..], &[ASSERTED]].concat(),
            &sdp(&invite.to.to_string()),
        );
        let ok = call.gets(&mut play, 200);
        for (name, value) in back {
            assert_eq!(ok.all(name).collect::<Vec<_>>(), [value]);
        }
        assert_eq!(ok.header(ASSERTED.0), None);

        play.run(500);
        let mut leaving = if caller_hangs_up { call } else { Call::answered(&invite) };
        leaving.send(&mut play, "BYE", &[("User-to-User", "02;encoding=hex"), DIVERSION], "");
        let bye = play.take("BYE");
        assert_eq!(
            (bye.msg.get(DATA.0).as_str(), bye.msg.header(DIVERSION.0)),
            ("02;encoding=hex", None)
        );
        play.respond(&bye, 200, &[], "");
        play.end();
    }
}

// Goal: a phone gets no number for which privacy was asked, however that was said.
#[test]
fn withheld_numbers_stay_withheld() {
    let anonymous = ("From", "<sip:anonymous@anonymous.invalid>");
    let private_diversion = ("Diversion", "<sip:+4420794600@carrier.example>;privacy=\"full\"");
    let private_entry =
        ("History-Info", "<sip:+4420794600@carrier.example?Privacy=history>;index=1");
    let (caller, diverter) = ("442079460001", "4420794600@");
    for (headers, hidden) in [
        (vec![ASSERTED, ("Privacy", "id")], caller),
        (vec![ASSERTED, ("Privacy", "critical; User")], caller),
        (vec![ASSERTED, anonymous], caller),
        (vec![HISTORY, DIVERSION, ("Privacy", "history")], diverter),
        (vec![private_diversion, private_entry], diverter),
        (vec![private_diversion, HISTORY], diverter),
    ] {
        let (_, invite) = rings(&mut center(3), &headers);
        assert!(!format!("{:?}", invite.msg).contains(hidden), "{headers:?}: {invite:?}");
        assert_eq!(invite.msg.get("From").starts_with("\"Anonymous (sales"), hidden == caller);
    }
}

// Goal: an untrusted trunk asserts nothing, and a header that is too long is left out whole while the others pass.
#[test]
fn not_everything_passes() {
    let mut play = center(4);
    play.set(Kind::Trunk, "a", &[("identity", "untrusted".into())]);
    let headers = [&[ASSERTED, DATA, DIVERSION][..], &[HISTORY; 30]].concat();
    let (_, invite) = rings(&mut play, &headers);
    let has =
        [ASSERTED, HISTORY, DATA, DIVERSION].map(|(name, _)| invite.msg.header(name).is_some());
    assert_eq!(has, [false, false, true, true]);
}

// Goal: an INVITE by UDP is never split into fragments, and keeps the more important headers.
#[test]
fn an_invite_fits_into_a_datagram() {
    let mut play = center(5);
    let headers = [&[DATA, DIVERSION][..], &[HISTORY; 10]].concat();
    let (_, invite) = rings(&mut play, &headers);
    let has = [HISTORY, DATA, DIVERSION].map(|(name, _)| invite.msg.header(name).is_some());
    assert_eq!(has, [false, true, true]);
}

// Goal: the phone displays the digits that the caller typed. A colleague's phone learns of the caller once it has them.
#[test]
fn the_display_follows_the_call() {
    let mut play = center(1);
    play.world.put_flow("main", r#"{"name": "account", "collect": ["enter-number"]}"#);
    play.world.configure(Kind::Number, NUMBER, r#"{"flow": "main"}"#);
    play.world.add_agent("amy", 2);
    play.world.add_caller("carol", 1);
    play.world.ua("carol").number = Some(CALLER.into());
    play.world.ua("carol").invite(NUMBER);
    play.run(1_000);
    play.world.type_keys("carol", "4711#", 150);
    play.until(10_000, "they talk", |play| play.world.connected() == 1);
    play.add_played_agent("bob", 3);
    play.world.equip("bob", "12");
    play.world.press_keys("amy", "*212#");
    let invite = play.take("INVITE");
    let from = invite.msg.get("From");
    assert!(from.starts_with("\"amy (sales, 0:") && from.contains(", 4711)"), "{from}");
    play.respond(&invite, 200, &[], &sdp(A));
    play.run(1_000);
    assert!(!play.has("INVITE"));
    play.world.ua("amy").hang_up();
    let again = play.take("INVITE");
    let asserted = again.msg.get("P-Asserted-Identity");
    assert!(
        asserted.starts_with(&format!("\"{CALLER} (sales, ")) && asserted.contains(", 4711)"),
        "{asserted}"
    );
    play.respond(&again, 200, &[], &sdp(A));
    play.run(5_000);
    assert!(!play.has("INVITE"));
}
