//! Leads a step of a drill through its phases, and gives its verdict.
//!
//! The node and the simulation both step this value. They carry out each order, and then ask for the next.

use std::collections::VecDeque;

use tandem_routing::time::{ClusterTime, Millis};

use super::{Drill, Kind, Phase, Risks, Step, StepId, Turn, Verdict};
use crate::{ids::NodeId, machine::Machine};

const BASELINE_MS: u64 = 3_000;
/// After the return, so that what it disturbs is measured too.
const SETTLE_MS: u64 = 2_000;
/// The step before may have cut links between relays, which take a while to come up again.
const LINKS_WITHIN_MS: u64 = 20_000;
const SURVEY_EVERY: Millis = Millis(1_000);
/// The nodes begin a moment late, and the first new callers should meet the fault.
const FAULT_LAG_MS: u64 = 100;

/// What the runner's node knows without asking anybody.
#[derive(Debug, Clone, Copy)]
pub struct Sight<'a> {
    pub replica: &'a Machine,
    /// Since the step began. All the runner's times count from then.
    pub now_ms: u64,
    pub cluster_time: ClusterTime,
    pub leader: Option<NodeId>,
    /// The real callers who were lost since the step began.
    pub callers_lost: u64,
    /// That of the real callers who wait now.
    pub longest_wait: Millis,
    /// How long the standbys of the step's sites may wait for a steady link. `None` where the sites refuse.
    pub steady: Option<Millis>,
}

/// What the runner's node does next. If that fails, it calls [`Runner::failed`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RunOrder {
    Rest(Millis),
    /// Wait a moment, and meanwhile make the test calls and take the samples that are due.
    Watch,
    /// Ask all nodes how they are. The checks that follow go by this survey.
    Survey,
    /// Carry it out, and call [`Runner::found`].
    Check(Check),
    /// Propose the phase. For [`Phase::Fault`], also wait until the replica has the fault.
    Enter(Phase),
    /// Tell all nodes to end the fault, over connections that no drill cuts.
    EndFault,
    /// Write this into the report.
    Note(Minute),
    /// Let the waiting test callers be served, and measure all test calls.
    Measure,
    /// Compare the history with what the test phones have dialled, if a site was isolated.
    CompareRecords,
    /// Put the measurements beside their targets, and call [`Runner::judged`].
    Judge(Course),
    /// Restore a backup aside, and call [`Runner::judged`].
    Restore,
    /// Hang up the test calls, and propose the end of the step. No order follows.
    End(Verdict),
}

/// A question whose answer is a sentence for each thing that was found.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Check {
    /// Between the relays outside the step's site.
    MissingLinks,
    Obstacles,
    Risks,
    /// Settings that differ between nodes and must not.
    Settings,
    /// Every node calls every other one.
    TestCalls,
    /// The test conversations begin, in place of any earlier ones.
    Traffic,
    /// What shows that the fault has happened.
    Evidence {
        led_before: NodeId,
    },
    /// The nodes that took calls at the survey, and do not now.
    NotBack,
    Unmerged,
}

/// Something for the report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Minute {
    /// A line of the timeline.
    Moment(String),
    /// A reason why the step has not passed.
    Finding(String),
    AcceptedRisks(Vec<String>),
    FaultBegins,
    FaultWasOver {
        at_ms: u64,
    },
    /// From the end of the fault to the end of the merge; `None` if that did not come in time.
    Merged {
        within: Millis,
        after_ms: Option<u64>,
    },
}

/// How a fault and the return from it have gone.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Course {
    /// Why the fault was ended early.
    pub called_off: Option<String>,
    /// Says who has stopped the drill, even if the fault was over by then.
    pub stopped: Option<String>,
    /// From the end of the fault until all nodes were back.
    pub back_ms: Option<u64>,
    /// What is wrong with the center after the fault.
    pub problems: Vec<String>,
}

