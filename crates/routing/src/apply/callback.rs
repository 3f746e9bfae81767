//! Callbacks: the promise, the attempts to reach the caller, and cancellation when the caller calls in again.
//!
//! A callback contact is offered like any other. When its agent answers, it becomes [`ContactState::Calling`]
//! and `crates/cluster` calls the caller. The result arrives through [`State::reached`] or
//! [`State::unreached`]. After a failed attempt the contact pauses but keeps its place.

use crate::{
    command::{Event, Rejection, Reply, check},
    entity::{Callback, Channel, Contact, ContactState, EndReason, Unreached, WorkItem, WorkState},
    ids::{AgentId, ContactId, OfferNumber, QueueId, TenantId},
    limits::OFFER_BACKSTOP_MS,
    name::{CallerNumber, Name},
    state::State,
    time::Millis,
    versions::SAFE_DEFAULTS_SINCE,
};

impl State {
    /// True when two contacts that have this caller are one person's.
    pub(super) fn links_contacts(&self, caller: &CallerNumber) -> bool {
        if self.goes_by(SAFE_DEFAULTS_SINCE) { !caller.is_shared() } else { !caller.is_withheld() }
    }

    pub(super) fn call_back(
        &mut self,
        id: ContactId,
        to: Option<&CallerNumber>,
        events: &mut Vec<Event>,
    ) -> Result<Reply, Rejection> {
        let contact = self.waiting(id)?;
        if contact.channel != Channel::Voice {
            return Err(Rejection::ContactMustBeACall(id));
        }
        if contact.callback.is_some() {
            return Err(Rejection::CallbackMustBeTheOnlyOne(id));
        }
        let (before, to) = (contact.clone(), to.unwrap_or(&contact.caller).clone());
        // A number that strangers share is refused as a withheld one is.
        let to = if self.links_contacts(&to) { to } else { CallerNumber::default() };
        check::callback_number(&to)?;
        if let Some(number) = self.numbers.get(&contact.called) {
            // A number on a refuse list gets no callback either.
            self.priority_of(number, &to)?;
        }
        let key = (contact.called.clone(), to.clone());
        if let Some(other) = self.index.callbacks.get(&key) {
            return Err(Rejection::CallbackMustBeTheOnlyOne(*other));
        }
        let now = self.counters.now;
        self.index.callbacks.insert(key, id);
        self.change_waiting(id, before.queue, |row, queue| {
            row.callback = Some(Box::new(Callback { to, asked: now, tries: 0 }));
            if row.state == ContactState::Unconfirmed {
                // A callback has no leg that could be unconfirmed.
                (row.state, row.hold_until) = (ContactState::Queued, None);
            }
            row.wait_until = row.patience(queue);
        });
        self.count_for(before.id, before.queue, |row, _| row.callbacks += 1);
        events.push(Event::CallbackPromised(id));
        self.match_contact(id, events);
        self.let_go(&before);
        Ok(Reply::Done)
    }

    /// The callback contact for this dialled number and this number to call back.
    #[must_use]
    pub fn callback_of(&self, called: &Name, caller: &CallerNumber) -> Option<&Contact> {
        if self.index.callbacks.is_empty() {
            return None;
        }
        let id = self.index.callbacks.get(&(called.clone(), caller.clone()))?;
        self.contacts.get(id)
    }

    /// The contacts of a tenant that wait to be called back, each with its number.
    pub fn callbacks_of(
        &self,
        tenant: TenantId,
    ) -> impl Iterator<Item = (&CallerNumber, &Contact)> {
        let all = self.index.callbacks.iter();
        all.filter_map(|((_, to), id)| Some((to, self.contacts.get(id)?)))
            .filter(move |(_, contact)| contact.tenant == tenant)
    }

    /// True for a caller who had waited past their queue's target when they asked to be called back.
    #[must_use]
    pub fn asked_late_for_callback(&self, contact: &Contact) -> bool {
        let (Some(callback), Some(queue)) = (&contact.callback, self.queues.get(&contact.queue))
        else {
            return false;
        };
        self.goes_by(SAFE_DEFAULTS_SINCE)
            && contact.waited(callback.asked) > queue.rules.answer_within
    }

    /// A caller with a pending callback has called again. They get their old place, and the agent who was
    /// about to call them.
    pub(super) fn caller_returns(
        &mut self,
        id: ContactId,
        caller: &CallerNumber,
        events: &mut Vec<Event>,
    ) -> Result<Reply, Rejection> {
        let contact = self.contacts.get(&id).ok_or(Rejection::ContactMustBeLive(id))?;
        let (state, queue_id) = (contact.state, contact.queue);
        let queue = self.queues.get(&queue_id);
        if let Some(queue) = queue.filter(|queue| !self.is_open(queue)) {
            return Err(Rejection::QueueMustBeOpen(queue.name.clone()));
        }
        events.push(Event::CallerReturned(id));
        self.update_contact(id, |row| row.caller = caller.clone());
        if matches!(state, ContactState::Calling { .. }) {
            self.connect_caller(id, events);
        } else {
            self.forget_callback(id);
            let now = self.counters.now;
            self.update_contact(id, |row| {
                // They waited off the line, so their maximum wait starts now.
                row.entered = now;
                if matches!(row.state, ContactState::Resting { .. }) {
                    row.state = ContactState::Queued;
                }
            });
            self.follow_in_time(id, Contact::follow);
            self.match_contact(id, events);
        }
        Ok(Reply::Enqueued { contact: id, queue_len: self.queue_len(queue_id) })
    }

