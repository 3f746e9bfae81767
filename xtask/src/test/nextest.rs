//! Running tests by cargo-nextest. `.config/nextest.toml` says which of them may run at the same time.

use std::{
    fs, io,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use super::{failures::TestId, job::Job, suites::Lane};
use crate::run::{self, Failure};

#[derive(Debug)]
pub(super) struct TestResult {
    pub(super) id: TestId,
    pub(super) took: Duration,
    pub(super) verdict: Verdict,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    Passed,
    Failed,
    /// It got SIGTERM, as the running tests do when their step is broken off.
    Terminated,
}

/// Builds the test programs that a cargo command selects, and returns a file with a list of them.
///
/// Tests start from that list, because a cargo would wait for the lock that the other lane holds while it builds.
pub(super) fn build(job: &Job<'_>, selection: &[&str], name: &str) -> Result<PathBuf, Failure> {
    let mut command =
        job.cargo(&["nextest", "list", "--cargo-quiet", "--list-type", "binaries-only"])?;
    let programs = run::target_dir()?.join(format!("{name}-programs.json"));
    let file = fs::File::create(&programs).map_err(Failure::new)?;
    run::check(command.args(["--message-format", "json"]).args(selection).stdout(file))?;
    Ok(programs)
}

/// Those tests of a list of programs that a filter of nextest selects.
pub(super) fn list(job: &Job<'_>, programs: &Path, filter: &str) -> Result<Vec<TestId>, Failure> {
    let mut command = job.cargo(&["nextest", "list", "--message-format", "oneline"])?;
    command.args(["--color", "never", "--filterset", filter, "--binaries-metadata"]).arg(programs);
    let test = |line: &str| match line.split_once(' ') {
        Some((program, name)) => Ok(TestId { program: program.to_owned(), name: name.to_owned() }),
        None => Err(Failure::new(format!("nextest lists {line:?}, which names no test"))),
    };
    run::output(&mut command)?.lines().map(test).collect()
}

/// The beginning of a command that runs tests of a list of programs.
pub(super) fn command(job: &Job<'_>, programs: &Path) -> Result<Command, Failure> {
    let mut command = job.cargo(&["nextest", "run", "--binaries-metadata"])?;
    command.arg(programs);
    Ok(command)
}

/// Runs those tests of a list of programs that a filter of nextest selects.
pub(super) fn run_built(job: &mut Job<'_>, programs: &Path, filter: &str) -> Result<(), Failure> {
    run(job, &mut command(job, programs)?, &crate::root(), filter)
}

/// Completes and runs a command `cargo nextest run` for a workspace, and notes what became of each test.
pub(super) fn run(
    job: &mut Job<'_>,
    command: &mut Command,
    workspace: &Path,
    filter: &str,
) -> Result<(), Failure> {
    let profile = match job.lane {
        Lane::Waiting => "waiting",
        Lane::Computing => "computing",
    };
    let report = workspace.join(format!("target/nextest/{profile}/junit.xml"));
    match fs::remove_file(&report) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(Failure::new(error)),
        _ => {}
    }
    let one = |test: &TestId| format!("(binary_id(={}) & test(={}))", test.program, test.name);
    let only: Vec<String> = job.only.iter().map(one).collect();
    let filter = if only.is_empty() { filter.to_owned() } else { only.join(" | ") };
    let result = run::check(command.args(["--profile", profile, "--filterset", &filter]));
    // Without a report no test ran, and the step has failed as a whole.
    job.tests.extend(fs::read_to_string(report).map(|xml| results(&xml)).unwrap_or_default());
    result
}

/// The tests of a JUnit report. Whatever a test printed is escaped there, so it holds no tag.
fn results(xml: &str) -> Vec<TestResult> {
    let result = |case: &str| {
        let attribute = |key: &str| Some(case.split_once(key)?.1.split_once('"')?.0.to_owned());
        let verdict = if !case.contains("<failure") && !case.contains("<error") {
            Verdict::Passed
        } else if attribute(" message=\"").is_some_and(|text| text.contains("signal 15 (SIGTERM)"))
        {
            Verdict::Terminated
        } else {
            Verdict::Failed
        };
        let id = TestId { program: attribute(" classname=\"")?, name: attribute(" name=\"")? };
        // A test that could not start has no time.
        let seconds = attribute(" time=\"").and_then(|time| time.parse().ok()).unwrap_or(0.0);
        Some(TestResult { id, took: Duration::from_secs_f64(seconds), verdict })
    };
    xml.split("<testcase").skip(1).filter_map(result).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: a report tells apart tests that passed, failed, could not start or were ended, and gives their times.
    #[test]
    fn reports_are_read() {
        let xml = r#"<testsuite name="p" failures="1">
            <testcase name="a::ok" classname="p" time="0.5"><system-out>&lt;failure</system-out></testcase>
            <testcase name="a::bad" classname="p::live" time="1"><failure type="test failure"/></testcase>
            <testcase name="b" classname="q"><error type="execution failure"/></testcase>
            <testcase name="c" classname="q" time="2">
                <failure message="process aborted with signal 15 (SIGTERM)" type="test abort"/></testcase>"#;
        let shown = |test: TestResult| format!("{} {:?} {:?}", test.id, test.verdict, test.took);
        assert_eq!(
            Vec::from_iter(results(xml).into_iter().map(shown)),
            [
                "p a::ok Passed 500ms",
                "p::live a::bad Failed 1s",
                "q b Failed 0ns",
                "q c Terminated 2s"
            ]
        );
    }
}
