//! Metrics, health, traces, rate limits, scheduled backups and `tandem top`, as operators meet them.

mod around;
mod metrics;
mod traces;

use std::net::SocketAddr;

pub(crate) use traces::Collector;

use crate::support::{Lab, get};

fn page(address: SocketAddr) -> String {
    let (status, page) = get(address, "/metrics").unwrap();
    assert_eq!(status, 200, "{page}");
    page
}

/// The sum of a metric's series that have all these labels; `None` when there is none.
fn sum(page: &str, name: &str, labels: &[&str]) -> Option<f64> {
    let series = page.lines().filter(|line| line.split(['{', ' ']).next() == Some(name));
    let found = series.filter(|line| labels.iter().all(|label| line.contains(label)));
    found.map(|line| line.rsplit(' ').next().unwrap().parse::<f64>().unwrap()).reduce(|a, b| a + b)
}

/// Waits until a metric has a value; a page is served again for a second.
pub(crate) async fn until_is(
    lab: &Lab,
    at: SocketAddr,
    name: &str,
    labels: &[&str],
    value: Option<f64>,
) {
    let is = async || Ok(sum(&page(at), name, labels) == value);
    let waited = lab.cluster.until(&format!("{name} {labels:?} is {value:?}"), is).await;
    waited.unwrap_or_else(|error| panic!("{error}\n{}", page(at)));
}

/// What a command printed, on both outputs.
fn said(lab: &Lab, nodes: &[usize], words: &[&str]) -> String {
    let output = lab.tandem(nodes, words);
    String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()
}
