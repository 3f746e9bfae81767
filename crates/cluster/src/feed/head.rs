//! The feed's one row in the state, which numbers the records.
//!
//! A stored number has two parts. Its lower 40 bits count the records. The bits above tell the latest restore or recovery:
//! they hold its minute, or only count such foundings while the cluster may go back to release 0.4.0. Two clusters that are
//! founded on one backup know nothing of each other, so only the time can keep their numbers apart.

use serde::{Deserialize, Serialize};
use tandem_routing::time::UtcMillis;

use crate::{ids::TenantId, machine::Machine, rows::rows};

/// A restore or a recovery adds this to the numbers of records. The former cluster may have gone on without the founding
/// state's knowledge, and consumers skip the numbers that they have seen.
const NUMBERS_PASSED: u64 = 1 << 40;
/// The minutes of foundings count from the beginning of 2025.
const MINUTES_FROM: UtcMillis = UtcMillis(1_735_689_600_000);
/// A lower value is a count of foundings, and no minute.
const MINUTE_MIN: u64 = 1 << 19;
/// This is in 2056, and leaves room for 8,192 further foundings.
const MINUTE_MAX: u64 = (1 << 24) - 8_192;
/// What each minute adds to the number of an event. No cluster has as many events in a minute.
const NUMBERS_PER_MINUTE: u64 = 1 << 28;

// JavaScript reads numbers exactly up to 2^53.
const _: () = assert!(event_number(u64::MAX) < 1 << 53);

/// The number that consumers see for the record with this stored number.
#[must_use]
pub const fn event_number(stored: u64) -> u64 {
    let minute = stored / NUMBERS_PASSED;
    if minute < MINUTE_MIN {
        return stored;
    }
    minute * NUMBERS_PER_MINUTE + records_before(stored)
}

/// How many records come before the one with this number. That is the number without what foundings have added.
#[must_use]
pub const fn records_before(number: u64) -> u64 {
    number % NUMBERS_PASSED
}

/// Up to where the feed goes: one row of the state, so that a node which lacks rows of the history knows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct FeedHead {
    /// The last entry with records; 0 before the first.
    pub index: u64,
    /// The number of the next record. [`records_before`] makes a count of it.
    pub records: u64,
}

rows! {
    FeedHead by (): |_row| (TenantId::CLUSTER, ()), |()| [0_u8; 0];
}

impl Machine {
    /// Up to where the feed goes.
    #[must_use]
    pub fn feed_head(&self) -> FeedHead {
        self.feed_head.get(&()).copied().unwrap_or_default()
    }

    /// An entry ends after its last command, so the row is committed here.
    pub(super) fn move_feed_head(&mut self, head: FeedHead) {
        self.feed_head.insert(head);
        self.feed_head.commit();
    }

    /// Adds to this state, a backup, what the foundings of a later one have added to its numbers. That one may have been
    /// restored from the same backup. [`Self::refounded`] follows.
    pub fn learn_event_numbers(&mut self, later: &Self) {
        let added = |state: &Self| state.feed_head().records / NUMBERS_PASSED * NUMBERS_PASSED;
        let (head, missing) = (self.feed_head(), added(later).saturating_sub(added(self)));
        if missing > 0 {
            self.feed_head.insert(FeedHead { records: head.records + missing, ..head });
        }
    }

    /// Lets the numbers pass those of every cluster that was founded in an earlier minute. Call it between
    /// [`Self::note_restore`] and [`Self::refounded`].
    pub fn date_event_numbers(&mut self, utc: UtcMillis) {
        // Release 0.4.0 would show the stored number, which is too large for JavaScript.
        let may_go_back = !self.has_safe_access() && !self.awaits_confirmation();
        if may_go_back {
            return;
        }
        let minute = (utc.0.saturating_sub(MINUTES_FROM.0) / 60_000).clamp(MINUTE_MIN, MINUTE_MAX);
        let head = self.feed_head();
        let dated = minute * NUMBERS_PASSED + records_before(head.records);
        self.feed_head.insert(FeedHead { records: head.records.max(dated), ..head });
    }

    /// Lets the numbers of a newly founded cluster begin above all that the former one has given out.
    pub(crate) fn pass_former_event_numbers(&mut self) {
        // Release 0.4.0 takes the jump for a gap, which is less harm than a receiver that skips new events.
        let head = self.feed_head();
        self.feed_head.insert(FeedHead { records: head.records + NUMBERS_PASSED, ..head });
    }
}
