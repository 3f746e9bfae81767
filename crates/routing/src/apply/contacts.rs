//! Contacts: admission, accepted and declined offers, and the end of a contact.

use super::{CallerLeg, Comes, Parties};
use crate::{
    command::{DeclineCause, Enqueue, Event, OfferEnd, Rejection, Reply, check},
    entity::{
        AfterContact, Agent, Channel, Contact, ContactState, EndReason, LastAgent, LoginState,
        Moves, Number, Preferred, Queue, Reservation, SiteChoice, SiteState, WorkItem, WorkState,
        WrittenContact, WrittenState,
    },
    ids::{AgentId, ContactId, GroupId, OfferNumber, QueueId, SiteId, TenantId},
    limits::{
        CLASSES_MAX, CLASSES_PER_QUEUE_MAX, CONTACTS_MAX, FAILED_CALL_WRAP_UP_MS, LAST_AGENTS_MAX,
        RESERVATION_MS, RESERVATIONS_MAX,
    },
    matching::Idle,
    requirement::{BoundRequirement, SharedRequirement},
    rules::{Load, Stage},
    state::State,
    time::{ClusterTime, Millis},
};

/// How a contact comes to its queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
    Direct(Channel),
    /// Out of a call flow.
    Later(Comes),
    /// Tandem itself has made it. Nobody could try again, so a closed or full queue takes it too.
    OwnTask,
}

impl State {
    pub(super) fn enqueue(
        &mut self,
        group: GroupId,
        enqueue: &Enqueue,
        channel: Channel,
        events: &mut Vec<Event>,
    ) -> Result<Reply, Rejection> {
        let number = self
            .numbers
            .get(&enqueue.called)
            .ok_or_else(|| Rejection::NumberMustExist(enqueue.called.clone()))?
            .clone();
        let site = self
            .site_named(&enqueue.ingress)
            .ok_or_else(|| Rejection::SiteMustExist(enqueue.ingress.clone()))?;
        if site.state == SiteState::Closed {
            return Err(Rejection::SiteMustBeOpen(site.name.clone()));
        }
        let id = ContactId { group, ordinal: self.counters.ordinal };
        let ingress = site.id;
        self.put_in_line(id, enqueue, (&number, ingress), Origin::Direct(channel), events)
    }

    /// Puts a new contact into the queue that this number leads to.
    pub(super) fn put_in_line(
        &mut self,
        id: ContactId,
        enqueue: &Enqueue,
        (number, ingress): (&Number, SiteId),
        origin: Origin,
        events: &mut Vec<Event>,
    ) -> Result<Reply, Rejection> {
        let channel = match origin {
            Origin::Direct(channel) => channel,
            Origin::Later(Comes::OnTheLine(_)) => Channel::Voice,
            Origin::Later(Comes::AsMessage) | Origin::OwnTask => Channel::Task,
        };
        let calls_again = (channel == Channel::Voice)
            .then(|| self.callback_of(&enqueue.called, &enqueue.caller).map(|row| row.id))
            .flatten();
        if let Some(waits) = calls_again {
            self.priority_of(number, &enqueue.caller)?;
            return self.caller_returns(waits, &enqueue.caller, events);
        }
        check::room("contacts", self.contacts.len(), CONTACTS_MAX)?;
        let is_message = origin == Origin::Later(Comes::AsMessage);
        let is_owed = is_message || origin == Origin::OwnTask;
        if !is_owed {
            self.quota(
                number.tenant,
                "contacts",
                |usage| usage.contacts,
                |quotas| quotas.contacts,
            )?;
        }
        let priority = self.priority_of(number, &enqueue.caller)?;

        let mut contact = self.new_contact(id, enqueue, number, ingress);
        contact.channel = channel;
        contact.priority = priority;
        // Keyed by the number's queue, regardless of where overflow sends the caller now or sent them then.
        let place = (number.queue, contact.caller.clone());
        if !is_owed && let Some(reserved) = self.reservations.get(&place) {
            contact.arrival = reserved.arrival;
        }
        let queue = match self.queues.get(&number.queue) {
            Some(queue) if is_owed => {
                let queue = queue.clone();
                contact.follow(&queue, self.counters.now);
                self.follow_also(&mut contact, &queue);
                if is_message && self.keeps_messages(&queue) {
                    contact.state = ContactState::Message;
                }
                queue
            }
            _ => self.queue_for(&mut contact, &enqueue.called)?,
        };
        self.check_class(&contact)?;
        if !is_owed {
            self.remove_reservation(&place);
        }
        contact.preferred = self.preferred(&contact, number, &queue);
        contact.serving = self.assign_site(&contact, &queue);
        contact.widen_at = widen_at(&contact, &queue, self.counters.now);
        contact.came_as = self.queue_len(queue.id).saturating_add(1);
        self.insert_contact(contact);
        self.watch_staff(id);
        events.push(Event::ContactEnqueued(id));
        self.count_for(id, number.queue, |row, _| row.offered += 1);
        self.count_overflows(id, events);
        match origin {
            Origin::Later(Comes::OnTheLine(CallerLeg::InDoubt | CallerLeg::Silent)) => {
                self.unconfirm(id, events);
            }
            _ => self.match_contact(id, events),
        }
        Ok(Reply::Enqueued { contact: id, queue_len: self.queue_len(queue.id) })
    }

