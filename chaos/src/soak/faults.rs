//! What fails when, drawn by the seed, and how it is done and mended.

use anyhow::Result;
use clap::ValueEnum;
use tandem_lab::wan::LinkState;
use tandem_seed::Dice;

use super::{center::CITIES, options::Options};
use crate::{
    cluster::LocalCluster,
    scenario::wan::{Direction, Wan},
};

/// In all of these, people still reach a majority of the nodes. So nobody may be lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Kind {
    /// A node is killed.
    Node,
    /// A relay is killed.
    Relay,
    /// The node and the relay of a site are killed.
    Site,
    /// The same at two sites at once.
    TwoSites,
    /// A node is frozen.
    Freeze,
    /// A site's host cannot reach the other hosts.
    Cut,
    /// A node is stopped in order.
    Restart,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Fault {
    pub(super) kind: Kind,
    pub(super) at_ms: u64,
    pub(super) mended_ms: u64,
    /// Counted from the leader's city.
    steps: Vec<usize>,
    /// Known once it is done.
    cities: Vec<usize>,
}

/// Every kind comes once before any comes again. Half of the faults hit the leader.
pub(super) fn draw(options: &Options) -> Vec<Fault> {
    let mut dice = Dice::new(options.seed);
    let every_ms = options.fault_every_s * 1_000;
    let (mut faults, mut kinds) = (Vec::new(), Vec::new());
    let mut at_ms = options.talk_ms() * 11 / 10;
    while at_ms + every_ms / 2 <= options.length_ms() {
        if kinds.is_empty() {
            kinds =
                options.fault.map_or_else(|| Kind::value_variants().to_vec(), |kind| vec![kind]);
        }
        let kind = kinds.swap_remove(dice.below(kinds.len() as u64) as usize);
        let mut other = || dice.range(1..CITIES.len() as u64) as usize;
        let (first, further) = (other(), other());
        let first = if dice.percent(50) { 0 } else { first };
        let steps = if kind == Kind::TwoSites { vec![first, first + further] } else { vec![first] };
        let mended_ms = at_ms + dice.range(every_ms / 5..every_ms / 3).min(60_000);
        faults.push(Fault { kind, at_ms, mended_ms, steps, cities: Vec::new() });
        at_ms += every_ms;
    }
    faults
}

impl Fault {
    pub(super) async fn inject(&mut self, cluster: &mut LocalCluster, wan: &Wan) -> Result<()> {
        let leader = cluster.leader().await?;
        self.cities = self.steps.iter().map(|step| (leader + step) % CITIES.len()).collect();
        self.cities.iter().try_for_each(|&city| match self.kind {
            Kind::Node => cluster.kill_node(city),
            Kind::Relay => cluster.kill_relay(city),
            Kind::Site | Kind::TwoSites => cluster.kill_site(city),
            Kind::Freeze => cluster.freeze_node(city),
            Kind::Cut => wan.between_hosts(city, Direction::Both, LinkState::Down),
            Kind::Restart => cluster.stop_node(city),
        })
    }

    pub(super) fn mend(&self, cluster: &mut LocalCluster, wan: &Wan) -> Result<()> {
        self.cities.iter().try_for_each(|&city| match self.kind {
            Kind::Node | Kind::Site | Kind::TwoSites | Kind::Restart => cluster.start_node(city),
            // Its node has started it again.
            Kind::Relay => Ok(()),
            Kind::Freeze => cluster.thaw_node(city),
            Kind::Cut => wan.between_hosts(city, Direction::Both, LinkState::Up),
        })
    }

    /// What was done, as `the node of lon is killed`.
    pub(super) fn words(&self) -> String {
        let names: Vec<&str> = self.cities.iter().map(|city| CITIES[*city].0).collect();
        let (names, led) = (
            names.join(" and "),
            if self.steps.first() == Some(&0) { " (the leader's)" } else { "" },
        );
        match self.kind {
            Kind::Node => format!("the node of {names}{led} is killed"),
            Kind::Relay => format!("the relay of {names}{led} is killed"),
            Kind::Site | Kind::TwoSites => format!("all in {names}{led} is killed"),
            Kind::Freeze => format!("the node of {names}{led} is frozen"),
            Kind::Cut => format!("the host of {names}{led} is cut off"),
            Kind::Restart => format!("the node of {names}{led} is stopped"),
        }
    }
}
