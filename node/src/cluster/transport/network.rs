//! Raft towards one other node: the client half of the transport.
//!
//! `stream_append` is pipelined: requests leave without waiting, replies come back in their order
//! on one HTTP/2 stream. When openraft ends its side (it restarts replication) the stream ends
//! silently: an error there would start openraft's back-off and turn a failover of half a second
//! into many seconds (`docs/adr/0001-openraft-version.md`).

use std::{
    collections::VecDeque,
    future::Future,
    io, iter,
    sync::Arc,
    time::{Duration, Instant},
};

use futures_util::{Stream, StreamExt, stream};
use openraft::{
    base::{BoxFuture, BoxStream},
    errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable},
    network::{
        Backoff, RPCOption, RPCTypes, RaftNetworkFactory, RaftNetworkV2, stream_append_sequential,
    },
    raft::{
        AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest,
        TransferLeaderResponse, VoteRequest, VoteResponse,
    },
};
use parking_lot::Mutex;
use prost::Message;
use tandem_cluster::ids::{DiskId, NodeId};
use tandem_proto::cluster::v1 as wire;
use tandem_raft_store::{
    NodeRecord, Snapshot, SnapshotFile, StoreHandle, TypeConfig, Vote,
    format::snapshot::encode_info,
};
use tonic::{Code, Request, Status, transport::Channel};

use super::{
    acknowledged::Acknowledged,
    codec,
    heartbeat_stream::{HeartbeatAnswers, HeartbeatStream},
    identity::Member,
    peers::{Peers, Purpose},
    snapshot_transfers::{SnapshotTransfers, Transfer},
};
use crate::{cluster::replica::Replica, rpc::raft_client::RaftClient};

/// Bytes of a snapshot that travel in one message.
const CHUNK_BYTES: usize = 256 * 1024;
/// Largest message: an entry of 4 MiB with its frame, or a batch of smaller ones.
pub(crate) const MESSAGE_BYTES_MAX: usize = 64 * 1024 * 1024;

/// A replication reply may take this many times `stall`: it waits for the peer's disk and the round trip, and a slow or
/// distant node is not dead.
const SLOWNESS: u32 = 4;
/// What a link of 1 Mbit/s carries beside heartbeats. A request gets that much more time as its size needs.
const BYTES_PER_S_MIN: u64 = 100_000;
/// Pause after the first failure of replication.
const FIRST_PAUSE: Duration = Duration::from_millis(20);
/// Pause after each further failure.
const PAUSE: Duration = Duration::from_millis(100);

/// Makes connections for openraft.
#[derive(Debug, Clone)]
pub struct Network {
    member: Member,
    peers: Peers,
    stall: Duration,
    acknowledged: Acknowledged,
    answered: HeartbeatAnswers,
    transfers: SnapshotTransfers,
    store: StoreHandle<Replica>,
}

impl Network {
    /// `stall` is how long requests may stay unanswered before the stream counts as broken; pass the longest election
    /// timeout.
    #[must_use]
    pub fn new(
        member: Member,
        peers: Peers,
        stall: Duration,
        transfers: SnapshotTransfers,
        store: StoreHandle<Replica>,
    ) -> Self {
        let (acknowledged, answered) = <_>::default();
        Self { member, peers, stall, acknowledged, answered, transfers, store }
    }

    /// The heartbeats that the other nodes have answered.
    pub(crate) fn answered(&self) -> &HeartbeatAnswers {
        &self.answered
    }

    /// The node at this end.
    pub(crate) fn this(&self) -> NodeId {
        self.member.node
    }

    fn connection(&self, target: u64, node: &NodeRecord, purpose: Purpose) -> Connection {
        self.peers.is_at(NodeId(target), node.raft_address());
        Connection {
            member: self.member,
            target: NodeId(target),
            disk: DiskId(node.disk().0),
            peers: self.peers.clone(),
            purpose,
            stall: self.stall,
            acknowledged: self.acknowledged.clone(),
            answered: self.answered.clone(),
            transfers: self.transfers.clone(),
            store: self.store.clone(),
            heartbeats: None,
        }
    }
}

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = Connection;

    async fn new_client(&mut self, target: u64, node: &NodeRecord) -> Connection {
        self.connection(target, node, Purpose::Replication)
    }

    async fn new_heartbeat_client(&mut self, target: u64, node: &NodeRecord) -> Connection {
        self.connection(target, node, Purpose::Heartbeat)
    }

    async fn new_snapshot_client(&mut self, target: u64, node: &NodeRecord) -> Connection {
        self.connection(target, node, Purpose::Snapshot)
    }
}

