//! Plans in which agents call out while things fail.

use serde::{Deserialize, Serialize};
use tandem_callcontrol::dialling::ranges_due;
use tandem_cluster::{calls::conversation::Target, outgoing::OutgoingCommand};
use tandem_routing::{name::CallerNumber, settings::Kind};

use super::{
    AGENTS, Action, NODES, Plan, Step,
    conversations::{self, Means, Wish},
    flows::{self, Blow},
    generate::pick,
    perform::PATIENCE,
};
use crate::world::{
    World,
    agents::{OUTSIDE, OUTSIDE_NUMBER},
    calling::{BARRED_NUMBER, EMERGENCY_NUMBER},
    center::NUMBER,
    emergency,
    log::{TENANT, name},
    net::Chance,
    ua::Reaction,
};

/// Seeds from here on give plans with outgoing calls.
pub const FIRST_SEED: u64 = 600_000_000_000;
/// Of the ordinary plan, to which each step adds several.
const STEPS_MAX: usize = 40;
const CALLS_MAX: usize = 2;

/// What happens to outgoing calls.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Deed {
    /// The agent at this place in [`AGENTS`] calls: by a click at this node, or else at their phone.
    Calls { agent: usize, number: String, node: Option<u64> },
    /// The outside party answers with this status from now on; 0 lets it ring.
    Outside(u16),
    /// An agent who is a colleague's caller presses these keys.
    CallerPresses(String),
    /// Something fails under one of the legs of outgoing calls.
    Strikes { which: u64, blow: Blow },
    /// The same under an emergency call that the log knows.
    StrikesHelp { which: u64, blow: Blow },
}

pub(super) fn build(world: &mut World, has_register: bool) {
    if let Some(ranges) = ranges_due(&world.log.machine) {
        world.command(ranges).expect("the log takes the ranges");
    }
    let bar = if has_register {
        world.load_register("national", &[BARRED_NUMBER]);
        r#""do_not_call_lists": ["national"]"#.to_owned()
    } else {
        format!(r#""barred_numbers": ["{BARRED_NUMBER}"]"#)
    };
    let rules = format!(
        r#"{{"outside_numbers": ["{OUTSIDE_NUMBER}", "{BARRED_NUMBER}"], {bar}, "outside_calls_max": {CALLS_MAX}}}"#
    );
    world.configure(Kind::Tenant, "default", &rules);
    world.checks.calling.calls_max = Some(CALLS_MAX);
}

/// Puts such deeds between the steps of a plan with conversations.
pub(super) fn add_to(mut plan: Plan) -> Plan {
    let mut chance = Chance::new(plan.seed.rotate_left(31));
    plan.steps.truncate(STEPS_MAX);
    let (mut plan, calls_per_mille) = (conversations::add_to(plan), pick(&mut chance, &[100, 500]));
    plan.features.calling = true;
    plan.features.register = plan.seed.is_multiple_of(3);
    // With many callers, no agent would be free to call.
    plan.steps.retain(|step| {
        !matches!(step.action, Action::Call { .. }) || chance.per_mille(calls_per_mille)
    });
    for step in std::mem::take(&mut plan.steps) {
        plan.steps.push(step);
        if chance.per_mille(500) {
            plan.steps.extend(deeds(&mut chance));
        }
    }
    plan
}

/// A call is hardest to keep while it is set up, so faults follow closely.
pub(super) fn deeds(chance: &mut Chance) -> Vec<Step> {
    let agent = chance.below(AGENTS.len() as u64) as usize;
    let colleague = conversations::number_of(chance.below(AGENTS.len() as u64) as usize);
    let number = pick(
        chance,
        &[
            OUTSIDE_NUMBER,
            OUTSIDE_NUMBER,
            OUTSIDE_NUMBER,
            BARRED_NUMBER,
            NUMBER,
            &colleague,
            &colleague,
            EMERGENCY_NUMBER,
        ],
    )
    .to_owned();
    let node = chance.per_mille(400).then(|| 1 + chance.below(NODES));
    let (calls, which) = (Deed::Calls { agent, number, node }, chance.below(8));
    let action = |deed| Action::Dial { deed };
    let actions = match chance.below(12) {
        0 => {
            let given_up = if which < 4 { 404 } else { 608 };
            vec![action(Deed::Outside(pick(chance, &[200, 200, 200, 0, 486, given_up, 503])))]
        }
        1 => vec![action(Deed::CallerPresses(format!("*{}{colleague}#", 1 + chance.below(2))))],
        2 => vec![Action::Wish {
            which,
            wish: Wish::Transfer(BARRED_NUMBER.to_owned()),
            by: pick(chance, &[Means::Keys, Means::Phone]),
        }],
        3 => vec![Action::HangUp { who: AGENTS[agent].to_owned() }],
        4..=6 => {
            let back_after = chance.between(10, 4_000);
            let blows = [
                Blow::Owner { witness: chance.per_mille(500) },
                Blow::Relay { back_after },
                Blow::Both { back_after },
            ];
            let strikes = action(Deed::Strikes { which, blow: pick(chance, &blows) });
            [action(calls), strikes]
                .into_iter()
                .chain((1..=NODES).map(|node| Action::Start { node }))
                .collect()
        }
        _ => vec![action(calls)],
    };
    let after_max = pick(chance, &[60, 3_000]);
    actions.into_iter().map(|action| Step { after: chance.below(after_max), action }).collect()
}

/// `None` when it cannot be done.
pub(super) fn perform(world: &mut World, deed: &Deed) -> Option<()> {
    match deed {
        Deed::Calls { agent, number, node: None } => {
            let who = AGENTS.get(*agent)?;
            let call = world.dial(who, number)?;
            if number == EMERGENCY_NUMBER {
                emergency::dialled(world, who, call);
            }
            Some(())
        }
        Deed::Calls { agent, number, node: Some(node) } => {
            let target = Target::Dialled {
                text: CallerNumber::new(number),
                number: CallerNumber::new(number),
            };
            let call = OutgoingCommand::Call {
                tenant: TENANT,
                agent: name(AGENTS.get(*agent)?),
                queue: None,
                target,
            };
            world.ask(*node, call.into(), PATIENCE).map(drop)
        }
        Deed::Outside(status) => {
            world.ua(OUTSIDE).plan.invited = match status {
                0 => Reaction::Rings(200),
                200 => Reaction::Answers(200, 1_000),
                status => Reaction::Rejects(300, *status),
            };
            Some(())
        }
        Deed::CallerPresses(keys) => {
            let who = AGENTS
                .into_iter()
                .find(|who| world.log.machine.internal_leg_of(world.agent_id(who)).is_some())?;
            world.press_keys(who, keys).then_some(())
        }
        Deed::StrikesHelp { which, blow } => {
            let calls = world.log.machine.running_emergencies();
            let leg = &calls.iter().nth(*which as usize % calls.len().max(1))?.caller;
            flows::strike_at(world, leg.owner.node.0, &leg.records.media()?.relay, *blow)
        }
        Deed::Strikes { which, blow } => {
            let machine = &world.log.machine;
            let legs: Vec<_> =
                machine.outgoing().iter().flat_map(|row| machine.legs_of(row.contact)).collect();
            let leg = legs.get(*which as usize % legs.len().max(1))?;
            match leg.media() {
                Some(_) => flows::strike(world, leg.id, *blow),
                // The log does not know the relay of a leg that rings.
                None => {
                    world.crash_node(leg.owner.node.0, false);
                    Some(())
                }
            }
        }
    }
}
