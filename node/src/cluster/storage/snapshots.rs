//! Decides when to build a snapshot.
//!
//! Each snapshot drops the oldest log entries, so the leader waits while a member needs them. A node with an empty disk
//! gets a snapshot and then the later entries; if those were gone, it would need another snapshot and might never catch
//! up. Followers do not wait, so a change of leader may cause a second snapshot; a larger `log_kept` prevents that.
//!
//! A new node gets a fresh snapshot if that is smaller than the log. It then votes sooner, and puts less load on the
//! nodes that serve calls.

use std::{sync::Arc, time::Duration};

use openraft::type_config::async_runtime::watch::WatchReceiver;
use tandem_cluster::{ids::NodeId, node::NodeState};

use crate::{cluster::consensus::Core, ticks};

/// How often to check whether a snapshot is due.
const CHECK_EVERY: Duration = Duration::from_millis(200);
/// While a member catches up, the log may grow to this many times `snapshot_every`.
const LOG_GROWTH_MAX: u64 = 20;

/// Up to this many entries a new node is sent the log, however small the state is.
const FEW_ENTRIES: u64 = 1_000;
/// Rows of the state that are copied as fast as one log entry is sent and applied.
const ROWS_PER_ENTRY: u64 = 5;
/// How long a new node waits for its snapshot. After that it is sent what exists.
const COPY_WITHIN: Duration = Duration::from_secs(20);

/// How long one try to cut the log waits for Raft. A large snapshot is awaited over several tries.
const CUT_WAIT: Duration = Duration::from_secs(1);

/// Builds a snapshot whenever one is due; ends with the store.
pub(crate) async fn keep(core: Arc<Core>) {
    let mut checks = ticks::every(CHECK_EVERY);
    while core.store.fatal().is_none() {
        checks.tick().await;
        let (applied, built) = {
            let metrics = core.raft.metrics();
            let metrics = metrics.borrow_watched();
            (index(&metrics.last_applied), index(&metrics.snapshot))
        };
        let entries = applied.saturating_sub(built);
        if is_due(entries, core.config.snapshot_every, || needs_the_log(&core, applied))
            && core.raft.trigger().snapshot().await.is_err()
        {
            // `tasks::raft_exit` ends the process.
            return;
        }
    }
}

/// Arranges that a new node is sent a snapshot, if that is smaller than the log. The leader calls this before it adds
/// the learner.
pub(crate) async fn prepare_copy(core: &Core) {
    let (applied, built, purged) = {
        let metrics = core.raft.metrics();
        let metrics = metrics.borrow_watched();
        (index(&metrics.last_applied), index(&metrics.snapshot), metrics.purged.is_some())
    };
    let rows = core.store.read(|replica, _| {
        let (queue, machine) = (replica.0.queue(), &replica.0);
        // The other tables are small.
        queue.agents().len() + queue.contacts().len() + machine.legs().len()
    });
    let is_shorter_than = |entries| copy_is_shorter(rows as u64, entries);
    let has_room = || core.health.of(core.member.node).is_none_or(|health| health.has_room());
    let mut copied = built;
    if is_shorter_than(applied.saturating_sub(built)) && has_room() && !needs_the_log(core, applied)
    {
        let built_anew = async {
            core.raft.trigger().snapshot().await.ok()?;
            let waited = core.raft.wait(Some(COPY_WITHIN));
            let is_newer = |metrics: &Metrics| index(&metrics.snapshot) > built;
            waited.metrics(is_newer, "a copy for a new node").await.ok()
        };
        match built_anew.await {
            Some(metrics) => copied = index(&metrics.snapshot),
            None => tracing::info!("no new copy of the state was made for a new node"),
        }
    }
    // Raft sends the snapshot to a node that needs a purged entry. Purging entry 0 affects only empty nodes.
    if !purged && is_shorter_than(copied) && core.raft.trigger().purge_log(0).await.is_err() {
        tracing::debug!("Raft has ended");
    }
}

/// Cuts the log behind `first` at least, and behind `last` at most. `None`: that is not done yet.
pub(crate) async fn cut_log(core: &Core, first: u64, last: u64) -> Option<u64> {
    let until = async |is_reached: &(dyn Fn(&Metrics) -> bool + Sync)| {
        core.raft.wait(Some(CUT_WAIT)).metrics(is_reached, "a cut of the log").await.ok()
    };
    // A member that catches up must not be sent one snapshot after the other.
    if is_needed_before(core, first) {
        return None;
    }
    if index(&core.raft.metrics().borrow_watched().snapshot) < first {
        core.raft.trigger().snapshot().await.ok()?;
    }
    let built = until(&|metrics| index(&metrics.snapshot) >= first).await?;
    let through = last.min(index(&built.snapshot));
    let through = if is_needed_before(core, through) { first } else { through };
    core.raft.trigger().purge_log(through).await.ok()?;
    until(&|metrics| index(&metrics.purged) >= through).await.map(|_| through)
}

