//! Raft roles: voters decide; learners have the whole state and do not vote. Both serve calls.
//!
//! The leader changes roles, and only in ways that keep a quorum. Leadership is in `leadership`.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use openraft::{
    ChangeMembers, errors::ClientWriteError, type_config::async_runtime::watch::WatchReceiver,
};
use tandem_cluster::ids::NodeId;
use tandem_proto::{api::v1 as api, cluster::v1 as wire};
use tandem_raft_store::{LogId, NodeRecord, format::records::encode_node};
use tokio::sync::MutexGuard;
use tonic::Status;

use crate::cluster::{
    consensus::{Core, STEP_WITHIN},
    storage::snapshots,
    transport::{from_leader, not_leader},
};

/// Time for a node to catch up before it votes.
/// At the limit: repeat `join` or `promote`.
const CATCH_UP_WITHIN: Duration = Duration::from_secs(300);
/// How long a change waits for its turn.
const TURN_WITHIN: Duration = Duration::from_secs(5);

/// What a member does for Raft.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    /// Decides with the others.
    Voter,
    /// Has the whole state, and does not vote.
    Learner,
}

impl Role {
    /// The role that a request of the API names.
    pub(crate) fn from_api(role: i32) -> Result<Self, Status> {
        match api::Role::try_from(role) {
            Ok(api::Role::Voter) => Ok(Self::Voter),
            Ok(api::Role::Learner) => Ok(Self::Learner),
            Err(_) => Err(unknown(role)),
        }
    }

    pub(crate) fn from_wire(role: i32) -> Result<Self, Status> {
        match wire::Role::try_from(role) {
            Ok(wire::Role::Voter) => Ok(Self::Voter),
            Ok(wire::Role::Learner) => Ok(Self::Learner),
            Err(_) => Err(unknown(role)),
        }
    }

    const fn to_wire(self) -> wire::Role {
        match self {
            Self::Voter => wire::Role::Voter,
            Self::Learner => wire::Role::Learner,
        }
    }
}

fn unknown(role: i32) -> Status {
    Status::invalid_argument(format!(
        "role {role} is not known here: the caller runs a newer version"
    ))
}

/// Asks the leader, which may be this node, to set a member's role; returns the number of voters afterwards. Only a
/// newcomer needs a `record`.
///
/// # Errors
/// See [`set`]; UNAVAILABLE also when no leader is known.
pub(crate) async fn ask(
    core: &Arc<Core>,
    node: NodeId,
    record: Option<&NodeRecord>,
    role: Role,
) -> Result<u64, Status> {
    let leader = core.leader().ok_or_else(|| Status::unavailable("no leader is known now"))?;
    if leader == core.member.node {
        return set(core, node, record.cloned(), role).await;
    }
    let (mut client, disk) = core.peer(leader)?;
    let message = wire::SetRoleRequest {
        node: node.0,
        record: record.map(encode_node).unwrap_or_default().into(),
        role: role.to_wire().into(),
    };
    let reply = client.set_role(core.signed(leader, disk, message)).await;
    Ok(reply.map_err(from_leader)?.into_inner().voters)
}

/// Sets a member's role; call it on the leader. Safe to repeat.
///
/// # Errors
/// NOT_FOUND for a non-member, FAILED_PRECONDITION when the cluster would lose its quorum, UNAVAILABLE when the node
/// does not catch up, UNKNOWN when no quorum confirmed the change in time.
pub(crate) async fn set(
    core: &Arc<Core>,
    node: NodeId,
    newcomer: Option<NodeRecord>,
    role: Role,
) -> Result<u64, Status> {
    if !core.raft.is_leader() {
        let leader = core.leader().filter(|leader| *leader != core.member.node);
        return Err(not_leader(leader));
    }
    let mut known = core.record(node);
    if let Some((before, now)) = known.as_ref().zip(newcomer.as_ref())
        && before.disk() == now.disk()
        && before.raft_address() != now.raft_address()
    {
        move_to(core, node, now.clone()).await?;
        known = newcomer.clone();
    }
    let votes = core.voters().contains(&node);
    let mut caught_up = None;
    match (role, &known) {
        (_, None) => {
            let record = newcomer.ok_or_else(|| {
                Status::not_found(format!(
                    "{node} is no member: `tandem cluster status` lists the members"
                ))
            })?;
            snapshots::prepare_copy(core).await;
            caught_up = Some(catch_up(core, node, record).await?);
        }
        (Role::Voter, Some(_)) if !votes && newcomer.is_none() && !core.is_up(node) => {
            return Err(Status::failed_precondition(format!(
                "{node} is not up: as a voter it would be missing at once; start it first"
            )));
        }
        (Role::Voter, Some(record)) if !votes => {
            caught_up = Some(catch_up(core, node, record.clone()).await?);
        }
        (Role::Learner, Some(_)) if votes && newcomer.is_some() => {
            return Err(Status::failed_precondition(format!(
                "{node} is a member and votes: `tandem cluster demote` takes its vote away"
            )));
        }
        (_, Some(_)) => {}
    }
    change(core, node, move |core, voters| match (role, voters.contains(&node)) {
        (Role::Voter, true) | (Role::Learner, false) => Ok(vec![]),
        // Other changes may have run first, and the node may be unreachable by now.
        (Role::Voter, false) if caught_up.is_none_or(|at| at.elapsed() > STEP_WITHIN) => Err(
            Status::unavailable(format!("{node} has not caught up just now: repeat the command")),
        ),
        (Role::Voter, false) => Ok(vec![ChangeMembers::AddVoterIds([node.0].into())]),
        (Role::Learner, true) => {
            may_lose_its_vote(core, node, voters)?;
            Ok(vec![ChangeMembers::RemoveVoters([node.0].into())])
        }
    })
    .await
}

