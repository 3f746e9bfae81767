//! Due deadlines and the replicated work list. Together they use at most the steps that the current entry has
//! left; the rest waits for the next entry.
//!
//! One sweep at the end matches everyone whom this work freed. Otherwise a thousand holds that end together
//! would cost a thousand sweeps.

use super::rebalance::spreads;
use crate::{
    command::{Event, OfferEnd, Rejection, Reply},
    entity::{
        Agent, Contact, ContactState, EndReason, LoginState, Queue, Respread, Work, WorkItem,
        WorkState,
    },
    ids::{AgentId, ContactId, QueueId},
    index::Deadline,
    limits::{APPLY_WORK_MAX, OFFER_BACKSTOP_MS},
    state::State,
    time::{ClusterTime, Millis},
};

impl State {
    pub(super) fn expire_due(&mut self, events: &mut Vec<Event>) -> Result<Reply, Rejection> {
        let is_due = |state: &Self| {
            state.index.deadlines.first().is_some_and(|(at, _)| *at <= state.counters.now)
        };
        while is_due(self) && self.take_step() {
            // Out before it is dealt with: what follows from it may be due at the same time again.
            let Some((_, deadline)) = self.index.deadlines.pop_first() else { break };
            // Nobody is brought together before all that is due is done.
            if !matches!(deadline, Deadline::Reservation(..) | Deadline::LastAgent(..)) {
                self.add_work(WorkItem::Rematch);
            }
            self.expire(&deadline, events);
            self.prepare(events);
        }
        Ok(Reply::Done)
    }

    fn expire(&mut self, deadline: &Deadline, events: &mut Vec<Event>) {
        match deadline {
            Deadline::Offer(number) => {
                if let Some(offer) = self.end_offer(*number, OfferEnd::Expired, events) {
                    self.match_contact(offer.contact, events);
                }
            }
            Deadline::Work(agent) => self.end_work_state(*agent, events),
            Deadline::Widen(contact) => {
                self.update_contact(*contact, |row| row.widen_at = None);
                self.match_contact(*contact, events);
            }
            Deadline::WaitMax(contact) => self.waited_too_long(*contact, events),
            Deadline::Hold(contact) => self.end_hold(*contact),
            Deadline::Stage(contact) => self.next_stage(*contact, events),
            Deadline::Preferred(contact) => {
                self.update_contact(*contact, |row| row.preferred = None);
                self.match_contact(*contact, events);
            }
            Deadline::LastAgent(queue, caller) => {
                self.remove_last_agent(&(*queue, caller.clone()));
            }
            Deadline::Plan(plan) => self.step_plan(*plan, events),
            Deadline::Calendar(calendar) => self.begin_hours(*calendar),
            Deadline::Missed(agent) => self.miss(*agent),
            Deadline::Callback(contact) => self.callback_due(*contact, events),
            Deadline::Reservation(queue, caller) => {
                self.remove_reservation(&(*queue, caller.clone()));
            }
        }
    }

    /// An agent's phone has been out of reach for too long: contacts wait for them no longer.
    fn miss(&mut self, id: AgentId) {
        self.update_agent(id, |row| row.missed_until = None);
        if self.agents.get(&id).is_some_and(|row| row.login != LoginState::LoggedOut) {
            self.agent_leaves(id);
        }
    }

    /// A timed rule of the queue takes effect for a contact.
    fn next_stage(&mut self, id: ContactId, events: &mut Vec<Event>) {
        self.follow_in_time(id, Contact::advance);
        if self.contacts.get(&id).is_some_and(Contact::holds_agents) {
            // Others may be held for it now, and some no longer.
            self.add_work(WorkItem::Rematch);
        }
        if !self.overflow_if_due(id, events) {
            self.match_contact(id, events);
        }
    }

    /// Lets a waiting contact take over what follows from its queue and the time; not while there is no room for
    /// one more class of requirements: then it is asked again in a while.
    pub(super) fn follow_in_time(
        &mut self,
        id: ContactId,
        follow: fn(&mut Contact, &Queue, ClusterTime),
    ) {
        let now = self.counters.now;
        let Some(contact) = self.contacts.get(&id) else { return };
        let Some(queue) = self.queues.get(&contact.queue) else { return };
        let (mut next, queue_id) = (contact.clone(), queue.id);
        follow(&mut next, queue, now);
        if self.check_class(&next).is_err() {
            self.overflow_later(id);
            return;
        }
        self.change_waiting(id, queue_id, |row, _| *row = next);
    }

