//! Derives session keys, and seals or opens one packet whose index is known.
//!
//! A sealed packet is its header in clear, its encrypted rest, and a trailer:
//!
//! |suite|SRTP|SRTCP|
//! |---|---|---|
//! |counter mode|MKI, tag|index, MKI, tag|
//! |GCM|tag, MKI|tag, index, MKI|

use std::borrow::Cow;

use aes::{
    Aes128Enc, Aes256Enc,
    cipher::{
        BlockCipherEncClosure, BlockCipherEncrypt, BlockSizeUser, InOutBuf, InnerIvInit, KeyInit,
        StreamCipherCore,
        consts::{U12, U16},
    },
};
use aes_gcm::{AeadInOut, AesGcm};
use ctr::{CtrCore, flavors::Ctr32BE};
use hmac::{Hmac, Mac};
use sha1::Sha1;
use zeroize::Zeroizing;

use super::{MasterKey, Protocol, Suite};
use crate::{ids::Ssrc, packet};

/// The part of an RTCP packet that stays in clear: its first header and its sender.
const RTCP_HEADER_LEN: usize = 8;
/// The bit above the SRTCP index, which says that the packet is encrypted.
const ENCRYPTED_FLAG: u32 = 1 << 31;
/// The first of the three labels of each protocol: cipher key, authentication key, salt (RFC 3711 section 4.3.2).
const RTP_LABEL: u8 = 0;
const RTCP_LABEL: u8 = 3;
/// No standard uses this label, so its output tells nothing about the session keys.
const FINGERPRINT_LABEL: u8 = 0xff;

/// Everything that follows from one master key. Key schedules and the pads of HMAC are computed once.
pub struct Ciphers {
    key: MasterKey,
    rtp: Cipher,
    rtcp: Cipher,
    fingerprint: u64,
    /// For the key's further keys.
    further: Vec<Self>,
}

struct Cipher {
    mode: Mode,
    salt: u128,
}

enum Mode {
    Counter(Aes, Hmac<Sha1>),
    Gcm(AesGcm<Aes, U12>),
}

#[allow(clippy::large_enum_variant, reason = "a box would cost each packet another cache miss")]
enum Aes {
    Bits128(Aes128Enc),
    Bits256(Aes256Enc),
}

/// A packet, sealed or not, of which the part in clear has been read.
#[derive(Clone, Copy)]
pub(super) struct Framed<'a> {
    pub(super) protocol: Protocol,
    pub(super) ssrc: Ssrc,
    /// Means nothing in RTCP.
    pub(super) sequence: u16,
    /// False for RTCP of which all stays in clear.
    is_encrypted: bool,
    whole: &'a [u8],
    header: &'a [u8],
    rest: &'a [u8],
}

/// The parts of a sealed packet behind its header.
struct Parts<'a> {
    encrypted: &'a [u8],
    /// Empty in SRTP.
    index: &'a [u8],
    mki: &'a [u8],
    tag: &'a [u8],
}

impl<'a> Framed<'a> {
    pub(super) fn read(protocol: Protocol, bytes: &'a [u8]) -> Option<Self> {
        let (header_len, ssrc_at) = match protocol {
            Protocol::Rtp => (packet::header_len(bytes).ok()?, 8),
            Protocol::Rtcp if packet::is_rtcp(bytes) => (RTCP_HEADER_LEN, 4),
            Protocol::Rtcp => return None,
        };
        let (header, rest) = bytes.split_at_checked(header_len)?;
        let ssrc = Ssrc(u32::from_be_bytes(*header.get(ssrc_at..)?.first_chunk()?));
        let sequence = u16::from_be_bytes(*header.get(2..)?.first_chunk()?);
        Some(Self { protocol, ssrc, sequence, is_encrypted: true, whole: bytes, header, rest })
    }

    /// The same RTCP packet with so many further bytes in clear (RFC 3711 section 3.4).
    fn in_clear(self, more: usize) -> Self {
        let (header, rest) = self.whole.split_at(self.header.len() + more);
        Self { is_encrypted: false, header, rest, ..self }
    }

