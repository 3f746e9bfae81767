//! Decides with the copy of the machine, and syncs each entry to the journal before anybody sees it.

use std::{
    convert::Infallible,
    ops::ControlFlow,
    path::PathBuf,
    sync::{Arc, Weak},
    time::Duration,
};

use parking_lot::Mutex;
use tandem_callcontrol::{io::Grant, limits::LEG_IDS_BLOCK};
use tandem_cluster::{
    alone::{Asked, LastStop, Pace, Start, fact_key},
    command::{Command, Reply, decode_outcome},
    ids::{GroupId, NodeId},
    limits::{BATCH_COMMANDS_MAX, WINDOW_MAX},
    loading::Loading,
    machine::{Applied, Machine},
};
use tandem_raft_store::Journal;
use tandem_routing::time::Millis;
use tokio::sync::{mpsc, oneshot};

use crate::{
    cluster::{
        consensus::{Core, LoneCopy, LoneRequest, ProposeError},
        replica::{Replica, Topic, system_utc},
    },
    exit::Exit,
};

const GROUP: GroupId = GroupId(0);
/// The copy is looked at this often, also when nothing is due.
const LOOK_EVERY: Millis = Millis(1_000);

const WATCH_EVERY: Duration = Duration::from_millis(200);
/// About 20 s. Stalls are counted, not timed, so that a pause of the whole machine does not count.
const STALLS_MAX: u32 = 50;

/// A stint whose copy is open.
#[derive(Debug)]
pub(crate) struct Stint {
    requests: mpsc::Receiver<LoneRequest>,
    stuck: oneshot::Receiver<Exit>,
    serving: Serving,
}

/// What deciding and merging share.
#[derive(Debug)]
pub(super) struct Serving {
    pub(super) core: Arc<Core>,
    pub(super) journal: Arc<Journal>,
    /// The merge holds it while the copy is closed.
    pub(super) turn: tokio::sync::Mutex<()>,
}

pub(super) fn failed(error: impl std::fmt::Display) -> Exit {
    Exit::Storage(format!("this node cannot serve alone: {error}"))
}

/// Does work that blocks on the disk.
pub(super) async fn aside<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Exit> + Send + 'static,
) -> Result<T, Exit> {
    tokio::task::spawn_blocking(work).await.map_err(|error| {
        Exit::Bug(format!(
            "serving alone has failed: {error}; start this node again, and report this with its log"
        ))
    })?
}

fn start(core: &Core, has_served: bool) -> Start {
    Start { node: core.member.node, time: core.clock.now(), utc: system_utc(), has_served }
}

fn write(journal: &Journal, applied: &mut Applied) -> Result<(), Exit> {
    let changes = std::mem::take(&mut applied.changes).into_iter();
    journal.write(changes.map(|change| (change.key, change.value))).map_err(failed)
}

/// Opens a copy under a new epoch, with leg ids to begin with.
fn open(machine: &mut Machine, journal: &Journal, start: Start) -> Result<Grant, Exit> {
    let mut opened = machine.open_copy(start);
    let command = Command::ReserveLegIds { count: LEG_IDS_BLOCK };
    let mut reserved = machine
        .decide_alone(start.time, vec![Asked { command, idempotency: None, age: Millis(0) }]);
    opened.changes.append(&mut reserved.changes);
    write(journal, &mut opened)?;
    match (machine.stint(), reserved.outcomes.get(0).map(decode_outcome)) {
        (Some(stint), Some(Ok(Ok(Reply::LegIds { first })))) => {
            Ok(Grant { epoch: stint.owner.epoch, first_leg: first, leg_ids: LEG_IDS_BLOCK })
        }
        (_, other) => Err(failed(format_args!(
            "its copy reserves no leg ids ({other:?}); report this with its log"
        ))),
    }
}

fn load(journal: &Journal, node: NodeId) -> Result<Machine, Exit> {
    let (mut loading, facts, mut taken) = (Loading::new(GROUP), fact_key(0), Ok(()));
    let scanned = journal.scan(&[], |key, value| {
        if key < facts.as_slice() {
            taken = loading.take::<Infallible>(key, value);
        }
        if key < facts.as_slice() && taken.is_ok() {
            ControlFlow::Continue(())
        } else {
            ControlFlow::Break(())
        }
    });
    scanned.map_err(failed)?;
    let mut machine = taken.and_then(|()| loading.end()).map_err(failed)?;
    if machine.stint().is_none_or(|stint| stint.owner.node != node) {
        return Err(failed(
            "the folder `alone` in its data directory is another node's journal; move it to that node, or aside",
        ));
    }
    if machine.awaits_lift() {
        write(journal, &mut machine.lift().map_err(failed)?)?;
    }
    Ok(machine)
}

