//! Erlang A and C: one queue with equal agents, whose callers come at random and hang up after an exponential time.
//!
//! The formulas are those of the offered wait (Zeltyn and Mandelbaum, "Call centers with impatient customers", 2005). That is
//! the time after which an agent would answer a caller who never hung up. With λ arrivals, nμ ends of talk and θ hang-ups a
//! second, its density at x is in proportion to f(x) = exp(λ(1 − e^(−θx))/θ − nμx). Without hang-ups this is Erlang C.

/// What comes, and how it behaves.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Load {
    pub contacts_per_s: f64,
    pub handling_s: f64,
    /// The mean time after which a waiting caller hangs up. `None`: nobody does.
    pub patience_s: Option<f64>,
    /// A caller who waits no longer is answered in time.
    pub within_s: f64,
}

/// Shares of all callers.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Service {
    pub in_time: f64,
    pub waiting: f64,
    pub abandoned: f64,
}

impl Load {
    /// The agents whom it would keep busy all the time.
    #[must_use]
    pub fn erlangs(&self) -> f64 {
        self.contacts_per_s * self.handling_s
    }

    #[must_use]
    pub fn service(&self, agents: u32) -> Service {
        let (erlangs, comes, within) = (self.erlangs(), self.contacts_per_s, self.within_s);
        let ends = f64::from(agents) / self.handling_s;
        if agents == 0 || self.patience_s.is_none() && comes >= ends {
            let abandoned = f64::from(u8::from(self.patience_s.is_some()));
            return Service { in_time: 0.0, waiting: 1.0, abandoned };
        }
        if comes <= 0.0 {
            return Service { in_time: 1.0, waiting: 0.0, abandoned: 0.0 };
        }
        // Erlang B for one agent fewer.
        let blocked = (1..agents).fold(1.0, |b, n| erlangs * b / (f64::from(n) + erlangs * b));
        // The logarithms of f at the target, and of its integrals from 0 and from the target on.
        let (at_target, whole, beyond) = match self.patience_s {
            None => {
                let (at_target, whole) = ((comes - ends) * within, -(ends - comes).ln());
                (at_target, whole, at_target + whole)
            }
            Some(patience) => {
                let stay = (-within / patience).exp();
                let at_target = comes * patience * (1.0 - stay) - ends * within;
                let beyond = at_target + ln_integral(comes * stay, ends, 1.0 / patience);
                (at_target, ln_integral(comes, ends, 1.0 / patience), beyond)
            }
        };
        // In overload the integrals are too large for a float, so all terms are divided by the larger of 1 and the whole.
        let scale = whole.max(0.0);
        let [one, at_target, whole, beyond] =
            [0.0, at_target, whole, beyond].map(|ln: f64| (ln - scale).exp());
        let all = one + blocked * comes * whole;
        let share = |part: f64| (part / all).clamp(0.0, 1.0);
        let gives_up = if self.patience_s.is_some() { one + (comes - ends) * whole } else { 0.0 };
        Service {
            in_time: share(one + blocked * (at_target - one + ends * (whole - beyond))),
            waiting: share(blocked * comes * whole),
            abandoned: share(blocked * gives_up),
        }
    }

    /// The fewest agents who answer this share in time.
    #[must_use]
    pub fn agents_for(&self, share: f64) -> u32 {
        if self.contacts_per_s <= 0.0 {
            return 0;
        }
        let is_enough = |agents| self.service(agents).in_time >= share.min(0.999_999);
        // Fewer could not even do that share of the work.
        let mut too_few = ((self.erlangs() * share).ceil() as u32).saturating_sub(1);
        let mut step = 1 + self.erlangs().sqrt() as u32;
        while !is_enough(too_few + step) {
            too_few += step;
            step *= 2;
        }
        let mut enough = too_few + step;
        while enough - too_few > 1 {
            let middle = too_few.midpoint(enough);
            if is_enough(middle) { enough = middle } else { too_few = middle }
        }
        enough
    }
}

