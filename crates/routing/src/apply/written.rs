//! Written contacts (chat, e-mail, task). No phone signals for them, so agents accept, decline and end them
//! by command.

use crate::{
    apply::{AgentPhone, CallerLeg},
    command::{Answer, DeclineCause, Event, OfferEnd, Rejection, Reply},
    entity::{Channel, Contact, ContactState, WorkItem, WrittenState},
    ids::{AgentId, ContactId, OfferNumber, TenantId},
    name::Name,
    state::State,
};

impl State {
    pub(super) fn answer_written(
        &mut self,
        (tenant, name): (TenantId, &Name),
        id: ContactId,
        answer: Answer,
        events: &mut Vec<Event>,
    ) -> Result<Reply, Rejection> {
        let agent = self.agent(tenant, name)?.id;
        let contact = self.contacts.get(&id).ok_or(Rejection::ContactMustBeLive(id))?;
        if contact.channel == Channel::Voice {
            return Err(Rejection::ContactMustBeWritten(id));
        }
        let must_be_asked = Rejection::AgentMustBeAsked(name.clone(), id);
        let current = contact.current_offers().find(|(_, to)| *to == agent).map(|(offer, _)| offer);
        match answer {
            Answer::Accept if contact.state == ContactState::Message => {
                self.take_message(id, agent, events)
            }
            Answer::Accept => {
                let offer = current.or_else(|| latest_to(contact, agent)).ok_or(must_be_asked)?;
                self.accept(offer, id, events)
            }
            Answer::Decline => {
                let offer = current.ok_or(must_be_asked)?;
                self.decline(offer, id, DeclineCause::Refused, events)
            }
            Answer::GiveBack => {
                let has = matches!(contact.state, ContactState::Connected { agent: with, .. } if with == agent);
                if !has {
                    return Err(Rejection::AgentMustHaveContact(name.clone(), id));
                }
                self.take_back(id, CallerLeg::Held, AgentPhone::Answers, events);
                self.match_contact(id, events);
                Ok(Reply::Done)
            }
        }
    }

    /// Takes all written contacts from an agent. Each returns to its old place in line.
    pub(super) fn take_all_from(&mut self, id: AgentId, events: &mut Vec<Event>) {
        let hand = self.agents.get(&id).map(|row| row.hand.clone()).unwrap_or_default();
        if !hand.is_empty() {
            // Match only after the agent has reached their new state.
            self.add_work(WorkItem::Rematch);
        }
        for item in hand {
            match item.state {
                WrittenState::Offered(offer) => {
                    self.end_offer(offer, OfferEnd::Withdrawn, events);
                }
                WrittenState::Taken => {
                    self.take_back(item.contact, CallerLeg::Held, AgentPhone::Answers, events);
                }
            }
        }
    }
}

/// The latest offer of a contact, if it was to this agent: it may be taken late.
fn latest_to(contact: &Contact, agent: AgentId) -> Option<OfferNumber> {
    contact.last_offer.filter(|(_, to)| *to == agent).map(|(offer, _)| offer)
}
