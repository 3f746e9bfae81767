//! The tasks that open, accept and serve SIP connections, with TLS or without.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::rc::Weak;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use rustls::{ClientConfig, ServerConfig};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::mpsc;
use tokio_rustls::{TlsAcceptor, TlsConnector};

use super::driver::Shared;
use super::net::ERROR_PAUSE_MS;
use crate::io::{EndpointId, Flow, Transport};
use crate::sip::Framer;

/// How long a connection may take to open, with its handshake.
const CONNECT_MS_MAX: u64 = 5_000;

/// Whom a world's phones trust, and what they show to those who connect to them.
#[derive(Clone, Debug)]
pub struct Tls {
    pub client: Arc<ClientConfig>,
    pub server: Arc<ServerConfig>,
}

trait Stream: AsyncRead + AsyncWrite + Unpin {}

impl<T: AsyncRead + AsyncWrite + Unpin> Stream for T {}

/// A connection that is not open yet, and what waits to be sent over it.
pub(super) struct Opening {
    pub(super) flow: Flow,
    pub(super) queue: mpsc::Receiver<Bytes>,
    pub(super) serial: u64,
    /// Present exactly when the flow is one of TLS.
    pub(super) tls: Option<Tls>,
}

pub(super) async fn accept(
    shared: Weak<Shared>,
    endpoint: EndpointId,
    transport: Transport,
    listener: TcpListener,
) {
    loop {
        let accepted = listener.accept().await;
        let Some(strong) = shared.upgrade() else { return };
        match accepted {
            Ok((stream, remote)) => {
                if let Some(opening) =
                    strong.net.add_connection(Flow { endpoint, transport, remote })
                {
                    let handshake = as_server(stream, opening.tls.clone());
                    tokio::task::spawn_local(serve(shared.clone(), opening, handshake));
                }
            }
            Err(error) => {
                tracing::debug!(%error, "a SIP connection could not be accepted");
                drop(strong);
                tokio::time::sleep(Duration::from_millis(ERROR_PAUSE_MS)).await;
            }
        }
    }
}

pub(super) async fn open(shared: Weak<Shared>, local: IpAddr, opening: Opening) {
    let handshake = as_client(local, opening.flow.remote, opening.tls.clone());
    serve(shared, opening, handshake).await;
}

async fn as_server(stream: TcpStream, tls: Option<Tls>) -> io::Result<Box<dyn Stream>> {
    stream.set_nodelay(true)?;
    let Some(tls) = tls else { return Ok(Box::new(stream)) };
    Ok(Box::new(TlsAcceptor::from(tls.server).accept(stream).await?))
}

async fn as_client(
    local: IpAddr,
    remote: SocketAddr,
    tls: Option<Tls>,
) -> io::Result<Box<dyn Stream>> {
    let socket = if remote.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    socket.bind(SocketAddr::new(local, 0))?;
    let stream = socket.connect(remote).await?;
    stream.set_nodelay(true)?;
    let Some(tls) = tls else { return Ok(Box::new(stream)) };
    Ok(Box::new(TlsConnector::from(tls.client).connect(remote.ip().into(), stream).await?))
}

async fn serve(
    shared: Weak<Shared>,
    Opening { flow, queue, serial, .. }: Opening,
    handshake: impl Future<Output = io::Result<Box<dyn Stream>>>,
) {
    let opened = tokio::time::timeout(Duration::from_millis(CONNECT_MS_MAX), handshake).await;
    match opened.unwrap_or_else(|elapsed| Err(elapsed.into())) {
        Ok(stream) => carry(&shared, flow, stream, queue).await,
        Err(error) => {
            tracing::debug!(with = %flow.remote, %error, "a SIP connection has not opened")
        }
    }
    let Some(shared) = shared.upgrade() else { return };
    shared.net.remove_connection(flow, serial);
    let now = shared.now();
    shared.with(|core| core.on_transport_failure(now, flow));
}

/// Carries messages both ways until the connection ends.
async fn carry(
    shared: &Weak<Shared>,
    flow: Flow,
    mut stream: Box<dyn Stream>,
    mut queue: mpsc::Receiver<Bytes>,
) {
    let mut framer = Framer::default();
    let mut buffer = vec![0; 8_192];
    loop {
        tokio::select! {
            read = stream.read(&mut buffer) => match read {
                Ok(length @ 1..) => {
                    framer.feed(&buffer[..length]);
                    if !take_messages(shared, flow, &mut framer) {
                        return;
                    }
                }
                Ok(0) | Err(_) => return,
            },
            bytes = queue.recv() => match bytes {
                Some(bytes) if stream.write_all(&bytes).await.is_ok() && stream.flush().await.is_ok() => {}
                _ => return,
            },
        }
    }
}

/// Hands whole messages to the core; false when the stream cannot be trusted any more.
fn take_messages(shared: &Weak<Shared>, flow: Flow, framer: &mut Framer) -> bool {
    let Some(shared) = shared.upgrade() else { return false };
    loop {
        match framer.next_message() {
            Ok(Some(message)) => {
                let now = shared.now();
                shared.with(|core| core.on_sip(now, flow, message));
            }
            Ok(None) => return true,
            Err(error) => {
                let now = shared.now();
                shared.with(|core| core.on_malformed(now, flow, error));
                return false;
            }
        }
    }
}