    fn new_contact(
        &self,
        id: ContactId,
        enqueue: &Enqueue,
        number: &Number,
        ingress: SiteId,
    ) -> Contact {
        let parties = Parties { caller: enqueue.caller.clone(), called: number.number.clone() };
        Contact {
            requirement: number.requirement.clone(),
            own_requirement: number.requirement.clone(),
            arrival: self.counters.now - enqueue.waited,
            ..self.plain_contact(id, (number.tenant, number.queue), parties, ingress)
        }
    }

    /// A call that has just come, and asks for nothing.
    pub(super) fn plain_contact(
        &self,
        id: ContactId,
        (tenant, queue): (TenantId, QueueId),
        parties: Parties,
        ingress: SiteId,
    ) -> Contact {
        let anybody = SharedRequirement::from(BoundRequirement::anybody());
        Contact {
            id,
            tenant,
            queue,
            requirement: anybody.clone(),
            own_requirement: anybody,
            priority: 0,
            effective_arrival_ms: 0,
            arrival: self.counters.now,
            admitted: self.counters.now,
            ingress,
            serving: ingress,
            widen_at: None,
            wait_until: None,
            hold_until: None,
            left_by: None,
            caller: parties.caller,
            called: parties.called,
            state: ContactState::Queued,
            last_offer: None,
            offers: 0,
            stage: Stage::default(),
            stage_at: None,
            placed: None,
            preferred: None,
            decision: None,
            entered: self.counters.now,
            visited: Vec::new(),
            failed_offers: Vec::new(),
            ringing: Vec::new(),
            came_as: 0,
            also: Vec::new(),
            via: None,
            talked: Millis(0),
            on_hold: None,
            channel: Channel::Voice,
            callback: None,
        }
    }

    /// The agent that a new contact waits for exclusively: the one its number names, else the caller's last
    /// agent. That agent must be at work and able to serve it.
    fn preferred(&self, contact: &Contact, number: &Number, queue: &Queue) -> Option<Preferred> {
        let last = if self.links_contacts(&contact.caller) { queue.rules.last_agent } else { None };
        let last = last.and_then(|rule| {
            let row = self.last_agents.get(&(queue.id, contact.caller.clone()))?;
            Some((row.agent, rule.patience))
        });
        let serves = |agent: &AgentId| {
            let row = self.agents.get(agent);
            let may_come = |row: &Agent| !row.takes_no_more() && self.site_is_in_service(row.site);
            row.is_some_and(|row| {
                row.is_at_work_for(contact.channel) && row.serves(contact) && may_come(row)
            })
        };
        let mut wanted = number.prefers.into_iter().chain(last);
        let (agent, patience) = wanted.find(|(agent, _)| serves(agent))?;
        Some(Preferred { agent, until: self.counters.now + patience })
    }

