//! The calls of the API and who may make them, as the `.proto` says.

use std::{collections::BTreeMap, sync::LazyLock};

use prost_reflect::{DescriptorPool, MethodDescriptor};
use tandem_cluster::access::{Right, Role};
use tandem_proto::api::v1::{
    Access,
    access::{self, Scope, Who},
};

pub(crate) const PACKAGE: &str = "tandem.api.v1";

/// One call.
#[derive(Debug)]
pub(crate) struct Rule {
    /// As `Queues.Put`.
    pub(crate) name: String,
    pub(crate) method: MethodDescriptor,
    pub(crate) access: Access,
}

/// The calls by their paths. The descriptors also hold the services between nodes, which are not here.
pub(crate) static RULES: LazyLock<BTreeMap<String, Rule>> = LazyLock::new(|| {
    let pool = DescriptorPool::decode(tandem_proto::DESCRIPTORS).expect("the build has made them");
    let option = pool.get_extension_by_name("tandem.api.v1.access").expect("api.proto has it");
    let services = pool.services().filter(|service| service.package_name() == PACKAGE);
    let methods = services.flat_map(|service| service.methods().collect::<Vec<_>>());
    let rule = |method: MethodDescriptor| {
        let options = method.options();
        let access: Access = options.get_extension(&option).as_message()?.transcode_to().ok()?;
        let service = method.parent_service();
        let path = format!("/{}/{}", service.full_name(), method.name());
        let name = format!("{}.{}", service.name(), method.name());
        // A call that does not say who may make it is not served.
        let is_said = !access.roles.is_empty() && access.scope() != Scope::Unspecified;
        is_said.then(|| (path, Rule { name, method: method.clone(), access }))
    };
    methods.filter_map(rule).collect()
});

impl Rule {
    pub(crate) fn is_open(&self) -> bool {
        self.lists(Who::Anybody)
    }

    fn lists(&self, who: Who) -> bool {
        self.access.roles().any(|listed| listed == who)
    }

    pub(crate) fn admits(&self, role: Role) -> bool {
        match role {
            Role::Admin => true,
            Role::Engineer => self.lists(Who::Engineer) || self.lists(Who::Viewer),
            Role::Supervisor => self.lists(Who::Supervisor) || self.lists(Who::Viewer),
            Role::Agent => self.lists(Who::Agent),
            Role::Viewer => self.lists(Who::Viewer),
            Role::Wallboard => self.lists(Who::Wallboard),
        }
    }

    /// The roles that may make the call, for people: `admin or engineer`.
    pub(crate) fn roles_in_words(&self) -> String {
        let roles = Role::ALL.into_iter().filter(|role| self.admits(*role)).map(Role::word);
        let listed = roles.collect::<Vec<_>>().join(", ");
        listed
            .rsplit_once(", ")
            .map_or(listed.clone(), |(first, last)| format!("{first} or {last}"))
    }

    pub(crate) fn right(&self) -> Option<Right> {
        match self.access.right() {
            access::Right::NoRight => None,
            access::Right::CallerNumbers => Some(Right::CallerNumbers),
            access::Right::Recordings => Some(Right::Recordings),
        }
    }

    /// The number of a field of the request.
    pub(crate) fn field(&self, name: &str) -> Option<u32> {
        self.method.input().get_field_by_name(name).map(|field| field.number())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: every call says who may make it, and has the fields by which the gate keeps tenants and agents to their own.
    #[test]
    fn every_call_has_a_role() {
        let pool = DescriptorPool::decode(tandem_proto::DESCRIPTORS).unwrap();
        for service in pool.services().filter(|service| service.package_name() == PACKAGE) {
            for method in service.methods() {
                let path = format!("/{}/{}", service.full_name(), method.name());
                let Some(rule) = RULES.get(&path) else {
                    panic!("{path} has no `option (access)` with roles and a scope in api.proto");
                };
                let (access, scope) = (&rule.access, rule.access.scope());
                assert!(
                    scope != Scope::Tenant || rule.field("tenant").is_some(),
                    "{path} has no tenant"
                );
                assert!(!rule.is_open() || scope == Scope::Self_, "{path} is open to anybody");
                if let Some(purview) = &access.purview {
                    let named = [&purview.agents, &purview.contacts, &purview.queues];
                    let missing =
                        named.into_iter().flatten().find(|name| rule.field(name).is_none());
                    assert_eq!(
                        (scope, missing),
                        (Scope::Tenant, None),
                        "{path} has a wrong purview"
                    );
                }
                if rule.admits(Role::Agent) && scope != Scope::Self_ {
                    let field =
                        rule.field(&access.agent_field).or(rule.field(&access.contact_field));
                    assert!(field.is_some(), "{path} does not say what is an agent's own");
                }
            }
        }
    }
}
