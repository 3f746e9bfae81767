//! Keeps the RTP stream to a leg's peer continuous across relays (invariant M1).
//!
//! A relay computes sequence numbers from the stream's origin and from the number of its earlier processes
//! that sent the stream. Each process jumps past all numbers that the previous one can have used. The leg's
//! owner keeps that count. It starts a new stream (a new SSRC) where a receiver would treat the jump as an
//! error: after a long silence, or after too many jumps in a row. A different relay always starts a new
//! stream (`docs/adr/0010-a-moved-stream-begins-anew.md`).

use std::time::{Duration, Instant};

use tandem_cluster::{
    calls::leg::{MediaDirection, StreamOrigin},
    ids::LegEpoch,
};
use tandem_routing::time::ClusterTime;
use tandem_sip::prng::Prng;

use super::MediaSide;
use crate::{
    io::Now,
    limits::{
        ENCRYPTED_PAUSE_MAX, LOSS_NOTICED_WITHIN, STREAM_SILENCE_MAX, STREAM_TAKEOVER_EVERY_MS_MIN,
    },
};

/// What this owner knows about a stream apart from its origin.
#[derive(Debug, Default)]
pub(crate) struct StreamState {
    /// No relay is known to have sent the stream since this time.
    silent_since: Option<Instant>,
    /// The media direction has forbidden sending since this time.
    paused_since: Option<Instant>,
}

impl MediaSide {
    /// The stream of a lost node, handed over at `since`.
    pub(crate) fn adopt_stream(&mut self, now: Now, origin: StreamOrigin, since: ClusterTime) {
        self.origin = origin;
        let known = Duration::from_millis(now.cluster.since(since).0);
        let ago = |wait| now.instant.checked_sub(wait).unwrap_or(now.instant);
        self.stream.silent_since = Some(ago(known + LOSS_NOTICED_WITHIN));
        if !sends(self.direction) {
            // The length of the pause is unknown.
            self.stream.paused_since = Some(ago(ENCRYPTED_PAUSE_MAX * 2));
        }
    }

    /// The relay has the session: the stream is sent.
    pub(crate) fn stream_is_sent(&mut self) {
        self.stream.silent_since = None;
    }

    /// The relay does not answer or has lost the session, so the stream may have stopped.
    pub(crate) fn stream_is_silent(&mut self, now: Now) {
        self.stream.silent_since.get_or_insert(now.instant);
    }

    /// Lets a new relay process continue the stream; see [`StreamOrigin`]. `told_by` keeps naming the former
    /// owner until we raise the count, because that owner may have raised it once more than the log knows.
    /// For the same reason, a count that is not yet in the log (`logged`) is not raised again.
    pub(crate) fn hand_stream_over(
        &mut self,
        now: Now,
        epoch: LegEpoch,
        logged: Option<StreamOrigin>,
        prng: &mut Prng,
    ) {
        self.stream_is_silent(now);
        let silent = over(now, self.stream.silent_since, STREAM_SILENCE_MAX);
        let unreported = self.origin.takeovers > 0 && logged != Some(self.origin);
        let origin = &mut self.origin;
        let since_last_ms = now.cluster.since(origin.taken_over).0;
        let too_soon = origin.takeovers > 0 && since_last_ms < STREAM_TAKEOVER_EVERY_MS_MIN;
        let (ours, last_ones) = (origin.told_by == epoch, origin.told_by.0 + 1 == epoch.0);
        if silent || too_soon || unreported || !(ours || last_ones) {
            self.origin = fresh_origin(now, epoch, prng);
            return self.encryption.forget_stream();
        }
        origin.takeovers += if ours { 1 } else { 2 };
        origin.taken_over = now.cluster;
        origin.told_by = epoch;
    }

    /// Starts a new stream.
    pub(crate) fn begin_stream(&mut self, now: Now, epoch: LegEpoch, prng: &mut Prng) {
        self.stream_is_silent(now);
        self.origin = fresh_origin(now, epoch, prng);
    }

    /// Applies the negotiated media direction.
    pub(crate) fn turn(
        &mut self,
        now: Now,
        epoch: LegEpoch,
        direction: MediaDirection,
        prng: &mut Prng,
    ) {
        self.direction = direction;
        if !sends(direction) {
            self.stream.paused_since.get_or_insert(now.instant);
        } else {
            let paused_since = self.stream.paused_since.take();
            let is_encrypted = self.encryption.protection().is_some();
            let limit = if is_encrypted { ENCRYPTED_PAUSE_MAX } else { STREAM_SILENCE_MAX };
            if over(now, paused_since, limit) {
                self.origin = fresh_origin(now, epoch, prng);
                self.encryption.forget_stream();
            }
        }
    }

    /// The relay had to begin the stream anew.
    pub(crate) fn stream_restarted(
        &mut self,
        now: Now,
        epoch: LegEpoch,
        ssrc: u32,
        first_sequence: u16,
        first_timestamp: u32,
    ) {
        let (began, taken_over, told_by) = (now.cluster, now.cluster, epoch);
        let takeovers = 0;
        self.origin = StreamOrigin {
            ssrc,
            first_sequence,
            first_timestamp,
            began,
            takeovers,
            taken_over,
            told_by,
        };
    }
}

