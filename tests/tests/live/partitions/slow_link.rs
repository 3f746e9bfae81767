//! A site whose line is much slower than the others'.

use tandem_lab::wan::{LinkSettings, Rate};

use super::floor::Floor;
use crate::prompts::upload_three_minutes;

// Goal: a node that has missed a long prompt catches up over a link of 1 Mbit/s, and takes callers again.
#[tokio::test(flavor = "multi_thread")]
async fn a_node_catches_up() {
    let mut floor = Floor::start(&[0]).await;
    let seats = floor.seats().await;
    floor.lab.cluster.stop_node(2).unwrap();
    upload_three_minutes(&floor.lab);
    let rate = Some(Rate { bits_per_s: 1_000_000, queue_bytes: 100_000 });
    for other in ["lon", "fra"] {
        floor.way(other, "mil", &LinkSettings { rate, ..LinkSettings::default() });
    }
    floor.lab.cluster.start_node(2).unwrap();
    let began = std::time::Instant::now();
    floor.lab.cluster.until_up(&[0, 1, 2]).await.unwrap();
    eprintln!("it caught up in {:?}", began.elapsed());
    floor.talk(2, &seats[0]).await;
    floor.end().await;
}
