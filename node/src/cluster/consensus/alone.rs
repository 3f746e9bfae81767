//! What the parts of a node share while it serves alone. `cluster/alone/` runs the copy.

use std::{sync::Arc, time::Instant};

use parking_lot::{Mutex, RwLock};
use tandem_callcontrol::io::Grant;
use tandem_cluster::command::{Command, Outcome};
use tandem_raft_store::Journal;
use tandem_routing::time::UtcMillis;
use tokio::sync::{mpsc, oneshot, watch};

use super::ProposeError;
use crate::cluster::replica::Replica;

/// What the parts of a node share of its stint.
#[derive(Debug, Default)]
pub struct Alone {
    /// Whoever changes it keeps the lock until the journal is synced, so nobody acts on what a crash could undo.
    pub(crate) copy: RwLock<Option<LoneCopy>>,
    pub(crate) requests: Mutex<Option<mpsc::Sender<LoneRequest>>>,
    /// For a node that ends. A writer that hangs on a full disk keeps the lock of the copy.
    pub(crate) journal: Mutex<Option<Arc<Journal>>>,
    /// Changes each time that the copy opens. The node's epoch in the cluster must end then.
    pub(crate) opened: watch::Sender<()>,
    /// Until when an operator waits for this node to serve alone.
    pub(crate) ordered_until: Mutex<Option<Instant>>,
}

#[derive(Debug)]
pub(crate) struct LoneCopy {
    pub(crate) replica: Replica,
    pub(crate) grant: Grant,
}

/// A command that waits for the copy. It is dropped unanswered if the merge comes first.
#[derive(Debug)]
pub(crate) struct LoneRequest {
    pub(crate) command: Command,
    pub(crate) idempotency: Option<String>,
    pub(crate) since: Instant,
    pub(crate) reply: oneshot::Sender<Result<Outcome, ProposeError>>,
}

/// What a node says of itself while it serves alone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Report {
    pub since: UtcMillis,
    /// A majority answers again.
    pub is_linked: bool,
    /// Those that have ended, and those that are live.
    pub unmerged_contacts: u64,
}

impl Alone {
    #[must_use]
    pub fn is_serving(&self) -> bool {
        self.requests.lock().is_some()
    }

    pub(crate) fn is_ordered(&self) -> bool {
        self.ordered_until.lock().is_some_and(|until| Instant::now() < until)
    }

    /// This node's epoch in the copy.
    #[must_use]
    pub fn grant(&self) -> Option<Grant> {
        self.copy.read().as_ref().map(|copy| copy.grant)
    }
}
