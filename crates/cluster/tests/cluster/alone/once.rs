//! The merge counts each call and each second once, although both sides have had them.

use std::{collections::BTreeMap, ops::ControlFlow};

use tandem_cluster::{
    alone::Start,
    calls::conversation::{AgentRequest, Target},
    command::{Command, LegEnd, LegFact},
    figures::{
        block::{self, BreakSums, Grain, Subject, Sums},
        corrections,
    },
    history::{HistoryCommand, outcome::Outcome},
    ids::{LegId, NodeId},
    limits::CHARGES_KEPT_MS,
    machine::Machine,
};
use tandem_routing::{
    command::{Command as QueueCommand, Readiness},
    entity::{AgentInterval, QueueInterval, SiteInterval},
    limits::INTERVAL_MS,
    name::CallerNumber,
    settings::{Kind, Value},
    table::{TableTag, table_byte},
    time::{ClusterTime, Millis, UtcMillis},
};

use super::{
    Lone, Transport, UTC,
    both_sides::{come_back, hear_alone},
    center, counted, cy, hear, log_out, register_cy, set, when_cut_off,
};
use crate::{
    callbacks::outbound_trunk,
    common::{GROUP, Sim, TENANT, answered, keep, name},
};

/// The sums of the running quarter, by their names.
fn running<T: Sums>(side: &Machine, subject: Subject) -> BTreeMap<String, T> {
    let mut all = BTreeMap::<String, T>::new();
    for (_, stored) in side.open_blocks(subject, side.now()).unwrap().1 {
        let add = |_, name: &str, sums: &T| all.entry(name.into()).or_default().add(sums);
        block::read(&stored, |_, _| true, add).unwrap();
    }
    all
}

/// The sums of the first quarter in the history, by their names.
fn first_quarter<T: Sums>(sim: &Sim, subject: Subject) -> BTreeMap<String, T> {
    let mut machine = Machine::new(GROUP);
    let mut history = BTreeMap::new();
    for (index, entry) in (1..).zip(&sim.log) {
        keep(&mut history, &machine.apply(index, entry).unwrap().history);
    }
    let mut all = BTreeMap::<String, T>::new();
    let quarters = (subject, Grain::Quarter);
    let first = UTC.0..UTC.0 + INTERVAL_MS;
    let Ok(()) = corrections::scan(&history, GROUP, quarters, first, &mut |_, stored| {
        let add = |_, name: &str, sums: &T| all.entry(name.into()).or_default().add(sums);
        block::read(stored, |_, _| true, add).unwrap();
        ControlFlow::Continue(())
    });
    all
}

fn time_of_cy(sim: &Sim) -> AgentInterval {
    running(&sim.machine, Subject::Agent)["cy"]
}

/// Time passes at the site, and the cluster's next entry has that time too.
fn pass(sim: &mut Sim, lone: &mut Lone, ms: u64) {
    sim.time += ms;
    lone.entry(|copy| copy.decide_alone(ClusterTime(sim.time), Vec::new()));
}

/// The same, while the cluster has a majority and goes on counting.
fn pass_at_both(sim: &mut Sim, lone: &mut Lone, ms: u64) {
    for _ in 0..ms / 5_000 {
        pass(sim, lone, 5_000);
        sim.propose(1, Command::ExpireDue).unwrap();
    }
}

fn take_break() -> QueueCommand {
    let to = Readiness::NotReady(Some(name("lunch")));
    QueueCommand::SetReadiness { tenant: TENANT, agent: name("cy"), to }
}

fn hang_up(sim: &mut Sim, leg: LegId) {
    let owner = sim.leg(leg).owner.node.0;
    sim.propose(owner, Command::LegEnded(sim.fact(leg, LegEnd::PeerHungUp))).unwrap();
}

// Goal: what an agent was doing at the cut counts once, for them and for their site.
#[test]
fn the_time_before_a_cut() {
    let mut sim = center();
    log_out(&mut sim, &["amy", "bob"]);
    let caller = sim.call(3);
    sim.answer("cy").unwrap();
    sim.time += 60_000;
    let mut lone = Lone::begin(&sim, 3);
    sim.lose(3, 1);
    pass(&mut sim, &mut lone, 20_000);
    lone.hears_bye(caller);
    pass(&mut sim, &mut lone, 10_000);
    come_back(lone, &mut sim);
    let own = time_of_cy(&sim);
    let site = &running::<SiteInterval>(&sim.machine, Subject::Site)["nyc"];
    assert_eq!((own.talk, own.available), (Millis(80_000), Millis(10_000)));
    assert_eq!((site.talk, site.available, site.answered), (own.talk, own.available, 1));
}