    /// Remembers whom a caller talks with, if the queue does.
    pub(super) fn remember(&mut self, id: ContactId, agent: AgentId) {
        let Some(contact) = self.contacts.get(&id) else { return };
        let Some(rule) = self.queues.get(&contact.queue).and_then(|row| row.rules.last_agent)
        else {
            return;
        };
        let full = self.last_agents.len() >= LAST_AGENTS_MAX;
        if !self.links_contacts(&contact.caller) || full {
            return;
        }
        let (tenant, queue, caller) = (contact.tenant, contact.queue, contact.caller.clone());
        let expires = self.counters.now + rule.remembered;
        self.put_last_agent(LastAgent { tenant, queue, caller, agent, expires });
    }

    pub(super) fn set_priority(&mut self, id: ContactId, priority: u8) -> Result<Reply, Rejection> {
        check::priority(priority)?;
        self.reorder(id, |row| {
            row.priority = priority;
            row.placed = None;
        })
    }

    pub(super) fn place(
        &mut self,
        id: ContactId,
        before: Option<ContactId>,
    ) -> Result<Reply, Rejection> {
        let queue = self.waiting(id)?.queue;
        let next = match before {
            None => self.index.first_of_queue(queue),
            Some(other) => {
                let row = self.waiting(other)?;
                if row.queue != queue {
                    return Err(Rejection::ContactsMustBeInOneQueue(id, other));
                }
                Some(row.wait_key())
            }
        };
        // Placing a contact before itself changes nothing.
        let Some(next) = next.filter(|next| next.contact() != id) else { return Ok(Reply::Done) };
        let place = next.effective_arrival_ms.saturating_sub(1);
        self.reorder(id, |row| row.placed = Some(place))
    }

    pub(super) fn waiting(&self, id: ContactId) -> Result<&Contact, Rejection> {
        let contact = self.contacts.get(&id).ok_or(Rejection::ContactMustBeLive(id))?;
        if contact.is_waiting() { Ok(contact) } else { Err(Rejection::ContactMustBeWaiting(id)) }
    }

    /// Changes the fields that determine a waiting contact's place.
    fn reorder(
        &mut self,
        id: ContactId,
        change: impl FnOnce(&mut Contact),
    ) -> Result<Reply, Rejection> {
        let queue = self.waiting(id)?.queue;
        self.change_waiting(id, queue, |row, queue| {
            change(row);
            row.stand(queue);
        });
        if self.index.is_confirming() {
            // Agents may be held for others now.
            self.add_work(WorkItem::Rematch);
        }
        Ok(Reply::Done)
    }

    /// Rejects a contact whose new class would exceed the limit.
    pub(super) fn check_class(&self, contact: &Contact) -> Result<(), Rejection> {
        if self.index.has_class_of(contact) {
            return Ok(());
        }
        check::room("requirement classes", self.index.class_count(), CLASSES_MAX)?;
        let classes = self.index.class_count_of(contact.queue);
        check::room("requirement classes of one queue", classes, CLASSES_PER_QUEUE_MAX)
    }

    /// The site whose agents a contact prefers.
    pub(super) fn assign_site(&mut self, contact: &Contact, queue: &Queue) -> SiteId {
        let in_service = self.site_is_in_service(contact.ingress);
        match queue.site_choice {
            SiteChoice::Any | SiteChoice::Nearest if in_service => return contact.ingress,
            SiteChoice::Balanced if in_service => return self.balanced(contact, queue),
            SiteChoice::Any | SiteChoice::Nearest | SiteChoice::Balanced | SiteChoice::Weighted => {
            }
        }
        self.index.prepare_class(contact);
        let Some(site) = self.share(contact) else { return contact.ingress };
        self.queues.update(&queue.id, |queue| *queue.assigned.entry(site).or_default() += 1);
        site
    }

