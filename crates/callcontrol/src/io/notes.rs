//! What call control tells the log and the metrics.

use std::net::SocketAddr;

use tandem_cluster::{
    calls::leg::Endpoint,
    ids::{LegEpoch, LegId},
};
use tandem_routing::name::Name;
use tandem_sip::message::Method;

use super::Screening;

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
