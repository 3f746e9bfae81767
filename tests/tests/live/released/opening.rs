//! Today's program runs a cluster on the samples of the first and of the newest release, and restores every release's
//! backup. Their callers' and agents' phones are gone. These tests need the samples' addresses,
//! so they run one at a time.

use std::{fs, net::SocketAddr, path::Path};

use serde_json::Value;
use tandem_chaos::{center, cluster::CLUSTER_PORT};
use tandem_node::rpc::contacts_client::ContactsClient;
use tandem_phone::{AnswerPolicy, PhoneConfig, Server, World, WorldOptions};

use super::{
    Release,
    content::{self, KEY, call, carrier, claim, contact_of, sites},
    figures, finish_upgrade,
    reading::{self, FILES, LONG_AGO, differences, recorded},
    samples_block,
};
use crate::{
    configuration::json,
    support::{Block, Lab, PATIENCE_MS, programs},
    upgrade::until_equal,
};

/// That of the phones in formats 1 to 3, whose samples do not name it. It is too short for a new one.
const EARLY_PASSWORD: &str = "laboratory";

/// The samples' cluster with today's program; nothing runs yet.
pub(super) async fn unpacked(release: &Release) -> Lab {
    if release.is_to_be_written("backup.json") {
        content::write(release).await;
    }
    let lab = Lab::prepare_at(samples_block().await, |dir, block| {
        release.unpack("store.tar.gz", dir);
        sites(dir, &programs(), block, 2)
    });
    content::call_out(&lab);
    lab
}

