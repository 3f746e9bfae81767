//! Three sites whose agents answer at once.

use std::{
    io::{Read, Write},
    net::{SocketAddr, TcpStream},
    path::Path,
    time::Duration,
};

use anyhow::{Result, ensure};
use tandem_chaos::{
    center::{self, AgentSetup, QueueSetup},
    cluster::{LocalCluster, Plan, Timing},
};
use tandem_phone::{AnswerPolicy, Caller, Phone, PhoneConfig, Server, World, WorldOptions};

pub(crate) const NUMBER: &str = "8000";
/// Bounds a hang, measures nothing.
pub(crate) const PATIENCE_MS: u64 = 60_000;

pub(crate) fn prepare(dir: &Path, programs: &Path, timing: Timing) -> Result<LocalCluster> {
    LocalCluster::prepare(Plan { timing, ..Plan::three_sites(dir, programs, 92).with_web() })
}

/// Gives keys of `[telemetry]` these values at every site.
pub(crate) fn set(cluster: &LocalCluster, lines: &str) -> Result<()> {
    (0..cluster.places().len()).try_for_each(|site| cluster.put_settings(site, "telemetry", lines))
}

pub(crate) struct Center {
    pub(crate) phones: Vec<Phone>,
    pub(crate) trunks: Vec<Caller>,
    _world: World,
}

impl Center {
    /// Founds the cluster. Callers come to the first queue; the others only have their series.
    pub(crate) async fn open(
        cluster: &mut LocalCluster,
        queues: usize,
        agents: u16,
    ) -> Result<Self> {
        cluster.found().await?;
        let queue = |n: usize| QueueSetup::new(&format!("q{n}"), &(8_000 + n).to_string(), "");
        let agent = |n| AgentSetup {
            name: format!("agent{n}"),
            site: usize::from(n) % 3,
            skills: Vec::new(),
            queues: vec!["q0".to_owned()],
        };
        let agents: Vec<_> = (0..agents).map(agent).collect();
        center::configure(cluster, &(0..queues).map(queue).collect::<Vec<_>>(), &agents).await?;
        let world = World::start(WorldOptions::default()).await?;
        let (mut phones, mut trunks) = (Vec::new(), Vec::new());
        for (port, agent) in (6_000..).zip(&agents) {
            // Without the laboratory's keep-alives: what is counted shall be calls.
            let node = cluster.sip(agent.site);
            let phone =
                PhoneConfig::new(&agent.name, &agent.name, SocketAddr::new(node.ip(), port));
            let phone = PhoneConfig { domain: Some("tandem".to_owned()), ..phone }
                .registering(center::PASSWORD, vec![Server::udp(node)])
                .with_policy(AnswerPolicy::answer_after(0));
            let phone = world.phone(phone).await?;
            phone.wait_registered(PATIENCE_MS).await?;
            phones.push(phone);
        }
        center::log_in(cluster, &agents).await?;
        for site in 0..3 {
            trunks.push(center::trunk(cluster, &world, site).await?);
        }
        Ok(Self { phones, trunks, _world: world })
    }
}

/// Asks for the metrics as Prometheus would; returns the number of series.
pub(crate) fn scrape(address: SocketAddr) -> Result<usize> {
    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(Duration::from_millis(PATIENCE_MS)))?;
    stream.write_all(b"GET /metrics HTTP/1.0\r\n\r\n")?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer)?;
    ensure!(answer.starts_with("HTTP/1.0 200"), "{address} serves no metrics");
    Ok(answer.matches("\ntandem_").count())
}
