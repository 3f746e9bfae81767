//! A clock that keeps running while the machine is suspended.
//!
//! `Instant` stops during a suspend, but leases keep expiring. Leases therefore use `CLOCK_BOOTTIME`
//! (clock_gettime(2)). To compare the two clocks, the boot clock is read between two readings of `Instant`: a process
//! can be paused between any two readings, and a pause must not look like a suspend.

use std::time::{Duration, Instant};

use rustix::time::{ClockId, clock_gettime};

/// Shorter differences are not a suspend. This also covers processors whose clocks differ slightly.
const SLEEP_MIN: Duration = Duration::from_millis(20);

/// The two clocks that a [`Moment`] reads; tests supply their own.
pub trait ClockSource {
    /// Stops while the machine is suspended.
    fn instant(&self) -> Instant;
    /// Time since boot, including suspends.
    fn uptime(&self) -> Duration;
}

/// This machine's real clocks.
struct SystemClocks;

impl ClockSource for SystemClocks {
    fn instant(&self) -> Instant {
        Instant::now()
    }

    fn uptime(&self) -> Duration {
        let time = clock_gettime(ClockId::Boottime);
        // It counts up from zero.
        let seconds = u64::try_from(time.tv_sec).unwrap_or_default();
        Duration::new(seconds, u32::try_from(time.tv_nsec).unwrap_or_default())
    }
}

/// A reading of the boot clock, and the `Instant`s between which it was taken.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Moment {
    before: Instant,
    uptime: Duration,
    after: Instant,
}

impl Moment {
    /// Reads the system's clocks.
    #[must_use]
    pub fn now() -> Self {
        Self::read(&SystemClocks)
    }

    /// Reads the given clocks.
    #[must_use]
    pub fn read(clocks: &impl ClockSource) -> Self {
        // Fields are evaluated in this order.
        Self { before: clocks.instant(), uptime: clocks.uptime(), after: clocks.instant() }
    }

    /// The time since the machine's boot, which is the same for every process.
    #[must_use]
    pub fn uptime_ms(self) -> u64 {
        u64::try_from(self.uptime.as_millis()).unwrap_or(u64::MAX)
    }

    /// The time since an earlier moment, sleep included.
    #[must_use]
    pub fn since(self, earlier: Self) -> Duration {
        self.uptime.saturating_sub(earlier.uptime)
    }

    /// The `Instant` at which `time` will have passed if the machine stays awake. Errs on the early side.
    #[must_use]
    pub fn instant_after(self, time: Duration) -> Instant {
        self.before + time
    }

    /// How long the machine slept since an earlier moment, at least; `None` when it may have been awake all the time.
    #[must_use]
    pub fn slept_since(self, earlier: Self) -> Option<Duration> {
        let awake_at_most = self.after.saturating_duration_since(earlier.before);
        let slept = self.since(earlier).saturating_sub(awake_at_most);
        (slept > SLEEP_MIN).then_some(slept)
    }
}

/// Notices when the machine has slept.
#[derive(Debug)]
pub struct SleepDetector {
    awake: Moment,
}

impl SleepDetector {
    /// Detects suspends from this moment on.
    #[must_use]
    pub fn after(now: Moment) -> Self {
        Self { awake: now }
    }

    /// How long the machine slept since the last check, if it did.
    pub fn check(&mut self, now: Moment) -> Option<Duration> {
        let slept = now.slept_since(self.awake);
        // Keep the old reference if this reading was delayed: the delay would hide a suspend of the same length.
        let was_held_up = now.after.saturating_duration_since(now.before) > SLEEP_MIN;
        if slept.is_some() || !was_held_up {
            self.awake = now;
        }
        slept
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: the real clocks never report a suspend while the machine is awake.
    #[test]
    fn who_is_awake_has_not_slept() {
        let first = Moment::now();
        let mut sleeps = SleepDetector::after(first);
        for _ in 0..10_000 {
            let now = Moment::now();
            assert_eq!((now.slept_since(first), sleeps.check(now)), (None, None));
        }
    }

    // Goal: a suspend is reported once, also after a reading that was delayed for longer than the suspend lasted.
    #[test]
    fn sleeps_are_noticed() {
        let (start, ms) = (Instant::now(), Duration::from_millis);
        let moment = |before, uptime, after| Moment {
            before: start + ms(before),
            uptime: ms(uptime),
            after: start + ms(after),
        };
        let mut sleeps = SleepDetector::after(moment(0, 1_000, 0));
        for (now, slept) in [
            (moment(50, 1_050, 50), None),
            (moment(100, 1_600, 600), None),
            (moment(650, 1_950, 650), Some(ms(300))),
            (moment(700, 2_000, 700), None),
        ] {
            assert_eq!(sleeps.check(now), slept, "{now:?}");
        }
    }
}
