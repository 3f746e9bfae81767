//! What a node tells operators of its host, directly or through another node.

use std::{sync::Arc, time::Duration};

use tandem_cluster::ids::NodeId;
use tandem_common::tls::Credentials;
use tandem_proto::{
    api::v1::{DiagnoseRequest, Diagnosis},
    cluster::v1::{HostOutlook, OutlookRequest},
};
use tokio::sync::Semaphore;
use tonic::{Request, Response, Status};

use crate::{
    cluster::{server::Membership, transport::Peers},
    diagnosis, recordings,
    rpc::support_server,
    warnings::Warnings,
};

/// How long another node may take for its diagnosis.
const DIAGNOSIS_WITHIN: Duration = Duration::from_secs(15);
/// Diagnoses that one node makes or fetches at once for the API.
/// At the limit: further ones wait.
const DIAGNOSES_MAX: usize = 4;

/// Answers the API and the other nodes.
#[derive(Debug)]
pub(crate) struct Support {
    membership: Arc<Membership>,
    peers: Peers,
    diagnoses: Semaphore,
    pub(crate) warnings: Arc<Warnings>,
}

impl Support {
    /// Begins to look for warnings once this node is a member.
    pub(crate) fn start(
        membership: Arc<Membership>,
        recordings: Arc<recordings::Store>,
        peers: Peers,
        credentials: Credentials,
    ) -> Arc<Self> {
        let warnings = Arc::new(Warnings::default());
        tokio::spawn(Arc::clone(&warnings).keep(Arc::clone(&membership), recordings, credentials));
        Arc::new(Self { membership, peers, diagnoses: Semaphore::new(DIAGNOSES_MAX), warnings })
    }

    /// The diagnosis of this node or of another member.
    pub(crate) async fn diagnosis_of(&self, node: NodeId) -> Result<Diagnosis, Status> {
        let _turn = self.diagnoses.acquire().await;
        let config = self.membership.config();
        if node.0 == config.node.id {
            return Ok(diagnosis::of_this_host(config, &self.peers).await);
        }
        let mut client = self.membership.member()?.support_of(node)?;
        let asked = client.diagnose(DiagnoseRequest { node: node.0 });
        let why = match tokio::time::timeout(DIAGNOSIS_WITHIN, asked).await {
            Ok(Ok(reply)) => return Ok(reply.into_inner()),
            Ok(Err(status)) => {
                format!("it does not answer node {} ({})", config.node.name, status.message())
            }
            Err(_) => format!("it does not answer node {} in time", config.node.name),
        };
        // After UNAVAILABLE, a client would try again until its time is over.
        Err(Status::failed_precondition(format!(
            "{why}; read the log on the host of node {}",
            node.0
        )))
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

    async fn diagnose(
        &self,
        request: Request<DiagnoseRequest>,
    ) -> Result<Response<Diagnosis>, Status> {
        self.require_being(request.get_ref().node)?;
        Ok(Response::new(diagnosis::of_this_host(self.membership.config(), &self.peers).await))
    }
}
