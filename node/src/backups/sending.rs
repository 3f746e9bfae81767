//! Sends this node's backups to the storages, and removes old scheduled ones there.
//!
//! A backup that is to be sent has a mark in the folder `.unsent` beside it, so a restart forgets none. The mark lists the
//! storages that have got the backup. They do not get it again, also if somebody has deleted it there.

use std::{
    collections::BTreeSet,
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use jiff::Timestamp;
use tonic::Status;

use super::owner_of;
use crate::{
    bucket::backups::{self, BackupId},
    cluster::{consensus::Core, server::Membership},
    recording_folder::{create, if_present, sync_parent},
    recordings::{
        self,
        sending::{Activity, Link, Standing, storages},
    },
};

const UNSENT: &str = ".unsent";
const LOOK_EVERY: Duration = Duration::from_secs(1);
const AGAIN_AFTER: Duration = Duration::from_secs(20);

/// Notes that a backup is to be sent. Returns the names of the storages that get it now. One that another cluster has
/// gets it when it is taken over.
pub(crate) async fn note(core: &Core, backup: &Path, made: Timestamp) -> io::Result<Vec<String>> {
    let mut names = storages(core);
    names.retain(|it| it.takes.backups());
    if !names.is_empty() {
        let name = backup.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let mark = mark_of(backup.parent().unwrap_or(backup), &BackupId { made, name });
        tokio::task::spawn_blocking(move || create(&mark).and_then(|_| sync_parent(&mark)))
            .await??;
    }
    names.retain(|it| it.claim.cluster == core.member.cluster);
    Ok(names.iter().map(|settings| settings.name.to_string()).collect())
}

fn mark_of(folder: &Path, id: &BackupId) -> PathBuf {
    folder.join(UNSENT).join(id.to_string())
}

/// The backups that wait, without those that have been removed since.
fn unsent(folder: &Path) -> io::Result<BTreeSet<BackupId>> {
    let mut found = BTreeSet::new();
    for entry in if_present(fs::read_dir(folder.join(UNSENT)))?.into_iter().flatten() {
        let entry = entry?;
        match entry.file_name().to_str().and_then(BackupId::read) {
            Some(id) if folder.join(&id.name).exists() => _ = found.insert(id),
            _ => fs::remove_file(entry.path())?,
        }
    }
    Ok(found)
}

/// The scheduled backups that go: this node's beyond the newest `keep`. Those of former nodes and clusters go when they are
/// older than all of these, because nobody else would remove them and the callers in them.
fn outdated<'a>(all: &'a BTreeSet<BackupId>, owners: &[String], keep: usize) -> Vec<&'a BackupId> {
    let scheduled =
        || all.iter().filter(|id| id.name.starts_with("scheduled-") && id.name.contains("Z-node"));
    let (own, others) = owners.split_first().map_or(("", owners), |(own, others)| (own, others));
    let Some(oldest_kept) = scheduled().rev().filter(|id| id.name.ends_with(own)).nth(keep - 1)
    else {
        return Vec::new();
    };
    let is_others = |id: &BackupId| others.iter().any(|owner| id.name.ends_with(owner));
    scheduled().filter(|id| *id < oldest_kept && !is_others(id)).collect()
}

/// What came of sending a backup. Of several storages, the last of these counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Sending {
    Done,
    /// Another cluster has the storage.
    PutOff,
    Failed,
}

async fn send(
    core: &Core,
    link: &Link,
    id: &BackupId,
    folder: &Path,
    keep: usize,
) -> Result<Sending, Status> {
    if link.standing(core).await? == Standing::Reader {
        return Ok(Sending::PutOff);
    }
    let mut all = backups::list(&link.vault).await?;
    if all.insert(id.clone()) {
        backups::put(&link.vault, id, &folder.join(&id.name)).await?;
        tracing::info!(storage = %link.settings.name, backup = %id, "a backup is in a storage");
    }
    // One from the future was made by a wrong clock, and must not push the others out.
    all.retain(|id| id.made <= Timestamp::now());
    let members = [core.member.node].into_iter().chain(core.others());
    let owners: Vec<_> = members.map(|node| owner_of(core, node)).collect();
    for old in outdated(&all, &owners, keep) {
        backups::remove(&link.vault, old).await?;
    }
    Ok(Sending::Done)
}

