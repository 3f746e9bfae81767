//! `tandem cluster bundle`.

use std::fs;

use crate::{
    access::{at_desk, said, token},
    support::{Center, Lab, NUMBER, QUEUE},
};

const SECRET: &str = "open-sesame";
const CALLER: &str = "+441632960777";

/// What the operator is told by the first node, and the file.
fn bundle(lab: &Lab, name: &str) -> (String, String) {
    let file = lab.file(name);
    let output = lab.tandem(&[0], &["cluster", "bundle", "--to", file.to_str().unwrap()]);
    assert!(output.status.success(), "{}", said(&output));
    (said(&output), fs::read_to_string(file).unwrap())
}

// Goal: a bundle has all nodes and relays, and no secret or caller. Only an administrator of all tenants gets one. Without a
// majority it has the node that is left, and names the others as missing.
#[tokio::test(flavor = "multi_thread")]
async fn a_bundle_has_all_that_answers_and_no_secret() {
    let lab = Lab::prepare();
    // No request goes through this proxy.
    lab.put("ask", &format!("proxy = \"http://amy:{SECRET}@{}\"", lab.outside()));
    let mut center = Center::open(lab.found().await).await;
    center.run(&format!("queue put {QUEUE} --description {SECRET}"));
    center.run(&format!("queue number {NUMBER} --queue {QUEUE}"));
    let caller = center.welcome(NUMBER, CALLER).await;
    caller.hang_up().await.unwrap();
    center.run("tenant put acme");
    let lab = &center.lab;
    let admin = token(lab, "support --role admin");

    let (told, text) = bundle(lab, "whole.txt");
    assert!(!told.contains("missing"), "{told}");
    for node in ["lon-1", "fra-1", "mil-1"] {
        for part in
            ["status", "version", "settings", "metrics", "log", "relay's metrics", "relay's log"]
        {
            assert!(text.contains(&format!("\n===== node {node}: {part}\n")), "{node}: {part}");
        }
    }
    for kept in
        ["the node runs", "relay up", "tandem_relay_sessions{", "configuration of tenant acme"]
    {
        assert!(text.contains(kept), "{kept}");
    }
    let key = fs::read_to_string(lab.file("certs/cluster.key")).unwrap();
    for secret in [SECRET, &CALLER[3..], admin.as_str(), key.trim(), "PRIVATE KEY"] {
        assert!(!text.contains(secret), "{secret}");
    }

    for (credential, code) in [
        (token(lab, "engineer --role engineer"), 4),
        (token(lab, "theirs --role admin --tenant acme"), 4),
        (admin, 0),
    ] {
        let file = lab.file("by-token.txt");
        let mut command = at_desk(lab, 0, &format!("cluster bundle --to {}", file.display()));
        let output = command.env("TANDEM_TOKEN", credential).output().unwrap();
        assert_eq!(
            (output.status.code(), file.exists()),
            (Some(code), code == 0),
            "{}",
            said(&output)
        );
    }

    for other in [1, 2] {
        center.lab.cluster.kill_node(other).unwrap();
    }
    let (told, text) = bundle(&center.lab, "rest.txt");
    for node in ["fra-1", "mil-1"] {
        let lack = format!("node {node}: settings, metrics and logs: it does not answer");
        assert!(told.contains(&lack) && text.contains(&lack), "{told}");
    }
    for part in ["===== node lon-1: log\n", "===== configuration of tenant default\n"] {
        assert!(text.contains(part), "{part}: {told}");
    }
    center.close().await;
}
