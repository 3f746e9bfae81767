//! The inputs and outputs of call control: two closed enums.
//!
//! The shell must keep this contract:
//!
//! - Give one [`Input`] to [`crate::CallControl::handle`], then drain [`crate::CallControl::poll_output`]
//!   until it returns `None`, before the next input. Send [`Input::Timeout`] when
//!   [`crate::CallControl::poll_timeout`] has passed.
//! - Answer every [`Ticket`] exactly once.
//! - Carry out the requests to one relay in order.
//! - After [`Input::Incarnation`] with a grant, send [`Input::LegChanged`] for every leg that this epoch
//!   already owns. The log may have assigned legs before the grant arrived here.

use std::{
    net::SocketAddr,
    sync::Arc,
    time::{Duration, Instant},
};

use tandem_cluster::{
    calls::{
        binding::{Binding, Credential, PhoneTarget},
        leg::{Codec, EndingFrom, Endpoint, LegPhase, MediaDirection, StreamOrigin},
        phone::pin_context,
    },
    command::{Command, Outcome},
    ids::{AgentId, ContactId, Epoch, LegEpoch, LegId, NodeId, PhoneId, TenantId},
    machine::Machine,
    node::{Duty, RelayRecord},
    outgoing::emergency::EmergencyCall,
    seal::Sealed,
    view::LegView,
    visits::playing::Question,
};
use tandem_flow::play::{Audio, Play};
use tandem_numbers::Reader;
use tandem_routing::{
    entity::SiteState,
    name::{CallerNumber, Name},
    time::ClusterTime,
    trunk::{Encryption, HostName},
};
use tandem_rtp::network::Network;
use tandem_sip::{
    auth::WallSeconds,
    message::{Message, Method, ParseFailure},
    sdp::MasterKey,
    transaction::{ConnectionId, Flow, TransactionId, Transmit},
};

use crate::dialling::{Help, help_for};
pub use crate::trunks::{
    Check, Directory, Family, Finding, Found, Query, Resolved, TrialId, TrunkTest, Verdict,
};

/// The three clocks, read by the shell once per input.
#[derive(Debug, Clone, Copy)]
pub struct Now {
    /// This process's monotonic clock: timers, leases.
    pub instant: Instant,
    /// The cluster's clock: what is recorded.
    pub cluster: ClusterTime,
    /// Wall time: the age of nonces only.
    pub wall: WallSeconds,
}

/// Names a question to the shell until it is answered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Ticket(pub(crate) u64);

/// What happens to call control.
#[derive(Debug)]
pub enum Input {
    /// A SIP message came in.
    Received {
        /// The socket or connection by which it came.
        source: Flow,
        /// The message.
        message: Message,
    },
    /// Bytes came in that are no SIP message.
    Malformed {
        /// The socket or connection by which it came.
        source: Flow,
        /// What is wrong, with what can be answered.
        failure: Box<ParseFailure>,
    },
    /// A message could not be sent.
    TransmitFailed(TransactionId),
    /// A connection closed.
    ConnectionClosed(ConnectionId),
    /// A leg changed in the log; `None`: its row is gone.
    LegChanged {
        leg: LegId,
        /// The leg's present view.
        view: Option<Box<LegView>>,
    },
    /// A proposal came to an end.
    Proposed { ticket: Ticket, result: Result<Outcome, NoOutcome> },
    /// A relay answered, or did not.
    Media { ticket: Ticket, reply: MediaReply },
    /// Something happened to a session at a relay.
    MediaEvent {
        /// A leg that moves has sessions at several relays.
        relay: Name,
        /// The leg of the session.
        leg: LegId,
        /// Under which ownership.
        epoch: LegEpoch,
        event: MediaEvent,
    },
    /// A relay is about to end. It goes on with its sessions until others have them.
    RelayLeaves {
        relay: Name,
        /// The relays of the other nodes that are up, the nearest first.
        others: Vec<RelayRecord>,
    },
    /// A relay that was about to end stays after all.
    RelayStays { relay: Name },
    /// A relay has ended, or runs anew: all its sessions are gone.
    RelayRestarted {
        relay: Name,
        /// The new process, if it has answered.
        incarnation: Option<Arc<str>>,
    },
    /// A relay whose node is lost has not answered for a while. It is dead, or cut off with its sessions.
    RelayUnreachable { relay: Name },
    /// The phone that was looked up; `None`: there is no such phone.
    PhoneFound { ticket: Ticket, account: Option<Box<PhoneAccount>> },
    /// The PIN that was looked up; `None`: no agent has that number and a PIN.
    PinFound { ticket: Ticket, pin: Option<AgentPin> },
    /// What the registers say of a number.
    Screened { ticket: Ticket, verdict: Screening },
    /// The leg that was looked up.
    LegFound {
        ticket: Ticket,
        /// The leg's state in this node's copy of the log.
        state: LegState,
    },
    /// The failed phones that this node should check, by their agents.
    FailedPhones(Vec<(AgentId, PhoneTarget)>),
    /// This node's epoch in the log began or ended. The views of the legs that it owns follow.
    Incarnation(Option<Grant>),
    /// The lease was renewed up to then.
    Lease { epoch: Epoch, until: Instant },
    /// The machine slept (suspended, or paused by its host) and woke up: no lease that was granted
    /// before counts any more, although `Now::instant` may not show the time that passed.
    Slept,
    /// What this node's site does now.
    Site(SiteState),
    /// Whether an operator empties this node.
    Duty(Duty),
    /// The configured trunks have changed, or what this node does for them.
    Trunks(Box<Directory>),
    /// The answer to [`Output::Resolve`]: at least one address, or why there is none.
    Resolved { query: Query, answer: Result<Resolved, String> },
    /// The answer to [`Output::Ask`]; `None`: the program gave none in time.
    Answered { ticket: Ticket, answer: Option<tandem_flow::walk::Answer> },
    /// An operator tests a trunk; [`Output::TrunkTested`] follows.
    TestTrunk { id: TrialId, test: TrunkTest },
    /// Time has passed.
    Timeout,
    /// This node goes over to a lone site's copy of the machine, or back to the cluster, and keeps its legs and phones. The
    /// views of all legs that it knows or owns follow, and then the lease.
    Crosses { grant: Grant, to: Side },
}

