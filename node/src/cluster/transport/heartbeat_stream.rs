//! One long-lived call carries all heartbeats to a node. A call per heartbeat would cost several times as much, and
//! heartbeats are most of an idle cluster's work.

use std::{collections::BTreeMap, sync::Arc, time::Instant};

use futures_util::stream;
use tandem_cluster::ids::NodeId;
use tandem_proto::cluster::v1 as wire;
use tandem_raft_store::Vote;
use tokio::sync::{mpsc, watch};
use tonic::{Request, Status, transport::Channel};

use crate::rpc::raft_client::RaftClient;

/// For each node, the send time and vote of the last heartbeat that it answered. An answer shows that the node has not
/// voted for a later leader, so `consensus::Quorum` can use it as proof.
#[derive(Debug, Clone, Default)]
pub(crate) struct HeartbeatAnswers(Arc<watch::Sender<BTreeMap<NodeId, (Vote, Instant)>>>);

impl HeartbeatAnswers {
    pub(super) fn note(&self, node: NodeId, vote: Vote, sent: Instant) {
        self.0.send_modify(|answered| {
            answered.insert(node, (vote, sent));
        });
    }

    /// The send times of the heartbeats answered under this vote.
    pub(crate) fn sent(&self, vote: &Vote) -> BTreeMap<u64, Instant> {
        let answered = self.0.borrow();
        let own = answered.iter().filter(|(_, (to, _))| to == vote);
        own.map(|(node, (_, sent))| (node.0, *sent)).collect()
    }

    /// Wakes up with each answer.
    pub(crate) fn subscribe(&self) -> watch::Receiver<BTreeMap<NodeId, (Vote, Instant)>> {
        self.0.subscribe()
    }
}

/// An open call on which every heartbeat so far was answered.
#[derive(Debug)]
pub(super) struct HeartbeatStream {
    requests: mpsc::Sender<wire::AppendRequest>,
    replies: tonic::Streaming<wire::AppendReply>,
}

impl HeartbeatStream {
    /// Begins the call with its first heartbeat.
    pub(super) async fn begin(
        mut client: RaftClient<Channel>,
        signed: Request<()>,
        first: wire::AppendRequest,
    ) -> Result<(Self, wire::AppendReply), Status> {
        let (requests, sent) = mpsc::channel(1);
        let sent = stream::unfold(sent, |mut sent| async { Some((sent.recv().await?, sent)) });
        let (metadata, extensions, ()) = signed.into_parts();
        let call = Request::from_parts(metadata, extensions, sent);
        let replies = client.append(call).await?.into_inner();
        let mut call = Self { requests, replies };
        let reply = call.ask(first).await?;
        Ok((call, reply))
    }

    /// Sends a heartbeat and waits for its reply.
    pub(super) async fn ask(
        &mut self,
        request: wire::AppendRequest,
    ) -> Result<wire::AppendReply, Status> {
        let over = || Status::unavailable("the other node has ended the call for heartbeats");
        self.requests.send(request).await.map_err(|_| over())?;
        self.replies.message().await?.ok_or_else(over)
    }
}
