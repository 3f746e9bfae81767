//! Other people's programs, as `cargo xtask test` has installed them, and the programs that the manual shows.

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use crate::support::{Lab, Spawned};

/// A command in the cluster's folder that uses no proxy of this machine.
pub(super) fn command(lab: &Lab, program: impl AsRef<std::ffi::OsStr>) -> Command {
    let mut command = Command::new(program);
    command
        .current_dir(&lab.cluster.plan().dir)
        .envs([("no_proxy", "*"), ("PYTHONUNBUFFERED", "1")]);
    command
}

/// The blocks of one language on a page of `docs/operating`.
pub(super) fn blocks(page: &str, language: &str) -> Vec<String> {
    let page = fs::read_to_string(
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/operating").join(page),
    )
    .unwrap();
    let blocks = page.split("```").skip(1).step_by(2);
    blocks
        .filter_map(|block| Some(block.strip_prefix(language)?.strip_prefix('\n')?.to_owned()))
        .collect()
}

/// A program that writes into a file until it is dropped.
pub(crate) struct Running {
    _child: Spawned,
    file: PathBuf,
}

impl Running {
    pub(super) fn start(lab: &Lab, name: &str, command: &mut Command) -> Self {
        let file = lab.cluster.plan().dir.join(format!("{name}.out"));
        let child =
            command.stdin(Stdio::null()).stdout(File::create(&file).unwrap()).spawn().unwrap();
        Self { _child: Spawned(child), file }
    }

    /// The whole lines so far.
    pub(super) fn lines(&self) -> Vec<String> {
        let text = fs::read_to_string(&self.file).unwrap();
        text.split_inclusive('\n')
            .filter_map(|line| Some(line.strip_suffix('\n')?.to_owned()))
            .collect()
    }

    /// Waits for the first line, by which a server says that it listens.
    pub(super) async fn ready(self, lab: &Lab) -> Self {
        lab.cluster
            .until("the server listens", async || Ok(!self.lines().is_empty()))
            .await
            .unwrap();
        self
    }
}
