//! Three hosts in namespaces, each with a disk that fails on command; agents, callers, and a Prometheus that watches.

use std::{net::SocketAddr, time::Duration};

use tandem_chaos::{center, cluster::Plan};
use tandem_phone::{AnswerPolicy, Call, CallPlan, Caller, CallerConfig, HangUp, Patience, Server};

use super::{Run, SHOWN_BY, prometheus::Prometheus};
use crate::{
    conversations::encrypted::listen_for_tls,
    support::{Center, Lab, NUMBER, PATIENCE_MS, QUEUE, agents},
};

/// The site whose node makes backups.
pub(super) const BACKS_UP: usize = 0;
const AGENTS: usize = 6;
/// Callers come a little slower than the agents serve them, so that most talk to another site and some wait.
const CALL_EVERY: Duration = Duration::from_millis(700);
const TALK_MS: u64 = 2_500;
const GIVES_UP_MS: u64 = 6_000;

/// A center whose phones are registered. Nobody is logged in, nobody calls, no alert fires.
pub(super) async fn start() -> (Center, Prometheus) {
    start_with(|_| ()).await
}

/// The same, after a change to the nodes' settings.
pub(super) async fn start_with(change: fn(&Lab)) -> (Center, Prometheus) {
    let lab = Lab::prepare_on_disks(Plan::with_web);
    change(&lab);
    lab.put("sip", "register_rate_max = 10");
    listen_for_tls(&lab);
    lab.cluster.put_settings(BACKS_UP, "node", "backup_dir = \"backups\"").unwrap();
    lab.cluster.put_settings(BACKS_UP, "backup", "every_hours = 0.002\nkeep = 1").unwrap();
    let mut center = Center::open(lab.found().await).await;

    // An agent whose phone a fault has hit comes back without being told.
    let queue = "--wrap-up 1 --after-rona 1 --after-unreachable 1 --after-busy 1";
    center.run(&format!("queue put {QUEUE} {queue}"));
    center.run(&format!("queue number {NUMBER} --queue {QUEUE}"));
    center.staff(&[], &agents(AGENTS), &AnswerPolicy::answer_after(200)).await;
    let block = center.lab.cluster.plan().sites[0].address.octets()[1];
    let address = SocketAddr::from(([127, block, 0, 1], 9_090));
    let prometheus = Prometheus::start(&center.lab.cluster, address).await;
    (center, prometheus)
}

/// The agents log in, and callers come to all sites from now on; returns when audio crosses all links.
pub(super) async fn open(center: &mut Center, prometheus: &Prometheus) {
    center::log_in(&center.lab.cluster, &agents(AGENTS)).await.unwrap();
    let trunks = center.trunks.clone();
    center.traffic.spawn(async move {
        // Seven is no multiple of the sites: agents, who are asked in turn, get callers of all of them.
        for (index, site) in [0, 1, 2, 1, 0, 2, 0].into_iter().cycle().enumerate() {
            let plan = CallPlan::to(NUMBER)
                .from(&format!("+44163296{index:04}"))
                .with_patience(Patience::UntilAgentHeard { ms: GIVES_UP_MS })
                .hanging_up(HangUp::AfterAgentHeard { ms: TALK_MS });
            trunks[site].call(plan).await.unwrap();
            tokio::time::sleep(CALL_EVERY).await;
        }
    });
    prometheus.until("count(tandem_link_received_packets_total > 0) == 6").await;
}

/// Somebody calls a number at the first site, and has a place in the line.
pub(super) async fn waits_at(center: &Center, number: &str) -> Call {
    let call = center.trunks[0].call(CallPlan::to(number)).await.unwrap();
    call.wait_established(PATIENCE_MS).await.unwrap();
    call
}

/// Somebody calls a number at the first site, and is refused.
pub(super) async fn calls_in_vain(center: &Center, number: &str) {
    let call = center.trunks[0].call(CallPlan::to(number)).await.unwrap();
    call.wait_ended(PATIENCE_MS).await.unwrap();
}

/// An agent of the first site dials a number, and Tandem ends the call.
pub(super) async fn dials_in_vain(center: &Center, number: &str) {
    let call = center.phones[0].call(CallPlan::to(number)).await.unwrap();
    call.wait_ended(PATIENCE_MS).await.unwrap();
}

/// A carrier at an address for which the nodes' settings have no trunk.
pub(super) async fn another_carrier(center: &Center) -> (SocketAddr, Caller) {
    let node = center.lab.cluster.sip(0);
    let address = center.lab.address(250, 1, 5_060);
    let config = CallerConfig::new("another", address, vec![Server::udp(node)]);
    (address, center.world.caller(config).await.unwrap())
}

/// Waits until all alerts have cleared, and demands that those of this run have fired before.
pub(super) async fn end(center: Center, mut prometheus: Prometheus, run: Run) {
    prometheus.until_quiet().await;
    let own = SHOWN_BY.iter().filter(|(_, by)| *by == run).map(|(alert, _)| *alert);
    assert_eq!(prometheus.cleared, own.collect());
    // It writes into the cluster's folder.
    drop(prometheus);
    center.close().await;
}
