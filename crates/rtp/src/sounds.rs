//! Everything a relay can play by itself, encoded once for both laws and cut into frames.
//!
//! All sessions share one [`Sounds`]; playing costs a look-up. What does not live here: the notes
//! ([`crate::tune`]).

use crate::{
    g711::Codec,
    limits::{FRAME_MS, FRAME_SAMPLES},
    tune::{
        RINGING_EVERY_MS, render_beep, render_busy, render_refusal, render_ring, render_tune,
        render_wrong_number,
    },
};

/// One outgoing payload: 20 ms of G.711.
pub type Frame = [u8; FRAME_SAMPLES];

/// Music that a session may ask for by name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub enum Music {
    /// The tune that Tandem synthesises.
    #[default]
    Default,
}

impl Music {
    /// The music of a name, if there is one.
    pub fn from_name(name: &str) -> Option<Self> {
        (name == Self::Default.name()).then_some(Self::Default)
    }

    /// Its name in the control protocol.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Default => "default",
        }
    }
}

/// A signal to whoever listens.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Tone {
    /// One short beep, then silence.
    #[default]
    Beep,
    /// Three short low beeps, then silence.
    Refused,
    /// A ring-back cadence without end.
    Ringing,
    /// A busy cadence without end.
    Busy,
    /// Three rising notes, again and again.
    WrongNumber,
}

/// The frames of every sound in both laws.
pub struct Sounds {
    music: ByCodec,
    beep: ByCodec,
    refusal: ByCodec,
    ring: ByCodec,
    busy: ByCodec,
    wrong_number: ByCodec,
    silence: [Frame; 2],
}

struct ByCodec {
    pcmu: Box<[Frame]>,
    pcma: Box<[Frame]>,
}

impl Sounds {
    /// Synthesises and encodes everything (some tens of milliseconds; once per process).
    pub fn synthesise() -> Self {
        Self {
            music: ByCodec::encode(&render_tune()),
            beep: ByCodec::encode(&render_beep()),
            refusal: ByCodec::encode(&render_refusal()),
            ring: ByCodec::encode(&render_ring()),
            busy: ByCodec::encode(&render_busy()),
            wrong_number: ByCodec::encode(&render_wrong_number()),
            silence: Codec::ALL.map(|codec| [codec.silence(); FRAME_SAMPLES]),
        }
    }

    /// The frame of `music` at `position`, counted in frames; it repeats without end.
    pub fn music(&self, music: Music, codec: Codec, position: u64) -> &Frame {
        let Music::Default = music;
        let frames = self.music.of(codec);
        let index = position.checked_rem(frames.len() as u64).unwrap_or(0) as usize;
        frames.get(index).unwrap_or_else(|| self.silence(codec))
    }

    /// The frame of a tone at `position`, counted in frames; silence after its end.
    pub fn tone(&self, tone: Tone, codec: Codec, position: u64) -> &Frame {
        let (frames, position) = match tone {
            Tone::Beep => (&self.beep, position),
            Tone::Refused => (&self.refusal, position),
            Tone::Busy => (&self.busy, position % self.busy.pcmu.len() as u64),
            Tone::WrongNumber => {
                (&self.wrong_number, position % self.wrong_number.pcmu.len() as u64)
            }
            Tone::Ringing => (&self.ring, position % u64::from(RINGING_EVERY_MS / FRAME_MS)),
        };
        let frame = usize::try_from(position).ok().and_then(|at| frames.of(codec).get(at));
        frame.unwrap_or_else(|| self.silence(codec))
    }

    /// A frame of digital silence.
    pub fn silence(&self, codec: Codec) -> &Frame {
        let [pcmu, pcma] = &self.silence;
        match codec {
            Codec::Pcmu => pcmu,
            Codec::Pcma => pcma,
        }
    }
}

impl ByCodec {
    fn encode(samples: &[i16]) -> Self {
        let frames = |codec: Codec| {
            let (chunks, _) = samples.as_chunks::<FRAME_SAMPLES>();
            chunks.iter().map(|chunk| chunk.map(|sample| codec.encode(sample))).collect()
        };
        Self { pcmu: frames(Codec::Pcmu), pcma: frames(Codec::Pcma) }
    }

    fn of(&self, codec: Codec) -> &[Frame] {
        match codec {
            Codec::Pcmu => &self.pcmu,
            Codec::Pcma => &self.pcma,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tune::{BEEP_MS, TUNE_MS};

    // Goal: positions go round the loop, the beep ends, both laws carry the same sound.
    #[test]
    fn positions_and_laws() {
        let sounds = Sounds::synthesise();
        let frames = u64::from(TUNE_MS / 20);
        for codec in Codec::ALL {
            for position in [0, 17, frames - 1] {
                let frame = sounds.music(Music::Default, codec, position);
                assert_eq!(frame, sounds.music(Music::Default, codec, position + 3 * frames));
            }
            let beep = |position| sounds.tone(Tone::Beep, codec, position);
            assert_ne!(beep(u64::from(BEEP_MS / 20) - 1), sounds.silence(codec));
            assert_eq!(beep(u64::from(BEEP_MS / 20)), sounds.silence(codec));
            assert_eq!(sounds.silence(codec)[0], codec.silence());
        }
        for position in 0..frames {
            let mu = sounds.music(Music::Default, Codec::Pcmu, position);
            let a = sounds.music(Music::Default, Codec::Pcma, position);
            for (mu, a) in mu.iter().zip(a) {
                let (mu, a) = (Codec::Pcmu.decode(*mu), Codec::Pcma.decode(*a));
                let apart = (i32::from(mu) - i32::from(a)).abs();
                assert!(apart <= 16 + i32::from(mu).abs() / 14, "{mu} and {a}");
            }
        }
    }
}
