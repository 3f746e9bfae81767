//! Predictions against the days that follow, in simulated centers whose people do not behave as the prediction assumes: their
//! talk is log-normal, their patience has a minimum, and phones ring for differing times.

use std::collections::BTreeMap;

use tandem_routing::{
    command::{AgentSpec, Command, Enqueue, Event, NumberSpec, QueueSpec, Readiness},
    entity::{DeviceState, EndReason, SiteChoice},
    ids::{ContactId, GroupId, TenantId},
    name::{CallerNumber, Name},
    time::ClusterTime,
};
use tandem_seed::Dice;

use super::*;
use crate::time::QUARTER_MS;

const TENANT: TenantId = TenantId::DEFAULT;
const SITES: [&str; 3] = ["lon", "par", "ber"];
const QUARTERS: usize = 40;
const BEGINS: Quarter = Quarter(2_000_000);
const WITHIN: Millis = Millis(20_000);
const WRAP_UP_MS: u64 = 20_000;
/// One day of a small center is much chance, so the prediction is compared with the mean of several.
const DAYS: u64 = 8;

struct Case {
    /// Each queue asks for the skill of its name. With its calls in the busiest quarter.
    queues: &'static [(&'static str, f64)],
    /// Site, skills and number.
    crews: &'static [(usize, &'static [&'static str], usize)],
    site_choice: SiteChoice,
    widen_after_ms: u64,
}

const CASES: [Case; 3] = [
    Case {
        queues: &[("sales", 45.0), ("support", 30.0)],
        crews: &[
            (0, &["sales"], 8),
            (0, &["sales", "support"], 4),
            (1, &["support"], 5),
            (1, &["sales"], 2),
            (2, &["sales", "support"], 3),
        ],
        site_choice: SiteChoice::Any,
        widen_after_ms: 0,
    },
    Case {
        queues: &[("english", 150.0), ("french", 60.0), ("german", 25.0)],
        crews: &[
            (0, &["english"], 30),
            (1, &["french", "english"], 14),
            (2, &["german", "english"], 9),
            (2, &["french"], 5),
        ],
        site_choice: SiteChoice::Nearest,
        widen_after_ms: 8_000,
    },
    Case {
        queues: &[("bills", 14.0), ("faults", 9.0)],
        crews: &[(0, &["bills", "faults"], 4), (1, &["bills"], 2), (2, &["faults"], 2)],
        site_choice: SiteChoice::Weighted,
        widen_after_ms: 0,
    },
];

fn name(text: &str) -> Name {
    text.parse().unwrap()
}

fn calls(peak: f64, quarter: usize) -> f64 {
    peak * (1.0 - (quarter as f64 - 14.0).abs() / 45.0)
}

fn apply(state: &mut State, at: ClusterTime, command: &Command) -> Vec<Event> {
    let mut events = Vec::new();
    state.begin_entry(at);
    state.begin_command();
    // What comes too late is refused, such as the answer to a caller who has left.
    state.apply(GroupId(0), command, &mut events).ok();
    state.commit();
    events
}

fn hire(state: &mut State, agent: &str, site: &str, skills: &[&str]) {
    let (skills, queues) = (
        skills.iter().map(|it| (name(it), 5)).collect(),
        skills.iter().map(|it| name(it)).collect(),
    );
    let spec = AgentSpec { name: name(agent), site: name(site), skills, queues };
    apply(state, ClusterTime(0), &Command::PutAgent { tenant: TENANT, agent: spec });
    let id = state.agent_named(TENANT, &name(agent)).unwrap().id;
    state.set_device(id, DeviceState::Registered, &mut Vec::new());
    state.commit();
}

impl Case {
    fn center(&self) -> State {
        let mut state = State::default();
        let mut setup =
            Vec::from(SITES.map(|site| Command::PutSite { name: name(site), region: name(site) }));
        for (queue, _) in self.queues {
            let spec = QueueSpec {
                requirement: queue.parse().unwrap(),
                site_choice: self.site_choice,
                widen_after: Millis(self.widen_after_ms),
                wrap_up: Millis(WRAP_UP_MS),
                ..QueueSpec::named(name(queue))
            };
            let number = NumberSpec {
                number: name(queue),
                queue: name(queue),
                requirement: "anybody".parse().unwrap(),
                priority: 0,
            };
            setup.extend([
                Command::PutQueue { tenant: TENANT, queue: spec },
                Command::PutNumber { tenant: TENANT, number },
            ]);
        }
        setup.iter().for_each(|command| drop(apply(&mut state, ClusterTime(0), command)));
        for (crew, (site, skills, size)) in self.crews.iter().enumerate() {
            (0..*size)
                .for_each(|at| hire(&mut state, &format!("a{crew}-{at}"), SITES[*site], skills));
        }
        state
    }

