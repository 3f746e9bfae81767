//! Calls with audio at once, judged by the phones at both ends.

use std::{net::SocketAddr, time::Duration};

use anyhow::Result;
use tandem_bench::report::{Bound, Report, count, number};
use tandem_chaos::center::{PASSWORD, trunk};
use tandem_phone::{
    AnswerPolicy, CallPlan, CallReport, CallState, PhoneConfig, Server, World, WorldOptions,
};
use tokio::time::{interval, sleep};

use crate::{
    Setup,
    center::{Center, NUMBER, SITES},
    process::{PATIENCE, Used},
};

const CALLS: usize = 500;
/// How long all of them stand together.
const TOGETHER: Duration = Duration::from_secs(10);
/// A phone that has heard less of the other's packets has not had a conversation.
const HEARD_PERCENT_MIN: u64 = 99;
const PACKETS_PER_SECOND: u64 = 50;

pub(crate) async fn at_once(report: &mut Report, setup: &Setup) -> Result<()> {
    let calls = setup.share_of(CALLS);
    report.heading(&format!("{} calls with audio at once", count(calls)));
    let (dir, patience_ms) = (tempfile::tempdir()?, PATIENCE.as_millis() as u64);
    let center = Center::open(dir.path(), setup, calls).await?;
    // Above the relays' ports: phones have the addresses of their sites.
    let world =
        World::start(WorldOptions { media_ports: 30_000..=59_999, ..<_>::default() }).await?;
    let (mut phones, mut trunks, mut legs) = (Vec::new(), Vec::new(), Vec::new());
    for (port, agent) in (10_000..).zip(&center.agents) {
        let node = center.cluster.sip(agent.site);
        let phone = PhoneConfig::new(&agent.name, &agent.name, SocketAddr::new(node.ip(), port));
        let phone = PhoneConfig { domain: Some("tandem".to_owned()), ..phone }
            .registering(PASSWORD, vec![Server::udp(node)])
            .with_policy(AnswerPolicy::answer_after(0));
        let phone = world.phone(phone).await?;
        phone.wait_registered(patience_ms).await?;
        phones.push(phone);
    }
    for site in 0..SITES {
        trunks.push(trunk(&center.cluster, &world, site).await?);
    }
    let mut pace = interval(Duration::from_secs(1) / setup.rate(crate::CALLS_PER_SECOND) as u32);
    for (n, trunk) in trunks.iter().cycle().take(calls).enumerate() {
        pace.tick().await;
        legs.push(trunk.call(CallPlan::to(NUMBER).from(&format!("+44163296{n:04}"))).await?);
    }
    sleep(Duration::from_secs(2)).await;
    let (nodes, relays) = (center.nodes()?, center.relays()?);
    let before = (Used::by(&nodes)?, Used::by(&relays)?);
    sleep(TOGETHER).await;
    let used = [Used::by(&nodes)? - before.0, Used::by(&relays)? - before.1];
    for phone in &phones {
        legs.extend(phone.calls().await?);
    }
    let (mut good, mut heard, mut lost) = (0, 0, 0);
    for leg in &legs {
        let leg = leg.report().await?;
        good += usize::from(is_talking(&leg));
        heard += leg.media.senders.iter().map(|other| other.packets).sum::<u64>();
        lost += leg.media.senders.iter().map(|other| other.lost).sum::<u64>();
    }
    let [nodes, relays] = used.map(|used| number(used.all_us / TOGETHER.as_micros() as f64));
    report.table(
        &["phones that talk", "packets heard", "lost", "cores for the nodes", "for the relays"],
        &[vec![count(good), number(heard as f64), number(lost as f64), nodes, relays]],
    );
    report.judge("phones that talk at once", good as f64, Bound::AtLeast, (2 * calls) as f64, "");
    world.stop(patience_ms).await?;
    Ok(())
}

/// True for a leg that stands, and has heard one other phone for all the time that the calls stood together.
fn is_talking(leg: &CallReport) -> bool {
    let [other] = leg.media.senders.as_slice() else { return false };
    let due = (other.packets + other.lost).max(TOGETHER.as_secs() * PACKETS_PER_SECOND);
    leg.state == CallState::Established && other.packets * 100 >= due * HEARD_PERCENT_MIN
}
