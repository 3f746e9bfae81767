//! What callers hear.

pub mod first_set;
mod grammar;
pub mod play;
pub mod speech;
