//! The life of an offer once its contact and agent are chosen: it is made, picked up or ended, and the agent is freed.

use std::sync::Arc;

use super::{Chosen, Idle};
use crate::{
    command::{DeclineCause, Event, OfferEnd},
    entity::{
        Agent, Channel, Choice, Contact, ContactState, Decision, FailedOffer, LoginState,
        LogoutAfter, Occasion, Offer, Rival, WorkItem, WorkState, WrittenContact, WrittenState,
        idle_since,
    },
    ids::{AgentId, ContactId, OfferNumber, QueueId},
    index::board::ReadyKey,
    limits::{OFFER_BACKSTOP_MS, RING_ALL_MAX},
    rules::{Overflow, Trigger},
    state::State,
    strategy::Strategy,
    time::Millis,
};

impl State {
    pub(super) fn make_offer(
        &mut self,
        contact: ContactId,
        chosen: Chosen,
        occasion: Occasion,
        events: &mut Vec<Event>,
    ) {
        let now = self.counters.now;
        let (.., agent) = chosen.key;
        let Some(row) = self.contacts.get(&contact) else { return };
        let queue = chosen.queue;
        let Some(rules) = self.queues.get(&queue) else { return };
        let Some(site) = self.agents.get(&agent).map(|agent| agent.site) else { return };
        let strategy = rules.rules.strategy;
        let via = Some(queue).filter(|queue| *queue != row.queue);
        let stage = row.seen_in(queue).stage;
        let dropped_by = row.left_by;
        let number = OfferNumber(self.counters.offer.0 + 1);
        let rival =
            |(rank, idle, agent): ReadyKey| Rival { agent, rank, idle_since: idle_since(idle) };
        let decision = Arc::new(Decision {
            offer: number,
            at: now,
            agent,
            site,
            queue,
            occasion,
            choice: chosen.choice,
            strategy,
            standing: rival(chosen.key),
            next: chosen.next.map(rival),
            stage,
            queue_len: self.queue_len(queue),
        });
        self.offer_to(contact, agent, queue, events, |row| {
            row.left_by = None;
            row.preferred = None;
            row.via = via;
            row.decision = Some(decision);
        });
        if strategy == Strategy::RingAll
            && !matches!(chosen.choice, Choice::Preferred | Choice::PickedUp)
        {
            self.ring_others(contact, dropped_by, events);
        }
    }

    /// True when a call that is offered to `colleague` could have been offered to `agent`, had they been ready (R6).
    #[must_use]
    pub fn may_pick_up(&self, contact: &Contact, agent: &Agent, colleague: &Agent) -> bool {
        // Within one site, the call needs no further room.
        let has_room = agent.site == colleague.site || self.site_takes_contacts(agent.site);
        has_room
            && self.site_is_in_service(agent.site)
            && agent.serves(&contact.seen_in(contact.offered_in()))
    }

    /// Offers a call that rings at others to this agent alone, who need not be ready. Nobody is blamed for a missed call.
    /// `None` if there is no such contact or agent.
    pub fn pick_up(
        &mut self,
        id: ContactId,
        agent: AgentId,
        events: &mut Vec<Event>,
    ) -> Option<OfferNumber> {
        let contact = self.contacts.get(&id)?;
        let (queue, offers) = (contact.offered_in(), contact.current_offers().collect::<Vec<_>>());
        let key = self.key_of(self.agents.get(&agent)?, queue);
        for (offer, _) in offers {
            self.end_offer(offer, OfferEnd::AnsweredElsewhere, events);
        }
        self.update_agent(agent, Agent::note_state_to_return_to);
        let chosen = Chosen { key, queue, choice: Choice::PickedUp, next: None };
        self.make_offer(id, chosen, Occasion::AgentReady, events);
        let offer = self.counters.offer;
        self.add_work(WorkItem::Rematch);
        self.run_work(events);
        Some(offer)
    }

    /// Also offers a contact to the next best agents, for ring-all.
    fn ring_others(&mut self, id: ContactId, dropped_by: Option<AgentId>, events: &mut Vec<Event>) {
        for _ in 1..RING_ALL_MAX {
            let Some(contact) = self.contacts.get(&id) else { return };
            let wanted = |agent: AgentId| {
                // An agent who can take several contacts is still on the board.
                dropped_by != Some(agent) && contact.current_offers().all(|(_, to)| to != agent)
            };
            let queue = contact.offered_in();
            let seen = contact.seen_in(queue);
            let Some((key, ..)) = self.best_two_of(&seen, wanted) else { return };
            self.offer_to(id, key.2, queue, events, |_| ());
        }
    }

    /// Offers a contact to an agent through a queue.
    fn offer_to(
        &mut self,
        contact: ContactId,
        agent: AgentId,
        queue: QueueId,
        events: &mut Vec<Event>,
        note: impl FnOnce(&mut Contact),
    ) {
        let (now, turn) = (self.counters.now, self.counters.ordinal);
        let Some(row) = self.contacts.get(&contact) else { return };
        let Some(rules) = self.queues.get(&queue) else { return };
        let (tenant, ring, channel) = (row.tenant, rules.ring, row.channel);
        let remembers_turns = rules.rules.strategy == Strategy::RoundRobin;
        let number = OfferNumber(self.counters.offer.0 + 1);
        self.counters.offer = number;
        self.count_for(contact, queue, |row, _| row.offers += 1);
        let expires = now + ring + Millis(OFFER_BACKSTOP_MS);
        self.insert_offer(Offer { number, tenant, contact, agent, made: now, expires });
        self.update_contact(contact, |row| {
            note(row);
            row.offers = row.offers.saturating_add(1);
            match row.state {
                ContactState::Offered { .. } => row.ringing.push((number, agent)),
                _ => row.state = ContactState::Offered { offer: number, agent },
            }
        });
        self.update_agent(agent, |row| {
            match channel {
                Channel::Voice => row.enter(WorkState::Offered(number), now, turn),
                _ => {
                    let state = WrittenState::Offered(number);
                    row.be_asked(WrittenContact { contact, channel, state }, now, turn);
                }
            }
            if remembers_turns {
                row.asked.insert(queue, turn);
            }
        });
        self.has_one_more(agent);
        events.push(Event::OfferMade { offer: number, contact, agent });
        events.push(Event::AgentChanged(agent));
    }

