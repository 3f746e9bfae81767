//! The files for Compose and Kubernetes fit the programs and each other. No container is started.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, Output},
};

use clap::Parser;
use tandem_cli as cli;
use tandem_media_relay::limits::FILES_RESERVED;
use tandem_node::node_config::StartRelay;

use super::root;

/// What Kubernetes gives as the machine's address.
const MACHINE: &str = "203.0.113.9";

fn deploy(path: &str) -> PathBuf {
    root().join("deploy").join(path)
}

fn read(path: &str) -> String {
    fs::read_to_string(deploy(path)).unwrap()
}

/// A folder with the certificates that both plans need.
fn certificates() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    let mut words = vec!["tandem", "cluster", "certs", "--output", "json", "--dir"];
    words.push(folder.path().to_str().unwrap());
    words.extend(["lon-1", "par-1", "ber-1"].iter().flat_map(|name| ["--node", name]));
    assert_eq!(cli::run(cli::Arguments::parse_from(words)), 0);
    folder
}

/// Runs the image's script for one member of a plan; what it wrote, and said.
fn prepare(kind: &str, member: &str, certificates: &Path) -> (tempfile::TempDir, Output) {
    let folder = tempfile::tempdir().unwrap();
    for program in ["node", "relay"] {
        fs::create_dir(folder.path().join(program)).unwrap();
    }
    let mut script = Command::new(deploy("container/tandem-prepare"));
    script.arg(member).env("TANDEM_PLAN", deploy(kind).join("plan"));
    script.env("TANDEM_CERTS", certificates).env("TANDEM_PREPARED", folder.path());
    let output = script.env("TANDEM_PROBE_ADDRESS", MACHINE).output().unwrap();
    (folder, output)
}

/// The settings of a plan's three members, each of which node and relay accept with the keys that they are given.
fn members(kind: &str) -> Vec<toml::Table> {
    let certificates = certificates();
    let member = |number: usize| {
        let (folder, output) = prepare(kind, &format!("tandem-{number}"), certificates.path());
        assert!(output.status.success(), "{output:?}");
        let file = folder.path().join("node/node.toml");
        assert_eq!(tandem_node::run::check(&file), Ok(()), "{kind} {number}");
        let node = tandem_node::node_config::load(&file).unwrap();
        assert_eq!(node.node.start_relay, StartRelay::Supervisor);
        assert!(node.node.backup_dir().starts_with("/var/lib/tandem"), "only there it may write");
        assert!(node.web.listen.is_some(), "{kind} has no console");
        assert!(!node.sip.tls.is_empty(), "{kind} has no SIP over TLS");

        let beside = folder.path().join("relay");
        let relay = tandem_media_relay::config::load(&beside.join("node.toml")).unwrap();
        let id = relay.relay.relay_id().unwrap();
        relay.tls.of_relay(id.as_str()).unwrap();
        assert!(relay.relay.data_dir.starts_with("/run/tandem"), "only there it may write");
        assert_eq!(relay.relay.orphan_exit_ms, 0);
        assert!(!beside.join("node.key").exists() && !beside.join("cluster.key").exists());
        fs::read_to_string(file).unwrap().parse().unwrap()
    };
    (0..3).map(member).collect()
}

/// Address and port of a setting.
fn socket<'a>(settings: &'a toml::Table, table: &str, key: &str) -> (&'a str, &'a str) {
    settings[table][key].as_str().unwrap().rsplit_once(':').unwrap()
}

/// What follows the first `from` in a text, up to the next `until`.
fn between<'a>(text: &'a str, from: &str, until: &str) -> &'a str {
    let (_, rest) = text.split_once(from).unwrap_or_else(|| panic!("{from} is missing"));
    rest.split_once(until).map_or(rest, |(found, _)| found)
}

