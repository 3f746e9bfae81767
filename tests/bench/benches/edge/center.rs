//! Three sites with one queue and its agents.

use std::{
    io::{Read, Write},
    net::{SocketAddr, TcpStream},
    path::Path,
};

use anyhow::{Context, Result};
use futures_util::future::try_join_all;
use tandem_chaos::{
    center::{self, AgentSetup, QueueSetup},
    cluster::{LocalCluster, Plan, Timing},
};

use crate::Setup;

pub(crate) const SITES: usize = 3;
pub(crate) const TLS_PORT: u16 = tandem_chaos::tls::PORT;
pub(crate) const NUMBER: &str = "8000";
/// Agents are made by this many clients at once.
const CLIENTS: usize = 32;

/// Certificates and settings; nothing runs yet.
pub(crate) fn prepare(dir: &Path, setup: &Setup) -> Result<LocalCluster> {
    let plan = Plan::three_sites(dir, &setup.programs, 93);
    let cluster = LocalCluster::prepare(Plan { timing: Timing::BETWEEN_CITIES, ..plan })?;
    for site in 0..SITES {
        cluster.put_settings(site, "relay", "sessions_max = 4000")?;
        let tls = SocketAddr::new(cluster.address(site), TLS_PORT);
        cluster.put_settings(site, "sip", &format!("tls = ['{tls}']"))?;
    }
    Ok(cluster)
}

pub(crate) struct Center {
    pub(crate) cluster: LocalCluster,
    pub(crate) agents: Vec<AgentSetup>,
}

impl Center {
    /// Founds the cluster. The agents are ready as soon as their phones register.
    pub(crate) async fn open(dir: &Path, setup: &Setup, agents: usize) -> Result<Self> {
        Self::found(prepare(dir, setup)?, agents).await
    }

    /// The same with nodes whose certificate the laboratory's phones accept.
    pub(crate) async fn open_for_tls(dir: &Path, setup: &Setup, agents: usize) -> Result<Self> {
        let plan = Plan::three_sites(dir, &setup.programs, 93).with_web();
        let cluster = LocalCluster::prepare(Plan { timing: Timing::BETWEEN_CITIES, ..plan })?;
        tandem_chaos::tls::listen(&cluster)?;
        Self::found(cluster, agents).await
    }

    async fn found(mut cluster: LocalCluster, agents: usize) -> Result<Self> {
        cluster.found().await?;
        center::configure(&cluster, &[QueueSetup::new("q", NUMBER, "")], &[]).await?;
        let agent = |n| AgentSetup {
            name: format!("agent{n}"),
            site: n % SITES,
            skills: Vec::new(),
            queues: vec!["q".to_owned()],
        };
        let agents: Vec<_> = (0..agents).map(agent).collect();
        let parts = agents.chunks(agents.len().div_ceil(CLIENTS)).map(async |part| {
            center::configure(&cluster, &[], part).await?;
            center::log_in(&cluster, part).await
        });
        try_join_all(parts).await?;
        Ok(Self { cluster, agents })
    }

    pub(crate) fn nodes(&self) -> Result<Vec<i32>> {
        (0..SITES).map(|site| Ok(self.cluster.node(site)?.pid())).collect()
    }

    pub(crate) fn relays(&self) -> Result<Vec<i32>> {
        (0..SITES).map(|site| Ok(self.cluster.relay(site)?.pid())).collect()
    }

    pub(crate) async fn log_entries(&self) -> Result<u64> {
        Ok(self.cluster.api(self.cluster.leader().await?)?.status().await?.last_log_index)
    }

    /// Memory of all nodes' stores that is bounded, and fills with any work.
    pub(crate) fn buffer_bytes(&self) -> Result<f64> {
        let of = |site| {
            let mut stream = TcpStream::connect(self.cluster.metrics(site))?;
            stream.write_all(b"GET /metrics HTTP/1.0\r\n\r\n")?;
            let mut page = String::new();
            stream.read_to_string(&mut page)?;
            let line = page.lines().find(|line| line.starts_with("tandem_disk_buffer_bytes"));
            let (_, bytes) = line.and_then(|it| it.rsplit_once(' ')).context("no such metric")?;
            Ok(bytes.parse::<f64>()?)
        };
        (0..SITES).map(of).sum()
    }

    /// Callers who talk to an agent now.
    pub(crate) async fn connected(&self) -> Result<usize> {
        let totals = self.cluster.api(0)?.status_local().await?.totals.context("totals")?;
        Ok(usize::try_from(totals.connected)?)
    }
}
