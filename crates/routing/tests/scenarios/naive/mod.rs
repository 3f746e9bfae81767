//! A slow, simple model of the queue.
//!
//! It applies the same commands to plain maps, without indexes, work lists or budgets. After each change it
//! repeats one rule until nothing matches: *the first waiting contact that some available agent may take is
//! offered to its best agent*. No agent skips a contact that is being confirmed and that they could take. The
//! model must agree with [`tandem_routing::state::State`] on every history. It copies the configuration from
//! the state under test and makes every decision itself.
//!
//! This file dispatches commands. `choice` has the matching rule, `people` agents and contacts, `sites`
//! sites, `expire` deadlines, `overflow` overflow, and `agree` the comparison.

mod accept;
mod agree;
mod also;
mod calendar;
mod callback;
mod channels;
mod choice;
mod expire;
mod overflow;
mod people;
mod sites;
mod skills;

use std::collections::{BTreeMap, BTreeSet};

use self::choice::{follow_row, set_place};
use tandem_routing::{
    AgentPhone, CallerLeg, Hold,
    command::{Command, Enqueue, OfferEnd},
    entity::{
        Agent, AgentInterval, Channel, Contact, ContactState, DeviceState, Direction, EndReason,
        LoginState, LogoutAfter, NotReadyReason, Number, Plan, Queue, QueueInterval, Site,
        SiteInterval, SiteState, Tally, Unreached, WorkState,
    },
    ids::{
        AgentId, CalendarId, ContactId, GroupId, OfferNumber, Ordinal, QueueId, SiteId, SkillId,
        TenantId,
    },
    limits::CONFIRM_HOLD_MS,
    name::{CallerNumber, Name},
    requirement::BoundRequirement,
    rules::{Stage, Target},
    state::State,
    time::{ClusterTime, Millis},
};

/// An agent's name, which is unique in the tenant.
type Who<'a> = (TenantId, &'a Name);

/// What the judge believes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Judge {
    now: ClusterTime,
    ordinal: Ordinal,
    last_offer: u64,
    sites: BTreeMap<SiteId, Site>,
    queues: BTreeMap<QueueId, Queue>,
    agents: BTreeMap<AgentId, Agent>,
    contacts: BTreeMap<ContactId, Contact>,
    /// Offer to its expiry.
    offers: BTreeMap<OfferNumber, (ContactId, AgentId, ClusterTime)>,
    /// When each offer was made.
    made: BTreeMap<OfferNumber, ClusterTime>,
    reservations: BTreeMap<(QueueId, CallerNumber), (ClusterTime, ClusterTime)>,
    /// Whom callers talked with last, and until when it is remembered.
    last_agents: BTreeMap<(QueueId, CallerNumber), (AgentId, ClusterTime)>,
    /// Whom each contact would have been offered to, had who was chosen not been there.
    seconds: BTreeMap<ContactId, Option<AgentId>>,
    /// What was counted, by intervals; kept for ever.
    queue_sums: BTreeMap<(u64, QueueId), QueueInterval>,
    site_sums: BTreeMap<(u64, SiteId), SiteInterval>,
    plans: BTreeMap<Ordinal, Plan>,
    /// Queues that an agent has left, in the running command.
    vacated: Vec<QueueId>,
    /// Queues with others rules than before, in the running command, whose contacts have taken them over.
    reconfigured: Vec<QueueId>,
    /// Queues that nobody waited in when several commands began that are one: who comes into them meanwhile
    /// goes by their new rules already, and is asked again in a while whether to go on.
    empty_before: BTreeSet<QueueId>,
    /// What time it was, and at which moment.
    wall: Option<(ClusterTime, u64)>,
    /// Hours of calendars, until when they say anything, and when they close next.
    calendars: BTreeMap<CalendarId, calendar::Hours>,
    agent_sums: BTreeMap<(u64, AgentId), AgentInterval>,
    /// By their names, as of the latest change of configuration.
    skills: BTreeMap<(TenantId, Name), SkillId>,
}

impl Judge {
    /// Begins an entry at this time, already clamped.
    pub(crate) fn begin_entry(&mut self, now: ClusterTime) {
        self.now = now;
    }

    /// Begins a command under this ordinal.
    pub(crate) fn begin_command(&mut self, ordinal: Ordinal) {
        self.ordinal = ordinal;
    }

    /// Follows a command that the state under test carried out (not one that it rejected).
    /// `state` is that state afterwards; only configuration is read from it.
    pub(crate) fn follow(&mut self, group: GroupId, command: &Command, state: &State) {
        self.take(group, command, state);
        self.settle();
    }

