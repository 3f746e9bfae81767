//! Running tests by cargo-nextest. `.config/nextest.toml` says which of them may run at the same time.

use std::{
    fs, io,
    path::{Path, PathBuf},
    process::Command,
};

use super::{Job, failures::TestId, steps::Lane};
use crate::run::{self, Failure};

/// Builds the test programs that a cargo command selects, and writes a list of them to a file.
///
/// Tests start from that list, because a cargo would wait for the lock that the other lane holds while it builds.
pub(super) fn build(job: &Job, selection: &[&str], list: &str) -> Result<(), Failure> {
    let file = fs::File::create(list_path(list)?).map_err(Failure::new)?;
    let mut command =
        job.cargo(&["nextest", "list", "--cargo-quiet", "--list-type", "binaries-only"])?;
    run::check(command.args(["--message-format", "json"]).args(selection).stdout(file))
}

fn list_path(list: &str) -> Result<PathBuf, Failure> {
    Ok(run::target_dir()?.join(format!("{list}-programs.json")))
}

/// Runs those tests of a list of programs that a filter of nextest selects.
pub(super) fn run_built(job: &mut Job, list: &str, filter: &str) -> Result<(), Failure> {
    let mut command = job.cargo(&["nextest", "run", "--binaries-metadata"])?;
    command.arg(list_path(list)?);
    run(job, &mut command, &crate::root(), filter)
}

/// Completes and runs a command `cargo nextest run` for a workspace, and notes the tests that fail.
pub(super) fn run(
    job: &mut Job,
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
    job.failed = fs::read_to_string(report).map(|xml| failed_tests(&xml)).unwrap_or_default();
    result
}

/// The tests that a JUnit report calls failed. Whatever a test printed is escaped there, so it holds no tag.
fn failed_tests(xml: &str) -> Vec<TestId> {
    let failed = |case: &str| {
        if !case.contains("<failure") && !case.contains("<error") {
            return None;
        }
        let attribute = |key: &str| Some(case.split_once(key)?.1.split_once('"')?.0.to_owned());
        Some(TestId { program: attribute(" classname=\"")?, name: attribute(" name=\"")? })
    };
    xml.split("<testcase").skip(1).filter_map(failed).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: tests that failed or could not start are found in a report, and those that passed are not.
    #[test]
    fn failed_tests_are_found() {
        let xml = r#"<testsuite name="p" failures="1">
            <testcase name="a::ok" classname="p"><system-out>&lt;failure</system-out></testcase>
            <testcase name="a::bad" classname="p::live" time="1"><failure type="test failure"/></testcase>
            <testcase name="b" classname="q"><error type="execution failure"/></testcase>"#;
        let found: Vec<_> =
            failed_tests(xml).into_iter().map(|test| test.program + " " + &test.name).collect();
        assert_eq!(found, ["p::live a::bad", "q b"]);
    }
}
