//! Instructions of three nodes for a call, counted by callgrind.
//!
//! Calls are made one after the other, at a fixed pace, and heartbeats are rare: neither batching nor waiting decides the figure.

use std::{ffi::OsString, fs, path::Path, process::Command, time::Duration};

use anyhow::{Context, Result, ensure};
use tandem_bench::report::{Bound, Report, number};
use tandem_chaos::cluster::{Dress, LocalCluster, Timing};
use tandem_phone::CallPlan;

use crate::center::{self, Center, NUMBER, PATIENCE_MS, scrape};

/// Calls between two scrapes: 15 seconds at 10 calls a second.
const CALLS: usize = 150;
/// What goes by the clock is then the same in every run.
const CALL_EVERY: Duration = Duration::from_millis(250);
/// Calls before the counting begins.
const WARM_UP: usize = 6;
const QUEUES: usize = 10;
const PAIRS: usize = 2;
const MORE_PERCENT_MAX: f64 = 2.0;
/// Callgrind makes a node fifty times slower.
const SLOW: Timing = Timing {
    heartbeat_ms: 1_000,
    election_min_ms: 5_000,
    election_max_ms: 8_000,
    lease_ms: 30_000,
    lease_margin_ms: 1_000,
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Telemetry {
    Off,
    On,
}

pub(crate) async fn run(report: &mut Report, programs: &Path) -> Result<()> {
    report.heading("Instructions of three nodes for a call");
    let (mut rows, mut off, mut on) = (Vec::new(), 0.0, 0.0);
    for _ in 0..PAIRS {
        let (without, pause) = measure(programs, Telemetry::Off).await?;
        let (with, scraping) = measure(programs, Telemetry::On).await?;
        // Nodes work on while callgrind is asked.
        let scraping = scraping - pause;
        rows.push([without, with, scraping].map(number).to_vec());
        (off, on) = (off + without, on + with + scraping);
    }
    report.table(&["off", "counting and tracing", &format!("one scrape / {CALLS}")], &rows);
    let what = "more instructions by counting, tracing and scraping";
    report.judge(what, (on / off - 1.0) * 100.0, Bound::AtMost, MORE_PERCENT_MAX, "%");
    Ok(())
}

/// Instructions for a call, and its share of a scrape of each node.
async fn measure(programs: &Path, telemetry: Telemetry) -> Result<(f64, f64)> {
    let dir = tempfile::tempdir()?;
    let mut cluster = center::prepare(dir.path(), programs, SLOW)?;
    if telemetry == Telemetry::Off {
        center::set(&cluster, "listen = \"off\"\nrelay_listen = \"off\"\ntrace_legs = 0")?;
    }
    for site in 0..3 {
        let out =
            format!("--callgrind-out-file={}", dir.path().join(format!("counts-{site}")).display());
        let before = ["valgrind", "--quiet", "--tool=callgrind", &out].map(OsString::from).to_vec();
        cluster.dress(site, Dress { before, ..Dress::default() })?;
    }
    let center = Center::open(&mut cluster, QUEUES, 1).await?;
    let scrape_all = || match telemetry {
        Telemetry::On => (0..3).try_for_each(|site| scrape(cluster.metrics(site)).map(drop)),
        Telemetry::Off => Ok(()),
    };
    calls(&center, WARM_UP).await?;
    scrape_all()?;
    count(&cluster, 1)?;
    calls(&center, CALLS).await?;
    let calling = count(&cluster, 2)?;
    scrape_all()?;
    let scraping = count(&cluster, 3)?;
    for site in 0..3 {
        cluster.kill_site(site)?;
    }
    Ok((calling / CALLS as f64, scraping / CALLS as f64))
}

async fn calls(center: &Center, count: usize) -> Result<()> {
    let phone = center.phones.first().context("an agent")?;
    let mut pace = tokio::time::interval(CALL_EVERY);
    for (number, trunk) in center.trunks.iter().cycle().take(count).enumerate() {
        pace.tick().await;
        let call = trunk.call(CallPlan::to(NUMBER).from(&format!("+44163296{number:04}"))).await?;
        let agent = phone.wait_call(PATIENCE_MS).await?;
        call.wait_hears(agent.sender_tag(), PATIENCE_MS).await?;
        call.hang_up().await?;
        agent.wait_ended(PATIENCE_MS).await?;
    }
    Ok(())
}

/// Instructions of all nodes since the dump before; callgrind numbers its dumps from 1.
fn count(cluster: &LocalCluster, dump: usize) -> Result<f64> {
    let mut instructions = 0.0;
    for site in 0..3 {
        let pid = format!("--pid={}", cluster.node(site)?.pid());
        let asked =
            Command::new("vgdb").args([&pid, "dump"]).output().context("vgdb, of valgrind")?;
        ensure!(asked.status.success(), "{}", String::from_utf8_lossy(&asked.stderr));
        let counts = fs::read_to_string(cluster.plan().dir.join(format!("counts-{site}.{dump}")))?;
        let total = counts.lines().find_map(|line| line.strip_prefix("totals: "));
        instructions += total.context("callgrind's totals")?.trim().parse::<f64>()?;
    }
    Ok(instructions)
}
