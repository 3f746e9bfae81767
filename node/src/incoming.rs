//! Connections of our ports. A caller who is not authenticated yet holds nothing for long, one address holds a part of them at
//! most, and a process without free files waits instead of asking again and again.

use std::{
    collections::HashMap,
    io,
    net::{IpAddr, Ipv6Addr, SocketAddr},
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll},
    time::{Duration, Instant},
};

use futures_util::{Stream, stream};
use parking_lot::Mutex;
use tandem_callcontrol::settings::Network;
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    net::{TcpListener, TcpStream},
};
use tonic::transport::server::{Connected, TcpConnectInfo};

use crate::open_files::Shares;

/// Cluster and API connections from one address.
/// At the limit: further ones are closed.
const PER_SOURCE_MAX: usize = 2_048;
/// Time for a connection to `[api] listen` to show a credential.
/// At the limit: it is closed.
const STRANGERS_STAY: Duration = Duration::from_secs(120);
/// Pause after a connection that could not be taken.
const PAUSE: Duration = Duration::from_millis(100);
/// What goes on for long is said so often.
const SAID_EVERY: Duration = Duration::from_secs(60);

/// What counts as one source: whoever has one IPv6 address has its whole /64.
pub(crate) fn network_of(source: IpAddr) -> IpAddr {
    match source.to_canonical() {
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> 64 << 64).into(),
        v4 => v4,
    }
}

/// How many connections each address has.
type Sources = Arc<Mutex<HashMap<IpAddr, usize>>>;

/// The connections of a port; `setting` names it.
pub(crate) fn incoming(
    setting: &'static str,
    listener: TcpListener,
) -> impl Stream<Item = io::Result<Connection<TcpConnectInfo>>> {
    stream::unfold(Port::new(setting, listener, PER_SOURCE_MAX), |mut port| async move {
        let (stream, _, place) = port.next().await;
        Some((
            Ok(Connection { info: stream.connect_info(), stream, stay: None, _place: place }),
            port,
        ))
    })
}

/// The same for a port that takes connections without a certificate. One that makes no admitted call is closed.
pub(crate) fn visitors(
    setting: &'static str,
    listener: TcpListener,
) -> impl Stream<Item = io::Result<Connection<Visitor>>> {
    let port = Port::of_anybody(
        setting,
        listener,
        PER_SOURCE_MAX,
        Shares::of_this_process().api,
        Vec::new(),
    );
    stream::unfold(port, |mut port| async move {
        let (stream, from, place) = port.next().await;
        let info = Visitor { source: from.ip(), is_known: Arc::default() };
        let stay = Some((Instant::now() + STRANGERS_STAY, Arc::clone(&info.is_known)));
        Some((Ok(Connection { stream, info, stay, _place: place }), port))
    })
}

/// Who is at the other end of a connection.
#[derive(Debug, Clone)]
pub(crate) struct Visitor {
    pub(crate) source: IpAddr,
    is_known: Arc<AtomicBool>,
}

impl Visitor {
    pub(crate) fn may_stay(&self) {
        self.is_known.store(true, Ordering::Relaxed);
    }
}

/// A listening socket that takes only so many connections from one address.
pub(crate) struct Port {
    per_source_max: usize,
    connections_max: usize,
    /// These stand for many clients, so only `connections_max` limits them.
    proxies: Vec<Network>,
    setting: &'static str,
    listener: TcpListener,
    sources: Sources,
    said: Option<Instant>,
}

impl Port {
    pub(crate) fn new(setting: &'static str, listener: TcpListener, per_source_max: usize) -> Self {
        Self::of_anybody(setting, listener, per_source_max, usize::MAX, Vec::new())
    }

    /// A port that strangers can use. Together they must leave files for calls, and one must leave room for others.
    pub(crate) fn of_anybody(
        setting: &'static str,
        listener: TcpListener,
        per_source_max: usize,
        connections_max: usize,
        proxies: Vec<Network>,
    ) -> Self {
        let per_source_max = per_source_max.min(connections_max / 2);
        Self {
            per_source_max,
            connections_max,
            proxies,
            setting,
            listener,
            sources: Sources::default(),
            said: None,
        }
    }

