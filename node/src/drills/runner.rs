//! Carries out the orders of [`Runner`], on the node that the log has chosen for a step of a drill.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use anyhow::{Context, Result};
use tandem_cluster::{
    drills::{
        Cast, Check, Course, DRILL_LINES, DrillCommand, Kind, Minute, Phase, RunOrder, Runner,
        Sight, Step, StepId, Verdict,
    },
    ids::NodeId,
};
use tandem_drill::{
    phones::Door,
    report::{Sample, TestCall},
    traffic::{Layout, Measured, Traffic},
};
use tandem_routing::time::{ClusterTime, Millis};
use tokio::time::{Instant, sleep};

use super::{
    Drills,
    alone::{self, Standbys},
    callers::{self, Counts},
    evidence::Before,
    judgement,
    minutes::Minutes,
    next_change, propose,
    readiness::Survey,
    restore, rounds,
    silent_calls::SilentCalls,
};
use crate::cluster::consensus::Core;

const LOOK_EVERY: Duration = Duration::from_millis(100);
const SAMPLE_EVERY: Duration = Duration::from_secs(1);
/// A long hold gets about so many new test callers, and a short one gets one a second.
const NEW_CALLERS: u32 = 300;

/// Runs the steps that are this node's, until the process ends.
pub(super) async fn keep(drills: Arc<Drills>) {
    let core = drills.membership.until_member().await;
    let (mut applied, mut last) = (core.observed.applied.subscribe(), None);
    let registrations = drills.membership.registrations();
    loop {
        next_change(&mut applied).await;
        // A step of the process before is not this one's to go on with.
        let epoch = registrations.borrow().map(|grant| grant.epoch);
        let own = core.store.read(|replica, _| {
            let (drill, turn) = replica.0.running_drill()?;
            let is_own = turn.runner.node == core.member.node && Some(turn.runner.epoch) == epoch;
            (is_own && last != Some(drill.step_id())).then(|| (drill.clone(), turn.cast.clone()))
        });
        let Some((drill, cast)) = own else { continue };
        let id = *last.insert(drill.step_id());
        let Some((step, runner)) = drill.step().zip(Runner::new(&drill)) else { continue };
        let (minutes, now) = (Minutes::begin(&core, &drill, core.member.node), Instant::now());
        let mut run = Run {
            drills: &drills,
            core: &core,
            id,
            step,
            cast,
            minutes,
            lost_before: callers::lost(&core),
            due: (now, now),
            known: (BTreeSet::new(), None),
            standbys: Standbys::of(&core, step),
            lines_opened: ClusterTime(0),
            before: None,
            real_calls: None,
            traffic: None,
            measured: None,
        };
        let verdict = run.follow(runner).await;
        run.stop_traffic().await;
        if let Err(error) = run.minutes.end(&core, id, verdict).await {
            tracing::warn!(
                error = format!("{error:#}"),
                "the report of a drill is not in the log yet"
            );
        }
    }
}

struct Run<'a> {
    drills: &'a Drills,
    core: &'a Arc<Core>,
    id: StepId,
    step: &'a Step,
    cast: Cast,
    minutes: Minutes,
    lost_before: u64,
    /// The next sample, and the next new test caller.
    due: (Instant, Instant),
    /// The nodes that were up, and the leader, at the last look.
    known: (BTreeSet<String>, Option<NodeId>),
    standbys: Standbys,
    /// The test callers of this step are those who have come since.
    lines_opened: ClusterTime,
    /// What earlier orders have left for later ones.
    before: Option<Before>,
    real_calls: Option<(Result<Counts>, SilentCalls)>,
    traffic: Option<(Traffic, Layout)>,
    measured: Option<Measured>,
}

