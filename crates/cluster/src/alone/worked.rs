//! Counts each second of an agent's time once, although both sides may have seen it pass.
//!
//! The sides divide the time as far as they can: a copy counts from its beginning, and the cluster leaves out what it knows to
//! be the site's. But the cluster counts an agent whose phone it has too, and the site cannot learn of that. So the site sends
//! each agent's quarter of an hour as a whole, and the cluster drops the idle time for which that quarter has no room left.
//! The site's idle time goes first. The cluster's own follows, by a correction if the quarter is in the history already.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tandem_routing::{
    entity::{Agent, AgentInterval, SiteInterval},
    limits::INTERVAL_MS,
    name::Name,
    time::{ClusterTime, Millis, UtcMillis},
    versions::SAFE_DEFAULTS_SINCE,
};

use super::{Figure, Past, Sums, TimeGap};
use crate::{
    figures::{block::BreakSums, corrections::Correction, teams::Member},
    ids::{AgentId, SiteId, TenantId},
    machine::Machine,
    rows::rows,
};

/// Agents in one fact, which must fit a step of the merge with their breaks.
const AGENTS_PER_FACT_MAX: usize = 64;

/// What some agents have done at a lone site in one quarter of an hour.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Worked {
    pub quarter: UtcMillis,
    /// How much of the quarter had passed.
    pub passed: Millis,
    pub agents: Vec<AgentWorked>,
}

/// One agent's part of [`Worked`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AgentWorked {
    pub tenant: TenantId,
    /// A [`Member`].
    pub member: String,
    /// The site for which their time counts; `None` if they have been removed.
    pub site: Option<Name>,
    pub sums: AgentInterval,
    /// The parts of their time not ready, each under the name of its figure.
    pub breaks: Vec<(String, Millis)>,
    /// Their [`TimeOff`] in this quarter.
    pub off: Millis,
    /// When the site has not counted them in the rest of this quarter.
    pub gaps: Vec<TimeGap>,
}

/// For how long an agent had not been at work in the interval in which a copy began. Neither side counts that time, so it is
/// no room for the site's.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimeOff {
    pub agent: AgentId,
    pub tenant: TenantId,
    pub start: ClusterTime,
    pub time: Millis,
    /// When the copy began.
    pub until: ClusterTime,
}

rows! {
    TimeOff by AgentId: |row| (row.tenant, row.agent), |agent| agent.0.to_be_bytes();
}

fn time_at_work(sums: &AgentInterval) -> Millis {
    sums.talk + sums.wrap_up + sums.ringing + sums.available + sums.not_ready
}

/// Shortens a time by up to `excess_ms`, and returns by how much.
fn shorten(time: &mut Millis, excess_ms: u64) -> u64 {
    let cut_ms = time.0.min(excess_ms);
    time.0 -= cut_ms;
    cut_ms
}

impl AgentWorked {
    /// Work stays, because only the site knows of it. Returns what is left of the excess.
    fn drop_idle_time(&mut self, excess_ms: u64) -> Millis {
        let left_ms = excess_ms - shorten(&mut self.sums.available, excess_ms);
        let mut of_breaks_ms = shorten(&mut self.sums.not_ready, left_ms);
        let rest = Millis(left_ms - of_breaks_ms);
        for (_, time) in &mut self.breaks {
            of_breaks_ms -= shorten(time, of_breaks_ms);
        }
        rest
    }
}

// --- at the lone site ----------------------------------------------------------------------------

impl Machine {
    /// Ends the time that the cluster counts. A new copy forgets it with its other figures.
    pub(super) fn end_time_before_stint(&mut self) {
        if self.header().machine_version < SAFE_DEFAULTS_SINCE {
            return;
        }
        self.queue.count_agents_times();
        let start = self.queue.interval();
        let now = self.now();
        let time_off = |row: &Agent| {
            let counted = time_at_work(&self.done_in(row.id, start, now));
            let time = Millis(now.since(start).0.saturating_sub(counted.0));
            (time.0 > 0).then_some(TimeOff {
                agent: row.id,
                tenant: row.tenant,
                start,
                time,
                until: now,
            })
        };
        for row in self.queue.agents().iter().filter_map(time_off).collect::<Vec<_>>() {
            self.times_off.insert(row);
        }
    }

    /// True for a copy that sends the figures of agents, breaks and sites with [`Self::keep_worked_for_merge`].
    pub(crate) fn sends_worked(&self) -> bool {
        self.is_alone() && self.header().machine_version >= SAFE_DEFAULTS_SINCE
    }