async fn send_to_all(
    core: &Core,
    recordings: &recordings::Store,
    id: &BackupId,
    folder: &Path,
    keep: usize,
) -> io::Result<Sending> {
    let mark = mark_of(folder, id);
    let mut sent_to = tokio::fs::read_to_string(&mark).await?;
    let mut worst = Sending::Done;
    for settings in storages(core).into_iter().filter(|settings| settings.takes.backups()) {
        let line = format!("{}\n", settings.claim.storage);
        if sent_to.contains(&line) {
            continue;
        }
        let Ok(link) = recordings.link(core, settings.claim.storage) else {
            worst = Sending::Failed;
            continue;
        };
        let done = send(core, &link, id, folder, keep).await.map_err(|status| {
            Status::unavailable(format!("the backup {id} is not sent: {}", status.message()))
        });
        link.note(Activity::Backups, &done);
        let sending = done.unwrap_or(Sending::Failed);
        if sending == Sending::Done {
            sent_to += &line;
        }
        worst = worst.max(sending);
    }
    // Written last, so that a full disk keeps the backup from no storage.
    if worst != Sending::Done {
        tokio::fs::write(&mark, &sent_to).await?;
    }
    Ok(worst)
}

/// Sends the backups that wait, the newest first, until one is done or fails. False when the next try should wait.
async fn send_newest(
    core: &Core,
    recordings: &recordings::Store,
    folder: PathBuf,
    keep: usize,
) -> io::Result<bool> {
    let own = folder.clone();
    let waiting = tokio::task::spawn_blocking(move || unsent(&own)).await??;
    for id in waiting.iter().rev() {
        match send_to_all(core, recordings, id, &folder, keep).await? {
            Sending::Done => {
                tokio::fs::remove_file(mark_of(&folder, id)).await?;
                return Ok(true);
            }
            Sending::PutOff => {}
            Sending::Failed => return Ok(false),
        }
    }
    Ok(waiting.is_empty())
}

/// Runs until the process ends.
pub(crate) async fn keep(membership: Arc<Membership>, recordings: Arc<recordings::Store>) {
    let (core, config) = (membership.until_member().await, membership.config());
    loop {
        let mut pause = LOOK_EVERY;
        if core.lease.is_held() && !storages(&core).is_empty() {
            let sent = send_newest(
                &core,
                &recordings,
                config.node.backup_dir(),
                config.backup.keep as usize,
            )
            .await;
            if let Err(error) = &sent {
                tracing::warn!(%error, "it is not known which backups are to be sent; check [node] backup_dir");
            }
            if !matches!(sent, Ok(true)) {
                pause = AGAIN_AFTER;
            }
        }
        tokio::time::sleep(pause).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: a node removes its own old backups and those of former nodes, but no operator's and no other member's.
    #[test]
    fn only_old_scheduled_backups_go() {
        let id = |day: u8, name: &str| {
            BackupId::read(&format!("2026-03-{day:02}T00-00-00Z-{name}")).unwrap()
        };
        let of =
            |day, owner: &str| id(day, &format!("scheduled-2026-03-{day:02}T00-00-00Z{owner}"));
        let (own, member, former) = ("-node1-aa", "-node2-aa", "-node1-bb");
        let go = [of(2, former), of(3, own)];
        let stay = [id(1, "monday"), of(1, member), of(4, own), of(5, former), of(6, own)];
        let all: BTreeSet<_> = go.iter().chain(&stay).cloned().collect();
        let owners = [own.to_owned(), member.to_owned()];
        assert_eq!(outdated(&all, &owners, 2), Vec::from_iter(&go));
        assert!(outdated(&all, &owners, 4).is_empty());
    }
}
