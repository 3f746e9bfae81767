//! The certificate of `[web] listen` or `[sip] tls`, which is read again when its files change.

use std::{collections::BTreeMap, path::PathBuf, sync::Arc, time::Duration};

use parking_lot::{Mutex, RwLock};
use rustls::{
    SignatureScheme,
    client::ResolvesClientCert,
    server::{ClientHello, ResolvesServerCert},
    sign::CertifiedKey,
};
use tandem_common::{identity::PeerIdentity, tls::certified_key};

use crate::{
    exit::Exit,
    metrics::{SIP_CERTIFICATE_EXPIRY, WEB_CERTIFICATE_EXPIRY},
    node_config::Config,
    ticks,
};

const CHECK_EVERY: Duration = Duration::from_secs(2);

/// When the certificate in use ends at each open port, as Unix time.
static ENDS_S: Mutex<BTreeMap<Port, i64>> = Mutex::new(BTreeMap::new());

/// A port that shows a certificate to strangers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Port {
    Web,
    Sip,
}

impl Port {
    /// When the certificate that it shows ends, as Unix time; `None` if the port is not open.
    pub(crate) fn certificate_ends_s(self) -> Option<i64> {
        ENDS_S.lock().get(&self).copied()
    }
}

#[derive(Debug)]
pub(crate) struct Certificate {
    port: Port,
    cert: PathBuf,
    key: PathBuf,
    current: RwLock<Arc<CertifiedKey>>,
}

impl Certificate {
    /// Without one of its own, a port shows the node's.
    pub(crate) fn load(config: &Config, port: Port) -> Result<Self, Exit> {
        let (table, cert, key) = match port {
            Port::Web => ("web", &config.web.cert, &config.web.key),
            Port::Sip => ("sip", &config.sip.cert, &config.sip.key),
        };
        let cert = cert.as_ref().unwrap_or(&config.tls.cert).clone();
        let key = key.as_ref().unwrap_or(&config.tls.key).clone();
        let first = certified_key(&cert, &key)
            .map_err(|error| Exit::Security(format!("[{table}] cert and key: {error}")))?;
        Ok(Self { port, cert, key, current: Arc::new(first).into() })
    }

    /// Takes a renewed certificate. Files that do not fit, as between the writing of the two, change nothing.
    pub(crate) async fn keep(self: Arc<Self>) {
        let (port, expiry) = match self.port {
            Port::Web => ("[web] listen", &WEB_CERTIFICATE_EXPIRY),
            Port::Sip => ("[sip] tls", &SIP_CERTIFICATE_EXPIRY),
        };
        let (mut checks, mut failures) = (ticks::every(CHECK_EVERY), 0_u32);
        loop {
            if let Ok(identity) = PeerIdentity::from_chain(&self.current.read().cert) {
                expiry.gauge(&[]).set(identity.ends_s() as f64);
                ENDS_S.lock().insert(self.port, identity.ends_s());
            }
            checks.tick().await;
            match certified_key(&self.cert, &self.key) {
                Ok(new) => {
                    failures = 0;
                    if new.cert != self.current.read().cert {
                        *self.current.write() = new.into();
                        tracing::info!(file = %self.cert.display(), "{port} has a new certificate");
                    }
                }
                Err(error) => {
                    failures = failures.saturating_add(1);
                    if failures == 2 {
                        tracing::warn!(%error, "{port} keeps its old certificate, because the new files cannot be used");
                    }
                }
            }
        }
    }
}

impl ResolvesServerCert for Certificate {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(Arc::clone(&self.current.read()))
    }
}

impl ResolvesClientCert for Certificate {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        Some(Arc::clone(&self.current.read()))
    }

    fn has_certs(&self) -> bool {
        true
    }
}
