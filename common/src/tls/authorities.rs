//! Whom the file `[tls] ca` trusts. It holds one authority, or two while one replaces the other, and their lists of revoked
//! certificates.

use std::{path::Path, sync::Arc};

use rustls::{
    CertificateError, Error, RootCertStore,
    client::WebPkiServerVerifier,
    pki_types::{CertificateDer, CertificateRevocationListDer, UnixTime, pem::PemObject},
    server::{WebPkiClientVerifier, danger::ClientCertVerifier},
};

use super::{FileError, certificates, provider, unusable};
use crate::identity::PeerIdentity;

/// The authorities and revocations of one file.
#[derive(Debug, Clone)]
pub struct Authorities {
    pub(super) of_clients: Arc<dyn ClientCertVerifier>,
    /// Checks the certificate of a port.
    pub of_servers: Arc<WebPkiServerVerifier>,
    /// When the first of them ends, as Unix time.
    pub(super) ends_s: i64,
}

/// When the first of these certificates ends, as Unix time. One whose dates cannot be read counts as lasting.
pub(super) fn first_end_s(all: &[CertificateDer<'_>]) -> i64 {
    let read = all.iter().filter_map(|certificate| PeerIdentity::from_der(certificate).ok());
    read.map(|identity| identity.ends_s()).min().unwrap_or(i64::MAX)
}

impl Authorities {
    /// Reads the PEM text of the file `ca`.
    pub fn parse(ca: &Path, pem: &[u8]) -> Result<Self, FileError> {
        let mut roots = RootCertStore::empty();
        let all = certificates(ca, pem)?;
        let ends_s = first_end_s(&all);
        for root in all {
            roots.add(root).map_err(|error| unusable(ca, "authority", error))?;
        }
        let lists: Result<Vec<_>, _> = CertificateRevocationListDer::pem_slice_iter(pem).collect();
        let lists = lists.map_err(|error| unusable(ca, "list of revoked certificates", error))?;
        let roots = Arc::new(roots);
        // An authority that has revoked nothing has no list.
        let of_clients =
            WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), provider())
                .with_crls(lists.clone())
                .allow_unknown_revocation_status()
                .build()?;
        let of_servers = WebPkiServerVerifier::builder_with_provider(roots, provider())
            .with_crls(lists)
            .allow_unknown_revocation_status()
            .build()?;
        Ok(Self { of_clients, of_servers, ends_s })
    }

    /// Whether a process with this chain would be let in now.
    pub fn check(&self, chain: &[CertificateDer<'_>]) -> Result<(), Error> {
        self.check_at(chain, UnixTime::now())
    }

    pub(super) fn check_at(&self, chain: &[CertificateDer<'_>], at: UnixTime) -> Result<(), Error> {
        let (own, others) = chain.split_first().ok_or(CertificateError::BadEncoding)?;
        self.of_clients.verify_client_cert(own, others, at).map(drop)
    }
}
