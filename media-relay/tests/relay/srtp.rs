//! Encrypted legs on real relays. The phones' side is libsrtp.

use std::{net::SocketAddr, ops::Range, time::Duration};

use tandem_proto::relay::v1::{
    PutOutcome, RelayCounters, RelayEvent, Session, Srtp, SrtpKey, SrtpSuite, StreamOrigin,
    relay_event::Event, session::Source,
};
use tandem_rtp::{
    continuity::TimeCheck,
    limits::{MKI_LEN_MAX, TAKEOVER_JUMP},
    packet::RtpPacket,
    rtcp::Compound,
};
use tokio::time::{Instant, sleep, timeout};
use tonic::Streaming;

use crate::support::{
    libsrtp::{Libsrtp, SUITES},
    phone::{Phone, Recording, audio},
    relays::{Lab, Node, RelayProcess, local_peer, music, remote_peer},
    until,
};

const SUITE: SrtpSuite = SrtpSuite::AesCm128HmacSha180;
const WRAP: u32 = 1 << 16;
/// An empty receiver report and a goodbye of the phone's source.
const REPORT: [u8; 16] = [0x80, 201, 0, 1, 0, 0, 0, 7, 0x81, 203, 0, 1, 0, 0, 0, 7];

/// RTCP shares the port, so that the phone hears it.
fn clear(node: &mut Node, ordinal: u64, phone: &Phone, source: Source) -> Session {
    Session { rtcp_mux: true, ..node.session(ordinal, phone, source) }
}

fn with(keys: &Srtp, session: Session) -> Session {
    Session { srtp: Some(keys.clone()), ..session }
}

/// The phone's packets with these numbers, of which the low 16 bits are the sequence number.
fn sealed(library: &mut Libsrtp, numbers: Range<u32>) -> Vec<Vec<u8>> {
    numbers.map(|number| library.seal(&audio(7, number))).collect()
}

async fn say(phone: &Phone, to: SocketAddr, packets: &[Vec<u8>]) {
    for packet in packets {
        phone.send(to, packet);
        sleep(Duration::from_millis(20)).await;
    }
}

async fn counters(node: &mut Node) -> RelayCounters {
    node.describe().await.counters.expect("counted")
}

/// Waits until the relay has sent `count` more packets.
async fn let_it_send(node: &mut Node, count: u64) {
    let before = counters(node).await.sent;
    until("the relay sends", async || counters(node).await.sent >= before + count).await;
}

/// A stream that the relay has drawn, as its owner keeps it.
struct Drawn {
    origin: StreamOrigin,
    began: Instant,
}

impl Drawn {
    async fn next(events: &mut Streaming<RelayEvent>) -> Self {
        loop {
            let event = timeout(Duration::from_secs(30), events.message()).await.expect("in time");
            let event = event.expect("a stream").and_then(|event| event.event);
            if let Event::Restarted(stream) = event.expect("an event") {
                let origin = StreamOrigin {
                    ssrc: stream.ssrc,
                    first_sequence: stream.first_sequence,
                    first_timestamp: stream.first_timestamp,
                    cname: "relay@test".to_owned(),
                    ..StreamOrigin::default()
                };
                return Self { origin, began: Instant::now() };
            }
        }
    }

    /// Asks for new streams until some takeovers would leave one just before its wrap, and returns their count.
    async fn near_a_wrap(node: &mut Node, session: &mut Session) -> (Self, u32) {
        let mut events = node.events().await.expect("a stream");
        loop {
            session.origin.get_or_insert_default().ssrc += 1;
            node.put_done(session.clone()).await;
            let drawn = Self::next(&mut events).await;
            let left = WRAP - drawn.origin.first_sequence;
            if (50..120).contains(&(left % TAKEOVER_JUMP as u32)) {
                return (drawn, left / TAKEOVER_JUMP as u32);
            }
        }
    }

    /// The description that asks the node's relay to go on with this stream.
    async fn continued(&self, node: &mut Node, takeovers: u32, mut session: Session) -> Session {
        session.srtp.get_or_insert_default().continues_in = node.describe().await.incarnation;
        let elapsed_ms = self.began.elapsed().as_millis() as u64;
        Session {
            origin: Some(StreamOrigin { elapsed_ms, takeovers, ..self.origin.clone() }),
            ..session
        }
    }

    /// The sequence numbers that a phone heard of it.
    fn sequences(&self, heard: &Recording) -> Vec<u16> {
        let headers = heard.rtp().map(|packet| RtpPacket::parse(packet).expect("RTP").header);
        headers
            .filter(|header| header.ssrc.0 == self.origin.ssrc)
            .map(|header| header.sequence)
            .collect()
    }
}

