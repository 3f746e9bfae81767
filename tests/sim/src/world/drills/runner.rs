//! Carries out the orders of [`Runner`], as `node/src/drills/runner.rs` does, and judges its verdicts.
//!
//! No test calls are made, and no obstacle is found, so faults also strike a center that a node would spare.

use tandem_cluster::{
    calls::leg::Owner,
    command::Command,
    drills::{Check, DrillCommand, Kind, Phase, RunOrder, Runner, Sight, StepId, Verdict},
    ids::NodeId,
    limits::STEADY_MS,
};
use tandem_routing::time::Millis;

use super::PROPOSE_WITHIN_MS;
use crate::world::{World, node::Asker};

const TEST_CALLS_MS: u64 = 600;
/// A runner's clock may be fast, and its idea of the cluster's time early.
const HOLD_SLACK_MS: u64 = 500;

/// The latest step that a node has run.
#[derive(Debug)]
pub(super) struct Run {
    id: StepId,
    process: u64,
    owner: Owner,
    runner: Runner,
    began_ms: u64,
    awaited: Awaited,
    /// The nodes that ran at the survey.
    surveyed: Vec<u64>,
    has_evidence: bool,
    /// When it proposed the fault.
    fault_ms: u64,
    /// Why the step must not pass.
    flaw: Option<&'static str>,
}

/// What must happen before the next order.
#[derive(Debug, Clone, Copy)]
enum Awaited {
    Time { at_ms: u64 },
    Outcome { operation: usize },
    Replica { index: u64, until_ms: u64 },
    NextStep,
}

fn end_of(step: StepId, verdict: Verdict) -> Command {
    DrillCommand::EndStep { step, verdict, report: "{}".into() }.into()
}

impl World {
    pub(super) fn end_abandoned_step(&mut self, node: u64) -> Option<()> {
        let running = self.nodes[&node].process.as_ref()?;
        let machine = &running.replica.machine;
        let step = machine.running_drill()?.0.step_id();
        let mut proposed = running.proposed.values();
        if self.leader() == Some(node)
            && machine.is_step_abandoned(self.cluster_time(node))
            && !proposed.any(|waiting| matches!(waiting.envelope.command, Command::Drill(_)))
        {
            let end = end_of(step, Verdict::Inconclusive);
            self.propose_as(node, running.number, Asker::Shell, end, PROPOSE_WITHIN_MS);
        }
        Some(())
    }

    pub(super) fn run_step(&mut self, node: u64) {
        let Some(mut run) = self.new_run(node).or_else(|| self.drills.runs.remove(&node)) else {
            return;
        };
        while let Some(order) = self.next_run_order(node, &mut run) {
            self.judge_run_order(node, &mut run, &order);
            run.awaited = self.obey_runner(node, &mut run, &order);
        }
        self.drills.runs.insert(node, run);
    }

    fn new_run(&self, node: u64) -> Option<Run> {
        let running = self.nodes[&node].process.as_ref()?;
        let (drill, turn) = running.replica.machine.running_drill()?;
        let (id, owner) = (drill.step_id(), Owner { node: NodeId(node), epoch: running.epoch? });
        if turn.runner != owner || self.drills.runs.get(&node).is_some_and(|run| run.id == id) {
            return None;
        }
        Some(Run {
            id,
            process: running.number,
            owner,
            runner: Runner::new(drill)?,
            began_ms: self.now,
            awaited: Awaited::Time { at_ms: self.now },
            surveyed: Vec::new(),
            has_evidence: false,
            fault_ms: 0,
            flaw: None,
        })
    }

    fn next_run_order(&self, node: u64, run: &mut Run) -> Option<RunOrder> {
        let running = self.nodes[&node].process.as_ref()?;
        if running.number != run.process || self.drills.hung == Some(run.owner) {
            return None;
        }
        match run.awaited {
            Awaited::NextStep => return None,
            Awaited::Time { at_ms } if self.now < at_ms => return None,
            Awaited::Outcome { operation } => match self.operations[operation].outcome.as_ref()? {
                Ok(Ok(_)) => {
                    let until_ms = self.now + PROPOSE_WITHIN_MS;
                    run.awaited = Awaited::Replica { index: self.log.index, until_ms };
                    return None;
                }
                failure => run.runner.failed(format!("{failure:?}")),
            },
            Awaited::Replica { index, until_ms } if running.replica.applied < index => {
                if self.now < until_ms {
                    return None;
                }
                run.runner.failed("the replica lags".to_owned());
            }
            Awaited::Time { .. } | Awaited::Replica { .. } => {}
        }
        let replica = &running.replica.machine;
        Some(run.runner.next(&Sight {
            replica,
            now_ms: self.now - run.began_ms,
            cluster_time: self.cluster_time(node),
            leader: self.leader().map(NodeId),
            callers_lost: 0,
            longest_wait: Millis(0),
            steady: (!replica.standbys().is_empty()).then_some(Millis(STEADY_MS)),
        }))
    }

