//! TLS of a node: one authority, roles in certificates, ring as the only provider.
//!
//! The roles and how they stand in certificates are in `tandem_common::identity`; making
//! certificates is in `cli::certs`.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use parking_lot::Mutex;
use rustls::pki_types::{CertificateDer, pem::PemObject};
use tandem_common::{
    config::TlsConfig,
    identity::{IdentityError, PeerIdentity, Role},
    tls::{TLS_HANDSHAKE_TIMEOUT, check_signature},
};
use tonic::{
    Request, Status,
    service::Interceptor,
    transport::{Certificate, ClientTlsConfig, Identity, ServerTlsConfig},
};

/// Why the TLS files cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// A file cannot be read.
    #[error("{path} cannot be read: {error}; check [tls] and the file's permissions")]
    Unreadable {
        path: PathBuf,
        /// What the system said.
        error: std::io::Error,
    },
    /// A file holds no certificate.
    #[error("{path} holds no usable certificate: {error}; write it anew as PEM")]
    Unusable {
        path: PathBuf,
        /// What the parser said.
        error: String,
    },
    /// The certificate is for something else, or its time is over.
    #[error("{path}: {error}")]
    NotFit {
        /// The certificate's file.
        path: PathBuf,
        /// What it lacks.
        error: IdentityError,
    },
    /// The authority has not signed it.
    #[error(transparent)]
    NotSigned(tandem_common::tls::FileError),
}

/// Certificates and key of a process, read and checked.
#[derive(Clone)]
pub struct Tls {
    ca: Vec<u8>,
    cert: Vec<u8>,
    key: Vec<u8>,
}

impl std::fmt::Debug for Tls {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Tls(…)")
    }
}

impl Tls {
    /// Reads a node's files; the certificate must have the node role and the node's name.
    ///
    /// # Errors
    /// [`TlsError`].
    pub fn of_node(config: &TlsConfig, name: &str) -> Result<Self, TlsError> {
        let tls = Self::read(&config.ca, &config.cert, &config.key)?;
        let identity = tls.identity(&config.cert)?;
        let fits =
            identity.require_name(Role::Node, name).and_then(|()| identity.require_in_force());
        fits.map_err(|error| TlsError::NotFit { path: config.cert.clone(), error })?;
        check_signature(&config.ca, &config.cert).map_err(TlsError::NotSigned)?;
        Ok(tls)
    }

    /// Watches a node's certificate ([`PeerIdentity::watch_end`]).
    pub async fn watch_end(self, cert: PathBuf) {
        // It could be read at the start.
        if let Ok(identity) = self.identity(&cert) {
            identity.watch_end(cert).await;
        }
    }

    /// The end of this certificate, as Unix time.
    ///
    /// # Errors
    /// [`TlsError`].
    pub fn ends_s(&self, cert: &Path) -> Result<i64, TlsError> {
        self.identity(cert).map(|identity| identity.ends_s())
    }

    /// Reads the authority alone, for a client that shows a token in place of a certificate.
    ///
    /// # Errors
    /// [`TlsError`].
    pub fn of_authority(ca: &Path) -> Result<Self, TlsError> {
        install_provider();
        Ok(Self { ca: read(ca)?, cert: Vec::new(), key: Vec::new() })
    }

    /// Tells one cluster's authority from another's.
    #[must_use]
    pub fn authority_id(&self) -> String {
        use sha2::Digest;
        let first = CertificateDer::from_pem_slice(&self.ca).unwrap_or_else(|_| Vec::new().into());
        sha2::Sha256::digest(first)[..8].iter().map(|byte| format!("{byte:02x}")).collect()
    }

    /// Reads three PEM files.
    ///
    /// # Errors
    /// [`TlsError`].
    pub fn read(ca: &Path, cert: &Path, key: &Path) -> Result<Self, TlsError> {
        install_provider();
        Ok(Self { ca: read(ca)?, cert: read(cert)?, key: read(key)? })
    }

