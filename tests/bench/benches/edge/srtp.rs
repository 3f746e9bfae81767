//! The phones' side of SRTP.

use anyhow::{Context, Result};
use base64::{Engine, engine::general_purpose::STANDARD};
use tandem_proto::relay::v1 as wire;
use tandem_rtp::{
    srtp::{Ciphers, MasterKey, Protocol, Receiver, Suite},
    time::MonotonicTime,
};

/// The suites of a call's two phones. They cost the same. With one suite, rtpengine would pass packets on unopened.
pub(crate) const SIDES: [Side; 2] = [
    Side {
        suite: Suite::Aes128CmSha1_32,
        name: "AES_CM_128_HMAC_SHA1_32",
        wire: wire::SrtpSuite::AesCm128HmacSha132,
    },
    Side {
        suite: Suite::Aes128CmSha1_80,
        name: "AES_CM_128_HMAC_SHA1_80",
        wire: wire::SrtpSuite::AesCm128HmacSha180,
    },
];
const PHONES_KEY: [u8; 30] = [1; 30];
/// What Tandem's relay sends with. rtpengine chooses its own keys.
pub(crate) const RELAYS_KEY: [u8; 30] = [2; 30];
const NOW: MonotonicTime = MonotonicTime::from_millis(0);

#[derive(Clone, Copy)]
pub(crate) struct Side {
    suite: Suite,
    name: &'static str,
    wire: wire::SrtpSuite,
}

impl Side {
    /// The phone's key, for its SDP.
    pub(crate) fn crypto_line(self, tag: &str) -> String {
        format!("a=crypto:{tag} {} inline:{}\r\n", self.name, STANDARD.encode(PHONES_KEY))
    }

    /// The tag and the key that an SDP has for this suite.
    pub(crate) fn read(self, sdp: &str) -> Result<(String, Vec<u8>)> {
        let parts = sdp.split_once(&format!(" {} inline:", self.name));
        let (before, after) = parts.with_context(|| format!("no {} in {sdp}", self.name))?;
        let tag = before.rsplit(':').next().context("a tag")?;
        Ok((tag.to_owned(), STANDARD.decode(after.get(..40).context("a key")?)?))
    }

    /// Both keys, for Tandem's relay.
    pub(crate) fn keys(self) -> wire::Srtp {
        let key = |bytes: [u8; 30]| {
            Some(wire::SrtpKey {
                suite: self.wire.into(),
                key: bytes.to_vec().into(),
                ..<_>::default()
            })
        };
        wire::Srtp { sending: key(RELAYS_KEY), receiving: key(PHONES_KEY), ..<_>::default() }
    }

    /// A phone to which the relay sends with this key.
    pub(crate) fn phone(self, relays_key: &[u8]) -> Result<Keys> {
        let sending = Ciphers::new(MasterKey::new(self.suite, &PHONES_KEY, &[])?);
        Ok(Keys { sending, receiving: MasterKey::new(self.suite, relays_key, &[])? })
    }
}

/// What one phone encrypts and decrypts with.
pub(crate) struct Keys {
    sending: Ciphers,
    receiving: MasterKey,
}

impl Keys {
    pub(crate) fn seal<'b>(
        &self,
        index: u32,
        packet: &[u8],
        buffer: &'b mut [u8],
    ) -> Result<&'b [u8]> {
        self.sending
            .seal(Protocol::Rtp, index.into(), packet, buffer)
            .context("a packet is not sealed")
    }

    pub(crate) fn opener(&self) -> Opener {
        let mut receiver = Receiver::new(NOW);
        receiver.set_key(NOW, self.receiving.clone());
        Opener(receiver)
    }
}

pub(crate) struct Opener(Receiver);

impl Opener {
    /// Empty for what is not authentic. It then counts as lost.
    pub(crate) fn open<'b>(&mut self, packet: &[u8], buffer: &'b mut [u8]) -> &'b [u8] {
        self.0.open(NOW, Protocol::Rtp, packet, buffer).unwrap_or_default()
    }
}
