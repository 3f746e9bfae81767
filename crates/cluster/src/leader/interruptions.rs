//! Tracks the times when a leader was paused or had no quorum.
//!
//! The leader cannot know what other nodes did in such a time, so it must not count that time against their leases or
//! against deadlines. A separate task watches this, because the leader's loop may itself be waiting for the quorum.

use std::time::{Duration, Instant};

/// Whether a quorum answers this leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum QuorumContact {
    Hears,
    /// No answer for this long; zero if this node does not lead.
    SilentFor(Duration),
}

/// The interruptions of a leader so far.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Missed {
    /// When the last interruption ended; the present while it lasts.
    pub(super) until: Option<Instant>,
    /// Their total duration.
    pub(super) time: Duration,
}

/// Remembers interruptions.
#[derive(Debug)]
pub struct Interruptions {
    /// A tick that comes later than this means that the process was paused.
    pause: Duration,
    turn: Instant,
    quorum: QuorumContact,
    missed: Missed,
}

impl Interruptions {
    #[must_use]
    pub fn begin(pause: Duration, now: Instant) -> Self {
        Self { pause, turn: now, quorum: QuorumContact::Hears, missed: Missed::default() }
    }

    /// To be called several times within the shortest pause.
    pub fn turn(&mut self, now: Instant, quorum: QuorumContact) {
        let mut missed = self.missed(now);
        if let QuorumContact::SilentFor(silence) = quorum {
            let since_turn = now.saturating_duration_since(self.turn);
            missed.until = Some(now);
            // A new interruption began when the quorum last answered.
            missed.time = match self.quorum {
                QuorumContact::Hears => self.missed.time + silence.max(since_turn),
                QuorumContact::SilentFor(_) => self.missed.time + since_turn,
            };
        }
        *self = Self { turn: now, quorum, missed, ..*self };
    }

    /// The interruptions until now, including a pause that the watching task has not noticed yet.
    #[must_use]
    pub fn missed(&self, now: Instant) -> Missed {
        let since_turn = now.saturating_duration_since(self.turn);
        if since_turn <= self.pause {
            return self.missed;
        }
        Missed { until: Some(now), time: self.missed.time + since_turn }
    }
}

#[cfg(test)]
#[path = "interruptions_tests.rs"]
mod tests;
