//! `tandem cluster certs`: a development authority with certificates for every process, and the
//! cluster key. A carrier's own authority does the same with the same names in the certificates.

use std::{
    fs,
    io::Write,
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
};

use clap::Args;
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa,
    Issuer, KeyPair, KeyUsagePurpose,
};
use serde::Serialize;
use tandem_common::identity::Role;
use tandem_routing::trunk::Host;

use super::{CliError, Form, output};

/// Make a development certificate authority, certificates and the cluster key.
///
/// Existing files are kept. To add a node, run the command again with one more --node.
#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  tandem cluster certs --dir certs --node lon-1 --node par-1 --node ber-1\n  tandem cluster certs --dir certs --node lon-1 --web lon-1.example.net --web 192.0.2.10\n\nEach --node NAME gets NAME.pem and NAME.key, and its relay NAME.relay.pem and NAME.relay.key."
)]
pub(super) struct Arguments {
    /// Folder to write the files to. It is created if necessary.
    #[arg(long, value_name = "DIR")]
    dir: PathBuf,
    /// Name of a node (`name` in its `[node]` table); may be repeated. The node's relay must have
    /// the same name (`id` in `[relay]`).
    #[arg(long, value_name = "NAME", required = true)]
    node: Vec<String>,
    /// Host name or address for web.pem and web.key, a certificate for `[web] listen`; may be
    /// repeated. These two files are replaced.
    #[arg(long, value_name = "HOST")]
    web: Vec<String>,
    /// Format of the result on standard output.
    #[arg(long, value_enum, default_value_t = Form::Table, help_heading = super::CONNECTION_HEADING)]
    output: Form,
}

#[derive(Debug, Serialize)]
struct Made {
    made: Vec<PathBuf>,
    kept: Vec<PathBuf>,
}

pub(super) fn run(arguments: &Arguments) -> Result<(), CliError> {
    let dir = &arguments.dir;
    let failed = |what: &str, error: &dyn std::fmt::Display| {
        CliError::Local(format!("{what} in {}: {error}", dir.display()))
    };
    for node in &arguments.node {
        check_name(node)?;
    }
    // A role's name would make it a certificate of the cluster.
    let is_host = |host: &&String| {
        Host::parse(host).is_some_and(|host| host.port.is_none())
            && !host.to_ascii_lowercase().contains("tandem.internal")
    };
    if let Some(wrong) = arguments.web.iter().find(|host| !is_host(host)) {
        return Err(CliError::Local(format!(
            "--web {wrong:?} must be a host's own name or address, without a port"
        )));
    }
    fs::create_dir_all(dir).map_err(|error| failed("the folder cannot be made", &error))?;
    let mut made = Made { made: Vec::new(), kept: Vec::new() };
    let issuer = authority(dir, &mut made).map_err(|error| failed("the authority", &error))?;
    let mut certificates = vec![("operator".to_owned(), Role::Operator, "operator".to_owned())];
    for node in &arguments.node {
        certificates.push((node.clone(), Role::Node, node.clone()));
        certificates.push((format!("{node}.relay"), Role::Relay, node.clone()));
    }
    for (file, role, name) in certificates {
        let (cert, key) = (dir.join(format!("{file}.pem")), dir.join(format!("{file}.key")));
        if cert.exists() && key.exists() {
            made.kept.extend([cert, key]);
            continue;
        }
        issue(&issuer, role, &name, &cert, &key)
            .map_err(|error| failed(&format!("the certificate of {name}"), &error))?;
        made.made.extend([cert, key]);
    }
    if !arguments.web.is_empty() {
        let (cert, key) = (dir.join("web.pem"), dir.join("web.key"));
        issue_for_web(&issuer, &arguments.web, &cert, &key)
            .map_err(|error| failed("the web certificate", &error))?;
        made.made.extend([cert, key]);
    }
    let key = dir.join("cluster.key");
    if key.exists() {
        made.kept.push(key);
    } else {
        tandem_node::keys::create(&key).map_err(|error| failed("the cluster key", &error))?;
        made.made.push(key);
    }
    output::print(arguments.output, &made, |made| {
        let row = |path: &PathBuf, what: &str| [path.display().to_string(), what.to_owned()];
        let made_rows = made.made.iter().map(|path| row(path, "made"));
        let kept_rows = made.kept.iter().map(|path| row(path, "kept"));
        output::table(["file", ""], made_rows.chain(kept_rows))
    })
}

