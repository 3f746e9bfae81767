//! An upgrade node by node: two builds in one cluster, of which one supports a machine version that the other does
//! not know.

use std::{ffi::OsString, time::Duration};

use tandem_chaos::{
    check::digests::{DigestSeen, compare},
    cluster::{Dress, LocalCluster},
};
use tandem_node::rpc::contacts_client::ContactsClient;
use tandem_phone::AnswerPolicy;
use tandem_proto::api::v1::AddContactRequest;
use tokio::task::JoinSet;

use crate::{
    configuration::json,
    support::{Center, Lab, PATIENCE_MS, Shift, programs},
};

/// The coming version's program (`node/src/cluster/replica/next_version.rs`).
const NEXT: &str = "tandem-next";
/// More log entries than lie between two comparisons of the nodes' states.
const CHANGES: usize = 600;

/// The test's own build of it: xtask makes it beside the others.
fn next() -> &'static str {
    let built = programs().join(NEXT).is_file();
    assert!(built, "{NEXT} is not built: run `cargo xtask long --only next`");
    NEXT
}

/// Restarts a node with the coming version's program, which finds this word in its environment.
pub(crate) async fn becomes_next(lab: &mut Lab, index: usize, word: &str, value: OsString) {
    lab.cluster.stop_node(index).unwrap();
    lab.cluster.install(index, next()).unwrap();
    let environment = vec![(word.into(), value)];
    lab.cluster.dress(index, Dress { environment, ..Dress::default() }).unwrap();
    lab.cluster.start_node(index).unwrap();
    lab.cluster.until_answers(index).await.unwrap();
}

pub(crate) async fn version(cluster: &LocalCluster, index: usize) -> u32 {
    cluster.api(index).unwrap().status().await.unwrap().machine_version
}

/// Waits until all nodes that run have shown equal states behind the same log entries.
pub(crate) async fn until_equal(cluster: &LocalCluster) {
    let running: Vec<usize> = cluster.running().collect();
    let ids: Vec<u64> = running.iter().map(|index| cluster.places()[*index].id).collect();
    let mut seen = Vec::new();
    let equal = async || {
        for &index in &running {
            seen.extend(DigestSeen::of(&cluster.api(index)?.status_local().await?));
        }
        let compared = compare(&seen);
        assert!(compared.divergences.is_empty(), "{:?}", compared.divergences);
        Ok(compared.proves(&ids))
    };
    cluster.until("the nodes' states are compared", equal).await.unwrap();
}

/// Log entries that change something each.
pub(crate) async fn changes(cluster: &LocalCluster, index: usize, count: usize) {
    let api = cluster.api(index).unwrap();
    for change in 0..count {
        let state = if change % 2 == 0 { "draining" } else { "open" };
        api.set_site("mil", state).await.unwrap();
    }
    api.set_site("mil", "open").await.unwrap();
}

// Goal: a cluster is upgraded node by node, the leader included, while people talk and wait; before the last one it can
// go back. Nobody is lost, the states stay equal, and the coming machine version begins with the last node. A node of the old version is refused
// from then on, and says why.
#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_is_upgraded_under_calls() {
    let mut center = Center::start(2, AnswerPolicy::answer_after(100), Shift::Ready).await;
    center.fill(2, 2).await;
    let before = version(&center.lab.cluster, 0).await;
    for (site, program) in [(0, next()), (1, next()), (1, "tandem"), (1, next()), (2, next())] {
        center.stop(site).await;
        center.lab.cluster.install(site, program).unwrap();
        center.restart(site).await;
        until_equal(&center.lab.cluster).await;
        if site < 2 {
            assert_eq!(
                version(&center.lab.cluster, site).await,
                before,
                "not all support the next one"
            );
            let status = center.lab.tandem(&[site], &["cluster", "status"]);
            let said = String::from_utf8(status.stdout).unwrap();
            assert!(said.contains("an upgrade is under way") && said.contains("mil-1\n"), "{said}");
        }
    }
    let risen = async || Ok(version(&center.lab.cluster, 0).await == before + 1);
    center.lab.cluster.until("the machine version rises", risen).await.unwrap();
    changes(&center.lab.cluster, 1, 20).await;
    until_equal(&center.lab.cluster).await;
    let judgement = center.end_clean().await;
    assert_eq!(judgement.lost, 0);
}

