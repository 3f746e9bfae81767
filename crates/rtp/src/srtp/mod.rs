//! SRTP and SRTCP (RFC 3711), with AES-256 (RFC 6188) and AES-GCM (RFC 7714).
//!
//! [`Ciphers`] seals packets under one master key, and [`Receiver`] opens them. Neither allocates for a packet.
//! The outgoing stream chooses the index of a sealed packet, and so keeps invariant E2 (`stream/sealing.rs`).
//! `docs/adr/0034-srtp-is-built-on-the-streams-numbers.md` gives the reasons.

mod cipher;
mod receiver;

use std::{collections::BTreeMap, fmt};

use thiserror::Error;
use zeroize::Zeroizing;

use crate::{
    ids::LegId,
    limits::{CONTINUED_LEGS_MAX, FURTHER_KEYS_MAX, MKI_LEN_MAX},
};

pub use cipher::Ciphers;
pub use receiver::{OpenRefused, Receiver};

/// Bytes by which sealing lengthens a packet at most: the tag of GCM and the index of SRTCP.
pub const TRAILER_LEN_MAX: usize = 16 + 4;
/// A key of 256 bits and a salt of 112.
const KEY_AND_SALT_LEN_MAX: usize = 32 + 14;
/// The highest rate of RFC 3711 section 4.3.1.
const DERIVATION_RATE_LOG2_MAX: u8 = 24;

/// How packets are encrypted and authenticated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Suite {
    Aes128CmSha1_80,
    Aes128CmSha1_32,
    Aes256CmSha1_80,
    Aes256CmSha1_32,
    Aes128Gcm,
    Aes256Gcm,
}

/// Which of the two protocols a packet belongs to. Each has its own session keys and indexes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Protocol {
    Rtp,
    Rtcp,
}

/// The secret of one direction of a leg.
#[derive(Clone, PartialEq, Eq)]
pub struct MasterKey {
    suite: Suite,
    key_and_salt: Zeroizing<[u8; KEY_AND_SALT_LEN_MAX]>,
    mki: Vec<u8>,
    options: KeyOptions,
}

/// What the `a=crypto` line of a key says besides (RFC 4568 sections 6.1 and 6.3).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct KeyOptions {
    /// Other keys to which the sender may change at any packet.
    pub further: Vec<MasterKey>,
    /// The sender derives new session keys after 2 to the power of this many packets. With 0 it never does.
    pub derivation_rate_log2: u8,
    /// RTCP is authenticated, and not encrypted.
    pub has_plain_rtcp: bool,
}

/// Why bytes are no master key. It never shows them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum KeyInvalid {
    #[error("key has {len} bytes; give the master key and salt of its suite, {wanted} bytes")]
    Length { len: usize, wanted: usize },
    #[error("mki is longer than {MKI_LEN_MAX} bytes; shorten it")]
    MkiLength,
    #[error(
        "further must have at most {FURTHER_KEYS_MAX} keys, with the first one's suite and length of mki"
    )]
    Further,
    #[error("derivation_rate_log2 is above {DERIVATION_RATE_LOG2_MAX}; lower it")]
    DerivationRate,
}

/// The keys of a leg, as far as they are known.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SrtpKeys {
    pub sending: Option<MasterKey>,
    pub receiving: Option<MasterKey>,
}

/// The part of a description that makes a leg encrypted.
#[derive(Clone)]
pub struct SrtpDescription {
    /// The session keeps a key that is absent here.
    pub keys: SrtpKeys,
    pub start: StreamStart,
    /// Drawn by the shell for each description. The session's SSRCs follow from it.
    pub random: u64,
}

/// How the stream of a new encrypted session begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StreamStart {
    /// With an SSRC that the session draws.
    Drawn,
    /// On the origin's line, if that is safe. The owner has counted this very process as a takeover.
    Continued,
}

/// The highest count of takeovers with which this process has continued each leg's stream.
///
/// A session that is removed and made again would otherwise start on the line that it has used. Nothing is ever
/// forgotten here: when there is no room, streams are drawn.
#[derive(Debug, Default)]
pub struct Continuations(BTreeMap<LegId, u32>);

impl Continuations {
    /// Decides how a session that is made now may begin, and notes it.
    pub fn admit(&mut self, leg: LegId, takeovers: u32, wanted: StreamStart) -> StreamStart {
        let known = self.0.get(&leg).copied();
        let has_room = known.is_some() || self.0.len() < CONTINUED_LEGS_MAX;
        if wanted == StreamStart::Drawn || takeovers <= known.unwrap_or(0) || !has_room {
            return StreamStart::Drawn;
        }
        self.0.insert(leg, takeovers);
        StreamStart::Continued
    }
}

