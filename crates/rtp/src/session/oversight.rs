//! What leaves a caller's leg besides the conversation: its recording, and the mix that supervisors hear.
//!
//! Both come from this one session, so one description stops both for a pause.

use super::{MediaSession, Output, Peer, Sink};
use crate::{
    capture::{Capture, CaptureDescription, CaptureState, CapturedPiece, Side, Stamped},
    dtmf::{Digit, EventPayload},
    g711::Codec,
    ids::{LegId, PayloadType, Ssrc},
    limits::{CATCH_UP_FRAMES_MAX, FRAME_SAMPLES, FRAME_US, RTP_PACKET_MAX},
    mixer::Mixer,
    packet::{self, RtpPacket, outgoing_header},
    pause::{PauseDescription, PauseKeeper},
    sounds::Frame,
    stream::PeerPacket,
    time::{MonotonicTime, RtpTime},
};

/// Who gets a leg's audio in one direction only.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OversightDescription {
    pub capture: Option<CaptureDescription>,
    /// They get the mix of what the phone says and hears. Nothing is taken from them.
    pub listeners: Vec<Peer>,
    /// The peers that the phone hears, and that must not hear it.
    pub one_way: Vec<LegId>,
    /// The supervisors among the peers who hear the phone.
    pub joined: Vec<LegId>,
    pub pause: Option<PauseDescription>,
}

impl OversightDescription {
    fn paused(mut self) -> Self {
        self.capture.iter_mut().for_each(|capture| capture.state = CaptureState::Paused);
        self.listeners.clear();
        self.one_way.append(&mut self.joined);
        self
    }
}

#[derive(Default)]
pub(super) struct Oversight {
    capture: Option<Capture>,
    captured: Vec<CapturedPiece>,
    tap: Option<Tap>,
    one_way: Vec<LegId>,
    pauses: PauseKeeper,
    /// What the owner wants while a pause overrules it.
    overruled: Option<OversightDescription>,
    /// Frames that the relay has played by itself.
    frames: u32,
}

/// The mix for listeners.
struct Tap {
    listeners: Vec<Peer>,
    mixer: Mixer<Side>,
    /// Counts frames of the relay's clock, so that the stream goes on in its place after a pause.
    next_frame: u64,
}

impl Oversight {
    fn take(&mut self, now: MonotonicTime, side: Side, audio: Stamped<'_>) {
        if let Some(capture) = &mut self.capture {
            capture.take(now, side, audio);
        }
        if let Some(tap) = &mut self.tap {
            let Stamped { ssrc, sequence, timestamp, codec, payload, .. } = audio;
            // A packet that is too late for the mix has still reached the phone.
            tap.mixer.push(side, PeerPacket { ssrc, sequence, timestamp }, codec, payload).ok();
        }
    }

    /// Takes an audio packet of the phone, or of its only peer.
    pub(super) fn take_packet(
        &mut self,
        now: MonotonicTime,
        side: Side,
        codec: Codec,
        packet: &RtpPacket<'_>,
    ) {
        let (header, payload) = (packet.header, packet.payload);
        let (ssrc, sequence, timestamp) = (header.ssrc, header.sequence, header.timestamp);
        if !payload.is_empty() {
            self.capture.iter_mut().for_each(Capture::hears_a_phone);
            self.take(
                now,
                side,
                Stamped { ssrc, sequence, timestamp, begins_spurt: header.marker, codec, payload },
            );
        }
    }

    /// Takes a frame that the relay has played to the phone.
    pub(super) fn take_frame(&mut self, now: MonotonicTime, codec: Codec, frame: &Frame) {
        self.frames = self.frames.wrapping_add(1);
        let timestamp = RtpTime::new(self.frames.wrapping_mul(FRAME_SAMPLES as u32));
        // These numbers do not advance while a peer is heard, so any frame may be the first after a silence.
        let (ssrc, sequence, begins_spurt) = (Ssrc(0), self.frames as u16, true);
        self.take(
            now,
            Side::Heard,
            Stamped { ssrc, sequence, timestamp, begins_spurt, codec, payload: frame },
        );
    }