/// Records a member's new address. The caller has checked that the disk is the same: a different node at that address
/// would be counted as this member.
async fn move_to(core: &Arc<Core>, node: NodeId, record: NodeRecord) -> Result<(), Status> {
    tracing::info!(%node, address = record.raft_address(), "a member has moved");
    let address = record.raft_address().to_owned();
    let nodes = [(node.0, record)].into();
    change(core, node, move |_, _| Ok(vec![ChangeMembers::SetNodes(nodes)])).await?;
    core.peers.is_at(node, &address);
    Ok(())
}

/// Steps of a change of the membership.
pub(super) type Steps = Vec<ChangeMembers<u64, NodeRecord>>;

/// Changes the membership, one change at a time, even if the caller has gone. `plan` gets the voters once no earlier
/// change is half done. Returns the number of voters afterwards.
///
/// # Errors
/// What `plan` refuses; UNAVAILABLE when Raft refuses; UNKNOWN when no quorum confirmed it in time.
pub(super) async fn change(
    core: &Arc<Core>,
    node: NodeId,
    plan: impl FnOnce(&Core, &[NodeId]) -> Result<Steps, Status> + Send + 'static,
) -> Result<u64, Status> {
    let core = Arc::clone(core);
    let work = async move {
        let _alone = alone(&core).await?;
        complete(&core).await?;
        let voters = core.voters();
        let mut count = voters.len();
        for step in plan(&core, &voters)? {
            count = take(&core, step).await?;
        }
        Ok(count as u64)
    };
    let not_known = |why: &str| {
        Status::unknown(format!(
            "{why}, and it is not known whether {node}'s role has changed: look with `tandem cluster status`"
        ))
    };
    match tokio::time::timeout(STEP_WITHIN, tokio::spawn(work)).await {
        Ok(Ok(done)) => done,
        Ok(Err(error)) => Err(not_known(&error.to_string())),
        Err(_) => Err(not_known("no quorum confirmed it in time")),
    }
}

/// Waits for the lock on membership changes, with a timeout: a request may no longer be right after a long wait.
async fn alone(core: &Core) -> Result<MutexGuard<'_, ()>, Status> {
    tokio::time::timeout(TURN_WITHIN, core.membership.lock()).await.map_err(|_| {
        Status::unavailable(
            "the members are being changed, and no quorum has confirmed that yet: nothing else was done",
        )
    })
}

/// Takes one step and returns the number of voters afterwards. Errors distinguish "not done" from "unknown".
async fn take(core: &Core, step: ChangeMembers<u64, NodeRecord>) -> Result<usize, Status> {
    let before = written(core);
    let error = match core.raft.change_membership(step, true).await {
        Ok(done) => {
            let then = done.membership().as_ref().map(|then| then.voter_ids().count());
            return Ok(then.unwrap_or_else(|| core.voters().len()));
        }
        Err(error) => error,
    };
    let is_refusal = matches!(
        error.api_error(),
        Some(ClientWriteError::ForwardToLeader(_) | ClientWriteError::ChangeMembershipError(_))
    );
    Err(match is_refusal && written(core) == before {
        true => Status::unavailable(format!(
            "the members cannot be changed now: {error}; repeat the command"
        )),
        false => Status::unknown(format!(
            "the change of the members was interrupted, and the next leader completes it if it was begun ({error}): look \
             with `tandem cluster status`"
        )),
    })
}

/// The entry with the membership in force.
fn written(core: &Core) -> Option<LogId> {
    *core.raft.server_metrics().borrow_watched().membership_config.log_id()
}

