//! Limits the rate of new calls and registrations from one address.
//!
//! Each address has one timestamp: when its allowance would be full again if it sent nothing more. Each
//! admitted request moves that timestamp on by one period. Requests are refused while it lies more than one
//! burst ahead.

use std::{
    collections::BTreeMap,
    net::IpAddr,
    num::NonZeroU32,
    time::{Duration, Instant},
};

use crate::limits::{RATE_BURST, RATE_SOURCES_MAX};

/// Pause between two searches for addresses that are back at rest.
const SWEEP_EVERY: Duration = Duration::from_secs(1);

/// One limit, for each source apart.
#[derive(Debug)]
pub(crate) struct Rate<Source = IpAddr> {
    /// `None`: no limit.
    period: Option<Duration>,
    burst: Duration,
    at_rest: BTreeMap<Source, Instant>,
    swept: Option<Instant>,
}

impl<Source: Ord> Rate<Source> {
    pub(crate) fn per_second(most: Option<NonZeroU32>) -> Self {
        let period = most.map(|most| Duration::from_secs(1) / most.get());
        Self { period, burst: RATE_BURST, at_rest: BTreeMap::new(), swept: None }
    }

    /// So many at once, and then one in each period.
    pub(crate) fn after(count: u32, period: Duration) -> Self {
        Self { period: Some(period), burst: period * count, ..Self::per_second(None) }
    }

    /// Whether the next request would be refused.
    pub(crate) fn is_used_up(&self, now: Instant, source: &Source) -> bool {
        let next = self.at_rest.get(source).zip(self.period);
        next.is_some_and(|(at_rest, period)| *at_rest + period > now + self.burst)
    }

    /// Whether one more request is let in. While the table is full, further addresses are: forged ones must lock nobody out.
    pub(crate) fn admits(&mut self, now: Instant, source: Source) -> bool {
        let Some(period) = self.period else { return true };
        if self.swept.is_none_or(|swept| now >= swept + SWEEP_EVERY) {
            self.swept = Some(now);
            self.at_rest.retain(|_, at| *at > now);
        }
        if self.at_rest.len() >= RATE_SOURCES_MAX && !self.at_rest.contains_key(&source) {
            return true;
        }
        let at_rest = self.at_rest.entry(source).or_insert(now);
        let next = now.max(*at_rest) + period;
        let admitted = next <= now + self.burst;
        if admitted {
            *at_rest = next;
        }
        admitted
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;

    // Goal: a source gets its burst at once and its rate from then on, others are not touched, and the table ends at its limit
    // and empties again.
    #[test]
    #[expect(clippy::disallowed_methods, reason = "a test needs one instant to count from")]
    fn each_source_has_its_rate() {
        let (start, source) = (Instant::now(), |n: u32| IpAddr::from(Ipv4Addr::from(n)));
        let mut rate = Rate::per_second(NonZeroU32::new(5));
        let mut admitted = |after_s, n, tries| {
            let now = start + Duration::from_secs(after_s);
            (0..tries).filter(|_| rate.admits(now, source(n))).count()
        };
        assert_eq!(admitted(0, 1, 1_000), 50);
        assert_eq!(admitted(0, 2, 3), 3);
        assert_eq!(admitted(2, 1, 1_000), 10);
        assert_eq!(admitted(3_600, 1, 1_000), 50);
        for n in 2..2 * RATE_SOURCES_MAX as u32 {
            assert_eq!(admitted(3_600, n, 1), 1);
        }
        assert_eq!(admitted(3_600, 1, 1), 0, "a full table forgets nobody");
        assert_eq!(rate.at_rest.len(), RATE_SOURCES_MAX);
        assert!(rate.admits(start + Duration::from_secs(4_000), source(1)));
        assert_eq!(rate.at_rest.len(), 1);
        let mut none = <Rate>::per_second(None);
        assert!((0..1_000).all(|_| none.admits(start, source(1))));
    }
}
