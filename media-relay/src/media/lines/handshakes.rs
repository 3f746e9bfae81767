//! The DTLS handshakes from which lines get their keys (RFC 5763). The relay is the server.
//!
//! Nobody vouches for either certificate. Each end has the other's fingerprint from the offer or the answer, which have
//! travelled by HTTPS. The library leaves it to its user to compare them.

use std::{
    collections::HashMap,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
        mpsc::Receiver,
    },
    time::{Duration, Instant},
};

use dimpl::{Config, Dtls, DtlsCertificate, Output, SrtpProfile};
use sha2::{Digest, Sha256};
use tandem_line::{cipher::Keys, offer::Fingerprint};
use tandem_rtp::srtp::Suite;
use thiserror::Error;

use super::{Line, Lines, LinesNotStarted, Path};
use crate::{
    limits::{HANDSHAKE_WITHIN, LINES_SWEPT_EVERY},
    media::MediaPlane,
};

/// When the relay first repeats packets that have got no answer. The usual second would be half of the time that a reload may take.
const REPEAT_AFTER: Duration = Duration::from_millis(300);
/// How often it looks for such packets.
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// Room for a packet, or for a browser's certificate.
const OUTPUT_BYTES_MAX: usize = 16 * 1024;

pub(super) struct HandshakePacket {
    pub(super) line: Arc<Line>,
    pub(super) path: Path,
    pub(super) bytes: Vec<u8>,
}

/// The handshakes of one relay. Each process has a certificate of its own, which lies on no disk.
pub(super) struct Handshakes {
    certificate: DtlsCertificate,
    config: Arc<Config>,
    running: HashMap<Arc<str>, Handshake>,
    /// Those of connected lines that have nothing left to repeat. They read the alert by which a browser closes its line,
    /// which is all that a relay hears of that while it is cut off from the browser's node.
    finished: HashMap<Arc<str>, Handshake>,
    output: Vec<u8>,
}

struct Handshake {
    dtls: Dtls,
    line: Arc<Line>,
    /// Where its last packet has come from.
    path: Path,
    due: Instant,
    has_shown_certificate: bool,
}

#[derive(Debug, Error)]
enum Failure {
    #[error(transparent)]
    Dtls(#[from] dimpl::Error),
    #[error("the browser has not shown the certificate that its offer names")]
    Certificate,
    #[error("no known suite of SRTP was agreed")]
    Suite,
    #[error("a message of the handshake is too long")]
    TooLong,
    #[error("the browser has closed the line")]
    Closed,
    #[error("a bug has ended the handshake; please report the panic above")]
    Bug,
}

impl Handshakes {
    pub(super) fn new() -> Result<Self, LinesNotStarted> {
        let key = rcgen::KeyPair::generate()?;
        let certificate = rcgen::CertificateParams::default().self_signed(&key)?;
        let config = Config::builder()
            // A signed check has shown that the browser gets what is sent to its address.
            .use_server_cookie(false)
            .require_client_certificate(true)
            .flight_start_rto(REPEAT_AFTER)
            .handshake_timeout(HANDSHAKE_WITHIN)
            .build()?;
        Ok(Self {
            certificate: DtlsCertificate {
                certificate: certificate.der().to_vec(),
                private_key: key.serialize_der(),
            },
            config: Arc::new(config),
            running: HashMap::new(),
            finished: HashMap::new(),
            output: vec![0; OUTPUT_BYTES_MAX],
        })
    }

    pub(super) fn fingerprint(&self) -> Fingerprint {
        fingerprint_of(&self.certificate.certificate)
    }

    /// Shakes hands, and closes the lines whose time is over, until it is told to stop.
    pub(super) fn run(
        mut self,
        plane: &MediaPlane,
        lines: &Lines,
        packets: &Receiver<HandshakePacket>,
        stop: &AtomicBool,
    ) {
        let (mut looked, mut swept) = (Instant::now(), Instant::now());
        while !stop.load(Ordering::Acquire) {
            if let Ok(packet) = packets.recv_timeout(LOOK_EVERY) {
                self.take(plane, lines, packet);
            }
            if looked.elapsed() >= LOOK_EVERY {
                looked = Instant::now();
                self.repeat_due(plane, lines);
            }
            if swept.elapsed() >= LINES_SWEPT_EVERY {
                swept = Instant::now();
                plane.sweep_lines(lines);
                self.finished.retain(|_, handshake| handshake.line.source().is_some());
            }
        }
    }

