//! Takes a node from an empty disk to membership: founds a cluster, joins one, or opens existing data.
//!
//! With an empty data directory the process waits for `init` or `join` and takes no part in Raft. With a member's
//! directory it resumes. It never repairs or adopts a directory silently (invariants D1, D3).

use std::{
    collections::BTreeMap,
    path::Path,
    sync::{Arc, OnceLock},
    time::Duration,
};

use openraft::{SnapshotPolicy, storage::RaftLogStorage};
use tandem_cluster::{
    command::Command,
    ids::{ClusterId, DiskId, NodeId},
    machine::MACHINE_VERSION,
};
use tandem_proto::cluster::v1 as wire;
use tandem_raft_store::{
    self as store, DirectoryState, Expected, IdentityStage, LogReader, NodeRecord, Opened, Options,
    Start, Store, format::identity::IdentityRecord, survey,
};
use tokio::sync::watch;
use tonic::Status;

use super::{
    records::{admission, node_record},
    reserved::{self, RESERVED},
};
use crate::{
    cluster::{
        alone,
        consensus::{
            Batcher, Core, Elections, Proposer, Quorum, STEP_WITHIN, SavedRoundTrip, Timekeeper,
            heartbeat_answer_ms, settle,
        },
        liveness::{HealthReports, Intake, LeaseTable, LeaseWatch, ProgressCounter, Registration},
        members::leadership::tell_leaders,
        replica::{Clock, Observed, Observer, Raft, Replica, WallClocks, system_utc},
        storage::{bills, history, retention, scrub, snapshots},
        tasks::{
            health_check, heartbeats, leader, raft_exit, registration, round_trip_probe, schedules,
        },
        transport::{
            Claim, Member, Network, Peers, RoundTrips, SnapshotTransfers, set_back, wrong_disk,
        },
        upgrade::lift,
    },
    exit::Exit,
    node_config::Config,
};

/// This process's place in a cluster, if it has one.
#[derive(Debug)]
pub struct Membership {
    config: Arc<Config>,
    pub(super) peers: Peers,
    /// The disk that a new directory would get.
    pub(super) new_disk: DiskId,
    core: watch::Sender<Option<Arc<Core>>>,
    /// The same from the moment at which Raft runs. Data of an older release must be lifted before anything else may use it.
    raft_core: OnceLock<Arc<Core>>,
    /// One founding or joining at a time.
    pub(super) changing: tokio::sync::Mutex<()>,
    registrations: watch::Sender<Option<Registration>>,
    exit: watch::Sender<Option<Exit>>,
}

impl Membership {
    /// Inspects the data directory and resumes as the member that it belongs to, if any.
    ///
    /// # Errors
    /// [`Exit`] for a directory that must not be used.
    pub async fn begin(config: Arc<Config>, peers: Peers) -> Result<Arc<Self>, Exit> {
        let found = survey(&config.node.data_dir);
        let found = found.map_err(|error| Exit::Storage(error.to_string()))?;
        let new_disk = reserved::disk(&config.node, &found)?;
        let membership = Arc::new(Self {
            new_disk,
            core: watch::Sender::new(None),
            raft_core: OnceLock::new(),
            changing: tokio::sync::Mutex::default(),
            registrations: watch::Sender::new(None),
            exit: watch::Sender::new(None),
            config,
            peers,
        });
        let dir = &membership.config.node.data_dir;
        match found {
            DirectoryState::Node(IdentityRecord { identity, stage: IdentityStage::Preparing })
                if identity.cluster != RESERVED =>
            {
                tracing::warn!(
                    dir = %dir.display(),
                    "the data directory was only partly created, because a command was interrupted: repeat \
                     the same `tandem cluster init` or `join`; for `recover` or `restore` stop this node first"
                );
            }
            DirectoryState::Empty
            | DirectoryState::Node(IdentityRecord { stage: IdentityStage::Preparing, .. }) => {
                tracing::info!(
                    dir = %dir.display(),
                    "the data directory is new: waiting for `tandem cluster init` or `join`"
                );
            }
            DirectoryState::Foreign { example } => {
                return Err(Exit::Storage(foreign(dir, &example)));
            }
            DirectoryState::Node(record) => {
                let node = membership.config.node.id;
                let expected = Expected { cluster: record.identity.cluster, node };
                let (core, log) = membership.open(Start::Resume(expected), None).await?;
                let started = if lift::is_awaited(&core) {
                    membership.await_lift(&core, log).await
                } else {
                    membership.serve(&core, log).await
                };
                if started.is_err() {
                    registration::close(&core).await;
                }
                started?;
            }
        }
        Ok(membership)
    }

