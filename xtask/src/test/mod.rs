//! `cargo xtask check`, `test` and `long`: reads the options, and runs the steps that they ask for.

mod change;
mod failures;
mod job;
mod leftovers;
mod nextest;
mod options;
mod promises;
mod report;
mod rotation;
mod steps;
mod suites;

use std::{
    thread,
    time::{Duration, Instant},
};

use failures::{FailedSteps, Failures, TestId};
use job::{Job, Run};
use options::{Options, Selection};
use report::{Ending, Outcome};
pub(crate) use suites::{CHECK, LONG, PAUSES, TEST};
use suites::{Lane, Stage, Step, Suite};

use crate::{
    Consent,
    run::{self, Failure},
    setup,
};

/// Runs a suite, or the part of it that the options name.
pub(crate) fn run(suite: &Suite, consent: Consent, words: &[&str]) -> Result<(), Failure> {
    let options = Options::read(suite, words)?;
    if options.selection == Selection::List {
        for Step { name, budget_s, what, .. } in suite.steps() {
            println!("{name:<9} {budget_s:>5} s  {what}");
        }
        return Ok(());
    }
    let began = Instant::now();
    leftovers::end()?;
    let mut run = Run::new(&options, consent)?;
    let whole = |name: &str| (name.to_owned(), Vec::new());
    let wanted: FailedSteps = match &options.selection {
        Selection::Steps(names) => names.iter().copied().map(whole).collect(),
        Selection::Failed => {
            let Failures { seed, mut steps } = Failures::read(suite.name)?;
            steps.retain(|name, _| suite.has_step(name));
            if steps.is_empty() {
                return Err(Failure::usage("no step of this command failed in the last run"));
            }
            run.seed = seed;
            steps
        }
        Selection::Package(package) => {
            setup::run(consent, setup::For::Tests)?;
            return steps::one_package(&Job::new(&run, Lane::Waiting, Vec::new()), package);
        }
        Selection::All | Selection::List => {
            suite.steps().filter(|step| (step.is_due)(&run)).map(|step| whole(step.name)).collect()
        }
    };
    println!("The budget of this command is {} minutes, with a warm cache.", suite.budget_minutes);
    setup::run(consent, setup::For::Tests)?;
    println!("TANDEM_SEED={} replays the random tests of this run", run.seed);
    let outcomes = run_stages(suite.stages, &run, &wanted);
    // A cargo that was broken off leaves its compilers running.
    leftovers::end_own()?;
    report::show_and_keep(suite, &outcomes, began.elapsed())?;
    let open = report::not_passed(&outcomes, &wanted);
    let failures = Failures { seed: run.seed, steps: open.clone() };
    match Failures::read(suite.name) {
        Ok(earlier) => failures.after(earlier, &wanted).write(suite.name)?,
        // There has been no run yet, or its file is damaged.
        Err(_) => failures.write(suite.name)?,
    }
    if open.is_empty() {
        return Ok(());
    }
    Err(Failure::new(format!(
        "these steps have not passed: {}. The option --failed repeats only what failed, with the same seed",
        Vec::from_iter(open.into_keys()).join(", ")
    )))
}

fn run_stages(stages: &'static [Stage], run: &Run, wanted: &FailedSteps) -> Vec<Outcome> {
    let is_wanted = |step: &Step| wanted.contains_key(step.name);
    let mut outcomes = Vec::new();
    for (index, stage) in stages.iter().enumerate() {
        match stage {
            Stage::Build(build) => {
                if !stages[index..].iter().flat_map(Stage::steps).any(is_wanted) {
                    break;
                }
                let outcome = run_step(build, run, Vec::new());
                let has_failed = matches!(outcome.ending, Ending::Failed(_));
                outcomes.push(outcome);
                if has_failed {
                    break;
                }
            }
            Stage::Lanes(steps) => thread::scope(|scope| {
                let lanes = [Lane::Waiting, Lane::Computing].map(|lane| {
                    let steps = steps.iter().filter(|step| step.lane == lane && is_wanted(step));
                    let steps: Vec<&Step> = steps.collect();
                    scope.spawn(move || run_lane(&steps, run, wanted))
                });
                for lane in lanes {
                    outcomes.extend(lane.join().expect("no step panics"));
                }
            }),
        }
    }
    outcomes
}

fn run_lane(steps: &[&'static Step], run: &Run, wanted: &FailedSteps) -> Vec<Outcome> {
    if run.time_left().is_none_or(|left| left.is_zero()) {
        return steps.iter().map(|step| run_step(step, run, wanted[step.name].clone())).collect();
    }
    let mut outcomes = Vec::new();
    let mut pieces = Vec::new();
    for step in steps {
        match rotation::pieces_of(step, run) {
            Ok(more) => pieces.extend(more),
            Err(failure) => outcomes.push(Outcome::without_tests(step, Ending::Failed(failure))),
        }
    }
    let mut queue = rotation::order(pieces, &run.change, run.turn);
    let time_left = || run.time_left().unwrap_or(Duration::MAX);
    while let Some((step, tests)) = rotation::next_batch(&mut queue, time_left()) {
        outcomes.push(run_step(step, run, tests));
    }
    outcomes
}

/// Runs a step, or only some of its tests.
fn run_step(step: &'static Step, run: &Run, only: Vec<TestId>) -> Outcome {
    if run.time_left() == Some(Duration::ZERO) {
        return Outcome::without_tests(step, Ending::LeftOut(only));
    }
    run::step(&format!("{}: {}", step.name, step.what));
    let began = Instant::now();
    let mut job = Job::new(run, step.lane, only);
    let result = (step.run)(&mut job);
    let Job { only, mut tests, .. } = job;
    let ending = match result {
        Ok(()) => Ending::Passed,
        Err(failure) if run.is_broken_off() => Ending::after_break_off(failure, only, &mut tests),
        Err(failure) => Ending::Failed(failure),
    };
    Outcome { step, took: began.elapsed(), ending, tests }
}
