//! Damage everywhere: single bits and bytes changed, files cut, zeroed and removed. Each is refused with a
//! typed error, or harmless: the opened store has the same log, vote, state and history. Never silent
//! divergence, never a panic, and a refused directory is left as it was found.
//!
//! A failure prints file and position; `TANDEM_SEED=n` runs the sweep with that seed.

mod judge;

use std::collections::BTreeMap;
use std::fmt;
use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use openraft::storage::RaftLogStorage;
use parking_lot::Mutex;
use tandem_raft_store::faults::{Faults, Planted};
use tandem_raft_store::{Expected, FatalCause, NoObserver, OpenError, Start, StoppedStore};
use tandem_seed::{Dice, seed};

use self::judge::{Baseline, ENTRIES, Outcome, baseline, baseline_without_compaction, judge};
use crate::kit::stores::{open_with, options};
use crate::kit::{
    CLUSTER, Table, copy_dir, in_lanes, memory_dir, resume, try_resume, vote, wait_until,
};
use crate::opening::contents;

/// A mark file as it was when it spoke of the log only.
const OLDER_MARK_BYTES: usize = 8192;
/// Threads that open damaged copies at the same time.
const LANES: u64 = 4;

/// The kind of a file by its name.
fn kind(name: &str) -> &'static str {
    match name {
        "IDENTITY" => "identity",
        "MARK" => "mark",
        "db/CURRENT" => "current",
        "db/IDENTITY" => "engine identity",
        _ if name.ends_with(".log") => "write-ahead log",
        _ if name.ends_with(".sst") => "table",
        _ if name.starts_with("db/MANIFEST") => "manifest",
        _ if name.starts_with("db/OPTIONS") => "options",
        _ if name.starts_with("snapshots/") => "snapshot",
        _ => "other",
    }
}

/// How many changed bytes and how many shorter versions of a file are tried.
fn tries(kind: &str) -> (u64, u64) {
    match kind {
        "write-ahead log" => (700, 350),
        "manifest" => (400, 250),
        "table" => (60, 30),
        "identity" | "mark" | "current" => (60, 20),
        "snapshot" => (40, 20),
        _ => (6, 3),
    }
}

/// What one file suffers.
#[derive(Debug, Clone, Copy)]
enum Harm {
    /// Bits of one byte are the other way round.
    Changed { at: usize, bits: u8 },
    /// Only so many bytes are left.
    Cut { to: usize },
}

impl Harm {
    /// A single bit half of the time, which is what disks and memory do.
    fn change(dice: &mut Dice, length: usize) -> Self {
        let bits = match dice.below(2) {
            0 => 1 << dice.below(8),
            _ => 1 + dice.below(255) as u8,
        };
        Self::Changed { at: dice.below(length as u64) as usize, bits }
    }

    fn cut(dice: &mut Dice, length: usize) -> Self {
        Self::Cut { to: dice.below(length as u64) as usize }
    }

    fn name(self) -> &'static str {
        match self {
            Self::Changed { .. } => "changed",
            Self::Cut { .. } => "cut",
        }
    }

    fn done_to(self, bytes: &[u8]) -> Vec<u8> {
        let mut bytes = bytes.to_vec();
        match self {
            Self::Changed { at, bits } => bytes[at] ^= bits,
            Self::Cut { to } => bytes.truncate(to),
        }
        bytes
    }
}

impl fmt::Display for Harm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Changed { at, bits } => write!(f, "byte {at} changed by {bits:#04x}"),
            Self::Cut { to } => write!(f, "cut to {to} bytes"),
        }
    }
}

/// How often each kind of file came to what, by what was done to it.
type Tally = BTreeMap<(&'static str, &'static str, Outcome), u32>;

fn count(tally: &Tally, kind: &'static str, harm: &'static str, outcome: Outcome) -> u32 {
    tally.get(&(kind, harm, outcome)).copied().unwrap_or(0)
}

fn print(tally: &Tally) {
    for ((kind, harm, outcome), times) in tally {
        println!("{times:5} {kind}, {harm}: {outcome:?}");
    }
}

