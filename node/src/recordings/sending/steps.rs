//! Takes one step for one recording in a storage. Each can be broken off anywhere, and taken again by any node.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use tandem_cluster::{
    command::Command,
    ids::{ContactId, Ordinal},
    recording::{
        catalog::{Entry, Made, Stored},
        sent::{Audio, Edition, News, Note, Phase, Sent, Step},
        storage::StorageCommand,
    },
};
use tandem_routing::time::{ClusterTime, Millis};
use tonic::Status;

use super::{Link, Standing, Task, may_give_up_copy};
use crate::{
    bucket::names::{Content, Object},
    cluster::consensus::Core,
    entropy::random_u64,
    recording_folder::Kind,
    recordings::{Store, service::ask, spans, unavailable},
};

const REPORT_WITHIN: Duration = Duration::from_secs(10);

/// What is known of a recording when a task begins.
pub(super) struct Seen<'a> {
    pub(super) core: &'a Core,
    pub(super) link: &'a Link,
    pub(super) contact: ContactId,
    pub(super) entry: Entry,
    /// The step that is due, in any storage.
    pub(super) step: Option<Step>,
    /// Each with whether it can be read.
    pub(super) objects: BTreeMap<Object, bool>,
    /// For what this task writes. It is later than every edition that the entry knows.
    edition: Edition,
}

pub(super) async fn propose(core: &Core, command: impl Into<Command>) -> Result<(), Status> {
    let refused =
        |why: String| Status::unavailable(format!("the log has not taken a report: {why}"));
    let outcome = core.propose(command.into(), REPORT_WITHIN).await;
    outcome
        .map_err(|error| refused(error.to_string()))?
        .map(drop)
        .map_err(|why| refused(why.to_string()))
}

impl Seen<'_> {
    pub(super) async fn report(&self, news: News) -> Result<(), Status> {
        propose(self.core, StorageCommand::Report { contact: self.contact, news }).await
    }

    /// What this storage has, by the catalog.
    pub(super) fn sent(&self) -> Option<&Sent> {
        self.entry.sent.as_ref().filter(|sent| sent.storage == self.link.id())
    }

    fn wanted(&self) -> Vec<Object> {
        let kept = self.sent().filter(|sent| sent.phase != Phase::Expired);
        kept.into_iter().flat_map(|sent| Object::all_of(self.contact.ordinal, sent)).collect()
    }

    /// True when the storage has every object that the catalog names.
    fn is_whole(&self) -> bool {
        self.wanted().iter().all(|object| self.objects.get(object) == Some(&true))
    }

    /// Deletes all but `kept`, up to an ordinal of this cluster. What is later may be another node's unfinished work.
    async fn purge(&self, up_to: Ordinal, kept: &[Object]) -> Result<(), Status> {
        let is_chosen = |object: &Object| {
            let Edition { generation, ordinal, .. } = object.edition;
            (generation, ordinal) <= (self.edition.generation, up_to) && !kept.contains(object)
        };
        self.link.purge(self.contact.ordinal, is_chosen).await
    }

    async fn tidy(&self, sent: &Sent) -> Result<(), Status> {
        let is_own = sent.edition.generation == self.edition.generation;
        self.purge(if is_own { sent.edition.ordinal } else { Ordinal(0) }, &self.wanted()).await
    }
}

impl Store {
    pub(super) async fn work(
        &self,
        core: &Core,
        link: &Link,
        contact: ContactId,
        task: Task,
    ) -> Result<(), Status> {
        let standing = link.standing(core).await?;
        let entry = self.current_entry(core, contact).await?;
        let (now, utc) = (core.clock.now(), core.utc());
        let (due, ordinal, is_in_state) = core.store.read(|replica, _| {
            let machine = &replica.0;
            let is_in_state = machine.recordings().contains(&contact);
            (
                machine.storage_step(&entry, now, utc),
                machine.queue().counters().ordinal,
                is_in_state,
            )
        });
        match task {
            // The outbox gets the step that is due instead.
            Task::Step(step) if due != Some((link.id(), step)) => return Ok(()),
            Task::GiveUpCopy
                if due.is_some()
                    || !entry
                        .in_storage()
                        .is_some_and(|sent| may_give_up_copy(core, sent, contact)) =>
            {
                return Ok(());
            }
            Task::Check if is_in_state => {
                return Err(unavailable("the recording has not ended yet"));
            }
            Task::Step(_) | Task::GiveUpCopy | Task::Check => {}
        }
        let generation = link.settings.claim.generation;
        let seen = Seen {
            core,
            link,
            contact,
            entry,
            step: due.map(|(_, step)| step),
            objects: link.objects_of(contact.ordinal).await?,
            edition: Edition { generation, ordinal, lot: random_u64() as u32 },
        };
        // A hold or an erasure of a former cluster may be in it, so nothing is changed before.
        if seen.take_later_note(standing).await? {
            return Ok(());
        }
        if task == Task::Check {
            return self.check(&seen, standing).await;
        }
        if standing == Standing::Reader {
            return Err(Status::failed_precondition(link.only_read()));
        }
        let Some(made) = &seen.entry.made else { return Ok(()) };
        match (task, seen.sent()) {
            (Task::Step(Step::Send), _) => self.send(&seen, made).await,
            (Task::GiveUpCopy, Some(_)) => self.give_up_copy(&seen, made).await,
            (Task::Step(Step::Revise), _) => self.revise(&seen, made).await,
            (Task::Step(Step::Tidy), Some(sent)) => {
                seen.tidy(sent).await?;
                seen.report(News::Tidied(sent.edition)).await
            }
            (Task::Step(Step::Expire), Some(sent)) => {
                seen.purge(ordinal, &[]).await?;
                link.note_whole(contact);
                seen.report(News::Expired(sent.edition)).await
            }
            (Task::Step(Step::Recall), Some(sent)) => {
                let stored = self.recall(&seen, made, sent).await?;
                seen.report(News::Recalled(sent.edition, stored)).await
            }
            (Task::Step(Step::Leave), Some(sent)) => self.leave(&seen, made, sent).await,
            (Task::Step(_) | Task::GiveUpCopy, None) | (Task::Check, _) => Ok(()),
        }
    }

