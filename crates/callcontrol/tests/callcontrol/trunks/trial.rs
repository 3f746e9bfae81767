//! `tandem trunk test` at one node.

use tandem_callcontrol::io::{Check, Finding, TrunkTest, Verdict};
use tandem_routing::settings::{Kind, Value};

use super::{A, B, CALLER, PASSWORD, Play, USER, at, is_authorized, list, sdp};
use crate::world::log::name;

fn begin(hosts: &[&str], password: &str, number: Option<&str>) -> Play {
    let mut play = Play::new(1);
    play.dead.insert(at(B));
    play.set(
        Kind::Trunk,
        "a",
        &[("hosts", list(hosts)), ("user", USER.into()), ("outbound", Value::Flag(true))],
    );
    play.set_password("a", password);
    play.set(Kind::Trunk, "a", &[("register", Value::Flag(true))]);
    let (number, shown) = (number.map(str::to_owned), Some("+442079460000".to_owned()));
    play.world.test_trunk(1, TrunkTest { trunk: name("a"), number, shown });
    play
}

fn findings(play: &mut Play) -> Vec<Finding> {
    play.until(20_000, "the test is over", |play| play.world.findings.is_some());
    play.world.findings.take().unwrap()
}

// Goal: a name that is not found, a silent address and a wrong password are each named, with what to change.
#[test]
fn faults_are_named() {
    let mut play = begin(&[A, B, "typo.example"], "wrong", None);
    let found = findings(&mut play);
    let expected = [
        (Check::Dns, Verdict::Failed, "typo.example cannot be looked up"),
        (Check::Reach, Verdict::Passed, A),
        (Check::Reach, Verdict::Failed, "firewall"),
        (Check::Registration, Verdict::Failed, "tandem trunk password a"),
    ];
    assert_eq!(found.len(), expected.len(), "{found:#?}");
    for (finding, (check, verdict, words)) in found.iter().zip(expected) {
        assert!(
            (finding.check, finding.verdict) == (check, verdict) && finding.text.contains(words),
            "{finding:?}"
        );
    }
    play.end();
}

// Goal: the call answers a challenge, and leaves nothing ringing or connected, whatever becomes of it.
#[test]
fn a_call_is_tried() {
    for (status, then, verdict, words) in [
        (180, "CANCEL", Verdict::Passed, "it rang"),
        (200, "BYE", Verdict::Passed, "hung up"),
        (100, "CANCEL", Verdict::Failed, "nothing rings"),
        (403, "ACK", Verdict::Failed, "It says: 399 gw \"CLI\""),
        (484, "ACK", Verdict::Failed, "--numbers-out"),
    ] {
        let mut play = begin(&[A], PASSWORD, Some(CALLER));
        let first = play.take("INVITE");
        let challenge = "Digest realm=\"carrier\", nonce=\"n1\", algorithm=SHA-256";
        play.respond(&first, 407, &[("Proxy-Authenticate", challenge)], "");
        play.take("ACK");
        let invite = play.take("INVITE");
        assert!(
            is_authorized(&invite.msg, "Proxy-Authorization") && invite.msg.uri().contains(CALLER)
        );
        assert!(invite.msg.get("From").contains("+442079460000"));
        play.respond(&invite, status, &[("Warning", "399 gw \"CLI\"")], &sdp(A));
        let request = play.take(then);
        if then == "CANCEL" {
            play.respond(&request, 200, &[], "");
            // The answer crosses the CANCEL.
            play.respond(&invite, 200, &[], &sdp(A));
            play.take("BYE");
        }
        let call = findings(&mut play).pop().unwrap();
        assert!(
            (call.check, call.verdict) == (Check::Call, verdict) && call.text.contains(words),
            "{call:?}"
        );
        play.end();
    }
}
