//! Passes this node's lease to call control, which counts in `Instant`s. Those stop while the machine is suspended.

use tandem_callcontrol::io::Input;

use crate::cluster::liveness::{LeaseWatch, Moment, SleepDetector};

/// The inputs that must precede all others after a suspend: no earlier lease counts any more.
pub(super) fn after_sleep(
    sleeps: &mut SleepDetector,
    now: Moment,
    lease: &LeaseWatch,
) -> Vec<Input> {
    let Some(slept) = sleeps.check(now) else { return Vec::new() };
    tracing::warn!(?slept, "this machine slept");
    // A lease requested after the suspend is valid.
    [Input::Slept].into_iter().chain(current(now, lease)).collect()
}

/// The lease, while there is one.
pub(super) fn current(now: Moment, lease: &LeaseWatch) -> Option<Input> {
    let lease = lease.current()?;
    Some(Input::Lease { epoch: lease.epoch, until: lease.until(now)? })
}

#[cfg(test)]
mod tests {
    use std::{
        cell::Cell,
        collections::VecDeque,
        time::{Duration, Instant},
    };

    use tandem_callcontrol::{
        CallControl,
        io::{Grant, Note, Now, Output},
        settings::Settings,
    };
    use tandem_cluster::{
        calls::leg::Endpoint,
        ids::{Epoch, LegId, NodeId},
        node::RelayRecord,
        seal::ClusterKey,
    };
    use tandem_routing::time::ClusterTime;
    use tandem_sip::{auth::WallSeconds, prng::Prng};

    use super::*;
    use crate::cluster::liveness::ClockSource;

    const EPOCH: Epoch = Epoch(1);
    /// Virtual time goes on in such steps.
    const STEP: Duration = Duration::from_millis(10);
    /// How often call control gets its turn.
    const TURN_EVERY: Duration = Duration::from_millis(50);
    /// How long the leader takes to answer.
    const ANSWERS_AFTER: Duration = Duration::from_millis(30);

    /// Clocks that advance only on command, and can pause the process before a reading.
    struct FakeClocks {
        start: Instant,
        awake: Cell<Duration>,
        asleep: Cell<Duration>,
        /// Before which of the next readings, and for how long.
        pause: Cell<Option<(u32, Duration)>>,
    }

    impl FakeClocks {
        fn passes(&self, time: Duration) {
            self.awake.set(self.awake.get() + time);
        }

        fn reads(&self) {
            match self.pause.take() {
                Some((0, pause)) => self.passes(pause),
                Some((left, pause)) => self.pause.set(Some((left - 1, pause))),
                None => {}
            }
        }

        /// The true time.
        fn time(&self) -> Duration {
            self.awake.get() + self.asleep.get()
        }
    }

    impl ClockSource for FakeClocks {
        fn instant(&self) -> Instant {
            self.reads();
            self.start + self.awake.get()
        }

        fn uptime(&self) -> Duration {
            self.reads();
            self.time()
        }
    }

    /// A node that renews its lease and serves calls, in virtual time.
    struct Node {
        clocks: FakeClocks,
        length: Duration,
        lease: LeaseWatch,
        sleeps: SleepDetector,
        control: CallControl,
        /// Whether call control may act.
        acts: bool,
        slept: u32,
        renews_at: Duration,
        turns_at: Duration,
        /// Requests for the lease, and when they left.
        asked: VecDeque<(Moment, Duration)>,
        /// The end of the last lease that was granted, by true time.
        good_until: Duration,
    }

    impl Node {
        fn new(length: Duration) -> Self {
            let clocks = FakeClocks {
                start: Instant::now(),
                awake: Cell::default(),
                asleep: Cell::default(),
                pause: Cell::default(),
            };
            let mut node = Self {
                sleeps: SleepDetector::after(Moment::read(&clocks)),
                clocks,
                length,
                lease: LeaseWatch::default(),
                control: CallControl::new(settings(), Prng::from_number(1)),
                acts: false,
                slept: 0,
                renews_at: Duration::ZERO,
                turns_at: Duration::ZERO,
                asked: VecDeque::new(),
                good_until: Duration::ZERO,
            };
            let first_leg = LegId::default();
            node.handle(Input::Incarnation(Some(Grant {
                epoch: EPOCH,
                first_leg,
                leg_ids: 4_096,
            })));
            node
        }

        /// As the driver does.
        fn feed(&mut self, input: Input) {
            for input in after_sleep(&mut self.sleeps, Moment::read(&self.clocks), &self.lease) {
                self.slept += u32::from(matches!(input, Input::Slept));
                self.handle(input);
            }
            self.handle(input);
        }

