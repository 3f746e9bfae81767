//! Reports the calls that this node has answered with 503 (`crates/cluster/src/figures/refusals.rs`). Until the cluster has
//! them they are kept in a file, because nodes are often restarted during an outage.

use std::{
    fs::{self, File},
    io::{self, Write},
    path::PathBuf,
    sync::Arc,
    time::Duration,
};

use tandem_cluster::{figures::refusals::Tally, history::HistoryCommand};
use tokio::{task::block_in_place, time::sleep};

use crate::{cluster::consensus::Core, node_config::Config};

const LOOK_EVERY: Duration = Duration::from_secs(1);
/// However many calls a node refuses, it adds no more than one command to the log in this time.
const REPORT_EVERY: Duration = Duration::from_secs(4);

/// Runs until the process ends.
pub(crate) async fn keep(core: Arc<Core>, config: Arc<Config>) {
    let file = config.node.data_dir.join("refused-calls");
    let mut saved = Saved { core: &core, file, tallies: Vec::new() };
    if let Err(error) = saved.read() {
        tracing::warn!(%error, file = %saved.file.display(), "the calls that this node had refused before its start cannot be read, so the figures lack them");
    }
    let save = async {
        loop {
            follow_clock(&core);
            sleep(LOOK_EVERY).await;
            if saved.is_stale() {
                block_in_place(|| saved.renew());
            }
        }
    };
    tokio::join!(save, report(&core));
}

fn follow_clock(core: &Core) {
    let Some(ahead_ms) = core.clock_offset_ms() else { return };
    let has_lease = core.lease.is_held();
    let known_ms = &mut core.observed.refusals.lock().clock_ahead_ms;
    // Without a lease, this node's idea of the cluster's time may lag by as long as the node was down.
    *known_ms = if has_lease { ahead_ms } else { ahead_ms.min(*known_ms) };
}

async fn report(core: &Core) {
    loop {
        sleep(LOOK_EVERY).await;
        let report = unreported(core);
        if report.is_empty() || !core.lease.is_held() {
            continue;
        }
        match core.propose(HistoryCommand::ReportRefused(report.clone()).into(), REPORT_EVERY).await
        {
            Ok(Ok(_)) => core.observed.refusals.lock().tallies.reported(&report),
            outcome => tracing::debug!(?outcome, "refused calls are reported again later"),
        }
        sleep(REPORT_EVERY - LOOK_EVERY).await;
    }
}

pub(crate) fn unreported(core: &Core) -> Vec<Tally> {
    core.observed.refusals.lock().tallies.unreported()
}

/// The file, and what it holds.
struct Saved<'a> {
    core: &'a Core,
    file: PathBuf,
    tallies: Vec<Tally>,
}

impl Saved<'_> {
    fn read(&mut self) -> io::Result<()> {
        if fs::exists(&self.file)? {
            self.tallies = serde_json::from_slice(&fs::read(&self.file)?)?;
            self.core.observed.refusals.lock().tallies.inherit(&self.tallies);
        }
        Ok(())
    }

    fn is_stale(&self) -> bool {
        self.tallies != unreported(self.core)
    }

    fn renew(&mut self) {
        self.tallies = unreported(self.core);
        if let Err(error) = self.write() {
            tracing::warn!(%error, file = %self.file.display(), "the count of refused calls cannot be saved, so a restart would lose it");
        }
    }

    fn write(&self) -> io::Result<()> {
        let draft = self.file.with_extension("new");
        let mut file = File::create(&draft)?;
        file.write_all(&serde_json::to_vec(&self.tallies)?)?;
        file.sync_all()?;
        fs::rename(draft, &self.file)
    }
}

impl Drop for Saved<'_> {
    /// A node that stops in order refuses calls up to its end.
    fn drop(&mut self) {
        if self.is_stale() {
            self.renew();
        }
    }
}
