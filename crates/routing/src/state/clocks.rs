//! Converts between the cluster's time and people's quarters of an hour.
//!
//! The cluster's time stands still while all nodes are down, and afterwards its clock is set. The time between two such
//! settings is an era. Each era has its own clock, and no interval of the statistics reaches from one into the next.

use super::State;
use crate::{
    entity::{WallAnchor, interval_of},
    limits::{INTERVAL_MS, INTERVAL_OFF_MS},
    time::{ClusterTime, Millis, UtcMillis},
    versions::SAFE_DEFAULTS_SINCE,
};

struct Era {
    /// When the clock was set; `None` in the first era.
    began: Option<ClusterTime>,
    /// `None` while nobody has said what time it is.
    clock: Option<WallAnchor>,
}

/// The interval whose figures the cluster has yet to store.
#[derive(Clone, Copy)]
struct OpenInterval {
    start: ClusterTime,
    /// When the corrected clock says that its quarter of an hour began.
    start_by_clock: ClusterTime,
    /// When it stops running.
    end: ClusterTime,
    /// The whole second after the last correction. The time before that is counted here already, so the next interval does
    /// not begin earlier, whatever the clock says.
    corrected: ClusterTime,
}

/// What a clock says at a time, which may lie before its anchor.
fn reading_ms(clock: WallAnchor, at: ClusterTime) -> u64 {
    at.0.saturating_add(clock.utc.0).saturating_sub(clock.at.0)
}

/// When a clock says this time.
fn moment_of(clock: WallAnchor, utc_ms: u64) -> ClusterTime {
    ClusterTime(utc_ms.saturating_add(clock.at.0).saturating_sub(clock.utc.0))
}

impl State {
    /// Tells the queue what the clock said at the end of each earlier era, the oldest first. The cluster stores that.
    pub fn name_former_clocks(&mut self, clocks: Vec<WallAnchor>) {
        self.former_clocks = clocks;
    }

    /// Tells the queue when the open interval began, and which quarter of an hour it is. The cluster stores that.
    pub const fn name_open_quarter(&mut self, open: Option<(ClusterTime, UtcMillis)>) {
        self.open_quarter = open;
    }

    /// `None` if the clock has been set since the open interval began.
    fn open_interval(&self) -> Option<OpenInterval> {
        let (start, begins) = self.open_quarter.filter(|_| self.goes_by(SAFE_DEFAULTS_SINCE))?;
        let clock = self.counters.wall.filter(|_| self.clock_set_at() <= Some(start))?;
        let corrected = ClusterTime(clock.at.0.next_multiple_of(1_000));
        let end = moment_of(clock, begins.0 + INTERVAL_MS).max(corrected);
        Some(OpenInterval { start, start_by_clock: moment_of(clock, begins.0), end, corrected })
    }

    /// When the present era began, if it is not the first.
    #[must_use]
    pub fn clock_set_at(&self) -> Option<ClusterTime> {
        self.former_clocks.last().map(|clock| clock.at)
    }

    fn era(&self, number: usize) -> Era {
        let (before, from) = self.former_clocks.split_at(number);
        Era {
            began: before.last().map(|clock| clock.at),
            clock: from.first().copied().or(self.counters.wall),
        }
    }

    fn era_at(&self, at: ClusterTime) -> Era {
        self.era(self.former_clocks.partition_point(|clock| clock.at <= at))
    }

    /// The beginning of the running interval.
    #[must_use]
    pub fn interval(&self) -> ClusterTime {
        self.interval_at(self.counters.now)
    }

    /// Up to when the running interval counts what agents are still doing. Beginnings are whole seconds, so for less than a
    /// second the next interval has begun although this one still runs.
    #[must_use]
    pub fn counted_until(&self) -> ClusterTime {
        let now = self.counters.now;
        if self.goes_by(SAFE_DEFAULTS_SINCE) {
            now.min(self.interval_end(self.interval()))
        } else {
            now
        }
    }

    /// The beginning of the interval that a time is in. A correction of the clock moves the open interval's end, and not its
    /// beginning, because its figures are stored under that.
    #[must_use]
    pub fn interval_at(&self, at: ClusterTime) -> ClusterTime {
        match self.open_interval() {
            Some(open) if at >= open.end => self.interval_by_clock(at).max(open.corrected),
            Some(open) if at >= open.start => open.start,
            // The clock now says that the quarter began earlier, but the interval before has counted that time.
            Some(OpenInterval { start_by_clock, .. })
                if at >= start_by_clock && self.clock_set_at() < Some(start_by_clock) =>
            {
                self.interval_by_clock(ClusterTime(start_by_clock.0.saturating_sub(1)))
            }
            _ => self.interval_by_clock(at),
        }
    }

    fn interval_by_clock(&self, at: ClusterTime) -> ClusterTime {
        let era = self.era_at(at);
        let Some(clock) = era.clock else {
            return era.began.unwrap_or_else(|| interval_of(at));
        };
        let exact = ClusterTime(at.0.saturating_sub(reading_ms(clock, at) % INTERVAL_MS));
        // Clocks are corrected all the time, and a quarter shall have one beginning: in whole seconds.
        let rounded = ClusterTime(exact.0 / 1_000 * 1_000);
        match era.began {
            None => rounded,
            Some(began) if exact <= began => began,
            // Rounding must not give an era's second interval the beginning of its first.
            Some(began) => rounded.max(began + Millis(1)),
        }
    }

    /// The beginning of the interval before the one with this beginning.
    pub(super) fn interval_before(&self, start: ClusterTime) -> ClusterTime {
        match self.clock_set_at() {
            Some(_) => self.interval_at(start - Millis(1)),
            None => start - Millis(INTERVAL_MS),
        }
    }

    /// When the quarter of an interval is over. The first interval of an era begins in the middle of one.
    #[must_use]
    pub fn interval_end(&self, start: ClusterTime) -> ClusterTime {
        if let Some(open) =
            self.open_interval().filter(|open| open.start == start && start < open.end)
        {
            return self.interval_at(open.end);
        }
        let latest = start + Millis(INTERVAL_MS);
        let is_first = self.era_at(start).began.unwrap_or(ClusterTime(0)) == start;
        let next = self.interval_at(latest);
        if is_first && next > start { next } else { latest }
    }

    /// The quarter of an hour in which an interval began; `None` while nobody has said what time it is.
    #[must_use]
    pub fn quarter_of(&self, start: ClusterTime) -> Option<UtcMillis> {
        let era = self.era_at(start);
        let is_first = era.began.unwrap_or(ClusterTime(0)) == start;
        let early_ms = if is_first { 0 } else { INTERVAL_OFF_MS };
        Some(UtcMillis((reading_ms(era.clock?, start) + early_ms) / INTERVAL_MS * INTERVAL_MS))
    }

    /// The first moment at which the clock said this or more; `None` while nobody has said what time it is.
    #[must_use]
    pub fn first_moment_of(&self, utc: UtcMillis) -> Option<ClusterTime> {
        let era = self.era(self.former_clocks.iter().take_while(|clock| clock.utc <= utc).count());
        let clock = era.clock?;
        let moment = moment_of(clock, utc.0);
        Some(era.began.map_or(moment, |began| moment.max(began)))
    }
}
