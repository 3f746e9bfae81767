//! Goes through the catalog again and again, and makes this node's files agree with it: it deletes what has expired,
//! carries out erasures that it has missed, and repairs copies.

use std::{
    io,
    time::{Duration, Instant},
};

use tandem_cluster::{
    ids::{ContactId, NodeId},
    recording::{
        About, RecordingCommand, Stretch,
        catalog::{Entry, Made, Stored},
    },
};
use tandem_routing::{time::Millis, versions::RECORDING_SINCE};
use tonic::Status;

use super::{
    Store,
    service::ask,
    spans::{self, SAMPLES_PER_MS},
    unavailable,
};
use crate::{
    cluster::{
        consensus::Core,
        storage::{catalog, history, read_aside},
    },
    metrics::RECORDINGS_SHORT,
    recording_folder::Kind,
};

/// The pause behind a sweep is so many times as long as it took, within these bounds.
const PAUSE_TIMES: u32 = 20;
const PAUSE_MIN: Duration = Duration::from_secs(5);
const PAUSE_MAX: Duration = Duration::from_secs(600);
/// How often a node looks for files that the catalog lacks, and for voicemail that it lacks.
const THOROUGH_EVERY: Duration = Duration::from_secs(3_600);
/// One of its files is read through in this time, to find rot.
const SCRUB_EACH: Duration = Duration::from_secs(5);
const ENTRIES_PER_PAGE: usize = 500;

/// What one sweep leaves to the next.
#[derive(Debug, Default)]
struct Progress {
    /// The last recording that was read through, and how many this sweep may still read.
    scrubbed: ContactId,
    scrubs_left: u64,
    short_of_copies: u32,
}

/// A recording as this node has it.
#[derive(Debug)]
struct Own {
    has_file: bool,
    erased: Vec<Stretch>,
}

/// The files of a stint are in no catalog before its merge, or are longer than the catalog says.
fn check_not_alone(core: &Core) -> Result<(), Status> {
    if core.alone.is_serving() {
        return Err(Status::unavailable("this node serves alone, and has not merged yet"));
    }
    Ok(())
}

impl Store {
    pub(super) async fn keep_sweeping(&self, core: &Core) {
        let (mut progress, mut thorough_at, mut pause) =
            (Progress::default(), None, Duration::from_secs(1));
        let mut merge_seen = None;
        RECORDINGS_SHORT.gauge(&[]).set(0);
        loop {
            tokio::time::sleep(pause).await;
            if !core.lease.is_held()
                || core.alone.is_serving()
                || core.store.read(|replica, _| replica.0.header().machine_version)
                    < RECORDING_SINCE
            {
                continue;
            }
            let began = Instant::now();
            // The voicemail of a stint has one copy, and must not wait an hour for the others.
            let last_merge = core
                .store
                .read(|replica, _| history::merges(&replica.0).map(|(_, time)| *time.end()).max());
            let is_thorough = last_merge != merge_seen
                || thorough_at.is_none_or(|at: Instant| at.elapsed() >= THOROUGH_EVERY);
            progress.scrubs_left = pause.as_secs() / SCRUB_EACH.as_secs();
            let sweep = async {
                self.sweep_catalog(core, &mut progress).await?;
                self.copy_waiting_messages(core).await;
                if is_thorough {
                    self.adopt_strays(core).await?;
                    self.sweep_messages(core).await?;
                    (thorough_at, merge_seen) = (Some(began), last_merge);
                }
                Ok::<_, Status>(())
            };
            if let Err(status) = sweep.await {
                tracing::debug!(%status, "a sweep through the recordings was broken off");
            }
            pause = (began.elapsed() * PAUSE_TIMES).clamp(PAUSE_MIN, PAUSE_MAX);
        }
    }

    /// Waits until this node's history has everything that was decided. Without that it must delete nothing.
    pub(super) async fn catch_up(&self, core: &Core) -> Result<(), Status> {
        check_not_alone(core)?;
        core.linearize().await.map_err(unavailable)?;
        core.store.settle_history().await.map_err(unavailable)?;
        match history::gap(&core.store).await.map_err(unavailable)? {
            Some(_) => Err(Status::unavailable("this node is still fetching its history")),
            None => check_not_alone(core),
        }
    }

