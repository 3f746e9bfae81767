//! What released programs stored is opened by today's, and those programs run beside today's in one cluster. The samples
//! are in `tests/released`; docs/changing-later.md says how they are made.

mod client;
mod commands;
mod content;
mod neighbours;
mod opening;
mod parsing;
mod reading;
mod script;

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

/// The samples' nodes have addresses in 127.99.0.0/16: they stand in the data. No other test takes those.
const BLOCK: u8 = 99;

/// A released format: a folder of `tests/released`.
struct Release {
    number: u32,
    folder: PathBuf,
    /// Where xtask has built its programs.
    programs: PathBuf,
}

impl Release {
    /// All of them, the oldest first.
    fn all() -> Vec<Self> {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("released");
        let cache = PathBuf::from(std::env::var_os("HOME").unwrap()).join(".cache/tandem");
        let mut all: Vec<Self> = fs::read_dir(root)
            .unwrap()
            .filter_map(|entry| {
                let folder = entry.unwrap().path();
                let number = folder.file_name()?.to_str()?.parse().ok()?;
                let commit = fs::read_to_string(folder.join("commit")).unwrap();
                let programs = cache.join(format!("released-{}", commit.trim()));
                Some(Self { number, folder, programs })
            })
            .collect();
        all.sort_by_key(|release| release.number);
        assert!(!all.is_empty(), "a first release exists");
        all
    }

    /// The folder with its programs.
    fn programs(&self) -> &Path {
        let is_built = self.programs.join("tandem").is_file();
        assert!(is_built, "{} is not there: run `cargo xtask released`", self.programs.display());
        &self.programs
    }

    fn file(&self, name: &str) -> PathBuf {
        self.folder.join(name)
    }

    /// Something that it took from its users: commands, options, files, its `.proto`.
    fn accepted(&self, name: &str) -> PathBuf {
        self.folder.join("accepted").join(name)
    }
}

/// Runs Debian's `tar`, which needs `gzip` beside it: every machine has both.
fn tar(does: &str, archive: &Path, folder: &Path, what: &[&str]) {
    let mut tar = Command::new("tar");
    tar.args([does, "--gzip", "--file"]).arg(archive).arg("--directory").arg(folder).args(what);
    let done = tar.output().unwrap();
    assert!(done.status.success(), "{tar:?}: {}", String::from_utf8_lossy(&done.stderr));
}
