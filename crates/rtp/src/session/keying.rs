//! The phone's keys: told to the owner, and, where they came by signalling, played to the peers as
//! telephone-events (RFC 4733).
//!
//! Such a press stands in the phone's own stream, with its SSRC and clock and in place of its audio. So the
//! peers' relays, of whatever release, cannot tell it from one that the phone sent.

use super::{DropReason, MediaSession, Sink};
use crate::{
    dtmf::{Digit, DtmfEvent, EventPayload},
    ids::{LegId, PayloadType, Ssrc},
    keys::{KeySource, KeysDescription},
    limits::{FRAME_MS, KEYS_KEPT_MAX, SAMPLES_PER_MS, SIGNALLED_KEY_MS_MAX, SIGNALLED_KEY_MS_MIN},
    packet::{RtpHeader, RtpPacket, outgoing_header},
    time::{MonotonicTime, RtpTime, samples_in_micros},
};

/// For a key whose length was not said.
const USUAL_MS: u32 = 160;
/// RFC 4733 section 2.5.1.4.
const END_PACKETS: u32 = 3;
/// In -dBm0.
const VOLUME: u8 = 10;

/// The phone's last audio packet.
#[derive(Clone, Copy)]
pub(super) struct Spoken {
    pub(super) header: RtpHeader,
    pub(super) samples: u16,
    pub(super) at: MonotonicTime,
}

/// Whether the press that comes by RTP counts.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum RtpPress {
    Counts,
    /// It came by signalling first.
    Twin,
}

/// A signalled key on its way to the peers.
pub(super) struct Playing {
    digit: Digit,
    duration_ms: u32,
    /// The peers when it was pressed: who is bridged later must not hear it.
    audience: Vec<LegId>,
    /// Of all its packets, once the first has left.
    header: Option<RtpHeader>,
    packets: u32,
}

impl MediaSession {
    pub(super) fn describe_keys(&mut self, now: MonotonicTime, owner: &KeysDescription) {
        self.keys.follow(owner);
        for key in &owner.signalled {
            if !self.keys.takes(key) || self.keys.is_twin(now, KeySource::Signalling, key.digit) {
                continue;
            }
            let duration_ms = match key.duration_ms {
                0 => USUAL_MS,
                said => said.clamp(SIGNALLED_KEY_MS_MIN, SIGNALLED_KEY_MS_MAX),
            };
            let digit = key.digit;
            self.count_key(DtmfEvent { digit, duration_ms });
            let audience: Vec<_> = self.peers().map(|peer| peer.leg).collect();
            if !audience.is_empty() && self.playing.len() < KEYS_KEPT_MAX {
                let key = Playing { digit, duration_ms, audience, header: None, packets: 0 };
                self.playing.push_back(key);
            }
        }
    }

    /// Takes a telephone-event of the phone.
    pub(super) fn note_key(
        &mut self,
        now: MonotonicTime,
        packet: &RtpPacket<'_>,
        sink: &mut impl Sink,
    ) -> Result<RtpPress, DropReason> {
        let payload = EventPayload::parse(packet.payload).ok_or(DropReason::Malformed)?;
        let RtpHeader { ssrc, timestamp, .. } = packet.header;
        let digit = Digit::from_event(payload.event);
        let begins = self.dtmf.is_new_press(ssrc, timestamp, payload);
        if begins {
            let is_twin = digit.is_some_and(|digit| self.keys.is_twin(now, KeySource::Rtp, digit));
            self.rtp_press = if is_twin { RtpPress::Twin } else { RtpPress::Counts };
        } else if let (Some(digit), RtpPress::Counts) = (digit, self.rtp_press) {
            self.keys.still_held(now, digit);
        }
        let ended = if begins && self.rtp_press == RtpPress::Twin {
            self.dtmf.pass_over(now, ssrc, timestamp, payload)
        } else {
            self.dtmf.handle(now, ssrc, timestamp, payload)
        };
        if let Some(press) = ended {
            self.count_key(press);
            self.report_events(sink);
        }
        Ok(self.rtp_press)
    }

    pub(super) fn tick_keys(&mut self, now: MonotonicTime, sink: &mut impl Sink) {
        if let Some(press) = self.dtmf.handle_tick(now) {
            self.count_key(press);
        }
        self.report_events(sink);
        let Some(mut key) = self.playing.pop_front() else { return };
        let header = *key.header.get_or_insert_with(|| self.header_at(now));
        let event = key.next_packet();
        let hears = |leg| key.audience.contains(&leg);
        self.send_to_peers(&header, &event.encode(), hears, sink);
        if !key.is_over() {
            self.playing.push_front(key);
        }
    }

    fn count_key(&mut self, press: DtmfEvent) {
        self.keys.count(press);
        if let Some(player) = &mut self.player {
            player.key_pressed();
        }
    }

    /// True while a signalled key stands in place of the phone's audio.
    pub(super) fn plays_key(&self) -> bool {
        self.playing.front().is_some_and(|key| key.header.is_some())
    }

    /// The header of a telephone-event that the phone would begin now.
    fn header_at(&self, now: MonotonicTime) -> RtpHeader {
        let (ssrc, sequence, timestamp) = match self.spoken {
            Some(Spoken { header, samples, at }) => {
                let since = samples_in_micros(now.micros_since(at)).max(samples.into());
                (header.ssrc, header.sequence, header.timestamp.wrapping_add(since))
            }
            None => {
                let clock = RtpTime::default().wrapping_add(samples_in_micros(now.as_micros()));
                (Ssrc(self.leg.tag()), 0, clock)
            }
        };
        outgoing_header(PayloadType::TELEPHONE_EVENT, false, sequence, timestamp, ssrc)
    }
}

impl Playing {
    fn next_packet(&mut self) -> EventPayload {
        self.packets += 1;
        let held_ms = self.duration_ms.min(self.packets * FRAME_MS);
        EventPayload {
            event: self.digit.event(),
            end: held_ms == self.duration_ms,
            volume: VOLUME,
            duration: (held_ms * SAMPLES_PER_MS) as u16,
        }
    }

    fn is_over(&self) -> bool {
        self.packets + 1 >= self.duration_ms.div_ceil(FRAME_MS) + END_PACKETS
    }
}
