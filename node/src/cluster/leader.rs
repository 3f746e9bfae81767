//! What only the leader does: watch the other nodes' leases, and propose what is due.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use tandem_cluster::{
    command::{Command, Evidence},
    ids::{Epoch, NodeId},
    machine::MACHINE_VERSION,
    node::Node,
};
use tandem_routing::{
    command::Command as QueueCommand,
    entity::WallAnchor,
    time::{ClusterTime, UtcMillis},
};

use tokio::task::JoinHandle;

use super::{
    core::Core,
    horizon::Horizon,
    interruptions::{Interruptions, Missed, Quorum},
    leadership,
    looks::{self, Looks},
    removal, roles,
};

/// The log's idea of people's time is corrected this often at most,
const ANCHOR_EVERY_MS: u64 = 60_000;
/// and only when it is off by as much.
const ANCHOR_OFF_MS: u64 = 200;
/// How long one of its proposals may take.
const PROPOSE_WITHIN: Duration = Duration::from_secs(5);
/// After an election, and after no quorum answered for a while, what nodes have to tell gets this long to
/// reach the log before deadlines are enforced.
const GRACE: Duration = Duration::from_millis(500);

/// When each node's life was last heard, and which lives were given up, while this node leads.
///
/// A life that was given up gets no lease from this leader any more: the entry that ends it is on its
/// way. And a verdict that a lease ran out counts only under the leader who gave it: the next one may
/// have renewed that lease. Both were found by the simulation (`tests/sim/src/world/group.rs`).
#[derive(Debug, Clone, Default)]
pub struct Heard(Arc<Mutex<Known>>);

#[derive(Debug, Default)]
struct Known {
    lives: BTreeMap<NodeId, (Epoch, Instant)>,
    given_up: BTreeMap<NodeId, Epoch>,
}

/// Whether a lease may be given.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lease {
    /// It begins now.
    Given,
    /// This leader has given the life up.
    GivenUp,
}

impl Heard {
    /// A life asks for its lease: it goes on, whether or not this node can prove in time that it leads. Were that not
    /// counted, a leader whose followers answer slowly would take all of them for lost.
    pub(super) fn asks(&self, node: NodeId, epoch: Epoch) {
        let mut known = self.0.lock();
        if !known.gave_up(node, epoch) {
            known.hear(node, epoch, Instant::now());
        }
    }

    /// A life gets its lease, and this node leads.
    pub fn renew(&self, node: NodeId, epoch: Epoch) -> Lease {
        self.renew_at(node, epoch, Instant::now())
    }

    fn renew_at(&self, node: NodeId, epoch: Epoch, now: Instant) -> Lease {
        let mut known = self.0.lock();
        if known.gave_up(node, epoch) {
            return Lease::GivenUp;
        }
        known.hear(node, epoch, now);
        Lease::Given
    }

    /// True when this leader has given up that life, or a later one.
    #[must_use]
    pub fn gave_up(&self, node: NodeId, epoch: Epoch) -> bool {
        self.0.lock().gave_up(node, epoch)
    }

    /// Gives a life up that was silent for longer than `limit`; returns for how long. One that was never
    /// heard begins its first lease now: its registration was committed a moment ago, or this node
    /// leads since a moment ago and the old leader may have granted a lease until then.
    fn give_up(
        &self,
        node: NodeId,
        epoch: Epoch,
        limit: Duration,
        now: Instant,
    ) -> Option<Duration> {
        let mut known = self.0.lock();
        let at = match known.lives.get(&node) {
            Some((of, at)) if *of >= epoch => *at,
            _ => {
                known.hear(node, epoch, now);
                now
            }
        };
        let silence = now.saturating_duration_since(at);
        if silence <= limit {
            return None;
        }
        let given_up = known.given_up.entry(node).or_insert(epoch);
        *given_up = epoch.max(*given_up);
        Some(silence)
    }

    /// When the next of those who are heard will have been silent for `limit`.
    fn next_silent(&self, limit: Duration) -> Option<Instant> {
        let now = Instant::now();
        let known = self.0.lock();
        // Who is silent for longer was given up, or stopped in order.
        known.lives.values().map(|(_, at)| *at + limit).filter(|at| *at > now).min()
    }

