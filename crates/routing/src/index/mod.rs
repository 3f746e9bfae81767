//! Indexes over the rows: derived, never stored, rebuilt from the rows at any time.
//!
//! They make the cost of a decision grow with the number of sites and of lines, and with a 64th of the
//! candidates at worst, never with the number of contacts. Ready agents of a site stand in one [`board`] for
//! each order that queues ask for; contacts of a queue with equal requirements form one class, and stand in
//! the lines of its [`queue_lines`]; a requirement is tested against 64 agents at once ([`planes`], [`filter`]).
//! What is decided with them is in `matching`.

mod agents;
pub(crate) mod board;
mod boards;
mod channel_agents;
mod classes;
mod compare;
mod contacts;
mod dense;
pub(crate) mod filter;
pub(crate) mod indexed;
mod planes;
pub(crate) mod queue_lines;
pub(crate) mod site_seats;

use std::collections::{BTreeMap, BTreeSet};

use self::{
    board::{Fit, ReadyKey, Scope, Sites},
    channel_agents::ChannelAgents,
    dense::Dense,
    filter::{Attribute, Columns},
    indexed::{IndexedAgent, IndexedContact},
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
        AgentId, CalendarId, ContactId, OfferNumber, Ordinal, QueueId, SiteId, SkillId, TenantId,
    },
    name::{CallerNumber, Name},
    requirement::SharedRequirement,
    strategy::Strategy,
    time::ClusterTime,
};

/// What a deadline is for.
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

/// All indexes.
#[derive(Debug, Clone, Default)]
pub(crate) struct Index {
    pub(crate) site_by_name: BTreeMap<Name, SiteId>,
    pub(crate) skill_by_name: BTreeMap<(TenantId, Name), SkillId>,
    pub(crate) queue_by_name: BTreeMap<(TenantId, Name), QueueId>,
    pub(crate) agent_by_name: BTreeMap<(TenantId, Name), AgentId>,
    pub(crate) calendar_by_name: BTreeMap<(TenantId, Name), CalendarId>,
    pub(crate) tenant_by_name: BTreeMap<Name, TenantId>,
    /// What agents of each site do. No empty ones are kept.
    loads: Dense<SiteLoad>,
    /// What each tenant has.
    pub(crate) usage: BTreeMap<TenantId, Usage>,
    pub(crate) deadlines: BTreeSet<(ClusterTime, Deadline)>,
    columns: Columns,
    /// The agents who take contacts of each channel.
    agents_by_channel: [ChannelAgents; Channel::COUNT],
    /// Sites whose agents are offered nothing for now.
    shut: Vec<Column>,
    lines_by_queue: Dense<QueueLines>,
    classes: Vec<Option<Class>>,
    free_classes: Vec<ClassId>,
    /// Classes in use.
    class_count: usize,
    /// Classes that nobody uses, kept for the next contact of their kind, the longest unused first.
    idle_classes: BTreeSet<(u64, ClassId)>,
    idle_count: u64,
    /// The class of the contact that was touched last: a command asks for it again and again.
    latest_class: Option<(QueueId, ClassKey, ClassId)>,
    /// Contacts for which agents are held.
    confirming: usize,
    /// Lines of contacts that wait for one agent alone. No empty sets are kept.
    private: BTreeMap<AgentId, BTreeSet<(LineKind, WaitKey, ClassId)>>,
    /// Waiting contacts by queue and the site that they prefer. No zeros are kept.
    waiting_at: BTreeMap<(QueueId, SiteId), u32>,
    /// Live contacts that have a place in a queue beside their own. No zeros are kept.
    joined: BTreeMap<QueueId, u32>,
    /// How often queues and numbers name each agent. No zeros are kept.
    named: BTreeMap<AgentId, u32>,
    /// All contacts that wait for one agent alone, also those who stand in no line.
    waited_for: BTreeSet<(AgentId, ContactId)>,
    /// Contacts to be called back, by the number that was called and the one to call.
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

    /// Contacts with a place in the line of a queue that prefer a site.
    pub(crate) fn waiting_at(&self, queue: QueueId, site: SiteId) -> u32 {
        self.waiting_at.get(&(queue, site)).copied().unwrap_or(0)
    }

    fn channel_agents(&self, channel: Channel) -> &ChannelAgents {
        &self.agents_by_channel[channel as usize]
    }

    /// Agents at work who serve a queue, by the channel that has most of them.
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

