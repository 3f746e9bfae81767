//! The queue's replicated state: rows, and indexes derived from them.
//!
//! Every change of an indexed row goes through the methods here, which keep the indexes true. The
//! rules (who is offered what, what a command does) are in `apply` and `matching`.

mod breaks;
mod clocks;
mod common;
mod counting;
mod log;
mod numbers;
mod rows;

pub use rows::Rows;

use self::{common::Common, counting::Spent};
use crate::{
    apply::Apart,
    entity::{
        Agent, AgentInterval, BreakInterval, Calendar, Channel, Colleague, Contact, Counters,
        Guest, LastAgent, ListedCaller, Number, Offer, Phone, Plan, Queue, QueueInterval,
        Reservation, Site, SiteInterval, Skill, Tenant, WaitKey, WallAnchor, Work, WorkItem,
    },
    ids::{AgentId, CalendarId, ContactId, OfferNumber, QueueId, SiteId, SkillId, TenantId},
    index::{
        Index,
        indexed::{IndexedAgent, IndexedContact},
    },
    name::{CallerNumber, Name},
    settings::{Extras, Kind},
    table::{MACHINE_VERSION, Table},
    tables,
    time::{ClusterTime, UtcMillis},
};

tables! {
    /// Rows of the queue and their indexes. Equal rows give equal behaviour on every node.
    #[derive(Debug, Clone, Default)]
    pub struct State {
        tables {
            /// Written once an entry.
            counters_row: Counters { alone: Local, erasure: NoCaller },
            pub(crate) sites: Site { alone: Local, erasure: NoCaller },
            pub(crate) skills: Skill { alone: Read, erasure: NoCaller },
            pub(crate) queues: Queue { alone: Local, erasure: NoCaller },
            pub(crate) numbers: Number { alone: Read, erasure: NoCaller },
            pub(crate) agents: Agent { alone: Merged, erasure: NoCaller },
            pub(crate) contacts: Contact { alone: Merged, erasure: Passing },
            pub(crate) offers: Offer { alone: Merged, erasure: NoCaller },
            pub(crate) reservations: Reservation { alone: Local, erasure: By(Self::erase_reservations) },
            pub(crate) work: Work { alone: Local, erasure: NoCaller },
            pub(crate) last_agents: LastAgent { alone: Local, erasure: By(Self::erase_last_agents) },
            pub(crate) queue_intervals: QueueInterval { alone: Added, erasure: NoCaller },
            pub(crate) site_intervals: SiteInterval { alone: Added, erasure: NoCaller },
            pub(crate) plans: Plan { alone: LeftOut, erasure: NoCaller },
            pub(crate) agent_intervals: AgentInterval { alone: Added, erasure: NoCaller },
            pub(crate) calendars: Calendar { alone: Local, erasure: NoCaller },
            pub(crate) tenants: Tenant { alone: Read, erasure: NoCaller },
            /// An erasure must not take a caller off a do-not-call list.
            pub(crate) listed: ListedCaller { alone: Read, erasure: Kept },
            pub(crate) extras: Extras { alone: Read, erasure: NoCaller },
            pub(crate) phones: Phone { alone: Read, erasure: NoCaller },
            pub(crate) colleagues: Colleague { alone: Merged, erasure: NoCaller },
            pub(crate) break_intervals: BreakInterval { alone: Added, erasure: NoCaller },
            pub(crate) guests: Guest { alone: Merged, erasure: NoCaller },
        }
        pub(crate) counters: Counters,
        /// As the last command left them: what an undo goes back to.
        committed: Counters,
        pub(crate) index: Index,
        pub(crate) apart: Apart,
        /// Empty but while rows are loaded.
        common: Common,
        /// Steps of bulk work that the running entry may still do.
        steps_left: usize,
        rules: Rules,
        former_clocks: Vec<WallAnchor>,
        /// The beginning of the cluster's open interval, and its quarter of an hour.
        open_quarter: Option<(ClusterTime, UtcMillis)>,
    }
}

