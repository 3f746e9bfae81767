//! Joining: a member admits a new node, and the first thing that the node stores is the cluster that it belongs to.

use std::{error::Error, sync::Arc, time::Duration};

use tandem_cluster::{
    access::Origin,
    command::{AdmitNode, Command},
    ids::{ClusterId, DiskId, NodeId},
};
use tandem_proto::cluster::v1 as wire;
use tandem_raft_store::NodeRecord;
use tonic::{Code, Status, transport::Channel};

use super::{
    member::{Membership, to_its_end},
    records::{codec_error, endpoint, node_record},
};
use crate::{
    cluster::{
        consensus::{Core, STEP_WITHIN, Then, settle},
        members::{
            removal,
            roles::{self, Role},
        },
        transport::{Purpose, micros, round_trip, set_back, wrong_disk},
    },
    rpc::peer_client::PeerClient,
};

/// A node that wants to join.
struct Newcomer {
    client: PeerClient<Channel>,
    cluster_address: String,
    admit: AdmitNode,
}

impl Membership {
    /// Reports which node would join from `address`, replacing `leaves` if given. Changes nothing.
    ///
    /// # Errors
    /// The reason why it could not join.
    pub(crate) async fn preview_join(
        &self,
        address: &str,
        leaves: Option<NodeId>,
    ) -> Result<(AdmitNode, u64), Status> {
        let core = self.member()?;
        let newcomer = self.look_up(&core, address).await?;
        newcomer.may_join(&core, leaves).await?;
        Ok((newcomer.admit, core.voters().len() as u64))
    }

    /// Removes `leaves` if given, admits the node at `address`, and gives it its role once it has caught up. Returns
    /// the node and the number of voters.
    ///
    /// # Errors
    /// A status that says which step failed; the call can be repeated.
    pub(crate) async fn admit(
        &self,
        origin: Origin,
        address: &str,
        role: Role,
        leaves: Option<NodeId>,
    ) -> Result<(AdmitNode, u64), Status> {
        let core = self.member()?;
        let mut newcomer = self.look_up(&core, address).await?;
        if let Some(leaves) = leaves {
            // A removal is final, so first check that the newcomer can join.
            newcomer.may_join(&core, Some(leaves)).await?;
            removal::remove(&core, origin.clone(), leaves, STEP_WITHIN).await?;
        }
        let admit = Command::AdmitNode(newcomer.admit.clone()).by(origin);
        settle(core.proposer.propose(admit, None, STEP_WITHIN, Then::Forget).await)?;
        let voters = newcomer.take_its_place(&core, role).await?;
        Ok((newcomer.admit, voters))
    }

    /// Asks who is at `address`.
    async fn look_up(&self, core: &Core, address: &str) -> Result<Newcomer, Status> {
        let channel = self
            .peers
            .channel(address, Purpose::Command)
            .map_err(|error| Status::invalid_argument(format!("{address}: {error}")))?;
        let mut client = PeerClient::new(channel);
        let who = client.identify(wire::IdentifyRequest {}).await;
        let who = who.map_err(|status| not_identified(address, &status))?.into_inner();
        let node = NodeId(who.node);
        if node == core.member.node {
            return Err(Status::failed_precondition(format!(
                "{address} is {node} itself, the node that you asked: name the newcomer's [cluster] listen, and \
                 ask a member with --node"
            )));
        }
        let disk: DiskId = who.disk.parse().map_err(codec_error)?;
        let cluster = core.member.cluster;
        if !who.cluster.is_empty() && who.cluster != cluster.to_string() {
            return Err(Status::failed_precondition(format!(
                "{node} at {address} is a member of {}: two clusters do not mix; empty its data \
                 directory only if that cluster is given up",
                who.cluster
            )));
        }
        let has_this_disk = |record: NodeRecord| record.disk().0 == disk.0;
        if who.cluster.is_empty() && core.record(node).is_some_and(has_this_disk) {
            return Err(set_back(node));
        }
        let at = endpoint(&who.cluster_address)?;
        let name = |text: &str| {
            text.parse().map_err(|error: tandem_routing::name::NameError| {
                Status::invalid_argument(error.to_string())
            })
        };
        let admit = AdmitNode {
            node,
            name: name(&who.name)?,
            site: name(&who.site)?,
            region: name(&who.region)?,
            disk,
            cluster_address: at,
        };
        Ok(Newcomer { client, cluster_address: who.cluster_address, admit })
    }