    /// Nobody could be heard for so long: that time counts as nobody's silence. Who was given up stays so: what ends that
    /// life may be on its way still.
    fn excuse(&self, time: Duration, now: Instant) {
        for (_, at) in self.0.lock().lives.values_mut() {
            *at = (*at + time).min(now);
        }
    }

    /// Another leadership.
    fn forget(&self) {
        *self.0.lock() = Known::default();
    }
}

impl Known {
    fn hear(&mut self, node: NodeId, epoch: Epoch, now: Instant) {
        let last = self.lives.entry(node).or_insert((epoch, now));
        if (last.0, last.1) < (epoch, now) {
            *last = (epoch, now);
        }
    }

    fn gave_up(&self, node: NodeId, epoch: Epoch) -> bool {
        self.given_up.get(&node).is_some_and(|given_up| *given_up >= epoch)
    }
}

/// Does the leader's work whenever this node leads; ends with Raft.
pub async fn run(core: Arc<Core>) {
    let mut looks = Looks::begin(&core);
    let silence_max = silence_max(&core);
    let mut leading_since: Option<Instant> = None;
    let interruptions = watch_interruptions(&core);
    let mut known = Missed::default();
    let mut registered_at = Instant::now();
    let mut finishing: Option<JoinHandle<()>> = None;
    let mut horizon = Horizon::default();
    loop {
        let now = looks.next(&core, core.heard.next_silent(silence_max)).await;
        if !core.raft.is_leader() {
            leading_since = None;
            continue;
        }
        let missed = interruptions.missed(now);
        if leading_since.is_none() {
            core.heard.forget();
            (leading_since, known) = (Some(now), missed);
            continue;
        }
        // A leader that was cut off was deaf: that is nobody else's silence.
        if missed != known {
            core.heard.excuse(missed.time.saturating_sub(known.time), now);
            known = missed;
        }
        let since = leading_since.max(missed.until).unwrap_or(now);
        if core.proposer.epoch().is_some() {
            registered_at = now;
        }
        // Without a life of its own it can propose nothing, and a refusal may last for ever.
        let lifeless = now - since.max(registered_at) > Duration::from_millis(core.config.lease_ms);
        declare_losses(&core, now).await;
        if now - since > GRACE {
            propose_due(&core).await;
            raise_version(&core).await;
            anchor_wall(&core).await;
            if let Some(command) = horizon.look(&core, now) {
                propose(&core, command).await;
            }
            let unfinished = removal::unfinished(&core);
            let must_leave = (lifeless || leadership::must_leave(&core))
                && leadership::successor(&core).is_some();
            if (!unfinished.is_empty() || roles::is_half_done(&core) || must_leave)
                && finishing.as_ref().is_none_or(JoinHandle::is_finished)
            {
                let core = Arc::clone(&core);
                finishing = Some(tokio::spawn(async move {
                    if must_leave {
                        tracing::warn!(lifeless, "this node cannot go on leading: it hands over");
                        leadership::leave(&core).await;
                        return;
                    }
                    roles::end_half_done(&core).await;
                    removal::finish(core, unfinished).await;
                }));
            }
        }
    }
}

/// As long as openraft takes entries in, the quorum counts as there: its lease is the longest election. It is noticed
/// before anybody could be given up, whatever the settings.
fn watch_interruptions(core: &Arc<Core>) -> Arc<Interruptions> {
    let (leader, lease_ms) = (Arc::clone(core), core.config.lease_ms);
    let silence_max = core.elections.max_ms.min(lease_ms / 2);
    Interruptions::watch(Duration::from_millis(lease_ms) / 2, move || {
        if !leader.raft.is_leader() {
            return Quorum::SilentFor(Duration::ZERO);
        }
        match leader.leader_silent_ms() {
            silent if silent <= silence_max => Quorum::Hears,
            silent => Quorum::SilentFor(Duration::from_millis(silent)),
        }
    })
}

/// How long a node may be silent.
fn silence_max(core: &Core) -> Duration {
    Duration::from_millis(core.config.lease_ms + core.config.lease_margin_ms)
}