/// How far a step has come.
#[derive(Debug)]
pub struct Runner {
    id: StepId,
    step: Step,
    /// The orders that are decided and not given yet. The stage goes on when they are all carried out.
    orders: VecDeque<RunOrder>,
    stage: Stage,
    /// The check that is repeated if it finds something. An election at that moment is no fault of the installation.
    second_try: Option<Check>,
    /// The answers to the latest orders.
    found: Vec<String>,
    judged: Verdict,
    failure: Option<String>,
    course: Course,
}

/// Each is named for what the orders before it find out or wait for.
#[derive(Debug, Clone)]
enum Stage {
    New,
    Links,
    Obstacles,
    Risks {
        obstacles: Vec<String>,
    },
    Restore,
    Settings,
    FirstCalls,
    Traffic,
    Baseline {
        until_ms: u64,
    },
    /// Nobody leads for a moment when a slow leader hands over by itself. A drill that looked just then could not tell
    /// afterwards that leadership has moved.
    Leader {
        until_ms: u64,
    },
    /// The first checks took a while, so the obstacles are looked for again.
    LastObstacles {
        until_ms: u64,
    },
    Committed {
        led_before: NodeId,
        asked_ms: u64,
    },
    Evidence {
        led_before: NodeId,
        until_ms: u64,
    },
    Hold {
        until_ms: u64,
    },
    FaultEnded,
    Back {
        ended_ms: u64,
    },
    Merge {
        ended_ms: u64,
        within: Millis,
    },
    Settled {
        until_ms: u64,
    },
    LastCalls,
    Judgement,
    Over(Verdict),
}

impl Runner {
    /// The runner of the step that a drill has come to; `None` if it has no further step.
    #[must_use]
    pub fn new(drill: &Drill) -> Option<Self> {
        Some(Self {
            id: drill.step_id(),
            step: drill.step()?.clone(),
            orders: VecDeque::new(),
            stage: Stage::New,
            second_try: None,
            found: Vec::new(),
            judged: Verdict::Inconclusive,
            failure: None,
            course: Course::default(),
        })
    }

    pub fn next(&mut self, sight: &Sight<'_>) -> RunOrder {
        let running = sight.replica.running_drill();
        // The leader has given this runner up. Another drill may run already, which no further order must touch.
        let Some((drill, turn)) = running.filter(|(drill, _)| drill.step_id() == self.id) else {
            return RunOrder::End(Verdict::Inconclusive);
        };
        self.course.stopped =
            drill.stopped_by.as_ref().map(|by| format!("It was stopped by {by}."));
        if let Some(error) = self.failure.take() {
            self.stage = self.give_up(turn, &error);
        }
        self.try_again();
        loop {
            if let Some(order) = self.orders.pop_front() {
                return order;
            }
            self.stage = self.go_on(sight, turn);
        }
    }

    pub fn found(&mut self, sentences: Vec<String>) {
        self.found = sentences;
    }

    /// Takes the verdict that the measurements alone would give.
    pub const fn judged(&mut self, verdict: Verdict) {
        self.judged = verdict;
    }

    pub fn failed(&mut self, error: String) {
        self.failure = Some(error);
    }

