//! Serves a site alone while it has no majority, and merges afterwards (ADR 37).
//!
//! This file watches the link and begins a stint. `stint` decides with the copy and writes the journal, and `merge` brings
//! both to the cluster. The rules are in `tandem_cluster::alone`.

pub(crate) mod last_stop;
mod merge;
mod neighbours;
pub(crate) mod order;
mod stint;

use std::{
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use tandem_cluster::{
    alone::{LastStop, Link, MergeCommand, Pace},
    limits::MERGE_STEP_MS_MAX,
};
use tandem_raft_store::Journal;

pub(crate) use self::stint::Stint;
pub use crate::cluster::consensus::Report;
use crate::{
    cluster::consensus::{Core, ReadError, Then},
    exit::Exit,
    ticks,
};

const LOOK_EVERY: Duration = Duration::from_millis(100);
/// How often a node that is no standby looks whether it has become one.
const LOOK_SELDOM: Duration = Duration::from_millis(400);
/// For how long an answer of the majority counts.
const ANSWER_COUNTS_FOR: Duration = Duration::from_secs(1);
const STEP_WITHIN: Duration = Duration::from_millis(MERGE_STEP_MS_MAX);

const BEGIN_AGAIN_AFTER: Duration = Duration::from_secs(10);

/// Runs one stint after the other, beginning with one that a restart has interrupted.
///
/// # Errors
/// [`Exit`] when the journal cannot be written.
pub(crate) async fn keep(
    core: Arc<Core>,
    data_dir: PathBuf,
    mut resumed: Option<Stint>,
) -> Result<(), Exit> {
    let (pace, answered) = (Mutex::new(Pace::new(0)), Mutex::new(None));
    let stints = async {
        let mut has_served = false;
        loop {
            let stint = match resumed.take() {
                Some(stint) => stint,
                None => {
                    until_cut_off(&core, &data_dir, &pace, &mut has_served).await;
                    pace.lock().goes_alone();
                    match Stint::begin(&core, data_dir.clone(), has_served).await {
                        Ok(stint) => stint,
                        Err(exit) if Journal::is_in(&data_dir) => return Err(exit),
                        // Nothing is lost, and a node that refuses callers still carries emergency calls.
                        Err(exit) => {
                            tracing::error!(%exit, "this node refuses callers, because it cannot begin a journal; make room on its disk");
                            tokio::time::sleep(BEGIN_AGAIN_AFTER).await;
                            continue;
                        }
                    }
                }
            };
            stint.run(&pace).await?;
            has_served = true;
        }
    };
    tokio::select! {
        failed = stints => failed,
        () = follow_link(&core, &pace, &answered) => Ok(()),
        () = ask_majority(&core, &answered) => Ok(()),
    }
}

fn is_standby(core: &Core) -> bool {
    core.alone.is_serving()
        || core.store.read(|replica, _| replica.0.may_go_alone(core.member.node))
}

async fn pause(core: &Core) {
    tokio::time::sleep(if is_standby(core) { LOOK_EVERY } else { LOOK_SELDOM }).await;
}

async fn follow_link(core: &Core, pace: &Mutex<Pace>, answered: &Mutex<Option<Instant>>) {
    let began = Instant::now();
    loop {
        let is_answered = answered.lock().is_some_and(|at| at.elapsed() < ANSWER_COUNTS_FOR);
        // Nobody asks the majority for a node that is no standby, so its silence means nothing.
        let link = match (core.lease.is_held(), is_answered || !is_standby(core)) {
            (true, _) => Link::Leased,
            (false, true) => Link::Answered,
            (false, false) => Link::Silent,
        };
        pace.lock().look(u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX), link);
        pause(core).await;
    }
}

/// A node may lack its lease only because it is catching up. It is not cut off then, unless no leader reaches it.
async fn ask_majority(core: &Core, answered: &Mutex<Option<Instant>>) {
    let mut ticks = ticks::every(LOOK_SELDOM);
    loop {
        ticks.tick().await;
        if core.may_serve() || !is_standby(core) || core.hears_no_leader() {
            continue;
        }
        if core.read_index_in_time().await != Err(ReadError::NoQuorum) {
            *answered.lock() = Some(Instant::now());
        }
    }
}

/// Takes the place of this site's standby, if that has been down for long.
async fn succeed_if_due(core: &Core) {
    let now = core.clock.now();
    if !core.store.read(|replica, _| replica.0.may_succeed(core.member.node, now))
        || neighbours::objector(core).await.is_some()
    {
        return;
    }
    let command = MergeCommand::Succeed.into();
    match core.proposer.propose(command, None, STEP_WITHIN, Then::Forget).await {
        Ok(Ok(_)) => {
            tracing::info!("this site's standby is down: this node has asked for its place")
        }
        other => tracing::debug!(?other, "this node has not become its site's standby"),
    }
}

/// Waits until this node must serve alone. Meanwhile it ends every absence of its site, because it has nothing to merge.
async fn until_cut_off(core: &Core, data_dir: &Path, pace: &Mutex<Pace>, has_served: &mut bool) {
    let mut awaiting = None;
    let mut objector = None;
    let mut has_had_lease = false;
    loop {
        let is_cut_off = pace.lock().is_cut_off();
        let is_ordered = core.alone.is_ordered()
            && core.store.read(|replica, _| replica.0.is_standby(core.member.node));
        let is_due = is_ordered || is_cut_off && is_standby(core);
        // A drill that plays the loss of this site must not be answered from it.
        if is_due && !core.lease.is_held() && !core.peers.cut.ignores_sip() {
            let before = std::mem::replace(&mut objector, neighbours::objector(core).await);
            match (before, &objector) {
                (_, None) if !core.lease.is_held() => return,
                (None, Some(node)) => {
                    tracing::warn!(%node, "this node does not serve alone: another node of its site does, or knows of a newer standby");
                }
                _ => {}
            }
        }
        let is_steady = pace.lock().is_steady();
        if is_steady {
            succeed_if_due(core).await;
        }
        let before = std::mem::replace(&mut awaiting, order::site_awaiting_order(core));
        if let (None, Some(site)) = (before, &awaiting) {
            tracing::warn!(%site, "this standby was stopped in order: without a majority it waits for `tandem site serve-alone`");
        }
        if !has_had_lease && core.lease.is_held() {
            (has_had_lease, *has_served) = (true, true);
            if let Err(error) = last_stop::note(data_dir, LastStop::Over).await {
                tracing::warn!(%error, "this node cannot note that it runs again; check its data directory");
            }
        }
        if core.lease.is_held()
            && core.store.read(|replica, _| replica.0.is_awaited(core.member.node))
        {
            let back = core.proposer.propose(
                MergeCommand::Back(None).into(),
                None,
                STEP_WITHIN,
                Then::Forget,
            );
            match back.await {
                Ok(Ok(_)) => {
                    tracing::info!("the cluster knows that this site does not serve alone")
                }
                other => tracing::debug!(?other, "the cluster still counts this site as away"),
            }
        }
        pause(core).await;
    }
}
