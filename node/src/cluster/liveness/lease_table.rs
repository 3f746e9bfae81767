//! The leader's record of the other nodes' leases.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use tandem_cluster::ids::{Epoch, NodeId};

/// When each node's life was last heard, and which lives were given up, while this node leads.
///
/// A life that was given up gets no lease from this leader any more: the entry that ends it is on its
/// way. And a verdict that a lease ran out counts only under the leader who gave it: the next one may
/// have renewed that lease. Both were found by the simulation (`tests/sim/src/world/group.rs`).
#[derive(Debug, Clone, Default)]
pub struct LeaseTable(Arc<Mutex<Known>>);

#[derive(Debug, Default)]
struct Known {
    last_heard: BTreeMap<NodeId, (Epoch, Instant)>,
    given_up: BTreeMap<NodeId, Epoch>,
}

/// Whether a lease may be given.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LeaseDecision {
    /// It begins now.
    Given,
    /// This leader has given the life up.
    GivenUp,
}

impl LeaseTable {
    /// A life asks for its lease: it goes on, whether or not this node can prove in time that it leads. Were that not
    /// counted, a leader whose followers answer slowly would take all of them for lost.
    pub(crate) fn asks(&self, node: NodeId, epoch: Epoch) {
        let mut known = self.0.lock();
        if !known.gave_up(node, epoch) {
            known.hear(node, epoch, Instant::now());
        }
    }

    /// A life gets its lease, and this node leads.
    pub fn renew(&self, node: NodeId, epoch: Epoch) -> LeaseDecision {
        self.renew_at(node, epoch, Instant::now())
    }

    fn renew_at(&self, node: NodeId, epoch: Epoch, now: Instant) -> LeaseDecision {
        let mut known = self.0.lock();
        if known.gave_up(node, epoch) {
            return LeaseDecision::GivenUp;
        }
        known.hear(node, epoch, now);
        LeaseDecision::Given
    }

    /// True when this leader has given up that life, or a later one.
    #[must_use]
    pub fn gave_up(&self, node: NodeId, epoch: Epoch) -> bool {
        self.0.lock().gave_up(node, epoch)
    }

    /// Gives a life up that was silent for longer than `limit`; returns for how long. One that was never
    /// heard begins its first lease now: its registration was committed a moment ago, or this node
    /// leads since a moment ago and the old leader may have granted a lease until then.
    pub(crate) fn give_up(
        &self,
        node: NodeId,
        epoch: Epoch,
        limit: Duration,
        now: Instant,
    ) -> Option<Duration> {
        let mut known = self.0.lock();
        let at = match known.last_heard.get(&node) {
            Some((of, at)) if *of >= epoch => *at,
            _ => {
                known.hear(node, epoch, now);
                now
            }
        };
        let silence = now.saturating_duration_since(at);
        if silence <= limit {
            return None;
        }
        let given_up = known.given_up.entry(node).or_insert(epoch);
        *given_up = epoch.max(*given_up);
        Some(silence)
    }

    /// When the next of those who are heard will have been silent for `limit`.
    pub(crate) fn next_silent(&self, limit: Duration) -> Option<Instant> {
        let now = Instant::now();
        let known = self.0.lock();
        // Who is silent for longer was given up, or stopped in order.
        known.last_heard.values().map(|(_, at)| *at + limit).filter(|at| *at > now).min()
    }

    /// Nobody could be heard for so long: that time counts as nobody's silence. Who was given up stays so: what ends that
    /// life may be on its way still.
    pub(crate) fn excuse(&self, time: Duration, now: Instant) {
        for (_, at) in self.0.lock().last_heard.values_mut() {
            *at = (*at + time).min(now);
        }
    }

    /// Another leadership.
    pub(crate) fn forget(&self) {
        *self.0.lock() = Known::default();
    }
}

impl Known {
    fn hear(&mut self, node: NodeId, epoch: Epoch, now: Instant) {
        let last = self.last_heard.entry(node).or_insert((epoch, now));
        if (last.0, last.1) < (epoch, now) {
            *last = (epoch, now);
        }
    }

