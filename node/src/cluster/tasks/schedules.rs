//! The leader applies and undoes the plans of schedules when their calendars open and close.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use tandem_cluster::{
    access::{Author, Origin, Proof},
    ids::TenantId,
    schedule::{Phase, Schedule, ScheduleCommand},
};
use tandem_routing::name::Name;

use crate::{
    cluster::{consensus::Core, storage::GROUP},
    ticks,
};

const CHECK_EVERY: Duration = Duration::from_secs(1);
/// Pause before a turn that met an obstacle is tried again.
const RETRY_AFTER: Duration = Duration::from_secs(10);
const PROPOSE_WITHIN: Duration = Duration::from_secs(5);

/// Runs until the store fails.
pub(crate) async fn run(core: Arc<Core>) {
    let mut checks = ticks::every(CHECK_EVERY);
    let mut tried: BTreeMap<Name, Instant> = BTreeMap::new();
    while core.store.fatal().is_none() {
        checks.tick().await;
        if !core.raft.is_leader() {
            continue;
        }
        tried.retain(|_, at| at.elapsed() < RETRY_AFTER);
        let now = core.utc();
        let due = core.store.read(|replica, _| {
            let machine = &replica.0;
            let due = machine
                .schedules()
                .iter()
                .filter(|row| machine.is_turn_due(row, now) && !tried.contains_key(&row.name));
            // Where one ends as the next begins, the first is undone first. One plan runs at a time.
            let is_free = !machine.queue().plans().iter().any(|plan| plan.is_running());
            due.min_by_key(|row| row.phase == Phase::Waiting).filter(|_| is_free).cloned()
        });
        let Some(schedule) = due else { continue };
        let Err(obstacle) = turn(&core, &schedule).await else {
            // It may have been in the way of another one.
            tried.clear();
            continue;
        };
        let Schedule { name, obstacle: known, .. } = schedule;
        tried.insert(name.clone(), Instant::now());
        if known.as_ref() != Some(&obstacle) {
            tracing::warn!(%name, obstacle, "a scheduled plan waits");
            let command = ScheduleCommand::SetObstacle { name, obstacle: Some(obstacle) };
            if let Err(error) = core.propose(command.into(), PROPOSE_WITHIN).await {
                tracing::debug!(%error, "the obstacle of a schedule was not stored");
            }
        }
    }
}

/// Takes a schedule's next turn, or says what is in the way.
async fn turn(core: &Core, schedule: &Schedule) -> Result<(), String> {
    if let Some(rival) =
        core.store.read(|replica, _| replica.0.rival_of(schedule).map(|row| row.name.clone()))
    {
        return Err(format!("the schedule {rival} holds one of its sites or agents"));
    }
    let (rows, own) = (core.store.read(|replica, _| replica.0.queue().rows()), schedule.clone());
    let strands = tokio::task::spawn_blocking(move || {
        let preview = match own.phase {
            Phase::Waiting => rows.into_state().preview(GROUP, own.tenant, &own.plan),
            Phase::Applied(Some(plan)) => rows.into_state().preview_undo(GROUP, own.tenant, plan),
            Phase::Applied(None) => return false,
        };
        // The log says why it refuses a turn.
        preview.is_ok_and(|preview| !preview.stranded.is_empty())
    });
    if strands.await.map_err(|error| error.to_string())? {
        return Err("it would leave callers with nobody who could serve them".to_owned());
    }
    let author = Author {
        tenant: TenantId::CLUSTER,
        proof: Proof::Schedule,
        name: schedule.name.to_string(),
    };
    let call = if schedule.phase == Phase::Waiting { "Rebalance.Apply" } else { "Rebalance.Undo" }
        .to_owned();
    let origin = Origin { author, call, source: String::new(), utc: core.utc() };
    let command = ScheduleCommand::Turn { name: schedule.name.clone(), from: schedule.phase };
    match core
        .propose(tandem_cluster::command::Command::from(command).by(origin), PROPOSE_WITHIN)
        .await
    {
        Ok(Err(rejection)) => Err(rejection.to_string()),
        // Without a majority the turn stays due, for this leader or the next.
        Ok(Ok(_)) | Err(_) => Ok(()),
    }
}
