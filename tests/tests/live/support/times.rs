//! Keeps the speed of the machine out of a test's verdict.

use tandem_chaos::{check::found::STALL_MS_MAX, cluster::Timing, targets};

/// A lease that no stall of a busy machine uses up, with the elections that a node has by default.
///
/// While times are judged, the machine is quiet, and a test gets the timing for which its targets were set.
pub(crate) fn steady(when_judged: Timing) -> Timing {
    if targets::are_judged() {
        return when_judged;
    }
    Timing { lease_ms: Timing::LONG_LEASE.lease_ms, ..Timing::BETWEEN_CITIES }
}

/// Prints a pause beside its target, which it must meet only while times are judged.
///
/// It always fails if the pause is longer than a stall explains. With a target below a second, that includes a wait for
/// the lease of [`steady`].
#[track_caller]
pub(crate) fn check_pause(what: &str, pause_ms: u64, target_ms: u64) {
    targets::check_ms(what, pause_ms, target_ms).unwrap();
    assert!(pause_ms <= target_ms + STALL_MS_MAX, "{what}: no busy machine explains {pause_ms} ms");
}
