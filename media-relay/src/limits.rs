//! Every bound of the relay that is not a setting, and how they hang together.
//!
//! Bounds of a single packet or stream stand in `tandem_rtp::limits`.

use std::time::Duration;

use tandem_rtp::{
    limits::{DATAGRAM_MAX, RTP_PACKET_MAX},
    link::DATAGRAM_HEAD_MAX,
};

/// Most sessions that may be configured: two sockets each must fit the ports of one address.
pub const SESSIONS_CONFIGURABLE_MAX: u32 = 30_000;
/// Sessions beyond `sessions_max` that only emergency calls get, as far as `media_ports` has pairs for them.
/// At the limit: the call is refused.
pub const EMERGENCY_SESSIONS: usize = 32;
/// Open files that the relay needs beside its sessions.
/// Each session needs two more; the relay does not start with fewer.
pub const FILES_RESERVED: u64 = 256;
/// Lines to browsers at one relay. An agent's browser has two, at different relays.
/// At the limit: a further line is refused, and the browser asks the next relay.
pub const LINES_MAX: usize = 12_000;
/// Those of them that belong to widgets.
/// At the limit: the oldest one that carries no call is closed. If all carry one, a further line is refused.
pub const CALLERS_LINES_MAX: usize = 2_000;
/// The lines of one agent, or of one visitor, at one relay.
/// At the limit: the oldest one that carries no call is closed. If all carry one, a further line is refused.
pub const HOLDERS_LINES_MAX: usize = 8;
/// Connections to `[relay] line_tcp_port` that belong to one line. A browser makes one from each of its networks.
/// At the limit: further ones are closed.
pub const LINE_CONNECTIONS_MAX: usize = 4;
/// The length of a line's name, in bytes.
pub const LINE_NAME_LEN_MAX: usize = 128;
/// How often a relay looks for lines whose browser is gone.
pub const LINES_SWEPT_EVERY: Duration = Duration::from_millis(500);
/// Time for a browser to connect its line. The relay keeps the handshake that long, to repeat its last packets.
/// At the limit: the line is closed.
pub const HANDSHAKE_WITHIN: Duration = Duration::from_secs(15);
/// Packets of handshakes that wait at one relay.
/// At the limit: further ones are dropped, and browsers repeat them.
pub const HANDSHAKE_PACKETS_WAITING_MAX: usize = 1_024;
/// Packets of its handshake that one line may send in a second.
pub const HANDSHAKE_PACKETS_PER_SECOND_MAX: u64 = 20;
/// Connections to `[relay] line_tcp_port` that have not shown a line's password yet.
/// At the limit: further ones are closed.
pub const STRANGERS_MAX: usize = 512;
/// Those of them that come from one address.
pub const STRANGERS_PER_ADDRESS_MAX: usize = 64;
/// Time for a connection to show a line's password.
pub const STRANGER_STAYS: Duration = Duration::from_secs(3);
/// Silence on a line's connection after which it is closed. Chromium checks a path that it does not use every 25 s.
pub const CONNECTION_SILENT_MAX: Duration = Duration::from_secs(40);
/// Packets that wait for a slow connection. Later ones are dropped, because audio that is late by more is of no use.
pub const CONNECTION_PACKETS_WAITING_MAX: usize = 25;
/// Most media threads that may be configured.
pub const WORKERS_MAX: u32 = 32;

/// Memory of one session, in bytes, without what it owns on the heap (its canonical name).
pub const SLOT_BYTES_MAX: usize = 1_600;
/// Time between two ticks of all sessions.
pub const TICK: Duration = Duration::from_millis(20);
/// Ticks between two looks at which owners listen.
pub const OWNER_CHECK_TICKS: u64 = 50;
/// Socket events taken from the system at once.
pub const POLL_EVENTS_MAX: usize = 256;
/// Time to wait for a media thread to let go of a session that was ended.
pub const LET_GO_MAX: Duration = Duration::from_millis(250);
/// Ports tried for a new session.
/// At the limit: the session is refused.
pub const PORT_TRIES_MAX: usize = 16;

