//! This node's lease: how long it may act without hearing from a quorum.
//!
//! The node counts its lease from when it sent a request that the leader answered after proving its quorum. The leader
//! counts from receipt, so a lease never ends later at the node than the leader believes. Clocks alone cannot fence a
//! node (a paused machine resumes late), so every SIP send checks [`Lease::is_valid`] first, and resources also refuse
//! lower epochs.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::SeqCst},
    },
    time::{Duration, Instant},
};

use tandem_cluster::ids::Epoch;
use tokio::sync::watch;

use super::boot_clock::Moment;

/// What a node knows of its own lease.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Lease {
    /// The epoch that holds it.
    pub epoch: Epoch,
    /// When it was requested; it runs from then.
    sent: Moment,
    length: Duration,
}

impl Lease {
    /// True while the node may act.
    #[must_use]
    pub fn is_valid(&self, now: Moment) -> bool {
        self.until(now).is_some()
    }

    /// True while it lasts, and for `grace` after that.
    #[must_use]
    pub fn is_recent(&self, now: Moment, grace: Duration) -> bool {
        now.since(self.sent) < self.length + grace
    }

    /// Until when the node may act if the machine does not sleep; `None` when that is over.
    #[must_use]
    pub fn until(&self, now: Moment) -> Option<Instant> {
        // Some machines measure a suspend in whole seconds, which is too coarse to trust a lease from before it.
        let is_awake = now.slept_since(self.sent).is_none();
        let left = self.length.saturating_sub(now.since(self.sent));
        (is_awake && !left.is_zero()).then(|| now.instant_after(left))
    }

    /// True when this lease has a later epoch, or the same epoch and a later request.
    fn replaces(&self, other: &Self) -> bool {
        self.epoch > other.epoch
            || (self.epoch == other.epoch && !self.sent.since(other.sent).is_zero())
    }
}

/// The lease as it is renewed.
#[derive(Debug, Clone)]
pub struct LeaseWatch {
    lease: watch::Sender<Option<Lease>>,
    is_given_up: Arc<AtomicBool>,
}

impl Default for LeaseWatch {
    fn default() -> Self {
        Self { lease: watch::Sender::new(None), is_given_up: Arc::default() }
    }
}

impl LeaseWatch {
    /// Follows the lease.
    #[must_use]
    pub fn subscribe(&self) -> watch::Receiver<Option<Lease>> {
        self.lease.subscribe()
    }

    /// The lease that was granted last; it may have run out.
    #[must_use]
    pub fn current(&self) -> Option<Lease> {
        *self.lease.borrow()
    }

    /// True while this node may act.
    #[must_use]
    pub fn is_held(&self) -> bool {
        self.current().is_some_and(|lease| lease.is_valid(Moment::now()))
    }

    /// Records that a request sent at `sent` was granted; the lease runs from then.
    pub fn renewed(&self, epoch: Epoch, sent: Moment, length: Duration) {
        let renewed = Lease { epoch, sent, length };
        self.lease.send_if_modified(|lease| {
            let newer = !self.is_given_up() && lease.is_none_or(|lease| renewed.replaces(&lease));
            if newer {
                *lease = Some(renewed);
            }
            newer
        });
    }

    /// Drops the lease for good, because the node stops.
    pub(crate) fn give_up(&self) {
        self.is_given_up.store(true, SeqCst);
        self.ended();
    }

    pub(crate) fn is_given_up(&self) -> bool {
        self.is_given_up.load(SeqCst)
    }

    /// Drops the lease because its epoch has ended.
    pub fn ended(&self) {
        self.lease.send_replace(None);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::liveness::ClockSource;

    /// A machine that has been awake, and slept, for so many milliseconds since the first value.
    struct At(Instant, u64, u64);

    impl ClockSource for At {
        fn instant(&self) -> Instant {
            self.0 + Duration::from_millis(self.1)
        }

        fn uptime(&self) -> Duration {
            Duration::from_millis(self.1 + self.2)
        }
    }

    // Goal: a lease runs from the sending of its request, and a late answer changes nothing. A later epoch's lease
    // always replaces the old one. A suspend ends a lease.
    #[test]
    fn leases_run_from_their_sending() {
        let (watch, start, length) =
            (LeaseWatch::default(), Instant::now(), Duration::from_millis(1_000));
        let at = |ms| Moment::read(&At(start, ms, 0));
        let until = |now| watch.current().and_then(|lease: Lease| lease.until(now));
        assert_eq!(until(at(0)), None);
        watch.renewed(Epoch(1), at(500), length);
        watch.renewed(Epoch(1), at(100), length);
        assert_eq!(until(at(600)), Some(start + Duration::from_millis(1_500)));
        assert!(until(at(1_499)).is_some() && until(at(1_500)).is_none());
        watch.renewed(Epoch(2), at(300), length);
        assert_eq!(until(at(600)), Some(start + Duration::from_millis(1_300)));
        watch.renewed(Epoch(1), at(900), length);
        assert_eq!(watch.current().map(|lease| lease.epoch), Some(Epoch(2)));

        let woken = |ms| Moment::read(&At(start, ms, 100));
        assert_eq!(until(woken(400)), None, "the machine slept");
        watch.renewed(Epoch(2), woken(400), length);
        assert_eq!(until(woken(450)), Some(start + Duration::from_millis(1_400)), "asked since");
        watch.ended();
        assert_eq!(watch.current(), None);
        watch.give_up();
        watch.renewed(Epoch(3), woken(500), length);
        assert_eq!(watch.current(), None, "a node that stops takes no late grant");
    }
}
