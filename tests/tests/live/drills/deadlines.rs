//! Whatever fails during a drill, its fault is over by its deadline (G1), and sooner if somebody stops it.

use std::time::{Duration, Instant};

use super::{GENEROUS, Running, Supervisor, assert_ends, lab, until_phase};
use crate::{
    access::{operator, said},
    support::Lab,
};

async fn until_fault_is_over(lab: &Lab, site: usize, times: usize) {
    let is_over = async || Ok(lab.log(site).matches("a drill's fault is over").count() == times);
    lab.cluster.until("the fault is over", is_over).await.unwrap();
}

// Goal: a lost site that has restarted stays dark, and comes back when it is stopped. With its runner gone and no majority,
// an isolated site comes back by its own clock. A drained site opens when its runner is lost.
#[tokio::test(flavor = "multi_thread")]
async fn every_fault_ends() {
    let mut lab = lab().await;
    let running = Running::start(&lab, &format!("site-loss --site mil --hold 3000 {GENEROUS}"));
    until_phase(&lab, "hold").await;
    lab.cluster.start_node(2).unwrap();
    lab.cluster.until_answers(2).await.unwrap();
    assert!(
        !lab.tandem(&[2], &["queue", "list", "--timeout", "2"]).status.success(),
        "it has found a majority"
    );
    let began = Instant::now();
    operator(&lab, "drill stop");
    until_fault_is_over(&lab, 2, 1).await;
    println!("the fault was over {:?} after `drill stop` began", began.elapsed());
    assert_ends(
        &running.result(&mut lab, Supervisor::Restarts).await,
        "inconclusive",
        "stopped by certificate",
    );

    let running = Running::start(&lab, &format!("site-isolate --site mil --hold 10 {GENEROUS}"));
    until_phase(&lab, "hold").await;
    (0..2).for_each(|site| lab.cluster.kill_node(site).unwrap());
    until_fault_is_over(&lab, 2, 2).await;
    assert_ends(
        &running.result(&mut lab, Supervisor::Restarts).await,
        "inconclusive",
        "was lost in the phase hold",
    );
    lab.cluster.until_up(&[0, 1, 2]).await.unwrap();

    let running = Running::start(&lab, &format!("site-drain --site mil --hold 3000 {GENEROUS}"));
    let runner = until_phase(&lab, "hold").await;
    assert!(said(&lab.tandem(&[2], &["site", "list"])).contains("drained"));
    lab.cluster.kill_node(runner).unwrap();
    assert_ends(
        &running.result(&mut lab, Supervisor::Restarts).await,
        "inconclusive",
        "was lost in the phase hold",
    );
    assert!(!said(&lab.tandem(&[2], &["site", "list"])).contains("drain"));
    lab.cluster.until_up(&[0, 1, 2]).await.unwrap();
    lab.end();
}

const DRILLS: [&str; 10] = [
    "leader-move",
    "node-crash",
    "node-freeze",
    "relay-crash",
    "site-drain",
    "site-loss",
    "site-isolate",
    "link-loss",
    "restore",
    "observe",
];
const PHASES: [&str; 6] = ["check", "baseline", "fault", "hold", "return", "check-again"];
const HOLD_S: u64 = 6;

/// The drills are run by lon's node, and strike mil.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Loss {
    Runner,
    Majority,
}

fn restart_mil(lab: &mut Lab) {
    if lab.cluster.running().all(|site| site != 2) {
        lab.cluster.start_node(2).unwrap();
    }
}

