//! Tests of the laboratory on a real kernel. They need root.
#![allow(clippy::unwrap_used, clippy::panic, reason = "helpers of tests fail like tests")]

mod disk;
mod machine;
mod network;
