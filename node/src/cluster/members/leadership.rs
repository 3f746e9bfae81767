//! Transfers leadership, and takes it when the leader's process has exited. Voting is in `roles`.

use std::sync::Arc;

use openraft::{raft::TransferLeaderRequest, type_config::async_runtime::watch::WatchReceiver};
use tandem_cluster::ids::NodeId;
use tandem_proto::cluster::v1::HandOverRequest;
use tonic::Status;

use crate::cluster::{
    consensus::{Core, STEP_WITHIN},
    liveness::Health,
    transport::{from_leader, named_leader, not_leader},
};

/// The most entries that a successor may lag behind.
const LAG_MAX: u64 = 1_000;
/// The cluster decides nothing during an election, so one request causes only so many.
const ELECTIONS_MAX: u32 = 4;

/// Transfers leadership to another voter; call it on the leader. Does nothing when `to` already leads.
///
/// # Errors
/// FAILED_PRECONDITION when the node does not vote or is not up: it could not take over, and the cluster would have no
/// leader meanwhile. The same, naming the leader, when another node wins the election.
pub(crate) async fn hand_over(core: &Core, to: NodeId) -> Result<NodeId, Status> {
    if !core.raft.is_leader() {
        let leader = core.leader().filter(|leader| *leader != core.member.node);
        return Err(not_leader(leader));
    }
    if to == core.member.node {
        return Ok(to);
    }
    if !core.voters().contains(&to) {
        return Err(Status::failed_precondition(format!("{to} is not a voter")));
    }
    if !core.is_up(to) {
        return Err(Status::failed_precondition(format!(
            "{to} is not up: it cannot lead; nothing was changed"
        )));
    }
    let term = core.raft.metrics().borrow_watched().current_term;
    core.raft
        .trigger()
        .transfer_leader(to.0)
        .await
        .map_err(|error| Status::unavailable(error.to_string()))?;
    let wait = core.raft.wait(Some(STEP_WITHIN));
    let elected = wait.metrics(
        |now| now.current_term > term && now.current_leader.is_some(),
        "leadership transfer",
    );
    let elected = elected.await.map_err(|_| {
        // The leader may have stepped down for it by now.
        Status::unknown(format!(
            "{to} has not taken over leadership in time, and it is not known whether it will: its \
             log may be behind; look with `tandem cluster status`"
        ))
    })?;
    match elected.current_leader.map(NodeId) {
        Some(leader) if leader == to => Ok(to),
        other => Err(not_leader(other)),
    }
}

/// Makes a node the leader; call it on any member.
///
/// A transfer is an election, which another node wins if the chosen one stalls for a moment. The winner is then asked in turn.
///
/// # Errors
/// Those of [`hand_over`], and UNAVAILABLE when there is no leader to ask, or others keep winning.
pub(crate) async fn give_to(core: &Core, to: NodeId) -> Result<NodeId, Status> {
    let mut leader = core.leader().ok_or_else(|| Status::unavailable("no leader is known now"))?;
    for _ in 0..ELECTIONS_MAX {
        let done = if leader == core.member.node {
            hand_over(core, to).await
        } else {
            let (mut client, disk) = core.peer(leader)?;
            let reply = client.hand_over(core.signed(leader, disk, HandOverRequest { to: to.0 }));
            reply.await.map(|reply| NodeId(reply.into_inner().leader))
        };
        match done.as_ref().err().and_then(named_leader).flatten() {
            Some(winner) => leader = winner,
            None => return done.map_err(from_leader),
        }
    }
    Err(Status::unavailable(format!(
        "{to} has lost {ELECTIONS_MAX} elections, and {leader} leads; look whether {to} is slow with `tandem cluster status`"
    )))
}

/// Whether this node leads but is not among the new voters, because it was elected in the middle of a change. It must
/// then transfer leadership.
pub(crate) fn must_leave(core: &Core) -> bool {
    core.raft.is_leader() && !core.voters().contains(&core.member.node)
}

