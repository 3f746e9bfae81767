//! Founding a new cluster from the state of an old one.

use std::collections::BTreeMap;

use crate::common::{GROUP, Sim, TENANT, admission, name, registration};
use tandem_cluster::{
    calls::leg::LegPhase,
    command::{AdmitNode, Command, RegisterNode, Rejection, Reply},
    ids::{ClusterId, DiskId, NodeId},
    machine::Machine,
    node::NodeState,
    refounding::Calls,
};
use tandem_routing::{
    command::{
        AgentRules, AgentSpec, Answer, Command as QueueCommand, Enqueue, Readiness,
        Reply as QueueReply,
    },
    entity::{Capacity, Channel, Channels, ContactState, LoginState, Written},
    name::CallerNumber,
    time::{Millis, UtcMillis},
};

const OTHER: ClusterId = ClusterId(0xdead_beef);

/// Two callers talk, one waits, and so does an e-mail.
fn busy() -> Sim {
    let mut sim = Sim::center();
    for agent in ["amy", "bob"] {
        sim.call(1);
        sim.answer(agent).unwrap();
    }
    sim.queue(QueueCommand::LogOut { tenant: TENANT, agent: name("cy") }).unwrap();
    sim.call(2);
    sim
}

fn founder(node: u64, disk: u128) -> AdmitNode {
    AdmitNode { disk: DiskId(disk), ..admission(node, "lon") }
}

fn loads_alike(machine: &Machine) {
    let rows = machine.stored_rows().map(Ok::<_, ()>);
    let loaded = Machine::load(GROUP, rows).unwrap();
    assert_eq!((&loaded, loaded.digest()), (machine, machine.digest()));
}

// Goal: after a majority is lost, everything that stood stands: lines, conversations, agents. The founder has a new
// disk, the others have none until they join again with an empty one; their old disks are refused.
#[test]
fn what_stood_stands() {
    let mut sim = busy();
    let (contacts, legs) = (sim.machine.queue().contacts().len(), sim.machine.legs().len());
    let machine = sim.reloaded().refounded(OTHER, &founder(2, 0x99), Calls::Live).unwrap();
    loads_alike(&machine);
    assert_eq!(machine.header().cluster, OTHER);
    assert_eq!((machine.queue().contacts().len(), machine.legs().len()), (contacts, legs));
    let disk = |machine: &Machine, node| machine.nodes().get(&NodeId(node)).unwrap().disk;
    assert_eq!([1, 2, 3].map(|node| disk(&machine, node)), [0, 0x99, 0].map(DiskId));

    let (epoch, boot) = (sim.states[&2].0, sim.next_boot(2));
    let mut new = Sim { machine, ..sim };
    let register = RegisterNode { boot, disk: DiskId(0x99), ..registration(2, 0) };
    new.first(2, Command::RegisterNode(register)).unwrap();
    assert_eq!(new.machine.nodes().get(&NodeId(2)).unwrap().epoch, epoch.next());
    // With its old disk node 3 would believe what the new cluster does not know.
    let old = new.first(3, Command::RegisterNode(registration(3, 4_712)));
    assert!(matches!(old, Err(Rejection::DiskMustMatch { .. })), "{old:?}");
    for _ in 0..2 {
        new.first(3, Command::AdmitNode(founder(3, 0x77))).unwrap();
        assert_eq!(disk(&new.machine, 3), DiskId(0x77));
    }
    let another = new.first(3, Command::AdmitNode(founder(3, 0x78)));
    assert!(matches!(another, Err(Rejection::DiskMustMatch { .. })), "{another:?}");
}

