//! Decides when a recording is [tended](super::tending), and finds the work for [sending](super::sending).
//!
//! A recording is looked at as soon as the catalog learns something of it. The whole catalog is swept when the
//! [`Surroundings`] change, and else in a twentieth of the time.

use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use tandem_cluster::{
    ids::ContactId,
    recording::{
        About, RecordingCommand,
        catalog::{Entry, Made},
    },
};
use tandem_routing::time::Millis;
use tonic::Status;

use super::{
    Store,
    spans::{self, SAMPLES_PER_MS},
    surroundings::Surroundings,
    tending::{Own, Progress, check_not_alone},
    unavailable,
};
use crate::{
    cluster::{
        consensus::Core,
        storage::{catalog, read_aside},
    },
    metrics::RECORDINGS_SHORT,
    recording_folder::{Kind, Listing},
    ticks,
};

/// The pause behind a sweep is so many times as long as it took, within these bounds.
const PAUSE_TIMES: u32 = 20;
const PAUSE_MIN: Duration = Duration::from_secs(5);
const PAUSE_MAX: Duration = Duration::from_secs(6 * 3_600);
const LOOK_EVERY: Duration = Duration::from_millis(250);
/// A recording that could not be tended is looked at again after this time, also between two sweeps.
const AGAIN_AFTER: Duration = Duration::from_secs(60);
const AGAIN_MAX: usize = 10_000;
/// How often a node looks for files that the catalog lacks, and for voicemail that it lacks.
const THOROUGH_EVERY: Duration = Duration::from_secs(3_600);
/// One of its files is read through in this time, to find rot.
const SCRUB_EACH: Duration = Duration::from_secs(5);
const ENTRIES_PER_PAGE: usize = 500;

/// What the sweep and the follower of the catalog tell each other.
#[derive(Debug, Default)]
struct Shared {
    around: Mutex<Arc<Surroundings>>,
    /// Something may have changed that only a sweep finds.
    is_sweep_wanted: AtomicBool,
    again: Mutex<BTreeSet<ContactId>>,
}

fn may_tend(core: &Core) -> bool {
    core.lease.is_held() && !core.alone.is_serving()
}

impl Store {
    pub(super) async fn keep_sweeping(&self, core: &Core) {
        let shared = Shared::default();
        RECORDINGS_SHORT.gauge(&[]).set(0);
        tokio::join!(self.keep_following(core, &shared), self.sweep_again_and_again(core, &shared));
    }

    async fn keep_following(&self, core: &Core, shared: &Shared) {
        let (mut looks, mut repeated_at) = (ticks::every(LOOK_EVERY), Instant::now());
        loop {
            looks.tick().await;
            if !may_tend(core) {
                continue;
            }
            let mut touched = core.observed.take_touched();
            if repeated_at.elapsed() >= AGAIN_AFTER {
                touched.contacts.append(&mut shared.again.lock());
                repeated_at = Instant::now();
            }
            let followed = self.follow(core, shared, Vec::from_iter(touched.contacts)).await;
            if touched.all || followed.is_err() {
                shared.is_sweep_wanted.store(true, Ordering::Relaxed);
            }
        }
    }

    async fn follow(
        &self,
        core: &Core,
        shared: &Shared,
        contacts: Vec<ContactId>,
    ) -> Result<(), Status> {
        for some in contacts.chunks(ENTRIES_PER_PAGE) {
            let entries = self.note_steps(core, some.to_vec()).await?;
            let around = Arc::clone(&shared.around.lock());
            let found = self.aside(move |files| {
                let with_own = |(contact, entry): (ContactId, Entry)| {
                    let own = Own::find(&files.folder, None, entry.made.as_ref()?, &around);
                    Some((contact, entry, own))
                };
                Ok(entries.into_iter().filter_map(with_own).collect())
            });
            self.tend_all(
                core,
                shared,
                found.await.map_err(unavailable)?,
                &mut Progress::default(),
            )
            .await?;
        }
        Ok(())
    }