/// One node, for one purpose.
#[derive(Debug)]
pub struct Connection {
    member: Member,
    target: NodeId,
    disk: DiskId,
    peers: Peers,
    purpose: Purpose,
    stall: Duration,
    acknowledged: Acknowledged,
    answered: HeartbeatAnswers,
    transfers: SnapshotTransfers,
    store: StoreHandle<Replica>,
    /// Open while heartbeats are answered.
    heartbeats: Option<HeartbeatStream>,
}

impl Connection {
    fn client(&self) -> Result<RaftClient<Channel>, Unreachable<TypeConfig>> {
        let channel = self.peers.member(self.target, self.purpose).map_err(|error| {
            Unreachable::new(&io::Error::new(io::ErrorKind::InvalidInput, error))
        })?;
        Ok(RaftClient::new(channel)
            .max_decoding_message_size(MESSAGE_BYTES_MAX)
            .max_encoding_message_size(MESSAGE_BYTES_MAX))
    }

    fn request<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        self.member.sign(self.target, self.disk, request.metadata_mut());
        request
    }

    /// Like `request`, and adds the position that the target has acknowledged.
    fn append_request<T>(&self, message: T) -> Request<T> {
        let mut request = self.request(message);
        self.acknowledged.tell(self.target, request.metadata_mut());
        request
    }

    /// Runs a call within the time that openraft allows for it.
    async fn call<T>(
        &self,
        action: RPCTypes,
        option: &RPCOption,
        call: impl Future<Output = Result<tonic::Response<T>, Status>>,
    ) -> Result<T, RPCError<TypeConfig>> {
        match tokio::time::timeout(option.soft_ttl(), call).await {
            Ok(Ok(response)) => Ok(response.into_inner()),
            Ok(Err(status)) => Err(failed(&status)),
            Err(_) => Err(self.timed_out(action, option.soft_ttl())),
        }
    }

    fn timed_out(&self, action: RPCTypes, timeout: Duration) -> RPCError<TypeConfig> {
        RPCError::Timeout(Timeout {
            action,
            id: self.member.node.0,
            target: self.target.0,
            timeout,
        })
    }

    /// How a peer voted, or would vote.
    async fn ballot(
        &self,
        option: &RPCOption,
        call: impl Future<Output = Result<tonic::Response<wire::VoteReply>, Status>>,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        let reply = self.call(RPCTypes::Vote, option, call).await?;
        codec::vote_reply_from_wire(&reply).map_err(|status| failed(&status))
    }
}

/// Maps a status for openraft: unreachable (back off before retrying), or a failure of this one call.
fn failed(status: &Status) -> RPCError<TypeConfig> {
    match status.code() {
        Code::Unavailable | Code::FailedPrecondition | Code::PermissionDenied => {
            RPCError::Unreachable(Unreachable::new(status))
        }
        _ => RPCError::Network(NetworkError::new(status)),
    }
}

