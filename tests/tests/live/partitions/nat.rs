//! Phones behind the kernel's NAT, which admits only answers to what they have sent.

use std::{net::SocketAddr, process::Command};

use tandem_chaos::{center::PASSWORD, cluster::LocalCluster};
use tandem_phone::{AnswerPolicy, KeepAlive, PhoneConfig, Server, World, WorldOptions};
use tokio::{runtime::Handle, task::block_in_place};

use super::seats::{Seat, hire, open};
use crate::support::{Center, HOMES, PATIENCE_MS};

/// The one site whose node the phones know.
const HOME: usize = 1;
const AGENTS: usize = 4;

/// The agents' phones, in a world of their own behind the NAT.
async fn seats_behind_nat(center: &Center) -> (World, Vec<Seat>) {
    let (host, [outside, inside]) = (center.lab.hosts().0.host(HOMES).unwrap(), center.lab.homes());
    // `random` gives each destination another port, which is the hardest kind of NAT.
    let rules = format!(
        "table ip home {{
            chain leaving {{ type nat hook postrouting priority srcnat; ip saddr {inside} snat to {outside} random; }}
            chain coming {{ type filter hook input priority filter; ct state != established drop; }}
        }}"
    );
    let mut nft = Command::new("nft");
    nft.arg(rules);
    assert!(host.spawn(nft).unwrap().wait().unwrap().success());
    // The phones' thread stays in the namespace in which it was started.
    let runtime = Handle::current();
    let start = || runtime.block_on(World::start(WorldOptions::default()));
    let world = block_in_place(|| host.run_in(start)).unwrap().unwrap();
    let agents = hire(center, &[HOME; AGENTS]).await;
    let mut phones = Vec::new();
    for (index, port) in (0..AGENTS).zip(6_000..) {
        let name = format!("agent{index:02}");
        let config = PhoneConfig {
            keep_alive: KeepAlive::Options { every_ms: 1_000 },
            domain: Some("tandem".to_owned()),
            ..PhoneConfig::new(&name, &name, SocketAddr::new(inside, port))
                .registering(PASSWORD, vec![Server::udp(center.lab.cluster.sip(HOME))])
                .with_policy(AnswerPolicy::answer_after(50))
        };
        let phone = world.phone(config).await.unwrap();
        phone.wait_registered(PATIENCE_MS).await.unwrap();
        phones.push(phone);
    }
    (world, Seat::at_phones(center, &agents, phones).await)
}

/// After their node has gone this way and come back, one agent holds and hangs up, one transfers, and one is told that
/// the caller has hung up.
async fn phones_stay_in_control(goes: fn(&mut LocalCluster)) {
    let mut center = open().await;
    let (homes, seats) = seats_behind_nat(&center).await;
    let mut talks = Vec::new();
    for seat in &seats[..3] {
        talks.push(seat.talks(&center, 2).await);
    }
    goes(&mut center.lab.cluster);
    center.lab.until_lost(0).await;
    center.lab.cluster.start_node(HOME).unwrap();
    for talk in &talks {
        let back = talk.agent.wait_for(PATIENCE_MS, "a re-INVITE", |it| it.modifications_count > 0);
        back.await.unwrap();
        talk.goes_on().await;
    }

    talks[0].is_held().await;
    talks[0].is_ended_by(&talks[0].agent).await;
    talks[1].agent.transfer(&seats[3].name).await.unwrap();
    seats[3].answers(talks[1].caller.clone(), PATIENCE_MS).await;
    talks[2].is_ended_by(&talks[2].caller).await;
    homes.stop(5_000).await.unwrap();
    center.close().await;
}

// Goal: phones behind NAT hold, transfer and hang up after their node was killed.
#[tokio::test(flavor = "multi_thread")]
async fn the_node_is_killed() {
    phones_stay_in_control(|cluster| cluster.kill_node(HOME).unwrap()).await;
}

// Goal: the same after a clean restart.
#[tokio::test(flavor = "multi_thread")]
async fn the_node_is_restarted() {
    phones_stay_in_control(|cluster| cluster.stop_node(HOME).unwrap()).await;
}

// Goal: the same after an upgrade.
#[tokio::test(flavor = "multi_thread")]
async fn the_node_is_upgraded() {
    phones_stay_in_control(|cluster| {
        cluster.stop_node(HOME).unwrap();
        cluster.install(HOME, "tandem-next").unwrap();
    })
    .await;
}
