//! SIP over TLS and SRTP, with baresip as an agent's phone and Kamailio as a carrier.

use std::{
    collections::BTreeSet, ffi::OsStr, fs, net::SocketAddr, path::PathBuf, process::Command,
    time::Duration,
};

use base64::{Engine, engine::general_purpose::STANDARD};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use tandem_chaos::cluster::Timing;
use tandem_phone::EndCause;

use super::{
    ears::{Hears::Only, Person, hear},
    peers::baresip,
    programs::{Baresip, Program, TLS_PORT},
    team::{Desk, Stand, Team, cases, open_with, side_by_side},
};
use crate::support::{Center, Lab, PATIENCE_MS, files, steady, until};

const CARRIER_NAME: &str = "sbc.carrier.example";

// Goal: baresip works a shift over TLS with SRTP. Its audio survives the loss of its relay and of its node, and neither
// the network nor any file of the cluster has a tone, a SIP message or a key. A carrier with mutual TLS is heard only with
// its certificate, and `always` lets no call in clear through. Each domain at a carrier's address has its own connection,
// and a trunk can withhold the node's certificate.
#[tokio::test(flavor = "multi_thread")]
async fn encrypted_calls() {
    let mut center = open_with(steady(Timing::BETWEEN_CITIES), listen_for_tls).await;
    side_by_side(cases![
        baresip(&center, "tls", 2),
        carrier(&center),
        stranger(&center),
        two_domains(&center)
    ])
    .await;
    Box::pin(losses(&mut center)).await;
    center.close().await;
}

/// One authority signs for the nodes, for the carrier and for a stranger.
pub(crate) fn listen_for_tls(lab: &Lab) {
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.distinguished_name.push(DnType::CommonName, "authority");
    let authority = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
    fs::write(lab.file("sip-ca.pem"), authority.pem()).unwrap();
    for (owner, name) in
        [("nodes", "sip.center.example"), ("carrier", CARRIER_NAME), ("stranger", "other.example")]
    {
        let key = KeyPair::generate().unwrap();
        let params = CertificateParams::new([name.to_owned()]).unwrap();
        let signed = params.signed_by(&key, &authority).unwrap();
        fs::write(lab.file(&format!("{owner}.pem")), signed.pem()).unwrap();
        fs::write(lab.file(&format!("{owner}.key")), key.serialize_pem()).unwrap();
    }
    let [cert, key, ca] = ["nodes.pem", "nodes.key", "sip-ca.pem"].map(|name| lab.file(name));
    for site in 0..3 {
        let at = SocketAddr::new(lab.cluster.address(site), TLS_PORT);
        let (cert, key, ca) = (cert.display(), key.display(), ca.display());
        let lines = format!("tls = ['{at}']\ncert = '{cert}'\nkey = '{key}'\nca_file = '{ca}'");
        lab.cluster.put_settings(site, "sip", &lines).unwrap();
    }
}

/// A trunk that demands the carrier's certificate, and a Kamailio at its address that shows this one and demands ours.
pub(super) fn mutual_trunk(
    center: &Center,
    host: u8,
    owner: &str,
    more: &str,
) -> (SocketAddr, Program) {
    let proxy = center.lab.address(8, host, 5060);
    let secure = SocketAddr::new(proxy.ip(), TLS_PORT);
    let [cert, key, ca] = [&format!("{owner}.pem"), &format!("{owner}.key"), "sip-ca.pem"]
        .map(|name| center.lab.file(name).display().to_string());
    let source = proxy.ip();
    let settings = format!(
        r#"{more}
enable_tls=yes
tcp_children=1
tcp_source_ipv4={source}
listen=tls:{secure}
loadmodule "tls.so"
modparam("tls", "tls_method", "TLSv1.2+")
modparam("tls", "certificate", "{cert}")
modparam("tls", "private_key", "{key}")
modparam("tls", "ca_list", "{ca}")
modparam("tls", "verify_certificate", 1)
modparam("tls", "require_certificate", 1)"#
    );
    let node = SocketAddr::new(center.lab.cluster.address(1), TLS_PORT);
    let program = Program::kamailio(center, proxy, &settings, &format!("sip:{node};transport=tls"));
    let words = format!(
        "trunk put {owner} --host {secure} --transport tls --mutual-tls --certificate-name {CARRIER_NAME}"
    );
    center.tandem(&words.split(' ').collect::<Vec<_>>());
    (proxy, program)
}

