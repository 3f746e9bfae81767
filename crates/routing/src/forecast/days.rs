//! Plays whole days on a copy of the configuration: agents come and go by their shifts, and callers by a forecast.

use std::{collections::BTreeMap, ops::Range, sync::Arc};

use super::{
    Arrived,
    stage::{Audience, Caller, Draw, Habits, Stage},
};
use crate::{
    command::{Command, Event, Readiness},
    entity::{
        Agent, Capacity, Channel, DeviceState, EndReason, LoginState, LogoutAfter, NotReadyReason,
        Queue, SiteState, WallAnchor, WorkState, mix,
    },
    ids::{AgentId, QueueId, SiteId, TenantId},
    limits::{INTERVAL_MS, LEVEL_MAX},
    name::Name,
    requirement::BoundRequirement,
    state::State,
    table::{Row, Table},
    time::{ClusterTime, Millis, UtcMillis},
};

const DAY_MS: u64 = 86_400_000;
/// The id of somebody who is no agent of the center.
pub const STAND_IN: AgentId = AgentId(0);

/// The contacts that are expected in one queue.
#[derive(Debug, Clone)]
pub struct Demand {
    pub queue: QueueId,
    /// Each caller is like one of these.
    pub likes: Vec<Arrived>,
    /// For each quarter of an hour, its contacts and how they behave. Their talk includes the wrap-up.
    pub quarters: Vec<(f64, Habits)>,
}

/// An agent, or a stand-in, with their shifts.
#[derive(Debug, Clone)]
pub struct Worker {
    pub agent: Agent,
    /// In milliseconds of UTC; sorted, and apart from each other.
    pub shifts: Vec<Range<u64>>,
    /// The chance that they miss a day.
    pub absence: f64,
}

/// What has become of the contacts that came into one queue in one quarter, added up over all runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Served {
    pub came: u32,
    pub in_time: u32,
    pub abandoned: u32,
}

impl std::iter::Sum for Served {
    fn sum<I: Iterator<Item = Self>>(parts: I) -> Self {
        parts.fold(Self::default(), |sum, part| Self {
            came: sum.came + part.came,
            in_time: sum.in_time + part.in_time,
            abandoned: sum.abandoned + part.abandoned,
        })
    }
}

/// The days that are played.
#[derive(Debug, Clone, Copy)]
pub struct Script<'a> {
    /// The beginning of the first quarter.
    pub begins: UtcMillis,
    pub demands: &'a [Demand],
    pub workers: &'a [Worker],
    /// Their agents are away. Their callers still come.
    pub lost: &'a [SiteId],
    pub runs: u32,
}

/// For each demand and quarter.
struct Results {
    served: Vec<Vec<Served>>,
    targets: Vec<Millis>,
}

/// A caller's number says which demand and which quarter they belong to.
fn caller(demand: usize, quarter: usize, serial: u64) -> Caller {
    Caller((demand as u64) << 44 | (quarter as u64) << 28 | serial)
}

impl Audience for &mut Results {
    fn notice(&mut self, state: &State, event: &Event, caller: Option<Caller>) {
        let Some(Caller(number)) = caller else { return };
        let (demand, quarter) = ((number >> 44) as usize, usize::from((number >> 28) as u16));
        let served = &mut self.served[demand][quarter];
        match event {
            Event::ContactConnected { contact, .. } => {
                let waited = state.contacts.get(contact).map(|row| row.waited(state.now()));
                served.in_time +=
                    u32::from(waited.is_some_and(|waited| waited <= self.targets[demand]));
            }
            Event::ContactEnded { reason: EndReason::Abandoned, .. } => served.abandoned += 1,
            _ => {}
        }
    }
}

impl State {
    /// Somebody who serves these queues, with the skills that they and their numbers ask for.
    #[must_use]
    pub fn stand_in(&self, queues: &[&Queue], site: SiteId) -> Agent {
        let is_served = |id: QueueId| queues.iter().any(|queue| queue.id == id);
        let numbers = self.numbers.iter().filter(|number| is_served(number.queue));
        let asked = queues.iter().map(|queue| &queue.requirement);
        let (mut skills, mut attributes) = (BTreeMap::new(), BTreeMap::new());
        let mut terms: Vec<&BoundRequirement> =
            asked.chain(numbers.map(|number| &number.requirement)).map(|term| &**term).collect();
        while let Some(term) = terms.pop() {
            match term {
                BoundRequirement::Skill { skill, .. } => _ = skills.insert(*skill, LEVEL_MAX),
                BoundRequirement::Attribute { key, value } => {
                    attributes.insert(key.clone(), value.clone());
                }
                BoundRequirement::All(more) | BoundRequirement::Any(more) => terms.extend(more),
                BoundRequirement::Not(_)
                | BoundRequirement::Site(_)
                | BoundRequirement::Agent(_) => {}
            }
        }
        let mut capacity = Capacity::default();
        Channel::ALL.into_iter().for_each(|channel| capacity.most.set(channel, 1));
        let tenant = queues.first().map_or(TenantId::DEFAULT, |queue| queue.tenant);
        Agent {
            skills: Arc::new(skills),
            attributes: Arc::new(attributes),
            queues: Arc::new(queues.iter().map(|queue| queue.id).collect()),
            capacity,
            ..off_duty(STAND_IN, tenant, Name::before_all(), site)
        }
    }

