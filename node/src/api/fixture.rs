//! A machine for tests of what the API reads.

use tandem_cluster::{
    command::{AdmitNode, Batch, Command, Envelope, Outcome, RegisterNode, Reply, decode_outcome},
    ids::{BootId, ClusterId, DiskId, Epoch, GroupId, NodeId, TenantId},
    leg::Endpoint,
    machine::{MACHINE_VERSION, Machine},
};
use tandem_routing::{
    command::Command as QueueCommand,
    name::Name,
    time::{ClusterTime, Millis},
};

use super::read::View;

pub(super) fn name(text: &str) -> Name {
    text.parse().expect("a name")
}

/// A machine that commands go into, one an entry.
pub(super) struct Log {
    pub(super) machine: Machine,
    index: u64,
    pub(super) time: u64,
    sender: (Epoch, u64),
}

impl Log {
    pub(super) fn new() -> Self {
        let machine = Machine::new(GroupId(0));
        let mut log = Self { machine, index: 0, time: 0, sender: (Epoch(0), 0) };
        let (cluster, machine_version) = (ClusterId(9), MACHINE_VERSION);
        log.apply(Command::Initialise { cluster, machine_version }).expect("a cluster");
        let endpoint = || Endpoint { address: "127.0.0.1".to_owned(), port: 7_100 };
        let (node, disk) = (NodeId(1), DiskId(101));
        let admit = AdmitNode {
            node,
            name: name("n1"),
            site: name("lon"),
            region: name("eu"),
            disk,
            cluster_address: endpoint(),
        };
        log.apply(Command::AdmitNode(admit)).expect("admitted");
        let register = RegisterNode {
            node,
            disk,
            boot: BootId::after(Epoch(0), 1),
            supports: MACHINE_VERSION,
            cluster_address: endpoint(),
            api_address: endpoint(),
            sip: Vec::new(),
            relay: None,
            leg_ids: 100,
        };
        let Ok(Reply::Registered { epoch, .. }) = log.apply(Command::RegisterNode(register)) else {
            unreachable!("the node registers")
        };
        log.sender = (epoch, 1);
        log
    }

    pub(super) fn apply(&mut self, command: Command) -> Outcome {
        let (epoch, sequence) = self.sender;
        self.sender.1 += u64::from(epoch != Epoch(0));
        let envelope = Envelope {
            node: NodeId(1),
            epoch,
            sequence,
            ack_below: sequence,
            age: Millis(0),
            idempotency: None,
            command,
        };
        let batch = Batch {
            machine_version: MACHINE_VERSION,
            group: GroupId(0),
            time: ClusterTime(self.time),
            envelopes: vec![envelope],
        };
        self.index += 1;
        let entry = batch.encode().expect("an entry");
        let applied = self.machine.apply(self.index, &entry).expect("applied");
        decode_outcome(applied.outcomes.get(0).expect("an outcome")).expect("readable")
    }

    pub(super) fn queue(&mut self, command: QueueCommand) {
        let shown = format!("{command:?}");
        let outcome = self.apply(Command::Queue(command));
        assert!(outcome.is_ok(), "{shown}: {outcome:?}");
    }

    pub(super) fn tenant(&self, tenant: &str) -> TenantId {
        self.machine.queue().tenant_named(&name(tenant)).expect("a tenant")
    }

    pub(super) fn view(&self, tenant: &str) -> View<'_> {
        let now = ClusterTime(self.time);
        View { machine: &self.machine, now, tenant: self.tenant(tenant) }
    }
}
