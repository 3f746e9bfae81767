//! Agents' figures carry the team that the agent had when they were counted, so a later move changes no report.
//!
//! The queue counts an agent's quarter of an hour as a whole. When the agent leaves a team, what was counted so far is
//! noted for that team, and the rest of the quarter goes to the next.

use std::{collections::BTreeMap, fmt};

use serde::{Deserialize, Serialize};
use tandem_routing::{
    entity::AgentInterval,
    limits::{INTERVAL_MS, INTERVAL_OFF_MS},
    name::Name,
    table::Row,
    time::ClusterTime,
};

use crate::{
    ids::{AgentId, TenantId},
    machine::Machine,
    rows::rows,
};

/// An agent in a team, as stored figures name them: `amy/north`, or `amy` without a team. No name has a slash.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Member<'a> {
    pub agent: &'a str,
    /// Empty for none.
    pub team: &'a str,
}

impl<'a> Member<'a> {
    #[must_use]
    pub fn of(agent: &'a Name, team: Option<&'a Name>) -> Self {
        Self { agent: agent.as_str(), team: team.map_or("", Name::as_str) }
    }

    #[must_use]
    pub fn read(name: &'a str) -> Self {
        let (agent, team) = name.split_once('/').unwrap_or((name, ""));
        Self { agent, team }
    }
}

impl fmt::Display for Member<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.team {
            "" => f.write_str(self.agent),
            team => write!(f, "{}/{team}", self.agent),
        }
    }
}

/// The part of an agent's interval that belongs to a team which they have left.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TeamInterval {
    /// A [`Member`]. Empty for time that another interval of the same quarter has given to a team already.
    pub member: String,
    /// It has the interval's start, the agent and the tenant too.
    pub sums: AgentInterval,
}

rows! {
    TeamInterval by (ClusterTime, AgentId, String):
        |row| (row.sums.tenant, (row.sums.start, row.sums.agent, row.member.clone())),
        |(start, agent, member)| start.0.to_be_bytes().into_iter().chain(agent.0.to_be_bytes()).chain(member.bytes());
}

impl Machine {
    /// Notes the figures so far of the agents whom the running command has moved or removed.
    pub(crate) fn follow_teams(&mut self) {
        let moved = self.queue.moved_agents();
        if moved.is_empty() {
            return;
        }
        let before = self.queue.agents().changed().filter_map(|(_, before)| before);
        let known: BTreeMap<_, _> =
            before.map(|row| ((row.tenant, row.name.clone()), row.id)).collect();
        let (start, now) = (self.queue.interval(), self.queue.counted_until());
        for (key @ (tenant, name), team) in &moved {
            let present = || self.queue.agent_named(*tenant, name).map(|row| row.id);
            if let Some(agent) = known.get(key).copied().or_else(present) {
                let former = self.former_starts(start).map(|start| (start, start));
                for (start, end) in former.chain([(start, now)]).collect::<Vec<_>>() {
                    let sums = self.not_yet_noted(agent, start, end);
                    self.note_for_team(
                        Member::of(name, team.as_ref()),
                        AgentInterval { start, agent, tenant: *tenant, ..sums },
                    );
                }
            }
        }
    }

    /// The other beginnings that an interval may have had, and to which a corrected clock may return. They are whole seconds.
    pub(crate) fn former_starts(&self, running: ClusterTime) -> impl Iterator<Item = ClusterTime> {
        let first = running.0.saturating_sub(INTERVAL_OFF_MS).next_multiple_of(1_000);
        let seconds = (first..running.0 + INTERVAL_OFF_MS).step_by(1_000).map(ClusterTime);
        seconds.filter(move |start| *start != running)
    }

    /// A merge brings figures of the running interval, and their agent may have left that team meanwhile.
    pub(crate) fn keep_team_of_merged(
        &mut self,
        tenant: TenantId,
        member: Member<'_>,
        sums: &AgentInterval,
    ) {
        let agent =
            member.agent.parse().ok().and_then(|name| self.queue.agent_named(tenant, &name));
        if let Some(row) = agent
            && Member::of(&row.name, self.queue.team_of(row).as_ref()) != member
        {
            let (start, agent) = (self.queue.interval(), row.id);
            self.note_for_team(member, AgentInterval { start, agent, tenant, ..*sums });
        }
    }

    fn note_for_team(&mut self, member: Member<'_>, sums: AgentInterval) {
        let row = TeamInterval { member: member.to_string(), sums };
        if !sums.is_empty()
            && self.team_intervals.update(&row.key(), |known| known.sums.add(&sums)).is_none()
        {
            self.team_intervals.insert(row);
        }
    }

