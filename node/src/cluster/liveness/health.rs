//! How well a node could lead: its sync time, scheduling delay, free disk space and configured priority. Every node
//! reports this to the leader with each renewal of its lease.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use tandem_cluster::ids::NodeId;
use tandem_proto::cluster::v1 as wire;

/// A leader with this scheduling delay is slow: callers hear nothing of it, but agents' phones ring later.
const SLOW: Duration = Duration::from_millis(50);
/// A sync may take this many times longer than `SLOW`: a majority of the others commits without this disk, and only
/// local writes pile up.
const DISK_FACTOR: u32 = 10;
/// A successor must be this many times faster: if all nodes are slow, a change gains nothing.
const FASTER: u32 = 4;
/// With less free space a node should not lead: it stops when the disk is full.
const FREE_BYTES_MIN: u64 = 64 * 1024 * 1024;
/// Free space below this, or below a twentieth of the disk, gets a warning.
const FREE_BYTES_LOW: u64 = 1024 * 1024 * 1024;
/// How long a node's report stays valid.
const FRESH: Duration = Duration::from_secs(10);

/// The result of a node's latest health check.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Health {
    /// How long a sync takes: the mean of the last second, or the one that is under way.
    pub sync: Duration,
    /// The worst scheduling delay.
    pub late: Duration,
    /// Space on the data directory's file system.
    pub room: Option<DiskSpace>,
    /// Its `leader_priority`.
    pub priority: u8,
    /// Ranks nodes by how many others answer them; one voter outweighs all learners. A node of release 0.2.0 does not tell.
    pub reach: Option<u32>,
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

    /// How much this node would delay others as leader.
    fn delay(&self) -> Duration {
        let is_full = self.room.is_some_and(|room| room.free < FREE_BYTES_MIN);
        if is_full { Duration::MAX } else { (self.sync / DISK_FACTOR).max(self.late) }
    }

    /// Whether this node is slow and the other is much faster. A node with a slow disk is no successor: it must sync
    /// its vote before it can lead, and the cluster has no leader meanwhile.
    pub(crate) fn yields_to(&self, other: &Self) -> bool {
        self.is_slow() && other.delay() <= self.delay() / FASTER && other.sync < SLOW * DISK_FACTOR
    }

    /// Whether this node has a higher priority and is healthy.
    pub(crate) fn is_preferred_to(&self, other: &Self) -> bool {
        self.priority > other.priority && self.delay() < SLOW
    }

    /// Whether this node is known to reach more nodes than the other.
    pub(crate) fn reaches_more_than(&self, other: &Self) -> bool {
        self.reach.zip(other.reach).is_some_and(|(ours, theirs)| ours > theirs)
    }

    /// Whether there is enough space to keep extra log for another node.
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
            reach: self.reach.unwrap_or(0),
        }
    }

    pub(crate) fn from_wire(report: &wire::Fitness) -> Self {
        Self {
            sync: Duration::from_micros(report.sync_us),
            late: Duration::from_micros(report.late_us),
            room: (report.total_bytes > 0)
                .then_some(DiskSpace { free: report.free_bytes, total: report.total_bytes }),
            priority: u8::try_from(report.leader_priority).unwrap_or(u8::MAX),
            reach: Some(report.reach).filter(|count| *count > 0),
        }
    }
}

/// The latest health report of each node. Only a leader receives those of other nodes.
#[derive(Debug, Default)]
pub struct HealthReports(Mutex<BTreeMap<NodeId, (Instant, Health)>>);

impl HealthReports {
    /// Records a node's report. Only members report, which bounds the map.
    pub(crate) fn note(&self, node: NodeId, health: Health) {
        self.0.lock().insert(node, (Instant::now(), health));
    }

    /// A node's report, if it is recent.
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
            reach: Some(3),
        }
    }

    // Goal: leadership moves only from a slow or nearly full node, and only to a much better one.
    #[test]
    fn who_yields_to_whom() {
        for (leader, other, expected) in [
            (fit(2, 1, 9_000), fit(0, 0, 9_000), false),
            (fit(490, 1, 9_000), fit(0, 0, 9_000), false),
            (fit(500, 1, 9_000), fit(120, 1, 9_000), true),
            (fit(500, 1, 9_000), fit(130, 1, 9_000), false),
            (fit(1, 200, 9_000), fit(1, 50, 9_000), true),
            (fit(2_000, 1, 9_000), fit(1, 100, 9_000), false),
            (fit(24_000, 1, 9_000), fit(490, 1, 9_000), true),
            (fit(24_000, 1, 9_000), fit(6_000, 1, 9_000), false),
            (fit(1, 1, 63), fit(6_000, 1, 9_000), false),
            (fit(1, 1, 63), fit(30, 1, 9_000), true),
            (fit(1, 1, 63), fit(1, 1, 63), false),
        ] {
            assert_eq!(leader.yields_to(&other), expected, "{leader:?} {other:?}");
        }
    }

    // Goal: a preferred node gets leadership only while it is healthy.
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

    // Goal: a health report survives the wire.
    #[test]
    fn a_report_survives_the_wire() {
        for health in [fit(3, 4, 5), Health::default()] {
            assert_eq!(Health::from_wire(&health.to_wire()), health);
        }
    }
}
