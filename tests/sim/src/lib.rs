//! Deterministic simulation of Tandem: nodes, phones, callers, relays, network, disks and clocks as
//! one value, driven by one seed in virtual time. No thread, clock or file is in this library.
//!
//! Where to look: [`world`] is what there is, and how it moves; [`raft`] what a log may do; [`judge`]
//! what must hold behind every entry; [`plan`] what happens in a run, from a seed or a file, its
//! liveness phase and its report; `mutants`
//! (feature `planted`) which judge catches a fault that is planted on purpose.

pub mod judge;
#[cfg(feature = "planted")]
pub mod mutants;
pub mod plan;
pub mod raft;
pub mod world;
