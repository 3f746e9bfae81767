//! One leg as this node acts for it: what the log says, how far SIP and media have come.
//!
//! Only data and what follows from one leg alone; what is done with it is in the other files of
//! this folder, one per part of a leg's life.

pub(crate) mod admission;
pub(crate) mod audit;
pub(crate) mod ending;
pub(crate) mod facts;
pub(crate) mod in_dialog;
pub(crate) mod media;
pub(crate) mod record;
pub(crate) mod refer;
pub(crate) mod reinvite;
pub(crate) mod ring;
pub(crate) mod ringing;
pub(crate) mod session_timer;
pub(crate) mod stream;
pub(crate) mod successor;
pub(crate) mod takeover;

use std::{
    collections::VecDeque,
    net::{IpAddr, SocketAddr},
    time::{Duration, Instant},
};

use tandem_cluster::{
    ids::{AgentId, LegEpoch, LegId, OfferNumber},
    leg::{Codec, Control, Endpoint, LegRole, MediaDirection, StreamOrigin, Transport},
    node::RelayRecord,
    view::{Goal, LegView},
};
use tandem_routing::{
    name::{CallerNumber, Name},
    time::ClusterTime,
};
use tandem_sip::{
    dialog::{
        AckKeeper, Dialog, Glare, OkRetransmission,
        session_timer::{SessionTimer, SessionTimerPolicy},
    },
    message::{Request, Response, StatusCode},
    sdp::{LocalDescription, Negotiated, OfferedMedia},
    transaction::{ClientTx, ConnectionId, Owner, ServerTx, is_behind_nat},
};

use crate::{
    io::{Now, SessionSpec, Ticket},
    limits::FACT_AGAIN,
    settings::TrunkId,
};
use facts::{Fact, Telling};
use stream::StreamState;
use successor::Successor;

/// Whose leg it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A caller's, by this trunk (`None`: the trunk is not in this node's settings any more).
    Caller(Option<TrunkId>),
    /// An agent's, for this offer.
    Agent(OfferNumber),
    /// That of a caller whom we call back, for the agent of this offer.
    CalledBack(OfferNumber),
}

/// How far a leg has come on the wire.
#[derive(Debug)]
pub(crate) enum Stage {
    /// Caller: the relay is asked for a socket.
    Allocating(Box<Pending>),
    /// Caller: the log is asked for a place in the queue.
    Admitting(Box<Pending>),
    /// Agent: the relay is asked for a socket.
    Preparing,
    /// Agent: the phone is invited.
    Inviting(Box<Invite>),
    /// The dialog stands.
    Established,
    /// The log wants the leg ended; CANCEL or BYE is under way.
    Ending(Ending),
    /// Over on the wire; the log is being told.
    Over,
}

/// An INVITE of a caller that has no final answer yet.
#[derive(Debug)]
pub(crate) struct Pending {
    pub(crate) server_tx: ServerTx,
    pub(crate) request: Request,
    pub(crate) called: Name,
    /// What else may have been called, should that lead to no queue.
    pub(crate) otherwise: Vec<Name>,
    pub(crate) caller: CallerNumber,
    /// What the log was asked.
    pub(crate) asking: Option<Ticket>,
    /// Whether the caller has given up in the meantime.
    pub(crate) cancelled: Cancelled,
}

/// See [`Pending::cancelled`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cancelled {
    No,
    Yes,
}

/// Our INVITE to an agent's phone.
#[derive(Debug)]
pub(crate) struct Invite {
    pub(crate) client_tx: ClientTx,
    pub(crate) request: Request,
    pub(crate) offered: OfferedMedia,
    pub(crate) sent: Instant,
    /// The tag of the phone that rings, once known.
    pub(crate) rang: Option<Dialog>,
    /// Any provisional response has come.
    pub(crate) heard: Heard,
    /// Why it was cancelled.
    pub(crate) cancel: Option<CancelledFor>,
    /// The agent's other phones, which ring as well.
    pub(crate) others: Vec<OtherPhone>,
    /// The most telling refusal of those that ring no more.
    pub(crate) refused: Option<StatusCode>,
}