    fn take(
        &mut self,
        plane: &MediaPlane,
        lines: &Lines,
        HandshakePacket { line, path, bytes }: HandshakePacket,
    ) {
        let name = Arc::clone(&line.name);
        self.running.extend(self.finished.remove_entry(&name));
        if !self.running.contains_key(&name) && line.source().is_some() {
            return;
        }
        let now = Instant::now();
        let handshake = self.running.entry(Arc::clone(&name)).or_insert_with(|| Handshake {
            dtls: Dtls::new_12(Arc::clone(&self.config), self.certificate.clone(), now),
            line,
            path: path.clone(),
            due: now,
            has_shown_certificate: false,
        });
        handshake.path = path;
        self.step(plane, lines, &name, |dtls| {
            dtls.handle_timeout(now)?;
            dtls.handle_packet(&bytes)
        });
    }

    fn repeat_due(&mut self, plane: &MediaPlane, lines: &Lines) {
        let (now, relays_now) = (Instant::now(), plane.clock.now());
        let over =
            self.running.extract_if(|_, handshake| !handshake.line.may_shake_hands(relays_now));
        self.finished.extend(over.filter(|(_, handshake)| handshake.line.source().is_some()));
        let due = self.running.iter().filter(|(_, handshake)| handshake.due <= now);
        for name in due.map(|(name, _)| Arc::clone(name)).collect::<Vec<_>>() {
            self.step(plane, lines, &name, |dtls| dtls.handle_timeout(now));
        }
    }

    fn step(
        &mut self,
        plane: &MediaPlane,
        lines: &Lines,
        name: &str,
        input: impl FnOnce(&mut Dtls) -> Result<(), dimpl::Error>,
    ) {
        let Some(handshake) = self.running.get_mut(name) else { return };
        let stepped = catch_unwind(AssertUnwindSafe(|| {
            input(&mut handshake.dtls)?;
            handshake.carry_out(plane, lines, &mut self.output)
        }));
        let Err(failure) = stepped.unwrap_or(Err(Failure::Bug)) else { return };
        let line = Arc::clone(&handshake.line);
        self.running.remove(name);
        match failure {
            Failure::Closed => {}
            // Anybody can send a broken packet in a browser's name, and that must not end its call.
            _ if line.source().is_some() => {
                return tracing::debug!(%failure, "a connected line has got a packet that it cannot use");
            }
            _ => tracing::info!(%failure, "a browser's handshake has failed"),
        }
        plane.end_line(lines, &line);
    }
}

impl Handshake {
    fn carry_out(
        &mut self,
        plane: &MediaPlane,
        lines: &Lines,
        output: &mut [u8],
    ) -> Result<(), Failure> {
        // The browser takes the line for connected when it has the last packet, and may name it to a node at once. So
        // that packet leaves only when the line has its keys.
        let mut packets = Vec::new();
        self.due = loop {
            match self.dtls.poll_output(output) {
                Output::Packet(packet) => packets.push(packet.to_vec()),
                Output::PeerCert(certificate)
                    if fingerprint_of(certificate) == self.line.fingerprint =>
                {
                    self.has_shown_certificate = true;
                }
                Output::KeyingMaterial(exported, profile) if self.has_shown_certificate => {
                    let keys =
                        suite_of(profile).and_then(|suite| Keys::of_handshake(suite, &exported));
                    let keys = keys.ok_or(Failure::Suite)?;
                    self.line.connect(plane.clock.now(), keys, self.path.source(), &plane.events);
                }
                Output::PeerCert(_) | Output::KeyingMaterial(..) => {
                    return Err(Failure::Certificate);
                }
                Output::BufferTooSmall { .. } => return Err(Failure::TooLong),
                Output::CloseNotify => return Err(Failure::Closed),
                Output::Timeout(due) => break due,
                _ => {}
            }
        };
        for packet in packets {
            // One that is dropped is repeated.
            lines.send(&self.path, &packet);
        }
        Ok(())
    }
}

fn fingerprint_of(certificate: &[u8]) -> Fingerprint {
    Fingerprint(Sha256::digest(certificate).into())
}

fn suite_of(profile: SrtpProfile) -> Option<Suite> {
    let known = [
        (SrtpProfile::AES128_CM_SHA1_80, Suite::Aes128CmSha1_80),
        (SrtpProfile::AEAD_AES_128_GCM, Suite::Aes128Gcm),
        (SrtpProfile::AEAD_AES_256_GCM, Suite::Aes256Gcm),
    ];
    known.into_iter().find(|(theirs, _)| *theirs == profile).map(|(_, suite)| suite)
}