/// Whether a tenant's registers bar a number.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Screening {
    Free,
    /// The register of this list has it.
    Listed(Name),
    /// A register cannot be read now, so the number is not called.
    Unknown,
}

/// An epoch that the log granted, with leg ids to begin with.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Grant {
    pub epoch: Epoch,
    /// First of the reserved leg ids.
    pub first_leg: LegId,
    pub leg_ids: u32,
}

/// Which machine decides for a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Side {
    Cluster,
    Alone,
}

/// Why a proposal has no outcome.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NoOutcome {
    /// Nothing was done.
    NotDone,
    /// It may or may not have been done.
    Unknown,
}

/// How the log knows a leg.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LegState {
    /// Its peer has not answered yet, is being told that the call is over, or may be talking at a site that is away.
    Unanswered {
        /// The node that its peer knows, if the leg may go there.
        home: Option<NodeId>,
    },
    /// Its peer has answered.
    Answered(Box<LegView>),
    /// It has no row.
    Gone {
        /// The epoch of this node in the same copy of the log.
        epoch: Epoch,
    },
}

impl LegState {
    /// What `node`'s copy of the log knows of a leg.
    #[must_use]
    pub fn of(machine: &Machine, node: NodeId, leg: LegId) -> Self {
        let Some(view) = machine.view(leg) else {
            if machine.may_live_elsewhere(node, leg) {
                return Self::Unanswered { home: None };
            }
            let row = machine.nodes().get(&node);
            return Self::Gone { epoch: row.map(|row| row.epoch).unwrap_or_default() };
        };
        match view.leg.phase {
            LegPhase::Active | LegPhase::Ending { from: EndingFrom::Active, .. } => {
                Self::Answered(Box::new(view))
            }
            LegPhase::Inviting | LegPhase::Ending { from: EndingFrom::Inviting, .. } => {
                let home = if machine.may_go_home(&view.leg) { view.home } else { None };
                Self::Unanswered { home: home.map(|home| home.node) }
            }
        }
    }
}

/// What the log knows of the phone that registers under a user.
#[derive(Debug, Clone)]
pub struct PhoneAccount {
    pub phone: PhoneId,
    pub tenant: TenantId,
    /// The agent who sits at it.
    pub seated: Option<AgentId>,
    /// What it proves itself with; `None`: it cannot register.
    pub credential: Option<Credential>,
    pub bindings: Vec<Binding>,
    /// The registrations that a later one at another site has replaced.
    pub earlier_bindings: Vec<Binding>,
    /// True while its agent is left to the other side of a cut.
    pub is_agent_away: bool,
    pub encryption: Encryption,
    /// Present if it has dialled an emergency number.
    pub help: Option<Help>,
    /// The name of the agent who is signed in at it.
    pub signed_in: Option<Name>,
}

