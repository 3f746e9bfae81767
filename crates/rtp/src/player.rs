//! A leg's way through its playings, frame by frame, and what its owner is to be told of it.

use std::{collections::VecDeque, sync::Arc};

use crate::{
    g711::Codec,
    greeting::Greeting,
    limits::{FADE_SAMPLES, FRAME_MS},
    packet::RtpPacket,
    play::{Audio, Piece, Play, PlayEnds, Start, Then},
    recording::{Recorder, RecordingMemory, Taking},
    sounds::{Frame, Music, Sounds, Tone},
    time::MonotonicTime,
};

/// Exists from a leg's first playing on.
pub(crate) struct Player {
    serial: Option<u32>,
    standing: Standing,
    /// What is left to play; the first has begun.
    pieces: VecDeque<Piece>,
    /// How many of them belong to the playings before.
    inherited: usize,
    /// Frames of the first piece that are over.
    position: u64,
    lead_ms: u32,
    then: Then,
    end: End,
    /// How the sound that was cut would have gone on.
    fading: Option<[i16; FADE_SAMPLES]>,
    pub(crate) recorder: Recorder,
    /// What has been heard during the first piece, if that waits for a greeting.
    greeting: Greeting,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Standing {
    Described,
    /// The owner names no playing now. It may still be heard, until a new peer is.
    Withdrawn,
}

/// What the owner knows of the end of the pieces.
#[derive(Clone, Copy, PartialEq, Eq)]
enum End {
    /// There were none, or they were cut.
    Never,
    Ahead,
    Reported,
    ToBeRepeated,
}

impl Player {
    pub(crate) fn new(memory: Arc<RecordingMemory>) -> Self {
        Self {
            serial: None,
            standing: Standing::Withdrawn,
            pieces: VecDeque::new(),
            inherited: 0,
            position: 0,
            lead_ms: 0,
            then: Then::Silence,
            end: End::Never,
            fading: None,
            recorder: Recorder::new(memory),
            greeting: Greeting::default(),
        }
    }

    pub(crate) fn is_described(&self) -> bool {
        self.standing == Standing::Described
    }

    /// Follows the owner's description.
    pub(crate) fn follow(&mut self, play: Option<Play>) {
        let Some(play) = play else { return self.withdraw() };
        let is_new = self.serial != Some(play.serial);
        let may_finish = play.start == Start::AfterLast && self.end != End::Ahead;
        if !self.is_described() || (is_new && !may_finish) {
            self.cut();
        }
        self.standing = Standing::Described;
        self.then = play.then;
        if is_new {
            self.serial = Some(play.serial);
            self.lead_ms = play.lead_ms;
            self.end = if play.pieces.is_empty() { End::Never } else { End::Ahead };
            self.inherited = self.pieces.len();
            self.pieces.extend(play.pieces);
        }
    }

    /// A new owner may be behind, as a lone site is, and name the playing that was cut. It would wait in vain for its end.
    pub(crate) fn owner_changes(&mut self) {
        if !self.is_described() && self.end == End::Never {
            self.serial = None;
        }
    }

    fn withdraw(&mut self) {
        self.standing = Standing::Withdrawn;
        if self.end == End::Ahead {
            self.end = End::Never;
        }
        if self.pieces.iter().any(Piece::records) {
            self.cut();
        }
    }

    fn cut(&mut self) {
        self.recorder.finish();
        self.pieces.clear();
        self.greeting = Greeting::default();
        self.inherited = 0;
        self.position = 0;
    }

    /// The leg ends. A recording gives up its last part, and the end of the playing tells the owner that it was the last.
    pub(crate) fn close(&mut self) {
        if self.pieces.iter().any(Piece::records) {
            self.cut();
        }
    }

    /// Takes an audio packet of the phone.
    pub(crate) fn hear(&mut self, now: MonotonicTime, codec: Codec, packet: &RtpPacket<'_>) {
        self.recorder.hear(now, codec, packet);
        if let Some(Piece::Greeting { .. }) = self.pieces.front() {
            self.greeting.hear(codec, packet.payload);
        }
    }

    /// A press ends a recording, and the playing with it.
    pub(crate) fn key_pressed(&mut self) {
        if self.pieces.front().is_some_and(Piece::records) {
            self.cut();
            self.fade_in();
        }
    }

