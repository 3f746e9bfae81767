//! 1,000 alert rules in the large, busy center of `live`.

use std::path::Path;

use anyhow::{Result, ensure};
use futures_util::{StreamExt, TryStreamExt, stream};
use serde_json::{Value, json};
use tandem_bench::report::{Bound, Report, number};
use tandem_cluster::alerts::Measure;
use tokio::task::JoinSet;

use crate::{
    Client,
    live::{PAIRS, large_center, measure},
    percentile,
};

const RULES: usize = 1_000;

/// The rules take turns at all measures. A break belongs to no queue, so those rules watch all agents, and some of them fire.
fn rule(at: usize) -> Value {
    let measure = Measure::ALL[at % Measure::ALL.len()];
    let queue = if measure == Measure::Break { String::new() } else { format!("q{at}") };
    let amber = if measure == Measure::Waiting { 0 } else { 60 };
    json!({"rule": {"name": format!("rule{at}"), "measure": measure.word(), "queue": queue, "amber": amber}})
}

pub(crate) async fn run(report: &mut Report, programs: &Path) -> Result<()> {
    let dir = tempfile::tempdir()?;
    let mut cluster = large_center(dir.path(), programs, 3).await?;
    let (leader, mut talks) = (cluster.leader().await?, JoinSet::new());
    let client = &Client::sign_in(&cluster, leader).await?;
    client.call("Agents/SetNotReady", json!({"name": "agent1"})).await?;
    let for_each_rule = async |name, request: fn(usize) -> Value| {
        let call = async |at| client.call(name, request(at)).await.map(drop);
        stream::iter(0..RULES).map(Ok).try_for_each_concurrent(8, call).await
    };
    measure(&cluster, leader, &mut talks).await?;
    let (mut rows, mut p99s, mut costs, mut fired) =
        (Vec::new(), [Vec::new(), Vec::new()], Vec::new(), 0);
    for _ in 0..PAIRS {
        let without = measure(&cluster, leader, &mut talks).await?;
        for_each_rule("Alerts/PutRule", rule).await?;
        let with = measure(&cluster, leader, &mut talks).await?;
        fired += client.call("Alerts/List", json!({})).await?["total"].as_u64().unwrap_or_default();
        for_each_rule("Alerts/RemoveRule", |at| json!({"name": format!("rule{at}")})).await?;
        rows.push([without, with].concat().into_iter().map(number).collect());
        p99s[0].push(without[1]);
        p99s[1].push(with[1]);
        costs.push(with[2] - without[2]);
    }
    ensure!(fired > 0, "no rule has fired");
    report.heading("A decision, and the leader's processor, without and with 1,000 alert rules");
    report.table(
        &[
            "without: median ms",
            "p99 ms",
            "% of a core",
            "with: median ms",
            "p99 ms",
            "% of a core",
        ],
        &rows,
    );
    report.say(&format!(
        "\nThe rules cost {} % of a core in the median.",
        number(percentile(&mut costs, 50)?)
    ));
    let times = percentile(&mut p99s[1], 50)? / percentile(&mut p99s[0], 50)?;
    report.judge("median p99 with them", times, Bound::AtMost, 1.2, "of that without");
    (0..3).try_for_each(|site| cluster.kill_site(site))
}
