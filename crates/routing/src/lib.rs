//! The queue of Tandem: who talks to whom.
//!
//! One value, [`state::State`], holds sites, queues, agents, contacts and offers as rows;
//! [`state::State::apply`] carries one command out. It cannot fail, wait, read a clock or draw a
//! number, so that every node that applies the same log has the same state. This crate knows
//! neither SIP nor Raft nor media: legs, bindings and nodes are put beside it by `tandem-cluster`.
//!
//! Where to look: rules of matching in `matching`; what a command does in `apply/`; the entities
//! and their states in [`entity`]; the invariants in [`invariants`]; the slow, obvious judge that
//! must agree on every history in `tests/naive`.

pub mod command;
pub mod digest;
pub mod encode;
pub mod entity;
pub mod explain;
pub mod ids;
pub mod invariants;
pub mod limits;
pub mod name;
pub mod preview;
pub mod requirement;
pub mod row_map;
pub mod rules;
pub mod state;
pub mod strategy;
pub mod table;
pub mod time;

mod apply;
mod index;
mod matching;
pub mod reach;

pub use apply::{AgentPhone, CallerLeg, Hold};

// The unit tests share the naive model with the scenarios, where this crate has its outside name.
#[cfg(test)]
extern crate self as tandem_routing;
#[cfg(test)]
#[path = "../tests/naive/mod.rs"]
#[allow(dead_code, reason = "the scenarios use the rest")]
mod naive;
#[cfg(test)]
mod test_center;