/// Our INVITE to another phone of the same agent.
#[derive(Debug)]
pub(crate) struct OtherPhone {
    pub(crate) client_tx: ClientTx,
    pub(crate) request: Request,
    pub(crate) heard: Heard,
    pub(crate) at: PhoneAt,
}

/// The way to a phone, and the Contact by which it registered.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PhoneAt {
    pub(crate) peer: SocketAddr,
    pub(crate) transport: Transport,
    pub(crate) contact_uri: String,
}

/// Whether a phone has reacted at all.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Heard {
    Nothing,
    Something,
}

/// Why an INVITE of ours was cancelled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CancelledFor {
    /// It rang for as long as the queue says.
    NotAnswered,
    /// The log wants the leg ended.
    Ended,
    /// Another agent took the contact: the offer is over, and nobody missed a call.
    Elsewhere,
}

/// What ends a leg on the wire.
#[derive(Debug)]
pub(crate) enum Ending {
    /// The INVITE is cancelled; its final response is awaited.
    Cancelling(Box<Invite>),
    /// A BYE is under way.
    Bye(ClientTx),
    /// What a lost node sent is cancelled: CANCEL and a question for a sign of life.
    Foreign { waiting: Vec<ClientTx> },
}

/// A 2xx of ours to an INVITE, until it is acknowledged.
#[derive(Debug)]
pub(crate) struct OkSent {
    pub(crate) server_tx: ServerTx,
    pub(crate) response: Response,
    pub(crate) again: OkRetransmission,
    /// Our offer in it, when the INVITE had none: the answer comes with the ACK.
    pub(crate) offered: Option<OfferedMedia>,
}

/// A re-INVITE of ours.
#[derive(Debug)]
pub(crate) struct Reinvite {
    pub(crate) client_tx: ClientTx,
    pub(crate) why: Why,
    pub(crate) offered: OfferedMedia,
    /// The socket that the peer was told before.
    pub(crate) stated_before: Option<Endpoint>,
}

/// A question to a silent peer whether the call still stands.
#[derive(Debug)]
pub(crate) struct Audit {
    pub(crate) client_tx: ClientTx,
    pub(crate) asked: Instant,
}

/// Why we change a session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Why {
    /// We took the leg over.
    Takeover,
    /// The media has moved to another relay.
    NewMedia,
    /// The session timer is due.
    Refresh,
}

/// A takeover under way.
#[derive(Debug)]
pub(crate) struct Takeover {
    pub(crate) cause: Cause,
    pub(crate) began: Instant,
    pub(crate) step: TakeoverStep,
    pub(crate) tries: u32,
    /// At which peer's line this takeover has its turn.
    pub(crate) turn: Option<IpAddr>,
}

impl Takeover {
    pub(crate) fn begin(now: Now, cause: Cause) -> Self {
        // The relay of a leg that is ours knows us.
        let step = match cause {
            Cause::Adopted => TakeoverStep::Media,
            Cause::Doubted => TakeoverStep::Again,
        };
        Self { cause, began: now.instant, step, tries: 0, turn: None }
    }
}

/// Why a peer must say that it is there.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cause {
    /// Another node acted for it before.
    Adopted,
    /// Its agent has left unheard.
    Doubted,
}

/// How far a takeover is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TakeoverStep {
    /// The relay is told about the new ownership.
    Media,
    /// It waits for its turn: too many towards this peer are under way.
    Waiting,
    /// The re-INVITE is under way.
    Asking,
    /// It got no answer that settles it, and will be asked again.
    Again,
    /// The peer confirmed; the log is being told.
    Confirming,
}

