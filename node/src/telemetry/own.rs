//! Metrics of this node's consensus and disk, and of its serving alone.

use openraft::type_config::async_runtime::watch::WatchReceiver;
use tandem_cluster::outgoing::emergency::EmergencyKind;
use tandem_common::telemetry::Page;
use tandem_raft_store::LogId;

use crate::{
    cluster::{consensus::Core, status::followers, transport::micros},
    metrics as m,
    node_config::Config,
};

/// Makes the series exist that alerts ask for before they have counted anything: a rate sees no step from nothing to 1.
pub(super) fn announce(config: &Config) {
    for metric in [
        m::TAKEOVERS_LOST,
        m::BUGS,
        m::SIP_MALFORMED,
        m::SIP_DROPPED,
        m::CALLS_ACCEPTED,
        m::REGISTRATIONS_REFUSED,
        m::PHONE_FAILURES,
        m::AUDIO_REFUSED,
    ] {
        metric.add(&[], 0);
    }
    for (metric, values) in [
        (m::UNDECIDED, &["not-done", "unknown", "overloaded"][..]),
        (m::MEDIA_MOVES, &["planned", "relay-lost"]),
        (m::SIP_OVER_RATE, &["INVITE", "REGISTER"]),
        (m::ASKS, &["answered", "failed"]),
        (m::EMERGENCY_CALLS, &EmergencyKind::ALL.map(EmergencyKind::word)),
        (m::EMERGENCY_CALLS_FAILED, &EmergencyKind::ALL.map(EmergencyKind::word)),
        (m::WEBHOOK_REQUESTS, &["acknowledged", "failed"]),
        (m::API_REFUSED, &crate::access::notes::Refused::ALL.map(|why| why.label())),
        (m::SPANS, &["sent", "dropped"]),
    ] {
        values.iter().for_each(|value| metric.add(&[value], 0));
    }
    m::CALLS_REFUSED.add(&["", "403"], 0);
    for trunk in &config.sip.trunk {
        m::CALLS_REFUSED.add(&[&trunk.name, "503"], 0);
    }
    m::EVENT_READERS.gauge(&[]).increment(0);
    m::TAKEOVER.announce(&[]);
    ["call", "answer", "hang-up"].iter().for_each(|event| m::DECISION.announce(&[event]));
}

/// Where this node stands in the log.
#[derive(Debug, Clone, Copy)]
pub(super) struct Position {
    term: u64,
    last: u64,
    applied: u64,
    pub(super) unapplied: u64,
}

impl Position {
    pub(super) fn of(core: &Core) -> Self {
        let raft = core.raft.metrics();
        let raft = raft.borrow_watched();
        let index = |id: &Option<LogId>| id.map_or(0, |id| id.index);
        let applied = index(&raft.last_applied);
        Self {
            term: raft.current_term,
            last: raft.last_log_index.unwrap_or_default(),
            applied,
            unapplied: index(&raft.cluster_committed).saturating_sub(applied),
        }
    }
}

pub(super) fn read(core: &Core, page: &mut Page) {
    consensus(core, page);
    disk(core, page);
    alone(core, page);
    let deadline = core.store.read(|replica, _| replica.0.next_deadline());
    let now = core.clock.now();
    page.millis(&m::DECISION_OVERDUE, &[], deadline.map_or(0, |due| now.since(due).0));
    if let Some(offset_ms) = core.clock_offset_ms() {
        page.set(&m::CLOCK_OFFSET, &[], offset_ms as f64 / 1e3);
    }
}

fn alone(core: &Core, page: &mut Page) {
    let report = core.alone_report();
    let alone_ms = report.map_or(0, |report| core.utc().0.saturating_sub(report.since.0));
    page.flag(&m::ALONE, &[], report.is_some());
    page.millis(&m::ALONE_TIME, &[], alone_ms);
    page.number(&m::ALONE_UNMERGED, &[], report.map_or(0, |report| report.unmerged_contacts));
}

fn consensus(core: &Core, page: &mut Page) {
    let (position, leads) = (Position::of(core), core.raft.is_leader());
    page.flag(&m::IS_LEADER, &[], leads);
    page.millis(&m::LEADER_SILENT, &[], core.leader_silent_ms());
    page.flag(&m::LEASE, &[], core.lease.is_held());
    page.number(&m::TERM, &[], position.term);
    page.number(&m::APPLIED, &[], position.applied);
    page.number(&m::APPLY_LAG, &[], position.unapplied);
    let others = followers::known(core).into_iter().filter(|it| it.node != core.member.node.0);
    for other in others {
        let name = core.store.read(|replica, _| {
            let row = replica.0.nodes().iter().find(|row| row.id.0 == other.node);
            row.map(|row| row.name.clone())
        });
        let Some(name) = name else { continue };
        if leads {
            page.number(
                &m::FOLLOWER_LAG,
                &[name.as_str()],
                position.last.saturating_sub(other.matched),
            );
        }
        if other.round_trip_us > 0 {
            page.micros(&m::PEER_ROUND_TRIP, &[name.as_str()], other.round_trip_us);
        }
    }
}

fn disk(core: &Core, page: &mut Page) {
    let counters = core.store.counters();
    page.number(&m::ENTRIES, &[], counters.entries);
    page.number(&m::SNAPSHOTS, &["built"], counters.snapshots_built);
    page.number(&m::SNAPSHOTS, &["installed"], counters.snapshots_installed);
    page.number(&m::DISK_SYNCS, &[], counters.syncs);
    page.number(&m::DISK_WRITTEN, &[], counters.entry_bytes);
    page.number(&m::DISK_QUEUED, &[], counters.queue_bytes);
    if let Ok(bytes) = core.store.buffer_bytes() {
        page.number(&m::DISK_BUFFERS, &[], bytes);
    }
    let fitness = core.health.of(core.member.node).unwrap_or_default();
    page.micros(&m::DISK_SYNC, &[], micros(fitness.sync).max(counters.sync_us_pending));
    if let Some(room) = fitness.room {
        page.number(&m::DISK_FREE, &[], room.free);
        page.number(&m::DISK_SIZE, &[], room.total);
    }
}