impl PhoneAccount {
    /// The answer to [`Output::LookUp`].
    #[must_use]
    pub fn of(
        machine: &Machine,
        node: &Reader,
        user: &Name,
        dialled: Option<&str>,
    ) -> Option<Box<Self>> {
        let own = machine.queue().agent_of_user(user).map(|agent| (agent.id.into(), agent.tenant));
        let shared = || machine.queue().phone_of_user(user).map(|phone| (phone.id, phone.tenant));
        let (phone, tenant) = own.or_else(shared)?;
        let agent = machine.agent_at(phone);
        let seated = agent.map(|agent| agent.id);
        Some(Box::new(Self {
            phone,
            tenant,
            seated,
            encryption: machine.encryption_of(seated, [phone]),
            help: dialled.and_then(|text| help_for(machine, node, (phone, tenant), text)),
            signed_in: agent.map(|agent| agent.name.clone()),
            credential: machine.credentials().get(&phone).cloned(),
            bindings: machine.bindings_at(phone).cloned().collect(),
            earlier_bindings: machine.earlier_bindings_at(phone).cloned().collect(),
            is_agent_away: seated.is_some_and(|agent| machine.queue().is_away(agent)),
        }))
    }
}

/// An agent's sealed PIN.
#[derive(Debug, Clone)]
pub struct AgentPin {
    pub agent: AgentId,
    pub context: Vec<u8>,
    pub sealed: Sealed,
}

impl AgentPin {
    /// The answer to [`Output::LookUpPin`].
    #[must_use]
    pub fn of(machine: &Machine, tenant: TenantId, number: &str) -> Option<Self> {
        let agent = machine.queue().agent_numbered(tenant, number)?;
        let sealed = machine.pins().get(&agent.id)?.sealed.clone();
        Some(Self { agent: agent.id, context: pin_context(tenant, &agent.name), sealed })
    }
}

/// What call control wants done.
#[derive(Debug)]
pub enum Output {
    /// Send a SIP message.
    Transmit(Transmit),
    /// Put a command into the log, after [`crate::dialling::read_command`]; answer with [`Input::Proposed`].
    Propose {
        /// The answer comes back with this ticket.
        ticket: Ticket,
        /// The command.
        command: Command,
        /// After this time, the answer is [`NoOutcome`].
        within: Duration,
    },
    /// Ask a relay; answer with [`Input::Media`].
    Media(Box<MediaRequest>),
    /// Look up the phone that registers as this user; answer with [`Input::PhoneFound`].
    LookUp { ticket: Ticket, user: Name, dialled: Option<CallerNumber> },
    /// Look an outside number up in its tenant's registers; answer with [`Input::Screened`].
    Screen { ticket: Ticket, tenant: TenantId, number: CallerNumber },
    /// Look up the PIN of the agent with this number; answer with [`Input::PinFound`].
    LookUpPin { ticket: Ticket, tenant: TenantId, number: String },
    /// Look a leg up; answer with [`Input::LegFound`].
    LookUpLeg {
        /// The answer comes back with this ticket.
        ticket: Ticket,
        leg: LegId,
    },
    /// Ask [`Machine::phones_to_check`]; answer with [`Input::FailedPhones`].
    LookUpFailedPhones,
    /// Look a trunk's host up in DNS (RFC 3263); answer with [`Input::Resolved`].
    Resolve(Query),
    /// Ask a flow's program; answer with [`Input::Answered`] within the question's time.
    Ask { ticket: Ticket, question: Box<Question>, secrets: Secrets },
    /// The result of [`Input::TestTrunk`].
    TrunkTested { id: TrialId, findings: Vec<Finding> },
    /// An emergency call has come so far. Notify somebody, write it to the journal, and tell the log when that is possible.
    Emergency(Box<EmergencyCall>),
    /// Something to log and count.
    Note(Note),
}

/// The digits of secret steps, by step. They go to the asked program, and nowhere else.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct Secrets(pub std::collections::BTreeMap<String, String>);

impl std::fmt::Debug for Secrets {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Secrets({})", self.0.len())
    }
}

