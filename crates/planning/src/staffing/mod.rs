//! How many agents a forecast needs, and what the shifts achieve.
//!
//! A *group* is some queues that share agents. [`Staffing::new`] finds each group's need by Erlang A. [`Staffing::coverage`]
//! divides the scheduled agents among the queues, so that any choice of queues and sites can be added up. Erlang knows no
//! skills or sites, so [`Staffing::play`] lets the real queue say what the service level will be.

mod advice;
mod coverage;
mod groups;
mod more;
#[cfg(test)]
mod tests;

use std::ops::Range;

use tandem_routing::{
    entity::{Agent, Channel, QueueInterval},
    forecast::{
        Arrived, Habits,
        days::{Demand, Script, Served, Worker},
    },
    ids::{QueueId, SiteId},
    limits::SHORT_ABANDON_MS,
    state::State,
    time::{Millis, UtcMillis},
};

use self::groups::Group;
pub use self::{
    advice::{SafeHour, Weights},
    coverage::Coverage,
    groups::related_queues,
    more::More,
};
use crate::{
    erlang::Load,
    forecast::Estimate,
    time::{QUARTER_S, Quarter},
};

/// A group that expects fewer contacts in a quarter needs nobody.
const CONTACTS_MIN: f64 = 0.05;
/// The contacts that all runs of one play should have. A small center needs many runs, because chance matters more there.
const CONTACTS_PLAYED: f64 = 60_000.0;
const RUNS_MAX: f64 = 60.0;
/// The patience of a queue in which nobody has hung up yet, and for how many callers that guess counts.
const USUAL_PATIENCE: (u64, u64) = (180_000, 5);

/// A queue with its forecast.
#[derive(Debug, Clone)]
pub struct Line {
    pub queue: QueueId,
    /// The share of its callers who should be answered in time.
    pub target: f64,
    pub within: Millis,
    pub ring: Millis,
    pub patience: Option<Millis>,
    /// The share of scheduled time that is lost.
    pub absence: f64,
    /// Its callers are like these. There is at least one.
    pub likes: Vec<Arrived>,
    /// For each quarter.
    pub offered: Vec<Estimate>,
    pub handling_s: Vec<f64>,
}

impl Line {
    /// Hands a quarter's contacts to another line.
    pub fn pass_on(&mut self, quarter: usize, to: &mut Self) {
        let (own, theirs) = (std::mem::take(&mut self.offered[quarter]), to.offered[quarter]);
        if own.mean > 0.0 {
            let work_s = own.mean * self.handling_s[quarter] + theirs.mean * to.handling_s[quarter];
            to.handling_s[quarter] = work_s / (own.mean + theirs.mean);
            to.offered[quarter] = [own, theirs].into_iter().sum();
        }
    }

    fn channel(&self) -> Channel {
        let count =
            |channel: &Channel| self.likes.iter().filter(|like| like.channel == *channel).count();
        Channel::ALL.into_iter().rev().max_by_key(count).unwrap_or(Channel::Voice)
    }
}

/// The waiting that a queue has for each caller who hangs up. Those who were answered would have waited longer, so their
/// waits count too. The first seconds are left out: they say nothing about the long waits that the loss of a site brings.
#[must_use]
pub fn patience(lately: &QueueInterval) -> Millis {
    let (usual_ms, callers) = USUAL_PATIENCE;
    let first_seconds_ms = SHORT_ABANDON_MS * u64::from(lately.abandoned);
    let waited_ms = lately.wait_answered.0.saturating_sub(lately.ringing.0)
        + lately.wait_abandoned.0.saturating_sub(first_seconds_ms);
    let gave_up = u64::from(lately.abandoned.saturating_sub(lately.abandoned_short));
    Millis(((waited_ms + callers * usual_ms) / (gave_up + callers)).clamp(1_000, 86_400_000))
}

/// Somebody has given up waiting for the result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Cancelled;

/// Says whether anybody still waits for the result.
pub type GoesOn<'a> = &'a dyn Fn() -> bool;

