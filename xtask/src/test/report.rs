//! The summary of a run: each step beside its budget, the slowest tests, what was left out, and what failed.

use std::{cmp::Reverse, fs, time::Duration};

use super::{
    failures::{FailedSteps, TestId},
    nextest::{TestResult, Verdict},
    suites::{Step, Suite},
};
use crate::run::{self, Failure};

const SLOWEST_SHOWN: usize = 10;

/// What became of a step, or of one batch of its tests.
pub(super) struct Outcome {
    pub(super) step: &'static Step,
    pub(super) took: Duration,
    pub(super) ending: Ending,
    pub(super) tests: Vec<TestResult>,
}

pub(super) enum Ending {
    Passed,
    Failed(Failure),
    /// The time was over before these tests had ended, or the whole step if there are none.
    LeftOut(Vec<TestId>),
}

impl Ending {
    /// Tests that were still running when their step was broken off have not failed. One that failed before still counts.
    pub(super) fn after_break_off(
        failure: Failure,
        mut batch: Vec<TestId>,
        tests: &mut Vec<TestResult>,
    ) -> Self {
        tests.retain(|test| test.verdict != Verdict::Terminated);
        if tests.iter().any(|test| test.verdict == Verdict::Failed) {
            return Self::Failed(failure);
        }
        batch.retain(|id| tests.iter().all(|test| test.id != *id));
        Self::LeftOut(batch)
    }
}

impl Outcome {
    pub(super) fn without_tests(step: &'static Step, ending: Ending) -> Self {
        Self { step, took: Duration::ZERO, ending, tests: Vec::new() }
    }

    fn failed_tests(&self) -> impl Iterator<Item = &TestId> {
        self.tests.iter().filter(|test| test.verdict != Verdict::Passed).map(|test| &test.id)
    }
}

/// The steps that have failed, and those that a failed build has kept from running.
pub(super) fn not_passed(outcomes: &[Outcome], wanted: &FailedSteps) -> FailedSteps {
    let mut open = wanted.clone();
    open.retain(|name, _| outcomes.iter().all(|outcome| outcome.step.name != name));
    for outcome in outcomes.iter().filter(|outcome| matches!(outcome.ending, Ending::Failed(_))) {
        open.entry(outcome.step.name.to_owned())
            .or_default()
            .extend(outcome.failed_tests().cloned());
    }
    open
}

/// Prints the summary. The file is for a run whose output is gone, as that of a CI run that has passed may be.
pub(super) fn show_and_keep(
    suite: &Suite,
    outcomes: &[Outcome],
    took: Duration,
) -> Result<(), Failure> {
    let text = text(suite, outcomes, took);
    print!("{text}");
    let path = run::target_dir()?.join(format!("report-{}.txt", suite.name));
    fs::write(&path, text)
        .map_err(|error| Failure::new(format!("{} cannot be written: {error}", path.display())))
}

fn text(suite: &Suite, outcomes: &[Outcome], took: Duration) -> String {
    let mut tests: Vec<&TestResult> = outcomes.iter().flat_map(|outcome| &outcome.tests).collect();
    tests.sort_by_key(|test| Reverse(test.took));
    let slowest = tests.iter().take(SLOWEST_SHOWN);
    let slowest = slowest.map(|test| format!("{:>5} s  {}", test.took.as_secs(), test.id));
    let steps = suite.steps().flat_map(|step| lines_of_step(step, outcomes));
    let total = line("in all", "", took, suite.budget_minutes * 60);
    let passed = tests.iter().filter(|test| test.verdict == Verdict::Passed).count();
    [
        section("The slowest tests", slowest),
        section("Left out, because the time was over", outcomes.iter().flat_map(left_out)),
        section("Each step, beside its budget", steps.chain([total])),
        format!("\n{passed} passed, {} failed\n", tests.len() - passed),
    ]
    .concat()
}

fn section(heading: &str, lines: impl Iterator<Item = String>) -> String {
    let lines: String = lines.map(|line| format!("   {line}\n")).collect();
    if lines.is_empty() { lines } else { format!("\n{heading}:\n{lines}") }
}

