//! Which nodes take callers in: what any node says of all, and that callers find it so; also beside programs that leave
//! the nodes hardly a processor.

use std::{
    collections::BTreeMap,
    net::{SocketAddr, UdpSocket},
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

use rustix::process::Signal;
use tandem_chaos::{center, cluster::Timing};
use tandem_phone::{CallPlan, EndCause, Server, World, WorldOptions};

use crate::support::{Lab, NUMBER, PATIENCE_MS, QUEUE, check_pause};

/// What a node says of another one, or of itself.
async fn said(lab: &Lab, asked: usize, of: usize) -> anyhow::Result<(String, String)> {
    let mut status = lab.cluster.api(asked)?.status_local().await?;
    let node = status.nodes.swap_remove(of);
    Ok((node.takes_calls, node.takes_calls_why))
}

async fn until_said(lab: &Lab, asked: usize, of: usize, takes: &str, why: &str) {
    let wanted = (takes.to_owned(), why.to_owned());
    let what = format!("node {asked} says of node {of}: {wanted:?}");
    lab.cluster.until(&what, async || Ok(said(lab, asked, of).await? == wanted)).await.unwrap();
}

// Goal: any node says of any other whether it takes callers in and why not, callers find it so, and a node that cannot be
// asked spoils no answer.
#[tokio::test(flavor = "multi_thread")]
async fn every_node_says_who_takes_calls() {
    // Nobody counts as lost while a node that stands still is asked for.
    let mut lab = Lab::start_with(Timing { lease_ms: 10_000, ..Timing::default() }).await;
    for (asked, of) in [(0, 0), (0, 1), (1, 0), (2, 1)] {
        until_said(&lab, asked, of, "yes", "").await;
    }

    let world = World::start(WorldOptions::default()).await.unwrap();
    let carrier = center::trunk(&lab.cluster, &world, 1).await.unwrap();
    for words in [&["queue", "put", QUEUE][..], &["queue", "number", NUMBER, "--queue", QUEUE]] {
        assert!(lab.tandem(&[0], words).status.success());
    }
    for (state, takes, why) in
        [("closed", "no", "site-closed"), ("draining", "yes", "site-drained"), ("open", "yes", "")]
    {
        lab.cluster.api(0).unwrap().set_site("fra", state).await.unwrap();
        until_said(&lab, 0, 1, takes, why).await;
        let nodes = Some(vec![Server::udp(lab.cluster.sip(1))]);
        let call = carrier.call(CallPlan { nodes, ..CallPlan::to(NUMBER) }).await.unwrap();
        if takes == "yes" {
            call.wait_established(PATIENCE_MS).await.unwrap();
            call.hang_up().await.unwrap();
        }
        let end = call.wait_ended(PATIENCE_MS).await.unwrap().end;
        let is_refused = matches!(end, Some(EndCause::RejectedThere { code: 503, .. }));
        assert_eq!(is_refused, takes == "no", "{state}: {end:?}");
    }
    world.stop(5_000).await.unwrap();

    lab.cluster.relay(1).unwrap().signal(Signal::STOP).unwrap();
    until_said(&lab, 0, 1, "no", "no-relay").await;
    // Its node ends it and starts another one.
    until_said(&lab, 0, 1, "yes", "").await;

    lab.cluster.freeze_node(1).unwrap();
    until_said(&lab, 0, 1, "unknown", "no-answer").await;
    let status = lab.tandem(&[0], &["cluster", "status"]);
    let text = String::from_utf8(status.stdout).unwrap();
    assert!(text.contains("TAKES CALLS") && text.contains("unknown: does not answer"), "{text}");
    lab.cluster.kill_node(1).unwrap();
    until_said(&lab, 0, 1, "no", "not-up").await;

    lab.cluster.kill_node(2).unwrap();
    until_said(&lab, 0, 0, "no", "no-lease").await;
    let status = lab.tandem(&[0], &["cluster", "status", "--consistency", "local"]);
    let text = String::from_utf8(status.stdout).unwrap();
    assert!(text.contains("no: hears no majority"), "{text}");
    lab.end();
}

/// Programs that do nothing, as fast as they can; they end by themselves if nobody ends them.
struct Busy(Vec<Child>);

impl Busy {
    fn start(programs: usize, longest: Duration) -> Self {
        let start = |_| {
            let seconds = longest.as_secs().to_string();
            let mut program = Command::new("timeout");
            program.args([&seconds, "sh", "-c", "while :; do :; done"]).stdin(Stdio::null());
            program.spawn().unwrap()
        };
        Self((0..programs).map(start).collect())
    }
}

impl Drop for Busy {
    fn drop(&mut self) {
        for program in &mut self.0 {
            // `timeout` passes this on; SIGKILL would end it alone.
            let pid = rustix::process::Pid::from_child(program);
            rustix::process::kill_process(pid, Signal::TERM).ok();
            program.wait().ok();
        }
    }
}

/// What a node answered, again and again, when it was asked whether it takes calls.
#[derive(Debug, Default)]
struct Watched {
    answers: BTreeMap<String, u32>,
    /// Since when it has said that it takes nobody in.
    away_since: Option<Instant>,
    longest_away: Duration,
}

impl Watched {
    /// It was asked, and answers now. Only what lies between two answers for certain counts: who asks waits for a
    /// processor, too.
    fn hears(&mut self, asked: Instant, answer: &str, takes: bool) {
        *self.answers.entry(answer.to_owned()).or_default() += 1;
        if takes {
            self.away_since = None;
            return;
        }
        let since = *self.away_since.get_or_insert_with(Instant::now);
        self.longest_away = self.longest_away.max(asked.saturating_duration_since(since));
    }
}

/// Asks as an operator does.
async fn ask_api(lab: &Lab, node: usize, until: Instant) -> Watched {
    const PAUSE: Duration = Duration::from_millis(200);
    let api = lab.cluster.api(node).unwrap();
    let mut watched = Watched::default();
    while Instant::now() < until {
        let asked = Instant::now();
        let said = api.status_local().await.unwrap().nodes.swap_remove(node);
        let answer = format!("{} {}", said.takes_calls, said.takes_calls_why);
        watched.hears(asked, &answer, said.takes_calls == "yes");
        tokio::time::sleep(PAUSE).await;
    }
    watched
}

/// Asks as a carrier does, by OPTIONS.
fn ask_sip(node: SocketAddr, until: Instant) -> Watched {
    const PAUSE: Duration = Duration::from_millis(50);
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    // What was dropped on the way has no answer.
    socket.set_read_timeout(Some(Duration::from_secs(1))).unwrap();
    let us = socket.local_addr().unwrap();
    let (mut watched, mut buffer) = (Watched::default(), [0; 2_048]);
    for number in 0.. {
        let asked = Instant::now();
        if asked > until {
            break;
        }
        let question = format!(
            "OPTIONS sip:{node} SIP/2.0\r\nVia: SIP/2.0/UDP {us};branch=z9hG4bK{number}\r\nMax-Forwards: 70\r\n\
             From: <sip:{us}>;tag={number}\r\nTo: <sip:{node}>\r\nCall-ID: {number}@{us}\r\nCSeq: 1 OPTIONS\r\n\
             Content-Length: 0\r\n\r\n"
        );
        socket.send_to(question.as_bytes(), node).unwrap();
        if let Ok(length) = socket.recv(&mut buffer) {
            let answer = String::from_utf8_lossy(&buffer[..length]);
            let status = answer.split(' ').nth(1).unwrap();
            watched.hears(asked, status, status == "200");
        }
        std::thread::sleep(PAUSE);
    }
    watched
}

// Goal: beside thirty busy programs every node goes on taking calls: none is away for longer than a lease lasts, and
// waiting for a processor is never taken for a sleep of the machine. For five minutes with TANDEM_BUSY_S=300.
#[tokio::test(flavor = "multi_thread")]
async fn nodes_take_calls_on_a_busy_machine() {
    const PROGRAMS: usize = 30;
    let seconds = std::env::var("TANDEM_BUSY_S").ok().map(|text| text.parse().expect("seconds"));
    let lasts = Duration::from_secs(seconds.unwrap_or(10));
    let timing = Timing::BETWEEN_CITIES;
    let lab = Lab::start_with(timing).await;
    for node in 0..3 {
        until_said(&lab, node, node, "yes", "").await;
    }
    let busy = Busy::start(PROGRAMS, lasts * 2);
    let until = Instant::now() + lasts;
    let carriers = [0, 1, 2].map(|node| {
        let node = lab.cluster.sip(node);
        tokio::task::spawn_blocking(move || ask_sip(node, until))
    });
    let (one, two, three) =
        tokio::join!(ask_api(&lab, 0, until), ask_api(&lab, 1, until), ask_api(&lab, 2, until));
    let mut watched = vec![(0, one), (1, two), (2, three)];
    for (node, carrier) in carriers.into_iter().enumerate() {
        watched.push((node, carrier.await.unwrap()));
    }
    drop(busy);
    for (node, watched) in &watched {
        println!("node {node}: {watched:?}");
    }
    for (node, watched) in watched {
        let slept = lab.log(node).matches("this machine slept").count();
        assert_eq!(slept, 0, "{}", lab.cluster.tail(node));
        assert!(!watched.answers.is_empty());
        let away_ms = u64::try_from(watched.longest_away.as_millis()).unwrap();
        check_pause(&format!("node {node} took no calls"), away_ms, timing.lease_ms);
        until_said(&lab, node, node, "yes", "").await;
    }
    lab.end();
}
