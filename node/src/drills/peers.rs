//! What nodes ask each other for drills, over connections that no drill cuts.

use std::{collections::BTreeMap, sync::atomic::Ordering, time::Duration};

use futures_util::future::join_all;
use tandem_callcontrol::test_calls::secret_of;
use tandem_cluster::ids::NodeId;
use tandem_proto::{api::v1 as api, cluster::v1 as wire};
use tokio::time::timeout;
use tonic::{Request, Response, Status, transport::Channel};

use super::Drills;
use crate::{
    cluster::{
        consensus::Core,
        liveness::Moment,
        status::takes_calls::{self, Takes},
        transport::{Claim, Purpose, own_relay},
    },
    refusals,
    rpc::{drill_peer_client::DrillPeerClient, drill_peer_server::DrillPeer},
};

/// A node asks its relay twice before it answers.
const INSPECT_WITHIN: Duration = Duration::from_millis(2_500);
const END_WITHIN: Duration = Duration::from_millis(1_500);
/// A round may have to wait for the one before it, and for a carrier.
const ROUND_WITHIN: Duration = Duration::from_secs(60);

#[tonic::async_trait]
impl DrillPeer for Drills {
    async fn inspect(
        &self,
        request: Request<wire::InspectRequest>,
    ) -> Result<Response<wire::InspectReply>, Status> {
        let (core, config) = (self.core_for(&request)?, self.config());
        let (relay, calls) =
            tokio::join!(own_relay::describe(config, &core.peers), takes_calls::own(&core, config));
        let relay = relay.unwrap_or_default();
        Ok(Response::new(wire::InspectReply {
            release: env!("CARGO_PKG_VERSION").to_owned(),
            key_check: secret_of(&self.key, &format!("check {}", config.sip.realm)),
            takes_calls: calls.takes == Takes::Yes,
            links_down: relay
                .links
                .into_iter()
                .filter(|link| !link.up || !link.through.is_empty())
                .map(|link| link.relay_id)
                .collect(),
            relay_incarnation: relay.incarnation,
            sessions: relay.sessions,
            sessions_max: relay.sessions_max,
            own_trunks: config.sip.trunk.len().try_into().unwrap_or(u32::MAX),
            has_emergency_call: core.intake.has_emergency_call(),
            held_back: core.peers.cut.held_back(),
            relay_cuts: self.relay_cuts.load(Ordering::Relaxed),
            serves_alone: core.alone.is_serving(),
            served_alone_lately: Moment::now().uptime_ms()
                < self.wary_until_ms.load(Ordering::Relaxed),
            unreported_refusals: refusals::unreported(&core)
                .iter()
                .map(|tally| (tally.id.0, tally.calls))
                .collect(),
        }))
    }

    async fn catch_up(
        &self,
        request: Request<wire::CatchUpRequest>,
    ) -> Result<Response<wire::CatchUpReply>, Status> {
        self.core_for(&request)?
            .linearize()
            .await
            .map_err(|error| Status::unavailable(error.to_string()))?;
        Ok(Response::new(wire::CatchUpReply {}))
    }

    async fn make_test_calls(
        &self,
        request: Request<api::MakeTestCallsRequest>,
    ) -> Result<Response<api::TestCallsReply>, Status> {
        let calls = self.make_round(&*self.core_for(&request)?).await;
        Ok(Response::new(api::TestCallsReply { calls }))
    }

    async fn end_fault(
        &self,
        request: Request<wire::EndFaultRequest>,
    ) -> Result<Response<wire::EndFaultReply>, Status> {
        self.core_for(&request)?.peers.cut.end();
        self.ends.fetch_add(1, Ordering::Relaxed);
        Ok(Response::new(wire::EndFaultReply {}))
    }
}

/// A client for any member, also for this node, and a request to it.
fn to<T>(
    core: &Core,
    node: NodeId,
    message: T,
) -> Result<(DrillPeerClient<Channel>, Request<T>), Status> {
    let record =
        core.record(node).ok_or_else(|| Status::unavailable(format!("{node} is no member")))?;
    let (_, disk) = core.peer(node)?;
    let channel = core.peers.channel(record.raft_address(), Purpose::Drill);
    let channel = channel.map_err(|error| Status::unavailable(error.to_string()))?;
    Ok((DrillPeerClient::new(channel), core.signed(node, disk, message)))
}

/// What these nodes say of themselves, of those that answer.
pub(crate) async fn inspect(core: &Core, nodes: &[NodeId]) -> BTreeMap<NodeId, wire::InspectReply> {
    let ask = |node: NodeId| async move {
        let (mut client, request) = to(core, node, wire::InspectRequest {}).ok()?;
        Some((
            node,
            timeout(INSPECT_WITHIN, client.inspect(request)).await.ok()?.ok()?.into_inner(),
        ))
    };
    join_all(nodes.iter().copied().map(ask)).await.into_iter().flatten().collect()
}

/// Waits until the nodes that take calls know all that is committed. One that cannot shows in its test calls.
pub(super) async fn catch_up(core: &Core) {
    let ask = |(node, _)| async move {
        let (mut client, request) = to(core, node, wire::CatchUpRequest {}).ok()?;
        timeout(INSPECT_WITHIN, client.catch_up(request)).await.ok()
    };
    join_all(super::rounds::doors(core).into_iter().map(ask)).await;
}

impl Drills {
    fn core_for<T>(&self, request: &Request<T>) -> Result<std::sync::Arc<Core>, Status> {
        let core = self.membership.member()?;
        core.member.accept(&Claim::read(request.metadata())?)?;
        Ok(core)
    }

    /// Lets every node that takes calls call every other one.
    pub(crate) async fn test_calls_everywhere(&self, core: &Core) -> Vec<api::TestCall> {
        let ask = |(node, door): (NodeId, tandem_drill::phones::Door)| async move {
            let asked = async {
                let (mut client, request) = to(core, node, api::MakeTestCallsRequest {})?;
                let reply = timeout(ROUND_WITHIN, client.make_test_calls(request)).await;
                reply.map_err(|_| Status::deadline_exceeded("no answer in time"))?
            };
            asked.await.map(|reply| reply.into_inner().calls).unwrap_or_else(|status| {
                let problem =
                    format!("{} has made no test calls: {}.", door.node, status.message());
                vec![api::TestCall { from: door.node, problem, ..<_>::default() }]
            })
        };
        join_all(super::rounds::doors(core).into_iter().map(ask)).await.concat()
    }

    /// Ends the fault at every node that can be reached. The others end it when the log tells them, or at its deadline.
    pub(crate) async fn end_fault_everywhere(&self, core: &Core) {
        let tell = |node: NodeId| async move {
            let (mut client, request) = to(core, node, wire::EndFaultRequest {}).ok()?;
            timeout(END_WITHIN, client.end_fault(request)).await.ok()
        };
        join_all(core.others().into_iter().chain([core.member.node]).map(tell)).await;
    }
}
