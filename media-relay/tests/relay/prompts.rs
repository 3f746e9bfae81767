//! Sounds, playings and recordings between a relay and the owners of its legs.

use tandem_media_relay::sounds::SoundId;
use tandem_proto::relay::v1::{
    Piece, Play, PutOutcome, PutSoundRequest, RelayEvent, Session, SignalledKey, Silence, piece,
    relay_event::Event, session::Source,
};
use tandem_rtp::packet::RtpPacket;
use tokio_stream::StreamExt;
use tonic::{Code, Streaming};

use crate::support::{
    phone::{Phone, rtp},
    relays::{Lab, Node},
    until,
};

fn playing(node: &mut Node, phone: &Phone, piece: piece::Piece) -> Session {
    let play = Play { serial: 7, pieces: vec![Piece { piece: Some(piece) }], ..Play::default() };
    let silent = node.session(1, phone, Source::Silence(Silence {}));
    Session { play: Some(play), keys_done: Some(0), ..silent }
}

/// The recorded parts and presses up to the end of the playing, and that end.
async fn up_to_the_end(events: &mut Streaming<RelayEvent>) -> Vec<Event> {
    let mut told = Vec::new();
    while !matches!(told.last(), Some(Event::Played(_))) {
        let next = tokio::time::timeout(std::time::Duration::from_secs(30), events.next()).await;
        let event = next.expect("the playing ends").expect("open").expect("an event").event;
        told.extend(
            event.filter(|it| matches!(it, Event::Recorded(_) | Event::Dtmf(_) | Event::Played(_))),
        );
    }
    told
}

// Goal: a relay asks for the sound that it lacks, fences meanwhile, refuses a damaged copy, and plays a whole one.
#[tokio::test(flavor = "multi_thread")]
async fn a_missing_sound_is_sent_and_played() {
    let lab = Lab::new();
    let relay = lab.start("sounds");
    let mut node = lab.node(relay.control_address()).await;
    let mut events = node.events().await.expect("a stream");
    let phone = Phone::new();
    let samples: Vec<u8> = (0..1_600).map(|at| (at % 101) as u8).collect();
    let id = SoundId::of(&samples).0.to_vec();
    let former = playing(&mut node, &phone, piece::Piece::Sound(id.clone().into()));
    let wanted = Session { leg_epoch: 2, ..former.clone() };

    let result = node.put(wanted.clone()).await;
    assert_eq!(result.outcome(), PutOutcome::MissingSounds);
    assert_eq!(result.missing_sounds, [id.as_slice()]);
    assert_eq!(node.describe().await.sessions, 0);
    assert_eq!(node.put(former).await.outcome(), PutOutcome::RefusedEpoch);
    let nameless = playing(&mut node, &phone, piece::Piece::Sound(vec![1, 2].into()));
    assert_eq!(node.put(nameless).await.outcome(), PutOutcome::Invalid);

    let mut send = async |offset: u32, part: &[u8]| {
        let (id, samples) = (id.clone().into(), part.to_vec().into());
        let reply = node.client.put_sound(PutSoundRequest { id, length: 1_600, offset, samples });
        reply.await.map(|reply| reply.into_inner().length).map_err(|status| status.code())
    };
    assert_eq!(send(0, &[0; 1_600]).await, Err(Code::DataLoss));
    assert_eq!(send(0, &samples[..1_000]).await, Ok(1_000));
    assert_eq!(send(1_000, &samples[1_000..]).await, Ok(1_600));
    node.put_done(wanted).await;
    assert!(
        matches!(up_to_the_end(&mut events).await[..], [Event::Played(end)] if end.serial == 7)
    );

    until("silence follows", async || node.describe().await.counters.expect("counted").sent > 15)
        .await;
    let recording = phone.hang_up();
    let heard = recording.rtp().flat_map(|packet| RtpPacket::parse(packet).expect("RTP").payload);
    assert_eq!(heard.copied().take(1_600).collect::<Vec<_>>(), samples);
}

// Goal: a recording, the key that ends it and the end of the playing are told in this order, again on a new stream and
// to a new owner, and are not printed.
#[tokio::test(flavor = "multi_thread")]
async fn a_recording_outlives_streams_and_owners() {
    let lab = Lab::new();
    let relay = lab.start("records");
    let mut node = lab.node(relay.control_address()).await;
    let mut events = node.events().await.expect("a stream");
    let phone = Phone::new();
    let mut wanted = playing(&mut node, &phone, piece::Piece::RecordMs(60_000));
    wanted.recorded_numbered = 4;
    let to = node.put_done(wanted.clone()).await;
    until("it records", async || node.describe().await.counters.expect("counted").sent > 1).await;
    phone.send(to, &rtp(0, 1, 1, 320, &[b'v'; 160]));
    until("the voice came", async || node.describe().await.counters.expect("counted").received > 0)
        .await;
    wanted.signalled_keys = vec![SignalledKey { cseq: 3, digit: "#".to_owned(), duration_ms: 40 }];
    node.put_done(wanted.clone()).await;

    let told = up_to_the_end(&mut events).await;
    let [Event::Recorded(first), .., Event::Dtmf(_), Event::Played(_)] = &told[..] else {
        panic!("{told:?}")
    };
    assert_eq!(first.number, 5);
    let parts =
        told.iter().filter_map(|it| if let Event::Recorded(it) = it { Some(it) } else { None });
    let voice = parts.flat_map(|part| &part.samples).filter(|sample| **sample != 0xff);
    assert_eq!(voice.copied().collect::<Vec<_>>(), [b'v'; 160]);
    let printed = format!("{told:?} {wanted:?}");
    assert!(!printed.contains("vvv") && !printed.contains('#'), "{printed}");

    assert_eq!(up_to_the_end(&mut node.events().await.expect("a stream")).await, told);
    node.number = 2;
    let mut successor = node.events().await.expect("a stream");
    node.put_done(Session { leg_epoch: 2, owner_node: 2, ..wanted }).await;
    assert_eq!(up_to_the_end(&mut successor).await, told);
}