    /// The first of every line of a queue, in their order.
    pub(crate) fn heads(&self, queue: QueueId, line_kind: LineKind) -> impl Iterator<Item = &Head> {
        self.lines_by_queue
            .get(queue.0)
            .into_iter()
            .flat_map(move |queue_lines| queue_lines.heads(line_kind))
    }

    /// Lines that somebody stands in, those of one's own included.
    pub(crate) fn line_count(&self) -> usize {
        let lines: usize = self
            .lines_by_queue
            .values()
            .map(|queue_lines| queue_lines.heads(LineKind::Waiting).len())
            .sum();
        lines + self.private.len()
    }

    /// True when somebody waits and somebody is ready, whether they fit or not.
    pub(crate) fn anybody_on_both_sides(&self) -> bool {
        self.boards().next().is_some()
            && (!self.private.is_empty() || self.all_heads(LineKind::Waiting).next().is_some())
    }

    fn boards(&self) -> impl Iterator<Item = (Order, &board::Board)> {
        self.agents_by_channel.iter().flat_map(|channel_agents| channel_agents.boards.iter())
    }

    /// Ready agents; who stands in several orders is counted for each.
    pub(crate) fn ready_count(&self) -> usize {
        self.boards().map(|(_, board)| board.len()).sum()
    }

    /// Ready agents.
    pub(crate) fn ready_agents(&self) -> BTreeSet<AgentId> {
        self.boards().flat_map(|(_, board)| board.iter()).map(|(.., agent)| agent).collect()
    }

    /// The first of every line of all queues, in no order.
    pub(crate) fn all_heads(&self, line_kind: LineKind) -> impl Iterator<Item = &Head> {
        self.lines_by_queue.values().flat_map(move |queue_lines| queue_lines.heads(line_kind))
    }

    /// Contacts that wait for this agent alone, in their order.
    pub(crate) fn private(
        &self,
        agent: AgentId,
        line_kind: LineKind,
    ) -> impl Iterator<Item = (WaitKey, ClassId)> {
        let all = self.private.get(&agent).into_iter().flatten();
        all.filter(move |(at, ..)| *at == line_kind).map(|(_, key, class)| (*key, *class))
    }

    /// Agents for whom contacts wait alone, each once.
    pub(crate) fn waited_for(&self) -> impl Iterator<Item = AgentId> {
        let mut last = None;
        let agents = self.waited_for.iter().map(|(agent, _)| *agent);
        agents.filter(move |agent| last.replace(*agent) != Some(*agent))
    }

    /// Contacts that wait for this agent alone.
    pub(crate) fn waiting_for(&self, agent: AgentId) -> impl Iterator<Item = ContactId> {
        let from = (agent, ContactId::default());
        let all = self.waited_for.range(from..).take_while(move |(other, _)| *other == agent);
        all.map(|(_, contact)| *contact)
    }

    /// The first of a queue who waits or is being confirmed, whoever may serve them. Looks at every line.
    pub(crate) fn first_of_queue(&self, queue: QueueId) -> Option<WaitKey> {
        let queue_lines = self.lines_by_queue.get(queue.0)?;
        let both = [LineKind::Waiting, LineKind::Confirming];
        let heads = both.into_iter().filter_map(|line_kind| queue_lines.heads(line_kind).first());
        let private = self.private.values().flatten();
        let private = private.filter(|(.., id)| self.class(*id).is_some_and(|c| c.queue == queue));
        heads.map(|head| head.key).chain(private.map(|(_, key, _)| *key)).min()
    }

    /// How many stand in the lines of a queue before a place, counted up to `most`. Those who wait for one
    /// agent alone stand in no line of the queue.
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

    /// Agents for whom alone contacts stand in a line.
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

    /// Of the ready agents who may serve a class, the first in the order of its queue, within a scope and after
    /// `after`.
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

    /// A site alone; `None`: nobody who takes this channel has ever worked there.
    pub(crate) fn only(&self, site: SiteId, channel: Channel) -> Option<Sites<'_>> {
        self.channel_agents(channel).seats_by_site.get(site.0)?.column.map(Sites::Only)
    }

    /// Notes that agents of a site may be offered something.
    pub(crate) fn open_site(&mut self, site: SiteId) {
        let column = self.columns.of(Attribute::Site(site));
        self.shut.retain(|other| *other != column);
    }

    /// Notes that agents of a site are offered nothing.
    pub(crate) fn shut_site(&mut self, site: SiteId) {
        let column = self.columns.of(Attribute::Site(site));
        if !self.shut.contains(&column) {
            self.shut.push(column);
        }
    }

    /// Who serves a queue; looks at all agents.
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

    /// When a calendar closes, as far as anybody has said what time it is.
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
