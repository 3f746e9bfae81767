//! A center in which every case has agents, queues and a caller of its own.

use std::{cell::Cell, net::SocketAddr, panic::AssertUnwindSafe};

use futures_util::{
    FutureExt,
    future::{LocalBoxFuture, join_all},
};
use serde_json::Value;
use tandem_chaos::{
    center::{self, PASSWORD, QueueSetup},
    cluster::Timing,
};
use tandem_phone::{
    AnswerPolicy, AudioConfig, Call, CallPlan, Caller, KeepAlive, PhoneConfig, SentAudio, Server,
    World, WorldOptions, media::VOICE_STEP_HZ,
};
use tandem_proto::api::v1 as api;

use super::ears::{
    Hears::{Music, NoCall, Nobody, Only},
    Person, hear, talk, until,
};
use crate::{
    configuration::json,
    support::{Lab, PATIENCE_MS},
};

/// Above the notes of the music.
const VOICE_HZ_MIN: u16 = 1_300;
const VOICES: u16 = 50;
/// Callers may be transferred to numbers that begin so.
const OUTSIDE_PREFIX: &str = "+441632";
/// No phone stops ringing while a case waits for others.
const RING_MS: u64 = 300_000;

pub(super) struct Floor {
    pub(super) lab: Lab,
    pub(super) world: World,
    trunk: Caller,
    voices: Cell<u16>,
    desks: Cell<u16>,
}

/// An agent's place: they alone serve a queue, and are signed in but not ready.
pub(super) struct Desk {
    pub(super) agent: String,
    /// The agent's, for colleagues.
    pub(super) number: String,
    pub(super) queue: String,
    /// Leads to the queue.
    pub(super) called: String,
    pub(super) site: usize,
}

/// A caller, the agent whom they reach, and her colleague.
pub(super) struct Team {
    pub(super) caller: Person,
    pub(super) amy: Person,
    pub(super) bob: Person,
    pub(super) caller_site: usize,
    pub(super) amys: Desk,
    pub(super) bobs: Desk,
}

/// How a conversation stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stand {
    /// The caller and Amy talk.
    Talking,
    OnHold,
    /// Bob's phone rings for a transfer or a consultation.
    Ringing,
    Consulting,
    ThreeWay,
    /// The caller and Bob talk.
    Transferred,
}

impl Floor {
    /// Three sites with the default times, and a carrier that takes calls.
    pub(super) async fn open() -> Self {
        Self::open_with(|_| ()).await
    }

    /// The same, with further settings.
    pub(super) async fn open_with(set: impl FnOnce(&Lab)) -> Self {
        let mut lab = Lab::prepare_with(Timing::BETWEEN_CITIES);
        set(&lab);
        lab.set("calls_max", &format!("calls_to = \"{}\"\ncalls_max", carrier(&lab)));
        lab.put("sip", "country = \"44\"");
        lab.cluster.found().await.unwrap();
        let voices_hz = (0..VOICES).map(|index| VOICE_HZ_MIN + index * VOICE_STEP_HZ).collect();
        let options = WorldOptions { voices_hz, ..WorldOptions::default() };
        let world = World::start(options).await.unwrap();
        json(&lab, &[0], &["tenant", "set", "default", "--break-reason", "1=lunch"]);
        let trunk = center::trunk(&lab.cluster, &world, 0).await.unwrap();
        Self { lab, world, trunk, voices: Cell::new(0), desks: Cell::new(0) }
    }

    pub(super) async fn close(self) {
        self.world.stop(5_000).await.unwrap();
        self.lab.end();
    }

    /// Runs a command that must succeed.
    pub(super) fn tandem(&self, words: &[&str]) -> Value {
        json(&self.lab, &self.lab.cluster.running().collect::<Vec<_>>(), words)
    }

    /// An address in the cluster's block: sites are the networks 1 to 3, and carriers 9.
    pub(super) fn address(&self, network: usize, host: u8, port: u16) -> SocketAddr {
        address(&self.lab, network, host, port)
    }

    /// Where outsiders' phones are.
    pub(super) fn carrier(&self) -> SocketAddr {
        carrier(&self.lab)
    }

    fn voice_hz(&self) -> u16 {
        let index = self.voices.replace(self.voices.get() + 1);
        assert!(index < VOICES, "too many people for one cluster");
        VOICE_HZ_MIN + index * VOICE_STEP_HZ
    }

