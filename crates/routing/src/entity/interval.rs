//! Statistics per quarter of an hour. The code that decides an event also counts it, so it counts exactly
//! once (invariant T1).
//!
//! An event counts in the interval in which it was decided; an agent's time counts in the intervals in which
//! it passed. Rows hold only sums, so intervals can be added up. Rates and means are computed on request (for
//! example [`QueueInterval::service_level_ppm`]).

use serde::{Deserialize, Serialize};

use super::{EndReason, WorkState};
use crate::{
    ids::{AgentId, QueueId, SiteId, TenantId},
    limits::{INTERVAL_MS, SHORT_ABANDON_MS},
    time::{ClusterTime, Millis},
};

/// The beginning of the interval that a time is in.
#[must_use]
pub fn interval_of(now: ClusterTime) -> ClusterTime {
    ClusterTime(now.0 - now.0 % INTERVAL_MS)
}

/// One agent's breaks of one reason in one interval, while they were in one team.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct BreakInterval {
    /// When it began.
    pub start: ClusterTime,
    pub tenant: TenantId,
    /// The reason, the agent and their team, if any: `lunch/amy/north`. No name has a slash.
    pub name: String,
    pub time: Millis,
    /// The part of `time`, or of a break that still runs, that passed before the agent joined this team.
    pub in_other_teams: Millis,
}

/// One queue in one interval.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct QueueInterval {
    /// When it began.
    pub start: ClusterTime,
    pub queue: QueueId,
    pub tenant: TenantId,
    /// Contacts that came into the queue.
    pub offered: u32,
    /// Contacts that an agent took.
    pub answered: u32,
    /// Answered contacts that waited no longer than the queue's target.
    pub answered_in_time: u32,
    /// Callers who hung up while they waited.
    pub abandoned: u32,
    /// Abandoned contacts that waited no longer than the queue's target.
    pub abandoned_in_time: u32,
    /// Abandoned contacts that waited no longer than five seconds.
    pub abandoned_short: u32,
    /// Contacts that ended while they waited for another reason: the longest wait, a late exit key, an operator, a loss.
    /// A caller who has asked late for a callback counts here too, beside `called_back`.
    pub ended_waiting: u32,
    /// Callers whom the log took in too late: they had left. They count as offered too.
    pub turned_away: u32,
    /// Waits of those who were answered, added up.
    pub wait_answered: Millis,
    /// Waits of those who abandoned, added up.
    pub wait_abandoned: Millis,
    /// The longest wait of those who were answered.
    pub wait_max: Millis,
    /// Conversations that ended.
    pub handled: u32,
    /// Their talking, added up; holding included.
    pub talk: Millis,
    /// After-contact work that ended, added up.
    pub wrap_up: Millis,
    /// Offers made.
    pub offers: u32,
    /// Offers that came to nothing by the agent's doing, or that of their phone.
    pub offers_failed: u32,
    /// Contacts that came from another queue by a rule.
    pub overflowed_in: u32,
    /// Contacts that left for another queue by a rule, or were sent away while they waited.
    pub overflowed_out: u32,
    /// Conversations that broke off, whose caller is back in the line.
    pub requeued: u32,
    /// Callers of its numbers who were refused because it was full. They are not offered.
    pub refused_full: u32,
    /// Callers who were refused because it was closed.
    pub refused_closed: u32,
    /// Callers whom a rule sent away as they came.
    pub refused_away: u32,
    /// The ringing time of all answered offers, added up.
    pub ringing: Millis,
    /// Callers who were promised to be called back.
    pub callbacks: u32,
    /// Callers who were called back and reached. Not among the answered: nobody hung on the line for them.
    pub called_back: u32,
    /// The part of `talk` for which agents had their callers on hold.
    pub hold: Millis,
}

/// One site's agents in one interval.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct SiteInterval {
    /// When it began.
    pub start: ClusterTime,
    pub site: SiteId,
    /// Contacts that its agents took.
    pub answered: u32,
    /// Answered callers who had come in at another site.
    pub from_elsewhere: u32,
    /// This and the following fields add up the agents' time in each state. A state counts in the interval in which it
    /// ends.
    pub talk: Millis,
    pub wrap_up: Millis,
    pub ringing: Millis,
    /// The time spent ready.
    pub available: Millis,
    /// The time spent not ready or paused.
    pub not_ready: Millis,
}