    /// The contact's own site, unless another site's load is lower by more than the hysteresis.
    fn balanced(&mut self, contact: &Contact, queue: &Queue) -> SiteId {
        self.index.prepare_class(contact);
        let home = contact.ingress;
        let balance = queue.rules.balance;
        let load = |site: SiteId| {
            let (part, whole) = match balance.by {
                Load::ExpectedWait => {
                    (self.index.waiting_at(queue.id, site), self.index.staff_at(contact, site))
                }
                Load::Occupancy => {
                    let load = self.index.load_of(site);
                    (load.engaged, load.at_work)
                }
            };
            (u64::from(part) + 1, u64::from(whole))
        };
        let less =
            |(part, whole): (u64, u64), (other, of): (u64, u64)| (part * of).cmp(&(other * whole));
        let mut sites = self.sites_for(contact);
        // Either all of these sites are staffed, or none is.
        sites.retain(|(site, _)| load(*site).1 > 0);
        let best = sites.iter().map(|(site, _)| *site);
        let best = best.min_by(|a, b| less(load(*a), load(*b)).then(a.cmp(b)));
        let Some(best) = best.filter(|best| *best != home) else { return home };
        let ((here, at_home), (there, away)) = (load(home), load(best));
        let margin = 100 + u64::from(balance.hysteresis_percent);
        if at_home > 0 && here * away * 100 <= there * at_home * margin {
            return home;
        }
        let minute = self.counters.now.0 / 60_000;
        let moves = if queue.moves.minute == minute { queue.moves.count } else { 0 };
        if at_home > 0 && balance.moves_per_minute_max > 0 && moves >= balance.moves_per_minute_max
        {
            return home;
        }
        let count = moves + 1;
        self.queues.update(&queue.id, |row| row.moves = Moves { minute, count });
        best
    }

    /// The site that is furthest below its share of this queue's contacts; ties go to the lower id. Shares
    /// follow the weights of the eligible sites.
    fn share(&self, contact: &Contact) -> Option<SiteId> {
        let queue = self.queues.get(&contact.queue)?;
        let load = |site: SiteId| u128::from(queue.assigned.get(&site).copied().unwrap_or(0)) + 1;
        self.sites_for(contact)
            .into_iter()
            .min_by(|(a, by_a), (b, by_b)| {
                let left = load(*a) * u128::from(*by_b);
                let right = load(*b) * u128::from(*by_a);
                left.cmp(&right).then(a.cmp(b))
            })
            .map(|(site, _)| site)
    }

    pub(super) fn accept(
        &mut self,
        number: OfferNumber,
        id: ContactId,
        events: &mut Vec<Event>,
    ) -> Result<Reply, Rejection> {
        let stale = Rejection::OfferMustBeCurrent(number);
        let contact = self.contacts.get(&id).ok_or(stale.clone())?;
        let agent = match contact.state {
            ContactState::Offered { .. } => {
                let mut offers = contact.current_offers();
                offers.find(|(offer, _)| *offer == number).map(|(_, agent)| agent).ok_or(stale)?
            }
            // Too late, but nobody else was asked and the agent is free: better than ringing again.
            ContactState::Queued => match contact.last_offer {
                Some((offer, agent))
                    if offer == number && self.can_take_late(agent, contact.channel) =>
                {
                    agent
                }
                _ => return Err(stale),
            },
            _ => return Err(stale),
        };
        self.connect(id, agent, number, events);
        Ok(Reply::Connected { agent })
    }

    /// Gives a waiting contact to an agent.
    pub(super) fn connect(
        &mut self,
        id: ContactId,
        agent: AgentId,
        number: OfferNumber,
        events: &mut Vec<Event>,
    ) {
        let contact = self.contacts.get(&id).expect("the contact waits");
        let was_offered = contact.state != ContactState::Message;
        let others: Vec<OfferNumber> = contact.current_offers().map(|(offer, _)| offer).collect();
        let now = self.counters.now;
        let (from, to, channel) = (contact.queue, contact.offered_in(), contact.channel);
        let left = (!contact.also.is_empty()).then(|| contact.clone());
        let taken = self.once_taken(contact, agent, number, to);
        let calls = matches!(taken, ContactState::Calling { .. });
        let offer = self.remove_offer(number);
        self.update_contact(id, |row| {
            row.ringing.clear();
            row.state = taken;
            row.widen_at = None;
            row.also.clear();
            row.via = None;
        });
        if to != from {
            self.answer_elsewhere(id, from, to, events);
        }
        left.iter().for_each(|before| self.remove_when_left(before));
        let turn = self.counters.ordinal;
        let rang = offer.map_or(Millis(0), |offer| now.since(offer.made));
        self.update_agent(agent, |row| match channel {
            Channel::Voice => row.enter(WorkState::Busy(id), now, turn),
            _ => {
                let item = WrittenContact { contact: id, channel, state: WrittenState::Taken };
                row.take_up(item, now, turn);
            }
        });
        self.has_one_more(agent);
        if was_offered {
            let how = OfferEnd::Accepted;
            events.push(Event::OfferEnded { offer: number, contact: id, agent, how });
        }
        if calls {
            events.push(Event::CallbackBegun { contact: id, agent, offer: number });
        } else {
            self.remember(id, agent);
            self.count_answer(id, agent, rang);
            events.push(Event::ContactConnected { contact: id, agent, offer: number });
        }
        events.push(Event::AgentChanged(agent));
        // Free the other agents whose phones rang.
        let others = others.into_iter().filter(|other| *other != number);
        let mut freed = false;
        for other in others {
            freed |= self.end_offer(other, OfferEnd::AnsweredElsewhere, events).is_some();
        }
        if freed {
            self.add_work(WorkItem::Rematch);
        }
    }

