//! Plays a plan: safety phase with its faults, then `settle`'s liveness phase, then the books
//! are compared.

use std::{
    collections::{BTreeMap, BTreeSet},
    panic::{AssertUnwindSafe, catch_unwind},
};

use serde::Serialize;
use tandem_callcontrol::io::NoOutcome;
use tandem_cluster::drills::Phase;
use tandem_routing::{
    command::{NumberSpec, QueueSpec},
    entity::{EndReason, SiteChoice},
    settings::{Kind, Value},
    time::Millis,
};

use super::{
    AGENTS, CALLERS, Features, NODES, Plan, features::Network, flows, perform, settle, trunks,
};
use crate::world::{
    OnViolation, World,
    alone::judge,
    checks,
    drills::Blow,
    log::{TENANT, name},
    net::Net,
    pairs::Feature,
    ua::Call,
};

/// What a run came to.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Report {
    /// The plan's seed.
    pub seed: u64,
    /// Messages delivered, timers fired, entries applied by a node, actions.
    pub events: u64,
    /// Faults of the plan that took effect.
    pub faults: u64,
    /// Entries committed.
    pub entries: u64,
    /// Leaders elected.
    pub leaders: u64,
    /// Contacts that were enqueued.
    pub contacts: u64,
    /// Conversations that began.
    pub conversations: u64,
    /// Callers whom an agent passed on.
    pub transfers: u64,
    /// Legs that were encrypted, and their streams that a restarted relay went on with.
    pub encrypted: (u64, u64),
    /// How often callers came to each step of a flow.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub steps: BTreeMap<String, u64>,
    /// What has befallen which drill in which phase.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub blows: BTreeSet<(&'static str, Phase, Blow)>,
    /// What has happened to recorded, supervised and outgoing calls, to lone sites, teams and browsers.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub overseen: BTreeSet<&'static str>,
    /// The features that have met in one call or one fault.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub pairs: BTreeSet<(Feature, Feature)>,
    /// Virtual time, in ms.
    pub virtual_ms: u64,
    /// Of everything that happened, in order.
    pub digest: u64,
    /// What broke first; empty: nothing.
    pub violations: Vec<String>,
    /// What happened, if that was asked for.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub story: Vec<String>,
    /// The state when it broke, for a reader.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub state: String,
}

impl Report {
    /// True when nothing broke.
    #[must_use]
    pub fn is_clean(&self) -> bool {
        self.violations.is_empty()
    }

    /// The first violation up to its first colon: what kind it is.
    #[must_use]
    pub fn kind(&self) -> Option<&str> {
        self.violations.first().map(|text| text.split(':').next().unwrap_or(text))
    }
}

/// Plays a plan with a planted bug, which is switched on once the center is set up.
#[cfg(feature = "planted")]
#[must_use]
pub fn run_planted(plan: &Plan, planted: tandem_routing::planted::Planted) -> Report {
    run_in(plan, |_| planted.switch_on())
}

/// Plays a plan. A panic in the code under test is a violation like any other.
#[must_use]
pub fn run(plan: &Plan) -> Report {
    run_in(plan, |_| ())
}

/// The same, and keeps the story of the run: the plan's steps, each side's commands and events, and the SIP datagrams.
#[must_use]
pub fn run_with_story(plan: &Plan) -> Report {
    run_in(plan, |world| world.trace.story = Some(Vec::new()))
}

/// What `after_setup` returns lives until the run is over.
fn run_in<Guard>(plan: &Plan, after_setup: impl FnOnce(&mut World) -> Guard) -> Report {
    let played = catch_unwind(AssertUnwindSafe(|| {
        let mut world = build(plan.seed, &plan.features);
        let _guard = after_setup(&mut world);
        play(&mut world, plan);
        report(plan.seed, &world)
    }));
    played.unwrap_or_else(|panic| Report {
        seed: plan.seed,
        violations: vec![format!("panic: {}", said(&*panic))],
        ..Report::default()
    })
}

fn said(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().cloned();
    text.or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned()))
        .unwrap_or_else(|| "no words".to_owned())
}

