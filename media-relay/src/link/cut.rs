//! A drill cuts links by dropping what the relay sends to them.

use std::{
    io::{self, IoSliceMut},
    net::SocketAddr,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll},
    time::Instant,
};

use parking_lot::Mutex;
use quinn::{
    AsyncUdpSocket, UdpPoller,
    udp::{RecvMeta, Transmit},
};

/// The socket of all links.
#[derive(Debug)]
pub(super) struct CutSocket {
    socket: Arc<dyn AsyncUdpSocket>,
    /// Spares every packet the lock while there is no drill.
    has_cut: AtomicBool,
    cut: Mutex<(Vec<SocketAddr>, Instant)>,
}

impl CutSocket {
    pub(super) fn new(socket: Arc<dyn AsyncUdpSocket>) -> Self {
        Self {
            socket,
            has_cut: AtomicBool::new(false),
            cut: Mutex::new((Vec::new(), Instant::now())),
        }
    }

    pub(super) fn cut(&self, links: Vec<SocketAddr>, until: Instant) {
        let mut cut = self.cut.lock();
        self.has_cut.store(!links.is_empty(), Ordering::Relaxed);
        *cut = (links, until);
    }

    fn is_cut(&self, to: SocketAddr) -> bool {
        if !self.has_cut.load(Ordering::Relaxed) {
            return false;
        }
        let (links, until) = &*self.cut.lock();
        let lasts = Instant::now() < *until;
        self.has_cut.store(lasts, Ordering::Relaxed);
        lasts && links.contains(&SocketAddr::new(to.ip().to_canonical(), to.port()))
    }
}

impl AsyncUdpSocket for CutSocket {
    fn try_send(&self, transmit: &Transmit<'_>) -> io::Result<()> {
        if self.is_cut(transmit.destination) { Ok(()) } else { self.socket.try_send(transmit) }
    }

    fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
        Arc::clone(&self.socket).create_io_poller()
    }

    fn poll_recv(
        &self,
        context: &mut Context<'_>,
        buffers: &mut [IoSliceMut<'_>],
        meta: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        self.socket.poll_recv(context, buffers, meta)
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.socket.local_addr()
    }

    fn max_transmit_segments(&self) -> usize {
        self.socket.max_transmit_segments()
    }

    fn max_receive_segments(&self) -> usize {
        self.socket.max_receive_segments()
    }

    fn may_fragment(&self) -> bool {
        self.socket.may_fragment()
    }
}
