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

mod browser;
mod media;
mod notes;

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use tandem_cluster::{
    calls::{
        binding::{Binding, Credential, PhoneTarget},
        in_clear::InClear,
        leg::{EndingFrom, LegPhase, Owner},
        line::LineName,
        phone::pin_context,
    },
    command::{Command, Outcome},
    ids::{AgentId, Epoch, LegEpoch, LegId, NodeId, PhoneId, TenantId},
    machine::Machine,
    node::{Duty, RelayRecord},
    outgoing::emergency::EmergencyCall,
    seal::Sealed,
    view::LegView,
    visits::playing::Question,
};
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
    message::{Message, ParseFailure},
    transaction::{ConnectionId, Flow, TransactionId, Transmit},
};

pub use self::{
    browser::{
        BrowserRefusal, BrowserRequest, BrowserRequestId, BrowserWish, EmergencyInBrowser,
        LineNews, WidgetCall,
    },
    media::{
        KeySpec, MediaEvent, MediaOperation, MediaReply, MediaRequest, MonitoringSpec, Peer,
        RecordedSpec, SessionSpec, SignalledKey, Source, SrtpKeys, SrtpSpec, Tone,
    },
    notes::{Load, Note},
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
    /// Wall time: the age of nonces, and of a call to a lead.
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
    /// A browser asks for something; [`Output::BrowserAnswered`] follows.
    Browser { id: BrowserRequestId, request: Box<BrowserRequest> },
    /// The lines at this node's own relay have changed.
    Lines(LineNews),
    /// A relay's port refuses connections, so its process has ended and its lines are gone. Its node may start it again.
    RelayEnded { relay: Name },
    /// Time has passed.
    Timeout,
    /// This node goes over to a lone site's copy of the machine, or back to the cluster, and keeps its legs and phones. The
    /// views of all legs that it knows or owns follow, and then the lease.
    Crosses { grant: Grant, to: Side },
    /// The agents' lines that the cluster's log has at this node after a merge. A lone site's copy may have brought one
    /// back that has closed.
    LinesMerged(Vec<LineName>),
}

impl Input {
    /// For a node that has crossed to the cluster as this owner.
    #[must_use]
    pub fn lines_merged(machine: &Machine, owner: Owner) -> Self {
        let own = machine.bindings().iter().filter(|row| row.target.edge == owner);
        Self::LinesMerged(own.filter_map(|row| row.target.line()).collect())
    }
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
    /// Its registrations by SIP. The lines of its agent are not among them.
    pub bindings: Vec<Binding>,
    /// The registrations that a later one at another site has replaced.
    pub earlier_bindings: Vec<Binding>,
    /// True while its agent is left to the other side of a cut.
    pub is_agent_away: bool,
    pub encryption: Encryption,
    pub in_clear: InClear,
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
        let help = dialled.and_then(|text| help_for(machine, node, (phone, tenant), text));
        // An emergency call cannot wait for an operator to confirm a restore (S5).
        let is_admitted = help.is_some() || !machine.awaits_confirmation();
        Some(Box::new(Self {
            phone,
            tenant,
            seated,
            encryption: machine.encryption_of(seated, [phone]),
            in_clear: machine.in_clear(phone),
            help,
            signed_in: agent.map(|agent| agent.name.clone()),
            credential: machine.credentials().get(&phone).filter(|_| is_admitted).cloned(),
            bindings: machine
                .bindings_at(phone)
                .filter(|row| row.target.line().is_none())
                .cloned()
                .collect(),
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
        if machine.awaits_confirmation() {
            return None;
        }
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
    /// The result of [`Input::Browser`]: the leg that it was about, or that it has made.
    BrowserAnswered { id: BrowserRequestId, result: Result<LegId, BrowserRefusal> },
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