    async fn sweep_catalog(&self, core: &Core, progress: &mut Progress) -> Result<(), Status> {
        let (mut from, scrubs) = (Some(0), progress.scrubs_left);
        progress.short_of_copies = 0;
        while let Some(first) = from {
            let page =
                read_aside(&core.store, move |store| catalog::page(store, first, ENTRIES_PER_PAGE))
                    .await
                    .map_err(unavailable)?;
            from = page.last().map(|(id, _)| id.ordinal.0 + 1);
            let ids: Vec<_> = page.iter().map(|(id, _)| Kind::Call.of(*id)).collect();
            let own = self.aside(move |files| {
                // A folder that cannot be read has no copy, and other nodes make one.
                Ok(ids
                    .into_iter()
                    .map(|id| Own {
                        has_file: files.folder.has(id),
                        erased: files.folder.erased(id).unwrap_or_default(),
                    })
                    .collect::<Vec<_>>())
            });
            for ((id, entry), own) in page.iter().zip(own.await.map_err(unavailable)?) {
                check_not_alone(core)?;
                if let Err(status) = self.tend(core, *id, entry, &own, progress).await {
                    tracing::warn!(contact = %id, why = status.message(), "a recording could not be erased, deleted or repaired; this node tries again");
                    core.linearize().await.map_err(unavailable)?;
                }
            }
        }
        if progress.scrubs_left == scrubs {
            progress.scrubbed = ContactId::default();
        }
        RECORDINGS_SHORT.gauge(&[]).set(progress.short_of_copies);
        Ok(())
    }

