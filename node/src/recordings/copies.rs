//! Compares the copies of a recording at all nodes, makes two whole ones, and reports them to the log.

use std::time::Duration;

use futures_util::{StreamExt, future::join_all, stream};
use tandem_cluster::{
    ids::{ContactId, NodeId},
    limits::{SCENES_MAX, STORED_PER_COMMAND_MAX},
    machine::Machine,
    recording::{
        About, Progress, RecordingCommand, Scene,
        catalog::{Entry, Made, Stored},
        monitoring::Consent,
    },
};
use tandem_proto::{api::v1::ResealReply, cluster::v1 as wire};
use tandem_routing::{name::CallerNumber, time::Millis};
use tonic::Status;

use super::{
    Store,
    service::{Pieces, ask},
    spans, unavailable,
};
use crate::{
    cluster::{consensus::Core, storage::catalog},
    recording_folder::{FileId, Kind},
    ticks,
    view::paging::{Cursor, Look},
};

const FINISH_EVERY: Duration = Duration::from_secs(1);
/// The relay hears of a call's end after the log, and only then cuts the last piece.
const LAST_PIECE_WITHIN: Millis = Millis(1_000);
/// Reading a whole file takes this long at most, and so does copying it between continents.
const INSPECT_WITHIN: Duration = Duration::from_secs(30);
const FETCH_WITHIN: Duration = Duration::from_secs(600);
const REPORT_WITHIN: Duration = Duration::from_secs(5);
/// Recordings whose copies are compared at once, and in one round.
const AT_ONCE: usize = 32;
const PER_ROUND: usize = 512;

/// From where keepers fetch what they lack.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Sources {
    Nodes,
    NodesAndStorage,
}

pub(super) fn running_nodes(machine: &Machine) -> Vec<NodeId> {
    machine.nodes().iter().filter(|node| node.is_up()).map(|node| node.id).collect()
}

/// Recordings that have ended, and that this node settles. A merge brings a whole stint's, so this takes short looks.
/// Each comes with the length that it may have at most, by the wall clock.
async fn due_here(core: &Core) -> Vec<(Made, Millis)> {
    let (now, leader) = (core.clock.now(), core.leader());
    let (mut cursor, mut due) = (Cursor::Begin, Vec::new());
    loop {
        let is_seen = core.store.read(|replica, _| {
            let is_up = |node: &NodeId| replica.0.nodes().get(node).is_some_and(|row| row.is_up());
            cursor.each(&Look::begin(), replica.0.recordings(), |row| {
                if let Progress::Ended { at } = row.progress
                    && now.since(at) >= LAST_PIECE_WITHIN
                    && row.keepers.iter().copied().find(is_up).or(leader) == Some(core.member.node)
                    && due.len() < PER_ROUND
                {
                    let lasted = Millis(replica.0.utc_at(at).0.saturating_sub(row.about.began.0));
                    // A former relay may have missed a pause.
                    let has_moved = row.relays.len() > 1;
                    due.push((row.made(now), if has_moved { row.before } else { lasted }));
                }
            })
        });
        if is_seen || due.len() == PER_ROUND {
            return due;
        }
        tokio::task::yield_now().await;
    }
}

/// A caller can decline while they wait or hear the notice. The state forgets that when they hang up.
fn may_be_declined(machine: &Machine, made: &Made) -> bool {
    let oversight = machine.monitorings().get(&made.about.contact);
    let has_listened = made.scenes.len() == SCENES_MAX
        || matches!(made.scenes.last(), Some((_, Scene::Queue(_) | Scene::Flow)));
    oversight.is_some_and(|row| row.consent == Consent::Declined)
        || has_listened && machine.queue().has_decline_key(made.about.tenant)
}

impl Store {
    /// The copies at the running nodes that answer in time, the fullest first. Among equals this node's is first.
    pub(super) async fn copies(
        &self,
        core: &Core,
        id: FileId,
        within: Duration,
    ) -> Vec<(NodeId, wire::StoredCopy)> {
        let mut nodes = core.store.read(|replica, _| running_nodes(&replica.0));
        // A lone node would only wait for the others in vain.
        let is_cut_off = core.alone.is_serving() && !core.lease.is_held();
        nodes.retain(|node| *node != core.member.node && !is_cut_off);
        let inspect = async |node: NodeId| {
            let asking = ask!(self, core, node, inspect, id.into());
            Some((node, tokio::time::timeout(within, asking).await.ok()?.ok()?))
        };
        let answers = join_all([core.member.node].into_iter().chain(nodes).map(inspect)).await;
        let mut copies: Vec<_> =
            answers.into_iter().flatten().filter(|(_, copy)| copy.pieces > 0).collect();
        copies.sort_by_key(|(_, copy)| std::cmp::Reverse(copy.pieces));
        copies
    }

