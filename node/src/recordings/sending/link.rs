//! This node's way to one storage, and how that has gone lately.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use tandem_cluster::{
    ids::{ContactId, Ordinal, StorageId},
    recording::{sent::Step, storage::StorageSettings},
};
use tonic::Status;

use super::{Task, erasures::Known};
use crate::{
    bucket::{
        Vault,
        names::{self, Object},
    },
    cluster::consensus::Core,
};

/// The claim in the bucket is believed for this long. A cluster whose storage was taken over stops within that time.
const CLAIM_BELIEVED_FOR: Duration = Duration::from_secs(5);
/// A storage that has refused audio gets none for this long. Deletions go on, because they may make room.
const REST_AFTER_FAILURE: Duration = Duration::from_secs(1);
/// A problem that has not come again in this time is over, although nothing has succeeded since.
const PROBLEM_LASTS: Duration = Duration::from_secs(600);
const MISSING_MAX: usize = 100_000;

#[derive(Debug)]
pub(crate) struct Link {
    pub(crate) settings: StorageSettings,
    pub(crate) vault: Vault,
    claim: tokio::sync::Mutex<Option<(Instant, Result<Standing, Status>)>>,
    seen: Mutex<Seen>,
    pub(super) erasures: tokio::sync::Mutex<Known>,
}

#[derive(Debug, Default)]
struct Seen {
    /// `None` while the claim cannot be read.
    standing: Option<Standing>,
    problems: BTreeMap<Activity, (Instant, String)>,
    missing: BTreeSet<ContactId>,
}

/// What this cluster may do in a storage.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Standing {
    Owner,
    /// Another cluster has the claim.
    Reader,
}

/// The kinds of work, each of which can fail while the others succeed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Activity {
    Claim,
    Sending,
    GivingUp,
    Revising,
    Erasures,
    Backups,
    Audit,
}

impl Activity {
    pub(super) const fn of(task: Task) -> Self {
        match task {
            Task::Step(Step::Send) => Self::Sending,
            Task::GiveUpCopy => Self::GivingUp,
            Task::Step(Step::Tidy | Step::Revise | Step::Expire | Step::Leave | Step::Recall) => {
                Self::Revising
            }
            Task::Check => Self::Audit,
        }
    }
}

impl Link {
    pub(super) fn new(vault: Vault, settings: StorageSettings) -> Self {
        Self {
            settings,
            vault,
            claim: <_>::default(),
            seen: <_>::default(),
            erasures: <_>::default(),
        }
    }

    pub(crate) const fn id(&self) -> StorageId {
        self.settings.claim.storage
    }

    pub(crate) async fn standing(&self, core: &Core) -> Result<Standing, Status> {
        let mut known = self.claim.lock().await;
        if let Some((at, standing)) = &*known
            && at.elapsed() < CLAIM_BELIEVED_FOR
        {
            return standing.clone();
        }
        let own = self.settings.claim;
        let standing = match self.vault.claim().await {
            Ok(Some(claim)) if claim == own && own.cluster == core.member.cluster => {
                Ok(Standing::Owner)
            }
            Ok(Some(claim)) if claim.storage == own.storage => Ok(Standing::Reader),
            Ok(_) => Err(Status::failed_precondition(format!(
                "the bucket no longer has this storage's object `claim`; bring it back, or run `tandem storage put {}`",
                self.settings.name
            ))),
            Err(fault) => Err(fault.into()),
        };
        self.seen.lock().standing = standing.as_ref().ok().copied();
        self.note(Activity::Claim, &standing);
        *known = Some((Instant::now(), standing.clone()));
        standing
    }

    pub(super) fn is_read_only(&self, core: &Core) -> bool {
        self.settings.claim.cluster != core.member.cluster
            || self.seen.lock().standing == Some(Standing::Reader)
    }

    pub(super) fn only_read(&self) -> String {
        format!(
            "another cluster has it, so this one only reads; if that one is gone for good, run `tandem storage put {} --take-over`",
            self.settings.name
        )
    }