/// The machine version whose rules are in force.
#[derive(Debug, Clone, Copy)]
struct Rules(u16);

impl Default for Rules {
    fn default() -> Self {
        Self(MACHINE_VERSION)
    }
}

// --- reading ------------------------------------------------------------------------------------

impl State {
    /// ClusterTime of the last applied entry.
    #[must_use]
    pub fn now(&self) -> ClusterTime {
        self.counters.now
    }

    /// Goes by the rules of this machine version: every node in the same entry.
    pub fn go_by(&mut self, machine_version: u16) {
        self.rules = Rules(machine_version);
    }

    /// True when what came with this machine version is in force.
    pub fn goes_by(&self, since: u16) -> bool {
        self.rules.0 >= since
    }

    /// Counters and clock.
    #[must_use]
    pub fn counters(&self) -> &Counters {
        &self.counters
    }

    /// All sites.
    #[must_use]
    pub fn sites(&self) -> &Table<Site> {
        &self.sites
    }

    /// All skills.
    #[must_use]
    pub fn skills(&self) -> &Table<Skill> {
        &self.skills
    }

    /// All queues.
    #[must_use]
    pub fn queues(&self) -> &Table<Queue> {
        &self.queues
    }

    /// All called numbers.
    #[must_use]
    pub fn numbers(&self) -> &Table<Number> {
        &self.numbers
    }

    /// All agents.
    #[must_use]
    pub fn agents(&self) -> &Table<Agent> {
        &self.agents
    }

    /// All live contacts.
    #[must_use]
    pub fn contacts(&self) -> &Table<Contact> {
        &self.contacts
    }

    /// All current offers.
    #[must_use]
    pub fn offers(&self) -> &Table<Offer> {
        &self.offers
    }

    /// The agents who are consulted, by contact.
    #[must_use]
    pub fn colleagues(&self) -> &Table<Colleague> {
        &self.colleagues
    }

    /// The colleagues of one contact who are guests of its conference.
    pub fn guests_of(&self, contact: ContactId) -> impl Iterator<Item = &Guest> {
        let rows = self.guests.iter_from(&(contact, OfferNumber::default()));
        rows.take_while(move |row| row.0.contact == contact)
    }

    /// All colleagues of one contact: its guests, and then the one whom its agent has called last.
    pub fn colleagues_of(&self, contact: ContactId) -> impl Iterator<Item = &Colleague> {
        self.guests_of(contact).map(|row| &row.0).chain(self.colleagues.get(&contact))
    }

    /// The same for all contacts.
    pub fn all_colleagues(&self) -> impl Iterator<Item = &Colleague> {
        self.guests.iter().map(|row| &row.0).chain(self.colleagues.iter())
    }

    /// All reserved places.
    #[must_use]
    pub fn reservations(&self) -> &Table<Reservation> {
        &self.reservations
    }

    /// Conversations that are remembered for callers who come back.
    #[must_use]
    pub fn last_agents(&self) -> &Table<LastAgent> {
        &self.last_agents
    }

    /// What was counted of each queue, by intervals.
    #[must_use]
    pub fn queue_intervals(&self) -> &Table<QueueInterval> {
        &self.queue_intervals
    }

    /// What was counted of each site's agents, by intervals.
    #[must_use]
    pub fn site_intervals(&self) -> &Table<SiteInterval> {
        &self.site_intervals
    }

    /// What was counted of each agent, by intervals; the running one is in the agent's row.
    #[must_use]
    pub fn agent_intervals(&self) -> &Table<AgentInterval> {
        &self.agent_intervals
    }

    /// All opening hours.
    #[must_use]
    pub fn calendars(&self) -> &Table<Calendar> {
        &self.calendars
    }

    /// All tenants that have a row.
    #[must_use]
    pub fn tenants(&self) -> &Table<Tenant> {
        &self.tenants
    }

    /// All callers in lists.
    #[must_use]
    pub fn listed(&self) -> &Table<ListedCaller> {
        &self.listed
    }

