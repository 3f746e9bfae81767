//! The synced-through mark: a small file beside RocksDB that says what was certainly on disk.
//!
//! RocksDB cuts its write-ahead log at the first record that is not whole. After a power loss that
//! is right; after rot, or on a disk that lied about a sync, it silently forgets entries and votes
//! that this node had acknowledged, and such a node could help to elect a leader without them. The
//! mark tells the two apart: log, vote and purge position must be at least what it says.
//!
//! Two slots are written alternately, each with a sequence number and a checksum, so that a torn
//! write costs only the newer one. A mark is written after the sync that it speaks of, never
//! before. Votes are rare and precious: they are in the mark before `save_vote` returns. Log
//! positions follow at most [`crate::limits::MARK_INTERVAL_MS`] later by default, from a thread of their own, so
//! that no append waits for them; within that window after the last mark, rot at the very end of
//! the log looks like a torn tail (its entries are still on the other members of the quorum).
//! How far RocksDB's manifest goes stands in two slots of its own (see `manifest`), which a program
//! that knows nothing of them leaves alone.
//! Before the log is truncated the mark is lowered, durably, else a crash in between would look
//! like a loss.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use parking_lot::{Condvar, Mutex};

use crate::error::{Damage, DamagedPart, Fatal, FatalCause, OpenError};
use crate::format::FormatError;
use crate::format::mark::{
    LogPoint, ManifestPoint, MarkValue, SLOT_BYTES, decode_manifest_mark, decode_mark,
    encode_manifest_mark, encode_mark,
};
use crate::hooks::{CrashPoint, Hooks};
use crate::identity::sync_dir;
use crate::manifest::Manifest;
use crate::types::{DiskId, Vote};

/// Distance between the two slots: they never share a page or a disk sector.
const SLOT_DISTANCE: u64 = 4096;
/// The manifest's slots stand behind the others.
const MANIFEST_OFFSET: u64 = 2 * SLOT_DISTANCE;
const FILE_BYTES: u64 = 4 * SLOT_DISTANCE;

/// What was read from the mark file at open.
#[derive(Debug, Clone, Copy)]
pub(crate) struct MarkFound {
    pub(crate) value: MarkValue,
    sequence: u64,
    /// How far RocksDB's manifest goes at least. None was marked by a program that did not do so.
    pub(crate) manifest: Option<ManifestPoint>,
    manifest_sequence: u64,
    /// One of the two slots did not decode: torn by a crash, or rotten.
    pub(crate) slot_lost: bool,
}

/// Reads the newer valid slot.
pub(crate) fn read(dir: &Path, path: &Path, disk: DiskId) -> Result<MarkFound, OpenError> {
    let bytes = match std::fs::read(path) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            return Err(Damage::new(DamagedPart::Mark, "MARK", "the file is missing").into());
        }
        Err(error) => return Err(OpenError::io("read", path, error)),
    };
    let Some(log) = newer_slot(dir, disk, &bytes, 0, decode_mark)? else {
        return Err(Damage::new(DamagedPart::Mark, "MARK", "nothing was ever written").into());
    };
    let manifest = newer_slot(dir, disk, &bytes, MANIFEST_OFFSET, decode_manifest_mark)?;
    Ok(MarkFound {
        value: log.value,
        sequence: log.sequence,
        manifest: manifest.as_ref().map(|newer| newer.value),
        manifest_sequence: manifest.as_ref().map_or(0, |newer| newer.sequence),
        slot_lost: log.other_lost || manifest.is_some_and(|newer| newer.other_lost),
    })
}

/// The newer of two slots of one kind.
struct Newer<T> {
    value: T,
    sequence: u64,
    /// The other one does not decode.
    other_lost: bool,
}

/// Reads two slots. None if neither was ever written whole.
fn newer_slot<T>(
    dir: &Path,
    disk: DiskId,
    file: &[u8],
    first: u64,
    decode: impl Fn(&[u8]) -> Result<(DiskId, u64, T), FormatError>,
) -> Result<Option<Newer<T>>, OpenError> {
    let mut newest: Option<(DiskId, u64, T)> = None;
    let (mut lost, mut unwritten) = (0, 0);
    for offset in [first, first + SLOT_DISTANCE] {
        let slot = usize::try_from(offset).ok().and_then(|at| file.get(at..at + SLOT_BYTES));
        let Some(slot) = slot.filter(|slot| slot.iter().any(|byte| *byte != 0)) else {
            unwritten += 1;
            continue;
        };
        match decode(slot) {
            Ok(found) if newest.as_ref().is_none_or(|best| best.1 < found.1) => {
                newest = Some(found);
            }
            Ok(_) => {}
            Err(FormatError::Newer { what, found, known }) => {
                return Err(OpenError::NewerFormat { dir: dir.to_path_buf(), what, found, known });
            }
            Err(_) => lost += 1,
        }
    }
    let Some((owner, sequence, value)) = newest else {
        // The first write of all may have been torn.
        if lost < 2 {
            return Ok(None);
        }
        return Err(Damage::new(DamagedPart::Mark, "MARK", "neither slot can be read").into());
    };
    if owner != disk {
        let detail = format!("it belongs to disk {owner}, this directory to disk {disk}");
        return Err(Damage::new(DamagedPart::Mark, "MARK", detail).into());
    }
    Ok(Some(Newer { value, sequence, other_lost: lost + unwritten > 0 }))
}

