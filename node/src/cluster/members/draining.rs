//! Emptying a node before maintenance: its calls go to other nodes, their audio to other relays.

use std::{sync::Arc, time::Duration};

use tandem_cluster::{
    access::Origin,
    calls::leg::Owner,
    command::{Command, DutySpec},
    ids::NodeId,
    machine::Machine,
    node::{Node, RelayRecord},
};
use tandem_proto::{api::v1 as api, relay::v1::DescribeRequest};
use tonic::Status;

use crate::{
    cluster::{
        consensus::{Core, Then, settle},
        transport::Purpose,
    },
    rpc::relay_client::RelayClient,
};

/// How long the relay may take to report its sessions.
const RELAY_WITHIN: Duration = Duration::from_secs(1);

/// Drains a node or lets it serve again, and reports what it still carries. Repeat the call to follow the progress.
///
/// # Errors
/// NOT_FOUND when there is no such node, FAILED_PRECONDITION when it is not up or no other node takes calls.
pub(crate) async fn set(
    core: &Arc<Core>,
    origin: Origin,
    node: NodeId,
    duty: api::Duty,
    within: Duration,
) -> Result<api::DrainReply, Status> {
    let wanted = match duty {
        api::Duty::Serving => DutySpec::Serving,
        api::Duty::Draining => DutySpec::Draining,
        api::Duty::Unspecified => {
            return Err(Status::invalid_argument("say whether the node is to drain or to serve"));
        }
    };
    let drains = core.store.read(|replica, _| judge(&replica.0, node, wanted))?;
    if drains != (wanted == DutySpec::Draining) {
        let command = Command::SetDuty { node, duty: wanted }.by(origin);
        settle(core.proposer.propose(command, None, within, Then::Forget).await)?;
    }
    let (legs, emergency_calls, relay) = core.store.read(|replica, _| has(&replica.0, node));
    let sessions = match relay {
        Some(relay) => sessions_at(core, &relay).await,
        None => Some(0),
    };
    Ok(api::DrainReply { node: node.0, duty: duty.into(), legs, sessions, emergency_calls })
}

/// Whether the node is draining now; an error when the wanted duty is not allowed.
fn judge(machine: &Machine, node: NodeId, wanted: DutySpec) -> Result<bool, Status> {
    let row = machine.nodes().get(&node).filter(|row| row.is_member()).ok_or_else(|| {
        Status::not_found(format!("there is no {node}: `tandem cluster status` lists the nodes"))
    })?;
    let others = |row: &&Node| row.id != node && row.is_up() && !row.is_draining();
    if wanted == DutySpec::Draining && machine.nodes().iter().find(others).is_none() {
        return Err(Status::failed_precondition(format!(
            "no other node takes calls now: {node} keeps its own. Bring another one back first (`tandem cluster status`)"
        )));
    }
    if wanted == DutySpec::Draining && !row.is_up() {
        return Err(Status::failed_precondition(format!("{node} is not up, and has no calls")));
    }
    Ok(row.is_draining())
}

/// A node's legs, its emergency calls among them, and its relay.
fn has(machine: &Machine, node: NodeId) -> (u64, u64, Option<RelayRecord>) {
    let Some(row) = machine.nodes().get(&node) else { return (0, 0, None) };
    let legs = machine.legs_owned_by(Owner { node, epoch: row.epoch }).count();
    // A drain leaves them alone, because a peer may refuse another node.
    let running = machine.running_emergencies().iter();
    let emergencies = running.filter(|call| call.legs().any(|leg| leg.owner.node == node)).count();
    ((legs + 2 * emergencies) as u64, emergencies as u64, row.relay.clone())
}

/// The number of audio sessions on a relay; `None` when it does not answer.
async fn sessions_at(core: &Core, relay: &RelayRecord) -> Option<u64> {
    let channel = core.peers.channel(&relay.control.to_string(), Purpose::Relay).ok()?;
    let mut client = RelayClient::new(channel);
    let asked = tokio::time::timeout(RELAY_WITHIN, client.describe(DescribeRequest {})).await;
    Some(u64::from(asked.ok()?.ok()?.into_inner().sessions))
}
