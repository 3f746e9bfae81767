//! Callbacks through configured trunks: failover, digest, PRACK and early media.

use tandem_callcontrol::io::{MediaEvent, SessionSpec, Source};
use tandem_cluster::{
    calls::{
        conversation::{AgentRequest, Target},
        leg::{LegRole, MediaDirection},
    },
    command::Command as ClusterCommand,
};
use tandem_routing::{
    command::Command,
    entity::ContactState,
    name::CallerNumber,
    settings::{Kind, Value},
};

use super::{A, B, CALLER, Call, PASSWORD, Play, Sent, USER, at, is_authorized, list, sdp};
use crate::world::center::NUMBER;

const C: &str = "203.0.113.3:5060";
const CHALLENGE: (&str, &str) =
    ("Proxy-Authenticate", "Digest realm=\"carrier\", nonce=\"n1\", algorithm=SHA-256");

/// The trunk `a` calls out by A and B.
fn center(seed: u64) -> Play {
    let mut play = Play::new(seed);
    let account = [("user", USER.into()), ("domain", "carrier.example".into())];
    play.set(Kind::Trunk, "a", &[("hosts", list(&[A, B])), ("outbound", Value::Flag(true))]);
    play.set(Kind::Trunk, "a", &account);
    play.set_password("a", PASSWORD);
    play
}

/// A caller asks to be called back, and Amy at node 2 takes the callback. Returns our first INVITE.
fn call_back(play: &mut Play) -> Sent {
    play.world.add_caller("carol", 1);
    play.world.name_countries();
    play.world.ua("carol").number = Some(CALLER.into());
    play.world.ua("carol").invite(NUMBER);
    play.until(3_000, "she waits", |play| play.world.see("carol").is_up());
    let contact = play.world.log.machine.queue().contacts().iter().next().unwrap().id;
    play.world.queue(Command::CallBack { contact, to: None }).unwrap();
    play.until(3_000, "she is hung up", |play| play.world.legs() == 0);
    play.world.add_agent("amy", 2);
    play.take("INVITE")
}

fn answer_and_end(mut play: Play, invite: &Sent) {
    play.respond(invite, 200, &[], &sdp(A));
    assert_eq!(play.take("ACK").to, invite.to);
    play.until(2_000, "they talk", |play| play.world.connected() == 1);
    play.world.ua("amy").hang_up();
    let bye = play.take("BYE");
    assert!(bye.msg.cseq().0 > invite.msg.cseq().0);
    play.respond(&bye, 200, &[], "");
    play.end();
}

fn refuse(play: &mut Play, request: &Sent, status: u16, headers: &[(&str, &str)]) {
    play.respond(request, status, headers, "");
    play.take("ACK");
}

fn audio_arrives(play: &mut Play, invite: &Sent) {
    play.world.relay_tells_of(&invite.msg.call_id(), MediaEvent::Flowing { from: None });
    play.run(500);
}

fn session_of<'a>(play: &'a Play, invite: &Sent) -> &'a SessionSpec {
    &play.world.session_of(&invite.msg.call_id()).unwrap().spec
}

/// Sends a reliable 183 of the fork with this tag, and returns its PRACK.
fn reliable_183(play: &mut Play, invite: &Sent, tag: &str, body: &str) -> Sent {
    play.respond_as(invite, tag, 183, &[("Require", "100rel"), ("RSeq", "7")], body);
    play.take("PRACK")
}

// Goal: a call goes on to the next address after silence, and to the next trunk after a 503, in that trunk's number
// format and on its account. An address that answers late is hung up.
#[test]
fn a_call_fails_over() {
    let mut play = center(1);
    let second = [("order", Value::Whole(2)), ("numbers_out", "e164".into())];
    play.set(Kind::Trunk, "b", &[("hosts", list(&[C])), ("outbound", Value::Flag(true))]);
    play.set(Kind::Trunk, "b", &second);
    let first = call_back(&mut play);
    assert_eq!((first.to, first.msg.uri()), (at(A), format!("sip:{CALLER}@carrier.example")));
    assert!(first.msg.get("From").starts_with("<sip:100@carrier.example>"));
    let second = play.take("INVITE");
    assert_eq!(second.to, at(B));
    refuse(&mut play, &second, 503, &[]);
    let third = play.take("INVITE");
    assert_eq!((third.to, third.msg.uri()), (at(C), format!("sip:442079460001@{C}")));
    assert_eq!((play.status("a").calls, play.status("b").calls), (0, 1));
    play.respond(&third, 100, &[], "");
    play.respond(&first, 200, &[], &sdp(A));
    play.take("ACK");
    let bye = play.take("BYE");
    assert_eq!(bye.to, at(A));
    play.respond(&bye, 200, &[], "");
    answer_and_end(play, &third);
}