    fn lines(&self, state: &State, patience: Option<Millis>) -> Vec<Line> {
        let line = |(queue, peak): &(&str, f64)| {
            let row = state.queue_named(TENANT, &name(queue)).unwrap();
            let like = |site: &tandem_routing::entity::Site| Arrived {
                tenant: TENANT,
                queue: row.id,
                called: name(queue),
                requirement: tandem_routing::requirement::BoundRequirement::anybody().into(),
                priority: 0,
                ingress: site.id,
                channel: Channel::Voice,
            };
            let estimate =
                |mean: f64| Estimate { mean, with_the_day: mean / 10.0, by_itself: mean };
            Line {
                queue: row.id,
                target: 0.8,
                within: row.rules.answer_within,
                ring: Millis(4_000),
                patience,
                absence: 0.0,
                likes: state.sites().iter().map(like).collect(),
                offered: (0..QUARTERS).map(|quarter| estimate(calls(*peak, quarter))).collect(),
                handling_s: vec![200.0; QUARTERS],
            }
        };
        self.queues.iter().map(line).collect()
    }
}

/// Every fourth agent leaves at two thirds of the day.
fn workers(state: &State) -> Vec<Worker> {
    let worker = |agent: &Agent| {
        let quarters = if agent.id.0.is_multiple_of(4) { 2 * QUARTERS / 3 } else { QUARTERS + 1 };
        let shift = BEGINS.utc_ms()..BEGINS.plus(quarters).utc_ms();
        Worker { agent: agent.clone(), shifts: vec![shift], absence: 0.0 }
    };
    state.agents().iter().map(worker).collect()
}

#[derive(Default)]
struct Lived {
    served: Served,
    figures: QueueInterval,
}

enum Deed {
    Say(Command),
    GiveUp(ContactId),
}

fn live(
    case: &Case,
    center: &State,
    workers: &[Worker],
    lost: Option<&str>,
    seeds: Range<u64>,
) -> Lived {
    let mut lived = Lived::default();
    for seed in seeds {
        let (mut state, mut dice, mut agenda, mut serial) =
            (center.clone(), Dice::new(seed), BTreeMap::new(), 0);
        let mut unit = || (dice.below(1 << 40) + 1) as f64 / (1_u64 << 40) as f64;
        let mut plan = |agenda: &mut BTreeMap<_, _>, at_ms: f64, deed: Deed| {
            serial += 1;
            agenda.insert((ClusterTime(at_ms as u64), serial), deed);
        };
        let mut rings = BTreeMap::new();
        let lost_site = lost.map(|site| center.site_named(&name(site)).unwrap().id);
        if let Some(site) = lost {
            let drain = Command::SetSiteState {
                site: name(site),
                state: tandem_routing::entity::SiteState::Draining,
            };
            plan(&mut agenda, 0.0, Deed::Say(drain));
        }
        for Worker { agent, shifts, .. } in
            workers.iter().filter(|it| Some(it.agent.site) != lost_site)
        {
            for shift in shifts {
                let [comes, goes] =
                    [shift.start, shift.end].map(|at| (at - BEGINS.utc_ms()) as f64);
                let log_in = Command::LogIn {
                    tenant: TENANT,
                    agent: agent.name.clone(),
                    as_state: Readiness::Ready,
                };
                plan(&mut agenda, comes, Deed::Say(log_in));
                plan(
                    &mut agenda,
                    goes,
                    Deed::Say(Command::LogOut { tenant: TENANT, agent: agent.name.clone() }),
                );
            }
        }
        for ((queue, peak), quarter) in
            case.queues.iter().flat_map(|it| (0..QUARTERS).map(move |at| (it, at)))
        {
            let mut passed = -unit().ln() / calls(*peak, quarter);
            while passed < 1.0 {
                let ingress = name(SITES[(unit() * 2.999) as usize]);
                let call = Enqueue {
                    called: name(queue),
                    caller: CallerNumber::default(),
                    ingress,
                    waited: Millis(0),
                };
                plan(
                    &mut agenda,
                    (quarter as f64 + passed) * QUARTER_MS as f64,
                    Deed::Say(Command::Enqueue(call)),
                );
                lived.served.came += 1;
                passed -= unit().ln() / calls(*peak, quarter);
            }
        }
        while let Some(((next, _), _)) = agenda.first_key_value() {
            let due = if state.has_work() { Some(state.now()) } else { state.next_deadline() };
            let (at, command) = match due {
                Some(due) if due <= *next => (due, Command::ExpireDue),
                _ => match agenda.pop_first().unwrap() {
                    ((at, _), Deed::Say(command)) => (at, command),
                    ((at, _), Deed::GiveUp(contact))
                        if state.contacts().get(&contact).is_some_and(|it| it.is_waiting()) =>
                    {
                        (at, Command::End { contact, reason: EndReason::Abandoned })
                    }
                    _ => continue,
                },
            };
            for event in apply(&mut state, at, &command) {
                let now = at.0 as f64;
                match event {
                    Event::ContactEnqueued(id) => {
                        plan(&mut agenda, now + 5e3 - 150e3 * unit().ln(), Deed::GiveUp(id))
                    }
                    Event::OfferMade { offer, contact, .. } => {
                        let ring_ms = 1e3 + 6e3 * unit();
                        rings.insert(contact, Millis(ring_ms as u64));
                        plan(
                            &mut agenda,
                            now + ring_ms,
                            Deed::Say(Command::Accept { offer, contact }),
                        );
                    }
                    Event::ContactConnected { contact, .. } => {
                        let waited = state.contacts().get(&contact).unwrap().waited(at).0;
                        lived.served.in_time += u32::from(waited <= WITHIN.0);
                        lived.figures.count_answer(Millis(waited), rings[&contact], WITHIN);
                        // The mean is 180 s.
                        let normal =
                            (-2.0 * unit().ln()).sqrt() * (std::f64::consts::TAU * unit()).cos();
                        let end = Command::End { contact, reason: EndReason::CallerHungUp };
                        plan(&mut agenda, now + 130.7e3 * (0.8 * normal).exp(), Deed::Say(end));
                    }
                    Event::ContactEnded { contact, reason: EndReason::Abandoned } => {
                        lived.figures.count_end_of_wait(
                            EndReason::Abandoned,
                            contact.waited(at),
                            WITHIN,
                        );
                    }
                    _ => {}
                }
            }
        }
    }
    lived
}

