//! The time from a caller's INVITE to their place in the line: one decision of the log, and what leads to it.

use std::{
    net::{SocketAddr, TcpListener},
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::{Duration, Instant},
};

use anyhow::{Context, Result, anyhow};
use futures_util::future::try_join_all;
use tandem_bench::report::{Bound, Report, count, number};
use tandem_chaos::cluster::Timing;
use tandem_phone::{CallPlan, HangUp};

use crate::{
    center::{self, Center, NUMBER, PATIENCE_MS, scrape},
    crowd::Crowd,
};

const PAIRS: usize = 5;
const CALLS: usize = 1_200;
const CALL_EVERY: Duration = Duration::from_millis(25);
const SCRAPE_EVERY: Duration = Duration::from_millis(10);
const QUEUES: usize = 100;
const AGENTS: u16 = 30;
const TIMES_MAX: f64 = 1.3;

/// What goes on beside the calls.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Company {
    Nobody,
    /// A scraper at the leader, 100 times a second, and a collector that takes connections and never answers.
    Monitors,
    /// See [`Crowd`].
    Crowd,
}

pub(crate) async fn run(report: &mut Report, programs: &Path, company: Company) -> Result<()> {
    report.heading(match company {
        Company::Crowd => {
            "From INVITE to 200, beside event readers, wrong passwords and a webhook that hangs"
        }
        _ => "From INVITE to 200, beside a hasty scraper and a collector that hangs",
    });
    let (mut rows, mut alone, mut beside) = (Vec::new(), Vec::new(), Vec::new());
    for _ in 0..PAIRS {
        let (quiet, _) = measure(programs, Company::Nobody).await?;
        let (pestered, served) = measure(programs, company).await?;
        let mut row = [quiet[0], quiet[1], pestered[0], pestered[1]].map(number).to_vec();
        row.push(served);
        rows.push(row);
        alone.push(quiet[1]);
        beside.push(pestered[1]);
    }
    report.table(
        &["alone: median ms", "p99 ms", "beside them: median ms", "p99 ms", "they got"],
        &rows,
    );
    let times = percentile(&mut beside, 50)? / percentile(&mut alone, 50)?;
    report.judge("median p99 beside them", times, Bound::AtMost, TIMES_MAX, "of that alone");
    Ok(())
}

fn percentile(values: &mut [f64], percent: usize) -> Result<f64> {
    values.sort_by(f64::total_cmp);
    values.get(values.len() * percent / 100).copied().context("no values")
}

/// The median and the 99th percentile in milliseconds, and what the company got meanwhile.
async fn measure(programs: &Path, company: Company) -> Result<([f64; 2], String)> {
    let dir = tempfile::tempdir()?;
    let mut cluster = center::prepare(dir.path(), programs, Timing::BETWEEN_CITIES)?;
    let collector = TcpListener::bind((cluster.sip(0).ip(), 0))?;
    if company == Company::Monitors {
        center::set(&cluster, &format!("otlp_endpoint = \"http://{}\"", collector.local_addr()?))?;
    }
    let center = Center::open(&mut cluster, QUEUES, AGENTS).await?;
    let crowd = match company {
        Company::Crowd => Some(Crowd::gather(&cluster, collector.local_addr()?).await?),
        _ => None,
    };
    let over = Arc::new(AtomicBool::new(company != Company::Monitors));
    let scraper = std::thread::spawn({
        let (leader, over) = (cluster.metrics(cluster.leader().await?), Arc::clone(&over));
        move || scrape_until(leader, &over)
    });
    let (mut calls, mut pace) = (Vec::new(), tokio::time::interval(CALL_EVERY));
    for (number, trunk) in center.trunks.iter().cycle().take(CALLS).enumerate() {
        pace.tick().await;
        let plan = CallPlan::to(NUMBER).from(&format!("+44163296{number:04}"));
        let call =
            trunk.call(CallPlan { hang_up: HangUp::AfterAnswer { ms: 200 }, ..plan }).await?;
        calls.push(tokio::spawn(async move {
            let report = call.wait_established(PATIENCE_MS).await?;
            let answered = report.answered_us.context("an answer")?;
            anyhow::Ok(answered.us_since(report.started_us) as f64 / 1e3)
        }));
    }
    let times: Result<Vec<f64>> = try_join_all(calls).await?.into_iter().collect();
    over.store(true, Relaxed);
    let scrapes = scraper.join().map_err(|_| anyhow!("the scraper panicked"))??;
    let served = match crowd {
        Some(crowd) => crowd.leave().await?,
        None => format!("{} scrapes", count(scrapes)),
    };
    for site in 0..3 {
        cluster.kill_site(site)?;
    }
    let mut times = times?;
    Ok(([percentile(&mut times, 50)?, percentile(&mut times, 99)?], served))
}

fn scrape_until(node: SocketAddr, over: &AtomicBool) -> Result<usize> {
    let (mut next, mut scrapes) = (Instant::now(), 0);
    while !over.load(Relaxed) {
        scrape(node)?;
        scrapes += 1;
        next += SCRAPE_EVERY;
        std::thread::sleep(next.saturating_duration_since(Instant::now()));
    }
    Ok(scrapes)
}
