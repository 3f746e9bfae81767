//! Carries out erasures in this node's history, and reports each to the log (`tandem_cluster::history::erasure`).
//!
//! `tandem_cluster::history::erase` decides what changes. This file reads, writes and tells the log.

use std::{collections::BTreeSet, io, time::Duration};

use tandem_cluster::{
    history::{
        HistoryCommand,
        agenda::Agenda,
        erase::{Found, Write},
        erase_leads::Leads,
        erasure::{Erasure, Round},
    },
    ids::{ContactId, TenantId},
    limits::ERASED_CONTACTS_TOLD_MAX,
    recording::{RecordedDay, RecordingCommand, Stretch},
};
use tandem_raft_store::StoreError;

use super::{GROUP, OnDisk, Store, callers::Callers, history, old_entries::OldEntries, read_aside};
use crate::{
    cluster::consensus::Core,
    recording_folder::{Folder, Kind},
};

/// Rows that are written at once.
const ROWS_WRITTEN: usize = 5_000;
const REPORT_WITHIN: Duration = Duration::from_secs(5);

#[derive(Debug, PartialEq, Eq)]
enum Erasing {
    IsDone,
    IsPutOff,
}

/// Carries out the erasures that are due here. Nothing else may delete rows meanwhile, or they would come back.
pub(super) async fn run(
    core: &Core,
    recordings: &Folder,
    callers: &mut Callers,
    old_entries: &mut OldEntries,
    agenda: &mut Agenda,
) -> Result<(), StoreError> {
    // The journal may have the caller too. The merge has every node repeat the erasure.
    if core.alone.is_serving() {
        return Ok(());
    }
    let (own, store) = (core.member.node, &core.store);
    let mut due = store.read(|replica, _| agenda.look(&replica.0, own));
    let finished: Vec<_> = store.read(|replica, _| {
        // The last one that was behind may have been a storage, or a node that is removed. Any report then ends the round.
        let over = replica
            .0
            .erasures()
            .iter()
            .filter(|row| row.done_at.contains(&own) && replica.0.is_round_over(row));
        over.map(|row| (row.id, row.round())).collect()
    });
    old_entries.follow_arrivals(core, agenda.merges()).await;
    due.retain(|erasure| !old_entries.has(erasure));
    for erasure in due.extract_if(.., |erasure| erasure.round() == Round::OwnRow) {
        old_entries.add(core, &erasure);
    }
    if !due.is_empty() {
        // The rows of a gap may come from a node that has not erased them yet.
        if core.proposer.epoch().is_none() || history::gap(store).await?.is_some() {
            return Ok(());
        }
        store.settle_history().await?;
        callers.catch_up(store).await;
        if erase(core, recordings, callers, old_entries, &due).await? == Erasing::IsPutOff {
            return Ok(());
        }
        callers.forget(store, &due).await;
        for erasure in &due {
            agenda.note_done(erasure);
            old_entries.add(core, erasure);
        }
    }
    let done = old_entries.drop_some(core).await?;
    for (erasure, round) in done.into_iter().chain(finished) {
        if core.alone.is_serving() || store.read(|replica, _| agenda.is_overtaken(&replica.0)) {
            break;
        }
        let command = store.read(|replica, _| agenda.report(&replica.0, erasure, round));
        let report = core.propose(command.into(), REPORT_WITHIN).await;
        if !matches!(report, Ok(Ok(_))) {
            tracing::debug!(?report, "an erasure is done here, and could not be reported yet");
            break;
        }
    }
    Ok(())
}

async fn erase(
    core: &Core,
    recordings: &Folder,
    callers: &mut Callers,
    old_entries: &mut OldEntries,
    due: &[Erasure],
) -> Result<Erasing, StoreError> {
    let store = &core.store;
    let mut called = Vec::new();
    for erasure in due {
        let leads = store.read(|replica, _| Leads::of(&replica.0, erasure));
        let erased = read_aside(store, move |store| leads.find(&OnDisk(store))).await?;
        write(store, old_entries, erased.writes).await?;
        called.push(erased.called);
    }

    let erasures = due.to_vec();
    let found = callers
        .search(store, due, move |disk, index| Found::search(disk, index, GROUP, erasures, called))
        .await?;
    if !tell_the_log(core, found.untold.clone()).await {
        return Ok(Erasing::IsPutOff);
    }
    let folder = recordings.clone();
    let calls = found.recordings.clone();
    let voicemails = found.theirs.clone();
    let removing = read_aside(store, move |_| Ok(remove_audio(&folder, calls, voicemails)));
    if let Err(error) = removing.await? {
        tracing::warn!(%error, "an erased caller's audio cannot be removed; check [node] recordings_dir and its disk");
        return Ok(Erasing::IsPutOff);
    }
    // Nothing marks a contact as told, so this comes behind all that can fail again and again.
    if !tell_of_contacts(core, &Vec::from_iter(found.named.clone())).await {
        return Ok(Erasing::IsPutOff);
    }

    let writes = callers.search(store, due, move |disk, index| found.writes(disk, index)).await?;
    write(store, old_entries, writes).await?;
    Ok(Erasing::IsDone)
}

fn remove_audio(
    folder: &Folder,
    calls: Vec<ContactId>,
    voicemails: BTreeSet<ContactId>,
) -> io::Result<()> {
    calls.into_iter().try_for_each(|id| folder.erase(Kind::Call.of(id)))?;
    voicemails.into_iter().try_for_each(|id| folder.remove_audio(Kind::Voicemail.of(id)))
}

/// Also notes which files must be rewritten, because they hold what the rows were before.
async fn write(
    store: &Store,
    old_entries: &mut OldEntries,
    writes: Vec<Write>,
) -> Result<(), StoreError> {
    for write in writes {
        match write {
            Write::Put(rows) => {
                for some in rows.chunks(ROWS_WRITTEN) {
                    store.history_import(some.to_vec()).await?;
                }
                old_entries.note_changed(rows);
            }
            Write::Delete(keys) if keys.is_empty() => {}
            Write::Delete(keys) => store.history_delete(keys).await?,
            Write::Purge(keys) => old_entries.note_deleted(keys),
        }
    }
    Ok(())
}

/// Every node finds the same, so only the first running one tells the log.
fn is_teller(core: &Core) -> bool {
    !core.others().into_iter().any(|node| node < core.member.node && core.is_up(node))
}

/// Frees the quota of these recordings, and makes their events. False when the log has not taken them all.
async fn tell_the_log(core: &Core, erased: Vec<(ContactId, RecordedDay)>) -> bool {
    if !is_teller(core) {
        return true;
    }
    for (contact, day) in erased {
        let erase = RecordingCommand::Erase {
            tenant: day.tenant,
            contact,
            stretch: Stretch::WHOLE,
            frees: Some(day),
        };
        if !matches!(core.propose(erase.into(), REPORT_WITHIN).await, Ok(Ok(_))) {
            return false;
        }
    }
    true
}

/// Makes the events of these contacts. False when the log has not taken them all.
async fn tell_of_contacts(core: &Core, contacts: &[(TenantId, ContactId)]) -> bool {
    if !is_teller(core) {
        return true;
    }
    for some in contacts.chunks(ERASED_CONTACTS_TOLD_MAX) {
        let tell = HistoryCommand::TellErased { contacts: some.to_vec() };
        if !matches!(core.propose(tell.into(), REPORT_WITHIN).await, Ok(Ok(_))) {
            return false;
        }
    }
    true
}
