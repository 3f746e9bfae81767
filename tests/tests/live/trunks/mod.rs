//! Carriers that demand registration, fail over and send early media.

mod carrier;

use std::{fs, net::SocketAddr};

use tandem_chaos::{
    center::{self, QueueSetup},
    faults::{self, FaultKind},
};
use tandem_phone::{AnswerPolicy, Call, SentAudio, World, WorldOptions};

use crate::{
    configuration::json,
    support::{Lab, NUMBER, PATIENCE_MS, QUEUE, agents},
};
use carrier::{AGENT_HZ, CARRIER_HZ, Carrier, DOMAIN, Got, PASSWORD, State, USER};

const CALLER: &str = "+441632960001";
/// Half a second of audio.
const PACKETS: usize = 25;

struct Rig {
    lab: Lab,
    world: World,
    carrier: Carrier,
}

impl Rig {
    async fn until(&self, what: &str, holds: impl Fn(&State) -> bool) {
        self.lab.cluster.until(what, async || Ok(holds(&self.carrier.state()))).await.unwrap();
    }

    /// The next request with this method, or response with this status, that the carrier gets.
    async fn take(&self, what: &str) -> Got {
        let is_it = |got: &Got| {
            let method = got.message.method().map(ToString::to_string);
            method.or(got.message.code().map(|code| code.to_string())).as_deref() == Some(what)
        };
        self.until(what, |state| state.inbox.iter().any(is_it)).await;
        let mut state = self.carrier.state();
        let place = state.inbox.iter().position(is_it).unwrap();
        state.inbox.remove(place).unwrap()
    }

    async fn until_registered(&self, site: usize, server: usize) {
        let contact = format!("<sip:{USER}@{}>", self.lab.cluster.sip(site));
        self.until("one node is registered", |state| {
            state.bindings.iter().eq([(&contact, &server)])
        })
        .await;
    }

    async fn agent_hears_carrier(&self, desk: &Call) {
        let since = self.world.now();
        let hears = async || {
            let mixes = desk.mixes_since(since).await?;
            Ok(mixes.iter().filter(|mix| mix.voices_hz == [CARRIER_HZ]).count() >= PACKETS)
        };
        self.lab.cluster.until("the agent hears the carrier", hears).await.unwrap();
    }

    async fn both_hear(&self, desk: &Call) {
        self.agent_hears_carrier(desk).await;
        let wanted = self.carrier.state().of_agent + PACKETS;
        self.until("the carrier hears the agent", |state| state.of_agent >= wanted).await;
    }

    /// A request of the carrier's first server, in the call with this id.
    async fn request(
        &self,
        node: SocketAddr,
        call: &str,
        cseq: &str,
        to: &str,
        more: &str,
        sdp: &str,
    ) {
        let (at, (number, method)) = (self.carrier.address(0), cseq.split_once(' ').unwrap());
        let branch = if method == "ACK" && call == "callback" { "INVITE" } else { method };
        let head = format!(
            "{method} sip:{USER}@{node} SIP/2.0\nVia: SIP/2.0/UDP {at};branch=z9hG4bK{call}{number}{branch}\n\
             Max-Forwards: 70\nFrom: <sip:{CALLER}@{DOMAIN}>;tag=near\nTo: {to}\nCall-ID: {call}\nCSeq: {cseq}\n{more}"
        );
        self.carrier.send(0, node, &head, sdp).await;
    }

    /// The carrier calls the registered Contact, and acknowledges the reliable 183. Returns the dialog's To.
    async fn call_in(&self, node: SocketAddr, call: &str) -> String {
        let (to, sdp) = (format!("<sip:{NUMBER}@{DOMAIN}>"), self.carrier.sdp());
        self.request(node, call, "1 INVITE", &to, "Require: 100rel\n", &sdp).await;
        let progress = self.take("183").await.message;
        self.carrier.speak_to(&progress);
        let to = progress.header("To").unwrap().to_owned();
        let rack = format!("RAck: {} 1 INVITE\n", progress.header("RSeq").unwrap());
        self.request(node, call, "2 PRACK", &to, &rack, "").await;
        assert_eq!(self.take("200").await.message.header("CSeq"), Some("2 PRACK"));
        to
    }

    /// The agent hangs up, and the carrier gets a BYE with credentials.
    async fn hang_up(&self, desk: &Call) {
        desk.hang_up().await.unwrap();
        self.carrier.respond(&self.take("BYE").await, 200, "", "").await;
    }
}

