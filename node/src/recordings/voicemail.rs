//! Voicemail in the stores. Every node keeps every message, so that any node's backup has them all.
//!
//! Call control knows nothing of this: its reports of recorded parts, and the log's replies about messages, pass here.

use std::{io, path::Path, sync::Arc, time::Duration};

use futures_util::{StreamExt, stream::FuturesUnordered};
use tandem_cluster::{
    command::{Command, LegFact, Outcome, Reply},
    ids::{ContactId, Ordinal},
    prompt::sound_id,
    visits::{EndedVisit, MessagePart, StoredPart, VisitEvent, VisitReport, VisitState},
};
use tandem_flow::play::Audio;
use tandem_proto::cluster::v1 as wire;
use tandem_routing::time::Millis;
use tonic::Status;

use super::{
    Store, copies::running_nodes, render, service::ask, spans::SAMPLES_PER_MS, unavailable,
};
use crate::{
    cluster::{
        consensus::{Core, ProposeError, Then},
        storage::{GROUP, read_aside, row_at},
    },
    recording_folder::Kind,
};

/// How long a node has to write or to inspect a message.
const NODE_ANSWERS_WITHIN: Duration = Duration::from_secs(2);
const FETCH_WITHIN: Duration = Duration::from_secs(30);
const VISITS_PER_PAGE: usize = 1_000;

/// True for an ended visit whose voicemail is in the stores, and is not erased.
fn has_stored_message(value: &[u8]) -> Option<ContactId> {
    let ended = EndedVisit::read(value)?;
    ended.message?.0.is_empty().then_some(ended.visit.contact)
}

impl Store {
    /// Proposes a command of call control.
    pub(crate) async fn propose(
        self: &Arc<Self>,
        core: &Arc<Core>,
        mut command: Command,
        within: Duration,
    ) -> Result<Outcome, ProposeError> {
        if let Command::LegVisits(LegFact { leg, epoch, fact: VisitReport { so_far, news } }) =
            &mut command
            && let VisitEvent::Recorded(audio) = news
            && let Some(part) = core.view(|replica, _| replica.0.next_message_part(*leg))
        {
            // A part's place follows from those before it. So this node must have applied them, and not yet this one.
            match so_far.reports.cmp(&part.report) {
                std::cmp::Ordering::Less => return Ok(Ok(Reply::Done)),
                std::cmp::Ordering::Greater => return Err(ProposeError::NotDone),
                std::cmp::Ordering::Equal => {}
            }
            let take = epoch.0 << 32 | u64::from(so_far.reports);
            if self.write_part(core, part, take, audio).await {
                *news = VisitEvent::Stored(StoredPart::of(audio));
            } else if !part.is_first {
                return Err(ProposeError::NotDone);
            }
        }
        let mut outcome = core.decide(command, None, within, Then::Pursue).await?;
        if let Ok(Reply::Message(message)) = &mut outcome
            && message.recording == sound_id(&[])
        {
            match self.waiting_message(message.contact).await {
                Ok(audio) => message.recording = sound_id(&audio.0),
                Err(status) => {
                    tracing::warn!(contact = %message.contact, why = status.message(), "a voicemail cannot be played");
                    return Err(ProposeError::NotDone);
                }
            }
        }
        Ok(outcome)
    }