    /// False while a task would be in vain.
    pub(super) fn admits(&self, task: Task) -> bool {
        let seen = self.seen.lock();
        let has_just_failed = |activity| {
            seen.problems.get(&activity).is_some_and(|(at, _)| at.elapsed() < REST_AFTER_FAILURE)
        };
        match seen.standing {
            Some(Standing::Owner) => !has_just_failed(Activity::of(task)),
            Some(Standing::Reader) => task == Task::Check && !has_just_failed(Activity::Audit),
            // The first task reads the claim. After a failure, the probes do.
            None => !seen.problems.contains_key(&Activity::Claim),
        }
    }

    /// Notes how some work has gone. The log gets only the first of a series of failures.
    pub(crate) fn note<T>(&self, activity: Activity, done: &Result<T, Status>) {
        let (storage, problems) = (&self.settings.name, &mut self.seen.lock().problems);
        let is_new = |(at, _): (Instant, String)| at.elapsed() > PROBLEM_LASTS;
        match done {
            Ok(_) => {
                // One recording that always fails must not fill the log.
                let is_over = |(at, _): &(Instant, String)| {
                    activity == Activity::Claim || at.elapsed() >= REST_AFTER_FAILURE
                };
                if problems.get(&activity).is_some_and(is_over) {
                    problems.remove(&activity);
                    tracing::info!(%storage, ?activity, "a storage works again");
                }
            }
            Err(status) => {
                let why = status.message();
                if problems.insert(activity, (Instant::now(), why.to_owned())).is_none_or(is_new) {
                    tracing::warn!(%storage, ?activity, why, "work in a storage has failed; nothing is lost, and this node tries again");
                }
            }
        }
    }

    /// What an operator should mend.
    pub(super) fn problem(&self, core: &Core) -> Option<String> {
        let (failure, missing) = {
            let seen = self.seen.lock();
            let lasting = seen.problems.values().find(|(at, _)| at.elapsed() < PROBLEM_LASTS);
            (lasting.map(|(_, why)| why.clone()), seen.missing.first().copied())
        };
        let lost = missing.map(|contact| {
            format!("objects of recordings are missing, as of {contact}; check that no lifecycle rule or other program deletes there")
        });
        failure.or_else(|| self.is_read_only(core).then(|| self.only_read())).or(lost)
    }

    pub(super) fn missing(&self) -> usize {
        self.seen.lock().missing.len()
    }

    pub(super) fn note_missing(&self, contact: ContactId) {
        let missing = &mut self.seen.lock().missing;
        if missing.len() < MISSING_MAX && missing.insert(contact) {
            tracing::error!(storage = %self.settings.name, %contact, "objects of a recording are missing; check that no lifecycle rule or other program deletes there");
        }
    }

    /// Gives out the recordings that were missing, to be checked again.
    pub(super) fn take_missing(&self) -> BTreeSet<ContactId> {
        std::mem::take(&mut self.seen.lock().missing)
    }

    pub(super) fn note_whole(&self, contact: ContactId) {
        self.seen.lock().missing.remove(&contact);
    }

    /// The objects of a recording, each with whether it can be read. One that cannot has only old versions.
    pub(super) async fn objects_of(&self, call: Ordinal) -> Result<BTreeMap<Object, bool>, Status> {
        let mut objects = BTreeMap::new();
        for version in self.vault.bucket.versions(&names::of_call(call)).await? {
            if let Some(object) = Object::read(&version.key) {
                *objects.entry(object).or_default() |= version.is_current;
            }
        }
        Ok(objects)
    }

    /// Deletes every version of the chosen objects of a recording.
    pub(super) async fn purge(
        &self,
        call: Ordinal,
        is_chosen: impl Fn(&Object) -> bool + Sync,
    ) -> Result<(), Status> {
        let is_chosen = |key: &str| Object::read(key).is_some_and(|object| is_chosen(&object));
        Ok(self.vault.bucket.purge(&names::of_call(call), is_chosen).await?)
    }
}
