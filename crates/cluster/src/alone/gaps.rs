//! Notes when a side has not counted an agent, because they were logged out or the other side had them.
//!
//! The merge finds time that both sides have counted by the room that a quarter of an hour has. Time that neither has counted
//! is no such room, so both note their gaps while a stint may run.

use serde::{Deserialize, Serialize};
use tandem_routing::{
    entity::{Agent, LoginState},
    time::{ClusterTime, Millis},
    versions::SAFE_DEFAULTS_SINCE,
};

use crate::{
    ids::{AgentId, TenantId},
    limits::GAPS_KEPT,
    machine::Machine,
    rows::rows,
};

/// A time in which a side has not counted an agent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimeGap {
    pub from: ClusterTime,
    pub to: ClusterTime,
}

/// An agent's latest gaps, the oldest first. They end where the agent's present state begins, or before.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AgentGaps {
    pub agent: AgentId,
    pub tenant: TenantId,
    pub gaps: Vec<TimeGap>,
}

rows! {
    AgentGaps by AgentId: |row| (row.tenant, row.agent), |agent| agent.0.to_be_bytes();
}

impl TimeGap {
    /// The part that lies in the other one too.
    pub(super) fn within(self, other: Self) -> Option<Self> {
        let from = self.from.max(other.from);
        let to = self.to.min(other.to);
        (from < to).then_some(Self { from, to })
    }
}

/// Adds a gap that does not begin before the last one, and joins the two if they touch.
fn append(gaps: &mut Vec<TimeGap>, gap: TimeGap) {
    if let Some(last) = gaps.last_mut()
        && gap.from <= last.to
    {
        last.to = last.to.max(gap.to);
    } else {
        gaps.push(gap);
    }
}

impl Machine {
    /// Keeps the gaps that the agents' rows showed before the running command, and show no longer.
    pub(crate) fn follow_gaps(&mut self) {
        if self.header().machine_version < SAFE_DEFAULTS_SINCE {
            return;
        }
        if !self.is_alone() && !self.awaits_figures() {
            self.agent_gaps.clear();
            return;
        }
        let changed = self.queue.agents().changed();
        let ended: Vec<_> = changed.filter_map(|(_, before)| self.ended_gap(before?)).collect();
        for (agent, tenant, gap) in ended {
            let mut gaps =
                self.agent_gaps.get(&agent).map(|row| row.gaps.clone()).unwrap_or_default();
            append(&mut gaps, gap);
            gaps.drain(..gaps.len().saturating_sub(GAPS_KEPT));
            self.agent_gaps.insert(AgentGaps { agent, tenant, gaps });
        }
    }

    fn ended_gap(&self, before: &Agent) -> Option<(AgentId, TenantId, TimeGap)> {
        let after = self.queue.agents().get(&before.id)?;
        let gap = TimeGap { from: before.work_since, to: after.work_since };
        let is_gap = gap.from < gap.to
            && (before.login == LoginState::LoggedOut || self.was_away(before.id));
        is_gap.then_some((before.id, before.tenant, gap))
    }

    /// True when the other side had an agent before the running command.
    fn was_away(&self, agent: AgentId) -> bool {
        let first = self.away_agents.changed().find(|(id, _)| **id == agent);
        first.map_or_else(|| self.away_agents.contains(&agent), |(_, before)| before.is_some())
    }

    /// All known gaps of an agent at this side, up to now.
    pub(super) fn gaps_of(&self, agent: &Agent) -> Vec<TimeGap> {
        let mut gaps =
            self.agent_gaps.get(&agent.id).map(|row| row.gaps.clone()).unwrap_or_default();
        if agent.login == LoginState::LoggedOut || self.queue.is_away(agent.id) {
            append(&mut gaps, TimeGap { from: agent.work_since, to: self.now() });
        }
        gaps
    }

    /// How much of the other side's gaps this side has not counted either.
    pub(super) fn time_in_common_gaps(&self, agent: &Agent, theirs: &[TimeGap]) -> Millis {
        let mut time = Millis(0);
        for ours in self.gaps_of(agent) {
            for common in theirs.iter().filter_map(|gap| gap.within(ours)) {
                time += common.to.since(common.from);
            }
        }
        time
    }
}