type Metrics = openraft::RaftMetrics<tandem_raft_store::TypeConfig>;

/// The log begins with 0.
pub(super) fn index(id: &Option<tandem_raft_store::LogId>) -> u64 {
    id.map_or(0, |id| id.index)
}

/// Whether a snapshot of `rows` brings a new node up to date sooner than `entries` log entries.
fn copy_is_shorter(rows: u64, entries: u64) -> bool {
    entries > FEW_ENTRIES && entries.saturating_mul(ROWS_PER_ENTRY) > rows
}

/// Whether this many entries since the last snapshot call for another.
fn is_due(entries: u64, every: u64, somebody_needs_the_log: impl FnOnce() -> bool) -> bool {
    entries >= every
        && (entries >= every.saturating_mul(LOG_GROWTH_MAX) || !somebody_needs_the_log())
}

/// Whether this node leads, has disk space, and a running member needs entries that another snapshot would drop.
fn needs_the_log(core: &Core, applied: u64) -> bool {
    is_needed_before(core, applied.saturating_sub(core.config.log_kept))
}

/// The same for the entries before this one.
fn is_needed_before(core: &Core, kept_from: u64) -> bool {
    let matched = {
        let metrics = core.raft.metrics();
        let metrics = metrics.borrow_watched();
        let Some(matched) = metrics.replication.clone() else { return false };
        matched
    };
    if core.health.of(core.member.node).is_some_and(|health| !health.has_room()) {
        return false;
    }
    core.store.read(|replica, _| {
        matched.iter().any(|(id, has)| {
            let node = NodeId(*id);
            let state = replica.0.nodes().get(&node).map(|row| row.state);
            runs(state, has.is_some(), || core.transfers.lets_catch_up(node))
                && has.as_ref().is_none_or(|has| has.index < kept_from)
        })
    })
}

/// Whether a member is running. A returning node registers only once it has the log and counts as lost until then, so
/// catching up counts too.
fn runs(state: Option<NodeState>, has_something: bool, catches_up: impl FnOnce() -> bool) -> bool {
    match state {
        Some(NodeState::Up) => true,
        // A newcomer is never declared lost; one that has some of the log is running.
        Some(NodeState::Admitted) => has_something || catches_up(),
        Some(NodeState::Removed { .. }) | None => false,
        Some(_) => catches_up(),
    }
}

#[cfg(test)]
mod tests {
    use tandem_routing::time::ClusterTime;

    use super::*;

    // Goal: the log is kept for a returning node that is being sent a snapshot, but not for one that is down.
    #[test]
    fn who_catches_up_is_there() {
        let since = ClusterTime(0);
        let (lost, stopped) = (NodeState::Lost { since }, NodeState::Stopped { since });
        for (state, has_something, catches_up, expected) in [
            (Some(NodeState::Up), false, false, true),
            (Some(NodeState::Admitted), true, false, true),
            (Some(NodeState::Admitted), false, false, false),
            (Some(NodeState::Admitted), false, true, true),
            (Some(lost), true, false, false),
            (Some(lost), true, true, true),
            (Some(stopped), false, true, true),
            (Some(NodeState::Removed { since }), true, true, false),
            (None, true, true, false),
        ] {
            let found = runs(state, has_something, || catches_up);
            assert_eq!(found, expected, "{state:?} {has_something} {catches_up}");
        }
    }

    // Goal: a new node gets the snapshot or the log, whichever is faster.
    #[test]
    fn a_new_node_gets_what_is_shorter() {
        for (rows, entries, expected) in [
            (0, FEW_ENTRIES, false),
            (0, FEW_ENTRIES + 1, true),
            (10_000, 2_000, false),
            (10_000, 2_001, true),
            (2_000_000, 50_000, false),
            (u64::MAX, u64::MAX, false),
        ] {
            assert_eq!(copy_is_shorter(rows, entries), expected, "{rows} {entries}");
        }
    }

    // Goal: a snapshot waits for a member that catches up, but not for ever.
    #[test]
    fn a_snapshot_waits_for_who_catches_up() {
        for (entries, needed, expected) in [
            (99, false, false),
            (100, false, true),
            (100, true, false),
            (1_999, true, false),
            (2_000, true, true),
        ] {
            assert_eq!(is_due(entries, 100, || needed), expected, "{entries} {needed}");
        }
    }
}
