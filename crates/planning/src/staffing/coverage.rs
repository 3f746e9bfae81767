//! Divides the scheduled agents among their queues, so that each queue gets the same share of its need where skills allow.

use tandem_routing::ids::SiteId;

use super::{Staffing, groups::Group};
use crate::forecast::{Estimate, NORMAL_90};

/// Each round moves agents towards the queues that lack most.
const ROUNDS_MAX: usize = 30;
/// The division is good enough when no queue's agents change by more in a round.
const SETTLED: f64 = 0.01;

#[derive(Debug)]
pub struct Coverage<'a> {
    pub(super) staffing: &'a Staffing<'a>,
    /// For each line, and in it for each quarter and site.
    scheduled: Vec<Vec<f32>>,
    /// For each line and site: its share of all who can serve the line.
    shares: Vec<Vec<f64>>,
}

impl Staffing<'_> {
    #[must_use]
    pub fn coverage(&self, lost: &[SiteId]) -> Coverage<'_> {
        let sites = self.sites.len();
        let scheduled = vec![vec![0.0; self.quarters() * sites]; self.lines.len()];
        let mut coverage = Coverage {
            staffing: self,
            scheduled,
            shares: vec![vec![0.0; sites]; self.lines.len()],
        };
        let (mut pull, mut got) = (vec![1.0; self.lines.len()], vec![0.0; self.lines.len()]);
        for group in &self.groups {
            for crew in group.crews.iter().filter(|crew| !lost.contains(&crew.example.site)) {
                let site = self.place_of(crew.example.site);
                crew.lines.iter().for_each(|line| coverage.shares[*line][site] += crew.size as f64);
            }
            for quarter in 0..self.quarters() {
                coverage.divide(group, quarter, lost, &mut pull, &mut got);
            }
        }
        for shares in &mut coverage.shares {
            let all: f64 = shares.iter().sum();
            shares.iter_mut().for_each(|share| *share /= all.max(1.0));
        }
        coverage
    }

    fn place_of(&self, site: SiteId) -> usize {
        self.sites.iter().position(|known| *known == site).expect("agents sit at known sites")
    }
}

