//! Every bound of this crate, and how they hang together.
//!
//! The relations that other code relies on are asserted at compile time at the end of the file.

/// Samples per second of every codec that Tandem relays (G.711, RFC 3551).
pub const SAMPLE_RATE_HZ: u32 = 8_000;
/// Samples per millisecond.
pub const SAMPLES_PER_MS: u32 = SAMPLE_RATE_HZ / 1_000;
/// Length of one frame, and of a packet to whoever asks for no other, in milliseconds.
pub const FRAME_MS: u32 = 20;
/// Length of one outgoing packet, in microseconds.
pub const FRAME_US: u64 = FRAME_MS as u64 * 1_000;
/// Longest packet that a peer gets who asks for long ones, in milliseconds.
pub const PACKET_MS_MAX: u32 = 60;
/// Samples in one outgoing packet; with G.711 also its payload in bytes.
pub const FRAME_SAMPLES: usize = (SAMPLES_PER_MS * FRAME_MS) as usize;

/// Audio in one packet (120 ms of G.711).
/// At the limit: the packet is dropped.
pub const AUDIO_PAYLOAD_MAX: usize = 960;
/// Largest RTP packet that this crate writes, in bytes: header, one contributing source, payload.
pub const RTP_PACKET_MAX: usize = 12 + 4 + AUDIO_PAYLOAD_MAX;
/// Largest RTCP compound packet that this crate writes, in bytes.
pub const RTCP_PACKET_MAX: usize = 512;
/// Largest datagram worth reading from a socket, in bytes. What is longer is cut by the system and
/// then refused, because no packet that is relayed is longer.
pub const DATAGRAM_MAX: usize = 2_048;
/// Largest canonical name, in bytes (RFC 3550 section 6.5: an item's length is one byte).
pub const CNAME_LEN_MAX: usize = 255;
/// Packets looked at inside one RTCP compound packet.
pub const RTCP_COMPOUND_MAX: usize = 32;

/// Forward step of the sequence number that RFC 3550 (appendix A.1) takes as loss and not as a
/// new source.
pub const MAX_DROPOUT: u64 = 3_000;
/// Backward step that RFC 3550 (appendix A.1) takes as reordering.
pub const MAX_MISORDER: u64 = 100;
/// Packets in order before a source counts as valid (RFC 3550 appendix A.1).
pub const MIN_SEQUENTIAL: u32 = 2;

/// Packets by which a packet may be late.
/// At the limit: it is dropped.
pub const REORDER_WINDOW: u64 = 64;
/// How many numbers a stream may have used beyond its projection (invariant M1).
pub const SEQUENCE_AHEAD_MAX: u64 = 300;
/// How many numbers a stream that is being sent may lag behind its projection.
pub const SEQUENCE_BEHIND_MAX: u64 = 250;
/// How many numbers one takeover jumps ahead: beyond everything that the lost relay can have used,
/// with 4 s to spare for clocks that differ.
pub const TAKEOVER_JUMP: u64 = 500;
/// How long a stream may have been silent before a takeover, and then once more on the new relay,
/// and still go on under its SSRC, in packets (6 s). The owner keeps the first part.
pub const TAKEOVER_SILENCE_MAX: u64 = 300;
/// How often a stream may be taken over within [`TAKEOVERS_WINDOW_MS`]; kept by the owner.
pub const TAKEOVERS_MAX: u64 = 2;
/// The time for [`TAKEOVERS_MAX`], in milliseconds.
pub const TAKEOVERS_WINDOW_MS: u64 = 40_000;
/// Largest forward step that a stream makes by itself under one SSRC; beyond it a new one begins.
pub const SEQUENCE_SKIP_MAX: u64 = 2_900;
/// The same for an encrypted stream (10 minutes), because some phones decrypt only a few SSRCs in a call. A receiver
/// follows a step of up to 2^15 (RFC 3711 section 3.3.1).
pub const ENCRYPTED_SKIP_MAX: u64 = 30_000;
/// How far a peer's audio may be ahead of elapsed time, in samples (300 ms): the most delay that a
/// burst after a stall can leave behind.
pub const TIMESTAMP_AHEAD_MAX: i64 = 300 * SAMPLES_PER_MS as i64;
/// How far a peer's audio may lag behind elapsed time before it is placed anew, in samples (2 s).
pub const TIMESTAMP_BEHIND_MAX: i64 = 2_000 * SAMPLES_PER_MS as i64;
/// How far a generated frame may be from elapsed time and still follow the frame before it without
/// a step, in samples (120 ms).
pub const TIMESTAMP_SLACK: i64 = 120 * SAMPLES_PER_MS as i64;
/// Generated frames that one late tick makes up for; what is older is skipped.
pub const CATCH_UP_FRAMES_MAX: u32 = 5;
/// Silence of the source that is heard after which another one of the same peer takes its place, in microseconds: ten packets.
pub const SOURCE_SILENT_US: u64 = 200_000;
/// Silence of a bridged peer after which the relay fills in by default, in microseconds. Long enough for a
/// network or machine that stalls: what comes late after a filled-in frame is dropped. Nobody
/// hears the difference between silence and nothing, only media timers do.
pub const FILL_AFTER_US: u64 = 1_000_000;
/// How long music, beep or silence goes on towards a phone that was given a peer of whom nothing has
/// come yet, in microseconds: longer than a cluster is without a leader.
pub const PLAY_ON_US: u64 = 2_000_000;

