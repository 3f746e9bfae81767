//! A storage that is away raises its alert. The nodes run on the loopback, because only there do they speak plain HTTP.

use super::{Run, dashboards, prometheus::Prometheus, watched};
use crate::support::{Center, Lab, Mood, S3};

// Goal: the alert names a storage that is away, and clears when it is back.
#[tokio::test(flavor = "multi_thread")]
async fn a_storage_is_away() {
    let center = Center::open(Lab::prepare_on_loopback_and_disks().found().await).await;
    let s3 = S3::start(&center.lab).await;
    center.run(&format!("storage put main {}", s3.options()));
    let mut prometheus =
        Prometheus::start(&center.lab.cluster, center.lab.address(0, 1, 9_090)).await;
    s3.set(Mood::Away);
    prometheus.until_fired("TandemStorageBehind", r#"storage="main""#).await;
    dashboards::assert_served(&prometheus, |metric| metric.starts_with(dashboards::OF_STORAGES));
    s3.set(Mood::Well);
    watched::end(center, prometheus, Run::Storage).await;
}