/// The logarithm of the integral of f, by the series Σ λ^j / ((nμ)(nμ + θ)…(nμ + jθ)).
fn ln_integral(comes: f64, ends: f64, gives_up: f64) -> f64 {
    const LARGE: f64 = 1e100;
    let (mut term, mut sum, mut ln_factor, mut leave) = (1.0, 1.0, -ends.ln(), ends);
    while term > sum * 1e-16 {
        leave += gives_up;
        term *= comes / leave;
        sum += term;
        if sum > LARGE {
            term /= LARGE;
            sum /= LARGE;
            ln_factor += LARGE.ln();
        }
    }
    ln_factor + sum.ln()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The same by another way: the chain of the line's length, and for each place in it the caller's fate, step by step.
    fn by_markov_chain(load: &Load, agents: usize) -> Service {
        const PLACES: usize = 600;
        let (gives_up, ends) = (load.patience_s.map_or(0.0, f64::recip), 1.0 / load.handling_s);
        let mut chances = vec![1.0];
        for present in 1..agents + PLACES {
            let leave = present.min(agents) as f64 * ends
                + present.saturating_sub(agents) as f64 * gives_up;
            chances.push(chances[present - 1] * load.contacts_per_s / leave);
        }
        let sum: f64 = chances.iter().sum();
        let mut ahead: Vec<f64> = chances[agents..].iter().map(|chance| chance / sum).collect();
        let (waiting, all_end) = (ahead.iter().sum::<f64>(), agents as f64 * ends);
        let answered = |(before, chance): (usize, &f64)| {
            chance * all_end / (all_end + (before + 1) as f64 * gives_up)
        };
        let abandoned = waiting - ahead.iter().enumerate().map(answered).sum::<f64>();
        let (mut in_time, step) = (1.0 - waiting, load.within_s / 4_000.0);
        for _ in 0..4_000 {
            in_time += ahead[0] * all_end * step;
            for before in 0..PLACES - 1 {
                let moves_up = ahead[before + 1] * (all_end + (before + 1) as f64 * gives_up);
                let leaves = ahead[before] * (all_end + (before + 1) as f64 * gives_up);
                ahead[before] += (moves_up - leaves) * step;
            }
        }
        Service { in_time, waiting, abandoned }
    }

    // Goal: Erlang A and C agree with a calculation that shares no formula with them, also in overload.
    #[test]
    fn another_way_agrees() {
        for (erlangs, agents, patience_s) in [
            (0.7, 1, None),
            (10.0, 14, None),
            (48.0, 52, None),
            (0.7, 1, Some(30.0)),
            (10.0, 11, Some(120.0)),
            (100.0, 90, Some(60.0)),
            (30.0, 10, Some(300.0)),
        ] {
            let contacts_per_s = erlangs / 180.0;
            let load = Load { contacts_per_s, handling_s: 180.0, patience_s, within_s: 20.0 };
            let (ours, other) = (load.service(agents), by_markov_chain(&load, agents as usize));
            let shares = |it: Service| [it.in_time, it.waiting, it.abandoned];
            for (ours, other) in shares(ours).into_iter().zip(shares(other)) {
                assert!((ours - other).abs() < 5e-4, "{load:?} {agents}: {ours} {other}");
            }
        }
    }

    // Goal: the need is the fewest agents who meet the target, for loads whose terms would overflow too.
    #[test]
    fn as_many_as_needed() {
        for erlangs in [0.01, 1.0, 10.0, 5_000.0] {
            for patience_s in [None, Some(1.0), Some(3_600.0)] {
                let contacts_per_s = erlangs / 300.0;
                let load = Load { contacts_per_s, handling_s: 300.0, patience_s, within_s: 20.0 };
                let need = load.agents_for(0.8);
                let [fewer, enough] = [need - 1, need].map(|agents| load.service(agents).in_time);
                assert!(fewer < 0.8 && enough >= 0.8, "{load:?}: {need} {fewer} {enough}");
                assert!(load.service(1).in_time.is_finite());
            }
        }
    }
}