// Goal: in a state from the past nobody hangs on a line any more, and the agents are free; what is in writing still
// waits for an answer.
#[test]
fn calls_of_a_backup_are_over() {
    let mut sim = busy();
    let enqueue = Enqueue {
        called: name("100"),
        caller: CallerNumber::new("dora@example.org"),
        ingress: name("lon"),
        waited: Millis(0),
    };
    // One mail that cy has at hand, and one that waits.
    let mut capacity = Capacity::default();
    capacity.most.set(Channel::Email, 1);
    capacity.interruptible_by.set(Channel::Voice, Channels::only(Channel::Email));
    let agent = AgentSpec {
        name: name("cy"),
        site: name("nyc"),
        skills: BTreeMap::new(),
        queues: [name("sales")].into(),
    };
    let rules = AgentRules { capacity, ..AgentRules::default() };
    sim.queue(QueueCommand::ConfigureAgent { tenant: TENANT, agent, rules }).unwrap();
    let (agent, as_state) = (name("cy"), Readiness::NotReady(None));
    sim.queue(QueueCommand::LogIn { tenant: TENANT, agent, as_state }).unwrap();
    let channel = Written::Email;
    let mut mail = || {
        let enqueue = enqueue.clone();
        let reply = sim.queue(QueueCommand::EnqueueWritten { enqueue, channel }).unwrap();
        let Reply::Queue(QueueReply::Enqueued { contact, .. }) = reply else { panic!("{reply:?}") };
        contact
    };
    let (contact, _) = (mail(), mail());
    // The phone rings for the caller who waits, too.
    let ready =
        QueueCommand::SetReadiness { tenant: TENANT, agent: name("cy"), to: Readiness::Ready };
    sim.queue(ready).unwrap();
    let (agent, answer) = (name("cy"), Answer::Accept);
    sim.queue(QueueCommand::AnswerWritten { tenant: TENANT, agent, contact, answer }).unwrap();
    let backup = sim.reloaded();
    // Who called after the backup is in a later state only.
    sim.call(3);
    let later = sim.reloaded();
    let before = backup.legs().len();
    let mut restored = backup;
    restored.learn_calls(&later);
    let machine = restored.refounded(OTHER, &founder(1, 0x99), Calls::Over).unwrap();
    loads_alike(&machine);
    let legs = machine.legs();
    assert!(before < later.legs().len() && legs.len() == later.legs().len(), "all are hung up");
    for leg in legs.iter() {
        assert!(matches!(leg.phase, LegPhase::Ending { .. }), "{leg:?}");
        assert!(later.legs().get(&leg.id).unwrap().epoch < leg.epoch, "relays obey the new owner");
    }
    let left: Vec<_> = machine.queue().contacts().iter().collect();
    assert_eq!(left.len(), 2, "{left:?}");
    assert!(left.iter().all(|mail| mail.channel.written().is_some()), "{left:?}");
    let agents: Vec<_> = machine.queue().agents().iter().collect();
    assert!(agents.iter().all(|agent| agent.login == LoginState::LoggedOut), "nobody is there");
    assert!(agents.iter().all(|agent| !agent.is_engaged()), "and nobody has anything");
    assert!(left.iter().all(|row| row.state == ContactState::Queued));
}

// Goal: a founder takes a number that is theirs or new, with a name that nobody has; a removed one stays out.
#[test]
fn a_founder_has_its_own_number_and_name() {
    let mut sim = Sim::center();
    sim.propose(3, Command::StopNode).unwrap();
    sim.propose(1, Command::RemoveNode { node: NodeId(3) }).unwrap();
    let found = |node, as_named: Option<u64>| {
        let named = admission(as_named.unwrap_or(node), "lon").name;
        let admit = AdmitNode { name: named, ..founder(node, 0x99) };
        sim.reloaded().refounded(OTHER, &admit, Calls::Live)
    };
    assert_eq!(found(3, None).err(), Some(Rejection::NodeMustNotBeRemoved(NodeId(3))));
    assert!(matches!(found(4, Some(1)).err(), Some(Rejection::NameMustBeFree(_))));
    let new = found(4, None).unwrap();
    assert_eq!(new.nodes().get(&NodeId(4)).unwrap().state, NodeState::Admitted);
}

// Goal: a restored cluster knows which cluster has run the center before it, so that it repeats a report under the same id.
#[test]
fn the_former_cluster_is_known() {
    let (mut machine, restored) = (Sim::center().reloaded(), UtcMillis(5_000));
    let former = machine.header().cluster;
    machine.end_cluster(restored);
    let machine = machine.refounded(OTHER, &founder(2, 0x99), Calls::Over).unwrap();
    loads_alike(&machine);
    let before = UtcMillis(4_999);
    assert_eq!([before, restored].map(|at| machine.cluster_at(at)), [former, OTHER]);
}
