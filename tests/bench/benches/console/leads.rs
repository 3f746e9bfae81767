//! Imports of leads into three nodes. The numbers come in no order, which costs the search for doubles most.

use std::{
    fs::{self, File},
    io::{BufWriter, Write},
    path::Path,
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use tandem_bench::report::{Bound, Report};
use tandem_chaos::cluster::{CITIES, LocalCluster, Loopback, Plan, Timing};

const NODES: usize = 3;
/// It has no factor in common with the 100 million numbers, so none comes twice.
const STEP: u64 = 61_803_399;

pub(crate) async fn run(report: &mut Report, programs: &Path) -> Result<()> {
    let dir = tempfile::tempdir()?;
    let plan = Plan::sites(dir.path(), programs, [127, 94], &CITIES[..NODES], Arc::new(Loopback));
    let mut cluster = LocalCluster::prepare(Plan { timing: Timing::BETWEEN_CITIES, ..plan })?;
    cluster.found().await?;
    cluster.tandem(&["queue", "put", "sales"])?;
    cluster.tandem(&["tenant", "set", "default", "--country", "+49", "--dial-region", "DE"])?;
    report.heading("Importing leads");
    report.say("The first import also fills the buffers of the stores, as any first load does.");
    for (campaign, leads, within_s) in [
        ("first", 1_000_000, 60.0),
        ("second", 1_000_000, 60.0),
        ("ten-million", 10_000_000, 600.0),
    ] {
        let path = dir.path().join("leads.csv");
        write_leads(&path, leads)?;
        cluster.tandem(&["campaign", "put", campaign, "--queue", "sales"])?;
        let (before, began) = (memory_mb(&cluster)?, Instant::now());
        let mut grown_mb: f64 = 0.0;
        let said = thread::scope(|scope| {
            let import = scope.spawn(|| {
                cluster.tandem(&["campaign", "import", campaign, &path.to_string_lossy()])
            });
            while !import.is_finished() {
                grown_mb = memory_mb(&cluster)?
                    .iter()
                    .zip(&before)
                    .map(|(now, before)| now - before)
                    .fold(grown_mb, f64::max);
                thread::sleep(Duration::from_millis(100));
            }
            import.join().ok().context("the import has panicked")?
        })?;
        ensure!(said.contains(&format!("\n{leads} leads added")), "{said}");
        report.judge(
            &format!("{leads} leads"),
            began.elapsed().as_secs_f64(),
            Bound::AtMost,
            within_s,
            "s",
        );
        report.judge("a node's memory grows meanwhile by", grown_mb, Bound::AtMost, 50.0, "MB");
    }
    (0..NODES).try_for_each(|site| cluster.kill_site(site))
}

fn write_leads(path: &Path, leads: u64) -> Result<()> {
    let mut file = BufWriter::new(File::create(path)?);
    writeln!(file, "Customer number;Name;Phone;Consent;Plan")?;
    for at in 0..leads {
        writeln!(file, "{at};Customer {at};0176 {:08};web form;Gold", at * STEP % 100_000_000)?;
    }
    Ok(file.flush()?)
}

/// What each node has resident.
fn memory_mb(cluster: &LocalCluster) -> Result<Vec<f64>> {
    let of_node = |node| {
        let status = fs::read_to_string(format!("/proc/{}/status", cluster.node(node)?.pid()))?;
        let kb = status.lines().find_map(|line| {
            line.strip_prefix("VmRSS:")?.trim().strip_suffix(" kB")?.parse::<f64>().ok()
        });
        Ok(kb.context("VmRSS")? / 1e3)
    };
    (0..NODES).map(of_node).collect()
}
