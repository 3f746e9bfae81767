//! Reads all of this node's data once a day, slowly. Otherwise damage in unread files would show only at the next
//! restart, for example in an upgrade, when the cluster can least spare this node.

use std::time::Duration;

use tandem_raft_store::{Pace, SnapshotState, StoreHandle};

use crate::cluster::replica::Replica;

const EVERY: Duration = Duration::from_secs(24 * 60 * 60);
/// A tenth of what a slow disk gives.
const PACE: Pace = Pace::MibPerSecond(16);

/// Runs until the store fails. Damage stops the node, with a message that says what to do.
pub(crate) async fn keep(store: StoreHandle<Replica>) {
    // Nodes that were started together do not read together.
    let share = crate::entropy::random_u128() as u32;
    let mut pause = EVERY.mul_f64(f64::from(share) / f64::from(u32::MAX));
    loop {
        tokio::time::sleep(pause).await;
        pause = EVERY;
        let store = store.clone();
        let reading = tokio::task::spawn_blocking(move || {
            let report = store.scrub(PACE)?;
            store.mend_snapshot().map(|snapshot| (report, snapshot))
        });
        let Ok(Ok((report, snapshot))) = reading.await else { return };
        if snapshot == SnapshotState::Whole {
            tracing::info!(?report, "all of this node's data was read, and no damage was found");
        }
    }
}