/// Ends the stint when a write hangs, and closes the journal, which frees a writer that waits inside RocksDB. It needs a
/// thread of its own, because the tasks that wait for the copy can take up all threads of the runtime.
fn close_if_stuck(core: &Core, journal: &Weak<Journal>, tell: oneshot::Sender<Exit>) {
    let mut stalls = 0;
    while stalls < STALLS_MAX {
        std::thread::sleep(WATCH_EVERY);
        if journal.strong_count() == 0 {
            return;
        }
        stalls = if core.alone.copy.try_read_for(WATCH_EVERY).is_some() { 0 } else { stalls + 1 };
    }
    tracing::error!("a write to the journal hangs; this node stops as soon as its disk lets it");
    let exit = failed("a write to its journal has hung; check its disk, and start it again");
    if tell.send(exit).is_ok()
        && let Some(journal) = journal.upgrade()
    {
        journal.close();
    }
}

impl Stint {
    /// Copies the replica, and begins to serve from the copy.
    pub(super) async fn begin(
        core: &Arc<Core>,
        data_dir: PathBuf,
        has_served: bool,
    ) -> Result<Self, Exit> {
        let (core, start) = (Arc::clone(core), start(core, has_served));
        let stint = aside(move || {
            let rows = core.store.read(|replica, _| replica.0.rows_to_copy());
            let stop = if has_served {
                LastStop::Over
            } else {
                super::last_stop::read(&data_dir).map_err(failed)?
            };
            let machine = Machine::begin_stint(GROUP, rows, start, stop).map_err(failed)?;
            let journal = Journal::create(&data_dir, machine.stored_rows()).map_err(failed)?;
            Self::serve(core, machine, journal, start)
        });
        stint.await.inspect(|_| {
            tracing::warn!(
                "no majority answers: this node serves its site alone, and merges afterwards"
            )
        })
    }

    /// Goes on with the journal in the data directory, if there is one.
    ///
    /// # Errors
    /// [`Exit`] when it cannot be read. It is left as it is, because it may have contacts that nobody else knows.
    pub(crate) async fn resume(core: &Arc<Core>, data_dir: PathBuf) -> Result<Option<Self>, Exit> {
        let core = Arc::clone(core);
        aside(move || {
            let Some(journal) = Journal::open(&data_dir).map_err(failed)? else { return Ok(None) };
            let (machine, start) = (load(&journal, core.member.node)?, start(&core, false));
            tracing::warn!(
                "this node has a journal: it goes on serving its site alone, until it has merged"
            );
            Self::serve(core, machine, journal, start).map(Some)
        })
        .await
    }

    fn serve(
        core: Arc<Core>,
        mut machine: Machine,
        journal: Journal,
        start: Start,
    ) -> Result<Self, Exit> {
        let (grant, journal) = (open(&mut machine, &journal, start)?, Arc::new(journal));
        core.clock.applied(machine.now());
        let (sender, requests) = mpsc::channel(WINDOW_MAX as usize);
        *core.alone.requests.lock() = Some(sender);
        *core.alone.copy.write() = Some(LoneCopy { replica: Replica(machine), grant });
        *core.alone.journal.lock() = Some(Arc::clone(&journal));
        let (tell, stuck) = oneshot::channel();
        let watched = (Arc::clone(&core), Arc::downgrade(&journal));
        let watcher = std::thread::Builder::new().name("journal-watch".into());
        watcher.spawn(move || close_if_stuck(&watched.0, &watched.1, tell)).map_err(failed)?;
        let serving = Serving { core, journal, turn: <_>::default() };
        serving.tell_of_opening();
        Ok(Self { requests, stuck, serving })
    }

    /// Serves until the cluster has everything.
    pub(super) async fn run(self, pace: &Mutex<Pace>) -> Result<(), Exit> {
        let Self { mut requests, stuck, serving } = self;
        tokio::select! {
            biased;
            Ok(exit) = stuck => Err(exit),
            failed = serving.keep_deciding(&mut requests) => failed,
            merged = serving.keep_merging(pace) => merged,
        }
    }
}

