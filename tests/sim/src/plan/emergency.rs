//! Plans in which agents call for help while things fail, and while drills run.

use super::{
    AGENTS, Action, NODES, Plan, Step,
    calling::{self, Deed},
    conversations::{Means, Wish},
    drills,
    flows::Blow,
    generate::pick,
};
use crate::world::{calling::EMERGENCY_NUMBER, net::Chance};

/// Seeds from here on give plans with many emergency calls.
pub const FIRST_SEED: u64 = 650_000_000_000;

/// Half of the plans have drills too.
pub(super) fn add_to(plan: Plan) -> Plan {
    let mut chance = Chance::new(plan.seed.rotate_left(17));
    let mut plan = calling::add_to(plan);
    if plan.seed.is_multiple_of(2) {
        plan = drills::add_to(plan);
    }
    for step in std::mem::take(&mut plan.steps) {
        let follows_drill = matches!(step.action, Action::Drill { .. });
        plan.steps.push(step);
        if chance.per_mille(if follows_drill { 500 } else { 80 }) {
            plan.steps.extend(deeds(&mut chance));
        }
    }
    plan
}

pub(super) fn deeds(chance: &mut Chance) -> Vec<Step> {
    let agent = chance.below(AGENTS.len() as u64) as usize;
    let dials = Deed::Calls { agent, number: EMERGENCY_NUMBER.to_owned(), node: None };
    let (dials, which) = (Action::Dial { deed: dials }, chance.below(8));
    let back_after = chance.between(10, 4_000);
    let blows = [
        Blow::Owner { witness: chance.per_mille(500) },
        Blow::Both { back_after },
        Blow::Relay { back_after },
        Blow::RelayStops { back_after },
        Blow::OwnerIsCutOff,
    ];
    let strikes = Action::Dial { deed: Deed::StrikesHelp { which, blow: pick(chance, &blows) } };
    let hangs_up = Action::HangUp { who: AGENTS[agent].to_owned() };
    let actions = match chance.below(6) {
        0 | 1 => vec![Action::Wish {
            which,
            wish: Wish::Consult(EMERGENCY_NUMBER.to_owned()),
            by: Means::Keys,
        }],
        2 | 3 => {
            let starts = (1..=NODES).map(|node| Action::Start { node });
            [dials, strikes].into_iter().chain(starts).chain([hangs_up]).collect()
        }
        4 => vec![dials, hangs_up],
        _ => vec![dials],
    };
    let after_max = pick(chance, &[500, 8_000]);
    actions.into_iter().map(|action| Step { after: chance.below(after_max), action }).collect()
}
