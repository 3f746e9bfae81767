//! Another relay: its address, its flows, and the connection to it that is in use.

use std::{
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU32, Ordering},
    },
};

use parking_lot::Mutex;
use tandem_proto::relay::v1::LinkStatus;
use tandem_rtp::{
    ids::{LegId, RelayId},
    link::{FlowId, FlowKind, Route},
    time::MonotonicTime,
};
use tokio::sync::Notify;

use super::{
    connection::{self, Established},
    detour::Detour,
    outbox::Outbox,
};
use crate::clock::RelayClock;

/// Another relay, and what is known of the way to it.
pub(super) struct LinkPeer {
    pub(super) relay: RelayId,
    pub(super) address: Mutex<Option<SocketAddr>>,
    /// Rings when the address changed or the first flow came.
    pub(super) wake: Notify,
    flows: AtomicU32,
    /// What a third relay's datagrams carry when we are to pass them on to this one.
    pub(super) route: Route,
    /// True when the node has named this relay, so that the link stands also without flows.
    pub(super) is_neighbour: AtomicBool,
    /// True while a ping is overdue. A link that fails in one direction takes twice as long to end.
    pub(super) is_doubted: AtomicBool,
    pub(super) detour: Detour,
    pub(super) outbox: Outbox,
    current: Mutex<Current>,
}

/// The connection in use.
#[derive(Default)]
struct Current {
    connection: Option<quinn::Connection>,
    incarnation: u64,
    lost_before: u64,
    sent_before: u64,
    last_down: String,
}

impl Current {
    fn keep_counts_of(&mut self, ended: &quinn::Connection) {
        let path = ended.stats().path;
        self.lost_before += path.lost_packets;
        self.sent_before += path.sent_packets;
    }
}

/// A session's share of a link; given back when dropped.
pub struct LinkFlow {
    peer: Arc<LinkPeer>,
}

impl LinkPeer {
    pub(super) fn new(
        relay: &RelayId,
        route: Route,
        clock: RelayClock,
        flows_max: u32,
    ) -> Arc<Self> {
        Arc::new(Self {
            relay: relay.clone(),
            address: Mutex::new(None),
            wake: Notify::new(),
            flows: AtomicU32::new(0),
            route,
            is_neighbour: AtomicBool::new(false),
            is_doubted: AtomicBool::new(false),
            detour: Detour::default(),
            outbox: Outbox::new(clock, flows_max),
            current: Mutex::new(Current::default()),
        })
    }

    /// Takes one of at most `flows_max` shares of the link.
    pub(super) fn take_flow(self: Arc<Self>, flows_max: u32) -> Option<LinkFlow> {
        let taken = self.flows.fetch_update(Ordering::AcqRel, Ordering::Acquire, |flows| {
            (flows < flows_max).then_some(flows + 1)
        });
        // A flow gives its share back when it is dropped, so none is made without one.
        taken.is_ok().then(|| LinkFlow { peer: self })
    }

    pub(super) fn flows(&self) -> u32 {
        self.flows.load(Ordering::Acquire)
    }

    pub(super) fn is_needed(&self) -> bool {
        self.flows() > 0 || self.is_neighbour.load(Ordering::Acquire)
    }

    /// True while the link stands and answers.
    pub(super) fn works(&self) -> bool {
        self.outbox.is_open() && !self.is_doubted.load(Ordering::Acquire)
    }

    pub(super) fn round_trip_us(&self) -> u64 {
        let current = self.current.lock();
        current.connection.as_ref().map_or(0, |connection| connection.rtt().as_micros() as u64)
    }

    /// Notes where the relay takes links.
    pub(super) fn set_address(&self, address: SocketAddr) {
        *self.address.lock() = Some(address);
        self.wake.notify_one();
    }

    /// The third relay that carries this link's audio now, and the route there.
    fn detour_in_use(&self) -> Option<(Arc<Self>, Route)> {
        if self.works() { None } else { self.detour.way() }
    }

    pub(super) fn is_up(&self) -> bool {
        self.current.lock().connection.is_some()
    }

    /// Makes a connection the one in use; an older one is closed.
    pub(super) fn adopt(&self, established: &Established) {
        let mut current = self.current.lock();
        if let Some(old) = current.connection.replace(established.connection.clone()) {
            current.keep_counts_of(&old);
            old.close(connection::CLOSE_REPLACED, b"replaced by a newer link");
        }
        current.incarnation = established.who.incarnation;
        self.is_doubted.store(false, Ordering::Release);
    }

    /// Ends the use of a connection, unless a newer one is in use already.
    pub(super) fn release(&self, connection: &quinn::Connection, reason: &quinn::ConnectionError) {
        let mut current = self.current.lock();
        let in_use = current.connection.as_ref();
        if in_use.is_some_and(|known| known.stable_id() == connection.stable_id()) {
            current.keep_counts_of(connection);
            current.connection = None;
            current.last_down = reason.to_string();
        }
    }

    /// Ends when the peer is said to be at another address than the one that was dialled.
    pub(super) async fn moved_from(&self, dialled: Option<SocketAddr>) {
        loop {
            self.wake.notified().await;
            if dialled.is_some() && *self.address.lock() != dialled {
                return;
            }
        }
    }

    pub(super) fn status(&self) -> LinkStatus {
        let through = self.detour_in_use().map(|(through, _)| through.relay.to_string());
        let current = self.current.lock();
        let path = current.connection.as_ref().map(|connection| connection.stats().path);
        let counts = self.outbox.counts();
        LinkStatus {
            relay_id: self.relay.to_string(),
            up: path.is_some(),
            round_trip_us: path.map_or(0, |path| path.rtt.as_micros() as u64),
            sent: counts.sent.get(),
            received: counts.received.get(),
            lost: current.lost_before + path.map_or(0, |path| path.lost_packets),
            path_sent: current.sent_before + path.map_or(0, |path| path.sent_packets),
            dropped: counts.dropped.get(),
            flows: self.flows(),
            last_down: current.last_down.clone(),
            through: through.unwrap_or_default(),
        }
    }
}

impl LinkFlow {
    /// To whom the link goes.
    pub fn relay(&self) -> &RelayId {
        &self.peer.relay
    }

    /// Notes where the other relay takes links.
    pub fn set_address(&self, address: SocketAddr) {
        self.peer.set_address(address);
    }

    /// Sends a packet of one leg to another on the other relay, or drops it by the rules of the outbox.
    pub fn send(&self, now: MonotonicTime, from: LegId, to: LegId, packet: &[u8]) {
        let flow = FlowId::towards(to, FlowKind::Rtp);
        match self.peer.detour_in_use() {
            Some((through, route)) => through.outbox.push(now, route, from, flow, packet),
            None => self.peer.outbox.push(now, Route::DIRECT, from, flow, packet),
        }
    }
}

impl Drop for LinkFlow {
    fn drop(&mut self) {
        self.peer.flows.fetch_sub(1, Ordering::AcqRel);
    }
}
