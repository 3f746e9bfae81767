//! Compares the nodes' books with what the phones have heard.

use serde_json::Value;
use tandem_chaos::{
    check::digests::{DigestSeen, compare},
    cluster::CITIES,
};

use super::people::{QUEUES, agents_of};
use crate::support::Center;

/// When all calls are over: no caller has had two agents (I1), and each node's records and figures have every caller
/// once (I2).
pub(super) async fn check_books(center: &Center, nodes: &[usize]) {
    let mut records = Vec::new();
    let mut counts = QUEUES.map(|queue| (queue, Counts::default()));
    for caller in center.evidence().await.callers {
        let agents = agents_of(center, caller.report.sender_tag).await;
        let voices = caller.report.media.senders.len();
        assert!(
            voices <= 1 && agents.len() == voices,
            "{} has heard {voices} voices, and was heard by {agents:?}",
            caller.number
        );
        let (_, own) = counts.iter_mut().find(|(queue, _)| *queue == caller.line).unwrap();
        own.offered += 1;
        if agents.is_empty() {
            own.abandoned += 1;
        } else {
            own.answered += 1;
            own.handled += 1;
        }
        records.push(format!("{} {}", Value::from(&*caller.number), Value::from(agents)));
    }
    for &node in nodes {
        let site = CITIES[node].0;
        let live = async || center.lab.cluster.api(node)?.contacts().await;
        center.until_shows(&format!("{site} has no live contact"), Vec::new(), live).await;
        let found = async || {
            let reply = center.run_at(node, "contact search --show-numbers")?;
            let shown = |row: &Value| format!("{} {}", row["caller"], row["agents"]);
            let mut found: Vec<String> = rows(&reply, "records").map(shown).collect();
            found.sort();
            Ok(found)
        };
        center.until_shows(&format!("{site} has each record once"), records.clone(), found).await;
        // The first reads the quarters in the machine, and the second the report.
        for words in ["stats", "stats --by all"] {
            let counted = async || {
                let reply = center.run_at(node, words)?;
                Ok(QUEUES.map(|queue| (queue, Counts::of(&reply, queue))))
            };
            let step = format!("`tandem {words}` at {site} has the phones' counts");
            center.until_shows(&step, counts, counted).await;
        }
    }
}

pub(super) async fn check_digests(center: &Center) {
    let ids: Vec<u64> = center.lab.cluster.places().iter().map(|place| place.id).collect();
    let mut seen = Vec::new();
    let compared = async || {
        for node in 0..3 {
            seen.extend(DigestSeen::of(&center.lab.cluster.api(node)?.status_local().await?));
        }
        let compared = compare(&seen);
        Ok((compared.nodes_compared, compared.divergences))
    };
    center.until_shows("all digests agree", (ids, Vec::new()), compared).await;
}

/// A queue's figures that phones can count too.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
struct Counts {
    offered: u64,
    answered: u64,
    handled: u64,
    abandoned: u64,
}

impl Counts {
    fn of(stats: &Value, queue: &str) -> Self {
        let sum = |figure: &str| -> u64 {
            let own = rows(stats, "queues").filter(|row| row["queue"] == queue);
            own.map(|row| row[figure].as_u64().unwrap()).sum()
        };
        Self {
            offered: sum("offered"),
            answered: sum("answered"),
            handled: sum("handled"),
            abandoned: sum("abandoned"),
        }
    }
}

pub(super) fn rows<'a>(reply: &'a Value, list: &str) -> std::slice::Iter<'a, Value> {
    reply[list].as_array().unwrap_or_else(|| panic!("{reply} has no {list}")).iter()
}
