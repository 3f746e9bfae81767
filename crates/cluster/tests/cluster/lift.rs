//! Nodes whose rows are below the floor, and stand at different entries, reach one state that lacks nothing.

use std::collections::BTreeMap;

use proptest::prelude::*;
use tandem_cluster::{
    command::{Batch, Command, LegEnd},
    lift::is_before_lift,
    machine::Machine,
};
use tandem_routing::{
    command::Command as QueueCommand,
    settings::{Change, Edit, IfMissing, Kind, SettingsSpec},
    time::ClusterTime,
    versions::FLOOR,
};

use crate::common::{GROUP, Sim, TENANT, keep, name};

type Disk = BTreeMap<Vec<u8>, Vec<u8>>;

const THIRD_RELEASE: u16 = 16;

/// A cluster of release 0.3.0 whose rules happen to be the floor's, so that `sim` has what a lift must give.
struct Old {
    sim: Sim,
    /// The log, from index 1 on.
    log: Vec<Vec<u8>>,
    /// The rows and the feed after each step, with its last index.
    stops: Vec<(u64, Disk, Disk)>,
}

impl Old {
    fn after(mut sim: Sim, steps: &[u8]) -> Self {
        let mut stops = Vec::new();
        let mut note = |sim: &Sim| {
            stops.push((sim.index, sim.disk_of_version(THIRD_RELEASE), sim.feed.clone()))
        };
        note(&sim);
        for step in steps {
            let node = u64::from(step % 3) + 1;
            sim.time += 100;
            let first = sim.machine.legs().iter().next().map(|leg| (leg.id, leg.owner.node.0));
            match (step / 3, first) {
                (0, _) => _ = sim.register(node),
                (1, Some((leg, owner))) => {
                    _ = sim.propose(owner, Command::LegEnded(sim.fact(leg, LegEnd::PeerHungUp)));
                }
                _ => _ = sim.call(node),
            }
            note(&sim);
        }
        let log = sim.log.iter().map(|entry| as_written_then(entry)).collect();
        Self { sim, log, stops }
    }

    fn node(&self, stop: usize) -> Node {
        let (applied, disk, feed) = self.stops[stop % self.stops.len()].clone();
        let mut node =
            Node { machine: load(&disk), disk, feed, on_disk: applied, has: applied, gap: None };
        node.follow(&self.log);
        node
    }
}

fn as_written_then(entry: &[u8]) -> Vec<u8> {
    let mut batch = Batch { machine_version: THIRD_RELEASE, ..Batch::decode(entry).unwrap() };
    for envelope in &mut batch.envelopes {
        if let Command::RegisterNode(register) = &mut envelope.command {
            register.supports = THIRD_RELEASE;
        }
    }
    batch.encode().unwrap()
}

fn load(disk: &Disk) -> Machine {
    Machine::load(GROUP, disk.clone().into_iter().map(Ok::<_, ()>)).unwrap()
}

struct Node {
    machine: Machine,
    disk: Disk,
    feed: Disk,
    /// The entry after which the disk has its rows, and the last that the machine has got.
    on_disk: u64,
    has: u64,
    gap: Option<ClusterTime>,
}

impl Node {
    fn follow(&mut self, log: &[Vec<u8>]) {
        for (index, entry) in (1..).zip(log).skip(usize::try_from(self.has).unwrap()) {
            let applied = self.machine.apply(index, entry).unwrap();
            self.has = index;
            if self.machine.awaits_lift() {
                assert_eq!((applied.changes.len(), applied.history.len()), (0, 0));
                continue;
            }
            keep(&mut self.disk, &applied.changes);
            keep(&mut self.feed, &applied.history);
            (self.on_disk, self.gap) = (index, self.gap.or(applied.gap_begins));
        }
    }

    fn restart(&mut self, log: &[Vec<u8>]) {
        (self.machine, self.has) = (load(&self.disk), self.on_disk);
        self.follow(log);
    }

    fn copy(&self) -> Vec<Vec<u8>> {
        self.machine.entries_that_lift(self.has).unwrap()
    }

