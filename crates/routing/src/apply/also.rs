//! Waiting in several queues at once. A contact keeps its place in its own queue and gets a place in
//! additional queues, as its own queue's rules say ([`crate::rules::Also`]). The first free agent of any of
//! them takes it.
//!
//! An additional queue applies its requirement, timed rules and weight as if the contact had arrived there at
//! the same time. The queue that makes the offer decides the strategy, the ring time and what happens to an
//! agent who does not answer. An answer moves the contact into that queue, like an overflow, so wrap-up and
//! statistics belong to it. Overflow, the maximum wait and opening hours follow the contact's own queue.

use crate::{
    command::Event,
    entity::{Contact, Entry, Queue, WorkItem},
    ids::{ContactId, QueueId},
    limits::OFFER_BACKSTOP_MS,
    rules::AtClose,
    state::State,
    time::Millis,
};

impl State {
    /// Changes a waiting contact, and updates its places in additional queues.
    pub(super) fn change_waiting(
        &mut self,
        id: ContactId,
        queue: QueueId,
        change: impl FnOnce(&mut Contact, &Queue),
    ) {
        let Some(queue) = self.queues.get(&queue).cloned() else { return };
        let alone = self.contacts.get(&id).is_none_or(|row| row.also.is_empty());
        if alone && queue.rules.also.is_empty() {
            self.update_contact(id, |row| change(row, &queue));
            return;
        }
        let Some(before) = self.contacts.get(&id).cloned() else { return };
        let mut after = before.clone();
        change(&mut after, &queue);
        self.follow_also(&mut after, &queue);
        let joins = after.also.iter().any(|entry| !before.waits_in(entry.queue));
        self.update_contact(id, |row| *row = after);
        if joins {
            // Somebody there may be free.
            self.add_work(WorkItem::Rematch);
        }
        self.remove_when_left(&before);
    }

    /// Updates a contact after its additional queues, or their rules, changed.
    pub(super) fn follow_also_of(&mut self, id: ContactId) {
        let Some(queue) = self.contacts.get(&id).map(|row| row.queue) else { return };
        self.change_waiting(id, queue, |_, _| ());
    }

    /// Updates a contact's places in additional queues: keeps those that still apply, and adds those that are
    /// due and have room.
    pub(super) fn follow_also(&self, contact: &mut Contact, queue: &Queue) {
        if queue.rules.also.is_empty() && contact.also.is_empty() || !contact.is_waiting() {
            return;
        }
        let now = self.counters.now;
        let had = std::mem::take(&mut contact.also);
        let since = now.since(contact.entered);
        for rule in queue.rules.also.iter().filter(|rule| rule.after <= since) {
            let Some(other) = self.queues.get(&rule.queue) else { continue };
            let stays = had.iter().any(|entry| entry.queue == other.id);
            if !self.may_wait_in(contact, other, stays) {
                continue;
            }
            let (mut entry, mut next) = contact.entry_in(other, contact.waited(now));
            if !self.has_room_for_class(contact, &entry) {
                // An existing place stays unchanged until there is room.
                let Some(old) = had.iter().find(|entry| entry.queue == other.id) else { continue };
                entry = old.clone();
                next = Some(now + Millis(OFFER_BACKSTOP_MS));
            }
            contact.also.push(entry);
            contact.stage_at = contact.stage_at.into_iter().chain(next).min();
        }
    }

    fn may_wait_in(&self, contact: &Contact, queue: &Queue, stays: bool) -> bool {
        let closes =
            queue.rules.hours.as_ref().is_some_and(|hours| hours.at_close == AtClose::Leave);
        let open = self.is_open(queue) || stays && !closes;
        let room = stays || self.queue_len(queue.id) < queue.length_max;
        let new = queue.id != contact.queue && !contact.visited.contains(&queue.id);
        queue.retiring.is_none() && open && room && new && !contact.waits_in(queue.id)
    }

    fn has_room_for_class(&self, contact: &Contact, entry: &Entry) -> bool {
        let mut with_it = contact.clone();
        with_it.also = vec![entry.clone()];
        with_it.elsewhere().all(|seen| self.check_class(&seen).is_ok())
    }

    /// Moves a contact to the additional queue whose agent answered it.
    pub(super) fn answer_elsewhere(
        &mut self,
        id: ContactId,
        from: QueueId,
        to: QueueId,
        events: &mut Vec<Event>,
    ) {
        let Some(queue) = self.queues.get(&to).cloned() else { return };
        let now = self.counters.now;
        self.replace_contact(id, |row| {
            row.visited.push(from);
            row.queue = to;
            row.entered = now;
            row.placed = None;
            row.follow(&queue, now);
        });
        self.count_overflow(id, from, to, events);
        self.remove_when_empty(from);
    }

    /// Call this when a contact may have left additional queues. A retiring one may now be empty.
    pub(super) fn remove_when_left(&mut self, before: &Contact) {
        for entry in &before.also {
            self.remove_when_empty(entry.queue);
        }
    }
}
