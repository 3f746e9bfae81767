//! Running other programs, with what they need in their environment.

use std::{
    env,
    ffi::OsStr,
    fmt::Display,
    path::{Path, PathBuf},
    process::{Command, ExitStatus, Stdio},
};

use crate::{clone, rocksdb, root};

/// Why a command of xtask failed.
#[derive(Debug, Clone)]
pub(crate) struct Failure {
    pub(crate) message: String,
    pub(crate) code: u8,
}

impl Failure {
    pub(crate) fn new(message: impl Display) -> Self {
        Self { message: message.to_string(), code: 1 }
    }

    pub(crate) fn usage(message: impl Display) -> Self {
        Self { message: message.to_string(), code: 2 }
    }
}

/// Says what comes next.
pub(crate) fn step(what: &str) {
    println!("\n== {what}");
}

/// Where builds go: outside of the clone, so that a fresh clone finds what was built before.
pub(crate) fn target_dir() -> Result<PathBuf, Failure> {
    match env::var_os("CARGO_TARGET_DIR") {
        Some(dir) => Ok(PathBuf::from(dir)),
        None => Ok(cache_dir()?.join("target")),
    }
}

/// What is kept between clones.
pub(crate) fn cache_dir() -> Result<PathBuf, Failure> {
    let home = env::var_os("HOME").ok_or_else(|| Failure::new("HOME is not set"))?;
    Ok(PathBuf::from(home).join(".cache/tandem"))
}

/// Runs cargo in the workspace, with the shared target folder and the prebuilt RocksDB.
pub(crate) fn cargo(arguments: &[&str]) -> Result<(), Failure> {
    cargo_with(arguments, &[])
}

/// The same with more environment.
pub(crate) fn cargo_with(arguments: &[&str], more: &[(&str, &str)]) -> Result<(), Failure> {
    let mut command = cargo_command()?;
    command.args(arguments).envs(more.iter().copied());
    check(&mut command)
}

/// The cargo that runs this, ready for arguments.
pub(crate) fn cargo_command() -> Result<Command, Failure> {
    let target = target_dir()?;
    clone::claim(&target, &root())?;
    cargo_in(&root(), &target)
}

/// The same for another clone, which builds in a target folder of its own.
pub(crate) fn cargo_in(clone: &Path, target: &Path) -> Result<Command, Failure> {
    let mut command = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.current_dir(clone).env("CARGO_TARGET_DIR", target);
    // Set by the cargo that runs this for this program. Build scripts of dependencies look at them, and what a cargo
    // without them has built would be built again.
    for (name, _) in env::vars_os() {
        if name == "CARGO_MANIFEST_DIR" || name.as_encoded_bytes().starts_with(b"CARGO_PKG_") {
            command.env_remove(name);
        }
    }
    if let Some(library) = rocksdb::library(clone)?.filter(|library| library.exists()) {
        let folder = library.parent().unwrap_or(Path::new("/"));
        command.env("ROCKSDB_LIB_DIR", folder).env("ROCKSDB_STATIC", "1");
    }
    Ok(command)
}

/// The same command, started through a program such as `chrt` or `timeout`. Both are in Debian's base system.
pub(crate) fn through(program: &str, options: &[&str], command: &Command) -> Command {
    let mut outer = Command::new(program);
    outer.args(options).arg(command.get_program()).args(command.get_args());
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => outer.env(name, value),
            None => outer.env_remove(name),
        };
    }
    if let Some(folder) = command.get_current_dir() {
        outer.current_dir(folder);
    }
    outer
}

/// A folder in memory, unless it is small, as in a container.
pub(crate) fn folder_in_memory() -> Option<&'static str> {
    const FOLDER: &str = "/dev/shm";
    const FREE_KIB_MIN: u64 = 4 << 20;
    let said = Command::new("df").args(["-k", "--output=avail", FOLDER]).output().ok()?.stdout;
    let free_kib: u64 = String::from_utf8(said).ok()?.split_whitespace().last()?.parse().ok()?;
    (free_kib >= FREE_KIB_MIN).then_some(FOLDER)
}

/// Builds the live tests, and says where they are.
pub(crate) fn live_tests() -> Result<PathBuf, Failure> {
    let mut command = cargo_command()?;
    command.args(["test", "--workspace", "--test", "live", "--no-run"]);
    let output =
        command.arg("--message-format=json-render-diagnostics").stderr(Stdio::inherit()).output();
    let output = output.map_err(Failure::new)?;
    let said = String::from_utf8_lossy(&output.stdout);
    let built = said.lines().find(|line| line.contains("/tests/tests/live/main.rs\""));
    let program = built.and_then(|line| line.rsplit_once("\"executable\":\""));
    let program = program.and_then(|(_, rest)| rest.split_once('"'));
    match program {
        Some((program, _)) if output.status.success() => Ok(PathBuf::from(program)),
        _ => Err(Failure::new(format!("{} ended with {}", shown(&command), output.status))),
    }
}

/// A git for this clone. Left to search, it would find a repository around unpacked sources, and refuse a clone that
/// belongs to another user.
pub(crate) fn git() -> Command {
    let mut git = Command::new("git");
    git.arg("--git-dir").arg(root().join(".git"));
    git
}

/// The count of commits up to the one that is tested; none outside of a clone, or without git.
pub(crate) fn commit_count() -> Option<u64> {
    output(git().args(["rev-list", "--count", "HEAD"])).ok()?.trim().parse().ok()
}

/// Runs a program to its end; its exit code becomes ours.
pub(crate) fn exec<A: AsRef<OsStr>>(program: &Path, arguments: &[A]) -> Result<(), Failure> {
    let mut command = Command::new(program);
    command.args(arguments).current_dir(root());
    let status = status(&mut command)?;
    if status.success() {
        return Ok(());
    }
    let code = status.code().and_then(|code| u8::try_from(code).ok()).unwrap_or(1);
    Err(Failure { message: format!("{} ended with {status}", program.display()), code })
}

/// Runs a command that must succeed.
pub(crate) fn check(command: &mut Command) -> Result<(), Failure> {
    let status = status(command)?;
    if status.success() {
        return Ok(());
    }
    Err(Failure::new(format!("{} ended with {status}", shown(command))))
}

/// The same, for what it prints; what it complains about is told only when it fails.
pub(crate) fn output(command: &mut Command) -> Result<String, Failure> {
    let output = command
        .stdin(Stdio::null())
        .output()
        .map_err(|error| Failure::new(format!("{} cannot be started: {error}", shown(command))))?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let said = String::from_utf8_lossy(&output.stderr);
    Err(Failure::new(format!("{} ended with {}: {}", shown(command), output.status, said.trim())))
}

fn status(command: &mut Command) -> Result<ExitStatus, Failure> {
    command
        .status()
        .map_err(|error| Failure::new(format!("{} cannot be started: {error}", shown(command))))
}

fn shown(command: &Command) -> String {
    let words = std::iter::once(command.get_program()).chain(command.get_args());
    words.map(|word| word.to_string_lossy()).collect::<Vec<_>>().join(" ")
}
