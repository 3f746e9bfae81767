//! What all live tests share.
//!
//! The fixture is [`Center`]. Its [`Lab`] is the cluster alone, which is enough for a test without phones. What only one
//! topic needs is a function or a small value in that topic's folder.

mod center;
mod commands;
mod hosts;
mod lab;
mod s3;
mod times;
mod victim;
mod waiting;

use std::{
    fs,
    io::{Read, Write},
    net::{SocketAddr, TcpStream},
    path::{Path, PathBuf},
    process::Child,
    time::Duration,
};

pub(crate) use self::{
    center::{Center, Shift, agents},
    hosts::{DISK_BYTES, HOMES},
    lab::{Block, Lab},
    s3::{Mood, S3},
    times::{check_pause, steady},
    victim::{SITE, Victim},
    waiting::until,
};

/// The number that leads to the queue.
pub(crate) const NUMBER: &str = "8000";
/// The queue, which is the one line that callers stand in.
pub(crate) const QUEUE: &str = "sales";
/// How long something may take that a healthy cluster does at once: bounds a hang, measures nothing.
pub(crate) const PATIENCE_MS: u64 = 30_000;

/// A program that ends when this is dropped, so also when the test fails.
pub(crate) struct Spawned(pub(crate) Child);

impl Drop for Spawned {
    fn drop(&mut self) {
        // One that has ended needs no signal.
        self.0.kill().ok();
        self.0.wait().ok();
    }
}

/// The folder with what was built together with the tests.
pub(crate) fn built() -> PathBuf {
    let own = std::env::current_exe().unwrap();
    own.parent().unwrap().parent().unwrap().to_owned()
}

/// The folder with `tandem` and `tandem-relay`. `TANDEM_PROGRAMS` names that of another build.
pub(crate) fn programs() -> PathBuf {
    let folder = std::env::var_os("TANDEM_PROGRAMS").map_or_else(built, PathBuf::from);
    for program in ["tandem", "tandem-relay"] {
        let is_built = folder.join(program).exists();
        assert!(is_built, "{program} is not built: run the tests with `cargo xtask test`");
    }
    folder
}

/// Something below the folders of `xtask/src/outside.rs`.
pub(crate) fn installed(path: &str) -> PathBuf {
    let path = PathBuf::from(std::env::var_os("HOME").unwrap()).join(".cache/tandem").join(path);
    assert!(
        path.exists(),
        "{} is not installed: run the tests with `cargo xtask test` or `long`",
        path.display()
    );
    path
}

/// All files below a folder. They can be searched: stores and backups are not compressed, but for configuration files.
pub(crate) fn files(dir: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    let within = |path: PathBuf| if path.is_dir() { files(&path) } else { vec![path] };
    paths.flat_map(within).filter(|path| path.is_file()).collect()
}

/// Status and body of a plain HTTP GET; an error while nobody listens there.
pub(crate) fn get(address: SocketAddr, path: &str) -> anyhow::Result<(u16, String)> {
    let patience = Duration::from_millis(PATIENCE_MS);
    let mut stream = TcpStream::connect_timeout(&address, patience)?;
    stream.set_read_timeout(Some(patience))?;
    // In this version the body comes in one piece, and ends with the connection.
    stream.write_all(format!("GET {path} HTTP/1.0\r\nHost: {address}\r\n\r\n").as_bytes())?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer)?;
    let status = answer.split(' ').nth(1).unwrap_or_default().parse()?;
    let body = answer.split_once("\r\n\r\n").unwrap_or_default().1;
    Ok((status, body.to_owned()))
}
