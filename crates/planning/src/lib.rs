//! Planning: what will come, how many agents it needs, and whether the shifts are kept.
//!
//! [`forecast`] turns a queue's [`history`] into expected contacts. [`staffing`] finds their need by [`erlang`], and lets the
//! real queue play them. [`cover`] counts the shift patterns that meet a need, and [`adherence`] compares shifts with work.
//! Nothing here is stored or replicated, so it may change in any release.

pub mod adherence;
pub mod cover;
pub mod erlang;
pub mod forecast;
pub mod history;
pub mod spans;
pub mod staffing;
pub mod time;
