//! The recordings for which something is to be done in a storage.
//!
//! It is only in memory, because the catalog has the truth: a sweep fills it again after a start. Every node notes all
//! steps, also those of other nodes, so that any node can say what waits.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use tandem_cluster::{
    ids::{ContactId, StorageId},
    recording::sent::Step,
};

/// Recordings that a node notes as waiting for storages.
/// At the limit: the others are noted by later sweeps, and the metric shows the limit.
pub(super) const WAITING_MAX: usize = 1_000_000;
/// The pause after a failure doubles from a second up to this.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(32);
const LEFT_TO_THE_FIRST: Duration = Duration::from_secs(120);
/// A write that a dead node has begun may land after an erasure, until its signature ends after a quarter of an hour.
const LATE_WRITES_AFTER: [Duration; 2] = [Duration::from_mins(1), Duration::from_mins(20)];
/// One look passes so many tasks of each kind at most.
const LOOKED_AT_MAX: usize = 2_000;

/// For one recording, an earlier kind replaces a later one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Task {
    /// Compare its objects with the catalog.
    Check,
    Step(Step),
    /// Remove this node's copy of what was sent, or send it if it has more.
    GiveUpCopy,
}

/// In the order in which they are given out.
const TASKS: [Task; 8] = [
    Task::Check,
    Task::Step(Step::Tidy),
    Task::Step(Step::Revise),
    Task::Step(Step::Expire),
    Task::Step(Step::Leave),
    Task::GiveUpCopy,
    Task::Step(Step::Send),
    Task::Step(Step::Recall),
];

/// Which node is to do a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Turn {
    Own,
    /// This node, if the other one has not for long. That one may be unable to reach the storage.
    Second,
    Other,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Job {
    storage: StorageId,
    task: Task,
    turn: Turn,
    since: Instant,
    failures: u8,
    not_before: Instant,
}

impl Job {
    /// Those that have failed are behind the others of their kind, so that they cannot hold them up.
    fn key(&self, contact: ContactId) -> (StorageId, Task, (Turn, u8), ContactId) {
        (self.storage, self.task, (self.turn, self.failures), contact)
    }

    fn is_due(&self, now: Instant) -> bool {
        self.not_before <= now && (self.turn == Turn::Own || self.since + LEFT_TO_THE_FIRST <= now)
    }
}

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Backlog {
    pub(super) waiting: usize,
    /// When the oldest was noted.
    pub(super) since: Option<Instant>,
}

#[derive(Debug, Default)]
pub(super) struct Outbox {
    jobs: BTreeMap<ContactId, Job>,
    /// The jobs that this node may take.
    own: BTreeSet<(StorageId, Task, (Turn, u8), ContactId)>,
    by_age: BTreeMap<StorageId, BTreeSet<(Instant, ContactId)>>,
    running: BTreeMap<ContactId, (StorageId, Task)>,
    checks: usize,
    /// Checks that are not due yet. If this node stops, the daily audit makes up for them.
    later: BTreeSet<(Instant, ContactId, StorageId)>,
}

impl Outbox {
    pub(super) fn is_empty(&self) -> bool {
        self.jobs.is_empty()
    }

    pub(super) fn has(&self, contact: ContactId) -> bool {
        self.jobs.contains_key(&contact)
    }

    /// The number of checks that wait.
    pub(super) const fn checks(&self) -> usize {
        self.checks
    }

    fn remove(&mut self, contact: ContactId) -> Option<Job> {
        let job = self.jobs.remove(&contact)?;
        self.checks -= usize::from(job.task == Task::Check);
        self.own.remove(&job.key(contact));
        self.by_age.entry(job.storage).or_default().remove(&(job.since, contact));
        Some(job)
    }

    fn insert(&mut self, contact: ContactId, job: Job) {
        if job.turn != Turn::Other {
            self.own.insert(job.key(contact));
        }
        self.by_age.entry(job.storage).or_default().insert((job.since, contact));
        self.checks += usize::from(job.task == Task::Check);
        self.jobs.insert(contact, job);
    }

