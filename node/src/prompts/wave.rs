//! WAV files, in and out. The layout is that of Microsoft's WAVEFORMATEX and WAVEFORMATEXTENSIBLE.

use std::io::{self, BufRead, Read, Seek, SeekFrom, Take};

use tandem_rtp::g711::Codec;

use super::{DecodeError, RATE, narrow::Narrow};

const PCM: u16 = 1;
const FLOAT: u16 = 3;
const A_LAW: u16 = 6;
const MU_LAW: u16 = 7;
const EXTENSIBLE: u16 = 0xfffe;
/// A program that writes to a pipe cannot know the size, and gives 0 or about 2^31 or 2^32.
const SIZE_UNKNOWN_FROM: u32 = 0x7fff_0000;

/// μ-law samples as a WAV file that every player takes: 16-bit PCM, mono, 8 kHz.
#[must_use]
pub fn wav(audio: &[u8]) -> Vec<u8> {
    [wav_head(1, audio.len() as u64), wav_samples(audio)].concat()
}

/// The samples of a WAV file, from mu-law.
#[must_use]
pub fn wav_samples(audio: &[u8]) -> Vec<u8> {
    audio.iter().flat_map(|byte| Codec::Pcmu.decode(*byte).to_le_bytes()).collect()
}

/// What stands before so many samples of all channels together.
#[must_use]
pub fn wav_head(channels: u16, samples: u64) -> Vec<u8> {
    let size = u32::try_from(samples * 2).unwrap_or(u32::MAX);
    let head: [&[u8]; 12] = [
        b"RIFF",
        &size.saturating_add(36).to_le_bytes(),
        b"WAVEfmt ",
        &16_u32.to_le_bytes(),
        &PCM.to_le_bytes(),
        &channels.to_le_bytes(),
        &RATE.to_le_bytes(),
        &(RATE * 2 * u32::from(channels)).to_le_bytes(),
        &(2 * channels).to_le_bytes(),
        &16_u16.to_le_bytes(),
        b"data",
        &size.to_le_bytes(),
    ];
    head.concat()
}

/// How samples are written.
pub(super) struct Format {
    rate: u32,
    channels: usize,
    sample_bytes: usize,
    /// Gets a sample's bytes at the start of the eight.
    sample: fn([u8; 8]) -> f32,
}

impl Format {
    /// 16 bits with the low byte first, in mono.
    pub(super) fn linear(rate: u32) -> Self {
        Self { rate, channels: 1, sample_bytes: 2, sample: |[a, b, ..]| of_32_bits([0, 0, a, b]) }
    }

    pub(super) fn g711(codec: Codec) -> Self {
        let sample = match codec {
            Codec::Pcma => a_law,
            Codec::Pcmu => mu_law,
        };
        Self { rate: RATE, channels: 1, sample_bytes: 1, sample }
    }

    /// Reads a file that holds nothing but samples.
    pub(super) fn read_raw(&self, mut file: impl Read + Seek) -> Result<Narrow, DecodeError> {
        let size = file.seek(SeekFrom::End(0))?;
        file.rewind()?;
        samples(file.take(size), self, 0)
    }

    fn of(chunk: &[u8; 26]) -> Result<Self, DecodeError> {
        let word = |at: usize| u16::from_le_bytes([chunk[at], chunk[at + 1]]);
        let tag = if word(0) == EXTENSIBLE { word(24) } else { word(0) };
        let (channels, rate) =
            (usize::from(word(2)), u32::from(word(4)) | u32::from(word(6)) << 16);
        let sample_bytes = usize::from(word(12)).checked_div(channels).unwrap_or(0);
        let sample: fn([u8; 8]) -> f32 = match (tag, sample_bytes) {
            (PCM, 1) => |[a, ..]| f32::from(a) / 128.0 - 1.0,
            (PCM, 2) => |[a, b, ..]| of_32_bits([0, 0, a, b]),
            (PCM, 3) => |[a, b, c, ..]| of_32_bits([0, a, b, c]),
            (PCM, 4) => |[a, b, c, d, ..]| of_32_bits([a, b, c, d]),
            (FLOAT, 4) => |[a, b, c, d, ..]| f32::from_le_bytes([a, b, c, d]),
            (FLOAT, 8) => |bytes| f64::from_le_bytes(bytes) as f32,
            (A_LAW, 1) => a_law,
            (MU_LAW, 1) => mu_law,
            (PCM | FLOAT | A_LAW | MU_LAW, _) => {
                return Err(DecodeError::damaged("no sample has such a size"));
            }
            _ => {
                let codec = match tag {
                    0x02 | 0x11 => "ADPCM".to_owned(),
                    0x31 => "GSM".to_owned(),
                    0x55 => "MP3".to_owned(),
                    _ => format!("codec {tag:#06x}"),
                };
                return Err(DecodeError::Unsupported(format!("WAV with {codec} inside")));
            }
        };
        Ok(Self { rate, channels, sample_bytes, sample })
    }
}

fn a_law([byte, ..]: [u8; 8]) -> f32 {
    f32::from(Codec::Pcma.decode(byte)) / 32_768.0
}

fn mu_law([byte, ..]: [u8; 8]) -> f32 {
    f32::from(Codec::Pcmu.decode(byte)) / 32_768.0
}

fn of_32_bits(bytes: [u8; 4]) -> f32 {
    i32::from_le_bytes(bytes) as f32 / 2_147_483_648.0
}

pub(super) fn read(mut file: impl BufRead + Seek) -> Result<Narrow, DecodeError> {
    file.seek_relative(12)?;
    let mut format = None;
    loop {
        let (mut name, mut size) = ([0; 4], [0; 4]);
        file.read_exact(&mut name)?;
        file.read_exact(&mut size)?;
        let size = u32::from_le_bytes(size);
        let mut rest = i64::from(size) + i64::from(size % 2);
        match &name {
            b"fmt " => {
                let (mut chunk, wanted) = ([0; 26], size.min(26));
                file.read_exact(&mut chunk[..wanted as usize])?;
                rest -= i64::from(wanted);
                format = Some(Format::of(&chunk)?);
            }
            b"data" => {
                let format = format.ok_or_else(|| DecodeError::damaged("it names no format"))?;
                let size = (1..SIZE_UNKNOWN_FROM).contains(&size).then_some(size.into());
                let (here, end) = (file.stream_position()?, file.seek(SeekFrom::End(0))?);
                file.seek(SeekFrom::Start(here))?;
                let there = size.unwrap_or(u64::MAX).min(end.saturating_sub(here));
                return samples(file.take(there), &format, size.unwrap_or(0));
            }
            [0, ..] => return Err(DecodeError::damaged("a chunk has no name")),
            _ => {}
        }
        file.seek_relative(rest)?;
    }
}

fn samples(mut data: Take<impl Read>, format: &Format, size: u64) -> Result<Narrow, DecodeError> {
    let narrow = Narrow::new(format.rate, format.channels)?;
    let frame_bytes = (format.sample_bytes * format.channels) as u64;
    let mut narrow = narrow.for_frames(data.limit() / frame_bytes)?;
    let mut bytes = [0; 8];
    loop {
        match data.read_exact(&mut bytes[..format.sample_bytes]) {
            Ok(()) => narrow.push((format.sample)(bytes))?,
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => break,
            Err(error) => return Err(error.into()),
        }
    }
    narrow.with_at_least(size / frame_bytes)
}
