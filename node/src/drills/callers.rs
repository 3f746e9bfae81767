//! Counts real and test callers apart.

use tandem_cluster::ids::TenantId;
use tandem_proto::api::v1::CallersNow;
use tandem_routing::entity::{Channel, ContactState, EndReason};

use crate::{
    api::paging::{Cursor, Look},
    cluster::consensus::Core,
};

#[derive(Debug, Default)]
pub(crate) struct Callers {
    pub(crate) real: CallersNow,
    pub(crate) test: CallersNow,
}

/// Those who are on the line now, by this node's replica.
pub(crate) async fn count(core: &Core) -> Callers {
    let (mut callers, mut cursor, now) = (Callers::default(), Cursor::Begin, core.clock.now());
    while !core.store.read(|replica, _| {
        cursor.each(&Look::begin(), replica.0.queue().contacts(), |row| {
            let counts =
                if row.tenant == TenantId::TESTS { &mut callers.test } else { &mut callers.real };
            let is_on_the_line = row.channel == Channel::Voice && row.callback.is_none();
            if is_on_the_line && row.is_waiting() {
                counts.waiting += 1;
                counts.longest_wait_ms = counts.longest_wait_ms.max(row.waited(now).0);
            }
            counts.talking += u64::from(
                row.channel == Channel::Voice
                    && matches!(row.state, ContactState::Connected { .. }),
            );
        })
    }) {
        tokio::task::yield_now().await;
    }
    callers
}

/// The real callers whom the cluster has lost since this process began.
pub(super) fn lost(core: &Core) -> u64 {
    let ended = &core.observed.tally.lock().ended;
    [EndReason::LegLost, EndReason::Failed].iter().filter_map(|reason| ended.get(reason)).sum()
}
