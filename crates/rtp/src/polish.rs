//! Gives prompts equal loudness, limited peaks, and clean ends. `prompts/make.py` has the same levels.
//!
//! Every node polishes an announcement by phone, and all must get the same bytes. So this file uses only arithmetic that
//! IEEE 754 defines exactly, and no powers or logarithms. A change of the result needs a machine version.

use crate::{g711::Codec, limits::SAMPLES_PER_MS};

/// The power of -20 dB of full scale.
pub const LOUDNESS: f32 = 1e-2;
/// The amplitude of -1 dB.
const PEAK: f32 = 0.891_25;
/// Frames with less power do not count at all: -70 dB.
const GATE: f32 = 1e-7;
/// A quieter file is only noise: -60 dB.
const SILENT: f32 = 1e-6;
/// What is quieter than -44 dB at the ends is cut off, but for a margin: two prompts join with less than 60 ms of silence.
const EDGE: f32 = 3.981e-5;
const MS: usize = SAMPLES_PER_MS as usize;
const MARGIN: usize = 20 * MS;
const FADE: usize = 5 * MS;
/// The limiter's gain doubles in 10 ms, on either side of a peak.
const RISE_PER_SAMPLE: f32 = 1.008_702;
const FULL_SCALE: f32 = 32_767.0;

/// Turns samples from -1 to 1 into μ-law; `None` when they hold only silence.
pub fn polish(mut samples: Vec<f32>) -> Option<Vec<u8>> {
    let loudness = loudness(&samples).filter(|power| *power > SILENT)?;
    amplify(&mut samples, (LOUDNESS / loudness).sqrt());
    let is_heard = |frame: &[f32]| power(frame) > EDGE;
    let first = samples.chunks(FADE).position(is_heard)?;
    let last = samples.chunks(FADE).rposition(is_heard)?;
    samples.truncate((last + 1) * FADE + MARGIN);
    samples.drain(..(first * FADE).saturating_sub(MARGIN));
    let encode = |(at, sample): (usize, &f32)| {
        let from_an_end = at.min(samples.len() - 1 - at).min(FADE);
        Codec::Pcmu.encode((sample * from_an_end as f32 / FADE as f32 * FULL_SCALE).round() as i16)
    };
    Some(samples.iter().enumerate().map(encode).collect())
}

/// The same for a recording in μ-law.
pub fn polish_recording(recording: &[u8]) -> Option<Vec<u8>> {
    polish(recording.iter().map(|byte| f32::from(Codec::Pcmu.decode(*byte)) / FULL_SCALE).collect())
}

/// The mean power without the pauses. It is gated as in EBU R 128, but by frames of 20 ms, so that a single short
/// word has a loudness too.
pub fn loudness(samples: &[f32]) -> Option<f32> {
    let powers: Vec<f32> = samples.chunks(20 * MS).map(power).collect();
    let mean_from = |gate: f32| {
        let counted: Vec<f32> = powers.iter().copied().filter(|power| *power >= gate).collect();
        (!counted.is_empty()).then(|| counted.iter().sum::<f32>() / counted.len() as f32)
    };
    mean_from(mean_from(GATE)? / 10.0)
}

/// By this gain, and smoothly by less around the peaks that it would clip.
fn amplify(samples: &mut [f32], gain: f32) {
    let mut gains: Vec<f32> = samples.iter().map(|sample| gain.min(PEAK / sample.abs())).collect();
    let follow = |before: f32, gain: &mut f32| {
        *gain = gain.min(before * RISE_PER_SAMPLE);
        *gain
    };
    gains.iter_mut().fold(gain, follow);
    gains.iter_mut().rfold(gain, follow);
    samples.iter_mut().zip(gains).for_each(|(sample, gain)| *sample *= gain);
}

fn power(frame: &[f32]) -> f32 {
    frame.iter().map(|sample| sample * sample).sum::<f32>() / frame.len() as f32
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: a quiet recording loses its silent ends and gets the usual loudness, always with the same bytes.
    #[test]
    fn a_recording_is_polished() {
        let voice = (0..4_000_i16).map(|at| Codec::Pcmu.encode((at % 40 - 20) * 25));
        let silence = || std::iter::repeat_n(Codec::Pcmu.encode(0), 8_000);
        let recording: Vec<u8> = silence().chain(voice).chain(silence()).collect();
        let polished = polish_recording(&recording).expect("it is not silent");
        let samples = polished.iter().map(|byte| f32::from(Codec::Pcmu.decode(*byte)) / FULL_SCALE);
        let loudness = loudness(&samples.collect::<Vec<_>>()).expect("it is not silent");
        assert!(polished.len() == 4_000 + 2 * MARGIN && (loudness / LOUDNESS - 1.0).abs() < 0.05);
        let sum = polished
            .iter()
            .fold(0_u32, |sum, byte| sum.wrapping_mul(31).wrapping_add((*byte).into()));
        assert_eq!(sum, 4_106_415_608, "nodes must agree: other bytes need a new machine version");
    }
}
