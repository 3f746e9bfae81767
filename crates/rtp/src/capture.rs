//! Captures both directions of a caller's leg for a recording, and cuts them into pieces.
//!
//! Audio is placed by time, never by counting packets, so that loss and silence suppression shift nothing. Each direction
//! follows its sender's timestamps, and corrects them by the least delay that it has seen lately. Neither jitter nor a
//! sender's drifting clock can then move the two apart.

use std::fmt;

use crate::{
    g711::Codec,
    ids::{NodeId, Ssrc},
    key_tones::ToneEraser,
    limits::{CAPTURE_HOLD_MS, CAPTURE_PIECE_MS, SAMPLES_PER_MS},
    time::{MonotonicTime, RtpTime, samples_in_micros},
};

const fn samples(ms: u32) -> i64 {
    (ms * SAMPLES_PER_MS) as i64
}

/// How often a direction compares its sender's clock with ours.
const REVIEW_EVERY: i64 = samples(1_000);
/// A smaller difference is left alone, because each correction cuts or repeats a little audio.
const DRIFT_MAX: i64 = samples(12);
/// A sender that is further ahead has jumped.
const AHEAD_MAX: i64 = samples(1_000);
/// A packet that follows the last one in number but not in time, and is this far from its place, has a sender who has jumped.
const JUMP_MIN: i64 = samples(60);
/// A talkspurt that begins later than this has a sender whose clock stood still in the silence.
const SPURT_LATE_MAX: i64 = samples(150);
/// Packets that a network has held back come at once. Those that stay late for longer have a new delay.
const LATE_FOR_MAX: i64 = samples(100);

/// Names a recording: the ordinal of its contact.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct RecordingId(pub u64);

/// Whether audio is captured.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CaptureState {
    Running,
    Paused,
}

/// The owner's wish to record a leg.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CaptureDescription {
    pub recording: RecordingId,
    /// How long the recording is by now. Only the first description of a session counts.
    pub elapsed_ms: u64,
    pub state: CaptureState,
    /// The nodes that are to store it.
    pub keepers: Vec<NodeId>,
}

/// A stretch of a recording.
#[derive(Clone, PartialEq, Eq)]
pub struct CapturedPiece {
    pub recording: RecordingId,
    pub keepers: Vec<NodeId>,
    /// In samples from the beginning of the recording.
    pub start: u64,
    pub samples: u32,
    /// What the caller said, and then what they heard, as mu-law. Empty in a pause.
    pub audio: Vec<u8>,
}

impl fmt::Debug for CapturedPiece {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "CapturedPiece({:?}, {} samples at {})", self.recording, self.samples, self.start)
    }
}

/// One direction of a leg.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Side {
    Said,
    Heard,
}

/// Audio with its sender's numbers.
#[derive(Clone, Copy)]
pub struct Stamped<'a> {
    pub ssrc: Ssrc,
    pub sequence: u16,
    pub timestamp: RtpTime,
    /// The sender says that it has been silent before.
    pub begins_spurt: bool,
    pub codec: Codec,
    pub payload: &'a [u8],
}

/// The capture of one leg at one relay. Positions count samples from the beginning of the recording.
pub struct Capture {
    wanted: CaptureDescription,
    began: MonotonicTime,
    /// Everything before this position has left.
    cut: i64,
    lanes: [Lane; 2],
    /// False until audio arrives. Until then the conversation may go through another relay, and silence would hide a gap.
    is_in_the_path: bool,
}

#[derive(Default)]
struct Lane {
    /// The samples from the cut on.
    open: Vec<u8>,
    clock: Option<SenderClock>,
    tones: ToneEraser,
}

/// Ties a sender's timestamps to positions.
#[derive(Clone, Copy)]
struct SenderClock {
    ssrc: Ssrc,
    timestamp: RtpTime,
    position: i64,
    /// By how much the most punctual packet since the last review came after its place.
    least_late: i64,
    /// Samples since then. Time would not do: after a long silence one packet would decide.
    unreviewed: i64,
    too_late_since: Option<i64>,
    /// The sequence number and the position that would follow the last packet without a break.
    next: (u16, i64),
}

impl Capture {
    #[must_use]
    pub fn new(now: MonotonicTime, wanted: CaptureDescription) -> Self {
        let cut = samples_in_micros(wanted.elapsed_ms.saturating_mul(1_000));
        Self { wanted, began: now, cut, lanes: Default::default(), is_in_the_path: false }
    }

    #[must_use]
    pub fn recording(&self) -> RecordingId {
        self.wanted.recording
    }

    /// Follows a later description. A pause begins and ends at once.
    pub fn follow(
        &mut self,
        now: MonotonicTime,
        wanted: CaptureDescription,
        pieces: &mut Vec<CapturedPiece>,
    ) {
        self.wanted.keepers = wanted.keepers;
        if wanted.state != self.wanted.state {
            self.flush(now, pieces);
            self.wanted.state = wanted.state;
        }
    }

    /// Takes audio that has just arrived, or has just been sent to the phone.
    pub fn take(&mut self, now: MonotonicTime, side: Side, audio: Stamped<'_>) {
        let arrival = self.position(now) - audio.payload.len() as i64;
        let lane = &mut self.lanes[side as usize];
        // The clock is followed in a pause too, so that a late packet of the pause finds no place behind it.
        let start = lane.place(arrival, &audio);
        if self.wanted.state == CaptureState::Running {
            lane.write(start - self.cut, &audio);
        }
    }

