//! `Storages`: the buckets that keep recordings and backups.

use futures_util::future::join_all;
use tandem_cluster::{
    ids::{Ordinal, StorageId},
    recording::storage::{
        Addressing, Claim, ORDINALS_SKIPPED_MAX, Place, StorageCommand, StorageSettings, Takes,
    },
};
use tandem_proto::api::v1 as api;
use tandem_routing::name::Name;
use tonic::{Request, Response, Status};

use crate::{
    api::{Api, name, name_if_any},
    bucket::{
        Cursor, Fault, Vault,
        names::{self, Object},
        place::{self, DEFAULT_REGION},
        trial,
    },
    entropy::random_u128,
    recordings::sending::storages,
    rpc::storages_server::Storages,
    view::storages::{ADDRESSINGS, TAKES, shown},
};

const CURRENT: i32 = api::Consistency::Linearizable as i32;

fn one_of<T: Copy>(field: &str, words: &[(&str, T)], given: &str) -> Result<T, Status> {
    words.iter().find(|(word, _)| *word == given).map(|(_, value)| *value).ok_or_else(|| {
        let words: Vec<_> = words.iter().map(|(word, _)| *word).collect();
        Status::invalid_argument(format!("{field} must be one of {}", words.join(", ")))
    })
}

fn unchanged(why: impl std::fmt::Display) -> Status {
    Status::failed_precondition(format!("nothing was changed: {why}"))
}

/// The place of a request, with the present one's parts for those that it leaves out.
fn place(asked: &api::PutStorageRequest, present: Option<&Place>) -> Result<Place, Status> {
    let part =
        |given: &Option<String>, present: Option<&String>| given.as_ref().or(present).cloned();
    let needed = |field: &str| Status::invalid_argument(format!("a new storage needs its {field}"));
    let addressing = asked.addressing.as_ref().map(|word| one_of("addressing", &ADDRESSINGS, word));
    let place = Place {
        endpoint: part(&asked.endpoint, present.map(|it| &it.endpoint))
            .ok_or_else(|| needed("endpoint"))?,
        bucket: part(&asked.bucket, present.map(|it| &it.bucket))
            .ok_or_else(|| needed("bucket"))?,
        region: part(&asked.region, present.map(|it| &it.region))
            .unwrap_or(DEFAULT_REGION.to_owned()),
        prefix: part(&asked.prefix, present.map(|it| &it.prefix)).unwrap_or_default(),
        addressing: addressing
            .transpose()?
            .or(present.map(|it| it.addressing))
            .unwrap_or(Addressing::Path),
    };
    place::checked(&place).map_err(Status::invalid_argument)
}

/// The first call from this one on of which a storage has an object.
async fn call_from(vault: &Vault, first: u64) -> Result<Option<u64>, Fault> {
    let mut next = Some(Cursor::Behind(names::of_call(Ordinal(first))));
    while let Some(from) = next {
        let page = vault.bucket.page(names::CALLS, &from).await?;
        let mut calls =
            page.versions.iter().filter_map(|version| Some(Object::read(&version.key)?.call.0));
        if let Some(call) = calls.find(|call| *call >= first) {
            return Ok(Some(call));
        }
        next = page.next;
    }
    Ok(None)
}

/// The highest ordinal of the log that a storage has. Lists only go forwards, so this halves the range.
async fn last_call(vault: &Vault) -> Result<Ordinal, Fault> {
    let (mut found, mut end) = (0, ORDINALS_SKIPPED_MAX);
    while end - found > 1 {
        let middle = found.midpoint(end);
        match call_from(vault, middle).await?.filter(|call| *call < end) {
            Some(call) => found = call,
            None => end = middle,
        }
    }
    Ok(Ordinal(found))
}

impl Api {
    async fn storage_named(&self, name: &Name) -> Result<Option<StorageSettings>, Status> {
        let found =
            self.read(CURRENT, |machine| Some(machine.storage_named(name)?.settings.clone()));
        Ok(found.await?.1)
    }

