//! Encrypts and decrypts the audio of a line.
//!
//! A line has one pair of keys for all its calls, and each call's session has a stream of its own. So the line does not
//! pass their numbers on. It sends one stream under one SSRC, and gives each packet an index itself. That keeps
//! invariants E2 and M1 whatever the sessions do, and the browser's decoder never has to begin anew.

use tandem_rtp::{
    ids::{PayloadType, Ssrc},
    limits::{DATAGRAM_MAX, FRAME_SAMPLES},
    packet::{RtpPacket, encode_header, is_rtcp},
    rtcp::{TYPE_GOODBYE, TYPE_RECEIVER_REPORT, TYPE_SENDER_REPORT},
    srtp::{Ciphers, MasterKey, OpenRefused, Protocol, Receiver, Suite},
    time::{MonotonicTime, RtpTime, samples_in_micros},
};
use zeroize::Zeroizing;

use crate::limits::LATE_PACKETS_MAX;

/// Sessions on a line use this payload type for keys, whichever one the browser has chosen.
pub const SESSION_KEYS: PayloadType = PayloadType::TELEPHONE_EVENT;

const MARKER: u8 = 0x80;
const REPORT_BLOCK_LEN: usize = 24;

/// The keys of a line, seen from the relay.
pub struct Keys {
    pub sending: MasterKey,
    pub receiving: MasterKey,
}

impl Keys {
    /// Splits what the server of a handshake has exported (RFC 5764 section 4.2). `None` if its length is not the suite's.
    pub fn of_handshake(suite: Suite, exported: &[u8]) -> Option<Self> {
        if exported.len() != 2 * suite.key_and_salt_len() {
            return None;
        }
        let (keys, salts) = exported.split_at(2 * suite.key_len());
        let (browsers_key, own_key) = keys.split_at(keys.len() / 2);
        let (browsers_salt, own_salt) = salts.split_at(salts.len() / 2);
        let master =
            |parts: [&[u8]; 2]| MasterKey::new(suite, &Zeroizing::new(parts.concat()), &[]).ok();
        Some(Self {
            sending: master([own_key, own_salt])?,
            receiving: master([browsers_key, browsers_salt])?,
        })
    }
}

/// Both directions of a line that has its keys.
pub struct Cipher {
    sending: Ciphers,
    receiver: Receiver,
    /// The receiver's clock stands at this time, so it earns no further searches for a rollover counter. A line begins at
    /// the first one, and a stranger could make the relay search with every packet.
    connected: MonotonicTime,
    ssrc: Ssrc,
    browsers_keys: Option<PayloadType>,
    source: Option<Source>,
    /// The highest index that was sealed. Bit n of `sealed` says that `highest - n` was.
    highest: u64,
    sealed: u64,
    /// The timestamp of that packet, and when it was sealed.
    latest: (RtpTime, MonotonicTime),
    next_rtcp_index: u64,
}

/// The stream of the session that speaks now, and how its numbers become the line's.
struct Source {
    ssrc: Ssrc,
    first_index: u64,
    /// The session's sequence number for the line's highest index.
    sequence: u16,
    shift_samples: i32,
}

impl Cipher {
    pub fn new(
        now: MonotonicTime,
        keys: Keys,
        ssrc: Ssrc,
        browsers_keys: Option<PayloadType>,
    ) -> Self {
        let mut receiver = Receiver::new(now);
        receiver.set_key(now, keys.receiving);
        Self {
            sending: Ciphers::new(keys.sending),
            receiver,
            connected: now,
            ssrc,
            browsers_keys,
            source: None,
            highest: 0,
            sealed: 1,
            latest: (RtpTime::default(), now),
            next_rtcp_index: 0,
        }
    }

    /// Another session speaks from now on. It may have the SSRC of the one before.
    pub fn change_source(&mut self) {
        self.source = None;
    }

