//! Carriers that demand registration, fail over and send early media.

mod carrier;
mod server;

use std::{fs, net::SocketAddr};

use tandem_chaos::{center::QueueSetup, faults::FaultKind};
use tandem_phone::{AnswerPolicy, Call, SentAudio, WorldOptions};

use crate::{
    configuration::json,
    support::{Center, Lab, NUMBER, PATIENCE_MS, QUEUE, agents, until},
    telemetry::until_is,
};
use carrier::{AGENT_HZ, CARRIER_HZ, Carrier, DOMAIN, Got, PASSWORD, State, USER};
use server::Transport;

const CALLER: &str = "+441632960001";
const OUTSIDE: &str = "+441632960777";
/// Half a second of audio.
const PACKETS: usize = 25;

async fn agent_hears_carrier(center: &Center, desk: &Call) {
    let since = center.world.now();
    let hears = async || {
        let mixes = desk.mixes_since(since).await?;
        Ok(mixes.iter().filter(|mix| mix.voices_hz == [CARRIER_HZ]).count() >= PACKETS)
    };
    center.lab.cluster.until("the agent hears the carrier", hears).await.unwrap();
}

/// Transfers the only contact to an outside number, through this site's node.
fn transfer(center: &Center, site: usize) {
    let contacts = json(&center.lab, &[site], &["contact", "list"]);
    let id = contacts["contacts"][0]["id"].as_str().unwrap();
    json(&center.lab, &[site], &["contact", "transfer", id, "--number", OUTSIDE]);
}

async fn until_metric(center: &Center, site: usize, name: &str, value: f64) {
    let at = center.lab.cluster.metrics(site);
    until_is(&center.lab, at, name, &["trunk=\"carrier\""], Some(value)).await;
}

impl Carrier {
    async fn until(&self, what: &str, holds: impl Fn(&State) -> bool) {
        until(what, async || holds(&self.state()).then_some(())).await;
    }

    /// The next request with this method, or response with this status, that the carrier gets.
    async fn take(&self, what: &str) -> Got {
        let is_it = |got: &Got| {
            let method = got.message.method().map(ToString::to_string);
            method.or(got.message.code().map(|code| code.to_string())).as_deref() == Some(what)
        };
        self.until(what, |state| state.inbox.iter().any(is_it)).await;
        let mut state = self.state();
        let place = state.inbox.iter().position(is_it).unwrap();
        state.inbox.remove(place).unwrap()
    }

    async fn until_registered(&self, center: &Center, site: usize, server: usize) {
        let contact =
            format!("<sip:{USER}@{}{}>", center.lab.cluster.sip(site), self.transport.parameter());
        self.until("one node is registered", |state| {
            state.bindings.iter().eq([(&contact, &server)])
        })
        .await;
    }

    async fn both_hear(&self, center: &Center, desk: &Call) {
        agent_hears_carrier(center, desk).await;
        let wanted = self.state().of_agent + PACKETS;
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
        let (at, (number, method)) = (self.address(0), cseq.split_once(' ').unwrap());
        let is_refused = ["callback", "redirected"].contains(&call);
        let branch = if method == "ACK" && is_refused { "INVITE" } else { method };
        let transport = self.transport.word().to_uppercase();
        let head = format!(
            "{method} sip:{USER}@{node} SIP/2.0\nVia: SIP/2.0/{transport} {at};branch=z9hG4bK{call}{number}{branch}\n\
             Max-Forwards: 70\nFrom: <sip:{CALLER}@{DOMAIN}>;tag=near\nTo: {to}\nCall-ID: {call}\nCSeq: {cseq}\n{more}"
        );
        self.send(0, node, &head, body).await;
    }

    /// The carrier calls the registered Contact, and acknowledges the reliable 183. Returns the dialog's To.
    async fn call_in(&self, node: SocketAddr, call: &str) -> String {
        let (to, sdp) = (format!("<sip:{NUMBER}@{DOMAIN}>"), self.sdp());
        self.request(node, call, "1 INVITE", &to, "Require: 100rel\n", &sdp).await;
        let progress = self.take("183").await.message;
        self.speak_to(&progress);
        let to = progress.header("To").unwrap().to_owned();
        let rack = format!("RAck: {} 1 INVITE\n", progress.header("RSeq").unwrap());
        self.request(node, call, "2 PRACK", &to, &rack, "").await;
        assert_eq!(self.take("200").await.message.header("CSeq"), Some("2 PRACK"));
        to
    }

