//! Call flows in the configuration, and the callers who come out of one.

use tandem_flow::{
    graph::{Action, Set},
    walk::CallFacts,
};

use super::{CallerLeg, contacts::Origin};
use crate::{
    command::{Enqueue, Event, Rejection, Reply, check},
    entity::{Agent, Channel, Number, Queue, SiteState},
    forecast::Arrived,
    ids::{AgentId, ContactId, GroupId, QueueId, SiteId, TenantId},
    limits::FLOWS_MAX,
    name::{CallerNumber, Name},
    requirement::{BoundRequirement, NamedRequirement},
    settings::{
        Kind, Value, Values,
        center::QUOTA_FLOWS,
        flow::{flow_of, pairs},
        number, queue,
    },
    state::State,
    time::Millis,
};

/// A caller, or their message, who has been with a flow and now enters a queue.
#[derive(Debug)]
pub struct Arrival<'a> {
    /// Given out when the call was admitted.
    pub id: ContactId,
    pub tenant: TenantId,
    pub call: Enqueue,
    /// `None`: the number's.
    pub queue: Option<&'a str>,
    /// The agent whose extension the caller has dialled, and how long they wait for them alone.
    pub prefers: Option<(AgentId, Millis)>,
    pub known: &'a CallFacts,
    pub comes: Comes,
}

/// How a caller comes from a flow into a queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Comes {
    OnTheLine(CallerLeg),
    /// A voicemail. Its caller has been told that it was taken, so a closed or full queue takes it too.
    AsMessage,
}

impl Number {
    /// One that is not in the configuration, and asks nothing but what its queue does.
    fn for_anybody(tenant: TenantId, number: Name, queue: QueueId) -> Self {
        let requirement = BoundRequirement::anybody().into();
        Self { tenant, number, queue, requirement, priority: 0, prefers: None, lists: [].into() }
    }
}

impl State {
    /// Whether a call to this number is let in, before it is known where it will wait. `in_flows` counts the tenant's
    /// callers who are on their way to a queue.
    ///
    /// # Errors
    /// As for [`Command::Enqueue`](crate::command::Command::Enqueue), except what depends on a queue.
    pub fn admits(
        &self,
        row: &Number,
        caller: &CallerNumber,
        site: &Name,
        in_flows: u32,
    ) -> Result<(), Rejection> {
        let ingress =
            self.site_named(site).ok_or_else(|| Rejection::SiteMustExist(site.clone()))?;
        if ingress.state == SiteState::Closed {
            return Err(Rejection::SiteMustBeOpen(site.clone()));
        }
        self.quota(
            row.tenant,
            "contacts",
            |usage| usage.contacts + in_flows,
            |quotas| quotas.contacts,
        )?;
        self.priority_of(row, caller).map(drop)
    }

    /// Queues a caller who was admitted earlier. The reply names another contact if they had been promised a callback.
    ///
    /// # Errors
    /// As for [`Command::Enqueue`](crate::command::Command::Enqueue).
    pub fn arrive(
        &mut self,
        arrival: &Arrival<'_>,
        events: &mut Vec<Event>,
    ) -> Result<Reply, Rejection> {
        let Arrival { id, tenant, call, known, comes, .. } = arrival;
        let mut number = self.number_for(arrival)?;
        // Lists let the caller in when they came.
        let listed = self.priority_of(&number, &call.caller).unwrap_or(number.priority);
        (number.priority, number.lists) = (known.priority.unwrap_or(listed), [].into());
        let mut asked =
            known.requirement.as_ref().and_then(|it| it.parse::<NamedRequirement>().ok());
        if arrival.prefers.is_some() {
            // The caller has chosen, whatever the number and the flow ask of an agent.
            (number.prefers, number.requirement, asked) =
                (arrival.prefers, BoundRequirement::anybody().into(), None);
        }
        // An agent or site that the flow names may be gone since.
        if let Some(asked) = asked.filter(|it| self.check_words(*tenant, [it], []).is_ok()) {
            let asked = self.bind(*tenant, &asked, &mut Vec::new());
            let both = [&number.requirement, &asked].map(|it| BoundRequirement::clone(it));
            number.requirement = BoundRequirement::All(both.into()).canonical().into();
        }
        let ingress = self.site_id(&call.ingress)?;
        let reply = self.put_in_line(*id, call, (&number, ingress), Origin::Later(*comes), events);
        self.run_work(events);
        reply.inspect_err(|why| self.count_refused_by(number.queue, why))
    }

