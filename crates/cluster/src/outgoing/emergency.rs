//! What the cluster knows of emergency calls. Nodes make them without the log (invariant S5), and report them here when they
//! can.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tandem_routing::{
    name::Name,
    settings::{EmergencyRoute, Kind},
    table::{Row, Table},
    time::{Millis, UtcMillis},
};

use super::CallResult;
pub use crate::calls::emergency_target::{EmergencyKind, EmergencyOrigin};
use crate::{
    calls::{binding::Binding, leg::Endpoint},
    feed::What,
    ids::{AgentId, NodeId, PhoneId, TenantId},
    limits::{EMERGENCY_CALLS_MAX, EMERGENCY_RETURN_MS},
    machine::Machine,
    rows::rows,
};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EmergencyCall {
    /// By the clock of its node.
    pub began: UtcMillis,
    /// Drawn by its node.
    pub id: u64,
    pub node: NodeId,
    pub tenant: TenantId,
    pub kind: EmergencyKind,
    pub origin: EmergencyOrigin,
    /// Empty for a return call.
    pub dialled: String,
    /// The trunk that has taken it, or was tried last.
    pub trunk: Option<Name>,
    pub progress: Progress,
}

/// In the order in which a call passes them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Progress {
    Dialled,
    Answered,
    Ended { result: CallResult, talked: Millis },
}

rows! {
    EmergencyCall by (UtcMillis, u64):
        |row| (row.tenant, (row.began, row.id)),
        |(began, id)| began.0.to_be_bytes().into_iter().chain(id.to_be_bytes());
}

impl EmergencyCall {
    /// True while a call to its shown number goes to its phone.
    #[must_use]
    pub fn awaits_return(&self, now: UtcMillis) -> bool {
        self.kind != EmergencyKind::Return
            && self.origin.return_to.is_some()
            && now.0 < self.began.0.saturating_add(EMERGENCY_RETURN_MS)
    }
}

impl Machine {
    /// The oldest comes first.
    #[must_use]
    pub fn emergency_calls(&self) -> &Table<EmergencyCall> {
        &self.emergency_calls
    }

    /// The emergency calls that may still get a return call, the oldest first.
    pub fn awaiting_return(&self) -> impl Iterator<Item = &EmergencyCall> {
        let now = self.queue.utc().unwrap_or_default();
        let first = (UtcMillis(now.0.saturating_sub(EMERGENCY_RETURN_MS)), 0);
        let recent = self.emergency_calls.iter_from(&first);
        recent.filter(|row| row.awaits_return(now)).collect::<Vec<_>>().into_iter()
    }

    /// Where a phone's emergency calls go. A shared phone has its own place, whoever sits at it.
    #[must_use]
    pub fn emergency_route(&self, phone: PhoneId) -> EmergencyRoute {
        let shared =
            self.queue.phone_by_id(phone).map(|row| (Kind::Phone, row.tenant, &row.name, row.site));
        let own = || {
            self.queue
                .agents()
                .get(&AgentId(phone.0))
                .map(|row| (Kind::Agent, row.tenant, &row.name, row.site))
        };
        let route =
            |(kind, tenant, name, site)| self.queue.emergency_route(kind, tenant, name, site);
        shared.or_else(own).map(route).unwrap_or_default()
    }

    /// The SIP users of the phones that are registered at these nodes alone. There are none where no call for help could go out.
    #[must_use]
    pub fn phones_only_at(&self, nodes: &[NodeId]) -> Vec<Name> {
        let mut sites = self.queue.sites().iter();
        if !self.can_call_out()
            && !sites.any(|site| {
                self.queue.has_emergency_trunk(Kind::Site, TenantId::CLUSTER, &site.name)
            })
        {
            return Vec::new();
        }
        let is_there = |binding: &Binding| nodes.contains(&binding.target.edge.node);
        let there =
            self.bindings().iter().filter(|row| row.tenant != TenantId::TESTS && is_there(row));
        let mut phones: Vec<PhoneId> = there.map(|row| row.phone).collect();
        phones.dedup();
        phones.retain(|phone| {
            self.bindings_at(*phone).chain(self.earlier_bindings_at(*phone)).all(is_there)
        });
        phones.into_iter().filter_map(|phone| self.user_of_phone(phone)).collect()
    }

    /// The SIP user of a shared phone, or of an agent's own.
    #[must_use]
    pub fn user_of_phone(&self, phone: PhoneId) -> Option<Name> {
        let shared = self.queue.phone_by_id(phone).map(|row| (row.tenant, &row.name));
        let own = || self.queue.agents().get(&AgentId(phone.0)).map(|row| (row.tenant, &row.name));
        let (tenant, name) = shared.or_else(own)?;
        self.queue.user_of(tenant, name).ok()
    }

    /// The trunk of a node's own settings, also while the node has no epoch.
    #[must_use]
    pub fn last_outbound_trunk(&self, node: NodeId) -> Option<&Endpoint> {
        self.outbound_trunks().get(&node).map(|row| &row.trunk)
    }

    pub(super) fn has_ended(&self, call: &EmergencyCall) -> bool {
        self.emergency_calls
            .get(&call.key())
            .is_some_and(|row| matches!(row.progress, Progress::Ended { .. }))
    }

    /// A report may come twice, and late.
    pub(super) fn note_emergency(&mut self, call: &EmergencyCall) {
        let known = self.emergency_calls.get(&call.key()).map(|row| row.progress);
        let ends = matches!(call.progress, Progress::Ended { .. });
        // A node that has restarted takes its calls for ended, although another one may go on with them.
        let is_consulted = || self.consulted_emergencies.iter().any(|row| row.call.id == call.id);
        let goes_on = ends && (self.running_emergencies.contains(&call.id) || is_consulted());
        if goes_on || self.has_ended(call) || known.is_some_and(|known| known >= call.progress) {
            return;
        }
        if known.is_none() {
            let begun = EmergencyCall { progress: Progress::Dialled, ..call.clone() };
            self.tell_feed(call.tenant, What::Emergency(Box::new(begun)));
        }
        if ends {
            self.tell_feed(call.tenant, What::Emergency(Box::new(call.clone())));
        }
        self.emergency_calls.insert(call.clone());
        if self.emergency_calls.len() > EMERGENCY_CALLS_MAX {
            let dropped = self.call_to_drop().expect("the list is not empty");
            self.emergency_calls.remove(&dropped);
        }
    }

    /// The oldest call of the phone that has made the most, so that one phone cannot push the others out of the list.
    fn call_to_drop(&self) -> Option<(UtcMillis, u64)> {
        // Anybody can dial a shown number, and must not push the call out that gives them their way.
        let source =
            |row: &'_ EmergencyCall| (row.origin.phone.clone(), row.kind == EmergencyKind::Return);
        let mut counts: BTreeMap<_, usize> = BTreeMap::new();
        for row in self.emergency_calls.iter() {
            *counts.entry(source(row)).or_default() += 1;
        }
        let most = counts.values().max()?;
        self.emergency_calls.iter().find(|row| counts[&source(row)] == *most).map(Row::key)
    }
}
