//! What the queue does for a site that serves alone. `crates/cluster`, which decides which side has whom, calls these
//! functions.

use std::collections::{BTreeMap, BTreeSet};

use crate::{
    command::Event,
    entity::{
        Agent, AgentInterval, Colleague, Contact, ContactState, DeviceState, EndReason, Guest,
        LoginState, Number, Offer, Queue, QueueInterval, Site, SiteInterval, WorkItem, WorkState,
    },
    ids::{AgentId, ContactId, OfferNumber, Ordinal, QueueId, SiteId, TenantId},
    index::{filter::Attribute, indexed::IndexedAgent},
    matching::Idle,
    rules::Target,
    settings::{Kind, Value, center::WHEN_CUT_OFF},
    state::State,
    time::{ClusterTime, Millis},
};

/// Whose figures this side does not count. It follows from rows of `crates/cluster`, and is not stored.
#[derive(Debug, Clone, Default)]
pub(crate) struct Apart {
    contacts: BTreeSet<ContactId>,
    agents: BTreeSet<AgentId>,
    /// What the running command would have counted of these contacts.
    withheld: Vec<(ContactId, QueueInterval)>,
    /// What the cluster had counted lately when this side parted from it. Only estimates use it.
    pub(crate) counted_before: BTreeMap<QueueId, QueueInterval>,
}

/// The agents who have a contact of another side, or are rung for it.
#[derive(Debug, Clone, Default)]
pub struct Engaged {
    pub agents: Vec<Agent>,
    pub offers: Vec<Offer>,
    pub colleague: Option<Colleague>,
    pub guests: Vec<Guest>,
}

/// What has become of a contact of another side.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TakenIn {
    AsItWas,
    /// One of its agents has another call, or was removed. It waits at its place.
    WithoutAgents,
    /// It has ended, because no queue is left for it.
    Ended,
}

impl State {
    /// True when a site may serve alone.
    #[must_use]
    pub fn serves_when_cut_off(&self, site: &Site) -> bool {
        let choice = self.extra(Kind::Site, TenantId::CLUSTER, &site.name, &WHEN_CUT_OFF);
        choice.and_then(Value::as_text) == Some("serve")
    }

    /// For how long other sites leave a site its conversations when it is lost or cut off.
    #[must_use]
    pub fn keeps_conversations_for(&self, site: &Site) -> Option<crate::time::Millis> {
        self.keeps_conversations_if(site, self.serves_when_cut_off(site))
    }

    /// The same, if the site did or did not serve alone. One that serves keeps them as long as it can, unless a time is
    /// written.
    #[must_use]
    pub fn keeps_conversations_if(&self, site: &Site, serves: bool) -> Option<crate::time::Millis> {
        let setting = &crate::settings::center::KEEP_CONVERSATIONS_MS;
        let (_, longest) = setting.shape.range();
        let ms = match self.extra(Kind::Site, TenantId::CLUSTER, &site.name, setting) {
            Some(written) => written.as_whole()?,
            None if serves && self.goes_by(crate::versions::SAFE_DEFAULTS_SINCE) => longest,
            None => 0,
        };
        (ms > 0).then_some(crate::time::Millis(ms))
    }

    /// True when the running command has changed a site's settings.
    #[must_use]
    pub fn has_changed_site_settings(&self) -> bool {
        self.extras.changed().any(|((_, kind, _), _)| *kind == Kind::Site)
    }

