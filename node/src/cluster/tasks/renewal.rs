//! Renews this node's lease for as long as it can serve calls. Also holds the leader's side of a renewal.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use openraft::type_config::async_runtime::watch::WatchReceiver;
use tandem_cluster::{
    ids::{Epoch, NodeId},
    leader::{BEHIND_MS, LeaseDecision},
};
use tandem_common::journal;
use tandem_proto::cluster::v1::LeaseRequest;
use tokio::{sync::watch, task::JoinHandle};

use crate::{
    cluster::{
        consensus::Core,
        liveness::{Health, Moment, Progress, ProgressWatch},
        members::leadership,
        replica::system_utc,
    },
    exit::Exit,
    ticks,
};

/// Renewals, and checks of this node's progress, in the length of one lease.
const RENEWALS_PER_LEASE: u32 = 5;
/// How long a node that has just registered waits for the leader to set the cluster's clock, before it takes calls.
const CLOCK_SET_WITHIN: Duration = Duration::from_secs(1);

/// A node whose call control hangs must not register: it would be given other nodes' callers again and again.
pub(super) async fn until_calls_are_served(
    core: &Core,
    calls: &mut ProgressWatch,
) -> Result<(), Exit> {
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

/// Judges before each renewal whether this node can serve its calls. If not, its lease runs out and others take over.
struct SelfCheck<'a> {
    calls: &'a mut ProgressWatch,
    applying: ProgressWatch,
    /// The attempt to hand leadership over.
    leaving: Option<JoinHandle<()>>,
    led_at: Option<Instant>,
    has_warned_of_silence: bool,
}

impl<'a> SelfCheck<'a> {
    fn new(calls: &'a mut ProgressWatch) -> Self {
        let applying = ProgressWatch::default();
        Self { calls, applying, leaving: None, led_at: None, has_warned_of_silence: false }
    }

    fn passes(&mut self, core: &Arc<Core>) -> Result<bool, Exit> {
        Ok(self.serves_calls(core)? && self.applies_entries(core) && self.hears_leader(core))
    }

    fn serves_calls(&mut self, core: &Arc<Core>) -> Result<bool, Exit> {
        match self.calls.check(core.call_progress.turns()) {
            Progress::Moving => Ok(true),
            Progress::Stalled => {
                tracing::error!("call control hangs: the lease is not renewed");
                // A leader never declares itself lost, so another node must lead.
                if self.leaving.as_ref().is_none_or(JoinHandle::is_finished) {
                    let core = Arc::clone(core);
                    self.leaving =
                        Some(tokio::spawn(async move { leadership::leave(&core).await }));
                }
                Ok(false)
            }
            Progress::Dead => Err(call_control_hangs()),
        }
    }

    fn applies_entries(&mut self, core: &Core) -> bool {
        let is_moving = self.applying.check(core.applying()) == Progress::Moving;
        if !is_moving && !journal::is_stopping() {
            tracing::error!(
                "committed entries are not applied here, perhaps because the disk hangs: the lease is left to run out"
            );
        }
        is_moving
    }

    fn hears_leader(&mut self, core: &Core) -> bool {
        if core.raft.is_leader() {
            self.led_at = Some(Instant::now());
        }
        // A node that has just led has had no leader to hear.
        let length = Duration::from_millis(core.config.lease_ms);
        let has_just_led = self.led_at.is_some_and(|at| at.elapsed() <= length);
        let is_silent = core.hears_no_leader() && !has_just_led;
        if is_silent && !self.has_warned_of_silence {
            tracing::warn!("no leader reaches this node: the lease is left to run out");
        }
        self.has_warned_of_silence = is_silent;
        !is_silent
    }
}

/// Renews the lease until the epoch ends.
pub(super) async fn until_ended(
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
    let (refused_tx, mut refused) = watch::channel(false);
    let registered_at = Instant::now();
    let mut self_check = SelfCheck::new(calls);
    let (mut may_renew, mut leader) = (false, core.leader());
    // Not awaited: a lost answer must not delay the next request.
    let begin_renewal = || {
        let (core, refused, told) = (Arc::clone(core), refused_tx.clone(), told_tx.clone());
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
                may_renew = self_check.passes(core)?;
                if may_renew {
                    begin_renewal();
                }
            }
            // An election has used up much of the lease, so the new leader is asked at once.
            () = until_another_leads(core, &mut leader) => {
                if may_renew {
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
pub(crate) async fn answer(
    core: &Core,
    node: NodeId,
    epoch: Epoch,
    may_wait: bool,
) -> Option<bool> {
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
