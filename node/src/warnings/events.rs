//! Warns when a node's limit on the number of events will drop them sooner than they are needed.

use tandem_cluster::feed::{RowHead, feed_key};
use tandem_proto::api::v1::Warning;
use tandem_raft_store::StoreError;

use super::kind::Kind;
use crate::{
    cluster::{
        consensus::Core,
        storage::{GROUP, first_in, read_aside, retention::EVENTS_KEPT},
    },
    node_config::NodeConfig,
};

const HOUR_MS: u64 = 3_600_000;

/// The events that a node has.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Kept {
    count: u64,
    oldest_age_ms: u64,
}

impl Kept {
    pub(super) async fn read(core: &Core) -> Result<Self, StoreError> {
        let (from, to) = (feed_key(GROUP, 0, 0), feed_key(GROUP, u64::MAX, 0));
        let oldest = read_aside(&core.store, move |store| {
            first_in(store, (from.as_slice(), to.as_slice()), |_, value| RowHead::read(value))
        });
        let Some(oldest) = oldest.await? else { return Ok(Self::default()) };
        let (head, now) = core.store.read(|replica, _| (replica.0.feed_head(), replica.0.now()));
        Ok(Self {
            count: head.records.saturating_sub(oldest.first),
            oldest_age_ms: now.since(oldest.time).0,
        })
    }

    /// For how many hours the limit is enough at the rate so far; `None` without events.
    fn hours_within_limit(self) -> Option<u64> {
        // A busy hour says nothing of the night, so events that came in less than a day count as a whole day's.
        let taken_ms = if self.count < EVENTS_KEPT {
            self.oldest_age_ms.max(24 * HOUR_MS)
        } else {
            self.oldest_age_ms
        };
        Some(taken_ms.saturating_mul(EVENTS_KEPT).checked_div(self.count)? / HOUR_MS)
    }

    pub(super) fn warning(self, node: &str, needed_hours: u64) -> Option<Warning> {
        let hours = self.hours_within_limit().filter(|hours| *hours < needed_hours)?;
        let message = format!(
            "node {node} keeps {EVENTS_KEPT} events at most, which at the present rate is {hours} hours and not \
             {needed_hours}; make sure that your programs and webhooks read them sooner, and write how long they need \
             into [node] events_needed_hours"
        );
        Some(Kind::Events.of_node(node, message))
    }
}

/// No event is kept beyond `history_days`, so none is missed then.
pub(super) fn needed_hours(node: &NodeConfig) -> u64 {
    let history_hours = node.history_days * 24;
    node.events_needed_hours.map_or(history_hours, |hours| hours.min(history_hours))
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: a large center is warned on its first day, before any event is dropped. A small one never is, nor one whose
    // programs need no more than is kept.
    #[test]
    fn events_run_out() {
        for (count, age_hours, needed_hours, is_warned) in [
            (0, 0, 720, false),
            (100_000, 1, 720, false),
            (3_000_000, 720, 720, false),
            (2_000_000, 24, 720, true),
            (EVENTS_KEPT, 48, 720, true),
            (EVENTS_KEPT, 48, 48, false),
            (EVENTS_KEPT, 10, 12, true),
        ] {
            let kept = Kept { count, oldest_age_ms: age_hours * HOUR_MS };
            let warning = kept.warning("lon-1", needed_hours);
            assert_eq!(warning.is_some(), is_warned, "{kept:?}: {warning:?}");
        }
    }
}
