//! Plans in which agents follow a script and callers answer a survey, while things fail.

use serde::{Deserialize, Serialize};
use tandem_cluster::{command::Command, visits::VisitState};
use tandem_routing::settings::Kind;

use super::{
    Action, NODES, Plan, Step, alone, campaigns, flows, generate::pick, parties, perform::PATIENCE,
};
use crate::world::{
    World,
    flows::settings,
    forms::{self, SCRIPT, script_settings},
    net::Chance,
};

/// Seeds from here on give such plans. Every second one has all other features too.
pub const FIRST_SEED: u64 = 1_300_000_000_000;
const STEPS_MAX: usize = 40;
const SURVEY: &str = r#"{"purpose": "survey", "page": [{"name": "all", "field": [
    {"name": "pleased", "min": 1, "max": 5, "measure": "csat", "prompts": ["rate"]},
    {"name": "recommends", "min": 0, "max": 10, "measure": "nps", "prompts": ["rate"], "when": "pleased > 1"}]}]}"#;
const SCORECARD: &str = r#"{"purpose": "scorecard", "review_rating_max": 1, "review_hold_ms": 1000,
    "page": [{"name": "all", "field": [{"name": "greets", "choices": ["yes", "no"], "weight": 1}]}]}"#;

/// What happens to forms.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Deed {
    /// An agent saves a page of the script that was begun so many before the last.
    Saves { which: usize },
    /// The script and the survey get this version.
    Edits { version: u64 },
    /// A caller who is in the survey presses a key.
    Answers { key: char },
}

pub(super) fn add_to(mut plan: Plan) -> Plan {
    plan.steps.truncate(STEPS_MAX);
    let mut plan = match plan.seed % 8 {
        0 | 4 => flows::add_to(plan),
        2 | 6 => alone::add_to(plan),
        1 | 5 => campaigns::add_to(plan),
        _ => parties::add_to(plan),
    };
    plan.features.drop_upgrade();
    join(&mut plan);
    plan
}

pub(super) fn join(plan: &mut Plan) {
    let mut chance = Chance::new(plan.seed.rotate_left(23));
    plan.features.forms = true;
    for step in std::mem::take(&mut plan.steps) {
        plan.steps.push(step);
        while chance.per_mille(400) {
            let deed = match chance.below(8) {
                0 => Deed::Edits { version: chance.below(3) },
                1..3 => Deed::Answers { key: pick(&mut chance, &['1', '1', '0', '5', '*', '#']) },
                _ => Deed::Saves { which: pick(&mut chance, &[0, 0, 0, 1, 2]) },
            };
            plan.steps.push(Step {
                after: chance.below(100),
                action: Action::Form { deed, node: 1 + chance.below(NODES) },
            });
        }
    }
}

fn script(version: u64) -> Command {
    settings(Kind::Form, SCRIPT, &script_settings(version))
}

pub(super) fn build(world: &mut World) {
    world.command(script(0)).expect("the machine takes it");
    world.configure(Kind::Form, "after", SURVEY);
    world.configure(Kind::Form, forms::SCORECARD, SCORECARD);
    world.configure(
        Kind::Queue,
        "sales",
        &format!(r#"{{"script": "{SCRIPT}", "survey": "after"}}"#),
    );
}

/// `None` when it cannot be done.
pub(super) fn perform(world: &mut World, deed: Deed, node: u64) -> Option<()> {
    match deed {
        Deed::Saves { which } => world.save_page(which, node, PATIENCE),
        Deed::Edits { version } => {
            let survey = SURVEY.replace("pleased", &format!("pleased{version}"));
            world.ask(node, settings(Kind::Form, "after", &survey), PATIENCE)?;
            world.ask(node, script(version), PATIENCE).map(drop)
        }
        Deed::Answers { key } => {
            let is_asked = |who: &&str| {
                world
                    .visit_of(who)
                    .is_some_and(|visit| matches!(visit.state, VisitState::Survey(_)))
            };
            let who = world.uas.iter().map(|ua| ua.name.as_str()).find(is_asked)?.to_owned();
            world.type_keys(&who, &key.to_string(), 0).then_some(())
        }
    }
}
