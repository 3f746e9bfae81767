//! Drills as the API takes and shows them.

use tandem_cluster::{
    drills::{Drill, DrillSchedule, Kind, Progress, Risks, Step, Targets},
    ids::TenantId,
    machine::Machine,
};
use tandem_proto::api::v1 as api;
use tandem_routing::time::{ClusterTime, Millis, UtcMillis};
use tonic::Status;

use crate::{api::name_if_any, calendar::next_opening, drills::words};

/// Openings of a calendar in which a schedule's next drill is looked for.
const OPENINGS_MAX: usize = 400;

pub(super) fn steps(asked: &[api::DrillStep]) -> Result<Vec<Step>, Status> {
    asked.iter().map(step).collect()
}

fn step(asked: &api::DrillStep) -> Result<Step, Status> {
    let kind = Kind::ALL
        .into_iter()
        .find(|kind| kind.word().eq_ignore_ascii_case(&asked.kind))
        .ok_or_else(|| {
            let all = Kind::ALL.map(Kind::word).join(", ");
            Status::invalid_argument(format!(
                "there is no drill {:.64?}; use one of {all}",
                asked.kind
            ))
        })?;
    let (usual, or) = (Step::usual(kind), |asked: Option<u64>, usual| asked.map_or(usual, Millis));
    Ok(Step {
        kind,
        site: name_if_any("site", &asked.site)?,
        other: name_if_any("other_site", &asked.other_site)?,
        node: name_if_any("node", &asked.node)?,
        hold: or(asked.hold_ms, usual.hold),
        targets: Targets {
            recovery: or(asked.recovery_ms, usual.targets.recovery),
            silence: or(asked.silence_ms, usual.targets.silence),
            back: or(asked.return_ms, usual.targets.back),
            real_wait: asked.real_wait_ms.map(Millis),
            backup_age: or(asked.backup_age_ms, usual.targets.backup_age),
        },
        risks: if asked.accept_risks { Risks::Accepted } else { Risks::Refused },
    })
}

pub(super) fn of_step(step: &Step) -> api::DrillStep {
    let [site, other_site, node] = [&step.site, &step.other, &step.node]
        .map(|name| name.as_ref().map(ToString::to_string).unwrap_or_default());
    api::DrillStep {
        kind: step.kind.word().to_owned(),
        site,
        other_site,
        node,
        hold_ms: Some(step.hold.0),
        recovery_ms: Some(step.targets.recovery.0),
        silence_ms: Some(step.targets.silence.0),
        return_ms: Some(step.targets.back.0),
        real_wait_ms: step.targets.real_wait.map(|most| most.0),
        backup_age_ms: Some(step.targets.backup_age.0),
        accept_risks: step.risks == Risks::Accepted,
    }
}

pub(super) fn of_drill(machine: &Machine, drill: &Drill, now: ClusterTime) -> api::Drill {
    let shown = api::Drill {
        id: drill.id.0,
        name: drill.name.to_string(),
        steps: drill.steps.iter().map(ToString::to_string).collect(),
        started_by: drill.started_by.clone(),
        began_utc_ms: drill.began.0,
        step_verdicts: drill.verdicts.iter().map(|verdict| verdict.word().to_owned()).collect(),
        stopped_by: drill.stopped_by.clone().unwrap_or_default(),
        ..<_>::default()
    };
    match &drill.progress {
        Progress::Over { verdict, ended, .. } => {
            api::Drill { verdict: verdict.word().to_owned(), ended_utc_ms: ended.0, ..shown }
        }
        Progress::Running(turn) => api::Drill {
            phase: turn.phase.word().to_owned(),
            run_by: machine
                .nodes()
                .get(&turn.runner.node)
                .map(|node| node.name.to_string())
                .unwrap_or_default(),
            fault_ends_in_ms: machine.standing_fault().map(|fault| fault.until.since(now).0),
            ..shown
        },
    }
}

pub(super) fn of_kind(machine: &Machine, kind: Kind) -> api::DrillKind {
    let sites: Vec<_> = match kind {
        Kind::LeaderMove => vec![None],
        _ => machine.queue().sites().iter().map(|site| Some(&site.name)).collect(),
    };
    let passes = sites.into_iter().filter_map(|site| {
        let (drill, began) = machine.last_pass(kind, site)?;
        Some(api::DrillPass {
            site: site.map(ToString::to_string).unwrap_or_default(),
            drill: drill.0,
            utc_ms: began.0,
        })
    });
    let mut last_passes: Vec<_> = passes.collect();
    last_passes.sort_by_key(|pass| std::cmp::Reverse(pass.drill));
    api::DrillKind {
        name: kind.word().to_owned(),
        about: words::about(kind).to_owned(),
        last_passes,
    }
}

pub(super) fn of_schedule(
    machine: &Machine,
    row: &DrillSchedule,
    now: UtcMillis,
) -> api::DrillSchedule {
    let calendar = machine.queue().calendar_named(TenantId::DEFAULT, &row.calendar);
    let times =
        std::iter::successors(Some(now.max(row.not_before)), |at| next_opening(calendar?, *at));
    let next = times.take(OPENINGS_MAX).find(|at| machine.is_drill_due(row, *at));
    let obstacle = match (calendar, next) {
        (None, _) => format!("the calendar {} has been removed", row.calendar),
        (Some(_), None) => format!("the calendar {} is never open for long enough", row.calendar),
        (Some(_), Some(_)) => String::new(),
    };
    api::DrillSchedule {
        name: row.name.to_string(),
        steps: row.steps.iter().map(ToString::to_string).collect(),
        calendar: row.calendar.to_string(),
        every_ms: row.every.0,
        next_utc_ms: next.unwrap_or_default().0,
        obstacle,
        last_drill: row.last.map_or(0, |(id, _)| id.0),
    }
}
