//! What happened to a contact, found in the events of its time.

use std::time::{Duration, Instant};

use tandem_cluster::{
    feed::{FeedRow, RowHead, feed_key, read_feed_key},
    ids::{ContactId, GroupId},
};
use tandem_proto::api::v1 as api;
use tandem_raft_store::StoreError;
use tandem_routing::time::ClusterTime;
use tonic::Status;

use crate::{
    api::{events::records, tenancy::hide_foreign_agents},
    cluster::consensus::Core,
};

/// The log's only group.
const GROUP: GroupId = GroupId(0);
/// Rows of the history that are read at once.
const PAGE_ROWS: usize = 256;
/// Time that `explain` searches a contact's events.
/// At the limit: it says that its answer is incomplete.
///
/// A contact that waited for hours may lie among millions of other events.
const SEARCH_MAX: Duration = Duration::from_secs(2);

/// What happened to a contact, the oldest first.
#[derive(Debug, Default)]
pub(crate) struct Story {
    pub(crate) events: Vec<api::Event>,
    pub(crate) is_cut: bool,
}

/// A key behind all events. Voicemails follow, which no reader of events should load.
pub(crate) fn feed_end(group: GroupId) -> Vec<u8> {
    feed_key(group, u64::MAX, u32::MAX)
}

/// Tells what happened to a contact in its time.
pub(crate) async fn of(
    core: &Core,
    contact: ContactId,
    (admitted, ended): (ClusterTime, ClusterTime),
) -> Result<Story, Status> {
    let broken = |error: StoreError| {
        Status::unavailable(format!("this node cannot read its history: {error}; ask another node"))
    };
    core.store.settle_history().await.map_err(broken)?;
    let applied = core.store.read(|_, applied| applied.map_or(0, |applied| applied.index));
    let store = core.store.clone();
    let search = move || {
        let end = feed_end(GROUP);
        let page = |index, rows| store.history_between(&feed_key(GROUP, index, 0), &end, rows);
        // Entries and times rise together: the first entry of its time is found by halves.
        let (mut before, mut from) = (0, applied + 1);
        while before + 1 < from {
            let middle = before + (from - before) / 2;
            let row = page(middle, 1)?.pop();
            let row = row.filter(|(key, _)| read_feed_key(GROUP, key).is_some());
            let time = row.and_then(|(_, value)| RowHead::read(&value)).map(|head| head.time);
            if time.is_some_and(|time| time < admitted) {
                before = middle;
            } else {
                from = middle;
            }
        }
        let (began, id) = (Instant::now(), contact.to_string());
        let (mut story, mut after) = (Story::default(), feed_key(GROUP, before, 0));
        loop {
            let rows = store.history_between(&after, &end, PAGE_ROWS)?;
            let Some((last, _)) = rows.last() else { return Ok(story) };
            after.clone_from(last);
            for (key, value) in &rows {
                let Some(row) = FeedRow::read(GROUP, key, value) else { return Ok(story) };
                if row.head.time > ended {
                    return Ok(story);
                }
                let events = records::events(row, api::CallerNumbers::Hidden);
                story.events.extend(events.filter(|event| event.contact == id));
            }
            if began.elapsed() > SEARCH_MAX {
                story.is_cut = true;
                return Ok(story);
            }
        }
    };
    let found = tokio::task::spawn_blocking(search).await;
    let mut story: Story =
        found.map_err(|error| Status::internal(error.to_string()))?.map_err(broken)?;
    core.store.read(|replica, _| hide_foreign_agents(replica.0.queue(), &mut story.events));
    Ok(story)
}
