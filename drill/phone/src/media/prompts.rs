//! Which of the world's prompts a call heard, by correlating each packet with them.
//!
//! A prompt is found if it begins with a packet of 20 ms, in either law, and as loud as it is known.

use std::fmt;
use std::rc::Rc;

use super::sender::FRAME_SAMPLES;
use crate::limits::HEARD_SPANS_LISTED_MAX;
use crate::report::HeardPrompt;
use crate::time::RunTime;

const PACKET: usize = FRAME_SAMPLES as usize;
const SAMPLES_PER_MS: u64 = 8;
/// A change from one law to the other leaves more than 0.999.
const CORRELATION_MIN: f32 = 0.99;
/// Two energies count as equal up to this ratio.
const ENERGY_RATIO_MAX: f32 = 1.08;
/// In a quieter packet the steps of G.711 spoil the correlation.
const LOUD_ENERGY_MIN: f32 = 300.0 * 300.0 * PACKET as f32;

/// Audio to be recognised.
#[derive(Clone, PartialEq, Eq)]
pub struct KnownPrompt {
    /// Name in reports.
    pub name: String,
    /// 8,000 a second.
    pub samples: Vec<i16>,
}

impl fmt::Debug for KnownPrompt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "KnownPrompt({}, {} samples)", self.name, self.samples.len())
    }
}

/// From -1 to 1, over the length of the shorter one; 0 if either is silent.
#[must_use]
pub fn correlation(one: &[i16], other: &[i16]) -> f32 {
    let (mut product, mut ones, mut others) = (0.0_f64, 0.0_f64, 0.0_f64);
    for (one, other) in one.iter().zip(other) {
        let (one, other) = (f64::from(*one), f64::from(*other));
        product += one * other;
        ones += one * one;
        others += other * other;
    }
    (product / (ones * others).sqrt().max(1.0)) as f32
}

fn energy(samples: &[i16]) -> f32 {
    samples.iter().map(|sample| f32::from(*sample).powi(2)).sum()
}

/// One packet of one prompt.
#[derive(Clone, Copy, Debug)]
struct Spot {
    prompt: usize,
    packet: usize,
}

/// A world's prompts.
#[derive(Debug, Default)]
pub(crate) struct Repertoire {
    prompts: Vec<KnownPrompt>,
    /// Their loud packets, by rising energy.
    loud: Vec<(f32, Spot)>,
}

impl Repertoire {
    pub(crate) fn of(prompts: Vec<KnownPrompt>) -> Self {
        let mut loud = Vec::new();
        for (prompt, known) in prompts.iter().enumerate() {
            let packets = known.samples.chunks(PACKET).map(energy).enumerate();
            let packets = packets.filter(|(_, energy)| *energy >= LOUD_ENERGY_MIN);
            loud.extend(packets.map(|(packet, energy)| (energy, Spot { prompt, packet })));
        }
        loud.sort_by(|one, other| one.0.total_cmp(&other.0));
        Self { prompts, loud }
    }

    fn packet(&self, spot: Spot) -> Option<&[i16]> {
        self.prompts.get(spot.prompt)?.samples.chunks(PACKET).nth(spot.packet)
    }

    fn is_at(&self, spot: Spot, heard: &[i16]) -> bool {
        self.packet(spot).is_some_and(|known| {
            if energy(known) < LOUD_ENERGY_MIN {
                return energy(heard) < 2.0 * LOUD_ENERGY_MIN;
            }
            correlation(known, heard) >= CORRELATION_MIN
        })
    }

    fn find(&self, heard: &[i16]) -> Option<Spot> {
        let own = energy(heard);
        let first = self.loud.partition_point(|(energy, _)| *energy < own / ENERGY_RATIO_MAX);
        let alike = self.loud.get(first..)?.iter();
        let alike = alike.take_while(|(energy, _)| *energy <= own * ENERGY_RATIO_MAX);
        alike.map(|(_, spot)| *spot).find(|spot| self.is_at(*spot, heard))
    }

    /// Samples of the prompt before this packet, if they may have been played without being found: quiet ones,
    /// and the first packet, into which the sound before may fade.
    fn lead_in(&self, spot: Spot) -> Option<u32> {
        let is_quiet = |packet| {
            self.packet(Spot { packet, ..spot })
                .is_some_and(|it| energy(it) < 2.0 * LOUD_ENERGY_MIN)
        };
        (1..spot.packet).all(is_quiet).then_some(spot.packet as u32 * FRAME_SAMPLES)
    }
}

