//! `Center`: the one live stream. A node counts four times a second while somebody watches, and each reader gets what
//! differs from the last picture that it got. A slow reader so skips pictures, and holds up nobody.

mod picture;
mod troubles;

use std::{collections::BTreeSet, pin::Pin, sync::Arc, time::Duration};

use futures_util::{Stream, stream};
use parking_lot::Mutex;
use tandem_cluster::{
    ids::{NodeId, TenantId},
    node::NodeState,
};
use tandem_proto::api::v1 as api;
use tokio::{
    sync::{Notify, watch},
    time::Instant,
};
use tonic::{Request, Response, Status};

use self::picture::{Picture, TREND_EVERY_MS, TenantPicture};
use super::Api;
use crate::{
    cluster::{consensus::Core, status::takes_calls},
    node_config::Config,
    rpc::center_server::Center,
    ticks,
};

pub(super) const TICK: Duration = Duration::from_millis(250);
/// Counting takes long when the processors are busy. Then pictures are so many times that apart, which leaves the time
/// to the calls. Readers take a stream for broken after 2 s.
const APART_TIMES: u32 = 25;
const APART_MAX: Duration = Duration::from_millis(800);
/// A node that has heard no leader for so long tells its readers that it is cut off. An election takes less.
const SILENT_MS_MAX: u64 = 1_200;
const RELAYS_EVERY: Duration = Duration::from_secs(3);

pub(super) type Updates<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

/// Whether what this node shows may be out of date. A node that serves alone decides itself what it shows.
pub(super) fn is_cut_off(core: &Core) -> bool {
    if core.alone.is_serving() {
        return false;
    }
    !core.lease.is_held() || core.leader_silent_ms() > SILENT_MS_MAX.max(core.elections.max_ms)
}

/// The latest picture of a node.
#[derive(Debug, Default)]
pub(super) struct Live {
    pictures: watch::Sender<Arc<Picture>>,
    first_reader: Notify,
    /// The nodes whose relay does not answer.
    without_relay: Mutex<BTreeSet<NodeId>>,
}

impl Live {
    /// The log does not know whether a relay answers, so the nodes are asked for as long as somebody watches.
    pub(super) async fn watch_relays(&self, core: Arc<Core>, config: &Config) {
        let mut ticks = ticks::every(RELAYS_EVERY);
        loop {
            ticks.tick().await;
            if self.pictures.is_closed() {
                self.without_relay.lock().clear();
                continue;
            }
            let asked = core.store.read(|replica, _| {
                let up = replica.0.nodes().iter().filter(|node| node.state == NodeState::Up);
                up.map(|node| node.id).collect()
            });
            let answers = takes_calls::ask(&core, config, asked).await;
            let without = answers.into_iter().filter(|(_, answer)| answer.why == "no-relay");
            *self.without_relay.lock() = without.map(|(node, _)| node).collect();
        }
    }

    /// Takes pictures for ever. Without a reader it takes only those that the trends need.
    pub(super) async fn keep(&self, core: Arc<Core>) {
        let mut ticks = ticks::every(TICK);
        loop {
            ticks.tick().await;
            let (before, began) = (Arc::clone(&self.pictures.borrow()), Instant::now());
            let without_relay = self.without_relay.lock().clone();
            self.pictures
                .send_replace(Arc::new(Picture::take(&core, &before, &without_relay).await));
            let apart = APART_MAX.min(began.elapsed() * APART_TIMES);
            if apart > TICK {
                ticks.reset_at(began + apart);
            }
            if self.pictures.is_closed() {
                tokio::time::timeout(
                    Duration::from_millis(TREND_EVERY_MS),
                    self.first_reader.notified(),
                )
                .await
                .ok();
            }
        }
    }
}

#[tonic::async_trait]
impl Center for Api {
    type WatchStream = Updates<api::CenterUpdate>;

    async fn watch(
        &self,
        request: Request<api::WatchCenterRequest>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        let asked = request.into_inner();
        let reader = Reader {
            tenant: self.tenant(&asked.tenant).await?,
            wants_all_queues: asked.all_queues,
            sees_cluster: self.caller.limit().is_none(),
            node: self.membership.config().node.name.clone(),
            last: None,
        };
        let (place, pictures) =
            (self.streams.place(self.caller.limit())?, self.live.pictures.subscribe());
        self.live.first_reader.notify_one();
        let updates =
            stream::unfold((reader, pictures, place), async |(mut reader, mut pictures, place)| {
                pictures.changed().await.ok()?;
                let picture = Arc::clone(&pictures.borrow_and_update());
                Some((Ok(reader.update(picture)), (reader, pictures, place)))
            });
        Ok(Response::new(Box::pin(updates)))
    }
}

struct Reader {
    tenant: TenantId,
    wants_all_queues: bool,
    sees_cluster: bool,
    node: String,
    last: Option<Arc<Picture>>,
}

impl Reader {
    fn update(&mut self, picture: Arc<Picture>) -> api::CenterUpdate {
        let (last, nothing) = (self.last.replace(Arc::clone(&picture)), TenantPicture::default());
        let before = last.as_ref().map(|last| last.tenants.get(&self.tenant).unwrap_or(&nothing));
        let now = picture.tenants.get(&self.tenant).unwrap_or(&nothing);
        let [old, new] = [before.unwrap_or(&nothing), now]
            .map(|own| if self.wants_all_queues { &own.queues } else { &own.worst });
        let find = |among: &[Arc<api::Load>], load: &api::Load| {
            among.binary_search_by(|other| other.queue.cmp(&load.queue))
        };
        let changed =
            new.iter().filter(|load| find(old, load).ok().and_then(|at| old.get(at)) != Some(load));
        let last_point = before.and_then(|before| before.trend.back());
        let new_points =
            now.trend.iter().rev().take_while(|point| Some(*point) != last_point).count();
        let has_cluster_changed = last.as_ref().is_none_or(|last| last.cluster != picture.cluster);
        api::CenterUpdate {
            as_of: Some(picture.as_of),
            utc_ms: picture.utc_ms,
            node: self.node.clone(),
            cut_off: picture.is_cut_off,
            is_snapshot: last.is_none(),
            totals: before
                .is_none_or(|before| before.totals != now.totals)
                .then(|| now.totals.clone()),
            queues: changed.map(|load| api::Load::clone(load)).collect(),
            gone_queues: old
                .iter()
                .filter(|load| find(new, load).is_err())
                .map(|load| load.queue.clone())
                .collect(),
            trend: now.trend.iter().skip(now.trend.len() - new_points).copied().collect(),
            cluster: (self.sees_cluster && has_cluster_changed).then(|| picture.cluster.clone()),
            away_sites: if self.sees_cluster { picture.away_sites.clone() } else { Vec::new() },
            attention: now.attention.clone(),
            all_trunks_fail: picture.all_trunks_fail,
        }
    }
}
