//! What callers hear.
//!
//! [`graph`] is a call flow, [`check`] finds what is wrong with one, and [`walk`] takes one caller through it and leaves
//! a [`trail`]. [`speech`] makes sentences of prompts, and [`play`] is what a relay is told.

pub mod check;
pub mod first_set;
mod grammar;
pub mod graph;
pub mod limits;
pub mod play;
pub mod speech;
pub mod trail;
pub mod walk;