/// Waits until this drill has reached a phase or a later one, and says which. A short phase may be missed.
async fn reach(lab: &mut Lab, id: u64, phase: usize, supervisor: Supervisor) -> Option<usize> {
    let seen = |lab: &Lab| {
        let drill = operator(lab, "drill status")["drill"].clone();
        let now = PHASES.iter().position(|it| drill["phase"] == *it);
        (drill["id"] == id && now.is_none_or(|now| now >= phase)).then_some(now)
    };
    let began = Instant::now();
    loop {
        if let Some(now) = seen(lab) {
            return now;
        }
        if supervisor == Supervisor::Restarts {
            restart_mil(lab);
        }
        assert!(began.elapsed() < super::DRILL_WITHIN, "the phase does not come");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// Whether the node holds back nothing, and runs. It has this file for as long as it suffers a fault.
fn is_free(lab: &Lab, site: usize) -> bool {
    !lab.cluster.places()[site].dir.join("data/drill-fault").exists()
}

async fn lose_in_phase(lab: &mut Lab, id: u64, kind: &str, phase: usize, loss: Loss) {
    let place = match kind {
        "leader-move" => "",
        "link-loss" => " --site mil --other-site fra",
        _ => " --site mil",
    };
    let hold = if kind == "restore" { "".into() } else { format!(" --hold {HOLD_S} {GENEROUS}") };
    let running = Running::start(lab, &format!("{kind}{place}{hold}"));
    if kind == "observe" && phase > 2 {
        reach(lab, id, 2, Supervisor::IsMissing).await;
        lab.cluster.kill_node(2).unwrap();
        if phase > 4 {
            reach(lab, id, 4, Supervisor::IsMissing).await;
            lab.cluster.start_node(2).unwrap();
        }
    }
    let supervisor = if kind == "observe" { Supervisor::IsMissing } else { Supervisor::Restarts };
    let reached = reach(lab, id, phase, supervisor).await;
    let lost: &[usize] = match (loss, kind) {
        (Loss::Runner, "restore") => &[2],
        (Loss::Runner, _) => &[0],
        (Loss::Majority, _) => &[0, 1],
    };
    lost.iter().for_each(|site| lab.cluster.kill_node(*site).unwrap());

    // Only a node that a fault has killed is restarted, so the others end their parts alone.
    let killed = Instant::now();
    let mut last_suffered = Duration::ZERO;
    while killed.elapsed() < Duration::from_secs(3)
        || last_suffered + Duration::from_secs(1) > killed.elapsed()
    {
        assert!(killed.elapsed() < Duration::from_secs(HOLD_S + 30), "the fault does not end");
        if !lost.contains(&2) {
            restart_mil(lab);
        }
        if (0..3).any(|site| !lost.contains(&site) && !is_free(lab, site)) {
            last_suffered = killed.elapsed();
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }

    let result = running.result(lab, Supervisor::Restarts).await;
    for site in
        (0..3).filter(|site| lab.cluster.running().all(|it| it != *site)).collect::<Vec<_>>()
    {
        lab.cluster.start_node(site).unwrap();
    }
    lab.cluster.until_up(&[0, 1, 2]).await.unwrap();
    lab.cluster
        .until("no fault is left", async || Ok((0..3).all(|site| is_free(lab, site))))
        .await
        .unwrap();
    assert!(!said(&lab.tandem(&[2], &["site", "list"])).contains("drain"));
    let calls_work =
        async || Ok(lab.tandem(&[1], &["drill", "test-calls", "now"]).status.success());
    lab.cluster.until("test calls are good", calls_work).await.unwrap();
    let reached = reached.map_or("none", |at| PHASES[at]);
    println!(
        "{kind}: {loss:?} lost in the phase {reached}; the others suffered for {last_suffered:.1?} more; {}",
        result["verdict"]
    );
    // The last phase, and a restore, may be over before the kill takes effect.
    let may_be_over = phase == PHASES.len() - 1 || kind == "restore";
    assert!(may_be_over || result["verdict"] == "inconclusive", "{result:#}");
}

// Goal: when the runner or the majority is lost in any phase, the fault ends, the drill gets its verdict, and the center
// works again. Each commit plays the next case. TANDEM_DRILL=site-loss plays all cases of that drill.
#[tokio::test(flavor = "multi_thread")]
async fn a_loss_in_any_phase() {
    let cases = |kind: &'static str| {
        let phases = if kind == "restore" { 0..1 } else { 0..PHASES.len() };
        phases.flat_map(move |phase| [Loss::Runner, Loss::Majority].map(|loss| (kind, phase, loss)))
    };
    let mut cases: Vec<_> = DRILLS.into_iter().flat_map(cases).collect();
    match std::env::var("TANDEM_DRILL") {
        Ok(word) => cases.retain(|(kind, ..)| *kind == word),
        Err(_) => cases = vec![cases[usize::try_from(tandem_seed::turn()).unwrap() % cases.len()]],
    }
    assert!(!cases.is_empty(), "TANDEM_DRILL names no drill");
    let mut lab = lab().await;
    assert!(lab.tandem(&[2], &["cluster", "backup"]).status.success());
    for (id, (kind, phase, loss)) in (1..).zip(cases) {
        lose_in_phase(&mut lab, id, kind, phase, loss).await;
    }
    lab.end();
}
