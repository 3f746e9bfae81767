//! How many more agents would hold the target, and where.
//!
//! Erlang's lack is the first guess. The real queue then plays with those agents, and the quarters that still miss the
//! target by more than chance get further ones.

use std::collections::BTreeMap;

use tandem_routing::{
    entity::Agent,
    forecast::days::{STAND_IN, Served, Worker},
    ids::SiteId,
};

use super::{Cancelled, Coverage, GoesOn, Played, Staffing, groups::Group};
use crate::{spans::joined, time::QUARTER_MS};

const PLAYS_MAX: usize = 3;
/// Callers who come close together fare alike, so a share is as uncertain as one of this many times fewer callers.
const ALIKE_CALLERS: f64 = 6.0;

/// Whom a further agent is like.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Like {
    Crew(usize),
    /// Nobody can serve this line yet.
    StandIn(usize),
}

#[derive(Debug)]
pub struct More {
    /// For each group, kind of agent and site: how many in each quarter.
    agents: BTreeMap<(usize, Like, SiteId), Vec<u32>>,
    /// The lines of each group.
    groups: Vec<Vec<usize>>,
    /// With these agents.
    pub played: Played,
}

impl More {
    /// The further agents in the groups of some lines, by site and quarter.
    #[must_use]
    pub fn of(&self, lines: &[usize]) -> BTreeMap<SiteId, Vec<u32>> {
        let mut sites: BTreeMap<SiteId, Vec<u32>> = BTreeMap::new();
        for ((group, _, site), counts) in &self.agents {
            if self.groups[*group].iter().any(|line| lines.binary_search(line).is_ok()) {
                let sums = sites.entry(*site).or_insert_with(|| vec![0; counts.len()]);
                sums.iter_mut().zip(counts).for_each(|(sum, count)| *sum += count);
            }
        }
        sites
    }

    /// The lines that a quarter's further agents would serve, each with the number of those agents.
    #[must_use]
    pub fn for_lines(&self, staffing: &Staffing<'_>, quarter: usize) -> BTreeMap<Vec<usize>, u32> {
        let mut kinds = BTreeMap::new();
        for (&(group, like, _), counts) in
            self.agents.iter().filter(|(_, counts)| counts[quarter] > 0)
        {
            let lines = match like {
                Like::Crew(crew) => staffing.groups[group].crews[crew].lines.clone(),
                Like::StandIn(line) => vec![line],
            };
            *kinds.entry(lines).or_default() += counts[quarter];
        }
        kinds
    }
}

/// How a played share stands to its target.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Verdict {
    Holds,
    /// Chance could explain the difference.
    Unclear,
    Misses,
}

fn judge(served: Served, target: f64) -> Verdict {
    let came = f64::from(served.came);
    let chance = 2.0 * (target * (1.0 - target) * ALIKE_CALLERS / came).sqrt();
    match f64::from(served.in_time) / came - target {
        off if off < -chance => Verdict::Misses,
        off if off > chance => Verdict::Holds,
        _ => Verdict::Unclear,
    }
}

impl Coverage<'_> {
    /// `played` is the same loss without further agents. They sit at `at`, or else at all other sites by their size.
    ///
    /// # Errors
    /// [`Cancelled`].
    pub fn more_agents(
        &self,
        lost: &[SiteId],
        at: Option<SiteId>,
        played: &Played,
        goes_on: GoesOn<'_>,
    ) -> Result<More, Cancelled> {
        let staffing = self.staffing;
        let groups = staffing.groups.iter().map(|group| group.lines.clone()).collect();
        let mut more = More { agents: BTreeMap::new(), groups, played: played.clone() };
        for round in 0..PLAYS_MAX {
            let mut has_grown = false;
            for (place, group) in staffing.groups.iter().enumerate() {
                let sizes = staffing.sizes_of_sites(group, lost, at);
                for quarter in 0..staffing.quarters() {
                    let mut lack = self.lack(group, quarter, &more.played, round);
                    while let Some(like) = choose(group, &mut lack) {
                        let Some(site) = more.smallest_share(place, quarter, &sizes) else { break };
                        let counts = more.agents.entry((place, like, site));
                        counts.or_insert_with(|| vec![0; staffing.quarters()])[quarter] += 1;
                        has_grown = true;
                    }
                }
            }
            if !has_grown {
                break;
            }
            let workers = [staffing.workers.clone(), staffing.workers_of(&more)].concat();
            more.played = staffing.play_with(&workers, lost, goes_on)?;
        }
        Ok(more)
    }

    /// The agents that each of a group's lines lacks.
    fn lack(
        &self,
        group: &Group,
        quarter: usize,
        played: &Played,
        round: usize,
    ) -> BTreeMap<usize, f64> {
        let staffing = self.staffing;
        let need = |line: usize| f64::from(staffing.need[line][quarter]);
        let served = |line: usize| played.0[line][quarter];
        let verdict = |line: usize| judge(served(line), staffing.lines[line].target);
        let (load, target) = staffing.load(&group.lines, quarter);
        let of_all = judge(group.lines.iter().map(|line| served(*line)).sum(), target);
        let group_need: f64 = group.lines.iter().map(|line| need(*line)).sum();
        let lack = |line: usize| {
            let by_erlang = need(line) - self.at_work(line, quarter);
            let verdict = if verdict(line) == Verdict::Unclear { of_all } else { verdict(line) };
            match verdict {
                Verdict::Unclear | Verdict::Misses if round == 0 && by_erlang > 0.0 => by_erlang,
                Verdict::Holds | Verdict::Unclear => 0.0,
                // A long line from earlier quarters must not ask for all agents anew.
                Verdict::Misses => {
                    let level =
                        f64::from(served(line).in_time) / f64::from(served(line).came.max(1));
                    let as_if = load.agents_for(level.clamp(target / 2.0, target));
                    f64::from(load.agents_for(target) - as_if).max(1.0) * need(line) / group_need
                }
            }
        };
        let needy = group.lines.iter().copied().filter(|line| need(*line) > 0.0);
        needy.map(|line| (line, lack(line))).collect()
    }
}

