//! The feed: the queue's events for consumers, derived from the log by index (invariant T1).
//!
//! A record is self-contained. It has names instead of ids and durations instead of timestamps, so no
//! consumer needs rows that have changed since. Every node derives the same records while it applies an entry
//! (`derive`), encodes them once, and stores them as history rows under (index, position). Each row names the
//! previous entry with records and counts all records since the cluster began, so `reader` can detect any
//! gap.
//!
//! The node has the stream to consumers (`node/src/api/events.rs`), retention, and the output formats
//! (`node/cli`).

mod conversations;
mod derive;
pub(crate) mod head;
mod reader;
mod what;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tandem_routing::{
    name::Name,
    table::{RowChange, Was},
    time::{ClusterTime, UtcMillis},
};

pub(crate) use self::conversations::found;
pub(crate) use self::derive::latest;
pub use self::{
    conversations::{ConsultationStep, Consulted},
    head::{FeedHead, event_number, records_before},
    reader::{At, Begin, Page, Reader, Torn},
    what::{FlowExit, OverflowCause, Recipient, Standing, Thing, What},
};
use crate::{
    history::shelves::Shelf,
    ids::{GroupId, TenantId},
    limits::{FEED_ROW_BYTES_MAX, FEED_ROW_RECORDS_MAX},
    machine::Machine,
};

/// Format of [`FeedRow`] that this program writes.
const FORMAT: u8 = 1;
/// One thing that happened.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// Whose it was; [`TenantId::CLUSTER`] for what concerns all.
    pub tenant: TenantId,
    /// The tenant's name, unless it is the cluster or the default tenant.
    pub tenant_name: Option<Name>,
    /// What it was.
    pub what: What,
}

/// What is common to the records of a stored row.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RowHead {
    /// Number of the row's first record. Numbers begin at 0, and jump only at a restore or a recovery.
    pub first: u64,
    /// The last entry before this one that has records.
    pub previous: u64,
    pub time: ClusterTime,
    /// When, for people; `None` as long as nobody has said what time it is.
    pub utc: Option<UtcMillis>,
    /// How many records follow.
    pub count: u32,
}

/// A stored row: some records of one entry, in order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FeedRow {
    /// The entry.
    pub index: u64,
    /// Position of the first record within the entry, from 0.
    pub position: u32,
    /// What they have in common.
    pub head: RowHead,
    /// The records.
    pub records: Vec<Record>,
}

/// The key of a row of the feed in the history.
#[must_use]
pub fn feed_key(group: GroupId, index: u64, position: u32) -> Vec<u8> {
    let id = [&index.to_be_bytes()[..], &position.to_be_bytes()].concat();
    Shelf::Events.key(group, &id)
}

/// Index and position of a row; `None` for a row of the history that is not the feed's.
#[must_use]
pub fn read_feed_key(group: GroupId, key: &[u8]) -> Option<(u64, u32)> {
    let (index, position) = Shelf::Events.id_in(group, key)?.split_first_chunk::<8>()?;
    Some((u64::from_be_bytes(*index), u32::from_be_bytes(position.try_into().ok()?)))
}

impl RowHead {
    /// Reads the head of a stored row, without its records; `None` for an unknown format or damage.
    #[must_use]
    pub fn read(value: &[u8]) -> Option<Self> {
        Self::split(value).map(|(head, _)| head)
    }

    fn split(value: &[u8]) -> Option<(Self, &[u8])> {
        match value.split_first()? {
            (&FORMAT, body) => postcard::take_from_bytes(body).ok(),
            _ => None,
        }
    }
}

impl FeedRow {
    /// Reads a stored row; `None` if it is not the feed's, of a format that this program does not know, or
    /// damaged.
    #[must_use]
    pub fn read(group: GroupId, key: &[u8], value: &[u8]) -> Option<Self> {
        let (index, position) = read_feed_key(group, key)?;
        let (head, mut rest) = RowHead::split(value)?;
        let mut records = Vec::new();
        for _ in 0..head.count {
            let (record, more) = postcard::take_from_bytes(rest).ok()?;
            records.push(record);
            rest = more;
        }
        rest.is_empty().then_some(Self { index, position, head, records })
    }

