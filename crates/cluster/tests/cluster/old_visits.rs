//! The figures of flows outlast their two days in the state.

use tandem_cluster::{
    figures::block::{self, Grain, Place},
    history::HistoryCommand,
    visits::{Counts, Subject},
};
use tandem_routing::{
    command::Command as QueueCommand,
    limits::{INTERVAL_MS, INTERVALS_KEPT_MS},
    settings::{Change, Edit, IfMissing, Kind, SettingsSpec, Value},
    time::UtcMillis,
    versions::SAFE_DEFAULTS_SINCE,
};

use crate::common::{GROUP, Sim, TENANT, name};

const START_MS: u64 = 1_800_000_000_000;

fn set(sim: &mut Sim, (kind, of): (Kind, &str), key: &str, value: Value) {
    let changes = vec![Change { key: key.to_owned(), edit: Edit::Set(value) }];
    let spec = SettingsSpec { kind, name: name(of), changes, if_missing: IfMissing::Create }.into();
    sim.queue(QueueCommand::ChangeSettings { tenant: TENANT, spec }).unwrap();
}

/// What a caller writes to the history of the quarter in which another passed the flow, two days before.
fn moved(version: u16) -> Vec<(Option<Subject>, u32)> {
    let mut sim = Sim::of_version(version);
    sim.queue(QueueCommand::SetWall { utc: UtcMillis(START_MS) }).unwrap();
    let step = [("name", "line"), ("queue", "sales")];
    let step = step.map(|(key, value)| (key.to_owned(), Value::from(value)));
    let step = Value::Table(step.into_iter().collect());
    set(&mut sim, (Kind::Flow, "main"), "step", Value::List(vec![step]));
    set(&mut sim, (Kind::Number, "100"), "flow", "main".into());
    sim.call(1);
    sim.time += INTERVALS_KEPT_MS + INTERVAL_MS;
    // An entry advances the time by an hour at most.
    while sim.machine.now().0 < sim.time {
        sim.propose(1, HistoryCommand::ReportRefused(Vec::new()).into()).unwrap();
    }
    sim.call(1);
    assert_eq!(sim.machine.visit_intervals().len(), 1);

    let [from, to] = [START_MS, START_MS + INTERVAL_MS]
        .map(|at| Place::first(block::Subject::Visit, Grain::Quarter, UtcMillis(at)).key(GROUP));
    let mut found = Vec::new();
    for row in sim.last.history.iter().filter(|row| from <= row.key && row.key < to) {
        let note = |_, name: &str, counts: &Counts| {
            found.push((Subject::of_stored_name(name), counts.entered));
        };
        block::read(row.value.as_ref().unwrap(), |tenant, _| tenant == TENANT, note).unwrap();
        // A node that has skipped this entry finds the block by its time.
        assert_eq!(block::closed_at(row.value.as_ref().unwrap()), Some(sim.machine.now()));
    }
    found
}

// Goal: the entry that takes a step's figures out of the state writes them to the history. An earlier version does not.
#[test]
fn old_figures_of_steps_move_to_the_history() {
    let step = Subject::Step { flow: "main".into(), step: "line".into() };
    assert_eq!(moved(SAFE_DEFAULTS_SINCE), [(Some(step), 1)]);
    assert_eq!(moved(SAFE_DEFAULTS_SINCE - 1), []);
}