    /// Notes missing objects, and deletes those that a writer has left who died or came too late.
    async fn check(&self, seen: &Seen<'_>, standing: Standing) -> Result<(), Status> {
        let Seen { entry, contact, link, .. } = seen;
        // The log's time goes back with a restore, and the former cluster has deleted by its own.
        let is_expired = entry.is_expired(ClusterTime(u64::MAX), seen.core.utc());
        let is_unknown =
            entry.made.is_none() && seen.objects.keys().any(|it| it.content == Content::Note);
        if (is_unknown || !seen.is_whole()) && !is_expired && !entry.is_erased() {
            if seen.step.is_none() {
                link.note_missing(*contact);
            }
            // What is left may be all that there is.
            return Ok(());
        }
        link.note_whole(*contact);
        let wanted = seen.wanted();
        let has_strays = seen.objects.keys().any(|object| !wanted.contains(object));
        if standing == Standing::Reader || seen.step.is_some() || !has_strays {
            return Ok(());
        }
        let Some(sent) = seen.sent().filter(|sent| sent.phase != Phase::Expired) else {
            // A first edition may be on its way, and nothing could keep its writer from winning.
            let may_be_sent =
                entry.made.is_some() && entry.sent.is_none() && !is_expired && !entry.is_erased();
            return if may_be_sent { Ok(()) } else { seen.purge(seen.edition.ordinal, &[]).await };
        };
        match &seen.entry.made {
            // A new edition makes sure that their writer cannot win any more.
            Some(made) if seen.objects.keys().any(|object| object.edition > sent.edition) => {
                self.revise(seen, made).await
            }
            _ => seen.tidy(sent).await,
        }
    }

    async fn give_up_copy(&self, seen: &Seen<'_>, made: &Made) -> Result<(), Status> {
        let (core, id) = (seen.core, Kind::Call.of(seen.contact));
        if !self.aside(move |files| Ok(files.folder.has(id))).await.map_err(unavailable)? {
            return Ok(());
        }
        let mut has_more = !seen.is_whole();
        if let Some(stored) = seen.entry.stored.as_ref().filter(|stored| !stored.gaps.is_empty()) {
            let own = ask!(self, core, core.member.node, inspect, id.into()).await?;
            has_more |= spans::fills_a_gap(&own, stored);
        }
        if has_more && !seen.entry.is_erased() {
            return self.send(seen, made).await;
        }
        self.aside(move |files| files.remove(id)).await.map_err(unavailable)
    }

    async fn send(&self, seen: &Seen<'_>, made: &Made) -> Result<(), Status> {
        let (core, entry, id) = (seen.core, &seen.entry, Kind::Call.of(seen.contact));
        let (node, known) = (core.member.node, entry.stored.clone().unwrap_or_default());
        let own = async || {
            let copy = ask!(self, core, node, inspect, id.into()).await?;
            Ok::<_, Status>(
                (copy.pieces > 0).then(|| spans::stored(&copy, made.length, Vec::new())),
            )
        };
        let is_whole = |own: &Stored| spans::length_of(&own.gaps) <= spans::length_of(&known.gaps);
        if entry.sent.is_some() && seen.is_whole() {
            self.erase_by_entry(id, entry).await?;
            self.fetch_from_storage(core, entry).await?;
        }
        if !own().await?.as_ref().is_some_and(is_whole) {
            self.settle(core, made).await;
        }
        self.compact(core, entry).await?;
        // If every copy has lost that audio, the next sweep corrects the catalog.
        let stored = own().await?.filter(is_whole);
        let stored = stored.ok_or_else(|| {
            unavailable(format!("this node's copy of {} is not whole", seen.contact))
        })?;
        if seen.is_whole() && entry.in_storage().is_some_and(|sent| sent.gaps == stored.gaps) {
            return self.aside(move |files| files.remove(id)).await.map_err(unavailable);
        }
        let audio =
            seen.link.put_audio(seen.contact, seen.edition, self.own_pieces(id), &entry.erased);
        let written = async { Ok((Some(audio.await?), made.length, stored)) };
        Box::pin(self.put_edition(seen, made, Box::pin(written))).await
    }