/// Whether a change of voters is in progress (joint consensus), so that majorities of both the old and the new voters
/// are needed. This persists when the leader that began it is lost.
pub(crate) fn is_half_done(core: &Core) -> bool {
    let metrics = core.raft.server_metrics();
    let view = metrics.borrow_watched();
    view.membership_config.membership().get_joint_config().len() > 1
}

/// Completes a change that another leader began.
pub(crate) async fn end_half_done(core: &Core) {
    let ended = async {
        let _alone = alone(core).await?;
        complete(core).await
    };
    if let Err(status) = ended.await {
        // The leader retries later.
        tracing::info!(%status, "a change of the voters is still incomplete");
    }
}

/// Makes the new voters the only ones, if a change is half done.
async fn complete(core: &Core) -> Result<(), Status> {
    if is_half_done(core) {
        // openraft's own second step: adds no voter, and drops the old set.
        let voters = take(core, ChangeMembers::AddVoterIds([].into())).await?;
        tracing::info!(voters, "a change of the voters that another leader had begun is done");
    }
    Ok(())
}

/// Refuses to take a vote away that the others need.
fn may_lose_its_vote(core: &Core, node: NodeId, voters: &[NodeId]) -> Result<(), Status> {
    if node == core.member.node && voters.len() > 1 {
        return Err(Status::failed_precondition(format!(
            "{node} leads: hand leadership over first (`tandem cluster transfer`)"
        )));
    }
    may_be_missed(core, node, voters)
}

/// Refuses when the other voters would have no quorum without this one.
pub(super) fn may_be_missed(core: &Core, node: NodeId, voters: &[NodeId]) -> Result<(), Status> {
    let left = || voters.iter().filter(|voter| **voter != node);
    let up = left().filter(|voter| core.is_up(**voter)).count();
    may_decide(left().count() as u64, up as u64)
        .map_err(|why| Status::failed_precondition(format!("the vote of {node} is needed: {why}")))
}

/// An error when `up` of `voters` are no majority.
pub(crate) fn may_decide(voters: u64, up: u64) -> Result<(), String> {
    let majority = voters / 2 + 1;
    match (voters, up) {
        (0, _) => Err("it is the only voter".to_owned()),
        (_, up) if up < majority => Err(format!(
            "without it {up} of {voters} voters would be up, and {majority} are needed; start the others, or remove \
             the nodes that will not come back"
        )),
        _ => Ok(()),
    }
}

/// Adds a node as a learner if needed, and waits until it has the log up to that entry. This also proves that it is
/// reachable: an unreachable voter may cost the quorum. Returns the time when it had caught up.
async fn catch_up(core: &Core, node: NodeId, record: NodeRecord) -> Result<Instant, Status> {
    let failed = |what: &str, error: &dyn std::fmt::Display| {
        Status::unavailable(format!("{node} {what}: {error}; repeat the command"))
    };
    let added = {
        let _alone = alone(core).await?;
        let adding = core.raft.add_learner(node.0, record, false);
        let added = tokio::time::timeout(STEP_WITHIN, adding).await.map_err(|_| {
            Status::unknown(format!(
                "no quorum confirmed in time that {node} is a learner: repeat the command later"
            ))
        })?;
        added.map_err(|error| failed("cannot be added as a learner", &error))?.log_id
    };
    let has = |metrics: &openraft::RaftMetrics<tandem_raft_store::TypeConfig>| {
        let matched = metrics.replication.as_ref().and_then(|all| all.get(&node.0));
        matched.and_then(Option::as_ref).is_some_and(|matched| matched.index >= added.index)
    };
    let waited = core.raft.wait(Some(CATCH_UP_WITHIN));
    let metrics = waited
        .metrics(|metrics| metrics.replication.is_none() || has(metrics), "a learner caught up")
        .await
        .map_err(|error| failed("did not catch up in time", &error))?;
    match has(&metrics) {
        true => Ok(Instant::now()),
        false => Err(failed("did not catch up", &"another node leads now")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: a node keeps its vote when the others need it for a quorum.
    #[test]
    fn a_needed_vote_stays() {
        for (voters, up, expected) in [
            (0, 0, false),
            (1, 1, true),
            (1, 0, false),
            (2, 1, false),
            (2, 2, true),
            (4, 3, true),
            (4, 2, false),
        ] {
            assert_eq!(may_decide(voters, up).is_ok(), expected, "{up} of {voters}");
        }
    }

    // Goal: a role that this version does not know is refused, and not taken for a vote.
    #[test]
    fn an_unknown_role_is_refused() {
        for role in [Role::Voter, Role::Learner] {
            assert_eq!(Role::from_wire(role.to_wire().into()).ok(), Some(role));
        }
        assert!(Role::from_wire(7).is_err() && Role::from_api(7).is_err());
        assert_eq!(Role::from_api(api::Role::Learner.into()).ok(), Some(Role::Learner));
    }
}
