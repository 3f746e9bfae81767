//! A leg's media state: its session at a relay, and whether the peer's audio arrives.

use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

use tandem_cluster::{
    calls::leg::{Codec, Endpoint, MediaDirection, StreamOrigin},
    ids::LegId,
    node::RelayRecord,
};
use tandem_routing::name::Name;

use super::{encryption::Encryption, stream::StreamState, successor::Successor};
use crate::io::{MediaEvent, Now, SessionSpec, Ticket};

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
    pub(crate) encryption: Encryption,
    pub(crate) revision: u64,
    /// What the relay was last told, without its revision.
    pub(crate) told: Option<SessionSpec>,
    pub(crate) asking: Option<Ticket>,
    pub(crate) failures: u32,
    /// The partners that a relay has confirmed at any time in this call.
    pub(crate) bridged: BTreeSet<LegId>,
    /// Whether the peer's audio arrives, as last reported by the relay.
    pub(crate) audio: AudioState,
    /// The source of audio that the relay refused while the peer was silent, until that is logged.
    pub(crate) refused: Option<Endpoint>,
    /// A relay that did not answer our request before we moved to another. It may have created the session
    /// anyway, and keeps it as long as this node is connected.
    pub(crate) unanswered: Option<RelayRecord>,
    /// The replacement for a relay that is about to stop.
    pub(crate) successor: Option<Successor>,
    /// What the successor has reported, until the leg has moved there.
    pub(crate) early_events: Vec<(Name, MediaEvent)>,
    /// True when the peer has refused our last re-INVITE at this relay, or left it unanswered.
    pub(crate) reinvite_failed: bool,
    /// How many relays refused to be the successor.
    pub(crate) successors_refused: usize,
}

/// Whether the peer's audio arrives at the relay.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AudioState {
    /// No audio has arrived yet, or the relay has changed.
    Silent {
        since: Instant,
    },
    /// Audio arrived at this relay and has stopped.
    Stopped {
        /// When the relay reported it.
        since: Instant,
    },
    Receiving,
}

impl MediaSide {
    /// Notes that no audio from the peer is known to arrive.
    pub(crate) fn falls_silent(&mut self, now: Now) {
        self.audio = match self.audio {
            AudioState::Receiving => AudioState::Silent { since: now.instant },
            AudioState::Silent { since } | AudioState::Stopped { since } => {
                AudioState::Silent { since }
            }
        };
    }

    /// True when the peer should send audio but has sent none for this long.
    pub(crate) fn is_silent_for(&self, now: Now, time: Duration) -> bool {
        let sends = [MediaDirection::SendReceive, MediaDirection::ReceiveOnly];
        let silent = matches!(self.audio, AudioState::Silent { since } | AudioState::Stopped { since } if now.instant - since >= time);
        silent && sends.contains(&self.direction)
    }
}
