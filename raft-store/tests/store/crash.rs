//! Children that are killed at random moments, or abort at every step on the disk or at planted points,
//! over and over on the same directory. What a child said before it died must be there afterwards.
//!
//! A failing round prints its seed; `TANDEM_SEED=n` runs the test with that seed.

use std::path::Path;
use std::time::Duration;

use openraft::storage::{RaftLogStorage, RaftSnapshotBuilder, RaftStateMachine, StorageHelper};
use tandem_raft_store::faults::{CrashPoint, Faults};
use tandem_raft_store::{
    DirectoryState, Entry, Expected, NoObserver, OpenError, Start, log_id, survey,
};
use tandem_seed::{Dice, seed};

use crate::kit::child::{Assignment, Running, say, start};
use crate::kit::stores::open;
use crate::kit::{
    CLUSTER, Command, Promises, TestStore, Worker, append, apply_log, commands, copy_dir, create,
    entry_at, identity, in_lanes, memory_dir, resume, table_digest, try_resume,
};

/// Rounds that end with a SIGKILL at a random moment.
const KILLED_ROUNDS: u64 = 40;
/// Lives that end at every one of their first steps on the disk: opening has some ten, an append seven.
const STEPS: u64 = 80;
/// As many different histories.
const HISTORIES: u64 = 4;

// ---- the child's side ---------------------------------------------------------------------------

// Goal: a child of this binary plays its role; without one, that a child can be started and heard.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn children_play_their_role() {
    let Some(assignment) = Assignment::of_this_process() else {
        let mut child = start(&Assignment::new("hello", Path::new("."), 7));
        assert_eq!(child.line().as_deref(), Some("hello 7"));
        assert!(child.wait().0.success());
        return;
    };
    match assignment.role.as_str() {
        "hello" => say(format!("hello {}", assignment.seed)),
        "work" => work(&assignment).await,
        "create" => create_and_report(&assignment),
        "close" => append_and_close(&assignment).await,
        "build" => build_large(&assignment).await,
        "install" => install_from_source(&assignment).await,
        "memory" => crate::bounds::use_memory(&assignment).await,
        "fill" => crate::errors::fill_the_disk(&assignment).await,
        role => panic!("unknown role {role}"),
    }
}

fn open_assigned(assignment: &Assignment) -> TestStore {
    let start = match survey(&assignment.dir).expect("readable") {
        DirectoryState::Node(_) => Start::Resume(Expected { cluster: CLUSTER, node: 1 }),
        _ => Start::Create(identity(1)),
    };
    open(&assignment.dir, start, assignment.faults(), NoObserver).expect("a whole directory")
}

/// Works until killed, and says what is done.
async fn work(assignment: &Assignment) {
    let mut store = open_assigned(assignment);
    let mut dice = Dice::new(assignment.seed);
    let mut worker = Worker::begin(&mut store, say).await;
    say("up");
    loop {
        worker.step(&mut store, &mut dice).await;
    }
}

fn create_and_report(assignment: &Assignment) {
    open_assigned(assignment);
    say("created");
}

async fn append_and_close(assignment: &Assignment) {
    let mut store = open_assigned(assignment);
    append(&mut store.log, (0..100).map(|index| entry_at(1, index)).collect())
        .await
        .expect("a healthy disk");
    say("A 1 0 99");
    store.handle.close().await.expect("an orderly stop");
}

/// Enough rows for several frames, then a snapshot.
async fn build_large(assignment: &Assignment) {
    let mut store = open_assigned(assignment);
    let entries = large_entries();
    append(&mut store.log, entries.clone()).await.expect("a healthy disk");
    apply_log(&mut store, entries.len() as u64 - 1).await;
    let mut builder = store.machine.get_snapshot_builder().await;
    builder.build_snapshot().await.expect("a healthy disk");
    say("built");
}

fn large_entries() -> Vec<Entry> {
    (0..200)
        .map(|index| {
            let value = vec![index as u8; 5_000];
            commands(1, index, &[Command::put(format!("large-{index:04}"), value)])
        })
        .collect()
}

/// Takes the snapshot of the store in `source/` into the one in `target/` and installs it.
async fn install_from_source(assignment: &Assignment) {
    let mut source = resume(&assignment.dir.join("source"));
    let snapshot = source
        .machine
        .get_snapshot_builder()
        .await
        .build_snapshot()
        .await
        .expect("a healthy disk")
        .snapshot;
    let start = Start::Resume(Expected { cluster: CLUSTER, node: 1 });
    let target_dir = assignment.dir.join("target");
    let mut target =
        open(&target_dir, start, assignment.faults(), NoObserver).expect("a whole directory");
    let mut receiver = target.handle.receive_snapshot(snapshot.info().clone()).expect("a transfer");
    while receiver.offset() < snapshot.len() {
        let chunk = snapshot.read_chunk(receiver.offset(), 64 * 1024).expect("readable");
        receiver.write(receiver.offset(), &chunk).expect("in order");
    }
    let received = receiver.finish().expect("whole");
    let meta = received.meta();
    target.machine.install_snapshot(&meta, received).await.expect("a healthy disk");
    say("installed");
}

