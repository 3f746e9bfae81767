//! Programs that this benchmark starts, and what the kernel says that they use.

use std::{
    ffi::OsStr,
    fs,
    ops::Sub,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tandem_chaos::cluster::Process;
use tokio::time::{Instant, sleep};

/// Bounds a hang, measures nothing.
pub(crate) const PATIENCE: Duration = Duration::from_secs(120);
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// The unit of `/proc/PID/stat` on every Linux.
const TICK_US: f64 = 10_000.0;

/// A program that ends when this is dropped.
pub(crate) struct Running {
    process: Process,
    log: PathBuf,
}

impl Running {
    /// Starts a program with arguments that blanks part.
    pub(crate) fn start(program: impl AsRef<Path>, arguments: &str, log: PathBuf) -> Result<Self> {
        let arguments: Vec<&OsStr> = arguments.split_whitespace().map(OsStr::new).collect();
        Ok(Self { process: Process::start(program.as_ref(), &arguments, &log)?, log })
    }

    pub(crate) fn pid(&self) -> i32 {
        self.process.pid()
    }

    /// Waits until the program has bound this UDP port.
    pub(crate) async fn until_bound(&self, port: u16) -> Result<()> {
        let port = format!(":{port:04X} ");
        self.until("opens its port", async || {
            Ok(fs::read_to_string("/proc/net/udp")?.contains(&port))
        })
        .await
    }

    /// Waits for something that the program does while it runs.
    pub(crate) async fn until(
        &self,
        what: &str,
        mut holds: impl AsyncFnMut() -> Result<bool>,
    ) -> Result<()> {
        let waited = until(what, async || {
            ensure!(self.process.is_running(), "a program has ended before it {what}");
            holds().await
        });
        waited.await.with_context(|| self.last_words())
    }

    /// Waits until the program has ended well.
    pub(crate) async fn until_done(&self) -> Result<()> {
        until("ends", async || Ok(!self.process.is_running()))
            .await
            .with_context(|| self.last_words())?;
        ensure!(self.process.exit_code() == Some(0), "{}", self.last_words());
        Ok(())
    }

    fn last_words(&self) -> String {
        let said = fs::read_to_string(&self.log).unwrap_or_else(|error| error.to_string());
        let lines: Vec<_> = said.lines().collect();
        format!(
            "{} ends so:\n{}",
            self.log.display(),
            lines[lines.len().saturating_sub(60)..].join("\n")
        )
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        if self.process.is_running()
            && let Err(error) = self.process.stop()
        {
            eprintln!("{}: {error:#}", self.log.display());
        }
    }
}

pub(crate) async fn until(what: &str, mut holds: impl AsyncFnMut() -> Result<bool>) -> Result<()> {
    let end = Instant::now() + PATIENCE;
    while !holds().await? {
        ensure!(Instant::now() < end, "waited {PATIENCE:?} in vain for this: {what}");
        sleep(LOOK_EVERY).await;
    }
    Ok(())
}

/// Processor time, in microseconds.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Used {
    pub(crate) user_us: f64,
    /// With the kernel's work for the process.
    pub(crate) all_us: f64,
}

impl Used {
    /// By these processes so far.
    pub(crate) fn by(pids: &[i32]) -> Result<Self> {
        let mut used = Self::default();
        for pid in pids {
            let (user, system) = (stat(*pid, 14)? as f64, stat(*pid, 15)? as f64);
            used.user_us += user * TICK_US;
            used.all_us += (user + system) * TICK_US;
        }
        Ok(used)
    }

    pub(crate) fn per(self, count: usize) -> Self {
        Self { user_us: self.user_us / count as f64, all_us: self.all_us / count as f64 }
    }
}

impl Sub for Used {
    type Output = Self;

    fn sub(self, before: Self) -> Self {
        Self { user_us: self.user_us - before.user_us, all_us: self.all_us - before.all_us }
    }
}

/// A process and its children.
pub(crate) fn family(pid: i32) -> Result<Vec<i32>> {
    let all =
        fs::read_dir("/proc")?.filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok());
    // One that has ended meanwhile is nobody's child.
    Ok(all
        .filter(|it| *it == pid || stat(*it, 4).is_ok_and(|parent| parent == i64::from(pid)))
        .collect())
}

/// Resident memory of these processes without mapped files, in bytes.
pub(crate) fn memory(pids: &[i32]) -> Result<f64> {
    let of = |pid: &i32| {
        let status = fs::read_to_string(format!("/proc/{pid}/status"))?;
        let line =
            status.lines().find_map(|line| line.strip_prefix("RssAnon:")).context("RssAnon")?;
        Ok(line.trim_end_matches("kB").trim().parse::<f64>()? * 1_024.0)
    };
    pids.iter().map(of).sum()
}

/// A field of `/proc/PID/stat`, numbered as in proc(5).
fn stat(pid: i32, field: usize) -> Result<i64> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat"))?;
    let (_, fields) = stat.rsplit_once(')').context("the fields of a process")?;
    Ok(fields.split_ascii_whitespace().nth(field - 3).context("so many fields")?.parse()?)
}

/// Every leg takes two files in a relay; what is started inherits the limit.
pub(crate) fn allow_open_files() -> Result<()> {
    let maximum = getrlimit(Resource::Nofile).maximum;
    Ok(setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum })?)
}
