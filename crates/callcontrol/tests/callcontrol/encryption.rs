//! SIP over TLS and SRTP: who gets which keys, and what becomes of them when nodes and relays are lost.

use tandem_routing::settings::Kind;

use crate::world::{
    World,
    center::NUMBER,
    checks::assert_talks,
    net::Net,
    srtp::Encrypted,
    ua::{Body, State},
};

const SECURE: Option<&str> = Some("RTP/SAVP");

/// Carol is on node 1's trunk, and Amy's phone at node 2. Both speak TLS.
fn world(policy: &str) -> World {
    let mut world = World::center(1, Net::clean());
    world.add_agent("amy", 2);
    world.unbind_phone("amy");
    world.add_caller("carol", 1);
    (world.ua("amy").tls, world.ua("carol").tls) = (SECURE, SECURE);
    world.bind_phone("amy", 2);
    world.set(Kind::Agent, "amy", "encryption", policy.into());
    world.run(100);
    world
}

fn talking(policy: &str) -> World {
    let mut world = world(policy);
    world.ua("carol").invite(NUMBER);
    settle(&mut world);
    world
}

fn settle(world: &mut World) {
    world.run(8_000);
    assert_eq!(world.connected(), 1, "{}", world.describe());
    assert_talks(world);
}

fn session(world: &World, who: &str) -> Option<Encrypted> {
    let leg = world.leg_of_call(who, world.see(who).calls.len() - 1).unwrap();
    let relay = world.relays.iter().find(|relay| relay.record.id == leg.media().unwrap().relay);
    relay.unwrap().sessions[&leg.id].encrypted.clone()
}

// Goal: each policy gives a phone the offer that the manual describes, and the log knows which legs are encrypted.
#[test]
fn policies_shape_the_offer() {
    for (policy, profile, is_encrypted) in
        [("always", "RTP/SAVP", true), ("if-offered", "RTP/AVP", true), ("never", "RTP/AVP", false)]
    {
        let world = talking(policy);
        assert_eq!(world.see("amy").call().peer_sdp.as_ref().unwrap().profile, profile);
        let logged = world.leg_of_call("amy", 0).unwrap().dialog().unwrap().protection;
        assert_eq!(
            (session(&world, "amy").is_some(), logged.encrypts_audio()),
            (is_encrypted, is_encrypted),
            "{policy}"
        );
        assert!(session(&world, "carol").is_some());
    }
}

// Goal: a caller who believes that their call travels encrypted is refused if it has not.
#[test]
fn a_sips_uri_needs_tls() {
    let mut world = World::center(1, Net::clean());
    world.add_caller("carol", 1);
    let contact = ("Contact", "<sip:carol@192.0.2.9>".to_owned());
    world.ua("carol").outside("INVITE", &format!("sips:{NUMBER}@tandem.example"), &[contact]);
    world.run(500);
    assert_eq!(world.see("carol").outside.last().unwrap().1.status(), 403);
    assert_eq!(world.legs(), 0);
}

// Goal: a phone that refuses keys under the plain profile gets the secure one, and then none with keys. With `always` it
// gets no offer in clear.
#[test]
fn a_phone_that_refuses_gets_another_offer() {
    for (policy, taken, offers, talks) in [
        ("if-offered", ("RTP/SAVP", true), 2, true),
        ("if-offered", ("RTP/AVP", false), 3, true),
        ("if-offered", ("RTP/SAVPF", true), 3, false),
        ("always", ("RTP/AVP", false), 1, false),
    ] {
        let mut world = world(policy);
        world.ua("amy").takes_only = Some(taken);
        world.ua("carol").invite(NUMBER);
        world.run(1_000);
        assert_eq!(world.see("amy").calls.len(), offers, "{policy}, {taken:?}");
        if talks {
            settle(&mut world);
            assert_eq!(session(&world, "amy").is_some(), taken.1);
        }
    }
}

// Goal: an agent's phone that is reached in clear gets no key, although their other phone does. With `always` it does not
// ring.
#[test]
fn no_key_travels_in_clear() {
    for (policy, calls) in [("if-offered", 1), ("always", 0)] {
        let mut world = world(policy);
        world.add_phone("amy", "desk", 2);
        world.ua("desk").plan.invited = crate::world::ua::Reaction::Rings(10);
        world.run(100);
        world.bind_phone("amy", 2);
        world.ua("carol").invite(NUMBER);
        settle(&mut world);
        assert_eq!(world.see("desk").calls.len(), calls);
        assert!(session(&world, "amy").is_some());
    }
}

