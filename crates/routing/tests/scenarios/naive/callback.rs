//! The model of callbacks.

use super::{Judge, choice::follow_row};
use tandem_routing::{
    command::Command,
    entity::{Callback, Channel, Contact, ContactState, EndReason, Unreached, WorkState},
    ids::{AgentId, ContactId, OfferNumber},
    limits::OFFER_BACKSTOP_MS,
    name::{CallerNumber, Name},
    state::State,
    time::ClusterTime,
};

impl Judge {
    /// Who is to be called back at this number, having called that one.
    pub(super) fn called_back(&self, called: &Name, caller: &CallerNumber) -> Option<&Contact> {
        let mut rows = self.contacts.values().filter(|row| row.called == *called);
        rows.find(|row| row.callback.as_ref().is_some_and(|callback| callback.to == *caller))
    }

    /// True when a callback must be promised.
    pub(super) fn promises(&self, id: ContactId, to: Option<&CallerNumber>, state: &State) -> bool {
        let Some(contact) = self.contacts.get(&id).filter(|row| row.is_waiting()) else {
            return false;
        };
        let to = to.unwrap_or(&contact.caller);
        let digits: Vec<char> = to.expose().chars().skip_while(|c| *c == '+').collect();
        let pluses = to.expose().len() - digits.len();
        let number = state.numbers().get(&contact.called);
        contact.channel == Channel::Voice
            && contact.callback.is_none()
            && pluses < 2
            && digits.len() > 3
            && digits.len() < 16
            && digits.iter().all(char::is_ascii_digit)
            && number.is_none_or(|number| super::accept::is_welcome(number, to, state))
            && self.called_back(&contact.called, to).is_none()
    }

    pub(super) fn promise(&mut self, id: ContactId, to: Option<&CallerNumber>) {
        let queue = self.contacts[&id].queue;
        let within = self.queues[&queue].rules.callback.within;
        self.change(id, |row, now| {
            let to = to.unwrap_or(&row.caller).clone();
            row.callback = Some(Box::new(Callback { to, asked: now, tries: 0 }));
            row.wait_until = Some(ClusterTime(now.0 + within.0));
            row.hold_until = None;
            if row.state == ContactState::Unconfirmed {
                row.state = ContactState::Queued;
            }
        });
        self.sums(queue).callbacks += 1;
    }

    /// A caller who is to be called back calls by themselves. False when it is not such a one.
    pub(super) fn returns(&mut self, command: &Command) -> bool {
        let Command::Enqueue(enqueue) = command else { return false };
        let waits = self.called_back(&enqueue.called, &enqueue.caller);
        let Some((id, state)) = waits.map(|row| (row.id, row.state)) else { return false };
        if let Some(row) = self.contacts.get_mut(&id) {
            row.caller = enqueue.caller.clone();
        }
        if let ContactState::Calling { .. } = state {
            self.reach(id);
            return true;
        }
        let queue = self.queues[&self.contacts[&id].queue].clone();
        self.change(id, |row, now| {
            row.callback = None;
            row.entered = now;
            if let ContactState::Resting { .. } = row.state {
                row.state = ContactState::Queued;
            }
            follow_row(row, &queue, now);
        });
        true
    }

    /// What a contact is when an agent answers.
    pub(super) fn taken(
        &self,
        contact: &Contact,
        agent: AgentId,
        offer: OfferNumber,
    ) -> ContactState {
        let ring = self.queues[&contact.offered_in()].rules.callback.ring.0;
        match contact.callback {
            None => ContactState::Connected { agent, offer, since: self.now },
            Some(_) => {
                let until = ClusterTime(self.now.0 + ring + OFFER_BACKSTOP_MS);
                ContactState::Calling { agent, offer, until }
            }
        }
    }

    fn reach(&mut self, id: ContactId) {
        let now = self.now;
        let Some(row) = self.contacts.get_mut(&id) else { return };
        let ContactState::Calling { agent, offer, .. } = row.state else { return };
        row.state = ContactState::Connected { agent, offer, since: now };
        let asked = row.callback.take().expect("it was being called back").asked;
        row.entered = now;
        let contact = row.clone();
        let is_late = contact.waited(asked) > self.queues[&contact.queue].rules.answer_within;
        self.sums(contact.queue).called_back += 1;
        self.sums(contact.queue).ended_waiting += u32::from(is_late);
        self.remember(&contact, agent);
        let site = self.agents[&agent].site;
        let sums = self.site_sums(site);
        sums.answered += 1;
        sums.from_elsewhere += u32::from(site != contact.ingress);
    }

    /// Nobody was reached, and the next try comes later, or never.
    pub(super) fn fail_to_reach(&mut self, id: ContactId, why: Unreached) {
        let Some(contact) = self.contacts.get(&id).cloned() else { return };
        let Some(callback) = &contact.callback else { return };
        let agent = match contact.state {
            ContactState::Calling { agent, .. } => Some(agent),
            ContactState::Offered { .. } => None,
            _ => return,
        };
        let queue = self.queues[&contact.queue].clone();
        let tries = callback.tries + u8::from(why != Unreached::NotCalled);
        if tries >= queue.rules.callback.tries {
            return self.end(id, EndReason::NotReached);
        }
        self.end_all_offers(id);
        let now = self.now;
        self.change(id, |row, now| {
            let until = ClusterTime(now.0 + queue.rules.callback.pause.0);
            row.state = ContactState::Resting { until };
            row.last_offer = None;
            if let Some(callback) = &mut row.callback {
                callback.tries = tries;
            }
            follow_row(row, &queue, now);
        });
        if let Some(agent) = agent {
            let until = ClusterTime(now.0 + queue.wrap_up.0);
            let wraps_up = matches!(self.agents[&agent].work, WorkState::WrapUp(_));
            self.free(agent, id, (queue.wrap_up.0 > 0).then_some(WorkState::WrapUp(until)));
            if !wraps_up {
                self.limit_wrap_up(agent, queue.id);
            }
            if let Some(row) = self.agents.get_mut(&agent) {
                row.idle_since = now;
            }
        }
        self.overflow_if_due(id);
    }

    /// What a callback waited for has come.
    pub(super) fn call_again(&mut self, id: ContactId) {
        match self.contacts.get_mut(&id) {
            Some(row) if matches!(row.state, ContactState::Resting { .. }) => {
                row.state = ContactState::Queued;
            }
            _ => self.fail_to_reach(id, Unreached::NotAnswered),
        }
    }

    /// Follows [`State::reached`].
    pub(crate) fn reached(&mut self, id: ContactId) {
        self.reach(id);
        self.settle();
    }

    /// Follows [`State::unreached`].
    pub(crate) fn unreached(&mut self, id: ContactId, why: Unreached) {
        self.fail_to_reach(id, why);
        self.settle();
    }
}
