//! TLS under gRPC between nodes and relays. A connection ends when the other side's certificate is revoked.

use std::{
    io,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use futures_util::{Stream, StreamExt};
use rustls::{CommonState, pki_types::ServerName};
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    time::{sleep, timeout},
};
use tokio_rustls::{TlsAcceptor, TlsConnector, client, server};
use tonic::transport::server::Connected;

use super::{Callers, Credentials, Peer, TLS_HANDSHAKE_TIMEOUT};
use crate::identity::Role;

const HTTP2: &[u8] = b"h2";
const PAUSE: Duration = Duration::from_millis(500);

impl Credentials {
    /// Makes the handshakes of a port side by side, and passes on the connections whose handshake succeeds.
    pub fn accept<Io: AsyncRead + AsyncWrite + Unpin, S: Stream<Item = io::Result<Io>>>(
        &self,
        callers: Callers,
        incoming: S,
    ) -> impl Stream<Item = io::Result<server::TlsStream<Guarded<Io>>>> + use<Io, S> {
        let (own, acceptor) =
            (self.clone(), TlsAcceptor::from(Arc::new(self.server(callers, HTTP2))));
        let shake = move |io: Io| {
            let (own, acceptor) = (own.clone(), acceptor.clone());
            async move {
                let shaking = acceptor.accept(Guarded { io, peer: None });
                let mut stream = timeout(TLS_HANDSHAKE_TIMEOUT, shaking).await??;
                let (guarded, session) = stream.get_mut();
                guarded.peer = own.peer_of(session);
                io::Result::Ok(stream)
            }
        };
        // Each port limits its own connections.
        incoming.filter_map(taken).map(shake).buffer_unordered(usize::MAX).filter(|shaken| {
            if let Err(error) = shaken {
                tracing::debug!(%error, "a TLS handshake has failed");
            }
            std::future::ready(shaken.is_ok())
        })
    }

    /// Makes the handshake with a process of this role.
    pub async fn connect<Io: AsyncRead + AsyncWrite + Unpin>(
        &self,
        role: Role,
        io: Io,
    ) -> io::Result<client::TlsStream<Guarded<Io>>> {
        let name = ServerName::try_from(role.dns_name()).map_err(io::Error::other)?;
        let connector = TlsConnector::from(Arc::new(self.client(HTTP2)));
        let mut stream = connector.connect(name, Guarded { io, peer: None }).await?;
        let (guarded, session) = stream.get_mut();
        guarded.peer = self.peer_of(session);
        Ok(stream)
    }

    fn peer_of(&self, session: &CommonState) -> Option<Peer> {
        session.peer_certificates().map(|chain| self.peer(chain.to_vec()))
    }
}

/// A process without free files waits, instead of asking again and again.
async fn taken<Io>(accepted: io::Result<Io>) -> Option<Io> {
    if let Err(error) = &accepted {
        tracing::warn!(%error, "a connection cannot be taken");
        sleep(PAUSE).await;
    }
    accepted.ok()
}

/// The connection under TLS. Nothing more is read from a peer that is no longer trusted.
#[derive(Debug)]
pub struct Guarded<Io> {
    io: Io,
    peer: Option<Peer>,
}

impl<Io: Connected> Connected for Guarded<Io> {
    type ConnectInfo = Io::ConnectInfo;

    fn connect_info(&self) -> Self::ConnectInfo {
        self.io.connect_info()
    }
}

impl<Io: AsyncRead + Unpin> AsyncRead for Guarded<Io> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if let Some(Err(error)) = self.peer.as_mut().map(Peer::check) {
            tracing::info!(%error, "a connection is closed, because its certificate is no longer trusted");
            return Poll::Ready(Err(io::Error::new(io::ErrorKind::ConnectionAborted, error)));
        }
        Pin::new(&mut self.io).poll_read(context, buffer)
    }
}

impl<Io: AsyncWrite + Unpin> AsyncWrite for Guarded<Io> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffers: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write_vectored(context, buffers)
    }

    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(context)
    }
}
