//! Three hosts in namespaces, each with a disk that fails on command; agents, callers, and a Prometheus that watches.

use std::{
    fs,
    net::{IpAddr, SocketAddr},
    path::PathBuf,
    sync::Arc,
    time::Duration,
};

use tandem_chaos::{
    center,
    cluster::{CITIES, Plan, Timing},
};
use tandem_lab::{
    disk::{Disk, Order, Settings, device::COMMIT_INTERVAL_S},
    wan::{LinkSettings, Party},
};
use tandem_phone::{
    AnswerPolicy, Call, CallPlan, Caller, CallerConfig, HangUp, Patience, Phone, Server, World,
    WorldOptions,
};
use tokio::task::{JoinSet, block_in_place};

use super::{Run, SHOWN_BY, prometheus::Prometheus};
use crate::{
    configuration::json,
    conversations::encrypted::listen_for_tls,
    hosts::Hosts,
    support::{Block, Lab, NUMBER, PATIENCE_MS, QUEUE, agents, programs},
};

pub(super) const DISK_BYTES: u64 = 512 << 20;
/// The site whose node makes backups.
pub(super) const BACKS_UP: usize = 0;
const AGENTS: usize = 6;
/// Callers come a little slower than the agents serve them, so that most talk to another site and some wait.
const CALL_EVERY: Duration = Duration::from_millis(700);
const TALK_MS: u64 = 2_500;
const GIVES_UP_MS: u64 = 6_000;

/// What uses something stands before it, and is dropped first.
pub(super) struct Rig {
    calls: JoinSet<()>,
    pub(super) prometheus: Prometheus,
    pub(super) lab: Lab,
    world: World,
    trunks: Vec<Caller>,
    phones: Vec<Phone>,
    hosts: Arc<Hosts>,
    disks: Vec<Disk>,
    _mounts: tempfile::TempDir,
}

impl Rig {
    /// A center whose phones are registered. Nobody is logged in, nobody calls, no alert fires.
    pub(super) async fn start() -> Self {
        let block = Block::take();
        let (number, mounts) = (block.number, tempfile::tempdir().unwrap());
        let (hosts, mut disks) = (Arc::new(Hosts::new(&block, None)), Vec::new());
        let mut lab = Lab::prepare_at(block, |dir, block| {
            let ground = Arc::clone(&hosts) as _;
            let mut plan = Plan::sites(dir, &programs(), [10, block], &CITIES[..3], ground);
            for site in &mut plan.sites {
                let dir = mounts.path().join(&site.name);
                fs::create_dir(&dir).unwrap();
                site.data_dir = dir.join("data");
                let commit_interval_s = COMMIT_INTERVAL_S;
                let settings = Settings { bytes: DISK_BYTES, dir, commit_interval_s };
                disks.push(Disk::start(settings).unwrap());
            }
            Plan { timing: Timing::BETWEEN_CITIES, ..plan.with_web() }
        });
        lab.put("sip", "register_rate_max = 10");
        listen_for_tls(&lab);
        lab.cluster.put_settings(BACKS_UP, "node", "backup_dir = \"backups\"").unwrap();
        lab.cluster.put_settings(BACKS_UP, "backup", "every_hours = 0.002\nkeep = 1").unwrap();
        lab.cluster.found().await.unwrap();

        // An agent whose phone a fault has hit comes back without being told.
        let queue = "--wrap-up 1 --after-rona 1 --after-unreachable 1 --after-busy 1";
        tandem(&lab, &format!("queue put {QUEUE} {queue}"));
        tandem(&lab, &format!("queue number {NUMBER} --queue {QUEUE}"));
        let (cluster, agents) = (&lab.cluster, agents(AGENTS));
        center::configure(cluster, &[], &agents).await.unwrap();
        let world = World::start(WorldOptions::default()).await.unwrap();
        let policy = AnswerPolicy::answer_after(200);
        let phones = center::phones(cluster, &world, &agents, &policy).await.unwrap();
        let mut trunks = Vec::new();
        for site in 0..3 {
            trunks.push(center::trunk(cluster, &world, site).await.unwrap());
        }
        let address = SocketAddr::from(([127, number, 0, 1], 9_090));
        let prometheus = Prometheus::start(cluster, address).await;
        let calls = JoinSet::new();
        Self { calls, prometheus, lab, world, trunks, phones, hosts, disks, _mounts: mounts }
    }