/// Damages one file of a copy, and judges what comes of it.
async fn try_damaged(
    baseline: &Baseline,
    dir: &Path,
    name: &str,
    bytes: &[u8],
    faults: Faults,
) -> Result<Outcome, String> {
    copy_dir(&baseline.dir, dir);
    fs::write(dir.join(name), bytes).expect("writable");
    let outcome = judge(baseline, dir, faults).await;
    fs::remove_dir_all(dir).expect("removable");
    outcome
}

// Goal: any single changed byte, anywhere in a data directory, and any file that lost its end, is found
// or harmless.
#[tokio::test]
async fn changed_bytes_and_cut_files_are_found_or_harmless() {
    let seed = seed();
    let root = memory_dir();
    let baseline = baseline(&root.path().join("whole")).await;
    let files = contents(&baseline.dir);
    let mut dice = Dice::new(seed);
    let mut harms = Vec::new();
    for (name, bytes) in files.iter().filter(|(_, bytes)| !bytes.is_empty()) {
        let (changes, cuts) = tries(kind(name));
        harms.extend((0..changes).map(|_| (name, bytes, Harm::change(&mut dice, bytes.len()))));
        harms.extend((0..cuts).map(|_| (name, bytes, Harm::cut(&mut dice, bytes.len()))));
    }
    let tally = Mutex::new(Tally::new());
    in_lanes(LANES, async |lane| {
        let dir = root.path().join(format!("damaged-{lane}"));
        for (name, bytes, harm) in harms.iter().skip(lane as usize).step_by(LANES as usize) {
            let damaged = harm.done_to(bytes);
            let outcome = try_damaged(&baseline, &dir, name, &damaged, Faults::new()).await;
            let outcome =
                outcome.unwrap_or_else(|wrong| panic!("seed {seed}: {name}, {harm}: {wrong}"));
            *tally.lock().entry((kind(name), harm.name(), outcome)).or_default() += 1;
        }
    });
    let tally = tally.into_inner();
    println!("{} damaged copies, 0 diverged in silence:", harms.len());
    print(&tally);
    let of_the_engine = ["write-ahead log", "manifest", "table"];
    let tried = tally.iter().filter(|((kind, ..), _)| of_the_engine.contains(kind));
    let tried: u32 = tried.map(|(_, times)| times).sum();
    assert!(tried >= 2_000, "only {tried} were tried on logs, tables and manifests");
    for kind in ["write-ahead log", "manifest", "table", "identity", "current"] {
        for harm in ["changed", "cut"] {
            let refused = count(&tally, kind, harm, Outcome::Refused);
            assert!(refused > 0, "no {harm} {kind} was ever refused: the sweep proves nothing");
        }
    }
    // Bytes of the marker all count; a mark has a second slot.
    assert_eq!(count(&tally, "identity", "changed", Outcome::Harmless), 0);
    assert_eq!(
        count(&tally, "mark", "changed", Outcome::Refused),
        0,
        "one rotten slot is no damage"
    );
}

// Goal: a manifest that lost its last records, or has zeroes there, is told from one that a crash cut off: the tables
// that they name hold finished contacts, and their write-ahead logs are gone. A store that compares nothing with its mark
// forgets them in silence.
#[tokio::test]
async fn a_manifest_that_lost_its_end_is_found() {
    let root = memory_dir();
    let baseline = baseline_without_compaction(&root.path().join("whole")).await;
    let files = contents(&baseline.dir);
    let manifests: Vec<_> = files.iter().filter(|(name, _)| kind(name) == "manifest").collect();
    let [(name, bytes)] = manifests[..] else { panic!("{} manifests", manifests.len()) };
    let dir = root.path().join("damaged");
    let mut diverged = 0;
    for lost in (1..bytes.len()).step_by(bytes.len() / 60) {
        let kept = bytes.len() - lost;
        let mut zeroed = bytes.clone();
        zeroed[kept..].fill(0);
        for (how, damaged) in [("cut", &bytes[..kept]), ("zeroed", &zeroed)] {
            if damaged == bytes {
                continue;
            }
            let outcome = try_damaged(&baseline, &dir, name, damaged, Faults::new()).await;
            assert_eq!(outcome, Ok(Outcome::Refused), "{name}, {how} at {kept}");
            let careless = Faults::new();
            careless.plant(Planted::MarkIgnored);
            let outcome = try_damaged(&baseline, &dir, name, damaged, careless).await;
            if outcome.is_err_and(|wrong| wrong.contains("in silence")) {
                diverged += 1;
                // Whoever has nothing else left may go on with it, and is told.
                copy_dir(&baseline.dir, &dir);
                fs::write(dir.join(name), damaged).expect("writable");
                let stopped = StoppedStore::<Table>::open(&dir).expect("log and rows are whole");
                let reason = stopped.unreadable_history.as_deref().expect("some is missing");
                assert!(reason.contains("MANIFEST"), "{reason}");
                drop(stopped);
                fs::remove_dir_all(&dir).expect("removable");
            }
        }
    }
    assert!(diverged > 0, "nothing is lost without the mark: the test proves nothing");
}

