//! Alert rules, and the alerts that they have fired (`docs/operating/alerts.md`).
//!
//! The leader compares the rules with the center ([`judge`]), and proposes what has changed. A verdict names the revision
//! of the rule that it was made for, and each change raises that revision. So a verdict that comes twice, or from two
//! leaders, counts once. A site that serves alone judges its copy in the same way.

pub mod judge;

use serde::{Deserialize, Serialize};
use tandem_routing::{
    command::Rejection as Rule,
    name::Name,
    table::{Row, Table},
    time::{ClusterTime, Millis},
};

use crate::{
    access::AccessRejection,
    command::{Outcome, Rejection, Reply},
    feed::What,
    ids::{Ordinal, TenantId},
    limits::{ALERT_RULES_MAX, ALERT_RULES_PER_TENANT_MAX},
    machine::Machine,
    rejection::room,
    rows::rows,
};

/// What a rule watches. The first three are of a queue, and the others of an agent. Appended to, never reordered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Measure {
    LongestWait,
    Waiting,
    ServiceLevel,
    Talk,
    Hold,
    WrapUp,
    Break,
}

impl Measure {
    pub const ALL: [Self; 7] = [
        Self::LongestWait,
        Self::Waiting,
        Self::ServiceLevel,
        Self::Talk,
        Self::Hold,
        Self::WrapUp,
        Self::Break,
    ];

    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::LongestWait => "longest-wait",
            Self::Waiting => "waiting",
            Self::ServiceLevel => "service-level",
            Self::Talk => "talk",
            Self::Hold => "hold",
            Self::WrapUp => "wrap-up",
            Self::Break => "break",
        }
    }

    /// What its [`Amount`]s count.
    #[must_use]
    pub const fn unit(self) -> &'static str {
        match self {
            Self::Waiting => "contacts",
            Self::ServiceLevel => "percent",
            Self::LongestWait | Self::Talk | Self::Hold | Self::WrapUp | Self::Break => "seconds",
        }
    }

    #[must_use]
    pub const fn is_of_queue(self) -> bool {
        matches!(self, Self::LongestWait | Self::Waiting | Self::ServiceLevel)
    }

    /// A service level is bad when it is low, and all else when it is high.
    #[must_use]
    pub const fn is_worse(self, one: Amount, other: Amount) -> bool {
        if matches!(self, Self::ServiceLevel) { one < other } else { one > other }
    }
}

/// A number in the [unit](Measure::unit) of its measure.
pub type Amount = u32;

/// Appended to, never reordered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Level {
    Amber,
    Red,
}

impl Level {
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Amber => "amber",
            Self::Red => "red",
        }
    }
}

/// What a supervisor says of a rule.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlertSpec {
    pub tenant: TenantId,
    pub name: Name,
    pub measure: Measure,
    /// Without it, the rule watches every queue.
    pub queue: Option<Name>,
    /// Its agents and the queues that they serve, with the teams below it.
    pub team: Option<Name>,
    pub amber: Option<Amount>,
    pub red: Option<Amount>,
    /// How long a level must be passed before the rule fires.
    pub lasts: Millis,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlertRule {
    pub spec: AlertSpec,
    /// The command that has last changed the rule or one of its alerts.
    pub revision: Ordinal,
}

/// A queue's or an agent's measure at one moment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reading {
    /// The queue or the agent, as the measure says.
    pub subject: Name,
    pub amount: Amount,
    /// The queue of an agent's contact.
    pub queue: Option<Name>,
    /// An agent's team.
    pub team: Option<Name>,
}

/// A rule that fires for one queue or agent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alert {
    pub tenant: TenantId,
    pub rule: Name,
    pub measure: Measure,
    /// As it was when the alert took its present level.
    pub reading: Reading,
    pub level: Level,
    /// An alert that is red again makes no second event.
    pub highest: Level,
    pub since: ClusterTime,
}

/// What has changed for one rule.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Verdict {
    pub tenant: TenantId,
    pub rule: Name,
    pub revision: Ordinal,
    /// The alerts that are new, or have another level or team.
    pub firing: Vec<(Reading, Level)>,
    /// The subjects whose alerts are over.
    pub ended: Vec<Name>,
}

/// Appended to, never reordered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum AlertCommand {
    /// A rule's alerts go on while its measure stays.
    PutRule(AlertSpec),
    RemoveRule {
        tenant: TenantId,
        name: Name,
    },
    /// Proposed by the leader, or by a node that serves alone.
    Judge(Vec<Verdict>),
}

rows! {
    AlertRule by (TenantId, Name):
        |row| (row.spec.tenant, (row.spec.tenant, row.spec.name.clone())), |(_, name)| name.as_str().bytes();
    Alert by (TenantId, Name, Name):
        |row| (row.tenant, (row.tenant, row.rule.clone(), row.reading.subject.clone())),
        |(_, rule, subject)| rule.as_str().bytes().chain([0]).chain(subject.as_str().bytes());
}

impl Machine {
    #[must_use]
    pub fn alert_rules(&self) -> &Table<AlertRule> {
        &self.alert_rules
    }

