//! What is about to run out is said by the status, the log and an alert.

use tandem_lab::disk::Order;
use tandem_phone::CallPlan;

use super::{Run, watched};
use crate::{
    many_agents::hire,
    support::{Center, DISK_BYTES, Lab, NUMBER, PATIENCE_MS},
};

/// The node that is to keep events for ten years, which 1,100 a day are too many for.
const KEEPS_LONG: usize = 2;

fn tighten(lab: &Lab) {
    lab.set("calls_max = 10000", "calls_max = 1");
    lab.cluster.put_settings(KEEPS_LONG, "node", "history_days = 3650").unwrap();
}

/// Waits until the first node's status has a warning, whichever node it is about.
async fn until_warned(center: &Center, words: &str) {
    let is_warned = async || {
        let status = center.text(&["cluster", "status"]);
        Ok(status.lines().any(|line| line.starts_with("warning: ") && line.contains(words)))
    };
    center.lab.cluster.until(words, is_warned).await.unwrap();
}

// Goal: a token, a disk, the kept events and a trunk's limit are each warned of in the status, which still succeeds, and by
// their alert. All clear by what their pages say.
#[tokio::test(flavor = "multi_thread")]
async fn what_runs_out_is_warned_of() {
    let (mut center, mut prometheus) = watched::start_with(tighten).await;
    assert!(!center.text(&["cluster", "status"]).contains("warning"));

    center.run("token create wallboard --role viewer --days 3");
    center.lab.disk(1, Order::Fill { leave_bytes: DISK_BYTES / 7 });
    hire(&center.lab);
    center.run("agent login --queue crowd");
    center.run("agent logout --queue crowd");
    let mut callers = Vec::new();
    for site in [0, 1] {
        let caller = center.dial(site, center.lab.cluster.sip(site), CallPlan::to(NUMBER)).await;
        caller.wait_established(PATIENCE_MS).await.unwrap();
        callers.push(caller);
    }

    for (words, alert, labels) in [
        ("a token ends", "TandemTokenEndsSoon", ""),
        ("free for [node] recordings_dir", "TandemRoomRunsOut", r#"node="fra-1""#),
        ("node mil-1 keeps 4000000 events", "TandemEventsRunOut", r#"node="mil-1""#),
        ("trunk carrier must carry 2 calls", "TandemNoRoomForLostSite", r#"kind="trunks""#),
    ] {
        until_warned(&center, words).await;
        prometheus.until_fired(alert, labels).await;
    }
    assert_eq!(center.lab.log(KEEPS_LONG).matches("keeps 4000000 events").count(), 1);

    center.run("token revoke wallboard");
    center.lab.disk(1, Order::MakeRoom);
    for caller in callers {
        caller.hang_up().await.unwrap();
    }
    center.lab.cluster.put_settings(KEEPS_LONG, "node", "events_needed_hours = 24").unwrap();
    center.lab.cluster.stop_node(KEEPS_LONG).unwrap();
    center.lab.bring_back(KEEPS_LONG).await;
    watched::end(center, prometheus, Run::Warnings).await;
}
