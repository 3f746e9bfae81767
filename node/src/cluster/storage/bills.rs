//! Adds the billable seconds of past days up from this node's contact records, once a day, and reads those sums.

use std::{
    collections::BTreeMap,
    ops::{ControlFlow, Range},
    sync::Arc,
    time::Duration,
};

use tandem_cluster::{
    figures::{
        bills::{BillSums, Bills},
        block::{self, Grain, Subject, Sums},
    },
    history::EndedContact,
    ids::{ContactId, Ordinal, TenantId},
    machine::history_key,
};
use tandem_raft_store::{Order, StoreError};
use tandem_routing::{entity::EndReason, versions::SAFE_DEFAULTS_SINCE};

use super::{
    GROUP, Store,
    figures::{DAY_MS, keys},
    history, read_aside,
};
use crate::{cluster::consensus::Core, ticks};

/// How often a node looks whether a day is over.
const LOOK_EVERY: Duration = Duration::from_secs(60);
/// Records go on expiring while they are read.
const READING_MS_MAX: u64 = 3_600_000;

/// The beginning of the first day that keeps all its records while somebody reads them.
pub(crate) fn first_whole_day(now_ms: u64, kept_ms: u64) -> u64 {
    (now_ms + READING_MS_MAX).saturating_sub(kept_ms).next_multiple_of(DAY_MS)
}

/// Runs for as long as the store works. Each round adds all whole days up again, because a merge may have added to any.
pub(crate) async fn keep(core: Arc<Core>, history_days: u64) {
    let (mut looks, mut done_on) = (ticks::every(LOOK_EVERY), None);
    while core.store.fatal().is_none() {
        looks.tick().await;
        match add_up(&core.store, history_days * DAY_MS, done_on).await {
            Ok(today) => done_on = today.or(done_on),
            Err(error) => tracing::warn!(%error, "billable seconds cannot be added up now"),
        }
    }
}

/// Returns the beginning of today, if the days before it were due and are added up.
async fn add_up(
    store: &Store,
    kept_ms: u64,
    done_on: Option<u64>,
) -> Result<Option<u64>, StoreError> {
    let (version, now, utc) = store.read(|replica, _| {
        (replica.0.header().machine_version, replica.0.now(), replica.0.queue().utc())
    });
    // No record expires on a cluster's first day.
    let Some(utc) = utc.filter(|_| version >= SAFE_DEFAULTS_SINCE && now.0 >= DAY_MS) else {
        return Ok(None);
    };
    let today = utc.0 - utc.0 % DAY_MS;
    if done_on == Some(today) || history::gap(store).await?.is_some() {
        return Ok(None);
    }
    store.settle_history().await?;
    let days = first_whole_day(utc.0, kept_ms)..today;
    let rows = read_aside(store, of_records).await?.blocks(GROUP, days, now, kept_ms);
    if !rows.is_empty() {
        store.history_import(rows).await?;
    }
    Ok(Some(today))
}

fn of_records(store: &Store) -> Result<Bills, StoreError> {
    let key = |ordinal| history_key(GROUP, ContactId { group: GROUP, ordinal: Ordinal(ordinal) });
    let (from, to) = (key(0), key(u64::MAX));
    let mut bills = Bills::default();
    store.history_scan((&from, &to), Order::Rising, |_, value| {
        // As in a search, an agent who has waited for a colleague is no caller.
        if let Some(row) = EndedContact::read(value)
            && row.reason != EndReason::Consultation
            && let Some(record) = &row.record
        {
            bills.add(row.contact.tenant, record.ended, &record.way.bill_sums());
        }
        ControlFlow::Continue(())
    })?;
    Ok(bills)
}

/// Each tenant's sums of the quarters in this time; `None` unless all its days are added up and readable.
pub(crate) fn read(
    store: &Store,
    utc_ms: Range<u64>,
) -> Result<Option<BTreeMap<TenantId, BillSums>>, StoreError> {
    let days = utc_ms.start - utc_ms.start % DAY_MS..utc_ms.end.next_multiple_of(DAY_MS);
    let mut missing = (days.end - days.start) / DAY_MS;
    let [from, to] = keys(Subject::Bill, Grain::Day, days);
    store.history_scan((&from, &to), Order::Rising, |_, _| {
        missing = missing.saturating_sub(1);
        ControlFlow::Continue(())
    })?;
    let (mut totals, mut is_whole) = (BTreeMap::<TenantId, BillSums>::new(), missing == 0);
    let [from, to] = keys(Subject::Bill, Grain::Quarter, utc_ms);
    store.history_scan((&from, &to), Order::Rising, |_, stored| {
        let add = |tenant, _: &str, sums: &BillSums| totals.entry(tenant).or_default().add(sums);
        is_whole &= block::read(stored, |_, _| true, add).is_ok();
        ControlFlow::Continue(())
    })?;
    Ok(is_whole.then_some(totals))
}

#[cfg(test)]
mod tests {
    use tandem_raft_store::{self as store, ClusterId, DiskId, Identity, Options, Start};
    use tandem_routing::time::{ClusterTime, UtcMillis};

    use super::*;
    use crate::cluster::replica::Replica;

    // Goal: a bill for 31 days needs no record, and a time with a day that was never added up has no total.
    #[tokio::test]
    async fn a_bill_is_whole_or_missing() {
        let dir = tempfile::tempdir().unwrap();
        let identity = Identity {
            cluster: ClusterId(5),
            node: 1,
            disk: DiskId(7),
            created_by: "a test".to_owned(),
        };
        let data_dir = dir.path().join("data");
        let options = Options::new(&data_dir, Start::Create(identity), |fatal| panic!("{fatal}"));
        let opened = store::Store::open::<Replica>(&options, store::NoObserver).unwrap();

        let contact = BillSums { contacts: 1, answered: 1, billable_s: 60 };
        let mut bills = Bills::default();
        for day in [10, 40] {
            bills.add(TenantId::DEFAULT, UtcMillis(day * DAY_MS + 5), &contact);
        }
        let rows = bills.blocks(GROUP, 10 * DAY_MS..41 * DAY_MS, ClusterTime(0), 30 * DAY_MS);
        opened.handle.history_import(rows).await.unwrap();

        for (days, expected) in [
            (10..41, Some(120)),
            (11..41, Some(60)),
            (11..40, Some(0)),
            (9..41, None),
            (10..42, None),
        ] {
            let totals = read(&opened.handle, days.start * DAY_MS..days.end * DAY_MS).unwrap();
            let billable_s =
                totals.map(|totals| totals.values().map(|sums| sums.billable_s).sum::<u64>());
            assert_eq!(billable_s, expected, "{days:?}");
        }
        opened.handle.close().await.unwrap();
    }
}
