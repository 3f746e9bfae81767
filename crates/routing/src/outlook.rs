//! What may be announced to a waiting caller: their place in line, and within how many minutes they are served.
//!
//! Both follow from rows and indexes in integers, so every node announces the same. The cost does not grow with
//! the length of the line.

mod wait;

use crate::{
    entity::{Channel, Contact, ContactState, Queue, WaitKey},
    limits::{PLACE_TOLD_MAX, PRIORITY_MAX, PRIORITY_STEP_MS, QUEUE_WEIGHT_STEP_MS},
    rules::{Urgency, Urgent},
    state::State,
};

/// The waits that are announced, in minutes.
pub const WAIT_MINUTES: [u32; 8] = [1, 2, 3, 5, 10, 15, 20, 30];

/// What may be announced to a waiting caller now.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Outlook {
    /// Their place among the calls of their queue, from 1. Callbacks count, and so do calls for which a phone
    /// rings, because those keep their place if nobody answers. Contacts in writing do not.
    pub place: Option<u32>,
    /// They are likely to be served within this time, one of [`WAIT_MINUTES`].
    pub wait_minutes: Option<u32>,
}

impl State {
    /// What may be announced to a caller who was last told `place_told`. Nothing while a phone rings for them.
    ///
    /// There is no place above [`PLACE_TOLD_MAX`] or above `place_told`, and none while priorities or urgency may
    /// put somebody ahead. There is no wait when nobody suitable is on duty, or when it is too short or too long
    /// for [`WAIT_MINUTES`].
    #[must_use]
    pub fn outlook(&self, contact: &Contact, place_told: Option<u32>) -> Outlook {
        let waits = matches!(contact.state, ContactState::Queued | ContactState::Unconfirmed);
        let is_caller = contact.channel == Channel::Voice && contact.callback.is_none();
        if !waits || !is_caller {
            return Outlook::default();
        }
        let Some(queue) = self.queues.get(&contact.queue) else {
            return Outlook::default();
        };
        let place = self.place_to_tell(contact, queue, place_told);
        Outlook { place, wait_minutes: self.wait_minutes(contact, queue) }
    }

    /// The place of [`Self::outlook`], also while a phone rings. A queue may choose to tell places that can rise.
    #[must_use]
    pub fn place_to_tell(
        &self,
        contact: &Contact,
        queue: &Queue,
        told: Option<u32>,
    ) -> Option<u32> {
        let most = if self.tells_rising_places(queue) {
            PLACE_TOLD_MAX
        } else {
            told.unwrap_or(PLACE_TOLD_MAX)
        };
        if self.hides_place(contact, queue) {
            return None;
        }
        self.place_up_to(contact, most.min(PLACE_TOLD_MAX))
    }

    /// True while a caller hears no place because somebody could pass them.
    #[must_use]
    pub fn hides_place(&self, contact: &Contact, queue: &Queue) -> bool {
        !self.tells_rising_places(queue)
            && (self.newcomer_may_pass(contact, queue)
                || queue.rules.urgency.is_some_and(|rule| self.urgent_may_pass(contact, rule)))
    }

    /// True when a queue's callers without a priority hear no place, because others may come with one.
    #[must_use]
    pub fn priorities_hide_places(&self, queue: &Queue) -> bool {
        !self.tells_rising_places(queue) && self.newcomers_priority_max(queue) != Some(0)
    }

    fn tells_rising_places(&self, queue: &Queue) -> bool {
        self.treatment(queue).is_some_and(|treatment| treatment.place_may_rise)
    }

    fn place_up_to(&self, contact: &Contact, most: u32) -> Option<u32> {
        let ahead = self.index.calls_between(contact.queue, first_at(i64::MIN), contact.wait_key());
        let place = u32::try_from(ahead.take(most as usize).count() + 1).ok()?;
        (place <= most).then_some(place)
    }

    /// True when the most important caller who could come now would stand ahead, at once or when urgent.
    fn newcomer_may_pass(&self, contact: &Contact, queue: &Queue) -> bool {
        let priority = self.newcomers_priority_max(queue).unwrap_or(PRIORITY_MAX);
        let shift = u64::from(priority) * PRIORITY_STEP_MS
            + u64::from(queue.weight) * QUEUE_WEIGHT_STEP_MS
            + queue.rules.urgency.map_or(0, |rule| rule.advance.0);
        let now = i64::try_from(self.now().0).unwrap_or(i64::MAX);
        now.saturating_sub_unsigned(shift) < once_urgent(contact, queue.rules.urgency)
    }

    /// The highest priority that numbers, lists and flows give to callers who may come to a queue. `None` when there
    /// are too many ways to tell.
    fn newcomers_priority_max(&self, queue: &Queue) -> Option<u8> {
        let (inflow, extras) = (&self.index.inflow, &self.index.extras);
        if !inflow.has_priorities() && extras.flow_priorities.is_empty() {
            return Some(0);
        }
        let sources = inflow.with_sources(queue.id)?;
        let of_numbers = sources.iter().map(|it| inflow.priority_of_numbers(*it));
        Some(of_numbers.fold(self.flow_priority_max(queue.tenant, &sources)?, u8::max))
    }

    /// True when somebody behind will stand ahead once they are urgent. Equals never do: who came first is
    /// urgent first.
    fn urgent_may_pass(&self, contact: &Contact, rule: Urgency) -> bool {
        let own = contact.wait_key();
        let reach = first_at(own.effective_arrival_ms.saturating_add_unsigned(rule.advance.0));
        let behind = self.index.calls_between(contact.queue, own, reach);
        let passes = |other: WaitKey| {
            let is_urgent_later = contact.arrival + contact.talked > other.arrival;
            let own_then = match is_urgent_later {
                true => own.effective_arrival_ms,
                false => once_urgent(contact, Some(rule)),
            };
            other != own
                && self.now().since(other.arrival) < rule.after
                && other.effective_arrival_ms.saturating_sub_unsigned(rule.advance.0) < own_then
        };
        behind.take(PLACE_TOLD_MAX as usize).any(passes)
    }
}

/// A contact's effective arrival once urgency has brought it forward.
fn once_urgent(contact: &Contact, rule: Option<Urgency>) -> i64 {
    let is_to_come = contact.stage.urgent == Urgent::No && contact.placed.is_none();
    let advance = if is_to_come { rule.map_or(0, |rule| rule.advance.0) } else { 0 };
    contact.effective_arrival_ms.saturating_sub_unsigned(advance)
}

/// The key before all contacts of this effective arrival.
fn first_at(effective_arrival_ms: i64) -> WaitKey {
    WaitKey {
        effective_arrival_ms,
        arrival: Default::default(),
        ordinal: Default::default(),
        group: Default::default(),
    }
}
