//! Changes of single settings. Each is turned into the commands that set a whole thing, so both have the same rules.

use crate::{
    command::{Command, Event, Rejection, Reply, check},
    entity::WorkItem,
    ids::{ContactId, GroupId, TenantId},
    limits::{SETTING_VALUES_MAX, SITE_WEIGHT_MAX, TRUNKS_MAX},
    name::Name,
    settings::{
        AgentEntry, Change, Edit, Entry, Extras, IfMissing, Kind, NumberEntry, QueueEntry, Setting,
        SettingsSpec, Shape, SiteEntry, TenantEntry, Value, Values, agent, edit, normal, phone,
        queue, team,
    },
    state::State,
    trunk::Trunk,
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
        if *kind == Kind::Phone && self.user_of(tenant, name).is_err() {
            return Err(unfit(
                "its SIP user, TENANT+NAME, would be too long; choose a shorter name".to_owned(),
            ));
        }
        let mut after = before.clone().unwrap_or_default();
        after.insert(kind.named_by().to_owned(), name.as_str().into());
        for change in changes.iter().filter(|change| !self.omits_inherited(tenant, spec, change)) {
            let path = Change::path(*kind, &change.key).map_err(unfit)?;
            let in_value = || match &change.edit {
                Edit::Set(value) | Edit::Add(value) | Edit::Remove(value) => {
                    self.field_too_new(&path.last()?.shape, value)
                }
                Edit::Reset => None,
            };
            if let Some(new) = path.iter().copied().find(|it| self.is_too_new(it)).or_else(in_value)
            {
                return Err(unfit(format!(
                    "{} needs machine version {}: upgrade every node first, and finish an upgrade that is held",
                    new.key, new.since
                )));
            }
            edit(*kind, &mut after, change).map_err(unfit)?;
        }
        let mut after = normal(*kind, &after).map_err(unfit)?;
        self.drop_former_defaults(*kind, &mut after);
        if *kind == Kind::Queue {
            self.check_keep_days(before.as_ref(), &after).map_err(unfit)?;
        }
        let commands = commands(*kind, tenant, before.as_ref(), &mut after).ok_or_else(|| {
            unfit("opening hours are changed by `tandem calendar put`".to_owned())
        })?;
        Ok(SettingsOutcome { before, after, commands })
    }

    fn is_too_new(&self, setting: &Setting) -> bool {
        !self.goes_by(setting.since)
    }

    /// A field inside a value that not all nodes know yet, such as a new key of a flow's step.
    fn field_too_new(&self, shape: &Shape, value: &Value) -> Option<&'static Setting> {
        match (*shape, value) {
            (Shape::List(item, ..), Value::List(items)) => {
                items.iter().find_map(|value| self.field_too_new(item, value))
            }
            (Shape::List(item, ..), value) => self.field_too_new(item, value),
            (Shape::Record(fields), value) => fields.iter().find_map(|field| {
                let value = value.get(field.key)?;
                self.is_too_new(field)
                    .then_some(field)
                    .or_else(|| self.field_too_new(&field.shape, value))
            }),
            _ => None,
        }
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
        self.admit_extras(tenant, spec, &after)?;
        let mut reply = Reply::Done;
        for command in &commands {
            reply = self.carry_out(group, command, events)?;
        }
        let (kind, name) = (spec.kind, spec.name.clone());
        let mut values = part(kind, &after, Part::Extras);
        self.keep_inherited(kind, tenant, &name, &mut values);
        self.put_extras(kind, tenant, name, values);
        if kind == Kind::Queue
            && after.contains_key(queue::OFFER_MESSAGES.key)
            && let Some(queue) = self.queue_named(tenant, &spec.name).map(|row| row.id)
        {
            // Messages that wait already are offered too.
            self.add_work(WorkItem::Follow { queue, next: ContactId::default() });
            self.add_work(WorkItem::Rematch);
        }
        Ok(reply)
    }

    /// Checks extras against the rest of the state. A phone gets its row: it has no command that could be refused later.
    fn admit_extras(
        &mut self,
        tenant: TenantId,
        SettingsSpec { kind, name, .. }: &SettingsSpec,
        after: &Values,
    ) -> Result<(), Rejection> {
        let text = |key| after.get(key).and_then(Value::as_text);
        match kind {
            Kind::Agent => {
                self.check_team(tenant, text(agent::TEAM.key))?;
                for team in super::teams::supervised_teams(after) {
                    self.check_team(tenant, Some(team.as_str()))?;
                }
                let Some(number) = text(agent::NUMBER.key) else { return Ok(()) };
                let other = self.agent_numbered(tenant, number).filter(|row| row.name != *name);
                other.map_or(Ok(()), |row| {
                    let (number, agent) = (number.to_owned(), row.name.clone());
                    Err(Rejection::AgentNumberMustBeFree { number, agent })
                })
            }
            Kind::Trunk => {
                if self.trunk_named(name).is_none() {
                    check::room("trunks", self.trunks().len(), TRUNKS_MAX)?;
                }
                let sites = Trunk::of(name.clone(), after).sites;
                sites.iter().try_for_each(|site| self.site_id(site).map(drop))
            }
            Kind::Phone => {
                let site = text(phone::SITE.key).and_then(|site| site.parse().ok());
                let unfit = || Rejection::SettingsMustFit { kind: *kind, name: name.clone() };
                let site = self.site_id(&site.ok_or_else(unfit)?)?;
                self.put_phone(tenant, name, site)
            }
            Kind::Flow => self.admit_flow(tenant, name, after),
            Kind::Campaign => {
                self.admit_campaign(tenant, name, after)?;
                self.admit_forms_named(tenant, after)
            }
            Kind::Form => self.admit_form(tenant, name, after),
            Kind::Team => self.admit_team(tenant, name, text(team::PARENT.key)),
            Kind::Queue | Kind::Number => {
                self.admit_flows_named(tenant, after)?;
                self.admit_forms_named(tenant, after)
            }
            Kind::Tenant | Kind::Site | Kind::Calendar => Ok(()),
        }
    }

    /// A trunk is its row of extras, which is never empty: it says where the carrier is.
    pub(super) fn remove_trunk(&mut self, name: &Name) -> Result<Reply, Rejection> {
        self.trunk_named(name).ok_or_else(|| Rejection::TrunkMustExist(name.clone()))?;
        self.drop_extras(Kind::Trunk, TenantId::CLUSTER, name.clone());
        Ok(Reply::Done)
    }

    /// A team is its row of extras, so it keeps one without values too.
    pub(crate) fn put_extras(&mut self, kind: Kind, tenant: TenantId, name: Name, values: Values) {
        let is_kept = !values.is_empty() || kind == Kind::Team;
        self.replace_extras(kind, tenant, name, is_kept.then_some(values));
    }

    pub(crate) fn drop_extras(&mut self, kind: Kind, tenant: TenantId, name: Name) {
        self.replace_extras(kind, tenant, name, None);
    }

    fn replace_extras(&mut self, kind: Kind, tenant: TenantId, name: Name, values: Option<Values>) {
        let owner = kind.owner(tenant);
        if kind == Kind::Agent {
            let team = values.as_ref().and_then(|values| values.get(agent::TEAM.key)?.as_text());
            self.share_break(tenant, &name, team);
        }
        if let Some(row) = self.extras.remove(&(owner, kind, name.clone())) {
            self.index.extras.remove(row);
        }
        if let Some(values) = values {
            let row = Extras { owner, kind, name: name.clone(), values: values.into() };
            self.index.extras.add(&row);
            self.extras.insert(row);
        }
        if kind == Kind::Number {
            self.rank_anew(&name);
        }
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
        Kind::Trunk | Kind::Phone | Kind::Flow | Kind::Team | Kind::Campaign | Kind::Form => {
            Vec::new()
        }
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
