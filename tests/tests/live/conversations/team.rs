//! Every case has agents, queues and a caller of its own.

use std::{net::SocketAddr, panic::AssertUnwindSafe};

use futures_util::{
    FutureExt,
    future::{LocalBoxFuture, join_all},
};
use tandem_chaos::{
    center::{self, PASSWORD, QueueSetup},
    cluster::Timing,
};
use tandem_phone::{
    AnswerPolicy, AudioConfig, Call, CallPlan, KeepAlive, PhoneConfig, SentAudio, Server,
    WorldOptions, media::VOICE_STEP_HZ,
};

use super::ears::{
    Hears::{Music, NoCall, Nobody, Only},
    Person, hear, talk,
};
use crate::support::{Center, Lab, PATIENCE_MS, steady, until};

/// Above the notes of the music.
const VOICE_HZ_MIN: u16 = 1_300;
const VOICES: u16 = 50;
/// Callers may be transferred to numbers that begin so.
const OUTSIDE_PREFIX: &str = "+441632";
/// No phone stops ringing while a case waits for others.
const RING_MS: u64 = 300_000;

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

/// Three sites whose phones tell voices apart, and a carrier that takes calls.
pub(super) async fn open() -> Center {
    open_with(steady(Timing::BETWEEN_CITIES), |_| ()).await
}

/// The same with another timing and further settings.
pub(super) async fn open_with(timing: Timing, set: impl FnOnce(&Lab)) -> Center {
    let lab = Lab::prepare_with(timing);
    set(&lab);
    lab.allow_calling_out();
    lab.put("sip", "country = \"44\"");
    let voices_hz = (0..VOICES).map(|index| VOICE_HZ_MIN + index * VOICE_STEP_HZ).collect();
    let options = WorldOptions { voices_hz, ..WorldOptions::default() };
    let center = Center::open_with(lab.found().await, options).await;
    center.run("tenant set default --break-reason 1=lunch");
    center
}

fn voice_hz(center: &Center) -> u16 {
    let index = center.people.replace(center.people.get() + 1);
    assert!(index < VOICES, "too many people for one cluster");
    VOICE_HZ_MIN + index * VOICE_STEP_HZ
}

impl Desk {
    pub(super) async fn new(center: &Center, name: &str, site: usize) -> Self {
        let index = center.desks.replace(center.desks.get() + 1);
        let desk = Self {
            agent: format!("{name}{index}"),
            // Numbers from 100 would reach 112, which no extension may have.
            number: format!("{}", 200 + index),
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
        center::configure(&center.lab.cluster, &[queue], &[agent]).await.unwrap();
        center.tandem(&["agent", "set", &desk.agent, "--number", &desk.number]);
        center.tandem(&["agent", "login", &desk.agent, "--not-ready", "training"]);
        desk
    }
}

impl Person {
    /// Somebody at a phone that is registered at this site and rings until they answer.
    pub(super) async fn at_phone(center: &Center, user: &str, site: usize) -> Self {
        let nodes = (0..3).map(|step| Server::udp(center.lab.cluster.sip((site + step) % 3)));
        let config = PhoneConfig {
            keep_alive: KeepAlive::Options { every_ms: 2_000 },
            failover_after_ms: Some(4_000),
            domain: Some("tandem".to_owned()),
            ..PhoneConfig::new(user, user, center.lab.address(site + 1, 100, 0))
                .registering(PASSWORD, nodes.collect())
        };
        let person = Self::with_phone(center, config).await;
        person.phone().wait_registered(PATIENCE_MS).await.unwrap();
        person
    }

    /// Somebody behind the carrier, whose name is their number; this queue's callers may reach them.
    pub(super) async fn outsider(center: &Center, queue: &str) -> Self {
        center.tandem(&["queue", "set", queue, "--outside-number", OUTSIDE_PREFIX]);
        let number = format!("{OUTSIDE_PREFIX}9600{:02}", center.people.get());
        Self::with_phone(center, PhoneConfig::new("outsider", &number, center.lab.outside())).await
    }

