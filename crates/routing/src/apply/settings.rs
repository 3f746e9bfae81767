//! Changes of single settings. Each is turned into the commands that set a whole thing, so both have the same rules.

use crate::{
    command::{Command, Event, Rejection, Reply},
    ids::{GroupId, TenantId},
    limits::{SETTING_VALUES_MAX, SITE_WEIGHT_MAX},
    name::Name,
    settings::{
        AgentEntry, Change, Entry, Extras, IfMissing, Kind, NumberEntry, QueueEntry, SettingsSpec,
        SiteEntry, TenantEntry, Values, edit, normal,
    },
    state::State,
};

/// What a change of settings comes to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SettingsOutcome {
    /// `None` when it creates the thing.
    pub before: Option<Values>,
    pub after: Values,
    /// Set the typed fields. Only the first can be refused.
    pub commands: Vec<Command>,
}

/// Why a change of settings has no outcome.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NoOutcome {
    Missing(Rejection),
    /// What is wrong with a key or a value.
    Unfit(String),
}

impl State {
    /// Works a change of settings out, and changes nothing.
    ///
    /// # Errors
    /// When the thing is missing, or a value does not fit. The commands may still be refused.
    pub fn settings_outcome(
        &self,
        tenant: TenantId,
        spec: &SettingsSpec,
    ) -> Result<SettingsOutcome, NoOutcome> {
        let SettingsSpec { kind, name, changes, if_missing } = spec;
        let before = match self.settings_of(*kind, tenant, name) {
            Err(missing) if *if_missing == IfMissing::Refuse => {
                return Err(NoOutcome::Missing(missing));
            }
            found => found.ok(),
        };
        let unfit = |fault| NoOutcome::Unfit(format!("{} {name}: {fault}", kind.word()));
        if spec.size() > SETTING_VALUES_MAX {
            return Err(unfit(format!("one change holds at most {SETTING_VALUES_MAX} values")));
        }
        let mut after = before.clone().unwrap_or_default();
        after.insert(kind.named_by().to_owned(), name.as_str().into());
        for change in changes {
            let path = Change::path(*kind, &change.key).map_err(unfit)?;
            if let Some(new) = path.iter().find(|it| it.is_extra() && !self.goes_by(it.since)) {
                return Err(unfit(format!(
                    "{} needs machine version {}: upgrade every node first",
                    new.key, new.since
                )));
            }
            edit(*kind, &mut after, change).map_err(unfit)?;
        }
        let mut after = normal(*kind, &after).map_err(unfit)?;
        let commands = commands(*kind, tenant, before.as_ref(), &mut after).ok_or_else(|| {
            unfit("opening hours are changed by `tandem calendar put`".to_owned())
        })?;
        Ok(SettingsOutcome { before, after, commands })
    }

    pub(super) fn change_settings(
        &mut self,
        group: GroupId,
        tenant: TenantId,
        spec: &SettingsSpec,
        events: &mut Vec<Event>,
    ) -> Result<Reply, Rejection> {
        let SettingsOutcome { after, commands, .. } =
            self.settings_outcome(tenant, spec).map_err(|why| match why {
                NoOutcome::Missing(missing) => missing,
                NoOutcome::Unfit(_) => {
                    Rejection::SettingsMustFit { kind: spec.kind, name: spec.name.clone() }
                }
            })?;
        let mut reply = Reply::Done;
        for command in &commands {
            reply = self.carry_out(group, command, events)?;
        }
        let (kind, name) = (spec.kind, spec.name.clone());
        let values = part(kind, &after, Part::Extras);
        if values.is_empty() {
            self.drop_extras(kind, tenant, name);
        } else {
            self.extras.insert(Extras {
                owner: kind.owner(tenant),
                kind,
                name,
                values: values.into(),
            });
        }
        Ok(reply)
    }

    pub(crate) fn drop_extras(&mut self, kind: Kind, tenant: TenantId, name: Name) {
        self.extras.remove(&(kind.owner(tenant), kind, name));
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Part {
    Typed,
    Extras,
}

fn part(kind: Kind, values: &Values, part: Part) -> Values {
    let wanted = kind.settings().iter().filter(|it| it.is_extra() == (part == Part::Extras));
    wanted.filter_map(|it| Some((it.key.to_owned(), values.get(it.key)?.clone()))).collect()
}

/// The commands that lead from checked values to others; `None` when only a node can make them.
fn commands(
    kind: Kind,
    tenant: TenantId,
    before: Option<&Values>,
    after: &mut Values,
) -> Option<Vec<Command>> {
    let typed = |values| part(kind, values, Part::Typed);
    // The default tenant may have no row yet.
    if kind != Kind::Tenant && before.map(typed) == Some(part(kind, after, Part::Typed)) {
        return Some(Vec::new());
    }
    let nothing = Values::new();
    let before = before.unwrap_or(&nothing);
    Some(match kind {
        Kind::Calendar => return None,
        Kind::Tenant => {
            let TenantEntry { name, quotas, .. } = Entry::of_values(after)?;
            vec![Command::PutTenant { name, quotas }]
        }
        Kind::Site => {
            let (old, mut new) = (SiteEntry::of_values(before)?, SiteEntry::of_values(after)?);
            new.region = new.region.or_else(|| old.region.clone());
            let weight = *new.weight.get_or_insert(SITE_WEIGHT_MAX);
            *after = new.values();
            let (name, contacts_max) = (new.name, new.contacts_max);
            let region = new.region.filter(|region| old.region.as_ref() != Some(region));
            let all = [
                (old.weight != Some(weight))
                    .then(|| Command::SetSiteWeight { site: name.clone(), weight }),
                (old.contacts_max != contacts_max)
                    .then(|| Command::SetSiteCap { site: name.clone(), contacts_max }),
                region.map(|region| Command::PutSite { name, region }),
            ];
            all.into_iter().flatten().collect()
        }
        Kind::Queue => {
            let QueueEntry { spec, rules, .. } = Entry::of_values(after)?;
            vec![Command::ConfigureQueue { tenant, queue: spec, rules: Box::new(rules) }]
        }
        Kind::Number => {
            let NumberEntry { spec, rules, .. } = Entry::of_values(after)?;
            vec![Command::ConfigureNumber { tenant, number: spec, rules }]
        }
        Kind::Agent => {
            let mut new = AgentEntry::of_values(after)?;
            new.forget_left_queues(&Entry::of_values(before)?);
            *after = new.values();
            vec![Command::ConfigureAgent { tenant, agent: new.spec, rules: new.rules }]
        }
    })
}
