//! Gathers the evidence at the end of a run: the phones' reports, and the order in which the log decided.

use std::time::Duration;

use anyhow::{Context, Result};
use tandem_proto::api::v1 as api;
use tokio::time::{self, Instant};

use crate::{
    check::{
        Evidence, is_open,
        log::{Change, LogEvent},
    },
    cluster::LocalCluster,
    record::Recorder,
};

/// Longer than the checkers let an agent stay on a line with nobody.
const AGENTS_FREE_WITHIN: Duration = Duration::from_secs(10);
const LOOK_EVERY: Duration = Duration::from_millis(200);

/// Everything that the checkers read. Call it when the callers have hung up, and while a majority runs.
///
/// # Errors
/// When the phones' reports have holes, or no node gives the events.
pub async fn gather(cluster: &LocalCluster, recorder: &Recorder) -> Result<Evidence> {
    // The end of the run must not hide an agent whose call nobody ends.
    let deadline = Instant::now() + AGENTS_FREE_WITHIN;
    let mut evidence = recorder.evidence().await?;
    while evidence.legs.iter().any(|leg| is_open(&leg.report)) && Instant::now() < deadline {
        time::sleep(LOOK_EVERY).await;
        evidence = recorder.evidence().await?;
    }
    evidence.log = events(cluster).await?.into_iter().filter_map(log_event).collect();
    Ok(evidence)
}

/// Every node derives the same events, but a new one has the oldest only when it has fetched them.
async fn events(cluster: &LocalCluster) -> Result<Vec<api::Event>> {
    let mut all = Vec::new();
    let mut refusal = "no node runs".to_owned();
    let read = cluster.until("a node gives all events", async || {
        for index in cluster.running() {
            match cluster.api(index)?.events().await {
                Ok(events) if events.first().is_some_and(|event| event.number <= 1) => {
                    all = events;
                    return Ok(true);
                }
                Ok(_) => refusal = format!("{} lacks the first", cluster.name(index)),
                Err(error) => refusal = format!("{}: {error:#}", cluster.name(index)),
            }
        }
        Ok(false)
    });
    read.await.with_context(|| format!("the events cannot be read ({refusal})"))?;
    Ok(all)
}

/// `None` for an event that changes no place in line.
fn log_event(event: api::Event) -> Option<LogEvent> {
    let change = match (event.kind.as_str(), event.reason.as_str()) {
        ("contact-entered", _) => Change::Entered { number: event.caller },
        ("offer-made", _) => Change::Offered { agent: event.agent },
        ("offer-ended", "not-answered" | "expired") => Change::RangOut,
        ("offer-ended", _) => Change::OfferEnded,
        ("contact-connected", _) => Change::Connected,
        ("contact-requeued", _) => Change::Requeued,
        ("contact-unconfirmed", _) => Change::Unconfirmed,
        ("contact-confirmed", _) => Change::Confirmed,
        ("contact-left" | "contact-completed", _) => Change::Ended,
        _ => return None,
    };
    Some(LogEvent { index: event.index, contact: event.contact, change })
}