// ---- the parent's side --------------------------------------------------------------------------

fn hear_all(child: &mut Running, promises: &mut Promises) {
    while let Some(line) = child.line() {
        promises.hear(&line);
    }
}

async fn check(promises: &mut Promises, dir: &Path, name: &str) {
    let checked = promises.check(dir, Faults::new()).await;
    checked.unwrap_or_else(|wrong| panic!("{name}: {wrong}"));
}

// Goal: whatever moment a node is killed at, everything that it acknowledged is there again, the
// vote never goes back, and the rows are exactly a prefix of the log.
#[tokio::test]
async fn killed_at_random_moments() {
    let seed = seed();
    let dir = tempfile::tempdir().expect("a directory");
    let mut dice = Dice::new(seed);
    let mut promises = Promises::default();
    for round in 0..KILLED_ROUNDS {
        let name = format!("seed {seed} round {round}");
        let mut child = start(&Assignment::new("work", dir.path(), dice.next_u64()));
        if dice.below(8) == 0 && round > 0 {
            // Somewhere in opening.
            tokio::time::sleep(Duration::from_micros(dice.below(60_000))).await;
        } else {
            for _ in 0..dice.range(2..160) {
                let Some(line) = child.line() else {
                    let (status, stderr) = child.wait();
                    panic!("{name}: the child ended by itself: {status}\n{stderr}");
                };
                promises.hear(&line);
            }
        }
        child.kill();
        hear_all(&mut child, &mut promises);
        drop(child.wait());
        check(&mut promises, dir.path(), &name).await;
    }
    assert!(promises.entries() > 500, "the children did too little to prove anything");
}

// Goal: the same for a death at every single step that a life does on the disk, from opening on, and
// again when the next life dies on what the last one left.
#[test]
fn killed_at_every_step() {
    let seed = seed();
    in_lanes(HISTORIES, async |history| {
        let root = memory_dir();
        let (dir, copy) = (root.path().join("node"), root.path().join("copy"));
        create(&dir).handle.close().await.expect("an orderly stop");
        let mut dice = Dice::new(seed.wrapping_add(history));
        let mut promises = Promises::default();
        for nth in 1..=STEPS {
            let name = format!("seed {seed} history {history} step {nth}");
            let assignment = Assignment::new("work", &dir, dice.next_u64()).crashing_at_step(nth);
            let mut child = start(&assignment);
            hear_all(&mut child, &mut promises);
            assert_aborted(child, &name);
            // Looking at it ends with an orderly stop; the next life is to find what this one left.
            copy_dir(&dir, &copy);
            check(&mut promises, &copy, &name).await;
            std::fs::remove_dir_all(&copy).expect("removable");
        }
        assert!(promises.entries() > 200, "the children did too little to prove anything");
    });
}

// Goal: the same for a death exactly between two steps that recovery must tell apart.
#[tokio::test]
async fn aborted_at_planted_points() {
    let seed = seed();
    let dir = tempfile::tempdir().expect("a directory");
    let mut dice = Dice::new(seed);
    let mut promises = Promises::default();
    let points = [
        CrashPoint::GroupBeforeWrite,
        CrashPoint::GroupBeforeSync,
        CrashPoint::GroupBeforeReport,
        CrashPoint::VoteBeforeMark,
        CrashPoint::MarkHalfWritten,
        CrashPoint::TruncateAfterMark,
        CrashPoint::SnapshotBeforeRename,
    ];
    // The first child makes the directory; a creation that dies has its own test.
    let mut child = start(&Assignment::new("work", dir.path(), dice.next_u64()));
    for _ in 0..20 {
        promises.hear(&child.line().expect("a working child"));
    }
    child.kill();
    hear_all(&mut child, &mut promises);
    drop(child.wait());
    for point in points {
        for nth in [1, 2, 7] {
            let name = format!("seed {seed} {point:?} {nth}");
            let assignment =
                Assignment::new("work", dir.path(), dice.next_u64()).crashing_at(point, nth);
            let mut child = start(&assignment);
            hear_all(&mut child, &mut promises);
            assert_aborted(child, &name);
            check(&mut promises, dir.path(), &name).await;
        }
    }
}

fn assert_aborted(child: Running, name: &str) {
    use std::os::unix::process::ExitStatusExt;
    const SIGABRT: i32 = 6;
    let (status, stderr) = child.wait();
    assert_eq!(status.signal(), Some(SIGABRT), "{name}: {status}\n{stderr}");
}

