//! Finds the end of a greeting: a person's hello, or an answering machine's announcement and its beep.
//!
//! It does not tell the two apart. A short greeting is over after a short pause. A long one pauses between its sentences and before
//! its beep, so it is over only after a long pause, or after the beep. A person who has said much and heard nothing asks
//! "Hello?", and that is a short greeting again.

use crate::{
    g711::Codec,
    limits::{FRAME_MS, SAMPLES_PER_MS, SPEECH_LEVEL},
};

/// A greeting that has lasted longer than this is a machine's. A person who says their name takes about two seconds.
const SHORT_GREETING_MS: u32 = 2_400;
/// A sound up to this length behind a pause is a person's question, because a machine speaks in sentences.
const QUESTION_MS_MAX: u32 = 800;
const PAUSE_AFTER_SHORT_MS: u32 = 1_000;
/// Also where nothing has been heard at all.
const PAUSE_AFTER_LONG_MS: u32 = 2_500;
const PAUSE_AFTER_BEEP_MS: u32 = 200;
const BEEP_MS_MIN: u32 = 100;

/// What has been heard of one greeting.
#[derive(Debug, Default)]
pub(crate) struct Greeting {
    /// From its first sound to its latest.
    spoken_ms: u32,
    /// The same since the latest pause that would have ended a short greeting.
    sentence_ms: u32,
    /// Since the latest sound.
    silent_ms: u32,
    /// How long that sound has been one tone.
    tone_ms: u32,
}

impl Greeting {
    pub(crate) fn hear(&mut self, codec: Codec, payload: &[u8]) {
        let samples: Vec<i64> = payload.iter().map(|byte| codec.decode(*byte).into()).collect();
        let level: u64 = samples.iter().map(|sample| sample.unsigned_abs()).sum();
        if samples.is_empty() || level < (SPEECH_LEVEL * samples.len()) as u64 {
            return;
        }
        let length_ms = samples.len() as u32 / SAMPLES_PER_MS;
        let since_ms = if self.spoken_ms == 0 { 0 } else { self.silent_ms };
        self.spoken_ms = self.spoken_ms.saturating_add(since_ms.max(length_ms));
        self.sentence_ms = if since_ms < PAUSE_AFTER_SHORT_MS {
            self.sentence_ms.saturating_add(since_ms.max(length_ms))
        } else {
            length_ms
        };
        self.silent_ms = 0;
        if is_tone(&samples) {
            self.tone_ms = self.tone_ms.saturating_add(length_ms);
        } else if self.tone_ms > BEEP_MS_MIN {
            // A beep ends within a packet, which is then no pure tone.
            self.tone_ms = BEEP_MS_MIN;
        } else {
            self.tone_ms = 0;
        }
    }

    /// Lets the time of one frame pass, and says whether the greeting is over. A phone may send nothing while it is silent.
    pub(crate) fn is_over_after_frame(&mut self) -> bool {
        self.silent_ms += FRAME_MS;
        let pause_ms = match self.spoken_ms {
            _ if self.tone_ms >= BEEP_MS_MIN => PAUSE_AFTER_BEEP_MS,
            1..=SHORT_GREETING_MS => PAUSE_AFTER_SHORT_MS,
            _ if (1..=QUESTION_MS_MAX).contains(&self.sentence_ms) => PAUSE_AFTER_SHORT_MS,
            _ => PAUSE_AFTER_LONG_MS,
        };
        self.silent_ms >= pause_ms
    }
}

/// In one tone, the sum of a sample's two neighbours is a fixed multiple of it, which is twice the cosine of the tone's step.
fn is_tone(samples: &[i64]) -> bool {
    let (mut own, mut mixed, mut around) = (0_i128, 0_i128, 0_i128);
    for [before, sample, after] in samples.array_windows() {
        own += i128::from(sample * sample);
        mixed += i128::from(sample * (before + after));
        around += i128::from((before + after) * (before + after));
    }
    // The multiple is below 1.92 from 360 Hz on, and a voice's pitch is lower.
    let is_high = 100 * mixed < 192 * own;
    let is_pure = 200 * (around * own - mixed * mixed) < own * own;
    is_high && is_pure
}

#[cfg(test)]
mod tests {
    use super::*;

    const SILENCE: &[f64] = &[];
    const VOICE: &[f64] = &[140.0, 420.0, 700.0, 1_260.0];
    const BEEP: &[f64] = &[1_000.0];

    /// When a greeting of these sounds is over, each with its frequencies and its length.
    fn end_ms(sounds: &[(&[f64], u32)]) -> u32 {
        let frames = sounds
            .iter()
            .flat_map(|(sound, ms)| std::iter::repeat_n(*sound, (ms / FRAME_MS) as usize));
        let mut greeting = Greeting::default();
        for (frame, sound) in (0..).zip(frames.chain(std::iter::repeat(SILENCE))) {
            let sample = |at: u32| {
                let turn = std::f64::consts::TAU * f64::from(frame * 160 + at) / 8_000.0;
                Codec::Pcmu
                    .encode(sound.iter().map(|hertz| 4_000.0 * (turn * hertz).sin()).sum::<f64>()
                        as i16)
            };
            greeting.hear(Codec::Pcmu, &(0..160).map(sample).collect::<Vec<_>>());
            if greeting.is_over_after_frame() {
                return (frame + 1) * FRAME_MS;
            }
        }
        unreachable!("silence goes on for ever")
    }

    #[test]
    fn a_hello_is_over_after_a_second_and_a_silent_line_later() {
        assert_eq!(end_ms(&[(SILENCE, 400), (VOICE, 600)]), 1_980);
        assert_eq!(end_ms(&[]), 2_500);
    }

    #[test]
    fn a_person_who_says_much_is_answered_too() {
        assert_eq!(end_ms(&[(VOICE, 1_800)]), 2_780);
        let hello = [(SILENCE, 2_000), (VOICE, 400)];
        assert_eq!(end_ms(&[&[(VOICE, 3_000)][..], &hello, &hello].concat()), 6_380);
    }

    #[test]
    fn a_machine_is_waited_for_through_its_pauses_until_its_beep() {
        let announcement = [(VOICE, 600), (SILENCE, 600), (VOICE, 4_000), (SILENCE, 2_000)];
        assert_eq!(end_ms(&[&announcement[..], &[(BEEP, 400)]].concat()), 7_780);
        assert_eq!(end_ms(&announcement), 7_680);
    }
}
