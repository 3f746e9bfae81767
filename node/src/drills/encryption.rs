//! What the test phones need for SIP over TLS: the nodes' ports, and certificates.

use std::{net::SocketAddr, sync::Arc};

use anyhow::{Context, Result};
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, Error, ServerConfig, SignatureScheme,
    client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    pki_types::{CertificateDer, ServerName, UnixTime},
    sign::SingleCertAndKey,
};
use tandem_cluster::{calls::leg::Transport, machine::Machine, node::Node};
use tandem_common::tls::{certified_key, provider};
use tandem_drill::phones::{Door, Tls};

use crate::node_config::Config;

fn port_of(node: &Node) -> Result<SocketAddr> {
    let port = node.sip.iter().find(|sip| sip.transport == Transport::Tls);
    let port =
        port.and_then(|sip| Some(SocketAddr::new(sip.at.address.parse().ok()?, sip.at.port)));
    port.with_context(|| {
        format!(
            "{} has no port for SIP over TLS; give it [sip] tls, or leave `tandem drill encryption off`",
            node.name
        )
    })
}

/// Names a node that takes calls and could take no encrypted ones.
pub(crate) fn check_ports(machine: &Machine) -> Result<()> {
    let mut with_sip = machine.nodes().iter().filter(|node| !node.sip.is_empty());
    with_sip.try_for_each(|node| port_of(node).map(drop))
}

/// Turns these doors to the nodes' ports for TLS.
pub(super) fn use_ports(machine: &Machine, doors: &mut [Door]) -> Result<()> {
    for door in doors {
        let node = machine.nodes().iter().find(|node| node.name.as_str() == door.node);
        door.sip = port_of(node.with_context(|| format!("{} has left the cluster", door.node))?)?;
    }
    Ok(())
}

/// A node that takes over a call connects to its phone. So the phones show the certificate of their host's node, which all
/// nodes know.
pub(super) fn of_phones(config: &Config) -> Result<Tls> {
    let own = SingleCertAndKey::from(certified_key(&config.tls.cert, &config.tls.key)?);
    let server = ServerConfig::builder_with_provider(provider())
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(own));
    let client = ClientConfig::builder_with_provider(provider())
        .with_safe_default_protocol_versions()?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(InDate))
        .with_no_client_auth();
    Ok(Tls { client: client.into(), server: server.into() })
}

/// Accepts any certificate whose dates hold. Only the real phones know which names and authorities they expect. Test calls
/// carry nothing that they do not also carry in clear.
#[derive(Debug)]
struct InDate;

impl ServerCertVerifier for InDate {
    fn verify_server_cert(
        &self,
        shown: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let (_, fields) = x509_parser::parse_x509_certificate(shown)
            .map_err(|_| CertificateError::BadEncoding)?;
        if fields.validity().is_valid() {
            Ok(ServerCertVerified::assertion())
        } else {
            Err(CertificateError::Expired.into())
        }
    }

    tandem_common::verify_signatures!();
}