// Goal: a mark from before manifests were marked is as good as ever, and the next start marks the manifest.
#[tokio::test]
async fn an_older_mark_is_understood() {
    let root = memory_dir();
    let dir = root.path().join("node");
    let baseline = baseline_without_compaction(&dir).await;
    let mark = fs::read(dir.join("MARK")).expect("a mark");
    let older = &mark[..OLDER_MARK_BYTES];
    let damaged = root.path().join("damaged");
    // The first word of the manifest, torn.
    let mut torn = mark.clone();
    torn[OLDER_MARK_BYTES + 30..].fill(0);
    for mark in [older, &torn] {
        let outcome = try_damaged(&baseline, &damaged, "MARK", mark, Faults::new()).await;
        assert_eq!(outcome, Ok(Outcome::Harmless), "{} bytes", mark.len());
    }
    fs::write(dir.join("MARK"), older).expect("writable");
    resume(&dir).handle.close().await.expect("an orderly stop");
    assert_eq!(fs::read(dir.join("MARK")).expect("a mark").len(), mark.len());
}

// Goal: the judge sees a store that compares nothing with its mark, and so takes a lost end of the log for
// a torn write.
#[tokio::test]
async fn a_store_without_its_mark_is_found() {
    let root = memory_dir();
    let baseline = baseline(&root.path().join("whole")).await;
    let mut diverged = 0;
    for (name, bytes) in contents(&baseline.dir) {
        if kind(&name) != "write-ahead log" {
            continue;
        }
        for eighth in 1..8 {
            let cut = &bytes[..bytes.len() * eighth / 8];
            let dir = root.path().join("damaged");
            let outcome = try_damaged(&baseline, &dir, &name, cut, Faults::new()).await;
            outcome.unwrap_or_else(|wrong| panic!("{name}, {eighth}/8: {wrong}"));
            let faults = Faults::new();
            faults.plant(Planted::MarkIgnored);
            let outcome = try_damaged(&baseline, &dir, &name, cut, faults).await;
            diverged += u32::from(outcome.is_err_and(|wrong| wrong.contains("in silence")));
        }
    }
    assert!(diverged > 0, "the planted mistake was not found");
}

// Goal: a compaction that meets damage stops the store as damage (whose advice is to replace the node),
// and not as a disk that may be tried again; whether the mark's thread or a write hears of it first.
#[tokio::test]
async fn damage_that_a_compaction_meets_is_called_damage() {
    let root = memory_dir();
    let baseline = baseline(&root.path().join("whole")).await;
    for (name, mark_interval) in
        [("mark", Duration::from_millis(1)), ("write", Duration::from_secs(3_600))]
    {
        let dir = root.path().join(name);
        copy_dir(&baseline.dir, &dir);
        flip_in_table(&dir.join("db"), "log");
        let fatals = Arc::default();
        let expected = Expected { cluster: CLUSTER, node: 1 };
        let mut options = options(&dir, Start::Resume(expected), &fatals);
        options.mark_interval = mark_interval;
        let mut store =
            open_with(&options, fatals, NoObserver).expect("purged entries are not read");
        let mut term = 10;
        wait_until("the compaction meets the damage", async || {
            term += 1;
            let wrote = name == "mark" || store.log.save_vote(&vote(term, 1)).await.is_ok();
            !wrote || store.handle.fatal().is_some()
        })
        .await;
        let fatal = store.handle.fatal().expect("it stopped");
        assert_eq!(fatal.cause, FatalCause::Damage, "{name}: {fatal}");
        assert!(fatal.detail.contains("block checksum mismatch"), "{name}: {fatal}");
    }
}

