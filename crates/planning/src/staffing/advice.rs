//! The safest hours for drills, and weights that follow the shifts.
//!
//! A week with each site lost would take long to play, so the hours are compared by Erlang A.

use std::{collections::BTreeMap, ops::Range};

use tandem_routing::{entity::SiteChoice, ids::SiteId, limits::SITE_WEIGHT_MAX};

use super::{Coverage, Staffing};

/// Weights are multiples of this, so that similar hours share a schedule.
const WEIGHT_STEP: f64 = 10.0;
const SCHEDULES_MAX: usize = 4;

#[derive(Debug, Clone, Copy, PartialEq)]
pub struct SafeHour {
    /// `None`: no agents are lost.
    pub site: Option<SiteId>,
    /// Its place among the hours that were compared.
    pub hour: usize,
    pub contacts: f64,
    /// The callers whom the loss would make late.
    pub late: f64,
    pub service_level: f64,
}

#[derive(Debug, Clone, PartialEq)]
pub struct Weights {
    pub sites: Vec<(SiteId, u16)>,
    /// Places among the hours that were compared.
    pub hours: Vec<usize>,
}

impl Staffing<'_> {
    /// The contacts of each hour, and those of them that are answered in time.
    fn by_hour(&self, coverage: &Coverage<'_>, hours: &[Range<usize>]) -> Vec<(f64, f64)> {
        let of_hour = |hour: &Range<usize>| {
            let (mut contacts, mut in_time) = (0.0, 0.0);
            for quarter in hour.clone() {
                for (line, level) in self.lines.iter().zip(coverage.levels(quarter, 0.0)) {
                    contacts += line.offered[quarter].mean;
                    in_time += line.offered[quarter].mean * level;
                }
            }
            (contacts, in_time)
        };
        hours.iter().map(of_hour).collect()
    }

    /// The quietest of these hours, and for each site the one in which its loss does least harm.
    #[must_use]
    pub fn safest_hours(&self, hours: &[Range<usize>]) -> Vec<SafeHour> {
        let with_all = self.by_hour(&self.coverage(&[]), hours);
        let safest = |site: Option<SiteId>| {
            let without = site.map(|site| self.by_hour(&self.coverage(&[site]), hours));
            let left = without.as_ref().unwrap_or(&with_all).iter().zip(&with_all).enumerate();
            let all = left.map(|(hour, (&(contacts, in_time), (_, with_all)))| SafeHour {
                site,
                hour,
                contacts,
                late: (with_all - in_time).max(0.0),
                service_level: if contacts > 0.0 { in_time / contacts } else { 1.0 },
            });
            // Each call that a drill meets has a small risk too.
            let harm = |hour: &SafeHour| hour.late + hour.contacts / 100.0;
            all.min_by(|one, other| harm(one).total_cmp(&harm(other)))
        };
        self.sites.iter().copied().map(Some).chain([None]).filter_map(safest).collect()
    }

    /// Weights in proportion to the agents of weighted queues, for the hours in which today's are not.
    #[must_use]
    pub fn weights(&self, hours: &[Range<usize>]) -> Vec<Weights> {
        let is_weighted = |line: &usize| {
            let queue = self.state.queues().get(&self.lines[*line].queue);
            queue.is_some_and(|row| row.site_choice == SiteChoice::Weighted)
        };
        let lines: Vec<usize> = (0..self.lines.len()).filter(is_weighted).collect();
        let sites: Vec<_> = self.state.sites().iter().filter(|row| row.takes_contacts()).collect();
        let in_steps = |amounts: Vec<f64>| {
            let most = amounts.iter().fold(0.0, |most, amount| amount.max(most));
            let steps =
                |amount: &f64| (amount / most * f64::from(SITE_WEIGHT_MAX) / WEIGHT_STEP).round();
            // A weight of 0 would keep contacts from an agent who comes without a shift.
            let weight = |amount: &f64| (steps(amount) * WEIGHT_STEP).max(1.0) as u16;
            (most > 0.0).then(|| amounts.iter().map(weight).collect::<Vec<u16>>())
        };
        let today = in_steps(sites.iter().map(|row| f64::from(row.weight)).collect());
        let coverage = self.coverage(&[]);
        let mut found: BTreeMap<Vec<u16>, (f64, Vec<usize>)> = BTreeMap::new();
        for (place, hour) in hours.iter().enumerate() {
            let cells = || lines.iter().flat_map(|line| hour.clone().map(move |at| (*line, at)));
            let staff =
                |site| cells().map(|(line, at)| coverage.scheduled(line, at, Some(site))).sum();
            let contacts: f64 = cells().map(|(line, at)| self.lines[line].offered[at].mean).sum();
            let weights = in_steps(sites.iter().map(|row| staff(row.id)).collect());
            if let Some(weights) =
                weights.filter(|weights| contacts >= 1.0 && Some(weights) != today.as_ref())
            {
                let (all, hours) = found.entry(weights).or_default();
                *all += contacts;
                hours.push(place);
            }
        }
        let mut found: Vec<_> = found.into_iter().collect();
        found.sort_by(|(_, (one, _)), (_, (other, _))| other.total_cmp(one));
        let proposal = |(weights, (_, hours)): (Vec<u16>, (f64, Vec<usize>))| Weights {
            sites: sites.iter().map(|row| row.id).zip(weights).collect(),
            hours,
        };
        found.into_iter().take(SCHEDULES_MAX).map(proposal).collect()
    }
}