// Goal: the time of an agent whose phone both sides have counts once, also in the quarter in which they have logged in.
#[test]
fn the_time_of_an_agent_at_both_sides() {
    let mut sim = center();
    log_out(&mut sim, &["cy"]);
    sim.time += 100_000;
    let as_state = Readiness::Ready;
    sim.queue(QueueCommand::LogIn { tenant: TENANT, agent: name("cy"), as_state }).unwrap();
    sim.queue(take_break()).unwrap();
    sim.time += 10_000;
    let mut lone = Lone::begin(&sim, 3);
    sim.lose(3, 1);
    pass(&mut sim, &mut lone, 19_999);
    register_cy(&mut sim, 2, Transport::Udp);
    pass(&mut sim, &mut lone, 30_000);
    come_back(lone, &mut sim);
    let site = running::<SiteInterval>(&sim.machine, Subject::Site)["nyc"].not_ready;
    let lunch = running::<BreakSums>(&sim.machine, Subject::Break)["lunch/cy"].time;
    assert_eq!([time_of_cy(&sim).not_ready, site, lunch], [Millis(60_000); 3]);
}

// Goal: the same holds for a quarter that is over at the merge, and for a site that the cluster has not missed.
#[test]
fn the_time_of_a_past_quarter() {
    let mut sim = center();
    sim.time += 60_000;
    sim.propose(3, Command::StopNode).unwrap();
    let mut lone = Lone::begin(&sim, 3);
    while sim.time <= INTERVAL_MS {
        pass(&mut sim, &mut lone, 5_000);
        sim.propose(1, Command::ExpireDue).unwrap();
    }
    come_back(lone, &mut sim);
    let past = sim.machine.queue().agent_intervals().get(&(ClusterTime(0), cy(&sim.machine)));
    assert_eq!(past.unwrap().available, Millis(INTERVAL_MS));
    assert_eq!(time_of_cy(&sim).available, Millis(5_000));
}

// Goal: an agent's talk at the site takes the place of the idle time that the cluster has counted in the same seconds, for
// them, for their site and for their breaks.
#[test]
fn work_takes_the_place_of_idle_time() {
    for is_on_break in [false, true] {
        let mut sim = center();
        log_out(&mut sim, &["amy", "bob"]);
        let caller = sim.call(3);
        sim.answer("cy").unwrap();
        let mut lone = Lone::begin(&sim, 3);
        let phone = sim.agent_leg("cy").unwrap().id;
        hang_up(&mut sim, phone);
        if is_on_break {
            sim.queue(take_break()).unwrap();
        }
        hear_alone(&mut lone, caller);
        pass_at_both(&mut sim, &mut lone, 20_000);
        lone.hears_bye(caller);
        pass_at_both(&mut sim, &mut lone, 10_000);
        come_back(lone, &mut sim);
        let own = time_of_cy(&sim);
        let site = &running::<SiteInterval>(&sim.machine, Subject::Site)["nyc"];
        assert_eq!((own.talk, own.available + own.not_ready), (Millis(20_000), Millis(10_000)));
        assert_eq!((site.available, site.not_ready), (own.available, own.not_ready));
        let breaks = running::<BreakSums>(&sim.machine, Subject::Break);
        assert_eq!(breaks.values().map(|sums| sums.time.0).sum::<u64>(), own.not_ready.0);
    }
}

