//! Adds the quarters of each past day up, so that long reports read little, and deletes figures that are too old.
//!
//! Every node does this by itself. Its sums follow from quarters that are the same everywhere.

use std::{collections::BTreeMap, ops::ControlFlow, ops::Range};

use tandem_cluster::{
    figures::{
        block::{self, Grain, Place, Subject, Sums},
        corrections,
        refusals::{SiteSums, Tally},
    },
    history::read::Reader,
    ids::{Ordinal, TenantId},
    outgoing::OutgoingSums,
};
use tandem_raft_store::{Order, Row, StoreError};
use tandem_routing::{
    entity::{AgentInterval, QueueInterval},
    time::{ClusterTime, UtcMillis},
};

use super::{GROUP, OnDisk, Store, first_in, history, read_aside};

/// Days for which agents' figures are kept by quarters of an hour.
/// At the limit: their hours stay.
pub(crate) const AGENT_QUARTER_DAYS: u64 = 35;
pub(crate) const DAY_MS: u64 = Grain::Day.ms();

/// Sums by tenant and name.
pub(crate) struct Totals<T>(pub(crate) BTreeMap<TenantId, BTreeMap<String, T>>);

impl<T: Sums> Totals<T> {
    pub(crate) fn new() -> Self {
        Self(BTreeMap::new())
    }

    pub(crate) fn add(&mut self, tenant: TenantId, name: &str, sums: &T) {
        let names = self.0.entry(tenant).or_default();
        match names.get_mut(name) {
            Some(known) => known.add(sums),
            None => names.entry(name.to_owned()).or_default().add(sums),
        }
    }

    pub(crate) fn into_rows(self) -> impl Iterator<Item = (TenantId, String, T)> {
        self.0.into_iter().flat_map(|(tenant, names)| {
            names.into_iter().map(move |(name, sums)| (tenant, name, sums))
        })
    }

    fn blocks(self, place: Place, closed: ClusterTime) -> Vec<Row> {
        let (names, sums): (Vec<_>, Vec<_>) =
            self.into_rows().map(|(tenant, name, sums)| ((tenant, name), sums)).unzip();
        place.blocks(
            GROUP,
            closed,
            names.iter().zip(sums).map(|((tenant, name), sums)| (*tenant, name.as_str(), sums)),
        )
    }
}

/// The keys between which the blocks of the periods that begin in this time stand.
pub(crate) fn keys(subject: Subject, grain: Grain, utc_ms: Range<u64>) -> [Vec<u8>; 2] {
    [utc_ms.start, utc_ms.end].map(|at| Place::first(subject, grain, UtcMillis(at)).key(GROUP))
}

/// Lends out the blocks of the periods that begin in this time, as merges have corrected them.
pub(crate) fn scan(
    store: &Store,
    subject: Subject,
    grain: Grain,
    utc_ms: Range<u64>,
    reader: Reader<'_>,
) -> Result<(), StoreError> {
    corrections::scan(&OnDisk(store), GROUP, (subject, grain), utc_ms, reader)
}

/// When the first period in this time begins that has figures.
pub(crate) fn first_period(
    store: &Store,
    subject: Subject,
    grain: Grain,
    utc_ms: Range<u64>,
) -> Result<Option<u64>, StoreError> {
    let [from, to] = keys(subject, grain, utc_ms);
    first_in(store, (&from, &to), |key, _| Place::begins_of(GROUP, key).map(|begins| begins.0))
}

/// How a block of a quarter has come into the history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Written {
    InTime,
    /// By a merge, or by a report of refused calls.
    Later,
}

