//! Drills: carries out the orders of [`LocalFault`], as `node/src/drills/local_fault.rs` does, and judges G1.
//!
//! A cut stops the messages between nodes.

mod runner;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use tandem_cluster::{
    calls::leg::Owner,
    drills::{Act, DrillCommand, FaultOrder, LocalFault, Phase, Progress, Window},
    ids::{NodeId, Ordinal},
};

use super::{World, leader::JUDGE_EVERY, relay_of};

const PROPOSE_WITHIN_MS: u64 = 10_000;
/// As the packaged units have them.
const NODE_RESTARTS_AFTER_MS: u64 = 2_000;
const RELAY_RESTARTS_AFTER_MS: u64 = 200;

/// What befalls a drill when it comes to a phase.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Blow {
    RunnerDies,
    /// The runner and a node that the drill does not strike.
    MajorityDies,
    /// Its process lives, and goes on to no other phase.
    RunnerHangs,
    Stopped,
}

/// The drills of a world.
#[derive(Debug, Default)]
pub struct Drills {
    /// What is to befall the next drill that comes to this phase.
    pub planned: Option<(Phase, Blow)>,
    /// The blows that have fallen, each with its drill and phase.
    pub dealt: BTreeSet<(&'static str, Phase, Blow)>,
    /// The life whose runner hangs.
    hung: Option<Owner>,
    runs: BTreeMap<u64, runner::Run>,
    parts: BTreeMap<u64, Playing>,
    saved: BTreeMap<u64, SavedFault>,
    /// The faults for which some node has acted.
    begun: BTreeSet<Ordinal>,
    restarts: BTreeMap<u64, u64>,
    /// The deadline that the log has given a node, in true time.
    deadlines: BTreeMap<(u64, Ordinal), u64>,
    /// The entry by which the log has called a fault off.
    called_off: BTreeMap<Ordinal, u64>,
}

/// The part of one process.
#[derive(Debug)]
struct Playing {
    process: u64,
    fault: LocalFault,
    /// The proposal whose outcome it waits for.
    operation: Option<usize>,
}

/// This is on disk, and outlasts the process.
#[derive(Debug)]
struct SavedFault {
    window: Window,
    cut_from: Vec<NodeId>,
}

impl Drills {
    pub(super) fn cuts(&self, from: u64, to: u64) -> bool {
        self.saved.get(&from).is_some_and(|saved| saved.cut_from.contains(&NodeId(to)))
    }
}

impl World {
    /// The time since a node's machine was booted, which also passes while it sleeps.
    fn uptime_ms(&self, node: u64) -> u64 {
        self.now + node * 3_600_000
    }

    pub(super) fn play_drills(&mut self) {
        if self.log.machine.drills().is_empty() {
            return;
        }
        self.deal_blow();
        for node in self.nodes.keys().copied().collect::<Vec<_>>() {
            if self.drills.restarts.get(&node).is_some_and(|at| *at <= self.now) {
                self.drills.restarts.remove(&node);
                if self.nodes[&node].process.is_none() {
                    self.start_node(node);
                }
            }
            if self.is_awake(node) {
                self.end_abandoned_step(node);
                self.run_step(node);
                self.play_part(node);
                self.judge_fault(node);
            }
        }
    }

    fn deal_blow(&mut self) {
        let Some((drill, turn)) = self.log.machine.running_drill() else { return };
        let Some((phase, blow)) = self.drills.planned.take_if(|(phase, _)| *phase == turn.phase)
        else {
            return;
        };
        self.drills.dealt.extend(drill.step().map(|step| (step.kind.word(), phase, blow)));
        let (runner, struck) = (turn.runner, turn.cast.struck.clone());
        let is_bystander = |node: &u64| *node != runner.node.0 && !struck.contains(&NodeId(*node));
        let bystander = self.nodes.keys().copied().find(is_bystander);
        match blow {
            Blow::RunnerDies => self.crash_node(runner.node.0, true),
            Blow::MajorityDies => {
                bystander.into_iter().chain([runner.node.0]).for_each(|node| self.cut_power(node));
            }
            Blow::RunnerHangs => self.drills.hung = Some(runner),
            Blow::Stopped => {
                let stop = DrillCommand::Stop { by: "ada".into() };
                self.ask(runner.node.0, stop.into(), PROPOSE_WITHIN_MS);
            }
        }
    }