    /// The agents log in, and callers come to all sites from now on; returns when audio crosses all links.
    pub(super) async fn open(&mut self) {
        center::log_in(&self.lab.cluster, &agents(AGENTS)).await.unwrap();
        let trunks = self.trunks.clone();
        self.calls.spawn(async move {
            // Seven is no multiple of the sites: agents, who are asked in turn, get callers of all of them.
            for (index, site) in [0, 1, 2, 1, 0, 2, 0].into_iter().cycle().enumerate() {
                let plan = CallPlan::to(NUMBER)
                    .from(&format!("+44163296{index:04}"))
                    .with_patience(Patience::UntilAgentHeard { ms: GIVES_UP_MS })
                    .hanging_up(HangUp::AfterAgentHeard { ms: TALK_MS });
                trunks[site].call(plan).await.unwrap();
                tokio::time::sleep(CALL_EVERY).await;
            }
        });
        self.prometheus.until("count(tandem_link_received_packets_total > 0) == 6").await;
    }

    /// Somebody calls a number at the first site, and has a place in the line.
    pub(super) async fn waits_at(&self, number: &str) -> Call {
        let call = self.trunks[0].call(CallPlan::to(number)).await.unwrap();
        call.wait_established(PATIENCE_MS).await.unwrap();
        call
    }

    /// Somebody calls a number at the first site, and is refused.
    pub(super) async fn calls_in_vain(&self, number: &str) {
        let call = self.trunks[0].call(CallPlan::to(number)).await.unwrap();
        call.wait_ended(PATIENCE_MS).await.unwrap();
    }

    /// An agent of the first site dials a number, and Tandem ends the call.
    pub(super) async fn dials_in_vain(&self, number: &str) {
        let call = self.phones[0].call(CallPlan::to(number)).await.unwrap();
        call.wait_ended(PATIENCE_MS).await.unwrap();
    }

    /// A carrier at an address for which the nodes' settings have no trunk.
    pub(super) async fn another_carrier(&self) -> (SocketAddr, Caller) {
        let node = self.lab.cluster.sip(0);
        let IpAddr::V4(host) = node.ip() else { unreachable!("IPv4") };
        let [first, block, ..] = host.octets();
        let address = SocketAddr::from(([first, block, 250, 1], 5_060));
        let config = CallerConfig::new("another", address, vec![Server::udp(node)]);
        (address, self.world.caller(config).await.unwrap())
    }

    /// Runs the command line, which must succeed.
    pub(super) fn tandem(&self, words: &str) {
        tandem(&self.lab, words);
    }

    pub(super) fn disk(&mut self, site: usize, order: Order) {
        block_in_place(|| self.disks[site].apply(order)).unwrap();
    }

    /// Sets the way between two hosts, in both directions.
    pub(super) fn link(&self, one: usize, other: usize, settings: &LinkSettings) {
        let host = |site: usize| Party::Endpoint(CITIES[site].0.to_owned());
        self.hosts.0.router().set_pair(&host(one), &host(other), settings).unwrap();
    }

    /// A file in the cluster's folder.
    pub(super) fn file(&self, path: &str) -> PathBuf {
        self.lab.cluster.plan().dir.join(path)
    }

    /// Waits until all alerts have cleared, and demands that those of this run have fired before.
    pub(super) async fn end(mut self, run: Run) {
        self.prometheus.until_quiet().await;
        let own = SHOWN_BY.iter().filter(|(_, by)| *by == run).map(|(alert, _)| *alert);
        assert_eq!(self.prometheus.cleared, own.collect());
        self.calls.shutdown().await;
        self.world.clone().stop(5_000).await.unwrap();
        assert_eq!(self.lab.cluster.end(), [""; 0]);
    }
}

fn tandem(lab: &Lab, words: &str) {
    json(lab, &[0, 1, 2], &words.split(' ').collect::<Vec<_>>());
}
