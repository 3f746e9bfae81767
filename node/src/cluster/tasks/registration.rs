//! Registers this node in the log, renews its lease, and registers again after it was declared lost. Also holds the
//! leader's side of a renewal, and the orderly stop.

use std::{
    convert::Infallible,
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

use openraft::type_config::async_runtime::watch::WatchReceiver;
use tandem_cluster::{
    alone::LastStop,
    calls::leg::{Endpoint, Transport},
    command::{Command, RegisterNode, Rejection, Reply},
    ids::{BootId, Epoch, NodeId},
    leader::{BEHIND_MS, LeaseDecision},
    machine::MACHINE_VERSION,
    node::{NodeState, RelayRecord, SipEndpoint},
};
use tandem_common::journal;
use tandem_proto::cluster::v1::LeaseRequest;
use tandem_routing::versions::ENCRYPTION_SINCE;
use tokio::{sync::watch, task::JoinHandle};

use crate::{
    cluster::{
        alone::last_stop,
        consensus::{Core, ReadError},
        liveness::{Health, LEG_IDS, Moment, Progress, ProgressWatch, Registration},
        members::leadership,
        replica::{Replica, system_utc},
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
/// Renewals, and checks of this node's progress, in the length of one lease.
const RENEWALS_PER_LEASE: u32 = 5;
/// How long a node that has just registered waits for the leader to set the cluster's clock, before it takes calls.
const CLOCK_SET_WITHIN: Duration = Duration::from_secs(1);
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
        until_calls_are_served(&core, &mut calls).await?;
        let (grant, said) = register(&core, &config).await?;
        tracing::info!(epoch = %grant.epoch, "registered with the cluster");
        core.proposer.begin_epoch(grant.epoch);
        registrations.send_replace(Some(grant));
        tokio::select! {
            ended = renew_until_ended(&core, grant.epoch, &mut calls) => ended?,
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

/// A node whose call control hangs must not register: it would be given other nodes' callers again and again.
async fn until_calls_are_served(core: &Core, calls: &mut ProgressWatch) -> Result<(), Exit> {
    loop {
        match calls.check(core.call_progress.turns()) {
            Progress::Moving => return Ok(()),
            Progress::Stalled => {
                tokio::time::sleep(
                    Duration::from_millis(core.config.lease_ms) / RENEWALS_PER_LEASE,
                )
                .await;
            }
            Progress::Dead => return Err(call_control_hangs()),
        }
    }
}

fn call_control_hangs() -> Exit {
    Exit::Bug(
        "call control has stopped responding, and other nodes have taken its calls over; start this node again, and \
         report this with its log"
            .into(),
    )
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
            core.store.read(|replica, _| replica.0.registration_alone(register.clone()))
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
    let mut sockets = vec![
        (Transport::Udp, sip.public_udp, &sip.udp),
        (Transport::Tcp, sip.public_tcp, &sip.tcp),
    ];
    // Nodes of earlier releases could not read it. The next start names it.
    if core.store.read(|replica, _| replica.0.header().machine_version) >= ENCRYPTION_SINCE {
        sockets.push((Transport::Tls, sip.public_tls, &sip.tls));
    }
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

/// Renews the lease until the epoch ends.
async fn renew_until_ended(
    core: &Arc<Core>,
    epoch: Epoch,
    calls: &mut ProgressWatch,
) -> Result<(), Exit> {
    let mut ended = core.observed.epoch_ended.subscribe();
    let mut diverged = core.observed.diverged.subscribe();
    let mut fenced = core.proposer.fenced();
    let mut goes_alone = core.alone.opened.subscribe();
    let length = Duration::from_millis(core.config.lease_ms);
    let mut renewals = renewal_ticks(length);
    let (told_tx, mut told) = watch::channel(length);
    let told_tx = Arc::new(told_tx);
    let (refused_tx, mut refused) = watch::channel(false);
    let refused_tx = Arc::new(refused_tx);
    let mut applying = ProgressWatch::default();
    let mut leaving: Option<JoinHandle<()>> = None;
    let registered_at = Instant::now();
    let (mut heard_leader, mut is_fit, mut leader) = (true, false, core.leader());
    let mut led_at: Option<Instant> = None;
    // Not awaited: a lost answer must not delay the next request.
    let begin_renewal = || {
        let (core, refused, told) =
            (Arc::clone(core), Arc::clone(&refused_tx), Arc::clone(&told_tx));
        tokio::spawn(async move {
            match renew(&core, epoch, length, registered_at).await {
                Renewal::Refused => {
                    refused.send_replace(true);
                }
                Renewal::Granted(by_leader) => {
                    let shorter = length.min(by_leader);
                    told.send_if_modified(|last| std::mem::replace(last, shorter) != shorter);
                }
                Renewal::Unanswered => {}
            }
        });
    };
    loop {
        tokio::select! {
            _ = renewals.tick() => {
                is_fit = false;
                match calls.check(core.call_progress.turns()) {
                    Progress::Moving => {}
                    Progress::Stalled => {
                        tracing::error!("call control hangs: the lease is not renewed");
                        // A leader never declares itself lost, so another node must lead.
                        if leaving.as_ref().is_none_or(JoinHandle::is_finished) {
                            let core = Arc::clone(core);
                            leaving = Some(tokio::spawn(async move { leadership::leave(&core).await }));
                        }
                        continue;
                    }
                    Progress::Dead => return Err(call_control_hangs()),
                }
                if applying.check(core.applying()) != Progress::Moving {
                    if !journal::is_stopping() {
                        tracing::error!(
                            "committed entries are not applied here, perhaps because the disk hangs: the lease \
                             is left to run out"
                        );
                    }
                    continue;
                }
                if core.raft.is_leader() {
                    led_at = Some(Instant::now());
                }
                // A node that has just led has had no leader to hear.
                if core.hears_no_leader() && led_at.is_none_or(|at| at.elapsed() > length) {
                    if std::mem::take(&mut heard_leader) {
                        tracing::warn!("no leader reaches this node: the lease is left to run out");
                    }
                    continue;
                }
                heard_leader = true;
                is_fit = true;
                begin_renewal();
            }
            // An election has used up much of the lease, so the new leader is asked at once.
            () = until_another_leads(core, &mut leader) => {
                if is_fit {
                    begin_renewal();
                }
            }
            Ok(()) = told.changed() => renewals = renewal_ticks(*told.borrow_and_update()),
            _ = ended.wait_for(|last| last.is_some_and(|last| last >= epoch)) => return Ok(()),
            _ = fenced.wait_for(|last| last.is_some_and(|last| last >= epoch)) => return Ok(()),
            _ = refused.wait_for(|refused| *refused) => return Ok(()),
            // The cluster counts the site as away only when this epoch ends.
            Ok(()) = goes_alone.changed() => return Ok(()),
            Ok(index) = until_diverged(&mut diverged) => return Err(Exit::Diverged { index }),
        }
    }
}

/// Returns when a node leads that is not the `last` one, and notes it there.
async fn until_another_leads(core: &Core, last: &mut Option<NodeId>) {
    let mut changes = core.raft.server_metrics();
    while core.leader().is_none_or(|leader| Some(leader) == *last) {
        if changes.changed().await.is_err() {
            return std::future::pending().await;
        }
    }
    *last = core.leader();
}

/// Of renewals.
fn renewal_ticks(length: Duration) -> tokio::time::Interval {
    ticks::every(length / RENEWALS_PER_LEASE)
}

async fn until_diverged(
    diverged: &mut watch::Receiver<Option<u64>>,
) -> Result<u64, watch::error::RecvError> {
    Ok(diverged.wait_for(Option::is_some).await?.unwrap_or_default())
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Renewal {
    /// The length of the lease by the leader's settings.
    Granted(Duration),
    Refused,
    Unanswered,
}

async fn renew(core: &Core, epoch: Epoch, length: Duration, registered_at: Instant) -> Renewal {
    let sent = Moment::now();
    let until = core.lease.current().filter(|lease| lease.epoch == epoch);
    let until = until.and_then(|lease| lease.until(sent));
    let lasts =
        until.is_some_and(|until| until.saturating_duration_since(Instant::now()) > length / 2);
    let asked = tokio::time::timeout(length, ask(core, epoch, lasts)).await;
    match asked {
        Ok(Renewal::Granted(told)) => {
            // After all nodes were down, the first callers would get the opening hours of the outage's beginning.
            let awaits_clock = registered_at.elapsed() < CLOCK_SET_WITHIN
                && core.clock_offset_ms().is_some_and(|ms| ms >= BEHIND_MS.cast_signed());
            if !awaits_clock {
                // While settings are being changed the leader's lease may be shorter, and the leader goes by its own.
                core.lease.renewed(epoch, sent, length.min(told));
            }
            Renewal::Granted(told)
        }
        Ok(other) => other,
        Err(_) => Renewal::Unanswered,
    }
}

async fn ask(core: &Core, epoch: Epoch, may_wait: bool) -> Renewal {
    let Some(leader) = core.leader() else { return Renewal::Unanswered };
    if leader == core.member.node {
        return grant(core, core.member.node, epoch, may_wait).await;
    }
    let Ok((mut client, disk)) = core.peer(leader) else { return Renewal::Unanswered };
    let message = LeaseRequest {
        node: core.member.node.0,
        node_epoch: epoch.0,
        fitness: core.health.of(core.member.node).map(Health::to_wire),
        utc_ms: system_utc().0,
        may_wait,
        cluster_time_ms: core.clock.now().0,
    };
    match client.lease(core.signed(leader, disk, message)).await {
        Ok(reply) if reply.get_ref().granted => {
            Renewal::Granted(Duration::from_millis(reply.get_ref().lease_ms))
        }
        Ok(_) => Renewal::Refused,
        Err(_) => Renewal::Unanswered,
    }
}

/// The leader's side: proves the quorum, then grants the lease of a current epoch.
pub(crate) async fn lease(core: &Core, node: NodeId, epoch: Epoch, may_wait: bool) -> Option<bool> {
    match grant(core, node, epoch, may_wait).await {
        Renewal::Granted(_) => Some(true),
        Renewal::Refused => Some(false),
        Renewal::Unanswered => None,
    }
}

async fn grant(core: &Core, node: NodeId, epoch: Epoch, may_wait: bool) -> Renewal {
    core.lease_table.lock().asks(node, epoch, Instant::now());
    let proofs = if may_wait { &core.renewals } else { &core.quorum };
    let Some(index) = proofs.prove().await else { return Renewal::Unanswered };
    // Use a state at least as new as the proof, so that an epoch that a committed entry ended is never extended. During
    // a takeover some committed entry always waits to be applied, so a leader that did not wait would renew no lease.
    let wait = core.raft.wait(Some(Duration::from_millis(core.config.lease_ms)));
    if wait.applied_index_at_least(Some(index), "the renewal of a lease").await.is_err() {
        return Renewal::Unanswered;
    }
    let current = core.store.read(|replica, applied| {
        let caught_up = applied.is_some_and(|applied| applied.index >= index);
        let row = replica.0.nodes().get(&node).map(|row| (row.epoch, row.is_up()));
        caught_up.then_some(row)
    });
    match current {
        None => Renewal::Unanswered,
        Some(Some((of, true))) if of == epoch => {
            match core.lease_table.lock().renew(node, epoch, Instant::now()) {
                LeaseDecision::Given => {
                    Renewal::Granted(Duration::from_millis(core.config.lease_ms))
                }
                LeaseDecision::GivenUp => Renewal::Unanswered,
            }
        }
        Some(Some((of, _))) if of < epoch => Renewal::Unanswered,
        Some(_) => Renewal::Refused,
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
