//! Registers this node in the log, and again after it was declared lost. Also holds the orderly stop.

use std::{convert::Infallible, path::Path, sync::Arc, time::Duration};

use tandem_cluster::{
    alone::LastStop,
    alone::MergeCommand,
    calls::leg::{Endpoint, Transport},
    command::{Command, RegisterNode, Rejection, Reply},
    ids::{BootId, Epoch},
    machine::MACHINE_VERSION,
    node::{NodeState, RelayRecord, SipEndpoint},
};
use tandem_common::journal;
use tokio::sync::watch;

use super::renewal;
use crate::{
    cluster::{
        alone::last_stop,
        consensus::{Core, ReadError},
        liveness::{LEG_IDS, ProgressWatch, Registration},
        members::leadership,
        replica::Replica,
        upgrade,
    },
    exit::Exit,
    node_config::Config,
    ticks,
};

/// How long one try to register may take.
const REGISTER_WITHIN: Duration = Duration::from_secs(3);
/// Pause before another try while the node lacks the log or its admission.
const RETRY_AFTER: Duration = Duration::from_millis(100);
/// How often a node looks whether the log has the machine version that it supports.
const VERSION_REPORTED_EVERY: Duration = Duration::from_millis(500);
/// How long after the leader this node may apply its own `StopNode`.
const STOP_APPLIED_WITHIN: Duration = Duration::from_millis(200);
/// How long a stopping leader waits for its successor.
const HAND_OVER_WITHIN: Duration = Duration::from_secs(1);
/// How long a node waits for a last proposal when it stops.
const STOP_WITHIN: Duration = Duration::from_secs(2);
/// How long the store may take to close; a disk that hangs must not hold the process.
const CLOSE_WITHIN: Duration = Duration::from_secs(5);

/// Keeps this node registered until the process ends.
///
/// # Errors
/// [`Exit`] when this node may not go on: its disk is not the one on record, or its state diverged.
pub(crate) async fn run(
    core: Arc<Core>,
    config: Arc<Config>,
    registrations: watch::Sender<Option<Registration>>,
) -> Result<(), Exit> {
    // Kept across epochs: call control that hangs still hangs after the epoch has ended.
    let mut calls = ProgressWatch::default();
    loop {
        renewal::until_calls_are_served(&core, &mut calls).await?;
        let (grant, said) = register(&core, &config).await?;
        tracing::info!(epoch = %grant.epoch, "registered with the cluster");
        core.proposer.begin_epoch(grant.epoch);
        registrations.send_replace(Some(grant));
        tokio::select! {
            ended = renewal::until_ended(&core, grant.epoch, &mut calls) => ended?,
            never = keep_version_reported(&core, &config, said) => match never {},
        }
        core.lease.ended();
        core.proposer.end_epoch();
        registrations.send_replace(None);
        if journal::is_stopping() {
            // A new epoch would undo the stop, and the cluster would give work to a node that is gone.
            return std::future::pending().await;
        }
        tracing::warn!(epoch = %grant.epoch, "this node's epoch has ended: it registers again");
    }
}

/// Tells the cluster that this node stops, so that nobody waits for its lease to expire.
pub(crate) async fn stop(core: &Core, data_dir: &Path) {
    journal::stops();
    if core.intake.has_emergency_call() {
        tracing::error!(
            "this node stops during an emergency call; another node takes it over if it reaches both ends"
        );
    }
    // An election would cost everybody a second.
    if tokio::time::timeout(HAND_OVER_WITHIN, leadership::leave(core)).await.is_err() {
        tracing::warn!("leadership was not taken over in time");
    }
    // Other nodes get the legs with that entry, and may act for them before this one has applied it (S2).
    core.lease.give_up();
    if core.alone.is_serving() {
        // It will go on with its journal. The cluster must miss it, or both would ring the site's agents (I1).
        return tracing::info!(
            "this node stops before its merge, and serves alone after its next start"
        );
    }
    if core.store.read(|replica, _| replica.0.is_standby(core.member.node))
        && let Err(error) = last_stop::note(data_dir, LastStop::Asked).await
    {
        return tracing::warn!(%error, "this standby cannot note its stop, so it tells nobody: its lease will run out");
    }
    match core.propose(Command::StopNode, STOP_WITHIN).await {
        Ok(Ok(_)) => {
            // A standby that does not know of its own stop would serve alone after its next start.
            if tokio::time::timeout(STOP_APPLIED_WITHIN, until_stopped(core)).await.is_err() {
                tracing::warn!("this node has not applied its own stop");
            }
            tracing::info!("the cluster knows that this node stops");
        }
        Ok(Err(rejection)) => {
            tracing::warn!(%rejection, "the cluster refused to record that this node stops")
        }
        // The end of the epoch fails its proposals, including this one, so check the state instead.
        Err(error) => match tokio::time::timeout(STOP_APPLIED_WITHIN, until_stopped(core)).await {
            Ok(()) => tracing::info!("the cluster knows that this node stops"),
            Err(_) => {
                tracing::warn!(%error, "the cluster was not told that this node stops: its lease will run out")
            }
        },
    }
}

