//! A phone's encryption, done by libsrtp, which shares no code with the relay.

use std::{
    io::{BufRead, BufReader, Write},
    process::{Child, ChildStdout, Command, Stdio},
};

use tandem_proto::relay::v1::{Srtp, SrtpKey, SrtpSuite};
use tandem_rtp::packet::is_rtcp;

use super::phone::Recording;

/// Each suite with libsrtp's name for it, and the bytes of its key and salt.
pub(crate) const SUITES: [(SrtpSuite, &str, usize); 6] = [
    (SrtpSuite::AesCm128HmacSha180, "aes_cm_128_hmac_sha1_80", 30),
    (SrtpSuite::AesCm128HmacSha132, "aes_cm_128_hmac_sha1_32", 30),
    (SrtpSuite::Aes256CmHmacSha180, "aes_cm_256_hmac_sha1_80", 46),
    (SrtpSuite::Aes256CmHmacSha132, "aes_cm_256_hmac_sha1_32", 46),
    (SrtpSuite::AeadAes128Gcm, "aes_gcm_128_16_auth", 28),
    (SrtpSuite::AeadAes256Gcm, "aes_gcm_256_16_auth", 44),
];

pub(crate) struct Libsrtp {
    /// As the relay is told them.
    pub(crate) keys: Srtp,
    child: Child,
    answers: BufReader<ChildStdout>,
}

impl Libsrtp {
    /// A phone with fresh keys, whose packets carry `mki`.
    pub(crate) fn start(suite: SrtpSuite, mki: &[u8]) -> Self {
        let (_, name, len) = SUITES.into_iter().find(|known| known.0 == suite).expect("a suite");
        let [ours, phones] = [&[], mki].map(|mki| {
            let mut key = vec![0; len];
            getrandom::fill(&mut key).expect("random bytes");
            SrtpKey {
                suite: suite.into(),
                key: key.into(),
                mki: mki.to_vec().into(),
                ..SrtpKey::default()
            }
        });
        let mut command = Command::new("/usr/bin/python3");
        command.args(["-c", include_str!("libsrtp.py"), name]);
        command.args([&phones.key, &ours.key, mki].map(hex));
        let mut child =
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("Python");
        let answers = BufReader::new(child.stdout.take().expect("piped"));
        let keys = Srtp { sending: Some(ours), receiving: Some(phones), ..Srtp::default() };
        Self { keys, child, answers }
    }

    pub(crate) fn seal(&mut self, packet: &[u8]) -> Vec<u8> {
        self.ask("protect", packet)
    }

    pub(crate) fn open(&mut self, packet: &[u8]) -> Vec<u8> {
        self.ask("unprotect", packet)
    }

    /// Everything that a phone heard must be authentic and new.
    pub(crate) fn open_all(&mut self, heard: &Recording) -> Recording {
        Recording { packets: heard.packets.iter().map(|packet| self.open(packet)).collect() }
    }

    fn ask(&mut self, operation: &str, packet: &[u8]) -> Vec<u8> {
        let protocol = if is_rtcp(packet) { "_rtcp" } else { "" };
        let question = format!("{operation}{protocol} {}\n", hex(packet));
        self.child.stdin.as_mut().expect("piped").write_all(question.as_bytes()).expect("it runs");
        let mut answer = String::new();
        self.answers.read_line(&mut answer).expect("it runs");
        assert!(answer.len() > 1, "libsrtp refuses, or libsrtp2-1 is not installed: {question}");
        let byte = |at: usize| u8::from_str_radix(&answer[2 * at..2 * at + 2], 16).expect("hex");
        (0..answer.len() / 2).map(byte).collect()
    }
}

impl Drop for Libsrtp {
    fn drop(&mut self) {
        // Waiting closes its input, which ends it.
        drop(self.child.wait());
    }
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}
