//! Estimates the rest of a caller's wait, and rounds it to what can be promised.
//!
//! With `i` contacts ahead the line moves up at the rate `agents / handle time + i / patience`. The wait is the sum
//! of these steps, which gives its mean and its spread: W. Whitt, "Predicting queueing delays", Management Science
//! 45 (1999); R. Ibrahim and W. Whitt, "Real-time delay estimation in overloaded multiserver queues with
//! abandonments", Management Science 55 (2009). A contact of another line counts by the chance that it takes one of
//! this caller's agents.

use std::collections::BTreeSet;

use super::WAIT_MINUTES;
use crate::{
    entity::{Contact, Queue, QueueInterval, WaitKey},
    ids::{AgentId, QueueId, SiteId},
    index::queue_lines::{Class, Head, LineKind},
    limits::{EXPECTED_HANDLE_MS, OUTLOOK_QUEUES_MAX},
    rules::Trigger,
    state::State,
    time::Millis,
};

/// So many of a caller's agents stand for all of them.
const AGENTS_SAMPLED: usize = 16;
/// So many other lines stand for all of them.
const LINES_SAMPLED: usize = 16;
/// So many contacts of a line are counted; the rest is told from their times of arrival.
const COUNTED_MAX: usize = 256;
/// The steps of a wait are added up in at most so many groups.
const GROUPS_MAX: u64 = 32;
/// The usual handle time weighs as much as so many contacts that were counted.
const USUAL_HANDLE_WEIGHT: u64 = 2;

/// The rest of a wait.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Estimate {
    mean_ms: u64,
    /// The standard deviation.
    spread_ms: u64,
}

impl State {
    pub(super) fn wait_minutes(&self, contact: &Contact, queue: &Queue) -> Option<u32> {
        if contact.preferred.is_some() {
            // One conversation's end cannot be foreseen.
            return None;
        }
        let elsewhere = contact.elsewhere().filter_map(|seen| self.estimate(&seen));
        let estimate = self.estimate(contact).into_iter().chain(elsewhere).min()?;
        let overflows = queue.rules.overflow.iter().filter_map(|rule| match rule.when {
            Trigger::Waited(after) => Some(contact.entered + after),
            _ => None,
        });
        let served = self.now() + Millis(estimate.mean_ms);
        let mut leaves = overflows.filter(|at| *at > self.now()).chain(contact.wait_until);
        if leaves.any(|at| at < served) { None } else { estimate.minutes() }
    }

    /// The wait for an agent of the queue that sees the contact so.
    fn estimate(&self, contact: &Contact) -> Option<Estimate> {
        let class = self.index.class_of(contact)?;
        let agents = Some(self.agents_for(class)).filter(|agents| *agents > 0)?;
        let counted = self.counted_lately(contact.queue);
        let handle_ms = handle_ms(&counted);
        let ahead = self.work_ahead_ms(contact, class, agents) / handle_ms;
        // Rates are in contacts per million seconds.
        let serving = (agents * 1_000_000_000 / handle_ms).max(1);
        let waited_ms = counted.wait_answered.0 + counted.wait_abandoned.0 + handle_ms;
        let leaving = u64::from(counted.abandoned) * 1_000_000_000 / waited_ms;
        let steps = ahead + 1;
        let (mut mean_us, mut variance) = (0_u128, 0_u128);
        let size = steps.div_ceil(GROUPS_MAX);
        for first in (0..steps.div_ceil(size)).map(|group| group * size) {
            let count = size.min(steps - first);
            let rate = serving.saturating_add(leaving.saturating_mul(first + count / 2));
            let step_us = u128::from(1_000_000_000_000 / rate);
            mean_us += u128::from(count) * step_us;
            variance += u128::from(count) * step_us * step_us;
        }
        // The handle time is itself a mean of few.
        let known = u128::from(counted.handled) + u128::from(USUAL_HANDLE_WEIGHT);
        variance += mean_us.saturating_mul(mean_us) / known;
        let ring_ms = counted.ring_time().map_or(0, |ring| ring.0);
        Some(Estimate {
            mean_ms: u64::try_from(mean_us / 1_000).ok()? + ring_ms,
            spread_ms: u64::try_from(variance.isqrt() / 1_000).ok()?,
        })
    }

    fn sites_in_service(&self) -> impl Iterator<Item = (SiteId, Option<u32>)> {
        let sites = self.sites.iter().filter(|site| site.takes_contacts());
        sites.map(|site| (site.id, site.contacts_max))
    }

