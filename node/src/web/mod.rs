//! The port `[web] listen`: HTTPS with HTTP/1.1 and HTTP/2, on the threads that give way to calls.

mod console;
mod forwarded;
mod json;
mod openapi;
mod routes;
#[cfg(test)]
mod types;

use std::{
    convert::Infallible,
    net::{IpAddr, TcpListener},
    pin::{Pin, pin},
    sync::Arc,
    time::Duration,
};

use http_body_util::BodyExt;
use hyper::{
    server::conn::{http1, http2},
    service::service_fn,
};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use tandem_common::tls::{TLS_HANDSHAKE_TIMEOUT, provider};
use tokio::{net::TcpStream, sync::watch};
use tokio_rustls::TlsAcceptor;

pub use self::console::ConsoleFiles;
use self::{console::Console, routes::Site};
use crate::{
    api::gate::Gate,
    background,
    certificate::{self, Certificate},
    exit::{Exit, port_error},
    incoming::Port,
    node_config::Config,
    open_files::Shares,
};

/// Connections to `[web] listen` from one address that is no trusted proxy.
/// At the limit: further ones are closed.
const WEB_PER_SOURCE_MAX: usize = 4_096;
/// The head of a request to `[web] listen`, in bytes.
/// At the limit: 431.
const HEAD_BYTES_MAX: u32 = 32 * 1024;
/// Requests and streams on one HTTP/2 connection.
const STREAMS_MAX: u32 = 256;
/// Time without a request on a connection to `[web] listen`. It is longer than the minute of many load balancers.
/// At the limit: it is closed.
const IDLE_MAX: Duration = Duration::from_secs(75);
/// How often an HTTP/2 connection is tested, and how long a peer may take for what it owes.
const KEEP_ALIVE: Duration = Duration::from_secs(20);

/// Checks the port's certificate without opening anything.
pub(crate) fn check(config: &Config) -> Result<(), Exit> {
    config
        .web
        .listen
        .map_or(Ok(()), |_| Certificate::load(config, certificate::Port::Web).map(drop))
}

/// The port, opened but not served yet.
pub(crate) struct Server {
    listener: tokio::net::TcpListener,
    certificate: Arc<Certificate>,
    acceptor: TlsAcceptor,
}

impl Server {
    /// `None` when the settings ask for no port.
    pub(crate) fn bind(config: &Config) -> Result<Option<Self>, Exit> {
        let Some(at) = config.web.listen else { return Ok(None) };
        let certificate = Arc::new(Certificate::load(config, certificate::Port::Web)?);
        let mut tls = rustls::ServerConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .map_err(|error| Exit::Security(error.to_string()))?
            .with_no_client_auth()
            .with_cert_resolver(Arc::<Certificate>::clone(&certificate));
        tls.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec(), b"http/1.0".to_vec()];
        // A socket belongs to the runtime in which it is registered.
        let register = |listener: TcpListener| {
            let runtime = background::runtime();
            let _there = runtime.enter();
            tokio::net::TcpListener::from_std(listener)
        };
        let listener = tandem_common::tcp::listen_stream(at).and_then(register);
        let listener = listener.map_err(|error| port_error("[web] listen", at, &error))?;
        Ok(Some(Self { listener, certificate, acceptor: Arc::new(tls).into() }))
    }

    pub(crate) fn serve(self, gate: Arc<Gate>, console: ConsoleFiles) {
        let Self { listener, certificate, acceptor } = self;
        let proxies = gate.membership.config().web.proxies();
        let site = Arc::new(Site::new(gate, Console::new(console)));
        background::runtime().spawn(certificate.keep());
        background::runtime().spawn(async move {
            let mut port = Port::of_anybody(
                "[web] listen",
                listener,
                WEB_PER_SOURCE_MAX,
                Shares::of_this_process().web,
                proxies,
            );
            loop {
                let (stream, from, place) = port.next().await;
                let (acceptor, site) = (acceptor.clone(), Arc::clone(&site));
                tokio::spawn(async move {
                    if let Err(error) = converse(stream, from.ip(), acceptor, site).await {
                        tracing::debug!(%from, %error, "a connection to [web] listen has ended");
                    }
                    drop(place);
                });
            }
        });
    }
}

async fn converse(
    stream: TcpStream,
    source: IpAddr,
    acceptor: TlsAcceptor,
    site: Arc<Site>,
) -> anyhow::Result<()> {
    // A peer that takes nothing of what is sent to it would keep its connection for ever.
    socket2::SockRef::from(&stream).set_tcp_user_timeout(Some(IDLE_MAX))?;
    let stream = tokio::time::timeout(TLS_HANDSHAKE_TIMEOUT, acceptor.accept(stream)).await??;
    let is_http2 = stream.get_ref().1.alpn_protocol() == Some(b"h2");
    // Each request holds a receiver until its answer is sent.
    let requests = watch::Sender::new(());
    let under_way = requests.clone();
    let service = service_fn(move |request| {
        under_way.send_replace(());
        let (site, is_under_way) = (Arc::clone(&site), under_way.subscribe());
        async move {
            let held = move |frame| (frame, &is_under_way).0;
            Ok::<_, Infallible>(site.answer(source, request).await.map(|body| body.map_frame(held)))
        }
    });
    if is_http2 {
        let mut builder = http2::Builder::new(TokioExecutor::new());
        builder
            .timer(TokioTimer::new())
            .keep_alive_interval(KEEP_ALIVE)
            .keep_alive_timeout(KEEP_ALIVE);
        builder.max_concurrent_streams(STREAMS_MAX).max_header_list_size(HEAD_BYTES_MAX);
        until_idle(
            builder.serve_connection(TokioIo::new(stream), service),
            &requests,
            http2::Connection::graceful_shutdown,
        )
        .await
    } else {
        let mut builder = http1::Builder::new();
        builder
            .timer(TokioTimer::new())
            .header_read_timeout(IDLE_MAX)
            .max_buf_size(HEAD_BYTES_MAX as usize);
        until_idle(
            builder.serve_connection(TokioIo::new(stream), service),
            &requests,
            http1::Connection::graceful_shutdown,
        )
        .await
    }
}

/// Serves a connection until it ends, or has had no request for a while.
async fn until_idle<C: Future<Output = hyper::Result<()>>>(
    connection: C,
    requests: &watch::Sender<()>,
    shut_down: fn(Pin<&mut C>),
) -> anyhow::Result<()> {
    let idle = async {
        loop {
            requests.closed().await;
            if tokio::time::timeout(IDLE_MAX, requests.subscribe().changed()).await.is_err() {
                return;
            }
        }
    };
    let mut connection = pin!(connection);
    tokio::select! {
        ended = &mut connection => return Ok(ended?),
        () = idle => shut_down(connection.as_mut()),
    }
    Ok(tokio::time::timeout(KEEP_ALIVE, connection).await??)
}