async fn refused(center: &Center, called: &str, at: SocketAddr) -> Option<EndCause> {
    let call = Person::caller(center).dials_through(center, called, at).await;
    call.wait_ended(PATIENCE_MS).await.unwrap().end
}

async fn carrier(center: &Center) {
    let (proxy, _kamailio) = mutual_trunk(center, 40, "carrier", "");
    let team = Team::new(center, [1, 2, 0]).await;
    team.connect_through(center, proxy).await;
    let shown =
        center.tandem(&["contact", "show", &center.contact(&team.amys.called).await.unwrap().id]);
    assert!(shown.to_string().contains(r#""transport":"tls""#), "{shown}");
    let call = team.caller.call().await;
    call.hold().await.unwrap();
    call.resume().await.unwrap();
    team.is("the caller is back", Stand::Talking).await;
    team.amy.hangs_up().await;
    let end = call.wait_ended(PATIENCE_MS).await.unwrap().end;
    assert!(matches!(end, Some(EndCause::HungUpThere { .. })), "{end:?}");

    center.tandem(&["trunk", "set", "carrier", "--encryption", "always"]);
    center.lab.cluster.api(1).unwrap().status().await.unwrap();
    let end = refused(center, &team.amys.called, proxy).await;
    assert!(matches!(end, Some(EndCause::RejectedThere { code: 488, .. })), "{end:?}");
}

async fn stranger(center: &Center) {
    let (proxy, _kamailio) = mutual_trunk(center, 41, "stranger", "");
    let desk = Desk::new(center, "amy", 0).await;
    for _ in 0..2 {
        Person::caller(center).dials_through(center, &desk.called, proxy).await;
    }
    let peer = format!("{}:", proxy.ip());
    let failures = || {
        let log = center.lab.log(1);
        let is_about = |line: &&str| line.contains("TLS handshake") && line.contains(&peer);
        log.lines().filter(is_about).filter(|line| line.contains("--certificate-name")).count()
    };
    until("the node names the cause", async || (failures() > 0).then_some(())).await;
    assert!(center.contact(&desk.called).await.is_none());
    assert_eq!(failures(), 1);
    let tested = center.lab.tandem(&[1], &["trunk", "test", "stranger"]);
    let said = String::from_utf8(tested.stdout).unwrap();
    assert!(said.contains("--certificate-name"), "{said}");
}

async fn two_domains(center: &Center) {
    let at = center.lab.address(8, 46, TLS_PORT);
    let dir = center.lab.file("two-domains");
    fs::create_dir(&dir).unwrap();
    let (host, port) = (at.ip().to_string(), at.port().to_string());
    let [first, second] = [(CARRIER_NAME, "carrier"), ("other.example", "stranger")]
        .map(|(domain, files)| format!("{domain}={}", center.lab.file(files).display()));
    let words: [&str; 6] = ["-c", include_str!("carrier.py"), &host, &port, &first, &second];
    let _carrier = Program::start("/usr/bin/python3", &words.map(OsStr::new), &dir);
    let log = || fs::read_to_string(dir.join("log")).unwrap();
    until("the carrier listens", async || log().contains("listening").then_some(())).await;

    for (trunk, domain) in [("first", CARRIER_NAME), ("second", "other.example")] {
        center.run(&format!(
            "trunk put {trunk} --host {at} --transport tls --domain {domain} --withhold-certificate"
        ));
        let said = until("every node knows the trunk", async || {
            let tested = center.lab.tandem(&[1], &["trunk", "test", trunk]);
            let said = String::from_utf8(tested.stdout).unwrap();
            (!said.contains("does not know the trunk")).then_some(said)
        })
        .await;
        assert_eq!(said.matches("answers OPTIONS with 200").count(), 3, "{trunk}: {said}");
    }
}

async fn losses(center: &mut Center) {
    let desk = Desk::new(center, "amy", 0).await;
    let (captured, node) = (center.lab.file("amy.pcapng"), center.lab.cluster.address(0));
    let filter = format!("host {node} and (tcp port {TLS_PORT} or udp portrange 61000-61999)");
    let words = ["-q", "-i", "lo", "-f", &filter, "-w", captured.to_str().unwrap()];
    let capture = Program::start("dumpcap", &words.map(AsRef::as_ref), &center.lab.file(""));
    until("the capture begins", async || captured.exists().then_some(())).await;

    let (amy, caller) = (Baresip::start(center, &desk, "tls").await, &Person::caller(center));
    center.tandem(&["agent", "ready", &desk.agent]);
    caller.calls_through(center, &desk.called, center.lab.cluster.sip(1)).await;
    amy.answers().await;
    let echoes = async |step| hear(step, &[(caller, Only(&[caller]))]).await;
    echoes("baresip answers").await;
    let contact = center.contact(&desk.called).await.unwrap().id;
    let shown = center.tandem(&["contact", "show", &contact]).to_string();
    assert_eq!(shown.matches(r#""is_audio_encrypted":true"#).count(), 1, "{shown}");
    let trace = center.tandem(&["trace", &contact]).to_string();
    assert!(trace.contains("sendrecv, SRTP"), "{trace}");

    center.lab.cluster.kill_relay(0).unwrap();
    // What was heard before the kill must not count.
    tokio::time::sleep(Duration::from_millis(500)).await;
    echoes("the relay has restarted").await;
    center.lab.cluster.kill_node(0).unwrap();
    center.lab.until_lost(1).await;
    echoes("the node is lost").await;

    drop(capture);
    is_noise(&captured);
    fs::write(center.lab.file("trace.json"), trace).unwrap();
    center.tandem(&["cluster", "backup", "encrypted"]);
    no_file_has_a_key(center, &desk.agent);
    caller.hangs_up().await;
}

/// A tone in G.711 uses few of the 256 values of a byte, and SIP uses words.
fn is_noise(captured: &PathBuf) {
    let whole = fs::read(captured).unwrap();
    assert!(!whole.windows(7).any(|bytes| bytes == b"SIP/2.0"), "SIP is in clear");
    let mut tshark = Command::new("tshark");
    tshark.args(["-n", "-T", "fields", "-e", "udp.payload", "-Y", "udp.length > 170", "-r"]);
    let packets = String::from_utf8(tshark.arg(captured).output().unwrap().stdout).unwrap();
    assert!(packets.lines().count() > 100, "too little audio was captured");
    let mut seen = BTreeSet::new();
    for packet in packets.lines() {
        assert!(seen.insert(&packet[24..56]), "two packets begin with the same samples");
    }
}

/// baresip's own log has the keys of both directions.
fn no_file_has_a_key(center: &Center, agent: &str) {
    let said = fs::read(center.lab.file(&format!("baresip-{agent}/log"))).unwrap();
    let said = String::from_utf8_lossy(&said);
    let keys: BTreeSet<&str> = said
        .split("inline:")
        .skip(1)
        .filter_map(|rest| rest.split(['\r', '\n', '|']).next())
        .collect();
    assert!(keys.len() > 1, "{said}");
    let secrets: Vec<Vec<u8>> = keys
        .iter()
        .flat_map(|key| [key.as_bytes().to_vec(), STANDARD.decode(key).unwrap()])
        .collect();
    let beginnings: BTreeSet<&[u8]> = secrets.iter().map(|secret| &secret[..16]).collect();
    let is_ours = |path: &PathBuf| !path.to_string_lossy().contains("baresip-");
    for path in files(&center.lab.cluster.plan().dir).into_iter().filter(is_ours) {
        let Ok(bytes) = fs::read(&path) else { continue };
        assert!(
            !bytes.windows(16).any(|it| beginnings.contains(it)),
            "{} has a key",
            path.display()
        );
    }
}
