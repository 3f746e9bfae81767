//! Estimates whether the limits of relays and trunks would carry the present load if a site were lost.
//!
//! The legs of a lost site go where a takeover puts them: to the other nodes of its region if there are any, and there to
//! those with the fewest. A carrier sends the site's callers to the trunks of the same name, or else to any other trunk.

use std::collections::{BTreeMap, BTreeSet};

use tandem_proto::{
    api::v1::Warning,
    cluster::v1::{RelayLoad, TrunkLoad},
};

use super::kind::Kind;

/// Calls do not spread as evenly as the estimate does, so this share of a limit already counts as too much.
const ENOUGH_UP_TO: f64 = 0.9;

/// A node that is up, with its load.
#[derive(Debug, Clone)]
pub(super) struct Host {
    pub(super) name: String,
    pub(super) site: String,
    pub(super) region: String,
    /// `None` if it does not answer.
    pub(super) relay: Option<RelayLoad>,
    /// Those of its settings file, whose limits count for this node alone.
    pub(super) trunks: Vec<TrunkLoad>,
}

/// A configured trunk, whose limit counts for all nodes together.
#[derive(Debug, Clone)]
pub(super) struct SharedTrunk {
    pub(super) load: TrunkLoad,
    /// Empty: all sites.
    pub(super) sites: Vec<String>,
}

/// A relay that outlives a loss.
#[derive(Debug)]
struct Survivor<'a> {
    host: &'a Host,
    relay: &'a RelayLoad,
    /// Its sessions that are bridged to the lost site.
    flows_to_lost: f64,
    /// The part of the lost sessions that it gets, from 0 to 1.
    share: f64,
}

/// The worst loss for each kind and node, with how much would be needed.
type Worst = BTreeMap<(Kind, String), (f64, Warning)>;

pub(super) fn warnings(hosts: &[Host], trunks: &[SharedTrunk]) -> Vec<Warning> {
    let sites: BTreeMap<&str, &str> =
        hosts.iter().map(|host| (host.site.as_str(), host.region.as_str())).collect();
    if sites.len() < 2 {
        return Vec::new();
    }
    let (mut worst, mut of_trunks) = (Worst::new(), Vec::new());
    for (site, region) in sites {
        judge_relays(hosts, site, region, &mut worst);
        of_trunks.extend(judge_trunks(hosts, trunks, site));
    }
    worst.into_values().map(|(_, warning)| warning).chain(of_trunks).collect()
}

fn is_short(needed: f64, limit: u64) -> bool {
    needed > limit as f64 * ENOUGH_UP_TO
}

/// How many sessions the emptiest relays have when `more` have been given to whichever has the fewest.
fn level(mut sessions: Vec<u64>, more: f64) -> f64 {
    sessions.sort_unstable();
    let (mut sum, mut lowest) = (more, f64::INFINITY);
    for (at, own) in sessions.into_iter().enumerate() {
        sum += own as f64;
        lowest = lowest.min(sum / (at + 1) as f64);
    }
    lowest
}

fn flows(from: &RelayLoad, to: &RelayLoad) -> f64 {
    from.flows.get(&to.id).copied().unwrap_or(0) as f64
}

