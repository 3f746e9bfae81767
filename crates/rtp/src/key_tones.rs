//! Key presses as tones in the audio (ITU-T Q.23 and Q.24), for calls without telephone-events.
//!
//! A key is one of four low and one of four high frequencies. Speech has such pairs too, but hardly ever alone and
//! steady. So the two must hold nearly all of the power in several windows in a row.

use std::array::from_fn;

use crate::{
    dtmf::{Digit, DtmfEvent},
    g711::Codec,
    limits::{DTMF_LOST_END_US, SAMPLES_PER_MS},
    packet::{RtpHeader, RtpPacket},
    time::MonotonicTime,
};

/// 15 ms. A shorter window cannot tell neighbouring frequencies apart, and a longer one misses those that are 1.5 % off.
const WINDOW: usize = 120;
const _: () = assert!(WINDOW.is_multiple_of(8));
/// Windows overlap by half.
const STEP: usize = WINDOW / 2;
/// 2 cos(2π f / 8000) of 697, 770, 852 and 941 Hz, and of 1209, 1336, 1477 and 1633 Hz.
const COEFFICIENTS: [f32; 8] =
    [1.707_738, 1.645_281, 1.568_687, 1.478_205, 1.164_104, 0.996_37, 0.798_618, 0.568_533];
/// Event codes, by low and high frequency.
const KEYPAD: [[u8; 4]; 4] = [[1, 2, 3, 12], [4, 5, 6, 13], [7, 8, 9, 14], [10, 0, 11, 15]];
/// The power of a tone at -36 dBm0.
const POWER_MIN: f32 = 64_000.0;
/// How much stronger the low tone may be (9 dB), and the high one (6 dB).
const LOW_ABOVE_HIGH_MAX: f32 = 8.0;
const HIGH_ABOVE_LOW_MAX: f32 = 4.0;
/// The pair's share of a window's power.
const SHARE_MIN: f32 = 0.7;
/// The same for a key under speech. Vowels reach that too, so it counts only while somebody is known to type.
const SHARE_UNDER_SPEECH_MIN: f32 = 0.1;
/// In so many windows in a row, a tone of 40 ms begins a press and one of 20 ms does not.
const WINDOWS_TO_BEGIN: u32 = 4;
/// So many windows without it end a press: a pause of 40 ms does, and a break of 10 ms does not.
const WINDOWS_TO_END: u32 = 4;

/// Reads key presses out of one phone's audio.
#[derive(Debug, Default)]
pub struct ToneReceiver {
    /// The newest packet, its samples, and when it came.
    last: Option<(RtpHeader, usize, MonotonicTime)>,
    window: Vec<f32>,
    /// What the latest windows held, and how many of them in a row.
    run: (Option<Digit>, u32),
    held: Option<Held>,
}

#[derive(Debug, Clone, Copy)]
struct Held {
    digit: Digit,
    windows: u32,
    /// Windows since the last one that had the tone.
    missed: u32,
}

impl ToneReceiver {
    /// Takes an audio packet, and returns the press that has ended in it. A packet is too short for two.
    pub fn handle(
        &mut self,
        now: MonotonicTime,
        codec: Codec,
        packet: &RtpPacket<'_>,
    ) -> Option<DtmfEvent> {
        let (header, mut ended) = (packet.header, None);
        if let Some((last, samples, _)) = self.last.filter(|(it, ..)| it.ssrc == header.ssrc) {
            let newer = header.sequence.wrapping_sub(last.sequence) as i16;
            if newer <= 0 {
                return None;
            }
            // The sender has left out silence. Lost packets end no press.
            if newer == 1 && header.timestamp.samples_since(last.timestamp) > 2 * samples as i32 {
                ended = self.fall_silent();
            }
        }
        self.last = Some((header, packet.payload.len(), now));
        for byte in packet.payload {
            self.window.push(codec.decode(*byte).into());
            if self.window.len() == WINDOW {
                ended = self.follow(key_in(&self.window, SHARE_MIN)).or(ended);
                self.window.drain(..STEP);
            }
        }
        ended
    }

    /// When [`Self::handle_tick`] stops waiting for more audio.
    pub(crate) fn gives_up_at(&self) -> Option<MonotonicTime> {
        self.last.map(|(.., at)| at.plus_micros(DTMF_LOST_END_US))
    }

    /// Returns the press behind which no audio has come.
    pub fn handle_tick(&mut self, now: MonotonicTime) -> Option<DtmfEvent> {
        self.last.take_if(|(.., at)| now.micros_since(*at) >= DTMF_LOST_END_US)?;
        self.fall_silent()
    }