    /// How many agents can work on a class at once.
    fn agents_for(&self, class: &Class) -> u64 {
        let at = |(site, cap): (SiteId, Option<u32>)| {
            u64::from(self.index.on_duty_count(class, site).min(cap.unwrap_or(u32::MAX)))
        };
        self.sites_in_service().map(at).sum()
    }

    /// Some of the agents for a class, the same ones on every node.
    fn sample_of_agents(&self, class: &Class) -> Vec<AgentId> {
        let all = self.sites_in_service().flat_map(|(site, _)| self.index.on_duty(class, site));
        let mut all: Vec<AgentId> = all.collect();
        if all.len() > AGENTS_SAMPLED {
            // An odd factor mixes the ids and leaves no ties.
            all.select_nth_unstable_by_key(AGENTS_SAMPLED, |id| id.0.wrapping_mul(0x9E37_79B1));
            all.truncate(AGENTS_SAMPLED);
        }
        all
    }

    /// The handling that a contact's agents will spend on those who go before it, in whichever queue.
    fn work_ahead_ms(&self, contact: &Contact, class: &Class, agents: u64) -> u64 {
        let key = contact.wait_key();
        let sample = self.sample_of_agents(class);
        let rows = sample.iter().filter_map(|agent| self.agents.get(agent));
        let queues: BTreeSet<QueueId> = rows.flat_map(|row| row.queues.iter().copied()).collect();
        let heads =
            |queue| self.index.heads(queue, LineKind::Waiting).take_while(|it| it.key < key);
        let is_own = |head: &&Head| {
            self.index.class(head.class).is_some_and(|other| std::ptr::eq(other, class))
        };
        let work_ms = |head: &Head| {
            let (other, line) = self.index.line_of(head)?;
            let handle_ms = handle_ms(&self.counted_lately(other.queue));
            let all_ms = count_before(line, key).saturating_mul(handle_ms);
            if is_own(&head) {
                return Some(all_ms);
            }
            let shared = sample.iter().filter(|agent| self.index.meets(**agent, other)).count();
            let shared = Some(shared as u64 * agents).filter(|shared| *shared > 0)?;
            let theirs = self.agents_for(other) * sample.len() as u64;
            all_ms.saturating_mul(shared.min(theirs)).checked_div(theirs)
        };
        let own: u64 = heads(contact.queue).filter(is_own).filter_map(work_ms).sum();
        let others = queues.into_iter().flat_map(heads).filter(|head| !is_own(head));
        let others: Vec<&Head> = others.take(OUTLOOK_QUEUES_MAX).collect();
        let stride = others.len().div_ceil(LINES_SAMPLED).max(1);
        let sampled: u64 = others.into_iter().step_by(stride).filter_map(work_ms).sum();
        own.saturating_add(sampled.saturating_mul(stride as u64))
    }
}

/// For how long a contact keeps an agent, ringing included.
fn handle_ms(counted: &QueueInterval) -> u64 {
    let all_ms = counted.talk.0 + counted.wrap_up.0 + USUAL_HANDLE_WEIGHT * EXPECTED_HANDLE_MS;
    let mean_ms = all_ms / (u64::from(counted.handled) + USUAL_HANDLE_WEIGHT);
    (mean_ms + counted.ring_time().map_or(0, |ring| ring.0)).max(1)
}

/// How many of a line stand before a key: exact up to [`COUNTED_MAX`], and beyond as if they had come evenly.
fn count_before(line: &BTreeSet<WaitKey>, key: WaitKey) -> u64 {
    let mut before = line.range(..key);
    let counted = before.by_ref().take(COUNTED_MAX).count() as u64;
    let (Some(next), Some(last)) = (before.next(), line.last()) else { return counted };
    let since_next = |to: &WaitKey| to.effective_arrival_ms.abs_diff(next.effective_arrival_ms) + 1;
    let rest = line.len() as u64 - counted;
    counted + rest.saturating_mul(since_next(last.min(&key))) / since_next(last)
}

impl Estimate {
    /// The shortest of the waits that is likely to hold, unless it is likely to be twice too long.
    fn minutes(self) -> Option<u32> {
        let within_ms = self.mean_ms + self.spread_ms / 2;
        let minutes = WAIT_MINUTES.into_iter().find(|it| u64::from(*it) * 60_000 >= within_ms)?;
        (self.mean_ms >= 30_000).then_some(minutes)
    }
}
