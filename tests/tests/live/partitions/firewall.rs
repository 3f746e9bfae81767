//! A drill finds a firewall that would silence the calls which move to a site.

use std::process::Command;

use tandem_chaos::cluster::Ground;

use super::seats::{hire, open};
use crate::access::said;

// Goal: where a surviving site's RTP cannot leave its host, the drill fails before it causes a fault, and names that relay.
// The plan names two relays whose audio needs the third.
#[tokio::test(flavor = "multi_thread")]
async fn a_drill_names_the_relay_behind_a_firewall() {
    let center = open().await;
    hire(&center, &[0, 1, 2]).await;
    let (cluster, sites) = (&center.lab.cluster, &center.lab.cluster.plan().sites);
    let mut nft = Command::new("nft");
    nft.arg("table ip own { chain leaving { type filter hook output priority filter; oif != lo udp sport 20000-29999 drop; }; }");
    assert!(center.lab.hosts().spawn(1, nft).unwrap().wait().unwrap().success());

    let result = said(&center.lab.tandem(
        &[0],
        &["drill", "run", "site-loss", "--site", &sites[2].name, "--accept-risks", "--yes"],
    ));
    let cause = format!(
        "No audio from the relay of {} reaches the host of {}.",
        cluster.name(1),
        cluster.name(0)
    );
    assert!(result.contains("Verdict: failed") && result.contains(&cause), "{result}");
    assert_eq!(cluster.running().count(), 3);

    let mut nft = Command::new("nft");
    nft.arg(format!(
        "add rule ip own leaving ip daddr {} udp sport != 5060 drop",
        cluster.sip(0).ip()
    ));
    assert!(center.lab.hosts().spawn(1, nft).unwrap().wait().unwrap().success());
    let cause = format!("The relays of {} and {} have no link.", cluster.name(0), cluster.name(1));
    let is_named = async || Ok(said(&center.lab.tandem(&[0], &["drill", "plan"])).contains(&cause));
    cluster.until("the plan names the link", is_named).await.unwrap();
}