/// One agent in one interval.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct AgentInterval {
    /// When it began.
    pub start: ClusterTime,
    pub agent: AgentId,
    pub tenant: TenantId,
    /// Offers made to them.
    pub offers: u32,
    /// Contacts that they took.
    pub answered: u32,
    /// Offers that they or their phone did not take, and that made them not ready or spared.
    pub missed: u32,
    /// This and the following fields add up the agent's time in each state. A state counts in the interval in which it
    /// ends.
    pub talk: Millis,
    pub wrap_up: Millis,
    pub ringing: Millis,
    /// The time spent ready.
    pub available: Millis,
    /// The time spent not ready or paused.
    pub not_ready: Millis,
}

impl AgentInterval {
    /// Their time in a work state.
    pub fn time_in(&mut self, work: &WorkState) -> &mut Millis {
        match work {
            WorkState::Busy(_) | WorkState::Serving => &mut self.talk,
            WorkState::WrapUp(_) => &mut self.wrap_up,
            WorkState::Offered(_) | WorkState::Asked => &mut self.ringing,
            WorkState::Ready => &mut self.available,
            WorkState::NotReady(_) | WorkState::Paused { .. } => &mut self.not_ready,
        }
    }

    /// Counts what they did until now, and what they begin.
    pub(crate) fn count(&mut self, was: &WorkState, spent: Millis, is: &WorkState) {
        *self.time_in(was) += spent;
        match (was, is) {
            (_, WorkState::Offered(_)) => self.offers += 1,
            (_, WorkState::Busy(_)) => self.answered += 1,
            (WorkState::Offered(_), WorkState::NotReady(why) | WorkState::Paused { why, .. }) => {
                self.missed += u32::from(why.is_of_an_offer())
            }
            _ => {}
        }
    }

    /// True when nothing was counted.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        let Self { start, agent, tenant, .. } = *self;
        *self == Self { start, agent, tenant, ..Self::default() }
    }

    /// Adds another interval's sums.
    pub fn add(&mut self, other: &Self) {
        self.offers += other.offers;
        self.answered += other.answered;
        self.missed += other.missed;
        self.talk += other.talk;
        self.wrap_up += other.wrap_up;
        self.ringing += other.ringing;
        self.available += other.available;
        self.not_ready += other.not_ready;
    }

    /// Takes a part of these sums away.
    pub fn subtract(&mut self, part: &Self) {
        self.offers = self.offers.saturating_sub(part.offers);
        self.answered = self.answered.saturating_sub(part.answered);
        self.missed = self.missed.saturating_sub(part.missed);
        for (time, part) in [
            (&mut self.talk, part.talk),
            (&mut self.wrap_up, part.wrap_up),
            (&mut self.ringing, part.ringing),
            (&mut self.available, part.available),
            (&mut self.not_ready, part.not_ready),
        ] {
            time.0 = time.0.saturating_sub(part.0);
        }
    }

    /// Occupancy, per million: talk and after-contact work, of that and of being ready.
    #[must_use]
    pub fn occupancy_ppm(&self) -> Option<u64> {
        let handling = self.talk.0 + self.wrap_up.0;
        ppm(handling, handling + self.available.0)
    }
}

impl QueueInterval {
    pub fn count_answer(&mut self, waited: Millis, rang: Millis, target: Millis) {
        self.answered += 1;
        self.ringing += rang;
        self.answered_in_time += u32::from(waited <= target);
        self.wait_answered += waited;
        self.wait_max = self.wait_max.max(waited);
    }

    pub fn count_end_of_wait(&mut self, reason: EndReason, waited: Millis, target: Millis) {
        match reason {
            EndReason::Abandoned | EndReason::CallerGone => {
                self.abandoned += 1;
                self.abandoned_in_time += u32::from(waited <= target);
                self.abandoned_short += u32::from(waited.0 <= SHORT_ABANDON_MS);
                self.wait_abandoned += waited;
            }
            EndReason::TurnedAway => self.turned_away += 1,
            EndReason::Overflowed | EndReason::ExitKey => self.overflowed_out += 1,
            EndReason::WaitedTooLong
            | EndReason::Operator
            | EndReason::LegLost
            | EndReason::Failed
            | EndReason::CallerHungUp
            | EndReason::AgentHungUp
            | EndReason::NotReached
            | EndReason::Transferred
            | EndReason::Consultation => self.ended_waiting += 1,
        }
    }