/// What the real queue has made of each line's contacts in each quarter.
#[derive(Debug, Clone)]
pub struct Played(pub Vec<Vec<Served>>);

impl Played {
    #[must_use]
    pub fn of(&self, lines: &[usize], quarters: Range<usize>) -> Served {
        lines.iter().flat_map(|line| &self.0[*line][quarters.clone()]).copied().sum()
    }
}

/// Lines and quarters are named by their places.
#[derive(Debug)]
pub struct Staffing<'a> {
    state: &'a State,
    stretch: Range<Quarter>,
    lines: &'a [Line],
    workers: Vec<Worker>,
    sites: Vec<SiteId>,
    groups: Vec<Group>,
    /// For each line: how many of its contacts an agent has at once.
    at_once: Vec<f64>,
    /// For each line and quarter: its part of the agents who must be at work.
    need: Vec<Vec<f32>>,
}

impl<'a> Staffing<'a> {
    /// Workers at a site that takes no contacts are left out.
    ///
    /// # Errors
    /// [`Cancelled`].
    pub fn new(
        state: &'a State,
        stretch: Range<Quarter>,
        lines: &'a [Line],
        mut workers: Vec<Worker>,
        goes_on: GoesOn<'_>,
    ) -> Result<Self, Cancelled> {
        workers.retain(|worker| state.site_takes_contacts(worker.agent.site));
        let sites: Vec<SiteId> = state.sites().iter().map(|row| row.id).collect();
        let groups = groups::find(state, &stretch, lines, &mut workers);
        let mut at_once = vec![1.0; lines.len()];
        for group in &groups {
            for line in &group.lines {
                let able = group.crews.iter().filter(|crew| crew.lines.contains(line));
                let channel = lines[*line].channel();
                let most = able.map(|crew| crew.example.capacity.most(channel)).max();
                at_once[*line] = most.unwrap_or(1).max(1).into();
            }
        }
        let need = vec![vec![0.0; stretch.end.since(stretch.start)]; lines.len()];
        let mut staffing = Self { state, stretch, lines, workers, sites, groups, at_once, need };
        for group in 0..staffing.groups.len() {
            for quarter in 0..staffing.quarters() {
                if !goes_on() {
                    return Err(Cancelled);
                }
                staffing.find_need(group, quarter);
            }
        }
        Ok(staffing)
    }

    #[must_use]
    pub fn quarters(&self) -> usize {
        self.stretch.end.since(self.stretch.start)
    }

    /// The sites of those who can serve any of these lines.
    #[must_use]
    pub fn sites_of(&self, lines: &[usize]) -> Vec<SiteId> {
        let crews = self.groups.iter().flat_map(|group| &group.crews);
        let able: Vec<SiteId> = crews
            .filter(|crew| crew.lines.iter().any(|line| lines.binary_search(line).is_ok()))
            .map(|crew| crew.example.site)
            .collect();
        self.sites.iter().copied().filter(|site| able.contains(site)).collect()
    }

    /// Some lines as one queue, and its target.
    fn load(&self, lines: &[usize], quarter: usize) -> (Load, f64) {
        let contacts: f64 = lines.iter().map(|at| self.lines[*at].offered[quarter].mean).sum();
        let mean = |of: &dyn Fn(usize, &Line) -> f64| {
            let weighted =
                |at: &usize| of(*at, &self.lines[*at]) * self.lines[*at].offered[quarter].mean;
            lines.iter().map(weighted).sum::<f64>() / contacts.max(f64::MIN_POSITIVE)
        };
        let seconds = |time: Millis| time.0 as f64 / 1_000.0;
        let gives_up = mean(&|_, line| {
            line.patience.map_or(0.0, |patience| seconds(patience).max(1.0).recip())
        });
        // A ringing phone keeps its agent busy, and its caller waiting.
        let busy =
            |at, line: &Line| (line.handling_s[quarter] + seconds(line.ring)) / self.at_once[at];
        let load = Load {
            contacts_per_s: contacts / QUARTER_S,
            handling_s: mean(&busy).max(1.0),
            patience_s: (gives_up > 0.0).then(|| gives_up.recip()),
            within_s: mean(&|_, line| (seconds(line.within) - seconds(line.ring)).max(0.0)),
        };
        (load, mean(&|_, line| line.target))
    }

