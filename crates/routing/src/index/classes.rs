//! Updates the index when queues change, and manages the classes of contacts with equal requirements.

use std::collections::BTreeSet;

use super::{
    Index,
    filter::Filter,
    indexed::IndexedContact,
    queue_lines::{Class, ClassId, Line},
};
use crate::{
    entity::{Agent, Contact, Queue, Usage},
    ids::{AgentId, TenantId},
    limits::IDLE_CLASSES_KEPT,
};

impl Index {
    pub(crate) fn add_queue<'a>(
        &mut self,
        queue: &Queue,
        agent: impl Fn(AgentId) -> Option<&'a Agent>,
    ) {
        if self.queue_by_name.insert((queue.tenant, queue.name.clone()), queue.id).is_none() {
            self.use_of(queue.tenant).queues += 1;
        }
        self.queues_by_tenant.insert((queue.tenant, queue.id));
        self.inflow.add_queue(queue);
        let queue_lines = self.lines_by_queue.or_default(queue.id.0);
        if queue_lines.strategy == queue.rules.strategy {
            return;
        }
        queue_lines.strategy = queue.rules.strategy;
        // The queue's agents now sort in a different order.
        let agents: BTreeSet<AgentId> = self.agents_of_queue(queue.id).collect();
        for agent in agents.into_iter().filter_map(agent) {
            let orders = self.orders_of(agent);
            for channel in agent.capacity.channels().iter() {
                self.agents_by_channel[channel as usize].with_seat(
                    agent.id,
                    |seat, _, boards, seats| {
                        boards.hide(agent.id, seat, seats);
                        seat.orders.clone_from(&orders);
                        if agent.takes().has(channel) {
                            boards.show(agent, seat);
                        }
                    },
                );
            }
        }
    }

    pub(crate) fn remove_queue(&mut self, queue: &Queue) {
        self.queue_by_name.remove(&(queue.tenant, queue.name.clone()));
        self.use_of(queue.tenant).queues -= 1;
        self.queues_by_tenant.remove(&(queue.tenant, queue.id));
        self.inflow.remove_queue(queue);
        self.latest_class = None;
        let Some(queue_lines) = self.lines_by_queue.remove(queue.id.0) else { return };
        for id in queue_lines.classes.into_values() {
            if let Some(class) = self.classes.get_mut(id.0 as usize).and_then(Option::take) {
                debug_assert!(class.uses == 0, "a queue with contacts was removed");
                self.idle_classes.remove(&(class.idle, id));
                self.free_classes.push(id);
            }
        }
    }

    /// True while a queue or a number names an agent.
    pub(crate) fn is_named(&self, agent: AgentId) -> bool {
        self.named.contains_key(&agent)
    }

    /// Counts references to these agents when a row that names them is added or removed.
    pub(crate) fn name_agents(&mut self, agents: impl IntoIterator<Item = AgentId>, change: i32) {
        for agent in agents {
            let count = self.named.entry(agent).or_default();
            *count = count.saturating_add_signed(change);
            if *count == 0 {
                self.named.remove(&agent);
            }
        }
    }

    pub(crate) fn use_of(&mut self, tenant: TenantId) -> &mut Usage {
        self.usage.entry(tenant).or_default()
    }

    /// Adds a user to the contact's class, and creates the class if needed.
    pub(super) fn use_class(&mut self, indexed: &IndexedContact) -> ClassId {
        let kind = || (indexed.lane, indexed.requirement.clone());
        if let Some(id) = self.class_id_of(indexed)
            && let Some(Some(class)) = self.classes.get_mut(id.0 as usize)
        {
            if class.uses == 0 {
                self.idle_classes.remove(&(class.idle, id));
                self.class_count += 1;
            }
            class.uses += 1;
            self.latest_class = Some((indexed.queue, kind(), id));
            if let Some(queue_lines) = self.lines_by_queue.get_mut(indexed.queue.0) {
                queue_lines.know(indexed.lane, &indexed.requirement, id);
            }
            return id;
        }
        let (queue, kind) = (indexed.queue, kind());
        let class = Class {
            queue,
            filter: Filter::new(queue, kind.0.reserve, &kind.1, &mut self.columns),
            kind: kind.clone(),
            waiting: Line::default(),
            confirming: Line::default(),
            uses: 1,
            idle: 0,
        };
        self.class_count += 1;
        let id = self.free_classes.pop().unwrap_or_else(|| {
            self.classes.push(None);
            ClassId(u32::try_from(self.classes.len() - 1).unwrap_or(u32::MAX))
        });
        if let Some(slot) = self.classes.get_mut(id.0 as usize) {
            *slot = Some(class);
        }
        self.lines_by_queue.or_default(queue.0).classes.insert(kind, id);
        id
    }

    /// Creates the class of a contact before it is admitted, so that rules can ask who may serve it.
    pub(crate) fn prepare_class(&mut self, contact: &Contact) {
        let indexed = IndexedContact::of(contact);
        for indexed in std::iter::once(&indexed).chain(&indexed.also) {
            self.use_class(indexed);
            self.release_class(indexed);
        }
    }

    pub(super) fn release_class(&mut self, indexed: &IndexedContact) {
        let Some(id) = self.class_id_of(indexed) else { return };
        let Some(Some(class)) = self.classes.get_mut(id.0 as usize) else { return };
        class.uses -= 1;
        if class.uses > 0 {
            return;
        }
        self.class_count -= 1;
        self.idle_count += 1;
        class.idle = self.idle_count;
        self.idle_classes.insert((class.idle, id));
        if self.idle_classes.len() > IDLE_CLASSES_KEPT {
            self.drop_oldest_class();
        }
    }

    fn drop_oldest_class(&mut self) {
        self.latest_class = None;
        let Some((_, id)) = self.idle_classes.pop_first() else { return };
        let Some(class) = self.classes.get_mut(id.0 as usize).and_then(Option::take) else {
            return;
        };
        if let Some(queue_lines) = self.lines_by_queue.get_mut(class.queue.0) {
            queue_lines.classes.remove(&class.kind);
            queue_lines.known.clear();
        }
        self.free_classes.push(id);
    }
}
