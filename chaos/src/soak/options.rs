//! The command line of a soak.

use std::path::PathBuf;

use clap::{Args, value_parser};

use super::faults::Kind;

/// What a soak is asked to do. The defaults are the reference center.
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Exit codes: 0 everything held; 1 the laboratory failed; 2 wrong arguments; 3 something was\nviolated.\n\nExamples:\n  cargo xtask soak --minutes 10\n  cargo xtask soak --tenants 4 --recorded-tenants 1 --talk-s 30 --fault site --fault-every-s 60"
)]
pub struct Options {
    /// For how long callers arrive.
    #[arg(long, value_name = "N", default_value_t = 90, value_parser = value_parser!(u64).range(1..=1_440))]
    pub(super) minutes: u64,
    /// The center's size. Each tenant has 50 agents, 10 queues, a console, and 39 calls at once.
    #[arg(long, value_name = "N", default_value_t = 100, value_parser = value_parser!(u64).range(1..=100))]
    pub(super) tenants: u64,
    /// So many of them carry all their audio and are recorded. The others send one packet in five seconds.
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = value_parser!(u64).range(0..=100))]
    pub(super) recorded_tenants: u64,
    /// The average length of a conversation. Shorter calls arrive more often.
    #[arg(long, value_name = "SECONDS", default_value_t = 300, value_parser = value_parser!(u64).range(10..=1_800))]
    pub(super) talk_s: u64,
    /// The time from one fault to the next. The first comes when the center is full.
    #[arg(long, value_name = "SECONDS", default_value_t = 150, value_parser = value_parser!(u64).range(30..=86_400))]
    pub(super) fault_every_s: u64,
    /// Only faults of this kind, instead of all kinds.
    #[arg(long, value_enum)]
    pub(super) fault: Option<Kind>,
    /// Draws the faults and the calls.
    #[arg(long, default_value_t = 1, env = "TANDEM_SEED")]
    pub(super) seed: u64,
    /// Folder for the run; ~/.local/state/tandem/soak when not given.
    #[arg(long, value_name = "DIR")]
    pub(super) dir: Option<PathBuf>,
    /// Folder with the programs tandem and tandem-relay; beside this program when not given.
    #[arg(long, value_name = "DIR", env = "TANDEM_PROGRAMS")]
    pub(super) programs: Option<PathBuf>,
    /// Plays the people of this city for a soak that runs.
    #[arg(long, hide = true)]
    pub(super) city: Option<usize>,
}

impl Options {
    pub(super) const fn length_ms(&self) -> u64 {
        self.minutes * 60_000
    }

    pub(super) const fn talk_ms(&self) -> u64 {
        self.talk_s * 1_000
    }

    pub(super) const fn is_recorded(&self, tenant: u64) -> bool {
        tenant < self.recorded_tenants
    }
}