    fn play_part(&mut self, node: u64) -> Option<()> {
        let (running, now_ms) = (self.nodes[&node].process.as_ref()?, self.uptime_ms(node));
        if self.drills.parts.get(&node).is_none_or(|playing| playing.process != running.number) {
            let saved = self.drills.saved.get(&node).map(|saved| saved.window);
            let (process, fault) = (running.number, LocalFault::new(NodeId(node), saved));
            self.drills.parts.insert(node, Playing { process, fault, operation: None });
        }
        let playing = self.drills.parts.get_mut(&node)?;
        if let Some(operation) = playing.operation
            && let Ok(Ok(reply)) = self.operations[operation].outcome.as_ref()?
        {
            playing.fault.replied(now_ms, reply);
        }
        playing.operation = None;
        if running.control.has_emergency_call() {
            playing.fault.spare_emergency_call();
        }
        match playing.fault.next(now_ms, &running.replica.machine) {
            FaultOrder::AwaitLog | FaultOrder::AwaitTime { .. } | FaultOrder::Endure => {}
            FaultOrder::Propose(command) => {
                let operation = self.ask_cluster(node, command.into(), PROPOSE_WITHIN_MS);
                self.drills.parts.get_mut(&node)?.operation = operation;
            }
            FaultOrder::Begin(window, part) => {
                super::emergency::suffers_fault(self, node);
                self.act(node, part.act, &window);
                self.drills.saved.insert(node, SavedFault { window, cut_from: part.cut_from });
                self.drills.begun.insert(window.fault);
            }
            FaultOrder::End => _ = self.drills.saved.remove(&node),
        }
        Some(())
    }

    fn act(&mut self, node: u64, act: Option<Act>, window: &Window) {
        if matches!(act, Some(Act::CrashRelay | Act::GoDark)) && self.relays[relay_of(node)].up {
            self.crash_relay(node, RELAY_RESTARTS_AFTER_MS);
        }
        match act {
            Some(Act::GiveUpLeadership) if self.leader() == Some(node) => _ = self.depose_leader(),
            Some(Act::Crash | Act::GoDark) => {
                self.crash_node(node, act == Some(Act::Crash));
                self.drills.restarts.insert(node, self.now + NODE_RESTARTS_AFTER_MS);
            }
            Some(Act::Freeze) => {
                let left_ms = window.until_ms - self.uptime_ms(node);
                self.judge_end(node, window.fault, self.now + left_ms);
                self.freeze_node(node, left_ms);
            }
            _ => {}
        }
    }

    /// Notes what an entry has promised about a fault. It reads the rows, and does not ask the code that ends faults.
    pub(super) fn note_deadlines(&mut self) {
        let machine = &self.log.machine;
        let mut standing = None;
        if let Some(drill) = machine.drills().iter().next_back()
            && let Progress::Running(turn) = &drill.progress
            && let Some(fault) = &turn.fault
        {
            for node in &fault.armed {
                let deadline = self.now + fault.until.since(machine.now()).0;
                self.drills.deadlines.entry((node.0, fault.id)).or_insert(deadline);
            }
            let goes_on = drill.stopped_by.is_none()
                && turn.phase < Phase::Return
                && self.is_current(turn.runner.node.0, turn.runner.epoch);
            standing = goes_on.then_some(fault.id);
        }
        for (_, fault) in self.drills.deadlines.keys().filter(|(_, it)| Some(*it) != standing) {
            self.drills.called_off.entry(*fault).or_insert(self.log.index);
        }
    }

    /// G1: a node that runs suffers no fault after its deadline, or once its replica says that the fault is called off.
    fn judge_fault(&mut self, node: u64) {
        let Some(SavedFault { window, .. }) = self.drills.saved.get(&node) else { return };
        let Some(running) = self.nodes[&node].process.as_ref() else { return };
        let fault = window.fault;
        if self.drills.called_off.get(&fault).is_some_and(|at| *at <= running.replica.applied) {
            self.wrong(format!("G1: node {node} suffers a fault that was called off"));
        }
        self.judge_end(node, fault, self.now);
        super::emergency::suffers_fault(self, node);
    }

    fn judge_end(&mut self, node: u64, fault: Ordinal, lasts_until: u64) {
        let deadline = self.drills.deadlines.get(&(node, fault)).copied();
        if deadline.is_none_or(|deadline| lasts_until > deadline + JUDGE_EVERY) {
            let text = format!("G1: node {node} suffers until {lasts_until}, not {deadline:?}");
            self.wrong(text);
        }
    }
}