    fn is_like(&self, sim: &Sim) -> bool {
        self.machine == sim.machine && self.disk == sim.disk
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 40, ..ProptestConfig::default() })]

    // Goal (R7): wherever their rows stand and whoever leads, all nodes get every command of the tail, also those of a node
    // that has registered in it. A node lacks events only if it says so.
    #[test]
    fn all_nodes_get_the_leaders_state(
        steps in prop::collection::vec(0..12_u8, 0..16),
        stops in any::<[usize; 3]>(),
    ) {
        let mut old = Old::after(Sim::of_programs(FLOOR), &steps);
        let mut nodes = stops.map(|stop| old.node(stop));
        let leaders_rows = nodes[0].on_disk;
        old.log.extend(nodes[0].copy());
        for node in &mut nodes {
            let is_behind = node.on_disk < leaders_rows;
            node.follow(&old.log);
            prop_assert!(node.is_like(&old.sim));
            prop_assert_eq!(node.gap.is_some(), is_behind);
            let has_all_events = old.sim.feed.iter().all(|(key, row)| node.feed.get(key) == Some(row));
            prop_assert!(is_behind || has_all_events);
        }
    }
}

/// A center whose lifted copy needs two entries.
fn large() -> Old {
    let mut sim = Sim::of_programs(FLOOR);
    for number in 0..600 {
        let changes = vec![Change {
            key: "description".into(),
            edit: Edit::Set("x".repeat(1_000).as_str().into()),
        }];
        let name = name(&format!("team{number}"));
        let spec = SettingsSpec { kind: Kind::Queue, name, changes, if_missing: IfMissing::Create };
        sim.queue(QueueCommand::ChangeSettings { tenant: TENANT, spec: spec.into() }).unwrap();
    }
    Old::after(sim, &[6, 7, 3])
}

// Goal: half a copy changes nothing, also over a restart. The next leader's counts, and one that comes after it does not.
#[test]
fn the_first_whole_copy_counts() {
    let mut old = large();
    let [mut first, mut second, mut late] = [0, 3, 1].map(|stop| old.node(stop));
    let broken_off = first.copy();
    assert_eq!(broken_off.len(), 2);
    old.log.push(broken_off[0].clone());
    first.follow(&old.log);
    first.restart(&old.log);
    second.follow(&old.log);
    assert!(first.machine.awaits_lift() && second.machine.awaits_lift());

    old.log.extend(second.copy());
    old.sim.index = old.log.len() as u64;
    old.sim.call(1);
    old.log.extend(old.sim.log.last().cloned());
    old.log.extend(first.machine.entries_that_lift(old.log.len() as u64).unwrap());
    for node in [&mut first, &mut second, &mut late] {
        node.restart(&old.log);
        assert!(node.is_like(&old.sim));
    }
}

// Goal: a copy does not count if another entry has come between it and its node's last, which it would lose.
#[test]
fn an_outdated_copy_does_not_count() {
    let mut old = Old::after(Sim::of_programs(FLOOR), &[6]);
    let mut node = old.node(0);
    let outdated = node.copy();
    old.sim.call(2);
    old.log.push(as_written_then(old.sim.log.last().unwrap()));
    old.log.extend(outdated);
    node.follow(&old.log);
    assert!(node.machine.awaits_lift());

    old.log.extend(node.copy());
    node.follow(&old.log);
    assert!(node.is_like(&old.sim));
    assert!(old.log.iter().all(|entry| is_before_lift(entry)));
    assert!(!old.sim.log.iter().any(|entry| is_before_lift(entry)));
}

// Goal: a node notices that the previous release was raising the version, and a single copy is lifted all the same.
#[test]
fn a_raise_in_the_tail_is_noticed() {
    let mut old = Old::after(Sim::of_programs(FLOOR), &[6]);
    let mut node = old.node(0);
    assert!(!node.machine.has_raise_in_tail());
    old.sim.propose(1, Command::RaiseMachineVersion { to: FLOOR }).unwrap();
    old.log.push(as_written_then(old.sim.log.last().unwrap()));
    node.follow(&old.log);
    assert!(node.machine.has_raise_in_tail());
    keep(&mut node.disk, &node.machine.lift().unwrap().changes);
    assert!(node.is_like(&old.sim));
}
