//! When a snapshot is built. With each one the log loses its oldest entries, so a leader waits while a member needs them:
//! a node with an empty disk gets a copy of the state, then the entries that came meanwhile. Were those gone by then, it
//! would get another copy, and perhaps never catch up. The others do not wait: when one of them begins to lead meanwhile,
//! another copy may be needed; a longer `log_kept` helps against that.
//!
//! Before a new node gets anything, a copy of the state is made for it if that is shorter than the log that it would be sent
//! instead: it votes sooner, and takes less from those who serve calls meanwhile.

use std::{sync::Arc, time::Duration};

use openraft::type_config::async_runtime::watch::WatchReceiver;
use tandem_cluster::{ids::NodeId, node::NodeState};

use crate::{cluster::consensus::Core, ticks};

/// How often it is looked whether one is due.
const CHECK_EVERY: Duration = Duration::from_millis(200);
/// For a member that catches up the log may grow to so many times the entries between two snapshots.
const LOG_GROWTH_MAX: u64 = 20;

/// A new node is sent so many log entries as they are, however small the state is.
const FEW_ENTRIES: u64 = 1_000;
/// Rows of the state that are copied as fast as one log entry is sent and applied.
const ROWS_PER_ENTRY: u64 = 5;
/// How long a new node waits for a copy that is made for it. After that it is sent what there is.
const COPY_WITHIN: Duration = Duration::from_secs(20);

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
            // Whoever watches over Raft ends this process.
            return;
        }
    }
}

/// Sees to it that a node that has nothing yet is sent a copy of the state, if that is shorter than the log. To be
/// done by the leader before the node becomes a learner.
pub(crate) async fn prepare_copy(core: &Core) {
    let (applied, built, purged) = {
        let metrics = core.raft.metrics();
        let metrics = metrics.borrow_watched();
        (index(&metrics.last_applied), index(&metrics.snapshot), metrics.purged.is_some())
    };
    let rows = core.store.read(|replica, _| {
        let (queue, machine) = (replica.0.queue(), &replica.0);
        // Of everything else there is little.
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
    // Who needs an entry that is gone is sent the copy; here that is only who has nothing.
    if !purged && is_shorter_than(copied) && core.raft.trigger().purge_log(0).await.is_err() {
        tracing::debug!("Raft has ended");
    }
}

type Metrics = openraft::RaftMetrics<tandem_raft_store::TypeConfig>;

/// The log begins with 0.
fn index(id: &Option<tandem_raft_store::LogId>) -> u64 {
    id.map_or(0, |id| id.index)
}

/// Whether a copy of so many rows is sooner in force at a new node than so many log entries.
fn copy_is_shorter(rows: u64, entries: u64) -> bool {
    entries > FEW_ENTRIES && entries.saturating_mul(ROWS_PER_ENTRY) > rows
}

/// Whether so many entries since the last snapshot ask for another one.
fn is_due(entries: u64, every: u64, somebody_needs_the_log: impl FnOnce() -> bool) -> bool {
    entries >= every
        && (entries >= every.saturating_mul(LOG_GROWTH_MAX) || !somebody_needs_the_log())
}

/// Whether this node leads and has room, and a member that runs has less of the log than another snapshot would leave.
fn needs_the_log(core: &Core, applied: u64) -> bool {
    let matched = {
        let metrics = core.raft.metrics();
        let metrics = metrics.borrow_watched();
        let Some(matched) = metrics.replication.clone() else { return false };
        matched
    };
    if core.health.of(core.member.node).is_some_and(|health| !health.has_room()) {
        return false;
    }
    let kept_from = applied.saturating_sub(core.config.log_kept);
    core.store.read(|replica, _| {
        matched.iter().any(|(id, has)| {
            let node = NodeId(*id);
            let state = replica.0.nodes().get(&node).map(|row| row.state);
            runs(state, has.is_some(), || core.transfers.lets_catch_up(node))
                && has.as_ref().is_none_or(|has| has.index < kept_from)
        })
    })
}

/// Whether a member is there: `has_something` of the log, or catches up. One that was away registers only when it has the
/// log, and counts as lost until then.
fn runs(state: Option<NodeState>, has_something: bool, catches_up: impl FnOnce() -> bool) -> bool {
    match state {
        Some(NodeState::Up) => true,
        // Nobody declares a newcomer lost; one that has something is alive.
        Some(NodeState::Admitted) => has_something || catches_up(),
        Some(NodeState::Removed { .. }) | None => false,
        Some(_) => catches_up(),
    }
}

#[cfg(test)]
mod tests {
    use tandem_routing::time::ClusterTime;

    use super::*;

    // Goal: the log is kept for a node that comes back and is being sent the state, and not for one that is away.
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

    // Goal: a new node gets whatever takes less time: not a million callers for some entries, nor many entries for a
    // small state.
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

    // Goal: a snapshot waits for who catches up, but not for ever.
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
