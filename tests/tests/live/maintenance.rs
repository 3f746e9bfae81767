//! Planned work on a host under calls, as docs/operating/upgrade.md tells operators to do it: nobody hears it.

use tandem_chaos::faults::FaultKind;
use tandem_phone::AnswerPolicy;

use crate::support::{Center, Shift, check_pause};

// Goal: a node is emptied by the one command, its host is shut down and started again, and takes calls as before. Nobody is lost,
// nobody hears a pause, and another node says all the time how far it is.
#[tokio::test(flavor = "multi_thread")]
async fn a_host_is_emptied_and_restarted() {
    let mut center = Center::start(6, AnswerPolicy::answer_after(100), Shift::Ready).await;
    center.fill(6, 6).await;
    let site = center.lab.cluster.leader().await.unwrap();
    let (other, node) = ((site + 1) % 3, (site + 1).to_string());
    let said = |center: &Center, words: &[&str]| {
        let output = center.lab.tandem(&[other], &[&["cluster"], words].concat());
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    };
    let drained = said(&center, &["drain", &node, "--wait"]);
    assert_eq!(drained.trim(), format!("node {node} is empty: it and its relay can be stopped"));
    // Whoever calls there is taken in, and looked after elsewhere.
    center.caller(site).await;
    assert_eq!(said(&center, &["drain", &node, "--wait"]), drained);

    center.fault(FaultKind::StopSite, site).await;
    center.restart(site).await;
    center.caller(site).await;
    let status = center.lab.cluster.api(other).unwrap().status().await.unwrap();
    let legs = status.nodes.iter().find(|row| row.id.to_string() == node).map(|row| row.legs);
    assert_eq!(legs, Some(1), "it serves again");

    let alarms = ["ERROR", "a relay has restarted", "moves to another relay"];
    let is_alarm = |line: &str| alarms.iter().any(|alarm| line.contains(alarm));
    for node in 0..3 {
        let log = center.lab.log(node);
        let errors: Vec<&str> = log.lines().filter(|line| is_alarm(line)).collect();
        assert!(errors.is_empty(), "nobody has to act at node {node}: {errors:#?}");
    }

    center.until_all_hear().await;
    let judgement = center.end_clean().await;
    // Whoever was left on the host would have waited for its lease.
    check_pause("the longest pause", judgement.gap_ms_max, judgement.allowances.gap_ms_max);
    assert_eq!(judgement.lost, 0);
}

// Goal: a node that nobody could take over from is not emptied, and says why; nor is one that does not exist.
#[tokio::test(flavor = "multi_thread")]
async fn a_drain_that_cannot_be() {
    let lab = crate::support::Lab::start().await;
    let refused = |node: &str| {
        let output = lab.tandem(&[0], &["cluster", "drain", node]);
        assert!(!output.status.success());
        String::from_utf8(output.stderr).unwrap()
    };
    assert!(refused("9").contains("there is no node_9"), "{}", refused("9"));
    for node in ["2", "3"] {
        assert!(lab.tandem(&[0], &["cluster", "drain", node]).status.success());
    }
    assert!(refused("1").contains("no other node takes calls now"), "{}", refused("1"));
    assert!(lab.tandem(&[0], &["cluster", "serve", "2"]).status.success());
    assert!(lab.tandem(&[0], &["cluster", "drain", "1"]).status.success());
    lab.end();
}
