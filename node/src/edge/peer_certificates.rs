//! Which certificates of SIP peers are accepted: those of the web, those of RFC 5922 and 5924, and pinned ones.

use std::sync::Arc;

use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, Error, RootCertStore,
    SignatureScheme,
    client::{
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
        verify_server_cert_signed_by_trust_anchor, verify_server_name,
    },
    pki_types::{CertificateDer, ServerName, UnixTime},
    server::{
        ParsedCertificate,
        danger::{ClientCertVerified, ClientCertVerifier},
    },
};
use sha2::{Digest, Sha256};
use tandem_common::{
    identity::{PeerIdentity, Role},
    tls::{Credentials, provider},
};
use tandem_routing::trunk::Fingerprint;
use webpki::{EndEntityCert, KeyUsage};
use x509_parser::{
    certificate::X509Certificate, extensions::GeneralName, time::ASN1Time, x509::X509Version,
};

/// The purpose id-kp-sipDomain (RFC 5924), 1.3.6.1.5.5.7.3.20.
const FOR_SIP: KeyUsage = KeyUsage::required(&[43, 6, 1, 5, 5, 7, 3, 20]);

/// What makes a certificate that of the expected peer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Accepted {
    /// It has this name, and we trust its authority.
    Name(ServerName<'static>),
    Pinned(Fingerprint),
    /// It is that of a node of this cluster, which the test phones on its host show.
    TestPhone,
}

/// Whether a certificate's authorities may vouch only for certain names.
#[derive(Debug, PartialEq, Eq)]
enum Constraints {
    None,
    Some,
}

/// Accepts a certificate that is one of several.
#[derive(Debug)]
pub(super) struct Verifier {
    authorities: Arc<RootCertStore>,
    accepted: Vec<Accepted>,
    /// Knows the nodes, if test phones are accepted.
    cluster: Option<Credentials>,
}

impl Verifier {
    pub(super) fn new(authorities: Arc<RootCertStore>, accepted: Vec<Accepted>) -> Self {
        Self { authorities, accepted, cluster: None }
    }

    pub(super) fn in_cluster(self, cluster: &Credentials) -> Self {
        let cluster = self.accepted.contains(&Accepted::TestPhone).then(|| cluster.clone());
        Self { cluster, ..self }
    }

