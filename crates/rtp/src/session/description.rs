//! The owner's description of a session: the control protocol's `Session`, as validated types.

use std::{collections::BTreeSet, net::IpAddr};

use thiserror::Error;

use super::OversightDescription;
use crate::{
    g711::Codec,
    ids::{LegEpoch, LegId, NodeId, PayloadType, RelayId, Revision},
    keys::KeysDescription,
    latch::{Origins, Remote},
    limits::{
        CNAME_LEN_MAX, KEEPERS_MAX, KEYS_KEPT_MAX, LEAD_MS_MAX, MUSIC_SOUNDS_MAX, PEERS_MAX,
        PIECE_MS_MAX, PIECES_MAX,
    },
    play::{Piece, Play, Then},
    recording::RecordedDescription,
    sounds::{Music, Tone},
    srtp::SrtpDescription,
    stream::StreamOrigin,
};

/// Who acts for a leg.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Owner {
    /// The node that gets the events.
    pub node: NodeId,
    /// Which process of it, by a number drawn at its start.
    pub process: u64,
}

/// The owner's wishes for one leg.
#[derive(Clone)]
pub struct SessionDescription {
    pub leg: LegId,
    /// Ownership epoch of the caller.
    pub epoch: LegEpoch,
    /// Counter of the caller within its epoch.
    pub revision: Revision,
    /// Who gets the events.
    pub owner: Owner,
    /// Where the phone is; `None`: nothing is sent and nothing accepted yet.
    pub remote: Option<Remote>,
    /// Whether RTCP shares the RTP port.
    pub rtcp_mode: RtcpMode,
    /// What was negotiated with this phone.
    pub format: MediaFormat,
    /// Who may send.
    pub direction: Direction,
    /// From where else its audio may come.
    pub origins: Origins,
    /// The stream towards the phone.
    pub origin: StreamOrigin,
    /// Canonical name in reports; the same on every relay that continues the stream.
    pub cname: String,
    /// What the phone hears.
    pub source: Source,
    /// Further peers, beside that of `source`.
    pub also: Vec<Peer>,
    /// Heard in place of `source`, which is music or silence then.
    pub play: Option<Play>,
    pub keys: KeysDescription,
    pub recorded: RecordedDescription,
    /// Present when the leg is encrypted.
    pub srtp: Option<SrtpDescription>,
    pub oversight: OversightDescription,
}

/// Codec and payload types towards one phone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MediaFormat {
    /// The law.
    pub codec: Codec,
    /// Its payload type.
    pub payload_type: PayloadType,
    /// The payload type of telephone-event towards the phone, if it was negotiated.
    pub dtmf_payload_type: Option<PayloadType>,
    /// By which other one the phone may send it: the number that it was offered (RFC 3264 section 5.1).
    pub dtmf_received: Option<PayloadType>,
    /// Length of the packets that it wants; `None`: as before, or 20 ms.
    pub packet_ms: Option<u32>,
}

/// Who may send, seen from the relay towards the phone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Direction {
    /// Both.
    SendReceive,
    /// Only the relay.
    SendOnly,
    /// Only the phone.
    ReceiveOnly,
    /// Neither.
    Inactive,
}

/// Where RTCP goes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RtcpMode {
    /// On the port above RTP's.
    Separate,
    /// On RTP's port (RFC 5761).
    Mux,
}

/// What the phone hears.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Source {
    /// Music, from its place in the stream's own time.
    Music(Music),
    /// Digital silence at the packet rate: NAT bindings and media timers of carriers stay alive.
    Silence,
    /// A tone. It begins again only after another source stood here.
    Beep(Beep),
    /// Another leg.
    Peer(Peer),
}

/// One playing of a tone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Beep {
    pub tone: Tone,
    /// Makes the same tone another source.
    pub serial: u32,
}

/// The other leg of a bridge.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Peer {
    pub leg: LegId,
    /// The relay that is sent what this leg's phone says; `None`: this one has the other session, too.
    pub relay: Option<RelayId>,
}

