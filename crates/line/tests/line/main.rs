//! What a browser sends goes in, and what the relay makes of it is checked.
#![allow(clippy::unwrap_used, reason = "tests")]

mod checks;
mod cipher;
mod offers;
mod paths;
