//! Transfers and consultations, as far as they change contacts and agents. `crates/cluster`, which holds the legs,
//! calls these functions.
//!
//! A consulted agent is a [`Colleague`]. An agent who consults a queue waits in it with a contact of their own, which
//! ends when a colleague answers. A colleague who has joined the call becomes a [`Guest`] when the agent calls one more.

use super::{contacts::widen_at, losses::CallerLeg};
use crate::{
    command::{Event, Rejection, check},
    entity::{
        Colleague, Contact, ContactState, EndReason, Guest, Number, Preferred, Queue, WorkItem,
        WorkState,
    },
    ids::{AgentId, ContactId, GroupId, OfferNumber, QueueId},
    limits::CONTACTS_MAX,
    matching::Idle,
    name::CallerNumber,
    requirement::{BoundRequirement, SharedRequirement},
    state::State,
    time::{ClusterTime, Millis},
};

/// A queue to transfer to, with what is asked of its agents besides the queue's own requirement.
#[derive(Debug, Clone)]
pub struct Destination {
    queue: QueueId,
    requirement: SharedRequirement,
    priority: u8,
}

impl Destination {
    /// Any agent of this queue.
    #[must_use]
    pub fn queue(queue: &Queue) -> Self {
        Self { queue: queue.id, requirement: BoundRequirement::anybody().into(), priority: 0 }
    }

    /// Where callers of this number go.
    #[must_use]
    pub fn number(number: &Number) -> Self {
        let requirement = number.requirement.clone();
        Self { queue: number.queue, requirement, priority: number.priority }
    }

    #[must_use]
    pub const fn queue_id(&self) -> QueueId {
        self.queue
    }

    #[must_use]
    pub fn is_queue_of(&self, contact: &Contact) -> bool {
        self.queue == contact.queue
    }

    /// Where this contact waits.
    #[must_use]
    pub fn of(contact: &Contact) -> Self {
        let requirement = contact.own_requirement.clone();
        Self { queue: contact.queue, requirement, priority: contact.priority }
    }
}

impl State {
    /// Moves a caller from their agent into a queue. They keep the time that they have waited, and get the same agent
    /// again only if nobody else is free.
    ///
    /// # Errors
    /// The queue is closed, full, or turns callers away. The caller stays with the agent.
    pub fn transfer_to_queue(
        &mut self,
        id: ContactId,
        to: &Destination,
        caller: CallerLeg,
        events: &mut Vec<Event>,
    ) -> Result<(), Rejection> {
        let (before, agent, since) = self.talking(id)?;
        let now = self.counters.now;
        let mut moved = before.clone();
        // The order of a line follows from arrival times, and talking must not count as waiting.
        moved.arrival = now - before.waited(since);
        moved.talked = Millis(0);
        (moved.state, moved.hold_until) = caller.in_line(now);
        (moved.last_offer, moved.on_hold, moved.left_by) = (None, None, Some(agent));
        moved.failed_offers.clear();
        self.prepare_entry(&mut moved, to)?;
        self.replace_contact(id, |row| *row = moved);
        self.free_all_colleagues(id, events);
        self.count_for(before.id, before.counted_in(), |row, _| row.handled += 1);
        self.pass_on(&before, agent, since, events);
        self.enter_line(id, to, events);
        self.remove_when_empty(before.queue);
        self.run_work(events);
        Ok(())
    }

    /// Puts a contact's agent into a queue, to consult one of its agents. Returns the contact that waits for them.
    ///
    /// # Errors
    /// As for a new caller of that queue.
    pub fn wait_for_colleague(
        &mut self,
        group: GroupId,
        id: ContactId,
        to: &Destination,
        events: &mut Vec<Event>,
    ) -> Result<ContactId, Rejection> {
        let (served, agent, _) = self.talking(id)?;
        check::room("contacts", self.contacts.len(), CONTACTS_MAX)?;
        let agent = self.agents.get(&agent).ok_or(Rejection::ContactMustBeLive(id))?;
        let (now, waiting) =
            (self.counters.now, ContactId { group, ordinal: self.counters.ordinal });
        let mut contact = Contact {
            id: waiting,
            caller: CallerNumber::new(agent.name.as_str()),
            ingress: agent.site,
            state: ContactState::Queued,
            arrival: now,
            admitted: now,
            talked: Millis(0),
            offers: 0,
            last_offer: None,
            failed_offers: Vec::new(),
            decision: None,
            on_hold: None,
            ..served
        };
        self.prepare_entry(&mut contact, to)?;
        self.insert_contact(contact);
        events.push(Event::ContactEnqueued(waiting));
        self.enter_line(waiting, to, events);
        self.run_work(events);
        Ok(waiting)
    }

