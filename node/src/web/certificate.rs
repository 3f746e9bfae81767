//! The certificate of `[web] listen`, which is read again when its files change.

use std::{path::PathBuf, sync::Arc, time::Duration};

use parking_lot::RwLock;
use rustls::{
    pki_types::{PrivateKeyDer, pem::PemObject},
    server::{ClientHello, ResolvesServerCert},
    sign::CertifiedKey,
};
use tandem_common::{
    identity::PeerIdentity,
    tls::{self, FileError},
};

use crate::{exit::Exit, metrics::WEB_CERTIFICATE_EXPIRY, node_config::Config, ticks};

const CHECK_EVERY: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub(super) struct Certificate {
    cert: PathBuf,
    key: PathBuf,
    current: RwLock<Arc<CertifiedKey>>,
}

impl Certificate {
    pub(super) fn load(config: &Config) -> Result<Self, Exit> {
        let cert = config.web.cert.as_ref().unwrap_or(&config.tls.cert).clone();
        let key = config.web.key.as_ref().unwrap_or(&config.tls.key).clone();
        let first = read(&cert, &key)
            .map_err(|error| Exit::Security(format!("[web] cert and key: {error}")))?;
        Ok(Self { cert, key, current: Arc::new(first).into() })
    }

    /// Takes a renewed certificate. Files that do not fit, as between the writing of the two, change nothing.
    pub(super) async fn keep(self: Arc<Self>) {
        let (mut checks, mut failures) = (ticks::every(CHECK_EVERY), 0_u32);
        loop {
            if let Ok(identity) = PeerIdentity::from_chain(&self.current.read().cert) {
                WEB_CERTIFICATE_EXPIRY.gauge(&[]).set(identity.ends_s() as f64);
            }
            checks.tick().await;
            match read(&self.cert, &self.key) {
                Ok(new) => {
                    failures = 0;
                    if new.cert != self.current.read().cert {
                        *self.current.write() = new.into();
                        tracing::info!(file = %self.cert.display(), "[web] listen has a new certificate");
                    }
                }
                Err(error) => {
                    failures = failures.saturating_add(1);
                    if failures == 2 {
                        tracing::warn!(%error, "[web] listen keeps its old certificate, because the new files cannot be used");
                    }
                }
            }
        }
    }
}

fn read(cert: &std::path::Path, key: &std::path::Path) -> Result<CertifiedKey, FileError> {
    let chain = tls::certificates(cert, &tls::read(cert)?)?;
    let private = PrivateKeyDer::from_pem_slice(&tls::read(key)?)
        .map_err(|error| tls::unusable(key, "key", error))?;
    CertifiedKey::from_der(chain, private, &tls::provider())
        .map_err(|error| tls::unusable(key, "key of this certificate", error))
}

impl ResolvesServerCert for Certificate {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(Arc::clone(&self.current.read()))
    }
}