/// Other legs that one leg hears: four parties and a supervisor.
/// At the limit: the relay refuses more.
pub const PEERS_MAX: usize = 5;
/// Audio of one peer that waits to be mixed, in samples (200 ms).
/// At the limit: it is dropped.
pub const MIX_BUFFER_SAMPLES: usize = 1_600;
/// How early a mix wants each packet, in samples.
pub const MIX_MARGIN_SAMPLES: usize = FRAME_SAMPLES;
/// Frames after which a mix gives up delay that no packet needed (2 s).
pub const MIX_REVIEW_FRAMES: u32 = 100;
/// Frames that a mix leaves out for a burst of telephone-events.
pub const MIX_YIELDED_FRAMES_MAX: u32 = 5;

/// RTP packets a second from one phone.
/// At the limit: further ones are dropped.
///
/// A call needs 50 with 20 ms packets, and 200 with 10 ms packets and telephone-events.
pub const PACKETS_PER_SECOND_MAX: u64 = 400;
/// Packets that one phone may send at once, after a stalled network.
pub const PACKETS_BURST_MAX: u64 = 400;
/// RTCP packets a second from one phone.
/// At the limit: further ones are dropped.
///
/// Also the largest burst.
pub const RTCP_PER_SECOND_MAX: u64 = 20;

/// Identifier of a phone's SRTP key (MKI), as long as RFC 4568 allows.
/// At the limit: the relay refuses the key.
pub const MKI_LEN_MAX: usize = 128;
/// The keys beside its first to which a phone may change without signalling.
/// At the limit: the relay refuses the key.
pub const FURTHER_KEYS_MAX: usize = 15;
/// SSRCs of one phone whose SRTP packets are checked for replays.
/// At the limit: the one that has been silent longest is forgotten.
pub const SRTP_SOURCES_MAX: usize = 8;
/// Time for which a phone's former SRTP key is accepted beside its new one.
/// At the limit: packets under the former key are dropped.
pub const FORMER_KEY_MS: u64 = 5_000;
/// Wraps of a phone's sequence number that a restarted relay can make up for (46 hours of 20 ms packets).
/// At the limit: the phone is not heard until it begins a new stream.
pub const ROLLOVERS_SEARCHED_MAX: u64 = 128;
/// Packets a second from one phone for which all those rollover counters are tried. Also the largest burst.
pub const ROLLOVER_SEARCHES_PER_SECOND_MAX: u64 = 5;
/// The first sequence number of an encrypted stream is below this one.
pub const DRAWN_SEQUENCE_END: u64 = 16_000;
/// Age of an encrypted stream up to which a new receiver may join it, in frames (5 minutes).
pub const JOINABLE_FRAMES_MAX: u64 = 15_000;
/// Earlier SSRCs of an encrypted stream that it recognises in a description.
pub const DRAWN_SSRCS_KNOWN_MAX: u32 = 64;
/// How far the owner's figure for the age of an encrypted stream may be off, in microseconds. Beyond it a
/// restarted relay begins a new stream.
pub const ELAPSED_OFF_US_MAX: u64 = 4_000_000;
/// Takeovers of one encrypted stream. After more, a restarted relay begins a new stream.
pub const CONTINUED_TAKEOVERS_MAX: u32 = 100_000;
/// Legs whose encrypted streams one process continues. Further ones begin new streams.
pub const CONTINUED_LEGS_MAX: usize = 65_536;

