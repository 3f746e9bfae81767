//! The keys of an encrypted leg, and the check that its packets pass before anything else looks at them.
//!
//! A session that has a [`Receiver`] is encrypted, and never loses it (invariant E1).

use std::net::SocketAddr;

use super::{DropReason, MediaFlow, MediaSession, Output, SessionEvent, Sink};
use crate::{
    limits::{DATAGRAM_MAX, SOURCE_SILENT_US, UNREADABLE_PACKETS_MIN},
    srtp::{OpenRefused, Protocol, Receiver, SrtpDescription, SrtpKeys},
    stream::StreamOrigin,
    time::MonotonicTime,
};

impl MediaSession {
    pub fn is_encrypted(&self) -> bool {
        self.receiver.is_some()
    }

    /// The keys of an encrypted session, for an owner that has taken it over.
    pub fn srtp_keys(&self) -> Option<SrtpKeys> {
        let receiving = self.receiver.as_ref()?.key().cloned();
        Some(SrtpKeys { sending: self.stream.key().cloned(), receiving })
    }

    pub(super) fn follow_srtp(&mut self, now: MonotonicTime, srtp: SrtpDescription) {
        let SrtpKeys { sending, receiving } = srtp.keys;
        if !self.is_encrypted() {
            self.stream.encrypt(now, self.leg, sending, srtp.random);
        } else if let Some(key) = sending {
            self.stream.set_key(now, key);
        }
        let receiver = self.receiver.get_or_insert_with(|| Box::new(Receiver::new(now)));
        let Some(key) = receiving else { return };
        if receiver.key().is_some_and(|known| *known != key) {
            // Another key may mean another device, which does not know our rollover counter.
            self.stream.make_joinable(now);
        }
        receiver.set_key(now, key);
    }

    /// An encrypted stream never takes the owner's numbers. It draws new ones when the owner asks for a new stream,
    /// or believes that another process has sent this one.
    pub(super) fn follow_encrypted_origin(&mut self, now: MonotonicTime, origin: &StreamOrigin) {
        let is_new = if origin.ssrc == self.stream.ssrc() {
            origin.takeovers > self.stream.takeovers()
        } else {
            // An owner that is one report behind names an earlier SSRC. Drawing again would keep it behind for ever.
            origin.ssrc != self.origin_ssrc && !self.stream.has_had(origin.ssrc)
        };
        if is_new {
            self.stream.restart(now);
        }
    }

    /// True when the owner has not named the running encrypted stream. It would continue a stream that the phone
    /// has long forgotten, so it is told again.
    pub(super) fn has_unknown_stream(&self) -> bool {
        self.is_encrypted() && self.origin_ssrc != self.stream.ssrc()
    }

    /// Opens a packet and handles it like a clear one. Only then may it move the latch or use up the phone's rate.
    pub(super) fn handle_sealed(
        &mut self,
        now: MonotonicTime,
        protocol: Protocol,
        from: SocketAddr,
        bytes: &[u8],
        sink: &mut impl Sink,
    ) -> Result<(), DropReason> {
        let may_move = protocol == Protocol::Rtp && self.is_phone_silent(now);
        let latch = self.latch.as_mut().ok_or(DropReason::Direction)?;
        let is_expected = match protocol {
            Protocol::Rtp if !self.direction.receives() => return Err(DropReason::Direction),
            Protocol::Rtp => latch.takes_rtp_from(now, from),
            Protocol::Rtcp => latch.takes_rtcp_from(from),
        };
        let mut buffer = [0; DATAGRAM_MAX];
        let receiver = self.receiver.as_mut().expect("the session is encrypted");
        if !is_expected {
            // A stranger gets no search, and its copy of a packet does not make the original a replay.
            if !may_move || !receiver.is_newest(now, bytes, &mut buffer) {
                return Err(DropReason::Source);
            }
            latch.admit_stranger(now, from);
        }
        let opened = receiver.open(now, protocol, bytes, &mut buffer);
        if is_expected && protocol == Protocol::Rtp && opened == Err(OpenRefused::Replayed) {
            latch.leave_stranger_for(from);
        }
        if protocol == Protocol::Rtp && receiver.key().is_some() {
            self.count_unreadable(opened.err(), from, sink);
        }
        self.handle_clear(now, protocol, from, opened?, sink)
    }

    /// True when no address has been heard for so long that another may take its place (invariant M2).
    fn is_phone_silent(&self, now: MonotonicTime) -> bool {
        match self.flow {
            MediaFlow::Waiting { since } | MediaFlow::Flowing { last: since, .. } => {
                now.micros_since(since) >= SOURCE_SILENT_US
            }
            MediaFlow::Stopped { .. } => true,
            MediaFlow::Unasked => false,
        }
    }

    fn count_unreadable(
        &mut self,
        refused: Option<OpenRefused>,
        source: SocketAddr,
        sink: &mut impl Sink,
    ) {
        match refused {
            None => self.unreadable = 0,
            // Phones keep a NAT open with datagrams that are no RTP.
            Some(OpenRefused::Malformed) => {}
            Some(OpenRefused::Unauthentic | OpenRefused::Replayed) => {
                self.unreadable = self.unreadable.saturating_add(1);
                if self.unreadable == UNREADABLE_PACKETS_MIN {
                    sink.put(Output::Event(SessionEvent::Unreadable { source }));
                }
            }
        }
    }
}

impl From<OpenRefused> for DropReason {
    fn from(refused: OpenRefused) -> Self {
        match refused {
            OpenRefused::Malformed => Self::Malformed,
            OpenRefused::Unauthentic => Self::Unauthentic,
            OpenRefused::Replayed => Self::Replayed,
        }
    }
}
