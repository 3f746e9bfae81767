//! Makes the time right before a leader stamps commands with it (ADR 4).
//!
//! A node that has just started knows only the time of its last entry. A member that kept running knows the cluster's
//! time, and if none has, the hosts' clocks know the date. A leader whose own clock shows no outage asks nobody.

use std::{sync::Arc, time::Duration};

use futures_util::{StreamExt, stream::FuturesUnordered};
use openraft::type_config::async_runtime::watch::WatchReceiver;
use tandem_cluster::{command::Batch, ids::NodeId};
use tandem_proto::cluster::v1 as wire;
use tandem_raft_store::{EntryData, Membership, NodeRecord, StoreHandle};
use tandem_routing::time::{ClusterTime, UtcMillis};

use crate::{
    cluster::{
        replica::{Clock, Raft, Replica, WallClocks, system_utc},
        transport::{Member, Peers, Purpose},
    },
    rpc::peer_client::PeerClient,
};

/// The leader could not commit an entry in time.
#[derive(Debug)]
pub(super) struct TimeUnknown;

/// Learns the time for the batcher.
#[derive(Debug)]
pub(crate) struct Timekeeper {
    pub(crate) member: Member,
    pub(crate) raft: Raft,
    pub(crate) store: StoreHandle<Replica>,
    pub(crate) peers: Peers,
    pub(crate) clock: Arc<Clock>,
    pub(crate) wall_clocks: Arc<WallClocks>,
    /// How long an answer or a commit may take.
    pub(crate) within: Duration,
    /// The latest term in which this node has made the time right.
    pub(crate) learned_in: Option<u64>,
}

impl Timekeeper {
    /// Returns the stamp of the next entry, once the time is right. That takes a while only after an outage.
    pub(super) async fn make_time_right(&mut self) -> Result<ClusterTime, TimeUnknown> {
        let term = self.raft.metrics().borrow_watched().current_term;
        let suspects_outage = self.learned_in != Some(term) && self.differs_from(system_utc());
        if suspects_outage
            || self.store.read(|replica, _| replica.0.is_out_of_reach(self.clock.now()))
        {
            self.apply_earlier_terms(term).await?;
            self.ask_members().await;
            // This node may be the one that has kept running, while the others went on with an earlier time.
            self.clock.suspect_jump();
            while let Some(entry) = self.next_entry() {
                self.commit(&entry).await?;
                // One setting is enough, and a host's clock that races must not keep commands waiting.
                if !entry.envelopes.is_empty() {
                    tracing::warn!(
                        "after an outage, the cluster's clock is set to what most nodes' clocks say"
                    );
                    break;
                }
            }
        }
        self.learned_in = Some(term);
        // A request for a lease can move the clock at any moment, so the stamp is the very time that was checked.
        loop {
            let time = self.clock.now();
            let Some(mark) = self.mark_of_jump(time) else { return Ok(time) };
            self.commit(&mark).await?;
        }
    }

    fn mark_of_jump(&self, time: ClusterTime) -> Option<Batch> {
        let jumped_to = self.clock.jumped_to();
        self.store.read(|replica, _| replica.0.entry_that_marks_jump(jumped_to, time))
    }

    fn differs_from(&self, utc: UtcMillis) -> bool {
        self.store.read(|replica, _| replica.0.clock_differs(self.clock.now(), utc))
    }

    /// Entries that are not applied yet may have a later time, or may have set the clock already.
    async fn apply_earlier_terms(&self, term: u64) -> Result<(), TimeUnknown> {
        let wait = self.raft.wait(Some(self.within));
        let applied = wait.metrics(
            |metrics| metrics.last_applied.is_some_and(|last| last.leader_id.term >= term),
            "an entry of this term",
        );
        applied.await.map_err(unknown)?;
        self.clock.applied(self.store.read(|replica, _| replica.0.now()));
        Ok(())
    }

    fn members(&self) -> Membership {
        self.raft.server_metrics().borrow_watched().membership_config.membership().clone()
    }

    /// Waits for every member, because any may have kept running, or until one's clock confirms the cluster's.
    async fn ask_members(&self) {
        let members = self.members();
        let mut answers = FuturesUnordered::new();
        for (id, record) in members.nodes() {
            if *id != self.member.node.0 {
                answers.push(self.ask(record));
            }
        }
        while let Some(answer) = answers.next().await {
            let Some(answer) = answer else { continue };
            self.clock.heard(ClusterTime(answer.cluster_time_ms));
            self.wall_clocks.note(NodeId(answer.node), UtcMillis(answer.utc_ms));
            if !self.differs_from(UtcMillis(answer.utc_ms)) {
                return;
            }
        }
    }

    /// `None` when the member is out of reach, or runs a release that does not tell its clocks.
    async fn ask(&self, record: &NodeRecord) -> Option<wire::IdentifyReply> {
        let mut client =
            PeerClient::new(self.peers.channel(record.raft_address(), Purpose::Command).ok()?);
        let asking = tokio::time::timeout(self.within, client.identify(wire::IdentifyRequest {}));
        let answer = asking.await.ok()?.ok()?.into_inner();
        (answer.utc_ms > 0 && answer.cluster == self.member.cluster.to_string()).then_some(answer)
    }

    fn agreed(&self) -> Option<UtcMillis> {
        let wall = self.store.read(|replica, _| replica.0.queue().counters().wall);
        let voters = self.members().voter_ids().count();
        self.wall_clocks.agreed(wall.map(|wall| wall.utc_at(self.clock.now())), voters)
    }

    fn next_entry(&self) -> Option<Batch> {
        let (utc, time) = (self.agreed(), self.clock.now());
        self.mark_of_jump(time).or_else(|| {
            self.store
                .read(|replica, _| replica.0.entry_that_mends_time(self.member.node, time, utc))
        })
    }

    async fn commit(&self, entry: &Batch) -> Result<(), TimeUnknown> {
        let bytes = entry.encode().expect("one small command fits a batch");
        let data = EntryData::new(bytes).expect("a batch fits an entry");
        let written = tokio::time::timeout(self.within, self.raft.client_write(data)).await;
        written.map_err(unknown)?.map_err(unknown)?;
        // What happens in the millisecond of a setting is dated by the former clock.
        tokio::time::sleep(Duration::from_millis(1)).await;
        Ok(())
    }
}

fn unknown(error: impl std::fmt::Display) -> TimeUnknown {
    tracing::info!(%error, "this leader takes no commands until it has made the time right");
    TimeUnknown
}