impl Serving {
    fn tell_of_opening(&self) {
        self.core.alone.opened.send_replace(());
        self.core.observed.applied_alone(&[], &[Topic::Everything]);
    }

    /// Changes the copy, under its lock. A copy that is ahead of its journal is dropped, so nobody acts on it.
    async fn change<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut LoneCopy, &Journal) -> Result<T, Exit> + Send + 'static,
    ) -> Result<T, Exit> {
        let (core, journal) = (Arc::clone(&self.core), Arc::clone(&self.journal));
        aside(move || {
            let mut guard = core.alone.copy.write();
            let mut copy = guard.take().ok_or_else(|| failed("its copy is gone"))?;
            let done = work(&mut copy, &journal)?;
            *guard = Some(copy);
            Ok(done)
        })
        .await
    }

    /// One entry of the copy.
    pub(super) async fn apply(
        &self,
        entry: impl FnOnce(&mut Machine) -> Applied + Send + 'static,
    ) -> Result<Applied, Exit> {
        let synced = self.change(|copy, journal| {
            let mut applied = entry(&mut copy.replica.0);
            let topics = Topic::changed_by(&applied, &copy.replica.0);
            write(journal, &mut applied).map(|()| (applied, topics))
        });
        let (applied, topics) = synced.await?;
        self.core.observed.applied_alone(&applied.effects, &topics);
        Ok(applied)
    }

    /// Opens the copy again, after a merge has broken off.
    pub(super) async fn reopen(&self) -> Result<(), Exit> {
        let start = start(&self.core, true);
        let opened = self.change(move |copy, journal| {
            open(&mut copy.replica.0, journal, start).map(|grant| copy.grant = grant)
        });
        opened.await.map(|()| self.tell_of_opening())
    }

    /// The commands that the leader would propose now, and how long it is until the next ones.
    fn due(&self) -> (Vec<Command>, Duration) {
        let now = self.core.clock.now();
        self.core.view(|Replica(machine), _| {
            let wait =
                machine.next_deadline().map_or(LOOK_EVERY, |at| at.since(now).min(LOOK_EVERY));
            let due: Vec<_> = machine.due_at(now).map(Command::from).collect();
            let wait = Duration::from_millis(if due.is_empty() { wait.0 } else { 0 });
            (due, wait)
        })
    }

    async fn keep_deciding(&self, requests: &mut mpsc::Receiver<LoneRequest>) -> Result<(), Exit> {
        loop {
            let mut batch = Vec::new();
            // Running out of time only means that something may be due.
            tokio::time::timeout(self.due().1, requests.recv_many(&mut batch, BATCH_COMMANDS_MAX))
                .await
                .ok();
            let _turn = self.turn.lock().await;
            if self.core.alone.is_ordered()
                && super::order::site_awaiting_order(&self.core).is_some()
            {
                let now = self.core.clock.now();
                self.apply(move |machine| machine.open_own_site(now)).await?;
            }
            // Nobody would act on the outcome of one whose caller has stopped waiting.
            batch.retain(|request| !request.reply.is_closed());
            let (mut asked, replies): (Vec<_>, Vec<_>) = batch
                .into_iter()
                .map(|LoneRequest { command, idempotency, since, reply }| {
                    let age =
                        Millis(u64::try_from(since.elapsed().as_millis()).unwrap_or(u64::MAX));
                    (Asked { command, idempotency, age }, reply)
                })
                .unzip();
            asked.extend(self.due().0.into_iter().map(|command| Asked {
                command,
                idempotency: None,
                age: Millis(0),
            }));
            if asked.is_empty() {
                continue;
            }
            let now = self.core.clock.now();
            let applied = self.apply(move |machine| machine.decide_alone(now, asked)).await?;
            let history: Vec<_> =
                applied.history.into_iter().filter_map(|row| Some((row.key, row.value?))).collect();
            if !history.is_empty() {
                self.core.store.history_import(history).await.map_err(failed)?;
            }
            for (reply, outcome) in replies.into_iter().zip(applied.outcomes.iter()) {
                // Its caller may have stopped waiting.
                reply.send(decode_outcome(outcome).map_err(|_| ProposeError::Unknown)).ok();
            }
        }
    }
}
