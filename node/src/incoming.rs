//! Connections of our ports. A caller who is not authenticated yet holds nothing for long, one address holds a part of them at
//! most, and a process without free files waits instead of asking again and again.

use std::{
    collections::HashMap,
    io,
    net::{IpAddr, SocketAddr},
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::{Duration, Instant},
};

use futures_util::{Stream, stream};
use parking_lot::Mutex;
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    net::{TcpListener, TcpStream},
};
use tonic::transport::server::{Connected, TcpConnectInfo};

/// Cluster and API connections from one address.
/// At the limit: further ones are closed.
const PER_SOURCE_MAX: usize = 2_048;
/// Pause after a connection that could not be taken.
const PAUSE: Duration = Duration::from_millis(100);
/// What goes on for long is said so often.
const SAID_EVERY: Duration = Duration::from_secs(60);

/// How many connections each address has.
type Sources = Arc<Mutex<HashMap<IpAddr, usize>>>;

/// The connections of a port; `setting` names it.
pub(crate) fn incoming(
    setting: &'static str,
    listener: TcpListener,
) -> impl Stream<Item = io::Result<Connection>> {
    stream::unfold(Port::new(setting, listener, PER_SOURCE_MAX), |mut port| async move {
        let (stream, _, place) = port.next().await;
        Some((Ok(Connection { stream, _place: place }), port))
    })
}

/// A listening socket that takes only so many connections from one address.
pub(crate) struct Port {
    per_source_max: usize,
    setting: &'static str,
    listener: TcpListener,
    sources: Sources,
    said: Option<Instant>,
}

impl Port {
    pub(crate) fn new(setting: &'static str, listener: TcpListener, per_source_max: usize) -> Self {
        Self { per_source_max, setting, listener, sources: Sources::default(), said: None }
    }

    /// The next connection, and where it comes from. It counts until its place is dropped.
    pub(crate) async fn next(&mut self) -> (TcpStream, SocketAddr, Place) {
        loop {
            match self.listener.accept().await {
                Ok((stream, from)) => {
                    let place = Place::take(&self.sources, from.ip(), self.per_source_max);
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
pub(crate) struct Connection {
    stream: TcpStream,
    _place: Place,
}

impl Connected for Connection {
    type ConnectInfo = TcpConnectInfo;

    fn connect_info(&self) -> TcpConnectInfo {
        self.stream.connect_info()
    }
}

impl AsyncRead for Connection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl AsyncWrite for Connection {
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
