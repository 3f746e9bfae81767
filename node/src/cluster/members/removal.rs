//! Removes a node for good: first from the replicated state, then from Raft's membership.

use std::{sync::Arc, time::Duration};

use openraft::{ChangeMembers, type_config::async_runtime::watch::WatchReceiver};
use tandem_cluster::{access::Origin, command::Command, ids::NodeId, node::NodeState};
use tandem_proto::cluster::v1 as wire;
use tandem_routing::time::Millis;
use tonic::{Code, Status};

use super::roles;
use crate::cluster::{
    consensus::{Core, Then, settle},
    transport::{from_leader, not_leader},
};

/// The node that was asked completes a removal; after this long the leader does.
const FINISH_AFTER: Millis = Millis(15_000);

/// Removes a lost or stopped node, unless the others need its vote. Safe to repeat. Once the state records the removal,
/// the leader completes it even if the caller has gone ([`finish`]).
///
/// # Errors
/// NOT_FOUND when the node is unknown, FAILED_PRECONDITION when it is up or the others would have no quorum without it;
/// others say which step failed.
pub(crate) async fn remove(
    core: &Arc<Core>,
    origin: Origin,
    node: NodeId,
    within: Duration,
) -> Result<u64, Status> {
    if core.store.read(|replica, _| replica.0.nodes().get(&node).is_none()) {
        return Err(Status::not_found(format!(
            "{node} is not in this cluster: `tandem cluster status` lists its nodes"
        )));
    }
    // It may vote without being up: while it catches up, or when its registration is refused.
    let voters = core.voters();
    if voters.contains(&node) && !core.is_up(node) {
        roles::may_be_missed(core, node, &voters)?;
    }
    let command = Command::RemoveNode { node }.by(origin);
    settle(core.proposer.propose(command, None, within, Then::Forget).await)?;
    leave(core, node).await.map_err(|status| match status.code() {
        Code::FailedPrecondition | Code::Unknown => status,
        _ => not_seen(node, status.message()),
    })
}

/// Takes a node that the state records as removed out of Raft's membership.
async fn leave(core: &Arc<Core>, node: NodeId) -> Result<u64, Status> {
    let leader = core.leader().ok_or_else(|| Status::unavailable("no leader is known now"))?;
    if leader == core.member.node {
        return remove_voter(core, node).await;
    }
    let (mut client, disk) = core.peer(leader)?;
    let message = wire::RemoveVoterRequest { node: node.0 };
    let reply =
        client.remove_voter(core.signed(leader, disk, message)).await.map_err(from_leader)?;
    Ok(reply.into_inner().voters)
}

/// Nodes that the state has recorded as removed for a while and that are still in Raft's membership, because the caller
/// has gone or the leader has changed.
pub(crate) fn unfinished(core: &Core) -> Vec<NodeId> {
    let members: Vec<NodeId> = {
        let metrics = core.raft.server_metrics();
        let view = metrics.borrow_watched();
        view.membership_config.membership().nodes().map(|(node, _)| NodeId(*node)).collect()
    };
    let now = core.clock.now();
    core.store.read(|replica, _| {
        let is_due = |node: &NodeId| match replica.0.nodes().get(node).map(|row| row.state) {
            Some(NodeState::Removed { since }) => now.since(since) > FINISH_AFTER,
            _ => false,
        };
        members.into_iter().filter(is_due).collect()
    })
}

/// Completes removals that were left unfinished.
pub(crate) async fn finish(core: Arc<Core>, removed: Vec<NodeId>) {
    for node in removed {
        match remove_voter(&core, node).await {
            Ok(voters) => tracing::info!(%node, voters, "a removed node is out of the membership"),
            // The leader retries later.
            Err(status) => {
                tracing::info!(%node, %status, "a removed node is still in Raft's membership")
            }
        }
    }
}

/// Takes a node out of Raft's membership; asked of the leader.
pub(crate) async fn remove_voter(core: &Arc<Core>, node: NodeId) -> Result<u64, Status> {
    if !core.raft.is_leader() {
        let leader = core.leader().filter(|leader| *leader != core.member.node);
        return Err(not_leader(leader));
    }
    roles::change(core, node, move |core, voters| {
        if core.is_up(node) {
            return Err(Status::failed_precondition(format!("{node} is up: stop it first")));
        }
        let mut steps = roles::Steps::new();
        if voters.contains(&node) {
            steps.push(ChangeMembers::RemoveVoters([node.0].into()));
        }
        steps.push(ChangeMembers::RemoveNodes([node.0].into()));
        Ok(steps)
    })
    .await
}

fn not_seen(node: NodeId, why: &str) -> Status {
    Status::unknown(format!(
        "{node} is recorded as removed, and it is not known whether it is out of the voters \
         ({why}): the leader completes that within half a minute; look with `tandem cluster status`"
    ))
}
