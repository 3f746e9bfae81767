//! Converting rows after the machine version rises takes bounded steps, is the same on every node, and
//! changes no behaviour.

use std::{collections::BTreeMap, sync::LazyLock};

use crate::common::{GROUP, Sim, TENANT, admission, keep, name};
use proptest::prelude::*;
use tandem_cluster::{
    command::{Command, DutySpec, LegEnd, Rejection},
    ids::NodeId,
    limits::{CONVERTED_ROWS_MAX, NODES_MAX},
    machine::{Applied, MACHINE_VERSION, Machine},
    refounding::Calls,
};
use tandem_routing::{
    command::{Command as QueueCommand, Readiness},
    digest::{Digest, row_hash},
    table::{TableTag, table_byte},
};

type Disk = BTreeMap<Vec<u8>, Vec<u8>>;

fn digest_of(disk: &Disk) -> Digest {
    let mut digest = Digest::default();
    disk.iter().for_each(|(key, value)| digest.add(row_hash(key, value)));
    digest
}

fn load(disk: &Disk) -> Machine {
    Machine::load(GROUP, disk.clone().into_iter().map(Ok::<_, ()>)).unwrap()
}

/// Versions of the nodes' rows on disk.
fn versions(disk: &Disk) -> Vec<u8> {
    let nodes = disk.iter().filter(|(key, _)| table_byte(key) == Some(TableTag::Node as u8));
    nodes.map(|(_, value)| value[0]).collect()
}

/// Without the rows in the message: they are too many to read.
fn assert_is_stored(sim: &Sim) {
    assert_eq!(sim.digest(), digest_of(&sim.disk));
    assert!(sim.machine == sim.reloaded(), "the written rows are the state");
}

/// A center under machine version 2, with as many nodes as a cluster may have.
fn many_nodes() -> Sim {
    let mut sim = Sim::of_version(2);
    for node in 4..=NODES_MAX as u64 {
        sim.first(node, Command::AdmitNode(admission(node, "lon"))).unwrap();
        sim.register(node);
    }
    sim
}

// Goal: the entry that raises the version converts as many rows as one entry may, and each further one as well, whatever it
// is about, until all are new; nobody hears of it. The next raise waits for that.
#[test]
fn rows_are_converted_in_bounded_steps() {
    let mut sim = many_nodes();
    assert_eq!(versions(&sim.disk), [1].repeat(NODES_MAX));
    sim.call(1);
    sim.propose(1, Command::RaiseMachineVersion { to: 3 }).unwrap();
    let mut new = 0;
    while sim.machine.is_converting() {
        assert!(sim.machine.has_work());
        let converted = versions(&sim.disk).iter().filter(|version| **version == 2).count();
        assert_eq!(converted, new + CONVERTED_ROWS_MAX, "in one entry");
        new = converted;
        assert_is_stored(&sim);
        sim.propose(1, Command::ReserveLegIds { count: 1 }).unwrap();
        assert_eq!((&sim.last.effects[..], &sim.last.events[..]), (&[][..], &[][..]));
        assert_eq!((sim.last.history.len(), sim.last.feed.len()), (0, 0));
    }
    assert_eq!(versions(&sim.disk), [2].repeat(NODES_MAX));
    assert!(!sim.machine.has_work());
    assert_is_stored(&sim);
}

// Goal: a raise that comes while rows are converted is refused, although every member supports it, and is taken afterwards.
#[test]
fn the_next_raise_waits() {
    let mut sim = many_nodes();
    sim.supports = MACHINE_VERSION + 1;
    (1..=NODES_MAX as u64).for_each(|node| _ = sim.register(node));
    sim.propose(1, Command::RaiseMachineVersion { to: 3 }).unwrap();
    let next = Command::RaiseMachineVersion { to: MACHINE_VERSION + 1 };
    let waits = Rejection::RowsMustBeConverted { to: MACHINE_VERSION + 1, in_force: 3 };
    assert_eq!(sim.propose(1, next), Err(waits));
    while sim.machine.has_work() {
        sim.propose(1, Command::ContinueWork).unwrap();
    }
    // Behind it this program would have to stop: the version is not its own.
    assert_eq!(sim.machine.header().machine_version, 3);
}

// Goal: a state from which a cluster is founded anew half way through a conversion is written whole, with the digest of its
// rows.
#[test]
fn a_cluster_is_founded_on_a_half_converted_state() {
    let mut sim = many_nodes();
    sim.propose(1, Command::RaiseMachineVersion { to: 3 }).unwrap();
    assert!(sim.machine.is_converting());
    let mut founder = admission(1, "lon");
    founder.disk = tandem_cluster::ids::DiskId(7);
    let cluster = tandem_cluster::ids::ClusterId(10);
    let state = sim.machine.refounded(cluster, &founder, Calls::Live).unwrap();
    let disk: Disk = state.stored_rows().collect();
    assert_eq!(versions(&disk), [2].repeat(NODES_MAX));
    assert_eq!((state.digest(), state.has_work()), (digest_of(&disk), false));
    assert!(load(&disk) == state, "the written rows are the state");
}

// --- any history ----------------------------------------------------------------------------------------------------

#[derive(Debug, Clone)]
enum Op {
    Raise,
    Duty(u64, bool),
    Register(u64),
    Lost(u64),
    Remove(u64),
    Call(u64),
    End(usize),
    Ready(bool),
    Continue,
    /// Several commands in one entry.
    Batch(Vec<u64>),
    /// The second machine begins anew from its own rows.
    Restart,
    /// The third one from those of the first.
    Snapshot,
}

