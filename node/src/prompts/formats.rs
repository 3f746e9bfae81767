//! Tells a file's format by its content, or by its name if it has no header, and decodes it piece by piece.

use std::{
    fs::File,
    io::{BufRead, BufReader, Read, Seek, SeekFrom},
    path::Path,
};

use lewton::{OggReadError, VorbisError, inside_ogg::OggStreamReader, samples::InterleavedSamples};
use tandem_rtp::g711::Codec;

use super::{
    DecodeError, RATE, ffmpeg,
    narrow::Narrow,
    wave::{self, Format},
};

/// More than the longest prompt has at the highest bit rate.
const MP3_BYTES_SEARCHED: u64 = 32 * 1024 * 1024;

/// The endings of files that have a header.
const ENDINGS: [&str; 16] = [
    "wav", "wav49", "flac", "mp3", "ogg", "oga", "opus", "m4a", "mp4", "aac", "wma", "webm", "aif",
    "aiff", "caf", "amr",
];

/// Formats that only ffmpeg reads: where their mark stands, the mark, and their name.
const FOREIGN: [(usize, &[u8], &str); 11] = [
    (4, b"ftyp", "M4A or MP4 (AAC)"),
    (0, b"\xff\xf1", "AAC"),
    (0, b"\xff\xf9", "AAC"),
    (0, b"\x30\x26\xb2\x75", "WMA"),
    (28, b"OpusHead", "Ogg Opus"),
    (0, b"\x1a\x45\xdf\xa3", "WebM or Matroska"),
    (8, b"AIF", "AIFF"),
    (0, b"caff", "CAF"),
    (0, b"#!AMR", "AMR"),
    (0, b".snd", "Sun audio"),
    (0, b"RF64", "RF64"),
];

/// What a PBX keeps in a file without a header.
enum Raw {
    Samples(Format),
    /// Its name, and ffmpeg's.
    Coded(&'static str, &'static str),
}

impl Raw {
    /// The endings are those of Asterisk, FreeSWITCH and SoX.
    fn by_ending(ending: &str) -> Option<Self> {
        Some(Self::Samples(match ending {
            "ulaw" | "ul" | "mu" | "ulw" | "pcmu" => Format::g711(Codec::Pcmu),
            "alaw" | "al" | "alw" | "pcma" => Format::g711(Codec::Pcma),
            "sln" | "slin" | "r8" => Format::linear(RATE),
            "sln16" | "slin16" | "r16" => Format::linear(16_000),
            "sln32" | "slin32" | "r32" => Format::linear(32_000),
            "sln48" | "slin48" => Format::linear(48_000),
            "gsm" => return Some(Self::Coded("GSM", "gsm")),
            "g722" => return Some(Self::Coded("G.722", "g722")),
            _ => return None,
        }))
    }
}

fn ending_of(path: &Path) -> String {
    path.extension().unwrap_or_default().to_string_lossy().to_ascii_lowercase()
}

/// True for the name of an audio file.
#[must_use]
pub fn has_audio_ending(path: &Path) -> bool {
    let ending = ending_of(path);
    ENDINGS.contains(&ending.as_str()) || Raw::by_ending(&ending).is_some()
}

/// Reads a file of any format. Raw samples can look like any header, so their ending counts unless the file is a WAV.
pub(super) fn read_file(path: &Path) -> Result<Vec<f32>, DecodeError> {
    let mut file = BufReader::new(File::open(path)?);
    let head = head_at(&mut file, 0)?;
    let raw = if head.starts_with(b"RIFF") { None } else { Raw::by_ending(&ending_of(path)) };
    match raw {
        Some(Raw::Samples(format)) => format.read_raw(file)?.end(),
        Some(Raw::Coded(what, format)) => ffmpeg::read(path, what, Some(format))?.end(),
        None => match read(file) {
            Err(DecodeError::Unsupported(what)) => ffmpeg::read(path, &what, None)?.end(),
            read => read,
        },
    }
}

/// The file's audio in mono at 8 kHz.
pub(super) fn read(mut file: impl BufRead + Seek) -> Result<Vec<f32>, DecodeError> {
    let mut head = head_at(&mut file, 0)?;
    if head.is_empty() {
        return Err(DecodeError::Empty);
    }
    // Some programs put MP3's tags in front of other formats too.
    let tags = nanomp3::id3v2_len(&head) as u64;
    if tags > 0 {
        head = head_at(&mut file, tags)?;
    }
    let has = |at: usize, mark: &[u8]| head.get(at..).is_some_and(|rest| rest.starts_with(mark));
    if let Some((_, _, name)) = FOREIGN.iter().find(|(at, mark, _)| has(*at, mark)) {
        Err(DecodeError::Unsupported((*name).to_owned()))
    } else if has(0, b"RIFF") && has(8, b"WAVE") {
        wave::read(file)
    } else if has(0, b"fLaC") {
        flac(file)
    } else if has(0, b"OggS") {
        vorbis(file)
    } else if nanomp3::detect_reader(&mut file)? {
        mp3(file)
    } else {
        Err(DecodeError::Unknown)
    }?
    .end()
}

/// Enough for any mark; the file is left at that place.
fn head_at(file: &mut (impl Read + Seek), at: u64) -> Result<Vec<u8>, DecodeError> {
    let mut head = Vec::new();
    file.seek(SeekFrom::Start(at))?;
    file.by_ref().take(64).read_to_end(&mut head)?;
    file.seek(SeekFrom::Start(at))?;
    Ok(head)
}

