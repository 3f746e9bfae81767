//! What callers hear.

pub mod first_set;
pub mod play;
pub mod speech;
