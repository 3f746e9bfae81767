//! Call flows and announcements, as real phones hear them.
//!
//! The phones correlate every packet with the prompts that `tandem prompt play` gives. The tests' own prompts are
//! noise, each another one, so a single missing or repeated packet shows.

mod asking;
mod journeys;
mod kills;
pub(crate) mod program;
mod script;
mod secrets;
mod visitor;
