//! Tells what is late from what is broken.
//!
//! A *target* is the time that something takes on a machine with processors to spare. A busy machine misses targets
//! although the cluster does everything right, so a miss is noted apart from the problems. But a run ends, and "never" can
//! only be seen as "not for a long time". The two margins here say how far beyond its target that is.

use super::Problem;

/// A busy machine holds a process up for less than this. It is three of the laboratory's leases, so no cluster would stay
/// together on a worse one. What has still not happened so long after its target counts as never happening.
pub const STALL_MS_MAX: u64 = 3_000;
/// What does happen, but so long after its target, was rescued by some timeout, and counts as broken too.
pub const OVERDUE_MS_MAX: u64 = 10_000;

/// What a checker with a target found.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Found {
    /// What must not happen on any machine.
    pub problems: Vec<Problem>,
    /// What only took longer than its target.
    pub missed: Vec<Problem>,
}

impl Found {
    /// Notes something that took `took_ms`: as a miss beyond `target_ms`, and as a problem beyond `margin_ms` more.
    pub(super) fn weigh(&mut self, took_ms: u64, target_ms: u64, margin_ms: u64, what: Problem) {
        if took_ms > target_ms.saturating_add(margin_ms) {
            self.problems.push(what);
        } else if took_ms > target_ms {
            self.missed.push(what);
        }
    }

    /// Adds what another checker found.
    pub fn add(&mut self, other: Self) {
        self.problems.extend(other.problems);
        self.missed.extend(other.missed);
    }

    /// How many problems and how many misses there are.
    #[cfg(test)]
    pub(super) fn counts(&self) -> (usize, usize) {
        (self.problems.len(), self.missed.len())
    }

    /// The problems and the misses together.
    #[cfg(test)]
    pub(super) fn all(self) -> Vec<Problem> {
        [self.problems, self.missed].concat()
    }
}
