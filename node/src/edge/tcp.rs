//! SIP over TCP and TLS: connections of peers and to peers.

use std::{
    collections::{HashMap, hash_map::Entry},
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
use socket2::{SockRef, TcpKeepalive};
use tandem_callcontrol::io::{Finding, Input, TlsPeer};
use tandem_sip::{
    message::{KeepAliveRole, StreamFramer, StreamItem},
    transaction::{Addressee, ConnectionId, Flow, Reuse, TransactionId, Transmit, Transport},
};
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt},
    net::{TcpListener, TcpSocket, TcpStream},
    runtime::Handle,
    sync::{Notify, mpsc},
    time::Instant,
};

use super::{Inbox, SipTls, tls::Names};
use crate::{
    exit::{Exit, port_error},
    incoming::Port,
    node_config::SipConfig,
    open_files::Shares,
};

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
/// Every idle phone holds so much.
const READ_BYTES: usize = 2 * 1024;

/// Our TCP sockets and connections.
#[derive(Debug, Clone)]
pub struct TcpEdge {
    listeners: Arc<Mutex<Vec<(Transport, TcpListener)>>>,
    table: Arc<Table>,
}

#[derive(Debug)]
struct Table {
    connections_max: usize,
    tls: Option<SipTls>,
    open: Mutex<Open>,
    last: AtomicU64,
    /// Where connections are served.
    runtime: Handle,
}

#[derive(Debug, Default)]
struct Open {
    by_id: HashMap<ConnectionId, Connection>,
    /// The newest last. A carrier's address has one for each of its domains.
    by_remote: HashMap<(Transport, SocketAddr), Vec<ConnectionId>>,
}

#[derive(Debug)]
struct Connection {
    route: Route,
    /// What its peer's certificate was checked for.
    names: Names,
    /// Whom we have opened it for.
    addressee: Option<Addressee>,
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
    pub fn bind(sip: &SipConfig, tls: Option<SipTls>) -> Result<Self, Exit> {
        let mut listeners = Vec::new();
        for (transport, addresses) in [(Transport::Tcp, &sip.tcp), (Transport::Tls, &sip.tls)] {
            for at in addresses {
                let listener =
                    listen(*at).map_err(|error| port_error(setting(transport), *at, &error))?;
                listeners.push((transport, listener));
            }
        }
        let table = Table {
            connections_max: Shares::of_this_process().sip,
            tls,
            open: Mutex::default(),
            last: AtomicU64::new(0),
            runtime: Handle::current(),
        };
        Ok(Self { listeners: Arc::new(Mutex::new(listeners)), table: Arc::new(table) })
    }

    /// Begins to accept connections.
    pub fn start(&self, inbox: &Inbox) {
        let _there = self.table.runtime.enter();
        self.table.tls.iter().for_each(SipTls::start);
        for (transport, listener) in self.listeners.lock().drain(..) {
            tokio::spawn(accept(transport, listener, Arc::clone(&self.table), inbox.clone()));
        }
    }

    /// Takes what is asked of carriers' certificates, and closes the connections that have not proved it.
    pub fn set_carriers(&self, carriers: Vec<TlsPeer>) {
        let Some(tls) = &self.table.tls else { return };
        let mut open = self.table.open.lock();
        if tls.set_carriers(carriers) {
            let is_unproven = |connection: &&Connection| {
                let asked = self.table.names_for(connection.route, connection.addressee.as_ref());
                let is_covered = !connection.names.is_empty()
                    && connection.names.iter().all(|name| asked.contains(name));
                !asked.is_empty() && !is_covered
            };
            let unproven: Vec<_> =
                open.by_id.values().filter(is_unproven).map(|it| it.route.id).collect();
            // A connection ends with its outbox.
            unproven.into_iter().for_each(|id| open.remove(id));
        }
    }