    /// The running core; `None` while the disk is new, or awaits its lift.
    #[must_use]
    pub fn core(&self) -> Option<Arc<Core>> {
        self.core.borrow().clone()
    }

    /// The running core, for a call that needs a member. The client may try another node.
    ///
    /// # Errors
    /// UNAVAILABLE, with the reason.
    pub fn member(&self) -> Result<Arc<Core>, Status> {
        let why = if self.raft_core().is_some() { lift::AWAITS_LIFT } else { NO_MEMBER };
        self.core().ok_or_else(|| Status::unavailable(why))
    }

    /// The core that takes part in Raft, also while it awaits its lift.
    pub(crate) fn raft_core(&self) -> Option<Arc<Core>> {
        self.raft_core.get().cloned()
    }

    /// Waits until this node is a member.
    pub async fn until_member(&self) -> Arc<Core> {
        let mut core = self.core.subscribe();
        loop {
            if let Some(core) = core.borrow_and_update().clone() {
                return core;
            }
            // The sender is `self`: this never fails.
            core.changed().await.ok();
        }
    }

    /// This node's settings.
    #[must_use]
    pub fn config(&self) -> &Arc<Config> {
        &self.config
    }

    /// Follows this node's registration.
    #[must_use]
    pub fn registrations(&self) -> watch::Receiver<Option<Registration>> {
        self.registrations.subscribe()
    }

    /// Tells when the process must end.
    #[must_use]
    pub fn exits(&self) -> watch::Receiver<Option<Exit>> {
        self.exit.subscribe()
    }

    /// Ends the process, unless something else has ended it already.
    pub(crate) fn end(&self, reason: Exit) {
        end(&self.exit, reason);
    }

    /// The refusal of a Raft call to a node with a new disk. If the caller believes that this node is a member, the
    /// process ends: its disk was emptied or rolled back, and it must not return under its old id. A node only becomes
    /// a member after its store exists.
    #[must_use]
    pub fn refuse_newcomer(&self, claim: &Claim) -> Status {
        if self.raft_core().is_some() {
            return Status::unavailable(lift::AWAITS_LIFT);
        }
        let node = NodeId(self.config.node.id);
        if claim.to == node && claim.to_disk != DiskId::NONE {
            let status = if claim.to_disk == self.new_disk {
                set_back(node)
            } else {
                wrong_disk(node, claim.to_disk, self.new_disk)
            };
            self.end(Exit::Identity(status.message().to_owned()));
            return status;
        }
        Status::failed_precondition("this node's disk is new: it is no member of a cluster yet")
    }

