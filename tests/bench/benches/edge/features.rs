//! What TLS, a flow and recording add to a call, and what compacting adds to a decision.

use std::{
    fs,
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use tandem_bench::report::{Bound, Report, count, number};
use tandem_phone::{CallPlan, HangUp, Transport};
use tokio::time::{interval, sleep};

use crate::{
    CALLS_PER_SECOND, Setup,
    center::{Center, NUMBER},
    floor::{Floor, caller_number},
    process::{PATIENCE, Used},
    recording::{hang_up, set_record, until_connected},
};

const CALLING_S: usize = 20;
const TALK_MS: u64 = 2_000;
/// A recording is stored within this time after its call.
const STORING: Duration = Duration::from_secs(5);
const RECORDED_CALLS: usize = 100;
/// Compacting so much audio outlasts the decisions.
const RECORDED_FOR: Duration = Duration::from_secs(40);
const DECISIONS: usize = 1_500;
const DECISION_EVERY: Duration = Duration::from_millis(10);

const FLOW: &str = r#"
[[calendar]]
name = "office"
source = "zone Europe/London; mon-fri 09:00-17:00"

[[flow]]
name = "main"
step = [
    { name = "open", hours = "office", otherwise = "note" },
    { name = "note", set = { attributes = { shift = "day" } } },
]
"#;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd)]
enum Features {
    None,
    Tls,
    AndFlow,
    AndRecording,
}

pub(crate) async fn cost(report: &mut Report, setup: &Setup) -> Result<()> {
    let rate = setup.rate(CALLS_PER_SECOND);
    report.heading(&format!("A call of two seconds with audio, {rate} a second"));
    let (mut rows, mut nodes_us) = (Vec::new(), Vec::new());
    for (what, features) in [
        ("plain", Features::None),
        ("TLS and SRTP", Features::Tls),
        ("and a flow", Features::AndFlow),
        ("and recording", Features::AndRecording),
    ] {
        let [nodes, relays] = cost_with(setup, rate, features).await?;
        rows.push(vec![what.to_owned(), number(nodes.all_us / 1e3), number(relays.all_us / 1e3)]);
        nodes_us.push(nodes.all_us);
    }
    report.table(&["", "processor ms of three nodes", "of their relays"], &rows);
    let times = nodes_us[3] / nodes_us[0];
    report.judge("the nodes' time with all three", times, Bound::AtMost, 1.5, "of a plain call's");
    Ok(())
}

/// What one call takes of the nodes, and of the relays.
async fn cost_with(setup: &Setup, rate: usize, features: Features) -> Result<[Used; 2]> {
    let dir = tempfile::tempdir()?;
    let center = Center::open_for_tls(dir.path(), setup, 4 * rate).await?;
    if features >= Features::AndFlow {
        let file = dir.path().join("flow.toml");
        let number = format!("[[number]]\nnumber = '{NUMBER}'\nqueue = 'q'\nflow = 'main'");
        fs::write(&file, format!("{FLOW}\n{number}"))?;
        center.cluster.tandem(&["config", "apply", &file.display().to_string(), "--yes"])?;
    }
    if features >= Features::AndRecording {
        set_record(&center, "always").await?;
    }
    let transport = if features >= Features::Tls { Transport::Tls } else { Transport::Udp };
    let floor = Floor::open_on(&center, transport).await?;
    let (nodes, relays) = (center.nodes()?, center.relays()?);
    let before = [Used::by(&nodes)?, Used::by(&relays)?];
    let (mut pace, mut calls) = (interval(Duration::from_secs(1) / rate as u32), Vec::new());
    for (place, trunk) in floor.trunks.iter().cycle().take(rate * CALLING_S).enumerate() {
        pace.tick().await;
        let plan = CallPlan::to(NUMBER).from(&caller_number(place));
        calls.push(trunk.call(plan.hanging_up(HangUp::AfterAgentHeard { ms: TALK_MS })).await?);
    }
    for call in &calls {
        let ended = call.wait_ended(PATIENCE.as_millis() as u64).await?;
        ensure!(!ended.media.senders.is_empty(), "a caller has heard no agent");
    }
    sleep(STORING).await;
    let used = [Used::by(&nodes)? - before[0], Used::by(&relays)? - before[1]];
    floor.close().await?;
    Ok(used.map(|used| used.per(calls.len())))
}

pub(crate) async fn compacting(report: &mut Report, setup: &Setup) -> Result<()> {
    let calls = setup.share_of(RECORDED_CALLS);
    report.heading(&format!("Decisions after {} recorded calls", count(calls)));
    let dir = tempfile::tempdir()?;
    let center = Center::open(dir.path(), setup, calls).await?;
    let floor = Floor::open(&center).await?;
    set_record(&center, "always").await?;
    let (mut rows, mut p99s_ms) = (Vec::new(), Vec::new());
    for compacts in [false, true] {
        if compacts {
            center.cluster.tandem(&["tenant", "set", "default", "--compact-recordings"])?;
        }
        let callers = floor.call(setup).await?;
        until_connected(&center, calls).await?;
        sleep(RECORDED_FOR).await;
        hang_up(&center, &callers).await?;
        sleep(STORING).await;
        let figures @ [_, p99_ms, _] = decide(&center).await?;
        let what = if compacts { "compacting" } else { "not compacting" };
        rows.push([[what.to_owned()].as_slice(), &figures.map(number)].concat());
        p99s_ms.push(p99_ms);
    }
    report.table(&["", "median ms", "p99 ms", "cores for the nodes"], &rows);
    report.judge("p99 beside compacting", p99s_ms[1] / p99s_ms[0], Bound::AtMost, 1.3, "times");
    floor.close().await
}

/// The median and the 99th percentile of a decision in milliseconds, and the cores that the nodes use meanwhile.
async fn decide(center: &Center) -> Result<[f64; 3]> {
    let (leader, nodes) = (center.cluster.api(center.cluster.leader().await?)?, center.nodes()?);
    let (began, before) = (Instant::now(), Used::by(&nodes)?);
    let (mut pace, mut times) = (interval(DECISION_EVERY), Vec::new());
    for agent in center.agents.iter().cycle().take(DECISIONS) {
        pace.tick().await;
        let asked = Instant::now();
        leader.set_ready(&agent.name).await?;
        times.push(asked.elapsed());
    }
    let cores = (Used::by(&nodes)? - before).all_us / began.elapsed().as_micros() as f64;
    times.sort_unstable();
    let [median, p99] =
        [50, 99].map(|percent| times[DECISIONS * percent / 100].as_secs_f64() * 1e3);
    Ok([median, p99, cores])
}