    /// Follows commands that the state under test carried out as one: people are brought together when all are
    /// done, and nobody leaves a queue before.
    pub(crate) fn follow_all(&mut self, group: GroupId, commands: &[Command], state: &State) {
        let is_empty = |queue: &QueueId| {
            !self.contacts.values().any(|row| row.is_waiting() && row.waits_in(*queue))
        };
        self.empty_before = self.queues.keys().copied().filter(is_empty).collect();
        let mut vacated: Vec<QueueId> = Vec::new();
        for queues in commands.iter().map(|command| self.vacated_by(command)) {
            // Who leaves one queue of an agent may come into the next; each is looked at once.
            if queues.iter().any(|queue| !self.empty_before.contains(queue)) {
                let new = queues.into_iter().filter(|queue| !vacated.contains(queue));
                let new: Vec<QueueId> = new.collect();
                vacated.extend(new);
            }
        }
        commands.iter().for_each(|command| self.take(group, command, state));
        self.empty_before.clear();
        self.vacated = vacated;
        self.settle();
    }

    /// The queues of an agent who is configured anew: they may have been the last who could serve somebody.
    fn vacated_by(&self, command: &Command) -> Vec<QueueId> {
        let (Command::PutAgent { tenant, agent } | Command::ConfigureAgent { tenant, agent, .. }) =
            command
        else {
            return Vec::new();
        };
        let row = self.agents.values().find(|row| row.tenant == *tenant && row.name == agent.name);
        row.map_or_else(Vec::new, |row| row.queues.iter().copied().collect())
    }

