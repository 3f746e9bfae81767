//! The log of a center that is called and answers nobody: three nodes admit callers whose dialogs look like
//! those of trunks, with identifiers that are random and do not compress.

use std::collections::VecDeque;

use tandem_bench::{
    center::{name, put_number, put_queue, queue_spec},
    plan::Dice,
};
use tandem_cluster::{
    calls::leg::{
        Codec, DialogRecord, DialogStage, End, Endpoint, MediaDirection, MediaRecord, Protection,
        SdpOrigin, SessionTimer, StreamOrigin, Transport,
    },
    command::{AdmitCall, AdmitNode, Batch, Command, Envelope, LegEnd, LegFact, RegisterNode},
    ids::{BootId, ClusterId, DiskId, Epoch, GroupId, LegEpoch, LegId, NodeId, Ordinal},
    limits::{BATCH_COMMANDS_MAX, LEG_IDS_PER_RESERVATION_MAX},
    machine::{MACHINE_VERSION, Machine},
    node::RelayRecord,
};
use tandem_routing::{
    limits::QUEUE_LENGTH_MAX,
    name::{CallerNumber, Name},
    time::{ClusterTime, Millis},
};

const SITES: [&str; 3] = ["lon", "fra", "mil"];

/// Makes log entries, one millisecond apart.
pub(crate) struct Callers {
    dice: Dice,
    time: u64,
    /// In force, for what the entries say.
    version: u16,
    queues: usize,
    /// Next sequence number of each node.
    sequences: [u64; SITES.len()],
    next_leg: u64,
    /// Who waits, the longest first.
    waiting: VecDeque<LegId>,
}

impl Callers {
    /// For so many callers at once, of a cluster that begins with this machine version.
    pub(crate) fn new(callers: usize, version: u16) -> Self {
        Self {
            dice: Dice::new(11),
            time: 0,
            version,
            queues: callers.div_ceil(QUEUE_LENGTH_MAX as usize) + 1,
            sequences: [1; SITES.len()],
            next_leg: 0,
            waiting: VecDeque::new(),
        }
    }

    /// The entries that found the center, with enough leg ids for `legs` callers.
    pub(crate) fn founding(&mut self, legs: usize) -> Vec<Vec<u8>> {
        let begin = Command::Initialise { cluster: ClusterId(9), machine_version: self.version };
        let mut entries = vec![self.entry(vec![without_life(0, begin)])];
        for node in 0..SITES.len() {
            let join =
                [Command::AdmitNode(admission(node)), Command::RegisterNode(registration(node))];
            entries.extend(join.map(|command| self.entry(vec![without_life(node, command)])));
        }
        let mut commands: Vec<Command> = Vec::new();
        for queue in 0..self.queues {
            let wanted = "anybody";
            commands.push(Command::Queue(put_queue(&queue_spec(queue))));
            commands.push(Command::Queue(put_number(&called(queue), queue, wanted)));
        }
        let blocks = legs.div_ceil(LEG_IDS_PER_RESERVATION_MAX as usize);
        let reserve = Command::ReserveLegIds { count: LEG_IDS_PER_RESERVATION_MAX };
        commands.extend(std::iter::repeat_n(reserve, blocks));
        let envelopes = commands.into_iter().map(|command| self.envelope(0, command)).collect();
        entries.push(self.entry(envelopes));
        entries
    }

    /// Learns which leg ids were reserved by the last entry of [`Callers::founding`].
    pub(crate) fn founded(&mut self, machine: &Machine, legs: usize) {
        let blocks = legs.div_ceil(LEG_IDS_PER_RESERVATION_MAX as usize) as u64;
        let last = machine.queue().counters().ordinal.0;
        self.next_leg = last + 1 - blocks * u64::from(LEG_IDS_PER_RESERVATION_MAX);
    }

    /// How many wait.
    pub(crate) fn waiting(&self) -> usize {
        self.waiting.len()
    }

    /// An entry of so many new callers, at most as many as one takes.
    pub(crate) fn calls(&mut self, count: usize) -> Vec<u8> {
        let envelopes = (0..count.min(BATCH_COMMANDS_MAX)).map(|_| self.call()).collect();
        self.entry(envelopes)
    }

    /// An entry in which whoever waits longest hangs up and another one calls.
    pub(crate) fn exchange(&mut self) -> Vec<u8> {
        let leg = self.waiting.pop_front().unwrap();
        let ended = LegFact { leg, epoch: LegEpoch(1), fact: LegEnd::PeerHungUp };
        let leaves = self.envelope(home(leg), Command::LegEnded(ended));
        let comes = self.call();
        self.entry(vec![leaves, comes])
    }

    /// An entry after which the machine version of this program is in force.
    pub(crate) fn raise(&mut self) -> Vec<u8> {
        let raise = self.envelope(0, Command::RaiseMachineVersion { to: MACHINE_VERSION });
        let entry = self.entry(vec![raise]);
        self.version = MACHINE_VERSION;
        entry
    }

