//! One leg's media as a value: packets, ticks and descriptions in, outputs out.
//!
//! A [`MediaSession`] stands between one phone and whatever that phone shall hear. The shell hands
//! it what arrives on its sockets ([`MediaSession::handle_packet`]), what its peer legs sent
//! ([`MediaSession::handle_peer_packet`]), a tick every 20 ms ([`MediaSession::handle_tick`]), and
//! the owner's wishes ([`MediaSession::describe`]); each call puts what follows into a [`Sink`].
//!
//! Rules kept here: M1 through [`crate::stream`], M2 through [`crate::latch`], S2 through epochs
//! and revisions (`describe.rs`), E1 in `encryption.rs`; a bridge lets a packet through only when both
//! legs name each other. What does not live here: ports, sockets, the table of sessions (`media-relay`).

mod describe;
mod description;
mod encryption;
mod keying;
mod oversight;
mod peers;
mod playing;
mod reports;
mod resting;

use std::{collections::VecDeque, net::SocketAddr, sync::Arc};

use crate::{
    capture::Side,
    commands::Commands,
    dtmf::DtmfReceiver,
    g711::Codec,
    ids::{LegEpoch, LegId, PayloadType, Revision, Ssrc},
    key_tones::ToneReceiver,
    keys::{KeyPress, Keys},
    latch::{PayloadFit, SourceLatch, SourceVerdict},
    limits::AUDIO_PAYLOAD_MAX,
    mixer::Mixer,
    packet::{self, RtpPacket},
    play::PlayEnds,
    player::Player,
    rate::{Admission, Limiter},
    recording::{RecordedPart, RecordingMemory},
    sounds::Sounds,
    srtp::{Protocol, Receiver},
    stats::ReceiveStatistics,
    stream::{OutgoingStream, PushRefused, StreamRestarted},
    time::MonotonicTime,
};

pub use describe::DescribeRefused;
pub use description::{
    Beep, DescriptionInvalid, Direction, MediaFormat, Owner, Peer, RtcpMode, SessionDescription,
    Source,
};
use keying::{Playing, RtpPress, Spoken};
pub use oversight::OversightDescription;
use playing::Generator;
use reports::Reports;
use resting::Stir;

/// What a session wants done.
pub enum Output<'a> {
    /// Send `packet` to the phone.
    Transmit {
        /// From which of the session's sockets.
        channel: Channel,
        /// To which address.
        to: SocketAddr,
        /// The whole packet.
        packet: &'a [u8],
    },
    /// Hand `packet` to a peer leg, or to a listener.
    ToPeer {
        /// Which leg, on which relay.
        peer: &'a Peer,
        /// RTP with the payload types of links, and this leg's tag as contributing source.
        packet: &'a [u8],
    },
    /// Tell the owner.
    Event(SessionEvent),
}

/// Where outputs go. Called while an input is handled; must not call back into the session.
pub trait Sink {
    /// Takes one output.
    fn put(&mut self, output: Output<'_>);
}

impl<F: FnMut(Output<'_>)> Sink for F {
    fn put(&mut self, output: Output<'_>) {
        self(output);
    }
}

/// What the owner of a leg is told.
#[derive(Clone, PartialEq, Eq)]
pub enum SessionEvent {
    /// Packets arrive from the phone (again).
    Flowing {
        /// From where; it may be learned.
        source: SocketAddr,
    },
    /// No packet came for the configured time.
    Stopped {
        /// Silence so far, in milliseconds.
        silent_ms: u64,
    },
    /// Nobody is heard, and packets come from somewhere that this peer was not expected to speak from. Said once for each
    /// description.
    Refused {
        /// From where.
        source: SocketAddr,
    },
    /// Packets keep arriving on an encrypted leg, and none can be opened. Said once, until one has been opened.
    Unreadable {
        /// From where.
        source: SocketAddr,
    },
    /// A key was pressed.
    Dtmf(KeyPress),
    /// A part of a recording is complete.
    Recorded(RecordedPart),
    /// The pieces of the playing end.
    Played(PlayEnds),
    /// The stream had to begin a new SSRC; replicate it as the origin.
    Restarted(StreamRestarted),
    /// Neither phone nor owner was heard for the configured time: the session ends. Said once; the
    /// shell then calls [`MediaSession::close`] and drops it.
    Gone {
        /// Silence, in milliseconds.
        silent_ms: u64,
    },
}

/// Which of a session's two sockets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Channel {
    /// The even port.
    Rtp,
    /// The port above it.
    Rtcp,
}

