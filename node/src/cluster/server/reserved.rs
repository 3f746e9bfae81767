//! Reserves a disk id for a data directory that belongs to no cluster yet.

use tandem_cluster::ids::{ClusterId, DiskId};
use tandem_raft_store::{
    self as store, DirectoryState, Identity, IdentityStage, format::identity::IdentityRecord,
};

use crate::{exit::Exit, node_config::NodeConfig};

/// The cluster of a directory that is reserved for a node and belongs to none yet.
pub(super) const RESERVED: store::ClusterId = store::ClusterId(0);

/// This node's disk id. It is stored before any node can ask for it, because a cluster that admitted this id would
/// refuse another.
pub(super) fn disk(node: &NodeConfig, found: &DirectoryState) -> Result<DiskId, Exit> {
    match found {
        DirectoryState::Node(record)
            if record.stage == IdentityStage::Preparing && record.identity.node == node.id =>
        {
            return Ok(DiskId(record.identity.disk.0));
        }
        DirectoryState::Empty
        | DirectoryState::Node(IdentityRecord { stage: IdentityStage::Preparing, .. }) => {}
        // This id is never sent to anybody.
        DirectoryState::Node(_) | DirectoryState::Foreign { .. } => return Ok(DiskId::NONE),
    }
    let disk = crate::entropy::random_u128();
    let identity = identity(node, RESERVED, disk);
    store::reserve(&node.data_dir, identity).map_err(|error| Exit::from_open(&error))?;
    Ok(DiskId(disk))
}

/// The half of a cluster id that identifies the founder's disk.
const FOUNDER: u128 = 0xffff_ffff_ffff_ffff;

/// An id for a cluster founded on this disk. One half identifies the disk, so an interrupted founding is recognised.
/// The other half is random, because two machines may be clones of one that had already started.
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

    // Goal: a new disk's id survives a restart, so an interrupted join can be repeated. Another node does not inherit
    // the id, and a member's directory gives none.
    #[tokio::test]
    async fn a_new_disk_keeps_its_number() {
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
        let opened = Store::open::<Replica>(&options, store::NoObserver).unwrap();
        opened.handle.close().await.unwrap();
        drop(opened);
        assert_eq!(number(&node), DiskId::NONE);
    }
}
