//! Plans that draw each feature by itself, so that every two of them meet (swarm testing, Groce and others, ISSTA 2012).

use super::{
    Action, CALLERS, NODES, Plan, Step, alone, calling, conversations, drills, flows,
    generate::pick,
    oversight::{self, Rules},
    trunks,
};
use crate::world::{net::Chance, pairs::Feature};

/// Seeds from here on give such plans.
pub const FIRST_SEED: u64 = 800_000_000_000;

/// Of the plain plan, to which each feature adds about as many.
const STEPS_MAX: usize = 30;
const UPGRADED_WITHIN_MS: u64 = 60_000;

/// The features of this range. Later ones are in [`super::everything`], so that these seeds keep their plans.
pub const FEATURES: &[Feature] = Feature::ALL.split_at(Feature::Team as usize).0;

pub(super) fn add_to(plan: Plan) -> Plan {
    let mut chance = Chance::new(plan.seed.rotate_left(23));
    let drawn: Vec<Feature> = FEATURES.iter().copied().filter(|_| chance.per_mille(500)).collect();
    with_features(plan, &drawn, &mut chance)
}

/// Adds those of the drawn features that are among [`FEATURES`].
pub(super) fn with_features(mut plan: Plan, drawn: &[Feature], chance: &mut Chance) -> Plan {
    plan.steps.truncate(STEPS_MAX);
    plan.features.video = plan.seed % 4 == 1;
    drawn.iter().for_each(|feature| prepare(*feature, &mut plan, chance));
    let (callers, plain) = (&CALLERS[..plan.features.callers], std::mem::take(&mut plan.steps));
    let (plain_count, faults_per_mille) = (plain.len().max(1), pick(chance, &[0, 300, 1_000]));
    for step in plain {
        plan.steps.push(step);
        for feature in drawn {
            let mut steps = deeds(*feature, chance, callers);
            steps.retain(|step| {
                *feature == Feature::Drill
                    || !step.action.is_fault()
                    || chance.per_mille(faults_per_mille)
            });
            plan.steps.append(&mut steps);
        }
    }
    if drawn.contains(&Feature::LoneSite) {
        let density = plan.steps.len().div_ceil(plain_count);
        plan = alone::cut_off(plan, chance, density);
    }
    if drawn.contains(&Feature::Upgrade) {
        plan.features.upgraded_after.get_or_insert(chance.below(UPGRADED_WITHIN_MS));
    } else {
        plan.features.upgraded_after = None;
    }
    if drawn.contains(&Feature::OneWayCut) {
        cut_one_way(&mut plan, chance);
    }
    plan
}

/// Cuts links in one direction while people go on. Each cut lasts until the plan next heals the network.
fn cut_one_way(plan: &mut Plan, chance: &mut Chance) {
    for _ in 0..chance.between(1, 2) {
        let from = 1 + chance.below(NODES);
        let to = 1 + (from + chance.below(NODES - 1)) % NODES;
        let at = chance.below(plan.steps.len() as u64 + 1) as usize;
        plan.steps.insert(at, Step { after: 0, action: Action::Cut { from, to } });
    }
}

/// Gives the plan's world what a feature needs.
fn prepare(feature: Feature, plan: &mut Plan, chance: &mut Chance) {
    match feature {
        Feature::Flow => {
            plan.features.flows = true;
            plan.features.stores_voicemail = chance.per_mille(500);
        }
        Feature::Encryption => {
            plan.features.encrypted = true;
        }
        Feature::Transfer => conversations::equip(plan),
        Feature::Trunk => {
            conversations::equip(plan);
            plan.features.carrier = Some(trunks::manners(chance));
        }
        Feature::Recording => {
            conversations::equip(plan);
            plan.features.recording = Some(Rules {
                on_request: chance.per_mille(200),
                has_notice: chance.per_mille(400),
                second: None,
            });
        }
        Feature::Supervisor => {
            conversations::equip(plan);
            plan.features.recording.get_or_insert(Rules {
                on_request: true,
                has_notice: false,
                second: None,
            });
        }
        Feature::Outgoing | Feature::Emergency => {
            conversations::equip(plan);
            plan.features.calling = true;
            plan.features.register = plan.seed.is_multiple_of(3);
        }
        // A site that is still drained at the end must be a drill's.
        Feature::Drill => plan.steps.retain(|step| !matches!(step.action, Action::Site { .. })),
        // These befall the finished plan.
        Feature::LoneSite
        | Feature::Upgrade
        | Feature::OneWayCut
        | Feature::Team
        | Feature::Browser
        | Feature::Conference
        | Feature::Briefing
        | Feature::Campaign
        | Feature::Form
        | Feature::Erasure => {}
    }
}

/// What a feature adds behind one plain step.
fn deeds(feature: Feature, chance: &mut Chance, callers: &[&str]) -> Vec<Step> {
    match feature {
        Feature::Flow => flows::deeds(chance, callers),
        Feature::Transfer if chance.per_mille(500) => conversations::wishes(chance),
        Feature::Trunk if chance.per_mille(100) => vec![trunks::forwarded_call(chance, callers)],
        Feature::Recording | Feature::Supervisor => {
            let supervises = |step: &Step| {
                matches!(
                    step.action,
                    Action::Oversee { deed: oversight::Deed::Supervise { .. }, .. }
                )
            };
            let mut steps = oversight::deeds(chance);
            steps.retain(|step| supervises(step) == (feature == Feature::Supervisor));
            steps
        }
        Feature::Outgoing if chance.per_mille(300) => calling::deeds(chance),
        Feature::Emergency if chance.per_mille(80) => super::emergency::deeds(chance),
        Feature::Drill if chance.per_mille(150) => vec![drills::drill(chance)],
        _ => Vec::new(),
    }
}
