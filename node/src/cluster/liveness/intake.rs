//! What call control reports about its ability to accept new callers.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
};

use parking_lot::Mutex;
use tandem_cluster::ids::NodeId;
use tokio::sync::Semaphore;

/// Questions to one node that may be open at once: one that stands still would find them all when it wakes up.
const OPEN_MAX: usize = 8;

/// What a node knows of its own door, and whom it asks.
#[derive(Debug, Default)]
pub struct Intake {
    /// Whether call control may act: it has a life and a lease.
    acts: AtomicBool,
    /// Whether other relays take this node's callers in, because its own has been stopped.
    helped: AtomicBool,
    /// Whether call control has as many legs as it may.
    full: AtomicBool,
    questions: Mutex<BTreeMap<NodeId, Arc<Semaphore>>>,
}

impl Intake {
    /// Call control may act from now on.
    pub fn open(&self) {
        self.acts.store(true, Relaxed);
    }

    /// Call control may not act from now on.
    pub fn close(&self) {
        self.acts.store(false, Relaxed);
    }

    /// Other relays take this node's callers in from now on, or no longer.
    pub fn set_helped(&self, helped: bool) {
        self.helped.store(helped, Relaxed);
    }

    /// Call control has as many legs as it may, or no longer.
    pub fn set_full(&self, full: bool) {
        self.full.store(full, Relaxed);
    }

    pub(crate) fn is_open(&self) -> bool {
        self.acts.load(Relaxed)
    }

    pub(crate) fn is_helped(&self) -> bool {
        self.helped.load(Relaxed)
    }

    pub(crate) fn is_full(&self) -> bool {
        self.full.load(Relaxed)
    }

    /// Limits the unanswered questions to one node.
    pub(crate) fn questions_to(&self, node: NodeId) -> Arc<Semaphore> {
        // Only members are asked, so that this cannot grow.
        let mut open = self.questions.lock();
        Arc::clone(open.entry(node).or_insert_with(|| Arc::new(Semaphore::new(OPEN_MAX))))
    }
}
