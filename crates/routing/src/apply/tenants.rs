//! Tenants with their quotas, and the lists of callers that they keep.

use std::collections::BTreeSet;

use crate::{
    command::{ListSpec, Rejection, Reply, check},
    entity::{ListUse, ListedCaller, Matches, Number, Quotas, Tenant, Usage, WorkItem},
    ids::{CalendarId, SkillId, TenantId},
    limits::{LISTED_CALLERS_MAX, LISTED_WITH_OPT_OUTS_MAX, TENANTS_MAX},
    name::{CallerNumber, Name},
    settings::Kind,
    settings::campaign::OPTED_OUT,
    state::State,
    table::Row,
};

impl State {
    /// The tenant of this name.
    #[must_use]
    pub fn tenant_named(&self, name: &Name) -> Option<TenantId> {
        let known = self.index.tenant_by_name.get(name).copied();
        known.or_else(|| (name.as_str() == TenantId::DEFAULT_NAME).then_some(TenantId::DEFAULT))
    }

    /// What a tenant has.
    #[must_use]
    pub fn usage(&self, tenant: TenantId) -> Usage {
        self.index.usage.get(&tenant).copied().unwrap_or_default()
    }

    /// Keeps a restored backup from giving out the ids that a later state has given.
    pub fn skip_tenant_ids(&mut self, later: &Self) {
        self.counters.tenant = self.counters.tenant.max(later.counters.tenant);
    }

    pub(super) fn put_tenant(&mut self, name: &Name, quotas: Quotas) -> Result<Reply, Rejection> {
        let id = match self.tenant_named(name) {
            Some(id) => id,
            None => {
                check::room("tenants", self.tenants.len(), TENANTS_MAX)?;
                self.counters.tenant = self.counters.tenant.max(TenantId::DEFAULT.0) + 1;
                TenantId(self.counters.tenant)
            }
        };
        self.index.tenant_by_name.insert(name.clone(), id);
        self.tenants.insert(Tenant { id, name: name.clone(), quotas });
        Ok(Reply::Done)
    }

    pub(super) fn remove_tenant(&mut self, name: &Name) -> Result<Reply, Rejection> {
        let id = self.tenant_id(name)?;
        let usage = self.usage(id);
        let owns = [
            ("queues", usage.queues),
            ("numbers", usage.numbers),
            ("agents", usage.agents),
            ("contacts", usage.contacts),
            ("phones", u32::try_from(self.phones_of(id).count()).unwrap_or(u32::MAX)),
            ("flows", u32::try_from(self.flows_of(id).count()).unwrap_or(u32::MAX)),
            ("teams", u32::try_from(self.teams_of(id).count()).unwrap_or(u32::MAX)),
            ("forms", u32::try_from(self.forms_of(id).count()).unwrap_or(u32::MAX)),
        ];
        if let Some((what, count)) = owns.into_iter().find(|(_, count)| *count > 0) {
            return Err(Rejection::TenantMustOwnNothing(name.clone(), count, what.to_owned()));
        }
        self.index.tenant_by_name.remove(name);
        self.tenants.remove(&id);
        self.drop_extras(Kind::Tenant, id, name.clone());
        // The default tenant has only lost its quotas.
        if id != TenantId::DEFAULT {
            self.add_work(WorkItem::ForgetTenant { tenant: id });
        }
        Ok(Reply::Done)
    }

    /// Drops up to `budget` rows of a removed tenant. Its skills stay if other tenants' agents have them.
    pub(super) fn forget_tenant(
        &mut self,
        tenant: TenantId,
        budget: usize,
    ) -> (usize, Option<WorkItem>) {
        let from = (tenant, Name::before_all(), CallerNumber::default());
        let listed = self.listed.iter_from(&from).take_while(|row| row.tenant == tenant);
        let listed: Vec<_> = listed.take(budget).map(Row::key).collect();
        let mut left = budget - listed.len();
        let calendars = self.calendars.iter().filter(|row| row.tenant == tenant).map(|row| row.id);
        let calendars: Vec<CalendarId> = calendars.take(left).collect();
        left -= calendars.len();
        let mut skills: Vec<SkillId> = Vec::new();
        if left > 0 {
            let used: BTreeSet<SkillId> =
                self.agents.iter().flat_map(|row| row.skills.keys().copied()).collect();
            let unused = self.skills.iter().filter(|row| row.tenant == tenant).map(|row| row.id);
            skills.extend(unused.filter(|id| !used.contains(id)).take(left));
            left -= skills.len();
        }
        for key in &listed {
            self.listed.remove(key);
        }
        calendars.into_iter().for_each(|id| self.remove_calendar(id));
        skills.into_iter().for_each(|id| self.drop_skill(id));
        ((budget - left).max(1), (left == 0).then_some(WorkItem::ForgetTenant { tenant }))
    }

