//! How fit nodes are to lead: how long their disks take to sync, how late they come to their turn, how much room is
//! left. A leader that makes everybody wait, or is about to run out of room, gives leadership to a node that would
//! not: a slow disk or a starved processor fails nobody's heartbeat, so no election would ever end it.
//!
//! Every node tells the leader with each renewal of its lease. While all are well, the one leads that the settings
//! prefer (`leader_priority`).

use std::{
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

use tandem_raft_store::Counters;
use tokio::time::Interval;

use crate::{
    cluster::{
        consensus::Core,
        liveness::{DiskSpace, Health},
        members::leadership,
    },
    ticks,
};

/// How often a node looks at itself.
const CHECK_EVERY: Duration = Duration::from_secs(1);
/// How often it is its turn within a look.
const TICK_EVERY: Duration = Duration::from_millis(100);
/// A leader gives leadership away after so many looks one after the other.
const SLOW_CHECKS: u32 = 3;
/// It leads for so many looks before it does, whoever gave it leadership: a cluster changes its leader at most so often.
const LEADING_CHECKS: u32 = 30;
/// Who was too slow as a leader is preferred to nobody for so long: as a follower it looks well again at once.
const NOT_PREFERRED_FOR: Duration = Duration::from_secs(600);
/// so often.
const WARN_EVERY: Duration = Duration::from_secs(600);

/// Looks at this node again and again, and gives leadership away when another node leads better.
pub(crate) async fn run(core: Arc<Core>, data_dir: std::path::PathBuf) {
    let mut meter = SyncMeter::default();
    let (mut slow_checks, mut leading_checks) = (0_u32, 0_u32);
    let (mut was_slow, mut warned) = (None::<Instant>, None);
    let is_over = |last: Option<Instant>, time| last.is_none_or(|at| at.elapsed() > time);
    let mut sync = Duration::ZERO;
    let mut ticks = ticks::every(TICK_EVERY);
    // The first is at once.
    ticks.tick().await;
    while core.store.fatal().is_none() {
        let late = worst_tick_delay(&mut ticks).await;
        let was_slow_lately = !is_over(was_slow, NOT_PREFERRED_FOR);
        let priority = if was_slow_lately { 0 } else { core.config.leader_priority };
        // One slow sync is not slow again at each look of a time in which nothing is written.
        let measured = meter.check(core.store.counters());
        let now =
            Health { sync: measured.unwrap_or_default(), late, room: room(&data_dir), priority };
        sync = measured.unwrap_or(sync);
        let health = Health { sync, ..now };
        core.health.note(core.member.node, health);
        if let Some(room) = health.room
            && room.is_low()
            && is_over(warned, WARN_EVERY)
        {
            warned = Some(Instant::now());
            let (dir, free_mib) = (data_dir.display(), room.free >> 20);
            tracing::warn!(%dir, free_mib, "the disk is nearly full: with no room left this node stops; make room there");
        }
        slow_checks = if now.is_slow() { slow_checks + 1 } else { 0 };
        if !core.raft.is_leader() {
            leading_checks = 0;
            continue;
        }
        leading_checks += 1;
        if leading_checks < LEADING_CHECKS {
            continue;
        }
        let is_slow = slow_checks >= SLOW_CHECKS;
        let leads_better =
            |other: &Health| is_slow && health.yields_to(other) || other.is_preferred_to(&health);
        let Some(to) = leadership::healthier(&core, leads_better) else { continue };
        leading_checks = 0;
        if is_slow {
            was_slow = Some(Instant::now());
            tracing::warn!(
                %to, sync = ?health.sync, late = ?health.late, room = ?health.room,
                "this node is slow or has no room left: it gives leadership away"
            );
        } else {
            tracing::info!(%to, "leadership goes to the node that the settings prefer");
        }
        if let Err(error) = leadership::hand_over(&core, to).await {
            tracing::warn!(%to, %error, "leadership was not taken over");
        }
    }
}

/// Waits for a look's time, and says how late the worst turn was.
async fn worst_tick_delay(ticks: &mut Interval) -> Duration {
    let begun = Instant::now();
    let mut late = Duration::ZERO;
    while begun.elapsed() < CHECK_EVERY {
        late = late.max(ticks.tick().await.elapsed());
    }
    late
}

/// The room that is left for this program; `None` if the system does not say.
fn room(dir: &Path) -> Option<DiskSpace> {
    let system = rustix::fs::statvfs(dir).ok()?;
    let bytes = |blocks: u64| blocks.saturating_mul(system.f_frsize);
    let room = DiskSpace { free: bytes(system.f_bavail), total: bytes(system.f_blocks) };
    (room.total > 0).then_some(room)
}

/// Syncs since the last look.
#[derive(Debug, Default)]
struct SyncMeter {
    seen: Counters,
}

impl SyncMeter {
    /// Their mean, or the time of the one that is under way if that is longer; `None` if there was none.
    fn check(&mut self, now: Counters) -> Option<Duration> {
        let took = now.sync_us.saturating_sub(self.seen.sync_us);
        let mean = took.checked_div(now.syncs.saturating_sub(self.seen.syncs));
        self.seen = now;
        let pending = (now.sync_us_pending > 0).then_some(now.sync_us_pending);
        mean.max(pending).map(Duration::from_micros)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: a look gives the mean of the syncs since the last one, nothing when there were none, and sees one that
    // hangs.
    #[test]
    fn syncs_are_measured_between_checks() {
        let counters = |syncs, sync_us, sync_us_pending| Counters {
            syncs,
            sync_us,
            sync_us_pending,
            ..Counters::default()
        };
        let mut meter = SyncMeter::default();
        for (now, expected_us) in [
            (counters(0, 0, 0), None),
            (counters(10, 20_000, 0), Some(2_000)),
            (counters(12, 30_000, 0), Some(5_000)),
            (counters(12, 30_000, 0), None),
            (counters(12, 30_000, 900_000), Some(900_000)),
            (counters(13, 31_000, 0), Some(1_000)),
        ] {
            assert_eq!(meter.check(now), expected_us.map(Duration::from_micros), "{now:?}");
        }
    }
}