    /// A corrected clock has moved the beginning of the running quarter, which was `before`. The new interval counts what
    /// agents are still doing, so the part of that which is noted for their former teams moves there too. If it stayed, it
    /// would be taken from their present team again when the clock returns.
    ///
    /// The interval before must be written after this.
    pub(super) fn move_notes(&mut self, before: ClusterTime) {
        let (start, now) = (self.queue.interval(), self.now());
        let rows = self.team_intervals.iter_from(&(before, AgentId(0), String::new()));
        for row in rows.take_while(|row| row.sums.start == before).cloned().collect::<Vec<_>>() {
            let agent = row.sums.agent;
            let mut surplus = AgentInterval::default();
            self.noted(agent, before).for_each(|note| surplus.add(&note.sums));
            surplus.subtract(&self.done_in(agent, before, before));
            // Both intervals are reported together, so it does not matter which team's note gives the surplus up.
            let moved = least(least(row.sums, &surplus), &self.not_yet_noted(agent, start, now));
            if moved.is_empty() {
                continue;
            }
            let mut rest = row.clone();
            rest.sums.subtract(&moved);
            if rest.sums.is_empty() {
                self.team_intervals.remove(&row.key());
            } else {
                self.team_intervals.insert(rest);
            }
            self.note_for_team(Member::read(&row.member), AgentInterval { start, ..moved });
        }
    }

    fn noted(&self, id: AgentId, start: ClusterTime) -> impl Iterator<Item = &TeamInterval> {
        let rows = self.team_intervals.iter_from(&(start, id, String::new()));
        rows.take_while(move |row| (row.sums.start, row.sums.agent) == (start, id))
    }

    /// What an agent has done in an interval before `end`.
    pub(crate) fn done_in(
        &self,
        id: AgentId,
        start: ClusterTime,
        end: ClusterTime,
    ) -> AgentInterval {
        let mut sums = self.queue.agent_intervals().get(&(start, id)).copied().unwrap_or_default();
        if let Some(agent) = self.queue.agents().get(&id) {
            if agent.counted.start == start {
                sums.add(&agent.counted);
            }
            *sums.time_in(&agent.work) += self.going_on(agent, start, end);
        }
        sums
    }

    /// The same, except what is noted for teams that they have left.
    pub(crate) fn not_yet_noted(
        &self,
        id: AgentId,
        start: ClusterTime,
        end: ClusterTime,
    ) -> AgentInterval {
        let mut sums = self.done_in(id, start, end);
        self.noted(id, start).for_each(|row| sums.subtract(&row.sums));
        sums
    }

    /// The figures of all agents in an interval before `end`, each under the name of a [`Member`].
    pub(crate) fn agents_by_team(
        &self,
        start: ClusterTime,
        end: ClusterTime,
    ) -> Vec<(TenantId, String, AgentInterval)> {
        let state = &self.queue;
        let rows = || {
            state
                .agent_intervals()
                .iter_from(&(start, AgentId(0)))
                .take_while(|row| row.start == start)
        };
        // All others have nothing in this quarter, and a block leaves those out.
        let mut ids: Vec<AgentId> =
            state.agents_counted_in(start).chain(rows().map(|row| row.agent)).collect();
        ids.sort();
        ids.dedup();
        let present = ids.iter().filter_map(|id| state.agents().get(id)).map(|row| {
            let name = Member::of(&row.name, state.team_of(row).as_ref()).to_string();
            (row.tenant, name, self.not_yet_noted(row.id, start, end))
        });
        let removed = rows().filter(|row| !state.agents().contains(&row.agent));
        let removed = removed
            .map(|row| (row.tenant, String::new(), self.not_yet_noted(row.agent, start, end)));
        let noted = self.team_intervals.iter_from(&(start, AgentId(0), String::new()));
        let noted =
            noted.take_while(|row| row.sums.start == start).filter(|row| !row.member.is_empty());
        present
            .chain(removed)
            .chain(noted.map(|row| (row.sums.tenant, row.member.clone(), row.sums)))
            .collect()
    }

    /// A corrected clock may return to the interval before, so that one stays.
    pub(super) fn drop_old_team_intervals(&mut self) {
        let running = self.queue.interval();
        let is_old =
            |row: &&TeamInterval| running.since(row.sums.start).0 > INTERVAL_MS + INTERVAL_OFF_MS;
        for key in self.team_intervals.iter().take_while(is_old).map(Row::key).collect::<Vec<_>>() {
            self.team_intervals.remove(&key);
        }
        self.team_intervals.commit();
    }
}

/// The lesser of each figure, with the start, the agent and the tenant of `sums`.
fn least(mut sums: AgentInterval, limit: &AgentInterval) -> AgentInterval {
    let mut excess = sums;
    excess.subtract(limit);
    sums.subtract(&excess);
    sums
}
