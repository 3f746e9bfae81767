//! Overflow: a rule moves a contact to another queue, where it keeps its arrival time, or turns it away.

use super::contacts::widen_at;
use crate::{
    command::{Event, Rejection},
    entity::{Contact, ContactState, EndReason, Queue},
    ids::{ContactId, QueueId},
    limits::{OFFER_BACKSTOP_MS, VISITED_MAX},
    name::Name,
    rules::{Target, Trigger},
    state::State,
    time::Millis,
};

impl State {
    /// The queue that a new contact enters, after the overflow rules of its number's queue. Updates the
    /// contact to match.
    pub(super) fn queue_for(
        &mut self,
        contact: &mut Contact,
        called: &Name,
    ) -> Result<Queue, Rejection> {
        let now = self.counters.now;
        let first = self.queues.get(&contact.queue);
        let mut queue = first.ok_or_else(|| Rejection::NumberMustExist(called.clone()))?.clone();
        loop {
            contact.follow(&queue, now);
            contact.also.clear();
            self.follow_also(contact, &queue);
            let gone = queue.retiring.as_ref().map(|retirement| &retirement.to);
            let next = gone.or_else(|| {
                queue.rules.overflow.iter().find_map(|rule| {
                    let applies = self.applies_on_arrival(rule.when, contact, &queue);
                    (applies && self.may_go(contact, &rule.to)).then_some(&rule.to)
                })
            });
            match next {
                Some(Target::Queue(to)) => {
                    contact.visited.push(queue.id);
                    contact.queue = *to;
                    // May go there: it is there.
                    let Some(row) = self.queues.get(to) else { break };
                    queue = row.clone();
                }
                Some(Target::Away) => {
                    return Err(Rejection::QueueMustTakeCallers(queue.name.clone()));
                }
                None => break,
            }
        }
        if !self.is_open(&queue) {
            return Err(Rejection::QueueMustBeOpen(queue.name.clone()));
        }
        let waiting = self.queue_len(queue.id);
        if waiting >= queue.length_max {
            return Err(Rejection::QueueMustHaveRoom(queue.name.clone(), waiting));
        }
        Ok(queue)
    }

    fn applies_on_arrival(&mut self, when: Trigger, contact: &Contact, queue: &Queue) -> bool {
        match when {
            Trigger::Length(length) => self.queue_len(queue.id) >= length,
            Trigger::ExpectedWait(most) => {
                self.index.prepare_class(contact);
                // The queue's agents may not meet this contact's requirement.
                let can_wait = self.index.is_anybody_there_for(contact);
                let expected = self.expected_wait(queue);
                (!can_wait || expected.is_none_or(|expected| expected > most))
                    && !self.is_somebody_ready_for(contact)
            }
            Trigger::Unstaffed => {
                self.index.prepare_class(contact);
                !self.index.is_anybody_there_for(contact)
            }
            Trigger::Closed => !self.is_open(queue),
            Trigger::Waited(_) => false,
        }
    }

    /// Whether a contact can overflow to a target: not if it has been there, or if that queue is full, closed
    /// or gone.
    pub(super) fn may_go(&self, contact: &Contact, to: &Target<QueueId>) -> bool {
        self.passage(contact, to) == Passage::Free
    }

    fn passage(&self, contact: &Contact, to: &Target<QueueId>) -> Passage {
        let Target::Queue(to) = to else {
            // A callback occupies no line, so it is never turned away.
            let stays = contact.callback.is_some() || self.waits_until_done(contact);
            return if stays { Passage::None } else { Passage::Free };
        };
        let knows = *to == contact.queue
            || contact.visited.contains(to)
            || contact.visited.len() >= VISITED_MAX;
        match self.queues.get(to).filter(|queue| !knows && queue.retiring.is_none()) {
            None => Passage::None,
            Some(queue) if !self.is_open(queue) => Passage::Blocked,
            Some(queue) if self.queue_len(queue.id) >= queue.length_max => Passage::Blocked,
            Some(_) => Passage::Free,
        }
    }

    /// Counts the queues that a contact has passed on its way in.
    pub(super) fn count_overflows(&mut self, id: ContactId, events: &mut Vec<Event>) {
        let Some(contact) = self.contacts.get(&id) else { return };
        let path: Vec<QueueId> = contact.visited.iter().copied().chain([contact.queue]).collect();
        for pair in path.windows(2) {
            if let [from, to] = pair {
                self.count_overflow(id, *from, *to, events);
            }
        }
    }

    pub(super) fn count_overflow(
        &mut self,
        contact: ContactId,
        from: QueueId,
        to: QueueId,
        events: &mut Vec<Event>,
    ) {
        self.count_for(contact, from, |row, _| row.overflowed_out += 1);
        self.count_for(contact, to, |row, _| row.overflowed_in += 1);
        events.push(Event::ContactOverflowed { contact, from, to });
    }

