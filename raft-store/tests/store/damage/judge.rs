//! What an undamaged store has, and what became of a damaged copy.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use openraft::storage::{RaftLogReader, RaftLogStorage, RaftSnapshotBuilder, RaftStateMachine};
use tandem_raft_store::faults::Faults;
use tandem_raft_store::{Entry, Fatal, FatalCause, LogId, OpenError, Pace, Row, StoreError, Vote};

use crate::kit::stores::try_resume_with;
use crate::kit::{
    Command, TestStore, append, apply, apply_log, commands, create, resume, table_digest, vote,
};
use crate::opening::contents;

/// Entries of the damaged store.
pub(super) const ENTRIES: u64 = 240;
/// How far they are applied and purged.
const APPLIED: u64 = 219;
const PURGED: u64 = 79;

/// What an undamaged store has.
pub(super) struct Baseline {
    pub(super) dir: PathBuf,
    log: Vec<Entry>,
    vote: Vote,
    digest: [u8; 16],
    history: Vec<Row>,
}

fn entry_at(index: u64) -> Entry {
    let key = format!("contact-{:03}", index % 70);
    let value = format!("waiting since {index}, {}", "z".repeat((index * 37 % 200) as usize));
    let put = Command::put(key.clone(), value);
    let batch = if index % 5 == 4 { vec![put, Command::Finish(key.into())] } else { vec![put] };
    commands(1 + index / 100, index, &batch)
}

/// Several sessions, so that there are tables, manifests and a write-ahead log with content.
pub(super) async fn baseline(dir: &Path) -> Baseline {
    sessions(dir, &[60, 120, 180, ENTRIES]).await
}

/// The same in so few sessions that no compaction follows: the manifest's last records name the only tables that hold what
/// the last but one left.
pub(super) async fn baseline_without_compaction(dir: &Path) -> Baseline {
    sessions(dir, &[120, 180, ENTRIES]).await
}

/// A store that is closed and opened again behind each of these many entries.
async fn sessions(dir: &Path, ends: &[u64]) -> Baseline {
    let all: Vec<Entry> = (0..ENTRIES).map(entry_at).collect();
    let mut store = create(dir);
    let mut next = 0;
    for (session, through) in ends.iter().copied().enumerate() {
        if session > 0 {
            store = resume(dir);
        }
        append(&mut store.log, all[next as usize..through as usize].to_vec())
            .await
            .expect("a healthy disk");
        store.log.save_vote(&vote(session as u64 + 1, 1)).await.expect("a healthy disk");
        let applied = through.min(APPLIED + 1) - 1;
        store.log.save_committed(Some(all[applied as usize].log_id)).await.expect("healthy");
        apply_log(&mut store, applied).await;
        if session == 1 {
            let mut builder = store.machine.get_snapshot_builder().await;
            builder.build_snapshot().await.expect("a healthy disk");
        }
        if session == 2 {
            let upto: LogId = all[PURGED as usize].log_id;
            store.log.purge(upto).await.expect("a healthy disk");
        }
        if through < ENTRIES {
            store.handle.close().await.expect("an orderly stop");
        }
        next = through;
    }
    store.handle.settle().await.expect("a healthy disk");
    let history = store.handle.history_page(None, 10_000).expect("readable");
    assert!(history.len() > 30, "too little history to prove anything");
    let digest = store.handle.digest().1;
    assert_eq!(digest, table_digest(&all[..=APPLIED as usize]));
    store.handle.close().await.expect("an orderly stop");
    let log = all[PURGED as usize + 1..].to_vec();
    Baseline { dir: dir.to_path_buf(), log, vote: vote(ends.len() as u64, 1), digest, history }
}

/// What became of a damaged copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Outcome {
    /// Refused at open, with a typed error.
    Refused,
    /// Opened, and reading the damaged part, by this test or a compaction, failed with a typed error.
    FoundWhenRead,
    /// Opened, and nothing is missing.
    Harmless,
}