    /// The frame that is due; `stream_position` is the stream's own time, in frames.
    pub(crate) fn frame(&self, sounds: &Sounds, codec: Codec, stream_position: u64) -> Frame {
        let silence = sounds.silence(codec);
        match (self.pieces.front(), &self.then) {
            (Some(Piece::Sound(audio)), _) => audio.frame(codec, self.position),
            (Some(Piece::Beep), _) => *sounds.tone(Tone::Beep, codec, self.position),
            (Some(Piece::Pause { .. } | Piece::Record { .. } | Piece::Greeting { .. }), _)
            | (None, Then::Silence) => *silence,
            (None, Then::Tune) => *sounds.music(Music::Default, codec, stream_position),
            (None, Then::Music(list)) => looped(list, codec, stream_position).unwrap_or(*silence),
        }
    }

    /// Lets the time of one frame pass.
    pub(crate) fn advance(&mut self, now: MonotonicTime) {
        let Some(piece) = self.pieces.front() else { return };
        let taking = match piece {
            Piece::Record { ms } => self.recorder.run(now, *ms),
            Piece::Greeting { .. } if self.greeting.is_over_after_frame() => Taking::Over,
            _ => Taking::GoesOn,
        };
        self.position += 1;
        if self.position < piece.frames() && taking == Taking::GoesOn {
            return;
        }
        self.recorder.finish();
        self.pieces.pop_front();
        self.greeting = Greeting::default();
        self.inherited = self.inherited.saturating_sub(1);
        self.position = 0;
        if self.pieces.is_empty() {
            self.fade_in();
        }
    }

    /// Lets `frame`, which was due and is cut, die away in the next one.
    pub(crate) fn fade_out(&mut self, codec: Codec, frame: &Frame) {
        let sample = |byte| if byte == codec.silence() { 0 } else { codec.decode(byte) };
        self.fading.get_or_insert_with(|| std::array::from_fn(|at| sample(frame[at])));
    }

    fn fade_in(&mut self) {
        self.fading = Some([0; FADE_SAMPLES]);
    }

    /// Forgets a fade whose frame was not sent.
    pub(crate) fn skip_fade(&mut self) {
        self.fading = None;
    }

    /// Smooths the beginning of the frame after a change. A piece begins softly by itself; music begins anywhere.
    pub(crate) fn fade(&mut self, codec: Codec, frame: &mut Frame) {
        const WHOLE: i32 = FADE_SAMPLES as i32;
        let Some(before) = self.fading.take() else { return };
        let is_piece = self.is_described() && !self.pieces.is_empty();
        for ((at, before), byte) in (0..).zip(before).zip(frame) {
            let weight = if is_piece { WHOLE } else { at };
            let sum = i32::from(before) * (WHOLE - at) + i32::from(codec.decode(*byte)) * weight;
            *byte = codec.encode((sum / WHOLE).clamp(i16::MIN.into(), i16::MAX.into()) as i16);
        }
    }

    /// The end of the pieces, when it is time to tell the owner.
    pub(crate) fn take_end(&mut self) -> Option<PlayEnds> {
        let is_due = match self.end {
            End::Never | End::Reported => false,
            End::ToBeRepeated => self.is_described(),
            // Who is told of the end has the whole recording.
            End::Ahead => {
                self.inherited == 0
                    && self.left_ms() <= self.lead_ms
                    && !self.pieces.iter().any(Piece::records)
            }
        };
        if !is_due {
            return None;
        }
        self.end = End::Reported;
        self.kept_end()
    }

    /// The end that was reported, while its playing is the current one.
    pub(crate) fn kept_end(&self) -> Option<PlayEnds> {
        let was_reported = matches!(self.end, End::Reported | End::ToBeRepeated);
        let serial = self.serial.filter(|_| was_reported && self.is_described())?;
        Some(PlayEnds { serial, left_ms: self.left_ms() })
    }

    /// Has what is kept reported once more, for a new owner.
    pub(crate) fn report_again(&mut self) {
        self.recorder.report_again();
        if self.end == End::Reported {
            self.end = End::ToBeRepeated;
        }
    }

    fn left_ms(&self) -> u32 {
        let frames = self.pieces.iter().map(Piece::frames).sum::<u64>() - self.position;
        u32::try_from(frames * u64::from(FRAME_MS)).unwrap_or(u32::MAX)
    }
}

fn looped(list: &[Audio], codec: Codec, position: u64) -> Option<Frame> {
    let mut position = position.checked_rem(list.iter().map(Audio::frames).sum())?;
    for audio in list {
        match position.checked_sub(audio.frames()) {
            Some(behind) => position = behind,
            None => return Some(audio.frame(codec, position)),
        }
    }
    None
}
