//! Forecasts against what follows, in simulated centers whose people do not behave as the forecast assumes: their talk is
//! log-normal, their patience has a minimum, and phones ring for differing times.

use super::*;
use crate::{
    command::{
        AgentSpec, Enqueue, Event, MembershipSpec, NumberSpec, PlanSpec, QueueSpec, Readiness,
    },
    entity::{DeviceState, EndReason, SiteChoice, mix},
    ids::{ContactId, GroupId},
    name::CallerNumber,
    time::ClusterTime,
};

const TENANT: TenantId = TenantId::DEFAULT;
const SITES: [&str; 3] = ["lon", "fra", "mil"];
const QUEUES: [&str; 2] = ["sales", "support"];
/// A quarter of an hour is much chance, so both sides are means of several days, and of several futures of each.
const DAYS: u64 = 6;
const FUTURES: u64 = 6;

/// A center, and the plan that is applied in it.
#[derive(Debug, Clone, Copy)]
struct Case {
    /// Agents of each site. Every third serves the second queue.
    staff: [u32; 3],
    calls_per_minute: [f64; 2],
    widen_after_s: u64,
    weights: &'static [(&'static str, u16)],
    /// So many agents of the first queue join the second.
    helpers: usize,
}

fn name(text: &str) -> Name {
    text.parse().expect("a name")
}

#[derive(Clone)]
enum Deed {
    Call(usize),
    Say(Command),
    GiveUp(ContactId),
}

#[derive(Clone)]
struct World {
    case: Case,
    state: State,
    random: u64,
    agenda: BTreeMap<(ClusterTime, u64), Deed>,
    arrived: Vec<(ClusterTime, Arrived)>,
    waits: Forecast,
}

impl World {
    fn new(case: Case, seed: u64) -> Self {
        let mut world = Self {
            case,
            state: State::default(),
            random: seed,
            agenda: <_>::default(),
            arrived: Vec::new(),
            waits: <_>::default(),
        };
        let mut setup: Vec<_> =
            SITES.map(|site| Command::PutSite { name: name(site), region: name(site) }).into();
        for (at, queue) in QUEUES.into_iter().enumerate() {
            let (site_choice, widen_after) =
                (SiteChoice::Weighted, Millis(case.widen_after_s * 1_000));
            setup.push(Command::PutQueue {
                tenant: TENANT,
                queue: QueueSpec { site_choice, widen_after, ..QueueSpec::named(name(queue)) },
            });
            let number = NumberSpec {
                number: name(queue),
                queue: name(queue),
                requirement: "anybody".parse().expect("one"),
                priority: 0,
            };
            setup.push(Command::PutNumber { tenant: TENANT, number });
            world.after(0.0, Deed::Call(at));
        }
        for (site, at) in SITES
            .into_iter()
            .zip(case.staff)
            .flat_map(|(site, staff)| (0..staff).map(move |at| (site, at)))
        {
            let (agent, queues) =
                (name(&format!("{site}{at}")), [name(QUEUES[usize::from(at % 3 == 2)])].into());
            setup.push(Command::PutAgent {
                tenant: TENANT,
                agent: AgentSpec {
                    name: agent.clone(),
                    site: name(site),
                    skills: <_>::default(),
                    queues,
                },
            });
            setup.push(Command::LogIn { tenant: TENANT, agent, as_state: Readiness::Ready });
        }
        setup.iter().for_each(|command| world.apply(ClusterTime(0), command).expect("it is taken"));
        for agent in world.state.agents().iter().map(|row| row.id).collect::<Vec<_>>() {
            world.state.set_device(agent, DeviceState::Registered, &mut Vec::new());
        }
        world.state.commit();
        world
    }