/// Writes the first mark of a new directory, whose database is in `engine` and closed.
pub(crate) fn create(path: &Path, engine: PathBuf, disk: DiskId) -> Result<(), OpenError> {
    let write = || -> io::Result<()> {
        let manifest = Manifest::new(engine).sync()?;
        let file = File::create_new(path)?;
        file.set_len(FILE_BYTES)?;
        // Both slots are valid from the start, so that a slot that does not decode is always news.
        for (sequence, offset) in [(1, 0), (2, SLOT_DISTANCE)] {
            let slot = encode_mark(disk, sequence, &MarkValue::default());
            file.write_all_at(&slot, offset)?;
            if let Some(point) = &manifest {
                let slot = encode_manifest_mark(disk, sequence, point);
                file.write_all_at(&slot, MANIFEST_OFFSET + offset)?;
            }
        }
        file.sync_all()?;
        sync_dir(path.parent().unwrap_or(Path::new(".")))
    };
    write().map_err(|error| OpenError::io("create", path, error))
}

/// Keeps the mark of a running store.
#[derive(Debug)]
pub(crate) struct Marker {
    /// Taken for as long as a write takes.
    file: Mutex<MarkFile>,
    /// Taken for as long as a look at the manifest, and a sync of what is new in it, take.
    manifest: Mutex<Manifest>,
    /// Taken for moments only: the writer thread publishes here after every sync.
    pending: Mutex<Pending>,
    wake: Condvar,
    writes: AtomicU64,
}

#[derive(Debug)]
struct MarkFile {
    file: File,
    path: PathBuf,
    disk: DiskId,
    sequence: u64,
    on_disk: MarkValue,
    manifest_sequence: u64,
    hooks: Hooks,
}

#[derive(Debug)]
struct Pending {
    value: MarkValue,
    /// Something was published since the mark's thread last looked.
    is_new: bool,
    stopping: bool,
}

/// After so many rounds without news the mark's thread rests: RocksDB has nothing left to flush or compact then.
const QUIET_ROUNDS: u32 = 100;
/// How many intervals it rests before it looks all the same.
const REST_INTERVALS: u32 = 10;

impl Marker {
    /// Opens the file for writing and brings both slots to what was found at open, so that a lost
    /// slot is whole again. `engine` is RocksDB's directory, open for work.
    pub(crate) fn open(
        path: &Path,
        engine: &Path,
        disk: DiskId,
        found: &MarkFound,
        now: MarkValue,
        hooks: Hooks,
    ) -> Result<Self, OpenError> {
        let io_error = |error| OpenError::io("open", path, error);
        let file = OpenOptions::new().read(true).write(true).open(path).map_err(io_error)?;
        if file.metadata().map_err(io_error)?.len() < FILE_BYTES {
            file.set_len(FILE_BYTES).map_err(io_error)?;
            file.sync_all().map_err(io_error)?;
        }
        let mut file = MarkFile {
            file,
            path: path.to_path_buf(),
            disk,
            sequence: found.sequence,
            on_disk: found.value,
            manifest_sequence: found.manifest_sequence,
            hooks,
        };
        let write_error = |message| OpenError::io("write", path, io::Error::other(message));
        let mut manifest = Manifest::new(engine.to_path_buf());
        let point = manifest.sync().map_err(|error| OpenError::io("sync", engine, error))?;
        for _ in 0..2 {
            file.write(&now).map_err(write_error)?;
            if let Some(point) = &point {
                file.write_manifest(point).map_err(write_error)?;
            }
        }
        let pending = Mutex::new(Pending { value: now, is_new: false, stopping: false });
        Ok(Self {
            file: Mutex::new(file),
            manifest: Mutex::new(manifest),
            pending,
            wake: Condvar::new(),
            writes: AtomicU64::new(0),
        })
    }

    /// Notes what a sync made certain; it reaches the file later.
    pub(crate) fn publish(&self, change: impl FnOnce(&mut MarkValue)) {
        let mut pending = self.pending.lock();
        change(&mut pending.value);
        if !std::mem::replace(&mut pending.is_new, true) {
            self.wake.notify_all();
        }
    }

    /// Writes the mark now, with this vote.
    pub(crate) fn write_vote(&self, vote: Vote) -> Result<(), Fatal> {
        self.publish(|value| value.vote = Some(vote));
        self.write_pending()
    }

    /// Lowers the log position, durably, before the log is truncated to `point`. Does nothing if
    /// no mark speaks of more.
    pub(crate) fn lower(&self, point: Option<LogPoint>) -> Result<(), Fatal> {
        // The file first: its holder may be about to write the value that is lowered here.
        let mut file = self.file.lock();
        let value = {
            let mut pending = self.pending.lock();
            let above = |mark: &MarkValue| {
                mark.last.map(|last| last.log_id.index) > point.map(|point| point.log_id.index)
            };
            if above(&pending.value) {
                pending.value.last = point;
            } else if !above(&file.on_disk) {
                return Ok(());
            }
            pending.value
        };
        self.write(&mut file, &value)
    }