    /// What becomes of each demand's contacts in each quarter. `None` if `goes_on` has said no.
    #[must_use]
    pub fn play_days(
        &self,
        script: &Script<'_>,
        goes_on: &dyn Fn() -> bool,
    ) -> Option<Vec<Vec<Served>>> {
        let (copy, names) = self.emptied(script);
        let target = |demand: &Demand| Some(self.queues.get(&demand.queue)?.rules.answer_within);
        let of_each = |demand: &Demand| vec![Served::default(); demand.quarters.len()];
        let mut results = Results {
            served: script.demands.iter().map(of_each).collect(),
            targets: script
                .demands
                .iter()
                .map(|demand| target(demand).unwrap_or_default())
                .collect(),
        };
        let quarters = script.demands.iter().map(|demand| demand.quarters.len()).max().unwrap_or(0);
        let start_of = |quarter: usize| self.now() + Millis(quarter as u64 * INTERVAL_MS);
        for run in 0..script.runs {
            let mut stage = Stage::new(copy.clone(), run.into(), &mut results);
            let mut changes = shift_changes(script, quarters, run).into_iter().peekable();
            // One more quarter lets the last callers be answered.
            for quarter in 0..=quarters {
                if !goes_on() {
                    return None;
                }
                let end = start_of(quarter + 1);
                let arrivals = arrivals(&mut stage, script, quarter, start_of(quarter)..end);
                for (at, arrival) in
                    arrivals.into_iter().map(|(at, who)| (at, Some(who))).chain([(end, None)])
                {
                    while let Some((after, turn, worker)) =
                        changes.next_if(|(after, ..)| self.now() + *after <= at)
                    {
                        stage.play_until(self.now() + after);
                        let (tenant, agent) = names[worker].clone();
                        let command = match turn {
                            Turn::Comes => {
                                Command::LogIn { tenant, agent, as_state: Readiness::Ready }
                            }
                            Turn::Goes => Command::LogOut { tenant, agent },
                        };
                        stage
                            .command(self.now() + after, &command)
                            .expect("the copy has each worker");
                    }
                    match arrival {
                        Some((demand, caller)) => {
                            stage.arrive(at, caller, &script.demands[demand].likes)
                        }
                        None => stage.play_until(at),
                    }
                }
                // Lets time pass in a quarter in which nothing has happened.
                stage.command(end, &Command::ExpireDue).expect("deadlines are never refused");
            }
        }
        Some(results.served)
    }

    /// The configuration at the script's beginning with all agents off duty, and the name of each worker in it.
    fn emptied(&self, script: &Script<'_>) -> (Self, Vec<(TenantId, Name)>) {
        let mut copy = self.clone();
        copy.agents = Table::default();
        copy.contacts = Table::default();
        copy.offers = Table::default();
        copy.reservations = Table::default();
        copy.colleagues = Table::default();
        copy.guests = Table::default();
        copy.plans = Table::default();
        copy.work = Table::default();
        copy.queue_intervals = Table::default();
        copy.name_former_clocks(Vec::new());
        copy.name_open_quarter(None);
        copy.counters.wall = Some(WallAnchor { at: self.now(), utc: script.begins });
        self.agents.iter().for_each(|row| copy.agents.insert(like(row, row.id, row.name.clone())));
        let mut names = Vec::new();
        for Worker { agent, .. } in script.workers {
            let mut name = agent.name.clone();
            if agent.id == STAND_IN {
                copy.counters.agent += 1;
                name = format!("stand-in+{}", copy.counters.agent).parse().expect("a name");
                copy.agents.insert(like(agent, AgentId(copy.counters.agent), name.clone()));
            }
            names.push((agent.tenant, name));
        }
        // Calendars do not know the days before yesterday.
        let is_past = self.utc().is_some_and(|now| script.begins.0 + DAY_MS < now.0);
        for id in self.calendars.iter().map(Row::key) {
            copy.calendars.update(&id, |row| {
                row.until = if is_past { UtcMillis(0) } else { row.until };
                row.closes = row.closes_after(script.begins);
            });
        }
        for id in self.queues.iter().map(Row::key) {
            copy.queues.update(&id, |row| row.wrap_up = Millis(0));
        }
        for site in script.lost {
            copy.sites.update(site, |row| row.state = SiteState::Draining);
        }
        copy.commit();
        copy.rebuild();
        (copy, names)
    }
}