    fn gave_up(&self, node: NodeId, epoch: Epoch) -> bool {
        self.given_up.get(&node).is_some_and(|given_up| *given_up >= epoch)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: Duration = Duration::from_millis(1_000);

    // Goal: a life that begins late in a leadership has its whole first lease before it counts as
    // silent; a late word of an earlier life changes nothing.
    #[test]
    fn a_new_epoch_has_a_whole_first_lease() {
        let (table, start) = (LeaseTable::default(), Instant::now());
        let at = |ms| start + Duration::from_millis(ms);
        let node = NodeId(2);
        let lost = |epoch, ms| table.give_up(node, Epoch(epoch), LIMIT, at(ms)).is_some();
        assert!(!lost(4, 100_000), "its first lease begins");
        assert!(!lost(4, 101_000));
        assert_eq!(table.renew_at(node, Epoch(4), at(101_000)), LeaseDecision::Given);
        assert!(!lost(4, 102_000));
        assert!(!lost(5, 110_000), "a new life");
        assert_eq!(table.renew_at(node, Epoch(4), at(110_500)), LeaseDecision::Given);
        assert!(lost(5, 111_001), "what an earlier life says does not count");
        table.forget();
        assert!(!lost(5, 112_000), "a new leadership");
    }

    // Goal: whoever asks for a lease lives, also while no lease can be given; who was given up stays so.
    #[test]
    fn a_lease_request_counts_as_contact() {
        let (table, node) = (LeaseTable::default(), NodeId(2));
        let lost = |epoch, at| table.give_up(node, Epoch(epoch), LIMIT, at).is_some();
        let start = Instant::now();
        assert_eq!(
            table.renew_at(node, Epoch(4), start.checked_sub(2 * LIMIT).unwrap()),
            LeaseDecision::Given
        );
        table.asks(node, Epoch(4));
        assert!(!lost(4, start + LIMIT / 2), "it was heard a moment ago");
        assert!(lost(4, start + 3 * LIMIT));
        table.asks(node, Epoch(4));
        assert!(table.gave_up(node, Epoch(4)));
        assert!(lost(4, start + 3 * LIMIT), "its loss is proposed until it is on record");
    }

    // Goal: time in which the leader was deaf is nobody's silence, and the silence before and after it still counts: a dead
    // node is lost however often the leader is cut off.
    #[test]
    fn time_without_a_quorum_is_not_counted() {
        let (table, start, node) = (LeaseTable::default(), Instant::now(), NodeId(2));
        let at = |ms| start + Duration::from_millis(ms);
        let lost = |ms| table.give_up(node, Epoch(4), LIMIT, at(ms)).is_some();
        assert_eq!(table.renew_at(node, Epoch(4), start), LeaseDecision::Given);
        table.excuse(Duration::from_secs(5), at(5_400));
        assert!(!lost(5_400), "400 ms of silence");
        table.excuse(Duration::from_millis(500), at(6_200));
        assert!(!lost(6_200), "700 ms");
        assert!(lost(6_501), "more than a second");
    }

    // Goal: who was given up gets no lease from this leader, also after it slept; the next life and
    // the next leadership begin anew.
    #[test]
    fn an_epoch_that_was_given_up_gets_no_lease() {
        let (table, start) = (LeaseTable::default(), Instant::now());
        let at = |ms| start + Duration::from_millis(ms);
        let node = NodeId(2);
        assert_eq!(table.renew_at(node, Epoch(4), start), LeaseDecision::Given);
        assert!(!table.gave_up(node, Epoch(4)));
        assert_eq!(table.give_up(node, Epoch(4), LIMIT, at(1_001)), Some(at(1_001) - start));
        table.excuse(Duration::from_secs(9), at(1_001));
        assert!(table.gave_up(node, Epoch(4)) && table.gave_up(node, Epoch(3)));
        assert_eq!(table.renew_at(node, Epoch(4), at(1_002)), LeaseDecision::GivenUp);
        assert_eq!(table.renew_at(node, Epoch(5), at(1_003)), LeaseDecision::Given);
        assert!(!table.gave_up(node, Epoch(5)));
        table.forget();
        assert_eq!(table.renew_at(node, Epoch(4), at(1_004)), LeaseDecision::Given);
    }
}