    fn plan(&self) -> Command {
        let of_first = self.state.agents().iter().filter(|row| {
            row.queues
                .contains(&self.state.queue_named(TENANT, &name(QUEUES[0])).expect("there").id)
        });
        let joins = MembershipSpec { join: [name(QUEUES[1])].into(), ..<_>::default() };
        let agents = of_first
            .step_by(3)
            .take(self.case.helpers)
            .map(|row| (row.name.clone(), joins.clone()))
            .collect();
        let weights =
            self.case.weights.iter().map(|(site, weight)| (name(site), *weight)).collect();
        Command::ApplyPlan {
            tenant: TENANT,
            plan: Box::new(PlanSpec { weights, agents, steps: 2, every: Millis(30_000) }),
        }
    }

    fn unit(&mut self) -> f64 {
        self.random = mix(self.random.wrapping_add(0x9e37_79b9_7f4a_7c15));
        ((self.random >> 11) + 1) as f64 / (1_u64 << 53) as f64
    }

    fn after(&mut self, seconds: f64, deed: Deed) {
        self.unit();
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "small, and not negative"
        )]
        self.agenda.insert((self.state.now() + Millis((seconds * 1e3) as u64), self.random), deed);
    }

    fn apply(&mut self, at: ClusterTime, command: &Command) -> Result<(), Rejection> {
        let mut events = Vec::new();
        self.state.begin_entry(at);
        self.state.begin_command();
        let result = self.state.apply(GroupId(0), command, &mut events);
        self.state.commit();
        self.state.forget_journals();
        events.into_iter().for_each(|event| self.react(event));
        result.map(drop)
    }

    fn react(&mut self, event: Event) {
        let (one, other) = (self.unit(), self.unit());
        match event {
            Event::ContactEnqueued(id) => {
                self.arrived
                    .extend(self.state.contacts().get(&id).map(|row| (row.admitted, row.into())));
                self.after(10.0 - 230.0 * one.ln(), Deed::GiveUp(id));
            }
            Event::OfferMade { offer, contact, .. } => {
                self.after(1.0 + 6.0 * one, Deed::Say(Command::Accept { offer, contact }))
            }
            Event::ContactConnected { contact, .. } => {
                let normal = (-2.0 * one.ln()).sqrt() * (std::f64::consts::TAU * other).cos();
                // The mean is 180 s.
                self.after(
                    141.0 * (0.7 * normal).exp(),
                    Deed::Say(Command::End { contact, reason: EndReason::CallerHungUp }),
                );
                let row = self.state.contacts().get(&contact).cloned();
                row.inspect(|row| self.count(row));
            }
            Event::ContactEnded { contact, .. } if contact.is_waiting() => self.count(&contact),
            _ => {}
        }
    }

    fn count(&mut self, contact: &Contact) {
        let site = self.waits.sites.entry(contact.serving).or_default();
        site.contacts += 1;
        site.waited += contact.waited(self.state.now());
    }

    fn live_for(&mut self, time: Millis) {
        let end = self.state.now() + time;
        loop {
            let due = if self.state.has_work() {
                Some(self.state.now())
            } else {
                self.state.next_deadline()
            };
            let next = self.agenda.first_key_value().map_or(end, |((at, _), _)| *at);
            let at = next.min(end).min(due.unwrap_or(end));
            let command = match (at == next && at < end).then(|| self.agenda.pop_first()).flatten()
            {
                None => Command::ExpireDue,
                Some((_, Deed::Say(command))) => command,
                Some((_, Deed::GiveUp(id)))
                    if !self.state.contacts().get(&id).is_some_and(Contact::is_waiting) =>
                {
                    continue;
                }
                Some((_, Deed::GiveUp(contact))) => {
                    Command::End { contact, reason: EndReason::Abandoned }
                }
                Some((_, Deed::Call(queue))) => {
                    let gap_s = at.since(self.state.now()).0 as f64 / 1e3
                        - 60.0 / self.case.calls_per_minute[queue] * self.unit().ln();
                    self.after(gap_s, Deed::Call(queue));
                    Command::Enqueue(Enqueue {
                        called: name(QUEUES[queue]),
                        caller: CallerNumber::default(),
                        ingress: name(SITES[0]),
                        waited: Millis(0),
                    })
                }
            };
            // What comes too late is refused, as in life.
            self.apply(at, &command).ok();
            if at == end {
                return;
            }
        }
    }

    fn traffic(&self) -> Traffic {
        let within = Millis(HORIZON_MS);
        let lately = self.arrived.iter().filter(|(at, _)| self.state.now().since(*at) <= within);
        Traffic { arrived: lately.map(|(_, like)| like.clone()).collect(), within }
    }

    /// The waits that follow the plan, with those of the callers who still wait at the end.
    fn future(mut self, seed: u64) -> Forecast {
        (self.random, self.waits) = (mix(self.random ^ seed), Forecast::default());
        self.apply(self.state.now(), &self.plan()).expect("the plan is taken");
        self.live_for(Millis(HORIZON_MS));
        let waiting: Vec<_> =
            self.state.contacts().iter().filter(|row| row.is_waiting()).cloned().collect();
        waiting.iter().for_each(|row| self.count(row));
        self.waits
    }
}

