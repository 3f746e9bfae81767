//! Whatever fails during a drill, its fault is over by its deadline (G1), and sooner if somebody stops it.

use std::time::Instant;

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
