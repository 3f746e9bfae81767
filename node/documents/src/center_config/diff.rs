//! From one configuration to another: what differs, in words, and the commands that lead there.

use std::collections::{BTreeMap, BTreeSet};

use tandem_routing::{
    command::{CalendarSpec, Command, QueueSpec},
    entity::Quotas,
    ids::TenantId,
    limits::SITE_WEIGHT_MAX,
    name::Name,
    requirement::{NamedRequirement, Requirement},
    rules::{Overflow, Target},
    settings::{
        AgentEntry, Entry, IfMissing, Kind, QueueEntry, SettingsSpec, Value, Values, agent,
        flow::{STEP, STEP_NAME},
        form::PAGE,
        queue::{EXIT_KEYS, SCRIPT, SURVEY},
    },
    time::UtcMillis,
};

use super::{
    current::Whole,
    text::{exported_key, fields},
};
use crate::calendar;

/// What becomes of one thing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Difference {
    pub(super) kind: Kind,
    pub(super) name: Name,
    pub(super) action: Action,
    /// In what; empty for what is removed.
    pub(super) fields: Vec<FieldChange>,
}

/// What becomes of a thing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    /// It is new.
    Add,
    /// It is there, and changes.
    Change,
    /// It goes.
    Remove,
}

/// What becomes of one field.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FieldChange {
    /// Its key; with a point where it stands in a table.
    pub key: String,
    /// What it was; `None`: not said.
    pub before: Option<String>,
    /// What it is to be; `None`: not said.
    pub after: Option<String>,
}

/// One command, and what it is about.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct PlannedCommand {
    pub(super) command: Command,
    pub(super) kind: Kind,
    pub(super) name: Name,
}

// --- in words -------------------------------------------------------------------------------------

/// All differences: what is new and what changes by kinds and names, then what goes.
pub(super) fn differences(before: &Whole, after: &Whole) -> Vec<Difference> {
    let mut found = Vec::new();
    put(&before.tenants, &after.tenants, &mut found);
    put(&before.sites, &after.sites, &mut found);
    put(&before.calendars, &after.calendars, &mut found);
    put(&before.queues, &after.queues, &mut found);
    put(&before.flows, &after.flows, &mut found);
    put(&before.forms, &after.forms, &mut found);
    put(&before.numbers, &after.numbers, &mut found);
    put(&before.teams, &after.teams, &mut found);
    put(&before.agents, &after.agents, &mut found);
    put(&before.trunks, &after.trunks, &mut found);
    put(&before.phones, &after.phones, &mut found);
    put(&before.campaigns, &after.campaigns, &mut found);
    gone(&before.campaigns, &after.campaigns, &mut found);
    gone(&before.trunks, &after.trunks, &mut found);
    gone(&before.phones, &after.phones, &mut found);
    gone(&before.sites, &after.sites, &mut found);
    gone(&before.numbers, &after.numbers, &mut found);
    gone(&before.forms, &after.forms, &mut found);
    gone(&before.flows, &after.flows, &mut found);
    gone(&before.queues, &after.queues, &mut found);
    gone(&before.agents, &after.agents, &mut found);
    gone(&before.teams, &after.teams, &mut found);
    gone(&before.calendars, &after.calendars, &mut found);
    gone(&before.tenants, &after.tenants, &mut found);
    found
}

fn put<T: Entry>(
    before: &BTreeMap<Name, T>,
    after: &BTreeMap<Name, T>,
    found: &mut Vec<Difference>,
) {
    for (name, new) in after {
        let old = before.get(name);
        let action = match old {
            Some(old) if old == new => continue,
            Some(_) => Action::Change,
            None => Action::Add,
        };
        let mut fields = fields_of(old.unwrap_or(&T::blank()), new);
        fields.retain(|field| field.key != T::KIND.named_by());
        found.push(Difference { kind: T::KIND, name: name.clone(), action, fields });
    }
}

fn gone<T: Entry>(
    before: &BTreeMap<Name, T>,
    after: &BTreeMap<Name, T>,
    found: &mut Vec<Difference>,
) {
    let gone = before.keys().filter(|name| !after.contains_key(*name));
    found.extend(gone.map(|name| Difference {
        kind: T::KIND,
        name: name.clone(),
        action: Action::Remove,
        fields: Vec::new(),
    }));
}

