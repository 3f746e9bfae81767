//! Drills: what the shell does for them (`node/src/drills/`), and the judge of G1.
//!
//! The runner goes through the phases without test calls. A cut stops the messages between nodes.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use tandem_cluster::{
    command::{Command, Reply},
    drill::{Act, DrillCommand, Part, Phase, Progress, Verdict, Window},
    ids::{NodeId, Ordinal},
    leg::Owner,
};

use super::{World, leader::JUDGE_EVERY, node::Asker, relay_of};

/// How long a phase lasts that waits for nothing, in ms.
const PHASE_MS: u64 = 600;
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
    parts: BTreeMap<u64, Playing>,
    /// The fault that a process has asked about last.
    played: BTreeMap<(u64, u64), Ordinal>,
    restarts: BTreeMap<u64, u64>,
    /// The deadline that the log has given a node, in true time.
    deadlines: BTreeMap<(u64, Ordinal), u64>,
    /// The entry by which the log has called a fault off.
    called_off: BTreeMap<Ordinal, u64>,
}

/// How far a node is with its part.
#[derive(Debug)]
enum Playing {
    Asking {
        process: u64,
        fault: Ordinal,
        part: Part,
        asked_ms: u64,
        operation: usize,
    },
    Due {
        process: u64,
        window: Window,
        part: Part,
    },
    /// This is on disk, and outlasts the process.
    Suffering {
        window: Window,
        cut_from: Vec<NodeId>,
    },
}

impl Drills {
    pub(super) fn cuts(&self, from: u64, to: u64) -> bool {
        matches!(self.parts.get(&from), Some(Playing::Suffering { cut_from, .. }) if cut_from.contains(&NodeId(to)))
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

    /// The runner goes on to the next phase, and the leader ends a step that is abandoned.
    fn run_step(&mut self, node: u64) {
        let Some(running) = self.nodes[&node].process.as_ref() else { return };
        let (machine, now) = (&running.replica.machine, self.cluster_time(node));
        let Some((drill, turn)) = machine.running_drill() else { return };
        if running.proposed.values().any(|it| matches!(it.envelope.command, Command::Drill(_))) {
            return;
        }
        let step = drill.step_id();
        let end = |verdict| DrillCommand::EndStep { step, verdict, report: "{}".into() };
        let enter = |phase| DrillCommand::Enter { step, phase };
        let is_runner = turn.runner.node.0 == node && Some(turn.runner.epoch) == running.epoch;
        let has_rested = now.since(turn.since).0 >= PHASE_MS;
        let command = match (turn.phase, &turn.fault) {
            _ if self.leader() == Some(node) && machine.is_step_abandoned(now) => {
                end(Verdict::Inconclusive)
            }
            _ if !is_runner || self.drills.hung == Some(turn.runner) || !has_rested => return,
            _ if drill.stopped_by.is_some() => end(Verdict::Inconclusive),
            (Phase::Check, _) => enter(Phase::Baseline),
            (Phase::Baseline, _) => enter(Phase::Fault),
            (Phase::Fault, Some(fault)) if now > fault.from => enter(Phase::Hold),
            (Phase::Hold, Some(fault)) if now >= fault.until => enter(Phase::Return),
            (Phase::Fault | Phase::Hold, _) => return,
            (Phase::Return, _) => enter(Phase::CheckAgain),
            (Phase::CheckAgain, _) => end(Verdict::Passed),
        };
        self.propose_as(node, running.number, Asker::Shell, command.into(), PROPOSE_WITHIN_MS);
    }

    fn play_part(&mut self, node: u64) {
        let playing = self.drills.parts.remove(&node);
        let Some(running) = self.nodes[&node].process.as_ref() else { return };
        let (machine, now_ms) = (&running.replica.machine, self.uptime_ms(node));
        let next = match playing {
            None => self.ask_for_deadline(node),
            Some(Playing::Asking { process, .. } | Playing::Due { process, .. })
                if process != running.number =>
            {
                None
            }
            Some(Playing::Due { window, .. } | Playing::Suffering { window, .. })
                if window.is_over(now_ms, machine) =>
            {
                None
            }
            Some(Playing::Asking { process, fault, part, asked_ms, operation })
                if self.operations[operation].outcome.is_some() =>
            {
                match self.operations[operation].outcome {
                    Some(Ok(Ok(Reply::FaultIsDue { begins_in, ends_in }))) => {
                        let window = Window::new(fault, (asked_ms, now_ms), begins_in, ends_in);
                        window.map(|window| Playing::Due { process, window, part })
                    }
                    _ => None,
                }
            }
            Some(Playing::Due { window, part, .. }) if now_ms >= window.from_ms => {
                self.act(node, part.act, &window);
                Some(Playing::Suffering { window, cut_from: part.cut_from })
            }
            unchanged => unchanged,
        };
        self.drills.parts.extend(next.map(|next| (node, next)));
    }

    fn ask_for_deadline(&mut self, node: u64) -> Option<Playing> {
        let running = self.nodes[&node].process.as_ref()?;
        let (process, asked_ms) = (running.number, self.uptime_ms(node));
        let (fault, part) = running.replica.machine.part_of(NodeId(node))?;
        if self.drills.played.insert((node, process), fault) == Some(fault) {
            return None;
        }
        let operation = self.ask(node, DrillCommand::Arm(fault).into(), PROPOSE_WITHIN_MS)?;
        Some(Playing::Asking { process, fault, part, asked_ms, operation })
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
        let Some(Playing::Suffering { window, .. }) = self.drills.parts.get(&node) else { return };
        let Some(running) = self.nodes[&node].process.as_ref() else { return };
        let fault = window.fault;
        if self.drills.called_off.get(&fault).is_some_and(|at| *at <= running.replica.applied) {
            self.wrong(format!("G1: node {node} suffers a fault that was called off"));
        }
        self.judge_end(node, fault, self.now);
    }

    fn judge_end(&mut self, node: u64, fault: Ordinal, lasts_until: u64) {
        let deadline = self.drills.deadlines.get(&(node, fault)).copied();
        if deadline.is_none_or(|deadline| lasts_until > deadline + JUDGE_EVERY) {
            let text = format!("G1: node {node} suffers until {lasts_until}, not {deadline:?}");
            self.wrong(text);
        }
    }
}