fn judge_relays(hosts: &[Host], site: &str, region: &str, worst: &mut Worst) {
    let (mut lost, mut survivors) = (Vec::new(), Vec::new());
    for host in hosts {
        // Without one relay's figures, the others would seem to get its share too.
        let Some(relay) = &host.relay else { return };
        if host.site == site {
            lost.push(relay);
        } else {
            survivors.push(Survivor { host, relay, flows_to_lost: 0.0, share: 0.0 });
        }
    }
    let lost_sessions: f64 = lost.iter().map(|relay| relay.sessions as f64).sum();
    if lost_sessions < 1.0 {
        return;
    }
    let is_region_left = survivors.iter().any(|survivor| survivor.host.region == region);
    let is_heir = |host: &Host| !is_region_left || host.region == region;
    let heirs = survivors.iter().filter(|survivor| is_heir(survivor.host));
    let filled_to = level(heirs.map(|heir| heir.relay.sessions).collect(), lost_sessions);
    for survivor in &mut survivors {
        let own = survivor.relay;
        survivor.flows_to_lost = lost.iter().map(|other| flows(own, other)).sum();
        if is_heir(survivor.host) {
            survivor.share = (filled_to - own.sessions as f64).max(0.0) / lost_sessions;
        }
    }
    // These talk with each other at the lost site, and may be parted. Waiting callers count among them.
    let outward: f64 = survivors.iter().map(|survivor| survivor.flows_to_lost).sum();
    let inward = (lost_sessions - outward).max(0.0);

    let mut note = |kind: Kind, node: &str, needed: f64, what: String| {
        let key = (kind, node.to_owned());
        if worst.get(&key).is_none_or(|(most, _)| needed > *most) {
            worst.insert(
                key,
                (needed, kind.of_node(node, format!("if site {site} is lost, {what}"))),
            );
        }
    };
    for one in &survivors {
        let node = one.host.name.as_str();
        let (needed, limit) =
            (one.relay.sessions as f64 + one.share * lost_sessions, one.relay.sessions_max);
        if one.share > 0.0 && is_short(needed, limit) {
            let what = format!(
                "the relay of node {node} needs about {needed:.0} sessions, and may have {limit}; raise [relay] \
                 sessions_max there, or add a host"
            );
            note(Kind::Sessions, node, needed, what);
        }
        for other in survivors.iter().filter(|other| other.relay.id != one.relay.id) {
            let gained = one.flows_to_lost * other.share
                + other.flows_to_lost * one.share
                + inward * one.share * other.share;
            let (needed, limit) =
                (flows(one.relay, other.relay) + gained, one.relay.link_flows_max);
            if gained > 0.0 && is_short(needed, limit) {
                let what = format!(
                    "the link from node {node} to {} carries about {needed:.0} calls, and may carry {limit}; raise \
                     [relay] link_flows_max there",
                    other.host.name
                );
                note(Kind::Links, node, needed, what);
            }
        }
    }
}

fn judge_trunks(hosts: &[Host], shared: &[SharedTrunk], site: &str) -> Vec<Warning> {
    let (mut lost, mut left) = (Vec::<&TrunkLoad>::new(), Vec::<&TrunkLoad>::new());
    for host in hosts {
        if host.site == site {
            lost.extend(&host.trunks);
        } else {
            left.extend(&host.trunks);
        }
    }
    for trunk in shared {
        let serves = |host: &Host| trunk.sites.is_empty() || trunk.sites.contains(&host.site);
        if hosts.iter().any(|host| host.site != site && serves(host)) {
            left.push(&trunk.load);
        } else if hosts.iter().any(serves) {
            lost.push(&trunk.load);
        }
    }
    lost.retain(|trunk| trunk.calls > 0);

    let names_left: BTreeSet<&str> = left.iter().map(|trunk| trunk.name.as_str()).collect();
    // The calls that need another trunk, by its name. Without a name, any will do.
    let mut moved: BTreeMap<Option<&str>, u64> = BTreeMap::new();
    for trunk in &lost {
        *moved.entry(names_left.get(trunk.name.as_str()).copied()).or_default() += trunk.calls;
    }
    let all_moved: u64 = moved.values().sum();
    let mut warnings = Vec::new();
    for (name, calls) in moved {
        let (mut needed, mut limit) = (if name.is_some() { calls } else { all_moved }, 0_u64);
        for trunk in left.iter().filter(|trunk| name.is_none_or(|name| trunk.name == name)) {
            needed += trunk.calls;
            limit += trunk.calls_max;
        }
        if is_short(needed as f64, limit) {
            let which = name.map_or_else(|| "trunks".to_owned(), |name| format!("trunk {name}"));
            warnings.push(Kind::Trunks.of_cluster(format!(
                "if site {site} is lost, the other sites' {which} must carry {needed} calls, and may carry {limit}; \
                 raise calls_max there, or give them another trunk"
            )));
        }
    }
    warnings
}