    /// Rebalance plans, the oldest first.
    #[must_use]
    pub fn plans(&self) -> &Table<Plan> {
        &self.plans
    }

    /// The site of this name.
    #[must_use]
    pub fn site_named(&self, name: &Name) -> Option<&Site> {
        self.index.site_by_name.get(name).and_then(|id| self.sites.get(id))
    }

    /// The queue of this name.
    #[must_use]
    pub fn queue_named(&self, tenant: TenantId, name: &Name) -> Option<&Queue> {
        let id = self.index.queue_by_name.get(&(tenant, name.clone()))?;
        self.queues.get(id)
    }

    /// A tenant's queues, the oldest first.
    pub fn queues_of_tenant(&self, tenant: TenantId) -> impl Iterator<Item = &Queue> {
        let from = self.index.queues_by_tenant.range((tenant, QueueId(0))..);
        from.take_while(move |(of, _)| *of == tenant).filter_map(|(_, id)| self.queues.get(id))
    }

    /// The calendar of this name.
    #[must_use]
    pub fn calendar_named(&self, tenant: TenantId, name: &Name) -> Option<&Calendar> {
        self.calendars.get(self.index.calendar_by_name.get(&(tenant, name.clone()))?)
    }

    /// The agent of this name.
    #[must_use]
    pub fn agent_named(&self, tenant: TenantId, name: &Name) -> Option<&Agent> {
        let id = self.index.agent_by_name.get(&(tenant, name.clone()))?;
        self.agents.get(id)
    }

    /// Contacts with a place in the line of this queue.
    #[must_use]
    pub fn queue_len(&self, queue: QueueId) -> u32 {
        self.index.queue_len(queue)
    }

    /// How many wait in a queue before a place, counted up to `most`: callers whose agent's phone rings, and
    /// those who wait for one agent alone, are not among them.
    #[must_use]
    pub fn waiting_before(&self, queue: QueueId, place: WaitKey, most: usize) -> usize {
        self.index.waiting_before(queue, place, most)
    }

    /// When the next deadline is due, if there is one.
    #[must_use]
    pub fn next_deadline(&self) -> Option<ClusterTime> {
        self.index.deadlines.first().map(|(at, _)| *at)
    }

    /// True when the work list is not empty: the leader should propose `ContinueWork`.
    #[must_use]
    pub fn has_work(&self) -> bool {
        !self.work.is_empty()
    }

    /// True when an agent can be offered a contact now.
    #[must_use]
    pub fn is_available(&self, agent: &Agent) -> bool {
        agent.is_waiting() && self.site_takes_contacts(agent.site)
    }

    /// True when an agent can be offered a contact of this channel now.
    #[must_use]
    pub fn is_available_for(&self, agent: &Agent, channel: Channel) -> bool {
        agent.takes().has(channel) && self.site_takes_contacts(agent.site)
    }

    /// True when a site's agents may be offered contacts now.
    #[must_use]
    pub fn site_takes_contacts(&self, site: SiteId) -> bool {
        let Some(row) = self.sites.get(&site) else { return false };
        row.takes_contacts() && !self.is_full(row)
    }

    /// True when a site is open and has a weight.
    pub(crate) fn site_is_in_service(&self, site: SiteId) -> bool {
        self.sites.get(&site).is_some_and(Site::takes_contacts)
    }

    /// True when a site's agents have as many contacts as its cap allows.
    #[must_use]
    pub fn site_is_full(&self, site: SiteId) -> bool {
        self.sites.get(&site).is_some_and(|row| self.is_full(row))
    }

    fn is_full(&self, site: &Site) -> bool {
        site.contacts_max.is_some_and(|cap| self.index.load_of(site.id).engaged >= cap)
    }
}

// --- writing: keeps the indexes true -------------------------------------------------------------

