//! Keeps invariant E2 for an encrypted stream: no index is used twice under one key and SSRC.
//!
//! An SRTP index is the first sequence number plus the stream's own number, which never repeats under one SSRC
//! (`numbering.rs`). It remains to keep SSRCs apart. The owner's origin cannot do that, because descriptions are
//! repeated, so the stream draws each SSRC itself.
//!
//! Only a relay that restarts in place goes on with an SSRC. Its line lies above the old numbers only if it agrees
//! with the old process on the time of the beginning and on the length of packets. The first timestamp may be any
//! number, so it carries that agreement: it is the host's clock at the beginning, plus a hash of all the rest.

use super::{OutgoingStream, StreamOrigin, StreamRestarted, mix, numbering::Timeline};
use crate::{
    ids::{LegId, Ssrc},
    limits::{
        CONTINUED_TAKEOVERS_MAX, DRAWN_SEQUENCE_END, DRAWN_SSRCS_KNOWN_MAX, ELAPSED_OFF_US_MAX,
        ENCRYPTED_SKIP_MAX, FRAME_SAMPLES, FRAME_US, JOINABLE_FRAMES_MAX, SEQUENCE_AHEAD_MAX,
    },
    srtp::{Ciphers, MasterKey, Protocol},
    time::{MonotonicTime, RtpTime},
};

/// What an encrypted stream keeps from one SSRC to the next.
pub(super) struct Sealing {
    leg: LegId,
    /// Nothing is sent without them.
    ciphers: Option<Ciphers>,
    random: u64,
    /// The latest SSRC. The next is one random, odd step further, so none returns within 2^32 steps.
    ssrc: u32,
    drawn: u32,
    rtcp_index_next: u64,
}

impl Sealing {
    pub(super) fn ciphers(&self) -> Option<&Ciphers> {
        self.ciphers.as_ref()
    }

    /// The identity of a stream that begins now, with packets of so many samples.
    pub(super) fn draw(&mut self, now: MonotonicTime, samples: usize) -> StreamRestarted {
        self.ssrc = self.ssrc.wrapping_add(self.step());
        self.drawn = self.drawn.saturating_add(1);
        self.rtcp_index_next = 0;
        let ssrc = Ssrc(self.ssrc);
        let first_sequence = (mix(self.random ^ u64::from(ssrc.0)) % DRAWN_SEQUENCE_END) as u16;
        let stamp = self.stamp(ssrc, first_sequence, samples);
        let first_timestamp = RtpTime::new(stamp.wrapping_add(frames(now)));
        StreamRestarted { ssrc, first_sequence, first_timestamp }
    }

    fn step(&self) -> u32 {
        (self.random >> 32) as u32 | 1
    }

    fn stamp(&self, ssrc: Ssrc, first_sequence: u16, samples: usize) -> u32 {
        let key = self.ciphers().map_or(0, Ciphers::fingerprint);
        let facts = [self.leg.ordinal(), ssrc.0.into(), first_sequence.into(), samples as u64];
        facts.into_iter().fold(key, |hash, fact| mix(hash ^ fact)) as u32
    }

    /// The age of `origin` by this host's clock, if it was drawn here for this leg, key and length of packets.
    /// Otherwise the age comes out as a random number, and the owner's figure shows that.
    fn age_us(&self, now: MonotonicTime, origin: &StreamOrigin, samples: usize) -> Option<u64> {
        let stamp = self.stamp(origin.ssrc, origin.first_sequence, samples);
        let began = origin.first_timestamp.value().wrapping_sub(stamp);
        let whole_frames = u64::from(frames(now).wrapping_sub(began));
        let age_us = whole_frames * FRAME_US + now.as_micros() % FRAME_US;
        (age_us.abs_diff(origin.elapsed_us) <= ELAPSED_OFF_US_MAX).then_some(age_us)
    }
}

impl OutgoingStream {
    pub(super) fn sealed(
        now: MonotonicTime,
        origin: &StreamOrigin,
        sealing: Option<Box<Sealing>>,
    ) -> Self {
        let mut stream = Self { sealing, ..Self::new(now, origin) };
        if stream.sealing.is_some() {
            stream.numbering.skip_max = ENCRYPTED_SKIP_MAX;
        }
        stream
    }

