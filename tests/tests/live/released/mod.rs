//! What released programs stored is opened by today's, and those programs run beside today's in one cluster. The samples
//! are in `tests/released`; docs/changing-later.md says how they are made.
//!
//! Most clusters are started for the first and the newest release only, so that the run does not grow with each release.
//! `stored` checks every release without a cluster.

mod business;
mod commands;
mod content;
mod expiring;
mod figures;
mod help;
mod inheriting;
mod lifting;
mod merging;
mod neighbours;
mod office;
mod opening;
mod parsing;
mod reading;
mod script;
mod stored;
mod three_sites;

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use tandem_routing::versions::MACHINE_VERSION;

use crate::{
    configuration::json,
    support::{Block, Lab, programs},
};

/// The samples' nodes have addresses in 127.99.0.0/16, which are part of their data.
const BLOCK: u8 = 99;
/// `cargo xtask released NUMBER` sets this variable.
const WRITING: &str = "TANDEM_WRITE_RELEASE";
/// How long a test waits for the others that use those addresses.
const BLOCK_WAIT_S_MAX: u32 = 600;

async fn samples_block() -> Block {
    take_block(BLOCK).await
}

/// Takes these addresses as soon as no other test has them.
async fn take_block(number: u8) -> Block {
    for _ in 0..BLOCK_WAIT_S_MAX {
        if let Some(block) = Block::free(number) {
            return block;
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    panic!("another process keeps the addresses 127.{number}.0.0/16");
}

/// Waits for today's machine version. An upgrade that has held itself is finished, with today's defaults.
async fn finish_upgrade(lab: &Lab) {
    let has_risen = async || {
        let status = lab.cluster.api(0)?.status().await?;
        let has_risen = status.machine_version == u32::from(MACHINE_VERSION);
        if status.upgrade_is_held && !has_risen {
            json(lab, &[0], &["cluster", "upgrade", "finish", "--yes"]);
        }
        Ok(has_risen)
    };
    lab.cluster.until("the machine version has risen", has_risen).await.unwrap();
}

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

    fn first() -> Self {
        Self::all().remove(0)
    }

    fn newest() -> Self {
        Self::all().pop().unwrap()
    }

    /// True if `cargo xtask released NUMBER` has deleted this sample, and wants the released program to write it.
    fn is_to_be_written(&self, name: &str) -> bool {
        std::env::var_os(WRITING).is_some() && !self.file(name).exists()
    }

    /// The folder with its programs. Only the newest release's are built.
    fn programs(&self) -> &Path {
        let is_built = self.programs.join("tandem").is_file();
        assert!(is_built, "{} is not there: run `cargo xtask released`", self.programs.display());
        &self.programs
    }

    fn file(&self, name: &str) -> PathBuf {
        self.folder.join(name)
    }

    fn text(&self, name: &str) -> String {
        fs::read_to_string(self.file(name)).unwrap()
    }

    /// Extracts an archive of its nodes. Their certificates are renewed, because those of 0.3.0 and later expire.
    fn unpack(&self, archive: &str, dir: &Path) {
        tar("--extract", &self.file(archive), dir, &[]);
        if self.number >= 3 {
            let mut renew = Command::new(programs().join("tandem"));
            let done = renew
                .args(["cluster", "certs", "--renew", "--dir"])
                .arg(dir.join("certs"))
                .output()
                .unwrap();
            assert!(done.status.success(), "{done:?}");
        }
    }

    /// Something that it accepted from its users: commands, options or files.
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