    pub(super) async fn desk(&self, name: &str, site: usize) -> Desk {
        let index = self.desks.replace(self.desks.get() + 1);
        let desk = Desk {
            agent: format!("{name}{index}"),
            number: format!("{}", 100 + index),
            queue: format!("queue{index}"),
            called: format!("{}", 8_000 + index),
            site,
        };
        let mut queue = QueueSetup::new(&desk.queue, &desk.called, "");
        queue.queue.ring_ms = RING_MS;
        let agent = center::AgentSetup {
            name: desk.agent.clone(),
            site,
            skills: Vec::new(),
            queues: vec![desk.queue.clone()],
        };
        center::configure(&self.lab.cluster, &[queue], &[agent]).await.unwrap();
        self.tandem(&["agent", "set", &desk.agent, "--number", &desk.number]);
        self.tandem(&["agent", "login", &desk.agent, "--not-ready", "training"]);
        desk
    }

    /// Somebody at a phone that is registered at this site and rings until they answer.
    pub(super) async fn at_phone(&self, user: &str, site: usize) -> Person {
        let nodes = (0..3).map(|step| Server::udp(self.lab.cluster.sip((site + step) % 3)));
        let config = PhoneConfig {
            keep_alive: KeepAlive::Options { every_ms: 2_000 },
            failover_after_ms: Some(4_000),
            domain: Some("tandem".to_owned()),
            ..PhoneConfig::new(user, user, self.address(site + 1, 100, 0))
                .registering(PASSWORD, nodes.collect())
        };
        let person = self.person(config).await;
        person.phone().wait_registered(PATIENCE_MS).await.unwrap();
        person
    }

    /// Somebody behind the carrier, whose name is their number; this queue's callers may reach them.
    pub(super) async fn outsider(&self, queue: &str) -> Person {
        self.tandem(&["queue", "set", queue, "--outside-number", OUTSIDE_PREFIX]);
        let number = format!("{OUTSIDE_PREFIX}9600{:02}", self.voices.get());
        self.person(PhoneConfig::new("outsider", &number, carrier(&self.lab))).await
    }

    pub(super) async fn person(&self, config: PhoneConfig) -> Person {
        let (name, hz) = (config.user.clone(), self.voice_hz());
        let audio = AudioConfig { sent: SentAudio::Tone { hz }, ..AudioConfig::default() };
        let config = PhoneConfig { audio, ..config.with_policy(AnswerPolicy::ring()) };
        Person::new(&self.world, &name, hz, Some(self.world.phone(config).await.unwrap()))
    }

    /// Somebody who will call.
    pub(super) fn caller(&self) -> Person {
        let number = format!("+4416329601{:02}", self.voices.get());
        Person::new(&self.world, &number, self.voice_hz(), None)
    }

    /// They call a number through this address, and are answered.
    pub(super) async fn call_through(&self, caller: &Person, called: &str, at: SocketAddr) -> Call {
        caller.places(self.dial(caller, called, at).await).await
    }

    /// The same without waiting for an answer.
    pub(super) async fn dial(&self, caller: &Person, called: &str, at: SocketAddr) -> Call {
        let plan = CallPlan {
            sent: Some(SentAudio::Tone { hz: caller.voice_hz }),
            nodes: Some(vec![Server::udp(at)]),
            ..CallPlan::to(called).from(&caller.name)
        };
        self.trunk.call(plan).await.unwrap()
    }

    /// The sites of the caller, Amy and Bob.
    pub(super) async fn team(&self, [caller_site, amy_site, bob_site]: [usize; 3]) -> Team {
        let (amys, bobs) = (self.desk("amy", amy_site).await, self.desk("bob", bob_site).await);
        let amy = self.at_phone(&amys.agent, amy_site).await;
        let bob = self.at_phone(&bobs.agent, bob_site).await;
        Team { caller: self.caller(), amy, bob, caller_site, amys, bobs }
    }

    /// A team across three sites whose caller talks to Amy, and the contact's id.
    pub(super) async fn talking(&self) -> (Team, String) {
        let first = usize::from(self.desks.get() / 2);
        let team = self.team([first % 3, (first + 1) % 3, (first + 2) % 3]).await;
        let contact = team.connect(self).await;
        (team, contact)
    }

    /// The live contact that called this number.
    pub(super) async fn contact(&self, called: &str) -> Option<api::Contact> {
        let node = self.lab.cluster.running().next().unwrap();
        let api = self.lab.cluster.api(node).unwrap();
        // After a linearizable reading, the node's own list is up to date.
        api.status().await.unwrap();
        let contacts = api.contacts().await.unwrap();
        contacts.into_iter().find(|contact| contact.called == called)
    }
}

