//! Ends the nodes and servers that an interrupted test run has left. They hold the addresses that the next run needs.

use std::{
    fs,
    path::Path,
    process::{self, Command},
};

use crate::run::{self, Failure};

/// The variable through which every process of a test run knows the xtask that began it.
pub(super) const STARTED_BY: &str = "TANDEM_TEST_RUN";

/// The value of [`STARTED_BY`] for this run.
pub(super) fn this_run() -> Result<String, Failure> {
    Ok(format!("{}{}", namespace()?, process::id()))
}

/// The name of our PID namespace. The process id of a run in another one, such as a container, means nothing here.
fn namespace() -> Result<String, Failure> {
    let link = "/proc/self/ns/pid";
    let name = fs::read_link(link).map_err(|error| Failure::new(format!("{link}: {error}")))?;
    Ok(name.to_string_lossy().into_owned())
}

/// Ends every process of a test run whose xtask is gone. A run that still goes on keeps its processes.
pub(super) fn end() -> Result<(), Failure> {
    end_those_of(|xtask| !Path::new("/proc").join(xtask).exists())
}

/// Ends what is still there of this run, after its last step.
pub(super) fn end_own() -> Result<(), Failure> {
    end_those_of(|xtask| xtask == process::id().to_string())
}

/// `is_over` gets the process id of the xtask that began a process.
fn end_those_of(is_over: fn(&str) -> bool) -> Result<(), Failure> {
    let processes =
        fs::read_dir("/proc").map_err(|error| Failure::new(format!("/proc: {error}")))?;
    let prefix = format!("{STARTED_BY}={}", namespace()?);
    let left: Vec<String> = processes
        .flatten()
        .filter(|process| is_left(&process.path(), &prefix, is_over))
        .map(|process| process.file_name().to_string_lossy().into_owned())
        .collect();
    if left.is_empty() {
        return Ok(());
    }
    println!("ending what a test run has left: processes {}", left.join(", "));
    // The shell has a `kill` on every Debian. A process may end by itself first, together with its parent.
    let script = r#"for pid; do kill -KILL "$pid" || ! test -e "/proc/$pid" || exit; done"#;
    run::check(Command::new("sh").args(["-c", script, "sh"]).args(left))
}

fn is_left(process: &Path, prefix: &str, is_over: fn(&str) -> bool) -> bool {
    // Other users' processes cannot be read, and are not ours.
    let environment = fs::read(process.join("environ")).unwrap_or_default();
    String::from_utf8_lossy(&environment)
        .split('\0')
        .find_map(|variable| variable.strip_prefix(prefix))
        .is_some_and(is_over)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use std::{io::Read, process::Stdio};

    use super::*;

    // Goal: a process of a run that is over is ended. One of a run that goes on, here or in a container, is not.
    #[test]
    fn only_what_was_left_is_ended() {
        let start = |run: Result<String, Failure>| {
            let run = run.map_err(|failure| failure.message).unwrap();
            let mut shell = Command::new("sh");
            shell.args(["-c", "echo; read line"]).env(STARTED_BY, run);
            let mut child = shell.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
            child.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
            child
        };
        let gone = |namespace: String| format!("{namespace}{}", u32::MAX);
        let runs = [namespace().map(gone), this_run(), Ok(gone("pid:[1]".to_owned()))];
        let shells = runs.map(start);
        end().map_err(|failure| failure.message).unwrap();
        // Waiting closes the input, so a shell that is alive ends with a code.
        assert_eq!(shells.map(|mut shell| shell.wait().unwrap().code()), [None, Some(1), Some(1)]);
    }
}
