//! `docs/metrics.md`, from the declarations.

use tandem_common::telemetry::{Group, Kind, Metric, Scope};
use tandem_media_relay::telemetry as relay;

use crate::metrics;

const INTRODUCTION: &str = "\
# Metrics

Every metric of node and relay. [operating/monitoring.md](operating/monitoring.md) says how to scrape them.

- A metric of a **process** also has the labels `node` and `site`; a relay's has `relay`, and `site` if its file has `[node]`.
- A metric of the **cluster** has only the labels below. Every node that is current serves the same series, so take the
  maximum, after the rate: `max by (queue) (rate(tandem_queue_answered_total[5m]))`.
- Counters begin at 0 when the process starts. The cluster's rise by exactly what `tandem stats` counts, except that
  they may miss what a site did while it served alone.
- A node that serves alone serves the gauges of its own queues, with the labels `node` and `site` of a process.

This page is generated from `node/src/metrics.rs` and `media-relay/src/telemetry.rs`:
`UPDATE=1 cargo test -p tandem-node reference`.
";

/// Those of the node, then those that only the relay has.
fn groups() -> impl Iterator<Item = &'static Group> {
    let is_new = |group: &&Group| metrics::GROUPS.iter().all(|known| known.title != group.title);
    metrics::GROUPS.iter().chain(relay::GROUPS.iter().filter(is_new))
}

/// The page that describes every metric.
#[must_use]
pub fn reference() -> String {
    let mut page = INTRODUCTION.to_owned();
    for group in groups() {
        let whose = match group.metrics.first().map(|metric| metric.scope) {
            Some(Scope::Cluster) => "the cluster",
            Some(Scope::Process) | None => "a process",
        };
        page += &format!("\n## {}\n\nOf {whose}.\n\n", group.title);
        page += "| Metric | Type | Labels | Meaning |\n|---|---|---|---|\n";
        page.extend(group.metrics.iter().map(row));
    }
    page
}

fn row(metric: &Metric) -> String {
    let kind = match metric.kind {
        Kind::Counter => "counter",
        Kind::Gauge => "gauge",
        Kind::Histogram(_) => "histogram",
    };
    format!("| `{}` | {kind} | {} | {} |\n", metric.name, metric.labels.join(", "), metric.help)
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeSet, fs};

    use super::*;

    // Goal: the page in docs/ is the one that the declarations make.
    #[test]
    fn the_page_is_current() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/metrics.md");
        if std::env::var_os("UPDATE").is_some() {
            fs::write(path, reference()).expect("written");
        }
        let page = fs::read_to_string(path).expect("docs/metrics.md");
        assert!(page == reference(), "run UPDATE=1 cargo test -p tandem-node reference");
    }

    // Goal: each name is declared once, counters and only they end in _total, and no label of a process's own is used twice.
    #[test]
    fn names_follow_the_rules() {
        let mut names = BTreeSet::new();
        for metric in groups().flat_map(|group| group.metrics) {
            let name = metric.name;
            assert!(names.insert(name), "{name} is declared twice");
            assert_eq!(metric.kind == Kind::Counter, name.ends_with("_total"), "{name}");
            let is_taken = |label: &&str| ["node", "site", "relay"].contains(label);
            assert!(
                metric.scope == Scope::Cluster || !metric.labels.iter().any(is_taken),
                "{name}"
            );
        }
    }
}