impl Team {
    /// The caller calls and talks to Amy; returns the contact's id.
    pub(super) async fn connect(&self, floor: &Floor) -> String {
        self.connect_through(floor, floor.lab.cluster.sip(self.caller_site)).await
    }

    pub(super) async fn connect_through(&self, floor: &Floor, at: SocketAddr) -> String {
        floor.tandem(&["agent", "ready", &self.amys.agent]);
        floor.call_through(&self.caller, &self.amys.called, at).await;
        self.amy.answers().await;
        self.is("answered", Stand::Talking).await;
        floor.contact(&self.amys.called).await.expect("a contact").id
    }

    /// Waits until everybody hears what they should then.
    pub(super) async fn is(&self, step: &str, stand: Stand) {
        let Self { caller, amy, bob, .. } = self;
        let step = &format!("{step} ({stand:?})");
        match stand {
            Stand::Talking => talk(step, caller, amy, &[bob]).await,
            Stand::Transferred => talk(step, caller, bob, &[amy]).await,
            Stand::OnHold => hear(step, &[(caller, Music), (amy, Nobody), (bob, NoCall)]).await,
            Stand::Ringing => {
                bob.rings().await;
                hear(step, &[(caller, Music), (amy, Nobody), (bob, Nobody)]).await;
            }
            Stand::Consulting => {
                hear(step, &[(caller, Music), (amy, Only(&[bob])), (bob, Only(&[amy]))]).await;
            }
            Stand::ThreeWay => {
                let (caller_hears, amy_hears, bob_hears) =
                    ([amy, bob], [caller, bob], [caller, amy]);
                let all = [
                    (caller, Only(&caller_hears)),
                    (amy, Only(&amy_hears)),
                    (bob, Only(&bob_hears)),
                ];
                hear(step, &all).await;
            }
        }
    }

    /// Bob's phone rings, and he answers a consultation.
    pub(super) async fn bob_is_consulted(&self, step: &str) {
        self.is(step, Stand::Ringing).await;
        self.bob.answers().await;
        self.is(step, Stand::Consulting).await;
    }

    /// Bob's phone rings, and he takes the caller.
    pub(super) async fn bob_takes_over(&self, step: &str) {
        self.is(step, Stand::Ringing).await;
        self.bob.answers().await;
        self.is(step, Stand::Transferred).await;
    }

    /// The caller hangs up; no call and no contact stays, and no phone got an RTP number twice.
    pub(super) async fn end(&self, floor: &Floor) {
        self.caller.hangs_up().await;
        let people = [&self.caller, &self.amy, &self.bob];
        hear("the caller has hung up", &people.map(|person| (person, NoCall))).await;
        let ended = async || floor.contact(&self.amys.called).await.is_none().then_some(());
        until("the contact has ended", ended).await;
        for agent in [&self.amy, &self.bob] {
            for call in agent.phone().calls().await.unwrap() {
                let faults = call.report().await.unwrap().media.sequence_faults();
                assert_eq!(faults, 0, "{agent} got RTP numbers twice");
            }
        }
    }
}

fn address(lab: &Lab, network: usize, host: u8, port: u16) -> SocketAddr {
    let [a, b, _, _] = lab.cluster.plan().sites[0].address.octets();
    SocketAddr::from(([a, b, u8::try_from(network).unwrap(), host], port))
}

/// Where the nodes call out.
fn carrier(lab: &Lab) -> SocketAddr {
    address(lab, 9, 200, 5060)
}

/// Runs cases side by side, each to its end, and fails with the names of those that failed.
pub(crate) async fn side_by_side<T>(cases: Vec<(String, LocalBoxFuture<'_, T>)>) -> Vec<T> {
    let run = async |(name, case): (String, LocalBoxFuture<'_, T>)| {
        let result = AssertUnwindSafe(case).catch_unwind().await;
        result.map_err(|_| {
            eprintln!("that was the case {name}");
            name
        })
    };
    let results = join_all(cases.into_iter().map(run)).await;
    let failed: Vec<&String> = results.iter().filter_map(|result| result.as_ref().err()).collect();
    assert!(failed.is_empty(), "failed: {failed:#?}");
    results.into_iter().flatten().collect()
}

/// Cases for [`side_by_side`], named as they are written.
macro_rules! cases {
    ($($case:expr),+ $(,)?) => {
        vec![$((stringify!($case).to_owned(), futures_util::FutureExt::boxed_local($case))),+]
    };
}
pub(crate) use cases;