/// What became of a packet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[must_use = "a dropped packet is counted"]
pub enum Verdict {
    /// It was taken.
    Accepted,
    /// It was thrown away.
    Dropped(DropReason),
}

/// Why a packet was thrown away.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum DropReason {
    /// No valid RTP or RTCP, or too large.
    Malformed,
    /// Not from whom the session talks to (invariant M2).
    Source,
    /// A payload type that was not negotiated.
    PayloadType,
    /// The direction does not allow it, or the remote address is not known yet.
    Direction,
    /// Behind the reorder window, from before a change of source, or too early.
    Late,
    /// Sent before.
    Duplicate,
    /// Over the rate that one phone may send.
    Rate,
    /// The two legs do not name each other.
    NotBridged,
    /// On an encrypted leg: altered, in clear, or under another key.
    Unauthentic,
    /// On an encrypted leg: received before, or too old to tell.
    Replayed,
}

/// Times that the shell configures.
#[derive(Debug, Clone, Copy)]
pub struct SessionTimes {
    /// Silence of the phone after which [`SessionEvent::Stopped`] is said, in microseconds.
    pub media_stopped_after_us: u64,
    /// Silence of a bridged peer after which the session sends silence itself, in microseconds.
    pub fill_after_us: u64,
    /// Silence of phone and owner after which the session ends, in microseconds.
    pub idle_us: u64,
}

/// Figures of one leg, for the contact's record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct LegStatistics {
    /// Packets from the phone that were taken.
    pub received: u64,
    /// Packets from the phone that the network lost.
    pub lost: u64,
    /// Packets sent to the phone.
    pub sent: u64,
    /// Jitter of what the phone sent, in microseconds.
    pub jitter_us: u32,
    /// Round trip to the phone, in microseconds; 0: not measured.
    pub round_trip_us: u32,
    /// Life of the session, in milliseconds.
    pub duration_ms: u64,
    /// Longest silence of the phone between two packets, in milliseconds.
    pub largest_gap_ms: u64,
}

/// One leg's media session.
pub struct MediaSession {
    leg: LegId,
    epoch: LegEpoch,
    revision: Revision,
    owner: Owner,
    latch: Option<SourceLatch>,
    rtcp_mode: RtcpMode,
    format: MediaFormat,
    direction: Direction,
    source: Source,
    also: Vec<Peer>,
    /// While the leg has more than one peer.
    mixer: Option<Box<Mixer>>,
    stream: OutgoingStream,
    /// The SSRC that the owner asked for last; the stream may have moved on from it by itself.
    origin_ssrc: Ssrc,
    /// For an encrypted leg.
    receiver: Option<Box<Receiver>>,
    /// The packets in a row that it has not opened.
    unreadable: u32,
    generator: Generator,
    player: Option<Box<Player>>,
    /// Once the leg has been recorded or supervised.
    oversight: Option<Box<oversight::Oversight>>,
    flow: MediaFlow,
    /// Whether the owner was told that audio was refused.
    refusal: Refusal,
    receive: ReceiveStatistics,
    dtmf: DtmfReceiver,
    /// Once a phone without telephone-events has sent audio.
    tones: Option<Box<ToneReceiver>>,
    rtp_press: RtpPress,
    keys: Keys,
    /// For an agent's phone.
    commands: Option<Commands>,
    /// True when the latest command began with a tone in the audio.
    command_is_in_tones: bool,
    /// True when the peers have heard that command's star already.
    star_was_heard: bool,
    playing: VecDeque<Playing>,
    spoken: Option<Spoken>,
    reports: Reports,
    rtp_rate: Limiter,
    rtcp_rate: Limiter,
    times: SessionTimes,
    created_at: MonotonicTime,
    /// When phone or owner was heard last.
    alive_at: MonotonicTime,
    stir: Stir,
    sent: u64,
    shared: Arc<Shared>,
}

