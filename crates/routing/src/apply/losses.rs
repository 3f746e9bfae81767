//! What happens to a contact that loses its leg's node, its offer's node, or its agent. `crates/cluster`,
//! which holds the legs, calls these functions.

use crate::{
    command::{Event, OfferEnd},
    entity::{Channel, Contact, ContactState, DeviceState, NotReadyReason, WorkItem, WorkState},
    ids::{ContactId, OfferNumber},
    limits::CONFIRM_HOLD_MS,
    state::State,
    time::Millis,
};

impl State {
    /// The owner of a contact's caller leg was lost: a waiting contact keeps its place and is not
    /// offered until it is confirmed; an offer of it is withdrawn without blame. Agents who could serve
    /// it are held for it for [`CONFIRM_HOLD_MS`]; a contact that is unconfirmed already holds nobody
    /// for longer. A conversation goes on.
    pub fn unconfirm(&mut self, id: ContactId, events: &mut Vec<Event>) {
        let has_leg = |row: &&Contact| row.channel == Channel::Voice;
        let Some(contact) = self.contacts.get(&id).filter(has_leg) else { return };
        // Who is to be called back has no leg that could be in doubt.
        let freed = match contact.state {
            _ if contact.callback.is_some() => return,
            ContactState::Queued => None,
            ContactState::Offered { .. } => self.end_offers(id, events),
            _ => return,
        };
        let hold_until = self.counters.now + Millis(CONFIRM_HOLD_MS);
        self.update_contact(id, |row| {
            row.state = ContactState::Unconfirmed;
            row.hold_until = Some(hold_until);
        });
        events.push(Event::ContactUnconfirmed(id));
        if let Some(agent) = freed {
            self.match_agent(agent, events);
        }
        self.run_work(events);
    }

    /// The caller's leg answered its new owner, or media flows: the contact may be offered again.
    pub fn confirm(&mut self, id: ContactId, events: &mut Vec<Event>) {
        let Some(unconfirmed) = self.contacts.get(&id).cloned() else { return };
        if unconfirmed.state != ContactState::Unconfirmed {
            return;
        }
        self.update_contact(id, |row| {
            row.state = ContactState::Queued;
            row.hold_until = None;
        });
        events.push(Event::ContactConfirmed(id));
        // It goes first among those who may have somebody now; others behind it come after it.
        self.match_contact(id, events);
        self.let_go(&unconfirmed);
        self.run_work(events);
    }

    /// The node that made an agent's phone ring was lost: the offer ends without blame, the phone
    /// must show a sign of life before it is used again, and the contact goes to another agent at
    /// once.
    pub fn offer_owner_lost(&mut self, number: OfferNumber, events: &mut Vec<Event>) {
        let contact = self.offers.get(&number).and_then(|offer| self.contacts.get(&offer.contact));
        if contact.is_none_or(|contact| contact.channel != Channel::Voice) {
            return;
        }
        let Some(offer) = self.end_offer(number, OfferEnd::OwnerLost, events) else { return };
        let now = self.counters.now;
        self.update_agent(offer.agent, |row| row.phone_is(DeviceState::Recovering, now));
        if self.take_step() {
            self.match_contact(offer.contact, events);
        } else {
            // One after another may turn out to be out of reach; the sweep goes on from here.
            self.add_work(WorkItem::Rematch);
        }
        self.run_work(events);
    }

    /// An agent puts the caller with whom they talk on hold, or comes back to them: a part of the handling time
    /// that is counted by itself, where it ends (invariant T1). Anything else changes nothing.
    pub fn set_hold(&mut self, id: ContactId, hold: Hold) {
        let Some(contact) = self.contacts.get(&id) else { return };
        let now = self.counters.now;
        match (hold, contact.on_hold) {
            (Hold::Begins, None) if matches!(contact.state, ContactState::Connected { .. }) => {
                self.update_contact(id, |row| row.on_hold = Some(now));
            }
            (Hold::Ends, Some(_)) => {
                let (queue, held) = (contact.queue, contact.held(now));
                self.update_contact(id, |row| row.on_hold = None);
                self.count(queue, |row, _| row.hold += held);
            }
            (Hold::Begins | Hold::Ends, _) => {}
        }
    }

