//! A node from its settings to its end: `tandem node`.

use std::{
    net::SocketAddr,
    num::NonZeroU32,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use socket2::SockRef;
use tandem_callcontrol::settings::{Rates, Settings};
use tandem_cluster::{calls::leg::Endpoint, node::RelayRecord, seal::ClusterKey};
use tandem_common::{
    identity::Role,
    tls::{Callers, Credentials, FileError},
};
use tandem_sip::{auth::Algorithm, dialog::session_timer::SessionTimerPolicy};
use tokio::{
    net::TcpListener,
    runtime::{Builder, Handle},
    signal::unix::{SignalKind, signal},
    sync::{mpsc, watch},
};
use tonic::{service::interceptor::InterceptedService, transport::Server};
use tower::ServiceExt;

use crate::{
    api::gate::{Gate, grpc},
    backups,
    cluster::{
        server::{Membership, PeerService, RaftService},
        tasks::{outbound_trunk, registration, web_address},
        transport::{MESSAGE_BYTES_MAX, Peers},
    },
    drills::{self, Drills},
    duties::{self, emergencies, shared::Shared},
    edge::{Driver, Sockets, Threads, ask::Asker},
    exit::{Exit, port_error},
    incoming::{incoming, visitors},
    keys,
    node_config::{self, Config, DigestAlgorithm, SipConfig, StartRelay},
    outbound, recordings, refusals, relay,
    rpc::{
        attestation_server::AttestationServer, drill_peer_server::DrillPeerServer,
        keeper_server::KeeperServer, peer_server::PeerServer, raft_server::RaftServer,
        support_server::SupportServer,
    },
    supervisor,
    support::Support,
    telemetry::{self, Probe, otlp},
    ticks,
    tls::Only,
    web,
};

pub use crate::web::ConsoleFiles;

/// How often a connection of a peer or operator is tested.
const KEEP_ALIVE: Duration = Duration::from_secs(5);

/// Calls and streams at once on one connection to `[api] listen`.
/// At the limit: the client holds further ones back.
const API_STREAMS_MAX: u32 = 1_024;
/// Streams of one such connection that break the rules of HTTP/2. tonic sets no limit by itself (RUSTSEC-2024-0003).
const API_RESETS_MAX: usize = 1_024;

/// Runs a node until it is told to stop.
///
/// # Errors
/// [`Exit`] says why it did not start or could not go on.
pub fn run(file: &Path, console: ConsoleFiles) -> Result<(), Exit> {
    run_with(file, console, |_| std::future::ready(()))
}

/// The same with a task beside calls and API, in the same process: benchmarks have their clients there.
///
/// # Errors
/// As for [`run`].
pub fn run_with<F>(
    file: &Path,
    console: ConsoleFiles,
    beside: impl FnOnce(Arc<Membership>) -> F,
) -> Result<(), Exit>
where
    F: Future<Output = ()> + Send + 'static,
{
    let config = node_config::load(file).map_err(|error| Exit::Config(error.to_string()))?;
    tandem_common::private::create_for_owner_only();
    telemetry::log::start(&config.log)?;
    // An earlier release has left the modes of its files to the umask.
    if let Err(error) = tandem_common::private::close_to_others(&config.node.data_dir) {
        tracing::warn!(%error, "other users of this host may be able to read the data directory; run `chmod o= DIRECTORY` as its owner");
    }
    let start = |builder: &mut Builder| {
        let started = builder.enable_all().build();
        started.map_err(|error| Exit::Config(format!("threads cannot be started: {error}")))
    };
    let runtime = start(&mut Builder::new_multi_thread())?;
    // The tasks of calls hand each message to each other. On one thread, that wakes no other.
    let calls = start(Builder::new_multi_thread().worker_threads(1).thread_name("calls"))?;
    let half = std::thread::available_parallelism().map_or(1, |cores| cores.get().div_ceil(2));
    let connections =
        start(Builder::new_multi_thread().worker_threads(half).thread_name("connections"))?;
    let threads =
        Threads { calls: calls.handle().clone(), connections: connections.handle().clone() };
    let ended =
        runtime.block_on(serve(Arc::new(config), file.to_owned(), console, threads, beside));
    // Whatever still waits for a network must not hold the process.
    calls.shutdown_timeout(Duration::from_secs(1));
    connections.shutdown_timeout(Duration::from_secs(1));
    runtime.shutdown_timeout(Duration::from_secs(1));
    ended
}

/// Checks settings, certificates and keys without starting anything.
///
/// # Errors
/// The [`Exit`] that the node would end with.
pub fn check(file: &Path) -> Result<(), Exit> {
    let config = node_config::load(file).map_err(|error| Exit::Config(error.to_string()))?;
    let tls = config.tls.of_node(&config.node.name).map_err(security)?;
    web::check(&config)?;
    crate::edge::SipTls::new(&config, tls)?;
    outbound::Client::new(&config)?;
    if config.node.start_relay == StartRelay::Node {
        let relay = config.relay.relay_id().map_err(|error| Exit::Config(error.to_string()))?;
        config.tls.of_relay(relay.as_str()).map_err(security)?;
    }
    telemetry::log::filter(&config.log)?;
    let key = keys::read(&config.security.cluster_key)?;
    settings(&config, &key).map(|_| ())
}

async fn serve<F>(
    config: Arc<Config>,
    file: PathBuf,
    console: ConsoleFiles,
    threads: Threads,
    beside: impl FnOnce(Arc<Membership>) -> F,
) -> Result<(), Exit>
where
    F: Future<Output = ()> + Send + 'static,
{
    let mut stop = Stop::listen()?;
    tokio::spawn(tandem_common::repeats::tell());
    tandem_common::tls::install_provider();
    let tls = config.tls.of_node(&config.node.name).map_err(security)?;
    tokio::spawn(tls.clone().keep());
    let key = keys::read(&config.security.cluster_key)?;
    let cluster = listen("[cluster] listen", config.cluster.listen)?;
    let api = listen("[api] listen", config.api.listen)?;
    let outbound = outbound::Client::new(&config)?;
    let asker = Asker::new(&config, outbound.clone(), key.clone());
    let sockets = Sockets::bind(&config, &threads, tls.clone(), asker.clone())?;
    let settings = settings(&config, &key)?;
    let probe = Probe::start(&config, tls.clone())?;
    let web = web::Server::bind(&config)?;

    let peers = Peers::new(tls.clone());
    let fault = drills::SavedFault::resume(&config, &peers);
    relay::start(Arc::clone(&config), file, &peers).await?;
    let membership = Membership::begin(Arc::clone(&config), peers.clone()).await?;
    let failed = watch::Sender::new(None);
    let recordings =
        recordings::Store::start(Arc::clone(&membership), key.clone(), outbound.clone());
    let drills = Drills::start(Arc::clone(&membership), key, fault);
    let support =
        Support::start(Arc::clone(&membership), Arc::clone(&recordings), peers, tls.clone());
    serve_peers(&membership, &drills, &recordings, &support, &tls, cluster, &failed);
    let shared =
        Arc::new(Shared::new(Arc::clone(&membership), settings.cluster_key.clone(), outbound));
    let gate =
        Gate::new(Arc::clone(&shared), drills, Arc::clone(&recordings), support, &settings, asker);
    serve_operators(Arc::clone(&gate), &tls, api, &failed);
    let (reports, reported) = mpsc::unbounded_channel();
    duties::start(&shared, gate.clone(), reported);
    if let Some(web) = web {
        web.serve(gate, console);
    }
    tracing::info!(
        node = config.node.name,
        cluster = %config.cluster.listen,
        api = %config.api.listen,
        "the node runs"
    );
    let calls = serve_calls(
        Arc::clone(&membership),
        (Arc::clone(&recordings), reports),
        settings,
        sockets,
        threads.calls,
    );
    membership.run_vital("the part that serves calls", calls);
    tokio::spawn(supervisor::tell(Arc::clone(&membership)));
    tokio::spawn(backups::sending::keep(Arc::clone(&membership), Arc::clone(&recordings)));
    tokio::spawn(backups::keep(Arc::clone(&membership), recordings));
    if let Some(probe) = probe {
        tokio::spawn(probe.follow(Arc::clone(&membership)));
    }
    if let Some(collector) = config.collector().map_err(|error| Exit::Config(error.to_string()))? {
        tokio::spawn(otlp::export(Arc::clone(&membership), collector));
    }
    tokio::spawn(beside(Arc::clone(&membership)));

    let mut exits = membership.exits();
    let mut failed = failed.subscribe();
    let ended = tokio::select! {
        () = stop.asked() => {
            if let Some(core) = membership.core() {
                registration::stop(&core, &membership.config().node.data_dir).await;
            }
            Ok(())
        }
        exit = first(&mut exits) => Err(exit),
        exit = first(&mut failed) => Err(exit),
    };
    if let Some(core) = membership.raft_core() {
        registration::close(&core).await;
    }
    ended
}

async fn first(exits: &mut watch::Receiver<Option<Exit>>) -> Exit {
    match exits.wait_for(Option::is_some).await.map(|exit| exit.clone()) {
        Ok(Some(exit)) => exit,
        // The sender lives as long as the node.
        Ok(None) | Err(_) => std::future::pending().await,
    }
}

/// Calls are served once this node is a member.
async fn serve_calls(
    membership: Arc<Membership>,
    (recordings, reports): (Arc<recordings::Store>, emergencies::Reports),
    settings: Settings,
    sockets: Sockets,
    thread: Handle,
) {
    let core = membership.until_member().await;
    let config = Arc::clone(membership.config());
    let trunk = config.sip.trunk.iter().find_map(|trunk| trunk.calls_to);
    tokio::spawn(outbound_trunk::keep(Arc::clone(&core), trunk, membership.registrations()));
    tokio::spawn(web_address::keep(Arc::clone(&core), config.web.origin()));
    tokio::spawn(refusals::keep(Arc::clone(&core), Arc::clone(&config)));
    let lines_at = config.relay.has_lines().then(|| settings.relay.clone());
    let witness =
        relay::keep_witness(Arc::clone(&core), Arc::clone(&config), membership.registrations());
    tokio::spawn(witness);
    let driver = Driver::new(core, recordings, reports, settings, &config.sip.trunk, sockets);
    if let Err(error) = thread.spawn(driver.run(membership.registrations(), lines_at)).await
        && let Ok(panic) = error.try_into_panic()
    {
        std::panic::resume_unwind(panic);
    }
}

fn serve_peers(
    membership: &Arc<Membership>,
    drills: &Arc<Drills>,
    recordings: &Arc<recordings::Store>,
    support: &Arc<Support>,
    tls: &Credentials,
    listener: TcpListener,
    failed: &watch::Sender<Option<Exit>>,
) {
    let raft = RaftService::new(Arc::clone(membership));
    let peer = PeerService::new(Arc::clone(membership));
    let server = server()
        .add_service(InterceptedService::new(
            RaftServer::new(raft)
                .max_decoding_message_size(MESSAGE_BYTES_MAX)
                .max_encoding_message_size(MESSAGE_BYTES_MAX),
            Only(Role::Node),
        ))
        .add_service(InterceptedService::new(
            PeerServer::new(peer.clone())
                .max_decoding_message_size(MESSAGE_BYTES_MAX)
                .max_encoding_message_size(MESSAGE_BYTES_MAX),
            Only(Role::Node),
        ))
        .add_service(InterceptedService::new(
            DrillPeerServer::from_arc(Arc::clone(drills)),
            Only(Role::Node),
        ))
        .add_service(InterceptedService::new(
            KeeperServer::from_arc(Arc::clone(recordings)),
            Only(Role::Node),
        ))
        .add_service(InterceptedService::new(
            SupportServer::from_arc(Arc::clone(support)),
            Only(Role::Node),
        ))
        .add_service(AttestationServer::new(peer));
    let failed = failed.clone();
    let incoming = tls.accept(Callers::WithCertificate, incoming("[cluster] listen", listener));
    tokio::spawn(async move {
        if let Err(error) = server.serve_with_incoming(incoming).await {
            failed.send_replace(Some(Exit::Port(format!("[cluster] listen broke: {error}"))));
        }
    });
}

fn serve_operators(
    gate: Arc<Gate>,
    tls: &Credentials,
    listener: TcpListener,
    failed: &watch::Sender<Option<Exit>>,
) {
    let (health, health_service) = tonic_health::server::health_reporter();
    tokio::spawn(keep_health(Arc::clone(&gate.membership), health));
    let calls = tower::service_fn(move |request: hyper::Request<tonic::body::Body>| {
        let (gate, health_service) = (Arc::clone(&gate), health_service.clone());
        async move {
            if request.uri().path().starts_with("/grpc.health.v1.Health/") {
                grpc::keep_checker(&request);
                return health_service.oneshot(request).await;
            }
            Ok(grpc::answer(gate, request).await)
        }
    });
    let incoming = tls.accept(Callers::Anybody, visitors("[api] listen", listener));
    let failed = failed.clone();
    tokio::spawn(async move {
        if let Err(error) = api_server().serve_with_incoming(calls, incoming).await {
            failed.send_replace(Some(Exit::Port(format!("[api] listen broke: {error}"))));
        }
    });
}

/// Says SERVING while this node holds a lease or serves alone: the standard health service, for load balancers.
async fn keep_health(membership: Arc<Membership>, health: tonic_health::server::HealthReporter) {
    use tonic_health::ServingStatus;
    health.set_service_status("", ServingStatus::NotServing).await;
    let core = membership.until_member().await;
    let mut checks = ticks::every(Duration::from_millis(200));
    let mut before = ServingStatus::NotServing;
    loop {
        checks.tick().await;
        let now = if core.may_serve() { ServingStatus::Serving } else { ServingStatus::NotServing };
        if std::mem::discriminant(&now) != std::mem::discriminant(&before) {
            health.set_service_status("", now).await;
            before = now;
        }
    }
}

fn server() -> Server {
    Server::builder()
        .http2_keepalive_interval(Some(KEEP_ALIVE))
        .http2_keepalive_timeout(Some(KEEP_ALIVE))
        .initial_stream_window_size(8 * 1024 * 1024)
        .initial_connection_window_size(16 * 1024 * 1024)
}

fn api_server() -> Server {
    server()
        .max_concurrent_streams(API_STREAMS_MAX)
        .http2_max_local_error_reset_streams(Some(API_RESETS_MAX))
}

fn security(error: FileError) -> Exit {
    Exit::Security(error.to_string())
}

fn listen(setting: &str, at: SocketAddr) -> Result<TcpListener, Exit> {
    let listener = tandem_common::tcp::listen_stream(at).and_then(|listener| {
        // For each connection that comes: `cluster/transport/peers.rs` says why.
        SockRef::from(&listener).set_tcp_thin_linear_timeouts(true)?;
        TcpListener::from_std(listener)
    });
    listener.map_err(|error| port_error(setting, at, &error))
}

/// SIGTERM and SIGINT.
struct Stop {
    terminate: tokio::signal::unix::Signal,
    interrupt: tokio::signal::unix::Signal,
}

impl Stop {
    fn listen() -> Result<Self, Exit> {
        let listen = |kind| {
            signal(kind)
                .map_err(|error| Exit::Config(format!("signals cannot be handled: {error}")))
        };
        Ok(Self {
            terminate: listen(SignalKind::terminate())?,
            interrupt: listen(SignalKind::interrupt())?,
        })
    }

    async fn asked(&mut self) {
        tokio::select! {
            _ = self.terminate.recv() => {}
            _ = self.interrupt.recv() => {}
        }
    }
}

/// Call control's settings.
fn settings(config: &Config, key: &ClusterKey) -> Result<Settings, Exit> {
    let invalid = |error: node_config::InvalidSetting| Exit::Config(error.to_string());
    let endpoint = |at: SocketAddr| Endpoint { address: at.ip().to_string(), port: at.port() };
    let sip = &config.sip;
    let udp = *sip.udp.first().ok_or_else(|| Exit::Config("[sip] udp has no socket".into()))?;
    let relay = RelayRecord {
        id: config.relay_name().map_err(invalid)?,
        control: endpoint(config.relay.control),
        link: endpoint(config.relay.link),
    };
    Ok(Settings {
        node: tandem_cluster::ids::NodeId(config.node.id),
        site: config.node.checked_site().map_err(invalid)?,
        udp,
        tcp: sip.tcp.first().copied(),
        public_udp: sip.public_udp,
        public_tcp: sip.public_tcp,
        tls: sip.tls.first().copied(),
        public_tls: sip.public_tls,
        realm: sip.realm.clone(),
        digest: sip.digest.iter().map(algorithm).collect(),
        cluster_key: key.clone(),
        relay,
        numbers: sip.numbers(),
        trunks: sip.trunks().map_err(invalid)?,
        session_timer: session_timer(sip),
        register_s_min: sip.register_min_s,
        register_s_max: sip.register_max_s,
        rates: Rates {
            invites: NonZeroU32::new(sip.invite_rate_max),
            registers: NonZeroU32::new(sip.register_rate_max),
        },
    })
}

fn algorithm(algorithm: &DigestAlgorithm) -> Algorithm {
    match algorithm {
        DigestAlgorithm::Sha256 => Algorithm::Sha256,
        DigestAlgorithm::Md5 => Algorithm::Md5,
    }
}

fn session_timer(sip: &SipConfig) -> Option<SessionTimerPolicy> {
    (sip.session_expires_s > 0).then(|| SessionTimerPolicy {
        interval_s: sip.session_expires_s,
        ..SessionTimerPolicy::default()
    })
}

#[cfg(test)]
mod tests {
    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        net::TcpStream,
    };

    use super::*;

    /// Types of frames, a setting and an error of HTTP/2 (RFC 9113).
    const PRIORITY: u8 = 2;
    const SETTINGS: u8 = 4;
    const GOAWAY: u8 = 7;
    const MAX_CONCURRENT_STREAMS: [u8; 2] = [0, 3];
    const ENHANCE_YOUR_CALM: [u8; 4] = [0, 0, 0, 11];

    fn frame(kind: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
        let head = [0, 0, u8::try_from(payload.len()).unwrap(), kind, 0];
        [&head[..], &stream.to_be_bytes()[..], payload].concat()
    }

    /// The payload of the next frame of this type.
    async fn next_frame(connection: &mut TcpStream, kind: u8) -> Vec<u8> {
        loop {
            let mut head = [0_u8; 9];
            connection.read_exact(&mut head).await.expect("the frame comes before the end");
            let mut payload = vec![0_u8; usize::from(u16::from_be_bytes([head[1], head[2]]))];
            connection.read_exact(&mut payload).await.unwrap();
            if head[3] == kind {
                return payload;
            }
        }
    }

    // Goal: the API tells a client how many streams it may open, and sends one away that breaks too many.
    #[tokio::test]
    async fn the_api_limits_streams() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut connection = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (_reporter, health) = tonic_health::server::health_reporter();
        let router = api_server().add_service(health);
        let serving = Box::pin(router.serve_with_incoming(incoming("a test", listener)));
        let client = async {
            connection.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n").await.unwrap();
            connection.write_all(&frame(SETTINGS, 0, &[])).await.unwrap();
            let settings = next_frame(&mut connection, SETTINGS).await;
            let limit = [&MAX_CONCURRENT_STREAMS[..], &API_STREAMS_MAX.to_be_bytes()[..]].concat();
            assert!(settings.chunks(6).any(|setting| setting == limit.as_slice()), "{settings:?}");

            // A stream that depends on itself is reset.
            let mut broken: Vec<u8> = Vec::new();
            for stream in (1_u32..).step_by(2).take(API_RESETS_MAX + 1) {
                let [a, b, c, d] = stream.to_be_bytes();
                broken.extend(frame(PRIORITY, stream, &[a, b, c, d, 0]));
            }
            connection.write_all(&broken).await.unwrap();
            let farewell = next_frame(&mut connection, GOAWAY).await;
            assert_eq!(&farewell[4..8], &ENHANCE_YOUR_CALM[..]);
        };
        tokio::select! {
            ended = serving => panic!("the server has ended: {ended:?}"),
            () = client => {}
        }
    }
}
