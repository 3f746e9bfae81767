//! What a node tells of itself: its log, its metrics and health over HTTP, and traces for a collector.
//!
//! The server and the way to declare a metric are shared with the relay (`common/src/telemetry`).

mod center;
pub mod log;
pub(crate) mod otlp;
mod own;
mod probe;
mod reference;
mod totals;

pub(crate) use probe::Probe;
pub use reference::reference;
