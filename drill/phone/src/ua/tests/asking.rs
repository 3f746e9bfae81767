//! Transfers, keys by INFO, and calls that a phone places.

use super::*;
use crate::report::Subscription;
use crate::sip::Credentials;
use crate::ua::Referral;

type Answer = oneshot::Receiver<Result<(), PhoneError>>;

fn refer(bench: &mut Bench, leg: LegId, referral: &Referral) -> (Message, Answer) {
    let (asker, answer) = oneshot::channel();
    bench.core.refer(leg, referral, asker).expect("a call that stands");
    bench.core.flush();
    (bench.sent_one().message, answer)
}

/// Sends a NOTIFY; returns the phone's status code.
fn notify(bench: &mut Bench, far: &mut Far, event: &str, state: &str, body: &str) -> Option<u16> {
    let notify = far.request(Method::Notify).with("Event", event).with("Subscription-State", state);
    bench.receive(NODE_A, &notify.with_body("message/sipfrag;version=2.0", body.to_owned()));
    bench.sent_one().message.code()
}

// Goal: a blind transfer names a user at the peer; NOTIFYs count from the REFER to the end of the
// subscription, also before the 202, and only when they are well formed and meant for it.
#[test]
fn a_blind_transfer() {
    let (mut bench, mut far, leg) = established();
    let (trying, ok) = ("SIP/2.0 100 Trying\r\n", "SIP/2.0 200 OK\r\n");
    assert_eq!(notify(&mut bench, &mut far, "refer", "active", trying), Some(481));
    let (request, mut answer) = refer(&mut bench, leg, &Referral::User("bob".into()));
    assert_eq!(request.header("Refer-To"), Some("<sip:bob@127.0.0.11:5060>"));
    for (event, state, body, code) in [
        ("refer", "active;expires=60", trying, 200),
        ("dialog", "active", trying, 489),
        ("refer;id=9", "active", trying, 481),
        ("refer", "active", "Trying", 400),
        ("refer;id=1", "terminated;reason=noresource", ok, 200),
        ("refer", "terminated", ok, 481),
    ] {
        assert_eq!(notify(&mut bench, &mut far, event, state, body), Some(code), "{event} {state}");
    }
    bench.receive(NODE_A, &far.response(&request, 202, None));
    assert!(matches!(answer.try_recv(), Ok(Ok(()))));
    let notices = bench.core.snapshot(leg).expect("the call stays").transfer_notices;
    let notices: Vec<_> = notices.iter().map(|it| (it.code, it.subscription)).collect();
    assert_eq!(notices, [(100, Subscription::Active), (200, Subscription::Terminated)]);
}

// Goal: a phone's second call answers a challenge as its registration does, and a REFER on the first
// call names the second with the tags as the other side sees them.
#[test]
fn a_transfer_that_replaces_a_second_call() {
    let mut bench = Bench::new();
    let config = PhoneConfig {
        credentials: Some(Credentials::new("1001", "secret")),
        domain: Some("tandem".into()),
        ..PhoneConfig::new("agent", "1001", address(OWN))
    };
    let phone = bench.phone(config);
    let mut dial = |number: &str| {
        let nodes = Some(vec![Server::udp(address(NODE_A))]);
        let leg =
            bench.core.dial(phone, CallPlan { nodes, ..CallPlan::to(number) }).expect("a call");
        bench.core.flush();
        let first = bench.sent_one().message;
        let far = Far::called(&first);
        let challenge = "Digest realm=\"tandem\", nonce=\"n\", qop=\"auth\"";
        bench.receive(NODE_A, &far.response(&first, 401, None).with("WWW-Authenticate", challenge));
        let sent = bench.sent();
        assert_eq!(heads(&sent), ["ACK", "INVITE"]);
        let invite = &sent[1].message;
        assert!(invite.header("From").is_some_and(|from| from.starts_with("<sip:1001@tandem>")));
        assert!(invite.header("Authorization").is_some_and(|it| it.contains("username=\"1001\"")));
        bench.receive(NODE_A, &far.response(invite, 200, Some(sdp(1, 6_000, ""))));
        assert_eq!(heads(&bench.sent()), ["ACK"]);
        (leg, far)
    };
    let ((first, far), (second, other)) = (dial("8000"), dial("1002"));
    assert_eq!(bench.core.phones[&phone].legs, [first, second]);
    let (request, mut answer) = refer(&mut bench, first, &Referral::Replacing(second));
    let (call_id, own) = (other.call_id, other.phone_tag.expect("a tag"));
    let wanted =
        format!("<sip:node@{NODE_A}?Replaces={call_id}%3Bto-tag%3Dfar%3Bfrom-tag%3D{own}>");
    assert_eq!(request.header("Refer-To"), Some(wanted.as_str()));
    bench.receive(NODE_A, &far.response(&request, 603, None));
    assert!(matches!(answer.try_recv(), Ok(Err(PhoneError::Refused { code: 603 }))));
    assert_eq!(bench.state(first), CallState::Established);
}

// Goal: a key goes as one INFO; the next must wait for its response, and silence ends the wait.
#[test]
fn a_key_by_info() {
    let (mut bench, _, leg) = established();
    assert!(bench.core.send_info_digit(leg, 'x', oneshot::channel().0).is_err());
    let (asker, mut answer) = oneshot::channel();
    bench.core.send_info_digit(leg, '#', asker).expect("a call that stands");
    bench.core.flush();
    let info = bench.sent_one().message;
    assert_eq!(info.header("Content-Type"), Some("application/dtmf-relay"));
    assert_eq!(&info.body[..], b"Signal=#\r\nDuration=100\r\n");
    assert!(bench.core.send_info_digit(leg, '1', oneshot::channel().0).is_err());
    bench.run_ms(32_000);
    assert!(matches!(answer.try_recv(), Ok(Err(PhoneError::Refused { code: 0 }))));
}
