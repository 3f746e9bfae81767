//! A phone's audio, put in order by its timestamps, cut into numbered parts and kept until the owner has dealt with
//! them.

use std::{
    collections::VecDeque,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use crate::{
    g711::Codec,
    ids::Ssrc,
    limits::{
        RECORDED_KEPT_MS_MAX, RECORDED_PART_MS, RECORDED_REORDER_MS, RECORDING_QUIET_US,
        RECORDING_UNSPOKEN_US, SAMPLES_PER_MS, SPEECH_LEVEL, TIMESTAMP_AHEAD_MAX,
        TIMESTAMP_BEHIND_MAX,
    },
    packet::RtpPacket,
    play::Audio,
    time::{MonotonicTime, RtpTime, samples_in_micros},
};

const PART_SAMPLES: usize = (RECORDED_PART_MS * SAMPLES_PER_MS) as usize;
const REORDER_SAMPLES: usize = (RECORDED_REORDER_MS * SAMPLES_PER_MS) as usize;
const KEPT_SAMPLES_MAX: usize = (RECORDED_KEPT_MS_MAX * SAMPLES_PER_MS) as usize;

/// A part of a recording, as the owner is told of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordedPart {
    /// From 1, rising within a leg.
    pub number: u64,
    pub audio: Audio,
}

/// What the owner says about a leg's recordings.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RecordedDescription {
    /// It has dealt with the parts up to this number.
    pub done: u64,
    /// New parts get higher numbers.
    pub numbered: u64,
}

/// The memory that all sessions of a relay share for the parts that they keep.
#[derive(Debug)]
pub struct RecordingMemory {
    free_bytes: AtomicUsize,
}

impl RecordingMemory {
    pub const fn new(bytes: usize) -> Self {
        Self { free_bytes: AtomicUsize::new(bytes) }
    }

    fn take(&self, bytes: usize) -> bool {
        let mut free = self.free_bytes.load(Ordering::Relaxed);
        while let Some(rest) = free.checked_sub(bytes) {
            match self.free_bytes.compare_exchange(free, rest, Ordering::Relaxed, Ordering::Relaxed)
            {
                Ok(_) => return true,
                Err(changed) => free = changed,
            }
        }
        false
    }

    fn give_back(&self, bytes: usize) {
        self.free_bytes.fetch_add(bytes, Ordering::Relaxed);
    }
}

/// Whether a recording is to go on.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Taking {
    GoesOn,
    Over,
}

/// The recordings of one leg.
pub(crate) struct Recorder {
    take: Option<Take>,
    parts: Parts,
}

/// The recording under way. Positions count samples from its beginning.
struct Take {
    began: MonotonicTime,
    samples_max: i64,
    /// Position of the first sample of `open`.
    cut: i64,
    /// What is in no part yet.
    open: Vec<u8>,
    /// A timestamp of the phone, and its position.
    anchor: Option<(Ssrc, RtpTime, i64)>,
    heard_at: MonotonicTime,
    spoke_at: Option<MonotonicTime>,
    /// `Over` once a part found no room.
    taking: Taking,
}

struct Parts {
    numbered: u64,
    reported: u64,
    kept: VecDeque<RecordedPart>,
    kept_samples: usize,
    memory: Arc<RecordingMemory>,
}

impl Recorder {
    pub(crate) fn new(memory: Arc<RecordingMemory>) -> Self {
        let kept = VecDeque::new();
        Self {
            take: None,
            parts: Parts { numbered: 0, reported: 0, kept, kept_samples: 0, memory },
        }
    }

    /// Follows the owner's counts.
    pub(crate) fn follow(&mut self, owner: RecordedDescription) {
        let parts = &mut self.parts;
        parts.numbered = parts.numbered.max(owner.numbered).max(owner.done);
        while let Some(part) = parts.kept.pop_front_if(|part| part.number <= owner.done) {
            parts.kept_samples -= part.audio.samples().len();
            parts.memory.give_back(part.audio.samples().len());
        }
    }

    /// Begins a recording of at most `ms`, or goes on with it. To be called for each frame.
    pub(crate) fn run(&mut self, now: MonotonicTime, ms: u32) -> Taking {
        let take = self.take.get_or_insert_with(|| Take::new(now, ms));
        // A phone that suppresses silence sends nothing that would complete the part.
        if now.micros_since(take.heard_at) >= u64::from(RECORDED_PART_MS) * 1_000 {
            take.cut_down_to(0, &mut self.parts);
        }
        let is_quiet = match take.spoke_at {
            Some(at) => now.micros_since(at) >= RECORDING_QUIET_US,
            None => now.micros_since(take.began) >= RECORDING_UNSPOKEN_US,
        };
        if is_quiet { Taking::Over } else { take.taking }
    }

