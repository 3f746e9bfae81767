//! Sockets: those of SIP, RTP and RTCP, and the tasks that read datagrams.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::ops::RangeInclusive;
use std::rc::{Rc, Weak};
use std::time::Duration;

use bytes::Bytes;
use tokio::net::{TcpListener, UdpSocket};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;

use super::Listen;
use super::connections::{self, Opening, Tls};
use super::driver::Shared;
use crate::error::PhoneError;
use crate::event::EventKind;
use crate::io::{EndpointId, Flow, Io, Transport, WavJob};
use crate::limits::{
    CONNECTION_QUEUE_MAX, CONNECTIONS_MAX, MEDIA_DATAGRAM_BYTES_MAX, READ_BURST_MAX,
    SIP_MESSAGE_BYTES_MAX,
};
use crate::media::StreamId;

/// Buffer of a SIP socket: a burst of hundreds of messages must fit.
const SIP_SOCKET_BUFFER_BYTES: usize = 1 << 20;
/// Pause after a socket said something odd, so that a broken one cannot spin.
pub(super) const ERROR_PAUSE_MS: u64 = 10;

/// All sockets of a world.
pub(crate) struct Net {
    shared: Weak<Shared>,
    endpoints: RefCell<BTreeMap<EndpointId, EndpointSockets>>,
    streams: RefCell<BTreeMap<StreamId, MediaSockets>>,
    ports: RangeInclusive<u16>,
    next_port: Cell<u16>,
    files_pending: Cell<usize>,
    /// How often each SIP datagram leaves.
    copies: Cell<u32>,
    tls: Option<Tls>,
}

struct EndpointSockets {
    udp: Rc<UdpSocket>,
    local: SocketAddr,
    /// Which connections its port takes. `Udp` stands for none.
    transport: Transport,
    connections: BTreeMap<SocketAddr, Connection>,
    tasks: Vec<JoinHandle<()>>,
}

struct Connection {
    outgoing: mpsc::Sender<Bytes>,
    serial: u64,
}

struct MediaSockets {
    rtp: Rc<UdpSocket>,
    rtcp: Rc<UdpSocket>,
    tasks: [JoinHandle<()>; 2],
}

impl Drop for MediaSockets {
    fn drop(&mut self) {
        self.tasks.iter().for_each(JoinHandle::abort);
    }
}

impl Drop for EndpointSockets {
    fn drop(&mut self) {
        self.tasks.iter().for_each(JoinHandle::abort);
    }
}

impl Net {
    pub(crate) fn new(shared: Weak<Shared>, ports: RangeInclusive<u16>, tls: Option<Tls>) -> Self {
        Self {
            shared,
            endpoints: RefCell::default(),
            streams: RefCell::default(),
            next_port: Cell::new(*ports.start()),
            ports,
            files_pending: Cell::new(0),
            copies: Cell::new(1),
            tls,
        }
    }

    /// The seam for the core.
    pub(crate) fn io(net: &Rc<Self>) -> Box<dyn Io> {
        Box::new(NetIo(Rc::clone(net)))
    }

    pub(crate) fn set_copies(&self, copies: u32) {
        self.copies.set(copies);
    }

    pub(crate) fn files_pending(&self) -> usize {
        self.files_pending.get()
    }

    /// A socket that already listens there.
    pub(crate) fn find_endpoint(&self, address: SocketAddr) -> Option<EndpointId> {
        let endpoints = self.endpoints.borrow();
        endpoints.iter().find(|(_, sockets)| sockets.local == address).map(|(id, _)| *id)
    }

    /// Binds UDP, and TCP when asked for, to one port.
    pub(crate) fn bind(&self, listen: Listen) -> Result<BoundEndpoint, PhoneError> {
        let failed = |source| PhoneError::Listen { address: listen.address, source };
        if listen.address.ip().is_unspecified() {
            return Err(failed(io::ErrorKind::AddrNotAvailable.into()));
        }
        self.check_transport(listen.transport)?;
        let udp = bind_udp(listen.address, SIP_SOCKET_BUFFER_BYTES).map_err(failed)?;
        let local = udp.local_addr().map_err(failed)?;
        let tcp = match listen.transport {
            Transport::Udp => None,
            Transport::Tcp | Transport::Tls => Some(listen_tcp(local).map_err(failed)?),
        };
        Ok(BoundEndpoint { udp, tcp, local, transport: listen.transport })
    }

