//! The feed of events at every node, while the leader is killed: the same everywhere, by index, and whole for
//! a consumer who goes on at another node.

use std::{
    fs::File,
    path::PathBuf,
    process::{Command, Stdio},
    time::Duration,
};

use serde_json::Value;
use tandem_chaos::{cluster::API_PORT, faults::FaultKind};
use tandem_node::rpc::events_client::EventsClient;
use tandem_phone::AnswerPolicy;
use tandem_proto::api::v1::{EventStart, Queue, WatchEventsRequest};

use crate::{
    configuration::json,
    support::{Center, Lab, PATIENCE_MS, Shift, Spawned, programs},
};

/// `tandem events` that follows the feed into a file until it is dropped.
struct Consumer {
    _child: Spawned,
    file: PathBuf,
}

impl Consumer {
    fn start(lab: &Lab, nodes: &[usize]) -> Self {
        let dir = &lab.cluster.plan().dir;
        let (file, said) = (dir.join("events.jsonl"), dir.join("events.err"));
        let api = |index: &usize| format!("{}:{API_PORT}", lab.cluster.sip(*index).ip());
        let nodes: Vec<String> = nodes.iter().map(api).collect();
        let child = Command::new(programs().join("tandem"))
            .args(["events", "--from", "oldest", "--format", "json", "--node", &nodes.join(",")])
            .arg("--certs")
            .arg(dir.join("certs"))
            .stdin(Stdio::null())
            .stdout(File::create(&file).unwrap())
            .stderr(File::create(said).unwrap())
            .spawn()
            .unwrap();
        Self { _child: Spawned(child), file }
    }

    fn events(&self) -> Vec<Value> {
        read(&std::fs::read(&self.file).unwrap())
    }
}

/// Whole lines; the last one may be on its way.
fn read(bytes: &[u8]) -> Vec<Value> {
    let whole = bytes.split_inclusive(|byte| *byte == b'\n').filter(|line| line.ends_with(b"\n"));
    whole.map(|line| serde_json::from_slice(line).unwrap()).collect()
}

/// Everything that a node has; or that it misses something.
fn all_or_hole(lab: &Lab, node: usize) -> Result<Vec<Value>, String> {
    let output = lab.tandem(&[node], &["events", "--until-now", "--format", "json"]);
    let said = String::from_utf8_lossy(&output.stderr).into_owned();
    if output.status.success() { Ok(read(&output.stdout)) } else { Err(said) }
}

/// Everything that a node has, which misses nothing.
fn all(lab: &Lab, node: usize) -> Vec<Value> {
    all_or_hole(lab, node).unwrap()
}

fn of_kind(events: &[Value], kind: &str) -> usize {
    events.iter().filter(|event| event["kind"] == kind).count()
}

