//! Extras as the rules read them: typed, and with their defaults. Each costs a lookup or two.

use super::{Kind, Setting, Value, agent, center, number, queue};
use crate::{
    command::Rejection,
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

    /// The share of this queue's callers who should be answered in time.
    #[must_use]
    pub fn service_level_percent(&self, row: &Queue) -> u64 {
        let given = self.of_queue(row, &queue::SERVICE_LEVEL_PERCENT).and_then(Value::as_whole);
        given.unwrap_or(queue::SERVICE_LEVEL_PERCENT.whole())
    }

    /// The patience that a planner has set for this queue's callers.
    #[must_use]
    pub fn patience(&self, row: &Queue) -> Option<Millis> {
        self.of_queue(row, &queue::PATIENCE_MS)?.as_whole().map(Millis)
    }

    /// True when voicemail in this queue waits without being offered.
    #[must_use]
    pub fn keeps_messages(&self, row: &Queue) -> bool {
        self.of_queue(row, &queue::OFFER_MESSAGES).is_none()
    }

    /// The agent whose direct number this is.
    #[must_use]
    pub fn direct_agent(&self, row: &Number) -> Option<&Agent> {
        let name = self.extra(Kind::Number, row.tenant, &row.number, &number::DIRECT)?.as_text()?;
        self.agent_named(row.tenant, &name.parse().ok()?)
    }

    #[must_use]
    pub fn alert_info(&self, row: &Queue) -> Option<&str> {
        self.of_queue(row, &queue::ALERT_INFO)?.as_text()
    }

    #[must_use]
    pub fn display_name(&self, row: &Agent) -> Option<&str> {
        self.extra(Kind::Agent, row.tenant, &row.name, &agent::DISPLAY_NAME)?.as_text()
    }

    /// The codes from which agents choose an outcome in this queue.
    pub fn outcomes(&self, row: &Queue) -> impl Iterator<Item = &str> {
        let codes = self.of_queue(row, &queue::OUTCOMES).and_then(Value::as_list);
        codes.into_iter().flatten().filter_map(Value::as_text)
    }

    #[must_use]
    pub fn record_url(&self, row: &Queue) -> Option<&str> {
        self.of_queue(row, &queue::RECORD_URL)?.as_text()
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
        let reasons = self.of_tenant(tenant, &center::BREAK_REASONS)?;
        reasons.get(digit.encode_utf8(&mut [0; 4]))?.as_text()?.parse().ok()
    }

    /// One of the quotas that are kept as extras; `None` when the tenant has none.
    #[must_use]
    pub fn quota_of(&self, tenant: TenantId, quota: &Setting) -> Option<u64> {
        self.of_tenant(tenant, quota)?.as_whole()
    }

    /// Checks that a tenant may have so much under one of those quotas. `option` is what raises it.
    ///
    /// # Errors
    /// [`Rejection::QuotaMustHaveRoom`].
    pub fn check_quota(
        &self,
        tenant: TenantId,
        (quota, option): (&Setting, &str),
        wanted: impl FnOnce() -> u64,
    ) -> Result<(), Rejection> {
        match self.tenants.get(&tenant).zip(self.quota_of(tenant, quota)) {
            Some((row, most)) if wanted() > most => {
                let most = u32::try_from(most).unwrap_or(u32::MAX);
                Err(Rejection::QuotaMustHaveRoom(row.name.clone(), option.to_owned(), most))
            }
            _ => Ok(()),
        }
    }

    #[must_use]
    pub fn outside_call_max(&self, tenant: TenantId) -> Millis {
        let given = self.of_tenant(tenant, &center::OUTSIDE_CALL_MAX_MS).and_then(Value::as_whole);
        given.map_or(center::OUTSIDE_CALL_MAX_MS.millis(), Millis)
    }

    pub(super) fn of_tenant(&self, tenant: TenantId, setting: &Setting) -> Option<&Value> {
        // A tenant with extras has a row, the default tenant too.
        self.extra(Kind::Tenant, tenant, &self.tenants.get(&tenant)?.name, setting)
    }

    pub(super) fn of_queue(&self, row: &Queue, setting: &Setting) -> Option<&Value> {
        self.extra(Kind::Queue, row.tenant, &row.name, setting)
    }
}