// Goal: the same holds for a quarter that is over at the merge, in the history and in the state.
#[test]
fn work_takes_the_place_of_stored_idle_time() {
    for is_on_break in [false, true] {
        let mut sim = center();
        log_out(&mut sim, &["amy", "bob"]);
        let caller = sim.call(3);
        sim.answer("cy").unwrap();
        let mut lone = Lone::begin(&sim, 3);
        let phone = sim.agent_leg("cy").unwrap().id;
        hang_up(&mut sim, phone);
        if is_on_break {
            sim.queue(take_break()).unwrap();
        }
        hear_alone(&mut lone, caller);
        pass_at_both(&mut sim, &mut lone, 20_000);
        lone.hears_bye(caller);
        pass_at_both(&mut sim, &mut lone, INTERVAL_MS);
        come_back(lone, &mut sim);
        let own = first_quarter::<AgentInterval>(&sim, Subject::Agent)["cy"];
        assert_eq!(own.talk, Millis(20_000));
        assert_eq!(own.available + own.not_ready, Millis(INTERVAL_MS - 20_000));
        let site = &first_quarter::<SiteInterval>(&sim, Subject::Site)["nyc"];
        assert_eq!((site.available, site.not_ready), (own.available, own.not_ready));
        let breaks = first_quarter::<BreakSums>(&sim, Subject::Break);
        assert_eq!(breaks.values().map(|sums| sums.time.0).sum::<u64>(), own.not_ready.0);
        let intervals = sim.machine.queue().agent_intervals();
        let kept = intervals.get(&(ClusterTime(0), cy(&sim.machine))).unwrap();
        assert_eq!((kept.available, kept.not_ready), (own.available, own.not_ready));
    }
}

/// Ten seconds into the second quarter cy takes a break, and the clock is put back by two seconds.
fn correct_the_clock() -> Sim {
    let mut sim = center();
    while sim.time < INTERVAL_MS + 5_000 {
        sim.time += 5_000;
        sim.propose(1, Command::ExpireDue).unwrap();
    }
    // Their first registration has lapsed, and the site counts only agents whose phone it has.
    register_cy(&mut sim, 3, Transport::Udp);
    sim.time = INTERVAL_MS + 10_000;
    sim.queue(take_break()).unwrap();
    sim.queue(QueueCommand::AnchorWall { utc: UtcMillis(UTC.0 + sim.time - 2_000) }).unwrap();
    sim.propose(3, Command::StopNode).unwrap();
    sim
}

// Goal: an agent's time counts once and whole, although the clock was corrected in the quarter in which the stint begins.
#[test]
fn a_stint_under_a_corrected_clock() {
    let mut sim = correct_the_clock();
    let mut lone = Lone::begin(&sim, 3);
    pass_at_both(&mut sim, &mut lone, 30_000);
    come_back(lone, &mut sim);
    let own = time_of_cy(&sim);
    assert_eq!((own.available, own.not_ready), (Millis(10_000), Millis(30_000)));
}

// Goal: the same holds if that quarter is over at the merge.
#[test]
fn a_past_quarter_under_a_corrected_clock() {
    let mut sim = correct_the_clock();
    let mut lone = Lone::begin(&sim, 3);
    pass_at_both(&mut sim, &mut lone, INTERVAL_MS);
    come_back(lone, &mut sim);
    log_out(&mut sim, &["cy"]);
    let (state, mut sums) = (sim.machine.queue(), AgentInterval::default());
    let second = Some(UtcMillis(UTC.0 + INTERVAL_MS));
    let rows = state.agent_intervals().iter().filter(|row| row.agent == cy(&sim.machine));
    rows.filter(|row| state.quarter_of(row.start) == second).for_each(|row| sums.add(row));
    assert_eq!(sums.available + sums.not_ready, Millis(INTERVAL_MS));
}

fn log_cy_in() -> Command {
    let as_state = Readiness::Ready;
    Command::Queue(QueueCommand::LogIn { tenant: TENANT, agent: name("cy"), as_state })
}

fn log_cy_out() -> Command {
    Command::Queue(QueueCommand::LogOut { tenant: TENANT, agent: name("cy") })
}

// Goal: idle time counts once for an agent who logs out and in at both sides during the stint.
#[test]
fn logins_during_a_stint() {
    let mut sim = center();
    sim.propose(3, Command::StopNode).unwrap();
    let mut lone = Lone::begin(&sim, 3);
    for (ms, command) in [(20_000, log_cy_out()), (30_000, log_cy_in()), (10_000, log_cy_out())] {
        pass_at_both(&mut sim, &mut lone, ms);
        sim.propose(1, command.clone()).unwrap();
        lone.decide(command);
    }
    pass_at_both(&mut sim, &mut lone, 5_000);
    come_back(lone, &mut sim);
    assert_eq!(time_of_cy(&sim).available, Millis(30_000));
}

