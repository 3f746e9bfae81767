//! The demo's three sites: their addresses, files and processes. The demo restarts those as systemd would.

use std::{
    fs::{self, File},
    net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener},
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

use anyhow::{Context, Result, bail, ensure};
use rustix::process::{Pid, Signal, kill_process};
use tokio::{
    process::{Child, Command},
    time::{Instant, sleep},
};

use super::Part;

pub(super) const SITES: [&str; 3] = ["lon", "par", "ber"];
pub(super) const CITIES: [&str; 3] = ["London", "Paris", "Berlin"];
pub(super) const CLUSTER_PORT: u16 = 7100;
pub(super) const API_PORT: u16 = 7200;
pub(super) const WEB_PORT: u16 = 7443;
pub(super) const SIP_PORT: u16 = 5060;
const LOOK_EVERY: Duration = Duration::from_millis(50);
/// A process that ends so often in a row, each time within this time, will not run.
const FAILED_STARTS_MAX: u32 = 3;
const RAN_WELL: Duration = Duration::from_secs(3);

/// Where the demo lives: a folder, and the addresses 127.BLOCK.x.x.
#[derive(Debug, Clone)]
pub(super) struct Place {
    pub(super) dir: PathBuf,
    block: u8,
}

impl Place {
    /// Takes the first block in which no other demo runs. The listener keeps it.
    pub(super) fn find(dir: &Path) -> Result<(Self, TcpListener)> {
        let take = |block| {
            Some((block, TcpListener::bind((Ipv4Addr::new(127, block, 0, 1), WEB_PORT)).ok()?))
        };
        let (block, claim) = (60..=79).find_map(take).with_context(|| {
            format!("port {WEB_PORT} cannot be opened at 127.60.0.1 to 127.79.0.1; stop the program that listens there")
        })?;
        Ok((Self { dir: dir.to_owned(), block }, claim))
    }

    /// The address of a site's host (1), or of its phones (100).
    pub(super) fn address(&self, site: usize, last: u8, port: u16) -> SocketAddr {
        SocketAddr::new(IpAddr::V4(Ipv4Addr::new(127, self.block, site as u8 + 1, last)), port)
    }

    pub(super) fn certs(&self) -> PathBuf {
        self.dir.join("certs")
    }

    pub(super) fn data_of(&self, site: &str) -> PathBuf {
        self.dir.join(format!("{site}-data"))
    }

    /// Runs a command of this program, which reads nothing of the user's own cluster from the environment. Returns what it prints.
    pub(super) async fn tandem(&self, words: &[&str]) -> Result<String> {
        let mut command = Command::new(std::env::current_exe()?);
        command
            .args(words)
            .current_dir(&self.dir)
            .env_clear()
            .stdin(Stdio::null())
            .kill_on_drop(true);
        command
            .env("TANDEM_CERTS", self.certs())
            .env("TANDEM_NODE", self.address(0, 1, API_PORT).to_string());
        let ran = command.output().await?;
        ensure!(
            ran.status.success(),
            "`tandem {}` has failed: {}",
            words.join(" "),
            String::from_utf8_lossy(&ran.stderr).trim_end()
        );
        Ok(String::from_utf8_lossy(&ran.stdout).trim_end().to_owned())
    }

    /// Writes the certificates and the settings.
    pub(super) async fn prepare(&self) -> Result<()> {
        let mut words = ["cluster", "certs", "--dir", "certs"].map(str::to_owned).to_vec();
        for (at, site) in SITES.iter().enumerate() {
            let host = self.address(at, 1, 0).ip().to_string();
            let settings = include_str!("node.toml").replace("SITE", site).replace("HOST", &host);
            let settings = settings
                .replace("CITY", CITIES[at])
                .replace("ID", &(at + 1).to_string())
                .replace("BLOCK", &self.block.to_string());
            fs::write(self.dir.join(format!("{site}.toml")), settings)?;
            words.extend(["--node".to_owned(), format!("{site}-1"), "--web".to_owned(), host]);
        }
        self.tandem(&words.iter().map(String::as_str).collect::<Vec<_>>()).await.map(drop)
    }
}

/// The nodes and relays.
#[derive(Debug)]
pub(super) struct Processes(Vec<Process>);

#[derive(Debug)]
struct Process {
    part: Part,
    settings: PathBuf,
    child: Option<Child>,
    /// When it has started or, without a child, is to start.
    since: Instant,
    failed_starts: u32,
}

impl Processes {
    pub(super) fn new(place: &Place) -> Self {
        let process = |site, part| {
            let settings = place.dir.join(format!("{site}.toml"));
            Process { part, settings, child: None, since: Instant::now(), failed_starts: 0 }
        };
        Self(
            SITES
                .iter()
                .flat_map(|site| [Part::Relay, Part::Node].map(|part| process(site, part)))
                .collect(),
        )
    }

    /// Keeps them running. Returns only when one cannot.
    pub(super) async fn keep(&mut self) -> Result<()> {
        loop {
            self.0.iter_mut().try_for_each(Process::look)?;
            sleep(LOOK_EVERY).await;
        }
    }

    /// Stops the nodes in order, so that their stores are whole. [`Self::keep`] starts them again.
    pub(super) async fn stop_nodes(&mut self) -> Result<()> {
        let nodes = self.0.iter_mut().filter(|process| process.part == Part::Node);
        let mut children: Vec<_> = nodes.filter_map(|process| process.child.as_mut()).collect();
        for id in children.iter().filter_map(|child| child.id()) {
            kill_process(
                Pid::from_raw(id.try_into()?).context("a node has no process id")?,
                Signal::TERM,
            )?;
        }
        for child in &mut children {
            child.wait().await?;
        }
        self.0
            .iter_mut()
            .filter(|process| process.part == Part::Node)
            .for_each(|process| process.child = None);
        Ok(())
    }

    /// Returns when all are gone, so that none writes to the folder while it is removed.
    pub(super) async fn end(self) {
        for mut child in self.0.into_iter().filter_map(|process| process.child) {
            // It may have ended by itself.
            child.kill().await.ok();
        }
    }
}

impl Process {
    fn look(&mut self) -> Result<()> {
        let (word, pause_ms) = match self.part {
            Part::Node => ("node", 2_000),
            Part::Relay => ("relay", 200),
        };
        let log = self.settings.with_extension(format!("{word}.log"));
        if let Some(child) = &mut self.child {
            let Some(status) = child.try_wait()? else { return Ok(()) };
            // A drill kills by a signal.
            let has_failed = status.code().is_some() && self.since.elapsed() < RAN_WELL;
            self.failed_starts = if has_failed { self.failed_starts + 1 } else { 0 };
            if self.failed_starts == FAILED_STARTS_MAX {
                bail!(
                    "a {word} does not start: {}",
                    fs::read_to_string(log)?.lines().last().unwrap_or_default()
                );
            }
            (self.child, self.since) = (None, Instant::now() + Duration::from_millis(pause_ms));
        } else if Instant::now() >= self.since {
            let mut command = Command::new(std::env::current_exe()?);
            command.args(["demo", "--part", word, "--config"]).arg(&self.settings).env_clear();
            command
                .stdin(Stdio::null())
                .stdout(Stdio::null())
                .stderr(File::options().create(true).append(true).open(log)?);
            // Ctrl-C is for the demo, which then ends them all.
            (self.child, self.since) = (Some(command.process_group(0).spawn()?), Instant::now());
        }
        Ok(())
    }
}
