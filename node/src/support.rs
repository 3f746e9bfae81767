//! What a node tells operators of its host, directly or through another node.

use std::sync::Arc;

use tandem_common::tls::Credentials;
use tandem_proto::cluster::v1::{HostOutlook, OutlookRequest};
use tonic::{Request, Response, Status};

use crate::{cluster::server::Membership, rpc::support_server, warnings::Warnings};

/// Answers the API and the other nodes.
#[derive(Debug)]
pub(crate) struct Support {
    membership: Arc<Membership>,
    pub(crate) warnings: Arc<Warnings>,
}

impl Support {
    /// Begins to look for warnings once this node is a member.
    pub(crate) fn start(membership: Arc<Membership>, credentials: Credentials) -> Arc<Self> {
        let warnings = Arc::new(Warnings::default());
        tokio::spawn(Arc::clone(&warnings).keep(Arc::clone(&membership), credentials));
        Arc::new(Self { membership, warnings })
    }

    /// A new node may have the address of one that is lost.
    fn require_being(&self, node: u64) -> Result<(), Status> {
        let own = self.membership.config().node.id;
        if node == own {
            return Ok(());
        }
        Err(Status::failed_precondition(format!("node {own} has the address of node {node} now")))
    }
}

#[tonic::async_trait]
impl support_server::Support for Support {
    async fn outlook(
        &self,
        request: Request<OutlookRequest>,
    ) -> Result<Response<HostOutlook>, Status> {
        self.require_being(request.get_ref().node)?;
        Ok(Response::new(self.warnings.own()))
    }
}
