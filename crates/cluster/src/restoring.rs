//! What a restored or recovered cluster must remember of its founding.
//!
//! A backup does not know what was revoked or put under a legal hold after it. Unless the old data directory has told, no
//! credential works and no recording expires until an operator confirms the restore. The same holds after a recovery,
//! whose state lacks the last decisions of the lost majority.
//!
//! A recording expires only when the date and the log's time both say so. The log's time goes back to the backup's, so the
//! time in between is added to it, once most hosts agree on the date.

use serde::{Deserialize, Serialize};
use tandem_routing::{
    time::{ClusterTime, Millis, UtcMillis},
    versions::SAFE_DEFAULTS_SINCE,
};

use crate::{
    history::clock::FormerClock,
    ids::{ClusterId, TenantId},
    machine::Machine,
    rows::rows,
};

/// A cluster that was never restored or recovered has no such row.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Restored {
    pub awaits_confirmation: bool,
    /// The time that the log has lost in all foundings, as far as it is counted.
    pub lost: Millis,
    /// The clock of the state on which the cluster was founded, until the time since is counted.
    pub uncounted: Option<FormerClock>,
    /// The highest id of a tenant at the founding. The former cluster may have given out higher ones, which are given again.
    pub last_tenant: u32,
}

/// The cluster from whose state this one was founded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerCluster {
    pub cluster: ClusterId,
    /// When this one was founded.
    pub until: UtcMillis,
}

rows! {
    FormerCluster by (): |_row| (TenantId::CLUSTER, ()), |()| [0_u8; 0];
    Restored by (): |_row| (TenantId::CLUSTER, ()), |()| [0_u8; 0];
}

impl Machine {
    /// The cluster that has run this center at a time. What was due before a restore may have been done by the former one.
    #[must_use]
    pub fn cluster_at(&self, utc: UtcMillis) -> ClusterId {
        let former = self.former_cluster.get(&()).filter(|row| utc < row.until);
        former.map_or(self.header().cluster, |row| row.cluster)
    }

    /// Notes that this state's cluster ends at this time. [`Self::refounded`] follows.
    pub fn end_cluster(&mut self, until: UtcMillis) {
        self.former_cluster.insert(FormerCluster { cluster: self.header().cluster, until });
    }

    fn restored(&self) -> Restored {
        self.restored.get(&()).copied().unwrap_or_default()
    }

    /// True when the state has the row of a restore or a recovery, which no release before 0.5.0 can load.
    pub(crate) fn remembers_restore(&self) -> bool {
        self.restored.get(&()).is_some()
    }

    /// True while no credential works, no webhook gets events and no recording expires.
    #[must_use]
    pub fn awaits_confirmation(&self) -> bool {
        self.restored().awaits_confirmation
    }

    /// True until most hosts have agreed on how much time the founding has lost.
    #[must_use]
    pub fn has_uncounted_time(&self) -> bool {
        self.restored().uncounted.is_some()
    }

    /// False when a file of the former cluster names a tenant whose id may be another's by now.
    #[must_use]
    pub fn knows_former_tenant(&self, tenant: TenantId) -> bool {
        self.restored.get(&()).is_none_or(|row| tenant.0 <= row.last_tenant)
    }

    /// The log's time as it counts for the expiry of recordings.
    #[must_use]
    pub fn keeping_time(&self, now: ClusterTime) -> ClusterTime {
        let restored = self.restored();
        if restored.awaits_confirmation {
            return ClusterTime(0);
        }
        ClusterTime(now.0.saturating_add(restored.lost.0))
    }

    /// Notes that a cluster is founded on this state. [`Self::refounded`] follows.
    ///
    /// Release 0.4.0 cannot read the row. So under its version only a cluster that must wait gets one: its founder is its
    /// only node, and revoked credentials weigh more than the way back.
    pub fn note_restore(&mut self, awaits_confirmation: bool) {
        if self.header().machine_version < SAFE_DEFAULTS_SINCE && !awaits_confirmation {
            return;
        }
        let before = self.restored();
        let clock = self.queue.utc().map(|said| FormerClock { until: self.now(), said });
        let uncounted = before.uncounted.or(clock);
        let last_tenant = self.queue.counters().tenant.max(TenantId::DEFAULT.0);
        self.restored.insert(Restored { awaits_confirmation, uncounted, last_tenant, ..before });
    }

    pub(crate) fn confirm_restore(&mut self) {
        if self.awaits_confirmation() {
            let row = Restored { awaits_confirmation: false, ..self.restored() };
            self.restored.insert(row);
        }
    }

    /// Most hosts agree with the cluster's clock, so it tells how much time the founding has lost.
    pub(crate) fn count_lost_time(&mut self) {
        let row = self.restored();
        let (Some(former), Some(utc)) = (row.uncounted, self.queue.utc()) else { return };
        let counted = self.now().since(former.until);
        let lost = utc.0.saturating_sub(former.said.0).saturating_sub(counted.0);
        self.restored.insert(Restored { lost: row.lost + Millis(lost), uncounted: None, ..row });
    }
}
