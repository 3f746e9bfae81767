//! A site whose line is much slower than the others'.

use tandem_lab::wan::{LinkSettings, Rate};

use super::seats::{Seat, open};
use crate::prompts::upload_three_minutes;

// Goal: a node that has missed a long prompt catches up over a link of 1 Mbit/s, and takes callers again.
#[tokio::test(flavor = "multi_thread")]
async fn a_node_catches_up() {
    let mut center = open().await;
    let seats = Seat::at_sites(&center, &[0]).await;
    center.lab.cluster.stop_node(2).unwrap();
    upload_three_minutes(&center.lab);
    let rate = Some(Rate { bits_per_s: 1_000_000, queue_bytes: 100_000 });
    for other in ["lon", "fra"] {
        center.lab.way(other, "mil", &LinkSettings { rate, ..LinkSettings::default() });
    }
    center.lab.cluster.start_node(2).unwrap();
    let began = std::time::Instant::now();
    center.lab.cluster.until_up(&[0, 1, 2]).await.unwrap();
    eprintln!("it caught up in {:?}", began.elapsed());
    seats[0].talks(&center, 2).await;
    center.close().await;
}