    /// Overflows a contact by the first rule that applies: it waited too long, its queue is unstaffed, closed
    /// or retiring. True when it left. A blocked contact is retried later.
    pub(super) fn overflow_if_due(&mut self, id: ContactId, events: &mut Vec<Event>) -> bool {
        let Some(contact) = self.contacts.get(&id).cloned() else { return false };
        let Some(queue) = self.queues.get(&contact.queue) else { return false };
        if !contact.is_waiting() {
            return false;
        }
        if let Some(retirement) = queue.retiring.clone() {
            return self.overflow(&contact, &retirement.to, events);
        }
        if self.has_closed_for_all(queue) {
            return self.leave_closed(id, events);
        }
        let waited = self.counters.now.since(contact.entered);
        // At most one hop per instant. Otherwise the order of the work would decide how far a contact goes.
        let goes_on = !contact.has_just_come_over(self.counters.now);
        let due = queue.rules.overflow.iter().filter(|rule| match rule.when {
            Trigger::Waited(after) => after <= waited,
            Trigger::Unstaffed => !self.index.is_anybody_there_for(&contact),
            Trigger::Length(_) | Trigger::ExpectedWait(_) | Trigger::Closed => false,
        });
        let mut blocked = false;
        for rule in due {
            match self.passage(&contact, &rule.to) {
                Passage::Free if rule.when == Trigger::Unstaffed && !goes_on => blocked = true,
                Passage::Free => {
                    let to = rule.to.clone();
                    return self.overflow(&contact, &to, events);
                }
                Passage::Blocked => blocked = true,
                Passage::None => {}
            }
        }
        blocked && self.overflow_later(id)
    }

    /// Overflows a contact that no agent at work can serve, if its queue has a rule for that.
    pub(super) fn overflow_unstaffed(&mut self, id: ContactId, events: &mut Vec<Event>) {
        if self.is_left_alone(id) {
            self.overflow_if_due(id, events);
        }
    }

    /// True when no agent at work can serve a contact, and its queue has a rule for that.
    fn is_left_alone(&self, id: ContactId) -> bool {
        let Some(contact) = self.contacts.get(&id) else { return false };
        let Some(queue) = self.queues.get(&contact.queue) else { return false };
        queue.rules.overflow.iter().any(|rule| rule.when == Trigger::Unstaffed)
            && !self.index.is_anybody_there_for(contact)
    }

    /// Call this when a contact has entered a queue. If the queue is unstaffed and has a rule for that,
    /// schedules a retry, because the contact could not move on at once.
    pub(super) fn watch_staff(&mut self, id: ContactId) {
        if self.is_left_alone(id) {
            self.overflow_later(id);
        }
    }

    /// The reason by which the figures count the end of a wait. A caller whom an overflow rule sends away has waited in vain,
    /// as one does whom the longest wait sends away. So both lower the service level, and so does a caller who presses an
    /// exit key after the queue's target. A caller who moves to another queue keeps their wait, and is judged there.
    #[must_use]
    pub fn counted_reason(&self, reason: EndReason, waited: Millis, target: Millis) -> EndReason {
        let has_waited_in_vain =
            reason == EndReason::Overflowed || (reason == EndReason::ExitKey && waited > target);
        if has_waited_in_vain && self.goes_by(crate::versions::SAFE_DEFAULTS_SINCE) {
            EndReason::WaitedTooLong
        } else {
            reason
        }
    }

    /// True when the contact left its queue. It stays while a phone rings for it, and is retried later.
    pub(super) fn overflow(
        &mut self,
        contact: &Contact,
        to: &Target<QueueId>,
        events: &mut Vec<Event>,
    ) -> bool {
        let (id, now) = (contact.id, self.counters.now);
        match contact.state {
            ContactState::Connected { .. } | ContactState::Calling { .. } => return false,
            ContactState::Offered { .. } => return self.overflow_later(id),
            ContactState::Queued
            | ContactState::Unconfirmed
            | ContactState::Resting { .. }
            | ContactState::Message => {}
        }
        let queue = match to {
            Target::Queue(to) => self.queues.get(to).cloned(),
            Target::Away => None,
        };
        let Some(queue) = queue else {
            // The contact is live, so this cannot be refused.
            if let Err(rejection) = self.end(id, EndReason::Overflowed, events) {
                debug_assert!(false, "{rejection}");
            }
            return true;
        };
        let mut moved = contact.clone();
        moved.visited.push(contact.queue);
        moved.queue = queue.id;
        moved.entered = now;
        moved.placed = None;
        moved.preferred = None;
        moved.also.clear();
        moved.via = None;
        moved.follow(&queue, now);
        if self.check_class(&moved).is_err() {
            return self.overflow_later(id);
        }
        moved.serving = self.assign_site(&moved, &queue);
        moved.widen_at = widen_at(&moved, &queue, now);
        self.follow_also(&mut moved, &queue);
        // It may have waited there as well.
        let others = self.queue_len(queue.id) - u32::from(contact.waits_in(queue.id));
        moved.came_as = others.saturating_add(1);
        self.replace_contact(id, |row| *row = moved);
        self.offer_if_wanted(id);
        self.watch_staff(id);
        self.count_overflow(id, contact.queue, queue.id, events);
        self.remove_when_empty(contact.queue);
        self.remove_when_left(contact);
        self.let_go(contact);
        self.match_contact(id, events);
        true
    }

    /// Schedules a retry of the overflow; the contact stays for now.
    pub(super) fn overflow_later(&mut self, id: ContactId) -> bool {
        let again = self.counters.now + Millis(OFFER_BACKSTOP_MS);
        self.update_contact(id, |row| {
            row.stage_at = Some(row.stage_at.map_or(again, |at| at.min(again)));
        });
        false
    }
}

/// Whether a contact may go to another queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Passage {
    Free,
    /// The contact cannot go there for now, because the queue is full or closed.
    Blocked,
    /// It has been there, or the queue is gone.
    None,
}