impl Coverage<'_> {
    /// Each crew divides its time in proportion to its lines' needs and their `pull`, which goes on from the quarter before.
    fn divide(
        &mut self,
        group: &Group,
        quarter: usize,
        lost: &[SiteId],
        pull: &mut [f64],
        got: &mut [f64],
    ) {
        let staffing = self.staffing;
        let present = group.crews.iter().filter(|crew| crew.scheduled[quarter] > 0.0);
        let present: Vec<_> = present.filter(|crew| !lost.contains(&crew.example.site)).collect();
        // A line without need still gets the agents who have nothing else to do.
        let need = |line: usize| f64::from(staffing.need[line][quarter]).max(1e-9);
        let hand_out = |pull: &[f64], each: &mut dyn FnMut(usize, SiteId, f64)| {
            for crew in &present {
                let all: f64 = crew.lines.iter().map(|line| need(*line) * pull[*line]).sum();
                let agents = f64::from(crew.scheduled[quarter]) / all;
                for line in &crew.lines {
                    each(*line, crew.example.site, agents * need(*line) * pull[*line]);
                }
            }
        };
        let mut before: Vec<f64> = Vec::new();
        for _ in 0..ROUNDS_MAX {
            group.lines.iter().for_each(|line| got[*line] = 0.0);
            hand_out(pull, &mut |line, _, agents| got[line] += agents);
            let now: Vec<f64> = group.lines.iter().map(|line| got[*line]).collect();
            let is_settled = |(now, before): (&f64, &f64)| (now - before).abs() < SETTLED;
            if !before.is_empty() && now.iter().zip(&before).all(is_settled) {
                break;
            }
            let needs: f64 = group.lines.iter().map(|line| need(*line)).sum();
            let fair = now.iter().sum::<f64>() / needs;
            for line in group.lines.iter().filter(|line| got[**line] > 0.0) {
                pull[*line] = (pull[*line] * fair * need(*line) / got[*line]).clamp(1e-3, 1e3);
            }
            before = now;
        }
        let sites = staffing.sites.len();
        hand_out(pull, &mut |line, site, agents| {
            self.scheduled[line][quarter * sites + staffing.place_of(site)] += agents as f32;
        });
    }

    fn of_sites(&self, line: usize, quarter: usize) -> &[f32] {
        let sites = self.staffing.sites.len();
        &self.scheduled[line][quarter * sites..][..sites]
    }

    /// The agents whom the shifts bring to a line, at one site or at all.
    #[must_use]
    pub fn scheduled(&self, line: usize, quarter: usize, site: Option<SiteId>) -> f64 {
        let of_sites = self.of_sites(line, quarter);
        site.map_or_else(|| of_sites.iter().sum(), |site| of_sites[self.staffing.place_of(site)])
            .into()
    }

    /// The agents who must be scheduled for a line. A site's part goes by its share of those who are.
    #[must_use]
    pub fn needed(&self, line: usize, quarter: usize, site: Option<SiteId>) -> f64 {
        let all = self.scheduled(line, quarter, None);
        let share = match site {
            None => 1.0,
            Some(_) if all > 0.0 => self.scheduled(line, quarter, site) / all,
            Some(site) => self.shares[line][self.staffing.place_of(site)],
        };
        share * f64::from(self.staffing.need[line][quarter])
            / (1.0 - self.staffing.lines[line].absence)
    }

    pub(super) fn at_work(&self, line: usize, quarter: usize) -> f64 {
        self.scheduled(line, quarter, None) * (1.0 - self.staffing.lines[line].absence)
    }

    /// For each line, Erlang's service level on a day that is so many standard deviations busier than expected. A line is
    /// taken to fare as its whole group would with the same share of its need.
    pub(super) fn levels(&self, quarter: usize, deviations: f64) -> Vec<f64> {
        let staffing = self.staffing;
        let mut levels = vec![1.0; staffing.lines.len()];
        for Group { lines, .. } in &staffing.groups {
            let offered: Estimate =
                lines.iter().map(|at| staffing.lines[*at].offered[quarter]).sum();
            if offered.mean <= 0.0 {
                continue;
            }
            let (mut load, target) = staffing.load(lines, quarter);
            let as_one_queue = f64::from(load.agents_for(target));
            load.contacts_per_s *= (deviations * offered.with_the_day / offered.mean).exp();
            let mut known = std::collections::BTreeMap::new();
            for line in lines {
                let (need, at_work) = (staffing.need[*line][quarter], self.at_work(*line, quarter));
                let agents = if need > 0.0 {
                    as_one_queue * at_work / f64::from(need)
                } else {
                    at_work.ceil()
                };
                let agents = agents.min(10.0 * as_one_queue);
                let mut with = |agents: f64| {
                    *known
                        .entry(agents as u32)
                        .or_insert_with(|| load.service(agents as u32).in_time)
                };
                levels[*line] =
                    with(agents) * (1.0 - agents.fract()) + with(agents + 1.0) * agents.fract();
            }
        }
        levels
    }

    /// By how much the service level of some lines changes on a busy day, and on a quiet one.
    #[must_use]
    pub fn swing(&self, lines: &[usize], quarter: usize) -> [f64; 2] {
        let offered = |line: &usize| self.staffing.lines[*line].offered[quarter].mean;
        let all = lines.iter().map(offered).sum::<f64>().max(f64::MIN_POSITIVE);
        let [busy, usual, quiet] = [NORMAL_90, 0.0, -NORMAL_90].map(|deviations| {
            let levels = self.levels(quarter, deviations);
            lines.iter().map(|line| offered(line) * levels[*line]).sum::<f64>() / all
        });
        [busy - usual, quiet - usual]
    }
}
