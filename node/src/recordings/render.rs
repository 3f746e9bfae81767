//! Puts pieces together: two channels of a call, or the one of a voicemail.

use std::{collections::BTreeMap, io};

use tandem_cluster::recording::Stretch;
use tandem_proto::cluster::v1::StoredPiece;
use tandem_routing::time::Millis;
use tandem_rtp::g711::Codec;

use super::{
    opus::{self, COMPACT_TAKE, PAUSES_TAKE},
    spans::{SAMPLES_PER_MS, blank, is_silence},
};

/// Samples of each channel in one chunk: ten seconds.
const CHUNK_SAMPLES: u64 = 10_000 * SAMPLES_PER_MS;

/// For so long after a move, audio may still pass the former relay.
const MOVE_SAMPLES: u64 = 2_000 * SAMPLES_PER_MS;

/// Takes a call's pieces by their start, and gives out both channels in turn.
#[derive(Debug)]
pub(crate) struct Stereo {
    erased: Vec<Stretch>,
    end: u64,
    /// The position of the first sample of `open`.
    given: u64,
    open: Vec<u8>,
    takes: BTreeMap<u64, Take>,
}

/// What one relay's session has given so far.
#[derive(Debug, Clone, Copy)]
struct Take {
    from: u64,
    to: u64,
    /// The end of its last pause.
    paused_to: u64,
    /// The end of its last piece with sound from the caller.
    heard_to: u64,
    has_audio: bool,
}

impl Take {
    /// True when this session has the call at this position, and `other` does not.
    ///
    /// Keepers store nothing of a relay that the log knows the call to have left. During a cut, each side's log names its own
    /// relay. Then the one that hears the caller has the call, and while neither does, the later one.
    fn hides(&self, other: &Self, at: u64) -> bool {
        if !(self.from + MOVE_SAMPLES..=self.to).contains(&at) {
            return false;
        }
        if self.from <= other.from {
            return self.has_heard_caller_after(other);
        }
        if self.paused_to < self.to {
            return !other.has_heard_caller_after(self);
        }
        // A session notes pauses also if the call never reaches it. The former one has the call if it was resumed since.
        self.has_audio || other.paused_to <= self.from
    }

    fn has_heard_caller_after(&self, later: &Self) -> bool {
        self.heard_to > later.heard_to.max(later.from) + MOVE_SAMPLES
    }
}

impl Stereo {
    pub(crate) fn new(length: Millis, erased: Vec<Stretch>) -> Self {
        Self {
            erased,
            end: length.0 * SAMPLES_PER_MS,
            given: 0,
            open: Vec::new(),
            takes: BTreeMap::new(),
        }
    }

    /// The next chunk, if it ends before a piece with this start. Call it until `None` before each [`Self::add`], and
    /// with `u64::MAX` at the end.
    pub(crate) fn chunk_before(&mut self, start: u64) -> Option<Vec<u8>> {
        let until = self.end.min(self.given + CHUNK_SAMPLES);
        if until > start || until == self.given {
            return None;
        }
        let bytes = 2 * (until - self.given) as usize;
        self.open.resize(self.open.len().max(bytes), Codec::Pcmu.silence());
        self.given = until;
        Some(self.open.drain(..bytes).collect())
    }

    /// While a call moves, two relays record it, and each direction passes one of them. So sound wins over silence.
    /// Later, the relay without the caller has only music or silence: it is cut off, and does not know where the call is.
    pub(crate) fn add(&mut self, piece: StoredPiece) -> io::Result<()> {
        if !(self.given..self.end).contains(&piece.start) {
            return Ok(());
        }
        match piece.take {
            // The relays' takes were put together before these were made.
            COMPACT_TAKE => {
                let audio = opus::decode(&piece)?.into();
                self.mix(StoredPiece { take: 0, audio, ..piece });
            }
            PAUSES_TAKE => {}
            _ => self.add_of_relay(piece),
        }
        Ok(())
    }

    fn add_of_relay(&mut self, piece: StoredPiece) {
        let new = Take { from: piece.start, to: 0, paused_to: 0, heard_to: 0, has_audio: false };
        let own = self.takes.entry(piece.take).or_insert(new);
        // Audio that came late has a piece of its own, which lies within an earlier one.
        own.to = own.to.max(piece.start + u64::from(piece.samples));
        if piece.audio.is_empty() {
            own.paused_to = own.to;
        } else {
            own.has_audio = true;
        }
        if piece.audio.iter().take(piece.samples as usize).any(|byte| !is_silence(*byte)) {
            own.heard_to = own.to;
        }
        let own = *own;
        if !self.takes.values().any(|other| other.hides(&own, piece.start)) {
            self.mix(piece);
        }
    }

    fn mix(&mut self, piece: StoredPiece) {
        let from = piece.start - self.given;
        let (from, samples, silence) =
            (2 * from as usize, piece.samples.max(1) as usize, Codec::Pcmu.silence());
        self.open.resize(self.open.len().max(from + 2 * samples), silence);
        for (channel, audio) in
            blank(piece, &self.erased).audio.chunks_exact(samples).take(2).enumerate()
        {
            for (to, byte) in self.open[from + channel..].iter_mut().step_by(2).zip(audio) {
                if *to == silence || !is_silence(*byte) {
                    *to = *byte;
                }
            }
        }
    }
}

/// A voicemail. A later take has replaced what a first try, or a part that was never committed, had in its place.
pub(super) fn message(mut pieces: Vec<StoredPiece>, length: Millis) -> Vec<u8> {
    let mut audio = vec![Codec::Pcmu.silence(); (length.0 * SAMPLES_PER_MS) as usize];
    pieces.sort_by_key(|piece| piece.take);
    for piece in pieces {
        audio
            .iter_mut()
            .skip(piece.start as usize)
            .zip(piece.audio)
            .for_each(|(to, byte)| *to = byte);
    }
    audio
}
