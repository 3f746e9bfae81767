//! Keys for SRTP in `a=crypto` lines (RFC 4568), with the suites of RFC 6188 and RFC 7714.

use crate::limits::{SDP_KEYS_PER_LINE_MAX, SDP_MKI_BYTES_MAX};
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
/// The highest value of `KDR` (section 6.3.1).
const DERIVATION_RATE_LOG2_MAX: u8 = 24;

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

    /// Its name in a draft of RFC 6188, which some products have kept.
    pub const fn draft_name(self) -> Option<&'static str> {
        match self {
            Self::AesCm256Sha80 => Some("AES_CM_256_HMAC_SHA1_80"),
            Self::AesCm256Sha32 => Some("AES_CM_256_HMAC_SHA1_32"),
            Self::AesCm128Sha80 | Self::AesCm128Sha32 | Self::Aes128Gcm | Self::Aes256Gcm => None,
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
    /// The other keys of its line, to which the sender may change at any packet.
    pub further: Vec<Self>,
    /// The sender derives new session keys after 2 to the power of this many packets. With 0 it never does.
    pub derivation_rate_log2: u8,
    /// Its line says `UNENCRYPTED_SRTCP`, which an answer must repeat (section 5.1.2). The audio is encrypted all the same.
    pub has_plain_rtcp: bool,
}

impl MasterKey {
    /// A new key.
    pub fn random(suite: Suite, prng: &mut Prng) -> Self {
        let mut bytes = vec![0; suite.key_bytes()];
        prng.fill(&mut bytes);
        Self::new(suite, bytes.into(), Bytes::new())
    }

    /// The only key of a line without parameters.
    pub fn new(suite: Suite, bytes: Bytes, mki: Bytes) -> Self {
        let further = Vec::new();
        Self { suite, bytes, mki, further, derivation_rate_log2: 0, has_plain_rtcp: false }
    }

    /// Reads the keys of one line. Packets tell several apart by MKIs of one length (section 6.1).
    fn parse_all(suite: Suite, text: &str) -> Option<Self> {
        let mut keys = text.split_terminator(';').map(|text| Self::parse(suite, text));
        let first = keys.next()??;
        let further: Vec<Self> = keys.take(SDP_KEYS_PER_LINE_MAX).collect::<Option<_>>()?;
        let is_named = |key: &Self| !key.mki.is_empty() && key.mki.len() == first.mki.len();
        let is_usable = further.len() < SDP_KEYS_PER_LINE_MAX && further.iter().all(is_named);
        is_usable.then_some(Self { further, ..first })
    }

    /// Reads `inline:KEY|LIFETIME|MKI:LENGTH`. The lifetime is left out: the shortest in use lasts for hours.
    fn parse(suite: Suite, text: &str) -> Option<Self> {
        let (method, info) = text.split_once(':')?;
        let mut fields = info.split('|');
        let bytes = BASE64.decode(fields.next()?).ok()?;
        let mki = fields.find_map(|field| field.split_once(':')).map_or(Some(Bytes::new()), mki)?;
        let is_usable = method.eq_ignore_ascii_case("inline") && bytes.len() == suite.key_bytes();
        is_usable.then(|| Self::new(suite, bytes.into(), mki))
    }
}

/// A decimal number as so many bytes, in network order.
fn mki((value, length): (&str, &str)) -> Option<Bytes> {
    let length = length.parse().ok().filter(|length| (1..=SDP_MKI_BYTES_MAX).contains(length))?;
    let mut bytes = vec![0_u8; length];
    for digit in value.trim_start_matches('0').chars() {
        let mut carry = digit.to_digit(10)?;
        for byte in bytes.iter_mut().rev() {
            carry += u32::from(*byte) * 10;
            (*byte, carry) = (carry as u8, carry >> 8);
        }
        if carry > 0 {
            return None;
        }
    }
    (!value.is_empty()).then(|| bytes.into())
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
    /// An answer repeats the spelling too.
    pub spelling: Spelling,
}

/// Which name a line gives its suite.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Spelling {
    Standard,
    /// [`Suite::draft_name`].
    Draft,
}

