//! The extras that rules search, or read too often to parse them each time.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use tandem_flow::graph::Flow;

use crate::{
    flows::Treatment,
    ids::TenantId,
    name::Name,
    settings::{Extras, Kind, agent, flow::flow_of, number},
    trunk::Trunk,
};

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ExtrasIndex {
    pub(crate) trunks: BTreeMap<Name, Trunk>,
    pub(crate) agent_by_number: BTreeMap<(TenantId, String), Name>,
    pub(crate) flows: BTreeMap<(TenantId, Name), Arc<Flow>>,
    /// The flows that give priorities.
    pub(crate) flow_priorities: BTreeSet<(TenantId, Name)>,
    pub(crate) numbers_by_flow: BTreeSet<(TenantId, Name, Name)>,
    /// What waiting callers hear, by the queue's tenant and name.
    pub(crate) treatments: BTreeMap<(TenantId, Name), Arc<Treatment>>,
}

impl ExtrasIndex {
    pub(crate) fn add(&mut self, row: &Extras) {
        let key = (row.owner, row.name.clone());
        match row.kind {
            Kind::Trunk => {
                self.trunks.insert(row.name.clone(), Trunk::of(row.name.clone(), &row.values));
            }
            Kind::Flow => {
                let flow = flow_of(&row.values);
                if flow.priority_max() > 0 {
                    self.flow_priorities.insert(key.clone());
                }
                self.flows.insert(key, flow.into());
            }
            Kind::Number => self.numbers_by_flow.extend(flow_and_number(row)),
            Kind::Queue => {
                self.treatments.extend(Treatment::of(&row.values).map(|it| (key, it.into())));
            }
            _ => {}
        }
        if let Some(number) = agent_number(row) {
            self.agent_by_number.insert(number, row.name.clone());
        }
    }

    pub(crate) fn remove(&mut self, row: &Extras) {
        let key = (row.owner, row.name.clone());
        match row.kind {
            Kind::Trunk => _ = self.trunks.remove(&row.name),
            Kind::Flow => {
                self.flows.remove(&key);
                self.flow_priorities.remove(&key);
            }
            Kind::Number => _ = flow_and_number(row).map(|it| self.numbers_by_flow.remove(&it)),
            Kind::Queue => _ = self.treatments.remove(&key),
            _ => {}
        }
        if let Some(number) = agent_number(row) {
            self.agent_by_number.remove(&number);
        }
    }
}

fn flow_and_number(row: &Extras) -> Option<(TenantId, Name, Name)> {
    let flow = row.values.get(number::FLOW.key)?.as_text()?.parse().ok()?;
    Some((row.owner, flow, row.name.clone()))
}

fn agent_number(row: &Extras) -> Option<(TenantId, String)> {
    if row.kind != Kind::Agent {
        return None;
    }
    let digits = row.values.get(agent::NUMBER.key)?;
    Some((row.owner, digits.as_text()?.to_owned()))
}