fn left_out(outcome: &Outcome) -> Vec<String> {
    match &outcome.ending {
        Ending::LeftOut(tests) if tests.is_empty() => {
            vec![format!("the step {}", outcome.step.name)]
        }
        Ending::LeftOut(tests) => tests.iter().map(TestId::to_string).collect(),
        Ending::Passed | Ending::Failed(_) => Vec::new(),
    }
}

fn lines_of_step(step: &Step, outcomes: &[Outcome]) -> Vec<String> {
    let batches = || outcomes.iter().filter(|outcome| outcome.step.name == step.name);
    let is_left_out = |batch: &Outcome| matches!(batch.ending, Ending::LeftOut(_));
    if batches().all(is_left_out) {
        return Vec::new();
    }
    let mut verdict = if batches().any(is_left_out) { "in part" } else { "ok" };
    let mut lines = Vec::new();
    for batch in batches() {
        let Ending::Failed(failure) = &batch.ending else { continue };
        verdict = "FAILED";
        lines.extend(batch.failed_tests().map(|test| format!("   {test}")));
        if batch.failed_tests().next().is_none() {
            lines.push(format!("   {}", failure.message));
        }
    }
    let took = batches().map(|batch| batch.took).sum();
    lines.insert(0, line(step.name, verdict, took, step.budget_s));
    lines
}

/// A missed budget is only shown, because it may be the machine that is slow.
fn line(name: &str, verdict: &str, took: Duration, budget_s: u64) -> String {
    let remark = if took.as_secs() > budget_s { "  over budget" } else { "" };
    format!("{name:<9} {verdict:<7} {:>5} s of {budget_s:>4}{remark}", took.as_secs())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;
    use crate::test::LONG;

    fn id(name: &str) -> TestId {
        TestId { program: "p".into(), name: name.into() }
    }

    fn results(tests: &[(&str, Verdict)]) -> Vec<TestResult> {
        let result = |&(name, verdict)| TestResult { id: id(name), took: Duration::ZERO, verdict };
        tests.iter().map(result).collect()
    }

    fn outcome(step: &str, ending: Ending, tests: &[(&str, Verdict)]) -> Outcome {
        let step = LONG.steps().find(|known| known.name == step).unwrap();
        Outcome { step, took: Duration::from_secs(step.budget_s), ending, tests: results(tests) }
    }

    // Goal: a batch that passes hides no earlier failure, and what was left out is named and has not failed.
    #[test]
    fn batches_add_up() {
        let outcomes = [
            outcome("live", Ending::Failed(Failure::new("")), &[("a", Verdict::Failed)]),
            outcome("live", Ending::Passed, &[("b", Verdict::Passed)]),
            outcome("live", Ending::LeftOut(vec![id("c")]), &[]),
            outcome("doc", Ending::LeftOut(vec![]), &[]),
        ];
        let wanted = ["live", "doc", "next"].map(|name| (name.to_owned(), vec![])).into();
        let open = [("live".to_owned(), vec![id("a")]), ("next".to_owned(), vec![])];
        assert_eq!(not_passed(&outcomes, &wanted), open.into());
        let text = text(&LONG, &outcomes, Duration::ZERO);
        for part in [
            "over:\n   p c\n   the step doc\n",
            "FAILED",
            "over budget\n      p a\n",
            "1 passed, 1 failed",
        ] {
            assert!(text.contains(part), "{part:?} is not in {text}");
        }
    }

    // Goal: breaking a step off excuses only the tests that were still running.
    #[test]
    fn a_break_off_hides_no_failure() {
        let ending = |first| {
            let mut tests = results(&[("a", first), ("b", Verdict::Terminated)]);
            Ending::after_break_off(Failure::new(""), ["a", "b", "c"].map(id).into(), &mut tests)
        };
        assert!(
            matches!(ending(Verdict::Passed), Ending::LeftOut(rest) if rest == ["b", "c"].map(id))
        );
        assert!(matches!(ending(Verdict::Failed), Ending::Failed(_)));
    }
}
