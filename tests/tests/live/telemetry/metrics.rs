//! What nodes and relays answer over HTTP.

use std::{
    fmt::Write as _,
    fs,
    io::Write,
    process::{Command, Stdio},
};

use tandem_phone::AnswerPolicy;

use super::{page, sum, until_is};
use crate::{
    configuration::json,
    support::{Center, Lab, PATIENCE_MS, Shift, get, programs},
};

const SALES: &[&str] = &["queue=\"sales\""];

async fn until_says(lab: &Lab, node: usize, status: u16, words: &str) {
    let says = async || {
        let answer = get(lab.cluster.metrics(node), "/readyz");
        Ok(answer.is_ok_and(|answer| answer.0 == status && answer.1.starts_with(words)))
    };
    lab.cluster.until(&format!("/readyz says {status} {words}"), says).await.unwrap();
    assert_eq!(get(lab.cluster.metrics(node), "/livez").unwrap().0, 200, "while {words}");
}

/// Prometheus's own rules for the format and for names.
fn assert_promtool_agrees(page: &str) {
    let mut promtool = Command::new("promtool");
    promtool.args(["check", "metrics"]).stdin(Stdio::piped()).stderr(Stdio::piped());
    let mut promtool = promtool.spawn().unwrap();
    promtool.stdin.take().unwrap().write_all(page.as_bytes()).unwrap();
    let output = promtool.wait_with_output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

// Goal: every node counts what callers got, exactly and from its start, also when the first scraper comes later; a restarted
// node counts nothing twice; what is removed has no series; agents have one only on request; promtool finds no fault.
#[tokio::test(flavor = "multi_thread")]
async fn metrics_say_what_happened() {
    let mut lab = Lab::prepare();
    lab.cluster.put_settings(1, "telemetry", "agent_metrics = true").unwrap();
    lab.cluster.found().await.unwrap();
    let mut center = Center::start_in(lab, 1, AnswerPolicy::answer_after(100), Shift::Ready).await;
    let first = center.caller(1).await;
    let agent = center.phones[0].wait_call(PATIENCE_MS).await.unwrap();
    agent.wait_hears_more(first.sender_tag(), 60, PATIENCE_MS).await.unwrap();
    let impatient = center.caller(2).await;
    center.caller(2).await;
    impatient.hang_up().await.unwrap();
    json(&center.lab, &[0], &["queue", "put", "night"]);

    let lab = &center.lab;
    for node in 0..3 {
        let at = lab.cluster.metrics(node);
        until_is(lab, at, "tandem_queue_abandoned_total", SALES, Some(1.0)).await;
        until_is(lab, at, "tandem_queue_waiting", &["queue=\"night\""], Some(0.0)).await;
        let page = page(at);
        assert_promtool_agrees(&page);
        for (name, labels, value) in [
            ("tandem_queue_offered_total", SALES, 3.0),
            ("tandem_queue_answered_total", SALES, 1.0),
            ("tandem_queue_waiting", SALES, 1.0),
            ("tandem_queue_connected", SALES, 1.0),
            ("tandem_queue_agents_logged_in", SALES, 1.0),
            ("tandem_queue_waiting_beside_free_agent", SALES, 0.0),
            ("tandem_site_agents", &["site=\"lon\"", "state=\"busy\""], 1.0),
            ("tandem_site_answered_from_elsewhere_total", &["site=\"lon\""], 1.0),
            ("tandem_contacts_ended_total", &["reason=\"abandoned\""], 1.0),
            ("tandem_cluster_spare_voters", &[], 1.0),
            ("tandem_calls_accepted_total", &[], node as f64),
            ("tandem_decision_seconds_count", &["event=\"call\""], node as f64),
        ] {
            assert_eq!(sum(&page, name, labels), Some(value), "{name} at node {node}:\n{page}");
        }
        let of_agents = sum(&page, "tandem_agent_state", &["agent=\"agent00\"", "state=\"busy\""]);
        assert_eq!(of_agents, (node == 1).then_some(1.0));
    }
    let ok = ["direction=\"out\"", "method=\"INVITE\"", "status=\"200\""];
    assert!(sum(&page(lab.cluster.metrics(2)), "tandem_sip_responses_total", &ok) >= Some(2.0));

    let relay = lab.cluster.relay_metrics(1);
    until_is(lab, relay, "tandem_link_flows", &["site=\"fra\"", "peer=\"lon-1\""], Some(1.0)).await;
    first.hang_up().await.unwrap();
    until_is(lab, relay, "tandem_media_mos_count", &[], Some(1.0)).await;
    let of_relay = page(relay);
    assert_promtool_agrees(&of_relay);
    assert!(sum(&of_relay, "tandem_link_round_trip_seconds", &[]) > Some(0.0), "{of_relay}");
    assert!(sum(&of_relay, "tandem_media_received_packets_total", &[]) >= Some(60.0), "{of_relay}");
    json(lab, &[0], &["queue", "remove", "night"]);
    until_is(lab, lab.cluster.metrics(0), "tandem_queue_waiting", &["queue=\"night\""], None).await;

    center.until_talking(2).await;
    center.stop(1).await;
    center.caller(0).await;
    center.restart(1).await;
    let at = center.lab.cluster.metrics(1);
    until_is(&center.lab, at, "tandem_queue_offered_total", SALES, Some(0.0)).await;
    center.caller(0).await;
    until_is(&center.lab, at, "tandem_queue_offered_total", SALES, Some(1.0)).await;
    center.end().await;
}

// Goal: /readyz says whether calls should come and why not, while /livez stays 200; `tandem probe` ends accordingly; a node that
// is cut off serves no figures of the cluster.
#[tokio::test(flavor = "multi_thread")]
async fn health_says_why_not() {
    let mut lab = Lab::prepare();
    lab.cluster.start_node(0).unwrap();
    until_says(&lab, 0, 503, "no-member: ").await;
    lab.cluster.stop_node(0).unwrap();
    lab.cluster.found().await.unwrap();
    until_says(&lab, 0, 200, "the node accepts calls").await;
    let probe = |url: String| {
        let output =
            Command::new(programs().join("tandem")).args(["probe", &url]).output().unwrap();
        (output.status.code().unwrap(), String::from_utf8(output.stdout).unwrap())
    };
    let (node, relay) = (lab.cluster.metrics(0), lab.cluster.relay_metrics(0));
    assert_eq!(probe(format!("http://{relay}/livez")), (0, "the relay runs\n".to_owned()));
    assert_eq!(probe(format!("http://{relay}/readyz")).0, 0);
    assert_eq!(probe(format!("http://{}:9/readyz", node.ip())).0, 9);

    json(&lab, &[0], &["site", "drain", "lon"]);
    until_says(&lab, 0, 503, "site-drained: ").await;
    json(&lab, &[0], &["site", "close", "lon"]);
    until_says(&lab, 0, 503, "site-closed: ").await;
    assert_eq!(probe(format!("http://{node}/readyz")).0, 1);
    until_is(&lab, node, "tandem_node_refusing", &["reason=\"site-closed\""], Some(1.0)).await;
    json(&lab, &[0], &["site", "open", "lon"]);
    until_says(&lab, 0, 200, "the node accepts calls").await;

    for other in [1, 2] {
        lab.cluster.freeze_node(other).unwrap();
    }
    until_says(&lab, 0, 503, "no-lease: ").await;
    until_is(&lab, node, "tandem_node_current", &[], Some(0.0)).await;
    assert_eq!(sum(&page(node), "tandem_site_agents", &[]), None);
    for other in [1, 2] {
        lab.cluster.thaw_node(other).unwrap();
    }
    until_says(&lab, 0, 200, "the node accepts calls").await;
    until_is(&lab, node, "tandem_node_current", &[], Some(1.0)).await;
    lab.end();
}

// Goal: 1,000 queues and 10,000 agents make at most 50,000 series, of three nodes and three relays together.
#[tokio::test(flavor = "multi_thread")]
async fn a_large_center_has_few_series() {
    let lab = Lab::start_with(tandem_chaos::cluster::Timing::FAR).await;
    let (mut queues, mut agents) = (String::new(), String::new());
    for queue in 0..1_000 {
        writeln!(queues, "[[queue]]\nname = \"q{queue}\"").unwrap();
    }
    for agent in 0..10_000 {
        let (site, queue) = (["lon", "fra", "mil"][agent % 3], agent % 1_000);
        writeln!(
            agents,
            "[[agent]]\nname = \"a{agent}\"\nsite = \"{site}\"\nqueues = [\"q{queue}\"]"
        )
        .unwrap();
    }
    let file = lab.cluster.plan().dir.join("center.toml");
    for text in [queues, agents] {
        fs::write(&file, text).unwrap();
        json(&lab, &[0], &["config", "apply", file.to_str().unwrap(), "--yes", "--timeout", "120"]);
    }
    let mut series = 0;
    for site in 0..3 {
        let node = lab.cluster.metrics(site);
        until_is(&lab, node, "tandem_site_agents", &[], Some(10_000.0)).await;
        let pages = page(node) + &page(lab.cluster.relay_metrics(site));
        assert_eq!(pages.matches("\ntandem_queue_waiting{").count(), 1_000);
        series += pages.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).count();
    }
    println!("{series} series");
    // Calls add series of SIP, decisions and links: a few hundred at each site.
    assert!(series + 3_000 <= 50_000, "{series} series");
    lab.end();
}
