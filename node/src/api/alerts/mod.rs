//! `Alerts`: the rules, and what they have fired. The leader judges them in `judging`.

mod judging;

use std::cmp::Reverse;

use tandem_cluster::alerts::{Alert, AlertCommand, AlertSpec, Measure};
use tandem_proto::api::v1 as api;
use tandem_routing::{command::Rejection, name::Name, time::Millis};
use tonic::{Request, Response, Status};

pub(super) use self::judging::keep;
use super::{
    Api,
    access::one_of,
    change::refusal,
    name, name_if_any,
    paging::{Cursor, Look},
    read::View,
    teams::visible::Visible,
    tenancy::refused,
};
use crate::{access::notes::Refused, rpc::alerts_server::Alerts};

/// How long an alert rule may wait before it fires.
/// At the limit: refused.
const ALERT_WAIT_MS_MAX: u64 = 86_400_000;

type Answer<T> = Result<Response<T>, Status>;

fn text(name: Option<&Name>) -> String {
    name.map(Name::to_string).unwrap_or_default()
}

pub(in crate::api) fn shown(row: &Alert) -> api::Alert {
    let (reading, subject) = (&row.reading, Some(&row.reading.subject));
    let (queue, agent) =
        if row.measure.is_of_queue() { (subject, None) } else { (reading.queue.as_ref(), subject) };
    api::Alert {
        rule: row.rule.to_string(),
        measure: row.measure.word().to_owned(),
        level: row.level.word().to_owned(),
        queue: text(queue),
        agent: text(agent),
        team: text(reading.team.as_ref()),
        amount: reading.amount,
        since_ms: row.since.0,
    }
}

/// The first of these alerts, by how much they matter.
pub(super) fn worst_first<'a>(
    alerts: impl Iterator<Item = &'a Alert>,
    rows_max: usize,
) -> api::AlertList {
    let mut all: Vec<_> = alerts.collect();
    all.sort_by_key(|row| (Reverse(row.level), row.since));
    let total = all.len().try_into().unwrap_or(u32::MAX);
    api::AlertList {
        alerts: all.into_iter().take(rows_max).map(shown).collect(),
        total,
        as_of: None,
    }
}

impl Visible {
    pub(in crate::api) fn has_alert(&self, Alert { measure, reading, .. }: &Alert) -> bool {
        if measure.is_of_queue() {
            return self.queues.contains(&reading.subject);
        }
        match &reading.queue {
            Some(queue) => self.has_contact(&[queue], &[reading.team.as_ref()]),
            None => self.is_limited_to_teams() && self.has_team(reading.team.as_ref()),
        }
    }

    /// A rule is somebody's own if it can fire only for what they see.
    fn has_rule(&self, spec: &AlertSpec) -> bool {
        let has_queue = spec.queue.as_ref().is_some_and(|queue| self.queues.contains(queue));
        let has_team = self.has_team(spec.team.as_ref());
        if spec.queue.is_none() {
            // A break belongs to no queue.
            return self.is_limited_to_teams()
                && has_team
                && (spec.measure == Measure::Break || !self.is_limited_to_queues());
        }
        has_queue && (has_team || spec.team.is_none() && spec.measure.is_of_queue())
    }
}

impl View<'_> {
    pub(in crate::api) fn sees_alert(&self, row: &Alert) -> bool {
        row.tenant == self.tenant && self.visible.is_none_or(|visible| visible.has_alert(row))
    }

    fn sees_rule(&self, spec: &AlertSpec) -> bool {
        self.visible.is_none_or(|visible| visible.has_rule(spec))
    }

    fn rule(&self, spec: &AlertSpec) -> api::AlertRule {
        let state = self.machine.queue();
        let queue =
            spec.queue.as_ref().filter(|queue| state.queue_named(self.tenant, queue).is_none());
        let team = spec.team.as_ref().filter(|team| !state.has_team(self.tenant, team));
        let gone = queue.map(|name| ("queue", name)).or(team.map(|name| ("team", name)));
        api::AlertRule {
            name: spec.name.to_string(),
            measure: spec.measure.word().to_owned(),
            queue: text(spec.queue.as_ref()),
            team: text(spec.team.as_ref()),
            amber: spec.amber,
            red: spec.red,
            for_ms: spec.lasts.0,
            problem: gone
                .map(|(kind, name)| format!("{kind} {name} has been removed"))
                .unwrap_or_default(),
        }
    }
}

