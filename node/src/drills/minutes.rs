//! The report of a step while it is written.

use anyhow::Result;
use tandem_cluster::{
    access::Proof,
    drills::{Drill, DrillCommand, StepId, Verdict},
    ids::NodeId,
    limits::STEP_REPORT_BYTES_MAX,
    node::Node,
};
use tandem_drill::report::{self, Center, Measure, Moment};
use tandem_routing::time::Millis;
use tokio::time::Instant;

use super::{attributed, propose, words};
use crate::cluster::consensus::Core;

/// A node that is lost again and again must not fill the report.
const MOMENTS_MAX: usize = 80;

#[derive(Debug)]
pub(super) struct Minutes {
    pub(super) report: report::Step,
    began: Instant,
}

impl Minutes {
    /// Begins the report of a drill's running step.
    pub(super) fn begin(core: &Core, drill: &Drill, runner: NodeId) -> Self {
        let voters = core.voters();
        let center = core.store.read(|replica, _| {
            let machine = &replica.0;
            let show = |node: &Node| {
                let site =
                    machine.queue().sites().get(&node.site).map_or("", |site| site.name.as_str());
                format!(
                    "{} ({site}, {})",
                    node.name,
                    if voters.contains(&node.id) { "voter" } else { "learner" }
                )
            };
            Center {
                cluster: machine.header().cluster.to_string(),
                release: env!("CARGO_PKG_VERSION").to_owned(),
                version: crate::VERSION.get().map(|&version| version.to_owned()),
                machine_version: machine.header().machine_version,
                configuration_version: machine.configuration_version(),
                lease_ms: core.config.lease_ms,
                nodes: machine.nodes().iter().filter(|node| node.is_member()).map(show).collect(),
            }
        });
        let mut report = report::Step {
            drill_name: drill.name.to_string(),
            drill_steps: drill.steps.iter().map(ToString::to_string).collect(),
            started_by: drill.started_by.clone(),
            began_utc_ms: core.utc().0,
            run_by: core.record(runner).map(|record| record.name().to_owned()).unwrap_or_default(),
            center,
            ..<_>::default()
        };
        if let Some(step) = drill.step() {
            (report.title, report.about) = (step.to_string(), words::about(step.kind).to_owned());
            report.not_tested = words::not_tested(step.kind);
            report.notice =
                core.store.read(|replica, _| words::notice(&replica.0, step, core.config.lease_ms));
        }
        Self { report, began: Instant::now() }
    }

    pub(super) fn now_ms(&self) -> u64 {
        self.began.elapsed().as_millis().try_into().unwrap_or(u64::MAX)
    }

    pub(super) fn note(&mut self, core: &Core, what: String) {
        tracing::info!(drill = self.report.title, what, "a drill goes on");
        if self.report.timeline.len() < MOMENTS_MAX {
            let (at_ms, index) = (self.now_ms(), *core.observed.applied.borrow());
            self.report.timeline.push(Moment { at_ms, index, what });
        }
    }

    /// A time beside its target. `of` is `test`, `real` or `cluster`.
    pub(super) fn time(
        &mut self,
        of: &str,
        what: &str,
        at_most: Option<Millis>,
        measured: Option<u64>,
    ) {
        let (what, of, unit, at_most) =
            (what.to_owned(), of.to_owned(), "ms".to_owned(), at_most.map(|most| most.0));
        self.report.measures.push(Measure { what, of, unit, at_most, measured });
    }

    /// A count that has no target.
    pub(super) fn count(&mut self, of: &str, what: &str, count: u64) {
        let (what, of, measured) = (what.to_owned(), of.to_owned(), Some(count));
        self.report.measures.push(Measure { what, of, measured, ..Measure::default() });
    }

    /// A count of things that must not be.
    pub(super) fn none(&mut self, of: &str, what: &str, count: u64) {
        let (what, of) = (what.to_owned(), of.to_owned());
        self.report.measures.push(Measure {
            what,
            of,
            unit: String::new(),
            at_most: Some(0),
            measured: Some(count),
        });
    }

    pub(super) fn are_targets_met(&self) -> bool {
        self.report.measures.iter().all(Measure::holds)
    }

    /// Puts the report into the log, which ends the step.
    pub(super) async fn end(mut self, core: &Core, step: StepId, verdict: Verdict) -> Result<()> {
        if self.report.findings.is_empty()
            && let Some(missed) = self.report.measures.iter().find(|it| !it.holds())
        {
            let [target, measured, _] = missed.cells();
            self.report.find(&format!("{}: {measured}, and the target is {target}.", missed.what));
        }
        tracing::info!(
            drill = self.report.title,
            verdict = verdict.word(),
            "a step of a drill is over"
        );
        (self.report.verdict, self.report.ended_utc_ms) = (verdict.word().to_owned(), core.utc().0);
        let end = DrillCommand::EndStep {
            step,
            verdict,
            report: self.report.json_within(STEP_REPORT_BYTES_MAX),
        };
        propose(core, attributed(core, Proof::Drill, step.drill.to_string(), "Drills.End", end))
            .await
            .map(drop)
    }
}