    /// Notes that audio of a phone has arrived, and not only what the relay plays by itself.
    pub fn hears_a_phone(&mut self) {
        self.is_in_the_path = true;
    }

    /// Cuts the pieces for which no packet is expected any more.
    pub fn handle_tick(&mut self, now: MonotonicTime, pieces: &mut Vec<CapturedPiece>) {
        let settled = self.position(now) - samples(CAPTURE_HOLD_MS);
        while self.cut + samples(CAPTURE_PIECE_MS) <= settled {
            self.cut_piece(samples(CAPTURE_PIECE_MS), pieces);
        }
    }

    /// Cuts everything up to now.
    pub fn flush(&mut self, now: MonotonicTime, pieces: &mut Vec<CapturedPiece>) {
        let end = self.position(now);
        while self.cut < end {
            self.cut_piece(samples(CAPTURE_PIECE_MS).min(end - self.cut), pieces);
        }
        self.lanes.iter_mut().for_each(|lane| lane.open.clear());
    }

    fn position(&self, now: MonotonicTime) -> i64 {
        let before_us = self.wanted.elapsed_ms.saturating_mul(1_000);
        samples_in_micros(before_us.saturating_add(now.micros_since(self.began)))
    }

    fn cut_piece(&mut self, length: i64, pieces: &mut Vec<CapturedPiece>) {
        let is_paused = self.wanted.state == CaptureState::Paused;
        let mut audio = Vec::new();
        if !is_paused {
            audio.reserve_exact(2 * length as usize);
            self.lanes.iter_mut().for_each(|lane| lane.cut(length as usize, &mut audio));
        }
        if is_paused || self.is_in_the_path {
            let CaptureDescription { recording, ref keepers, .. } = self.wanted;
            let (start, samples) = (self.cut as u64, length as u32);
            pieces.push(CapturedPiece {
                recording,
                keepers: keepers.clone(),
                start,
                samples,
                audio,
            });
        }
        self.cut += length;
    }
}

impl Lane {
    /// The position of audio that would stand at `arrival` if it had no delay but the least.
    fn place(&mut self, arrival: i64, audio: &Stamped<'_>) -> i64 {
        if let Some(clock) = self.clock.as_mut().filter(|clock| clock.ssrc == audio.ssrc)
            && let Some(start) = clock.place(arrival, audio)
        {
            return start;
        }
        self.clock = Some(SenderClock {
            ssrc: audio.ssrc,
            timestamp: audio.timestamp,
            position: arrival,
            least_late: 0,
            // The first packet may have been late, so the first review comes early.
            unreviewed: REVIEW_EVERY / 2,
            too_late_since: None,
            next: (audio.sequence.wrapping_add(1), arrival + audio.payload.len() as i64),
        });
        arrival
    }

    /// Writes audio so far behind the cut. What lies before the cut is too late.
    fn write(&mut self, offset: i64, audio: &Stamped<'_>) {
        let payload =
            audio.payload.get(offset.min(0).unsigned_abs() as usize..).unwrap_or_default();
        let from = offset.max(0) as usize;
        if self.open.len() < from + payload.len() {
            self.open.resize(from + payload.len(), Codec::Pcmu.silence());
        }
        let room = &mut self.open[from..from + payload.len()];
        match audio.codec.table_to(Codec::Pcmu) {
            None => room.copy_from_slice(payload),
            Some(table) => {
                room.iter_mut().zip(payload).for_each(|(to, byte)| *to = table[usize::from(*byte)])
            }
        }
    }

    fn cut(&mut self, length: usize, piece: &mut Vec<u8>) {
        if self.open.len() < length {
            self.open.resize(length, Codec::Pcmu.silence());
        }
        let from = piece.len();
        piece.extend_from_slice(&self.open[..length]);
        self.tones.erase(&mut piece[from..], &self.open);
        self.open.drain(..length);
    }
}

impl SenderClock {
    /// `None` when the sender's time no longer fits ours.
    fn place(&mut self, arrival: i64, audio: &Stamped<'_>) -> Option<i64> {
        let start = self.position + i64::from(audio.timestamp.samples_since(self.timestamp));
        let late = arrival - start;
        // Audio that was placed ahead would later be written over, and audio that goes back would write over other.
        let has_jumped = audio.sequence == self.next.0
            && (late < -JUMP_MIN && start > self.next.1 + JUMP_MIN
                || start < self.next.1 - JUMP_MIN);
        self.next = (audio.sequence.wrapping_add(1), start + audio.payload.len() as i64);
        if has_jumped || late < -AHEAD_MAX || audio.begins_spurt && late > SPURT_LATE_MAX {
            return None;
        }
        if late > samples(CAPTURE_HOLD_MS) {
            let since = *self.too_late_since.get_or_insert(arrival);
            return (arrival - since < LATE_FOR_MAX).then_some(start);
        }
        (self.timestamp, self.position, self.too_late_since) = (audio.timestamp, start, None);
        self.least_late = self.least_late.min(late);
        self.unreviewed += audio.payload.len() as i64;
        if self.unreviewed >= REVIEW_EVERY {
            if self.least_late.abs() > DRIFT_MAX {
                self.position += self.least_late;
                self.next.1 += self.least_late;
            }
            (self.least_late, self.unreviewed) = (i64::MAX, 0);
        }
        Some(start)
    }
}
