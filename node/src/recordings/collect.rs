//! Fetches captured pieces from every relay while calls are recorded, and writes them to their files.
//!
//! A piece is written as soon as it comes, so a second site has it within two seconds. Files are synced only now and
//! then, because each sync also delays the log's. The relay keeps each piece until then.
//!
//! A node without a majority also takes what its site's relays hold for keepers at other sites. Those may be the only
//! keepers, and a relay does not keep their pieces until a long cut ends.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    sync::Arc,
    time::{Duration, Instant},
};

use tandem_cluster::{
    calls::leg::Endpoint,
    ids::{ContactId, NodeId, Ordinal},
    machine::Machine,
    node::{Node, NodeState},
    recording::{DAY_MS, Recording},
};
use tandem_proto::{cluster::v1::StoredPiece, relay::v1 as wire};
use tandem_routing::{name::Name, time::Millis};
use tokio::task::JoinSet;
use tonic::Status;

use super::{Store, file, spans};
use crate::{
    background::Stopping,
    cluster::{consensus::Core, storage::GROUP, transport::Purpose},
    recording_folder::{FileId, Kind},
    rpc::relay_client::RelayClient,
    ticks,
};

const ASK_EVERY: Duration = Duration::from_millis(250);
const ASK_WITHIN: Duration = Duration::from_secs(3);
const SYNC_EVERY: Duration = Duration::from_secs(5);
/// After the last recording, the relays are asked for so long, so that they learn of the last sync.
const ASK_ON_FOR: Duration = Duration::from_secs(15);
/// A node that has no lease for so long stands in for other keepers. An election is shorter, and makes no third copies.
const CUT_OFF_AFTER: Duration = Duration::from_secs(10);

/// A failure may pass, as when too many files are open.
const WRITE_TRIES: u32 = 4;

/// What has become of one relay's pieces.
#[derive(Debug, Default)]
struct Written {
    unsynced: BTreeSet<FileId>,
    /// Writes that have failed since the last good one.
    failures: u32,
}

/// What the log says of a recording whose pieces have come.
#[derive(Debug, PartialEq, Eq)]
struct Known {
    about: Vec<u8>,
    /// Another queue may have lengthened its keeping. The file must say that too, for a restored catalog goes by it.
    may_have_changed: bool,
    /// Where the relay's audio stops counting.
    end: Millis,
}

impl Known {
    fn of(row: &Recording, relay: &Name) -> Self {
        let may_have_changed = row.scenes.len() > 1;
        Self { about: row.about.in_file(), may_have_changed, end: row.end_at(relay) }
    }
}

/// The pieces that one relay holds for one keeper.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Source {
    relay: Name,
    control: Endpoint,
    keeper: NodeId,
}

fn sources(machine: &Machine, own: NodeId, is_cut_off: bool) -> BTreeSet<Source> {
    let own_site = machine.nodes().get(&own).map(|node| node.site);
    let is_here = |node: &Node| Some(node.site) == own_site;
    // A relay outlives its node, and may carry calls also when that was removed.
    let is_used = |node: &&Node| match node.state {
        NodeState::Removed { since } => machine.now().since(since).0 < DAY_MS,
        _ => true,
    };
    let mut sources = BTreeSet::new();
    for node in machine.nodes().iter().filter(is_used) {
        let Some(relay) = &node.relay else { continue };
        let is_far = |other: &&Node| is_cut_off && is_here(node) && !is_here(other);
        let far = machine.nodes().iter().filter(|other| other.is_member()).filter(is_far);
        sources.extend(far.map(|other| other.id).chain([own]).map(|keeper| Source {
            relay: relay.id.clone(),
            control: relay.control.clone(),
            keeper,
        }));
    }
    sources
}

impl Store {
    pub(super) async fn keep_collecting(self: &Arc<Self>, core: &Arc<Core>) {
        let (mut checks, mut needed_at) = (ticks::every(ASK_EVERY), None);
        let mut leased_at = Instant::now();
        let mut tasks: BTreeMap<Source, Stopping> = BTreeMap::new();
        loop {
            checks.tick().await;
            if core.lease.is_held() {
                leased_at = Instant::now();
            }
            let is_cut_off = core.alone.is_serving() || leased_at.elapsed() > CUT_OFF_AFTER;
            let sources = core.view(|replica, _| {
                if !replica.0.recordings().is_empty() {
                    needed_at = Some(Instant::now());
                }
                if needed_at.is_none_or(|at| at.elapsed() > ASK_ON_FOR) {
                    return BTreeSet::new();
                }
                sources(&replica.0, core.member.node, is_cut_off)
            });
            tasks.retain(|source, task| sources.contains(source) && !task.0.is_finished());
            self.collected.lock().retain(|source, _| sources.contains(source));
            for source in sources {
                tasks.entry(source.clone()).or_insert_with(|| {
                    self.collected.lock().insert(source.clone(), Instant::now());
                    let collecting = Arc::clone(self).collect_from(Arc::clone(core), source);
                    Stopping(tokio::spawn(collecting).abort_handle())
                });
            }
        }
    }

