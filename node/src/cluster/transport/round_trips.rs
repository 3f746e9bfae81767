//! Round-trip times to the other nodes.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use tandem_cluster::ids::NodeId;
use tandem_proto::cluster::v1 as wire;
use tonic::transport::Channel;

use crate::rpc::peer_client::PeerClient;

/// A round trip is no longer steady when it exceeds twice the known one by this much.
const STEADY_WITHIN: Duration = Duration::from_millis(20);
/// How long an answer may take.
const ANSWER_WITHIN: Duration = Duration::from_secs(2);
/// The shortest of this many measurements counts, because load only adds delay.
const MEASUREMENTS: usize = 8;

/// Round trips to other nodes. Only members are measured, which bounds the map.
#[derive(Debug, Clone, Default)]
pub struct RoundTrips(Arc<Mutex<Measurements>>);

#[derive(Debug, Default)]
struct Measurements {
    /// The latest measurements for each node.
    round_trips: BTreeMap<NodeId, VecDeque<Duration>>,
    /// Nodes that did not answer the latest question.
    silent: BTreeSet<NodeId>,
    /// To the farthest voter.
    farthest: Option<Duration>,
}

impl RoundTrips {
    /// Starts with the longest round trip that an earlier run saved.
    pub(crate) fn remembering(farthest: Option<Duration>) -> Self {
        Self(Arc::new(Mutex::new(Measurements { farthest, ..Measurements::default() })))
    }

    pub(crate) fn measured(&self, node: NodeId, round_trip: Duration) {
        let mut known = self.0.lock();
        known.silent.remove(&node);
        let last = known.round_trips.entry(node).or_default();
        if last.len() == MEASUREMENTS {
            last.pop_front();
        }
        last.push_back(round_trip);
    }

    pub(crate) fn unanswered(&self, node: NodeId) {
        self.0.lock().silent.insert(node);
    }

    /// True when a node did not answer the latest question.
    pub(crate) fn is_silent(&self, node: NodeId) -> bool {
        self.0.lock().silent.contains(&node)
    }

    /// True when there are enough measurements and the latest is close to the shortest.
    pub(crate) fn is_steady(&self, node: NodeId) -> bool {
        let known = self.0.lock();
        let all = known.round_trips.get(&node).filter(|all| all.len() == MEASUREMENTS);
        let ends = all.and_then(|all| all.back().zip(all.iter().min()));
        ends.is_some_and(|(last, shortest)| *last <= *shortest * 2 + STEADY_WITHIN)
    }

    /// Drops former members. Once all other voters are measured, stores and returns the longest round trip to one of
    /// them.
    pub(crate) fn update_farthest(&self, others: &[NodeId], voters: &[NodeId]) -> Option<Duration> {
        self.0.lock().round_trips.retain(|node, _| others.contains(node));
        let trips: Option<Vec<Duration>> =
            others.iter().filter(|node| voters.contains(node)).map(|node| self.to(*node)).collect();
        let farthest = trips?.into_iter().max()?;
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

/// Times an `Identify` call, which the peer answers without waiting for anything.
pub(crate) async fn round_trip(client: &mut PeerClient<Channel>) -> Option<Duration> {
    let asked = Instant::now();
    let answer = client.identify(wire::IdentifyRequest {});
    tokio::time::timeout(ANSWER_WITHIN, answer).await.ok()?.ok()?;
    Some(asked.elapsed())
}

pub(crate) fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: the shortest recent measurement counts for each node, and the longest over all voters counts for the
    // cluster, once every voter is measured.
    #[test]
    fn the_farthest_voter_counts() {
        let ms = Duration::from_millis;
        let round_trips = RoundTrips::remembering(Some(ms(70)));
        let [near, far, learner] = [2, 3, 4].map(NodeId);
        let update_farthest =
            || round_trips.update_farthest(&[near, far, learner], &[NodeId(1), near, far]);
        round_trips.measured(near, ms(90));
        round_trips.measured(near, ms(10));
        round_trips.measured(learner, ms(500));
        assert_eq!((update_farthest(), round_trips.farthest()), (None, Some(ms(70))));
        round_trips.measured(far, ms(40));
        assert_eq!((update_farthest(), round_trips.farthest()), (Some(ms(40)), Some(ms(40))));
        for _ in 0..MEASUREMENTS {
            round_trips.measured(near, ms(120));
        }
        assert_eq!(update_farthest(), Some(ms(120)), "the round trip has grown");
        assert_eq!(round_trips.update_farthest(&[near], &[near]), Some(ms(120)));
        assert_eq!(round_trips.to(far), None);
        assert_eq!(round_trips.update_farthest(&[], &[NodeId(1)]), None);
    }

    // Goal: a round trip is measured in every turn until it is steady, and again after it grows.
    #[test]
    fn a_changed_round_trip_is_measured_again() {
        let (round_trips, node, ms) = (RoundTrips::default(), NodeId(2), Duration::from_millis);
        for trip in [10, 300] {
            for _ in 0..MEASUREMENTS - 1 {
                round_trips.measured(node, ms(trip));
                assert!(!round_trips.is_steady(node), "{trip} ms");
            }
            round_trips.measured(node, ms(trip + 1));
            assert!(
                round_trips.is_steady(node) && round_trips.to(node) == Some(ms(trip)),
                "{trip} ms"
            );
        }
    }
}
