//! What other nodes ask of this node's store, and how this node asks any store, its own included.

use std::{
    collections::BTreeSet,
    io,
    pin::Pin,
    sync::Arc,
    time::{Duration, Instant},
};

use futures_util::{Stream, StreamExt};
use tandem_cluster::{
    ids::{ContactId, NodeId, Ordinal},
    recording::catalog::Entry,
};
use tandem_proto::cluster::v1 as wire;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, transport::Channel};

use super::{
    Store,
    file::{Files, PieceId, Resealing},
    spans::copy_of,
    unavailable,
};
use crate::{
    cluster::{
        consensus::Core,
        storage::{GROUP, catalog},
        transport::Purpose,
    },
    recording_folder::{FileId, Kind},
    rpc::{keeper_client::KeeperClient, keeper_server::Keeper},
};

/// Audio in one message, in bytes. Its last piece may go beyond.
const MESSAGE_BYTES: usize = 256 * 1024;
/// Pieces in one message, for those of a pause have no audio.
const MESSAGE_PIECES: usize = 1_000;
/// A node names so many of its pieces when it asks for the others. Further ones are sent to it in vain.
const KNOWN_PIECES_MAX: usize = 20_000;
/// One request seals files anew for about this long.
const RESEAL_FOR: Duration = Duration::from_secs(2);

pub(crate) type Pieces = Pin<Box<dyn Stream<Item = Result<wire::StoredPieces, Status>> + Send>>;
type Answer<T> = Result<Response<T>, Status>;

impl From<FileId> for wire::StoredFile {
    fn from(id: FileId) -> Self {
        Self {
            contact: id.contact.ordinal.0,
            is_voicemail: id.kind == Kind::Voicemail,
            known: Vec::new(),
        }
    }
}

impl From<wire::StoredFile> for FileId {
    fn from(file: wire::StoredFile) -> Self {
        let kind = if file.is_voicemail { Kind::Voicemail } else { Kind::Call };
        kind.of(ContactId { group: GROUP, ordinal: Ordinal(file.contact) })
    }
}

pub(super) fn client(core: &Core, node: NodeId) -> Result<KeeperClient<Channel>, Status> {
    let record =
        core.record(node).ok_or_else(|| Status::unavailable(format!("{node} is no member")))?;
    Ok(KeeperClient::new(
        core.peers.channel(record.raft_address(), Purpose::Recordings).map_err(unavailable)?,
    ))
}

/// Makes a call of [`Keeper`] at any node. This node's own store needs no connection.
macro_rules! ask {
    ($store:expr, $core:expr, $node:expr, $call:ident, $message:expr) => {
        async {
            let request = tonic::Request::new($message);
            let reply = if $node == $core.member.node {
                $crate::rpc::keeper_server::Keeper::$call($store, request).await
            } else {
                $crate::recordings::service::client($core, $node)?.$call(request).await
            };
            reply.map(tonic::Response::into_inner)
        }
    };
}
pub(super) use ask;

fn inspect(files: &Files, id: FileId) -> io::Result<wire::StoredCopy> {
    files.sync(id)?;
    match files.contents(id) {
        Err(error) if error.kind() == io::ErrorKind::InvalidData => Ok(wire::StoredCopy::default()),
        contents => Ok(contents?.as_ref().map(copy_of).unwrap_or_default()),
    }
}

impl Store {
    /// The pieces of any node's copy, by their start.
    pub(crate) async fn pieces_at(
        &self,
        core: &Core,
        node: NodeId,
        id: FileId,
    ) -> Result<Pieces, Status> {
        if node == core.member.node {
            return Ok(self.own_pieces(id));
        }
        Ok(client(core, node)?.read(wire::StoredFile::from(id)).await?.into_inner().boxed())
    }

    pub(super) fn own_pieces(&self, id: FileId) -> Pieces {
        self.own_pieces_except(id, BTreeSet::new())
    }