/// Mean time between two RTCP reports of a leg, in microseconds (RFC 3550 section 6.2: 5 s).
pub const RTCP_INTERVAL_US: u64 = 5_000_000;

/// Telephone-event without an end for this long has ended, in microseconds: four missed updates at
/// the slowest usual spacing of 50 ms, and then as many again.
pub const DTMF_LOST_END_US: u64 = 400_000;
/// How long after a press a telephone-event with a lower sequence number counts as late, in microseconds. Afterwards
/// its sender has begun to count anew.
pub const DTMF_LATE_US_MAX: u64 = 1_000_000;

/// Key presses of a leg that wait for its node.
/// At the limit: the oldest is dropped.
pub const KEYS_KEPT_MAX: usize = 64;
/// Time within which the same key by RTP and by signalling is one press, in microseconds: a SIP request
/// has been sent three times by then.
pub const KEY_TWINS_APART_US: u64 = 2_000_000;
/// Shortest press that a signalled key becomes, in milliseconds (ITU-T Q.24).
pub const SIGNALLED_KEY_MS_MIN: u32 = 40;
/// Longest press that a signalled key becomes, in milliseconds.
pub const SIGNALLED_KEY_MS_MAX: u32 = 2_000;

/// Pieces of one playing.
pub const PIECES_MAX: usize = 128;
/// Sounds in one list of music.
pub const MUSIC_SOUNDS_MAX: usize = 64;
/// Longest pause or recording in a playing, in milliseconds (an hour).
pub const PIECE_MS_MAX: u32 = 3_600_000;
/// How far ahead the end of a playing may be reported, in milliseconds.
pub const LEAD_MS_MAX: u32 = 10_000;
/// Samples within which a sound that is cut dies away, and music sets in (10 ms).
pub const FADE_SAMPLES: usize = 80;

/// Length of one part of a recording, in milliseconds.
pub const RECORDED_PART_MS: u32 = 500;
/// How long the end of a part waits for packets that were overtaken, in milliseconds.
pub const RECORDED_REORDER_MS: u32 = 60;
/// Recorded audio of a leg that waits for its node, in milliseconds.
/// At the limit: the recording ends.
pub const RECORDED_KEPT_MS_MAX: u32 = 60_000;
/// Silence after speech that ends a recording, in microseconds.
pub const RECORDING_QUIET_US: u64 = 5_000_000;
/// Time without any speech that ends a recording, in microseconds.
pub const RECORDING_UNSPOKEN_US: u64 = 10_000_000;
/// Mean magnitude of a packet's 16-bit samples from which it counts as speech: about 42 dB below full scale.
pub const SPEECH_LEVEL: usize = 200;

/// Largest leg ordinal plus one: it travels in a QUIC varint beside one bit (RFC 9000 section 16).
pub const LEG_ORDINAL_END: u64 = 1 << 61;
/// Longest relay id, in bytes: one DNS label (RFC 1035), because certificates carry it.
pub const RELAY_ID_LEN_MAX: usize = 63;
/// Longest cluster id, in bytes.
pub const CLUSTER_ID_LEN_MAX: usize = 128;
/// Largest control message of a link, in bytes, without its length prefix.
pub const LINK_MESSAGE_MAX: usize = 512;

/// Legs without a session whose highest epoch is remembered.
/// The oldest is dropped first.
pub const FENCES_MAX: usize = 65_536;

