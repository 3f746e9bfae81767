//! What decides where recordings belong. While it stays the same, a recording that is in order stays so until it expires.

use std::collections::{BTreeMap, BTreeSet};

use tandem_cluster::{
    ids::{NodeId, StorageId, TenantId},
    machine::Machine,
    recording::{catalog::Entry, sent::Phase, storage::Claim},
};
use tandem_routing::time::{ClusterTime, UtcMillis};

use super::copies::running_nodes;
use crate::cluster::{consensus::Core, storage::history};

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct Surroundings {
    running: Vec<NodeId>,
    leader: Option<NodeId>,
    unfit: Vec<NodeId>,
    claims: Vec<Claim>,
    pub(super) last_merge: Option<ClusterTime>,
    has_contests: bool,
    tenants: BTreeMap<TenantId, Rules>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Rules {
    is_compact: bool,
    /// The nodes whose copies count.
    nodes: Vec<NodeId>,
    storages: BTreeSet<StorageId>,
}

fn rules(machine: &Machine, tenant: TenantId, nodes: &[NodeId]) -> Rules {
    let storages = machine.storages().iter().filter(|row| machine.takes_recordings(row, tenant));
    Rules {
        is_compact: machine.queue().compacts_recordings(tenant),
        nodes: machine.counted_copies(tenant, nodes),
        storages: storages.map(|row| row.id()).collect(),
    }
}

impl Surroundings {
    pub(super) fn of(core: &Core) -> Self {
        let leader = core.leader();
        core.store.read(|replica, _| {
            let machine = &replica.0;
            let nodes: Vec<_> = machine.nodes().iter().map(|node| node.id).collect();
            let tenants =
                machine.queue().tenants().iter().map(|row| row.id).chain([TenantId::DEFAULT]);
            Self {
                running: running_nodes(machine),
                leader,
                unfit: machine.unfit_stores().iter().map(|row| row.node).collect(),
                claims: machine.storages().iter().map(|row| row.settings.claim).collect(),
                last_merge: history::merges(machine).map(|(_, time)| *time.end()).max(),
                has_contests: !machine.contests().is_empty(),
                tenants: tenants.map(|tenant| (tenant, rules(machine, tenant, &nodes))).collect(),
            }
        })
    }

    pub(super) fn has_storages(&self) -> bool {
        !self.claims.is_empty()
    }

    pub(super) fn is_compact(&self, tenant: TenantId) -> bool {
        self.tenants.get(&tenant).is_some_and(|rules| rules.is_compact)
    }

    /// True for a recording that lies in a storage and needs nothing. Years of them are, so this does not ask the state.
    pub(super) fn is_at_rest(&self, entry: &Entry, now: ClusterTime, utc: UtcMillis) -> bool {
        let (Some(made), Some(sent)) = (&entry.made, entry.in_storage()) else { return false };
        sent.phase == Phase::Tidy
            && sent.is_held == entry.is_held
            && entry.erased.is_empty()
            && !entry.is_expired(now, utc)
            && self
                .tenants
                .get(&made.about.tenant)
                .is_some_and(|it| it.storages.contains(&sent.storage))
    }
}
