//! Matches contacts with agents.
//!
//! A match happens in the same log entry as its cause. The entry that admits a contact also offers it if an
//! agent is free ([`State::match_contact`]). The entry that frees an agent also offers them the next contact
//! ([`State::match_agent`]). When many become free at once, for example because a site opened,
//! [`State::rematch`] goes through the waiting contacts in order.
//!
//! All three implement one rule, which the naive model checks: *while some waiting contact and some available
//! agent fit each other, the first such contact (R5) is offered to its best agent.*
//!
//! After a node is lost, its callers are confirmed one by one. For [`CONFIRM_HOLD_MS`] they keep their place
//! and also hold agents: *an agent is not offered a contact while an earlier one that the agent may serve is
//! being confirmed* (`docs/adr/0008-agents-wait-for-callers-being-confirmed.md`). Holds are derived from the
//! contacts' rows and not stored with the agent. Ending a hold ([`State::let_go`]) starts a sweep, because
//! both contacts and agents may have become free.
//!
//! [`CONFIRM_HOLD_MS`]: crate::limits::CONFIRM_HOLD_MS

mod offers;

use std::collections::BTreeSet;

use crate::{
    command::Event,
    entity::{
        Agent, Channel, Choice, Contact, ContactState, Occasion, SiteChoice, WaitKey, WorkItem,
    },
    ids::{AgentId, ContactId, QueueId, SiteId},
    index::{
        board::{Hold, ReadyKey, Scope, Sites},
        queue_lines::{Class, Head, KeptFor, LineKind},
        site_seats::Order,
    },
    state::State,
};

/// Checking an agent scans the lines of all their queues. Scanning this many lines costs as much as one
/// line's failed search for an agent.
const LINES_PASSED_MEANWHILE: usize = 32;

impl State {
    /// Offers a waiting contact to its best available agent, if there is one.
    pub(crate) fn match_contact(&mut self, id: ContactId, events: &mut Vec<Event>) {
        let Some(contact) = self.contacts.get(&id) else { return };
        if contact.state != ContactState::Queued || self.rematch_is_due() {
            return;
        }
        if let Some(chosen) = self.best_agent_of_any_queue(contact) {
            self.make_offer(id, chosen, Occasion::ContactWanted, events);
        }
    }

    /// The best available agent for a waiting contact, from the queue in which it is furthest ahead and that
    /// has one.
    fn best_agent_of_any_queue(&self, contact: &Contact) -> Option<Chosen> {
        if contact.also.is_empty() {
            return self.best_agent(contact);
        }
        let mut views = contact.seen_by_all();
        views.sort_by_key(|view| (view.wait_key(), view.queue));
        views.iter().find_map(|view| self.best_agent(view))
    }

    /// True when an agent is free for a contact that is being admitted. Its classes must have been prepared.
    pub(crate) fn is_somebody_ready_for(&self, contact: &Contact) -> bool {
        self.best_agent_of_any_queue(contact).is_some()
    }

    /// Offers the contact that goes first to an agent who became available.
    pub(crate) fn match_agent(&mut self, id: AgentId, events: &mut Vec<Event>) {
        let Some(agent) = self.agents.get(&id) else { return };
        if !self.is_available(agent) || self.rematch_is_due() {
            return;
        }
        if let Some((key, queue)) = self.first_contact(agent) {
            // No other ready agent may serve it, or it would not be waiting.
            let contact = key.contact();
            let row = self.contacts.get(&contact);
            let alone = row.is_some_and(|row| row.preferred.is_some());
            let choice = if alone { Choice::Preferred } else { Choice::Best };
            let key = self.key_of(agent, queue);
            let chosen = Chosen { key, queue, choice, next: None };
            self.make_offer(contact, chosen, Occasion::AgentReady, events);
        }
    }

    /// True when a sweep is pending. The sweep then matches in waiting order, and no single match may
    /// overtake it.
    pub(crate) fn rematch_is_due(&self) -> bool {
        self.work.iter().any(|work| work.item == WorkItem::Rematch)
    }

    /// Makes up to `budget` offers in waiting order, and returns how many.
    ///
    /// An offer only removes agents, so if the head of a line finds no agent, the rest of that line finds
    /// none either. Each line is therefore checked once, plus once per offer from it. With few ready agents
    /// and many lines, the sweep goes through the agents instead.
    pub(crate) fn rematch(&mut self, budget: usize, events: &mut Vec<Event>) -> usize {
        let (lines, agents) = (self.index.line_count(), self.index.ready_count());
        if agents * (1 + lines / LINES_PASSED_MEANWHILE) < lines {
            return self.rematch_by_agents(budget, events);
        }
        self.rematch_by_lines(budget, events)
    }