// Goal: a carrier that is found by SRV records demands registration and digest. Its caller waits in early media until an
// agent answers. It loses one of its two addresses, and a callback goes to the other, whose 183 the agent hears. When
// the registered node is killed, another one registers. Tones prove who hears whom.
#[tokio::test(flavor = "multi_thread")]
async fn a_carrier_demands_everything() {
    let mut lab = Lab::prepare();
    let [a, b, _, _] = lab.cluster.plan().sites[0].address.octets();
    let carrier = Carrier::start([a, b, 8]).await;
    lab.put("sip", &format!("name_servers = [\"{}\"]", carrier.name_server));
    lab.cluster.found().await.unwrap();
    let options = WorldOptions { voices_hz: vec![CARRIER_HZ, AGENT_HZ], ..WorldOptions::default() };
    let world = World::start(options).await.unwrap();
    let (agents, queues) = (agents(1), [QueueSetup::new(QUEUE, NUMBER, "english>=3")]);
    center::configure(&lab.cluster, &queues, &agents).await.unwrap();
    let phones =
        center::phones(&lab.cluster, &world, &agents, &AnswerPolicy::answer_after(300)).await;
    let phone = phones.unwrap().remove(0);
    let file = lab.cluster.plan().dir.join("trunk-password");
    fs::write(&file, PASSWORD).unwrap();
    let run = |lab: &Lab, line: &str| json(lab, &[0], &line.split(' ').collect::<Vec<_>>());
    // Health checks are rare, so that the call itself meets the dead address.
    run(
        &lab,
        &format!(
            "trunk put carrier --host {DOMAIN} --user {USER} --outbound --dialled-in to --check-every 3600"
        ),
    );
    json(&lab, &[0], &["trunk", "password", "carrier", "--file", file.to_str().unwrap()]);
    run(&lab, "trunk set carrier --register");
    run(&lab, &format!("queue set-number {NUMBER} --answer by-agent"));
    let mut rig = Rig { lab, world, carrier };
    rig.until_registered(0, 0).await;
    let (node, agent) = (rig.lab.cluster.sip(0), &agents[0].name);

    let to = rig.call_in(node, "first").await;
    rig.until("the caller hears music", |state| state.of_music >= PACKETS).await;
    assert!(rig.carrier.state().inbox.iter().all(|got| got.message.code() != Some(200)));
    run(&rig.lab, &format!("agent login {agent}"));
    let desk = phone.wait_call(PATIENCE_MS).await.unwrap();
    rig.take("200").await;
    rig.request(node, "first", "1 ACK", &to, "", "").await;
    let from = desk.invite_header("From").await.unwrap().unwrap();
    assert!(from.starts_with(&format!("\"{CALLER} ({QUEUE}, 0:")), "{from}");
    desk.send_audio(SentAudio::Tone { hz: AGENT_HZ }).await.unwrap();
    rig.both_hear(&desk).await;
    run(&rig.lab, &format!("agent not-ready {agent}"));
    rig.hang_up(&desk).await;

    let to = rig.call_in(node, "callback").await;
    let contacts = run(&rig.lab, "contact list");
    run(&rig.lab, &format!("contact callback {}", contacts["contacts"][0]["id"].as_str().unwrap()));
    rig.take("480").await;
    rig.request(node, "callback", "1 ACK", &to, "", "").await;
    rig.carrier.state().dead = Some(0);
    run(&rig.lab, &format!("agent ready {agent}"));
    let desk = phone.wait_call(PATIENCE_MS).await.unwrap();
    let invite = rig.take("INVITE").await;
    assert_eq!(invite.message.header("To"), Some(format!("<sip:{CALLER}@{DOMAIN}>").as_str()));
    assert!(invite.server == 1 && rig.carrier.state().invites_ignored > 0);
    desk.send_audio(SentAudio::Tone { hz: AGENT_HZ }).await.unwrap();
    rig.carrier.respond(&invite, 183, "Require: 100rel\nRSeq: 1\n", &rig.carrier.sdp()).await;
    rig.carrier.speak_to(&invite.message);
    rig.carrier.respond(&rig.take("PRACK").await, 200, "", "").await;
    rig.agent_hears_carrier(&desk).await;
    assert_eq!(rig.carrier.state().of_agent, 0, "early media goes one way");
    rig.carrier.respond(&invite, 200, "", "").await;
    rig.both_hear(&desk).await;
    rig.hang_up(&desk).await;
    rig.until_registered(0, 1).await;

    faults::inject(&mut rig.lab.cluster, &rig.world, FaultKind::KillNode, 0).await.unwrap();
    rig.until_registered(1, 1).await;
    assert!((0..3).all(|site| !rig.lab.log(site).contains(PASSWORD)));
    rig.world.stop(5_000).await.unwrap();
    rig.lab.end();
}