    /// Becomes a member of a cluster that has admitted this node and its new disk.
    ///
    /// # Errors
    /// FAILED_PRECONDITION when another node or disk is meant, or this node is a member elsewhere.
    pub async fn adopt(self: &Arc<Self>, request: wire::AdoptRequest) -> Result<(), Status> {
        let this = Arc::clone(self);
        to_its_end(async move { this.become_member(&request).await }).await
    }

    async fn become_member(&self, request: &wire::AdoptRequest) -> Result<(), Status> {
        let _one = self.changing.lock().await;
        let cluster: ClusterId = request.cluster.parse().map_err(codec_error)?;
        let disk: DiskId = request.disk.parse().map_err(codec_error)?;
        if let Some(core) = self.core() {
            // A repeated call after a lost answer.
            if core.member.cluster == cluster && core.member.disk == disk {
                return Ok(());
            }
            return Err(Status::failed_precondition("this node is a member already"));
        }
        let this = NodeId(self.config().node.id);
        if request.node != this.0 {
            return Err(Status::failed_precondition(format!("this is {this}")));
        }
        if disk != self.new_disk {
            return Err(wrong_disk(this, disk, self.new_disk));
        }
        let farthest =
            (request.farthest_us > 0).then_some(Duration::from_micros(request.farthest_us));
        self.create(cluster, farthest).await?;
        tracing::info!(%cluster, "adopted by a cluster");
        Ok(())
    }
}

impl Newcomer {
    /// Checks the admission against the current state.
    async fn may_join(&self, core: &Core, leaves: Option<NodeId>) -> Result<(), Status> {
        if leaves == Some(self.admit.node) {
            return Err(Status::failed_precondition(format!(
                "{} is at that address itself: name the node that takes its place, under a number of its own",
                self.admit.node
            )));
        }
        let fresh = core.linearize().await;
        fresh.map_err(|error| Status::unavailable(format!("{error}; nothing was done")))?;
        let may = core.store.read(|replica, _| replica.0.may_admit(&self.admit, leaves));
        may.map_err(|rejection| Status::failed_precondition(rejection.to_string()))
    }

    /// Tells an admitted node its cluster and lets it catch up; returns the number of voters afterwards.
    async fn take_its_place(&mut self, core: &Arc<Core>, role: Role) -> Result<u64, Status> {
        let AdmitNode { node, disk, .. } = self.admit;
        let record = node_record(&self.cluster_address, self.admit.name.as_str(), disk)?;
        // No round trip from the newcomer is longer than the one through this node.
        let direct = round_trip(&mut self.client).await;
        let voters = core.voters();
        let farthest = match voters.as_slice() {
            [only] if *only == core.member.node => direct,
            _ => direct
                .zip(core.round_trips.update_farthest(&core.others(), &voters))
                .map(|(direct, farthest)| direct + farthest),
        };
        let adopt = wire::AdoptRequest {
            cluster: core.member.cluster.to_string(),
            node: node.0,
            disk: disk.to_string(),
            farthest_us: farthest.map_or(0, micros),
        };
        let joined = async {
            self.client.adopt(adopt).await?;
            roles::ask(core, node, Some(&record), role).await
        };
        joined.await.map_err(|status| match status.code() {
            Code::FailedPrecondition => status,
            _ => Status::unknown(format!(
                "{node} is admitted, and it is not known whether it has its role ({}): repeat the command",
                status.message()
            )),
        })
    }
}

/// Explains why the newcomer did not identify itself.
fn not_identified(address: &str, status: &Status) -> Status {
    match status.code() {
        Code::Unimplemented => Status::invalid_argument(format!(
            "{address} is no cluster address: name the newcomer's [cluster] listen, not its [api]"
        )),
        code => {
            let mut cause: &dyn Error = status;
            while let Some(deeper) = cause.source() {
                cause = deeper;
            }
            let what = if status.source().is_some() {
                cause.to_string()
            } else {
                status.message().to_owned()
            };
            Status::unavailable(format!("nobody answers at {address} ({code:?}: {what})"))
        }
    }
}