fn has_quarter(
    store: &Store,
    subject: Subject,
    day: u64,
    wanted: Written,
) -> Result<bool, StoreError> {
    let ([from, to], mut is_found) = (keys(subject, Grain::Quarter, day..day + DAY_MS), false);
    store.history_scan((&from, &to), Order::Rising, |key, _| {
        // Blocks that are added later have further bytes in their keys.
        let is_longer = key.len() > from.len() + size_of::<u16>();
        is_found = wanted == if is_longer { Written::Later } else { Written::InTime };
        if is_found { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    })?;
    Ok(is_found)
}

/// True when figures were added to a quarter of this day, or taken off one, after it was over.
fn has_changed_later(store: &Store, subject: Subject, day: u64) -> Result<bool, StoreError> {
    Ok(has_quarter(store, subject, day, Written::Later)?
        || first_period(store, subject, Grain::Correction, day..day + DAY_MS)?.is_some())
}

/// True for a day whose quarters are deleted, so that only its hours and its sums are whole. What a merge has added to it
/// since then does not count.
pub(crate) fn has_only_hours(
    store: &Store,
    subject: Subject,
    day: u64,
    now_ms: u64,
) -> Result<bool, StoreError> {
    let is_old = subject.is_kept_by_hours() && day + AGENT_QUARTER_DAYS * DAY_MS < now_ms;
    Ok(is_old && !has_quarter(store, subject, day, Written::InTime)?)
}

/// The work of one node, which is due once a day, and when figures were added to a past day.
#[derive(Debug)]
pub(super) struct Keeper {
    kept_days: u64,
    /// The beginning of the day on which it was last done.
    done_on: Option<u64>,
    /// The standbys' `late_figures` at that time.
    late_done: Vec<(Ordinal, UtcMillis)>,
    /// The refused calls of past days at that time, by rising id.
    refused_done: Vec<Tally>,
}

impl Keeper {
    pub(super) fn new(kept_days: u64) -> Self {
        Self { kept_days, done_on: None, late_done: Vec::new(), refused_done: Vec::new() }
    }

    pub(super) async fn run(&mut self, store: &Store) -> Result<(), StoreError> {
        // The open quarter is the clock here: all quarters before it are written.
        let (open, now) = store.read(|replica, _| (replica.0.open_quarter(), replica.0.now()));
        let Some(open) = open.filter(|open| open.backlog.is_none()) else { return Ok(()) };
        let today = open.begins.0 - open.begins.0 % DAY_MS;
        let late: Vec<_> = store.read(|replica, _| {
            replica.0.standbys().iter().filter_map(|standby| standby.late_figures).collect()
        });
        let changed = late.iter().filter(|late| !self.late_done.contains(late));
        let refused: Vec<Tally> = store.read(|replica, _| {
            let tallies = replica.0.refused_calls().iter().map(|row| row.tally);
            tallies.filter(|tally| tally.quarter.0 < today).collect()
        });
        let risen = refused.iter().filter(|tally| self.refused_done.binary_search(tally).is_err());
        let quarters =
            changed.map(|(_, earliest)| earliest.0).chain(risen.map(|tally| tally.quarter.0));
        let late_from = quarters.min().unwrap_or(u64::MAX);
        let is_due = self.done_on != Some(today) || late_from < today;
        if !is_due || history::gap(store).await?.is_some() {
            return Ok(());
        }
        store.settle_history().await?;
        for subject in Subject::ALL {
            let mut from = 0;
            while let Some((day, rows)) =
                read_aside(store, move |store| next_day(store, subject, from..today, late_from))
                    .await?
            {
                if !rows.is_empty() {
                    store.history_import(rows).await?;
                }
                from = day + DAY_MS;
            }
            for grain in Grain::ALL {
                let days = if subject.is_kept_by_hours() && grain == Grain::Quarter {
                    self.kept_days.min(AGENT_QUARTER_DAYS)
                } else {
                    self.kept_days
                };
                drop_old(store, (subject, grain), (today, now), days * DAY_MS).await?;
            }
        }
        for blocks in [
            (Subject::Visit, Grain::Quarter),
            (Subject::Bill, Grain::Day),
            (Subject::Bill, Grain::Quarter),
        ] {
            drop_old(store, blocks, (today, now), self.kept_days * DAY_MS).await?;
        }
        (self.done_on, self.late_done) = (Some(today), late);
        self.refused_done = refused;
        tracing::info!(before_utc_ms = today, "the figures of past days are added up");
        Ok(())
    }
}

/// The first day in this time that has quarters, and the sums that it lacks. Figures may have been added to the quarters
/// from `late_from` on.
fn next_day(
    store: &Store,
    subject: Subject,
    utc_ms: Range<u64>,
    late_from: u64,
) -> Result<Option<(u64, Vec<Row>)>, StoreError> {
    let Some(first) = first_period(store, subject, Grain::Quarter, utc_ms.clone())? else {
        return Ok(None);
    };
    let day = first - first % DAY_MS;
    // A clock that was ahead for a while may have ended yesterday early, so that is always added up again.
    let is_yesterday = day + DAY_MS == utc_ms.end;
    let is_due = is_yesterday
        || first_period(store, subject, Grain::Day, day..day + 1)?.is_none()
        || late_from < day + DAY_MS
            && has_changed_later(store, subject, day)?
            && !has_only_hours(store, subject, day, utc_ms.end)?;
    let rows = match subject {
        _ if !is_due => Vec::new(),
        Subject::Visit | Subject::Bill => Vec::new(),
        Subject::Queue | Subject::Number => add_up::<QueueInterval>(store, subject, day)?,
        Subject::QueuesCalls | Subject::AgentsCalls => add_up::<OutgoingSums>(store, subject, day)?,
        Subject::Break => add_up::<block::BreakSums>(store, subject, day)?,
        Subject::Site => add_up::<SiteSums>(store, subject, day)?,
        Subject::Agent => add_up::<AgentInterval>(store, subject, day)?,
    };
    Ok(Some((day, rows)))
}

fn add_up<T: Sums>(store: &Store, subject: Subject, day: u64) -> Result<Vec<Row>, StoreError> {
    let (mut rows, mut of_day, mut closed, mut is_whole) =
        (Vec::new(), Totals::<T>::new(), ClusterTime(0), true);
    let hour_ms = Grain::Hour.ms();
    for hour in (0..DAY_MS / hour_ms).map(|hour| day + hour * hour_ms) {
        let mut of_hour = Totals::<T>::new();
        scan(store, subject, Grain::Quarter, hour..hour + hour_ms, &mut |_, block| {
            closed = closed.max(block::closed_at(block).unwrap_or_default());
            let read = block::read(
                block,
                |_, _| true,
                |tenant, name, sums| {
                    of_day.add(tenant, name, sums);
                    if subject.is_kept_by_hours() {
                        of_hour.add(tenant, name, sums);
                    }
                },
            );
            is_whole &= read.is_ok();
            ControlFlow::Continue(())
        })?;
        rows.extend(of_hour.blocks(Place::first(subject, Grain::Hour, UtcMillis(hour)), closed));
    }
    if !is_whole {
        // Reports then read the quarters, and tell their reader.
        tracing::warn!(day_utc_ms = day, "a day is not added up: {}", block::Unreadable);
        return Ok(Vec::new());
    }
    rows.extend(of_day.blocks(Place::first(subject, Grain::Day, UtcMillis(day)), closed));
    Ok(rows)
}

/// Deletes whole days that are old by wall time and by the log's own time, so that a wrong clock deletes none.
async fn drop_old(
    store: &Store,
    (subject, grain): (Subject, Grain),
    (today, now): (u64, ClusterTime),
    kept_ms: u64,
) -> Result<(), StoreError> {
    let mut before = today.saturating_sub(kept_ms);
    let [from, to] = keys(subject, grain, 0..before);
    let first_young = move |store: &Store| {
        let mut young = None;
        store.history_scan((&from, &to), Order::Rising, |key, block| {
            if block::closed_at(block).is_none_or(|closed| now.since(closed).0 >= kept_ms) {
                return ControlFlow::Continue(());
            }
            young = Place::begins_of(GROUP, key);
            ControlFlow::Break(())
        })?;
        before = young.map_or(before, |begins| begins.0 - begins.0 % DAY_MS);
        Ok(first_period(store, subject, grain, 0..before)?.map(|_| before))
    };
    let Some(before) = read_aside(store, first_young).await? else { return Ok(()) };
    let [from, to] = keys(subject, grain, 0..before);
    store.history_remove(from, to).await
}