fn play(world: &mut World, plan: &Plan) {
    for step in &plan.steps {
        world.run(step.after);
        if !world.checks.violations.is_empty() {
            return;
        }
        world.trace.tell(world.now, || format!("plan: {:?}", step.action));
        let done = perform::perform(world, &step.action);
        world.trace.acted(done, step.action.is_fault());
        if done && step.action.is_fault() {
            world.checks.meetings.fault_strikes();
        }
    }
    if settle::settle(world, &plan.features) {
        close_books(world, plan);
    }
}

fn report(seed: u64, world: &World) -> Report {
    let (trace, counts) = (&world.trace, world.checks.judge.counts());
    let violations = world.checks.violations.clone();
    let at = world.now;
    Report {
        seed,
        events: trace.events,
        faults: trace.faults,
        entries: trace.entries,
        leaders: trace.leaders,
        contacts: counts.enqueued,
        conversations: counts.connected,
        transfers: counts.transferred
            + counts.ended.get(&EndReason::Transferred).copied().unwrap_or(0),
        encrypted: (world.checks.srtp.legs(), world.checks.srtp.continued),
        steps: flows::steps_entered(world),
        blows: world.drills.dealt.clone(),
        overseen: [
            &world.checks.oversight.reached,
            &world.checks.calling.reached,
            &world.checks.alone.reached,
            &world.checks.teams.reached,
            &world.checks.campaigns.reached,
            &world.checks.forms.reached,
            &world.erasures.reached,
            &world.browsers.reached,
            &world.checks.consulting.reached,
        ]
        .into_iter()
        .flatten()
        .copied()
        .collect(),
        pairs: world.checks.meetings.pairs(),
        virtual_ms: at,
        digest: trace.digest(),
        story: trace.story.clone().unwrap_or_default(),
        state: if violations.is_empty() { String::new() } else { world.describe() },
        violations: violations.into_iter().map(|text| format!("{text} (at {at} ms)")).collect(),
    }
}

/// The world of a plan: built while nothing fails.
fn build(seed: u64, features: &Features) -> World {
    let mut world = match features.upgraded_after {
        Some(after) => World::founded(seed, Net::clean(), tandem_routing::versions::FLOOR, after),
        None => World::new(seed, Net::clean()),
    }
    .with_queue();
    world.on_violation = OnViolation::Record;
    world.stores_voicemail = features.stores_voicemail;
    world.erasures.is_on = features.erasure;
    world.put_queue(QueueSpec {
        wrap_up: Millis(features.wrap_up_ms),
        ring: Millis(features.ring_ms),
        wait_max: Millis(features.wait_ms_max),
        site_choice: if features.nearest { SiteChoice::Nearest } else { SiteChoice::Any },
        widen_after: Millis(if features.nearest { 5_000 } else { 0 }),
        ..QueueSpec::named(name("sales"))
    });
    let number = NumberSpec {
        number: name("200"),
        queue: name("sales"),
        requirement: "anybody".parse().expect("a literal requirement"),
        priority: 2,
    };
    let put = tandem_routing::command::Command::PutNumber { tenant: TENANT, number };
    world.queue(put).expect("the machine takes it");
    if let Some(interval_s) = features.session_timer_s {
        world.with_session_timers(interval_s);
    }
    for (at, agent) in AGENTS.iter().enumerate().take(features.agents) {
        world.add_agent(agent, 1 + at as u64 % NODES);
        let phone = world.ua(agent);
        phone.behind = features.behind_nat.then_some(phone.proxy);
    }
    if let Some(keep_ms) = features.keep_conversations_ms {
        for node in 1..=NODES {
            let site = world.nodes[&node].settings.site.clone();
            world.set(Kind::Site, site.as_str(), "keep_conversations_ms", Value::Whole(keep_ms));
        }
    }
    for (at, caller) in CALLERS.iter().enumerate().take(features.callers) {
        world.add_caller(caller, 1 + at as u64 % NODES);
        let carrier = world.ua(caller);
        carrier.behind = features.carriers_know_one_site.then_some(carrier.proxy);
        carrier.offers_video = features.video;
    }
    if features.encrypted {
        super::encryption::build(&mut world, features);
    }
    if features.conversations {
        for (at, agent) in AGENTS.iter().enumerate().take(features.agents) {
            world.equip(agent, &super::conversations::number_of(at));
        }
    }
    if features.conversations || features.flows {
        world.allow_outside();
    }
    if features.flows {
        flows::build(&mut world);
    }
    if let Some(rules) = features.recording {
        super::oversight::build(&mut world, rules, features.carrier);
    }
    if features.calling {
        super::calling::build(&mut world, features.register);
    }
    if !features.serve_alone.is_empty() {
        super::alone::build(&mut world, features);
    }
    if let Some(manners) = features.carrier {
        trunks::build(&mut world, manners);
    }
    if features.teams {
        super::teams::build(&mut world);
    }
    if features.briefing {
        super::parties::brief(&mut world);
    }
    if let Some(campaigns) = features.campaigns {
        super::campaigns::build(&mut world, features, campaigns);
    }
    if features.forms {
        super::forms::build(&mut world);
    }
    world.checks.set_up_by = world.log.index;
    world.run(200);
    world.net = features.network.net();
    world.begin_consensus(features.adversary);
    world
}

