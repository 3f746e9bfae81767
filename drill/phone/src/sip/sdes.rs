//! SRTP keys in a session description (RFC 4568), for the one suite that every phone has.

use std::fmt;

use base64::{Engine as _, prelude::BASE64_STANDARD};

use crate::dice::Dice;

const SUITE: &str = "AES_CM_128_HMAC_SHA1_80";
const KEY_BYTES: usize = 16;
const SALT_BYTES: usize = 14;

/// A master key and its salt.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct SrtpKey([u8; KEY_BYTES + SALT_BYTES]);

impl SrtpKey {
    pub(crate) fn draw(dice: &mut Dice) -> Self {
        Self(std::array::from_fn(|_| dice.u32().to_le_bytes()[0]))
    }

    pub(crate) fn key_and_salt(&self) -> (&[u8], &[u8]) {
        self.0.split_at(KEY_BYTES)
    }
}

impl fmt::Debug for SrtpKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SrtpKey")
    }
}

/// The value of an `a=crypto` line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct CryptoLine {
    /// An answer repeats the tag of the line that it accepts.
    pub(crate) tag: u32,
    pub(crate) key: SrtpKey,
}

impl CryptoLine {
    /// `None` for another suite, and for a line with an MKI or with parameters, which the phone does not know.
    pub(crate) fn parse(value: &str) -> Option<Self> {
        let words: Vec<&str> = value.split_ascii_whitespace().collect();
        let [tag, SUITE, key] = words.as_slice() else { return None };
        let key = key.strip_prefix("inline:").filter(|key| !key.contains(':'))?;
        let without_lifetime = key.split('|').next()?;
        let bytes = BASE64_STANDARD.decode(without_lifetime).ok()?;
        Some(Self { tag: tag.parse().ok()?, key: SrtpKey(bytes.try_into().ok()?) })
    }
}

impl fmt::Display for CryptoLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {SUITE} inline:{}", self.tag, BASE64_STANDARD.encode(self.key.0))
    }
}
