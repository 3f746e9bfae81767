//! A data directory before it belongs to a cluster: which disk it will be.

use tandem_cluster::ids::{ClusterId, DiskId};
use tandem_raft_store::{
    self as store, DirectoryState, Identity, IdentityStage, format::identity::IdentityRecord,
};

use crate::{config::NodeConfig, exit::Exit};

/// The cluster of a directory that is reserved for a node and belongs to none yet.
pub(super) const RESERVED: store::ClusterId = store::ClusterId(0);

/// The number that this node's disk has, or will have. It is written down before anybody can ask for it: a cluster that
/// admitted it knows the node by it, and would refuse another one.
pub(super) fn disk(node: &NodeConfig, found: &DirectoryState) -> Result<DiskId, Exit> {
    match found {
        DirectoryState::Node(record)
            if record.stage == IdentityStage::Preparing && record.identity.node == node.id =>
        {
            return Ok(DiskId(record.identity.disk.0));
        }
        DirectoryState::Empty
        | DirectoryState::Node(IdentityRecord { stage: IdentityStage::Preparing, .. }) => {}
        // Nobody is told it.
        DirectoryState::Node(_) | DirectoryState::Foreign { .. } => return Ok(DiskId::NONE),
    }
    let disk = crate::entropy::random_u128();
    let identity = identity(node, RESERVED, disk);
    store::reserve(&node.data_dir, identity).map_err(|error| Exit::from_open(&error))?;
    Ok(DiskId(disk))
}

/// The half of a cluster's number that says on which disk it was founded.
const FOUNDER: u128 = 0xffff_ffff_ffff_ffff;

/// A number for a cluster that is founded on this disk: a founding that breaks off is known by it. The other half is drawn
/// anew, because two machines may have been copied from one that was started once.
pub(super) fn cluster_founded_on(disk: DiskId) -> ClusterId {
    ClusterId((crate::entropy::random_u128() & !FOUNDER) | (disk.0 & FOUNDER))
}

pub(super) fn is_founded_on(cluster: ClusterId, disk: DiskId) -> bool {
    cluster.0 & FOUNDER == disk.0 & FOUNDER
}

pub(super) fn identity(node: &NodeConfig, cluster: store::ClusterId, disk: u128) -> Identity {
    Identity {
        cluster,
        node: node.id,
        disk: store::DiskId(disk),
        created_by: format!("tandem {}", env!("CARGO_PKG_VERSION")),
    }
}

#[cfg(test)]
mod tests {
    use tandem_raft_store::{Options, Start, Store, survey};

    use super::*;
    use crate::cluster::replica::Replica;

    // Goal: a new disk's number outlives the process that first told it, so that a join which broke off can be repeated;
    // another node's number is not taken over, and a member's directory has none to give.
    #[test]
    fn a_new_disk_keeps_its_number() {
        let dir = tempfile::tempdir().unwrap();
        let text = format!(
            "id = 7\nname = \"lon-1\"\nsite = \"lon\"\nregion = \"eu\"\ndata_dir = {:?}",
            dir.path().join("data")
        );
        let mut node: NodeConfig = toml::from_str(&text).unwrap();
        let number = |node: &NodeConfig| disk(node, &survey(&node.data_dir).unwrap()).unwrap();
        let first = number(&node);
        assert_ne!(first, DiskId::NONE);
        assert_eq!(number(&node), first);
        node.id = 8;
        let other = number(&node);
        assert_ne!(other, first);
        assert!(is_founded_on(cluster_founded_on(other), other));
        assert!(!is_founded_on(cluster_founded_on(other), first));
        assert_ne!(cluster_founded_on(other), cluster_founded_on(other));
        let cluster = store::ClusterId(5);
        let start = Start::Create(identity(&node, cluster, other.0));
        let options = Options::new(&node.data_dir, start, |fatal| panic!("{fatal}"));
        drop(Store::open::<Replica>(&options, store::NoObserver).unwrap());
        assert_eq!(number(&node), DiskId::NONE);
    }
}
