//! What only the leader does: watch the other nodes' leases, and propose what is due.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use tandem_cluster::{
    command::{Command, Evidence},
    ids::{Epoch, NodeId},
    machine::MACHINE_VERSION,
    node::Node,
};
use tandem_routing::{
    command::Command as QueueCommand,
    entity::WallAnchor,
    time::{ClusterTime, UtcMillis},
};
use tokio::task::JoinHandle;

use super::{
    calendars::CalendarExtender,
    interruptions::{Interruptions, Missed, QuorumContact},
    wakeups::{PAUSE_MIN, Wakeups},
};
use crate::cluster::{
    consensus::Core,
    members::{leadership, removal, roles},
};

/// The log's wall-clock time is corrected at most this often.
const ANCHOR_EVERY_MS: u64 = 60_000;
/// Smaller errors are not corrected.
const ANCHOR_OFF_MS: u64 = 200;
/// A log that is this far behind most nodes' clocks jumps forward, as after all nodes were down.
pub(super) const BEHIND_MS: u64 = 2_000;
/// One that is this far ahead jumps back, as after most clocks were wrong. The times of events go back with it.
const AHEAD_MS: u64 = 60_000;
/// How long one of its proposals may take.
const PROPOSE_WITHIN: Duration = Duration::from_secs(5);
/// After an election or a time without a quorum, nodes get this long to bring their commands into the log before
/// deadlines are enforced.
const GRACE: Duration = Duration::from_millis(500);

/// Does the leader's work whenever this node leads; ends with Raft.
pub(crate) async fn run(core: Arc<Core>) {
    let mut wakeups = Wakeups::begin(&core);
    let silence_max = silence_max(&core);
    let mut leading_since: Option<Instant> = None;
    let interruptions = watch_interruptions(&core);
    let mut known = Missed::default();
    let mut registered_at = Instant::now();
    let mut finishing: Option<JoinHandle<()>> = None;
    let mut calendars = CalendarExtender::default();
    loop {
        let now = wakeups.next(&core, core.lease_table.next_silent(silence_max)).await;
        if !core.raft.is_leader() {
            leading_since = None;
            continue;
        }
        let missed = interruptions.missed(now);
        if leading_since.is_none() {
            // The leases begin anew in this very turn: the callers of a dead leader are waiting for its lease to end.
            core.lease_table.forget();
            (leading_since, known) = (Some(now), missed);
        }
        // Time without a quorum does not count against other nodes' leases.
        if missed != known {
            core.lease_table.excuse(missed.time.saturating_sub(known.time), now);
            known = missed;
        }
        let since = leading_since.max(missed.until).unwrap_or(now);
        if core.proposer.epoch().is_some() {
            registered_at = now;
        }
        // An unregistered leader can propose nothing, and its registration may be refused for ever.
        let unregistered =
            now - since.max(registered_at) > Duration::from_millis(core.config.lease_ms);
        declare_losses(&core, now).await;
        if core.proposer.epoch().is_some() {
            anchor_wall(&core).await;
        }
        if now - since > GRACE {
            propose_due(&core).await;
            raise_version(&core).await;
            if let Some(command) = calendars.next_command(&core, now) {
                propose(&core, command).await;
            }
            let unfinished = removal::unfinished(&core);
            let must_leave = (unregistered || leadership::must_leave(&core))
                && leadership::successor(&core).is_some();
            if (!unfinished.is_empty() || roles::is_half_done(&core) || must_leave)
                && finishing.as_ref().is_none_or(JoinHandle::is_finished)
            {
                let core = Arc::clone(&core);
                finishing = Some(tokio::spawn(async move {
                    if must_leave {
                        tracing::warn!(
                            unregistered,
                            "this node cannot go on leading: it hands over"
                        );
                        leadership::leave(&core).await;
                        return;
                    }
                    roles::end_half_done(&core).await;
                    removal::finish(core, unfinished).await;
                }));
            }
        }
    }
}

/// The quorum counts as present while openraft accepts entries, which is for the longest election timeout. The limit of
/// half a lease ensures that an interruption is noticed before any node could be given up.
fn watch_interruptions(core: &Arc<Core>) -> Arc<Interruptions> {
    let (leader, lease_ms) = (Arc::clone(core), core.config.lease_ms);
    let silence_max = core.elections.max_ms.min(lease_ms / 2);
    Interruptions::watch(Duration::from_millis(lease_ms) / 2, move || {
        if !leader.raft.is_leader() {
            return QuorumContact::SilentFor(Duration::ZERO);
        }
        match leader.leader_silent_ms() {
            silent if silent <= silence_max => QuorumContact::Hears,
            silent => QuorumContact::SilentFor(Duration::from_millis(silent)),
        }
    })
}

/// How long a node may be silent.
fn silence_max(core: &Core) -> Duration {
    Duration::from_millis(core.config.lease_ms + core.config.lease_margin_ms)
}

