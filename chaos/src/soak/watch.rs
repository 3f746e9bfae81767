//! What the processes use over time, and the consoles that watch the center.

use std::{
    collections::BTreeMap,
    fs, io,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use anyhow::Result;
use http_body_util::BodyExt;
use serde::Serialize;
use serde_json::json;

use crate::{
    cluster::{LocalCluster, Process, Web},
    scenario::wan::Wan,
};

/// The unit of processor time in `/proc`.
const TICKS_PER_S: f64 = 100.0;

/// What all processes of one kind use together.
#[derive(Debug, Clone, Copy, Default, Serialize)]
pub(super) struct Use {
    pub(super) cores: f64,
    pub(super) memory_mb: f64,
}

#[derive(Debug, Clone, Copy, Default, Serialize)]
pub(super) struct Sample {
    pub(super) at_ms: u64,
    pub(super) nodes: Use,
    pub(super) relays: Use,
    /// The phones, and the network between the cities.
    pub(super) laboratory: Use,
    /// At all sites, without recordings and backups.
    pub(super) data_mb: f64,
    pub(super) recordings_mb: f64,
    /// What all hosts send to each other.
    pub(super) between_mbit_per_s: f64,
}

#[derive(Debug, Default)]
pub(super) struct Watch {
    pub(super) samples: Vec<Sample>,
    /// The processor time of each process at the last sample.
    ticks: BTreeMap<i32, u64>,
    /// What the hosts had sent to each other by then.
    between_bytes: u64,
}

impl Watch {
    pub(super) fn sample(
        &mut self,
        at_ms: u64,
        cluster: &LocalCluster,
        wan: &Wan,
        laboratory: &[i32],
    ) -> Result<()> {
        let since_ms = at_ms - self.samples.last().map_or(0, |last| last.at_ms);
        let sites = 0..cluster.places().len();
        let nodes = sites.clone().filter_map(|site| cluster.node(site).ok().map(Process::pid));
        let relays = sites.filter_map(|site| cluster.relay(site).ok().map(|relay| relay.pid()));
        let mut sample = Sample {
            at_ms,
            nodes: self.used(nodes, since_ms),
            relays: self.used(relays, since_ms),
            laboratory: self.used(laboratory.iter().copied(), since_ms),
            ..Sample::default()
        };
        for place in cluster.places() {
            let data = place.dir.join(&place.site.data_dir);
            let recordings_mb = megabytes(&data.join("recordings"))?;
            sample.recordings_mb += recordings_mb;
            sample.data_mb += (megabytes(&data)? - recordings_mb).max(0.0);
        }
        let before = std::mem::replace(&mut self.between_bytes, wan.bytes_between_hosts()?);
        if since_ms > 0 {
            sample.between_mbit_per_s =
                (self.between_bytes - before) as f64 * 8e-3 / since_ms as f64;
        }
        self.samples.push(sample);
        Ok(())
    }

    /// A process that is seen for the first time has its processor time counted from now on.
    fn used(&mut self, pids: impl Iterator<Item = i32>, since_ms: u64) -> Use {
        let mut used = Use::default();
        for (pid, (ticks, memory_kb)) in pids.filter_map(|pid| Some((pid, of_process(pid)?))) {
            let before = self.ticks.insert(pid, ticks).unwrap_or(ticks);
            used.cores +=
                ticks.saturating_sub(before) as f64 / TICKS_PER_S * 1e3 / since_ms.max(1) as f64;
            used.memory_mb += memory_kb as f64 / 1e3;
        }
        used
    }
}

/// Its processor time and resident memory, unless it has ended.
fn of_process(pid: i32) -> Option<(u64, u64)> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    let times = stat.rsplit_once(") ")?.1.split(' ').skip(11).take(2);
    let ticks = times.map(|time| time.parse::<u64>().ok()).sum::<Option<u64>>()?;
    let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let memory = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    Some((ticks, memory.trim().strip_suffix(" kB")?.parse().ok()?))
}

/// Files come and go while they are counted.
fn megabytes(path: &Path) -> io::Result<f64> {
    let count = || {
        let facts = fs::metadata(path)?;
        if facts.is_file() {
            return Ok(facts.len() as f64 / 1e6);
        }
        fs::read_dir(path)?.map(|entry| megabytes(&entry?.path())).sum::<io::Result<f64>>()
    };
    count()
        .or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(0.0) } else { Err(error) })
}

/// Reads the stream of a console, and goes on to the next node when it breaks or stalls. Counts the updates.
pub(super) async fn console(
    nodes: Vec<Web>,
    token: String,
    tenant: String,
    updates: Arc<AtomicU64>,
) -> Result<()> {
    const STALLS_AFTER: Duration = Duration::from_secs(15);
    for node in nodes.iter().cycle() {
        let request = json!({ "tenant": tenant });
        let opened =
            tokio::time::timeout(STALLS_AFTER, node.open("Center/Watch", &token, &request)).await;
        if let Ok(Ok(answer)) = opened {
            anyhow::ensure!(
                !answer.status().is_client_error(),
                "a console is refused: {}",
                answer.status()
            );
            let mut body = answer.into_body();
            while let Ok(Some(Ok(_))) = tokio::time::timeout(STALLS_AFTER, body.frame()).await {
                updates.fetch_add(1, Ordering::Relaxed);
            }
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    Ok(())
}