        fn handle(&mut self, input: Input) {
            let now = Now {
                instant: self.clocks.start + self.clocks.awake.get(),
                cluster: ClusterTime(0),
                wall: WallSeconds(0),
            };
            self.control.handle(now, input);
            while let Some(output) = self.control.poll_output() {
                match output {
                    Output::Note(Note::Released) => self.acts = true,
                    Output::Note(Note::Held) => self.acts = false,
                    _ => {}
                }
            }
            assert!(!self.acts || self.clocks.time() < self.good_until, "it acts without a lease");
        }

        /// Advances time by one step and does what is due.
        fn goes_on(&mut self) {
            self.clocks.passes(STEP);
            if self.clocks.time() >= self.renews_at {
                self.renews_at = self.clocks.time() + self.length / 5;
                self.asked.push_back((Moment::read(&self.clocks), self.clocks.time()));
            }
            let now = self.clocks.time();
            while let Some((sent, left)) =
                self.asked.pop_front_if(|(_, left)| *left + ANSWERS_AFTER <= now)
            {
                self.lease.renewed(EPOCH, sent, self.length);
                self.good_until = left + self.length;
                if let Some(lease) = current(Moment::read(&self.clocks), &self.lease) {
                    self.feed(lease);
                }
            }
            if self.clocks.time() >= self.turns_at {
                self.turns_at = self.clocks.time() + TURN_EVERY;
                self.feed(Input::Timeout);
            }
        }

        /// Goes on until the pause is over and call control may act, for so long at most.
        fn acts_within(&mut self, most: Duration) {
            let mut acted = self.clocks.time();
            while !self.acts || self.clocks.pause.get().is_some() {
                self.goes_on();
                let now = self.clocks.time();
                if self.acts {
                    acted = now;
                }
                assert!(now - acted <= most, "no lease for {:?}, allowed: {most:?}", now - acted);
            }
        }

        /// The longest time from one renewal to the answer to the next one.
        fn one_renewal(&self) -> Duration {
            self.length / 5 + ANSWERS_AFTER + 2 * STEP
        }
    }

    fn settings() -> Settings {
        let endpoint = Endpoint { address: "192.0.2.1".into(), port: 7300 };
        Settings {
            node: NodeId(1),
            site: "lon".parse().expect("a name"),
            udp: "192.0.2.1:5060".parse().expect("an address"),
            tcp: None,
            public_udp: None,
            public_tcp: None,
            tls: None,
            public_tls: None,
            realm: "tandem".into(),
            digest: Vec::new(),
            cluster_key: ClusterKey::new([1; 32]),
            relay: RelayRecord {
                id: "lon-1".parse().expect("a name"),
                control: endpoint.clone(),
                link: endpoint,
            },
            numbers: tandem_numbers::Reader::default(),
            trunks: Vec::new(),
            session_timer: None,
            register_s_min: 60,
            rates: Default::default(),
            register_s_max: 3_600,
        }
    }

    fn ms(ms: u32) -> Duration {
        Duration::from_millis(ms.into())
    }

    /// Pauses the process between two readings of one of the next moments.
    fn pause(node: &Node, prng: &mut Prng) -> Duration {
        let pause = ms(1 + prng.below(500));
        // A moment is three readings.
        node.clocks.pause.set(Some((prng.below(8) * 3 + 1 + prng.below(2), pause)));
        pause
    }

    // Goal: a pause between two clock readings is never taken for a suspend. It costs the lease for at most its own
    // length plus one renewal.
    #[test]
    fn a_pause_is_no_sleep() {
        let mut prng = Prng::from_number(tandem_seed::seed());
        for length in [200, 1_000].map(ms) {
            let mut node = Node::new(length);
            node.acts_within(node.one_renewal());
            for _ in 0..5_000 {
                let pause = pause(&node, &mut prng);
                node.acts_within(pause + node.one_renewal());
            }
            assert_eq!(node.slept, 0);
        }
    }

    // Goal: a suspend ends the lease, and the next renewal restores it. This also holds after a pause between two
    // readings.
    #[test]
    fn a_sleep_ends_the_lease() {
        let mut prng = Prng::from_number(tandem_seed::seed());
        let mut node = Node::new(ms(1_000));
        for round in 1..=1_000 {
            if round % 2 == 0 {
                pause(&node, &mut prng);
            } else {
                // A request that was paused can hide a sleep of the pause's length, so its lease must be replaced first.
                let renewed_at = node.clocks.time() + node.one_renewal();
                while node.clocks.time() < renewed_at {
                    node.goes_on();
                }
            }
            node.acts_within(ms(500) + node.one_renewal());
            for _ in 0..prng.below(30) {
                node.goes_on();
            }
            let longest = [400, 5_000, 3_600_000][prng.below(3) as usize];
            node.clocks.asleep.set(node.clocks.asleep.get() + ms(50 + prng.below(longest)));
            node.feed(Input::Timeout);
            assert_eq!(node.slept, round);
            assert!(!node.acts || round % 2 == 0, "the lease is from before the sleep");
            node.acts_within(node.one_renewal());
        }
    }
}
