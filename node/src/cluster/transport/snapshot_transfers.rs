//! Progress of the snapshots that this node sends or receives.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use tandem_cluster::ids::NodeId;
use tandem_proto::cluster::v1 as wire;

/// How long a node still counts as catching up after a snapshot transfer: time to retry, or to receive the later
/// entries and register.
const CATCHES_UP_WITHIN: Duration = Duration::from_secs(60);

/// Snapshots being sent from or to this node. Each member has at most one, which bounds the map.
#[derive(Debug, Clone, Default)]
pub struct SnapshotTransfers(Arc<Mutex<BTreeMap<NodeId, Latest>>>);

/// The latest snapshot for a node.
#[derive(Debug, Clone, Copy)]
struct Latest {
    /// Distinguishes this transfer from the previous one, whose end may be noticed later.
    number: u64,
    copy: wire::Copy,
    /// When it arrived or broke off.
    ended: Option<Instant>,
}

impl SnapshotTransfers {
    /// Starts a transfer at an offset; it ends when the result is dropped.
    pub(crate) fn begin(&self, to: NodeId, sent_bytes: u64, total_bytes: u64) -> Transfer {
        let mut sent = self.0.lock();
        let number = sent.get(&to).map_or(0, |before| before.number + 1);
        let copy = wire::Copy { sent_bytes, total_bytes };
        sent.insert(to, Latest { number, copy, ended: None });
        Transfer { transfers: self.clone(), to, number, unreadable: AtomicBool::new(false) }
    }

    /// The running transfer to a node; for this node itself, the snapshot that it receives or installs.
    pub(crate) fn to(&self, node: NodeId) -> Option<wire::Copy> {
        self.0.lock().get(&node).filter(|sent| sent.ended.is_none()).map(|sent| sent.copy)
    }

    /// True while a node gets a snapshot, and for a while after it.
    pub(crate) fn lets_catch_up(&self, node: NodeId) -> bool {
        let latest = self.0.lock().get(&node).copied();
        latest.is_some_and(|sent| sent.ended.is_none_or(|at| at.elapsed() < CATCHES_UP_WITHIN))
    }
}

/// A running snapshot transfer.
#[derive(Debug)]
pub(crate) struct Transfer {
    transfers: SnapshotTransfers,
    to: NodeId,
    number: u64,
    unreadable: AtomicBool,
}

impl Transfer {
    fn change(&self, change: impl FnOnce(&mut Latest)) {
        let mut sent = self.transfers.0.lock();
        sent.get_mut(&self.to).filter(|sent| sent.number == self.number).map(change);
    }

    /// Records the total number of bytes sent.
    pub(super) fn sent(&self, bytes: u64) {
        self.change(|sent| sent.copy.sent_bytes = bytes);
    }

    /// Records that the file cannot be read from this node's disk.
    pub(super) fn cannot_be_read(&self) {
        self.unreadable.store(true, Ordering::Relaxed);
    }

    pub(super) fn is_unreadable(&self) -> bool {
        self.unreadable.load(Ordering::Relaxed)
    }
}

impl Drop for Transfer {
    fn drop(&mut self) {
        self.change(|sent| sent.ended = Some(Instant::now()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: the late end of an older transfer does not affect the running one. A node still counts as catching up after
    // its transfer ends or breaks off.
    #[test]
    fn each_transfer_ends_for_itself() {
        let (transfers, node) = (SnapshotTransfers::default(), NodeId(2));
        assert!(transfers.to(node).is_none() && !transfers.lets_catch_up(node));
        let older = transfers.begin(node, 0, 10);
        let newer = transfers.begin(node, 5, 10);
        older.sent(9);
        drop(older);
        assert_eq!(transfers.to(node).map(|copy| copy.sent_bytes), Some(5));
        newer.sent(7);
        assert_eq!(transfers.to(node).map(|copy| copy.sent_bytes), Some(7));
        drop(newer);
        assert!(transfers.to(node).is_none() && transfers.lets_catch_up(node));
        assert!(!transfers.lets_catch_up(NodeId(3)));
    }
}