    /// Returns when this node has what the relays had at the call, as far as they answer.
    pub(super) async fn until_collected(&self) {
        let asked = Instant::now();
        while self.collected.lock().values().any(|until| *until < asked)
            && asked.elapsed() < 2 * ASK_WITHIN
        {
            tokio::time::sleep(ASK_EVERY / 2).await;
        }
    }

    async fn collect_from(self: Arc<Self>, core: Arc<Core>, source: Source) {
        let mut asked = wire::CollectRequest { node: source.keeper.0, ..Default::default() };
        let (mut written, mut synced_at) = (Written::default(), Instant::now());
        // A sync of hundreds of files takes long, and pieces must go on arriving meanwhile.
        let mut syncing = JoinSet::new();
        loop {
            let began = Instant::now();
            let collected = self.collect_once(&core, &source, &mut asked, &mut written).await;
            match syncing.try_join_next().map(|ended| ended?) {
                Some(Ok((incarnation, received))) if incarnation == asked.incarnation => {
                    asked.synced = received
                }
                Some(Err(error)) => {
                    self.note_failure(&error);
                    asked.received = asked.synced;
                }
                _ => {}
            }
            if syncing.is_empty() && synced_at.elapsed() >= SYNC_EVERY {
                let (ids, files) = (std::mem::take(&mut written.unsynced), Arc::clone(&self.files));
                let reached = (asked.incarnation.clone(), asked.received);
                syncing.spawn_blocking(move || {
                    ids.into_iter().try_for_each(|id| files.sync(id)).map(|()| reached)
                });
                synced_at = Instant::now();
            }
            match collected {
                Ok(true) => continue,
                Ok(false) => {}
                Err(status) => {
                    tracing::debug!(relay = %source.relay, %status, "a relay's recordings were not collected")
                }
            }
            self.collected.lock().insert(source.clone(), began);
            tokio::time::sleep_until((began + ASK_EVERY).into()).await;
        }
    }

    /// True when more pieces wait.
    async fn collect_once(
        &self,
        core: &Core,
        Source { relay, control, keeper }: &Source,
        asked: &mut wire::CollectRequest,
        written: &mut Written,
    ) -> Result<bool, Status> {
        let channel = core
            .peers
            .channel(&control.to_string(), Purpose::Captures)
            .map_err(super::unavailable)?;
        // Another keeper's pieces stay at the relay, so that it gets them after a short cut.
        let is_own = *keeper == core.member.node;
        let request =
            wire::CollectRequest { synced: if is_own { asked.synced } else { 0 }, ..asked.clone() };
        let reply =
            tokio::time::timeout(ASK_WITHIN, RelayClient::new(channel).collect(request)).await;
        let wire::CollectReply { incarnation, pieces, has_more } =
            reply.map_err(super::unavailable)??.into_inner();
        if incarnation != asked.incarnation {
            *asked = wire::CollectRequest { node: asked.node, incarnation, received: 0, synced: 0 };
        }
        let Some(last) = pieces.last().map(|piece| piece.number) else { return Ok(false) };
        let mut by_contact: BTreeMap<ContactId, Vec<StoredPiece>> = BTreeMap::new();
        for wire::CapturedPiece { recording, take, start, samples, audio, .. } in pieces {
            let contact = ContactId { group: GROUP, ordinal: Ordinal(recording) };
            by_contact.entry(contact).or_default().push(StoredPiece {
                take,
                start,
                samples,
                audio,
            });
        }
        let abouts = || -> Vec<Option<Known>> {
            core.view(|replica, _| {
                let (machine, own) = (&replica.0, replica.0.nodes().get(&core.member.node));
                let may_keep = |row: &&Recording| {
                    is_own || own.is_some_and(|own| machine.may_keep(row.about.tenant, own))
                };
                let rows =
                    by_contact.keys().map(|id| machine.recordings().get(id).filter(may_keep));
                rows.map(|row| row.map(|row| Known::of(row, relay))).collect()
            })
        };
        // A recording that this node does not know has just begun, or is stored already and may have been erased.
        if is_own && abouts().contains(&None) {
            core.catch_up().await.map_err(super::unavailable)?;
        }
        let work: Vec<_> = abouts()
            .into_iter()
            .zip(by_contact)
            .filter_map(|(known, (id, pieces))| {
                let Known { about, may_have_changed, end } = known?;
                let mut pieces = spans::up_to(pieces, end);
                pieces.extend(may_have_changed.then(|| file::about_piece(&about)));
                Some((Kind::Call.of(id), about, pieces))
            })
            .collect();
        written.unsynced.extend(work.iter().map(|(id, ..)| *id));
        let writing = self.on_disk(move |files| {
            files.folder.check_room()?;
            // One file that fails must not keep the others from their pieces.
            work.into_iter()
                .map(|(id, about, pieces)| files.append(id, &about, pieces))
                .fold(Ok(()), io::Result::and)
        });
        match writing.await {
            Ok(()) => written.failures = 0,
            Err(error) => {
                self.note_failure(&error);
                written.failures += 1;
                if written.failures < WRITE_TRIES {
                    return Ok(false);
                }
                // The other keeper has what could not be written here, and the log now chooses a third.
            }
        }
        asked.received = last;
        Ok(has_more)
    }
}