// Goal: keys that are offered without TLS are not used, and an offer that insists on them is refused.
#[test]
fn keys_need_tls() {
    let mut world = World::center(1, Net::clean());
    world.add_caller("carol", 1);
    for (profile, status) in [("RTP/SAVP", 488), ("RTP/AVP", 200)] {
        let offer = format!(
            "v=0\r\no=- 1 1 IN IP4 192.0.2.1\r\ns=-\r\nc=IN IP4 192.0.2.1\r\nt=0 0\r\nm=audio 4000 {profile} 0\r\n\
             a=crypto:1 AES_CM_128_HMAC_SHA1_80 inline:{}\r\n",
            "A".repeat(40)
        );
        world.ua("carol").invite_with(NUMBER, &[], Body::Other(offer));
        world.run(500);
        assert_eq!(world.see("carol").call().status, Some(status));
    }
    assert!(session(&world, "carol").is_none());
}

// Goal: a hold keeps keys and stream, the peer may change its key, and it cannot go on in clear.
#[test]
fn offers_within_a_call() {
    let mut world = talking("always");
    let before = session(&world, "carol").unwrap();
    for direction in ["sendonly", "sendrecv"] {
        world.ua("carol").calls[0].my_sdp.key = Some(format!("{direction:A<40}"));
        world.ua("carol").reinvite(0, direction);
        world.run(500);
    }
    settle(&mut world);
    let after = session(&world, "carol").unwrap();
    assert_eq!((&after.keys.sending, after.stream), (&before.keys.sending, before.stream));
    assert_ne!(after.keys.receiving, before.keys.receiving);

    let mut clear = world.see("carol").call().my_sdp.clone();
    (clear.key, clear.profile, clear.version) = (None, "RTP/AVP".into(), 99);
    world.ua("carol").request(0, "INVITE", &[], &clear.compose());
    settle(&mut world);
    assert_eq!(world.see("carol").call().finals.last(), Some(&("INVITE".into(), 488)));
}

// Goal: a request in clear does not reach a call over TLS, even if it names the dialog.
#[test]
fn requests_in_clear_are_refused() {
    let mut world = talking("always");
    let carol = world.ua("carol");
    carol.request(0, "BYE", &[], "");
    let (to, bye) = carol.out.pop().unwrap();
    carol.alive = false;
    world.by_hand = Some(Vec::new());
    world.send_datagram("198.51.100.99:5060".parse().unwrap(), to, bye);
    world.run(200);
    assert!(world.by_hand.as_ref().unwrap()[0].1.starts_with(b"SIP/2.0 403"));
    assert_eq!((world.connected(), world.see("amy").call().state), (1, State::Up));
}

// Goal: a new owner gets the keys from the living relay, and nothing changes for the audio. A relay that restarts goes on
// with key and stream. On another relay both are new.
#[test]
fn keys_after_losses() {
    let mut world = talking("always");
    let first = session(&world, "carol").unwrap();
    world.crash_relay(1, 200);
    settle(&mut world);
    let restarted = session(&world, "carol").unwrap();
    assert_eq!((&restarted.keys, restarted.stream), (&first.keys, (first.stream.0, 1)));

    world.crash_node(1, true);
    settle(&mut world);
    let adopted = session(&world, "carol").unwrap();
    assert_eq!((&adopted.keys, adopted.stream), (&first.keys, restarted.stream));

    world.kill_relay(1);
    settle(&mut world);
    assert_ne!(session(&world, "carol").unwrap().keys.sending, first.keys.sending);
}

// Goal: when node and relay are lost together, or the relay is stopped, the call goes on under a new key.
#[test]
fn new_keys_at_another_relay() {
    for is_sudden in [true, false] {
        let mut world = talking("always");
        let first = session(&world, "carol").unwrap();
        if is_sudden {
            world.kill_relay(1);
            world.cut_power(1);
        } else {
            world.stop_relay(1, 60_000);
        }
        settle(&mut world);
        assert_ne!(session(&world, "carol").unwrap().keys.sending, first.keys.sending);
    }
}
