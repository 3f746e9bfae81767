//! One step of a leg's story, and its words.

use std::net::SocketAddr;

use tandem_callcontrol::io::{MediaEvent, Note, Peer, SessionSpec, Source, Tone};
use tandem_cluster::{
    calls::leg::{Codec, Endpoint, MediaDirection},
    ids::LegId,
};
use tandem_proto::{api::v1::TraceStep, relay::v1::LegStatistics};
use tandem_routing::name::Name;
use tandem_sip::{message::StatusCode, transaction::Transport};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Direction {
    In,
    Out,
}

impl Direction {
    pub(crate) fn word(self) -> &'static str {
        match self {
            Self::In => "in",
            Self::Out => "out",
        }
    }
}

/// All that is kept of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Sip {
    pub(crate) direction: Direction,
    pub(crate) transport: Transport,
    pub(crate) peer: SocketAddr,
    /// Of the request, also in a response.
    pub(crate) method: &'static str,
    /// `None`: a request.
    pub(crate) status: Option<u16>,
    pub(crate) cseq: u32,
    pub(crate) has_body: bool,
}

/// What a relay was told to do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Session {
    pub(crate) relay: Name,
    source: Source,
    codec: Codec,
    direction: MediaDirection,
    remote: Option<Endpoint>,
    is_encrypted: bool,
}

#[derive(Debug, Clone)]
pub(crate) enum What {
    Sip(Sip),
    Session(Box<Session>),
    /// What a relay saw, and from where.
    Audio(&'static str, Option<Box<Endpoint>>),
    /// A relay's last figures.
    Figures(Name, Box<LegStatistics>),
    /// What befell the leg.
    Leg(String),
}

impl What {
    pub(crate) fn session(relay: &Name, spec: &SessionSpec) -> Self {
        Self::Session(Box::new(Session {
            relay: relay.clone(),
            source: spec.source.clone(),
            codec: spec.codec,
            direction: spec.direction,
            remote: spec.remote.clone(),
            is_encrypted: spec.srtp.is_some(),
        }))
    }

    pub(crate) fn audio(event: &MediaEvent) -> Self {
        let (text, from) = match event {
            MediaEvent::Flowing { from } => ("audio arrives", from.as_ref()),
            MediaEvent::Refused { from } => {
                ("audio from an unexpected address is refused", Some(from))
            }
            MediaEvent::Unreadable { from } => {
                ("audio arrives, and its SRTP is not authentic or is a replay", Some(from))
            }
            MediaEvent::Stopped => ("audio arrives no more", None),
            MediaEvent::Dtmf { .. } => ("a key is pressed", None),
            MediaEvent::Played { .. } => ("a prompt ends", None),
            MediaEvent::Recorded { .. } => ("the caller is recorded", None),
            MediaEvent::Restarted { .. } => ("the relay begins its stream anew", None),
            MediaEvent::Gone => ("the relay has ended the session", None),
            MediaEvent::LineGone(_) => ("the browser's line has closed", None),
        };
        Self::Audio(text, from.cloned().map(Box::new))
    }

    /// The step of a note, where the messages do not tell it.
    pub(crate) fn of_note(note: &Note) -> Option<(LegId, Self)> {
        let (leg, text) = match note {
            Note::TakeoverBegan { leg, .. } => (leg, "this node takes the leg over".to_owned()),
            Note::TakeoverKept { leg, after_ms } => {
                (leg, format!("the leg is kept, after {after_ms} ms"))
            }
            Note::TakeoverLost { leg, .. } => (leg, "the leg is lost: its peer is gone".to_owned()),
            Note::TakeoverAgain { leg, .. } => (leg, "the takeover is tried again".to_owned()),
            Note::LegDropped { leg } => (leg, "another node has the leg now".to_owned()),
            Note::PhoneNotRung { leg } => (leg, "this node could not ring the phone".to_owned()),
            Note::PeerSilent { leg } => {
                (leg, "the peer neither sends nor answers: it is hung up".to_owned())
            }
            Note::LastedTooLong { leg } => {
                (leg, "the call has lasted as long as its tenant allows: it is hung up".to_owned())
            }
            Note::PeerForgot { leg } => (leg, "the peer knows the call no more".to_owned()),
            Note::TransferRefused { leg, why } => {
                (leg, format!("the agent's request is refused: {why}"))
            }
            Note::MediaMoved { leg, from, to } => {
                (leg, format!("relay {from} is lost: the audio moves to {to}"))
            }
            Note::MediaHandedOver { leg, from, to } => {
                (leg, format!("relay {from} is about to end: the audio has moved to {to}"))
            }
            _ => return None,
        };
        Some((*leg, Self::Leg(text)))
    }