    async fn tend(
        &self,
        core: &Core,
        contact: ContactId,
        entry: &Entry,
        own: &Own,
        progress: &mut Progress,
    ) -> Result<(), Status> {
        let (id, node) = (Kind::Call.of(contact), core.member.node);
        let Some(made) = &entry.made else { return Ok(()) };
        if core.store.read(|replica, _| replica.0.recordings().contains(&contact)) {
            return Ok(());
        }
        let is_due = |entry: &Entry| entry.is_due(core.clock.now(), core.utc());
        let lacks = |all: &[Stretch], other: &[Stretch]| {
            other.iter().copied().find(|stretch| !all.contains(stretch))
        };
        let is_behind =
            !own.erased.contains(&Stretch::WHOLE) && lacks(&own.erased, &entry.erased).is_some();
        if is_due(entry) || is_behind || entry.is_erased() && own.has_file {
            // A hold may be on its way.
            self.catch_up(core).await?;
            let entry = read_aside(&core.store, move |store| catalog::entry(store, contact))
                .await
                .map_err(unavailable)?;
            if !is_due(&entry) {
                let stretches = entry.erased;
                let erased = self.aside(move |files| files.erase(id, &stretches)).await;
                return match erased {
                    // A file that does not open is no copy. It goes when two other nodes have one.
                    Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                        self.repair(core, made, entry.stored.as_ref()).await
                    }
                    erased => erased.map_err(unavailable),
                };
            }
            self.aside(move |files| files.folder.forget(id)).await.map_err(unavailable)?;
            return catalog::remove(&core.store, contact).await.map_err(unavailable);
        }
        // After a restore the catalog has forgotten the erasures since the backup.
        if !entry.is_held
            && !entry.is_erased()
            && let Some(stretch) = lacks(&entry.erased, &own.erased)
        {
            self.report(
                core,
                RecordingCommand::Erase {
                    tenant: made.about.tenant,
                    contact,
                    stretch,
                    frees: None,
                },
            )
            .await;
            return Ok(());
        }
        if entry.is_erased() {
            return Ok(());
        }
        let known = entry.stored.clone().unwrap_or_default();
        let (counted, is_short, is_first, can_spread) = core.store.read(|replica, _| {
            let (machine, tenant) = (&replica.0, made.about.tenant);
            let counted = machine.counted_copies(tenant, &known.copies);
            let first = known
                .copies
                .iter()
                .find(|node| machine.nodes().get(node).is_some_and(|row| row.is_up()));
            let can_spread = machine
                .keepers_for(tenant, contact, &known.copies)
                .iter()
                .any(|node| !known.copies.contains(node));
            (
                counted.len(),
                machine.is_short_of_copies(tenant, &counted),
                first == Some(&node),
                can_spread,
            )
        });
        let is_listed = known.copies.contains(&node);
        progress.short_of_copies += u32::from(is_short && is_first);
        let is_misplaced =
            is_first && (is_short && can_spread || !is_short && counted < known.copies.len());
        if is_misplaced
            || is_listed != own.has_file
            || is_listed && self.is_rotten(made, &known, progress).await
        {
            self.repair(core, made, entry.stored.as_ref()).await?;
        }
        Ok(())
    }

    /// Reads this node's copy through, if it is its turn.
    async fn is_rotten(&self, made: &Made, known: &Stored, progress: &mut Progress) -> bool {
        let id = Kind::Call.of(made.about.contact);
        if progress.scrubs_left == 0 || id.contact <= progress.scrubbed {
            return false;
        }
        (progress.scrubbed, progress.scrubs_left) = (id.contact, progress.scrubs_left - 1);
        let copy =
            self.aside(move |files| Ok(files.contents(id)?.as_ref().map(spans::copy_of))).await;
        !matches!(copy, Ok(Some(copy)) if spans::stored(&copy, made.length, Vec::new()).gaps == known.gaps)
    }

    async fn repair(&self, core: &Core, made: &Made, known: Option<&Stored>) -> Result<(), Status> {
        let (contact, node) = (made.about.contact, core.member.node);
        let stored = self.settle(core, made).await;
        let is_surplus = core.store.read(|replica, _| {
            !stored.copies.contains(&node)
                && !replica.0.is_short_of_copies(made.about.tenant, &stored.copies)
        });
        let away: Vec<NodeId> = known
            .iter()
            .flat_map(|known| &known.copies)
            .copied()
            .filter(|node| !core.is_up(*node))
            .collect();
        if let Some(known) = known.filter(|known| {
            !away.is_empty() && (stored.copies.is_empty() || stored.gaps != known.gaps)
        }) {
            // A node that is down may have more, so this is no loss yet.
            tracing::debug!(%contact, ?known.copies, "a recording waits for a node that has a copy");
            return Ok(());
        }
        // The keepers may have failed to fetch what only this node has.
        let own = ask!(self, core, node, inspect, Kind::Call.of(contact).into()).await;
        let is_surplus = is_surplus && own.is_ok_and(|own| !spans::fills_a_gap(&own, &stored));
        if Some(&stored) != known {
            tracing::info!(%contact, copies = ?stored.copies, "the copies of a recording have changed");
            if !self.report(core, RecordingCommand::ReportStored(vec![(contact, stored)])).await {
                return Ok(());
            }
        }
        if is_surplus {
            check_not_alone(core)?;
            self.aside(move |files| files.remove(Kind::Call.of(contact)))
                .await
                .map_err(unavailable)?;
        }
        Ok(())
    }

    /// Puts files into the catalog that it lacks, so that they can be found, held and erased, and expire.
    async fn adopt_strays(&self, core: &Core) -> Result<(), Status> {
        for number in
            self.aside(|files| files.folder.subfolders(Kind::Call)).await.map_err(unavailable)?
        {
            let mut ids = self
                .aside(move |files| files.folder.contacts(Kind::Call, number))
                .await
                .map_err(unavailable)?;
            ids.retain(|id| !core.store.read(|replica, _| replica.0.recordings().contains(id)));
            self.catch_up(core).await?;
            let strays = read_aside(&core.store, move |store| {
                let mut strays = Vec::new();
                for id in ids {
                    strays.extend(catalog::entry(store, id)?.made.is_none().then_some(id));
                }
                Ok(strays)
            });
            for contact in strays.await.map_err(unavailable)? {
                if core.store.read(|replica, _| replica.0.recordings().contains(&contact)) {
                    continue;
                }
                let read = self.aside(move |files| {
                    let Some(contents) = files.contents(Kind::Call.of(contact))? else {
                        return Ok(None);
                    };
                    let length = Millis(
                        spans::copy_of(&contents)
                            .covered
                            .last()
                            .map_or(0, |span| span.to / SAMPLES_PER_MS),
                    );
                    Ok(About::read(&contents.about).map(|about| Made {
                        about,
                        length,
                        scenes: Vec::new(),
                    }))
                });
                match read.await {
                    Ok(Some(made)) => _ = self.report(core, RecordingCommand::Adopt(made)).await,
                    other => {
                        tracing::warn!(%contact, error = ?other.err(), "a file of a recording is in no catalog and cannot be read; it is left alone")
                    }
                }
            }
        }
        Ok(())
    }
}