    /// The agent hangs up, and the carrier gets a BYE with credentials.
    async fn hang_up(&self, desk: &Call) {
        desk.hang_up().await.unwrap();
        self.respond(&self.take("BYE").await, 200, "", "").await;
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
    let lab = Lab::prepare();
    let [a, b, _, _] = lab.cluster.plan().sites[0].address.octets();
    let carrier = Carrier::start([a, b, 8], transport).await;
    lab.put("sip", &format!("name_servers = [\"{}\"]", carrier.name_server));

    let options = WorldOptions { voices_hz: vec![CARRIER_HZ, AGENT_HZ], ..WorldOptions::default() };
    let mut center = Center::open_with(lab.found().await, options).await;
    let (agents, queues) = (agents(1), [QueueSetup::new(QUEUE, NUMBER, "english>=3")]);
    center.staff(&queues, &agents, &AnswerPolicy::answer_after(300)).await;
    let phone = center.phones[0].clone();
    let file = center.lab.file("trunk-password");
    fs::write(&file, PASSWORD).unwrap();

    // Health checks are rare, so that the call itself meets the dead address.
    let words = format!(
        "trunk put carrier --host {DOMAIN} --user {USER} --outbound --dialled-in to --check-every 3600 \
         --returns-by both --transport {}",
        transport.word()
    );
    center.run(&words);
    center.tandem(&["trunk", "password", "carrier", "--file", file.to_str().unwrap()]);
    center.run("trunk set carrier --register");
    center.run(&format!("queue set-number {NUMBER} --answer by-agent"));
    center.run(&format!("queue set {QUEUE} --outside-number +44"));

    carrier.until_registered(&center, 0, 0).await;
    let tested = center.run("trunk test carrier");
    let findings = tested["findings"].as_array().unwrap();
    let passed = |check: &str| {
        findings.iter().filter(|it| it["check"] == check && it["verdict"] == "passed").count()
    };
    assert_eq!(["dns", "reach", "registration"].map(passed), [3, 6, 1], "{tested}");
    let (node, agent) = (center.lab.cluster.sip(0), &agents[0].name);
    let at_carrier = format!("<sip:{OUTSIDE}@{DOMAIN}>");

    let to = carrier.call_in(node, "redirected").await;
    transfer(&center, 0);
    assert_eq!(carrier.take("302").await.message.header("Contact"), Some(at_carrier.as_str()));
    carrier.request(node, "redirected", "1 ACK", &to, "", "").await;

    let to = carrier.call_in(node, "first").await;
    carrier.until("the caller hears music", |state| state.of_music >= PACKETS).await;
    assert!(carrier.state().inbox.iter().all(|got| got.message.code() != Some(200)));
    center.run(&format!("agent login {agent}"));
    let desk = phone.wait_call(PATIENCE_MS).await.unwrap();
    carrier.take("200").await;
    carrier.request(node, "first", "1 ACK", &to, "", "").await;
    let from = desk.invite_header("From").await.unwrap().unwrap();
    assert!(from.starts_with(&format!("\"{CALLER} ({QUEUE}, 0:")), "{from}");
    desk.send_audio(SentAudio::Tone { hz: AGENT_HZ }).await.unwrap();
    carrier.both_hear(&center, &desk).await;
    if transport == Transport::Tcp {
        // This carrier delivers calls only over the connection that has registered.
        carrier.state().bindings.clear();
    }
    carrier.servers[0].close_connections();
    carrier.until_registered(&center, 0, 0).await;
    carrier.both_hear(&center, &desk).await;
    center.run(&format!("agent not-ready {agent}"));
    carrier.hang_up(&desk).await;

    let to = carrier.call_in(node, "callback").await;
    let contacts = center.run("contact list");
    center.run(&format!("contact callback {}", contacts["contacts"][0]["id"].as_str().unwrap()));
    carrier.take("480").await;
    carrier.request(node, "callback", "1 ACK", &to, "", "").await;
    carrier.state().dead = Some(0);
    center.run(&format!("agent ready {agent}"));
    let desk = phone.wait_call(PATIENCE_MS).await.unwrap();
    let invite = carrier.take("INVITE").await;
    assert_eq!(invite.message.header("To"), Some(format!("<sip:{CALLER}@{DOMAIN}>").as_str()));
    assert!(invite.server == 1 && carrier.state().invites_ignored > 0);
    desk.send_audio(SentAudio::Tone { hz: AGENT_HZ }).await.unwrap();
    carrier.respond(&invite, 183, "Require: 100rel\nRSeq: 1\n", &carrier.sdp()).await;
    carrier.speak_to(&invite.message);
    carrier.respond(&carrier.take("PRACK").await, 200, "", "").await;
    agent_hears_carrier(&center, &desk).await;
    assert_eq!(carrier.state().of_agent, 0, "early media goes one way");
    carrier.respond(&invite, 200, "", "").await;
    carrier.both_hear(&center, &desk).await;
    carrier.hang_up(&desk).await;
    carrier.until_registered(&center, 0, 1).await;

    carrier.state().dead = None;
    let to = carrier.call_in(node, "referred").await;
    let desk = phone.wait_call(PATIENCE_MS).await.unwrap();
    carrier.take("200").await;
    carrier.request(node, "referred", "1 ACK", &to, "", "").await;
    desk.send_audio(SentAudio::Tone { hz: AGENT_HZ }).await.unwrap();
    carrier.both_hear(&center, &desk).await;
    center.fault(FaultKind::KillNode, 0).await;
    let takeover = carrier.take("INVITE").await;
    carrier.respond(&takeover, 200, "", &carrier.sdp()).await;
    carrier.until_registered(&center, 1, 0).await;
    carrier.both_hear(&center, &desk).await;
    until_metric(&center, 1, "tandem_trunk_channels", 1.0).await;
    until_metric(&center, 1, "tandem_trunk_registered", 1.0).await;
    until_metric(&center, 1, "tandem_trunk_reachable", 2.0).await;

    transfer(&center, 1);
    let refer = carrier.take("REFER").await;
    assert_eq!(refer.message.header("Refer-To"), Some(at_carrier.as_str()));
    carrier.respond(&refer, 202, "", "").await;
    let owner = SocketAddr::new(refer.from.ip(), node.port());
    let news = "Event: refer\nSubscription-State: terminated\nContent-Type: message/sipfrag\n";
    carrier.request(owner, "referred", "3 NOTIFY", &to, news, "SIP/2.0 200 OK\r\n").await;
    assert_eq!(carrier.take("200").await.message.header("CSeq"), Some("3 NOTIFY"));
    carrier.respond(&carrier.take("BYE").await, 200, "", "").await;
    until_metric(&center, 1, "tandem_trunk_channels", 0.0).await;

    json(&center.lab, &[1], &["trunk", "remove", "carrier"]);
    carrier.until("the Contact is removed", |state| state.bindings.is_empty()).await;
    assert!((0..3).all(|site| !center.lab.log(site).contains(PASSWORD)));
    center.close().await;
}
