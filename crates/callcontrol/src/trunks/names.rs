//! The addresses behind a trunk's hosts (RFC 3263). The shell asks DNS; this file decides when.

use std::{
    net::SocketAddr,
    time::{Duration, Instant},
};

use tandem_routing::trunk::{Host, HostName};
use tandem_sip::transaction::Transport;

use super::{Peer, Role, TrunkState};
use crate::{
    core::Core,
    io::{Now, Output},
    limits::{LOOKUP_AGAIN, LOOKUP_KEPT_MAX, TRUNK_PEERS_MAX},
    settings::Network,
};

/// A host name to look up.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Query {
    pub name: String,
    /// Without a port, SRV records are looked up first.
    pub port: Option<u16>,
    /// The labels of its SRV records, such as `_sip._udp`.
    pub service: &'static str,
    /// The address family of our socket.
    pub family: Family,
}

/// An IP version.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Family {
    V4,
    V6,
}

/// The answer to a [`Query`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Resolved {
    pub found: Vec<Found>,
    /// The shortest TTL among the records.
    pub ttl: Duration,
}

/// One address, with the priority and weight of its SRV record (RFC 2782).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Found {
    pub at: SocketAddr,
    pub priority: u16,
    pub weight: u16,
}

#[derive(Debug)]
pub(super) struct Lookup {
    /// `None` until the first answer or failure.
    found: Option<Vec<Found>>,
    /// `None` while the shell is asking.
    due: Option<Instant>,
    failure: Option<String>,
}

impl Core {
    /// Takes the shell's answer. A failure keeps the last addresses: a carrier outlives its name servers.
    pub(crate) fn resolved(&mut self, now: Now, query: &Query, answer: Result<Resolved, String>) {
        let Some(lookup) = self.trunks.lookups.get_mut(query) else { return };
        match answer {
            Ok(Resolved { found, ttl }) => {
                let due = Some(now.instant + ttl.clamp(LOOKUP_AGAIN, LOOKUP_KEPT_MAX));
                *lookup = Lookup { found: Some(found), due, failure: None };
            }
            Err(why) => {
                lookup.found.get_or_insert_default();
                lookup.due = Some(now.instant + LOOKUP_AGAIN);
                let is_new = lookup.failure.replace(why.clone()).as_ref() != Some(&why);
                let lines = self.trunks.lines.values();
                let mut users = lines.filter(|line| self.queries(line).any(|it| it == *query));
                let user = users.next().map(|line| line.trunk.name.clone());
                drop(users);
                if is_new && let Some(trunk) = user {
                    self.trunk_fails(&trunk, format!("{} cannot be looked up: {why}", query.name));
                }
            }
        }
        self.follow_names(now);
    }

    /// Asks for the names that are due, and returns when the next one is.
    pub(super) fn look_up_names(&mut self, now: Now) -> Option<Instant> {
        let mut asked = Vec::new();
        for (query, lookup) in &mut self.trunks.lookups {
            if lookup.due.take_if(|due| *due <= now.instant).is_some() {
                asked.push(query.clone());
            }
        }
        asked.into_iter().for_each(|query| self.output(Output::Resolve(query)));
        self.trunks.lookups.values().filter_map(|lookup| lookup.due).min()
    }

    /// Brings lookups, peers and networks in line with the trunks' hosts and the latest answers.
    pub(super) fn follow_names(&mut self, now: Now) {
        let mut lines = std::mem::take(&mut self.trunks.lines);
        let wanted: Vec<Query> = lines.values().flat_map(|line| self.queries(line)).collect();
        self.trunks.lookups.retain(|query, _| wanted.contains(query));
        for query in wanted {
            let new = Lookup { found: None, due: Some(now.instant), failure: None };
            self.trunks.lookups.entry(query).or_insert(new);
        }
        lines.values_mut().for_each(|line| self.place_peers(line));
        self.trunks.lines = lines;
        self.trunks.wake(now);
    }

    fn place_peers(&self, line: &mut TrunkState) {
        let mut known = std::mem::take(&mut line.peers);
        for (place, host) in line.trunk.hosts.iter().enumerate() {
            for found in self.addresses(line, host) {
                let is_new = line.peers.iter().all(|peer| peer.at != found.at);
                if is_new && line.peers.len() < TRUNK_PEERS_MAX {
                    let old = known.extract_if(.., |peer| peer.at == found.at).next();
                    line.peers
                        .push(old.unwrap_or_else(|| Peer::new(found.at)).placed(place, found));
                }
            }
        }
        let further = line.trunk.accept_from.iter().filter_map(|it| it.to_string().parse().ok());
        line.networks =
            line.peers.iter().map(|peer| Network::from(peer.at.ip())).chain(further).collect();
    }

    fn addresses(&self, line: &TrunkState, host: &Host) -> Vec<Found> {
        if let HostName::Address(address) = host.name {
            let port = host.port.unwrap_or(line.transport().default_port());
            return vec![Found { at: SocketAddr::new(address, port), priority: 0, weight: 0 }];
        }
        let lookup = self.query(line, host).and_then(|query| self.trunks.lookups.get(&query));
        lookup.and_then(|lookup| lookup.found.clone()).unwrap_or_default()
    }

    /// True while a name of this trunk has had no answer yet.
    pub(super) fn is_looking_up(&self, line: &TrunkState) -> bool {
        let is_open = |lookup: &Lookup| lookup.found.is_none();
        self.queries(line).any(|query| self.trunks.lookups.get(&query).is_some_and(is_open))
    }

    fn queries<'a>(&'a self, line: &'a TrunkState) -> impl Iterator<Item = Query> + 'a {
        let hosts = if line.listing.role == Role::Bystander { &[] } else { &line.trunk.hosts[..] };
        hosts.iter().filter_map(|host| self.query(line, host))
    }

    fn query(&self, line: &TrunkState, host: &Host) -> Option<Query> {
        let HostName::Dns(name) = &host.name else { return None };
        let transport = line.transport();
        Some(Query {
            name: name.clone(),
            port: host.port,
            service: if transport == Transport::Udp { "_sip._udp" } else { "_sip._tcp" },
            family: if self.settings.public(transport).is_ipv4() { Family::V4 } else { Family::V6 },
        })
    }
}