    fn fall_silent(&mut self) -> Option<DtmfEvent> {
        self.window.clear();
        self.run = (None, 0);
        self.held.take().map(Held::press)
    }

    fn follow(&mut self, key: Option<Digit>) -> Option<DtmfEvent> {
        self.run = (key, if self.run.0 == key { self.run.1.saturating_add(1) } else { 1 });
        if let Some(held) = &mut self.held {
            held.windows = held.windows.saturating_add(1);
            held.missed = if key == Some(held.digit) { 0 } else { held.missed + 1 };
        }
        let ended = self.held.take_if(|held| held.missed >= WINDOWS_TO_END);
        if let (Some(digit), windows @ WINDOWS_TO_BEGIN..) = self.run {
            self.held.get_or_insert(Held { digit, windows, missed: 0 });
        }
        ended.map(Held::press)
    }
}

impl Held {
    fn press(self) -> DtmfEvent {
        let samples = (self.windows - self.missed).saturating_mul(STEP as u32);
        DtmfEvent { digit: self.digit, duration_ms: samples / SAMPLES_PER_MS }
    }
}

/// The key whose two tones have this share of a window's power. Goertzel's recurrence gives the power at each frequency.
fn key_in(window: &[f32], share_min: f32) -> Option<Digit> {
    // In rows of eight, the processor does the sums and the frequencies side by side.
    let mut squares = [0.0_f32; 8];
    for row in window.as_chunks::<8>().0 {
        squares = from_fn(|at| squares[at] + row[at] * row[at]);
    }
    let all = squares.iter().sum::<f32>() / WINDOW as f32;
    if all < 2.0 * POWER_MIN {
        return None;
    }
    let (mut last, mut before) = ([0.0_f32; 8], [0.0_f32; 8]);
    for sample in window {
        (last, before) = (from_fn(|at| sample - before[at] + COEFFICIENTS[at] * last[at]), last);
    }
    let powers = last.iter().zip(&before).zip(COEFFICIENTS).map(|((last, before), coefficient)| {
        let squared = last * last + before * before - coefficient * last * before;
        2.0 * squared / (WINDOW * WINDOW) as f32
    });
    let strongest = |from| {
        let group = powers.clone().skip(from).take(4);
        group.enumerate().max_by(|one, other| one.1.total_cmp(&other.1))
    };
    let ((row, low), (column, high)) = (strongest(0)?, strongest(4)?);
    let is_key = low.min(high) >= POWER_MIN
        && low <= high * LOW_ABOVE_HIGH_MAX
        && high <= low * HIGH_ABOVE_LOW_MAX
        && low + high >= all * share_min;
    if is_key { Digit::from_event(*KEYPAD.get(row)?.get(column)?) } else { None }
}

/// A set of keys. It has no `Debug`, because keys are card numbers and PINs.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct KeySet(u16);

impl KeySet {
    pub(crate) fn insert(&mut self, key: Digit) {
        self.0 |= 1 << key.event();
    }

    fn contains(self, key: Digit) -> bool {
        self.0 & (1 << key.event()) != 0
    }
}

/// How likely it is that audio has a part of a key's tone.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Suspicion {
    Usual,
    /// One window with a key's pair is enough. Telephone-events have named these keys, so their tones count under speech
    /// too.
    High(KeySet),
}

/// Silences the key tones in one direction of a recording, piece after piece.
#[derive(Debug, Default)]
pub(crate) struct ToneEraser {
    /// So many samples at the beginning of the next piece belong to a tone.
    carried: usize,
    /// For so many samples from the beginning of the next piece, a further key is likely.
    typing: usize,
}

impl ToneEraser {
    /// The edges of a tone share their windows with something else, so this much goes on both sides.
    const MARGIN: usize = 2 * WINDOW;
    /// The next key of a number follows within 2 s.
    const KEYS_APART_MAX: usize = 2_000 * SAMPLES_PER_MS as usize;
    /// So many samples behind a piece decide about its end.
    pub(crate) const LOOKS_AHEAD: usize = Self::MARGIN + WINDOW;

    /// Also silences what the other has found to reach into the next piece.
    pub(crate) fn carry_on_from(&mut self, other: &Self) {
        self.carried = self.carried.max(other.carried);
    }

