//! Compares the rules with what was read of the center, and says what has changed.

use std::collections::{BTreeMap, BTreeSet};

use tandem_routing::{name::Name, time::ClusterTime};

use super::{AlertRule, AlertSpec, Level, Measure, Reading, Verdict};
use crate::{
    ids::TenantId,
    limits::{ALERTS_PER_RULE_MAX, ALERTS_PER_TENANT_MAX},
};

/// A rule, and the present level and team of each of its alerts.
#[derive(Debug, Clone)]
pub struct Case {
    pub rule: AlertRule,
    pub firing: BTreeMap<Name, (Level, Option<Name>)>,
}

/// What was read of the center.
#[derive(Debug, Default)]
pub struct Readings(BTreeMap<(TenantId, Measure), Vec<Reading>>);

impl Readings {
    pub fn add(&mut self, tenant: TenantId, measure: Measure, reading: Reading) {
        self.0.entry((tenant, measure)).or_default().push(reading);
    }
}

/// Remembers since when each level has been passed. A new leader begins to count anew, so a rule may fire later after the
/// loss of a leader. An alert that fires goes on without that wait.
#[derive(Debug, Default)]
pub struct Judge {
    passed_since: BTreeMap<(TenantId, Name), BTreeMap<(Name, Level), ClusterTime>>,
}

impl AlertSpec {
    /// The levels that a reading has passed, the lower one first.
    fn passed(&self, reading: &Reading) -> impl Iterator<Item = Level> {
        let is_passed = |limit| self.measure.is_worse(reading.amount, limit);
        let is_red = self.red.is_some_and(is_passed);
        [self.amber.is_some_and(is_passed).then_some(Level::Amber), is_red.then_some(Level::Red)]
            .into_iter()
            .flatten()
    }
}

impl Judge {
    /// `watches` says whether a reading is of a rule's queue and team.
    pub fn judge(
        &mut self,
        now: ClusterTime,
        cases: &[Case],
        Readings(mut readings): Readings,
        mut watches: impl FnMut(&AlertSpec, &Reading) -> bool,
    ) -> Vec<Verdict> {
        // With the worst first, a rule looks only at the readings that pass one of its levels.
        for ((_, measure), all) in &mut readings {
            all.sort_by_key(|reading| reading.amount);
            if *measure != Measure::ServiceLevel {
                all.reverse();
            }
        }
        let mut counts: BTreeMap<TenantId, usize> = BTreeMap::new();
        for case in cases {
            *counts.entry(case.rule.spec.tenant).or_default() += case.firing.len();
        }
        let (mut before, mut verdicts) = (std::mem::take(&mut self.passed_since), Vec::new());
        for case in cases {
            let spec = &case.rule.spec;
            let key = (spec.tenant, spec.name.clone());
            let all = readings.get(&(spec.tenant, spec.measure)).into_iter().flatten();
            let bad = all
                .take_while(|reading| spec.passed(reading).next().is_some())
                .filter(|reading| watches(spec, reading));
            let mut since = before.remove(&key).unwrap_or_default();
            let verdict =
                case.verdict(now, bad, &mut since, counts.entry(spec.tenant).or_default());
            if !since.is_empty() {
                self.passed_since.insert(key, since);
            }
            if !verdict.firing.is_empty() || !verdict.ended.is_empty() {
                verdicts.push(verdict);
            }
        }
        verdicts
    }
}

impl Case {
    fn verdict<'a>(
        &self,
        now: ClusterTime,
        bad: impl Iterator<Item = &'a Reading>,
        since: &mut BTreeMap<(Name, Level), ClusterTime>,
        of_tenant: &mut usize,
    ) -> Verdict {
        let (spec, before) = (&self.rule.spec, std::mem::take(since));
        let mut ended: BTreeSet<&Name> = self.firing.keys().collect();
        let (mut firing, mut room) = (Vec::new(), ALERTS_PER_RULE_MAX.saturating_sub(ended.len()));
        for reading in bad {
            let alert = self.firing.get(&reading.subject);
            let known = alert.map(|(level, _)| *level);
            if known.is_some() {
                ended.remove(&reading.subject);
            } else if room > 0 && *of_tenant < ALERTS_PER_TENANT_MAX {
                room -= 1;
            } else if ended.is_empty() {
                break;
            } else {
                continue;
            }
            let mut level = None;
            for passed in spec.passed(reading) {
                let key = (reading.subject.clone(), passed);
                let began = before.get(&key).copied().unwrap_or(now);
                since.insert(key, began);
                if known >= Some(passed) || now.since(began) >= spec.lasts {
                    level = Some(passed);
                }
            }
            // An alert follows its agent into another team.
            if let Some(level) =
                level.filter(|level| alert != Some(&(*level, reading.team.clone())))
            {
                *of_tenant += usize::from(known.is_none());
                firing.push((reading.clone(), level));
            }
        }
        let (tenant, rule, revision) = (spec.tenant, spec.name.clone(), self.rule.revision);
        Verdict { tenant, rule, revision, firing, ended: ended.into_iter().cloned().collect() }
    }
}
