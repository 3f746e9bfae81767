//! Key presses between a relay and the owners of its legs.

use tandem_proto::relay::v1::{RelayEvent, Session, SignalledKey, relay_event::Event};
use tandem_rtp::packet::RtpPacket;
use tokio_stream::StreamExt;
use tonic::Streaming;

use crate::support::{
    phone::{Phone, rtp},
    relays::{Lab, local_peer},
    until,
};

/// Number and key of the next presses.
async fn presses(events: &mut Streaming<RelayEvent>, count: usize) -> Vec<String> {
    let press = |event: Result<RelayEvent, _>| match event.expect("an event").event {
        Some(Event::Dtmf(press)) => Some(format!("{}:{}", press.number, press.digit)),
        _ => None,
    };
    let all = events.filter_map(press).take(count).collect();
    tokio::time::timeout(std::time::Duration::from_secs(30), all).await.expect("so many presses")
}

// Goal: presses of both ways are numbered; those not dealt with are told again on a new stream and to a new owner; the
// peer gets the signalled one as a telephone-event.
#[tokio::test(flavor = "multi_thread")]
async fn presses_outlive_streams_and_owners() {
    let lab = Lab::new();
    let relay = lab.start("keys");
    let mut node = lab.node(relay.control_address()).await;
    let (phone, other) = (Phone::new(), Phone::new());
    let far = node.session(2, &other, local_peer(1));
    node.put_done(far).await;
    let mut wanted =
        Session { keys_done: Some(0), keys_numbered: 4, ..node.session(1, &phone, local_peer(2)) };
    let to = node.put_done(wanted.clone()).await;
    let mut events = node.events().await.expect("a stream");
    phone.send(to, &rtp(101, 0x77, 1, 320, &[7, 0x8a, 1, 0x40]));
    assert_eq!(presses(&mut events, 1).await, ["5:7"]);
    wanted.signalled_keys = vec![SignalledKey { cseq: 3, digit: "#".to_owned(), duration_ms: 40 }];
    node.put_done(wanted.clone()).await;
    assert_eq!(presses(&mut events, 1).await, ["6:#"]);

    let mut anew = node.events().await.expect("a stream");
    assert_eq!(presses(&mut anew, 2).await, ["5:7", "6:#"]);

    node.number = 2;
    let mut successor = node.events().await.expect("a stream");
    node.put_done(Session { leg_epoch: 2, owner_node: 2, keys_done: Some(5), ..wanted }).await;
    assert_eq!(presses(&mut successor, 1).await, ["6:#"]);

    until("the key was played", async || {
        node.describe().await.counters.expect("counted").sent >= 5
    })
    .await;
    let recording = other.hang_up();
    let packets = recording.rtp().map(|packet| RtpPacket::parse(packet).expect("RTP"));
    let ends = packets.filter(|it| it.header.payload_type == 101 && it.payload[1] & 0x80 != 0);
    assert_eq!(ends.map(|it| it.payload[0]).collect::<Vec<_>>(), [7, 11, 11, 11]);
}