/// What people saw, what they were told, and what the log has must agree.
fn close_books(world: &mut World, plan: &Plan) {
    let answered: u64 = CALLERS[..plan.features.callers]
        .iter()
        .map(|caller| world.see(caller).calls.iter().filter(|c| was_answered(c)).count() as u64)
        .sum();
    let mut wrong = judge::history(world, answered as usize);
    wrong.extend(judge::figures(world));
    wrong.extend(admitted_in_vain(world, plan));
    if plan.features.teams {
        wrong.extend(world.checks.teams.check_breaks(&world.log.machine));
    }
    // Plans make relays full, and stop them.
    let is_planned = |text: &String| text.ends_with("FULL") || text.ends_with("RETIRING");
    let unexpected = checks::unexpected(world).into_iter().filter(|text| !is_planned(text));
    wrong.extend(unexpected.map(|text| format!("unexpected: {text}")));
    world.checks.violations.extend(wrong);
    check_answers(world);
}

/// While nothing fails, each caller whom the log takes in is answered, unless they hang up first.
fn admitted_in_vain(world: &World, plan: &Plan) -> Vec<String> {
    const CANCELLED: u16 = 487;
    if plan.features.network != Network::Clean
        || plan.features.adversary != Default::default()
        || world.trace.faults > 0
    {
        return Vec::new();
    }
    let calls = CALLERS[..plan.features.callers].iter().flat_map(|caller| &world.see(caller).calls);
    let wrong = calls.filter(|call| call.outgoing).filter_map(|call| {
        let Call { call_id, status, .. } = call;
        let legs = world.checks.admitted.values().filter(|id| *id == call_id).count();
        let legs_max = usize::from(was_answered(call) || *status == Some(CANCELLED));
        (legs > legs_max).then(|| {
            format!("T1: nothing failed; {call_id} has had {legs} legs, and got {status:?}")
        })
    });
    wrong.collect()
}

/// What applications were told must be true.
fn check_answers(world: &mut World) {
    let broken: Vec<String> = world
        .operations
        .iter()
        .filter(|operation| matches!(operation.outcome, Some(Ok(Ok(_)))))
        .filter_map(|operation| Some((operation, operation.key?)))
        .filter(|(_, key)| !world.checks.was_done(*key))
        .map(|(operation, _)| format!("D2: told done, and never done: {:?}", operation.command))
        .collect();
    let promised: Vec<String> = world
        .operations
        .iter()
        .filter(|operation| matches!(operation.outcome, Some(Err(NoOutcome::NotDone))))
        .filter_map(|operation| Some((operation, operation.key?)))
        .filter(|(_, key)| world.checks.was_done(*key))
        .map(|(operation, _)| format!("R9: told not done, and done: {:?}", operation.command))
        .collect();
    world.checks.violations.extend(broken);
    world.checks.violations.extend(promised);
}

fn was_answered(call: &Call) -> bool {
    call.outgoing && call.answered.is_some()
}
