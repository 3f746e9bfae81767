//! The center at one moment, counted once for all who watch it.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
};

use tandem_cluster::ids::NodeId;
use tandem_proto::api::v1 as api;
use tandem_routing::{
    entity::{Queue, QueueInterval},
    ids::TenantId,
    time::ClusterTime,
};

use super::troubles::{Attention, failing_trunk};
use crate::{
    api::{
        as_of,
        center::{census::Census, retire, sites::sites},
        cluster,
        paging::{Cursor, Look},
        read::View,
    },
    cluster::consensus::Core,
};

/// Queues that a reader gets who does not ask for all.
const WORST: usize = 24;
/// Time between two points of a trend, and how many are kept.
pub(super) const TREND_EVERY_MS: u64 = 15_000;
const TREND_POINTS: usize = 60;

#[derive(Debug, Default)]
pub(super) struct Picture {
    pub(super) as_of: api::AsOf,
    pub(super) utc_ms: u64,
    pub(super) is_cut_off: bool,
    pub(super) cluster: api::ClusterSummary,
    pub(super) all_trunks_fail: bool,
    pub(super) away_sites: Vec<api::AwaySite>,
    pub(super) tenants: BTreeMap<TenantId, TenantPicture>,
}

#[derive(Debug, Default)]
pub(super) struct TenantPicture {
    pub(super) totals: api::Load,
    /// In the order of their names.
    pub(super) queues: Vec<Arc<api::Load>>,
    /// Some of those, in the same order.
    pub(super) worst: Vec<Arc<api::Load>>,
    pub(super) trend: Arc<VecDeque<api::TrendPoint>>,
    pub(super) attention: Vec<api::Attention>,
    lately: QueueInterval,
}

impl Picture {
    /// Counts everything. The trends go on from the picture before.
    pub(super) async fn take(core: &Core, before: &Self, without_relay: &BTreeSet<NodeId>) -> Self {
        // One time for all looks, so that the beginning of a wait comes out the same in every picture.
        let (now, utc_ms) = (core.clock.now(), core.utc().0);
        let index = core.view(|_, applied| applied.map_or(0, |applied| applied.index));
        let (mut census, mut queues, mut count_sites) = (Census::default(), Cursor::Begin, sites());
        let mut tenants: BTreeMap<TenantId, TenantPicture> =
            BTreeMap::from([(TenantId::DEFAULT, <_>::default())]);
        let mut attention = Attention::default();
        let sites = loop {
            let found = core.view(|replica, _| {
                let (view, look) = (View::of_cluster(&replica.0, now), Look::begin());
                let is_counted = census.go_on(view, &look)
                    && queues.each(&look, view.machine.queue().queues(), |row| {
                        tenants.entry(row.tenant).or_default().add(view, row, &census)
                    });
                is_counted.then(|| count_sites(view, &look).ok()).flatten().flatten()
            });
            match found {
                Some(found) => break found,
                None => tokio::task::yield_now().await,
            }
        };
        while !core.view(|replica, _| {
            let view = View::of_cluster(&replica.0, now);
            attention.go_on(view, &Look::begin(), &census.held_too_long, utc_ms)
        }) {
            tokio::task::yield_now().await;
        }
        for (id, calls) in attention.by_tenant() {
            tenants.entry(id).or_default().attention = calls;
        }
        for (id, staff) in &census.tenants {
            let totals = &mut tenants.entry(*id).or_default().totals;
            (totals.agents_ready, totals.agents_logged_in) = (staff.ready, staff.logged_in);
            totals.agents_without_phone = staff.without_phone;
        }
        for (id, tenant) in &mut tenants {
            tenant.finish(before.tenants.get(id), now, utc_ms);
        }
        let nodes = core.store.read(|replica, _| cluster::nodes(&replica.0));
        let mut status = api::StatusReply { nodes, ..<_>::default() };
        cluster::add_raft(core, &mut status);
        status.nodes.retain(|node| node.state != "removed");
        for node in status.nodes.iter_mut().filter(|node| without_relay.contains(&NodeId(node.id)))
        {
            (node.takes_calls, node.takes_calls_why) = ("no".to_owned(), "no-relay".to_owned());
        }
        let (trunks, failing_trunks) = core.view(|replica, _| {
            let trunks = replica.0.queue().trunks();
            (
                trunks.len(),
                trunks.filter_map(|row| failing_trunk(&replica.0, row)).collect::<Vec<_>>(),
            )
        });
        let all_trunks_fail = trunks > 0 && failing_trunks.len() == trunks;
        let is_cut_off = super::is_cut_off(core);
        let as_of = as_of(core, index, now.0);
        let cut_off = is_cut_off || as_of.alone.is_some();
        let quorum = Some(api::Quorum { cut_off, ..cluster::quorum::of(&status.nodes) });
        let cluster = api::ClusterSummary { sites, nodes: status.nodes, quorum, failing_trunks };
        Self {
            as_of,
            utc_ms,
            is_cut_off,
            cluster,
            all_trunks_fail,
            away_sites: cluster::away_sites(core),
            tenants,
        }
    }
}