#[cfg(test)]
mod tests {
    use super::*;

    const SITES: [&str; 3] = ["fra", "lon", "mil"];

    /// Three sites in three regions, whose agents talk with callers of all sites alike.
    fn center(conversations: u64, sessions_max: u64, link_flows_max: u64) -> Vec<Host> {
        let host = |site: &str| {
            let others = SITES.into_iter().filter(|other| *other != site);
            let relay = RelayLoad {
                id: site.to_owned(),
                sessions: conversations * 2 / 3,
                sessions_max,
                flows: others.map(|other| (other.to_owned(), conversations * 2 / 9)).collect(),
                link_flows_max,
            };
            Host {
                name: format!("{site}-1"),
                site: site.to_owned(),
                region: site.to_owned(),
                relay: Some(relay),
                trunks: Vec::new(),
            }
        };
        SITES.into_iter().map(host).collect()
    }

    fn trunk(name: &str, calls: u64, calls_max: u64) -> TrunkLoad {
        TrunkLoad { name: name.to_owned(), calls, calls_max }
    }

    fn said(hosts: &[Host], trunks: &[SharedTrunk]) -> Vec<String> {
        warnings(hosts, trunks).into_iter().map(|warning| warning.message).collect()
    }

    // Goal: links that carry less than half of their limit are too small for a lost site, and each node is named once.
    #[test]
    fn links_would_be_full() {
        let found = said(&center(3_960, 8_000, 2_000), &[]);
        assert_eq!(found.len(), 3, "{found:?}");
        assert!(
            found[0].contains("from node fra-1 to mil-1 carries about 1980 calls"),
            "{found:?}"
        );
        assert!(said(&center(3_960, 8_000, 3_000), &[]).is_empty());
    }

    // Goal: relays share a lost site's sessions, unless one of them is alone in its region. Nothing is said of one site,
    // or while a relay's figures are missing.
    #[test]
    fn sessions_would_run_out() {
        let found = said(&center(900, 950, 8_000), &[]);
        assert_eq!(found.len(), 3, "{found:?}");
        assert!(found[0].contains("needs about 900 sessions, and may have 950"), "{found:?}");

        let mut hosts = center(900, 1_100, 8_000);
        assert!(said(&hosts, &[]).is_empty());
        hosts[0].region = "lon".to_owned();
        let found = said(&hosts, &[]);
        assert_eq!(found.len(), 2, "{found:?}");
        assert!(
            found[0].contains("lon is lost, the relay of node fra-1 needs about 1200"),
            "{found:?}"
        );

        assert!(said(&hosts[..1], &[]).is_empty());
        hosts[2].relay = None;
        assert!(said(&hosts, &[]).is_empty());
    }

    // Goal: a site's calls need room on the trunks of the same name, or else on all others. A configured trunk that
    // another site uses too loses nothing.
    #[test]
    fn trunks_would_be_full() {
        let mut hosts = center(0, 1_000, 1_000);
        for (host, calls_max) in hosts.iter_mut().zip([200, 100, 100]) {
            host.trunks.push(trunk("carrier", 70, calls_max));
        }
        let found = said(&hosts, &[]);
        assert_eq!(found.len(), 1, "{found:?}");
        let expected =
            "fra is lost, the other sites' trunk carrier must carry 210 calls, and may carry 200";
        assert!(found[0].contains(expected), "{found:?}");

        let hosts = center(0, 1_000, 1_000);
        let at = |sites: &[&str], load: TrunkLoad| SharedTrunk {
            load,
            sites: sites.iter().map(|site| (*site).to_owned()).collect(),
        };
        let spare = at(&[], trunk("spare", 10, 50));
        let found = said(&hosts, &[at(&["lon"], trunk("main", 80, 500)), spare.clone()]);
        assert_eq!(found.len(), 1, "{found:?}");
        assert!(found[0].contains("trunks must carry 90 calls, and may carry 50"), "{found:?}");
        assert!(said(&hosts, &[at(&["lon", "fra"], trunk("main", 80, 500)), spare]).is_empty());
    }
}