    fn obey_runner(&mut self, node: u64, run: &mut Run, order: &RunOrder) -> Awaited {
        let awake: Vec<u64> = self.nodes.keys().copied().filter(|id| self.is_awake(*id)).collect();
        let mut at_ms = self.now;
        match *order {
            RunOrder::Rest(time) => at_ms += time.0,
            RunOrder::Watch => at_ms += 1,
            RunOrder::Survey => run.surveyed = awake,
            RunOrder::Check(check) => {
                let is_found = self.finds(run, check);
                run.runner.found(Vec::from_iter(is_found.then(|| format!("{check:?}"))));
                match check {
                    Check::TestCalls | Check::Traffic => at_ms += TEST_CALLS_MS,
                    Check::Evidence { .. } => run.has_evidence = is_found,
                    _ => {}
                }
            }
            RunOrder::Enter(phase) => {
                let enter = DrillCommand::Enter { step: run.id, phase };
                let operation = self.ask_cluster(node, enter.into(), PROPOSE_WITHIN_MS);
                return Awaited::Outcome { operation: operation.expect("the runner is awake") };
            }
            RunOrder::EndFault => {
                let reached = self.drills.parts.iter_mut().filter(|(id, _)| awake.contains(id));
                reached.for_each(|(_, playing)| playing.fault.call_off());
            }
            RunOrder::Note(_) | RunOrder::Measure | RunOrder::CompareRecords => {}
            RunOrder::Judge(_) if !run.has_evidence => run.runner.judged(Verdict::Inconclusive),
            RunOrder::Judge(_) | RunOrder::Restore => run.runner.judged(Verdict::Passed),
            RunOrder::End(verdict) => {
                self.ask_cluster(node, end_of(run.id, verdict), PROPOSE_WITHIN_MS);
                return Awaited::NextStep;
            }
        }
        Awaited::Time { at_ms }
    }

    fn finds(&self, run: &Run, check: Check) -> bool {
        let Some((_, turn)) = self.log.machine.running_drill() else { return false };
        let mut struck = turn.cast.struck.iter().map(|node| node.0);
        match check {
            Check::Evidence { .. } => {
                turn.drained.is_some()
                    || turn
                        .fault
                        .as_ref()
                        .is_some_and(|fault| self.drills.begun.contains(&fault.id))
                    || struck.any(|node| !self.is_awake(node))
            }
            Check::NotBack => run.surveyed.iter().any(|node| !self.is_awake(*node)),
            Check::Unmerged => struck.any(|node| self.nodes[&node].journal.is_some()),
            Check::MissingLinks
            | Check::Obstacles
            | Check::Risks
            | Check::Settings
            | Check::TestCalls
            | Check::Traffic => false,
        }
    }

    /// A fault begins under a leader, and a step passes only if its fault has lasted as long as was asked.
    fn judge_run_order(&mut self, node: u64, run: &mut Run, order: &RunOrder) -> Option<()> {
        match order {
            RunOrder::Enter(Phase::Fault) => {
                run.fault_ms = self.now;
                if self.leader().is_none() {
                    self.wrong(format!("drill: node {node} begins a fault while nobody leads"));
                }
            }
            RunOrder::Enter(Phase::Return) => {
                let replica = &self.nodes[&node].process.as_ref()?.replica.machine;
                let (drill, turn) = replica.running_drill()?;
                let (step, until) = (drill.step()?, turn.fault.as_ref()?.until);
                // The cluster's time may leap or stand still, so both clocks must agree.
                let is_early = self.now + HOLD_SLACK_MS < run.fault_ms + step.hold.0
                    && self.cluster_time(node) + Millis(HOLD_SLACK_MS) < until;
                if drill.stopped_by.is_some() {
                    run.flaw = Some("it was stopped during its fault");
                } else if is_early && step.kind != Kind::Observe {
                    run.flaw = Some("its fault has ended early");
                }
            }
            RunOrder::End(Verdict::Passed) => {
                let flaw = run.flaw?;
                self.wrong(format!("drill: {} passes, although {flaw}", run.id.drill));
            }
            _ => {}
        }
        Some(())
    }
}
