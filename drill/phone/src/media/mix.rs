//! Which of several voices are in a packet.
//!
//! A mixer destroys tags, so each person sends a sine of their own. A multiple of 50 Hz fits a packet
//! of 20 ms a whole number of times, and then leaves nothing at the other multiples.

use std::collections::VecDeque;
use std::rc::Rc;

use super::tone::tone_share;
use crate::limits::MIXES_KEPT_MAX;
use crate::time::RunTime;

/// Voices are multiples of this.
pub const VOICE_STEP_HZ: u16 = 50;
/// A voice is sent at 8,000. A mixer may halve that, and a voice that begins within a packet leaves
/// up to 2,550 at its neighbours.
const VOICE_AMPLITUDE_MIN: f32 = 3_000.0;
/// Root mean square of the quietest sound that counts; G.711 adds about 110 to two voices.
const SOUND_RMS_MIN: f32 = 300.0;

/// What a packet holds besides voices.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Background {
    /// Nothing.
    Quiet,
    /// Music, a signal, or a voice too faint to be named.
    Sound,
}

/// What one packet held.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mix {
    /// Its arrival.
    pub at_us: RunTime,
    /// In the order of [`crate::WorldOptions::voices_hz`].
    pub voices_hz: Vec<u16>,
    pub background: Background,
}

/// The latest packets of one call.
#[derive(Debug, Default)]
pub(crate) struct Mixes {
    voices_hz: Rc<[u16]>,
    latest: VecDeque<Mix>,
}

impl Mixes {
    pub(crate) const fn of(voices_hz: Rc<[u16]>) -> Self {
        Self { voices_hz, latest: VecDeque::new() }
    }

    pub(crate) fn hear(&mut self, now: RunTime, samples: &[i16]) {
        if self.voices_hz.is_empty() || samples.is_empty() {
            return;
        }
        let energy: f32 = samples.iter().map(|sample| f32::from(*sample).powi(2)).sum();
        let power = energy / samples.len() as f32;
        let (mut voices_hz, mut rest) = (Vec::new(), power);
        for hz in self.voices_hz.iter() {
            let own = power * tone_share(samples, f32::from(*hz), energy);
            // A sine of amplitude A has the power A^2 / 2.
            if 2.0 * own >= VOICE_AMPLITUDE_MIN.powi(2) {
                voices_hz.push(*hz);
                rest -= own;
            }
        }
        let background =
            if rest >= SOUND_RMS_MIN.powi(2) { Background::Sound } else { Background::Quiet };
        if self.latest.len() == MIXES_KEPT_MAX {
            self.latest.pop_front();
        }
        self.latest.push_back(Mix { at_us: now, voices_hz, background });
    }

    pub(crate) fn since(&self, since: RunTime) -> Vec<Mix> {
        let first = self.latest.partition_point(|mix| mix.at_us < since);
        self.latest.range(first..).cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use std::f32::consts::TAU;

    use super::*;
    use crate::media::g711;
    use crate::sip::RtpCodec;

    /// Sines of these frequencies and amplitudes, after G.711.
    fn packet(sines: &[(u16, f32)]) -> Vec<i16> {
        let sample = |n: u16| -> f32 {
            let sine = |(hz, peak): &(u16, f32)| {
                peak * (TAU * f32::from(*hz) * f32::from(n) / 8_000.0 + 1.0).sin()
            };
            sines.iter().map(sine).sum()
        };
        let law = RtpCodec::Pcmu;
        (0..160).map(|n| g711::decode(law, g711::encode(law, sample(n) as i16))).collect()
    }

    fn listening() -> Mixes {
        Mixes::of((1_300..=3_700).step_by(VOICE_STEP_HZ.into()).collect())
    }

    // Goal: each voice of a mix is named and no other, also next to each other, halved, under music or
    // cut off; what is no voice counts as sound.
    #[test]
    fn voices_are_told_apart() {
        use Background::{Quiet, Sound};
        let mut cut = packet(&[(2_000, 8_000.0)]);
        cut[80..].fill(0);
        let table: [(Vec<i16>, &[u16], Background); 8] = [
            (packet(&[]), &[], Quiet),
            (packet(&[(1_300, 8_000.0)]), &[1_300], Quiet),
            (packet(&[(2_000, 8_000.0), (2_050, 8_000.0)]), &[2_000, 2_050], Quiet),
            (packet(&[(1_500, 4_000.0), (3_700, 4_000.0)]), &[1_500, 3_700], Quiet),
            (packet(&[(523, 4_000.0), (1_047, 6_000.0), (2_093, 800.0)]), &[], Sound),
            (packet(&[(440, 1_500.0), (1_350, 8_000.0)]), &[1_350], Sound),
            (packet(&[(1_500, 8_000.0), (2_500, 800.0)]), &[1_500], Sound),
            (cut, &[2_000], Sound),
        ];
        for (row, (samples, voices_hz, background)) in table.into_iter().enumerate() {
            let mut mixes = listening();
            mixes.hear(RunTime::START, &samples);
            let mix = mixes.since(RunTime::START).remove(0);
            assert_eq!(
                (mix.voices_hz.as_slice(), mix.background),
                (voices_hz, background),
                "{row}"
            );
        }
    }

    // Goal: packets are given from a moment on, and the oldest go at the limit.
    #[test]
    fn the_latest_are_kept() {
        let mut mixes = Mixes::of(Rc::from([2_000]));
        let last_ms = MIXES_KEPT_MAX as u64;
        for ms in 0..=last_ms {
            mixes.hear(RunTime::from_ms(ms), &[0; 8]);
        }
        assert_eq!(mixes.since(RunTime::START)[0].at_us, RunTime::from_ms(1));
        assert_eq!(mixes.since(RunTime::from_ms(last_ms - 1)).len(), 2);
    }
}
