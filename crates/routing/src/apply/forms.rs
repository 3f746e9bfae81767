//! Forms in the configuration. `crates/cluster` has their answers and reviews.

use std::sync::Arc;

use tandem_form::form::Purpose;

use crate::{
    command::{Rejection, Reply, check},
    entity::Queue,
    flows::of_tenant,
    ids::TenantId,
    limits::{FORMS_MAX, FORMS_PER_TENANT_MAX},
    name::Name,
    settings::{Kind, Value, Values, agent, center, form::FormRules, queue},
    state::State,
};

/// The settings by which queues and campaigns name a form, and what it must be for.
pub(crate) const NAMING: [(&str, Purpose); 2] =
    [(queue::SCRIPT.key, Purpose::Script), (queue::SURVEY.key, Purpose::Survey)];

impl State {
    #[must_use]
    pub fn form_named(&self, tenant: TenantId, name: &Name) -> Option<&Arc<FormRules>> {
        self.index.extras.forms.get(&(tenant, name.clone()))
    }

    /// A tenant's forms, by their names.
    pub fn forms_of(&self, tenant: TenantId) -> impl Iterator<Item = (&Name, &Arc<FormRules>)> {
        of_tenant(&self.index.extras.forms, tenant)
    }

    /// The forms of all tenants.
    pub fn forms(&self) -> impl ExactSizeIterator<Item = (&(TenantId, Name), &Arc<FormRules>)> {
        self.index.extras.forms.iter()
    }

    /// The forms that the running command has created, changed or removed.
    pub fn changed_forms(&self) -> impl Iterator<Item = (TenantId, &Name)> {
        let forms = self.extras.changed().filter(|((_, kind, _), _)| *kind == Kind::Form);
        forms.map(|((tenant, _, name), _)| (*tenant, name))
    }

    /// The queues and campaigns that name a form.
    pub fn users_of_form(
        &self,
        tenant: TenantId,
        form: &Name,
    ) -> impl Iterator<Item = (Kind, &Name)> {
        let first = (tenant, form.clone(), Kind::Tenant, Name::before_all());
        let rows = self.index.extras.form_users.range(first.clone()..);
        rows.take_while(move |(owner, named, ..)| (owner, named) == (&first.0, &first.1))
            .map(|(.., kind, user)| (*kind, user))
    }

    /// The script of a contact in this queue. A campaign's own goes first.
    #[must_use]
    pub fn script_of(&self, row: &Queue, campaign: Option<&Name>) -> Option<Name> {
        let named = |kind, name| self.extra(kind, row.tenant, name, &queue::SCRIPT);
        let script = campaign
            .and_then(|name| named(Kind::Campaign, name))
            .or_else(|| named(Kind::Queue, &row.name));
        script?.as_text()?.parse().ok()
    }

    #[must_use]
    pub fn display_name_of_agent(&self, tenant: TenantId, name: &Name) -> Option<&str> {
        self.extra(Kind::Agent, tenant, name, &agent::DISPLAY_NAME)?.as_text()
    }

    #[must_use]
    pub fn hides_agent_figures(&self, tenant: TenantId) -> bool {
        let name = self.tenants.get(&tenant).map(|row| &row.name);
        name.is_some_and(|name| {
            self.extra(Kind::Tenant, tenant, name, &center::HIDE_AGENT_FIGURES).is_some()
        })
    }

    /// Checks that all that a form names exists, and that it still serves those who name it.
    pub(super) fn admit_form(
        &self,
        tenant: TenantId,
        name: &Name,
        values: &Values,
    ) -> Result<(), Rejection> {
        let rules = FormRules::of(values.clone().into());
        match self.form_named(tenant, name) {
            Some(known) if known.form.purpose != rules.form.purpose => {
                self.check_form_is_unused(tenant, name)?
            }
            Some(_) => {}
            None => {
                check::room("forms", self.index.extras.forms.len(), FORMS_MAX)?;
                check::room(
                    "forms of this tenant",
                    self.forms_of(tenant).count(),
                    FORMS_PER_TENANT_MAX,
                )?;
            }
        }
        for (kind, text) in rules.named() {
            let named: Name = text.parse().expect("its shape is a name");
            if kind == Kind::Queue {
                self.queue_to_use(tenant, &named)?;
            } else if self.flow_named(tenant, text).is_none() {
                return Err(Rejection::FlowMustExist(named));
            }
        }
        Ok(())
    }

    /// Checks the script and the survey that a queue or a campaign names.
    pub(super) fn admit_forms_named(
        &self,
        tenant: TenantId,
        values: &Values,
    ) -> Result<(), Rejection> {
        for (key, purpose) in NAMING {
            let Some(text) = values.get(key).and_then(Value::as_text) else { continue };
            let form: Name = text.parse().expect("its shape is a name");
            match self.form_named(tenant, &form) {
                Some(rules) if rules.form.purpose == purpose => {}
                Some(_) => {
                    return Err(Rejection::FormMustServe {
                        form,
                        purpose: purpose.word().to_owned(),
                    });
                }
                None => return Err(Rejection::FormMustExist(form)),
            }
        }
        Ok(())
    }

    pub(super) fn remove_form(
        &mut self,
        tenant: TenantId,
        name: &Name,
    ) -> Result<Reply, Rejection> {
        self.form_named(tenant, name).ok_or_else(|| Rejection::FormMustExist(name.clone()))?;
        self.check_form_is_unused(tenant, name)?;
        self.drop_extras(Kind::Form, tenant, name.clone());
        Ok(Reply::Done)
    }

    fn check_form_is_unused(&self, tenant: TenantId, name: &Name) -> Result<(), Rejection> {
        self.users_of_form(tenant, name).next().map_or(Ok(()), |(kind, user)| {
            Err(Rejection::MustNotBeNamed {
                named: (Kind::Form, name.clone()),
                user: (kind, user.clone()),
            })
        })
    }

    pub(super) fn check_no_form_names(
        &self,
        tenant: TenantId,
        kind: Kind,
        name: &Name,
    ) -> Result<(), Rejection> {
        let user = self
            .forms_of(tenant)
            .find(|(_, rules)| rules.named().any(|named| named == (kind, name.as_str())));
        user.map_or(Ok(()), |(form, _)| {
            Err(Rejection::MustNotBeNamed {
                named: (kind, name.clone()),
                user: (Kind::Form, form.clone()),
            })
        })
    }
}
