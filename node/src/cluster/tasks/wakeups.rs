//! When the leader looks what is due: as soon as something may be, and else seldom, because a cluster at rest has nothing.

use std::time::{Duration, Instant};

use tokio::{
    sync::watch,
    time::{Interval, sleep_until},
};

use crate::{cluster::consensus::Core, ticks};

/// How long it rests at least between two looks.
pub(super) const PAUSE_MIN: Duration = Duration::from_millis(20);
/// How often it looks though nothing tells it to.
const WAKE_EVERY: Duration = Duration::from_millis(200);

/// The leader's looks; also those of a node that may come to lead.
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

    /// Waits for the next look, and says when it is. `silent_at`: when the next node will have been silent for too long.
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

/// When the log has to go on by itself.
fn due_at(core: &Core) -> Option<Instant> {
    let (deadline, has_work) =
        core.store.read(|replica, _| (replica.0.next_deadline(), replica.0.has_work()));
    let (now, cluster_now) = (Instant::now(), core.clock.now());
    if has_work {
        return Some(now);
    }
    // A deadline in a far future is none for an `Instant`.
    now.checked_add(Duration::from_millis(deadline?.since(cluster_now).0))
}
