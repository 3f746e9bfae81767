//! The bounds of one line.

/// The length of a browser's offer, in bytes. Browsers write about 2,000.
/// At the limit: the line is refused.
pub const OFFER_BYTES_MAX: usize = 16 * 1024;
/// The length of the name that an offer gives its stream.
pub const STREAM_NAME_LEN_MAX: usize = 32;
/// Time without a check or a packet from a browser, in microseconds.
/// At the limit: its line is closed, and its agent gets no more offers there.
pub const LINE_SILENT_US_MAX: u64 = 10_000_000;
/// Addresses and connections from which one line is checked. The one that was heard longest ago makes room.
pub const PATHS_MAX: usize = 8;
/// Browsers check the path that they use at least every 6 s, so one that is silent for longer has been given up.
pub const PATH_SILENT_US_MAX: u64 = 7_000_000;
/// For so long after a packet of audio, no check moves a line to another path.
pub const AUDIO_HOLDS_PATH_US: u64 = 500_000;
/// How many packets late one may be sealed.
pub const LATE_PACKETS_MAX: u64 = u64::BITS as u64;

const _: () = assert!(PATH_SILENT_US_MAX < LINE_SILENT_US_MAX);