    fn is_test_phone(&self, shown: &CertificateDer<'_>, chain: &[CertificateDer<'_>]) -> bool {
        let Some(cluster) = &self.cluster else { return false };
        let whole = [shown].into_iter().chain(chain).map(|one| one.clone().into_owned());
        PeerIdentity::from_der(shown).is_ok_and(|peer| peer.require_role(Role::Node).is_ok())
            && cluster.peer(whole.collect()).check().is_ok()
    }

    /// `purposes` are those that do besides that of a web server.
    fn check(
        &self,
        shown: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        now: UnixTime,
        purposes: &[KeyUsage],
    ) -> Result<(), Error> {
        let (_, fields) = x509_parser::parse_x509_certificate(shown)
            .map_err(|_| CertificateError::BadEncoding)?;
        if fields.version() != X509Version::V3 {
            let why = "its certificate is not of X.509 version 3, which TLS asks for; the carrier makes one with a subjectAltName";
            return Err(Error::General(why.to_owned()));
        }
        let fingerprint = Fingerprint(Sha256::digest(shown).into());
        if self.accepted.contains(&Accepted::Pinned(fingerprint))
            || self.is_test_phone(shown, chain)
        {
            return Ok(());
        }
        let names = self.accepted.iter().filter_map(|accepted| match accepted {
            Accepted::Name(name) => Some(name),
            Accepted::Pinned(_) | Accepted::TestPhone => None,
        });
        let names: Vec<_> = names.collect();
        if names.is_empty() {
            return Err(Error::General(format!(
                "its certificate has the fingerprint {fingerprint}, which is no --certificate-fingerprint of the trunk"
            )));
        }
        let constraints = if fields.is_ca() {
            self.check_own_authority(shown, &fields, now).map(|()| Constraints::None)?
        } else {
            self.check_chain(shown, chain, now, purposes)?
        };
        // An authority's constraints are checked only for the names of the web, so others would get around them.
        let for_sip =
            if constraints == Constraints::None { sip_names(&fields) } else { Vec::new() };
        let parsed = ParsedCertificate::try_from(shown)?;
        let has_name = |name: &&ServerName<'_>| {
            verify_server_name(&parsed, name).is_ok()
                || for_sip.iter().any(|own| own.eq_ignore_ascii_case(&name.to_str()))
        };
        if names.iter().any(has_name) {
            return Ok(());
        }
        // The library's refusal lists the names that the certificate has.
        names.first().map_or(Ok(()), |name| verify_server_name(&parsed, name))
    }

    fn check_chain(
        &self,
        shown: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        now: UnixTime,
        purposes: &[KeyUsage],
    ) -> Result<Constraints, Error> {
        let (algorithms, roots) =
            (provider().signature_verification_algorithms.all, &self.authorities);
        let parsed = ParsedCertificate::try_from(shown)?;
        let end = EndEntityCert::try_from(shown).map_err(|_| CertificateError::BadEncoding)?;
        let verify = |purpose: &KeyUsage| {
            end.verify_for_usage(algorithms, &roots.roots, chain, now, *purpose, None, None).ok()
        };
        let Some(path) = [KeyUsage::server_auth()].iter().chain(purposes).find_map(verify) else {
            // This says why in the words of TLS.
            verify_server_cert_signed_by_trust_anchor(&parsed, roots, chain, now, algorithms)?;
            return Err(CertificateError::UnknownIssuer.into());
        };
        let is_free = |der: &CertificateDer<'_>| {
            x509_parser::parse_x509_certificate(der)
                .is_ok_and(|(_, fields)| matches!(fields.name_constraints(), Ok(None)))
        };
        let is_free = path.anchor().name_constraints.is_none()
            && path.intermediate_certificates().all(|one| is_free(&one.der()));
        Ok(if is_free { Constraints::None } else { Constraints::Some })
    }

    /// `openssl req -x509` makes a certificate that is its own authority, which the web's rules refuse.
    fn check_own_authority(
        &self,
        shown: &CertificateDer<'_>,
        fields: &X509Certificate<'_>,
        now: UnixTime,
    ) -> Result<(), Error> {
        let anchor =
            webpki::anchor_from_trusted_cert(shown).map_err(|_| CertificateError::BadEncoding)?;
        if !self.authorities.roots.contains(&anchor) {
            return Err(CertificateError::UnknownIssuer.into());
        }
        let now = i64::try_from(now.as_secs())
            .ok()
            .and_then(|seconds| ASN1Time::from_timestamp(seconds).ok());
        if now.is_some_and(|now| fields.validity().is_valid_at(now)) {
            return Ok(());
        }
        Err(CertificateError::Expired.into())
    }
}

/// The domains that RFC 5922 (section 7.1) finds besides those of the web: in `sip:` URIs without a user, and in the
/// common name of a certificate that has no alternative names.
fn sip_names<'a>(fields: &'a X509Certificate<'_>) -> Vec<&'a str> {
    let domain = |name: &GeneralName<'a>| {
        let GeneralName::URI(uri) = *name else { return None };
        let (scheme, rest) = uri.split_once(':')?;
        let is_domain = scheme.eq_ignore_ascii_case("sip") && !rest.contains('@');
        is_domain.then(|| rest.split([':', ';']).next())?
    };
    match fields.subject_alternative_name() {
        Ok(Some(names)) => names.value.general_names.iter().filter_map(domain).collect(),
        Ok(None) => {
            fields.subject().iter_common_name().filter_map(|name| name.as_str().ok()).collect()
        }
        Err(_) => Vec::new(),
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        shown: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.check(shown, chain, now, &[FOR_SIP]).map(|()| ServerCertVerified::assertion())
    }

    tandem_common::verify_signatures!();
}

