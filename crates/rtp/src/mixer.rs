//! Sums what several peers say into one frame every 20 ms.
//!
//! Each peer has a lane: a small jitter buffer in that peer's own time. The listener's tick reads all
//! lanes, and what has not come by then is silence, so nobody waits for anybody. A lane lengthens its
//! delay when packets come too late, and shortens it when they have been early for a while.
//!
//! What does not live here: who may be heard ([`crate::session`]), and numbering ([`crate::stream`]).

use crate::{
    g711::Codec,
    ids::{LegId, Ssrc},
    limits::{
        FRAME_SAMPLES, MAX_MISORDER, MIX_BUFFER_SAMPLES, MIX_MARGIN_SAMPLES, MIX_REVIEW_FRAMES,
        MIX_YIELDED_FRAMES_MAX, SOURCE_SILENT_US,
    },
    sounds::Frame,
    stream::{PeerPacket, PushRefused},
    time::{MonotonicTime, RtpTime},
};

/// The mix for one listener.
pub(crate) struct Mixer<Speaker = LegId> {
    lanes: Vec<Lane<Speaker>>,
    /// Whose telephone-events pass, and when the last one did.
    keys_from: Option<(Speaker, MonotonicTime)>,
    /// Frames whose packet numbers went to telephone-events.
    yielded: u32,
}

struct Lane<Speaker> {
    speaker: Speaker,
    ssrc: Ssrc,
    newest_sequence: u16,
    /// The peer's timestamp of the sample at `head`, which is played next.
    next: RtpTime,
    head: usize,
    /// Zero wherever nothing waits.
    ring: Box<[i16; MIX_BUFFER_SAMPLES]>,
    /// By how many samples the most pressed packet since the last review was early.
    least_early: Option<usize>,
    frames_since_review: u32,
}

impl<Speaker> Default for Mixer<Speaker> {
    fn default() -> Self {
        Self { lanes: Vec::new(), keys_from: None, yielded: 0 }
    }
}

impl<Speaker: Copy + PartialEq> Mixer<Speaker> {
    /// Forgets everybody else, with what they said and was not played yet.
    pub(crate) fn keep_only(&mut self, is_named: impl Fn(Speaker) -> bool) {
        self.lanes.retain(|lane| is_named(lane.speaker));
    }

    /// Takes audio of a peer that the listener names.
    pub(crate) fn push(
        &mut self,
        from: Speaker,
        packet: PeerPacket,
        codec: Codec,
        payload: &[u8],
    ) -> Result<(), PushRefused> {
        if let Some(lane) = self.lanes.iter_mut().find(|lane| lane.speaker == from) {
            return lane.push(packet, codec, payload);
        }
        let mut lane = Lane::new(from, packet);
        let pushed = lane.push(packet, codec, payload);
        self.lanes.push(lane);
        pushed
    }

    /// Whether a telephone-event of this peer may pass. A stream carries one press at a time, so whoever presses
    /// first keeps the others out.
    pub(crate) fn admits_event(&mut self, now: MonotonicTime, from: Speaker) -> bool {
        let is_taken = self
            .keys_from
            .is_some_and(|(leg, at)| leg != from && now.micros_since(at) < SOURCE_SILENT_US);
        if !is_taken {
            self.keys_from = Some((from, now));
            self.yielded = (self.yielded + 1).min(MIX_YIELDED_FRAMES_MAX);
        }
        !is_taken
    }

    /// The next 20 ms; `None` when a telephone-event took their place, so that numbers keep pace with time.
    pub(crate) fn next_frame(&mut self, codec: Codec) -> Option<Frame> {
        let mut sum = [0; FRAME_SAMPLES];
        for lane in &mut self.lanes {
            lane.add_to(&mut sum);
        }
        if self.yielded > 0 {
            self.yielded -= 1;
            return None;
        }
        Some(sum.map(|sample| codec.encode(sample.clamp(i16::MIN.into(), i16::MAX.into()) as i16)))
    }
}

impl<Speaker> Lane<Speaker> {
    fn new(speaker: Speaker, first: PeerPacket) -> Self {
        Self {
            speaker,
            ssrc: first.ssrc,
            newest_sequence: first.sequence,
            next: first.timestamp.wrapping_add(-(MIX_MARGIN_SAMPLES as i64)),
            head: 0,
            ring: Box::new([0; MIX_BUFFER_SAMPLES]),
            least_early: None,
            frames_since_review: 0,
        }
    }

    fn push(
        &mut self,
        packet: PeerPacket,
        codec: Codec,
        payload: &[u8],
    ) -> Result<(), PushRefused> {
        let is_same = packet.ssrc == self.ssrc;
        let is_old = u64::from(self.newest_sequence.wrapping_sub(packet.sequence)) < MAX_MISORDER;
        let place = usize::try_from(packet.timestamp.samples_since(self.next)).ok();
        let early = match place.filter(|at| is_same && at + payload.len() <= MIX_BUFFER_SAMPLES) {
            Some(early) => early,
            None if is_same && is_old => return Err(PushRefused::Late),
            None => self.begin_anew(packet),
        };
        if !is_old {
            self.newest_sequence = packet.sequence;
        }
        self.least_early = Some(self.least_early.map_or(early, |least| least.min(early)));
        for (sample, byte) in self.ring_from(early).zip(payload) {
            *sample = codec.decode(*byte);
        }
        Ok(())
    }

    /// Follows a peer whose newest packet does not fit: its way got longer, or its clock jumped. Returns the packet's place.
    fn begin_anew(&mut self, packet: PeerPacket) -> usize {
        self.ring.fill(0);
        self.ssrc = packet.ssrc;
        self.newest_sequence = packet.sequence;
        self.next = packet.timestamp.wrapping_add(-(MIX_MARGIN_SAMPLES as i64));
        MIX_MARGIN_SAMPLES
    }

    fn add_to(&mut self, sum: &mut [i32; FRAME_SAMPLES]) {
        for (total, sample) in sum.iter_mut().zip(self.ring_from(0)) {
            *total += i32::from(*sample);
        }
        self.advance(FRAME_SAMPLES);
        self.frames_since_review += 1;
        if self.frames_since_review >= MIX_REVIEW_FRAMES {
            self.frames_since_review = 0;
            let spare = self.least_early.take().unwrap_or(0).saturating_sub(MIX_MARGIN_SAMPLES);
            // One frame is the swing between the peer's packets and the listener's ticks.
            if spare > FRAME_SAMPLES {
                self.advance(spare);
            }
        }
    }

    fn advance(&mut self, samples: usize) {
        self.ring_from(0).take(samples).for_each(|sample| *sample = 0);
        self.head = (self.head + samples) % MIX_BUFFER_SAMPLES;
        self.next = self.next.wrapping_add(samples as i64);
    }

    /// Once around the ring, beginning `offset` samples behind the one that is played next.
    fn ring_from(&mut self, offset: usize) -> impl Iterator<Item = &mut i16> {
        let (before, behind) = self.ring.split_at_mut((self.head + offset) % MIX_BUFFER_SAMPLES);
        behind.iter_mut().chain(before)
    }
}
