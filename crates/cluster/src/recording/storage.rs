//! Storages: buckets of an S3-compatible server, which keep recordings and backups (`docs/operating/storage.md`).
//!
//! The state has their addresses, and the erasures of callers that they must still be told. What a storage has of one
//! recording is in the catalog: see [`super::sent`].

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tandem_routing::{
    name::{CallerNumber, Name},
    table::Table,
    time::{ClusterTime, Millis, UtcMillis},
};

use super::{
    catalog::Fact,
    sent::{Edition, News},
};
use crate::{
    command::{Command, Outcome, Rejection, Reply},
    ids::{ClusterId, ContactId, Ordinal, StorageId, TenantId},
    limits::{STORAGES_MAX, UNSENT_ERASURES_MAX},
    machine::Machine,
    rows::rows,
    seal::Sealed,
    secrets,
};

/// No cluster uses so many ordinals in a millisecond for long.
const ORDINALS_PER_MS_MAX: u64 = 100;
/// The ordinals of the log end at twice this, where those of lone sites begin.
pub const ORDINALS_SKIPPED_MAX: u64 = 1 << 47;
/// A host's clock may be wrong.
const SKIPPED_MS_MAX: u64 = 10 * 365 * super::DAY_MS;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Storage {
    pub settings: StorageSettings,
    /// Where this cluster has begun, if it was restored or recovered since the storage was put.
    pub refounded: Option<Refounded>,
    /// The last erasure of a former cluster that this one has repeated.
    pub repeated: Edition,
}

/// What `tandem storage put` decides.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StorageSettings {
    pub name: Name,
    pub place: Place,
    pub key_id: String,
    pub secret_key: Sealed,
    /// The site at which its data counts as being, for tenants that allow only some.
    pub site: Option<Name>,
    pub takes: Takes,
    pub claim: Claim,
}

/// Where a storage's objects are.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Place {
    pub endpoint: String,
    pub region: String,
    pub bucket: String,
    /// Empty, or it ends with a slash.
    pub prefix: String,
    pub addressing: Addressing,
}

/// Where a request names the bucket. Stored, so only append.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Addressing {
    Path,
    Host,
}

/// What is sent to a storage. Stored, so only append.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Takes {
    Both,
    Recordings,
    Backups,
}

/// Which cluster may change a storage. The bucket has the claim too, and that one counts.
///
/// A restored cluster has the credentials of the former one, which may still run. So it only reads until it takes over.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claim {
    pub storage: StorageId,
    pub cluster: ClusterId,
    /// Counts the clusters that have had the storage, from 1.
    pub generation: u32,
}

/// The time and the ordinal of the state on which a cluster was founded anew.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refounded {
    pub time: ClusterTime,
    pub ordinal: Ordinal,
}

/// An erasure of a caller that a storage must note. Its backups still have the caller, so a restore repeats the erasure.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnsentErasure {
    pub storage: StorageId,
    /// The command that asked for it.
    pub id: Ordinal,
    pub tenant: TenantId,
    pub note: ErasureNote,
}

/// What a storage keeps of the erasure of a caller.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErasureNote {
    /// By name, because a restored cluster may give a later tenant's id to another.
    pub tenant: Name,
    pub spellings: Vec<CallerNumber>,
    pub asked: ClusterTime,
    pub asked_utc: UtcMillis,
}

rows! {
    Storage by StorageId: |row| (TenantId::CLUSTER, row.settings.claim.storage), |id| id.0.to_be_bytes();
    UnsentErasure by (StorageId, Ordinal): |row| (TenantId::CLUSTER, (row.storage, row.id)),
        |(storage, id)| [&storage.0.to_be_bytes()[..], &id.0.to_be_bytes()].concat();
}

/// Stored, so only append.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum StorageCommand {
    Put(StorageSettings),
    /// The name is for the audit.
    Remove {
        storage: StorageId,
        name: Name,
    },
    Report {
        contact: ContactId,
        news: News,
    },
    ReportErasureSent {
        storage: StorageId,
        id: Ordinal,
    },
    /// A storage has this erasure from a former cluster. Without an edition, it is repeated even if it has been before.
    RepeatErasure {
        storage: StorageId,
        edition: Option<Edition>,
        note: ErasureNote,
    },
    /// A storage that is being taken over has calls up to this ordinal, so new calls must get higher ones.
    SkipOrdinals(Ordinal),
}

