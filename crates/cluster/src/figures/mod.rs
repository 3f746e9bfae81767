//! Figures for the long run. When a quarter of an hour is over, the entry that notices writes its sums to the history,
//! the same on every node.
//!
//! The state keeps its own intervals for two days, because waits are estimated from them and released programs read them.
//! Nodes add quarters up to hours and days by themselves (`node/src/cluster/storage/figures.rs`).

pub mod bills;
pub mod block;
pub mod corrections;
pub mod refusals;
pub mod teams;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tandem_routing::{
    entity::{Agent, LoginState, QueueInterval, SiteInterval},
    limits::{INTERVAL_MS, INTERVAL_OFF_MS},
    name::Name,
    table::{Row, RowChange, Was},
    time::{ClusterTime, Millis, UtcMillis},
    versions::SAFE_DEFAULTS_SINCE,
};

use self::block::{BreakSums, Grain, Place, Subject};
use crate::{
    ids::{QueueId, SiteId, TenantId},
    machine::Machine,
    rows::rows,
};

/// The quarter of an hour whose figures are not in the history yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenQuarter {
    pub start: ClusterTime,
    /// What the clock said then. It stays true when all nodes are down for a while.
    pub begins: UtcMillis,
    /// The intervals from the first time to before the second were counted before a lift. Each entry
    /// writes one of them.
    pub backlog: Option<(ClusterTime, ClusterTime)>,
}

/// The contacts of one called number that ended in one interval.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NumberInterval {
    pub number: Name,
    /// It has the interval's start and the tenant too.
    pub sums: QueueInterval,
}

rows! {
    OpenQuarter by (): |_row| (TenantId::CLUSTER, ()), |()| [0_u8; 0];
    NumberInterval by (ClusterTime, TenantId, Option<Name>):
        |row| (row.sums.tenant, (row.sums.start, row.sums.tenant, Some(row.number.clone()))),
        |(start, _, number)| start.0.to_be_bytes().into_iter().chain(number.iter().flat_map(|it| it.as_str().bytes()));
}

/// Blocks with their keys.
pub type Blocks = Vec<(Vec<u8>, Vec<u8>)>;

impl Machine {
    #[must_use]
    pub fn open_quarter(&self) -> Option<OpenQuarter> {
        self.open_quarter.get(&()).copied()
    }

    /// True when figures wait for an entry that writes them to the history.
    #[must_use]
    pub fn has_figures_due(&self, now: ClusterTime) -> bool {
        match self.open_quarter() {
            Some(open) => open.backlog.is_some() || open.start != self.queue.interval_at(now),
            None => self.queue.utc().is_some(),
        }
    }

    /// The blocks that the open quarter would have if it ended now, and their place.
    #[must_use]
    pub fn open_blocks(&self, subject: Subject, now: ClusterTime) -> Option<(Place, Blocks)> {
        let OpenQuarter { start, begins, .. } = self.open_quarter()?;
        let place = Place { subject, grain: Grain::Quarter, begins, start };
        // A corrected clock may have put its end off.
        let end = self.queue.interval_end(start).max(start + Millis(INTERVAL_MS));
        Some((place, self.blocks(place, now.min(end))))
    }

    /// Writes the quarters that are over. It runs before an entry's commands because time has passed, and after them
    /// because they may have set the clock.
    pub(crate) fn close_quarters(&mut self) {
        let running = self.queue.interval();
        let before = self.open_quarter();
        if let Some(open) = before.filter(|open| open.start == running) {
            return self.date_anew(open);
        }
        let by_clock = self.queue.utc().map(|utc| UtcMillis(utc.0 - utc.0 % INTERVAL_MS));
        // A restored cluster has no clock for a moment.
        let Some(begins) = by_clock.or(before.map(|open| open.begins)) else { return };
        let backlog = before.map_or(Some((ClusterTime(0), running)), |open| open.backlog);
        let shifted = before.filter(|open| open.start.0.abs_diff(running.0) < INTERVAL_OFF_MS);
        if let Some(open) = shifted
            && open.begins == begins
        {
            self.move_notes(open.start);
            self.queue.move_shared_breaks(open.start);
        }
        let mut over = before.map(|open| (open.start, open.begins));
        while let Some((start, begins)) = over {
            // Without a leader, whole quarters pass without an entry.
            let next = self.queue.interval_end(start);
            let is_last = running < next + Millis(INTERVAL_OFF_MS);
            self.write_quarter(start, begins, if is_last { running } else { next });
            over = (!is_last).then_some((next, UtcMillis(begins.0 + INTERVAL_MS)));
        }

        self.drop_old_team_intervals();
        self.put_open_quarter(OpenQuarter { start: running, begins, backlog });
    }

