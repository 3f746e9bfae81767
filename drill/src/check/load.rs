//! How busy the machine was during a run, which says what its times are worth.

use serde::Serialize;

use super::Evidence;

/// The phones send a packet every 20 ms, as relays do, and stall for the same reasons.
const STALLED_PERMILLE_MAX: u64 = 10;
const WAIT_PERCENT_MAX: u64 = 40;

/// Two measurements of the machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Load {
    /// The share of the callers' time in which the phones' own process should have run and did not.
    pub phones_stalled_permille: u64,
    /// See [`Evidence::processor_wait_percent`].
    pub processor_wait_percent: Option<u64>,
}

impl Load {
    pub(super) fn of(evidence: &Evidence) -> Self {
        let (mut stalled_us, mut lasted_ms) = (0_u64, 0);
        for report in evidence.callers.iter().map(|caller| &caller.report) {
            stalled_us += report.media.own_stall_us;
            lasted_ms += report.ended_us.unwrap_or(evidence.ended_us).ms_since(report.started_us);
        }
        Self {
            phones_stalled_permille: stalled_us / lasted_ms.max(1),
            processor_wait_percent: evidence.processor_wait_percent,
        }
    }

    /// True when processes waited so much that the machine can explain a missed target.
    #[must_use]
    pub fn is_busy(self) -> bool {
        self.phones_stalled_permille > STALLED_PERMILLE_MAX
            || self.processor_wait_percent.is_some_and(|percent| percent > WAIT_PERCENT_MAX)
    }
}
