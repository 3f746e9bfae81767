//! Plans in which drills run while things fail, and in which a drill's runner or the majority is lost in one of its phases.

use tandem_cluster::{
    command::Command,
    drills::{DrillCommand, Kind, Phase, Step as DrillStep},
};
use tandem_routing::{entity::SiteState, time::Millis};

use super::{Action, NODES, Plan, Step, generate::pick, perform::PATIENCE, settle::await_all};
use crate::world::{World, drills::Blow, log::name, net::Chance};

/// Seeds from here on give plans with drills.
pub const FIRST_SEED: u64 = 300_000_000_000;

pub const PHASES: [Phase; 6] =
    [Phase::Check, Phase::Baseline, Phase::Fault, Phase::Hold, Phase::Return, Phase::CheckAgain];
pub const BLOWS: [Blow; 4] =
    [Blow::RunnerDies, Blow::MajorityDies, Blow::RunnerHangs, Blow::Stopped];

const HOLD_MS_MAX: u64 = 8_000;
/// A step whose runner hangs is ended after more than five minutes, and `observe` may take half an hour.
const OVER_WITHIN_MS: u64 = 2_000_000;
/// The drill that runs may still begin its fault.
const OPEN_WITHIN_MS: u64 = 20_000 + HOLD_MS_MAX;

/// Adds drills to a plain plan. Nobody else drains a site, so that a drained site is a drill's.
pub(super) fn add_to(mut plan: Plan) -> Plan {
    let mut chance = Chance::new(plan.seed.rotate_left(31));
    for (at, step) in std::mem::take(&mut plan.steps).into_iter().enumerate() {
        if at == 0 || chance.per_mille(150) {
            plan.steps.push(drill(&mut chance));
        }
        if !matches!(step.action, Action::Site { .. }) {
            plan.steps.push(step);
        }
    }
    plan
}

pub(super) fn drill(chance: &mut Chance) -> Step {
    let blow = (pick(chance, &PHASES), pick(chance, &BLOWS));
    let action = Action::Drill {
        kind: pick(chance, &Kind::ALL),
        site: 1 + chance.below(NODES),
        hold_ms: chance.between(1_000, HOLD_MS_MAX),
        blow: chance.per_mille(800).then_some(blow),
        node: 1 + chance.below(NODES),
    };
    Step { after: 1_000, action }
}

/// Asks a node to begin a drill, unless one runs.
pub(super) fn begin(
    world: &mut World,
    node: u64,
    (kind, site, hold_ms): (Kind, u64, u64),
    blow: Option<(Phase, Blow)>,
) -> bool {
    if world.log.machine.running_drill().is_some() {
        return false;
    }
    let mut step = DrillStep::usual(kind);
    if kind != Kind::LeaderMove {
        step.site = Some(world.nodes[&site].settings.site.clone());
    }
    if kind != Kind::Restore {
        step.hold = Millis(hold_ms);
    }
    world.drills.planned = blow;
    let begin = DrillCommand::Begin { name: name("drill"), steps: vec![step], by: "ada".into() };
    world.ask(node, begin.into(), PATIENCE).is_some()
}

/// Waits for the end of the last drill. A site that it has drained must open by its deadline, also if its runner hangs.
pub(super) fn end(world: &mut World) -> bool {
    if !world.operations.iter().any(|it| matches!(it.command, Command::Drill(_))) {
        return true;
    }
    world.run(OPEN_WITHIN_MS);
    let sites = world.log.machine.queue().sites().iter();
    let drained = sites.filter(|site| site.state != SiteState::Open);
    let wrong: Vec<_> = drained.map(|site| format!("G1: {} is still drained", site.name)).collect();
    world.checks.violations.extend(wrong);
    await_all(world, OVER_WITHIN_MS, "the drill is over", |world| {
        world.log.machine.running_drill().map(|(_, turn)| format!("{turn:?}")).into_iter().collect()
    })
}
