//! Keeps the captured pieces of recordings in memory until their keepers have them on disk.

use std::collections::{BTreeMap, VecDeque};

use parking_lot::Mutex;
use tandem_proto::relay::v1 as wire;
use tandem_rtp::{capture::CapturedPiece, ids::NodeId, time::MonotonicTime};

use crate::limits::{CAPTURED_BYTES_MAX, CAPTURED_KEPT, COLLECTED_BYTES_MAX};

/// What a piece takes besides its audio.
const OVERHEAD_BYTES: usize = 64;

/// The pieces that wait, in one line for each keeper. The lines share their audio.
#[derive(Default)]
pub struct Captures(Mutex<Lines>);

#[derive(Default)]
struct Lines {
    numbered: u64,
    by_keeper: BTreeMap<NodeId, Line>,
}

#[derive(Default)]
struct Line {
    pieces: VecDeque<(MonotonicTime, wire::CapturedPiece)>,
    bytes: usize,
}

impl Line {
    fn drop_while(&mut self, is_over: impl Fn(MonotonicTime, &wire::CapturedPiece, usize) -> bool) {
        while let Some((_, piece)) =
            self.pieces.pop_front_if(|(at, piece)| is_over(*at, piece, self.bytes))
        {
            self.bytes -= piece.audio.len() + OVERHEAD_BYTES;
        }
    }
}

impl Captures {
    /// Takes the pieces of one session.
    pub fn add(&self, now: MonotonicTime, take: u64, pieces: Vec<CapturedPiece>) {
        for CapturedPiece { recording, keepers, start, samples, audio } in pieces {
            let mut lines = self.0.lock();
            lines.numbered += 1;
            let (number, recording, audio) = (lines.numbered, recording.0, audio.into());
            let piece = wire::CapturedPiece { number, recording, take, start, samples, audio };
            for keeper in keepers {
                let line = lines.by_keeper.entry(keeper).or_default();
                line.bytes += piece.audio.len() + OVERHEAD_BYTES;
                line.pieces.push_back((now, piece.clone()));
                line.drop_while(|_, _, bytes| bytes > CAPTURED_BYTES_MAX);
            }
        }
    }

    /// Forgets what a keeper has synced. Returns the pieces behind those that it has received, and whether more wait.
    pub fn collect(
        &self,
        keeper: NodeId,
        received: u64,
        synced: u64,
    ) -> (Vec<wire::CapturedPiece>, bool) {
        let mut lines = self.0.lock();
        let Some(line) = lines.by_keeper.get_mut(&keeper) else { return (Vec::new(), false) };
        line.drop_while(|_, piece, _| piece.number <= synced);
        let from = line.pieces.partition_point(|(_, piece)| piece.number <= received);
        let mut bytes = 0;
        let fitting = line.pieces.range(from..).take_while(|(_, piece)| {
            bytes += piece.audio.len() + OVERHEAD_BYTES;
            bytes <= COLLECTED_BYTES_MAX
        });
        let pieces: Vec<_> = fitting.map(|(_, piece)| piece.clone()).collect();
        let has_more = from + pieces.len() < line.pieces.len();
        (pieces, has_more)
    }

    /// Forgets what nobody has collected in time.
    pub fn expire(&self, now: MonotonicTime) {
        self.0.lock().by_keeper.retain(|_, line| {
            line.drop_while(|at, _, _| at.plus(CAPTURED_KEPT) <= now);
            !line.pieces.is_empty()
        });
    }

    /// True while some keeper has not synced a piece.
    pub fn is_waited_for(&self) -> bool {
        self.0.lock().by_keeper.values().any(|line| !line.pieces.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use tandem_rtp::capture::RecordingId;

    use super::*;

    // Goal: each keeper gets every piece until it has synced it, whatever the other does; old pieces go in the end.
    #[test]
    fn pieces_wait_for_each_keeper() {
        let (captures, now) = (Captures::default(), MonotonicTime::from_millis(1));
        let (one, other) = (NodeId(1), NodeId(2));
        let piece = |start| CapturedPiece {
            recording: RecordingId(7),
            keepers: vec![one, other],
            start,
            samples: 4_000,
            audio: vec![0; 8_000],
        };
        captures.add(now, 9, (0..200).map(piece).collect());
        let numbers = |keeper, received, synced| {
            let (pieces, has_more) = captures.collect(keeper, received, synced);
            (pieces.first().map(|piece| piece.number), has_more)
        };
        assert_eq!(numbers(one, 0, 0), (Some(1), true));
        assert_eq!(numbers(one, 150, 100), (Some(151), false));
        assert_eq!(numbers(one, 0, 0), (Some(101), false), "it has restarted");
        assert_eq!(numbers(other, 0, 0), (Some(1), true));
        captures.expire(now.plus(CAPTURED_KEPT));
        assert_eq!(numbers(other, 0, 0), (None, false));
    }
}
