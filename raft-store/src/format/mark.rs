//! The slots of the synced-through mark: one for log and vote, one for RocksDB's manifest.

use super::records::{read_vote, write_vote};
use super::{Decoder, Encoder, FormatError};
use crate::types::{DiskId, LogId, Vote};

const WHAT: &str = "synced-through mark";
const MAGIC: [u8; 8] = *b"TNDMMARK";
const VERSION: u16 = 1;

const MANIFEST_WHAT: &str = "mark of the manifest";
const MANIFEST_MAGIC: [u8; 8] = *b"TNDMMANI";
const MANIFEST_VERSION: u16 = 1;

/// Bytes of one slot: one sector, so that a write is not torn on most disks; where it is, the CRC
/// says so and the other slot counts.
pub const SLOT_BYTES: usize = 512;

/// An entry's position with the chain value that stands for the log up to it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogPoint {
    /// The entry.
    pub log_id: LogId,
    /// Its chain value on this disk (not comparable between nodes: a log that was cut by a snapshot
    /// goes on from another seed).
    pub chain: u32,
}

/// What was certainly on disk at some moment.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct MarkValue {
    /// The last log entry, or the purge position if the log is empty behind it.
    pub last: Option<LogPoint>,
    /// How far the log was cut from its front.
    pub purged: Option<LogId>,
    /// The vote.
    pub vote: Option<Vote>,
}

/// How far RocksDB's manifest was certainly on disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ManifestPoint {
    /// Which manifest: RocksDB numbers its files and never uses a number again.
    pub number: u64,
    pub bytes: u64,
    /// CRC32C of all of it.
    pub crc: u32,
}

/// Encodes a slot, padded to [`SLOT_BYTES`]. `sequence` tells which of the two slots is newer;
/// `disk` ties the mark to its directory.
pub fn encode_mark(disk: DiskId, sequence: u64, value: &MarkValue) -> Vec<u8> {
    let mut out = Encoder::default();
    out.raw(&MAGIC).u16(VERSION).u128(disk.0).u64(sequence);
    out.option(value.last.as_ref(), |out, point| {
        out.log_id(&point.log_id).u32(point.chain);
    });
    out.option(value.purged.as_ref(), |out, id| {
        out.log_id(id);
    });
    out.option(value.vote.as_ref(), write_vote);
    let mut slot = out.seal();
    slot.resize(SLOT_BYTES, 0);
    slot
}

/// Decodes a slot into disk, sequence and value.
///
/// # Errors
/// [`FormatError`] for bytes that are no slot (never written, torn, rotten), or one of a newer
/// version.
pub fn decode_mark(slot: &[u8]) -> Result<(DiskId, u64, MarkValue), FormatError> {
    let mut decoder = Decoder::plain(WHAT, slot);
    if decoder.bytes8()? != MAGIC {
        return Err(decoder.invalid("beginning"));
    }
    read_version(WHAT, slot, &mut decoder, VERSION)?;
    let disk = DiskId(decoder.u128()?);
    let sequence = decoder.u64()?;
    let last = decoder
        .option(|decoder| Ok(LogPoint { log_id: decoder.log_id()?, chain: decoder.u32()? }))?;
    let purged = decoder.option(Decoder::log_id)?;
    let vote = decoder.option(read_vote)?;
    check_padded_seal(WHAT, slot, decoder)?;
    Ok((disk, sequence, MarkValue { last, purged, vote }))
}

/// Encodes the manifest's slot, padded to [`SLOT_BYTES`]; see [`encode_mark`].
pub fn encode_manifest_mark(disk: DiskId, sequence: u64, point: &ManifestPoint) -> Vec<u8> {
    let mut out = Encoder::default();
    out.raw(&MANIFEST_MAGIC).u16(MANIFEST_VERSION).u128(disk.0).u64(sequence);
    out.u64(point.number).u64(point.bytes).u32(point.crc);
    let mut slot = out.seal();
    slot.resize(SLOT_BYTES, 0);
    slot
}

/// Decodes the manifest's slot into disk, sequence and point.
///
/// # Errors
/// As [`decode_mark`].
pub fn decode_manifest_mark(slot: &[u8]) -> Result<(DiskId, u64, ManifestPoint), FormatError> {
    let mut decoder = Decoder::plain(MANIFEST_WHAT, slot);
    if decoder.bytes8()? != MANIFEST_MAGIC {
        return Err(decoder.invalid("beginning"));
    }
    read_version(MANIFEST_WHAT, slot, &mut decoder, MANIFEST_VERSION)?;
    let disk = DiskId(decoder.u128()?);
    let sequence = decoder.u64()?;
    let point =
        ManifestPoint { number: decoder.u64()?, bytes: decoder.u64()?, crc: decoder.u32()? };
    check_padded_seal(MANIFEST_WHAT, slot, decoder)?;
    Ok((disk, sequence, point))
}

/// Rot can look like a newer version, so that is believed only of a slot whose seal holds.
fn read_version(
    what: &'static str,
    slot: &[u8],
    decoder: &mut Decoder<'_>,
    known: u16,
) -> Result<(), FormatError> {
    let version = decoder.u16()?;
    // Nobody knows the fields of a newer version. Its seal stands before the padding, and may end in zeroes itself.
    let end = slot.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
    let mut candidates = (end..=end + size_of::<u32>()).filter_map(|used| slot.get(..used));
    if version > known && !candidates.any(|sealed| Decoder::check_seal(what, sealed).is_ok()) {
        return Err(decoder.invalid("version"));
    }
    decoder.check_version(version, known)
}

/// Checks the seal behind what `decoder` has read of the slot, and that nothing but padding follows.
fn check_padded_seal(
    what: &'static str,
    slot: &[u8],
    decoder: Decoder<'_>,
) -> Result<(), FormatError> {
    let used = slot.len() - decoder.rest().len() + size_of::<u32>();
    let sealed = slot.get(..used).ok_or(FormatError::Short { what })?;
    Decoder::check_seal(what, sealed)?;
    if slot.get(used..).is_some_and(|padding| padding.iter().any(|byte| *byte != 0)) {
        return Err(FormatError::Invalid { what, field: "padding" });
    }
    Ok(())
}
