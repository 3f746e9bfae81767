//! The leader's record of the other nodes' leases.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use tandem_cluster::ids::{Epoch, NodeId};

/// When each node was last heard under its epoch, and which epochs this leader has given up.
///
/// An epoch that was given up gets no further lease from this leader, because the entry that ends it is in flight. An
/// expired lease counts only under the leader that saw it expire, because the next leader may have renewed it. The
/// simulation found both rules.
#[derive(Debug, Clone, Default)]
pub struct LeaseTable(Arc<Mutex<Leases>>);

#[derive(Debug, Default)]
struct Leases {
    last_heard: BTreeMap<NodeId, (Epoch, Instant)>,
    given_up: BTreeMap<NodeId, Epoch>,
}

/// Whether a lease may be given.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LeaseDecision {
    /// It begins now.
    Given,
    /// This leader has given up the epoch.
    GivenUp,
}

impl LeaseTable {
    /// Records a lease request as contact, even if this node cannot prove its leadership in time. Otherwise a leader
    /// with slow followers would declare them all lost.
    pub(crate) fn asks(&self, node: NodeId, epoch: Epoch) {
        let mut known = self.0.lock();
        if !known.gave_up(node, epoch) {
            known.hear(node, epoch, Instant::now());
        }
    }

    /// Renews an epoch's lease; the caller has proved that this node leads.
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

    /// True when this leader has given up that epoch or a later one.
    #[must_use]
    pub fn gave_up(&self, node: NodeId, epoch: Epoch) -> bool {
        self.0.lock().gave_up(node, epoch)
    }

    /// Gives up an epoch that has been silent for longer than `limit`, and returns the silence. An epoch that was never
    /// heard starts its first lease now: either it has just registered, or this node has just become leader and the old
    /// leader may have granted a lease until then.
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

    /// When the next node will have been silent for `limit`.
    pub(crate) fn next_silent(&self, limit: Duration) -> Option<Instant> {
        let now = Instant::now();
        let known = self.0.lock();
        // A node that has been silent for longer was given up or has stopped in order.
        known.last_heard.values().map(|(_, at)| *at + limit).filter(|at| *at > now).min()
    }

    /// Takes `time` off every node's silence, because this leader could hear nobody then. Epochs that were given up
    /// stay so: the entry that ends them may still be in flight.
    pub(crate) fn excuse(&self, time: Duration, now: Instant) {
        for (_, at) in self.0.lock().last_heard.values_mut() {
            *at = (*at + time).min(now);
        }
    }

    /// Clears the table for a new term of leadership.
    pub(crate) fn forget(&self) {
        *self.0.lock() = Leases::default();
    }
}

impl Leases {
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

    // Goal: an epoch that begins late in a leadership gets its whole first lease. A late request of an earlier epoch
    // changes nothing.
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
        assert!(!lost(5, 110_000), "a new epoch");
        assert_eq!(table.renew_at(node, Epoch(4), at(110_500)), LeaseDecision::Given);
        assert!(lost(5, 111_001), "a request of an earlier epoch does not count");
        table.forget();
        assert!(!lost(5, 112_000), "a new leadership");
    }

    // Goal: a lease request counts as contact even while no lease can be granted. An epoch that was given up stays so.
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

    // Goal: time without a quorum does not count against a lease, but silence before and after it does. A dead node is
    // declared lost however often the leader is cut off.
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

    // Goal: an epoch that was given up gets no lease from this leader, even after an interruption. The next epoch and
    // the next leadership start afresh.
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
