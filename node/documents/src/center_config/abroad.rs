//! Agents who serve other tenants, in documents that come before those of the other tenant.
//!
//! Two tenants' documents may speak of each other's queues, and one of them is applied first. What it says of
//! a tenant that has no queue yet is left out, with a warning; applying it once more brings it in.

use tandem_cluster::ids::TenantId;
use tandem_routing::{name::Name, settings::Kind, state::State};

use super::{Problem, current::Whole, document::Said, source::Texts};

/// An agent whose service abroad is left out for now.
pub(super) struct NotYet {
    agent: Name,
    tenant: Name,
}

/// Leaves out what cannot be yet.
pub(super) fn leave_out(state: &State, own: TenantId, target: &mut Whole) -> Vec<NotYet> {
    let tenants = &target.tenants;
    // One that is in neither is refused by its name.
    let is_empty = |name: &Name| match state.tenant_named(name) {
        Some(tenant) => tenant != own && state.usage(tenant).queues == 0,
        None => tenants.contains_key(name),
    };
    let mut not_yet = Vec::new();
    for (agent, entry) in &mut target.agents {
        entry.rules.abroad.retain(|tenant, service| {
            if !service.queues.is_empty() && is_empty(tenant) {
                service.queues.clear();
                not_yet.push(NotYet { agent: agent.clone(), tenant: tenant.clone() });
            }
            !(service.queues.is_empty() && service.skills.is_empty())
        });
    }
    not_yet
}

/// What to do about it.
pub(super) fn warnings(said: &Said, texts: &Texts<'_>, not_yet: Vec<NotYet>) -> Vec<Problem> {
    let warning = |NotYet { agent, tenant }: NotYet| {
        let at = said.at_key(Kind::Agent, &agent, "abroad");
        let message = format!(
            "agent {agent} is to serve tenant {tenant}, which has no queue yet: apply its documents, and then \
             this once more"
        );
        Problem { place: at.and_then(|at| texts.place(at)), message }
    };
    not_yet.into_iter().map(warning).collect()
}
