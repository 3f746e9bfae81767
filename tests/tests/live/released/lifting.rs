//! Three nodes of release 0.3.0 that were killed under load start with today's program, and lift themselves.

use std::{collections::BTreeSet, path::Path};

use serde_json::Value;

use super::{Release, finish_upgrade, reading::EVENTS, samples_block, three_sites};
use crate::{
    configuration::json,
    support::{Lab, programs},
    upgrade::until_equal,
};

// Goal (R7): the nodes' rows stand at different entries. One node waits alone and is killed again, and the third comes when the
// others have gone on. The cluster keeps its identity, and each node has all that release 0.3.0 had acknowledged.
#[tokio::test(flavor = "multi_thread")]
async fn a_killed_cluster_of_format_3_lifts_itself() {
    let release = Release::all().remove(2);
    let mut lab = Lab::prepare_at(samples_block().await, |dir, block| {
        release.unpack("killed.tar.gz", dir);
        three_sites::plan(dir, &programs(), block)
    });
    let cluster = cluster_of(&lab.cluster.places()[0].dir);
    lab.cluster.start_node(0).unwrap();
    let waits = async || {
        let refusal = lab.tandem(&[0], &["queue", "list"]).stderr;
        Ok(String::from_utf8(refusal)?.contains("data is of an older release"))
    };
    lab.cluster.until("the first node says why it waits", waits).await.unwrap();
    lab.cluster.kill_site(0).unwrap();

    (0..2).for_each(|node| lab.cluster.start_node(node).unwrap());
    lab.cluster.until_up(&[0, 1]).await.unwrap();
    json(&lab, &[0], &["queue", "put", "after-the-lift"]);
    lab.cluster.start_node(2).unwrap();
    has_all(&lab, &cluster, &release.text("killed.txt")).await;
    lab.end();
}

/// The identity in a stopped node's directory.
pub(super) fn cluster_of(place: &Path) -> Value {
    super::reading::inspect(&programs(), &place.join("data"))["cluster"].clone()
}

/// `acknowledged` has a line for each command: the kind of its event, and its contact.
pub(super) async fn has_all(lab: &Lab, cluster: &Value, acknowledged: &str) {
    lab.cluster.until_up(&[0, 1, 2]).await.unwrap();
    finish_upgrade(lab).await;
    assert_eq!(json(lab, &[2], &["cluster", "status"])["cluster"], *cluster);
    let acknowledged: BTreeSet<String> = acknowledged.lines().map(str::to_owned).collect();
    assert!(acknowledged.len() > 20, "{acknowledged:?}");
    let told = |node: usize| -> BTreeSet<String> {
        let events = String::from_utf8(lab.tandem(&[node], EVENTS).stdout).unwrap();
        let events = events.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
        let line = |event: Value| {
            Some(format!("{} {}", event["kind"].as_str()?, event["contact"].as_str()?))
        };
        events.filter_map(line).collect()
    };
    // A node whose rows were behind the leader's fetches the history in between.
    let are_equal = async || Ok(told(0) == told(1) && told(0) == told(2));
    lab.cluster.until("all nodes have the same events", are_equal).await.unwrap();
    let told = told(0);
    assert_eq!(Vec::from_iter(acknowledged.difference(&told)), [""; 0]);
    let contacts_with = |kind: &str| -> BTreeSet<&str> {
        told.iter().filter_map(|line| line.strip_prefix(kind)).map(str::trim).collect()
    };
    let live = &contacts_with("contact-entered") - &contacts_with("contact-completed");
    let listed = json(lab, &[0], &["contact", "list"]);
    let listed =
        listed["contacts"].as_array().unwrap().iter().map(|row| row["id"].as_str().unwrap());
    assert_eq!(listed.collect::<BTreeSet<_>>(), live);
    until_equal(&lab.cluster).await;
}
