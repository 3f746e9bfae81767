//! What the steps of a run share, and how a step starts programs.

use std::{
    env,
    hash::{BuildHasher, RandomState},
    path::PathBuf,
    process::Command,
    sync::OnceLock,
    time::{Duration, Instant},
};

use super::{
    change::Change,
    failures::TestId,
    leftovers,
    nextest::TestResult,
    options::{Options, Seeds},
    suites::Lane,
};
use crate::{
    Consent,
    run::{self, Failure},
};

/// The seed that `tandem-seed` takes by itself, so that a plain `cargo test` plays the same cases.
const FIXED_SEED: u64 = 1;
/// What still runs so long after the last start is broken off. It is longer than nextest lets a live test hang.
const OVERTIME: Duration = Duration::from_secs(15 * 60);

/// Something that the first step to need it builds for all.
pub(super) type BuiltOnce = OnceLock<Result<PathBuf, Failure>>;

/// One run of a command.
pub(super) struct Run {
    pub(super) consent: Consent,
    pub(super) seeds: Seeds,
    pub(super) seed: u64,
    /// The count of commits, which moves the rotation on.
    pub(super) turn: u64,
    pub(super) change: Change,
    /// Parts of the names of the tests that were asked for.
    pub(super) names: Vec<String>,
    pub(super) live_tests: BuiltOnce,
    pub(super) unit_tests: BuiltOnce,
    pub(super) planted_copy: BuiltOnce,
    pub(super) production_programs: BuiltOnce,
    /// What tells this run's processes from those of other runs.
    mark: String,
    /// Nothing is started after this moment.
    last_start: Option<Instant>,
}

impl Run {
    pub(super) fn new(options: &Options<'_>, consent: Consent) -> Result<Self, Failure> {
        let seed = match options.seeds {
            Seeds::Fixed => FIXED_SEED,
            Seeds::Fresh => RandomState::new().hash_one(()) >> 16,
        };
        let limit = options.minutes.map(|minutes| Duration::from_secs(u64::from(minutes) * 60));
        Ok(Self {
            consent,
            seeds: options.seeds,
            seed: number_from("TANDEM_SEED")?.unwrap_or(seed),
            // Sources without git have no commits.
            turn: number_from("TANDEM_TURN")?.or_else(run::commit_count).unwrap_or(0),
            change: Change::since(options.since)?,
            names: options.names.iter().map(|name| (*name).to_owned()).collect(),
            live_tests: OnceLock::new(),
            unit_tests: OnceLock::new(),
            planted_copy: OnceLock::new(),
            production_programs: OnceLock::new(),
            mark: leftovers::this_run()?,
            last_start: limit.map(|limit| Instant::now() + limit),
        })
    }

    /// For how long more may be started, if the run has a limit.
    pub(super) fn time_left(&self) -> Option<Duration> {
        Some(self.last_start?.saturating_duration_since(Instant::now()))
    }

    fn until_break_off(&self) -> Option<Duration> {
        Some((self.last_start? + OVERTIME).saturating_duration_since(Instant::now()))
    }

    pub(super) fn is_broken_off(&self) -> bool {
        self.until_break_off() == Some(Duration::ZERO)
    }
}

fn number_from(variable: &str) -> Result<Option<u64>, Failure> {
    let Some(given) = env::var_os(variable) else { return Ok(None) };
    let given = given.to_string_lossy();
    let wrong = format!("{variable} is {given:?}; give a number, as a test run prints it");
    given.parse().map(Some).map_err(|_| Failure::usage(wrong))
}

/// What a step is told, and what it reports.
pub(super) struct Job<'a> {
    pub(super) run: &'a Run,
    pub(super) lane: Lane,
    /// The tests to run; all of the step's tests if it is empty.
    pub(super) only: Vec<TestId>,
    pub(super) tests: Vec<TestResult>,
}

impl<'a> Job<'a> {
    pub(super) fn new(run: &'a Run, lane: Lane, only: Vec<TestId>) -> Self {
        Self { run, lane, only, tests: Vec::new() }
    }

    /// Gives a command the run's seed, mark and limit of time, and the lane's priority.
    pub(super) fn prepare(&self, mut command: Command) -> Command {
        let seed = self.run.seed.to_string();
        command.env("TANDEM_SEED", &seed).env("PROPTEST_RNG_SEED", &seed);
        command.env("TANDEM_TURN", self.run.turn.to_string());
        command.env(leftovers::STARTED_BY, &self.run.mark);
        if self.lane == Lane::Computing {
            // The store's tests sync thousands of files, behind which the logs of live clusters would wait.
            command.envs(run::folder_in_memory().map(|folder| ("TMPDIR", folder)));
            command = run::through("chrt", &["--idle", "0"], &command);
        }
        if let Some(left) = self.run.until_break_off() {
            let seconds = (left.as_secs() + 1).to_string();
            command = run::through("timeout", &["--foreground", &seconds], &command);
        }
        command
    }

    /// A cargo with these arguments, for this job.
    pub(super) fn cargo(&self, arguments: &[&str]) -> Result<Command, Failure> {
        let mut command = self.prepare(run::cargo_command()?);
        command.args(arguments);
        Ok(command)
    }
}