    /// Notes a telephone-event of the phone or of a peer.
    pub(super) fn take_event(&mut self, now: MonotonicTime, payload: &[u8]) {
        let key = EventPayload::parse(payload).and_then(|payload| Digit::from_event(payload.event));
        self.capture.iter_mut().for_each(|capture| capture.hears_a_key(now, key));
    }

    pub(super) fn is_one_way(&self, peer: LegId) -> bool {
        self.one_way.contains(&peer)
    }
}

impl MediaSession {
    /// The pieces of the recording that are complete. Call this after a tick, a description and the end.
    pub fn take_captured(&mut self) -> Vec<CapturedPiece> {
        self.oversight
            .as_mut()
            .map(|oversight| std::mem::take(&mut oversight.captured))
            .unwrap_or_default()
    }

    pub(super) fn follow_oversight(&mut self, now: MonotonicTime, wanted: OversightDescription) {
        if self.oversight.is_none() && wanted == OversightDescription::default() {
            return;
        }
        let Oversight { capture, captured, tap, one_way, pauses, overruled, .. } =
            &mut **self.oversight.get_or_insert_default();
        pauses.follow(now, wanted.pause);
        *overruled = pauses.overrules(now).then(|| wanted.clone());
        let wanted = if overruled.is_some() { wanted.paused() } else { wanted };
        let recording = wanted.capture.as_ref().map(|wanted| wanted.recording);
        if let Some(ended) = capture.take_if(|capture| Some(capture.recording()) != recording) {
            ended.end(now, captured);
        }
        match (capture.as_mut(), wanted.capture) {
            (Some(running), Some(wanted)) => running.follow(now, wanted, captured),
            (_, wanted) => *capture = wanted.map(|wanted| Capture::new(now, wanted)),
        }
        *one_way = wanted.one_way;
        let listeners = wanted.listeners;
        *tap = match tap.take() {
            _ if listeners.is_empty() => None,
            Some(running) => Some(Tap { listeners, ..running }),
            None => Some(Tap {
                listeners,
                mixer: Mixer::default(),
                next_frame: now.as_micros() / FRAME_US,
            }),
        };
    }

    pub(super) fn tick_oversight(&mut self, now: MonotonicTime, sink: &mut impl Sink) {
        if let Some(Oversight { pauses, overruled, .. }) = self.oversight.as_deref_mut()
            && let Some(wanted) = overruled.take_if(|_| !pauses.overrules(now))
        {
            self.follow_oversight(now, wanted);
        }
        let Some(Oversight { capture, captured, tap, .. }) = self.oversight.as_deref_mut() else {
            return;
        };
        if let Some(capture) = capture {
            capture.handle_tick(now, captured);
        }
        let Some(tap) = tap else { return };
        let due = now.as_micros() / FRAME_US;
        let first = tap.next_frame.max((due + 1).saturating_sub(CATCH_UP_FRAMES_MAX.into()));
        let (tag, mut buffer) = (Ssrc(self.leg.tag()), [0; RTP_PACKET_MAX]);
        for number in first..=due {
            let Some(frame) = tap.mixer.next_frame(Codec::Pcmu) else { continue };
            let timestamp = RtpTime::new((number * FRAME_SAMPLES as u64) as u32);
            let header = outgoing_header(PayloadType::PCMU, false, number as u16, timestamp, tag);
            let Some(len) = packet::write(&header, Some(tag), &frame, &mut buffer) else {
                continue;
            };
            for peer in &tap.listeners {
                sink.put(Output::ToPeer { peer, packet: &buffer[..len] });
            }
        }
        tap.next_frame = tap.next_frame.max(due + 1);
    }
}