/// Sessions in one call.
pub const SESSIONS_PER_CALL_MAX: usize = 256;
/// Calls that one connection may have open at once.
pub const CALLS_PER_CONNECTION_MAX: u32 = 256;
/// Largest call, in bytes (256 sessions with the longest playing, 5 kB each).
pub const CALL_BYTES_MAX: usize = 2 * 1024 * 1024;
/// The relay's log in a support bundle, in bytes.
/// At the limit: older lines are left out.
pub const LOG_TOLD_BYTES_MAX: usize = 1024 * 1024;
const _: () = assert!(2 * LOG_TOLD_BYTES_MAX <= CALL_BYTES_MAX, "the metrics need the rest");
/// Events that wait for one listener before it is cut off.
pub const EVENTS_QUEUED_MAX: usize = 4_096;
/// Nodes that listen to one relay.
/// At the limit: further ones are refused.
pub const LISTENERS_MAX: usize = 64;
/// Time that one call may take.
pub const CALL_TIMEOUT: Duration = Duration::from_secs(10);

/// Samples of one sound (10 minutes).
pub const SOUND_BYTES_MAX: usize = 4_800_000;
/// Memory of a relay for prompts and music, in bytes.
/// At the limit: unused ones are dropped, and fetched again when needed.
pub const SOUNDS_BYTES_MAX: usize = 256 * 1024 * 1024;
/// What a sound counts beside its samples, in bytes; this bounds their number.
pub const SOUND_OVERHEAD_BYTES: usize = 4_096;
/// Memory of a relay for recordings that wait for their nodes, in bytes.
/// At the limit: recordings end.
pub const RECORDED_BYTES_MAX: usize = 128 * 1024 * 1024;

/// Time for a stopping relay to hand its sessions over.
/// At the limit: it exits anyway.
///
/// Units of the first release allow 10 s, of which stopping takes up to 2.
pub const LEAVE_MAX: Duration = Duration::from_secs(7);
/// Time that a stopping relay waits while no session leaves.
/// At the limit: it exits anyway.
pub const LEAVE_QUIET_MAX: Duration = Duration::from_secs(3);

/// Links to other relays.
/// At the limit: further ones are refused.
pub const LINKS_MAX: usize = 64;
/// How long a drill may cut links with one call.
pub const CUT_MAX: Duration = Duration::from_secs(5);
/// Handshakes of links that may be under way.
pub const LINK_HANDSHAKES_MAX: usize = 64;
/// Time for a link's handshake and hello.
pub const LINK_HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(3);
/// Silence on a link.
/// At the limit: the relay reconnects.
pub const LINK_IDLE_TIMEOUT: Duration = Duration::from_secs(2);
/// Time between two signs of life on an idle link.
pub const LINK_KEEP_ALIVE: Duration = Duration::from_millis(500);
/// Time between two pings.
pub const LINK_PING_INTERVAL: Duration = Duration::from_secs(1);
/// How long a relay's offer to pass audio on to a third one holds. It repeats the offer with every ping.
pub const DETOUR_LASTS: Duration = Duration::from_secs(3);
/// First wait before a link is dialled again.
pub const LINK_BACKOFF_MIN: Duration = Duration::from_millis(50);
/// Longest wait before a link is dialled again.
pub const LINK_BACKOFF_MAX: Duration = Duration::from_secs(1);
/// Time that a link stays open when it has no flows and leads to no relay of the cluster.
pub const LINK_LINGER: Duration = Duration::from_secs(30);
/// Time after which the same refusal of a link is told again in the log.
pub const REFUSAL_TOLD_EVERY: Duration = Duration::from_secs(60);
/// Time that packets are collected, so that several share a datagram.
pub const LINK_AGGREGATION: Duration = Duration::from_millis(1);
/// Time that a packet waits for a link.
/// At the limit: it is dropped.
///
/// Three packets late is beyond a usual jitter buffer.
pub const LINK_PACKET_AGE_MAX: Duration = Duration::from_millis(60);
/// Packets that wait for a link.
/// At the limit: further ones are dropped and counted.
pub const LINK_QUEUE_MAX: usize = 8_192;
/// Bytes that wait inside QUIC.
pub const LINK_SEND_BUFFER: usize = 32 * 1024;
/// Bytes of received datagrams that wait for us.
pub const LINK_RECEIVE_BUFFER: usize = 4 * 1024 * 1024;
/// Buffers of a link's UDP socket; the system may grant less.
pub const LINK_SOCKET_BUFFER: usize = 4 * 1024 * 1024;
/// Packets per second for each admitted flow: 10 ms audio and telephone-events beside it.
pub const LINK_PACKETS_PER_FLOW: u64 = 150;
/// Bytes per second for each admitted flow, with QUIC's overhead; sets the fixed window.
pub const LINK_BYTES_PER_FLOW: u64 = 12_500;
/// Round trip that the fixed window is laid out for, in milliseconds.
pub const LINK_ROUND_TRIP_MS: u64 = 500;
/// Smallest fixed window, in bytes.
pub const LINK_WINDOW_MIN: u64 = 256 * 1024;
/// Most flows per link that may be configured.
pub const LINK_FLOWS_CONFIGURABLE_MAX: u32 = 10_000;
/// Room of one chunk from which queued packets are cut, in bytes.
pub const LINK_CHUNK: usize = 64 * 1024;