fn percent(served: Served) -> f64 {
    100.0 * f64::from(served.in_time) / f64::from(served.came)
}

fn staffing<'a>(state: &'a State, lines: &'a [Line], workers: Vec<Worker>) -> Staffing<'a> {
    Staffing::new(state, BEGINS..BEGINS.plus(QUARTERS), lines, workers, &|| true).unwrap()
}

fn site(state: &State, site: &str) -> SiteId {
    state.site_named(&name(site)).unwrap().id
}

// Goal: in centers with skills and unequal sites, the predicted service level is within 3 points of the days that follow, with
// all sites and without each.
#[test]
fn the_days_that_follow() {
    let mut off = Vec::new();
    for case in &CASES {
        let state = case.center();
        let workers = workers(&state);
        let lines = case.lines(
            &state,
            Some(patience(&live(case, &state, &workers, None, 100..100 + DAYS).figures)),
        );
        let (staffing, all) =
            (staffing(&state, &lines, workers.clone()), Vec::from_iter(0..lines.len()));
        for lost in [None].into_iter().chain(SITES.map(Some)) {
            let played =
                staffing.play(&Vec::from_iter(lost.map(|it| site(&state, it))), &|| true).unwrap();
            let (predicted, came) = (
                percent(played.of(&all, 0..QUARTERS)),
                percent(live(case, &state, &workers, lost, 0..DAYS).served),
            );
            off.push((
                case.queues[0].0,
                lost,
                predicted.round(),
                ((predicted - came) * 10.0).round() / 10.0,
            ));
        }
    }
    assert!(off.iter().all(|(.., off)| off.abs() <= 3.0), "{off:?}");
    assert!(
        off.iter().any(|(_, _, level, _)| *level < 50.0)
            && off.iter().any(|(_, _, level, _)| *level > 80.0),
        "{off:?}"
    );
}

