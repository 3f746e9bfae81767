//! The extras that rules search, or read too often to parse them each time.

use std::collections::BTreeMap;

use crate::{
    ids::TenantId,
    name::Name,
    settings::{Extras, Kind, agent},
    trunk::Trunk,
};

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ExtrasIndex {
    pub(crate) trunks: BTreeMap<Name, Trunk>,
    pub(crate) agent_by_number: BTreeMap<(TenantId, String), Name>,
}

impl ExtrasIndex {
    pub(crate) fn add(&mut self, row: &Extras) {
        if row.kind == Kind::Trunk {
            self.trunks.insert(row.name.clone(), Trunk::of(row.name.clone(), &row.values));
        }
        if let Some(number) = agent_number(row) {
            self.agent_by_number.insert(number, row.name.clone());
        }
    }

    pub(crate) fn remove(&mut self, row: &Extras) {
        if row.kind == Kind::Trunk {
            self.trunks.remove(&row.name);
        }
        if let Some(number) = agent_number(row) {
            self.agent_by_number.remove(&number);
        }
    }
}

fn agent_number(row: &Extras) -> Option<(TenantId, String)> {
    let digits = row.values.get(agent::NUMBER.key).filter(|_| row.kind == Kind::Agent)?;
    Some((row.owner, digits.as_text()?.to_owned()))
}
