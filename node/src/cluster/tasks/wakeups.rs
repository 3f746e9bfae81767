//! Wakes the leader's loop as soon as something may be due, and otherwise seldom, so that an idle cluster stays idle.

use std::time::{Duration, Instant};

use tokio::{
    sync::watch,
    time::{Interval, sleep_until},
};

use crate::{cluster::consensus::Core, ticks};

/// The shortest pause between two wake-ups.
pub(super) const PAUSE_MIN: Duration = Duration::from_millis(20);
/// The loop wakes this often without any reason.
const WAKE_EVERY: Duration = Duration::from_millis(200);

/// Times the leader's loop, which also runs on nodes that do not lead yet.
#[derive(Debug)]
pub(super) struct Wakeups {
    ticks: Interval,
    applied: watch::Receiver<u64>,
    last: Instant,
}

impl Wakeups {
    pub(super) fn begin(core: &Core) -> Self {
        let applied = core.observed.applied.subscribe();
        Self { ticks: ticks::every(WAKE_EVERY), applied, last: Instant::now() }
    }

    /// Waits for the next wake-up and returns its time. `silent_at` is when the next lease expires.
    pub(super) async fn next(&mut self, core: &Core, silent_at: Option<Instant>) -> Instant {
        let soonest = self.last + PAUSE_MIN;
        let due = core.raft.is_leader().then(|| due_at(core)).flatten();
        let due = [due, silent_at].into_iter().flatten().min().map(|at| at.max(soonest).into());
        tokio::select! {
            _ = self.ticks.tick() => {}
            () = sleep_until(due.unwrap_or_else(tokio::time::Instant::now)), if due.is_some() => {}
            // The entry may have brought work, or an earlier deadline.
            Ok(()) = self.applied.changed() => sleep_until(soonest.into()).await,
        }
        self.last = Instant::now();
        self.last
    }
}

/// When the state machine next has a deadline or work.
fn due_at(core: &Core) -> Option<Instant> {
    let (deadline, has_work) =
        core.store.read(|replica, _| (replica.0.next_deadline(), replica.0.has_work()));
    let (now, cluster_now) = (Instant::now(), core.clock.now());
    if has_work {
        return Some(now);
    }
    // A deadline too far ahead for an `Instant` counts as none.
    now.checked_add(Duration::from_millis(deadline?.since(cluster_now).0))
}
