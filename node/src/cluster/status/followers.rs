//! The leader's view of each member: log position, round trip and health. Any node can fetch it.

use std::{collections::BTreeMap, time::Duration};

use openraft::type_config::async_runtime::watch::WatchReceiver;
use tandem_cluster::ids::NodeId;
use tandem_proto::cluster::v1 as wire;

use crate::cluster::{consensus::Core, liveness::Health, transport::micros};

/// How long the leader may take to answer. `tandem cluster status` waits for it.
const ASK_WITHIN: Duration = Duration::from_millis(500);

/// What this node knows: about all members if it leads, otherwise mainly about itself.
pub(crate) fn known(core: &Core) -> Vec<wire::Follower> {
    let matched: BTreeMap<NodeId, u64> = {
        let metrics = core.raft.metrics();
        let metrics = metrics.borrow_watched();
        let matched = metrics.replication.iter().flatten();
        matched.filter_map(|(id, last)| Some((NodeId(*id), last.as_ref()?.index))).collect()
    };
    let follower = |node: NodeId| wire::Follower {
        node: node.0,
        matched: matched.get(&node).copied().unwrap_or_default(),
        round_trip_us: core
            .round_trips
            .to(node)
            .filter(|_| core.is_up(node) || !core.round_trips.is_silent(node))
            .map_or(0, micros),
        fitness: core.health.of(node).map(Health::to_wire),
        copy: core.transfers.to(node),
    };
    core.others().into_iter().chain([core.member.node]).map(follower).collect()
}

/// What the leader knows; `None` when it does not answer in time.
pub(crate) async fn ask(core: &Core) -> Option<Vec<wire::Follower>> {
    let leader = core.leader()?;
    if leader == core.member.node {
        return Some(known(core));
    }
    let (mut client, disk) = core.peer(leader).ok()?;
    let asked = client.followers(core.signed(leader, disk, wire::FollowersRequest {}));
    let reply = tokio::time::timeout(ASK_WITHIN, asked).await.ok()?.ok()?;
    Some(reply.into_inner().followers)
}