fn op() -> impl Strategy<Value = Op> {
    let node = || 1..NODES_MAX as u64;
    prop_oneof![
        2 => Just(Op::Raise),
        4 => (node(), any::<bool>()).prop_map(|(node, drains)| Op::Duty(node, drains)),
        2 => node().prop_map(Op::Register),
        2 => (4..NODES_MAX as u64).prop_map(Op::Lost),
        1 => (4..NODES_MAX as u64).prop_map(Op::Remove),
        3 => (1..4_u64).prop_map(Op::Call),
        2 => (0..8_usize).prop_map(Op::End),
        1 => any::<bool>().prop_map(Op::Ready),
        1 => Just(Op::Continue),
        2 => prop::collection::vec(node(), 2..5).prop_map(Op::Batch),
        3 => Just(Op::Restart),
        2 => Just(Op::Snapshot),
    ]
}

/// Nodes with the same log: one that never stops, one that restarts, and one that gets snapshots.
struct Nodes {
    sim: Sim,
    others: [(Machine, Disk); 2],
}

/// A center with many nodes, from which each history goes on.
static BEGINNING: LazyLock<Sim> = LazyLock::new(many_nodes);

impl Nodes {
    fn new() -> Self {
        let begun = &*BEGINNING;
        let sim = Sim {
            machine: load(&begun.disk),
            states: begun.states.clone(),
            leg_ids: begun.leg_ids.clone(),
            disk: begun.disk.clone(),
            last: Applied::default(),
            log: Vec::new(),
            feed: BTreeMap::new(),
            ..*begun
        };
        let other = || (load(&begun.disk), begun.disk.clone());
        Self { sim, others: [other(), other()] }
    }

    fn step(&mut self, op: &Op) {
        let sim = &mut self.sim;
        let told = match *op {
            Op::Raise => {
                let to = (sim.machine.header().machine_version + 1).min(MACHINE_VERSION);
                sim.propose(1, Command::RaiseMachineVersion { to })
            }
            Op::Duty(node, drains) => {
                let duty = if drains { DutySpec::Draining } else { DutySpec::Serving };
                sim.propose(1, Command::SetDuty { node: NodeId(node), duty })
            }
            Op::Register(node) => {
                let row = sim.machine.nodes().get(&NodeId(node)).unwrap();
                if row.is_member() {
                    sim.register(node);
                }
                return;
            }
            Op::Lost(node) => {
                sim.lose(node, 1);
                return;
            }
            Op::Remove(node) => sim.propose(1, Command::RemoveNode { node: NodeId(node) }),
            Op::Call(node) => sim.try_call(node).1,
            Op::End(nth) => {
                let legs = sim.machine.legs();
                let Some((leg, owner)) = legs.iter().nth(nth).map(|leg| (leg.id, leg.owner)) else {
                    return;
                };
                let fact = sim.fact(leg, LegEnd::PeerHungUp);
                sim.propose(owner.node.0, Command::LegEnded(fact))
            }
            Op::Ready(ready) => {
                let to = if ready { Readiness::Ready } else { Readiness::NotReady(None) };
                sim.queue(QueueCommand::SetReadiness { tenant: TENANT, agent: name("amy"), to })
            }
            Op::Continue => sim.propose(1, Command::ContinueWork),
            Op::Batch(ref nodes) => {
                let duty = DutySpec::Draining;
                let command = |node: &u64| Command::SetDuty { node: NodeId(*node), duty };
                let envelopes = nodes.iter().map(|node| sim.envelope(1, command(node))).collect();
                sim.apply(envelopes).remove(0)
            }
            Op::Restart => {
                let (machine, disk) = &mut self.others[0];
                *machine = load(disk);
                return;
            }
            Op::Snapshot => {
                self.follow();
                self.others[1] = (load(&self.sim.disk), self.sim.disk.clone());
                return;
            }
        };
        assert!(!matches!(told, Err(Rejection::Bug { .. })), "{told:?}");
    }

    /// The others apply what the first one has; all are equal behind each entry, and so is what is stored.
    fn follow(&mut self) {
        let first = self.sim.index + 1 - self.sim.log.len() as u64;
        for (index, entry) in (first..).zip(std::mem::take(&mut self.sim.log)) {
            for (machine, disk) in &mut self.others {
                let applied = machine.apply(index, &entry).unwrap();
                keep(disk, &applied.changes);
                assert_eq!(machine.digest(), digest_of(disk), "entry {index}");
            }
        }
        assert_eq!(self.sim.digest(), digest_of(&self.sim.disk));
        for (machine, disk) in &self.others {
            let other = disk.iter().zip(&self.sim.disk).find(|(row, first)| row != first);
            assert_eq!(other, None, "a row differs");
            assert_eq!((machine.digest(), disk.len()), (self.sim.digest(), self.sim.disk.len()));
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 60, ..ProptestConfig::default() })]

    // Goal (R7): whatever happens while rows are converted, a node that never stopped, one that restarted, and one that began
    // with a snapshot have the same rows behind each entry, and the digest of those.
    #[test]
    fn nodes_agree_while_rows_are_converted(ops in prop::collection::vec(op(), 1..40)) {
        let mut nodes = Nodes::new();
        for op in &ops {
            nodes.step(op);
            nodes.follow();
        }
    }
}