const _: () = assert!(
    TAKEOVER_JUMP > SEQUENCE_AHEAD_MAX,
    "a takeover starts beyond every number that the lost relay can have used"
);
const _: () = assert!(
    TAKEOVERS_MAX * (TAKEOVER_JUMP + 2 * TAKEOVER_SILENCE_MAX) + SEQUENCE_BEHIND_MAX < MAX_DROPOUT,
    "even two takeovers in a row are a forward step that receivers take as loss"
);
const _: () = assert!(
    TAKEOVERS_WINDOW_MS > TAKEOVERS_MAX * 2 * TAKEOVER_SILENCE_MAX * FRAME_MS as u64,
    "within the window of takeovers something was sent"
);
const _: () = assert!(
    DRAWN_SEQUENCE_END + JOINABLE_FRAMES_MAX + SEQUENCE_AHEAD_MAX < 1 << 15,
    "a receiver that joins has half of all sequence numbers before the first wrap"
);
const _: () = assert!(
    CONTINUED_TAKEOVERS_MAX as u64 * TAKEOVER_JUMP < 1 << 26,
    "takeovers leave the 31 bits of the SRTCP index room for more than a year"
);
const _: () = assert!(SEQUENCE_SKIP_MAX < MAX_DROPOUT);
const _: () = assert!(
    ENCRYPTED_SKIP_MAX + TAKEOVERS_MAX * (TAKEOVER_JUMP + 2 * TAKEOVER_SILENCE_MAX) < 1 << 15
);
const _: () = assert!(REORDER_WINDOW <= 64, "the window is one u64 of bits");
const _: () = assert!(REORDER_WINDOW <= MAX_MISORDER);
const _: () = assert!(
    (TIMESTAMP_AHEAD_MAX + TIMESTAMP_BEHIND_MAX) / FRAME_SAMPLES as i64 + 10
        < SEQUENCE_SKIP_MAX as i64,
    "a step inside a peer's stream stays below the largest own step"
);
const _: () = assert!(FILL_AFTER_US < PLAY_ON_US, "silence follows at once upon what played on");
const _: () = assert!(
    FILL_AFTER_US / FRAME_US < SEQUENCE_BEHIND_MAX,
    "a silent peer's stream is filled in before it lags too far"
);
const _: () = assert!(FRAME_SAMPLES <= AUDIO_PAYLOAD_MAX);
const _: () = assert!(RTP_PACKET_MAX <= DATAGRAM_MAX);
const _: () = assert!(RTCP_PACKET_MAX > 28 + 24 + 8 + 2 + CNAME_LEN_MAX + 4 + 8);
const _: () = assert!(LINK_MESSAGE_MAX > CLUSTER_ID_LEN_MAX + RELAY_ID_LEN_MAX + 64);
const _: () = assert!(MIX_MARGIN_SAMPLES + AUDIO_PAYLOAD_MAX <= MIX_BUFFER_SAMPLES);
const _: () = assert!(SIGNALLED_KEY_MS_MAX * SAMPLES_PER_MS <= u16::MAX as u32, "one segment");
const _: () = assert!(FADE_SAMPLES <= FRAME_SAMPLES, "a fade lies within one frame");
/// Time between two keys of an agent's command, in microseconds. Past it, a single star goes on to the other party.
pub const COMMAND_KEYS_APART_US: u64 = 5_000_000;

/// Length of a piece of a conversation's recording, in milliseconds.
pub const CAPTURE_PIECE_MS: u32 = 500;

/// How long a recording waits for a late packet, in milliseconds.
/// At the limit: the recording has silence in its place.
pub const CAPTURE_HOLD_MS: u32 = 400;
/// How long after its piece has left a late packet is still recorded, in a piece of its own.
pub const CAPTURE_OVERDUE_MS_MAX: u32 = 5_000;
/// After so many packets in a row that the keys do not open, the owner is told. That is two seconds of audio.
pub const UNREADABLE_PACKETS_MIN: u32 = 100;

/// Nodes that store one recording while it is made.
pub const KEEPERS_MAX: usize = 8;
