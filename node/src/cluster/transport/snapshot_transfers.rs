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

/// For how long a node that was sent a snapshot counts as one that catches up: until it tries again, or has the entries that
/// came meanwhile and registers.
const CATCHES_UP_WITHIN: Duration = Duration::from_secs(60);

/// Snapshots on their way from this node, and to it. Only members get one, one at a time: this cannot grow.
#[derive(Debug, Clone, Default)]
pub struct SnapshotTransfers(Arc<Mutex<BTreeMap<NodeId, Latest>>>);

/// The latest snapshot for a node.
#[derive(Debug, Clone, Copy)]
struct Latest {
    /// Tells it from the one before, whose end may be noticed later.
    number: u64,
    copy: wire::Copy,
    /// When it arrived or broke off.
    ended: Option<Instant>,
}

impl SnapshotTransfers {
    /// A snapshot begins its way at an offset; it is over when the result is dropped.
    pub(crate) fn begin(&self, to: NodeId, sent_bytes: u64, total_bytes: u64) -> Transfer {
        let mut sent = self.0.lock();
        let number = sent.get(&to).map_or(0, |before| before.number + 1);
        let copy = wire::Copy { sent_bytes, total_bytes };
        sent.insert(to, Latest { number, copy, ended: None });
        Transfer { transfers: self.clone(), to, number, unreadable: AtomicBool::new(false) }
    }

    /// The snapshot on its way to a node; to this one itself, while it receives or installs one.
    pub(crate) fn to(&self, node: NodeId) -> Option<wire::Copy> {
        self.0.lock().get(&node).filter(|sent| sent.ended.is_none()).map(|sent| sent.copy)
    }

    /// True while a node gets a snapshot, and for a while after it.
    pub(crate) fn lets_catch_up(&self, node: NodeId) -> bool {
        let latest = self.0.lock().get(&node).copied();
        latest.is_some_and(|sent| sent.ended.is_none_or(|at| at.elapsed() < CATCHES_UP_WITHIN))
    }
}

/// A snapshot on its way.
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

    /// So many bytes have left in all.
    pub(super) fn sent(&self, bytes: u64) {
        self.change(|sent| sent.copy.sent_bytes = bytes);
    }

    /// This node's disk does not give the file.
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

    // Goal: the end of an older transfer, noticed late, says nothing of the one that runs; a node goes on catching up
    // when its transfer is over or broke off.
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
