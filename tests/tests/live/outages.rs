//! What the cluster says during and after an outage.

use serde_json::Value;
use tandem_chaos::cluster::Dress;
use tandem_lab::machine::{
    Invocation,
    clock::{Clock, Setting},
};

use crate::{
    access,
    configuration::json,
    support::{Lab, PATIENCE_MS},
};

const HOUR_MS: i64 = 3_600_000;

fn printed(lab: &Lab, node: usize, words: &str) -> String {
    String::from_utf8(lab.tandem(&[node], &words.split(' ').collect::<Vec<_>>()).stdout).unwrap()
}

/// Whether the log's time is so much later than the true one.
fn is_on_time(lab: &Lab, later_ms: i64) -> anyhow::Result<bool> {
    json(lab, &[0, 1, 2], &["queue", "put", "sales"]);
    let events = printed(lab, 0, "events --until-now --format json");
    let last: Value = serde_json::from_str(events.lines().last().unwrap_or("null"))?;
    let now_ms = jiff::Timestamp::now().as_millisecond() + later_ms;
    Ok(last["utc_ms"].as_i64().is_some_and(|at_ms| at_ms.abs_diff(now_ms) < PATIENCE_MS))
}

// Goal: after all nodes were down for an hour, the time is right as soon as they take calls.
#[tokio::test(flavor = "multi_thread")]
async fn the_clock_is_right_after_all_nodes_were_down() {
    let mut lab = Lab::start().await;
    lab.cluster.until("the cluster has a clock", async || is_on_time(&lab, 0)).await.unwrap();
    let clock = Clock::start(lab.cluster.plan().dir.join("clock")).unwrap();
    clock.set(Setting::step(HOUR_MS)).unwrap();
    for node in 0..3 {
        lab.cluster.kill_node(node).unwrap();
    }
    for node in 0..3 {
        let environment = clock.wrap(Invocation::default()).env;
        lab.cluster.dress(node, Dress { environment, ..Dress::default() }).unwrap();
        lab.cluster.start_node(node).unwrap();
    }
    lab.cluster.until_up(&[0, 1, 2]).await.unwrap();
    assert!(is_on_time(&lab, HOUR_MS).unwrap(), "the nodes take calls by an old clock");
    lab.end();
}

// Goal: a node that hears no majority, and so of no revocation, takes a token for 12 hours and no longer.
#[tokio::test(flavor = "multi_thread")]
async fn a_token_ends_at_a_node_without_a_majority() {
    let mut lab = access::start().await;
    lab.cluster.until("the cluster has a clock", async || is_on_time(&lab, 0)).await.unwrap();
    let token = access::token(&lab, "crm --role viewer");
    let local = serde_json::json!({ "consistency": "CONSISTENCY_LOCAL" });
    let list =
        async |lab: &Lab| lab.cluster.web(0, None)?.post("Queues/List", &token, &local).await;
    assert_eq!(list(&lab).await.unwrap().0, 200);

    let clock = Clock::start(lab.cluster.plan().dir.join("clock")).unwrap();
    clock.set(Setting::step(11 * HOUR_MS)).unwrap();
    lab.cluster.stop_node(0).unwrap();
    for node in [1, 2] {
        lab.cluster.kill_node(node).unwrap();
    }
    let environment = clock.wrap(Invocation::default()).env;
    lab.cluster.dress(0, Dress { environment, ..Dress::default() }).unwrap();
    lab.cluster.start_node(0).unwrap();
    let is_taken = async || Ok(list(&lab).await.is_ok_and(|(status, _)| status == 200));
    lab.cluster.until("the node takes the token", is_taken).await.unwrap();

    clock.set(Setting::step(13 * HOUR_MS)).unwrap();
    let is_refused = async || Ok(list(&lab).await?.1.contains("cannot check this credential"));
    lab.cluster.until("the node refuses the token", is_refused).await.unwrap();
}

// Goal: the status gives no round trip to a dead node, and a leader without a majority does not claim to lead.
#[tokio::test(flavor = "multi_thread")]
async fn the_status_claims_nothing_that_is_over() {
    let mut lab = Lab::start().await;
    lab.lead_at(0).await;
    let has_round_trip = |lab: &Lab| {
        let status = printed(lab, 0, "cluster status");
        status.lines().find(|row| row.contains("mil-1")).map(|row| row.contains(" ms"))
    };
    let is_measured = async || Ok(has_round_trip(&lab) == Some(true));
    lab.cluster.until("the round trip is measured", is_measured).await.unwrap();
    lab.cluster.kill_node(2).unwrap();
    let is_gone = async || Ok(has_round_trip(&lab) == Some(false));
    lab.cluster.until("the round trip is gone", is_gone).await.unwrap();

    lab.cluster.kill_node(1).unwrap();
    let is_modest = async || {
        let status = printed(&lab, 0, "cluster status --consistency local");
        Ok(status.contains("lon-1") && !status.contains(" leads"))
    };
    lab.cluster.until("nobody claims to lead", is_modest).await.unwrap();
}
