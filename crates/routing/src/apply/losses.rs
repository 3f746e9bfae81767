//! What happens to a contact that loses its leg's node, its offer's node, or its agent. `crates/cluster`,
//! which holds the legs, calls these functions.

use crate::{
    command::{Event, OfferEnd},
    entity::{Channel, Contact, ContactState, DeviceState, NotReadyReason, WorkItem, WorkState},
    ids::{ContactId, OfferNumber},
    limits::CONFIRM_HOLD_MS,
    state::State,
    time::{ClusterTime, Millis},
};

impl State {
    /// The owner of a caller's leg was lost. A waiting contact keeps its place but is not offered until it is
    /// confirmed, and a current offer is withdrawn without penalty. Agents who could serve it are held for
    /// [`CONFIRM_HOLD_MS`]; unconfirming it again does not extend the hold. A conversation continues.
    pub fn unconfirm(&mut self, id: ContactId, events: &mut Vec<Event>) {
        let has_leg = |row: &&Contact| row.channel == Channel::Voice;
        let Some(contact) = self.contacts.get(&id).filter(has_leg) else { return };
        // A callback has no leg that could be unconfirmed.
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

    /// The node that rang an agent's phone was lost. The offer ends without penalty and the contact goes to
    /// another agent at once. The phone must prove that it is reachable before it is used again.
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
            // The next agent may be unreachable too, so the sweep continues from here.
            self.add_work(WorkItem::Rematch);
        }
        self.run_work(events);
    }

    /// An agent holds or resumes their caller. Hold time is counted separately within handling time, when the
    /// hold ends (invariant T1). Does nothing in any other state.
    pub fn set_hold(&mut self, id: ContactId, hold: Hold) {
        let Some(contact) = self.contacts.get(&id) else { return };
        let now = self.counters.now;
        match (hold, contact.on_hold) {
            (Hold::Begins, None) if matches!(contact.state, ContactState::Connected { .. }) => {
                self.update_contact(id, |row| row.on_hold = Some(now));
            }
            (Hold::Ends, Some(_)) => {
                let (queue, held) = (contact.counted_in(), contact.held(now));
                self.update_contact(id, |row| row.on_hold = None);
                self.count_for(id, queue, |row, _| row.hold += held);
            }
            (Hold::Begins | Hold::Ends, _) => {}
        }
    }

    /// An agent's leg was lost during a conversation, so the caller returns to their place in line (R11). A
    /// caller whose own leg is in doubt is not offered until confirmed. If the phone does not respond, the
    /// agent becomes not ready with a device failure. If the phone says that the call is over, the agent gets
    /// normal wrap-up, and gets this caller again only if nobody else is free.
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

    /// Returns a contact from its agent to the line, without matching.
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
        let (queue_id, held) = (contact.counted_in(), contact.held(now));
        // The queue has not counted a placed call yet.
        let new_in = contact.is_placed().then_some(contact.queue);
        let queue = self.queues.get(&contact.queue);
        let wrap_up = queue.map_or(Millis(0), |queue| queue.wrap_up);
        let wrap_up_max = queue.map_or(Millis(0), |queue| queue.rules.wrap_up_max);
        let then = match phone {
            AgentPhone::Answers => (wrap_up.0 > 0).then(|| WorkState::WrapUp(now + wrap_up)),
            AgentPhone::Failed => Some(WorkState::NotReady(NotReadyReason::DeviceFailed)),
            AgentPhone::LeftForTransfer => None,
        };
        self.free_all_colleagues(id, events);
        self.update_contact(id, |row| {
            (row.state, row.hold_until) = caller.in_line(now);
            // Only a voicemail is taken without an offer.
            if row.channel == Channel::Task && row.offers == 0 {
                row.state = ContactState::Message;
            }
            row.last_offer = None;
            row.on_hold = None;
            row.left_by = (phone == AgentPhone::Answers).then_some(agent);
            // Talk time is not waiting time: timed rules resume where they stopped, and the maximum wait
            // restarts.
            row.talked += now.since(since);
            row.entered = now;
        });
        self.offer_if_wanted(id);
        self.follow_in_time(id, Contact::follow);
        self.finish(agent, id, then, (queue_id, wrap_up_max));
        if phone == AgentPhone::LeftForTransfer {
            self.wait_for(id, agent);
        }
        self.count_for(id, queue_id, |row, _| {
            row.requeued += 1;
            row.talk += now.since(since);
            row.hold += held;
        });
        if let Some(queue) = new_in {
            self.count_for(id, queue, |row, _| row.offered += 1);
        }
        events.push(Event::ContactRequeued { contact: id, agent });
        events.push(Event::AgentChanged(agent));
        if self.agents.get(&agent).is_some_and(|row| self.is_available(row)) {
            // Sweep, because another contact may be ahead of the caller.
            self.add_work(WorkItem::Rematch);
        }
        // The queue may have closed or begun retiring in the meantime.
        self.overflow_if_due(id, events);
    }
}

/// Whether a caller's leg is known to be alive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CallerLeg {
    /// The caller has confirmed it to its owner.
    Held,
    /// It was taken over and has not answered yet.
    InDoubt,
    /// It was asked, and has not answered for so long that no agent is held for it any more.
    Silent,
}

impl CallerLeg {
    /// The state of a contact that enters a line with this leg, and until when it holds agents.
    pub(super) fn in_line(self, now: ClusterTime) -> (ContactState, Option<ClusterTime>) {
        match self {
            Self::Held => (ContactState::Queued, None),
            Self::InDoubt => (ContactState::Unconfirmed, Some(now + Millis(CONFIRM_HOLD_MS))),
            Self::Silent => (ContactState::Unconfirmed, None),
        }
    }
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
    /// It no longer knows the call: the agent hung up unnoticed.
    Answers,
    /// It does not answer, or signalling or media failed.
    Failed,
    /// The agent hung up to transfer the caller, and the transfer failed: the caller returns to them.
    LeftForTransfer,
}
