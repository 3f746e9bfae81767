//! The pace of a predictive campaign. It only decides how much of the limit's allowance is used: apply keeps the limit.
//!
//! Each ringing call will be answered with a chance that follows from its age, and each busy agent will soon be free with a chance
//! that follows from the length of their talk. The difference of the two sums is the demand for agents, and is about normal. One
//! more call is dialled while its chance of finding no agent is small.

use serde::{Deserialize, Serialize};
use tandem_routing::time::Millis;

use super::{attempt::AttemptResult, stored::Record};

/// An agent who is free within this time is there for a call that is dialled now.
pub const HORIZON: Millis = Millis(8_000);
const RING_BIN_MS: u64 = 1_000;
const TALK_BIN_MS: u64 = 4_000;
/// The last bin takes all that is longer.
const BINS_MAX: usize = 150;
/// Counts are halved at this sum, so that old calls fade.
const SAMPLES_MAX: u64 = 4_000;
/// The answer rate follows about so many of the latest calls.
const RATE_CALLS: u32 = 100;
const WHOLE_PPM: u32 = 1_000_000;
/// Few talks of one length say little, so their mean counts for so many more.
const PRIOR_TALKS: f64 = 20.0;
/// The chance of finding no agent that a call may have, when the allowance is used up and when it is ample.
const RISK_MIN: f64 = 0.08;
const RISK_MAX: f64 = 0.2;
/// The allowance that is ample, beyond the calls that are at risk.
const AMPLE_CALLS: f64 = 15.0;

/// How many times have fallen into each bin.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
struct Histogram(Vec<u16>);

impl Histogram {
    fn add(&mut self, bin: u64) {
        let bin = (bin as usize).min(BINS_MAX - 1);
        self.0.resize(self.0.len().max(bin + 1), 0);
        self.0[bin] += 1;
        if self.0.iter().map(|count| u64::from(*count)).sum::<u64>() >= SAMPLES_MAX {
            self.0.iter_mut().for_each(|count| *count /= 2);
        }
    }

    /// How many are beyond this place, which may lie within a bin.
    fn beyond(&self, place: f64) -> f64 {
        let share = |bin: u32| (f64::from(bin) + 1.0 - place).clamp(0.0, 1.0);
        (0..).zip(&self.0).map(|(bin, count)| f64::from(*count) * share(bin)).sum()
    }

    /// The share that is beyond this place. It is 1 without any count, and never 0.
    fn share_beyond(&self, place: f64) -> f64 {
        (self.beyond(place) + 0.5) / (self.beyond(0.0) + 0.5)
    }
}

/// What a campaign has learned from its calls. It is in the state, so that a new leader goes on at the same pace.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Learned {
    answered_ppm: u32,
    answered_after: Histogram,
    failed_after: Histogram,
    talks: Histogram,
}

impl Default for Learned {
    fn default() -> Self {
        let none = Histogram::default;
        Self {
            answered_ppm: WHOLE_PPM / 2,
            answered_after: none(),
            failed_after: none(),
            talks: none(),
        }
    }
}

impl Learned {
    /// Call this at the answer, so that a rising rate shows at once.
    pub(super) fn learn_answer(&mut self, rang: Millis) {
        self.answered_ppm += (WHOLE_PPM - self.answered_ppm) / RATE_CALLS;
        self.answered_after.add(rang.0 / RING_BIN_MS);
    }

    pub(super) fn learn(&mut self, record: &Record) {
        if record.contact.is_some() {
            self.talks.add(record.lasted.0 / TALK_BIN_MS);
        } else if matches!(
            record.result,
            AttemptResult::Busy
                | AttemptResult::NotAnswered
                | AttemptResult::WrongNumber
                | AttemptResult::Unwanted
        ) {
            self.answered_ppm -= self.answered_ppm / RATE_CALLS;
            self.failed_after.add(record.rang.0 / RING_BIN_MS);
        }
    }

    #[must_use]
    pub fn answer_rate(&self) -> f64 {
        f64::from(self.answered_ppm) / f64::from(WHOLE_PPM)
    }

    /// `None` before the first conversation has ended.
    #[must_use]
    pub fn mean_talk(&self) -> Option<Millis> {
        let middles = (0..)
            .zip(&self.talks.0)
            .map(|(bin, count)| (bin * TALK_BIN_MS + TALK_BIN_MS / 2) * u64::from(*count));
        middles
            .sum::<u64>()
            .checked_div(self.talks.0.iter().map(|count| u64::from(*count)).sum())
            .map(Millis)
    }

    /// The chance that a call which has rung so long will be answered.
    #[must_use]
    pub fn chance_of_answer(&self, rang: Millis) -> f64 {
        let place = rang.0 as f64 / RING_BIN_MS as f64;
        let answers = self.answer_rate() * self.answered_after.share_beyond(place);
        answers / (answers + (1.0 - self.answer_rate()) * self.failed_after.share_beyond(place))
    }

    /// The chance that a conversation of this length ends within a time.
    #[must_use]
    pub fn chance_of_end(&self, talked: Millis, within: Millis) -> f64 {
        let Some(mean) = self.mean_talk() else { return 0.0 };
        let usual = within.0 as f64 / (mean.0 + within.0) as f64;
        let [from, to] = [talked, talked + within].map(|time| time.0 as f64 / TALK_BIN_MS as f64);
        if to >= (BINS_MAX - 1) as f64 {
            return usual;
        }
        let longer = self.talks.beyond(from);
        (longer - self.talks.beyond(to) + PRIOR_TALKS * usual) / (longer + PRIOR_TALKS)
    }
}

/// How many agents the ringing calls will need, beyond those who will have come free.
#[derive(Debug, Clone, Copy, Default)]
pub struct Demand {
    mean: f64,
    variance: f64,
}

impl Demand {
    pub fn add_call(&mut self, chance_of_answer: f64) {
        self.mean += chance_of_answer;
        self.variance += chance_of_answer * (1.0 - chance_of_answer);
    }

    pub fn add_agent(&mut self, chance_to_be_free: f64) {
        self.mean -= chance_to_be_free;
        self.variance += chance_to_be_free * (1.0 - chance_to_be_free);
    }

    /// True when one more call, should it be answered, is likely enough to find one of so many agents or a later one.
    #[must_use]
    pub fn leaves_room(&self, free_agents: i64, allowance: i64) -> bool {
        let risk =
            RISK_MIN + (RISK_MAX - RISK_MIN) * (allowance as f64 / AMPLE_CALLS).clamp(0.0, 1.0);
        let deviations = (free_agents as f64 - 0.5 - self.mean) / (self.variance + 1e-6).sqrt();
        // The logistic function with this factor is within 0.01 of the normal distribution.
        1.0 / (1.0 + (1.702 * deviations).exp()) <= risk
    }
}