    /// Finds each agent's first contact and offers the earliest of those.
    fn rematch_by_agents(&mut self, budget: usize, events: &mut Vec<Event>) -> usize {
        let ready = self.index.ready_agents();
        let first = |state: &Self, agent: AgentId| {
            let row = state.agents.get(&agent).filter(|row| state.is_available(row))?;
            let (key, queue) = state.first_contact(row)?;
            Some((key, queue, agent))
        };
        let mut firsts: BTreeSet<(WaitKey, QueueId, AgentId)> =
            ready.into_iter().filter_map(|agent| first(self, agent)).collect();
        let mut made = 0;
        while made < budget {
            let Some((key, queue, agent)) = firsts.pop_first() else { break };
            let id = key.contact();
            let waits =
                self.contacts.get(&id).filter(|contact| contact.state == ContactState::Queued);
            // This agent's first contact went to another agent, so look for their next one.
            if let Some(chosen) = waits.and_then(|contact| self.best_agent(&contact.seen_in(queue)))
            {
                self.make_offer(id, chosen, Occasion::Sweep, events);
                made += 1;
                if self.rematch_is_due() {
                    break;
                }
            }
            firsts.extend(first(self, agent).filter(|next| (next.0, next.1) != (key, queue)));
        }
        made
    }

    fn rematch_by_lines(&mut self, budget: usize, events: &mut Vec<Event>) -> usize {
        let mut heads: BTreeSet<Head> = self.index.all_heads(LineKind::Waiting).copied().collect();
        // Contacts that wait exclusively for one agent form a line per agent.
        for agent in self.index.agents_waited_for() {
            heads.extend(self.first_private(agent, LineKind::Waiting));
        }
        let mut made = 0;
        while made < budget {
            let Some(head) = heads.pop_first() else { break };
            let (id, Head { key, queue, class, kept_for }) = (head.key.contact(), head);
            let line = self.index.class(class).map(|class| class.line(LineKind::Waiting));
            let Some(contact) = self.contacts.get(&id) else { continue };
            if contact.state != ContactState::Queued {
                // The contact was offered through another of its queues.
                let next = line.and_then(|line| line.next(kept_for, key));
                heads.extend(next.map(|key| Head { key, ..head }));
                continue;
            }
            let Some(chosen) = self.best_agent(&contact.seen_in(queue)) else {
                if let KeptFor::Agent(agent) = kept_for {
                    // The agent may have got a call since, and still have room for another channel.
                    let next = self.first_private(agent, LineKind::Waiting);
                    heads.extend(next.filter(|next| next.key > key));
                }
                continue;
            };
            if !matches!(kept_for, KeptFor::Agent(_)) {
                let next = line.and_then(|line| line.next(kept_for, key));
                heads.extend(next.map(|key| Head { key, ..head }));
            }
            self.make_offer(id, chosen, Occasion::Sweep, events);
            // After the offer, the agent of this private line is either busy or can take more.
            if let KeptFor::Agent(agent) = kept_for {
                heads.extend(self.first_private(agent, LineKind::Waiting));
            }
            made += 1;
            if self.rematch_is_due() {
                break;
            }
        }
        made
    }

    /// The first contact that waits exclusively for this agent and that they may serve now.
    fn first_private(&self, agent: AgentId, line_kind: LineKind) -> Option<Head> {
        let mut waiting = self.index.private(agent, line_kind).peekable();
        waiting.peek()?;
        let takes = self.agents.get(&agent)?.takes();
        waiting
            .find(|(_, class)| {
                self.index.class(*class).is_some_and(|class| {
                    takes.has(class.channel()) && self.index.meets(agent, class)
                })
            })
            .and_then(|(key, class)| {
                let queue = self.index.class(class)?.queue;
                Some(Head { key, queue, class, kept_for: KeptFor::Agent(agent) })
            })
    }

    /// Rematches the agents whom a contact no longer holds. Pass the contact as it was while it held them.
    pub(crate) fn let_go(&mut self, held_for: &Contact) {
        if self.rematch_is_due() {
            return;
        }
        if !held_for.holds_agents() {
            return;
        }
        // The agent who has it now was held back from everything else, and may have room for more.
        let now = self.contacts.get(&held_for.id);
        if now.is_some_and(|row| row.current_offers().any(|(_, agent)| self.takes_more(agent))) {
            self.add_work(WorkItem::Rematch);
            return;
        }
        // An agent who is still held against the first waiting contact is held against all.
        let waiting = self.index.all_heads(LineKind::Waiting).map(|head| head.key);
        let alone = self.index.agents_waited_for();
        let alone = alone.filter_map(|agent| self.first_private(agent, LineKind::Waiting));
        let Some(first) = waiting.chain(alone.map(|head| head.key)).min() else { return };
        let held = self.holds_before(first);
        let everywhere = Scope { sites: Sites::AllBut(&[]), held: &held };
        let free = |contact: &Contact| {
            // Its class may be gone with it.
            let class = self.index.class_of(contact);
            class.is_none_or(|class| self.index.first_ready(class, &everywhere, None).is_some())
        };
        if free(held_for) || held_for.elsewhere().any(|other| free(&other)) {
            self.add_work(WorkItem::Rematch);
        }
    }