    /// What the tag covers beside the packet: the rollover counter, or the SRTCP index with its flag.
    fn index_word(&self, index: u64) -> [u8; 4] {
        match self.protocol {
            Protocol::Rtp => ((index >> 16) as u32).to_be_bytes(),
            Protocol::Rtcp if self.is_encrypted => (index as u32 | ENCRYPTED_FLAG).to_be_bytes(),
            Protocol::Rtcp => (index as u32).to_be_bytes(),
        }
    }

    /// The associated data of GCM (RFC 7714 sections 8.2, 9.2 and 9.3).
    fn associated<'b>(
        &self,
        word: [u8; 4],
        room: &'b mut [u8; RTCP_HEADER_LEN + 4],
    ) -> Cow<'b, [u8]>
    where
        'a: 'b,
    {
        if self.protocol == Protocol::Rtp {
            return Cow::Borrowed(self.header);
        }
        if !self.is_encrypted {
            return Cow::Owned([self.header, &word].concat());
        }
        room[..RTCP_HEADER_LEN].copy_from_slice(self.header);
        room[RTCP_HEADER_LEN..].copy_from_slice(&word);
        Cow::Borrowed(room)
    }
}

impl Ciphers {
    pub fn new(key: MasterKey) -> Self {
        let derivation = Derivation::new(&key);
        let [rtp, rtcp] =
            [Protocol::Rtp, Protocol::Rtcp].map(|it| derivation.cipher(key.suite, it));
        let fingerprint = number(&derivation.output(FINGERPRINT_LABEL)[..8]) as u64;
        let further = key.options.further.iter().cloned().map(Self::new).collect();
        Self { key, rtp, rtcp, fingerprint, further }
    }

    pub fn key(&self) -> &MasterKey {
        &self.key
    }

    /// A number that differs from key to key, and need not be kept secret.
    pub(crate) fn fingerprint(&self) -> u64 {
        self.fingerprint
    }

