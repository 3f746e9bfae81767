//! What callers hear.

pub mod play;
pub mod speech;