impl RaftNetworkV2<TypeConfig> for Connection {
    type SnapshotData = SnapshotFile;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<AppendResult<TypeConfig>, RPCError<TypeConfig>> {
        // openraft sends the next heartbeat only when this one has returned, and never gives one up.
        let within = self.stall.max(option.hard_ttl());
        let reply = tokio::time::timeout(within, self.heartbeat(rpc)).await;
        reply.map_err(|_| self.timed_out(RPCTypes::AppendEntries, within))?
    }

    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        option: RPCOption,
    ) -> BoxFuture<
        's,
        Result<
            BoxStream<'s, Result<AppendResult<TypeConfig>, RPCError<TypeConfig>>>,
            RPCError<TypeConfig>,
        >,
    >
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Send + Unpin + 'static,
    {
        if self.purpose == Purpose::Heartbeat {
            return stream_append_sequential(self, input, option);
        }
        Box::pin(async move {
            let mut input = input;
            let Some(first) = input.next().await else {
                let nothing: BoxStream<'s, _> = Box::pin(stream::empty());
                return Ok(nothing);
            };
            let vote = first.vote;
            let input = stream::iter([first]).chain(input);
            let sent = Arc::new(Mutex::new(VecDeque::new()));
            let sizes = Arc::clone(&sent);
            let requests = input.map(move |request| {
                let request = codec::append_to_wire(&request);
                sizes.lock().push_back(request.encoded_len());
                request
            });
            let request = self.append_request(requests);
            let mut client = self.client()?;
            let call = client.append(request);
            // The peer sends its headers before it reads a request. That takes a round trip, which may exceed
            // openraft's limit, the timeout of a heartbeat.
            let within = RPCOption::new((self.stall * SLOWNESS).max(option.hard_ttl()));
            let replies = self.call(RPCTypes::AppendEntries, &within, call).await?;
            let (target, acknowledged) = (self.target, self.acknowledged.clone());
            let note = move |index| acknowledged.note(target, &vote, index);
            let stall = self.stall * SLOWNESS;
            let state = Replies { replies, sent, stall, note: Box::new(note) };
            let output: BoxStream<'s, _> = Box::pin(stream::unfold(Some(state), Replies::next));
            Ok(output)
        })
    }

    /// The pause before each request after a failure, until one succeeds. openraft's default is 200 ms and then a
    /// second each time, which would delay callers and agents on a node that has recovered.
    fn backoff(&self) -> Option<Backoff> {
        Some(Backoff::new(iter::once(FIRST_PAUSE).chain(iter::repeat(PAUSE))))
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        let mut client = self.client()?;
        let call = client.vote(self.request(codec::vote_to_wire(&rpc)));
        self.ballot(&option, call).await
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        let mut client = self.client()?;
        let call = client.pre_vote(self.request(codec::vote_to_wire(&rpc)));
        self.ballot(&option, call).await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        tokio::select! {
            closed = cancel => Err(StreamingError::Closed(closed)),
            sent = self.send_snapshot(vote, snapshot.snapshot, option) => sent,
        }
    }

    async fn transfer_leader(
        &mut self,
        req: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RPCError<TypeConfig>> {
        let request = self.request(codec::transfer_to_wire(&req));
        let mut client = self.client()?;
        let call = client.transfer_leader(request);
        let reply = self.call(RPCTypes::TransferLeader, &option, call).await?;
        codec::transfer_reply_from_wire(&reply, &req).map_err(|status| failed(&status))
    }
}

impl Connection {
    /// Sends one request in the long-lived call for heartbeats.
    async fn heartbeat(&mut self, request: AppendEntriesRequest<TypeConfig>) -> Reply {
        let message = codec::append_to_wire(&request);
        let sent = Instant::now();
        // Take the stream out: if this future is dropped, the pending reply must not answer the next heartbeat.
        let kept = match self.heartbeats.take() {
            // A closed stream does not mean that the node is down; it may have restarted.
            Some(mut heartbeats) => {
                heartbeats.ask(message.clone()).await.ok().map(|reply| (heartbeats, reply))
            }
            None => None,
        };
        let (heartbeats, reply) = match kept {
            Some(answered) => answered,
            None => HeartbeatStream::begin(self.client()?, self.append_request(()), message)
                .await
                .map_err(|status| failed(&status))?,
        };
        self.heartbeats = Some(heartbeats);
        let reply = codec::append_reply_from_wire(reply).map_err(|status| failed(&status))?;
        if let Ok(matching) = &reply {
            self.answered.note(self.target, request.vote, sent);
            if let Some(matching) = matching {
                self.acknowledged.note(self.target, &request.vote, matching.index);
            }
        }
        Ok(reply)
    }
}

/// Replies of a pipelined append.
struct Replies {
    replies: tonic::Streaming<wire::AppendReply>,
    /// The sizes of the requests that have no reply yet, the oldest first.
    sent: Arc<Mutex<VecDeque<usize>>>,
    stall: Duration,
    /// Called with each index that the peer acknowledges.
    note: Box<dyn Fn(u64) + Send>,
}

type Reply = Result<AppendResult<TypeConfig>, RPCError<TypeConfig>>;