/// Why a description contradicts itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum DescriptionInvalid {
    /// Two meanings for one payload type.
    #[error("audio and telephone-event share one payload type; describe them with two")]
    PayloadTypesEqual,
    /// Nobody listens there.
    #[error("the remote address or port is unspecified or a multicast group; give the phone's own")]
    RemoteUnusable,
    /// RFC 3550 section 6.5 has one byte for the length.
    #[error("the canonical name is empty or longer than 255 bytes; shorten it")]
    CanonicalName,
    /// A leg that is bridged to itself would hear its own echo.
    #[error("the peer of the leg is the leg itself; name the other leg")]
    PeerIsSelf,
    /// Whoever hears music or a tone is heard by nobody.
    #[error("`also` is given without `peer`; name the first leg as the source")]
    AlsoWithoutPeer,
    /// Too many peers, or one twice.
    #[error("`peer` and `also` name more than {PEERS_MAX} legs, or one twice; name fewer")]
    Peers,
    /// More than are kept.
    #[error("more than {KEYS_KEPT_MAX} keys are signalled; leave out those that were taken")]
    SignalledKeys,
    /// A leg hears one thing.
    #[error("`play` is given beside a peer or a tone; name music or silence as the source")]
    PlayBesideSource,
    /// The relay has one sending key at a time, so it has nothing to identify.
    #[error("`srtp.sending` has an `mki`, which this relay cannot send; leave it out")]
    SendingMki,
    /// A playing beyond the limits.
    #[error(
        "`play` has more than {PIECES_MAX} pieces or {MUSIC_SOUNDS_MAX} sounds of music, a piece \
         above {PIECE_MS_MAX} ms or a lead above {LEAD_MS_MAX} ms; shorten it"
    )]
    PlayTooLong,
    /// More than a relay serves for one leg.
    #[error(
        "a leg has at most {PEERS_MAX} listeners, and its recording at most {KEEPERS_MAX} keepers; name fewer"
    )]
    Oversight,
}

impl SessionDescription {
    /// Checks what the types cannot.
    pub fn check(&self) -> Result<(), DescriptionInvalid> {
        if self.format.dtmf_payload_type == Some(self.format.payload_type) {
            return Err(DescriptionInvalid::PayloadTypesEqual);
        }
        let usable =
            |ip: IpAddr, port: u16| !ip.is_unspecified() && !ip.is_multicast() && port != 0;
        if let Some(Remote { rtp, rtcp }) = self.remote
            && !(usable(rtp.ip(), rtp.port()) && usable(rtcp.ip(), rtcp.port()))
        {
            return Err(DescriptionInvalid::RemoteUnusable);
        }
        if self.cname.is_empty() || self.cname.len() > CNAME_LEN_MAX {
            return Err(DescriptionInvalid::CanonicalName);
        }
        if self.keys.signalled.len() > KEYS_KEPT_MAX {
            return Err(DescriptionInvalid::SignalledKeys);
        }
        let sending = self.srtp.as_ref().and_then(|srtp| srtp.keys.sending.as_ref());
        if sending.is_some_and(|key| !key.mki().is_empty()) {
            return Err(DescriptionInvalid::SendingMki);
        }
        if self.source.peer().is_none() && !self.also.is_empty() {
            return Err(DescriptionInvalid::AlsoWithoutPeer);
        }
        let legs: BTreeSet<_> =
            self.source.peer().into_iter().chain(&self.also).map(|peer| peer.leg).collect();
        if legs.contains(&self.leg) {
            return Err(DescriptionInvalid::PeerIsSelf);
        }
        if legs.len() > PEERS_MAX || (!legs.is_empty() && legs.len() <= self.also.len()) {
            return Err(DescriptionInvalid::Peers);
        }
        let OversightDescription { capture, listeners, .. } = &self.oversight;
        if listeners.len() > PEERS_MAX
            || capture.as_ref().is_some_and(|capture| capture.keepers.len() > KEEPERS_MAX)
        {
            return Err(DescriptionInvalid::Oversight);
        }
        self.play.as_ref().map_or(Ok(()), |play| self.check_play(play))
    }

    fn check_play(&self, play: &Play) -> Result<(), DescriptionInvalid> {
        if !matches!(self.source, Source::Music(_) | Source::Silence) {
            return Err(DescriptionInvalid::PlayBesideSource);
        }
        let is_too_long = |piece: &Piece| match piece {
            Piece::Pause { ms } | Piece::Record { ms } | Piece::Greeting { ms } => {
                *ms > PIECE_MS_MAX
            }
            Piece::Sound(_) | Piece::Beep => false,
        };
        if play.pieces.len() > PIECES_MAX
            || play.pieces.iter().any(is_too_long)
            || play.lead_ms > LEAD_MS_MAX
            || matches!(&play.then, Then::Music(list) if list.len() > MUSIC_SOUNDS_MAX)
        {
            return Err(DescriptionInvalid::PlayTooLong);
        }
        Ok(())
    }
}

impl Direction {
    /// True when the relay may send.
    pub const fn sends(self) -> bool {
        matches!(self, Self::SendReceive | Self::SendOnly)
    }

    /// True when the phone may send.
    pub const fn receives(self) -> bool {
        matches!(self, Self::SendReceive | Self::ReceiveOnly)
    }
}

impl Source {
    /// The leg that it names.
    pub const fn peer(&self) -> Option<&Peer> {
        match self {
            Self::Peer(peer) => Some(peer),
            Self::Music(_) | Self::Silence | Self::Beep(_) => None,
        }
    }
}
