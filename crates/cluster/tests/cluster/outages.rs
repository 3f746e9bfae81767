//! The time after an outage: the leader's first entry, figures and recordings.

use std::collections::BTreeMap;

use tandem_cluster::{
    command::{Command, LegEnd},
    figures::block::{self, Grain, Place, Subject},
    ids::{LegId, NodeId},
    refounding::Calls,
};
use tandem_routing::{
    command::Command as QueueCommand,
    entity::QueueInterval,
    limits::INTERVAL_MS,
    settings::{Change, Edit, IfMissing, Kind, SettingsSpec},
    time::{ClusterTime, Millis, UtcMillis},
};

use crate::common::{GROUP, Sim, TENANT, admission, keep, name};

const HOUR_MS: u64 = 3_600_000;
/// Five minutes into a quarter of an hour.
const FOUNDED_MS: u64 = 500_000 * HOUR_MS + 300_000;

fn dated(mut sim: Sim) -> Sim {
    set_clock(&mut sim, FOUNDED_MS);
    sim
}

fn set_clock(sim: &mut Sim, utc_ms: u64) {
    sim.queue(QueueCommand::SetWall { utc: UtcMillis(utc_ms) }).unwrap();
}

fn utc_ms(sim: &Sim) -> u64 {
    sim.machine.queue().counters().wall.unwrap().utc_at(ClusterTime(sim.time)).0
}

fn quarter_ms(utc_ms: u64) -> u64 {
    utc_ms - utc_ms % INTERVAL_MS
}

/// A leader takes office after all nodes were down for so long. Returns the number of entries that it needs.
fn resume(sim: &mut Sim, outage_ms: u64) -> usize {
    let (time, utc) = (ClusterTime(sim.time), UtcMillis(utc_ms(sim) + outage_ms));
    let before = sim.log.len();
    while let Some(entry) = sim.machine.entry_that_mends_time(NodeId(2), time, Some(utc)) {
        assert!(sim.apply_bytes(&entry.encode().unwrap()).iter().all(Result::is_ok));
    }
    sim.log.len() - before
}

/// Offered calls by their quarter: in the state's intervals, and in the history with the open quarter.
fn offered(sim: &Sim) -> [BTreeMap<u64, u64>; 2] {
    let [mut in_state, mut in_history] = [BTreeMap::new(), BTreeMap::new()];
    let machine = sim.reloaded();
    for row in machine.queue().queue_intervals().iter() {
        *in_state.entry(machine.queue().quarter_of(row.start).unwrap().0).or_default() +=
            u64::from(row.offered);
    }
    let (mut replayed, mut history) =
        (tandem_cluster::machine::Machine::new(GROUP), BTreeMap::new());
    for (index, entry) in (1..).zip(&sim.log) {
        keep(&mut history, &replayed.apply(index, entry).unwrap().history);
    }
    history.extend(machine.open_blocks(Subject::Queue, machine.now()).unwrap().1);
    let key_at =
        |utc_ms| Place::first(Subject::Queue, Grain::Quarter, UtcMillis(utc_ms)).key(GROUP);
    for (key, value) in history.range(key_at(0)..key_at(u64::MAX)) {
        let sum = in_history.entry(Place::begins_of(GROUP, key).unwrap().0).or_default();
        block::read(value, |_, _| true, |_, _, row: &QueueInterval| *sum += u64::from(row.offered))
            .unwrap();
    }
    [in_state, in_history]
}

// Goal: calls count in their true quarter in both forms of the figures, whatever the cluster's age and the outage's length.
// An agent's time is shared out without loss, and the outage is no part of it.
#[test]
fn figures_land_in_their_true_quarter() {
    for age_ms in [1_000, 599_000, 2_000_300] {
        for outage_ms in [6_000, 399_200, INTERVAL_MS, 72 * HOUR_MS, 72 * HOUR_MS + 700_000] {
            let (mut sim, mut expected) = (dated(Sim::center()), BTreeMap::new());
            let idle = sim.machine.queue().agents().iter().next().unwrap().clone();
            for (runs_ms, down_ms) in
                [(age_ms, 0), (100, outage_ms), (900, 0), (2 * INTERVAL_MS, 0), (50, outage_ms)]
            {
                sim.time += runs_ms;
                assert_eq!(resume(&mut sim, down_ms), usize::from(down_ms > 0));
                sim.call(1);
                *expected.entry(quarter_ms(utc_ms(&sim))).or_default() += 1;
            }
            assert_eq!(offered(&sim), [expected.clone(), expected], "{age_ms} {outage_ms}");
            let shares = sim.machine.queue().going_on(&idle, sim.machine.now());
            assert_eq!(shares.iter().map(|(_, share)| share.0).sum::<u64>(), sim.time);
            assert!(shares.iter().all(|(_, share)| share.0 <= INTERVAL_MS + 1_000), "{shares:?}");
        }
    }
}

