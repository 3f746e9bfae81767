//! Retiring a queue: its waiting contacts and numbers move to the destination, agents lose it, and then it is
//! removed.
//!
//! The work list does this in phases ([`Retiring`]), so that no entry does too much. From the start, nothing
//! new can refer to the queue ([`State::queue_to_use`]) and new callers go straight to the destination.

use std::sync::Arc;

use super::config::drop_queue;
use crate::{
    command::{Event, Rejection, Reply},
    entity::{Number, Progress, Queue, Retirement, Retiring, WorkItem},
    ids::{AgentId, ContactId, QueueId, TenantId},
    name::Name,
    rules::Target,
    settings::Kind,
    state::State,
};

impl State {
    /// The queue of this name, if new references to it are allowed.
    pub(super) fn queue_to_use(&self, tenant: TenantId, name: &Name) -> Result<&Queue, Rejection> {
        let queue = self.queue_named(tenant, name);
        let queue = queue.ok_or_else(|| Rejection::QueueMustExist(name.clone()))?;
        match queue.retiring {
            None => Ok(queue),
            Some(_) => Err(Rejection::QueueMustStay(name.clone())),
        }
    }

    /// Removes a queue that nobody waits in and nothing leads to.
    pub(super) fn remove_queue_named(
        &mut self,
        tenant: TenantId,
        name: &Name,
    ) -> Result<Reply, Rejection> {
        let queue = self.queue_to_use(tenant, name)?.id;
        self.check_nothing_names(tenant, Kind::Queue, name)?;
        let contacts = if self.has_contacts(queue) {
            self.contacts.iter().filter(|contact| contact.queue == queue).count()
        } else {
            0
        };
        if contacts > 0 {
            let contacts = u32::try_from(contacts).unwrap_or(u32::MAX);
            return Err(Rejection::QueueMustBeEmpty(name.clone(), contacts));
        }
        if let Some(number) = self.index.numbers.of_queue(queue).map(|(_, number)| number).min() {
            return Err(Rejection::QueueMustBeUnused(name.clone(), number.clone()));
        }
        // A queue that is itself retiring does not count as a reference.
        let other = self
            .index
            .inflow
            .sources_of(queue)
            .find_map(|id| self.queues.get(&id).filter(|row| row.retiring.is_none()));
        if let Some(other) = other {
            return Err(Rejection::QueueMustNotBeTarget(name.clone(), other.name.clone()));
        }
        self.begin_retiring(queue, Target::Away);
        Ok(Reply::Done)
    }

    /// Retires a queue with its contacts and references. Waiting contacts move to `to` and keep their arrival
    /// times. The queue's row stays until its last conversation ends.
    pub(super) fn retire_queue(
        &mut self,
        tenant: TenantId,
        name: &Name,
        to: &Target<Name>,
    ) -> Result<Reply, Rejection> {
        let queue = self.queue_to_use(tenant, name)?.id;
        self.check_nothing_names(tenant, Kind::Queue, name)?;
        let to = match to {
            Target::Away => {
                self.check_no_messages(queue, name)?;
                Target::Away
            }
            Target::Queue(other) => {
                let other = self.queue_to_use(tenant, other)?;
                if other.id == queue {
                    return Err(Rejection::QueueMustNotLeadToItself(name.clone()));
                }
                Target::Queue(other.id)
            }
        };
        self.begin_retiring(queue, to);
        Ok(Reply::Done)
    }

    /// A caller who is hung up on can call again, but nobody would bring a voicemail, a task or an e-mail again.
    fn check_no_messages(&self, queue: QueueId, name: &Name) -> Result<(), Rejection> {
        if !self.has_contacts(queue) {
            return Ok(());
        }
        let own = self.contacts.iter().filter(|contact| contact.queue == queue);
        match own.filter(|contact| self.waits_until_done(contact)).count() {
            0 => Ok(()),
            count => {
                let count = u32::try_from(count).unwrap_or(u32::MAX);
                Err(Rejection::MessagesMustHaveQueue(name.clone(), count))
            }
        }
    }

    fn begin_retiring(&mut self, queue: QueueId, to: Target<QueueId>) {
        let progress = Progress::Clearing;
        if let Some(row) = self.queues.get(&queue) {
            self.index.name_agents(row.named_agents(), -1);
        }
        self.queues.update(&queue, |row| row.retiring = Some(Retirement { to, progress }));
        if let Some(row) = self.queues.get(&queue) {
            self.index.inflow.add_queue(row);
        }
        self.add_work(WorkItem::Retire { queue, phase: Retiring::Numbers(None) });
        self.add_work(WorkItem::Rematch);
    }