    pub(super) fn tenant_id(&self, name: &Name) -> Result<TenantId, Rejection> {
        self.tenant_named(name).ok_or_else(|| Rejection::TenantMustExist(name.clone()))
    }

    /// Checks that a tenant's quota allows one more.
    pub(super) fn quota(
        &self,
        tenant: TenantId,
        what: &str,
        has: impl FnOnce(&Usage) -> u32,
        may: impl FnOnce(&Quotas) -> Option<u32>,
    ) -> Result<(), Rejection> {
        let Some(row) = self.tenants.get(&tenant) else { return Ok(()) };
        let has = has(&self.usage(tenant));
        match may(&row.quotas).filter(|most| has >= *most) {
            None => Ok(()),
            Some(most) => {
                Err(Rejection::QuotaMustHaveRoom(row.name.clone(), what.to_owned(), most))
            }
        }
    }

    /// Puts callers into a list of a tenant, and takes others out.
    pub(super) fn change_list(
        &mut self,
        tenant: TenantId,
        spec: &ListSpec,
    ) -> Result<Reply, Rejection> {
        check::list(spec)?;
        let known = |caller: &CallerNumber| {
            self.listed.contains(&(tenant, spec.list.clone(), caller.clone()))
        };
        let new = spec.add.keys().filter(|caller| !known(caller)).count();
        let room = LISTED_CALLERS_MAX.saturating_sub(self.listed.len());
        let takes_opt_outs = spec.list.as_str() == OPTED_OUT
            && self.listed.len() < LISTED_WITH_OPT_OUTS_MAX
            && self.goes_by(crate::versions::SAFE_DEFAULTS_SINCE);
        if new > room && !takes_opt_outs {
            return Err(Rejection::limit("listed callers", LISTED_CALLERS_MAX));
        }
        for caller in &spec.remove {
            self.listed.remove(&(tenant, spec.list.clone(), caller.clone()));
        }
        for (caller, matches) in &spec.add {
            self.listed.insert(ListedCaller {
                tenant,
                list: spec.list.clone(),
                caller: caller.clone(),
                matches: *matches,
            });
        }
        Ok(Reply::Done)
    }

    /// True when a tenant's lists hold at least so many callers.
    #[must_use]
    pub fn lists_hold(&self, tenant: TenantId, callers: usize) -> bool {
        let from = (tenant, Name::before_all(), CallerNumber::default());
        let own = self.listed.iter_from(&from).take_while(|row| row.tenant == tenant);
        self.listed.len() >= callers && own.take(callers).count() == callers
    }

    /// True when somebody is in a list.
    #[must_use]
    pub fn has_list(&self, tenant: TenantId, list: &Name) -> bool {
        let from = (tenant, list.clone(), CallerNumber::default());
        let first = self.listed.iter_from(&from).next();
        first.is_some_and(|row| row.tenant == tenant && row.list == *list)
    }

    /// True when somebody is in any list of this tenant.
    #[must_use]
    pub fn has_any_list(&self, tenant: TenantId) -> bool {
        self.listed.iter().any(|row| row.tenant == tenant)
    }

    /// True when a caller is in a list.
    #[must_use]
    pub fn is_listed(&self, tenant: TenantId, list: &Name, caller: &CallerNumber) -> bool {
        self.entry_of(tenant, list, caller).is_some()
    }

    /// The row by which a caller is in a list.
    pub(crate) fn entry_of(
        &self,
        tenant: TenantId,
        list: &Name,
        caller: &CallerNumber,
    ) -> Option<&ListedCaller> {
        if caller.is_withheld() {
            return None;
        }
        let number = caller.expose();
        let ends = number.char_indices().map(|(at, _)| at).skip(1).chain([number.len()]);
        let found = |end: usize| {
            let start = CallerNumber::new(number.get(..end).unwrap_or_default());
            let row = self.listed.get(&(tenant, list.clone(), start));
            row.filter(|row| end == number.len() || row.matches == Matches::Prefix)
        };
        ends.into_iter().find_map(found)
    }

    /// Applies a number's caller lists: returns the caller's priority, or refuses them.
    ///
    /// # Errors
    /// The number's lists refuse the caller.
    pub fn priority_of(&self, number: &Number, caller: &CallerNumber) -> Result<u8, Rejection> {
        let mut priority = number.priority;
        for (list, rule) in number.lists.iter() {
            let listed = self.is_listed(number.tenant, list, caller);
            match rule {
                ListUse::Refuse if listed => {
                    return Err(Rejection::CallerMustBeWelcome(number.number.clone()));
                }
                ListUse::Only if !listed => {
                    return Err(Rejection::CallerMustBeWelcome(number.number.clone()));
                }
                ListUse::Priority(of_list) if listed => priority = *of_list,
                ListUse::Refuse | ListUse::Only | ListUse::Priority(_) => {}
            }
        }
        Ok(priority)
    }
}