    pub fn alert_rules_of(&self, tenant: TenantId) -> impl Iterator<Item = &AlertRule> {
        let from = self.alert_rules.iter_from(&(tenant, Name::before_all()));
        from.take_while(move |row| row.spec.tenant == tenant)
    }

    #[must_use]
    pub fn alerts(&self) -> &Table<Alert> {
        &self.alerts
    }

    pub fn alerts_of<'a>(
        &'a self,
        tenant: TenantId,
        rule: &'a Name,
    ) -> impl Iterator<Item = &'a Alert> {
        let from = self.alerts.iter_from(&(tenant, rule.clone(), Name::before_all()));
        from.take_while(move |row| (row.tenant, &row.rule) == (tenant, rule))
    }

    pub(crate) fn alert_command(&mut self, command: &AlertCommand) -> Outcome {
        match command {
            AlertCommand::PutRule(spec) => self.put_alert_rule(spec)?,
            AlertCommand::RemoveRule { tenant, name } => {
                let missing = || Rejection::AlertRuleMustExist(name.clone());
                self.alert_rules.remove(&(*tenant, name.clone())).ok_or_else(missing)?;
                self.end_alerts_of(*tenant, name);
            }
            AlertCommand::Judge(verdicts) => {
                verdicts.iter().for_each(|verdict| self.take_verdict(verdict))
            }
        }
        Ok(Reply::Done)
    }

    fn put_alert_rule(&mut self, spec: &AlertSpec) -> Result<(), Rejection> {
        let tenant = spec.tenant;
        if !self.has_tenant(tenant) {
            return Err(AccessRejection::TenantMustExist.into());
        }
        if let Some(queue) =
            spec.queue.as_ref().filter(|queue| self.queue.queue_named(tenant, queue).is_none())
        {
            return Err(Rejection::Queue(Rule::QueueMustExist(queue.clone())));
        }
        if let Some(team) = spec.team.as_ref().filter(|team| !self.queue.has_team(tenant, team)) {
            return Err(Rejection::Queue(Rule::TeamMustExist(team.clone())));
        }
        match self.alert_rules.get(&(tenant, spec.name.clone())) {
            Some(before) if before.spec.measure != spec.measure => {
                self.end_alerts_of(tenant, &spec.name)
            }
            Some(_) => {}
            None => {
                room("alert rules", self.alert_rules.len(), ALERT_RULES_MAX)?;
                let own = self.alert_rules_of(tenant).count();
                room("alert rules of this tenant", own, ALERT_RULES_PER_TENANT_MAX)?;
            }
        }
        self.alert_rules
            .insert(AlertRule { spec: spec.clone(), revision: self.queue.counters().ordinal });
        Ok(())
    }

    fn take_verdict(&mut self, Verdict { tenant, rule, revision, firing, ended }: &Verdict) {
        let (tenant, key) = (*tenant, (*tenant, rule.clone()));
        let Some(row) = self.alert_rules.get(&key).filter(|row| row.revision == *revision) else {
            return;
        };
        let (measure, ordinal) = (row.spec.measure, self.queue.counters().ordinal);
        self.alert_rules.update(&key, |row| row.revision = ordinal);
        for subject in ended {
            self.end_alert(&(tenant, rule.clone(), subject.clone()));
        }
        for (reading, level) in firing.iter().cloned() {
            let before = self.alerts.get(&(tenant, rule.clone(), reading.subject.clone()));
            let (told, since) =
                (before.map(|alert| alert.highest), before.map_or(self.now(), |alert| alert.since));
            let highest = told.map_or(level, |told| told.max(level));
            let alert =
                Alert { tenant, rule: rule.clone(), measure, reading, level, highest, since };
            if told < Some(level) {
                self.tell_of_alert(tenant, What::AlertFired(Box::new(alert.clone())));
            }
            self.alerts.insert(alert);
        }
    }

    fn end_alerts_of(&mut self, tenant: TenantId, rule: &Name) {
        for key in self.alerts_of(tenant, rule).map(Row::key).collect::<Vec<_>>() {
            self.end_alert(&key);
        }
    }

    fn end_alert(&mut self, key: &(TenantId, Name, Name)) {
        if let Some(alert) = self.alerts.remove(key).cloned() {
            let lasted = self.now().since(alert.since);
            self.tell_of_alert(alert.tenant, What::AlertEnded { alert: Box::new(alert), lasted });
        }
    }

    /// A lone site's events come only with its merge. Its alerts are over by then, and their ends would be taken for
    /// those of the cluster's alerts.
    fn tell_of_alert(&mut self, tenant: TenantId, what: What) {
        if !self.is_alone() {
            self.tell_feed(tenant, what);
        }
    }

    pub(crate) fn forget_alerts_without_tenant(&mut self) {
        let gone = self.alert_rules.iter().filter(|row| !self.has_tenant(row.spec.tenant));
        for key in gone.map(Row::key).collect::<Vec<_>>() {
            self.alert_rules.remove(&key);
            self.end_alerts_of(key.0, &key.1);
        }
    }
}