    /// Writes the mark now if it has news.
    pub(crate) fn write_pending(&self) -> Result<(), Fatal> {
        let mut file = self.file.lock();
        let value = self.pending.lock().value;
        if value == file.on_disk {
            return Ok(());
        }
        self.write(&mut file, &value)
    }

    /// Makes certain what RocksDB's manifest holds now, and writes it down if it is news.
    pub(crate) fn write_manifest(&self) -> Result<(), Fatal> {
        let fatal = |message| Fatal::new(FatalCause::Mark, message);
        let mut manifest = self.manifest.lock();
        let news =
            manifest.sync().map_err(|error| fatal(format!("RocksDB's manifest: {error}")))?;
        let Some(point) = news else { return Ok(()) };
        self.writes.fetch_add(1, Relaxed);
        self.file.lock().write_manifest(&point).map_err(fatal)
    }

    fn write(&self, file: &mut MarkFile, value: &MarkValue) -> Result<(), Fatal> {
        self.writes.fetch_add(1, Relaxed);
        file.write(value).map_err(|message| Fatal::new(FatalCause::Mark, message))
    }

    /// The loop of the mark's thread: writes when there is news, at most once per `interval`.
    /// `tick` runs once per round; an error ends the loop.
    pub(crate) fn run(
        &self,
        interval: Duration,
        mut tick: impl FnMut() -> Result<(), Fatal>,
    ) -> Result<(), Fatal> {
        let interval = interval.max(Duration::from_millis(1));
        let mut quiet_rounds = 0_u32;
        loop {
            // More news may follow the first: they are written together.
            let has_rested = quiet_rounds >= QUIET_ROUNDS && self.rest(interval * REST_INTERVALS);
            if self.pause(if has_rested { Duration::ZERO } else { interval }) {
                return Ok(());
            }
            let writes = self.writes();
            self.write_pending()?;
            // First whether RocksDB met an error: what it could not sync must not be called certain.
            tick()?;
            self.write_manifest()?;
            quiet_rounds = if self.writes() == writes { quiet_rounds.saturating_add(1) } else { 0 };
        }
    }

    /// Sleeps until something is published, for so long at most; true when nothing was.
    fn rest(&self, most: Duration) -> bool {
        let mut pending = self.pending.lock();
        let deadline = std::time::Instant::now() + most;
        while !pending.is_new && !pending.stopping {
            if self.wake.wait_until(&mut pending, deadline).timed_out() {
                return true;
            }
        }
        false
    }

    /// Sleeps one interval; returns whether the store is stopping.
    fn pause(&self, interval: Duration) -> bool {
        let mut pending = self.pending.lock();
        let deadline = std::time::Instant::now() + interval;
        while !pending.stopping && !interval.is_zero() {
            if self.wake.wait_until(&mut pending, deadline).timed_out() {
                break;
            }
        }
        pending.is_new = false;
        pending.stopping
    }

    /// Ends [`Marker::run`].
    pub(crate) fn stop(&self) {
        self.pending.lock().stopping = true;
        self.wake.notify_all();
    }

    /// What the last sync made certain.
    pub(crate) fn synced(&self) -> MarkValue {
        self.pending.lock().value
    }

    /// How often the mark was written.
    pub(crate) fn writes(&self) -> u64 {
        self.writes.load(Relaxed)
    }
}

impl MarkFile {
    fn write(&mut self, value: &MarkValue) -> Result<(), String> {
        let sequence = self.sequence + 1;
        self.write_slot(0, sequence, &encode_mark(self.disk, sequence, value))?;
        self.sequence = sequence;
        self.on_disk = *value;
        Ok(())
    }

    fn write_manifest(&mut self, point: &ManifestPoint) -> Result<(), String> {
        let sequence = self.manifest_sequence + 1;
        let slot = encode_manifest_mark(self.disk, sequence, point);
        self.write_slot(MANIFEST_OFFSET, sequence, &slot)?;
        self.manifest_sequence = sequence;
        Ok(())
    }

    /// Writes over the older of the two slots that begin at `first`.
    fn write_slot(&self, first: u64, sequence: u64, slot: &[u8]) -> Result<(), String> {
        let explain = |error: io::Error| format!("{}: {error}", self.path.display());
        self.hooks.before_mark()?;
        let offset = first + if sequence.is_multiple_of(2) { SLOT_DISTANCE } else { 0 };
        self.hooks.torn_at(CrashPoint::MarkHalfWritten, || {
            let used = slot.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
            let half = slot.get(..used / 2).unwrap_or_default();
            self.file.write_all_at(half, offset).map_err(explain)
        })?;
        self.file.write_all_at(slot, offset).map_err(explain)?;
        self.file.sync_data().map_err(explain)
    }
}
