//! A phone: a socket that sends audio on a grid of 20 ms and hears what comes.

use std::{
    net::{SocketAddr, UdpSocket},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::{Duration, Instant},
};

use tandem_rtp::{
    continuity::{ContinuityBroken, ContinuityJudge, TimeCheck},
    g711::Codec,
    ids::{PayloadType, Ssrc},
    packet::{RtpHeader, RtpPacket, is_rtcp, write},
    time::RtpTime,
};

pub(crate) struct Phone {
    socket: Arc<UdpSocket>,
    stop: Arc<AtomicBool>,
    heard: Arc<Mutex<Recording>>,
    listener: Option<thread::JoinHandle<()>>,
}

/// What a phone heard, in the order of arrival.
pub(crate) struct Recording {
    pub(crate) packets: Vec<Vec<u8>>,
}

impl Phone {
    pub(crate) fn new() -> Self {
        Self::at("127.0.0.1")
    }

    /// At an address of its own.
    pub(crate) fn at(address: &str) -> Self {
        let socket = UdpSocket::bind((address, 0)).expect("a port");
        let buffered = socket2::SockRef::from(&socket).set_recv_buffer_size(4 << 20);
        buffered.expect("a buffer");
        socket.set_read_timeout(Some(Duration::from_millis(20))).expect("set");
        let (socket, stop) = (Arc::new(socket), Arc::new(AtomicBool::new(false)));
        let (hearing, stopping) = (Arc::clone(&socket), Arc::clone(&stop));
        let heard = Arc::new(Mutex::new(Recording { packets: Vec::new() }));
        let recording = Arc::clone(&heard);
        let listener = thread::spawn(move || {
            let mut buffer = [0; 2_048];
            let mut hear = || {
                // An error is the timeout, or says that nothing is left.
                let Ok((len, _)) = hearing.recv_from(&mut buffer) else { return false };
                recording.lock().expect("unpoisoned").packets.push(buffer[..len].to_vec());
                true
            };
            while !stopping.load(Ordering::Acquire) {
                hear();
            }
            // What came while this thread waited for a processor was heard too.
            hearing.set_nonblocking(true).expect("set");
            while hear() {}
        });
        Self { socket, stop, heard, listener: Some(listener) }
    }

    /// Waits for so many more packets of audio, however long a busy machine takes for them.
    pub(crate) async fn hears_more(&self, packets: usize) {
        let count = || self.heard.lock().expect("unpoisoned").rtp().count();
        let wanted = count() + packets;
        super::until_now("the phone hears more audio", || count() >= wanted).await;
    }

    /// Waits for this packet of a speaking phone.
    pub(crate) async fn hears_number(&self, number: u32) {
        let has_come = || self.heard.lock().expect("unpoisoned").numbers().contains(&number);
        super::until_now(&format!("the phone hears packet {number}"), has_come).await;
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.socket.local_addr().expect("bound")
    }

    /// Hangs up, after everything on the way has come.
    pub(crate) fn hang_up(mut self) -> Recording {
        thread::sleep(Duration::from_millis(100));
        self.stop.store(true, Ordering::Release);
        self.listener.take().expect("listening").join().expect("no panic");
        let packets = std::mem::take(&mut self.heard.lock().expect("unpoisoned").packets);
        Recording { packets }
    }

    pub(crate) fn send(&self, to: SocketAddr, packet: &[u8]) {
        self.socket.send_to(packet, to).expect("sent");
    }

    /// Sends a tone for `count` packets, one each 20 ms, from number `first` on.
    pub(crate) fn hum(&self, to: SocketAddr, hertz: f64, first: u32, count: u32) {
        let sample = |at: u32| (std::f64::consts::TAU * hertz * f64::from(at) / 8_000.0).sin();
        let begin = Instant::now();
        for number in first..first + count {
            let samples = (number * 160..(number + 1) * 160).map(sample);
            let payload: Vec<u8> =
                samples.map(|it| Codec::Pcmu.encode((it * 6_000.0) as i16)).collect();
            self.send(to, &rtp(0, 0x77, number as u16, number * 160, &payload));
            let due = begin + Duration::from_millis(20) * (number - first + 1);
            thread::sleep(due.saturating_duration_since(Instant::now()));
        }
    }