// Goal: each container of the compose file has the address that its settings name, is asked for its health where it
// listens, and may open the files that it needs.
#[test]
fn compose_fits_its_plan() {
    let compose = read("compose/compose.yaml");
    for (number, settings) in members("compose").iter().enumerate() {
        let site = settings["node"]["site"].as_str().unwrap();
        let after = |service: &str| between(&compose, &format!("\n  {site}-{service}:\n"), "\n\n");
        assert_eq!(between(after("prepare"), "tandem-prepare ", "\n"), number.to_string());
        for (program, table, key, probed) in
            [("node", "api", "listen", "listen"), ("relay", "relay", "control", "relay_listen")]
        {
            let address = between(after(program), "ipv4_address: ", " ");
            assert_eq!(address, socket(settings, table, key).0, "{site}-{program}");
            let common = between(&compose, &format!("\nx-{program}:"), "\n\n");
            let port = between(common, "http://127.0.0.1:", "/readyz");
            assert_eq!(("0.0.0.0", port), socket(settings, "telemetry", probed));
        }
        let api = settings["api"]["listen"].as_str().unwrap();
        assert!(between(&compose, "TANDEM_NODE: ", "\n").split(',').any(|node| node == api));
        let trunk = settings["sip"]["trunk"][0]["addresses"][0].as_str().unwrap();
        assert_eq!(trunk, between(&compose, "gateway: ", ","));
        let files = between(between(&compose, "\nx-relay:", "\n\n"), "nofile: ", ",");
        let sessions = settings["relay"]["sessions_max"].as_integer().unwrap().unsigned_abs();
        assert!(2 * sessions + FILES_RESERVED <= files.parse().unwrap());
    }
    let unit = read("systemd/tandem-node.service");
    let files = between(between(&compose, "\nx-node:", "\n\n"), "nofile: ", ",");
    assert_eq!(files, between(&unit, "\nLimitNOFILE=", "\n"), "as many as a node on a host");
}

// Goal: the pods name the ports that their settings open, are probed where they listen, and each has its volume.
#[test]
fn manifests_fit_their_plan() {
    let (pods, volumes) = (read("kubernetes/statefulset.yaml"), read("kubernetes/volumes.yaml"));
    let members = members("kubernetes");
    assert_eq!(between(&pods, "replicas: ", "\n"), members.len().to_string());
    for (number, settings) in members.iter().enumerate() {
        for (name, table, key) in [
            ("cluster", "cluster", "listen"),
            ("api", "api", "listen"),
            ("metrics", "telemetry", "listen"),
            ("relay-control", "relay", "control"),
            ("relay-link", "relay", "link"),
            ("relay-metrics", "telemetry", "relay_listen"),
        ] {
            let port = between(&pods, &format!("name: {name}, containerPort: "), " ");
            let (address, wanted) = socket(settings, table, key);
            assert_eq!(port.trim_end_matches(','), wanted, "{name}");
            assert_eq!(address == MACHINE, table == "telemetry", "{name}");
        }
        let volume = between(&volumes, &format!("name: data-tandem-{number} "), "---");
        assert_eq!(between(volume, "values: [", "]"), settings["node"]["name"].as_str().unwrap());
    }
}

// Goal: a member that the plan does not have, or whose keys are missing, is refused with what to do.
#[test]
fn what_cannot_be_prepared_is_told() {
    let certificates = certificates();
    fs::remove_file(certificates.path().join("par-1.relay.key")).unwrap();
    for (member, told) in [
        ("tandem-3", "add a line"),
        ("tandem", "does not end with a number"),
        ("1", "tandem cluster certs --node par-1"),
    ] {
        let (_, output) = prepare("kubernetes", member, certificates.path());
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.code() == Some(2) && said.contains(told), "{member}: {said}");
    }
}

// Goal: Kubernetes restarts no pod by itself, because it would not wait for a majority.
#[test]
fn pods_are_restarted_by_hand() {
    assert!(read("kubernetes/statefulset.yaml").contains("updateStrategy: { type: OnDelete }"));
}

// Goal: a flow in a pod can ask a Service whose certificate is of the operator's own authority.
#[test]
fn flows_can_ask_from_a_pod() {
    let certificates = certificates();
    fs::copy(certificates.path().join("ca.pem"), certificates.path().join("ask-ca.pem")).unwrap();
    let (folder, output) = prepare("kubernetes", "tandem-0", certificates.path());
    assert!(folder.path().join("node/ask-ca.pem").exists(), "{output:?}");
    assert!(read("kubernetes/statefulset.yaml").contains("dnsPolicy: ClusterFirstWithHostNet"));
}

// Goal: the operator's certificates for the console and for SIP reach the node, and not the relay.
#[test]
fn ports_get_their_certificates() {
    let certificates = certificates();
    let files = ["web.pem", "web.key", "sip.pem", "sip.key", "sip-ca.pem"];
    for file in files {
        fs::write(certificates.path().join(file), "").unwrap();
    }
    let (folder, output) = prepare("kubernetes", "tandem-0", certificates.path());
    for file in files {
        let has_it =
            ["node", "relay"].map(|program| folder.path().join(program).join(file).exists());
        assert_eq!(has_it, [true, false], "{file}: {output:?}");
    }
}
