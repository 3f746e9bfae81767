//! Draining a node for maintenance: which nodes may drain, since when, and when it ends.

use crate::common::{Sim, registration};
use tandem_cluster::{
    command::{Command, DutySpec, Outcome, RegisterNode, Rejection},
    ids::NodeId,
    node::Duty,
};
use tandem_routing::time::ClusterTime;

fn set(sim: &mut Sim, node: u64, duty: DutySpec) -> Outcome {
    sim.propose(1, Command::SetDuty { node: NodeId(node), duty })
}

fn duty(sim: &Sim, node: u64) -> Option<Duty> {
    sim.machine.duty(NodeId(node))
}

// Goal: a node drains since it was first told to, also behind a restart from the rows, until it is told to serve.
#[test]
fn a_node_drains_until_it_is_told_to_serve() {
    let mut sim = Sim::center();
    sim.time = 5_000;
    set(&mut sim, 2, DutySpec::Draining).unwrap();
    let drains = Some(Duty::Draining { since: ClusterTime(5_000) });
    assert_eq!(
        [1, 2, 3].map(|node| duty(&sim, node)),
        [Some(Duty::Serving), drains, Some(Duty::Serving)]
    );
    sim.time = 9_000;
    set(&mut sim, 2, DutySpec::Draining).unwrap();
    sim.machine = sim.reloaded();
    assert_eq!(duty(&sim, 2), drains);
    set(&mut sim, 2, DutySpec::Serving).unwrap();
    assert_eq!(duty(&sim, 2), Some(Duty::Serving));
}

// Goal: a new life serves; the same boot that registers again, because it did not hear the answer, begins none.
#[test]
fn a_new_life_serves() {
    let mut sim = Sim::center();
    set(&mut sim, 2, DutySpec::Draining).unwrap();
    let boot = sim.machine.nodes().get(&NodeId(2)).unwrap().boot;
    let again = RegisterNode { boot, ..registration(2, 0) };
    sim.first(2, Command::RegisterNode(again)).unwrap();
    assert!(matches!(duty(&sim, 2), Some(Duty::Draining { .. })));
    sim.register(2);
    assert_eq!(duty(&sim, 2), Some(Duty::Serving));
}

// Goal: who is no member has no duty.
#[test]
fn only_members_have_a_duty() {
    let mut sim = Sim::center();
    let stranger = Err(Rejection::NodeMustBeMember(NodeId(4)));
    assert_eq!((set(&mut sim, 4, DutySpec::Draining), duty(&sim, 4)), (stranger, None));
    sim.lose(3, 1);
    sim.propose(1, Command::RemoveNode { node: NodeId(3) }).unwrap();
    let removed = Err(Rejection::NodeMustNotBeRemoved(NodeId(3)));
    assert_eq!((set(&mut sim, 3, DutySpec::Draining), duty(&sim, 3)), (removed, None));
}
