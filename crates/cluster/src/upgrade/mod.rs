//! What machine version 30 changes in a center of release 0.4.0, and how an operator keeps the old behavior.
//!
//! The new defaults reach every row that stores no value of its own. The plan lists those rows beforehand. To keep a change
//! out, the raising entry writes the old value into them.

mod affected;
mod change;

use tandem_routing::{
    command::{Command as QueueCommand, Event},
    entity::Quotas,
    name::Name,
    settings::{Kind, Setting, Value},
    versions::SAFE_DEFAULTS_SINCE,
};

pub use self::change::{Change, Kept};
use crate::{command::Outcome, ids::TenantId, machine::Machine};

/// A change, with all that it affects in this center.
#[derive(Debug, Clone)]
pub struct Planned {
    pub change: Change,
    pub affected: Vec<Affected>,
}

impl Planned {
    /// True when it can stop calls, phones or campaigns in this center.
    #[must_use]
    pub fn stops_work(&self) -> bool {
        let affects = |wanted: Kind| {
            self.affected
                .iter()
                .any(|one| matches!(one, Affected::Thing { kind, .. } if *kind == wanted))
        };
        match self.change {
            Change::CallbacksWithoutCountry
            | Change::FlowTransfers
            | Change::CampaignHours
            | Change::LeadZones => true,
            // Every center that can call out has this in its plan, also if it has never called anybody back.
            Change::ForeignCallbacks => affects(Kind::Queue),
            // A flow may turn the caller away. A script or a widget only loses an attribute.
            Change::CardNumbers => affects(Kind::Flow),
            _ => false,
        }
    }
}

/// Something that behaves differently after the raise.
#[derive(Debug, Clone)]
pub enum Affected {
    /// A thing of the configuration. `old` is the value that makes it behave as before, if there is one.
    Thing { kind: Kind, tenant: TenantId, name: Name, old: Option<(&'static Setting, Value)> },
    /// Anything else, in words.
    Other(String),
}

impl Affected {
    /// Such as "queue acme/sales".
    #[must_use]
    pub fn named(&self, machine: &Machine) -> String {
        match self {
            Self::Thing { kind, tenant, name, .. } => {
                format!("{} {}", kind.word(), machine.with_tenant(kind.owner(*tenant), name))
            }
            Self::Other(words) => words.clone(),
        }
    }
}

impl Machine {
    /// True while the defaults of release 0.4.0 or an earlier one hold.
    #[must_use]
    pub fn has_changes_coming(&self) -> bool {
        self.header().machine_version < SAFE_DEFAULTS_SINCE
    }

    /// The changes of the next raise that affect something in this center.
    #[must_use]
    pub fn upgrade_plan(&self) -> Vec<Planned> {
        if !self.has_changes_coming() {
            return Vec::new();
        }
        let planned =
            Change::ALL.map(|change| Planned { change, affected: self.affected_by(change) });
        planned.into_iter().filter(|planned| !planned.affected.is_empty()).collect()
    }

    pub(crate) fn raise_keeping(
        &mut self,
        to: u16,
        kept: Kept,
        events: &mut Vec<Event>,
    ) -> Outcome {
        let mut plan = self.upgrade_plan();
        plan.retain(|planned| kept.has(planned.change));
        let reply = self.raise_version(to)?;
        if self.has_changes_coming() {
            return Ok(reply);
        }
        for affected in plan.into_iter().flat_map(|planned| planned.affected) {
            let Affected::Thing { kind, tenant, name, old: Some((setting, value)) } = affected
            else {
                continue;
            };
            // The default tenant has no row until it has a setting.
            if kind == Kind::Tenant && !self.queue.tenants().contains(&tenant) {
                let put = QueueCommand::PutTenant { name: name.clone(), quotas: Quotas::default() };
                self.run_queue(&put, events)?;
            }
            self.queue.inherit(kind, tenant, &name, setting, value);
        }
        Ok(reply)
    }

    /// A name as the manual writes it for the whole cluster.
    fn with_tenant(&self, tenant: TenantId, name: &Name) -> String {
        match self.queue.tenants().get(&tenant) {
            Some(row) if tenant != TenantId::DEFAULT => format!("{}/{name}", row.name),
            _ => name.to_string(),
        }
    }
}
