//! Measures the round trip to every member, also to those that this node seldom talks to: it may need their votes.
//! Saves the longest one to a voter, and warns when the timeouts in force are too short for it.

use std::{
    path::PathBuf,
    sync::Arc,
    time::{Duration, Instant},
};

use tandem_cluster::ids::NodeId;

use crate::{
    cluster::{
        consensus::{Core, SavedRoundTrip},
        transport::round_trip,
    },
    ticks,
};

/// How often round trips are measured.
const MEASURE_EVERY: Duration = Duration::from_secs(2);
/// A steady round trip is measured only once in this many turns.
const STEADY_TURNS: u32 = 5;
/// Warn only after this many turns in a row find the timeouts too short, so that one bad minute is ignored.
const FAR_TURNS: u32 = 30;
/// Pause between two warnings.
const WARN_EVERY: Duration = Duration::from_secs(600);

/// Runs until the store fails.
pub(crate) async fn run(core: Arc<Core>, data_dir: PathBuf) {
    let mut saved = SavedRoundTrip::read(&data_dir);
    let (mut far_turns, mut warned) = (0_u32, None::<Instant>);
    let mut turns = ticks::every(MEASURE_EVERY);
    let mut turn = 0;
    while core.store.fatal().is_none() {
        turns.tick().await;
        turn = (turn + 1) % STEADY_TURNS;
        // Whether others reach a node that the leader has lost decides who should lead.
        let is_in_doubt = |node: NodeId| !core.is_up(node) || core.round_trips.is_silent(node);
        let is_due =
            |node: &NodeId| turn == 0 || !core.round_trips.is_steady(*node) || is_in_doubt(*node);
        for node in core.others().into_iter().filter(is_due) {
            let Ok((mut client, _)) = core.peer(node) else { continue };
            // The first answer may include setting up the connection.
            let questions = if core.round_trips.to(node).is_some() { 1 } else { 2 };
            for _ in 0..questions {
                let Some(took) = round_trip(&mut client).await else {
                    core.round_trips.unanswered(node);
                    break;
                };
                core.round_trips.measured(node, took);
            }
        }
        let Some(farthest) = core.round_trips.update_farthest(&core.others(), &core.voters())
        else {
            continue;
        };
        if let Err(error) = saved.update(farthest).await {
            tracing::warn!(%error, "the longest round trip cannot be saved in the data directory");
        }
        let times = core.elections;
        let Some(advice) = times.advice(&core.config, farthest) else {
            far_turns = 0;
            continue;
        };
        far_turns += 1;
        if far_turns >= FAR_TURNS && warned.is_none_or(|at| at.elapsed() > WARN_EVERY) {
            warned = Some(Instant::now());
            tracing::warn!(
                round_trip_ms = farthest.as_millis(),
                election_min_ms = times.min_ms,
                "the round trip to a node is too long for the timeouts in force, so a healthy node may be declared lost: {advice}"
            );
        }
    }
}