/// Names stand in DNS names of certificates (RFC 1035 section 2.3.1).
fn check_name(name: &str) -> Result<(), CliError> {
    let fits = (1..=63).contains(&name.len())
        && name
            .bytes()
            .all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-')
        && !name.starts_with('-')
        && !name.ends_with('-');
    if fits {
        return Ok(());
    }
    Err(CliError::Local(format!(
        "{name:?} cannot stand in a certificate: use 1 to 63 lower-case letters, digits and '-', such as lon-1"
    )))
}

type Error = Box<dyn std::error::Error>;

fn authority(dir: &Path, made: &mut Made) -> Result<Issuer<'static, KeyPair>, Error> {
    let (cert, key) = (dir.join("ca.pem"), dir.join("ca.key"));
    if cert.exists() && key.exists() {
        let read = |path| {
            tandem_common::text::read_small(path)
                .and_then(|bytes| tandem_common::text::decode(&bytes))
        };
        let pair = KeyPair::from_pem(&read(&key)?)?;
        let issuer = Issuer::from_ca_cert_pem(&read(&cert)?, pair)?;
        made.kept.extend([cert, key]);
        return Ok(issuer);
    }
    let mut params = params("Tandem development authority");
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    let pair = KeyPair::generate()?;
    let own = params.self_signed(&pair)?;
    write_private(&key, &pair.serialize_pem())?;
    fs::write(&cert, own.pem())?;
    made.made.extend([cert, key]);
    Ok(Issuer::new(params, pair))
}

fn issue(
    issuer: &Issuer<'static, KeyPair>,
    role: Role,
    name: &str,
    cert: &Path,
    key: &Path,
) -> Result<(), Error> {
    let names = vec![role.dns_name().to_owned(), role.dns_name_of(name)];
    let mut params = CertificateParams::new(names)?;
    params.distinguished_name = named(&format!("{name} ({role})"));
    params.extended_key_usages =
        vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    sign(issuer, params, cert, key)
}

fn issue_for_web(
    issuer: &Issuer<'static, KeyPair>,
    hosts: &[String],
    cert: &Path,
    key: &Path,
) -> Result<(), Error> {
    let hosts: Vec<_> = hosts.iter().map(|host| host.trim_matches(['[', ']']).to_owned()).collect();
    let mut params = CertificateParams::new(hosts)?;
    params.distinguished_name = named("Tandem web");
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    sign(issuer, params, cert, key)
}

fn sign(
    issuer: &Issuer<'static, KeyPair>,
    mut params: CertificateParams,
    cert: &Path,
    key: &Path,
) -> Result<(), Error> {
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.use_authority_key_identifier_extension = true;
    let pair = KeyPair::generate()?;
    let own = params.signed_by(&pair, issuer)?;
    write_private(key, &pair.serialize_pem())?;
    fs::write(cert, own.pem())?;
    Ok(())
}

fn params(name: &str) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name = named(name);
    params
}

fn named(name: &str) -> DistinguishedName {
    let mut distinguished = DistinguishedName::new();
    distinguished.push(DnType::CommonName, name);
    distinguished
}

fn write_private(path: &Path, text: &str) -> std::io::Result<()> {
    let mut file =
        fs::OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(path)?;
    file.write_all(text.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: a second run keeps the authority and adds a node whose certificate it signed; names
    // that cannot stand in a certificate are refused before anything is written.
    #[test]
    fn certificates_are_made_once() {
        let folder = tempfile::tempdir().expect("a folder");
        let arguments = |nodes: &[&str]| Arguments {
            dir: folder.path().join("certs"),
            node: nodes.iter().map(ToString::to_string).collect(),
            web: Vec::new(),
            output: Form::Json,
        };
        run(&arguments(&["lon-1"])).expect("made");
        let read = |name: &str| fs::read(folder.path().join("certs").join(name)).expect("there");
        let (ca, lon, key) = (read("ca.pem"), read("lon-1.pem"), read("cluster.key"));
        run(&arguments(&["lon-1", "par-1"])).expect("made");
        assert_eq!((ca, lon, key), (read("ca.pem"), read("lon-1.pem"), read("cluster.key")));

        let file = |name: &str| folder.path().join("certs").join(name);
        for (name, role, own) in
            [("par-1", Role::Node, "par-1"), ("par-1.relay", Role::Relay, "par-1")]
        {
            let config = tandem_common::config::TlsConfig {
                ca: file("ca.pem"),
                cert: file(&format!("{name}.pem")),
                key: file(&format!("{name}.key")),
                relay_cert: None,
                relay_key: None,
            };
            let of_node = tandem_node::tls::Tls::of_node(&config, own);
            assert_eq!(of_node.is_ok(), role == Role::Node, "{name}: {of_node:?}");
        }
        let error = run(&arguments(&["bad name"])).expect_err("refused").to_string();
        assert!(error.contains("bad name"), "{error}");
    }
}