    /// `audio` is mu-law. It begins with a copy of the piece, and goes on with what has come behind it.
    pub(crate) fn erase(&mut self, piece: &mut [u8], audio: &[u8], suspicion: Suspicion) {
        let (silence, length) = (Codec::Pcmu.silence(), piece.len());
        let mut until = self.carried;
        piece[..until.min(length)].fill(silence);
        let key_at = |at: usize, share_min: f32| {
            let bytes: &[u8; WINDOW] = audio.get(at..)?.first_chunk()?;
            key_in(&bytes.map(|byte| f32::from(Codec::Pcmu.decode(byte))), share_min)
        };
        let keys_beside = |at: usize, share_min: f32| {
            [at + STEP, at.wrapping_sub(STEP)].map(|beside| key_at(beside, share_min))
        };
        // Speech has a key's pair now and then, but hardly in two windows.
        let is_press = |at: usize| {
            let key = key_at(at, SHARE_MIN);
            key.is_some() && keys_beside(at, SHARE_MIN).contains(&key)
        };
        let is_steady =
            |at: usize, key: Digit| keys_beside(at, SHARE_UNDER_SPEECH_MIN) == [Some(key); 2];
        // A gateway cuts a tone off when it has recognised it, and the rest of a tone may still be under way.
        let is_cut_off = |at: usize| {
            let behind = audio.iter().skip(at + WINDOW + STEP);
            behind.take(WINDOW).all(|byte| *byte == silence)
        };
        let is_named =
            |key: Digit| matches!(suspicion, Suspicion::High(keys) if keys.contains(key));
        // Up to here the audio ahead has been searched for a clear press.
        let mut searched = 0;
        for at in (0..length + Self::MARGIN).step_by(STEP) {
            let is_one_enough = suspicion != Suspicion::Usual || is_cut_off(at);
            // A press of 40 ms fills one of every second window, so the others need no look.
            let is_usual_window = is_one_enough || at % WINDOW == 0;
            if !is_usual_window && at >= self.typing {
                continue;
            }
            let Some(key) = key_at(at, SHARE_UNDER_SPEECH_MIN) else { continue };
            let is_pressed = is_usual_window && is_press(at);
            if is_pressed {
                self.typing = self.typing.max(at + Self::KEYS_APART_MAX);
            } else if at >= self.typing && (is_steady(at, key) || is_steady(at + STEP, key)) {
                // This may be a vowel. It is taken for a key if a clear one follows in the audio that has come by now.
                let end = audio.len().min(at + Self::KEYS_APART_MAX);
                if let Some(next) = (searched.max(at)..end).step_by(WINDOW).find(|at| is_press(*at))
                {
                    self.typing = next + Self::KEYS_APART_MAX;
                }
                searched = end;
            }
            let is_clear = is_pressed || (is_one_enough && key_at(at, SHARE_MIN).is_some());
            if is_clear || ((at < self.typing || is_named(key)) && is_steady(at, key)) {
                until = at + WINDOW + Self::MARGIN;
                piece[at.saturating_sub(Self::MARGIN)..until.min(length)].fill(silence);
            }
        }
        self.carried = until.saturating_sub(length);
        self.typing = self.typing.saturating_sub(length);
    }
}

#[cfg(test)]
mod tests {
    use std::f32::consts::TAU;

    use super::*;
    use crate::{
        ids::{PayloadType, Ssrc},
        packet::{self, outgoing_header},
        time::RtpTime,
    };

    const KEYS: &str = "123A456B789C*0#D";

    /// How a phone sends its keys.
    #[derive(Debug, Clone, Copy)]
    struct Phone {
        tone_ms: usize,
        pause_ms: usize,
        /// Of the low and the high tone.
        amplitudes: (f32, f32),
        /// Its frequencies are so many times the right ones.
        pitch: f32,
        noise: f32,
    }

    const USUAL: Phone =
        Phone { tone_ms: 80, pause_ms: 40, amplitudes: (5e3, 6e3), pitch: 1.0, noise: 0.0 };

    fn audio(phone: Phone, keys: &str) -> Vec<u8> {
        let mut audio = vec![0.0; 37];
        for key in keys.chars().filter_map(|key| KEYS.find(key)) {
            let low = [697.0, 770.0, 852.0, 941.0][key / 4];
            let high = [1_209.0, 1_336.0, 1_477.0, 1_633.0][key % 4];
            let wave = |hz: f32, at: usize| (TAU * hz * phone.pitch * at as f32 / 8e3).sin();
            let pair =
                |at| phone.amplitudes.0 * wave(low, at) + phone.amplitudes.1 * wave(high, at);
            audio.extend((0..phone.tone_ms * 8).map(pair).chain(vec![0.0; phone.pause_ms * 8]));
        }
        let mut state = 1_u32;
        let noisy = |sample: f32| {
            state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
            Codec::Pcmu
                .encode((sample + phone.noise * f32::from((state >> 16) as i16) / 32e3) as i16)
        };
        audio.into_iter().map(noisy).collect()
    }

