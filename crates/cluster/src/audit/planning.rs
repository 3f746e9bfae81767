//! What the audit says of a planner's changes.

use tandem_routing::settings::Value;

use super::subject::{Subject, named, text, texts};
use crate::{
    ids::TenantId,
    machine::Machine,
    planning::{
        MarkEffect, PlanningCommand,
        imports::{ImportCommand, ImportSpec, Imported},
    },
};

impl Machine {
    pub(super) fn planning_subject(
        &self,
        tenant: TenantId,
        command: &PlanningCommand,
    ) -> Option<Subject> {
        let whole = |key, value: u64| (key, Value::Whole(value));
        Some(match command {
            PlanningCommand::Set { zone, absence_percent, grace } => {
                let absence =
                    absence_percent.map(|percent| whole("absence_percent", percent.into()));
                let asked =
                    absence.into_iter().chain(grace.map(|grace| whole("grace_ms", grace.0)));
                named("planning", "", asked.chain(zone.as_ref().map(|zone| ("zone", text(zone)))))
            }
            PlanningCommand::Mark(spec) => {
                let effect = match spec.effect {
                    MarkEffect::Ignore => text("ignore"),
                    MarkEffect::Holiday => text("holiday"),
                    MarkEffect::Percent(percent) => text(format!("{percent:+} %")),
                    MarkEffect::Contacts(contacts) => text(format!("+{contacts} contacts")),
                };
                let asked =
                    [("effect", effect), ("queue", texts(&spec.queue)), ("note", text(&spec.note))];
                named("mark", self.queue.counters().ordinal.0, asked)
            }
            PlanningCommand::Remove(id) => {
                let kind = if self.imports().contains(&(tenant, *id)) { "import" } else { "mark" };
                named(kind, id.0, [("removed", text("yes"))])
            }
            PlanningCommand::PutPattern { name, since, spec: None, .. } => {
                named("pattern", name, [whole("ends_utc_ms", since.0)])
            }
            PlanningCommand::PutPattern { name, since, spec: Some(spec), .. } => {
                let staff = spec.staff.iter().map(|(site, people)| format!("{site}={people}"));
                let asked = [
                    whole("since_utc_ms", since.0),
                    ("hours", text(&spec.hours)),
                    ("agents", texts(&spec.agents)),
                    ("staff", texts(staff)),
                ];
                named("pattern", name, asked)
            }
            PlanningCommand::Import(ImportCommand::Finish { id, .. }) => {
                let ImportSpec { what, file, count, .. } =
                    &self.imports().get(&(tenant, *id))?.spec;
                let asked = match what {
                    Imported::History { queue } => {
                        vec![("queue", text(queue)), whole("contacts", *count)]
                    }
                    Imported::Shifts => vec![whole("shifts", *count)],
                };
                named("import", id.0, asked.into_iter().chain([("file", text(file))]))
            }
            PlanningCommand::Import(ImportCommand::Begin(_) | ImportCommand::Append { .. }) => {
                return None;
            }
        })
    }
}
