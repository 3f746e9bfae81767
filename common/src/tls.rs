//! Reading certificates, and checking that the cluster's authority has signed them. What a certificate
//! allows is in [`crate::identity`].

use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use rustls::{
    RootCertStore,
    crypto::CryptoProvider,
    pki_types::{CertificateDer, UnixTime, pem::PemObject},
    server::{VerifierBuilderError, WebPkiClientVerifier},
};
use thiserror::Error;

/// Time for a TLS handshake of a caller.
pub const TLS_HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

/// Why the TLS files cannot be used.
#[derive(Debug, Error)]
pub enum FileError {
    /// A file cannot be read.
    #[error("{path} cannot be read: {error}; check [tls] and the file's permissions")]
    Unreadable {
        path: PathBuf,
        /// What the system said.
        error: io::Error,
    },
    /// A file does not hold what it should.
    #[error("{path} holds no usable {what}: {error}; write it anew as PEM")]
    Unusable {
        path: PathBuf,
        /// Certificate or key.
        what: &'static str,
        /// What the parser said.
        error: String,
    },
    /// Nobody of the cluster would take it.
    #[error(
        "{path} is not signed by the authority in {ca} ({error}): the other nodes and relays would refuse this \
         process; issue it with `tandem cluster certs`, or correct [tls]"
    )]
    NotSigned {
        /// The certificate's file.
        path: PathBuf,
        /// The authority's.
        ca: PathBuf,
        /// What the check said.
        error: rustls::Error,
    },
    /// The authority cannot be used.
    #[error("TLS refuses the certificate authority: {0}; give the cluster's own in [tls] ca")]
    Authority(#[from] VerifierBuilderError),
}

/// The one crypto provider. It is named everywhere, so that no default of the process can be ambiguous.
pub fn provider() -> Arc<CryptoProvider> {
    #[expect(deprecated, reason = "ring is the one crypto provider: deny.toml")]
    Arc::new(rustls::crypto::ring::default_provider())
}

/// The authorities in the PEM text of the file `ca`.
pub fn roots(ca: &Path, pem: &[u8]) -> Result<Arc<RootCertStore>, FileError> {
    let mut roots = RootCertStore::empty();
    for root in certificates(ca, pem)? {
        roots.add(root).map_err(|error| unusable(ca, "authority", error))?;
    }
    Ok(Arc::new(roots))
}

/// Refuses a certificate that the authority has not signed. The error names both files.
pub fn check_signature(ca: &Path, cert: &Path) -> Result<(), FileError> {
    let roots = roots(ca, &read(ca)?)?;
    let chain = certificates(cert, &read(cert)?)?;
    let verifier = WebPkiClientVerifier::builder_with_provider(roots, provider()).build()?;
    let (own, others) = chain.split_first().expect("a file without certificates was refused");
    let checked = verifier.verify_client_cert(own, others, UnixTime::now());
    checked.map(drop).map_err(|error| FileError::NotSigned {
        path: cert.to_owned(),
        ca: ca.to_owned(),
        error,
    })
}

/// Reads a file of certificates or a key.
pub fn read(path: &Path) -> Result<Vec<u8>, FileError> {
    crate::text::read_small(path)
        .map_err(|error| FileError::Unreadable { path: path.to_owned(), error })
}

/// The certificates in a PEM file, of which there is at least one.
pub fn certificates(path: &Path, pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, FileError> {
    let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
    let chain = chain.map_err(|error| unusable(path, "certificate", error))?;
    if chain.is_empty() {
        return Err(unusable(path, "certificate", "the file has none"));
    }
    Ok(chain)
}

/// The error for a file that does not hold `what` it should.
pub fn unusable(path: &Path, what: &'static str, error: impl ToString) -> FileError {
    FileError::Unusable { path: path.to_owned(), what, error: error.to_string() }
}