    fn call(&mut self) -> Envelope {
        let leg = LegId { group: GroupId(0), ordinal: Ordinal(self.next_leg) };
        self.next_leg += 1;
        self.waiting.push_back(leg);
        let node = home(leg);
        let number = format!("+44{:010}", self.dice.below(10_000_000_000));
        let called = called(self.dice.below(self.queues));
        let call = AdmitCall {
            leg,
            called: name(&called),
            caller: CallerNumber::new(&number),
            ingress: site(node),
            dialog: self.dialog(&number, &called),
            media: self.media(node),
        };
        self.envelope(node, Command::AdmitCall(Box::new(call)))
    }

    /// As a trunk's exchange and a node agree on it.
    fn dialog(&mut self, caller: &str, called: &str) -> DialogRecord {
        let trunk = format!("203.0.113.{}", 1 + self.dice.below(8));
        DialogRecord {
            initiator: End::Peer,
            stage: DialogStage::Confirmed,
            protection: Protection::Plain,
            call_id: format!("{}@{trunk}", self.hex(32)),
            local_uri: format!("sip:{called}@198.51.100.10"),
            local_tag: self.hex(32),
            remote_uri: format!("sip:{caller}@{trunk}"),
            remote_tag: self.hex(10),
            remote_target: format!("sip:{caller}@{trunk}:5060"),
            route_set: Vec::new(),
            transport: Transport::Udp,
            peer_address: format!("{trunk}:5060"),
            local_cseq_reserved: 64,
            remote_cseq: Some(u32::try_from(1 + self.dice.below(30_000)).unwrap()),
            sdp_origin: SdpOrigin {
                username: "-".into(),
                session_id: self.dice.below(1 << 62) as u64,
                address: "198.51.100.10".into(),
            },
            sdp_version_reserved: 64,
            session_timer: Some(SessionTimer { interval_s: 1_800, refresher: End::Us }),
        }
    }

    fn media(&mut self, node: usize) -> MediaRecord {
        let mut port = || u16::try_from(10_000 + 2 * self.dice.below(20_000)).unwrap();
        let (local, remote) = (port(), port());
        let now = ClusterTime(self.time);
        MediaRecord {
            relay: site(node),
            local: Endpoint { address: address(node), port: local },
            remote: Some(Endpoint { address: "203.0.113.20".into(), port: remote }),
            codec: Codec::Pcma,
            payload_type: 8,
            dtmf_payload_type: Some(101),
            direction: MediaDirection::SendReceive,
            origin: StreamOrigin {
                ssrc: self.dice.below(1 << 32) as u32,
                first_sequence: self.dice.below(1 << 16) as u16,
                first_timestamp: self.dice.below(1 << 32) as u32,
                began: now,
                takeovers: 0,
                taken_over: now,
                told_by: LegEpoch(1),
            },
        }
    }

    fn hex(&mut self, digits: usize) -> String {
        (0..digits).map(|_| char::from(b"0123456789abcdef"[self.dice.below(16)])).collect()
    }

    fn envelope(&mut self, node: usize, command: Command) -> Envelope {
        let sequence = self.sequences[node];
        self.sequences[node] += 1;
        let epoch = Epoch(1);
        Envelope { epoch, sequence, ack_below: sequence, ..without_life(node, command) }
    }

    fn entry(&mut self, envelopes: Vec<Envelope>) -> Vec<u8> {
        self.time += 1;
        let time = ClusterTime(self.time);
        let batch = Batch { machine_version: self.version, group: GroupId(0), time, envelopes };
        batch.encode().unwrap()
    }
}

/// The node that a caller came to.
fn home(leg: LegId) -> usize {
    usize::try_from(leg.ordinal.0 % SITES.len() as u64).unwrap()
}

fn site(node: usize) -> Name {
    name(SITES[node])
}

fn called(queue: usize) -> String {
    format!("+44207183{:04}", 8_000 + queue)
}

fn address(node: usize) -> String {
    format!("198.51.100.{}", 10 + node)
}

fn endpoint(node: usize, port: u16) -> Endpoint {
    Endpoint { address: address(node), port }
}

fn id(node: usize) -> NodeId {
    NodeId(node as u64 + 1)
}

fn without_life(node: usize, command: Command) -> Envelope {
    Envelope {
        node: id(node),
        epoch: Epoch(0),
        sequence: 0,
        ack_below: 0,
        age: Millis(0),
        idempotency: None,
        command,
    }
}

fn admission(node: usize) -> AdmitNode {
    AdmitNode {
        node: id(node),
        name: site(node),
        site: site(node),
        region: name("eu"),
        disk: DiskId(node as u128 + 1),
        cluster_address: endpoint(node, 7_100),
    }
}

fn registration(node: usize) -> RegisterNode {
    RegisterNode {
        node: id(node),
        disk: DiskId(node as u128 + 1),
        boot: BootId::after(Epoch(0), 1),
        supports: MACHINE_VERSION,
        cluster_address: endpoint(node, 7_100),
        api_address: endpoint(node, 7_200),
        sip: Vec::new(),
        relay: Some(RelayRecord {
            id: site(node),
            control: endpoint(node, 7_300),
            link: endpoint(node, 7_400),
        }),
        leg_ids: 1,
    }
}