    /// Agents who serve all of a group's queues need as few as one queue would, and agents who serve one each need as many
    /// as separate queues. A little sharing gains most of the difference.
    fn find_need(&mut self, group: usize, quarter: usize) {
        let Group { lines, sharing, .. } = &self.groups[group];
        let (together, target) = self.load(lines, quarter);
        if together.contacts_per_s * QUARTER_S < CONTACTS_MIN {
            return;
        }
        let mut need = f64::from(together.agents_for(target));
        let each: Vec<_> = lines.iter().map(|line| self.load(&[*line], quarter)).collect();
        if *sharing < 1.0 {
            let busy =
                each.iter().filter(|(load, _)| load.contacts_per_s * QUARTER_S >= CONTACTS_MIN);
            let apart: u32 = busy.map(|(load, target)| load.agents_for(*target)).sum();
            need += ((f64::from(apart) - need).max(0.0) * (1.0 - sharing.sqrt())).round();
        }
        let erlangs: f64 = each.iter().map(|(load, _)| load.erlangs()).sum();
        for (line, (load, _)) in lines.iter().zip(each) {
            self.need[*line][quarter] = (need * load.erlangs() / erlangs) as f32;
        }
    }

    /// The contacts that one run has.
    #[must_use]
    pub fn contacts(&self) -> f64 {
        self.lines.iter().flat_map(|line| &line.offered).map(|offered| offered.mean).sum()
    }

    /// # Errors
    /// [`Cancelled`].
    pub fn play(&self, lost: &[SiteId], goes_on: GoesOn<'_>) -> Result<Played, Cancelled> {
        self.play_with(&self.workers, lost, goes_on)
    }

    fn play_with(
        &self,
        workers: &[Worker],
        lost: &[SiteId],
        goes_on: GoesOn<'_>,
    ) -> Result<Played, Cancelled> {
        let demand = |line: &Line| {
            let Line { ring, patience, .. } = *line;
            let habits = |handling_s: f64| Habits {
                ring,
                talk: Millis((handling_s * 1e3) as u64),
                patience,
                // As in Erlang A, only a wait for a free agent uses patience up.
                calm: ring,
            };
            let quarters = line.offered.iter().zip(&line.handling_s);
            let quarters =
                quarters.map(|(offered, handling_s)| (offered.mean, habits(*handling_s)));
            Demand { queue: line.queue, likes: line.likes.clone(), quarters: quarters.collect() }
        };
        let demands: Vec<Demand> = self.lines.iter().map(demand).collect();
        // Copying an agent, or a shift of theirs, costs about as much as playing a contact.
        let shifts: usize = self.workers.iter().map(|worker| worker.shifts.len()).sum();
        let of_a_run = self.contacts() + (shifts + self.state.agents().len()) as f64;
        let runs = (CONTACTS_PLAYED / of_a_run).clamp(1.0, RUNS_MAX) as u32;
        let begins = UtcMillis(self.stretch.start.utc_ms());
        let script = Script { begins, demands: &demands, workers, lost, runs };
        self.state.play_days(&script, goes_on).map(Played).ok_or(Cancelled)
    }
}

/// True when a queue's contacts can reach an agent, at once or after a step.
fn can_serve(state: &State, agent: &Agent, queue: QueueId) -> bool {
    let Some(row) = state.queues().get(&queue) else { return false };
    let later = row.rules.steps.iter().map(|step| &step.requirement);
    agent.queues.contains(&queue)
        && later.chain([&row.requirement]).any(|asked| asked.is_met(&agent.abilities()))
}
