//! Encrypts and decrypts one call's packets. The library shares no code with the relay's SRTP.

use std::{fmt, io};

use bytes::BytesMut;
use rtc_srtp::{
    context::Context,
    crypto::{RTCCryptoProvider as _, providers::RingProvider},
    option::{srtcp_replay_protection, srtp_replay_protection},
    protection_profile::ProtectionProfile,
};

use super::rtcp::is_rtcp;
use crate::sip::SrtpKey;

/// The window against replays that RFC 3711 (3.3.2) asks of every phone.
const REPLAY_WINDOW_PACKETS: usize = 64;

/// What offer and answer have agreed on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Keys {
    pub(crate) sending: SrtpKey,
    pub(crate) receiving: SrtpKey,
}

/// A key with its counters.
struct Keyed {
    key: SrtpKey,
    context: Context,
}

impl Keyed {
    fn new(key: SrtpKey) -> Self {
        let (master, salt) = key.key_and_salt();
        let context = Context::new(
            master,
            salt,
            ProtectionProfile::Aes128CmHmacSha1_80,
            Some(srtp_replay_protection(REPLAY_WINDOW_PACKETS)),
            Some(srtcp_replay_protection(REPLAY_WINDOW_PACKETS)),
            RingProvider::new().crypto(),
        );
        Self { key, context: context.expect("a key has the length of its suite") }
    }
}

/// The encryption of one stream. Nothing passes before the keys are agreed.
#[derive(Default)]
pub(super) struct Srtp {
    sending: Option<Keyed>,
    /// The newest key comes first. The relay before may still be sending with the other.
    receiving: Vec<Keyed>,
    pub(super) unreadable_packets: u64,
}

impl Srtp {
    /// A key that stays keeps its counters (RFC 4568, 7.1.4).
    pub(super) fn agree(&mut self, keys: Keys) {
        self.sending.get_or_insert_with(|| Keyed::new(keys.sending));
        if self.receiving.iter().all(|known| known.key != keys.receiving) {
            self.receiving.truncate(1);
            self.receiving.insert(0, Keyed::new(keys.receiving));
        }
    }

    pub(super) fn encrypt(&mut self, packet: &[u8]) -> io::Result<BytesMut> {
        let context = &mut self.sending.as_mut().ok_or(io::ErrorKind::NotConnected)?.context;
        let encrypted = if is_rtcp(packet) {
            context.encrypt_rtcp(packet)
        } else {
            context.encrypt_rtp(packet)
        };
        encrypted.map_err(io::Error::other)
    }

    /// `None` for a packet that is altered, replayed or under another key.
    pub(super) fn decrypt(&mut self, packet: &[u8]) -> Option<BytesMut> {
        let decrypt = |Keyed { context, .. }: &mut Keyed| {
            if is_rtcp(packet) { context.decrypt_rtcp(packet) } else { context.decrypt_rtp(packet) }
                .ok()
        };
        let plain = self.receiving.iter_mut().find_map(decrypt);
        self.unreadable_packets += u64::from(plain.is_none() && !self.receiving.is_empty());
        plain
    }
}

impl fmt::Debug for Srtp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Srtp")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dice::Dice;

    // Goal: a phone hears both relays during a move, and neither a replay nor audio in clear.
    #[test]
    fn only_fresh_packets_under_a_known_key_are_heard() {
        let mut dice = Dice::from_seed(1);
        let [own, old, new] = [(); 3].map(|()| SrtpKey::draw(&mut dice));
        let packet = [&[0x80, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 9][..], &[0x55; 160]].concat();
        let mut phone = Srtp::default();
        let sent = [old, new].map(|key| {
            let mut relay = Srtp::default();
            relay.agree(Keys { sending: key, receiving: own });
            phone.agree(Keys { sending: own, receiving: key });
            relay.encrypt(&packet).expect("it has a key")
        });
        for encrypted in sent {
            assert_eq!(phone.decrypt(&encrypted).as_deref(), Some(&packet[..]));
            assert_eq!(phone.decrypt(&encrypted), None);
        }
        assert_eq!(phone.decrypt(&packet), None);
        assert_eq!(phone.unreadable_packets, 3);
    }
}
