//! A node's part in drills and test calls. The log decides what is to happen (`crates/cluster/src/drills/`), and the phones
//! and checkers are in `drill/`.

pub(crate) mod alone;
pub(crate) mod callers;
pub(crate) mod choices;
pub(crate) mod encryption;
mod evidence;
mod judgement;
mod local_fault;
mod minutes;
mod peers;
pub(crate) mod readiness;
mod restore;
mod rounds;
mod runner;
mod silent_calls;
mod warden;
pub(crate) mod words;

use std::{
    sync::{Arc, atomic::AtomicU64},
    time::Duration,
};

use anyhow::{Result, anyhow};
use tandem_cluster::{
    access::{Author, Origin, Proof},
    command::{Command, Reply},
    ids::TenantId,
    seal::ClusterKey,
};
use tokio::sync::{Mutex, watch};

pub(crate) use self::{local_fault::SavedFault, peers::inspect};
use crate::{
    cluster::{consensus::Core, server::Membership},
    node_config::Config,
};

/// Longer than an election and a takeover.
const PROPOSE_WITHIN: Duration = Duration::from_secs(10);
/// A busy log is looked at no more often.
const LOOK_PAUSE: Duration = Duration::from_millis(100);

/// What a node's tasks and services for drills share.
#[derive(Debug)]
pub(crate) struct Drills {
    membership: Arc<Membership>,
    key: ClusterKey,
    /// Held during a round of test calls, because each node has one set of lines for them.
    round: Mutex<()>,
    /// How often this node was told to end its fault.
    ends: AtomicU64,
    /// How often its relay has confirmed a cut.
    relay_cuts: AtomicU64,
    /// Until then its last stint counts as recent, in milliseconds since the machine's boot.
    wary_until_ms: AtomicU64,
}

impl Drills {
    /// Starts the tasks, which begin once this node is a member.
    pub(crate) fn start(
        membership: Arc<Membership>,
        key: ClusterKey,
        fault: Option<SavedFault>,
    ) -> Arc<Self> {
        let drills = Arc::new(Self {
            membership,
            key,
            round: Mutex::new(()),
            ends: AtomicU64::new(0),
            relay_cuts: AtomicU64::new(0),
            wary_until_ms: AtomicU64::new(0),
        });
        let own = || Arc::clone(&drills);
        tokio::spawn(local_fault::keep(own(), fault));
        tokio::spawn(runner::keep(own()));
        tokio::spawn(rounds::keep(own()));
        tokio::spawn(warden::keep(own()));
        drills
    }

    fn config(&self) -> &Config {
        self.membership.config()
    }
}

/// Waits until the log has gone on.
async fn next_change(applied: &mut watch::Receiver<u64>) {
    tokio::time::sleep(LOOK_PAUSE).await;
    if applied.changed().await.is_err() {
        std::future::pending::<()>().await;
    }
}

async fn propose(core: &Core, command: impl Into<Command>) -> Result<Reply> {
    let outcome = core.propose(command.into(), PROPOSE_WITHIN).await;
    Ok(outcome.map_err(|error| anyhow!("the log has not taken a command: {error}"))??)
}

/// A command that the audit records, although no person has asked for it just now.
fn attributed(
    core: &Core,
    proof: Proof,
    name: String,
    call: &str,
    command: impl Into<Command>,
) -> Command {
    let author = Author { tenant: TenantId::CLUSTER, proof, name };
    let origin = Origin { author, call: call.to_owned(), source: String::new(), utc: core.utc() };
    command.into().by(origin)
}
