//! Phones that are no agent's own, and the SIP users that phones and agents share.

use crate::{
    command::{Command, Rejection, Reply, check},
    entity::Phone,
    ids::{PhoneId, SiteId, TenantId},
    limits::PHONES_MAX,
    name::{Name, NameError},
    settings::Kind,
    state::State,
    table::Table,
};

impl State {
    /// All phones besides the agents' own.
    #[must_use]
    pub fn phones(&self) -> &Table<Phone> {
        &self.phones
    }

    /// `None` also for an agent's own phone, which has no row.
    #[must_use]
    pub fn phone_by_id(&self, id: PhoneId) -> Option<&Phone> {
        self.phones.get(&id)
    }

    #[must_use]
    pub fn phone_named(&self, tenant: TenantId, name: &Name) -> Option<&Phone> {
        self.phones.get(self.index.phone_by_name.get(&(tenant, name.clone()))?)
    }

    /// A tenant's phones, by their names.
    pub fn phones_of(&self, tenant: TenantId) -> impl Iterator<Item = &Phone> {
        let named = self.index.phone_by_name.range((tenant, Name::before_all())..);
        let own = named.take_while(move |((owner, _), _)| *owner == tenant);
        own.filter_map(|(_, id)| self.phones.get(id))
    }

    /// The phone that registers as this user.
    #[must_use]
    pub fn phone_of_user(&self, user: &Name) -> Option<&Phone> {
        self.readings(user).find_map(|(tenant, name)| self.phone_named(tenant, &name))
    }

    /// The user of a phone or an agent: the name, and outside the default tenant `TENANT+NAME`.
    ///
    /// # Errors
    /// Both names together are too long for one.
    pub fn user_of(&self, tenant: TenantId, name: &Name) -> Result<Name, NameError> {
        match self.tenants.get(&tenant) {
            _ if tenant == TenantId::TESTS => format!("{}+{name}", TenantId::TESTS_NAME).parse(),
            Some(row) if tenant != TenantId::DEFAULT => format!("{}+{name}", row.name).parse(),
            _ => Ok(name.clone()),
        }
    }

    /// The phone that a command removes if it is carried out. Ask before it is.
    #[must_use]
    pub fn phone_removed_by(&self, command: &Command) -> Option<PhoneId> {
        let Command::RemovePhone { tenant, phone } = command else { return None };
        self.phone_named(*tenant, phone).map(|row| row.id)
    }

    /// The agent whose own phone registers as this user.
    #[must_use]
    pub fn agent_of_user(&self, user: &Name) -> Option<&crate::entity::Agent> {
        self.readings(user).find_map(|(tenant, name)| self.agent_named(tenant, &name))
    }

    /// Every tenant and name that a user may stand for: names may hold a plus themselves.
    fn readings(&self, user: &Name) -> impl Iterator<Item = (TenantId, Name)> {
        let split = |(at, _): (usize, &str)| {
            let (tenant, name) = user.as_str().split_at_checked(at)?;
            Some((self.tenant_named(&tenant.parse().ok()?)?, name.strip_prefix('+')?.parse().ok()?))
        };
        let whole = std::iter::once((TenantId::DEFAULT, user.clone()));
        let of_tests = user.as_str().strip_prefix(TenantId::TESTS_NAME);
        let of_tests = of_tests.and_then(|rest| rest.strip_prefix('+')?.parse().ok());
        whole
            .chain(user.as_str().match_indices('+').filter_map(split))
            .chain(of_tests.map(|name| (TenantId::TESTS, name)))
    }

    /// Refuses a new agent whose user is a phone's.
    pub(super) fn check_no_phone_is(&self, tenant: TenantId, name: &Name) -> Result<(), Rejection> {
        match self.user_of(tenant, name) {
            Ok(user) if self.phone_of_user(&user).is_some() => Err(Rejection::UserMustBeFree(user)),
            _ => Ok(()),
        }
    }

    pub(super) fn put_phone(
        &mut self,
        tenant: TenantId,
        name: &Name,
        site: SiteId,
    ) -> Result<(), Rejection> {
        if let Some(id) = self.phone_named(tenant, name).map(|row| row.id) {
            self.phones.update(&id, |row| row.site = site);
            return Ok(());
        }
        check::room("phones", self.phones.len(), PHONES_MAX)?;
        self.check_no_phone_is(tenant, name)?;
        let is_an_agents = |user: &Name| {
            self.readings(user).any(|(tenant, name)| self.agent_named(tenant, &name).is_some())
        };
        if let Some(user) = self.user_of(tenant, name).ok().filter(is_an_agents) {
            return Err(Rejection::UserMustBeFree(user));
        }
        self.counters.agent += 1;
        let id = PhoneId(self.counters.agent);
        self.index.phone_by_name.insert((tenant, name.clone()), id);
        self.phones.insert(Phone { id, tenant, name: name.clone(), site });
        Ok(())
    }

    pub(super) fn remove_phone(
        &mut self,
        tenant: TenantId,
        name: &Name,
    ) -> Result<Reply, Rejection> {
        let id = self.index.phone_by_name.remove(&(tenant, name.clone()));
        self.phones.remove(&id.ok_or_else(|| Rejection::PhoneMustExist(name.clone()))?);
        self.drop_extras(Kind::Phone, tenant, name.clone());
        Ok(Reply::Done)
    }
}