    pub(super) fn count_answer(&mut self, id: ContactId, agent: AgentId, rang: Millis) {
        let (Some(contact), Some(agent)) = (self.contacts.get(&id), self.agents.get(&agent)) else {
            return;
        };
        let (queue, site, tenant) = (contact.queue, agent.site, contact.tenant);
        let waited = contact.waited(self.counters.now);
        let elsewhere = u32::from(contact.ingress != site);
        self.count_for(id, queue, |row, target| row.count_answer(waited, rang, target));
        if tenant == TenantId::TESTS {
            return;
        }
        self.count_at_site(site, |row| {
            row.answered += 1;
            row.from_elsewhere += elsewhere;
        });
    }

    pub(super) fn can_take_late(&self, agent: AgentId, channel: Channel) -> bool {
        self.agents
            .get(&agent)
            .is_some_and(|row| row.login != LoginState::LoggedOut && row.has_room(channel))
    }

    pub(super) fn decline(
        &mut self,
        number: OfferNumber,
        id: ContactId,
        cause: DeclineCause,
        events: &mut Vec<Event>,
    ) -> Result<Reply, Rejection> {
        match self.offers.get(&number) {
            Some(offer) if offer.contact == id => {}
            _ => return Err(Rejection::OfferMustBeCurrent(number)),
        }
        self.end_offer(number, OfferEnd::Declined(cause), events);
        self.match_contact(id, events);
        Ok(Reply::Done)
    }

    pub(super) fn end(
        &mut self,
        id: ContactId,
        reason: EndReason,
        events: &mut Vec<Event>,
    ) -> Result<Reply, Rejection> {
        if let Some(agent) = self.end_without_match(id, reason, events)? {
            self.match_agent(agent, events);
        }
        Ok(Reply::Done)
    }

    /// Ends a contact and returns its agent, without rematching them.
    pub(super) fn end_without_match(
        &mut self,
        id: ContactId,
        reason: EndReason,
        events: &mut Vec<Event>,
    ) -> Result<Option<AgentId>, Rejection> {
        let contact = self.contacts.get(&id).ok_or(Rejection::ContactMustBeLive(id))?;
        let reason = reason.of(contact);
        let (queue, queue_id) = (self.queues.get(&contact.queue), contact.counted_in());
        let mut wrap_up = queue.map_or(Millis(0), |queue| queue.wrap_up);
        if contact.is_placed() && self.is_calling(id) {
            wrap_up = wrap_up.max(Millis(FAILED_CALL_WRAP_UP_MS));
        }
        let wrap_up_max = queue.map_or(Millis(0), |queue| queue.rules.wrap_up_max);
        let now = self.counters.now;
        let freed = match contact.state {
            ContactState::Queued
            | ContactState::Unconfirmed
            | ContactState::Resting { .. }
            | ContactState::Message => None,
            ContactState::Offered { .. } => self.end_offers(id, events),
            ContactState::Connected { agent, .. } | ContactState::Calling { agent, .. } => {
                let then = (wrap_up.0 > 0).then(|| WorkState::WrapUp(now + wrap_up));
                self.finish(agent, id, then, (queue_id, wrap_up_max));
                self.free_all_colleagues(id, events);
                events.push(Event::AgentChanged(agent));
                Some(agent)
            }
        };
        self.close_contact(id, reason, events);
        Ok(freed)
    }

