//! The leader looks up the other numbers of people who have refused by one.

use std::{sync::Arc, time::Duration};

use tandem_cluster::campaigns::{dialler::ROUND, partial::Lookup};
use tandem_raft_store::StoreError;

use super::runner::Duty;
use crate::cluster::{
    consensus::{Core, Office, Then},
    storage::{OnDisk, history, read_aside},
};

/// The next round proposes it again after that.
const COMPLETE_WITHIN: Duration = Duration::from_secs(1);

pub(super) struct Completing;

impl Duty for Completing {
    const EVERY: Duration = Duration::from_millis(ROUND.0);

    async fn round(&mut self, core: &Arc<Core>, _: Office) {
        if let Err(error) = complete(core).await {
            tracing::warn!(%error, "the other numbers of people who have opted out cannot be read");
        }
    }
}

async fn complete(core: &Core) -> Result<(), StoreError> {
    let Some(lookup) = core.view(|replica, _| Lookup::next(&replica.0)) else { return Ok(()) };
    core.store.settle_history().await?;
    // A lead that has not arrived yet would keep their other numbers.
    if history::gap(&core.store).await?.is_some() {
        return Ok(());
    }
    let command = read_aside(&core.store, move |store| lookup.read(&OnDisk(store))).await?;
    if let Err(error) = core.decide(command.into(), None, COMPLETE_WITHIN, Then::Forget).await {
        tracing::debug!(%error, "the log has not taken an opt-out's other numbers; the next round reads them again");
    }
    Ok(())
}