/// Transfers leadership to the best successor, if this node leads.
pub(crate) async fn leave(core: &Core) {
    let Some(to) = successor(core) else { return };
    match hand_over(core, to).await {
        Ok(_) => tracing::info!(%to, "leadership is handed over"),
        Err(status) => tracing::warn!(%to, %status, "leadership was not handed over"),
    }
}

/// The best successor, if this node leads: the voter that is up and has most of the log.
pub(crate) fn successor(core: &Core) -> Option<NodeId> {
    able(core, |_| Some(()))
}

/// Among the other voters that are up and lag little, the one with the highest rank, then the longest log. A rank of
/// `None` excludes a node.
fn able<R: Ord>(core: &Core, rank: impl Fn(NodeId) -> Option<R>) -> Option<NodeId> {
    if !core.raft.is_leader() {
        return None;
    }
    let (matched, last) = {
        let metrics = core.raft.metrics();
        let metrics = metrics.borrow_watched();
        (metrics.replication.clone()?, metrics.last_log_index)
    };
    let others = core.voters().into_iter().filter(|id| *id != core.member.node);
    // The cluster has no leader while a successor catches up.
    let has = |id: NodeId| {
        let has = matched.get(&id.0)?.as_ref()?.index;
        (has + LAG_MAX >= last.unwrap_or_default()).then_some(has)
    };
    let able = others.filter(|id| core.is_up(*id));
    able.filter_map(|id| Some((rank(id)?, has(id)?, id))).max().map(|(_, _, id)| id)
}

/// Among the voters that answer, and whose recent health report passes `leads_better`, the one with the highest
/// priority, then the longest log.
pub(crate) fn healthier(core: &Core, leads_better: impl Fn(&Health) -> bool) -> Option<NodeId> {
    able(core, |node| {
        // A report outlives its node by seconds, and a leader that hands over takes no commands meanwhile.
        let report = core.health.of(node).filter(|_| !core.round_trips.is_silent(node));
        report.filter(&leads_better).map(|report| report.priority)
    })
}

/// Stands for election at once if the node that exited was the leader, instead of waiting for the election timeout.
///
/// Raft sees this as a transfer from that node to this one (Raft dissertation, 4.2.3): voters do not wait for the old
/// leader's lease, and they still refuse a candidate with a shorter log. In that case the normal timeouts apply.
pub(crate) async fn succeed(core: &Core, ended: NodeId) {
    let vote = {
        let metrics = core.raft.metrics();
        let metrics = metrics.borrow_watched();
        let is_voter =
            metrics.membership_config.membership().voter_ids().any(|id| id == metrics.id);
        (is_voter && metrics.current_leader == Some(ended.0)).then_some(metrics.vote)
    };
    let Some(vote) = vote else { return };
    let handed_over = TransferLeaderRequest::new(vote, core.member.node.0, None);
    match core.raft.handle_transfer_leader(handed_over).await {
        Ok(Ok(())) => tracing::info!(%ended, "the leader has ended: this node stands for election"),
        Ok(Err(reason)) => tracing::debug!(%ended, %reason, "no election at once"),
        // `tasks::raft_exit` ends the process.
        Err(fatal) => tracing::debug!(%fatal, "no election: Raft has ended"),
    }
}

/// Logs every change of leader; ends with Raft.
pub(crate) async fn tell_leaders(core: Arc<Core>) {
    let mut changes = core.raft.server_metrics();
    let mut told = None;
    loop {
        let leader = changes.borrow_watched().current_leader.map(NodeId);
        if leader != told {
            let term = core.raft.metrics().borrow_watched().current_term;
            match leader {
                Some(leader) => tracing::info!(%leader, term, "a node leads"),
                None => tracing::info!(term, "no node leads"),
            }
            told = leader;
        }
        if changes.changed().await.is_err() {
            return;
        }
    }
}