    fn check_transport(&self, transport: Transport) -> Result<(), PhoneError> {
        if transport == Transport::Tls && self.tls.is_none() {
            return Err(PhoneError::Setting {
                what: "WorldOptions::tls",
                why: "must be given for TLS",
            });
        }
        Ok(())
    }

    /// Begins to read from what was bound.
    pub(crate) fn add_endpoint(&self, id: EndpointId, bound: BoundEndpoint) {
        let udp = Rc::new(bound.udp);
        let reader = read_sip(self.shared.clone(), id, Rc::clone(&udp));
        let mut tasks = vec![tokio::task::spawn_local(reader)];
        let transport = bound.transport;
        let accept = |tcp| connections::accept(self.shared.clone(), id, transport, tcp);
        tasks.extend(bound.tcp.map(accept).map(tokio::task::spawn_local));
        let (local, connections) = (bound.local, BTreeMap::new());
        let sockets = EndpointSockets { udp, local, transport, connections, tasks };
        self.endpoints.borrow_mut().insert(id, sockets);
    }

    /// Takes connections too at a socket that only spoke UDP.
    pub(crate) fn add_transport(
        &self,
        id: EndpointId,
        transport: Transport,
    ) -> Result<(), PhoneError> {
        self.check_transport(transport)?;
        let mut endpoints = self.endpoints.borrow_mut();
        let Some(sockets) = endpoints.get_mut(&id) else { return Ok(()) };
        if [Transport::Udp, sockets.transport].contains(&transport) {
            return Ok(());
        }
        let address = sockets.local;
        let tcp = listen_tcp(address).map_err(|source| PhoneError::Listen { address, source })?;
        sockets.transport = transport;
        let accept = connections::accept(self.shared.clone(), id, transport, tcp);
        sockets.tasks.push(tokio::task::spawn_local(accept));
        Ok(())
    }

    /// Closes a SIP socket and its connections.
    pub(crate) fn close_endpoint(&self, id: EndpointId) {
        self.endpoints.borrow_mut().remove(&id);
    }

    /// A pair of sockets on an even port and the next one. Ports are taken in turn, so that late
    /// packets of an old call do not reach a new one.
    fn bind_pair(&self, ip: IpAddr) -> io::Result<(UdpSocket, UdpSocket, u16)> {
        let (first, last) = (self.ports.start().next_multiple_of(2), *self.ports.end());
        let pairs = (u32::from(last) + 1 - u32::from(first)) / 2;
        let mut port = self.next_port.get().next_multiple_of(2);
        let mut refused: io::Error = io::ErrorKind::AddrInUse.into();
        for _ in 0..pairs {
            if port < first || u32::from(port) + 1 > u32::from(last) {
                port = first;
            }
            let rtp = bind_media(SocketAddr::new(ip, port));
            let rtcp = bind_media(SocketAddr::new(ip, port + 1));
            match (rtp, rtcp) {
                (Ok(rtp), Ok(rtcp)) => {
                    self.next_port.set(port.saturating_add(2));
                    return Ok((rtp, rtcp, port));
                }
                (Err(error), _) | (_, Err(error)) if error.kind() != io::ErrorKind::AddrInUse => {
                    return Err(error);
                }
                (Err(error), _) | (_, Err(error)) => refused = error,
            }
            port = port.saturating_add(2);
        }
        Err(refused)
    }

    fn send_stream(&self, flow: Flow, bytes: Bytes) {
        let look = || {
            let endpoints = self.endpoints.borrow();
            let sockets = endpoints.get(&flow.endpoint)?;
            let outgoing =
                sockets.connections.get(&flow.remote).map(|known| known.outgoing.clone());
            Some((sockets.local.ip(), outgoing))
        };
        if let Some((local, None)) = look()
            && let Some(opening) = self.add_connection(flow)
        {
            tokio::task::spawn_local(connections::open(self.shared.clone(), local, opening));
        }
        let outgoing = look().and_then(|(_, outgoing)| outgoing);
        if outgoing.is_none_or(|outgoing| outgoing.try_send(bytes).is_err()) {
            tracing::warn!(to = %flow.remote, "no SIP connection takes a message, so it is dropped");
        }
    }

