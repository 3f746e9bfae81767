//! Takes into the catalog what a storage knows better: recordings, holds and erasures from after a restored backup.

use tandem_cluster::recording::{
    RecordingCommand, Stretch,
    sent::{Edition, News, Note},
    storage::{ORDINALS_SKIPPED_MAX, StorageCommand},
};
use tonic::Status;

use super::{
    Standing,
    steps::{Seen, propose},
};
use crate::bucket::{
    Fault,
    names::{Content, Object},
};

impl Seen<'_> {
    /// True for a note that the catalog must learn.
    fn is_news(&self, edition: Edition, standing: Standing) -> bool {
        let is_foreign = standing == Standing::Reader
            || edition.generation < self.link.settings.claim.generation;
        let is_reachable =
            |storage| self.core.store.read(|replica, _| replica.0.storages().contains(storage));
        match &self.entry.sent {
            Some(sent) if sent.storage == self.link.id() => is_foreign && edition > sent.edition,
            // Generations of two storages say nothing about each other.
            Some(sent) if is_reachable(&sent.storage) => {
                is_foreign && edition.ordinal > sent.edition.ordinal
            }
            // Its writer has died before its report. The nodes send it anew, unless they have lost it too.
            Some(_) | None => is_foreign || self.step.is_none(),
        }
    }

    /// Tells the log of the latest whole edition that it does not know. False when there is none.
    pub(super) async fn take_later_note(&self, standing: Standing) -> Result<bool, Status> {
        let is_readable = |object: &Object| self.objects.get(object) == Some(&true);
        let notes = self.objects.keys().rev().filter(|object| object.content == Content::Note);
        let notes: Vec<_> =
            notes.filter(|it| is_readable(it) && self.is_news(it.edition, standing)).collect();
        for object in notes {
            let key = object.key();
            let note =
                Note::read(&self.link.vault.get(&key).await?).ok_or(Fault::Unreadable(key))?;
            let is_whole = Object::all_of(object.call, &note.sent).all(|part| is_readable(&part));
            if is_whole {
                return self.take(note).await.map(|()| true);
            }
        }
        Ok(false)
    }

    async fn take(&self, Note { tenant, mut made, sent }: Note) -> Result<(), Status> {
        let (core, contact) = (self.core, self.contact);
        let next = core.store.read(|replica, _| replica.0.queue().counters().ordinal);
        if contact.ordinal > next && contact.ordinal.0 < 2 * ORDINALS_SKIPPED_MAX {
            // No call of this cluster may get its id later.
            propose(core, StorageCommand::SkipOrdinals(contact.ordinal)).await?;
        }
        let is_lifted = self.sent().is_some_and(|known| known.is_held) && sent.audio.is_none();
        if is_lifted
            && let Some(name) = &tenant
            && let Some(known) = &self.entry.made
            && let Some(note) = self.link.erasure_of(core, name, &known.about).await?
        {
            // The backup's hold may have kept the caller's number through the first repetition.
            propose(core, RecordingCommand::LiftHold { tenant: known.about.tenant, contact })
                .await?;
            let storage = self.link.id();
            propose(core, StorageCommand::RepeatErasure { storage, edition: None, note }).await?;
        }
        match &self.entry.made {
            Some(known) if known.about.began != made.about.began => {
                return Err(Status::failed_precondition(format!(
                    "the storage has another call under the id {contact}, which is left alone; give this cluster a prefix of its own"
                )));
            }
            Some(known) if known.length >= made.length => {}
            Some(known) => {
                // The catalog has the number already, unless the caller has been erased since.
                made.about = known.about.clone();
                made.about.caller = <_>::default();
                propose(core, RecordingCommand::Adopt(made)).await?;
            }
            None => {
                let mut is_erased = self.entry.is_erased();
                if let Some(name) = &tenant {
                    let id = core.store.read(|replica, _| replica.0.queue().tenant_named(name));
                    made.about.tenant = id.ok_or_else(|| {
                        Status::failed_precondition(format!(
                            "it has recordings of the tenant {name}, which this cluster lacks; add that tenant again"
                        ))
                    })?;
                    is_erased |= self.link.erasure_of(core, name, &made.about).await?.is_some();
                } else {
                    // Nobody may hear the calls of a removed tenant, and they still expire.
                    made.about.tenant = tandem_cluster::ids::TenantId::CLUSTER;
                }
                if is_erased && !sent.is_held {
                    let (tenant, stretch) = (made.about.tenant, Stretch::WHOLE);
                    propose(
                        core,
                        RecordingCommand::Erase { tenant, contact, stretch, frees: None },
                    )
                    .await?;
                    made.about.caller = <_>::default();
                }
                // The log's time has gone back to the backup's. A later erasure of the caller must count for this call.
                made.about.began_in_log =
                    made.about.began_in_log.min(core.store.read(|replica, _| replica.0.now()));
                propose(core, RecordingCommand::Adopt(made)).await?;
            }
        }
        let follows = self.entry.sent.as_ref().map(|sent| sent.edition);
        self.report(News::Found { follows, sent }).await
    }
}