    /// Decides on the next orders, and returns the stage that follows them.
    fn go_on(&mut self, sight: &Sight<'_>, turn: &Turn) -> Stage {
        let (found, now_ms) = (std::mem::take(&mut self.found), sight.now_ms);
        match self.stage.clone() {
            Stage::New => {
                self.orders.push_back(RunOrder::Survey);
                self.check(Check::MissingLinks, Stage::Links)
            }
            Stage::Links if !found.is_empty() && now_ms < LINKS_WITHIN_MS => {
                self.order(RunOrder::Rest(SURVEY_EVERY), Stage::New)
            }
            Stage::Links => self.check(Check::Obstacles, Stage::Obstacles),
            Stage::Obstacles => self.check(Check::Risks, Stage::Risks { obstacles: found }),
            Stage::Risks { obstacles } => self.weigh(obstacles, found),
            Stage::Restore => match (self.judged, self.course.stopped.clone()) {
                (Verdict::Passed, Some(stopped)) => self.end(Verdict::Inconclusive, [stopped]),
                (verdict, stopped) => self.end(verdict, stopped),
            },
            Stage::Settings | Stage::FirstCalls if !found.is_empty() => {
                self.note(Minute::Moment("The checks have failed, so no fault is caused".into()));
                self.end(Verdict::Failed, found)
            }
            Stage::Settings => self.check_twice(Check::TestCalls, Stage::FirstCalls),
            Stage::FirstCalls => {
                self.orders.push_back(RunOrder::Enter(Phase::Baseline));
                self.check_twice(Check::Traffic, Stage::Traffic)
            }
            Stage::Traffic if !found.is_empty() => self.end(Verdict::Failed, found),
            Stage::Traffic => Stage::Baseline { until_ms: now_ms + BASELINE_MS },

            Stage::Baseline { .. } | Stage::Leader { .. } | Stage::LastObstacles { .. }
                if let Some(why) = self.reason_to_call_off(sight) =>
            {
                match self.course.stopped {
                    Some(_) => self.end(Verdict::Inconclusive, [why]),
                    None => self.end(Verdict::NotStarted, [why]),
                }
            }
            Stage::Baseline { until_ms } if now_ms < until_ms => self.watch(),
            // Campaigns have stopped dialling, and a fault would abandon the calls that still ring.
            Stage::Baseline { .. } if self.is_caused() && sight.replica.has_ringing_attempts() => {
                self.watch()
            }
            Stage::Baseline { .. } => {
                Stage::Leader { until_ms: now_ms + self.step.targets.recovery.0 }
            }
            Stage::Leader { until_ms } => self.await_leader(sight, until_ms),
            Stage::LastObstacles { .. } if !found.is_empty() => {
                self.end(Verdict::NotStarted, found)
            }
            Stage::LastObstacles { until_ms } => match sight.leader {
                Some(led_before) => {
                    let committed = Stage::Committed { led_before, asked_ms: now_ms };
                    self.order(RunOrder::Enter(Phase::Fault), committed)
                }
                None => Stage::Leader { until_ms },
            },

            Stage::Committed { led_before, asked_ms } => {
                self.await_fault(sight, turn, led_before, asked_ms)
            }
            Stage::Evidence { .. } | Stage::Hold { .. }
                if let Some(why) = self.reason_to_call_off(sight) =>
            {
                self.call_off(why)
            }
            Stage::Evidence { until_ms, .. } if !found.is_empty() => self.hold(found, until_ms),
            Stage::Evidence { led_before, until_ms } if now_ms < until_ms => {
                self.watch_for(Check::Evidence { led_before })
            }
            Stage::Hold { until_ms } if self.is_caused() && now_ms < until_ms => self.watch(),
            Stage::Evidence { .. } | Stage::Hold { .. } => {
                self.order(RunOrder::Enter(Phase::Return), Stage::FaultEnded)
            }

            Stage::FaultEnded => self.check(Check::NotBack, Stage::Back { ended_ms: now_ms }),
            Stage::Back { ended_ms } => self.await_nodes(sight, ended_ms, found),
            Stage::Merge { ended_ms, within } => self.await_merge(sight, ended_ms, within, found),
            Stage::Settled { until_ms } if now_ms < until_ms => self.watch(),
            Stage::Settled { .. } => self.check_again(),
            Stage::LastCalls => {
                self.course.problems.extend(found);
                self.order(RunOrder::Judge(self.course.clone()), Stage::Judgement)
            }
            Stage::Judgement => Stage::Over(self.verdict(sight)),
            Stage::Over(verdict) => self.order(RunOrder::End(verdict), Stage::Over(verdict)),
        }
    }

