//! What is counted, by quarters of an hour: of queues, of sites' agents, of agents.
//!
//! Since machine version 4 the quarters are those of people's clocks, and a time is shared out among the quarters in which it
//! passed. Before, they began with the cluster, and a time counted where it ended.

use super::State;
use crate::{
    command::Rejection,
    entity::{
        AfterContact, Agent, AgentInterval, LoginState, QueueInterval, SiteInterval, WorkState,
        interval_of,
    },
    ids::{AgentId, QueueId, SiteId, TenantId},
    limits::{AGENT_INTERVALS_MAX, INTERVAL_MS, INTERVALS_KEPT_MS, QUEUE_INTERVALS_MAX},
    name::Name,
    table::{Row, Table},
    time::{ClusterTime, Millis},
};

/// A time that an agent spent in a work state, until now.
pub(super) struct Spent {
    pub(super) agent: AgentId,
    pub(super) tenant: TenantId,
    pub(super) site: SiteId,
    pub(super) work: WorkState,
    /// What they did it for, if it was work after a contact.
    pub(super) after: Option<AfterContact>,
    pub(super) since: ClusterTime,
}

/// A quarter of an hour that runs. Agents' rows begin quarters with the log; the clock's are put in their place.
#[derive(Clone, Copy)]
pub(super) struct Quarter {
    of_log: ClusterTime,
    of_clock: ClusterTime,
}

impl Quarter {
    /// A beginning that no quarter has: what is counted next begins a new one.
    const OVER: ClusterTime = ClusterTime(u64::MAX);

    pub(super) fn enter(self, row: &mut Agent) {
        if self.of_log != self.of_clock {
            let runs = row.counted.start == self.of_clock;
            row.counted.start = if runs { self.of_log } else { Self::OVER };
        }
    }

    pub(super) fn leave(self, row: &mut Agent, before: &AgentInterval) {
        if self.of_log != self.of_clock {
            let is_over = row.counted.start == Self::OVER;
            row.counted.start = if is_over { before.start } else { self.of_clock };
        }
    }
}

impl State {
    /// What an agent does now and is not counted yet, by the intervals in which it passed.
    #[must_use]
    pub fn going_on(&self, agent: &Agent, now: ClusterTime) -> Vec<(ClusterTime, Millis)> {
        if agent.login == LoginState::LoggedOut || self.is_away(agent.id) {
            return Vec::new();
        }
        self.shares(agent.work_since, now)
    }

    /// How a time is shared out among the intervals in which it passed, the running one last.
    fn shares(&self, since: ClusterTime, now: ClusterTime) -> Vec<(ClusterTime, Millis)> {
        let mut start = self.interval_at(now);
        let (mut shares, mut end) = (Vec::new(), now);
        while start > since
            && start.0 > 0
            && shares.len() < (INTERVALS_KEPT_MS / INTERVAL_MS) as usize
        {
            shares.push((start, end.since(start)));
            end = start;
            start = self.interval_before(start);
        }
        shares.push((start, end.since(since.max(start))));
        shares.reverse();
        shares
    }

    /// The agents who are logged in, by their ids.
    pub fn logged_in_agents(&self) -> impl Iterator<Item = &Agent> {
        self.agents_last_counted(None).filter_map(|id| self.agents.get(&id))
    }

    /// The agents whose rows may have figures of a quarter: those who are logged in, and those who have last worked in it.
    pub fn agents_counted_in(&self, start: ClusterTime) -> impl Iterator<Item = AgentId> {
        self.agents_last_counted(None).chain(self.agents_last_counted(Some(start)))
    }

    fn agents_last_counted(&self, start: Option<ClusterTime>) -> impl Iterator<Item = AgentId> {
        let all = (start, AgentId(0))..=(start, AgentId(u32::MAX));
        self.index.agents_by_last_counted.range(all).map(|(_, agent)| *agent)
    }

    /// The quarter in which agents' rows count now.
    pub(super) fn quarter_of_agents(&self) -> Quarter {
        Quarter { of_log: interval_of(self.counters.now), of_clock: self.interval() }
    }