/// What all sessions of a relay have in common.
pub struct Shared {
    pub sounds: Sounds,
    pub recording_memory: Arc<RecordingMemory>,
}

/// Does media come from the phone?
#[derive(Clone, Copy)]
enum MediaFlow {
    /// It need not: no address yet, or the direction does not ask for it.
    Unasked,
    Waiting {
        since: MonotonicTime,
    },
    Flowing {
        from: SocketAddr,
        last: MonotonicTime,
    },
    Stopped {
        since: MonotonicTime,
    },
}

/// See [`SessionEvent::Refused`].
#[derive(Clone, Copy, PartialEq, Eq)]
enum Refusal {
    Untold,
    Told,
}

impl MediaSession {
    /// Handles what arrived on one of the session's sockets.
    pub fn handle_packet(
        &mut self,
        now: MonotonicTime,
        channel: Channel,
        from: SocketAddr,
        bytes: &[u8],
        sink: &mut impl Sink,
    ) -> Verdict {
        let shared = self.rtcp_mode == RtcpMode::Mux && packet::is_rtcp(bytes);
        let protocol =
            if channel == Channel::Rtcp || shared { Protocol::Rtcp } else { Protocol::Rtp };
        let handled = if self.is_encrypted() {
            self.handle_sealed(now, protocol, from, bytes, sink)
        } else {
            self.handle_clear(now, protocol, from, bytes, sink)
        };
        handled.map_or_else(Verdict::Dropped, |()| Verdict::Accepted)
    }

    /// Does what is due: generated frames, reports, lost key presses, silence. To be called every
    /// 20 ms, unless it [rests](Self::rests_until); a late call is made up for within a bound.
    pub fn handle_tick(&mut self, now: MonotonicTime, sink: &mut impl Sink) {
        if now < self.rests_until() {
            return;
        }
        self.stir = Stir::Settled;
        self.play(now, sink);
        self.tick_oversight(now, sink);
        self.announce_restart(sink);
        self.tick_keys(now, sink);
        self.watch_flow(now, sink);
        self.report_when_due(now, sink);
    }

    /// Ends the session: hands over the rest of what it records, and says goodbye to the phone (RFC 3550 section 6.6).
    pub fn close(&mut self, now: MonotonicTime, sink: &mut impl Sink) {
        self.follow_oversight(now, OversightDescription::default());
        self.player.iter_mut().for_each(|player| player.close());
        self.report_events(sink);
        self.say_goodbye(now, sink);
    }

    /// Notes that the owner was heard; a session whose owner lives does not end by silence.
    pub fn owner_seen(&mut self, now: MonotonicTime) {
        self.alive_at = self.alive_at.max(now);
    }

    /// What a new listener is told first: does media flow? Nothing of a phone that need not speak,
    /// or whose time to begin is not over: silence is news only after `media_stopped_after_us`.
    pub fn opening_event(&self, now: MonotonicTime) -> Option<SessionEvent> {
        match self.flow {
            MediaFlow::Flowing { from, .. } => Some(SessionEvent::Flowing { source: from }),
            MediaFlow::Stopped { since } => {
                Some(SessionEvent::Stopped { silent_ms: now.micros_since(since) / 1_000 })
            }
            MediaFlow::Unasked | MediaFlow::Waiting { .. } => None,
        }
    }

    /// Tells the owner of the recorded parts, the presses and the end of a playing that it has not been told of, in this
    /// order. A tick does so too; call this after a description, so that they need not wait.
    pub fn report_events(&mut self, sink: &mut impl Sink) {
        if let Some(player) = &mut self.player {
            player.recorder.report(|part| sink.put(Output::Event(SessionEvent::Recorded(part))));
        }
        self.keys.report(|press| sink.put(Output::Event(SessionEvent::Dtmf(press))));
        if let Some(end) = self.player.as_mut().and_then(|player| player.take_end()) {
            sink.put(Output::Event(SessionEvent::Played(end)));
        }
    }