impl Replies {
    /// The next reply; after an error the stream is over.
    async fn next(state: Option<Self>) -> Option<(Reply, Option<Self>)> {
        let mut state = state?;
        loop {
            let outstanding = state.sent.lock().front().copied();
            let travels = outstanding.map_or(0, |bytes| bytes as u64 * 1_000 / BYTES_PER_S_MIN);
            let within = state.stall + Duration::from_millis(travels);
            match tokio::time::timeout(within, state.replies.message()).await {
                Ok(Ok(Some(reply))) => {
                    state.sent.lock().pop_front();
                    return match codec::append_reply_from_wire(reply) {
                        Ok(reply) => {
                            if let Ok(Some(matching)) = &reply {
                                (state.note)(matching.index);
                            }
                            Some((Ok(reply), Some(state)))
                        }
                        Err(status) => Some((Err(failed(&status)), None)),
                    };
                }
                // Our side was closed and the peer has answered everything: end without an error.
                Ok(Ok(None)) => return None,
                Ok(Err(status)) => return Some((Err(failed(&status)), None)),
                Err(_) if outstanding.is_some() => {
                    let silent = Status::deadline_exceeded(format!(
                        "no reply to a replication request for {within:?}"
                    ));
                    return Some((Err(RPCError::Unreachable(Unreachable::new(&silent))), None));
                }
                Err(_) => {}
            }
        }
    }
}

impl Connection {
    /// Sends a snapshot from where an earlier transfer of the same file stopped.
    async fn send_snapshot(
        &self,
        vote: Vote,
        file: SnapshotFile,
        option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let info = bytes::Bytes::from(encode_info(file.info()));
        let mut client = self.client()?;
        let ask = self.request(wire::SnapshotOffsetRequest { info: info.clone() });
        let offset = client.snapshot_offset(ask).await.map_err(|status| broken(&status))?;
        let offset = offset.into_inner().offset;
        let (to, bytes) = (self.target, file.len());
        tracing::info!(%to, from_byte = offset, bytes, "a copy of the state is sent");
        let begin = wire::SnapshotBegin { vote: codec::vote_bytes(&vote), info, offset };
        let begin = wire::SnapshotPart { part: Some(wire::snapshot_part::Part::Begin(begin)) };
        let transfer = Arc::new(self.transfers.begin(self.target, offset, file.len()));
        let parts = stream::iter([begin]).chain(chunks(file, offset, Arc::clone(&transfer)));
        let call = client.install_snapshot(self.request(parts));
        // The peer checks and loads the whole file before it answers; the limit guards only
        // against a peer that hangs.
        let limit = option.hard_ttl().max(Duration::from_secs(600));
        let reply = tokio::time::timeout(limit, call)
            .await
            .unwrap_or_else(|_| Err(Status::deadline_exceeded("the snapshot was not installed")));
        let reply = match reply {
            Ok(reply) => reply,
            Err(status) => {
                if status.code() == Code::DataLoss || transfer.is_unreadable() {
                    self.mend_snapshot().await;
                }
                return Err(broken(&status));
            }
        };
        let vote = codec::vote(&reply.into_inner().vote).map_err(|status| broken(&status))?;
        Ok(SnapshotResponse::new(vote))
    }

    /// The peer received a damaged snapshot. If the damage is on our disk, the next try must use another file.
    async fn mend_snapshot(&self) {
        let store = self.store.clone();
        let mending = tokio::task::spawn_blocking(move || store.mend_snapshot());
        if let Ok(Err(error)) = mending.await {
            tracing::warn!(%error, "the snapshot that was refused could not be checked");
        }
    }
}

fn broken(status: &Status) -> StreamingError<TypeConfig> {
    match status.code() {
        Code::Unavailable | Code::FailedPrecondition | Code::PermissionDenied => {
            StreamingError::Unreachable(Unreachable::new(status))
        }
        _ => StreamingError::Network(NetworkError::new(status)),
    }
}

/// The file's bytes from `offset` on. A read error ends the stream early, which the peer notices by
/// the length.
fn chunks(
    file: SnapshotFile,
    offset: u64,
    transfer: Arc<Transfer>,
) -> impl Stream<Item = wire::SnapshotPart> {
    stream::unfold((file, offset, transfer), |(file, offset, transfer)| async move {
        let reader = file.clone();
        let read = tokio::task::spawn_blocking(move || reader.read_chunk(offset, CHUNK_BYTES));
        let chunk = match read.await {
            Ok(Ok(chunk)) => chunk,
            Ok(Err(error)) => {
                tracing::error!(%error, "a snapshot cannot be read: the transfer breaks off");
                transfer.cannot_be_read();
                return None;
            }
            Err(_) => return None,
        };
        if chunk.is_empty() {
            return None;
        }
        let next = offset + chunk.len() as u64;
        let part = wire::SnapshotPart { part: Some(wire::snapshot_part::Part::Chunk(chunk)) };
        transfer.sent(next);
        Some((part, (file, next, transfer)))
    })
}
