//! Fetches the history that a snapshot skipped. A node that catches up by snapshot has the state, but not the events
//! and ended contacts of the skipped entries, so it asks the other nodes for them.
//!
//! Before a snapshot is installed, a marker row in the history records when the gap begins, so that it survives a
//! crash. The row is removed once the gap is filled.

use std::{ops::RangeInclusive, sync::Arc, time::Duration};

use tandem_cluster::{
    feed::feed_key,
    history::{
        erasure::Round,
        gap::{Gap, MARKER},
        shelves::Shelf,
    },
    ids::{DiskId, NodeId, SiteId},
    machine::Machine,
};
use tandem_proto::cluster::v1 as wire;
use tandem_raft_store::{Row, StoreError, StoreHandle};
use tandem_routing::time::{ClusterTime, Millis};
use tonic::Status;

use super::{
    GROUP,
    named_rows::{EventChain, NamedRows, Older, replaces},
    read_aside, row_at,
};
use crate::{
    cluster::{consensus::Core, replica::Replica, transport::Purpose},
    rpc::peer_client::PeerClient,
};

/// A key behind all rows.
const BEHIND_ALL: &[u8] = b"\xff\xff\xff";
/// How often a node checks for a gap.
const CHECK_EVERY: Duration = Duration::from_secs(2);
/// The longest pause, after several failed tries.
const CHECK_SELDOM: Duration = Duration::from_secs(600);
/// Pause between two pages, so that both nodes serve calls first.
const PAUSE: Duration = Duration::from_millis(10);
/// How long one page may take.
const PAGE_WITHIN: Duration = Duration::from_secs(10);
/// The same if a call waits for it.
const ROW_WITHIN: Duration = Duration::from_secs(1);
/// Rows per read, and reads per page. Rows older than the gap are read but not sent.
const ROWS_READ: usize = 500;
const READS_PER_PAGE: usize = 20;
/// Bytes of a page; its last row may go beyond. An answer of 4 MiB would be refused.
const PAGE_BYTES: usize = 1024 * 1024;

/// Whether a node's own history is complete.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Had {
    Everything,
    /// It has a gap too.
    Part,
}

/// What a node asks its peers for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Wanted {
    /// When the gap begins.
    begins: ClusterTime,
    /// From when on the rows are wanted that are kept for `history_days`.
    since: ClusterTime,
    /// From when on this node keeps such rows.
    kept_from: ClusterTime,
    older: Older,
}

impl Wanted {
    /// Retention would at once delete what is older than `kept_from`.
    fn new(
        begins: ClusterTime,
        kept_from: ClusterTime,
        merged: &[RangeInclusive<ClusterTime>],
    ) -> Self {
        // The gap may begin between two steps of a merge: the one with an event, and the one with the row that it names.
        let split = merged.iter().filter(|time| time.contains(&begins));
        let since = split.map(|time| *time.start()).min().unwrap_or(begins).max(kept_from);
        let older = if since == kept_from {
            Older::Nothing
        } else if merged.is_empty() {
            Older::Outcomes
        } else {
            Older::OutcomesAndEnds
        };
        Self { begins, since, kept_from, older }
    }
}

/// Records that rows of all later entries may be missing; returns once that is on disk.
pub(crate) async fn expect_gap(core: &Core) -> Result<(), StoreError> {
    if gap(&core.store).await?.is_none() {
        let since = core.store.read(|replica, _| replica.0.now());
        let row = (MARKER.to_vec(), since.0.to_be_bytes().to_vec());
        core.store.history_import(vec![row]).await?;
    }
    Ok(())
}

/// When the gap begins, if there is one.
pub(crate) async fn gap(store: &StoreHandle<Replica>) -> Result<Option<ClusterTime>, StoreError> {
    // The two markers are the only keys that begin with these bytes.
    let page = read(store, MARKER[..2].to_vec(), 2).await?;
    let found = page.into_iter().filter(|(key, _)| key.starts_with(MARKER));
    // An unreadable value still marks a gap, with an unknown start.
    let since = |value: Vec<u8>| value.try_into().map_or(0, u64::from_be_bytes);
    Ok(found.map(|(_, value)| ClusterTime(since(value))).min())
}