fn add(sum: &mut Forecast, other: &Forecast) {
    for (id, site) in &other.sites {
        let own = sum.sites.entry(*id).or_default();
        own.contacts += site.contacts;
        own.waited += site.waited;
    }
}

const CASES: [Case; 3] = [
    // Equal weights swamp the small sites, and the plan shares the callers by staff.
    Case {
        staff: [90, 45, 15],
        calls_per_minute: [34.0, 17.0],
        widen_after_s: 60,
        weights: &[("fra", 50), ("mil", 17)],
        helpers: 0,
    },
    // The plan is a mistake: it takes callers from the largest site, and they seldom go elsewhere.
    Case {
        staff: [60, 30, 30],
        calls_per_minute: [26.0, 13.0],
        widen_after_s: 300,
        weights: &[("lon", 60)],
        helpers: 0,
    },
    // The second queue is short of agents, and gets help.
    Case {
        staff: [75, 30, 24],
        calls_per_minute: [26.0, 21.0],
        widen_after_s: 30,
        weights: &[("mil", 40)],
        helpers: 12,
    },
];

// Goal: the forecast of a plan is within a quarter of the waits that follow it: of all callers, and at each site that has
// waits of ten seconds or more.
#[test]
fn forecasts_come_true() {
    for case in CASES {
        let (mut said, mut followed) = (Forecast::default(), Forecast::default());
        for day in 0..DAYS {
            let mut world = World::new(case, day);
            world.live_for(Millis(3 * HORIZON_MS));
            add(
                &mut said,
                &world
                    .state
                    .forecast(&world.traffic(), Some(&world.plan()), 1)
                    .expect("the plan is taken"),
            );
            (0..FUTURES).for_each(|seed| add(&mut followed, &world.clone().future(seed)));
        }
        let sites = said.sites.values().copied().zip(followed.sites.values().copied());
        let waits_ms: Vec<_> = [(said.total(), followed.total())]
            .into_iter()
            .chain(sites)
            .map(|(said, real)| [said, real].map(|it| it.mean_wait().expect("callers").0))
            .collect();
        let is_near = |(at, [said, real]): (usize, &[u64; 2])| {
            at > 0 && *real < 10_000 || said.abs_diff(*real) * 4 <= *real
        };
        assert!(waits_ms.iter().enumerate().all(is_near), "{case:?}: {waits_ms:?}");
    }
}

// Goal: where small sites are swamped, the proposal gives them less; where nobody waits, there is none.
#[test]
fn a_proposal_helps() {
    let proposal = |calls_per_minute| {
        let mut world = World::new(Case { calls_per_minute, widen_after_s: 120, ..CASES[0] }, 7);
        world.live_for(Millis(2 * HORIZON_MS));
        world.state.propose_plan(TENANT, &world.traffic(), 1)
    };
    let weights = proposal([26.0, 13.0]).expect("a plan").weights;
    assert_eq!(weights, [(name("fra"), 50), (name("mil"), 16)].into());
    assert_eq!(proposal([0.5, 0.2]), None);
}
