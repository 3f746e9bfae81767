//! The leader's record of the other nodes' leases.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use crate::{
    command::{Command, Evidence},
    ids::{Epoch, NodeId},
};

/// When each node was last heard under its epoch, and which epochs this leader has given up.
///
/// An epoch that was given up gets no further lease from this leader, because the entry that ends it is in flight. An
/// expired lease counts only under the leader that saw it expire, because the next leader may have renewed it. The
/// simulation found both rules.
#[derive(Debug, Default)]
pub struct Leases {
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

impl Leases {
    /// Records a lease request as contact, even if this node cannot prove its leadership in time. Otherwise a leader
    /// with slow followers would declare them all lost.
    pub fn asks(&mut self, node: NodeId, epoch: Epoch, now: Instant) {
        if !self.gave_up(node, epoch) {
            self.hear(node, epoch, now);
        }
    }

    /// Renews an epoch's lease; the caller has proved that this node leads.
    pub fn renew(&mut self, node: NodeId, epoch: Epoch, now: Instant) -> LeaseDecision {
        if self.gave_up(node, epoch) {
            return LeaseDecision::GivenUp;
        }
        self.hear(node, epoch, now);
        LeaseDecision::Given
    }

    /// Gives up an epoch that has been silent for longer than `limit`, and returns the silence. An epoch that was never
    /// heard starts its first lease now: either it has just registered, or this node has just become leader and the old
    /// leader may have granted a lease until then.
    pub(super) fn give_up(
        &mut self,
        node: NodeId,
        epoch: Epoch,
        limit: Duration,
        now: Instant,
    ) -> Option<Duration> {
        let at = match self.last_heard.get(&node) {
            Some((of, at)) if *of >= epoch => *at,
            _ => {
                self.hear(node, epoch, now);
                now
            }
        };
        let silence = now.saturating_duration_since(at);
        if silence <= limit {
            return None;
        }
        let given_up = self.given_up.entry(node).or_insert(epoch);
        *given_up = epoch.max(*given_up);
        Some(silence)
    }

    /// When the next node will have been silent for `limit`.
    #[must_use]
    pub fn next_silent(&self, limit: Duration, now: Instant) -> Option<Instant> {
        // A node that has been silent for longer was given up or has stopped in order.
        self.last_heard.values().map(|(_, at)| *at + limit).filter(|at| *at > now).min()
    }

    /// Takes `time` off every node's silence, because this leader could hear nobody then. Epochs that were given up
    /// stay so: the entry that ends them may still be in flight.
    pub fn excuse(&mut self, time: Duration, now: Instant) {
        for (_, at) in self.last_heard.values_mut() {
            *at = (*at + time).min(now);
        }
    }

    /// Neutralises a report of an expired lease unless this leader made it, and returns whose lease that was. A previous
    /// leader's report can arrive late, after the lease was renewed. The command stays, with epoch 0, so that its
    /// sequence number is used up; otherwise it would be retried for ever.
    pub fn withdraw(&self, command: &mut Command) -> Option<NodeId> {
        let Command::NodeLost { node, epoch, evidence: Evidence::LeaseExpired } = command else {
            return None;
        };
        if self.gave_up(*node, *epoch) {
            return None;
        }
        *epoch = Epoch(0);
        Some(*node)
    }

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
#[path = "leases_tests.rs"]
mod tests;
