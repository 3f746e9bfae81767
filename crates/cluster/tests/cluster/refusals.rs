//! Calls that have got 503 count once, in the quarter of an hour in which they were refused.

use std::collections::BTreeMap;

use tandem_cluster::{
    figures::{
        block::{self, Place},
        refusals::{SiteSums, Tallies, Tally, TallyId},
    },
    history::HistoryCommand,
    limits::UNREPORTED_QUARTERS_MAX,
};
use tandem_routing::{
    command::Command as QueueCommand,
    limits::{INTERVAL_MS, INTERVALS_KEPT_MS},
    time::UtcMillis,
};

use crate::common::{GROUP, Sim, keep};

const START_MS: u64 = 1_800_000_000_000;

/// A cluster, and the rows of the history that reports have written.
struct Center {
    sim: Sim,
    history: BTreeMap<Vec<u8>, Vec<u8>>,
}

impl Center {
    fn new() -> Self {
        let mut sim = Sim::center();
        sim.queue(QueueCommand::SetWall { utc: UtcMillis(START_MS) }).unwrap();
        Self { sim, history: BTreeMap::new() }
    }

    fn pass(&mut self, time_ms: u64) -> UtcMillis {
        self.sim.time += time_ms;
        // These entries write the quarters that are over. Each advances the time by an hour at most.
        while self.sim.machine.now().0 < self.sim.time {
            self.sim.propose(1, HistoryCommand::ReportRefused(Vec::new()).into()).unwrap();
        }
        self.sim.machine.queue().utc().unwrap()
    }

    fn report(&mut self, report: &[Tally]) {
        self.sim.propose(2, HistoryCommand::ReportRefused(report.to_vec()).into()).unwrap();
        keep(&mut self.history, &self.sim.last.history);
    }

    fn by_quarter(&self) -> BTreeMap<u64, u64> {
        let mut found = BTreeMap::new();
        for (key, value) in &self.history {
            let calls = found.entry(Place::begins_of(GROUP, key).unwrap().0).or_default();
            block::read(value, |_, _| true, |_, _, sums: &SiteSums| *calls += sums.refused)
                .unwrap();
        }
        found
    }
}

// Goal: the figures are exact although reports and their answers are lost, calls come while a report is under way, and
// the node restarts.
#[test]
fn every_refusal_counts_once_in_its_quarter() {
    let mut dice = tandem_seed::Dice::new(tandem_seed::seed());
    let (mut center, mut tallies) = (Center::new(), Tallies::new(TallyId(0)));
    let mut wanted = BTreeMap::new();
    for turn in 1..300 {
        let (now, report) = (center.pass(dice.range(0..5) * 60_000), tallies.unreported());
        for _ in 0..dice.range(0..4) {
            tallies.count(now);
            *wanted.entry(now.0 - now.0 % INTERVAL_MS).or_default() += 1;
        }
        match dice.range(0..8) {
            0 => {
                center.report(&report);
                tallies.reported(&report);
            }
            1 => center.report(&report),
            2 => {
                let saved = tallies.unreported();
                tallies = Tallies::new(TallyId(turn << 32));
                tallies.inherit(&saved);
            }
            _ => {}
        }
    }
    let last = tallies.unreported();
    center.report(&last);
    tallies.reported(&last);
    assert_eq!(center.by_quarter(), wanted);
    assert_eq!(tallies.unreported(), []);
}

// Goal: the cluster knows a tally for as long as its node repeats it, and no longer. One from the future counts now.
#[test]
fn a_tally_is_forgotten_only_when_it_is_settled() {
    let mut center = Center::new();
    let tally = Tally { id: TallyId(1), quarter: UtcMillis(START_MS + INTERVAL_MS), calls: 3 };
    for calls in [3, 3, 5] {
        center.report(&[Tally { calls, ..tally }]);
        center.pass(INTERVALS_KEPT_MS + 1);
    }
    center.report(&[]);
    assert_eq!(center.by_quarter(), [(START_MS, 5)].into());
    assert!(center.sim.machine.refused_calls().is_empty());
}

// Goal: a node that cannot report for weeks keeps a bounded list, and loses no call.
#[test]
fn unreported_tallies_are_bounded() {
    let mut tallies = Tallies::new(TallyId(u64::MAX));
    (0..3_000).for_each(|quarter| tallies.count(UtcMillis(quarter * INTERVAL_MS)));
    let report = tallies.unreported();
    assert_eq!(report.len(), UNREPORTED_QUARTERS_MAX);
    assert_eq!(report.iter().map(|tally| tally.calls).sum::<u64>(), 3_000);
}