    fn take(&mut self, group: GroupId, command: &Command, state: &State) {
        match command {
            Command::PutAgent { .. } | Command::ConfigureAgent { .. } => {
                self.vacated.extend(self.vacated_by(command));
                self.copy_configuration(state);
            }
            Command::AnchorWall { utc } => self.anchor_wall(*utc),
            Command::SetWall { utc } => self.set_wall(*utc),
            Command::PutCalendar { tenant, calendar } => {
                self.copy_configuration(state);
                let mut rows = state.calendars().iter().filter(|row| row.tenant == *tenant);
                let id = rows.find(|row| row.name == calendar.name).map(|row| row.id);
                self.put_calendar(calendar, id);
            }
            Command::PutSite { .. }
            | Command::RemoveCalendar { .. }
            | Command::PutTenant { .. }
            | Command::RemoveTenant { .. }
            | Command::ChangeList { .. }
            | Command::RemoveAgent { .. }
            | Command::PutNumber { .. }
            | Command::RemoveNumber { .. }
            | Command::ConfigureNumber { .. }
            | Command::ContinueWork => self.copy_configuration(state),
            Command::RemoveSkill { tenant, skill, users } => {
                self.remove_skill(*tenant, skill, users);
            }
            // Nothing leads there, except what is on its way out itself.
            Command::RemoveQueue { tenant, queue } => {
                self.retire(*tenant, queue, &Target::Away, state);
            }
            Command::RetireQueue { tenant, queue, to } => self.retire(*tenant, queue, to, state),
            Command::PutQueue { tenant, queue } | Command::ConfigureQueue { tenant, queue, .. } => {
                self.copy_configuration(state);
                let is_meant = |row: &&Queue| {
                    let named = row.tenant == *tenant && row.name == queue.name;
                    named && !self.empty_before.contains(&row.id)
                };
                let changed: Vec<Queue> = self.queues.values().filter(is_meant).cloned().collect();
                for row in changed {
                    let waits = |c: &&Contact| c.waits_in(row.id) && c.is_waiting();
                    let waiting = self.contacts.values().filter(waits).map(|c| c.id);
                    let waiting: Vec<ContactId> = waiting.collect();
                    let any = !waiting.is_empty();
                    for id in waiting {
                        self.change(id, |contact, now| {
                            if contact.queue == row.id {
                                follow_row(contact, &row, now);
                            }
                        });
                        if self.contacts[&id].queue == row.id {
                            self.overflow_if_due(id);
                        }
                    }
                    if any {
                        self.reconfigured.push(row.id);
                    }
                }
            }
            Command::SetSiteState { site, state } => {
                let before = std::mem::replace(&mut self.site(site).state, *state);
                let opens = *state == SiteState::Open && before != SiteState::Open;
                if opens {
                    self.queues.values_mut().for_each(|queue| queue.assigned.clear());
                }
                self.move_waiting(opens);
            }
            Command::SetSiteCap { site, contacts_max } => {
                self.site(site).contacts_max = *contacts_max;
            }
            Command::SetSiteWeight { site, weight } => {
                self.site(site).weight = *weight;
                self.queues.values_mut().for_each(|queue| queue.assigned.clear());
                self.move_waiting(true);
            }
            Command::LogIn { tenant, agent, as_state } => self.log_in((*tenant, agent), as_state),
            Command::LogOut { tenant, agent } => self.log_out((*tenant, agent)),
            Command::SetReadiness { tenant, agent, to } => {
                self.set_readiness((*tenant, agent), to);
            }
            Command::Enqueue(_) if self.returns(command) => {}
            Command::Enqueue(enqueue) | Command::EnqueueWritten { enqueue, .. } => {
                let channel = channels::of(command);
                if let Some(number) = state.numbers().get(&enqueue.called)
                    && let Some(mut contact) =
                        self.newcomer(group, (enqueue, channel), number, state)
                {
                    let (id, queue) = (contact.id, self.queues[&contact.queue].clone());
                    self.reservations.remove(&(number.queue, enqueue.caller.clone()));
                    contact.preferred = self.preferred(&contact, number.prefers);
                    contact.serving = self.assign(&contact);
                    contact.widen_at = overflow::widen(&contact, &queue, self.now);
                    contact.came_as = self.comes_as(id, contact.queue);
                    self.sums(number.queue).offered += 1;
                    self.count_path(&contact);
                    self.contacts.insert(id, contact);
                    self.ask_again_if_unstaffed(id);
                }
            }
            Command::Accept { offer, contact } => self.accept(*offer, *contact),
            Command::Decline { offer, cause, .. } => {
                let then = self.after_decline(*offer, *cause);
                self.end_offer(*offer, Some(then), OfferEnd::Declined(*cause));
            }
            Command::SetPriority { contact, priority } => {
                let queue = self.queues[&self.contacts[contact].queue].clone();
                self.change(*contact, |row, _| {
                    row.priority = *priority;
                    row.placed = None;
                    set_place(row, &queue);
                });
            }
            Command::Place { contact, before } => self.place(*contact, *before),
            Command::ApplyPlan { .. } => {
                if let Some(plan) = state.plans().iter().next_back() {
                    self.plans.insert(plan.id, Plan { taken: 0, ..plan.clone() });
                    self.step_plan(plan.id);
                }
                self.plans.retain(|id, _| state.plans().contains(id));
            }
            Command::UndoPlan { plan, .. } => {
                self.leave_to_others(*plan);
                if let Some(row) = self.plans.get_mut(plan) {
                    row.direction = Direction::Back;
                }
                self.step_plan(*plan);
            }
            Command::ExtendWrapUp { tenant, agent, by } => {
                let agent = self.agent((*tenant, agent));
                let last = agent.after.and_then(|after| after.ends_by);
                if let (WorkState::WrapUp(until), Some(last)) = (&agent.work, last)
                    && last > *until
                {
                    agent.work = WorkState::WrapUp(ClusterTime(last.0.min(until.0 + by.0)));
                }
            }
            Command::Release { tenant, agent, to } => {
                let agent = (*tenant, agent);
                match self.agent(agent).work {
                    WorkState::Offered(number) => self.end_offer(number, None, OfferEnd::Withdrawn),
                    WorkState::Busy(contact) => match self.contacts[&contact].state {
                        ContactState::Calling { .. } => {
                            self.fail_to_reach(contact, Unreached::AgentGone);
                        }
                        _ => self.end(contact, EndReason::Operator),
                    },
                    _ => {}
                }
                self.take_all_from(agent);
                if self.agent(agent).login != LoginState::LoggedOut {
                    self.set_readiness(agent, to);
                }
            }
            Command::End { contact, reason } => self.end(*contact, *reason),
            Command::AnswerWritten { tenant, agent, contact, answer } => {
                self.answer((*tenant, agent), *contact, *answer);
            }
            Command::CallBack { contact, to } => self.promise(*contact, to.as_ref()),
            Command::ChangeSettings { .. } => {
                unreachable!("histories use the commands that it is turned into")
            }
            Command::RemoveTrunk { .. }
            | Command::RemovePhone { .. }
            | Command::RemoveFlow { .. }
            | Command::RemoveTeam { .. }
            | Command::RemoveCampaign { .. }
            | Command::RemoveForm { .. } => {
                unreachable!("histories have neither: they decide nothing in the queue")
            }
            Command::ExpireDue => self.expire(),
        }
    }