    /// Seals every packet from now on, under an SSRC of its own.
    pub(crate) fn encrypt(
        &mut self,
        now: MonotonicTime,
        leg: LegId,
        key: Option<MasterKey>,
        random: u64,
    ) {
        let (ciphers, ssrc) = (key.map(Ciphers::new), random as u32);
        let sealing = Sealing { leg, ciphers, random, ssrc, drawn: 0, rtcp_index_next: 0 };
        self.sealing = Some(Box::new(sealing));
        self.restart(now);
    }

    /// Goes on with the stream of an earlier process in place of the one just drawn, if that is safe. Nothing has
    /// been sent yet.
    pub(crate) fn resume(&mut self, now: MonotonicTime, origin: &StreamOrigin) {
        let samples = self.packet_samples();
        let Some(sealing) = &mut self.sealing else { return };
        let Some(elapsed_us) = sealing.age_us(now, origin, samples) else { return };
        if !(1..=CONTINUED_TAKEOVERS_MAX).contains(&origin.takeovers) {
            return;
        }
        (sealing.ssrc, sealing.drawn) = (origin.ssrc.0, 0);
        let (sealing, packing) = (self.sealing.take(), self.packing.take());
        let origin = StreamOrigin { elapsed_us, ..*origin };
        *self = Self { packing, ..Self::sealed(now, &origin, sealing) };
    }

    pub(crate) fn key(&self) -> Option<&MasterKey> {
        self.sealing.as_ref()?.ciphers().map(Ciphers::key)
    }

    /// Takes the sending key. Receivers disagree on whether the rollover counter survives a change of key, and
    /// all agree that a new SSRC begins at 0.
    pub(crate) fn set_key(&mut self, now: MonotonicTime, key: MasterKey) {
        if self.key() != Some(&key)
            && let Some(sealing) = &mut self.sealing
        {
            sealing.ciphers = Some(Ciphers::new(key));
            self.restart(now);
        }
    }

    /// True while the stream is encrypted and has no key.
    pub(crate) fn lacks_key(&self) -> bool {
        self.sealing.as_ref().is_some_and(|sealing| sealing.ciphers.is_none())
    }

    /// True when this encrypted stream has had `ssrc` lately.
    pub(crate) fn has_had(&self, ssrc: Ssrc) -> bool {
        let Some(sealing) = &self.sealing else { return false };
        let before = |steps: u32| sealing.ssrc.wrapping_sub(steps.wrapping_mul(sealing.step()));
        (0..=sealing.drawn.min(DRAWN_SSRCS_KNOWN_MAX)).any(|steps| before(steps) == ssrc.0)
    }

    /// Begins anew unless a receiver that has heard nothing of the stream can still assume rollover counter 0.
    pub(crate) fn make_joinable(&mut self, now: MonotonicTime) {
        if !is_joinable(self.numbering.line(), now) {
            self.restart(now);
        }
    }

    /// An RTCP packet as it leaves: sealed into `buffer` if the stream is encrypted. The index follows the line,
    /// so that it jumps with each takeover.
    pub(crate) fn protect_rtcp<'a>(
        &mut self,
        now: MonotonicTime,
        packet: &'a [u8],
        buffer: &'a mut [u8],
    ) -> Option<&'a [u8]> {
        let Some(sealing) = &mut self.sealing else { return Some(packet) };
        let index = sealing.rtcp_index_next.max(self.numbering.line().index(now));
        sealing.rtcp_index_next = index + 1;
        sealing.ciphers()?.seal(Protocol::Rtcp, index, packet, buffer)
    }

    /// True when an encrypted stream must begin anew, although its numbers could go on.
    pub(super) fn needs_new_ssrc(&self, now: MonotonicTime) -> bool {
        if self.sealing.is_none() {
            return false;
        }
        let line = self.numbering.line();
        let is_unheard = self.counts.packets == 0 && line.takeovers() == 0;
        // Key presses and gaps make long packets outrun the line, into numbers that a takeover would use. Half of
        // the bound is left for the packets that one input brings.
        let bound = line.index(now) + SEQUENCE_AHEAD_MAX / 2;
        (is_unheard && !is_joinable(line, now))
            || self.packing.as_ref().is_some_and(|packing| packing.has_passed(bound))
    }

    pub(super) fn packet_samples(&self) -> usize {
        self.packing.as_ref().map_or(FRAME_SAMPLES, |packing| packing.samples())
    }
}

fn is_joinable(line: &Timeline, now: MonotonicTime) -> bool {
    line.index(now) <= JOINABLE_FRAMES_MAX
}

/// The host's clock in frames. It wraps after 994 days.
fn frames(now: MonotonicTime) -> u32 {
    (now.as_micros() / FRAME_US) as u32
}
