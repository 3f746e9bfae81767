//! What waiting callers are told during a day, against when they were served.
//!
//! A caller is told the queue's [`Outlook`] ten seconds after arrival and then every half minute. An announced wait
//! runs from that moment until an agent answers. Who hangs up after the announced time counts as served too late.
//! Who hangs up before it is left out, because nobody knows whether it would have held.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use tandem_routing::{
    command::{AgentSpec, Command, NumberSpec},
    entity::Contact,
    ids::TenantId,
    outlook::Outlook,
    requirement::NamedRequirement,
    state::State,
    time::Millis,
};

use super::{
    Center, Day, DayError, Habits,
    arrangement::Arrangement,
    engine::{Engine, name},
    figures::Fate,
};

/// When a caller is told first, counted from their arrival.
pub const FIRST_AFTER: Millis = Millis(10_000);
/// And how often from then on.
pub const EVERY: Millis = Millis(30_000);
/// A caller who is served after so long has a real wait. Longer ones are mostly at a site that drains.
const REAL_WAIT: Range<Millis> = Millis(120_000)..Millis(600_000);

/// A kind of center.
#[derive(Debug, Clone, Copy)]
pub struct Kind {
    /// In a few words.
    pub name: &'static str,
    /// In each of the five cities.
    seats: u32,
    hired_per_mille: u32,
    patience: Option<Millis>,
    queues: Queues,
}

/// Which queues a center has, and who serves them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Queues {
    OfEachCity,
    /// One in each city, and every second agent serves the next city's as well.
    Shared,
    One,
    /// One, in which the callers of the first city have a higher priority.
    OneWithPriority,
}

const TEN_MINUTES: Option<Millis> = Some(Millis(600_000));

impl Kind {
    /// Five queues of ten seats with too few agents.
    pub const SMALL: Self = Self {
        name: "small, overloaded",
        seats: 10,
        hired_per_mille: 600,
        patience: TEN_MINUTES,
        queues: Queues::OfEachCity,
    };
    /// The same as planned.
    pub const SMALL_STAFFED: Self =
        Self { name: "small, well staffed", hired_per_mille: 1_000, ..Self::SMALL };
    /// One queue of 150 seats with too few agents.
    pub const LARGE: Self = Self {
        name: "large, overloaded",
        seats: 30,
        hired_per_mille: 700,
        queues: Queues::One,
        ..Self::SMALL
    };
    /// The same as planned: callers wait when a surprise comes.
    pub const LARGE_STAFFED: Self =
        Self { name: "large, well staffed", hired_per_mille: 1_000, ..Self::LARGE };
    /// Callers hang up after two minutes on average.
    pub const IMPATIENT: Self =
        Self { name: "impatient callers", patience: Habits::USUAL.patience, ..Self::LARGE };
    /// Nobody hangs up.
    pub const PATIENT: Self = Self {
        name: "nobody hangs up",
        seats: 20,
        hired_per_mille: 850,
        patience: None,
        ..Self::LARGE
    };
    /// Queues share agents.
    pub const SHARED: Self =
        Self { name: "shared agents", seats: 20, queues: Queues::Shared, ..Self::SMALL };
    /// Some callers go first.
    pub const PRIORITY: Self =
        Self { name: "priorities", seats: 20, queues: Queues::OneWithPriority, ..Self::SMALL };
    /// Those that are studied.
    pub const ALL: [Self; 8] = [
        Self::SMALL_STAFFED,
        Self::SMALL,
        Self::LARGE_STAFFED,
        Self::LARGE,
        Self::IMPATIENT,
        Self::PATIENT,
        Self::SHARED,
        Self::PRIORITY,
    ];

    /// Lives the day of a seed, with surprises.
    ///
    /// # Errors
    /// [`DayError`]: a fault in the simulation or in the queue.
    pub fn live(&self, seed: u64) -> Result<Vec<Announcement>, DayError> {
        self.watch(seed, |_, _, _| ())
    }

