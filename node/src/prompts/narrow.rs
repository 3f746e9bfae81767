//! Brings audio of any rate and any number of channels to mono at 8 kHz while it is decoded, so that memory never
//! holds more than the longest prompt.

use std::{
    f64::consts::{SQRT_2, TAU},
    ops::RangeInclusive,
};

use rubato::{
    Async, FixedAsync, Resampler, SincInterpolationParameters, SincInterpolationType,
    WindowFunction, audioadapter_buffers::direct::InterleavedSlice,
};
use tandem_cluster::limits::PROMPT_MS_MAX;

use super::{DecodeError, RATE};

const RATES: RangeInclusive<u32> = 1_000..=768_000;
/// No telephone plays what lies below, so it must not count as loudness.
const LOW_CUT_HZ: f64 = 80.0;
/// With this many samples at 8 kHz and this share of 4 kHz, the filter passes 3.4 kHz and stops 4 kHz.
const FILTER_SAMPLES: u32 = 96;
const FILTER_CUTOFF: f32 = 0.925;
const CHUNK: usize = 4_096;
/// Some programs write floating-point samples at the scale of integers; none is larger.
const SAMPLE_MAX: f32 = 4e9;

pub(super) struct Narrow {
    rate: u32,
    channels: usize,
    /// The channels of the frame that is arriving.
    frame: Vec<f32>,
    frames: u64,
    low_cut: LowCut,
    /// `None` at 8 kHz.
    resampler: Option<Async<f32>>,
    waiting: Vec<f32>,
    done: Vec<f32>,
}

impl Narrow {
    pub(super) fn new(rate: u32, channels: usize) -> Result<Self, DecodeError> {
        if !RATES.contains(&rate) || channels == 0 {
            return Err(DecodeError::Damaged(format!(
                "it claims {channels} channels at {rate} Hz"
            )));
        }
        let filter = SincInterpolationParameters {
            sinc_len: (FILTER_SAMPLES * rate.max(RATE) / RATE) as usize,
            f_cutoff: Some(FILTER_CUTOFF),
            oversampling_factor: 128,
            interpolation: SincInterpolationType::Linear,
            window: WindowFunction::BlackmanHarris,
        };
        let ratio = f64::from(RATE) / f64::from(rate);
        let resampler = || Async::new_sinc(ratio, 1.0, &filter, CHUNK, 1, FixedAsync::Input);
        Ok(Self {
            rate,
            channels,
            frame: Vec::new(),
            frames: 0,
            low_cut: LowCut::new(rate),
            resampler: (rate != RATE).then(resampler).transpose().map_err(DecodeError::damaged)?,
            waiting: Vec::new(),
            done: Vec::new(),
        })
    }

    /// Refuses audio that is too long by its file's own word, before any of it is converted.
    pub(super) fn for_frames(self, frames: u64) -> Result<Self, DecodeError> {
        let is_long = frames.saturating_mul(1_000) > PROMPT_MS_MAX * u64::from(self.rate);
        if is_long { Err(DecodeError::TooLong) } else { Ok(self) }
    }

    /// Takes the next sample; the channels take turns.
    pub(super) fn push(&mut self, sample: f32) -> Result<(), DecodeError> {
        if !(-SAMPLE_MAX..=SAMPLE_MAX).contains(&sample) {
            return Err(DecodeError::damaged("a sample is out of range"));
        }
        self.frame.push(sample);
        if self.frame.len() < self.channels {
            return Ok(());
        }
        self.frames += 1;
        if self.frames * 1_000 > PROMPT_MS_MAX * u64::from(self.rate) {
            return Err(DecodeError::TooLong);
        }
        let mono = self.frame.drain(..).sum::<f32>() / self.channels as f32;
        self.waiting.push(self.low_cut.next(mono));
        if self.waiting.len() == CHUNK { self.resample() } else { Ok(()) }
    }

    pub(super) fn frames(&self) -> u64 {
        self.frames
    }

    /// Refuses fewer frames than the file has promised.
    pub(super) fn with_at_least(self, frames: u64) -> Result<Self, DecodeError> {
        if self.frames < frames { Err(DecodeError::Truncated) } else { Ok(self) }
    }

    pub(super) fn end(mut self) -> Result<Vec<f32>, DecodeError> {
        if self.frames == 0 {
            return Err(DecodeError::Empty);
        }
        let delay = self.resampler.as_ref().map_or(0, Resampler::output_delay);
        let end = delay + (self.frames * u64::from(RATE) / u64::from(self.rate)) as usize;
        while self.done.len() < end {
            self.waiting.resize(CHUNK, 0.0);
            self.resample()?;
        }
        self.done.truncate(end);
        self.done.drain(..delay);
        Ok(self.done)
    }

    fn resample(&mut self) -> Result<(), DecodeError> {
        match &mut self.resampler {
            None => self.done.append(&mut self.waiting),
            Some(resampler) => {
                let chunk = InterleavedSlice::new(&self.waiting[..], 1, CHUNK);
                let resampled = resampler.process(&chunk.map_err(DecodeError::damaged)?, None);
                self.done.extend(resampled.map_err(DecodeError::damaged)?.take_data());
                self.waiting.clear();
            }
        }
        Ok(())
    }
}

/// A Butterworth high-pass of second order, which also removes a constant offset.
struct LowCut {
    gain: f64,
    feedback: [f64; 2],
    /// The last two; before the first, the first itself, so that an offset makes no step.
    inputs: Option<[f64; 2]>,
    outputs: [f64; 2],
}

impl LowCut {
    fn new(rate: u32) -> Self {
        let k = (TAU / 2.0 * LOW_CUT_HZ / f64::from(rate)).tan();
        let gain = 1.0 / (1.0 + SQRT_2 * k + k * k);
        let feedback = [2.0 * (k * k - 1.0) * gain, (1.0 - SQRT_2 * k + k * k) * gain];
        Self { gain, feedback, inputs: None, outputs: [0.0; 2] }
    }

    fn next(&mut self, sample: f32) -> f32 {
        let x = f64::from(sample);
        let ([x1, x2], [y1, y2]) = (self.inputs.unwrap_or([x, x]), self.outputs);
        let y = self.gain * (x - 2.0 * x1 + x2) - self.feedback[0] * y1 - self.feedback[1] * y2;
        // Numbers that fade towards zero are slow to compute with.
        let y = if y.abs() < 1e-20 { 0.0 } else { y };
        (self.inputs, self.outputs) = (Some([x, x1]), [y, y1]);
        y as f32
    }
}
