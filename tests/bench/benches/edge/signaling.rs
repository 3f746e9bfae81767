//! Calls without audio: what one costs beside Kamailio, and what many at once take of the nodes' memory.

use std::{fs, net::SocketAddr, path::Path, time::Duration};

use anyhow::{Context, Result};
use tandem_bench::report::{Bound, Report, count, number};

use crate::{
    CALLS_PER_SECOND, Setup,
    center::{Center, SITES},
    process::{self, Running, Used, until},
    sipp::{AGENTS_ADDRESS, AGENTS_PORT, Calls, register},
};

/// Calls a second, and how many times Kamailio's processor time one of them may take.
const RATES: [(usize, f64); 2] = [(CALLS_PER_SECOND, 3.5), (200, 2.0)];
const CALLING_S: usize = 30;
/// Long enough for an agent to answer.
const CALL_LENGTH: Duration = Duration::from_secs(2);
const SOAK_CALLS_PER_SECOND: usize = 400;
const SOAK_S: usize = 600;
const SOAK_READINGS: usize = 10;
/// Memory counts as flat if the second half adds no more than this share.
const GROWTH_PERCENT_MAX: f64 = 5.0;
const CALLS_AT_ONCE: usize = 2_000;
/// How long all of them stand together.
const TOGETHER: Duration = Duration::from_secs(15);
const DIALOG_BYTES_MAX: f64 = 8_000.0;
const PROXY: ([u8; 4], u16) = ([127, 93, 8, 1], 5_080);

pub(crate) async fn cost(report: &mut Report, setup: &Setup) -> Result<()> {
    for (rate, times_max) in RATES {
        cost_at(report, setup, setup.rate(rate), times_max).await?;
    }
    Ok(())
}

/// A center with twice as many agents as this rate keeps busy.
async fn center_for(dir: &Path, setup: &Setup, rate: usize) -> Result<Center> {
    let center = Center::open(dir, setup, 2 * rate * CALL_LENGTH.as_secs() as usize).await?;
    register(dir, &center).await?;
    Ok(center)
}

async fn cost_at(report: &mut Report, setup: &Setup, rate: usize, times_max: f64) -> Result<()> {
    let calls = rate * CALLING_S;
    let each = calls / SITES;
    report.heading(&format!("A call without audio: {}, {rate} a second", count(calls)));
    let peer = through_kamailio(rate, each).await?.per(calls);
    let dir = tempfile::tempdir()?;
    let center = center_for(dir.path(), setup, rate).await?;
    let (nodes, relays) = (center.nodes()?, center.relays()?);
    let before = (center.log_entries().await?, Used::by(&nodes)?, Used::by(&relays)?);
    Calls::start(dir.path(), rate, servers(&center), each, CALL_LENGTH).await?.until_done().await?;
    let own = (Used::by(&nodes)? - before.1).per(calls);
    let relays = (Used::by(&relays)? - before.2).per(calls);
    let entries = (center.log_entries().await? - before.0) as f64 / calls as f64;
    let row = |name: &str, it: Used| {
        vec![name.to_owned(), number(it.all_us / 1e3), number(it.user_us / 1e3)]
    };
    report.table(
        &["", "processor ms", "of them outside the kernel"],
        &[row("Kamailio", peer), row("three nodes", own), row("their relays", relays)],
    );
    report.say(&format!("No call failed. Entries of the log for each: {}.", number(entries)));
    let times = own.all_us / peer.all_us;
    report.judge(
        &format!("processor time of a call, at {rate} a second"),
        times,
        Bound::AtMost,
        times_max,
        "times Kamailio's",
    );
    Ok(())
}

async fn through_kamailio(rate: usize, each: usize) -> Result<Used> {
    let (dir, address) = (tempfile::tempdir()?, SocketAddr::from(PROXY));
    let settings = dir.path().join("kamailio.cfg");
    let agents = format!("{AGENTS_ADDRESS}:{AGENTS_PORT}");
    fs::write(&settings, include_str!("kamailio.cfg").replace("@agents@", &agents))?;
    let (file, folder) = (settings.display(), dir.path().display());
    let arguments = format!("-f {file} -Y {folder} -l udp:{address} -m 256 -DD -E");
    let proxy = Running::start("/usr/sbin/kamailio", &arguments, dir.path().join("kamailio.log"))?;
    proxy.until_bound(address.port()).await?;
    let used = || Used::by(&process::family(proxy.pid())?);
    let before = used()?;
    Calls::start(dir.path(), rate, [address; SITES], each, CALL_LENGTH).await?.until_done().await?;
    Ok(used()? - before)
}

