//! A new name must differ from the existing ones by more than letter case: `Sales` beside `sales` is a typing mistake.

use std::collections::BTreeMap;

use crate::{
    command::{Command, Rejection},
    ids::TenantId,
    name::Name,
    requirement::NamedRequirement,
    settings::Kind,
    state::State,
};

impl State {
    /// Refuses a command that brings such a name.
    ///
    /// # Errors
    /// [`Rejection::NameMustDiffer`].
    pub fn check_letter_case(&self, command: &Command) -> Result<(), Rejection> {
        let index = &self.index;
        match command {
            Command::PutSite { name, .. } => {
                differs("site", name, |from| first(&index.site_by_name, from))
            }
            Command::PutTenant { name, .. } => {
                let default = TenantId::DEFAULT_NAME.parse::<Name>().ok();
                differs("tenant", name, |from| first(&index.tenant_by_name, from))?;
                let is_known = index.tenant_by_name.contains_key(name);
                differs("tenant", name, |from| {
                    default.as_ref().filter(|it| !is_known && **it >= from)
                })
            }
            Command::PutCalendar { tenant, calendar } => {
                differs_in("calendar", &index.calendar_by_name, *tenant, &calendar.name)
            }
            Command::PutQueue { tenant, queue } => {
                differs_in("queue", &index.queue_by_name, *tenant, &queue.name)
            }
            Command::ConfigureQueue { tenant, queue, rules } => {
                differs_in("queue", &index.queue_by_name, *tenant, &queue.name)?;
                let steps = rules.steps.iter().map(|step| &step.requirement);
                let asked = steps.chain([&queue.requirement]).flat_map(NamedRequirement::skills);
                self.skills_differ(*tenant, asked)
            }
            Command::ConfigureNumber { tenant, number, .. } => {
                let first =
                    |from: Name| self.numbers.iter_from(&from).next().map(|row| &row.number);
                differs("number", &number.number, first)?;
                self.skills_differ(*tenant, number.requirement.skills().into_iter())
            }
            Command::ConfigureAgent { tenant, agent, rules } => {
                differs_in("agent", &index.agent_by_name, *tenant, &agent.name)?;
                self.skills_differ(*tenant, agent.skills.keys())?;
                rules.abroad.iter().try_for_each(|(other, service)| {
                    let other = self.tenant_named(other);
                    other.map_or(Ok(()), |other| self.skills_differ(other, service.skills.keys()))
                })
            }
            Command::ChangeSettings { spec, .. } if spec.kind == Kind::Trunk => {
                differs("trunk", &spec.name, |from| first(&index.extras.trunks, from))
            }
            Command::ChangeSettings { tenant, spec } if spec.kind == Kind::Phone => {
                differs_in("phone", &index.phone_by_name, *tenant, &spec.name)
            }
            Command::ChangeSettings { tenant, spec } if spec.kind == Kind::Flow => {
                differs_in("flow", &index.extras.flows, *tenant, &spec.name)
            }
            Command::ChangeSettings { tenant, spec } if spec.kind == Kind::Campaign => {
                differs_in("campaign", &index.extras.campaigns, *tenant, &spec.name)
            }
            Command::ChangeSettings { tenant, spec } if spec.kind == Kind::Form => {
                differs_in("form", &index.extras.forms, *tenant, &spec.name)
            }
            Command::ChangeSettings { tenant, spec } if spec.kind == Kind::Team => {
                differs_in("team", &index.extras.teams, *tenant, &spec.name)
            }
            Command::ChangeSettings { tenant, spec } => {
                // A change that does not fit is refused for that.
                let commands = self.settings_outcome(*tenant, spec).map(|outcome| outcome.commands);
                commands.iter().flatten().try_for_each(|command| self.check_letter_case(command))
            }
            _ => Ok(()),
        }
    }

    fn skills_differ<'a>(
        &self,
        tenant: TenantId,
        skills: impl Iterator<Item = &'a Name>,
    ) -> Result<(), Rejection> {
        let known = &self.index.skill_by_name;
        let mut new: BTreeMap<Name, ()> = BTreeMap::new();
        for skill in skills.filter(|skill| !known.contains_key(&(tenant, (*skill).clone()))) {
            differs_in("skill", known, tenant, skill)?;
            differs("skill", skill, |from| first(&new, from))?;
            new.insert(skill.clone(), ());
        }
        Ok(())
    }
}

fn first<T>(names: &BTreeMap<Name, T>, from: Name) -> Option<&Name> {
    names.range(from..).next().map(|(name, _)| name)
}

fn differs_in<T>(
    what: &str,
    names: &BTreeMap<(TenantId, Name), T>,
    tenant: TenantId,
    name: &Name,
) -> Result<(), Rejection> {
    differs(what, name, |from| {
        let ((owner, name), _) = names.range((tenant, from)..).next()?;
        (*owner == tenant).then_some(name)
    })
}

/// Follows both cases of each letter through sorted names, as far as a name begins so. That needs no second index, and
/// does not look at all names. `first` gives the first name from one on.
fn differs<'a>(
    what: &str,
    name: &Name,
    first: impl Fn(Name) -> Option<&'a Name>,
) -> Result<(), Rejection> {
    if first(name.clone()) == Some(name) {
        return Ok(());
    }
    let first = |start: &str| start.parse().ok().and_then(&first);
    let mut starts = vec![String::new()];
    for letter in name.as_str().chars() {
        let mut cases = vec![letter.to_ascii_uppercase(), letter.to_ascii_lowercase()];
        cases.dedup();
        let longer =
            starts.iter().flat_map(|start| cases.iter().map(move |it| format!("{start}{it}")));
        let is_begun =
            |start: &String| first(start).is_some_and(|it| it.as_str().starts_with(start));
        starts = longer.filter(is_begun).collect();
    }
    let twin = starts.iter().find_map(|start| first(start).filter(|it| it.as_str() == start));
    twin.map_or(Ok(()), |existing| {
        let (what, new, existing) = (what.to_owned(), name.clone(), existing.clone());
        Err(Rejection::NameMustDiffer { what, new, existing })
    })
}
