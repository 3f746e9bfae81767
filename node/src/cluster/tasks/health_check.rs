//! Measures this node's health, and transfers leadership when another node would lead better.
//!
//! A slow disk or a starved processor delays everybody but fails no heartbeat, so no election would replace such a
//! leader. The same holds for a disk that is nearly full, and for a leader that has lost a node which
//! another one reaches. While all nodes are healthy, the one with the highest
//! `leader_priority` leads.

use std::{
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

use tandem_cluster::{ids::NodeId, limits::NODES_MAX};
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

/// How often a node measures its health.
const CHECK_EVERY: Duration = Duration::from_secs(1);
/// The period of the timer whose delay is measured.
const TICK_EVERY: Duration = Duration::from_millis(100);
/// A leader transfers leadership after this many slow checks in a row.
const SLOW_CHECKS: u32 = 3;
/// A leader transfers leadership to a node that has reached more nodes in this many checks in a row. Nodes notice a
/// loss or a return some seconds apart.
const CUT_OFF_CHECKS: u32 = 8;
/// A leader that reaches as many nodes as the others keeps leadership for at least this many checks, which limits how often the leader changes.
const LEADING_CHECKS: u32 = 30;
/// A leader that has given way loses its priority for this long. A slow one looks healthy again as soon as it follows,
/// and a link that has failed may fail again.
const NOT_PREFERRED_FOR: Duration = Duration::from_secs(600);
/// A leader that has given way within this time is patient with its own lateness.
const PATIENT_FOR: Duration = Duration::from_secs(3_600);
/// It then leads for this many checks before its lateness counts.
const PATIENT_CHECKS: u32 = 600;
/// Pause between two warnings about free space.
const WARN_EVERY: Duration = Duration::from_secs(600);

/// Runs until the store fails.
pub(crate) async fn run(core: Arc<Core>, data_dir: std::path::PathBuf) {
    let mut meter = SyncMeter::default();
    let (mut slow_checks, mut cut_off_checks, mut leading_checks) = (0_u32, 0_u32, 0_u32);
    let (mut gave_way, mut warned) = (None::<Instant>, None);
    let is_over = |last: Option<Instant>, time| last.is_none_or(|at| at.elapsed() > time);
    let mut sync = Duration::ZERO;
    let mut ticks = ticks::every(TICK_EVERY);
    // The first tick is immediate.
    ticks.tick().await;
    while core.store.fatal().is_none() {
        let late = worst_tick_delay(&mut ticks).await;
        let gave_way_lately = !is_over(gave_way, NOT_PREFERRED_FOR);
        let priority = if gave_way_lately { 0 } else { core.config.leader_priority };
        // One slow sync must not count again at each check while nothing is written.
        let measured = meter.check(core.store.counters());
        let (room, reach) = (room(&data_dir), reach(&core));
        let now = Health { sync: measured.unwrap_or_default(), late, room, priority, reach };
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
            (cut_off_checks, leading_checks) = (0, 0);
            continue;
        }
        let better_placed = leadership::healthier(&core, |other| {
            other.reaches_more_than(&health) && !other.is_slow()
        });
        cut_off_checks = if better_placed.is_some() { cut_off_checks + 1 } else { 0 };
        if let Some(to) = better_placed.filter(|_| cut_off_checks >= CUT_OFF_CHECKS) {
            (cut_off_checks, gave_way) = (0, Some(Instant::now()));
            tracing::warn!(%to, "another node reaches a node that this one does not: leadership goes there");
            hand_over(&core, to).await;
            continue;
        }
        leading_checks += 1;
        if leading_checks < LEADING_CHECKS {
            continue;
        }
        let is_slow = slow_checks >= SLOW_CHECKS;
        let judged = judged(health, gave_way.map(|at| at.elapsed()), leading_checks);
        let leads_better = |other: &Health| {
            (is_slow && judged.yields_to(other) || other.is_preferred_to(&health))
                && !health.reaches_more_than(other)
        };
        let Some(to) = leadership::healthier(&core, leads_better) else { continue };
        leading_checks = 0;
        if is_slow {
            gave_way = Some(Instant::now());
            tracing::warn!(
                %to, sync = ?health.sync, late = ?health.late, room = ?health.room,
                "this node is slow or has no room left: it gives leadership away"
            );
        } else {
            tracing::info!(%to, "leadership goes to the node that the settings prefer");
        }
        hand_over(&core, to).await;
    }
}

