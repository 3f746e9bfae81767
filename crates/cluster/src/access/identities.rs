//! Names are used again, and what belonged to a former owner of a name must not pass to the next.
//!
//! Grants and records name an agent by text. So an agent's credentials end with them, and each agent has the time from
//! which that name has been theirs. Records name a tenant by its id, so a removed tenant leaves its name behind.

use serde::{Deserialize, Serialize};
use tandem_routing::{name::Name, table::Row, time::ClusterTime};

use super::Grant;
use crate::{
    command::Rejection,
    ids::{AgentId, TenantId},
    limits::FORMER_TENANTS_MAX,
    machine::Machine,
    rows::rows,
};

/// When an agent was added. One from before machine version 21 has no such row.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hire {
    pub agent: AgentId,
    pub tenant: TenantId,
    pub at: ClusterTime,
}

/// A removed tenant, whose records and figures may still be needed for a bill.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerTenant {
    pub id: TenantId,
    pub name: Name,
}

rows! {
    Hire by AgentId: |row| (row.tenant, row.agent), |agent| agent.0.to_be_bytes();
    FormerTenant by TenantId: |row| (TenantId::CLUSTER, row.id), |id| id.0.to_be_bytes();
}

impl Grant {
    /// The tenant and the name of the agent for whom it acts.
    pub(crate) fn acts_for(&self) -> Option<(TenantId, Name)> {
        let tenant = if self.tenant == TenantId::CLUSTER { TenantId::DEFAULT } else { self.tenant };
        Some((tenant, self.agent.clone()?))
    }
}

impl Machine {
    /// What happened under an agent's name before this time was somebody else's.
    #[must_use]
    pub fn hired_at(&self, tenant: TenantId, agent: &Name) -> ClusterTime {
        let hire = self.queue.agent_named(tenant, agent).and_then(|row| self.hires.get(&row.id));
        hire.map_or(ClusterTime(0), |hire| hire.at)
    }

    pub fn former_tenants(&self) -> impl Iterator<Item = &FormerTenant> {
        self.former_tenants.iter()
    }

    /// Follows the agents and tenants that the running command has added or removed.
    pub(crate) fn follow_identities(&mut self) {
        let (at, mut leavers) = (self.now(), Vec::new());
        for (id, before) in self.queue.agents().changed() {
            match (before, self.queue.agents().get(id)) {
                (None, Some(row)) if row.tenant != TenantId::TESTS => {
                    self.hires.insert(Hire { agent: row.id, tenant: row.tenant, at });
                }
                (Some(row), None) if row.tenant != TenantId::TESTS => {
                    self.hires.remove(id);
                    leavers.push((row.tenant, row.name.clone()));
                }
                _ => {}
            }
        }
        for (id, before) in self.queue.tenants().changed() {
            if let Some(row) = before
                && !self.queue.tenants().contains(id)
                && ![TenantId::DEFAULT, TenantId::TESTS].contains(id)
            {
                self.former_tenants.insert(FormerTenant { id: *id, name: row.name.clone() });
            }
        }
        while self.former_tenants.len() > FORMER_TENANTS_MAX {
            let Some(oldest) = self.former_tenants.iter().next().map(Row::key) else { break };
            self.former_tenants.remove(&oldest);
        }
        for agent in &leavers {
            self.end_grants_if_gone(agent);
        }
    }

    /// The agent may have been removed since the node has looked.
    pub(super) fn check_agent_of(&self, grant: &Grant) -> Result<(), Rejection> {
        let is_missing =
            |(tenant, name): (TenantId, Name)| self.queue.agent_named(tenant, &name).is_none();
        if grant.acts_for().is_some_and(is_missing) {
            return Err(Rejection::AgentMustExist);
        }
        Ok(())
    }

    /// Removes the users, tokens and sessions that act for an agent who does not exist.
    pub(crate) fn end_grants_without_agent(&mut self) {
        let named = self.index.users_by_agent.keys().chain(self.index.tokens_by_agent.keys());
        let agents: Vec<(TenantId, Name)> = named.cloned().collect();
        for agent in &agents {
            self.end_grants_if_gone(agent);
        }
    }

    /// One command may remove an agent and add another of the same name, who keeps the credentials.
    fn end_grants_if_gone(&mut self, agent: &(TenantId, Name)) {
        if self.queue.agent_named(agent.0, &agent.1).is_some() {
            return;
        }
        for key in self.index.users_by_agent.get(agent).cloned().unwrap_or_default() {
            self.revoke_tokens_of_leaver(&key);
            self.remove_user(&key);
        }
        for digest in self.index.tokens_by_agent.get(agent).cloned().unwrap_or_default() {
            self.remove_token(digest);
        }
    }
}
