//! Indexes over the rows. They are derived, never stored, and can be rebuilt at any time.
//!
//! With them the cost of a decision grows with the number of sites and lines, and at worst with a 64th of the
//! candidates, but never with the number of contacts. Ready agents are on one [`board`] for each order that
//! queues use. A queue's contacts with equal requirements form a class and wait in its [`queue_lines`]. A
//! requirement is tested against 64 agents at once ([`planes`], [`filter`]). `matching` makes the decisions.

mod agents;
mod ahead;
pub(crate) mod board;
mod boards;
mod channel_agents;
mod classes;
mod compare;
mod contacts;
mod dense;
mod extras;
pub(crate) mod filter;
pub(crate) mod indexed;
pub(crate) mod inflow;
pub(crate) mod numbers;
mod planes;
pub(crate) mod queue_lines;
pub(crate) mod site_seats;

use std::collections::{BTreeMap, BTreeSet};

use self::{
    board::{Fit, ReadyKey, Scope, Sites},
    channel_agents::ChannelAgents,
    dense::Dense,
    extras::ExtrasIndex,
    filter::{Attribute, Columns},
    indexed::{IndexedAgent, IndexedContact},
    inflow::Inflow,
    numbers::NumbersIndex,
    planes::Column,
    queue_lines::{Class, ClassId, ClassKey, Head, Lane, LineKind, QueueLines},
    site_seats::{Order, Seat},
};
use crate::{
    entity::{
        Agent, Calendar, Channel, Contact, LastAgent, Offer, Plan, Reservation, Usage, WaitKey,
        WallAnchor,
    },
    ids::{
        AgentId, CalendarId, ContactId, OfferNumber, Ordinal, PhoneId, QueueId, SiteId, SkillId,
        TenantId,
    },
    name::{CallerNumber, Name},
    requirement::SharedRequirement,
    strategy::Strategy,
    time::ClusterTime,
};

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Deadline {
    Offer(OfferNumber),
    /// The end of a work state that ends by itself.
    Work(AgentId),
    Widen(ContactId),
    WaitMax(ContactId),
    Hold(ContactId),
    Stage(ContactId),
    Preferred(ContactId),
    Reservation(QueueId, CallerNumber),
    LastAgent(QueueId, CallerNumber),
    Plan(Ordinal),
    Calendar(CalendarId),
    /// An agent whose phone is out of reach counts as gone.
    Missed(AgentId),
    /// The next try of a callback, or the end of one.
    Callback(ContactId),
}