    /// Sends a part to every running node. True as soon as two have synced it, or the only member has. A node that
    /// serves alone writes only to its own store, and the others fetch the message after the merge.
    async fn write_part(
        self: &Arc<Self>,
        core: &Arc<Core>,
        part: MessagePart,
        take: u64,
        audio: &Audio,
    ) -> bool {
        let piece = wire::StoredPiece {
            take,
            start: part.from.0 * SAMPLES_PER_MS,
            samples: audio.0.len() as u32,
            audio: audio.0.clone().into(),
        };
        let request = wire::AppendMessageRequest {
            contact: part.contact.ordinal.0,
            piece: Some(piece),
            is_first: part.is_first,
        };
        let write = |node| {
            let (store, core, request) = (Arc::clone(self), Arc::clone(core), request.clone());
            tokio::spawn(async move {
                let asking = ask!(&*store, &core, node, append_message, request);
                matches!(tokio::time::timeout(NODE_ANSWERS_WITHIN, asking).await, Ok(Ok(_)))
            })
        };
        let (nodes, mut needed) = if core.alone.is_serving() {
            (vec![core.member.node], 1)
        } else {
            let running = core.store.read(|replica, _| running_nodes(&replica.0));
            (running, if core.others().is_empty() { 1 } else { 2 })
        };
        let mut writes: FuturesUnordered<_> = nodes.into_iter().map(write).collect();
        while needed > 0
            && let Some(written) = writes.next().await
        {
            needed -= usize::from(matches!(written, Ok(true)));
        }
        needed == 0
    }

    /// The audio of a live contact's voicemail, from the log or the stores.
    pub(crate) async fn waiting_message(&self, contact: ContactId) -> Result<Audio, Status> {
        let core = &*self.core()?;
        let (stored, in_log) = core.view(|replica, _| {
            (
                replica.0.stored_messages().get(&contact).map(|row| row.length),
                replica.0.recording_of(contact),
            )
        });
        match stored {
            Some(length) => self.message(core, contact, length).await,
            None => Ok(in_log),
        }
    }

    /// The audio of a voicemail in the stores. Each part is at two nodes, but not always at the same two.
    pub(crate) async fn message(
        &self,
        core: &Core,
        contact: ContactId,
        length: Millis,
    ) -> Result<Audio, Status> {
        let id = Kind::Voicemail.of(contact);
        let (mut pieces, mut seen, mut is_whole) = (Vec::new(), Vec::new(), false);
        let mut may_be_elsewhere = core.alone.is_serving()
            || core.store.read(|replica, _| replica.0.nodes().iter().any(|node| !node.is_up()));
        for (node, copy) in self.copies(core, id, NODE_ANSWERS_WITHIN).await {
            if seen.contains(&copy.fingerprint) {
                continue;
            }
            let reading = async {
                let mut messages = self.pieces_at(core, node, id).await?;
                while let Some(message) = messages.next().await.transpose()? {
                    pieces.extend(message.pieces);
                }
                Ok::<_, Status>(())
            };
            match tokio::time::timeout(FETCH_WITHIN, reading).await {
                Ok(Ok(())) => seen.push(copy.fingerprint),
                _ => may_be_elsewhere = true,
            }
            is_whole = super::spans::cover(&pieces, length);
            if is_whole {
                break;
            }
        }
        // An agent who heard a message with holes would take it for all that was said.
        if pieces.is_empty() || (!is_whole && may_be_elsewhere) {
            return Err(Status::unavailable(format!(
                "the nodes that answer do not have all of the voicemail of {contact}; try again when more nodes run"
            )));
        }
        Ok(Audio(render::message(pieces, length)))
    }

    async fn complete_message(&self, core: &Core, contact: ContactId) {
        let (id, node) = (Kind::Voicemail.of(contact), core.member.node);
        let copies = self.copies(core, id, NODE_ANSWERS_WITHIN).await;
        let own =
            copies.iter().find(|(holder, _)| *holder == node).map(|(_, copy)| copy.fingerprint);
        let others = copies.iter().filter(|(_, copy)| Some(copy.fingerprint) != own);
        let request = wire::FetchRequest {
            from_storage: false,
            file: Some(id.into()),
            from_nodes: others.map(|(node, _)| node.0).collect(),
        };
        if !request.from_nodes.is_empty() {
            let fetched =
                tokio::time::timeout(FETCH_WITHIN, ask!(self, core, node, fetch, request)).await;
            tracing::debug!(%contact, is_done = matches!(fetched, Ok(Ok(_))), "this node has fetched parts of a voicemail");
        }
    }