    /// This node's identity, for other nodes.
    #[must_use]
    pub fn identify(&self) -> wire::IdentifyReply {
        let node = &self.config.node;
        let core = self.raft_core();
        let disk = core.as_ref().map_or(self.new_disk, |core| core.member.disk);
        wire::IdentifyReply {
            node: node.id,
            name: node.name.clone(),
            site: node.site.clone(),
            region: node.region.clone(),
            disk: disk.to_string(),
            utc_ms: system_utc().0,
            cluster_time_ms: core.as_ref().map_or(0, |core| core.clock.now().0),
            cluster: core.map(|core| core.member.cluster.to_string()).unwrap_or_default(),
            cluster_address: self.config.cluster.listen.to_string(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
        }
    }

    /// Founds a cluster on this node, or completes an interrupted founding. Repeating it changes nothing until another
    /// node has joined.
    ///
    /// # Errors
    /// FAILED_PRECONDITION when this node is a member already; others when a step fails.
    pub async fn found(self: &Arc<Self>) -> Result<ClusterId, Status> {
        let this = Arc::clone(self);
        to_its_end(async move { this.found_alone().await }).await
    }

    async fn found_alone(&self) -> Result<ClusterId, Status> {
        let _one = self.changing.lock().await;
        let core = match self.core() {
            Some(core) if is_founder_alone(&core) => core,
            Some(core) => {
                return Err(Status::failed_precondition(format!(
                    "this node is a member of {} already: a second cluster is founded on another \
                     node with a new data directory",
                    core.member.cluster
                )));
            }
            None => {
                let recordings = crate::recording_folder::Folder::of(&self.config.node);
                recordings.check_unused().map_err(Status::failed_precondition)?;
                self.create(reserved::cluster_founded_on(self.new_disk), None).await?
            }
        };
        self.begin_log(&core).await?;
        let cluster = core.member.cluster;
        if !core.store.read(|replica, _| replica.0.nodes().get(&core.member.node).is_some()) {
            for command in [
                Command::Initialise { cluster, machine_version: MACHINE_VERSION },
                Command::AdmitNode(admission(&self.config, core.member.disk)?),
            ] {
                settle(core.proposer.propose_unregistered(command, STEP_WITHIN).await)?;
            }
        }
        self.until_registered().await?;
        tracing::info!(%cluster, "founded a cluster");
        Ok(cluster)
    }

    /// Makes this node the only voter, unless its log has begun.
    async fn begin_log(&self, core: &Core) -> Result<(), Status> {
        let failed =
            |error: String| Status::internal(format!("Raft cannot be initialised: {error}"));
        let has_begun = core.raft.is_initialized().await;
        if has_begun.map_err(|error| failed(error.to_string()))? {
            return Ok(());
        }
        let record = self.own_record(core.member.disk)?;
        let members = BTreeMap::from([(core.member.node.0, record)]);
        core.raft.initialize(members).await.map_err(|error| failed(error.to_string()))
    }

    /// Waits until this node is registered, which the next commands need.
    async fn until_registered(&self) -> Result<(), Status> {
        let mut registrations = self.registrations.subscribe();
        let registered = registrations.wait_for(Option::is_some);
        match tokio::time::timeout(STEP_WITHIN, registered).await {
            Ok(Ok(_)) => Ok(()),
            _ => Err(Status::unknown(
                "this node is a member, and it is not known whether it will register: look with `tandem cluster status`",
            )),
        }
    }

    pub(super) async fn create(
        &self,
        cluster: ClusterId,
        farthest: Option<Duration>,
    ) -> Result<Arc<Core>, Status> {
        let cluster = store::ClusterId(cluster.0);
        let identity = reserved::identity(&self.config.node, cluster, self.new_disk.0);
        let refused = |exit: Exit| Status::failed_precondition(exit.to_string());
        let (core, log) = self.open(Start::Create(identity), farthest).await.map_err(refused)?;
        if let Err(exit) = self.serve(&core, log).await {
            registration::close(&core).await;
            return Err(refused(exit));
        }
        Ok(core)
    }

    /// Opens the store and starts Raft. `farthest` is the longest round trip to a voter, if the admitting
    /// node sent it.
    async fn open(
        &self,
        start: Start,
        farthest: Option<Duration>,
    ) -> Result<(Arc<Core>, LogReader), Exit> {
        let config = Arc::clone(&self.config);
        let exit = self.exit.clone();
        let options = Options::new(&config.node.data_dir, start, move |fatal| {
            end(&exit, Exit::Storage(fatal.to_string()));
        });
        let traces = crate::trace::Traces::new(config.telemetry.trace_legs as usize);
        let observed = Arc::new(Observed::new(NodeId(config.node.id), traces));
        let observer = Observer(Arc::clone(&observed));
        let mut opened: Opened<Replica> =
            tokio::task::spawn_blocking(move || Store::open::<Replica>(&options, observer))
                .await
                .map_err(|error| Exit::Storage(error.to_string()))?
                .map_err(|error| Exit::from_open(&error))?;
        let log = opened.log.get_log_reader().await;
        Ok((Box::pin(self.start(opened, observed, farthest)).await?, log))
    }

    /// Takes part in Raft, and serves once the cluster is lifted.
    async fn await_lift(self: &Arc<Self>, core: &Arc<Core>, log: LogReader) -> Result<(), Exit> {
        lift::check_start(core, &self.config).await?;
        tracing::warn!("{}", lift::AWAITS_LIFT);
        self.run_raft(core);
        let (this, core) = (Arc::clone(self), Arc::clone(core));
        self.run_vital("the lift", async move {
            let served = async {
                lift::until_lifted(&core).await?;
                tracing::info!("this node's data is lifted");
                core.clock.applied(core.store.read(|replica, _| replica.0.now()));
                this.serve(&core, log).await
            };
            if let Err(reason) = served.await {
                this.end(reason);
            }
        });
        Ok(())
    }

    /// Starts a member's tasks.
    async fn serve(&self, core: &Arc<Core>, log: LogReader) -> Result<(), Exit> {
        // Before anybody can use the core: a node with a journal must not serve from its replica.
        let stint = alone::Stint::resume(core, self.config.node.data_dir.clone()).await?;
        self.run_raft(core);
        self.core.send_replace(Some(Arc::clone(core)));
        self.run(core, stint);
        let (core, exit) = (Arc::clone(core), self.exit.clone());
        self.run_vital("the lift", async move {
            // A new member may still be sent a log that begins below the floor.
            match lift::until_lifted(&core).await {
                Ok(()) => lift::drop_older_entries(&core, log).await,
                Err(reason) => end(&exit, reason),
            }
        });
        Ok(())
    }

    /// The tasks that Raft needs, unless they run.
    fn run_raft(&self, core: &Arc<Core>) {
        if self.raft_core.set(Arc::clone(core)).is_err() {
            return;
        }
        self.run_vital("the heartbeat", heartbeats::run(Arc::clone(core)));
        let (raft, exit) = (core.raft.clone(), self.exit.clone());
        self.run_vital("the task that watches Raft", async move {
            if let Some(reason) = raft_exit::until_ended(&raft).await {
                end(&exit, reason);
            }
        });
    }

    async fn start(
        &self,
        opened: Opened<Replica>,
        observed: Arc<Observed>,
        farthest: Option<Duration>,
    ) -> Result<Arc<Core>, Exit> {
        let identity = opened.handle.identity().clone();
        let member = Member {
            cluster: ClusterId(identity.cluster.0),
            node: NodeId(identity.node),
            disk: DiskId(identity.disk.0),
        };
        let timing = self.config.cluster.clone();
        let farthest = farthest.or(SavedRoundTrip::read(&self.config.node.data_dir).farthest());
        let elections = Elections::new(&timing, farthest);
        tracing::info!(
            min_ms = elections.min_ms,
            max_ms = elections.max_ms,
            round_trip_ms = farthest.map(|round_trip| round_trip.as_millis()),
            "election timeouts are set"
        );
        let stall = Duration::from_millis(elections.max_ms);
        let round_trips = RoundTrips::remembering(farthest);
        let transfers = SnapshotTransfers::default();
        let store = opened.handle.clone();
        let network = Network::new(member, self.peers.clone(), stall, transfers.clone(), store);
        let raft_config = Arc::new(raft_config(&timing, elections)?);
        let raft = Box::pin(Raft::new(
            member.node.0,
            raft_config,
            network.clone(),
            opened.log,
            opened.machine,
        ))
        .await
        .map_err(|error| Exit::Storage(format!("Raft cannot start: {error}")))?;
        let clock = Arc::new(Clock::default());
        clock.applied(opened.handle.read(|replica, _| replica.0.now()));
        let lease_table = LeaseTable::default();
        let store = opened.handle.clone();
        // After this time a majority that is cut off from this leader has elected another.
        let silence_max = 2 * stall;
        let wall_clocks = Arc::new(WallClocks::default());
        let timekeeper = Timekeeper {
            member,
            raft: raft.clone(),
            store: store.clone(),
            peers: self.peers.clone(),
            clock: Arc::clone(&clock),
            wall_clocks: Arc::clone(&wall_clocks),
            within: silence_max,
            learned_in: None,
        };
        let batcher = Batcher::start(
            raft.clone(),
            timekeeper,
            store,
            Arc::clone(&lease_table),
            silence_max,
            round_trips.clone(),
        );
        let proposer = Proposer::start(
            member,
            raft.clone(),
            batcher.clone(),
            opened.handle.clone(),
            self.peers.clone(),
        );
        let renewals = Quorum::of_heartbeats(raft.clone(), network, stall);
        Ok(Arc::new(Core {
            trunk_tests: crate::trunk_tests::TrunkTests::default(),
            browsers: crate::browsers::Browsers::default(),
            caller_lookups: crate::caller_lookups::CallerLookups::default(),
            member,
            renewals,
            quorum: Quorum::start(raft.clone(), stall),
            config: timing,
            raft,
            store: opened.handle,
            peers: self.peers.clone(),
            clock,
            observed,
            batcher,
            proposer,
            lease: LeaseWatch::default(),
            alone: <_>::default(),
            call_progress: ProgressCounter::default(),
            intake: Intake::default(),
            wall_clocks,
            installed: tokio::sync::Mutex::default(),
            health: HealthReports::default(),
            membership: tokio::sync::Mutex::default(),
            elections,
            transfers,
            round_trips,
            lease_table,
            leader_heard: parking_lot::Mutex::new(std::time::Instant::now()),
        }))
    }

    /// The tasks of a member.
    fn run(&self, core: &Arc<Core>, stint: Option<alone::Stint>) {
        let core = || Arc::clone(core);
        let kept_for = self.config.node.history_kept_for();
        self.run_vital("the clock", keep_clock(core()));
        self.run_vital("the leader's task", leader::run(core(), Arc::clone(&self.config)));
        tokio::spawn(tell_leaders(core()));
        self.run_vital("the snapshot task", snapshots::keep(core()));
        let data_dir = self.config.node.data_dir.clone();
        tokio::spawn(round_trip_probe::run(core(), data_dir.clone()));
        let disk_bytes = health_check::room(&data_dir).map_or(u64::MAX, |room| room.total);
        tokio::spawn(health_check::run(core(), data_dir));
        self.run_vital("the task that reports digests", registration::report_digests(core()));
        tokio::spawn(retention::keep(core(), Arc::clone(&self.config), disk_bytes));
        tokio::spawn(bills::keep(core(), self.config.node.history_days));
        tokio::spawn(schedules::run(core()));
        tokio::spawn(crate::cluster::upgrade::keep(core(), Arc::clone(&self.config)));
        tokio::spawn(scrub::keep(core().store.clone()));
        tokio::spawn(history::keep_whole(core(), kept_for));
        let (stints, exit) =
            (alone::keep(core(), self.config.node.data_dir.clone(), stint), self.exit.clone());
        self.run_vital("the task that serves alone", async move {
            if let Err(reason) = stints.await {
                end(&exit, reason);
            }
        });
        let (exit, registrations) = (self.exit.clone(), self.registrations.clone());
        let (core, config) = (core(), Arc::clone(&self.config));
        self.run_vital("the registration task", async move {
            if let Err(reason) = registration::run(core, config, registrations).await {
                end(&exit, reason);
            }
        });
    }

    /// Runs a task that the node cannot work without. If it panics, the process ends and other nodes take over at once.
    pub fn run_vital(&self, part: &'static str, task: impl Future<Output = ()> + Send + 'static) {
        let (exit, task) = (self.exit.clone(), tokio::spawn(task));
        tokio::spawn(async move {
            if let Err(error) = task.await
                && error.is_panic()
            {
                end(
                    &exit,
                    Exit::Bug(format!(
                        "{part} panicked, and this node cannot work without it: the process ends, and other nodes \
                         take its calls over; start it again, and report this with its log"
                    )),
                );
            }
        });
    }

    fn own_record(&self, disk: DiskId) -> Result<NodeRecord, Status> {
        node_record(&self.config.cluster.listen.to_string(), &self.config.node.name, disk)
    }
}

/// Finishes the work even if the caller disconnects: a half-created store would be neither new nor a member's.
pub(super) async fn to_its_end<T: Send + 'static>(
    work: impl Future<Output = Result<T, Status>> + Send + 'static,
) -> Result<T, Status> {
    let done = tokio::spawn(work).await;
    done.unwrap_or_else(|error| Err(Status::internal(format!("this broke off: {error}"))))
}

