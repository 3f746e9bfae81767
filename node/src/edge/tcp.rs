//! SIP over TCP: connections of peers and to peers.

use std::{
    collections::HashMap,
    io,
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use parking_lot::Mutex;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use socket2::{SockRef, TcpKeepalive};
use tandem_callcontrol::io::Input;
use tandem_sip::{
    message::{KeepAliveRole, StreamFramer, StreamItem},
    transaction::{ConnectionId, Flow, TransactionId, Transmit, Transport},
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpSocket, TcpStream, tcp::OwnedReadHalf, tcp::OwnedWriteHalf},
    sync::mpsc,
    time::Instant,
};

use super::Inbox;
use crate::{
    exit::{Exit, port_error},
    incoming::Port,
};

/// SIP connections, if the limit of open files allows so many. One address may have half of them.
/// At the limit: further ones are closed.
const CONNECTIONS_MAX: usize = 10_000;
/// Open files that SIP connections leave to the store, the cluster, the API and probes; at most half of all.
const FILES_RESERVED: usize = 2_048;
/// Messages that may wait for a slow peer; its connection is closed beyond that.
const OUTBOX_MAX: usize = 256;
/// How long a connection may take to be made.
const CONNECT_WITHIN: Duration = Duration::from_secs(4);
/// Time for a SIP connection's first message, or the rest of any.
/// At the limit: it is closed.
///
/// A silent peer must not take the place of a phone.
const REST_WITHIN: Duration = Duration::from_secs(30);
/// Silence on a SIP connection.
/// At the limit: it is closed.
///
/// Longer than any registration lasts.
const IDLE_MAX: Duration = Duration::from_secs(2 * 86_400);
/// How long one write may take.
const WRITE_WITHIN: Duration = Duration::from_secs(10);
const READ_BYTES: usize = 16 * 1024;

/// Our TCP sockets and connections.
#[derive(Debug, Clone)]
pub struct TcpEdge {
    listeners: Arc<Mutex<Vec<TcpListener>>>,
    table: Arc<Table>,
}

#[derive(Debug)]
struct Table {
    connections_max: usize,
    open: Mutex<Open>,
    last: AtomicU64,
}

#[derive(Debug, Default)]
struct Open {
    by_id: HashMap<ConnectionId, Connection>,
    by_remote: HashMap<SocketAddr, ConnectionId>,
}

#[derive(Debug)]
struct Connection {
    remote: SocketAddr,
    outbox: mpsc::Sender<Outgoing>,
}

/// Bytes for a peer, and their transaction.
type Outgoing = (Bytes, Option<TransactionId>);

/// A message cannot be sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NotSent;

impl TcpEdge {
    /// Opens the listening sockets.
    ///
    /// # Errors
    /// [`Exit::Port`].
    pub fn bind(addresses: &[SocketAddr]) -> Result<Self, Exit> {
        let open =
            |at: &SocketAddr| listen(*at).map_err(|error| port_error("[sip] tcp", *at, &error));
        let listeners = addresses.iter().map(open).collect::<Result<_, _>>()?;
        let connections_max = connections_within(allow_open_files());
        if connections_max < CONNECTIONS_MAX && !addresses.is_empty() {
            tracing::warn!(
                connections_max,
                "the limit of open files leaves room for fewer SIP connections than usual; raise its hard limit"
            );
        }
        let table = Table { connections_max, open: Mutex::default(), last: AtomicU64::new(0) };
        Ok(Self { listeners: Arc::new(Mutex::new(listeners)), table: Arc::new(table) })
    }

    /// Begins to accept connections.
    pub fn start(&self, inbox: &Inbox) {
        for listener in self.listeners.lock().drain(..) {
            tokio::spawn(accept(listener, Arc::clone(&self.table), inbox.clone()));
        }
    }

    /// Queues a message on its connection, on another one to the same peer, or on a new one.
    ///
    /// # Errors
    /// `NotSent` when the peer is too slow or there are too many connections.
    pub fn send(&self, transmit: Transmit, inbox: &Inbox) -> Result<(), NotSent> {
        let flow = transmit.flow;
        let mut open = self.table.open.lock();
        let remote = transmit.reconnect.unwrap_or(flow.remote);
        let id = flow
            .connection
            .filter(|id| open.by_id.contains_key(id))
            .or_else(|| open.by_remote.get(&flow.remote).copied())
            .or_else(|| open.by_remote.get(&remote).copied());
        let outgoing = (transmit.bytes, transmit.transaction);
        if let Some(connection) = id.and_then(|id| open.by_id.get(&id)) {
            return connection.outbox.try_send(outgoing).map_err(|_| NotSent);
        }
        // A response cannot be sent when its connection is gone and it names no address to reconnect to.
        if flow.connection.is_some() && transmit.reconnect.is_none() {
            return Err(NotSent);
        }
        if open.by_id.len() >= self.table.connections_max {
            return Err(NotSent);
        }
        let (id, outbox, waiting) = self.table.add(&mut open, remote);
        drop(open);
        // An empty queue takes one message.
        outbox.try_send(outgoing).map_err(|_| NotSent)?;
        let route = Route { id, local: flow.local, remote };
        tokio::spawn(connect(route, waiting, Arc::clone(&self.table), inbox.clone()));
        Ok(())
    }
}

