//! The leader ends a step whose runner is lost, and begins scheduled drills. Every node notes when it serves alone.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use anyhow::Result;
use tandem_cluster::{
    access::Proof,
    drills::{DrillCommand, Verdict},
};

use super::{Drills, alone::LATELY, attributed, minutes::Minutes, propose};
use crate::{
    cluster::{consensus::Core, liveness::Moment},
    ticks,
};

const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Runs until the process ends.
pub(super) async fn keep(drills: Arc<Drills>) {
    let core = drills.membership.until_member().await;
    let mut looks = ticks::every(LOOK_EVERY);
    loop {
        looks.tick().await;
        if core.alone.is_serving() {
            drills.wary_until_ms.store(Moment::now().uptime_ms() + LATELY.0, Ordering::Relaxed);
        }
        if core.raft.is_leader()
            && let Err(error) = look(&drills, &core).await
        {
            tracing::debug!(%error, "a drill was not ended or begun, and is looked at again");
        }
    }
}

async fn look(drills: &Drills, core: &Core) -> Result<()> {
    let (now, utc) = (core.clock.now(), core.utc());
    let (abandoned, due) = core.store.read(|replica, _| {
        let (machine, running) = (&replica.0, replica.0.running_drill());
        let abandoned = running.filter(|_| machine.is_step_abandoned(now));
        let due = machine
            .drill_schedules()
            .iter()
            .filter(|row| running.is_none() && machine.is_drill_due(row, utc));
        let due = due.min_by_key(|row| row.not_before).map(|row| row.name.clone());
        (abandoned.map(|(drill, turn)| (drill.clone(), turn.clone())), due)
    });
    if let Some((drill, turn)) = abandoned {
        // A node that is cut off cannot read in the log that its fault is over.
        drills.end_fault_everywhere(core).await;
        let mut minutes = Minutes::begin(core, &drill, turn.runner.node);
        if drill.verdicts.is_empty() {
            minutes.report.began_utc_ms = drill.began.0;
        }
        let (runner, phase) = (&minutes.report.run_by, turn.phase.word());
        let finding = format!(
            "{runner}, which ran this step, was lost in the phase {phase}, and its measurements with it."
        );
        minutes.report.find(&finding);
        minutes.end(core, drill.step_id(), Verdict::Inconclusive).await?;
    }
    if let Some(name) = due {
        let begin = DrillCommand::BeginScheduled(name.clone());
        propose(core, attributed(core, Proof::Schedule, name.to_string(), "Drills.Run", begin))
            .await?;
    }
    Ok(())
}