/// The last packet that belonged to a prompt.
#[derive(Clone, Copy, Debug)]
struct Last {
    spot: Spot,
    /// Packets that came since.
    others: u32,
    /// The prompt's, without what fills its last packet.
    samples: u32,
}

/// What one call has heard of them.
#[derive(Debug, Default)]
pub(crate) struct Listener {
    repertoire: Rc<Repertoire>,
    last: Option<Last>,
    pub(super) heard: Vec<HeardPrompt>,
}

impl Listener {
    pub(crate) const fn of(repertoire: Rc<Repertoire>) -> Self {
        Self { repertoire, last: None, heard: Vec::new() }
    }

    pub(super) fn hear(&mut self, now: RunTime, heard: &[i16]) {
        let all = &self.repertoire;
        if all.prompts.is_empty() || self.heard.len() == HEARD_SPANS_LISTED_MAX {
            return;
        }
        let last = self.last;
        self.last = last.map(|it| Last { others: it.others + 1, ..it });
        let next = last
            .filter(|it| it.others == 0)
            .map(|it| Spot { packet: it.spot.packet + 1, ..it.spot });
        let next = next.filter(|spot| all.is_at(*spot, heard));
        let Some(spot) = next.or_else(|| all.find(heard)) else { return };
        let (Some(prompt), Some(known)) = (all.prompts.get(spot.prompt), all.packet(spot)) else {
            return;
        };
        if next.is_none() {
            let lead_in = all.lead_in(spot);
            let pause_samples = last.map_or(0, |last| {
                let apart = (last.others + 1).saturating_mul(FRAME_SAMPLES);
                apart.saturating_sub(last.samples + lead_in.unwrap_or(0))
            });
            self.heard.push(HeardPrompt {
                name: prompt.name.clone(),
                from_us: now,
                to_us: now,
                has_beginning: lead_in.is_some(),
                has_end: false,
                pause_before_ms: u64::from(pause_samples) / SAMPLES_PER_MS,
            });
        }
        if let Some(current) = self.heard.last_mut() {
            current.to_us = now;
            current.has_end = (spot.packet + 1) * PACKET >= prompt.samples.len();
        }
        self.last = Some(Last { spot, others: 0, samples: known.len() as u32 });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::media::{g711, noise};
    use crate::sip::RtpCodec;

    fn sound(seed: u16, packets: usize) -> Vec<i16> {
        noise(seed, 0).take(packets * PACKET).collect()
    }

    /// Name, beginning, end and pause of what is found in audio that came by A-law.
    fn found(parts: &[&[i16]]) -> Vec<(String, bool, bool, u64)> {
        let known = |(name, seed): (&str, u16)| KnownPrompt {
            name: name.to_owned(),
            samples: [vec![0; 2 * PACKET], sound(seed, 10)].concat(),
        };
        let repertoire = Repertoire::of([("a", 1), ("b", 2)].map(known).to_vec());
        let mut listener = Listener::of(Rc::new(repertoire));
        let law = RtpCodec::Pcma;
        let audio: Vec<i16> =
            parts.concat().iter().map(|it| g711::decode(law, g711::encode(law, *it))).collect();
        for (index, packet) in (0..).zip(audio.chunks(PACKET)) {
            let now = RunTime::from_ms(index * 20);
            listener.hear(now, packet);
        }
        let row = |it: HeardPrompt| (it.name, it.has_beginning, it.has_end, it.pause_before_ms);
        listener.heard.into_iter().map(row).collect()
    }

    // Goal: prompts are found in order with the pauses between them; a cut, a missing packet and a repetition show,
    // and other sounds are no prompts.
    #[test]
    fn what_is_found() {
        let (a, b, quiet) = (sound(1, 10), sound(2, 10), [0; 2 * PACKET]);
        let row =
            |name: &str, beginning, end, pause_ms| (name.to_owned(), beginning, end, pause_ms);
        let (whole, half) = (row("a", true, true, 0), row("a", true, false, 0));
        let (head, tail) = a.split_at(5 * PACKET);
        assert_eq!(found(&[&quiet, &a, &quiet, &b]), [whole.clone(), row("b", true, true, 0)]);
        assert_eq!(
            found(&[&a, &quiet, &quiet, &quiet, &b]),
            [whole.clone(), row("b", true, true, 80)]
        );
        assert_eq!(found(&[head, &quiet, &a]), [half.clone(), whole]);
        assert_eq!(found(&[head, &tail[PACKET..]]), [half, row("a", false, true, 0)]);
        assert_eq!(found(&[&sound(3, 500)]), []);
    }
}
