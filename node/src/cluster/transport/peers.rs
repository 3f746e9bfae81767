//! Connections to the other nodes: one HTTP/2 connection per address and purpose, made when first
//! used and again after a loss.

use std::{collections::BTreeMap, io, sync::Arc, time::Duration};

use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use socket2::SockRef;
use tandem_cluster::ids::NodeId;
use tandem_common::{identity::Role, tls::Credentials};
use tokio::net::TcpStream;
use tonic::transport::{Channel, Endpoint, Error, Uri};
use tower::service_fn;

use super::cut::{Cut, Cuttable};

/// Connections that are kept at a time; beyond that the oldest are dropped.
const CONNECTIONS_MAX: usize = 1_024;
/// Data that stays unacknowledged for this long closes the connection (`TCP_USER_TIMEOUT`, RFC 5482). TCP doubles its
/// wait with each retry, so after a cut of four seconds the log could stall for four more. For the same reason
/// heartbeats and leases are retransmitted at an even pace (`TCP_THIN_LINEAR_TIMEOUTS`).
const UNACKNOWLEDGED_MAX: Duration = Duration::from_secs(3);
/// How long one try to connect may take: enough for a round trip of 700 ms, but not for TCP's retry.
const CONNECT_WITHIN: Duration = Duration::from_secs(1);
/// The same for TLS.
const TLS_WITHIN: Duration = Duration::from_secs(3);

/// What a connection is for: heavy traffic must not hold up heartbeats.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Purpose {
    /// Log entries.
    Replication,
    /// Heartbeats and votes.
    Heartbeat,
    /// Snapshots.
    Snapshot,
    /// Forwarded commands, leases, joining.
    Command,
    /// Questions to relays, apart from calls.
    Relay,
    /// The sessions of calls at relays.
    Sessions,
    /// Prompts and music for relays.
    Sounds,
    /// What nodes ask each other for drills. No drill cuts these.
    Drill,
    /// The same with relays.
    DrillRelay,
    /// The pieces of recordings at relays.
    Captures,
    /// Other nodes' files of recordings and voicemail.
    Recordings,
    /// What nodes tell each other for their operators.
    Support,
}

/// The pool.
#[derive(Clone)]
pub struct Peers {
    tls: Credentials,
    pub(crate) cut: Cut,
    channels: Arc<Mutex<BTreeMap<(String, Purpose), Channel>>>,
    /// The members' current addresses. Raft does not recreate its connections when a member moves.
    addresses: Arc<Mutex<BTreeMap<NodeId, String>>>,
}

impl std::fmt::Debug for Peers {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Peers({})", self.channels.lock().len())
    }
}

impl Peers {
    /// A pool that presents this certificate.
    #[must_use]
    pub fn new(tls: Credentials) -> Self {
        Self { tls, cut: Cut::default(), channels: Arc::default(), addresses: Arc::default() }
    }

    /// Notes where a member is reached from now on.
    pub(crate) fn is_at(&self, node: NodeId, address: &str) {
        self.addresses.lock().insert(node, address.to_owned());
    }

    /// A connection to a member, wherever it is now.
    pub(crate) fn member(&self, node: NodeId, purpose: Purpose) -> Result<Channel, String> {
        let address = self.addresses.lock().get(&node).cloned();
        let address = address.ok_or_else(|| format!("nobody knows where {node} is"))?;
        self.channel(&address, purpose).map_err(|error| error.to_string())
    }

    /// A connection to `address` (host:port) for this purpose; not made before it is used.
    ///
    /// # Errors
    /// When the address cannot be one.
    pub fn channel(&self, address: &str, purpose: Purpose) -> Result<Channel, Error> {
        let key = (address.to_owned(), purpose);
        if let Some(channel) = self.channels.lock().get(&key) {
            return Ok(channel.clone());
        }
        let role = if matches!(
            purpose,
            Purpose::Relay
                | Purpose::Sessions
                | Purpose::Sounds
                | Purpose::Captures
                | Purpose::DrillRelay
        ) {
            Role::Relay
        } else {
            Role::Node
        };
        let is_for_drills = matches!(purpose, Purpose::Drill | Purpose::DrillRelay);
        let cut = if is_for_drills { Cut::default() } else { self.cut.clone() };
        // Slow listeners to recordings must not use up the window of the whole connection.
        let window_bytes =
            if purpose == Purpose::Recordings { 256 * 1024 } else { 8 * 1024 * 1024 };
        let (named, tls) = (address.to_owned(), self.tls.clone());
        // With `https` the endpoint would add a TLS of its own, whose certificate cannot change.
        let channel = Endpoint::from_shared(format!("http://{address}"))?
            .http2_keep_alive_interval(Duration::from_secs(2))
            .keep_alive_timeout(Duration::from_secs(4))
            .keep_alive_while_idle(true)
            .initial_stream_window_size(window_bytes)
            .initial_connection_window_size(16 * 1024 * 1024)
            .connect_with_connector_lazy(service_fn(move |to| {
                let (connecting, tls) = (connect(to, cut.clone(), named.clone()), tls.clone());
                async move {
                    let shaking = tls.connect(role, connecting.await?);
                    tokio::time::timeout(TLS_WITHIN, shaking).await?.map(TokioIo::new)
                }
            }));
        let mut channels = self.channels.lock();
        if channels.len() >= CONNECTIONS_MAX {
            channels.pop_first();
        }
        channels.insert(key, channel.clone());
        Ok(channel)
    }
}

/// Connects TCP. The timeout is here because the endpoint's own would hide that no connection
/// was made, and so that nothing was done (`identity::never_connected`).
async fn connect(to: Uri, cut: Cut, address: String) -> io::Result<Cuttable> {
    let (host, port) = (to.host().unwrap_or_default(), to.port_u16().unwrap_or_default());
    let host = host.trim_start_matches('[').trim_end_matches(']');
    let connecting = async {
        cut.until_passable(&address).await;
        TcpStream::connect((host, port)).await
    };
    let stream = tokio::time::timeout(CONNECT_WITHIN, connecting).await??;
    stream.set_nodelay(true)?;
    let socket = SockRef::from(&stream);
    socket.set_tcp_thin_linear_timeouts(true)?;
    socket.set_tcp_user_timeout(Some(UNACKNOWLEDGED_MAX))?;
    Ok(Cuttable::new(stream, cut, address))
}