    /// Makes the agent who answered a contact of [`Self::wait_for_colleague`] the colleague for `id`, and ends the
    /// contact that waited.
    pub fn take_colleague(&mut self, waited: ContactId, id: ContactId, events: &mut Vec<Event>) {
        let Some(contact) = self.contacts.get(&waited).cloned() else { return };
        let ContactState::Connected { agent, offer, since } = contact.state else { return };
        let (tenant, queue) = (contact.tenant, Some(contact.queue));
        self.remove_contact(waited);
        self.colleagues.insert(Colleague {
            contact: id,
            tenant,
            agent,
            offer,
            queue,
            answered: Some(since),
        });
        self.update_agent(agent, |row| row.work = WorkState::Busy(id));
        self.remove_when_empty(contact.queue);
        let reason = EndReason::Consultation;
        events.push(Event::ContactEnded { contact: Box::new(contact), reason });
    }

    /// Engages an agent without a call as a contact's colleague. They need not be ready or logged in, and return to
    /// their state afterwards.
    pub fn call_colleague(
        &mut self,
        id: ContactId,
        agent: AgentId,
        events: &mut Vec<Event>,
    ) -> OfferNumber {
        let (now, turn) = (self.counters.now, self.counters.ordinal);
        let offer = OfferNumber(self.counters.offer.0 + 1);
        self.counters.offer = offer;
        let tenant = self.contacts.get(&id).map(|row| row.tenant).unwrap_or_default();
        self.colleagues.insert(Colleague {
            contact: id,
            tenant,
            agent,
            offer,
            queue: None,
            answered: None,
        });
        self.update_agent(agent, |row| {
            row.note_state_to_return_to();
            row.enter(WorkState::Offered(offer), now, turn);
        });
        self.has_one_more(agent);
        events.push(Event::AgentChanged(agent));
        self.run_work(events);
        offer
    }

    /// The colleague's phone was answered.
    pub fn colleague_answered(&mut self, id: ContactId, events: &mut Vec<Event>) {
        let (now, turn) = (self.counters.now, self.counters.ordinal);
        let answered = self.colleagues.update(&id, |row| {
            row.answered = Some(now);
            row.agent
        });
        if let Some(agent) = answered {
            self.update_agent(agent, |row| row.enter(WorkState::Busy(id), now, turn));
            events.push(Event::AgentChanged(agent));
        }
    }

    /// Ends a consultation without a transfer. The colleague is not blamed for a missed call.
    pub fn dismiss_colleague(&mut self, id: ContactId, events: &mut Vec<Event>) {
        self.free_colleague(id, events);
        self.run_work(events);
    }

    /// Gives a caller to the colleague who has answered. If a queue chose the colleague, the contact moves to it.
    pub fn transfer_to_colleague(&mut self, id: ContactId, events: &mut Vec<Event>) {
        let Ok((before, agent, since)) = self.talking(id) else { return };
        let Some(colleague) = self.colleagues.remove(&id).copied() else { return };
        let now = self.counters.now;
        let queue = colleague.queue.and_then(|queue| self.queues.get(&queue)).cloned();
        self.replace_contact(id, |row| {
            let Colleague { agent, offer, .. } = colleague;
            row.state = ContactState::Connected { agent, offer, since: now };
            row.talked += now.since(since);
            (row.entered, row.on_hold) = (now, None);
            if let Some(queue) = &queue {
                (row.queue, row.placed) = (queue.id, None);
                // That queue has offered the call, even if an agent had placed it.
                row.offers = row.offers.max(1);
                row.own_requirement = BoundRequirement::anybody().into();
                row.visited.clear();
                row.follow(queue, now);
            }
        });
        // A queue counts one handled contact for each that it has answered.
        if let Some(queue) = &queue {
            self.count_for(before.id, before.counted_in(), |row, _| row.handled += 1);
            self.count_for(id, queue.id, |row, _| row.talk += colleague.talk(now));
        }
        self.pass_on(&before, agent, since, events);
        self.remember(id, colleague.agent);
        self.remove_when_empty(before.queue);
        self.run_work(events);
    }

    /// Engages another agent in place of the colleague whose phone rings.
    pub fn call_colleague_instead(
        &mut self,
        id: ContactId,
        agent: AgentId,
        events: &mut Vec<Event>,
    ) -> OfferNumber {
        self.free_colleague(id, events);
        self.call_colleague(id, agent, events)
    }

    /// Makes a contact's colleague a guest, if it has one, so that its agent can call another.
    pub fn make_colleague_a_guest(&mut self, id: ContactId) {
        if let Some(colleague) = self.colleagues.remove(&id).copied() {
            self.guests.insert(Guest(colleague));
        }
    }

    /// Makes a guest the colleague of a contact that has none.
    pub fn make_guest_the_colleague(&mut self, id: ContactId, offer: OfferNumber) {
        if let Some(Guest(colleague)) = self.guests.remove(&(id, offer)).copied() {
            self.colleagues.insert(colleague);
        }
    }

    /// Frees a guest who has left the call.
    pub fn dismiss_guest(&mut self, id: ContactId, offer: OfferNumber, events: &mut Vec<Event>) {
        self.free_guest(id, offer, events);
        self.run_work(events);
    }

    /// Frees a contact's colleague and its guests, and leaves matching to the sweep.
    pub(super) fn free_all_colleagues(&mut self, id: ContactId, events: &mut Vec<Event>) {
        self.free_colleague(id, events);
        for offer in self.guests_of(id).map(|row| row.0.offer).collect::<Vec<_>>() {
            self.free_guest(id, offer, events);
        }
    }