/// The kind of agent who can do most of what is lacking. Their work is taken off the lack.
fn choose(group: &Group, lack: &mut BTreeMap<usize, f64>) -> Option<Like> {
    let (&worst, _) = lack.iter().max_by(|one, other| one.1.total_cmp(other.1))?;
    if lack.values().sum::<f64>() < 0.1 {
        return None;
    }
    let of = |lines: &[usize]| lines.iter().filter_map(|line| lack.get(line)).sum::<f64>();
    let able = group.crews.iter().enumerate().filter(|(_, crew)| crew.lines.contains(&worst));
    // One supervisor who can do everything is no model for many.
    let merit = |crew: &super::groups::Crew| of(&crew.lines).min(1.0) * (crew.size as f64).sqrt();
    let best = able.max_by(|one, other| merit(one.1).total_cmp(&merit(other.1)));
    let (like, lines) = match best {
        Some((place, crew)) => (Like::Crew(place), crew.lines.clone()),
        None => (Like::StandIn(worst), vec![worst]),
    };
    let left = (1.0 - 1.0 / of(&lines)).max(0.0);
    lines.iter().for_each(|line| _ = lack.entry(*line).and_modify(|lack| *lack *= left));
    Some(like)
}

impl More {
    /// The site whose turn it is, so that each gets further agents in proportion to its size.
    fn smallest_share(
        &self,
        group: usize,
        quarter: usize,
        sizes: &[(SiteId, f64)],
    ) -> Option<SiteId> {
        let own = self.agents.range((group, Like::Crew(0), SiteId(0))..);
        let own = own.take_while(|((other, ..), _)| *other == group);
        let share = |(site, size): &(SiteId, f64)| {
            let there = own.clone().filter(|((.., other), _)| other == site);
            (f64::from(there.map(|(_, counts)| counts[quarter]).sum::<u32>()) + 0.5) / size
        };
        sizes.iter().min_by(|one, other| share(one).total_cmp(&share(other))).map(|(site, _)| *site)
    }
}

impl Staffing<'_> {
    /// The sites that can take further agents for a group. One that has none of them yet comes last.
    fn sizes_of_sites(
        &self,
        group: &Group,
        lost: &[SiteId],
        at: Option<SiteId>,
    ) -> Vec<(SiteId, f64)> {
        let is_left =
            |site: &&SiteId| !lost.contains(site) && self.state.site_takes_contacts(**site);
        let left =
            self.sites.iter().filter(is_left).filter(|site| at.is_none_or(|at| at == **site));
        let size = |site: &SiteId| {
            let own = group.crews.iter().filter(|crew| crew.example.site == *site);
            (*site, own.map(|crew| crew.size as f64).sum::<f64>().max(1e-6))
        };
        left.map(size).collect()
    }

    pub(super) fn workers_of(&self, more: &More) -> Vec<Worker> {
        let mut workers = Vec::new();
        for (&(group, like, site), counts) in &more.agents {
            let agent = match like {
                Like::Crew(crew) => {
                    Agent { id: STAND_IN, site, ..self.groups[group].crews[crew].example.clone() }
                }
                Like::StandIn(line) => {
                    let queue = self.state.queues().get(&self.lines[line].queue);
                    self.state.stand_in(&Vec::from_iter(queue), site)
                }
            };
            for rank in 0..counts.iter().copied().max().unwrap_or(0) {
                let quarters = counts.iter().enumerate().filter(|(_, count)| **count > rank);
                let begins = quarters.map(|(quarter, _)| self.stretch.start.plus(quarter).utc_ms());
                let shifts = joined(begins.map(|at| at..at + QUARTER_MS).collect());
                workers.push(Worker { agent: agent.clone(), shifts, absence: 0.0 });
            }
        }
        workers
    }
}