    fn identity(&self, path: &Path) -> Result<PeerIdentity, TlsError> {
        let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&self.cert).collect();
        let unusable = |error: String| TlsError::Unusable { path: path.to_owned(), error };
        let chain = chain.map_err(|error| unusable(error.to_string()))?;
        PeerIdentity::from_chain(&chain).map_err(|error| unusable(error.to_string()))
    }

    /// For a port of ours: callers must show a certificate of the cluster.
    #[must_use]
    pub fn server(&self) -> ServerTlsConfig {
        ServerTlsConfig::new()
            .identity(Identity::from_pem(&self.cert, &self.key))
            .client_ca_root(Certificate::from_pem(&self.ca))
            .timeout(TLS_HANDSHAKE_TIMEOUT)
    }

    /// Towards a process with this role.
    #[must_use]
    pub fn client(&self, to: Role) -> ClientTlsConfig {
        let config = ClientTlsConfig::new()
            .domain_name(to.dns_name())
            .ca_certificate(Certificate::from_pem(&self.ca));
        if self.cert.is_empty() && self.key.is_empty() {
            return config;
        }
        config.identity(Identity::from_pem(&self.cert, &self.key))
    }
}

fn read(path: &Path) -> Result<Vec<u8>, TlsError> {
    tandem_common::text::read_small(path)
        .map_err(|error| TlsError::Unreadable { path: path.to_owned(), error })
}

/// Makes ring the provider of this process, for libraries that ask for a default.
pub fn install_provider() {
    if rustls::crypto::CryptoProvider::get_default().is_none() {
        // Another thread may be first; then its ring is as good as ours.
        #[expect(deprecated, reason = "ring is the one crypto provider: deny.toml")]
        drop(rustls::crypto::ring::default_provider().install_default());
    }
}

/// Certificates that were read before: a connection shows the same one with each of its calls, and reading it costs as
/// much as a small call itself. TLS has checked at the handshake who may show it.
static READ: Mutex<BTreeMap<Vec<u8>, PeerIdentity>> = Mutex::new(BTreeMap::new());
/// How many are kept: one for each process of a large cluster and its operators.
const READ_MAX: usize = 1_024;

/// Who makes a call.
fn caller<T>(request: &Request<T>) -> Result<PeerIdentity, Status> {
    identity_of(&request.peer_certs().unwrap_or_default())
}

/// Whose certificate a connection has shown.
pub(crate) fn identity_of(chain: &[CertificateDer<'_>]) -> Result<PeerIdentity, Status> {
    let refused = |error: IdentityError| Status::permission_denied(error.to_string());
    let shown = chain.first().ok_or_else(|| refused(IdentityError::Missing))?;
    if let Some(known) = READ.lock().get(shown.as_ref()) {
        return Ok(known.clone());
    }
    let identity = PeerIdentity::from_der(shown).map_err(refused)?;
    let mut read = READ.lock();
    if read.len() >= READ_MAX {
        read.clear();
    }
    read.insert(shown.to_vec(), identity.clone());
    Ok(identity)
}

/// Refuses a call whose certificate has not this role and name: a certificate of one process must not
/// speak for another one.
///
/// # Errors
/// PERMISSION_DENIED, with what the certificate has.
pub fn require_name<T>(request: &Request<T>, role: Role, name: &str) -> Result<(), Status> {
    let required = caller(request)?.require_name(role, name);
    required.map_err(|error| Status::permission_denied(error.to_string()))
}

/// Looks at a call's certificate before its body is read: whoever may not call sends nothing large.
#[derive(Debug, Clone, Copy)]
pub struct Only(pub Role);

impl Interceptor for Only {
    fn call(&mut self, request: Request<()>) -> Result<Request<()>, Status> {
        require_role(&request, &[self.0]).map(|()| request)
    }
}

/// Refuses a call whose certificate has none of these roles.
///
/// # Errors
/// PERMISSION_DENIED, with what the certificate has.
pub fn require_role<T>(request: &Request<T>, roles: &[Role]) -> Result<(), Status> {
    let identity = caller(request)?;
    let mut last = Ok(());
    for role in roles {
        last = identity.require_role(*role);
        if last.is_ok() {
            return Ok(());
        }
    }
    last.map_err(|error| Status::permission_denied(error.to_string()))
}
