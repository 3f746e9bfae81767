//! `tandem cluster certs`: an authority with certificates for every process, and the cluster key. A carrier's own authority
//! does the same with the same names in the certificates.

mod authority;
pub(crate) mod key;

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use serde::Serialize;
use tandem_common::identity::Role;
use tandem_routing::trunk::Host;

use self::authority::{AUTHORITY_DAYS, Authority};
use super::{CliError, Form, output};

/// Make, renew and revoke the cluster's certificates, and make its authority and its key.
///
/// Existing files are kept, unless an option replaces them. To add a node, run the command again with one more --node.
/// Nodes and relays use changed files within two seconds, without a restart.
#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  tandem cluster certs --dir certs --node lon-1 --node par-1 --node ber-1\n  tandem cluster certs --dir certs --node lon-1 --web lon-1.example.net --web 192.0.2.10\n  tandem cluster certs --dir certs --renew\n  tandem cluster certs --dir certs --revoke certs/lon-1.pem --renew\n\nEach --node NAME gets NAME.pem and NAME.key, and its relay NAME.relay.pem and NAME.relay.key."
)]
pub(super) struct Arguments {
    /// Folder to write the files to. It is created if necessary.
    #[arg(long, value_name = "DIR")]
    dir: PathBuf,
    /// Name of a node (`name` in its `[node]` table); may be repeated. The node's relay must have
    /// the same name (`id` in `[relay]`).
    #[arg(
        long,
        value_name = "NAME",
        value_parser = no_address,
        required_unless_present_any = ["renew", "revoke", "new_authority", "drop_former_authority", "web"]
    )]
    node: Vec<String>,
    /// Host name or address for web.pem and web.key, a certificate for `[web] listen`; may be
    /// repeated. These two files are replaced.
    #[arg(long, value_name = "HOST")]
    web: Vec<String>,
    /// Days for which new certificates are valid.
    #[arg(long, default_value_t = 730, value_parser = clap::value_parser!(u32).range(1..=i64::from(AUTHORITY_DAYS)))]
    days: u32,
    /// Replace certificates and their keys: those of each --node and --revoke, or without these options all in the folder
    /// but web.pem.
    #[arg(long)]
    renew: bool,
    /// Add the certificate in this file to the list of revoked ones in ca.pem; may be repeated.
    #[arg(long, value_name = "FILE")]
    revoke: Vec<PathBuf>,
    /// Make a new authority, which signs from now on. ca.pem trusts the former one too.
    #[arg(long, conflicts_with_all = ["renew", "revoke", "node", "web"])]
    new_authority: bool,
    /// Remove the former authority from ca.pem, once every certificate is renewed.
    #[arg(long, conflicts_with_all = ["renew", "new_authority"])]
    drop_former_authority: bool,
    /// Format of the result on standard output.
    #[arg(long, value_enum, default_value_t = Form::Table, help_heading = super::CONNECTION_HEADING)]
    output: Form,
}

impl Arguments {
    fn changes_authority(&self) -> bool {
        self.new_authority || self.drop_former_authority || !self.revoke.is_empty()
    }

    /// Without a `--node` of this command, clap puts in the addresses of the option that all other commands have.
    fn nodes(&self) -> Vec<String> {
        self.node.iter().filter(|node| no_address(node).is_ok()).cloned().collect()
    }
}

fn no_address(word: &str) -> Result<String, &'static str> {
    if word.contains(':') {
        Err("give a node's name here, such as lon-1")
    } else {
        Ok(word.to_owned())
    }
}

#[derive(Debug, Default, Serialize)]
struct Made {
    made: Vec<PathBuf>,
    kept: Vec<PathBuf>,
}

impl Made {
    fn note(&mut self, is_new: bool, files: impl IntoIterator<Item = PathBuf>) {
        if is_new { &mut self.made } else { &mut self.kept }.extend(files);
    }
}

