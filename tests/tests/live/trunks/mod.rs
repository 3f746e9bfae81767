//! Carriers that demand registration, fail over and send early media.

mod carrier;
mod server;

use std::{fs, net::SocketAddr};

use tandem_chaos::{
    center::{self, QueueSetup},
    faults::{self, FaultKind},
};
use tandem_phone::{AnswerPolicy, Call, SentAudio, World, WorldOptions};

use crate::{
    configuration::json,
    support::{Lab, NUMBER, PATIENCE_MS, QUEUE, agents},
    telemetry::until_is,
};
use carrier::{AGENT_HZ, CARRIER_HZ, Carrier, DOMAIN, Got, PASSWORD, State, USER};
use server::Transport;

const CALLER: &str = "+441632960001";
const OUTSIDE: &str = "+441632960777";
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
        let contact = format!(
            "<sip:{USER}@{}{}>",
            self.lab.cluster.sip(site),
            self.carrier.transport.parameter()
        );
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
        body: &str,
    ) {
        let (at, (number, method)) = (self.carrier.address(0), cseq.split_once(' ').unwrap());
        let is_refused = ["callback", "redirected"].contains(&call);
        let branch = if method == "ACK" && is_refused { "INVITE" } else { method };
        let transport = self.carrier.transport.word().to_uppercase();
        let head = format!(
            "{method} sip:{USER}@{node} SIP/2.0\nVia: SIP/2.0/{transport} {at};branch=z9hG4bK{call}{number}{branch}\n\
             Max-Forwards: 70\nFrom: <sip:{CALLER}@{DOMAIN}>;tag=near\nTo: {to}\nCall-ID: {call}\nCSeq: {cseq}\n{more}"
        );
        self.carrier.send(0, node, &head, body).await;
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

    /// Transfers the only contact to an outside number, through this site's node.
    fn transfer(&self, site: usize) {
        let contacts = json(&self.lab, &[site], &["contact", "list"]);
        let id = contacts["contacts"][0]["id"].as_str().unwrap();
        json(&self.lab, &[site], &["contact", "transfer", id, "--number", OUTSIDE]);
    }

    async fn until_metric(&self, site: usize, name: &str, value: f64) {
        let at = self.lab.cluster.metrics(site);
        until_is(&self.lab, at, name, &["trunk=\"carrier\""], Some(value)).await;
    }

    /// The agent hangs up, and the carrier gets a BYE with credentials.
    async fn hang_up(&self, desk: &Call) {
        desk.hang_up().await.unwrap();
        self.carrier.respond(&self.take("BYE").await, 200, "", "").await;
    }
}

// Goal: a carrier that is found by SRV records demands registration and digest. Its caller waits in early media until an
// agent answers. It loses one of its two addresses, and a callback goes to the other, whose 183 the agent hears. When
// the registered node is killed, another one registers and keeps the call. The carrier takes callers back by 302 and
// REFER. Tones prove who hears whom, and metrics follow.
#[tokio::test(flavor = "multi_thread")]
async fn a_carrier_demands_everything() {
    demand_everything(Transport::Udp).await;
}

// Goal: the same with a carrier that speaks only TCP, and closes its connections during a call.
#[tokio::test(flavor = "multi_thread")]
async fn a_carrier_speaks_tcp() {
    demand_everything(Transport::Tcp).await;
}

async fn demand_everything(transport: Transport) {
    let mut lab = Lab::prepare();
    let [a, b, _, _] = lab.cluster.plan().sites[0].address.octets();
    let carrier = Carrier::start([a, b, 8], transport).await;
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
            "trunk put carrier --host {DOMAIN} --user {USER} --outbound --dialled-in to --check-every 3600 \
             --returns-by both --transport {}",
            transport.word()
        ),
    );
    json(&lab, &[0], &["trunk", "password", "carrier", "--file", file.to_str().unwrap()]);
    run(&lab, "trunk set carrier --register");
    run(&lab, &format!("queue set-number {NUMBER} --answer by-agent"));
    run(&lab, &format!("queue set {QUEUE} --outside-number +44"));
    let mut rig = Rig { lab, world, carrier };
    rig.until_registered(0, 0).await;
    let tested = run(&rig.lab, "trunk test carrier");
    let findings = tested["findings"].as_array().unwrap();
    let passed = |check: &str| {
        findings.iter().filter(|it| it["check"] == check && it["verdict"] == "passed").count()
    };
    assert_eq!(["dns", "reach", "registration"].map(passed), [3, 6, 1], "{tested}");
    let (node, agent) = (rig.lab.cluster.sip(0), &agents[0].name);
    let at_carrier = format!("<sip:{OUTSIDE}@{DOMAIN}>");

    let to = rig.call_in(node, "redirected").await;
    rig.transfer(0);
    assert_eq!(rig.take("302").await.message.header("Contact"), Some(at_carrier.as_str()));
    rig.request(node, "redirected", "1 ACK", &to, "", "").await;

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
    if transport == Transport::Tcp {
        // This carrier delivers calls only over the connection that has registered.
        rig.carrier.state().bindings.clear();
    }
    rig.carrier.servers[0].close_connections();
    rig.until_registered(0, 0).await;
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

    rig.carrier.state().dead = None;
    let to = rig.call_in(node, "referred").await;
    let desk = phone.wait_call(PATIENCE_MS).await.unwrap();
    rig.take("200").await;
    rig.request(node, "referred", "1 ACK", &to, "", "").await;
    desk.send_audio(SentAudio::Tone { hz: AGENT_HZ }).await.unwrap();
    rig.both_hear(&desk).await;
    faults::inject(&mut rig.lab.cluster, &rig.world, FaultKind::KillNode, 0).await.unwrap();
    let takeover = rig.take("INVITE").await;
    rig.carrier.respond(&takeover, 200, "", &rig.carrier.sdp()).await;
    rig.until_registered(1, 0).await;
    rig.both_hear(&desk).await;
    rig.until_metric(1, "tandem_trunk_channels", 1.0).await;
    rig.until_metric(1, "tandem_trunk_registered", 1.0).await;
    rig.until_metric(1, "tandem_trunk_reachable", 2.0).await;

    rig.transfer(1);
    let refer = rig.take("REFER").await;
    assert_eq!(refer.message.header("Refer-To"), Some(at_carrier.as_str()));
    rig.carrier.respond(&refer, 202, "", "").await;
    let owner = SocketAddr::new(refer.from.ip(), node.port());
    let news = "Event: refer\nSubscription-State: terminated\nContent-Type: message/sipfrag\n";
    rig.request(owner, "referred", "3 NOTIFY", &to, news, "SIP/2.0 200 OK\r\n").await;
    assert_eq!(rig.take("200").await.message.header("CSeq"), Some("3 NOTIFY"));
    rig.carrier.respond(&rig.take("BYE").await, 200, "", "").await;
    rig.until_metric(1, "tandem_trunk_channels", 0.0).await;

    json(&rig.lab, &[1], &["trunk", "remove", "carrier"]);
    rig.until("the Contact is removed", |state| state.bindings.is_empty()).await;
    assert!((0..3).all(|site| !rig.lab.log(site).contains(PASSWORD)));
    rig.world.stop(5_000).await.unwrap();
    rig.lab.end();
}