/// Whether this node founded its cluster and has always been its only node. An adopted newcomer without a log looks the
/// same except for the cluster id.
fn is_founder_alone(core: &Core) -> bool {
    let (this, voters) = (core.member.node, core.voters());
    reserved::is_founded_on(core.member.cluster, core.member.disk)
        && voters.iter().all(|voter| *voter == this)
        && core.store.read(|replica, _| replica.0.nodes().iter().all(|node| node.id == this))
}

/// Keeps only the first reason: later failures are its consequences.
fn end(exit: &watch::Sender<Option<Exit>>, reason: Exit) {
    exit.send_if_modified(|known| {
        let first = known.is_none();
        if first {
            *known = Some(reason);
        }
        first
    });
}

/// Keeps ClusterTime here in step with the log.
async fn keep_clock(core: Arc<Core>) {
    let mut applied = core.observed.applied.subscribe();
    while applied.changed().await.is_ok() {
        core.clock.applied(core.store.read(|replica, _| replica.0.now()));
    }
}

fn raft_config(
    timing: &crate::node_config::ClusterConfig,
    elections: Elections,
) -> Result<openraft::Config, Exit> {
    openraft::Config {
        cluster_name: "tandem".into(),
        heartbeat_interval: heartbeat_answer_ms(elections.min_ms),
        // `heartbeats` sends the heartbeats.
        enable_heartbeat: false,
        election_timeout_min: elections.min_ms,
        election_timeout_max: elections.max_ms,
        enable_pre_vote: Some(true),
        // A former leader would stand for election at once and without a pre-vote, which could depose its successor.
        enable_leader_restore: Some(false),
        max_payload_entries: 1_024,
        // `storage::snapshots` decides when.
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: timing.log_kept,
        // Above the snapshot interval, so that a follower that lags a little is sent entries.
        replication_lag_threshold: timing.snapshot_every + timing.log_kept,
        ..openraft::Config::default()
    }
    .validate()
    .map_err(|error| Exit::Config(format!("[cluster]: {error}")))
}

/// The message of a node whose disk is new.
pub const NO_MEMBER: &str = "this node's disk is new: let a member of the cluster take it in with `tandem cluster \
                                    join`; only the very first node of all founds one, with `tandem cluster init`";

fn foreign(dir: &Path, example: &str) -> String {
    format!(
        "the data directory {} holds {example:?} and is no Tandem node's: nothing was touched; give \
         [node] data_dir an empty directory",
        dir.display()
    )
}