pub(super) fn run(arguments: &Arguments) -> Result<(), CliError> {
    for node in &arguments.nodes() {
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
    let made = make(arguments).map_err(|error| CliError::Local(format!("{error:#}")))?;
    output::print(arguments.output, &made, |made| {
        let row = |path: &PathBuf, what: &str| [path.display().to_string(), what.to_owned()];
        let made_rows = made.made.iter().map(|path| row(path, "made"));
        let kept_rows = made.kept.iter().map(|path| row(path, "kept"));
        output::table(["file", ""], made_rows.chain(kept_rows))
    })
}

fn make(arguments: &Arguments) -> Result<Made> {
    let Arguments { dir, days, renew, .. } = arguments;
    let mut made = Made::default();
    let authority = authority(arguments, &mut made)?;
    let (named, mut nodes) = (arguments.nodes(), arguments.nodes());
    if *renew {
        let known = nodes_in(dir)?;
        if let Some(unknown) = named.iter().find(|name| !known.contains(name)) {
            bail!(
                "{} has no certificates of {unknown} to renew: correct the name, or add the node without --renew",
                dir.display()
            );
        }
        nodes.extend(known);
    }
    // The result lists them in the order in which they were given.
    let mut seen = BTreeSet::new();
    nodes.retain(|node| seen.insert(node.clone()));
    let revoked: Vec<_> =
        arguments.revoke.iter().map(fs::canonicalize).collect::<Result<_, _>>()?;
    for (cert, role, name) in certificates(dir, &nodes) {
        let key = cert.with_extension("key");
        let is_meant = (named.is_empty() && revoked.is_empty())
            || (role != Role::Operator && named.iter().any(|it| it == name))
            || fs::canonicalize(&cert).is_ok_and(|cert| revoked.contains(&cert));
        let is_new = (*renew && is_meant) || !cert.exists() || !key.exists();
        if is_new {
            authority.issue(role, name, *days, &cert)?;
        }
        made.note(is_new, [cert, key]);
    }
    if !arguments.web.is_empty() {
        authority.issue_for_web(&arguments.web, *days, &dir.join("web.pem"))?;
        made.note(true, ["web.pem", "web.key"].map(|file| dir.join(file)));
    }
    let key = dir.join("cluster.key");
    let is_new = !key.exists();
    // A cluster that runs has its key, and another one here would soon be copied over it.
    if is_new && (arguments.changes_authority() || *renew) {
        return Ok(made);
    }
    if is_new {
        tandem_node::keys::create(&key)
            .with_context(|| format!("{} cannot be written", key.display()))?;
    }
    made.note(is_new, [key]);
    Ok(made)
}

/// The folder's authority, after the changes that are asked for.
fn authority(arguments: &Arguments, made: &mut Made) -> Result<Authority> {
    let Arguments { dir, revoke, new_authority, drop_former_authority, .. } = arguments;
    let (cert, key) = (dir.join("ca.pem"), dir.join("ca.key"));
    let changes_file = arguments.changes_authority();
    let is_first = !cert.exists();
    ensure!(
        !is_first || !(changes_file || arguments.renew),
        "there is no {}: give the folder that has the cluster's certificates",
        cert.display()
    );
    ensure!(
        !is_first || !key.exists(),
        "{} is missing beside its key: copy it from a host",
        cert.display()
    );
    ensure!(
        is_first || key.exists() || *new_authority,
        "there is no {}: give the folder that has it, or make a --new-authority",
        key.display()
    );
    fs::create_dir_all(dir)
        .with_context(|| format!("the folder {} cannot be made", dir.display()))?;
    let is_new = is_first || *new_authority;
    let mut authority = if is_new { Authority::create(dir)? } else { Authority::open(dir)? };
    if !revoke.is_empty() {
        authority.revoke(revoke)?;
    }
    if *drop_former_authority {
        let nodes = nodes_in(dir)?;
        let in_use = certificates(dir, &nodes).map(|(cert, ..)| cert).chain([dir.join("web.pem")]);
        authority.drop_former(&in_use.filter(|cert| cert.exists()).collect::<Vec<_>>())?;
    }
    made.note(is_new || changes_file, [cert]);
    made.note(is_new, [key]);
    Ok(authority)
}

/// File, role and name of the operator's certificate, and of those of these nodes and their relays.
fn certificates<'a>(
    dir: &'a Path,
    nodes: &'a [String],
) -> impl Iterator<Item = (PathBuf, Role, &'a str)> {
    let of_host = |node: &'a String| {
        [("pem", Role::Node), ("relay.pem", Role::Relay)]
            .map(|(ending, role)| (dir.join(format!("{node}.{ending}")), role, node.as_str()))
    };
    let operator = (dir.join("operator.pem"), Role::Operator, "operator");
    [operator].into_iter().chain(nodes.iter().flat_map(of_host))
}