    /// Call this when agents may have started work at a site. Contacts that are kept for that site stop
    /// holding agents elsewhere.
    pub(crate) fn site_is_staffed(&mut self) {
        if self.index.is_confirming() {
            self.add_work(WorkItem::Rematch);
        }
    }

    /// The best available agent for a waiting contact in one queue: by site preference, then strategy, then
    /// longest idle, then lower id. An agent who dropped or declined the contact is chosen only if there is
    /// no other.
    fn best_agent(&self, contact: &Contact) -> Option<Chosen> {
        if let Some(preferred) = contact.preferred {
            let row = self.agents.get(&preferred.agent)?;
            let free = self.is_available_for(row, contact.channel)
                && self
                    .index
                    .class_of(contact)
                    .is_some_and(|class| self.index.meets(row.id, class))
                && self.held_for(row, contact.wait_key()).is_none();
            let (key, queue) = (self.key_of(row, contact.queue), contact.queue);
            return free.then_some(Chosen { key, queue, choice: Choice::Preferred, next: None });
        }
        let dropped = |agent| contact.left_by == Some(agent);
        let declined = |agent| contact.was_declined_by(agent);
        let another = |agent: AgentId| !dropped(agent) && !declined(agent);
        if let Some((key, choice, next)) = self.best_two_of(contact, another) {
            return Some(Chosen { key, queue: contact.queue, choice, next });
        }
        if contact.left_by.is_none() && contact.failed_offers.is_empty() {
            return None;
        }
        let (key, _, next) = self.best_two_of(contact, |_| true)?;
        Some(Chosen { key, queue: contact.queue, choice: Choice::LastResort, next })
    }

    /// The best available agent for a waiting contact, and the runner-up. Searches its preferred site if it
    /// has one, else all sites that may serve it.
    fn best_two_of(
        &self,
        contact: &Contact,
        wanted: impl Fn(AgentId) -> bool,
    ) -> Option<(ReadyKey, Choice, Option<ReadyKey>)> {
        let class = self.index.class_of(contact)?;
        let queue = self.queues.get(&contact.queue)?;
        let key = contact.wait_key();
        // Only calls hold agents. An agent who could not take a call is not held for one.
        let is_call = contact.channel == Channel::Voice;
        let held = if is_call { self.holds_before(key) } else { Vec::new() };
        let is_held = |agent: AgentId| {
            if is_call {
                return self.is_held_alone(agent, key);
            }
            self.agents.get(&agent).is_some_and(|row| self.held_for(row, key).is_some())
        };
        let near = match queue.site_choice {
            SiteChoice::Any => None,
            _ if !self.site_takes_contacts(contact.serving) => None,
            SiteChoice::Nearest | SiteChoice::Weighted | SiteChoice::Balanced => {
                self.index.only(contact.serving, contact.channel)
            }
        };
        let near = near.map(|site| (site, Choice::PreferredSite));
        let is_kept = contact.widen_at.is_some() && self.keeps(class, contact.serving);
        let all = if is_kept { self.index.only(contact.serving, contact.channel) } else { None };
        let all = (all.unwrap_or(self.index.open_sites()), Choice::Best);
        let mut best: Option<(ReadyKey, Choice)> = None;
        for (sites, choice) in near.into_iter().chain([all]) {
            let scope = Scope { sites, held: &held };
            let mut after = None;
            while let Some(found) = self.index.first_ready(class, &scope, after) {
                after = Some(found);
                if !wanted(found.2) || is_held(found.2) {
                    continue;
                }
                match best {
                    None => best = Some((found, choice)),
                    Some((first, _)) if first.2 == found.2 => {}
                    Some((first, choice)) => return Some((first, choice, Some(found))),
                }
            }
        }
        best.map(|(best, choice)| (best, choice, None))
    }

    /// The first free agents for a contact that is in no line, in the order of its queue. Its class must have been prepared.
    pub(crate) fn first_free_agents(&self, contact: &Contact) -> impl Iterator<Item = AgentId> {
        let (class, key) = (self.index.class_of(contact), contact.wait_key());
        let held = self.holds_before(key);
        let mut after = None;
        let ready = std::iter::from_fn(move || {
            let scope = Scope { sites: self.index.open_sites(), held: &held };
            after = self.index.first_ready(class?, &scope, after);
            Some(after?.2)
        });
        ready.filter(move |agent| !self.is_held_alone(*agent, key))
    }