/// Declares nodes lost that were silent for their lease and its margin.
async fn declare_losses(core: &Arc<Core>, now: Instant) {
    let limit = silence_max(core);
    let up: Vec<(NodeId, Epoch)> = core.store.read(|replica, _| {
        replica.0.nodes().iter().filter(|n| n.is_up()).map(|n| (n.id, n.epoch)).collect()
    });
    for (node, epoch) in up {
        if node == core.member.node {
            continue;
        }
        let Some(silence) = core.lease_table.give_up(node, epoch, limit, now) else { continue };
        tracing::warn!(%node, %epoch, silent_ms = silence.as_millis(), "a node is lost");
        let evidence = Evidence::LeaseExpired;
        propose(core, Command::NodeLost { node, epoch, evidence }).await;
    }
}

/// Proposes due work entry by entry, until the leader's loop must attend to other things.
async fn propose_due(core: &Arc<Core>) {
    let begun = Instant::now();
    while begun.elapsed() < PAUSE_MIN {
        let now = core.clock.now();
        let (due, work) = core.store.read(|replica, _| {
            let is_due = replica.0.next_deadline().is_some_and(|at| at <= now);
            (is_due || replica.0.has_figures_due(now), replica.0.has_work())
        });
        if !due && !work {
            return;
        }
        for (is_wanted, command) in [(due, Command::ExpireDue), (work, Command::ContinueWork)] {
            // After a refusal or without a quorum, wait for the next wake-up: an immediate retry would fail too.
            if is_wanted && !propose(core, command).await {
                return;
            }
        }
    }
}

/// Puts this program's machine version in force, once every member supports it.
async fn raise_version(core: &Arc<Core>) {
    let ready = core.store.read(|replica, _| {
        let behind = |node: &Node| node.is_member() && node.supports < MACHINE_VERSION;
        replica.0.header().machine_version < MACHINE_VERSION
            && !replica.0.nodes().iter().any(behind)
            && !replica.0.is_converting()
    });
    if ready {
        propose(core, Command::RaiseMachineVersion { to: MACHINE_VERSION }).await;
    }
}

/// Anchors the log's wall-clock time when it has none or is off.
async fn anchor_wall(core: &Arc<Core>) {
    let now = core.clock.now();
    let (version, anchor) = core
        .store
        .read(|replica, _| (replica.0.header().machine_version, replica.0.queue().counters().wall));
    let log = anchor.map(|anchor| anchor.utc_at(now));
    let Some(utc) = core.wall_clocks.agreed(log, core.voters().len()) else { return };
    let is_far = |log: &UtcMillis| utc.0 >= log.0 + BEHIND_MS || log.0 >= utc.0 + AHEAD_MS;
    let jump = Command::Queue(QueueCommand::SetWall { utc });
    if let Some(log) = log.filter(is_far)
        && jump.check_version(version).is_ok()
    {
        if propose(core, jump).await {
            let by_ms = utc.0.cast_signed() - log.0.cast_signed();
            tracing::warn!(by_ms, "the cluster's clock is set to what most nodes' clocks say");
        }
        return;
    }
    let command = Command::Queue(QueueCommand::AnchorWall { utc });
    let is_wanted = anchor.is_none_or(|anchor| is_off(anchor, now, utc));
    if is_wanted && command.check_version(version).is_ok() {
        propose(core, command).await;
    }
}

/// True when the clock differs enough from the log, and the anchor is old enough, to be worth an entry.
fn is_off(anchor: WallAnchor, now: ClusterTime, clock: UtcMillis) -> bool {
    let off = anchor.utc_at(now).0.abs_diff(clock.0);
    now.since(anchor.at).0 >= ANCHOR_EVERY_MS && off >= ANCHOR_OFF_MS
}

/// True when the command was applied. Otherwise this leader or the next one tries again later.
async fn propose(core: &Arc<Core>, command: Command) -> bool {
    let outcome = core.propose(command, PROPOSE_WITHIN).await;
    match &outcome {
        Ok(Ok(_)) => {}
        Ok(Err(rejection)) => tracing::warn!(%rejection, "a proposal of the leader was refused"),
        Err(error) => tracing::debug!(%error, "a proposal of the leader did not get through"),
    }
    matches!(outcome, Ok(Ok(_)))
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: the anchor is corrected when it is off by enough, in either direction, and not over and over.
    #[test]
    fn the_anchor_is_corrected_when_it_is_off() {
        let anchor = WallAnchor { at: ClusterTime(1_000), utc: UtcMillis(50_000) };
        let late = ClusterTime(1_000 + ANCHOR_EVERY_MS);
        let right = 50_000 + ANCHOR_EVERY_MS;
        for (now, clock, off) in [
            (late, right, false),
            (late, right + ANCHOR_OFF_MS - 1, false),
            (late, right + ANCHOR_OFF_MS, true),
            (late, right - ANCHOR_OFF_MS, true),
            (ClusterTime(2_000), 0, false),
        ] {
            assert_eq!(is_off(anchor, now, UtcMillis(clock)), off, "{now} {clock}");
        }
    }
}
