//! Tests of the replicated state machine: commands go in, and rows, replies and effects come out.
#![allow(clippy::unwrap_used, clippy::panic, reason = "tests")]

mod access;
mod agents_gone;
mod alerts;
mod alone;
mod bounds;
mod callbacks;
mod campaigns;
mod common;
mod configuration;
mod conversations;
mod conversion;
mod drill_runner;
mod drills;
mod duty;
mod emergencies;
mod feed;
mod histories;
mod inherited;
mod legs;
mod machine;
mod node_states;
mod outages;
mod parties;
mod planning;
mod promises;
mod prompts;
mod refounding;
mod refusals;
mod registers;
mod samples;
mod storage;
mod teams;
mod trunks;