/// Tasks that come in at a node, some at a time.
async fn tasks(lab: &Lab, index: usize, count: usize) {
    const AT_A_TIME: usize = 50;
    let channel = lab.cluster.api(index).unwrap().channel();
    for _ in 0..count / AT_A_TIME {
        let mut adding = JoinSet::new();
        for _ in 0..AT_A_TIME {
            let mut client = ContactsClient::new(channel.clone());
            let (to, channel) = ("support-tasks".into(), "task".into());
            let request = AddContactRequest { to, channel, ..AddContactRequest::default() };
            adding.spawn(async move { client.add(request).await.unwrap() });
        }
        adding.join_all().await;
    }
}

// Goal: the coming version has another row for each contact, and there are many: all are converted once the last node has
// it, a node that is killed then goes on from its disk, and the states are equal.
#[tokio::test(flavor = "multi_thread")]
async fn stored_rows_follow_an_upgrade() {
    const WAITING: usize = 5_000;
    let mut lab = Lab::start().await;
    json(&lab, &[0], &["queue", "put", "support", "--length-max", "10000"]);
    json(&lab, &[0], &["queue", "number", "support-tasks", "--queue", "support"]);
    tasks(&lab, 0, WAITING).await;
    let before = version(&lab.cluster, 0).await;
    for site in 0..3 {
        lab.cluster.stop_node(site).unwrap();
        lab.cluster.install(site, next()).unwrap();
        lab.cluster.start_node(site).unwrap();
        lab.cluster.until_answers(site).await.unwrap();
        lab.cluster.until_up(&[0, 1, 2]).await.unwrap();
    }
    let risen = async || Ok(version(&lab.cluster, 1).await == before + 1);
    lab.cluster.until("the machine version rises", risen).await.unwrap();
    lab.cluster.kill_node(0).unwrap();
    lab.cluster.start_node(0).unwrap();
    lab.cluster.until_up(&[0, 1, 2]).await.unwrap();
    changes(&lab.cluster, 1, 20).await;
    until_equal(&lab.cluster).await;
    let queues = lab.cluster.api(0).unwrap().queues().await.unwrap();
    assert_eq!(queues[0].waiting as usize, WAITING);
    lab.end();
}

// Goal: a program of the old version does not start on what the new one has written.
#[tokio::test(flavor = "multi_thread")]
async fn an_old_program_is_refused_after_an_upgrade() {
    let mut lab = Lab::prepare();
    for site in 0..3 {
        lab.cluster.install(site, next()).unwrap();
    }
    lab.cluster.found().await.unwrap();
    lab.cluster.stop_node(2).unwrap();
    changes(&lab.cluster, 0, 3).await;
    let config = lab.cluster.places()[2].dir.join("node.toml");
    let mut old = tokio::process::Command::new(programs().join("tandem"));
    let old = old.args(["node", "--config"]).arg(config).kill_on_drop(true).output();
    let old = tokio::time::timeout(Duration::from_millis(PATIENCE_MS), old).await;
    let old = old.expect("it goes on running").unwrap();
    let said = String::from_utf8_lossy(&old.stderr).into_owned();
    assert_eq!(old.status.code(), Some(5), "{said}");
    assert!(said.contains("start the newer Tandem that this node ran before"), "{said}");
    // With its own program it is back.
    lab.cluster.start_node(2).unwrap();
    lab.cluster.until_up(&[0, 1, 2]).await.unwrap();
    lab.end();
}

// Goal: a program whose new behaviour does not wait for its machine version gives other results than the others:
// the digests find it, and it leaves service; the others go on.
#[tokio::test(flavor = "multi_thread")]
async fn a_forgotten_gate_is_found() {
    let mut lab = Lab::start().await;
    let leader = lab.cluster.leader().await.unwrap();
    let wrong = (leader + 1) % 3;
    becomes_next(&mut lab, wrong, "TANDEM_NEXT_GATE", "forgotten".into()).await;
    changes(&lab.cluster, leader, CHANGES).await;
    let ended = async || Ok(!lab.cluster.running().any(|index| index == wrong));
    lab.cluster.until("the node has left", ended).await.unwrap();
    assert_eq!(lab.cluster.exit_code(wrong), Some(7), "{}", lab.cluster.tail(wrong));
    lab.cluster.forget_node(wrong).unwrap();
    changes(&lab.cluster, leader, 3).await;
    lab.end();
}
