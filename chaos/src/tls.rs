//! SIP over TLS between the laboratory's phones and its nodes.

use std::{net::SocketAddr, path::Path, sync::Arc};

use anyhow::Result;
use rustls::{
    ClientConfig, NamedGroup, RootCertStore, ServerConfig,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
};
use tandem_phone::Tls;

use crate::cluster::{LocalCluster, crypto};

/// Where the nodes take SIP over TLS.
pub const PORT: u16 = 5061;

/// Lets all nodes listen on TLS. They show the certificate of their web port, so the plan must have that port.
///
/// # Errors
/// When the nodes' settings cannot be written.
pub fn listen(cluster: &LocalCluster) -> Result<()> {
    let file = |name: &str| {
        toml::Value::String(cluster.plan().dir.join("certs").join(name).display().to_string())
    };
    let (cert, key) = (file("web.pem"), file("web.key"));
    (0..cluster.places().len()).try_for_each(|site| {
        let port = SocketAddr::new(cluster.address(site), PORT);
        cluster.put_settings(
            site,
            "sip",
            &format!("tls = [\"{port}\"]\ncert = {cert}\nkey = {key}"),
        )
    })
}

/// A node that takes a call over connects to its phone, so the phones show the certificate of this site's node.
///
/// # Errors
/// When the files in `certs` cannot be used.
pub fn of_phones(certs: &Path, site: &str) -> Result<Tls> {
    // Phones agree on a quick group, where this library would insist on P-384.
    let mut crypto = Arc::unwrap_or_clone(crypto());
    crypto.kx_groups.retain(|group| group.name() != NamedGroup::secp384r1);
    let crypto = Arc::new(crypto);
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(certs.join("ca.pem"))?)?;
    let client = ClientConfig::builder_with_provider(Arc::clone(&crypto))
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_no_client_auth();
    let own = certs.join(format!("{site}-1"));
    let server = ServerConfig::builder_with_provider(crypto)
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_single_cert(
            vec![CertificateDer::from_pem_file(own.with_extension("pem"))?],
            PrivateKeyDer::from_pem_file(own.with_extension("key"))?,
        )?;
    Ok(Tls { client: client.into(), server: server.into() })
}