    /// Removes and counts a contact that no agent has any more.
    pub(super) fn close_contact(
        &mut self,
        id: ContactId,
        reason: EndReason,
        events: &mut Vec<Event>,
    ) {
        let now = self.counters.now;
        if let Some(contact) = self.remove_contact(id) {
            self.let_go(&contact);
            match contact.state {
                _ if contact.is_placed() => {}
                ContactState::Connected { since, .. } => {
                    self.count_for(id, contact.queue, |row, _| {
                        row.handled += 1;
                        row.talk += now.since(since);
                        row.hold += contact.held(now);
                    })
                }
                _ => {
                    let waited = contact.waited(now);
                    let queue = self.queues.get(&contact.queue);
                    let target = queue.map_or(Millis(0), |queue| queue.rules.answer_within);
                    let counted = self.counted_reason(reason, waited, target);
                    self.count_for(id, contact.queue, |row, _| {
                        row.count_end_of_wait(counted, waited, target);
                    });
                }
            }
            if reason.may_have_cost_a_place() {
                self.reserve_place(&contact);
            }
            self.remove_when_empty(contact.queue);
            self.remove_when_left(&contact);
            events.push(Event::ContactEnded { contact: Box::new(contact), reason });
        }
    }

    /// Withdraws all offers of a contact, and returns the agent if there was only one. Several agents are
    /// left to the sweep.
    pub(super) fn end_offers(&mut self, id: ContactId, events: &mut Vec<Event>) -> Option<AgentId> {
        let offers: Vec<_> = self.contacts.get(&id)?.current_offers().collect();
        for (offer, _) in &offers {
            self.end_offer(*offer, OfferEnd::ContactGone, events);
        }
        match *offers {
            [(_, agent)] => Some(agent),
            _ => {
                self.add_work(WorkItem::Rematch);
                None
            }
        }
    }

    /// Takes a contact from an agent, and records the queue of the wrap-up that follows.
    pub(super) fn finish(
        &mut self,
        agent: AgentId,
        contact: ContactId,
        then: Option<WorkState>,
        (queue, wrap_up_max): (QueueId, Millis),
    ) {
        // An agent with written contacts may already be in wrap-up for another one, which continues.
        let goes_on = self.wraps_up(agent);
        self.free_agent(agent, contact, then, Idle::BeginsNow);
        if !goes_on {
            self.note_wrap_up(agent, queue, wrap_up_max);
        }
    }

    fn wraps_up(&self, agent: AgentId) -> bool {
        self.agents.get(&agent).is_some_and(|row| matches!(row.work, WorkState::WrapUp(_)))
    }

    /// Records the queue of the wrap-up that just began, and how far it may be extended.
    fn note_wrap_up(&mut self, agent: AgentId, queue: QueueId, wrap_up_max: Millis) {
        let ends_by = (wrap_up_max.0 > 0).then(|| self.counters.now + wrap_up_max);
        if self.wraps_up(agent) {
            self.update_agent(agent, |row| row.after = Some(AfterContact { queue, ends_by }));
        }
    }

    /// Reserves the place of a caller whose leg we lost.
    fn reserve_place(&mut self, contact: &Contact) {
        if !self.links_contacts(&contact.caller)
            || !contact.is_waiting()
            || self.reservations.len() >= RESERVATIONS_MAX
        {
            return;
        }
        self.put_reservation(Reservation {
            tenant: contact.tenant,
            // The queue that they will enter when they call again.
            queue: contact.visited.first().copied().unwrap_or(contact.queue),
            caller: contact.caller.clone(),
            arrival: contact.arrival,
            expires: self.counters.now + Millis(RESERVATION_MS),
        });
    }
}

/// Until when a contact is kept for its preferred site.
pub(super) fn widen_at(contact: &Contact, queue: &Queue, now: ClusterTime) -> Option<ClusterTime> {
    let at = contact.arrival + queue.widen_after;
    (queue.site_choice != SiteChoice::Any && queue.widen_after.0 > 0 && at > now).then_some(at)
}