// Goal: an address that fails its health check gets no call while another one works.
#[test]
fn a_dead_address_is_passed_over() {
    let mut play = center(2);
    play.dead.insert(at(A));
    play.run(35_000);
    let invite = call_back(&mut play);
    assert_eq!(invite.to, at(B));
    answer_and_end(play, &invite);
}

// Goal: a busy number, refused credentials and a full second trunk each end the attempt, without further INVITEs.
#[test]
fn some_failures_are_final() {
    for status in [486, 407, 503] {
        let mut play = center(3);
        let full = [("order", Value::Whole(2)), ("calls_max", Value::Whole(1))];
        play.set(Kind::Trunk, "b", &[("hosts", list(&[C])), ("outbound", Value::Flag(true))]);
        play.set(Kind::Trunk, "b", &full);
        let mut invite = call_back(&mut play);
        let other = [("From", "<sip:+4930123456@x.example>")];
        play.call(C, 1, NUMBER, &other, &sdp(C)).gets(&mut play, 200);
        if status != 486 {
            refuse(&mut play, &invite, status, &[CHALLENGE]);
            invite = play.take("INVITE");
        }
        refuse(&mut play, &invite, status, &[CHALLENGE]);
        play.until(1_000, "she is called again later", |play| {
            let mut contacts = play.world.log.machine.queue().contacts().iter();
            contacts.any(|contact| matches!(contact.state, ContactState::Resting { .. }))
        });
        assert!(!play.has("INVITE"), "{status}");
        assert_eq!((play.status("a").calls, play.status("b").calls), (0, 1));
    }
}

// Goal: the INVITE, a takeover's re-INVITE and the BYE each answer the carrier's challenge.
#[test]
fn challenges_are_answered() {
    let mut play = center(4);
    let again = |play: &mut Play, first: &Sent| {
        play.respond(first, 407, &[CHALLENGE], "");
        let second = play.take(&first.msg.method());
        assert!(is_authorized(&second.msg, "Proxy-Authorization"), "{second:?}");
        assert_eq!((second.to, second.msg.cseq().0), (first.to, first.msg.cseq().0 + 1));
        play.respond(&second, 200, &[], &second.msg.sdp().map(|_| sdp(A)).unwrap_or_default());
    };
    let invite = call_back(&mut play);
    again(&mut play, &invite);
    play.until(2_000, "they talk", |play| play.world.connected() == 1);
    play.world.crash_node(2, true);
    let takeover = play.take("INVITE");
    again(&mut play, &takeover);
    play.run(2_000);
    play.world.ua("amy").hang_up();
    let bye = play.take("BYE");
    again(&mut play, &bye);
    play.world.start_node(2);
    play.end();
}

// Goal: another node cancels the very INVITE that a lost node sent last, after a failover and a challenge. It hangs
// up the call whose tag the response names, and answers one challenge for that.
#[test]
fn any_node_can_cancel() {
    let mut play = center(5);
    let first = call_back(&mut play);
    refuse(&mut play, &first, 503, &[]);
    let second = play.take("INVITE");
    refuse(&mut play, &second, 407, &[CHALLENGE]);
    let invite = play.take("INVITE");
    play.respond(&invite, 100, &[], "");
    play.world.crash_node(2, true);
    let cancel = play.take("CANCEL");
    let names = |sent: &Sent| {
        let same = ["Via", "From", "To", "Call-ID"].map(|name| sent.msg.get(name));
        (sent.to, sent.msg.uri(), sent.msg.cseq().0, same)
    };
    assert_eq!(names(&cancel), names(&invite));
    assert_eq!((invite.to, invite.msg.cseq().0), (at(B), 3));
    // The Via names the dead node, and its `rport` leads to the one that has sent the CANCEL.
    let leg = play.world.log.machine.legs().iter().find(|leg| leg.role == LegRole::Caller);
    let taker = leg.unwrap().owner.node.0;
    let mut headers =
        ["To", "Via", "From", "Call-ID", "CSeq"].map(|name| (name, cancel.msg.get(name)));
    headers[0].1.push_str(";tag=far");
    let ok = crate::world::text::compose("SIP/2.0 200 OK", &headers, "");
    play.world.send_datagram(cancel.to, play.world.nodes[&taker].udp, ok);
    let bye = play.take("BYE");
    assert_eq!((bye.to, bye.msg.tag_of_to()), (at(B), Some("far".into())));
    play.respond(&bye, 407, &[CHALLENGE], "");
    let again = play.take("BYE");
    assert!(is_authorized(&again.msg, "Proxy-Authorization"), "{again:?}");
    assert_eq!(again.msg.cseq().0, bye.msg.cseq().0 + 1);
    play.respond(&again, 407, &[CHALLENGE], "");
    play.run(1_000);
    assert!(!play.has("BYE"));
}

