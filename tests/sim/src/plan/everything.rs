//! Plans that draw from every feature and the upgrade. A new feature joins this range, and gets none of its own.

use super::{
    Plan, browsers, campaigns, erasure, forms, generate::pick, oversight, parties, swarm, teams,
};
use crate::world::{net::Chance, pairs::Feature};

/// Seeds from here on give such plans.
pub const FIRST_SEED: u64 = 2_000_000_000_000;

/// How likely each feature is in one plan. Only a plan with few features can begin at a release before the last.
const SHARES_PER_MILLE: [u32; 4] = [150, 500, 500, 750];

pub(super) fn add_to(plan: Plan) -> Plan {
    let mut chance = Chance::new(plan.seed.rotate_left(11));
    let share = pick(&mut chance, &SHARES_PER_MILLE);
    let is_drawn = |feature: &Feature| {
        chance.per_mille(if *feature == Feature::Upgrade { 500 } else { share })
    };
    let drawn: Vec<Feature> = Feature::ALL.into_iter().filter(is_drawn).collect();
    let mut plan = swarm::with_features(plan, &drawn, &mut chance);
    for feature in drawn {
        join(feature, &mut plan, &mut chance);
    }
    plan
}

/// Adds what [`swarm::with_features`] does not know of a feature.
fn join(feature: Feature, plan: &mut Plan, chance: &mut Chance) {
    match feature {
        Feature::Recording if chance.per_mille(400) => oversight::add_second_queue(plan),
        Feature::Team => teams::join(plan),
        Feature::Browser => browsers::join(plan),
        Feature::Conference => parties::join(plan, chance),
        Feature::Briefing => {
            plan.features.briefing = true;
        }
        Feature::Campaign => campaigns::join(plan, campaigns::DEEDS_AMONG_OTHERS_PER_MILLE),
        Feature::Form => forms::join(plan),
        Feature::Erasure => erasure::join(plan, chance),
        Feature::Flow
        | Feature::Trunk
        | Feature::Transfer
        | Feature::Encryption
        | Feature::Recording
        | Feature::Supervisor
        | Feature::Outgoing
        | Feature::Emergency
        | Feature::Drill
        | Feature::LoneSite
        | Feature::Upgrade
        | Feature::OneWayCut => {}
    }
}