    /// Queues a task that Tandem itself has for the agents of a queue but one. It counts as called under the queue's name.
    ///
    /// # Errors
    /// As for [`Command::Enqueue`](crate::command::Command::Enqueue).
    pub fn add_task(
        &mut self,
        id: ContactId,
        (tenant, queue): (TenantId, &Name),
        not_for: &Name,
        site: SiteId,
        events: &mut Vec<Event>,
    ) -> Result<(), Rejection> {
        let mut number =
            Number::for_anybody(tenant, queue.clone(), self.queue_to_use(tenant, queue)?.id);
        if let Some(agent) =
            self.agent_named(tenant, not_for).filter(|row| row.queues.contains(&number.queue))
        {
            number.requirement =
                BoundRequirement::Not(BoundRequirement::Agent(agent.id).into()).canonical().into();
        }
        let ingress =
            self.sites.get(&site).expect("the caller has looked the site up").name.clone();
        let call = Enqueue {
            called: queue.clone(),
            caller: CallerNumber::default(),
            ingress,
            waited: Millis(0),
        };
        let reply = self.put_in_line(id, &call, (&number, site), Origin::OwnTask, events);
        self.run_work(events);
        reply.map(drop)
    }

    /// Queues a contact like one that has come before, for a forecast.
    pub(crate) fn arrive_like(
        &mut self,
        like: &Arrived,
        events: &mut Vec<Event>,
    ) -> Result<Reply, Rejection> {
        let Arrived { tenant, queue, priority, ingress, channel, .. } = *like;
        let (called, requirement) = (like.called.clone(), like.requirement.clone());
        let site = self.sites.get(&ingress).filter(|_| self.queues.contains(&queue));
        let site = site.ok_or_else(|| Rejection::NumberMustExist(called.clone()))?.name.clone();
        let (number, lists) = (called.clone(), [].into());
        let number = Number { tenant, number, queue, requirement, priority, prefers: None, lists };
        let call =
            Enqueue { called, caller: CallerNumber::default(), ingress: site, waited: Millis(0) };
        let id = ContactId { group: GroupId::default(), ordinal: self.counters.ordinal };
        let reply =
            self.put_in_line(id, &call, (&number, ingress), Origin::Direct(channel), events);
        self.run_work(events);
        reply
    }

    /// The called number as if it led to the arrival's queue. It may have been removed during the call.
    fn number_for(&self, arrival: &Arrival<'_>) -> Result<Number, Rejection> {
        let (tenant, called) = (arrival.tenant, &arrival.call.called);
        let number = self.numbers.get(called).filter(|row| row.tenant == tenant).cloned();
        let named = arrival.queue.and_then(|name| self.queue_named(tenant, &name.parse().ok()?));
        match (number, named.map(|row| row.id)) {
            (Some(number), queue) => Ok(Number { queue: queue.unwrap_or(number.queue), ..number }),
            (None, Some(queue)) => Ok(Number::for_anybody(tenant, called.clone(), queue)),
            (None, None) => Err(Rejection::NumberMustExist(called.clone())),
        }
    }

    /// The queue in which a caller waits for an agent whose extension they have dialled: the called number's if the agent
    /// serves it, else another of theirs. `None` while the agent takes no calls.
    #[must_use]
    pub fn queue_to_reach(&self, agent: &Agent, called: &Name) -> Option<&Queue> {
        let takes_calls = agent.is_at_work_for(Channel::Voice)
            && agent.capacity.most(Channel::Voice) > 0
            && !agent.takes_no_more()
            && self.site_is_in_service(agent.site);
        if !takes_calls {
            return None;
        }
        let usual = self.numbers.get(called).map(|number| number.queue);
        let queues = agent.queues.iter().filter_map(|id| self.queues.get(id));
        let fits = |queue: &&Queue| {
            queue.tenant == agent.tenant
                && self.is_open(queue)
                && !agent.reserves.contains_key(&queue.id)
                && queue
                    .requirement_at(0, &BoundRequirement::anybody().into())
                    .is_met(&agent.abilities())
        };
        queues.filter(fits).min_by_key(|queue| Some(queue.id) != usual)
    }

