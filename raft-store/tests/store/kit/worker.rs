//! Random work on a store, and what it promised: a worker says what was acknowledged, and after a
//! death the promises are compared with what is left.

use std::collections::BTreeMap;
use std::path::Path;

use openraft::storage::{
    IOFlushed, RaftLogReader, RaftLogStorage, RaftSnapshotBuilder, RaftStateMachine,
};
use openraft::type_config::TypeConfigExt;
use tandem_raft_store::faults::Faults;
use tandem_raft_store::{Entry, TypeConfig, Vote};
use tandem_seed::Dice;

use super::stores::try_resume_with;
use super::{Command, TestStore, apply_log, commands, read_log, table_digest, vote};

/// The entry at a position: the same whoever makes it, so that a parent can check a child's log.
pub(crate) fn entry_at(term: u64, index: u64) -> Entry {
    let key = format!("key-{:02}", index % 50);
    let filler = "x".repeat((index * 7919 % 300) as usize);
    let put = Command::put(key.clone(), format!("value-{term}-{index}-{filler}"));
    let batch = match index % 11 {
        3 => vec![put, Command::Finish(key.into())],
        7 => vec![Command::Delete(key.into())],
        _ => vec![put],
    };
    commands(term, index, &batch)
}

/// Uses a store as openraft does, at random.
pub(crate) struct Worker<S> {
    say: S,
    term: u64,
    last: Option<u64>,
    applied: Option<u64>,
}

impl<S: FnMut(String)> Worker<S> {
    /// Begins a term on what the store has. Everything goes to `say`, in words that [`Promises`]
    /// understands: what is done after it was acknowledged, what may lose something before it begins.
    pub(crate) async fn begin(store: &mut TestStore, say: S) -> Self {
        // What was committed is applied first, as openraft does it: it may not be truncated any more.
        if let Some(committed) = store.log.read_committed().await.expect("readable") {
            apply_log(store, committed.index).await;
        }
        let state = store.log.get_log_state().await.expect("readable");
        let mut reader = store.log.get_log_reader().await;
        let vote = reader.read_vote().await.expect("readable");
        let (applied, _) = store.machine.applied_state().await.expect("readable");
        let mut worker = Self {
            say,
            term: vote.map_or(0, |vote| vote.leader_id.term),
            last: state.last_log_id.map(|id| id.index),
            applied: applied.map(|id| id.index),
        };
        worker.save_vote(store).await;
        worker
    }

    async fn save_vote(&mut self, store: &mut TestStore) {
        self.term += 1;
        store.log.save_vote(&vote(self.term, 1)).await.expect("a healthy disk");
        (self.say)(format!("V {}", self.term));
    }

    /// Does one thing.
    pub(crate) async fn step(&mut self, store: &mut TestStore, dice: &mut Dice) {
        match dice.below(100) {
            0..60 => self.append_some(store, dice).await,
            60..66 => self.save_vote(store).await,
            66..82 => self.apply_some(store, dice).await,
            82..88 => self.truncate_some(store, dice).await,
            88..94 => self.purge_some(store, dice).await,
            _ => {
                let mut builder = store.machine.get_snapshot_builder().await;
                builder.build_snapshot().await.expect("a healthy disk");
                (self.say)("S".to_owned());
            }
        }
    }

    /// Several appends in flight at once, as openraft does it.
    async fn append_some(&mut self, store: &mut TestStore, dice: &mut Dice) {
        let mut flying = Vec::new();
        for _ in 0..dice.range(1..5) {
            let first = self.last.map_or(0, |last| last + 1);
            let last = first + dice.below(20);
            let entries: Vec<Entry> =
                (first..=last).map(|index| entry_at(self.term, index)).collect();
            let (sender, done) = TypeConfig::oneshot();
            store.log.append(entries, IOFlushed::signal(sender)).await.expect("a healthy disk");
            flying.push((first, last, done));
            self.last = Some(last);
        }
        for (first, last, done) in flying {
            done.await.expect("an answer").expect("a healthy disk");
            (self.say)(format!("A {} {first} {last}", self.term));
        }
    }

    async fn apply_some(&mut self, store: &mut TestStore, dice: &mut Dice) {
        let from = self.applied.map_or(0, |applied| applied + 1);
        let Some(last) = self.last else { return };
        if last < from {
            return;
        }
        let through = dice.range(from..last + 1);
        let id = read_log(&mut store.log, through..=through).await[0].log_id;
        store.log.save_committed(Some(id)).await.expect("a healthy disk");
        apply_log(store, through).await;
        self.applied = Some(through);
        (self.say)(format!("P {through}"));
    }

