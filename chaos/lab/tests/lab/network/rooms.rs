//! `tandem-lab init`: what a program sees in a room, and that nothing outlives the room.

use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};

use rustix::process::{Pid, Signal, kill_process};

use super::support::{eventually, require_root};

const PROGRAM: &str = env!("CARGO_BIN_EXE_tandem-lab");

/// A process that is killed when the test ends.
struct Running {
    child: Child,
    first_line: String,
}

impl Running {
    /// Starts a program and waits for the first line that it prints.
    fn start(command: &mut Command) -> Self {
        let mut child = command.stdout(Stdio::piped()).spawn().unwrap();
        let mut first_line = String::new();
        let stdout = child.stdout.as_mut().unwrap();
        BufReader::new(stdout).read_line(&mut first_line).unwrap();
        Self { child, first_line }
    }

    fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.child), signal).unwrap();
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        if matches!(self.child.try_wait(), Ok(None)) {
            self.signal(Signal::KILL);
        }
        self.child.wait().unwrap();
    }
}

fn printed(output: &Output) -> String {
    let text = String::from_utf8(output.stdout.clone()).unwrap();
    text + std::str::from_utf8(&output.stderr).unwrap()
}

/// Links in `/proc` of any process, thread or descriptor that lead to this namespace.
fn holders_of(namespace: &str) -> Vec<PathBuf> {
    let list = |path: PathBuf| {
        std::fs::read_dir(path).into_iter().flatten().flatten().map(|entry| entry.path())
    };
    let processes = list("/proc".into()).filter(|path| path.join("task").exists());
    let links = processes.flat_map(|process| {
        let threads = list(process.join("task"));
        let of_threads = threads.flat_map(|thread| [thread.join("ns/net"), thread.join("ns/pid")]);
        of_threads.chain(list(process.join("fd"))).collect::<Vec<_>>()
    });
    // A process may end while it is looked at: its links are gone then.
    links
        .filter(|link| std::fs::read_link(link).is_ok_and(|it| it == Path::new(namespace)))
        .collect()
}

/// A room ends with the process that opened it, even by SIGKILL: also what left its parents.
#[test]
fn a_room_ends_with_its_outer_process() {
    require_root();
    let script = "(setsid sleep 1000 &); sleep 1000 & readlink /proc/self/ns/pid; wait";
    let mut command = Command::new(PROGRAM);
    command.args(["init", "--", "sh", "-c", script]);
    let room = Running::start(&mut command);
    let namespace = room.first_line.trim().to_owned();
    // The first process, sh, and two sleeps.
    eventually("everything runs", || holders_of(&namespace).len() >= 4);
    room.signal(Signal::KILL);
    eventually("no process of the room is left", || holders_of(&namespace).is_empty());
}

/// A room is empty but for its program, and gives on how that ended.
#[test]
fn a_room_gives_the_exit_code_on() {
    require_root();
    let code = |script: &str| {
        let status =
            Command::new(PROGRAM).args(["init", "--", "sh", "-c", script]).status().unwrap();
        status.code()
    };
    assert_eq!(code("exit 7"), Some(7));
    assert_eq!(code("kill -TERM $$"), Some(128 + 15));
    assert_eq!(code("kill -KILL $$"), Some(128 + 9));
    // Device lo only, process ids from 1, a /proc of its own.
    assert_eq!(code("[ $(grep -c : /proc/net/dev) = 1 ]"), Some(0));
    assert_eq!(
        code("[ $$ -lt 10 ] && [ -d /proc/$$ ] && [ $(ls -d /proc/[0-9]* | wc -l) -lt 10 ]"),
        Some(0)
    );
    // A room within a room is the same room.
    let here = "$(readlink /proc/self/ns/pid)";
    let again = format!("OUT={here} exec {PROGRAM} init -- sh -c '[ $OUT = {here} ] && exit 5'");
    assert_eq!(code(&again), Some(5));
    let missing = Command::new(PROGRAM).args(["init", "--", "/no/such/program"]).output().unwrap();
    assert!(printed(&missing).contains("/no/such/program"));
    assert!(!missing.status.success());
}

/// Orphans are reaped: the number of one that has ended is free again.
#[test]
fn a_room_reaps_its_orphans() {
    require_root();
    let file = tempfile::NamedTempFile::new().unwrap();
    let script = format!(
        "(sleep 0.1 & echo $! > {0}); tries=0; while [ -d /proc/$(cat {0}) ]; do \
         tries=$((tries+1)); [ $tries = 200 ] && exit 9; sleep 0.05; done; [ $tries -gt 0 ]",
        file.path().display()
    );
    let status = Command::new(PROGRAM).args(["init", "--", "sh", "-c", &script]).status().unwrap();
    assert_eq!(status.code(), Some(0), "9: still there; 1: it was never there");
}

/// A polite end reaches the program, which leaves by itself.
#[test]
fn a_room_passes_sigterm_on() {
    require_root();
    let script = "trap 'exit 3' TERM; echo ready; while :; do sleep 0.05; done";
    let mut command = Command::new(PROGRAM);
    command.args(["init", "--", "sh", "-c", script]);
    let mut room = Running::start(&mut command);
    room.signal(Signal::TERM);
    assert_eq!(room.child.wait().unwrap().code(), Some(3));
}