/// Flips a bit amid the oldest table of a family. Entries in that of the log are purged, so that only a compaction reads them
/// again.
pub(crate) fn flip_in_table(engine: &Path, family: &str) {
    let db = open_engine_to_look(engine);
    let tables = db.live_files().expect("readable");
    drop(db);
    let tables = tables.into_iter().filter(|table| table.column_family_name == family);
    let oldest = tables.map(|table| table.name).min().expect("a table");
    let path = engine.join(oldest.trim_start_matches('/'));
    let mut bytes = fs::read(&path).expect("readable");
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    // A table of a backup may be the store's own, by another name.
    fs::remove_file(&path).expect("removable");
    fs::write(path, bytes).expect("writable");
}

// Goal: every record's type byte in RocksDB's logs may be damaged in any bit, and the node says so: it
// does not hang (RocksDB would, for some of them).
#[tokio::test]
async fn damaged_record_types_are_found() {
    let root = memory_dir();
    let baseline = baseline(&root.path().join("whole")).await;
    let mut refused = 0;
    for (name, bytes) in contents(&baseline.dir) {
        if !["write-ahead log", "manifest"].contains(&kind(&name)) {
            continue;
        }
        // The framing of RocksDB's logs, of which these small files have one block.
        let mut offset = 0;
        let mut records = 0;
        while offset + 7 <= bytes.len() && records < 12 {
            let length = u16::from_le_bytes([bytes[offset + 4], bytes[offset + 5]]) as usize;
            for bit in 0..8 {
                let dir = root.path().join("damaged");
                copy_dir(&baseline.dir, &dir);
                let mut damaged = bytes.clone();
                damaged[offset + 6] ^= 1 << bit;
                fs::write(dir.join(&name), damaged).expect("writable");
                let what = format!("bit {bit} of the type of record {records} of {name}");
                let outcome = judge(&baseline, &dir, Faults::new()).await;
                let outcome = outcome.unwrap_or_else(|wrong| panic!("{what}: {wrong}"));
                refused += u32::from(outcome == Outcome::Refused);
                fs::remove_dir_all(&dir).expect("removable");
            }
            offset += 7 + length;
            records += 1;
        }
    }
    assert!(refused > 50, "too few were refused to prove anything: {refused}");
}

// Goal: files that are cut, zeroed or gone are found or harmless.
#[tokio::test]
async fn lost_files_are_found_or_harmless() {
    let root = memory_dir();
    let baseline = baseline(&root.path().join("whole")).await;
    let mut tally = Tally::new();
    for (name, bytes) in contents(&baseline.dir) {
        for how in ["cut", "zeroed", "removed", "emptied", "beginning zeroed"] {
            let dir = root.path().join("damaged");
            copy_dir(&baseline.dir, &dir);
            let path = dir.join(&name);
            let mut damaged = bytes.clone();
            match how {
                "cut" => damaged.truncate(bytes.len() / 2),
                "zeroed" => damaged.fill(0),
                "emptied" => damaged.clear(),
                _ => {
                    let end = damaged.len().min(64);
                    damaged[..end].fill(0);
                }
            }
            if how == "removed" {
                fs::remove_file(&path).expect("removable");
            } else {
                fs::write(&path, damaged).expect("writable");
            }
            let outcome = judge(&baseline, &dir, Faults::new()).await;
            let outcome = outcome.unwrap_or_else(|wrong| panic!("{name} {how}: {wrong}"));
            *tally.entry((kind(&name), "lost", outcome)).or_default() += 1;
            fs::remove_dir_all(&dir).expect("removable");
        }
    }
    print(&tally);
    for kind in ["write-ahead log", "manifest", "table", "identity", "current", "mark"] {
        assert!(count(&tally, kind, "lost", Outcome::Refused) >= 3, "a lost {kind} was accepted");
    }
}

