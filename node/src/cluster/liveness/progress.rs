//! Detects that call control or applying has stopped making progress.
//!
//! A node whose call control hangs still hears its leader. It would keep its lease, and with it callers that other
//! nodes could serve. The lease is therefore renewed only while call control runs and committed entries are applied.
//! Stalls are counted in checks, not in time, so a pause of the whole machine does not count.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// Checks without progress after which the lease is no longer renewed. Five checks take as long as a lease.
const STALLED_CHECKS: u32 = 10;
/// Checks without progress after which the process ends, so that it is restarted.
const DEAD_CHECKS: u32 = 50;

/// Counts the turns of call control.
#[derive(Debug, Default)]
pub struct ProgressCounter(AtomicU64);

impl ProgressCounter {
    /// Counts one turn.
    pub fn advance(&self) {
        self.0.fetch_add(1, Relaxed);
    }

    /// The turns so far; `None` before the first.
    pub(crate) fn turns(&self) -> Option<u64> {
        Some(self.0.load(Relaxed)).filter(|turns| *turns > 0)
    }
}

/// The result of a check.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Progress {
    /// It makes progress, or has nothing to do.
    Moving,
    /// It has made no progress for a while.
    Stalled,
    /// It is not expected to recover.
    Dead,
}

/// Compares a counter between checks.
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

    // Goal: a task that has not started is not dead. A stall costs the lease first and the process later. One step of
    // progress resets both.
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