/// A request to a relay.
#[derive(Debug)]
pub struct MediaRequest {
    /// The answer comes back with this ticket.
    pub ticket: Ticket,
    pub relay: RelayRecord,
    pub what: MediaOperation,
}

/// What a [`MediaRequest`] asks a relay to do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MediaOperation {
    /// Create or re-describe a session.
    Put(Box<SessionSpec>),
    /// End a session.
    Remove {
        leg: LegId,
        /// Under which ownership.
        epoch: LegEpoch,
    },
}

/// A session as it should be.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SessionSpec {
    pub leg: LegId,
    /// Under which ownership.
    pub epoch: LegEpoch,
    /// Grows with every change within an ownership.
    pub revision: u64,
    /// The port that the peer knows, for a session that was there before.
    pub local_port: Option<u16>,
    /// Where the peer receives; absent until it is known.
    pub remote: Option<Endpoint>,
    /// From which address the peer's packets may also come, and are answered there: the source of its signalling.
    pub learn_from: Option<String>,
    /// Packets may also come from these networks, which are those of the leg's trunk.
    pub networks: Arc<[Network]>,
    pub codec: Codec,
    /// Its payload type.
    pub payload_type: u8,
    /// Payload type of telephone-event.
    pub dtmf_payload_type: Option<u8>,
    /// Another payload type with which the peer may send telephone-event.
    pub dtmf_payload_type_received: Option<u8>,
    /// Length of the packets that the peer wants, once it is known.
    pub packet_ms: Option<u32>,
    /// Direction, seen from us.
    pub direction: MediaDirection,
    /// The stream that we send. Its count of takeovers grows when another relay process is asked to
    /// go on with it (invariant M1).
    pub origin: StreamOrigin,
    /// What is sent.
    pub source: Source,
    /// The contact whose voicemail is among the sounds of `source`.
    pub message: Option<ContactId>,
    pub keys: KeySpec,
    pub recorded: RecordedSpec,
    /// Present for an encrypted leg.
    pub srtp: Option<Box<SrtpSpec>>,
    pub monitoring: Option<Box<MonitoringSpec>>,
}

/// Who gets a leg's audio in one direction only.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct MonitoringSpec {
    pub capture: Option<tandem_cluster::recording::monitoring::Capture>,
    /// They get the mix of what the peer says and hears.
    pub listeners: Vec<Peer>,
    /// The parties among the source's that must not hear this leg.
    pub one_way: Vec<LegId>,
    /// The supervisors among the parties who hear this leg.
    pub joined: Vec<LegId>,
    pub pause: Option<tandem_rtp::pause::PauseDescription>,
}

impl MonitoringSpec {
    /// Keeps the leg's audio from the recording and from all supervisors.
    pub(crate) fn withhold_audio(&mut self) {
        self.capture.iter_mut().for_each(|capture| capture.is_paused = true);
        self.listeners.clear();
        self.one_way.append(&mut self.joined);
    }
}

/// What a relay must know about an encrypted leg.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SrtpSpec {
    /// The session keeps a key that is not given.
    pub keys: SrtpKeys,
    /// The one relay process that may go on with the stream of its predecessor. Any other draws a new one (invariant E2).
    pub continues_in: Option<Arc<str>>,
}

/// The keys of a session, seen from the relay.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SrtpKeys {
    pub sending: Option<MasterKey>,
    pub receiving: Option<MasterKey>,
}

/// Addresses of a carrier, and what its TLS certificate must say.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TlsPeer {
    /// The addressee of the requests for it.
    pub trunk: Name,
    pub networks: Arc<[Network]>,
    /// One of them is enough.
    pub names: Vec<HostName>,
    /// If there are any, its certificate must have one of them, and the names do not count.
    pub fingerprints: Vec<tandem_routing::trunk::Fingerprint>,
    /// True when it is not shown our certificate on the connections that we open.
    pub withholds_certificate: bool,
    /// True when it must show its certificate also on the connections that it opens.
    pub is_mutual: bool,
}

/// What a relay must know about the parts of a leg's recordings.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct RecordedSpec {
    /// It may forget the parts up to this number.
    pub done: u64,
    /// New parts get higher numbers.
    pub numbered: u64,
}

/// What a relay must know about a leg's keys.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct KeySpec {
    /// It may forget the presses up to this number.
    pub done: u64,
    /// New presses get higher numbers.
    pub numbered: u64,
    pub signalled: Vec<SignalledKey>,
    /// The phone is an agent's, whose commands the other parties must not get.
    pub has_commands: bool,
}

