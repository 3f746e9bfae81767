//! Browsers as phones, on bad networks and while things fail.
//!
//! The browsers run on a host of their own, whose only network is the laboratory's. Each story is a script in
//! `console/tests`. It asks this file for what a browser cannot do: faults, SIP phones, and the operator's commands.

use std::{
    fs,
    io::{BufRead, BufReader, Write},
    net::SocketAddr,
    path::Path,
    process::{Command, Stdio},
};

use anyhow::{Result, bail};
use serde_json::{Value, json};
use tandem_chaos::{
    center,
    cluster::{Plan, Timing},
    targets,
};
use tandem_lab::wan::{LinkSettings, LinkState};
use tandem_phone::{
    AnswerPolicy, AudioConfig, Call, CallPlan, KeepAlive, PhoneConfig, RunTime, SentAudio, Server,
    WorldOptions,
};
use tokio::task::block_in_place;

use super::PASSWORD;
use crate::support::{Center, HOMES, Lab, PATIENCE_MS, Spawned, check_pause, steady};

const TURN_SECRET: &str = "a long random text";

/// A center, and the calls of SIP phones that a script has made in it.
struct Stage {
    center: Center,
    calls: Vec<Call>,
}

/// Three hosts with ports for lines; nothing runs yet.
fn prepare(timing: Timing) -> Lab {
    let lab = Lab::prepare_on_hosts(|plan| Plan { timing, ..plan.with_web() });
    lab.put("relay", "line_udp_port = 7500\nline_tcp_port = 7500");
    // A node dials from its host, so the people outside need an address that the router knows.
    lab.set("calls_max", &format!("calls_to = \"{}\"\ncalls_max", outside(&lab)));
    lab.put("sip", "country = \"44\"");
    lab
}

fn outside(lab: &Lab) -> SocketAddr {
    lab.address(9, 1, 5070)
}

impl Stage {
    async fn open(lab: Lab) -> Self {
        let voices_hz = (1_000..3_200).step_by(50).collect();
        let options = WorldOptions { voices_hz, ..WorldOptions::default() };
        Self { center: Center::open_with(lab.found().await, options).await, calls: Vec::new() }
    }

    /// Runs a script, and answers each of its lines that is a JSON array.
    async fn play(&mut self, script: &str) {
        let lab = &self.center.lab;
        let mut node = Command::new("node");
        node.arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("../console/tests").join(script));
        node.env("CONSOLE", lab.cluster.web_url(0)).env("PASSWORD", PASSWORD);
        node.current_dir(&lab.cluster.plan().dir).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut node = Spawned(lab.hosts().0.host(HOMES).unwrap().spawn(node).unwrap());
        let mut replies = node.0.stdin.take().unwrap();
        let mut lines = BufReader::new(node.0.stdout.take().unwrap()).lines();
        while let Some(line) = block_in_place(|| lines.next()).map(Result::unwrap) {
            let Ok(words) = serde_json::from_str::<Vec<Value>>(&line) else {
                println!("{line}");
                continue;
            };
            let reply = match self.answer(&words).await {
                Ok(value) => json!({ "value": value }),
                Err(error) => json!({ "error": format!("{error:#}") }),
            };
            writeln!(replies, "{reply}").unwrap();
        }
        assert!(block_in_place(|| node.0.wait()).unwrap().success(), "{script} has failed");
    }

    async fn answer(&mut self, words: &[Value]) -> Result<Value> {
        let text = |at: usize| words[at].as_str().unwrap();
        let number = |at: usize| words[at].as_u64().unwrap();
        let index = |at: usize| usize::try_from(number(at)).unwrap();
        let tone = |at: usize| SentAudio::Tone { hz: number(at).try_into().unwrap() };
        let lab = &mut self.center.lab;
        match text(0) {
            "tandem" => return self.center.run_at(index(1), text(2)),
            "target" => targets::check_ms(text(1), number(2), number(3))?,
            "pause" => check_pause(text(1), number(2), number(3)),
            "kill node" => lab.cluster.kill_node(index(1))?,
            "kill relay" => lab.cluster.kill_relay(index(1))?,
            "kill site" => lab.cluster.kill_site(index(1))?,
            "start node" => lab.cluster.start_node(index(1))?,
            "bring back" => lab.bring_back(index(1)).await,
            "lead at" => lab.lead_at(index(1)).await,
            "link" => {
                let down = LinkSettings { state: LinkState::Down, ..LinkSettings::default() };
                let delayed = words[3].as_u64().map(|ms| LinkSettings::delayed_us(ms * 1_000));
                lab.link(index(1), index(2), &delayed.unwrap_or(down));
            }
            "firewall" => {
                let mut nft = Command::new("nft");
                nft.arg(text(1));
                assert!(lab.hosts().0.host(HOMES)?.spawn(nft)?.wait()?.success());
            }
            "phone" => self.add_phone(text(1), words[2].as_u64(), tone(3)).await?,
            "call" => {
                let at = lab.cluster.sip(index(1));
                let from = format!("+4416329600{:02}", self.calls.len());
                let plan = CallPlan { sent: Some(tone(3)), ..CallPlan::to(text(2)).from(&from) };
                let call = self.center.dial(index(1), at, plan).await;
                call.wait_established(PATIENCE_MS).await?;
                return Ok(self.keep(call));
            }
            "next call" => {
                let call = self.center.phone(text(1)).wait_call(PATIENCE_MS).await?;
                return Ok(self.keep(call));
            }
            "heard" => return self.heard(&self.calls[index(1)], number(2)).await,
            "hang up" => self.calls[index(1)].hang_up().await?,
            other => bail!("a script cannot ask for {other}"),
        }
        Ok(Value::Null)
    }

    fn keep(&mut self, call: Call) -> Value {
        self.calls.push(call);
        json!(self.calls.len() - 1)
    }

    /// An agent's phone at a site, or without a site that of somebody outside. It answers by itself.
    async fn add_phone(&mut self, user: &str, site: Option<u64>, sent: SentAudio) -> Result<()> {
        let Center { lab, world, phones, .. } = &mut self.center;
        let config = match site.map(usize::try_from).transpose()? {
            None => PhoneConfig::new(user, user, outside(lab)),
            Some(site) => {
                let nodes = (0..3).map(|step| Server::udp(lab.cluster.sip((site + step) % 3)));
                PhoneConfig {
                    keep_alive: KeepAlive::Options { every_ms: 1_000 },
                    domain: Some("tandem".to_owned()),
                    ..PhoneConfig::new(user, user, lab.address(site + 1, 100, 0))
                        .registering(center::PASSWORD, nodes.collect())
                }
            }
        };
        let audio = AudioConfig { sent, ..AudioConfig::default() };
        let config = PhoneConfig { audio, ..config.with_policy(AnswerPolicy::answer_after(0)) };
        let phone = world.phone(config).await?;
        if site.is_some() {
            phone.wait_registered(PATIENCE_MS).await?;
        }
        phones.push(phone);
        Ok(())
    }

    /// The time of day and the tones of each packet since then, and how many packets the call has lost in all.
    async fn heard(&self, call: &Call, since_utc_ms: u64) -> Result<Value> {
        let utc_ms = jiff::Timestamp::now().as_millisecond().unsigned_abs();
        let began_utc_ms = utc_ms - self.center.world.now().as_ms();
        let since = RunTime::from_ms(since_utc_ms.saturating_sub(began_utc_ms));
        let mixes = call.mixes_since(since).await?.into_iter();
        let packets: Vec<Value> = mixes
            .map(
                |mix| json!({ "atMs": began_utc_ms + mix.at_us.as_ms(), "tonesHz": mix.voices_hz }),
            )
            .collect();
        let media = call.report().await?.media;
        let lost: u64 = media.ssrcs.iter().map(|stream| stream.lost).sum();
        Ok(json!({ "packets": packets, "lost": lost }))
    }
}

