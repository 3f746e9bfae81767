//! What the people hear whom a campaign calls, and what its agents' phones are asked.

use tandem_cluster::{
    campaigns::{
        CampaignCommand, CampaignRejection, Decision, Switch,
        attempt::{Attempt, AttemptResult, Stage},
        lead::Lead,
    },
    command::{Command, Outcome},
    ids::LegId,
    outgoing::OutgoingCommand,
};
use tandem_routing::{
    command::{Command as QueueCommand, Readiness},
    name::CallerNumber,
    settings::Kind,
    time::{ClusterTime, Millis, UtcMillis},
};

use crate::{
    calling_out,
    world::{
        World,
        agents::OUTSIDE,
        campaigns::lead,
        center::NUMBER,
        checks::assert_talks,
        log::{TENANT, name},
        ua::{Reaction, State},
    },
};

const ANN: &str = "+4950100001";

/// Only amy is ready.
fn center() -> World {
    let mut world = calling_out::center();
    ready(&mut world, "bob", Readiness::NotReady(None));
    world
}

fn start(world: &mut World, campaign: &str, settings: &str, leads: Vec<Lead>) {
    world.start_campaign(campaign, &format!(r#""any_time": true, {settings}"#), leads);
}

fn ready(world: &mut World, agent: &str, to: Readiness) {
    world.queue(QueueCommand::SetReadiness { tenant: TENANT, agent: name(agent), to }).unwrap();
}

fn until_stage(world: &mut World, is_it: fn(Stage) -> bool) -> Attempt {
    let find =
        |world: &World| world.log.machine.attempts().iter().find(|row| is_it(row.stage)).cloned();
    world.expect(30_000, "an attempt comes to its stage", |world| find(world).is_some());
    find(world).unwrap()
}

fn leg_of(attempt: &Attempt) -> LegId {
    attempt.call.unwrap().leg
}

fn results(world: &World) -> Vec<&'static str> {
    world.dialling.disk.records("spring").iter().map(|record| record.result.word()).collect()
}

fn decide(world: &mut World, attempt: &Attempt, decision: Decision) -> Outcome {
    world.command(
        CampaignCommand::Decide {
            tenant: TENANT,
            agent: name("amy"),
            contact: attempt.contact,
            decision,
        }
        .into(),
    )
}

// Goal: a campaign that has neither hours nor `any_time` does not start. One that runs calls nobody until it has either.
#[test]
fn a_campaign_needs_hours() {
    let mut world = center();
    ready(&mut world, "amy", Readiness::NotReady(None));
    start(&mut world, "spring", r#""mode": "progressive""#, vec![lead(&[ANN])]);
    world.configure(Kind::Campaign, "spring", r#"{"any_time": null}"#);
    let campaign = name("spring");
    let again = CampaignCommand::Switch { tenant: TENANT, campaign, to: Switch::Running };
    let refusal = CampaignRejection::CampaignMustHaveHours(name("spring"));
    assert_eq!(world.command(again.into()), Err(refusal.into()));
    ready(&mut world, "amy", Readiness::Ready);
    world.run(10_000);
    assert!(world.see(OUTSIDE).calls.is_empty());
    world.configure(Kind::Campaign, "spring", r#"{"any_time": true}"#);
    until_stage(&mut world, |stage| stage == Stage::Talking);
}

// Goal: campaigns that share a person call them three times a day in all, unless they have a limit of their own.
#[test]
fn a_person_has_three_tries_a_day() {
    for (own_limit, calls) in [("null", 3), ("4", 4)] {
        let mut world = center();
        world.ua(OUTSIDE).plan.invited = Reaction::Rejects(100, 486);
        let settings =
            format!(r#""tries_max": 2, "retry_busy_ms": 1000, "day_tries_max": {own_limit}"#);
        for campaign in ["spring", "summer"] {
            start(&mut world, campaign, &settings, vec![lead(&[ANN])]);
            world.run(120_000);
        }
        assert_eq!(world.see(OUTSIDE).calls.len(), calls, "day_tries_max {own_limit}");
    }
}

// Goal: a lead in preview is called only when the agent says so. A register that comes meanwhile keeps the call back (S4).
#[test]
fn a_preview_waits_for_the_agent() {
    let mut world = center();
    start(
        &mut world,
        "spring",
        r#""mode": "preview""#,
        ["+4950100003", "+4950100002", ANN].map(|number| lead(&[number])).into(),
    );
    let is_preview = |stage| matches!(stage, Stage::Preview(_));
    let skipped = until_stage(&mut world, is_preview);
    decide(&mut world, &skipped, Decision::Skip).unwrap();
    assert!(decide(&mut world, &skipped, Decision::Call).is_err());
    let registered = until_stage(&mut world, is_preview);
    world.load_register("national", &["+4950100002"]);
    world.configure(Kind::Tenant, "default", r#"{"do_not_call_lists": ["national"]}"#);
    decide(&mut world, &registered, Decision::Call).unwrap();
    let ann = until_stage(&mut world, is_preview);
    assert_eq!((ann.number().expose(), world.see(OUTSIDE).calls.len()), (ANN, 0));
    decide(&mut world, &ann, Decision::Call).unwrap();
    until_stage(&mut world, |stage| stage == Stage::Talking);
    world.run(1_000);
    assert_talks(&world);
}

// Goal: the shortest ring counts from when the phone rings, behind a slow network, and holds although the agent hangs up.
#[test]
fn the_shortest_ring_is_kept() {
    for agent_stays in [true, false] {
        let mut world = center();
        world.ua(OUTSIDE).plan.invited = Reaction::Rings(6_000);
        start(&mut world, "spring", r#""ring_ms": 15000"#, vec![lead(&[ANN])]);
        world.expect(5_000, "the lead is called", |world| world.see(OUTSIDE).open() == 1);
        let rings_from = world.now + 6_000;
        if !agent_stays {
            world.run(1_000);
            world.ua("amy").hang_up();
        }
        world.expect(40_000, "the call is given up", |world| world.see(OUTSIDE).open() == 0);
        assert!(
            (15_000..17_000).contains(&(world.now - rings_from)),
            "{} ms",
            world.now - rings_from
        );
        world.run(2_000);
        assert_eq!(results(&world), ["not-answered"]);
    }
}

// Goal: a person whose agent is gone hears who has called. Their key bars all their numbers, for other campaigns too.
#[test]
fn an_abandoned_call_hears_the_message() {
    let mut world = center();
    world.ua(OUTSIDE).plan.invited = Reaction::Answers(100, 3_000);
    start(&mut world, "spring", r#""retry_abandoned_ms": 1000"#, vec![lead(&[ANN, "+4950100002"])]);
    until_stage(&mut world, |stage| matches!(stage, Stage::Ringing(_)));
    world.ua("amy").plan.invited = Reaction::Rings(10);
    world.ua("amy").hang_up();
    let attempt = until_stage(&mut world, |stage| stage == Stage::Hearing);
    assert!(world.now - world.see(OUTSIDE).call().answered.unwrap() <= 2_000);
    world.run(500);
    assert!(world.type_keys(OUTSIDE, "9", 0));
    world.expect(20_000, "it hangs up", |world| world.see(OUTSIDE).call().state == State::Over);
    let sounds = world.sounds_of(leg_of(&attempt));
    assert!(
        sounds.starts_with("campaign-nobody-free") && sounds.ends_with("campaign-opted-out"),
        "{sounds}"
    );
    assert!(world.log.machine.has_opted_out(TENANT, &CallerNumber::new("+4950100002")));
    start(&mut world, "summer", r#""mode": "progressive""#, vec![lead(&["+4950100002"])]);
    world.run(20_000);
    assert_eq!((results(&world), world.see(OUTSIDE).calls.len()), (vec!["abandoned"], 1));
}

// Goal: an agent who meets a machine takes the next caller at once, while the machine gets the message.
#[test]
fn a_machine_gets_the_message() {
    let mut world = center();
    start(&mut world, "spring", r#""machine_message": ["thank-you"]"#, vec![lead(&[ANN])]);
    let attempt = until_stage(&mut world, |stage| stage == Stage::Talking);
    world.ua("carol").invite(NUMBER);
    world.run(500);
    decide(&mut world, &attempt, Decision::Machine).unwrap();
    world.expect(1_500, "amy talks with carol", |world| {
        world.connected() == 1
            && world.log.machine.queue().contacts().iter().all(|row| !row.is_placed())
    });
    world.expect(20_000, "the attempt is over", |world| world.log.machine.attempts().is_empty());
    assert!(world.sounds_of(leg_of(&attempt)).ends_with("thank-you"));
    assert_eq!(results(&world), ["machine"]);
    assert_eq!(world.log.machine.campaigns().iter().next().unwrap().period.answered, 0);
}

fn called(world: &World) -> usize {
    world.see(OUTSIDE).calls.len()
}

fn open_leads(world: &World) -> u64 {
    world.log.machine.campaigns().iter().map(|row| row.open_leads()).sum()
}

fn start_without_agents(world: &mut World, settings: &str, leads: Vec<Lead>) {
    world.put_flow(
        "note",
        r#"{"name": "say", "say": ["thank-you"]}, {"name": "end", "hang_up": true}"#,
    );
    world.put_flow("offer", r#"{"name": "wait", "queue": "sales"}"#);
    start(world, "spring", &format!(r#""mode": "agentless", {settings}"#), leads);
}

/// Lets the deadlines up to this time pass, and returns the stage of the only attempt.
fn stage_at(world: &mut World, time: ClusterTime) -> Stage {
    let life = world.log.any_life().unwrap();
    let envelope = world.log.envelope(life.node.0, life.epoch, Command::ExpireDue);
    world.log.commit(time, vec![envelope]);
    world.log.machine.attempts().iter().next().unwrap().stage
}

// Goal: a jump of the cluster's time is no ring, also for the call of a lost node, and also if it takes two entries (K1).
// The call is still given up when the rest of its time has passed.
#[test]
fn a_call_rings_on_after_a_jump_of_the_time() {
    for is_lost in [false, true] {
        let mut world = center();
        world.ua(OUTSIDE).plan.invited = Reaction::Rings(100);
        start_without_agents(&mut world, r#""flow": "note""#, vec![lead(&[ANN])]);
        let leg = leg_of(&until_stage(&mut world, |stage| matches!(stage, Stage::Ringing(_))));
        world.run(1_000);
        if is_lost {
            let owner = world.log.machine.legs().get(&leg).unwrap().owner;
            world.crash_node(owner.node.0, true);
            until_stage(&mut world, |stage| stage == Stage::Lost);
        }
        let before = world.log.machine.attempt_of_leg(leg).unwrap().clone();
        let last = world.log.machine.queue().time_of_last_command();
        let jump = Millis(120_000);
        for time in [last + Millis(70_000), last + jump] {
            let mark = world.log.machine.entry_that_marks_jump(last + jump, time).unwrap();
            world.log.commit(mark.time, mark.envelopes);
        }
        assert_eq!(world.log.machine.entry_that_marks_jump(last + jump, last + jump), None);
        let call = world.log.machine.attempt_of_leg(leg).unwrap().call.unwrap();
        assert_eq!(call.rings_since, Some(before.call.unwrap().rings_since.unwrap() + jump));
        let due = before.until.unwrap() + jump;
        assert_eq!(stage_at(&mut world, due - Millis(1)), before.stage);
        assert_eq!(stage_at(&mut world, due), Stage::Cancelled);
    }
}

// Goal: an agent who tires of the ringing is kept for the call, and gets it if it is answered.
#[test]
fn an_agent_who_hangs_up_is_fetched() {
    let mut world = center();
    world.ua(OUTSIDE).plan.invited = Reaction::Answers(100, 3_000);
    world.ua("amy").plan.invited = Reaction::Answers(10, 300);
    start(&mut world, "spring", r#""abandoned_percent_max": 0"#, vec![lead(&[ANN])]);
    until_stage(&mut world, |stage| matches!(stage, Stage::Ringing(_)));
    world.run(500);
    world.ua("amy").hang_up();
    assert_eq!(until_stage(&mut world, |stage| stage == Stage::Talking).result, None);
}

// Goal: 607 is an opt-out of all the person's numbers, and cancels what was promised to them (K3).
#[test]
fn an_unwanted_call_is_an_opt_out() {
    let mut world = center();
    world.ua(OUTSIDE).plan.invited = Reaction::Rejects(2_000, 607);
    let other = CallerNumber::new("+4950100002");
    let settings = r#""retry_busy_ms": 1000, "retry_failed_ms": 1000"#;
    start(&mut world, "spring", settings, vec![lead(&[ANN, other.expose()])]);
    let due = UtcMillis(world.log.machine.queue().utc().unwrap().0 + 20_000);
    let queue = Some(name("sales"));
    let promise =
        OutgoingCommand::Promise { tenant: TENANT, agent: None, queue, number: other.clone(), due };
    world.command(promise.into()).unwrap();
    world.run(40_000);
    assert_eq!((results(&world), called(&world)), (vec!["unwanted"], 1));
    assert!(world.log.machine.has_opted_out(TENANT, &other));
}

// Goal: a 607 to a callback is an opt-out of the other numbers that the person's lead has, also in a paused campaign (K3).
#[test]
fn an_unwanted_callback_is_an_opt_out_of_all_numbers() {
    let mut world = center();
    world.ua(OUTSIDE).plan.invited = Reaction::Rejects(2_000, 607);
    let [other, stranger] = ["+4950100002", "+4950100003"];
    start(&mut world, "spring", r#""tries_max": 1"#, vec![lead(&[ANN, other]), lead(&[stranger])]);
    let pause =
        CampaignCommand::Switch { tenant: TENANT, campaign: name("spring"), to: Switch::Paused };
    world.command(pause.into()).unwrap();
    for (number, after_ms) in [(ANN, 5_000), (other, 40_000)] {
        let due = UtcMillis(world.log.machine.queue().utc().unwrap().0 + after_ms);
        let (queue, number) = (Some(name("sales")), CallerNumber::new(number));
        let promise = OutgoingCommand::Promise { tenant: TENANT, agent: None, queue, number, due };
        world.command(promise.into()).unwrap();
    }
    world.run(60_000);
    let machine = &world.log.machine;
    let have_opted_out =
        [ANN, other, stranger].map(|to| machine.has_opted_out(TENANT, &CallerNumber::new(to)));
    assert_eq!((have_opted_out, called(&world)), ([true, true, false], 1));
    assert!(machine.partial_refusals().is_empty());
}

// Goal: an opt-out in one campaign's call cancels what was promised to a number that only another campaign knows (K3).
#[test]
fn an_opt_out_reaches_the_numbers_of_other_campaigns() {
    let mut world = center();
    world.ua(OUTSIDE).plan.invited = Reaction::Rejects(2_000, 607);
    let other = CallerNumber::new("+4950100002");
    start(&mut world, "summer", r#""tries_max": 1"#, vec![lead(&[other.expose(), ANN])]);
    let pause =
        CampaignCommand::Switch { tenant: TENANT, campaign: name("summer"), to: Switch::Paused };
    world.command(pause.into()).unwrap();
    let due = UtcMillis(world.log.machine.queue().utc().unwrap().0 + 20_000);
    let queue = Some(name("sales"));
    let promise =
        OutgoingCommand::Promise { tenant: TENANT, agent: None, queue, number: other.clone(), due };
    world.command(promise.into()).unwrap();
    start(&mut world, "spring", r#""tries_max": 1"#, vec![lead(&[ANN])]);
    world.run(40_000);
    assert_eq!((results(&world), called(&world)), (vec!["unwanted"], 1));
    assert!(world.log.machine.has_opted_out(TENANT, &other));
}

// Goal: a number that a filter blocks with 608 is not called again. The lead's next number is, and nobody has opted out.
#[test]
fn a_blocked_number_is_not_called_again() {
    let mut world = center();
    world.ua(OUTSIDE).plan.invited = Reaction::Rejects(100, 608);
    let settings = r#""flow": "note", "retry_failed_ms": 1000"#;
    start_without_agents(&mut world, settings, vec![lead(&[ANN, "+4950100002"])]);
    world.run(40_000);
    assert_eq!(results(&world), ["blocked", "blocked"]);
    assert_eq!((called(&world), open_leads(&world)), (2, 0));
    assert!(!world.log.machine.has_opted_out(TENANT, &CallerNumber::new(ANN)));
}

// Goal: a person who has answered opts out by the reason of their BYE, and by no other reason.
#[test]
fn hanging_up_as_unwanted_is_an_opt_out() {
    for (reason, opts_out) in [("SIP;cause=607", true), ("Q.850;cause=16", false)] {
        let mut world = center();
        start_without_agents(&mut world, r#""flow": "note""#, vec![lead(&[ANN])]);
        until_stage(&mut world, |stage| stage == Stage::Greeting);
        world.run(500);
        world.ua(OUTSIDE).bye_with(0, &[("Reason", reason.to_owned())]);
        world.expect(5_000, "it is over", |world| world.log.machine.attempts().is_empty());
        assert_eq!(world.log.machine.has_opted_out(TENANT, &CallerNumber::new(ANN)), opts_out);
    }
}

// Goal: the key opts out until an agent has the person, and takes them out of the line.
#[test]
fn the_key_opts_out_in_the_queue_behind_the_flow() {
    let mut world = center();
    ready(&mut world, "amy", Readiness::NotReady(None));
    start_without_agents(&mut world, r#""flow": "offer""#, vec![lead(&[ANN])]);
    world.expect(60_000, "they wait", |world| !world.log.machine.queue().contacts().is_empty());
    world.run(500);
    assert!(world.type_keys(OUTSIDE, "9", 0));
    world.expect(20_000, "it hangs up", |world| world.log.machine.attempts().is_empty());
    assert!(world.log.machine.has_opted_out(TENANT, &CallerNumber::new(ANN)));
    assert!(world.log.machine.queue().contacts().is_empty());
}

// Goal: a call that ends before its flow has begun is not noted as played, and names no message.
#[test]
fn a_flow_that_never_began_is_not_played() {
    let mut world = center();
    world.ua(OUTSIDE).plan.hang_up_after = Some(100);
    start_without_agents(&mut world, r#""flow": "note""#, vec![lead(&[ANN])]);
    world.run(20_000);
    assert_eq!(results(&world), ["hung-up"]);
    assert!(world.dialling.disk.records("spring")[0].message.is_empty());
}

// Goal: a trunk that calls all numbers wrong closes no lead. A few wrong numbers are believed.
#[test]
fn a_broken_trunk_closes_no_lead() {
    for (count, open) in [(5, 0), (25, 25)] {
        let mut world = center();
        world.ua(OUTSIDE).plan.invited = Reaction::Rejects(100, 404);
        let leads = (0..count).map(|at| lead(&[&format!("+49501{at:05}")])).collect();
        start_without_agents(&mut world, r#""flow": "note""#, leads);
        world.expect(120_000, "all have had a call", |world| results(world).len() >= count);
        assert_eq!(open_leads(&world) + world.log.machine.attempts().len() as u64, open);
    }
}

fn try_numbers(world: &World) -> Vec<u8> {
    world.dialling.disk.records("spring").iter().map(|record| record.try_number).collect()
}

// Goal: a call that the trunk refuses before any ringing is no try of the lead or of the person. The next one follows after
// the pause, and gets through when the trunk is back.
#[test]
fn a_call_that_reached_nobody_is_no_try() {
    for status in [403, 407, 503] {
        let mut world = center();
        world.ua(OUTSIDE).plan.invited = Reaction::Rejects(100, status);
        let settings =
            r#""flow": "note", "tries_max": 1, "day_tries_max": 1, "retry_failed_ms": 20000"#;
        start_without_agents(&mut world, settings, vec![lead(&[ANN])]);
        world.run(30_000);
        assert_eq!((results(&world), open_leads(&world)), (vec!["failed"; 2], 1), "{status}");
        world.ua(OUTSIDE).plan.invited = Reaction::Rejects(100, 486);
        world.run(60_000);
        assert_eq!((try_numbers(&world), open_leads(&world)), (vec![0, 0, 1], 0), "{status}");
    }
}

// Goal: a call that may have rung stays a try (K1), after a 503 behind a 180 as after a status that leaves it open.
#[test]
fn a_failed_call_that_may_have_rung_is_a_try() {
    for (first, status) in
        [(Reaction::Answers(100, 3_000), 503), (Reaction::Rejects(3_000, 504), 504)]
    {
        let mut world = center();
        world.ua(OUTSIDE).plan.invited = first;
        let settings = r#""flow": "note", "tries_max": 1, "retry_failed_ms": 1000"#;
        start_without_agents(&mut world, settings, vec![lead(&[ANN])]);
        world.expect(5_000, "the lead is called", |world| called(world) == 1);
        world.ua(OUTSIDE).plan.invited = Reaction::Rejects(3_000, status);
        world.run(20_000);
        assert_eq!(results(&world), ["failed"], "{status}");
        assert_eq!((try_numbers(&world), open_leads(&world)), (vec![1], 0), "{status}");
    }
}

// Goal: a campaign leaves a part of the tenant's calls to its agents.
#[test]
fn a_campaign_leaves_room() {
    let mut world = center();
    world.configure(Kind::Tenant, "default", r#"{"outside_calls_max": 4}"#);
    world.ua(OUTSIDE).plan.invited = Reaction::Rings(100);
    let leads = (0..9).map(|at| lead(&[&format!("+49501{at:05}")])).collect();
    start_without_agents(&mut world, r#""flow": "note""#, leads);
    world.run(10_000);
    assert_eq!(called(&world), 3);
}

// Goal: a closed lead is neither called nor counted, whether it is fresh, waits or rings. Reopened, it has one turn.
#[test]
fn leads_are_closed_and_reopened() {
    let mut world = center();
    world.ua(OUTSIDE).plan.invited = Reaction::Rejects(3_000, 486);
    let leads = (0..3).map(|at| lead(&[&format!("+49501{at:05}")])).collect();
    let settings = r#""flow": "note", "calls_max": 1, "tries_max": 2, "retry_busy_ms": 30000"#;
    start_without_agents(&mut world, settings, leads);
    world.expect(20_000, "the second rings", |world| called(world) == 2);
    for id in 0..3 {
        let close = world
            .change_of_lead("spring", id, |found| Some(vec![found.close(AttemptResult::Closed)?]));
        world.command(close.clone().unwrap()).unwrap();
        assert_eq!(world.command(close.unwrap()), Err(CampaignRejection::LeadsMustBeKnown.into()));
    }
    world.run(5_000);
    assert_eq!((open_leads(&world), called(&world)), (0, 2));
    for id in 0..2 {
        let reopen = world.change_of_lead("spring", id, |found| Some(vec![found.reopen()?]));
        world.command(reopen.unwrap()).unwrap();
    }
    assert_eq!(open_leads(&world), 2);
    world.run(120_000);
    // The first had one try left, and the second begins anew.
    assert_eq!((open_leads(&world), called(&world)), (0, 5));
}

// Goal: a campaign with leads to call is removed neither by a file, nor while it runs.
#[test]
fn leads_are_not_removed_in_passing() {
    let mut world = center();
    ready(&mut world, "amy", Readiness::NotReady(None));
    start(&mut world, "spring", r#""mode": "progressive""#, vec![lead(&[ANN])]);
    let (tenant, campaign) = (TENANT, || name("spring"));
    assert!(
        world.command(CampaignCommand::Remove { tenant, campaign: campaign() }.into()).is_err()
    );
    world
        .command(
            CampaignCommand::Switch { tenant, campaign: campaign(), to: Switch::Paused }.into(),
        )
        .unwrap();
    assert!(world.queue(QueueCommand::RemoveCampaign { tenant, campaign: campaign() }).is_err());
    assert!(world.queue(QueueCommand::RemoveQueue { tenant, queue: name("sales") }).is_err());
    world.command(CampaignCommand::Remove { tenant, campaign: campaign() }.into()).unwrap();
    assert!(world.log.machine.campaigns().is_empty());
}