    /// Adds another interval's sums.
    pub fn add(&mut self, other: &Self) {
        self.offered += other.offered;
        self.answered += other.answered;
        self.answered_in_time += other.answered_in_time;
        self.abandoned += other.abandoned;
        self.abandoned_in_time += other.abandoned_in_time;
        self.abandoned_short += other.abandoned_short;
        self.ended_waiting += other.ended_waiting;
        self.turned_away += other.turned_away;
        self.wait_answered += other.wait_answered;
        self.wait_abandoned += other.wait_abandoned;
        self.wait_max = self.wait_max.max(other.wait_max);
        self.handled += other.handled;
        self.talk += other.talk;
        self.wrap_up += other.wrap_up;
        self.offers += other.offers;
        self.offers_failed += other.offers_failed;
        self.requeued += other.requeued;
        self.refused_full += other.refused_full;
        self.refused_closed += other.refused_closed;
        self.refused_away += other.refused_away;
        self.ringing += other.ringing;
        self.callbacks += other.callbacks;
        self.called_back += other.called_back;
        self.hold += other.hold;
        self.overflowed_in += other.overflowed_in;
        self.overflowed_out += other.overflowed_out;
    }

    /// Contacts that were never answered, and count as late: they gave up after the target, or were sent away.
    #[must_use]
    pub fn unanswered_late(&self) -> u64 {
        let gave_up_late = self.abandoned.saturating_sub(self.abandoned_in_time);
        u64::from(gave_up_late) + u64::from(self.ended_waiting)
    }

    /// The contacts by which the service level is judged. A caller who gives up within the target says nothing of it.
    #[must_use]
    pub fn service_level_contacts(&self) -> u64 {
        u64::from(self.answered) + self.unanswered_late()
    }

    /// SL, per million: answered in time, of those who were answered or waited in vain; `None` when there was nobody.
    #[must_use]
    pub fn service_level_ppm(&self) -> Option<u64> {
        ppm(u64::from(self.answered_in_time), self.service_level_contacts())
    }

    /// Per million: answered in time, of those who were answered; `None` when nobody was.
    #[must_use]
    pub fn service_level_of_answered_ppm(&self) -> Option<u64> {
        ppm(u64::from(self.answered_in_time), u64::from(self.answered))
    }

    /// SL2, per million: answered or abandoned in time, of those who began to wait here (offered, from another queue, or given
    /// back by an agent) and did not leave for another queue or a callback. `None` when nobody did.
    #[must_use]
    pub fn service_level_2_ppm(&self) -> Option<u64> {
        let in_time = u64::from(self.answered_in_time) + u64::from(self.abandoned_in_time);
        let came = [self.offered, self.overflowed_in, self.requeued].map(u64::from);
        let left = u64::from(self.overflowed_out) + u64::from(self.callbacks);
        // Some have begun to wait in the interval before. Some have asked for a callback late, or have called again.
        let ended = [self.answered, self.abandoned, self.ended_waiting].map(u64::from).iter().sum();
        ppm(in_time, came.iter().sum::<u64>().saturating_sub(left).max(ended).max(in_time))
    }

    /// ASA: the mean wait of those who were answered.
    #[must_use]
    pub fn speed_of_answer(&self) -> Option<Millis> {
        self.wait_answered.0.checked_div(u64::from(self.answered)).map(Millis)
    }

    /// AHT: the mean of talk and after-contact work.
    #[must_use]
    pub fn handle_time(&self) -> Option<Millis> {
        (self.talk.0 + self.wrap_up.0).checked_div(u64::from(self.handled)).map(Millis)
    }

    /// The mean ringing before an answer: what a handling time has more that counts it in.
    #[must_use]
    pub fn ring_time(&self) -> Option<Millis> {
        self.ringing.0.checked_div(u64::from(self.answered)).map(Millis)
    }

    /// Abandoned of those who were offered, per million.
    #[must_use]
    pub fn abandoned_ppm(&self) -> Option<u64> {
        ppm(u64::from(self.abandoned), u64::from(self.offered))
    }
}

impl SiteInterval {
    /// Counts a time that an agent there spent in a work state.
    pub fn count_time(&mut self, work: &WorkState, spent: Millis) {
        let sum = match work {
            WorkState::Busy(_) | WorkState::Serving => &mut self.talk,
            WorkState::WrapUp(_) => &mut self.wrap_up,
            WorkState::Offered(_) | WorkState::Asked => &mut self.ringing,
            WorkState::Ready => &mut self.available,
            WorkState::NotReady(_) | WorkState::Paused { .. } => &mut self.not_ready,
        };
        *sum += spent;
    }

