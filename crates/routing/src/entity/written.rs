//! An agent's written contacts (chat, e-mail, task). The work state covers only their call.

use serde::{Deserialize, Serialize};

use super::{Agent, Channel, Channels, DeviceState, LoginState, LogoutAfter, WorkState};
use crate::{
    ids::{ContactId, OfferNumber, Ordinal},
    time::ClusterTime,
};

/// A contact in writing that an agent has, or is offered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct WrittenContact {
    pub contact: ContactId,
    pub channel: Channel,
    /// Offered or taken.
    pub state: WrittenState,
}

/// Whether an agent has taken a contact in writing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum WrittenState {
    /// Is asked to.
    Offered(OfferNumber),
    /// Has.
    Taken,
}

impl Agent {
    /// Channels of which they can be offered one more contact, as far as this row tells (their site must take
    /// contacts too).
    #[must_use]
    pub fn takes(&self) -> Channels {
        if self.capacity.is_calls_alone() && self.hand.is_empty() {
            let ready = self.work == WorkState::Ready
                && matches!(self.login, LoginState::LoggedIn(_))
                && self.device == DeviceState::Registered
                && self.capacity.most(Channel::Voice) > 0;
            return if ready { Channels::only(Channel::Voice) } else { Channels::NONE };
        }
        let goes_on = matches!(self.login, LoginState::LoggedIn(_))
            && self.next_not_ready.is_none()
            && self.logout_after == LogoutAfter::No;
        let works = matches!(
            self.work,
            WorkState::Ready
                | WorkState::Asked
                | WorkState::Serving
                | WorkState::Offered(_)
                | WorkState::Busy(_)
        );
        if !goes_on || !works {
            return Channels::NONE;
        }
        let reached = |channel| channel != Channel::Voice || self.device == DeviceState::Registered;
        let free = |channel: &Channel| reached(*channel) && self.has_room(*channel);
        Channel::ALL.into_iter().filter(free).collect()
    }

    /// True when their capacity allows one more contact of a channel beside what they have.
    #[must_use]
    pub fn has_room(&self, channel: Channel) -> bool {
        let allows = |other: Channel| {
            other == channel
                || self.has_of(other) == 0
                || self.capacity.interruptible_by(other).has(channel)
        };
        self.has_of(channel) < usize::from(self.capacity.most(channel))
            && Channel::ALL.into_iter().all(allows)
    }

    /// How many contacts of a channel they have or are offered.
    #[must_use]
    pub fn has_of(&self, channel: Channel) -> usize {
        match channel {
            Channel::Voice => usize::from(self.has_call()),
            _ => self.hand.iter().filter(|item| item.channel == channel).count(),
        }
    }

    /// True when they talk, or their phone rings.
    #[must_use]
    pub fn has_call(&self) -> bool {
        matches!(self.work, WorkState::Offered(_) | WorkState::Busy(_))
    }

    /// What they do who are to do this and have contacts in writing: who would be ready serves those, who would
    /// not be will not be after them.
    pub(super) fn with_written(&mut self, work: WorkState) -> WorkState {
        match work {
            WorkState::NotReady(why) => self.next_not_ready = Some(why),
            WorkState::Ready | WorkState::Asked | WorkState::Serving => {}
            other => return other,
        }
        let taken = self.hand.iter().any(|item| item.state == WrittenState::Taken);
        if taken { WorkState::Serving } else { WorkState::Asked }
    }

    /// Is offered a contact in writing.
    pub(crate) fn be_asked(&mut self, item: WrittenContact, now: ClusterTime, turn: Ordinal) {
        self.hand.push(item);
        self.count_in(now).offers += 1;
        self.follow_written(now, turn);
    }

    /// Takes a contact in writing.
    pub(crate) fn take_up(&mut self, item: WrittenContact, now: ClusterTime, turn: Ordinal) {
        self.hand.retain(|other| other.contact != item.contact);
        self.hand.push(item);
        self.count_in(now).answered += 1;
        self.tally.contacts = self.tally.contacts.saturating_add(1);
        self.follow_written(now, turn);
    }

    /// Brings the work state into line with what is at hand. A call, after-contact work and a pause go on.
    fn follow_written(&mut self, now: ClusterTime, turn: Ordinal) {
        if !self.has_call() && self.work.ends_at().is_none() {
            self.enter(WorkState::Ready, now, turn);
        }
    }

    /// Has a contact in writing no more. `then` is what follows it, as after a call; who is on the phone, in
    /// after-contact work or paused goes on with that, and is not ready afterwards if `then` blames them.
    pub(crate) fn put_down(
        &mut self,
        contact: ContactId,
        then: Option<WorkState>,
        now: ClusterTime,
        turn: Ordinal,
    ) {
        self.hand.retain(|item| item.contact != contact);
        let blamed = match &then {
            Some(WorkState::NotReady(why) | WorkState::Paused { why, .. }) => Some(why.clone()),
            _ => None,
        };
        self.count_in(now).missed +=
            u32::from(blamed.as_ref().is_some_and(|why| why.is_of_an_offer()));
        if self.has_call() || self.work.ends_at().is_some() {
            self.next_not_ready = self.next_not_ready.take().or(blamed);
        } else {
            self.go_on(then, now, turn);
        }
    }
}