async fn read(
    store: &StoreHandle<Replica>,
    after: Vec<u8>,
    rows: usize,
) -> Result<Vec<Row>, StoreError> {
    let reading = store.clone();
    let page = move || reading.history_between(&after, BEHIND_ALL, rows);
    match tokio::task::spawn_blocking(page).await {
        Ok(page) => page,
        // The task was cancelled with the runtime, or panicked; the store reports that itself.
        Err(_) => Err(StoreError::Closed),
    }
}

/// The times in which merges have added to the history, from their first step to their last, with their sites.
pub(crate) fn merges(
    machine: &Machine,
) -> impl Iterator<Item = (SiteId, RangeInclusive<ClusterTime>)> {
    machine.standbys().iter().flat_map(|standby| {
        standby.merged.iter().map(move |merged| (standby.site, merged.began..=merged.at))
    })
}

/// Serves one page to another node: the rows after a key that are not older than a given time.
pub(crate) async fn page(
    core: &Core,
    asked: wire::HistoryRequest,
) -> Result<wire::HistoryReply, Status> {
    if applied_index(core) < asked.through {
        return Err(Status::unavailable("this node has not applied what is asked for yet"));
    }
    let broken = |error: StoreError| Status::unavailable(format!("the history: {error}"));
    core.store.settle_history().await.map_err(broken)?;
    let is_whole = gap(&core.store).await.map_err(broken)?.is_none();
    let mut reply = wire::HistoryReply { is_whole, last: asked.after, rows: Vec::new() };
    let begins = ClusterTime(asked.audit_since_ms);
    let has_merge =
        core.store.read(|replica, _| merges(&replica.0).any(|(_, time)| *time.end() >= begins));
    let skipped = Gap { begins, kept_from: ClusterTime(asked.since_ms), has_merge };
    let mut bytes = 0;
    for _ in 0..READS_PER_PAGE {
        let rows = read(&core.store, reply.last.to_vec(), ROWS_READ).await.map_err(broken)?;
        if rows.is_empty() {
            reply.last.clear();
            return Ok(reply);
        }
        for (key, value) in rows {
            reply.last = key.clone().into();
            if !key.starts_with(MARKER) && skipped.may_lack(&key, &value) {
                bytes += key.len() + value.len();
                reply.rows.push(wire::HistoryRow { key: key.into(), value: value.into() });
            }
            if bytes >= PAGE_BYTES {
                return Ok(reply);
            }
        }
    }
    Ok(reply)
}

