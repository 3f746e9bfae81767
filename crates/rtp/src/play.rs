//! What an owner may ask a relay to play: sounds, pauses, a beep and recordings, and what follows them.
//!
//! What does not live here: the playing itself (`player.rs`), and where sounds are stored (`media-relay`).

use std::{fmt, sync::Arc};

use crate::{
    g711::Codec,
    limits::{FRAME_MS, FRAME_SAMPLES, SAMPLES_PER_MS},
    sounds::Frame,
    tune::BEEP_MS,
};

/// Mu-law samples, shared by all who play or keep them. Its `Debug` form hides them: they may be a caller's voice.
#[derive(Clone, PartialEq, Eq)]
pub struct Audio(Arc<[u8]>);

/// One playing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Play {
    /// The same one again goes on where it is, and only its `then` is followed.
    pub serial: u32,
    pub start: Start,
    pub pieces: Vec<Piece>,
    /// The end of the pieces is reported this much ahead, but not before the last recording is over.
    pub lead_ms: u32,
    pub then: Then,
}

/// When a playing begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Start {
    AtOnce,
    /// When the pieces of the playing before have ended, if their end was reported. Otherwise at once.
    AfterLast,
}

/// A part of a playing. It lasts whole frames.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Piece {
    Sound(Audio),
    Pause {
        ms: u32,
    },
    Beep,
    /// Silence, while the phone is recorded. A key press ends it, and the playing.
    Record {
        ms: u32,
    },
    /// Silence, until the phone has fallen silent or has beeped, for at most so long.
    Greeting {
        ms: u32,
    },
}

/// What follows the pieces. Music takes its place from the stream's own time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Then {
    Silence,
    Tune,
    /// These, round and round.
    Music(Vec<Audio>),
}

/// The pieces of a playing end soon, or have ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PlayEnds {
    pub serial: u32,
    pub left_ms: u32,
}

impl Audio {
    pub fn samples(&self) -> &[u8] {
        &self.0
    }

    /// True while a copy of it exists elsewhere.
    pub fn is_shared(&self) -> bool {
        Arc::strong_count(&self.0) > 1
    }

    pub(crate) fn frames(&self) -> u64 {
        self.0.len().div_ceil(FRAME_SAMPLES) as u64
    }

    /// The frame at `position`, filled up with silence.
    pub(crate) fn frame(&self, codec: Codec, position: u64) -> Frame {
        let mut frame = [codec.silence(); FRAME_SAMPLES];
        let samples = self.0.chunks(FRAME_SAMPLES).nth(position as usize).unwrap_or_default();
        let table = Codec::Pcmu.table_to(codec);
        for (out, byte) in frame.iter_mut().zip(samples) {
            *out = table.map_or(*byte, |table| table[usize::from(*byte)]);
        }
        frame
    }
}

impl From<Vec<u8>> for Audio {
    fn from(samples: Vec<u8>) -> Self {
        Self(samples.into())
    }
}

impl fmt::Debug for Audio {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Audio({} ms)", self.0.len() / SAMPLES_PER_MS as usize)
    }
}

impl Piece {
    /// At least one, so that every piece is begun and ended in the same way.
    pub(crate) fn frames(&self) -> u64 {
        let frames = match self {
            Self::Sound(audio) => audio.frames(),
            Self::Pause { ms } | Self::Record { ms } | Self::Greeting { ms } => {
                ms.div_ceil(FRAME_MS).into()
            }
            Self::Beep => (BEEP_MS / FRAME_MS).into(),
        };
        frames.max(1)
    }

    pub(crate) const fn records(&self) -> bool {
        matches!(self, Self::Record { .. })
    }
}