    /// In the API's words; who, where and when are the caller's to fill in.
    pub(crate) fn shown(&self) -> TraceStep {
        let step = |kind: &str, text: String, peer: Option<&Endpoint>| TraceStep {
            kind: kind.to_owned(),
            text,
            peer: peer.map(Endpoint::to_string).unwrap_or_default(),
            ..TraceStep::default()
        };
        match self {
            Self::Sip(sip) => sip.shown(),
            Self::Session(session) => step("media", session.text(), session.remote.as_ref()),
            Self::Audio(text, from) => step("media", (*text).to_owned(), from.as_deref()),
            Self::Figures(relay, _) => {
                step("media", format!("the session at relay {relay} ends"), None)
            }
            Self::Leg(text) => step("leg", text.clone(), None),
        }
    }
}

impl Sip {
    /// The reason phrase is the standard's: a peer's own may name a number.
    fn shown(&self) -> TraceStep {
        let response =
            |code| format!("{code} {}", StatusCode::new(code).map_or("", StatusCode::reason));
        TraceStep {
            kind: "sip".to_owned(),
            direction: self.direction.word().to_owned(),
            text: self.status.map_or_else(|| self.method.to_owned(), response),
            cseq: format!("{} {}", self.cseq, self.method),
            has_body: self.has_body,
            peer: self.peer.to_string(),
            transport: match self.transport {
                Transport::Udp => "udp",
                Transport::Tcp => "tcp",
                Transport::Tls => "tls",
            }
            .to_owned(),
            ..TraceStep::default()
        }
    }
}

impl Session {
    fn text(&self) -> String {
        let what = match &self.source {
            Source::Silence => "sends silence".to_owned(),
            Source::Music => "plays music".to_owned(),
            Source::Play(play) if play.pieces.is_empty() => "plays music or silence".to_owned(),
            Source::Play(_) => "plays a prompt".to_owned(),
            Source::Beep => "plays a beep".to_owned(),
            Source::Tone(Tone::Done) => "plays a beep".to_owned(),
            Source::Tone(Tone::Refused) => "plays the tone of a refusal".to_owned(),
            Source::Tone(Tone::RingBack) => "plays ring-back".to_owned(),
            Source::Tone(Tone::Busy) => "plays the busy tone".to_owned(),
            Source::Tone(Tone::WrongNumber) => "plays the tone of a wrong number".to_owned(),
            Source::Peers(peers) => {
                let named = |peer: &Peer| match peer.link {
                    None => peer.leg.to_string(),
                    Some(_) => format!("{} at relay {}", peer.leg, peer.relay),
                };
                format!("bridges to {}", peers.iter().map(named).collect::<Vec<_>>().join(" and "))
            }
        };
        let codec = match self.codec {
            Codec::Pcmu => "PCMU",
            Codec::Pcma => "PCMA",
        };
        let direction = match self.direction {
            MediaDirection::SendReceive => "sendrecv",
            MediaDirection::SendOnly => "sendonly",
            MediaDirection::ReceiveOnly => "recvonly",
            MediaDirection::Inactive => "inactive",
        };
        let encrypted = if self.is_encrypted { ", SRTP" } else { "" };
        format!("relay {} {what} ({codec}, {direction}{encrypted})", self.relay)
    }
}