/// coturn with the settings that the manual shows, on the operator's address.
fn start_coturn(lab: &Lab) -> Spawned {
    let page = include_str!("../../../../docs/operating/browser-phone.md");
    let (settings, _) = page.split_once("```ini\n").unwrap().1.split_once("```").unwrap();
    let mut settings = settings.to_owned();
    for site in 0..3 {
        let example = format!("203.0.113.{}", site + 1);
        settings = settings.replace(&example, &lab.cluster.address(site).to_string());
    }
    fs::write(lab.file("turnserver.conf"), settings).unwrap();
    let address = lab.address(250, 1, 0).ip().to_string();
    lab.put(
        "web",
        &format!("turn_urls = [\"turn:{address}?transport=tcp\"]\nturn_secret = \"{TURN_SECRET}\""),
    );
    let mut coturn = Command::new("turnserver");
    coturn.args(["-c", "./turnserver.conf", "--listening-ip", &address, "--relay-ip", &address]);
    coturn.args(["--no-tls", "--no-dtls", "--pidfile", "turnserver.pid", "--db", "turnserver.db"]);
    coturn.args(["--log-file", "turnserver.log", "--simple-log", "--no-stdout-log"]);
    Spawned(coturn.current_dir(&lab.cluster.plan().dir).stdout(Stdio::null()).spawn().unwrap())
}

// Goal: Chromium and Firefox take, hold, transfer and place calls, and the recording has both. They also talk behind NAT,
// without UDP, and through coturn, which lets them reach nothing but the relays.
#[tokio::test(flavor = "multi_thread")]
async fn two_browsers_on_four_networks() {
    let lab = prepare(steady(Timing::BETWEEN_CITIES));
    let _coturn = start_coturn(&lab);
    let mut stage = Stage::open(lab).await;
    stage.play("networks.mjs").await;
    stage.center.close().await;
}

// Goal: a browser's call outlives a flood of widget calls, a reload, and the loss of its node, its relay and its site, as a
// SIP phone's call beside it does. An idle line makes no log entry, and a killed browser gets no offer.
#[tokio::test(flavor = "multi_thread")]
async fn a_call_outlives_floods_and_losses() {
    let mut stage = Stage::open(prepare(steady(Timing::BETWEEN_CITIES))).await;
    stage.play("losses.mjs").await;
    stage.center.close().await;
}

// Goal: without a majority a browser calls 112, also after a reload. At a site that serves alone it takes and holds calls,
// and saves a script whose answers are still there after the merge.
#[tokio::test(flavor = "multi_thread")]
async fn a_browser_needs_no_majority() {
    let mut stage = Stage::open(prepare(Timing::BETWEEN_CITIES)).await;
    stage.play("minority.mjs").await;
    stage.center.close().await;
}