// Goal: each reliable provisional response gets one PRACK, in order. The waiting agent hears the carrier's early media
// and is not heard, until a 200 without SDP connects both.
#[test]
fn early_media_and_prack() {
    let mut play = center(6);
    let invite = call_back(&mut play);
    assert!(invite.msg.get("Supported").contains("100rel"));
    let session = |play: &Play, of_caller: bool| {
        let mut legs = play.world.log.machine.legs().iter();
        let leg = legs.find(|leg| (leg.role == LegRole::Caller) == of_caller).unwrap().id;
        let spec =
            &play.world.relays.iter().find_map(|relay| relay.sessions.get(&leg)).unwrap().spec;
        (matches!(spec.source, Source::Peers(_)), spec.direction)
    };
    assert!(!session(&play, false).0);
    for rseq in ["7", "7", "9", "8"] {
        play.respond(&invite, 183, &[("Require", "100rel"), ("RSeq", rseq)], &sdp(A));
        play.run(100);
    }
    for (rack, cseq) in [("7 1 INVITE", 2), ("8 1 INVITE", 3)] {
        let prack = play.take("PRACK");
        assert_eq!((prack.msg.get("RAck").as_str(), prack.msg.cseq().0), (rack, cseq));
        play.respond(&prack, 200, &[], "");
    }
    assert!(!play.has("PRACK"));
    assert!(!session(&play, false).0, "the agent hears ring-back until the audio comes");
    audio_arrives(&mut play, &invite);
    let both = (true, MediaDirection::SendReceive);
    assert_eq!(
        (session(&play, false), session(&play, true)),
        (both, (true, MediaDirection::ReceiveOnly))
    );
    play.respond(&invite, 200, &[], "");
    play.until(2_000, "they talk", |play| play.world.connected() == 1);
    play.run(200);
    assert_eq!((session(&play, false), session(&play, true)), (both, both));
    play.world.ua("amy").hang_up();
    let bye = play.take("BYE");
    assert_eq!(bye.msg.cseq().0, 4);
    play.respond(&bye, 200, &[], "");
    play.end();
}

/// Returns the caller's call, and our INVITE to the outside number.
fn consult_about_a_withheld_caller(play: &mut Play) -> (Call, Sent) {
    play.set(Kind::Trunk, "in", &[("hosts", list(&[C]))]);
    play.set(Kind::Queue, "sales", &[("outside_numbers", list(&["+49"]))]);
    play.world.add_agent("amy", 2);
    let asserted = format!("<tel:{CALLER}>");
    let headers = [("P-Asserted-Identity", asserted.as_str()), ("Privacy", "id")];
    let mut call = play.call(C, 1, NUMBER, &headers, &sdp(C));
    call.gets(play, 200);
    play.until(5_000, "they talk", |play| play.world.connected() == 1);
    let contact = play.world.log.machine.queue().contacts().iter().next().unwrap().id;
    let number = CallerNumber::new("+4930123456");
    let ask = AgentRequest::Consult(Target::Dialled { text: number.clone(), number });
    play.world.command(ClusterCommand::Converse { contact, ask }).unwrap();
    (call, play.take("INVITE"))
}

