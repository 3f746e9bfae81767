//! Follows the stream that consoles read, so that a screen which stays open costs its node no lists.

use std::{collections::BTreeMap, time::Duration};

use tandem_node::rpc::center_client::CenterClient;
use tandem_proto::api::v1 as api;
use tokio::{sync::watch, time::timeout};

use super::view::Center;
use crate::connect::Session;

/// A node says something at least once a second.
const SILENT: Duration = Duration::from_secs(2);

/// What the stream has said so far.
#[derive(Debug, Clone, Default)]
pub(super) struct Seen {
    now_ms: u64,
    sites: Vec<api::Site>,
    queues: BTreeMap<String, api::Load>,
}

/// What is seen, or `None` while no node sends it that hears a majority or serves alone; and the work of following, which never ends.
pub(super) fn follow(
    session: &Session,
) -> (watch::Receiver<Option<Seen>>, impl Future<Output = ()>) {
    let (seen, receiver) = watch::channel(None);
    let following = async move {
        for node in session.nodes().iter().cycle() {
            // `top` asks in its old way meanwhile, and that says what is wrong.
            follow_at(session, node, &seen).await;
            seen.send_replace(None);
            tokio::time::sleep(SILENT).await;
        }
    };
    (receiver, following)
}

async fn follow_at(
    session: &Session,
    node: &str,
    seen: &watch::Sender<Option<Seen>>,
) -> Option<()> {
    let mut client = CenterClient::new(session.lasting(session.open(node).await.ok()?));
    let request =
        api::WatchCenterRequest { tenant: session.tenant(), all_queues: true, ..<_>::default() };
    let mut updates = timeout(SILENT, client.watch(request)).await.ok()?.ok()?.into_inner();
    loop {
        let update = timeout(SILENT, updates.message())
            .await
            .ok()?
            .ok()?
            .filter(|update| !update.cut_off)?;
        seen.send_modify(|seen| {
            let seen = seen.get_or_insert_default();
            seen.now_ms = update.as_of.unwrap_or_default().cluster_time_ms;
            if let Some(cluster) = update.cluster {
                seen.sites = cluster.sites;
            }
            seen.queues.retain(|name, _| !update.gone_queues.contains(name));
            seen.queues.extend(update.queues.into_iter().map(|load| (load.queue.clone(), load)));
        });
    }
}

impl Seen {
    pub(super) fn into_center(self, status: api::StatusReply) -> Center {
        let row = |load: api::Load| {
            let api::Load { offered, abandoned, service_level_ppm, .. } = load;
            let lately = api::QueueInterval {
                queue: load.queue.clone(),
                offered,
                abandoned,
                service_level_ppm,
                ..<_>::default()
            };
            let status = api::QueueStatus {
                queue: Some(api::Queue { name: load.queue, ..<_>::default() }),
                state: load.state,
                waiting: load.waiting.saturating_sub(load.ringing),
                offered: load.ringing,
                longest_wait_ms: load
                    .waiting_since_ms
                    .map_or(0, |since| self.now_ms.saturating_sub(since)),
                connected: load.talking,
                agents_ready: load.agents_ready,
                agents_logged_in: load.agents_logged_in,
                ..<_>::default()
            };
            (status, lately)
        };
        let (queues, lately) = self.queues.into_values().map(row).unzip();
        Center::new(status, self.sites, queues, lately, "last hour")
    }
}