/// A key that came by SIP INFO.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct SignalledKey {
    pub cseq: u32,
    pub key: char,
    /// 0: not said.
    pub duration_ms: u32,
}

impl std::fmt::Debug for SignalledKey {
    /// Leaves the key out, because it may be part of a PIN.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "SignalledKey(CSeq {})", self.cseq)
    }
}

/// What a session sends to its peer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Source {
    /// Nothing.
    Silence,
    /// Music while waiting.
    Music,
    /// A short tone: answered, not connected yet.
    Beep,
    Tone(Tone),
    /// Prompts, and what follows them.
    Play(Box<Play>),
    /// What these parties say, mixed if there are several. They hear this leg too, unless [`MonitoringSpec::one_way`] names them.
    Peers(Vec<Peer>),
}

/// The tones that [`Source::Tone`] plays.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tone {
    Done,
    Refused,
    RingBack,
    Busy,
    WrongNumber,
}

/// Another party's session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Peer {
    pub leg: LegId,
    /// The relay that holds it.
    pub relay: Name,
    /// Where that relay takes links; `None`: it is this same relay.
    pub link: Option<Endpoint>,
}

/// How a relay answered.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MediaReply {
    /// Done; this is the session's socket.
    Ready(Endpoint),
    /// The same for an encrypted session. It tells its keys to an owner that has named none.
    Encrypted(Endpoint, Box<SrtpKeys>),
    /// Refused, and the leg has an encrypted session there.
    IsEncrypted,
    /// Ended.
    Removed,
    /// A higher epoch owns the leg: stop acting for it.
    Fenced,
    /// A later description is in force.
    Stale,
    /// It cannot: no port, too many sessions, retiring, or the request is wrong.
    Refused(String),
    /// No answer.
    Unreachable,
}

/// Something that happened to a session.
#[derive(Clone, PartialEq, Eq)]
pub enum MediaEvent {
    /// Packets arrive.
    Flowing {
        /// The sender's address, if the relay reports it.
        from: Option<Endpoint>,
    },
    /// None are heard, and some come from where this peer was not expected to speak from.
    Refused { from: Endpoint },
    /// Packets keep coming, and the peer's key opens none of them.
    Unreadable { from: Endpoint },
    /// None have for a while.
    Stopped,
    /// A key was pressed. Numbers rise within a leg; 0: the relay does not number presses.
    Dtmf { key: char, number: u64 },
    /// The pieces of this playing end in `left_ms`. A new owner is told again, so it may come twice.
    Played { serial: u32, left_ms: u32 },
    /// A part of a recording. Numbers rise within a leg; it may come twice.
    Recorded { number: u64, audio: Audio },
    /// The relay had to begin the stream anew under another SSRC.
    Restarted {
        /// The new source.
        ssrc: u32,
        /// Sequence number of its first packet.
        first_sequence: u16,
        /// Timestamp of its first packet.
        first_timestamp: u32,
    },
    /// The relay ended the session by itself.
    Gone,
}

impl std::fmt::Debug for MediaEvent {
    /// Leaves the keys out, because they may be part of a PIN.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Flowing { from } => write!(f, "Flowing({from:?})"),
            Self::Refused { from } => write!(f, "Refused({from})"),
            Self::Unreadable { from } => write!(f, "Unreadable({from})"),
            Self::Stopped => f.write_str("Stopped"),
            Self::Dtmf { number, .. } => write!(f, "Dtmf({number})"),
            Self::Played { serial, left_ms } => write!(f, "Played({serial}, {left_ms} ms left)"),
            Self::Recorded { number, audio } => write!(f, "Recorded({number}, {audio:?})"),
            Self::Restarted { ssrc, .. } => write!(f, "Restarted({ssrc})"),
            Self::Gone => f.write_str("Gone"),
        }
    }
}