async fn until_stopped(core: &Core) {
    while !is_recorded_as_stopped(core) {
        tokio::time::sleep(STOP_APPLIED_WITHIN / 20).await;
    }
}

fn is_recorded_as_stopped(core: &Core) -> bool {
    let row = |replica: &Replica| replica.0.nodes().get(&core.member.node).map(|row| row.state);
    matches!(core.store.read(|replica, _| row(replica)), Some(NodeState::Stopped { .. }))
}

/// Shuts down Raft and closes the store on every exit: threads that still run when the process ends would race with
/// RocksDB's static destructors.
pub(crate) async fn close(core: &Core) {
    let closing = async {
        let journal = core.alone.journal.lock().take();
        if let Some(journal) = journal
            && let Err(error) = tokio::task::spawn_blocking(move || journal.close()).await
        {
            tracing::warn!(%error, "the journal was not closed in order; it has all that was acknowledged");
        }
        if let Err(error) = core.raft.shutdown().await {
            tracing::warn!(%error, "Raft did not end in order");
        }
        if let Err(error) = core.store.close().await {
            tracing::warn!(%error, "the store was not closed in order; the log has everything");
        }
    };
    if tokio::time::timeout(CLOSE_WITHIN, closing).await.is_err() {
        tracing::warn!("the store took too long to close; the log has everything");
    }
}

/// Tells the log when a hold of the upgrade begins or ends. A registration that is repeated keeps its epoch.
async fn keep_version_reported(core: &Core, config: &Config, said: RegisterNode) -> Infallible {
    let mut looks = ticks::every(VERSION_REPORTED_EVERY);
    loop {
        looks.tick().await;
        let supports = upgrade::supports(core, config).await;
        let is_due = core.store.read(|replica, _| {
            let row = replica.0.nodes().get(&said.node);
            row.is_some_and(|row| row.boot == said.boot && row.is_up() && row.supports != supports)
        });
        if is_due && core.lease.is_held() && !core.alone.is_serving() {
            let again =
                Command::RegisterNode(RegisterNode { supports, leg_ids: 1, ..said.clone() });
            let outcome = core.proposer.propose_unregistered(again, REGISTER_WITHIN).await;
            tracing::debug!(supports, ?outcome, "this node has reported its machine version");
        }
    }
}

