//! Rebalance plans that go by a calendar: applied when it opens, and undone when it closes.
//!
//! The leader proposes each turn, after it has checked that no caller would be stranded
//! (`node/src/cluster/tasks/schedules.rs`).

use serde::{Deserialize, Serialize};
use tandem_routing::{
    command::{
        Command as QueueCommand, Event, PlanSpec, Rejection as Rule, Reply as QueueReply, check,
    },
    name::Name,
    table::Table,
    time::UtcMillis,
};

use crate::{
    command::{Outcome, Rejection, Reply},
    ids::{Ordinal, TenantId},
    limits::SCHEDULES_MAX,
    machine::Machine,
    rows::rows,
};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Schedule {
    pub name: Name,
    /// The owner of the calendar, and of the agents that the plan moves.
    pub tenant: TenantId,
    pub calendar: Name,
    pub plan: PlanSpec,
    pub phase: Phase,
    /// Why the turn that is due is not taken.
    pub obstacle: Option<String>,
}

/// Where a schedule stands with its plan. Stored, so only append.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Phase {
    Waiting,
    /// With the plan that it has begun; `None` if everything was so already.
    Applied(Option<Ordinal>),
}

/// A change of a schedule. Stored, so only append.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ScheduleCommand {
    /// One that is applied stays so until its calendar closes.
    Put {
        name: Name,
        tenant: TenantId,
        calendar: Name,
        plan: PlanSpec,
    },
    /// What it has applied stays.
    Remove(Name),
    /// Applies or undoes its plan, if it is still in this phase.
    Turn {
        name: Name,
        from: Phase,
    },
    SetObstacle {
        name: Name,
        obstacle: Option<String>,
    },
}

rows! {
    Schedule by Name: |row| (TenantId::CLUSTER, row.name.clone()), |name| name.as_str().bytes();
}

impl Schedule {
    /// What its next turn asks of the queue.
    #[must_use]
    pub fn next_command(&self) -> Option<QueueCommand> {
        let tenant = self.tenant;
        match self.phase {
            Phase::Waiting => {
                Some(QueueCommand::ApplyPlan { tenant, plan: Box::new(self.plan.clone()) })
            }
            Phase::Applied(plan) => plan.map(|plan| QueueCommand::UndoPlan { tenant, plan }),
        }
    }
}

/// True when a turn is refused only because there is nothing left for it to do.
#[must_use]
pub fn is_nothing_to_do(rule: &Rule) -> bool {
    matches!(
        rule,
        Rule::PlanMustChangeSomething | Rule::PlanMustHaveTakenSteps(_) | Rule::PlanMustStand(_)
    )
}

impl Machine {
    #[must_use]
    pub fn schedules(&self) -> &Table<Schedule> {
        &self.schedules
    }

    /// True when a schedule's plan should be applied and is not, or the other way round. A calendar that was removed
    /// counts as closed.
    #[must_use]
    pub fn is_turn_due(&self, schedule: &Schedule, now: UtcMillis) -> bool {
        let calendar = self.queue.calendar_named(schedule.tenant, &schedule.calendar);
        calendar.is_some_and(|row| row.is_open(now)) == (schedule.phase == Phase::Waiting)
    }

    /// An applied schedule that holds a site or an agent which this one would change. If both were applied, each would
    /// later restore what the other has set.
    #[must_use]
    pub fn rival_of(&self, own: &Schedule) -> Option<&Schedule> {
        let overlaps = |other: &Schedule| {
            own.plan.weights.keys().any(|site| other.plan.weights.contains_key(site))
                || own.tenant == other.tenant
                    && own.plan.agents.keys().any(|agent| other.plan.agents.contains_key(agent))
        };
        let mut applied = self.schedules.iter().filter(|row| row.phase != Phase::Waiting);
        applied.find(|row| own.phase == Phase::Waiting && overlaps(row))
    }

    pub(crate) fn schedule_command(
        &mut self,
        command: &ScheduleCommand,
        events: &mut Vec<Event>,
    ) -> Outcome {
        let missing = |name: &Name| Rejection::ScheduleMustExist(name.clone());
        match command.clone() {
            ScheduleCommand::Put { name, tenant, calendar, plan } => {
                check::plan(&plan).map_err(Rejection::Queue)?;
                if self.queue.calendar_named(tenant, &calendar).is_none() {
                    return Err(Rejection::Queue(Rule::CalendarMustExist(calendar)));
                }
                let before = self.schedules.get(&name);
                if before.is_none() && self.schedules.len() >= SCHEDULES_MAX {
                    return Err(Rejection::LimitReached {
                        what: "schedules".to_owned(),
                        limit: SCHEDULES_MAX as u64,
                    });
                }
                let phase = before
                    .filter(|row| row.tenant == tenant)
                    .map_or(Phase::Waiting, |row| row.phase);
                self.schedules.insert(Schedule {
                    name,
                    tenant,
                    calendar,
                    plan,
                    phase,
                    obstacle: None,
                });
            }
            ScheduleCommand::Remove(name) => {
                _ = self.schedules.remove(&name).ok_or_else(|| missing(&name))?
            }
            ScheduleCommand::Turn { name, from } => {
                let row = self
                    .schedules
                    .get(&name)
                    .filter(|row| row.phase == from)
                    .ok_or_else(|| missing(&name))?;
                let plan = match row.next_command().map(|command| self.run_queue(&command, events))
                {
                    Some(Ok(Reply::Queue(QueueReply::PlanBegun { plan }))) => Some(plan),
                    Some(Err(Rejection::Queue(rule))) if is_nothing_to_do(&rule) => None,
                    Some(Err(rejection)) => return Err(rejection),
                    Some(Ok(_)) | None => None,
                };
                let phase =
                    if from == Phase::Waiting { Phase::Applied(plan) } else { Phase::Waiting };
                self.schedules.update(&name, |row| (row.phase, row.obstacle) = (phase, None));
            }
            ScheduleCommand::SetObstacle { name, obstacle } => {
                _ = self.schedules.update(&name, |row| row.obstacle = obstacle)
            }
        }
        Ok(Reply::Done)
    }
}