    /// Those of them that the owner has not dealt with, for a new listener.
    pub fn kept_events(&self) -> impl Iterator<Item = SessionEvent> {
        let parts = self.player.iter().flat_map(|player| player.recorder.kept());
        let end = self.player.as_ref().and_then(|player| player.kept_end());
        let stream = self.has_unknown_stream().then(|| self.stream.identity());
        parts
            .map(SessionEvent::Recorded)
            .chain(self.keys.kept().map(SessionEvent::Dtmf))
            .chain(end.map(SessionEvent::Played))
            .chain(stream.map(SessionEvent::Restarted))
    }

    /// Figures so far.
    pub fn statistics(&self, now: MonotonicTime) -> LegStatistics {
        let totals = self.receive.totals();
        LegStatistics {
            received: totals.received,
            lost: totals.lost,
            sent: self.sent,
            jitter_us: totals.jitter_us,
            round_trip_us: self.reports.round_trip_us(),
            duration_ms: now.micros_since(self.created_at) / 1_000,
            largest_gap_ms: totals.largest_gap_us / 1_000,
        }
    }

    /// The leg that this session serves.
    pub fn leg(&self) -> LegId {
        self.leg
    }

    /// Ownership epoch of the last accepted description.
    pub fn epoch(&self) -> LegEpoch {
        self.epoch
    }

    /// Who owns the leg.
    pub fn owner(&self) -> Owner {
        self.owner
    }

    /// What the phone hears.
    pub fn source(&self) -> &Source {
        &self.source
    }

    /// Whether RTCP shares the RTP port.
    pub fn rtcp_mode(&self) -> RtcpMode {
        self.rtcp_mode
    }

    fn handle_clear(
        &mut self,
        now: MonotonicTime,
        protocol: Protocol,
        from: SocketAddr,
        bytes: &[u8],
        sink: &mut impl Sink,
    ) -> Result<(), DropReason> {
        match protocol {
            Protocol::Rtp => self.handle_rtp(now, from, bytes, sink),
            Protocol::Rtcp => self.handle_rtcp(now, from, bytes),
        }
    }

    fn handle_rtp(
        &mut self,
        now: MonotonicTime,
        from: SocketAddr,
        bytes: &[u8],
        sink: &mut impl Sink,
    ) -> Result<(), DropReason> {
        let mut packet = RtpPacket::parse(bytes).map_err(|_| DropReason::Malformed)?;
        if packet.payload.len() > AUDIO_PAYLOAD_MAX {
            return Err(DropReason::Malformed);
        }
        let latch = self.latch.as_mut().ok_or(DropReason::Direction)?;
        if !self.direction.receives() {
            return Err(DropReason::Direction);
        }
        let kind = self.format.kind(packet.header.payload_type);
        let fit = if kind.is_some() { PayloadFit::Expected } else { PayloadFit::Unexpected };
        if latch.judge_rtp(now, from, fit) == SourceVerdict::Refused {
            self.note_refused(from, sink);
            return Err(DropReason::Source);
        }
        if self.rtp_rate.admit(now) == Admission::Refused {
            return Err(DropReason::Rate);
        }
        let kind = kind.ok_or(DropReason::PayloadType)?;
        let header = packet.header;
        self.receive.record(now, header.ssrc, header.sequence, header.timestamp);
        self.note_flow(now, from, sink);
        if let PayloadKind::Audio(codec) = kind {
            if let Some(player) = &mut self.player {
                player.hear(now, codec, &packet);
            }
            if let Some(oversight) = &mut self.oversight {
                oversight.take_packet(now, Side::Said, codec, &packet);
            }
            self.note_tones(now, codec, &packet);
        } else if kind == PayloadKind::Event {
            self.oversight
                .iter_mut()
                .for_each(|oversight| oversight.take_event(now, packet.payload));
        }
        if kind != PayloadKind::Event {
            self.spoken = Some(Spoken { header, samples: packet.payload.len() as u16, at: now });
        } else if self.note_key(now, &mut packet, sink)? != RtpPress::Counts {
            return Ok(());
        }
        self.forward_to_peers(kind, &packet, sink);
        Ok(())
    }