    async fn truncate_some(&mut self, store: &mut TestStore, dice: &mut Dice) {
        let from = self.applied.map_or(0, |applied| applied + 1);
        let Some(last) = self.last else { return };
        if last <= from {
            return;
        }
        let after = dice.range(from..last);
        let id = read_log(&mut store.log, after..=after).await[0].log_id;
        (self.say)(format!("t {after}"));
        store.log.truncate_after(Some(id)).await.expect("a healthy disk");
        self.last = Some(after);
        self.save_vote(store).await;
    }

    async fn purge_some(&mut self, store: &mut TestStore, dice: &mut Dice) {
        let state = store.log.get_log_state().await.expect("readable");
        let from = state.last_purged_log_id.map_or(0, |id| id.index + 1);
        let Some(applied) = self.applied else { return };
        if applied <= from + 5 {
            return;
        }
        let upto = dice.range(from..applied - 4);
        let id = read_log(&mut store.log, upto..=upto).await[0].log_id;
        (self.say)(format!("g {upto}"));
        store.log.purge(id).await.expect("a healthy disk");
    }
}

/// What a worker promised so far.
#[derive(Debug, Default, Clone)]
pub(crate) struct Promises {
    /// Term of every acknowledged entry that nobody meant to truncate, purged ones included.
    terms: BTreeMap<u64, u64>,
    vote_term: u64,
    /// The highest index that somebody meant to purge.
    purge_meant: Option<u64>,
    /// The last entry that was committed and applied.
    applied: Option<u64>,
}

impl Promises {
    /// How many entries there ever were.
    pub(crate) fn entries(&self) -> usize {
        self.terms.len()
    }

    pub(crate) fn hear(&mut self, line: &str) {
        let mut words = line.split(' ');
        let kind = words.next().unwrap_or_default();
        let numbers: Vec<u64> = words.map(|word| word.parse().expect("a number")).collect();
        match (kind, &numbers[..]) {
            ("A", [term, first, last]) => {
                self.terms.extend((*first..=*last).map(|index| (index, *term)));
            }
            ("V", [term]) => self.vote_term = *term,
            ("t", [after]) => {
                self.terms.split_off(&(after + 1));
            }
            ("g", [upto]) => self.purge_meant = self.purge_meant.max(Some(*upto)),
            ("P", [index]) => self.applied = Some(*index),
            ("S" | "up", []) => {}
            _ => panic!("a worker said {line:?}"),
        }
    }

    /// Opens the directory and compares: every entry, the vote, and the state, as it is and after what
    /// was committed is applied again. Takes over what else the log has.
    pub(crate) async fn check(&mut self, dir: &Path, faults: Faults) -> Result<(), String> {
        let mut store =
            try_resume_with(dir, faults).map_err(|refused| format!("refused: {refused}"))?;
        let report = store.handle.recovery().clone();
        let purged = report.purged.map(|id| id.index);
        if purged > self.purge_meant {
            return Err(format!("purged {purged:?}, nobody meant that"));
        }
        let vote_term = report.vote.map_or(0, |vote: Vote| vote.leader_id.term);
        if vote_term < self.vote_term {
            return Err(format!("the vote went back to {vote_term} from {}", self.vote_term));
        }
        let log = read_log(&mut store.log, ..).await;
        self.check_log(&log, purged)?;
        self.terms
            .extend(log.iter().map(|entry| (entry.log_id.index, entry.log_id.leader_id.term)));
        self.check_state(&store)?;
        if let Some(applied) = self.applied {
            apply_log(&mut store, applied).await;
            self.check_state(&store)?;
        }
        store.handle.close().await.map_err(|error| error.to_string())
    }

    fn check_log(&self, log: &[Entry], purged: Option<u64>) -> Result<(), String> {
        let in_log: BTreeMap<u64, &Entry> =
            log.iter().map(|entry| (entry.log_id.index, entry)).collect();
        let kept = self.terms.iter().filter(|(index, _)| Some(**index) > purged);
        for (index, term) in kept {
            let Some(entry) = in_log.get(index) else {
                return Err(format!("entry {index} is lost"));
            };
            if **entry != entry_at(*term, *index) {
                return Err(format!("another entry stands at {index}: {}", entry.log_id));
            }
        }
        Ok(())
    }

    /// The rows are what the log up to their position makes.
    fn check_state(&self, store: &TestStore) -> Result<(), String> {
        let (applied, digest) = store.handle.digest();
        let end = applied.map_or(0, |id| id.index + 1);
        let replayed: Vec<Entry> =
            self.terms.range(..end).map(|(index, term)| entry_at(*term, *index)).collect();
        if replayed.len() as u64 != end {
            return Err(format!("the rows go to {applied:?}, and entries before are unknown"));
        }
        if digest != table_digest(&replayed) {
            return Err(format!("the rows at {applied:?} are not what the log makes"));
        }
        Ok(())
    }
}