/// How much is open: for metrics and tests.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Load {
    /// Legs that this node acts for.
    pub legs: usize,
    /// Dialogs of theirs.
    pub dialogs: usize,
    /// Callers who have no final answer yet.
    pub pending: usize,
    /// SIP requests of ours.
    pub client_transactions: usize,
    /// SIP requests of others.
    pub server_transactions: usize,
    /// Deadlines of legs.
    pub timers: usize,
    /// Questions to the shell that are not answered yet.
    pub tickets: usize,
    /// Requests whose response may call for a BYE: INVITEs of forgotten legs, and what ends the INVITEs of lost nodes.
    pub orphans: usize,
    /// Calls of phones that may belong to nobody.
    pub unowned: usize,
    /// Takeover re-INVITEs under way.
    pub takeovers_asking: usize,
    /// Takeovers that wait for their turn.
    pub takeovers_waiting: usize,
    /// Relay sessions whose end is not confirmed.
    pub removals: usize,
    /// Legs that this node acted for and that are remembered until the log forgets them.
    pub former: usize,
    /// REGISTERs that are not answered yet.
    pub registers_open: usize,
    /// Phones whose registration is watched.
    pub registrations: usize,
    /// Checks of failed phones that have no answer yet.
    pub phone_checks: usize,
}

/// Something to log and count. No caller data.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Note {
    /// A caller is in the queue and was answered.
    CallAnswered { leg: LegId },
    /// A call to an outside number is hung up at its tenant's limit.
    LastedTooLong { leg: LegId },
    /// A caller was refused, who came from there.
    CallRefused { status: u16, why: String, from: Option<SocketAddr> },
    /// That refusal is a 503 for a real caller, and so belongs in the figures. Phones and test callers do not.
    CallerUnserved,
    /// A peer's audio comes from elsewhere than its description says, and is taken.
    AudioFromElsewhere { leg: LegId, described: Endpoint, from: Endpoint },
    /// A peer is not heard: audio comes from where it should not.
    AudioRefused { leg: LegId, described: Option<Endpoint>, from: Endpoint },
    /// A peer is not heard: its key opens none of its packets.
    AudioUnreadable { leg: LegId, from: Endpoint },
    /// An outside number was not called, because of a register.
    Screened { leg: LegId, verdict: Screening },
    /// What an agent asked for by keys or REFER was refused.
    TransferRefused { leg: LegId, why: String },
    /// A feature code was refused, which a phone dialled from there.
    CodeRefused { from: SocketAddr, why: String },
    /// An agent's phone did not take a call.
    PhoneFailed { leg: LegId, status: Option<u16> },
    /// An agent's phone was not rung, for no fault of its own: no relay had a socket for it, or the request
    /// could not be sent.
    PhoneNotRung { leg: LegId },
    /// The peer of a call sends nothing and answers nothing: it is given up.
    PeerSilent { leg: LegId },
    /// The peer of a call knows it no more.
    PeerForgot { leg: LegId },
    /// A leg of a lost node is being taken over.
    TakeoverBegan { leg: LegId, epoch: LegEpoch },
    /// Its peer confirmed it, after so many milliseconds.
    TakeoverKept { leg: LegId, after_ms: u64 },
    /// Its peer is gone.
    TakeoverLost { leg: LegId, status: Option<u16> },
    /// It will be tried again.
    TakeoverAgain { leg: LegId, status: Option<u16> },
    /// A relay runs anew, which had sessions of so many legs.
    SessionsLost { relay: Name, legs: usize },
    /// The relay of a leg is lost; the leg moves to another.
    MediaMoved { leg: LegId, from: Name, to: Name },
    /// The relay of a leg is about to end; the leg has gone over to another.
    MediaHandedOver { leg: LegId, from: Name, to: Name },
    /// This node no longer owns a leg.
    LegDropped { leg: LegId },
    /// A leg is over.
    LegOver { leg: LegId },
    /// A phone was in a call that nobody had, and it was ended.
    UnownedEnded { leg: LegId },
    /// A registration was refused: whose (no name that could be an agent's: `None`), from where, and why.
    RegisterRefused { status: u16, agent: Option<Name>, from: SocketAddr, why: &'static str },
    /// A new INVITE or REGISTER was refused, because its address sends too many.
    OverRate { method: Method, from: SocketAddr },
    /// A configured trunk, or one of its addresses, fails in this way.
    TrunkFails { trunk: Name, what: String },
    /// It works again, or is registered.
    TrunkWorks { trunk: Name, what: String },
    /// Bytes came that are no SIP message.
    Malformed { from: SocketAddr, why: String },
    /// The node may not originate requests until its lease is renewed.
    Held,
    /// It may again.
    Released,
    /// A proposal was refused.
    ProposalRefused { leg: Option<LegId>, why: String },
    /// Something that should not happen, and was survived.
    Unexpected { what: String },
}
