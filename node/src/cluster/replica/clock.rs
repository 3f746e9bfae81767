//! ClusterTime on this node: an applied time plus our own monotonic time since.
//!
//! An entry's time is the leader's at proposing; it is applied a commit later. Taking every entry's
//! time as "now" would lose that much with each entry, and the clock would run slow under load: only
//! an entry that is ahead of this clock moves it.

use std::time::Instant;

use parking_lot::Mutex;
use tandem_routing::time::{ClusterTime, Millis};

/// By how much two members may differ who have both heard the log all the time.
const UNEVEN: Millis = Millis(1_000);

/// Turns the log's time into the time now. Used by the leader to stamp entries, and by everybody to
/// show waits that go on.
#[derive(Debug)]
pub struct Clock {
    applied: Mutex<(ClusterTime, Instant)>,
}

impl Default for Clock {
    fn default() -> Self {
        Self { applied: Mutex::new((ClusterTime(0), Instant::now())) }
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

    /// Another member holds this for now. A leader that was restarted while no majority was there does not know how long
    /// that took, and who was there does. Clocks that only run unevenly are left alone.
    pub fn heard(&self, time: ClusterTime) {
        self.heard_at(time, Instant::now());
    }

    fn heard_at(&self, time: ClusterTime, now: Instant) {
        let mut anchor = self.applied.lock();
        if time > since(*anchor, now) + UNEVEN {
            *anchor = (time, now);
        }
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

    // Goal: a leader that slept through an outage takes the time of who was awake, and nothing for small differences.
    #[test]
    fn who_was_awake_knows_the_time() {
        let (clock, start) = (Clock::default(), Instant::now());
        clock.applied_at(ClusterTime(5_000), start);
        for (told, now) in [(4_000, 5_000), (5_900, 5_000), (65_000, 65_000), (5_000, 65_000)] {
            clock.heard_at(ClusterTime(told), start);
            assert_eq!(since(*clock.applied.lock(), start), ClusterTime(now), "told {told}");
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
