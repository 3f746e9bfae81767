//! Limits of how often somebody may do something.

use std::{
    collections::HashMap,
    hash::Hash,
    time::{Duration, Instant},
};

use parking_lot::Mutex;

/// Keys that one limit remembers. Beyond that, those that have used least are forgotten.
const KEYS_MAX: usize = 100_000;

/// Lets each key have a burst at once, and then one more after each period.
#[derive(Debug)]
pub(crate) struct Rate<K> {
    burst: u32,
    period: Duration,
    /// When each key has its whole burst again.
    rested: Mutex<HashMap<K, Instant>>,
}

impl<K: Eq + Hash> Rate<K> {
    pub(crate) fn new(burst: u32, period: Duration) -> Self {
        Self { burst, period, rested: Mutex::default() }
    }

    /// Takes one turn, or says how long it is until there is one.
    pub(crate) fn take(&self, key: K, now: Instant) -> Result<(), Duration> {
        let mut all = self.rested.lock();
        let mut forgotten = Duration::ZERO;
        if all.len() >= KEYS_MAX {
            while all.len() > KEYS_MAX / 2 {
                all.retain(|_, rested| *rested > now + forgotten);
                forgotten = self.period.max(forgotten * 2);
            }
        }
        let rested = all.entry(key).or_insert(now);
        let used = rested.saturating_duration_since(now) + self.period;
        match used.checked_sub(self.period * self.burst) {
            Some(wait) if !wait.is_zero() => Err(wait),
            _ => {
                *rested = now + used;
                Ok(())
            }
        }
    }

    /// A turn that was taken does not count.
    pub(crate) fn give_back(&self, key: &K) {
        if let Some(rested) = self.rested.lock().get_mut(key) {
            *rested = rested.checked_sub(self.period).unwrap_or(*rested);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: a key gets its burst and then one turn a period, refusals cost nothing, and a flood of other keys does not
    // make the limit forget who has used most.
    #[test]
    fn a_burst_and_then_one_a_period() {
        let (rate, now) = (Rate::new(3, Duration::from_secs(10)), Instant::now());
        let at = |seconds| now + Duration::from_secs(seconds);
        assert!((0..3).all(|_| rate.take(0, now).is_ok()));
        assert_eq!(rate.take(0, at(1)), Err(Duration::from_secs(9)));
        assert_eq!((rate.take(0, at(10)), rate.take(0, at(10)).is_err()), (Ok(()), true));
        rate.give_back(&0);
        assert_eq!(rate.take(0, at(10)), Ok(()));
        assert!((1..2 * KEYS_MAX).all(|key| rate.take(key, at(10)).is_ok()));
        assert!(rate.take(0, at(10)).is_err() && rate.rested.lock().len() <= KEYS_MAX);
    }
}