    /// The same, and shows the state at each announcement.
    pub(super) fn watch(
        &self,
        seed: u64,
        mut look: impl FnMut(&State, &Contact, Outlook),
    ) -> Result<Vec<Announcement>, DayError> {
        let habits = Habits { patience: self.patience, ..Habits::USUAL };
        let hired_per_mille = self.hired_per_mille;
        let center = Center { habits, hired_per_mille, ..Center::of_seats(self.seats) };
        let day = Day::new(&center.surprised(), seed);
        let arrangement = match self.queues {
            Queues::OfEachCity | Queues::Shared => Arrangement::SEPARATE,
            Queues::One | Queues::OneWithPriority => Arrangement::ONE,
        };
        let (mut told, mut places) = (Vec::new(), BTreeMap::new());
        let mut tell = |state: &State, contact: &Contact, call: usize| {
            let outlook = state.outlook(contact, places.get(&call).copied());
            places.extend(outlook.place.map(|place| (call, place)));
            look(state, contact, outlook);
            told.push((call, contact.waited(state.now()), outlook));
        };
        let mut engine = Engine::open(&day, &arrangement)?;
        for command in self.changes(&day, &arrangement)? {
            engine.entry(&command)?;
        }
        engine.tell = Some(&mut tell);
        let outcomes = engine.live()?;
        let mut heard = BTreeSet::new();
        let judged = told.into_iter().filter_map(|(call, waited, outlook)| {
            let outcome = outcomes.get(call)?;
            let (minutes, fate) = (outlook.wait_minutes, outcome.fate);
            let is_first = minutes.is_some() && heard.insert(call);
            let rest = Millis(outcome.wait.0.saturating_sub(waited.0));
            Some(Announcement { minutes, is_first, rest, fate })
        });
        Ok(judged.collect())
    }

    /// What it has that the arrangement has not.
    fn changes(&self, day: &Day, arrangement: &Arrangement) -> Result<Vec<Command>, DayError> {
        let (tenant, cities) = (TenantId::DEFAULT, &day.center.cities);
        let mut commands = Vec::new();
        if let (Queues::OneWithPriority, Some(city)) = (self.queues, cities.first()) {
            let (number, queue) = (name(city.site)?, name(arrangement.line(city))?);
            let requirement = NamedRequirement::anybody();
            let number = NumberSpec { number, queue, requirement, priority: 1 };
            commands.push(Command::PutNumber { tenant, number });
        }
        let shifts = day.shifts.iter().enumerate().step_by(2);
        for (index, shift) in shifts.filter(|_| self.queues == Queues::Shared) {
            let mut from_own = cities.iter().cycle().skip(shift.city.0);
            let Some((own, next)) = from_own.next().zip(from_own.next()) else { continue };
            let agent = AgentSpec {
                name: name(&format!("agent-{index}"))?,
                site: name(own.site)?,
                skills: BTreeMap::new(),
                queues: [name(arrangement.line(own))?, name(arrangement.line(next))?].into(),
            };
            commands.push(Command::PutAgent { tenant, agent });
        }
        Ok(commands)
    }
}

/// One moment at which a waiting caller was due to be told, and what came of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Announcement {
    /// The wait that was announced, if one was.
    pub minutes: Option<u32>,
    /// It is the first wait that this caller heard.
    pub is_first: bool,
    /// For how long they waited from then on.
    pub rest: Millis,
    /// How that ended.
    pub fate: Fate,
}

impl Announcement {
    /// The real wait as a share of the announced one. `None` when none was announced, or the caller hung up before
    /// it had passed.
    #[must_use]
    pub fn real_share(&self) -> Option<f64> {
        let announced_ms = u64::from(self.minutes?) * 60_000;
        let is_known = matches!(self.fate, Fate::Answered(_)) || self.rest.0 > announced_ms;
        is_known.then(|| self.rest.0 as f64 / announced_ms as f64)
    }
}

/// How well announcements held.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Score {
    /// Announced waits that can be judged.
    pub judged: usize,
    /// The share of them that was served by the announced time.
    pub in_time: f64,
    /// The share of those that was served after more than half of it.
    pub after_half: f64,
    /// The share of all announcements that had a wait.
    pub told: f64,
    /// The same for callers who were served two to ten minutes later, if there were any.
    pub told_of_real: Option<f64>,
}

impl Score {
    /// Of these announcements.
    pub fn of<'a>(all: impl Iterator<Item = &'a Announcement> + Clone) -> Self {
        let share = |part: usize, whole: usize| part as f64 / whole.max(1) as f64;
        let shares = all.clone().filter_map(Announcement::real_share);
        let in_time = shares.clone().filter(|share| *share <= 1.0);
        let told = |it: &&Announcement| it.minutes.is_some();
        let served = all.clone().filter(|it| matches!(it.fate, Fate::Answered(_)));
        let real = served.filter(|it| REAL_WAIT.contains(&it.rest));
        let (judged, held) = (shares.count(), in_time.clone().count());
        Self {
            judged,
            in_time: share(held, judged),
            after_half: share(in_time.filter(|share| *share > 0.5).count(), held),
            told: share(all.clone().filter(told).count(), all.count()),
            told_of_real: real
                .clone()
                .next()
                .map(|_| share(real.clone().filter(told).count(), real.count())),
        }
    }
}

#[cfg(test)]
#[path = "announced_tests.rs"]
mod tests;
