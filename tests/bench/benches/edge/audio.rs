//! Calls with audio at once, judged by the phones at both ends.

use std::time::Duration;

use anyhow::Result;
use tandem_bench::report::{Bound, Report, count, number};
use tandem_phone::{CallReport, CallState};
use tokio::time::sleep;

use crate::{Setup, center::Center, floor::Floor, process::Used};

const CALLS: usize = 500;
/// How long all of them stand together.
const TOGETHER: Duration = Duration::from_secs(10);
/// A phone that has heard less of the other's packets has not had a conversation.
const HEARD_PERCENT_MIN: u64 = 99;
const PACKETS_PER_SECOND: u64 = 50;

pub(crate) async fn at_once(report: &mut Report, setup: &Setup) -> Result<()> {
    let calls = setup.share_of(CALLS);
    report.heading(&format!("{} calls with audio at once", count(calls)));
    let dir = tempfile::tempdir()?;
    let center = Center::open(dir.path(), setup, calls).await?;
    let floor = Floor::open(&center).await?;
    let mut legs = floor.call(setup).await?;
    sleep(Duration::from_secs(2)).await;
    let (nodes, relays) = (center.nodes()?, center.relays()?);
    let before = (Used::by(&nodes)?, Used::by(&relays)?);
    sleep(TOGETHER).await;
    let used = [Used::by(&nodes)? - before.0, Used::by(&relays)? - before.1];
    for phone in &floor.phones {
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
    floor.close().await
}

/// True for a leg that stands, and has heard one other phone for all the time that the calls stood together.
fn is_talking(leg: &CallReport) -> bool {
    let [other] = leg.media.senders.as_slice() else { return false };
    let due = (other.packets + other.lost).max(TOGETHER.as_secs() * PACKETS_PER_SECOND);
    leg.state == CallState::Established && other.packets * 100 >= due * HEARD_PERCENT_MIN
}