    /// True when somebody is at work who could take a caller of this number, now or by the rules of its queue.
    #[must_use]
    pub fn has_agent_for(&self, number: &Number) -> bool {
        let Some(first) = self.queues.get(&number.queue) else { return false };
        // A flow may lead to any queue, and a closed queue needs nobody.
        let is_any_enough = self.flow_of_number(number).is_some() || !self.is_open(first);
        let overflows = first.rules.overflow.iter().filter_map(|rule| match rule.to {
            Target::Queue(queue) => Some(queue),
            Target::Away => None,
        });
        let further = overflows.chain(first.rules.also.iter().map(|also| also.queue));
        let asked: Vec<_> = std::iter::once(first)
            .chain(further.filter_map(|id| self.queues.get(&id)))
            .flat_map(|queue: &Queue| {
                let steps = (0..).take(queue.rules.steps.len() + 1);
                steps.map(|step| (queue.id, queue.requirement_at(step, &number.requirement)))
            })
            .collect();
        let fits = |agent: &Agent| {
            is_any_enough && agent.tenant == number.tenant
                || asked.iter().any(|(queue, requirement)| {
                    agent.queues.contains(queue) && requirement.is_met(&agent.abilities())
                })
        };
        let has_one_with = |attribute: Attribute, site: SiteId| {
            let there = self.index.at_work_with(attribute, site).filter(|id| !self.is_away(*id));
            there.filter_map(|id| self.agents.get(&id)).any(fits)
        };
        let queues: BTreeSet<QueueId> = asked.iter().map(|(queue, _)| *queue).collect();
        self.sites.iter().filter(|site| self.site_is_in_service(site.id)).any(|site| {
            queues.iter().any(|queue| has_one_with(Attribute::Queue(*queue), site.id))
                || is_any_enough && has_one_with(Attribute::Site(site.id), site.id)
        })
    }

    // --- figures ----------------------------------------------------------------------------------

    /// Names the contacts and agents whose figures are not counted, after a load or an undo.
    pub fn set_apart(&mut self, contacts: BTreeSet<ContactId>, agents: BTreeSet<AgentId>) {
        (self.apart.contacts, self.apart.agents) = (contacts, agents);
    }

    /// Lets estimates go by these sums too, for as long as their `start` is recent.
    pub fn set_counted_before(&mut self, sums: BTreeMap<QueueId, QueueInterval>) {
        self.apart.counted_before = sums;
    }

    /// From now on, what is counted of this contact is handed out by [`Self::take_withheld`].
    pub fn withhold(&mut self, contact: ContactId) {
        self.apart.contacts.insert(contact);
    }

    pub fn stop_withholding(&mut self, contact: ContactId) {
        self.apart.contacts.remove(&contact);
    }

    pub fn take_withheld(&mut self) -> Vec<(ContactId, QueueInterval)> {
        std::mem::take(&mut self.apart.withheld)
    }

    /// Like [`Self::count`], for something that has happened to one contact.
    pub(crate) fn count_for(
        &mut self,
        contact: ContactId,
        queue: QueueId,
        count: impl FnOnce(&mut QueueInterval, Millis),
    ) {
        if !self.apart.contacts.contains(&contact) {
            return self.count(queue, count);
        }
        let Some(row) = self.queues.get(&queue) else { return };
        let mut sums = QueueInterval { queue, tenant: row.tenant, ..<_>::default() };
        count(&mut sums, row.rules.answer_within);
        self.apart.withheld.push((contact, sums));
    }

    pub fn add_to_queue(&mut self, start: ClusterTime, queue: QueueId, sums: &QueueInterval) {
        self.count_in(start, queue, |row, _| row.add(sums));
    }

    pub fn add_to_site(&mut self, start: ClusterTime, site: SiteId, sums: &SiteInterval) {
        self.count_at_site_in(start, site, |row| row.add(sums));
    }

    pub fn add_to_agent(&mut self, start: ClusterTime, agent: AgentId, sums: &AgentInterval) {
        let tenant = self.agents.get(&agent).map(|row| row.tenant);
        self.keep_counted(tenant.map(|tenant| AgentInterval { start, agent, tenant, ..*sums }));
    }

    /// Takes up to `excess` off an agent's idle time in an interval, because they have worked at another side meanwhile.
    /// `own` is the part of their figures that may be changed. Returns what was taken.
    pub fn take_idle_time_back(
        &mut self,
        id: AgentId,
        start: ClusterTime,
        excess: Millis,
        own: &AgentInterval,
    ) -> AgentInterval {
        let Some(agent) = self.agents.get(&id) else { return AgentInterval::default() };
        let now = self.counters.now;
        let is_on_break = matches!(agent.work, WorkState::NotReady(_) | WorkState::Paused { .. });
        if is_on_break || agent.work == WorkState::Ready {
            self.update_agent(id, |row| row.count_until(now));
        }
        // Their present state is the likeliest to have run beside that work, so it goes first.
        let of_breaks =
            if is_on_break { excess } else { Millis(excess.0.saturating_sub(own.available.0)) };
        let most = of_breaks.min(own.not_ready);
        // The breaks of an interval that is over are read only from the history.
        let not_ready =
            if start == self.interval() { self.take_breaks_back(id, most) } else { most };
        let available = Millis(excess.0 - not_ready.0).min(own.available);
        let idle = AgentInterval { available, not_ready, ..AgentInterval::default() };
        self.subtract_idle_time(id, start, idle);
        idle
    }