    fn put(
        &mut self,
        contact: ContactId,
        (storage, task, turn): (StorageId, Task, Turn),
        now: Instant,
    ) {
        let new = Job { storage, task, turn, since: now, failures: 0, not_before: now };
        match self.remove(contact) {
            Some(old) if (old.storage, old.task) == (storage, task) => {
                self.insert(contact, Job { turn, ..old })
            }
            Some(old) => self.insert(contact, Job { since: old.since, ..new }),
            // Audio that waits must not keep an erasure out.
            None if self.jobs.len() < WAITING_MAX || task < Task::Step(Step::Expire) => {
                self.insert(contact, new)
            }
            None => {}
        }
    }

    /// Notes the step that a recording's entry asks for now, or that it asks for none.
    pub(super) fn note(
        &mut self,
        contact: ContactId,
        due: Option<(StorageId, Step, Turn)>,
        now: Instant,
    ) {
        match (self.jobs.get(&contact).map(|job| job.task), due) {
            // The entry is looked at again when the check is done.
            (Some(Task::Check), _) | (Some(Task::GiveUpCopy) | None, None) => {}
            (_, Some((storage, step, turn))) => {
                self.put(contact, (storage, Task::Step(step), turn), now)
            }
            (Some(Task::Step(_)), None) => _ = self.remove(contact),
        }
    }

    pub(super) fn add(&mut self, contact: ContactId, storage: StorageId, task: Task, now: Instant) {
        if self.jobs.get(&contact).is_none_or(|job| task < job.task) {
            self.put(contact, (storage, task, Turn::Own), now);
        }
    }

    /// Has a recording checked again after its erasure, for objects that come late (invariant V2).
    pub(super) fn check_later(&mut self, contact: ContactId, storage: StorageId, now: Instant) {
        if self.later.len() < WAITING_MAX {
            self.later.extend(LATE_WRITES_AFTER.map(|after| (now + after, contact, storage)));
        }
    }

    pub(super) fn add_due_checks(&mut self, now: Instant) {
        while let Some(&(_, contact, storage)) = self.later.first().filter(|(due, ..)| *due <= now)
        {
            self.later.pop_first();
            self.add(contact, storage, Task::Check, now);
        }
    }

    /// Gives out tasks until so many run in this storage. Each must be [finished](Self::finish).
    pub(super) fn take(
        &mut self,
        storage: StorageId,
        at_once: usize,
        now: Instant,
        is_admitted: impl Fn(Task) -> bool,
    ) -> Vec<(ContactId, Task)> {
        let room =
            at_once.saturating_sub(self.running.values().filter(|it| it.0 == storage).count());
        let of_kind = |task: Task| {
            let own = self.own.range((storage, task, (Turn::Own, 0), ContactId::default())..);
            let own = own.take_while(move |job| (job.0, job.1) == (storage, task));
            own.take(LOOKED_AT_MAX).map(move |job| (job.3, task))
        };
        let is_due = |(contact, _): &(ContactId, Task)| {
            !self.running.contains_key(contact) && self.jobs[contact].is_due(now)
        };
        let admitted = TASKS.into_iter().filter(|task| is_admitted(*task));
        let due: Vec<_> = admitted.flat_map(of_kind).filter(is_due).take(room).collect();
        self.running.extend(due.iter().map(|(contact, task)| (*contact, (storage, *task))));
        due
    }

    pub(super) fn finish(&mut self, contact: ContactId, is_done: bool, now: Instant) {
        let ran = self.running.remove(&contact);
        // Another task may have taken its place meanwhile.
        if self.jobs.get(&contact).map(|job| (job.storage, job.task)) != ran {
            return;
        }
        if let Some(job) = self.remove(contact)
            && !is_done
        {
            let pause = Duration::from_secs(1 << job.failures.min(16)).min(RETRY_AFTER_MAX);
            let failures = job.failures.saturating_add(1);
            self.insert(contact, Job { failures, not_before: now + pause, ..job });
        }
    }

