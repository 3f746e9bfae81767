//! Extras as the rules read them: typed, and with their defaults. Each costs a lookup or two.

use super::{Kind, Setting, Value, agent, center, number, queue};
use crate::{
    entity::{Agent, Number, Queue},
    ids::TenantId,
    name::Name,
    state::State,
    time::Millis,
    trunk::Trunk,
};

/// When the calls to a number are answered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Answering {
    AtOnce,
    ByAgent,
}

impl State {
    /// The trunks of the cluster's configuration, by their names.
    pub fn trunks(&self) -> impl ExactSizeIterator<Item = &Trunk> {
        self.index.extras.trunks.values()
    }

    #[must_use]
    pub fn trunk_named(&self, name: &Name) -> Option<&Trunk> {
        self.index.extras.trunks.get(name)
    }

    /// The agent whom colleagues reach by these digits.
    #[must_use]
    pub fn agent_numbered(&self, tenant: TenantId, digits: &str) -> Option<&Agent> {
        let name = self.index.extras.agent_by_number.get(&(tenant, digits.to_owned()))?;
        self.agent_named(tenant, name)
    }

    #[must_use]
    pub fn number_of_agent(&self, row: &Agent) -> Option<&str> {
        self.extra(Kind::Agent, row.tenant, &row.name, &agent::NUMBER)?.as_text()
    }

    /// A caller of this queue who is on hold for longer is held too long.
    #[must_use]
    pub fn hold_max(&self, row: &Queue) -> Millis {
        let given = self.of_queue(row, &queue::HOLD_MAX_MS).and_then(Value::as_whole);
        given.map_or(queue::HOLD_MAX_MS.millis(), Millis)
    }

    /// True when callers of this queue may be transferred to a number, which is written with its plus.
    #[must_use]
    pub fn allows_outside(&self, row: &Queue, number: &str) -> bool {
        let prefixes = self.of_queue(row, &queue::OUTSIDE_NUMBERS).and_then(Value::as_list);
        let mut prefixes = prefixes.into_iter().flatten().filter_map(Value::as_text);
        prefixes.any(|prefix| number.starts_with(prefix))
    }

    #[must_use]
    pub fn alert_info(&self, row: &Queue) -> Option<&str> {
        self.of_queue(row, &queue::ALERT_INFO)?.as_text()
    }

    #[must_use]
    pub fn answering(&self, row: &Number) -> Answering {
        let word = self.extra(Kind::Number, row.tenant, &row.number, &number::ANSWER);
        match word.and_then(Value::as_text) {
            Some(number::BY_AGENT) => Answering::ByAgent,
            _ => Answering::AtOnce,
        }
    }

    /// The not-ready reason that a tenant's agents give by `*51` and this digit.
    #[must_use]
    pub fn break_reason(&self, tenant: TenantId, digit: char) -> Option<Name> {
        // A tenant with extras has a row, the default tenant too.
        let name = &self.tenants.get(&tenant)?.name;
        let reasons = self.extra(Kind::Tenant, tenant, name, &center::BREAK_REASONS)?;
        reasons.get(digit.encode_utf8(&mut [0; 4]))?.as_text()?.parse().ok()
    }

    fn of_queue(&self, row: &Queue, setting: &Setting) -> Option<&Value> {
        self.extra(Kind::Queue, row.tenant, &row.name, setting)
    }
}