    /// The pieces of a recording from its storage, or else of the fullest copy that opens; `None` when no node that answers
    /// has one.
    pub(crate) async fn pieces(
        &self,
        core: &Core,
        contact: ContactId,
        entry: &Entry,
    ) -> Result<Option<Pieces>, Status> {
        let (id, mut failure) = (Kind::Call.of(contact), None);
        if entry.in_storage().is_some() {
            match self.pieces_in_storage(core, contact, entry).await {
                Err(status) => failure = Some(status),
                found => return found,
            }
        }
        let mut copies = self.copies(core, id, INSPECT_WITHIN).await;
        if let Some(sent) = entry.in_storage() {
            // A node that was away may still have a part of it, which must not pass for the whole.
            let gaps = |copy| spans::length_of(&spans::stored(copy, sent.length, Vec::new()).gaps);
            let whole: Vec<_> = copies
                .iter()
                .filter(|(_, copy)| gaps(copy) <= spans::length_of(&sent.gaps))
                .cloned()
                .collect();
            copies = whole;
        }
        // A third copy is removed once two keepers have theirs, and that may be just after it was counted.
        for (node, _) in copies {
            let opening = async {
                let mut pieces = self.pieces_at(core, node, id).await?;
                let first = pieces.next().await.transpose()?;
                Ok(stream::iter(first.map(Ok)).chain(pieces).boxed())
            };
            match opening.await {
                Ok(pieces) => return Ok(Some(pieces)),
                Err(status) => failure = Some(status),
            }
        }
        if entry.in_storage().is_none() {
            // The nodes remove their copies once it is sent, and that may have been just now.
            let later = catalog::settled_entry(&core.store, contact).await.map_err(unavailable)?;
            if let Some(later) = later.filter(|later| later.in_storage().is_some()) {
                return self.pieces_in_storage(core, contact, &later).await;
            }
        }
        failure.map_or(Ok(None), Err)
    }

    /// Settles a recording that has just ended. `None` when that must be tried again.
    async fn finish(&self, core: &Core, made: &Made, lasted: Millis) -> Option<Stored> {
        let (best, copies) = self.gather(core, made, Sources::Nodes).await;
        // The relay may have missed the end that a caller has asked for.
        let may_be_longer = || !core.store.read(|replica, _| may_be_declined(&replica.0, made));
        let length = Some(spans::true_length(&best, made.length, lasted))
            .filter(|length| *length > made.length && may_be_longer())
            .unwrap_or(made.length);
        let longer = || {
            // The catalog has the number already, unless the caller has been erased since.
            let about = About { caller: CallerNumber::default(), ..made.about.clone() };
            RecordingCommand::Adopt(Made { about, length, scenes: made.scenes.clone() })
        };
        let is_noted = length == made.length || self.report(core, longer()).await;
        is_noted.then(|| spans::stored(&best, length, copies))
    }

    pub(super) async fn settle(&self, core: &Core, made: &Made) -> Stored {
        let (best, copies) = self.gather(core, made, Sources::Nodes).await;
        spans::stored(&best, made.length, copies)
    }

    pub(super) async fn settle_with_storage(&self, core: &Core, made: &Made) -> Stored {
        let (best, copies) = self.gather(core, made, Sources::NodesAndStorage).await;
        spans::stored(&best, made.length, copies)
    }

