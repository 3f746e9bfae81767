//! Reads a browser's offer, and writes the relay's answer (RFC 8829).
//!
//! A line has one stream of audio in G.711 mu-law, which every browser must have (RFC 7874). The relay is a lite agent of
//! ICE and the server of DTLS, so it needs neither the browser's candidates nor its password.

use std::net::{IpAddr, SocketAddr};

use sdp_types::{Attribute, Session};
use tandem_rtp::ids::{PayloadType, Ssrc};
use thiserror::Error;

use crate::limits::{OFFER_BYTES_MAX, STREAM_NAME_LEN_MAX};

const PROFILE: &str = "UDP/TLS/RTP/SAVPF";
/// The priorities of a host's candidates (RFC 8445 section 5.1.2.1). TCP has the lower one, because it delays audio after a loss.
const UDP_PRIORITY: u32 = 126 << 24 | 0x00ff_ffff;
const TCP_PRIORITY: u32 = 90 << 24 | 0x00ff_ffff;

/// The SHA-256 of a certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Fingerprint(pub [u8; 32]);

/// What the relay takes from an offer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Offer {
    /// The certificate that the browser must show in the handshake.
    pub fingerprint: Fingerprint,
    /// The browser's payload type for keys.
    pub keys: Option<PayloadType>,
    stream_name: String,
    is_bundled: bool,
}

/// Why no line is opened for an offer. It never quotes the offer, which has the addresses of somebody's home.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum OfferRefused {
    #[error(
        "the offer is longer than {OFFER_BYTES_MAX} bytes; offer one stream of audio and nothing else"
    )]
    TooLong,
    #[error("the offer is no SDP; send the `sdp` of the browser's local description")]
    NoSdp,
    #[error(
        "a line has one stream of audio with the profile {PROFILE}; offer that and nothing else"
    )]
    Streams,
    #[error("the offer lacks PCMU, which is the audio of a line; do not remove that codec")]
    NoCodec,
    #[error(
        "the offer lacks a={0}, or its value cannot be used; send it as the browser has made it"
    )]
    Lacks(&'static str),
}

/// The relay's end of a line.
#[derive(Clone, Copy)]
pub struct RelayEnd<'a> {
    pub ice_name: &'a str,
    pub password: &'a str,
    pub fingerprint: Fingerprint,
    pub ssrc: Ssrc,
    pub udp: Option<SocketAddr>,
    pub tcp: Option<SocketAddr>,
}

impl Offer {
    pub fn read(text: &str) -> Result<Self, OfferRefused> {
        if text.len() > OFFER_BYTES_MAX {
            return Err(OfferRefused::TooLong);
        }
        let session = Session::parse(text.as_bytes()).map_err(|_| OfferRefused::NoSdp)?;
        let [audio] = &session.medias[..] else { return Err(OfferRefused::Streams) };
        if audio.media != "audio" || audio.proto != PROFILE {
            return Err(OfferRefused::Streams);
        }
        let is_offered = |number: &str| audio.fmt.split(' ').any(|offered| offered == number);
        if !is_offered("0") {
            return Err(OfferRefused::NoCodec);
        }
        // Firefox has the fingerprint on the session, and Chromium on the stream.
        let values =
            |name| values_of(&audio.attributes, name).chain(values_of(&session.attributes, name));
        if values("rtcp-mux").next().is_none() {
            return Err(OfferRefused::Lacks("rtcp-mux"));
        }
        if !values("setup").next().is_some_and(|role| ["actpass", "active"].contains(&role)) {
            return Err(OfferRefused::Lacks("setup"));
        }
        let stream_name = values("mid").next().filter(|name| is_token(name));
        let stream_name = stream_name.ok_or(OfferRefused::Lacks("mid"))?.to_owned();
        let fingerprint = values("fingerprint").find_map(Fingerprint::read);
        let keys =
            values("rtpmap").filter_map(|map| map.split_once(' ')).find(|(number, codec)| {
                is_offered(number) && codec.eq_ignore_ascii_case("telephone-event/8000")
            });
        let keys = keys.and_then(|(number, _)| PayloadType::new(number.parse().ok()?).ok());
        Ok(Self {
            fingerprint: fingerprint.ok_or(OfferRefused::Lacks("fingerprint:sha-256"))?,
            keys: keys.filter(|keys| *keys != PayloadType::PCMU),
            is_bundled: values("group").any(|group| group.starts_with("BUNDLE ")),
            stream_name,
        })
    }

    pub fn answer(&self, relay: &RelayEnd<'_>) -> String {
        let RelayEnd { ice_name, password, fingerprint, ssrc: Ssrc(ssrc), udp, tcp } = *relay;
        let stream_name = &self.stream_name;
        let (address, port) =
            udp.or(tcp).map_or((IpAddr::from([0; 4]), 9), |at| (at.ip(), at.port()));
        let host = format!("IN IP{} {address}", if address.is_ipv4() { 4 } else { 6 });
        let keys = self.keys.map(PayloadType::value);
        let formats = keys.map_or("0".to_owned(), |keys| format!("0 {keys}"));

        let mut lines = vec![format!("v=0\r\no=- {ssrc} 1 {host}\r\ns=-\r\nt=0 0\r\na=ice-lite")];
        if self.is_bundled {
            lines.push(format!("a=group:BUNDLE {stream_name}"));
        }
        lines.extend([
            format!("m=audio {port} {PROFILE} {formats}\r\nc={host}\r\na=mid:{stream_name}"),
            format!("a=ice-ufrag:{ice_name}\r\na=ice-pwd:{password}"),
            format!("a=fingerprint:sha-256 {}\r\na=setup:passive", fingerprint.written()),
            "a=sendrecv\r\na=rtcp-mux\r\na=ptime:20\r\na=rtpmap:0 PCMU/8000".to_owned(),
            format!("a=msid:tandem line\r\na=ssrc:{ssrc} cname:tandem"),
        ]);
        lines.extend(
            keys.map(|keys| format!("a=rtpmap:{keys} telephone-event/8000\r\na=fmtp:{keys} 0-15")),
        );
        lines.extend(udp.map(|at| {
            format!("a=candidate:1 1 udp {UDP_PRIORITY} {} {} typ host", at.ip(), at.port())
        }));
        lines.extend(tcp.map(|at| {
            format!(
                "a=candidate:2 1 tcp {TCP_PRIORITY} {} {} typ host tcptype passive",
                at.ip(),
                at.port()
            )
        }));
        lines.push("a=end-of-candidates\r\n".to_owned());
        lines.join("\r\n")
    }
}

impl Fingerprint {
    fn read(value: &str) -> Option<Self> {
        let (function, digits) = value.split_once(' ')?;
        if !function.eq_ignore_ascii_case("sha-256") {
            return None;
        }
        let bytes = digits.trim().split(':').map(|pair| u8::from_str_radix(pair, 16).ok());
        bytes.collect::<Option<Vec<u8>>>()?.try_into().ok().map(Self)
    }

    fn written(self) -> String {
        self.0.map(|byte| format!("{byte:02X}")).join(":")
    }
}

fn values_of<'a>(attributes: &'a [Attribute], name: &'a str) -> impl Iterator<Item = &'a str> {
    let named = attributes.iter().filter(move |one| one.attribute == name);
    named.map(|one| one.value.as_deref().unwrap_or_default())
}

/// The answer repeats the stream's name, so it must not be able to add anything there.
fn is_token(name: &str) -> bool {
    (1..=STREAM_NAME_LEN_MAX).contains(&name.len())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte))
}