    async fn revise(&self, seen: &Seen<'_>, made: &Made) -> Result<(), Status> {
        let Seen { link, contact, entry, .. } = seen;
        let written = async {
            let sent = match seen.sent() {
                Some(sent) if !entry.is_erased() => sent,
                _ => return Ok((None, made.length, Stored::default())),
            };
            let audio = match sent.audio {
                Some(audio) if sent.erased != entry.erased_for_note() => {
                    let pieces = link.audio(*contact, audio);
                    Some(link.put_audio(*contact, seen.edition, pieces, &entry.erased).await?)
                }
                unchanged => unchanged,
            };
            let (pauses, gaps) = (sent.pauses.clone(), sent.gaps.clone());
            Ok((audio, sent.length, Stored { copies: Vec::new(), pauses, gaps }))
        };
        let revised = Box::pin(self.put_edition(seen, made, Box::pin(written))).await;
        // A storage that is full must still lose what is erased. It then has room for the note.
        if revised.is_err() && entry.is_erased() {
            link.purge(contact.ordinal, |object| object.content != Content::Note).await?;
        }
        revised
    }

    /// Writes the note behind the audio, and lets the log decide whether this edition counts.
    async fn put_edition(
        &self,
        seen: &Seen<'_>,
        made: &Made,
        written: impl Future<Output = Result<(Option<Audio>, Millis, Stored), Status>>,
    ) -> Result<(), Status> {
        let Seen { core, link, contact, entry, edition, .. } = seen;
        let noted = async {
            let (audio, length, Stored { pauses, gaps, .. }) = written.await?;
            let sent = Sent {
                storage: link.id(),
                edition: *edition,
                audio,
                length,
                pauses,
                gaps,
                erased: entry.erased_for_note(),
                is_held: entry.is_held,
                phase: if seen.objects.is_empty() { Phase::Tidy } else { Phase::Untidy },
            };
            let key =
                Object { call: contact.ordinal, edition: *edition, content: Content::Note }.key();
            link.vault.put(key, note(core, made, &sent)).await?;
            Ok::<_, Status>(sent)
        };
        let noted = noted.await;
        if let Ok(sent) = &noted {
            let follows = entry.sent.as_ref().map(|sent| sent.edition);
            // If it is unknown whether the log has it, its objects must stay.
            seen.report(News::Sent { follows, sent: sent.clone() }).await?;
            let present = self.current_entry(core, *contact).await?.sent;
            let is_in_use = |sent: Sent| {
                sent.edition == *edition
                    || sent.audio.is_some_and(|audio| audio.edition == *edition)
            };
            if present.is_some_and(is_in_use) {
                if entry.is_erased() || !entry.erased.is_empty() {
                    self.sending.outbox.lock().check_later(*contact, link.id(), Instant::now());
                }
                link.note_whole(*contact);
                return Ok(());
            }
        }
        let purged = link.purge(contact.ordinal, |object| object.edition == *edition).await;
        noted.and(purged)
    }

    /// Gives two nodes the audio that the storage has.
    async fn recall(&self, seen: &Seen<'_>, made: &Made, sent: &Sent) -> Result<Stored, Status> {
        let (core, tenant) = (seen.core, made.about.tenant);
        let stored = self.settle_with_storage(core, made).await;
        let known = spans::length_of(&sent.gaps).0 + made.length.0.saturating_sub(sent.length.0);
        let is_short =
            core.store.read(|replica, _| replica.0.is_short_of_copies(tenant, &stored.copies));
        if is_short || spans::length_of(&stored.gaps).0 > known {
            return Err(unavailable(format!(
                "{} is to come back from the storage, and two nodes of the tenant's sites have not taken it; check that they run and have room",
                seen.contact
            )));
        }
        Ok(stored)
    }

    async fn leave(&self, seen: &Seen<'_>, made: &Made, sent: &Sent) -> Result<(), Status> {
        // A node may have removed its copy before it knew of the recall. After a broken-off deletion there is no way back.
        if sent.audio.is_some() && !seen.entry.is_erased() && seen.is_whole() {
            self.recall(seen, made, sent).await?;
        }
        seen.purge(seen.edition.ordinal, &[]).await?;
        seen.report(News::Left(sent.edition)).await
    }
}

fn note(core: &Core, made: &Made, sent: &Sent) -> Vec<u8> {
    let mut made = Made { length: sent.length, ..made.clone() };
    if sent.audio.is_none() {
        made.about.caller = <_>::default();
    }
    let tenant = core.store.read(|replica, _| replica.0.tenant_name(made.about.tenant));
    let mut bytes = Vec::new();
    tandem_routing::encode::append(&Note { tenant, made, sent: sent.clone() }, &mut bytes);
    bytes
}