/// What the agents of a site do.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct SiteLoad {
    /// Logged in, with a phone.
    pub(crate) at_work: u32,
    /// Contacts that they have, or are offered.
    pub(crate) engaged: u32,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Index {
    pub(crate) site_by_name: BTreeMap<Name, SiteId>,
    pub(crate) skill_by_name: BTreeMap<(TenantId, Name), SkillId>,
    pub(crate) queue_by_name: BTreeMap<(TenantId, Name), QueueId>,
    pub(crate) agent_by_name: BTreeMap<(TenantId, Name), AgentId>,
    pub(crate) calendar_by_name: BTreeMap<(TenantId, Name), CalendarId>,
    pub(crate) tenant_by_name: BTreeMap<Name, TenantId>,
    pub(crate) phone_by_name: BTreeMap<(TenantId, Name), PhoneId>,
    pub(crate) extras: ExtrasIndex,
    pub(crate) numbers: NumbersIndex,
    pub(crate) queues_by_tenant: BTreeSet<(TenantId, QueueId)>,
    /// How many agents serve each queue, at work or not. No zeros are kept.
    served: BTreeMap<QueueId, u32>,
    /// All agents, by [`IndexedAgent::last_counted`].
    pub(crate) agents_by_last_counted: BTreeSet<(Option<ClusterTime>, AgentId)>,
    /// The load of each site. Empty entries are removed.
    loads: Dense<SiteLoad>,
    /// What each tenant has.
    pub(crate) usage: BTreeMap<TenantId, Usage>,
    pub(crate) deadlines: BTreeSet<(ClusterTime, Deadline)>,
    columns: Columns,
    /// The agents who take contacts of each channel.
    agents_by_channel: [ChannelAgents; Channel::COUNT],
    /// Sites whose agents currently get no offers.
    shut: Vec<Column>,
    lines_by_queue: Dense<QueueLines>,
    classes: Vec<Option<Class>>,
    free_classes: Vec<ClassId>,
    /// Classes in use.
    class_count: usize,
    /// Unused classes, cached for the next matching contact, longest unused first.
    idle_classes: BTreeSet<(u64, ClassId)>,
    idle_count: u64,
    /// Caches the class of the last contact touched, because one command looks it up many times.
    latest_class: Option<(QueueId, ClassKey, ClassId)>,
    /// Contacts for which agents are held.
    confirming: usize,
    /// Lines of contacts that wait exclusively for one agent. Empty sets are removed.
    private: BTreeMap<AgentId, BTreeSet<(LineKind, WaitKey, ClassId)>>,
    /// Waiting contacts by queue and the site that they prefer. No zeros are kept.
    waiting_at: BTreeMap<(QueueId, SiteId), u32>,
    /// Per queue, the live contacts of other queues that also wait in it. Zeros are removed.
    joined: BTreeMap<QueueId, u32>,
    /// How often queues and numbers name each agent. No zeros are kept.
    named: BTreeMap<AgentId, u32>,
    /// All contacts that wait exclusively for one agent, including those that are in no line.
    waited_for: BTreeSet<(AgentId, ContactId)>,
    /// Calls that have a place in a queue and stand in no line of a class: a phone rings for them, they rest, or
    /// they wait for one agent.
    calls_aside: BTreeSet<(QueueId, WaitKey)>,
    pub(crate) inflow: Inflow,
    /// Agents who would be at work if their phone showed a sign of life.
    pub(crate) waiting_for_phone: BTreeSet<AgentId>,
    /// Callback contacts, by the dialled number and the number to call back.
    pub(crate) callbacks: BTreeMap<(Name, CallerNumber), ContactId>,
}

// --- reading --------------------------------------------------------------------------------------

impl Index {
    pub(crate) fn class(&self, id: ClassId) -> Option<&Class> {
        self.classes.get(id.0 as usize)?.as_ref()
    }

    fn class_id(
        &self,
        queue: QueueId,
        lane: Lane,
        requirement: &SharedRequirement,
    ) -> Option<ClassId> {
        if let Some((latest, (its_lane, its_requirement), id)) = &self.latest_class
            && *latest == queue
            && *its_lane == lane
            && its_requirement.is_same(requirement)
        {
            return Some(*id);
        }
        let queue_lines = self.lines_by_queue.get(queue.0)?;
        let known = queue_lines.known.get(&(requirement.address(), lane));
        let known = known.filter(|(same, _)| same.is_same(requirement)).map(|(_, id)| *id);
        known.or_else(|| queue_lines.classes.get(&(lane, requirement.clone())).copied())
    }

    fn class_id_of(&self, indexed: &IndexedContact) -> Option<ClassId> {
        self.class_id(indexed.queue, indexed.lane, &indexed.requirement)
    }

    pub(crate) fn class_of(&self, contact: &Contact) -> Option<&Class> {
        self.class(self.class_id(contact.queue, Lane::of(contact), &contact.requirement)?)
    }

    pub(crate) fn class_count(&self) -> usize {
        self.class_count
    }

    /// Classes of a queue that are in use.
    pub(crate) fn class_count_of(&self, queue: QueueId) -> usize {
        let classes = self
            .lines_by_queue
            .get(queue.0)
            .into_iter()
            .flat_map(|queue_lines| queue_lines.classes.values());
        classes.filter_map(|id| self.class(*id)).filter(|class| class.uses > 0).count()
    }

    pub(crate) fn has_class_of(&self, contact: &Contact) -> bool {
        self.class_of(contact).is_some_and(|class| class.uses > 0)
    }

    pub(crate) fn queue_len(&self, queue: QueueId) -> u32 {
        self.lines_by_queue.get(queue.0).map_or(0, |queue_lines| queue_lines.len)
    }

    /// The number of a queue's waiting contacts that prefer a site.
    pub(crate) fn waiting_at(&self, queue: QueueId, site: SiteId) -> u32 {
        self.waiting_at.get(&(queue, site)).copied().unwrap_or(0)
    }