    /// What a contact is once an agent has taken it through this queue.
    pub(super) fn once_taken(
        &self,
        contact: &Contact,
        agent: AgentId,
        offer: OfferNumber,
        queue: QueueId,
    ) -> ContactState {
        let now = self.counters.now;
        if contact.callback.is_none() {
            return ContactState::Connected { agent, offer, since: now };
        }
        let ring = self.queues.get(&queue).map_or(Millis(0), |queue| queue.rules.callback.ring);
        ContactState::Calling { agent, offer, until: now + ring + Millis(OFFER_BACKSTOP_MS) }
    }

    pub(super) fn is_calling(&self, id: ContactId) -> bool {
        let calls = |row: &Contact| matches!(row.state, ContactState::Calling { .. });
        self.contacts.get(&id).is_some_and(calls)
    }

    fn forget_callback(&mut self, id: ContactId) {
        if let Some(key) = self.contacts.get(&id).and_then(Contact::callback_key) {
            self.index.callbacks.remove(&key);
            self.update_contact(id, |row| row.callback = None);
        }
    }

    fn connect_caller(&mut self, id: ContactId, events: &mut Vec<Event>) {
        let Some(contact) = self.contacts.get(&id) else { return };
        let ContactState::Calling { agent, offer, .. } = contact.state else { return };
        let (queue, ingress, since) = (contact.queue, contact.ingress, self.counters.now);
        let is_placed = contact.is_placed();
        // Their wait counts only now, because it also counts if they are not reached, or call again.
        let has_waited_in_vain = self.asked_late_for_callback(contact);
        self.forget_callback(id);
        self.update_contact(id, |row| {
            row.state = ContactState::Connected { agent, offer, since };
            // They were not waiting on the line until now.
            row.entered = since;
        });
        self.remember(id, agent);
        if !is_placed {
            self.count_for(id, queue, |row, _| {
                row.called_back += 1;
                row.ended_waiting += u32::from(has_waited_in_vain);
            });
        }
        if let Some(site) = self.agents.get(&agent).map(|row| row.site)
            && !is_placed
        {
            self.count_at_site(site, |row| {
                row.answered += 1;
                row.from_elsewhere += u32::from(site != ingress);
            });
        }
        events.push(Event::ContactConnected { contact: id, agent, offer });
    }

    /// A callback's deadline is due: try again, or end an attempt whose result was never reported.
    pub(super) fn callback_due(&mut self, id: ContactId, events: &mut Vec<Event>) {
        match self.contacts.get(&id).map(|row| row.state) {
            Some(ContactState::Resting { .. }) => {
                self.update_contact(id, |row| row.state = ContactState::Queued);
                self.match_contact(id, events);
            }
            Some(ContactState::Calling { .. }) => {
                self.call_failed(id, Unreached::NotAnswered, events);
            }
            _ => {}
        }
    }

    /// Handles a failed callback attempt, and leaves matching to the sweep.
    pub(super) fn call_failed(&mut self, id: ContactId, why: Unreached, events: &mut Vec<Event>) {
        let Some(contact) = self.contacts.get(&id) else { return };
        if contact.is_placed() {
            return self.placed_call_failed(id, why, events);
        }
        let Some(queue) = self.queues.get(&contact.queue) else { return };
        let agent = match contact.state {
            ContactState::Calling { agent, .. } => Some(agent),
            ContactState::Offered { .. } => None,
            _ => return,
        };
        let Some(callback) = &contact.callback else { return };
        let (queue_id, now, rule) = (queue.id, self.counters.now, queue.rules.callback);
        let (wrap_up, wrap_up_max) = (queue.wrap_up, queue.rules.wrap_up_max);
        let tries = callback.tries.saturating_add(u8::from(why.is_a_try()));
        events.push(Event::CallbackFailed { contact: id, agent, why });
        self.add_work(WorkItem::Rematch);
        if tries >= rule.tries || why == Unreached::Blocked {
            // The contact is live, so this cannot be refused.
            if let Err(rejection) = self.end_without_match(id, EndReason::NotReached, events) {
                debug_assert!(false, "{rejection}");
            }
            return;
        }
        if agent.is_none() {
            self.end_offers(id, events);
        }
        self.update_contact(id, |row| {
            row.state = ContactState::Resting { until: now + rule.pause };
            row.last_offer = None;
            if let Some(callback) = &mut row.callback {
                callback.tries = tries;
            }
        });
        self.follow_in_time(id, Contact::follow);
        if let Some(agent) = agent {
            let then = (wrap_up.0 > 0).then(|| WorkState::WrapUp(now + wrap_up));
            self.finish(agent, id, then, (queue_id, wrap_up_max));
            events.push(Event::AgentChanged(agent));
        }
        // The queue may have closed or begun retiring in the meantime.
        self.overflow_if_due(id, events);
    }

    // --- what became of the call: called by the composition in crates/cluster -----------------------

    /// Connects agent and caller after the caller answered. False when the attempt is no longer current.
    pub fn reached(&mut self, id: ContactId, events: &mut Vec<Event>) -> bool {
        let waited_for = self.is_calling(id);
        if waited_for {
            if self.contacts.get(&id).is_some_and(|row| !row.is_placed()) {
                events.push(Event::CallerReached(id));
            }
            self.connect_caller(id, events);
        }
        waited_for
    }

    /// The caller was not reached or could not be called. The agent is freed. The contact either ends or
    /// keeps its place for another try after the queue's pause.
    pub fn unreached(&mut self, id: ContactId, why: Unreached, events: &mut Vec<Event>) {
        self.call_failed(id, why, events);
        self.run_work(events);
    }
}
