//! Plans in which agents hold, consult and transfer while things fail.

use serde::{Deserialize, Serialize};
use tandem_cluster::{
    calls::{
        conversation::{AgentRequest, Target},
        leg::{LegPhase, LegRole},
    },
    command::Command,
};
use tandem_routing::{entity::ContactState, name::CallerNumber};

use super::{AGENTS, Action, NODES, Plan, Step};
use crate::world::{World, agents::OUTSIDE_NUMBER, center::NUMBER, net::Chance, node::REALM};

/// Seeds from here on give plans with conversations.
pub const FIRST_SEED: u64 = 1 << 32;

/// What an agent wants. Targets are as they are dialled.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Wish {
    Hold,
    Resume,
    Join,
    Complete,
    Transfer(String),
    Consult(String),
    HangUp,
    /// They hang up on the guest who has joined first.
    DropGuest,
    /// Their phone forgets the call, as after a restart.
    Forget,
}

/// How they ask for it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Means {
    /// The API of this node.
    Command(u64),
    Keys,
    Info,
    /// The phone's own keys for a second call and a transfer.
    Phone,
}

/// The number by which colleagues dial the agent at this place in [`AGENTS`].
pub(super) fn number_of(agent: usize) -> String {
    format!("1{agent}")
}

/// Puts agents' wishes between the steps of an ordinary plan.
pub(super) fn add_to(mut plan: Plan) -> Plan {
    let mut chance = Chance::new(!plan.seed);
    equip(&mut plan);
    for step in std::mem::take(&mut plan.steps) {
        plan.steps.push(step);
        plan.steps.extend(wishes(&mut chance));
    }
    // The relays are judged when all has settled, so many plans should end with three parties.
    if plan.seed.is_multiple_of(2) {
        let wishes = [Wish::Resume, Wish::Consult(OUTSIDE_NUMBER.to_owned()), Wish::Join];
        plan.steps.extend(wishes.map(|wish| Step {
            after: 4_000,
            action: Action::Wish { which: 0, wish, by: Means::Keys },
        }));
    }
    plan
}

/// Gives a plan agents who can dial, and an outside party.
pub(super) fn equip(plan: &mut Plan) {
    (plan.features.agents, plan.features.conversations) = (AGENTS.len(), true);
    // With more callers than that, no colleague would be free.
    plan.features.callers = plan.features.callers.min(3);
    let names_others =
        |step: &Step| step.action.people().iter().any(|who| super::CALLERS[3..].contains(who));
    plan.steps.retain(|step| !names_others(step));
}

pub(super) fn wishes(chance: &mut Chance) -> Vec<Step> {
    let count = chance.below(3);
    let step = |_| {
        let (which, wish) = (chance.below(4), wish(chance));
        let by = [Means::Command(1 + chance.below(NODES)), Means::Keys, Means::Info, Means::Phone];
        let by = by[chance.below(4) as usize];
        Step { after: chance.below(2_500), action: Action::Wish { which, wish, by } }
    };
    (0..count).map(step).collect()
}

fn wish(chance: &mut Chance) -> Wish {
    let target = match chance.below(8) {
        0..=3 => number_of(chance.below(AGENTS.len() as u64) as usize),
        4 | 5 => OUTSIDE_NUMBER.to_owned(),
        _ => NUMBER.to_owned(),
    };
    match chance.below(20) {
        0 => Wish::Hold,
        1 | 2 => Wish::Resume,
        3..=5 => Wish::Join,
        6 | 7 => Wish::Complete,
        8..=10 => Wish::Transfer(target),
        11 => Wish::HangUp,
        12 => Wish::Forget,
        _ => Wish::Consult(target),
    }
}

/// One of the agents who have a caller acts; false when there is none.
pub(super) fn perform(world: &mut World, which: u64, wish: &Wish, by: Means) -> bool {
    let legs =
        world.sides().flat_map(|machine| machine.legs().iter().map(move |leg| (machine, leg)));
    let talking = legs.filter_map(|(machine, leg)| {
        let LegRole::Agent { agent, .. } = leg.role else { return None };
        let state = machine.queue().contacts().get(&leg.contact)?.state;
        let talks =
            leg.phase == LegPhase::Active && matches!(state, ContactState::Connected { .. });
        let name = machine.queue().agents().get(&agent)?.name.to_string();
        talks.then_some((leg.contact, name))
    });
    let talking: Vec<_> = talking.collect();
    let Some((contact, who)) = talking.get(which as usize % talking.len().max(1)).cloned() else {
        return false;
    };
    let dialled = |text: &str| Target::Dialled {
        text: CallerNumber::new(text),
        number: CallerNumber::new(text),
    };
    let (ask, keys) = match wish {
        Wish::Hold => (AgentRequest::Hold, "*7".to_owned()),
        Wish::Resume => (AgentRequest::Resume, "*0".to_owned()),
        Wish::Join => (AgentRequest::Join, "*3".to_owned()),
        Wish::Complete => (AgentRequest::Complete, "*4".to_owned()),
        Wish::Transfer(to) => (AgentRequest::Transfer(dialled(to)), format!("*1{to}#")),
        Wish::Consult(to) => (AgentRequest::Consult(dialled(to)), format!("*2{to}#")),
        Wish::DropGuest => {
            let guest =
                world.sides().find_map(|machine| machine.guests_of(contact).first().copied());
            let drop = guest.map(|leg| Command::Converse { contact, ask: AgentRequest::Drop(leg) });
            return drop.and_then(|drop| world.ask(1 + which % NODES, drop, 3_000)).is_some();
        }
        Wish::HangUp => {
            let call = world.call_that_is_up(&who, |_| true);
            return call.map(|call| world.ua(&who).bye(call)).is_some();
        }
        Wish::Forget => {
            world.ua(&who).forget_calls();
            return true;
        }
    };
    match (by, wish) {
        (Means::Command(node), _) => {
            world.ask(node, Command::Converse { contact, ask }, 3_000).is_some()
        }
        (Means::Phone, Wish::Transfer(to)) => world.refer(&who, &format!("{to}@{REALM}")),
        (Means::Phone, Wish::Consult(to)) => world.dial(&who, to).is_some(),
        (Means::Phone, Wish::Complete) => world.refer_replacing(&who),
        (Means::Info, _) => world.signal_keys(&who, &keys),
        (Means::Keys | Means::Phone, _) => world.press_keys(&who, &keys),
    }
}
