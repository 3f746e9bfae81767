//! Content ids: at once, or part by part so that no entry hashes a whole sound.

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256, block_api::compress256};
use tandem_flow::play::SoundId;

/// The id of these μ-law samples.
#[must_use]
pub fn sound_id(samples: &[u8]) -> SoundId {
    let hash = Sha256::digest(samples);
    SoundId(std::array::from_fn(|at| hash[at]))
}

/// SHA-256 between two blocks: the eight words of FIPS 180-4, which no library's layout can change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunningHash([u32; 8]);

impl RunningHash {
    /// FIPS 180-4, 5.3.3.
    pub const START: Self = Self([
        0x6a09_e667,
        0xbb67_ae85,
        0x3c6e_f372,
        0xa54f_f53a,
        0x510e_527f,
        0x9b05_688c,
        0x1f83_d9ab,
        0x5be0_cd19,
    ]);

    /// Goes on with whole blocks of 64 bytes.
    pub(super) fn after(mut self, blocks: &[u8]) -> Self {
        compress256(&mut self.0, blocks.as_chunks().0);
        self
    }

    /// Ends with the last of `bytes` bytes, padded as in 5.1.1.
    pub(super) fn end(self, last: &[u8], bytes: u32) -> SoundId {
        let mut padded = [last, &[0x80]].concat();
        padded.resize((padded.len() + 8).next_multiple_of(64) - 8, 0);
        padded.extend_from_slice(&(u64::from(bytes) * 8).to_be_bytes());
        let Self(words) = self.after(&padded);
        SoundId(std::array::from_fn(|at| words[at / 4].to_be_bytes()[at % 4]))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: part by part gives what SHA-256 gives at once, at every length of the padding.
    #[test]
    fn both_ways_agree() {
        let samples: Vec<u8> = (0..=255).collect();
        for bytes in 64..=256 {
            let running = RunningHash::START.after(&samples[..64]);
            let id = running.end(&samples[64..bytes], u32::try_from(bytes).unwrap());
            assert_eq!(id, sound_id(&samples[..bytes]), "{bytes} bytes");
        }
        assert_eq!(sound_id(b"abc").to_string(), "ba7816bf8f01cfea414140de5dae2223");
    }
}
