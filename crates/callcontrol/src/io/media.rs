//! What call control asks of relays, and what they answer and tell.

use std::sync::Arc;

use tandem_cluster::{
    calls::{
        leg::{Codec, Endpoint, MediaDirection, StreamOrigin},
        line::LineName,
    },
    history::quality::Quality,
    ids::{ContactId, LegEpoch, LegId},
    node::RelayRecord,
};
use tandem_flow::play::{Audio, Play};
use tandem_routing::name::Name;
use tandem_rtp::network::Network;
use tandem_sip::sdp::MasterKey;

use super::Ticket;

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
    /// Present when the peer is the browser on this line.
    pub line: Option<LineName>,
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
    /// Ended, and the relay has measured this of its peer's audio.
    Measured(Quality),
    /// The session's line is not connected.
    NoLine,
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
    /// This line of the session has closed.
    LineGone(LineName),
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
            Self::LineGone(line) => write!(f, "LineGone({line})"),
        }
    }
}
