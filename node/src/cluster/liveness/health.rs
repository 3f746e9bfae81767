//! How well a node could lead: its sync time, scheduling delay, free disk space and configured priority. Every node
//! reports this to the leader with each renewal of its lease.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use tandem_cluster::ids::NodeId;
use tandem_proto::cluster::v1 as wire;

/// A leader that comes to its turn so late is slow: callers hear nothing of it, agents' phones ring later.
const SLOW: Duration = Duration::from_millis(50);
/// Its disk may be so many times slower: a majority of the others commits without it, and only what waits to be
/// written here piles up.
const DISK_FACTOR: u32 = 10;
/// Whoever follows must be so many times faster: if all are slow, nothing is won by a change.
const FASTER: u32 = 4;
/// With less room a node does not lead: when nothing is left it stops.
const FREE_BYTES_MIN: u64 = 64 * 1024 * 1024;
/// With less room, or less than a twentieth, the log says so,
const FREE_BYTES_LOW: u64 = 1024 * 1024 * 1024;
/// What a node said of itself counts for so long.
const FRESH: Duration = Duration::from_secs(10);

/// What a node found when it last looked at itself.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Health {
    /// How long a sync takes: the mean of the last second, or the one that is under way.
    pub sync: Duration,
    /// How late it came to its turn at worst.
    pub late: Duration,
    /// The room under the data directory.
    pub room: Option<DiskSpace>,
    /// How gladly it leads, by its settings.
    pub priority: u8,
}

/// A file system, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DiskSpace {
    /// What the node may still write.
    pub free: u64,
    /// All of it.
    pub total: u64,
}

impl DiskSpace {
    /// Whether the operator should be warned.
    pub(crate) fn is_low(self) -> bool {
        self.free < FREE_BYTES_LOW.max(self.total / 20)
    }
}

impl Health {
    pub(crate) fn is_slow(&self) -> bool {
        self.delay() >= SLOW
    }

    /// By how much it would hold others up if it led.
    fn delay(&self) -> Duration {
        let is_full = self.room.is_some_and(|room| room.free < FREE_BYTES_MIN);
        if is_full { Duration::MAX } else { (self.sync / DISK_FACTOR).max(self.late) }
    }

    /// Whether leadership belongs to another node instead.
    pub(crate) fn yields_to(&self, other: &Self) -> bool {
        self.delay() >= SLOW && other.delay() <= self.delay() / FASTER
    }

    /// Whether this node is preferred, and well.
    pub(crate) fn is_preferred_to(&self, other: &Self) -> bool {
        self.priority > other.priority && self.delay() < SLOW
    }

    /// Whether the log may grow for somebody else's sake.
    pub(crate) fn has_room(&self) -> bool {
        self.room.is_none_or(|room| room.free >= FREE_BYTES_LOW)
    }

    pub(crate) fn to_wire(self) -> wire::Fitness {
        let us = |time: Duration| u64::try_from(time.as_micros()).unwrap_or(u64::MAX);
        wire::Fitness {
            sync_us: us(self.sync),
            late_us: us(self.late),
            free_bytes: self.room.map_or(0, |room| room.free),
            total_bytes: self.room.map_or(0, |room| room.total),
            leader_priority: self.priority.into(),
        }
    }

    pub(crate) fn from_wire(report: &wire::Fitness) -> Self {
        Self {
            sync: Duration::from_micros(report.sync_us),
            late: Duration::from_micros(report.late_us),
            room: (report.total_bytes > 0)
                .then_some(DiskSpace { free: report.free_bytes, total: report.total_bytes }),
            priority: u8::try_from(report.leader_priority).unwrap_or(u8::MAX),
        }
    }
}

/// What nodes said of themselves, this one included; the others only to a leader.
#[derive(Debug, Default)]
pub struct HealthReports(Mutex<BTreeMap<NodeId, (Instant, Health)>>);

impl HealthReports {
    /// A node says how fit it is. Only members are asked in, so that this cannot grow.
    pub(crate) fn note(&self, node: NodeId, health: Health) {
        self.0.lock().insert(node, (Instant::now(), health));
    }

    /// What a node said lately.
    #[must_use]
    pub fn of(&self, node: NodeId) -> Option<Health> {
        let report = self.0.lock().get(&node).copied();
        report.filter(|(at, _)| at.elapsed() < FRESH).map(|(_, health)| health)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fit(sync_ms: u64, late_ms: u64, free_mib: u64) -> Health {
        Health {
            sync: Duration::from_millis(sync_ms),
            late: Duration::from_millis(late_ms),
            room: Some(DiskSpace { free: free_mib << 20, total: 1 << 40 }),
            priority: 50,
        }
    }

    // Goal: leadership goes only where it is much better, and from somebody who is slow or nearly full.
    #[test]
    fn who_yields_to_whom() {
        for (leader, other, expected) in [
            (fit(2, 1, 9_000), fit(0, 0, 9_000), false),
            (fit(490, 1, 9_000), fit(0, 0, 9_000), false),
            (fit(500, 1, 9_000), fit(120, 1, 9_000), true),
            (fit(500, 1, 9_000), fit(130, 1, 9_000), false),
            (fit(1, 200, 9_000), fit(1, 50, 9_000), true),
            (fit(2_000, 1, 9_000), fit(1, 100, 9_000), false),
            (fit(1, 1, 63), fit(30, 1, 9_000), true),
            (fit(1, 1, 63), fit(1, 1, 63), false),
        ] {
            assert_eq!(leader.yields_to(&other), expected, "{leader:?} {other:?}");
        }
    }

    // Goal: a preferred node gets leadership only while it is well.
    #[test]
    fn who_is_preferred() {
        let with = |priority: u8, sync_ms| Health { priority, ..fit(sync_ms, 0, 9_000) };
        for (other, leader, expected) in [
            (with(51, 1), with(50, 1), true),
            (with(50, 1), with(50, 1), false),
            (with(51, 500), with(50, 1), false),
            (with(49, 1), with(50, 490), false),
        ] {
            assert_eq!(other.is_preferred_to(&leader), expected, "{other:?} {leader:?}");
        }
    }

    // Goal: what a node says of itself arrives as it was.
    #[test]
    fn a_report_survives_the_wire() {
        for health in [fit(3, 4, 5), Health::default()] {
            assert_eq!(Health::from_wire(&health.to_wire()), health);
        }
    }
}
