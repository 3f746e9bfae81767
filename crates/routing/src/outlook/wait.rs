//! Estimates the rest of a caller's wait, and rounds it to what can be promised.
//!
//! With `i` contacts ahead the line moves up at the rate `agents / handle time + i / patience`. The wait is the sum
//! of these steps, which gives its mean and its spread: W. Whitt, "Predicting queueing delays", Management Science
//! 45 (1999); R. Ibrahim and W. Whitt, "Real-time delay estimation in overloaded multiserver queues with
//! abandonments", Management Science 55 (2009). A contact of another line counts by the chance that it takes one of
//! this caller's agents.

use std::collections::BTreeSet;

use super::{WAIT_MINUTES, first_at};
use crate::{
    entity::{Contact, Queue, QueueInterval, WaitKey},
    ids::{AgentId, QueueId, SiteId},
    index::queue_lines::{Class, Head, KeptFor, LineKind},
    limits::{EXPECTED_HANDLE_MS, OUTLOOK_QUEUES_MAX, PRIORITY_STEP_MS},
    rules::Trigger,
    state::State,
    time::Millis,
};

/// A shorter wait is not announced: "one minute" would mostly be more than twice too long.
const TOLD_MS_MIN: u64 = 40_000;
/// A wait of this length is announced, however uncertain it is.
const ALWAYS_TOLD_MS: u64 = 80_000;
/// The size of the sample that stands for all of a caller's agents.
const AGENTS_SAMPLED: usize = 16;
/// The size of the sample that stands for all other lines.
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
        let ring_ms = counted.ring_time().map_or(0, |ring| ring.0);
        let sample = self.sample_of_agents(class);
        let ahead = self.work_ahead_ms(contact, class, agents, &sample) / handle_ms;
        let (mut steps, mut certain_ms) = (ahead + 1, ring_ms);
        if sample.len() as u64 == agents {
            // Among few agents it matters who is in after-contact work: they are free first, and the others no
            // sooner than after theirs.
            let rows = sample.iter().filter_map(|agent| self.agents.get(agent));
            let mut free_at: Vec<_> = rows.filter_map(|row| row.work.ends_at()).collect();
            free_at.sort_unstable();
            if let Some(at) = free_at.get(usize::try_from(ahead).ok()?) {
                return Some(Estimate { mean_ms: at.since(self.now()).0 + ring_ms, spread_ms: 0 });
            }
            steps -= free_at.len() as u64;
            certain_ms += counted.wrap_up.0 / u64::from(counted.handled.max(1));
        }
        // Rates are in contacts per million seconds.
        let serving = (agents * 1_000_000_000 / handle_ms).max(1);
        let waited_ms = counted.wait_answered.0 + counted.wait_abandoned.0 + handle_ms;
        let leaving = u64::from(counted.abandoned) * 1_000_000_000 / waited_ms;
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
        let mean_ms = u64::try_from(mean_us / 1_000).ok()? + certain_ms;
        let spread_ms = u64::try_from(variance.isqrt() / 1_000).ok()?;
        if !self.newcomer_may_pass(contact, self.queues.get(&contact.queue)?) {
            return Some(Estimate { mean_ms, spread_ms });
        }
        // Those who will pass cannot be counted yet, but they have held up the first of this priority as well.
        let mean_ms = mean_ms.max(since_first_equal(contact, class).0 + ring_ms);
        Some(Estimate { mean_ms, spread_ms: spread_ms + mean_ms / 2 })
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
    fn work_ahead_ms(
        &self,
        contact: &Contact,
        class: &Class,
        agents: u64,
        sample: &[AgentId],
    ) -> u64 {
        let key = contact.wait_key();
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

/// How long a contact keeps an agent, ringing included.
fn handle_ms(counted: &QueueInterval) -> u64 {
    let all_ms = counted.talk.0 + counted.wrap_up.0 + USUAL_HANDLE_WEIGHT * EXPECTED_HANDLE_MS;
    let mean_ms = all_ms / (u64::from(counted.handled) + USUAL_HANDLE_WEIGHT);
    (mean_ms + counted.ring_time().map_or(0, |ring| ring.0)).max(1)
}

/// How much later a contact came than the first of its priority in its line.
fn since_first_equal(contact: &Contact, class: &Class) -> Millis {
    let from = first_at(contact.effective_arrival_ms.saturating_sub_unsigned(PRIORITY_STEP_MS / 2));
    let lines = [KeptFor::Anybody, KeptFor::Site(contact.serving)].into_iter();
    let first =
        lines.filter_map(|kept_for| class.waiting.set(kept_for)?.range(from..).next()).min();
    first.map_or(Millis(0), |first| contact.arrival.since(first.arrival))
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
    /// The shortest of the waits that is likely to hold, unless a short one is likely to be twice too long.
    ///
    /// Rounding up gives most of the margin, so a sixth of the spread is enough. The factors come from simulated days
    /// (`docs/performance.md`): with more margin small centers promise too much time, with less too little.
    fn minutes(self) -> Option<u32> {
        let ms = |minutes: u32| u64::from(minutes) * 60_000;
        let within_ms = self.mean_ms + self.spread_ms / 6;
        let minutes = WAIT_MINUTES.into_iter().find(|minutes| ms(*minutes) >= within_ms)?;
        let early_ms = self.mean_ms.saturating_sub(self.spread_ms * 2 / 5);
        let is_telling = self.mean_ms >= TOLD_MS_MIN && early_ms >= ms(minutes) * 2 / 5;
        (is_telling || self.mean_ms >= ALWAYS_TOLD_MS).then_some(minutes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: a wait is rounded up with a margin, and none is told that is too short, too long or too uncertain.
    #[test]
    fn waits_are_rounded_or_not_told() {
        for (mean_s, spread_s, minutes) in [
            (39, 0, None),
            (40, 0, Some(1)),
            (60, 0, Some(1)),
            (60, 12, Some(2)),
            (60, 60, None),
            (80, 120, Some(2)),
            (400, 100, Some(10)),
            (1_800, 0, Some(30)),
            (1_801, 0, None),
        ] {
            let estimate = Estimate { mean_ms: mean_s * 1_000, spread_ms: spread_s * 1_000 };
            assert_eq!(estimate.minutes(), minutes, "{estimate:?}");
        }
    }

    // Goal: a line that is too long to count is measured by its times of arrival, also from behind its end.
    #[test]
    fn a_long_line_is_measured() {
        let line: BTreeSet<WaitKey> = (0..10_000).map(|at| first_at(at * 100)).collect();
        for (at, before) in [(0, 0), (256, 256), (257, 257), (5_000, 5_000), (20_000, 10_000)] {
            assert!(count_before(&line, first_at(at * 100)).abs_diff(before) <= 1, "{at}");
        }
    }
}