pub(crate) async fn soak(report: &mut Report, setup: &Setup) -> Result<()> {
    let rate = setup.rate(SOAK_CALLS_PER_SECOND);
    let calls = rate * SOAK_S;
    report.heading(&format!("{} calls without audio, {rate} a second", count(calls)));
    let dir = tempfile::tempdir()?;
    let center = center_for(dir.path(), setup, rate).await?;
    let nodes = center.nodes()?;
    let before = Used::by(&nodes)?;
    let running =
        Calls::start(dir.path(), rate, servers(&center), calls / SITES, CALL_LENGTH).await?;
    let (mut rows, mut readings) = (Vec::new(), Vec::new());
    for reading in 1..=SOAK_READINGS {
        let pause_s = SOAK_S / SOAK_READINGS;
        tokio::time::sleep(Duration::from_secs(pause_s as u64)).await;
        let (bytes, buffers) = (process::memory(&nodes)?, center.buffer_bytes()?);
        rows.push(vec![count(reading * pause_s), number(bytes / 1e6), number(buffers / 1e6)]);
        readings.push(bytes);
    }
    report.table(&["after s", "MB of three nodes", "of them in the stores' buffers"], &rows);
    running.until_done().await?;
    let each_ms = (Used::by(&nodes)? - before).per(calls).all_us / 1e3;
    report.say(&format!("No call failed. Each took the nodes {} ms.", number(each_ms)));
    // The stores' buffers fill and empty, so peaks are compared.
    let peak = |half: &[f64]| half.iter().copied().fold(0.0, f64::max);
    let (first, second) = readings.split_at(SOAK_READINGS / 2);
    let growth = 100.0 * (peak(second) / peak(first) - 1.0);
    report.judge(
        "growth of memory in the second half",
        growth,
        Bound::AtMost,
        GROWTH_PERCENT_MAX,
        "%",
    );
    Ok(())
}

pub(crate) async fn at_once(report: &mut Report, setup: &Setup) -> Result<()> {
    let each = setup.share_of(CALLS_AT_ONCE).div_ceil(SITES);
    let calls = each * SITES;
    report.heading(&format!("{} calls without audio at once", count(calls)));
    let dir = tempfile::tempdir()?;
    let center = Center::open(dir.path(), setup, calls).await?;
    register(dir.path(), &center).await?;
    let nodes = center.nodes()?;
    let rate = setup.rate(CALLS_PER_SECOND);
    let length = Duration::from_secs((calls / rate) as u64) + TOGETHER;
    let running = Calls::start(dir.path(), rate, servers(&center), each, length).await?;
    // The first calls also fill caches and pools.
    let mut readings = [(calls / 4, 0.0, 0.0), (calls, 0.0, 0.0)];
    for (connected, bytes, buffers) in &mut readings {
        let wanted = *connected;
        until(&format!("{wanted} callers talk to agents"), async || {
            *connected = center.connected().await?;
            Ok(*connected >= wanted)
        })
        .await
        .with_context(|| format!("{connected} talk now"))?;
        *bytes = process::memory(&nodes)?;
        *buffers = center.buffer_bytes()?;
    }
    running.until_done().await?;
    let [(few, before, buffers_before), (all, after, buffers_after)] = readings;
    let dialogs = (2 * (all - few)) as f64;
    let (grown, buffers) = ((after - before) / dialogs, (buffers_after - buffers_before) / dialogs);
    let each = grown - buffers;
    report.say(&format!(
        "No call failed. For each further dialog the three nodes together grew by {} bytes. {} of them went into the \
         stores' buffers, which are bounded. The rest is the owner's part, with its transactions and trace, and three \
         replicas of the rows.",
        number(grown),
        number(buffers)
    ));
    report.judge(
        "memory of a dialog, on all nodes",
        each,
        Bound::AtMost,
        DIALOG_BYTES_MAX,
        "bytes",
    );
    Ok(())
}

fn servers(center: &Center) -> [SocketAddr; SITES] {
    std::array::from_fn(|site| center.cluster.sip(site))
}
