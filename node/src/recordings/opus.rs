//! Compact pieces: up to ten seconds of both channels, in Opus.
//!
//! The content is one byte with the codec's delay in samples. Then, for each 20 ms, a packet of each channel follows with
//! its length in one byte. An empty packet is silence. The channels are encoded apart, so that neither is heard in the
//! other, and every piece begins with a new encoder.

use std::io;

use opusic_c::{Application, Bitrate, Channels, Decoder, Encoder, ErrorCode, SampleRate, Signal};
use tandem_cluster::recording::Stretch;
use tandem_proto::cluster::v1::StoredPiece;
use tandem_rtp::g711::Codec;

use super::spans::{SAMPLES_PER_MS, is_silence};

/// No relay's session has these takes. The pieces of the first are in Opus, and those of the second are its pauses.
pub(super) const COMPACT_TAKE: u64 = u64::MAX;
pub(super) const PAUSES_TAKE: u64 = u64::MAX - 1;

const FRAME_SAMPLES: usize = 160;
const BITS_PER_S: u32 = 10_000;
/// It keeps any sound below 12 MB an hour.
const PACKET_BYTES_MAX: usize = 32;
/// Speech at this rate gains little from more, and a center encodes thousands of channels at once.
const COMPLEXITY: u8 = 2;

fn failed(code: ErrorCode) -> io::Error {
    io::Error::other(format!("Opus has failed: {}", code.message()))
}

fn encoder() -> Result<Encoder, ErrorCode> {
    let mut encoder = Encoder::new(Channels::Mono, SampleRate::Hz8000, Application::Voip)?;
    encoder.set_bitrate(Bitrate::Value(BITS_PER_S))?;
    encoder.set_complexity(COMPLEXITY)?;
    encoder.set_signal(Signal::Voice)?;
    Ok(encoder)
}

/// Makes a piece of mu-law samples in which the two channels take turns.
pub(super) fn encode(start: u64, audio: &[u8]) -> io::Result<StoredPiece> {
    let mut encoders = [encoder().map_err(failed)?, encoder().map_err(failed)?];
    let delay = encoders[0].get_look_ahead().map_err(failed)?;
    let mut content = vec![u8::try_from(delay).map_err(io::Error::other)?];
    let (samples, mut had_sound) = (audio.len() / 2, [false; 2]);
    for frame in 0..(samples + delay as usize).div_ceil(FRAME_SAMPLES) {
        for (channel, encoder) in encoders.iter_mut().enumerate() {
            let own = audio.get(2 * frame * FRAME_SAMPLES + channel..).unwrap_or_default();
            let (mut linear, mut has_sound) = ([0_u16; FRAME_SAMPLES], false);
            for (to, byte) in linear.iter_mut().zip(own.iter().step_by(2)) {
                *to = Codec::Pcmu.decode(*byte).cast_unsigned();
                has_sound |= !is_silence(*byte);
            }
            // The codec still owes the end of the frame before.
            let is_due = std::mem::replace(&mut had_sound[channel], has_sound) || has_sound;
            let mut packet = [0; PACKET_BYTES_MAX];
            let bytes = if is_due { encoder.encode_to_slice(&linear, &mut packet) } else { Ok(0) };
            let bytes = bytes.map_err(failed)?;
            content.push(bytes as u8);
            content.extend(&packet[..bytes]);
        }
    }
    Ok(StoredPiece { take: COMPACT_TAKE, start, samples: samples as u32, audio: content.into() })
}

/// The delay, and the packets of both channels in turn.
fn packets(content: &[u8]) -> (usize, impl Iterator<Item = &[u8]>) {
    let (delay, mut rest) = content.split_first().unwrap_or((&0, &[]));
    let packets = std::iter::from_fn(move || {
        let (bytes, packet) = rest.split_first()?;
        let (packet, others) = packet.split_at_checked(usize::from(*bytes))?;
        rest = others;
        Some(packet)
    });
    (usize::from(*delay), packets)
}

/// The samples of a compact piece as mu-law, one channel after the other.
pub(super) fn decode(piece: &StoredPiece) -> io::Result<Vec<u8>> {
    let decoder = || Decoder::new(Channels::Mono, SampleRate::Hz8000).map_err(failed);
    let (mut decoders, samples) = ([decoder()?, decoder()?], piece.samples as usize);
    let (delay, packets) = packets(&piece.audio);
    let mut channels = [Vec::new(), Vec::new()];
    for (number, packet) in packets.enumerate() {
        let mut linear = [0_u16; FRAME_SAMPLES];
        if !packet.is_empty() {
            decoders[number % 2].decode_to_slice(packet, &mut linear, false).map_err(failed)?;
        }
        channels[number % 2].extend(linear.map(|sample| Codec::Pcmu.encode(sample.cast_signed())));
    }
    for channel in &mut channels {
        channel.resize(delay + samples, Codec::Pcmu.silence());
        channel.drain(..delay);
    }
    Ok(channels.concat())
}

/// The content of a compact piece without every packet that has something of these stretches (invariant V2). Encoding the
/// rest anew would cost quality at each erasure.
pub(super) fn without(piece: &StoredPiece, erased: &[Stretch]) -> Vec<u8> {
    let (delay, packets) = packets(&piece.audio);
    let mut content = vec![delay as u8];
    for (number, packet) in packets.enumerate() {
        let first = piece.start + (number / 2 * FRAME_SAMPLES) as u64;
        // A packet is predicted from the one before, and so says something about that too.
        let from = first.saturating_sub((delay + FRAME_SAMPLES) as u64).max(piece.start);
        let touches = |stretch: &Stretch| {
            stretch.from.0.saturating_mul(SAMPLES_PER_MS) < first + FRAME_SAMPLES as u64
                && from < stretch.to.0.saturating_mul(SAMPLES_PER_MS)
        };
        let kept = if erased.iter().any(touches) { &[] } else { packet };
        content.push(kept.len() as u8);
        content.extend(kept);
    }
    content
}
