//! Whether the part that serves calls is alive.
//!
//! A node whose call control hangs still hears its leader and would keep its lease, and with it the callers whom
//! others could take. So the lease is renewed only while that part beats, and while what was committed is applied here. Counted in looks and not in time: after a
//! pause of the whole machine nobody is to blame.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// Looks without a beat after which the lease is left to run out; five of them last as long as a lease.
const STALLED_CHECKS: u32 = 10;
/// Looks without a beat after which the process ends, so that it is started again.
const DEAD_CHECKS: u32 = 50;

/// Counts the turns of call control.
#[derive(Debug, Default)]
pub struct ProgressCounter(AtomicU64);

impl ProgressCounter {
    /// One more turn.
    pub fn advance(&self) {
        self.0.fetch_add(1, Relaxed);
    }

    /// The turns so far; `None` before the first.
    pub(crate) fn turns(&self) -> Option<u64> {
        Some(self.0.load(Relaxed)).filter(|turns| *turns > 0)
    }
}

/// What somebody who looks again and again finds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Progress {
    /// It goes on, or has nothing to do.
    Moving,
    /// It has stood still for a while.
    Stalled,
    /// It will not come back.
    Dead,
}

/// Somebody who looks.
#[derive(Debug, Default)]
pub(crate) struct ProgressWatch {
    seen: Option<u64>,
    idle_checks: u32,
}

impl ProgressWatch {
    /// `now` counts what is done; `None` while there is nothing to do.
    pub(crate) fn check(&mut self, now: Option<u64>) -> Progress {
        if now.is_none() || now != self.seen {
            *self = Self { seen: now, idle_checks: 0 };
            return Progress::Moving;
        }
        self.idle_checks = self.idle_checks.saturating_add(1);
        match self.idle_checks {
            DEAD_CHECKS.. => Progress::Dead,
            STALLED_CHECKS.. => Progress::Stalled,
            _ => Progress::Moving,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: what has not begun is not dead; what stands still loses the lease first and then the process; a
    // single beat makes all well.
    #[test]
    fn a_stall_is_noticed() {
        let (counter, mut watch) = (ProgressCounter::default(), ProgressWatch::default());
        assert!((0..100).all(|_| watch.check(counter.turns()) == Progress::Moving));
        for _ in 0..2 {
            counter.advance();
            let checks: Vec<Progress> = (0..52).map(|_| watch.check(counter.turns())).collect();
            let first = |state| checks.iter().position(|check| *check == state);
            assert_eq!((first(Progress::Stalled), first(Progress::Dead)), (Some(10), Some(50)));
        }
        counter.advance();
        assert_eq!(watch.check(counter.turns()), Progress::Moving);
    }
}
