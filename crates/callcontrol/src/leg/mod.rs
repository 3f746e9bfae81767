//! One leg that this node owns: its replicated row, its signalling and its media.
//!
//! This file, `signalling`, `sip_side`, `media_side` and `timer_kind` hold the data. The other files in this folder hold the
//! logic, one per stage of a leg. `line/` has what differs for a browser.

pub(crate) mod accept;
pub(crate) mod admission;
pub(crate) mod asks;
pub(crate) mod contested;
pub(crate) mod delivery;
pub(crate) mod dial;
mod due;
pub(crate) mod early;
pub(crate) mod encryption;
pub(crate) mod ending;
pub(crate) mod facts;
pub(crate) mod foreign;
pub(crate) mod home;
pub(crate) mod in_dialog;
pub(crate) mod isolation;
pub(crate) mod keys;
pub(crate) mod line;
pub(crate) mod listening;
pub(crate) mod media;
mod media_side;
pub(crate) mod missed_bye;
pub(crate) mod monitoring;
mod move_audio;
mod other_streams;
pub(crate) mod passing;
pub(crate) mod phone_calls;
pub(crate) mod probe;
pub(crate) mod progress;
mod reconcile;
pub(crate) mod record;
pub(crate) mod refer;
pub(crate) mod reinvite;
mod retries;
pub(crate) mod returning;
pub(crate) mod ring;
pub(crate) mod ringing;
mod screening;
pub(crate) mod session_timer;
mod signalling;
mod sip_side;
pub(crate) mod stream;
pub(crate) mod successor;
pub(crate) mod takeover;
mod timer_kind;
mod unacknowledged;
mod unbridged;
pub(crate) mod visit;

use std::{
    collections::VecDeque,
    net::{IpAddr, SocketAddr},
    time::{Duration, Instant},
};

use tandem_cluster::{
    calls::{
        leg::{Control, Endpoint, LegRole, StreamOrigin, Transport},
        passed::PassedHeader,
    },
    ids::{AgentId, LegEpoch, LegId, OfferNumber},
    view::{Goal, LegView},
};
use tandem_routing::{
    name::{CallerNumber, Name},
    time::ClusterTime,
};
use tandem_sip::{
    dialog::Dialog,
    message::{Request, StatusCode},
    sdp::OfferedMedia,
    transaction::{ClientTx, Owner, ServerTx},
};

use crate::{
    io::{Now, Ticket},
    limits::FACT_AGAIN,
};
use asks::PhoneRequests;
use dial::TrunkSide;
use early::Early;
use facts::{Fact, Telling};
use isolation::Stay;
use keys::Keys;
pub(crate) use media_side::{AudioState, MediaSide};
use phone_calls::Dialled;
pub(crate) use signalling::{AnyLeg, LineLeg, Signalling, SipLeg};
pub(crate) use sip_side::{
    ConnectionState, HeldAck, OkSent, PeerProbe, Reach, Reinvite, ReinviteReason, SipSide,
};
pub(crate) use timer_kind::TimerKind;
use visit::VisitSide;

/// Whose leg it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A caller's leg, from a trunk or a widget.
    Caller,
    /// An agent's leg for this offer.
    Agent(OfferNumber),
    /// Our call through a trunk: to a caller who is called back, for the agent of this offer, or to an outside party.
    ToTrunk(OfferNumber),
    /// A call that an agent's phone makes: their own, to consult, or to supervise.
    FromPhone,
    /// A phone's call to a feature code. The log does not have it.
    FeatureCode,
    /// A phone's call to an emergency number. The log does not have it either.
    Emergency,
}

impl Kind {
    /// True when the peer is an agent's phone, not a trunk.
    pub(crate) fn is_a_phones(self) -> bool {
        match self {
            Self::Agent(_) | Self::FromPhone | Self::FeatureCode | Self::Emergency => true,
            Self::Caller | Self::ToTrunk(_) => false,
        }
    }