    /// Speaks `count` packets, one each 20 ms, from number `first` on; each payload says its
    /// number.
    pub(crate) fn speak(&self, to: SocketAddr, ssrc: u32, first: u32, count: u32) {
        let begin = Instant::now();
        for i in 0..count {
            self.send(to, &audio(ssrc, first + i));
            let due = begin + Duration::from_millis(20) * (i + 1);
            thread::sleep(due.saturating_duration_since(Instant::now()));
        }
    }
}

/// Packet `number` of a phone's audio. The payload holds the number, in bytes that survive G.711
/// (the same law on both sides).
pub(crate) fn audio(ssrc: u32, number: u32) -> Vec<u8> {
    let mut payload = [0x20; 160];
    payload[..4].copy_from_slice(&number.to_be_bytes());
    rtp(0, ssrc, number as u16, number.wrapping_mul(160), &payload)
}

pub(crate) fn rtp(
    payload_type: u8,
    ssrc: u32,
    sequence: u16,
    timestamp: u32,
    payload: &[u8],
) -> Vec<u8> {
    let header = RtpHeader {
        marker: false,
        payload_type,
        sequence,
        timestamp: RtpTime::new(timestamp),
        ssrc: Ssrc(ssrc),
    };
    let mut buffer = [0; 1_500];
    let len = write(&header, None, payload, &mut buffer).expect("fits");
    buffer[..len].to_vec()
}

impl Recording {
    /// Checks invariant M1 over everything heard.
    pub(crate) fn judge(&self, time: TimeCheck) -> Result<usize, ContinuityBroken> {
        let mut judge = ContinuityJudge::new(PayloadType::PCMU, time);
        self.rtp().try_for_each(|packet| judge.hear(packet))?;
        Ok(judge.sources().count())
    }

    pub(crate) fn rtp(&self) -> impl Iterator<Item = &[u8]> {
        self.packets.iter().map(Vec::as_slice).filter(|packet| !is_rtcp(packet))
    }

    pub(crate) fn rtcp(&self) -> impl Iterator<Item = &[u8]> {
        self.packets.iter().map(Vec::as_slice).filter(|packet| is_rtcp(packet))
    }

    /// Numbers of the audio packets of a speaking phone, in the order heard; music and silence are
    /// left out.
    pub(crate) fn numbers(&self) -> Vec<u32> {
        let payloads = self.rtp().map(|packet| RtpPacket::parse(packet).expect("RTP").payload);
        payloads
            .filter(|payload| payload.len() == 160 && payload[4..].iter().all(|byte| *byte == 0x20))
            .map(|payload| u32::from_be_bytes([payload[0], payload[1], payload[2], payload[3]]))
            .collect()
    }

    /// Samples by their place in the stream's time, from the first packet on.
    pub(crate) fn samples(&self) -> Vec<i16> {
        let mut samples = Vec::new();
        let mut first = None;
        for packet in self.rtp() {
            let packet = RtpPacket::parse(packet).expect("RTP");
            let first = *first.get_or_insert(packet.header.timestamp);
            let start = packet.header.timestamp.samples_since(first).max(0) as usize;
            samples.resize(samples.len().max(start + packet.payload.len()), 0);
            for (sample, byte) in samples[start..].iter_mut().zip(packet.payload) {
                *sample = Codec::Pcmu.decode(*byte);
            }
        }
        samples
    }
}

/// Power of one frequency (Goertzel), per sample.
pub(crate) fn power(samples: &[i16], hertz: f64) -> f64 {
    let omega = std::f64::consts::TAU * hertz / 8_000.0;
    let (mut s1, mut s2) = (0.0, 0.0);
    for &sample in samples {
        let s0 = f64::from(sample) + 2.0 * omega.cos() * s1 - s2;
        (s2, s1) = (s1, s0);
    }
    let n = samples.len().max(1) as f64;
    (s1 * s1 + s2 * s2 - 2.0 * omega.cos() * s1 * s2) / (n * n)
}
