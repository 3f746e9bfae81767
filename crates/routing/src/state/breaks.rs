//! Splits the time in which agents are not ready by its reason.
//!
//! The rows have what has ended in the running interval. A break that outlasts an interval is added when that interval's
//! figures are read.

use std::collections::BTreeMap;

use super::{State, counting::Spent};
use crate::{
    entity::{Agent, BreakInterval, LoginState, WorkState},
    ids::{AgentId, TenantId},
    limits::{INTERVAL_MS, INTERVAL_OFF_MS},
    name::Name,
    table::Row,
    time::{ClusterTime, Millis},
};

impl State {
    /// Counts the part of a time that has passed in the running interval, if it was a break.
    pub(super) fn count_break(&mut self, spent: &Spent, share: Millis) {
        let name =
            self.agents.get(&spent.agent).and_then(|row| self.name_of_break(row, &spent.work));
        if let Some(name) = name {
            self.add_to_break(spent.tenant, name, share);
        }
    }

    /// Adds to the running interval. `name` is that of a [`BreakInterval`].
    pub fn add_to_break(&mut self, tenant: TenantId, name: String, time: Millis) {
        self.update_break(tenant, name, |row| row.time += time);
    }

    /// Takes up to `most` off the counted breaks that an agent has had in their present team in the running interval, and
    /// returns how much that was. The reason that they have now goes first.
    pub(crate) fn take_breaks_back(&mut self, id: AgentId, most: Millis) -> Millis {
        let Some(agent) = self.agents.get(&id) else { return Millis(0) };
        let (start, tenant) = (self.interval(), agent.tenant);
        let present = self.name_of_break(agent, &agent.work);
        let ending = break_name("", &agent.name, self.team_of(agent).as_ref().map(Name::as_str));
        let mut names: Vec<String> = self
            .break_intervals
            .iter_from(&(start, tenant, String::new()))
            .take_while(|row| row.start == start && row.tenant == tenant)
            .filter(|row| row.name.trim_start_matches(|letter: char| letter != '/') == ending)
            .map(|row| row.name.clone())
            .collect();
        names.sort_by_key(|name| present.as_ref() != Some(name));
        let mut taken = Millis(0);
        for name in names {
            self.break_intervals.update(&(start, tenant, name), |row| {
                let own_ms = row.time.0.saturating_sub(row.in_other_teams.0);
                let part_ms = own_ms.min(most.0 - taken.0);
                row.time.0 -= part_ms;
                taken.0 += part_ms;
            });
        }
        taken
    }

    /// An agent is about to join this team. A break that runs stays with their former team up to now.
    pub(crate) fn share_break(&mut self, tenant: TenantId, agent: &Name, team: Option<&str>) {
        let Some(row) = self.agent_named(tenant, agent) else { return };
        let Some(reason) = self.reason_of_break(&row.work) else { return };
        let before = break_name(reason, agent, self.team_of(row).as_ref().map(Name::as_str));
        let after = break_name(reason, agent, team);
        let so_far = self.time_on_break(row, self.interval(), self.counted_until());
        if before != after && so_far > Millis(0) {
            self.add_to_break(tenant, before, so_far);
            self.update_break(tenant, after, |row| row.in_other_teams += so_far);
        }
    }

    /// The time of all breaks in an interval before `end`, by their tenants and the names of [`BreakInterval`]s.
    #[must_use]
    pub fn breaks_in(
        &self,
        start: ClusterTime,
        end: ClusterTime,
    ) -> BTreeMap<(TenantId, String), Millis> {
        let mut times = self.running_breaks(start, end);
        let rows = self.break_intervals.iter_from(&(start, TenantId(0), String::new()));
        for row in rows.take_while(|row| row.start == start) {
            let time: &mut Millis = times.entry((row.tenant, row.name.clone())).or_default();
            time.0 = (time.0 + row.time.0).saturating_sub(row.in_other_teams.0);
        }
        times
    }

    /// True when a break has ended in this interval, or was shared between teams.
    #[must_use]
    pub fn has_counted_breaks(&self, start: ClusterTime) -> bool {
        let mut rows = self.break_intervals.iter_from(&(start, TenantId(0), String::new()));
        rows.next().is_some_and(|row| row.start == start)
    }

    /// A corrected clock has moved the beginning of the running quarter, which was `before`. The new interval counts the
    /// running breaks, so the part of them that belongs to other teams moves there too.
    ///
    /// What earlier breaks can make up for stays, because the new interval may count less of a running break in the end.
    pub fn move_shared_breaks(&mut self, before: ClusterTime) {
        let (start, now) = (self.interval(), self.counters.now);
        let counted = self.breaks_in(start, now);
        let rows = self.break_intervals.iter_from(&(before, TenantId(0), String::new()));
        for row in rows.take_while(|row| row.start == before).cloned().collect::<Vec<_>>() {
            let key = (row.tenant, row.name.clone());
            let uncovered = Millis(row.in_other_teams.0.saturating_sub(row.time.0));
            let moved = uncovered.min(counted.get(&key).copied().unwrap_or_default());
            if moved > Millis(0) {
                self.break_intervals.update(&row.key(), |row| row.in_other_teams.0 -= moved.0);
                self.update_break(row.tenant, row.name, |row| row.in_other_teams += moved);
            }
        }
        self.break_intervals.commit();
    }

    fn running_breaks(
        &self,
        start: ClusterTime,
        end: ClusterTime,
    ) -> BTreeMap<(TenantId, String), Millis> {
        let of_agent = |row: &Agent| {
            Some((
                (row.tenant, self.name_of_break(row, &row.work)?),
                self.time_on_break(row, start, end),
            ))
        };
        self.logged_in_agents().filter_map(of_agent).collect()
    }

    fn name_of_break(&self, agent: &Agent, work: &WorkState) -> Option<String> {
        let reason = self.reason_of_break(work)?;
        Some(break_name(reason, &agent.name, self.team_of(agent).as_ref().map(Name::as_str)))
    }

    fn reason_of_break<'a>(&self, work: &'a WorkState) -> Option<&'a str> {
        let (WorkState::NotReady(why) | WorkState::Paused { why, .. }) = work else { return None };
        Some(why.word())
    }

    /// How much of an agent's present state lies between two times. The side that has their phone counts it.
    fn time_on_break(&self, agent: &Agent, start: ClusterTime, end: ClusterTime) -> Millis {
        if agent.login == LoginState::LoggedOut || self.is_away(agent.id) {
            return Millis(0);
        }
        end.since(agent.work_since.max(start))
    }

    fn update_break(
        &mut self,
        tenant: TenantId,
        name: String,
        change: impl Fn(&mut BreakInterval),
    ) {
        let start = self.interval();
        let mut row = BreakInterval { start, tenant, name, ..BreakInterval::default() };
        if self.break_intervals.update(&row.key(), &change).is_some() {
            return;
        }
        // More rows go than come. A corrected clock may return to the interval before, so that one stays.
        let is_old =
            |row: &&BreakInterval| start.since(row.start).0 > INTERVAL_MS + INTERVAL_OFF_MS;
        for key in
            self.break_intervals.iter().take(2).filter(is_old).map(Row::key).collect::<Vec<_>>()
        {
            self.break_intervals.remove(&key);
        }
        change(&mut row);
        self.break_intervals.insert(row);
    }
}

fn break_name(reason: &str, agent: &Name, team: Option<&str>) -> String {
    match team {
        Some(team) => format!("{reason}/{agent}/{team}"),
        None => format!("{reason}/{agent}"),
    }
}
