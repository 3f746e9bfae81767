//! Keys for SRTP in `a=crypto` lines (RFC 4568), with the suites of RFC 6188 and RFC 7714.

use crate::prng::Prng;
use base64::Engine;
use base64::alphabet::STANDARD;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use bytes::Bytes;
use std::fmt;

/// Some phones leave the padding out.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &STANDARD,
    GeneralPurposeConfig::new()
        .with_decode_padding_mode(DecodePaddingMode::Indifferent)
        .with_decode_allow_trailing_bits(true),
);
/// The longest master key identifier that a relay reads.
const MKI_BYTES_MAX: usize = 4;

/// How SRTP encrypts and authenticates.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Suite {
    AesCm128Sha80,
    AesCm128Sha32,
    AesCm256Sha80,
    AesCm256Sha32,
    Aes128Gcm,
    Aes256Gcm,
}

impl Suite {
    /// In the order of our offers. Every peer has the first, and some read no further line.
    pub const ALL: [Self; 6] = [
        Self::AesCm128Sha80,
        Self::Aes256Gcm,
        Self::Aes128Gcm,
        Self::AesCm256Sha80,
        Self::AesCm256Sha32,
        Self::AesCm128Sha32,
    ];

    /// Its name in SDP.
    pub const fn name(self) -> &'static str {
        match self {
            Self::AesCm128Sha80 => "AES_CM_128_HMAC_SHA1_80",
            Self::AesCm128Sha32 => "AES_CM_128_HMAC_SHA1_32",
            Self::AesCm256Sha80 => "AES_256_CM_HMAC_SHA1_80",
            Self::AesCm256Sha32 => "AES_256_CM_HMAC_SHA1_32",
            Self::Aes128Gcm => "AEAD_AES_128_GCM",
            Self::Aes256Gcm => "AEAD_AES_256_GCM",
        }
    }

    /// The length of master key and master salt together.
    pub const fn key_bytes(self) -> usize {
        match self {
            Self::AesCm128Sha80 | Self::AesCm128Sha32 => 16 + 14,
            Self::AesCm256Sha80 | Self::AesCm256Sha32 => 32 + 14,
            Self::Aes128Gcm => 16 + 12,
            Self::Aes256Gcm => 32 + 12,
        }
    }
}

/// The key of one direction. `Debug` hides it.
#[derive(Clone, PartialEq, Eq)]
pub struct MasterKey {
    pub suite: Suite,
    /// The master key, and then the master salt.
    pub bytes: Bytes,
    /// What stands in each packet to name this key; empty for none.
    pub mki: Bytes,
}

impl MasterKey {
    /// A new key.
    pub fn random(suite: Suite, prng: &mut Prng) -> Self {
        let mut bytes = vec![0; suite.key_bytes()];
        prng.fill(&mut bytes);
        Self { suite, bytes: bytes.into(), mki: Bytes::new() }
    }

    /// Reads `inline:KEY|LIFETIME|MKI:LENGTH`. The lifetime is left out: the shortest in use lasts for hours.
    fn parse(suite: Suite, text: &str) -> Option<Self> {
        let (method, info) = text.split_once(':')?;
        let mut fields = info.split('|');
        let bytes = BASE64.decode(fields.next()?).ok()?;
        let mki = fields.find_map(|field| field.split_once(':')).map_or(Some(Bytes::new()), mki)?;
        (method.eq_ignore_ascii_case("inline") && bytes.len() == suite.key_bytes()).then(|| Self {
            suite,
            bytes: bytes.into(),
            mki,
        })
    }
}

fn mki((value, length): (&str, &str)) -> Option<Bytes> {
    let (value, length) = (value.parse::<u32>().ok()?.to_be_bytes(), length.parse().ok()?);
    let (cut, kept) = value.split_at_checked(MKI_BYTES_MAX.checked_sub(length)?)?;
    (length > 0 && cut.iter().all(|byte| *byte == 0)).then(|| Bytes::copy_from_slice(kept))
}

