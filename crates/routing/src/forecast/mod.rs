//! Forecasts waits by running the real state machine on a copy, with callers like the recent ones.
//!
//! Callers arrive at random at the recent rate. Talk and patience are exponential, with each queue's means of the last
//! hour. The random numbers follow from a seed, so two forecasts with one seed meet the same callers, and differ only by
//! the change that one of them tries. [`days`] plays whole days in the same way.

pub mod days;
mod proposal;
mod run;
mod stage;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

pub use self::stage::{Habits, USUAL_RING};
use crate::{
    command::{Command, Rejection},
    entity::{Channel, Contact},
    ids::{QueueId, SiteId, TenantId},
    name::Name,
    requirement::SharedRequirement,
    state::State,
    time::Millis,
};

/// How far a forecast looks ahead, and how far back it looks for arrivals.
pub const HORIZON_MS: u64 = 900_000;
/// Contacts that all runs of one forecast play. A center with more in one run gets a shorter horizon.
const CONTACTS_PLAYED: u64 = 30_000;
/// Runs whose results are added up. Small centers need many, because chance matters more there.
const RUNS_MAX: u64 = 40;

/// What routing needs to know of a contact that has come.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Arrived {
    pub tenant: TenantId,
    /// The first queue that it entered.
    pub queue: QueueId,
    pub called: Name,
    pub requirement: SharedRequirement,
    pub priority: u8,
    pub ingress: SiteId,
    pub channel: Channel,
}

impl From<&Contact> for Arrived {
    fn from(contact: &Contact) -> Self {
        Self {
            tenant: contact.tenant,
            queue: contact.visited.first().copied().unwrap_or(contact.queue),
            called: contact.called.clone(),
            requirement: contact.own_requirement.clone(),
            priority: contact.priority,
            ingress: contact.ingress,
            channel: contact.channel,
        }
    }
}

/// The contacts that have come in a stretch of time.
#[derive(Debug, Clone, Default)]
pub struct Traffic {
    pub arrived: Vec<Arrived>,
    pub within: Millis,
}

/// What becomes of the contacts of one site, added up over all runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Prospect {
    /// Contacts that prefer the site when their wait ends, or when the forecast does.
    pub contacts: u64,
    pub waited: Millis,
    pub abandoned: u64,
    /// Contacts that the site's agents answer, whichever site they preferred.
    pub answered: u64,
}

impl Prospect {
    #[must_use]
    pub fn mean_wait(&self) -> Option<Millis> {
        self.waited.0.checked_div(self.contacts).map(Millis)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Forecast {
    pub horizon: Millis,
    pub runs: u64,
    pub sites: BTreeMap<SiteId, Prospect>,
}

impl Forecast {
    /// All sites together.
    #[must_use]
    pub fn total(&self) -> Prospect {
        self.sites.values().fold(Prospect::default(), |sum, site| Prospect {
            contacts: sum.contacts + site.contacts,
            waited: Millis(sum.waited.0 + site.waited.0),
            abandoned: sum.abandoned + site.abandoned,
            answered: sum.answered + site.answered,
        })
    }
}

impl State {
    /// What will happen from now on, with a change or without.
    ///
    /// # Errors
    /// The rejection that the change would get.
    pub fn forecast(
        &self,
        traffic: &Traffic,
        change: Option<&Command>,
        seed: u64,
    ) -> Result<Forecast, Rejection> {
        let expected = traffic.arrived.len() as u64 * HORIZON_MS / traffic.within.0.max(1);
        let horizon = Millis(HORIZON_MS * CONTACTS_PLAYED / expected.max(CONTACTS_PLAYED));
        // Each run copies the state, which costs about as much as playing a contact for each row.
        let of_a_run = expected + (self.contacts.len() + self.agents.len()) as u64;
        let runs = (CONTACTS_PLAYED / of_a_run.max(1)).clamp(1, RUNS_MAX);
        let mut forecast = Forecast { horizon, runs, sites: BTreeMap::new() };
        for run in 0..runs {
            run::play(self, traffic, change, seed.wrapping_add(run), &mut forecast)?;
        }
        Ok(forecast)
    }
}
