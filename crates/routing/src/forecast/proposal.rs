//! Proposes a rebalance plan: it tries a few likely ones in forecasts, and keeps the best.

use std::collections::BTreeMap;

use super::Traffic;
use crate::{
    command::{Command, MembershipSpec, PlanSpec},
    entity::{Agent, ContactState, Queue, SiteChoice, SiteState},
    ids::{QueueId, SiteId, TenantId},
    limits::SITE_WEIGHT_MAX,
    name::Name,
    state::State,
    time::Millis,
};

/// A plan must shorten the mean wait by this share, and by a second. Less may be chance.
const GAIN_PERCENT_MIN: u64 = 10;
/// Agents whom a proposal asks to help.
const HELPERS_MAX: usize = 100;

impl State {
    /// A plan that would shorten the waits; `None` when none of those that are tried does.
    #[must_use]
    pub fn propose_plan(&self, tenant: TenantId, traffic: &Traffic, seed: u64) -> Option<PlanSpec> {
        let wait = |change: Option<&Command>| {
            self.forecast(traffic, change, seed).ok()?.total().mean_wait()
        };
        let (weights, helpers) = (self.weights_by_staff(), self.helpers(tenant));
        let both = (!weights.is_empty() && !helpers.is_empty())
            .then(|| (weights.clone(), helpers.clone()));
        let candidates =
            [(weights, BTreeMap::new()), (BTreeMap::new(), helpers)].into_iter().chain(both);
        let (mut best, mut to_beat) = (None, wait(None)?.0);
        for (weights, agents) in candidates {
            let plan = PlanSpec { weights, agents, steps: 1, every: Millis(10_000) };
            let command = Command::ApplyPlan { tenant, plan: Box::new(plan.clone()) };
            // One that changes nothing is refused, and has no forecast.
            if let Some(Millis(wait)) = wait(Some(&command))
                && wait + (to_beat * GAIN_PERCENT_MIN / 100).max(1_000) <= to_beat
            {
                (best, to_beat) = (Some(plan), wait);
            }
        }
        best
    }

    /// Weights in proportion to the agents at work in weighted queues. A weight of 0 was somebody's decision, and stays.
    fn weights_by_staff(&self) -> BTreeMap<Name, u16> {
        let is_weighted = |queue: &QueueId| {
            self.queues.get(queue).is_some_and(|row| row.site_choice == SiteChoice::Weighted)
        };
        let mut staff: BTreeMap<SiteId, u64> = BTreeMap::new();
        for agent in self.agents.iter().filter(|row| row.is_at_work() && !row.takes_no_more()) {
            *staff.entry(agent.site).or_default() +=
                u64::from(agent.queues.iter().any(is_weighted));
        }
        let sites =
            || self.sites.iter().filter(|row| row.state == SiteState::Open && row.weight > 0);
        let staff_at = |site: SiteId| staff.get(&site).copied().unwrap_or(0);
        let most = sites().map(|site| staff_at(site.id)).max().unwrap_or(0);
        let weights = sites().filter_map(|site| {
            let weight = (staff_at(site.id) * u64::from(SITE_WEIGHT_MAX)).checked_div(most)?;
            let weight = u16::try_from(weight.max(1)).ok()?;
            (weight != site.weight).then(|| (site.name.clone(), weight))
        });
        weights.collect()
    }

    /// Free agents who have the skills for a queue in which contacts wait, but do not serve it: one for each contact.
    fn helpers(&self, tenant: TenantId) -> BTreeMap<Name, MembershipSpec> {
        let mut waiting: BTreeMap<QueueId, usize> = BTreeMap::new();
        for contact in self.contacts.iter().filter(|row| row.state == ContactState::Queued) {
            *waiting.entry(contact.queue).or_default() += usize::from(contact.tenant == tenant);
        }
        let mut waiting: Vec<_> = waiting.into_iter().filter(|(_, count)| *count > 0).collect();
        waiting.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
        let is_free = |row: &&Agent| row.tenant == tenant && self.is_available(row);
        let mut free: Vec<&Agent> = self.agents.iter().filter(is_free).collect();
        let mut helpers = BTreeMap::new();
        for (queue, count) in waiting {
            let Some(Queue { name, requirement, retiring: None, .. }) = self.queues.get(&queue)
            else {
                continue;
            };
            let fits = |agent: &mut &Agent| {
                !agent.queues.contains(&queue) && requirement.is_met(&agent.abilities())
            };
            for agent in free.extract_if(.., fits).take(count.min(HELPERS_MAX - helpers.len())) {
                let join = MembershipSpec { join: [name.clone()].into(), ..<_>::default() };
                helpers.insert(agent.name.clone(), join);
            }
        }
        helpers
    }
}
