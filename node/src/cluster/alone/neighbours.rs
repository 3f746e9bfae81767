//! Asks the other nodes of this site, so that only one of them serves alone. A standby that was down or cut off has not
//! heard of its successor.

use std::time::Duration;

use futures_util::future::join_all;
use tandem_cluster::ids::NodeId;
use tandem_proto::cluster::v1::Standing;
use tandem_routing::name::Name;

use crate::cluster::{consensus::Core, status::takes_calls};

/// A dead host at the site delays a stint by this much.
const ANSWERS_WITHIN: Duration = Duration::from_secs(1);

/// A node of this site that serves alone, or knows that its standby has changed. One that does not answer has no say.
pub(super) async fn objector(core: &Core) -> Option<Name> {
    let own = takes_calls::standing(core);
    let ask = async |(node, name): (NodeId, Name)| {
        let theirs = takes_calls::reply_of(core, node, ANSWERS_WITHIN).await.ok()?.standing?;
        objects(theirs, own).then_some(name)
    };
    join_all(neighbours(core).into_iter().map(ask)).await.into_iter().flatten().next()
}

fn neighbours(core: &Core) -> Vec<(NodeId, Name)> {
    core.store.read(|replica, _| {
        let nodes = replica.0.nodes();
        let site = nodes.get(&core.member.node).map(|own| own.site);
        let others = nodes.iter().filter(|row| row.is_member() && row.id != core.member.node);
        others.filter(|row| Some(row.site) == site).map(|row| (row.id, row.name.clone())).collect()
    })
}

fn objects(theirs: Standing, own: Standing) -> bool {
    theirs.serves_alone || theirs.applied_index > own.applied_index && theirs.standby != own.standby
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: of two nodes that each take themselves for the standby, exactly one gives way, also when both start at once.
    #[test]
    fn the_newer_log_decides_until_one_serves() {
        let old = Standing { serves_alone: false, applied_index: 5, standby: Some(1) };
        let new = Standing { serves_alone: false, applied_index: 9, standby: Some(2) };
        assert!(objects(new, old) && !objects(old, new));
        assert!(objects(Standing { serves_alone: true, ..old }, new));
        assert!(!objects(Standing { applied_index: 9, ..old }, old));
    }
}