/// Fills every gap that appears, until the store fails.
pub(crate) async fn keep_whole(core: Arc<Core>, kept_for: Duration) {
    let kept_for = Millis(u64::try_from(kept_for.as_millis()).unwrap_or(u64::MAX));
    let mut pause = CHECK_EVERY;
    while core.store.fatal().is_none() {
        tokio::time::sleep(pause).await;
        pause = match fill(&core, kept_for).await {
            Ok(Filled::Whole) => CHECK_EVERY,
            Ok(Filled::NotYet) => (pause * 2).min(CHECK_SELDOM),
            Err(error) => {
                tracing::debug!(%error, "the history is not whole yet");
                CHECK_SELDOM
            }
        };
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Filled {
    /// No other node has any more rows.
    Whole,
    /// A node that may have rows did not answer, or another snapshot arrived.
    NotYet,
}

async fn fill(core: &Core, kept_for: Millis) -> Result<Filled, StoreError> {
    let installed = *core.installed.lock().await;
    let Some(begins) = gap(&core.store).await? else { return Ok(Filled::Whole) };
    if core.record(core.member.node).is_none() {
        // Raft does not know the members yet.
        return Ok(Filled::NotYet);
    }
    let now = core.store.read(|replica, _| replica.0.now());
    let merged: Vec<_> =
        core.store.read(|replica, _| merges(&replica.0).map(|(_, time)| time).collect());
    let wanted = Wanted::new(begins, ClusterTime(now.0.saturating_sub(kept_for.0)), &merged);
    let others = core.others();
    let (mut answered, mut is_whole) = (0, false);
    for node in &others {
        match pull(core, *node, wanted).await {
            Ok(Had::Part) => answered += 1,
            Ok(Had::Everything) => {
                is_whole = true;
                break;
            }
            Err(error) => tracing::debug!(%node, %error, "a node did not give its history"),
        }
    }
    let still = core.installed.lock().await;
    if *still != installed || !is_whole && answered < others.len() {
        return Ok(Filled::NotYet);
    }
    core.store.history_remove(MARKER.to_vec(), [MARKER, &[u8::MAX]].concat()).await?;
    if is_whole {
        tracing::info!(
            "the history is whole: the events and ended contacts that the snapshot skipped have arrived"
        );
    } else {
        tracing::warn!("no node has all events and ended contacts: this one has what others had");
    }
    Ok(Filled::Whole)
}

/// Fetches all missing rows that one node has.
async fn pull(core: &Core, node: NodeId, wanted: Wanted) -> Result<Had, Status> {
    // A merge brings the outcome of a contested contact at once, and its events only when the contest is over.
    let contested = core.store.read(|replica, _| {
        NamedRows::outcomes_of(replica.0.contests().iter().map(|row| row.contact))
    });
    pull_named(core, node, contested).await?;
    let newest = core.store.read(|replica, _| replica.0.feed_head().index);
    let through = applied_index(core);
    let mut events = EventChain::default();
    let mut after = bytes::Bytes::new();
    let mut had = Had::Everything;
    loop {
        let message = wire::HistoryRequest {
            after,
            since_ms: wanted.since.0,
            audit_since_ms: wanted.begins.0,
            through,
        };
        let reply = ask(core, node, message, PAGE_WITHIN).await?;
        let rows: Vec<Row> = reply.rows.into_iter().map(row_of).collect();
        let named = NamedRows::by_events(&rows, wanted.older);
        events.add(&rows);
        import(core, rows).await?;
        pull_named(core, node, named).await?;
        if !reply.is_whole {
            had = Had::Part;
        }
        if reply.last.is_empty() {
            break;
        }
        after = reply.last;
        tokio::time::sleep(PAUSE).await;
    }
    if wanted.older == Older::Nothing
        || is_before_gap(core, events.begins_behind(newest), wanted).await?
    {
        return Ok(had);
    }
    if lacks_earlier_erasure(core, node, wanted) {
        // A node erases nothing while it has a gap, so two such nodes must not wait for each other.
        return match had {
            Had::Part => Ok(had),
            Had::Everything => Err(Status::unavailable("it has yet to carry out an erasure")),
        };
    }
    for shelf in wanted.older.shelves() {
        pull_shelf(core, node, *shelf, wanted, had).await?;
    }
    Ok(had)
}

/// True when the events of this entry are known to be older than all that is wanted. Entry 0 stands for no events.
async fn is_before_gap(core: &Core, entry: Option<u64>, wanted: Wanted) -> Result<bool, Status> {
    let key = match entry {
        None => return Ok(false),
        Some(0) => return Ok(true),
        Some(index) => feed_key(GROUP, index, 0),
    };
    let reading = read_aside(&core.store, move |store| {
        row_at(store, &key, |value| Shelf::Events.time_of(value))
    });
    let time = reading.await.map_err(|error| Status::aborted(error.to_string()))?;
    Ok(time.is_some_and(|time| time < wanted.since))
}

/// True when a peer may still have a caller whom this node has erased before its gap, and will not erase again.
fn lacks_earlier_erasure(core: &Core, node: NodeId, wanted: Wanted) -> bool {
    core.store.read(|replica, _| {
        replica.0.erasures().iter().any(|erasure| {
            erasure.round() == Round::Caller
                && erasure.asked <= wanted.begins
                && !erasure.done_at.contains(&node)
        })
    })
}

/// Reads a peer's whole shelf, and takes the rows that this node lacks or has in an earlier form.
async fn pull_shelf(
    core: &Core,
    node: NodeId,
    shelf: Shelf,
    wanted: Wanted,
    had: Had,
) -> Result<(), Status> {
    // A peer with a gap of its own may have the earlier form.
    let may_replace = matches!(had, Had::Everything);
    let keys = shelf.keys(GROUP);
    let mut after = bytes::Bytes::from(keys.start);
    while !after.is_empty() && after[..] < keys.end[..] {
        tokio::time::sleep(PAUSE).await;
        let message = wire::HistoryRequest {
            after,
            since_ms: wanted.kept_from.0,
            audit_since_ms: wanted.begins.0,
            through: applied_index(core),
        };
        let reply = ask(core, node, message, PAGE_WITHIN).await?;
        let page: Vec<Row> =
            reply.rows.into_iter().map(row_of).filter(|(key, _)| shelf.has(key)).collect();
        let comparing = read_aside(&core.store, move |store| {
            let mut news = Vec::new();
            for (key, theirs) in page {
                let differs =
                    row_at(store, &key, |own| Some(may_replace && replaces(shelf, &theirs, own)))?;
                if differs.unwrap_or(true) {
                    news.push((key, theirs));
                }
            }
            Ok(news)
        });
        let rows = comparing.await.map_err(|error| Status::aborted(error.to_string()))?;
        import(core, rows).await?;
        after = reply.last;
    }
    Ok(())
}

/// Fetches these rows whatever their times are.
async fn pull_named(core: &Core, node: NodeId, mut named: NamedRows) -> Result<(), Status> {
    while let Some(after) = named.next_after() {
        tokio::time::sleep(PAUSE).await;
        let message = wire::HistoryRequest {
            after: after.into(),
            since_ms: 0,
            audit_since_ms: 0,
            through: applied_index(core),
        };
        let reply = ask(core, node, message, PAGE_WITHIN).await?;
        let rows = named.pick(reply.rows.into_iter().map(row_of).collect(), &reply.last);
        import(core, rows).await?;
    }
    Ok(())
}

fn applied_index(core: &Core) -> u64 {
    core.store.read(|_, applied| applied.map_or(0, |id| id.index))
}

fn row_of(row: wire::HistoryRow) -> Row {
    (row.key.into(), row.value.into())
}

async fn import(core: &Core, rows: Vec<Row>) -> Result<(), Status> {
    if rows.is_empty() {
        return Ok(());
    }
    let imported = core.store.history_import(rows).await;
    imported.map_err(|error| Status::aborted(error.to_string()))
}

/// The first row behind a key in another node's history.
pub(super) async fn first_row_at(
    core: &Core,
    node: NodeId,
    after: Vec<u8>,
) -> Result<Option<Row>, Status> {
    let message = wire::HistoryRequest { after: after.into(), ..<_>::default() };
    let reply = ask(core, node, message, ROW_WITHIN).await?;
    Ok(reply.rows.into_iter().next().map(row_of))
}

async fn ask(
    core: &Core,
    node: NodeId,
    message: wire::HistoryRequest,
    within: Duration,
) -> Result<wire::HistoryReply, Status> {
    let record = core.record(node).ok_or_else(|| Status::unavailable("it is no member"))?;
    // Keep this traffic off the connection for commands and leases.
    let channel = core.peers.channel(record.raft_address(), Purpose::Snapshot);
    let mut client =
        PeerClient::new(channel.map_err(|error| Status::unavailable(error.to_string()))?);
    let asking = client.history(core.signed(node, DiskId(record.disk().0), message));
    let reply = tokio::time::timeout(within, asking).await;
    Ok(reply.map_err(|_| Status::deadline_exceeded("no page in time"))??.into_inner())
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: a node asks for the whole of a merge that its gap has split, and looks for older rows only if it would keep them.
    #[test]
    fn a_gap_reaches_back_where_it_must() {
        for (begins, kept_from, merge, since, older) in [
            (0, 0, Some((40, 60)), 0, Older::Nothing),
            (50, 70, None, 70, Older::Nothing),
            (50, 10, None, 50, Older::Outcomes),
            (50, 10, Some((20, 30)), 50, Older::OutcomesAndEnds),
            (50, 10, Some((40, 60)), 40, Older::OutcomesAndEnds),
            (50, 10, Some((60, 70)), 50, Older::OutcomesAndEnds),
        ] {
            let merged = merge.map(|(began, at)| ClusterTime(began)..=ClusterTime(at));
            let begins = ClusterTime(begins);
            let kept_from = ClusterTime(kept_from);
            let wanted = Wanted::new(begins, kept_from, merged.as_slice());
            assert_eq!(wanted, Wanted { begins, since: ClusterTime(since), kept_from, older });
        }
    }
}
