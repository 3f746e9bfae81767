//! Compares all objects of a storage with the catalog. The leader does that when it begins to lead, and then daily.
//!
//! It finds the recordings and notes that a restored backup lacks, what a writer has left who died, and what somebody else
//! has deleted. It changes no recording itself: each difference becomes a [`Task::Check`].

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::{ControlFlow, Range},
    time::{Duration, Instant},
};

use jiff::{SignedDuration, Timestamp};
use tandem_cluster::{
    ids::{ContactId, Ordinal, StorageId},
    recording::{sent::Phase, storage::StorageSettings},
};
use tandem_raft_store::Order;
use tandem_routing::time::UtcMillis;
use tonic::Status;

use super::{Activity, Link, Standing, Task, leads, outbox::WAITING_MAX};
use crate::{
    bucket::{
        Cursor, backups,
        names::{self, Object},
    },
    cluster::{
        consensus::Core,
        storage::{GROUP, catalog, read_aside},
    },
    recordings::{Store, unavailable},
    ticks,
};

const LOOK_EVERY: Duration = Duration::from_secs(1);
const AUDIT_EVERY: Duration = Duration::from_secs(24 * 3_600);
/// Then the other storages have their turn.
const PAGES_PER_TURN: usize = 20;
const AGAIN_AFTER: Duration = Duration::from_secs(10);
/// What a restored backup lacks has ids from about its own on, so the audit begins this far before them.
const ORDINALS_BEFORE_BACKUP: u64 = 1_000_000;
/// A backup that has no list after this time will get none.
const UNFINISHED_FOR: SignedDuration = SignedDuration::from_hours(7 * 24);
/// The note of an erasure stays at least this long, because a backup on a node's disk may need it too.
const ERASURES_KEPT_FOR: SignedDuration = SignedDuration::from_hours(30 * 24);

/// The objects of some calls, each with whether it can be read.
type Listed = BTreeMap<Object, bool>;

/// How far the audit of one storage has come. It goes on from there after a failure, and after another leader.
#[derive(Debug)]
struct Audit {
    settings: StorageSettings,
    not_before: Instant,
    /// The calls that are still to be compared, the next ones last. Empty between two audits.
    left: Vec<Range<u64>>,
}

impl Store {
    pub(super) async fn keep_auditing(&self, core: &Core) {
        let (mut audits, mut looks) =
            (BTreeMap::<StorageId, Audit>::new(), ticks::every(LOOK_EVERY));
        loop {
            looks.tick().await;
            let links = self.links(core);
            audits.retain(|_, audit| links.iter().any(|link| link.settings == audit.settings));
            for link in links {
                let audit = audits.entry(link.id()).or_insert_with(|| Audit {
                    settings: link.settings.clone(),
                    not_before: Instant::now(),
                    left: Vec::new(),
                });
                let is_busy = self.sending.outbox.lock().checks() > WAITING_MAX / 10;
                if !leads(core) || is_busy || audit.not_before > Instant::now() {
                    continue;
                }
                let done = self.go_on_auditing(core, &link, &mut audit.left).await;
                link.note(Activity::Audit, &done);
                if done.is_err() {
                    audit.not_before = Instant::now() + AGAIN_AFTER;
                } else if audit.left.is_empty() {
                    audit.not_before = Instant::now() + AUDIT_EVERY;
                }
            }
        }
    }

    async fn go_on_auditing(
        &self,
        core: &Core,
        link: &Link,
        left: &mut Vec<Range<u64>>,
    ) -> Result<(), Status> {
        let standing = link.standing(core).await?;
        let Some(calls) = left.last_mut() else {
            for contact in link.take_missing() {
                self.add_task(contact, link.id(), Task::Check);
            }
            let refounded =
                core.store.read(|replica, _| replica.0.storages().get(&link.id())?.refounded);
            let first =
                refounded.map_or(0, |it| it.ordinal.0.saturating_sub(ORDINALS_BEFORE_BACKUP));
            left.extend([0..first, first..u64::MAX]);
            return if standing == Standing::Owner { remove_leftovers(link).await } else { Ok(()) };
        };
        self.audit_calls(core, link, calls).await?;
        left.retain(|calls| !calls.is_empty());
        Ok(())
    }

    /// Compares the first of these calls, and takes them out of the range.
    async fn audit_calls(
        &self,
        core: &Core,
        link: &Link,
        calls: &mut Range<u64>,
    ) -> Result<(), Status> {
        let (first, mut listed, mut pages) = (calls.start, Listed::new(), 0);
        let mut cursor = Cursor::Behind(names::of_call(Ordinal(first)));
        while !calls.is_empty() && (pages < PAGES_PER_TURN || calls.start == first) {
            let (from, page) = (calls.start, link.vault.bucket.page(names::CALLS, &cursor).await?);
            for version in page.versions {
                if let Some(object) =
                    Object::read(&version.key).filter(|object| object.call.0 >= from)
                {
                    *listed.entry(object).or_default() |= version.is_current;
                }
            }
            // The last call of a page may go on in the next.
            let last = listed.last_key_value().map_or(from, |(object, _)| object.call.0);
            let to = if page.next.is_some() { last.min(calls.end) } else { calls.end };
            let whole: Listed = listed.extract_if(.., |object, _| object.call.0 < to).collect();
            for call in self.differing_calls(core, link.id(), from..to, whole).await? {
                self.add_task(ContactId { group: GROUP, ordinal: call }, link.id(), Task::Check);
            }
            calls.start = to;
            cursor = page.next.unwrap_or(Cursor::Begin);
            pages += 1;
        }
        Ok(())
    }

    async fn differing_calls(
        &self,
        core: &Core,
        storage: StorageId,
        calls: Range<u64>,
        mut listed: Listed,
    ) -> Result<BTreeSet<Ordinal>, Status> {
        self.catch_up(core).await?;
        let compared = read_aside(&core.store, move |store| {
            let mut differing = BTreeSet::new();
            catalog::scan(store, calls, Order::Rising, |contact, entry| {
                let sent = entry
                    .sent
                    .filter(|sent| sent.storage == storage && sent.phase != Phase::Expired);
                for object in sent.iter().flat_map(|sent| Object::all_of(contact.ordinal, sent)) {
                    if listed.remove(&object) != Some(true) {
                        differing.insert(object.call);
                    }
                }
                if differing.len() < WAITING_MAX / 10 {
                    ControlFlow::Continue(())
                } else {
                    ControlFlow::Break(())
                }
            })?;
            differing.extend(listed.keys().map(|object| object.call));
            Ok(differing)
        });
        compared.await.map_err(unavailable)
    }
}

async fn remove_leftovers(link: &Link) -> Result<(), Status> {
    let now = Timestamp::now();
    backups::remove_unfinished(&link.vault, now - UNFINISHED_FOR).await?;
    let oldest = backups::list(&link.vault).await?.first().map_or(now, |backup| backup.made);
    let before = oldest.min(now - ERASURES_KEPT_FOR).as_millisecond();
    link.forget_erasures(UtcMillis(before.try_into().unwrap_or_default())).await
}