    async fn sweep_again_and_again(&self, core: &Core, shared: &Shared) {
        let (mut progress, mut thorough_at, mut merge_seen) = (Progress::default(), None, None);
        let (mut swept_at, mut took, mut pause) = (None, Duration::ZERO, Duration::from_secs(1));
        loop {
            tokio::time::sleep(pause).await;
            if !may_tend(core) {
                continue;
            }
            pause = PAUSE_MIN;
            self.count_lost_time(core).await;
            let around = Arc::new(Surroundings::of(core));
            if std::mem::replace(&mut *shared.around.lock(), Arc::clone(&around)) != around {
                shared.is_sweep_wanted.store(true, Ordering::Relaxed);
            }
            let is_wanted = shared.is_sweep_wanted.load(Ordering::Relaxed);
            let rest = if is_wanted { took } else { (took * PAUSE_TIMES).min(PAUSE_MAX) };
            let (began, rested) = (Instant::now(), swept_at.map(|at: Instant| at.elapsed()));
            let sweep = async {
                if rested.is_none_or(|rested| rested >= rest) {
                    shared.is_sweep_wanted.store(false, Ordering::Relaxed);
                    progress.scrubs_left =
                        rested.unwrap_or_default().as_secs() / SCRUB_EACH.as_secs();
                    let swept = self.sweep_catalog(core, shared, &around, &mut progress).await;
                    shared.is_sweep_wanted.fetch_or(swept.is_err(), Ordering::Relaxed);
                    (swept_at, took) = (Some(Instant::now()), began.elapsed());
                    swept?;
                }
                self.copy_waiting_messages(core).await;
                // The voicemail of a stint has one copy, and must not wait an hour for the others.
                if around.last_merge != merge_seen
                    || thorough_at.is_none_or(|at: Instant| at.elapsed() >= THOROUGH_EVERY)
                {
                    self.adopt_strays(core).await?;
                    self.sweep_messages(core).await?;
                    (thorough_at, merge_seen) = (Some(began), around.last_merge);
                }
                Ok::<_, Status>(())
            };
            if let Err(status) = sweep.await {
                tracing::debug!(%status, "a sweep through the recordings was broken off");
            }
        }
    }

    /// A restored cluster begins with one voter, whose clock may be wrong. So the members that have yet to join count too.
    async fn count_lost_time(&self, core: &Core) {
        if core.leader() != Some(core.member.node) {
            return;
        }
        let members = core.store.read(|replica, _| {
            let members = replica.0.nodes().iter().filter(|row| row.is_member());
            replica.0.has_uncounted_time().then(|| members.count())
        });
        if members.is_some_and(|members| core.wall_clocks.saying(core.utc()) * 2 > members) {
            self.report(core, RecordingCommand::CountLostTime).await;
        }
    }

    async fn sweep_catalog(
        &self,
        core: &Core,
        shared: &Shared,
        around: &Arc<Surroundings>,
        progress: &mut Progress,
    ) -> Result<(), Status> {
        let (mut from, scrubs, mut listing) = (Some(0), progress.scrubs_left, Listing::default());
        progress.short_of_copies = 0;
        while let Some(first) = from {
            let (folder, own_around) = (self.files.folder.clone(), Arc::clone(around));
            let (now, utc) = (core.keeping_time(), core.utc());
            let page = read_aside(&core.store, move |store| {
                let page = catalog::page(store, first, ENTRIES_PER_PAGE)?;
                let (next, mut found) = (page.last().map(|(id, _)| id.ordinal.0 + 1), Vec::new());
                for (contact, entry) in page {
                    let Some(made) = &entry.made else { continue };
                    listing.move_to(&folder, contact);
                    let own = Own::find(&folder, Some(&listing), made, &own_around);
                    if !own.is_nothing() || !own_around.is_at_rest(&entry, now, utc) {
                        found.push((contact, entry, own));
                    }
                }
                Ok((next, listing, found))
            });
            let found: Vec<(ContactId, Entry, Own)>;
            (from, listing, found) = page.await.map_err(unavailable)?;
            if around.has_storages() {
                let changed = found
                    .iter()
                    .filter(|(contact, entry, _)| self.may_have_step(core, *contact, entry));
                self.note_steps(core, changed.map(|(contact, ..)| *contact).collect()).await?;
            }
            self.tend_all(core, shared, found, progress).await?;
        }
        if progress.scrubs_left == scrubs {
            progress.scrubbed = ContactId::default();
        }
        RECORDINGS_SHORT.gauge(&[]).set(progress.short_of_copies);
        Ok(())
    }

    async fn tend_all(
        &self,
        core: &Core,
        shared: &Shared,
        found: Vec<(ContactId, Entry, Own)>,
        progress: &mut Progress,
    ) -> Result<(), Status> {
        for (contact, entry, own) in found {
            check_not_alone(core)?;
            if let Err(status) = self.tend(core, contact, &entry, &own, progress).await {
                tracing::warn!(%contact, why = status.message(), "a recording could not be erased, deleted or repaired; this node tries again");
                if shared.again.lock().len() < AGAIN_MAX {
                    shared.again.lock().insert(contact);
                }
                core.linearize().await.map_err(unavailable)?;
            }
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
                let is_known = |made: &Made| {
                    core.store.read(|replica, _| replica.0.knows_former_tenant(made.about.tenant))
                };
                match read.await {
                    Ok(Some(made)) if !is_known(&made) => {
                        tracing::warn!(%contact, "a recording is of a tenant that the restored backup lacks; its file is left alone, and does not expire")
                    }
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
