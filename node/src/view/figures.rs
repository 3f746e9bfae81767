//! This node's disk, as reports and forecasts read it.

use std::ops::Range;

use tandem_cluster::{
    figures::block::{Grain, Subject},
    ids::Ordinal,
    planning::imports::Part,
};
use tandem_raft_store::{Order, StoreError};
use tandem_reports::{
    error::ReportError,
    history::{EachRow, History},
};

use crate::{
    cluster::storage::{GROUP, Store, figures},
    errors::unreadable_history,
};

/// Its methods block on the disk.
pub(crate) struct OnDisk(pub(crate) Store);

pub(crate) fn unavailable(error: StoreError) -> ReportError {
    ReportError::Unavailable(unreadable_history(error).message().to_owned())
}

impl History for OnDisk {
    fn blocks(
        &self,
        subject: Subject,
        grain: Grain,
        utc_ms: Range<u64>,
        each: EachRow<'_>,
    ) -> Result<(), ReportError> {
        figures::scan(&self.0, subject, grain, utc_ms, each).map_err(unavailable)
    }

    fn first_period(
        &self,
        subject: Subject,
        grain: Grain,
        utc_ms: Range<u64>,
    ) -> Result<Option<u64>, ReportError> {
        figures::first_period(&self.0, subject, grain, utc_ms).map_err(unavailable)
    }

    fn has_only_hours(&self, subject: Subject, day: u64, now_ms: u64) -> Result<bool, ReportError> {
        figures::has_only_hours(&self.0, subject, day, now_ms).map_err(unavailable)
    }

    fn parts(
        &self,
        import: Ordinal,
        days: Range<u32>,
        each: EachRow<'_>,
    ) -> Result<(), ReportError> {
        let [from, to] = [days.start, days.end].map(|day| Part::key(GROUP, import, day));
        self.0.history_scan((&from, &to), Order::Rising, each).map_err(unavailable)
    }
}