#[tonic::async_trait]
impl Alerts for Api {
    async fn list(&self, request: Request<api::ListAlertsRequest>) -> Answer<api::AlertList> {
        let (asked, mut cursor, mut found) = (request.into_inner(), Cursor::Begin, Vec::new());
        let gather = |view: View<'_>, look: &Look| {
            let keep = |row: &Alert| found.extend(view.sees_alert(row).then(|| row.clone()));
            Ok(cursor.each(look, view.machine.alerts(), keep).then_some(()))
        };
        let (as_of, ()) = self.survey(&asked.tenant, asked.consistency, gather).await?;
        Ok(Response::new(api::AlertList {
            as_of: Some(as_of),
            ..worst_first(found.iter(), usize::MAX)
        }))
    }

    async fn list_rules(
        &self,
        request: Request<api::ListAlertsRequest>,
    ) -> Answer<api::ListAlertRulesReply> {
        let (asked, mut cursor, mut rules) = (request.into_inner(), Cursor::Begin, Vec::new());
        let gather = |view: View<'_>, look: &Look| {
            let is_seen = cursor.each(look, view.machine.alert_rules(), |row| {
                if row.spec.tenant == view.tenant && view.sees_rule(&row.spec) {
                    rules.push(view.rule(&row.spec));
                }
            });
            Ok(is_seen.then_some(()))
        };
        let (as_of, ()) = self.survey(&asked.tenant, asked.consistency, gather).await?;
        Ok(Response::new(api::ListAlertRulesReply { as_of: Some(as_of), rules }))
    }

    async fn put_rule(
        &self,
        request: Request<api::PutAlertRuleRequest>,
    ) -> Answer<api::AlertRuleChangedReply> {
        let asked = request.into_inner();
        let rule = asked.rule.ok_or_else(|| Status::invalid_argument("rule is missing"))?;
        let spec = AlertSpec {
            tenant: self.tenant(&asked.tenant).await?,
            name: name("name", &rule.name)?,
            measure: one_of("measure", &rule.measure, &Measure::ALL, Measure::word)?,
            queue: name_if_any("queue", &rule.queue)?,
            team: name_if_any("team", &rule.team)?,
            amber: rule.amber,
            red: rule.red,
            lasts: Millis(rule.for_ms),
        };
        check(&spec).map_err(Status::invalid_argument)?;
        if let Some(visible) = &self.visible {
            if let Some(queue) = spec.queue.clone().filter(|queue| !visible.queues.contains(queue))
            {
                return Err(refused(Rejection::QueueMustExist(queue)));
            }
            if let Some(team) = spec.team.clone().filter(|team| !visible.has_team(Some(team))) {
                return Err(refused(Rejection::TeamMustExist(team)));
            }
            if !visible.has_rule(&spec) {
                let what = if visible.is_limited_to_queues() && spec.queue.is_none() {
                    "queues"
                } else {
                    "teams"
                };
                let text = format!(
                    "this rule would watch more than {} sees; name one of your {what}",
                    self.caller.author
                );
                return Err(self.deny(Refused::OtherTeam, text));
            }
            if self.is_rule_of_others(&asked.tenant, &spec.name).await? {
                return Err(Status::already_exists(format!(
                    "others have a rule {}; choose another name",
                    spec.name
                )));
            }
        }
        self.propose(AlertCommand::PutRule(spec).into(), asked.idempotency_key).await?;
        Ok(Response::new(api::AlertRuleChangedReply {}))
    }

    async fn remove_rule(
        &self,
        request: Request<api::RemoveAlertRuleRequest>,
    ) -> Answer<api::AlertRuleChangedReply> {
        let asked = request.into_inner();
        let (tenant, name) = (self.tenant(&asked.tenant).await?, name("name", &asked.name)?);
        if self.visible.is_some() && self.is_rule_of_others(&asked.tenant, &name).await? {
            return Err(refusal(&tandem_cluster::command::Rejection::AlertRuleMustExist(name)));
        }
        self.propose(AlertCommand::RemoveRule { tenant, name }.into(), asked.idempotency_key)
            .await?;
        Ok(Response::new(api::AlertRuleChangedReply {}))
    }
}

impl Api {
    async fn is_rule_of_others(&self, tenant: &str, name: &Name) -> Result<bool, Status> {
        let look = |view: View<'_>| {
            let row = view.machine.alert_rules().get(&(view.tenant, name.clone()));
            Ok(row.is_some_and(|row| !view.sees_rule(&row.spec)))
        };
        Ok(self.look(tenant, api::Consistency::Linearizable.into(), look).await?.1)
    }
}

/// Refuses a rule that could never fire as it was meant.
fn check(AlertSpec { measure, queue, amber, red, lasts, .. }: &AlertSpec) -> Result<(), String> {
    let is_level = *measure == Measure::ServiceLevel;
    Err(match (*amber, *red) {
        (None, None) => format!("give an amber level, a red level or both, in {}", measure.unit()),
        (Some(amber), Some(red)) if !measure.is_worse(red, amber) => {
            format!(
                "the red level must be {} the amber one",
                if is_level { "below" } else { "above" }
            )
        }
        _ if is_level && amber.iter().chain(red).any(|percent| !(1..=100).contains(percent)) => {
            "a service level is given in percent, from 1 to 100".to_owned()
        }
        _ if lasts.0 > ALERT_WAIT_MS_MAX => {
            "a rule waits at most one day before it fires".to_owned()
        }
        _ if *measure == Measure::Break && queue.is_some() => {
            "a break belongs to no queue; name a team, or leave the queue out".to_owned()
        }
        _ => return Ok(()),
    })
}