    /// `None` when there are too many, or when the world has no TLS for it.
    pub(super) fn add_connection(&self, flow: Flow) -> Option<Opening> {
        let mut endpoints = self.endpoints.borrow_mut();
        let sockets = endpoints.get_mut(&flow.endpoint)?;
        if sockets.connections.len() >= CONNECTIONS_MAX {
            return None;
        }
        let tls = if flow.transport == Transport::Tls { Some(self.tls.clone()?) } else { None };
        let ((outgoing, queue), serial) = (mpsc::channel(CONNECTION_QUEUE_MAX), next_serial());
        sockets.connections.insert(flow.remote, Connection { outgoing, serial });
        Some(Opening { flow, queue, serial, tls })
    }

    pub(super) fn remove_connection(&self, flow: Flow, serial: u64) {
        let mut endpoints = self.endpoints.borrow_mut();
        let Some(sockets) = endpoints.get_mut(&flow.endpoint) else { return };
        if sockets.connections.get(&flow.remote).is_some_and(|known| known.serial == serial) {
            sockets.connections.remove(&flow.remote);
        }
    }
}

/// Sockets that are bound and not read yet.
pub(crate) struct BoundEndpoint {
    udp: UdpSocket,
    tcp: Option<TcpListener>,
    transport: Transport,
    pub(crate) local: SocketAddr,
}

thread_local! {
    static SERIAL: Cell<u64> = const { Cell::new(0) };
}

/// Tells two connections to one address apart.
fn next_serial() -> u64 {
    SERIAL.with(|serial| {
        serial.set(serial.get() + 1);
        serial.get()
    })
}

fn bind_udp(address: SocketAddr, buffer_bytes: usize) -> io::Result<UdpSocket> {
    let domain = socket2::Domain::for_address(address);
    let socket = socket2::Socket::new(domain, socket2::Type::DGRAM, Some(socket2::Protocol::UDP))?;
    socket.set_nonblocking(true)?;
    // A smaller buffer than asked for is no failure: the system caps it.
    if let Err(error) = socket.set_recv_buffer_size(buffer_bytes) {
        tracing::debug!(%error, "the SIP socket keeps its receive buffer");
    }
    socket.bind(&address.into())?;
    UdpSocket::from_std(socket.into())
}

/// Sends a datagram by the system call itself: tokio's `try_send_to` refuses until it has seen the
/// socket writable once, which would lose the first packet of each socket.
fn send_now(socket: &UdpSocket, bytes: &[u8], to: SocketAddr) -> io::Result<()> {
    socket2::SockRef::from(socket).send_to(bytes, &to.into()).map(drop)
}

fn bind_media(address: SocketAddr) -> io::Result<UdpSocket> {
    let socket = std::net::UdpSocket::bind(address)?;
    socket.set_nonblocking(true)?;
    UdpSocket::from_std(socket)
}

fn listen_tcp(address: SocketAddr) -> io::Result<TcpListener> {
    let listener = std::net::TcpListener::bind(address)?;
    listener.set_nonblocking(true)?;
    TcpListener::from_std(listener)
}

async fn read_sip(shared: Weak<Shared>, endpoint: EndpointId, socket: Rc<UdpSocket>) {
    let mut buffer = vec![0; SIP_MESSAGE_BYTES_MAX];
    loop {
        let received = socket.recv_from(&mut buffer).await;
        let Some(shared) = shared.upgrade() else { return };
        match received {
            Ok((length, from)) => {
                let now = shared.now();
                shared.with(|core| core.on_datagram(now, endpoint, from, &buffer[..length]));
            }
            Err(error) => {
                tracing::debug!(%error, "a SIP socket could not read");
                drop(shared);
                tokio::time::sleep(Duration::from_millis(ERROR_PAUSE_MS)).await;
            }
        }
    }
}

/// Which of a stream's two sockets.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum MediaKind {
    Rtp,
    Rtcp,
}