// Goal: each suite agrees with libsrtp in both directions, for RTP across a wrap and for RTCP, also with an MKI.
#[tokio::test(flavor = "multi_thread")]
async fn each_suite_agrees_with_libsrtp() {
    let agrees = async |suite: SrtpSuite, mki: &[u8]| {
        let lab = Lab::new();
        let relay = lab.start("a");
        let mut node = lab.node(relay.control_address()).await;
        let (phone, other, mut library) = (Phone::new(), Phone::new(), Libsrtp::start(suite, mki));
        let mut spoken = sealed(&mut library, WRAP - 5..WRAP + 5);
        spoken.push(library.seal(&REPORT));
        let mut session = with(&library.keys, clear(&mut node, 1, &phone, music()));
        let (drawn, near) = Drawn::near_a_wrap(&mut node, &mut session).await;
        // libsrtp must hear the stream before its wrap, also on a slow machine.
        node.remove(1).await;
        let early = drawn.continued(&mut node, near - 1, session.clone()).await;
        node.put_done(early.clone()).await;
        let_it_send(&mut node, 2).await;
        let to = node.put_done(Session { source: Some(local_peer(2)), ..early }).await;
        let peer = clear(&mut node, 2, &other, local_peer(1));
        node.put_done(peer).await;
        say(&phone, to, &spoken).await;
        until("all is taken", async || counters(&mut node).await.received == 11).await;
        node.remove(2).await;
        node.remove(1).await;
        let session = drawn.continued(&mut node, near, session).await;
        node.put_done(session).await;
        let_it_send(&mut node, 120).await;
        node.remove(1).await;

        assert!(other.hang_up().numbers().contains(&WRAP), "{suite:?}");
        let heard = library.open_all(&phone.hang_up());
        assert!(heard.rtcp().count() >= 3, "{suite:?}");
        assert!(heard.rtcp().all(|report| Compound::parse(report).is_ok()), "{suite:?}");
        assert!(drawn.sequences(&heard).last().is_some_and(|last| *last < 5_000), "{suite:?}");
    };
    let (agrees, runtime) = (&agrees, &tokio::runtime::Handle::current());
    let mkis = [&[][..], &[0, 0, 0, 1]].into_iter().cycle();
    std::thread::scope(|scope| {
        for ((suite, ..), mki) in SUITES.into_iter().zip(mkis) {
            scope.spawn(move || runtime.block_on(agrees(suite, mki)));
        }
    });
}

// Goal: two encrypted legs with different suites hear each other over a link, and nothing of it is readable.
#[tokio::test(flavor = "multi_thread")]
async fn encrypted_legs_are_bridged() {
    let lab = Lab::new();
    let relays = [lab.start("a"), lab.start("b")];
    let mut legs = Vec::new();
    for (own, other, suite) in [(0, 1, SUITE), (1, 0, SrtpSuite::AeadAes256Gcm)] {
        let mut node = lab.node(relays[own].control_address()).await;
        let (phone, library) = (Phone::new(), Libsrtp::start(suite, &[]));
        let peer = remote_peer(other as u64, ["a", "b"][other], relays[other].link_address());
        let session = with(&library.keys, clear(&mut node, own as u64, &phone, peer));
        legs.push((node.put_done(session).await, phone, library));
    }
    until("the link is up", async || {
        relays.iter().all(|relay| relay.vitals().links.status().iter().any(|link| link.up))
    })
    .await;
    for (to, phone, library) in &mut legs {
        say(phone, *to, &sealed(library, 0..20)).await;
    }
    for (_, phone, mut library) in legs {
        let heard = phone.hang_up();
        assert!(heard.packets.iter().all(|packet| !packet.windows(8).any(|run| run == [0x20; 8])));
        assert!(library.open_all(&heard).numbers().len() >= 10);
    }
}

// Goal: replayed, altered and clear packets are counted, and reach nobody.
#[tokio::test(flavor = "multi_thread")]
async fn bad_packets_are_counted() {
    let lab = Lab::new();
    let relay = lab.start("a");
    let mut node = lab.node(relay.control_address()).await;
    let (phone, other, mut library) = (Phone::new(), Phone::new(), Libsrtp::start(SUITE, &[]));
    let [good, mut altered] = [1, 2].map(|number| library.seal(&audio(7, number)));
    altered[100] ^= 1;
    let report = library.seal(&REPORT);
    let first = with(&library.keys, clear(&mut node, 1, &phone, local_peer(2)));
    let second = clear(&mut node, 2, &other, local_peer(1));
    let (to, _) = (node.put_done(first).await, node.put_done(second).await);
    say(&phone, to, &[good.clone(), good, altered, audio(7, 3), report.clone(), report]).await;
    until("all is counted", async || {
        let counted = counters(&mut node).await;
        (counted.received, counted.dropped_replayed, counted.dropped_unauthentic) == (2, 2, 2)
    })
    .await;
    assert_eq!(other.hang_up().numbers(), [1]);
}

