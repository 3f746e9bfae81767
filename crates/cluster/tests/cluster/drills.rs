//! Drills in the log: who may do what, and that every fault is over by its deadline (G1).

use tandem_cluster::{
    command::{Command, Outcome, Rejection, Reply},
    drills::{DrillCommand, DrillId, DrillRejection, Kind, Phase, Progress, Step, Verdict, Window},
    ids::NodeId,
    limits::DRILLS_KEPT,
};
use tandem_routing::{
    command::{CalendarSpec, Command as QueueCommand},
    entity::{OpenHours, SiteState},
    time::{Millis, UtcMillis},
};

use crate::common::{Sim, TENANT, name};

const HOUR_MS: u64 = 3_600_000;

impl Sim {
    fn drill(&mut self, node: u64, command: DrillCommand) -> Outcome {
        self.propose(node, command.into())
    }

    fn begin(&mut self, steps: &[Step]) -> Outcome {
        self.drill(
            1,
            DrillCommand::Begin { name: name("d"), steps: steps.to_vec(), by: "ada".into() },
        )
    }

    fn runner(&self) -> u64 {
        self.machine.running_drill().unwrap().1.runner.node.0
    }

    fn enter(&mut self, node: u64, phase: Phase) -> Outcome {
        let step = self.machine.running_drill().unwrap().0.step_id();
        self.drill(node, DrillCommand::Enter { step, phase })
    }

    fn end_step(&mut self, node: u64, verdict: Verdict) -> Outcome {
        let step = self.machine.running_drill().unwrap().0.step_id();
        self.drill(node, DrillCommand::EndStep { step, verdict, report: "{}".into() })
    }

    fn site_of(&self, node: u64) -> (tandem_routing::name::Name, SiteState) {
        let site = self
            .machine
            .queue()
            .sites()
            .get(&self.machine.nodes().get(&NodeId(node)).unwrap().site)
            .unwrap();
        (site.name.clone(), site.state)
    }

    fn step_at(&self, kind: Kind, node: u64) -> Step {
        Step { site: (kind != Kind::LeaderMove).then(|| self.site_of(node).0), ..Step::usual(kind) }
    }
}

// Goal: G1. Whatever the delays and the nodes' clocks, and whenever the runner or the majority is lost, no node suffers
// before the fault's beginning or after its deadline, and a drained site is open with the first entry that expires it.
#[test]
fn every_fault_is_over_by_its_deadline() {
    let mut dice = tandem_seed::Dice::new(tandem_seed::seed());
    let (mut windows, mut drains) = (0, 0);
    for run in 0..400 {
        let (mut sim, kind) = (Sim::center(), Kind::ALL[run % Kind::ALL.len()]);
        let hold = Millis(if kind == Kind::Restore { 5_000 } else { dice.range(1_000..20_000) });
        sim.begin(&[Step { hold, ..sim.step_at(kind, 1 + dice.range(0..3)) }]).unwrap();
        let runner = sim.runner();
        sim.enter(runner, Phase::Fault).unwrap();
        let fault = sim.machine.standing_fault().unwrap().clone();
        // Each with how far its node's clock is ahead of the log's.
        let mut suffered: Vec<(Window, u64)> = Vec::new();
        for node in
            (1..=3).filter(|node| sim.machine.part_of(NodeId(*node)).is_some()).collect::<Vec<_>>()
        {
            let (ahead_ms, asked_ms) = (dice.range(0..HOUR_MS), sim.time);
            sim.time += dice.range(0..900);
            if let Ok(Reply::FaultIsDue { begins_in, ends_in }) =
                sim.drill(node, DrillCommand::Arm(fault.id))
            {
                let times = (asked_ms + ahead_ms, sim.time + ahead_ms + dice.range(0..5_000));
                suffered.extend(
                    Window::new(fault.id, times, begins_in, ends_in)
                        .map(|window| (window, ahead_ms)),
                );
                assert!(
                    sim.drill(node, DrillCommand::Arm(fault.id)).is_err(),
                    "it would crash twice"
                );
            }
        }
        // A node that is cut off, or has no majority, stays with this replica.
        let stale = sim.reloaded();
        drains += usize::from((1..=3).any(|node| sim.site_of(node).1 == SiteState::Draining));
        let is_called_off = match dice.range(0..4) {
            0 => sim.drill(1, DrillCommand::Stop { by: "ada".into() }).is_ok(),
            1 => sim.enter(runner, Phase::Return).is_ok(),
            2 => {
                sim.lose(runner, runner % 3 + 1);
                true
            }
            _ => false,
        };
        for (window, ahead_ms) in &suffered {
            assert!(
                window.from_ms >= fault.from.0 + ahead_ms,
                "{window:?} begins before {fault:?}"
            );
            assert!(
                window.is_over(fault.until.0 + ahead_ms, &stale),
                "{window:?} outlasts {fault:?}"
            );
            assert!(!window.is_over(window.from_ms, &stale));
            assert_eq!(window.is_over(window.from_ms, &sim.machine), is_called_off);
            windows += 1;
        }
        sim.time = sim.time.max(fault.until.0);
        if sim.machine.next_deadline().is_some_and(|due| due.0 <= sim.time) {
            sim.propose(runner % 3 + 1, Command::ExpireDue).unwrap();
        }
        assert!((1..=3).all(|node| sim.site_of(node).1 == SiteState::Open), "{kind:?}");
        assert_eq!(sim.reloaded(), sim.machine);
    }
    assert!(windows > 100 && drains == 40, "{windows} {drains}");
}

