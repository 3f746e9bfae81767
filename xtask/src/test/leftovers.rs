//! Ends the nodes and servers that an interrupted test run has left. They hold the addresses that the next run needs.

use std::{fs, path::Path, process::Command};

use crate::run::{self, Failure};

/// The variable through which every process of a test run knows the process id of the xtask that began it.
pub(super) const STARTED_BY: &str = "TANDEM_TEST_RUN";

/// Ends every process of a test run whose xtask is gone. A run that still goes on keeps its processes.
pub(super) fn end() -> Result<(), Failure> {
    let processes =
        fs::read_dir("/proc").map_err(|error| Failure::new(format!("/proc: {error}")))?;
    let left: Vec<String> = processes
        .flatten()
        .filter(|process| is_left(&process.path()))
        .map(|process| process.file_name().to_string_lossy().into_owned())
        .collect();
    if left.is_empty() {
        return Ok(());
    }
    println!("ending what an interrupted test run has left: processes {}", left.join(", "));
    // The shell has a `kill` on every Debian. A process may end by itself first, together with its parent.
    let script = r#"for pid; do kill -KILL "$pid" || ! test -e "/proc/$pid" || exit; done"#;
    run::check(Command::new("sh").args(["-c", script, "sh"]).args(left))
}

fn is_left(process: &Path) -> bool {
    // Other users' processes cannot be read, and are not ours.
    let environment = fs::read(process.join("environ")).unwrap_or_default();
    String::from_utf8_lossy(&environment)
        .split('\0')
        .find_map(|variable| variable.strip_prefix(STARTED_BY)?.strip_prefix('='))
        .is_some_and(|xtask| !Path::new("/proc").join(xtask).exists())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use std::{
        io::Read,
        process::{self, Stdio},
    };

    use super::*;

    // Goal: a process of a run that is over is ended, and one of a run that goes on is not.
    #[test]
    fn only_what_was_left_is_ended() {
        let start = |xtask: u32| {
            let mut shell = Command::new("sh");
            shell.args(["-c", "echo; read line"]).env(STARTED_BY, xtask.to_string());
            let mut child = shell.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
            child.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
            child
        };
        let (mut left, mut running) = (start(u32::MAX), start(process::id()));
        end().map_err(|failure| failure.message).unwrap();
        // Waiting closes the input, so a shell that is alive ends with a code.
        assert_eq!((left.wait().unwrap().code(), running.wait().unwrap().code()), (None, Some(1)));
    }
}