// Goal: an agent who logs out at the site, and later in at the cluster, loses none of the two times.
#[test]
fn an_agent_moves_during_a_stint() {
    let mut sim = center();
    sim.propose(3, Command::StopNode).unwrap();
    let mut lone = Lone::begin(&sim, 3);
    log_out(&mut sim, &["cy"]);
    pass_at_both(&mut sim, &mut lone, 20_000);
    lone.decide(log_cy_out());
    pass_at_both(&mut sim, &mut lone, 30_000);
    sim.propose(1, log_cy_in()).unwrap();
    pass_at_both(&mut sim, &mut lone, 10_000);
    come_back(lone, &mut sim);
    assert_eq!(time_of_cy(&sim).available, Millis(30_000));
}

// Goal: a cluster that has had no majority leaves that time of an agent to their serving site, which knows what they did.
#[test]
fn the_time_without_a_majority() {
    let mut sim = center();
    sim.time += INTERVAL_MS - 5_000;
    let mut lone = Lone::begin(&sim, 3);
    pass(&mut sim, &mut lone, 15_000);
    lone.decide(Command::Queue(take_break()));
    pass(&mut sim, &mut lone, 50_000);
    come_back(lone, &mut sim);
    let all = running::<AgentInterval>(&sim.machine, Subject::Agent);
    assert_eq!((all["cy"].available, all["cy"].not_ready), (Millis(10_000), Millis(50_000)));
    assert_eq!(all["amy"].available, Millis(60_000));
}

// Goal: a conversation that the cluster has ended before it noticed the cut counts once, in its queue and for its number.
#[test]
fn a_conversation_that_ends_twice() {
    let mut sim = center();
    log_out(&mut sim, &["amy", "bob"]);
    let caller = sim.call(3);
    sim.answer("cy").unwrap();
    sim.time += 20_000;
    let mut lone = Lone::begin(&sim, 3);
    let phone = sim.agent_leg("cy").unwrap().id;
    hang_up(&mut sim, phone);
    hear_alone(&mut lone, caller);
    come_back(lone, &mut sim);
    hang_up(&mut sim, caller);
    let number = running::<QueueInterval>(&sim.machine, Subject::Number)["100"].clone();
    for sums in [counted(&sim.machine), number] {
        assert_eq!((sums.offered, sums.answered, sums.handled), (1, 1, 1));
        assert_eq!(sums.talk, Millis(20_000));
    }
    assert!(sim.reloaded() == sim.machine);
}

// Goal: a wait that the cluster has ended counts once too. The talk that follows it has not been counted, so it counts.
#[test]
fn a_wait_that_ends_twice() {
    let mut sim = center();
    log_out(&mut sim, &["amy", "bob", "cy"]);
    let caller = sim.call(3);
    let mut lone = Lone::begin(&sim, 3);
    sim.propose(3, Command::LegEnded(sim.fact(caller, LegEnd::PeerGone))).unwrap();
    hear_alone(&mut lone, caller);
    come_back(lone, &mut sim);
    sim.machine = sim.reloaded();
    super::hear(&mut sim, caller, 3);
    let as_state = Readiness::Ready;
    sim.queue(QueueCommand::LogIn { tenant: TENANT, agent: name("amy"), as_state }).unwrap();
    sim.answer("amy").unwrap();
    sim.time += 20_000;
    hang_up(&mut sim, caller);
    let sums = counted(&sim.machine);
    assert_eq!((sums.offered, sums.abandoned, sums.answered, sums.handled), (1, 1, 0, 0));
    assert_eq!(sums.talk, Millis(20_000));
}