impl CryptoLine {
    /// `None` also for a line that leaves the audio in clear or unchecked, and for an unknown parameter that would have to
    /// be obeyed (section 6.3).
    pub(super) fn parse(value: &str) -> Option<Self> {
        let mut words = value.split_ascii_whitespace();
        let (tag, name, keys) = (words.next()?.parse().ok()?, words.next()?, words.next()?);
        let (suite, spelling) = Suite::ALL.into_iter().find_map(|suite| {
            let names =
                [(Some(suite.name()), Spelling::Standard), (suite.draft_name(), Spelling::Draft)];
            let is_it = |known: &str| known.eq_ignore_ascii_case(name);
            Some((suite, names.into_iter().find(|(known, _)| known.is_some_and(is_it))?.1))
        })?;
        let mut key = MasterKey::parse_all(suite, keys)?;
        for parameter in words.map(str::to_ascii_uppercase) {
            match parameter.split_once('=').unwrap_or((&parameter, "")) {
                (PLAIN_RTCP, _) => key.has_plain_rtcp = true,
                ("KDR", rate) => {
                    key.derivation_rate_log2 =
                        rate.parse().ok().filter(|rate| *rate <= DERIVATION_RATE_LOG2_MAX)?;
                }
                // The window is only a hint, and we agree on no forward error correction.
                ("WSH" | "FEC_ORDER" | "FEC_KEY", _) => {}
                (optional, _) if optional.starts_with('-') => {}
                _ => return None,
            }
        }
        Some(Self { tag, key, spelling })
    }

    pub(super) fn value(&self) -> String {
        let suite = self.key.suite;
        let draft_name = if self.spelling == Spelling::Draft { suite.draft_name() } else { None };
        let (name, key) = (draft_name.unwrap_or(suite.name()), BASE64.encode(&self.key.bytes));
        let line = format!("{} {name} inline:{key}", self.tag);
        if self.key.has_plain_rtcp { format!("{line} {PLAIN_RTCP}") } else { line }
    }
}

/// An offer of ours with keys, under the profile that demands them.
pub fn with_secure_profile(description: &[u8]) -> Bytes {
    let secured = |line: &str| match line.strip_prefix("m=") {
        Some(_) => line.replacen(" RTP/AVP ", " RTP/SAVP ", 1),
        None => line.to_owned(),
    };
    let text = String::from_utf8_lossy(description);
    text.split_inclusive('\n').map(secured).collect::<String>().into()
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
        for plain in ["", "|2^31", "|1048576 WSH=128", " -vendor KDR=0", " FEC_KEY=inline:AAAA"] {
            assert_eq!(read(plain), Some(vec![]), "{plain}");
        }
        assert_eq!(read("|2^31|1:1"), Some(vec![1]));
        assert_eq!(read("|258:4"), Some(vec![0, 0, 1, 2]));
        assert_eq!(read("|18446744073709551621:9"), Some(vec![1, 0, 0, 0, 0, 0, 0, 0, 5]));
        assert_eq!(read("|0:128"), Some(vec![0; 128]));
        let whole = format!("1 AES_CM_128_HMAC_SHA1_80 inline:{key}|1:1;inline:{key}|2:1 KDR=9");
        let whole = CryptoLine::parse(&whole).expect("a legal line").key;
        assert_eq!((&whole.further[0].mki[..], whole.derivation_rate_log2), (&[2][..], 9));
        let unnamed = format!(";inline:{key}");
        for unfit in ["AAAA", "|256:1", "|1:0", "|1:129", " UNENCRYPTED_SRTP", " KDR=25", &unnamed]
        {
            assert_eq!(read(unfit), None, "{unfit}");
        }
    }

    // Goal: what we write is read again, also without padding, and no key shows in `Debug`.
    #[test]
    fn lines_are_written() {
        for suite in Suite::ALL {
            let mut key = MasterKey::random(suite, &mut Prng::from_number(1));
            key.has_plain_rtcp = suite == Suite::ALL[0];
            let is_draft = suite == Suite::AesCm256Sha32;
            let spelling = if is_draft { Spelling::Draft } else { Spelling::Standard };
            let line = CryptoLine { tag: 1, key, spelling };
            assert_eq!(CryptoLine::parse(line.value().trim_end_matches('=')), Some(line.clone()));
            assert_eq!(format!("{:?}", line.key), format!("MasterKey({} …)", suite.name()));
        }
    }
}
