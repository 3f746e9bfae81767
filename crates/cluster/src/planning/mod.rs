//! What planners have said: settings, marks, shift patterns and imports (`docs/adr/0043-a-forecast-is-a-function.md`).
//!
//! Nothing here decides about a call. Forecasts are worked out from these rows and from the figures, and are never stored.

pub mod downtime;
pub mod figures;
pub mod imports;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use serde::{Deserialize, Serialize};
use tandem_routing::{
    command::Rejection as Rule,
    name::Name,
    table::{Row, Table},
    time::{Millis, UtcMillis},
};

use self::imports::ImportCommand;
use crate::{
    access::AccessRejection,
    command::{Outcome, Rejection, Reply},
    ids::{Ordinal, TenantId},
    limits::{MARKS_PER_TENANT_MAX, PATTERNS_PER_TENANT_MAX, PLANNING_KEPT_MS},
    machine::Machine,
    rejection::room,
    rows::rows,
};

const USUAL_GRACE: Millis = Millis(300_000);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlanningSettings {
    pub tenant: TenantId,
    /// That of the queues without opening hours, by its IANA name.
    pub zone: Option<String>,
    pub absence_percent: u8,
    /// What is forgiven at each end of a shift.
    pub grace: Millis,
}

/// What a mark does. Stored, so only append.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum MarkEffect {
    Ignore,
    Holiday,
    Percent(i32),
    /// On each of its days.
    Contacts(u32),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MarkSpec {
    /// `None`: all.
    pub queue: Option<Name>,
    /// Counted from 1 January 1970, in each queue's own time zone.
    pub first_day: i32,
    pub last_day: i32,
    /// The part of each day, in minutes after midnight.
    pub from_minute: u16,
    pub to_minute: u16,
    pub effect: MarkEffect,
    pub note: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mark {
    pub tenant: TenantId,
    /// The ordinal of the command that made it.
    pub id: Ordinal,
    pub spec: MarkSpec,
}

/// Who works a pattern, and when.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PatternSpec {
    /// Written as a calendar is, with the zone.
    pub hours: String,
    pub agents: BTreeSet<Name>,
    /// People without a name, by site. They serve `queues`.
    pub staff: BTreeMap<Name, u32>,
    pub queues: BTreeSet<Name>,
}

/// A pattern from one day on. A change is a further row, so that it alters no past adherence.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pattern {
    pub tenant: TenantId,
    pub name: Name,
    pub since: UtcMillis,
    /// `None`: it has ended.
    pub spec: Option<Arc<PatternSpec>>,
}

/// Stored, so only append.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PlanningCommand {
    /// What is `None` stays.
    Set {
        zone: Option<String>,
        absence_percent: Option<u8>,
        grace: Option<Millis>,
    },
    Mark(MarkSpec),
    /// Removes a mark or an import.
    Remove(Ordinal),
    /// Replaces the pattern from `since` on, or ends it then. Its zone becomes the tenant's, if that has none.
    PutPattern {
        name: Name,
        since: UtcMillis,
        spec: Option<Arc<PatternSpec>>,
        zone: String,
    },
    Import(ImportCommand),
}

rows! {
    PlanningSettings by TenantId: |row| (row.tenant, row.tenant), |_tenant| [0_u8; 0];
    Mark by (TenantId, Ordinal): |row| (row.tenant, (row.tenant, row.id)), |(_, id)| id.0.to_be_bytes();
    Pattern by (TenantId, Name, UtcMillis):
        |row| (row.tenant, (row.tenant, row.name.clone(), row.since)),
        |(_, name, since)| since.0.to_be_bytes().into_iter().chain(name.as_str().bytes());
}

fn remove_where<R: Row>(table: &mut Table<R>, is_gone: impl Fn(&R) -> bool) {
    for key in table.iter().filter(|row| is_gone(row)).map(Row::key).collect::<Vec<_>>() {
        table.remove(&key);
    }
}

impl Machine {
    #[must_use]
    pub fn planning_settings(&self, tenant: TenantId) -> PlanningSettings {
        let usual = PlanningSettings { tenant, zone: None, absence_percent: 0, grace: USUAL_GRACE };
        self.planning_settings.get(&tenant).cloned().unwrap_or(usual)
    }

    /// Those of all tenants.
    #[must_use]
    pub fn marks(&self) -> &Table<Mark> {
        &self.marks
    }

    pub fn marks_of(&self, tenant: TenantId) -> impl Iterator<Item = &Mark> {
        let from = self.marks.iter_from(&(tenant, Ordinal(0)));
        from.take_while(move |row| row.tenant == tenant)
    }

    /// By name, and then by time.
    pub fn patterns_of(&self, tenant: TenantId) -> impl Iterator<Item = &Pattern> {
        let from = self.patterns.iter_from(&(tenant, Name::before_all(), UtcMillis(0)));
        from.take_while(move |row| row.tenant == tenant)
    }

