//! What happens again and again is one line with a count: a phone with a wrong password asks every few seconds, and whoever reads
//! the log looks for other things.

use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

/// How long a line stands for what follows.
const QUIET_FOR: Duration = Duration::from_secs(300);
/// Lines that are remembered; further kinds count as one, or strangers could make every line be written.
const KNOWN_MAX: usize = 4_096;

/// Pause between two searches of a full table for lines that are over.
const SWEEP_EVERY: Duration = Duration::from_secs(1);

/// Lines that were written lately.
#[derive(Debug, Default)]
pub(super) struct Repeated {
    known: HashMap<String, Known>,
    swept: Option<Instant>,
}

#[derive(Debug)]
struct Known {
    written: Instant,
    since: u64,
}

impl Repeated {
    /// True when this line is to be written now: with how many like it were not, since the last one was.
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
        self.known.insert(line, Known { written: now, since: 0 });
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