/// The SIP side.
#[derive(Debug)]
pub(crate) struct SipSide {
    pub(crate) dialog: Option<Dialog>,
    pub(crate) transport: Transport,
    /// Where in-dialog requests go.
    pub(crate) peer: SocketAddr,
    /// Whether `peer` is the source of what came in rather than the Contact (phones behind NAT).
    pub(crate) reach: Reach,
    pub(crate) connection: Option<ConnectionId>,
    pub(crate) description: LocalDescription,
    pub(crate) agreed: Option<Negotiated>,
    pub(crate) glare: Glare,
    pub(crate) timer: Option<SessionTimer>,
    /// What we ask for; `None`: no session timer.
    pub(crate) timer_policy: Option<SessionTimerPolicy>,
    pub(crate) refreshed: Instant,
    pub(crate) ok: Option<OkSent>,
    pub(crate) reinvite: Option<Reinvite>,
    /// Our first INVITE, once it was answered: phones of a fork answer it too.
    pub(crate) invited: Option<ClientTx>,
    pub(crate) acks: AckKeeper,
    /// The ACK to the last 2xx to a re-INVITE of ours.
    pub(crate) last_ack: Option<Request>,
    /// A question to a silent peer.
    pub(crate) audit: Option<Audit>,
    /// When the first question was asked that got no answer, and no audio instead of one.
    pub(crate) silent_since: Option<Instant>,
    /// Whether our last request got to the peer.
    pub(crate) way: Way,
    /// A re-INVITE that waits until it may be sent.
    pub(crate) wanted: Option<Why>,
    /// Until when none may be sent, because of how the last one ended.
    pub(crate) not_before: Option<Instant>,
    /// The socket that the peer was told last, and did not refuse; `None`: not known, because it
    /// refused a takeover.
    pub(crate) stated: Option<Endpoint>,
    /// The Contact of the agent's phone, where that is another one than the leg's row names.
    pub(crate) other_contact: Option<String>,
    /// When the agent last asked for a transfer.
    pub(crate) transfer_asked: Option<Instant>,
}

/// See [`SipSide::way`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Way {
    Open,
    /// It could not be sent, or got no answer, and the peer has said nothing since.
    Closed,
}

/// How the peer of a leg is reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reach {
    /// At its Contact (or the first route), when that is an address.
    ByContact,
    /// Where its messages come from.
    BySource,
}

impl Reach {
    /// Of a trunk that names this next hop and signals from there. Private addresses behind a NAT lead nowhere.
    pub(crate) fn of_trunk(next_hop: Option<SocketAddr>, source: SocketAddr) -> Self {
        match next_hop {
            Some(next_hop) if is_behind_nat(next_hop.ip(), source.ip()) => Self::BySource,
            _ => Self::ByContact,
        }
    }
}

/// The media side.
#[derive(Debug)]
pub(crate) struct MediaSide {
    pub(crate) relay: RelayRecord,
    pub(crate) local: Option<Endpoint>,
    pub(crate) remote: Option<Endpoint>,
    pub(crate) codec: Codec,
    pub(crate) payload_type: u8,
    pub(crate) dtmf_payload_type: Option<u8>,
    pub(crate) direction: MediaDirection,
    pub(crate) origin: StreamOrigin,
    pub(crate) stream: StreamState,
    pub(crate) revision: u64,
    /// What the relay was last told, without its revision.
    pub(crate) told: Option<SessionSpec>,
    pub(crate) asking: Option<Ticket>,
    pub(crate) failures: u32,
    /// Whether the peer's audio came, as the relay said last.
    pub(crate) flow: Flow,
    /// From where the relay has refused audio while it did not hear the peer, until that is told.
    pub(crate) refused: Option<Endpoint>,
    /// A relay that was asked for a session, answered nothing, and was left for another one: it may have
    /// made the session all the same, and keeps it for as long as this node listens there.
    pub(crate) unanswered: Option<RelayRecord>,
    /// Of a relay that is about to end.
    pub(crate) successor: Option<Successor>,
    /// Relays that did not become it.
    pub(crate) successors_refused: usize,
}

/// See [`MediaSide::flow`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Flow {
    /// Nothing came yet, or the relay has changed.
    Silent {
        /// Since when.
        since: Instant,
    },
    /// It came to this relay, and comes no more.
    Stopped {
        /// Since when the relay says so.
        since: Instant,
    },
    /// It comes.
    Flows,
}

