//! Whose things a request is about, and what nobody sees of other tenants' things.

use std::collections::BTreeMap;

use tandem_cluster::{
    access::bounds::Bounds, command::Rejection, ids::ContactId, machine::Machine,
};
use tandem_proto::api::v1::{self as api, AsOf, Consistency};
use tandem_routing::{
    command::Rejection as QueueRejection,
    entity::{Agent, Contact, WorkState},
    ids::{AgentId, QueueId, TenantId},
    name::Name,
    state::State,
};
use tonic::{Code, Status};

use super::{Api, change::refusal, name, read::View, teams::visible::OF_ANOTHER_TEAM};
use crate::phones;

/// Who is shown instead of another tenant's agent.
pub(super) const SOMEBODY: &str = "an agent of another tenant";

/// Events and traces hold only names, so an agent is foreign when the tenant has nobody of that name and another
/// tenant has.
pub(super) fn is_foreign(state: &State, own: TenantId, agent: &str) -> bool {
    let Ok(name) = agent.parse() else { return false };
    let has_agent = |tenant| state.agent_named(tenant, &name).is_some();
    let mut tenants = state.tenants().iter().map(|row| row.id).chain([TenantId::DEFAULT]);
    !has_agent(own) && tenants.any(has_agent)
}

/// Replaces the names of agents whom another tenant has lent to an event's tenant.
pub(super) fn hide_foreign_agents(state: &State, events: &mut [api::Event]) {
    for event in events {
        let Some(own) = event.tenant.parse().ok().and_then(|name| state.tenant_named(&name)) else {
            continue;
        };
        for shown in [&mut event.agent, &mut event.to_agent] {
            if is_foreign(state, own, shown) {
                SOMEBODY.clone_into(shown);
            }
        }
    }
}

/// A tenant's own credentials must not learn the name of a lent agent who has been removed since. That hides the
/// tenant's own removed agents too, except in the events of their own states.
pub(super) fn is_unknown(state: &State, own: TenantId, event: &api::Event, agent: &str) -> bool {
    !event.contact.is_empty()
        && agent.parse().is_ok_and(|name| state.agent_named(own, &name).is_none())
}

/// Replaces the names that are [unknown](is_unknown).
pub(super) fn hide_unknown_agents(state: &State, own: TenantId, events: &mut [api::Event]) {
    for event in events {
        let hidden =
            [&event.agent, &event.to_agent].map(|agent| is_unknown(state, own, event, agent));
        for (shown, is_hidden) in [&mut event.agent, &mut event.to_agent].into_iter().zip(hidden) {
            if is_hidden {
                SOMEBODY.clone_into(shown);
            }
        }
    }
}

/// Takes the names of lent agents, and the addresses of their phones, out of a trace.
pub(super) fn hide_foreign_legs(state: &State, own: TenantId, trace: &mut api::TraceReply) {
    for step in trace.steps.iter_mut().filter(|step| is_foreign(state, own, &step.agent)) {
        SOMEBODY.clone_into(&mut step.agent);
        step.peer.clear();
    }
    for media in trace.media.iter_mut().filter(|media| is_foreign(state, own, &media.agent)) {
        SOMEBODY.clone_into(&mut media.agent);
    }
}

/// What the queue's rule says, as a status.
pub(super) fn refused(rejection: QueueRejection) -> Status {
    refusal(&Rejection::Queue(rejection))
}

/// There is no such contact for this tenant, live or ended.
pub(super) fn no_contact(id: ContactId) -> Status {
    Status::not_found(format!("there is no {id}"))
}

/// The tenant that a request names; none: the one that every cluster has.
fn tenant_of(machine: &Machine, asked: &str) -> Result<TenantId, Status> {
    if asked.is_empty() {
        return Ok(TenantId::DEFAULT);
    }
    let name = name("tenant", asked)?;
    let found = machine.queue().tenant_named(&name);
    found.ok_or_else(|| refused(QueueRejection::TenantMustExist(name)))
}

/// The user by which a phone registers, an agent's own or a shared one.
pub(super) fn phone_user(
    machine: &Machine,
    tenant: TenantId,
    agent: &Name,
) -> Result<Name, Status> {
    phones::user_of(machine.queue(), tenant, agent)
        .map_err(|error| Status::invalid_argument(format!("the phone's user: {error}")))
}

impl Api {
    /// The tenant that a change names. One that this node has not heard of may be new.
    pub(super) async fn tenant(&self, asked: &str) -> Result<TenantId, Status> {
        let core = self.core()?;
        match core.view(|replica, _| tenant_of(&replica.0, asked)) {
            Err(status) if status.code() == Code::NotFound => {
                let consistency = Consistency::Linearizable.into();
                self.read(consistency, |machine| tenant_of(machine, asked)).await?.1
            }
            known => known,
        }
    }

    /// The name by which a request would ask for a tenant.
    pub(super) fn name_of_tenant(&self, tenant: TenantId) -> Result<String, Status> {
        let name = self.core()?.view(|replica, _| replica.0.tenant_name(tenant));
        name.map(|name| name.to_string())
            .ok_or_else(|| Status::not_found("the tenant has been removed"))
    }

