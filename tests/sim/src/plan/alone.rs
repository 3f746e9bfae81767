//! Plans in which sites are cut off for long enough to serve alone, and merge afterwards.

use serde::{Deserialize, Serialize};
use tandem_routing::{
    command::Command as QueueCommand,
    settings::{Kind, Value},
};

use super::{
    AGENTS, Action, Features, NODES, Plan, Step,
    generate::{pick, with_its_relay},
    perform::PATIENCE,
    settle,
};
use crate::world::{World, alone::Blow, net::Chance, node};

/// Seeds from here on give plans with sites that serve alone.
pub const FIRST_SEED: u64 = 700_000_000_000;

const STEPS_MAX: usize = 80;

/// What happens only in such plans.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Deed {
    /// The phone of the agent at this place in [`AGENTS`] registers at a node.
    Registers { agent: usize, node: u64 },
    /// The next merge is struck so long after its copy has closed.
    StrikesMerge { after_ms: u64, blow: Blow },
    /// A node is stopped in order.
    Stops { node: u64 },
    /// An operator tells a standby to serve alone now.
    ServeNow { node: u64 },
}

pub(super) fn build(world: &mut World, features: &Features) {
    world.queue(QueueCommand::SetWall { utc: node::utc(world.now) }).expect("the machine takes it");

    for node in (1..=NODES).filter(|node| features.serve_alone.contains(node)) {
        let site = world.nodes[&node].settings.site.clone();
        world.set(Kind::Site, site.as_str(), "when_cut_off", Value::from("serve"));
        if features.keep_conversations_ms.is_none() {
            world.set(Kind::Site, site.as_str(), "keep_conversations_ms", Value::Whole(0));
        }
    }
}

/// Puts long partitions around stretches of a plain plan.
pub(super) fn add_to(mut plan: Plan) -> Plan {
    let mut chance = Chance::new(plan.seed.rotate_left(31));
    if chance.per_mille(300) {
        plan = super::conversations::add_to(plan);
    }
    plan.features.encrypted =
        chance.per_mille(150) && !plan.features.behind_nat && !plan.features.conversations;
    let faults_per_mille = pick(&mut chance, &[0, 300, 1_000]);
    plan.steps.retain(|step| !step.action.is_fault() || chance.per_mille(faults_per_mille));
    plan.steps.truncate(STEPS_MAX);
    cut_off(plan, &mut chance, 1)
}

/// Cuts sites off during stretches of a plan. `density` is about the number of its steps for each plain one.
pub(super) fn cut_off(mut plan: Plan, chance: &mut Chance, density: usize) -> Plan {
    plan.features.serve_alone =
        (1..=NODES).filter(|node| *node == 1 || chance.per_mille(700)).collect();
    let cuts_relays = chance.per_mille(700);
    let mut plain = std::mem::take(&mut plan.steps).into_iter();
    while plain.len() > 0 {
        let (before, during) = (chance.between(3, 12) as usize, chance.between(3, 20) as usize);
        plan.steps.extend(plain.by_ref().take(before * density));
        let within = plain
            .by_ref()
            .take(during * density)
            .filter(|step| step.action != Action::Heal)
            .collect();
        let steps = partition(chance, within).into_iter();
        plan.steps.extend(
            steps.flat_map(|step| if cuts_relays { with_its_relay(step) } else { vec![step] }),
        );
    }
    plan
}

fn partition(chance: &mut Chance, mut within: Vec<Step>) -> Vec<Step> {
    let lone = pick(chance, &[1, 1, 2, 3]);
    let all = || 1..=NODES;
    let at_once = |action| Step { after: 0, action };
    let mut steps: Vec<Step> = match chance.below(6) {
        0 => all()
            .filter(|node| *node != lone)
            .map(|node| at_once(Action::PowerLoss { node }))
            .collect(),
        1 => all().map(|node| at_once(Action::Isolate { node })).collect(),
        2 => vec![
            at_once(Action::Alone { deed: Deed::Stops { node: lone } }),
            at_once(Action::Isolate { node: lone }),
            Step { after: chance.below(8_000), action: Action::Start { node: lone } },
            Step { after: 2_000, action: Action::Alone { deed: Deed::ServeNow { node: lone } } },
        ],
        _ => vec![at_once(Action::Isolate { node: lone })],
    };
    let mut insert = |chance: &mut Chance, actions: Vec<Action>| {
        let at = chance.below(within.len() as u64 + 1) as usize;
        within.splice(
            at..at,
            actions.into_iter().map(|action| Step { after: chance.below(6_000), action }),
        );
    };
    if chance.per_mille(250) {
        insert(chance, vec![Action::PowerLoss { node: lone }, Action::Start { node: lone }]);
    }
    if chance.per_mille(250) {
        let (agent, node) = (chance.below(AGENTS.len() as u64) as usize, 1 + chance.below(NODES));
        insert(chance, vec![Action::Alone { deed: Deed::Registers { agent, node } }]);
    }
    if chance.per_mille(300) {
        let (after_ms, blow) = (chance.below(500), pick(chance, &[Blow::CutOff, Blow::Restarts]));
        insert(chance, vec![Action::Alone { deed: Deed::StrikesMerge { after_ms, blow } }]);
    }
    if let Some(first) = within.first_mut() {
        first.after += chance.below(6_000);
    }
    steps.append(&mut within);
    steps.push(Step { after: chance.below(8_000), action: Action::Heal });
    steps.extend(all().map(|node| at_once(Action::Start { node })));
    // Calls go on while the merge is near, or the link fails again before it.
    steps.push(Step { after: pick(chance, &[0, 8_000, 10_000, 25_000]), action: Action::Heal });
    steps
}

/// `None` when it cannot be done.
pub(super) fn perform(world: &mut World, deed: &Deed) -> Option<()> {
    match *deed {
        Deed::Registers { agent, node } => {
            let agent =
                AGENTS.get(agent).filter(|agent| world.uas.iter().any(|ua| ua.name == **agent))?;
            let (udp, id) = (world.nodes.get(&node)?.udp, world.agent_id(agent));
            let phone = world.ua(agent);
            (phone.proxy, phone.behind) = (udp, None);
            world.checks.alone.moved.insert(id);
            let put = settle::registration(world, agent)?;
            world.ask(node, put, PATIENCE).map(drop)
        }
        Deed::Stops { node } => world.is_awake(node).then(|| world.stop_node(node)),
        Deed::ServeNow { node } => world.serve_alone_now(node),
        Deed::StrikesMerge { after_ms, blow } => {
            world.blow_for_merge = Some((after_ms, blow));
            Some(())
        }
    }
}