    /// Up to `budget` steps of a phase; how many were done, and what is left.
    pub(super) fn go_on_retiring(
        &mut self,
        id: QueueId,
        phase: Retiring,
        budget: usize,
        events: &mut Vec<Event>,
    ) -> (usize, Option<WorkItem>) {
        let retirement = self.queues.get(&id).and_then(|row| row.retiring.clone());
        let Some(Retirement { to, .. }) = retirement else { return (1, None) };
        // The row behind the last of this entry says where the next one goes on.
        let rows_max = if self.may_skip(id, &phase) { 0 } else { budget + 1 };
        let (done, next) = match phase {
            Retiring::Numbers(from) => {
                let from = from.map_or_else(
                    || self.numbers.iter().take(rows_max).cloned().collect::<Vec<Number>>(),
                    |from| self.numbers.iter_from(&from).take(rows_max).cloned().collect(),
                );
                let (these, more) = split(from, budget);
                for number in these.iter().filter(|number| number.queue == id) {
                    self.lead_elsewhere(number, &to);
                }
                let rest = more.map(|number| Retiring::Numbers(Some(number.number)));
                (these.len(), rest.unwrap_or(Retiring::Contacts(ContactId::default())))
            }
            Retiring::Contacts(from) => {
                let rows: Vec<(ContactId, QueueId, bool)> = self
                    .contacts
                    .iter_from(&from)
                    .take(rows_max)
                    .map(|row| (row.id, row.queue, row.waits_in(id)))
                    .collect();
                let (these, more) = split(rows, budget);
                for (contact, queue, _) in these.iter().filter(|(.., waits)| *waits) {
                    if *queue != id {
                        self.follow_also_of(*contact);
                    } else {
                        self.overflow_if_due(*contact, events);
                    }
                }
                let rest = more.map(|(contact, ..)| Retiring::Contacts(contact));
                (these.len(), rest.unwrap_or(Retiring::Rules(QueueId::default())))
            }
            Retiring::Rules(from) => {
                let rows: Vec<QueueId> =
                    self.queues.iter_from(&from).take(rows_max).map(|row| row.id).collect();
                let (these, more) = split(rows, budget);
                for queue in &these {
                    self.forget_target(*queue, id, &to);
                }
                let rest = more.map(Retiring::Rules);
                (these.len(), rest.unwrap_or(Retiring::Agents(AgentId::default())))
            }
            Retiring::Agents(from) => {
                let rows: Vec<AgentId> =
                    self.agents.iter_from(&from).take(rows_max).map(|row| row.id).collect();
                let (these, more) = split(rows, budget);
                for agent in &these {
                    self.forget_queue(*agent, id, events);
                }
                let Some(more) = more else {
                    let progress = Progress::Cleared;
                    self.queues.update(&id, |row| row.retiring = Some(Retirement { to, progress }));
                    self.remove_when_empty(id);
                    return (these.len().max(1), None);
                };
                (these.len(), Retiring::Agents(more))
            }
        };
        (done.max(1), Some(WorkItem::Retire { queue: id, phase: next }))
    }

    /// True when a phase would walk through a whole table, and find nothing of this queue.
    fn may_skip(&self, id: QueueId, phase: &Retiring) -> bool {
        let inflow = &self.index.inflow;
        let has_rows = match phase {
            Retiring::Numbers(_) => self.index.numbers.of_queue(id).next().is_some(),
            Retiring::Contacts(_) => self.has_contacts(id),
            Retiring::Rules(_) => inflow.sources_of(id).next().is_some() || inflow.is_heir(id),
            Retiring::Agents(_) => self.index.is_served(id),
        };
        !has_rows
    }

    /// True while some live contact belongs to a queue, or waits in it besides.
    fn has_contacts(&self, id: QueueId) -> bool {
        self.index.class_count_of(id) > 0
    }

    /// Points a number at the destination of the waiting contacts. Without a destination the number stops
    /// answering.
    fn lead_elsewhere(&mut self, number: &Number, to: &Target<QueueId>) {
        match to {
            Target::Queue(to) => self.put_number(Number { queue: *to, ..number.clone() }),
            Target::Away => {
                self.remove_number(&number.number);
            }
        }
    }

    /// Removes a queue's rules that lead to a retiring queue. A queue that is itself retiring into it
    /// inherits its destination.
    fn forget_target(&mut self, queue: QueueId, target: QueueId, instead: &Target<QueueId>) {
        let leads = |to: &Target<QueueId>| *to == Target::Queue(target);
        let Some(row) = self.queues.get(&queue) else { return };
        let goes_there = row.retiring.as_ref().is_some_and(|row| leads(&row.to));
        let goes_there = goes_there || row.rules.also.iter().any(|also| also.queue == target);
        if goes_there || row.rules.overflow.iter().any(|rule| leads(&rule.to)) {
            self.index.inflow.remove_queue(row);
            self.queues.update(&queue, |row| {
                let rules = Arc::make_mut(&mut row.rules);
                rules.overflow.retain(|rule| !leads(&rule.to));
                rules.also.retain(|also| also.queue != target);
                if let Some(row) = row.retiring.as_mut().filter(|row| leads(&row.to)) {
                    row.to = instead.clone();
                }
            });
            if let Some(row) = self.queues.get(&queue) {
                self.index.inflow.add_queue(row);
            }
        }
    }

    fn forget_queue(&mut self, agent: AgentId, queue: QueueId, events: &mut Vec<Event>) {
        if self.agents.get(&agent).is_some_and(|row| row.queues.contains(&queue)) {
            self.configure_agent(agent, |row| {
                Arc::make_mut(&mut row.queues).remove(&queue);
                row.asked.remove(&queue);
                drop_queue(&mut row.tiers, queue);
                drop_queue(&mut row.reserves, queue);
            });
            events.push(Event::AgentChanged(agent));
        }
    }

    /// Removes a retiring queue once it is empty.
    pub(crate) fn remove_when_empty(&mut self, id: QueueId) {
        let retirement = self.queues.get(&id).and_then(|row| row.retiring.as_ref());
        let cleared = retirement.is_some_and(|row| row.progress == Progress::Cleared);
        if cleared && !self.has_contacts(id) {
            self.remove_queue(id);
        }
    }
}

/// The first `budget` rows, and the next one.
fn split<T>(mut rows: Vec<T>, budget: usize) -> (Vec<T>, Option<T>) {
    let more = if rows.len() > budget { rows.pop() } else { None };
    (rows, more)
}
