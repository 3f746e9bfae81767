//! Judges the events of alerts, and the figures of breaks.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::ControlFlow,
};

use tandem_cluster::{
    alerts::Level,
    feed::{FeedRow, What},
    figures::{
        block::{self, BreakSums, Grain, Subject, Sums},
        corrections,
    },
    history::shelves::Shelf,
    machine::{Applied, Machine},
};
use tandem_routing::entity::AgentInterval;

use super::log::GROUP;

/// What the cluster has told of the only rule, and the figures that it has stored.
#[derive(Debug, Default)]
pub struct Judge {
    told: Option<Level>,
    blocks: BTreeMap<Vec<u8>, Vec<u8>>,
    /// What the run has reached, so that a test can tell that the judge had work.
    pub reached: BTreeSet<&'static str>,
}

impl Judge {
    /// An alert makes one event for each level that it reaches, and then one for its end. A lone site's alerts make none.
    pub(super) fn after_entry(&mut self, machine: &Machine, applied: &Applied) -> Vec<String> {
        let figures = applied.history.iter().filter(|row| Shelf::Figures.has(&row.key));
        self.blocks.extend(figures.filter_map(|row| Some((row.key.clone(), row.value.clone()?))));
        if machine.alert_rules().is_empty() {
            return Vec::new();
        }
        let mut wrong = Vec::new();
        let rows = applied
            .feed
            .iter()
            .filter_map(|row| FeedRow::read(GROUP, &row.key, row.value.as_ref()?));
        for record in rows.flat_map(|row| row.records) {
            let (is_due, told) = match record.what {
                What::AlertFired(alert) => (self.told < Some(alert.level), Some(alert.level)),
                What::AlertEnded { .. } => (self.told.is_some(), None),
                _ => continue,
            };
            if !is_due {
                wrong.push(format!("alerts: an event tells of {told:?} after {:?}", self.told));
            }
            self.told = told;
            self.reached.insert("alert");
        }
        let highest = machine.alerts().iter().next().map(|row| row.highest);
        if highest != self.told {
            wrong.push(format!(
                "alerts: the alert has reached {highest:?}, and the events say {:?}",
                self.told
            ));
        }
        wrong
    }

    /// Each agent's breaks in each team add up to the time in which they were not ready there.
    pub fn check_breaks(&mut self, machine: &Machine) -> Option<String> {
        let not_ready = self.times_ms(machine, Subject::Agent, |name, sums: &AgentInterval| {
            (name, sums.not_ready.0)
        });
        let breaks = self.times_ms(machine, Subject::Break, |name, sums: &BreakSums| {
            (name.split_once('/').map_or("", |(_, member)| member), sums.time.0)
        });
        if breaks.keys().any(|member| member.contains('/')) {
            self.reached.insert("break-in-a-team");
        }
        (breaks != not_ready)
            .then(|| format!("breaks: they add up to {breaks:?}, and not to {not_ready:?}"))
    }

    fn times_ms<T: Sums>(
        &self,
        machine: &Machine,
        subject: Subject,
        of: impl for<'a> Fn(&'a str, &T) -> (&'a str, u64),
    ) -> BTreeMap<String, u64> {
        let (place, open) = machine.open_blocks(subject, machine.now()).expect("the clock is set");
        // A corrected clock may have returned to a stored interval. Its open blocks then replace the stored ones, as in reports.
        let open_key = place.key(GROUP);
        let mut times = BTreeMap::<String, u64>::new();
        let mut count = |block: &[u8]| {
            let add = |_, name: &str, sums: &T| {
                let (member, time_ms) = of(name, sums);
                *times.entry(member.to_owned()).or_default() += time_ms;
            };
            block::read(block, |_, _| true, add).expect("this run has written the block");
        };
        let quarters = (subject, Grain::Quarter);
        let Ok(()) =
            corrections::scan(&self.blocks, GROUP, quarters, 0..u64::MAX, &mut |key, block| {
                if !key.starts_with(&open_key) {
                    count(block);
                }
                ControlFlow::Continue(())
            });
        for (_, block) in &open {
            count(block);
        }
        times.retain(|_, time_ms| *time_ms > 0);
        times
    }
}