fn flac(file: impl Read) -> Result<Narrow, DecodeError> {
    let error = |error| match error {
        claxon::Error::IoError(error) => DecodeError::from(error),
        claxon::Error::Unsupported(what) => DecodeError::Unsupported(format!("FLAC ({what})")),
        claxon::Error::FormatError(cause) => DecodeError::damaged(cause),
    };
    let options = claxon::FlacReaderOptions { metadata_only: false, read_vorbis_comment: false };
    let mut reader = claxon::FlacReader::new_ext(file, options).map_err(error)?;
    let info = reader.streaminfo();
    let full_scale = (info.bits_per_sample as f32 - 1.0).exp2();
    let narrow = Narrow::new(info.sample_rate, info.channels as usize)?;
    let mut narrow = narrow.for_frames(info.samples.unwrap_or(0))?;
    let mut samples = reader.samples();
    // Tags may follow the last sample.
    while info.samples.is_none_or(|frames| narrow.frames() < frames)
        && let Some(sample) = samples.next()
    {
        narrow.push(sample.map_err(error)? as f32 / full_scale)?;
    }
    narrow.with_at_least(info.samples.unwrap_or(0))
}

/// The frames of an Ogg file by its last page (RFC 3533 section 6); 0 if that does not say. The file keeps its place.
fn ogg_frames(file: &mut (impl Read + Seek)) -> Result<u64, DecodeError> {
    const PAGE_BYTES_MAX: u64 = 65_307;
    let (here, end) = (file.stream_position()?, file.seek(SeekFrom::End(0))?);
    file.seek(SeekFrom::Start(end.saturating_sub(PAGE_BYTES_MAX)))?;
    let mut tail = Vec::new();
    file.read_to_end(&mut tail)?;
    file.seek(SeekFrom::Start(here))?;
    let page = tail.windows(14).rfind(|head| head.starts_with(b"OggS\0"));
    let position = page.and_then(|head| head.last_chunk()).map(|it| i64::from_le_bytes(*it));
    Ok(position.and_then(|frames| u64::try_from(frames).ok()).unwrap_or(0))
}

fn vorbis(mut file: impl Read + Seek) -> Result<Narrow, DecodeError> {
    let frames = ogg_frames(&mut file)?;
    let error = |error| match error {
        VorbisError::OggError(OggReadError::ReadError(error)) => DecodeError::from(error),
        VorbisError::BadHeader(lewton::header::HeaderReadError::NotVorbisHeader) => {
            DecodeError::Unsupported("Ogg with another codec than Vorbis".to_owned())
        }
        other => DecodeError::damaged(other),
    };
    let mut reader = OggStreamReader::new(file).map_err(error)?;
    let (rate, channels) = (reader.ident_hdr.audio_sample_rate, reader.ident_hdr.audio_channels);
    let mut narrow = Narrow::new(rate, channels.into())?.for_frames(frames)?;
    while let Some(packet) =
        reader.read_dec_packet_generic::<InterleavedSamples<f32>>().map_err(error)?
    {
        if (reader.ident_hdr.audio_sample_rate, reader.ident_hdr.audio_channels) != (rate, channels)
        {
            return Err(mixed());
        }
        packet.samples.into_iter().try_for_each(|sample| narrow.push(sample))?;
    }
    Ok(narrow)
}

fn mp3(mut file: impl Read + Seek) -> Result<Narrow, DecodeError> {
    let error = |error| match error {
        nanomp3::Error::Io(error) => DecodeError::from(error),
        other => DecodeError::damaged(other),
    };
    let mut reader = nanomp3::Reader::<_, f32>::new(&mut file).map_err(error)?;
    let channels = match reader.channels().ok_or(DecodeError::Unknown)? {
        nanomp3::Channels::Mono => 1,
        nanomp3::Channels::Stereo => 2,
    };
    // By the file's own word if it has one, or else by counting frames. Both may be off by a frame or two.
    let expected = reader.total_samples().unwrap_or(0).saturating_sub(2 * 1_152);
    let mut narrow = Narrow::new(reader.sample_rate(), channels)?.for_frames(expected)?;
    loop {
        match reader.read_frame() {
            Ok(Some(frame)) => frame.iter().try_for_each(|sample| narrow.push(*sample))?,
            // The decoder says the same of any bytes that are no frame, with which many files end.
            Ok(None) | Err(nanomp3::Error::FormatChanged) => break,
            Err(other) => return Err(error(other)),
        }
    }
    if narrow.frames() < expected && !reader.has_vbr_tag() {
        return Err(mixed());
    }
    // The decoder stops at the length that the first frame gives, also if another file was appended.
    let mut bytes = Vec::new();
    file.rewind()?;
    file.take(MP3_BYTES_SEARCHED).read_to_end(&mut bytes)?;
    let in_frames: usize = nanomp3::frames(&bytes).map(|frame| frame.samples).sum();
    if in_frames as u64 > narrow.frames() + 8 * 1_152 {
        return Err(DecodeError::damaged("several recordings are joined in it"));
    }
    narrow.with_at_least(expected)
}

fn mixed() -> DecodeError {
    DecodeError::Unsupported("a chain of recordings with different rates or channels".to_owned())
}
