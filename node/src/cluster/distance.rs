//! How far away the other nodes are, and for how long elections wait because of it.
//!
//! Every node measures the ways to all others, also to those that it seldom talks to: it may have to win their votes. It
//! remembers the longest way to a voter beside its data, and waits accordingly from its next start on: Raft's times stand
//! while it runs. Why leases are not derived: `docs/adr/0020-elections-wait-by-the-distance.md`.

use std::{
    collections::{BTreeMap, VecDeque},
    io,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use tandem_cluster::ids::NodeId;
use tandem_proto::cluster::v1 as wire;
use tonic::transport::Channel;

use super::core::Core;
use crate::{config::ClusterConfig, rpc::peer_client::PeerClient, ticks};

/// How often the ways are measured.
const MEASURE_EVERY: Duration = Duration::from_secs(2);
/// A way that is known well is measured once in so many turns.
const STEADY_TURNS: u32 = 5;
/// A round trip that is longer than twice the known one by this much may be the first of a longer way.
const STEADY_WITHIN: Duration = Duration::from_millis(20);
/// How long an answer may take.
const ANSWER_WITHIN: Duration = Duration::from_secs(2);
/// A node is too far away for the times in force when so many turns say so: one bad minute is no distance.
const FAR_TURNS: u32 = 30;
/// The log says so that often at most.
const WARN_EVERY: Duration = Duration::from_secs(600);
/// The shortest of so many counts: whatever else a node does only adds.
const MEASUREMENTS: usize = 8;
/// Elections wait for so many round trips at least: an answer may take three quarters of that
/// (`pace::heartbeat_answer_ms`), and half as long again as usual.
const ELECTION_ROUND_TRIPS: u32 = 2;
/// A lease must last so many round trips: a renewal takes two or three of them, and may be lost once.
const LEASE_ROUND_TRIPS: u32 = 6;
/// However near the nodes are: a processor or a disk may be busy for so long.
const ELECTION_LEAST_MS: u64 = 300;
/// Who stand for election at the same time take each other's votes: their waits differ by so much at most, or by two round
/// trips if that is more.
const ELECTION_SPREAD_MS: u64 = 200;
/// The file in the data directory: microseconds, as a number.
const REMEMBERED: &str = "round-trip";

/// Round trips to other nodes. Only members are measured, so that this cannot grow.
#[derive(Debug, Clone, Default)]
pub struct Distances(Arc<Mutex<Known>>);

#[derive(Debug, Default)]
struct Known {
    /// The last ones to each node.
    round_trips: BTreeMap<NodeId, VecDeque<Duration>>,
    /// To the farthest voter.
    farthest: Option<Duration>,
}

impl Distances {
    /// Begins with what was known before.
    pub(super) fn remembering(farthest: Option<Duration>) -> Self {
        Self(Arc::new(Mutex::new(Known { farthest, ..Known::default() })))
    }

    fn measured(&self, node: NodeId, round_trip: Duration) {
        let mut known = self.0.lock();
        let last = known.round_trips.entry(node).or_default();
        if last.len() == MEASUREMENTS {
            last.pop_front();
        }
        last.push_back(round_trip);
    }

    /// True when a way has been measured often enough, and was as long as ever the last time.
    fn is_steady(&self, node: NodeId) -> bool {
        let known = self.0.lock();
        let all = known.round_trips.get(&node).filter(|all| all.len() == MEASUREMENTS);
        let ends = all.and_then(|all| all.back().zip(all.iter().min()));
        ends.is_some_and(|(last, shortest)| *last <= *shortest * 2 + STEADY_WITHIN)
    }

    /// Forgets who is no member any more, and says how far the farthest other voter is, once all are measured.
    pub(super) fn look(&self, others: &[NodeId], voters: &[NodeId]) -> Option<Duration> {
        self.0.lock().round_trips.retain(|node, _| others.contains(node));
        let ways: Option<Vec<Duration>> =
            others.iter().filter(|node| voters.contains(node)).map(|node| self.to(*node)).collect();
        let farthest = ways?.into_iter().max()?;
        self.0.lock().farthest = Some(farthest);
        Some(farthest)
    }

    /// The round trip to a node.
    #[must_use]
    pub fn to(&self, node: NodeId) -> Option<Duration> {
        self.0.lock().round_trips.get(&node)?.iter().min().copied()
    }

    /// The round trip to the farthest voter, measured now or before this start.
    #[must_use]
    pub fn farthest(&self) -> Option<Duration> {
        self.0.lock().farthest
    }
}

/// Measures the ways to all members while this node runs, remembers the longest, and says when the times in force do not
/// suit it.
pub(super) async fn measure(core: Arc<Core>, data_dir: PathBuf) {
    let mut remembered = Remembered::read(&data_dir);
    let (mut far_turns, mut warned) = (0_u32, None::<Instant>);
    let mut turns = ticks::every(MEASURE_EVERY);
    let mut turn = 0;
    while core.store.fatal().is_none() {
        turns.tick().await;
        turn = (turn + 1) % STEADY_TURNS;
        let is_due = |node: &NodeId| turn == 0 || !core.distances.is_steady(*node);
        for node in core.others().into_iter().filter(is_due) {
            let Ok((mut client, _)) = core.peer(node) else { continue };
            // Of the first answer the connection may be a part.
            let questions = if core.distances.to(node).is_some() { 1 } else { 2 };
            for _ in 0..questions {
                // Who does not answer has no distance.
                let Some(took) = round_trip(&mut client).await else { break };
                core.distances.measured(node, took);
            }
        }
        let Some(farthest) = core.distances.look(&core.others(), &core.voters()) else { continue };
        if let Err(error) = remembered.update(farthest).await {
            tracing::warn!(%error, "how far away the nodes are is not written down beside the data");
        }
        let times = core.elections;
        let Some(advice) = times.advice(&core.config, farthest) else {
            far_turns = 0;
            continue;
        };
        far_turns += 1;
        if far_turns >= FAR_TURNS && warned.is_none_or(|at| at.elapsed() > WARN_EVERY) {
            warned = Some(Instant::now());
            tracing::warn!(
                round_trip_ms = farthest.as_millis(),
                election_min_ms = times.min_ms,
                "a node is too far away for the times in force, and may count as lost while it is well: {advice}"
            );
        }
    }
}

/// How long a node takes to say who it is, which waits for nothing there.
pub(super) async fn round_trip(client: &mut PeerClient<Channel>) -> Option<Duration> {
    let asked = Instant::now();
    let answer = client.identify(wire::IdentifyRequest {});
    tokio::time::timeout(ANSWER_WITHIN, answer).await.ok()?.ok()?;
    Some(asked.elapsed())
}

/// The longest round trip, as it was remembered beside a node's data.
#[derive(Debug)]
pub(super) struct Remembered {
    file: PathBuf,
    written: Option<Duration>,
}

impl Remembered {
    /// What a data directory has; what cannot be read is measured anew.
    pub(super) fn read(data_dir: &Path) -> Self {
        let file = data_dir.join(REMEMBERED);
        let us = std::fs::read_to_string(&file).ok().and_then(|text| text.trim().parse().ok());
        Self { file, written: us.map(Duration::from_micros) }
    }

    pub(super) const fn farthest(&self) -> Option<Duration> {
        self.written
    }

    /// Writes it down when it has changed by a quarter and elections would wait for another time.
    async fn update(&mut self, farthest: Duration) -> io::Result<()> {
        if !self.is_outdated(farthest) {
            return Ok(());
        }
        self.written = Some(farthest);
        tokio::fs::write(&self.file, format!("{}\n", farthest.as_micros())).await
    }

    fn is_outdated(&self, farthest: Duration) -> bool {
        let Some(written) = self.written else { return true };
        let is_near = |way: Duration| ms(way * ELECTION_ROUND_TRIPS) <= ELECTION_LEAST_MS;
        farthest.abs_diff(written) > written / 4 && !(is_near(farthest) && is_near(written))
    }
}

/// For how long nobody may have heard the leader before a node stands for election: a random time between the two.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Elections {
    /// The shortest, in milliseconds.
    pub min_ms: u64,
    /// The longest, in milliseconds.
    pub max_ms: u64,
}