/// Opens a damaged copy and judges; an error is what must never be.
pub(super) async fn judge(
    baseline: &Baseline,
    dir: &Path,
    faults: Faults,
) -> Result<Outcome, String> {
    let before = contents(dir);
    match try_resume_with(dir, faults) {
        Err(refused) => {
            check_refusal(&refused)?;
            demand(before == contents(dir), "the refused directory was changed")?;
            Ok(Outcome::Refused)
        }
        Ok(mut store) => {
            let outcome = judge_opened(baseline, &mut store).await;
            // Stopped by the damage that was found, or in order.
            drop(store.handle.close().await);
            outcome
        }
    }
}

fn demand(holds: bool, otherwise: &str) -> Result<(), String> {
    if holds { Ok(()) } else { Err(otherwise.to_owned()) }
}

fn check_refusal(refused: &OpenError) -> Result<(), String> {
    let fits = matches!(
        refused,
        OpenError::Damaged(_)
            | OpenError::NewerFormat { .. }
            | OpenError::NoStore { .. }
            | OpenError::Unfinished { .. }
            | OpenError::Backup { .. }
            | OpenError::Rows { .. }
    );
    demand(fits, &format!("refused for the wrong reason: {refused:?}"))?;
    let parts = refused.to_string().split("; ").count();
    demand(parts >= 3, &format!("refused without saying what to do: {refused}"))
}

async fn judge_opened(baseline: &Baseline, store: &mut TestStore) -> Result<Outcome, String> {
    if let Err(error) = read_checked(baseline, store).await? {
        // Log, vote and rows were checked at open, so reading them finds nothing. A compaction may meet
        // damage in what nobody reads any more (purged entries, old rows), at any moment.
        let fatal = found(store)?;
        demand(
            fatal.detail.starts_with("background work"),
            &format!("not found at open: {error}"),
        )?;
        return Ok(Outcome::FoundWhenRead);
    }
    if read_history(baseline, store)?.is_ok() {
        return Ok(Outcome::Harmless);
    }
    found(store)?;
    Ok(Outcome::FoundWhenRead)
}

/// Reads what was checked at open. The inner error is the store's own.
async fn read_checked(
    baseline: &Baseline,
    store: &mut TestStore,
) -> Result<std::io::Result<()>, String> {
    let mut reader = store.log.get_log_reader().await;
    let log = match reader.try_get_log_entries(PURGED + 1..).await {
        Ok(log) => log,
        Err(error) => return Ok(Err(error)),
    };
    demand(log == baseline.log, "the log diverged in silence")?;
    match reader.read_vote().await {
        Ok(vote) => demand(vote == Some(baseline.vote), "the vote diverged in silence")?,
        Err(error) => return Ok(Err(error)),
    }
    if let Err(error) = apply_again(store, log).await {
        return Ok(Err(error));
    }
    demand(store.handle.digest().1 == baseline.digest, "the state diverged in silence")?;
    Ok(store.handle.settle().await.map_err(Into::into))
}

/// Applies what was committed behind the rows, as openraft does at a start.
async fn apply_again(store: &mut TestStore, log: Vec<Entry>) -> std::io::Result<()> {
    let (applied, _) = store.machine.applied_state().await?;
    let from = applied.map_or(0, |applied| applied.index + 1);
    let behind = log.into_iter().filter(|entry| (from..=APPLIED).contains(&entry.log_id.index));
    apply(&mut store.machine, behind.collect()).await
}

/// Reads what is not read at open: damage shows here, as the inner error.
fn read_history(baseline: &Baseline, store: &TestStore) -> Result<Result<(), StoreError>, String> {
    let read = store.handle.history_page(None, 10_000);
    let history = match read.and_then(|history| store.handle.scrub(Pace::Full).map(|_| history)) {
        Ok(history) => history,
        Err(error) => return Ok(Err(error)),
    };
    demand(history == baseline.history, "the history diverged in silence")?;
    Ok(Ok(()))
}

/// The store stopped, and says that it is for damage.
fn found(store: &TestStore) -> Result<Arc<Fatal>, String> {
    let fatal = store.handle.fatal().ok_or("it met damage and did not stop")?;
    demand(fatal.cause == FatalCause::Damage, &format!("stopped for the wrong reason: {fatal}"))?;
    Ok(fatal)
}
