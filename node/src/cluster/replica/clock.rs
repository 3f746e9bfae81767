//! `ClusterTime` on this node: the time of an applied entry plus the monotonic time since.
//!
//! The leader stamps an entry when it proposes it, and it is applied one commit later. Taking every entry's time as
//! "now" would make the clock run slow under load, so only an entry that is ahead of this clock moves it.

use std::time::Instant;

use parking_lot::Mutex;
use tandem_routing::time::{ClusterTime, Millis};

/// Differences up to this are normal between two members that both follow the log.
const UNEVEN: Millis = Millis(1_000);

/// Extrapolates the log's time to now. The leader stamps entries with it, and every node uses it to show running waits.
#[derive(Debug)]
pub struct Clock {
    applied: Mutex<(ClusterTime, Instant)>,
    jumped_to: Mutex<ClusterTime>,
}

impl Default for Clock {
    fn default() -> Self {
        Self { applied: Mutex::new((ClusterTime(0), Instant::now())), jumped_to: Mutex::default() }
    }
}

impl Clock {
    /// An entry with this time was applied just now.
    pub fn applied(&self, time: ClusterTime) {
        self.applied_at(time, Instant::now());
    }

    fn applied_at(&self, time: ClusterTime, now: Instant) {
        let mut anchor = self.applied.lock();
        if time > since(*anchor, now) {
            *anchor = (time, now);
        }
    }

    /// Adopts another member's cluster time if it is well ahead. A leader that restarted during an outage does not know
    /// how long the outage lasted, but a node that kept running does.
    pub fn heard(&self, time: ClusterTime) {
        self.heard_at(time, Instant::now());
    }

    fn heard_at(&self, time: ClusterTime, now: Instant) {
        let mut anchor = self.applied.lock();
        if time > since(*anchor, now) + UNEVEN {
            *anchor = (time, now);
            *self.jumped_to.lock() = time;
        }
    }

    /// Takes the time now as the end of a jump, because the log may be behind this clock by more than has passed.
    pub fn suspect_jump(&self) {
        let now = self.now();
        let mut jumped_to = self.jumped_to.lock();
        *jumped_to = now.max(*jumped_to);
    }

    /// Where the latest jump has ended. Read it after [`Self::now`], so that it covers every jump in that time.
    #[must_use]
    pub fn jumped_to(&self) -> ClusterTime {
        *self.jumped_to.lock()
    }

    /// The time now.
    #[must_use]
    pub fn now(&self) -> ClusterTime {
        since(*self.applied.lock(), Instant::now())
    }
}

fn since((time, at): (ClusterTime, Instant), now: Instant) -> ClusterTime {
    let elapsed = now.saturating_duration_since(at).as_millis();
    time + Millis(u64::try_from(elapsed).unwrap_or(u64::MAX))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    // Goal: a leader that was down during an outage adopts the time of a node that kept running, and ignores small
    // differences.
    #[test]
    fn who_was_awake_knows_the_time() {
        let (clock, start) = (Clock::default(), Instant::now());
        clock.applied_at(ClusterTime(5_000), start);
        for (told, now) in [(4_000, 5_000), (5_900, 5_000), (65_000, 65_000), (5_000, 65_000)] {
            clock.heard_at(ClusterTime(told), start);
            assert_eq!(since(*clock.applied.lock(), start), ClusterTime(now), "told {told}");
        }
    }

    // Goal: the clock remembers a jump, so that the leader can mark it in the log. A small difference is none.
    #[test]
    fn a_jump_is_remembered() {
        let (clock, start) = (Clock::default(), Instant::now());
        clock.applied_at(ClusterTime(5_000), start);
        for (told, jumped_to) in [(5_900, 0), (65_000, 65_000), (65_900, 65_000)] {
            clock.heard_at(ClusterTime(told), start);
            assert_eq!(clock.jumped_to(), ClusterTime(jumped_to), "told {told}");
        }
    }

    // Goal: a busy log does not slow the clock down: entries that were stamped a commit ago leave it
    // alone, one that is ahead moves it.
    #[test]
    fn entries_never_set_the_clock_back() {
        let (clock, start) = (Clock::default(), Instant::now());
        let at = |ms| start + Duration::from_millis(ms);
        clock.applied_at(ClusterTime(1_000), start);
        for step in 1..=1_000 {
            let stamped = since(*clock.applied.lock(), at(step * 20));
            clock.applied_at(stamped, at(step * 20 + 8));
        }
        assert_eq!(since(*clock.applied.lock(), at(20_000)), ClusterTime(21_000));
        clock.applied_at(ClusterTime(30_000), at(20_000));
        assert_eq!(since(*clock.applied.lock(), at(20_500)), ClusterTime(30_500));
    }
}