    /// Where an address gave no answer because a handshake with it has failed since then, the finding says so instead.
    pub fn explain(&self, findings: &mut [Finding], since: std::time::Instant) {
        let Some(tls) = &self.table.tls else { return };
        for finding in findings {
            if let Some(peer) = finding.silent_at
                && let Some(cause) = tls.failure(peer, since)
            {
                finding.text =
                    format!("{peer} does not answer over TLS. The handshake has failed: {cause}");
            }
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
            .filter(|id| open.by_id.get(id).is_some_and(|it| it.route.transport == flow.transport))
            .or_else(|| self.table.connection_for(&open, flow.remote, &transmit))
            .or_else(|| self.table.connection_for(&open, remote, &transmit));
        let outgoing = (transmit.bytes, transmit.transaction);
        if let Some(connection) = id.and_then(|id| open.by_id.get(&id)) {
            return connection.outbox.try_send(outgoing).map_err(|_| NotSent);
        }
        // A response cannot be sent when its connection is gone and it names no address to reconnect to.
        if flow.connection.is_some() && transmit.reconnect.is_none() {
            return Err(NotSent);
        }
        let is_served = flow.transport != Transport::Tls || self.table.tls.is_some();
        if !is_served || open.by_id.len() >= self.table.connections_max {
            return Err(NotSent);
        }
        let (opening, outbox) =
            self.table.add(&mut open, Flow { remote, ..flow }, Opener::Us, transmit.addressee);
        drop(open);
        // An empty queue takes one message.
        outbox.try_send(outgoing).map_err(|_| NotSent)?;
        let (table, inbox) = (Arc::clone(&self.table), inbox.clone());
        self.table.runtime.spawn(async move {
            let made = tokio::time::timeout(CONNECT_WITHIN, open_to(opening.route)).await;
            serve(made.ok().and_then(Result::ok), opening, &table, &inbox).await;
        });
        Ok(())
    }
}

impl Table {
    /// A connection to this address that may carry this message.
    fn connection_for(
        &self,
        open: &Open,
        to: SocketAddr,
        transmit: &Transmit,
    ) -> Option<ConnectionId> {
        let fits = |id: &&ConnectionId| {
            let Some(connection) = open.by_id.get(id) else { return false };
            if transmit.reuse == Reuse::OursOnly && connection.route.opener == Opener::Peer {
                return false;
            }
            match (&transmit.addressee, &connection.addressee, &self.tls) {
                (Some(wanted), Some(own), Some(tls)) => tls.are_alike(wanted, own),
                // A peer that has shown one trunk's certificate gets no requests for another.
                (Some(wanted), None, Some(tls)) => {
                    let asked = tls.asked_of_server(to.ip(), Some(wanted));
                    connection.route.opener == Opener::Peer
                        && connection.names.iter().all(|name| asked.contains(name))
                }
                (None, ..) | (.., None) => true,
            }
        };
        open.by_remote.get(&(transmit.flow.transport, to))?.iter().rfind(fits).copied()
    }

    fn add(
        &self,
        open: &mut Open,
        flow: Flow,
        opener: Opener,
        addressee: Option<Addressee>,
    ) -> (Opening, mpsc::Sender<Outgoing>) {
        let id = ConnectionId(self.last.fetch_add(1, Ordering::Relaxed) + 1);
        let Flow { transport, local, remote, .. } = flow;
        let route = Route { id, transport, local, remote, opener };
        let (names, (outbox, waiting)) =
            (self.names_for(route, addressee.as_ref()), mpsc::channel(OUTBOX_MAX));
        let connection = Connection {
            route,
            names: names.clone(),
            addressee: addressee.clone(),
            outbox: outbox.clone(),
        };
        open.by_id.insert(id, connection);
        // Whoever connects from a carrier's address has not proved to be it, and must not get its calls (RFC 5923).
        let is_unproved = |tls: &SipTls| {
            transport == Transport::Tls && names.is_empty() && tls.is_carrier(remote.ip())
        };
        if !self.tls.as_ref().is_some_and(is_unproved) {
            open.by_remote.entry((transport, remote)).or_default().push(id);
        }
        (Opening { route, names, addressee, waiting }, outbox)
    }