    /// Whether a calendar is within its opening hours. An unknown one is, as for queues.
    #[must_use]
    pub fn is_calendar_open(&self, tenant: TenantId, name: &str) -> bool {
        let id = name.parse().ok().and_then(|name| self.calendar_id(tenant, &name).ok());
        let calendar = id.and_then(|id| self.calendars.get(&id));
        calendar.zip(self.utc()).is_none_or(|(calendar, utc)| calendar.is_open(utc))
    }

    /// Checks that all that a flow names exists.
    pub(super) fn admit_flow(
        &self,
        tenant: TenantId,
        name: &Name,
        values: &Values,
    ) -> Result<(), Rejection> {
        if self.flow_named(tenant, name.as_str()).is_none() {
            let flows = &self.index.extras.flows;
            check::room("flows", flows.len(), FLOWS_MAX)?;
            let with_it = || flows.keys().filter(|(owner, _)| *owner == tenant).count() as u64 + 1;
            self.check_quota(tenant, (&QUOTA_FLOWS, "flows"), with_it)?;
        }
        let unfit = || Rejection::SettingsMustFit { kind: Kind::Flow, name: name.clone() };
        let named = |text: &str| text.parse::<Name>().map_err(|_| unfit());
        for step in flow_of(values).steps {
            match &step.action {
                Action::Hours(calendar) => _ = self.calendar_id(tenant, &named(calendar)?)?,
                Action::Queue(queue) | Action::Voicemail { queue, .. } => {
                    self.queue_to_use(tenant, &named(queue)?)?;
                }
                Action::Set(Set { requirement: Some(text), .. }) => {
                    let asked: NamedRequirement = text.parse().map_err(|_| unfit())?;
                    self.check_words(tenant, [&asked], [])?;
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Checks that the flows exist to which a number or a queue leads.
    pub(super) fn admit_flows_named(
        &self,
        tenant: TenantId,
        values: &Values,
    ) -> Result<(), Rejection> {
        let exits = pairs::<char>(values.get(queue::EXIT_KEYS.key));
        let own = values.get(number::FLOW.key).and_then(Value::as_text);
        let mut flows = own.into_iter().chain(exits.values().map(String::as_str));
        let missing = flows.find(|name| self.flow_named(tenant, name).is_none());
        missing
            .and_then(|name| name.parse().ok())
            .map_or(Ok(()), |it| Err(Rejection::FlowMustExist(it)))
    }

    pub(super) fn remove_flow(
        &mut self,
        tenant: TenantId,
        name: &Name,
    ) -> Result<Reply, Rejection> {
        self.flow_named(tenant, name.as_str())
            .ok_or_else(|| Rejection::FlowMustExist(name.clone()))?;
        if let Some(user) = self.user_of_flow(tenant, name) {
            return Err(Rejection::MustNotBeNamed { named: (Kind::Flow, name.clone()), user });
        }
        self.check_no_campaign_names(tenant, Kind::Flow, name)?;
        self.check_no_form_names(tenant, Kind::Flow, name)?;
        self.drop_extras(Kind::Flow, tenant, name.clone());
        Ok(Reply::Done)
    }

    /// Refuses the removal of a queue or calendar that a flow, a campaign or a form names.
    pub(super) fn check_nothing_names(
        &self,
        tenant: TenantId,
        kind: Kind,
        name: &Name,
    ) -> Result<(), Rejection> {
        self.check_no_campaign_names(tenant, kind, name)?;
        self.check_no_form_names(tenant, kind, name)?;
        let names = |action: &Action| match action {
            Action::Hours(calendar) => kind == Kind::Calendar && calendar == name.as_str(),
            other => kind == Kind::Queue && other.queue() == Some(name.as_str()),
        };
        let mut flows = self.flows_of(tenant);
        let user = flows.find(|(_, flow)| flow.steps.iter().any(|step| names(&step.action)));
        user.map_or(Ok(()), |(flow, _)| {
            let (named, user) = ((kind, name.clone()), (Kind::Flow, flow.clone()));
            Err(Rejection::MustNotBeNamed { named, user })
        })
    }
}
