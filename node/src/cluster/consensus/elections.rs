//! Derives the election timeouts from the longest round trip to a voter.
//!
//! A node saves that round trip in its data directory and uses it from its next start on, because Raft's timeouts are
//! fixed while it runs. Why leases are not derived: `docs/adr/0020-elections-wait-by-the-distance.md`.

use std::{
    io,
    path::{Path, PathBuf},
    time::Duration,
};

use crate::node_config::ClusterConfig;

/// The election timeout is at least this many round trips. A heartbeat's answer may take three quarters of it
/// ([`heartbeat_answer_ms`]), which is one and a half round trips.
const ELECTION_ROUND_TRIPS: u32 = 2;
/// A lease must last this many round trips: a renewal takes two or three, and may be lost once.
const LEASE_ROUND_TRIPS: u32 = 6;
/// The lower bound even for near nodes: a processor or a disk may be busy for this long.
const ELECTION_LEAST_MS: u64 = 300;
/// Simultaneous candidates split the vote, so timeouts are spread over this range, or over two round trips if that is
/// more.
const ELECTION_SPREAD_MS: u64 = 200;
/// The file in the data directory: microseconds, as a number.
const FILE_NAME: &str = "round-trip";

/// The longest round trip, as saved in the data directory.
#[derive(Debug)]
pub(crate) struct SavedRoundTrip {
    file: PathBuf,
    written: Option<Duration>,
}

impl SavedRoundTrip {
    /// Reads the saved value; an unreadable one is measured again.
    pub(crate) fn read(data_dir: &Path) -> Self {
        let file = data_dir.join(FILE_NAME);
        let us = std::fs::read_to_string(&file).ok().and_then(|text| text.trim().parse().ok());
        Self { file, written: us.map(Duration::from_micros) }
    }

    pub(crate) const fn farthest(&self) -> Option<Duration> {
        self.written
    }

    /// Saves the value when it has changed by a quarter and would change the election timeouts.
    pub(crate) async fn update(&mut self, farthest: Duration) -> io::Result<()> {
        if !self.is_outdated(farthest) {
            return Ok(());
        }
        self.written = Some(farthest);
        tokio::fs::write(&self.file, format!("{}\n", farthest.as_micros())).await
    }

    fn is_outdated(&self, farthest: Duration) -> bool {
        let Some(written) = self.written else { return true };
        let is_near = |trip: Duration| ms(trip * ELECTION_ROUND_TRIPS) <= ELECTION_LEAST_MS;
        farthest.abs_diff(written) > written / 4 && !(is_near(farthest) && is_near(written))
    }
}

/// Election timeouts: a node stands for election after hearing no leader for a random time between the two.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Elections {
    /// The shortest, in milliseconds.
    pub min_ms: u64,
    /// The longest, in milliseconds.
    pub max_ms: u64,
}

impl Elections {
    /// Uses the settings if they are given. Otherwise takes twice the longest round trip, between 300 ms and a fifth of
    /// the lease, so that a leader is elected before leases expire. Without a measurement it takes the upper bound.
    #[must_use]
    pub fn new(settings: &ClusterConfig, farthest: Option<Duration>) -> Self {
        if let (Some(min_ms), Some(max_ms)) = (settings.election_min_ms, settings.election_max_ms) {
            return Self { min_ms, max_ms };
        }
        let longest = settings.lease_ms / 5 - 1;
        let wanted = farthest.map_or(longest, |trip| ms(trip * ELECTION_ROUND_TRIPS));
        let wanted = wanted.max(ELECTION_LEAST_MS);
        // openraft requires this, and one lost heartbeat must not start an election.
        let min_ms = wanted.min(longest).max(settings.heartbeat_ms * 2 + 1);
        let spread = farthest.map_or(min_ms, |trip| ms(trip * ELECTION_ROUND_TRIPS));
        Self { min_ms, max_ms: min_ms + spread.clamp(ELECTION_SPREAD_MS.min(min_ms), min_ms) }
    }