// Goal: one drill runs at a time, from outside its fault, and only its runner moves it on, forwards. A stopped drill begins
// no fault. A step that fails is the last one.
#[test]
fn a_drill_goes_step_by_step() {
    let mut sim = Sim::center();
    let steps = [1, 2, 3].map(|node| sim.step_at(Kind::SiteLoss, node));
    assert_eq!(sim.begin(&steps), Ok(Reply::DrillBegun(DrillId(1))));
    assert_eq!(sim.begin(&steps), Err(DrillRejection::DrillMustBeOver(DrillId(1)).into()));
    let not_own = Err(Rejection::Drill(DrillRejection::StepMustBeOwn));
    assert_eq!(sim.runner(), 2);
    assert_eq!(
        (sim.enter(3, Phase::Fault), sim.end_step(3, Verdict::Passed)),
        (not_own.clone(), not_own.clone())
    );
    sim.enter(2, Phase::Return).unwrap();
    assert_eq!(sim.enter(2, Phase::Fault), not_own);
    sim.end_step(2, Verdict::Passed).unwrap();
    assert_eq!(sim.runner(), 1);
    sim.drill(3, DrillCommand::Stop { by: "ada".into() }).unwrap();
    assert_eq!(sim.enter(1, Phase::Fault), not_own);
    sim.end_step(1, Verdict::Failed).unwrap();
    assert_eq!(
        sim.machine.drill_report(DrillId(1)).unwrap(),
        "{\"drill\":1,\"verdict\":\"failed\",\"steps\":[\n{},\n{}\n]}\n"
    );

    // Left open, the site is one that was not tried yet.
    sim.begin(&[Step::usual(Kind::SiteLoss)]).unwrap();
    assert_eq!(sim.machine.running_drill().unwrap().0.steps[0].site, Some(sim.site_of(3).0));
}

// Goal: a site that somebody drains or closes during its drill stays so.
#[test]
fn a_drill_does_not_undo_an_administrator() {
    let mut sim = Sim::center();
    sim.begin(&[sim.step_at(Kind::SiteDrain, 1)]).unwrap();
    sim.enter(2, Phase::Fault).unwrap();
    sim.queue(QueueCommand::SetSiteState { site: sim.site_of(1).0, state: SiteState::Draining })
        .unwrap();
    sim.end_step(2, Verdict::Passed).unwrap();
    assert_eq!(sim.site_of(1).1, SiteState::Draining);
}

// Goal: the oldest drills go with their reports, and numbers are not used again.
#[test]
fn old_drills_are_forgotten() {
    let mut sim = Sim::center();
    for _ in 0..=DRILLS_KEPT {
        sim.begin(&[Step::usual(Kind::LeaderMove)]).unwrap();
        sim.end_step(1, Verdict::Passed).unwrap();
    }
    assert_eq!(
        (sim.machine.drills().len(), sim.machine.drill_report(DrillId(1))),
        (DRILLS_KEPT, None)
    );
    assert_eq!(
        sim.begin(&[Step::usual(Kind::LeaderMove)]),
        Ok(Reply::DrillBegun(DrillId(DRILLS_KEPT as u64 + 2)))
    );
}

// Goal: a scheduled drill begins only in open hours that are long enough for it, once a period, and an hour after a refusal.
#[test]
fn a_schedule_keeps_its_hours() {
    let (mut sim, start) = (Sim::center(), 1_800_000_000_000);
    sim.queue(QueueCommand::SetWall { utc: UtcMillis(start) }).unwrap();
    let hours = |from_h: u64, to_h: u64| OpenHours {
        from: UtcMillis(start + from_h * HOUR_MS),
        to: UtcMillis(start + to_h * HOUR_MS),
    };
    let open = vec![hours(1, 2), hours(10, 14), hours(20, 22), hours(34, 38)];
    let calendar = CalendarSpec {
        name: name("nights"),
        source: String::new(),
        open,
        until: UtcMillis(start + 999 * HOUR_MS),
    };
    sim.queue(QueueCommand::PutCalendar { tenant: TENANT, calendar }).unwrap();
    let (steps, every) = (vec![Step::usual(Kind::LeaderMove)], Millis(24 * HOUR_MS));
    sim.drill(
        1,
        DrillCommand::PutSchedule { name: name("daily"), steps, calendar: name("nights"), every },
    )
    .unwrap();
    for (at_minute, verdict) in [
        (59, None),
        (119, None),
        (600, Some(Verdict::NotStarted)),
        (659, None),
        (660, Some(Verdict::Passed)),
        (1_200, None),
        (2_040, Some(Verdict::Failed)),
        (60_000, None),
    ] {
        sim.queue(QueueCommand::SetWall { utc: UtcMillis(start + at_minute * 60_000) }).unwrap();
        assert_eq!(
            sim.drill(1, DrillCommand::BeginScheduled(name("daily"))).is_ok(),
            verdict.is_some(),
            "{at_minute}"
        );
        if let Some(verdict) = verdict {
            sim.end_step(1, verdict).unwrap();
        }
    }
    assert!(
        sim.machine.drills().iter().all(|drill| matches!(drill.progress, Progress::Over { .. }))
    );
}