    fn put_open_quarter(&mut self, open: OpenQuarter) {
        self.open_quarter.insert(open);
        self.open_quarter.commit();
        self.name_open_quarter();
    }

    /// The queue keeps the open interval's beginning when the clock is corrected.
    pub(crate) fn name_open_quarter(&mut self) {
        self.queue.name_open_quarter(self.open_quarter().map(|open| (open.start, open.begins)));
    }

    /// A lone site's new copy goes on in the cluster's interval, if that still runs. Earlier ones are the cluster's to write.
    pub(crate) fn keep_running_quarter(&mut self) {
        let runs = |open: &OpenQuarter| {
            self.queue.goes_by(SAFE_DEFAULTS_SINCE) && open.start == self.queue.interval()
        };
        if let Some(open) = self.open_quarter().filter(runs) {
            self.put_open_quarter(OpenQuarter { backlog: None, ..open });
        } else {
            self.open_quarter.clear();
            self.name_open_quarter();
        }
    }

    /// A command that sets the clock ends the running interval. It is written at once, because a break that the entry's next
    /// command ends would be counted in neither interval.
    pub(crate) fn close_quarter_of_former_clock(&mut self) {
        if self.queue.clock_set_at() == Some(self.now()) && self.queue.goes_by(SAFE_DEFAULTS_SINCE)
        {
            self.close_quarters();
        }
    }

    /// A restored cluster opens its first quarter before it knows the time.
    fn date_anew(&mut self, open: OpenQuarter) {
        if self.queue.clock_set_at() == Some(open.start)
            && let Some(begins) = self.queue.quarter_of(open.start)
            && begins != open.begins
        {
            self.put_open_quarter(OpenQuarter { begins, ..open });
        }
    }

    /// Writes the oldest interval of the backlog.
    pub(crate) fn write_backlog(&mut self) {
        let Some(open @ OpenQuarter { backlog: Some((from, end)), .. }) = self.open_quarter()
        else {
            return;
        };
        let first_from = |from| {
            let queue = self
                .queue
                .queue_intervals()
                .iter_from(&(from, QueueId(0)))
                .next()
                .map(|row| row.start);
            let site = self
                .queue
                .site_intervals()
                .iter_from(&(from, SiteId(0)))
                .next()
                .map(|row| row.start);
            queue.into_iter().chain(site).min().filter(|start| *start < end)
        };
        let mut backlog = None;
        if let Some(start) = first_from(from) {
            let Some(begins) = self.queue.quarter_of(start) else { return };
            let next = first_from(start + Millis(1));
            self.write_quarter(start, begins, next.unwrap_or(end).min(start + Millis(INTERVAL_MS)));
            backlog = next.map(|next| (next, end));
        }
        self.put_open_quarter(OpenQuarter { backlog, ..open });
    }

    pub(crate) fn write_quarter(
        &mut self,
        start: ClusterTime,
        begins: UtcMillis,
        end: ClusterTime,
    ) {
        let sends_worked = self.sends_worked();
        if sends_worked {
            self.keep_worked_for_merge(start, begins, end);
        }
        for subject in Subject::ALL {
            if sends_worked && matches!(subject, Subject::Site | Subject::Agent | Subject::Break) {
                continue;
            }
            let place = Place { subject, grain: Grain::Quarter, begins, start };
            let mut blocks = self.blocks(place, end);
            // A corrected clock may have returned to this interval, whose breaks have then all gone to other teams.
            if blocks.is_empty()
                && subject == Subject::Break
                && self.queue.has_counted_breaks(start)
            {
                blocks.push(place.empty_block(self.group, self.now()));
            }
            let row = |(key, value)| RowChange { key, value: Some(value), was: Was::Present };
            self.history_rows.extend(blocks.into_iter().map(row));
        }
    }