    /// The next connection, and where it comes from. It counts until its place is dropped.
    pub(crate) async fn next(&mut self) -> (TcpStream, SocketAddr, Place) {
        loop {
            match self.listener.accept().await {
                // The port and each place hold one reference.
                Ok(_) if Arc::strong_count(&self.sources) > self.connections_max => {
                    self.say(&format!(
                        "it has {} connections: no more are taken",
                        self.connections_max
                    ));
                }
                Ok((stream, from)) => {
                    let is_proxy =
                        self.proxies.iter().any(|proxy| proxy.contains(from.ip().to_canonical()));
                    let most = if is_proxy { self.connections_max } else { self.per_source_max };
                    let place = Place::take(&self.sources, network_of(from.ip()), most);
                    // Answers leave at once. Otherwise one that follows another closely, as those to a leader's
                    // entries do, waits until the first was acknowledged: between cities two round trips more for a
                    // commit.
                    if let (Some(place), Ok(())) = (place, stream.set_nodelay(true)) {
                        return (stream, from, place);
                    }
                    self.say(&format!(
                        "{} has {} connections: no more are taken",
                        from.ip(),
                        self.per_source_max
                    ));
                }
                Err(error) => {
                    self.say(&format!("a connection cannot be taken: {error}"));
                    tokio::time::sleep(PAUSE).await;
                }
            }
        }
    }

    pub(crate) fn say(&mut self, what: &str) {
        let now = Instant::now();
        if self.said.is_none_or(|said| now - said >= SAID_EVERY) {
            self.said = Some(now);
            tracing::warn!(port = self.setting, "{what}");
        }
    }
}

/// A place among the connections of one address.
pub(crate) struct Place {
    sources: Sources,
    source: IpAddr,
}

impl Place {
    fn take(sources: &Sources, source: IpAddr, most: usize) -> Option<Self> {
        let mut counts = sources.lock();
        let count = counts.entry(source).or_default();
        if *count >= most {
            return None;
        }
        *count += 1;
        Some(Self { sources: Arc::clone(sources), source })
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut counts = self.sources.lock();
        if let Some(count) = counts.get_mut(&self.source) {
            *count -= 1;
            if *count == 0 {
                counts.remove(&self.source);
            }
        }
    }
}

/// A connection that counts as long as it lives.
pub(crate) struct Connection<I> {
    stream: TcpStream,
    info: I,
    /// Until when it may stay, unless it becomes known. The answers to our pings bring it to be checked.
    stay: Option<(Instant, Arc<AtomicBool>)>,
    _place: Place,
}

impl<I: Clone + Send + Sync + 'static> Connected for Connection<I> {
    type ConnectInfo = I;

    fn connect_info(&self) -> I {
        self.info.clone()
    }
}

impl<I: Unpin> AsyncRead for Connection<I> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.stay.as_ref().is_some_and(|(until, is_known)| {
            !is_known.load(Ordering::Relaxed) && Instant::now() > *until
        }) {
            return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
        }
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl<I: Unpin> AsyncWrite for Connection<I> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffers: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(context, buffers)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }
}

#[cfg(test)]
mod tests {
    use futures_util::StreamExt;

    use super::*;

    // Goal: one address has its part of the connections and no more, and gets its places back.
    #[tokio::test]
    async fn one_address_has_a_part() {
        let sources = Sources::default();
        let source = IpAddr::from([192, 0, 2, 1]);
        let mut places: Vec<Place> = (0..PER_SOURCE_MAX)
            .filter_map(|_| Place::take(&sources, source, PER_SOURCE_MAX))
            .collect();
        assert_eq!(places.len(), PER_SOURCE_MAX);
        assert!(Place::take(&sources, source, PER_SOURCE_MAX).is_none());
        assert!(Place::take(&sources, [192, 0, 2, 2].into(), PER_SOURCE_MAX).is_some());
        places.pop();
        places.extend(Place::take(&sources, source, PER_SOURCE_MAX));
        assert_eq!(places.len(), PER_SOURCE_MAX);
        drop(places);
        assert!(sources.lock().is_empty());
    }

    // Goal: no answer waits for the acknowledgement of the one before it, and a connection leaves nothing behind.
    #[tokio::test]
    async fn connections_are_counted() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let at = listener.local_addr().unwrap();
        let mut port = Box::pin(incoming("a test", listener));
        let caller = TcpStream::connect(at).await.unwrap();
        let taken = port.next().await.unwrap().unwrap();
        let sources = Arc::clone(&taken._place.sources);
        assert!(taken.stream.nodelay().unwrap());
        assert_eq!(sources.lock().values().sum::<usize>(), 1);
        drop((caller, taken));
        assert!(sources.lock().is_empty());
    }
}
