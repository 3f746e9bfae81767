//! Tracks the times when a leader was paused or had no quorum.
//!
//! The leader cannot know what other nodes did in such a time, so it must not count that time against their leases or
//! against deadlines. A separate task watches this, because the leader's loop may itself be waiting for the quorum.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;

use crate::ticks;

const TURN_EVERY: Duration = Duration::from_millis(100);

/// Whether a quorum answers this leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum QuorumContact {
    Hears,
    /// No answer for this long; zero if this node does not lead.
    SilentFor(Duration),
}

/// The interruptions of a leader so far.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct Missed {
    /// When the last interruption ended; the present while it lasts.
    pub(super) until: Option<Instant>,
    /// Their total duration.
    pub(super) time: Duration,
}

/// Remembers interruptions.
#[derive(Debug)]
pub(super) struct Interruptions {
    /// A tick that comes later than this means that the process was paused.
    pause: Duration,
    seen: Mutex<Seen>,
}

#[derive(Debug)]
struct Seen {
    turn: Instant,
    quorum: QuorumContact,
    missed: Missed,
}

impl Interruptions {
    /// Starts the watching task; it ends when the result is dropped.
    pub(super) fn watch(
        pause: Duration,
        quorum: impl Fn() -> QuorumContact + Send + 'static,
    ) -> Arc<Self> {
        let watched = Arc::new(Self::begin(pause, Instant::now()));
        let seen = Arc::downgrade(&watched);
        tokio::spawn(async move {
            let mut turns = ticks::every(TURN_EVERY);
            loop {
                turns.tick().await;
                let Some(seen) = seen.upgrade() else { return };
                seen.turn(Instant::now(), quorum());
            }
        });
        watched
    }

    fn begin(pause: Duration, now: Instant) -> Self {
        let seen = Seen { turn: now, quorum: QuorumContact::Hears, missed: Missed::default() };
        Self { pause, seen: Mutex::new(seen) }
    }

    fn turn(&self, now: Instant, quorum: QuorumContact) {
        let mut missed = self.missed(now);
        let mut seen = self.seen.lock();
        if let QuorumContact::SilentFor(silence) = quorum {
            let since_turn = now.saturating_duration_since(seen.turn);
            missed.until = Some(now);
            // A new interruption began when the quorum last answered.
            missed.time = match seen.quorum {
                QuorumContact::Hears => seen.missed.time + silence.max(since_turn),
                QuorumContact::SilentFor(_) => seen.missed.time + since_turn,
            };
        }
        *seen = Seen { turn: now, quorum, missed };
    }

    /// The interruptions until now, including a pause that the watching task has not noticed yet.
    pub(super) fn missed(&self, now: Instant) -> Missed {
        let seen = self.seen.lock();
        let since_turn = now.saturating_duration_since(seen.turn);
        if since_turn <= self.pause {
            return seen.missed;
        }
        Missed { until: Some(now), time: seen.missed.time + since_turn }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: the first task to run after a pause sees it. A silent quorum counts for as long as it was silent, also for
    // a task that asks afterwards. Regular ticks are no interruption.
    #[test]
    fn interruptions_are_remembered() {
        let (start, ms) = (Instant::now(), Duration::from_millis);
        let at = |after| start + ms(after);
        let missed = |until, time| Missed { until: Some(at(until)), time: ms(time) };
        let watched = Interruptions::begin(ms(1_000), start);
        for turn in 1..50 {
            watched.turn(at(turn * 100), QuorumContact::Hears);
            assert_eq!(watched.missed(at(turn * 100 + 90)), Missed::default());
        }
        assert_eq!(watched.missed(at(10_000)), missed(10_000, 5_100), "the leader looks first");
        watched.turn(at(10_001), QuorumContact::Hears);
        assert_eq!(watched.missed(at(10_050)), missed(10_001, 5_101));
        for turn in 101..=120 {
            watched.turn(at(turn * 100), QuorumContact::SilentFor(ms(600 + (turn - 101) * 100)));
        }
        watched.turn(at(12_100), QuorumContact::Hears);
        let all = missed(12_000, 5_101 + 600 + 1_900);
        assert_eq!(watched.missed(at(12_150)), all, "a leader that waited learns it, too");
    }
}