    fn note_refused(&mut self, source: SocketAddr, sink: &mut impl Sink) {
        if !matches!(self.flow, MediaFlow::Flowing { .. }) && self.refusal == Refusal::Untold {
            self.refusal = Refusal::Told;
            sink.put(Output::Event(SessionEvent::Refused { source }));
        }
    }

    fn note_flow(&mut self, now: MonotonicTime, from: SocketAddr, sink: &mut impl Sink) {
        let was_flowing = matches!(self.flow, MediaFlow::Flowing { from: old, .. } if old == from);
        self.flow = MediaFlow::Flowing { from, last: now };
        self.alive_at = self.alive_at.max(now);
        if !was_flowing {
            sink.put(Output::Event(SessionEvent::Flowing { source: from }));
        }
    }

    /// Where audio goes now; `None` when none may be sent.
    fn target(&self) -> Option<SocketAddr> {
        if !self.direction.sends() || self.stream.lacks_key() {
            return None;
        }
        self.latch.as_ref().map(SourceLatch::rtp_target)
    }

    fn announce_restart(&mut self, sink: &mut impl Sink) {
        if let Some(restarted) = self.stream.take_restarted() {
            sink.put(Output::Event(SessionEvent::Restarted(restarted)));
        }
    }

    fn watch_flow(&mut self, now: MonotonicTime, sink: &mut impl Sink) {
        let since = match self.flow {
            MediaFlow::Waiting { since } => Some(since),
            MediaFlow::Flowing { last, .. } => Some(last),
            MediaFlow::Stopped { .. } | MediaFlow::Unasked => None,
        };
        let silent = since.filter(|s| now.micros_since(*s) >= self.times.media_stopped_after_us);
        if let Some(since) = silent {
            self.flow = MediaFlow::Stopped { since };
            let silent_ms = now.micros_since(since) / 1_000;
            sink.put(Output::Event(SessionEvent::Stopped { silent_ms }));
        }
        let idle_us = now.micros_since(self.alive_at);
        if idle_us >= self.times.idle_us {
            // Said once: the clock of idleness begins anew.
            self.alive_at = now;
            sink.put(Output::Event(SessionEvent::Gone { silent_ms: idle_us / 1_000 }));
        }
    }
}

/// What a payload type stands for in one session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PayloadKind {
    Audio(Codec),
    Event,
    /// Comfort noise (RFC 3389): somebody who is there and says nothing.
    Noise,
}

impl MediaFormat {
    /// A peer may send whatever both sides have named (RFC 3264 section 6.1), and both laws of G.711 stand in every offer and
    /// most answers: they are told apart by their static numbers.
    fn kind(&self, payload_type: u8) -> Option<PayloadKind> {
        let is = |known: PayloadType| known.value() == payload_type;
        if is(self.payload_type) {
            return Some(PayloadKind::Audio(self.codec));
        }
        if [self.dtmf_payload_type, self.dtmf_received].into_iter().flatten().any(is) {
            return Some(PayloadKind::Event);
        }
        match payload_type {
            0 => Some(PayloadKind::Audio(Codec::Pcmu)),
            8 => Some(PayloadKind::Audio(Codec::Pcma)),
            // 19 is its number in drafts, and in old gateways.
            13 | 19 => Some(PayloadKind::Noise),
            _ => None,
        }
    }
}

impl From<PushRefused> for DropReason {
    fn from(refused: PushRefused) -> Self {
        match refused {
            PushRefused::Duplicate => Self::Duplicate,
            PushRefused::Late | PushRefused::Early => Self::Late,
        }
    }
}