impl State {
    /// Changes an agent's states. The closure must not change id, tenant, or what they are able to do: that is
    /// for [`State::configure_agent`].
    pub(crate) fn update_agent(&mut self, id: AgentId, change: impl FnOnce(&mut Agent)) {
        let Some(site) = self.agents.get(&id).map(|row| row.site) else { return };
        let was_full = self.site_is_full(site);
        let quarter = self.quarter_of_agents();
        // The side that has their phone counts their time.
        let uncounted_until = self.is_away(id).then_some(self.counters.now);
        let index = &mut self.index;
        let mut may_take_more = false;
        let changed = self.agents.update(&id, |row| {
            row.work_since = uncounted_until.unwrap_or(row.work_since);
            let (indexed, since, counted) = (IndexedAgent::of(row), row.work_since, row.counted);
            let (work, after) = (row.work.clone(), row.after);
            quarter.enter(row);
            change(row);
            quarter.leave(row, &counted);
            index.change_agent(&indexed, row);
            // Who takes one contact at a time is brought together with the next by whoever freed them.
            may_take_more =
                !row.capacity.is_calls_alone() && !row.takes().are_within(indexed.takes);
            let over = counted.start != row.counted.start && !counted.is_empty();
            let (agent, tenant) = (id, row.tenant);
            let was = row.work_since.since(since).0 > 0 && indexed.logged_in;
            let spent = was.then_some(Spent { agent, tenant, site, work, after, since });
            (over.then_some(counted), spent, row.takes_no_more())
        });
        let Some((over, spent, takes_no_more)) = changed else { return };
        self.check_full(site, was_full);
        if may_take_more && self.index.anybody_on_both_sides() {
            self.add_work(WorkItem::Rematch);
        }
        self.keep_counted(over);
        if let Some(spent) = spent {
            self.count_spent(&spent);
        }
        if takes_no_more {
            self.nobody_waits_for(id);
        }
    }

    /// Who waits for an agent alone who takes nothing for now waits for anybody, as if they had left.
    fn nobody_waits_for(&mut self, id: AgentId) {
        let is_waited_for = self.index.waiting_for(id).next().is_some();
        if is_waited_for {
            self.add_work(WorkItem::SetFree { agent: id });
            self.add_work(WorkItem::Rematch);
        }
    }

    /// Changes what an agent is able to do, where they sit, and whom they serve. The closure must not change id,
    /// tenant, or states.
    pub(crate) fn configure_agent(&mut self, id: AgentId, change: impl FnOnce(&mut Agent)) {
        let Some(site) = self.agents.get(&id).map(|row| row.site) else { return };
        let was_full = self.site_is_full(site);
        let mut now_at = site;
        if let Some((before, after)) = self.agents.change(&id, change) {
            self.index.remove_agent(before);
            self.index.add_agent(after);
            now_at = after.site;
        }
        self.check_full(site, was_full);
        if now_at != site {
            self.follow_site(now_at);
            if !self.site_is_in_service(now_at) {
                self.nobody_waits_for(id);
            }
        }
    }

    /// To be called after a change of an agent of this site.
    fn check_full(&mut self, site: SiteId, was_full: bool) {
        if was_full != self.site_is_full(site) {
            self.follow_site(site);
            // Its agents may be asked again, or those of other sites instead of them.
            self.add_work(WorkItem::Rematch);
        }
    }

    pub(crate) fn insert_agent(&mut self, agent: Agent) {
        self.index.use_of(agent.tenant).agents += 1;
        self.index.add_agent(&agent);
        let (tenant, name) = (agent.tenant, agent.name.clone());
        self.agents.insert(agent);
        self.rank_numbers_of(tenant, &name);
    }

    pub(crate) fn remove_agent(&mut self, id: AgentId) {
        if let Some(agent) = self.agents.remove(&id) {
            self.index.remove_agent(agent);
            self.index.use_of(agent.tenant).agents -= 1;
            let counted = (!agent.counted.is_empty()).then_some(agent.counted);
            let (tenant, name) = (agent.tenant, agent.name.clone());
            self.keep_counted(counted);
            self.rank_numbers_of(tenant, &name);
            self.drop_extras(Kind::Agent, tenant, name);
        }
    }