impl Elections {
    /// What the settings say; where they are silent, two of the longest round trips, between 300 ms and a fifth of the
    /// lease, so that a leader is found before leases run out. Without a measurement it is the longest that could be.
    #[must_use]
    pub fn new(settings: &ClusterConfig, farthest: Option<Duration>) -> Self {
        if let (Some(min_ms), Some(max_ms)) = (settings.election_min_ms, settings.election_max_ms) {
            return Self { min_ms, max_ms };
        }
        let longest = settings.lease_ms / 5 - 1;
        let wanted = farthest.map_or(longest, |way| ms(way * ELECTION_ROUND_TRIPS));
        let wanted = wanted.max(ELECTION_LEAST_MS);
        // openraft's own condition, and one lost heartbeat makes no election.
        let min_ms = wanted.min(longest).max(settings.heartbeat_ms * 2 + 1);
        let spread = farthest.map_or(min_ms, |way| ms(way * ELECTION_ROUND_TRIPS));
        Self { min_ms, max_ms: min_ms + spread.clamp(ELECTION_SPREAD_MS.min(min_ms), min_ms) }
    }

    /// What would suit the distances better, if anything.
    pub(super) fn advice(self, settings: &ClusterConfig, farthest: Duration) -> Option<Advice> {
        let election_ms = ms(farthest * ELECTION_ROUND_TRIPS);
        let suits = |elections: Self| elections.min_ms >= election_ms;
        let lease_ms = ms(farthest * LEASE_ROUND_TRIPS);
        if suits(self) && settings.lease_ms >= lease_ms {
            return None;
        }
        let by_distance =
            ClusterConfig { election_min_ms: None, election_max_ms: None, ..settings.clone() };
        Some(if !suits(Self::new(&by_distance, Some(farthest))) {
            Advice::LongerLease { lease_ms: lease_ms.max((election_ms + 1) * 5) }
        } else if settings.election_min_ms.is_some() {
            Advice::LeaveToTandem
        } else {
            Advice::Restart
        })
    }
}

