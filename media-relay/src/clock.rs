//! The relay's monotonic clock, handed to the pure code with every input.

use std::time::{Duration, Instant};

use rustix::time::{ClockId, clock_gettime};
use tandem_rtp::time::MonotonicTime;

/// Counts from the start of the host, so that the relay's next process can tell the age of an encrypted stream.
#[derive(Debug, Clone, Copy)]
pub struct RelayClock {
    origin: Instant,
    host_at_origin: MonotonicTime,
}

impl RelayClock {
    /// The clock of a relay that starts now.
    pub fn start() -> Self {
        let host = Duration::try_from(clock_gettime(ClockId::Monotonic)).unwrap_or_default();
        Self { origin: Instant::now(), host_at_origin: MonotonicTime::default().plus(host) }
    }

    /// The present moment.
    pub fn now(&self) -> MonotonicTime {
        self.host_at_origin.plus(self.origin.elapsed())
    }

    /// Time since the start.
    pub fn uptime(&self) -> Duration {
        self.origin.elapsed()
    }
}
