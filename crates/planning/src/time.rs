//! Quarters of an hour, and days as people's clocks show them. Time zones end before this crate.

use std::ops::Range;

/// The quarters that a clock shows in a day.
pub const SLOTS: usize = 96;
pub const QUARTER_MS: u64 = 900_000;
pub const QUARTER_S: f64 = 900.0;

/// A quarter of an hour, counted from the beginning of 1970 in UTC.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct Quarter(pub u32);

impl Quarter {
    /// The quarter that a moment is in.
    #[must_use]
    pub fn at(utc_ms: u64) -> Self {
        Self(u32::try_from(utc_ms / QUARTER_MS).unwrap_or(u32::MAX))
    }

    #[must_use]
    pub const fn utc_ms(self) -> u64 {
        self.0 as u64 * QUARTER_MS
    }

    #[must_use]
    pub const fn plus(self, quarters: usize) -> Self {
        Self(self.0.saturating_add(quarters as u32))
    }

    #[must_use]
    pub const fn days_before(self, days: u32) -> Self {
        Self(self.0.saturating_sub(days * SLOTS as u32))
    }

    /// How many quarters it comes after an earlier one.
    #[must_use]
    pub const fn since(self, earlier: Self) -> usize {
        self.0.saturating_sub(earlier.0) as usize
    }
}

/// Each quarter of a stretch.
pub fn each(stretch: &Range<Quarter>) -> impl Iterator<Item = Quarter> + Clone + use<> {
    (stretch.start.0..stretch.end.0).map(Quarter)
}

/// A date, counted from 1 January 1970.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Date(pub i32);

impl Date {
    /// From Monday, 0.
    #[must_use]
    pub const fn weekday(self) -> usize {
        (self.0 + 3).rem_euclid(7) as usize
    }
}

/// Some of a day's slots, as bits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Slots(u128);

impl Slots {
    pub const ALL: Self = Self((1 << SLOTS) - 1);

    #[must_use]
    pub const fn has(self, slot: usize) -> bool {
        self.0 >> slot & 1 == 1
    }

    #[must_use]
    pub const fn is_empty(self) -> bool {
        self.0 == 0
    }

    pub const fn add(&mut self, slot: usize) {
        self.0 |= 1 << slot;
    }
}

impl FromIterator<usize> for Slots {
    fn from_iter<I: IntoIterator<Item = usize>>(slots: I) -> Self {
        Self(slots.into_iter().fold(0, |bits, slot| bits | 1 << slot))
    }
}

/// A day in a queue's time zone. A *slot* is a quarter as the clock shows it, from 0 at midnight.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Day {
    pub date: Date,
    pub month: u8,
    /// From 1.
    pub of_month: u8,
    /// The days of its month that follow it.
    pub left_in_month: u8,
    pub first: Quarter,
    /// The slot of each of its quarters. When summer time begins some are missing, and when it ends some come twice.
    pub slots: Vec<u8>,
    pub open: Slots,
    /// The calendar names this date.
    pub is_holiday: bool,
}

impl Day {
    #[must_use]
    pub fn end(&self) -> Quarter {
        self.first.plus(self.slots.len())
    }

    /// Its quarters with their slots.
    pub fn quarters(&self) -> impl Iterator<Item = (Quarter, usize)> {
        self.slots.iter().enumerate().map(|(at, slot)| (self.first.plus(at), usize::from(*slot)))
    }
}
