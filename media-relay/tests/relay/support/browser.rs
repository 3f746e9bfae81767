//! As much of a browser as a line needs: checks, the client's half of DTLS, and SRTP.

use std::{
    net::{SocketAddr, UdpSocket},
    sync::{Arc, LazyLock},
    time::{Duration, Instant},
};

use dimpl::{Config, Dtls, DtlsCertificate, Output, SrtpProfile};
use hmac::{Hmac, KeyInit, Mac};
use sha1::Sha1;
use sha2::{Digest, Sha256};
use tandem_line::{cipher::Keys, stun::PacketKind};
use tandem_proto::relay::v1::OpenLineRequest;
use tandem_rtp::{limits::DATAGRAM_MAX, srtp::Suite};

use super::relays::Node;

/// The relay prefers it, so it is what Chromium gets.
pub(crate) const SUITE: Suite = Suite::Aes256Gcm;
const REPEAT_AFTER: Duration = Duration::from_millis(300);
/// Bounds a hang.
const PATIENCE: Duration = Duration::from_secs(30);

/// All browsers of a test show this one.
static CERTIFICATE: LazyLock<DtlsCertificate> = LazyLock::new(|| {
    let key = rcgen::KeyPair::generate().expect("a key");
    let signed = rcgen::CertificateParams::default().self_signed(&key).expect("a certificate");
    DtlsCertificate { certificate: signed.der().to_vec(), private_key: key.serialize_der() }
});

pub(crate) fn offer() -> String {
    let digest = Sha256::digest(&CERTIFICATE.certificate);
    let fingerprint = digest.iter().map(|byte| format!("{byte:02X}")).collect::<Vec<_>>().join(":");
    format!(
        "v=0\r\no=- 1 2 IN IP4 0.0.0.0\r\ns=-\r\nt=0 0\r\nm=audio 9 UDP/TLS/RTP/SAVPF 0\r\n\
         a=fingerprint:sha-256 {fingerprint}\r\na=setup:actpass\r\na=mid:0\r\na=rtcp-mux\r\n"
    )
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Holder {
    Agent,
    Visitor,
}

/// The browser's end of one line.
pub(crate) struct Browser {
    pub(crate) socket: UdpSocket,
    /// A signed check, which the relay answers as often as it comes.
    pub(crate) check: Vec<u8>,
}

impl Browser {
    /// Opens a line, and checks it until the relay has answered.
    pub(crate) async fn open(node: &mut Node, line: &str, holder: Holder) -> Self {
        let is_callers = holder == Holder::Visitor;
        let request = OpenLineRequest {
            line: line.to_owned(),
            node: node.number,
            offer: offer(),
            is_callers,
        };
        let answer = node.client.open_line(request).await.expect("a line").into_inner().answer;
        let value = |name: &str| {
            answer.lines().find_map(|row| row.strip_prefix(name)).expect("it is there")
        };
        let words: Vec<&str> = value("a=candidate:1 ").split(' ').collect();
        let relay: SocketAddr = format!("{}:{}", words[3], words[4]).parse().expect("an address");

        // The relay repeats packets to the ports of visitors who have gone, and no agent may inherit such a port.
        let socket = UdpSocket::bind(if is_callers { "127.0.0.2:0" } else { "127.0.0.1:0" });
        let socket = socket.expect("a port");
        socket.connect(relay).expect("a route");
        socket.set_read_timeout(Some(REPEAT_AFTER)).expect("set");
        let browser = Self { socket, check: check(value("a=ice-ufrag:"), value("a=ice-pwd:")) };
        let began = Instant::now();
        loop {
            browser.send(&browser.check);
            if browser.receive(PacketKind::Stun).is_some() {
                return browser;
            }
            assert!(began.elapsed() < PATIENCE, "no check of {line} is answered");
        }
    }

    pub(crate) fn send(&self, packet: &[u8]) {
        self.socket.send(packet).expect("sent");
    }

    /// The next packet of this kind; `None` after a silence.
    fn receive(&self, kind: PacketKind) -> Option<Vec<u8>> {
        let mut buffer = [0; DATAGRAM_MAX];
        loop {
            let len = self.socket.recv(&mut buffer).ok()?;
            if PacketKind::of(&buffer[..len]) == Some(kind) {
                return Some(buffer[..len].to_vec());
            }
        }
    }

    /// Returns the connection, and the keys as the relay has them.
    pub(crate) fn shake_hands(&self) -> (Dtls, Keys) {
        let (mut dtls, began) = (client(), Instant::now());
        loop {
            dtls.handle_timeout(Instant::now()).expect("the handshake is in time");
            let (packets, keys) = drain(&mut dtls);
            packets.iter().for_each(|packet| self.send(packet));
            if let Some(keys) = keys {
                return (dtls, keys);
            }
            if let Some(packet) = self.receive(PacketKind::Dtls) {
                dtls.handle_packet(&packet).expect("a packet of the handshake");
            }
            assert!(began.elapsed() < PATIENCE, "the handshake does not end");
        }
    }

    /// Does what a browser does when its page closes a line.
    pub(crate) fn close(&self, mut dtls: Dtls) {
        dtls.close().expect("it was open");
        drain(&mut dtls).0.iter().for_each(|packet| self.send(packet));
    }
}

/// The first packet of a handshake.
pub(crate) fn client_hello() -> Vec<u8> {
    let mut dtls = client();
    dtls.handle_timeout(Instant::now()).expect("it begins");
    drain(&mut dtls).0.remove(0)
}

fn client() -> Dtls {
    let config = Config::builder().flight_start_rto(REPEAT_AFTER).flight_retries(10).build();
    let config = Arc::new(config.expect("valid settings"));
    let mut dtls = Dtls::new_12(config, CERTIFICATE.clone(), Instant::now());
    dtls.set_active(true);
    dtls
}

fn drain(dtls: &mut Dtls) -> (Vec<Vec<u8>>, Option<Keys>) {
    let (mut packets, mut keys, mut buffer) = (Vec::new(), None, [0; 4_096]);
    loop {
        match dtls.poll_output(&mut buffer) {
            Output::Packet(packet) => packets.push(packet.to_vec()),
            Output::KeyingMaterial(exported, profile) => {
                assert_eq!(profile, SrtpProfile::AEAD_AES_256_GCM);
                keys = Keys::of_handshake(SUITE, &exported);
            }
            Output::Timeout(_) => return (packets, keys),
            _ => {}
        }
    }
}

/// A binding request with a user name and a signature (RFC 8489).
fn check(ice_name: &str, password: &str) -> Vec<u8> {
    let user = format!("{ice_name}:browser");
    let padded = user.len().next_multiple_of(4);
    let mut message = vec![0, 1, 0, (4 + padded + 24) as u8, 0x21, 0x12, 0xa4, 0x42];
    message.extend([7; 12]);
    message.extend([0, 6, 0, user.len() as u8]);
    message.extend(user.bytes());
    message.resize(24 + padded, 0);
    let signer = Hmac::<Sha1>::new_from_slice(password.as_bytes()).expect("any length");
    let signature = signer.chain_update(&message).finalize().into_bytes();
    message.extend([0, 8, 0, 20]);
    message.extend(signature);
    message
}