    /// True when the peer may give an agent's commands, by keys or REFER.
    pub(crate) fn takes_commands(self) -> bool {
        match self {
            Self::Agent(_) | Self::FromPhone => true,
            Self::Caller | Self::ToTrunk(_) | Self::FeatureCode | Self::Emergency => false,
        }
    }
}

/// How far a leg has come at its owner.
#[derive(Debug)]
pub(crate) enum Stage {
    /// Caller: waiting for a socket from the relay.
    Allocating(Box<Pending>),
    /// Caller: waiting for the log to admit the call.
    Admitting(Box<Pending>),
    /// Caller: in the queue with early media, until an agent answers.
    Early(Box<Early>),
    /// Agent: their browser rings. The leg has no session yet.
    Offered,
    /// Agent, or anybody in a browser: waiting for the relay to make the session.
    Preparing,
    /// Agent: the INVITE has been sent.
    Inviting(Box<Invite>),
    Established,
    /// The log wants the leg ended; CANCEL or BYE is under way.
    Ending(Ending),
    /// Ended on the wire; the report to the log is pending.
    Over,
}

/// An INVITE of a caller that has no final answer yet.
#[derive(Debug)]
pub(crate) struct Pending {
    pub(crate) server_tx: ServerTx,
    pub(crate) request: Request,
    pub(crate) called: Name,
    /// Further candidates for the dialled number, tried if it matches no queue.
    pub(crate) otherwise: Vec<Name>,
    pub(crate) caller: CallerNumber,
    /// Headers for the contact's other legs.
    pub(crate) passed: Vec<PassedHeader>,
    /// The admission that is in flight.
    pub(crate) asking: Option<Ticket>,
    /// Whether the caller has given up in the meantime.
    pub(crate) cancelled: Cancelled,
}

/// Whether a caller gave up while their admission was pending.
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
    /// The early dialog of the ringing phone, once known.
    pub(crate) rang: Option<Dialog>,
    /// Whether any provisional response has arrived.
    pub(crate) heard: Heard,
    /// Why it was cancelled.
    pub(crate) cancel: Option<CancelledFor>,
    /// The agent's other phones, which ring as well.
    pub(crate) others: Vec<OtherPhone>,
    pub(crate) spare_flows: Vec<SpareFlow>,
    /// The highest-ranking refusal among the phones that stopped ringing.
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

/// An INVITE that waits until another flow of the same phone proves to be dead.
#[derive(Debug)]
pub(crate) struct SpareFlow {
    /// The Contact of that flow.
    pub(crate) follows: String,
    pub(crate) request: Request,
    pub(crate) at: PhoneAt,
}

/// The route to a phone, and the Contact that it registered.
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
    /// The queue's ring time is over.
    NotAnswered,
    /// The log wants the leg ended.
    Ended,
    /// Another agent took the contact, so this is no missed call.
    Elsewhere,
}

/// What ends a leg on the wire.
#[derive(Debug)]
pub(crate) enum Ending {
    /// The INVITE is cancelled; its final response is awaited.
    Cancelling(Box<Invite>),
    /// A BYE is under way.
    Bye(ClientTx),
    /// We cancel an INVITE whose transaction we do not have, usually a lost node's, and probe the phone with OPTIONS.
    Foreign { waiting: Vec<ClientTx> },
}

/// A takeover under way.
#[derive(Debug)]
pub(crate) struct Takeover {
    pub(crate) cause: Cause,
    pub(crate) began: Instant,
    pub(crate) step: TakeoverStep,
    pub(crate) tries: u32,
    /// The peer address at which this takeover holds a turn.
    pub(crate) turn: Option<IpAddr>,
    /// Present if the relay's site wants its conversations left there.
    pub(crate) stay: Option<Stay>,
}

