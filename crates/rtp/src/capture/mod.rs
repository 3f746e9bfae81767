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
    dtmf::Digit,
    g711::Codec,
    ids::{NodeId, Ssrc},
    key_tones::{KeySet, Suspicion},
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
    /// The keys of those events.
    keys: KeySet,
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
            keys: KeySet::default(),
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

    /// Notes a telephone-event of either side. Gateways let the beginning of its tone into the audio, and some phones
    /// all of it. `key` is `None` for an event that is no key.
    pub fn hears_a_key(&mut self, now: MonotonicTime, key: Option<Digit>) {
        if !self.is_near_a_key() {
            self.keys = KeySet::default();
        }
        if let Some(key) = key {
            self.keys.insert(key);
        }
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

    /// True when the next piece lies near a telephone-event.
    fn is_near_a_key(&self) -> bool {
        self.keys_until.is_some_and(|until| self.cut <= until)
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
            let suspicion =
                if self.is_near_a_key() { Suspicion::High(self.keys) } else { Suspicion::Usual };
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

#[cfg(test)]
mod tests {
    use std::{f32::consts::TAU, ops::Range};

    use super::*;

    /// The samples of a press of 100 ms.
    const fn press(begins: usize) -> Range<usize> {
        begins..begins + 800
    }

    /// What a caller says in 3 s, and what the recording has of it. The key 5 lies under a louder sound, and may be followed
    /// by a clear tone, or come with a telephone-event.
    fn record(covered: usize, clear: Option<usize>, event: Option<char>) -> (Vec<u8>, Vec<u8>) {
        let sample = |at: usize| {
            let wave = |hz: f32| (TAU * hz * (at % 8_000) as f32 / 8e3).sin();
            let key = 3e3 * (wave(770.0) + wave(1_336.0));
            let voice = 6e3 * wave(300.0);
            let level = if press(covered).contains(&at) {
                key + voice
            } else if clear.is_some_and(|clear| press(clear).contains(&at)) {
                key
            } else {
                voice
            };
            Codec::Pcmu.encode(level as i16)
        };
        let said: Vec<u8> = (0..24_000).map(sample).collect();
        let wanted = CaptureDescription {
            recording: RecordingId(1),
            elapsed_ms: 0,
            state: CaptureState::Running,
            keepers: Vec::new(),
        };
        let mut capture = Capture::new(MonotonicTime::from_millis(0), wanted);
        let mut pieces = Vec::new();
        capture.hears_a_phone();
        for (number, payload) in said.chunks(160).enumerate() {
            let now = MonotonicTime::from_millis(20 * (number as u64 + 1));
            let audio = Stamped {
                ssrc: Ssrc(1),
                sequence: number as u16,
                timestamp: RtpTime::new(number as u32 * 160),
                begins_spurt: false,
                codec: Codec::Pcmu,
                payload,
            };
            capture.take(now, Side::Said, audio);
            let is_pressed = press(covered).contains(&(number * 160));
            if is_pressed && let Some(key) = event {
                capture.hears_a_key(now, Digit::from_char(key));
            }
            capture.handle_tick(now, &mut pieces);
        }
        capture.end(MonotonicTime::from_millis(3_000), &mut pieces);
        let kept = pieces.iter().flat_map(|piece| &piece.audio[..piece.samples as usize]);
        (said, kept.copied().collect())
    }

    // Goal: a key under speech is cut out if a clear one begins up to 350 ms after it does, wherever the pieces end. The
    // speech before it stays.
    #[test]
    fn a_key_under_speech_is_erased_before_a_clear_one() {
        for covered in (8_000..12_000).step_by(130) {
            let (said, kept) = record(covered, Some(covered + 2_800), None);
            assert_eq!(kept[press(covered)], [SILENCE; 800], "at {covered}");
            assert_eq!(kept[..covered - 400], said[..covered - 400], "at {covered}");
        }
    }

    // Goal: a key under speech is cut out if a telephone-event names it. With another key's event, or none, it may be a
    // vowel and stays.
    #[test]
    fn a_key_under_speech_is_erased_by_its_event() {
        for covered in (8_000..12_000).step_by(530) {
            let (_, kept) = record(covered, None, Some('5'));
            assert_eq!(kept[press(covered)], [SILENCE; 800], "at {covered}");
            for event in [None, Some('6')] {
                let (said, kept) = record(covered, None, event);
                assert_eq!(kept, said, "at {covered}");
            }
        }
    }
}