    fn weigh(&mut self, mut obstacles: Vec<String>, risks: Vec<String>) -> Stage {
        match self.step.risks {
            Risks::Accepted => self.note(Minute::AcceptedRisks(risks)),
            Risks::Refused => obstacles.extend(
                risks.iter().map(|risk| format!("{risk} To start anyway, accept the risks.")),
            ),
        }
        if !obstacles.is_empty() {
            self.end(Verdict::NotStarted, obstacles)
        } else if self.step.kind == Kind::Restore {
            self.order(RunOrder::Restore, Stage::Restore)
        } else {
            self.check(Check::Settings, Stage::Settings)
        }
    }

    fn await_leader(&mut self, sight: &Sight<'_>, until_ms: u64) -> Stage {
        if sight.leader.is_some() {
            self.orders.push_back(RunOrder::Survey);
            self.check(Check::Obstacles, Stage::LastObstacles { until_ms })
        } else if sight.now_ms < until_ms {
            self.watch()
        } else {
            let why = "No node leads the cluster. `tandem cluster status` says why.";
            self.end(Verdict::NotStarted, [why.to_owned()])
        }
    }

    fn await_fault(
        &mut self,
        sight: &Sight<'_>,
        turn: &Turn,
        led_before: NodeId,
        asked_ms: u64,
    ) -> Stage {
        let Some(fault) = &turn.fault else { return self.give_up(turn, "the log has no fault") };
        let [begins_in, ends_in] = [fault.from, fault.until].map(|at| at.since(sight.cluster_time));
        self.orders.push_back(RunOrder::Rest(Millis(begins_in.0 + FAULT_LAG_MS)));
        if self.is_caused() {
            self.note(Minute::Moment("The fault begins".into()));
            self.note(Minute::FaultBegins);
        }
        // The node only estimates the cluster's time. An estimate that runs ahead must not shorten the hold.
        let until_ms = (sight.now_ms + ends_in.0).max(asked_ms + self.step.hold.0);
        Stage::Evidence { led_before, until_ms }
    }

    fn hold(&mut self, evidence: Vec<String>, until_ms: u64) -> Stage {
        self.orders.extend(evidence.into_iter().map(Minute::Moment).map(RunOrder::Note));
        if !self.is_caused() {
            self.note(Minute::Moment("The fault is noticed".into()));
            self.note(Minute::FaultBegins);
        }
        self.order(RunOrder::Enter(Phase::Hold), Stage::Hold { until_ms })
    }

    fn reason_to_call_off(&self, sight: &Sight<'_>) -> Option<String> {
        if sight.callers_lost > 0 {
            Some("A real caller was lost. `tandem contact search` finds their record.".to_owned())
        } else if self.step.targets.real_wait.is_some_and(|most| sight.longest_wait > most) {
            Some("A real caller has waited longer than the limit.".to_owned())
        } else {
            self.course.stopped.clone()
        }
    }

    fn call_off(&mut self, why: String) -> Stage {
        self.orders.extend([RunOrder::Enter(Phase::Return), RunOrder::EndFault]);
        self.note(Minute::Moment(format!("The fault is ended early. {why}")));
        self.course.called_off = Some(why);
        Stage::FaultEnded
    }

    fn await_nodes(&mut self, sight: &Sight<'_>, ended_ms: u64, not_back: Vec<String>) -> Stage {
        let (waited_ms, back) = (sight.now_ms - ended_ms, self.step.targets.back);
        let are_back = not_back.is_empty();
        if !are_back && waited_ms < back.0 && !self.has_stopped_waiting() {
            return self.watch_for(Check::NotBack);
        }
        // A fault that a person has caused is over when they have repaired it.
        let at_ms = if are_back && !self.is_caused() { sight.now_ms } else { ended_ms };
        self.note(Minute::FaultWasOver { at_ms });
        self.course.back_ms = are_back.then_some(waited_ms);
        self.course.problems = not_back;
        match sight.steady {
            Some(steady) if are_back => {
                let within = Millis(back.0 + steady.0);
                self.check(Check::Unmerged, Stage::Merge { ended_ms, within })
            }
            Some(_) | None => Stage::Settled { until_ms: sight.now_ms + SETTLE_MS },
        }
    }

