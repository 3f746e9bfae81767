//! Forecasts and lost sites in a center of five sites, 10,000 agents and 1,000 queues with 20 weeks of figures.
//!
//! The figures are written into the stores of the stopped nodes. The leader is asked, because that costs a decision most.

use std::{path::Path, time::Instant};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use tandem_bench::report::{Bound, Report, number};
use tandem_chaos::cluster::LocalCluster;
use tandem_cluster::{
    figures::block::{Grain, Place, Subject},
    ids::{GroupId, TenantId},
};
use tandem_raft_store::Row;
use tandem_routing::{
    entity::QueueInterval,
    time::{ClusterTime, Millis, UtcMillis},
};
use tandem_seed::Dice;
use tokio::task::JoinSet;

use crate::{
    Client, history,
    live::{self, QUEUES},
    percentile,
};

const SITES: usize = 5;
const DAYS: u64 = 140;
const PAIRS: usize = 5;
/// A queue's mean contacts in a quarter of each hour. The center gets 404,000 a day.
const BY_HOUR: [u64; 24] =
    [1, 1, 1, 1, 1, 1, 2, 4, 7, 9, 10, 9, 7, 8, 8, 7, 6, 5, 4, 3, 2, 2, 1, 1];
const HANDLING: Millis = Millis(720_000);

pub(crate) async fn run(report: &mut Report, programs: &Path) -> Result<()> {
    let dir = tempfile::tempdir()?;
    let mut cluster = live::large_center(dir.path(), programs, SITES).await?;
    write_figures(&mut cluster).await?;
    let leader = cluster.leader().await?;
    let client = Client::sign_in(&cluster, leader).await?;

    let began = Instant::now();
    let week = answer(&client, "Planning/Forecast", json!({"from": "tomorrow", "days": 7})).await?;
    let week_s = began.elapsed().as_secs_f64();
    let made = (7 * 4 * QUEUES as u64 * BY_HOUR.iter().sum::<u64>()) as f64;
    let offered = week["total"]["offered"].as_f64().context("a forecast")?;
    ensure!((offered / made - 1.0).abs() < 0.02, "{offered} are forecast, and {made} were made");

    let (began, mut rows) = (Instant::now(), Vec::new());
    for site in &cluster.plan().sites {
        let total =
            answer(&client, "Planning/Staffing", day_without(&site.name)).await?["total"].take();
        let figures =
            ["offered", "service_level_with_all", "service_level", "service_level_with_more"];
        let figures = figures.map(|name| total[name].as_f64().map(number).unwrap_or_default());
        rows.push([site.name.clone()].into_iter().chain(figures).collect());
    }
    let losses_s = began.elapsed().as_secs_f64();
    report.heading("A day with each site lost");
    report.table(&["lost", "contacts", "service level %", "without it", "with more agents"], &rows);
    report.judge("a week's forecast", week_s, Bound::AtMost, 60.0, "s");
    report.judge("a day with each site lost", losses_s, Bound::AtMost, 300.0, "s");

    let times = cost_of_a_decision(report, &cluster, leader, &client).await?;
    report.judge("median p99 meanwhile", times, Bound::AtMost, 1.3, "of that alone");
    (0..SITES).try_for_each(|site| cluster.kill_site(site))
}

fn day_without(site: &str) -> Value {
    json!({"from": "tomorrow", "lost_sites": [site]})
}

async fn answer(client: &Client, call: &str, mut request: Value) -> Result<Value> {
    loop {
        let mut reply = client.call(call, request.clone()).await?;
        request["page_token"] = reply["next_page_token"].take();
        if request["page_token"] == "" {
            return Ok(reply);
        }
    }
}

async fn cost_of_a_decision(
    report: &mut Report,
    cluster: &LocalCluster,
    leader: usize,
    client: &Client,
) -> Result<f64> {
    let (mut talks, mut alone, mut meanwhile) = (JoinSet::new(), Vec::new(), Vec::new());
    live::measure(cluster, leader, &mut talks).await?;
    for _ in 0..PAIRS {
        alone.push(live::measure(cluster, leader, &mut talks).await?);
    }
    let site = &cluster.plan().sites[0].name;
    let asking = async {
        loop {
            answer(client, "Planning/Staffing", day_without(site)).await?;
        }
    };
    let measuring = async {
        for _ in 0..PAIRS {
            meanwhile.push(live::measure(cluster, leader, &mut talks).await?);
        }
        anyhow::Ok(())
    };
    tokio::select! {
        failed = asking => return failed,
        measured = measuring => measured?,
    }
    let row = |(one, other): (&[f64; 3], &[f64; 3])| {
        one.iter().chain(other).copied().map(number).collect()
    };
    report.heading("A decision, and the leader's processor, alone and while it plays a lost site");
    report.table(
        &[
            "alone: median ms",
            "p99 ms",
            "% of a core",
            "meanwhile: median ms",
            "p99 ms",
            "% of a core",
        ],
        &Vec::from_iter(alone.iter().zip(&meanwhile).map(row)),
    );
    let p99 = |all: &[[f64; 3]]| percentile(&mut Vec::from_iter(all.iter().map(|run| run[1])), 50);
    Ok(p99(&meanwhile)? / p99(&alone)?)
}

async fn write_figures(cluster: &mut LocalCluster) -> Result<()> {
    (0..SITES).try_for_each(|site| cluster.kill_node(site))?;
    let data = cluster.places().iter().map(|place| history::open(&place.dir.join("data")));
    let stores = data.collect::<Result<Vec<_>>>()?;
    let mut names = Vec::from_iter((0..QUEUES).map(|at| format!("q{at}")));
    names.sort();
    let now = jiff::Timestamp::now().as_millisecond().unsigned_abs() / Grain::Quarter.ms();
    let mut dice = Dice::new(DAYS);
    for day in Vec::from_iter(now - DAYS * 96..now).chunks(96) {
        let rows: Vec<Row> = day.iter().flat_map(|at| quarter(*at, &names, &mut dice)).collect();
        for store in &stores {
            store.history_import(rows.clone()).await?;
        }
    }
    for store in stores {
        store.close().await?;
    }
    (0..SITES).try_for_each(|site| cluster.start_node(site))?;
    for site in 0..SITES {
        cluster.until_answers(site).await?;
    }
    cluster.until_up(&Vec::from_iter(0..SITES)).await
}

fn quarter(since_1970: u64, names: &[String], dice: &mut Dice) -> Vec<Row> {
    let mean = BY_HOUR[(since_1970 % 96 / 4) as usize];
    let sums = names.iter().map(|name| {
        let offered = (0..4 * mean).filter(|_| dice.below(4) == 0).count() as u32;
        let talk = Millis(HANDLING.0 * u64::from(offered));
        let sums =
            QueueInterval { offered, answered: offered, handled: offered, talk, ..<_>::default() };
        (TenantId::DEFAULT, name.as_str(), sums)
    });
    let begins = UtcMillis(since_1970 * Grain::Quarter.ms());
    Place::first(Subject::Queue, Grain::Quarter, begins).blocks(GroupId(0), ClusterTime(0), sums)
}