/// What to do when a node is too far away for the times in force.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum Advice {
    /// Better times are known already.
    #[error("restart this node at a quiet time: it waits longer then")]
    Restart,
    /// Somebody has set them.
    #[error(
        "take election_min_ms and election_max_ms out of [cluster], and restart this node at a quiet time"
    )]
    LeaveToTandem,
    /// They end at the lease.
    #[error(
        "[cluster] lease_ms should be {lease_ms} or more on every node; how to lengthen it under calls is in \
         docs/operating/configuration.md"
    )]
    LongerLease {
        /// The shortest that would do.
        lease_ms: u64,
    },
}

fn ms(time: Duration) -> u64 {
    u64::try_from(time.as_micros().div_ceil(1_000)).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings(text: &str) -> ClusterConfig {
        toml::from_str(&format!("listen = \"127.0.0.1:7100\"\n{text}")).expect("valid")
    }

    // Goal: elections wait for the farthest node, within their bounds, unless the settings say how long; and what is
    // advised for a farther one would do.
    #[test]
    fn elections_wait_by_the_distance() {
        let set = "election_min_ms = 300\nelection_max_ms = 700";
        for (text, away_ms, expected, advice) in [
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
            let (settings, farthest) = (settings(text), Duration::from_millis(away_ms));
            let elections = Elections::new(&settings, Some(farthest));
            assert_eq!((elections.min_ms, elections.max_ms), expected, "{text:?} {away_ms}");
            assert_eq!(elections.advice(&settings, farthest), advice, "{text:?} {away_ms}");
        }
        assert_eq!(Elections::new(&settings(""), None).min_ms, 399, "it may be any distance");
        let near = Elections::new(&settings(""), Some(Duration::ZERO));
        let far = Duration::from_millis(180);
        assert_eq!(near.advice(&settings(""), far), Some(Advice::Restart));
    }

    // Goal: of each way the shortest of the last measurements counts, of all ways the longest to a voter, and only once
    // every voter is measured.
    #[test]
    fn the_farthest_voter_counts() {
        let ms = Duration::from_millis;
        let distances = Distances::remembering(Some(ms(70)));
        let [near, far, learner] = [2, 3, 4].map(NodeId);
        let look = || distances.look(&[near, far, learner], &[NodeId(1), near, far]);
        distances.measured(near, ms(90));
        distances.measured(near, ms(10));
        distances.measured(learner, ms(500));
        assert_eq!((look(), distances.farthest()), (None, Some(ms(70))));
        distances.measured(far, ms(40));
        assert_eq!((look(), distances.farthest()), (Some(ms(40)), Some(ms(40))));
        for _ in 0..MEASUREMENTS {
            distances.measured(near, ms(120));
        }
        assert_eq!(look(), Some(ms(120)), "the way has become longer");
        assert_eq!(distances.look(&[near], &[near]), Some(ms(120)));
        assert_eq!(distances.to(far), None);
        assert_eq!(distances.look(&[], &[NodeId(1)]), None);
    }

    // Goal: it outlives the process; damage is no obstacle, and what changes no election is not written.
    #[tokio::test]
    async fn it_outlives_the_process() {
        let folder = tempfile::tempdir().expect("a folder");
        let ms = Duration::from_millis;
        let mut remembered = Remembered::read(folder.path());
        assert_eq!(remembered.farthest(), None);
        for (told, kept) in [(2, 2), (140, 2), (160, 160), (190, 160), (210, 210), (5, 5)] {
            remembered.update(ms(told)).await.expect("writable");
            assert_eq!(Remembered::read(folder.path()).farthest(), Some(ms(kept)), "{told}");
        }
        std::fs::write(folder.path().join(REMEMBERED), "soon").expect("writable");
        assert_eq!(Remembered::read(folder.path()).farthest(), None);
    }

    // Goal: a way is measured in every turn until it is known, and again while it is longer than it was.
    #[test]
    fn a_way_that_changes_is_watched() {
        let (distances, node, ms) = (Distances::default(), NodeId(2), Duration::from_millis);
        for way in [10, 300] {
            for _ in 0..MEASUREMENTS - 1 {
                distances.measured(node, ms(way));
                assert!(!distances.is_steady(node), "{way} ms");
            }
            distances.measured(node, ms(way + 1));
            assert!(distances.is_steady(node) && distances.to(node) == Some(ms(way)), "{way} ms");
        }
    }
}
