//! Gives the place of a standby that is down to another node of its site.
//!
//! The former standby may only be cut off, and serve alone. So the calls that it knows stay contested until it is back. If it
//! comes with a journal, it takes its place again, and merges as any standby does.

use serde::{Deserialize, Serialize};
use tandem_routing::time::{ClusterTime, Millis};

use super::Absence;
use crate::{
    command::Rejection,
    ids::{NodeId, SiteId, TenantId},
    limits::SUCCESSION_AFTER_MS,
    machine::Machine,
    node::{Node, NodeState},
    rows::rows,
};

/// A node that may be serving alone, although it is no longer its site's standby.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerStandby {
    pub node: NodeId,
    pub site: SiteId,
    /// The contests of this absence last until the node is back, or is given up.
    pub absence: Absence,
}

rows! {
    FormerStandby by NodeId: |row| (TenantId::CLUSTER, row.node), |node| node.0.to_be_bytes();
}

impl Machine {
    /// True when this node may take the place of its site's standby, which has been down for long.
    #[must_use]
    pub fn may_succeed(&self, node: NodeId, now: ClusterTime) -> bool {
        let Some(successor) = self.nodes().get(&node) else { return false };
        let Some(row) = self.standbys.get(&successor.site) else { return false };
        let is_gone = |standby: &Node| match standby.state {
            NodeState::Lost { since } | NodeState::Stopped { since } => {
                since + Millis(SUCCESSION_AFTER_MS) <= now
            }
            NodeState::Admitted => true,
            NodeState::Up | NodeState::Removed { .. } => false,
        };
        row.node.and_then(|standby| self.nodes().get(&standby)).is_some_and(is_gone)
            && row.has_ordinals_to_spare()
            && !successor.is_draining()
            && !self.is_apart(successor)
            // Calls are contested only while the site is away, so none of that work may be left.
            && !self.has_absence_work()
            && !self.has_orphans()
    }

    pub(super) fn succeed(&mut self, site: SiteId, node: NodeId) {
        if self.may_succeed(node, self.now()) {
            self.replace_standby(site, node, self.absence_of(site));
            self.end_absence(site);
        }
    }

    fn replace_standby(&mut self, site: SiteId, by: NodeId, absence: Option<Absence>) {
        let node = self.standby_of(site).expect("only a standby is replaced");
        if let Some(absence) = absence {
            let absence = Absence { is_standby_out: true, ..absence };
            self.former_standbys.insert(FormerStandby { node, site, absence });
        }
        let now = self.now();
        self.standbys.update(&site, |row| {
            row.node = Some(by);
            row.skip(now);
        });
    }

    /// A node says that it serves alone. It gets no work from now on, even if the cluster had not missed it.
    pub(super) fn note_stint(&mut self, site: SiteId, node: NodeId) {
        let standby = self.standby_of(site).and_then(|standby| self.nodes().get(&standby));
        let is_merging = |standby: &Node| standby.is_up() && self.is_apart(standby);
        match standby {
            Some(standby) if standby.id == node => {
                if self.absence_of(site).is_none_or(|absence| !absence.is_standby_out) {
                    self.begin_absence(site, true);
                }
            }
            Some(standby) if !is_merging(standby) => self.reinstate(site, node),
            Some(_) | None => {
                if !self.former_standbys.contains(&node) {
                    let absence = self.new_absence();
                    self.former_standbys.insert(FormerStandby { node, site, absence });
                }
            }
        }
    }

    /// The successor may be cut off before it hears of this, so it is awaited in its turn.
    fn reinstate(&mut self, site: SiteId, node: NodeId) {
        let successors = self.absence_of(site);
        if let Some(former) = self.former_standbys.remove(&node).copied() {
            self.standbys.update(&site, |row| row.absence = Some(former.absence));
        }
        self.begin_absence(site, true);
        self.replace_standby(site, node, successors.or(self.absence_of(site)));
    }

    /// Two nodes of one site merge one after the other.
    pub(super) fn take_turn_to_merge(
        &mut self,
        site: SiteId,
        node: NodeId,
    ) -> Result<(), Rejection> {
        self.note_stint(site, node);
        if self.standby_of(site).is_some_and(|standby| standby != node) {
            return Err(Rejection::SiteMustNotBeAlone);
        }
        Ok(())
    }

    /// Waits no longer for these former standbys, so that their contests are settled.
    pub(super) fn forget_former_standbys(
        &mut self,
        is_meant: impl Fn(&Self, &FormerStandby) -> bool,
    ) {
        let meant = self.former_standbys.iter().filter(|former| is_meant(self, former));
        for former in meant.copied().collect::<Vec<_>>() {
            self.former_standbys.remove(&former.node);
            self.standbys.update(&former.site, |row| row.is_settling = true);
        }
    }
}
