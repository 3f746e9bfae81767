//! Plans in which agents work in browsers and visitors call by a widget, beside all other features.

use serde::{Deserialize, Serialize};

use super::{AGENTS, Action, NODES, Plan, Step, generate::pick, settle::await_all, teams};
use crate::world::{World, browsers::Manner, center::NUMBER, lines, net::Chance};

/// Seeds from here on give such plans.
pub const FIRST_SEED: u64 = 1_000_000_000_000;

const VISITORS: [&str; 2] = ["vera", "wes"];
/// Within this all browsers have hung up, and the log has forgotten their lines, in ms.
const CLOSED_WITHIN: u64 = 120_000;

/// What the user of a browser does, or what befalls it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Deed {
    /// An agent switches their phone on, or a visitor opens the widget.
    Opens,
    /// A visitor presses the button.
    Calls,
    Reloads,
    Dies,
    HangsUp,
    /// From now on, when it rings.
    Answers {
        after_ms: u64,
    },
    Declines,
    LetsRing,
}

pub(super) fn add_to(plan: Plan) -> Plan {
    let mut plan = teams::add_to(plan);
    join(&mut plan);
    plan
}

pub(super) fn join(plan: &mut Plan) {
    let mut chance = Chance::new(plan.seed.rotate_left(47));
    plan.features.browsers = true;
    let users: Vec<&str> =
        AGENTS[..plan.features.agents].iter().chain(&VISITORS).copied().collect();
    let step = |chance: &mut Chance, who: &str, deed| Step {
        after: chance.below(300),
        action: Action::Browser { who: who.to_owned(), deed, node: 1 + chance.below(NODES) },
    };
    let others = std::mem::take(&mut plan.steps);
    for who in &users {
        if chance.per_mille(750) {
            plan.steps.push(step(&mut chance, who, Deed::Opens));
        }
    }
    for other in others {
        plan.steps.push(other);
        let deeds = [
            Deed::Opens,
            Deed::Opens,
            Deed::Calls,
            Deed::Calls,
            Deed::Reloads,
            Deed::Reloads,
            Deed::Dies,
            Deed::HangsUp,
            Deed::Answers { after_ms: 0 },
            Deed::Answers { after_ms: chance.below(4_000) },
            Deed::Declines,
            Deed::LetsRing,
        ];
        if chance.per_mille(300) {
            let (who, deed) = (pick(&mut chance, &users), pick(&mut chance, &deeds));
            plan.steps.push(step(&mut chance, who, deed));
        }
    }
}

pub(super) fn is_visitor(who: &str) -> bool {
    VISITORS.contains(&who)
}

pub(super) fn perform(world: &mut World, who: &str, deed: Deed, node: u64) -> bool {
    match (deed, world.browsers.open.contains_key(who)) {
        (Deed::Opens, false) if is_visitor(who) => world.open_widget(who, node),
        (Deed::Opens, false) => world.open_browser(who, node),
        (Deed::Calls, true) => {
            return is_visitor(who)
                && world.browser(who).call.is_none()
                && world.call_from_widget(who, NUMBER);
        }
        (Deed::Reloads, true) => world.reload(who),
        (Deed::Dies, true) => world.kill_browser(who),
        (Deed::HangsUp, true) => return world.hang_up_in_browser(who),
        (Deed::Answers { after_ms }, true) => {
            world.browser(who).manner = Manner::Answers { after_ms }
        }
        (Deed::Declines, true) => world.browser(who).manner = Manner::Declines,
        (Deed::LetsRing, true) => world.browser(who).manner = Manner::LetsRing,
        (Deed::Opens, true) | (_, false) => return false,
    }
    true
}

/// The log knows the lines that there are. Then all browsers are closed, and their calls end.
pub(super) fn close_all(world: &mut World) -> bool {
    if !await_all(world, CLOSED_WITHIN, "the log knows all lines", lines::misreported) {
        return false;
    }
    world.browsers.open.clear();
    await_all(world, CLOSED_WITHIN, "closed browsers have no line and no call", |world| {
        let legs = world.log.machine.legs().iter().filter(|leg| leg.line().is_some());
        let lines = world.relays.iter().flat_map(|relay| relay.lines.keys());
        let left = legs
            .map(|leg| format!("{} goes on", leg.id))
            .chain(lines.map(|line| format!("{line} is open")));
        left.chain(lines::misreported(world)).collect()
    })
}