// Goal: a restored cluster counts in today's quarter, although it opens one before it knows the time.
#[test]
fn a_restored_cluster_counts_today() {
    let mut sim = dated(Sim::center());
    sim.time += 1_000;
    sim.call(1);
    let cluster = tandem_cluster::ids::ClusterId(7);
    sim.machine = sim.reloaded().refounded(cluster, &admission(1, "lon"), Calls::Live).unwrap();
    sim.disk = sim.machine.stored_rows().collect();
    sim.register(1);
    sim.time += 100;
    set_clock(&mut sim, FOUNDED_MS + 72 * HOUR_MS);
    assert_eq!(sim.machine.open_quarter().unwrap().begins.0, quarter_ms(utc_ms(&sim)));
}

// Goal: a new leader asks the others whichever way its own clock differs from the log, and otherwise does not.
#[test]
fn a_differing_clock_raises_doubt() {
    let sim = dated(Sim::center());
    for (off_ms, differs) in [(0, false), (1_999, false), (2_000, true), (-2_000, true)] {
        let utc = UtcMillis(FOUNDED_MS.saturating_add_signed(off_ms));
        assert_eq!(sim.machine.clock_differs(sim.machine.now(), utc), differs, "{off_ms}");
    }
}

// Goal: the hosts' clocks move no deadline. The time of a member that kept running is reached before the first command.
#[test]
fn only_a_running_member_advances_the_time() {
    let mut sim = dated(Sim::center());
    sim.call(1);
    let before = (sim.machine.now(), sim.machine.next_deadline());
    assert_eq!(resume(&mut sim, 9_000 * HOUR_MS), 1);
    assert_eq!((sim.machine.now(), sim.machine.next_deadline()), before);
    sim.time += 3 * HOUR_MS + 1;
    assert_eq!(resume(&mut sim, 0), 3);
    sim.call(1);
    assert_eq!(sim.machine.now().0, sim.time);
}

/// A conversation that has been recorded for five seconds, and its caller's leg.
fn recorded() -> (Sim, LegId) {
    let mut sim = dated(Sim::center());
    let no_notice = tandem_routing::settings::Value::List(vec!["none".into()]);
    let changes = vec![
        Change { key: "record".to_owned(), edit: Edit::Set("always".into()) },
        Change { key: "record_notice".to_owned(), edit: Edit::Set(no_notice) },
    ];
    let spec = SettingsSpec {
        kind: Kind::Queue,
        name: name("sales"),
        changes,
        if_missing: IfMissing::Create,
    };
    sim.queue(QueueCommand::ChangeSettings { tenant: TENANT, spec: spec.into() }).unwrap();
    let caller = sim.call(1);
    sim.answer("amy").unwrap();
    sim.time += 5_000;
    (sim, caller)
}

fn length_ms(sim: &Sim) -> u64 {
    sim.machine.recordings().iter().next().unwrap().length(sim.machine.now()).0
}

// Goal: a recording gains an outage that its call can outlast. It gains nothing when a running cluster's clock is set.
#[test]
fn a_recording_gains_the_outage() {
    let (mut sim, _) = recorded();
    resume(&mut sim, 20_000);
    assert_eq!(length_ms(&sim), 25_000);
    set_clock(&mut sim, FOUNDED_MS + 600_000);
    resume(&mut sim, 72 * HOUR_MS);
    assert_eq!(length_ms(&sim), 25_000);
}

// Goal: a recording ends when the caller hung up, however long that report has waited for a majority.
#[test]
fn a_recording_ends_with_its_call() {
    let (mut sim, caller) = recorded();
    let hung_up = Command::LegEnded(sim.fact(caller, LegEnd::PeerHungUp));
    let mut envelope = sim.envelope(1, hung_up);
    envelope.age = Millis(60_000);
    sim.time += 60_000;
    sim.apply(vec![envelope]).remove(0).unwrap();
    assert_eq!(length_ms(&sim), 5_000);
}

// Goal: a correction takes the clock back no further than to the beginning of its quarter, and the next one does the rest.
#[test]
fn a_correction_reopens_no_quarter() {
    let mut sim = dated(Sim::center());
    let next_quarter_ms = quarter_ms(FOUNDED_MS) + INTERVAL_MS;
    let correct = |sim: &mut Sim, back_ms: u64| {
        let utc = UtcMillis(utc_ms(sim) - back_ms);
        sim.queue(QueueCommand::AnchorWall { utc }).unwrap();
        (utc.0, sim.machine.queue().utc().unwrap().0)
    };
    sim.time += next_quarter_ms + 100 - utc_ms(&sim);
    assert_eq!(correct(&mut sim, 400).1, next_quarter_ms);
    assert_eq!(sim.machine.open_quarter().unwrap().begins.0, next_quarter_ms);
    sim.time += 60_000;
    let (wanted_ms, said_ms) = correct(&mut sim, 300);
    assert_eq!(said_ms, wanted_ms);
}
