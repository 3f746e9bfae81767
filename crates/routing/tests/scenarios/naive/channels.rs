//! The model of written contacts and capacity.

use super::{Judge, Who};
use tandem_routing::{
    AgentPhone, CallerLeg,
    command::{Answer, Command, DeclineCause, OfferEnd},
    entity::{
        Agent, Channel, Contact, ContactState, DeviceState, LoginState, LogoutAfter,
        NotReadyReason, WorkState, WrittenContact, WrittenState,
    },
    ids::{AgentId, ContactId, OfferNumber},
};

/// Of which channel a contact is that a command brings.
pub(super) fn of(command: &Command) -> Channel {
    match command {
        Command::EnqueueWritten { channel, .. } => (*channel).into(),
        _ => Channel::Voice,
    }
}

/// How many contacts an agent has or is offered, of each channel that there is any of.
fn held(agent: &Agent) -> Vec<Channel> {
    let mut held: Vec<Channel> = agent.hand.iter().map(|item| item.channel).collect();
    if let WorkState::Offered(_) | WorkState::Busy(_) = agent.work {
        held.push(Channel::Voice);
    }
    held
}

pub(super) fn contacts_of(agent: &Agent) -> usize {
    held(agent).len()
}

/// True when one more of this channel is within an agent's capacity, and may come beside each that they have.
pub(super) fn fits(agent: &Agent, channel: Channel) -> bool {
    let held = held(agent);
    let same = held.iter().filter(|other| **other == channel).count();
    let allows = |other: &Channel| {
        *other == channel
            || agent.capacity.interruptible_by(*other).iter().any(|may| may == channel)
    };
    same < usize::from(agent.capacity.most(channel)) && held.iter().all(allows)
}

/// True when an agent may be asked for a contact of this channel.
pub(super) fn is_free(agent: &Agent, channel: Channel) -> bool {
    let works = match agent.work {
        WorkState::Ready => true,
        WorkState::NotReady(_) | WorkState::WrapUp(_) | WorkState::Paused { .. } => false,
        // Who is to stop after what they have gets no more.
        _ => agent.next_not_ready.is_none() && agent.logout_after == LogoutAfter::No,
    };
    let reached = channel != Channel::Voice || agent.device == DeviceState::Registered;
    agent.login != LoginState::LoggedOut && works && reached && fits(agent, channel)
}

/// What somebody does who is to do this, with what they have in writing.
pub(super) fn with_hand(agent: &mut Agent, work: WorkState) -> WorkState {
    if agent.hand.is_empty() {
        return work;
    }
    if let WorkState::NotReady(why) = &work {
        agent.next_not_ready = Some(why.clone());
    }
    let idle = [WorkState::Ready, WorkState::Asked, WorkState::Serving];
    if !idle.contains(&work) && !matches!(work, WorkState::NotReady(_)) {
        return work;
    }
    let offered = |item: &WrittenContact| matches!(item.state, WrittenState::Offered(_));
    if agent.hand.iter().all(offered) { WorkState::Asked } else { WorkState::Serving }
}

impl Judge {
    pub(super) fn is_call(&self, contact: ContactId) -> bool {
        self.contacts.get(&contact).is_some_and(|row| row.channel == Channel::Voice)
    }

    /// An agent is asked to take a contact in writing.
    pub(super) fn ask(&mut self, agent: AgentId, item: WrittenContact) {
        let Some(row) = self.agents.get_mut(&agent) else { return };
        row.hand.push(item);
        let tenant = row.tenant;
        self.sums_of(agent, tenant).offers += 1;
        self.go_on_writing(agent);
    }

    /// An agent takes a contact in writing.
    pub(super) fn take_up(&mut self, agent: AgentId, contact: &Contact) {
        let Some(row) = self.agents.get_mut(&agent) else { return };
        row.hand.retain(|item| item.contact != contact.id);
        let (contact, channel) = (contact.id, contact.channel);
        row.hand.push(WrittenContact { contact, channel, state: WrittenState::Taken });
        row.tally.contacts += 1;
        let tenant = row.tenant;
        self.sums_of(agent, tenant).answered += 1;
        self.go_on_writing(agent);
    }