impl Suite {
    pub const ALL: [Self; 6] = [
        Self::Aes128CmSha1_80,
        Self::Aes128CmSha1_32,
        Self::Aes256CmSha1_80,
        Self::Aes256CmSha1_32,
        Self::Aes128Gcm,
        Self::Aes256Gcm,
    ];

    /// Bytes of the master key and the master salt together.
    pub const fn key_and_salt_len(self) -> usize {
        self.key_len() + self.salt_len()
    }

    /// Bytes of the master key alone.
    pub const fn key_len(self) -> usize {
        match self {
            Self::Aes128CmSha1_80 | Self::Aes128CmSha1_32 | Self::Aes128Gcm => 16,
            Self::Aes256CmSha1_80 | Self::Aes256CmSha1_32 | Self::Aes256Gcm => 32,
        }
    }

    const fn salt_len(self) -> usize {
        if self.is_gcm() { 12 } else { 14 }
    }

    /// SRTCP has the long tag also in the suites with a short one (RFC 4568 section 6.2.2).
    const fn tag_len(self, protocol: Protocol) -> usize {
        match (self, protocol) {
            (Self::Aes128Gcm | Self::Aes256Gcm, _) => 16,
            (Self::Aes128CmSha1_32 | Self::Aes256CmSha1_32, Protocol::Rtp) => 4,
            (Self::Aes128CmSha1_32 | Self::Aes256CmSha1_32, Protocol::Rtcp)
            | (Self::Aes128CmSha1_80 | Self::Aes256CmSha1_80, _) => 10,
        }
    }

    const fn is_gcm(self) -> bool {
        matches!(self, Self::Aes128Gcm | Self::Aes256Gcm)
    }
}

impl MasterKey {
    /// A key as SDES gives it (RFC 4568 section 6.1). An empty `mki` means that packets carry none.
    pub fn new(suite: Suite, key_and_salt: &[u8], mki: &[u8]) -> Result<Self, KeyInvalid> {
        let (len, wanted) = (key_and_salt.len(), suite.key_and_salt_len());
        if len != wanted {
            return Err(KeyInvalid::Length { len, wanted });
        }
        if mki.len() > MKI_LEN_MAX {
            return Err(KeyInvalid::MkiLength);
        }
        let mut padded = Zeroizing::new([0; KEY_AND_SALT_LEN_MAX]);
        padded[..len].copy_from_slice(key_and_salt);
        Ok(Self { suite, key_and_salt: padded, mki: mki.to_vec(), options: KeyOptions::default() })
    }

    pub fn with_options(self, options: KeyOptions) -> Result<Self, KeyInvalid> {
        let is_alike =
            |other: &Self| (other.suite, other.mki.len()) == (self.suite, self.mki.len());
        if options.further.len() > FURTHER_KEYS_MAX || !options.further.iter().all(is_alike) {
            return Err(KeyInvalid::Further);
        }
        if options.derivation_rate_log2 > DERIVATION_RATE_LOG2_MAX {
            return Err(KeyInvalid::DerivationRate);
        }
        Ok(Self { options, ..self })
    }

    pub fn options(&self) -> &KeyOptions {
        &self.options
    }

    pub fn suite(&self) -> Suite {
        self.suite
    }

    /// The secret itself, for the leg's next owner. Never log it.
    pub fn key_and_salt(&self) -> &[u8] {
        &self.key_and_salt[..self.suite.key_and_salt_len()]
    }

    pub fn mki(&self) -> &[u8] {
        &self.mki
    }
}

impl fmt::Debug for MasterKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MasterKey").field("suite", &self.suite).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::{StreamStart::*, *};

    // Goal: a process continues a leg only with a rising count, and draws once its memory is full.
    #[test]
    fn a_count_is_honoured_once() {
        let leg = |ordinal| LegId::new(0, ordinal).expect("a leg");
        let mut process = Continuations::default();
        for (takeovers, wanted, start) in [
            (0, Continued, Drawn),
            (2, Drawn, Drawn),
            (2, Continued, Continued),
            (2, Continued, Drawn),
            (1, Continued, Drawn),
            (3, Continued, Continued),
        ] {
            assert_eq!(process.admit(leg(0), takeovers, wanted), start, "{takeovers}");
        }
        for ordinal in 1..CONTINUED_LEGS_MAX as u64 {
            assert_eq!(process.admit(leg(ordinal), 1, Continued), Continued);
        }
        assert_eq!(process.admit(leg(1 << 40), 1, Continued), Drawn);
        assert_eq!(process.admit(leg(0), 3, Continued), Drawn);
    }
}