    /// Wrap-up or a pause is over.
    fn end_work_state(&mut self, id: AgentId, events: &mut Vec<Event>) {
        let now = self.counters.now;
        let turn = self.counters.ordinal;
        self.update_agent(id, |row| {
            let next = row.next_not_ready.take();
            row.enter(next.map_or(WorkState::Ready, WorkState::NotReady), now, turn);
        });
        events.push(Event::AgentChanged(id));
        self.match_agent(id, events);
    }

    /// It took too long to confirm this contact: it keeps its place, and nobody else waits for it.
    fn end_hold(&mut self, id: ContactId) {
        let Some(held_for) = self.contacts.get(&id).cloned() else { return };
        self.update_contact(id, |row| row.hold_until = None);
        self.let_go(&held_for);
    }

    fn waited_too_long(&mut self, id: ContactId, events: &mut Vec<Event>) {
        let Some(contact) = self.contacts.get(&id) else { return };
        let rings = matches!(contact.state, ContactState::Offered { .. });
        if rings {
            // A phone rings for it: it ends only if that comes to nothing.
            let again = self.counters.now + Millis(OFFER_BACKSTOP_MS);
            self.update_contact(id, |row| row.wait_until = Some(again));
            return;
        }
        // The contact is live, so this cannot be refused.
        if let Err(rejection) = self.end(id, EndReason::WaitedTooLong, events) {
            debug_assert!(false, "{rejection}");
        }
    }

    /// Does as many steps of the work list as the entry has left. Bringing together comes last, and it comes in
    /// every entry: nobody waits beside a free agent because a long list is not done yet.
    pub(super) fn run_work(&mut self, events: &mut Vec<Event>) {
        if self.prepare(events) == Prepared::Something {
            self.add_work(WorkItem::Rematch);
        }
        // A site that becomes full ends the sweep and asks for another one: who was kept for it may go
        // elsewhere now.
        while self.rematch_is_due() && self.steps_left() > 0 {
            let item = self.work.iter().find(|work| work.item == WorkItem::Rematch);
            let Some(number) = item.map(|work| work.number) else { return };
            self.work.remove(&number);
            let left = self.steps_left();
            let made = self.rematch(left, events);
            self.take_steps(made);
            if made == left {
                self.add_work(WorkItem::Rematch);
            }
        }
    }

    /// Does the work that comes before bringing together.
    fn prepare(&mut self, events: &mut Vec<Event>) -> Prepared {
        let mut prepared = Prepared::Nothing;
        loop {
            // Who waits takes new rules over before anybody leaves by them.
            let follows = |work: &&Work| matches!(work.item, WorkItem::Follow { .. });
            let next = self.work.iter().find(follows);
            let next = next.or_else(|| self.work.iter().find(|w| w.item != WorkItem::Rematch));
            let Some(work) = next.cloned() else { break };
            // Some steps are for those who can be brought together.
            let kept = if self.index.anybody_on_both_sides() { APPLY_WORK_MAX / 4 } else { 0 };
            let left = self.steps_left().saturating_sub(kept);
            if left == 0 {
                break;
            }
            prepared = Prepared::Something;
            let (used, rest) = match work.item {
                WorkItem::Rematch => break,
                WorkItem::MoveWaiting { next, respread } => self
                    .sweep(next, left, Contact::is_waiting, |state, contact| {
                        state.move_contact(contact, respread, events);
                    })
                    .map_next(|next| WorkItem::MoveWaiting { next, respread }),
                WorkItem::Follow { queue, next } => self
                    .sweep(
                        next,
                        left,
                        |row| row.waits_in(queue),
                        |state, contact| state.follow_queue(contact, queue, events),
                    )
                    .map_next(|next| WorkItem::Follow { queue, next }),
                WorkItem::SetFree { agent } => self.set_free(agent, left),
                WorkItem::ForgetTenant { tenant } => self.forget_tenant(tenant, left),
                WorkItem::Close { queue, next } => self
                    .sweep(
                        next,
                        left,
                        |row| row.waits_in(queue),
                        |state, contact| {
                            if contact.queue == queue {
                                state.leave_closed(contact.id, events);
                            } else {
                                state.follow_also_of(contact.id);
                            }
                        },
                    )
                    .map_next(|next| WorkItem::Close { queue, next }),
                WorkItem::Retire { queue, phase } => {
                    self.go_on_retiring(queue, phase, left, events)
                }
                WorkItem::Forget { skill, instead, phase } => {
                    self.go_on_forgetting((skill, instead), phase, left)
                }
                // Most agents who leave are not the last who could serve somebody.
                WorkItem::Unstaffed { queue, .. } if self.index.is_staffed_for_all(queue) => {
                    (1, None)
                }
                WorkItem::Unstaffed { queue, next } => self
                    .sweep(
                        next,
                        left,
                        |row| row.waits_in(queue),
                        |state, contact| state.overflow_unstaffed(contact.id, events),
                    )
                    .map_next(|next| WorkItem::Unstaffed { queue, next }),
            };
            self.take_steps(used);
            match rest {
                Some(item) => {
                    self.work.update(&work.number, |row| row.item = item);
                }
                None => {
                    self.work.remove(&work.number);
                }
            }
        }
        prepared
    }

