//! The certificate of a node or relay, and whom it trusts. Both follow their files without a restart.

use std::{
    fmt,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use parking_lot::RwLock;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, DistinguishedName, Error, ServerConfig,
    SignatureScheme,
    client::{
        ResolvesClientCert, Resumption,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    },
    pki_types::{CertificateDer, ServerName, UnixTime},
    server::{
        ClientHello, NoServerSessionStorage, ResolvesServerCert,
        danger::{ClientCertVerified, ClientCertVerifier},
    },
    sign::CertifiedKey,
};
use tokio::time::{Instant, sleep};

use super::{
    Authorities, FileError, authorities::first_end_s, certificates, private_key, provider, read,
    with_key,
};
use crate::identity::{IdentityError, PeerIdentity, Role};

const CHECK_EVERY: Duration = Duration::from_secs(2);
const A_DAY: Duration = Duration::from_secs(86_400);
const VERSIONS_FIT: &str = "ring has the usual versions of TLS";

/// What a process shows, and whom it lets in. Clones are the same one.
#[derive(Clone)]
pub struct Credentials(Arc<Shared>);

struct Shared {
    source: Source,
    current: RwLock<Arc<Loaded>>,
}

struct Source {
    /// Authority, certificate and key.
    files: [PathBuf; 3],
    role: Role,
    name: String,
}

#[derive(Clone)]
struct Loaded {
    since: UnixTime,
    texts: [Vec<u8>; 3],
    authorities: Authorities,
    own: Arc<CertifiedKey>,
    identity: PeerIdentity,
    secret: Vec<u8>,
}

impl Source {
    fn texts(&self) -> Result<[Vec<u8>; 3], FileError> {
        let [ca, cert, key] = &self.files;
        Ok([read(ca)?, read(cert)?, read(key)?])
    }

    fn parse(&self, texts: [Vec<u8>; 3]) -> Result<Loaded, FileError> {
        let ([ca, cert, key], [ca_pem, cert_pem, key_pem]) = (&self.files, &texts);
        let chain = certificates(cert, cert_pem)?;
        let fits = |identity: PeerIdentity| -> Result<_, IdentityError> {
            identity.require_name(self.role, &self.name)?;
            identity.require_in_force().map(|()| identity)
        };
        let identity = PeerIdentity::from_chain(&chain).and_then(fits);
        let identity = identity.map_err(|error| FileError::NotFit { path: cert.clone(), error })?;
        let authorities = Authorities::parse(ca, ca_pem)?;
        let not_signed = |error| FileError::NotSigned { path: cert.clone(), ca: ca.clone(), error };
        authorities.check(&chain).map_err(not_signed)?;
        let own = with_key(chain, key, key_pem)?.into();
        let secret = private_key(key, key_pem)?.secret_der().to_vec();
        Ok(Loaded { since: UnixTime::now(), texts, authorities, own, identity, secret })
    }
}

/// Who may connect to a port.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Callers {
    WithCertificate,
    /// Those without a certificate show a token later.
    Anybody,
}

impl Credentials {
    /// Reads the files. The certificate must have this role and name, and be in force.
    pub fn load([ca, cert, key]: [&Path; 3], role: Role, name: &str) -> Result<Self, FileError> {
        let files = [ca, cert, key].map(Path::to_owned);
        let source = Source { files, role, name: name.to_owned() };
        let current = Arc::new(source.parse(source.texts()?)?).into();
        Ok(Self(Arc::new(Shared { source, current })))
    }

    fn current(&self) -> Arc<Loaded> {
        Arc::clone(&self.0.current.read())
    }

    /// The end of the certificate in use, as Unix time.
    pub fn ends_s(&self) -> i64 {
        self.current().identity.ends_s()
    }

    /// The first end of an authority in `[tls] ca` or in the chain of the certificate, as Unix time.
    pub fn authority_ends_s(&self) -> i64 {
        let current = self.current();
        let between = current.own.cert.get(1..).unwrap_or_default();
        current.authorities.ends_s.min(first_end_s(between))
    }

    /// A secret that outlasts a restart and that nobody else has: the private key's bytes, to be hashed.
    pub fn stable_secret(&self) -> Vec<u8> {
        self.current().secret.clone()
    }

    /// Takes what the files hold now, and says whether that is new. A certificate that cannot be used leaves the old one in
    /// force, but does not hold up the revocations of others.
    pub fn read_again(&self) -> Result<bool, FileError> {
        let texts = self.0.source.texts()?;
        let current = self.current();
        if texts == current.texts {
            // The authorities may have been taken alone, and have revoked this very certificate.
            let [ca, path, _] = self.0.source.files.clone();
            let checked = current.authorities.check_at(&current.own.cert, current.since);
            return checked.map(|()| false).map_err(|error| FileError::NotSigned {
                path,
                ca,
                error,
            });
        }
        let ca_pem = texts[0].clone();
        let loaded = self.0.source.parse(texts).inspect_err(|_| self.take_authorities(ca_pem))?;
        *self.0.current.write() = loaded.into();
        Ok(true)
    }

    /// Takes them alone, unless they are another cluster's.
    fn take_authorities(&self, ca_pem: Vec<u8>) {
        let current = self.current();
        let Ok(authorities) = Authorities::parse(&self.0.source.files[0], &ca_pem) else { return };
        let is_ours = matches!(
            authorities.check_at(&current.own.cert, current.since),
            Ok(()) | Err(Error::InvalidCertificate(CertificateError::Revoked))
        );
        if is_ours && ca_pem != current.texts[0] {
            let mut changed = Loaded { authorities, ..Loaded::clone(&current) };
            changed.texts[0] = ca_pem;
            *self.0.current.write() = changed.into();
        }
    }

