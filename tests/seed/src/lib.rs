//! The seed of a test run, and random numbers that follow from it.
//!
//! The seed is fixed, so that a commit fails only by its own fault. `cargo xtask long --explore` sets `TANDEM_SEED` to a
//! new number, and the same number replays a run. proptest gets that number through `PROPTEST_RNG_SEED`.

use std::{env, ops::Range};

/// The seed when `TANDEM_SEED` is not set, as under a plain `cargo test`.
const DEFAULT_SEED: u64 = 1;

/// The seed of this run, which can be any `u64`. It is printed, so a failing test shows how to replay it.
///
/// # Panics
/// `TANDEM_SEED` is set to something other than a number.
#[must_use]
pub fn seed() -> u64 {
    let seed = env::var_os("TANDEM_SEED").map_or(DEFAULT_SEED, |text| {
        text.to_string_lossy().parse().expect("TANDEM_SEED must be a number from 0 to 2^64 - 1")
    });
    println!("TANDEM_SEED={seed} replays this test");
    seed
}

/// Consecutive seeds, beginning with [`seed`]. Setting `TANDEM_SEED` to one of them plays that one first.
pub fn seeds(count: u64) -> impl Iterator<Item = u64> {
    let first = seed();
    (0..count).map(move |offset| first.wrapping_add(offset))
}

/// The count of commits, which `cargo xtask long` passes as `TANDEM_TURN`. A test that has time for only one of its
/// cases chooses by this number, so that each case has its turn.
///
/// # Panics
/// `TANDEM_TURN` is set to something other than a number.
#[must_use]
pub fn turn() -> u64 {
    let turn = env::var_os("TANDEM_TURN")
        .map_or(0, |text| text.to_string_lossy().parse().expect("TANDEM_TURN must be a number"));
    println!("TANDEM_TURN={turn} chooses the same case again");
    turn
}

/// Gives damaged copies of a sample to `is_taken`. Half of them have a piece at a second place, which keeps more of
/// the syntax than wrong bytes do.
///
/// # Panics
/// The sample is refused, or all copies get the same verdict.
pub fn survives(sample: &[u8], mut is_taken: impl FnMut(&[u8]) -> bool) {
    const ROUNDS: usize = 400;
    assert!(is_taken(sample), "the sample is refused");
    let (mut dice, mut taken) = (Dice::new(seed()), 0);
    for _ in 0..ROUNDS {
        let mut bytes = sample.to_vec();
        if dice.percent(50) {
            bytes = dice.damage(bytes);
        } else {
            let [from, to] = [(); 2].map(|()| dice.below(sample.len() as u64) as usize);
            let piece = sample[from..].iter().take(dice.below(20) as usize);
            bytes.splice(to..to, piece.copied());
        }
        taken += usize::from(is_taken(&bytes));
    }
    assert!((1..ROUNDS).contains(&taken), "{taken} of {ROUNDS} were taken");
}

/// The same as [`survives`], for a text.
pub fn text_survives(sample: &str, mut is_taken: impl FnMut(&str) -> bool) {
    survives(sample.as_bytes(), |bytes| is_taken(&String::from_utf8_lossy(bytes)));
}

/// A random generator that gives the same numbers for a seed on every machine. It is not fit for secrets.
///
/// The algorithm is SplitMix64 (Steele, Lea, Flood: "Fast Splittable Pseudorandom Number Generators", 2014).
#[derive(Debug, Clone)]
pub struct Dice(u64);

impl Dice {
    /// A generator for this seed. Neighbouring seeds give unrelated numbers.
    #[must_use]
    pub const fn new(seed: u64) -> Self {
        Self(seed)
    }

    /// Any `u64`.
    pub const fn next_u64(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }

    /// A number in `0..end`, or 0 if `end` is 0.
    pub fn below(&mut self, end: u64) -> u64 {
        self.next_u64() % end.max(1)
    }

    /// A number in the range, or its start if the range is empty.
    pub fn range(&mut self, range: Range<u64>) -> u64 {
        range.start + self.below(range.end - range.start)
    }

    /// True `percent` times out of a hundred.
    pub fn percent(&mut self, percent: u64) -> bool {
        self.below(100) < percent
    }

    /// One of the choices, if there are any.
    pub fn pick<'a, T>(&mut self, choices: &'a [T]) -> Option<&'a T> {
        choices.get(self.below(choices.len() as u64) as usize)
    }

    /// Random bytes.
    pub fn bytes(&mut self, length: usize) -> Vec<u8> {
        (0..length).map(|_| self.next_u64() as u8).collect()
    }

    /// These bytes with a few faults: changed, missing, added, or cut off.
    pub fn damage(&mut self, mut bytes: Vec<u8>) -> Vec<u8> {
        for _ in 0..=self.below(4) {
            let at = self.below(bytes.len() as u64) as usize;
            match self.below(6) {
                0 if !bytes.is_empty() => bytes[at] ^= 1 << self.below(8),
                1 if !bytes.is_empty() => {
                    bytes[at] = [0, 1, 0x7f, 0x80, 0xff][self.below(5) as usize]
                }
                2 => bytes.truncate(at),
                3 if !bytes.is_empty() => {
                    bytes.remove(at);
                }
                4 => bytes.insert(at, self.next_u64() as u8),
                _ => {
                    let room = 2_048usize.saturating_sub(bytes.len());
                    let len = (self.below(64) as usize).min(room);
                    let value = self.next_u64() as u8;
                    bytes.extend(std::iter::repeat_n(value, len));
                }
            }
        }
        bytes
    }
}

/// Gives damaged copies of a sample to a parser. It must take the sample, never panic, and come to both verdicts.
///
/// # Panics
/// If it does not.
pub fn survives_damage(sample: &[u8], is_taken: impl Fn(&[u8]) -> bool) {
    const ROUNDS: usize = 2_000;
    assert!(is_taken(sample), "the sample is refused");
    let mut dice = Dice::new(seed());
    let taken = (0..ROUNDS).filter(|_| is_taken(&dice.damage(sample.to_vec()))).count();
    assert!((1..ROUNDS).contains(&taken), "{taken} of {ROUNDS} were taken");
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: the numbers of a seed never change, because the tests of planted bugs rely on them.
    #[test]
    fn the_numbers_are_pinned() {
        let mut dice = Dice::new(0);
        assert_eq!(dice.next_u64(), 0xe220_a839_7b1d_cdaf);
        assert_eq!(dice.next_u64(), 0x6e78_9e6a_a1b9_65f4);
    }

    // Goal: every number of a range is drawn and no other, also from the largest seed.
    #[test]
    fn ranges_are_covered() {
        let mut dice = Dice::new(u64::MAX);
        let drawn: std::collections::BTreeSet<u64> = (0..200).map(|_| dice.range(3..7)).collect();
        assert_eq!(Vec::from_iter(drawn), [3, 4, 5, 6]);
        assert_eq!(dice.pick::<u8>(&[]), None);
    }
}
