//! Three hosts in namespaces, with a router between them and their phones and carriers.

use std::{
    io,
    net::{IpAddr, Ipv4Addr},
    process::{Child, Command},
};

use tandem_chaos::cluster::{CITIES, Ground};
use tandem_lab::host::{self, HostSpec};

use crate::support::Block;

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
    pub(crate) fn new(block: &Block, further: Option<HostSpec>) -> Self {
        let at = |third, last| IpAddr::V4(Ipv4Addr::new(10, block.number, third, last));
        let mut people =
            HostSpec::here("people").endpoint("operator", "operator", at(250, 1).into());
        let mut hosts = Vec::from_iter(further);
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