impl Run<'_> {
    fn note(&mut self, what: impl Into<String>) {
        self.minutes.note(self.core, what.into());
    }

    fn before(&self) -> Result<&Before> {
        self.before.as_ref().context("the nodes were not surveyed")
    }

    fn traffic(&mut self) -> Result<&mut (Traffic, Layout)> {
        self.traffic.as_mut().context("the test calls have not begun")
    }

    async fn follow(&mut self, mut runner: Runner) -> Verdict {
        self.note("Phase: check");
        if self.core.store.read(|replica, _| replica.0.are_test_calls_encrypted()) {
            self.note("All test calls use TLS and SRTP");
        }
        loop {
            let order = self.next_order(&mut runner);
            match self.carry_out(order, &mut runner).await {
                Ok(Some(verdict)) => return verdict,
                Ok(None) => {}
                Err(error) => runner.failed(format!("{error:#}")),
            }
        }
    }

    fn next_order(&self, runner: &mut Runner) -> RunOrder {
        let (cluster_time, leader) = (self.core.clock.now(), self.core.leader());
        let (callers_lost, sample) = (self.callers_lost(), self.minutes.report.samples.last());
        self.core.store.read(|replica, _| {
            runner.next(&Sight {
                replica: &replica.0,
                now_ms: self.minutes.now_ms(),
                cluster_time,
                leader,
                callers_lost,
                longest_wait: Millis(sample.map_or(0, |sample| sample.longest_wait_ms)),
                steady: self
                    .before
                    .as_ref()
                    .and_then(|before| self.standbys.steady(&before.survey)),
            })
        })
    }

    fn callers_lost(&self) -> u64 {
        callers::lost(self.core) - self.lost_before
    }

    /// Returns the verdict after the last order.
    async fn carry_out(&mut self, order: RunOrder, runner: &mut Runner) -> Result<Option<Verdict>> {
        match order {
            RunOrder::Rest(time) => sleep(Duration::from_millis(time.0)).await,
            RunOrder::Watch => self.watch().await?,
            RunOrder::Survey => {
                self.before = Some(Before { survey: Survey::take(self.core).await? })
            }
            RunOrder::Check(check) => runner.found(self.check(check).await?),
            RunOrder::Enter(phase) => self.enter(phase).await?,
            RunOrder::EndFault => self.drills.end_fault_everywhere(self.core).await,
            RunOrder::Note(minute) => self.write(minute).await?,
            RunOrder::Measure => self.measure().await?,
            RunOrder::CompareRecords => self.compare_records().await?,
            RunOrder::Judge(course) => runner.judged(self.judge(&course).await?),
            RunOrder::Restore => {
                let config = self.drills.config();
                runner.judged(restore::run(config, self.core, self.step, &mut self.minutes).await?);
            }
            RunOrder::End(verdict) => return Ok(Some(verdict)),
        }
        Ok(None)
    }

    async fn check(&mut self, check: Check) -> Result<Vec<String>> {
        let (core, step, before) = (self.core, self.step, self.before()?);
        Ok(match check {
            Check::MissingLinks => {
                let ends = before.survey.unlinked_outside(step.site.as_ref());
                Vec::from_iter(ends.map(|[one, other]| format!("{one} has no link to {other}.")))
            }
            Check::Obstacles => before.survey.obstacles(step, &self.cast, Some(core.member.node)),
            Check::Risks => {
                let unwatched = core.store.read(|replica, _| {
                    let (drill, _) = replica.0.running_drill()?;
                    if replica.0.is_scheduled(drill.id) {
                        super::words::phones_without_help(&replica.0, step)
                    } else {
                        None
                    }
                });
                before.survey.risks(step).into_iter().chain(unwatched).collect()
            }
            Check::Settings => before.survey.faults(),
            Check::TestCalls => self.call_everywhere().await,
            Check::Traffic => self.begin_traffic().await?,
            Check::Evidence { led_before } => {
                let evidence = before.evidence(core, step, &self.cast, led_before).await;
                self.minutes.report.evidence.clone_from(&evidence);
                Vec::from_iter(evidence)
            }
            Check::NotBack => before.not_back(core).await,
            Check::Unmerged => self.standbys.unmerged(core).await,
        })
    }

    async fn enter(&mut self, phase: Phase) -> Result<()> {
        propose(self.core, DrillCommand::Enter { step: self.id, phase }).await?;
        self.note(format!("Phase: {}", phase.word()));
        match phase {
            Phase::Baseline => {
                let counts = Counts::take(self.core).await;
                self.real_calls = Some((counts, SilentCalls::search(Arc::clone(self.core))));
            }
            Phase::Fault => self.core.linearize().await?,
            Phase::Return => self.standbys.cut_at = None,
            Phase::Check | Phase::Hold | Phase::CheckAgain => {}
        }
        Ok(())
    }

    async fn write(&mut self, minute: Minute) -> Result<()> {
        match minute {
            Minute::Moment(what) => self.note(what),
            Minute::Finding(finding) => self.minutes.report.find(&finding),
            Minute::AcceptedRisks(risks) => self.minutes.report.accepted_risks = risks,
            Minute::FaultBegins => {
                let now_ms = self.minutes.now_ms();
                self.minutes.report.fault_at_ms = Some((now_ms, now_ms));
                self.standbys.cut_at = Some(Instant::now());
                self.traffic()?.0.fault_begins().await?;
            }
            Minute::FaultWasOver { at_ms } => {
                if let Some((_, over_ms)) = &mut self.minutes.report.fault_at_ms {
                    *over_ms = at_ms;
                }
            }
            Minute::Merged { within, after_ms } => {
                self.minutes.time("cluster", "Until the site had merged", Some(within), after_ms);
            }
        }
        Ok(())
    }

    /// Begins the test conversations, and says what has gone wrong.
    async fn begin_traffic(&mut self) -> Result<Vec<String>> {
        self.stop_traffic().await;
        let (nodes, mut doors): (Vec<_>, Vec<Door>) = rounds::doors(self.core).into_iter().unzip();
        let door = |among: &[NodeId]| nodes.iter().position(|node| among.contains(node));
        let ends = door(&self.cast.struck).zip(door(&self.cast.cut_off));
        let link = if self.step.kind == Kind::LinkLoss { ends } else { None };
        let mut layout = Layout::new(DRILL_LINES, doors.len(), link);
        if let Some(at) = self.standbys.isolated.as_ref().and_then(|standby| door(&[standby.id])) {
            doors[at].keeps_phones = true;
            layout.add_lone_line(DRILL_LINES, at);
        }
        let lines = layout.lines();
        let phones = self.drills.phones(self.core, doors, &lines, self.step.drains()).await?;
        self.lines_opened = self.core.store.read(|replica, _| replica.0.queue().now());
        let staffed = rounds::names(lines.iter().filter(|line| **line != layout.waiting))?;
        let traffic = Traffic::new(phones, layout.clone(), 2 * self.step.targets.recovery.0);
        let (traffic, _) = self.traffic.insert((traffic, layout));
        propose(self.core, DrillCommand::Staff(staffed)).await?;
        traffic.begin().await
    }

    async fn stop_traffic(&mut self) {
        if let Some((traffic, _)) = self.traffic.take() {
            traffic.stop().await;
        }
    }

    /// Lets all nodes call each other, and says what has failed.
    async fn call_everywhere(&mut self) -> Vec<String> {
        let at_ms = self.minutes.now_ms();
        let calls = self.drills.test_calls_everywhere(self.core).await;
        let calls = calls.into_iter().map(|call| TestCall {
            role: "check".to_owned(),
            agent_at: call.from.clone(),
            from: call.from,
            entered_at: call.to,
            at_ms,
            connected_ms: call.connected_ms,
            silence_ms: None,
            problem: Some(call.problem).filter(|problem| !problem.is_empty()),
        });
        let calls: Vec<_> = calls.collect();
        let problems: Vec<_> = calls.iter().filter_map(|call| call.problem.clone()).collect();
        self.note(format!(
            "{} of {} test calls between the hosts are good",
            calls.len() - problems.len(),
            calls.len()
        ));
        self.minutes.report.test_calls.extend(calls);
        problems
    }

    async fn measure(&mut self) -> Result<()> {
        let waiting = rounds::names([&self.traffic()?.1.waiting])?;
        propose(self.core, DrillCommand::Staff(waiting)).await?;
        let now_ms = self.minutes.now_ms();
        let (traffic, _) = self.traffic()?;
        let offset_ms = now_ms.saturating_sub(traffic.now_ms());
        let mut measured = traffic.measure().await?;
        measured.calls.iter_mut().for_each(|call| call.at_ms += offset_ms);
        self.measured = Some(measured);
        Ok(())
    }

    /// Ends the test calls of a site that was alone, and compares the history with what the phones have dialled (I2).
    async fn compare_records(&mut self) -> Result<()> {
        let Some(site) = self.standbys.isolated.as_ref().map(|standby| standby.site) else {
            return Ok(());
        };
        let (traffic, layout) = self.traffic()?;
        let lines = rounds::names(&layout.lines())?;
        // Asked first, so that every one of them has a contact when the lines close.
        let answered = traffic.answered().await?;
        propose(self.core, DrillCommand::CloseLines(lines)).await?;
        let records = alone::records_of_test_callers(self.core, site, self.lines_opened).await?;
        // A node that a caller has given up may have made a contact too.
        let wrong = answered.iter().filter(|(number, nodes_tried)| {
            records.get(number).is_none_or(|count| count > nodes_tried)
        });
        self.minutes.none("test", "Callers not in the history once", wrong.count() as u64);
        Ok(())
    }

    async fn watch(&mut self) -> Result<()> {
        sleep(LOOK_EVERY).await;
        self.note_members();
        if let Some(begun) = self.standbys.look(self.core).await {
            self.note(begun);
            // The cut may be over before the next caller is due.
            self.due.1 = Instant::now();
        }
        let (now, lost) = (Instant::now(), self.callers_lost());
        if now >= self.due.1 {
            self.due.1 =
                now + SAMPLE_EVERY.max(Duration::from_millis(self.step.longest().0) / NEW_CALLERS);
            self.traffic()?.0.call_anew().await?;
            if self.standbys.takes_callers() {
                self.traffic()?.0.call_lone_site().await?;
            }
        }
        if now >= self.due.0 {
            self.due.0 = now + SAMPLE_EVERY;
            let real = callers::count(self.core).await.real;
            let (at_ms, nodes_up) = (self.minutes.now_ms(), self.known.0.len() as u64);
            let (waiting, talking, longest_wait_ms) =
                (real.waiting, real.talking, real.longest_wait_ms);
            self.minutes.report.samples.push(Sample {
                at_ms,
                waiting,
                talking,
                longest_wait_ms,
                lost,
                nodes_up,
            });
        }
        Ok(())
    }

    fn note_members(&mut self) {
        let (up, leader) = (
            self.core.store.read(|replica, _| {
                replica
                    .0
                    .nodes()
                    .iter()
                    .filter(|node| node.is_up())
                    .map(|node| node.name.to_string())
                    .collect()
            }),
            self.core.leader().or(self.known.1),
        );
        let (was_up, led) = std::mem::replace(&mut self.known, (BTreeSet::clone(&up), leader));
        for name in was_up.symmetric_difference(&up).filter(|_| !was_up.is_empty()) {
            self.note(format!("{name} is {}", if up.contains(name) { "up" } else { "lost" }));
        }
        if let Some(record) =
            leader.filter(|_| leader != led).and_then(|leader| self.core.record(leader))
        {
            self.note(format!("{} leads", record.name()));
        }
    }

    async fn judge(&mut self, course: &Course) -> Result<Verdict> {
        let (core, before, struck) = (self.core, self.before()?, &self.cast.struck);
        // Only now do the nodes of a lost site say whether their relays have died too.
        if self.step.kind == Kind::SiteLoss
            && course.problems.is_empty()
            && before.relays_ended(core, struck).await != *struck
        {
            self.minutes.report.evidence = None;
        }
        let measured = self.measured.take().context("the test calls were not measured")?;
        let (counts, silent) = self.real_calls.take().context("the real calls were not counted")?;
        let real = judgement::RealCalls {
            counted: async { counts?.risen(core).await }.await,
            without_audio: silent.count(),
            lost: self.callers_lost(),
        };
        Ok(judgement::judge(&mut self.minutes, self.step, &self.standbys, course, measured, &real))
    }
}