fn fields_of<T: Entry>(before: &T, after: &T) -> Vec<FieldChange> {
    let shown =
        |row: &T| -> BTreeMap<&'static str, toml::Value> { fields(row).into_iter().collect() };
    let (old, new) = (shown(before), shown(after));
    let mut changes = Vec::new();
    for key in T::KIND.settings().iter().map(exported_key) {
        if T::KIND == Kind::Flow && key == STEP.key || T::KIND == Kind::Form && key == PAGE.key {
            compare_parts(key, old.get(key), new.get(key), &mut changes);
        } else {
            compare(key, old.get(key), new.get(key), &mut changes);
        }
    }
    changes
}

/// A flow's steps or a form's pages by their names, and their order if that changes: it says which one follows.
fn compare_parts(
    list_key: &str,
    before: Option<&toml::Value>,
    after: Option<&toml::Value>,
    changes: &mut Vec<FieldChange>,
) {
    let steps = |list: Option<&toml::Value>| -> Vec<(String, String)> {
        let tables = list.and_then(toml::Value::as_array).into_iter().flatten();
        let named = |step: &toml::Value| {
            let mut step = step.as_table()?.clone();
            let name = step.remove(STEP_NAME.key)?.as_str()?.to_owned();
            Some((name, toml::Value::Table(step).to_string()))
        };
        tables.filter_map(named).collect()
    };
    let (old, new) = (steps(before), steps(after));
    let find = |all: &[(String, String)], name: &str| {
        all.iter().find(|(it, _)| it == name).map(|(_, step)| step.clone())
    };
    let gone = old.iter().filter(|(name, _)| find(&new, name).is_none());
    for (name, _) in new.iter().chain(gone) {
        let (key, before, after) =
            (format!("{list_key}.{name}"), find(&old, name), find(&new, name));
        changes.extend((before != after).then_some(FieldChange { key, before, after }));
    }
    let order = |all: &[(String, String)]| {
        Some(all.iter().map(|(name, _)| name.as_str()).collect::<Vec<_>>().join(", "))
    };
    let (key, before, after) = ("order".to_owned(), order(&old), order(&new));
    changes.extend((!old.is_empty() && before != after).then_some(FieldChange {
        key,
        before,
        after,
    }));
}

fn compare(
    key: &str,
    before: Option<&toml::Value>,
    after: Option<&toml::Value>,
    changes: &mut Vec<FieldChange>,
) {
    if before == after {
        return;
    }
    let empty = toml::Table::new();
    let tables = match (before, after) {
        (Some(toml::Value::Table(old)), Some(toml::Value::Table(new))) => Some((old, new)),
        (Some(toml::Value::Table(old)), None) => Some((old, &empty)),
        (None, Some(toml::Value::Table(new))) => Some((&empty, new)),
        _ => None,
    };
    let Some((old, new)) = tables else {
        let text = |value: &toml::Value| value.to_string();
        let (before, after) = (before.map(text), after.map(text));
        changes.push(FieldChange { key: key.to_owned(), before, after });
        return;
    };
    let keys: BTreeSet<&String> = old.keys().chain(new.keys()).collect();
    for inner in keys {
        compare(&format!("{key}.{inner}"), old.get(inner), new.get(inner), changes);
    }
}

// --- in commands ----------------------------------------------------------------------------------

/// The commands that lead from one configuration to another: whatever is spoken of is made before, and
/// removed behind who speaks of it. Opening hours are compiled as of `now`.
pub(super) fn steps(
    tenant: TenantId,
    current: &Whole,
    target: &Whole,
    now: UtcMillis,
) -> Vec<PlannedCommand> {
    let mut steps = Steps { tenant, current, target, steps: Vec::new() };
    let tighter = steps.tenants();
    steps.sites();
    steps.calendars(now);
    let later = steps.new_queues();
    // An agent may take the name of a phone that goes, and the reverse.
    steps.remove_trunks_and_phones();
    steps.agents();
    steps.queues(&later);
    steps.numbers();
    steps.weights();
    steps.extras(&current.tenants, &target.tenants);
    steps.extras(&current.sites, &target.sites);
    steps.extras(&current.calendars, &target.calendars);
    steps.extras(&current.flows, &target.flows);
    steps.extras(&current.forms, &target.forms);
    steps.extras(&current.queues, &target.queues);
    steps.extras(&current.numbers, &target.numbers);
    steps.teams();
    steps.free_agents_numbers();
    steps.extras(&current.agents, &target.agents);
    steps.remove_campaigns();
    steps.extras(&current.campaigns, &target.campaigns);
    steps.removals();
    steps.extras(&current.trunks, &target.trunks);
    steps.extras(&current.phones, &target.phones);
    steps.steps.extend(tighter);
    steps.steps
}