    fn channel_agents(&self, channel: Channel) -> &ChannelAgents {
        &self.agents_by_channel[channel as usize]
    }

    /// The number of agents at work who serve a queue, on the channel that has the most.
    pub(crate) fn staff_of(&self, queue: QueueId) -> u32 {
        let each = self
            .agents_by_channel
            .iter()
            .map(|channel_agents| channel_agents.staff_of(queue, &self.columns));
        each.max().unwrap_or(0)
    }

    /// True when somebody who may serve a contact, in any of its queues, is at work somewhere.
    pub(crate) fn is_anybody_there_for(&self, contact: &Contact) -> bool {
        let here = |contact: &Contact| {
            let class = self.class_of(contact);
            class.is_some_and(|class| {
                self.sites_with_agents().any(|site| self.is_staffed(class, site))
            })
        };
        here(contact) || contact.elsewhere().any(|other| here(&other))
    }

    /// True when somebody is at work for each contact that has a place in a queue.
    pub(crate) fn is_staffed_for_all(&self, queue: QueueId) -> bool {
        let classes = self
            .lines_by_queue
            .get(queue.0)
            .into_iter()
            .flat_map(|queue_lines| queue_lines.classes.values());
        let mut classes = classes.filter_map(|id| self.class(*id)).filter(|class| class.uses > 0);
        classes.all(|class| self.sites_with_agents().any(|site| self.is_staffed(class, site)))
    }

    /// True when somebody who may serve a contact in its first queue is at work at a site.
    pub(crate) fn is_staffed_for(&self, contact: &Contact, site: SiteId) -> bool {
        self.class_of(contact).is_some_and(|class| self.is_staffed(class, site))
    }

    pub(crate) fn load_of(&self, site: SiteId) -> SiteLoad {
        self.loads.get(site.0).copied().unwrap_or_default()
    }

    /// Agents at work at a site who serve a contact's queue and take its channel.
    pub(crate) fn staff_at(&self, contact: &Contact, site: SiteId) -> u32 {
        self.channel_agents(contact.channel).staff_at(contact.queue, site, &self.columns)
    }

    /// The agents who are at work for calls at a site, and have an attribute. It looks at 64 seats at once.
    pub(crate) fn at_work_with(
        &self,
        attribute: Attribute,
        site: SiteId,
    ) -> impl Iterator<Item = AgentId> {
        let site_seats = self.channel_agents(Channel::Voice).seats_by_site.get(site.0);
        let found = site_seats.zip(self.columns.find(attribute));
        found.into_iter().flat_map(|(site_seats, column)| site_seats.at_work(column))
    }

    /// True while some agent serves a queue, at work or not.
    pub(crate) fn is_served(&self, queue: QueueId) -> bool {
        self.served.contains_key(&queue)
    }

    fn change_load(&mut self, before: Option<&IndexedAgent>, after: Option<&IndexedAgent>) {
        let share = |agent: Option<&IndexedAgent>| {
            let agent = agent?;
            let (at_work, engaged) = (u32::from(agent.at_work), agent.engaged);
            Some((agent.site, SiteLoad { at_work, engaged }))
        };
        let (was, is) = (share(before), share(after));
        if was == is {
            return;
        }
        if let Some((site, was)) = was
            && let Some(load) = self.loads.get_mut(site.0)
        {
            load.at_work -= was.at_work;
            load.engaged -= was.engaged;
            if *load == SiteLoad::default() {
                self.loads.remove(site.0);
            }
        }
        if let Some((site, is)) = is.filter(|(_, is)| *is != SiteLoad::default()) {
            let load = self.loads.or_default(site.0);
            load.at_work += is.at_work;
            load.engaged += is.engaged;
        }
    }

    pub(crate) fn sites_with_agents(&self) -> impl Iterator<Item = SiteId> {
        let sites = self
            .agents_by_channel
            .iter()
            .flat_map(|channel_agents| channel_agents.seats_by_site.iter());
        sites.map(|(site, _)| SiteId(site))
    }

    /// The heads of a queue's lines, in order.
    pub(crate) fn heads(&self, queue: QueueId, line_kind: LineKind) -> impl Iterator<Item = &Head> {
        self.lines_by_queue
            .get(queue.0)
            .into_iter()
            .flat_map(move |queue_lines| queue_lines.heads(line_kind))
    }