    fn go_on_writing(&mut self, agent: AgentId) {
        let elsewhere = |work: &WorkState| {
            matches!(
                work,
                WorkState::Offered(_)
                    | WorkState::Busy(_)
                    | WorkState::WrapUp(_)
                    | WorkState::Paused { .. }
            )
        };
        if !elsewhere(&self.agents[&agent].work) {
            self.enter(agent, WorkState::Ready);
        }
    }

    /// An agent has a contact in writing no more.
    pub(super) fn put_down(&mut self, agent: AgentId, contact: ContactId, then: Option<WorkState>) {
        let Some(row) = self.agents.get_mut(&agent) else { return };
        row.hand.retain(|item| item.contact != contact);
        let blame = match &then {
            Some(WorkState::NotReady(why) | WorkState::Paused { why, .. }) => Some(why.clone()),
            _ => None,
        };
        let (work, tenant) = (row.work.clone(), row.tenant);
        if blame.as_ref().is_some_and(|why| *why != NotReadyReason::NodeFailed) {
            self.sums_of(agent, tenant).missed += 1;
        }
        let Some(row) = self.agents.get_mut(&agent) else { return };
        match work {
            WorkState::Offered(_)
            | WorkState::Busy(_)
            | WorkState::WrapUp(_)
            | WorkState::Paused { .. } => {
                if row.next_not_ready.is_none() {
                    row.next_not_ready = blame;
                }
            }
            _ => {
                let next = match (then, row.next_not_ready.clone()) {
                    (Some(WorkState::WrapUp(until)), _) => WorkState::WrapUp(until),
                    (_, Some(asked)) => WorkState::NotReady(asked),
                    (then, None) => then.unwrap_or(WorkState::Ready),
                };
                if !matches!(next, WorkState::WrapUp(_)) {
                    row.next_not_ready = None;
                }
                self.enter(agent, next);
            }
        }
        self.leave_if_free(agent);
    }

    /// What an agent has in writing is over, and what they are offered goes elsewhere.
    pub(super) fn take_all_from(&mut self, agent: Who<'_>) {
        for item in self.agent(agent).hand.clone() {
            match item.state {
                WrittenState::Offered(offer) => self.end_offer(offer, None, OfferEnd::Withdrawn),
                WrittenState::Taken => {
                    self.take_back(item.contact, CallerLeg::Held, AgentPhone::Answers);
                }
            }
        }
    }

    /// The offer of a contact that stands and is to this agent.
    fn offer_to(&self, agent: AgentId, contact: ContactId) -> Option<OfferNumber> {
        let mut offers = self.offers.iter();
        let offer = offers.find(|(_, (of, to, _))| *of == contact && *to == agent);
        offer.map(|(offer, _)| *offer)
    }

    pub(super) fn may_answer(&self, agent: AgentId, contact: ContactId, answer: Answer) -> bool {
        let Some(row) = self.contacts.get(&contact) else { return false };
        let offer = self.offer_to(agent, contact);
        let latest = row.last_offer.filter(|(_, to)| *to == agent).map(|(offer, _)| offer);
        let talks =
            matches!(row.state, ContactState::Connected { agent: with, .. } if with == agent);
        let fits = match answer {
            Answer::Accept => offer.or(latest).is_some_and(|offer| self.connects(offer, contact)),
            Answer::Decline => offer.is_some(),
            Answer::GiveBack => talks,
        };
        fits && !self.is_call(contact)
    }

    pub(super) fn answer(&mut self, agent: Who<'_>, contact: ContactId, answer: Answer) {
        let agent = self.agent(agent).id;
        let offer = self.offer_to(agent, contact);
        match (answer, offer) {
            (Answer::Accept, offer) => {
                let latest = self.contacts[&contact].last_offer.map(|(offer, _)| offer);
                offer.or(latest).into_iter().for_each(|offer| self.accept(offer, contact));
            }
            (Answer::Decline, Some(offer)) => {
                let then = self.after_decline(offer, DeclineCause::Refused);
                self.end_offer(offer, Some(then), OfferEnd::Declined(DeclineCause::Refused));
            }
            (Answer::Decline, None) => {}
            (Answer::GiveBack, _) => {
                self.take_back(contact, CallerLeg::Held, AgentPhone::Answers);
            }
        }
    }
}