    fn free_colleague(&mut self, id: ContactId, events: &mut Vec<Event>) {
        if let Some(colleague) = self.colleagues.remove(&id).copied() {
            self.end_work_of(colleague, events);
        }
    }

    fn free_guest(&mut self, id: ContactId, offer: OfferNumber, events: &mut Vec<Event>) {
        if let Some(Guest(colleague)) = self.guests.remove(&(id, offer)).copied() {
            self.end_work_of(colleague, events);
        }
    }

    fn end_work_of(&mut self, colleague: Colleague, events: &mut Vec<Event>) {
        let (id, now) = (colleague.contact, self.counters.now);
        if let Some(queue) = colleague.queue {
            self.count_for(id, queue, |row, _| {
                row.handled += 1;
                row.talk += colleague.talk(now);
            });
        }
        let idle = if colleague.answered.is_some() { Idle::BeginsNow } else { Idle::GoesOn };
        self.free_agent(colleague.agent, id, None, idle);
        events.push(Event::AgentChanged(colleague.agent));
        self.add_work(WorkItem::Rematch);
    }

    /// Frees an agent who is a colleague, for an operator. False when they are none.
    pub(super) fn release_colleague(&mut self, agent: AgentId, events: &mut Vec<Event>) -> bool {
        let found = self.all_colleagues().find(|row| row.agent == agent).copied();
        let Some(Colleague { contact, offer, .. }) = found else { return false };
        if self.guests.contains(&(contact, offer)) {
            self.free_guest(contact, offer, events);
        } else {
            self.free_colleague(contact, events);
        }
        events.push(Event::ColleagueReleased { contact, offer });
        true
    }

    /// Lets a waiting caller wait for one agent for as long as a phone rings, if that agent can take them.
    pub(super) fn wait_for(&mut self, id: ContactId, agent: AgentId) {
        let (Some(contact), Some(row)) = (self.contacts.get(&id), self.agents.get(&agent)) else {
            return;
        };
        let Some(queue) = self.queues.get(&contact.queue) else { return };
        if self.is_available_for(row, contact.channel) && row.serves(contact) {
            let until = self.counters.now + queue.ring;
            self.update_contact(id, |row| row.preferred = Some(Preferred { agent, until }));
        }
    }

    /// A contact that talks, with its agent and since when.
    fn talking(&self, id: ContactId) -> Result<(Contact, AgentId, ClusterTime), Rejection> {
        match self.contacts.get(&id) {
            Some(row @ Contact { state: ContactState::Connected { agent, since, .. }, .. }) => {
                Ok((row.clone(), *agent, *since))
            }
            _ => Err(Rejection::ContactMustBeLive(id)),
        }
    }

    /// Sets the fields of a contact that enters a line, after that queue's overflow rules.
    pub(super) fn prepare_entry(
        &mut self,
        contact: &mut Contact,
        to: &Destination,
    ) -> Result<(), Rejection> {
        let now = self.counters.now;
        (contact.queue, contact.entered) = (to.queue, now);
        contact.own_requirement = to.requirement.clone();
        contact.priority = contact.priority.max(to.priority);
        (contact.placed, contact.preferred, contact.via) = (None, None, None);
        contact.visited.clear();
        let called = contact.called.clone();
        let queue = self.queue_for(contact, &called)?;
        self.check_class(contact)?;
        contact.serving = self.assign_site(contact, &queue);
        contact.widen_at = widen_at(contact, &queue, now);
        contact.came_as = self.queue_len(queue.id).saturating_add(1);
        Ok(())
    }

    pub(super) fn enter_line(&mut self, id: ContactId, to: &Destination, events: &mut Vec<Event>) {
        self.watch_staff(id);
        self.count_for(id, to.queue, |row, _| row.offered += 1);
        self.count_overflows(id, events);
        self.match_contact(id, events);
    }

    /// Ends an agent's part of a conversation: counts it and starts their wrap-up.
    fn pass_on(
        &mut self,
        before: &Contact,
        agent: AgentId,
        since: ClusterTime,
        events: &mut Vec<Event>,
    ) {
        let (now, queue) = (self.counters.now, before.queue);
        let talk = now.since(since);
        self.count_for(before.id, before.counted_in(), |row, _| {
            row.talk += talk;
            row.hold += before.held(now);
        });
        let rules = self.queues.get(&queue).map(|row| (row.wrap_up, row.rules.wrap_up_max));
        let (wrap_up, wrap_up_max) = rules.unwrap_or_default();
        let then = (wrap_up.0 > 0).then(|| WorkState::WrapUp(now + wrap_up));
        self.finish(agent, before.id, then, (before.counted_in(), wrap_up_max));
        events.push(Event::ContactTransferred { contact: before.id, agent, queue, talk });
        events.push(Event::AgentChanged(agent));
        self.add_work(WorkItem::Rematch);
    }
}

impl Colleague {
    fn talk(&self, now: ClusterTime) -> Millis {
        self.answered.map_or(Millis(0), |since| now.since(since))
    }
}
