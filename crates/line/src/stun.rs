//! The connectivity checks of ICE (RFC 8445 section 7.3), as far as a lite agent needs them.
//!
//! The relay sends no check of its own. It answers each binding request (RFC 8489) that is signed with a line's password,
//! and nothing else, so a stranger learns nothing from its port.

use std::net::{IpAddr, SocketAddr};

use hmac::{Hmac, KeyInit, Mac};
use sha1::Sha1;

const HEADER_LEN: usize = 20;
const COOKIE: [u8; 4] = [0x21, 0x12, 0xa4, 0x42];
const BINDING_REQUEST: [u8; 2] = [0x00, 0x01];
const BINDING_SUCCESS: [u8; 2] = [0x01, 0x01];

const USERNAME: u16 = 0x0006;
const MESSAGE_INTEGRITY: u16 = 0x0008;
const XOR_MAPPED_ADDRESS: u16 = 0x0020;
const USE_CANDIDATE: u16 = 0x0025;
const FINGERPRINT: u16 = 0x8028;

const ATTRIBUTE_HEAD_LEN: usize = 4;
const SIGNATURE_LEN: usize = 20;
const FINGERPRINT_MASK: u32 = 0x5354_554e;

/// What the first byte of a packet on a line says that it is (RFC 7983).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PacketKind {
    Stun,
    Dtls,
    /// SRTP or SRTCP.
    Media,
}

impl PacketKind {
    pub fn of(packet: &[u8]) -> Option<Self> {
        match packet.first()? {
            0..=3 => Some(Self::Stun),
            20..=63 => Some(Self::Dtls),
            128..=191 => Some(Self::Media),
            _ => None,
        }
    }
}

/// A browser's check. Nothing in it is to be believed before [`Check::is_signed_with`] has said so.
#[derive(Debug)]
pub struct Check<'a> {
    /// The relay's half of the user name, by which it finds the line.
    pub ice_name: &'a str,
    /// True when the browser has chosen the path by which this check has come.
    pub nominates: bool,
    header: &'a [u8; HEADER_LEN],
    /// The attributes in front of the signature.
    signed: &'a [u8],
    signature: &'a [u8],
}

impl<'a> Check<'a> {
    /// `None` for anything but a whole binding request with a user name and a signature.
    pub fn read(packet: &'a [u8]) -> Option<Self> {
        let (header, body) = packet.split_first_chunk::<HEADER_LEN>()?;
        let stated_len = usize::from(u16::from_be_bytes([header[2], header[3]]));
        if header[..2] != BINDING_REQUEST || header[4..8] != COOKIE || stated_len != body.len() {
            return None;
        }
        let (mut user, mut nominates, mut signature) = (None, false, None);
        let mut rest = body;
        while !rest.is_empty() {
            let before = &body[..body.len() - rest.len()];
            let (kind, value) = take_attribute(&mut rest)?;
            match kind {
                FINGERPRINT if value != fingerprint(&packet[..HEADER_LEN + before.len()]) => {
                    return None;
                }
                // Anybody on the way can add attributes behind the signature (RFC 8489 section 14.5).
                _ if signature.is_some() => {}
                USERNAME => user = user.or(Some(value)),
                USE_CANDIDATE => nominates = true,
                MESSAGE_INTEGRITY => signature = Some((before, value)),
                _ => {}
            }
        }
        let (ice_name, _) = str::from_utf8(user?).ok()?.split_once(':')?;
        let (signed, signature) = signature?;
        Some(Self { ice_name, nominates, header, signed, signature })
    }

    pub fn is_signed_with(&self, password: &str) -> bool {
        signer(password, self.header, self.signed).verify_slice(self.signature).is_ok()
    }

    /// The response, which tells the browser from where its check has come.
    pub fn response(&self, source: SocketAddr, password: &str) -> Vec<u8> {
        let mut header = *self.header;
        header[..2].copy_from_slice(&BINDING_SUCCESS);
        let mut message = header.to_vec();
        put_attribute(&mut message, XOR_MAPPED_ADDRESS, &masked_address(source, &header));
        let signature = signer(password, &header, &message[HEADER_LEN..]).finalize();
        put_attribute(&mut message, MESSAGE_INTEGRITY, signature.as_bytes());
        // The checksum covers a length that counts the checksum too.
        let body_len = message.len() - HEADER_LEN + ATTRIBUTE_HEAD_LEN + size_of::<u32>();
        message[2..4].copy_from_slice(&length_field(body_len));
        let checksum = fingerprint(&message);
        put_attribute(&mut message, FINGERPRINT, &checksum);
        message
    }
}

fn take_attribute<'a>(rest: &mut &'a [u8]) -> Option<(u16, &'a [u8])> {
    let (head, behind) = rest.split_first_chunk::<ATTRIBUTE_HEAD_LEN>()?;
    let len = usize::from(u16::from_be_bytes([head[2], head[3]]));
    let (padded, behind) = behind.split_at_checked(len.next_multiple_of(4))?;
    *rest = behind;
    Some((u16::from_be_bytes([head[0], head[1]]), &padded[..len]))
}

/// Each value that the relay writes has a length that needs no padding.
fn put_attribute(message: &mut Vec<u8>, kind: u16, value: &[u8]) {
    message.extend(kind.to_be_bytes());
    message.extend(length_field(value.len()));
    message.extend(value);
}

fn length_field(len: usize) -> [u8; 2] {
    u16::try_from(len).expect("it is no longer than a message that was read").to_be_bytes()
}

/// A signature covers the message as if it ended with the signature.
fn signer(password: &str, header: &[u8; HEADER_LEN], attributes: &[u8]) -> Hmac<Sha1> {
    let body_len = attributes.len() + ATTRIBUTE_HEAD_LEN + SIGNATURE_LEN;
    Hmac::<Sha1>::new_from_slice(password.as_bytes())
        .expect("HMAC takes keys of any length")
        .chain_update(&header[..2])
        .chain_update((body_len as u16).to_be_bytes())
        .chain_update(&header[4..])
        .chain_update(attributes)
}

fn fingerprint(message: &[u8]) -> [u8; 4] {
    (crc32fast::hash(message) ^ FINGERPRINT_MASK).to_be_bytes()
}

/// The mask is the cookie, and for IPv6 the transaction's id behind it (RFC 8489 section 14.2).
fn masked_address(source: SocketAddr, header: &[u8; HEADER_LEN]) -> Vec<u8> {
    let (family, address) = match source.ip().to_canonical() {
        IpAddr::V4(address) => (1, address.octets().to_vec()),
        IpAddr::V6(address) => (2, address.octets().to_vec()),
    };
    let mut value = vec![0, family];
    for plain in [&source.port().to_be_bytes()[..], &address] {
        value.extend(plain.iter().zip(&header[4..]).map(|(byte, mask)| byte ^ mask));
    }
    value
}
