//! Equal loudness, limited peaks, and clean ends. Levels are in dB of full scale; `prompts/make.py` has the same.

use tandem_flow::play::Audio;
use tandem_rtp::g711::Codec;

use super::{DecodeError, RATE};

pub(super) const LOUDNESS_DB: f32 = -20.0;
const PEAK_DB: f32 = -1.0;
/// Quieter frames do not count at all.
const GATE_DB: f32 = -70.0;
/// A quieter file is only noise.
const SILENT_DB: f32 = -60.0;
/// What is quieter at the ends is cut off, but for a margin: two prompts join with less than 60 ms of silence.
const EDGE_DB: f32 = -44.0;
const MS: usize = RATE as usize / 1_000;
const MARGIN: usize = 20 * MS;
const FADE: usize = 5 * MS;
/// The limiter's gain takes this long to double, on either side of a peak.
const LIMITER_DOUBLING: usize = 10 * MS;

pub(super) fn polish(mut samples: Vec<f32>) -> Result<Audio, DecodeError> {
    let loudness = loudness_db(&samples).filter(|db| *db > SILENT_DB).ok_or(DecodeError::Silent)?;
    amplify(&mut samples, amplitude(LOUDNESS_DB - loudness));
    let is_heard = |frame: &[f32]| power(frame) > amplitude(EDGE_DB).powi(2);
    let first = samples.chunks(FADE).position(is_heard).ok_or(DecodeError::Silent)?;
    let last = samples.chunks(FADE).rposition(is_heard).ok_or(DecodeError::Silent)?;
    samples.truncate((last + 1) * FADE + MARGIN);
    samples.drain(..(first * FADE).saturating_sub(MARGIN));
    let encode = |(at, sample): (usize, &f32)| {
        let from_an_end = at.min(samples.len() - 1 - at).min(FADE);
        Codec::Pcmu.encode((sample * from_an_end as f32 / FADE as f32 * 32_767.0).round() as i16)
    };
    Ok(Audio(samples.iter().enumerate().map(encode).collect()))
}

/// The mean power without the pauses. It is gated as in EBU R 128, but by frames of 20 ms, so that a single short
/// word has a loudness too.
pub(super) fn loudness_db(samples: &[f32]) -> Option<f32> {
    let powers: Vec<f32> = samples.chunks(20 * MS).map(power).collect();
    let mean_from = |gate: f32| {
        let counted: Vec<f32> = powers.iter().copied().filter(|power| *power >= gate).collect();
        (!counted.is_empty()).then(|| counted.iter().sum::<f32>() / counted.len() as f32)
    };
    let mean = mean_from(amplitude(GATE_DB).powi(2))?;
    Some(10.0 * mean_from(mean / 10.0)?.log10())
}

/// By this gain, and smoothly by less around the peaks that it would clip.
fn amplify(samples: &mut [f32], gain: f32) {
    let (peak, rise) = (amplitude(PEAK_DB), (1.0 / LIMITER_DOUBLING as f32).exp2());
    let mut gains: Vec<f32> = samples.iter().map(|sample| gain.min(peak / sample.abs())).collect();
    let follow = |before: f32, gain: &mut f32| {
        *gain = gain.min(before * rise);
        *gain
    };
    gains.iter_mut().fold(gain, follow);
    gains.iter_mut().rfold(gain, follow);
    samples.iter_mut().zip(gains).for_each(|(sample, gain)| *sample *= gain);
}

fn power(frame: &[f32]) -> f32 {
    frame.iter().map(|sample| sample * sample).sum::<f32>() / frame.len() as f32
}

fn amplitude(db: f32) -> f32 {
    10_f32.powf(db / 20.0)
}
