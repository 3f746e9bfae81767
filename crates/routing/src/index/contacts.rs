//! Updates lines and counts when a contact is added, changed or removed.

use super::{
    Index,
    indexed::IndexedContact,
    queue_lines::{ClassId, KeptFor, LineKind, Place},
};
use crate::ids::QueueId;

impl Index {
    pub(crate) fn add_contact(&mut self, indexed: &IndexedContact) {
        self.deadlines.extend(indexed.deadlines());
        self.add_contact_without_deadlines(indexed);
    }

    /// Adds a contact during bulk loading, where the caller adds all deadlines at once.
    pub(crate) fn add_contact_without_deadlines(&mut self, indexed: &IndexedContact) {
        self.use_of(indexed.tenant).contacts += 1;
        self.waited_for.extend(indexed.alone.map(|agent| (agent, indexed.id)));
        self.enter(indexed);
        for other in &indexed.also {
            self.enter(other);
            *self.joined.entry(other.queue).or_default() += 1;
        }
    }

    /// Adds a contact to one of its queues.
    fn enter(&mut self, indexed: &IndexedContact) {
        let id = self.use_class(indexed);
        self.count(indexed, 1);
        self.calls_aside.extend(indexed.aside());
        if let Some(place) = indexed.place {
            self.stand(indexed.queue, id, place);
        }
    }

    /// Reverses [`Index::enter`].
    fn exit(&mut self, indexed: &IndexedContact) {
        self.count(indexed, -1);
        if let Some(aside) = indexed.aside() {
            self.calls_aside.remove(&aside);
        }
        if let (Some(place), Some(id)) = (indexed.place, self.class_id_of(indexed)) {
            self.leave(indexed.queue, id, place);
        }
        self.release_class(indexed);
    }

    pub(crate) fn remove_contact(&mut self, indexed: &IndexedContact) {
        self.use_of(indexed.tenant).contacts -= 1;
        if let Some(agent) = indexed.alone {
            self.waited_for.remove(&(agent, indexed.id));
        }
        for deadline in indexed.deadlines() {
            self.deadlines.remove(&deadline);
        }
        for other in &indexed.also {
            self.exit(other);
            let joined = self.joined.entry(other.queue).or_default();
            *joined -= 1;
            if *joined == 0 {
                self.joined.remove(&other.queue);
            }
        }
        self.exit(indexed);
    }

    pub(crate) fn change_contact(&mut self, before: &IndexedContact, after: &IndexedContact) {
        if !before.is_like(after) {
            self.remove_contact(before);
            self.add_contact(after);
            return;
        }
        if before.waits != after.waits || before.serving != after.serving {
            self.count(before, -1);
            self.count(after, 1);
        }
        if before.aside() != after.aside() {
            if let Some(aside) = before.aside() {
                self.calls_aside.remove(&aside);
            }
            self.calls_aside.extend(after.aside());
        }
        if before.alone != after.alone {
            if let Some(agent) = before.alone {
                self.waited_for.remove(&(agent, before.id));
            }
            self.waited_for.extend(after.alone.map(|agent| (agent, after.id)));
        }
        for deadline in before.deadlines_not_in(after) {
            self.deadlines.remove(&deadline);
        }
        self.deadlines.extend(after.deadlines_not_in(before));
        if before.place != after.place
            && let Some(id) = self.class_id_of(after)
        {
            if let Some(was) = before.place {
                self.leave(after.queue, id, was);
            }
            if let Some(is) = after.place {
                self.stand(after.queue, id, is);
            }
        }
    }

    fn count(&mut self, indexed: &IndexedContact, change: i32) {
        if !indexed.waits {
            return;
        }
        if let Some(queue_lines) = self.lines_by_queue.get_mut(indexed.queue.0) {
            queue_lines.len = queue_lines.len.saturating_add_signed(change);
        }
        let key = (indexed.queue, indexed.serving);
        let count = self.waiting_at.entry(key).or_default();
        *count = count.saturating_add_signed(change);
        if *count == 0 {
            self.waiting_at.remove(&key);
        }
    }

    fn stand(&mut self, queue: QueueId, id: ClassId, place: Place) {
        self.confirming += usize::from(place.line_kind == LineKind::Confirming);
        if let KeptFor::Agent(agent) = place.kept_for {
            self.private.entry(agent).or_default().insert((place.line_kind, place.key, id));
            return;
        }
        if let (Some(queue_lines), Some(Some(class))) =
            (self.lines_by_queue.get_mut(queue.0), self.classes.get_mut(id.0 as usize))
        {
            queue_lines.insert(class, id, place);
        }
    }

    fn leave(&mut self, queue: QueueId, id: ClassId, place: Place) {
        self.confirming -= usize::from(place.line_kind == LineKind::Confirming);
        if let KeptFor::Agent(agent) = place.kept_for {
            if let Some(set) = self.private.get_mut(&agent) {
                set.remove(&(place.line_kind, place.key, id));
                if set.is_empty() {
                    self.private.remove(&agent);
                }
            }
            return;
        }
        if let (Some(queue_lines), Some(Some(class))) =
            (self.lines_by_queue.get_mut(queue.0), self.classes.get_mut(id.0 as usize))
        {
            queue_lines.remove(class, id, place);
        }
    }
}