/// Counts a quarter's callers, and returns them in the order in which they come, each with their demand.
fn arrivals(
    stage: &mut Stage<&mut Results>,
    script: &Script<'_>,
    quarter: usize,
    time: Range<ClusterTime>,
) -> Vec<(ClusterTime, (usize, Caller))> {
    let mut all = Vec::new();
    for (place, demand) in script.demands.iter().enumerate() {
        let Some(&(contacts, habits)) = demand.quarters.get(quarter) else { continue };
        stage.habits.insert(demand.queue, habits);
        let mut at = time.start;
        for serial in (0..).take_while(|_| contacts > 0.0) {
            let caller = caller(place, quarter, serial);
            at = at + stage.exponential(caller, Draw::Gap, INTERVAL_MS as f64 / contacts);
            if at >= time.end || serial as f64 > 2.0 * contacts + 100.0 {
                break;
            }
            all.push((at, (place, caller)));
            stage.audience.served[place][quarter].came += 1;
        }
    }
    all.sort_by_key(|(at, _)| *at);
    all
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Turn {
    Comes,
    Goes,
}

/// When each worker comes and goes, counted from the beginning.
fn shift_changes(script: &Script<'_>, quarters: usize, run: u32) -> Vec<(Millis, Turn, usize)> {
    let (begins, ends) = (script.begins.0, script.begins.0 + quarters as u64 * INTERVAL_MS);
    // Absences are dealt out in turn, so that each day of each run has its share of them.
    let mut owed: BTreeMap<u64, f64> = BTreeMap::new();
    let mut changes = Vec::new();
    for (place, worker) in script.workers.iter().enumerate() {
        let mut present_on = None;
        for shift in worker.shifts.iter().filter(|shift| shift.start < ends && shift.end > begins) {
            let day = shift.start.saturating_sub(begins) / DAY_MS;
            if present_on.is_none_or(|(known, _)| known != day) {
                let first =
                    || (mix(u64::from(run) << 32 | day) >> 11) as f64 / (1_u64 << 53) as f64;
                let owed = owed.entry(day).or_insert_with(first);
                *owed += worker.absence;
                present_on = Some((day, *owed < 1.0));
                *owed %= 1.0;
            }
            if present_on == Some((day, false)) || script.lost.contains(&worker.agent.site) {
                continue;
            }
            changes.push((Millis(shift.start.saturating_sub(begins)), Turn::Comes, place));
            if shift.end < ends {
                changes.push((Millis(shift.end - begins), Turn::Goes, place));
            }
        }
    }
    changes.sort_unstable();
    changes
}

/// Somebody off duty who can do what this agent can.
fn like(agent: &Agent, id: AgentId, name: Name) -> Agent {
    Agent {
        skills: agent.skills.clone(),
        queues: agent.queues.clone(),
        tiers: agent.tiers.clone(),
        reserves: agent.reserves.clone(),
        attributes: agent.attributes.clone(),
        capacity: agent.capacity,
        ..off_duty(id, agent.tenant, name, agent.site)
    }
}

fn off_duty(id: AgentId, tenant: TenantId, name: Name, site: SiteId) -> Agent {
    Agent {
        id,
        tenant,
        name,
        site,
        skills: Arc::default(),
        queues: Arc::default(),
        login: LoginState::LoggedOut,
        work: WorkState::NotReady(NotReadyReason::Unspecified),
        device: DeviceState::Registered,
        idle_since: ClusterTime(0),
        work_since: ClusterTime(0),
        next_not_ready: None,
        logout_after: LogoutAfter::No,
        tally: <_>::default(),
        turn: <_>::default(),
        asked: BTreeMap::new(),
        tiers: Arc::default(),
        reserves: Arc::default(),
        attributes: Arc::default(),
        after: None,
        counted: <_>::default(),
        missed_until: None,
        capacity: Capacity::default(),
        hand: Vec::new(),
    }
}