    /// Adds another interval's sums.
    pub fn add(&mut self, other: &Self) {
        self.answered += other.answered;
        self.from_elsewhere += other.from_elsewhere;
        self.talk += other.talk;
        self.wrap_up += other.wrap_up;
        self.ringing += other.ringing;
        self.available += other.available;
        self.not_ready += other.not_ready;
    }

    /// Occupancy, per million: talk and after-contact work, of that and of being ready.
    #[must_use]
    pub fn occupancy_ppm(&self) -> Option<u64> {
        let handling = self.talk.0 + self.wrap_up.0;
        ppm(handling, handling + self.available.0)
    }
}

fn ppm(part: u64, whole: u64) -> Option<u64> {
    part.saturating_mul(1_000_000).checked_div(whole)
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: a queue cannot look good by letting its callers give up. One who gives up within the target does not count.
    #[test]
    fn whoever_gives_up_late_is_late() {
        let (mut row, target) = (QueueInterval::default(), Millis(20_000));
        row.count_end_of_wait(EndReason::Abandoned, target, target);
        assert_eq!(row.service_level_ppm(), None);
        for _ in 0..4 {
            row.count_end_of_wait(EndReason::Abandoned, Millis(20_001), target);
        }
        assert_eq!(row.service_level_ppm(), Some(0));
        row.count_answer(Millis(0), Millis(0), target);
        assert_eq!(row.service_level_ppm(), Some(200_000));
        assert_eq!(row.service_level_of_answered_ppm(), Some(1_000_000));
    }

    // Goal: the trade's figures follow from the sums by their formulas; nothing is divided by nothing.
    #[test]
    fn figures() {
        let mut row = QueueInterval::default();
        assert_eq!((row.service_level_ppm(), row.speed_of_answer()), (None, None));
        assert_eq!((row.service_level_2_ppm(), row.handle_time()), (None, None));
        let target = Millis(20_000);
        row.offered = 5;
        for waited in [0, 20_000, 20_001] {
            row.count_answer(Millis(waited), Millis(2_000), target);
        }
        row.count_end_of_wait(EndReason::Abandoned, Millis(5_000), target);
        row.count_end_of_wait(EndReason::WaitedTooLong, Millis(60_000), target);
        (row.handled, row.talk, row.wrap_up) = (2, Millis(100), Millis(20));
        assert_eq!(row.service_level_ppm(), Some(500_000));
        assert_eq!(row.service_level_of_answered_ppm(), Some(666_666));
        assert_eq!(row.service_level_2_ppm(), Some(600_000));
        let with_callback = QueueInterval { offered: 6, callbacks: 1, ..row.clone() };
        assert_eq!(with_callback.service_level_2_ppm(), Some(600_000));
        let with_late_callback = QueueInterval { ended_waiting: 2, ..with_callback };
        assert_eq!(with_late_callback.service_level_2_ppm(), Some(500_000));
        assert_eq!(row.speed_of_answer(), Some(Millis(13_333)));
        assert_eq!((row.handle_time(), row.ring_time()), (Some(Millis(60)), Some(Millis(2_000))));
        assert_eq!(row.abandoned_ppm(), Some(200_000));
        assert_eq!((row.abandoned_short, row.ended_waiting, row.wait_max), (1, 1, Millis(20_001)));
        let mut twice = row.clone();
        twice.add(&row);
        assert_eq!(twice.service_level_ppm(), row.service_level_ppm());
        assert_eq!(twice.offered, 10);

        // Who was answered here before and after a loss is offered once.
        let again =
            QueueInterval { offered: 1, answered: 2, answered_in_time: 2, ..<_>::default() };
        assert_eq!(again.service_level_2_ppm(), Some(1_000_000));
        let given_back = QueueInterval { offered: 3, requeued: 1, ..again };
        assert_eq!(given_back.service_level_2_ppm(), Some(500_000));
        let called_again =
            QueueInterval { offered: 2, callbacks: 1, answered: 1, ..<_>::default() };
        let called_again = QueueInterval { abandoned: 1, abandoned_in_time: 1, ..called_again };
        assert_eq!(called_again.service_level_2_ppm(), Some(500_000));

        let mut site = SiteInterval::default();
        assert_eq!(site.occupancy_ppm(), None);
        site.count_time(&WorkState::Ready, Millis(25));
        site.count_time(&WorkState::WrapUp(ClusterTime(9)), Millis(75));
        assert_eq!(site.occupancy_ppm(), Some(750_000));
    }
}