/// True when `since` is longer ago than `limit`.
fn over(now: Now, since: Option<Instant>, limit: Duration) -> bool {
    since.is_some_and(|at| now.instant.saturating_duration_since(at) > limit)
}

/// A stream that nobody has sent yet. RFC 3550 section 5.1: SSRC, first sequence number and timestamp
/// are random.
pub(crate) fn fresh_origin(now: Now, epoch: LegEpoch, prng: &mut Prng) -> StreamOrigin {
    let random = prng.next_u64();
    StreamOrigin {
        ssrc: (random >> 32) as u32,
        first_sequence: (random >> 16) as u16,
        first_timestamp: prng.next_u64() as u32,
        began: now.cluster,
        takeovers: 0,
        taken_over: now.cluster,
        told_by: epoch,
    }
}

fn sends(direction: MediaDirection) -> bool {
    matches!(direction, MediaDirection::SendReceive | MediaDirection::SendOnly)
}

#[cfg(test)]
mod tests {
    use tandem_cluster::{calls::leg::Codec, node::RelayRecord};
    use tandem_sip::auth::WallSeconds;

    use super::*;

    fn at(start: Instant, ms: u64) -> Now {
        let instant = start + Duration::from_millis(ms);
        Now { instant, cluster: ClusterTime(1_000_000 + ms), wall: WallSeconds(0) }
    }

    fn relay() -> RelayRecord {
        let at = tandem_cluster::calls::leg::Endpoint { address: "192.0.2.1".into(), port: 1 };
        RelayRecord { id: "r1".parse().unwrap(), control: at.clone(), link: at }
    }

    /// Which of the rules applies.
    #[derive(Debug, PartialEq, Eq)]
    enum Next {
        Raised(u32),
        Fresh,
    }

    // Goal: each rule of `StreamOrigin` at its edge: by how much the count is raised, and when a stream
    // begins anew instead.
    #[test]
    #[expect(clippy::disallowed_methods, reason = "an Instant has no other beginning")]
    fn handing_a_stream_over() {
        let start = Instant::now();
        let mut prng = Prng::from_number(1);
        // Columns: takeovers so far, time since the last, who reported it, the current owner, length of the
        // silence, whether the log is up to date.
        let rows = [
            // Our own relay restarted.
            (0, 0, 3, 3, 0, true, Next::Raised(1)),
            (0, 0, 3, 3, 0, false, Next::Raised(1)),
            (1, 40_000, 3, 3, 0, true, Next::Raised(2)),
            (1, 39_999, 3, 3, 0, true, Next::Fresh),
            // Taken over from the previous owner, who may have raised the count without reporting it.
            (0, 0, 2, 3, 0, true, Next::Raised(2)),
            (2, 40_000, 2, 3, 0, true, Next::Raised(4)),
            (0, 0, 1, 3, 0, true, Next::Fresh),
            // The next owner allows for only one raise that the log does not know.
            (1, 40_000, 3, 3, 0, false, Next::Fresh),
            // Silence.
            (0, 0, 3, 3, 6_000, true, Next::Raised(1)),
            (0, 0, 3, 3, 6_001, true, Next::Fresh),
        ];
        for (takeovers, ago, told_by, owner, silent, logged, next) in rows {
            let now = at(start, 100_000);
            let mut media = MediaSide::new(relay(), Codec::Pcmu, now, LegEpoch(told_by), &mut prng);
            media.origin.takeovers = takeovers;
            media.origin.taken_over = at(start, 100_000 - ago).cluster;
            media.stream_is_silent(at(start, 100_000 - silent));
            let before = media.origin;
            let log = logged.then_some(before);
            media.hand_stream_over(now, LegEpoch(owner), log, &mut prng);
            let seen = if media.origin.ssrc == before.ssrc {
                Next::Raised(media.origin.takeovers)
            } else {
                assert_eq!(media.origin.takeovers, 0);
                Next::Fresh
            };
            assert_eq!(seen, next, "{takeovers} {ago} {told_by} {owner} {silent} {logged}");
            assert_eq!(media.origin.told_by, LegEpoch(owner));
        }
    }

    // Goal: a pause of more than 6 s by hold begins a new stream when it ends; a shorter one does not. An encrypted
    // stream lasts through nine minutes.
    #[test]
    #[expect(clippy::disallowed_methods, reason = "an Instant has no other beginning")]
    fn a_long_hold_begins_a_new_stream() {
        for (paused, is_encrypted, same) in [
            (6_000, false, true),
            (6_001, false, false),
            (540_000, true, true),
            (540_001, true, false),
        ] {
            let (start, mut prng, epoch) = (Instant::now(), Prng::from_number(1), LegEpoch(1));
            let mut media = MediaSide::new(relay(), Codec::Pcmu, at(start, 0), epoch, &mut prng);
            if is_encrypted {
                media.encryption.turn_on(tandem_sip::sdp::Profile::Savp);
            }
            let ssrc = media.origin.ssrc;
            media.turn(at(start, 0), epoch, MediaDirection::ReceiveOnly, &mut prng);
            media.turn(at(start, 10), epoch, MediaDirection::Inactive, &mut prng);
            media.turn(at(start, paused), epoch, MediaDirection::SendReceive, &mut prng);
            assert_eq!(media.origin.ssrc == ssrc, same, "{paused}");
        }
    }
}
