//! The audio of prompts: stored ones, the first set, and the files that people bring and take.

mod ffmpeg;
mod first_set;
mod formats;
mod narrow;
#[cfg(test)]
mod tests;
mod wave;

use std::{
    io::{self, BufRead, Seek},
    path::Path,
};

use tandem_cluster::{limits::PROMPT_MS_MAX, machine::Machine};
use tandem_flow::play::{Audio, SoundId};

pub use self::{
    formats::has_audio_ending,
    wave::{wav, wav_head, wav_samples},
};

/// Samples a second on a telephone line.
const RATE: u32 = 8_000;

/// The μ-law samples of a sound, stored or of the first set. `None` also for a damaged copy, which is logged.
#[must_use]
pub fn audio(machine: &Machine, id: SoundId) -> Option<Vec<u8>> {
    let stored = machine.stored_audio(id).inspect_err(|damaged| tracing::error!("{damaged}"));
    stored.ok().flatten().map(|audio| audio.0).or_else(|| first_set::audio(id).map(<[u8]>::to_vec))
}

/// Makes a prompt of a WAV, FLAC, MP3 or Ogg Vorbis file: mono, 8 kHz, as loud as all others, and without silence
/// or clicks at its ends. Ten minutes of audio take seconds.
///
/// # Errors
/// [`DecodeError`].
pub fn decode(file: impl BufRead + Seek) -> Result<Audio, DecodeError> {
    polished(formats::read(file)?)
}

/// The same for a file of any format that people have. Some need `ffmpeg`.
///
/// # Errors
/// [`DecodeError`].
pub fn decode_file(path: &Path) -> Result<Audio, DecodeError> {
    polished(formats::read_file(path)?)
}

fn polished(samples: Vec<f32>) -> Result<Audio, DecodeError> {
    tandem_rtp::polish::polish(samples).map(Audio).ok_or(DecodeError::Silent)
}

/// Why a file gives no prompt. The text goes on after the file's name.
#[derive(Debug, thiserror::Error)]
pub enum DecodeError {
    #[error("cannot be read: {0}")]
    Unreadable(io::Error),
    #[error("is empty")]
    Empty,
    #[error(
        "is no WAV, MP3 or other audio file that Tandem knows: convert it to WAV. A file without a header needs an \
         ending that names its format: .ulaw, .alaw, .sln, .sln16, .gsm or .g722"
    )]
    Unknown,
    #[error(
        "is {0}, for which Tandem needs the program ffmpeg: install that, or convert the file to WAV"
    )]
    Unsupported(String),
    #[error("ends before its audio does: copy or export it again")]
    Truncated,
    #[error("is damaged ({0}): copy or export it again")]
    Damaged(String),
    #[error("holds only silence")]
    Silent,
    #[error("lasts more than {} minutes: shorten it", PROMPT_MS_MAX / 60_000)]
    TooLong,
}

impl DecodeError {
    fn damaged(cause: impl ToString) -> Self {
        Self::Damaged(cause.to_string())
    }
}

impl From<io::Error> for DecodeError {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::UnexpectedEof => Self::Truncated,
            _ => Self::Unreadable(error),
        }
    }
}