// Goal: a new owner gets the keys and leaves the stream alone; the old owner gets none; nobody ends the encryption.
#[tokio::test(flavor = "multi_thread")]
async fn keys_go_to_a_higher_epoch() {
    let lab = Lab::new();
    let relay = lab.start("a");
    let mut node = lab.node(relay.control_address()).await;
    let (phone, mut library) = (Phone::new(), Libsrtp::start(SUITE, &[1]));
    let session = clear(&mut node, 1, &phone, music());
    let result = node.put(with(&library.keys, session.clone())).await;
    assert!(result.is_encrypted && result.srtp.is_none());
    let_it_send(&mut node, 5).await;

    let at_epoch = |leg_epoch| Session { leg_epoch, ..session.clone() };
    let refused = node.put(at_epoch(3)).await;
    assert_eq!((refused.outcome(), refused.is_encrypted), (PutOutcome::Invalid, true));
    let result = node.put(with(&Srtp::default(), at_epoch(2))).await;
    assert!(result.is_encrypted && result.srtp.as_ref() == Some(&library.keys));
    let shown = format!("{result:?}");
    assert!(shown.contains("sending: Some(SrtpKey { suite: 1, .. })"), "{shown}");
    let fenced = node.put(with(&Srtp::default(), at_epoch(1))).await;
    assert_eq!((fenced.outcome(), fenced.srtp), (PutOutcome::RefusedEpoch, None));

    let good = library.keys.sending.clone().expect("a key");
    for (field, bad) in [
        ("suite", SrtpKey { suite: 99, ..good.clone() }),
        ("key", SrtpKey { key: good.key.slice(1..), ..good.clone() }),
        ("mki", SrtpKey { mki: vec![1].into(), ..good.clone() }),
        ("mki", SrtpKey { mki: vec![1; MKI_LEN_MAX + 1].into(), ..good }),
    ] {
        let result =
            node.put(with(&Srtp { sending: Some(bad), ..Srtp::default() }, at_epoch(2))).await;
        assert!(
            result.outcome() == PutOutcome::Invalid && result.detail.contains(field),
            "{result:?}"
        );
    }
    let_it_send(&mut node, 5).await;
    assert_eq!(library.open_all(&phone.hang_up()).judge(TimeCheck::On), Ok(1));
}

// Goal: a relay that is killed just before both directions wrap goes on with both, and only once for one count.
#[tokio::test(flavor = "multi_thread")]
async fn a_restart_in_place_crosses_a_wrap() {
    let lab = Lab::new();
    let settings = lab.settings("a");
    let mut relay = RelayProcess::start(&lab, &settings).await;
    let mut node = lab.node(relay.file.control).await;
    let (phone, mut library) = (Phone::new(), Libsrtp::start(SUITE, &[]));
    let spoken = sealed(&mut library, WRAP - 5..WRAP + 5);
    let mut session = with(&library.keys, clear(&mut node, 1, &phone, music()));
    let (drawn, near) = Drawn::near_a_wrap(&mut node, &mut session).await;

    // The first restart leaves the stream before its wrap, and the second jumps over it.
    for (takeovers, spoken) in [near - 1, near + 1].into_iter().zip(spoken.chunks(5)) {
        relay.kill();
        relay = RelayProcess::start(&lab, &settings).await;
        node = lab.node(relay.file.control).await;
        session = drawn.continued(&mut node, takeovers, session).await;
        let to = node.put_done(session.clone()).await;
        say(&phone, to, spoken).await;
        until("all is taken", async || counters(&mut node).await.received == 5).await;
        let_it_send(&mut node, 3).await;
    }
    // The same description for a session that was removed, and then a higher count for another process.
    let mut late = drawn.continued(&mut node, near + 2, session.clone()).await;
    late.srtp.get_or_insert_default().continues_in = "0".repeat(16);
    for session in [session, late] {
        node.remove(1).await;
        let mut events = node.events().await.expect("a stream");
        node.put_done(session).await;
        assert_ne!(Drawn::next(&mut events).await.origin.ssrc, drawn.origin.ssrc);
    }
    let sequences = drawn.sequences(&library.open_all(&phone.hang_up()));
    assert!(sequences.iter().any(|sequence| *sequence > 64_000));
    assert!(sequences.last().is_some_and(|last| *last < 5_000));
}
