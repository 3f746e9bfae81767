//! When a site or the whole cluster was down. Adherence excuses that time, and forecasts do not learn from it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tandem_routing::{
    table::{Row, Table},
    time::{ClusterTime, UtcMillis},
};

use crate::{
    ids::{SiteId, TenantId},
    limits::DOWNTIMES_MAX,
    machine::Machine,
    node::NodeState,
    rows::rows,
};

/// A shorter pause of the log, as for an election, is not kept.
const DOWN_MS_MIN: u64 = 10_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Downtime {
    /// `None`: the log has stood still.
    pub site: Option<SiteId>,
    pub from: UtcMillis,
    /// `None`: it lasts.
    pub to: Option<UtcMillis>,
}

rows! {
    Downtime by (UtcMillis, Option<SiteId>):
        |row| (TenantId::CLUSTER, (row.from, row.site)),
        |(from, site)| from.0.to_be_bytes().into_iter().chain(site.iter().flat_map(|site| site.0.to_be_bytes()));
}

impl Machine {
    /// By their beginnings.
    #[must_use]
    pub fn downtimes(&self) -> &Table<Downtime> {
        &self.downtimes
    }

    /// An idle log has no entries either. But a leader would have written one when something was due, so an entry that comes
    /// long after that ends a time without a majority. Call this before the entry's time is taken.
    ///
    /// Returns from when on there has surely been no leader.
    pub(crate) fn note_time_without_leader(&mut self, time: ClusterTime) -> Option<ClusterTime> {
        let last = self.queue.time_of_last_command();
        let pause = time.since(last);
        if pause.0 < DOWN_MS_MIN {
            return None;
        }
        let quarter_ends = self.open_quarter().map(|open| self.queue.interval_end(open.start));
        let due = self.next_deadline().into_iter().chain(quarter_ends).min();
        let missed = due.filter(|due| time.since(*due).0 >= DOWN_MS_MIN)?;
        let from = self.queue.counters().wall?.utc_at(last);
        self.add_downtime(Downtime { site: None, from, to: Some(UtcMillis(from.0 + pause.0)) });
        Some(missed)
    }

    /// Notes what the entry has shown: a clock that has stood still, and sites that have lost or regained their nodes.
    pub(crate) fn note_downtime(&mut self, clock_said: Option<UtcMillis>) {
        let is_due = self.queue.utc() != clock_said || self.nodes().touched().next().is_some();
        if !is_due {
            return;
        }
        let Some(now) = self.queue.utc() else { return };
        // A restored cluster has forgotten its clock.
        if let Some(from) = clock_said.or_else(|| self.former_clock_said())
            && from.0 + DOWN_MS_MIN <= now.0
        {
            self.add_downtime(Downtime { site: None, from, to: Some(now) });
        }
        let started = || {
            self.nodes().iter().filter(|row| row.is_member() && row.state != NodeState::Admitted)
        };
        let up: BTreeSet<SiteId> =
            started().filter(|row| row.is_up()).map(|row| row.site).collect();
        let mut down: BTreeSet<SiteId> = started().map(|row| row.site).collect();
        down.retain(|site| !up.contains(site));
        let lasting: Vec<Downtime> =
            self.downtimes.iter().filter(|row| row.to.is_none()).copied().collect();
        for row in lasting {
            if row.site.is_some_and(|site| down.remove(&site)) {
                continue;
            }
            self.downtimes.insert(Downtime { to: Some(now.max(row.from)), ..row });
        }
        for site in down {
            self.add_downtime(Downtime { site: Some(site), from: now, to: None });
        }
        self.downtimes.commit();
    }

    fn add_downtime(&mut self, row: Downtime) {
        if self.downtimes.len() >= DOWNTIMES_MAX {
            let oldest = self.downtimes.iter().find(|row| row.to.is_some()).map(Row::key);
            oldest.into_iter().for_each(|key| _ = self.downtimes.remove(&key));
        }
        self.downtimes.insert(row);
        self.downtimes.commit();
    }
}