    /// The keys that are heard in frames with these sequence numbers and places in time.
    fn heard_in<'a>(frames: impl Iterator<Item = (usize, (usize, &'a [u8]))>) -> String {
        let (mut receiver, mut presses) = (ToneReceiver::default(), Vec::new());
        for (sequence, (place, frame)) in frames {
            let (kind, timestamp) =
                (PayloadType::TELEPHONE_EVENT, RtpTime::new(place as u32 * 160));
            let header = outgoing_header(kind, false, sequence as u16, timestamp, Ssrc(1));
            let mut bytes = [0; 200];
            let len = packet::write(&header, None, frame, &mut bytes).unwrap();
            let packet = RtpPacket::parse(&bytes[..len]).unwrap();
            presses.extend(receiver.handle(MonotonicTime::from_millis(0), Codec::Pcmu, &packet));
        }
        presses.extend(receiver.handle_tick(MonotonicTime::from_millis(1_000)));
        presses.iter().map(|press| press.digit.as_char()).collect()
    }

    fn heard(phone: Phone, keys: &str) -> String {
        heard_in(audio(phone, keys).chunks(160).enumerate().enumerate())
    }

    // Goal: each key counts once from every phone that Q.24 allows, also if it is pressed twice.
    #[test]
    fn keys_are_heard() {
        let keys = format!("{KEYS}1155##");
        for phone in [
            USUAL,
            Phone { tone_ms: 40, ..USUAL },
            Phone { tone_ms: 1_000, ..USUAL },
            Phone { pitch: 1.015, ..USUAL },
            Phone { pitch: 0.985, ..USUAL },
            Phone { amplitudes: (8e3, 3.2e3), ..USUAL },
            Phone { amplitudes: (4e3, 6.3e3), ..USUAL },
            Phone { amplitudes: (700.0, 700.0), ..USUAL },
            Phone { noise: 1_700.0, ..USUAL },
        ] {
            assert_eq!(heard(phone, &keys), keys, "{phone:?}");
        }
    }

    // Goal: what is too short, too faint, out of tune or a single tone is no key.
    #[test]
    fn other_sounds_are_no_keys() {
        for phone in [
            Phone { tone_ms: 20, ..USUAL },
            Phone { amplitudes: (100.0, 100.0), ..USUAL },
            Phone { pitch: 1.035, ..USUAL },
            Phone { pitch: 0.965, ..USUAL },
            Phone { amplitudes: (8e3, 0.0), ..USUAL },
            Phone { amplitudes: (0.0, 0.0), noise: 9e3, ..USUAL },
        ] {
            assert_eq!(heard(phone, KEYS), "", "{phone:?}");
        }
    }

    // Goal: a lost or repeated packet makes no second press, and silence that is not sent still parts two.
    #[test]
    fn the_network_changes_nothing() {
        let audio = audio(Phone { tone_ms: 200, pause_ms: 80, ..USUAL }, "55");
        let frames = || audio.chunks(160).enumerate();
        assert_eq!(heard_in(frames().enumerate().filter(|(at, _)| *at != 5)), "55");
        assert_eq!(heard_in(frames().enumerate().flat_map(|frame| [frame; 2])), "55");
        let is_sent = |(_, frame): &(usize, &[u8])| frame.iter().any(|it| *it != frame[0]);
        assert_eq!(heard_in(frames().filter(is_sent).enumerate()), "55");
    }

    // Goal: behind a clear key, one under a louder sound is cut out of a recording too. Elsewhere such a sound stays, for it
    // may be speech.
    #[test]
    fn a_key_under_speech_is_erased_while_somebody_types() {
        let wave = |hz: f32, at: usize| (TAU * hz * (at % 8_000) as f32 / 8e3).sin();
        let sample = |at: usize| {
            let is_key = at % 8_000 < 800 && matches!(at / 8_000, 1 | 2 | 5);
            let key = if is_key { 3e3 * (wave(770.0, at) + wave(1_336.0, at)) } else { 0.0 };
            let voice = if at < 12_000 { 100.0 } else { 6e3 * wave(300.0, at) };
            Codec::Pcmu.encode((key + voice) as i16)
        };
        let audio: Vec<u8> = (0..48_000).map(sample).collect();
        let (mut eraser, mut kept) = (ToneEraser::default(), audio.clone());
        for (number, piece) in kept.chunks_mut(4_000).enumerate() {
            eraser.erase(piece, &audio[number * 4_000..], Suspicion::Usual);
        }
        assert_eq!(kept[8_000..8_800], [Codec::Pcmu.silence(); 800]);
        assert_eq!(kept[16_000..16_800], [Codec::Pcmu.silence(); 800]);
        assert_eq!(kept[17_400..], audio[17_400..]);
    }
}