    /// The holds of the contacts that are being confirmed ahead of this key.
    fn holds_before(&self, key: WaitKey) -> Vec<Hold<'_>> {
        if !self.index.is_confirming() {
            return Vec::new();
        }
        let heads = self.index.all_heads(LineKind::Confirming).filter(|head| head.key < key);
        heads
            .filter_map(|head| {
                let class = self.index.class(head.class)?;
                let sites = match head.kept_for {
                    KeptFor::Site(site) if self.keeps(class, site) => {
                        self.index.only(site, class.channel())?
                    }
                    _ => Sites::AllBut(&[]),
                };
                Some((&class.filter, sites))
            })
            .collect()
    }

    /// True when a contact ahead of this key is being confirmed and waits exclusively for this agent.
    fn is_held_alone(&self, agent: AgentId, key: WaitKey) -> bool {
        self.index.is_confirming()
            && self.first_private(agent, LineKind::Confirming).is_some_and(|ahead| ahead.key < key)
    }

    /// Where an agent stands among the ready by the strategy of a queue.
    fn key_of(&self, agent: &Agent, queue: QueueId) -> ReadyKey {
        let strategy = self.queues.get(&queue).map(|queue| queue.rules.strategy);
        Order::of(strategy.unwrap_or_default(), queue).key(agent)
    }

    /// The first contact that this agent may serve and that is being confirmed ahead of the one with this
    /// key: the agent is held for it.
    pub(crate) fn held_for(&self, agent: &Agent, key: WaitKey) -> Option<ContactId> {
        if !self.index.is_confirming() {
            return None;
        }
        self.first_head(agent, LineKind::Confirming, Some(key)).map(|(first, _)| first.contact())
    }

    /// True while a contact is kept for agents of another site than this one.
    pub(crate) fn is_kept_from(&self, contact: &Contact, site: SiteId) -> bool {
        let class = self.index.class_of(contact);
        contact.preferred.is_none()
            && contact.widen_at.is_some()
            && class.is_some_and(|class| !self.may_serve(class, site, contact.serving))
    }

    /// The first contact that an agent may serve (R5), and through which queue. `None` while the agent is
    /// held for an earlier one.
    fn first_contact(&self, agent: &Agent) -> Option<(WaitKey, QueueId)> {
        self.first_head(agent, LineKind::Waiting, None)
            .filter(|(key, _)| self.held_for(agent, *key).is_none())
    }

    /// The first contact ahead of `before` that the agent may serve, across all their queues.
    fn first_head(
        &self,
        agent: &Agent,
        line_kind: LineKind,
        before: Option<WaitKey>,
    ) -> Option<(WaitKey, QueueId)> {
        let (mut best, mut found) = (before, None);
        let takes = agent.takes();
        if let Some(head) = self.first_private(agent.id, line_kind)
            && best.is_none_or(|best| head.key < best)
        {
            best = Some(head.key);
            found = Some((head.key, head.queue));
        }
        for queue in agent.queues.iter() {
            for head in self.index.heads(*queue, line_kind) {
                if best.is_some_and(|best| best <= head.key) {
                    break;
                }
                let Some(class) = self.index.class(head.class) else { continue };
                let may_be_served_here = match head.kept_for {
                    KeptFor::Site(site) => self.may_serve(class, agent.site, site),
                    KeptFor::Anybody | KeptFor::Agent(_) => true,
                };
                let is_taken = may_be_served_here && takes.has(class.channel());
                if is_taken && self.index.meets(agent.id, class) {
                    best = Some(head.key);
                    found = Some((head.key, head.queue));
                    break;
                }
            }
        }
        found
    }

    /// True when agents at `site` may serve contacts that are kept for `restricted`: it is their own site, or
    /// that site cannot keep them.
    fn may_serve(&self, class: &Class, site: SiteId, restricted: SiteId) -> bool {
        site == restricted || !self.keeps(class, restricted)
    }

    /// True when a site can keep contacts of a class. A site that is unstaffed or takes no contacts keeps
    /// none, so a contact never waits for absent agents.
    fn keeps(&self, class: &Class, site: SiteId) -> bool {
        self.site_takes_contacts(site) && self.index.is_staffed(class, site)
    }
}

/// An agent for a contact.
struct Chosen {
    key: ReadyKey,
    /// The queue, among the contact's, through which the agent was found.
    queue: QueueId,
    choice: Choice,
    /// The runner-up.
    next: Option<ReadyKey>,
}

/// Whether an agent's idle time begins anew.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Idle {
    /// They talked.
    BeginsNow,
    /// Their phone only rang.
    GoesOn,
}

#[cfg(test)]
#[path = "hold_tests.rs"]
mod hold_tests;
