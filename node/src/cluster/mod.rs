//! The cluster side of a node: Raft, the store and the replicated state machine.
//!
//! A command takes this path:
//!
//! ```text
//!  proposer ──▶ (leader's) batcher ──▶ openraft ──▶ store ──▶ machine ──▶ observer ──▶ edge, tasks
//! ```
//!
//! Each part imports only parts in the rows below its own. A house test refuses import cycles.
//!
//! ```text
//!  server
//!  tasks      status      alone
//!  members    upgrade
//!  storage
//!  consensus
//!  transport
//!  replica    liveness
//! ```
//!
//! `crates/cluster` defines what a command means, and `raft-store` how entries reach the disk.

pub mod alone;
pub mod consensus;
pub mod liveness;
pub(crate) mod members;
pub mod replica;
pub mod server;
pub(crate) mod status;
pub(crate) mod storage;
pub(crate) mod tasks;
pub mod transport;
pub mod upgrade;