    /// Seals `packet` into `buffer`, without an MKI. The caller never uses an index twice for one SSRC. Returns
    /// `None` if the packet is malformed, the buffer too short, or the index beyond its 48 or 31 bits.
    pub fn seal<'b>(
        &self,
        protocol: Protocol,
        index: u64,
        packet: &[u8],
        buffer: &'b mut [u8],
    ) -> Option<&'b [u8]> {
        let (index_bits, index_len) = match protocol {
            Protocol::Rtp => (48, 0),
            Protocol::Rtcp => (31, 4),
        };
        if index >> index_bits != 0 {
            return None;
        }
        let mut framed = Framed::read(protocol, packet)?;
        if protocol == Protocol::Rtcp && self.key.options.has_plain_rtcp {
            framed = framed.in_clear(framed.rest.len());
        }
        let tag_len = self.key.suite.tag_len(protocol);
        let sealed = buffer.get_mut(..packet.len() + index_len + tag_len)?;
        let (body, trailer) = sealed.split_at_mut(packet.len());
        body.copy_from_slice(packet);
        let rest = &mut body[framed.header.len()..];
        let (cipher, word) = (self.of(protocol), framed.index_word(index));
        let nonce = cipher.nonce(framed.ssrc, index);
        match &cipher.mode {
            Mode::Counter(aes, mac) => {
                aes.apply_keystream(nonce, rest.into());
                let tag = mac.clone().chain_update(body).chain_update(word).finalize();
                trailer[..index_len].copy_from_slice(&word[..index_len]);
                trailer[index_len..].copy_from_slice(&tag.as_bytes()[..tag_len]);
            }
            Mode::Gcm(gcm) => {
                let mut room = [0; _];
                let associated = framed.associated(word, &mut room);
                let tag = gcm.encrypt_inout_detached(&gcm_nonce(nonce), &associated, rest.into());
                trailer[..tag_len].copy_from_slice(&tag.ok()?);
                trailer[tag_len..].copy_from_slice(&word[..index_len]);
            }
        }
        Some(sealed)
    }

    /// The index that an SRTCP packet names. A packet that says that it is not encrypted has none, unless that was
    /// agreed (invariant E1).
    pub(super) fn rtcp_index(&self, packet: &Framed<'_>) -> Option<u64> {
        let word = u32::from_be_bytes(self.parts(packet)?.index.try_into().ok()?);
        let in_clear = self.key.options.has_plain_rtcp.then_some(word);
        word.checked_sub(ENCRYPTED_FLAG).or(in_clear).map(u64::from)
    }

    /// Decrypts a packet into `buffer` if it is authentic under this index, and returns its length.
    pub(super) fn open(&self, packet: &Framed<'_>, index: u64, buffer: &mut [u8]) -> Option<usize> {
        let Parts { mut encrypted, index: named_index, mki, tag } = self.parts(packet)?;
        let named = [self].into_iter().chain(&self.further).find(|it| it.key.mki == mki)?;
        let mut packet = *packet;
        if named_index.first().is_some_and(|byte| byte >> 7 == 0) {
            (packet, encrypted) = (packet.in_clear(encrypted.len()), &[]);
        }
        let len = packet.header.len() + encrypted.len();
        let (header, rest) = buffer.get_mut(..len)?.split_at_mut(packet.header.len());
        let rest = InOutBuf::new(encrypted, rest).ok()?;
        let derived =
            named.derived_anew(packet.protocol, index, self.key.options.derivation_rate_log2);
        let cipher = derived.as_ref().unwrap_or(named.of(packet.protocol));
        let word = packet.index_word(index);
        let nonce = cipher.nonce(packet.ssrc, index);
        match &cipher.mode {
            Mode::Counter(aes, mac) => {
                let mac = mac.clone().chain_update(packet.header).chain_update(encrypted);
                mac.chain_update(word).verify_truncated_left(tag).ok()?;
                aes.apply_keystream(nonce, rest);
            }
            Mode::Gcm(gcm) => {
                let mut room = [0; _];
                let associated = packet.associated(word, &mut room);
                let tag = tag.try_into().ok()?;
                gcm.decrypt_inout_detached(&gcm_nonce(nonce), &associated, rest, tag).ok()?;
            }
        }
        header.copy_from_slice(packet.header);
        Some(len)
    }

    fn parts<'a>(&self, packet: &Framed<'a>) -> Option<Parts<'a>> {
        let mut encrypted = packet.rest;
        let mut cut = |len: usize| {
            let (before, last) = encrypted.split_at(encrypted.len().checked_sub(len)?);
            encrypted = before;
            Some(last)
        };
        let (mki_len, tag_len) = (self.key.mki.len(), self.key.suite.tag_len(packet.protocol));
        let index_len = if packet.protocol == Protocol::Rtcp { 4 } else { 0 };
        let (mki, index, tag);
        if self.key.suite.is_gcm() {
            (mki, index, tag) = (cut(mki_len)?, cut(index_len)?, cut(tag_len)?);
        } else {
            (tag, mki, index) = (cut(tag_len)?, cut(mki_len)?, cut(index_len)?);
        }
        Some(Parts { encrypted, index, mki, tag })
    }

    /// The session keys for this index, if a sender with this rate has left its first ones. Hardly any does, so they are
    /// not kept.
    fn derived_anew(&self, protocol: Protocol, index: u64, rate_log2: u8) -> Option<Cipher> {
        let round = index >> rate_log2;
        if rate_log2 == 0 || round == 0 {
            return None;
        }
        let mut derivation = Derivation::new(&self.key);
        derivation.salt ^= u128::from(round);
        Some(derivation.cipher(self.key.suite, protocol))
    }

    fn of(&self, protocol: Protocol) -> &Cipher {
        match protocol {
            Protocol::Rtp => &self.rtp,
            Protocol::Rtcp => &self.rtcp,
        }
    }
}

impl Cipher {
    fn new(suite: Suite, aes: Aes, authentication_key: &[u8], salt: &[u8]) -> Self {
        let mode = if suite.is_gcm() {
            Mode::Gcm(aes.into())
        } else {
            let mac = Hmac::new_from_slice(authentication_key).expect("HMAC takes any key");
            Mode::Counter(aes, mac)
        };
        Self { mode, salt: number(salt) }
    }