    /// Gives two nodes every piece that any node has. Returns that copy, and the nodes that have it.
    async fn gather(
        &self,
        core: &Core,
        made: &Made,
        sources: Sources,
    ) -> (wire::StoredCopy, Vec<NodeId>) {
        let id = Kind::Call.of(made.about.contact);
        let mut copies = self.copies(core, id, INSPECT_WITHIN).await;
        let holders: Vec<NodeId> = copies.iter().map(|(node, _)| *node).collect();
        let keepers = core
            .store
            .read(|replica, _| replica.0.keepers_for(made.about.tenant, id.contact, &holders));
        let are_alike = copies.iter().all(|(_, copy)| copy.fingerprint == copies[0].1.fingerprint);
        let fetch = async |node: NodeId| {
            let request = wire::FetchRequest {
                file: Some(id.into()),
                from_nodes: holders.iter().map(|node| node.0).collect(),
                from_storage: sources == Sources::NodesAndStorage,
            };
            Some((
                node,
                tokio::time::timeout(FETCH_WITHIN, ask!(self, core, node, fetch, request))
                    .await
                    .ok()?
                    .ok()?,
            ))
        };
        let lacking = keepers.iter().filter(|node| {
            sources == Sources::NodesAndStorage
                || !(holders.is_empty() || are_alike && holders.contains(node))
        });
        for (node, copy) in join_all(lacking.map(|node| fetch(*node))).await.into_iter().flatten() {
            copies.retain(|(other, _)| *other != node);
            copies.push((node, copy));
        }
        let best = copies
            .iter()
            .map(|(_, copy)| copy)
            .max_by_key(|copy| copy.pieces)
            .cloned()
            .unwrap_or_default();
        let mut whole: Vec<NodeId> = copies
            .iter()
            .filter(|(_, copy)| copy.fingerprint == best.fingerprint)
            .map(|(node, _)| *node)
            .collect();
        // Further copies are given up only when the chosen keepers have theirs.
        let is_short =
            core.store.read(|replica, _| replica.0.is_short_of_copies(made.about.tenant, &keepers));
        if !is_short && keepers.iter().all(|node| whole.contains(node)) {
            whole = keepers;
        }
        whole.sort_unstable();
        (best, whole)
    }

    /// False when the log has not taken it. The next round tries again.
    pub(super) async fn report(&self, core: &Core, command: RecordingCommand) -> bool {
        // What this node has found may be about a call that has gone on in its stint.
        if core.alone.is_serving() {
            return false;
        }
        let report = core.propose(command.into(), REPORT_WITHIN).await;
        let is_taken = matches!(report, Ok(Ok(_)));
        if !is_taken {
            tracing::debug!(?report, "the log has not taken a report about recordings");
        }
        is_taken
    }

    /// Settles the recordings that have ended. Each has one node for that: its first running keeper, or else the leader.
    pub(super) async fn keep_finishing(&self, core: &Core) {
        let mut rounds = ticks::every(FINISH_EVERY);
        loop {
            rounds.tick().await;
            if !core.lease.is_held() || core.alone.is_serving() {
                continue;
            }
            let due = due_here(core).await;
            let settling: Vec<_> = due
                .iter()
                .map(|(made, lasted)| async move {
                    Some((made.about.contact, self.finish(core, made, *lasted).await?))
                })
                .collect();
            let settled: Vec<_> = stream::iter(settling).buffer_unordered(AT_ONCE).collect().await;
            let settled: Vec<_> = settled.into_iter().flatten().collect();
            for some in settled.chunks(STORED_PER_COMMAND_MAX) {
                self.report(core, RecordingCommand::ReportStored(some.to_vec())).await;
            }
        }
    }

    /// Has every member carry out a recording's erasures now. Returns those that have not, and will when they sweep.
    pub(crate) async fn erase_everywhere(
        &self,
        core: &Core,
        contact: ContactId,
        within: Duration,
    ) -> Vec<NodeId> {
        let erase = async |node: NodeId| {
            let asking = ask!(self, core, node, erase, Kind::Call.of(contact).into());
            let is_done =
                core.is_up(node) && matches!(tokio::time::timeout(within, asking).await, Ok(Ok(_)));
            (!is_done).then_some(node)
        };
        join_all(core.others().into_iter().chain([core.member.node]).map(erase))
            .await
            .into_iter()
            .flatten()
            .collect()
    }

    /// Has every member seal the keys of its files with the cluster key in use, and counts them.
    pub(crate) async fn reseal_everywhere(
        &self,
        core: &Core,
        counts: &mut ResealReply,
    ) -> Result<(), Status> {
        let nodes = core.others().into_iter().chain([core.member.node]);
        for done in join_all(nodes.map(|node| self.reseal_at(core, node))).await {
            let done = done?;
            counts.resealed += done.resealed;
            counts.unchanged += done.unchanged;
            counts.unreadable += done.unreadable;
        }
        self.reseal_storages(core).await
    }

    async fn reseal_at(&self, core: &Core, node: NodeId) -> Result<ResealReply, Status> {
        let (mut next, mut counts) = (Some(0), ResealReply::default());
        while let Some(from_folder) = next {
            let reply = ask!(self, core, node, reseal_files, wire::ResealFilesRequest { from_folder }).await.map_err(|status| {
                Status::unavailable(format!("{node} has not sealed all its recordings anew ({}); keep the former key, and try again", status.message()))
            })?;
            counts.resealed += reply.resealed;
            counts.unchanged += reply.unchanged;
            counts.unreadable += reply.unreadable;
            next = reply.next_folder;
        }
        Ok(counts)
    }
}