    pub(super) fn backlog(&self, storage: StorageId) -> Backlog {
        self.by_age.get(&storage).map_or_else(Backlog::default, |jobs| Backlog {
            waiting: jobs.len(),
            since: jobs.first().map(|(since, _)| *since),
        })
    }

    /// Forgets the jobs of storages that were removed.
    pub(super) fn keep_storages(&mut self, is_present: impl Fn(&StorageId) -> bool) {
        let gone = self.by_age.iter().filter(|(storage, _)| !is_present(storage));
        let gone: Vec<_> =
            gone.flat_map(|(_, jobs)| jobs.iter().map(|(_, contact)| *contact)).collect();
        for contact in gone {
            self.remove(contact);
        }
        self.by_age.retain(|storage, _| is_present(storage));
    }
}

#[cfg(test)]
mod tests {
    use tandem_cluster::ids::Ordinal;

    use super::*;

    const STORAGE: StorageId = StorageId(1);

    fn call(number: u64) -> ContactId {
        ContactId { ordinal: Ordinal(number), ..ContactId::default() }
    }

    fn take(outbox: &mut Outbox, at_once: usize, now: Instant) -> Vec<u64> {
        outbox.take(STORAGE, at_once, now, |_| true).iter().map(|(id, _)| id.ordinal.0).collect()
    }

    // Goal: an erasure goes before audio, a recording that fails holds no other up, and another node's step is taken only late.
    #[test]
    fn erasures_go_first_and_failures_last() {
        let (mut outbox, now) = (Outbox::default(), Instant::now());
        for (number, step, turn) in [
            (1, Step::Send, Turn::Own),
            (2, Step::Send, Turn::Own),
            (3, Step::Revise, Turn::Own),
            (4, Step::Revise, Turn::Other),
            (5, Step::Send, Turn::Second),
        ] {
            outbox.note(call(number), Some((STORAGE, step, turn)), now);
        }
        assert_eq!(take(&mut outbox, 2, now), [3, 1]);
        assert_eq!(take(&mut outbox, 2, now), [0; 0]);
        outbox.finish(call(3), true, now);
        outbox.finish(call(1), false, now);
        assert_eq!(outbox.backlog(STORAGE), Backlog { waiting: 4, since: Some(now) });
        assert_eq!(take(&mut outbox, 9, now + RETRY_AFTER_MAX), [2, 1]);
        assert_eq!(take(&mut outbox, 9, now + LEFT_TO_THE_FIRST), [5]);
        outbox.keep_storages(|_| false);
        assert!(outbox.is_empty() && outbox.own.is_empty());
    }

    // Goal: an erased recording is checked twice more, and does not count as waiting until then.
    #[test]
    fn late_writes_are_looked_for() {
        let (mut outbox, now) = (Outbox::default(), Instant::now());
        outbox.check_later(call(1), STORAGE, now);
        for due in LATE_WRITES_AFTER.map(|after| now + after) {
            outbox.add_due_checks(due - Duration::from_secs(1));
            assert!(outbox.is_empty());
            outbox.add_due_checks(due);
            assert_eq!(outbox.take(STORAGE, 9, due, |_| true), [(call(1), Task::Check)]);
            outbox.finish(call(1), true, due);
        }
    }

    // Goal: an erasure that comes while its recording is being sent is neither run beside that, nor forgotten with it.
    #[test]
    fn a_later_step_outlasts_the_running_one() {
        let (mut outbox, now) = (Outbox::default(), Instant::now());
        outbox.note(call(1), Some((STORAGE, Step::Send, Turn::Own)), now);
        assert_eq!(take(&mut outbox, 9, now), [1]);
        outbox.note(call(1), Some((STORAGE, Step::Revise, Turn::Own)), now);
        assert_eq!(take(&mut outbox, 9, now), [0; 0]);
        outbox.finish(call(1), true, now);
        assert_eq!(outbox.take(STORAGE, 9, now, |_| true), [(call(1), Task::Step(Step::Revise))]);
    }
}