struct Steps<'a> {
    tenant: TenantId,
    current: &'a Whole,
    target: &'a Whole,
    steps: Vec<PlannedCommand>,
}

impl Steps<'_> {
    fn push(&mut self, kind: Kind, name: &Name, command: Command) {
        self.steps.push(PlannedCommand { command, kind, name: name.clone() });
    }

    fn configure_queue(&mut self, queue: &QueueEntry) {
        let command = Command::ConfigureQueue {
            tenant: self.tenant,
            queue: queue.spec.clone(),
            rules: Box::new(queue.rules.clone()),
        };
        self.push(Kind::Queue, &queue.spec.name, command);
    }

    /// Tenants that are new, and quotas that grow; those that shrink are returned, because there may be more
    /// on the way than there will be in the end.
    fn tenants(&mut self) -> Vec<PlannedCommand> {
        let mut tighter = Vec::new();
        for (name, tenant) in &self.target.tenants {
            let known = self.current.tenants.get(name).map(|tenant| tenant.quotas);
            if known == Some(tenant.quotas) {
                continue;
            }
            let put = |quotas| Command::PutTenant { name: name.clone(), quotas };
            let meanwhile = looser(known.unwrap_or(tenant.quotas), tenant.quotas);
            if known != Some(meanwhile) {
                self.push(Kind::Tenant, name, put(meanwhile));
            }
            if meanwhile != tenant.quotas {
                let (command, name) = (put(tenant.quotas), name.clone());
                tighter.push(PlannedCommand { command, kind: Kind::Tenant, name });
            }
        }
        tighter
    }

    fn calendars(&mut self, now: UtcMillis) {
        for (name, calendar) in &self.target.calendars {
            if is_alike(self.current.calendars.get(name), calendar) {
                continue;
            }
            let source = calendar.source.clone();
            // What documents say was read, and what the cluster has does not change.
            let Ok(compiled) = calendar::Source::parse(&source).map(|hours| hours.compile(now))
            else {
                continue;
            };
            let (open, until) = (compiled.open, compiled.until);
            let calendar = CalendarSpec { name: name.clone(), source, open, until };
            let tenant = self.tenant;
            self.push(Kind::Calendar, name, Command::PutCalendar { tenant, calendar });
        }
    }

    fn sites(&mut self) {
        for (name, site) in &self.target.sites {
            let known = self.current.sites.get(name).and_then(|site| site.region.as_ref());
            if let Some(region) = site.region.clone().filter(|region| known != Some(region)) {
                self.push(Kind::Site, name, Command::PutSite { name: name.clone(), region });
            }
        }
    }

    fn weights(&mut self) {
        for (name, site) in &self.target.sites {
            let known =
                self.current.sites.get(name).map_or(Some(SITE_WEIGHT_MAX), |site| site.weight);
            if let Some(weight) = site.weight.filter(|weight| known != Some(*weight)) {
                let site = name.clone();
                self.push(Kind::Site, name, Command::SetSiteWeight { site, weight });
            }
            let known = self.current.sites.get(name).and_then(|site| site.contacts_max);
            if site.contacts_max != known {
                let (site, contacts_max) = (name.clone(), site.contacts_max);
                self.push(Kind::Site, name, Command::SetSiteCap { site, contacts_max });
            }
        }
    }

    /// New queues. One that speaks of what is not there yet is made without that first, so that agents and
    /// other queues can speak of it; those are returned.
    fn new_queues(&mut self) -> BTreeSet<Name> {
        let mut there: BTreeSet<Name> = self.current.queues.keys().cloned().collect();
        let mut later = BTreeSet::new();
        for (name, queue) in &self.target.queues {
            if self.current.queues.contains_key(name) {
                continue;
            }
            let queues = queue.rules.overflow.iter().filter_map(|rule| match &rule.to {
                Target::Queue(to) => Some(to),
                Target::Away => None,
            });
            let queues = queues.chain(queue.rules.also.iter().map(|also| &also.queue));
            let mut agents = BTreeSet::new();
            queue.requirements().for_each(|asked| agents_in(asked, &mut agents));
            let all_there = queues.into_iter().all(|to| there.contains(to))
                && agents.iter().all(|agent| self.current.agents.contains_key(*agent));
            if all_there {
                self.configure_queue(queue);
            } else {
                let queue = QueueSpec::named(name.clone());
                self.push(Kind::Queue, name, Command::PutQueue { tenant: self.tenant, queue });
                later.insert(name.clone());
            }
            there.insert(name.clone());
        }
        later
    }

    fn queues(&mut self, later: &BTreeSet<Name>) {
        for (name, queue) in &self.target.queues {
            let changes =
                self.current.queues.get(name).is_some_and(|known| !is_alike(Some(known), queue));
            if changes || later.contains(name) {
                self.configure_queue(queue);
            }
        }
    }

    fn agents(&mut self) {
        for (name, agent) in &self.target.agents {
            if !is_alike(self.current.agents.get(name), agent) {
                let (tenant, rules) = (self.tenant, agent.rules.clone());
                let agent = agent.spec.clone();
                self.push(Kind::Agent, name, Command::ConfigureAgent { tenant, agent, rules });
            }
        }
    }

    fn numbers(&mut self) {
        for (name, number) in &self.target.numbers {
            if !is_alike(self.current.numbers.get(name), number) {
                let (tenant, rules) = (self.tenant, number.rules.clone());
                let number = number.spec.clone();
                self.push(Kind::Number, name, Command::ConfigureNumber { tenant, number, rules });
            }
        }
    }

    fn extras<E: Entry>(&mut self, current: &BTreeMap<Name, E>, target: &BTreeMap<Name, E>) {
        let none = Values::new();
        for (name, entry) in target {
            let before = current.get(name).map_or(&none, Entry::extras);
            if before != entry.extras() {
                let (tenant, mut spec) =
                    (self.tenant, Box::new(SettingsSpec::extras(before, entry)));
                // They have no other command that could create them.
                if matches!(
                    E::KIND,
                    Kind::Trunk | Kind::Phone | Kind::Flow | Kind::Campaign | Kind::Form
                ) && !current.contains_key(name)
                {
                    spec.if_missing = IfMissing::Create;
                }
                self.push(E::KIND, name, Command::ChangeSettings { tenant, spec });
            }
        }
    }

    fn teams(&mut self) {
        let none = Values::new();
        for team in self.target.teams_from_the_top() {
            let before = self.current.teams.get(&team.name);
            if before != Some(team) {
                let spec = SettingsSpec::extras(before.map_or(&none, Entry::extras), team);
                let (tenant, spec) =
                    (self.tenant, SettingsSpec { if_missing: IfMissing::Create, ..spec }.into());
                self.push(Kind::Team, &team.name, Command::ChangeSettings { tenant, spec });
            }
        }
    }

    /// Takes their number from agents whose number goes to another, so that two can swap.
    fn free_agents_numbers(&mut self) {
        fn number(entry: &AgentEntry) -> Option<&Value> {
            entry.extras.get(agent::NUMBER.key)
        }
        let (current, target) = (&self.current.agents, &self.target.agents);
        let wanted: BTreeSet<&Value> = target.values().filter_map(number).collect();
        for (name, known) in current {
            let gives_up = |own: &Value| target.get(name).and_then(number) != Some(own);
            if number(known).is_some_and(|own| wanted.contains(own) && gives_up(own)) {
                let mut without = known.clone();
                without.extras.remove(agent::NUMBER.key);
                let (tenant, spec) =
                    (self.tenant, SettingsSpec::extras(&known.extras, &without).into());
                self.push(Kind::Agent, name, Command::ChangeSettings { tenant, spec });
            }
        }
    }

    fn remove_trunks_and_phones(&mut self) {
        let (tenant, current, target) = (self.tenant, self.current, self.target);
        for name in current.trunks.keys().filter(|name| !target.trunks.contains_key(*name)) {
            self.push(Kind::Trunk, name, Command::RemoveTrunk { trunk: name.clone() });
        }
        for name in current.phones.keys().filter(|name| !target.phones.contains_key(*name)) {
            self.push(Kind::Phone, name, Command::RemovePhone { tenant, phone: name.clone() });
        }
    }

    fn remove_campaigns(&mut self) {
        let (tenant, current, target) = (self.tenant, self.current, self.target);
        for name in current.campaigns.keys().filter(|name| !target.campaigns.contains_key(*name)) {
            self.push(
                Kind::Campaign,
                name,
                Command::RemoveCampaign { tenant, campaign: name.clone() },
            );
        }
    }

    /// Flows, forms and queues may name each other, so the queues that go lose their exit keys and forms first.
    fn remove_flows_and_forms(&mut self, queues_gone: &[&Name]) {
        let (tenant, current, target) = (self.tenant, self.current, self.target);
        for known in queues_gone.iter().filter_map(|name| current.queues.get(*name)) {
            let mut without = known.clone();
            without
                .extras
                .retain(|key, _| ![EXIT_KEYS.key, SCRIPT.key, SURVEY.key].contains(&key.as_str()));
            if without != *known {
                let spec = SettingsSpec::extras(&known.extras, &without).into();
                self.push(Kind::Queue, known.name(), Command::ChangeSettings { tenant, spec });
            }
        }
        for name in current.forms.keys().filter(|name| !target.forms.contains_key(*name)) {
            self.push(Kind::Form, name, Command::RemoveForm { tenant, form: name.clone() });
        }
        for name in current.flows.keys().filter(|name| !target.flows.contains_key(*name)) {
            self.push(Kind::Flow, name, Command::RemoveFlow { tenant, flow: name.clone() });
        }
    }

    fn removals(&mut self) {
        let tenant = self.tenant;
        let numbers = self.current.numbers.keys();
        for name in numbers.filter(|name| !self.target.numbers.contains_key(*name)) {
            let number = name.clone();
            self.push(Kind::Number, name, Command::RemoveNumber { tenant, number });
        }
        let gone = |name: &&Name| !self.target.queues.contains_key(*name);
        let queues: Vec<&Name> = self.current.queues.keys().filter(gone).collect();
        // Two that lead to each other could not be removed one after the other.
        for queue in queues.iter().filter_map(|name| self.current.queues.get(*name)) {
            let overflows = |rule: &Overflow<_>| matches!(rule.to, Target::Queue(_));
            if queue.rules.overflow.iter().any(overflows) || !queue.rules.also.is_empty() {
                let mut queue = queue.clone();
                queue.rules.also.clear();
                queue.rules.overflow.clear();
                self.configure_queue(&queue);
            }
        }
        self.remove_flows_and_forms(&queues);
        for name in queues {
            let queue = name.clone();
            self.push(Kind::Queue, name, Command::RemoveQueue { tenant, queue });
        }
        let agents = self.current.agents.keys();
        for name in agents.filter(|name| !self.target.agents.contains_key(*name)) {
            let agent = name.clone();
            self.push(Kind::Agent, name, Command::RemoveAgent { tenant, agent });
        }
        let teams = self.current.teams_from_the_top().into_iter().rev().map(Entry::name);
        for name in teams.filter(|name| !self.target.teams.contains_key(*name)) {
            self.push(Kind::Team, name, Command::RemoveTeam { tenant, team: name.clone() });
        }
        let calendars = self.current.calendars.keys();
        for name in calendars.filter(|name| !self.target.calendars.contains_key(*name)) {
            let calendar = name.clone();
            self.push(Kind::Calendar, name, Command::RemoveCalendar { tenant, calendar });
        }
    }
}

/// True when they differ in their extras at most, which have a command of their own.
fn is_alike<E: Entry>(known: Option<&E>, entry: &E) -> bool {
    known.is_some_and(|known| {
        known == entry || {
            let mut known = known.clone();
            known.extras_mut().clone_from(entry.extras());
            known == *entry
        }
    })
}

/// What fits both.
fn looser(a: Quotas, b: Quotas) -> Quotas {
    let most = |a: Option<u32>, b: Option<u32>| a.zip(b).map(|(a, b)| a.max(b));
    Quotas {
        queues: most(a.queues, b.queues),
        numbers: most(a.numbers, b.numbers),
        agents: most(a.agents, b.agents),
        contacts: most(a.contacts, b.contacts),
    }
}

fn agents_in<'a>(requirement: &'a NamedRequirement, found: &mut BTreeSet<&'a Name>) {
    match requirement {
        Requirement::Agent(agent) => {
            found.insert(agent);
        }
        Requirement::All(terms) | Requirement::Any(terms) => {
            terms.iter().for_each(|term| agents_in(term, found));
        }
        Requirement::Not(term) => agents_in(term, found),
        Requirement::Skill { .. } | Requirement::Site(_) | Requirement::Attribute { .. } => {}
    }
}