    async fn existing_storage(&self, text: &str) -> Result<StorageSettings, Status> {
        let name = name("name", text)?;
        self.storage_named(&name).await?.ok_or_else(|| {
            Status::not_found(format!(
                "there is no storage {name}; `tandem storage list` shows them"
            ))
        })
    }

    async fn site_of_storage(&self, text: &str) -> Result<Option<Name>, Status> {
        let Some(site) = name_if_any("site", text)? else { return Ok(None) };
        let (_, found) = self
            .read(CURRENT, |machine| Some(machine.queue().site_named(&site)?.name.clone()))
            .await?;
        found.map(Some).ok_or_else(|| {
            Status::not_found(format!("there is no site {site}; `tandem site list` shows them"))
        })
    }

    async fn settings_of_storage(
        &self,
        asked: &api::PutStorageRequest,
        name: Name,
        present: Option<&StorageSettings>,
    ) -> Result<StorageSettings, Status> {
        let needed =
            |what: &str| Status::invalid_argument(format!("a new storage needs its {what}"));
        let place = place(asked, present.map(|it| &it.place))?;
        let key_id = asked
            .key_id
            .as_ref()
            .or(present.map(|it| &it.key_id))
            .ok_or_else(|| needed("key id"))?;
        place::check_credential("key id", key_id).map_err(Status::invalid_argument)?;
        let secret_key = match (&asked.secret_key, present) {
            (Some(secret), _) => {
                place::check_credential("secret key", secret).map_err(Status::invalid_argument)?;
                self.seal(&StorageSettings::secret_context(&name), secret.as_bytes())?
            }
            (None, Some(present)) => present.secret_key.clone(),
            (None, None) => return Err(needed("secret key")),
        };
        let site = match &asked.site {
            Some(site) => self.site_of_storage(site).await?,
            None => present.and_then(|it| it.site.clone()),
        };
        let takes = asked.takes.as_ref().map(|word| one_of("takes", &TAKES, word)).transpose()?;
        let cluster = self.core()?.member.cluster;
        let new = Claim { storage: StorageId(random_u128()), cluster, generation: 1 };
        Ok(StorageSettings {
            name,
            place,
            key_id: key_id.clone(),
            secret_key,
            site,
            takes: takes.or(present.map(|it| it.takes)).unwrap_or(Takes::Both),
            claim: present.map_or(new, |it| it.claim),
        })
    }

    /// Decides whose the place is, and writes that into the bucket.
    async fn claim_storage(
        &self,
        asked: &api::PutStorageRequest,
        settings: &StorageSettings,
        present: Option<&StorageSettings>,
    ) -> Result<Claim, Status> {
        let (core, vault) = (self.core()?, self.recordings.vault(settings)?);
        let checks = trial::run(&vault.bucket).await;
        if let Some(failed) = checks.iter().find(|check| !check.failure.is_empty()) {
            return Err(unchanged(&failed.failure));
        }
        let found = vault.claim().await.map_err(|fault| match fault {
            Fault::Unreadable(_) => unchanged(
                "a cluster with another cluster key uses this place; choose another prefix",
            ),
            other => unchanged(other),
        })?;
        let is_moved = present.is_some_and(|present| {
            found.map_or(present.place != settings.place, |found| {
                found.storage != present.claim.storage
            })
        });
        if is_moved {
            return Err(unchanged(
                "the new place does not have this storage's objects; copy them all there first, or add it under another name",
            ));
        }
        let is_twin = |other: &StorageSettings| {
            other.name != settings.name
                && found.is_some_and(|found| found.storage == other.claim.storage)
        };
        if let Some(twin) = storages(&core).into_iter().find(is_twin) {
            return Err(unchanged(format!("the storage {} is at this place already", twin.name)));
        }
        let (known, cluster) = (found.unwrap_or(settings.claim), core.member.cluster);
        let claim = if known.cluster == cluster {
            known
        } else if asked.take_over {
            Claim { cluster, generation: known.generation + 1, ..known }
        } else if present.is_some() {
            // It gets new credentials, and goes on reading.
            return Ok(Claim { storage: known.storage, ..settings.claim });
        } else {
            return Err(unchanged(
                "another cluster has this place; choose another prefix, or add --take-over if that cluster is gone for good",
            ));
        };
        if found != Some(claim) {
            vault.put_claim(claim).await.map_err(unchanged)?;
        }
        Ok(claim)
    }
}

