//! Takes a node whose data is below the floor through the lift of its cluster (`tandem_cluster::lift`).
//!
//! Until then the node only votes and replicates. Its rows stay as they are, so the older program can still start on them.

use std::{sync::Arc, time::Duration};

use futures_util::future::join_all;
use openraft::{RaftLogReader, type_config::async_runtime::watch::WatchReceiver};
use tandem_cluster::{ids::NodeId, lift::is_before_lift};
use tandem_proto::cluster::v1 as wire;
use tandem_raft_store::{EntryData, LogReader, Payload};
use tandem_routing::versions::{FLOOR, FLOOR_RELEASE};

use super::ANSWER_WITHIN;
use crate::{
    cluster::{consensus::Core, storage::snapshots::cut_log},
    exit::Exit,
    node_config::Config,
    ticks,
};

const LOOK_EVERY: Duration = Duration::from_millis(200);
/// So many of the log's first entries tell under which version it begins. Only a few of them lack commands.
const FIRST_ENTRIES: u64 = 64;

/// The answer to calls while this node awaits the lift.
pub(crate) const AWAITS_LIFT: &str = "this node's data is of an older release, and is lifted once a majority of the \
                                      nodes runs this one: start the others";

fn machine_version(core: &Core) -> u16 {
    core.store.read(|replica, _| replica.0.header().machine_version)
}

pub(crate) fn is_awaited(core: &Core) -> bool {
    core.store.read(|replica, _| replica.0.awaits_lift())
}

fn refusal(core: &Core, why: &str) -> Exit {
    Exit::Storage(format!(
        "this node's data has machine version {}, which is older than release {FLOOR_RELEASE}, and was left as it is: {why}",
        machine_version(core)
    ))
}

/// Refuses to start on data that must not be lifted now.
pub(crate) async fn check_start(core: &Core, config: &Config) -> Result<(), Exit> {
    if super::is_held(config).await {
        let why = format!(
            "an upgrade is held, and a lift cannot be undone; finish it with release {FLOOR_RELEASE}, or remove the file \
             `upgrade-hold` from each data directory"
        );
        return Err(refusal(core, &why));
    }
    check_members(core).await
}

/// A member with an older program would go on by rules that this one does not have.
async fn check_members(core: &Core) -> Result<(), Exit> {
    let others = core.others();
    let answers = join_all(others.iter().map(|node| identify(core, *node))).await;
    let is_older = |member: &wire::IdentifyReply| {
        release_number(&member.version) <= release_number(FLOOR_RELEASE)
    };
    let why = if let Some(member) = answers.into_iter().flatten().find(is_older) {
        format!(
            "{} runs release {}; run {FLOOR_RELEASE} here first and finish the upgrade to it, or stop all nodes \
             and start them with this release",
            member.name, member.version
        )
    } else if !others.is_empty() && core.store.read(|replica, _| replica.0.has_raise_in_tail()) {
        format!(
            "it has yet to follow its cluster's upgrade; run {FLOOR_RELEASE} on this host until the node is up"
        )
    } else {
        return Ok(());
    };
    // The lift may have come while the members were asked.
    if is_awaited(core) { Err(refusal(core, &why)) } else { Ok(()) }
}

/// The first two numbers of a release.
fn release_number(release: &str) -> Vec<u32> {
    release.split('.').take(2).map(|number| number.parse().unwrap_or_default()).collect()
}

/// `None` when the member is out of reach.
async fn identify(core: &Core, node: NodeId) -> Option<wire::IdentifyReply> {
    let (mut client, _) = core.peer(node).ok()?;
    let asking = tokio::time::timeout(ANSWER_WITHIN, client.identify(wire::IdentifyRequest {}));
    let answer = asking.await.ok()?.ok()?.into_inner();
    (answer.cluster == core.member.cluster.to_string()).then_some(answer)
}

/// Returns when this node's state has reached the floor. If it leads meanwhile, it proposes its own copy.
pub(crate) async fn until_lifted(core: &Arc<Core>) -> Result<(), Exit> {
    let mut looks = ticks::every(LOOK_EVERY);
    while machine_version(core) < FLOOR {
        looks.tick().await;
        if is_awaited(core) {
            // Taken first, so that the check sees every entry that the copy has.
            let last = last_index_as_leader(core);
            check_members(core).await?;
            if let Some(last) = last {
                propose_copy(core, last).await?;
            }
        }
    }
    Ok(())
}

/// The end of the log, if this node leads and its machine has got all of it.
fn last_index_as_leader(core: &Core) -> Option<u64> {
    let last = core.raft.metrics().borrow_watched().last_log_index?;
    let applied = core.store.read(|_, applied| applied)?;
    (core.raft.is_leader() && applied.index == last).then_some(last)
}

async fn propose_copy(core: &Arc<Core>, last: u64) -> Result<(), Exit> {
    let store = core.store.clone();
    let lifting = tokio::task::spawn_blocking(move || {
        store.read(|replica, applied| {
            let is_due = replica.0.awaits_lift() && applied.is_some_and(|id| id.index == last);
            if is_due { replica.0.entries_that_lift(last) } else { Ok(Vec::new()) }
        })
    });
    let failed = |error: &dyn std::fmt::Display| {
        refusal(
            core,
            &format!(
                "the lift has failed ({error}); upgrade by way of release {FLOOR_RELEASE}, and report this"
            ),
        )
    };
    let entries = lifting.await.map_err(|error| failed(&error))?.map_err(|error| failed(&error))?;
    for entry in entries {
        let data = EntryData::new(entry).map_err(|error| failed(&error))?;
        if let Err(error) = core.raft.client_write(data).await {
            tracing::info!(%error, "this node's lifted copy was not taken; the next leader proposes one");
            break;
        }
    }
    Ok(())
}

/// Drops the entries from below the floor, so that a new member is sent a snapshot in their place.
pub(crate) async fn drop_older_entries(core: &Core, mut log: LogReader) {
    let first = core.raft.metrics().borrow_watched().purged.map_or(0, |id| id.index + 1);
    let is_older = match log.try_get_log_entries(first..first + FIRST_ENTRIES).await {
        Ok(entries) => entries.iter().any(
            |entry| matches!(&entry.payload, Payload::Normal(data) if is_before_lift(data.bytes())),
        ),
        // The store has stopped, and ends the process itself.
        Err(error) => return tracing::debug!(%error, "the log's first entries cannot be read"),
    };
    let applied = core.store.read(|_, applied| applied.map_or(0, |id| id.index));
    let mut tries = ticks::every(LOOK_EVERY);
    while is_older && cut_log(core, applied, applied).await.is_none() {
        tries.tick().await;
    }
}