/// Declares nodes lost that were silent for their lease and its margin.
async fn declare_losses(core: &Arc<Core>, now: Instant) {
    let limit = silence_max(core);
    let up: Vec<(NodeId, Epoch)> = core.store.read(|replica, _| {
        replica.0.nodes().iter().filter(|n| n.is_up()).map(|n| (n.id, n.epoch)).collect()
    });
    for (node, epoch) in up {
        if node == core.member.node {
            continue;
        }
        let Some(silence) = core.heard.give_up(node, epoch, limit, now) else { continue };
        tracing::warn!(%node, %epoch, silent_ms = silence.as_millis(), "a node is lost");
        let evidence = Evidence::LeaseExpired;
        propose(core, Command::NodeLost { node, epoch, evidence }).await;
    }
}

/// Long work goes on at once, entry by entry, until the leader has to look at other things again.
async fn propose_due(core: &Arc<Core>) {
    let begun = Instant::now();
    while begun.elapsed() < looks::REST {
        let now = core.clock.now();
        let (due, work) = core.store.read(|replica, _| {
            (replica.0.next_deadline().is_some_and(|at| at <= now), replica.0.has_work())
        });
        if !due && !work {
            return;
        }
        for (is_wanted, command) in [(due, Command::ExpireDue), (work, Command::ContinueWork)] {
            // What was refused, or found no quorum, is for the next look: asked at once it would be so again.
            if is_wanted && !propose(core, command).await {
                return;
            }
        }
    }
}

/// Puts this program's machine version in force, once every member supports it.
async fn raise_version(core: &Arc<Core>) {
    let ready = core.store.read(|replica, _| {
        let behind = |node: &Node| node.is_member() && node.supports < MACHINE_VERSION;
        replica.0.header().machine_version < MACHINE_VERSION
            && !replica.0.nodes().iter().any(behind)
            && !replica.0.is_converting()
    });
    if ready {
        propose(core, Command::RaiseMachineVersion { to: MACHINE_VERSION }).await;
    }
}

/// Says what time it is for people, when nobody has or the log's idea is off.
async fn anchor_wall(core: &Arc<Core>) {
    let now = core.clock.now();
    let (version, anchor) = core
        .store
        .read(|replica, _| (replica.0.header().machine_version, replica.0.queue().counters().wall));
    let log = anchor.map(|anchor| anchor.utc_at(now));
    let Some(utc) = core.clocks.agreed(log, core.voters().len()) else { return };
    let command = Command::Queue(QueueCommand::AnchorWall { utc });
    let is_wanted = anchor.is_none_or(|anchor| is_off(anchor, now, utc));
    if is_wanted && command.check_version(version).is_ok() {
        propose(core, command).await;
    }
}

/// True when a clock says something else than the log for long enough to be worth an entry.
fn is_off(anchor: WallAnchor, now: ClusterTime, clock: UtcMillis) -> bool {
    let off = anchor.utc_at(now).0.abs_diff(clock.0);
    now.since(anchor.at).0 >= ANCHOR_EVERY_MS && off >= ANCHOR_OFF_MS
}