    fn own_pieces_except(&self, id: FileId, known: BTreeSet<PieceId>) -> Pieces {
        let (files, (sender, receiver)) = (Arc::clone(&self.files), mpsc::channel(2));
        crate::background::runtime().spawn_blocking(move || {
            let send = |message| {
                sender.blocking_send(message).map_err(|_| io::Error::other("the reader has gone"))
            };
            let read = || {
                let mut contents =
                    files.contents(id)?.ok_or_else(|| io::Error::other("this node has no copy"))?;
                contents.pieces.retain(|piece, _| !known.contains(piece));
                let mut message =
                    wire::StoredPieces { about: contents.about.clone().into(), pieces: Vec::new() };
                let mut bytes = 0;
                for piece in contents.read() {
                    let piece = piece?;
                    bytes += piece.audio.len();
                    message.pieces.push(piece);
                    if bytes >= MESSAGE_BYTES || message.pieces.len() >= MESSAGE_PIECES {
                        send(Ok(std::mem::take(&mut message)))?;
                        bytes = 0;
                    }
                }
                send(Ok(message))
            };
            // A reader who has gone needs no reason.
            read().or_else(|error| send(Err(unavailable(error)))).ok();
        });
        Box::pin(ReceiverStream::new(receiver))
    }

    /// Adds what another node's copy has and this one lacks. Only that crosses the link.
    async fn fetch_from(&self, core: &Core, node: NodeId, id: FileId) -> Result<(), Status> {
        let known = self.known_pieces(id).await?;
        let named = known.iter().take(KNOWN_PIECES_MAX).map(|piece| piece.without_audio());
        let request = wire::StoredFile { known: named.collect(), ..id.into() };
        let messages = client(core, node)?.read(request).await?.into_inner().boxed();
        self.add_pieces_except(id, messages, &known).await
    }

    /// The pieces of this node's copy. It fails when there is no room for more.
    async fn known_pieces(&self, id: FileId) -> Result<BTreeSet<PieceId>, Status> {
        let known = self.aside(move |files| {
            files.folder.check_room()?;
            // An unreadable copy is made anew.
            let contents = files.contents(id).ok().flatten();
            Ok(contents.into_iter().flat_map(|contents| contents.pieces.into_keys()).collect())
        });
        known.await.map_err(unavailable)
    }

    /// Adds those of these pieces that this node's copy lacks. They are not synced yet.
    pub(super) async fn add_pieces(&self, id: FileId, messages: Pieces) -> Result<(), Status> {
        self.add_pieces_except(id, messages, &self.known_pieces(id).await?).await
    }

    async fn add_pieces_except(
        &self,
        id: FileId,
        mut messages: Pieces,
        known: &BTreeSet<PieceId>,
    ) -> Result<(), Status> {
        let mut about = bytes::Bytes::new();
        while let Some(mut message) = messages.next().await.transpose()? {
            if about.is_empty() {
                about = message.about;
            }
            message.pieces.retain(|piece| !known.contains(&PieceId::of(piece)));
            let about = about.clone();
            let appended = self.aside(move |files| files.append(id, &about, message.pieces)).await;
            appended.inspect_err(|error| self.note_failure(error)).map_err(unavailable)?;
        }
        Ok(())
    }

    /// Carries out what the catalog says is erased of a recording, as of now, and returns its entry.
    async fn erase_by_catalog(&self, core: &Core, id: FileId) -> Result<Entry, Status> {
        core.linearize().await.map_err(unavailable)?;
        let entry = catalog::settled_entry(&core.store, id.contact).await.map_err(unavailable)?;
        let entry =
            entry.ok_or_else(|| Status::unavailable("this node is still fetching its history"))?;
        self.erase_by_entry(id, &entry).await.map(|()| entry)
    }

    pub(super) async fn erase_by_entry(&self, id: FileId, entry: &Entry) -> Result<(), Status> {
        let erased = entry.erased.clone();
        self.aside(move |files| files.erase(id, &erased)).await.map_err(unavailable)
    }
}

#[tonic::async_trait]
impl Keeper for Store {
    type ReadStream = Pieces;

