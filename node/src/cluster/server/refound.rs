//! Founds a new cluster on the state in a directory, after a majority is lost for good or from a backup.
//!
//! `raft-store` reads and writes the directory, `crates/cluster` changes the state, and `cli/stopped.rs` has the
//! commands.

use jiff::Timestamp;
use tandem_cluster::{
    access::{Author, Origin, Proof},
    audit::{Record, Thing, Verdict},
    command::Rejection,
    ids::{ClusterId, DiskId, TenantId},
    machine::Machine,
    refounding::Calls,
};
use tandem_raft_store::{self as store, Identity, IdentityStage, LogId, StoppedStore};
use tandem_routing::{settings::Value, time::UtcMillis};

use super::{
    Later,
    records::{admission, node_record},
};
use crate::{cluster::replica::Replica, entropy::random_u128, node_config::Config};

/// Creates the data directory of a node that begins a new cluster with this state. Returns the cluster, and where
/// its log begins. Calls of a later state of the old cluster are hung up, and what it has taken away stays away.
///
/// # Errors
/// What happened, and what to do. The directory that was read is unchanged.
pub fn refound(
    stopped: StoppedStore<Replica>,
    config: &Config,
    calls: Calls,
    mut later: Option<Later>,
) -> Result<(ClusterId, LogId), String> {
    let (cluster, disk) = (ClusterId(random_u128()), DiskId(random_u128()));
    let founder = admission(config, disk).map_err(|status| status.message().to_owned())?;
    let address = config.cluster.listen.to_string();
    let record = node_record(&address, &config.node.name, disk);
    let record = record.map_err(|status| status.message().to_owned())?;
    let identity = Identity {
        cluster: store::ClusterId(cluster.0),
        node: config.node.id,
        disk: store::DiskId(disk.0),
        created_by: format!("tandem {}", env!("CARGO_PKG_VERSION")),
    };
    let (mut state, mut stopped) = stopped.take_machine();
    let gap = gap_record(&state.0, stopped.stage, cluster);
    let awaits_confirmation = match stopped.stage {
        IdentityStage::Backup => later.as_ref().is_none_or(|later| later.doubt().is_some()),
        // The lost majority may have revoked credentials.
        IdentityStage::Ready | IdentityStage::Preparing => true,
    };
    if let Some(later) = &later {
        state.0.learn_calls(&later.state);
        state.0.learn_event_numbers(&later.state);
    }
    later = later.filter(|later| later.follows_backup);
    if let Some(later) = &later {
        state.0.learn_revocations(&later.state);
    }
    state.0.note_restore(awaits_confirmation);
    state.0.date_event_numbers(gap.origin.utc);
    state.0.refound_storages(gap.origin.utc);
    state.0.end_cluster(gap.origin.utc);
    let refused = |rejection: Rejection| {
        format!("node {} cannot found a cluster on this state: {rejection}", config.node.id)
    };
    // The later state tells who still waits for their callback.
    let sorts_callbacks = later.is_some() && calls == Calls::Over;
    let calls = if sorts_callbacks { Calls::OverButCallbacks } else { calls };
    let mut state = state.0.refounded(cluster, &founder, calls).map_err(refused)?;
    if let Some(later) = later {
        state.learn_permissions(&later.state);
        if sorts_callbacks {
            state.end_finished_callbacks(&later.state);
        }
        state.repeat_later_erasures(&later.state, later.erased).map_err(refused)?;
        later.facts.into_iter().for_each(|fact| stopped.add_to_history(fact));
    }
    stopped.add_to_history(gap.stored(state.group(), state.queue().counters().ordinal));
    let digest = state.digest().0.to_be_bytes();
    let begins = stopped
        .found(&config.node.data_dir, identity, record, digest, state.stored_rows())
        .map_err(|error| error.to_string())?;
    Ok((cluster, begins))
}

/// Says in the audit that the records after this state are missing, and with them the changes.
fn gap_record(old: &Machine, stage: IdentityStage, cluster: ClusterId) -> Record {
    let call = if stage == IdentityStage::Backup { "cluster restore" } else { "cluster recover" };
    let end =
        old.queue().utc().and_then(|utc| Timestamp::from_millisecond(utc.0.try_into().ok()?).ok());
    let end = end.map_or("an unknown time".to_owned(), |end| end.to_string());
    let said = [
        ("former_cluster", Value::Text(old.header().cluster.to_string())),
        ("records_missing_after", Value::Text(end)),
    ];
    let origin = Origin {
        author: Author { tenant: TenantId::CLUSTER, proof: Proof::Nothing, name: String::new() },
        call: call.to_owned(),
        source: "the node's host".to_owned(),
        utc: UtcMillis(Timestamp::now().as_millisecond().try_into().unwrap_or_default()),
    };
    let things = vec![Thing::named("cluster", cluster, said)];
    Record {
        time: old.now(),
        origin,
        tenant: (TenantId::CLUSTER, None),
        verdict: Verdict::Done,
        things,
    }
}
