//! The files that planners bring: a former system's history, Asterisk's queue log, and shifts.

mod amounts;
pub(crate) mod columns;
pub mod history;
pub mod queue_log;
pub mod shifts;
#[cfg(test)]
mod tests;
pub(crate) mod times;

use jiff::{Timestamp, tz::TimeZone};

pub use self::times::DateOrder;

/// What a file does not say itself.
#[derive(Debug, Clone)]
pub struct Reading {
    /// That of times without an offset.
    pub zone: TimeZone,
    pub dates: Option<DateOrder>,
    pub now: Timestamp,
}

/// A cell as a message shows it.
pub(crate) fn quoted(cell: &str) -> String {
    const SHOWN_BYTES: usize = 60;
    format!("{:?}", &cell[..cell.floor_char_boundary(SHOWN_BYTES)])
}

pub(crate) fn utc_ms(at: Timestamp) -> u64 {
    u64::try_from(at.as_millisecond()).unwrap_or(0)
}