    /// A caller's contact in the queue that takes it; `None` where none does.
    fn newcomer(
        &self,
        group: GroupId,
        (enqueue, channel): (&Enqueue, Channel),
        number: &Number,
        state: &State,
    ) -> Option<Contact> {
        let place = self.reservations.get(&(number.queue, enqueue.caller.clone()));
        let arrival = ClusterTime(self.now.0.saturating_sub(enqueue.waited.0));
        let ingress = self.sites.values().find(|site| site.name == enqueue.ingress)?.id;
        let mut contact = Contact {
            id: ContactId { group, ordinal: self.ordinal },
            tenant: number.tenant,
            queue: number.queue,
            requirement: BoundRequirement::anybody().into(),
            own_requirement: number.requirement.clone(),
            priority: self.priority(number, &enqueue.caller, state),
            effective_arrival_ms: 0,
            arrival: place.map_or(arrival, |(arrival, _)| *arrival),
            admitted: self.now,
            ingress,
            serving: ingress,
            widen_at: None,
            wait_until: None,
            hold_until: None,
            left_by: None,
            caller: enqueue.caller.clone(),
            called: enqueue.called.clone(),
            state: ContactState::Queued,
            last_offer: None,
            offers: 0,
            stage: Stage::default(),
            stage_at: None,
            placed: None,
            preferred: None,
            decision: None,
            entered: self.now,
            visited: Vec::new(),
            failed_offers: Vec::new(),
            ringing: Vec::new(),
            came_as: 0,
            also: Vec::new(),
            via: None,
            talked: Millis(0),
            on_hold: None,
            channel,
            callback: None,
        };
        self.come(&mut contact).then_some(contact)
    }

    /// Follows [`State::set_device`].
    pub(crate) fn set_device(&mut self, agent: AgentId, device: DeviceState) {
        self.phone(agent, device);
        self.settle();
    }

    /// Follows [`State::unconfirm`].
    pub(crate) fn unconfirm(&mut self, id: ContactId) {
        let called_back = |contact: &Contact| contact.callback.is_some();
        if !self.is_call(id) || self.contacts.get(&id).is_some_and(called_back) {
            return;
        }
        self.end_all_offers(id);
        if let Some(contact) = self.contacts.get_mut(&id)
            && contact.state == ContactState::Queued
        {
            contact.state = ContactState::Unconfirmed;
            contact.hold_until = Some(ClusterTime(self.now.0 + CONFIRM_HOLD_MS));
        }
        self.settle();
    }

    /// Follows [`State::confirm`].
    pub(crate) fn confirm(&mut self, id: ContactId) {
        if let Some(contact) = self.contacts.get_mut(&id)
            && contact.state == ContactState::Unconfirmed
        {
            contact.state = ContactState::Queued;
            contact.hold_until = None;
        }
        self.settle();
    }

    /// Follows [`State::set_hold`].
    pub(crate) fn set_hold(&mut self, id: ContactId, hold: Hold) {
        let Some(contact) = self.contacts.get_mut(&id) else { return };
        match (hold, contact.on_hold) {
            (Hold::Begins, None) if matches!(contact.state, ContactState::Connected { .. }) => {
                contact.on_hold = Some(self.now);
            }
            (Hold::Ends, Some(since)) => {
                contact.on_hold = None;
                let (queue, held) = (contact.queue, self.now.0 - since.0);
                self.sums(queue).hold.0 += held;
            }
            _ => {}
        }
    }

    /// Follows [`State::offer_owner_lost`].
    pub(crate) fn offer_owner_lost(&mut self, number: OfferNumber) {
        if let Some((contact, agent, _)) = self.offers.get(&number).copied()
            && self.is_call(contact)
        {
            self.end_offer(number, None, OfferEnd::OwnerLost);
            self.phone(agent, DeviceState::Recovering);
        }
        self.settle();
    }

    /// Follows [`State::requeue`].
    pub(crate) fn requeue(&mut self, id: ContactId, caller: CallerLeg, phone: AgentPhone) {
        if self.is_call(id) {
            self.take_back(id, caller, phone);
        }
        self.settle();
    }