    /// The leg of the agent who talked with a contact is lost for good: the caller goes back to
    /// their place in the line (R11). A caller whose own leg is in doubt is not offered until it is
    /// confirmed. An agent whose phone does not answer is not ready because their device failed; one
    /// whose phone says that the call is over has after-contact work as after any contact, and gets
    /// this caller again only if nobody else is free.
    pub fn requeue(
        &mut self,
        id: ContactId,
        caller: CallerLeg,
        phone: AgentPhone,
        events: &mut Vec<Event>,
    ) {
        if self.contacts.get(&id).is_some_and(|row| row.channel == Channel::Voice) {
            self.take_back(id, caller, phone, events);
            self.match_contact(id, events);
            self.run_work(events);
        }
    }

    /// Takes a contact from the agent who has it back into the line; brings nobody together.
    pub(super) fn take_back(
        &mut self,
        id: ContactId,
        caller: CallerLeg,
        phone: AgentPhone,
        events: &mut Vec<Event>,
    ) {
        let Some(contact) = self.contacts.get(&id) else { return };
        let ContactState::Connected { agent, since, .. } = contact.state else { return };
        let now = self.counters.now;
        let (queue_id, held) = (contact.queue, contact.held(now));
        let queue = self.queues.get(&queue_id);
        let wrap_up = queue.map_or(Millis(0), |queue| queue.wrap_up);
        let wrap_up_max = queue.map_or(Millis(0), |queue| queue.rules.wrap_up_max);
        let then = match phone {
            AgentPhone::Answers => (wrap_up.0 > 0).then(|| WorkState::WrapUp(now + wrap_up)),
            AgentPhone::Failed => Some(WorkState::NotReady(NotReadyReason::DeviceFailed)),
        };
        self.update_contact(id, |row| {
            (row.state, row.hold_until) = match caller {
                CallerLeg::Held => (ContactState::Queued, None),
                CallerLeg::InDoubt => {
                    (ContactState::Unconfirmed, Some(now + Millis(CONFIRM_HOLD_MS)))
                }
                CallerLeg::Silent => (ContactState::Unconfirmed, None),
            };
            row.last_offer = None;
            row.on_hold = None;
            row.left_by = (phone == AgentPhone::Answers).then_some(agent);
            // The conversation was not waiting: what is asked goes on from where it stood, and the time until
            // the caller would leave begins anew.
            row.talked += now.since(since);
            row.entered = now;
        });
        self.follow_in_time(id, Contact::follow);
        self.finish(agent, id, then, (queue_id, wrap_up_max));
        self.count(queue_id, |row, _| {
            row.requeued += 1;
            row.talk += now.since(since);
            row.hold += held;
        });
        events.push(Event::ContactRequeued { contact: id, agent });
        events.push(Event::AgentChanged(agent));
        if self.agents.get(&agent).is_some_and(|row| self.is_available(row)) {
            // Both are free: somebody may be ahead of the caller.
            self.add_work(WorkItem::Rematch);
        }
        // The queue may have closed in the meantime, or be on its way out.
        self.overflow_if_due(id, events);
    }
}

/// Whether a caller's leg is known to live.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CallerLeg {
    /// Its owner has the caller's word.
    Held,
    /// It was taken over and has not answered yet.
    InDoubt,
    /// It was asked, and has not answered for so long that no agent is held for it any more.
    Silent,
}

/// What an agent does with the caller whom they have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Hold {
    /// They put them on hold.
    Begins,
    /// They talk again.
    Ends,
}

/// What an agent's phone shows after it lost a conversation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AgentPhone {
    /// It answered that it knows no such call: the agent hung up unheard.
    Answers,
    /// It does not answer, or signalling or media failed.
    Failed,
}