fn nodes_in(dir: &Path) -> Result<Vec<String>> {
    let mut nodes = BTreeSet::new();
    for entry in fs::read_dir(dir).with_context(|| format!("{} cannot be read", dir.display()))? {
        let file = entry?.file_name();
        let node = file.to_str().and_then(|file| file.strip_suffix(".relay.pem"));
        nodes.extend(node.filter(|node| check_name(node).is_ok()).map(str::to_owned));
    }
    Ok(nodes.into_iter().collect())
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

#[cfg(test)]
mod tests {
    use clap::Parser;
    use tandem_common::tls::{Credentials, check_signature};

    use super::*;

    /// With the options that all commands of `tandem cluster` have.
    #[derive(Parser)]
    struct Words {
        #[command(flatten)]
        arguments: crate::cluster::Arguments,
    }

    struct Folder(tempfile::TempDir);

    impl Folder {
        fn new() -> Self {
            let folder = Self(tempfile::tempdir().expect("a folder"));
            folder.run("--node lon-1").expect("made");
            folder
        }

        fn file(&self, name: &str) -> PathBuf {
            self.0.path().join(name)
        }

        fn run(&self, words: &str) -> Result<(), String> {
            let line = format!("cluster certs --dir DIR {words}")
                .replace("DIR", &self.0.path().to_string_lossy());
            crate::cluster::run(Words::parse_from(line.split(' ')).arguments)
                .map_err(|error| error.to_string())
        }

        fn load(&self, stem: &str, role: Role, name: &str) -> Result<Credentials, String> {
            let files =
                ["ca.pem", &format!("{stem}.pem"), &format!("{stem}.key")].map(|it| self.file(it));
            Credentials::load(files.each_ref().map(PathBuf::as_path), role, name)
                .map_err(|it| it.to_string())
        }

        fn copy(&self, name: &str, to: &str) {
            fs::copy(self.file(name), self.file(to)).expect("copied");
        }

        fn trusts(&self, cert: &str) -> bool {
            check_signature(&self.file("ca.pem"), &self.file(cert)).is_ok()
        }
    }

    // Goal: a second run keeps the authority and adds a node whose certificate it signed; names
    // that cannot stand in a certificate are refused before anything is written.
    #[test]
    fn certificates_are_made_once() {
        let folder = Folder::new();
        let kept = || {
            ["ca.pem", "lon-1.pem", "cluster.key"]
                .map(|it| fs::read(folder.file(it)).expect("there"))
        };
        let before = kept();
        folder.run("--node lon-1 --node par-1").expect("made");
        assert_eq!(before, kept());
        folder.load("par-1", Role::Node, "par-1").expect("a node's");
        folder.load("par-1.relay", Role::Node, "par-1").expect_err("a relay's");
        assert!(folder.run("--node bad_name").expect_err("refused").contains("bad_name"));
    }

    // Goal: a running process takes a renewed certificate, but not one without its key.
    #[test]
    fn certificates_end_and_are_renewed() {
        let folder = Folder::new();
        let running = folder.load("lon-1", Role::Node, "lon-1").expect("a node's");
        let days_left = || (running.ends_s() - jiff::Timestamp::now().as_second() + 600) / 86_400;
        assert_eq!(days_left(), 730);
        assert!(folder.run("--renew --node lon-l").expect_err("a typo").contains("lon-l"));
        folder.copy("lon-1.key", "old.key");
        folder.run("--renew --days 90").expect("renewed");
        folder.copy("lon-1.key", "new.key");
        folder.copy("old.key", "lon-1.key");
        running.read_again().expect_err("the key is another certificate's");
        assert_eq!(days_left(), 730);
        folder.copy("new.key", "lon-1.key");
        assert!(running.read_again().expect("they fit"));
        assert_eq!(days_left(), 90);
        folder.run("--revoke DIR/lon-1.pem").expect("revoked");
        for _ in 0..2 {
            assert!(running.read_again().expect_err("its own").to_string().contains("revoked"));
        }
    }

    // Goal: nothing is signed with a key that is not the authority's, and no second cluster key is made.
    #[test]
    fn incomplete_folders_lose_nothing() {
        let folder = Folder::new();
        fs::remove_file(folder.file("cluster.key")).expect("removed");
        folder.run("--renew").expect("renewed");
        assert!(!folder.file("cluster.key").exists());
        folder.copy("lon-1.key", "ca.key");
        assert!(folder.run("--renew").expect_err("another key").contains("does not belong"));
        assert!(folder.trusts("lon-1.pem"));
    }

    // Goal: revocations add up and outlast the making of a new authority; the former authority is trusted until it is
    // dropped, and cannot be dropped while a certificate needs it.
    #[test]
    fn revoked_and_replaced() {
        let folder = Folder::new();
        for copy in ["first.pem", "second.pem"] {
            folder.copy("lon-1.pem", copy);
            folder.run("--revoke DIR/lon-1.pem --renew").expect("revoked");
        }
        folder.copy("lon-1.pem", "third.pem");
        let trusted =
            || ["first.pem", "second.pem", "third.pem", "lon-1.pem"].map(|it| folder.trusts(it));
        assert_eq!(trusted(), [false, false, true, true]);
        folder.run("--new-authority").expect("made");
        folder.run("--new-authority").expect_err("the first change is not finished");
        assert!(folder.run("--drop-former-authority").expect_err("too early").contains("--renew"));
        folder.run("--renew").expect("renewed");
        folder.run("--revoke DIR/operator.pem").expect("revoked");
        folder.run("--revoke DIR/third.pem").expect_err("the former authority's");
        assert_eq!(trusted(), [false, false, true, true]);
        folder.run("--drop-former-authority").expect("dropped");
        assert_eq!(trusted(), [false, false, false, true]);
        assert!(!folder.trusts("operator.pem"));
    }
}
