//! Finds tenants and agents by their names, and names agents to tenants.

use tandem_routing::{command::Rejection as QueueRejection, name::Name};

use crate::{
    command::Rejection,
    ids::{AgentId, TenantId},
    machine::Machine,
};

impl Machine {
    #[must_use]
    pub fn has_tenant(&self, tenant: TenantId) -> bool {
        tenant == TenantId::DEFAULT || self.queue.tenants().contains(&tenant)
    }

    pub(crate) fn agent_id(&self, tenant: TenantId, name: &Name) -> Result<AgentId, Rejection> {
        let agent = self.queue.agent_named(tenant, name).map(|row| row.id);
        agent.ok_or_else(|| Rejection::Queue(QueueRejection::AgentMustExist(name.clone())))
    }

    /// An agent's name as a tenant may know it; `None` for one whom another tenant has lent.
    pub(crate) fn name_for(&self, tenant: TenantId, agent: AgentId) -> Option<Name> {
        self.queue
            .agents()
            .get(&agent)
            .filter(|row| row.tenant == tenant)
            .map(|row| row.name.clone())
    }
}
