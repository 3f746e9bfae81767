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

/// Unanswered questions to one node at a time. A frozen node finds them all when it resumes.
const OPEN_MAX: usize = 8;

/// Whether this node can accept callers, and the open questions to other nodes about the same.
#[derive(Debug, Default)]
pub struct Intake {
    /// Whether call control may act: the node is registered and holds its lease.
    acts: AtomicBool,
    /// Whether other relays carry this node's new calls because its own relay was stopped.
    helped: AtomicBool,
    /// Whether call control has reached its limit of legs.
    full: AtomicBool,
    /// Whether call control has an emergency call, of which the log may not know.
    emergency: AtomicBool,
    /// The callers of each trunk of the settings file, in its order.
    trunk_calls: Mutex<Vec<u64>>,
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

    /// Records whether other relays carry this node's new calls.
    pub fn set_helped(&self, helped: bool) {
        self.helped.store(helped, Relaxed);
    }

    /// Records whether call control has reached its limit of legs.
    pub fn set_full(&self, full: bool) {
        self.full.store(full, Relaxed);
    }

    pub(crate) fn set_trunk_calls(&self, calls: Vec<u64>) {
        *self.trunk_calls.lock() = calls;
    }

    pub(crate) fn trunk_calls(&self) -> Vec<u64> {
        self.trunk_calls.lock().clone()
    }

    pub(crate) fn set_emergency_call(&self, has_one: bool) {
        self.emergency.store(has_one, Relaxed);
    }

    pub(crate) fn has_emergency_call(&self) -> bool {
        self.emergency.load(Relaxed)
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
        // Only members are asked, which bounds the map.
        let mut open = self.questions.lock();
        Arc::clone(open.entry(node).or_insert_with(|| Arc::new(Semaphore::new(OPEN_MAX))))
    }
}