    fn await_merge(
        &mut self,
        sight: &Sight<'_>,
        ended_ms: u64,
        within: Millis,
        unmerged: Vec<String>,
    ) -> Stage {
        let waited_ms = sight.now_ms - ended_ms;
        if unmerged.is_empty() {
            self.note(Minute::Moment("The site has merged".into()));
        } else if waited_ms < within.0 {
            return self.watch_for(Check::Unmerged);
        }
        self.note(Minute::Merged { within, after_ms: unmerged.is_empty().then_some(waited_ms) });
        self.course.problems = unmerged;
        Stage::Settled { until_ms: sight.now_ms + SETTLE_MS }
    }

    fn check_again(&mut self) -> Stage {
        self.orders.extend([RunOrder::Enter(Phase::CheckAgain), RunOrder::Measure]);
        if !self.course.problems.is_empty() {
            return Stage::LastCalls;
        }
        self.orders.push_back(RunOrder::CompareRecords);
        self.check_twice(Check::TestCalls, Stage::LastCalls)
    }

    fn verdict(&self, sight: &Sight<'_>) -> Verdict {
        match self.judged {
            _ if sight.callers_lost > 0 => Verdict::Failed,
            _ if self.has_stopped_waiting() => Verdict::Inconclusive,
            _ if !self.course.problems.is_empty() => Verdict::Failed,
            Verdict::Passed if self.course.called_off.is_some() => Verdict::Inconclusive,
            verdict => verdict,
        }
    }

    fn give_up(&mut self, turn: &Turn, error: &str) -> Stage {
        self.orders.clear();
        self.second_try = None;
        if turn.fault.is_some() {
            self.orders.push_back(RunOrder::EndFault);
        }
        // The log refuses the fault of a stopped drill, and that is no error to report.
        let stopped = self.course.stopped.clone();
        let why = stopped.unwrap_or_else(|| format!("The drill could not go on: {error}."));
        self.end(Verdict::Inconclusive, [why])
    }

    fn try_again(&mut self) {
        if self.orders.is_empty()
            && let Some(check) = self.second_try.take()
            && let Some(problem) = self.found.first()
        {
            self.note(Minute::Moment(format!("The test calls are repeated. {problem}")));
            self.orders.push_back(RunOrder::Check(check));
        }
    }

    /// False when a person causes the fault.
    fn is_caused(&self) -> bool {
        self.step.kind != Kind::Observe
    }

    /// Somebody who waits for a person's repair may stop waiting.
    fn has_stopped_waiting(&self) -> bool {
        !self.is_caused() && self.course.stopped.is_some()
    }

    fn note(&mut self, minute: Minute) {
        self.orders.push_back(RunOrder::Note(minute));
    }

    fn order(&mut self, order: RunOrder, then: Stage) -> Stage {
        self.orders.push_back(order);
        then
    }

    fn check(&mut self, check: Check, then: Stage) -> Stage {
        self.order(RunOrder::Check(check), then)
    }

    fn check_twice(&mut self, check: Check, then: Stage) -> Stage {
        self.second_try = Some(check);
        self.check(check, then)
    }

    fn watch(&mut self) -> Stage {
        self.order(RunOrder::Watch, self.stage.clone())
    }

    fn watch_for(&mut self, check: Check) -> Stage {
        let stage = self.watch();
        self.check(check, stage)
    }

    fn end(&mut self, verdict: Verdict, findings: impl IntoIterator<Item = String>) -> Stage {
        self.orders.extend(findings.into_iter().map(Minute::Finding).map(RunOrder::Note));
        Stage::Over(verdict)
    }
}