// Goal: a call that has ended at the site, and whose account a merge has overruled, counts once. An outcome that is given
// at the site before a second try of that merge changes nothing of that.
#[test]
fn an_outcome_between_two_tries() {
    let mut sim = center();
    super::when_cut_off(&mut sim, "fra", "serve");
    log_out(&mut sim, &["amy", "bob", "cy"]);
    let caller = sim.call(3);
    let contact = sim.leg(caller).contact;
    let mut lone = Lone::begin(&sim, 3);
    sim.lose(3, 1);
    // Another site may have the caller too, so the contest outlasts the first try.
    sim.lose(2, 1);
    let epoch = lone.copy.legs().get(&caller).unwrap().epoch;
    lone.decide(Command::LegEnded(LegFact { leg: caller, epoch, fact: LegEnd::PeerSilent }));
    lone.register(&mut sim);
    lone.entry(|copy| copy.close_copy(copy.now()));
    sim.propose(3, lone.past()).unwrap();
    for step in lone.copy.live_steps() {
        sim.propose(3, step.into()).unwrap();
    }

    // The site does not learn that the merge is done.
    let start = Start { node: NodeId(3), time: ClusterTime(sim.time), utc: UTC, has_served: true };
    lone.entry(|copy| copy.open_copy(start));
    let outcome = Outcome { contact, tenant: TENANT, code: None, note: "Was cut off".to_owned() };
    let ended = Some(lone.copy.now());
    lone.decide(HistoryCommand::GiveOutcome { outcome, ended, agent: None }.into());
    lone.register(&mut sim);
    let owner = sim.leg(caller).owner.node.0;
    sim.propose(owner, Command::LegEnded(sim.fact(caller, LegEnd::PeerSilent))).unwrap();
    lone.merge(&mut sim);
    sim.register(2);
    super::settle(&mut sim);
    let sums = counted(&sim.machine);
    assert_eq!((sums.offered, sums.abandoned + sums.ended_waiting), (1, 1));
}

/// Cy talks with a caller at nyc, and bob is ready there. Returns the caller's leg.
fn cy_talks_beside_bob(sim: &mut Sim) -> LegId {
    log_out(sim, &["amy", "bob"]);
    let caller = sim.call(3);
    sim.answer("cy").unwrap();
    set(sim, Kind::Agent, "bob", "site", "nyc");
    sim.time += 1;
    sim.bind(3, "bob", Transport::Udp).unwrap();
    let as_state = Readiness::Ready;
    sim.queue(QueueCommand::LogIn { tenant: TENANT, agent: name("bob"), as_state }).unwrap();
    caller
}

/// The cluster ends cy's consultation with this queue before it notices the cut. Also returns the legs of the caller, and
/// of bob who has answered it.
fn consultation_ended_at_the_cut(queue: &str) -> (Sim, Lone, [LegId; 2]) {
    let mut sim = center();
    set(&mut sim, Kind::Queue, "help", "strategy", "longest-idle");
    set(&mut sim, Kind::Agent, "bob", "queues", Value::List(vec![queue.into()]));
    let caller = cy_talks_beside_bob(&mut sim);
    let ask = AgentRequest::Consult(Target::Queue(name(queue)));
    sim.propose(1, Command::Converse { contact: sim.leg(caller).contact, ask }).unwrap();
    let colleague = sim.machine.legs().iter().next_back().unwrap().id;
    sim.answer("bob").unwrap();
    let lone = Lone::begin(&sim, 3);
    hang_up(&mut sim, colleague);
    sim.lose(3, 1);
    (sim, lone, [caller, colleague])
}

// Goal: a consultation that the cluster has ended before it noticed the cut counts once, and so does its call.
#[test]
fn a_consultation_that_ends_twice() {
    let (mut sim, mut lone, [caller, _]) = consultation_ended_at_the_cut("sales");
    lone.hears_bye(caller);
    come_back(lone, &mut sim);
    let sums = counted(&sim.machine);
    assert_eq!((sums.offered, sums.answered, sums.handled), (2, 2, 2));
}

// Goal: a lone site's consultation ends once, although its merge breaks off and another site's account replaces it before
// the next try.
#[test]
fn a_consultation_outlasts_another_sites_merge() {
    let mut sim = center();
    when_cut_off(&mut sim, "fra", "serve");
    let caller = cy_talks_beside_bob(&mut sim);
    let mut nyc = Lone::begin(&sim, 3);
    sim.lose(3, 1);
    hear(&mut sim, caller, 2);
    let mut fra = Lone::begin(&sim, 2);
    sim.lose(2, 1);

    hear_alone(&mut nyc, caller);
    let ask = AgentRequest::Consult(Target::Queue(name("sales")));
    nyc.decide(Command::Converse { contact: sim.leg(caller).contact, ask });
    let colleague = nyc.copy.legs().iter().next_back().unwrap().clone();
    let fact = Box::new(answered(&colleague, 3));
    nyc.decide(Command::LegAnswered(LegFact { leg: colleague.id, epoch: colleague.epoch, fact }));
    nyc.hears_bye(caller);
    nyc.register(&mut sim);
    nyc.entry(|copy| copy.close_copy(copy.now()));
    sim.propose(3, nyc.past()).unwrap();
    let steps = nyc.copy.live_steps();
    for step in &steps[..steps.len() - 1] {
        sim.propose(3, step.clone().into()).unwrap();
    }

    fra.hears_bye(caller);
    fra.register(&mut sim);
    fra.merge(&mut sim);
    for step in steps {
        sim.propose(3, step.into()).unwrap();
    }
    super::settle(&mut sim);
    let sums = counted(&sim.machine);
    assert_eq!((sums.offered, sums.answered, sums.handled), (2, 2, 2));
}

