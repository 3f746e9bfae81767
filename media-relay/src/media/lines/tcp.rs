//! The TCP port of all lines (RFC 6544). Each packet has its length in front (RFC 4571).

use std::{
    collections::HashMap,
    io,
    net::{IpAddr, SocketAddr},
    sync::Arc,
};

use parking_lot::Mutex;
use tandem_rtp::limits::DATAGRAM_MAX;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, BufReader},
    net::{
        TcpListener, TcpStream,
        tcp::{ReadHalf, WriteHalf},
    },
    sync::{Semaphore, mpsc},
    time::{sleep, timeout},
};

use super::{Line, Lines, Path};
use crate::{
    limits::{
        CONNECTION_PACKETS_WAITING_MAX, CONNECTION_SILENT_MAX, LINES_MAX, STRANGER_STAYS,
        STRANGERS_MAX, STRANGERS_PER_ADDRESS_MAX, TICK,
    },
    media::{MediaPlane, slot::Scratch},
};

/// The connections that one relay keeps open.
pub(super) const CONNECTIONS_MAX: usize = LINES_MAX + STRANGERS_MAX;

/// The sending end of a browser's connection.
#[derive(Clone)]
pub(super) struct Connection {
    pub(super) source: SocketAddr,
    frames: mpsc::Sender<Vec<u8>>,
}

impl PartialEq for Connection {
    fn eq(&self, other: &Self) -> bool {
        self.frames.same_channel(&other.frames)
    }
}

impl Connection {
    /// Never blocks. False when the packet was dropped.
    pub(super) fn send(&self, packet: &[u8]) -> bool {
        let Ok(len) = u16::try_from(packet.len()) else { return false };
        self.frames.try_send([&len.to_be_bytes(), packet].concat()).is_ok()
    }
}

/// How many connections from each address have not shown a line's password yet.
type Strangers = Arc<Mutex<HashMap<IpAddr, usize>>>;

/// One of them. It counts until it is dropped.
struct Stranger(Strangers, IpAddr);

impl Stranger {
    fn admit(strangers: &Strangers, address: IpAddr) -> Option<Self> {
        let mut counts = strangers.lock();
        let own = counts.get(&address).copied().unwrap_or(0);
        if own >= STRANGERS_PER_ADDRESS_MAX || counts.values().sum::<usize>() >= STRANGERS_MAX {
            return None;
        }
        counts.insert(address, own + 1);
        Some(Self(Arc::clone(strangers), address))
    }
}

impl Drop for Stranger {
    fn drop(&mut self) {
        let mut counts = self.0.lock();
        if let Some(left) = counts.remove(&self.1).map(|count| count - 1).filter(|left| *left > 0) {
            counts.insert(self.1, left);
        }
    }
}

/// Accepts connections until its runtime ends.
pub(super) async fn serve(
    plane: Arc<MediaPlane>,
    lines: Arc<Lines>,
    listener: TcpListener,
    connections_max: usize,
) {
    let (strangers, room) = (Strangers::default(), Arc::new(Semaphore::new(connections_max)));
    loop {
        let (stream, source) = match listener.accept().await {
            Ok(accepted) => accepted,
            Err(error) => {
                tracing::warn!(%error, "[relay] line_tcp_port takes no connection; check the limit of open files");
                sleep(TICK).await;
                continue;
            }
        };
        let place = Arc::clone(&room).try_acquire_owned().ok();
        let Some((place, stranger)) = place.zip(Stranger::admit(&strangers, source.ip())) else {
            continue;
        };
        let (plane, lines) = (Arc::clone(&plane), Arc::clone(&lines));
        tokio::spawn(async move {
            if let Err(error) = converse(&plane, &lines, stream, source, stranger).await {
                tracing::debug!(%error, "a connection to [relay] line_tcp_port has ended");
            }
            drop(place);
        });
    }
}

async fn converse(
    plane: &MediaPlane,
    lines: &Lines,
    mut stream: TcpStream,
    source: SocketAddr,
    stranger: Stranger,
) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let (reader, writer) = stream.split();
    let (frames, waiting) = mpsc::channel(CONNECTION_PACKETS_WAITING_MAX);
    let path = Path::Tcp(Connection { source, frames });
    let mut reader = Reader {
        stream: BufReader::with_capacity(DATAGRAM_MAX, reader),
        packet: Vec::new(),
        scratch: Scratch::new(),
    };
    let first = timeout(STRANGER_STAYS, reader.take_next(plane, lines, &path, None)).await??;
    let line = first.ok_or_else(|| io::Error::other("its first packet is no check of a line"))?;
    let Ok(_place) = line.connections.try_acquire() else {
        line.forget(&path);
        return Err(io::Error::other("its line has too many connections"));
    };
    drop(stranger);
    let ended = tokio::select! {
        ended = reader.take_all(plane, lines, &path, &line) => ended,
        ended = write_all(writer, waiting) => ended,
    };
    line.forget(&path);
    ended
}

struct Reader<'a> {
    stream: BufReader<ReadHalf<'a>>,
    packet: Vec<u8>,
    scratch: Scratch,
}

impl Reader<'_> {
    async fn take_all(
        &mut self,
        plane: &MediaPlane,
        lines: &Lines,
        path: &Path,
        line: &Arc<Line>,
    ) -> io::Result<()> {
        while !line.is_over(plane.clock.now()) {
            timeout(CONNECTION_SILENT_MAX, self.take_next(plane, lines, path, Some(line)))
                .await??;
        }
        Ok(())
    }

    async fn take_next(
        &mut self,
        plane: &MediaPlane,
        lines: &Lines,
        path: &Path,
        known: Option<&Arc<Line>>,
    ) -> io::Result<Option<Arc<Line>>> {
        let len = usize::from(self.stream.read_u16().await?);
        if len > DATAGRAM_MAX {
            return Err(io::Error::other("a packet is too long"));
        }
        self.packet.resize(len, 0);
        self.stream.read_exact(&mut self.packet).await?;
        Ok(plane.receive_on_line(lines, path, known, &self.packet, &mut self.scratch))
    }
}

async fn write_all(
    mut stream: WriteHalf<'_>,
    mut frames: mpsc::Receiver<Vec<u8>>,
) -> io::Result<()> {
    while let Some(frame) = frames.recv().await {
        stream.write_all(&frame).await?;
    }
    Ok(())
}
