//! Calls without audio: what one costs beside Kamailio, and what many at once take of the nodes' memory.

use std::{fs, net::SocketAddr, time::Duration};

use anyhow::{Context, Result};
use tandem_bench::report::{Bound, Report, count, number};

use crate::{
    Setup,
    center::{Center, SITES},
    process::{self, Running, Used, until},
    sipp::{AGENTS_ADDRESS, AGENTS_PORT, Calls, register},
};

const CALLS: usize = 1_800;
/// Long enough for an agent to answer.
const CALL_LENGTH: Duration = Duration::from_secs(2);
const TIMES_MAX: f64 = 3.0;
const CALLS_AT_ONCE: usize = 2_000;
/// How long all of them stand together.
const TOGETHER: Duration = Duration::from_secs(15);
const DIALOG_BYTES_MAX: f64 = 8_000.0;
const PROXY: ([u8; 4], u16) = ([127, 93, 8, 1], 5_080);

pub(crate) async fn cost(report: &mut Report, setup: &Setup) -> Result<()> {
    let each = setup.share_of(CALLS) / SITES;
    let (calls, rate) = (each * SITES, setup.calls_per_second());
    report.heading(&format!("A call without audio: {}, {rate} a second", count(calls)));
    let peer = through_kamailio(setup, each).await?.per(calls);
    let dir = tempfile::tempdir()?;
    // Twice as many agents as are busy.
    let agents = 2 * rate * CALL_LENGTH.as_secs() as usize;
    let center = Center::open(dir.path(), setup, agents).await?;
    register(dir.path(), &center).await?;
    let (nodes, relays) = (center.nodes()?, center.relays()?);
    let before = (center.log_entries().await?, Used::by(&nodes)?, Used::by(&relays)?);
    Calls::start(dir.path(), setup, servers(&center), each, CALL_LENGTH)
        .await?
        .until_done()
        .await?;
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
    report.judge("processor time of a call", times, Bound::AtMost, TIMES_MAX, "times Kamailio's");
    Ok(())
}

async fn through_kamailio(setup: &Setup, each: usize) -> Result<Used> {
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
    Calls::start(dir.path(), setup, [address; SITES], each, CALL_LENGTH)
        .await?
        .until_done()
        .await?;
    Ok(used()? - before)
}

pub(crate) async fn at_once(report: &mut Report, setup: &Setup) -> Result<()> {
    let each = setup.share_of(CALLS_AT_ONCE).div_ceil(SITES);
    let calls = each * SITES;
    report.heading(&format!("{} calls without audio at once", count(calls)));
    let dir = tempfile::tempdir()?;
    let center = Center::open(dir.path(), setup, calls).await?;
    register(dir.path(), &center).await?;
    let nodes = center.nodes()?;
    let length = Duration::from_secs((calls / setup.calls_per_second()) as u64) + TOGETHER;
    let running = Calls::start(dir.path(), setup, servers(&center), each, length).await?;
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