    pub(crate) fn planning_command(
        &mut self,
        tenant: TenantId,
        command: &PlanningCommand,
    ) -> Outcome {
        if !self.has_tenant(tenant) {
            return Err(AccessRejection::TenantMustExist.into());
        }
        match command {
            PlanningCommand::Set { zone, absence_percent, grace } => {
                let before = self.planning_settings(tenant);
                self.planning_settings.insert(PlanningSettings {
                    tenant,
                    zone: zone.clone().or(before.zone),
                    absence_percent: absence_percent.unwrap_or(before.absence_percent),
                    grace: grace.unwrap_or(before.grace),
                });
            }
            PlanningCommand::Mark(spec) => {
                self.check_queues(tenant, &spec.queue)?;
                // A mailing that is entered twice would count twice.
                if let Some(known) = self.marks_of(tenant).find(|row| row.spec == *spec) {
                    return Ok(Reply::Numbered(known.id));
                }
                room("marks of this tenant", self.marks_of(tenant).count(), MARKS_PER_TENANT_MAX)?;
                let id = self.queue.counters().ordinal;
                self.marks.insert(Mark { tenant, id, spec: spec.clone() });
                return Ok(Reply::Numbered(id));
            }
            PlanningCommand::Remove(id) => {
                let key = (tenant, *id);
                if self.marks.remove(&key).is_none() && self.imports.remove(&key).is_none() {
                    return Err(Rejection::MarkOrImportMustExist(id.0));
                }
            }
            PlanningCommand::PutPattern { name, since, spec, zone } => {
                self.put_pattern(Pattern {
                    tenant,
                    name: name.clone(),
                    since: *since,
                    spec: spec.clone(),
                })?;
                if spec.is_some() {
                    self.adopt_zone(tenant, zone);
                }
            }
            PlanningCommand::Import(command) => return self.import_command(tenant, command),
        }
        Ok(Reply::Done)
    }

    fn check_queues<'a>(
        &self,
        tenant: TenantId,
        names: impl IntoIterator<Item = &'a Name>,
    ) -> Result<(), Rejection> {
        let missing = names.into_iter().find(|name| self.queue.queue_named(tenant, name).is_none());
        missing.map_or(Ok(()), |name| Err(Rejection::Queue(Rule::QueueMustExist(name.clone()))))
    }

    fn adopt_zone(&mut self, tenant: TenantId, zone: &str) {
        let settings = self.planning_settings(tenant);
        if settings.zone.is_none() {
            self.planning_settings
                .insert(PlanningSettings { zone: Some(zone.to_owned()), ..settings });
        }
    }

    fn check_people(&self, tenant: TenantId, spec: &PatternSpec) -> Result<(), Rejection> {
        if let Some(name) =
            spec.agents.iter().find(|agent| self.queue.agent_named(tenant, agent).is_none())
        {
            return Err(Rejection::Queue(Rule::AgentMustExist(name.clone())));
        }
        if let Some(name) = spec.staff.keys().find(|site| self.queue.site_named(site).is_none()) {
            return Err(Rejection::Queue(Rule::SiteMustExist(name.clone())));
        }
        self.check_queues(tenant, &spec.queues)
    }

    fn put_pattern(&mut self, new: Pattern) -> Result<(), Rejection> {
        let all: Vec<&Pattern> = self.patterns_of(new.tenant).collect();
        let own = || all.iter().filter(|row| row.name == new.name);
        match &new.spec {
            Some(spec) => self.check_people(new.tenant, spec)?,
            None if own().next().is_none() => return Err(Rejection::PatternMustExist(new.name)),
            None => {}
        }
        let long_ago = self.queue.utc().map_or(0, |now| now.0.saturating_sub(PLANNING_KEPT_MS));
        let is_replaced = |row: &Pattern| row.name == new.name && row.since >= new.since;
        let is_over = |at: usize| {
            let next = all.get(at + 1).filter(|next| next.name == all[at].name);
            let end = next.or(all.get(at).filter(|row| row.spec.is_none()));
            end.is_some_and(|end| end.since.0 < long_ago)
        };
        let gone = (0..all.len()).filter(|at| is_replaced(all[*at]) || is_over(*at));
        let gone: Vec<_> = gone.map(|at| all[at].key()).collect();
        if new.spec.is_some() {
            room(
                "patterns of this tenant, with their past forms",
                all.len() - gone.len(),
                PATTERNS_PER_TENANT_MAX,
            )?;
        }
        let before = own().rfind(|row| !gone.contains(&row.key()));
        let is_in_force = before.is_some_and(|row| row.spec.is_some());
        for key in gone {
            self.patterns.remove(&key);
        }
        if new.spec.is_some() || is_in_force {
            self.patterns.insert(new);
        }
        Ok(())
    }

    pub(crate) fn forget_planning_without_tenant(&mut self) {
        let tenants: BTreeSet<TenantId> =
            self.queue.tenants().iter().map(|row| row.id).chain([TenantId::DEFAULT]).collect();
        remove_where(&mut self.planning_settings, |row| !tenants.contains(&row.tenant));
        remove_where(&mut self.marks, |row| !tenants.contains(&row.tenant));
        remove_where(&mut self.patterns, |row| !tenants.contains(&row.tenant));
        remove_where(&mut self.imports, |row| !tenants.contains(&row.tenant));
    }
}
