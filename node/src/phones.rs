//! The users of agents' phones: an agent's name; of an agent of a tenant that is not the one which every
//! cluster has, with the tenant's name and a plus sign before it.

use tandem_routing::{
    ids::TenantId,
    name::{Name, NameError},
    state::State,
};

/// The user by which an agent's phone registers.
///
/// # Errors
/// Both names together are too long for one.
pub fn user_of(state: &State, tenant: TenantId, agent: &Name) -> Result<Name, NameError> {
    match state.tenants().get(&tenant) {
        Some(row) if tenant != TenantId::DEFAULT => format!("{}+{agent}", row.name).parse(),
        _ => Ok(agent.clone()),
    }
}