    /// What the operator should change if these timeouts or the lease are too short for the round trip.
    pub(crate) fn advice(self, settings: &ClusterConfig, farthest: Duration) -> Option<Advice> {
        let election_ms = ms(farthest * ELECTION_ROUND_TRIPS);
        let suits = |elections: Self| elections.min_ms >= election_ms;
        let lease_ms = ms(farthest * LEASE_ROUND_TRIPS);
        if suits(self) && settings.lease_ms >= lease_ms {
            return None;
        }
        let derived =
            ClusterConfig { election_min_ms: None, election_max_ms: None, ..settings.clone() };
        Some(if !suits(Self::new(&derived, Some(farthest))) {
            Advice::LongerLease { lease_ms: lease_ms.max((election_ms + 1) * 5) }
        } else if settings.election_min_ms.is_some() {
            Advice::LeaveToTandem
        } else {
            Advice::Restart
        })
    }
}

/// What to do when the round trip is too long for the timeouts in force.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Advice {
    /// The next start derives longer timeouts.
    #[error("restart this node at a quiet time: it then uses longer election timeouts")]
    Restart,
    /// The settings fix the timeouts.
    #[error(
        "take election_min_ms and election_max_ms out of [cluster], and restart this node at a quiet time"
    )]
    LeaveToTandem,
    /// The lease caps the timeouts.
    #[error(
        "[cluster] lease_ms should be {lease_ms} or more on every node; to lengthen it under calls, see \"Node \
         and relay settings\" in the manual"
    )]
    LongerLease {
        /// The shortest that would do.
        lease_ms: u64,
    },
}

fn ms(time: Duration) -> u64 {
    u64::try_from(time.as_micros().div_ceil(1_000)).unwrap_or(u64::MAX)
}

/// How long a heartbeat's answer may take before openraft reports it as late. It must be below the election timeout.
pub(crate) const fn heartbeat_answer_ms(election_min_ms: u64) -> u64 {
    election_min_ms * 3 / 4
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings(text: &str) -> ClusterConfig {
        toml::from_str(&format!("listen = \"127.0.0.1:7100\"\n{text}")).expect("valid")
    }

    // Goal: election timeouts follow the longest round trip within their bounds, unless the settings fix them.
    // Following the advice gives timeouts that are long enough.
    #[test]
    fn election_timeouts_follow_the_round_trip() {
        let set = "election_min_ms = 300\nelection_max_ms = 700";
        for (text, round_trip_ms, expected, advice) in [
            ("", 0, (300, 500), None),
            ("", 40, (300, 500), None),
            ("", 120, (300, 540), None),
            ("", 160, (320, 640), None),
            ("", 199, (398, 796), None),
            ("", 250, (399, 798), Some(Advice::LongerLease { lease_ms: 2_505 })),
            ("", 400, (399, 798), Some(Advice::LongerLease { lease_ms: 4_005 })),
            ("lease_ms = 3000", 250, (500, 1_000), None),
            ("lease_ms = 4005", 400, (800, 1_600), None),
            (set, 150, (300, 700), None),
            (set, 180, (300, 700), Some(Advice::LeaveToTandem)),
            ("lease_ms = 300", 0, (201, 401), None),
        ] {
            let (settings, farthest) = (settings(text), Duration::from_millis(round_trip_ms));
            let elections = Elections::new(&settings, Some(farthest));
            assert_eq!((elections.min_ms, elections.max_ms), expected, "{text:?} {round_trip_ms}");
            assert_eq!(elections.advice(&settings, farthest), advice, "{text:?} {round_trip_ms}");
        }
        assert_eq!(Elections::new(&settings(""), None).min_ms, 399, "it may be any distance");
        let near = Elections::new(&settings(""), Some(Duration::ZERO));
        let far = Duration::from_millis(180);
        assert_eq!(near.advice(&settings(""), far), Some(Advice::Restart));
    }

    // Goal: the saved round trip survives a restart, a damaged file is ignored, and a change that affects no timeout is
    // not written.
    #[tokio::test]
    async fn it_outlives_the_process() {
        let folder = tempfile::tempdir().expect("a folder");
        let ms = Duration::from_millis;
        let mut saved = SavedRoundTrip::read(folder.path());
        assert_eq!(saved.farthest(), None);
        for (told, kept) in [(2, 2), (140, 2), (160, 160), (190, 160), (210, 210), (5, 5)] {
            saved.update(ms(told)).await.expect("writable");
            assert_eq!(SavedRoundTrip::read(folder.path()).farthest(), Some(ms(kept)), "{told}");
        }
        std::fs::write(folder.path().join(FILE_NAME), "soon").expect("writable");
        assert_eq!(SavedRoundTrip::read(folder.path()).farthest(), None);
    }
}