    /// The value of its row.
    #[must_use]
    pub fn stored(&self) -> Vec<u8> {
        let mut value = vec![FORMAT];
        tandem_routing::encode::append(&self.head, &mut value);
        self.records.iter().for_each(|record| tandem_routing::encode::append(record, &mut value));
        value
    }
}

/// The records of the running entry, encoded.
#[derive(Debug, Default)]
pub(crate) struct Draft {
    bytes: Vec<u8>,
    /// Where each record ends.
    ends: Vec<usize>,
    /// When the records happened that a merge brings, by their places.
    dates: BTreeMap<usize, UtcMillis>,
}

/// How far a draft was at a moment.
#[derive(Debug, Clone, Copy)]
pub(crate) struct DraftMark(usize);

impl Draft {
    pub(crate) fn push(&mut self, record: &Record) {
        match postcard::to_extend(record, std::mem::take(&mut self.bytes)) {
            Ok(bytes) => self.bytes = bytes,
            Err(error) => unreachable!("postcard into a Vec cannot fail: {error}"),
        }
        self.ends.push(self.bytes.len());
    }

    pub(crate) fn push_dated(&mut self, record: &Record, utc: Option<UtcMillis>) {
        self.dates.extend(utc.map(|utc| (self.ends.len(), utc)));
        self.push(record);
    }

    pub(crate) fn mark(&self) -> DraftMark {
        DraftMark(self.ends.len())
    }

    /// Takes another draft's records over.
    pub(crate) fn append(&mut self, other: &mut Self) {
        let from = self.bytes.len();
        self.bytes.append(&mut other.bytes);
        self.ends.extend(other.ends.drain(..).map(|end| from + end));
    }

    /// Forgets what came after a mark.
    pub(crate) fn cut(&mut self, mark: DraftMark) {
        self.ends.truncate(mark.0);
        self.dates.retain(|at, _| *at < mark.0);
        self.bytes.truncate(self.ends.last().copied().unwrap_or(0));
    }

    /// The rows of an entry, and where the feed is then; `None` when nothing happened in it.
    pub(crate) fn take(
        &mut self,
        group: GroupId,
        index: u64,
        before: FeedHead,
        moment: (ClusterTime, Option<UtcMillis>),
    ) -> Option<(FeedHead, Vec<RowChange>)> {
        let (time, utc) = moment;
        let (mut rows, mut done, mut from) = (Vec::new(), 0, 0);
        while done < self.ends.len() {
            let fits = |end: &usize| *end <= from + FEED_ROW_BYTES_MAX;
            let left = self.ends.get(done..).unwrap_or_default();
            // One that is too large by itself still goes alone.
            let count = left.iter().take(FEED_ROW_RECORDS_MAX).take_while(|end| fits(end)).count();
            // A row has one date.
            let date = self.dates.get(&done).copied();
            let count = (done..done + count)
                .take_while(|at| self.dates.get(at).copied() == date)
                .count()
                .max(1);
            let to = left.get(count - 1).copied().unwrap_or(from);
            let head = RowHead {
                first: before.records + done as u64,
                previous: before.index,
                time,
                utc: date.or(utc),
                count: u32::try_from(count).unwrap_or(u32::MAX),
            };
            let mut value = match postcard::to_extend(&head, vec![FORMAT]) {
                Ok(bytes) => bytes,
                Err(error) => unreachable!("postcard into a Vec cannot fail: {error}"),
            };
            value.extend_from_slice(self.bytes.get(from..to).unwrap_or_default());
            let position = u32::try_from(done).unwrap_or(u32::MAX);
            let key = feed_key(group, index, position);
            rows.push(RowChange { key, value: Some(value), was: Was::Present });
            (done, from) = (done + count, to);
        }
        self.bytes.clear();
        self.ends.clear();
        self.dates.clear();
        let head = FeedHead { index, records: before.records + done as u64 };
        (done > 0).then_some((head, rows))
    }
}