    /// Makes facts of what agents have done in an interval before `end`.
    pub(crate) fn keep_worked_for_merge(
        &mut self,
        start: ClusterTime,
        quarter: UtcMillis,
        end: ClusterTime,
    ) {
        let passed_ms = self.queue.utc().map_or(INTERVAL_MS, |utc| utc.0.saturating_sub(quarter.0));
        let passed = Millis(passed_ms.max(end.since(start).0).min(INTERVAL_MS));
        for agents in self.agents_worked(start, end).chunks(AGENTS_PER_FACT_MAX) {
            self.keep_for_merge(&Past::Worked(Worked { quarter, passed, agents: agents.to_vec() }));
        }
        // The cluster adds a site's times up from those of its agents.
        let answers = self.queue.sites().iter().filter_map(|site| {
            let &SiteInterval { answered, from_elsewhere, .. } =
                self.queue.site_intervals().get(&(start, site.id))?;
            let sums = SiteInterval { answered, from_elsewhere, ..SiteInterval::default() };
            (answered > 0).then(|| Figure::new(TenantId::CLUSTER, &site.name, Sums::Site(sums)))
        });
        let figures: Vec<_> = answers.collect();
        if !figures.is_empty() {
            self.keep_for_merge(&Past::Figures { quarter: Some(quarter), figures });
        }
    }

    fn agents_worked(&self, start: ClusterTime, end: ClusterTime) -> Vec<AgentWorked> {
        let mut breaks = BTreeMap::<_, Vec<_>>::new();
        for ((tenant, name), time) in self.queue.breaks_in(start, end) {
            let (_, member) = name.split_once('/').expect("a break's name has its reason first");
            breaks.entry((tenant, member.to_owned())).or_default().push((name, time));
        }
        let mut all = Vec::new();
        for (tenant, member, sums) in self.agents_by_team(start, end) {
            if sums.is_empty() || tenant == TenantId::TESTS {
                continue;
            }
            let agent = self.agent_of_member(tenant, &member);
            let site = agent.and_then(|row| self.queue.sites().get(&row.site));
            let off = agent.and_then(|row| self.times_off.get(&row.id));
            let off = off.filter(|row| row.start == start);
            let alone = TimeGap { from: off.map_or(start, |row| row.until), to: end };
            let gaps = agent.map(|row| self.gaps_of(row)).unwrap_or_default();
            all.push(AgentWorked {
                tenant,
                site: site.map(|row| row.name.clone()),
                sums,
                breaks: breaks.remove(&(tenant, member.clone())).unwrap_or_default(),
                off: off.map_or(Millis(0), |row| row.time),
                gaps: gaps.into_iter().filter_map(|gap| gap.within(alone)).collect(),
                member,
            });
        }
        all
    }

    fn agent_of_member(&self, tenant: TenantId, member: &str) -> Option<&Agent> {
        self.queue.agent_named(tenant, &Member::read(member).agent.parse().ok()?)
    }
}

// --- in the cluster ------------------------------------------------------------------------------

impl Machine {
    /// The cluster has had no majority since this time. Its serving sites were alone, so they count their agents' time.
    pub(crate) fn leave_time_to_sites(&mut self, since: ClusterTime) {
        if self.header().machine_version < SAFE_DEFAULTS_SINCE {
            return;
        }
        let serving = || self.standbys.iter().filter(|row| row.node.is_some());
        let is_a_sites = |agent: &&Agent| serving().any(|row| self.has_phone_at(row.site, agent));
        let agents: Vec<_> =
            self.queue.logged_in_agents().filter(is_a_sites).map(|row| row.id).collect();
        if !agents.is_empty() {
            self.queue.leave_time_out(&agents, since);
        }
    }

    pub(super) fn take_worked(&mut self, site: SiteId, worked: &Worked) {
        let mut figures = Vec::new();
        let mut sites = BTreeMap::<Name, SiteInterval>::new();
        let mut corrections = Vec::new();
        let later = self.open_quarter().filter(|open| worked.quarter < open.begins);
        let past = later.map(|open| self.interval_of_past(worked.quarter, open).0);
        for mut agent in worked.agents.iter().cloned() {
            let rest = agent.drop_idle_time(self.excess_ms(site, worked, &agent).unwrap_or(0));
            if rest > Millis(0) {
                if let Some(start) = past {
                    corrections.extend(self.drop_past_idle_time(start, &agent, rest));
                } else {
                    self.drop_running_idle_time(&agent, rest);
                }
            }
            let AgentWorked { tenant, member, site, sums, breaks, .. } = agent;
            let AgentInterval { talk, wrap_up, ringing, available, not_ready, .. } = sums;
            let times = SiteInterval {
                talk,
                wrap_up,
                ringing,
                available,
                not_ready,
                ..SiteInterval::default()
            };
            if let Some(site) = site {
                sites.entry(site).or_default().add(&times);
            }
            figures.push(Figure { tenant, name: member, sums: Sums::Agent(sums) });
            for (name, time) in breaks {
                figures.push(Figure { tenant, name, sums: Sums::Break(BreakSums { time }) });
            }
        }
        for (name, times) in sites {
            figures.push(Figure::new(TenantId::CLUSTER, &name, Sums::Site(times)));
        }
        if let Some(start) = past {
            self.write_corrections(worked.quarter, start, &corrections);
        }
        // This comes last, because it tells the nodes to add the quarter's day up again.
        self.take_figures(site, Some(worked.quarter), &figures);
    }