impl fmt::Debug for MasterKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "MasterKey({} …)", self.suite.name())
    }
}

const PLAIN_RTCP: &str = "UNENCRYPTED_SRTCP";

/// An `a=crypto` line that we can use.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CryptoLine {
    /// An answer repeats the tag of the line that it has chosen.
    pub tag: u32,
    pub key: MasterKey,
    /// It says `UNENCRYPTED_SRTCP`, which an answer must repeat (section 5.1.2). The audio is encrypted all the same.
    pub has_plain_rtcp: bool,
}

impl CryptoLine {
    /// `None` also for several keys, and for a session parameter that would have to be obeyed, such as
    /// `UNENCRYPTED_SRTP` (section 6.3).
    pub(super) fn parse(value: &str) -> Option<Self> {
        let mut words = value.split_ascii_whitespace();
        let (tag, suite, key) = (words.next()?.parse().ok()?, words.next()?, words.next()?);
        let suite = Suite::ALL.into_iter().find(|it| it.name().eq_ignore_ascii_case(suite))?;
        let has_plain_rtcp = words.clone().any(|word| word.eq_ignore_ascii_case(PLAIN_RTCP));
        let may_be_ignored = |parameter: &str| {
            let parameter = parameter.to_ascii_uppercase();
            ["KDR=0", PLAIN_RTCP].contains(&parameter.as_str())
                || ["-", "WSH=", "FEC_ORDER="].iter().any(|it| parameter.starts_with(it))
        };
        if key.contains(';') || !words.all(may_be_ignored) {
            return None;
        }
        Some(Self { tag, key: MasterKey::parse(suite, key)?, has_plain_rtcp })
    }

    pub(super) fn value(&self) -> String {
        let line = format!(
            "{} {} inline:{}",
            self.tag,
            self.key.suite.name(),
            BASE64.encode(&self.key.bytes)
        );
        if self.has_plain_rtcp { format!("{line} {PLAIN_RTCP}") } else { line }
    }
}

/// A description of ours without its keys, for a peer that is reached in clear.
pub fn without_keys(description: &[u8]) -> Bytes {
    let lines = description.split_inclusive(|byte| *byte == b'\n');
    lines.filter(|line| !line.starts_with(b"a=crypto:")).flatten().copied().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: lines are read as phones write them, and a line that asks for what we do not do is not chosen.
    #[test]
    fn lines_are_read() {
        let key = BASE64.encode([7; 30]);
        let read = |rest: &str| {
            let line = CryptoLine::parse(&format!("3  aes_cm_128_hmac_sha1_80 inline:{key}{rest}"));
            line.map(|line| line.key.mki.to_vec())
        };
        for plain in ["", "|2^31", "|1048576 WSH=128", " -vendor KDR=0"] {
            assert_eq!(read(plain), Some(vec![]), "{plain}");
        }
        assert_eq!(read("|2^31|1:1"), Some(vec![1]));
        assert_eq!(read("|258:4"), Some(vec![0, 0, 1, 2]));
        let second = format!("|1:1;inline:{key}|2:1");
        for unfit in ["AAAA", "|256:1", "|1:0", "|1:5", " UNENCRYPTED_SRTP", " KDR=1", &second] {
            assert_eq!(read(unfit), None, "{unfit}");
        }
    }

    // Goal: what we write is read again, also without padding, and no key shows in `Debug`.
    #[test]
    fn lines_are_written() {
        for suite in Suite::ALL {
            let line = CryptoLine {
                tag: 1,
                key: MasterKey::random(suite, &mut Prng::from_number(1)),
                has_plain_rtcp: suite == Suite::ALL[0],
            };
            assert_eq!(CryptoLine::parse(line.value().trim_end_matches('=')), Some(line.clone()));
            assert_eq!(format!("{:?}", line.key), format!("MasterKey({} …)", suite.name()));
        }
    }
}