// Goal: the figures add up when that colleague gets the call at the site, and loses it.
#[test]
fn a_colleague_loses_the_call_at_the_site() {
    let (mut sim, mut lone, [caller, colleague]) = consultation_ended_at_the_cut("help");
    hear_alone(&mut lone, caller);
    let contact = sim.leg(caller).contact;
    lone.decide(Command::Converse { contact, ask: AgentRequest::Complete });
    let epoch = lone.copy.legs().get(&colleague).unwrap().epoch;
    lone.decide(Command::LegEnded(LegFact { leg: colleague, epoch, fact: LegEnd::Failed }));
    lone.hears_bye(caller);
    come_back(lone, &mut sim);
    let queues = sim.machine.queue();
    let sums = queues.counted_lately(queues.queue_named(TENANT, &name("help")).unwrap().id);
    assert_eq!((sums.handled, sums.requeued, sums.abandoned), (1, 1, 1));
    assert_eq!((sums.offered, sums.answered), (2, 2));
}

// Goal: the minutes of an outside leg that the cluster has ended before it noticed the cut are charged once, whether the site
// ends it too or the merge brings it back.
#[test]
fn outside_minutes_are_charged_once() {
    for ends_alone in [true, false] {
        let mut sim = center();
        outbound_trunk(&mut sim, 3);
        set(&mut sim, Kind::Queue, "sales", "outside_numbers", Value::List(vec!["+44".into()]));
        log_out(&mut sim, &["amy", "bob"]);
        let caller = sim.call(3);
        sim.answer("cy").unwrap();
        let contact = sim.leg(caller).contact;
        let number = CallerNumber::new("+441632960001");
        let ask = AgentRequest::Consult(Target::Dialled { text: number.clone(), number });
        sim.propose(1, Command::Converse { contact, ask }).unwrap();
        let outside = sim.machine.outside_legs().iter().next().unwrap().leg;
        let answer = Box::new(answered(sim.leg(outside), 3));
        sim.propose(3, Command::LegAnswered(sim.fact(outside, answer))).unwrap();
        sim.time += 20_000;
        let mut lone = Lone::begin(&sim, 3);
        hang_up(&mut sim, outside);
        hear_alone(&mut lone, caller);
        pass(&mut sim, &mut lone, 10_000);
        if ends_alone {
            lone.hears_bye(outside);
        }
        come_back(lone, &mut sim);
        if !ends_alone {
            hang_up(&mut sim, outside);
        }
        assert_eq!(sim.machine.usages().get(&(TENANT, None)).unwrap().lasted, Millis(30_000));
    }
}

// Goal: a recording that the merge brings back takes its whole length of the quota once, and its charge is forgotten later.
#[test]
fn a_revived_recording_is_charged_once() {
    let mut sim = center();
    super::record_untold(&mut sim);
    log_out(&mut sim, &["amy", "bob"]);
    let caller = sim.call(3);
    sim.answer("cy").unwrap();
    sim.time += 20_000;
    let mut lone = Lone::begin(&sim, 3);
    let phone = sim.agent_leg("cy").unwrap().id;
    hang_up(&mut sim, phone);
    assert_eq!(sim.machine.recorded_length(TENANT), Millis(20_000));
    hear_alone(&mut lone, caller);
    pass(&mut sim, &mut lone, 10_000);
    come_back(lone, &mut sim);
    hang_up(&mut sim, caller);
    assert_eq!(sim.machine.recorded_length(TENANT), Millis(30_000));

    let has_charges = |sim: &Sim| {
        sim.machine.stored_rows().any(|(key, _)| table_byte(&key) == Some(TableTag::Charges as u8))
    };
    hang_up(&mut sim, phone);
    assert!(has_charges(&sim));
    sim.time += CHARGES_KEPT_MS + 1;
    sim.propose(1, Command::ExpireDue).unwrap();
    assert!(!has_charges(&sim));
}
