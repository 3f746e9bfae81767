//! The calls that nodes have answered with 503.
//!
//! A node refuses most calls just when it cannot reach the log. So it counts them by itself, in one tally for each quarter
//! of an hour, and reports its tallies when it can. A report says how high a tally stands, and the cluster counts only what
//! it has risen by. A report may therefore be repeated, also by the node's next process.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tandem_routing::{
    entity::SiteInterval,
    limits::{INTERVAL_MS, INTERVALS_KEPT_MS},
    table::{RowChange, Table, Was},
    time::{ClusterTime, UtcMillis},
};

use super::block::{Grain, Place, Subject, Sums};
use crate::{
    ids::{NodeId, SiteId, TenantId},
    limits::UNREPORTED_QUARTERS_MAX,
    machine::Machine,
    rows::rows,
};

/// No interval of the state begins then, so reports never mistake a block of refusals for one of the open quarter.
const NO_INTERVAL: ClusterTime = ClusterTime(u64::MAX);

/// Each process numbers its tallies from a random number on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TallyId(pub u64);

/// The calls that one process has refused in one quarter of an hour.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Tally {
    pub id: TallyId,
    pub quarter: UtcMillis,
    pub calls: u64,
}

/// How much of a tally the cluster has counted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RefusedCalls {
    pub tally: Tally,
    pub node: NodeId,
    pub site: SiteId,
    /// When the tally has last risen.
    pub reported: ClusterTime,
}

rows! {
    RefusedCalls by TallyId: |row| (TenantId::CLUSTER, row.tally.id), |id| id.0.to_be_bytes();
}

/// All figures of a site. An entry of a block that has only the first field reads as this too.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct SiteSums {
    pub staff: SiteInterval,
    pub refused: u64,
}

impl Sums for SiteSums {
    fn add(&mut self, other: &Self) {
        self.staff.add(&other.staff);
        self.refused += other.refused;
    }
}

/// A node's own tallies.
#[derive(Debug)]
pub struct Tallies {
    next_id: TallyId,
    /// The one that has counted the latest call.
    running: Option<Tally>,
    /// Those that the cluster may not have in full.
    unreported: BTreeMap<TallyId, Tally>,
}

impl Tallies {
    #[must_use]
    pub const fn new(first_id: TallyId) -> Self {
        Self { next_id: first_id, running: None, unreported: BTreeMap::new() }
    }

    /// Takes what the process before had not reported.
    pub fn inherit(&mut self, tallies: &[Tally]) {
        self.unreported.extend(tallies.iter().map(|tally| (tally.id, *tally)));
        if self.unreported.len() >= UNREPORTED_QUARTERS_MAX {
            self.running = tallies.iter().max_by_key(|tally| tally.quarter).copied();
        }
    }

    pub fn count(&mut self, now: UtcMillis) {
        let quarter = quarter_at(now);
        let is_full = self.unreported.len() >= UNREPORTED_QUARTERS_MAX;
        let mut tally = match self.running {
            Some(running) if running.quarter == quarter || is_full => running,
            Some(_) | None => {
                let id = self.next_id;
                self.next_id = TallyId(id.0.wrapping_add(1));
                Tally { id, quarter, calls: 0 }
            }
        };
        tally.calls += 1;
        self.running = Some(tally);
        self.unreported.insert(tally.id, tally);
    }

    /// The next report. It must be sent whole, because the cluster forgets old tallies that it leaves out.
    #[must_use]
    pub fn unreported(&self) -> Vec<Tally> {
        self.unreported.values().copied().collect()
    }

    /// The cluster has taken this report.
    pub fn reported(&mut self, report: &[Tally]) {
        self.unreported.retain(|_, tally| !report.contains(tally));
    }
}

const fn quarter_at(time: UtcMillis) -> UtcMillis {
    UtcMillis(time.0 - time.0 % INTERVAL_MS)
}

impl Machine {
    /// The tallies that have risen in the last two days, and perhaps older ones.
    #[must_use]
    pub fn refused_calls(&self) -> &Table<RefusedCalls> {
        &self.refused_calls
    }

    pub(crate) fn report_refused(&mut self, node: NodeId, report: &[Tally]) {
        let site = self.nodes().get(&node).expect("a proposer is a member").site;
        // A node whose clock is ahead would hide its calls in a quarter that no report shows yet.
        let latest = self.queue.utc().map_or(UtcMillis(u64::MAX), quarter_at);
        for &Tally { id, quarter, calls } in report {
            let new = Tally { id, quarter: quarter.min(latest), calls: 0 };
            let known = self.refused_calls.get(&id).map_or(new, |row| row.tally);
            if calls > known.calls {
                let tally = Tally { calls, ..known };
                let row = RefusedCalls { tally, node, site, reported: self.now() };
                self.write_refused(&row, calls - known.calls);
                self.refused_calls.insert(row);
            }
        }
        self.forget_tallies(node, report);
    }

    /// Each rise gets a block of its own. One that was rewritten could be replaced by a peer's older copy of the history.
    fn write_refused(&mut self, row: &RefusedCalls, refused: u64) {
        let Tally { id, quarter: begins, calls } = row.tally;
        let place =
            Place { subject: Subject::Site, grain: Grain::Quarter, begins, start: NO_INTERVAL };
        let site = self.queue.sites().get(&row.site).map_or("", |site| site.name.as_str());
        let entry = (TenantId::CLUSTER, site, SiteSums { refused, ..SiteSums::default() });
        for (mut key, value) in place.blocks(self.group, row.reported, [entry]) {
            key.extend(id.0.to_be_bytes().into_iter().chain(calls.to_be_bytes()));
            self.history_rows.push(RowChange { key, value: Some(value), was: Was::Present });
        }
    }

    /// Removes the old tallies that nobody will report again.
    fn forget_tallies(&mut self, node: NodeId, report: &[Tally]) {
        let is_old = |row: &&RefusedCalls| self.now().since(row.reported).0 > INTERVALS_KEPT_MS;
        let is_settled = |row: &&RefusedCalls| {
            if row.node == node {
                report.iter().all(|tally| tally.id != row.tally.id)
            } else {
                self.nodes().get(&row.node).is_none_or(|other| !other.is_member())
            }
        };
        let over = self.refused_calls.iter().filter(is_old).filter(is_settled);
        for id in over.map(|row| row.tally.id).collect::<Vec<_>>() {
            self.refused_calls.remove(&id);
        }
    }
}
