//! Moves the pieces of a recording into a storage, and out of it.

use std::sync::Arc;

use futures_util::{StreamExt, TryStreamExt, stream};
use prost::Message;
use tandem_cluster::{
    ids::ContactId,
    recording::{
        Stretch,
        catalog::Entry,
        sent::{Audio, Edition},
    },
};
use tandem_proto::cluster::v1::StoredPieces;
use tonic::Status;

use super::{Link, Task};
use crate::{
    bucket::{
        Fault, PART_BYTES,
        names::{Content, Object},
    },
    cluster::consensus::Core,
    recording_folder::Kind,
    recordings::{Store, service::Pieces, spans::blank},
};

impl Link {
    /// Writes pieces without these stretches. Each part is one `StoredPieces`.
    pub(super) async fn put_audio(
        &self,
        contact: ContactId,
        edition: Edition,
        mut pieces: Pieces,
        erased: &[Stretch],
    ) -> Result<Audio, Status> {
        let (mut audio, mut part) = (Audio { edition, parts: 0 }, Vec::new());
        let key = |number| {
            Object { call: contact.ordinal, edition, content: Content::Part(number) }.key()
        };
        while let Some(message) = pieces.try_next().await? {
            for piece in message.pieces {
                // Messages that follow each other are read as one.
                let one = StoredPieces { pieces: vec![blank(piece, erased)], ..<_>::default() };
                if !part.is_empty() && part.len() + one.encoded_len() > PART_BYTES {
                    self.vault.put(key(audio.parts), std::mem::take(&mut part)).await?;
                    audio.parts += 1;
                }
                part.extend(one.encode_to_vec());
            }
        }
        self.vault.put(key(audio.parts), part).await?;
        Ok(Audio { parts: audio.parts + 1, ..audio })
    }

    pub(super) fn audio(&self, contact: ContactId, audio: Audio) -> Pieces {
        let vault = self.vault.clone();
        let part = move |number| {
            let content = Content::Part(number);
            let key = Object { call: contact.ordinal, edition: audio.edition, content }.key();
            let vault = vault.clone();
            async move {
                let content = bytes::Bytes::from(vault.get(&key).await?);
                StoredPieces::decode(content).map_err(|_| Status::from(Fault::Unreadable(key)))
            }
        };
        stream::iter(0..audio.parts).then(part).boxed()
    }
}

impl Store {
    fn audio_of(&self, core: &Core, entry: &Entry) -> Result<Option<(Arc<Link>, Audio)>, Status> {
        let Some((sent, audio)) = entry.sent.as_ref().and_then(|sent| Some((sent, sent.audio?)))
        else {
            return Ok(None);
        };
        Ok(Some((self.link(core, sent.storage)?, audio)))
    }

    /// The pieces that a storage has of a recording, once the first of them have come.
    pub(in crate::recordings) async fn pieces_in_storage(
        &self,
        core: &Core,
        contact: ContactId,
        entry: &Entry,
    ) -> Result<Option<Pieces>, Status> {
        let Some((link, audio)) = self.audio_of(core, entry)? else { return Ok(None) };
        let mut pieces = link.audio(contact, audio);
        match pieces.try_next().await {
            Ok(first) => Ok(Some(stream::iter(first.map(Ok)).chain(pieces).boxed())),
            Err(status) => {
                // After a restore, the storage may have a later edition than the catalog.
                self.add_task(contact, link.id(), Task::Check);
                let (name, why) = (&link.settings.name, status.message());
                Err(Status::unavailable(format!(
                    "the storage {name} has not given out {contact}: {why}"
                )))
            }
        }
    }

    /// Adds to this node's copy what a storage has of the recording.
    pub(in crate::recordings) async fn fetch_from_storage(
        &self,
        core: &Core,
        entry: &Entry,
    ) -> Result<(), Status> {
        let (Some(made), Some((link, audio))) = (&entry.made, self.audio_of(core, entry)?) else {
            return Ok(());
        };
        let (contact, about) = (made.about.contact, made.about.in_file().into());
        let head = stream::iter([Ok(StoredPieces { about, pieces: Vec::new() })]);
        self.add_pieces(Kind::Call.of(contact), head.chain(link.audio(contact, audio)).boxed())
            .await
    }
}