/// The health by which a leader decides whether to give way.
///
/// In a busy cluster the work of leading makes any node late, and every follower looks faster. Leadership would go round
/// twice a minute, and each election on busy nodes can refuse callers for seconds.
fn judged(health: Health, gave_way_ago: Option<Duration>, leading_checks: u32) -> Health {
    let is_patient = gave_way_ago.is_some_and(|ago| ago < PATIENT_FOR);
    if is_patient && leading_checks < PATIENT_CHECKS {
        return Health { late: Duration::ZERO, ..health };
    }
    health
}

/// See [`Health::reach`].
fn reach(core: &Core) -> Option<u32> {
    let answer = |nodes: Vec<NodeId>| {
        nodes.into_iter().filter(|node| !core.round_trips.is_silent(*node)).count()
    };
    u32::try_from(answer(core.voters()) * (NODES_MAX + 1) + answer(core.others())).ok()
}

async fn hand_over(core: &Core, to: NodeId) {
    if let Err(error) = leadership::hand_over(core, to).await {
        tracing::warn!(%to, %error, "leadership was not taken over");
    }
}

/// Waits for one check period and returns the worst delay of a tick in it.
async fn worst_tick_delay(ticks: &mut Interval) -> Duration {
    let begun = Instant::now();
    let mut late = Duration::ZERO;
    while begun.elapsed() < CHECK_EVERY {
        late = late.max(ticks.tick().await.elapsed());
    }
    late
}

/// The space that this program may use; `None` if the system does not report it.
pub(crate) fn room(dir: &Path) -> Option<DiskSpace> {
    let system = rustix::fs::statvfs(dir).ok()?;
    let bytes = |blocks: u64| blocks.saturating_mul(system.f_frsize);
    let room = DiskSpace { free: bytes(system.f_bavail), total: bytes(system.f_blocks) };
    (room.total > 0).then_some(room)
}

/// Measures syncs between two checks.
#[derive(Debug, Default)]
struct SyncMeter {
    seen: Counters,
    /// The mean of the last check in which a sync ended.
    mean_us: u64,
}

impl SyncMeter {
    /// Their latest mean duration, or that of a running sync if it is longer; `None` if there was no sync.
    fn check(&mut self, now: Counters) -> Option<Duration> {
        let took = now.sync_us.saturating_sub(self.seen.sync_us);
        let mean = took.checked_div(now.syncs.saturating_sub(self.seen.syncs));
        self.seen = now;
        self.mean_us = mean.unwrap_or(self.mean_us);
        // A running sync may take far longer than it has so far. If its age alone counted, a stalled disk would look
        // fast after each sync, and get a leadership that it cannot take.
        let pending = (now.sync_us_pending > 0).then(|| now.sync_us_pending.max(self.mean_us));
        mean.max(pending).map(Duration::from_micros)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: a node that has given way bears its lateness for ten minutes when it leads again, but not a slow or full disk.
    #[test]
    fn leadership_does_not_go_round_among_busy_nodes() {
        let late = Health { late: Duration::from_millis(200), ..Health::default() };
        let slow_disk = Health { sync: Duration::from_millis(800), ..late };
        let full_disk = Health { room: Some(DiskSpace { free: 0, total: 1 << 40 }), ..late };
        for (health, gave_way_ago_s, leading_checks, yields) in [
            (late, None, 30, true),
            (late, Some(180), 30, false),
            (late, Some(750), 599, false),
            (late, Some(750), 600, true),
            (late, Some(3_600), 30, true),
            (slow_disk, Some(180), 30, true),
            (full_disk, Some(180), 30, true),
        ] {
            let judged = judged(health, gave_way_ago_s.map(Duration::from_secs), leading_checks);
            let follower = Health::default();
            assert_eq!(judged.yields_to(&follower), yields, "{health:?} {gave_way_ago_s:?}");
        }
    }

    // Goal: a check gives the mean of the syncs since the last check, gives nothing without syncs, and sees a sync that
    // hangs. A sync that has only just begun does not make a slow disk look fast.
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
            (counters(14, 6_031_000, 0), Some(6_000_000)),
            (counters(14, 6_031_000, 750_000), Some(6_000_000)),
            (counters(14, 6_031_000, 7_000_000), Some(7_000_000)),
            (counters(15, 6_033_000, 500), Some(2_000)),
        ] {
            assert_eq!(meter.check(now), expected_us.map(Duration::from_micros), "{now:?}");
        }
    }
}