    /// The number of non-empty lines, including those for single agents.
    pub(crate) fn line_count(&self) -> usize {
        let lines: usize = self
            .lines_by_queue
            .values()
            .map(|queue_lines| queue_lines.heads(LineKind::Waiting).len())
            .sum();
        lines + self.private.len()
    }

    /// True when some contact waits and some agent is ready, whether or not they fit.
    pub(crate) fn anybody_on_both_sides(&self) -> bool {
        self.boards().next().is_some()
            && (!self.private.is_empty() || self.all_heads(LineKind::Waiting).next().is_some())
    }

    fn boards(&self) -> impl Iterator<Item = (Order, &board::Board)> {
        self.agents_by_channel.iter().flat_map(|channel_agents| channel_agents.boards.iter())
    }

    /// The number of ready agents. An agent counts once per board.
    pub(crate) fn ready_count(&self) -> usize {
        self.boards().map(|(_, board)| board.len()).sum()
    }

    pub(crate) fn ready_agents(&self) -> BTreeSet<AgentId> {
        self.boards().flat_map(|(_, board)| board.iter()).map(|(.., agent)| agent).collect()
    }

    /// The heads of all lines of all queues, unordered.
    pub(crate) fn all_heads(&self, line_kind: LineKind) -> impl Iterator<Item = &Head> {
        self.lines_by_queue.values().flat_map(move |queue_lines| queue_lines.heads(line_kind))
    }

    /// The contacts in this agent's own line, in order.
    pub(crate) fn private(
        &self,
        agent: AgentId,
        line_kind: LineKind,
    ) -> impl Iterator<Item = (WaitKey, ClassId)> {
        let all = self.private.get(&agent).into_iter().flatten();
        all.filter(move |(at, ..)| *at == line_kind).map(|(_, key, class)| (*key, *class))
    }

    /// The distinct agents that contacts wait for exclusively.
    pub(crate) fn waited_for(&self) -> impl Iterator<Item = AgentId> {
        let mut last = None;
        let agents = self.waited_for.iter().map(|(agent, _)| *agent);
        agents.filter(move |agent| last.replace(*agent) != Some(*agent))
    }

    /// The contacts that wait exclusively for this agent.
    pub(crate) fn waiting_for(&self, agent: AgentId) -> impl Iterator<Item = ContactId> {
        let from = (agent, ContactId::default());
        let all = self.waited_for.range(from..).take_while(move |(other, _)| *other == agent);
        all.map(|(_, contact)| *contact)
    }

    /// The first contact of a queue that waits or is being confirmed. Scans every line.
    pub(crate) fn first_of_queue(&self, queue: QueueId) -> Option<WaitKey> {
        let queue_lines = self.lines_by_queue.get(queue.0)?;
        let both = [LineKind::Waiting, LineKind::Confirming];
        let heads = both.into_iter().filter_map(|line_kind| queue_lines.heads(line_kind).first());
        let private = self.private.values().flatten();
        let private = private.filter(|(.., id)| self.class(*id).is_some_and(|c| c.queue == queue));
        heads.map(|head| head.key).chain(private.map(|(_, key, _)| *key)).min()
    }

    /// Counts the contacts ahead of `key` in a queue, up to `most`. Contacts that wait exclusively for one
    /// agent do not count.
    pub(crate) fn waiting_before(&self, queue: QueueId, key: WaitKey, most: usize) -> usize {
        let classes = self
            .lines_by_queue
            .get(queue.0)
            .into_iter()
            .flat_map(|queue_lines| queue_lines.classes.values());
        let classes = classes.filter_map(|id| self.class(*id));
        let lines = classes.flat_map(|class| [&class.waiting, &class.confirming]);
        lines.flat_map(|line| line.before(key)).take(most).count()
    }

    /// True when contacts of other queues have a place in this one as well.
    pub(crate) fn is_joined(&self, queue: QueueId) -> bool {
        self.joined.contains_key(&queue)
    }

    /// The agents whose own line is not empty.
    pub(crate) fn agents_waited_for(&self) -> impl Iterator<Item = AgentId> {
        self.private.keys().copied()
    }

    /// True while agents are held for some contact.
    pub(crate) fn is_confirming(&self) -> bool {
        self.confirming > 0
    }