/// One leg.
#[derive(Debug)]
pub(crate) struct Leg {
    pub(crate) id: LegId,
    /// The tag of its SIP transactions.
    pub(crate) owner: Owner,
    pub(crate) epoch: LegEpoch,
    pub(crate) kind: Kind,
    /// As the log knows it; `None` while it does not yet.
    pub(crate) view: Option<LegView>,
    pub(crate) stage: Stage,
    pub(crate) sip: SipSide,
    pub(crate) media: MediaSide,
    pub(crate) takeover: Option<Takeover>,
    /// The latest doubt of the log that was seen.
    pub(crate) doubted: Option<ClusterTime>,
    /// The latest one for which the peer was asked.
    pub(crate) asked: Option<ClusterTime>,
    /// What the log has still to be told, oldest first.
    pub(crate) facts: VecDeque<Fact>,
    pub(crate) telling: Option<Telling>,
    /// Pause before a fact is told again.
    pub(crate) tell_again: Duration,
    pub(crate) ownership: Ownership,
    /// Until when a caller hears the tone that promises a callback; `None`: it has not begun.
    pub(crate) farewell: Option<Instant>,
}

/// Whether this node still acts for a leg.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Ownership {
    Ours,
    /// The log knows that it is over.
    Over,
    /// Another node acts for it.
    Lost,
}

/// What a leg waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum TimerKind {
    /// Send the 2xx again.
    Ok,
    /// The phone has rung long enough.
    Ring,
    /// The phone should have said something.
    Unheard,
    /// Tell the log again.
    Fact,
    /// Ask the relay again.
    Media,
    /// Try the takeover or re-INVITE again.
    Reinvite,
    /// Refresh the session, or end it.
    Session,
    /// Ask a silent peer.
    Audit,
    /// A caller has heard that they will be called back.
    Farewell,
    /// See whether a caller in doubt is still heard.
    Heard,
    /// Tell of audio that was refused.
    Refused,
}

impl MediaSide {
    /// The peer's audio does not come, as far as is known now.
    pub(crate) fn falls_silent(&mut self, now: Now) {
        self.flow = match self.flow {
            Flow::Flows => Flow::Silent { since: now.instant },
            Flow::Silent { since } | Flow::Stopped { since } => Flow::Silent { since },
        };
    }

    /// True when the peer should send, and has not for so long.
    pub(crate) fn is_silent_for(&self, now: Now, time: Duration) -> bool {
        let sends = [MediaDirection::SendReceive, MediaDirection::ReceiveOnly];
        let silent = matches!(self.flow, Flow::Silent { since } | Flow::Stopped { since } if now.instant - since >= time);
        silent && sends.contains(&self.direction)
    }
}

impl TimerKind {
    pub(crate) const ALL: [Self; 11] = [
        Self::Ok,
        Self::Ring,
        Self::Unheard,
        Self::Fact,
        Self::Media,
        Self::Reinvite,
        Self::Session,
        Self::Audit,
        Self::Farewell,
        Self::Heard,
        Self::Refused,
    ];
}

impl SipSide {
    /// The SIP side of a leg whose dialog begins, with this peer.
    pub(crate) fn new(
        now: Now,
        transport: Transport,
        peer: SocketAddr,
        reach: Reach,
        description: LocalDescription,
    ) -> Self {
        Self {
            dialog: None,
            transport,
            peer,
            reach,
            connection: None,
            description,
            agreed: None,
            glare: Glare::default(),
            timer: None,
            timer_policy: None,
            refreshed: now.instant,
            ok: None,
            reinvite: None,
            invited: None,
            acks: AckKeeper::new(),
            last_ack: None,
            audit: None,
            silent_since: None,
            way: Way::Open,
            wanted: None,
            not_before: None,
            stated: None,
            other_contact: None,
            transfer_asked: None,
        }
    }
}

