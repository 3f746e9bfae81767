//! A map from hashes to numbers in a file without a name, which is gone when its process ends.
//!
//! Entries are only appended. Each points to the previous one of its chain, and memory has the newest of each chain. So
//! memory does not grow with the entries, and a search reads a half-millionth of them besides its own.

use std::{
    fs::{self, File},
    io,
    os::unix::fs::{FileExt, OpenOptionsExt},
    path::Path,
};

const CHAINS: u64 = 1 << 19;
const ENTRY_BYTES: usize = 32;
/// Places count from 1, so this one ends a chain.
const NO_PLACE: u64 = 0;

#[derive(Clone, Copy)]
struct Entry {
    hash: u64,
    number: u64,
    previous: u64,
}

impl Entry {
    /// Nothing syncs the file, so a write may fail unnoticed. Its zeros must not pass for the end of a chain.
    const fn check(self) -> u64 {
        !(self.hash ^ self.number.rotate_left(21) ^ self.previous.rotate_left(42))
    }

    fn bytes(self) -> [u8; ENTRY_BYTES] {
        let words = [self.hash, self.number, self.previous, self.check()].map(u64::to_le_bytes);
        std::array::from_fn(|at| words[at / 8][at % 8])
    }
}

pub(super) struct Chains {
    file: File,
    newest: Vec<u64>,
    entries: u64,
}

const fn chain_of(hash: u64) -> usize {
    (hash % CHAINS) as usize
}

const fn offset_of(place: u64) -> u64 {
    (place - 1) * ENTRY_BYTES as u64
}

impl Chains {
    /// After an error of any method, it must not be used again.
    pub(super) fn new(folder: &Path) -> io::Result<Self> {
        let path = folder.join("index-of-callers");
        let file = File::options()
            .read(true)
            .write(true)
            .create(true)
            .truncate(true)
            .mode(0o600)
            .open(&path)?;
        fs::remove_file(&path)?;
        Ok(Self { file, newest: vec![NO_PLACE; CHAINS as usize], entries: 0 })
    }

    /// How many entries were ever added.
    pub(super) const fn entries(&self) -> u64 {
        self.entries
    }

    /// Adds pairs of a hash and a number.
    pub(super) fn add(&mut self, pairs: &[(u64, u64)]) -> io::Result<()> {
        let offset = offset_of(self.entries + 1);
        let mut bytes = Vec::with_capacity(pairs.len() * ENTRY_BYTES);
        for &(hash, number) in pairs {
            self.entries += 1;
            let previous = std::mem::replace(&mut self.newest[chain_of(hash)], self.entries);
            bytes.extend(Entry { hash, number, previous }.bytes());
        }
        self.file.write_all_at(&bytes, offset)
    }

    /// The numbers of a hash, the newest first.
    pub(super) fn find(&self, hash: u64) -> io::Result<Vec<u64>> {
        let (mut numbers, mut place) = (Vec::new(), self.newest[chain_of(hash)]);
        while place != NO_PLACE {
            let entry = self.read(place)?;
            if entry.hash == hash {
                numbers.push(entry.number);
            }
            place = entry.previous;
        }
        Ok(numbers)
    }

    /// Overwrites the entries of a hash, and returns their numbers.
    pub(super) fn remove(&mut self, hash: u64) -> io::Result<Vec<u64>> {
        let (mut numbers, mut place) = (Vec::new(), self.newest[chain_of(hash)]);
        // The entry that stays and points to `place`, with its own place.
        let mut newer: Option<(u64, Entry)> = None;
        while place != NO_PLACE {
            let entry = self.read(place)?;
            if entry.hash == hash {
                numbers.push(entry.number);
                if let Some((at, newer)) = newer {
                    let shortened = Entry { previous: entry.previous, ..newer };
                    self.file.write_all_at(&shortened.bytes(), offset_of(at))?;
                } else {
                    self.newest[chain_of(hash)] = entry.previous;
                }
                self.file.write_all_at(&[0; ENTRY_BYTES], offset_of(place))?;
            } else {
                newer = Some((place, entry));
            }
            place = entry.previous;
        }
        Ok(numbers)
    }

    fn read(&self, place: u64) -> io::Result<Entry> {
        let mut bytes = [0_u8; ENTRY_BYTES];
        self.file.read_exact_at(&mut bytes, offset_of(place))?;
        let word = |word: usize| u64::from_le_bytes(std::array::from_fn(|at| bytes[8 * word + at]));
        let entry = Entry { hash: word(0), number: word(1), previous: word(2) };
        if word(3) != entry.check() || entry.previous >= place {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "an entry is damaged"));
        }
        Ok(entry)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: hashes that share a chain are told apart, and a removed one leaves the others whole and nothing of itself.
    #[test]
    fn a_chain_outlives_a_removal() {
        let folder = tempfile::tempdir().unwrap();
        let mut chains = Chains::new(folder.path()).unwrap();
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0, "the file has no name");
        let (one, other) = (7, 7 + CHAINS);
        chains.add(&[(one, 1), (other, 2), (one, 3)]).unwrap();
        chains.add(&[(one, 4), (other, 5), (one, 6)]).unwrap();
        assert_eq!(chains.find(one).unwrap(), [6, 4, 3, 1]);
        assert_eq!(chains.remove(one).unwrap(), [6, 4, 3, 1]);
        assert!(chains.find(one).unwrap().is_empty());
        assert_eq!(chains.find(other).unwrap(), [5, 2]);
        let left: Vec<u64> = (1..=6).filter(|place| chains.read(*place).is_ok()).collect();
        assert_eq!(left, [2, 5]);
    }

    // Goal: a write that the disk has lost is an error, and not a shorter answer.
    #[test]
    fn a_lost_write_is_noticed() {
        let folder = tempfile::tempdir().unwrap();
        let mut chains = Chains::new(folder.path()).unwrap();
        chains.add(&[(7, 1), (7, 2), (7, 3)]).unwrap();
        chains.file.write_all_at(&[0; ENTRY_BYTES], offset_of(2)).unwrap();
        assert!(chains.find(7).is_err());
    }
}
