//! Counters that only rise, from the sums that the state keeps for each quarter of an hour.
//!
//! The state counts each fact once and alike on every node, but forgets old quarters. So this adds up what the rows have
//! grown by since the last reading; applying an entry costs nothing more.

use std::collections::BTreeMap;

use tandem_routing::{
    limits::{INTERVAL_MS, INTERVALS_KEPT_MS},
    time::ClusterTime,
};

/// `N` counters for each key.
#[derive(Debug)]
pub(super) struct Totals<K, const N: usize> {
    /// A row that begins earlier and is not among the `seen` has not been counted from its beginning.
    known_from: ClusterTime,
    seen: BTreeMap<(ClusterTime, K), [u64; N]>,
    sums: BTreeMap<K, [u64; N]>,
}

impl<K: Copy + Ord, const N: usize> Totals<K, N> {
    /// What the first reading finds counts as 0.
    pub(super) fn new() -> Self {
        Self { known_from: ClusterTime(u64::MAX), seen: BTreeMap::new(), sums: BTreeMap::new() }
    }

    /// Rows that begin earlier have not changed since the last reading.
    pub(super) fn read_from(&self, running: ClusterTime) -> ClusterTime {
        self.known_from.min(before(running))
    }

    /// The time with which to end a reading while a merge may still add to the quarters that are being followed.
    pub(super) fn held_back(&self, running: ClusterTime) -> ClusterTime {
        let oldest_kept = running.0.saturating_sub(INTERVALS_KEPT_MS);
        ClusterTime((self.read_from(running).0 + INTERVAL_MS).max(oldest_kept))
    }

    /// Takes a row in.
    pub(super) fn see(&mut self, start: ClusterTime, key: K, row: [u64; N]) {
        let unseen = if start < self.known_from { row } else { [0; N] };
        let before = self.seen.insert((start, key), row).unwrap_or(unseen);
        let sums = self.sums.entry(key).or_insert([0; N]);
        for ((sum, now), before) in sums.iter_mut().zip(row).zip(before) {
            *sum += now.saturating_sub(before);
        }
    }

    /// Ends a reading; only the keys that still exist keep their sums.
    pub(super) fn end_reading(&mut self, running: ClusterTime, exists: impl Fn(&K) -> bool) {
        self.known_from = before(running);
        self.seen.retain(|(start, _), _| *start >= self.known_from);
        self.sums.retain(|key, _| exists(key));
    }

    pub(super) fn of(&self, key: K) -> [u64; N] {
        self.sums.get(&key).copied().unwrap_or([0; N])
    }
}

/// A corrected clock may lead back into the quarter before.
fn before(running: ClusterTime) -> ClusterTime {
    ClusterTime(running.0.saturating_sub(INTERVAL_MS))
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: what a merge adds to a quarter that is long over counts too.
    #[test]
    fn late_figures_count() {
        let mut totals = Totals::<u8, 1>::new();
        let quarter = |n| ClusterTime(n * INTERVAL_MS);
        for (running, count) in [(10, 5), (14, 5), (20, 12)] {
            assert!(totals.read_from(quarter(running)) <= quarter(10));
            totals.see(quarter(10), 1, [count]);
            totals.end_reading(totals.held_back(quarter(running)), |_| true);
        }
        assert_eq!(totals.of(1), [7]);
    }

    // Goal: a counter begins at 0 and counts each fact once: across quarters, after a long pause between two readings, when old
    // rows are dropped, and when the clock is set back.
    #[test]
    fn each_fact_counts_once() {
        let mut totals = Totals::<u8, 1>::new();
        let quarter = |n| ClusterTime(n * INTERVAL_MS);
        for (running, rows, expected) in [
            (10, &[(3, 7), (9, 50), (10, 5)][..], 0),
            (10, &[(3, 7), (9, 50), (10, 8)], 3),
            (11, &[(9, 50), (10, 9), (11, 2)], 6),
            (20, &[(10, 9), (11, 4), (15, 100), (20, 1)], 109),
            (20, &[(20, 1)], 109),
            (15, &[(15, 100), (20, 1)], 109),
            (15, &[(15, 101), (20, 1)], 110),
        ] {
            let from = totals.read_from(quarter(running));
            for (start, count) in rows.iter().filter(|(start, _)| quarter(*start) >= from) {
                totals.see(quarter(*start), 1, [*count]);
            }
            totals.end_reading(quarter(running), |_| true);
            assert_eq!(totals.of(1), [expected], "{running} {rows:?}");
        }
        totals.end_reading(quarter(15), |_| false);
        assert_eq!(totals.of(1), [0]);
    }
}
