//! A store that is driven as openraft drives it: entries are appended and synced, then applied.

use std::{
    path::Path,
    time::{Duration, Instant},
};

use openraft::{
    storage::{IOFlushed, RaftLogStorage, RaftSnapshotBuilder, RaftStateMachine},
    type_config::TypeConfigExt,
};
use tandem_node::cluster::replica::Replica;
use tandem_raft_store::{
    ClusterId, DiskId, Entry, EntryData, Expected, Identity, LogStore, NoObserver, Options,
    Payload, Snapshot, Start, StateMachine, Store, StoreHandle, TypeConfig, log_id,
};

const CLUSTER: ClusterId = ClusterId(9);

/// An open store.
pub(crate) struct Running {
    log: LogStore,
    machine: StateMachine<Replica>,
    pub(crate) handle: StoreHandle<Replica>,
    next: u64,
}

/// What a group of entries took.
#[derive(Default)]
pub(crate) struct Took {
    /// From handing the group over until it is synced.
    pub(crate) commit: Duration,
    /// Applying each entry.
    pub(crate) applies: Vec<Duration>,
}

impl Running {
    /// A new node's.
    pub(crate) fn create(dir: &Path) -> Self {
        let disk = DiskId(1);
        let identity = Identity { cluster: CLUSTER, node: 1, disk, created_by: "bench".into() };
        Self::open(dir, Start::Create(identity))
    }

    /// That of a node which goes on.
    pub(crate) fn resume(dir: &Path) -> Self {
        Self::open(dir, Start::Resume(Expected { cluster: CLUSTER, node: 1 }))
    }

    fn open(dir: &Path, start: Start) -> Self {
        let options = Options::new(dir, start, |fatal| panic!("the store stopped: {fatal}"));
        let opened = Store::open::<Replica>(&options, NoObserver).unwrap();
        let last = opened.handle.recovery().last;
        let next = last.map_or(0, |last| last.index + 1);
        Self { log: opened.log, machine: opened.machine, handle: opened.handle, next }
    }

    /// Index of the last entry.
    pub(crate) fn last(&self) -> u64 {
        self.next - 1
    }

    /// Appends entries with one sync, and applies them one by one.
    pub(crate) async fn commit(&mut self, entries: Vec<Vec<u8>>) -> Took {
        let entries: Vec<Entry> = (self.next..).zip(entries).map(entry).collect();
        self.next += entries.len() as u64;
        let began = Instant::now();
        let (sender, synced) = TypeConfig::oneshot();
        self.log.append(entries.clone(), IOFlushed::signal(sender)).await.unwrap();
        synced.await.unwrap().unwrap();
        let mut took = Took { commit: began.elapsed(), applies: Vec::new() };
        for entry in entries {
            let began = Instant::now();
            let one = futures_util::stream::iter([Ok((entry, None))]);
            self.machine.apply(one).await.unwrap();
            took.applies.push(began.elapsed());
        }
        took
    }

    /// Begins to build a snapshot beside whatever goes on.
    pub(crate) async fn begin_snapshot(&mut self) -> tokio::task::JoinHandle<(Snapshot, Duration)> {
        let mut builder = self.machine.get_snapshot_builder().await;
        tokio::spawn(async move {
            let began = Instant::now();
            let snapshot = builder.build_snapshot().await.unwrap();
            (snapshot, began.elapsed())
        })
    }

    /// Forgets the log up to an entry.
    pub(crate) async fn purge(&mut self, index: u64) {
        self.log.purge(log_id(1, 1, index)).await.unwrap();
    }

    /// An orderly stop.
    pub(crate) async fn close(self) {
        self.handle.close().await.unwrap();
    }
}

fn entry((index, data): (u64, Vec<u8>)) -> Entry {
    let payload = Payload::Normal(EntryData::new(data).unwrap());
    Entry { log_id: log_id(1, 1, index), payload }
}
