//! The loops that every member runs: registration and lease renewal, the leader's work, Raft's timers, and measurements.
//!
//! `server` starts them.

mod calendars;
pub(crate) mod health_check;
pub(super) mod heartbeats;
pub(super) mod leader;
pub(crate) mod outbound_trunk;
pub(super) mod raft_exit;
pub(crate) mod registration;
pub(super) mod renewal;
pub(super) mod round_trip_probe;
pub(super) mod schedules;
mod wakeups;
pub(crate) mod web_address;