    /// Takes an audio packet of the phone, if a recording is under way.
    pub(crate) fn hear(&mut self, now: MonotonicTime, codec: Codec, packet: &RtpPacket<'_>) {
        if let Some(take) = self.take.as_mut().filter(|take| take.taking == Taking::GoesOn) {
            take.hear(now, codec, packet);
            take.cut_down_to(PART_SAMPLES + REORDER_SAMPLES, &mut self.parts);
        }
    }

    /// Ends the recording under way; its rest becomes a part.
    pub(crate) fn finish(&mut self) {
        if let Some(mut take) = self.take.take() {
            take.cut_down_to(0, &mut self.parts);
        }
    }

    /// Hands out, in order, what the owner has not been told.
    pub(crate) fn report(&mut self, tell: impl FnMut(RecordedPart)) {
        let parts = &mut self.parts;
        if parts.reported != parts.numbered {
            parts.kept.iter().filter(|part| part.number > parts.reported).cloned().for_each(tell);
            parts.reported = parts.numbered;
        }
    }

    pub(crate) fn report_again(&mut self) {
        self.parts.reported = 0;
    }

    /// What the owner has not dealt with, in order.
    pub(crate) fn kept(&self) -> impl Iterator<Item = RecordedPart> {
        self.parts.kept.iter().cloned()
    }
}

impl Take {
    fn new(now: MonotonicTime, ms: u32) -> Self {
        Self {
            began: now,
            samples_max: i64::from(ms) * i64::from(SAMPLES_PER_MS),
            cut: 0,
            open: Vec::new(),
            anchor: None,
            heard_at: now,
            spoke_at: None,
            taking: Taking::GoesOn,
        }
    }

    fn hear(&mut self, now: MonotonicTime, codec: Codec, packet: &RtpPacket<'_>) {
        let payload = packet.payload;
        let Some(start) = self.place(now, packet).filter(|_| !payload.is_empty()) else { return };
        self.heard_at = now;
        let level: usize =
            payload.iter().map(|byte| usize::from(codec.decode(*byte).unsigned_abs())).sum();
        if level >= SPEECH_LEVEL * payload.len() {
            self.spoke_at = Some(now);
        }
        let table = codec.table_to(Codec::Pcmu);
        for (position, byte) in (start..self.samples_max).zip(payload) {
            // What belongs to a part that has left is too late.
            let Ok(at) = usize::try_from(position - self.cut) else { continue };
            if self.open.len() <= at {
                self.open.resize(at + 1, Codec::Pcmu.silence());
            }
            self.open[at] = table.map_or(*byte, |table| table[usize::from(*byte)]);
        }
    }

    /// Where a packet begins: by its timestamp while that keeps near elapsed time, else at elapsed time. `None`: the
    /// phone sends faster than time goes.
    fn place(&mut self, now: MonotonicTime, packet: &RtpPacket<'_>) -> Option<i64> {
        let (ssrc, timestamp) = (packet.header.ssrc, packet.header.timestamp);
        let elapsed = samples_in_micros(now.micros_since(self.began));
        let near = elapsed - TIMESTAMP_BEHIND_MAX..=elapsed + TIMESTAMP_AHEAD_MAX;
        let stamped = self
            .anchor
            .filter(|(known, ..)| *known == ssrc)
            .map(|(_, known, position)| position + i64::from(timestamp.samples_since(known)));
        if let Some(start) = stamped.filter(|start| near.contains(start)) {
            return Some(start);
        }
        let end = self.cut + self.open.len() as i64;
        let start = end.max(elapsed - packet.payload.len() as i64);
        self.anchor = Some((ssrc, timestamp, start));
        near.contains(&start).then_some(start)
    }

    /// Makes parts while more than `samples` are open.
    fn cut_down_to(&mut self, samples: usize, parts: &mut Parts) {
        while self.open.len() > samples {
            let length = self.open.len().min(PART_SAMPLES);
            self.cut += length as i64;
            if !parts.keep(self.open.drain(..length).collect()) {
                self.open.clear();
                self.taking = Taking::Over;
            }
        }
    }
}

impl Parts {
    /// False when there is no room.
    fn keep(&mut self, samples: Vec<u8>) -> bool {
        let kept_samples = self.kept_samples + samples.len();
        if kept_samples > KEPT_SAMPLES_MAX || !self.memory.take(samples.len()) {
            return false;
        }
        self.kept_samples = kept_samples;
        self.numbered = self.numbered.saturating_add(1);
        self.kept.push_back(RecordedPart { number: self.numbered, audio: samples.into() });
        true
    }
}

impl Drop for Parts {
    fn drop(&mut self) {
        self.memory.give_back(self.kept_samples);
    }
}
