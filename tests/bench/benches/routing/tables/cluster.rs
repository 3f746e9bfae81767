//! A machine with one node, and one agent who takes and makes all calls. Each command is a log entry of its own.

use std::{collections::BTreeMap, hint::black_box};

use tandem_bench::center::{GROUP, TENANT, name, queue_name, queue_spec};
use tandem_cluster::{
    calls::{
        binding::PhoneTarget,
        conversation::Target,
        leg::{
            Codec, DialogRecord, DialogStage, End, Endpoint, Leg, LegPhase, LegRole,
            MediaDirection, MediaRecord, Owner, Protection, SdpOrigin, StreamOrigin, Transport,
        },
    },
    command::{
        AdmitCall, AdmitNode, Answered, Batch, Command, Envelope, LegEnd, LegFact, PutBinding,
        RegisterNode, Reply, decode_outcome,
    },
    ids::{
        BootId, ClusterId, DiskId, Epoch, LegEpoch, LegId, NodeId, OfferNumber, Ordinal, PhoneId,
        TenantId,
    },
    limits::LEG_IDS_PER_RESERVATION_MAX,
    machine::{MACHINE_VERSION, Machine},
    node::RelayRecord,
    outgoing::OutgoingCommand,
};
use tandem_routing::{
    command::{AgentSpec, Command as QueueCommand, NumberSpec, Readiness},
    name::{CallerNumber, Name},
    settings::{Change, Edit, IfMissing, Kind, SettingsSpec, Value},
    time::{ClusterTime, Millis, UtcMillis},
};

/// A quarter of an hour begins then, and the run ends within it.
pub(super) const UTC_MS: u64 = 1_800_000_000_000;
pub(super) const OUTSIDE: &str = "+442079460089";
/// It sorts behind all other numbers, where a walk would find it last.
const CALLED: &str = "+449999999999";
const AGENT: &str = "amy";
const NODE: NodeId = NodeId(1);

pub(super) struct Cluster {
    pub(super) machine: Machine,
    index: u64,
    /// Zero until the node has registered.
    epoch: Epoch,
    sequence: u64,
    next_leg: u64,
    cseq: u32,
}

impl Cluster {
    /// A node that can call out, and nothing else.
    pub(super) fn found() -> Self {
        let machine = Machine::new(GROUP);
        let mut cluster =
            Self { machine, index: 0, epoch: Epoch(0), sequence: 0, next_leg: 0, cseq: 0 };
        cluster
            .one(Command::Initialise { cluster: ClusterId(9), machine_version: MACHINE_VERSION });
        cluster.one(Command::AdmitNode(AdmitNode {
            node: NODE,
            name: name("n1"),
            site: name("lon"),
            region: name("eu"),
            disk: DiskId(1),
            cluster_address: endpoint(7_100),
        }));
        let reply = cluster.one(Command::RegisterNode(RegisterNode {
            node: NODE,
            disk: DiskId(1),
            boot: BootId::after(Epoch(0), 1),
            supports: MACHINE_VERSION,
            cluster_address: endpoint(7_100),
            api_address: endpoint(7_200),
            sip: Vec::new(),
            relay: Some(RelayRecord {
                id: name("r1"),
                control: endpoint(7_300),
                link: endpoint(7_400),
            }),
            leg_ids: LEG_IDS_PER_RESERVATION_MAX,
        }));
        let Reply::Registered { epoch, first_leg } = reply else { panic!("{reply:?}") };
        cluster.epoch = epoch;
        cluster.next_leg = first_leg.ordinal.0;
        cluster.one(Command::SetOutboundTrunk { trunk: Some(endpoint(5_060)) });
        cluster.one(Command::Queue(QueueCommand::AnchorWall { utc: UtcMillis(UTC_MS) }));
        cluster
    }

    /// Adds the queue, the number and the agent of the calls that are measured.
    pub(super) fn open(&mut self) {
        self.all([
            Command::Queue(QueueCommand::PutQueue { tenant: TENANT, queue: queue_spec(0) }),
            put_number(TENANT, CALLED, 0),
            put_agent(TENANT, name(AGENT), 0),
            allow_outside(TENANT, name(AGENT)),
        ]);
        self.register();
        let as_state = Readiness::Ready;
        self.one(Command::Queue(QueueCommand::LogIn {
            tenant: TENANT,
            agent: name(AGENT),
            as_state,
        }));
    }

    /// Call control reads the phone's emergency route for each REGISTER, and then the log gets the binding.
    pub(super) fn register(&mut self) {
        let phone =
            PhoneId::from(self.machine.queue().agent_named(TENANT, &name(AGENT)).unwrap().id);
        black_box(self.machine.emergency_route(phone));
        self.cseq += 1;
        let target = PhoneTarget {
            contact_uri: "sip:amy@192.0.2.9:5060".into(),
            transport: Transport::Udp,
            source: "192.0.2.9:5060".into(),
            edge: Owner { node: NODE, epoch: self.epoch },
        };
        let (call_id, cseq, lifetime) = ("register".into(), self.cseq, Millis(600_000));
        self.one(Command::PutBinding(PutBinding {
            tenant: TENANT,
            phone,
            target,
            call_id,
            cseq,
            lifetime,
        }));
    }

    pub(super) fn take_call(&mut self) {
        let leg = LegId { group: GROUP, ordinal: Ordinal(self.next_leg) };
        self.next_leg += 1;
        self.one(Command::AdmitCall(Box::new(AdmitCall {
            leg,
            called: name(CALLED),
            caller: CallerNumber::new(OUTSIDE),
            ingress: name("lon"),
            dialog: dialog(leg),
            media: media(),
        })));
        self.answer();
        self.hang_up();
    }