    /// Lets up to `budget` contacts that wait for an agent alone wait for anybody.
    fn set_free(&mut self, agent: AgentId, budget: usize) -> (usize, Option<WorkItem>) {
        let some: Vec<ContactId> = self.index.waiting_for(agent).take(budget).collect();
        for contact in &some {
            self.update_contact(*contact, |row| row.preferred = None);
        }
        let more = self.index.waiting_for(agent).next().is_some();
        let rest = more.then_some(WorkItem::SetFree { agent });
        (some.len().max(1), rest)
    }

    /// Visits up to `budget` contacts from `next` on, of those that are concerned. Passing over others costs little,
    /// and counts as little.
    fn sweep(
        &mut self,
        next: ContactId,
        budget: usize,
        concerns: impl Fn(&Contact) -> bool,
        mut visit: impl FnMut(&mut Self, Contact),
    ) -> Sweep {
        let (mut batch, mut passed, mut more) = (Vec::new(), 0, None);
        for contact in self.contacts.iter_from(&next) {
            if batch.len() + passed / PASSED_PER_STEP >= budget {
                more = Some(contact.id);
                break;
            }
            if concerns(contact) {
                batch.push(contact.clone());
            } else {
                passed += 1;
            }
        }
        let steps = batch.len() + passed / PASSED_PER_STEP;
        batch.into_iter().for_each(|contact| visit(self, contact));
        Sweep { steps, more }
    }

    fn move_contact(&mut self, contact: Contact, respread: Respread, events: &mut Vec<Event>) {
        let Some(queue) = self.queues.get(&contact.queue).cloned() else { return };
        let stranded = !self.site_is_in_service(contact.serving);
        let spread = spreads(&queue, respread);
        if !contact.is_waiting() || !(stranded || spread) {
            return;
        }
        let to = if spread {
            self.respread(&contact, &queue)
        } else {
            self.assign_site(&contact, &queue)
        };
        if to == contact.serving {
            return;
        }
        self.update_contact(contact.id, |row| row.serving = to);
        let (contact, from) = (contact.id, contact.serving);
        events.push(Event::ContactMoved { contact, from, to });
    }

    fn follow_queue(&mut self, contact: Contact, queue: QueueId, events: &mut Vec<Event>) {
        if !contact.waits_in(queue) || !contact.is_waiting() {
            return;
        }
        if contact.queue != queue {
            return self.follow_also_of(contact.id);
        }
        let now = self.counters.now;
        self.change_waiting(contact.id, queue, |contact, queue| contact.follow(queue, now));
        // By a new rule its time may be over already.
        self.overflow_if_due(contact.id, events);
    }
}

/// So many contacts that a sweep has nothing to do with are passed over in the time of one step.
const PASSED_PER_STEP: usize = 16;

/// Whether anything may have changed for those who wait.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Prepared {
    Nothing,
    Something,
}

struct Sweep {
    steps: usize,
    more: Option<ContactId>,
}

impl Sweep {
    fn map_next(self, item: impl Fn(ContactId) -> WorkItem) -> (usize, Option<WorkItem>) {
        (self.steps.max(1), self.more.map(item))
    }
}