    fn names_for(&self, route: Route, addressee: Option<&Addressee>) -> Names {
        match (&self.tls, route.transport, route.opener) {
            (Some(tls), Transport::Tls, Opener::Us) => {
                tls.asked_of_server(route.remote.ip(), addressee)
            }
            (Some(tls), Transport::Tls, Opener::Peer) => tls.asked_of_client(route.remote.ip()),
            _ => Names::new(),
        }
    }
}

impl Open {
    fn remove(&mut self, id: ConnectionId) {
        let Some(Connection { route, .. }) = self.by_id.remove(&id) else { return };
        if let Entry::Occupied(mut ids) = self.by_remote.entry((route.transport, route.remote)) {
            ids.get_mut().retain(|other| *other != id);
            if ids.get().is_empty() {
                ids.remove();
            }
        }
    }
}

#[derive(Debug, Clone, Copy)]
struct Route {
    id: ConnectionId,
    transport: Transport,
    local: SocketAddr,
    remote: SocketAddr,
    opener: Opener,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Opener {
    Us,
    Peer,
}

impl Route {
    fn flow(self) -> Flow {
        let Self { id, transport, local, remote, .. } = self;
        Flow { transport, local, remote, connection: Some(id) }
    }
}

/// A connection that is in the table, and not served yet.
struct Opening {
    route: Route,
    names: Names,
    addressee: Option<Addressee>,
    waiting: mpsc::Receiver<Outgoing>,
}

const fn setting(transport: Transport) -> &'static str {
    if matches!(transport, Transport::Tls) { "[sip] tls" } else { "[sip] tcp" }
}

fn listen(at: SocketAddr) -> io::Result<TcpListener> {
    let socket = if at.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    // Allow binding while connections of this node's previous process are in TIME-WAIT.
    socket.set_reuseaddr(true)?;
    socket.bind(at)?;
    socket.listen(1_024)
}

async fn accept(transport: Transport, listener: TcpListener, table: Arc<Table>, inbox: Inbox) {
    let Ok(local) = listener.local_addr() else { return };
    // All phones of a large office may have one address.
    let mut port = Port::new(setting(transport), listener, table.connections_max / 2);
    loop {
        let (stream, remote, place) = port.next().await;
        let mut open = table.open.lock();
        if open.by_id.len() >= table.connections_max {
            port.say("all SIP connections are in use: no more are taken");
            continue;
        }
        let (opening, _) = table.add(
            &mut open,
            Flow { transport, local, remote, connection: None },
            Opener::Peer,
            None,
        );
        drop(open);
        let (table, inbox) = (Arc::clone(&table), inbox.clone());
        tokio::spawn(async move {
            serve(Some(stream), opening, &table, &inbox).await;
            drop(place);
        });
    }
}

async fn open_to(route: Route) -> io::Result<TcpStream> {
    let socket = if route.remote.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    // The peer sees the address that our Via and Contact name.
    socket.bind(SocketAddr::new(route.local.ip(), 0))?;
    socket.connect(route.remote).await
}

/// Serves a connection until it ends, and then tells call control what was not sent. Without a stream it was never made.
async fn serve(stream: Option<TcpStream>, opening: Opening, table: &Table, inbox: &Inbox) {
    let Opening { route, names, addressee, mut waiting } = opening;
    let mut sending = None;
    if let Some(stream) = stream {
        let keepalive = TcpKeepalive::new()
            .with_time(Duration::from_secs(60))
            .with_interval(Duration::from_secs(10));
        // Best effort: without keep-alives a dead peer is noticed later.
        SockRef::from(&stream).set_tcp_keepalive(&keepalive).ok();
        stream.set_nodelay(true).ok();
        let talk = Talk { route, inbox, waiting: &mut waiting, sending: &mut sending };
        match (route.transport, &table.tls) {
            (Transport::Udp | Transport::Tcp, _) => drop(talk.over(stream).await),
            (Transport::Tls, None) => {}
            (Transport::Tls, Some(tls)) => {
                // On the heap, so that an idle connection does not keep the room that its handshake took.
                let secured = match route.opener {
                    Opener::Us => {
                        Box::pin(tls.connect(stream, (route.remote, addressee.as_ref()), names))
                            .await
                            .map(Box::new)
                    }
                    Opener::Peer => {
                        Box::pin(tls.accept(stream, route.remote, names)).await.map(Box::new)
                    }
                };
                // In TLS 1.3 a server refuses our certificate only after our handshake is over.
                if let Some(secured) = secured
                    && let Err(error) = talk.over(secured).await
                {
                    tls.note_failure(route.remote, &error);
                }
            }
        }
    }
    table.open.lock().remove(route.id);
    waiting.close();
    let unsent =
        std::iter::from_fn(|| waiting.try_recv().ok()).filter_map(|(_, transaction)| transaction);
    for transaction in sending.into_iter().chain(unsent).collect::<Vec<_>>() {
        inbox.send(Input::TransmitFailed(transaction)).await.ok();
    }
    inbox.send(Input::ConnectionClosed(route.id)).await.ok();
}

/// Both directions of a connection.
struct Talk<'a> {
    route: Route,
    inbox: &'a Inbox,
    waiting: &'a mut mpsc::Receiver<Outgoing>,
    /// The transaction of the message that is being written.
    sending: &'a mut Option<TransactionId>,
}

impl Talk<'_> {
    async fn over(self, stream: impl AsyncRead + AsyncWrite) -> io::Result<()> {
        let (reading, mut writing) = tokio::io::split(stream);
        let ping = Notify::new();
        let write = async {
            loop {
                let bytes = tokio::select! {
                    outgoing = self.waiting.recv() => {
                        let Some((bytes, transaction)) = outgoing else { return Ok(()) };
                        *self.sending = transaction;
                        bytes
                    }
                    () = ping.notified() => Bytes::from_static(b"\r\n"),
                };
                let sent = async {
                    writing.write_all(&bytes).await?;
                    writing.flush().await
                };
                tokio::time::timeout(WRITE_WITHIN, sent).await??;
                *self.sending = None;
            }
        };
        tokio::select! {
            ended = read(reading, self.route, self.inbox, &ping) => ended,
            ended = write => ended,
        }
    }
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
async fn read(
    mut stream: impl AsyncRead + Unpin,
    route: Route,
    inbox: &Inbox,
    ping: &Notify,
) -> io::Result<()> {
    let mut framer = StreamFramer::new(KeepAliveRole::AnswersPings);
    let mut buffer = vec![0; READ_BYTES];
    let mut deadline = ReadDeadline { messages: 0, begun: Instant::now() };
    loop {
        let ends = deadline.ends(Instant::now(), framer.pending_bytes());
        let len = tokio::time::timeout_at(ends, stream.read(&mut buffer)).await??;
        if len == 0 {
            return Ok(());
        }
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
                    ping.notify_one();
                    continue;
                }
                Ok(Some(StreamItem::Pong)) => continue,
                Err(error) => {
                    (Input::Malformed { source, failure: Box::new(error.failure) }, false)
                }
            };
            if inbox.send(input).await.is_err() {
                return Ok(());
            }
            if !goes_on {
                // The refusal gets a moment to leave before the connection is closed.
                tokio::time::sleep(Duration::from_millis(100)).await;
                return Ok(());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