    /// True when this agent serves the queue of a class and meets its requirement.
    pub(crate) fn meets(&self, agent: AgentId, class: &Class) -> bool {
        self.channel_agents(class.channel()).passes(&class.filter, agent)
    }

    /// True when somebody who serves a class is at work at a site.
    pub(crate) fn is_staffed(&self, class: &Class, site: SiteId) -> bool {
        self.channel_agents(class.channel()).is_staffed(&class.filter, site)
    }

    /// The first ready agent after `after`, in the queue's order, who may serve the class and is within the
    /// scope.
    pub(crate) fn first_ready(
        &self,
        class: &Class,
        scope: &Scope<'_>,
        after: Option<ReadyKey>,
    ) -> Option<ReadyKey> {
        let strategy = self.lines_by_queue.get(class.queue.0)?.strategy;
        let board =
            self.channel_agents(class.channel()).boards.get(Order::of(strategy, class.queue))?;
        match strategy {
            Strategy::MostSkilled => board.best_fit(&class.filter, scope, Fit::Highest, after),
            Strategy::LeastSkilled => board.best_fit(&class.filter, scope, Fit::Lowest, after),
            _ => board.first_to_pass(&class.filter, scope, after),
        }
    }

    /// All sites whose agents may be offered something now.
    pub(crate) fn open_sites(&self) -> Sites<'_> {
        Sites::AllBut(&self.shut)
    }

    /// One site only; `None` if no agent of this channel has ever worked there.
    pub(crate) fn only(&self, site: SiteId, channel: Channel) -> Option<Sites<'_>> {
        self.channel_agents(channel).seats_by_site.get(site.0)?.column.map(Sites::Only)
    }

    /// Allows offers to the agents of a site.
    pub(crate) fn open_site(&mut self, site: SiteId) {
        let column = self.columns.of(Attribute::Site(site));
        self.shut.retain(|other| *other != column);
    }

    /// Stops offers to the agents of a site.
    pub(crate) fn shut_site(&mut self, site: SiteId) {
        let column = self.columns.of(Attribute::Site(site));
        if !self.shut.contains(&column) {
            self.shut.push(column);
        }
    }

    /// The agents who serve a queue. Scans all agents.
    pub(crate) fn agents_of_queue(&self, queue: QueueId) -> impl Iterator<Item = AgentId> {
        let column = self.columns.find(Attribute::Queue(queue));
        let serves = move |seat: &Seat| seat.levels.iter().any(|(at, _)| Some(*at) == column);
        let seats =
            self.agents_by_channel.iter().flat_map(|channel_agents| channel_agents.seats.iter());
        seats.filter(move |(_, seat)| serves(seat)).map(|(agent, _)| AgentId(agent))
    }
}

// --- deadlines ------------------------------------------------------------------------------------

impl Index {
    pub(crate) fn offer_deadline(offer: &Offer) -> (ClusterTime, Deadline) {
        (offer.expires, Deadline::Offer(offer.number))
    }

    pub(crate) fn reservation_deadline(row: &Reservation) -> (ClusterTime, Deadline) {
        (row.expires, Deadline::Reservation(row.queue, row.caller.clone()))
    }

    pub(crate) fn plan_deadline(plan: &Plan) -> Option<(ClusterTime, Deadline)> {
        plan.next_at.map(|at| (at, Deadline::Plan(plan.id)))
    }

    /// When a calendar closes; `None` until the log has a wall-time anchor.
    pub(crate) fn calendar_deadline(
        calendar: &Calendar,
        wall: Option<WallAnchor>,
    ) -> Option<(ClusterTime, Deadline)> {
        Some((wall?.moment_of(calendar.closes?), Deadline::Calendar(calendar.id)))
    }

    pub(crate) fn last_agent_deadline(row: &LastAgent) -> (ClusterTime, Deadline) {
        (row.expires, Deadline::LastAgent(row.queue, row.caller.clone()))
    }
}

fn agent_deadlines(agent: &Agent) -> impl Iterator<Item = (ClusterTime, Deadline)> {
    let work = agent.work.ends_at().map(|until| (until, Deadline::Work(agent.id)));
    let missed = agent.missed_until.map(|until| (until, Deadline::Missed(agent.id)));
    work.into_iter().chain(missed)
}