    /// Counts a time that an agent has spent where it passed. Their row has the whole time in the running quarter.
    pub(super) fn count_spent(&mut self, spent: &Spent) {
        let running = self.interval();
        for (start, share) in self.shares(spent.since, self.counters.now) {
            if share.0 == 0 {
                continue;
            }
            if spent.tenant != TenantId::TESTS {
                self.count_at_site_in(start, spent.site, |row| row.count_time(&spent.work, share));
            }
            if start == running {
                self.count_break(spent, share);
                continue;
            }
            self.agents.update(&spent.agent, |row| {
                let time = row.counted.time_in(&spent.work);
                time.0 = time.0.saturating_sub(share.0);
            });
            let (agent, tenant) = (spent.agent, spent.tenant);
            let mut row = AgentInterval { start, agent, tenant, ..AgentInterval::default() };
            *row.time_in(&spent.work) += share;
            self.keep_counted(Some(row));
        }
        if let (WorkState::WrapUp(_), Some(after)) = (&spent.work, spent.after) {
            let time = self.counters.now.since(spent.since);
            self.count(after.queue, |row, _| row.wrap_up += time);
        }
    }

    /// Counts something of a queue in the running interval; its target of answering is handed in.
    pub(crate) fn count(&mut self, id: QueueId, count: impl FnOnce(&mut QueueInterval, Millis)) {
        self.count_in(self.interval(), id, count);
    }

    pub(crate) fn count_in(
        &mut self,
        start: ClusterTime,
        id: QueueId,
        count: impl FnOnce(&mut QueueInterval, Millis),
    ) {
        let Some(queue) = self.queues.get(&id) else { return };
        let target = queue.rules.answer_within;
        let mut count = Some(count);
        let counted = self
            .queue_intervals
            .update(&(start, id), |row| count.take().map(|count| count(row, target)));
        if counted.is_none() {
            let tenant = queue.tenant;
            let mut row = QueueInterval { start, queue: id, tenant, ..<_>::default() };
            if let Some(count) = count.take() {
                count(&mut row, target);
            }
            drop_old(&mut self.queue_intervals, start, QUEUE_INTERVALS_MAX, |row| row.start);
            self.queue_intervals.insert(row);
        }
    }

    /// Counts a caller who was refused by the queue of a called number, if that was why.
    pub fn count_refused(&mut self, called: &Name, why: &Rejection) {
        if let Some(queue) = self.numbers.get(called).map(|number| number.queue) {
            self.count_refused_by(queue, why);
        }
    }

    pub(crate) fn count_refused_by(&mut self, queue: QueueId, why: &Rejection) {
        match why {
            Rejection::QueueMustHaveRoom(..) | Rejection::QuotaMustHaveRoom(..) => {
                self.count(queue, |row, _| row.refused_full += 1)
            }
            Rejection::QueueMustBeOpen(_) => self.count(queue, |row, _| row.refused_closed += 1),
            Rejection::QueueMustTakeCallers(_) => self.count(queue, |row, _| row.refused_away += 1),
            _ => {}
        }
    }

    /// Counts something of a site's agents in the running interval.
    pub(crate) fn count_at_site(&mut self, site: SiteId, count: impl FnOnce(&mut SiteInterval)) {
        self.count_at_site_in(self.interval(), site, count);
    }

    pub(crate) fn count_at_site_in(
        &mut self,
        start: ClusterTime,
        site: SiteId,
        count: impl FnOnce(&mut SiteInterval),
    ) {
        let mut count = Some(count);
        let counted =
            self.site_intervals.update(&(start, site), |row| count.take().map(|count| count(row)));
        if counted.is_none() {
            let mut row = SiteInterval { start, site, ..<_>::default() };
            if let Some(count) = count.take() {
                count(&mut row);
            }
            let now = self.interval();
            drop_old(&mut self.site_intervals, now, usize::MAX, |row| row.start);
            self.site_intervals.insert(row);
        }
    }

    /// Keeps what was counted of an agent in an interval that is over for them.
    pub(crate) fn keep_counted(&mut self, counted: Option<AgentInterval>) {
        let Some(counted) = counted else { return };
        // A clock that was set back and forth has made them come back to an interval that was over.
        if self
            .agent_intervals
            .update(&(counted.start, counted.agent), |row| row.add(&counted))
            .is_some()
        {
            return;
        }
        let start = self.interval();
        drop_old(&mut self.agent_intervals, start, AGENT_INTERVALS_MAX, |row| row.start);
        self.agent_intervals.insert(counted);
    }
}

/// Drops the two oldest intervals if they are not kept any more: as many as come, and more.
fn drop_old<R: Row>(
    rows: &mut Table<R>,
    now: ClusterTime,
    max: usize,
    start: impl Fn(&R) -> ClusterTime,
) {
    for _ in 0..2 {
        let Some(oldest) = rows.iter().next() else { return };
        if now.since(start(oldest)).0 < INTERVALS_KEPT_MS && rows.len() < max {
            return;
        }
        let key = oldest.key();
        rows.remove(&key);
    }
}
