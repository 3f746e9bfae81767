//! Folds repeated log lines into one line with a count. A phone with a wrong password retries every few seconds, and
//! would hide everything else in the log.

use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

/// How long repetitions of a line are suppressed.
const QUIET_FOR: Duration = Duration::from_secs(300);
/// Distinct lines that are remembered. Further ones count as one kind, so that untrusted senders cannot flood the log.
const KNOWN_MAX: usize = 4_096;

/// Pause between two sweeps of a full table for expired lines.
const SWEEP_EVERY: Duration = Duration::from_secs(1);

/// Lines that were written lately.
#[derive(Debug, Default)]
pub(super) struct Repeated {
    known: HashMap<String, LastWritten>,
    swept: Option<Instant>,
}

#[derive(Debug)]
struct LastWritten {
    written: Instant,
    since: u64,
}

impl Repeated {
    /// `Some` when this line should be written now, with the number of repetitions suppressed since it was last
    /// written.
    pub(super) fn is_due(&mut self, now: Instant, mut line: String) -> Option<u64> {
        if !self.known.contains_key(&line) && !self.has_room(now) {
            line.clear();
        }
        if let Some(known) = self.known.get_mut(&line) {
            if now.saturating_duration_since(known.written) < QUIET_FOR {
                known.since += 1;
                return None;
            }
            let since = std::mem::take(&mut known.since);
            known.written = now;
            return Some(since);
        }
        self.known.insert(line, LastWritten { written: now, since: 0 });
        Some(0)
    }

    fn has_room(&mut self, now: Instant) -> bool {
        if self.known.len() >= KNOWN_MAX
            && self.swept.is_none_or(|swept| now >= swept + SWEEP_EVERY)
        {
            self.swept = Some(now);
            self.known.retain(|_, known| now.saturating_duration_since(known.written) < QUIET_FOR);
        }
        self.known.len() < KNOWN_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: the first of its kind is written at once, what follows is counted, and beyond the limit of the table
    // all further kinds are one.
    #[test]
    fn repetitions_are_counted() {
        let (start, mut repeated) = (Instant::now(), Repeated::default());
        let mut at = |after: Duration, line: &str| repeated.is_due(start + after, line.to_owned());
        assert_eq!(at(Duration::ZERO, "amy"), Some(0));
        assert_eq!(at(Duration::ZERO, "bob"), Some(0));
        assert_eq!(at(QUIET_FOR / 2, "amy"), None);
        assert_eq!(at(QUIET_FOR - Duration::from_millis(1), "amy"), None);
        assert_eq!(at(QUIET_FOR, "amy"), Some(2));
        assert_eq!(at(QUIET_FOR, "amy"), None);
        let written = (0..3 * KNOWN_MAX).filter(|line| at(QUIET_FOR, &line.to_string()).is_some());
        assert_eq!(written.count(), KNOWN_MAX);
        assert_eq!(at(2 * QUIET_FOR, "later"), Some(0));
        assert_eq!(repeated.known.len(), 1);
    }
}