    /// What was counted in an interval, and what agents did in it before `end` and are still doing.
    fn blocks(&self, place: Place, end: ClusterTime) -> Blocks {
        let (state, start, now) = (&self.queue, place.start, self.now());
        match place.subject {
            Subject::Queue => {
                let from = (start, QueueId(0));
                let rows =
                    state.queue_intervals().iter_from(&from).take_while(|row| row.start == start);
                let name = |id| state.queues().get(&id).map_or("", |row| row.name.as_str());
                place.blocks(
                    self.group,
                    now,
                    rows.map(|row| (row.tenant, name(row.queue), row.clone())),
                )
            }
            Subject::Number => {
                let from = (start, TenantId(0), None);
                let rows = self
                    .number_intervals
                    .iter_from(&from)
                    .take_while(|row| row.sums.start == start);
                place.blocks(
                    self.group,
                    now,
                    rows.map(|row| (row.sums.tenant, row.number.as_str(), row.sums.clone())),
                )
            }
            Subject::QueuesCalls | Subject::AgentsCalls => {
                let from = (start, place.subject as u8, TenantId(0), String::new());
                let rows = self
                    .outgoing_intervals()
                    .iter_from(&from)
                    .take_while(|row| (row.start, row.subject) == (from.0, from.1));
                place.blocks(
                    self.group,
                    now,
                    rows.map(|row| (row.tenant, row.name.as_str(), row.sums.clone())),
                )
            }
            Subject::Site => {
                let counted =
                    |site| state.site_intervals().get(&(start, site)).cloned().unwrap_or_default();
                let mut sites: BTreeMap<SiteId, SiteInterval> =
                    state.sites().iter().map(|row| (row.id, counted(row.id))).collect();
                for agent in state.logged_in_agents().filter(|row| row.tenant != TenantId::TESTS) {
                    sites
                        .entry(agent.site)
                        .or_default()
                        .count_time(&agent.work, self.going_on(agent, start, end));
                }
                let name = |id| state.sites().get(&id).map_or("", |row| row.name.as_str());
                place.blocks(
                    self.group,
                    now,
                    sites.into_iter().map(|(id, sums)| (TenantId::CLUSTER, name(id), sums)),
                )
            }
            Subject::Agent => {
                let entries = self.agents_by_team(start, end);
                let entries =
                    entries.iter().map(|(tenant, name, sums)| (*tenant, name.as_str(), *sums));
                place.blocks(self.group, now, entries)
            }
            Subject::Visit | Subject::Bill => Blocks::new(),
            Subject::Break => {
                let times = state.breaks_in(start, end);
                let entries = times
                    .iter()
                    .map(|((tenant, name), &time)| (*tenant, name.as_str(), BreakSums { time }));
                place.blocks(self.group, now, entries)
            }
        }
    }

    /// The part of an interval, before `end`, for which an agent has done what they still do.
    fn going_on(&self, agent: &Agent, start: ClusterTime, end: ClusterTime) -> Millis {
        match agent.login {
            LoginState::LoggedIn(_) if self.queue.is_away(agent.id) => Millis(0),
            LoginState::LoggedIn(_) => end.since(agent.work_since.max(start)),
            LoginState::LoggedOut => Millis(0),
        }
    }

    pub(crate) fn forget_figures_of_numbers_and_teams(&mut self) {
        self.number_intervals.clear();
        self.team_intervals.clear();
    }

    /// Counts something of a called number in the running interval.
    pub(crate) fn count_number(&mut self, tenant: TenantId, number: &Name, sums: &QueueInterval) {
        let start = self.queue.interval();
        if self
            .number_intervals
            .update(&(start, tenant, Some(number.clone())), |row| row.sums.add(sums))
            .is_some()
        {
            return;
        }
        // More rows go than come. A corrected clock may return to the interval before, so that one stays.
        let is_old =
            |row: &&NumberInterval| start.since(row.sums.start).0 > INTERVAL_MS + INTERVAL_OFF_MS;
        let old: Vec<_> =
            self.number_intervals.iter().take(2).filter(is_old).map(Row::key).collect();
        for key in old {
            self.number_intervals.remove(&key);
        }
        let sums = QueueInterval { start, tenant, ..sums.clone() };
        self.number_intervals.insert(NumberInterval { number: number.clone(), sums });
    }
}