    /// Follows the files, and says once a day when the certificate ends soon. Open connections outlive it, so the next
    /// restart would be the first to notice.
    pub async fn keep(self) {
        let (mut before, mut repeats, mut end_checked) = (Ok(false), 0_u32, Instant::now());
        let cert = self.0.source.files[1].display();
        loop {
            sleep(CHECK_EVERY).await;
            let read = self.read_again().map_err(|error| error.to_string());
            if read == Ok(true) {
                tracing::info!(%cert, "the changed files of [tls] are in force");
            }
            // The first look may fall between the writing of two files.
            repeats = if read == before { repeats.saturating_add(1) } else { 0 };
            if let (Err(error), 1) = (&read, repeats) {
                tracing::warn!(
                    error,
                    "the changed files of [tls] cannot be used, so the old certificate stays in force"
                );
            }
            before = read;
            if end_checked.elapsed() >= A_DAY {
                end_checked = Instant::now();
                if let Err(error) = self.current().identity.require_in_force() {
                    tracing::error!(%cert, %error, "this process cannot connect any more");
                }
            }
        }
    }

    /// For a port that speaks this protocol. No session is resumed, because that would skip the check for revocation.
    pub fn server(&self, callers: Callers, protocol: &[u8]) -> ServerConfig {
        let checks = Arc::new(Checks { credentials: self.clone(), callers });
        let mut config = ServerConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .expect(VERSIONS_FIT)
            .with_client_cert_verifier(Arc::<Checks>::clone(&checks))
            .with_cert_resolver(checks);
        config.alpn_protocols = vec![protocol.to_vec()];
        (config.session_storage, config.send_tls13_tickets) =
            (Arc::new(NoServerSessionStorage {}), 0);
        config
    }

    /// Towards such a port.
    pub fn client(&self, protocol: &[u8]) -> ClientConfig {
        let checks =
            Arc::new(Checks { credentials: self.clone(), callers: Callers::WithCertificate });
        let mut config = ClientConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .expect(VERSIONS_FIT)
            .dangerous()
            .with_custom_certificate_verifier(Arc::<Checks>::clone(&checks))
            .with_client_cert_resolver(checks);
        config.alpn_protocols = vec![protocol.to_vec()];
        config.resumption = Resumption::disabled();
        config
    }

    /// Whoever has just shown this chain in a handshake.
    pub fn peer(&self, chain: Vec<CertificateDer<'static>>) -> Peer {
        Peer { credentials: self.clone(), chain, since: UnixTime::now(), accepted_by: None }
    }
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Credentials({})", self.0.source.name)
    }
}

/// The other end of an open connection.
pub struct Peer {
    credentials: Credentials,
    chain: Vec<CertificateDer<'static>>,
    since: UnixTime,
    accepted_by: Option<Arc<Loaded>>,
}

impl Peer {
    /// Fails once its certificate is revoked, or its authority is dropped. Expiry ends no open connection.
    pub fn check(&mut self) -> Result<(), Error> {
        let current = self.credentials.current();
        if !self.accepted_by.as_ref().is_some_and(|by| Arc::ptr_eq(by, &current)) {
            current.authorities.check_at(&self.chain, self.since)?;
            self.accepted_by = Some(current);
        }
        Ok(())
    }
}

impl fmt::Debug for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Peer")
    }
}

/// Answers each question of a handshake from the files that are in force at that moment.
#[derive(Debug)]
struct Checks {
    credentials: Credentials,
    callers: Callers,
}

impl ResolvesServerCert for Checks {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(Arc::clone(&self.credentials.current().own))
    }
}

impl ResolvesClientCert for Checks {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        Some(Arc::clone(&self.credentials.current().own))
    }

    fn has_certs(&self) -> bool {
        true
    }
}

impl ServerCertVerifier for Checks {
    fn verify_server_cert(
        &self,
        shown: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let current = self.credentials.current();
        current.authorities.of_servers.verify_server_cert(shown, chain, name, ocsp, now)
    }

    crate::verify_signatures!();
}

impl ClientCertVerifier for Checks {
    fn client_auth_mandatory(&self) -> bool {
        self.callers == Callers::WithCertificate
    }

    /// Every caller has one certificate, so none needs a hint.
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        shown: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.credentials.current().authorities.of_clients.verify_client_cert(shown, chain, now)
    }

    crate::verify_signatures!();
}

/// The methods in which all verifiers of certificates are alike: they check the signature of a handshake.
#[macro_export]
macro_rules! verify_signatures {
    () => {
        fn verify_tls12_signature(
            &self,
            message: &[u8],
            shown: &CertificateDer<'_>,
            signed: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            let known = $crate::tls::provider().signature_verification_algorithms;
            rustls::crypto::verify_tls12_signature(message, shown, signed, &known)
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            shown: &CertificateDer<'_>,
            signed: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            let known = $crate::tls::provider().signature_verification_algorithms;
            rustls::crypto::verify_tls13_signature(message, shown, signed, &known)
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            $crate::tls::provider().signature_verification_algorithms.supported_schemes()
        }
    };
}