    /// Call this when an agent gets a contact. They may have been held for a call that they can no longer
    /// take, and are now free for other channels.
    pub(crate) fn has_one_more(&mut self, agent: AgentId) {
        if self.index.is_confirming() && self.takes_more(agent) {
            self.add_work(WorkItem::Rematch);
        }
    }

    pub(super) fn takes_more(&self, agent: AgentId) -> bool {
        self.agents.get(&agent).is_some_and(|row| !row.takes().is_empty())
    }

    /// Ends an offer that was not accepted. The contact keeps its place and waits again, unless other phones
    /// still ring for it. The agent becomes ready, or not ready with a reason. Neither is rematched here.
    pub(crate) fn end_offer(
        &mut self,
        number: OfferNumber,
        how: OfferEnd,
        events: &mut Vec<Event>,
    ) -> Option<Offer> {
        let now = self.counters.now;
        let offer = self.remove_offer(number)?;
        self.update_contact(offer.contact, |row| {
            row.withdraw(number);
            if row.is_waiting() {
                row.last_offer = Some((number, offer.agent));
                row.note_failed(FailedOffer { offer: number, agent: offer.agent, at: now, how });
            }
        });
        let queue = self.contacts.get(&offer.contact).map(Contact::offered_in);
        if let (Some(queue), OfferEnd::Declined(_) | OfferEnd::Expired) = (queue, how) {
            self.count_for(offer.contact, queue, |row, _| row.offers_failed += 1);
        }
        let after = queue.and_then(|queue| self.queues.get(&queue));
        let after = after.map(|queue| queue.rules.after_decline).unwrap_or_default();
        let then = match how {
            OfferEnd::Declined(cause) => Some(cause.leaves_agent(now, after)),
            OfferEnd::Expired => Some(DeclineCause::NotAnswered.leaves_agent(now, after)),
            OfferEnd::Accepted
            | OfferEnd::ContactGone
            | OfferEnd::OwnerLost
            | OfferEnd::Withdrawn
            | OfferEnd::AnsweredElsewhere => None,
        };
        self.free_agent(offer.agent, offer.contact, then, Idle::GoesOn);
        let Offer { contact, agent, .. } = offer;
        events.push(Event::OfferEnded { offer: number, contact, agent, how });
        events.push(Event::AgentChanged(agent));
        Some(offer)
    }

    /// Call this when an agent leaves. Contacts that waited exclusively for them now wait for anybody, and
    /// contacts that were kept for their site may go elsewhere.
    pub(crate) fn agent_leaves(&mut self, id: AgentId) {
        if self.index.waiting_for(id).next().is_some() {
            self.add_work(WorkItem::SetFree { agent: id });
        }
        let queues = self.agents.get(&id).map(|row| row.queues.clone()).unwrap_or_default();
        self.check_staff_of(queues.iter().copied());
        self.add_work(WorkItem::Rematch);
    }

    /// Call this when these queues may have lost staff. Contacts that nobody can serve any more overflow, if
    /// their queue has a rule for that.
    pub(crate) fn check_staff_of(&mut self, queues: impl IntoIterator<Item = QueueId>) {
        let unstaffed = |rule: &Overflow<_>| rule.when == Trigger::Unstaffed;
        let queues: Vec<QueueId> = queues.into_iter().collect();
        // A contact that leaves one of these queues may enter the next.
        if queues.iter().all(|queue| self.index.class_count_of(*queue) == 0) {
            return;
        }
        for queue in queues {
            let row = self.queues.get(&queue);
            let has_rule = row.is_some_and(|row| row.rules.overflow.iter().any(unstaffed));
            if has_rule || self.index.is_joined(queue) {
                self.add_work(WorkItem::Unstaffed { queue, next: ContactId::default() });
            }
        }
    }

    /// Moves an agent to their next state after an offer or contact: the state they requested meanwhile, else
    /// `then`, else ready.
    pub(crate) fn free_agent(
        &mut self,
        id: AgentId,
        contact: ContactId,
        then: Option<WorkState>,
        idle: Idle,
    ) {
        let (now, turn) = (self.counters.now, self.counters.ordinal);
        let asked = |row: &Agent| row.logout_after == LogoutAfter::Contact;
        let may_leave = self.agents.get(&id).is_some_and(asked);
        self.update_agent(id, |row| {
            if row.hand.iter().any(|item| item.contact == contact) {
                row.put_down(contact, then, now, turn);
            } else {
                row.go_on(then, now, turn);
            }
            if idle == Idle::BeginsNow {
                row.idle_since = now;
            }
            row.leave_if_asked();
        });
        let is_gone = |row: &Agent| row.login == LoginState::LoggedOut;
        if may_leave && self.agents.get(&id).is_some_and(is_gone) {
            self.agent_leaves(id);
        }
    }
}
