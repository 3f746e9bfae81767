//! Captures both directions of a caller's leg for a recording, and cuts them into pieces.
//!
//! Audio is placed by time, never by counting packets, so that loss and silence suppression shift nothing. Each direction
//! follows its sender's timestamps, and corrects them by the least delay that it has seen lately. Neither jitter nor a
//! sender's drifting clock can then move the two apart.
//!
//! Audio that comes after its piece has left gets a further piece. Whoever plays both lets sound win over silence.

mod clock;
mod lane;

use std::fmt;

use self::lane::{Lane, Room};
use crate::{
    g711::Codec,
    ids::{NodeId, Ssrc},
    key_tones::Suspicion,
    limits::{CAPTURE_HOLD_MS, CAPTURE_OVERDUE_MS_MAX, CAPTURE_PIECE_MS, SAMPLES_PER_MS},
    time::{MonotonicTime, RtpTime, samples_in_micros},
};

const fn samples(ms: u32) -> i64 {
    (ms * SAMPLES_PER_MS) as i64
}

const SILENCE: u8 = Codec::Pcmu.silence();
/// A piece is known by its start and length, so one of overdue audio must be shorter than the others.
const OVERDUE_PIECE: usize = samples(CAPTURE_PIECE_MS - 100) as usize;
/// For so long behind a telephone-event, the audio may still have the key's tone.
const TONE_AFTER_EVENT: i64 = samples(200);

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
    /// Where the capture has begun, or its last pause has ended.
    running_since: i64,
    /// Up to here the audio lies near a telephone-event.
    keys_until: Option<i64>,
    lanes: [Lane; 2],
    /// False until audio arrives. Until then the conversation may go through another relay, and silence would hide a gap.
    is_in_the_path: bool,
}

impl Capture {
    #[must_use]
    pub fn new(now: MonotonicTime, wanted: CaptureDescription) -> Self {
        let cut = samples_in_micros(wanted.elapsed_ms.saturating_mul(1_000));
        Self {
            wanted,
            began: now,
            cut,
            running_since: cut,
            keys_until: None,
            lanes: Default::default(),
            is_in_the_path: false,
        }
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
            // At the end of a pause, late packets of it must not set the clock.
            if self.wanted.state == CaptureState::Running {
                self.settle(i64::MAX, pieces);
            }
            self.cut_up_to(self.position(now), pieces);
            self.lanes.iter_mut().for_each(Lane::clear);
            (self.wanted.state, self.running_since) = (wanted.state, self.cut);
        }
    }

    /// Takes audio that has just arrived, or has just been sent to the phone.
    pub fn take(&mut self, now: MonotonicTime, side: Side, audio: Stamped<'_>) {
        let (arrival, room) = (self.position(now) - audio.payload.len() as i64, self.room());
        // The clock is followed in a pause too, so that a late packet of the pause finds no place behind it.
        self.lanes[side as usize].take(arrival, &audio, room);
    }

    /// Notes that audio of a phone has arrived, and not only what the relay plays by itself.
    pub fn hears_a_phone(&mut self) {
        self.is_in_the_path = true;
    }

    /// Notes a telephone-event of either side. Gateways let the beginning of its tone into the audio.
    pub fn hears_a_key(&mut self, now: MonotonicTime) {
        self.keys_until = Some(self.position(now) + TONE_AFTER_EVENT);
    }

    /// Cuts the pieces for which no packet is expected any more.
    pub fn handle_tick(&mut self, now: MonotonicTime, pieces: &mut Vec<CapturedPiece>) {
        let position = self.position(now);
        self.settle(position, pieces);
        while self.cut + samples(CAPTURE_PIECE_MS) <= position - samples(CAPTURE_HOLD_MS) {
            self.cut_piece(samples(CAPTURE_PIECE_MS), pieces);
        }
    }

    /// Cuts all that is left.
    pub fn end(mut self, now: MonotonicTime, pieces: &mut Vec<CapturedPiece>) {
        self.settle(i64::MAX, pieces);
        let end = self.lanes.iter().map(Lane::sound_end).fold(self.position(now), i64::max);
        self.cut_up_to(end, pieces);
    }

    fn position(&self, now: MonotonicTime) -> i64 {
        let before_us = self.wanted.elapsed_ms.saturating_mul(1_000);
        samples_in_micros(before_us.saturating_add(now.micros_since(self.began)))
    }

    /// `None` in a pause.
    fn room(&self) -> Option<Room> {
        let earliest = self.running_since.max(self.cut - samples(CAPTURE_OVERDUE_MS_MAX));
        (self.wanted.state == CaptureState::Running).then_some(Room { earliest, cut: self.cut })
    }

    /// Places the packets that have waited long enough at this position, and makes pieces of what lies before the cut.
    fn settle(&mut self, position: i64, pieces: &mut Vec<CapturedPiece>) {
        let room = self.room();
        self.lanes.iter_mut().for_each(|lane| lane.settle_when_due(position, room));
        let length = self.lanes.iter().map(Lane::overdue_len).fold(0, usize::max);
        if length == 0 {
            return;
        }
        let [said, heard] = self.lanes.each_mut().map(|lane| lane.take_overdue(length));
        let has_sound = |at: &usize| said[*at] != SILENCE || heard[*at] != SILENCE;
        let mut next = 0;
        while let Some(from) = (next..length).find(has_sound) {
            next = length.min(from + OVERDUE_PIECE);
            let to = (from..next).rfind(has_sound).unwrap_or(from) + 1;
            let start = self.cut - (length - from) as i64;
            pieces.push(self.piece(start, to - from, [&said[from..to], &heard[from..to]].concat()));
        }
    }

    fn cut_up_to(&mut self, end: i64, pieces: &mut Vec<CapturedPiece>) {
        while self.cut < end {
            self.cut_piece(samples(CAPTURE_PIECE_MS).min(end - self.cut), pieces);
        }
    }

    fn cut_piece(&mut self, length: i64, pieces: &mut Vec<CapturedPiece>) {
        let is_paused = self.wanted.state == CaptureState::Paused;
        let mut audio = Vec::new();
        if !is_paused {
            let is_near_a_key = self.keys_until.is_some_and(|until| self.cut <= until);
            let suspicion = if is_near_a_key { Suspicion::High } else { Suspicion::Usual };
            audio.reserve_exact(2 * length as usize);
            self.lanes.iter_mut().for_each(|lane| lane.cut(length as usize, suspicion, &mut audio));
        }
        if is_paused || self.is_in_the_path {
            pieces.push(self.piece(self.cut, length as usize, audio));
        }
        self.cut += length;
    }

    fn piece(&self, start: i64, samples: usize, audio: Vec<u8>) -> CapturedPiece {
        let (recording, keepers) = (self.wanted.recording, self.wanted.keepers.clone());
        CapturedPiece { recording, keepers, start: start as u64, samples: samples as u32, audio }
    }
}