// Goal (T1): while calls come and go, the leader is killed and starts again. The feeds of all nodes are equal,
// event by event, numbered without a gap; a consumer that read from the dead node goes on at another one
// and has read every event once; the queue log tells each call from beginning to end.
#[tokio::test(flavor = "multi_thread")]
async fn feeds_are_equal_across_the_loss_of_the_leader() {
    let mut center = Center::start(4, AnswerPolicy::answer_after(100), Shift::Ready).await;
    let leader = center.lab.cluster.leader().await.unwrap();
    let others: Vec<usize> = (0..3).filter(|site| *site != leader).collect();
    let consumer = Consumer::start(&center.lab, &[leader, others[0], others[1]]);
    let mut calls = Vec::new();
    for site in [leader, others[0], others[1], leader, others[0]] {
        calls.push(center.caller(site).await);
    }
    center.until_talking(4).await;
    center.fault(FaultKind::KillNode, leader).await;
    calls.push(center.caller(others[0]).await);
    calls.push(center.caller(others[1]).await);
    center.restart(leader).await;
    for call in &calls {
        center.recorder.left(call);
        call.hang_up().await.ok();
    }
    for call in &calls {
        call.wait_ended(PATIENCE_MS).await.unwrap();
    }

    let mut feeds = Vec::new();
    for _ in 0..PATIENCE_MS / 500 {
        feeds = (0..3).map(|node| all(&center.lab, node)).collect();
        feeds.push(consumer.events());
        let over = of_kind(&feeds[0], "contact-left") + of_kind(&feeds[0], "contact-completed");
        if over == calls.len() && feeds.windows(2).all(|pair| pair[0] == pair[1]) {
            break;
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
    for (number, event) in feeds[0].iter().enumerate() {
        assert_eq!(event["number"], number as u64, "numbered through");
    }
    for feed in &feeds[1..] {
        let differs = feeds[0].iter().zip(feed).find(|(a, b)| a != b);
        assert_eq!((differs, feed.len()), (None, feeds[0].len()));
    }
    let events = &feeds[0];
    assert_eq!(of_kind(events, "contact-entered"), calls.len());
    assert!(of_kind(events, "contact-connected") >= 4);
    let over = of_kind(events, "contact-left") + of_kind(events, "contact-completed");
    assert_eq!(over, calls.len());

    let words = ["events", "--until-now", "--format", "queue_log"];
    let logs: Vec<_> = (0..3).map(|node| center.lab.tandem(&[node], &words).stdout).collect();
    assert!(logs[0] == logs[1] && logs[1] == logs[2], "every node writes the same lines");
    let log = String::from_utf8(logs[0].clone()).unwrap();
    let lines = |word: &str| log.lines().filter(|line| line.contains(word)).count();
    let requeued = of_kind(events, "contact-requeued");
    assert_eq!(lines("|ENTERQUEUE||+44163296"), calls.len() + requeued);
    assert_eq!(lines("|COMPLETE") + lines("|ABANDON|"), calls.len() + requeued);
    assert_eq!(lines("|ADDMEMBER|"), 4);

    drop(consumer);
    center.end_clean().await;
}

/// A cluster that keeps little of its log, and has gone on without one of its nodes for longer than that: its number, that of
/// one that was there, and who was in the line meanwhile.
async fn away_for_long() -> (Lab, usize, usize, Vec<String>) {
    let mut lab = Lab::prepare();
    lab.keep_little();
    lab.cluster.found().await.unwrap();
    json(&lab, &[0], &["queue", "put", "support"]);
    json(&lab, &[0], &["queue", "number", "support-chat", "--queue", "support"]);
    let away = (lab.cluster.leader().await.unwrap() + 1) % 3;
    let there = (away + 1) % 3;
    lab.cluster.kill_node(away).unwrap();

    let api = lab.cluster.api(there).unwrap();
    let support = api.queues().await.unwrap().swap_remove(0).queue.unwrap();
    let mut contacts = Vec::new();
    for change in 0..300 {
        let name = format!("queue-{}", change % 10);
        api.put_queue(Queue { name, ..support.clone() }).await.unwrap();
        if change % 100 == 0 {
            let add = ["contact", "add", "--to", "support-chat", "--channel", "chat"];
            let reply = json(&lab, &[there], &[&add[..], &["--from", "web-4711"]].concat());
            let contact = reply["id"].as_str().unwrap().to_owned();
            json(&lab, &[there], &["contact", "end", &contact, "--by", "customer"]);
            contacts.push(contact);
        }
    }
    (lab, away, there, contacts)
}

// Goal: a snapshot that rotted on the leader's disk strands nobody: the node that refuses it gets another one, also when
// nothing happens in the cluster meanwhile.
#[tokio::test(flavor = "multi_thread")]
async fn a_rotten_snapshot_strands_nobody() {
    let (mut lab, away, there, _) = away_for_long().await;
    let (leader, newest) = newest_snapshot(&lab).await;
    let mut bytes = std::fs::read(&newest).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    std::fs::write(&newest, bytes).unwrap();
    lab.bring_back(away).await;
    let same = lab.cluster.until("the history is whole", async || {
        Ok(all_or_hole(&lab, away).is_ok_and(|here| here == all(&lab, there)))
    });
    same.await.unwrap();
    let said = std::fs::read_to_string(lab.cluster.places()[leader].dir.join("node.log")).unwrap();
    assert!(said.contains("the snapshot is damaged"), "it was not sent: this proves nothing");
    lab.end();
}

// Goal: a node that was away for longer than the log is kept comes back by a snapshot, and has the events and the
// ended contacts of that time as if it had been there.
#[tokio::test(flavor = "multi_thread")]
async fn the_history_behind_a_snapshot_is_fetched() {
    let (mut lab, away, there, contacts) = away_for_long().await;
    let (leader, half) = leave_half_a_copy(&lab, away).await;
    lab.bring_back(away).await;
    let installed = lab.cluster.until("the history is whole", async || {
        let here = all_or_hole(&lab, away);
        Ok(here.is_ok_and(|here| {
            here == all(&lab, there) && of_kind(&here, "contact-entered") == contacts.len()
        }))
    });
    installed.await.unwrap();
    let said = std::fs::read_to_string(lab.cluster.places()[away].dir.join("node.log")).unwrap();
    assert!(
        said.contains("the history is whole"),
        "no snapshot was installed: this proves nothing"
    );
    let said = std::fs::read_to_string(lab.cluster.places()[leader].dir.join("node.log")).unwrap();
    assert!(said.contains(&format!("from_byte={half} ")), "the copy began anew");
    for contact in &contacts {
        let ended = json(&lab, &[away], &["contact", "show", contact]);
        assert_eq!(ended["end_reason"], "abandoned", "{contact}");
    }
    lab.end();
}

/// Gives a node that is away the first half of what the leader will send it, as a copy that broke off would have;
/// the leader, and how many bytes that are.
async fn leave_half_a_copy(lab: &Lab, away: usize) -> (usize, usize) {
    let (leader, newest) = newest_snapshot(lab).await;
    let bytes = std::fs::read(&newest).unwrap();
    let hash = newest.file_stem().unwrap().to_str().unwrap().split('-').nth(2).unwrap();
    let half = bytes.len() / 2;
    let partial = format!("data/snapshots/receiving-{hash}-{}.partial", bytes.len());
    std::fs::write(lab.cluster.places()[away].dir.join(partial), &bytes[..half]).unwrap();
    (leader, half)
}

/// The leader, and the last snapshot that it will build until more happens.
pub(crate) async fn newest_snapshot(lab: &Lab) -> (usize, PathBuf) {
    let leader = lab.cluster.leader().await.unwrap();
    let snapshots = lab.cluster.places()[leader].dir.join("data/snapshots");
    let mut newest = PathBuf::new();
    let last = lab.cluster.until("the last snapshot is built", async || {
        let files = std::fs::read_dir(&snapshots).unwrap().map(|file| file.unwrap().path());
        let name = |file: &PathBuf| file.file_name().unwrap().to_str().unwrap().to_owned();
        newest = files.filter(|file| name(file).starts_with("snapshot-")).max().unwrap_or_default();
        let index = newest
            .file_stem()
            .and_then(|name| name.to_str()?.split('-').nth(1)?.parse::<u64>().ok());
        let applied = lab.cluster.api(leader)?.status().await?.as_of.unwrap_or_default().index;
        Ok(index.is_some_and(|index| index + 100 > applied))
    });
    last.await.unwrap();
    (leader, newest)
}

// Goal: events of any size reach their consumers. One who does not read costs the node a few batches: after a while
// the place is free, and they are told where to go on, and have missed nothing.
#[tokio::test(flavor = "multi_thread")]
async fn who_does_not_read_is_let_go() {
    // As many as one change of the configuration takes, with so many queues each.
    const AGENTS: usize = 140;
    const CHANGES: usize = 6;
    let lab = Lab::start().await;
    let api = lab.cluster.api(0).unwrap();
    // Everybody goes from a hundred queues with long names to a hundred others, at once: more than one message may have.
    let queues: Vec<String> = (0..200).map(|number| format!("{number:064}")).collect();
    let all_queues: String =
        queues.iter().map(|queue| format!("[[queue]]\nname = \"{queue}\"\n")).collect();
    let serve = |queues: &[String]| -> String {
        let agent = |number| {
            format!("[[agent]]\nname = \"a{number}\"\nsite = \"lon\"\nqueues = {queues:?}\n")
        };
        (0..AGENTS).map(agent).collect()
    };
    let file = lab.file("center.toml");
    let apply = |document: &str| {
        std::fs::write(&file, document).unwrap();
        json(&lab, &[0], &["config", "apply", file.to_str().unwrap(), "--yes"]);
    };
    apply(&all_queues);
    apply(&serve(&queues[..100]));
    for agent in 0..AGENTS {
        api.log_in(&format!("a{agent}")).await.unwrap();
    }
    for change in 1..=CHANGES {
        apply(&serve(&queues[change % 2 * 100..][..100]));
    }
    let events = all(&lab, 0);
    assert_eq!(of_kind(&events, "agent-serves"), CHANGES * AGENTS);

    let from = |start: EventStart, index, position| {
        let client = EventsClient::new(api.channel());
        let start = start as i32;
        async move {
            let asked = WatchEventsRequest { start, index, position, ..<_>::default() };
            let mut client = client;
            client.watch(asked).await
        }
    };
    let mut stream = from(EventStart::Oldest, 0, 0).await.unwrap().into_inner();
    lab.until_readers(0, 1).await;
    lab.until_readers(0, 0).await;

    let (mut numbers, mut next) = (Vec::new(), (0, 0));
    let ended = loop {
        match stream.message().await {
            Ok(batch) => {
                let batch = batch.expect("an end has a reason");
                numbers.extend(batch.events.iter().map(|event| event.number));
                next = (batch.next_index, batch.next_position);
            }
            Err(status) => break status,
        }
    };
    let place = format!("--from {}:{}", next.0, next.1);
    assert!(ended.message().contains(&place), "{ended}; {place}");
    assert!(numbers.len() < events.len(), "they had everything: this proves nothing");
    let mut rest = from(EventStart::At, next.0, next.1).await.unwrap().into_inner();
    while numbers.len() < events.len() {
        let batch = rest.message().await.unwrap().unwrap();
        numbers.extend(batch.events.iter().map(|event| event.number));
    }
    assert!(numbers.into_iter().eq(0..events.len() as u64));
    lab.end();
}