    /// Changes a contact. The closure must not change id or tenant.
    pub(crate) fn update_contact(&mut self, id: ContactId, change: impl FnOnce(&mut Contact)) {
        let index = &mut self.index;
        self.contacts.update(&id, |row| {
            let before = IndexedContact::of(row);
            change(row);
            index.change_contact(&before, &IndexedContact::of(row));
        });
    }

    /// Replaces a contact by what became of it in another queue. The journal has it as it was before, for whoever
    /// tells what happened.
    pub(crate) fn replace_contact(&mut self, id: ContactId, by: impl FnOnce(&mut Contact)) {
        if let Some((before, after)) = self.contacts.change(&id, by) {
            self.index.change_contact(&IndexedContact::of(before), &IndexedContact::of(after));
        }
    }

    pub(crate) fn insert_contact(&mut self, contact: Contact) {
        self.index.add_contact(&IndexedContact::of(&contact));
        self.contacts.insert(contact);
    }

    pub(crate) fn remove_contact(&mut self, id: ContactId) -> Option<Contact> {
        let contact = self.contacts.remove(&id)?;
        if let Some(key) = contact.callback_key() {
            self.index.callbacks.remove(&key);
        }
        self.index.remove_contact(&IndexedContact::of(contact));
        Some(contact.clone())
    }

    /// Adds or replaces a queue. Its contacts follow by the work list.
    pub(crate) fn put_queue(&mut self, queue: Queue) {
        if let Some(before) = self.queues.get(&queue.id) {
            self.index.name_agents(before.named_agents(), -1);
            self.index.inflow.remove_queue(before);
        }
        self.index.name_agents(queue.named_agents(), 1);
        let agents = &self.agents;
        self.index.add_queue(&queue, |id| agents.get(&id));
        self.queues.insert(queue);
    }

    pub(crate) fn remove_queue(&mut self, id: QueueId) {
        if let Some(queue) = self.queues.remove(&id) {
            self.index.name_agents(queue.named_agents(), -1);
            self.index.remove_queue(queue);
            let (tenant, name) = (queue.tenant, queue.name.clone());
            self.drop_extras(Kind::Queue, tenant, name);
        }
    }

    pub(crate) fn insert_site(&mut self, site: Site) {
        let id = site.id;
        self.index.site_by_name.insert(site.name.clone(), id);
        self.sites.insert(site);
        self.follow_site(id);
    }

    /// Changes a site. The closure must not change its id or name.
    pub(crate) fn update_site(&mut self, id: SiteId, change: impl FnOnce(&mut Site)) {
        let was_in_service = self.site_is_in_service(id);
        self.sites.update(&id, change);
        self.follow_site(id);
        if was_in_service && !self.site_is_in_service(id) {
            let there = |agent: &AgentId| self.agents.get(agent).is_some_and(|row| row.site == id);
            let waited_for: Vec<AgentId> = self.index.waited_for().filter(there).collect();
            waited_for.into_iter().for_each(|agent| self.nobody_waits_for(agent));
        }
    }

    /// Notes whether a site's agents may be offered something.
    fn follow_site(&mut self, site: SiteId) {
        if self.site_takes_contacts(site) {
            self.index.open_site(site);
        } else {
            self.index.shut_site(site);
        }
    }

    pub(crate) fn insert_skill(&mut self, skill: Skill) {
        self.index.skill_by_name.insert((skill.tenant, skill.name.clone()), skill.id);
        self.skills.insert(skill);
    }

    pub(crate) fn drop_skill(&mut self, id: SkillId) {
        if let Some(skill) = self.skills.remove(&id) {
            self.index.skill_by_name.remove(&(skill.tenant, skill.name.clone()));
        }
    }

    pub(crate) fn insert_offer(&mut self, offer: Offer) {
        self.index.deadlines.insert(Index::offer_deadline(&offer));
        self.offers.insert(offer);
    }

