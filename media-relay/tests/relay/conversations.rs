//! Three phones on one, two and three relays: tones prove who hears whom.

use std::net::SocketAddr;

use tandem_media_relay::Relay;
use tandem_proto::relay::v1::{LegRef, Peer, PutOutcome, Session, session::Source};
use tandem_rtp::continuity::TimeCheck;

use crate::support::{
    phone::{Phone, Recording, power},
    relays::{Lab, Node, endpoint, music},
    until_now,
};

const NAMES: [&str; 3] = ["a", "b", "c"];
const CALLER: usize = 0;
const AGENT: usize = 1;
const COLLEAGUE: usize = 2;
const PACKETS: u32 = 50;

struct Three {
    _lab: Lab,
    relays: Vec<Relay>,
    nodes: Vec<Node>,
    /// The relay of each party.
    at: [usize; 3],
    phones: [Phone; 3],
    addresses: [Option<SocketAddr>; 3],
    /// Each stage has tones of its own, so that one recording tells them apart.
    stage: u32,
}

impl Three {
    async fn start(at: [usize; 3], link_flows_max: u32) -> Self {
        let lab = Lab::new();
        let (mut relays, mut nodes) = (Vec::new(), Vec::new());
        for name in &NAMES[..=at[2]] {
            let mut settings = lab.settings(name);
            settings.relay.link_flows_max = link_flows_max;
            let relay = Relay::start(&settings).expect("a relay");
            nodes.push(lab.node(relay.control_address()).await);
            relays.push(relay);
        }
        let phones = [(); 3].map(|()| Phone::new());
        Self { _lab: lab, relays, nodes, at, phones, addresses: [None; 3], stage: 0 }
    }

    /// A party that names these others; none: music.
    fn session(&mut self, who: usize, others: &[usize]) -> Session {
        let mut peers = others.iter().map(|other| {
            let at = self.at[*other];
            Peer {
                one_way: false,
                leg: Some(LegRef { group: 0, ordinal: *other as u64 }),
                relay_id: NAMES[at].to_owned(),
                link: Some(endpoint(self.relays[at].link_address())),
            }
        });
        let first = peers.next().map_or_else(music, Source::Peer);
        let also = peers.collect();
        Session { also, ..self.nodes[self.at[who]].session(who as u64, &self.phones[who], first) }
    }

    async fn name(&mut self, who: usize, others: &[usize]) {
        let session = self.session(who, others);
        self.addresses[who] = Some(self.nodes[self.at[who]].put_done(session).await);
    }

    fn flows(&self, relay: usize) -> Vec<u32> {
        self.relays[relay].vitals().links.status().iter().map(|link| link.flows).collect()
    }

    async fn until_linked(&self) {
        let links = || self.relays.iter().flat_map(|relay| relay.vitals().links.status());
        until_now("the links are up", || links().all(|link| link.up)).await;
    }

    fn all_hum(&mut self) {
        std::thread::scope(|scope| {
            for (who, phone) in self.phones.iter().enumerate() {
                let (to, stage) = (self.addresses[who].expect("described"), self.stage);
                scope.spawn(move || phone.hum(to, hertz(stage, who), stage * PACKETS, PACKETS));
            }
        });
        self.stage += 1;
    }
}

/// Above the music's notes, and whole periods in one packet.
fn hertz(stage: u32, who: usize) -> f64 {
    f64::from(1_500 + 450 * stage + 150 * who as u32)
}

/// Packets in which a tone sounds.
fn packets_with(recording: &Recording, hertz: f64) -> u32 {
    let samples = recording.samples();
    // A tone of amplitude 6,000 has a power of 9,000,000.
    // A shorter rest at the end is too short to tell the tones apart.
    samples.chunks_exact(160).filter(|frame| power(frame, hertz) > 4e6).count() as u32
}

// Goal: through a call, a consultation, a conversation of three and a transfer, each phone hears those who name it and
// whom it names and nobody else, on one continuous stream, wherever the legs are.
#[tokio::test(flavor = "multi_thread")]
async fn parties_hear_whom_they_name() {
    let stages: [[&[usize]; 3]; 4] = [
        // The colleague's owner is ahead of the others.
        [&[AGENT], &[CALLER], &[AGENT, CALLER]],
        // The agent's owner names the caller, who is on music.
        [&[], &[COLLEAGUE, CALLER], &[AGENT]],
        [&[AGENT, COLLEAGUE], &[CALLER, COLLEAGUE], &[AGENT, CALLER]],
        [&[COLLEAGUE], &[], &[CALLER]],
    ];
    for at in [[0, 0, 0], [0, 1, 1], [0, 1, 2]] {
        let mut three = Three::start(at, 500).await;
        // As a center at work has them: a link outlives its last flow.
        for (who, others) in stages[2].iter().enumerate() {
            three.name(who, others).await;
        }
        three.until_linked().await;
        for named in stages {
            for (who, others) in named.iter().enumerate() {
                three.name(who, others).await;
            }
            three.all_hum();
        }
        for (who, phone) in three.phones.into_iter().enumerate() {
            let recording = phone.hang_up();
            assert_eq!(recording.judge(TimeCheck::On), Ok(1), "{at:?}: {who}");
            for (stage, named) in (0..).zip(stages) {
                for other in 0..3 {
                    let heard = packets_with(&recording, hertz(stage, other));
                    let is_mutual = named[who].contains(&other) && named[other].contains(&who);
                    let holds = if is_mutual { heard > PACKETS / 2 } else { heard == 0 };
                    assert!(holds, "{at:?}, stage {stage}: {who} heard {heard} of {other}");
                }
            }
        }
    }
}

// Goal: each peer on another relay takes one flow of that link; a description that finds no room changes nothing, and
// a peer that leaves gives its flow back.
#[tokio::test(flavor = "multi_thread")]
async fn peers_take_flows() {
    let mut three = Three::start([0, 1, 1], 2).await;
    three.name(CALLER, &[AGENT, COLLEAGUE]).await;
    three.name(CALLER, &[COLLEAGUE, AGENT]).await;
    assert_eq!(three.flows(0), [2]);
    let mut more = three.session(CALLER, &[AGENT, COLLEAGUE, COLLEAGUE]);
    more.also[1].leg.as_mut().expect("named").ordinal = 9;
    assert_eq!(three.nodes[0].put(more).await.outcome(), PutOutcome::Full);
    assert_eq!(three.flows(0), [2]);
    three.name(CALLER, &[COLLEAGUE]).await;
    assert_eq!(three.flows(0), [1]);
}
