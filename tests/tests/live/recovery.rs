//! When a majority is gone for good, and when everything is: a new cluster with what is left.

use std::{
    fs,
    path::{Path, PathBuf},
};

use serde_json::Value;
use tandem_chaos::{
    center::{self, QueueSetup},
    cluster::CLUSTER_PORT,
};
use tandem_node::backups::sealed::{self, Opened};
use tandem_phone::{AnswerPolicy, CallPlan, EndCause, Server, World, WorldOptions};

use crate::{
    access::{at_desk, token},
    configuration::json,
    support::{Lab, NUMBER, PATIENCE_MS, QUEUE, agents},
};

/// Runs a command that must be refused; what it says.
fn refused(lab: &Lab, words: &[&str]) -> String {
    let output = lab.tandem(&[0], words);
    assert_eq!(output.status.code(), Some(1), "{words:?}");
    String::from_utf8(output.stderr).unwrap()
}

fn folder(lab: &Lab, index: usize) -> PathBuf {
    lab.cluster.places()[index].dir.clone()
}

/// Whether the first node takes a token.
pub(crate) fn is_admitted(lab: &Lab, token: &str) -> bool {
    at_desk(lab, 0, "whoami").env("TANDEM_TOKEN", token).output().unwrap().status.success()
}

/// A backup's files in clear. They lie in its folder `opened` while the value lives.
pub(crate) fn opened(lab: &Lab, backup: &Path) -> Opened {
    let key = tandem_node::keys::read(&lab.cluster.plan().dir.join("certs/cluster.key")).unwrap();
    sealed::open(&key, backup, backup.join("opened")).unwrap()
}

/// The first node founds a new cluster on a directory, and runs.
pub(crate) async fn found_anew(lab: &mut Lab, how: &str, from: &Path) -> Value {
    let config = folder(lab, 0).join("node.toml");
    let (from, config) = (from.to_str().unwrap(), config.to_str().unwrap());
    let words = ["cluster", how, "--from", from, "--config", config];
    assert!(refused(lab, &words).contains("nothing was changed"), "it asks first");
    let founded = json(lab, &[0], &[&words[..], &["--yes"]].concat());
    lab.cluster.start_node(0).unwrap();
    lab.cluster.until_answers(0).await.unwrap();
    lab.cluster.until_up(&[0]).await.unwrap();
    founded
}

