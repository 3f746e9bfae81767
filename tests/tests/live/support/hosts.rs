//! Three hosts in namespaces, with a router between them and their phones and carriers.

use std::{
    fs, io,
    net::{IpAddr, Ipv4Addr},
    process::{Child, Command},
    sync::Arc,
};

use tandem_chaos::cluster::{CITIES, Ground, Plan, Timing};
use tandem_lab::{
    disk::{Disk, Order, Settings, device::COMMIT_INTERVAL_S},
    host::{self, HostSpec},
    wan::{LinkSettings, Party},
};

use super::{Block, Lab, programs};

/// A further host, for the phones of home agents.
pub(crate) const HOMES: &str = "homes";
/// The size of a disk that fails on command.
pub(crate) const DISK_BYTES: u64 = 512 << 20;

/// The router knows a site's host by the site's name, and its people as `SITE-phones` and `SITE-carrier`.
#[derive(Debug)]
pub(crate) struct Hosts(
    pub(crate) host::Lab,
    #[expect(
        dead_code,
        reason = "no other test may take the block while the routes into it exist"
    )]
    Block,
);

impl Hosts {
    /// On 10.`block`.0.0/16, with the addresses that `Plan::sites` and `center` give everybody.
    fn new(block: &Block) -> Self {
        let at = |third, last| IpAddr::V4(Ipv4Addr::new(10, block.number, third, last));
        let mut people =
            HostSpec::here("people").endpoint("operator", "operator", at(250, 1).into());
        let homes =
            HostSpec::new(HOMES, at(200, 1)).endpoint("behind-nat", HOMES, at(200, 2).into());
        let mut hosts = vec![homes];
        for (third, (city, _)) in (1..).zip(&CITIES[..3]) {
            hosts.push(HostSpec::new(city, at(third, 1)));
            people = people.endpoint(&format!("{city}-phones"), city, at(third, 100).into());
            people = people.endpoint(&format!("{city}-carrier"), city, at(9, third).into());
        }
        hosts.push(people);
        Self(host::Lab::new(hosts, 1).expect("namespaces, which need root"), block.clone())
    }
}

impl Ground for Hosts {
    fn spawn(&self, site: usize, command: Command) -> io::Result<Child> {
        self.0.host(CITIES[site].0).map_err(io::Error::other)?.spawn(command)
    }
}

fn give_disks(plan: &mut Plan) -> Vec<Disk> {
    let mut disks = Vec::new();
    for site in &mut plan.sites {
        let dir = plan.dir.join(format!("{}-disk", site.name));
        fs::create_dir(&dir).unwrap();
        site.data_dir = dir.join("data");
        let commit_interval_s = COMMIT_INTERVAL_S;
        let settings = Settings { bytes: DISK_BYTES, dir, commit_interval_s };
        disks.push(Disk::start(settings).unwrap());
    }
    disks
}

impl Lab {
    /// Prepared on hosts with networks of their own, with the timing that a node has by default.
    pub(crate) fn prepare_on_hosts(adapt: impl FnOnce(Plan) -> Plan) -> Self {
        let block = Block::take();
        let hosts = Arc::new(Hosts::new(&block));
        let mut lab = Self::prepare_at(block, |dir, block| {
            let ground = Arc::clone(&hosts) as _;
            let plan = Plan::sites(dir, &programs(), [10, block], &CITIES[..3], ground);
            adapt(Plan { timing: Timing::BETWEEN_CITIES, ..plan })
        });
        lab.hosts = Some(hosts);
        lab
    }

    /// The same, and each host has a disk that fails on command.
    pub(crate) fn prepare_on_disks(adapt: impl FnOnce(Plan) -> Plan) -> Self {
        let mut disks = Vec::new();
        let mut lab = Self::prepare_on_hosts(|mut plan| {
            disks = give_disks(&mut plan);
            adapt(plan)
        });
        lab.disks = disks;
        lab
    }

    /// Such disks for a cluster on the loopback. How full the machine's own disk is then does not matter.
    pub(crate) fn prepare_on_loopback_and_disks() -> Self {
        let mut disks = Vec::new();
        let mut lab = Self::prepare_at(Block::take(), |dir, block| {
            let mut plan = Plan::three_sites(dir, &programs(), block);
            plan.timing = Timing::BETWEEN_CITIES;
            disks = give_disks(&mut plan);
            plan
        });
        lab.disks = disks;
        lab
    }

    pub(crate) fn hosts(&self) -> &Hosts {
        self.hosts.as_ref().expect("the cluster is on hosts of its own")
    }

    /// The address of the home agents' router, and that of their phones behind it.
    pub(crate) fn homes(&self) -> [IpAddr; 2] {
        [1, 2].map(|host| self.address(200, host, 0).ip())
    }

    /// Sets the way from one party to another.
    pub(crate) fn way(&self, from: &str, to: &str, settings: &LinkSettings) {
        let [from, to] = [from, to].map(|name| Party::Endpoint(name.to_owned()));
        self.hosts().0.router().set(&from, &to, settings).unwrap();
    }

    /// Sets the way between the hosts of two sites, in both directions.
    pub(crate) fn link(&self, one: usize, other: usize, settings: &LinkSettings) {
        self.way(CITIES[one].0, CITIES[other].0, settings);
        self.way(CITIES[other].0, CITIES[one].0, settings);
    }

    pub(crate) fn disk(&mut self, site: usize, order: Order) {
        tokio::task::block_in_place(|| self.disks[site].apply(order)).unwrap();
    }
}