    pub(super) async fn with_phone(center: &Center, config: PhoneConfig) -> Self {
        let (name, hz) = (config.user.clone(), voice_hz(center));
        let audio = AudioConfig { sent: SentAudio::Tone { hz }, ..AudioConfig::default() };
        let config = PhoneConfig { audio, ..config.with_policy(AnswerPolicy::ring()) };
        Self::new(&center.world, &name, hz, Some(center.world.phone(config).await.unwrap()))
    }

    /// Somebody who will call.
    pub(super) fn caller(center: &Center) -> Self {
        let number = format!("+4416329601{:02}", center.people.get());
        Self::new(&center.world, &number, voice_hz(center), None)
    }

    /// Restarts their phone. If it has gone to another node, it returns to that of this site.
    pub(super) async fn returns_to(&self, center: &Center, site: usize) {
        self.phone().power_off().await.unwrap();
        self.phone().power_on().await.unwrap();
        self.phone().wait_registered_at(center.lab.cluster.sip(site), PATIENCE_MS).await.unwrap();
    }

    /// They call a number through this address, and are answered.
    pub(super) async fn calls_through(
        &self,
        center: &Center,
        called: &str,
        at: SocketAddr,
    ) -> Call {
        self.places(self.dials_through(center, called, at).await).await
    }

    /// The same without waiting for an answer.
    pub(super) async fn dials_through(
        &self,
        center: &Center,
        called: &str,
        at: SocketAddr,
    ) -> Call {
        let sent = Some(SentAudio::Tone { hz: self.voice_hz });
        center.dial(0, at, CallPlan { sent, ..CallPlan::to(called).from(&self.name) }).await
    }
}

impl Team {
    /// The sites of the caller, Amy and Bob.
    pub(super) async fn new(
        center: &Center,
        [caller_site, amy_site, bob_site]: [usize; 3],
    ) -> Self {
        let (amys, bobs) =
            (Desk::new(center, "amy", amy_site).await, Desk::new(center, "bob", bob_site).await);
        let amy = Person::at_phone(center, &amys.agent, amy_site).await;
        let bob = Person::at_phone(center, &bobs.agent, bob_site).await;
        Self { caller: Person::caller(center), amy, bob, caller_site, amys, bobs }
    }

    /// A team across three sites whose caller talks to Amy, and the contact's id.
    pub(super) async fn talking(center: &Center) -> (Self, String) {
        let first = usize::from(center.desks.get() / 2);
        let team = Self::new(center, [first % 3, (first + 1) % 3, (first + 2) % 3]).await;
        let contact = team.connect(center).await;
        (team, contact)
    }

    /// The caller calls and talks to Amy; returns the contact's id.
    pub(super) async fn connect(&self, center: &Center) -> String {
        self.connect_through(center, center.lab.cluster.sip(self.caller_site)).await
    }

    pub(super) async fn connect_through(&self, center: &Center, at: SocketAddr) -> String {
        center.tandem(&["agent", "ready", &self.amys.agent]);
        self.caller.calls_through(center, &self.amys.called, at).await;
        self.amy.answers().await;
        self.is("answered", Stand::Talking).await;
        center.contact(&self.amys.called).await.expect("a contact").id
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
    pub(super) async fn end(&self, center: &Center) {
        self.caller.hangs_up().await;
        let people = [&self.caller, &self.amy, &self.bob];
        hear("the caller has hung up", &people.map(|person| (person, NoCall))).await;
        let ended = async || center.contact(&self.amys.called).await.is_none().then_some(());
        until("the contact has ended", ended).await;
        for agent in [&self.amy, &self.bob] {
            for call in agent.phone().calls().await.unwrap() {
                let faults = call.report().await.unwrap().media.sequence_faults();
                assert_eq!(faults, 0, "{agent} got RTP numbers twice");
            }
        }
    }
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
