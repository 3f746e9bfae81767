//! The phone's keys, as events, tones or signalling: told to the owner, and, where they came by signalling, played to the peers as
//! telephone-events (RFC 4733).
//!
//! Such a press stands in the phone's own stream, with its SSRC and clock and in place of its audio. So the
//! peers' relays, of whatever release, cannot tell it from one that the phone sent.

use super::{DropReason, MediaSession, Sink, Stir};
use crate::{
    commands::{Commands, Passage},
    dtmf::{Belongs, Digit, DtmfEvent, EventPayload},
    g711::Codec,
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
    /// It counts, but its packets do not go to the peers.
    Withheld,
    /// It came by signalling first.
    Twin,
}

/// A key that was signalled or held back, on its way to the peers.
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
        if owner.has_commands != self.commands.is_some() {
            self.commands = owner.has_commands.then(Commands::default);
        }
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
            if self.is_for_peers(now, digit) {
                self.play_key(digit, duration_ms);
            }
        }
    }

    fn play_key(&mut self, digit: Digit, duration_ms: u32) {
        let audience: Vec<_> = self.peers().map(|peer| peer.leg).collect();
        if !audience.is_empty() && self.playing.len() < KEYS_KEPT_MAX {
            let key = Playing { digit, duration_ms, audience, header: None, packets: 0 };
            self.playing.push_back(key);
        }
    }

    /// False for a key that is, or may become, part of an agent's command.
    fn is_for_peers(&mut self, now: MonotonicTime, digit: Digit) -> bool {
        let Some(commands) = &mut self.commands else { return true };
        let Passage { frees_star, passes } = commands.judge(now, digit);
        if frees_star {
            self.free_star();
        }
        passes
    }

    fn free_star(&mut self) {
        if !std::mem::take(&mut self.star_was_heard) {
            self.play_key(Digit::STAR, USUAL_MS);
        }
    }

    /// True while the phone's audio holds the tones of a command. Its star has passed before it could be known.
    pub(super) fn speaks_command(&self) -> bool {
        self.command_is_in_tones && self.commands.as_ref().is_some_and(Commands::is_open)
    }

    /// Listens for key tones in the phone's audio. A phone that has telephone-events is not listened to: that costs
    /// time, and the rest of a tone that it has cut out would count the key twice.
    pub(super) fn note_tones(&mut self, now: MonotonicTime, codec: Codec, packet: &RtpPacket<'_>) {
        if self.format.dtmf_payload_type.is_none() {
            let press = self.tones.get_or_insert_default().handle(now, codec, packet);
            self.count_tone(now, press);
        }
    }

    fn count_tone(&mut self, now: MonotonicTime, press: Option<DtmfEvent>) {
        if let Some(press) = press.filter(|it| !self.keys.is_twin(now, KeySource::Rtp, it.digit)) {
            self.count_key(press);
            let was_muted = self.speaks_command();
            if self.is_for_peers(now, press.digit) && was_muted {
                self.play_key(press.digit, press.duration_ms.min(SIGNALLED_KEY_MS_MAX));
            }
            self.command_is_in_tones = self.commands.as_ref().is_some_and(Commands::is_open);
            self.star_was_heard = self.command_is_in_tones && !was_muted;
        }
    }

    /// Takes a telephone-event of the phone, and corrects its timestamp for the peers.
    pub(super) fn note_key(
        &mut self,
        now: MonotonicTime,
        packet: &mut RtpPacket<'_>,
        sink: &mut impl Sink,
    ) -> Result<RtpPress, DropReason> {
        let payload = EventPayload::parse(packet.payload).ok_or(DropReason::Malformed)?;
        let header = packet.header;
        let digit = Digit::from_event(payload.event);
        let belongs = self.dtmf.judge(now, &header, payload);
        if let Belongs::ToPress(began) = belongs {
            packet.header.timestamp = began;
        }
        let begins = belongs == Belongs::ToNew;
        if begins {
            let is_twin = digit.is_some_and(|digit| self.keys.is_twin(now, KeySource::Rtp, digit));
            self.rtp_press = match digit {
                _ if is_twin => RtpPress::Twin,
                Some(digit) => self.begin_press(now, digit),
                None => RtpPress::Counts,
            };
        } else if let (Some(digit), RtpPress::Counts | RtpPress::Withheld) = (digit, self.rtp_press)
        {
            self.keys.still_held(now, digit);
            self.commands.iter_mut().for_each(|commands| commands.still_held(now));
        }
        let ended = if begins && self.rtp_press == RtpPress::Twin {
            self.dtmf.pass_over(now, &header, payload)
        } else {
            self.dtmf.handle(now, &header, payload)
        };
        if let Some(press) = ended {
            self.count_key(press);
            self.report_events(sink);
        }
        // The press before may have been part of a command.
        let is_doubtful = belongs == Belongs::ToEarlier && self.commands.is_some();
        Ok(if is_doubtful { RtpPress::Withheld } else { self.rtp_press })
    }

    fn begin_press(&mut self, now: MonotonicTime, digit: Digit) -> RtpPress {
        // The last key of a secret bridges the agent again, who would get the repeats of its end.
        if !self.is_for_peers(now, digit) || self.peers().next().is_none() {
            return RtpPress::Withheld;
        }
        if self.commands.is_none() || self.playing.is_empty() {
            return RtpPress::Counts;
        }
        // It must not overtake the star that was held back.
        self.play_key(digit, USUAL_MS);
        RtpPress::Withheld
    }

    pub(super) fn tick_keys(&mut self, now: MonotonicTime, sink: &mut impl Sink) {
        if let Some(press) = self.dtmf.handle_tick(now) {
            self.count_key(press);
        }
        let press = self.tones.as_mut().and_then(|tones| tones.handle_tick(now));
        self.count_tone(now, press);
        if self.commands.as_mut().is_some_and(|commands| commands.handle_tick(now)) {
            self.free_star();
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
        self.stir = Stir::Stirred;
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