    /// Fetches the parts that this node has missed of the messages that wait, once for each.
    pub(super) async fn copy_waiting_messages(&self, core: &Core) {
        let waiting: Vec<_> = core.store.read(|replica, _| {
            let is_spoken = |id| {
                replica
                    .0
                    .visits()
                    .get(id)
                    .is_some_and(|visit| matches!(visit.state, VisitState::Message { .. }))
            };
            replica
                .0
                .stored_messages()
                .iter()
                .filter(|row| is_spoken(&row.contact))
                .map(|row| (row.contact, row.length))
                .collect()
        });
        self.whole_messages
            .lock()
            .retain(|id| waiting.binary_search_by_key(id, |(contact, _)| *contact).is_ok());
        for (contact, length) in waiting {
            if self.whole_messages.lock().contains(&contact) {
                continue;
            }
            self.complete_message(core, contact).await;
            let own = self
                .aside(move |files| {
                    Ok(files
                        .contents(Kind::Voicemail.of(contact))?
                        .as_ref()
                        .map(super::spans::copy_of))
                })
                .await;
            if matches!(own, Ok(Some(copy)) if super::spans::stored(&copy, length, Vec::new()).gaps.is_empty())
            {
                self.whole_messages.lock().insert(contact);
            }
        }
    }

    /// Deletes the messages that neither the state nor the history has any more, and fetches those that this node lacks.
    pub(super) async fn sweep_messages(&self, core: &Core) -> Result<(), Status> {
        self.catch_up(core).await?;
        for number in self
            .aside(|files| files.folder.subfolders(Kind::Voicemail))
            .await
            .map_err(unavailable)?
        {
            let mut ids = self
                .aside(move |files| files.folder.contacts(Kind::Voicemail, number))
                .await
                .map_err(unavailable)?;
            self.catch_up(core).await?;
            ids.retain(|id| !core.store.read(|replica, _| replica.0.visits().contains(id)));
            core.store.settle_history().await.map_err(unavailable)?;
            for id in ids {
                let kept = read_aside(&core.store, move |store| {
                    row_at(store, &EndedVisit::key(GROUP, id), has_stored_message)
                });
                if kept.await.map_err(unavailable)?.is_none() {
                    self.aside(move |files| files.remove(Kind::Voicemail.of(id)))
                        .await
                        .map_err(unavailable)?;
                }
            }
        }
        let [mut after, end] = [0, u64::MAX]
            .map(|at| EndedVisit::key(GROUP, ContactId { group: GROUP, ordinal: Ordinal(at) }));
        loop {
            let (files, end) = (Arc::clone(&self.files), end.clone());
            let page = read_aside(&core.store, move |store| {
                let mut rows = store.history_between(&after, &end, VISITS_PER_PAGE)?;
                let stored = rows.iter().filter_map(|(_, value)| has_stored_message(value));
                let missing: Vec<_> =
                    stored.filter(|id| !files.folder.has(Kind::Voicemail.of(*id))).collect();
                Ok(rows.pop().map(|(last, _)| (last, missing)))
            });
            let Some((last, missing)) = page.await.map_err(unavailable)? else { return Ok(()) };
            for contact in missing {
                self.complete_message(core, contact).await;
            }
            after = last;
        }
    }

    /// Adds the voicemail to a backup that has just been made, or removes that backup.
    pub(crate) async fn add_to_backup(&self, core: &Core, backup: &Path) -> io::Result<()> {
        self.copy_waiting_messages(core).await;
        if let Err(status) = self.sweep_messages(core).await {
            tracing::warn!(
                why = status.message(),
                "this node could not compare its voicemail with the others', so the backup may lack some"
            );
        }
        let backup = backup.to_owned();
        self.aside(move |files| {
            files.folder.back_up(&backup).inspect_err(|_| {
                if let Err(error) = std::fs::remove_dir_all(&backup) {
                    tracing::warn!(directory = %backup.display(), %error, "a backup that lacks its voicemail could not be removed; do not use it");
                }
            })
        })
        .await
    }
}
