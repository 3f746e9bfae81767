//! Plans in which agents change teams and take breaks, and a rule fires, beside all other features.

use serde::{Deserialize, Serialize};
use tandem_cluster::alerts::{
    AlertCommand, AlertSpec, Amount, Measure, Reading,
    judge::{Case, Judge, Readings},
};
use tandem_routing::{
    command::{Command as QueueCommand, Readiness},
    settings::Kind,
    time::Millis,
};

use super::{AGENTS, Action, NODES, Plan, Step, generate::pick, perform::PATIENCE, swarm};
use crate::world::{
    World,
    flows::settings,
    log::{TENANT, name},
    net::Chance,
    node,
};

/// Seeds from here on give such plans.
pub const FIRST_SEED: u64 = 900_000_000_000;

const TEAMS: [&str; 2] = ["north", "south"];
const REASONS: [&str; 2] = ["lunch", "training"];

/// What a supervisor, an agent or a node does. Agents, teams and reasons go by their places in the lists.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Deed {
    Moves {
        agent: usize,
        team: usize,
    },
    TakesBreak {
        agent: usize,
        reason: usize,
    },
    Returns {
        agent: usize,
    },
    /// The node has read that so many contacts wait, and proposes what the rule says of that.
    Judges {
        waiting: Amount,
    },
}

pub(super) fn add_to(plan: Plan) -> Plan {
    let mut plan = swarm::add_to(plan);
    plan.features.drop_upgrade();
    join(&mut plan);
    plan
}

pub(super) fn join(plan: &mut Plan) {
    let mut chance = Chance::new(plan.seed.rotate_left(41));
    plan.features.teams = true;
    for step in std::mem::take(&mut plan.steps) {
        plan.steps.push(step);
        let (agent, other) =
            (chance.below(plan.features.agents as u64) as usize, chance.below(2) as usize);
        let deeds = [
            Deed::Moves { agent, team: other },
            Deed::TakesBreak { agent, reason: other },
            Deed::Returns { agent },
            Deed::Judges { waiting: pick(&mut chance, &[0, 2, 3]) },
        ];
        if chance.per_mille(400) {
            let action =
                Action::Team { deed: pick(&mut chance, &deeds), node: 1 + chance.below(NODES) };
            plan.steps.push(Step { after: chance.below(300), action });
        }
    }
}

pub(super) fn build(world: &mut World) {
    if world.log.machine.queue().utc().is_none() {
        world
            .queue(QueueCommand::SetWall { utc: node::utc(world.now) })
            .expect("the machine takes it");
    }
    for team in TEAMS {
        world.configure(Kind::Team, team, "{}");
    }
    let spec = AlertSpec {
        tenant: TENANT,
        name: name("line"),
        measure: Measure::Waiting,
        queue: None,
        team: None,
        amber: Some(1),
        red: Some(2),
        lasts: Millis(0),
    };
    world.command(AlertCommand::PutRule(spec).into()).expect("the machine takes it");
}

pub(super) fn perform(world: &mut World, deed: Deed, node: u64) -> Option<()> {
    let readiness = |agent: usize, to| {
        let agent = name(AGENTS.get(agent)?);
        Some(tandem_cluster::command::Command::Queue(QueueCommand::SetReadiness {
            tenant: TENANT,
            agent,
            to,
        }))
    };
    let command = match deed {
        Deed::Moves { agent, team } => settings(
            Kind::Agent,
            AGENTS.get(agent)?,
            &format!(r#"{{"team": "{}"}}"#, TEAMS.get(team)?),
        ),
        Deed::TakesBreak { agent, reason } => {
            readiness(agent, Readiness::NotReady(Some(name(REASONS.get(reason)?))))?
        }
        Deed::Returns { agent } => readiness(agent, Readiness::Ready)?,
        Deed::Judges { waiting } => {
            let side = world.side_of(node);
            let rule = side.alert_rules().iter().next()?.clone();
            let firing =
                side.alerts().iter().map(|row| (row.reading.subject.clone(), (row.level, None)));
            let (case, mut readings) =
                (Case { rule, firing: firing.collect() }, Readings::default());
            readings.add(
                TENANT,
                Measure::Waiting,
                Reading { subject: name("sales"), amount: waiting, queue: None, team: None },
            );
            AlertCommand::Judge(Judge::default().judge(side.now(), &[case], readings, |_, _| true))
                .into()
        }
    };
    world.ask(node, command, PATIENCE).map(drop)
}
