//! Judges what a lone site and its merge do with the tables. It reads stored rows, so it knows a new table without being told.

use std::collections::BTreeMap;

use tandem_cluster::{
    alone::{Contest, Past, Step},
    history::shelves::{Merging, Shelf},
    ids::ContactId,
    machine::{Applied, Machine},
    recording::monitoring::{Consent, RecordingState},
};
use tandem_routing::{
    entity::contact_bytes,
    table::{Alone, TableTag, table_byte},
};

use crate::world::World;

/// The merge gives these rows the cluster's numbers and owners.
const REWRITTEN: [TableTag; 5] =
    [TableTag::Leg, TableTag::Contest, TableTag::ContestOrigin, TableTag::Contact, TableTag::Work];
/// Group, table and tenant.
const KEY_HEAD_BYTES: usize = 7;

/// A copy changes no table that is declared as only read, because the merge would drop that.
pub(super) fn changed_alone(applied: &Applied) -> Option<String> {
    let row =
        applied.changes.iter().find(|row| Machine::alone_rule(&row.key) == Some(Alone::Read))?;
    Some(format!("tables: table {} is changed, and declared as read", table_byte(&row.key)?))
}

/// A copy writes on no shelf that is declared as unwritten, because a node that skips the merge would never get those rows.
pub(super) fn written_alone(applied: &Applied) -> Option<String> {
    let mut shelves = applied.history.iter().filter_map(|row| Shelf::of(&row.key));
    let shelf = shelves.find(|shelf| matches!(shelf.merge(), Merging::Unwritten))?;
    Some(format!("tables: the shelf {shelf:?} is written, and declared as unwritten"))
}

/// A call that has come through a merge with all its parties has the rows that it had at the site.
pub(super) fn merged(world: &World, node: u64, applied: &Applied) -> Vec<String> {
    let Some(lone) = world.lone(node).filter(|lone| lone.merge.has_closed()) else {
        return Vec::new();
    };
    let (copy, cluster) = (&lone.copy, &world.log.machine);
    let parties = |side: &Machine, call| {
        let legs: Vec<_> =
            side.legs_of(call).map(|leg| (leg.id, leg.phase.clone(), leg.owner.node)).collect();
        (legs, side.queue().contacts().get(&call).map(|row| row.state))
    };
    let has_just_come = |call: &ContactId| {
        applied.changes.iter().any(|row| {
            table_byte(&row.key) == Some(TableTag::Contest as u8)
                && row.key.ends_with(&contact_bytes(*call))
        })
    };
    // The account of another site, or of an earlier try, may have been kept.
    let site = copy.stint().expect("a copy has a stint").site;
    let merged = cluster.contests().iter().filter(|row| row.step == Step::Merged);
    let calls =
        merged.filter(|row| row.site == site && is_of_latest_try(copy, row)).map(|row| row.contact);
    let mut wrong = Vec::new();
    for call in
        calls.filter(has_just_come).filter(|call| parties(copy, *call) == parties(cluster, *call))
    {
        let ours = rows_of(cluster, call);
        for (key, value) in rows_of(copy, call) {
            let table = key[2];
            // The cluster names other keepers, and takes an ended recording with the facts.
            let is_kept = match copy.recordings().get(&call) {
                Some(theirs) if table == TableTag::Recording as u8 => {
                    theirs.is_ended()
                        || cluster
                            .recordings()
                            .get(&call)
                            .is_some_and(|row| row.about == theirs.about)
                }
                // The audio may follow in the next step, and the judge of messages would notice its loss.
                _ if table == TableTag::RecordedPart as u8 => true,
                _ if table == TableTag::CallMonitoring as u8 => {
                    is_monitoring_kept(copy, cluster, call)
                }
                _ => ours.get(&key) == Some(&value),
            };
            wrong.extend((!is_kept).then(|| {
                format!("tables: the merge has not kept the row of {call} in table {table}")
            }));
        }
    }
    wrong
}

/// A try notes where each call stands, and an account that the cluster takes keeps that note.
fn is_of_latest_try(copy: &Machine, ours: &Contest) -> bool {
    let notes = copy.contests().get(&ours.contact).into_iter().flat_map(|row| &row.withheld);
    let latest = notes.rev().find(|(_, fact)| matches!(fact, Past::OfferedIn(_)));
    latest.is_none_or(|note| ours.withheld.contains(note))
}

/// The merge may add only that the cluster has begun the recording, or that the caller has declined it there.
fn is_monitoring_kept(copy: &Machine, cluster: &Machine, call: ContactId) -> bool {
    let Some((theirs, ours)) = copy.monitorings().get(&call).zip(cluster.monitorings().get(&call))
    else {
        return false;
    };
    let mut due = theirs.clone();
    if ours.consent == Consent::Declined {
        due.consent = Consent::Declined;
    }
    if ours.consent == Consent::Declined || cluster.recordings().contains(&call) {
        due.recording = RecordingState::Settled;
    }
    ours == theirs || *ours == due
}

/// The rows whose keys name this call, or one of its legs.
fn rows_of(side: &Machine, call: ContactId) -> BTreeMap<Vec<u8>, Vec<u8>> {
    let legs: Vec<_> = side.legs_of(call).map(|leg| leg.id.ordinal.0.to_be_bytes()).collect();
    let is_of_call = |key: &[u8]| {
        let id = &key[KEY_HEAD_BYTES..];
        // Offers have numbers of their own, and one may equal a leg's.
        let is_of_leg = table_byte(key) != Some(TableTag::Offer as u8)
            && legs.iter().any(|leg| id.ends_with(leg));
        (id.starts_with(&contact_bytes(call)) || is_of_leg)
            && REWRITTEN.iter().all(|table| table_byte(key) != Some(*table as u8))
    };
    side.rows_to_copy().into_iter().filter(|(key, _)| is_of_call(key)).collect()
}
