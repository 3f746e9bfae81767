//! A drill cuts this node off by holding back what it would send, as a dead line would.
//!
//! Only connections that this node has opened are held. The nodes at the other end hold theirs, so no address has to be
//! recognised. Every use checks the deadline, so a cut ends on time even if the task that made it does not (G1).

use std::{
    io,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    task::{Context, Poll, ready},
    time::Duration,
};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    net::TcpStream,
    time::{Sleep, sleep},
};

use crate::cluster::liveness::Moment;

/// How often a held connection looks whether the cut is over.
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// What is cut.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(crate) struct Reach {
    /// Of nodes and relays, as `host:port`.
    pub(crate) addresses: Vec<String>,
    pub(crate) ignores_sip: bool,
}

/// The cut of this process, if any.
#[derive(Debug, Clone, Default)]
pub(crate) struct Cut(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    /// Spares every read and write the lock while there is no drill.
    is_set: AtomicBool,
    /// With its deadline, in milliseconds since the machine's boot.
    reach: Mutex<(Reach, u64)>,
    held_back: AtomicU64,
}

impl Cut {
    pub(crate) fn set(&self, reach: Reach, until_uptime_ms: u64) {
        let mut set = self.0.reach.lock();
        *set = (reach, until_uptime_ms);
        self.0.is_set.store(true, Ordering::Relaxed);
    }

    pub(crate) fn end(&self) {
        self.0.is_set.store(false, Ordering::Relaxed);
    }

    /// How often something was held back.
    pub(crate) fn held_back(&self) -> u64 {
        self.0.held_back.load(Ordering::Relaxed)
    }

    pub(crate) fn ignores_sip(&self) -> bool {
        self.has(|reach| reach.ignores_sip)
    }

    fn has(&self, is_in: impl FnOnce(&Reach) -> bool) -> bool {
        self.0.is_set.load(Ordering::Relaxed) && {
            let (reach, until_uptime_ms) = &*self.0.reach.lock();
            Moment::now().uptime_ms() < *until_uptime_ms && is_in(reach)
        }
    }

    fn holds(&self, address: &str) -> bool {
        let holds = self.has(|reach| reach.addresses.iter().any(|cut| cut == address));
        if holds {
            self.0.held_back.fetch_add(1, Ordering::Relaxed);
        }
        holds
    }

    pub(super) async fn until_passable(&self, address: &str) {
        while self.holds(address) {
            sleep(LOOK_EVERY).await;
        }
    }
}

/// A connection that a cut can hold.
#[derive(Debug)]
pub(super) struct Cuttable {
    stream: TcpStream,
    cut: Cut,
    address: String,
    /// For reading and for writing, which different tasks may wait for.
    pauses: [Option<Pin<Box<Sleep>>>; 2],
}

impl Cuttable {
    pub(super) const fn new(stream: TcpStream, cut: Cut, address: String) -> Self {
        Self { stream, cut, address, pauses: [None, None] }
    }

    fn passable(&mut self, way: usize, context: &mut Context<'_>) -> Poll<Pin<&mut TcpStream>> {
        while self.cut.holds(&self.address) {
            let pause = &mut self.pauses[way];
            ready!(pause.get_or_insert_with(|| Box::pin(sleep(LOOK_EVERY))).as_mut().poll(context));
            *pause = None;
        }
        Poll::Ready(Pin::new(&mut self.stream))
    }
}

impl AsyncRead for Cuttable {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        to: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        ready!(self.passable(0, context)).poll_read(context, to)
    }
}

impl AsyncWrite for Cuttable {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        ready!(self.passable(1, context)).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        ready!(self.passable(1, context)).poll_write_vectored(context, parts)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        net::TcpListener,
    };

    use super::*;

    // Goal: a cut holds its own addresses only, and ends at its deadline although nobody ends it (G1).
    #[tokio::test]
    async fn a_cut_ends_by_itself() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let stream = TcpStream::connect(listener.local_addr().expect("its address"))
            .await
            .expect("connected");
        let (cut, until_ms) = (Cut::default(), Moment::now().uptime_ms() + 300);
        cut.set(Reach { addresses: vec!["far:1".into()], ignores_sip: false }, until_ms);
        assert!(!cut.holds("near:1") && !cut.ignores_sip());
        Cuttable::new(stream, cut, "far:1".into()).write_all(b"x").await.expect("written");
        assert!(Moment::now().uptime_ms() >= until_ms);
        assert_eq!(
            listener.accept().await.expect("accepted").0.read_u8().await.expect("read"),
            b'x'
        );
    }
}
