//! The figures of agents' own calls, by queue and by agent. A call counts once, when it ends.

use serde::{Deserialize, Serialize};
use tandem_routing::{
    entity::EndReason,
    limits::{INTERVAL_MS, INTERVAL_OFF_MS},
    table::{Row, Table},
    time::{ClusterTime, Millis},
};

use super::{About, CallKind, CallResult, Outgoing};
use crate::{
    feed::What,
    figures::block::{Subject, Sums},
    ids::{ContactId, TenantId},
    machine::Machine,
    rows::rows,
};

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct OutgoingSums {
    /// Calls to outside numbers, in the order of [`CallResult::ALL`].
    pub results: [u64; 6],
    pub talk: Millis,
    pub internal: u64,
    pub internal_talk: Millis,
}

/// The calls of one queue or agent that ended in one interval.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutgoingInterval {
    pub start: ClusterTime,
    /// The number of a [`Subject`].
    pub subject: u8,
    pub tenant: TenantId,
    pub name: String,
    pub sums: OutgoingSums,
}

rows! {
    OutgoingInterval by (ClusterTime, u8, TenantId, String):
        |row| (row.tenant, (row.start, row.subject, row.tenant, row.name.clone())),
        |(start, subject, _, name)| start.0.to_be_bytes().into_iter().chain([*subject]).chain(name.bytes());
}

impl Sums for OutgoingSums {
    fn add(&mut self, other: &Self) {
        self.results.iter_mut().zip(other.results).for_each(|(sum, count)| *sum += count);
        self.talk += other.talk;
        self.internal += other.internal;
        self.internal_talk += other.internal_talk;
    }
}

impl Machine {
    /// Closes a contact that has ended, if it was outgoing. Returns what its record says about that, and its figures.
    pub(crate) fn close_outgoing(
        &mut self,
        contact: ContactId,
        reason: EndReason,
        talk: Millis,
    ) -> Option<(About, Option<OutgoingSums>)> {
        let Outgoing { tenant, mut about, .. } = self.outgoing.remove(&contact)?.clone();
        let result = *about.result.get_or_insert(match reason {
            EndReason::Abandoned
            | EndReason::AgentHungUp
            | EndReason::Operator
            | EndReason::ExitKey => CallResult::Cancelled,
            EndReason::NotReached | EndReason::WaitedTooLong | EndReason::Overflowed => {
                CallResult::NotAnswered
            }
            _ => CallResult::Failed,
        });
        self.tell_feed(tenant, What::OutgoingEnded { contact, about: about.clone(), talk });
        let sums = match about.kind {
            CallKind::Outside => self.count_outside_result(tenant, result, talk),
            CallKind::Internal => {
                OutgoingSums { internal: 1, internal_talk: talk, ..<_>::default() }
            }
            // Its queue counts it among the callbacks.
            CallKind::Promised => return Some((about, None)),
        };
        Some((about, Some(sums)))
    }

    /// Counts a call to an outside number for its tenant, and returns its figures.
    pub(crate) fn count_outside_result(
        &mut self,
        tenant: TenantId,
        result: CallResult,
        talk: Millis,
    ) -> OutgoingSums {
        self.update_usage(tenant, None, |row| *row.results.entry(result).or_default() += 1);
        OutgoingSums {
            results: CallResult::ALL.map(|known| u64::from(known == result)),
            talk,
            ..<_>::default()
        }
    }

    pub(crate) fn count_outgoing(
        &mut self,
        subject: Subject,
        tenant: TenantId,
        name: &str,
        sums: &OutgoingSums,
    ) {
        let start = self.queue.interval();
        let row = OutgoingInterval {
            start,
            subject: subject as u8,
            tenant,
            name: name.to_owned(),
            sums: sums.clone(),
        };
        if self.outgoing_intervals.update(&row.key(), |row| row.sums.add(sums)).is_some() {
            return;
        }
        // More rows go than come. A corrected clock may return to the interval before, so that one stays.
        let old = self
            .outgoing_intervals
            .iter()
            .take(2)
            .filter(|row| start.since(row.start).0 > INTERVAL_MS + INTERVAL_OFF_MS);
        for key in old.map(Row::key).collect::<Vec<_>>() {
            self.outgoing_intervals.remove(&key);
        }
        self.outgoing_intervals.insert(row);
    }

    pub(crate) fn forget_outgoing_figures(&mut self) {
        self.outgoing_intervals.clear();
    }

    pub(crate) fn outgoing_intervals(&self) -> &Table<OutgoingInterval> {
        &self.outgoing_intervals
    }
}
