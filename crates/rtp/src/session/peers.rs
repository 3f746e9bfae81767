//! Audio between a leg and its peers. It passes only while both name each other: this leg sends to those it
//! names, and takes from those it names. One peer passes unchanged; several are mixed.

use super::{Channel, DropReason, MediaSession, Output, PayloadKind, Peer, Sink, Source, Verdict};
use crate::{
    capture::Side,
    dtmf::EventPayload,
    g711::Codec,
    ids::{LegId, PayloadType, Ssrc},
    limits::{AUDIO_PAYLOAD_MAX, RTP_PACKET_MAX},
    packet::{self, RtpHeader, RtpPacket},
    stream::{EventFormats, PeerPacket},
    time::MonotonicTime,
};

impl MediaSession {
    /// Handles a packet that a peer leg's session put out as [`Output::ToPeer`], here or at another relay.
    ///
    /// From which relay does not matter: while a peer moves from one to another, both are right, and only relays of the
    /// cluster have links.
    pub fn handle_peer_packet(
        &mut self,
        now: MonotonicTime,
        sender: LegId,
        bytes: &[u8],
        sink: &mut impl Sink,
    ) -> Verdict {
        let handled = self.forward_to_phone(now, sender, bytes, sink);
        self.announce_restart(sink);
        handled.map_or_else(Verdict::Dropped, |()| Verdict::Accepted)
    }

    /// The legs that this one names.
    pub(super) fn peers(&self) -> impl Iterator<Item = &Peer> {
        self.source.peer().into_iter().chain(&self.also)
    }

    pub(super) fn forward_to_peers(
        &self,
        kind: PayloadKind,
        packet: &RtpPacket<'_>,
        sink: &mut impl Sink,
    ) {
        // An empty packet keeps a NAT open (RFC 6263); it says nothing to the peer.
        if !matches!(self.source, Source::Peer(_)) || packet.payload.is_empty() {
            return;
        }
        let payload_type = match kind {
            PayloadKind::Audio(_) if self.plays_key() || self.speaks_command() => return,
            PayloadKind::Audio(codec) => codec.link_payload_type(),
            PayloadKind::Event => PayloadType::TELEPHONE_EVENT,
            // The peer's relay fills in for who says nothing.
            PayloadKind::Noise => return,
        };
        let header = RtpHeader { payload_type: payload_type.value(), ..packet.header };
        self.send_to_peers(&header, packet.payload, |_| true, sink);
    }

    pub(super) fn send_to_peers(
        &self,
        header: &RtpHeader,
        payload: &[u8],
        hears: impl Fn(LegId) -> bool,
        sink: &mut impl Sink,
    ) {
        let mut buffer = [0; RTP_PACKET_MAX];
        let len = packet::write(header, Some(Ssrc(self.leg.tag())), payload, &mut buffer);
        let Some(packet) = len.and_then(|len| buffer.get(..len)) else { return };
        let is_one_way =
            |leg| self.oversight.as_ref().is_some_and(|oversight| oversight.is_one_way(leg));
        for peer in self.peers().filter(|peer| hears(peer.leg) && !is_one_way(peer.leg)) {
            sink.put(Output::ToPeer { peer, packet });
        }
    }

    fn forward_to_phone(
        &mut self,
        now: MonotonicTime,
        sender: LegId,
        bytes: &[u8],
        sink: &mut impl Sink,
    ) -> Result<(), DropReason> {
        let packet = RtpPacket::parse(bytes).map_err(|_| DropReason::Malformed)?;
        if !self.peers().any(|peer| peer.leg == sender) {
            return Err(DropReason::NotBridged);
        }
        self.generator.peer_heard_at = now;
        self.generator.plays_on = None;
        let to = self.target().ok_or(DropReason::Direction)?;
        let RtpHeader { ssrc, sequence, timestamp, payload_type, .. } = packet.header;
        let place = PeerPacket { ssrc, sequence, timestamp };
        let sent = &mut self.sent;
        let mut emit = |packet: &[u8]| {
            *sent += 1;
            sink.put(Output::Transmit { channel: Channel::Rtp, to, packet });
        };
        if payload_type == PayloadType::TELEPHONE_EVENT.value() {
            self.oversight
                .iter_mut()
                .for_each(|oversight| oversight.take_event(now, packet.payload));
            let format = self.format.dtmf_payload_type.ok_or(DropReason::PayloadType)?;
            let event = EventPayload::parse(packet.payload).ok_or(DropReason::Malformed)?;
            if self.mixer.as_mut().is_some_and(|mixer| !mixer.admits_event(now, sender)) {
                return Err(DropReason::Late);
            }
            let formats = EventFormats { event: format, audio: self.format.payload_type };
            return Ok(self.stream.push_peer_event(now, place, event, formats, &mut emit)?);
        }
        let codec = Codec::from_link_payload_type(payload_type).ok_or(DropReason::PayloadType)?;
        if packet.payload.len() > AUDIO_PAYLOAD_MAX {
            return Err(DropReason::Malformed);
        }
        if let Some(mixer) = &mut self.mixer {
            return Ok(mixer.push(sender, place, codec, packet.payload)?);
        }
        if let Some(oversight) = &mut self.oversight {
            oversight.take_packet(now, Side::Heard, codec, &packet);
        }
        let mut buffer;
        let payload = match codec.table_to(self.format.codec) {
            None => packet.payload,
            Some(table) => {
                buffer = [0; AUDIO_PAYLOAD_MAX];
                for (out, byte) in buffer.iter_mut().zip(packet.payload) {
                    *out = table[usize::from(*byte)];
                }
                buffer.get(..packet.payload.len()).ok_or(DropReason::Malformed)?
            }
        };
        Ok(self.stream.push_peer_audio(now, place, payload, self.format.payload_type, &mut emit)?)
    }
}
