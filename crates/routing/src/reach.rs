//! Checks whether callers eventually reach an agent: through their queue's steps, its additional queues, or
//! timed overflow.

use std::collections::{BTreeMap, BTreeSet};

use crate::{
    entity::{Agent, LogoutAfter, Number, Site},
    ids::QueueId,
    requirement::SharedRequirement,
    rules::{Target, Trigger},
    state::State,
};

/// Which agents count when asking whether a caller can reach one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Staff {
    /// Only agents who are logged in count.
    AtWork,
    /// All agents count, because they may log in.
    Everybody,
}

/// Looks at one state; once for all callers who ask the same.
pub(crate) struct Reach<'a> {
    state: &'a State,
    by_queue: BTreeMap<QueueId, Vec<&'a Agent>>,
    known: BTreeMap<(QueueId, SharedRequirement), bool>,
}

impl<'a> Reach<'a> {
    pub(crate) fn of(state: &'a State, staff: Staff) -> Self {
        let counts = |agent: &&Agent| {
            let site = state.sites.get(&agent.site);
            site.is_some_and(Site::may_get_contacts)
                && (staff == Staff::Everybody
                    || agent.is_at_work() && agent.logout_after == LogoutAfter::No)
        };
        let mut by_queue: BTreeMap<QueueId, Vec<&Agent>> = BTreeMap::new();
        for agent in state.agents.iter().filter(counts) {
            for queue in agent.queues.iter() {
                by_queue.entry(*queue).or_default().push(agent);
            }
        }
        Self { state, by_queue, known: BTreeMap::new() }
    }

    /// True when a caller of this queue, who asks for this besides, comes to somebody.
    pub(crate) fn is_anybody(&mut self, queue: QueueId, own: &SharedRequirement) -> bool {
        /// Behind so many queues somebody is assumed, because this is asked of every queue.
        const QUEUES_FOLLOWED_MAX: usize = 256;
        let asked = (queue, own.clone());
        if let Some(known) = self.known.get(&asked) {
            return *known;
        }
        let (mut seen, mut next) = (BTreeSet::new(), vec![queue]);
        let mut found = false;
        while !found && let Some(queue) = next.pop() {
            if seen.insert(queue) {
                found = self.is_served(queue, own) || seen.len() > QUEUES_FOLLOWED_MAX;
                next.extend(self.leads_to(queue));
            }
        }
        self.known.insert(asked, found);
        found
    }

    fn is_served(&self, queue: QueueId, own: &SharedRequirement) -> bool {
        let Some(row) = self.state.queues.get(&queue) else { return false };
        let agents = self.by_queue.get(&queue).map(Vec::as_slice).unwrap_or_default();
        let levels = row.rules.reserve_after.len();
        let steps = u8::try_from(row.rules.steps.len()).unwrap_or(u8::MAX);
        (0..=steps).map(|step| row.requirement_at(step, own)).any(|asked| {
            agents.iter().any(|agent| {
                let reserve = agent.reserves.get(&queue).copied().unwrap_or(0);
                usize::from(reserve) <= levels && asked.is_met(&agent.abilities())
            })
        })
    }

    /// True when a caller who comes now, to a number of this queue, comes to somebody: also if it is closed.
    pub(crate) fn is_anybody_for_newcomers(
        &mut self,
        queue: QueueId,
        own: &SharedRequirement,
    ) -> bool {
        let (mut seen, mut at) = (BTreeSet::new(), queue);
        while let Some(row) = self.state.queues.get(&at) {
            if self.state.is_open(row) {
                return self.is_anybody(at, own);
            }
            let closed = row.rules.overflow.iter().find(|rule| rule.when == Trigger::Closed);
            match closed.map(|rule| &rule.to) {
                Some(Target::Queue(next)) if seen.insert(at) => at = *next,
                _ => return false,
            }
        }
        false
    }

    /// Where those who wait in a queue come, without anybody's doing.
    fn leads_to(&self, queue: QueueId) -> Vec<QueueId> {
        let Some(row) = self.state.queues.get(&queue) else { return Vec::new() };
        let overflows = row.rules.overflow.iter().filter_map(|rule| match (&rule.when, &rule.to) {
            (Trigger::Waited(_) | Trigger::Unstaffed, Target::Queue(to)) => Some(*to),
            _ => None,
        });
        overflows.chain(row.rules.also.iter().map(|also| also.queue)).collect()
    }
}

/// What contacts of each queue ask for when they come, by the numbers that lead there.
#[derive(Debug, Clone, Default)]
pub struct Newcomers {
    asked: BTreeMap<QueueId, BTreeSet<SharedRequirement>>,
}

impl Newcomers {
    /// Those of all numbers.
    #[must_use]
    pub fn of(state: &State) -> Self {
        let mut newcomers = Self::default();
        state.numbers.iter().for_each(|number| newcomers.come_by(state, number));
        newcomers
    }

    /// Notes who comes by a number.
    pub fn come_by(&mut self, state: &State, number: &Number) {
        if let Some(queue) = state.queues.get(&number.queue) {
            let asked = queue.requirement_at(0, &number.requirement);
            self.asked.entry(queue.id).or_default().insert(asked);
        }
    }

    /// What those who come to a queue ask for. Who meets one of these may get some of them.
    pub fn asked_of<'a>(
        &'a self,
        state: &'a State,
        queue: QueueId,
    ) -> impl Iterator<Item = &'a SharedRequirement> {
        let (by_numbers, own) = match self.asked.get(&queue) {
            Some(asked) => (Some(asked), None),
            // No number leads there: who comes from another queue asks for what this one does.
            None => (None, state.queues.get(&queue).map(|queue| &queue.requirement)),
        };
        by_numbers.into_iter().flatten().chain(own)
    }

    /// True when some of those who come to a queue may go to this agent, who serves it.
    #[must_use]
    pub fn may_come_to(&self, state: &State, agent: &Agent, queue: QueueId) -> bool {
        let abilities = agent.abilities();
        self.asked_of(state, queue).any(|asked| asked.is_met(&abilities))
    }
}