impl Takeover {
    pub(crate) fn begin(now: Now, cause: Cause) -> Self {
        // If we owned the leg already, its relay knows our epoch.
        let step = match cause {
            Cause::Adopted => TakeoverStep::Media,
            Cause::Doubted => TakeoverStep::Again,
        };
        Self { cause, began: now.instant, step, tries: 0, turn: None, stay: None }
    }
}

/// Why a peer must confirm that it is still there.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cause {
    /// We took the leg over from another node.
    Adopted,
    /// The caller's agent hung up unnoticed.
    Doubted,
}

/// How far a takeover is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TakeoverStep {
    /// We are telling the relay about the new owner.
    Media,
    /// Waiting, because too many takeovers to this peer are in flight.
    Waiting,
    /// The re-INVITE is under way.
    Asking,
    /// No conclusive response arrived; we will retry.
    Again,
    /// The peer confirmed; the report to the log is pending.
    Confirming,
}

/// What every leg has, whatever its [`Signalling`].
#[derive(Debug)]
pub(crate) struct Leg {
    pub(crate) id: LegId,
    /// The tag of its SIP transactions.
    pub(crate) owner: Owner,
    pub(crate) epoch: LegEpoch,
    pub(crate) kind: Kind,
    /// The leg as the log knows it; `None` until the log has it.
    pub(crate) view: Option<LegView>,
    pub(crate) stage: Stage,
    pub(crate) media: MediaSide,
    pub(crate) trunk: TrunkSide,
    pub(crate) takeover: Option<Takeover>,
    /// True from our report that the peer is silent until it can be heard again.
    pub(crate) is_reported_silent: bool,
    /// When the log last doubted the peer, as far as we have seen.
    pub(crate) doubted: Option<ClusterTime>,
    /// The latest such doubt for which we asked the peer.
    pub(crate) asked: Option<ClusterTime>,
    /// Facts not yet reported to the log, oldest first.
    pub(crate) facts: VecDeque<Fact>,
    pub(crate) telling: Option<Telling>,
    /// The pause before a fact is retried.
    pub(crate) tell_again: Duration,
    pub(crate) ownership: Ownership,
    /// When we hang up on a peer who must first hear a tone or learn of a transfer.
    pub(crate) end_tone_until: Option<Instant>,
    pub(crate) asks: PhoneRequests,
    pub(crate) keys: Keys,
    pub(crate) visit: VisitSide,
    pub(crate) monitoring: monitoring::MonitoringSide,
    /// What the phone dialled, if it made this call.
    pub(crate) dialled: Option<Box<Dialled>>,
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

impl Stage {
    /// A caller's INVITE that has no final answer yet.
    pub(crate) fn pending(&self) -> Option<&Pending> {
        match self {
            Self::Allocating(pending) | Self::Admitting(pending) => Some(pending),
            Self::Early(early) => Some(&early.pending),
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

        media: MediaSide,
    ) -> Self {
        Self {
            id,
            epoch,
            owner,
            kind,
            view: None,
            stage: Stage::Over,
            is_reported_silent: false,
            media,
            trunk: TrunkSide::default(),
            takeover: None,
            doubted: None,
            asked: None,
            facts: VecDeque::new(),
            telling: None,
            tell_again: FACT_AGAIN,
            ownership: Ownership::Ours,
            end_tone_until: None,
            asks: PhoneRequests::default(),
            keys: Keys::default(),
            visit: VisitSide::default(),
            monitoring: monitoring::MonitoringSide::default(),
            dialled: None,
        }
    }

    /// The facts that the log does not have yet.
    pub(crate) fn unheard(&self) -> impl Iterator<Item = Fact> {
        self.telling.iter().map(|telling| telling.fact).chain(self.facts.iter().copied())
    }

    /// True while another node may already own the leg. We must not start anything new.
    pub(crate) fn is_given_away(&self) -> bool {
        self.unheard().any(|fact| matches!(fact, Fact::GivenAway | Fact::SentHome))
    }

    /// False while the log has yet to decide on a phone's answer.
    pub(crate) fn is_judged(&self) -> bool {
        !self.unheard().any(|fact| matches!(fact, Fact::Answered { .. }))
    }

    /// True while this node's replica still says that the phone should ring.
    pub(crate) fn is_to_ring(&self) -> bool {
        matches!(self.view.as_ref().map(|view| &view.goal), Some(Goal::Ring(_)))
    }

    /// Since when the log doubts that the peer is still there.
    pub(crate) fn doubted_since(&self) -> Option<ClusterTime> {
        match self.view.as_ref()?.leg.control {
            Control::Held | Control::Silent { .. } => None,
            Control::Recovering { since } | Control::Deserted { since } => Some(since),
        }
    }

    /// True until the peer has confirmed the call to its new owner.
    pub(crate) fn is_being_taken_over(&self) -> bool {
        self.takeover.as_ref().is_some_and(|takeover| takeover.cause == Cause::Adopted)
    }

    /// True when the dialog is established and not ending.
    pub(crate) fn is_established(&self) -> bool {
        matches!(self.stage, Stage::Established)
    }

    /// True for a caller's leg that goes to an agent's phone.
    pub(crate) fn is_internal(&self) -> bool {
        self.view.as_ref().is_some_and(|view| view.sip.is_internal)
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

    /// True when a relay may hold a session for this leg that the log does not know of.
    pub(crate) fn has_unknown_session(&self) -> bool {
        let logged = self.view.as_ref().and_then(|view| view.leg.media());
        let known = match logged {
            _ if self.kind == Kind::FeatureCode => false,
            Some(media) => media.relay == self.media.relay.id,
            // The log accepted the admission or answer that named the session, but the row has not arrived
            // here. The leader's reply can overtake this node's replica.
            None => self.is_established() && self.is_judged(),
        };
        self.has_session() && !known
    }
}

impl SipLeg {
    /// The Contact of the phone by which this agent talks here.
    pub(crate) fn phone_of(&self, agent: AgentId) -> Option<&str> {
        let row = &self.view.as_ref()?.leg;
        let is_theirs = matches!(row.role, LegRole::Agent { agent: whose, .. } | LegRole::Supervisor { agent: whose } if whose == agent);
        if !self.is_established() || !is_theirs {
            return None;
        }
        let invited = row.invitation.as_ref()?;
        Some(self.sip.other_contact.as_deref().unwrap_or(&invited.target.contact_uri))
    }

    /// True when the peer must be given a new socket for its audio.
    pub(crate) fn has_moved(&self) -> bool {
        let next = self.media.next_local();
        let stated = self.sip.stated.as_ref();
        next.is_some() && stated.is_some() && next != stated
    }
}

impl AnyLeg {
    /// True until the peer has answered the offer of the relay's new socket. Many phones and carriers drop
    /// audio from an address that they have not been told.
    pub(crate) fn awaits_new_socket(&self) -> bool {
        let is_new = self.knows_another_socket() && self.media.successor.is_none();
        is_new && self.is_established() && !self.media.reinvite_failed
    }

    /// True while the last socket that the peer has accepted is not that of the leg's session.
    fn knows_another_socket(&self) -> bool {
        self.accepted_socket().is_some_and(|known| Some(known) != self.media.local.as_ref())
    }

    /// True when the peer has accepted the socket of the leg's session from this owner. A former owner may have given it
    /// another one without telling the log.
    fn has_accepted_socket(&self) -> bool {
        let has_answered =
            self.takeover.as_ref().is_none_or(|takeover| takeover.step == TakeoverStep::Confirming);
        has_answered
            && !self.media.reinvite_failed
            && self.accepted_socket().is_some()
            && !self.knows_another_socket()
    }

    /// `None` when we do not know where the peer sends.
    fn accepted_socket(&self) -> Option<&Endpoint> {
        let sip = &self.as_sip()?.sip;
        sip.reinvite.as_ref().map_or(&sip.stated, |sent| &sent.stated_before).as_ref()
    }
}
