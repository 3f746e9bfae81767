//! Background work on the store: building snapshots, fetching the history that a snapshot skipped, adding figures up,
//! erasing callers, deleting old history, and checking the disk.

pub(crate) mod bills;
mod callers;
pub(crate) mod catalog;
mod erasing;
pub(crate) mod figures;
pub(crate) mod forms;
pub(crate) mod history;
pub(crate) mod lanes;
pub(crate) mod leads;
mod named_rows;
mod old_entries;
pub(crate) mod registers;
pub(crate) mod retention;
pub(super) mod scrub;
pub(super) mod snapshots;
mod unused;

use std::ops::ControlFlow;

use tandem_cluster::{
    history::read::{History, Reader},
    ids::GroupId,
};
use tandem_raft_store::{Order, StoreError, StoreHandle};

use crate::{background, cluster::replica::Replica};

/// The log's only group.
pub(crate) const GROUP: GroupId = GroupId(0);

pub(crate) type Store = StoreHandle<Replica>;

/// The store, as the rules of `tandem_cluster` read it. It blocks on the disk.
pub(crate) struct OnDisk<'a>(pub(crate) &'a Store);

impl History for OnDisk<'_> {
    type Error = StoreError;

    fn scan(&self, from: &[u8], to: &[u8], reader: Reader<'_>) -> Result<(), StoreError> {
        self.0.history_scan((from, to), Order::Rising, reader)
    }
}

/// Reads the history on a thread that gives way to calls. So the work must not look at the state.
pub(crate) async fn read_aside<T: Send + 'static>(
    store: &Store,
    work: impl FnOnce(&Store) -> Result<T, StoreError> + Send + 'static,
) -> Result<T, StoreError> {
    let store = store.clone();
    // The task was cancelled with the runtime, or has panicked, which is logged.
    background::runtime()
        .spawn_blocking(move || work(&store))
        .await
        .unwrap_or(Err(StoreError::Closed))
}

/// What `read` makes of the first row in a range of the history. Blocks on the disk.
pub(crate) fn first_in<T>(
    store: &Store,
    range: (&[u8], &[u8]),
    read: impl Fn(&[u8], &[u8]) -> Option<T>,
) -> Result<Option<T>, StoreError> {
    let mut found = None;
    store.history_scan(range, Order::Rising, |key, value| {
        found = read(key, value);
        ControlFlow::Break(())
    })?;
    Ok(found)
}

/// The same for the row with this key.
pub(crate) fn row_at<T>(
    store: &Store,
    key: &[u8],
    read: impl Fn(&[u8]) -> Option<T>,
) -> Result<Option<T>, StoreError> {
    first_in(store, (key, &[key, &[0]].concat()), |_, value| read(value))
}
