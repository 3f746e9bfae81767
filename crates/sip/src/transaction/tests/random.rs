//! Random histories of two layers over a bad network: every transaction ends (S1), tables and timers
//! agree at each step, one seed gives one history.

use super::*;
use std::collections::BTreeSet;

/// Two nodes that send each other requests over a network that loses, doubles and delays.
struct World {
    sides: [Side; 2],
    /// Messages under way: when they arrive, to whom, and what.
    network: Vec<(Instant, usize, Transmit)>,
    random: Prng,
    loss_percent: u32,
    open_invites: Vec<(usize, ClientTx)>,
    open_requests: Vec<(usize, ServerTx)>,
    /// Requests whose end the core has not been told.
    without_outcome: BTreeSet<(usize, ClientTx)>,
    log: Vec<String>,
}

impl World {
    fn new(seed: u64, loss_percent: u32) -> Self {
        let mut sides = [Side::new(Transport::Udp), Side::new(Transport::Udp)];
        sides[1].now = sides[0].now;
        let (local, remote) = (sides[0].flow.local, sides[0].flow.remote);
        sides[1].flow = Flow::udp(remote, local);
        Self {
            sides,
            network: Vec::new(),
            random: Prng::from_number(seed),
            loss_percent,
            open_invites: Vec::new(),
            open_requests: Vec::new(),
            without_outcome: BTreeSet::new(),
            log: Vec::new(),
        }
    }

    fn act(&mut self) {
        let who = self.random.below(2) as usize;
        match self.random.below(10) {
            0..=2 => self.send(who, Method::Invite),
            3..=4 => self.send(who, Method::Options),
            5..=7 => self.answer_one(),
            8 => self.cancel_one(),
            _ => {
                let gate = if self.random.below(3) == 0 { Gate::Held } else { Gate::Open };
                self.sides[who].layer.originate_gate(gate);
            }
        }
        self.collect();
        let wait_ms = self.random.below(3_000);
        self.step(Duration::from_millis(u64::from(wait_ms)));
    }

    fn send(&mut self, who: usize, method: Method) {
        let mut request = request(method.clone());
        request.from.set_tag(self.random.token());
        let tx = self.sides[who].send(request);
        self.without_outcome.insert((who, tx));
        if method == Method::Invite {
            self.open_invites.push((who, tx));
        }
    }

    fn answer_one(&mut self) {
        let Some(index) = self.pick(self.open_requests.len()) else { return };
        let (who, tx) = self.open_requests[index];
        let status = [StatusCode::RINGING, StatusCode::OK, StatusCode::BUSY_HERE]
            [self.random.below(3) as usize];
        // The peer may have given up: then there is nothing to answer, and the layer says so.
        if self.sides[who].respond(tx, status).is_err() || status.is_final() {
            self.open_requests.swap_remove(index);
        }
    }

    fn cancel_one(&mut self) {
        let Some(index) = self.pick(self.open_invites.len()) else { return };
        let (who, tx) = self.open_invites.swap_remove(index);
        let side = &mut self.sides[who];
        let outcome = side.layer.cancel(side.now, tx, &[]);
        self.log.push(format!("cancel {outcome:?}"));
        self.sides[who].drain();
    }

    fn pick(&mut self, len: usize) -> Option<usize> {
        u32::try_from(len).ok().filter(|len| *len > 0).map(|len| self.random.below(len) as usize)
    }

    /// Moves outputs into the network and the log.
    fn collect(&mut self) {
        for who in 0..2 {
            self.sides[who].drain();
            for event in std::mem::take(&mut self.sides[who].events) {
                self.log.push(format!("{who} {}", event_name(&event)));
                self.note(who, &event);
            }
            for transmit in std::mem::take(&mut self.sides[who].sent) {
                self.log.push(format!("{who} sends {}", name(&parse(&transmit))));
                for _ in 0..1 + self.random.below(5) / 4 {
                    if self.random.below(100) >= self.loss_percent {
                        let delay = Duration::from_millis(u64::from(self.random.below(300)));
                        let arrival = self.sides[who].now + delay;
                        self.network.push((arrival, 1 - who, transmit.clone()));
                    }
                }
            }
        }
    }

    fn note(&mut self, who: usize, event: &Event) {
        match event {
            Event::Request { server_tx, .. } => self.open_requests.push((who, *server_tx)),
            Event::Response { client_tx, response, .. } if response.status.is_final() => {
                self.without_outcome.remove(&(who, *client_tx));
            }
            Event::Timeout { client_tx, .. } | Event::TransportFailed { client_tx, .. } => {
                self.without_outcome.remove(&(who, *client_tx));
            }
            _ => {}
        }
    }

    /// Lets time pass, event by event.
    fn step(&mut self, wait: Duration) {
        let end = self.sides[0].now + wait;
        loop {
            let timers = self.sides.iter().filter_map(|side| side.layer.poll_timeout());
            let arrivals = self.network.iter().map(|(arrival, ..)| *arrival);
            let Some(next) = timers.chain(arrivals).min().filter(|next| *next <= end) else {
                break;
            };
            for side in &mut self.sides {
                side.now = side.now.max(next);
                side.layer.handle_timeout(side.now);
            }
            let now = self.sides[0].now;
            let mut waiting = Vec::new();
            for (arrival, to, transmit) in std::mem::take(&mut self.network) {
                if arrival <= now {
                    let message = parse(&transmit);
                    self.sides[to].receive(message);
                } else {
                    waiting.push((arrival, to, transmit));
                }
            }
            self.network = waiting;
            self.collect();
        }
        for side in &mut self.sides {
            side.now = end;
        }
    }
}

fn history(seed: u64, loss_percent: u32) -> (World, usize) {
    let mut world = World::new(seed, loss_percent);
    for _ in 0..60 {
        world.act();
    }
    let opened = world.log.iter().filter(|line| line.contains("request")).count();
    for side in &mut world.sides {
        side.layer.originate_gate(Gate::Open);
    }
    world.collect();
    // The longest chain of timers: an unanswered INVITE waits for the core for an hour.
    world.step(Duration::from_secs(4_000));
    (world, opened)
}

// Goal: whatever is lost, doubled, delayed, cancelled or held back, every transaction ends, the core is
// told how, and no timer is left (S1). The failing seed is in the message.
#[test]
fn everything_ends() {
    let mut thin = 0;
    for seed in tandem_seed::seeds(150) {
        let loss_percent = [0, 20, 60][seed as usize % 3];
        let (world, opened) = history(seed, loss_percent);
        thin += usize::from(opened <= 5);
        for side in &world.sides {
            let left = (
                side.layer.client_transactions(),
                side.layer.server_transactions(),
                side.layer.running_timers(),
            );
            assert_eq!(left, (0, 0, 0), "seed {seed} loss {loss_percent}");
        }
        assert!(world.without_outcome.is_empty(), "seed {seed}: the core was not told every end");
    }
    assert!(thin < 15, "{thin} of 150 histories are too thin to show anything");
}

// Goal: one seed gives one history, so that a failure can be replayed.
#[test]
fn histories_replay() {
    assert_eq!(history(42, 20).0.log, history(42, 20).0.log);
}
