//! `cargo xtask test` and `cargo xtask long`: runs the steps, and reports each one's time and all failures.

mod failures;
mod leftovers;
mod nextest;
mod steps;

use std::{
    env,
    process::Command,
    sync::Mutex,
    thread,
    time::{Duration, Instant},
};

use failures::{FailedSteps, Failures, TestId};
pub(crate) use steps::{LONG, TEST};
use steps::{Lane, Stage, Step, Suite};

use crate::{
    Consent,
    run::{self, Failure},
    setup,
};

/// What a step is told, and what it reports.
struct Job {
    lane: Lane,
    seed: u64,
    /// What tells this run's processes from those of other runs.
    mark: String,
    /// The tests to repeat; all of the step's tests if it is empty.
    only: Vec<TestId>,
    failed: Vec<TestId>,
}

impl Job {
    /// Gives a command the run's seed and mark, and the lane's priority.
    fn prepare(&self, mut command: Command) -> Command {
        let seed = self.seed.to_string();
        command.env("TANDEM_SEED", &seed).env("PROPTEST_RNG_SEED", &seed);
        command.env(leftovers::STARTED_BY, &self.mark);
        match self.lane {
            Lane::Waiting => command,
            Lane::Computing => {
                // The store's tests sync thousands of files, behind which the logs of live clusters would wait.
                command.envs(run::folder_in_memory().map(|folder| ("TMPDIR", folder)));
                run::at_idle_priority(&command)
            }
        }
    }

    /// A cargo with these arguments, for this job.
    fn cargo(&self, arguments: &[&str]) -> Result<Command, Failure> {
        let mut command = self.prepare(run::cargo_command()?);
        command.args(arguments);
        Ok(command)
    }
}

struct Outcome {
    step: &'static str,
    took: Duration,
    result: Result<(), Failure>,
    failed: Vec<TestId>,
}

/// Runs a suite, or the part of it that the options name.
pub(crate) fn run(suite: &Suite, consent: Consent, options: &[&str]) -> Result<(), Failure> {
    leftovers::end()?;
    let mark = leftovers::this_run()?;
    let stages = suite.stages;
    let steps = || stages.iter().flat_map(Stage::steps);
    let is_step = |name: &str| steps().any(|step| step.name == name);
    let (seed, wanted): (u64, FailedSteps) = match options {
        [] => (seed()?, steps().map(|step| (step.name.to_owned(), Vec::new())).collect()),
        ["--only", names] if names.split(',').all(is_step) => {
            (seed()?, names.split(',').map(|name| (name.to_owned(), Vec::new())).collect())
        }
        ["--failed"] => {
            let Failures { seed, mut steps } = Failures::read(suite.name)?;
            steps.retain(|name, _| is_step(name));
            if steps.is_empty() {
                return Err(Failure::usage("no step of this command failed in the last run"));
            }
            (seed, steps)
        }
        ["--package" | "-p", package, filters @ ..] => {
            setup::run(consent, setup::For::Tests)?;
            let job =
                Job { lane: Lane::Waiting, seed: seed()?, mark, only: vec![], failed: vec![] };
            return steps::one_package(&job, package, filters);
        }
        ["--list"] => {
            steps().for_each(|step| println!("{:<11} {}", step.name, step.what));
            return Ok(());
        }
        _ => {
            let options = options.join(" ");
            let names = steps().map(|step| step.name).collect::<Vec<_>>().join(", ");
            return Err(Failure::usage(format!(
                "{options} is not understood; `cargo xtask help` lists the options. The steps are {names}"
            )));
        }
    };
    let began = Instant::now();
    setup::run(consent, setup::For::Tests)?;
    println!("TANDEM_SEED={seed} replays the random tests of this run");
    let outcomes = Mutex::new(Vec::new());
    let run_step = |step: &Step| {
        let only = wanted.get(step.name).cloned().unwrap_or_default();
        let mut job = Job { lane: step.lane, seed, mark: mark.clone(), only, failed: Vec::new() };
        run::step(&format!("{}: {}", step.name, step.what));
        let began = Instant::now();
        let result = (step.run)(&mut job);
        let passed = result.is_ok();
        let outcome =
            Outcome { step: step.name, took: began.elapsed(), result, failed: job.failed };
        outcomes.lock().expect("no step panics while it holds the lock").push(outcome);
        passed
    };
    let is_wanted = |step: &&Step| wanted.contains_key(step.name);
    for (index, stage) in stages.iter().enumerate() {
        if let Stage::Build(build) = stage {
            let mut rest = stages[index..].iter().flat_map(Stage::steps);
            if rest.any(|step| is_wanted(&step)) && !run_step(build) {
                break;
            }
            continue;
        }
        thread::scope(|scope| {
            for lane in [Lane::Waiting, Lane::Computing] {
                let steps =
                    stage.steps().iter().filter(is_wanted).filter(move |step| step.lane == lane);
                scope.spawn(|| {
                    for step in steps {
                        run_step(step);
                    }
                });
            }
        });
    }
    let outcomes = outcomes.into_inner().expect("no step panics while it holds the lock");
    let open = report(outcomes, wanted.clone());
    // Steps that did not run this time keep their failures.
    let mut kept = Failures::read(suite.name).map(|earlier| earlier.steps).unwrap_or_default();
    kept.retain(|name, _| !wanted.contains_key(name));
    kept.extend(open.clone());
    Failures { seed, steps: kept }.write(suite.name)?;
    verdict(&open.into_keys().collect::<Vec<_>>(), began.elapsed())
}

/// Prints the summary, and returns those of the wanted steps that have not passed.
fn report(outcomes: Vec<Outcome>, mut open: FailedSteps) -> FailedSteps {
    println!();
    for Outcome { step, took, result, failed } in outcomes {
        let verdict = if result.is_ok() { "ok" } else { "FAILED" };
        println!("   {step:<11} {verdict:<6} {:>5} s", took.as_secs());
        for TestId { program, name } in &failed {
            println!("      {program} {name}");
        }
        match result {
            Ok(()) => drop(open.remove(step)),
            Err(failure) => {
                if failed.is_empty() {
                    println!("      {}", failure.message);
                }
                open.insert(step.to_owned(), failed);
            }
        }
    }
    open
}

fn verdict(names: &[String], took: Duration) -> Result<(), Failure> {
    if names.is_empty() {
        println!("\nall tests passed in {} s", took.as_secs());
        return Ok(());
    }
    Err(Failure::new(format!(
        "after {} s, these steps have not passed: {}. The option --failed repeats only what failed, with the same seed",
        took.as_secs(),
        names.join(", ")
    )))
}

/// `TANDEM_SEED`, or else a number from the commit, so that each commit tries other cases.
fn seed() -> Result<u64, Failure> {
    if let Some(given) = env::var_os("TANDEM_SEED") {
        let given = given.to_string_lossy();
        let wrong = format!("TANDEM_SEED is {given:?}; give a number, as a test run prints it");
        return given.parse().map_err(|_| Failure::usage(wrong));
    }
    // Sources without git have no commit.
    let from_commit = |commit: String| u64::from_str_radix(commit.get(..12)?, 16).ok();
    Ok(run::commit().and_then(from_commit).unwrap_or(1))
}