// Goal: the further agents hold the target when they are really hired, are about as many as were lost, and sit where they
// were asked for.
#[test]
fn more_agents_hold_the_target() {
    let case = &CASES[1];
    let state = case.center();
    let (lines, [lon, par]) =
        (case.lines(&state, Some(Millis(155_000))), ["lon", "par"].map(|it| site(&state, it)));
    let staffing = staffing(&state, &lines, workers(&state));
    let without = staffing.play(&[par], &|| true).unwrap();
    let more =
        staffing.coverage(&[par]).more_agents(&[par], Some(lon), &without, &|| true).unwrap();
    let by_site = more.of(&[0, 1, 2]);
    assert_eq!(Vec::from_iter(by_site.keys()), [&lon]);
    assert!((10..=24).contains(by_site[&lon].iter().max().unwrap()), "{by_site:?}");

    let kinds = more.for_lines(&staffing, 14);
    assert_eq!(kinds.values().sum::<u32>(), by_site[&lon][14]);
    assert!(kinds.keys().any(|lines| lines.contains(&1)), "nobody speaks French: {kinds:?}");

    let (mut hired, mut all) = (state.clone(), workers(&state));
    for (at, worker) in staffing.workers_of(&more).into_iter().enumerate() {
        let skills: Vec<_> = worker
            .agent
            .queues
            .iter()
            .map(|id| state.queues().get(id).unwrap().name.as_str())
            .collect();
        hire(&mut hired, &format!("more{at}"), "lon", &skills);
        all.push(Worker {
            agent: hired.agent_named(TENANT, &name(&format!("more{at}"))).unwrap().clone(),
            ..worker
        });
    }
    let came = percent(live(case, &hired, &all, Some("par"), 0..2).served);
    let before = percent(without.of(&[0, 1, 2], 0..QUARTERS));
    assert!(
        before < 70.0 && (78.0..92.0).contains(&came),
        "{before} without them, {came} with them"
    );
    assert_eq!(staffing.play(&[], &|| false).err(), Some(Cancelled));
}

// Goal: a queue with agents of its own needs what Erlang A says, and more for absence. Agents who serve several queues are
// divided among them, and a skill that only a lost site has is lacking whole.
#[test]
fn need_and_coverage() {
    let case = Case { queues: &[("french", 40.0)], crews: &[(1, &["french"], 10)], ..CASES[0] };
    let state = case.center();
    let lines = [Line { absence: 0.2, ..case.lines(&state, None).remove(0) }];
    let load =
        Load { contacts_per_s: 40.0 / 900.0, handling_s: 204.0, patience_s: None, within_s: 16.0 };
    let alone = staffing(&state, &lines, workers(&state));
    assert_eq!(alone.coverage(&[]).needed(0, 14, None), f64::from(load.agents_for(0.8)) / 0.8);
    let without_absence = staffing(&state, &lines, workers(&state)).play(&[], &|| true);
    let absent =
        workers(&state).into_iter().map(|worker| Worker { absence: 0.2, ..worker }).collect();
    let [all, fewer] = [without_absence, staffing(&state, &lines, absent).play(&[], &|| true)]
        .map(|it| percent(it.unwrap().of(&[0], 30..34)));
    assert!(fewer < all - 10.0, "{fewer} {all}");

    let state = CASES[1].center();
    let lines = CASES[1].lines(&state, None);
    let shared = staffing(&state, &lines, workers(&state));
    let (all, without) = (shared.coverage(&[]), shared.coverage(&[site(&state, "ber")]));
    let shares: Vec<f64> =
        (0..3).map(|line| all.scheduled(line, 14, None) / all.needed(line, 14, None)).collect();
    assert!(shares.iter().all(|share| (share - shares[0]).abs() < 0.02), "{shares:?}");
    assert!(((0..3).map(|line| all.scheduled(line, 14, None)).sum::<f64>() - 58.0).abs() < 1e-3);
    assert_eq!(
        (without.scheduled(2, 14, None), without.needed(2, 14, None)),
        (0.0, all.needed(2, 14, None))
    );
}

// Goal: the safest hour to lose a site is one in which the others suffice, although it is not the quietest. Weights follow the
// shifts.
#[test]
fn advice() {
    let case = Case {
        queues: &[("sales", 20.0)],
        crews: &[(0, &["sales"], 12), (1, &["sales"], 12)],
        ..CASES[2]
    };
    let state = case.center();
    let (lines, [lon, par]) =
        (case.lines(&state, Some(Millis(100_000))), ["lon", "par"].map(|it| site(&state, it)));
    let mut workers = workers(&state);
    for worker in &mut workers {
        let quarters = if worker.agent.site == lon { 0..QUARTERS } else { 20..28 };
        let shift = BEGINS.plus(quarters.start).utc_ms()..BEGINS.plus(quarters.end).utc_ms();
        worker.shifts = vec![shift];
    }
    let (staffing, hours) = (
        staffing(&state, &lines, workers),
        Vec::from_iter((0..10).map(|hour| 4 * hour..4 * hour + 4)),
    );
    let safest: Vec<_> =
        staffing.safest_hours(&hours).iter().map(|it| (it.site, it.hour)).collect();
    assert_eq!(safest, [(Some(lon), 6), (Some(par), 9), (Some(site(&state, "ber")), 9), (None, 9)]);
    let weights: Vec<_> = staffing
        .weights(&hours)
        .into_iter()
        .map(|it| (it.sites[0].1, it.sites[1].1, it.hours.len()))
        .collect();
    assert_eq!(weights, [(100, 1, 8), (100, 100, 2)]);
}