// Goal: a log entry that was changed together with RocksDB's own checksum (a bug, not rot) is found
// by the chain.
#[tokio::test]
async fn the_chain_finds_what_block_checksums_cannot() {
    let root = memory_dir();
    for (name, index, change) in [
        ("changed", 150, Change::Flip),
        ("missing", 150, Change::Remove),
        ("swapped", 150, Change::CopyFrom(149)),
        ("last removed", ENTRIES - 1, Change::Remove),
    ] {
        let dir = root.path().join(name);
        baseline(&dir).await;
        tamper(&dir.join("db"), index, change);
        let refused = try_resume(&dir).err().unwrap_or_else(|| panic!("{name}: accepted"));
        let OpenError::Damaged(damage) = &refused else { panic!("{name}: {refused}") };
        assert_eq!(damage.part, tandem_raft_store::DamagedPart::Log, "{name}: {refused}");
    }
}

// Goal: rows that were changed, lost or added together with RocksDB's own checksum are found by the
// digest that was written with them; so is a position that does not belong to them.
#[tokio::test]
async fn the_digest_finds_changed_rows() {
    let root = memory_dir();
    type Tamper = fn(&rocksdb::DB);
    let table: [(&str, Tamper); 4] = [
        ("changed", |db| {
            let (key, mut value) = first_row(db);
            value.push(b'!');
            db.put_cf(db.cf_handle("state").expect("a family"), key, value).expect("writable");
        }),
        ("lost", |db| {
            let (key, _) = first_row(db);
            db.delete_cf(db.cf_handle("state").expect("a family"), key).expect("writable");
        }),
        ("added", |db| {
            let (mut key, value) = first_row(db);
            key.push(b'!');
            db.put_cf(db.cf_handle("state").expect("a family"), key, value).expect("writable");
        }),
        ("position gone", |db| {
            let key = [0, 0, 5];
            db.delete_cf(db.cf_handle("meta").expect("a family"), key).expect("writable");
        }),
    ];
    for (name, tamper) in table {
        let dir = root.path().join(name);
        baseline(&dir).await;
        tamper(&open_engine(&dir.join("db")));
        let refused = try_resume(&dir).err().unwrap_or_else(|| panic!("{name}: accepted"));
        let OpenError::Damaged(damage) = &refused else { panic!("{name}: {refused}") };
        assert_eq!(damage.part, tandem_raft_store::DamagedPart::Rows, "{name}: {refused}");
    }
}

fn first_row(db: &rocksdb::DB) -> (Vec<u8>, Vec<u8>) {
    let state = db.cf_handle("state").expect("a family");
    let mut rows = db.iterator_cf(state, rocksdb::IteratorMode::Start);
    let (key, value) = rows.next().expect("a row").expect("readable");
    (key.into_vec(), value.into_vec())
}

const FAMILIES: [&str; 5] = ["default", "log", "meta", "state", "history"];

fn open_engine(engine: &Path) -> rocksdb::DB {
    rocksdb::DB::open_cf(&rocksdb::Options::default(), engine, FAMILIES).expect("a database")
}

fn open_engine_to_look(engine: &Path) -> rocksdb::DB {
    let options = rocksdb::Options::default();
    rocksdb::DB::open_cf_for_read_only(&options, engine, FAMILIES, false).expect("a database")
}

#[derive(Clone, Copy)]
enum Change {
    Flip,
    Remove,
    CopyFrom(u64),
}

/// Changes a log entry through RocksDB itself.
fn tamper(engine: &Path, index: u64, change: Change) {
    let db = open_engine(engine);
    let log = db.cf_handle("log").expect("a family");
    let key = |index: u64| [&[0_u8, 0][..], &index.to_be_bytes()].concat();
    let read = |index: u64| db.get_cf(log, key(index)).expect("readable").expect("an entry");
    match change {
        Change::Flip => {
            let mut record = read(index);
            let last = record.len() - 1;
            record[last] ^= 1;
            db.put_cf(log, key(index), record).expect("writable");
        }
        Change::Remove => db.delete_cf(log, key(index)).expect("writable"),
        Change::CopyFrom(other) => db.put_cf(log, key(index), read(other)).expect("writable"),
    }
}