impl From<StorageCommand> for Command {
    fn from(command: StorageCommand) -> Self {
        super::RecordingCommand::Storage(Box::new(command)).into()
    }
}

impl Takes {
    #[must_use]
    pub const fn recordings(self) -> bool {
        match self {
            Self::Both | Self::Recordings => true,
            Self::Backups => false,
        }
    }

    #[must_use]
    pub const fn backups(self) -> bool {
        match self {
            Self::Both | Self::Backups => true,
            Self::Recordings => false,
        }
    }
}

impl StorageSettings {
    /// What the secret key of a storage of this name is sealed for.
    #[must_use]
    pub fn secret_context(name: &Name) -> Vec<u8> {
        format!("tandem/storage-secret/1/{name}").into_bytes()
    }
}

impl Storage {
    #[must_use]
    pub const fn id(&self) -> StorageId {
        self.settings.claim.storage
    }
}

impl ErasureNote {
    #[must_use]
    pub fn read(bytes: &[u8]) -> Option<Self> {
        postcard::from_bytes(bytes).ok()
    }
}

impl Machine {
    #[must_use]
    pub fn storages(&self) -> &Table<Storage> {
        &self.storages
    }

    #[must_use]
    pub fn storage_named(&self, name: &Name) -> Option<&Storage> {
        self.storages.iter().find(|row| row.settings.name == *name)
    }

    /// The erasures that a storage has yet to note, the oldest first.
    pub fn unsent_erasures(&self, storage: StorageId) -> impl Iterator<Item = &UnsentErasure> {
        self.unsent_erasures.iter().filter(move |row| row.storage == storage)
    }

    /// True when a storage may keep this tenant's recordings.
    #[must_use]
    pub fn takes_recordings(&self, storage: &Storage, tenant: TenantId) -> bool {
        storage.settings.takes.recordings()
            && match &storage.settings.site {
                Some(site) => self.queue.may_keep_recordings(tenant, site),
                None => self.queue.may_keep_recordings_anywhere(tenant),
            }
    }

    /// Where a tenant's next recording goes: to the first by name of the storages that may keep it.
    #[must_use]
    pub fn storage_for(&self, tenant: TenantId) -> Option<&Storage> {
        // The sites that a removed tenant had allowed are not known any more.
        self.tenant_name(tenant)?;
        let allowed = self.storages.iter().filter(|row| self.takes_recordings(row, tenant));
        allowed.min_by_key(|row| row.settings.name.as_str())
    }

    pub(super) fn storage_command(&mut self, command: &StorageCommand) -> Outcome {
        match command {
            StorageCommand::Put(settings) => self.put_storage(settings)?,
            StorageCommand::Remove { storage, .. } => {
                self.storages.remove(storage);
                for id in self.unsent_erasures(*storage).map(|row| row.id).collect::<Vec<_>>() {
                    self.unsent_erasures.remove(&(*storage, id));
                }
            }
            // The nodes must keep their copies of what a storage has got while it was being removed.
            StorageCommand::Report {
                news: News::Sent { sent, .. } | News::Found { sent, .. },
                ..
            } if !self.storages.contains(&sent.storage) => {}
            StorageCommand::Report { contact, news } => {
                self.add_fact(*contact, &Fact::Storage(news.clone()));
            }
            StorageCommand::ReportErasureSent { storage, id } => {
                self.unsent_erasures.remove(&(*storage, *id));
            }
            StorageCommand::SkipOrdinals(Ordinal(last)) if *last >= ORDINALS_SKIPPED_MAX => {
                return Err(Rejection::Malformed("no cluster has had so many calls".into()));
            }
            StorageCommand::SkipOrdinals(Ordinal(last)) => {
                self.skip_ordinals(last.saturating_sub(self.queue.counters().ordinal.0));
            }
            StorageCommand::RepeatErasure { storage, edition, note } => {
                self.repeat_erasure(*storage, *edition, note)?;
            }
        }
        Ok(Reply::Done)
    }