/// True when it was carried out. If not, it is tried again at the next look, here or at the next leader.
async fn propose(core: &Arc<Core>, command: Command) -> bool {
    let outcome = core.propose(command, PROPOSE_WITHIN).await;
    match &outcome {
        Ok(Ok(_)) => {}
        Ok(Err(rejection)) => tracing::warn!(%rejection, "a proposal of the leader was refused"),
        Err(error) => tracing::debug!(%error, "a proposal of the leader did not get through"),
    }
    matches!(outcome, Ok(Ok(_)))
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: Duration = Duration::from_millis(1_000);

    // Goal: a life that begins late in a leadership has its whole first lease before it counts as
    // silent; a late word of an earlier life changes nothing.
    #[test]
    fn a_new_life_has_its_first_lease() {
        let (heard, start) = (Heard::default(), Instant::now());
        let at = |ms| start + Duration::from_millis(ms);
        let node = NodeId(2);
        let lost = |epoch, ms| heard.give_up(node, Epoch(epoch), LIMIT, at(ms)).is_some();
        assert!(!lost(4, 100_000), "its first lease begins");
        assert!(!lost(4, 101_000));
        assert_eq!(heard.renew_at(node, Epoch(4), at(101_000)), Lease::Given);
        assert!(!lost(4, 102_000));
        assert!(!lost(5, 110_000), "a new life");
        assert_eq!(heard.renew_at(node, Epoch(4), at(110_500)), Lease::Given);
        assert!(lost(5, 111_001), "what an earlier life says does not count");
        heard.forget();
        assert!(!lost(5, 112_000), "a new leadership");
    }

    // Goal: whoever asks for a lease lives, also while no lease can be given; who was given up stays so.
    #[test]
    fn who_asks_lives() {
        let (heard, node) = (Heard::default(), NodeId(2));
        let lost = |epoch, at| heard.give_up(node, Epoch(epoch), LIMIT, at).is_some();
        let start = Instant::now();
        assert_eq!(
            heard.renew_at(node, Epoch(4), start.checked_sub(2 * LIMIT).unwrap()),
            Lease::Given
        );
        heard.asks(node, Epoch(4));
        assert!(!lost(4, start + LIMIT / 2), "it was heard a moment ago");
        assert!(lost(4, start + 3 * LIMIT));
        heard.asks(node, Epoch(4));
        assert!(heard.gave_up(node, Epoch(4)));
        assert!(lost(4, start + 3 * LIMIT), "its loss is proposed until it is on record");
    }

    // Goal: time in which the leader was deaf is nobody's silence, and the silence before and after it still counts: a dead
    // node is lost however often the leader is cut off.
    #[test]
    fn deaf_time_is_nobodys_silence() {
        let (heard, start, node) = (Heard::default(), Instant::now(), NodeId(2));
        let at = |ms| start + Duration::from_millis(ms);
        let lost = |ms| heard.give_up(node, Epoch(4), LIMIT, at(ms)).is_some();
        assert_eq!(heard.renew_at(node, Epoch(4), start), Lease::Given);
        heard.excuse(Duration::from_secs(5), at(5_400));
        assert!(!lost(5_400), "400 ms of silence");
        heard.excuse(Duration::from_millis(500), at(6_200));
        assert!(!lost(6_200), "700 ms");
        assert!(lost(6_501), "more than a second");
    }

    // Goal: the anchor is corrected when it is off by enough, in either direction, and not over and over.
    #[test]
    fn the_anchor_is_corrected_when_it_is_off() {
        let anchor = WallAnchor { at: ClusterTime(1_000), utc: UtcMillis(50_000) };
        let late = ClusterTime(1_000 + ANCHOR_EVERY_MS);
        let right = 50_000 + ANCHOR_EVERY_MS;
        for (now, clock, off) in [
            (late, right, false),
            (late, right + ANCHOR_OFF_MS - 1, false),
            (late, right + ANCHOR_OFF_MS, true),
            (late, right - ANCHOR_OFF_MS, true),
            (ClusterTime(2_000), 0, false),
        ] {
            assert_eq!(is_off(anchor, now, UtcMillis(clock)), off, "{now} {clock}");
        }
    }

    // Goal: who was given up gets no lease from this leader, also after it slept; the next life and
    // the next leadership begin anew.
    #[test]
    fn who_was_given_up_gets_no_lease() {
        let (heard, start) = (Heard::default(), Instant::now());
        let at = |ms| start + Duration::from_millis(ms);
        let node = NodeId(2);
        assert_eq!(heard.renew_at(node, Epoch(4), start), Lease::Given);
        assert!(!heard.gave_up(node, Epoch(4)));
        assert_eq!(heard.give_up(node, Epoch(4), LIMIT, at(1_001)), Some(at(1_001) - start));
        heard.excuse(Duration::from_secs(9), at(1_001));
        assert!(heard.gave_up(node, Epoch(4)) && heard.gave_up(node, Epoch(3)));
        assert_eq!(heard.renew_at(node, Epoch(4), at(1_002)), Lease::GivenUp);
        assert_eq!(heard.renew_at(node, Epoch(5), at(1_003)), Lease::Given);
        assert!(!heard.gave_up(node, Epoch(5)));
        heard.forget();
        assert_eq!(heard.renew_at(node, Epoch(4), at(1_004)), Lease::Given);
    }
}