    /// A session's packet as it goes to the browser. `None` for one that must not go: a copy, one that is too late, or a key
    /// for a browser that takes none.
    pub fn seal<'b>(
        &mut self,
        now: MonotonicTime,
        packet: &[u8],
        buffer: &'b mut [u8],
    ) -> Option<&'b [u8]> {
        if is_rtcp(packet) {
            return self.seal_report(packet, buffer);
        }
        let RtpPacket { mut header, payload, .. } = RtpPacket::parse(packet).ok()?;
        if header.payload_type == SESSION_KEYS.value() {
            header.payload_type = self.browsers_keys?.value();
        }
        let goes_on = self.source.as_ref().is_some_and(|source| {
            let step = header.sequence.wrapping_sub(source.sequence) as i16;
            source.ssrc == header.ssrc && i64::from(step) > -(LATE_PACKETS_MAX as i64)
        });
        if !goes_on {
            self.source =
                Some(self.source_from(now, header.ssrc, header.sequence, header.timestamp));
            header.marker = true;
        }
        let source = self.source.as_mut()?;
        let step = header.sequence.wrapping_sub(source.sequence) as i16;
        let index = self
            .highest
            .checked_add_signed(step.into())
            .filter(|index| *index >= source.first_index)?;
        header.timestamp = header.timestamp.wrapping_add(source.shift_samples.into());
        if index > self.highest {
            source.sequence = header.sequence;
            self.sealed = self.sealed.unbounded_shl(step.unsigned_abs().into());
            self.highest = index;
            self.latest = (header.timestamp, now);
        }
        let bit = 1 << (self.highest - index);
        if self.sealed & bit != 0 {
            return None;
        }
        self.sealed |= bit;
        header.sequence = index as u16;
        header.ssrc = self.ssrc;

        let (fixed, mut plain) = (encode_header(&header), [0; DATAGRAM_MAX]);
        let plain = plain.get_mut(..fixed.len() + payload.len())?;
        plain[..fixed.len()].copy_from_slice(&fixed);
        plain[fixed.len()..].copy_from_slice(payload);
        self.sending.seal(Protocol::Rtp, index, plain, buffer)
    }

    /// The browser's packet as the session reads it.
    pub fn open<'b>(
        &mut self,
        packet: &[u8],
        buffer: &'b mut [u8],
    ) -> Result<&'b [u8], OpenRefused> {
        let protocol = if is_rtcp(packet) { Protocol::Rtcp } else { Protocol::Rtp };
        let len = self.receiver.open(self.connected, protocol, packet, buffer)?.len();
        let plain = &mut buffer[..len];
        match protocol {
            Protocol::Rtp
                if self.browsers_keys.is_some_and(|keys| keys.value() == plain[1] & !MARKER) =>
            {
                plain[1] = plain[1] & MARKER | SESSION_KEYS.value();
            }
            Protocol::Rtp => {}
            Protocol::Rtcp => self.name_source_in(plain),
        }
        Ok(plain)
    }

    /// The line's time goes on as the clock does, so the browser takes the pause between two calls for silence.
    fn source_from(
        &self,
        now: MonotonicTime,
        ssrc: Ssrc,
        sequence: u16,
        timestamp: RtpTime,
    ) -> Source {
        let (latest, sealed_at) = self.latest;
        let passed = samples_in_micros(now.micros_since(sealed_at)).max(FRAME_SAMPLES as i64);
        Source {
            ssrc,
            first_index: self.highest + 1,
            sequence: sequence.wrapping_sub(1),
            shift_samples: latest.wrapping_add(passed).samples_since(timestamp),
        }
    }

    /// A session's report goes out in the line's name. Its goodbye is left out, because the line's stream does not end.
    fn seal_report<'b>(&mut self, compound: &[u8], buffer: &'b mut [u8]) -> Option<&'b [u8]> {
        let shift_samples = self.source.as_ref()?.shift_samples;
        let mut plain = Vec::with_capacity(compound.len());
        while let Some(part) = part_at(compound, plain.len()).filter(|part| part[1] != TYPE_GOODBYE)
        {
            let at = plain.len();
            plain.extend_from_slice(part);
            plain.get_mut(at + 4..at + 8)?.copy_from_slice(&self.ssrc.0.to_be_bytes());
            if part[1] == TYPE_SENDER_REPORT {
                let timestamp = plain.get_mut(at + 16..)?.first_chunk_mut()?;
                *timestamp =
                    u32::from_be_bytes(*timestamp).wrapping_add_signed(shift_samples).to_be_bytes();
            }
        }
        self.next_rtcp_index += 1;
        self.sending.seal(Protocol::Rtcp, self.next_rtcp_index, &plain, buffer)
    }

    /// The browser reports on the line's stream. The session measures the round trip by a report on its own.
    fn name_source_in(&self, compound: &mut [u8]) {
        let (Some(source), Some(first)) = (&self.source, part_at(compound, 0)) else { return };
        let blocks = match first[1] {
            TYPE_SENDER_REPORT => 28..first.len(),
            TYPE_RECEIVER_REPORT => 8..first.len(),
            _ => return,
        };
        for block in compound.get_mut(blocks).unwrap_or_default().chunks_exact_mut(REPORT_BLOCK_LEN)
        {
            if block[..4] == self.ssrc.0.to_be_bytes() {
                block[..4].copy_from_slice(&source.ssrc.0.to_be_bytes());
            }
        }
    }
}

/// The part of a compound report that begins at this offset (RFC 3550 section 6.1).
fn part_at(compound: &[u8], offset: usize) -> Option<&[u8]> {
    let rest = compound.get(offset..)?;
    let [_, _, high, low] = *rest.first_chunk()?;
    rest.get(..4 * (usize::from(u16::from_be_bytes([high, low])) + 1))
}