    /// Subtracts from what is counted of an agent and their site in an interval.
    fn subtract_idle_time(&mut self, id: AgentId, start: ClusterTime, mut idle: AgentInterval) {
        let Some(agent) = self.agents.get(&id) else { return };
        let is_counting = agent.counted.start == start;
        self.site_intervals.update(&(start, agent.site), |row| {
            row.available.0 = row.available.0.saturating_sub(idle.available.0);
            row.not_ready.0 = row.not_ready.0.saturating_sub(idle.not_ready.0);
        });
        self.agent_intervals.update(&(start, id), |row| {
            let before = *row;
            row.subtract(&idle);
            idle.subtract(&before);
        });
        if is_counting {
            self.update_agent(id, |row| row.counted.subtract(&idle));
        }
    }

    /// Counts the time that agents have spent in their present states.
    pub fn count_agents_times(&mut self) {
        let now = self.counters.now;
        for agent in self.agents_where(|row| row.login != LoginState::LoggedOut) {
            self.update_agent(agent, |row| row.count_until(now));
        }
    }

    /// Forgets all that was counted, because another side counts it.
    pub fn forget_figures(&mut self) {
        for agent in self.agents_where(|row| !row.counted.is_empty()) {
            if let Some((before, after)) =
                self.agents.change(&agent, |row| row.counted = AgentInterval::default())
            {
                self.index.change_agent(&IndexedAgent::of(before), after);
            }
        }
        self.queue_intervals.clear();
        self.site_intervals.clear();
        self.agent_intervals.clear();
        self.break_intervals.clear();
    }

    fn agents_where(&self, is_wanted: impl Fn(&Agent) -> bool) -> Vec<AgentId> {
        self.agents.iter().filter(|row| is_wanted(row)).map(|row| row.id).collect()
    }

    // --- agents -----------------------------------------------------------------------------------

    /// True for an agent whose phone another side has.
    #[must_use]
    pub fn is_away(&self, agent: AgentId) -> bool {
        self.apart.agents.contains(&agent)
    }

    /// Leaves an agent to another side: they get no calls here, and their time is not counted.
    pub fn leave_agent(&mut self, id: AgentId, events: &mut Vec<Event>) {
        let now = self.counters.now;
        self.update_agent(id, |row| row.count_until(now));
        self.apart.agents.insert(id);
        if self.agents.get(&id).is_some_and(|row| row.device == DeviceState::Registered) {
            self.set_device(id, DeviceState::Recovering, events);
        }
    }

    /// Counts an agent's time again, from now on.
    pub fn regain_agent(&mut self, id: AgentId) {
        self.update_agent(id, |_| ());
        self.apart.agents.remove(&id);
    }

    /// Counts the time of these agents until `since`, and again from now on. Call this before an entry's commands.
    pub fn leave_time_out(&mut self, agents: &[AgentId], since: ClusterTime) {
        let now = self.counters.now;
        let last = self.time_of_last_command();
        // A break is counted only in the interval that runs, and the last command's has not been closed yet.
        let last_moment = self.interval_end(self.interval_at(last)) - Millis(1);
        let since = since.min(last_moment).max(last).min(now);
        self.counters.now = since;
        let mut counted = agents.to_vec();
        counted.retain(|id| !self.is_away(*id));
        for &id in &counted {
            self.update_agent(id, |row| row.count_until(since));
        }
        self.counters.now = now;
        for id in counted {
            self.apart.agents.insert(id);
            self.regain_agent(id);
        }
        self.commit();
    }