    pub(crate) fn remove_offer(&mut self, number: OfferNumber) -> Option<Offer> {
        let offer = self.offers.remove(&number)?.clone();
        self.index.deadlines.remove(&Index::offer_deadline(&offer));
        Some(offer)
    }

    pub(crate) fn put_reservation(&mut self, row: Reservation) {
        self.remove_reservation(&(row.queue, row.caller.clone()));
        self.index.deadlines.insert(Index::reservation_deadline(&row));
        self.reservations.insert(row);
    }

    pub(crate) fn remove_reservation(
        &mut self,
        key: &(QueueId, CallerNumber),
    ) -> Option<Reservation> {
        let row = self.reservations.remove(key)?.clone();
        self.index.deadlines.remove(&Index::reservation_deadline(&row));
        Some(row)
    }

    pub(crate) fn put_last_agent(&mut self, row: LastAgent) {
        self.remove_last_agent(&(row.queue, row.caller.clone()));
        self.index.deadlines.insert(Index::last_agent_deadline(&row));
        self.last_agents.insert(row);
    }

    pub(crate) fn remove_last_agent(&mut self, key: &(QueueId, CallerNumber)) {
        if let Some(row) = self.last_agents.remove(key) {
            self.index.deadlines.remove(&Index::last_agent_deadline(row));
        }
    }

    /// Forgets the places that are kept for a caller.
    fn erase_reservations(&mut self, tenant: TenantId, spellings: &[CallerNumber]) {
        for key in self.keys_of_caller(tenant, spellings) {
            self.remove_reservation(&key);
        }
    }

    /// Forgets whom a caller has talked with.
    fn erase_last_agents(&mut self, tenant: TenantId, spellings: &[CallerNumber]) {
        for key in self.keys_of_caller(tenant, spellings) {
            self.remove_last_agent(&key);
        }
    }

    fn keys_of_caller(
        &self,
        tenant: TenantId,
        spellings: &[CallerNumber],
    ) -> Vec<(QueueId, CallerNumber)> {
        let queues = self.queues_of_tenant(tenant);
        queues.flat_map(|row| spellings.iter().map(|caller| (row.id, caller.clone()))).collect()
    }

    pub(crate) fn put_calendar(&mut self, calendar: Calendar) {
        let wall = self.counters.wall;
        let before = self.calendars.get(&calendar.id);
        if let Some(before) = before.and_then(|row| Index::calendar_deadline(row, wall)) {
            self.index.deadlines.remove(&before);
        }
        self.index.deadlines.extend(Index::calendar_deadline(&calendar, wall));
        let name = (calendar.tenant, calendar.name.clone());
        self.index.calendar_by_name.insert(name, calendar.id);
        self.calendars.insert(calendar);
    }

    pub(crate) fn remove_calendar(&mut self, id: CalendarId) {
        if let Some(calendar) = self.calendars.remove(&id) {
            if let Some(deadline) = Index::calendar_deadline(calendar, self.counters.wall) {
                self.index.deadlines.remove(&deadline);
            }
            let (tenant, name) = (calendar.tenant, calendar.name.clone());
            self.index.calendar_by_name.remove(&(tenant, name.clone()));
            self.drop_extras(Kind::Calendar, tenant, name);
        }
    }

    pub(crate) fn put_plan(&mut self, plan: Plan) {
        if let Some(before) = self.plans.get(&plan.id).and_then(Index::plan_deadline) {
            self.index.deadlines.remove(&before);
        }
        self.index.deadlines.extend(Index::plan_deadline(&plan));
        self.plans.insert(plan);
    }

    /// Puts an item at the end of the work list; one that is there already is not added twice.
    pub(crate) fn add_work(&mut self, item: WorkItem) {
        if self.work.iter().any(|work| work.item == item) {
            return;
        }
        self.counters.work += 1;
        self.work.insert(Work { number: self.counters.work, item });
    }
}