    /// Both modes put the SSRC and 48 bits of index over the end of their salt.
    fn nonce(&self, ssrc: Ssrc, index: u64) -> u128 {
        self.salt ^ (u128::from(ssrc.0) << 48) ^ u128::from(index)
    }
}

/// The key derivation of RFC 3711 section 4.3.
struct Derivation {
    aes: Aes,
    salt: u128,
}

impl Derivation {
    fn new(master: &MasterKey) -> Self {
        // The shorter salt of GCM is followed by zeros here, as libsrtp has it.
        let (key, salt) = master.key_and_salt.split_at(master.suite.key_len());
        Self { aes: Aes::new(key), salt: number(&salt[..14]) }
    }

    fn cipher(&self, suite: Suite, protocol: Protocol) -> Cipher {
        let label = if protocol == Protocol::Rtp { RTP_LABEL } else { RTCP_LABEL };
        let aes = Aes::new(&self.output(label)[..suite.key_len()]);
        let (authentication, salt) = (self.output(label + 1), self.output(label + 2));
        Cipher::new(suite, aes, &authentication[..20], &salt[..suite.salt_len()])
    }

    /// Enough for the longest key. A shorter one is its beginning.
    fn output(&self, label: u8) -> Zeroizing<[u8; 32]> {
        let mut output = Zeroizing::new([0; 32]);
        self.aes.apply_keystream(self.salt ^ (u128::from(label) << 48), (&mut output[..]).into());
        output
    }
}

impl Aes {
    fn new(key: &[u8]) -> Self {
        match Aes128Enc::new_from_slice(key) {
            Ok(aes) => Self::Bits128(aes),
            Err(_) => Self::Bits256(Aes256Enc::new_from_slice(key).expect("16 or 32 bytes")),
        }
    }

    /// The 112 bits of `nonce` stand before a counter of blocks (RFC 3711 section 4.1.1).
    fn apply_keystream(&self, nonce: u128, bytes: InOutBuf<'_, '_, u8>) {
        let first_block = (nonce << 16).to_be_bytes().into();
        CtrCore::<_, Ctr32BE>::inner_iv_init(self, &first_block).apply_keystream_partial(bytes);
    }
}

impl BlockSizeUser for Aes {
    type BlockSize = U16;
}

impl BlockCipherEncrypt for Aes {
    fn encrypt_with_backend(&self, work: impl BlockCipherEncClosure<BlockSize = U16>) {
        match self {
            Self::Bits128(aes) => aes.encrypt_with_backend(work),
            Self::Bits256(aes) => aes.encrypt_with_backend(work),
        }
    }
}

fn gcm_nonce(nonce: u128) -> aes_gcm::Nonce<U12> {
    let [_, _, _, _, low @ ..] = nonce.to_be_bytes();
    low.into()
}