impl ClientCertVerifier for Verifier {
    /// The names of all public authorities would not fit into the handshake of some carriers.
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    /// Public authorities no longer issue certificates for clients, so carriers show that of their server.
    fn verify_client_cert(
        &self,
        shown: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.check(shown, chain, now, &[KeyUsage::client_auth(), FOR_SIP])
            .map(|()| ClientCertVerified::assertion())
    }

    tandem_common::verify_signatures!();
}

#[cfg(test)]
mod tests {
    use rcgen::{
        BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer,
        KeyPair, SanType,
    };

    use super::*;

    const NAME: &str = "sbc.carrier.example";

    fn params(common_name: &str, names: Vec<SanType>) -> CertificateParams {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, common_name);
        params.subject_alt_names = names;
        params
    }

    fn authority(common_name: &str) -> (CertificateDer<'static>, Issuer<'static, KeyPair>) {
        let (mut params, key) = (params(common_name, Vec::new()), KeyPair::generate().unwrap());
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        (params.self_signed(&key).unwrap().der().clone(), Issuer::new(params, key))
    }

    // Goal: carriers' certificates are accepted in each form that the RFCs allow, and none is that is somebody else's.
    #[test]
    fn certificates_of_carriers() {
        let ((root, issuer), (own_root, _), (_, stranger)) =
            (authority("root"), authority(NAME), authority("root"));
        let (mut limited, key) = (params("limited", Vec::new()), KeyPair::generate().unwrap());
        limited.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        limited.name_constraints = Some(rcgen::NameConstraints {
            permitted_subtrees: vec![rcgen::GeneralSubtree::DnsName("other.example".to_owned())],
            excluded_subtrees: Vec::new(),
        });
        let mut roots = RootCertStore::empty();
        roots.add(limited.self_signed(&key).unwrap().der().clone()).unwrap();
        let limited = Issuer::new(limited, key);
        roots.add_parsable_certificates([root.clone(), own_root.clone()]);
        let roots = Arc::new(roots);
        let is_accepted = |shown: &CertificateDer<'_>, accepted| {
            Verifier::new(Arc::clone(&roots), vec![accepted])
                .check(shown, &[], UnixTime::now(), &[FOR_SIP])
                .is_ok()
        };
        let by_name = || Accepted::Name(NAME.try_into().unwrap());
        let issue = |params: CertificateParams, issuer| {
            params.signed_by(&KeyPair::generate().unwrap(), issuer).unwrap().der().clone()
        };
        let uri = |text: &str| vec![SanType::URI(text.try_into().unwrap())];
        let for_purpose = |purpose| {
            let mut params = params(NAME, Vec::new());
            params.extended_key_usages = vec![purpose];
            params
        };
        for (params, is_carriers) in [
            (params("other", vec![SanType::DnsName(NAME.try_into().unwrap())]), true),
            (params("other", uri("sip:SBC.carrier.example;transport=tls")), true),
            (params(NAME, Vec::new()), true),
            (for_purpose(ExtendedKeyUsagePurpose::Other(vec![1, 3, 6, 1, 5, 5, 7, 3, 20])), true),
            (for_purpose(ExtendedKeyUsagePurpose::CodeSigning), false),
            (params(NAME, uri("sip:other.example")), false),
            (params("other", uri("sip:sbc.carrier.example:secret@other.example")), false),
            (params("other", uri("https://sbc.carrier.example")), false),
        ] {
            assert_eq!(
                is_accepted(&issue(params.clone(), &issuer), by_name()),
                is_carriers,
                "{params:?}"
            );
        }
        assert!(!is_accepted(&issue(params(NAME, Vec::new()), &limited), by_name()));
        assert!(is_accepted(&own_root, by_name()));
        assert!(!is_accepted(&root, by_name()) && !is_accepted(&authority(NAME).0, by_name()));

        let foreign = issue(params(NAME, Vec::new()), &stranger);
        let printed = Fingerprint(Sha256::digest(&foreign).into()).to_string();
        let pinned = || Accepted::Pinned(Fingerprint::parse(&printed).unwrap());
        assert!(!is_accepted(&foreign, by_name()));
        assert!(is_accepted(&foreign, pinned()) && !is_accepted(&own_root, pinned()));
    }
}
