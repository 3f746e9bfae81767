//! Consensus: the shell around openraft, the store and the replicated machine.
//!
//! ```text
//!  proposer ──▶ (leader's) batcher ──▶ openraft ──▶ store ──▶ machine ──▶ observer ──▶ edge, life
//! ```
//!
//! What a command means is in `crates/cluster`; how entries reach the disk, in `raft-store`.

mod acknowledged;
mod attempt;
pub mod awake;
pub mod batcher;
mod beats;
pub mod clock;
pub mod clocks;
mod codec;
#[cfg(feature = "next")]
pub(crate) mod coming;
pub mod core;
pub mod distance;
pub mod door;
pub(crate) mod draining;
mod ended;
pub mod fitness;
pub mod followers;
mod history;
mod horizon;
pub mod identity;
mod interruptions;
mod joining;
pub mod leader;
pub(crate) mod leadership;
pub mod lease;
pub mod life;
mod looks;
pub mod machine;
pub mod member;
pub mod network;
pub mod observer;
mod pace;
pub mod peer_service;
pub mod peers;
pub mod proposer;
pub mod pulse;
pub mod quorum;
pub(crate) mod refound;
pub(crate) mod removal;
mod reserved;
mod retention;
pub(crate) mod roles;
mod scrub;
pub mod server;
mod snapshots;
pub mod way_out;