/// Reads at most 16 bytes in network order.
fn number(bytes: &[u8]) -> u128 {
    bytes.iter().fold(0, |number, byte| number << 8 | u128::from(*byte))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::srtp::KeyOptions;

    fn hex(text: &str) -> Vec<u8> {
        let digits: Vec<_> = text.chars().filter_map(|digit| digit.to_digit(16)).collect();
        digits.chunks(2).map(|pair| (pair[0] * 16 + pair[1]) as u8).collect()
    }

    /// The RFCs give session keys for their packets, and no master keys.
    fn with_session_key(suite: Suite, key: &[u8], salt: &[u8]) -> Ciphers {
        let master = MasterKey::new(suite, &vec![0; suite.key_and_salt_len()], &[]).expect("a key");
        let cipher = || Cipher::new(suite, Aes::new(key), &[], salt);
        Ciphers { rtp: cipher(), rtcp: cipher(), ..Ciphers::new(master) }
    }

    // Goal: keys are derived as in RFC 3711 appendix B.3 and RFC 6188 section 7.2.
    #[test]
    fn derivation_matches_the_rfcs() {
        let table = [
            (
                Suite::Aes128CmSha1_80,
                "e1f97a0d3e018be0d64fa32c06de4139 0ec675ad498afeebb6960b3aabe6",
                [
                    "c61e7a93744f39ee10734afe3ff7a087",
                    "cebe321f6ff7716b6fd4ab49af256a156d38baa4",
                    "30cbbc08863d8c85d49db34a9ae1",
                ],
            ),
            (
                Suite::Aes256CmSha1_80,
                "f0f04914b513f2763a1b1fa130f10e2998f6f6e43e4309d1e622a0e332b9f1b6 \
                 3b04803de51ee7c96423ab5b78d2",
                [
                    "5ba1064e30ec51613cad926c5a28ef731ec7fb397f70a960653caf06554cd8c4",
                    "fd9c32d39ed5fbb5a9dc96b30818454d1313dc05",
                    "fa31791685ca444a9e07c6c64e93",
                ],
            ),
        ];
        for (suite, master, outputs) in table {
            let master = MasterKey::new(suite, &hex(master), &[]).expect("a key");
            for (label, expected) in (0..).zip(outputs.map(hex)) {
                assert_eq!(Derivation::new(&master).output(label)[..expected.len()], expected);
            }
        }
    }

    // Goal: a payload of zeros shows the keystreams of RFC 3711 appendix B.2 and RFC 6188 section 7.1.
    #[test]
    fn keystreams_match_the_rfcs() {
        let table = [
            (
                Suite::Aes128CmSha1_80,
                "2b7e151628aed2a6abf7158809cf4f3c",
                "e03ead0935c95e80e166b16dd92b4eb4 d23513162b02d0f72a43a2fe4a5f97ab \
                 41e95b3bb0a2e8dd477901e4fca894c0",
            ),
            (
                Suite::Aes256CmSha1_80,
                "57f82fe3613fd170a85ec93c40b1f0922ec4cb0dc025b58272147cc438944a98",
                "92bdd28a93c3f52511c677d08b5515a4 9da71b2378a854f67050756ded165bac \
                 63c4868b7096d88421b563b8c94c9a31",
            ),
        ];
        let (mut packet, mut buffer) = ([0; 60], [0; 100]);
        packet[0] = 0x80;
        for (suite, key, keystream) in table {
            let ciphers = with_session_key(suite, &hex(key), &hex("f0f1f2f3f4f5f6f7f8f9fafbfcfd"));
            let sealed = ciphers.seal(Protocol::Rtp, 0, &packet, &mut buffer).expect("sealed");
            assert_eq!(sealed[12..60], hex(keystream));
        }
    }

    // Goal: GCM seals and opens the packets of RFC 7714 sections 16 and 17.
    #[test]
    fn gcm_matches_the_rfc() {
        let rtp =
            [&hex("8040f17b 8041f8d3 5501a0b2"), &b"Gallia est omnis divisa in partes tres"[..]];
        let rtp = rtp.concat();
        let rtcp = hex("81c8000d 4d617273 4e545031 4e545032 52545020 0000042a 0000e930 4c756e61 \
                        deadbeef deadbeef deadbeef deadbeef deadbeef");
        let table = [
            (
                Suite::Aes128Gcm,
                "8040f17b 8041f8d3 5501a0b2 f24de3a3 fb34de6c acba861c 9d7e4bca be633bd5 0d294e6f \
                 42a5f47a 51c7d19b 36de3adf 8833899d 7f27beb1 6a9152cf 765ee439 0cce",
                "81c8000d 4d617273 63e94885 dcdab67c a727d766 2f6b7e99 7ff5c0f7 6c06f32d c676a5f1 \
                 730d6fda 4ce09b46 86303ded 0bb9275b c84aa458 96cf4d2f c5abf872 45d9eade 800005d4",
            ),
            (
                Suite::Aes256Gcm,
                "8040f17b 8041f8d3 5501a0b2 32b1de78 a822fe12 ef9f78fa 332e33aa b1801238 9a58e2f3 \
                 b50b2a02 76ffae0f 1ba63799 b87b7aa3 db36dfff d6b0f9bb 7878d7a7 6c13",
                "81c8000d 4d617273 d50ae4d1 f5ce5d30 4ba297e4 7d470c28 2c3ece5d bffe0a50 a2eaa5c1 \
                 110555be 8415f658 c61de047 6f1b6fad 1d1eb30c 4446839f 57ff6f6c b26ac3be 800005d4",
            ),
        ];
        let mut buffer = [0; 100];
        for (suite, srtp, srtcp) in table {
            let key: Vec<u8> = (0..suite.key_len() as u8).collect();
            let ciphers = with_session_key(suite, &key, b"Quid pro quo");
            for (protocol, index, clear, sealed) in [
                (Protocol::Rtp, 0xf17b, &rtp, hex(srtp)),
                (Protocol::Rtcp, 0x5d4, &rtcp, hex(srtcp)),
            ] {
                assert_eq!(ciphers.seal(protocol, index, clear, &mut buffer), Some(&sealed[..]));
                let framed = Framed::read(protocol, &sealed).expect("a packet");
                let len = ciphers.open(&framed, index, &mut buffer).expect("authentic");
                assert_eq!(buffer[..len], clear[..]);
            }
        }
    }

    // Goal: where RTCP stays in clear, it is still authenticated, and nobody else's key takes such a packet.
    #[test]
    fn plain_rtcp_is_authenticated() {
        let (rtcp, mut buffer) = (hex("81c80001 4d617273 4e545031"), [0; 100]);
        for suite in Suite::ALL {
            let key =
                MasterKey::new(suite, &vec![7; suite.key_and_salt_len()], &[]).expect("a key");
            let options = KeyOptions { has_plain_rtcp: true, ..KeyOptions::default() };
            let plain = Ciphers::new(key.clone().with_options(options).expect("legal"));
            let mut sealed =
                plain.seal(Protocol::Rtcp, 5, &rtcp, &mut buffer).expect("room").to_vec();
            assert!(sealed.starts_with(&rtcp));
            let framed = Framed::read(Protocol::Rtcp, &sealed).expect("a packet");
            assert_eq!(
                (plain.rtcp_index(&framed), Ciphers::new(key).rtcp_index(&framed)),
                (Some(5), None)
            );
            assert_eq!(plain.open(&framed, 5, &mut buffer), Some(rtcp.len()));
            sealed[9] ^= 1;
            let framed = Framed::read(Protocol::Rtcp, &sealed).expect("a packet");
            assert_eq!(plain.open(&framed, 5, &mut buffer), None);
        }
    }

    // Goal: a packet is opened with the key that its MKI names, and with the session keys of its round of derivation.
    #[test]
    fn further_keys_and_rounds_are_followed() {
        let key = |bytes: &[u8], mki: &[u8]| {
            MasterKey::new(Suite::Aes128CmSha1_80, bytes, mki).expect("a key")
        };
        let further = vec![key(&[2; 30], &[2])];
        let options = KeyOptions { further, derivation_rate_log2: 4, has_plain_rtcp: false };
        let receiver = Ciphers::new(key(&[1; 30], &[1]).with_options(options).expect("legal"));
        let (packet, mut buffer) = (hex("80000030 00000000 00000001 aabb"), [0; 100]);
        // Packet 48 is of the third round, whose number goes into the end of the salt.
        let mut third = [2; 30];
        third[29] ^= 3;
        for (bytes, mki, opens) in [(third, 2, true), (third, 1, false), ([2; 30], 2, false)] {
            let sender = Ciphers::new(key(&bytes, &[]));
            let mut sealed =
                sender.seal(Protocol::Rtp, 48, &packet, &mut buffer).expect("room").to_vec();
            sealed.insert(packet.len(), mki);
            let framed = Framed::read(Protocol::Rtp, &sealed).expect("a packet");
            assert_eq!(receiver.open(&framed, 48, &mut buffer).is_some(), opens);
        }
    }
}
