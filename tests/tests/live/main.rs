//! Real clusters on this machine: processes that are killed, phones and callers that judge.
#![allow(clippy::unwrap_used, clippy::panic, reason = "tests")]
// The compiler follows the state of a cluster through deeply nested futures.
#![recursion_limit = "256"]

mod access;
mod bundle;
mod callbacks;
mod calls;
mod channels;
mod configuration;
mod console;
mod conversations;
mod disks;
mod documents;
mod doors;
mod drills;
mod events;
mod figures;
mod flows;
mod forms;
mod history;
mod keys;
mod laboratory;
mod losses;
mod maintenance;
mod many_agents;
mod members;
mod monitoring;
mod numbers;
mod outages;
mod oversize;
mod pages;
mod partitions;
mod past_contacts;
mod planning;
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
