//! TLS on SIP connections: the handshakes, and whose certificates are accepted.

use std::{
    collections::VecDeque,
    io,
    net::{IpAddr, SocketAddr},
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::{Mutex, RwLock};
use rustls::{
    AlertDescription, CertificateError, ClientConfig, Error, NamedGroup, RootCertStore,
    ServerConfig, client::Resumption, crypto::CryptoProvider, pki_types::ServerName,
    server::Acceptor, server::NoServerSessionStorage,
};
use tandem_callcontrol::io::TlsPeer;
use tandem_common::tls::{Credentials, provider};
use tandem_routing::trunk::HostName;
use tandem_sip::transaction::Addressee;
use tokio::{net::TcpStream, time::timeout};
use tokio_rustls::{LazyConfigAcceptor, TlsConnector, TlsStream};

use super::{
    peer_certificates::{Accepted, Verifier},
    repeated::Repeated,
};
use crate::{
    certificate::{Certificate, Port},
    exit::Exit,
    node_config::Config,
    outbound,
};

/// Time for the TLS handshake of a SIP connection. Desk phones have slow processors.
/// At the limit: it is closed.
const HANDSHAKE_WITHIN: Duration = Duration::from_secs(10);

/// Failed handshakes that are remembered.
const FAILURES_KEPT: usize = 64;

/// What a peer's certificate must say: one of these. Without any, it is not asked for one.
pub(super) type Names = Vec<Accepted>;

/// Makes and takes the handshakes of `[sip] tls`.
#[derive(Debug)]
pub struct SipTls {
    certificate: Arc<Certificate>,
    authorities: Arc<RootCertStore>,
    cluster: Credentials,
    carriers: RwLock<Vec<TlsPeer>>,
    failures: Mutex<Repeated>,
    /// For tests of trunks.
    latest_failures: Mutex<VecDeque<(Instant, SocketAddr, String)>>,
}

impl SipTls {
    /// `None` when the settings ask for no such port.
    ///
    /// # Errors
    /// [`Exit::Security`] names the file that cannot be used.
    pub fn new(config: &Config, cluster: Credentials) -> Result<Option<Self>, Exit> {
        if config.sip.tls.is_empty() {
            return Ok(None);
        }
        Ok(Some(Self {
            certificate: Certificate::load(config, Port::Sip)?.into(),
            authorities: outbound::authorities("sip", config.sip.ca_file.as_deref())?.into(),
            cluster,
            carriers: RwLock::default(),
            failures: Mutex::default(),
            latest_failures: Mutex::default(),
        }))
    }

    pub(super) fn start(&self) {
        tokio::spawn(Arc::clone(&self.certificate).keep());
    }

    /// True when they differ from those before.
    pub(super) fn set_carriers(&self, carriers: Vec<TlsPeer>) -> bool {
        let mut known = self.carriers.write();
        let before = std::mem::replace(&mut *known, carriers);
        before != *known
    }

    fn names(&self, address: IpAddr, counts: impl Fn(&TlsPeer) -> bool) -> Names {
        let carriers = self.carriers.read();
        let there = carriers
            .iter()
            .filter(|it| counts(it) && it.networks.iter().any(|it| it.contains(address)));
        let name = |name: &HostName| match name {
            HostName::Address(address) => Some(ServerName::from(*address)),
            HostName::Dns(name) => name.clone().try_into().ok(),
        };
        let accepted = |carrier: &TlsPeer| -> Names {
            if carrier.fingerprints.is_empty() {
                return carrier.names.iter().filter_map(name).map(Accepted::Name).collect();
            }
            carrier.fingerprints.iter().copied().map(Accepted::Pinned).collect()
        };
        there.flat_map(accepted).collect()
    }

    pub(super) fn is_carrier(&self, address: IpAddr) -> bool {
        !self.names(address, |_| true).is_empty()
    }

    /// What is asked of whoever connects from this address.
    pub(super) fn asked_of_client(&self, address: IpAddr) -> Names {
        self.names(address, |carrier| carrier.is_mutual)
    }

    /// What is asked of the server at this address. One that is no carrier must have its address in its certificate.
    pub(super) fn asked_of_server(&self, address: IpAddr, addressee: Option<&Addressee>) -> Names {
        let mut names = self.names(address, |carrier| is_meant(carrier, addressee));
        if names.is_empty() {
            names.push(Accepted::Name(address.into()));
        }
        if addressee.is_none() {
            names.push(Accepted::TestPhone);
        }
        names
    }

    /// True when a connection for the one trunk would be made and checked as one for the other.
    pub(super) fn are_alike(&self, one: &Addressee, other: &Addressee) -> bool {
        let carriers = self.carriers.read();
        let approach = |addressee| {
            let carrier = carriers.iter().find(|carrier| is_meant(carrier, Some(addressee)))?;
            Some((&carrier.names, &carrier.fingerprints, carrier.withholds_certificate))
        };
        one == other || approach(one) == approach(other)
    }

    fn verifier(&self, names: Names) -> Arc<Verifier> {
        Arc::new(Verifier::new(Arc::clone(&self.authorities), names).in_cluster(&self.cluster))
    }

    /// The name that we ask the server at an address for, and whether it must not get our certificate.
    fn approach_to(
        &self,
        address: IpAddr,
        addressee: Option<&Addressee>,
    ) -> (ServerName<'static>, bool) {
        let carriers = self.carriers.read();
        let there = || {
            carriers
                .iter()
                .filter(|carrier| is_meant(carrier, addressee))
                .filter(|carrier| carrier.networks.iter().any(|network| network.contains(address)))
        };
        let dns_name = there().flat_map(|carrier| &carrier.names).find_map(|name| match name {
            HostName::Dns(name) => name.clone().try_into().ok(),
            HostName::Address(_) => None,
        });
        (
            dns_name.unwrap_or_else(|| address.into()),
            there().any(|carrier| carrier.withholds_certificate),
        )
    }

    pub(super) async fn accept(
        &self,
        stream: TcpStream,
        from: SocketAddr,
        names: Names,
    ) -> Option<TlsStream<TcpStream>> {
        let handshake = async {
            let start = LazyConfigAcceptor::new(Acceptor::default(), stream).await?;
            let offered = start.client_hello().named_groups().unwrap_or_default().to_vec();
            let builder = ServerConfig::builder_with_provider(quick_provider(&offered))
                .with_safe_default_protocol_versions();
            let builder = builder.map_err(io::Error::other)?;
            let builder = if names.is_empty() {
                builder.with_no_client_auth()
            } else {
                builder.with_client_cert_verifier(self.verifier(names))
            };
            let mut config =
                builder.with_cert_resolver(Arc::<Certificate>::clone(&self.certificate));
            // Connections last for days, so resuming them would save nothing.
            (config.session_storage, config.send_tls13_tickets) =
                (Arc::new(NoServerSessionStorage {}), 0);
            start.into_stream(Arc::new(config)).await.map(TlsStream::from)
        };
        self.finish(from, handshake).await
    }

    pub(super) async fn connect(
        &self,
        stream: TcpStream,
        (to, addressee): (SocketAddr, Option<&Addressee>),
        names: Names,
    ) -> Option<TlsStream<TcpStream>> {
        let handshake = async {
            let (asked_for, withholds_certificate) = self.approach_to(to.ip(), addressee);
            let builder = ClientConfig::builder_with_provider(quick_provider(&[]))
                .with_safe_default_protocol_versions()
                .map_err(io::Error::other)?
                .dangerous()
                .with_custom_certificate_verifier(self.verifier(names));
            let mut config = if withholds_certificate {
                builder.with_no_client_auth()
            } else {
                builder.with_client_cert_resolver(Arc::<Certificate>::clone(&self.certificate))
            };
            config.resumption = Resumption::disabled();
            TlsConnector::from(Arc::new(config))
                .connect(asked_for, stream)
                .await
                .map(TlsStream::from)
        };
        self.finish(to, handshake).await
    }

    async fn finish<T>(
        &self,
        peer: SocketAddr,
        handshake: impl Future<Output = io::Result<T>>,
    ) -> Option<T> {
        let done = timeout(HANDSHAKE_WITHIN, handshake).await;
        let done =
            done.unwrap_or_else(|_| Err(io::Error::other("the peer has not finished it in time")));
        done.map_err(|error| self.note_failure(peer, &error)).ok()
    }

    /// Why the latest handshake with a peer has failed, if that was after `since`.
    pub(super) fn failure(&self, peer: SocketAddr, since: Instant) -> Option<String> {
        let failures = self.latest_failures.lock();
        let found = failures.iter().find(|(at, with, _)| *at >= since && *with == peer);
        found.map(|(.., cause)| cause.clone())
    }

    /// Logs why TLS has failed, once for each address and cause. A closed connection alone says nothing: load balancers
    /// test ports that way.
    pub(super) fn note_failure(&self, peer: SocketAddr, error: &io::Error) {
        let cause = match error.get_ref().and_then(|inner| inner.downcast_ref::<Error>()) {
            Some(Error::General(why)) => why.clone(),
            Some(error) => format!("{error}{}", advice(error)),
            None if error.kind() == io::ErrorKind::Other => error.to_string(),
            None => return,
        };
        let mut latest = self.latest_failures.lock();
        latest.truncate(FAILURES_KEPT - 1);
        latest.push_front((Instant::now(), peer, cause.clone()));
        drop(latest);
        // Some causes name the present time.
        let kind: String = cause.chars().filter(|letter| !letter.is_ascii_digit()).collect();
        if let Some(repeated) =
            self.failures.lock().is_due(Instant::now(), format!("{} {kind}", peer.ip()))
        {
            tracing::warn!(%peer, cause, repeated, "a TLS handshake for SIP has failed");
        }
    }
}

/// A key exchange on P-384 takes milliseconds, and after the loss of a site thousands of phones connect at once. The library
/// would propose it first, and as a server it insists on it. So it is left out for a peer that has `offered` another group.
fn quick_provider(offered: &[NamedGroup]) -> Arc<CryptoProvider> {
    const SLOW: NamedGroup = NamedGroup::secp384r1;
    let mut provider = Arc::unwrap_or_clone(provider());
    let groups = &mut provider.kx_groups;
    groups.sort_by_key(|group| group.name() == SLOW);
    if groups.iter().any(|group| group.name() != SLOW && offered.contains(&group.name())) {
        groups.retain(|group| group.name() != SLOW);
    }
    Arc::new(provider)
}

/// A message without an addressee may be for any carrier at its address.
fn is_meant(carrier: &TlsPeer, addressee: Option<&Addressee>) -> bool {
    addressee.is_none_or(|addressee| *addressee.0 == *carrier.trunk.as_str())
}

fn advice(error: &Error) -> &'static str {
    use AlertDescription::{
        BadCertificate, CertificateExpired, CertificateRequired, CertificateUnknown, UnknownCA,
    };
    match error {
        Error::PeerIncompatible(_) => {
            "; the peer needs TLS 1.2 or 1.3, with ECDHE and AES-GCM or ChaCha20"
        }
        Error::InvalidMessage(_) => "; the peer may speak SIP without TLS on this port",
        Error::NoCertificatesPresented => {
            "; the trunk has mutual_tls, so its carrier must show one"
        }
        Error::InvalidCertificate(CertificateError::UnknownIssuer) => {
            "; add its authority to [sip] ca_file, or give the trunk its --certificate-fingerprint"
        }
        Error::InvalidCertificate(
            CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
        ) => "; set the trunk's --certificate-name",
        Error::AlertReceived(CertificateRequired) => {
            "; the peer demands a certificate, so the trunk must not have --withhold-certificate"
        }
        Error::AlertReceived(
            BadCertificate | CertificateExpired | CertificateUnknown | UnknownCA,
        ) => {
            "; the peer does not accept [sip] cert; if it needs none, set the trunk's --withhold-certificate"
        }
        _ => "",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: the slow group is proposed last, and is agreed on only with a peer that knows no other.
    #[test]
    fn the_slow_group_is_the_last_resort() {
        use NamedGroup::{X448, X25519, secp256r1, secp384r1};
        let groups = |offered: &[NamedGroup]| -> Vec<_> {
            quick_provider(offered).kx_groups.iter().map(|group| group.name()).collect()
        };
        assert_eq!(groups(&[]), [X25519, secp256r1, secp384r1]);
        assert_eq!(groups(&[X448, secp384r1]), [X25519, secp256r1, secp384r1]);
        assert_eq!(groups(&[secp384r1, secp256r1]), [X25519, secp256r1]);
    }
}