    /// Makes room for an agent's work at the site in the running quarter. Only their present team's time gives way.
    fn drop_running_idle_time(&mut self, agent: &AgentWorked, excess: Millis) {
        if let Some(id) = self.agent_of_member(agent.tenant, &agent.member).map(|row| row.id) {
            let start = self.queue.interval();
            let own = self.not_yet_noted(id, start, self.now());
            self.queue.take_idle_time_back(id, start, excess, &own);
        }
    }

    /// Makes that room in an interval that is over. Returns what the history must take off too.
    fn drop_past_idle_time(
        &mut self,
        start: ClusterTime,
        agent: &AgentWorked,
        excess: Millis,
    ) -> Option<Correction> {
        let row = self.agent_of_member(agent.tenant, &agent.member)?;
        let id = row.id;
        let site = self.queue.sites().get(&row.site).map(|site| site.name.clone());
        let mut taken = AgentInterval::default();
        for (start, own) in self.done_in_past_quarter(id, start) {
            let rest = Millis(excess.0 - time_at_work(&taken).0);
            taken.add(&self.queue.take_idle_time_back(id, start, rest, &own));
        }
        Some(Correction {
            tenant: agent.tenant,
            member: agent.member.clone(),
            site,
            available: taken.available,
            not_ready: taken.not_ready,
        })
    }

    /// What an agent has done in a quarter that is over, under each beginning that it has. `start` is the one by today's
    /// clock, which may have been corrected since the quarter began.
    fn done_in_past_quarter(
        &self,
        id: AgentId,
        start: ClusterTime,
    ) -> Vec<(ClusterTime, AgentInterval)> {
        let quarter = self.queue.quarter_of(start);
        let others =
            self.former_starts(start).filter(|other| self.queue.quarter_of(*other) == quarter);
        let ends =
            others.map(|other| (other, other)).chain([(start, self.queue.interval_end(start))]);
        let parts = ends.map(|(start, end)| (start, self.done_in(id, start, end)));
        parts.filter(|(_, sums)| !sums.is_empty()).collect()
    }

    /// By how much both sides' times of an agent exceed their quarter. `None` if the cluster has no figures to compare.
    fn excess_ms(&self, site: SiteId, worked: &Worked, agent: &AgentWorked) -> Option<u64> {
        let open = self.open_quarter().filter(|open| worked.quarter <= open.begins)?;
        let row = self.agent_of_member(agent.tenant, &agent.member)?;
        let id = row.id;
        let (ours, passed_ms) = if worked.quarter == open.begins {
            let here_ms = self.queue.utc()?.0.saturating_sub(open.begins.0);
            (self.done_in(id, open.start, self.now()), here_ms.max(worked.passed.0))
        } else {
            let (start, is_kept) = self.interval_of_past(worked.quarter, open);
            let mut sums = AgentInterval::default();
            let parts = is_kept.then(|| self.done_in_past_quarter(id, start))?;
            parts.iter().for_each(|(_, part)| sums.add(part));
            (sums, INTERVAL_MS)
        };
        let ours = time_at_work(&ours);
        let claimed = agent.off
            + self.time_at_no_side(site, row, &agent.gaps)
            + ours
            + time_at_work(&agent.sums);
        Some(claimed.0.saturating_sub(passed_ms).min(ours.0))
    }

    /// The part of a site's gaps in which surely nobody has counted an agent. Another site may have had them at any time
    /// before its latest merge.
    fn time_at_no_side(&self, site: SiteId, agent: &Agent, gaps: &[TimeGap]) -> Millis {
        let others = self.standbys.iter().filter(|other| other.site != site);
        let merged_at = others.flat_map(|other| &other.merged).map(|merged| merged.at).max();
        let since = TimeGap { from: merged_at.unwrap_or_default(), to: self.now() };
        let sure: Vec<TimeGap> = gaps.iter().filter_map(|gap| gap.within(since)).collect();
        self.time_in_common_gaps(agent, &sure)
    }
}
