//! Drills and test calls, as an engineer runs them from the command line.

mod deadlines;
mod demo;
mod findings;
mod passing;

use std::{
    fs,
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

use serde_json::Value;
use tandem_chaos::cluster::Timing;

use crate::{access::operator, support::Lab};

/// These tests check order and counts. A busy machine must not make a drill miss its times.
const GENEROUS: &str = "--silence 15 --recovery 20";
const DRILL_WITHIN: Duration = Duration::from_secs(240);

/// A cluster with the default lease, which a busy machine does not use up.
async fn lab() -> Lab {
    Lab::start_with(Timing::BETWEEN_CITIES).await
}

/// `tandem drill run`, while it runs.
struct Running(Child);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Supervisor {
    Restarts,
    IsMissing,
}

impl Running {
    fn start(lab: &Lab, words: &str) -> Self {
        let plan = lab.cluster.plan();
        let mut command = Command::new(plan.programs.join("tandem"));
        command.args(["drill", "run", "--yes", "--output", "json"]).args(words.split(' '));
        command.env("TANDEM_CERTS", plan.dir.join("certs")).env("TANDEM_NODE", lab.api_address(0));
        let result = fs::File::create(plan.dir.join("drill.json")).unwrap();
        Self(command.stdout(result).stderr(Stdio::inherit()).spawn().unwrap())
    }

    /// Its JSON. The exit code must be 0 for `passed` alone.
    async fn result(mut self, lab: &mut Lab, supervisor: Supervisor) -> Value {
        let began = Instant::now();
        let status = loop {
            if let Some(status) = self.0.try_wait().unwrap() {
                break status;
            }
            assert!(began.elapsed() < DRILL_WITHIN, "the drill does not end");
            let dead: Vec<_> =
                (0..3).filter(|site| lab.cluster.running().all(|it| it != *site)).collect();
            tokio::time::sleep(Duration::from_millis(500)).await;
            for site in dead.into_iter().filter(|_| supervisor == Supervisor::Restarts) {
                lab.cluster.start_node(site).unwrap();
            }
        };
        let result: Value =
            serde_json::from_slice(&fs::read(lab.cluster.plan().dir.join("drill.json")).unwrap())
                .unwrap();
        assert_eq!(status.success(), result["verdict"] == "passed", "{result:#}");
        result
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        // It has ended, unless the test has failed.
        self.0.kill().ok();
        self.0.wait().unwrap();
    }
}

async fn drill(lab: &mut Lab, words: &str) -> Value {
    Running::start(lab, words).result(lab, Supervisor::Restarts).await
}

#[track_caller]
fn assert_ends(result: &Value, verdict: &str, finding: &str) {
    assert!(
        result["verdict"] == verdict && result["findings"].to_string().contains(finding),
        "{result:#}"
    );
}

/// Waits for a phase of the latest drill, and gives the site whose node runs it.
async fn until_phase(lab: &Lab, phase: &str) -> usize {
    let drill = || operator(lab, "drill status")["drill"].clone();
    lab.cluster.until(phase, async || Ok(drill()["phase"] == phase)).await.unwrap();
    let runner = drill()["run_by"].clone();
    (0..3).find(|site| runner == lab.cluster.name(*site)).unwrap()
}
