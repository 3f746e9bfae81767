//! What people's clocks said at an earlier time of the cluster. The cluster's time stands still while all nodes are down,
//! so today's clock would date everything from before an outage too late.

use serde::{Deserialize, Serialize};
use tandem_routing::{
    time::{ClusterTime, UtcMillis},
    versions::HISTORY_SINCE,
};

use crate::{ids::TenantId, limits::FORMER_CLOCKS_MAX, machine::Machine, rows::rows};

/// Smaller corrections happen all the time, and are not kept.
const JUMP_MS_MIN: u64 = 5_000;

/// The cluster's clock just before it was set.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerClock {
    pub until: ClusterTime,
    pub said: UtcMillis,
}

rows! {
    FormerClock by ClusterTime: |row| (TenantId::CLUSTER, row.until), |until| until.0.to_be_bytes();
}

impl Machine {
    /// What the cluster's clock said at a past time.
    #[must_use]
    pub fn utc_at(&self, time: ClusterTime) -> UtcMillis {
        let present = FormerClock { until: self.now(), said: self.queue.utc().unwrap_or_default() };
        let clock = self.former_clocks.iter_from(&time).next().unwrap_or(&present);
        UtcMillis(clock.said.0.saturating_sub(clock.until.since(time).0))
    }

    /// Keeps what the clock said a moment ago, if it has been set or forgotten since.
    pub(crate) fn keep_former_clock(&mut self, said: Option<UtcMillis>) {
        let has_jumped = |said: &UtcMillis| {
            self.queue.utc().is_none_or(|now| now.0.abs_diff(said.0) >= JUMP_MS_MIN)
        };
        let (Some(said), until) = (said.filter(has_jumped), self.now()) else { return };
        if self.header().machine_version < HISTORY_SINCE || self.former_clocks.get(&until).is_some()
        {
            return;
        }
        let oldest = self.former_clocks.iter().next().map(|row| row.until);
        if let Some(oldest) = oldest.filter(|_| self.former_clocks.len() >= FORMER_CLOCKS_MAX) {
            self.former_clocks.remove(&oldest);
        }
        self.former_clocks.insert(FormerClock { until, said });
        self.former_clocks.commit();
    }
}