    pub(super) fn call_out(&mut self) {
        let number = CallerNumber::new(OUTSIDE);
        let target = Target::Dialled { text: number.clone(), number };
        self.one(
            OutgoingCommand::Call { tenant: TENANT, agent: name(AGENT), queue: None, target }
                .into(),
        );
        // The agent's phone rings first, and then the outside number.
        self.answer();
        self.answer();
        self.hang_up();
    }

    fn leg_that(&self, is_meant: impl Fn(&Leg) -> bool) -> &Leg {
        self.machine.legs().iter().find(|leg| is_meant(leg)).unwrap()
    }

    fn answer(&mut self) {
        let leg = self.leg_that(|leg| leg.phase == LegPhase::Inviting);
        let offer =
            if let LegRole::Agent { offer, .. } = leg.role { offer } else { OfferNumber(0) };
        let answered = Answered { offer, ring: Millis(1), dialog: dialog(leg.id), media: media() };
        let fact = LegFact { leg: leg.id, epoch: leg.epoch, fact: Box::new(answered) };
        self.one(Command::LegAnswered(fact));
    }

    /// The other side hangs up, and the node ends the agent's leg.
    fn hang_up(&mut self) {
        let leg = self.leg_that(|leg| leg.role == LegRole::Caller);
        let fact = LegFact { leg: leg.id, epoch: leg.epoch, fact: LegEnd::PeerHungUp };
        self.one(Command::LegEnded(fact));
        let leg = self.leg_that(|leg| matches!(leg.phase, LegPhase::Ending { .. }));
        let fact = LegFact { leg: leg.id, epoch: leg.epoch, fact: LegEnd::Done };
        self.one(Command::LegEnded(fact));
        assert!(self.machine.legs().is_empty() && self.machine.queue().contacts().is_empty());
    }

    /// Applies these commands, and the work that follows from them.
    pub(super) fn all(&mut self, commands: impl IntoIterator<Item = Command>) {
        for command in commands {
            self.one(command);
            while self.machine.has_work() {
                self.one(Command::ContinueWork);
            }
        }
    }

    fn one(&mut self, command: Command) -> Reply {
        if self.epoch != Epoch(0) {
            self.sequence += 1;
        }
        let envelope = Envelope {
            node: NODE,
            epoch: self.epoch,
            sequence: self.sequence,
            ack_below: self.sequence,
            age: Millis(0),
            idempotency: None,
            command,
        };
        self.index += 1;
        // Ten entries take a millisecond, so that no deadline comes while the tables are filled.
        let time = ClusterTime(self.index / 10);
        let batch = Batch {
            machine_version: MACHINE_VERSION,
            group: GROUP,
            time,
            envelopes: vec![envelope],
        };
        let applied = self.machine.apply(self.index, &batch.encode().unwrap()).unwrap();
        let outcome = applied.outcomes.iter().map(|bytes| decode_outcome(bytes).unwrap()).next();
        outcome.unwrap().unwrap_or_else(|why| panic!("{:?} was refused: {why}", batch.envelopes))
    }
}

pub(super) fn put_number(tenant: TenantId, number: &str, queue: usize) -> Command {
    let requirement = "anybody".parse().unwrap();
    let number =
        NumberSpec { number: name(number), queue: queue_name(queue), requirement, priority: 0 };
    Command::Queue(QueueCommand::PutNumber { tenant, number })
}

pub(super) fn put_agent(tenant: TenantId, agent: Name, queue: usize) -> Command {
    let queues = [queue_name(queue)].into();
    let agent = AgentSpec { name: agent, site: name("lon"), skills: BTreeMap::new(), queues };
    Command::Queue(QueueCommand::PutAgent { tenant, agent })
}

/// Lets an agent call [`OUTSIDE`].
pub(super) fn allow_outside(tenant: TenantId, agent: Name) -> Command {
    let edit = Edit::Set(Value::List(vec![Value::Text("+44".into())]));
    let changes = vec![Change { key: "outside_numbers".into(), edit }];
    let spec =
        SettingsSpec { kind: Kind::Agent, name: agent, changes, if_missing: IfMissing::Refuse };
    Command::Queue(QueueCommand::ChangeSettings { tenant, spec: Box::new(spec) })
}

fn endpoint(port: u16) -> Endpoint {
    Endpoint { address: "198.51.100.10".into(), port }
}

fn dialog(leg: LegId) -> DialogRecord {
    DialogRecord {
        initiator: End::Peer,
        stage: DialogStage::Confirmed,
        protection: Protection::Plain,
        call_id: leg.to_string(),
        local_uri: "sip:center@198.51.100.10".into(),
        local_tag: "ours".into(),
        remote_uri: "sip:peer@203.0.113.1".into(),
        remote_tag: "theirs".into(),
        remote_target: "sip:peer@203.0.113.1:5060".into(),
        route_set: Vec::new(),
        transport: Transport::Udp,
        peer_address: "203.0.113.1:5060".into(),
        local_cseq_reserved: 64,
        remote_cseq: Some(1),
        sdp_origin: SdpOrigin {
            username: "-".into(),
            session_id: 7,
            address: "198.51.100.10".into(),
        },
        sdp_version_reserved: 64,
        session_timer: None,
    }
}

fn media() -> MediaRecord {
    MediaRecord {
        relay: name("r1"),
        local: endpoint(20_000),
        remote: Some(Endpoint { address: "203.0.113.20".into(), port: 4_000 }),
        codec: Codec::Pcma,
        payload_type: 8,
        dtmf_payload_type: Some(101),
        direction: MediaDirection::SendReceive,
        origin: StreamOrigin {
            ssrc: 5,
            first_sequence: 1,
            first_timestamp: 2,
            takeovers: 0,
            taken_over: ClusterTime(0),
            told_by: LegEpoch(1),
            began: ClusterTime(0),
        },
    }
}
