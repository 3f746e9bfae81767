//! The laboratory: a real cluster on this machine, faults, and checkers that judge by what callers
//! and agents experienced.
//!
//! - [`cluster`]: the cluster's processes and its API;
//! - [`center`]: queues, agents and their phones;
//! - [`faults`]: what is done to the cluster, with the moments at which it was done and seen;
//! - [`record`]: gathers what phones experience, and [`evidence`] adds the log's order;
//! - [`history`]: what clients of the API asked and were told;
//! - [`check`]: the checkers, pure functions over evidence and histories;
//! - [`targets`]: when a missed time fails a run;
//! - [`scene`]: callers, agents and what is seen of them;
//! - [`demo`]: the demo, from an empty folder to its result;
//! - [`scenario`]: what is broken and what must hold, from a short text, and its run;
//! - [`soak`]: a carrier's center that runs for a long time, while things fail;
//! - [`report`]: a run as an HTML page.
//!
//! Nodes and relays are processes like anybody else's: killed, frozen and started again by their
//! own process ids, asked through the public API only. What people hear comes from `tandem-phone`,
//! which shares no code with the product.

pub mod center;
pub mod check;
pub mod cluster;
pub mod demo;
pub mod evidence;
pub mod faults;
mod folder;
pub mod history;
pub mod limits;
mod ports;
mod pressure;
pub mod report;
pub mod scenario;
pub mod scene;
pub mod soak;
pub mod targets;
pub mod tls;

pub use tandem_drill::record;
use tandem_rpc as rpc;