    fn put_storage(&mut self, settings: &StorageSettings) -> Result<(), Rejection> {
        let (id, settings) = (settings.claim.storage, settings.clone());
        if self.storage_named(&settings.name).is_some_and(|row| row.id() != id) {
            return Err(Rejection::Malformed("another storage has got this name meanwhile".into()));
        }
        let row = match self.storages.get(&id) {
            Some(known) => Storage { settings, ..known.clone() },
            None if self.storages.len() >= STORAGES_MAX => {
                let (what, limit) = ("storages".into(), STORAGES_MAX as u64);
                return Err(Rejection::LimitReached { what, limit });
            }
            None => Storage { settings, refounded: None, repeated: Edition::default() },
        };
        self.storages.insert(row);
        Ok(())
    }

    fn repeat_erasure(
        &mut self,
        storage: StorageId,
        edition: Option<Edition>,
        note: &ErasureNote,
    ) -> Result<(), Rejection> {
        let Some(row) =
            self.storages.get(&storage).filter(|row| edition.is_none_or(|it| row.repeated < it))
        else {
            return Ok(());
        };
        // The log's time has gone back to the backup's, so the caller's calls to this cluster would seem to be earlier ones.
        let asked = note.asked.min(row.refounded.map_or(self.now(), |refounded| refounded.time));
        if let Some(tenant) = self.queue.tenant_named(&note.tenant) {
            self.erase_caller_up_to(tenant, &note.spellings, asked)?;
        }
        self.storages.update(&storage, |row| row.repeated = edition.unwrap_or(row.repeated));
        Ok(())
    }

    /// Refuses an erasure that the storages could not be told.
    pub(crate) fn check_room_for_erasure(&self) -> Result<(), Rejection> {
        if self.unsent_erasures.len() + self.storages.len() <= UNSENT_ERASURES_MAX {
            return Ok(());
        }
        let what = "erasures that a storage has not taken yet".into();
        Err(Rejection::LimitReached { what, limit: UNSENT_ERASURES_MAX as u64 })
    }

    pub(crate) fn tell_storages_of_erasure(
        &mut self,
        tenant: TenantId,
        spellings: &[CallerNumber],
    ) {
        let Some(name) = self.tenant_name(tenant) else { return };
        let (id, asked) = (self.queue.counters().ordinal, self.now());
        let (spellings, asked_utc) = (spellings.to_vec(), self.utc_at(asked));
        let note = ErasureNote { tenant: name, spellings, asked, asked_utc };
        for storage in self.storages.iter().map(Storage::id).collect::<Vec<_>>() {
            self.unsent_erasures.insert(UnsentErasure { storage, id, tenant, note: note.clone() });
        }
    }

    pub(crate) fn reseal_storages(&mut self, new: &BTreeMap<[u8; 24], &Sealed>) {
        secrets::replace(&mut self.storages, new);
    }

    pub(crate) fn note_refounding_in_storages(&mut self) {
        let refounded = Refounded { time: self.now(), ordinal: self.queue.counters().ordinal };
        for storage in self.storages.iter().map(Storage::id).collect::<Vec<_>>() {
            self.storages.update(&storage, |row| row.refounded = Some(refounded));
        }
    }

    /// Skips the ordinals that an earlier restore of the same backup may have used in a storage. `age` is the backup's.
    pub(crate) fn skip_ordinals_in_storages(&mut self, age: Millis) {
        if !self.storages.is_empty() {
            self.skip_ordinals(age.0.min(SKIPPED_MS_MAX) * ORDINALS_PER_MS_MAX);
        }
    }

    fn skip_ordinals(&mut self, mut left: u64) {
        while left > 0 {
            let some = u32::try_from(left).unwrap_or(u32::MAX);
            self.queue.reserve_ordinals(some);
            left -= u64::from(some);
        }
    }
}
