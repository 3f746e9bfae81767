//! What the pieces of a copy cover, what they lack (invariant V1), and how stretches are taken out of them.

use std::collections::BTreeMap;

use tandem_cluster::{
    ids::NodeId,
    limits::STRETCHES_MAX,
    recording::{Stretch, catalog::Stored},
};
use tandem_proto::cluster::v1::{StoredCopy, StoredPiece, StoredSpan};
use tandem_routing::{digest::row_hash, time::Millis};
use tandem_rtp::g711::Codec;

use super::{
    file::Contents,
    opus::{self, COMPACT_TAKE, PAUSES_TAKE},
};

pub(crate) const SAMPLES_PER_MS: u64 = tandem_rtp::limits::SAMPLES_PER_MS as u64;
/// Where one relay follows another, their pieces miss each other by the time that a request takes. That is no gap.
const GAP_MS_MIN: u64 = 100;
/// The log notes the beginning and the end of a call a moment apart from its relay.
const EDGE_GAP_MS_MIN: u64 = 500;

/// For each take that another has followed, the start of its last piece with sound. A relay that is cut off from the
/// phones goes on with silence, which must not hide the gap.
fn last_sounds(contents: &Contents) -> BTreeMap<u64, Option<u64>> {
    let (mut takes, mut latest) = (BTreeMap::new(), None);
    for (id, place) in contents.pieces.iter().filter(|(id, _)| id.take < PAUSES_TAKE) {
        let last = takes.entry(id.take).or_insert_with(|| {
            latest = Some(id.take);
            None
        });
        if !place.is_silent {
            *last = Some(id.start);
        }
    }
    takes.retain(|take, _| Some(*take) != latest);
    takes
}

pub(super) fn copy_of(contents: &Contents) -> StoredCopy {
    let last_sounds = last_sounds(contents);
    let mut copy = StoredCopy { pieces: contents.pieces.len() as u64, ..StoredCopy::default() };
    let join = |spans: &mut Vec<StoredSpan>, from: u64, to: u64| match spans.last_mut() {
        Some(last) if from < last.to + GAP_MS_MIN * SAMPLES_PER_MS => last.to = last.to.max(to),
        _ => spans.push(StoredSpan { from, to }),
    };
    for (id, place) in &contents.pieces {
        let end = id.start + u64::from(id.samples);
        copy.fingerprint ^=
            row_hash(&id.take.to_be_bytes(), &[id.start.to_be_bytes(), end.to_be_bytes()].concat())
                as u64;
        if last_sounds.get(&id.take).is_none_or(|last| Some(id.start) <= *last) {
            join(&mut copy.covered, id.start, end);
        }
        if place.is_pause() {
            join(&mut copy.paused, id.start, end);
        }
    }
    copy
}

/// The log leaves out an outage of all nodes that lasts over an hour or falls into an upgrade, but a relay goes on. So a
/// recording is longer than the log has noted if both its audio and the wall clock say so.
pub(super) fn true_length(copy: &StoredCopy, noted: Millis, lasted: Millis) -> Millis {
    let heard = Millis(copy.covered.last().map_or(0, |span| span.to / SAMPLES_PER_MS));
    Some(heard.min(lasted)).filter(|length| length.0 > noted.0 + EDGE_GAP_MS_MIN).unwrap_or(noted)
}

/// What the catalog is to say of a recording of this length.
pub(super) fn stored(copy: &StoredCopy, length: Millis, copies: Vec<NodeId>) -> Stored {
    let stretch = |span: &StoredSpan| Stretch {
        from: Millis(span.from / SAMPLES_PER_MS).min(length),
        to: Millis(span.to / SAMPLES_PER_MS).min(length),
    };
    let (mut gaps, mut from) = (Vec::new(), Millis(0));
    for covered in copy.covered.iter().map(stretch).chain([Stretch { from: length, to: length }]) {
        let is_edge = from == Millis(0) || covered.from == length;
        if covered.from.0 >= from.0 + if is_edge { EDGE_GAP_MS_MIN } else { 1 } {
            gaps.push(Stretch { from, to: covered.from });
        }
        from = covered.to;
    }
    let pauses = copy.paused.iter().map(stretch).filter(|pause| pause.from < pause.to).collect();
    Stored { copies, pauses: bounded(pauses), gaps: bounded(gaps) }
}

/// True when these pieces leave nothing of this length out.
pub(super) fn cover(pieces: &[StoredPiece], length: Millis) -> bool {
    let mut spans: Vec<_> =
        pieces.iter().map(|piece| (piece.start, piece.start + u64::from(piece.samples))).collect();
    spans.sort_unstable();
    let slack = GAP_MS_MIN * SAMPLES_PER_MS;
    let reached =
        spans.into_iter().fold(
            0,
            |reached, (from, to)| if from < reached + slack { reached.max(to) } else { reached },
        );
    reached + slack > length.0 * SAMPLES_PER_MS
}

/// How much of a recording these gaps leave out.
pub(super) fn length_of(gaps: &[Stretch]) -> Millis {
    Millis(gaps.iter().map(|gap| gap.to.0.saturating_sub(gap.from.0)).sum())
}

/// True when a copy has audio that the stored ones lack.
pub(super) fn fills_a_gap(copy: &StoredCopy, stored: &Stored) -> bool {
    stored.gaps.iter().any(|gap| {
        let (from, to) = ((gap.from.0 + 1) * SAMPLES_PER_MS, gap.to.0 * SAMPLES_PER_MS);
        copy.covered.iter().any(|span| span.from < to && from < span.to)
    })
}

fn bounded(mut stretches: Vec<Stretch>) -> Vec<Stretch> {
    if let Some(&Stretch { to, .. }) = stretches.last() {
        stretches.truncate(STRETCHES_MAX);
        stretches.last_mut().into_iter().for_each(|last| last.to = to);
    }
    stretches
}

/// The piece with silence wherever it lies in one of these stretches.
pub(super) fn blank(mut piece: StoredPiece, erased: &[Stretch]) -> StoredPiece {
    if piece.take == COMPACT_TAKE && !erased.is_empty() {
        piece.audio = opus::without(&piece, erased).into();
        return piece;
    }
    let samples = u64::from(piece.samples);
    for stretch in erased {
        let [from, to] = [stretch.from, stretch.to].map(|at| {
            at.0.saturating_mul(SAMPLES_PER_MS).saturating_sub(piece.start).min(samples) as usize
        });
        if from < to {
            let mut audio = piece.audio.to_vec();
            for channel in audio.chunks_exact_mut(samples as usize) {
                channel[from..to].fill(Codec::Pcmu.silence());
            }
            piece.audio = audio.into();
        }
    }
    piece
}

/// These pieces without anything that lies behind this place.
pub(super) fn up_to(pieces: Vec<StoredPiece>, end: Millis) -> Vec<StoredPiece> {
    let behind = [Stretch { from: end, ..Stretch::WHOLE }];
    let before = pieces.into_iter().filter(|piece| piece.start / SAMPLES_PER_MS < end.0);
    before.map(|piece| blank(piece, &behind)).collect()
}

/// A-law has no zero, and its silence becomes the next sample.
pub(super) fn is_silence(sample: u8) -> bool {
    sample & 0x7f >= 0x7e
}