impl Table {
    fn add(
        &self,
        open: &mut Open,
        remote: SocketAddr,
    ) -> (ConnectionId, mpsc::Sender<Outgoing>, mpsc::Receiver<Outgoing>) {
        let id = ConnectionId(self.last.fetch_add(1, Ordering::Relaxed) + 1);
        let (outbox, waiting) = mpsc::channel(OUTBOX_MAX);
        open.by_id.insert(id, Connection { remote, outbox: outbox.clone() });
        open.by_remote.insert(remote, id);
        (id, outbox, waiting)
    }

    fn remove(&self, id: ConnectionId) {
        let mut open = self.open.lock();
        if let Some(connection) = open.by_id.remove(&id)
            && open.by_remote.get(&connection.remote) == Some(&id)
        {
            open.by_remote.remove(&connection.remote);
        }
    }
}

#[derive(Debug, Clone, Copy)]
struct Route {
    id: ConnectionId,
    local: SocketAddr,
    remote: SocketAddr,
}

impl Route {
    fn flow(self) -> Flow {
        let connection = Some(self.id);
        Flow { transport: Transport::Tcp, local: self.local, remote: self.remote, connection }
    }
}

/// Raises the limit of open files as far as the system allows, and returns it. Containers may begin with 1,024.
fn allow_open_files() -> usize {
    let maximum = getrlimit(Resource::Nofile).maximum;
    if let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }) {
        tracing::warn!(%error, "the limit of open files could not be raised");
    }
    let files = getrlimit(Resource::Nofile).current;
    files.and_then(|files| usize::try_from(files).ok()).unwrap_or(usize::MAX)
}

/// How many SIP connections fit into so many open files.
fn connections_within(files: usize) -> usize {
    CONNECTIONS_MAX.min(files - FILES_RESERVED.min(files / 2))
}

fn listen(at: SocketAddr) -> io::Result<TcpListener> {
    let socket = if at.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    // Allow binding while connections of this node's previous process are in TIME-WAIT.
    socket.set_reuseaddr(true)?;
    socket.bind(at)?;
    socket.listen(1_024)
}

async fn accept(listener: TcpListener, table: Arc<Table>, inbox: Inbox) {
    let Ok(local) = listener.local_addr() else { return };
    // All phones of a large office may have one address.
    let mut port = Port::new("[sip] tcp", listener, table.connections_max / 2);
    loop {
        let (stream, remote, place) = port.next().await;
        let mut open = table.open.lock();
        if open.by_id.len() >= table.connections_max {
            port.say("all SIP connections are in use: no more are taken");
            continue;
        }
        let (id, _, waiting) = table.add(&mut open, remote);
        drop(open);
        let route = Route { id, local, remote };
        let running = run(stream, route, waiting, Arc::clone(&table), inbox.clone());
        tokio::spawn(async move {
            running.await;
            drop(place);
        });
    }
}

async fn connect(
    route: Route,
    mut waiting: mpsc::Receiver<Outgoing>,
    table: Arc<Table>,
    inbox: Inbox,
) {
    let made = tokio::time::timeout(CONNECT_WITHIN, open_to(route)).await;
    match made {
        Ok(Ok(stream)) => run(stream, route, waiting, table, inbox).await,
        Ok(Err(_)) | Err(_) => {
            table.remove(route.id);
            waiting.close();
            fail(&mut waiting, None, &inbox).await;
            inbox.send(Input::ConnectionClosed(route.id)).await.ok();
        }
    }
}

async fn open_to(route: Route) -> io::Result<TcpStream> {
    let socket = if route.remote.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    // The peer sees the address that our Via and Contact name.
    socket.bind(SocketAddr::new(route.local.ip(), 0))?;
    socket.connect(route.remote).await
}

/// Tells call control about messages that were not sent.
async fn fail(
    waiting: &mut mpsc::Receiver<Outgoing>,
    current: Option<TransactionId>,
    inbox: &Inbox,
) {
    let mut lost: Vec<TransactionId> = current.into_iter().collect();
    while let Ok((_, transaction)) = waiting.try_recv() {
        lost.extend(transaction);
    }
    for transaction in lost {
        inbox.send(Input::TransmitFailed(transaction)).await.ok();
    }
}

async fn run(
    stream: TcpStream,
    route: Route,
    waiting: mpsc::Receiver<Outgoing>,
    table: Arc<Table>,
    inbox: Inbox,
) {
    let keepalive = TcpKeepalive::new()
        .with_time(Duration::from_secs(60))
        .with_interval(Duration::from_secs(10));
    // Best effort: without keep-alives a dead peer is noticed later.
    SockRef::from(&stream).set_tcp_keepalive(&keepalive).ok();
    stream.set_nodelay(true).ok();
    let (reading, writing) = stream.into_split();
    let (pongs, pong) = mpsc::channel(1);
    tokio::select! {
        () = read(reading, route, &inbox, pongs) => {}
        () = write(writing, waiting, pong, &inbox) => {}
    }
    table.remove(route.id);
    inbox.send(Input::ConnectionClosed(route.id)).await.ok();
}

