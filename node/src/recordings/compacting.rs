//! Makes this node's copies compact, for tenants who have chosen that.

use std::{
    collections::BTreeMap,
    io,
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use tandem_cluster::{ids::ContactId, recording::catalog::Entry};
use tandem_proto::cluster::v1::{StoredPiece, StoredSpan};
use tandem_routing::time::Millis;
use tokio::{sync::Semaphore, task::JoinSet};
use tonic::Status;

use super::{
    Store,
    file::Contents,
    opus::{self, COMPACT_TAKE, PAUSES_TAKE},
    render::Stereo,
    spans, unavailable,
};
use crate::{cluster::consensus::Core, recording_folder::Kind, ticks};

/// A file that takes no more than this is compact. The rest is for its head and its pauses.
const BYTES_PER_HOUR_MAX: u64 = 12_000_000;
const FURTHER_BYTES: u64 = 2_000;
/// A copy that a storage is to get waits so long. It is usually sent and removed by then, so only its sender encodes it.
const LEFT_TO_THE_SENDER: Duration = Duration::from_secs(30);
/// Recordings that wait here. The next sweep finds the others.
const WAITING_MAX: usize = 100_000;
/// The relay records a moment beyond the end that the log has noted.
const BEYOND_THE_END: Millis = Millis(10_000);
const LOOK_EVERY: Duration = Duration::from_millis(250);

#[derive(Debug)]
pub(super) struct Compacting {
    /// Each with the time from which it may be worked on.
    waiting: Mutex<BTreeMap<ContactId, Instant>>,
    turns: Arc<Semaphore>,
}

/// Half of the processors at most, and at a lower priority.
fn at_once() -> usize {
    std::thread::available_parallelism().map_or(1, |cores| cores.get().div_ceil(2))
}

impl Default for Compacting {
    fn default() -> Self {
        Self { waiting: Mutex::default(), turns: Arc::new(Semaphore::new(at_once())) }
    }
}

pub(super) fn is_compact(file_bytes: u64, length: Millis) -> bool {
    file_bytes <= length.0 * BYTES_PER_HOUR_MAX / 3_600_000 + FURTHER_BYTES
}

/// What is left of `spans` without `others`. Both are sorted.
fn without(spans: &[StoredSpan], others: &[StoredSpan]) -> Vec<StoredSpan> {
    let mut left = Vec::new();
    for span in spans {
        let mut from = span.from;
        for other in others.iter().filter(|other| other.from < span.to) {
            if from < other.from {
                left.push(StoredSpan { from, to: other.from });
            }
            from = from.max(other.to);
        }
        if from < span.to {
            left.push(StoredSpan { from, to: span.to });
        }
    }
    left
}

/// The same audio, pauses and gaps in compact pieces. What is compact already is not encoded again. `None` if all is.
pub(super) fn compact_pieces(
    contents: &Contents,
    length: Millis,
) -> io::Result<Option<Vec<StoredPiece>>> {
    if contents.pieces.keys().all(|id| id.take >= PAUSES_TAKE) {
        return Ok(None);
    }
    let copy = spans::copy_of(contents);
    let compact = contents.pieces.keys().filter(|id| id.take == COMPACT_TAKE);
    let compact: Vec<_> = compact
        .map(|id| StoredSpan { from: id.start, to: id.start + u64::from(id.samples) })
        .collect();
    let due = without(&copy.covered, &compact);
    let pause = |span: &StoredSpan| StoredPiece {
        take: PAUSES_TAKE,
        start: span.from,
        samples: u32::try_from(span.to - span.from).unwrap_or(u32::MAX),
        ..StoredPiece::default()
    };
    let mut pieces: Vec<_> = copy.paused.iter().map(pause).collect();
    let (mut stereo, mut given) = (Stereo::new(length + BEYOND_THE_END, Vec::new()), 0);
    let mut encode_before = |stereo: &mut Stereo, pieces: &mut Vec<StoredPiece>, start: u64| {
        while let Some(chunk) = stereo.chunk_before(start) {
            let end = given + chunk.len() as u64 / 2;
            for span in due.iter().filter(|span| span.from < end && given < span.to) {
                let (from, to) = (span.from.max(given), span.to.min(end));
                let audio = &chunk[2 * (from - given) as usize..2 * (to - given) as usize];
                pieces.push(opus::encode(from, audio)?);
            }
            given = end;
        }
        Ok::<_, io::Error>(())
    };
    for piece in contents.read() {
        let piece = piece?;
        encode_before(&mut stereo, &mut pieces, piece.start)?;
        if piece.take == COMPACT_TAKE {
            pieces.push(piece);
        } else {
            stereo.add(piece)?;
        }
    }
    encode_before(&mut stereo, &mut pieces, u64::MAX)?;
    Ok(Some(pieces))
}

impl Store {
    pub(super) fn compact_later(&self, contact: ContactId, entry: &Entry, core: &Core) {
        let is_to_be_sent = core.store.read(|replica, _| {
            replica
                .0
                .storage_step(entry, replica.0.now(), replica.0.utc_at(replica.0.now()))
                .is_some()
        });
        let wait = if is_to_be_sent { LEFT_TO_THE_SENDER } else { Duration::ZERO };
        let mut waiting = self.compacting.waiting.lock();
        if waiting.len() < WAITING_MAX {
            waiting.entry(contact).or_insert_with(|| Instant::now() + wait);
        }
    }

    /// Compacts this node's copy if its tenant wants that. What is under a legal hold stays as it was recorded.
    pub(super) async fn compact(&self, core: &Core, entry: &Entry) -> Result<(), Status> {
        let Entry { made: Some(made), is_held: false, .. } = entry else { return Ok(()) };
        let (contact, length) = (made.about.contact, made.length);
        let is_wanted = core.store.read(|replica, _| {
            replica.0.queue().compacts_recordings(made.about.tenant)
                && !replica.0.recordings().contains(&contact)
                && !replica.0.contests().contains(&contact)
        });
        if !is_wanted {
            return Ok(());
        }
        let turn = Arc::clone(&self.compacting.turns).acquire_owned().await.map_err(unavailable)?;
        let id = Kind::Call.of(contact);
        let encoded = self.aside(move |files| {
            let (_turn, Some(contents)) = (turn, files.contents(id)?) else { return Ok(None) };
            Ok(compact_pieces(&contents, length)?.map(|pieces| (contents, pieces)))
        });
        let Some((contents, pieces)) = encoded.await.map_err(unavailable)? else { return Ok(()) };
        // That has taken a while, and a hold may have come.
        if self.current_entry(core, contact).await?.is_held {
            return Ok(());
        }
        // Running calls need the same lock, so this must not give way.
        self.on_disk(move |files| files.replace(id, &contents, pieces)).await.map_err(unavailable)
    }

    pub(super) async fn keep_compacting(self: &Arc<Self>, core: &Arc<Core>) {
        let (mut looks, mut running) = (ticks::every(LOOK_EVERY), JoinSet::new());
        loop {
            tokio::select! {
                _ = looks.tick() => {}
                Some(_) = running.join_next() => {}
            }
            while running.len() < at_once() {
                let mut waiting = self.compacting.waiting.lock();
                let due = waiting.first_entry().filter(|first| *first.get() <= Instant::now());
                let Some((contact, _)) = due.map(|first| first.remove_entry()) else { break };
                let (own, core) = (Arc::clone(self), Arc::clone(core));
                running.spawn(async move {
                    if let Err(status) = own.compact_if_here(&core, contact).await {
                        tracing::warn!(%contact, why = status.message(), "a recording was not made compact; this node tries again");
                    }
                });
            }
        }
    }

    async fn compact_if_here(&self, core: &Core, contact: ContactId) -> Result<(), Status> {
        let is_here = self.aside(move |files| Ok(files.folder.has(Kind::Call.of(contact))));
        if !is_here.await.map_err(unavailable)? {
            return Ok(());
        }
        let entry = self.current_entry(core, contact).await?;
        self.compact(core, &entry).await
    }
}