// Goal: two of three nodes and their disks are gone. With what the third has a new cluster goes on: who talks goes on
// talking, who waits has their place and reaches an agent; lost nodes join again with an empty disk, or are removed.
// Tokens wait for an operator's word.
#[tokio::test(flavor = "multi_thread")]
async fn a_majority_is_lost_for_good() {
    let mut lab = Lab::start().await;
    let agents = agents(2);
    let queues = [QueueSetup::new(QUEUE, NUMBER, "english>=3")];
    center::configure(&lab.cluster, &queues, &agents).await.unwrap();
    let world = World::start(WorldOptions::default()).await.unwrap();
    let policy = AnswerPolicy::answer_after(100);
    let phones = center::phones(&lab.cluster, &world, &agents, &policy).await.unwrap();
    let trunk = center::trunk(&lab.cluster, &world, 0).await.unwrap();
    json(&lab, &[0], &["agent", "login", &agents[0].name]);
    let talks = trunk.call(CallPlan::to(NUMBER).from("+441632960001")).await.unwrap();
    let desk = phones[0].wait_call(PATIENCE_MS).await.unwrap();
    talks.wait_hears_more(desk.sender_tag(), 50, PATIENCE_MS).await.unwrap();
    let waits = trunk.call(CallPlan::to(NUMBER).from("+441632960002")).await.unwrap();
    waits.wait_established(PATIENCE_MS).await.unwrap();
    let before = json(&lab, &[0], &["contact", "list"])["contacts"].clone();
    let old = json(&lab, &[0], &["cluster", "status"])["cluster"].clone();
    let old_token = token(&lab, "crm --role admin");
    assert!(is_admitted(&lab, &old_token));

    for index in [1, 2] {
        lab.cluster.kill_site(index).unwrap();
        fs::remove_dir_all(folder(&lab, index).join("data")).unwrap();
    }
    let (data, left) = (folder(&lab, 0).join("data"), folder(&lab, 0).join("data.old"));
    let running = refused(&lab, &["cluster", "inspect", data.to_str().unwrap()]);
    assert!(running.contains("another process"), "{running}");
    lab.cluster.stop_node(0).unwrap();
    fs::rename(&data, &left).unwrap();
    let held = json(&lab, &[0], &["cluster", "inspect", left.to_str().unwrap()]);
    assert_eq!((&held["cluster"], &held["kind"]), (&old, &"node".into()), "{held}");
    assert_eq!((&held["center"]["waiting"], &held["center"]["talking"]), (&1.into(), &1.into()));
    let founded = found_anew(&mut lab, "recover", &left).await;
    assert_ne!(founded["cluster"], old);
    assert!(!is_admitted(&lab, &old_token), "the lost majority may have revoked it");
    json(&lab, &[0], &["cluster", "confirm-restore"]);
    assert!(is_admitted(&lab, &old_token));

    // The one conversation goes on, and the other caller is next.
    desk.wait_hears_more(talks.sender_tag(), 50, PATIENCE_MS).await.unwrap();
    json(&lab, &[0], &["agent", "login", &agents[1].name]);
    let second = phones[1].wait_call(PATIENCE_MS).await.unwrap();
    waits.wait_hears_more(second.sender_tag(), 50, PATIENCE_MS).await.unwrap();
    let ids = |rows: &Value| -> Vec<Value> {
        rows.as_array().unwrap().iter().map(|row| row["id"].clone()).collect()
    };
    assert_eq!(ids(&json(&lab, &[0], &["contact", "list"])["contacts"]), ids(&before));

    lab.cluster.start_node(1).unwrap();
    lab.cluster.until_answers(1).await.unwrap();
    let address = format!("{}:{CLUSTER_PORT}", lab.cluster.sip(1).ip());
    assert_eq!(json(&lab, &[0], &["cluster", "join", &address])["voters"].as_u64(), Some(2));
    lab.cluster.until_up(&[0, 1]).await.unwrap();
    let planned = json(&lab, &[0], &["cluster", "remove", "3", "--dry-run"]);
    assert_eq!(planned["now"]["voters"], planned["after"]["voters"], "it has no vote any more");
    let removed = json(&lab, &[0], &["cluster", "remove", "3", "--yes"]);
    assert_eq!(removed["voters"].as_u64(), Some(2));

    for (call, at_desk) in [(talks, desk), (waits, second)] {
        call.hang_up().await.unwrap();
        at_desk.wait_ended(PATIENCE_MS).await.unwrap();
    }
    world.stop(5_000).await.unwrap();
    lab.end();
}

/// The largest table is half as long. The node may have the same file under another name, and keeps it whole.
fn lose_half_of_a_file(folder: &Path) {
    let files = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let tables = files.filter(|path| path.extension().is_some_and(|end| end == "sst"));
    let table = tables.max_by_key(|path| fs::metadata(path).unwrap().len()).unwrap();
    let bytes = fs::read(&table).unwrap();
    fs::remove_file(&table).unwrap();
    fs::write(&table, &bytes[..bytes.len() / 2]).unwrap();
}

