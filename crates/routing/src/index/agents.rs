//! Updates seats and boards when an agent is added, changed or removed.

use std::collections::BTreeSet;

use super::{
    Deadline, Index, agent_deadlines,
    filter::{Attribute, MEMBER},
    indexed::IndexedAgent,
    planes::Column,
    site_seats::Order,
};
use crate::{
    entity::{Agent, Channel},
    ids::QueueId,
    strategy::Strategy,
};

impl Index {
    pub(crate) fn add_agent(&mut self, agent: &Agent) {
        let indexed = IndexedAgent::of(agent);
        self.change_load(None, Some(&indexed));
        self.agents_by_last_counted.insert((indexed.last_counted, agent.id));
        for queue in agent.queues.iter() {
            *self.served.entry(*queue).or_default() += 1;
        }
        self.agent_by_name.insert((agent.tenant, agent.name.clone()), agent.id);
        let queues = agent.queues.iter().map(|queue| {
            let reserve = agent.reserves.get(queue).copied().unwrap_or(0);
            (Attribute::Queue(*queue), MEMBER.saturating_sub(reserve).max(1))
        });
        let skills = agent.skills.iter().map(|(skill, level)| (Attribute::Skill(*skill), *level));
        let pairs = agent.attributes.iter();
        let pairs = pairs.map(|(key, value)| (Attribute::Pair(key.clone(), value.clone()), 1));
        let site = self.columns.of(Attribute::Site(agent.site));
        let levels: Box<[(Column, u8)]> = queues
            .chain(skills)
            .chain(pairs)
            .map(|(what, level)| (self.columns.of(what), level))
            .chain([(site, 1)])
            .collect();
        let orders = self.orders_of(agent);
        for channel in agent.capacity.channels().iter() {
            let channel_agents = &mut self.agents_by_channel[channel as usize];
            let site_seats = channel_agents.seats_by_site.or_default(agent.site.0);
            site_seats.column = Some(site);
            let seat = site_seats.seat(agent, levels.clone(), orders.clone());
            channel_agents.seats.insert(agent.id.0, seat);
            channel_agents.follow(agent, channel);
        }
        self.deadlines.extend(agent_deadlines(agent));
        self.waiting_for_phone.extend(agent.waits_for_phone().then_some(agent.id));
    }

    pub(crate) fn remove_agent(&mut self, agent: &Agent) {
        let indexed = IndexedAgent::of(agent);
        self.change_load(Some(&indexed), None);
        self.agents_by_last_counted.remove(&(indexed.last_counted, agent.id));
        for queue in agent.queues.iter() {
            if let Some(agents @ 2..) = self.served.remove(queue) {
                self.served.insert(*queue, agents - 1);
            }
        }
        self.agent_by_name.remove(&(agent.tenant, agent.name.clone()));
        self.waiting_for_phone.remove(&agent.id);
        for channel in agent.capacity.channels().iter() {
            self.agents_by_channel[channel as usize].remove(agent.id);
        }
        for deadline in agent_deadlines(agent) {
            self.deadlines.remove(&deadline);
        }
    }

    /// Updates the index after an agent's state changed. Their skills and queues must be the same as before.
    pub(crate) fn change_agent(&mut self, before: &IndexedAgent, agent: &Agent) {
        let after = IndexedAgent::of(agent);
        self.change_load(Some(before), Some(&after));
        if before.last_counted != after.last_counted {
            self.agents_by_last_counted.remove(&(before.last_counted, agent.id));
            self.agents_by_last_counted.insert((after.last_counted, agent.id));
        }
        if after.waits_for_phone {
            self.waiting_for_phone.insert(agent.id);
        } else if before.waits_for_phone {
            self.waiting_for_phone.remove(&agent.id);
        }
        let is_there =
            |indexed: &IndexedAgent| (indexed.logged_in, indexed.reached, indexed.takes_no_more);
        if !before.takes.is_empty()
            || !after.takes.is_empty()
            || is_there(before) != is_there(&after)
        {
            self.agents_by_channel[Channel::Voice as usize].follow(agent, Channel::Voice);
            if !agent.capacity.is_calls_alone() {
                for channel in &Channel::ALL[1..] {
                    self.agents_by_channel[*channel as usize].follow(agent, *channel);
                }
            }
        }
        for (was, is, what) in [
            (before.ends_at, after.ends_at, Deadline::Work(agent.id)),
            (before.missed_until, after.missed_until, Deadline::Missed(agent.id)),
        ] {
            if was != is {
                was.map(|was| self.deadlines.remove(&(was, what.clone())));
                is.map(|is| self.deadlines.insert((is, what)));
            }
        }
    }

    /// The distinct orders that an agent's queues use.
    pub(super) fn orders_of(&self, agent: &Agent) -> Vec<Order> {
        let strategy = |queue: &QueueId| {
            self.lines_by_queue
                .get(queue.0)
                .map_or(Strategy::default(), |queue_lines| queue_lines.strategy)
        };
        let orders: BTreeSet<Order> =
            agent.queues.iter().map(|queue| Order::of(strategy(queue), *queue)).collect();
        orders.into_iter().collect()
    }
}