// Goal: a death in the middle of creation leaves a directory that says so and can be created again;
// one in the middle of an orderly stop loses nothing.
#[tokio::test]
async fn aborted_while_creating_and_closing() {
    for point in [CrashPoint::CreateAfterPreparing, CrashPoint::CreateBeforeReady] {
        let dir = tempfile::tempdir().expect("a directory");
        let child = start(&Assignment::new("create", dir.path(), 0).crashing_at(point, 1));
        assert_aborted(child, "create");
        let refused = try_resume(dir.path()).err().expect("not a node yet");
        assert!(matches!(refused, OpenError::Unfinished { .. }), "{point:?}: {refused}");
        let store = create(dir.path());
        store.handle.close().await.expect("an orderly stop");
    }
    let dir = tempfile::tempdir().expect("a directory");
    let mut child =
        start(&Assignment::new("close", dir.path(), 0).crashing_at(CrashPoint::CloseBeforeMark, 1));
    let mut promises = Promises::default();
    hear_all(&mut child, &mut promises);
    assert_aborted(child, "close");
    check(&mut promises, dir.path(), "close").await;
    assert_eq!(promises.entries(), 100);
}

// Goal: a death while a snapshot is built leaves no half file, and the next one is built whole.
#[tokio::test]
async fn aborted_while_building_a_snapshot() {
    for (point, nth) in [
        (CrashPoint::SnapshotHalfBuilt, 1),
        (CrashPoint::SnapshotHalfBuilt, 3),
        (CrashPoint::SnapshotBeforeRename, 1),
    ] {
        let dir = tempfile::tempdir().expect("a directory");
        let child = start(&Assignment::new("build", dir.path(), 0).crashing_at(point, nth));
        assert_aborted(child, "build");
        let leftovers = std::fs::read_dir(dir.path().join("snapshots")).expect("a shelf").count();
        assert_eq!(leftovers, 1, "{point:?}: the crash should leave a half file");
        let mut store = resume(dir.path());
        assert_eq!(store.handle.recovery().snapshot, None, "{point:?}");
        let left = std::fs::read_dir(dir.path().join("snapshots")).expect("a shelf").count();
        assert_eq!(left, 0, "{point:?}: the half file is still there");
        apply_log(&mut store, 199).await;
        let mut builder = store.machine.get_snapshot_builder().await;
        let built = builder.build_snapshot().await.expect("a healthy disk");
        assert_eq!(built.snapshot.info().header.rows, 200);
        assert_eq!(built.snapshot.info().header.digest, table_digest(&large_entries()));
    }
}

// Goal: a death while a snapshot is installed leaves the old state or the new one, never a mixture; and a snapshot to
// send that others can go on from: none from before the log's begin.
#[tokio::test]
async fn aborted_while_installing_a_snapshot() {
    let old: Vec<Entry> = (0..60).map(|index| entry_at(1, index)).collect();
    let new = large_entries();
    for (point, nth, is_new) in [
        (CrashPoint::InstallHalfway, 1, false),
        (CrashPoint::InstallHalfway, 3, false),
        (CrashPoint::InstallBeforeFlip, 1, false),
        (CrashPoint::InstallAfterFlip, 1, true),
    ] {
        let name = format!("{point:?} {nth}");
        let root = tempfile::tempdir().expect("a directory");
        for (dir, entries) in [("source", &new), ("target", &old)] {
            let mut store = create(&root.path().join(dir));
            append(&mut store.log, entries.clone()).await.expect("a healthy disk");
            apply_log(&mut store, entries.len() as u64 - 1).await;
            let mut builder = store.machine.get_snapshot_builder().await;
            builder.build_snapshot().await.expect("a healthy disk");
            store.handle.close().await.expect("an orderly stop");
        }
        let child = start(&Assignment::new("install", root.path(), 0).crashing_at(point, nth));
        assert_aborted(child, &name);

        let target = root.path().join("target");
        let store = resume(&target);
        let expected = if is_new { &new } else { &old };
        let position = expected.last().map(|entry| entry.log_id);
        assert_eq!(store.handle.digest(), (position, table_digest(expected)), "{name}");
        assert!(store.handle.recovery().stray_rows, "{name}: the crash should leave rows behind");
        store.handle.close().await.expect("an orderly stop");
        let mut again = resume(&target);
        assert!(!again.handle.recovery().stray_rows, "{name}: the rows are still there");
        assert_eq!(again.handle.digest(), (position, table_digest(expected)), "{name}");
        let mut helper = StorageHelper::new(&mut again.log, &mut again.machine).with_id(1);
        let state = helper.get_initial_state().await.expect("a start");
        assert_eq!(state.snapshot_meta.last_log_id, position, "{name}");
    }
}

// Goal: the crash hooks themselves work: a store without a plan reaches every point and lives.
#[tokio::test]
async fn without_a_plan_nothing_crashes() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut store =
        open(dir.path(), Start::Create(identity(1)), Faults::new(), NoObserver).expect("empty");
    append(&mut store.log, vec![entry_at(1, 0), entry_at(1, 1)]).await.expect("a healthy disk");
    store.log.truncate_after(Some(log_id(1, 1, 0))).await.expect("a healthy disk");
    store.handle.close().await.expect("an orderly stop");
    assert!(store.fatals.lock().is_empty());
}