// Goal: a trunk in a node's settings gets a withheld caller's identity only with `pass_private`.
#[test]
fn a_trunk_of_the_settings_needs_pass_private() {
    for passes in [false, true] {
        let mut play = Play::new(7);
        play.restart_with(|settings| {
            let trunk = &mut settings.trunks[0];
            trunk.accept_from =
                vec![tandem_routing::trunk::parse_network(&at(A).ip().to_string()).unwrap()];
            trunk.identity = tandem_routing::trunk::Identity::Trusted;
            trunk.pass_private = passes;
        });
        let (address, port) = (at(A).ip().to_string(), at(A).port());
        let trunk = tandem_cluster::calls::leg::Endpoint { address, port };
        play.world.command(ClusterCommand::SetOutboundTrunk { trunk: Some(trunk) }).unwrap();
        let (_, invite) = consult_about_a_withheld_caller(&mut play);
        assert_eq!(format!("{invite:?}").contains(CALLER), passes);
    }
}

// Goal: an agent who consults an outside number hears its early media, and the caller does not. A withheld caller's
// asserted identity goes on only to a trusted trunk that is set to keep it private.
#[test]
fn a_consultation_goes_out() {
    for (identity, passes) in [("trusted", true), ("trusted", false), ("untrusted", true)] {
        let mut play = center(7);
        let privacy = [("identity", identity.into()), ("pass_private", Value::Flag(passes))];
        play.set(Kind::Trunk, "a", &privacy);
        let (call, invite) = consult_about_a_withheld_caller(&mut play);
        assert_eq!(invite.msg.uri(), "sip:+4930123456@carrier.example");
        assert_eq!(invite.msg.get("Privacy"), "id");
        assert_eq!(format!("{invite:?}").contains(CALLER), identity == "trusted" && passes);
        play.respond(&invite, 183, &[], &sdp(A));
        play.run(500);
        audio_arrives(&mut play, &invite);
        let (amys, outside) = (play.world.see("amy").call().call_id.clone(), invite.msg.call_id());
        let spec = |call_id: &str| &play.world.session_of(call_id).unwrap().spec;
        for (one, other) in [(&amys, &outside), (&outside, &amys)] {
            let Source::Peers(peers) = &spec(one).source else { panic!("{:?}", spec(one)) };
            assert_eq!(peers.iter().map(|peer| peer.leg).collect::<Vec<_>>(), [spec(other).leg]);
        }
        assert_eq!(spec(&outside).direction, MediaDirection::ReceiveOnly);
        assert_eq!(spec(&call.id).source, Source::Music);
    }
}

// Goal: a 408 leads to the next address, a 422 to a longer interval, and a 302 to the same number at the same carrier.
#[test]
fn refusals_that_say_what_to_do() {
    let mut play = center(8);
    let first = call_back(&mut play);
    play.respond(&first, 100, &[], "");
    refuse(&mut play, &first, 408, &[]);
    let second = play.take("INVITE");
    refuse(&mut play, &second, 422, &[("Min-SE", "3600")]);
    let third = play.take("INVITE");
    assert_eq!((third.to, third.msg.get("Session-Expires")), (at(B), "3600".into()));
    let routed = format!("sip:{CALLER};npdi@203.0.113.2:5070");
    let contacts = format!("<sip:{CALLER}@{C}>, <sip:{CALLER}@{A}>, <{routed}?X=1>");
    refuse(&mut play, &third, 302, &[("Contact", &contacts)]);
    let fourth = play.take("INVITE");
    assert_eq!((fourth.to, fourth.msg.uri()), (at("203.0.113.2:5070"), routed));
    answer_and_end(play, &fourth);
}

// Goal: a call that fails where it was redirected to goes on at the next address.
#[test]
fn a_redirect_leads_to_a_failure() {
    let mut play = center(13);
    let first = call_back(&mut play);
    refuse(&mut play, &first, 302, &[("Contact", &format!("<sip:{CALLER}@carrier.example:5070>"))]);
    let second = play.take("INVITE");
    refuse(&mut play, &second, 503, &[]);
    let third = play.take("INVITE");
    assert_eq!((second.to, third.to), (at("203.0.113.1:5070"), at(B)));
    answer_and_end(play, &third);
}

// Goal: a redirect to another number, to another host or to itself is not followed, nor a 422 that asks for nothing.
#[test]
fn some_corrections_are_not_made() {
    for (status, header, value) in [
        (302, "Contact", format!("<sip:+449098790000@{A}>")),
        (302, "Contact", format!("<sip:{CALLER}@{C}>")),
        (302, "Contact", format!("<sip:{CALLER}@carrier.example>")),
        (422, "Min-SE", "90".to_owned()),
    ] {
        let mut play = center(9);
        let invite = call_back(&mut play);
        refuse(&mut play, &invite, status, &[(header, &value)]);
        play.run(3_000);
        assert!(!play.has("INVITE") && play.status("a").calls == 0, "{value}");
    }
}

