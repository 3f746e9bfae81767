//! Repacks the stream's 20 ms frames for peers that ask for longer packets (`a=ptime`).
//!
//! Frames keep their numbers, and a packet's number is derived from its first frame. So a relay that takes
//! over still starts above every number sent (invariant M1), whatever the packet length.

use crate::limits::{FRAME_MS, FRAME_SAMPLES, PACKET_MS_MAX, SAMPLES_PER_MS};

/// Samples in the longest packet.
pub(super) const PACKET_SAMPLES_MAX: usize = (PACKET_MS_MAX * SAMPLES_PER_MS) as usize;

/// A packet that is to be sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Packed {
    pub(super) number: u64,
    /// In the stream's time.
    pub(super) start: i64,
}

/// Collects frames until a packet is full.
#[derive(Debug, Clone)]
pub(super) struct Packing {
    /// Samples in one packet; that of a frame: each is sent as it comes.
    samples: usize,
    next: u64,
    start: i64,
    len: usize,
    collected: [u8; PACKET_SAMPLES_MAX],
}

impl Packing {
    /// Packets as long as a peer wishes, in steps of 10 ms, and never shorter than a frame.
    pub(super) fn of(packet_ms: u32) -> Self {
        let ms = (packet_ms / 10 * 10).clamp(FRAME_MS, PACKET_MS_MAX);
        let samples = (ms * SAMPLES_PER_MS) as usize;
        Self { samples, next: 0, start: 0, len: 0, collected: [0; PACKET_SAMPLES_MAX] }
    }

    /// The same for another stream.
    pub(super) fn anew(&self) -> Self {
        Self { next: 0, start: 0, len: 0, ..self.clone() }
    }

    pub(super) fn is_as_long_as(&self, other: &Self) -> bool {
        self.samples == other.samples
    }

    /// True when frames are sent as they are.
    pub(super) fn is_idle(&self) -> bool {
        self.samples == FRAME_SAMPLES
    }

    pub(super) fn samples(&self) -> usize {
        self.samples
    }

    /// True when the next packet's number lies beyond that of the frame `index`.
    pub(super) fn has_passed(&self, index: u64) -> bool {
        self.next > self.number_of(index)
    }

    fn number_of(&self, index: u64) -> u64 {
        index * FRAME_SAMPLES as u64 / self.samples as u64
    }

    /// Takes a frame, or a part of one, and emits what is full. What does not follow upon the frame before ends the packet there;
    /// what comes late is left out, as it belongs into a packet that has gone.
    pub(super) fn push(
        &mut self,
        index: u64,
        start: i64,
        payload: &[u8],
        emit: &mut impl FnMut(Packed, &[u8]),
    ) {
        let end = self.start + self.len as i64;
        if self.len > 0 && start < end {
            return;
        }
        if self.len > 0 && start > end {
            self.flush(emit);
        }
        if self.len == 0 {
            self.start = start;
            self.next = self.next.max(self.number_of(index));
        }
        let mut rest = payload;
        while !rest.is_empty() {
            let (piece, behind) = rest.split_at(rest.len().min(self.samples - self.len));
            if let Some(room) = self.collected.get_mut(self.len..self.len + piece.len()) {
                room.copy_from_slice(piece);
            }
            self.len += piece.len();
            rest = behind;
            if self.len == self.samples {
                self.flush(emit);
            }
        }
    }

    /// Emits what was collected.
    pub(super) fn flush(&mut self, emit: &mut impl FnMut(Packed, &[u8])) {
        if self.len == 0 {
            return;
        }
        let packed = Packed { number: self.next, start: self.start };
        emit(packed, self.collected.get(..self.len).unwrap_or_default());
        self.next += 1;
        self.start += self.len as i64;
        self.len = 0;
    }

    /// A number for a telephone-event. `None` when it may be left out: one of many that say the same, while the stream is ahead.
    pub(super) fn event(&mut self, index: u64, must: bool) -> Option<u64> {
        let due = self.number_of(index);
        if due < self.next && !must {
            return None;
        }
        let number = self.next.max(due);
        self.next = number + 1;
        Some(number)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FRAME: i64 = FRAME_SAMPLES as i64;

    /// Number, start, length.
    fn run(packing: &mut Packing, frames: &[(u64, i64)]) -> Vec<(u64, i64, usize)> {
        let mut sent = Vec::new();
        for (index, start) in frames {
            let emit = &mut |packed: Packed, payload: &[u8]| {
                sent.push((packed.number, packed.start, payload.len()));
            };
            packing.push(*index, *start, &[1; FRAME_SAMPLES], emit);
        }
        sent
    }

    // Goal: an unbroken stream gives packets of the wished length, numbered one by one, that never drift from the frames.
    #[test]
    fn packets_follow_the_frames() {
        for (wish, ms) in [(10, 20), (20, 20), (30, 30), (35, 30), (40, 40), (60, 60), (100, 60)] {
            for first in [0_u64, 7, 10_000] {
                let mut packing = Packing::of(wish);
                assert_eq!(packing.is_idle(), ms == 20);
                let frames: Vec<_> =
                    (first..first + 3_000).map(|i| (i, i as i64 * FRAME)).collect();
                let sent = run(&mut packing, &frames);
                let samples = ms as usize * 8;
                assert!(sent.iter().all(|(_, _, len)| *len == samples));
                assert!(sent.windows(2).all(|w| w[1].0 == w[0].0 + 1));
                assert!(sent.windows(2).all(|w| w[1].1 == w[0].1 + samples as i64));
                let (number, start, _) = sent[sent.len() - 1];
                let line = start as u64 / samples as u64;
                assert!(number.abs_diff(line) <= 1, "{wish}: {number} at {line}");
            }
        }
    }

    // Goal: a gap ends the packet, a late frame is left out, and no number is used twice.
    #[test]
    fn gaps_and_late_frames() {
        let mut packing = Packing::of(30);
        let frames = [(0, 0), (3, 3 * FRAME), (2, 2 * FRAME), (4, 4 * FRAME), (5, 5 * FRAME)];
        let sent = run(&mut packing, &frames);
        assert_eq!(sent, [(0, 0, 160), (2, 480, 240), (3, 720, 240)]);
    }

    // Goal: key presses of any number leave the stream near its frames: what repeats itself is left out.
    #[test]
    fn events_do_not_run_ahead() {
        let mut packing = Packing::of(60);
        let mut last = None;
        for index in 0..10_000_u64 {
            let must = index % 10 >= 7;
            let number = packing.event(index, must);
            assert!(number.is_some() || !must);
            assert!(number.is_none() || number > last);
            last = number.or(last);
        }
        let ahead = last.unwrap_or_default().saturating_sub(10_000 / 3);
        assert!(ahead < 10, "{ahead}");
    }
}
