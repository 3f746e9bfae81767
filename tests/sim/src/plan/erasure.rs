//! Plans in which agents write notes about callers, and callers are erased, while things fail.

use serde::{Deserialize, Serialize};
use tandem_cluster::history::HistoryCommand;

use super::{
    Action, NODES, Plan, Step,
    generate::pick,
    perform::PATIENCE,
    settle::{await_all, insist},
};
use crate::world::{World, erasure::judge, log::TENANT, net::Chance};

/// All nodes have carried out and reported an erasure within this, in ms.
const ERASED_WITHIN: u64 = 60_000;

/// What happens to the call that has begun so many before the last.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Deed {
    /// An agent writes a note that names its caller.
    Notes { which: usize },
    /// Somebody asks to erase its caller.
    Erases { which: usize },
}

pub(super) fn join(plan: &mut Plan, chance: &mut Chance) {
    plan.features.erasure = true;
    for step in std::mem::take(&mut plan.steps) {
        plan.steps.push(step);
        if chance.per_mille(200) {
            let which = pick(chance, &[0, 1, 1, 2, 3, 7]);
            let deed = pick(
                chance,
                &[Deed::Notes { which }, Deed::Notes { which }, Deed::Erases { which }],
            );
            let action = Action::Erasure { deed, node: 1 + chance.below(NODES) };
            plan.steps.push(Step { after: chance.below(100), action });
        }
    }
}

/// `None` when it cannot be done.
pub(super) fn perform(world: &mut World, deed: Deed, node: u64) -> Option<()> {
    match deed {
        Deed::Notes { which } => world.give_note(which, node, PATIENCE),
        Deed::Erases { which } => world.ask_to_erase(which, node, PATIENCE),
    }
}

/// Judges the erasures of the plan. Then it erases everybody, so that each row of the run is put to the test.
pub(super) fn end(world: &mut World) -> bool {
    let spellings = Vec::from_iter(world.erasures.callers());
    if spellings.is_empty() {
        return true;
    }
    let erase_all = HistoryCommand::EraseCaller { tenant: TENANT, spellings };
    are_erased(world) && insist(world, &erase_all.into()) && are_erased(world)
}

fn are_erased(world: &mut World) -> bool {
    let unfinished = |world: &World| {
        let erasures = world.log.machine.erasures().iter();
        erasures.map(|row| format!("erasure {} is done at {:?}", row.id.0, row.done_at)).collect()
    };
    if !await_all(world, ERASED_WITHIN, "erasures are over", unfinished) {
        return false;
    }
    world.let_erasers_look();
    let wrong = judge(world);
    world.checks.violations.extend(wrong);
    world.checks.violations.is_empty()
}