// Goal: a challenged PRACK is sent again with credentials, and the dialog goes on above its CSeq.
#[test]
fn a_prack_is_challenged() {
    let mut play = center(10);
    let invite = call_back(&mut play);
    let first = reliable_183(&mut play, &invite, "far", &sdp(A));
    play.respond(&first, 407, &[CHALLENGE], "");
    let second = play.take("PRACK");
    assert!(is_authorized(&second.msg, "Proxy-Authorization"));
    assert_eq!((second.msg.get("RAck"), second.msg.cseq().0), (first.msg.get("RAck"), 3));
    play.respond(&second, 200, &[], "");
    play.respond(&invite, 200, &[], "");
    play.until(2_000, "they talk", |play| play.world.connected() == 1);
    play.world.ua("amy").hang_up();
    assert_eq!(play.take("BYE").msg.cseq().0, 4);
}

// Goal: audio goes to the fork that answers, at the socket of its own 183 or of its later UPDATE. That holds also if its 200
// repeats the SDP of the 183.
#[test]
fn each_fork_has_its_session() {
    for (update, in_200) in [(None, ""), (Some(C), ""), (Some(C), sdp(A).as_str())] {
        let mut play = center(11);
        let invite = call_back(&mut play);
        reliable_183(&mut play, &invite, "far", &sdp(A));
        if let Some(host) = update {
            let mut early = Call::answered(&invite);
            early.send(&mut play, "UPDATE", &[], &sdp(host).replace("1 1", "1 2"));
            assert!(early.gets(&mut play, 200).sdp().is_some());
            play.run(200);
            assert_eq!(session_of(&play, &invite).direction, MediaDirection::ReceiveOnly);
            early.local = early.local.replace("far", "unknown");
            early.send(&mut play, "UPDATE", &[], "");
            early.gets(&mut play, 481);
        }
        reliable_183(&mut play, &invite, "other", &sdp(B));
        play.respond(&invite, 200, &[], in_200);
        play.until(2_000, "they talk", |play| play.world.connected() == 1);
        let remote = session_of(&play, &invite).remote.clone().unwrap();
        assert_eq!(remote.address, at(update.unwrap_or(A)).ip().to_string());
    }
}

// Goal: From has the account where the carrier wants that, and the number to show is in the header that it reads.
#[test]
fn the_account_and_the_number_are_apart() {
    for (shown_in, from) in
        [("from", "+442079460000"), ("p-preferred-identity", USER), ("p-asserted-identity", USER)]
    {
        let mut play = center(12);
        let shown = [("shown_in", shown_in.into()), ("shown_number", "+442079460000".into())];
        play.set(Kind::Trunk, "a", &shown);
        let invite = call_back(&mut play);
        assert!(invite.msg.get("From").starts_with(&format!("<sip:{from}@carrier.example>")));
        assert!(invite.msg.get(shown_in).starts_with("<sip:+442079460000@carrier.example>"));
        answer_and_end(play, &invite);
    }
}

// Goal: a flow's transfer has one hop less than its caller's INVITE, and says who diverted it (RFC 7332, RFC 5806).
#[test]
fn a_transfer_counts_its_hops() {
    let mut play = center(1);
    play.world.name_countries();
    play.world.put_flow("main", r#"{"name": "out", "transfer": "+4930123456"}"#);
    play.world.configure(Kind::Number, NUMBER, r#"{"flow": "main"}"#);
    play.world.add_caller("carol", 1);
    let further =
        [("Max-Forwards", "7".to_owned()), ("Diversion", "<sip:1@far.example>".to_owned())];
    play.world.ua("carol").invite_with(NUMBER, &further, crate::world::ua::Body::Sdp);
    let invite = play.take("INVITE").msg;
    assert_eq!(invite.all("Max-Forwards").collect::<Vec<_>>(), ["6"]);
    let ours = format!("<sip:{NUMBER}@carrier.example>;reason=unconditional;counter=1");
    assert_eq!(invite.all("Diversion").collect::<Vec<_>>(), [ours.as_str(), "<sip:1@far.example>"]);
}