    /// The tenant to which a user, a token or a webhook is limited; none is [`TenantId::CLUSTER`].
    pub(super) async fn tenant_or_cluster(&self, asked: &str) -> Result<TenantId, Status> {
        if asked.is_empty() { Ok(TenantId::CLUSTER) } else { self.tenant(asked).await }
    }

    /// What the caller may not configure, if they are limited to a tenant.
    pub(super) fn bounds(&self) -> Result<Option<Bounds>, Status> {
        let core = self.core()?;
        Ok(self.caller.limit().map(|tenant| core.view(|replica, _| replica.0.bounds(tenant))))
    }

    /// Looks at what a tenant has.
    pub(super) async fn look<R>(
        &self,
        tenant: &str,
        consistency: i32,
        look: impl FnOnce(View<'_>) -> Result<R, Status>,
    ) -> Result<(AsOf, R), Status> {
        let now = self.core()?.clock.now();
        let look = |machine: &Machine| {
            let tenant = tenant_of(machine, tenant)?;
            look(View { machine, now, tenant, visible: self.visible.as_deref() })
        };
        let (as_of, seen) = self.read(consistency, look).await?;
        Ok((as_of, seen?))
    }

    /// Refuses a change of another tenant's contact as if there was none. One that is unknown also to the
    /// whole log is left to the log, which may remember an earlier try of this change.
    pub(super) async fn must_be_own(&self, tenant: &str, id: ContactId) -> Result<(), Status> {
        let tenant = self.tenant(tenant).await?;
        let owner = |machine: &Machine| machine.queue().contacts().get(&id).map(|row| row.tenant);
        match self.owner_of(owner).await? {
            Some(owner) if owner != tenant => Err(refused(QueueRejection::ContactMustBeLive(id))),
            _ => Ok(()),
        }
    }

    /// Whose something is, if it is there: a node that does not know it asks whether it is behind.
    pub(super) async fn owner_of(
        &self,
        owner: impl Fn(&Machine) -> Option<TenantId>,
    ) -> Result<Option<TenantId>, Status> {
        match self.core()?.view(|replica, _| owner(&replica.0)) {
            None => Ok(self.read(Consistency::Linearizable.into(), owner).await?.1),
            found => Ok(found),
        }
    }
}

impl View<'_> {
    /// The tenant that a queue belongs to.
    fn owner(&self, queue: QueueId) -> Option<TenantId> {
        self.machine.queue().queues().get(&queue).map(|queue| queue.tenant)
    }

    /// What people call a tenant.
    fn tenant_name(&self, tenant: TenantId) -> String {
        let row = self.machine.queue().tenants().get(&tenant);
        row.map_or_else(|| TenantId::DEFAULT_NAME.to_owned(), |row| row.name.to_string())
    }

    pub(super) fn is_own_queue(&self, queue: QueueId) -> bool {
        self.owner(queue) == Some(self.tenant)
    }

    /// A contact, if it is this tenant's.
    pub(super) fn own_contact<'c>(&self, contact: &'c Contact) -> Result<&'c Contact, Status> {
        if contact.tenant == self.tenant { Ok(contact) } else { Err(no_contact(contact.id)) }
    }

    /// A live contact's id, if it is this tenant's and in sight.
    pub(super) fn own_contact_id(&self, id: ContactId) -> Option<ContactId> {
        let contact = self.machine.queue().contacts().get(&id)?;
        self.sees_contact(contact).then_some(id)
    }

    /// An agent's name; another tenant's or another team's agent has none here.
    pub(super) fn agent_name(&self, agent: AgentId) -> String {
        match self.machine.queue().agents().get(&agent) {
            Some(row) if row.tenant == self.tenant && self.hides_name_of(row) => {
                OF_ANOTHER_TEAM.to_owned()
            }
            Some(row) if row.tenant == self.tenant => row.name.to_string(),
            Some(_) => SOMEBODY.to_owned(),
            None => String::new(),
        }
    }

    /// What an agent does for other tenants: their own tenant has said so.
    pub(super) fn abroad(&self, agent: &Agent) -> BTreeMap<String, api::ServiceAbroad> {
        let mut abroad: BTreeMap<String, api::ServiceAbroad> = BTreeMap::new();
        let queues = agent.queues.iter().filter_map(|queue| Some((*queue, self.owner(*queue)?)));
        for (queue, owner) in queues.filter(|(_, owner)| *owner != agent.tenant) {
            let service = abroad.entry(self.tenant_name(owner)).or_default();
            service.queues.push(self.queue_name(queue));
        }
        for (skill, level) in agent.skills.iter() {
            let row = self.machine.queue().skills().get(skill);
            if let Some(row) = row.filter(|row| row.tenant != agent.tenant) {
                let service = abroad.entry(self.tenant_name(row.tenant)).or_default();
                service.skills.insert(row.name.to_string(), u32::from(*level));
            }
        }
        abroad
    }

    /// The contact that an agent has, if it is this tenant's.
    pub(super) fn contact_of(&self, agent: &Agent) -> Option<ContactId> {
        let contact = match &agent.work {
            WorkState::Offered(offer) => self.machine.queue().offers().get(offer)?.contact,
            WorkState::Busy(contact) => *contact,
            _ => return None,
        };
        self.own_contact_id(contact)
    }
}