/// What a command prints.
pub(super) fn printed(lab: &Lab, node: usize, words: &[&str]) -> String {
    let output = lab.tandem(&[node], words);
    assert!(output.status.success(), "{words:?}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// A node's feed and queue log go on where the released program's end.
fn has_the_history(lab: &Lab, node: usize, release: &Release) {
    for (words, file) in FILES.iter().filter(|(words, _)| words[0] == "events") {
        let (written, read) = (release.text(file), printed(lab, node, words));
        assert!(written.lines().count() > 20, "{file} tells too little");
        for (written, read) in written.lines().zip(read.lines()) {
            let event =
                |line: &str| serde_json::from_str(line).unwrap_or(Value::String(line.into()));
            assert_eq!(differences(file, &event(written), &event(read)), [""; 0]);
        }
        assert!(read.lines().count() >= written.lines().count(), "{file} is cut off");
    }
}

/// Reports and the search show what the released program has counted and ended, also at the node that has joined.
async fn has_figures_and_records(lab: &Lab, counted: &Value) {
    let offered = |stats: &Value| -> Vec<_> {
        figures::sums(stats["queues"].as_array().unwrap())
            .values()
            .map(|row| (row["queue"].clone(), row["offered"].clone()))
            .collect()
    };
    for node in 0..2 {
        let is_shown = async || {
            let report = lab
                .tandem(&[node], &["stats", "--by", "all", "--from", LONG_AGO, "--output", "json"]);
            Ok(serde_json::from_slice(&report.stdout)
                .is_ok_and(|report| offered(&report) == offered(counted)))
        };
        lab.cluster.until("the old figures are in reports", is_shown).await.unwrap();
        let found =
            json(lab, &[node], &["contact", "search", "--queue", "sales", "--from", LONG_AGO]);
        assert!(
            found["records"].as_array().unwrap().iter().any(|row| row["billable_s"] != 0),
            "{found}"
        );
    }
}

/// The samples were written long ago, and the cluster's clock has stood still since then.
fn has_the_right_time(lab: &Lab) {
    let events = printed(lab, 0, reading::EVENTS);
    let last: Value = serde_json::from_str(events.lines().last().unwrap()).unwrap();
    let age_ms = jiff::Timestamp::now().as_millisecond() - last["utc_ms"].as_i64().unwrap();
    assert!(age_ms.unsigned_abs() < PATIENCE_MS, "the last event seems {age_ms} ms old");
}

/// A node with an empty disk gets the snapshot that the released program built.
async fn a_node_joins(lab: &mut Lab, release: &Release) {
    let snapshots = |lab: &Lab, node: usize| {
        let files = fs::read_dir(lab.cluster.places()[node].dir.join("data/snapshots")).unwrap();
        files.map(|file| file.unwrap().file_name()).collect::<Vec<_>>()
    };
    let released = snapshots(lab, 0);
    assert_eq!(released.len(), 1);
    lab.cluster.start_node(1).unwrap();
    lab.cluster.until_answers(1).await.unwrap();
    let address = SocketAddr::new(lab.cluster.sip(1).ip(), CLUSTER_PORT).to_string();
    json(lab, &[0], &["cluster", "join", &address, "--learner"]);
    lab.cluster.until_up(&[0, 1]).await.unwrap();
    assert_eq!(snapshots(lab, 1), released);
    until_equal(&lab.cluster).await;
    // What happened before the snapshot is not in it.
    let events = |node: usize| lab.tandem(&[node], reading::EVENTS).stdout;
    let is_fetched = async || Ok(events(1) == events(0));
    lab.cluster.until("the history is whole", is_fetched).await.unwrap();
    has_the_history(lab, 1, release);
}

/// Who was promised a call gets it, who was lost has their place when they call again, and both reach an agent, whose
/// phone has its old password.
async fn people_are_served(lab: &Lab, password: &str) {
    let world = World::start(WorldOptions::default()).await.unwrap();
    let policy = AnswerPolicy::answer_after(100);
    let amy = PhoneConfig::new("amy", "amy", lab.address(1, 100, 6_000))
        .registering(password, vec![Server::udp(lab.cluster.sip(0))])
        .with_policy(policy.clone());
    let amy = PhoneConfig { domain: Some("tandem".to_owned()), retry_after_ms: 200, ..amy };
    let amy = world.phone(amy).await.unwrap();
    amy.wait_registered(PATIENCE_MS).await.unwrap();
    let home = PhoneConfig::new("home", "+441632960004", carrier()).with_policy(policy);
    let home = world.phone(home).await.unwrap();
    let trunk = center::trunk(&lab.cluster, &world, 1).await.unwrap();
    let back = call(&trunk, "8100", 6).await;
    let line = json(lab, &[0], &["contact", "list", "--queue", "support"]);
    let line = line["contacts"].as_array().unwrap();
    let place = |is: &dyn Fn(&Value) -> bool| line.iter().position(is).unwrap();
    let theirs = contact_of(lab, 6).unwrap();
    assert!(
        place(&|row| row["id"] == *theirs)
            < place(&|row| row["state"] == "queued" && row["channel"] == "chat")
    );

    json(lab, &[0], &["agent", "ready", "amy"]);
    let desk = amy.wait_call(PATIENCE_MS).await.unwrap();
    let called = home.wait_call(PATIENCE_MS).await.unwrap();
    called.wait_hears_more(desk.sender_tag(), 50, PATIENCE_MS).await.unwrap();
    called.hang_up().await.unwrap();
    let desk = amy.wait_call(PATIENCE_MS).await.unwrap();
    back.wait_hears_more(desk.sender_tag(), 50, PATIENCE_MS).await.unwrap();
    back.hang_up().await.unwrap();
    desk.wait_ended(PATIENCE_MS).await.unwrap();
    world.stop(5_000).await.unwrap();
}

// Goal: a data directory that a released program left when it was killed, with calls and work under way, is opened by
// today's: everything is there, and goes on.
#[tokio::test(flavor = "multi_thread")]
async fn a_node_of_the_first_release_goes_on() {
    node_goes_on(Release::first()).await;
}

// Goal: the same for the newest release.
#[tokio::test(flavor = "multi_thread")]
async fn a_node_of_the_newest_release_goes_on() {
    node_goes_on(Release::newest()).await;
}

async fn node_goes_on(release: Release) {
    let mut lab = unpacked(&release).await;
    let written = recorded(&release.file("node.json"));
    lab.cluster.start_node(0).unwrap();
    reading::until_settled(&lab).await;
    finish_upgrade(&lab).await;
    assert_eq!(differences("", &written["readings"], &reading::all(&lab)), [""; 0]);
    has_the_history(&lab, 0, &release);
    // A command whose answer was lost with the released program is not done twice.
    let claims = ContactsClient::new(lab.cluster.api(0).unwrap().channel());
    let first = claims.clone().add(claim(KEY.to_owned())).await.unwrap().into_inner();
    let listed = json(&lab, &[0], &["contact", "list", "--tenant", "acme"]);
    assert_eq!(listed["contacts"][0]["id"], first.id);
    assert_eq!(listed["contacts"].as_array().unwrap().len(), content::CLAIMS);

    a_node_joins(&mut lab, &release).await;
    has_figures_and_records(&lab, &written["readings"]["stats --last 192"]).await;
    people_are_served(&lab, written["phone_password"].as_str().unwrap_or(EARLY_PASSWORD)).await;
    json(&lab, &[0], &["queue", "put", "new", "--requirement", "german"]);
    has_the_right_time(&lab);
    for gone in [2, 3] {
        // The node gives them up by itself half a minute after its start, which must not fall between the readings.
        let ended = contact_of(&lab, gone).map(|id| lab.tandem(&[0], &["contact", "end", &id]));
        assert_eq!(contact_of(&lab, gone), None, "{ended:?}");
    }
    let before = reading::all(&lab);
    lab.cluster.stop_node(0).unwrap();
    lab.cluster.start_node(0).unwrap();
    lab.cluster.until_up(&[0, 1]).await.unwrap();
    assert_eq!(differences("", &before, &reading::all(&lab)), [""; 0]);
    lab.end();
}

/// Applies the exported files, as docs/operating/configuration-as-files.md tells: who serves another tenant's queue does so
/// once that exists.
fn import(lab: &Lab, release: &Release) {
    content::put_prompt(lab);
    for (file, tenant) in
        [("center.toml", "default"), ("acme.toml", "acme"), ("center.toml", "default")]
    {
        let file = release.file(file);
        json(lab, &[0], &["config", "apply", file.to_str().unwrap(), "--yes", "--tenant", tenant]);
    }
    let callers = release.file("callers.txt");
    printed(lab, 0, &["callers", "import", callers.to_str().unwrap()]);
}

/// The exported files say what the cluster has.
fn fits(lab: &Lab, release: &Release) {
    for (file, tenant) in [("center.toml", "default"), ("acme.toml", "acme")] {
        let file = release.file(file);
        let plan = ["config", "plan", file.to_str().unwrap(), "--prune", "--tenant", tenant];
        assert_eq!(json(lab, &[0], &plan)["changes"], Value::Array(Vec::new()), "{file:?}");
    }
    assert_eq!(printed(lab, 0, &["callers", "export"]), release.text("callers.txt"));
}

// Goal: a released program's backup begins a new cluster, and its exported files give an empty one the same configuration.
#[tokio::test(flavor = "multi_thread")]
async fn backup_and_exports_of_the_first_release_are_taken_in() {
    backup_and_exports_are_taken_in(Release::first()).await;
}

// Goal: the same for the newest release.
#[tokio::test(flavor = "multi_thread")]
async fn backup_and_exports_of_the_newest_release_are_taken_in() {
    backup_and_exports_are_taken_in(Release::newest()).await;
}

// Goal: the backup of each release between those two begins a new cluster too.
#[tokio::test(flavor = "multi_thread")]
async fn backups_of_the_releases_between_are_restored() {
    let all = Release::all();
    for release in &all[1..all.len() - 1] {
        println!("format {}", release.number);
        restored(release).await.end();
    }
}

/// A new cluster on a release's backup, which shows what the released program showed after its own restore.
async fn restored(release: &Release) -> Lab {
    let mut lab = unpacked(release).await;
    reading::restore(&mut lab).await;
    finish_upgrade(&lab).await;
    let status = || json(&lab, &[0], &["cluster", "status"]).to_string();
    let waits = async || Ok(status().contains("confirm-restore"));
    lab.cluster.until("the restored cluster waits", waits).await.unwrap();
    json(&lab, &[0], &["cluster", "confirm-restore"]);
    let written = recorded(&release.file("backup.json"));
    assert_eq!(differences("", &written["readings"], &reading::all(&lab)), [""; 0]);
    has_the_history(&lab, 0, release);
    lab
}

async fn backup_and_exports_are_taken_in(release: Release) {
    let lab = restored(&release).await;
    fits(&lab, &release);

    // The exported trunk's host is among the samples' addresses, so this test keeps them until its end.
    let plan = |dir: &Path, block| sites(dir, &programs(), block, 1);
    let mut empty = Lab::prepare_at(Block::take(), plan);
    empty.cluster.found().await.unwrap();
    import(&empty, &release);
    fits(&empty, &release);
    empty.end();
    lab.end();
}
