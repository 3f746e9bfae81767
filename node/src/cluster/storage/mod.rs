//! Background work on the store: building snapshots, fetching the history that a snapshot skipped, deleting old
//! history, and checking the disk.

pub(crate) mod history;
pub(super) mod retention;
pub(super) mod scrub;
pub(super) mod snapshots;