impl Stage {
    /// A caller's INVITE that has no final answer yet.
    pub(crate) fn pending(&self) -> Option<&Pending> {
        match self {
            Self::Allocating(pending) | Self::Admitting(pending) => Some(pending),
            _ => None,
        }
    }
}

impl Leg {
    /// A leg that does nothing yet.
    pub(crate) fn new(
        id: LegId,
        epoch: LegEpoch,
        owner: Owner,
        kind: Kind,
        sip: SipSide,
        media: MediaSide,
    ) -> Self {
        Self {
            id,
            epoch,
            owner,
            kind,
            view: None,
            stage: Stage::Over,
            sip,
            media,
            takeover: None,
            doubted: None,
            asked: None,
            facts: VecDeque::new(),
            telling: None,
            tell_again: FACT_AGAIN,
            ownership: Ownership::Ours,
            farewell: None,
        }
    }

    /// What the log does not know yet.
    pub(crate) fn unheard(&self) -> impl Iterator<Item = Fact> {
        self.telling.iter().map(|telling| telling.fact).chain(self.facts.iter().copied())
    }

    /// True while another node may act for the leg already: nothing begins here.
    pub(crate) fn is_given_away(&self) -> bool {
        self.unheard().any(|fact| fact == Fact::GivenAway)
    }

    /// True unless the log has still to judge a phone's answer.
    pub(crate) fn is_judged(&self) -> bool {
        !self.unheard().any(|fact| matches!(fact, Fact::Answered { .. }))
    }

    /// True while all that this node has learned from the log is that the phone should ring.
    pub(crate) fn is_to_ring(&self) -> bool {
        matches!(self.view.as_ref().map(|view| &view.goal), Some(Goal::Ring(_)))
    }

    /// Since when the log doubts that the peer is still there.
    pub(crate) fn doubted_since(&self) -> Option<ClusterTime> {
        match self.view.as_ref()?.leg.control {
            Control::Held => None,
            Control::Recovering { since } | Control::Deserted { since } => Some(since),
        }
    }

    /// True while the peer has not told its new owner that it is there.
    pub(crate) fn is_being_taken_over(&self) -> bool {
        self.takeover.as_ref().is_some_and(|takeover| takeover.cause == Cause::Adopted)
    }

    /// The Contact of the phone by which this agent talks here.
    pub(crate) fn phone_of(&self, agent: AgentId) -> Option<&str> {
        let row = &self.view.as_ref().filter(|_| self.is_established())?.leg;
        let is_theirs = matches!(row.role, LegRole::Agent { agent: whose, .. } if whose == agent);
        let invited = row.invitation.as_ref().filter(|_| is_theirs)?;
        Some(self.sip.other_contact.as_deref().unwrap_or(&invited.target.contact_uri))
    }

    /// True when the dialog stands and nobody has ended it.
    pub(crate) fn is_established(&self) -> bool {
        matches!(self.stage, Stage::Established)
    }

    /// The stream as the log has it.
    pub(crate) fn logged_stream(&self) -> Option<StreamOrigin> {
        self.view.as_ref()?.leg.media().map(|media| media.origin)
    }

    /// True when a relay may hold a session for this leg.
    pub(crate) fn has_session(&self) -> bool {
        let ended = matches!(self.stage, Stage::Over | Stage::Ending(Ending::Bye(_)));
        self.media.revision > 0 && !ended
    }

    /// True when a relay may hold a session for this leg without the log's knowing.
    pub(crate) fn has_unknown_session(&self) -> bool {
        let logged = self.view.as_ref().and_then(|view| view.leg.media());
        let known = match logged {
            Some(media) => media.relay == self.media.relay.id,
            // The log has said yes to the admission or the answer that named it, and its row has not been
            // seen here yet: a reply of the leader overtakes the node's own replica.
            None => self.is_established() && self.is_judged(),
        };
        self.has_session() && !known
    }

    /// True when the peer should send its audio to another socket than the one that it knows.
    pub(crate) fn has_moved(&self) -> bool {
        let next = self.media.next_local();
        next.is_some() && self.sip.stated.is_some() && next != self.sip.stated.as_ref()
    }
}
