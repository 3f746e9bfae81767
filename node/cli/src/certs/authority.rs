//! The authority in a folder: `ca.key`, and `ca.pem` with its certificate and what it has revoked.
//!
//! While one authority replaces another, the file has both. The first one is the one that signs.

use std::{
    fs,
    io::Write,
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

use anyhow::{Context, Result, bail, ensure};
use rcgen::{
    BasicConstraints, CertificateParams, CertificateRevocationListParams, DistinguishedName,
    DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyIdMethod, KeyPair, KeyUsagePurpose,
    RevokedCertParams,
};
use rustls::pki_types::{CertificateDer, CertificateRevocationListDer, pem::PemObject};
use tandem_common::{identity::Role, text, tls};
use x509_parser::prelude::{CertificateRevocationList, FromDer, X509Certificate};

/// After the loss of a site thousands of phones connect at once, and a handshake on the library's usual curve, P-384,
/// costs many times as much.
static KEY_KIND: &rcgen::SignatureAlgorithm = &rcgen::PKCS_ECDSA_P256_SHA256;
const A_DAY: Duration = Duration::from_secs(86_400);
/// An authority lasts much longer than what it signs.
pub(super) const AUTHORITY_DAYS: u32 = 7_300;
const CERTIFICATE_END: &str = "-----END CERTIFICATE-----";

pub(super) struct Authority {
    file: PathBuf,
    issuer: Issuer<'static, KeyPair>,
    /// Its certificate and its list of revoked ones, as PEM.
    own: String,
    list: String,
    /// The same of the authority that it replaces.
    former: String,
}

impl Authority {
    /// Makes a new one, beside those that `ca.pem` has.
    pub(super) fn create(dir: &Path) -> Result<Self> {
        let file = dir.join("ca.pem");
        let former = if file.exists() { read(&file)? } else { String::new() };
        ensure!(
            former.matches(CERTIFICATE_END).count() < 2 || Self::open(dir).is_err(),
            "ca.pem has a new authority already: go on with --renew, and then --drop-former-authority"
        );
        // Lists of revoked certificates find their authority by its name.
        let name = format!("Tandem authority {:08x}", tandem_node::entropy::random_u128() as u32);
        let mut params = lasting(CertificateParams::default(), &name, AUTHORITY_DAYS);
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        let pair = KeyPair::generate_for(KEY_KIND)?;
        let (own, key) = (params.self_signed(&pair)?.pem(), pair.serialize_pem());
        let made =
            Self { file, issuer: Issuer::new(params, pair), own, list: String::new(), former };
        let key_file = dir.join("ca.key");
        if key_file.exists() {
            write(&dir.join("ca.former.key"), &read(&key_file)?, 0o600)?;
        }
        write(&key_file, &key, 0o600)?;
        made.save().map(|()| made)
    }

    pub(super) fn open(dir: &Path) -> Result<Self> {
        let file = dir.join("ca.pem");
        let whole = read(&file)?;
        let end = whole.find(CERTIFICATE_END).context("ca.pem has no certificate")?;
        let (own, rest) = whole.split_at(end + CERTIFICATE_END.len());
        let (list, former) =
            rest.split_at(rest.find("-----BEGIN CERTIFICATE").unwrap_or(rest.len()));
        let pair = KeyPair::from_pem(&read(&dir.join("ca.key"))?).context("ca.key")?;
        let der = tls::certificates(&file, own.as_bytes())?;
        ensure!(
            *X509Certificate::from_der(&der[0])?.1.public_key().subject_public_key.data
                == *pair.public_key_raw(),
            "ca.key does not belong to the first certificate in {}; if --new-authority was interrupted, the right one is \
             ca.former.key",
            file.display()
        );
        let issuer = Issuer::from_ca_cert_pem(own, pair).context("ca.pem")?;
        let (own, list) = (format!("{own}\n"), list.trim_start().to_owned());
        Ok(Self { file, issuer, own, list, former: former.to_owned() })
    }

    fn save(&self) -> Result<()> {
        write(&self.file, &[&*self.own, &self.list, &self.former].concat(), 0o644)
    }

    /// Ends the trust in the former authority, unless one of these certificates still needs it.
    pub(super) fn drop_former(&mut self, in_use: &[PathBuf]) -> Result<()> {
        ensure!(!self.former.is_empty(), "ca.pem has only one authority, so there is none to drop");
        let former = tls::certificates(&self.file, self.former.as_bytes())?;
        for cert in in_use {
            ensure!(
                serial_under(&former, cert)?.is_none(),
                "{} is still the former authority's; run with --renew (for web.pem with --web), install the new files, and \
                 try again",
                cert.display()
            );
        }
        self.former.clear();
        self.save()
    }

    /// Adds these certificates to its list, or none of them.
    pub(super) fn revoke(&mut self, certs: &[PathBuf]) -> Result<()> {
        let mut revoked = Vec::new();
        let entry = |serial: &[u8], revocation_time| RevokedCertParams {
            serial_number: serial.to_vec().into(),
            revocation_time,
            reason_code: None,
            invalidity_date: None,
        };
        for list in CertificateRevocationListDer::pem_slice_iter(self.list.as_bytes()) {
            let list = list?;
            let (_, list) = CertificateRevocationList::from_der(&list)?;
            let earlier = list.iter_revoked_certificates();
            revoked
                .extend(earlier.map(|it| entry(it.raw_serial(), it.revocation_date.to_datetime())));
        }
        let now = rcgen::date_time_ymd(1970, 1, 1) + since_1970();
        let own = tls::certificates(&self.file, self.own.as_bytes())?;
        for cert in certs {
            let Some(serial) = serial_under(&own, cert)? else {
                bail!(
                    "{} is not signed by the first authority in ca.pem; the certificates of a former one end with \
                     --drop-former-authority",
                    cert.display()
                );
            };
            if !revoked.iter().any(|known| known.serial_number.as_ref() == serial) {
                revoked.push(entry(&serial, now));
            }
        }
        let list = CertificateRevocationListParams {
            this_update: now,
            next_update: now + A_DAY * AUTHORITY_DAYS,
            crl_number: (revoked.len() as u64).into(),
            issuing_distribution_point: None,
            revoked_certs: revoked,
            key_identifier_method: KeyIdMethod::Sha256,
        };
        self.list = list.signed_by(&self.issuer)?.pem()?;
        self.save()
    }

    /// Writes a certificate of the cluster, and its key beside it.
    pub(super) fn issue(&self, role: Role, name: &str, days: u32, cert: &Path) -> Result<()> {
        let params = CertificateParams::new([role.dns_name().to_owned(), role.dns_name_of(name)])?;
        let mut params = lasting(params, &format!("{name} ({role})"), days);
        params.extended_key_usages =
            vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        self.sign(params, cert)
    }

    pub(super) fn issue_for_web(&self, hosts: &[String], days: u32, cert: &Path) -> Result<()> {
        let hosts: Vec<_> =
            hosts.iter().map(|host| host.trim_matches(['[', ']']).to_owned()).collect();
        let mut params = lasting(CertificateParams::new(hosts)?, "Tandem web", days);
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
        self.sign(params, cert)
    }

    fn sign(&self, mut params: CertificateParams, cert: &Path) -> Result<()> {
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.use_authority_key_identifier_extension = true;
        let pair = KeyPair::generate_for(KEY_KIND)?;
        let own = params.signed_by(&pair, &self.issuer)?;
        write(&cert.with_extension("key"), &pair.serialize_pem(), 0o600)?;
        write(cert, &own.pem(), 0o644)
    }
}

/// The serial number of a certificate, if one of these authorities has signed it.
fn serial_under(authorities: &[CertificateDer<'_>], cert: &Path) -> Result<Option<Vec<u8>>> {
    let shown = tls::certificates(cert, &tls::read(cert)?)?;
    let (_, shown) = X509Certificate::from_der(&shown[0])?;
    ensure!(!shown.is_ca(), "{} is an authority; replace it with --new-authority", cert.display());
    for authority in authorities {
        let (_, authority) = X509Certificate::from_der(authority)?;
        if shown.verify_signature(Some(authority.public_key())).is_ok() {
            return Ok(Some(shown.raw_serial().to_vec()));
        }
    }
    Ok(None)
}

fn since_1970() -> Duration {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default()
}

/// It begins a day ago, for hosts whose clocks are behind.
fn lasting(mut params: CertificateParams, name: &str, days: u32) -> CertificateParams {
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, name);
    let now = rcgen::date_time_ymd(1970, 1, 1) + since_1970();
    (params.not_before, params.not_after) = (now - A_DAY, now + A_DAY * days);
    params
}

fn read(path: &Path) -> Result<String> {
    let text = text::read_small(path).and_then(|bytes| text::decode(&bytes));
    text.with_context(|| format!("{} cannot be read", path.display()))
}

/// A process that follows the file never sees half of it.
pub(super) fn write(path: &Path, text: &str, mode: u32) -> Result<()> {
    let new = path.with_added_extension("new");
    let written = || {
        let mut file =
            fs::OpenOptions::new().write(true).create(true).truncate(true).mode(mode).open(&new)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        fs::rename(&new, path)
    };
    written().with_context(|| format!("{} cannot be written", path.display()))
}