    /// Gives an agent the state that another side has had them in, and leaves matching to the sweep.
    pub fn take_state_of(&mut self, theirs: &Agent, events: &mut Vec<Event>) {
        let (now, turn) = (self.counters.now, self.counters.ordinal);
        self.add_work(WorkItem::Rematch);
        self.update_agent(theirs.id, |row| row.take_state_of(theirs, now, turn));
        events.push(Event::AgentChanged(theirs.id));
        if theirs.login == LoginState::LoggedOut {
            self.agent_leaves(theirs.id);
        }
    }

    /// Returns all contacts in writing to their lines.
    pub fn take_back_written(&mut self, events: &mut Vec<Event>) {
        for agent in self.agents_where(|row| !row.hand.is_empty()) {
            self.take_all_from(agent, events);
        }
    }

    // --- contacts ---------------------------------------------------------------------------------

    /// Lets the running entry make no offer. The next one makes up for that.
    pub fn put_off_matching(&mut self) {
        self.add_work(WorkItem::Rematch);
        self.take_steps(usize::MAX);
    }

    /// Makes the next ids and offer numbers follow this one.
    pub fn number_from(&mut self, ordinal: Ordinal) {
        (self.counters.ordinal, self.counters.offer) = (ordinal, OfferNumber(ordinal.0));
    }

    /// Removes a contact that another side has, and frees its agents. It has not ended, so it leaves no record.
    pub fn evict(&mut self, id: ContactId, events: &mut Vec<Event>) {
        let Some(contact) = self.contacts.get(&id) else { return };
        if let Some(agent) = contact.agent() {
            self.free_agent(agent, id, None, Idle::GoesOn);
            events.push(Event::AgentChanged(agent));
        }
        self.end_offers(id, events);
        self.free_all_colleagues(id, events);
        if let Some(contact) = self.remove_contact(id) {
            self.remove_when_empty(contact.queue);
            self.remove_when_left(&contact);
        }
        self.add_work(WorkItem::Rematch);
    }

    /// Takes in a contact of another side, whose configuration may have been older. Matching is left to the sweep.
    pub fn take_in(
        &mut self,
        mut contact: Contact,
        engaged: Engaged,
        events: &mut Vec<Event>,
    ) -> TakenIn {
        let (id, now) = (contact.id, self.counters.now);
        let is_free =
            |theirs: &Agent| self.agents.get(&theirs.id).is_some_and(|row| !row.has_call());
        let has_agents = engaged.agents.iter().all(is_free);
        let of_number =
            || self.numbers.get(&contact.called).filter(|row| row.tenant == contact.tenant);
        let queue = self.queues.get(&contact.queue).map(|row| row.id);
        let queue = queue.or_else(|| of_number().map(|row| row.queue));
        (contact.queue, contact.via) = (queue.unwrap_or(contact.queue), None);
        contact.also.clear();
        contact.preferred = contact.preferred.filter(|it| self.agents.contains(&it.agent));
        let is_unplaced = !has_agents && matches!(contact.state, ContactState::Calling { .. });
        if queue.is_none() || is_unplaced || self.check_class(&contact).is_err() {
            events.push(Event::ContactEnded {
                contact: Box::new(contact),
                reason: EndReason::Failed,
            });
            return TakenIn::Ended;
        }
        if has_agents {
            engaged.agents.iter().for_each(|theirs| self.take_state_of(theirs, events));
            engaged.offers.into_iter().for_each(|offer| self.insert_offer(offer));
            engaged.colleague.into_iter().for_each(|row| self.colleagues.insert(row));
            engaged.guests.into_iter().for_each(|row| self.guests.insert(row));
        } else {
            if let ContactState::Connected { since, .. } = contact.state {
                self.count_for(id, contact.counted_in(), |row, _| {
                    row.requeued += 1;
                    row.talk += now.since(since);
                });
                if contact.is_placed() {
                    self.count_for(id, contact.queue, |row, _| row.offered += 1);
                }
                (contact.talked, contact.entered) = (contact.talked + now.since(since), now);
            }
            (contact.state, contact.on_hold) = (ContactState::Queued, None);
            contact.ringing.clear();
        }
        let is_waiting = contact.is_waiting();
        self.insert_contact(contact);
        self.add_work(WorkItem::Rematch);
        if is_waiting {
            self.follow_in_time(id, Contact::follow);
            self.watch_staff(id);
        }
        if has_agents { TakenIn::AsItWas } else { TakenIn::WithoutAgents }
    }
}