    async fn inspect(&self, request: Request<wire::StoredFile>) -> Answer<wire::StoredCopy> {
        let id = FileId::from(request.into_inner());
        let is_kept_here = |core: Arc<Core>| {
            core.store.read(|replica, _| {
                replica
                    .0
                    .recordings()
                    .get(&id.contact)
                    .is_some_and(|row| row.keepers.contains(&core.member.node))
            })
        };
        if id.kind == Kind::Call && is_kept_here(self.core()?) {
            self.until_collected().await;
        }
        self.aside(move |files| inspect(files, id)).await.map(Response::new).map_err(unavailable)
    }

    async fn read(&self, request: Request<wire::StoredFile>) -> Answer<Pieces> {
        let file = request.into_inner();
        let known = file.known.iter().map(PieceId::of).collect();
        Ok(Response::new(self.own_pieces_except(file.into(), known)))
    }

    async fn fetch(&self, request: Request<wire::FetchRequest>) -> Answer<wire::StoredCopy> {
        let (core, asked) = (self.core()?, request.into_inner());
        let id =
            FileId::from(asked.file.ok_or_else(|| Status::invalid_argument("file is missing"))?);
        // The source may be a node that has been away, and still has what was erased meanwhile.
        if id.kind == Kind::Call {
            let entry = self.erase_by_catalog(&core, id).await?;
            if asked.from_storage {
                self.fetch_from_storage(&core, &entry).await?;
            }
        }
        for node in
            asked.from_nodes.into_iter().map(NodeId).filter(|node| *node != core.member.node)
        {
            if let Err(status) = self.fetch_from(&core, node, id).await {
                tracing::debug!(contact = %id.contact, %node, %status, "a copy was not fetched");
            }
        }
        self.aside(move |files| inspect(files, id)).await.map(Response::new).map_err(unavailable)
    }

    async fn append_message(
        &self,
        request: Request<wire::AppendMessageRequest>,
    ) -> Answer<wire::KeeperReply> {
        let wire::AppendMessageRequest { contact, piece, is_first } = request.into_inner();
        let id = FileId::from(wire::StoredFile { contact, is_voicemail: true, known: Vec::new() });
        let written = self.on_disk(move |files| {
            // The reserve has room for the rest of a message that has begun.
            if is_first {
                files.folder.check_room()?;
            }
            files.append(id, &[], piece.into_iter().collect())?;
            files.sync(id)
        });
        written.await.inspect_err(|error| self.note_failure(error)).map_err(unavailable)?;
        Ok(Response::new(wire::KeeperReply {}))
    }

    async fn erase(&self, request: Request<wire::StoredFile>) -> Answer<wire::KeeperReply> {
        self.erase_by_catalog(&*self.core()?, request.into_inner().into()).await?;
        Ok(Response::new(wire::KeeperReply {}))
    }

    async fn try_storage(
        &self,
        request: Request<wire::TryStorageRequest>,
    ) -> Answer<wire::TryStorageReply> {
        self.try_storage_here(&request.get_ref().name).await.map(Response::new)
    }

    async fn reseal_files(
        &self,
        request: Request<wire::ResealFilesRequest>,
    ) -> Answer<wire::ResealFilesReply> {
        let from = request.into_inner().from_folder;
        let reseal = move |files: &Files| {
            let (began, mut reply) = (Instant::now(), wire::ResealFilesReply::default());
            let numbers = &files.folder.subfolders(Kind::Call)?
                | &files.folder.subfolders(Kind::Voicemail)?;
            for &number in numbers.range(from..) {
                if began.elapsed() > RESEAL_FOR && number > from {
                    reply.next_folder = Some(number);
                    break;
                }
                for kind in [Kind::Call, Kind::Voicemail] {
                    for contact in files.folder.contacts(kind, number)? {
                        *match files.reseal(kind.of(contact))? {
                            Resealing::Done => &mut reply.resealed,
                            Resealing::NotNeeded => &mut reply.unchanged,
                            Resealing::Unreadable => &mut reply.unreadable,
                        } += 1;
                    }
                }
            }
            Ok(reply)
        };
        self.aside(reseal).await.map(Response::new).map_err(unavailable)
    }
}