/// Nodes that one witness call may name.
pub const ATTEST_TO_MAX: usize = 16;
/// Time for one attestation.
pub const ATTEST_TIMEOUT: Duration = Duration::from_millis(1_000);
/// First wait between two rounds of attestations.
pub const ATTEST_BACKOFF_MIN: Duration = Duration::from_millis(50);
/// Longest wait between two rounds of attestations.
pub const ATTEST_BACKOFF_MAX: Duration = Duration::from_secs(2);
/// Time that a relay tries to report its node's exit.
/// At the limit: the lease decides instead.
pub const ATTEST_FOR: Duration = Duration::from_secs(600);

/// Time for callers to finish when the relay ends.
pub const STOP_GRACE: Duration = Duration::from_millis(500);

const _: () = assert!(RTP_PACKET_MAX < DATAGRAM_MAX);
const _: () = assert!(
    RTP_PACKET_MAX + DATAGRAM_HEAD_MAX < 1_150,
    "a packet and its two legs fit the smallest datagram that QUIC allows (1200 bytes of UDP)"
);
const _: () = assert!(LINK_KEEP_ALIVE.as_millis() * 3 < LINK_IDLE_TIMEOUT.as_millis());
const _: () = assert!(LINKS_MAX < 256, "each link has a route of one byte");
const _: () = assert!(LINK_BACKOFF_MIN.as_millis() < LINK_BACKOFF_MAX.as_millis());
const _: () = assert!(LINK_SEND_BUFFER > 16 * 1_200, "one batch of a busy millisecond fits");
const _: () = assert!(LINK_CHUNK > 8 * (RTP_PACKET_MAX + DATAGRAM_HEAD_MAX));
const _: () = assert!(TICK.as_secs() == 0, "the timer is set in nanoseconds");

/// Recorded audio that a relay keeps for one node that has not stored it yet, in bytes.
/// At the limit: the oldest is dropped, and that node later copies it from the other keeper.
pub const CAPTURED_BYTES_MAX: usize = 128 * 1024 * 1024;

/// How long a relay keeps recorded audio for a node.
/// At the limit: it is dropped, and that node later copies it from the other keeper.
pub const CAPTURED_KEPT: Duration = Duration::from_secs(120);

/// Recorded audio in one answer to a node, in bytes.
pub const COLLECTED_BYTES_MAX: usize = 1024 * 1024;

/// How long a relay without sessions puts its end off, so that the last pieces of recordings are collected.
pub const LAST_PIECES_WAIT: Duration = Duration::from_secs(1);
