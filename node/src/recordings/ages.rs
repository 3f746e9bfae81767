//! Tells how long ago an entry was applied.
//!
//! The cluster's time alone cannot tell that. It leaps when a leader that has just started learns how long an outage
//! lasted, and the entries from before the leap then look as old as the outage.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use tandem_routing::time::{ClusterTime, Millis};

use crate::{cluster::consensus::Core, ticks};

/// After a leap, an age is too high by up to this much.
const LOOK_EVERY: Duration = Duration::from_millis(200);
/// How many looks are kept. In a busy cluster they cover twelve minutes.
const LOOKS_MAX: usize = 3_600;

/// When this node last saw the log at each time.
#[derive(Debug, Default)]
pub(super) struct Ages(Mutex<BTreeMap<ClusterTime, Instant>>);

impl Ages {
    pub(super) async fn keep_looking(&self, core: &Core) {
        let mut looks = ticks::every(LOOK_EVERY);
        loop {
            looks.tick().await;
            self.look(core.store.read(|replica, _| replica.0.now()), Instant::now());
        }
    }

    fn look(&self, log: ClusterTime, now: Instant) {
        let mut looks = self.0.lock();
        looks.insert(log, now);
        if looks.len() > LOOKS_MAX {
            looks.pop_first();
        }
    }

    /// An entry is no older than the last look at which the log did not have it.
    pub(super) fn of(&self, entry: ClusterTime, (time, now): (ClusterTime, Instant)) -> Millis {
        let missed = self.0.lock().range(..entry).next_back().map(|(_, at)| now - *at);
        let most_ms = missed.and_then(|ago| u64::try_from(ago.as_millis()).ok());
        time.since(entry).min(Millis(most_ms.unwrap_or(u64::MAX)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: a leap of the cluster's time makes no entry older, unless the entry is from before the first look.
    #[test]
    fn a_leap_makes_no_entry_older() {
        let (ages, start) = (Ages::default(), Instant::now());
        let at = |seconds| start + Duration::from_secs(seconds);
        for (log_ms, seconds) in [(1_000, 0), (1_000, 1), (2_000, 2), (300_000, 3)] {
            ages.look(ClusterTime(log_ms), at(seconds));
        }
        let now = (ClusterTime(301_000), at(4));
        let found = [1_000, 2_000, 2_100, 300_000].map(|ms| ages.of(ClusterTime(ms), now).0);
        assert_eq!(found, [300_000, 3_000, 2_000, 1_000]);
    }
}
