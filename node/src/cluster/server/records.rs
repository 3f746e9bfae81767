//! Builds the records that describe a node to the log and to Raft's membership.

use tandem_cluster::{
    calls::leg::Endpoint,
    command::AdmitNode,
    ids::{DiskId, NodeId},
};
use tandem_raft_store::{self as store, NodeRecord};
use tonic::Status;

use crate::node_config::Config;

/// The command data that admits this node.
pub(super) fn admission(config: &Config, disk: DiskId) -> Result<AdmitNode, Status> {
    let node = &config.node;
    let invalid = |error: crate::node_config::InvalidSetting| Status::internal(error.to_string());
    Ok(AdmitNode {
        node: NodeId(node.id),
        name: node.checked_name().map_err(invalid)?,
        site: node.checked_site().map_err(invalid)?,
        region: node.checked_region().map_err(invalid)?,
        disk,
        cluster_address: endpoint(&config.cluster.listen.to_string())?,
    })
}

pub(super) fn node_record(address: &str, name: &str, disk: DiskId) -> Result<NodeRecord, Status> {
    NodeRecord::new(address, store::DiskId(disk.0), name).map_err(codec_error)
}

pub(super) fn endpoint(text: &str) -> Result<Endpoint, Status> {
    let at: std::net::SocketAddr =
        text.parse().map_err(|_| Status::invalid_argument(format!("{text:?} is no address")))?;
    Ok(Endpoint { address: at.ip().to_string(), port: at.port() })
}

pub(super) fn codec_error(error: impl std::fmt::Display) -> Status {
    Status::invalid_argument(error.to_string())
}