async fn read_media(shared: Weak<Shared>, id: StreamId, socket: Rc<UdpSocket>, kind: MediaKind) {
    let mut buffer = [0; MEDIA_DATAGRAM_BYTES_MAX];
    loop {
        let readable = socket.readable().await;
        let Some(shared) = shared.upgrade() else { return };
        let mut failed = readable.is_err();
        for _ in 0..READ_BURST_MAX {
            match socket.try_recv_from(&mut buffer) {
                Ok((length, from)) => {
                    shared.take_media(id, from, &buffer[..length], kind);
                }
                Err(error) => {
                    failed |= error.kind() != io::ErrorKind::WouldBlock;
                    break;
                }
            }
        }
        drop(shared);
        if failed {
            tokio::time::sleep(Duration::from_millis(ERROR_PAUSE_MS)).await;
        }
    }
}

/// The core's view of the sockets.
struct NetIo(Rc<Net>);

impl Io for NetIo {
    fn send_sip(&mut self, flow: Flow, bytes: Bytes) {
        if flow.transport != Transport::Udp {
            return self.0.send_stream(flow, bytes);
        }
        let endpoints = self.0.endpoints.borrow();
        let Some(sockets) = endpoints.get(&flow.endpoint) else { return };
        for _ in 0..self.0.copies.get() {
            if let Err(error) = send_now(&sockets.udp, &bytes, flow.remote) {
                // A lost datagram: the transaction's timers repeat it.
                tracing::debug!(to = %flow.remote, %error, "a SIP datagram was not sent");
            }
        }
    }

    fn open_media(&mut self, stream: StreamId, ip: IpAddr) -> io::Result<u16> {
        let (rtp, rtcp, port) = self.0.bind_pair(ip)?;
        let (rtp, rtcp) = (Rc::new(rtp), Rc::new(rtcp));
        let read = |socket: &Rc<UdpSocket>, kind| {
            let socket = Rc::clone(socket);
            tokio::task::spawn_local(read_media(self.0.shared.clone(), stream, socket, kind))
        };
        let tasks = [read(&rtp, MediaKind::Rtp), read(&rtcp, MediaKind::Rtcp)];
        self.0.streams.borrow_mut().insert(stream, MediaSockets { rtp, rtcp, tasks });
        Ok(port)
    }

    fn close_media(&mut self, stream: StreamId) {
        self.0.streams.borrow_mut().remove(&stream);
    }

    fn send_rtp(&mut self, stream: StreamId, to: SocketAddr, bytes: &[u8]) -> io::Result<()> {
        let streams = self.0.streams.borrow();
        let sockets = streams.get(&stream).ok_or(io::ErrorKind::NotConnected)?;
        send_now(&sockets.rtp, bytes, to)
    }

    fn send_rtcp(&mut self, stream: StreamId, to: SocketAddr, bytes: &[u8]) -> io::Result<()> {
        let streams = self.0.streams.borrow();
        let sockets = streams.get(&stream).ok_or(io::ErrorKind::NotConnected)?;
        send_now(&sockets.rtcp, bytes, to)
    }

    fn write_wav(&mut self, job: WavJob) {
        let net = Rc::clone(&self.0);
        net.files_pending.set(net.files_pending.get() + 1);
        tokio::task::spawn_local(async move {
            let WavJob { phone, call, path, bytes } = job;
            let shown = path.display().to_string();
            let written = tokio::task::spawn_blocking(move || write_file(&path, &bytes)).await;
            net.files_pending.set(net.files_pending.get() - 1);
            let failure = match written {
                Ok(Ok(())) => None,
                Ok(Err(error)) => Some(error.to_string()),
                Err(error) => Some(error.to_string()),
            };
            let kind = match failure {
                None => EventKind::WavWritten { path: shown },
                Some(why) => EventKind::WavFailed { path: shown, why },
            };
            if let Some(shared) = net.shared.upgrade() {
                let now = shared.now();
                shared.with(|core| core.on_wav(now, phone, call, kind));
            }
        });
    }
}

fn write_file(path: &std::path::Path, bytes: &[u8]) -> io::Result<()> {
    if let Some(folder) = path.parent() {
        std::fs::create_dir_all(folder)?;
    }
    // Whoever waits for the file must not find it half written.
    let part = path.with_extension("part");
    std::fs::write(&part, bytes)?;
    std::fs::rename(part, path)
}
