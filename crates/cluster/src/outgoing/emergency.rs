//! What the cluster knows of emergency calls. Nodes make them without the log (invariant S5), and report them here when they
//! can.

use serde::{Deserialize, Serialize};
use tandem_routing::{
    name::Name,
    settings::{EmergencyRoute, Kind},
    table::{Row, Table},
    time::{Millis, UtcMillis},
};

use super::CallResult;
use crate::{
    calls::{binding::PhoneTarget, leg::Endpoint},
    command::{Outcome, Reply},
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

/// The phone of an emergency call, and what rescuers need to find it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EmergencyOrigin {
    /// Its SIP user.
    pub phone: Name,
    /// Who was signed in at it.
    pub agent: Option<Name>,
    pub site: String,
    pub address: String,
    pub shown_number: String,
    /// Where a call to that number is sent; `None` when it is not for this phone.
    pub return_to: Option<PhoneTarget>,
}

/// What an emergency call is for. Stored, so only append.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum EmergencyKind {
    Emergency,
    Test,
    /// The rescuers call back.
    Return,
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

impl EmergencyKind {
    pub const ALL: [Self; 3] = [Self::Emergency, Self::Test, Self::Return];

    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Emergency => "emergency",
            Self::Test => "test",
            Self::Return => "return",
        }
    }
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

    /// The trunk of a node's own settings, also while the node has no epoch.
    #[must_use]
    pub fn last_outbound_trunk(&self, node: NodeId) -> Option<&Endpoint> {
        self.outbound_trunks.get(&node).map(|row| &row.trunk)
    }

    /// A report may come twice, and late.
    pub(crate) fn note_emergency(&mut self, call: &EmergencyCall) -> Outcome {
        let known = self.emergency_calls.get(&call.key()).map(|row| row.progress);
        if known
            .is_some_and(|known| known >= call.progress || matches!(known, Progress::Ended { .. }))
        {
            return Ok(Reply::Done);
        }
        if known.is_none() {
            self.tell_feed(
                call.tenant,
                What::Emergency(Box::new(EmergencyCall {
                    progress: Progress::Dialled,
                    ..call.clone()
                })),
            );
        }
        if matches!(call.progress, Progress::Ended { .. }) {
            self.tell_feed(call.tenant, What::Emergency(Box::new(call.clone())));
        }
        self.emergency_calls.insert(call.clone());
        let oldest = self.emergency_calls.iter().next().map(Row::key);
        if let Some(oldest) = oldest
            && self.emergency_calls.len() > EMERGENCY_CALLS_MAX
        {
            self.emergency_calls.remove(&oldest);
        }
        Ok(Reply::Done)
    }
}