// Goal: a backup of a running cluster is brought back on a new disk as another cluster, with everything that was
// configured when it was taken, and nothing of what came after. One taken without a majority says what it lacks, and a
// damaged one that another is needed. Without the old directory, its tokens and webhooks wait for an operator's word.
#[tokio::test(flavor = "multi_thread")]
async fn a_backup_is_brought_back() {
    let mut lab = Lab::start().await;
    json(&lab, &[0], &["queue", "put", "before"]);
    let old_token = token(&lab, "crm --role admin");
    let receiver = format!("http://{}:8080/events", lab.cluster.sip(0).ip());
    json(&lab, &[0], &["webhook", "put", "crm", "--url", &receiver]);
    let taken = json(&lab, &[0], &["cluster", "backup", "monday"]);
    let backup = PathBuf::from(taken["directory"].as_str().unwrap());
    json(&lab, &[0], &["queue", "put", "after"]);
    assert!(refused(&lab, &["cluster", "backup", "../monday"]).contains("cannot name a backup"));
    assert!(refused(&lab, &["cluster", "backup", "monday"]).contains("another name"));

    lab.cluster.stop_node(1).unwrap();
    lab.cluster.stop_node(2).unwrap();
    let alone = lab.tandem(&[0], &["cluster", "backup", "alone"]);
    assert_eq!(alone.status.code(), Some(9), "{alone:?}");
    assert!(String::from_utf8_lossy(&alone.stderr).contains("is missing"), "{alone:?}");
    lab.cluster.stop_node(0).unwrap();
    let alone = backup.with_file_name("alone");
    let held = json(&lab, &[0], &["cluster", "inspect", alone.to_str().unwrap()]);
    let as_of: jiff::Timestamp = held["center"]["as_of"].as_str().unwrap().parse().unwrap();
    assert!(as_of.duration_until(jiff::Timestamp::now()).as_hours() < 1, "{held}");
    lose_half_of_a_file(&alone.join("sealed/db"));
    let said = refused(&lab, &["cluster", "inspect", alone.to_str().unwrap()]);
    assert!(said.contains("take another one") && !said.contains("cluster replace"), "{said}");

    let (data, config) = (folder(&lab, 0).join("data"), folder(&lab, 0).join("node.toml"));
    let (backup_text, config) = (backup.to_str().unwrap(), config.to_str().unwrap());
    let words = ["cluster", "restore", "--yes", "--from", backup_text, "--config", config];
    assert!(refused(&lab, &words).contains("not empty"), "the node's own directory is there");
    fs::remove_dir_all(&data).unwrap();
    let words = ["cluster", "recover", "--yes", "--from", backup_text, "--config", config];
    assert!(refused(&lab, &words).contains("cluster restore"));
    found_anew(&mut lab, "restore", &backup).await;
    let queues = lab.cluster.api(0).unwrap().queues().await.unwrap();
    let names: Vec<String> = queues.into_iter().filter_map(|row| Some(row.queue?.name)).collect();
    assert_eq!(names, ["before"]);
    assert!(!is_admitted(&lab, &old_token));
    let is_warned = async || {
        let status = json(&lab, &[0], &["cluster", "status"]);
        Ok(status["warnings"].to_string().contains("confirm-restore"))
    };
    lab.cluster.until("the status asks for the confirmation", is_warned).await.unwrap();
    let is_held = || json(&lab, &[0], &["webhook", "list"]).to_string().contains("confirm-restore");
    lab.cluster.until("the webhook waits", async || Ok(is_held())).await.unwrap();
    json(&lab, &[0], &["cluster", "confirm-restore"]);
    assert!(is_admitted(&lab, &old_token));
    lab.cluster.until("the webhook goes on", async || Ok(!is_held())).await.unwrap();

    // One voter alone keeps time: whoever waits for too long leaves.
    json(&lab, &[0], &["queue", "put", "brief", "--wait-max", "1"]);
    json(&lab, &[0], &["queue", "number", "brief-chat", "--queue", "brief"]);
    let words = ["contact", "add", "--to", "brief-chat", "--channel", "chat", "--from", "dora"];
    json(&lab, &[0], &words);
    let is_gone = async || Ok(lab.cluster.api(0)?.contacts().await?.is_empty());
    lab.cluster.until("who waited too long has left", is_gone).await.unwrap();
    lab.end();
}

// Goal: who was in a call when everything stopped is hung up by the cluster that a backup of before begins, and does not
// hear music for ever.
#[tokio::test(flavor = "multi_thread")]
async fn a_restored_cluster_hangs_up_the_calls_of_before() {
    let mut lab = Lab::start().await;
    let world = World::start(WorldOptions::default()).await.unwrap();
    let trunk = center::trunk(&lab.cluster, &world, 0).await.unwrap();
    json(&lab, &[0], &["queue", "put", "before"]);
    json(&lab, &[0], &["queue", "number", "900", "--queue", "before"]);
    let taken = json(&lab, &[0], &["cluster", "backup", "monday"]);
    let nodes = Some(vec![Server::udp(lab.cluster.sip(0))]);
    let plan = CallPlan { nodes, ..CallPlan::to("900").from("+442079460089") };
    let call = trunk.call(plan).await.unwrap();
    call.wait_established(PATIENCE_MS).await.unwrap();
    for node in 0..3 {
        lab.cluster.kill_node(node).unwrap();
    }
    let (data, config) = (folder(&lab, 0).join("data"), folder(&lab, 0).join("node.toml"));
    let old = folder(&lab, 0).join("data.old");
    fs::rename(&data, &old).unwrap();
    let words = ["cluster", "restore", "--yes", "--from", taken["directory"].as_str().unwrap()];
    let rest = ["--config", config.to_str().unwrap(), "--calls-of", old.to_str().unwrap()];
    json(&lab, &[0], &[&words[..], &rest].concat());
    lab.cluster.start_node(0).unwrap();
    let end = call.wait_ended(PATIENCE_MS).await.unwrap().end;
    assert!(matches!(end, Some(EndCause::HungUpThere { .. })), "{end:?}");
    world.stop(5_000).await.unwrap();
    lab.end();
}