#[tonic::async_trait]
impl Storages for Api {
    async fn list(
        &self,
        request: Request<api::ListStoragesRequest>,
    ) -> Result<Response<api::ListStoragesReply>, Status> {
        let (as_of, ()) = self.read(request.get_ref().consistency, |_| ()).await?;
        let storages = self.recordings.storages_shown(&*self.core()?);
        Ok(Response::new(api::ListStoragesReply { as_of: Some(as_of), storages }))
    }

    async fn put(
        &self,
        request: Request<api::PutStorageRequest>,
    ) -> Result<Response<api::Storage>, Status> {
        let asked = request.into_inner();
        let name = name("name", &asked.name)?;

        let present = self.storage_named(&name).await?;
        let settings = self.settings_of_storage(&asked, name, present.as_ref()).await?;
        let claim = self.claim_storage(&asked, &settings, present.as_ref()).await?;
        if present.is_none() && claim.generation > 1 {
            let last = last_call(&self.recordings.vault(&settings)?).await?;
            self.propose(StorageCommand::SkipOrdinals(last).into(), String::new()).await?;
        }
        let settings = StorageSettings { claim, ..settings };
        let read_only = claim.cluster != self.core()?.member.cluster;
        let reply = api::Storage { read_only, ..shown(&settings) };
        self.propose(StorageCommand::Put(settings).into(), String::new()).await?;
        Ok(Response::new(reply))
    }

    async fn test(
        &self,
        request: Request<api::TestStorageRequest>,
    ) -> Result<Response<api::TestStorageReply>, Status> {
        let (core, settings) =
            (self.core()?, self.existing_storage(&request.get_ref().name).await?);
        let members: Vec<_> = core.store.read(|replica, _| {
            let members = replica.0.nodes().iter().filter(|node| node.is_member());
            members.map(|node| (node.id, node.name.to_string())).collect()
        });
        let trials = members
            .iter()
            .map(|(node, _)| self.recordings.try_storage_at(&core, *node, settings.name.as_str()));
        let trials = join_all(trials).await;
        let nodes = members
            .into_iter()
            .zip(trials)
            .map(|((_, node), checks)| api::StorageTrial { node, checks });
        Ok(Response::new(api::TestStorageReply { nodes: nodes.collect() }))
    }

    async fn remove(
        &self,
        request: Request<api::RemoveStorageRequest>,
    ) -> Result<Response<api::RemoveStorageReply>, Status> {
        let asked = request.into_inner();
        let settings = self.existing_storage(&asked.name).await?;
        let (storage, name) = (settings.claim.storage, settings.name.clone());
        if !asked.forget {
            let (_, unsent) =
                self.read(CURRENT, |machine| machine.unsent_erasures(storage).count()).await?;
            if unsent > 0 {
                return Err(unchanged(format!(
                    "{name} has not noted {unsent} erasures of callers yet, so its backups would bring those back; mend it, or add --forget"
                )));
            }
            let forget =
                "with --forget its recordings stay there, and can be neither played nor erased";
            let first =
                call_from(&self.recordings.vault(&settings)?, 0).await.map_err(|fault| {
                    unchanged(format!(
                        "it is not known whether {name} has recordings, because {fault}; {forget}"
                    ))
                })?;
            if first.is_some() {
                return Err(unchanged(format!(
                    "{name} has recordings, or notes of erased ones. `tandem storage put {name} --takes backups` moves them to the nodes or to \
                     another storage; {forget}"
                )));
            }
        }
        self.propose(StorageCommand::Remove { storage, name }.into(), String::new()).await?;
        Ok(Response::new(api::RemoveStorageReply {}))
    }
}
