//! Real clusters on this machine: processes that are killed, phones and callers that judge.
#![allow(clippy::unwrap_used, clippy::panic, reason = "tests")]

mod callbacks;
mod calls;
mod channels;
mod configuration;
mod conversations;
mod disks;
mod documents;
mod doors;
mod events;
mod figures;
mod flows;
mod laboratory;
mod losses;
mod maintenance;
mod members;
mod monitoring;
mod numbers;
mod pages;
mod prompts;
mod quorum;
mod readings;
mod rebalance;
mod recovery;
mod released;
mod scenarios;
mod settings;
mod sipp;
mod support;
mod surface;
mod takes_calls;
mod telemetry;
mod trunks;
mod upgrade;
mod warnings;
