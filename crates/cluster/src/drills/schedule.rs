//! Drills that go by a calendar, whose opening hours are the allowed hours, and whose closed days are the blocked dates.

use serde::{Deserialize, Serialize};
use tandem_routing::{
    command::Rejection as Rule,
    name::Name,
    table::Table,
    time::{Millis, UtcMillis},
};

use super::{DrillId, DrillRejection, Kind, Step, plan::unfit};
use crate::{
    command::{Outcome, Rejection, Reply},
    ids::TenantId,
    limits::SCHEDULES_MAX,
    machine::Machine,
    rows::rows,
};

const HOUR_MS: u64 = 3_600_000;
/// What a step needs for its test calls before and after the fault.
const CHECKS: Millis = Millis(60_000);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DrillSchedule {
    pub name: Name,
    pub steps: Vec<Step>,
    /// Of the default tenant.
    pub calendar: Name,
    pub every: Millis,
    /// Its latest drill, and when that began.
    pub last: Option<(DrillId, UtcMillis)>,
    pub not_before: UtcMillis,
}

rows! {
    DrillSchedule by Name: |row| (TenantId::CLUSTER, row.name.clone()), |name| name.as_str().bytes();
}

impl Machine {
    #[must_use]
    pub fn drill_schedules(&self) -> &Table<DrillSchedule> {
        &self.drill_schedules
    }

    /// True when it is time for a schedule's drill, and its calendar stays open for as long as that can take.
    #[must_use]
    pub fn is_drill_due(&self, schedule: &DrillSchedule, now: UtcMillis) -> bool {
        let takes_ms: u64 = schedule.steps.iter().map(|step| step.longest().0 + CHECKS.0).sum();
        let calendar = self.queue.calendar_named(TenantId::DEFAULT, &schedule.calendar);
        now >= schedule.not_before
            && calendar.is_some_and(|calendar| {
                // Where its hours are no longer known, a calendar counts as open for callers, but not for drills.
                now < calendar.until
                    && calendar.is_open(now)
                    && calendar.closes_after(now).is_none_or(|closes| closes.0 >= now.0 + takes_ms)
            })
    }

    pub(super) fn put_drill_schedule(
        &mut self,
        name: &Name,
        steps: &[Step],
        calendar: &Name,
        every: Millis,
    ) -> Outcome {
        self.settle_steps(steps)?;
        if steps.iter().any(|step| step.kind == Kind::Observe) {
            return Err(unfit("observe needs a person, and cannot be scheduled".into()));
        }
        if !(HOUR_MS..=366 * 24 * HOUR_MS).contains(&every.0) {
            return Err(unfit(
                "the time between two drills must be at least an hour, and 366 days at most".into(),
            ));
        }
        if self.queue.calendar_named(TenantId::DEFAULT, calendar).is_none() {
            return Err(Rejection::Queue(Rule::CalendarMustExist(calendar.clone())));
        }
        let before = self.drill_schedules.get(name);
        if before.is_none() && self.drill_schedules.len() >= SCHEDULES_MAX {
            let (what, limit) = ("schedules of drills".to_owned(), SCHEDULES_MAX as u64);
            return Err(Rejection::LimitReached { what, limit });
        }
        let last = before.and_then(|row| row.last);
        self.drill_schedules.insert(DrillSchedule {
            name: name.clone(),
            steps: steps.to_vec(),
            calendar: calendar.clone(),
            every,
            last,
            not_before: last.map_or_else(UtcMillis::default, |(_, began)| next_after(began, every)),
        });
        Ok(Reply::Done)
    }

    pub(super) fn begin_scheduled_drill(&mut self, name: &Name) -> Outcome {
        let now = self.queue.utc().unwrap_or_default();
        let due = self.drill_schedules.get(name).filter(|row| self.is_drill_due(row, now));
        let due = due.ok_or_else(|| DrillRejection::ScheduleMustBeDue(name.clone()))?.clone();
        let reply = self.begin_drill(name, &due.steps, format!("schedule {name}"))?;
        if let Reply::DrillBegun(id) = reply {
            let (last, not_before) = (Some((id, now)), next_after(now, due.every));
            self.drill_schedules.insert(DrillSchedule { last, not_before, ..due });
        }
        Ok(reply)
    }

    /// True for a drill that a schedule has begun, and that nobody may be watching.
    #[must_use]
    pub fn is_scheduled(&self, drill: DrillId) -> bool {
        self.drill_schedules.iter().any(|row| row.last.is_some_and(|(id, _)| id == drill))
    }

    /// A scheduled drill that was refused is tried again in an hour, and not only in the next period.
    pub(super) fn retry_scheduled_drill(&mut self, refused: DrillId) {
        let is_its = |row: &&DrillSchedule| row.last.is_some_and(|(id, _)| id == refused);
        let own = self.drill_schedules.iter().find(is_its).cloned();
        if let Some(row) = own {
            let not_before = UtcMillis(self.queue.utc().unwrap_or_default().0 + HOUR_MS);
            self.drill_schedules.insert(DrillSchedule { not_before, ..row });
        }
    }
}

/// A little less than the period. Otherwise a weekly drill would creep to the end of its hours, and would miss them when
/// summer time begins.
fn next_after(began: UtcMillis, every: Millis) -> UtcMillis {
    UtcMillis(began.0 + every.0 - (every.0 / 20).min(2 * HOUR_MS))
}