fn with_figures(load: api::Load, lately: &QueueInterval) -> api::Load {
    api::Load {
        offered: lately.offered.into(),
        answered: lately.answered.into(),
        abandoned: lately.abandoned.into(),
        service_level_ppm: lately.service_level_ppm(),
        speed_of_answer_ms: lately.speed_of_answer().map(|mean| mean.0),
        ..load
    }
}

impl TenantPicture {
    fn add(&mut self, view: View<'_>, row: &Queue, census: &Census) {
        let ((counts, staff), lately) =
            (census.of(row.id), view.machine.queue().counted_lately(row.id));
        let (waiting, answer_within_ms) =
            (counts.waiting() + counts.offered, row.rules.answer_within.0);
        let is_unstaffed = counts.waiting() > 0 && staff.able == 0;
        let is_late = !is_unstaffed && counts.longest_wait_ms > answer_within_ms;
        let load = api::Load {
            queue: row.name.to_string(),
            state: retire::state(view, row).0.to_owned(),
            trouble: if is_unstaffed {
                "unstaffed"
            } else if is_late {
                "late"
            } else {
                ""
            }
            .to_owned(),
            waiting,
            waiting_since_ms: (counts.longest_wait_ms > 0)
                .then(|| view.now.0.saturating_sub(counts.longest_wait_ms)),
            ringing: counts.offered,
            talking: counts.connected,
            callbacks: counts.callbacks,
            agents_ready: staff.ready,
            agents_logged_in: staff.logged_in,
            answer_within_ms,
            ..<_>::default()
        };
        let totals = &mut self.totals;
        totals.waiting += load.waiting;
        totals.waiting_since_ms =
            totals.waiting_since_ms.into_iter().chain(load.waiting_since_ms).min();
        totals.ringing += load.ringing;
        totals.talking += load.talking;
        totals.callbacks += load.callbacks;
        totals.queues += 1;
        totals.queues_late += u32::from(is_late);
        totals.queues_unstaffed += u32::from(is_unstaffed);
        self.lately.add(&lately);
        self.queues.push(Arc::new(with_figures(load, &lately)));
    }

    fn finish(&mut self, before: Option<&Self>, now: ClusterTime, utc_ms: u64) {
        let waited_ms =
            |load: &api::Load| load.waiting_since_ms.map_or(0, |since| now.0.saturating_sub(since));
        self.totals = with_figures(std::mem::take(&mut self.totals), &self.lately);
        self.queues.sort_unstable_by(|one, other| one.queue.cmp(&other.queue));
        self.worst.clone_from(&self.queues);
        // The sort is stable, so quiet queues stay in the order of their names.
        self.worst.sort_by_key(|load| {
            Reverse((
                load.trouble == "unstaffed",
                waited_ms(load) * 100 / load.answer_within_ms.max(1),
                load.waiting,
                load.offered,
            ))
        });
        self.worst.truncate(WORST);
        self.worst.sort_unstable_by(|one, other| one.queue.cmp(&other.queue));

        self.trend = before.map(|before| Arc::clone(&before.trend)).unwrap_or_default();
        if self
            .trend
            .back()
            .is_none_or(|last| last.utc_ms / TREND_EVERY_MS != utc_ms / TREND_EVERY_MS)
        {
            let (trend, api::Load { waiting, agents_ready, abandoned, service_level_ppm, .. }) =
                (Arc::make_mut(&mut self.trend), &self.totals);
            trend.drain(..trend.len().saturating_sub(TREND_POINTS - 1));
            trend.push_back(api::TrendPoint {
                utc_ms,
                waiting: *waiting,
                longest_wait_ms: waited_ms(&self.totals),
                agents_ready: *agents_ready,
                abandoned: *abandoned,
                service_level_ppm: *service_level_ppm,
            });
        }
    }
}
