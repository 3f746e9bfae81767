//! When a leader was last cut off: its process stood still, or no quorum heard it. What the others did meanwhile it
//! cannot know, so it must not take their silence for their end, nor a deadline that passed for one that was missed.
//! Watched apart from the leader's work, which may itself wait for the quorum that is missing.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;

use crate::ticks;

const TURN_EVERY: Duration = Duration::from_millis(100);

/// Whether those who vote hear this leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum QuorumContact {
    Hears,
    /// For so long; or for no time, if this node does not lead.
    SilentFor(Duration),
}

/// What a leader missed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct Missed {
    /// Until when the last interruption went on, or goes on.
    pub(super) until: Option<Instant>,
    /// How long all of them were, together.
    pub(super) time: Duration,
}

/// Remembers interruptions.
#[derive(Debug)]
pub(super) struct Interruptions {
    /// A turn that comes later than this says that the process stood still.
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
    /// Begins to watch, by turns that wait for nothing else. Ends when nobody asks any more.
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
            // What is noticed now began when the quorum was last heard.
            missed.time = match seen.quorum {
                QuorumContact::Hears => seen.missed.time + silence.max(since_turn),
                QuorumContact::SilentFor(_) => seen.missed.time + since_turn,
            };
        }
        *seen = Seen { turn: now, quorum, missed };
    }

    /// What was missed until now; also an interruption that this is the first to notice.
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

    // Goal: a pause is known to whoever comes to their turn first after it, and a silent quorum for as long as it was
    // silent, also to somebody who asks only afterwards; turns that go on are no interruption.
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