impl Machine {
    pub(crate) fn tell_feed(&mut self, tenant: TenantId, what: What) {
        let row =
            if tenant == TenantId::DEFAULT { None } else { self.queue.tenants().get(&tenant) };
        self.feed.push(&Record { tenant, tenant_name: row.map(|row| row.name.clone()), what });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::Ordinal;

    fn record(plan: u64) -> Record {
        let what = What::PlanStepped { plan: Ordinal(plan) };
        Record { tenant: TenantId::DEFAULT, tenant_name: None, what }
    }

    // Goal: an entry's records come back in order whatever the number of rows they fill, numbered through;
    // what a panicking command left is forgotten; an entry without records leaves no row.
    #[test]
    fn a_draft_becomes_rows() {
        let (group, moment) = (GroupId(0), (ClusterTime(5), Some(UtcMillis(7))));
        let before = FeedHead { index: 3, records: 10 };
        let mut draft = Draft::default();
        assert_eq!(draft.take(group, 8, before, moment), None);
        let count = FEED_ROW_RECORDS_MAX + 2;
        (0..count as u64).for_each(|plan| draft.push(&record(plan)));
        let (mark, mut command) = (draft.mark(), Draft::default());
        command.push(&record(998));
        command.push(&record(999));
        draft.append(&mut command);
        draft.cut(mark);
        assert_eq!(command.mark().0, 0);
        let (head, rows) = draft.take(group, 9, before, moment).unwrap();
        assert_eq!(head, FeedHead { index: 9, records: 10 + count as u64 });
        let read = |row: &RowChange| FeedRow::read(group, &row.key, row.value.as_ref().unwrap());
        let rows: Vec<FeedRow> = rows.iter().map(|row| read(row).unwrap()).collect();
        let heads: Vec<_> = rows.iter().map(|row| (row.index, row.position, row.head)).collect();
        let head = |first, count| RowHead {
            first,
            previous: 3,
            time: ClusterTime(5),
            utc: Some(UtcMillis(7)),
            count,
        };
        let max = u32::try_from(FEED_ROW_RECORDS_MAX).unwrap();
        assert_eq!(heads, [(9, 0, head(10, max)), (9, max, head(10 + u64::from(max), 2))]);
        let records: Vec<Record> = rows.into_iter().flat_map(|row| row.records).collect();
        assert_eq!(records, (0..count as u64).map(record).collect::<Vec<_>>());
        assert_eq!(draft.take(group, 10, before, moment), None, "nothing is left over");
    }

    // Goal: no row is larger than its limit unless a single record is; damage is not read as records.
    #[test]
    fn rows_are_bounded() {
        let name: Name = "q".repeat(64).parse().unwrap();
        let queues = vec![name.clone(); 100];
        let what = What::AgentServes { agent: name, joined: queues.clone(), left: queues };
        let large = Record { tenant: TenantId::DEFAULT, tenant_name: None, what };
        let mut draft = Draft::default();
        (0..FEED_ROW_RECORDS_MAX).for_each(|_| draft.push(&large));
        let moment = (ClusterTime(5), None);
        let (_, rows) = draft.take(GroupId(0), 9, FeedHead::default(), moment).unwrap();
        assert!(rows.len() > 1);
        for row in &rows {
            let value = row.value.as_ref().unwrap();
            assert!(value.len() <= FEED_ROW_BYTES_MAX + 64, "{}", value.len());
            assert!(FeedRow::read(GroupId(0), &row.key, value).is_some());
            let damaged = &value[..value.len() - 1];
            assert_eq!(FeedRow::read(GroupId(0), &row.key, damaged), None);
        }
    }
}