/// The deadline for a peer's next bytes. Keep-alives do not count as messages.
#[derive(Debug, Clone, Copy)]
struct ReadDeadline {
    messages: u64,
    /// When the connection, or the incomplete message, began.
    begun: Instant,
}

impl ReadDeadline {
    /// The deadline, given the bytes of an incomplete message.
    fn ends(&self, now: Instant, pending_bytes: usize) -> Instant {
        if self.messages > 0 && pending_bytes == 0 {
            now + IDLE_MAX
        } else {
            self.begun + REST_WITHIN
        }
    }

    /// A message is complete; any bytes after it start the next one now.
    fn had_message(&mut self, now: Instant) {
        self.messages += 1;
        self.begun = now;
    }

    /// Bytes arrived; `pending_bytes` of an incomplete message were there before.
    fn heard(&mut self, now: Instant, pending_bytes: usize) {
        if self.messages > 0 && pending_bytes == 0 {
            self.begun = now;
        }
    }
}

/// Reads until the connection or its framing ends.
async fn read(mut stream: OwnedReadHalf, route: Route, inbox: &Inbox, pongs: mpsc::Sender<()>) {
    let mut framer = StreamFramer::new(KeepAliveRole::AnswersPings);
    let mut buffer = vec![0; READ_BYTES];
    let mut deadline = ReadDeadline { messages: 0, begun: Instant::now() };
    loop {
        let ends = deadline.ends(Instant::now(), framer.pending_bytes());
        let len = match tokio::time::timeout_at(ends, stream.read(&mut buffer)).await {
            Ok(Ok(len)) if len > 0 => len,
            _ => return,
        };
        deadline.heard(Instant::now(), framer.pending_bytes());
        framer.push(buffer.get(..len).unwrap_or_default());
        loop {
            let source = route.flow();
            let (input, goes_on) = match framer.next_item() {
                Ok(None) => break,
                Ok(Some(StreamItem::Message(message))) => {
                    deadline.had_message(Instant::now());
                    (Input::Received { source, message }, true)
                }
                Ok(Some(StreamItem::Malformed(failure))) => {
                    (Input::Malformed { source, failure: Box::new(failure) }, true)
                }
                Ok(Some(StreamItem::Ping)) => {
                    // One pending pong is enough.
                    pongs.try_send(()).ok();
                    continue;
                }
                Ok(Some(StreamItem::Pong)) => continue,
                Err(error) => {
                    (Input::Malformed { source, failure: Box::new(error.failure) }, false)
                }
            };
            if inbox.send(input).await.is_err() {
                return;
            }
            if !goes_on {
                // The refusal gets a moment to leave before the connection is closed.
                tokio::time::sleep(Duration::from_millis(100)).await;
                return;
            }
        }
    }
}

async fn write(
    mut stream: OwnedWriteHalf,
    mut waiting: mpsc::Receiver<Outgoing>,
    mut pong: mpsc::Receiver<()>,
    inbox: &Inbox,
) {
    loop {
        let (bytes, transaction) = tokio::select! {
            outgoing = waiting.recv() => match outgoing {
                Some(outgoing) => outgoing,
                None => return,
            },
            Some(()) = pong.recv() => (Bytes::from_static(b"\r\n"), None),
        };
        match tokio::time::timeout(WRITE_WITHIN, stream.write_all(&bytes)).await {
            Ok(Ok(())) => {}
            Ok(Err(_)) | Err(_) => {
                waiting.close();
                return fail(&mut waiting, transaction, inbox).await;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: whatever the limit of open files is, SIP connections cannot use it up.
    #[test]
    fn connections_leave_files_to_the_rest() {
        let room = [1_024, 8_192, 12_048, usize::MAX].map(connections_within);
        assert_eq!(room, [512, 6_144, CONNECTIONS_MAX, CONNECTIONS_MAX]);
    }

    // Goal: a connection is closed soon if it sends no complete message, even while bytes trickle in. A phone that has
    // sent one may stay silent for as long as a registration lasts.
    #[test]
    fn a_silent_connection_is_closed() {
        let begun = Instant::now();
        let at = |seconds| begun + Duration::from_secs(seconds);
        let mut deadline = ReadDeadline { messages: 0, begun };
        deadline.heard(at(29), 0);
        assert_eq!(deadline.ends(at(29), 3), begun + REST_WITHIN, "the first message");
        deadline.had_message(at(29));
        assert_eq!(deadline.ends(at(29), 4), at(29) + REST_WITHIN, "part of the next came with it");
        assert_eq!(deadline.ends(at(100), 0), at(100) + IDLE_MAX);
        deadline.heard(at(200), 0);
        deadline.heard(at(229), 5);
        assert_eq!(deadline.ends(at(229), 6), at(200) + REST_WITHIN, "the rest of one");
    }
}
