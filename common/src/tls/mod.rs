//! Reading certificates, and checking that the cluster's authority has signed them. What a certificate
//! allows is in [`crate::identity`].

mod authorities;
mod credentials;
mod streams;

use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use rustls::{
    crypto::CryptoProvider,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
    server::VerifierBuilderError,
    sign::CertifiedKey,
};
use thiserror::Error;

pub use self::{
    authorities::Authorities,
    credentials::{Callers, Credentials, Peer},
    streams::Guarded,
};
use crate::identity::IdentityError;

/// Time for a TLS handshake of a caller.
pub const TLS_HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

/// Why the TLS files cannot be used.
#[derive(Debug, Error)]
pub enum FileError {
    /// A file cannot be read.
    #[error("{path} cannot be read: {error}; check its path and its permissions")]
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
    /// A key is not the certificate's.
    #[error("{0} is the key of another certificate; give the key that belongs to this one")]
    OtherKey(PathBuf),
    /// The certificate is for something else, or its time is over.
    #[error("{path}: {error}")]
    NotFit {
        /// The certificate's file.
        path: PathBuf,
        /// What it lacks.
        error: IdentityError,
    },
    /// Nobody of the cluster would take it.
    #[error(
        "{path} is not signed by the authority in {ca}, or is revoked there ({error}): the other nodes and relays would refuse this \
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

/// Makes ring the provider of this process, for libraries that ask for a default.
pub fn install_provider() {
    if CryptoProvider::get_default().is_none() {
        // Another thread may be first; then its ring is as good as ours.
        drop(provider().as_ref().clone().install_default());
    }
}

/// Refuses a certificate that the authority has not signed, or has revoked. The error names both files.
pub fn check_signature(ca: &Path, cert: &Path) -> Result<(), FileError> {
    let checked = Authorities::parse(ca, &read(ca)?)?.check(&certificates(cert, &read(cert)?)?);
    checked.map_err(|error| FileError::NotSigned {
        path: cert.to_owned(),
        ca: ca.to_owned(),
        error,
    })
}

/// A certificate with the key that belongs to it.
pub fn certified_key(cert: &Path, key: &Path) -> Result<CertifiedKey, FileError> {
    with_key(certificates(cert, &read(cert)?)?, key, &read(key)?)
}

fn with_key(
    chain: Vec<CertificateDer<'static>>,
    path: &Path,
    pem: &[u8],
) -> Result<CertifiedKey, FileError> {
    CertifiedKey::from_der(chain, private_key(path, pem)?, &provider()).map_err(|error| match error
    {
        rustls::Error::InconsistentKeys(_) => FileError::OtherKey(path.to_owned()),
        _ => unusable(path, "key of this certificate", error),
    })
}

fn private_key(path: &Path, pem: &[u8]) -> Result<PrivateKeyDer<'static>, FileError> {
    PrivateKeyDer::from_pem_slice(pem).map_err(|error| unusable(path, "private key", error))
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