    /// A contact goes back into the line from the agent who has it.
    fn take_back(&mut self, id: ContactId, caller: CallerLeg, phone: AgentPhone) {
        if let Some(contact) = self.contacts.get_mut(&id)
            && let ContactState::Connected { agent, since, .. } = contact.state
        {
            contact.state = ContactState::Queued;
            if caller != CallerLeg::Held {
                contact.state = ContactState::Unconfirmed;
            }
            if caller == CallerLeg::InDoubt {
                contact.hold_until = Some(ClusterTime(self.now.0 + CONFIRM_HOLD_MS));
            }
            contact.last_offer = None;
            let held = contact.on_hold.take().map_or(0, |since| self.now.0 - since.0);
            contact.talked.0 += self.now.0 - since.0;
            contact.entered = self.now;
            let row = self.queues[&contact.queue].clone();
            let wrap_up = row.wrap_up.0;
            let then = match phone {
                AgentPhone::Failed => Some(WorkState::NotReady(NotReadyReason::DeviceFailed)),
                AgentPhone::LeftForTransfer => unreachable!("the simulation plays transfers"),
                AgentPhone::Answers => {
                    contact.left_by = Some(agent);
                    (wrap_up > 0).then_some(WorkState::WrapUp(ClusterTime(self.now.0 + wrap_up)))
                }
            };
            let queue = contact.queue;
            self.change(id, |contact, now| follow_row(contact, &row, now));
            let wraps_up = matches!(self.agents[&agent].work, WorkState::WrapUp(_));
            self.free(agent, id, then);
            if !wraps_up {
                self.limit_wrap_up(agent, queue);
            }
            let now = self.now;
            let sums = self.sums(queue);
            sums.requeued += 1;
            sums.talk.0 += now.0 - since.0;
            sums.hold.0 += held;
            if let Some(row) = self.agents.get_mut(&agent) {
                row.idle_since = self.now;
            }
            self.overflow_if_due(id);
        }
    }

    fn copy_configuration(&mut self, state: &State) {
        let skills = state.skills().iter();
        self.skills = skills.map(|row| ((row.tenant, row.name.clone()), row.id)).collect();
        self.sites = state.sites().iter().map(|row| (row.id, row.clone())).collect();
        let assigned: BTreeMap<QueueId, _> =
            self.queues.iter().map(|(id, row)| (*id, (row.assigned.clone(), row.moves))).collect();
        // One on its way out goes when the last contact has left it here, not when it has there.
        let leaving = |id: QueueId| self.contacts.values().any(|contact| contact.waits_in(id));
        self.queues.retain(|id, row| row.retiring.is_some() && leaving(*id));
        self.queues.extend(state.queues().iter().map(|row| (row.id, row.clone())));
        for (id, row) in &mut self.queues {
            (row.assigned, row.moves) = assigned.get(id).cloned().unwrap_or_default();
        }
        let known = std::mem::take(&mut self.agents);
        for row in state.agents().iter() {
            let agent = match known.get(&row.id) {
                None => Agent {
                    login: LoginState::LoggedOut,
                    work: WorkState::NotReady(NotReadyReason::Unspecified),
                    device: DeviceState::Unregistered,
                    idle_since: self.now,
                    work_since: self.now,
                    next_not_ready: None,
                    logout_after: LogoutAfter::No,
                    tally: Tally::default(),
                    turn: self.ordinal,
                    asked: BTreeMap::new(),
                    after: None,
                    counted: AgentInterval::default(),
                    missed_until: None,
                    hand: Vec::new(),
                    ..row.clone()
                },
                Some(agent) => Agent {
                    site: row.site,
                    skills: row.skills.clone(),
                    queues: row.queues.clone(),
                    tiers: row.tiers.clone(),
                    reserves: row.reserves.clone(),
                    attributes: row.attributes.clone(),
                    capacity: row.capacity,
                    ..agent.clone()
                },
            };
            self.agents.insert(row.id, agent);
            if let Some(agent) = self.agents.get_mut(&row.id) {
                agent.asked.retain(|queue, _| row.queues.contains(queue));
            }
        }
    }

    fn site(&mut self, name: &Name) -> &mut Site {
        self.sites
            .values_mut()
            .find(|site| site.name == *name)
            .unwrap_or_else(|| unreachable!("the state under test took site {name}"))
    }

    fn agent(&mut self, (tenant, name): Who<'_>) -> &mut Agent {
        self.agents
            .values_mut()
            .find(|agent| agent.tenant == tenant && agent.name == *name)
            .unwrap_or_else(|| unreachable!("the state under test took agent {name}"))
    }
}