/// Returns what the log has granted, and what this node has said of itself.
async fn register(core: &Core, config: &Config) -> Result<(Registration, RegisterNode), Exit> {
    let known = core.store.read(|replica, _| {
        replica.0.nodes().get(&core.member.node).map_or(Epoch(0), |row| row.epoch)
    });
    let boot_after = |last| BootId::after(last, crate::entropy::random_u64());
    let mut boot = boot_after(known);
    let mut said = None;
    loop {
        // Catch up before registering: the cluster assigns callers and agents at once, and they would wait for this
        // node's log. A non-member goes ahead, so that the rejection tells it why.
        let missing = match core.linearize().await {
            Ok(()) if core.store.read(|replica, _| replica.0.nodes().is_empty()) => {
                Some("the founding of the cluster")
            }
            Ok(()) | Err(ReadError::NotMember) => None,
            Err(ReadError::Behind) => Some("the newest part of the log"),
            Err(ReadError::NoQuorum) => Some("a quorum"),
        };
        if missing.is_some() {
            if missing != said {
                tracing::info!(missing, "cannot register with the cluster yet");
                said = missing;
            }
            tokio::time::sleep(RETRY_AFTER).await;
            continue;
        }
        // What a node may say of itself depends on the machine version, which a newcomer knows only now.
        let register = register_command(core, config, boot, upgrade::supports(core, config).await);
        let command = if core.alone.is_serving() {
            MergeCommand::Register(Box::new(register.clone())).into()
        } else {
            Command::RegisterNode(register.clone())
        };
        let tried = core.proposer.propose_unregistered(command, REGISTER_WITHIN).await;
        match tried {
            Ok(Ok(Reply::Registered { epoch, first_leg })) => {
                return Ok((Registration { epoch, first_leg }, register));
            }
            Ok(Err(
                rejection @ (Rejection::DiskMustMatch { .. } | Rejection::NodeMustNotBeRemoved(_)),
            )) => return Err(Exit::Identity(rejection.to_string())),
            Ok(Err(Rejection::NodeMustBeTrusted { index, .. })) => {
                return Err(Exit::Diverged { index });
            }
            Ok(Err(Rejection::NodeMustSupportVersion { in_force, .. }))
                if in_force <= MACHINE_VERSION =>
            {
                tracing::info!(
                    in_force,
                    "the machine version has risen before this node's hold came"
                );
            }
            Ok(Err(rejection @ Rejection::NodeMustSupportVersion { .. })) => {
                return Err(Exit::Config(rejection.to_string()));
            }
            Ok(Err(Rejection::LifeMustBeTheLast { epoch, .. })) => {
                // This node's log is behind, or an earlier try succeeded and its reply was lost.
                boot = boot_after(epoch);
            }
            Ok(Err(Rejection::NodeMustBeMember(_))) => {
                // A newcomer's admission is still in flight.
                tracing::info!("not admitted yet: asking again");
                tokio::time::sleep(RETRY_AFTER).await;
            }
            Ok(Err(rejection)) => {
                tracing::error!(%rejection, "the cluster refuses this node's registration");
                tokio::time::sleep(REGISTER_WITHIN).await;
            }
            Ok(Ok(other)) => {
                tracing::error!(?other, "an unexpected reply to the registration");
                tokio::time::sleep(REGISTER_WITHIN).await;
            }
            Err(error) => tracing::info!(%error, "no quorum to register with yet"),
        }
    }
}

fn register_command(core: &Core, config: &Config, boot: BootId, supports: u16) -> RegisterNode {
    let endpoint =
        |at: &std::net::SocketAddr| Endpoint { address: at.ip().to_string(), port: at.port() };
    // Other nodes put the first address into the Via of a CANCEL, so it must be the one of our Via.
    let sip = &config.sip;
    let sockets = [
        (Transport::Udp, sip.public_udp, &sip.udp),
        (Transport::Tcp, sip.public_tcp, &sip.tcp),
        (Transport::Tls, sip.public_tls, &sip.tls),
    ];
    let sip = sockets.into_iter().flat_map(|(transport, public, own)| {
        let all = public.into_iter().chain(own.iter().copied().skip(public.iter().len()));
        all.map(move |at| SipEndpoint { transport, at: endpoint(&at) })
    });
    let relay = config.relay.id.parse().ok().map(|id| RelayRecord {
        id,
        control: endpoint(&config.relay.control),
        link: endpoint(&config.relay.link),
    });
    RegisterNode {
        node: core.member.node,
        disk: core.member.disk,
        boot,
        supports,
        cluster_address: endpoint(&config.cluster.listen),
        api_address: endpoint(&config.api.listen),
        sip: sip.collect(),
        relay,
        leg_ids: LEG_IDS,
    }
}

/// Reports this node's digests as they fall due (invariant R7).
pub(crate) async fn report_digests(core: Arc<Core>) {
    let mut due = core.observed.digest.subscribe();
    while due.changed().await.is_ok() {
        let Some((index, digest)) = *due.borrow_and_update() else { continue };
        let command = Command::ReportDigest { index, digest };
        match core.propose(command, Duration::from_secs(10)).await {
            Ok(Ok(_)) => {}
            Ok(Err(rejection)) => tracing::debug!(%rejection, "a digest report was refused"),
            Err(error) => tracing::debug!(%error, "a digest was not reported"),
        }
    }
}
